/* Waiting threads, and what wakes them: a deadline, a descriptor, a signal, or another thread. */
#include <errno.h>
#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "harness/kernel/internal.h"

#define PIDFD_OF_THREAD O_EXCL
#define SLOT_BITS 20 /* in the payload of a deadline's event */

/* The pidfd of a process shows the descriptors of its main thread. Only Linux 6.9 has one for other threads. */
static int take_descriptor(const struct thread *t, int fd) {
    if (!t->program->lost_main_thread) return (int)syscall(SYS_pidfd_getfd, t->program->pidfd, fd, 0);
    int pidfd = (int)syscall(SYS_pidfd_open, t->tid, PIDFD_OF_THREAD);
    if (pidfd < 0) return -1;
    int copy = (int)syscall(SYS_pidfd_getfd, pidfd, fd, 0);
    close(pidfd);
    return copy;
}

int descriptor_copy(struct thread *t, uint64_t fd) {
    int copy = take_descriptor(t, (int)fd);
    if (copy < 0) {
        if (errno != EBADF)
            report_finding(t, FINDING_WRONG_ANSWER, "harrow cannot open one of its descriptors: %s", strerror(errno));
        return -1;
    }
    ARRAY_ROOM(t->copies, t->copies_count, t->copies_capacity);
    return t->copies[t->copies_count++] = copy;
}

void thread_close_copies(struct thread *t) {
    while (t->copies_count) close(t->copies[--t->copies_count]);
    t->descriptors_count = 0;
}

void wait_add_descriptor(struct thread *t, int copy, short events) {
    ARRAY_ROOM(t->descriptors, t->descriptors_count, t->descriptors_capacity);
    t->descriptors[t->descriptors_count++] = (struct pollfd){.fd = copy, .events = events};
}

bool descriptors_ready(struct pollfd *fds, size_t count) {
    int ready = 0;
    while (count && (ready = poll(fds, count, 0)) < 0 && errno == EINTR) continue;
    return ready != 0;
}

void thread_change_deadline(struct thread *t, struct deadline deadline) {
    t->deadline = deadline;
    uint64_t time_ns = deadline_time_ns(t->k, t->program->host, t->deadline);
    event_add(t->k, time_ns, EVENT_THREAD, (uint64_t)++t->wait_generation << SLOT_BITS | t->slot);
}

void thread_wait(struct thread *t, enum wait_kind wait) {
    if (t->unhandled) return; /* it was killed */
    if (wait == WAIT_THROTTLED || wait == WAIT_HELD) processor_charge(t, t->deadline.ns - t->k->now_ns);
    t->throttle.polls_wait = has_throttle_deadline(t);
    t->state = THREAD_WAITING;
    t->wait = wait;
    t->answered = false;
    t->wait_order = ++t->k->waits_started;
    t->seen_runs = host_of(t)->runs;
    thread_change_deadline(t, t->deadline);
    go_wake_monitor(t);
}

void syscall_block(struct thread *t, enum wait_kind wait, int64_t timeout_result) {
    if (signal_interrupts(t))
        syscall_interrupt(t, t->deadline.base ? RESTART_WITHOUT_HANDLER : RESTART_WITH_SA_RESTART);
    else if (deadline_has_passed(t))
        syscall_return(t, timeout_result);
    else
        thread_wait(t, wait);
}

void thread_hold(struct thread *t, uint64_t duration_ns) {
    if (t->in_call) syscall_finish(t);
    t->deadline = (struct deadline){TIME_SIMULATED, t->k->now_ns + duration_ns};
    thread_wait(t, WAIT_HELD);
}

void thread_wake(struct thread *t, enum wake_reason why) {
    t->wake = why;
    t->woken_ns = t->k->now_ns;
    t->wait_generation++;
    t->seen_runs = host_of(t)->runs;
    thread_close_copies(t);
    thread_make_ready(t);
}

static bool waits_on_host(const struct thread *t, uint8_t host) {
    return t->state == THREAD_WAITING && t->program->host == host;
}

void threads_wake(struct kernel *k, uint8_t host, enum wait_kind wait, uint64_t key) {
    for (size_t i = 0; i < k->threads_count; i++) {
        struct thread *t = k->threads[i];
        if (waits_on_host(t, host) && t->wait == wait && t->key == key) thread_wake(t, WAKE_EVENT);
    }
}

bool thread_on_deadline(struct kernel *k, uint64_t payload) {
    struct thread *t = k->threads[payload & ((1u << SLOT_BITS) - 1)];
    if (t->state != THREAD_WAITING || t->wait_generation != payload >> SLOT_BITS) return false;
    thread_wake(t, WAKE_DEADLINE);
    return true;
}

void waits_reschedule(struct kernel *k, uint8_t host) {
    for (size_t i = 0; i < k->threads_count; i++)
        if (waits_on_host(k->threads[i], host)) thread_change_deadline(k->threads[i], k->threads[i]->deadline);
}

/* Polls the descriptors of all waiting threads of a host in one call. Returns whether any is ready. */
static bool poll_host(struct kernel *k, uint8_t host) {
    size_t count = 0;
    for (size_t i = 0; i < k->threads_count; i++) {
        const struct thread *t = k->threads[i];
        if (!waits_on_host(t, host) || t->wait != WAIT_DESCRIPTORS) continue;
        for (size_t j = 0; j < t->descriptors_count; j++) {
            ARRAY_ROOM(k->polled, count, k->polled_capacity);
            k->polled[count++] = t->descriptors[j];
        }
    }
    return descriptors_ready(k->polled, count);
}

static void check_host(struct kernel *k, uint8_t host) {
    signals_check(k, host);
    bool any_ready = poll_host(k, host);
    for (size_t i = 0, next = 0; i < k->threads_count; i++) {
        struct thread *t = k->threads[i];
        if (!waits_on_host(t, host)) continue;
        bool ready = t->wait == WAIT_ACTIVITY && t->seen_runs != k->hosts[host].runs;
        ready |= t->wait == WAIT_SPINNING && spin_may_end(t);
        for (size_t j = 0; any_ready && t->wait == WAIT_DESCRIPTORS && j < t->descriptors_count; j++)
            ready |= k->polled[next++].revents != 0;
        if (ready) thread_wake(t, WAKE_EVENT);
    }
}

void waits_check(struct kernel *k) {
    for (uint8_t host = 0; host < k->options.hosts; host++) {
        struct host_state *h = &k->hosts[host];
        if (!h->needs_poll || h->paused) continue;
        h->needs_poll = false;
        check_host(k, host);
    }
}
