/* Checks what increments return. An increment of n that returns the total t is a cas from t - n to t, and one that
 * returns the total before it, as fetch-and-add does, is a cas from t to t + n. The results are right if the history is
 * linearizable with one of these meanings.
 *
 * A result may also be something else, such as a revision or a status code. So a violation counts only if the user has
 * said that the results are totals, or if they evidently are. Results that all repeat the amount, as in harrow's own
 * runs, only acknowledge the increments. */
#include "checkers/explanations/explanations.h"
#include "checkers/readings/internal.h"

#include <stdckdint.h>

struct step {
    int64_t before, after;
};

static bool step_of(const struct history *h, uint32_t op, bool returns_old, struct step *out) {
    int64_t total, amount = h->argument[op].integer;
    if (h->f[op] != OP_ADD || h->status[op] != OP_OK || h->argument[op].kind != VALUE_INT) return false;
    if (!history_integer(h, h->result[op], &total)) return false;
    *out = (struct step){total, total};
    return returns_old ? !ckd_add(&out->after, total, amount) : !ckd_sub(&out->before, total, amount);
}

/* In a store that is not just a counter, a step from 0 stays an add, since the key may have been missing. */
static void check_steps_as_cas(const struct history *h, bool is_counter, bool returns_old,
                               const struct check_options *o, struct check_result *out) {
    struct history copy = history_view(h, h->count);
    copy.pool_capacity = h->pool_count + 2 * h->count;
    copy.pool = xmalloc_large(copy.pool_capacity * sizeof *copy.pool);
    if (h->pool_count) memcpy(copy.pool, h->pool, h->pool_count * sizeof *copy.pool);
    for (uint32_t op = 0; op < h->count; op++) {
        struct step s;
        history_copy_op(&copy, copy.count++, h, op);

        if (is_counter && is_ok_read(h, op) && h->result[op].kind == VALUE_NIL) copy.result[op] = VALUE_OF_INT(0);
        if (!step_of(h, op, returns_old, &s) || (!is_counter && s.before == 0)) continue;
        copy.f[op] = OP_CAS;
        copy.argument[op] = history_pair(&copy, VALUE_OF_INT(s.before), VALUE_OF_INT(s.after));
        copy.result[op] = VALUE_OF_NIL;
    }
    struct check_options from_zero = *o;
    if (is_counter) from_zero.initial = VALUE_OF_INT(0);
    check_model("kv", &copy, &from_zero, out);
    free(copy.columns);
    free(copy.pool);
}

static uint64_t total_hash(const struct history *h, uint32_t op, int64_t total) {
    return hash_u64(hash_u64(h->key[op]) + (uint64_t)total);
}

/* Whether the results are evidently totals: they are not all the same, the counter can reach each, and most increments
 * begin at 0 or where another one ended. */
static bool look_like_totals(const struct history *h, bool returns_old) {
    struct map64 ends = {}, reach = {};
    struct step s, first = {};
    uint32_t count = 0, chained = 0;
    bool differ = false, in_reach = true;
    for (uint32_t op = 0; op < h->count; op++) {
        if (h->f[op] != OP_ADD || h->argument[op].kind != VALUE_INT) continue;
        int64_t amount = h->argument[op].integer;
        *map64_put(&reach, h->key[op], nullptr) += amount < 0 ? -(uint64_t)amount : (uint64_t)amount;
        if (step_of(h, op, returns_old, &s)) map64_put(&ends, total_hash(h, op, s.after), nullptr);
    }
    for (uint32_t op = 0; op < h->count; op++) {
        if (!step_of(h, op, returns_old, &s)) continue;
        if (count++ == 0) first = s;
        differ |= returns_old ? s.before != first.before : s.after != first.after;
        in_reach &= (s.after < 0 ? -(uint64_t)s.after : (uint64_t)s.after) <= *map64_get(&reach, h->key[op]);
        chained += s.before == 0 || map64_get(&ends, total_hash(h, op, s.before));
    }
    map64_free(&ends);
    map64_free(&reach);
    return differ && in_reach && 2 * chained > count;
}

static bool repeat_amounts(const struct history *h) {
    struct step s;
    for (uint32_t op = 0; op < h->count; op++)
        if (step_of(h, op, false, &s) && (s.before != 0 || h->origin->ops[op].got_default_amount)) return false;
    return true;
}

/* Describes the violation in `found` with the increments as the file has them. */
static void report_violation(const struct history *h, const struct check_result *found, uint32_t first,
                             struct check_result *out) {
    uint32_t last = found->ops_count ? found->ops[found->ops_count - 1] : first;
    result_set(out, VERDICT_INVALID, "%s: no order of the operations explains the totals that the increments returned",
               found->ops_count ? show_key(h, h->key[last]).text : "the history");
    for (uint32_t i = found->ops_count; i-- > 0;) {
        uint32_t op = found->ops[i];
        if (h->f[op] != OP_ADD || h->result[op].kind == VALUE_NIL) continue;
        result_set(out, VERDICT_INVALID,
                   "%s: an increment of %s by client %s returned %s, which fits no order of the operations",
                   show_key(h, h->key[op]).text, show_value(h, h->argument[op]).text, client_of_op(h, op).text,
                   show_value(h, h->result[op]).text);
        break;
    }
    result_cause(out, CAUSE_WRONG_TOTAL, "");
    if (found->ops_count) result_show_ops(out, h, found->ops, found->ops_count);
    out->maybe_fewer = found->maybe_fewer;
}

void review_totals(const struct history *h, const struct check_options *o, struct check_result *out,
                   struct remedies *remedies) {
    uint32_t first = 0;
    bool is_counter = true;
    while (first < h->count && !step_of(h, first, false, &(struct step){})) first++;
    if (first == h->count || !h->origin || (out->verdict != VERDICT_VALID && !out->not_exercised)) return;
    if (field_map_says(&h->origin->fields, RULE_TOTAL, FIELD_NONE)) {
        result_caveat(out, "the results of the increments were not checked");
        return;
    }
    if (!field_map_has(&h->origin->fields, RULE_TOTAL) && repeat_amounts(h)) {
        result_caveat(out, "the results of the increments only repeat their amounts");
        return;
    }
    for (uint32_t op = 0; op < h->count; op++) is_counter &= h->f[op] == OP_ADD || h->f[op] == OP_READ;

    struct budget b = budget_of(o);
    struct check_result r[2] = {};
    bool returns_old = !look_like_totals(h, false) && look_like_totals(h, true);
    enum verdict best = VERDICT_INVALID;
    for (size_t i = 0; i < 2 && best != VERDICT_VALID; i++) {
        struct check_options left = budget_left_as_options(&b, o);
        check_steps_as_cas(h, is_counter, returns_old != i, &left, &r[i]);
        if (r[i].verdict < best) best = r[i].verdict;
        if (best == VERDICT_VALID)
            result_caveat(out, "each increment returned the total %s it", returns_old != i ? "before" : "after");
    }

    if (out->not_exercised && best != VERDICT_UNKNOWN) { /* without reads, the totals are the evidence */
        out->not_exercised = out->lacks_input = false;
        out->reason = nullptr;
        result_set_valid(out, all_successes(h), "%u operation%s", h->count, plural(h->count));
    }
    uint32_t line = h->origin->ops[first].end_line;
    const char *source = source_of_result(h, first);
    if (best == VERDICT_INVALID &&
        (field_map_has(&h->origin->fields, RULE_TOTAL) || look_like_totals(h, returns_old))) {
        report_violation(h, &r[0], first, out);
    } else if (best != VERDICT_VALID) {
        result_set(out, VERDICT_UNKNOWN,
                   "the increment in line %u returns %s; the history is %s if such results are totals (--field "
                   "total=%s), but valid if they mean something else (--field total=none)",
                   line, show_value(h, h->result[first]).text,
                   best == VERDICT_INVALID ? "invalid" : "not decided in time", source);
        remedy_add(remedies, "the results of increments are totals", show("total=%s\n", source).text, best);
        remedy_add(remedies, "they mean something else", "total=none\n", VERDICT_VALID);
    }
    check_result_free(&r[0]);
    check_result_free(&r[1]);
}
