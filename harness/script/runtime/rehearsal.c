/* A rehearsal shows what the scenario's own functions are going to do, by running them on a made-up cluster on which
 * nothing takes time and no fault has an effect. Before a run, that tells which faults to prepare for. After it, that
 * tells which faults and expectations the end of the run has cut off. Afterwards, the Lua state is restored from a
 * copy, so a rehearsal leaves no trace.
 *
 * Each round resumes each nemesis once, on a clock of its own. A nemesis often polls until something changes, so the
 * leader, the term and the indices change in each round. An error only ends its nemesis. */
#include "harness/script/runtime/runtime.h"

#define ROUNDS 1000u         /* ends the endless nemeses */
#define ROUNDS_ON_TIME 100u  /* after these, each wait takes a second longer, which ends loops that poll the time */
#define ROUNDS_FOR_KINDS 30u /* to find a kind of fault that was cut off; few, as each endless nemesis uses them up */
#define INSTRUCTIONS 2000000 /* for all rounds together, beyond which the rehearsal ends */
#define ENTRIES_PER_ROUND 1000u /* by which the indices grow */

struct rehearsal {
    struct world world; /* must be first */
    struct script_cluster cluster;
    struct script *script;
    struct node_status first[NODES_MAX]; /* what the real nodes said last; zero before a run */
    uint64_t now_ns;
    uint32_t round, faults, down;
    const struct history *run;          /* NULL before the run */
    const char *new_kinds[NEMESES_MAX]; /* for each slot, its first fault of a kind that the run did not have */
    const char *cut_off;                /* the first of these whose nemesis has then returned */
};

static const struct rehearsal *rehearsal_of(const struct world *w) {
    return (const struct rehearsal *)w;
}

static uint64_t now_ns(const struct world *w) {
    return rehearsal_of(w)->now_ns;
}

static void wake_at(struct world *w, uint64_t time_ns, uint64_t tag) {
}

static int wake_at_moment(struct world *w, const char *moment, uint32_t nodes, uint64_t tag, struct error *e) {
    return 0;
}

static uint8_t leader(const struct world *w) {
    const struct world_config *c = &rehearsal_of(w)->script->scenario.world;
    return (uint8_t)(hash_mix(rehearsal_of(w)->round, 1) % (c->nodes - c->spares));
}

static struct node_status node_status(const struct world *w, uint8_t node) {
    const struct rehearsal *r = rehearsal_of(w);
    uint64_t index = r->first[node].last_index + (uint64_t)r->round * ENTRIES_PER_ROUND;
    return (struct node_status){.kind = r->first[node].kind,
                                .up = !(r->down >> node & 1),
                                .role = node == leader(w) ? ROLE_LEADER : ROLE_FOLLOWER,
                                .leader = leader(w),
                                .term = r->first[node].term + r->round,
                                .commit_index = index,
                                .applied_index = index,
                                .last_index = index};
}

static void note_kind(struct rehearsal *r, const char *name) {
    struct script *s = r->script;
    if (!r->run || !r->run->faults_count) return; /* the check `faults` reports a run without any */
    for (uint32_t i = 0; i < r->run->faults_count; i++)
        if (strcmp(history_text(r->run, r->run->faults[i].name), name) == 0) return;
    const char **first = &r->new_kinds[s->nemeses.running - s->nemeses.slots];
    if (!*first) *first = script_keep(s, name);
}

static int begin_fault(struct script_cluster *c, struct fault_request request, uint32_t *fault, struct error *e) {
    struct rehearsal *r = (struct rehearsal *)c->world;
    const struct fault_spec *spec = &request.spec;
    if (spec->kind == FAULT_KILL || spec->kind == FAULT_POWER) r->down = spec->nodes;
    note_kind(r, request.name);
    *fault = r->faults++;
    return 0;
}

static bool end_fault(struct script_cluster *c, uint32_t fault, uint64_t *affected) {
    ((struct rehearsal *)c->world)->down = 0;
    *affected = 1;
    return true;
}

static bool transfer(struct script_cluster *c, uint8_t to, bool is_fault, struct awaited_moment moment) {
    return true;
}

static bool runs_own_code(const struct script *s, const struct nemesis *n) {
    return n->co_ref != LUA_NOREF && n->listed < s->scenario.nemeses && s->log.needs[n->listed] & NEEDS_OWN_CODE;
}

static bool looks_for_cut_off(const struct script *s) {
    return !s->scenario.drawn && !s->ignores_cut_off;
}

/* Whether a further round can show anything new. After a run, that is an expectation, the first fault of a
 * nemesis, or a new kind of fault. */
static bool can_learn(const struct script *s, bool after_run, uint32_t round) {
    bool from_any = !after_run || s->load.needs.hints.may_expect || (round < ROUNDS_FOR_KINDS && looks_for_cut_off(s));
    for (const struct nemesis *n = s->nemeses.slots; n < s->nemeses.slots + s->nemeses.count; n++)
        if (runs_own_code(s, n) && (from_any || !s->log.all.nemeses[n->listed].has_faults)) return true;
    return false;
}

/* Marks the expectations that the rehearsal has found in a coroutine that has now ended. */
static void note_return(struct script *s, const struct nemesis *n) {
    for (size_t i = 0; i < s->log.all.expectations_count; i++)
        if (s->log.first_callers[i] == n->number) s->log.all.expectations[i].nemesis_returns = true;
}

static void run_rounds(struct rehearsal *r, bool after_run) {
    struct script *s = r->script;
    uint64_t start_ns = r->now_ns;
    int64_t budget = INSTRUCTIONS;
    struct error ignored;
    s->limits.shipped = false; /* on this cluster, any loop may be endless */
    for (; r->round < ROUNDS && budget > 0 && can_learn(s, after_run, r->round); r->round++) {
        for (uint32_t slot = 0; slot < s->nemeses.count && budget > 0; slot++) {
            struct nemesis *n = &s->nemeses.slots[slot];
            if (!runs_own_code(s, n)) continue;
            r->now_ns = (n->wake_ns > start_ns ? n->wake_ns : start_ns) + (r->round < ROUNDS_ON_TIME ? 0 : NS_PER_S);
            n->wake_ns = r->now_ns;
            s->limits.instructions_max = (uint64_t)budget;
            script_enter(s, &n->prng);
            lua_sethook(n->co, lua_gethook(s->L), LUA_MASKCOUNT, INSTRUCTIONS_PER_HOOK);
            int failed = script_wake(s, SCRIPT_TAG | slot, &ignored);
            budget = s->limits.budget;
            if (n->co_ref != LUA_NOREF) continue;
            if (!s->limits.exhausted) note_return(s, n);
            if (!failed && !r->cut_off) r->cut_off = r->new_kinds[slot];
            r->new_kinds[slot] = NULL;
        }
    }
}

static void warn_of_cut_off(struct script *s, const char *kind) {
    char *text =
        xformat("%s: the run ended before the fault \"%s\" began; start it earlier, or let the run last longer",
                s->short_name, kind);
    if (!s->nemeses.warnings) s->nemeses.warnings = json_array();
    json_array_append_new(s->nemeses.warnings, json_text(text));
    free(text);
}

/* Returns the capabilities that the nemeses asked for. After a run, it also adds to the log. */
static uint32_t rehearse(struct script *s) {
    static const struct membership_ops changeable = {0};
    static const struct world_ops ops = {.now_ns = now_ns,
                                         .wake_at = wake_at,
                                         .wake_at_moment = wake_at_moment,
                                         .leader = leader,
                                         .node_status = node_status};
    bool after_run = s->world != NULL;
    struct script *saved = xmalloc(sizeof *saved);
    struct buffer heap = allocator_copy(s);
    *saved = *s;

    struct rehearsal r = {{.ops = &ops, .membership = &changeable, .capabilities = UINT32_MAX}, .script = s};
    r.cluster = (struct script_cluster){
        &r.world, history_new(), .skips_changes = true, .begin = begin_fault, .end = end_fault, .transfer = transfer};
    s->nemeses.rehearsal = after_run ? REHEARSAL_AFTER_RUN : REHEARSAL_BEFORE_RUN;
    s->nemeses.warnings = NULL;
    s->nemeses.stopped = false;
    if (after_run) {
        r.now_ns = world_now_ns(s->world);
        for (uint8_t i = 0; i < s->scenario.world.nodes; i++) r.first[i] = s->world->ops->node_status(s->world, i);
        r.run = s->history;
        s->cluster = &r.cluster;
        s->world = &r.world;
        s->history = r.cluster.history;
    }
    if (after_run || script_start(s, &r.cluster, &(struct error){""}) == 0) run_rounds(&r, after_run);

    uint32_t asked = s->nemeses.asked;
    json_decref(s->nemeses.warnings);
    history_free(r.cluster.history);
    saved->arena = s->arena;
    saved->log = s->log;
    *s = *saved;
    free(saved);
    allocator_restore(s, &heap);
    if (r.cut_off && looks_for_cut_off(s)) warn_of_cut_off(s, r.cut_off);
    return asked;
}

uint32_t script_rehearse_needs(struct script *s) {
    assert(!s->world);
    return s->scenario.certain_needs | (s->load.needs.listed & NEEDS_OWN_CODE ? rehearse(s) : 0);
}

const struct nemesis_log *script_nemesis_log(struct script *s) {
    if (!s->nemeses.stopped || s->log.complete) return &s->log.all;
    s->log.complete = true;
    nemesis_log_list_unused(s);
    s->log.all.parts_waiting = (uint64_t)s->nemeses.parts_waiting;
    for (const struct nemesis *n = s->nemeses.slots; n < s->nemeses.slots + s->nemeses.count; n++)
        if (n->co_ref != LUA_NOREF && n->moment.name) s->log.all.nemeses[n->listed].awaits = n->moment.name;
    if (can_learn(s, true, 0)) rehearse(s);
    return &s->log.all;
}
