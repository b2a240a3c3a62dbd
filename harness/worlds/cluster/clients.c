/* The clients of third-party nodes: they turn operations into calls of the driver, and answers into completions.
 *
 * If a node refuses a connection or a request, the client tries the next node, as clients of the bundled store do. When
 * all nodes have refused, it backs off. So closed loops do not flood a dead cluster, and latency in an open loop means
 * the same for every target. */
#include "harness/worlds/cluster/internal.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/secrets.h"
#include "history/lists.h"
#include "history/span_ids.h"

#define BACKOFF_MIN_NS (50 * NS_PER_MS)
#define BACKOFF_MAX_NS NS_PER_S
#define PROGRAM_START_NS_MAX (30 * NS_PER_S)

struct cluster_client {
    struct cluster *cluster;
    uint32_t slot;
    struct world_op op;         /* the current operation */
    uint8_t nearest[NODES_MAX]; /* the nodes in the order in which they are asked */
    uint8_t asked;
    struct pool_member member;
    uint32_t connected;  /* mask of the nodes to which it has a connection, as far as harrow can tell */
    bool preconnecting;  /* the driver runs a call that is no operation */
    bool refused;        /* as in struct completion */
    bool busy, starting; /* the driver runs an operation; it starts the client program */
    uint64_t token, started_ns, deadline_ns, called_ns;
    uint32_t refusals; /* how often the current operation was refused */
    uint32_t reason;   /* the intern id of the last answer's error text */
    enum error_kind reason_kind;
    struct third_party_route route; /* `first` of the operation's first try, and `last` of its latest one */
    uint64_t retry_ns;              /* the time of the next try; 0 while a call is running */
};

static uint32_t serving_count(const struct cluster *cluster) {
    return cluster->config.nodes - mask_count(cluster->world.not_serving | cluster->left_out);
}

/* Lists the nodes that serve, nearest first. It spreads the clients evenly, as if there were no other nodes. */
static void list_nearest(const struct cluster *cluster, uint32_t slot, uint8_t out[NODES_MAX]) {
    struct regions regions = cluster->config.regions;
    uint8_t serving[NODES_MAX] = {};
    uint32_t count = 0;
    for (uint8_t node = 0; node < cluster->config.nodes; node++) {
        if ((cluster->world.not_serving | cluster->left_out) >> node & 1) continue;
        regions.of_node[count] = regions.of_node[node];
        serving[count++] = node;
    }
    regions_nearest(&regions, count, slot, out);
    for (uint32_t i = 0; i < count; i++) out[i] = serving[out[i]];
}

static void spread_over_members(struct cluster *cluster) {
    cluster->left_out = cluster->world.roster.non_members;
    memset(&cluster->pools, 0, sizeof cluster->pools);
    for (uint32_t slot = 0; slot < cluster->config.clients; slot++) {
        struct cluster_client *c = &cluster->clients[slot];
        list_nearest(cluster, slot, c->nearest);
        pools_join(&cluster->pools, &cluster->config, &c->member, slot, c->nearest[0]);
        if (c->member.pool && cluster->start_ns)
            c->member.pool->route.returned_ns = c->member.pool->local.returned_ns = world_now_ns(&cluster->world);
    }
}

static void follow_members(struct cluster *cluster) {
    if (cluster->left_out != cluster->world.roster.non_members) spread_over_members(cluster);
}

void cluster_clients_open(struct cluster *cluster) {
    cluster->clients = xcalloc(cluster->config.clients, sizeof *cluster->clients);
    for (uint32_t slot = 0; slot < cluster->config.clients; slot++)
        cluster->clients[slot] = (struct cluster_client){.cluster = cluster, .slot = slot, .token = 1};
    spread_over_members(cluster);
}

static struct third_party_value to_third_party(const struct history *h, struct value v, struct arena *a) {
    if (v.kind == VALUE_NIL) return (struct third_party_value){THIRD_PARTY_NIL};
    if (v.kind == VALUE_INT) return (struct third_party_value){THIRD_PARTY_INT, v.integer};
    if (v.kind == VALUE_STRING)
        return (struct third_party_value){THIRD_PARTY_STRING, .string = history_text_bytes(h, v.string)};
    if (v.kind == VALUE_JSON)
        return (struct third_party_value){THIRD_PARTY_JSON, .string = history_text_bytes(h, v.string)};
    struct third_party_value *list = arena_alloc(a, (v.size + 1) * sizeof *list);
    for (uint32_t i = 0; i < v.size; i++) list[i] = to_third_party(h, h->pool[v.first + i], a);
    return (struct third_party_value){THIRD_PARTY_LIST, .list = list, .list_size = v.size};
}

/* Returns the text of a string or of JSON with its secrets masked. */
static struct bytes masked_text(const struct third_party_value *v, struct buffer *copy) {
    return v->kind == THIRD_PARTY_JSON ? secrets_hidden_in_json(v->string, copy) : secrets_hidden(v->string, copy);
}

static bool has_secret(const struct third_party_value *v, struct buffer *scratch) {
    if (v->kind == THIRD_PARTY_STRING || v->kind == THIRD_PARTY_JSON)
        return masked_text(v, scratch).data != v->string.data;
    for (uint32_t i = 0; v->kind == THIRD_PARTY_LIST && i < v->list_size; i++)
        if (has_secret(&v->list[i], scratch)) return true;
    return false;
}

/* A read must return what was written, so results cannot be masked once a request has had a secret. */
static void note_sent_secret(struct world *w, const struct third_party_call *call) {
    struct buffer scratch = {};
    struct third_party_value key = {THIRD_PARTY_STRING, .string = bytes_of(call->key, call->key_size)};
    if (has_secret(&key, &scratch) || has_secret(&call->argument, &scratch)) world_note(w, NOTE_SENT_SECRET);
    buffer_free(&scratch);
}

static bool masks_results(const struct world *w) {
    if (!secrets_exist()) return false;
    for (size_t i = 0; i < w->caveats.notes.count; i++)
        if (w->caveats.notes.items[i].kind == NOTE_SENT_SECRET) return false;
    return true;
}

/* Converts a value for the history, and masks it if there is a `scratch`. Needs no limits: the pool of calls has
 * refused lists that are too long or deep. */
static struct value from_third_party(struct history *h, const struct third_party_value *v, struct buffer *scratch) {
    if (!v || v->kind == THIRD_PARTY_NIL) return VALUE_OF_NIL;
    if (v->kind == THIRD_PARTY_INT) return VALUE_OF_INT(v->integer);
    if (v->kind != THIRD_PARTY_LIST) {
        struct bytes text = scratch ? masked_text(v, scratch) : v->string;
        if (v->kind == THIRD_PARTY_JSON) return history_json(h, text);
        return (struct value){.kind = VALUE_STRING, .string = history_intern_bytes(h, text)};
    }
    struct value *elements = xmalloc((v->list_size + 1) * sizeof *elements);
    for (uint32_t i = 0; i < v->list_size; i++) elements[i] = from_third_party(h, &v->list[i], scratch);
    struct value list = history_list(h, elements, v->list_size);
    free(elements);
    return list;
}

static bool may_ask_node(const struct cluster_client *c, uint8_t node) {
    return !(c->cluster->world.roster.other_sides[c->nearest[0]] >> node & 1);
}

/* A watch stays on a node that answers it, even if the writes of its pool fail there. */
static struct pool_route *route_of(const struct cluster_client *c) {
    const struct history *h = c->cluster->world.caller.history;
    bool is_one_step = c->op.f == OP_TXN && list_size(c->op.argument) == 1;
    bool watches = is_one_step ? strcmp(step_name(h, list_element(h, c->op.argument, 0)), "changes") == 0
                               : strcmp(history_function_name(h, c->op.f), "watch") == 0;
    return watches ? &c->member.pool->local : &c->member.pool->route;
}

static void move_to_next_node(struct cluster_client *c) {
    follow_members(c->cluster);
    uint32_t at = 0;
    while (at + 1 < serving_count(c->cluster) && c->nearest[at] != c->asked) at++;
    do at = (at + 1) % serving_count(c->cluster);
    while (!may_ask_node(c, c->nearest[at]));
    route_left(route_of(c), &c->cluster->world, c->started_ns, c->asked, c->nearest[at], false);
    c->asked = c->nearest[at];
}

static void set_starting(struct cluster_client *c, bool starting) {
    const struct world_caller *caller = &c->cluster->world.caller;
    c->starting = starting;
    if (c->cluster->start_ns && caller->on_client_start) caller->on_client_start(caller->ctx, c->slot, starting);
}

/* Starts the client program if the target has one and it does not run, so that no operation has to wait for it. */
static void start_program(struct cluster_client *c) {
    struct cluster *cluster = c->cluster;
    if (!cluster->target->has_client_program) return;
    struct third_party_call call = {.f = "", .key = "", .timeout_ns = PROGRAM_START_NS_MAX, .starts_program = true};
    cluster->driver->call(cluster, c->slot, c->token, &call);
    set_starting(c, true);
}

bool cluster_clients_start(struct cluster *cluster) {
    if (cluster->config.tests.enabled) return true;
    bool done = true;
    for (uint32_t slot = 0; slot < cluster->config.clients - cluster->config.idle_clients; slot++) {
        if (!cluster->clients_started) start_program(&cluster->clients[slot]);
        done &= !cluster->clients[slot].starting;
    }
    cluster->clients_started = true;
    return done;
}

bool cluster_clients_look(struct cluster *cluster) {
    struct third_party_call call = {.f = "", .key = "", .timeout_ns = NS_PER_S, .looks_at_program = true};
    bool done = true;
    for (struct cluster_client *c = cluster->clients; c < cluster->clients + cluster->config.clients; c++) {
        if (!cluster->clients_looked_at && c->deadline_ns && !c->busy && !c->starting) {
            c->preconnecting = true;
            cluster->driver->call(cluster, c->slot, c->token, &call);
        }
        done &= !c->preconnecting;
    }
    cluster->clients_looked_at = true;
    return done;
}

static void trace_completion(const struct world *w, const struct completion *done) {
    const struct history *h = w->caller.history;
    struct buffer line = {};
    buffer_printf(&line, "%12.6f  operation %u ends: %s ", (double)world_now_ns(w) / 1e9, done->op,
                  history_status_names[done->status]);
    history_value_print(h, done->result, &line);
    buffer_printf(&line, "%s%s", done->error == NO_STRING ? "" : " ", history_text(h, done->error));
    secrets_hide(line.data, line.size);
    world_trace(w, (char *)line.data);
    buffer_free(&line);
}

/* Adds a client's result to the trace hash and passes it to the caller. A string is hashed by its text, because its id
 * depends on what else the history holds. */
static void report_completion(struct cluster *c, const struct completion *done) {
    struct value v = done->result;
    uint64_t word = v.kind == VALUE_INT ? (uint64_t)v.integer : v.first + v.size;
    if (v.kind == VALUE_STRING || v.kind == VALUE_JSON)
        word = hash_bytes(history_text_bytes(c->world.caller.history, v.string), 0);
    if (c->host->ops->hash) {
        struct history *h = c->world.caller.history;
        h->pool_shared = h->pool_count; /* the hash has the place of a list, which discarding one would change */
        c->host->ops->hash(c->host, hash_mix((uint64_t)done->op << 8 | done->status, (uint64_t)v.kind << 60 ^ word));
    }
    if (world_is_traced(&c->world)) trace_completion(&c->world, done);
    c->world.caller.on_complete(c->world.caller.ctx, done);
}

static bool is_pinned(const struct cluster_client *c) {
    return (c->cluster->config.clients_pinned || c->op.through) && !c->op.anywhere;
}

static struct third_party_call call_of(const struct history *h, const struct world_op *op, struct arena *a) {
    return (struct third_party_call){.f = history_function_name(h, op->f),
                                     .key = history_text(h, op->key),
                                     .key_size = history_text_bytes(h, op->key).size,
                                     .argument = to_third_party(h, op->argument, a),
                                     .replaces_recipe = op->replaces_recipe};
}

/* `open` need not connect, and with HTTP it never does. So the client repeats a read, if the workload has one. */
static void preconnect(struct cluster_client *c, uint8_t node) {
    struct cluster *cluster = c->cluster;
    if (c->busy || c->preconnecting || c->connected >> node & 1) return;
    struct arena arena = {.block_size = 4096};
    struct third_party_call call = {.f = "", .key = "", .preconnects = true};
    if (cluster->has_served_read) call = call_of(cluster->world.caller.history, &cluster->served_read, &arena);
    call.node = node;
    call.timeout_ns = cluster->config.op_timeout_ns;
    c->connected |= (uint32_t)cluster->has_served_read << node;
    c->preconnecting = true;
    cluster->driver->call(cluster, c->slot, c->token, &call);
    arena_free(&arena);
}

/* Node programs have no connections, and a client program connects when it starts. */
static void share_answer(struct cluster_client *c) {
    struct cluster *cluster = c->cluster;
    struct pool_route *route = route_of(c);
    route_served(route, &cluster->world, c->started_ns, c->asked, c->nearest[0], false);
    if (!cluster->config.preconnect || c->op.anywhere || cluster->target->routed || cluster->target->has_client_program)
        return;

    c->connected |= 1u << c->asked;
    if (c->op.f == OP_READ) {
        for (uint32_t i = 0; !cluster->has_served_read && i < cluster->config.clients - cluster->config.extra_clients;
             i++)
            cluster->clients[i].member.pool->route.prepared = nullptr;
        cluster->served_read = c->op;
        cluster->has_served_read = true;
    }
    for (struct pool_member *m; (m = route_next_spare(route, &c->member));)
        if (m != &c->member) preconnect(&cluster->clients[m->client], route->node);
}

/* An unknown outcome closes the client's connections. A final read moves on even if clients are pinned, since its
 * node may be destroyed. */
static void share_failure(struct cluster_client *c, enum op_status status) {
    if (status == OP_INFO) {
        c->connected = 0;
        c->member.pool->route.prepared = nullptr;
    }
    if (!is_pinned(c)) move_to_next_node(c);
}

static void end_operation(struct cluster_client *c, enum op_status status, struct value result) {
    struct cluster *cluster = c->cluster;
    c->busy = false;
    c->deadline_ns = UINT64_MAX;
    c->retry_ns = 0;
    c->token++;
    struct completion done = {c->op.op,       c->slot, status,         result,        c->reason, c->asked,
                              c->reason_kind, true,    c->route.first, c->route.last, c->refused};
    bool answered = status == OP_OK || c->reason_kind == ERROR_MISMATCH;
    if (!c->op.through && answered) share_answer(c);
    if (!c->op.through && !answered) share_failure(c, status);
    report_completion(cluster, &done);
    if (status != OP_OK && !c->busy) start_program(c);
}

static void set_reason(struct cluster_client *c, const char *reason, enum error_kind kind) {
    c->reason = reason && *reason ? history_intern(c->cluster->world.caller.history, reason) : NO_STRING;
    c->reason_kind = kind;
    if (kind == ERROR_OTHER && operation_compares(c->op.f) && reason && strstr(reason, "mismatch"))
        world_note_printf(&c->cluster->world, NOTE_TARGET_FILE,
                          "a reason that only contains the word \"mismatch\" counts as a refusal; if a comparison did "
                          "not match, return exactly fail(\"mismatch\")");
}

static void set_timer(struct cluster_client *c, uint64_t due_ns) {
    cluster_set_timer(c->cluster, c->cluster->start_ns + due_ns, TIMER_CLIENT, c->slot);
}

/* Returns the pause before the next try: 0 until every node has refused, then 50 ms, doubled each round up to a second.
 * A random part of up to half is subtracted, so that clients do not all return at once. */
static uint64_t backoff_ns(struct cluster_client *c) {
    struct cluster *cluster = c->cluster;
    uint32_t candidates = is_pinned(c) ? 1 : serving_count(cluster);
    if (c->refusals % candidates != 0) return 0;
    uint64_t ns = BACKOFF_MIN_NS;
    for (uint32_t i = candidates; i < c->refusals && ns < BACKOFF_MAX_NS; i += candidates) ns *= 2;
    if (ns > BACKOFF_MAX_NS) ns = BACKOFF_MAX_NS;
    return ns - prng_below(&cluster->host->client_prng, ns / 2);
}

static void call_target(struct cluster_client *c) {
    struct cluster *cluster = c->cluster;
    const struct history *h = cluster->world.caller.history;
    uint64_t now = world_now_ns(&cluster->world);
    struct arena arena = {.block_size = 4096};
    struct third_party_call call = call_of(h, &c->op, &arena);
    if (secrets_exist()) note_sent_secret(&cluster->world, &call);
    call.node = c->asked;
    call.op = c->op.op < h->count ? c->op.op + 1 : 0;
    call.timeout_ns = c->deadline_ns > now ? c->deadline_ns - now : 0;
    if (cluster->config.traceparent && c->op.op < h->count) {
        struct trace_id trace = trace_id_of(h, cluster->config.seed, c->op.op);
        snprintf(call.traceparent, sizeof call.traceparent, "00-" TRACE_ID_FORMAT "-" SPAN_ID_FORMAT "-01", trace.high,
                 trace.low, span_id_of(trace, c->refusals + 1));
    }
    c->retry_ns = 0;
    c->called_ns = now;
    cluster->driver->call(cluster, c->slot, c->token, &call);
    arena_free(&arena);
}

static void record_try(struct cluster_client *c, struct third_party_route route, enum try_outcome outcome) {
    struct history *h = c->cluster->world.caller.history;
    uint64_t now = world_now_ns(&c->cluster->world);
    if (outcome == TRY_UNKNOWN && now >= c->deadline_ns) outcome = TRY_TIMEOUT;
    if (third_party_places(&c->cluster->host->layout) == 1) route = (struct third_party_route){0, 0};
    if (c->refusals == 0) c->route.first = route.first;
    c->route.last = route.last;
    uint8_t node = route.last == NODE_NONE ? c->asked : route.last;
    if (h->keeps_tries) history_add_try(h, (struct try_record){c->called_ns, now, c->op.op, node, (uint8_t)outcome});
}

/* Retries a refused request, which certainly had no effect. Fails the operation if too little time is left. */
static void on_refused(struct cluster_client *c) {
    struct cluster *cluster = c->cluster;
    c->refusals++;
    uint64_t now = world_now_ns(&cluster->world), wait_ns = backoff_ns(c);
    uint64_t left_ns = c->deadline_ns > now ? c->deadline_ns - now : 0;
    c->refused = c->op.only;
    if (left_ns < BACKOFF_MIN_NS || c->op.only) {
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
static struct value result_for_history(const struct cluster_client *c, const struct third_party_value *result) {
    if (!operation_answers(c->op.f)) return c->op.argument;
    struct history *h = c->cluster->world.caller.history;
    struct buffer scratch = {};
    struct value value = from_third_party(h, result, masks_results(&c->cluster->world) ? &scratch : nullptr);
    buffer_free(&scratch);
    return value.kind == VALUE_LIST ? history_list_share(h, c->op.key, value) : value;
}

/* A read may return data that cannot be a value, such as a JSON object. The call then fails, with its text as
 * its result. If the first read that found anything did so, the target file does not understand the system's answers.
 * Otherwise it does, and the system has returned something that nobody wrote. */
static bool read_has_found_data(struct cluster_client *c, enum third_party_status status,
                                const struct third_party_value *result) {
    struct cluster *cluster = c->cluster;
    if (c->op.f != OP_READ || result->kind == THIRD_PARTY_NIL) return false;
    if (cluster->first_read == FIRST_READ_NONE)
        cluster->first_read = status == THIRD_PARTY_OK ? FIRST_READ_VALUE : FIRST_READ_OTHER;
    return cluster->first_read == FIRST_READ_VALUE;
}

void cluster_clients_on_done(void *ctx, uint32_t slot, uint64_t token, enum third_party_status status,
                             const struct third_party_value *result, const char *reason, enum error_kind kind,
                             struct third_party_route route) {
    struct cluster_client *c = &((struct cluster *)ctx)->clients[slot];
    if (c->starting) set_starting(c, false);
    if (c->preconnecting) {
        c->preconnecting = false;
        if (status != THIRD_PARTY_OK) c->connected = 0;
        return;
    }
    if (!c->busy || c->token != token) return;
    const struct history *h = c->cluster->world.caller.history;
    if (read_has_found_data(c, status, result) && kind == ERROR_TARGET_FILE) {
        status = THIRD_PARTY_OK;
        reason = nullptr;
        kind = ERROR_OTHER;
    }
    if (kind == ERROR_UNDECODABLE && !operation_answers(c->op.f))
        kind = ERROR_OTHER;                                                              /* it hides no value */
    else if (kind == ERROR_OTHER && reason && c->cluster->driver == &target_file_driver) /* node programs have codes */
        kind = history_error_kind(h, c->op.f, c->op.argument, status == THIRD_PARTY_FAIL ? OP_FAIL : OP_INFO, reason);
    set_reason(c, reason, kind);
    bool answered = status == THIRD_PARTY_OK || kind == ERROR_MISMATCH;
    record_try(c, route, answered ? TRY_ANSWERED : status == THIRD_PARTY_INFO ? TRY_UNKNOWN : TRY_REFUSED);
    if (status == THIRD_PARTY_REFUSED) {
        on_refused(c);
        return;
    }
    static const enum op_status statuses[] = {
        [THIRD_PARTY_OK] = OP_OK, [THIRD_PARTY_FAIL] = OP_FAIL, [THIRD_PARTY_INFO] = OP_INFO};
    end_operation(c, statuses[status], status == THIRD_PARTY_OK ? result_for_history(c, result) : VALUE_OF_NIL);
}

static uint8_t first_node(struct cluster_client *c) {
    const struct world *w = &c->cluster->world;
    struct client_pool *pool = c->member.pool;
    if (c->op.through && !(w->not_serving >> (c->op.through - 1) & 1)) return (uint8_t)(c->op.through - 1);
    if (is_pinned(c)) return c->nearest[0];
    struct pool_route *route = route_of(c);
    route_try_home(route, w, pool->endpoint, c->nearest[0]);
    if (!may_ask_node(c, route->node)) route_left(route, w, c->started_ns, route->node, c->nearest[0], false);
    return route->node;
}

uint8_t cluster_clients_submit(struct cluster *cluster, uint32_t slot, const struct world_op *op) {
    struct cluster_client *c = &cluster->clients[slot];
    uint64_t now = world_now_ns(&cluster->world);
    if (c->starting) { /* the operation takes over the wait for the program */
        cluster->driver->abandon(cluster, slot);
        set_starting(c, false);
    }
    if (c->preconnecting) { /* to wait for that read would add its latency to the operation's */
        cluster->driver->abandon(cluster, slot);
        c->preconnecting = false;
        c->connected = 0;
    }
    c->op = *op;
    c->busy = true;
    c->refusals = 0;
    c->refused = false;
    c->started_ns = now;
    c->deadline_ns = now + (op->timeout_ns ? op->timeout_ns : cluster->config.op_timeout_ns);
    follow_members(cluster);
    c->asked = first_node(c);
    call_target(c);
    set_timer(c, c->deadline_ns);
    return c->asked;
}

void cluster_clients_on_timer(struct cluster *cluster, uint32_t slot) {
    struct cluster_client *c = &cluster->clients[slot];
    uint64_t now = world_now_ns(&cluster->world);
    if (!c->busy) return;
    if (c->retry_ns) {
        if (now >= c->deadline_ns)
            end_operation(c, OP_FAIL, VALUE_OF_NIL);
        else if (now >= c->retry_ns)
            call_target(c);
    } else if (now >= c->deadline_ns) {
        record_try(c, cluster->driver->abandon(cluster, slot), TRY_TIMEOUT);
        set_reason(c, "timeout", ERROR_OTHER);
        end_operation(c, OP_INFO, VALUE_OF_NIL);
    }
}
