/* The stable latency of an element of a set is the time from its acknowledgement to the start of the last read that
 * lacks it, or 0 if no later read does. Maelstrom reports these times for broadcasts. */
#include "checkers/collections/set_internal.h"

#include <stdlib.h>

const struct model_option median_ms_option = {
    .name = "median-ms", .doc = "the limit of the median stable latency", .max = UINT32_MAX};
const struct model_option max_ms_option = {
    .name = "max-ms", .doc = "the limit of the longest stable latency", .max = UINT32_MAX};

/* Prints a figure, and returns whether it is within the limit that the option may set. */
static bool print_figure(const char *name, uint64_t ns, const struct check_options *o, const struct model_option *limit,
                         struct buffer *out) {
    bool within = !limit || !option_given(o, limit) || ns <= option_value(o, limit) * NS_PER_MS;
    buffer_printf(out, ", %s %s", name, show_duration(ns).text);
    if (!within) buffer_printf(out, " (over the limit)");
    return within;
}

void check_stable_latency(const struct history *h, const struct check_options *o, struct check_result *out) {
    struct buffer latencies = {0}, text = {0};
    struct set_verdict v = {.judge = judge_set_full, .repeats_allowed = true, .latencies = &latencies};
    bool judged = set_judge_keys(&v, "stable-latency", h, o, out);
    size_t count = latencies.size / sizeof(uint64_t);
    if (judged && count) {
        uint64_t *ns = (void *)latencies.data;
        qsort(ns, count, sizeof *ns, order_u64);
        bool good = print_figure("median", ns[count / 2], o, &median_ms_option, &text);
        print_figure("p95", ns[count * 95 / 100], o, NULL, &text);
        print_figure("p99", ns[count * 99 / 100], o, NULL, &text);
        good &= print_figure("max", ns[count - 1], o, &max_ms_option, &text);
        result_set(out, good ? VERDICT_VALID : VERDICT_INVALID, "%zu element%s%s", count, plural(count),
                   buffer_text(&text));
    } else if (judged) {
        result_set(out, VERDICT_UNKNOWN, "no element was seen to persist");
    } else if (out->verdict == VERDICT_INVALID) { /* the check of the set reports that */
        check_result_free(out);
        result_start(out, "stable-latency");
        result_set(out, VERDICT_UNKNOWN, "not measured, because elements were lost or never added");
    }
    buffer_free(&latencies);
    buffer_free(&text);
}
