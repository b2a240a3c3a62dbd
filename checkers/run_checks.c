/* Checks about the run as such: was there enough load, did the faults do anything. */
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

struct fault_kind {
    uint32_t name, times;
    bool effective;
};

static uint32_t collect_kinds(const struct history *h, struct fault_kind *kinds) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < h->faults_count; i++) {
        uint32_t k = 0;
        while (k < count && kinds[k].name != h->faults[i].name) k++;
        if (k == count) kinds[count++] = (struct fault_kind){.name = h->faults[i].name};
        kinds[k].times++;
        kinds[k].effective |= h->faults[i].affected > 0;
    }
    return count;
}

void check_faults(const struct history *h, struct check_result *out) {
    result_start(out, "faults");
    struct fault_kind *kinds = xmalloc(h->faults_count * sizeof *kinds);
    uint32_t count = collect_kinds(h, kinds), idle = 0;
    struct buffer names = {0};
    if (count) result_judged(out, h->faults_count, "faults"); /* a scenario need not have any */
    for (uint32_t i = 0; i < count; i++) {
        if (kinds[i].effective) continue;
        buffer_printf(&names, "%s%s (started %u time%s)", idle++ ? ", " : "", show_text(h, kinds[i].name).text,
                      kinds[i].times, plural(kinds[i].times));
    }
    if (idle) {
        result_set(out, VERDICT_UNKNOWN, "without any measurable effect: %s", buffer_text(&names));
        out->reason = "a fault had no effect";
    } else if (count == 0) {
        result_set(out, VERDICT_VALID, "the scenario has no faults");
    } else {
        result_set(out, VERDICT_VALID, "%u fault%s of %u kind%s; every kind took effect", h->faults_count,
                   plural(h->faults_count), count, plural(count));
    }
    buffer_free(&names);
    free(kinds);
}
