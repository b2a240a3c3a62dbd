/* Keeps reading from nodes that a partition has cut off. The workload's clients soon leave such a node, so they would
 * not notice if it answered with old values. Each node has an extra client for this, in its own region. The reads are
 * in the history, marked as extra, but the workload and the log of requests never learn of them. */
#include "harness/run/drive/drive.h"

#include "harness/worlds/client/pools.h"

#define READ_PERIOD_NS (200 * NS_PER_MS)

bool extra_reads_are_checked(const struct runner *r) {
    const struct scenario *s = r->scenario;
    for (const struct scenario_check *k = s->checks; k && k < s->checks + s->checks_count; k++)
        if (k->kind == CHECK_LINEARIZABLE || k->kind == CHECK_MODEL || k->kind == CHECK_NAMED)
            return s->world.extra_reads && s->world.nodes > 1;
    return false;
}

/* Then a stale read is no failure, and would only make the verdict unknown. But a user who has given up the promise
 * with a setting wants to see one. */
static bool allows_stale_reads(const struct target *t) {
    return t->promises.stale_reads && t->default_promises.stale_reads;
}

/* The messages of node programs are a result of the run, and those that a read causes cannot be told from others. */
bool counts_messages(const struct runner *r) {
    const struct scenario *s = r->scenario;
    for (size_t i = 0; i < s->checks_count; i++)
        if (s->checks[i].kind == CHECK_SERVICE && s->checks[i].service.kind == SERVICE_MESSAGES) return true;
    return r->target->routed && s->world.clients_pinned; /* as in Maelstrom's scenarios, whose clients ask all nodes */
}

bool cut_off_reads_wanted(const struct runner *r) {
    const struct scenario *s = r->scenario;
    return s->nemeses && (s->workload_config || s->workload_source) && extra_reads_are_checked(r) &&
           !allows_stale_reads(r->target) && !counts_messages(r);
}

bool cut_off_needs_clients(const struct runner *r) {
    return !allows_stale_reads(r->target) && !(cut_off_reads_wanted(r) && (r->cut_off.read || r->cut_off.written));
}

void cut_off_watch(struct runner *r) {
    if (!r->injector.has_cuts)
        r->cut_off.since_ns = 0;
    else if (!r->cut_off.since_ns)
        r->cut_off.since_ns = now_ns(r);
    if (!r->injector.has_cuts || r->cut_off.timer_set || !cut_off_reads_wanted(r)) return;
    r->cut_off.timer_set = true;
    r->world->ops->wake_at(r->world, now_ns(r) + READ_PERIOD_NS, CUT_OFF_TAG);
}

void cut_off_observe(struct runner *r, uint32_t op, struct generator *recipe) {
    const struct history *h = r->history;
    struct cut_off_reads *x = &r->cut_off;
    if (operation_is_read(h, op)) {
        if (!recipe && h->f[op] != OP_TXN && h->key[op] == NO_STRING) return;
        x->read = op + 1;
        x->recipe = recipe;
    } else if (r->scenario->workload_config) {
        x->written = op + 1;
    }
}

/* Returns a transaction that reads the first key that these steps write. */
static struct gen_op read_in_transaction(struct history *h, struct value steps) {
    struct value step[] = {{.kind = VALUE_STRING, .string = history_intern(h, "r")}, VALUE_OF_NIL, VALUE_OF_NIL};
    for (uint32_t i = steps.size; i-- > 0;) {
        struct value old = h->pool[steps.first + i];
        if (old.kind == VALUE_LIST && old.size == 3 && h->pool[old.first + 2].kind != VALUE_NIL)
            step[1] = h->pool[old.first + 1];
    }
    struct value only = history_list(h, step, 3);
    return (struct gen_op){.f = OP_TXN, .key = NO_STRING, .argument = history_list(h, &only, 1)};
}

/* The key of the latest write is the one that a node which is cut off is least likely to have. Only the workloads in C
 * are known to read single keys, so for the others, this repeats their latest read. */
static struct gen_op choose_read(struct runner *r) {
    struct history *h = r->history;
    uint32_t op = (r->cut_off.written ? r->cut_off.written : r->cut_off.read) - 1;
    if (!r->cut_off.written)
        return (struct gen_op){
            .f = h->f[op], .key = h->key[op], .argument = h->argument[op], .recipe = r->cut_off.recipe};
    if (h->f[op] == OP_TXN) return read_in_transaction(h, h->argument[op]);
    return (struct gen_op){.f = OP_READ, .key = h->key[op], .argument = VALUE_OF_NIL};
}

/* A node that is not ready is asked, too, because it may still answer. */
static uint32_t nodes_to_ask(const struct runner *r) {
    const struct world *w = r->world;
    const struct world_config *c = &r->scenario->world;
    uint32_t nodes =
        nodes_cut_off(w) & first_nodes(c->nodes) & ~(absent_nodes(r) | w->roster.non_voters | w->not_serving);
    EACH_PLACE(node, nodes) {
        uint8_t endpoint = regions_client_endpoint(&c->regions, c->nodes, c->clients + node);
        if (!node_is_reachable(w, endpoint, (uint8_t)node)) nodes &= ~(1u << node);
    }
    return nodes;
}

static uint8_t submit_read(struct runner *r, uint32_t client, struct world_op *op) {
    op->through = (uint8_t)(client - r->loop.clients + 1);
    op->only = true;
    /* A node may ignore one read and answer the next. But a client program that times out has to start again. */
    if (!r->target->has_client_program) op->timeout_ns = r->scenario->world.try_timeout_ns;
    return r->world->ops->submit(r->world, client, op);
}

/* A failure may have closed the connection, and a system keeps the order of reads only within a session. So a process
 * that has read a value ends at its first failure. */
static void end_read(struct runner *r, const struct completion *c) {
    struct cut_off_reads *x = &r->cut_off;
    uint32_t bit = 1u << (c->client - r->loop.clients);
    loop_record_outcome(r, c);
    x->open &= ~bit;
    x->got_value |= c->status == OP_OK;
    if (c->status == OP_INFO || (c->status == OP_FAIL && x->answered & bit)) x->in_session &= ~bit;
    x->answered = c->status == OP_OK ? x->answered | bit : x->answered & ~bit;
}

static void start_read(struct runner *r, uint8_t node, struct gen_op read) {
    static const struct request_owner owner = {.is_extra = true, submit_read, loop_continue, end_read};
    struct gen_context c = loop_context(r);
    if (read.recipe && read.recipe->ops->adopt(read.recipe, &c, &read, &r->failure))
        loop_halt(r, HALT_SCRIPT);
    else
        loop_start_extra(r, &owner, node, &read);
}

void cut_off_send(struct runner *r) {
    struct cut_off_reads *x = &r->cut_off;
    uint32_t nodes = r->injector.has_cuts && (x->read || x->written) ? nodes_to_ask(r) : 0;
    x->in_session &= nodes;
    EACH_PLACE(node, nodes & ~x->open) {
        struct gen_op read = choose_read(r);
        read.client = r->loop.clients + node;
        if (!(x->in_session >> node & 1)) r->loop.process[read.client] = loop_new_process(r, node % r->loop.clients);
        x->in_session |= 1u << node;
        x->could_be_stale |= x->written && r->history->invoke_ns[x->written - 1] > x->since_ns;
        x->open |= 1u << node;
        start_read(r, (uint8_t)node, read);
    }
    x->timer_set = false;
    cut_off_watch(r);
}
