/*
 * Measures how late the switch sends frames. A delayed frame is due at its scheduled time, and any other frame is due
 * when the kernel receives it. A run on an overloaded machine thus shows late windows.
 */
#include "nemesis/switch/internal.h"

#include "base/clock.h"

#define LATE_WINDOWS_MAX 36000u         /* keeps an hour of windows until switch_late collects them; drops the rest */
#define WINDOWS_PER_LATE_FRAME_MAX 600u /* one late release marks at most this many windows */

/* Finds or adds the late window that starts at start_ns. Returns NULL if there are too many. */
static struct late_window *find_or_add_window(struct net_switch *s, uint64_t start_ns) {
    uint32_t at = s->late_count;
    while (at > 0 && s->late[at - 1].start_ns > start_ns) at--;
    if (at > 0 && s->late[at - 1].start_ns == start_ns) return &s->late[at - 1];
    if (s->late_count == LATE_WINDOWS_MAX) return nullptr;
    ARRAY_ROOM(s->late, s->late_count, s->late_capacity);
    memmove(&s->late[at + 1], &s->late[at], (s->late_count++ - at) * sizeof *s->late);
    s->late[at] = (struct late_window){.start_ns = start_ns};
    return &s->late[at];
}

static uint64_t window_start(const struct net_switch *s, uint64_t time_ns) {
    uint64_t since_ns = time_ns > s->options.start_ns ? time_ns - s->options.start_ns : 0;
    return since_ns - since_ns % SWITCH_WINDOW_NS;
}

void lateness_record_frame(struct net_switch *s, bool delayed, uint64_t due_ns) {
    uint64_t late_ns = s->now_ns > due_ns ? s->now_ns - due_ns : 0;
    if (delayed) histogram_add(&s->delayed, late_ns);
    if (late_ns <= s->options.late_ns) return;
    uint64_t last_ns = window_start(s, s->now_ns), start_ns = window_start(s, due_ns);
    uint64_t spread_ns = WINDOWS_PER_LATE_FRAME_MAX * SWITCH_WINDOW_NS;
    if (last_ns - start_ns > spread_ns) start_ns = last_ns - spread_ns;
    for (; start_ns <= last_ns; start_ns += SWITCH_WINDOW_NS) {
        struct late_window *w = find_or_add_window(s, start_ns);
        if (w && w->latest_ns < late_ns) w->latest_ns = late_ns;
    }
}

void switch_mark_late(struct net_switch *s, uint64_t since_ns) {
    switch_lock(s);
    lateness_record_frame(s, false, since_ns);
    switch_unlock(s);
}

void lateness_open_window(struct net_switch *s) {
    if (!s->window_open) s->window_ends_ns = s->options.start_ns + window_start(s, s->now_ns) + SWITCH_WINDOW_NS;
    s->window_open = true;
}

void lateness_close_window(struct net_switch *s) {
    uint64_t dropped = s->overflowed - s->overflowed_seen;
    s->overflowed_seen = s->overflowed;
    for (uint32_t i = 0; i < s->options.endpoints; i++) {
        struct port *port = &s->ports[i];
        struct pcap_stat stat;
        if (!port->handle || pcap_stats(port->handle, &stat)) continue;
        dropped += stat.ps_drop - port->dropped_seen;
        s->kernel_dropped += stat.ps_drop - port->dropped_seen;
        port->dropped_seen = stat.ps_drop;
    }
    uint64_t end_ns = s->window_ends_ns;
    struct late_window *w = dropped ? find_or_add_window(s, window_start(s, end_ns - SWITCH_WINDOW_NS)) : nullptr;
    if (w) w->kernel_dropped += dropped;
    s->window_open = false;
}

uint32_t switch_late(struct net_switch *s, struct late_window *out, uint32_t max) {
    switch_lock(s);
    if (s->window_open) lateness_close_window(s);
    uint32_t count = s->late_count < max ? s->late_count : max;
    if (count) memcpy(out, s->late, count * sizeof *out);
    s->late_count -= count;
    if (count) memmove(s->late, s->late + count, s->late_count * sizeof *s->late);
    switch_unlock(s);
    return count;
}

void switch_lateness(struct net_switch *s, struct switch_lateness *out) {
    switch_lock(s);
    if (s->window_open) lateness_close_window(s);
    *out = (struct switch_lateness){.frames = s->frames,
                                    .released = s->delayed.count,
                                    .p50_ns = histogram_quantile(&s->delayed, 500),
                                    .p99_ns = histogram_quantile(&s->delayed, 990),
                                    .max_ns = s->delayed.max,
                                    .kernel_dropped = s->kernel_dropped + s->overflowed,
                                    .inject_failed = s->inject_failed,
                                    .tunnel_dropped = s->tunnel_dropped,
                                    .realtime = atomic_load(&s->realtime)};
    clockid_t clock;
    if (pthread_getcpuclockid(s->thread, &clock) == 0) out->cpu_ns = clock_ns(clock);
    switch_unlock(s);
}
