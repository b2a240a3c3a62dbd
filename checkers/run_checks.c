/* Checks about the run as such: was the system available, was there enough load, did the faults do anything. */
#include "checkers/explanations/explanations.h"

#include "base/clock.h"
#include "checkers/lease_limits.h"

struct availability {
    const struct history *h;
    struct memory memory;
    uint64_t within_ns, end_ns;
    uint64_t *ok_ns;                 /* ends of ok operations, ascending, then UINT64_MAX */
    uint32_t ok_count, count;        /* without extra reads */
    uint64_t *invoke_ns;             /* of all operations, then UINT64_MAX */
    uint64_t *start_ns, *end_ns_of;  /* of the faults, ascending, each then UINT64_MAX */
    uint32_t judged, late, late_max; /* moments; of these those without an answer in time: so many may be */
    uint64_t endless_ns;             /* the first attempt of a late wait that no success ended, or UINT64_MAX */
};

static uint64_t next_time(const uint64_t *times, uint32_t count, uint64_t t) {
    return times[first_at_or_after(times, count, t)];
}

static void availability_start(struct availability *a) {
    const struct history *h = a->h;
    a->ok_ns = memory_take(&a->memory, h->count, sizeof *a->ok_ns);
    a->invoke_ns = memory_take(&a->memory, h->count, sizeof *a->invoke_ns);
    a->start_ns = memory_take(&a->memory, h->faults_count, sizeof *a->start_ns);
    a->end_ns_of = memory_take(&a->memory, h->faults_count, sizeof *a->end_ns_of);
    for (uint32_t op = 0; op < h->count; op++) {
        if (h->extra[op]) continue;
        a->invoke_ns[a->count++] = h->invoke_ns[op];
        if (h->status[op] == OP_OK) a->ok_ns[a->ok_count++] = h->complete_ns[op];
    }
    for (uint32_t i = 0; i < h->faults_count; i++) {
        a->start_ns[i] = h->faults[i].start_ns;
        a->end_ns_of[i] = h->faults[i].end_ns;
    }
    qsort(a->ok_ns, a->ok_count, sizeof *a->ok_ns, order_u64);
    qsort(a->start_ns, h->faults_count, sizeof *a->start_ns, order_u64);
    qsort(a->end_ns_of, h->faults_count, sizeof *a->end_ns_of, order_u64);
    a->ok_ns[a->ok_count] = a->invoke_ns[a->count] = UINT64_MAX;
    a->start_ns[h->faults_count] = a->end_ns_of[h->faults_count] = UINT64_MAX;
}

/* From a moment on: when was it first tried, when did it first succeed? Time without an attempt counts for nobody. */
static bool answered_in_time(struct availability *a, uint64_t from_ns, uint64_t *tried_ns, uint64_t *ok_ns) {
    *tried_ns = next_time(a->invoke_ns, a->count, from_ns);
    *ok_ns = next_time(a->ok_ns, a->ok_count, from_ns);
    uint64_t due_ns = time_after(*tried_ns, a->within_ns);
    if (due_ns > a->end_ns && *ok_ns > a->end_ns) return true; /* the run ended first: not judged */
    a->judged++;
    if (*ok_ns == UINT64_MAX && *tried_ns < a->endless_ns) a->endless_ns = *tried_ns;
    return *ok_ns <= due_ns;
}

static void report_silence(const struct availability *a, uint64_t from_ns, uint64_t tried_ns, uint64_t ok_ns,
                           const char *what, struct check_result *out) {
    struct phrase waited =
        ok_ns == UINT64_MAX ? show("never again") : show("the first took %s", show_duration(ok_ns - tried_ns).text);
    result_set(out, VERDICT_INVALID, "%s at %s: no operation succeeded within %s of the first attempt (%s)", what,
               show_duration(from_ns).text, show_duration(a->within_ns).text, waited.text);
    result_period(out, from_ns, ok_ns < a->end_ns ? ok_ns : a->end_ns);
}

/* The start of the run, and each moment at which no fault was left. A new fault that begins before the time is up, and
 * before an answer, leaves the moment unjudged. */
static bool available_after_faults(struct availability *a, struct check_result *out) {
    uint32_t faults = a->h->faults_count, started = 0;
    for (uint32_t ended = 0; ended <= faults; ended++) {
        uint64_t from_ns = ended ? a->end_ns_of[ended - 1] : 0, tried_ns, ok_ns;
        if (from_ns >= a->end_ns) break;
        while (started < faults && a->start_ns[started] < from_ns) started++;
        if (started > ended || (ended < faults && a->end_ns_of[ended] == from_ns)) continue;
        uint64_t next_fault_ns = next_time(a->start_ns, faults, from_ns);
        uint64_t due_ns = time_after(next_time(a->invoke_ns, a->count, from_ns), a->within_ns);
        if (next_fault_ns <= due_ns && next_time(a->ok_ns, a->ok_count, from_ns) > next_fault_ns) continue;
        if (answered_in_time(a, from_ns, &tried_ns, &ok_ns) || ++a->late <= a->late_max) continue;
        report_silence(a, from_ns, tried_ns, ok_ns, ended ? "after the last fault ended" : "from the start", out);
        return false;
    }
    return true;
}

static bool available_throughout(struct availability *a, struct check_result *out) {
    a->late = 0; /* each wait after a fault is one of these, too */
    for (uint32_t i = 0; i <= a->ok_count; i++) {
        uint64_t from_ns = i ? time_after(a->ok_ns[i - 1], 1) : 0, tried_ns, ok_ns;
        if (from_ns > a->end_ns || answered_in_time(a, from_ns, &tried_ns, &ok_ns) || ++a->late <= a->late_max)
            continue;
        report_silence(a, from_ns, tried_ns, ok_ns, "during the run", out);
        return false;
    }
    return true;
}

/* Only an outage that ends is an allowed miss. But a miss has no limit, so an outage at the end of the run is a
 * violation only if the clients tried for most of the run, and for longer than all allowed waits together. */
static bool outages_ended(const struct availability *a, struct check_result *out) {
    if (a->endless_ns == UINT64_MAX) return true;
    uint64_t tried_for_ns = a->invoke_ns[a->count - 1] - a->endless_ns;
    bool certain = tried_for_ns > a->end_ns / 2 && tried_for_ns / ((uint64_t)a->late_max + 1) > a->within_ns;
    result_set(out, certain ? VERDICT_INVALID : VERDICT_UNKNOWN,
               "no operation succeeded from %s on, although clients tried for %s; %s",
               show_duration(a->endless_ns).text, show_duration(tried_for_ns).text,
               certain ? "`misses` allows only outages that end"
                       : "the run ended too soon to tell whether service resumes");
    result_period(out, a->endless_ns, a->end_ns);
    if (!certain) out->reason = "the run ended during an outage";
    return false;
}

void check_available(const struct history *h, uint64_t within_ns, bool during, uint32_t misses, uint64_t end_ns,
                     struct check_result *out) {
    result_start(out, "available");
    if (!history_trusted(h, out)) return;
    struct availability a = {
        .h = h, .within_ns = within_ns, .late_max = misses, .end_ns = end_ns, .endless_ns = UINT64_MAX};
    availability_start(&a);
    bool available = available_after_faults(&a, out) && (!during || available_throughout(&a, out));
    available = available && outages_ended(&a, out);
    if (available) result_judged(out, a.judged, "waits for service");
    if (available && a.judged == 0)
        result_caveat(out, "each period had no operations, or a new fault or the end of the run came too early");
    if (available && during) {
        result_set(out, VERDICT_VALID, "%u of %u operations succeeded; %u gap%s in service longer than %s", a.ok_count,
                   a.count, a.late, plural(a.late), show_duration(within_ns).text);
    } else if (available) {
        result_set(out, VERDICT_VALID, "%u of %u operations succeeded; service resumed in time %u of %u time%s",
                   a.ok_count, a.count, a.judged - a.late, a.judged, plural(a.judged));
    }
    result_require_evidence(out);
    memory_free(&a.memory);
}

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
