/* Repeats the final reads through each node that has not answered them, because one replica may have lost what the
 * others still have. These are extra reads: the checks of the history judge them, and no metric counts them.
 *
 * A node that refuses or redirects a read does not serve that key, which is no failure. A read that fails otherwise is
 * tried again, and in the end reported as left out. Whether a node must serve is for the probes to decide. */
#include "harness/run/recovery/internal.h"

#define READS_PER_NODE_MIN 256u /* beyond this, all nodes together get as many reads as the run had operations */
#define FUTILE_PASSES_MAX 3u    /* a connection from before a restart fails once */
#define PASS_PAUSE_NS_MIN (50 * NS_PER_MS)
#define PASS_PAUSE_NS_MAX (2 * NS_PER_S)

struct read_list {
    uint32_t *ops, count, capacity;
};

struct node_reads { /* a generator for the passes over the reads of one node */
    struct generator base;
    struct runner *runner;
    struct read_list reads, failed; /* final reads: those of this pass, and those for the next */
    uint32_t next;
    uint32_t original[FINAL_CLIENTS_MAX]; /* the read that each client repeats */
    uint32_t clients;                     /* how many may be used; only one until the node has answered */
    uint32_t answers, last_failure;
    uint64_t patience_ns;      /* until when the node may be catching up */
    bool is_behind, timed_out; /* in this pass */
    bool serves_nothing;

    const struct read_list *all; /* the final reads, of which the node gets up to `limit` */
    uint32_t limit, futile_passes;
    uint8_t node;
    bool should_serve;
    uint64_t pause_ns;
    struct wait unserved;
};

static void list_add(struct read_list *l, uint32_t op) {
    ARRAY_ROOM(l->ops, l->count, l->capacity);
    l->ops[l->count++] = op;
}

static enum gen_state peek_read(struct generator *g, const struct gen_context *c, uint64_t *due_ns, struct error *e) {
    const struct node_reads *n = (struct node_reads *)g;
    if (n->next == n->reads.count || n->timed_out || n->is_behind || n->serves_nothing) return GEN_DONE;
    *due_ns = c->now_ns;
    return memchr(c->busy, 0, n->clients) ? GEN_READY : GEN_PENDING;
}

static int take_read(struct generator *g, const struct gen_context *c, struct gen_op *op, struct error *e) {
    struct node_reads *n = (struct node_reads *)g;
    for (op->client = 0; c->busy[op->client];) op->client++;
    n->original[op->client] = n->reads.ops[n->next++];
    return final_read_repeat(n->runner, c, n->original[op->client], op, e);
}

static uint32_t usable_clients(const struct runner *r) {
    return r->loop.clients < FINAL_CLIENTS_MAX ? r->loop.clients : FINAL_CLIENTS_MAX;
}

static uint8_t submit_read(struct runner *r, uint32_t client, struct world_op *op) {
    op->through = (uint8_t)(((struct node_reads *)r->loop.generator)->node + 1);
    op->only = true;
    return r->world->ops->submit(r->world, client, op);
}

static void end_read(struct runner *r, const struct completion *done) {
    struct node_reads *n = (struct node_reads *)r->loop.generator;
    struct completion c = *done;
    struct history *h = r->history;
    uint32_t original = n->original[c.client];
    if (c.status == OP_OK && replicas_may_lag(r) && now_ns(r) < n->patience_ns &&
        !history_value_equal(h, c.result, h->result[original])) {
        c.status = OP_FAIL;
        c.result = VALUE_OF_NIL;
        c.error = history_intern(h, "the answer differs from another node's; asking again");
        n->is_behind = true;
    }

    if (c.status == OP_OK) {
        n->answers++;
        n->clients = usable_clients(r);
    } else if (c.refused) {
        n->serves_nothing = r->target->known_store; /* which has no shards */
    } else {
        n->timed_out |= c.status == OP_INFO;
        n->last_failure = c.op;
        list_add(&n->failed, original);
    }
    loop_end_operation(r, &c);
}

/* Lists the final reads that another node has answered. Above the limit, it takes those with a value first, and
 * spreads its choice over them. Returns how many it has left out. */
static uint32_t choose_reads(const struct history *h, const struct read_list *all, uint8_t node, uint32_t limit,
                             struct read_list *out) {
    struct read_list kinds[2] = {};
    for (uint32_t i = 0; i < all->count; i++)
        if (h->node[all->ops[i]] != node) list_add(&kinds[h->result[all->ops[i]].kind == VALUE_NIL], all->ops[i]);
    out->count = 0;
    for (const struct read_list *k = kinds; k < kinds + 2; k++) {
        uint32_t taken = k->count < limit - out->count ? k->count : limit - out->count;
        for (uint64_t i = 0; i < taken; i++) list_add(out, k->ops[(i * k->count / taken + node) % k->count]);
        free(k->ops);
    }
    return kinds[0].count + kinds[1].count - out->count;
}

/* Leaves in n->reads those that have failed or were not sent. Each client is a new process, since no system promises
 * the order of a session across connections. */
static void run_pass(struct node_reads *n) {
    static const struct request_owner owner = {.is_extra = true, submit_read, loop_continue, end_read};
    struct runner *r = n->runner;
    for (uint32_t client = 0; client < usable_clients(r); client++)
        r->loop.process[client] = loop_new_process(r, client);
    n->next = n->failed.count = 0;
    n->is_behind = n->timed_out = false;
    loop_run_for(r, &n->base, &owner);

    while (n->next < n->reads.count && !n->serves_nothing) list_add(&n->failed, n->reads.ops[n->next++]);
    struct read_list done = n->reads;
    n->reads = n->failed;
    n->failed = done;
}

static struct next_try try_pass(void *ctx) {
    struct node_reads *n = ctx;
    struct runner *r = n->runner;
    uint32_t answers = n->answers;
    run_pass(n);

    uint64_t now = now_ns(r);
    if (n->should_serve && !n->answers && !n->is_behind)
        n->unserved = (struct wait){true, n->unserved.began ? n->unserved.from_ns : now, now, now};
    bool ignores_reads = n->timed_out && r->target->known_store;
    bool is_awaited = n->should_serve && !n->answers && now < n->patience_ns;
    if (is_awaited) choose_reads(r->history, n->all, n->node, n->limit, &n->reads);
    bool is_futile = !is_awaited && !n->is_behind && n->answers == answers;
    if (!n->reads.count || (is_futile && (ignores_reads || ++n->futile_passes == FUTILE_PASSES_MAX)))
        return (struct next_try){};

    struct next_try next = {.is_waiting = true, .again = true, .pause_ns = n->pause_ns};
    if (2 * n->pause_ns <= PASS_PAUSE_NS_MAX) n->pause_ns *= 2;
    return next;
}

static void ask_node(struct runner *r, const struct read_list *all, uint8_t node, uint32_t limit,
                     uint64_t patience_ns) {
    static const struct generator_ops ops = {.peek = peek_read, .take = take_read};
    struct node_reads n = {.base = {&ops},
                           .runner = r,
                           .clients = 1,
                           .patience_ns = patience_ns,
                           .all = all,
                           .limit = limit,
                           .node = node,
                           .pause_ns = PASS_PAUSE_NS_MIN};
    struct final_read_facts *gaps = &r->recovery->facts.final_reads;
    uint32_t over_limit = choose_reads(r->history, all, node, limit, &n.reads);
    bool has_answered = n.reads.count + over_limit < all->count;
    n.should_serve = duty_of(r, 0, REQUEST_READ).nodes >> node & 1 && !has_answered;
    if (n.reads.count) repeat_tries(r, try_pass, &n);

    if (n.answers || !r->world->ops->node_status(r->world, node).up)
        recovery_add_wait(r, n.unserved);
    else
        r->recovery->for_reads[node] = n.unserved;
    if (!n.serves_nothing) gaps->over_limit += over_limit;
    if (n.reads.count && !gaps->unanswered) {
        gaps->unanswered_error = history_text(r->history, r->history->error[n.last_failure]);
        gaps->unanswered_node = node;
    }
    if (!runner_stopped(r)) gaps->unanswered += n.reads.count;
    free(n.reads.ops);
    free(n.failed.ops);
}

/*| @term extra-reads [checks/check-details]
 *| The reads that harrow adds to a workload, to find a single replica that is wrong.
 *|
 *| An [extra read](checks.md#extra-reads) goes to one node and follows no redirect. harrow sends none if no check
 *| would examine them, or if the scenario has `extra_reads = false`. Models such as `linearizable()` check the
 *| answers to extra reads, too. Extra reads do not affect metrics or service-level checks, and [check
 *| functions](checks.md#a-check-in-lua) do not see them.
 *|
 *| During a partition, each voter that is cut off from the majority or from its leader gets up to five reads a
 *| second. They come from an extra client in the voter's own region. In the workloads `register`, `append`,
 *| `counter`, `set` and `transactions`, they read the key of the latest acknowledged write. In the other built-in
 *| workloads, they repeat the latest read. harrow does not send these reads:
 *|
 *| - for a generator that the user wrote;
 *| - to a target that by default [promises](target-file.md#what-a-system-promises) only stale reads;
 *| - if the scenario has the `messages` check;
 *| - to node programs with pinned clients.
 *|
 *| The answers of a cut-off node prove little if no write succeeds during any partition. The result then has a note.
 *| It also has a note if the clients leave a minority that gets no extra reads.
 *|
 *| After recovery, harrow repeats each successful final read through every other voter.
 *|
 *| - A node that redirects the read, or refuses it with `retry`, does not serve that key. This is not a failure.
 *| - After any other failure, harrow tries up to three times. `recovers` then reports the reads as left out, with
 *|   the error.
 *| - If a third-party system promises only stale reads or weaker transactions, its replicas get `settle` seconds to
 *|   catch up. During that time, an answer that differs from the first answer is recorded as failed, and harrow asks
 *|   again.
 *| - A node gets at most 256 reads, or the run's average number of operations per node if that is more. Keys that
 *|   have a value come first. `recovers` reports the remaining reads as left out.
 *|
 *| The final reads themselves continue for as long as they make progress. If none succeeds for two minutes,
 *| `recovers` is not valid. Your own `final` generator may be endless. So harrow stops it, with a note, after two
 *| minutes without a success on a new key. */
void final_reads_ask_every_node(struct runner *r) {
    const struct history *h = r->history;
    if (!extra_reads_are_checked(r) || r->recovery->gave_up || r->loop.clients_free < r->loop.clients) return;
    struct read_list all = {};
    uint32_t first = h->count;
    while (first > 0 && h->final_phase[first - 1]) first--;
    for (uint32_t op = first; op < h->count; op++)
        if (h->status[op] == OP_OK && operation_is_read(h, op) &&
            !(h->f[op] == OP_READ && is_for_one_node(r, h->key[op])))
            list_add(&all, op);

    uint32_t nodes = serving_nodes(r);
    uint32_t share = nodes ? h->count / mask_count(nodes) : 0,
             limit = share > READS_PER_NODE_MIN ? share : READS_PER_NODE_MIN;
    uint64_t patience_ns = now_ns(r) + r->scenario->settle_ns;
    EACH_PLACE(node, nodes) ask_node(r, &all, (uint8_t)node, limit, patience_ns);
    free(all.ops);
}
