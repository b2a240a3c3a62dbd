/*
 * Opens the switch's ports and runs its thread. libpcap runs in immediate mode with short slots, so that a ring holds
 * many frames. The thread takes the lock once per wakeup, not once per frame.
 *
 * Waking a thread costs more than forwarding a frame, especially from another processor. Two measures reduce that cost:
 *
 * - The thread normally has an ordinary policy with short time slices, so Linux wakes it on the sender's processor and
 *   runs it first. A real-time thread stays on its processor, so frames sent on other processors cost an interrupt.
 *   The thread is therefore real-time only while frames are delayed, because delayed frames must leave on time.
 * - After a frame, the thread spins for about as long as a wakeup takes, so that the next frame needs no wakeup. It
 *   yields between polls, and spins only if a processor is idle, so that nodes lose no time. It still sleeps regularly,
 *   which lets Linux move it closer to the senders.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/if_packet.h>
#include <sched.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/thread.h"
#include "nemesis/switch/internal.h"

#define SLICE_NS (100 * NS_PER_US)
#define NICE_VALUE (-10) /* gives the thread nine times a node's processor share, which does not starve the nodes */
#define SPIN_NS (50 * NS_PER_US)
#define SPIN_PERIOD_NS NS_PER_MS
#define FIFO_PRIORITY 10
#define REALTIME_HOLD_NS NS_PER_S /* how long the thread stays real-time after the last delayed frame */

#define RING_BYTES (8 << 20)
#define POLL_FRAMES_MAX 64
#define LATE_NS_DEFAULT (20 * NS_PER_MS)

enum { EVENT_TIMER = SWITCH_PORTS_MAX, EVENT_WAKE, EVENTS_MAX };

struct sched_params { /* struct sched_attr, which older headers lack */
    uint32_t size, policy;
    uint64_t flags;
    int32_t nice;
    uint32_t priority;
    uint64_t slice_ns, deadline_ns, period_ns;
};

static bool set_ordinary_policy(int32_t nice) {
    const struct sched_params a = {.size = sizeof a, .policy = SCHED_OTHER, .nice = nice, .slice_ns = SLICE_NS};
    return syscall(SYS_sched_setattr, 0, &a, 0) == 0;
}

static bool set_realtime_policy(void) {
    return sched_setscheduler(0, SCHED_FIFO, &(struct sched_param){.sched_priority = FIFO_PRIORITY}) == 0;
}

static void set_high_priority(void) {
    if (!set_ordinary_policy(NICE_VALUE)) (void)!set_ordinary_policy(0);
}

static void adapt_priority(struct net_switch *s) { /* adapts the priority to the traffic; needs the lock */
    if (s->queue.count) s->last_delayed_ns = s->now_ns;
    bool wants_realtime = s->last_delayed_ns && s->now_ns - s->last_delayed_ns < REALTIME_HOLD_NS;
    if (wants_realtime == s->wants_realtime) return;
    s->wants_realtime = wants_realtime;
    if (wants_realtime)
        (void)!set_realtime_policy();
    else
        set_high_priority();
}

/* /proc/loadavg counts the runnable threads of the whole machine, including this one. */
static bool any_processor_idle(const struct net_switch *s) {
    char text[64];
    ssize_t size = s->loadavg_fd < 0 ? -1 : pread(s->loadavg_fd, text, sizeof text - 1, 0);
    unsigned runnable;
    text[size > 0 ? size : 0] = '\0';
    return sscanf(text, "%*s %*s %*s %u", &runnable) == 1 && runnable <= s->processors;
}

/* Waits for events and returns their number. Call it without the lock. last_frame_ns is when the last frame arrived. */
static size_t wait_events(struct net_switch *s, uint64_t last_frame_ns, struct epoll_event events[EVENTS_MAX]) {
    bool spin = s->has_idle_processor && !s->wants_realtime; /* a real-time thread cannot yield to ordinary ones */
    uint64_t now_ns;
    while (spin && (now_ns = monotonic_ns()) - last_frame_ns < SPIN_NS && now_ns - s->spin_start_ns < SPIN_PERIOD_NS) {
        sched_yield();
        int count = epoll_wait(s->epoll, events, EVENTS_MAX, 0);
        if (count > 0) return (size_t)count;
    }
    int count = epoll_wait(s->epoll, events, EVENTS_MAX, -1);
    if ((now_ns = monotonic_ns()) - s->spin_start_ns >= SPIN_PERIOD_NS) {
        s->spin_start_ns = now_ns;
        s->has_idle_processor = any_processor_idle(s);
    }
    return count > 0 ? (size_t)count : 0;
}

uint64_t switch_read_clock(struct net_switch *s) {
    return s->now_ns = clock_ns(CLOCK_MONOTONIC);
}

static void read_clocks(struct net_switch *s) {
    uint64_t wall_ns = clock_ns(CLOCK_REALTIME);
    s->wall_offset_ns = wall_ns - switch_read_clock(s);
}

/* Sets `waiting`, which makes the switch's thread give up the lock. Otherwise a busy thread could starve the owner. */
void switch_lock(struct net_switch *s) {
    atomic_fetch_add(&s->waiting, 1);
    pthread_mutex_lock(&s->lock);
    read_clocks(s);
}

void switch_unlock(struct net_switch *s) {
    if (s->window_open || s->queue.count) eventfd_write(s->wake, 1);
    atomic_fetch_sub(&s->waiting, 1);
    pthread_cond_signal(&s->owner_done);
    pthread_mutex_unlock(&s->lock);
}

static int add_to_epoll(struct net_switch *s, int fd, uint32_t what, struct error *e) {
    struct epoll_event event = {.events = EPOLLIN, .data.u32 = what};
    if (fd < 0 || epoll_ctl(s->epoll, EPOLL_CTL_ADD, fd, &event))
        return error_set(e, "the switch cannot poll its file descriptors: %s", strerror(errno));
    return 0;
}

void port_close(struct net_switch *s, uint8_t endpoint) {
    struct port *port = &s->ports[endpoint];
    if (!port->handle) return;
    epoll_ctl(s->epoll, EPOLL_CTL_DEL, pcap_get_selectable_fd(port->handle), nullptr);
    pcap_close(port->handle);
    port->handle = nullptr;
}

static pcap_t *open_pcap_handle(const char *interface, struct error *e) {
    char why[PCAP_ERRBUF_SIZE] = "";
    pcap_t *handle = pcap_create(interface, why);
    if (!handle) {
        error_set(e, "%s: %s", interface, why);
        return nullptr;
    }
    int status = pcap_set_snaplen(handle, FRAME_BYTES_MAX);
    if (status == 0) status = pcap_set_promisc(handle, 1);
    if (status == 0) status = pcap_set_immediate_mode(handle, 1);
    if (status == 0) status = pcap_set_buffer_size(handle, RING_BYTES);
    if (status == 0) status = pcap_set_tstamp_precision(handle, PCAP_TSTAMP_PRECISION_NANO);
    if (status == 0) status = pcap_activate(handle);
    if (status < 0) {
        const char *hint = status == PCAP_ERROR_PERM_DENIED      ? "; the switch needs CAP_NET_RAW in this namespace"
                           : status == PCAP_ERROR_NO_SUCH_DEVICE ? "; check that it exists in this network namespace"
                                                                 : "";
        error_set(e, "%s: %s (%s)%s", interface, pcap_statustostr(status), pcap_geterr(handle), hint);
    } else if (pcap_datalink(handle) != DLT_EN10MB) {
        status = error_set(e, "%s is not an Ethernet interface; the switch connects veth interfaces", interface);
    } else if (pcap_get_tstamp_precision(handle) != PCAP_TSTAMP_PRECISION_NANO) {
        status = error_set(e, "%s: this version of libpcap does not support nanosecond timestamps", interface);
    } else if (pcap_setdirection(handle, PCAP_D_IN) || pcap_setnonblock(handle, 1, why)) {
        status = error_set(e, "%s: %s", interface, pcap_geterr(handle));
    }
    if (status >= 0) return handle;
    pcap_close(handle);
    return nullptr;
}

static int port_open(struct net_switch *s, uint8_t endpoint, struct error *e) {
    pcap_t *handle = s->ports[endpoint].handle = open_pcap_handle(s->options.ports[endpoint].interface, e);
    if (!handle) return -1;
    int fd = pcap_get_selectable_fd(handle), yes = 1;
    (void)fcntl(fd, F_SETFD, FD_CLOEXEC); /* the nodes, started later, must not see each other's frames */
    /* libpcap filters the direction in user space; this saves the kernel from copying the switch's own frames. */
    (void)setsockopt(fd, SOL_PACKET, PACKET_IGNORE_OUTGOING, &yes, sizeof yes);
    (void)setsockopt(fd, SOL_PACKET, PACKET_QDISC_BYPASS, &yes, sizeof yes); /* a veth needs no queueing discipline */
    return add_to_epoll(s, fd, endpoint, e);
}

static void update_window_and_captures(struct net_switch *s) {
    if (!s->window_open)
        lateness_open_window(s);
    else if (s->now_ns >= s->window_ends_ns)
        lateness_close_window(s);
    if (s->now_ns - s->capture_flushed_ns >= NS_PER_S) capture_flush(s);
}

static void handle_events(struct net_switch *s, const struct epoll_event *events, size_t count) {
    for (size_t i = 0; i < count; i++) {
        uint32_t what = events[i].data.u32;
        uint64_t ignored;
        if (what < SWITCH_PORTS_MAX)
            forward_from_port(s, (uint8_t)what, POLL_FRAMES_MAX);
        else if (what == EVENT_TIMER)
            s->armed_ns = read(s->timer, &ignored, sizeof ignored) > 0 ? 0 : s->armed_ns;
        else
            (void)!read(s->wake, &ignored, sizeof ignored);
    }
}

static void *run_switch_thread(void *argument) {
    struct net_switch *s = argument;
    struct epoll_event events[EVENTS_MAX];
    uint64_t last_frame_ns = 0;
    cpu_set_t usable;
    s->processors = sched_getaffinity(0, sizeof usable, &usable) == 0 ? (uint32_t)CPU_COUNT(&usable) : 1;
    s->realtime = set_realtime_policy(); /* only tries whether it is allowed */
    set_high_priority();
    while (!atomic_load(&s->stopping)) {
        size_t count = wait_events(s, last_frame_ns, events);
        pthread_mutex_lock(&s->lock);
        while (atomic_load(&s->waiting)) pthread_cond_wait(&s->owner_done, &s->lock);
        read_clocks(s);
        forward_due_frames(s);
        handle_events(s, events, count);
        switch_read_clock(s);
        forward_due_frames(s);
        inject_flush(s);
        update_window_and_captures(s);
        adapt_priority(s);
        forward_set_timer(s);
        last_frame_ns = s->last_frame_ns;
        pthread_mutex_unlock(&s->lock);
    }
    return nullptr;
}

static void free_switch_state(struct net_switch *s) {
    for (uint8_t i = 0; i < s->options.endpoints; i++) port_close(s, i);
    capture_close(s);
    rules_free(s);
    forward_free(s);
    nat_free(s->nat);
    free(s->late);
    if (s->timer >= 0) close(s->timer);
    if (s->wake >= 0) close(s->wake);
    if (s->epoll >= 0) close(s->epoll);
    if (s->loadavg_fd >= 0) close(s->loadavg_fd);
    free(s);
}

static int start_switch(struct net_switch *s, struct error *e) {
    const char *log = s->options.log_path;
    if (s->epoll < 0) return error_set(e, "the switch cannot wait for frames: %s", strerror(errno));
    if (add_to_epoll(s, s->timer, EVENT_TIMER, e) || add_to_epoll(s, s->wake, EVENT_WAKE, e)) return -1;
    for (uint8_t i = 0; i < s->options.endpoints; i++)
        if (!is_remote(s, i) && port_open(s, i, e)) return -1;
    if (log && !(s->log = fopen(log, "we")))
        return error_set(e, "%s: %s; the log of the switch needs a writable directory", log, strerror(errno));
    if (capture_open(s, e)) return -1;
    int status = thread_start(&s->thread, run_switch_thread, s);
    if (status) return error_set(e, "cannot start the thread of the switch: %s", strerror(status));
    pthread_setname_np(s->thread, "harrow-switch");
    return 0;
}

struct net_switch *switch_new(const struct switch_options *o, struct error *e) {
    assert(o->endpoints >= 1 && o->endpoints <= SWITCH_PORTS_MAX);
    struct net_switch *s = xcalloc(1, sizeof *s);
    s->options = *o;
    /* A message can begin anywhere in a segment, and Wireshark does not reassemble truncated segments. */
    if (!s->options.pcap_snap_bytes) s->options.pcap_snap_bytes = FRAME_BYTES_MAX;
    if (!s->options.late_ns) s->options.late_ns = LATE_NS_DEFAULT;
    if (!s->options.start_ns) s->options.start_ns = clock_ns(CLOCK_MONOTONIC);
    prng_seed(&s->prng, o->seed, 0);
    s->nat = nat_new(o->names, o->seed);
    pthread_mutexattr_t inherit; /* priority inheritance keeps the owner from blocking the real-time thread for long */
    pthread_mutexattr_init(&inherit);
    pthread_mutexattr_setprotocol(&inherit, PTHREAD_PRIO_INHERIT);
    pthread_mutex_init(&s->lock, &inherit);
    pthread_mutexattr_destroy(&inherit);
    pthread_cond_init(&s->owner_done, nullptr);
    s->epoll = epoll_create1(EPOLL_CLOEXEC);
    s->timer = timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC);
    s->loadavg_fd = open("/proc/loadavg", O_RDONLY | O_CLOEXEC);
    s->wake = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    read_clocks(s);
    s->capture_flushed_ns = s->now_ns;
    if (start_switch(s, e) == 0) return s;
    free_switch_state(s);
    return nullptr;
}

void switch_free(struct net_switch *s) {
    if (!s) return;
    atomic_store(&s->stopping, true);
    eventfd_write(s->wake, 1);
    pthread_join(s->thread, nullptr);
    free_switch_state(s);
}

int switch_write_error(struct net_switch *s) {
    return s->write_error;
}

void switch_counters(struct net_switch *s, uint8_t from, uint8_t to, struct link_counters *out) {
    assert(from < s->options.endpoints && to < s->options.endpoints);
    switch_lock(s);
    forward_pending_frames(s);
    *out = s->links[from][to].counters;
    switch_unlock(s);
}
