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
