/* Excuses violations that a slow machine caused. A world in real time records the windows of 0.1 s in which harrow was
 * late or a node waited for a processor. A time limit counts as violated only if it is also violated on a clock that
 * stops during those windows. */
#include "harness/run/judge/judge.h"

#include <stdlib.h>

#include "base/clock.h"

struct lateness find_late_windows(const struct history *h) {
    struct lateness l = {.cause = "harrow itself was late"};
    bool late = false, starved = false;
    size_t capacity = 0;
    for (size_t sample = 0; sample < h->samples_count; sample++) {
        const struct sample *s = &h->samples[sample];
        if (s->kind != SAMPLE_LATE) continue;
        late |= s->node == NODE_NONE;
        starved |= s->node != NODE_NONE; /* s->node waited for a processor */
        ARRAY_ROOM(l.start_ns, l.count, capacity);
        l.start_ns[l.count++] = s->time_ns;
    }
    if (starved)
        l.cause = late ? "harrow itself was late or nodes waited for a processor" : "nodes waited for a processor";
    if (l.count) qsort(l.start_ns, l.count, sizeof *l.start_ns, order_u64);
    size_t kept = 0; /* a window is recorded again when its delay grows */
    for (size_t i = 0; i < l.count; i++)
        if (i == 0 || l.start_ns[i] != l.start_ns[i - 1]) l.start_ns[kept++] = l.start_ns[i];
    l.count = kept;
    return l;
}

void lateness_free(struct lateness *l) {
    free(l->start_ns);
    *l = (struct lateness){0};
}

/* Returns the total length of the late windows before time_ns. */
static uint64_t lateness_before(const struct lateness *l, uint64_t time_ns) {
    size_t windows = first_at_or_after(l->start_ns, l->count, time_ns);
    if (windows == 0) return 0;
    uint64_t in_last_ns = time_ns - l->start_ns[windows - 1];
    return (windows - 1) * LATE_WINDOW_NS + (in_last_ns < LATE_WINDOW_NS ? in_last_ns : LATE_WINDOW_NS);
}

uint64_t lateness_between(const struct lateness *l, uint64_t from_ns, uint64_t to_ns) {
    return lateness_before(l, to_ns) - lateness_before(l, from_ns);
}

static uint64_t without_lateness_ns(const struct lateness *l, uint64_t time_ns) {
    return time_ns == UINT64_MAX ? time_ns : time_ns - lateness_before(l, time_ns);
}

static uint64_t *corrected_times(const struct lateness *l, const uint64_t *times, uint32_t count, struct arena *a) {
    uint64_t *out = arena_alloc(a, count * sizeof *out);
    for (uint32_t i = 0; i < count; i++) out[i] = without_lateness_ns(l, times[i]);
    return out;
}

/* Returns true if the check counts elections, entries or failures. A delay can cause such events, and subtracting the
 * late windows does not undo them. */
static bool counts_events(const struct scenario_check *k) {
    enum service_kind kind = k->service.kind;
    return k->kind == CHECK_SERVICE &&
           (kind == SERVICE_STABLE_LEADER || kind == SERVICE_LAG || kind == SERVICE_SUCCESS);
}

bool lateness_excuses(const struct lateness *l, struct service_record s, const struct scenario_check *k) {
    if (counts_events(k)) return l->count > 0;
    const struct history *h = s.history;
    struct history shifted = *h;
    struct check_result again;
    struct arena a = {0};
    shifted.intended_ns = corrected_times(l, h->intended_ns, h->count, &a);
    shifted.invoke_ns = corrected_times(l, h->invoke_ns, h->count, &a);
    shifted.complete_ns = corrected_times(l, h->complete_ns, h->count, &a);
    shifted.faults = arena_alloc(&a, h->faults_count * sizeof *h->faults);
    for (uint32_t i = 0; i < h->faults_count; i++) {
        shifted.faults[i] = h->faults[i];
        shifted.faults[i].start_ns = without_lateness_ns(l, h->faults[i].start_ns);
        shifted.faults[i].end_ns = without_lateness_ns(l, h->faults[i].end_ns);
    }
    shifted.samples = arena_alloc(&a, h->samples_count * sizeof *h->samples);
    for (uint32_t i = 0; i < h->samples_count; i++) {
        shifted.samples[i] = h->samples[i];
        shifted.samples[i].time_ns = without_lateness_ns(l, h->samples[i].time_ns);
    }
    struct request *requests = arena_alloc(&a, s.requests_count * sizeof *requests);
    for (size_t i = 0; i < s.requests_count; i++) {
        requests[i] = s.requests[i];
        requests[i].sent_ns = without_lateness_ns(l, requests[i].sent_ns);
        requests[i].ended_ns = without_lateness_ns(l, requests[i].ended_ns);
    }
    s.history = &shifted;
    s.requests = requests;
    s.end_ns = without_lateness_ns(l, s.end_ns);
    judge_timed_check(&s, k, &again);
    bool excused = again.verdict != VERDICT_INVALID;
    check_result_free(&again);
    arena_free(&a);
    return excused;
}

struct check_result lateness_check(const struct world *w) {
    struct check_result out =
        check_result_new("lateness", VERDICT_VALID, "harrow was %slate", w->late_windows ? "" : "never ");
    if (w->late_windows)
        detail_append(&out, " in %lu window%s of 0.1 s, by up to %.0f ms", w->late_windows, plural(w->late_windows),
                      (double)w->late_worst_ns / 1e6);
    if (w->starved_windows)
        detail_append(&out, "; this machine was overloaded, and nodes waited for a processor in %lu window%s of 0.1 s",
                      w->starved_windows, plural(w->starved_windows));
    return out;
}
