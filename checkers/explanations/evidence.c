/* Adds the evidence to an invalid verdict. It runs the check on parts of the history until no operation can be
 * removed, lets the check describe the remaining ones, and adds their longest valid orders.
 *
 * A check may have treated a cas as a plain write, which demands less, and left out the operation that wrote the
 * expected value. That operation is put back if few are needed. Otherwise the cas is shown as a write. */
#include "checkers/explanations/explanations.h"

#define ADDED_MAX 16u

static bool is_cas(const struct history *h, uint32_t op) {
    return h->f[op] == OP_CAS && h->status[op] != OP_FAIL && is_pair(h->argument[op]);
}

/* What the operation may set. */
static bool op_sets(const struct history *h, uint32_t op, struct value *v) {
    if (h->status[op] == OP_FAIL) return false;
    struct value argument = h->argument[op];
    bool cas = h->f[op] == OP_CAS && is_pair(argument);
    *v = cas ? h->pool[argument.first + 1] : argument;
    return cas || h->f[op] == OP_WRITE;
}

static struct value expected_by(const struct history *h, uint32_t cas) {
    return h->pool[h->argument[cas].first];
}

/* Is what the cas expected set by another of them, or there from the beginning? Most often it is one shortly
 * before it. */
static bool is_expected(const struct history *h, const uint32_t *ops, uint32_t count, uint32_t cas, struct budget *b) {
    struct value v = expected_by(h, ops[cas]), set;
    bool found = v.kind == VALUE_NIL;
    for (uint32_t back = 1; back < count && !found && !budget_spent(b); back++) {
        uint32_t op = ops[(cas + count - back) % count];
        found = h->key[op] == h->key[ops[cas]] && op_sets(h, op, &set) && history_value_equal(h, set, v);
    }
    return found;
}

/* The last that had begun when the cas ended; NONE. Mostly it is near. */
static uint32_t setter_of(const struct history *h, uint32_t cas, struct budget *b) {
    struct value v = expected_by(h, cas), set;
    uint32_t end = cas + 1;
    while (end < h->count && h->invoke_ns[end] <= h->complete_ns[cas] && !budget_spent(b)) end++;
    for (uint32_t op = end; op-- > 0 && !budget_spent(b);)
        if (op != cas && h->key[op] == h->key[cas] && op_sets(h, op, &set) && history_value_equal(h, set, v)) return op;
    return NONE;
}

/* Adds to the result the operations that wrote what each of its cas operations expected. Adds nothing and returns false
 * if that needs too many operations or exceeds the budget. */
static bool expected_complete(const struct history *h, struct check_result *out, struct budget *b) {
    uint32_t count = out->ops_count, capacity = count + ADDED_MAX;
    uint32_t *ops = xmalloc(((size_t)capacity + 1) * sizeof *ops);
    bool few = true;
    if (count) memcpy(ops, out->ops, count * sizeof *ops);
    for (uint32_t i = 0; i < count && few; i++) {
        if (!is_cas(h, ops[i]) || is_expected(h, ops, count, i, b)) continue;
        few = count < capacity && b->state == BUDGET_LEFT;
        uint32_t setter = few ? setter_of(h, ops[i], b) : NONE;
        if (setter != NONE) ops[count++] = setter;
    }
    if (few && count > out->ops_count) result_ops(out, ops, count);
    free(ops);
    return few;
}

/* Returns a history in which each cas in `ops` becomes a write if none of `ops` wrote what it expected. If the budget
 * runs out, the history is unchanged. The caller frees `f` and `argument`; the rest is borrowed. */
static struct history expected_dropped(const struct history *h, const uint32_t *ops, uint32_t count, struct budget *b) {
    struct history shown = *h;
    shown.f = xmalloc_large(h->count * sizeof *shown.f);
    shown.argument = xmalloc_large(h->count * sizeof *shown.argument);
    memcpy(shown.f, h->f, h->count * sizeof *shown.f);
    memcpy(shown.argument, h->argument, h->count * sizeof *shown.argument);
    for (uint32_t i = 0; i < count; i++) {
        if (!is_cas(h, ops[i]) || is_expected(h, ops, count, i, b) || b->state != BUDGET_LEFT) continue;
        shown.f[ops[i]] = OP_WRITE;
        shown.argument[ops[i]] = h->pool[h->argument[ops[i]].first + 1];
    }
    return shown;
}

struct asked {
    const struct evidence *evidence;
    struct check_options options;
};

static enum verdict ask(void *context, const struct history *part, uint64_t limit_ns, uint32_t *violations) {
    struct asked *a = context;
    struct check_result r;
    a->options.deadline_ms = limit_ns / NS_PER_MS + 1;
    a->evidence->check(a->evidence->what, part, &a->options, &r);
    enum verdict verdict = r.verdict;
    if (verdict == VERDICT_INVALID) *violations = r.violations;
    check_result_free(&r);
    return verdict;
}

/* Returns a history in which all operations but these have failed, so that the few keep their numbers. */
static struct history masked(const struct history *h, const uint32_t *ops, uint32_t count) {
    struct history m = history_view(h, h->count);
    for (; m.count < h->count; m.count++) {
        history_copy_op(&m, m.count, h, m.count);
        m.status[m.count] = OP_FAIL;
        m.f[m.count] = OP_READ;
        m.argument[m.count] = m.result[m.count] = VALUE_OF_NIL;
    }
    for (uint32_t i = 0; i < count; i++) history_copy_op(&m, ops[i], h, ops[i]);
    return m;
}

/* Has the check tell of those operations alone, if the budget allows it. */
static void describe_subset(const struct history *h, const struct evidence *e, const struct asked *a,
                            struct check_result *out, struct budget *b) {
    struct check_result r;
    if (budget_spent_now(b) || !budget_claim(b, history_reserve_bytes(h->count))) return;
    struct check_options o = budget_left_as_options(b, &a->options);
    o.verdict_only = false;
    struct history part = masked(h, out->ops, out->ops_count);
    e->check(e->what, &part, &o, &r);
    free(part.columns);
    if (r.verdict == VERDICT_INVALID && r.explanation) {
        struct check_result original = *out;
        out->explanation = r.explanation;
        out->table_line = r.table_line;
        out->picture = r.picture;
        r.explanation = original.explanation;
        r.picture = original.picture;
        if (e->words == REWRITE_ALL) {
            out->detail = r.detail;
            r.detail = original.detail;
        }
    }
    check_result_free(&r);
}

#define OPS_TO_START_FROM_MAX 256u /* where what a check names is not invalid by itself, the whole is cut down */

enum cut { CUT_NOT_FOUND, CUT_SAME, CUT_OTHERS }; /* the operations, compared with those that the check named */

/* From what the check names and, of a small history, what explains it, if that is a counterexample by itself; else from
 * the whole, if that is small. */
static enum cut cut_down(const struct history *h, const struct judge *judge, struct check_result *out, bool small,
                         struct budget *b) {
    bool found = false, others = false;
    uint32_t named = out->ops_count, count = named;
    uint32_t *ops = xmalloc(((small ? h->count : 0) + (size_t)named + 1) * sizeof *ops);
    if (named) {
        memcpy(ops, out->ops, named * sizeof *ops);
        if (small) count = add_explanations(h, judge, ops, count, b);
        others = count > named;
        uint32_t before = count;
        found = minimize_ops(h, judge, out, ops, &count, &out->maybe_fewer, b);
        others |= count < before;
    }
    if (!found && small) {
        others = true;
        count = h->count;
        for (uint32_t op = 0; op < count; op++) ops[op] = op;
        found = minimize_ops(h, judge, out, ops, &count, &out->maybe_fewer, b);
    }
    if (found) result_ops(out, ops, count);
    free(ops);
    return !found ? CUT_NOT_FOUND : others ? CUT_OTHERS : CUT_SAME;
}

#define CAS_NOTE                                                                                                       \
    "\nIf no operation above wrote what a cas expected, the cas counts as a plain write; the violation still holds.\n"

static void show_orders(const struct history *h, const struct evidence *e, struct check_result *out, struct budget *b,
                        struct buffer *text) {
    struct object *object = object_make(e->object, e->model, h);
    if (!object) return;
    const struct step_model *m = object_steps(object);
    picture_orders(out, h, m, m->initial_state, b);
    picture_print(out->picture, h, m, text);
    object_free(object);
}

/*| @term counterexample [checks/model-details]
 *| The few operations that harrow shows to prove a violation.
 *|
 *| harrow takes the shortest invalid prefix, and removes operations while the rest stays invalid for the same reason.
 *| The rest must also stay invalid if the operation returns with an unknown outcome; otherwise the removal itself could
 *| be the cause. A write is removed together with the reads that only it explains, and an enqueue with its dequeue. A
 *| long chain of `cas` is shown as one write. If a single operation depends on many others, in a history of over 256
 *| operations, nothing is removed, and no order is shown. harrow says so if the search reached its limit, or if the
 *| operations that a check names are not invalid by themselves. */

void add_evidence(const struct history *h, const struct evidence *e, const struct judge *judge, struct budget *b,
                  void (*describe)(void *context, const struct history *shown, struct budget *b),
                  struct check_result *out) {
    struct buffer text = {};
    bool complete = expected_complete(h, out, b);
    struct history shown = complete ? *h : expected_dropped(h, out->ops, out->ops_count, b);
    bool small = h->count <= OPS_TO_START_FROM_MAX;
    /* Else what is wrong by itself says nothing: what was left out is missing from it. */
    bool whole_story = small || explain_each_other(&shown, judge, out->ops, out->ops_count, b);
    enum cut cut = whole_story ? cut_down(&shown, judge, out, small, b) : CUT_NOT_FOUND;
    bool partial = whole_story && cut == CUT_NOT_FOUND && !out->maybe_fewer;
    out->maybe_fewer |= partial;
    if (describe) {
        describe(judge->context, &shown, b);
    } else if (cut == CUT_OTHERS && complete && e->words != KEEP_ALL && !(out->violations & e->counting)) {
        describe_subset(h, e, judge->context, out, b);
    }
    if (out->explanation) buffer_printf(&text, "%s", out->explanation);
    if (!complete) buffer_printf(&text, CAS_NOTE);
    if (partial)
        buffer_printf(&text, "\nThe violation also depends on operations that are not shown.\n");
    else if (out->maybe_fewer)
        buffer_printf(&text, "\nThis counterexample may not be minimal: the search reached its limit.\n");
    if (e->object && whole_story && !partial) show_orders(&shown, e, out, b, &text);
    if (!complete) {
        free(shown.f);
        free(shown.argument);
    }
    if (text.size) result_explain(out, &text);
}

void check_with_evidence(const struct history *h, const struct evidence *e, const struct check_options *o,
                         struct check_result *out) {
    struct budget whole = budget_of(o);
    e->check(e->what, h, o, out);
    if (out->verdict != VERDICT_INVALID || (o && o->verdict_only)) return;
    struct asked a = {e, budget_left_as_options(&whole, o)};
    a.options.verdict_only = true;
    const struct judge judge = {ask, &a, out->violations};
    struct budget b = budget_to_explain(&whole);
    add_evidence(h, e, &judge, &b, nullptr, out);
}
