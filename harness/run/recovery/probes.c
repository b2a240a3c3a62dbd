/* Probes: each kind of request that the workload made must be served again, on its keys and through the nodes that
 * served it. No check but `recovers` sees them or what they change. probe_may_fail in judge/recovery.h lists those
 * that a healthy system may refuse.
 *
 * A probe repeats a request of the workload. Probes are part of neither the history nor the trace hash. Steps that
 * depend on the system's state, such as `compact`, are not probed. */
#include "harness/run/recovery/internal.h"

#include <sys/param.h>

#include "harness/run/judge/recovery.h"
#include "history/lists.h"

#define PROBE_RETRY_NS (100 * NS_PER_MS)
#define REQUEST_ROUND_TRIPS 3 /* one round trip from the client, and two between the nodes */
#define LEASE_MS 60000
#define PROBE_VALUE_BASE 2000000000 /* above the workloads' numbers, and fits into 32 bits */
#define PROBED_KEYS_MAX 64u         /* of each kind of request */

struct prober {
    struct runner *r;
    enum probe_round round;
    bool leases_tried;
    const struct request_kind *kind; /* the one that is being probed */
    struct served_key *keys;         /* on which it was served, the latest first; none for the bundled store */
    size_t keys_count;
    struct duty duty;                     /* who must serve those keys */
    bool kind_works;                      /* it has been served since the faults ended */
    bool has_tried_keys, has_working_key; /* see any_key_works */
    uint64_t pace_ns, due_ns;             /* the workload's pace, and when the next probe would be sent at that pace */
    struct value highest; /* the highest number that the workload wrote, or nil unless its numbers rise */
};

struct probe_plan {
    const char *name;
    uint8_t node;              /* the first to ask */
    bool any_node;             /* each try begins at the next node; otherwise each takes the next key */
    bool answer_suffices;      /* the node may refuse the request */
    uint32_t among;            /* if not 0, the mask of the nodes to try in turn, of which one must serve */
    bool lacks_key;            /* as in struct probe_context */
    size_t key;                /* the first to use, as an index of prober.keys */
    const struct world_op *op; /* if not NULL, the request to send */
    struct value *lease;       /* if not NULL, each try grants a new lease, and stores its name here */
};

static struct value text_value(struct history *h, const char *text) {
    return (struct value){.kind = VALUE_STRING, .string = history_intern(h, text)};
}

static struct value fresh_name(struct prober *p) {
    char name[32];
    snprintf(name, sizeof name, "harrow-probe-%u", ++p->r->recovery->probes_made);
    return text_value(p->r->history, name);
}

static struct value make_step(struct history *h, const char *name, struct value key, struct value argument) {
    return history_list(h, (struct value[]){text_value(h, name), key, argument}, 3);
}

static struct world_op make_transaction(struct history *h, const struct value *steps, uint32_t count) {
    return (struct world_op){.f = OP_TXN, .key = NO_STRING, .argument = history_list(h, steps, count)};
}

static struct world_op one_step_txn(struct history *h, const char *name, struct value key, struct value argument) {
    struct value only = make_step(h, name, key, argument);
    return make_transaction(h, &only, 1);
}

/* Returns the highest number that was written, if the writes of each key only ever rose, as versions do; or nil. */
static struct value highest_rising_value(const struct history *h) {
    struct map64 latest = {};
    int64_t highest = 0;
    bool rose = false, only_rose = true;
    for (uint32_t op = 0; op < h->count && only_rose; op++) {
        struct value v = h->argument[op];
        if (h->f[op] == OP_CAS && list_size(v) == 2) v = list_element(h, v, 1);
        if (v.kind == VALUE_INT) highest = MAX(highest, v.integer);
        if (h->f[op] != OP_WRITE) continue;

        bool is_first;
        uint64_t *before = map64_put(&latest, h->key[op], &is_first);
        only_rose = v.kind == VALUE_INT && (is_first || v.integer > h->argument[*before].integer);
        rose |= !is_first;
        *before = op;
    }
    map64_free(&latest);
    return rose && only_rose && highest < INT64_MAX - UINT32_MAX ? VALUE_OF_INT(highest) : VALUE_OF_NIL;
}

/* Changes a request so that a healthy system must serve it. For the bundled store it uses a new key, since the
 * workload's keys may be full or of another type. A target file may support only the workload's keys and values. */
static void make_certain_to_succeed(struct prober *p, uint16_t f, struct value *key, struct value *argument) {
    const struct operation *o = &known_operations[f];
    struct value number = VALUE_OF_INT(PROBE_VALUE_BASE + ++p->r->recovery->probes_made);
    if (o->effect & EFFECT_ON_LIST) *argument = number; /* elements are unique */
    if (f == OP_WRITE && p->highest.kind == VALUE_INT)
        *argument = VALUE_OF_INT(p->highest.integer + p->r->recovery->probes_made);
    if (!p->r->target->known_store) return;
    *key = fresh_name(p);
    if (o->argument != ARGUMENT_NONE) *argument = number;
    if (o->argument == ARGUMENT_PAIR) *argument = history_pair(p->r->history, VALUE_OF_NIL, number);
}

static const char *name_of(const struct history *h, const struct request_kind *k) {
    return k->step == NO_STRING ? history_function_name(h, k->f) : history_text(h, k->step);
}

/* Repeats the request on that key, or if it is NULL, the latest request of the kind. */
static struct world_op make_request(struct prober *p, const struct request_kind *k, const struct served_key *served) {
    struct history *h = p->r->history;
    uint16_t f = request_kind_function(h, k);
    struct value key = {.kind = VALUE_STRING, .string = k->key}, argument = served ? served->argument : k->argument;
    if (k->step != NO_STRING) {
        key = list_size(argument) > 1 ? list_element(h, argument, 1) : text_value(h, "");
        argument = list_size(argument) > 2 ? list_element(h, argument, 2) : VALUE_OF_NIL;
    }
    if (f < OP_TXN && served) key = served->key;
    if (f < OP_TXN) make_certain_to_succeed(p, f, &key, &argument);
    if (k->step == NO_STRING) return (struct world_op){.f = f, .key = key.string, .argument = argument};
    if (strcmp(name_of(h, k), "range") != 0) return one_step_txn(h, name_of(h, k), key, argument);
    return one_step_txn(h, "range", fresh_name(p), VALUE_OF_NIL); /* an empty one; a large answer may exceed a limit */
}

/* Returns the first of the nodes from this one on. */
static uint8_t node_from(uint32_t nodes, uint32_t node) {
    uint32_t later = nodes & ~first_nodes(node);
    return (uint8_t)__builtin_ctz(later ? later : nodes);
}

static uint8_t serving_node_from(const struct runner *r, uint32_t node) {
    return node_from(serving_nodes(r), node);
}

static bool try_request(struct runner *r, struct world_op op, const struct probe_plan *plan) {
    op.anywhere = plan->any_node;
    op.only = plan->answer_suffices;
    op.through = (uint8_t)(plan->node + 1);
    if (!runner_stopped(r)) loop_probe(r, op);
    if (runner_stopped(r)) return false;
    return request_was_served(&r->loop.probe) || (plan->answer_suffices && r->loop.probe.status == OP_FAIL);
}

/* Returns NODE_NONE unless exactly one of the nodes that serve clients claims to lead. */
static uint8_t serving_leader(const struct runner *r) {
    uint32_t leaders = 0;
    EACH_PLACE(node, serving_nodes(r)) {
        struct node_status s = status_of(r, node);
        leaders |= (uint32_t)(s.opaque && s.up && s.role == ROLE_LEADER) << node;
    }
    return mask_count(leaders) == 1 ? (uint8_t)__builtin_ctz(leaders) : NODE_NONE;
}

/* A client keeps only the last refusal, which is often a follower's "not the leader" and the same in every outage. */
void ask_leader(struct runner *r, struct world_op op, struct request_wait *q) {
    uint8_t leader = serving_leader(r);
    if (leader == NODE_NONE || r->loop.clients_free < r->loop.clients) return;
    try_request(r, op, &(struct probe_plan){.node = leader, .answer_suffices = true});

    const struct completion *c = &r->loop.probe;
    if (runner_stopped(r) || request_was_served(c) || c->error == NO_STRING) return;
    if (c->has_route && c->last_node != NODE_NONE && c->last_node != leader) return; /* the driver chose another node */
    q->leader = leader;
    q->leader_error = history_text(r->history, c->error);
}

static bool creates_key(uint16_t f) {
    return f < OP_TXN && f != OP_READ && f != OP_CAS && f != OP_DELETE;
}

static bool workload_deletes(const struct runner *r) {
    for (size_t i = 0; i < r->seen.requests.kinds_count; i++)
        if (request_kind_function(r->history, &r->seen.requests.kinds[i]) == OP_DELETE) return true;
    return false;
}

/* Finds a request that creates the key: one that was served on it, or else on another key. */
static bool find_creation(const struct runner *r, struct value key, struct served_key *out) {
    bool found = false;
    for (size_t i = 0; i < r->seen.requests.kinds_count; i++) {
        const struct request_kind *k = &r->seen.requests.kinds[i];
        if (!k->served || !creates_key(request_kind_function(r->history, k))) continue;
        const struct served_key *own = served_key_find(r, i, key);
        *out = own ? *own : (struct served_key){i, key, .argument = k->argument};
        found = true;
        if (own) break;
    }
    return found;
}

/* A system may rightly refuse to read, compare or delete a key that does not exist. */
static bool try_on_key(struct prober *p, struct probe_plan *plan, const struct served_key *key) {
    struct runner *r = p->r;
    if (try_request(r, make_request(p, p->kind, key), plan)) return true;
    bool needs_key = key && key->key.kind != VALUE_NIL && !creates_key(request_kind_function(r->history, p->kind));
    if (r->loop.probe.status != OP_FAIL || !needs_key || !workload_deletes(r)) return false;

    struct served_key creation;
    plan->lacks_key = !find_creation(r, key->key, &creation);
    if (plan->lacks_key) return false;
    try_request(r, make_request(p, &r->seen.requests.kinds[creation.kind], &creation),
                &(struct probe_plan){.node = plan->node, .any_node = true});
    return try_request(r, make_request(p, p->kind, key), plan);
}

static bool try_plan(struct prober *p, struct probe_plan *plan, uint32_t failures) {
    if (plan->op) return try_request(p->r, *plan->op, plan);
    if (plan->lease) {
        *plan->lease = fresh_name(p);
        return try_request(p->r, one_step_txn(p->r->history, "grant", *plan->lease, VALUE_OF_INT(LEASE_MS)), plan);
    }

    /* A node's shards may have moved, so any key will do. But two of three tries take the one that it has served. */
    size_t key = plan->key + (plan->any_node || failures % 3 < 2 ? 0 : failures / 3 + 1);
    return try_on_key(p, plan, p->keys_count ? &p->keys[key % p->keys_count] : nullptr);
}

static void record_probe(struct runner *r, struct request_wait q) {
    struct recovery *v = r->recovery;
    ARRAY_ROOM(v->facts.probes, v->facts.probes_count, v->probes_capacity);
    v->facts.probes[v->facts.probes_count++] = q;
    v->gave_up |= q.tries && !q.served && !probe_may_fail(&q);
}

static const char *key_text(struct runner *r, struct value key) {
    if (key.kind == VALUE_INT) return recovery_keep_text(r, show("%ld", key.integer).text);
    return key.kind == VALUE_STRING ? recovery_keep_text(r, history_text(r->history, key.string)) : nullptr;
}

/* Looks once whether a new key, or any of the workload's, still takes this kind of write. If none does, the system may
 * have begun to refuse all writes just before the end. */
static bool any_key_works(struct prober *p, const struct probe_plan *plan) {
    if (p->has_tried_keys) return p->has_working_key;
    struct served_key fresh = p->keys[0];
    fresh.key =
        fresh.key.kind == VALUE_INT ? VALUE_OF_INT(PROBE_VALUE_BASE + p->r->recovery->probes_made) : fresh_name(p);
    p->has_tried_keys = true;
    p->has_working_key = try_request(p->r, make_request(p, p->kind, &fresh), plan);
    for (size_t i = 0; !p->has_working_key && i < MIN(p->keys_count, PROBED_KEYS_MAX); i++)
        p->has_working_key = try_request(p->r, make_request(p, p->kind, &p->keys[i]), plan);
    return p->has_working_key;
}

/* Records what the workload has shown about the probe's key. If that may be why one node refused, asks the others. */
static void observe_key(struct prober *p, const struct probe_plan *plan, struct probe_context *c) {
    struct runner *r = p->r;
    const struct served_key *key = &p->keys[plan->key];
    uint16_t f = request_kind_function(r->history, p->kind);
    c->adds_to_key = p->kind->class == REQUEST_WRITE && creates_key(f) && !(f == OP_WRITE && r->seen.served.overwrites);
    c->kind_works = p->kind_works;
    c->key_failures = key->failures;
    if (!key_may_refuse(c)) return;

    struct probe_plan elsewhere = {.node = serving_node_from(r, plan->node + 1u), .any_node = true};
    c->refused_by_all = plan->any_node || !try_request(r, make_request(p, p->kind, key), &elsewhere);
    c->no_key_works = c->refused_by_all && !any_key_works(p, &elsewhere);
}

struct probe_tries {
    struct prober *prober;
    struct probe_plan *plan;
    uint32_t among; /* the nodes to try in turn */
    uint64_t first_failed_ns;
    struct request_wait wait;
};

static struct next_try try_probe(void *ctx) {
    struct probe_tries *t = ctx;
    struct runner *r = t->prober->r;
    struct request_wait *q = &t->wait;
    uint64_t sent_ns = now_ns(r);
    q->served = try_plan(t->prober, t->plan, q->tries++);
    if (q->served || runner_stopped(r)) return (struct next_try){};

    if (q->tries == 1) t->first_failed_ns = now_ns(r);
    q->refused |= r->loop.probe.status == OP_FAIL && 2 * (now_ns(r) - sent_ns) > r->scenario->world.op_timeout_ns;
    q->failed_ns = now_ns(r);
    q->error = history_text(r->history, r->loop.probe.error);
    q->target_file_error = r->loop.probe.error_kind == ERROR_TARGET_FILE;
    q->context.lacks_key = t->plan->lacks_key;
    q->context.was_refused = r->loop.probe.status == OP_FAIL;

    uint32_t tries_min = MAX(mask_count(t->among), 2);
    if (q->tries == tries_min && t->prober->keys_count) observe_key(t->prober, t->plan, &q->context);
    if (q->tries >= tries_min && (probe_may_fail(q) || settle_is_over(r, q->from_ns, q->failed_ns)))
        return (struct next_try){.is_waiting = true};
    t->plan->node = node_from(t->among, t->plan->node + 1u);
    return (struct next_try){.is_waiting = true, .again = true, .pause_ns = PROBE_RETRY_NS};
}

static bool name_is_in(const char *name, const char *const *names, size_t count) {
    return history_name_index(bytes_str(name), names, count) >= 0;
}

/* Maelstrom's protocol lets a client repeat these. A target file may give the names another meaning. */
static bool is_repeatable_rpc(const struct runner *r, const char *name) {
    static const char *const rpcs[] = {
        "echo", "generate", "broadcast", "send", "poll", "commit_offsets", "list_committed_offsets"};
    return r->target->maelstrom_workloads && name_is_in(name, rpcs, sizeof rpcs / sizeof *rpcs);
}

/* Repeats a request until it is served or its time is up. Leaves the last node that it asked in the plan. */
static struct request_wait repeat_request(struct prober *p, struct probe_plan *plan) {
    struct runner *r = p->r;
    uint32_t among = plan->any_node ? serving_nodes(r) : plan->among | 1u << plan->node;
    uint64_t due_ns = MAX(p->due_ns, now_ns(r));
    struct probe_tries t = {p, plan, among, .wait = {.from_ns = now_ns(r), .name = plan->name}};
    t.wait.last_served_ns = p->kind && p->kind->served ? p->kind->ended_ns : 0;
    t.wait.context.is_custom = p->kind && p->kind->f >= OP_CUSTOM && !is_repeatable_rpc(r, plan->name);
    repeat_tries(r, try_probe, &t);

    struct request_wait q = t.wait;
    if (q.served && !q.refused) q.from_ns = t.first_failed_ns;
    if (q.served) q.from_ns = MAX(q.from_ns, MIN(due_ns, q.failed_ns));
    p->due_ns = MAX(due_ns, q.failed_ns) + p->pace_ns;
    q.node = plan->any_node ? NODE_NONE : plan->node;
    if (q.served) return q;

    uint8_t last = r->loop.probe.node;
    if (r->target->known_store && last != plan->node && last != NODE_NONE) q.last_nodes = 1u << last;
    q.context.has_unused_nodes = !plan->any_node && !(among & r->seen.served.nodes);
    q.context.has_declared_duty = p->duty.is_declared || r->target->known_store;
    return q;
}

static void end_unwatched_time(struct runner *r, enum request_class class) {
    if (r->calls.clients) return;
    uint64_t *until_ns = r->recovery->facts.unwatched_until_ns;
    if (!until_ns[class]) until_ns[class] = now_ns(r);
    if (!until_ns[REQUEST_OTHER]) until_ns[REQUEST_OTHER] = now_ns(r);
}

/* Returns whether the request was served. */
static bool probe(struct prober *p, struct probe_plan *plan) {
    struct runner *r = p->r;
    struct request_wait q = repeat_request(p, plan);
    if (runner_stopped(r)) return false;
    p->kind_works |= q.served && request_was_served(&r->loop.probe);
    if (q.served && request_was_served(&r->loop.probe)) end_unwatched_time(r, p->kind->class);
    if (q.tries == 1) return true;

    if (!q.served && !probe_may_fail(&q) && !plan->lease && !r->target->transparent)
        ask_leader(r, plan->op ? *plan->op : make_request(p, p->kind, p->keys_count ? &p->keys[plan->key] : nullptr),
                   &q);
    if ((plan->any_node || r->declared.shape.has_keys) && p->keys_count) q.key = key_text(r, p->keys[plan->key].key);
    record_probe(r, q);
    return q.served;
}

static bool is_lease_step(const char *name) {
    static const char *const steps[] = {"grant", "keepalive", "revoke", "attach"};
    return name_is_in(name, steps, sizeof steps / sizeof *steps);
}

static bool probe_lease(struct prober *p, struct probe_plan plan) {
    static const char *const names[] = {"attach", "keepalive", "revoke"};
    struct history *h = p->r->history;
    struct value lease = VALUE_OF_NIL;
    plan.name = "grant";
    plan.lease = &lease;
    bool served = probe(p, &plan);

    struct value steps[] = {make_step(h, "write", lease, VALUE_OF_INT(1)), make_step(h, "attach", lease, lease)};
    for (size_t i = 0; i < sizeof names / sizeof *names && served; i++) {
        struct world_op op = i == 0 ? make_transaction(h, steps, 2) : one_step_txn(h, names[i], lease, VALUE_OF_NIL);
        plan.name = names[i];
        plan.op = &op;
        served = probe(p, &plan);
    }
    return served;
}

/* Whether two regions are so far apart that a client may give up on a healthy node. */
static bool has_distant_nodes(const struct runner *r) {
    const struct world_config *w = &r->scenario->world;
    for (uint32_t from = 0; from < w->regions.count; from++)
        for (uint32_t to = 0; to < w->regions.count; to++)
            if (2 * REQUEST_ROUND_TRIPS * w->regions.one_way_ns[from][to] > client_try_timeout_ns(r)) return true;
    return false;
}

static struct probe_plan plan_for_node(const struct prober *p, const char *name, uint32_t node) {
    struct probe_plan plan = {name, (uint8_t)node};
    for (size_t i = p->keys_count; i-- > 0;)
        if (p->keys[i].nodes >> node & 1) plan.key = i;
    return plan;
}

/* A role in which a node serves nothing may pass to another node, so only the number of such nodes is fixed. */
static bool probe_each_node(struct prober *p, const char *name, bool lease) {
    struct runner *r = p->r;
    uint32_t may_refuse = p->duty.may_refuse, refusing = 0;
    EACH_PLACE(node, p->duty.nodes & serving_nodes(r)) {
        struct probe_plan plan = plan_for_node(p, name, node);
        plan.answer_suffices = may_refuse > 0;
        uint64_t from_ns = now_ns(r);
        if (!(lease ? probe_lease(p, plan) : probe(p, &plan))) return false;
        if (p->round == PROBE_READS && now_ns(r) - from_ns > PROMPT_NS) /* so it did not just redirect extra reads */
            recovery_add_wait(r, r->recovery->for_reads[node]);
        r->recovery->for_reads[node] = (struct wait){};
        if (!request_was_served(&r->loop.probe)) refusing |= 1u << node;
    }
    while (!lease && mask_count(refusing) > may_refuse) {
        struct probe_plan plan = plan_for_node(p, name, node_from(refusing, 0));
        plan.among = refusing;
        if (!probe(p, &plan)) return false;
        refusing &= ~(1u << plan.node);
    }
    r->recovery->facts.some_nodes |= refusing || serving_nodes(r) & ~p->duty.nodes;
    return true;
}

/* Probes the keys of each group through the nodes that must serve them. */
static bool probe_each_group(struct prober *p, const char *name) {
    struct served_key *all = p->keys;
    size_t count = p->keys_count;
    bool served = true;
    p->keys = xmalloc(count * sizeof *all);
    for (uint8_t group = 1; group <= p->r->declared.shape.count && served; group++) {
        p->keys_count = 0;
        for (size_t i = 0; i < count; i++)
            if (group_of_key(p->r, all[i].key) == group) p->keys[p->keys_count++] = all[i];
        p->duty = duty_of(p->r, group, p->kind->class);
        served = !p->keys_count || probe_each_node(p, name, false);
    }
    free(p->keys);
    p->keys = all;
    p->keys_count = count;
    return served;
}

static bool has_ended(const struct runner *r) {
    return r->recovery->gave_up || runner_stopped(r);
}

static bool probe_key(struct prober *p, const char *name, size_t key) {
    uint8_t node = serving_node_from(p->r, p->keys_count ? p->keys[key].last_node : 0);
    return probe(p, &(struct probe_plan){name, node, true, .key = key});
}

/* Probes the keys that the final operations have not covered. If there are too many, it spreads its choice. */
static bool probe_each_key(struct prober *p, const char *name) {
    size_t count = 0;
    for (size_t i = 0; i < p->keys_count; i++)
        if (!p->keys[i].in_final_phase) p->keys[count++] = p->keys[i];
    p->keys_count = count;

    size_t taken = count < PROBED_KEYS_MAX ? count : PROBED_KEYS_MAX;
    p->r->recovery->facts.keys_left_out += (uint32_t)(count - taken);
    bool served = true;
    for (size_t i = 0; i < taken && !has_ended(p->r); i++) served &= probe_key(p, name, i * count / taken);
    return served;
}

/* Returns whether all probes of p->kind were served.
 *
 * Which keys. A third-party system gets each kind of request on each key on which it served that kind, through any
 * node. harrow probes at most 64 keys for each kind. It writes a deleted key again if necessary. If the workload
 * wrote only increasing numbers to each key, a `write` probe uses a higher number. A bundled protocol is probed on
 * new keys.
 *
 * Which nodes. Each bundled node must serve or redirect each kind of request. For a third-party system, the shape
 * names the nodes that must do so. With `group_of`, each of them gets a key of each group that it must serve.
 * Without it, only the nodes that must serve all groups get a probe of their own. If three round trips between two
 * regions take longer than a client's timeout, one serving node is enough. */
static bool probe_kind(struct prober *p, const char *name) {
    struct runner *r = p->r;
    const struct request_kind *k = p->kind;
    bool lease = k->step != NO_STRING && is_lease_step(name), custom = k->f >= OP_CUSTOM;
    if (lease && p->leases_tried) return true;
    p->leases_tried |= lease;

    p->duty = r->target->known_store ? (struct duty){.nodes = UINT32_MAX} : duty_of(r, 0, k->class);
    bool by_group = p->duty.is_declared && p->keys_count && group_of_key(r, p->keys[0].key);
    bool each_node = !custom && !has_distant_nodes(r) && (by_group || p->duty.nodes & serving_nodes(r));
    r->recovery->facts.some_nodes |= !each_node;
    if (each_node && !(by_group ? probe_each_group(p, name) : probe_each_node(p, name, lease))) return false;
    if (p->keys_count && request_kind_function(r->history, k) < OP_TXN) return probe_each_key(p, name);
    struct probe_plan plan = {name, serving_node_from(r, 0), true};
    return each_node || (lease ? probe_lease(p, plan) : probe(p, &plan));
}

/* A kind of request is owed if it was served before, is served without the faults, or the bundled store must support
 * it. Any other may be an error in the scenario or the target file, which the check `load` reports. */
static bool is_owed(const struct runner *r, const struct request_kind *k, const char *name) {
    if (k->served) return true;
    if (k->f < OP_CUSTOM && r->options->revealed.served >> k->f & 1) return true;
    if (!r->target->known_store || k->f >= OP_CUSTOM) return false;
    return !r->world->partial_order || operation_named(name) != OP_CUSTOM;
}

/* Not so for a transaction without steps, or a step whose success depends on the state. */
static bool can_repeat(const struct runner *r, const struct request_kind *k, const char *name) {
    if (k->step == NO_STRING) return k->f != OP_TXN;
    return operation_named(name) < OP_TXN || strcmp(name, "range") == 0 || strcmp(name, "changes") == 0 ||
           is_lease_step(name) || is_repeatable_rpc(r, name);
}

static int latest_first(const void *left, const void *right) {
    const struct served_key *a = left, *b = right;
    return (a->order < b->order) - (a->order > b->order);
}

/* Returns the end of the last fault that is not slight, or 0. */
static uint64_t faults_end_ns(const struct runner *r) {
    uint64_t end_ns = 0;
    for (uint32_t i = 0; i < r->history->faults_count; i++)
        if (r->injector.base.scopes[i].severity != SEVERITY_SLIGHT) end_ns = MAX(end_ns, r->history->faults[i].end_ns);
    return MIN(end_ns, r->recovery->facts.healed_ns);
}

/* Returns whether the round is complete. */
static bool probe_or_skip(struct prober *p, size_t kind) {
    static const char *const parts[] = {"compare", "else", "revision"}; /* steps that do nothing by themselves */
    struct runner *r = p->r;
    const struct served_keys *served = &r->seen.served;
    p->kind = &r->seen.requests.kinds[kind];
    const char *name = name_of(r->history, p->kind);
    if (name_is_in(name, parts, sizeof parts / sizeof *parts)) return false;

    p->keys_count = 0;
    p->has_tried_keys = false;
    for (size_t i = 0; i < served->count; i++)
        if (served->keys[i].kind == kind) p->keys[p->keys_count++] = served->keys[i];
    qsort(p->keys, p->keys_count, sizeof *p->keys, latest_first);
    p->kind_works = p->keys_count && p->keys[0].sent_ns >= faults_end_ns(r);

    bool is_probed = is_owed(r, p->kind, name) && can_repeat(r, p->kind, name) && serving_nodes(r);
    if (p->round == PROBE_ONE_WRITE)
        return is_probed && !is_lease_step(name) && probe_key(p, name, 0) &&
               creates_key(request_kind_function(r->history, p->kind));
    if (is_probed)
        r->recovery->facts.kinds_served += probe_kind(p, name);
    else
        record_probe(r, (struct request_wait){.node = NODE_NONE, .name = name});
    return false;
}

/* A transaction with steps that are not operations may depend on a lease or a revision, and does not count. */
static bool writes_several_keys(const struct history *h, struct value steps) {
    struct value previous = VALUE_OF_NIL;
    bool several = false;
    for (uint32_t i = 0; i < list_size(steps); i++) {
        struct value step = list_element(h, steps, i);
        uint16_t f = operation_named(history_text(h, name_of_step(h, step)));
        if (f >= OP_TXN || list_size(step) < 2) return false;
        if (known_operations[f].effect == EFFECT_NONE) continue;
        several |= previous.kind != VALUE_NIL && !history_value_equal(h, previous, list_element(h, step, 1));
        previous = list_element(h, step, 1);
    }
    return several;
}

/* An operation that only the target file knows may be a write. One with a recipe never reaches the target. */
static bool is_sent_write(const struct runner *r, uint16_t f) {
    if (f < OP_CUSTOM)
        return runner_has_sent(r, f) && f != OP_DELETE && (f == OP_TXN || known_operations[f].effect != EFFECT_NONE);
    for (size_t i = 0; i < r->seen.requests.kinds_count; i++)
        if (r->seen.requests.kinds[i].f == f) return true;
    return false;
}

/* A producer's transaction must fail if its last step says so. */
static bool asks_to_abort(const struct history *h, struct value steps) {
    return list_size(steps) && strcmp(step_name(h, list_element(h, steps, list_size(steps) - 1)), "abort") == 0;
}

/* Finds the workload's latest write of this function, if such writes used to succeed and now keep failing with a new
 * error. Returns UINT32_MAX otherwise. */
static uint32_t find_failing_write(const struct runner *r, uint16_t f) {
    const struct history *h = r->history;
    if (!is_sent_write(r, f)) return UINT32_MAX;
    uint32_t latest = UINT32_MAX, failures = 0;
    bool succeeded = false;
    for (uint32_t op = h->count; op-- > 0;) {
        if (h->f[op] != f || !history_is_load(h, op) || (f == OP_TXN && !writes_several_keys(h, h->argument[op])))
            continue;
        if (asks_to_abort(h, h->argument[op])) continue;
        succeeded |= h->status[op] == OP_OK;
        if (succeeded && (failures < LASTING_FAILURES || h->error[op] == h->error[latest])) return UINT32_MAX;
        bool counts = h->status[op] == OP_FAIL || f >= OP_CUSTOM; /* other probes settle a timeout of the others */
        if (counts && !history_answered(h, op) && failures++ == 0) latest = op;
    }
    return succeeded ? latest : UINT32_MAX;
}

/* Earlier probes may have overwritten the key, and a comparison that does not match writes nothing. */
static void restore_expected_value(struct runner *r, struct world_op cas, const struct probe_plan *plan) {
    struct value expected = list_size(cas.argument) ? list_element(r->history, cas.argument, 0) : VALUE_OF_NIL;
    if (runner_has_sent(r, OP_WRITE) && expected.kind != VALUE_NIL)
        try_request(r, (struct world_op){.f = OP_WRITE, .key = cas.key, .argument = expected}, plan);
}

/* The other probes may ask for less than the workload did: they have one step, an old key or an old comparison. */
static void probe_failing_writes(struct runner *r) {
    const struct history *h = r->history;
    for (uint16_t f = 0; f < OP_CUSTOM + h->custom_count && !has_ended(r) && serving_nodes(r); f++) {
        uint32_t failed = find_failing_write(r, f);
        if (failed == UINT32_MAX) continue;
        struct world_op op = {.f = f, .key = h->key[failed], .argument = h->argument[failed]};
        const char *name = f == OP_TXN ? "txn that writes several keys" : history_function_name(h, f);
        struct probe_plan plan = {name, serving_node_from(r, 0), true, .op = &op};
        if (f == OP_CAS) restore_expected_value(r, op, &plan);
        struct request_wait q = repeat_request(&(struct prober){r}, &plan);
        q.context.is_failed_write = !q.served;
        if (q.tries > 1 && !runner_stopped(r)) record_probe(r, q);
    }
}

void probes_run(struct runner *r, enum probe_round round) {
    const struct requests *q = &r->seen.requests;
    if (r->loop.clients_free < r->loop.clients) return; /* see judge_skipped_probes */
    struct prober p = {r, round, .keys = xcalloc(r->seen.served.count + 1, sizeof *p.keys)};
    p.pace_ns = workload_pace_ns(r);
    p.highest = r->target->known_store ? VALUE_OF_NIL : highest_rising_value(r->history);
    bool is_complete = false;
    for (enum request_class class = REQUEST_READ; class <= REQUEST_OTHER; class++)
        for (size_t i = 0; i < q->kinds_count && !is_complete && !has_ended(r); i++)
            if (q->kinds[i].class == class && (class == REQUEST_READ) == (round == PROBE_READS))
                is_complete = probe_or_skip(&p, i);
    free(p.keys);
    if (round == PROBE_REST && !r->target->known_store) probe_failing_writes(r);
}
