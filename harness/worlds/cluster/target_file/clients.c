/* Clients of third-party targets: they turn operations into calls of the target file, and answers into completions.
 *
 * If a node refuses a connection or a request, the client tries the next node, as clients of the bundled store do. When
 * all nodes have refused, it backs off. So closed loops do not flood a dead cluster, and latency in an open loop means
 * the same for every target. */
#include "harness/worlds/cluster/target_file/clients.h"

#include <stdio.h>
#include <stdlib.h>

#include "history/span_ids.h"

#define BACKOFF_MIN_NS (50 * NS_PER_MS)
#define BACKOFF_MAX_NS NS_PER_S
#define PROGRAM_START_NS_MAX (30 * NS_PER_S)

struct third_party_client {
    struct third_party_clients *all;
    uint32_t slot;
    struct world_op op;             /* the current operation */
    uint8_t nearest[RUN_NODES_MAX]; /* the nodes in the order in which they are asked */
    uint8_t asked;
    bool must_return;    /* to its nearest node, because the members have changed */
    bool busy, starting; /* the pool runs an operation; it starts the client program */
    uint64_t token, deadline_ns, called_ns;
    uint32_t refusals; /* how often the current operation was refused */
    uint32_t reason;   /* the intern id of the last answer's error text */
    enum error_kind reason_kind;
    uint64_t retry_ns; /* the time of the next try; 0 while a call is running */
};

static uint32_t serving_count(const struct third_party_clients *x) {
    return x->nodes - mask_count(x->not_serving | x->left_out);
}

/* Lists the nodes that serve, nearest first. It spreads the clients evenly, as if there were no other nodes. */
static void list_nearest(const struct third_party_clients *x, uint32_t slot, uint8_t out[RUN_NODES_MAX]) {
    struct regions regions = x->config->regions;
    uint8_t serving[RUN_NODES_MAX] = {0};
    uint32_t count = 0;
    for (uint8_t node = 0; node < x->nodes; node++) {
        if ((x->not_serving | x->left_out) >> node & 1) continue;
        regions.of_node[count] = regions.of_node[node];
        serving[count++] = node;
    }
    regions_nearest(&regions, count, slot, out);
    for (uint32_t i = 0; i < count; i++) out[i] = serving[out[i]];
}

/* Spreads the clients over the members again if these have changed. */
static void follow_members(struct third_party_clients *x) {
    if (x->left_out == *x->non_members) return;
    x->left_out = *x->non_members;
    for (uint32_t slot = 0; slot < x->config->clients; slot++) {
        list_nearest(x, slot, x->list[slot].nearest);
        x->list[slot].must_return = true;
    }
}

void third_party_clients_open(struct third_party_clients *x) {
    x->left_out = *x->non_members;
    x->list = xcalloc(x->config->clients, sizeof *x->list);
    for (uint32_t slot = 0; slot < x->config->clients; slot++) {
        struct third_party_client *c = &x->list[slot];
        *c = (struct third_party_client){.all = x, .slot = slot, .token = 1};
        list_nearest(x, slot, c->nearest);
        c->asked = c->nearest[0];
    }
}

void third_party_clients_close(struct third_party_clients *x) {
    free(x->list);
    x->list = NULL;
}

static struct third_party_value to_third_party(const struct history *h, struct value v, struct arena *a) {
    struct third_party_value out = {.kind = THIRD_PARTY_NIL};
    switch ((enum value_kind)v.kind) {
    case VALUE_NIL: break;
    case VALUE_INT:
        out.kind = THIRD_PARTY_INT;
        out.integer = v.integer;
        break;
    case VALUE_STRING:
        out.kind = THIRD_PARTY_STRING;
        out.string = history_text_bytes(h, v.string);
        break;
    case VALUE_LIST: {
        struct third_party_value *list = arena_alloc(a, (v.size + 1) * sizeof *list);
        for (uint32_t i = 0; i < v.size; i++) list[i] = to_third_party(h, h->pool[v.first + i], a);
        out.kind = THIRD_PARTY_LIST;
        out.list = list;
        out.list_size = v.size;
        break;
    }
    }
    return out;
}

/* Converts a value for the history. Needs no limits: the pool of calls has refused lists that are too long or deep. */
static struct value from_third_party(struct history *h, const struct third_party_value *v) {
    if (!v) return VALUE_OF_NIL;
    switch (v->kind) {
    case THIRD_PARTY_NIL: break;
    case THIRD_PARTY_INT: return VALUE_OF_INT(v->integer);
    case THIRD_PARTY_STRING: return (struct value){.kind = VALUE_STRING, .string = history_intern_bytes(h, v->string)};
    case THIRD_PARTY_LIST: {
        uint32_t size = v->list_size;
        struct value *elements = xmalloc((size + 1) * sizeof *elements);
        for (uint32_t i = 0; i < size; i++) elements[i] = from_third_party(h, &v->list[i]);
        struct value list = history_list(h, elements, size);
        free(elements);
        return list;
    }
    }
    return VALUE_OF_NIL;
}

static bool may_ask_node(const struct third_party_client *c, uint8_t node) {
    return !(c->all->other_sides[c->nearest[0]] >> node & 1);
}

static void move_to_next_node(struct third_party_client *c) {
    follow_members(c->all);
    uint32_t at = 0;
    while (at + 1 < serving_count(c->all) && c->nearest[at] != c->asked) at++;
    do at = (at + 1) % serving_count(c->all);
    while (!may_ask_node(c, c->nearest[at]));
    c->asked = c->nearest[at];
}

static void set_starting(struct third_party_client *c, bool starting) {
    const struct world_caller *caller = &c->all->caller;
    c->starting = starting;
    caller->on_client_start(caller->ctx, c->slot, starting);
}

/* Starts the client program if the target has one and it does not run, so that no operation has to wait for it. */
static void start_program(struct third_party_client *c) {
    struct third_party_clients *x = c->all;
    if (!x->target || !third_party_has(x->target, "client")) return;
    struct third_party_call call = {.f = "", .key = "", .timeout_ns = PROGRAM_START_NS_MAX, .starts_program = true};
    x->submit(x->ctx, c->slot, c->token, &call);
    set_starting(c, true);
}

bool third_party_clients_start(struct third_party_clients *x) {
    bool done = true;
    for (uint32_t slot = 0; slot < x->config->clients; slot++) {
        if (!x->started) start_program(&x->list[slot]);
        done &= !x->list[slot].starting;
    }
    x->started = true;
    return done;
}

static void end_operation(struct third_party_client *c, enum op_status status, struct value result) {
    struct third_party_clients *x = c->all;
    c->busy = false;
    c->deadline_ns = UINT64_MAX;
    c->retry_ns = 0;
    c->token++;
    struct completion done = {c->op.op, c->slot, status, result, c->reason, c->asked, c->reason_kind};
    /* After a failure, a client that is not pinned moves to the next node. */
    if (status != OP_OK && !x->config->clients_pinned) move_to_next_node(c);
    x->caller.on_complete(x->caller.ctx, &done);
    if (status != OP_OK && !c->busy) start_program(c);
}

static void set_reason(struct third_party_client *c, const char *reason, enum error_kind kind) {
    c->reason = reason && *reason ? history_intern(c->all->caller.history, reason) : NO_STRING;
    c->reason_kind = kind;
}

static void set_timer(struct third_party_client *c, uint64_t due_ns) {
    c->all->wake_at(c->all->ctx, due_ns, c->slot);
}

static bool is_pinned(const struct third_party_client *c) {
    return (c->all->config->clients_pinned || c->op.through) && !c->op.anywhere;
}

/* Returns the pause before the next try: 0 until every node has refused, then 50 ms, doubled each round up to a second.
 * A random part of up to half is subtracted, so that clients do not all return at once. */
static uint64_t backoff_ns(struct third_party_client *c) {
    struct third_party_clients *x = c->all;
    uint32_t candidates = is_pinned(c) ? 1 : serving_count(x);
    if (c->refusals % candidates != 0) return 0;
    uint64_t ns = BACKOFF_MIN_NS;
    for (uint32_t i = candidates; i < c->refusals && ns < BACKOFF_MAX_NS; i += candidates) ns *= 2;
    if (ns > BACKOFF_MAX_NS) ns = BACKOFF_MAX_NS;
    return ns - prng_below(x->prng, ns / 2);
}

static void call_target(struct third_party_client *c) {
    struct third_party_clients *x = c->all;
    const struct history *h = x->caller.history;
    uint64_t now = x->now_ns(x->ctx);
    struct arena arena = {.block_size = 4096};
    struct third_party_call call = {.f = history_function_name(h, c->op.f),
                                    .key = history_text(h, c->op.key),
                                    .key_size = history_text_bytes(h, c->op.key).size,
                                    .argument = to_third_party(h, c->op.argument, &arena),
                                    .node = c->asked,
                                    .timeout_ns = c->deadline_ns > now ? c->deadline_ns - now : 0};
    if (x->config->traceparent && c->op.op < h->count) {
        struct trace_id trace = trace_id_of(h, x->config->seed, c->op.op);
        snprintf(call.traceparent, sizeof call.traceparent, "00-" TRACE_ID_FORMAT "-" SPAN_ID_FORMAT "-01", trace.high,
                 trace.low, span_id_of(trace, c->refusals + 1));
    }
    c->retry_ns = 0;
    c->called_ns = now;
    x->submit(x->ctx, c->slot, c->token, &call);
    arena_free(&arena);
}

static void record_try(const struct third_party_client *c, enum try_outcome outcome) {
    struct history *h = c->all->caller.history;
    uint64_t now = c->all->now_ns(c->all->ctx);
    if (outcome == TRY_UNKNOWN && now >= c->deadline_ns) outcome = TRY_TIMEOUT;
    if (h->keeps_tries)
        history_add_try(h, (struct try_record){c->called_ns, now, c->op.op, c->asked, (uint8_t)outcome});
}

/* Retries a refused request, which certainly had no effect. Fails the operation if too little time is left. */
static void on_refused(struct third_party_client *c) {
    struct third_party_clients *x = c->all;
    c->refusals++;
    uint64_t now = x->now_ns(x->ctx), wait_ns = backoff_ns(c);
    uint64_t left_ns = c->deadline_ns > now ? c->deadline_ns - now : 0;
    if (left_ns < BACKOFF_MIN_NS) {
        end_operation(c, OP_FAIL, VALUE_OF_NIL);
        return;
    }
    if (wait_ns > left_ns / 2) wait_ns = left_ns / 2; /* leaves time for a last try */
    if (!is_pinned(c)) move_to_next_node(c);
    c->token++;
    if (wait_ns == 0) {
        call_target(c);
    } else {
        c->retry_ns = now + wait_ns;
        set_timer(c, c->retry_ns);
    }
}

/* Returns the result to record. An operation that returns nothing new, such as a write, repeats its argument. */
static struct value result_for_history(const struct third_party_client *c, const struct third_party_value *result) {
    if (!operation_answers(c->op.f)) return c->op.argument;
    struct history *h = c->all->caller.history;
    struct value value = from_third_party(h, result);
    return value.kind == VALUE_LIST ? history_list_share(h, c->op.key, value) : value;
}

void third_party_clients_on_done(void *ctx, uint32_t slot, uint64_t token, enum third_party_status status,
                                 const struct third_party_value *result, const char *reason, enum error_kind kind) {
    struct third_party_client *c = &((struct third_party_clients *)ctx)->list[slot];
    if (c->starting) set_starting(c, false);
    if (!c->busy || c->token != token) return;
    set_reason(c, reason, kind);
    bool answered = status == THIRD_PARTY_OK || (status == THIRD_PARTY_FAIL && kind == ERROR_MISMATCH);
    record_try(c, answered ? TRY_ANSWERED : status == THIRD_PARTY_INFO ? TRY_UNKNOWN : TRY_REFUSED);
    if (status == THIRD_PARTY_REFUSED) {
        on_refused(c);
        return;
    }
    static const enum op_status statuses[] = {
        [THIRD_PARTY_OK] = OP_OK, [THIRD_PARTY_FAIL] = OP_FAIL, [THIRD_PARTY_INFO] = OP_INFO};
    end_operation(c, statuses[status], status == THIRD_PARTY_OK ? result_for_history(c, result) : VALUE_OF_NIL);
}

uint8_t third_party_clients_submit(struct third_party_clients *x, uint32_t slot, const struct world_op *op) {
    struct third_party_client *c = &x->list[slot];
    uint64_t now = x->now_ns(x->ctx);
    if (c->starting) { /* the operation takes over the wait for the program */
        third_party_abandon(x->pool, slot);
        set_starting(c, false);
    }
    c->op = *op;
    c->busy = true;
    c->refusals = 0;
    c->deadline_ns = now + x->config->op_timeout_ns;
    follow_members(x);
    if (is_pinned(c) || c->must_return || !may_ask_node(c, c->asked)) c->asked = c->nearest[0];
    c->must_return = op->through && x->left_out >> (op->through - 1) & 1;
    if (op->through && !(x->not_serving >> (op->through - 1) & 1)) c->asked = (uint8_t)(op->through - 1);
    call_target(c);
    set_timer(c, c->deadline_ns);
    return c->asked;
}

void third_party_clients_on_timer(struct third_party_clients *x, uint32_t slot) {
    struct third_party_client *c = &x->list[slot];
    uint64_t now = x->now_ns(x->ctx);
    if (!c->busy) return;
    if (c->retry_ns) {
        if (now >= c->deadline_ns)
            end_operation(c, OP_FAIL, VALUE_OF_NIL);
        else if (now >= c->retry_ns)
            call_target(c);
    } else if (now >= c->deadline_ns) {
        third_party_abandon(x->pool, slot);
        record_try(c, TRY_TIMEOUT);
        set_reason(c, "timeout", ERROR_OTHER);
        end_operation(c, OP_INFO, VALUE_OF_NIL);
    }
}
