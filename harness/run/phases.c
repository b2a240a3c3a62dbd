/* The phases that run inside the world: main, heal, settle, final reads and probes. A violated invariant, a failing
 * script or an interrupt ends them all, and harrow judges what it has recorded so far. */
#include "harness/run/internal.h"

#include <stdlib.h>

#define FINAL_PHASE_MAX_NS (120 * NS_PER_S)
#define FINAL_READ_TRIES 5u
#define FINAL_RETRY_NS (30 * NS_PER_S) /* no new try starts after this time */

struct read_retries { /* a generator that repeats the failed final reads */
    struct generator base;
    uint32_t *ops, count, next;
    const struct runner *runner;
    uint64_t due_ns;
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

static int retry_take(struct generator *g, const struct gen_context *c, struct gen_op *op, struct error *e) {
    struct read_retries *a = (struct read_retries *)g;
    op->client = retry_client(a, c);
    uint32_t old = a->ops[a->next++];
    op->f = c->history->f[old];
    op->key = c->history->key[old];
    op->argument = c->history->argument[old];
    op->intended_ns = c->now_ns;
    return 0;
}

static const struct generator_ops retry_ops = {.peek = retry_peek, .take = retry_take};

/* Only reads are retried. For other operations, `fail` can be the right answer, and repeating an `info` could apply it
 * twice. */
static void collect_failed_reads(struct read_retries *a, uint32_t first) {
    const struct history *h = a->runner->history;
    a->count = a->next = 0;
    for (uint32_t op = first; op < h->count; op++) {
        if (h->status[op] == OP_OK || !operation_is_read(h, op)) continue;
        a->ops = xrealloc(a->ops, (a->count + 1) * sizeof *a->ops);
        a->ops[a->count++] = op;
    }
}

/* Returns false if all earlier reads failed, as without a password. Final reads then say nothing about recovery. */
static bool reads_worked_earlier(const struct history *h) {
    bool tried = false;
    for (uint32_t op = 0; op < h->count; op++) {
        if (h->final_phase[op] || !operation_is_read(h, op)) continue;
        if (h->status[op] == OP_OK) return true;
        tried = true;
    }
    return !tried;
}

static void run_final_reads(struct runner *r) {
    struct generator *g = r->scenario->final_reads;
    if (!g) return;
    struct read_retries a = {.base = {&retry_ops}, .runner = r};
    uint32_t tries = 0;
    uint64_t from_ns = now_ns(r);
    r->loop.final_phase = true;
    while (g && tries < FINAL_READ_TRIES && now_ns(r) <= from_ns + FINAL_RETRY_NS && !runner_stopped(r)) {
        uint32_t first = r->history->count;
        tries++;
        loop_run(r, g, now_ns(r) + FINAL_PHASE_MAX_NS, true);
        collect_failed_reads(&a, first);
        /* A node program does not report whether it has recovered, so its tries are spread over the time for that. */
        if (r->target->is_program) a.due_ns = now_ns(r) + r->recovery.allowed_ns / (FINAL_READ_TRIES - 1);
        g = a.count ? &a.base : NULL;
    }
    const struct history *h = r->history;
    if (a.count && r->recovery.recovered && !runner_stopped(r) && reads_worked_earlier(h)) {
        recovery_set_problem(&r->recovery, "%u final read%s failed after %u tr%s", a.count, plural(a.count), tries,
                             tries == 1 ? "y" : "ies");
        uint32_t op = a.ops[0];
        if (is_for_one_node(r, h->key[op]))
            recovery_add_detail(&r->recovery, "; the first one, on n%u", h->node[op] + 1u);
        else
            recovery_add_detail(&r->recovery, "; the first one, of key %s", history_text(h, h->key[op]));
        recovery_add_detail(&r->recovery, ": %s", history_text(h, h->error[op]));
        recovery_fail(r, from_ns);
    }
    free(a.ops);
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
    for (size_t i = 0; i < RUN_NODES_MAX; i++) {
        now.node[i].busy_ns -= before.node[i].busy_ns;
        now.node[i].messages -= before.node[i].messages;
        now.node[i].bytes -= before.node[i].bytes;
    }
    return now;
}

void phases_run(struct runner *r) {
    r->seen.counted_before = read_counters(r);
    loop_run(r, r->scenario->workload, r->time_ns, false);
    r->main_end_ns = now_ns(r);
    r->seen.counters = counted_since(r->seen.counted_before, read_counters(r));
    if (r->script) script_stop(r->script);
    injector_heal(&r->injector);
    if (!runner_stopped(r)) recovery_await(r);
    members_settle(r);
    if (!runner_stopped(r)) run_final_reads(r);
    r->seen.final.time_ns = now_ns(r);
    r->seen.final.messages = r->world->messages;
    r->seen.final.events = r->world->events;
    r->seen.final.trace_hash = r->world->trace_hash;
    if (!runner_stopped(r) && r->recovery.recovered && r->loop.clients_free == r->loop.clients) run_all_probes(r);
    if (!runner_stopped(r)) digests_compare(r);
}
