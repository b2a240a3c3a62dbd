/* Looks for what the end of a run has kept a nemesis function from testing. This is the only place where harrow
 * predicts what a script does, and it runs after the run, so it cannot change a trace.
 *
 * It exists because these two nemeses behave alike in a run of 5 s, but only the first has tested what it was meant to:
 *
 *     function(c) c:during(process.kill(1), 9) end
 *     function(c) c:during(process.kill(1), 9) expect("n1 is back", c:status(1).up) end
 *
 * The second run must not be valid. The same holds for a function that has yet to start its first fault, and a run gets
 * a note if it has ended before some kind of fault began. So harrow lets
 * the waiting functions go on against a mock cluster, on which nothing takes time and no fault has an effect. They
 * write to a log of their own, and the Lua state is restored afterwards, since checks in Lua may share their variables.
 *
 * Each round resumes each nemesis once, on a clock of its own. A nemesis often polls until something changes, so the
 * leader, the term and the indices change in each round. An error only ends its nemesis. */
#include "harness/script/runtime/runtime.h"

#define ROUNDS 1000u            /* ends the endless nemeses */
#define ROUNDS_ON_TIME 100u     /* after these, each wait takes a second longer, which ends loops that poll the time */
#define ROUNDS_FOR_KINDS 100u   /* if only the further kinds of fault are in question */
#define INSTRUCTIONS 2000000    /* for all rounds together */
#define ENTRIES_PER_ROUND 1000u /* by which the indices grow */

struct lookahead {
    struct world world; /* must be first */
    struct script *script;
    struct outlook *found;
    bool is_unfinished;                  /* some nemesis was, when the run ended */
    struct node_status first[NODES_MAX]; /* what the real nodes said last */
    uint64_t now_ns;
    uint32_t round, faults, down;
    uint32_t *callers; /* for each expectation, the coroutine that reached it first; UINT32_MAX if that repeats */
    size_t callers_count, callers_capacity;
};

static const struct lookahead *lookahead_of(const struct world *w) {
    return (const struct lookahead *)w;
}

static uint64_t now_ns(const struct world *w) {
    return lookahead_of(w)->now_ns;
}

static void wake_at(struct world *w, uint64_t time_ns, uint64_t tag) {
}

static int wake_at_moment(struct world *w, const char *moment, uint32_t nodes, uint64_t tag, struct error *e) {
    return 0;
}

static uint8_t leader(const struct world *w) {
    const struct world_config *c = &lookahead_of(w)->script->scenario.world;
    return (uint8_t)(hash_mix(lookahead_of(w)->round, 1) % (c->nodes - c->spares));
}

static struct node_status node_status(const struct world *w, uint8_t node) {
    const struct lookahead *a = lookahead_of(w);
    uint64_t index = a->first[node].last_index + (uint64_t)a->round * ENTRIES_PER_ROUND;
    return (struct node_status){.kind = a->first[node].kind,
                                .up = !(a->down >> node & 1),
                                .role = node == leader(w) ? ROLE_LEADER : ROLE_FOLLOWER,
                                .leader = leader(w),
                                .term = a->first[node].term + a->round,
                                .commit_index = index,
                                .applied_index = index,
                                .last_index = index};
}

static int begin_fault(struct script_cluster *c, struct fault_request request, uint32_t *fault, struct error *e) {
    struct lookahead *a = (struct lookahead *)c->world;
    if (request.spec.kind == FAULT_KILL || request.spec.kind == FAULT_POWER) a->down = request.spec.nodes;
    const struct nemesis *n = a->script->nemeses.running;
    if (n && n->listed < NEMESES_MAX) a->found->starts_faults[n->listed] = true;
    *fault = a->faults++;
    return 0;
}

static bool end_fault(struct script_cluster *c, uint32_t fault, uint64_t *affected) {
    ((struct lookahead *)c->world)->down = 0;
    *affected = 1;
    return true;
}

static bool transfer(struct script_cluster *c, uint8_t to, bool is_fault, struct awaited_moment moment) {
    return true;
}

static bool runs_own_code(const struct script *s, const struct nemesis *n) {
    return n->co_ref != LUA_NOREF && n->listed < s->scenario.nemeses && s->log.declared[n->listed].has_own_code;
}

/* Whether a further round could show an expectation, or the first fault of a nemesis. */
static bool can_learn(const struct script *s) {
    for (const struct nemesis *n = s->nemeses.slots; n < s->nemeses.slots + s->nemeses.count; n++)
        if (runs_own_code(s, n) && (s->load.may_expect || !s->log.all.nemeses[n->listed].has_faults)) return true;
    return false;
}

static bool has_unfinished_nemesis(const struct script *s) {
    for (const struct nemesis *n = s->nemeses.slots; n < s->nemeses.slots + s->nemeses.count; n++)
        if (nemesis_is_unfinished(s, n)) return true;
    return false;
}

static void resume(struct lookahead *a, struct nemesis *n) {
    struct script *s = a->script;
    bool repeated = n->repeats;
    script_enter(s, &n->prng);
    lua_sethook(n->co, lua_gethook(s->L), LUA_MASKCOUNT, INSTRUCTIONS_PER_HOOK);
    (void)script_wake(s, SCRIPT_TAG | (uint64_t)(n - s->nemeses.slots), &(struct error){""});
    a->found->returns[n->listed] |= n->co_ref == LUA_NOREF;
    n->repeats |= repeated; /* only the run can show that a loop is over; here, a new place may be a branch of it */

    while (a->callers_count < s->log.all.expectations_count) {
        ARRAY_ROOM(a->callers, a->callers_count, a->callers_capacity);
        a->callers[a->callers_count++] = repeated ? UINT32_MAX : n->number;
    }
    for (size_t i = 0; n->co_ref == LUA_NOREF && !s->limits.exhausted && i < a->callers_count; i++)
        s->log.all.expectations[i].nemesis_returns |= a->callers[i] == n->number;
}

static void run_rounds(struct lookahead *a) {
    struct script *s = a->script;
    uint64_t start_ns = a->now_ns;
    int64_t budget = INSTRUCTIONS;
    s->limits.shipped = false; /* on this cluster, any loop may be endless */
    for (; a->round < ROUNDS && budget > 0; a->round++) {
        if (!can_learn(s) && !(a->is_unfinished && a->round < ROUNDS_FOR_KINDS)) break;
        for (struct nemesis *n = s->nemeses.slots; n < s->nemeses.slots + s->nemeses.count && budget > 0; n++) {
            if (!runs_own_code(s, n)) continue;
            a->now_ns = (n->wake_ns > start_ns ? n->wake_ns : start_ns) + (a->round < ROUNDS_ON_TIME ? 0 : NS_PER_S);
            n->wake_ns = a->now_ns;
            s->limits.instructions_max = (uint64_t)budget;
            resume(a, n);
            budget = s->limits.budget;
        }
    }
}

/* The rest of a function may change the membership. An error for lack of a slot would hide what follows. */
static int add_spares(lua_State *L) {
    struct world_config *w = &script_of(L)->scenario.world;
    w->spares = spares_by_default(w->nodes);
    w->nodes += w->spares;
    modules_push_field(L, "nemesis/selection.lua", "add_spares");
    lua_pushinteger(L, w->spares);
    lua_call(L, 1, 0);
    return 0;
}

static void run_on_mock_cluster(struct script *s, struct outlook *found) {
    static const struct membership_ops changeable = {};
    static const struct world_ops ops = {.now_ns = now_ns,
                                         .wake_at = wake_at,
                                         .wake_at_moment = wake_at_moment,
                                         .leader = leader,
                                         .node_status = node_status};
    struct lookahead a = {{.ops = &ops, .membership = &changeable},
                          s,
                          found,
                          has_unfinished_nemesis(s),
                          .now_ns = world_now_ns(s->world)};
    struct script_cluster cluster = {&a.world,         history_new(),       .skips_changes = true, .begin = begin_fault,
                                     .end = end_fault, .transfer = transfer};
    a.world.activity.twins = s->world->activity.twins;
    for (uint8_t i = 0; i < s->scenario.world.nodes; i++) a.first[i] = s->world->ops->node_status(s->world, i);

    s->cluster = &cluster;
    s->world = &a.world;
    s->history = cluster.history;
    if (would_get_spares(&s->scenario))
        (void)script_protect(s, &s->load.prng, add_spares, nullptr, &(struct error){""});
    s->scenario.open_needs = 0;
    s->nemeses.looks_ahead = true;
    s->nemeses.stopped = false;
    s->nemeses.notes = (struct notes){};
    run_rounds(&a);

    notes_free(&s->nemeses.notes);
    history_free(cluster.history);
    free(a.callers);
}

struct outlook lookahead_run(struct script *s) {
    struct outlook found = {};
    if (!can_learn(s) && !has_unfinished_nemesis(s)) return found;
    struct script *saved = xmalloc(sizeof *saved);
    struct buffer heap = allocator_copy(s);
    struct nemesis_record nemeses[NEMESES_MAX];
    *saved = *s;
    memcpy(nemeses, s->log.all.nemeses, s->scenario.nemeses * sizeof *nemeses);
    s->log = (struct script_log){.all.nemeses = nemeses, .declared = saved->log.declared, .waits = saved->log.waits};
    saved->log.waits = (struct map64){};

    run_on_mock_cluster(s, &found);

    struct script_log ahead = s->log;
    saved->arena = s->arena;
    *s = *saved;
    free(saved);
    allocator_restore(s, &heap);
    for (uint32_t i = 0; i < s->scenario.nemeses; i++) s->log.all.nemeses[i].has_faults = nemeses[i].has_faults;
    for (size_t i = 0; i < ahead.all.expectations_count; i++)
        nemesis_log_line(s, ahead.all.expectations[i].place)->nemesis_returns =
            ahead.all.expectations[i].nemesis_returns;
    found.kinds = json_incref(ahead.kinds);
    nemesis_log_free(&ahead);
    return found;
}
