/* The phases that run inside the world: main, heal, settle, final reads and probes. A violated invariant, a failing
 * script or an interrupt ends them all, and harrow judges what it has recorded so far. */
#include "harness/run/internal.h"

#define PROBE_RETRY_NS (100 * NS_PER_MS)
#define REQUEST_ROUND_TRIPS 3 /* one round trip from the client, and two between the nodes */
#define LEASE_MS 60000
#define PROBE_VALUE_BASE 2000000000 /* above the workloads' numbers, and fits into 32 bits */

enum probe_outcome {
    PROBE_SERVED,
    PROBE_FAILED,  /* r->recovery describes the failure */
    PROBE_SKIPPED, /* harrow cannot make a request of this kind that must succeed */
};

struct prober {
    struct runner *r;
    uint32_t made; /* counts requests, to make names and numbers unique */
    bool leases_tried;
};

static struct value text_value(struct history *h, const char *text) {
    return (struct value){.kind = VALUE_STRING, .string = history_intern(h, text)};
}

static struct value fresh_name(struct prober *p) {
    char name[32];
    snprintf(name, sizeof name, "harrow-probe-%u", ++p->made);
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

/* Changes a request so that a healthy system must serve it. For the bundled store it uses a new key, since the
 * workload's keys may be full or of another type. A target file may support only the workload's keys and values. */
static void make_certain_to_succeed(struct prober *p, uint16_t f, struct value *key, struct value *argument) {
    const struct operation *o = &known_operations[f];
    struct value number = VALUE_OF_INT(PROBE_VALUE_BASE + ++p->made);
    if (o->effect & EFFECT_ON_LIST) *argument = number; /* elements are unique */
    if (!p->r->target->known_store) return;
    *key = fresh_name(p);
    if (o->argument != ARGUMENT_NONE) *argument = number;
    if (o->argument == ARGUMENT_PAIR) *argument = history_pair(p->r->history, VALUE_OF_NIL, number);
}

/* Returns false if there is no request of this kind that a healthy system must serve. */
static bool make_request(struct prober *p, const struct request_kind *k, struct world_op *out) {
    struct history *h = p->r->history;
    if (k->step == NO_STRING) {
        struct value key = {.kind = VALUE_STRING, .string = k->key}, argument = k->argument;
        if (k->f == OP_TXN) return false; /* the transaction had no steps */
        if (k->f < OP_CUSTOM) make_certain_to_succeed(p, k->f, &key, &argument);
        *out = (struct world_op){.f = k->f, .key = key.string, .argument = argument};
        return true;
    }
    const char *name = history_text(h, k->step);
    struct value parts[3] = {VALUE_OF_NIL, text_value(h, ""), VALUE_OF_NIL};
    for (uint32_t i = 0; i < k->argument.size && i < 3; i++) parts[i] = h->pool[k->argument.first + i];
    uint16_t f = operation_named(name);
    if (f < OP_TXN) make_certain_to_succeed(p, f, &parts[1], &parts[2]);
    if (strcmp(name, "range") == 0) { /* ask for an empty range, since a large answer may exceed a limit */
        parts[1] = fresh_name(p);
        parts[2] = VALUE_OF_NIL;
    } else if (f >= OP_TXN) {
        return false;
    }
    *out = one_step_txn(h, name, parts[1], parts[2]);
    return true;
}

static bool try_request(struct runner *r, struct world_op op, uint8_t node, bool any_node) {
    op.anywhere = any_node;
    op.through = (uint8_t)(node + 1);
    loop_probe(r, op);
    return !runner_stopped(r) && request_was_served(&r->loop.probe);
}

static uint8_t next_live_node(const struct runner *r, uint8_t node) {
    do node = (uint8_t)((node + 1u) % r->scenario->world.nodes);
    while (absent_nodes(r) >> node & 1);
    return node;
}

/* Repeats the request until it is served or the time to recover is up. The request goes through `node`, or with
 * `any_node` through each node in turn. If `lease` is not NULL, each try ignores `op`, grants a new lease, and stores
 * the lease's name in *lease. */
static bool retry_until_served(struct prober *p, struct world_op op, const char *name, uint8_t node, bool any_node,
                               struct value *lease) {
    struct runner *r = p->r;
    struct recovery *v = &r->recovery;
    uint64_t from_ns = now_ns(r);
    for (uint32_t tries = 1;; tries++) {
        if (lease) op = one_step_txn(r->history, "grant", *lease = fresh_name(p), VALUE_OF_INT(LEASE_MS));
        if (try_request(r, op, node, any_node)) return true;
        end_wait_if_invalid(r, from_ns);
        if (runner_stopped(r)) return false;
        if (now_ns(r) - from_ns >= v->allowed_ns && tries >= (any_node ? r->scenario->world.nodes : 2)) break;
        if (any_node) node = next_live_node(r, node);
        loop_run(r, NULL, now_ns(r) + PROBE_RETRY_NS, false);
    }
    v->probe_failed = true;
    char through[16] = "any node";
    if (!any_node) snprintf(through, sizeof through, "n%u", node + 1u);
    recovery_set_problem(v, "no %s succeeds through %s", name, through);
    recovery_add_detail(v, "; the last try: %s", history_text(r->history, r->loop.probe.error));
    recovery_fail(r, from_ns);
    return false;
}

static bool name_is_in(const char *name, const char *const *names, size_t count) {
    return history_name_index(bytes_str(name), names, count) >= 0;
}

static bool is_lease_step(const char *name) {
    static const char *const steps[] = {"grant", "keepalive", "revoke", "attach"};
    return name_is_in(name, steps, sizeof steps / sizeof *steps);
}

static bool probe_lease(struct prober *p, uint8_t node, bool any_node) {
    struct history *h = p->r->history;
    struct value lease;
    if (!retry_until_served(p, (struct world_op){0}, "grant", node, any_node, &lease)) return false;
    struct value steps[] = {make_step(h, "write", lease, VALUE_OF_INT(1)), make_step(h, "attach", lease, lease)};
    return retry_until_served(p, make_transaction(h, steps, 2), "attach", node, any_node, NULL) &&
           retry_until_served(p, one_step_txn(h, "keepalive", lease, VALUE_OF_NIL), "keepalive", node, any_node,
                              NULL) &&
           retry_until_served(p, one_step_txn(h, "revoke", lease, VALUE_OF_NIL), "revoke", node, any_node, NULL);
}

/* Whether two regions are so far apart that a client may give up on a healthy node. */
static bool has_distant_nodes(const struct runner *r) {
    const struct world_config *w = &r->scenario->world;
    for (uint32_t from = 0; from < w->regions.count; from++)
        for (uint32_t to = 0; to < w->regions.count; to++)
            if (2 * REQUEST_ROUND_TRIPS * w->regions.one_way_ns[from][to] > client_try_timeout_ns(r)) return true;
    return false;
}

/* Returns true if every node must serve this kind of request. Bundled nodes serve or redirect. A third-party system may
 * serve only at its leader, so all its nodes must serve only if a majority did before the first fault. */
static bool all_nodes_serve(const struct runner *r, const struct request_kind *k) {
    if (has_distant_nodes(r)) return false;
    return r->target->known_store || majority_has_served(r, k->class);
}

/* Probes an operation that only the target file defines. Never returns PROBE_FAILED, because such an operation may
 * correctly fail when it is repeated. */
static enum probe_outcome probe_custom(struct prober *p, const struct request_kind *k, const char *name) {
    struct runner *r = p->r;
    const struct history *h = r->history;
    struct world_op op;
    make_request(p, k, &op);
    uint8_t node = 0;
    for (uint32_t i = 0; i < r->scenario->world.nodes && !runner_stopped(r); i++)
        if (try_request(r, op, node = next_live_node(r, node), true)) return PROBE_SERVED;
    if (h->faults_count == 0 || k->ended_ns > h->faults[h->faults_count - 1].start_ns) return PROBE_SKIPPED;
    snprintf(r->recovery.undecided, sizeof r->recovery.undecided,
             "no %s has succeeded since the last fault began, and repeating one that had succeeded gives: %s", name,
             history_text(h, r->loop.probe.error));
    return PROBE_SKIPPED;
}

static enum probe_outcome probe_kind(struct prober *p, const struct request_kind *k, const char *name) {
    struct runner *r = p->r;
    bool any_node = !all_nodes_serve(r, k), lease = k->step != NO_STRING && is_lease_step(name);
    r->recovery.some_nodes |= any_node || k->f >= OP_CUSTOM;
    if (k->f >= OP_CUSTOM) return probe_custom(p, k, name);
    if (lease && p->leases_tried) return PROBE_SERVED;
    p->leases_tried |= lease;
    for (uint8_t node = 0; node < r->scenario->world.nodes; node++) {
        struct world_op op;
        if ((absent_nodes(r) | r->world->roster.non_voters | r->world->not_serving) >> node & 1) continue;
        if (!lease && !make_request(p, k, &op)) return PROBE_SKIPPED;
        if (!(lease ? probe_lease(p, node, any_node) : retry_until_served(p, op, name, node, any_node, NULL)))
            return PROBE_FAILED;
        if (any_node) break;
    }
    return PROBE_SERVED;
}

/* Returns true if this kind of request was served before, or the bundled store must support it. Any other request may
 * be a mistake in the scenario or the target file, which the check `load` reports. */
static bool should_probe(const struct runner *r, const struct request_kind *k, const char *name) {
    if (k->served) return true;
    if (!r->target->known_store || k->f >= OP_CUSTOM) return false;
    return !r->world->partial_order || operation_named(name) != OP_CUSTOM;
}

/* Each kind of request that the workload made must be served again, through every node that should serve it. Probes
 * are not recorded, so no check but `recovers` sees them or what they change. docs/reference/checks.md describes the
 * rules. */
static void run_all_probes(struct runner *r) {
    static const char *const parts[] = {"compare", "else", "revision"}; /* steps that do nothing by themselves */
    struct recovery *v = &r->recovery;
    struct prober p = {.r = r};
    for (size_t i = 0; i < r->seen.requests.kinds_count; i++) {
        const struct request_kind *k = &r->seen.requests.kinds[i];
        const char *name =
            k->step == NO_STRING ? history_function_name(r->history, k->f) : history_text(r->history, k->step);
        if (name_is_in(name, parts, sizeof parts / sizeof *parts)) continue;
        enum probe_outcome outcome = should_probe(r, k, name) ? probe_kind(&p, k, name) : PROBE_SKIPPED;
        if (outcome == PROBE_FAILED || runner_stopped(r)) break;
        if (outcome == PROBE_SERVED)
            v->probed++;
        else
            string_append(v->not_probed, sizeof v->not_probed, "%s%s", *v->not_probed ? ", " : "", name);
    }
}

static struct world_counters read_counters(const struct runner *r) {
    struct world_counters c;
    r->world->ops->counters(r->world, &c);
    return c;
}

static struct world_counters counted_since(struct world_counters before, struct world_counters now) {
    now.messages -= before.messages;
    now.message_bytes -= before.message_bytes;
    if (now.syncs != COUNT_UNKNOWN) now.syncs -= before.syncs;
    now.fast_commits -= before.fast_commits;
    now.slow_commits -= before.slow_commits;
    now.cpu_ns -= before.cpu_ns;
    for (size_t i = 0; i < NODES_MAX; i++) {
        now.node[i].busy_ns -= before.node[i].busy_ns;
        now.node[i].messages -= before.node[i].messages;
        now.node[i].bytes -= before.node[i].bytes;
    }
    return now;
}

void phases_run(struct runner *r) {
    r->seen.counted_before = read_counters(r);
    r->cut_off = (struct cut_off_reads){0};
    cut_off_watch(r);
    loop_run(r, r->scenario->workload, r->time_ns, false);
    r->main_end_ns = now_ns(r);
    loop_excuse_restarts(r);
    r->seen.counters = counted_since(r->seen.counted_before, read_counters(r));
    busiest_add_up(r);
    if (r->script) script_stop(r->script);
    injector_heal(&r->injector);
    if (!runner_stopped(r)) recovery_await(r);
    members_settle(r);
    if (!runner_stopped(r)) final_reads_run(r);
    r->seen.final.messages = r->world->activity.messages;
    if (!runner_stopped(r)) final_reads_ask_every_node(r);
    /* A read that is still open must not see what a probe writes. */
    while (r->cut_off.open && !runner_stopped(r)) loop_run(r, NULL, now_ns(r) + PROBE_RETRY_NS, false);
    r->seen.final.time_ns = now_ns(r);
    r->seen.final.events = r->world->activity.events;
    r->seen.final.trace_hash = r->world->activity.trace_hash;
    if (!runner_stopped(r) && r->recovery.recovered && r->loop.clients_free == r->loop.clients) run_all_probes(r);
    if (!runner_stopped(r)) digests_compare(r);
}
