/* Computes the metrics that depend on when an answer is late: availability, outages, the requests that were served in
 * time, and the recovery from a surge. threshold.c says why it does so for several thresholds. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "history/figures/figures.h"

#define AFTER_INSTANT_NS NS_PER_S
#define RECOVERY_WINDOW_NS NS_PER_S
#define RECOVERY_REQUESTS_MIN 10u /* in a window; fewer may be lucky */
#define RECOVERED_PERCENT 90u
#define RELAPSE_PERCENT 50u /* well below that, so that a few unlucky requests undo no recovery */

struct work {
    const struct measure_input *in;
    const struct due_operations *due;
    struct long_waits waits;
    uint32_t *kind_of_fault; /* an index of measured.fault_kinds, or MEASURE_FAULT_KINDS_MAX */
};

static double milliseconds(uint64_t ns) {
    return (double)ns / (double)NS_PER_MS;
}

static size_t first_due_from(const struct due_operations *d, uint64_t from_ns) {
    BISECT(size_t, at, 0, d->count, d->ops[at].due_ns < from_ns);
    return at;
}

static bool is_in_time(const struct due_operation *r, uint64_t late_after_ns) {
    return r->answered && r->latency_ns <= late_after_ns;
}

/*| @term served_in_time [checks/metrics]
 *| The percentage of the due requests that were answered within `late_after` of when they were due. A request that
 *| failed or was never sent counts against it, unless the main phase ended before it had waited that long for a client.
 *| `region_served_in_time` is the same for the requests of one region.
 *| @alias region_served_in_time */

double served_percent(struct served s) {
    return s.due ? 100 * (double)s.in_time / (double)s.due : NAN;
}

/*| @term availability [checks/metrics]
 *| The percentage of the time without an `outage`, for all clients together. It refers to the time from the start of
 *| the first wait to the end of the last, since nobody tested the system outside it.
 *| @alias downtime */

/*| @term region_availability [checks/metrics]
 *| The `availability` for the clients of one region. It is never above that for all clients. */

/*| @term longest_outage [checks/metrics]
 *| The length of the longest `outage` in ms, or 0 if there was none. */

static struct service_received service_of(const struct work *w, uint32_t region, uint64_t late_after_ns,
                                          struct served served) {
    size_t count;
    struct long_wait *outages = outages_among(&w->waits, region, late_after_ns, &count);
    uint64_t down_ns = 0, longest_ns = 0, tested_ns = span_length_ns(w->waits.tested);
    for (size_t i = 0; i < count; i++) {
        down_ns += span_length_ns(outages[i].when);
        longest_ns = MAX(longest_ns, span_length_ns(outages[i].when));
    }
    free(outages);

    assert(down_ns <= tested_ns);
    bool has_requests = served.due || (region == LATENCY_ALL ? tested_ns : w->waits.regions >> region & 1);
    if (!has_requests) return (struct service_received){NAN, NAN, NAN};
    return (struct service_received){.availability = down_ns ? 100 - 100 * (double)down_ns / (double)tested_ns : 100,
                                     .served_in_time = served_percent(served),
                                     .outage_ms = milliseconds(longest_ns)};
}

static void measure_regions(const struct work *w, uint32_t regions_count, struct service_level *level) {
    struct served all = {}, by_region[MEASURE_REGIONS_MAX] = {};
    for (const struct due_operation *r = w->due->ops; r < w->due->ops + w->due->count; r++)
        served_count(&by_region[r->region], w->in, r, level->late_after_ns);
    for (uint32_t i = 0; i < MEASURE_REGIONS_MAX; i++) {
        all = (struct served){all.due + by_region[i].due, all.in_time + by_region[i].in_time};
        if (i < regions_count) level->regions[i] = service_of(w, i, level->late_after_ns, by_region[i]);
    }
    level->all = service_of(w, LATENCY_ALL, level->late_after_ns, all);
}

struct span measured_span_of_fault(const struct fault_record *f, uint64_t main_ns) {
    return (struct span){f->start_ns, MIN(fault_is_instant(f) ? f->start_ns + AFTER_INSTANT_NS : f->end_ns, main_ns)};
}

static void list_fault_kinds(struct work *w, struct measured *out) {
    const struct history *h = w->in->history;
    w->kind_of_fault = xmalloc((h->faults_count + (size_t)1) * sizeof *w->kind_of_fault);
    for (uint32_t i = 0; i < h->faults_count; i++) {
        char name[MEASURE_NAME_BYTES];
        snprintf(name, sizeof name, "%s", history_text(h, h->faults[i].name));
        struct span when = measured_span_of_fault(&w->in->history->faults[i], w->in->main_ns);
        uint32_t kind = when.end_ns > MAX(when.start_ns, w->in->warmup_ns) ? 0 : MEASURE_FAULT_KINDS_MAX;
        while (kind < out->fault_kinds_count && strcmp(out->fault_kinds[kind], name) != 0) kind++;
        if (kind == out->fault_kinds_count && kind < MEASURE_FAULT_KINDS_MAX)
            snprintf(out->fault_kinds[out->fault_kinds_count++], MEASURE_NAME_BYTES, "%s", name);
        w->kind_of_fault[i] = kind;
    }
}

/*| @term fault_served_in_time [checks/metrics]
 *| `served_in_time` for the requests that were due during the faults of one kind. A fault of under 10 ms counts for
 *| 1 s. A run has this metric for its first 32 kinds of fault. */

static void measure_served_in_faults(const struct work *w, uint32_t kind, struct service_level *level) {
    struct served served = {};
    size_t at = 0; /* it never goes back, since faults may overlap */
    for (uint32_t i = 0; i < w->in->history->faults_count; i++) {
        if (w->kind_of_fault[i] != kind) continue;
        struct span when = measured_span_of_fault(&w->in->history->faults[i], w->in->main_ns);
        size_t first = first_due_from(w->due, when.start_ns), end = first_due_from(w->due, when.end_ns);
        for (at = MAX(at, first); at < end; at++) served_count(&served, w->in, &w->due->ops[at], level->late_after_ns);
    }
    level->faults[kind].served_in_time = served_percent(served);
}

/*| @term fault_outage [checks/metrics]
 *| The longest `outage` during or after the faults of one kind, in ms. An outage counts for a fault if an answer was
 *| late during the fault, or after it and before the next fault began. So it includes an outage that the healing
 *| causes. */

static void measure_outages_in_faults(const struct work *w, struct service_level *level) {
    const struct history *h = w->in->history;
    size_t count;
    struct long_wait *outages = outages_among(&w->waits, LATENCY_ALL, level->late_after_ns, &count);
    for (uint32_t i = 0; i < h->faults_count; i++) {
        if (w->kind_of_fault[i] == MEASURE_FAULT_KINDS_MAX) continue;
        const struct fault_record *f = &h->faults[i];
        BISECT(uint32_t, next, i + 1, h->faults_count, h->faults[next].start_ns < MAX(f->end_ns, f->start_ns + 1));
        uint64_t until_ns = next < h->faults_count ? h->faults[next].start_ns : UINT64_MAX;

        double *longest_ms = &level->faults[w->kind_of_fault[i]].outage_ms;
        BISECT(size_t, at, 0, count, outages[at].when.end_ns <= f->start_ns);
        for (; at < count && outages[at].when.start_ns + level->late_after_ns < until_ns; at++)
            *longest_ms = fmax(*longest_ms, milliseconds(span_length_ns(outages[at].when)));
    }
    free(outages);
}

/*| @term surge_recovery [checks/metrics]
 *| The time from the end of a surge until requests are served in time again, in ms. With several surges, it is the
 *| longest.
 *|
 *| It ends when the first request is due that is served in time, like 90 % of the requests in the second from then.
 *| That second is extended to at least ten requests. The recovery must last: no later whole second may fall below 50 %.
 *| harrow looks until the next fault or surge begins, or the main phase ends. Without a recovery by then,
 *| the value is the time until then, and is marked `+`. */

static uint64_t recovered_ns(const struct due_operations *d, struct span calm, uint64_t late_after_ns) {
    const struct due_operation *first = d->ops + first_due_from(d, calm.start_ns), *next = first,
                               *end = d->ops + first_due_from(d, calm.end_ns);
    struct served window = {}; /* from `first` to `next` */
    uint64_t at_ns = MEASURE_NEVER;
    for (; first < end; first++) {
        for (; next < end && (window.due < RECOVERY_REQUESTS_MIN || next->due_ns < first->due_ns + RECOVERY_WINDOW_NS);
             next++) {
            window.due += next->count;
            window.in_time += is_in_time(next, late_after_ns);
        }
        if (window.due < RECOVERY_REQUESTS_MIN) break;
        if (is_in_time(first, late_after_ns) && 100 * window.in_time >= RECOVERED_PERCENT * window.due)
            at_ns = MIN(at_ns, first->due_ns);
        bool is_whole = next < end; /* the last requests may meet the next fault */
        if (is_whole && 100 * window.in_time < RELAPSE_PERCENT * window.due) at_ns = MEASURE_NEVER;
        window.due -= first->count;
        window.in_time -= is_in_time(first, late_after_ns);
    }
    return at_ns;
}

static void measure_surge_recovery(const struct work *w, struct service_level *level) {
    const struct measure_input *in = w->in;
    const struct history *h = in->history;
    level->surge_recovery_ms = NAN;
    for (uint32_t i = 0; i < in->surges_count; i++) {
        uint64_t next_ns = i + 1 < in->surges_count ? in->surges[i + 1].start_ns : UINT64_MAX;
        struct span calm = {in->surges[i].end_ns, MIN(next_ns, in->main_ns)};
        BISECT(uint32_t, fault, 0, h->faults_count, h->faults[fault].start_ns <= calm.start_ns);
        if (fault < h->faults_count) calm.end_ns = MIN(calm.end_ns, h->faults[fault].start_ns);
        if (calm.start_ns >= calm.end_ns) continue;
        uint64_t at_ns = recovered_ns(w->due, calm, level->late_after_ns);
        level->never_recovered |= at_ns == MEASURE_NEVER;
        level->surge_recovery_ms =
            fmax(level->surge_recovery_ms, milliseconds(MIN(at_ns, calm.end_ns) - calm.start_ns));
    }
}

void measure_service_levels(const struct measure_input *in, struct due_operations *due,
                            const struct failover *failovers, struct measured *out) {
    struct normal_duration normal = normal_duration_of(in, due);
    struct threshold own = threshold_of(in, normal);
    out->levels_count = own.source >= THRESHOLD_LIMIT ? 1 : THRESHOLD_STEPS;
    for (uint32_t i = 0; i < out->levels_count; i++)
        out->levels[i].late_after_ns = own.source >= THRESHOLD_LIMIT ? own.ns : threshold_step_ns(i);

    struct work w = {in, due, long_waits_find(in, due, failovers, normal.ns, out->levels[0].late_after_ns)};
    list_fault_kinds(&w, out);
    for (uint32_t i = 0; in->region_of_client && i < in->regions_count; i++)
        snprintf(out->regions[out->regions_count++].name, MEASURE_NAME_BYTES, "%s", in->region_names[i]);

    for (struct service_level *level = out->levels; level < out->levels + out->levels_count; level++) {
        measure_regions(&w, out->regions_count, level);
        for (uint32_t kind = 0; kind < out->fault_kinds_count; kind++) measure_served_in_faults(&w, kind, level);
        measure_outages_in_faults(&w, level);
        measure_surge_recovery(&w, level);
    }
    measure_blocks(in, due, failovers, &w.waits, normal, out);
    free(w.waits.items);
    free(w.kind_of_fault);
    measure_select_threshold(out, own);
}

bool measure_select_threshold(struct measured *m, struct threshold threshold) {
    for (uint32_t i = 0; i < m->levels_count; i++) {
        const struct service_level *level = &m->levels[i];
        if (level->late_after_ns != threshold.ns) continue;
        m->threshold = threshold;
        m->level = i;
        m->values[MEASURE_AVAILABILITY] = level->all.availability;
        m->values[MEASURE_SERVED] = level->all.served_in_time;
        m->values[MEASURE_OUTAGE] = level->all.outage_ms;
        m->values[MEASURE_SURGE_RECOVERY] = level->surge_recovery_ms;
        return true;
    }
    return false;
}
