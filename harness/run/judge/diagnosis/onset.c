/* Dates an outage from the last success, and finds the fault of that moment. The service-level checks know their last
 * success themselves; this file finds it for `recovers` and `progress`. */
#include "harness/run/judge/diagnosis/diagnosis.h"

#include <stdlib.h>
#include <sys/param.h>

#include "base/clock.h"

#define AFTERMATH_NS (3 * NS_PER_S) /* a node that returns may need a few election timeouts to disturb the others */

struct suspect *suspects_of(const struct facts *f, size_t *count) {
    const struct history *h = f->history;
    const struct surges *surges = &f->service.surges;
    struct suspect *all = xcalloc((size_t)h->faults_count + surges->count + 1, sizeof *all), *end = all;
    for (uint32_t i = 0; i < h->faults_count; i++)
        if (h->faults[i].affected) *end++ = (struct suspect){h->faults[i].start_ns, h->faults[i].end_ns, i};
    for (uint32_t i = 0; i < surges->count; i++)
        *end++ = (struct suspect){surges->items[i].from_ns, surges->items[i].to_ns, .is_surge = true};
    *count = (size_t)(end - all);
    return all;
}

uint64_t under_way_ns(const struct facts *f) {
    const struct service_facts *s = &f->service;
    uint64_t *ns = xcalloc(s->requests_count + 1, sizeof *ns);
    size_t count = 0;
    for (size_t i = 0; i < s->requests_count; i++)
        if (s->requests[i].served) ns[count++] = s->requests[i].ended_ns - s->requests[i].sent_ns;
    qsort(ns, count, sizeof *ns, order_u64);
    uint64_t median_ns = ns[count / 2];
    free(ns);
    return 2 * median_ns;
}

struct match {
    enum onset onset;
    uint64_t distance_ns; /* from the suspect's start or end to the onset */
    bool stops;           /* it kills, pauses or cuts */
};

/* The trouble began between these two times. */
static struct match match_of(const struct suspect *s, uint64_t from_ns, uint64_t to_ns) {
    const struct match none = {ONSET_CALM, UINT64_MAX};
    if (s->from_ns > to_ns) return none;
    if (s->from_ns >= from_ns) return (struct match){ONSET_AT_START};
    if (s->to_ns > to_ns) return (struct match){ONSET_DURING, from_ns - s->from_ns};
    if (s->to_ns >= from_ns) return (struct match){ONSET_AT_END};
    return from_ns - s->to_ns <= AFTERMATH_NS ? (struct match){ONSET_AFTER_END, from_ns - s->to_ns} : none;
}

static bool is_nearer(struct match a, struct match b) {
    if (a.distance_ns != b.distance_ns) return a.distance_ns < b.distance_ns;
    return a.onset != b.onset ? a.onset < b.onset : a.stops > b.stops;
}

static bool is_in_effect(struct match m) {
    return m.onset == ONSET_AT_START || m.onset == ONSET_DURING;
}

/* The fault of the moment is the one whose start or end came last before the trouble. In a tie, a start beats an end,
 * and a fault that stops something beats one that only hinders it.
 *
 * Requests that are under way blur that moment in both directions. If a leader is killed at 5 s, its last answer may
 * arrive at 5.001 s, and the first request that it fails may have been sent at 4.998 s. */
static void find_nearest(const struct facts *f, struct diagnosis *d) {
    uint64_t blur_ns = under_way_ns(f), from_ns = diagnosis_began_ns(d);
    size_t count;
    struct suspect *all = suspects_of(f, &count);
    struct match best = {ONSET_CALM, UINT64_MAX};
    uint32_t in_effect = 0;
    for (const struct suspect *s = all; s < all + count; s++) {
        struct match m = match_of(s, from_ns - MIN(from_ns, blur_ns), d->noticed_ns + blur_ns);
        m.stops = !s->is_surge && f->scopes[s->fault].severity == SEVERITY_STOPS;
        in_effect += is_in_effect(m);
        if (m.onset == ONSET_CALM || !is_nearer(m, best)) continue;
        best = m;
        d->nearest = *s;
    }
    d->onset = (uint8_t)best.onset;
    d->others = in_effect - is_in_effect(best);
    free(all);
}

/* harrow tests the recovery after the last fault, but requests may have stopped working long before. That is so if a
 * probe failed, or if no request at all was served within the limit. Other failures of `recovers` have no last
 * success, since the clients may not even notice them. */
static void date_recovery(const struct service_facts *s, struct check_result *c) {
    bool is_probe = c->awaited == AWAITED_PROBE;
    uint64_t served_ns = c->served_ns;
    for (size_t i = 0; i < s->requests_count && !is_probe; i++) {
        const struct request *r = &s->requests[i];
        if (r->served && ns_to_seconds(r->ended_ns) <= ns_to_seconds(c->from_ns) + c->measured.limit)
            served_ns = MAX(served_ns, r->ended_ns);
    }

    if (is_probe) c->diagnosis = (struct diagnosis){TROUBLE_OUTAGE, served_ns, c->to_ns, c->from_ns};
    for (size_t i = 0; i < s->requests_count && s->requests[i].sent_ns < c->from_ns; i++) {
        const struct request *r = &s->requests[i];
        if (r->sent_ns < served_ns || (r->served && r->ended_ns <= c->from_ns)) continue;
        c->diagnosis = (struct diagnosis){TROUBLE_OUTAGE, served_ns, c->to_ns, r->sent_ns};
        return;
    }
}

/* The result's first operation is the last one that made progress, so the next of its kind made none. */
static void date_progress(const struct history *h, struct check_result *c) {
    uint32_t last = c->ops[0], next = last + 1;
    while (next < h->count &&
           (h->f[next] != h->f[last] || (c->awaited == AWAITED_CLIENT && h->process[next] != h->process[last])))
        next++;
    uint64_t noticed_ns = next < h->count ? h->invoke_ns[next] : c->from_ns;
    c->diagnosis = (struct diagnosis){TROUBLE_OUTAGE, c->from_ns, c->to_ns, noticed_ns};
}

/* The caveats must stay at the end of the reason. */
static void add_to_reason(struct check_result *c, const char *clause) {
    size_t size = strlen(c->detail), tail = c->caveats ? strlen(c->caveats) + strlen("; ") : 0;
    bool has_tail = tail && tail <= size && strcmp(c->detail + size - strlen(c->caveats), c->caveats) == 0;
    size_t head = has_tail ? size - tail : size;
    char *detail = xformat("%.*s; %s%s", (int)head, c->detail, clause, c->detail + head);
    free(c->detail);
    c->detail = detail;
}

void diagnose_failure(const struct facts *f, struct check_result *c) {
    bool has_wait = c->measured.unit && c->from_ns < c->to_ns && c->awaited != AWAITED_EQUAL_STATES;
    if (has_wait && builtin_of(c) == BUILTIN_RECOVERS) date_recovery(&f->service, c);
    if (has_wait && builtin_of(c) == BUILTIN_PROGRESS && c->ops_count) date_progress(f->history, c);
    struct diagnosis *d = &c->diagnosis;
    if (d->trouble != TROUBLE_OUTAGE && !d->misses) return;
    find_nearest(f, d);

    struct buffer clause = {};
    if (d->misses) {
        diagnosis_print_misses(d, (struct fault_names){f->history}, &clause);
    } else {
        buffer_printf(&clause, "the trouble began at about %.3f s, ", ns_to_seconds(diagnosis_began_ns(d)));
        diagnosis_print_onset(d, (struct fault_names){f->history}, &clause);
    }
    add_to_reason(c, buffer_text(&clause));
    buffer_free(&clause);
}
