/* The load check: whether the workload has tested enough. */
#include "harness/run/judge/judge.h"

/* Describes each kind of operation or transaction step that was never served. Checkers skip failed operations, so a run
 * in which every append failed would otherwise look as if appends work. */
static void describe_unanswered(const struct runner *r, struct buffer *text) {
    const struct history *h = r->history;
    const struct requests *q = &r->seen.requests;
    uint32_t tried[OP_CUSTOM + 256] = {0};
    bool answered[OP_CUSTOM + 256] = {false};
    for (uint32_t op = 0; op < h->count; op++) {
        if (h->extra[op]) continue;
        tried[h->f[op]]++;
        answered[h->f[op]] |= operation_was_served(r, op);
    }
    for (uint16_t f = 0; f < OP_CUSTOM + h->custom_count; f++) {
        if (tried[f] == 0 || answered[f]) continue;
        struct failures why;
        failures_find(h, f, &why);
        buffer_printf(text, "%sno %s operation succeeded in %u attempt%s: %s (%u)", text->size ? "; " : "",
                      history_function_name(h, f), tried[f], plural(tried[f]), why.items[0].reason, why.items[0].count);
        failures_free(&why);
    }
    for (size_t i = 0; i < q->kinds_count && answered[OP_TXN]; i++) {
        const struct request_kind *k = &q->kinds[i];
        if (!k->served && k->step != NO_STRING && k->first_txn != UINT32_MAX)
            buffer_printf(text, "%sno transaction with the step %s succeeded: %s", text->size ? "; " : "",
                          history_text(h, k->step), history_text(h, h->error[k->first_txn]));
    }
    for (const struct request_kind *k = q->kinds; k < q->kinds + q->kinds_count && !text->size; k++)
        if (k->served && !k->certain)
            buffer_printf(text,
                          "no %s succeeded, and \"%s\" may be a refusal; if it means that a comparison did not "
                          "match, return exactly \"mismatch\"",
                          k->step == NO_STRING ? history_function_name(h, k->f) : history_text(h, k->step),
                          history_text(h, k->guess));
    if (h->count == 0) buffer_printf(text, "the workload generated no operations");
}

struct check_result load_check(const struct runner *r, const struct lateness *late) {
    struct check_result out = {0};
    struct buffer unanswered = {0};
    check_load(r->history, r->scenario->min_ops, &out);
    overload_note(r, &out);
    if (out.verdict == VERDICT_UNKNOWN && 2 * lateness_between(late, 0, r->main_end_ns) > r->main_end_ns)
        detail_append(&out, "; %s most of the time", late->cause);
    if (out.verdict == VERDICT_UNKNOWN && r->scenario->world.clients_pinned)
        detail_append(&out, "; pinned clients do not follow the leader, so raise the rate or --time");
    describe_unanswered(r, &unanswered);
    if (unanswered.size == 0) return out;
    free(out.detail);
    out.detail = (char *)unanswered.data;
    out.verdict = VERDICT_UNKNOWN;
    /* These words are keys of `unknown_reasons` in the JSON of a hunt. */
    out.reason = r->history->count ? "one kind of operation was never answered" : "there were no operations";
    return out;
}

