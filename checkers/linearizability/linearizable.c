/* check_linearizable: every key in turn, smallest first, each through a list of deciders. A key that needs more than
 * its share of the budget is put off until the others are done, so that one hard key hides no violation on another. */
#include "checkers/linearizability/internal.h"

#include "base/clock.h"

/* A decider says valid or invalid where it is sure and leaves the rest to the next. It must respect the budget. */
typedef enum decision decider(struct search *s, struct partition *p, struct budget *b);

/* Applies rule 14 of search.c before any search: a register key or growing key without required observers is valid. */
static enum decision decide_unobserved(struct search *s, struct partition *p, struct budget *b) {
    if (!p->sets_only && !p->grows) return p->returns_count ? UNDECIDED : DECIDED_VALID;
    for (uint32_t i = 0; i < p->returns_count; i++)
        if (p->calls[p->returns[i]].guard != GUARD_ANY) return UNDECIDED;
    return DECIDED_VALID;
}

/* search_decide can take exponential time. The others are linear, but may pass a simplified partition to the search. */
static decider *const deciders[] = {decide_unobserved, register_decide, register_sources_decide, lists_decide,
                                    search_decide};

enum decision partition_decide(struct search *s, struct partition *p, struct budget *b) {
    if (p->steps) return search_decide(s, p, b);
    for (size_t i = 0; i < sizeof deciders / sizeof *deciders; i++) {
        enum decision decision = deciders[i](s, p, b);
        if (decision != UNDECIDED || b->state != BUDGET_LEFT) return decision;
    }
    return UNDECIDED;
}

#define PART_VALUES_MAX 4096u /* values kept from earlier parts, since clearing costs more than judging a part */

enum verdict judge_part(void *context, const struct history *part, uint64_t limit_ns, uint32_t *violations) {
    static const enum verdict verdicts[] = {
        [DECIDED_VALID] = VERDICT_VALID, [DECIDED_INVALID] = VERDICT_INVALID, [UNDECIDED] = VERDICT_UNKNOWN};
    struct linearizability *l = context;
    struct budget b = budget_share(l->explaining, limit_ns);
    if (!budget_claim(&b, part->count * PARTITION_BYTES_PER_OP)) return VERDICT_UNKNOWN;
    uint32_t *ops = xmalloc(part->count * sizeof *ops), count = 0, bad_op;
    const char *why;
    for (uint32_t op = 0; op < part->count; op++)
        if (!l->model || part->key[op] == l->partition.key) ops[count++] = op;
    if (l->part_values.count > PART_VALUES_MAX) values_clear(&l->part_values);
    bool made = partition_make(&l->part, l->model, part, l->partition.key, ops, count, &b, &bad_op, &why);
    free(ops);
    *violations = 0;
    return made ? verdicts[partition_decide(l->search, &l->part, &b)] : VERDICT_UNKNOWN;
}

static void describe(void *context, const struct history *shown, struct budget *b) {
    struct linearizability *l = context;
    struct counterexample *ce = &l->counterexample;
    counterexample_describe(ce, l->search, &l->partition, shown, l->out, b);
    counterexample_explain(ce, &l->partition, l->model, l->out);
}

/* Explaining may take a while, but a verdict must not wait for it longer than the whole check may. */
static void explain(struct linearizability *l) {
    result_set(l->out, VERDICT_INVALID, "no order of its operations is valid for a %s", l->model->name);
    if (l->verdict_only) return;
    struct budget b = budget_to_explain(&l->budget);
    const struct evidence e = {.object = l->model->name, .model = l->model};
    const struct judge judge = {.verdict = judge_part, .context = l};
    l->explaining = &b;
    counterexample_find(&l->counterexample, l->search, &l->partition, &b);
    counterexample_name(&l->counterexample, &l->partition, l->out);
    add_evidence(l->h, &e, &judge, &b, describe, l->out);
    counterexample_free(&l->counterexample);
}

/* Also returns UNDECIDED if the model does not know an operation, and records that in l->bad_op. */
static enum decision decide_group(struct linearizability *l, uint32_t g, struct budget *b) {
    const uint32_t *ops = l->groups.ops + l->groups.first[g];
    uint32_t count = l->groups.first[g + 1] - l->groups.first[g], bad_op;
    const char *why;
    l->partition.count = l->partition.returns_count = 0;
    values_clear(&l->values);
    if (!budget_claim(b, count * PARTITION_BYTES_PER_OP)) return UNDECIDED;
    enum decision decision = UNDECIDED;
    if (partition_make(&l->partition, l->model, l->h, l->groups.key[g], ops, count, b, &bad_op, &why)) {
        decision = partition_decide(l->search, &l->partition, b);
    } else if (why && (l->bad_op == NONE || bad_op < l->bad_op)) {
        l->bad_op = bad_op;
        l->bad_why = why;
    }
    budget_release(b, count * PARTITION_BYTES_PER_OP);
    return decision;
}

/* Decides the given groups, each within limit_ns (or, if zero, within an equal share of what is left). Those that would
 * gain from more time are moved to the front of the list; returns how many, or NONE once one is invalid. */
static uint32_t decide_groups(struct linearizability *l, uint32_t *list, uint32_t count, uint64_t limit_ns) {
    uint32_t again = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct budget share = limit_ns ? budget_share(&l->budget, limit_ns) : budget_part(&l->budget, count - i);
        bool tried = share.state == BUDGET_LEFT;
        enum decision decision = tried ? decide_group(l, list[i], &share) : UNDECIDED;
        if (decision == DECIDED_VALID) l->valid_count++;
        if (decision == DECIDED_VALID && l->order) found_order_add(l->order, l->search);
        if (decision == DECIDED_INVALID) l->model ? explain(l) : steps_explain(l, list[i]);
        if (decision == DECIDED_INVALID || (!l->model && l->partition.steps->failed)) return NONE;
        if (decision != UNDECIDED || share.state == BUDGET_LEFT) continue;
        if (share.state == BUDGET_TIME_SPENT && limit_ns) {
            list[again++] = list[i];
        } else {
            uint32_t returns = tried ? l->partition.returns_count : 0;
            struct undecided u = {1, list[i], returns, returns ? l->search->first_max : 0, share.state};
            if (l->undecided.count++ == 0) l->undecided = u;
        }
    }
    return again;
}

#define SHARES_OF_FIRST_ROUND 16

/* A history is linearizable if and only if each key's history is (Herlihy and Wing, TOPLAS 1990, theorem 1). Each key
 * first gets a sixteenth of the time limit, and the undecided keys share the rest. A hard key therefore does not hide a
 * violation on an easy one. */
bool decide_all(struct linearizability *l, const struct history *by) {
    struct budget *b = &l->budget;
    uint32_t count = 0;
    if (!groups_make(&l->groups, by, b) || !budget_claim(b, (count = l->groups.count) * sizeof(uint32_t))) {
        result_set_budget_spent(b, l->out);
        return false;
    }
    uint32_t *list = xmalloc(count * sizeof *list);
    for (uint32_t g = 0; g < count; g++) list[g] = g;
    uint64_t whole_ns = l->budget.deadline_ns - l->budget.start_ns;
    if (count > 1) count = decide_groups(l, list, count, whole_ns / SHARES_OF_FIRST_ROUND + 1);
    if (count != NONE) count = decide_groups(l, list, count, 0);
    free(list);
    return count != NONE;
}

void report_undecided(struct linearizability *l, const char *which, const char *things) {
    const struct undecided *u = &l->undecided;
    uint64_t now_ns = budget_now_ns(), spent_ns = now_ns > l->budget.start_ns ? now_ns - l->budget.start_ns : 0;
    result_set(l->out, VERDICT_UNKNOWN,
               "%s: the %s limit was reached (%s, %u MiB at most) after %u of %u completed operations had been "
               "ordered; %u of %u %s are linearizable, %u undecided",
               which, u->state == BUDGET_MEMORY_SPENT ? "memory" : "time", show_duration(spent_ns).text,
               (unsigned)(l->budget.memory_bytes_max >> 20), u->progress, u->returns, l->valid_count, l->groups.count,
               things, u->count);
}

static void conclude(struct linearizability *l) {
    uint32_t count = l->h->count, keys = l->groups.count;
    if (l->undecided.count) {
        report_undecided(l, show_key(l->h, l->groups.key[l->undecided.which]).text, "keys");
    } else if (l->bad_op != NONE) {
        result_blame(l->out, l->bad_op, "bad history for the model \"%s\": operation %u, a %s, %s", l->model->name,
                     l->bad_op, show_function(l->h, l->bad_op).text, l->bad_why);
    } else {
        result_set_valid(l->out, all_returns(l->h), "%u operation%s on %u key%s", count, plural(count), keys,
                         plural(keys));
    }
}

void linearizability_start(struct linearizability *l, const struct history *h, const struct check_options *o,
                           struct check_result *out) {
    *l = (struct linearizability){.h = h, .out = out, .budget = budget_of(o), .search = search_new(), .bad_op = NONE};
    l->verdict_only = o && o->verdict_only;
    l->partition.values = &l->values;
    l->part.values = &l->part_values;
}

void linearizability_free(struct linearizability *l) {
    memory_free(&l->groups.memory);
    partition_free(&l->partition);
    partition_free(&l->part);
    values_free(&l->values);
    values_free(&l->part_values);
    search_free(l->search);
}

void check_linearizable(const struct history *h, const struct model *m, const struct check_options *o,
                        struct check_result *out) {
    struct linearizability l;
    result_start(out, "linearizable");
    if (!history_trusted(h, out)) return;
    linearizability_start(&l, h, o, out);
    l.model = m;
    if (decide_all(&l, h)) conclude(&l);
    linearizability_free(&l);
    if (out->verdict == VERDICT_VALID) result_review_refusals(h, false, o, out);
}

/*| @term initial [checks/model-options]
 *| The initial value of each register, as JSON. The default is `null`. Until a register is written, a read may return
 *| either this value or `null`. On the command line, `--initial` sets it, too. */

struct model model_with_initial(const char *name, struct value initial) {
    struct model m = *model_find(name);
    if (initial.kind != VALUE_NIL) m.nil = initial;
    return m;
}

/* The model takes a read of nil for a read of the initial value. But a key that was written exists, even if the value
 * was the initial one again. */
static void find_vanished_key(const struct history *h, struct check_result *out) {
    struct map64 written = {}; /* by key: the acknowledged change that ended first */
    for (uint32_t op = 0; op < h->count && out->verdict == VERDICT_VALID; op++) {
        if (h->status[op] != OP_OK) continue;
        const uint64_t *write = map64_get(&written, h->key[op]);
        if (h->f[op] != OP_READ) {
            if (!write || h->complete_ns[op] < h->complete_ns[*write]) *map64_put(&written, h->key[op], nullptr) = op;
        } else if (write && h->result[op].kind == VALUE_NIL && h->complete_ns[*write] < h->invoke_ns[op]) {
            result_set(out, VERDICT_INVALID,
                       "%s: read by client %s returned null, but the key had been written %s before the read began",
                       show_key(h, h->key[op]).text, client_of_op(h, op).text, show_gap(h, (uint32_t)*write, op).text);
            result_cause(out, CAUSE_LOST_KEY, "");
            result_show_ops(out, h, OPS((uint32_t)*write, op));
        }
    }
    map64_free(&written);
}

void check_model(const char *name, const struct history *h, const struct check_options *o, struct check_result *out) {
    struct model m = model_with_initial(name, o ? o->initial : VALUE_OF_NIL);
    struct phrase with_initial = show("%s that holds %s at first", name, show_value(h, m.nil).text);
    bool has_initial = o && o->initial.kind != VALUE_NIL;
    if (has_initial) m.name = with_initial.text;
    check_linearizable(h, &m, o, out);
    if (has_initial) find_vanished_key(h, out);
}
