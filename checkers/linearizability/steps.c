/* check_steps: linearizability against a custom model, of which only the step function is known. The search
 * (search.c) asks this file for each step, and this file asks the model once for each state and kind of operation.
 *
 * An invalid verdict means that no order gets past some return. To explain it, the search runs again up to that
 * return, and the model is asked about each operation that could come next. */
#include "checkers/linearizability/internal.h"

void steps_begin(struct step_memo *m, struct budget *b) {
    m->budget = b;
    m->claimed_bytes = 0;
}

/* Claims memory for the cache, the model's states and this many more values. False if the budget does not allow it. */
static bool steps_memo_claim(struct step_memo *m, uint64_t values) {
    uint64_t bytes = map64_bytes(&m->next, 1) + map64_bytes(&m->classes, 1) + values_bytes_with(&m->values, values) +
                     m->model->memory_bytes(m->model->context);
    return budget_claim_up_to(m->budget, &m->claimed_bytes, bytes);
}

#define KIND_VALUES 16u /* that a kind may add beside argument and result */

/* Two operations are identical, for rule 4 of search.c, if they have the same function, key, argument, outcome and
 * result. They must also have the same process if the model distinguishes processes. */
bool steps_encode(struct step_memo *m, const struct history *h, struct call *c) {
    enum op_status status = h->status[c->op] == OP_PENDING ? OP_INFO : (enum op_status)h->status[c->op];
    struct value argument = h->argument[c->op], result = status == OP_INFO ? VALUE_OF_NIL : h->result[c->op];
    uint64_t values = values_in(h, argument) + values_in(h, result) + KIND_VALUES;
    if (budget_spent(m->budget) || (values > 256 && budget_spent_now(m->budget))) return false;
    if (!steps_memo_claim(m, values)) return false;
    struct values *v = &m->values;
    uint32_t kind = values_append(v, VALUE_ID_EMPTY, values_integer(v, h->f[c->op]));
    kind = values_append(v, kind, values_integer(v, status));
    kind = values_append(v, kind, values_integer(v, h->key[c->op]));
    kind = values_append(v, kind, values_integer(v, m->model->by_process ? h->process[c->op] : 0));
    kind = values_append(v, kind, values_intern(v, h, argument));
    kind = values_append(v, kind, values_intern(v, h, result));
    bool fresh = false;
    uint64_t *class = map64_put(&m->classes, kind, &fresh);
    if (fresh) *class = m->classes.count - 1;
    c->value = (uint32_t)*class;
    c->guard = GUARD_ANY;
    c->effect = EFFECT_OTHER;
    c->f = 0;
    return true;
}

static void steps_fail(struct step_memo *m, uint32_t op) {
    m->failed = true;
    m->failed_op = op;
    m->budget->state = BUDGET_TIME_SPENT; /* stops the search, which would take the failure for a refusal */
}

/* Each step is cached by its state and class, so the step function must be pure. */
uint32_t steps_next(struct step_memo *m, const struct history *h, uint32_t state, const struct call *call) {
    uint64_t key = (uint64_t)state << 32 | call->value;
    const uint64_t *known = map64_get(&m->next, key);
    if (known) return (uint32_t)*known;
    if (budget_spent_now(m->budget) || !steps_memo_claim(m, 0)) return NONE;
    uint32_t next = NONE;
    enum step_answer answer = m->model->step(m->model->context, state, h, call->op, &next, &m->error);
    if (answer == STEP_FAILED) {
        steps_fail(m, call->op);
        return NONE; /* not cached, since a later search with a new budget would take it for a refusal */
    }
    if (answer == STEP_REFUSED) next = NONE;
    *map64_put(&m->next, key, nullptr) = next;
    return next;
}

/* The history with the numbers of its objects as keys, for groups_make. False: the model failed, or the budget is
 * spent. */
static bool number_objects(struct linearizability *l, uint32_t *key, struct history *by) {
    struct step_memo *memo = l->partition.steps;
    const struct step_model *m = memo->model;
    *by = *l->h;
    by->key = key;
    for (uint32_t op = 0; op < by->count; op++) {
        uint32_t number;
        if (budget_spent(&l->budget) || !steps_memo_claim(memo, 0)) return false;
        if (m->partition(m->context, l->h, op, &number, &memo->error)) {
            steps_fail(memo, op);
            return false;
        }
        key[op] = number;
        if (number >= by->strings.count) by->strings.count = number + 1;
    }
    budget_release(&l->budget, memo->claimed_bytes);
    return true;
}

/* With a partition of the model's own, an object is known by its first operation. */
static struct phrase show_object(const struct linearizability *l, uint32_t group) {
    const struct groups *g = &l->groups;
    bool numbered = l->partition.steps->model->partition;
    if (g->count == 1 && (numbered || g->key[group] == NO_STRING)) return show("the history");
    return numbered ? show("the object of operation %u", g->ops[g->first[group]]) : show_key(l->h, g->key[group]);
}

#define ORDER_SHOWN_MAX 12u /* operations of the order; the last of them */
#define NEXT_SHOWN_MAX 32u  /* operations that could come next */
#define STATE_COLUMN 28

static void print_state_line(const struct linearizability *l, uint32_t op, const char *what, uint32_t state,
                             struct buffer *out) {
    const struct step_model *m = l->partition.steps->model;
    buffer_printf(out, "  %-*s  %s", STATE_COLUMN, show_step(m, l->h, op).text, what);
    if (state != NONE) m->print_state(m->context, state, out);
    buffer_printf(out, "\n");
}

/* Shows the end of the order in hand; its operations go into `ops`. Returns how many. */
static uint32_t explain_order(const struct linearizability *l, struct buffer *out, uint32_t *ops) {
    const struct search *s = l->search;
    const struct step_model *m = l->partition.steps->model;
    uint32_t shown = s->undo_count < ORDER_SHOWN_MAX ? s->undo_count : ORDER_SHOWN_MAX;
    buffer_printf(out, "A valid order of the operations before it%s, with the state after each operation:\n",
                  shown < s->undo_count ? " (its last operations)" : "");
    uint32_t from = s->undo_count - shown;
    buffer_printf(out, "  %-*s  ", STATE_COLUMN, "");
    m->print_state(m->context, shown ? s->undo[from].state : s->state, out);
    buffer_printf(out, "\n");
    for (uint32_t i = from; i < s->undo_count; i++) {
        uint32_t state = i + 1 < s->undo_count ? s->undo[i + 1].state : s->state;
        ops[i - from] = l->partition.calls[s->undo[i].call].op;
        print_state_line(l, ops[i - from], "", state, out);
    }
    return shown;
}

/* What the model says to the operations that could come before the return; they go into `ops`. Returns how many. */
static uint32_t explain_next(const struct linearizability *l, uint32_t limit, struct buffer *out, uint32_t *ops) {
    const struct search *s = l->search;
    const struct partition *p = &l->partition;
    uint32_t count = 0;
    buffer_printf(out, "\nOperations that could follow:\n");
    for (uint32_t c = 0; c < p->count && p->calls[c].invoked < limit && !budget_spent(s->budget); c++) {
        if (s->placed[c]) continue;
        if (count == NEXT_SHOWN_MAX) {
            buffer_printf(out, "  ... (and more)\n");
            break;
        }
        uint32_t state = steps_next(p->steps, l->h, s->state, &p->calls[c]);
        if (state == NONE && s->budget->state != BUDGET_LEFT) {
            buffer_printf(out, "  ... (the model gave no answer about the others)\n");
            break;
        }
        ops[count++] = p->calls[c].op;
        const char *what = state == NONE ? "refused" : state == s->state ? "changes nothing" : "stuck later, from ";
        print_state_line(l, p->calls[c].op, what, state == s->state ? NONE : state, out);
    }
    return count;
}

#define FEW_FROM_MAX 200u /* with more operations, each attempt to minimize takes too long */

/* Minimizes the calls that were invoked before the stuck call returned. Returns false if there are too many. */
static bool find_few(struct linearizability *l, const struct call *stuck, struct budget *b) {
    const struct partition *p = &l->partition;
    uint32_t ops[FEW_FROM_MAX], count = 0;
    for (uint32_t c = 0; c < p->count && p->calls[c].invoked < stuck->returned; c++) {
        if (count == FEW_FROM_MAX) return false;
        ops[count++] = p->calls[c].op;
    }
    const struct judge judge = {judge_part, l, 0};
    result_ops(l->out, &stuck->op, 1);
    bool found = minimize_ops(l->h, &judge, l->out, ops, &count, &l->out->maybe_fewer, b);
    if (found) result_ops(l->out, ops, count);
    return found;
}

static void explain_few(struct linearizability *l, struct budget *b, struct buffer *text) {
    struct check_result *out = l->out;
    const struct step_memo *memo = l->partition.steps;
    buffer_printf(text, "\n");
    result_mark_table(out, text);
    buffer_printf(text, "%s %u operation%s alone ha%s no order that the model allows:\n",
                  out->ops_count == 1 ? "This" : "These", out->ops_count, plural(out->ops_count),
                  out->ops_count == 1 ? "s" : "ve");
    check_print_ops(l->h, out->ops, out->ops_count, text);
    buffer_printf(text, "\n");
    print_lanes(l->h, out->ops, out->ops_count, text);
    if (out->maybe_fewer)
        buffer_printf(text, "\nThis counterexample may not be minimal: the search reached its limit.\n");
    picture_orders(out, l->h, memo->model, memo->initial, b);
    picture_print(out->picture, l->h, memo->model, text);
}

/* Of many operations: the end of an order of all that ended before, and what cannot follow it. */
static void explain_many(struct linearizability *l, uint32_t stuck_at, struct budget *b, struct buffer *text) {
    struct partition *p = &l->partition;
    const struct call *stuck = &p->calls[p->returns[stuck_at]];
    uint32_t ops[ORDER_SHOWN_MAX + NEXT_SHOWN_MAX + 1] = {stuck->op}, count = 1;
    l->out->maybe_fewer = true;
    p->returns_count = stuck_at;
    if (search_decide(l->search, p, b) == DECIDED_VALID) {
        buffer_printf(text, "\n");
        uint32_t shown = explain_order(l, text, ops);
        count = explain_next(l, stuck->returned, text, ops + shown);
        buffer_printf(text, "\n");
        print_lanes(l->h, ops, shown + count, text);
        memmove(ops, ops + shown, count * sizeof *ops);
        ops[count++] = stuck->op;
    }
    result_ops(l->out, ops, count);
}

void steps_explain(struct linearizability *l, uint32_t group) {
    const struct partition *p = &l->partition;
    const struct step_model *m = p->steps->model;
    struct phrase object = show_object(l, group);
    struct buffer text = {};
    uint32_t stuck_at = l->search->first_max;
    const struct call *stuck = &p->calls[p->returns[stuck_at]];
    result_set(l->out, VERDICT_INVALID, "%s: no order that %s allows includes %s", object.text, m->name,
               show_op_of(m, l->h, stuck->op).text);
    if (l->verdict_only) return;
    buffer_printf(&text, "%s does not follow the model %s.\n\n", object.text, m->name);
    result_mark_table(l->out, &text);
    buffer_printf(&text,
                  "Of its %u completed operation%s, the first %u to end %s a valid order. No valid order includes the "
                  "next one:\n",
                  p->returns_count, plural(p->returns_count), stuck_at, stuck_at == 1 ? "has" : "have");
    check_print_ops(l->h, &stuck->op, 1, &text);
    struct budget b = budget_to_explain(&l->budget);
    l->explaining = &b;
    if (find_few(l, stuck, &b)) {
        explain_few(l, &b, &text);
    } else {
        explain_many(l, stuck_at, &b, &text);
    }
    result_explain(l->out, &text);
}

static void conclude(struct linearizability *l) {
    const struct step_memo *memo = l->partition.steps;
    if (memo->failed) {
        result_blame(l->out, memo->failed_op, "%s (asked about operation %u, %s)", memo->error.text, memo->failed_op,
                     show_step(memo->model, l->h, memo->failed_op).text);
    } else if (l->undecided.count) {
        report_undecided(l, show_object(l, l->undecided.which).text, "objects");
    } else {
        result_set_valid(l->out, all_returns(l->h), "%u operation%s on %u object%s, by %s", l->h->count,
                         plural(l->h->count), l->groups.count, plural(l->groups.count), memo->model->name);
    }
}

void check_steps(const struct history *h, const struct step_model *m, const struct check_options *o,
                 struct check_result *out) {
    struct linearizability l;
    result_start(out, "linearizable");
    if (!history_trusted(h, out)) return;
    linearizability_start(&l, h, o, out);
    struct budget *b = &l.budget;
    struct step_memo memo = {.model = m, .initial = m->initial_state, .budget = b};
    struct history by = *h;
    uint32_t *key = m->partition ? xmalloc_large(h->count * sizeof *key) : nullptr;
    l.order = o ? o->order : nullptr;
    l.partition.steps = l.part.steps = &memo;
    values_clear(&memo.values);
    if (m->initial && m->initial(m->context, b->deadline_ns, b->memory_bytes_max, &memo.initial, &memo.error)) {
        result_set(out, VERDICT_UNKNOWN, "%s", memo.error.text);
    } else {
        bool numbered = !key || number_objects(&l, key, &by);
        if (!numbered) result_set_budget_spent(b, out);
        if ((numbered && decide_all(&l, &by)) || (memo.failed && out->verdict != VERDICT_INVALID)) conclude(&l);
    }
    free(key);
    map64_free(&memo.next);
    map64_free(&memo.classes);
    values_free(&memo.values);
    linearizability_free(&l);
}
