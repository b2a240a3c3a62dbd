/* Finds what makes the latencies of a run doubtful or worthless: a machine that was too busy, clients that fell behind,
 * and operations that got no answer. */
#include <stdlib.h>
#include <sys/param.h>

#include "base/clock.h"
#include "reports/internal.h"
#include "reports/render.h"

#define LATE_PERCENT_MAX 10u    /* of the windows; with more, harrow's own delays can decide even the p90 */
#define TAIL_OPERATIONS_MIN 20u /* above a percentile; with fewer, a single stall can decide it */

struct late_share {
    size_t late, all;  /* windows of the main phase */
    bool is_simulated; /* then the simulated kernel has delayed a busy loop */
};

static struct late_share late_share_of(const struct history *h, uint64_t main_ns) {
    struct late_share share = {.all = (main_ns + LATE_WINDOW_NS - 1) / LATE_WINDOW_NS};
    struct map64 seen = {}; /* a window can be recorded several times */
    for (const struct sample *s = h->samples; s && s < h->samples + h->samples_count; s++)
        if (s->kind == SAMPLE_LATE && s->time_ns < main_ns) map64_put(&seen, s->time_ns / LATE_WINDOW_NS, &(bool){});
    for (const struct sample *s = h->samples; s && s < h->samples + h->samples_count; s++)
        share.is_simulated |= s->kind == SAMPLE_FINDING;
    share.late = seen.count;
    map64_free(&seen);
    return share;
}

static const char *late_text(struct late_share share) {
    const char *what = share.is_simulated ? "harrow delayed a thread that loops without waiting"
                                          : "harrow was late, or nodes waited for a CPU,";
    return text_printf("%s in %zu of %zu windows of 0.1 s", what, share.late, share.all);
}

/* In a long outage, requests wait for a client too, but more clients would not have helped. */
static bool clients_set_the_median(const struct history *h, uint64_t main_ns) {
    struct run_requests r;
    run_requests_init(&r, &(struct report_input){.history = h, .main_ns = main_ns});
    struct latencies l = latencies_after_start(&r, ALL_REQUESTS);
    bool too_few = latencies_percentile(&l, 500).too_few_clients;
    run_requests_free(&r);
    return too_few;
}

/* If the system stops serving, the requests that it does not answer hold all clients, however many there are. */
static bool clients_waited_in_vain(const struct history *h, size_t end, uint64_t main_ns) {
    double all_ns = 0, unanswered_ns = 0;
    for (uint32_t op = 0; op < end; op++) {
        if (!history_is_load(h, op) || h->invoke_ns[op] > main_ns) continue;
        double ns = (double)(MIN(h->complete_ns[op], main_ns) - h->invoke_ns[op]);
        all_ns += ns;
        if (!history_answered(h, op)) unanswered_ns += ns;
    }
    return 2 * unanswered_ns > all_ns;
}

/*| @term worthless-latencies [checks/metric-definitions]
 *| Latencies that say nothing about the system.
 *|
 *| A [latency report](runs.md#latency-reports) calls the latencies of a run worthless in two cases:
 *|
 *| - [harrow was late](worlds.md#when-harrow-or-the-machine-is-slow) for more than a tenth of the main phase.
 *| - Most operations were sent over 0.1 s late, some were never sent, and the median is marked `~`. The clients
 *|   also spent most of their time on requests that were answered. */
const char *latency_worthless(const struct history *h, uint64_t main_ns) {
    struct late_share share = late_share_of(h, main_ns);
    size_t end = operations_sent(h, main_ns), sent = 0, sent_late = operations_sent_late(h, end);
    for (uint32_t op = 0; op < end; op++) sent += history_is_load(h, op);

    if (100 * share.late > LATE_PERCENT_MAX * share.all)
        return text_printf("%s; %s", late_text(share),
                           share.is_simulated ? "try --set processors=4, or use --world local"
                                              : "use a less busy machine, fewer nodes or a lower rate");
    if (2 * sent_late > sent && latency_unsent(h, main_ns) && !clients_waited_in_vain(h, end, main_ns) &&
        clients_set_the_median(h, main_ns))
        return text_printf("the clients were overloaded, and sent %zu of %zu operations more than 0.1 s late; use "
                           "more clients unless the system is saturated, or a lower rate",
                           sent_late, sent);
    return nullptr;
}

/* More clients cannot help a system that has stopped serving for good. */
static uint32_t clients_to_advise(const struct history *h, const struct measured *m) {
    bool never_recovered = false;
    for (uint32_t i = 0; i < m->blocks_count; i++) never_recovered |= m->blocks[i].never_recovered;
    if (!m->clients_needed || !never_recovered) return m->clients_needed;
    return clients_waited_in_vain(h, operations_sent(h, m->main_ns), m->main_ns) ? 0 : m->clients_needed;
}

json_t *latency_notes(struct run_requests *r, const struct measured *m) {
    const struct history *h = r->input.history;
    struct late_share share = late_share_of(h, m->main_ns);
    struct latencies start = latencies_of(&r->due, ALL_REQUESTS, (struct span){0, r->input.warmup_ns}, PHASE_START);
    uint64_t in_start = start.count - start.unsent;
    struct latencies rest = latencies_after_start(r, ALL_REQUESTS);
    const char *late = share.late && !latency_worthless(h, m->main_ns) ? late_text(share) : nullptr;
    json_t *facts =
        json_pack("{s:I, s:I, s:I, s:I, s:b, s:I, s:s*}", "start_ns", (json_int_t)r->input.warmup_ns, "in_start",
                  (json_int_t)in_start, "unanswered", (json_int_t)rest.failed, "unsent", (json_int_t)rest.unsent,
                  "is_estimate", !h->loops, "clients_needed", (json_int_t)clients_to_advise(h, m), "late", late);
    json_t *notes = render_list("latency.notes", facts);
    json_decref(facts);
    return notes;
}

bool latency_is_supported(uint64_t operations, uint32_t permille) {
    return permille == 1000 || operations * (1000 - permille) >= 1000 * TAIL_OPERATIONS_MIN;
}
