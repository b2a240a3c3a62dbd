/* Polls the nodes. Each node has a thread that calls ready() and status(), so a node that hangs delays only its own
 * answers. One more thread calls leader() if the target file has it.
 *
 * The same threads run the steps that must come first: the last one setup(), and that of each node started(). */
#include "targets/runtime/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/param.h>
#include <unistd.h>

#define ERRORS_BEFORE_REPORT 20 /* a bug in the target file is printed after this many polls in a row */
#define RETRIES_PER_INTERVAL 10 /* of a health check that fails; services.lua keeps them at least 0.5 s apart */
#define RETRY_NS_MAX (3 * NS_PER_S)

struct poller {
    struct third_party_pool *pool;
    pthread_t thread;
    bool started;
    uint32_t node; /* the cluster's size for the poller that calls leader(); for a twin, its original */
    const struct third_party_cluster *cluster; /* the pool's, or a twin's copy in the pool's memory */
    uint64_t period_ns;
    uint8_t transfer_to;     /* under the pool's lock: the target of a requested transfer, or NODE_NONE */
    uint32_t starts;         /* under the pool's lock: how often the node, or any node, was started */
    uint32_t life;           /* under the pool's lock: counts the calls of third_party_node_starts */
    uint64_t ready_ns;       /* when ready() last returned */
    uint64_t ready_asked_ns; /* when it was called */
    uint32_t ready_life;     /* and the value of `life` then */
    uint64_t named_ns;       /* under the pool's lock: since when leader() has always named the node, or never */
    uint32_t tried;          /* the value of `starts` for which started() was last called */
    uint32_t greeted;        /* and for which it has succeeded */
    bool greeting;           /* under the pool's lock: started() is running */
    int cancel_fd;           /* becomes readable to stop the poller, or to cancel started() */
    struct state state;
    uint32_t mistakes;                    /* polls in a row that hit a bug in the file while the node was ready */
    struct third_party_node_state answer; /* under the pool's lock; that of leader() is about all nodes */
    struct node_digest digest;            /* under the pool's lock */
    struct third_party_members members;   /* under the pool's lock */
    _Atomic bool vacant, replaced;        /* the place has no node now; it had another one when `state` was opened */
};

int poll_init(struct third_party_pool *p) {
    p->pollers = xcalloc(p->cluster.size + 1, sizeof *p->pollers);
    for (uint32_t i = 0; i <= p->cluster.size; i++) {
        p->pollers[i] = (struct poller){.pool = p, .node = i, .transfer_to = NODE_NONE, .answer.leader = NODE_NONE};
        p->pollers[i].cluster = &p->cluster;
        p->pollers[i].state.polls = true;
        p->pollers[i].state.pool = p;
        p->pollers[i].state.caller = p->slots_count + i;
        p->pollers[i].vacant = i < p->cluster.size && i >= p->cluster.size - p->cluster.spares;
        if ((p->pollers[i].cancel_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) < 0) return -1;
        p->pollers_count++;
    }
    return 0;
}

struct poll_query {
    struct poller *poller;
    uint8_t transfer_to;
    uint64_t asked_ns; /* when the last function was called; 0 if none was due */
    struct third_party_node_state answer;
    struct state_report report; /* if answer.known */
};

/* Explains why a function `ready` did not return true, if anything is known. Its second result is on top of the
 * stack. */
static void explain_not_ready(lua_State *L, const struct poller *po, const char *function, struct error *e) {
    struct address_text at = third_party_address(&po->pool->cluster, po->node);
    const char *address = at.text, *failure = po->state.failure;
    bool has_reason = lua_type(L, -1) == LUA_TSTRING && !(failure && strcmp(failure, lua_tostring(L, -1)) == 0);
    if (has_reason && po->pool->target->services.count) /* most services have no function of the user's */
        error_set(e, "%s", reason_on_top(L).text);
    else if (has_reason)
        error_set(e, "%s does not return true: %s", function, reason_on_top(L).text);
    else if (failure && strcmp(failure, "connect") == 0)
        error_set(e, "%s does not return true; it cannot connect to %s, and the node must listen on %s", function,
                  po->state.unreachable, address);
    else if (failure)
        error_set(e, "%s does not return true; the node must listen on %s (the last call failed with \"%s\")", function,
                  address, failure);
}

/* The node listens, so the cause is in ready() itself. The result of status() is on top of the stack. */
static void explain_unready_with_status(lua_State *L, struct error *e) {
    lua_pushcfunction(L, json_encode);
    lua_pushvalue(L, -2);
    const char *answer = lua_pcall(L, 1, 1, 0) == LUA_OK ? lua_tostring(L, -1) : "a table";
    error_set(e, "ready() does not return true, so check its conditions; status() returns %s", answer);
}

static int poll_state(lua_State *L) {
    struct poll_query *a = lua_touserdata(L, 1);
    struct poller *po = a->poller;
    if (po->node == po->pool->cluster.size) {
        a->asked_ns = state_now(&po->state);
        leader_query(L, &a->answer);
        return 0;
    }
    bool is_unexplained = false;
    if (!a->answer.ready && !a->answer.starting) {
        a->asked_ns = po->ready_asked_ns = state_now(&po->state);
        state_call(L, "ready", po->node, 2);
        a->answer.ready = lua_toboolean(L, -2);
        if (!a->answer.ready) explain_not_ready(L, po, "ready()", &a->answer.error);
        is_unexplained = !a->answer.ready && !*a->answer.error.text;
        po->ready_ns = state_now(&po->state);
    }
    if (po->cluster->twin || !third_party_has(file_of_node(po->pool->target, po->node), TARGET_STATUS)) return 0;
    a->asked_ns = state_now(&po->state);
    status_query(L, po->node, &a->answer, &a->report);
    if (is_unexplained && a->answer.known) explain_unready_with_status(L, &a->answer.error);
    return 0;
}

static int call_transfer(lua_State *L) {
    struct poll_query *a = lua_touserdata(L, 1);
    state_push_call(L, "transfer");
    state_push_node(L, a->poller->node);
    state_push_node(L, a->transfer_to);
    lua_call(L, 3, 0);
    return 0;
}

/* Reports a bug in status() or leader() once; otherwise it would show only as faults that find no leader. Errors while
 * a node starts or dies are expected, so the bug must persist. */
static void report_target_file_bug(struct poller *po, const struct third_party_node_state *answer) {
    struct third_party_pool *p = po->pool;
    bool polls_leader = po->node == p->cluster.size;
    po->mistakes = po->state.mistake && (polls_leader || answer->ready) ? po->mistakes + 1 : 0;
    if (po->mistakes != ERRORS_BEFORE_REPORT || atomic_exchange(&p->reported, true)) return;
    target_warn(po->state.L, "", answer->error.text);
}

static void cancel_call(struct poller *po) {
    atomic_store(&po->state.cancelled, true);
    eventfd_write(po->cancel_fd, 1);
}

/* Shows why a step is not done as the error of the poller's node, or of all nodes. */
static void report_step(struct poller *po, const struct error *e) {
    struct third_party_pool *p = po->pool;
    pthread_mutex_lock(&p->lock);
    for (uint32_t i = 0; i < p->cluster.size; i++) {
        if (po != &p->pollers[i] && po->node != p->cluster.size) continue;
        p->pollers[i].answer.error = *e;
        p->pollers[i].answer.mistake = po->state.mistake;
    }
    pthread_mutex_unlock(&p->lock);
}

/* Tries started() if the node's present process still needs it. Returns whether it does not need it any more. */
static bool greet_node(struct poller *po) {
    struct third_party_pool *p = po->pool;
    struct error e;
    pthread_mutex_lock(&p->lock);
    uint32_t starts = po->starts;
    bool due = po->greeting = starts != po->greeted;
    if (due && po->tried != starts) error_set(&po->answer.error, "started() has not returned");
    pthread_mutex_unlock(&p->lock);
    if (!due) return starts > 0;
    po->tried = starts;
    if (step_started(&po->state, po->node, &e))
        report_step(po, &e);
    else
        po->greeted = starts;
    pthread_mutex_lock(&p->lock);
    po->greeting = false;
    if (!p->stop && atomic_exchange(&po->state.cancelled, false)) eventfd_read(po->cancel_fd, &(eventfd_t){});
    pthread_mutex_unlock(&p->lock);
    return po->greeted == starts;
}

/* Tries setup() once a node has been started. Returns whether it is done. */
static bool set_up_cluster(struct poller *po) {
    struct third_party_pool *p = po->pool;
    pthread_mutex_lock(&p->lock);
    bool due = po->starts > 0;
    pthread_mutex_unlock(&p->lock);
    if (!due) return false;
    if (!p->setup_hopeless && step_setup(&po->state, &p->setup_hopeless, &p->setup_error) == 0) return true;
    report_step(po, &p->setup_error);
    return false;
}

/* Calls `ready` of the programs that are starting. Bit i is the program at index i of the list. */
static int poll_programs(lua_State *L) {
    struct poll_query *a = lua_touserdata(L, 1);
    state_call(L, "node", a->poller->node, 1);
    lua_getfield(L, -1, "programs");
    int list = lua_gettop(L);
    for (uint32_t i = 1; a->answer.starting >> i; i++, lua_settop(L, list)) {
        if (!(a->answer.starting >> i & 1)) continue;
        lua_geti(L, list, i);
        lua_getfield(L, list + 1, "name");
        const char *function = lua_pushfstring(L, "ready() of the program %s", lua_tostring(L, -1));
        lua_getfield(L, list + 1, "ready");
        lua_call(L, 0, 2);
        if (lua_toboolean(L, -2)) {
            a->answer.starting &= ~(1u << i);
        } else {
            error_set(&a->answer.error, "%s does not return true", function);
            explain_not_ready(L, a->poller, function, &a->answer.error);
        }
    }
    return 0;
}

/* Forgets all that was true only of the node's earlier process. */
static struct third_party_node_state blank_answer(const struct third_party_node_state *old) {
    return (struct third_party_node_state){.leader = NODE_NONE,
                                           .starting = old->starting,
                                           .has_answered = old->has_answered,
                                           .asked_ns = old->asked_ns,
                                           .group = old->group};
}

/* Returns whether no program is starting. This comes before the steps, which may need the later programs. */
static bool await_programs(struct poller *po) {
    struct third_party_pool *p = po->pool;
    pthread_mutex_lock(&p->lock);
    uint32_t starts = po->starts;
    struct poll_query a = {.poller = po, .answer = blank_answer(&po->answer)};
    pthread_mutex_unlock(&p->lock);
    if (!a.answer.starting) return true;
    state_begin(&po->state, state_now(&po->state) + poll_timeout_ns(&po->state));
    if (state_protect(&po->state, poll_programs, &a, &a.answer.error)) a.answer.mistake = po->state.mistake;
    pthread_mutex_lock(&p->lock);
    if (starts == po->starts) po->answer = a.answer;
    pthread_mutex_unlock(&p->lock);
    return false;
}

/* Runs the poller's step if it is due. Returns whether the file's other functions may be called. */
static bool run_steps(struct poller *po) {
    const struct third_party_target *t = po->pool->target;
    bool awaits_setup = third_party_has(t, TARGET_SETUP) && !t->shared;
    if (po->node == po->pool->cluster.size) return (!awaits_setup || set_up_cluster(po)) && names_leaders(t);
    return !awaits_setup && (!third_party_has(t, TARGET_STARTED) || greet_node(po));
}

static void poll_digest(struct poller *po) {
    struct node_digest digest;
    digest_query(&po->state, po->node, &digest);
    pthread_mutex_lock(&po->pool->lock);
    po->digest = digest;
    pthread_mutex_unlock(&po->pool->lock);
}

static void poll_members(struct poller *po, uint32_t starts) {
    struct third_party_members members;
    members_query(&po->state, po->node, &members);
    pthread_mutex_lock(&po->pool->lock);
    if (starts == po->starts) po->members = members;
    pthread_mutex_unlock(&po->pool->lock);
}

/* Whether a node can be taken to have led, or not to have led, all the time between two answers. */
static bool role_continues(const struct third_party_node_state *a, const struct third_party_node_state *b) {
    if (!a->role_seen || (a->role == ROLE_LEADER) != (b->role == ROLE_LEADER)) return false;
    return a->role != ROLE_LEADER || a->term == b->term;
}

/* An answer was true at some time between the question and its arrival. So a series of equal answers proves the time
 * from the arrival of the first to the question of the last. The caller holds the pool's lock. */
static void store_answer(struct poller *po, struct third_party_node_state answer, uint64_t asked_ns) {
    struct third_party_pool *p = po->pool;
    const struct third_party_node_state *old = &po->answer;
    uint64_t now_ns = state_now(&po->state);
    answer.served = answer.ready || old->served;
    answer.answers = third_party_has(file_of_node(p->target, po->node), TARGET_STATUS) ? answer.known : answer.ready;
    answer.has_answered |= answer.answers;
    if (answer.answers && asked_ns) answer.asked_ns = asked_ns;

    answer.role_from_ns = role_continues(old, &answer) ? old->role_from_ns : now_ns;
    answer.role_to_ns = asked_ns;
    for (uint32_t node = 0; node < p->cluster.size; node++)
        if ((old->leaders ^ answer.leaders) >> node & 1) p->pollers[node].named_ns = now_ns;

    if (answer.has_index) {
        uint64_t joined = epochs_join(&p->epochs, answer.group, answer.epoch, answer.applied_index);
        if (answer.last_index >= answer.applied_index) answer.last_index += joined - answer.applied_index;
        answer.applied_index = joined;
    }
    po->answer = answer;
}

/* Whether the latest result of ready() still counts. A health check may cost seconds of CPU time, so one with a long
 * interval runs sooner only where the check `recovers` depends on it: once after the faults, and without a pause
 * just before the limit. The caller holds the pool's lock. */
static bool has_fresh_readiness(const struct poller *po, uint64_t interval_ns, uint64_t now_ns) {
    const struct third_party_pool *p = po->pool;
    bool is_rare = interval_ns > READY_INTERVAL_NS_DEFAULT;
    if (is_rare && po->ready_asked_ns < p->healed_ns && po->answer.ready) return false;
    if (po->answer.ready) return now_ns < po->ready_ns + MAX(interval_ns, READY_INTERVAL_NS_MIN);

    uint64_t retry_ns = po->ready_ns + MIN(interval_ns / RETRIES_PER_INTERVAL, RETRY_NS_MAX);
    bool is_urgent = p->deadline_ns && retry_ns + RETRY_NS_MAX > p->deadline_ns;
    return is_rare && !is_urgent && po->ready_life == po->life && now_ns < retry_ns;
}

void third_party_recovery_begins(struct third_party_pool *p, uint64_t now_ns, uint64_t deadline_ns) {
    pthread_mutex_lock(&p->lock);
    p->healed_ns = now_ns;
    p->deadline_ns = deadline_ns;
    pthread_mutex_unlock(&p->lock);
}

static void poll_once(struct poller *po) {
    struct third_party_pool *p = po->pool;
    struct error e;
    bool polls_leader = po->node == p->cluster.size;
    uint64_t began_ns = state_now(&po->state);
    const struct third_party_service *service = third_party_service_of(p->target, po->node);
    pthread_mutex_lock(&p->lock);
    struct poll_query a = {.poller = po, .answer = blank_answer(&po->answer)};
    uint32_t starts = third_party_has(p->target, TARGET_STARTED) && !polls_leader ? po->greeted : po->starts;
    uint32_t life = po->life;
    bool is_fresh = has_fresh_readiness(po, service ? service->ready_interval_ns : 0, began_ns);
    a.answer.ready = is_fresh && po->answer.ready;
    pthread_mutex_unlock(&p->lock);
    if (is_fresh && !a.answer.ready) return;

    po->ready_life = life;
    uint64_t commands_ns = service ? service->leader_timeout_ns + (a.answer.ready ? 0 : service->ready_timeout_ns) : 0;
    state_begin(&po->state, began_ns + poll_timeout_ns(&po->state) + commands_ns);
    if (state_protect(&po->state, poll_state, &a, &e)) {
        a.answer.known = a.answer.role_seen = a.answer.has_role = a.answer.has_index = false;
        if (!*a.answer.error.text) { /* why the node is not ready says more than what status() then raises */
            a.answer.mistake = po->state.mistake;
            error_set(&a.answer.error, "%s%s", po->state.mistake ? TARGET_FILE_ERROR : "", e.text);
        }
    } else if (!polls_leader && !a.answer.ready && !*a.answer.error.text) {
        error_set(&a.answer.error,
                  "ready() does not return true; check its conditions, and that the node listens on %s",
                  third_party_address(&p->cluster, po->node).text);
    }
    report_target_file_bug(po, &a.answer);
    pthread_mutex_lock(&p->lock);
    if (starts == po->starts)
        store_answer(po, a.answer, a.asked_ns); /* otherwise it may be about the previous process */
    if (life == po->life && a.answer.known) {
        ARRAY_ROOM(p->states, p->states_count, p->states_capacity);
        p->states[p->states_count++] = (struct answered_state){a.report, state_now(&po->state)};
    }
    a.transfer_to = po->transfer_to;
    po->transfer_to = NODE_NONE;
    pthread_mutex_unlock(&p->lock);
    if (a.transfer_to != NODE_NONE) {
        state_begin(&po->state, state_now(&po->state) + poll_timeout_ns(&po->state));
        (void)state_protect(&po->state, call_transfer, &a, &e); /* the next poll shows whether it worked */
    }
    if (polls_leader || po->cluster->twin) return;
    if (p->wants_members) poll_members(po, starts);
    if (p->wants_digests) poll_digest(po);
}

static void *poller_main(void *ctx) {
    struct poller *po = ctx;
    struct error e;
    uint64_t began_ns;
    if (state_open(&po->state, po->pool->target, po->cluster, po->cancel_fd, &e)) return nullptr;
    do {
        began_ns = state_now(&po->state);
        if (!po->vacant && atomic_exchange(&po->replaced, false)) { /* forget what the file kept about the old node */
            state_close(&po->state);
            if (state_open(&po->state, po->pool->target, po->cluster, po->cancel_fd, &e)) return nullptr;
        }
        if (state_follow_moves(&po->state, &e)) return nullptr;
        if (!po->vacant && await_programs(po) && run_steps(po)) poll_once(po);
    } while (state_wait(&po->state, -1, 0, began_ns + po->period_ns) != WAIT_CANCELLED);
    state_close(&po->state);
    return nullptr;
}

void third_party_poll(struct third_party_pool *p, uint64_t period_ns) {
    for (uint32_t i = 0; i < p->pollers_count; i++) {
        struct poller *po = &p->pollers[i];
        bool needed = i < p->cluster.size ? i < third_party_places(&p->cluster) - p->cluster.twins
                                          : names_leaders(p->target) || third_party_has(p->target, TARGET_SETUP);
        if (po->started) continue;
        po->period_ns = period_ns;
        po->started = needed && third_party_thread(p, &po->thread, poller_main, po) == 0;
    }
}

void third_party_poll_twin(struct third_party_pool *p, uint8_t twin, uint8_t original) {
    struct poller *po = &p->pollers[twin];
    if (po->started) return;

    struct third_party_cluster *cluster = arena_copy(&p->memory, &p->cluster, sizeof p->cluster);
    third_party_as_twin(cluster, twin, original);
    po->cluster = cluster;
    po->node = original;
    po->started = third_party_thread(p, &po->thread, poller_main, po) == 0;
}

void poll_end(struct third_party_pool *p) {
    if (!p->pollers) return;
    for (uint32_t i = 0; i < p->pollers_count; i++) cancel_call(&p->pollers[i]);
    for (uint32_t i = 0; i < p->pollers_count; i++)
        if (p->cluster.io)
            state_close(&p->pollers[i].state);
        else if (p->pollers[i].started)
            pthread_join(p->pollers[i].thread, nullptr);
    for (uint32_t i = 0; i < p->pollers_count; i++) close(p->pollers[i].cancel_fd);
    free(p->pollers);
    free(p->epochs.list);
    free(p->states);
    if (p->line_reader) lua_close(p->line_reader);
}

void third_party_node_starts(struct third_party_pool *p, uint32_t node) {
    pthread_mutex_lock(&p->lock);
    p->pollers[node].life++;
    pthread_mutex_unlock(&p->lock);
}

void third_party_take_states(struct third_party_pool *p, void *ctx,
                             void (*take)(void *ctx, struct state_report *r, uint64_t time_ns)) {
    pthread_mutex_lock(&p->lock);
    for (size_t i = 0; i < p->states_count; i++) take(ctx, &p->states[i].report, p->states[i].time_ns);
    p->states_count = 0;
    pthread_mutex_unlock(&p->lock);
}

void third_party_node_started(struct third_party_pool *p, uint32_t node) {
    pthread_mutex_lock(&p->lock);
    p->pollers[node].answer = blank_answer(&p->pollers[node].answer);
    p->pollers[node].members = (struct third_party_members){};
    p->pollers[node].vacant = false;
    p->pollers[node].starts++;
    p->pollers[p->cluster.size].starts++;
    if (p->pollers[node].greeting) cancel_call(&p->pollers[node]); /* it talks to the previous process */
    if (third_party_has(p->target, TARGET_SETUP) && !p->target->shared)
        error_set(&p->pollers[node].answer.error, "setup() has not returned");
    pthread_mutex_unlock(&p->lock);
}

void third_party_node_vacant(struct third_party_pool *p, uint32_t node) {
    struct poller *po = &p->pollers[node];
    pthread_mutex_lock(&p->lock);
    po->vacant = po->replaced = true;
    po->starts++;
    po->answer = (struct third_party_node_state){.leader = NODE_NONE};
    po->members = (struct third_party_members){};
    po->digest = (struct node_digest){.state = DIGEST_MISSING};
    if (po->greeting) cancel_call(po);
    pthread_mutex_unlock(&p->lock);
}

void third_party_await_program(struct third_party_pool *p, uint32_t node, uint8_t program) {
    pthread_mutex_lock(&p->lock);
    p->pollers[node].answer.starting |= 1u << program;
    p->pollers[node].answer.ready = false;
    p->pollers[node].starts++;
    pthread_mutex_unlock(&p->lock);
}

/* Adds what leader() or leaders() says of a node. That cannot make up for a status() without an answer. */
static void add_named_role(const struct third_party_pool *p, uint32_t node, struct third_party_node_state *out) {
    const struct third_party_node_state *named = &p->pollers[p->cluster.size].answer;
    if (!third_party_has(file_of_node(p->target, node), TARGET_STATUS)) {
        out->role_seen = true;
        out->role_from_ns = 0;
        out->role_to_ns = UINT64_MAX;
    }
    bool leads = named->leaders >> node & 1;
    if (leads ? out->role != ROLE_LEADER : !out->has_role) { /* the role rests on that function */
        out->role_seen &= named->role_seen;
        out->role_from_ns = MAX(out->role_from_ns, named->role_from_ns);
        out->role_to_ns = MIN(out->role_to_ns, named->role_to_ns);
    }
    if (out->role != ROLE_LEADER) out->role_from_ns = MAX(out->role_from_ns, p->pollers[node].named_ns);
    if (leads) out->role = ROLE_LEADER;
    out->has_role = true;
    if (out->ready && !*out->error.text) out->error = named->error;
}

uint32_t third_party_group(struct third_party_pool *p, uint32_t node) {
    uint32_t mask = 0;
    pthread_mutex_lock(&p->lock);
    for (uint32_t other = 0; other < p->cluster.size; other++)
        if (p->pollers[other].answer.group == p->pollers[node].answer.group) mask |= 1u << other;
    pthread_mutex_unlock(&p->lock);
    return mask;
}

void third_party_node_state(struct third_party_pool *p, uint32_t node, struct third_party_node_state *out) {
    assert(node < p->cluster.size);
    pthread_mutex_lock(&p->lock);
    *out = p->pollers[node].answer;
    if (names_leaders(file_of_node(p->target, node))) add_named_role(p, node, out);
    pthread_mutex_unlock(&p->lock);
}

void third_party_digest(struct third_party_pool *p, uint32_t node, struct node_digest *out) {
    p->wants_digests = true;
    pthread_mutex_lock(&p->lock);
    *out = p->pollers[node].digest;
    pthread_mutex_unlock(&p->lock);
    if (out->state == DIGEST_MISSING && !out->why.text[0]) error_set(&out->why, "digest has not returned");
}

void third_party_members(struct third_party_pool *p, uint32_t node, struct third_party_members *out) {
    p->wants_members = true;
    pthread_mutex_lock(&p->lock);
    *out = p->pollers[node].members;
    pthread_mutex_unlock(&p->lock);
}

bool third_party_transfer(struct third_party_pool *p, uint32_t from, uint32_t to) {
    assert(from < p->cluster.size && to < p->cluster.size);
    if (!third_party_has(p->target, TARGET_TRANSFER)) return false;
    pthread_mutex_lock(&p->lock);
    p->pollers[from].transfer_to = (uint8_t)to;
    pthread_mutex_unlock(&p->lock);
    return true;
}

/* Returns the node that reports itself as the leader in the highest term, or NODE_NONE. */
static uint8_t leader_by_status(const struct third_party_pool *p, uint32_t running) {
    uint8_t leader = NODE_NONE;
    for (uint8_t i = 0; i < p->cluster.size; i++) {
        const struct third_party_node_state *s = &p->pollers[i].answer;
        bool leads = running >> i & 1 && s->known && s->role == ROLE_LEADER;
        if (leads && (leader == NODE_NONE || s->term > p->pollers[leader].answer.term)) leader = i;
    }
    return leader;
}

/* Each service has its own leader. That of the last one, which is nearest to the clients, stands for all. */
static uint8_t leader_of_services(const struct third_party_pool *p, uint32_t running) {
    uint8_t leader = NODE_NONE;
    for (uint32_t i = p->target->services.count; i-- > 0 && leader == NODE_NONE;) {
        uint32_t nodes = p->target->services.list[i].nodes & running;
        uint32_t named = p->pollers[p->cluster.size].answer.leaders & nodes;
        leader = named ? (uint8_t)__builtin_ctz(named) : leader_by_status(p, nodes);
    }
    return leader;
}

uint8_t third_party_leader(struct third_party_pool *p, uint32_t running) {
    pthread_mutex_lock(&p->lock);
    uint8_t leader = p->target->services.count  ? leader_of_services(p, running)
                     : names_leaders(p->target) ? p->pollers[p->cluster.size].answer.leader
                                                : leader_by_status(p, running);
    pthread_mutex_unlock(&p->lock);
    return leader;
}
