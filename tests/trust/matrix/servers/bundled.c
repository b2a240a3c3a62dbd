/* Plants the defects of ../cells.py in the bundled store. The Makefile links this file into a copy of harrow, where it
 * stands between the run and the simulator. The variables `defect`, `onset` and `record` are as in store.py. */
#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "harness/worlds/world.h"
#include "history/lists.h"

#define ANSWER_TAG (UINT64_C(1) << 59) /* no tag of the run has this as its highest bit */
#define REFUSAL_NS (2 * NS_PER_MS)
#define STEPS_MAX 256

struct request {
    struct world_op op;
    bool is_read, is_lost;
    struct completion answer; /* if the defect answers by itself */
};

static struct planted {
    struct world *world;
    const struct world_ops *real;
    struct world_ops ops;
    struct world_caller run;
    uint64_t onset_ns, timeout_ns;
    FILE *record;
    struct request *requests; /* by client */
    size_t requests_count;
    struct request *cache; /* the first answer to each read */
    size_t cache_count, cache_capacity;
    struct history *kept; /* has the lists of the cache, since the run discards those of a recipe */
    uint8_t primary;
    uint64_t lost_ns; /* since when the primary has been lost, or 0 */
} planted;

static bool is_active(const char *defect) {
    return strcmp(getenv("defect"), defect) == 0 && world_now_ns(planted.world) >= planted.onset_ns;
}

static void record_action(uint64_t since_ns) {
    fprintf(planted.record, "%.3f\n", ns_to_seconds(world_now_ns(planted.world) - since_ns));
    fflush(planted.record);
}

static bool is_among(const char *name, const char *words) {
    char word[64];
    snprintf(word, sizeof word, " %s ", name);
    return strstr(words, word);
}

static bool only_reads(const struct history *h, const struct world_op *op) {
    for (uint32_t i = 0; op->f == OP_TXN && i < list_size(op->argument); i++)
        if (!is_among(step_name(h, list_element(h, op->argument, i)),
                      " r read compare else revision range changes past "))
            return false;
    return op->f == OP_TXN || op->f == OP_READ;
}

static bool is_plain_write(const char *name) {
    return is_among(name, " w write delete append add set-add ");
}

/* Replaces each plain write with a read of its key. Returns whether there was one. */
static bool lose_writes(struct history *h, struct world_op *op) {
    if (op->f != OP_TXN) {
        if (!is_plain_write(history_function_name(h, op->f))) return false;
        op->f = OP_READ;
        op->argument = VALUE_OF_NIL;
        return true;
    }

    struct value steps[STEPS_MAX];
    bool any = false;
    assert(list_size(op->argument) <= STEPS_MAX);
    for (uint32_t i = 0; i < list_size(op->argument); i++) {
        steps[i] = list_element(h, op->argument, i);
        if (!is_plain_write(step_name(h, steps[i]))) continue;
        struct value read[] = {string_of(history_intern(h, "read")), list_element(h, steps[i], 1), VALUE_OF_NIL};
        steps[i] = history_list(h, read, 3);
        any = true;
    }
    op->argument = history_list(h, steps, list_size(op->argument));
    return any;
}

/* Returns the result that the store would have given if it had executed the lost writes. */
static struct value acknowledge(struct history *h, const struct world_op *op, struct value result) {
    struct value steps[STEPS_MAX];
    if (op->f != OP_TXN) return op->argument;
    for (uint32_t i = 0; i < list_size(result); i++) {
        struct value step = list_element(h, op->argument, i);
        steps[i] = is_plain_write(step_name(h, step)) ? step : list_element(h, result, i);
    }
    return history_list(h, steps, list_size(result));
}

/* Copies only lists, so strings keep the ids that they have in the run. */
static struct value copy_value(struct history *to, const struct history *from, struct value v) {
    if (v.kind != VALUE_LIST) return v;
    struct value *items = xcalloc(v.size + 1u, sizeof *items);
    for (uint32_t i = 0; i < v.size; i++) items[i] = copy_value(to, from, list_element(from, v, i));
    v = history_list(to, items, v.size);
    free(items);
    return v;
}

static struct value cached_answer(struct history *h, struct request q, struct value fresh) {
    q.op.argument = copy_value(planted.kept, h, q.op.argument);
    for (const struct request *c = planted.cache; c && c < planted.cache + planted.cache_count; c++)
        if (c->op.f == q.op.f && c->op.key == q.op.key &&
            history_value_equal(planted.kept, c->op.argument, q.op.argument))
            return copy_value(h, planted.kept, c->answer.result);
    ARRAY_ROOM(planted.cache, planted.cache_count, planted.cache_capacity);
    q.answer.result = copy_value(planted.kept, h, fresh);
    planted.cache[planted.cache_count++] = q;
    return fresh;
}

/* Whether the others have elected a leader, of which the earlier one knows nothing. */
static bool needs_failover(const struct world *w) {
    uint8_t leader = w->ops->leader(w);
    if (leader == NODE_NONE) return false;
    if (planted.primary != NODE_NONE) {
        struct node_status old = w->ops->node_status(w, planted.primary);
        if (!old.up || old.term < w->ops->node_status(w, leader).term) {
            if (!planted.lost_ns) planted.lost_ns = world_now_ns(w);
            return true;
        }
    }
    planted.primary = leader;
    planted.lost_ns = 0;
    return false;
}

static uint8_t answer_later(struct world *w, uint32_t client, enum op_status status, uint64_t delay_ns) {
    struct request *q = &planted.requests[client];
    uint8_t node = q->op.through ? q->op.through - 1 : 0;
    uint32_t error = history_intern(planted.run.history, status == OP_FAIL ? "not now" : "timeout");
    q->answer = (struct completion){q->op.op, client, status, VALUE_OF_NIL, error, node};
    w->ops->wake_at(w, world_now_ns(w) + delay_ns, ANSWER_TAG | client);
    record_action(planted.lost_ns ? planted.lost_ns : planted.onset_ns);
    return node;
}

static uint8_t submit(struct world *w, uint32_t client, const struct world_op *op) {
    if (client >= planted.requests_count)
        planted.requests =
            xrealloc(planted.requests, (planted.requests_count = client + 1u) * sizeof *planted.requests);
    struct request *q = &planted.requests[client];
    *q = (struct request){*op, only_reads(planted.run.history, op)};
    if (is_active("stops"))
        return answer_later(w, client, OP_INFO, op->timeout_ns ? op->timeout_ns : planted.timeout_ns);
    if (is_active(q->is_read ? "refuses_reads" : "refuses_writes") ||
        (is_active("never_fails_over") && needs_failover(w)))
        return answer_later(w, client, OP_FAIL, REFUSAL_NS);

    struct world_op sent = *op;
    q->is_lost = is_active("loses_writes") && lose_writes(planted.run.history, &sent);
    return planted.real->submit(w, client, &sent);
}

static void on_wake(void *ctx, uint64_t tag) {
    if (tag / ANSWER_TAG != 1) {
        planted.run.on_wake(ctx, tag);
        return;
    }
    struct completion answer = planted.requests[tag % ANSWER_TAG].answer;
    planted.run.on_complete(ctx, &answer);
}

static void on_complete(void *ctx, const struct completion *real) {
    struct history *h = planted.run.history;
    const struct request *q = &planted.requests[real->client];
    struct completion c = *real;
    if (c.status == OP_OK && q->is_lost) c.result = acknowledge(h, &q->op, c.result);
    bool is_watch = strcmp(step_name(h, list_element(h, q->op.argument, 0)), "changes") == 0; /* which may lag */
    if (c.status == OP_OK && q->is_read && !is_watch && is_active("serves_stale"))
        c.result = cached_answer(h, *q, c.result);
    if (c.status == OP_OK && (q->is_lost || !history_value_equal(h, c.result, real->result)))
        record_action(planted.onset_ns);
    planted.run.on_complete(ctx, &c);
}

/* harrow may start a run again, and only its last attempt counts. */
static void begin_attempt(struct world *w, const struct world_config *c) {
    if (planted.record) fclose(planted.record);
    planted.record = fopen(getenv("record"), "w");
    assert(planted.record);
    if (w->ops != &planted.ops) planted.ops = *(planted.real = w->ops);
    planted.ops.submit = submit;
    w->ops = &planted.ops;
    planted.world = w;
    planted.onset_ns = (uint64_t)(atof(getenv("onset")) * NS_PER_S);
    planted.timeout_ns = c->op_timeout_ns;
    planted.cache_count = planted.lost_ns = 0;
    planted.primary = NODE_NONE;
}

struct world *__real_sim_new(const struct world_config *c, struct world_caller caller, struct error *e);
struct world *__wrap_sim_new(const struct world_config *c, struct world_caller caller, struct error *e) {
    planted.run = caller;
    planted.kept = history_new();
    caller.on_wake = on_wake;
    caller.on_complete = on_complete;
    struct world *w = __real_sim_new(c, caller, e);
    if (w) begin_attempt(w, c);
    return w;
}

int __real_sim_reset(struct world *w, const struct world_config *c, struct error *e);
int __wrap_sim_reset(struct world *w, const struct world_config *c, struct error *e) {
    int failed = __real_sim_reset(w, c, e);
    if (!failed) begin_attempt(w, c);
    return failed;
}
