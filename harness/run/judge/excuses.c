/* Excuses violations of time limits that the system did not cause.
 *
 * A slow machine: a world in real time records the windows of 0.1 s in which harrow was late or a node waited for a
 * processor. A limit counts as violated only if it is also violated on a clock that stops during those windows.
 * In simulated time, such windows are those in which harrow may have delayed a thread. */
#include "harness/run/judge/judge.h"

#include "base/clock.h"
#include "history/figures/figures.h"

struct lateness find_late_windows(const struct runner *r) {
    const struct history *h = r->history;
    struct lateness l = {.cause = "harrow itself was late", .cure = "use a less busy machine"};
    if (!r->world->real_time)
        l = (struct lateness){.cause = "harrow delayed a thread that never waited", .cure = "use --world local"};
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

static uint64_t without_lateness_ns(const struct lateness *l, uint64_t time_ns) {
    return time_ns == UINT64_MAX ? time_ns : time_ns - lateness_between(l, 0, time_ns);
}

static uint64_t *corrected_times(const struct lateness *l, const uint64_t *times, uint32_t count, struct arena *a) {
    uint64_t *out = arena_alloc(a, count * sizeof *out);
    for (uint32_t i = 0; i < count; i++) out[i] = without_lateness_ns(l, times[i]);
    return out;
}

static struct unsent_requests *corrected_unsent(const struct lateness *l, const struct history *h, struct arena *a) {
    struct unsent_requests *out = arena_alloc(a, h->unsent_count * sizeof *out);
    for (uint32_t i = 0; i < h->unsent_count; i++) {
        const struct unsent_requests *u = &h->unsent[i];
        out[i] = *u;
        out[i].first_ns = without_lateness_ns(l, u->first_ns);
        out[i].last_ns = without_lateness_ns(l, u->last_ns);
        out[i].waited_ns -= lateness_between(l, u->first_ns, u->first_ns + u->waited_ns);
        if (u->waited_ns && !out[i].waited_ns) out[i].waited_ns = 1; /* 0 would mean that it was not dropped */
    }
    return out;
}

/* Returns true if the check counts elections, entries or failures. A delay can cause such events, and subtracting the
 * late windows does not undo them. */
static bool counts_events(const struct scenario_check *k) {
    enum service_kind kind = k->service.kind;
    return k->kind == CHECK_SERVICE &&
           (kind == SERVICE_STABLE_LEADER || kind == SERVICE_LAG || kind == SERVICE_SUCCESS);
}

/* Whether the timed check would pass if the clock stopped during the late windows. */
static bool lateness_excuses(const struct lateness *l, struct service_record s, const struct scenario_check *k) {
    if (counts_events(k)) return l->count > 0;
    const struct history *h = s.history;
    struct history shifted = *h;
    struct check_result again;
    struct arena a = {0};
    shifted.intended_ns = corrected_times(l, h->intended_ns, h->count, &a);
    shifted.invoke_ns = corrected_times(l, h->invoke_ns, h->count, &a);
    shifted.complete_ns = corrected_times(l, h->complete_ns, h->count, &a);
    shifted.unsent = corrected_unsent(l, h, &a);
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
    struct scenario_check moved = *k;
    moved.service.from_ns = without_lateness_ns(l, k->service.from_ns);
    moved.service.to_ns = without_lateness_ns(l, k->service.to_ns);
    judge_timed_check(&s, &moved, &again);
    bool excused = again.verdict != VERDICT_INVALID;
    check_result_free(&again);
    arena_free(&a);
    return excused;
}

struct check_result lateness_check(const struct world *w) {
    struct check_result out =
        check_result_new("lateness", VERDICT_VALID, "harrow was %slate", w->caveats.late_windows ? "" : "never ");
    if (w->caveats.late_windows)
        detail_append(&out, " in %lu window%s of 0.1 s, by up to %.0f ms", w->caveats.late_windows,
                      plural(w->caveats.late_windows), (double)w->caveats.late_worst_ns / 1e6);
    if (w->caveats.starved_windows)
        detail_append(&out, "; this machine was overloaded, and nodes waited for a processor in %lu window%s of 0.1 s",
                      w->caveats.starved_windows, plural(w->caveats.starved_windows));
    return out;
}

/* The first operations wait for the cluster to start, and in a short run they decide a quantile. */
static bool start_caused_delay(const struct runner *r, const struct scenario_check *k) {
    const struct history *h = r->history;
    struct service_record record = service_record_of(r);
    uint64_t served_ns = UINT64_MAX, end_ns = 0;
    bool was_ever_fast = false;
    for (uint32_t op = 0; op < h->count; op++) {
        if (h->status[op] != OP_OK || h->extra[op]) continue;
        if (h->complete_ns[op] < served_ns) served_ns = h->complete_ns[op];
        was_ever_fast |= h->complete_ns[op] - h->invoke_ns[op] <= k->service.limit_ns;
    }
    if (k->kind != CHECK_SERVICE || k->service.kind != SERVICE_LATENCY || k->service.when != WHEN_ALWAYS ||
        !was_ever_fast)
        return false;
    for (uint32_t op = 0; op < h->count && h->invoke_ns[op] < served_ns; op++)
        if (h->complete_ns[op] > end_ns && h->complete_ns[op] <= served_ns + record.retry_ns)
            end_ns = h->complete_ns[op];
    if (end_ns <= history_start_ns(h, r->main_end_ns)) return false; /* the check has left them out */
    struct lateness start = {.count = end_ns / LATE_WINDOW_NS + 1};
    start.start_ns = xmalloc(start.count * sizeof *start.start_ns);
    for (size_t i = 0; i < start.count; i++) start.start_ns[i] = i * LATE_WINDOW_NS;
    bool excused = lateness_excuses(&start, record, k);
    free(start.start_ns);
    return excused;
}

void excuse_timed_check(const struct runner *r, const struct scenario_check *k, const struct lateness *late,
                        struct check_result *out) {
    if (late->count && lateness_excuses(late, service_record_of(r), k))
        downgrade_to_unknown(out,
                             "%s in %zu windows of 0.1 s, and the limit would have been met without those delays; %s, "
                             "fewer nodes or a lower rate",
                             late->cause, late->count, late->cure);
    else if (start_caused_delay(r, k))
        downgrade_to_unknown(out,
                             "only operations that waited for the cluster to start were too slow; set a longer --time");
}

/* Returns the node whose processor worked longest between two readings. */
static uint8_t busiest_node(const struct world_counters *from, const struct world_counters *to, uint64_t *busy_ns) {
    uint8_t busiest = 0;
    *busy_ns = 0;
    for (uint8_t i = 0; i < NODES_MAX; i++) {
        if (to->node[i].busy_ns - from->node[i].busy_ns <= *busy_ns) continue;
        *busy_ns = to->node[i].busy_ns - from->node[i].busy_ns;
        busiest = i;
    }
    return busiest;
}

uint8_t overloaded_after_faults(const struct runner *r) {
    struct world_counters main_end = r->seen.counters, now;
    uint64_t busy_ns;
    for (size_t i = 0; i < NODES_MAX; i++) main_end.node[i].busy_ns += r->seen.counted_before.node[i].busy_ns;
    r->world->ops->counters(r->world, &now);
    uint8_t node = busiest_node(&main_end, &now, &busy_ns);
    return busy_ns > (world_now_ns(r->world) - r->main_end_ns) / 2 ? node : NODE_NONE;
}

void overload_note(const struct runner *r, struct check_result *load) {
    uint64_t busy_ns, from_ns = r->options->warmup_ns;
    uint8_t node = busiest_node(&(struct world_counters){0}, &r->seen.counters, &busy_ns);
    if (busy_ns && r->main_end_ns > from_ns)
        detail_append(load, "; n%u had the busiest processor, at %.0f %%", node + 1u,
                      100.0 * (double)busy_ns / (double)(r->main_end_ns - from_ns));
    uint64_t unsent = latency_unsent(r->history, r->main_end_ns);
    if (unsent) detail_append(load, "; the clients were too busy to start %lu more", unsent);
}
