/* The fake world: see fake_world.h. */
#include "tests/harness/run/fake_world.h"

#include <stdlib.h>

enum fake_event { EVENT_WAKE, EVENT_COMPLETE };

struct fake_payload {
    enum fake_event kind;
    uint64_t tag;
    struct completion completion;
};

static void (*set_up_worlds)(struct fake *f);

void fake_set_up_with(void (*set_up)(struct fake *f)) {
    set_up_worlds = set_up;
}

struct fake *fake_of(struct world *w) {
    return (struct fake *)w;
}

static void push(struct fake *f, uint64_t time_ns, const struct fake_payload *p) {
    struct fake_payload *copy = xmalloc(sizeof *copy);
    *copy = *p;
    heap_push(&f->heap, (struct heap_item){time_ns, f->sequence++, (uint64_t)(uintptr_t)copy});
}

static struct fake_payload pop(struct fake *f) {
    struct fake_payload *owned = (struct fake_payload *)(uintptr_t)heap_pop(&f->heap).payload, copy = *owned;
    free(owned);
    return copy;
}

static void clear(struct fake *f) {
    while (f->heap.count) (void)pop(f);
}

static void fake_free(struct world *w) {
    struct fake *f = fake_of(w);
    clear(f);
    heap_free(&f->heap);
    free(f);
}

static uint64_t fake_now(const struct world *w) {
    return ((const struct fake *)w)->now_ns;
}

static void fake_wake_at(struct world *w, uint64_t time_ns, uint64_t tag) {
    struct fake *f = fake_of(w);
    push(f, time_ns < f->now_ns ? f->now_ns : time_ns, &(struct fake_payload){.kind = EVENT_WAKE, .tag = tag});
}

static enum world_end fake_run_until(struct world *w, uint64_t time_ns) {
    struct fake *f = fake_of(w);
    w->stopping = false;
    if (f->breaks) return WORLD_FAILED;
    while (f->heap.count && heap_top(&f->heap)->time_ns <= time_ns) {
        f->now_ns = heap_top(&f->heap)->time_ns;
        if (f->violation_at_ns && f->now_ns >= f->violation_at_ns) return WORLD_VIOLATION;
        struct fake_payload p = pop(f);
        w->activity.trace_hash = hash_u64(++w->activity.events);
        if (world_is_traced(w)) world_trace(w, "a line");
        if (p.kind == EVENT_WAKE) {
            w->caller.on_wake(w->caller.ctx, p.tag);
        } else {
            f->open--;
            w->caller.on_complete(w->caller.ctx, &p.completion);
        }
        if (w->stopping) return WORLD_STOPPED;
    }
    f->now_ns = time_ns;
    return WORLD_TIME;
}

static bool completion_is_due(struct fake *f) {
    (void)heap_top(&f->heap); /* compacts the heap, so that its items can be scanned */
    for (size_t i = 0; i < f->heap.count; i++) {
        size_t front = f->heap.front_count;
        const struct heap_item *item = i < front ? &f->heap.front[i] : &f->heap.items[i - front];
        const struct fake_payload *p = (const struct fake_payload *)(uintptr_t)item->payload;
        if (p->kind == EVENT_COMPLETE && item->time_ns <= f->now_ns) return true;
    }
    return false;
}

/* Probes are not in the history, and are not counted here. */
static uint8_t fake_probe(struct fake *f, uint32_t client, const struct world_op *op) {
    struct completion c = {op->op, client, OP_OK, .error = NO_STRING, .node = (uint8_t)(op->through - 1)};
    if (f->refuses_probes >> c.node & 1) {
        c.status = OP_FAIL;
        c.error = history_intern(f->base.caller.history, "refused");
    }
    f->open++;
    push(f, f->now_ns, &(struct fake_payload){.kind = EVENT_COMPLETE, .completion = c});
    return c.node;
}

static uint8_t fake_submit(struct world *w, uint32_t client, const struct world_op *op) {
    struct fake *f = fake_of(w);
    if (op->through) return fake_probe(f, client, op);
    if (completion_is_due(f)) f->submits_before_completions++;
    struct fake_answer a = {OP_OK, 10 * NS_PER_MS, nullptr};
    if (f->answer) a = f->answer(f, w->caller.history, op->op);
    f->submits++;
    if (++f->open > f->open_max) f->open_max = f->open;
    struct completion c = {.op = op->op,
                           .client = client,
                           .node = (uint8_t)(client % f->config.nodes),
                           .status = a.status,
                           .error_kind = a.error_kind,
                           .result = a.status == OP_OK ? op->argument : VALUE_OF_NIL,
                           .error = a.error ? history_intern(w->caller.history, a.error) : NO_STRING};
    push(f, f->now_ns + a.after_ns, &(struct fake_payload){.kind = EVENT_COMPLETE, .completion = c});
    return (uint8_t)(client % f->config.nodes);
}

static uint32_t fake_fault_begin(struct world *w, const struct fault_spec *spec, struct error *e) {
    struct fake *f = fake_of(w);
    f->fault_kinds |= 1u << spec->kind;
    return ++f->faults_begun;
}

static struct fault_evidence fake_fault_end(struct world *w, uint32_t fault) {
    fake_of(w)->faults_ended++;
    return fake_of(w)->evidence;
}

static uint8_t fake_leader(const struct world *w) {
    return 0;
}

static bool fake_transfer(struct world *w, uint8_t to) {
    return false;
}

static void fake_counters(const struct world *w, struct world_counters *out) {
    const struct fake *f = (const struct fake *)w;
    *out = (struct world_counters){.messages = 2 * (uint64_t)f->submits, .syncs = COUNT_UNKNOWN};
}

static struct node_status fake_node_status(const struct world *w, uint8_t node) {
    const struct fake *f = (const struct fake *)w;
    struct node_status s = f->nodes[node];
    if (node == 2 && f->now_ns < f->recovers_at_ns) s.up = false;
    return s;
}

static const char *fake_violation(const struct world *w, const char **invariant) {
    const struct fake *f = (const struct fake *)w;
    if (!f->violation_at_ns || f->now_ns < f->violation_at_ns) return nullptr;
    *invariant = "one-leader";
    return "n1 and n2 both lead term 7";
}

static const struct world_ops fake_ops = {
    .free = fake_free,
    .now_ns = fake_now,
    .wake_at = fake_wake_at,
    .run_until = fake_run_until,
    .submit = fake_submit,
    .fault_begin = fake_fault_begin,
    .fault_end = fake_fault_end,
    .leader = fake_leader,
    .transfer = fake_transfer,
    .node_status = fake_node_status,
    .counters = fake_counters,
    .violation = fake_violation,
};

int fake_reset(struct world *w, const struct world_config *c, struct error *e) {
    struct fake *f = fake_of(w);
    clear(f);
    *f = (struct fake){.ops = fake_ops, .config = *c, .heap = f->heap, .base = {.caller = w->caller}};
    f->base.ops = &f->ops;
    f->base.capabilities = UINT32_MAX;
    for (uint32_t i = 0; i < c->nodes; i++)
        f->nodes[i] = (struct node_status){
            .up = true, .role = i == 0 ? ROLE_LEADER : ROLE_FOLLOWER, .term = 1, .applied_index = 9, .last_index = 9};
    f->evidence = (struct fault_evidence){1, 1};
    if (set_up_worlds) set_up_worlds(f);
    return 0;
}

struct world *fake_make(const struct world_config *c, struct world_caller caller, struct error *e) {
    struct fake *f = xcalloc(1, sizeof *f);
    f->base.caller = caller;
    (void)fake_reset(&f->base, c, e);
    return &f->base;
}
