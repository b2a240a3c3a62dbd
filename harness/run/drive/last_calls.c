/* Decides when the last calls of last_calls.h are due, and sends them. */
#include "harness/run/drive/drive.h"

#include <sys/param.h>

#define ROUNDS_PER_LIMIT 8u /* a call waits for at most one limit, so that many can be open at a node */
#define ROUNDS_TO_DECIDE 3u
#define CLIENTS_PER_NODE_MAX 32u /* each takes a file descriptor */
#define ROUND_NS_MIN NS_PER_MS   /* or a tiny limit would stop the time */

static bool is_outage_check(const struct scenario_check *k) {
    return k->kind == CHECK_SERVICE && service_has(&k->service, TRAIT_OF_OUTAGES);
}

uint32_t outage_checks_count(const struct scenario *s) {
    uint32_t count = 0;
    for (size_t i = 0; i < s->checks_count; i++) count += is_outage_check(&s->checks[i]);
    return count;
}

/* Returns how many rows of `awaited` follow row 0. */
static uint32_t groups_with_keys(const struct runner *r) {
    return r->declared.shape.has_keys ? r->declared.shape.count : 0;
}

uint32_t last_calls_reserve(struct runner *r, uint32_t first_client) {
    const struct scenario *s = r->scenario;
    if (!s->last_calls || !s->world.extra_reads || (counts_messages(r) && !outage_checks_count(s))) return 0;

    uint32_t per_node = r->target->transparent ? 0 : ROUNDS_TO_DECIDE;                     /* for `recovers` */
    uint32_t rounds = r->target->has_client_program ? ROUNDS_TO_DECIDE : ROUNDS_PER_LIMIT; /* each needs a process */
    if (outage_checks_count(s)) per_node = MIN(2 * rounds * MAX(groups_with_keys(r), 1), CLIENTS_PER_NODE_MAX);
    r->calls.first_client = first_client;
    r->calls.clients = per_node * s->world.nodes;
    return r->calls.clients;
}

void last_calls_begin(struct runner *r) {
    const struct scenario *s = r->scenario;
    struct last_calls *c = &r->calls;
    if (!c->clients) return;
    c->is_watching = true;
    c->open = xcalloc(c->clients, sizeof *c->open);
    c->limits_ns = xcalloc(s->checks_count + 1, sizeof *c->limits_ns);
    for (size_t i = 0; i < s->checks_count; i++)
        if (is_outage_check(&s->checks[i])) c->limits_ns[i] = r->owed_since(r, &s->checks[i].service, 0, 0).limit_ns;
}

void last_calls_free(struct last_calls *c) {
    if (!c->clients) return;
    free(c->limits_ns);
    free(c->open);
    free(c->log);
    *c = (struct last_calls){};
}

void last_calls_on_sent(struct runner *r, const struct request *q, enum request_class class) {
    struct watched *a = &r->calls.awaited[q->group][class];
    if (!a->model) a->succeeded_ns = q->sent_ns;
    a->model = q->op + 1;
    a->is_open = true;
}

static void end_wait(struct watched *a, uint64_t time_ns) {
    *a = (struct watched){a->model, .was_served = true, .succeeded_ns = time_ns};
}

/* A request that neither reads nor writes belongs only to the outages of all requests, which any answer ends. */
void last_calls_on_served(struct runner *r, const struct request *q) {
    struct watched *all = r->calls.awaited[q->group];
    r->calls.served_ns = q->ended_ns;
    all[q->class].is_open = false;
    if (q->ok) end_wait(&all[q->class], q->ended_ns);
    if (all[REQUEST_OTHER].model) end_wait(&all[REQUEST_OTHER], q->ended_ns);
}

static struct open_call *call_of(const struct runner *r, uint32_t client) {
    struct open_call *call = &r->calls.open[client - r->calls.first_client];
    assert(call->awaited && r->calls.open_count);
    return call;
}

static uint8_t submit_call(struct runner *r, uint32_t client, struct world_op *op) {
    const struct world_config *w = &r->scenario->world;
    struct last_calls *c = &r->calls;
    struct open_call *call = call_of(r, client);
    uint8_t node = (uint8_t)((client - c->first_client) % w->nodes);
    op->through = node + 1;
    op->only = true;
    op->timeout_ns = call->timeout_ns;
    r->world->ops->submit(r->world, client, op);

    ARRAY_ROOM(c->log, c->count, c->capacity);
    call->request = c->count++;
    c->log[call->request] = (struct request){now_ns(r),
                                             UINT64_MAX,
                                             op->op,
                                             (uint8_t)class_of_request(r, op),
                                             node,
                                             NODE_NONE,
                                             .endpoint = regions_client_endpoint(&w->regions, w->nodes, client),
                                             .group = group_of_request(r, op)};
    return node;
}

static void complete_request(struct runner *r, const struct completion *done) {
    struct request *q = &r->calls.log[call_of(r, done->client)->request];
    q->ended_ns = now_ns(r);
    q->last_node = done->has_route ? done->last_node : done->node;
    if (done->has_route) q->first_node = done->first_node;
    q->ok = done->status == OP_OK;
    q->served = request_was_served(done);
    if (q->served) last_calls_on_served(r, q);
    loop_continue(r, done);
}

/* A call may have used a key of another group. Repeating it would not help, and would count against `recovers`. */
static void end_call(struct runner *r, const struct completion *done) {
    struct open_call *call = call_of(r, done->client);
    loop_record_outcome(r, done);
    if (done->status == OP_OK) end_wait(call->awaited, now_ns(r));
    call->awaited = nullptr;
    r->calls.open_count--;
}

/* The last two arguments are those of generator_ops.last_call. */
static void start_call(struct runner *r, uint32_t client, uint8_t node, uint32_t model, bool reads) {
    static const struct request_owner owner = {.is_extra = true, submit_call, complete_request, end_call};
    struct generator *g = r->scenario->last_calls;
    struct gen_context c = loop_context(r);
    struct gen_op call;
    r->loop.process[client] = loop_new_process(r, node % r->loop.clients);
    int failed = g->ops->last_call(g, &c, model, reads, &call, &r->failure);
    call.client = client;
    if (r->calls.is_making_up && r->history->f[model] == OP_CAS && call.f == OP_WRITE) { /* a mismatch is enough here */
        call.f = OP_CAS;
        call.argument = r->history->argument[model];
    }
    if (failed || (g->ops->adopt && g->ops->adopt(g, &c, &call, &r->failure)))
        loop_halt(r, HALT_SCRIPT);
    else if (loop_fit_to_target(r, &call))
        loop_start_extra(r, &owner, node, &call);
}

/* A call follows no redirect, and a leader with a fault may still serve. So the unhealthy nodes get one, too. */
static void send_round(struct runner *r, struct watched *a, uint8_t class, uint64_t limit_ns) {
    const struct world_config *w = &r->scenario->world;
    struct last_calls *c = &r->calls;
    a->called_before_ns = a->called_ns;
    a->called_ns = now_ns(r);
    EACH_PLACE(node, serving_nodes(r) & ~r->world->activity.vacant) {
        uint32_t slot = node; /* an extra client is in the region of the node `slot % nodes` */
        while (slot < c->clients && c->open[slot].awaited) slot += w->nodes;
        if (slot >= c->clients || runner_stopped(r)) continue;

        c->open[slot] = (struct open_call){a, MIN(limit_ns, w->op_timeout_ns)};
        c->open_count++;
        a->is_open = true;
        start_call(r, c->first_client + slot, (uint8_t)node, a->model - 1, class == REQUEST_READ);
    }
}

static uint64_t patience_ns(uint64_t limit_ns) {
    return MAX(limit_ns / 4 * 3 + NS_PER_US, ROUND_NS_MIN);
}

/* Beyond twice the limit, the verdict is clear, and the rounds become rarer. */
static uint64_t next_round_ns(const struct watched *a, uint64_t limit_ns) {
    return a->called_ns ? a->called_ns + MAX(MAX(limit_ns, a->owed_ns / 2) / ROUNDS_PER_LIMIT, ROUND_NS_MIN) : 0;
}

/* Sends a round if it is due. Returns when one can next be due. Only a long wait makes it ask what was owed, since
 * that takes a pass over the run. */
static uint64_t watch_check(struct runner *r, const struct service_check *k, uint64_t limit_ns, uint8_t group,
                            uint8_t class) {
    struct watched *a = &r->calls.awaited[group][class];
    uint64_t now = now_ns(r), needed_ns = r->calls.hurries ? 0 : patience_ns(limit_ns);
    if (r->main_end_ns && (!a->is_open || k->kind != SERVICE_AVAILABLE)) return UINT64_MAX;
    if (!a->model) return now + patience_ns(limit_ns);
    if (r->calls.hurries) limit_ns = MIN(limit_ns, r->scenario->settle_ns);
    uint64_t due_ns = MAX(a->succeeded_ns + needed_ns, next_round_ns(a, limit_ns));
    if (now < due_ns) return MIN(due_ns, now + patience_ns(limit_ns));

    struct owed_time owed = r->owed_since(r, k, group, a->succeeded_ns);
    uint64_t lacking_ns = needed_ns - MIN(needed_ns, owed.ns);
    if (!owed.goes_on && !r->calls.hurries)
        return now + MAX(lacking_ns, MAX(limit_ns / ROUNDS_PER_LIMIT, ROUND_NS_MIN));
    if (lacking_ns) return now + lacking_ns;

    a->owed_ns = r->calls.hurries ? 0 : owed.ns;
    send_round(r, a, class, limit_ns);
    return MAX(MIN(next_round_ns(a, limit_ns), now + patience_ns(limit_ns)), now + ROUND_NS_MIN);
}

/* `recovers` owes any request. A read is preferred, since a write could hide a lost one from the final reads. */
static uint64_t watch_recovery(struct runner *r) {
    uint64_t now = now_ns(r), limit_ns = r->scenario->settle_ns;
    if (!r->main_end_ns) return now + patience_ns(limit_ns);
    if (r->calls.served_ns > r->main_end_ns) return UINT64_MAX;

    for (uint8_t group = 0; group <= groups_with_keys(r); group++) {
        const struct watched *all = r->calls.awaited[group];
        if (!all[REQUEST_READ].is_open && !all[REQUEST_WRITE].is_open && !all[REQUEST_OTHER].is_open) continue;
        for (uint8_t class = REQUEST_READ; class <= REQUEST_OTHER; class++) {
            if (!all[class].model || !all[class].was_served) continue;
            uint64_t due_ns = MAX(r->main_end_ns + patience_ns(limit_ns), next_round_ns(&all[class], limit_ns));
            if (now < due_ns) return due_ns;
            send_round(r, &r->calls.awaited[group][class], class, limit_ns);
            return MAX(next_round_ns(&all[class], limit_ns), now + ROUND_NS_MIN);
        }
    }
    return UINT64_MAX;
}

void last_calls_step(struct runner *r) {
    struct last_calls *c = &r->calls;
    c->next_ns = r->target->transparent ? UINT64_MAX : watch_recovery(r);
    for (size_t i = 0; i < r->scenario->checks_count; i++) {
        for (uint8_t group = 0; c->limits_ns[i] && group <= groups_with_keys(r); group++) {
            const struct service_check *k = &r->scenario->checks[i].service;
            for (uint8_t class = REQUEST_READ; class <= REQUEST_OTHER; class++) {
                uint64_t due_ns = watch_check(r, k, c->limits_ns[i], group, class);
                c->next_ns = MIN(c->next_ns, due_ns);
            }
        }
    }
}

bool last_calls_hurry(struct runner *r, uint64_t *missing_ns) {
    struct last_calls *c = &r->calls;
    bool is_checked = false, is_open = false;
    for (size_t i = 0; i < r->scenario->checks_count; i++)
        is_checked |= c->limits_ns[i] && r->scenario->checks[i].service.kind == SERVICE_AVAILABLE;
    for (uint8_t group = 0; is_checked && group <= groups_with_keys(r); group++) {
        for (const struct watched *a = c->awaited[group]; a <= c->awaited[group] + REQUEST_OTHER; a++) {
            if (!a->is_open || !a->was_served) continue;
            is_open = true;
            *missing_ns = MAX(*missing_ns, a->called_before_ns);
        }
    }
    if (is_open && !c->hurries) c->next_ns = now_ns(r);
    c->hurries = is_open;
    return is_open;
}

/* Whether a call like this operation could overwrite an acknowledged change before a final read has looked for it. */
static bool may_hide_change(const struct history *h, uint32_t model) {
    if (h->f[model] != OP_WRITE && h->f[model] != OP_DELETE) return false;
    for (uint32_t op = 0; op < h->count; op++)
        if (h->key[op] == h->key[model] && h->status[op] == OP_OK && !operation_is_read(h, op)) return true;
    return false;
}

/* Returns the workload's latest operation with this function, plus one; or 0 if there is none or one was answered. */
static uint32_t unserved_model(const struct history *h, uint16_t f) {
    uint32_t model = 0;
    for (uint32_t op = 0; op < h->count; op++) {
        if (h->f[op] != f) continue;
        if (history_answered(h, op)) return 0;
        if (history_is_load(h, op)) model = op + 1;
    }
    return model;
}

bool last_calls_make_up(struct runner *r, uint16_t *next) {
    const struct history *h = r->history;
    struct last_calls *c = &r->calls;
    assert(!c->open_count);
    while (!r->target->transparent && *next < OP_CUSTOM + h->custom_count) {
        uint32_t model = unserved_model(h, (*next)++);
        if (!model || may_hide_change(h, model - 1)) continue;
        bool reads = operation_is_read(h, model - 1);
        if (reads && r->scenario->final_reads) continue; /* they are about to begin */

        c->is_making_up = true;
        c->made_up = (struct watched){model};
        send_round(r, &c->made_up, reads ? REQUEST_READ : REQUEST_WRITE, r->scenario->world.op_timeout_ns);
        return true;
    }
    return false;
}
