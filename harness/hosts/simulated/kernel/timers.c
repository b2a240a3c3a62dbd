/*
 * Emulates timerfd, alarm and setitimer. A timerfd is really an eventfd to which each expiry adds one, so Linux handles
 * read and poll.
 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

#include "harness/hosts/simulated/kernel/internal.h"

#define ALARM_FD (-1) /* the fd of the timer that sends SIGALRM */

struct timer {               /* a timerfd or an alarm of a program */
    struct program *program; /* NULL if the slot is free */
    int fd, copy;            /* the program's descriptor and our duplicate; both -1 for the timer that sends SIGALRM */
    bool wall;               /* absolute times refer to the wall clock */
    uint64_t due_ns, period_ns;
    uint32_t generation; /* incremented each time it is set, so that the event of an earlier setting is ignored */
};

static struct timer *timer_of(const struct thread *t, int fd) {
    struct kernel *k = t->k;
    for (size_t i = 0; i < k->timers_count; i++)
        if (k->timers[i].program == t->program && k->timers[i].fd == fd) return &k->timers[i];
    return NULL;
}

static struct timer *timer_add(struct thread *t, int fd, bool wall) {
    struct kernel *k = t->k;
    struct timer *timer = timer_of(t, fd);
    for (size_t i = 0; i < k->timers_count && !timer; i++)
        if (!k->timers[i].program) timer = &k->timers[i];
    if (!timer) {
        ARRAY_ROOM(k->timers, k->timers_count, k->timers_capacity);
        timer = &k->timers[k->timers_count++];
        *timer = (struct timer){.copy = -1};
    }
    if (timer->copy >= 0) close(timer->copy); /* the program closed the old timer and reuses its number */
    *timer = (struct timer){.program = t->program,
                            .fd = fd,
                            .copy = fd == ALARM_FD ? -1 : fcntl(descriptor_copy(t, (uint64_t)fd), F_DUPFD_CLOEXEC, 0),
                            .wall = wall,
                            .due_ns = NEVER,
                            .generation = timer->generation + 1};
    return timer;
}

void timers_remove(struct program *p) {
    for (size_t i = 0; i < p->k->timers_count; i++) {
        struct timer *timer = &p->k->timers[i];
        if (timer->program != p) continue;
        if (timer->copy >= 0) close(timer->copy);
        *timer = (struct timer){.copy = -1, .generation = timer->generation + 1};
    }
}

static void schedule_expiry(struct kernel *k, struct timer *timer) {
    event_add(k, timer->due_ns, EVENT_TIMER, (uint64_t)++timer->generation << 16 | (uint64_t)(timer - k->timers));
}

void timer_on_due(struct kernel *k, uint64_t payload) {
    struct timer *timer = &k->timers[payload & 0xffff];
    const uint64_t one = 1;
    if (!timer->program || timer->generation != payload >> 16) return;
    if (timer->fd == ALARM_FD)
        program_signal(timer->program, SIGALRM);
    else if (write(timer->copy, &one, sizeof one) < 0) /* a full counter means that nobody reads it: stop */
        timer->period_ns = 0;
    host_request_poll(k, timer->program->host);
    timer->due_ns = timer->period_ns ? timer->due_ns + timer->period_ns : NEVER;
    schedule_expiry(k, timer);
}

/* Writes the period and the remaining time to the program's itimerspec or itimerval at `at`. */
static void write_timer_value(const struct thread *t, const struct timer *timer, uint64_t at, uint64_t unit_ns) {
    uint64_t now = t->k->now_ns, left = 0, period = timer ? timer->period_ns : 0;
    if (timer && timer->due_ns != NEVER) left = timer->due_ns > now ? timer->due_ns - now : 1;
    uint64_t spec[4] = {period / NS_PER_S, period % NS_PER_S / unit_ns, left / NS_PER_S, left % NS_PER_S / unit_ns};
    if (at) memory_write(t, at, spec, sizeof spec);
}

static void set_timer(struct thread *t, struct timer *timer, uint64_t at, uint64_t unit_ns, bool absolute) {
    uint64_t spec[4] = {0}, expired;
    if (at && !memory_read(t, at, spec, sizeof spec)) {
        syscall_return(t, -EFAULT);
        return;
    }
    struct pollfd p = {.fd = timer->copy, .events = POLLIN};
    if (p.fd >= 0 && poll(&p, 1, 0) > 0 && read(p.fd, &expired, sizeof expired) < 0) expired = 0;
    uint64_t value_at = at + 2 * sizeof *spec;
    timer->period_ns = spec[0] * NS_PER_S + spec[1] * unit_ns;
    struct deadline due = {TIME_NEVER};
    if ((spec[2] || spec[3]) &&
        (absolute ? !deadline_read_absolute(t, value_at, timer->wall ? TIME_WALL : TIME_MONOTONIC, &due)
                  : !deadline_read_relative(t, value_at, unit_ns, &due)))
        return;
    timer->due_ns = deadline_time_ns(t->k, t->program->host, due);
    schedule_expiry(t->k, timer);
    syscall_return(t, 0);
}

static void set_timerfd(struct thread *t) {
    struct timer *timer = timer_of(t, (int)syscall_arg(t, 0));
    if (!timer) return; /* Linux returns the error */
    write_timer_value(t, timer, syscall_arg(t, 3), 1);
    set_timer(t, timer, syscall_arg(t, 2), 1, syscall_arg(t, 1) & TFD_TIMER_ABSTIME);
}

static void set_alarm(struct thread *t, bool by_seconds) {
    struct timer *timer = timer_of(t, ALARM_FD);
    if (!timer) timer = timer_add(t, ALARM_FD, false);
    if (!by_seconds) {
        write_timer_value(t, timer, syscall_arg(t, 2), NS_PER_US);
        set_timer(t, timer, syscall_arg(t, 1), NS_PER_US, false);
        return;
    }
    uint64_t now = t->k->now_ns, seconds = syscall_arg(t, 0) & UINT32_MAX;
    uint64_t left = timer->due_ns == NEVER ? 0 : timer->due_ns - now;
    timer->period_ns = 0;
    timer->due_ns = seconds ? now + seconds * NS_PER_S : NEVER;
    schedule_expiry(t->k, timer);
    syscall_return(t, (int64_t)((left + NS_PER_S - 1) / NS_PER_S));
}

void handle_timer_call(struct thread *t) {
    switch (t->call) {
    case CALL_timerfd_create: {
        bool wall = syscall_arg(t, 0) == CLOCK_REALTIME;
        int64_t fd = syscall_execute_as(t, CALL_eventfd2, (uint64_t[6]){0, syscall_arg(t, 1)});
        if (fd >= 0) timer_add(t, (int)fd, wall);
        break;
    }
    case CALL_timerfd_settime: set_timerfd(t); break;
    case CALL_timerfd_gettime:
        write_timer_value(t, timer_of(t, (int)syscall_arg(t, 0)), syscall_arg(t, 1), 1);
        syscall_return(t, 0);
        break;
    case CALL_alarm: set_alarm(t, true); break;
    case CALL_setitimer:
        if (syscall_arg(t, 0) == ITIMER_REAL) set_alarm(t, false);
        break;
    case CALL_getitimer:
        if (syscall_arg(t, 0) != ITIMER_REAL) break;
        write_timer_value(t, timer_of(t, ALARM_FD), syscall_arg(t, 1), NS_PER_US);
        syscall_return(t, 0);
        break;
    default: break;
    }
}
