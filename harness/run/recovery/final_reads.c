/* Runs the workload's final operations after the cluster has recovered, and repeats the reads that fail. */
#include "harness/run/recovery/internal.h"

#include <sys/param.h>

#include "harness/run/judge/recovery.h"

#define FINAL_PHASE_MAX_NS (120 * NS_PER_S) /* without progress */
#define FINAL_RETRY_NS (30 * NS_PER_S) /* within this time, a read gets its free tries even if they outlast `settle` */
#define FINAL_READ_PAUSES 20u          /* the pause between later tries is `settle` divided by this */

struct read_retries { /* a generator that repeats the failed final reads, with their recipes */
    struct generator base;
    uint32_t *ops, count, capacity, next;
    struct runner *runner;
    uint64_t from_ns, due_ns, pace_ns;
    bool must_succeed;
    struct request_wait wait;
};

/* Returns the client for the next read, or c->clients if the read has to wait. */
static uint32_t retry_client(const struct read_retries *a, const struct gen_context *c) {
    uint32_t old = a->ops[a->next], own = c->history->process[old] % c->clients, client = 0;
    if (is_for_one_node(a->runner, c->history->key[old])) return c->busy[own] ? c->clients : own;
    while (client < c->clients && c->busy[client]) client++;
    return client;
}

static enum gen_state retry_peek(struct generator *g, const struct gen_context *c, uint64_t *due_ns, struct error *e) {
    const struct read_retries *a = (const struct read_retries *)g;
    if (a->next == a->count) return GEN_DONE;
    *due_ns = a->due_ns > c->now_ns ? a->due_ns : c->now_ns;
    return retry_client(a, c) < c->clients ? GEN_READY : GEN_PENDING;
}

int final_read_repeat(const struct runner *r, const struct gen_context *c, uint32_t old, struct gen_op *op,
                      struct error *e) {
    op->f = c->history->f[old];
    op->key = c->history->key[old];
    op->argument = c->history->argument[old];
    op->intended_ns = c->now_ns;
    struct generator *reads = r->scenario->final_reads;
    return reads->ops->adopt ? reads->ops->adopt(reads, c, op, e) : 0;
}

static int retry_take(struct generator *g, const struct gen_context *c, struct gen_op *op, struct error *e) {
    struct read_retries *a = (struct read_retries *)g;
    op->client = retry_client(a, c);
    return final_read_repeat(a->runner, c, a->ops[a->next++], op, e);
}

static const struct generator_ops retry_ops = {.peek = retry_peek, .take = retry_take};

/* Only reads are retried. For other operations, `fail` can be the right answer, and repeating an `info` could apply it
 * twice. */
static void collect_failed_reads(struct read_retries *a, uint32_t first) {
    const struct history *h = a->runner->history;
    a->count = a->next = 0;
    for (uint32_t op = first; op < h->count; op++) {
        if (h->status[op] == OP_OK || !operation_is_read(h, op)) continue;
        ARRAY_ROOM(a->ops, a->count, a->capacity);
        a->ops[a->count++] = op;
    }
}

/* Returns false if all earlier reads failed, as without a password. Final reads then say nothing about recovery. */
static bool reads_worked_earlier(const struct history *h) {
    bool tried = false;
    for (uint32_t op = 0; op < h->count; op++) {
        if (!history_is_load(h, op) || !operation_is_read(h, op)) continue;
        if (h->status[op] == OP_OK) return true;
        tried = true;
    }
    return !tried;
}

/* The first tries follow each other at once. But Maelstrom's protocol does not report recovery, so for node programs
 * they are spread over the time for that. */
static uint64_t retry_pause_ns(const struct runner *r, uint32_t tries) {
    if (r->target->maelstrom_workloads) return r->scenario->settle_ns / (FREE_TRIES - 1);
    return tries < FREE_TRIES ? 0 : r->scenario->settle_ns / FINAL_READ_PAUSES;
}

/* Whether an operation from `first` on has succeeded. A generator in Lua may be endless, so there only the first
 * success on each of the `keys` oldest strings counts. `seen` holds those keys. */
static bool made_progress(const struct history *h, uint32_t first, bool is_finite, uint32_t keys, struct map64 *seen) {
    bool progress = false;
    for (uint32_t op = first; op < h->count; op++) {
        bool is_new = is_finite;
        if (h->status[op] != OP_OK) continue;
        if (!is_finite && h->key[op] < keys) map64_put(seen, h->key[op], &is_new);
        progress |= is_new;
    }
    return progress;
}

/* Runs the generator until it ends, or has made no progress for FINAL_PHASE_MAX_NS. One in Lua gets all clients, since
 * its operations may wait for each other. */
static void run_round(struct runner *r, struct generator *g, uint64_t from_ns) {
    const struct history *h = r->history;
    bool is_finite = r->scenario->workload_config || g != r->scenario->final_reads, goes_on = true;
    uint32_t keys = h->strings.count, first = h->count;
    struct map64 seen = {};
    if (is_finite && r->loop.clients_free > FINAL_CLIENTS_MAX)
        r->loop.reserved = r->loop.clients_free - FINAL_CLIENTS_MAX;
    for (; goes_on; from_ns = now_ns(r)) {
        first = h->count;
        loop_run(r, g, from_ns + FINAL_PHASE_MAX_NS, true);
        goes_on = r->halt == HALT_NONE && !r->recovery->gave_up && made_progress(h, first, is_finite, keys, &seen);
    }
    r->loop.reserved = 0;
    map64_free(&seen);

    if (r->halt != HALT_NONE) return;
    /* Only a scenario's own generator may be meant to go on for ever. Any other has operations that did not run. */
    bool may_be_endless = !is_finite && !r->scenario->workload_source && made_progress(h, first, true, 0, nullptr);
    if (may_be_endless)
        r->recovery->final_cut_short = true;
    else if (!r->loop.generator_done)
        r->recovery->facts.final_reads.stalled_ns = FINAL_PHASE_MAX_NS;

    /* The probes need the clients, and an operation that is still open could see what they write. */
    loop_abandon_operations(r, now_ns(r) + FINAL_PHASE_MAX_NS + r->scenario->world.op_timeout_ns);
}

static void record_wait(struct runner *r, const struct read_retries *a, struct request_wait wait) {
    const struct history *h = r->history;
    wait.served = a->count == 0;
    if (!wait.served) {
        uint32_t op = a->ops[0];
        if (is_for_one_node(r, h->key[op])) wait.node = h->node[op];
        wait.key = history_text(h, h->key[op]);
        wait.error = history_text(h, h->error[op]);
        r->recovery->gave_up = true;
        /* The target does not know an operation that a recipe runs in steps. */
        if (wait.node == NODE_NONE && h->f[op] < OP_CUSTOM && runner_has_sent(r, h->f[op]))
            ask_leader(r, (struct world_op){.f = h->f[op], .key = h->key[op], .argument = h->argument[op]}, &wait);
    }
    r->recovery->facts.final_reads.wait = wait;
    r->recovery->facts.final_reads.failed = a->count;
}

/* Failed reads are repeated for the time `settle`, since a system may be ready before it can answer them. */
static struct next_try try_round(void *ctx) {
    struct read_retries *a = ctx;
    struct runner *r = a->runner;
    struct request_wait *wait = &a->wait;
    uint32_t first = r->history->count, repeated = a->count;
    run_round(r, wait->tries ? &a->base : r->scenario->final_reads, a->due_ns);
    collect_failed_reads(a, first);
    if (++wait->tries == 1) wait->from_ns = now_ns(r);
    if (!a->count) return (struct next_try){};

    wait->failed_ns = now_ns(r);
    if (a->count < repeated) /* the others may have had to wait for those that succeeded */
        wait->from_ns = MIN(wait->from_ns + (repeated - a->count) * a->pace_ns, wait->failed_ns);
    bool again = (a->must_succeed && !settle_is_over(r, wait->from_ns, now_ns(r))) ||
                 (wait->tries < FREE_TRIES && now_ns(r) <= a->from_ns + FINAL_RETRY_NS);
    a->due_ns = now_ns(r) + retry_pause_ns(r, wait->tries); /* the generator makes the pause */
    return (struct next_try){.is_waiting = again && a->must_succeed, .again = again};
}

void final_reads_run(struct runner *r) {
    if (!r->scenario->final_reads) return;
    struct read_retries a = {.base = {&retry_ops}, .runner = r, .wait.node = NODE_NONE, .pace_ns = workload_pace_ns(r)};
    a.from_ns = a.due_ns = now_ns(r);
    a.must_succeed = !r->recovery->gave_up && (r->target->maelstrom_workloads || reads_worked_earlier(r->history));
    r->loop.final_phase = true;
    repeat_tries(r, try_round, &a);
    if (a.must_succeed && !runner_stopped(r)) record_wait(r, &a, a.wait);
    free(a.ops);
}
