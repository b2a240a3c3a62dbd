/* Finds what makes the latencies of a run doubtful or worthless: a machine that was too busy, clients that fell behind,
 * and operations that got no answer. */
#include <stdlib.h>

#include "base/clock.h"
#include "reports/internal.h"
#include "reports/render.h"

#define LATE_PERCENT_MAX 10u    /* of the windows; with more, harrow's own delays can decide even the p90 */
#define TAIL_OPERATIONS_MIN 20u /* above a percentile; with fewer, a single stall can decide it */

struct late_share {
    size_t late, all; /* windows of the main phase */
};

static struct late_share late_share_of(const struct history *h, uint64_t main_ns) {
    struct late_share share = {.all = (main_ns + LATE_WINDOW_NS - 1) / LATE_WINDOW_NS};
    struct map64 seen = {0}; /* a window can be recorded several times */
    for (const struct sample *s = h->samples; s && s < h->samples + h->samples_count; s++)
        if (s->kind == SAMPLE_LATE && s->time_ns < main_ns) map64_put(&seen, s->time_ns / LATE_WINDOW_NS, &(bool){0});
    share.late = seen.count;
    map64_free(&seen);
    return share;
}

static const char *late_text(struct late_share share) {
    return text_printf("harrow was late, or nodes waited for a processor, in %zu of %zu windows of 0.1 s", share.late,
                       share.all);
}

const char *latency_worthless(const struct history *h, uint64_t main_ns) {
    struct late_share share = late_share_of(h, main_ns);
    size_t sent = operations_sent(h, main_ns), sent_late = operations_sent_late(h, sent);
    if (100 * share.late > LATE_PERCENT_MAX * share.all)
        return text_printf("%s; use a less busy machine, fewer nodes or a lower rate", late_text(share));
    if (2 * sent_late > sent && latency_unsent(h, main_ns))
        return text_printf("the clients were overloaded, and sent %zu of %zu operations more than 0.1 s late; use "
                           "more clients or a lower rate",
                           sent_late, sent);
    return NULL;
}

json_t *latency_notes(const struct history *h, uint64_t main_ns) {
    struct late_share share = late_share_of(h, main_ns);
    uint64_t start_ns = history_start_ns(h, main_ns);
    json_int_t in_start = 0, unanswered = 0;
    for (uint32_t op = 0; op < h->count; op++) {
        if (h->final_phase[op]) continue;
        bool early = h->intended_ns[op] < start_ns && h->invoke_ns[op] <= start_ns;
        in_start += early;
        unanswered += !early && !history_answered(h, op);
    }
    const char *late = share.late && !latency_worthless(h, main_ns) ? late_text(share) : NULL;
    json_t *facts = json_pack("{s:I, s:I, s:I, s:I, s:s*}", "start_ns", (json_int_t)start_ns, "in_start", in_start,
                              "unanswered", unanswered, "unsent", (json_int_t)latency_unsent(h, main_ns), "late", late);
    json_t *notes = render_list("latency.notes", facts);
    json_decref(facts);
    return notes;
}

bool latency_is_supported(uint64_t operations, uint32_t permille) {
    return permille == 1000 || operations * (1000 - permille) >= 1000 * TAIL_OPERATIONS_MIN;
}

uint64_t report_main_ns(const struct report_input *in) {
    size_t sent = operations_sent(in->history, UINT64_MAX);
    return in->main_ns ? in->main_ns : sent ? in->history->invoke_ns[sent - 1] + 1 : 1;
}
