/* Transactions that ended ok with an answer that lacks steps which were asked for. What became of these steps is not
 * known, so such a transaction counts as one of unknown end, and a history that has one is not valid. */
#include "checkers/transactions/internal.h"

#include <stdlib.h>

static bool asks_for_read(const struct history *h, struct value steps) {
    for (uint32_t i = 0; i < list_size(steps); i++) {
        struct value step = h->pool[steps.first + i];
        struct value f = step.kind == VALUE_LIST && step.size ? h->pool[step.first] : VALUE_OF_NIL;
        if (f.kind == VALUE_STRING && history_text(h, f.string)[0] == 'r') return true;
    }
    return false;
}

static bool lacks_steps(const struct history *h, uint32_t op) {
    if (h->f[op] != OP_TXN || h->status[op] != OP_OK || h->argument[op].kind != VALUE_LIST) return false;
    if (h->result[op].kind == VALUE_LIST) return h->result[op].size < h->argument[op].size;
    return asks_for_read(h, h->argument[op]);
}

uint32_t unanswered_find(const struct history *h, struct history *judged) {
    uint32_t first = 0;
    *judged = *h;
    while (first < h->count && !lacks_steps(h, first)) first++;
    if (first == h->count) return NONE;
    judged->status = memcpy(xmalloc_large(h->count), h->status, h->count);
    for (uint32_t op = first; op < h->count; op++)
        if (lacks_steps(h, op)) judged->status[op] = OP_INFO;
    return first;
}

void unanswered_report(const struct history *h, struct history *judged, uint32_t op, struct check_result *out) {
    if (op == NONE) return;
    free(judged->status);
    if (out->verdict == VERDICT_INVALID) return;
    result_blame(out, op, "operation %u asked for %u step%s, but its answer has %u", op, h->argument[op].size,
                 plural(h->argument[op].size), h->result[op].kind == VALUE_LIST ? h->result[op].size : 0);
}

void check_transactions_answered(const struct history *h, const struct evidence *e, const struct check_options *o,
                                 struct check_result *out) {
    struct history judged;
    uint32_t unanswered = unanswered_find(h, &judged);
    check_with_evidence(&judged, e, o, out);
    unanswered_report(h, &judged, unanswered, out);
}
