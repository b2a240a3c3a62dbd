/* Checks about the run as such: was there enough load. */
#include "checkers/explanations/explanations.h"

void check_load(const struct history *h, uint32_t min_ok, struct check_result *out) {
    result_start(out, "load");
    uint32_t ok = 0, all = 0;
    for (uint32_t op = 0; op < h->count; op++) {
        all += !h->extra[op];
        ok += !h->extra[op] && h->status[op] == OP_OK;
    }
    result_judged(out, all, "operations");
    if (ok < min_ok) {
        if (ok == all)
            result_set(out, VERDICT_UNKNOWN, "the history has %u operation%s; a meaningful result needs at least %u",
                       ok, ok == 1 ? "" : "s", min_ok);
        else
            result_set(out, VERDICT_UNKNOWN,
                       "only %u of %u operations succeeded; at least %u are needed for a meaningful result", ok, all,
                       min_ok);
        out->reason = "too few operations succeeded";
    } else {
        result_set(out, VERDICT_VALID, "%u of %u operations succeeded", ok, all);
    }
}
