/* Many recorders write `fail` for every error. But a timeout is an unknown outcome, and "key not found" is a result.
 * Only the user knows which is which, so the verdict stands, and a remark has the error and the option for it. */
#include "checkers/explanations/explanations.h"
#include "checkers/readings/internal.h"
#include "history/failures.h"

#define WITNESSES_MAX 16u /* each failure is compared with this many of the last operations of a counterexample */

static void count_failed_reads(const struct history *h, enum op_status status, struct check_result *out) {
    uint32_t count = 0, error = NO_STRING; /* the first one, since keys are most often missing at the start */
    for (uint32_t op = 0; op < h->count; op++) {
        if (h->status[op] != status || h->f[op] != OP_READ || h->extra[op]) continue;
        count++;
        if (!*history_text(h, error)) error = h->error[op];
    }
    if (!count) return;

    struct failures failures;
    struct buffer text = {};
    failures_find(h, OP_READ, &failures);
    failures_print(&failures, status, count, &text);
    result_caveat(out, "%u read%s %s: %s", count, plural(count), status == OP_FAIL ? "failed" : "had no result",
                  buffer_text(&text));
    struct phrase pattern = show_pattern(history_text(h, error));
    struct phrase rule = *pattern.text ? show("error.absent=%s\n", pattern.text) : show("FIELD.absent=TEXT\n");
    if (!h->origin->has_columns && !origin_has_word(h->origin, RULE_ABSENT))
        result_caveat(out, "if an error means that there is no such key, name it (%s, where * matches any text)",
                      show_options(rule.text).text);
    failures_free(&failures);
    buffer_free(&text);
}

/* A mismatch is an answer of the system, and not an error. */
static bool is_failed_change(const struct history *h, uint32_t op) {
    return h->origin->ops[op].status == OP_FAIL && h->status[op] == OP_FAIL && h->f[op] != OP_READ &&
           !h->origin->ops[op].says_absent && h->error_kind[op] == ERROR_OTHER;
}

/* Whether the witness may have seen the effect of the failed operation. */
static bool could_explain(const struct history *h, uint32_t failed, uint32_t witness) {
    uint16_t f = h->f[failed];
    if (h->key[failed] != h->key[witness] || h->invoke_ns[failed] > h->complete_ns[witness]) return false;
    if (f == OP_TXN || f == OP_APPEND) return false; /* their counterexamples include the failed operation */
    if ((f == OP_CAS || f >= OP_CUSTOM) && h->error[failed] == NO_STRING && !h->origin->ignores_fields) return false;
    if (f != OP_WRITE && f != OP_CAS && f != OP_DELETE) return true;

    struct value written = f == OP_DELETE ? VALUE_OF_NIL : h->argument[failed], asked = h->argument[witness];
    if (f == OP_CAS && is_pair(written)) written = h->pool[written.first + 1];
    if (h->f[witness] == OP_CAS && is_pair(asked)) return history_value_equal(h, written, h->pool[asked.first]);
    return is_ok_read(h, witness) && history_value_equal(h, written, h->result[witness]);
}

/* Returns a failed operation on which the counterexample rests, or NONE. One with an error is preferred. */
static uint32_t find_failed_change(const struct history *h, const struct check_result *r) {
    for (uint32_t i = 0; i < r->ops_count; i++)
        if (is_failed_change(h, r->ops[i]) && !history_answered(h, r->ops[i])) return r->ops[i];
    uint32_t found = NONE, from = r->ops_count > WITNESSES_MAX ? r->ops_count - WITNESSES_MAX : 0;
    for (uint32_t op = 0; op < h->count; op++) {
        if (h->status[op] != OP_FAIL || !is_failed_change(h, op)) continue;
        for (uint32_t i = from; i < r->ops_count; i++)
            if (could_explain(h, op, r->ops[i]) && (found == NONE || h->error[op] != NO_STRING)) found = op;
    }
    return found;
}

/* Whether the counterexample has a read of a value that nobody wrote. That may be the key's initial value. */
static bool reads_unwritten_value(const struct history *h, const struct check_result *r) {
    struct map64 written = {};
    collect_written(h, &written);
    bool found = false;
    for (uint32_t i = 0; i < r->ops_count && !found; i++) {
        struct value v = h->result[r->ops[i]];
        found = is_ok_read(h, r->ops[i]) && value_is_scalar(v) && !map64_get(&written, value_hash(v));
    }
    map64_free(&written);
    return found;
}

static uint32_t first_change_with_error(const struct history *h) {
    for (uint32_t op = 0; op < h->count; op++)
        if (h->error[op] != NO_STRING && is_failed_change(h, op)) return op;
    return NONE;
}

static void quote_failed_change(const struct history *h, uint32_t op, struct check_result *out) {
    const char *error = history_text(h, h->error[op]);
    struct phrase rule = *error ? show("error.info=%s\n", show_pattern(error).text) : show("FIELD.info=TEXT\n");
    struct value quoted = {.kind = VALUE_STRING, .string = h->error[op]};
    result_caveat(out, "the %s in line %u failed%s%s; if it may have taken effect, as after a timeout, it is `info`%s",
                  show_function(h, op).text, h->origin->ops[op].end_line, *error ? " with " : "",
                  *error ? show_value(h, quoted).text : "",
                  h->origin->has_columns ? ""
                                         : show(" (%s, where * matches any text)", show_options(rule.text).text).text);
}

void remark_on_failures(const struct inquiry *q, struct check_result *out) {
    const struct history *h = q->h;
    if (out->verdict != VERDICT_VALID) {
        uint32_t op = find_failed_change(h, out);
        /* Under another reading, or with other initial values, the counterexample may rest on any failure. */
        if (op == NONE && out->verdict == VERDICT_INVALID && (inquiry_is_open(q) || reads_unwritten_value(h, out)))
            op = first_change_with_error(h);
        if (op != NONE) quote_failed_change(h, op, out);
        return;
    }
    count_failed_reads(h, OP_FAIL, out);
    /* A wildcard may have given "key not found" an unknown outcome. */
    if (field_map_says(&h->origin->fields, RULE_INFO, "*")) count_failed_reads(h, OP_INFO, out);
}
