/* The common driver of checks that judge each key separately (key_check.h). */
#include "checkers/key_check.h"

void roles_find(const struct history *h, const char *names, uint8_t roles[FUNCTIONS_MAX]) {
    memset(roles, ROLE_NONE, FUNCTIONS_MAX);
    for (uint16_t f = 0; f < OP_CUSTOM + h->custom_count; f++)
        roles[f] = (uint8_t)(word_index(names, history_function_name(h, f)) + 1);
}

bool roles_cover(const struct history *h, const uint8_t roles[FUNCTIONS_MAX], struct check_result *out) {
    for (uint32_t op = 0; op < h->count; op++) {
        if (roles[h->f[op]] != ROLE_NONE || h->status[op] == OP_FAIL) continue;
        result_blame(out, op, "operation %u is `%s`, which this check does not know", op, show_function(h, op).text);
        return false;
    }
    return history_has_success(h, out);
}

struct buffer *finding_start(struct finding *f, uint32_t violations, enum cause_kind cause, const uint32_t *ops,
                             size_t count) {
    finding_free(f);
    f->violations = violations;
    f->cause = cause;
    for (size_t i = 0; i < count; i++) finding_op(f, ops[i]);
    return &f->line;
}

void finding_op(struct finding *f, uint32_t op) {
    if (op == NONE) return;
    ARRAY_ROOM(f->ops, f->ops_count, f->ops_capacity);
    f->ops[f->ops_count++] = op;
}

#define NAMED_MAX 8u

bool finding_name(struct finding *f, const struct history *h, struct value element, uint64_t nth, const char *what) {
    if (nth > NAMED_MAX) return false;
    if (nth == 1) {
        buffer_printf(&f->line, "%s%s: element", f->line.size ? "; " : "", what);
        f->noun_end = f->line.size;
    } else if (nth == 2) {
        buffer_printf(&f->line, " ");
        memmove(f->line.data + f->noun_end + 1, f->line.data + f->noun_end, f->line.size - f->noun_end - 1);
        f->line.data[f->noun_end] = 's';
    }
    buffer_printf(&f->line, nth == 1 ? " " : ", ");
    print_value(h, element, &f->line);
    return true;
}

void finding_name_key(struct finding *f, const struct history *h, uint32_t key, const char *noun) {
    if (key == NO_STRING) return;
    struct buffer line = {};
    struct phrase name = noun ? show("%s %s", noun, show_text(h, key).text) : show_key(h, key);
    buffer_printf(&line, "%s: %.*s", name.text, (int)f->line.size, (const char *)f->line.data);
    buffer_free(&f->line);
    f->line = line;
}

void finding_free(struct finding *f) {
    buffer_free(&f->line);
    free(f->ops);
    *f = (struct finding){};
}

#define OPS_SHOWN_MAX 100u

void finding_report(struct finding *f, const struct history *h, struct check_result *out) {
    struct buffer text = {};
    result_set(out, VERDICT_INVALID, "%s", buffer_text(&f->line));
    out->violations = f->violations;
    if (f->cause != CAUSE_FAILED) result_cause(out, f->cause, "");
    result_ops(out, f->ops, f->ops_count);
    buffer_printf(&text, "%s\n\n", buffer_text(&f->line));
    uint32_t shown = out->ops_count < OPS_SHOWN_MAX ? out->ops_count : OPS_SHOWN_MAX;
    check_print_ops(h, out->ops, shown, &text);
    if (shown < out->ops_count) buffer_printf(&text, "... and %u more\n", out->ops_count - shown);
    print_lanes(h, out->ops, shown, &text);
    result_explain(out, &text);
}

void key_unknown(struct key_check *k, const char *format, ...) {
    if (k->unknown.size) return;
    va_list args;
    va_start(args, format);
    char *why = xvformat(format, args);
    va_end(args);
    buffer_printf(&k->unknown, "%s: %s", show_key(k->h, k->key).text, why);
    free(why);
}

void key_untested(struct key_check *k, const char *format, ...) {
    if (*k->untested.text) return;
    va_list args;
    va_start(args, format);
    char *why = xvformat(format, args);
    va_end(args);
    k->untested = show("%s: %s", show_key(k->h, k->key).text, why);
    free(why);
}

void key_unfit(struct key_check *k, uint32_t op, const char *does) {
    if (k->unknown.size) return;
    k->unfit_op = op;
    buffer_printf(&k->unknown, "operation %u %s", op, does);
}

void key_unread(struct key_check *k, uint64_t count, const char *what) {
    if (count && !k->unread_count)
        k->unread = show("%s: no read started after the last acknowledged %s, so nothing shows whether they persisted",
                         show_key(k->h, k->key).text, what);
    k->unread_count += count;
}

bool key_check_start(struct key_check *k, const char *name, const char *names, const struct history *h,
                     const struct check_options *o, struct check_result *out) {
    result_start(out, name);
    if (names) roles_find(h, names, k->roles);
    k->h = h;
    k->unfit_op = NONE;
    k->verdict_only = o && o->verdict_only;
    k->budget = budget_of(o);
    k->memory.budget = &k->budget;
    return history_trusted(h, out) && (!names || roles_cover(h, k->roles, out));
}

typedef void key_judge(struct key_check *k, const uint32_t *ops, uint32_t count);

static void judge_group(struct key_check *k, key_judge *judge, const struct groups *groups, uint32_t g) {
    uint64_t claimed = k->budget.memory_bytes;
    k->key = groups->key[g];
    judge(k, groups->ops + groups->first[g], groups->first[g + 1] - groups->first[g]);
    memory_free(&k->memory);
    budget_release(&k->budget, k->budget.memory_bytes - claimed);
}

/* Judges the keys from group g on, to tell how much the whole history has lost. A key that is unknown, or has another
 * violation, may have lost more. */
static void add_other_losses(struct key_check *k, key_judge *judge, const struct groups *groups, uint32_t g) {
    struct finding first = k->finding;
    uint64_t lost = first.lost;
    uint32_t keys = 1;
    bool exact = true;
    k->finding = (struct finding){};
    for (; g < groups->count && !budget_spent_now(&k->budget); g++) {
        judge_group(k, judge, groups, g);
        lost += k->finding.lost;
        keys += k->finding.lost > 0;
        exact &= k->finding.lost || !k->finding.line.size;
        finding_free(&k->finding);
    }

    exact &= k->budget.state == BUDGET_LEFT && !k->unknown.size && !*k->untested.text;
    k->finding = first;
    buffer_printf(&k->finding.line, "; %s%" PRIu64 " lost in all, in %u of %u keys", exact ? "" : "at least ", lost,
                  keys, groups->count);
}

bool key_check_all(struct key_check *k, key_judge *judge, struct check_result *out) {
    struct groups groups;
    uint32_t g = 0;
    (void)groups_make(&groups, k->h, &k->budget); /* else there is no group, and the budget is spent */
    k->keys = groups.count;
    while (g < groups.count && !k->finding.line.size && !budget_spent_now(&k->budget))
        judge_group(k, judge, &groups, g++);
    if (k->finding.line.size) finding_name_key(&k->finding, k->h, k->key, k->key_noun);
    if (k->finding.lost && groups.count > 1 && !k->verdict_only) add_other_losses(k, judge, &groups, g);
    memory_free(&groups.memory);
    return key_check_end(k, out);
}

bool key_check_end(struct key_check *k, struct check_result *out) {
    memory_free(&k->memory);
    bool valid = !k->finding.line.size && k->budget.state == BUDGET_LEFT && !k->unknown.size && !*k->untested.text;
    if (k->finding.line.size)
        finding_report(&k->finding, k->h, out);
    else if (k->budget.state != BUDGET_LEFT)
        result_set_budget_spent(&k->budget, out);
    else if (k->unknown.size)
        result_blame(out, k->unfit_op, "%s", buffer_text(&k->unknown));
    else if (*k->untested.text)
        result_set_untested(out, k->untested.text);
    finding_free(&k->finding);
    buffer_free(&k->unknown);
    return valid;
}
