/* Results: their making, merging and freeing, and the question whether a history is fit to be judged at all. */
#include "checkers/explanations/explanations.h"

void check_result_free(struct check_result *r) {
    free(r->name);
    free(r->detail);
    free(r->caveats);
    notes_free(&r->notes);
    free(r->explanation);
    free(r->ops);
    picture_free(r->picture);
    for (uint32_t i = 0; i < r->left_out_count; i++) {
        free(r->left_out[i].what);
        free(r->left_out[i].why);
    }
    free(r->left_out);
    for (uint32_t i = 0; i < r->exercises_count; i++) free(r->exercises[i].name);
    free(r->exercises);
    free(r->limits);
    *r = (struct check_result){};
}

void result_exercise(struct check_result *out, const char *name, bool done) {
    for (uint32_t i = 0; i < out->exercises_count; i++) {
        if (strcmp(out->exercises[i].name, name) != 0) continue;
        out->exercises[i].done |= done;
        return;
    }
    out->exercises = xrealloc(out->exercises, (out->exercises_count + 1) * sizeof *out->exercises);
    out->exercises[out->exercises_count++] = (struct exercise){xstrdup(name), done};
}

const char *verdict_name(enum verdict v) {
    return v == VERDICT_VALID ? "valid" : v == VERDICT_INVALID ? "invalid" : "unknown";
}

enum verdict verdict_merge(enum verdict a, enum verdict b) {
    return a > b ? a : b;
}

void result_start(struct check_result *out, const char *name) {
    *out = (struct check_result){.name = xstrdup(name), .verdict = VERDICT_UNKNOWN};
}

bool violations_alike(uint32_t of_whole, uint32_t of_part) {
    uint32_t gravest = of_whole & -of_whole;
    return (of_part & gravest) == gravest && (of_part & ~of_whole) == 0;
}

void result_set(struct check_result *out, enum verdict v, const char *format, ...) {
    assert(v != VERDICT_VALID || out->verdict == VERDICT_VALID); /* see result_pass */
    va_list args;
    va_start(args, format);
    char *detail = xvformat(format, args);
    va_end(args);
    free(out->detail);
    out->detail = detail;
    out->verdict = v;
    caveat_append(&out->detail, out->caveats);
}

void result_pass(struct check_result *out, struct judged evidence) {
    assert(evidence.what);
    result_judged(out, evidence.count, evidence.what);
    out->verdict = VERDICT_VALID;
}

void result_set_valid(struct check_result *out, struct judged evidence, const char *format, ...) {
    va_list args;
    va_start(args, format);
    char *detail = xvformat(format, args);
    va_end(args);
    result_pass(out, evidence);
    result_set(out, out->verdict, "%s", detail);
    free(detail);
}

void result_caveat(struct check_result *out, const char *format, ...) {
    va_list args;
    va_start(args, format);
    char *clause = xvformat(format, args);
    va_end(args);
    caveat_append(&out->caveats, clause);
    caveat_append(&out->detail, clause);
    free(clause);
}

void result_note(struct check_result *out, enum note_kind kind, const char *format, ...) {
    va_list args;
    va_start(args, format);
    char *clause = xvformat(format, args);
    va_end(args);
    result_caveat(out, "%s", clause);
    notes_put(&out->notes, (struct note){kind, true, clause});
    free(clause);
}

void result_cause(struct check_result *out, enum cause_kind kind, const char *detail) {
    format_cause(out->cause, sizeof out->cause, "%s%s%s", cause_rows[kind].id, *detail ? ": " : "", detail);
}

void result_mark_table(struct check_result *out, const struct buffer *text) {
    out->table_line = 1;
    for (size_t i = 0; i < text->size; i++) out->table_line += text->data[i] == '\n';
}

void result_period(struct check_result *out, uint64_t from_ns, uint64_t to_ns) {
    out->has_period = true;
    out->from_ns = from_ns;
    out->to_ns = to_ns;
}

void result_judged(struct check_result *out, uint64_t count, const char *what) {
    out->judged = count;
    out->judged_what = what;
}

struct judged all_successes(const struct history *h) {
    uint32_t count = 0;
    for (uint32_t op = 0; op < h->count; op++) count += h->status[op] == OP_OK;
    return JUDGED(count, ALL_SUCCESSES);
}

bool history_has_success(const struct history *h, struct check_result *out) {
    if (h->count && memchr(h->status, OP_OK, h->count)) return true;
    result_set_valid(out, JUDGED(0, ALL_SUCCESSES), "no operation succeeded");
    return false;
}

void result_left_out_quietly(struct check_result *out, uint64_t count, const char *what, const char *why) {
    if (count == 0) return;
    out->left_out = xrealloc(out->left_out, (out->left_out_count + 1) * sizeof *out->left_out);
    out->left_out[out->left_out_count++] = (struct left_out){count, xstrdup(what), xstrdup(why)};
}

void result_left_out(struct check_result *out, uint64_t count, const char *what, const char *why) {
    if (count == 0) return;
    result_left_out_quietly(out, count, what, why);
    int noun = (int)strcspn(what, " ");
    bool singular = count == 1 && noun > 0 && what[noun - 1] == 's';
    result_caveat(out, "left out: %lu %.*s%s (%s)", count, noun - singular, what, what + noun, why);
}

const char optional_reads[] = "reads";

void result_require_evidence(struct check_result *out) {
    if (out->verdict != VERDICT_VALID || out->is_note) return;
    if (!out->judged_what) { /* it did not come from result_pass */
        result_set(out, VERDICT_UNKNOWN, "the check names no evidence");
        return;
    }
    if (out->judged > 0 || out->judged_what == optional_reads) return;
    result_set(out, VERDICT_UNKNOWN, NOTHING_CHECKED ": there were no %s to judge", out->judged_what);
    out->reason = NOTHING_CHECKED;
    out->not_exercised = out->lacks_input = true;
}

void result_explain(struct check_result *out, struct buffer *text) {
    free(out->explanation);
    out->explanation = buffer_text(text);
    *text = (struct buffer){};
}

void result_set_untested(struct check_result *out, const char *why) {
    result_set(out, VERDICT_UNKNOWN, "%s", why);
    out->not_exercised = true;
}

void result_set_read(struct check_result *out, struct judged evidence, const struct check_options *o,
                     const char *unread, const char *format, ...) {
    va_list args;
    va_start(args, format);
    char *account = xvformat(format, args);
    va_end(args);
    result_judged(out, evidence.count, evidence.what);
    if (!*unread)
        result_set_valid(out, evidence, "%s", account);
    else if (o && o->unread_is_valid)
        result_set_valid(out, evidence, "%s; %s", account, unread);
    else
        result_set_untested(out, unread);
    free(account);
}

void result_ops(struct check_result *out, const uint32_t *ops, uint32_t count) {
    free(out->ops);
    out->ops = xmalloc(count * sizeof *out->ops);
    if (count) memcpy(out->ops, ops, count * sizeof *out->ops);
    qsort(out->ops, count, sizeof *out->ops, order_u32);
    out->ops_count = 0;
    for (uint32_t i = 0; i < count; i++)
        if (out->ops[i] != NONE && (i == 0 || out->ops[i] != out->ops[out->ops_count - 1]))
            out->ops[out->ops_count++] = out->ops[i];
}

void result_show_ops(struct check_result *out, const struct history *h, const uint32_t *ops, uint32_t count) {
    struct buffer table = {};
    result_ops(out, ops, count);
    check_print_ops(h, out->ops, out->ops_count, &table);
    result_explain(out, &table);
}

void result_blame(struct check_result *out, uint32_t op, const char *format, ...) {
    va_list args;
    va_start(args, format);
    char *why = xvformat(format, args);
    va_end(args);
    result_set(out, VERDICT_UNKNOWN, "%s", why);
    result_ops(out, &op, 1);
    free(why);
}

#define OPS_MAX (UINT32_C(1) << 30) /* positions of events have 32 bits, and two are spoken for */

/* NULL if nothing is. */
static const char *wrong_with(const struct history *h, uint32_t op) {
    const char *wrong = nullptr;
    if (op && h->invoke_ns[op] < h->invoke_ns[op - 1]) wrong = "was invoked before its predecessor";
    if (h->status[op] > OP_INFO) wrong = "has no known status";
    if (h->status[op] != OP_PENDING && h->complete_ns[op] < h->invoke_ns[op]) wrong = "ended before it began";
    return wrong;
}

bool history_trusted(const struct history *h, struct check_result *out) {
    if (h->count > OPS_MAX) {
        result_set(out, VERDICT_UNKNOWN, "bad history: more than %u operations", (unsigned)OPS_MAX);
        return false;
    }
    for (uint32_t op = 0; op < h->count; op++) {
        const char *wrong = wrong_with(h, op);
        if (!wrong) continue;
        result_blame(out, op, "bad history: operation %u %s", op, wrong);
        return false;
    }
    return true;
}
