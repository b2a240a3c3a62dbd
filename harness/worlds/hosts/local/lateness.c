/* Records the windows of time in which harrow itself was late: a timer fired late, the switch forwarded a frame late,
 * or the kernel dropped frames. Also records windows in which a node waited for a processor. The judge does not count
 * these windows against the system under test. */
#include "harness/worlds/hosts/local/local_internal.h"

#include <jansson.h>

static_assert(LATE_WINDOW_NS == SWITCH_WINDOW_NS, "the switch and the history count in the same windows");

/* A window is recorded again only if its lateness has grown. */
static void record_late_window(struct local *l, uint64_t number, uint64_t late_ns, uint64_t dropped) {
    struct recorded_window *noted = &l->recorded_window[number % RECORDED_WINDOWS_MAX];
    if (noted->number == number + 1 && late_ns <= noted->worst_ns) return;
    if (noted->number != number + 1) l->world->late_windows++;
    *noted = (struct recorded_window){number + 1, late_ns};
    record_sample(l, number * LATE_WINDOW_NS, SAMPLE_LATE, NODE_NONE,
                  json_pack("{s:I, s:I}", "late_ns", (json_int_t)late_ns, "dropped", (json_int_t)dropped));
}

void local_mark_late(struct host *h, uint64_t from_ns, uint64_t to_ns, uint64_t late_ns, uint64_t dropped) {
    struct local *l = local_of(h);
    uint64_t first = from_ns / LATE_WINDOW_NS, last = to_ns / LATE_WINDOW_NS;
    if (late_ns > l->world->late_worst_ns) l->world->late_worst_ns = late_ns;
    if (last - first >= RECORDED_WINDOWS_MAX) first = last - RECORDED_WINDOWS_MAX + 1;
    for (uint64_t number = first; number <= last; number++) record_late_window(l, number, late_ns, dropped);
}

/* Records windows as starved if a node's thread waited for a processor for over LATE_NS per window on average. Linux
 * reports a wait only when it ends, so a long wait also marks windows before the last check. */
static void record_starvation(struct local *l, uint64_t last_ns, uint64_t now_ns) {
    struct starvation s = starvation_measure(l);
    if (s.waited_ns <= (now_ns - last_ns) / (LATE_WINDOW_NS / LATE_NS)) return;
    uint64_t from_ns = s.waited_ns < now_ns - last_ns ? last_ns : s.waited_ns < now_ns ? now_ns - s.waited_ns : 0;
    if (l->starved_next < from_ns / LATE_WINDOW_NS) l->starved_next = from_ns / LATE_WINDOW_NS;
    for (; l->starved_next <= now_ns / LATE_WINDOW_NS; l->starved_next++, l->world->starved_windows++)
        record_sample(l, l->starved_next * LATE_WINDOW_NS, SAMPLE_LATE, s.node,
                      json_pack("{s:I, s:i}", "late_ns", (json_int_t)s.waited_ns, "dropped", 0));
}

static void record_switch_lateness(struct local *l) {
    struct late_window windows[16];
    uint64_t switch_age_ns = l->start_ns - l->switch_start_ns;
    uint32_t count;
    while ((count = switch_late(l->net_switch, windows, 16)) > 0) {
        for (uint32_t i = 0; i < count; i++) {
            const struct late_window *w = &windows[i];
            if (w->start_ns < switch_age_ns) continue;
            if (w->latest_ns > l->world->late_worst_ns) l->world->late_worst_ns = w->latest_ns;
            record_late_window(l, (w->start_ns - switch_age_ns) / LATE_WINDOW_NS, w->latest_ns, w->kernel_dropped);
        }
    }
}

void lateness_poll(struct local *l, uint64_t now_ns) {
    if (now_ns < l->late_asked_ns + 2 * LATE_WINDOW_NS) return;
    record_starvation(l, l->late_asked_ns, now_ns);
    record_switch_lateness(l);
    local_poll_nodes(l);
    l->late_asked_ns = now_ns;
}
