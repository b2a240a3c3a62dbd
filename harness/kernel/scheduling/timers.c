/*
 * Timers: alarm, interval timers, POSIX timers and timerfds.
 *
 * Linux creates and deletes POSIX timers, so that it checks the arguments and chooses the ids, but its own timers are
 * never armed.
 *
 * A timerfd is really a pipe whose other end we hold, so Linux handles poll, dup, fork and close. The pipe has a token
 * while the timer is readable, and we answer the read that would take it.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/ptrace.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "harness/kernel/scheduling/scheduling.h"

#define SLOT_BITS 24                   /* in the payload of an event */
#define SIGNAL_GAP_NS (50 * NS_PER_US) /* a shorter period shows only as overruns */

enum timer_kind { TIMER_FREE, TIMER_INTERVAL, TIMER_POSIX, TIMER_DESCRIPTOR };

struct timer {
    enum timer_kind kind;
    uint8_t host;
    struct clock clock;
    struct deadline due;
    uint64_t period_ns;
    uint64_t event; /* the payload of its current event; earlier events are ignored */

    /* A timer that sends a signal. */
    struct program *program;
    int id, signal_number;
    pid_t receiver; /* a thread, or 0 for the program */
    union sigval value;
    bool is_queued; /* the signal was pending when we last looked */
    uint64_t overruns, delivered_overruns;

    /* A timerfd. */
    int pipe_fd; /* the end for writing */
    dev_t device;
    ino_t inode;
    uint64_t expiries; /* that nobody has read */
    bool is_readable, cancel_on_set, canceled;
};

static struct timer *timer_add(struct kernel *k, struct timer timer) { /* valid until the next call */
    struct scheduler *scheduler = k->scheduler;
    size_t slot = 0;
    while (slot < scheduler->timers_count && scheduler->timers[slot].kind != TIMER_FREE) slot++;
    if (slot == scheduler->timers_count) {
        ARRAY_ROOM(scheduler->timers, scheduler->timers_count, scheduler->timers_capacity);
        scheduler->timers_count++;
    }
    scheduler->timers[slot] = timer;
    return &scheduler->timers[slot];
}

static void timer_free(struct timer *timer) {
    if (timer->kind == TIMER_DESCRIPTOR) close(timer->pipe_fd);
    *timer = (struct timer){TIMER_FREE};
}

void timers_free(struct kernel *k) {
    for (size_t i = 0; i < k->scheduler->timers_count; i++) timer_free(&k->scheduler->timers[i]);
    free(k->scheduler->timers);
}

void timers_remove(struct program *p, bool by_exec) {
    for (size_t i = 0; i < p->k->scheduler->timers_count; i++) {
        struct timer *timer = &p->k->scheduler->timers[i];
        if (timer->program == p && !(by_exec && timer->kind == TIMER_INTERVAL)) timer_free(timer);
    }
}

static void schedule_from(struct kernel *k, struct timer *timer, uint64_t earliest_ns) {
    uint64_t time_ns = deadline_time_ns(k, timer->host, timer->due);
    timer->event = (uint64_t)++k->scheduler->timer_events << SLOT_BITS | (uint64_t)(timer - k->scheduler->timers);
    event_add(k, time_ns > earliest_ns ? time_ns : earliest_ns, EVENT_TIMER, timer->event);
}

static void timer_schedule(struct kernel *k, struct timer *timer) {
    schedule_from(k, timer, 0);
}

static uint64_t time_on(const struct kernel *k, const struct timer *timer, enum time_base base) {
    return base == BASE_PROCESSOR ? processor_clock_ns(k, timer->clock) : host_time_ns(k, timer->host, base);
}

static uint64_t timer_take_expiries(const struct kernel *k, struct timer *timer) { /* moves `due` past the present */
    uint64_t now_ns = timer->due.base ? time_on(k, timer, timer->due.base) : 0;
    if (!timer->due.base || now_ns < timer->due.ns) return 0;
    uint64_t count = timer->period_ns ? (now_ns - timer->due.ns) / timer->period_ns + 1 : 1;
    timer->due.ns += count * timer->period_ns;
    if (!timer->period_ns) timer->due.base = BASE_NEVER;
    return count;
}

static bool is_signal_pending(const struct timer *timer) {
    const struct kernel *k = timer->program->k;
    struct __ptrace_peeksiginfo_args which = {.flags = timer->receiver ? 0 : PTRACE_PEEKSIGINFO_SHARED, .nr = 1};
    pid_t tid = timer->receiver;
    for (size_t i = 0; !tid && i < k->tracer->threads_count; i++)
        if (k->tracer->threads[i]->program == timer->program) tid = k->tracer->threads[i]->tid;
    for (siginfo_t info; ptrace(PTRACE_PEEKSIGINFO, tid, &which, &info) == 1; which.off++)
        if (info.si_code == SI_TIMER && info.si_timerid == timer->id) return true;
    return false;
}

/* Returns the overruns of the signal that the program took last. */
static int delivered_overruns(struct timer *timer) {
    if (timer->is_queued && !is_signal_pending(timer)) {
        timer->is_queued = false;
        timer->delivered_overruns = timer->overruns;
        timer->overruns = 0;
    }
    return timer->delivered_overruns < INT_MAX ? (int)timer->delivered_overruns : INT_MAX;
}

/* A POSIX timer has at most one signal pending. Further expiries count as overruns. */
static void queue_signal(struct timer *timer, uint64_t expiries) {
    delivered_overruns(timer);
    timer->overruns += expiries - !timer->is_queued;
    if (timer->is_queued) return;
    timer->is_queued = true;
    siginfo_t info = {.si_signo = timer->signal_number, .si_code = SI_TIMER};
    info.si_timerid = timer->id;
    info.si_value = timer->value;
    if (timer->receiver)
        syscall(SYS_rt_tgsigqueueinfo, timer->program->pid, timer->receiver, info.si_signo, &info);
    else
        syscall(SYS_rt_sigqueueinfo, timer->program->pid, info.si_signo, &info);
    program_note_signal(timer->program);
}

static bool free_if_closed(struct timer *timer) {
    bool closed = descriptors_ready(&(struct pollfd){.fd = timer->pipe_fd}, 1);
    if (closed) timer_free(timer);
    return closed;
}

/* Frees a timer that programs have closed. */
static void timerfd_make_readable(struct kernel *k, struct timer *timer) {
    const uint64_t token = 1;
    if (free_if_closed(timer) || timer->is_readable) return;
    timer->is_readable = write(timer->pipe_fd, &token, sizeof token) > 0;
    host_note_event(k, timer->host);
}

static void expire(struct kernel *k, struct timer *timer) {
    uint64_t expiries = timer_take_expiries(k, timer);
    if (timer->kind == TIMER_DESCRIPTOR) { /* the next read schedules it again */
        timer->expiries += expiries;
        if (expiries) timerfd_make_readable(k, timer);
        return;
    }
    if (!expiries || !timer->signal_number) return;
    schedule_from(k, timer, k->now_ns + SIGNAL_GAP_NS);
    if (timer->kind == TIMER_INTERVAL || timer->signal_number == SIGKILL)
        program_signal(timer->program, timer->signal_number);
    else
        queue_signal(timer, expiries);
}

void timer_on_due(struct kernel *k, uint64_t payload) {
    struct timer *timer = &k->scheduler->timers[payload & ((1u << SLOT_BITS) - 1)];
    if (timer->kind != TIMER_FREE && timer->event == payload) expire(k, timer);
}

void timers_check_processor_time(struct kernel *k) {
    for (size_t i = 0; i < k->scheduler->timers_count; i++)
        if (k->scheduler->timers[i].due.base == BASE_PROCESSOR) expire(k, &k->scheduler->timers[i]);
}

void timers_on_clock_change(struct kernel *k, uint8_t host, bool jumped) {
    for (size_t i = 0; i < k->scheduler->timers_count; i++) {
        struct timer *timer = &k->scheduler->timers[i];
        if (timer->kind == TIMER_FREE || timer->host != host) continue;
        timer_schedule(k, timer);
        if (!jumped || !timer->cancel_on_set) continue;
        timer->canceled = true;
        timerfd_make_readable(k, timer);
    }
}

static uint64_t unit_ns_of(const struct timer *timer) {
    return timer->kind == TIMER_INTERVAL ? NS_PER_US : 1;
}

static uint64_t remaining_ns(const struct kernel *k, struct timer timer) {
    timer_take_expiries(k, &timer);
    if (!timer.due.base) return 0;
    uint64_t ns = timer.due.ns - time_on(k, &timer, timer.due.base);
    return ns > unit_ns_of(&timer) ? ns : unit_ns_of(&timer);
}

/* Answers the call. A setting is an itimerspec or itimerval in the program's memory. */
static void timer_get(struct thread *t, const struct timer *timer, uint64_t at) {
    uint64_t unit_ns = unit_ns_of(timer);
    bool written = at && time_write(t, at, timer->period_ns, unit_ns) &&
                   time_write(t, at + sizeof(struct timespec), remaining_ns(t->k, *timer), unit_ns);
    syscall_return(t, written ? 0 : -EFAULT);
}

/* Only an absolute time follows jumps of the wall clock. */
static void arm(struct kernel *k, struct timer *timer, uint64_t value_ns, uint64_t period_ns, bool absolute) {
    enum time_base base = timer->clock.base == BASE_WALL && !absolute ? BASE_MONOTONIC : timer->clock.base;
    timer->due = (struct deadline){value_ns ? base : BASE_NEVER, value_ns + (absolute ? 0 : time_on(k, timer, base))};
    timer->period_ns = value_ns || timer->kind == TIMER_DESCRIPTOR ? period_ns : 0;
    timer->overruns = timer->delivered_overruns = 0;
    timer_schedule(k, timer);
}

/* Answers the call, too. Returns false if the setting is invalid. */
static bool timer_set(struct thread *t, struct timer *timer, uint64_t at, uint64_t old_at, bool absolute) {
    uint64_t setting[4] = {}, unit_ns = unit_ns_of(timer), period_ns, value_ns;
    bool is_mapped = (!at && timer->kind == TIMER_INTERVAL) || memory_read(t, at, setting, sizeof setting);
    if (!is_mapped || !time_to_ns(setting, unit_ns, &period_ns) || !time_to_ns(setting + 2, unit_ns, &value_ns)) {
        syscall_return(t, is_mapped ? -EINVAL : -EFAULT);
        return false;
    }
    syscall_return(t, 0);
    if (old_at) timer_get(t, timer, old_at);
    if (absolute && value_ns) value_ns = deadline_at(t, timer->clock.base, value_ns).ns;
    arm(t->k, timer, value_ns, period_ns, absolute);
    return true;
}

static struct timer *find_timer(const struct program *p, enum timer_kind kind, int id) {
    for (size_t i = 0; i < p->k->scheduler->timers_count; i++) {
        struct timer *timer = &p->k->scheduler->timers[i];
        if (timer->program == p && timer->kind == kind && timer->id == id) return timer;
    }
    return nullptr;
}

static struct timer *add_signal_timer(struct thread *t, enum timer_kind kind, int id, clockid_t clock) {
    struct program *p = t->program;
    return timer_add(t->k, (struct timer){kind, p->host, clock_find(t, clock), .program = p, .id = id});
}

static struct timer *interval_timer(struct thread *t, int which) {
    static const int signals[] = {[ITIMER_REAL] = SIGALRM, [ITIMER_VIRTUAL] = SIGVTALRM, [ITIMER_PROF] = SIGPROF};
    struct timer *timer = find_timer(t->program, TIMER_INTERVAL, which);
    if (timer) return timer;
    timer =
        add_signal_timer(t, TIMER_INTERVAL, which, which == ITIMER_REAL ? CLOCK_MONOTONIC : CLOCK_PROCESS_CPUTIME_ID);
    timer->signal_number = signals[which];
    return timer;
}

void handle_alarm(struct thread *t) {
    struct timer *timer = interval_timer(t, ITIMER_REAL);
    uint64_t left_ns = remaining_ns(t->k, *timer);
    arm(t->k, timer, (uint32_t)t->args[0] * NS_PER_S, 0, false);
    syscall_return(t, left_ns && left_ns < NS_PER_S ? 1 : (int64_t)((left_ns + NS_PER_S / 2) / NS_PER_S));
}

void handle_interval_timer(struct thread *t) {
    uint32_t which = (uint32_t)t->args[0];
    if (which > ITIMER_PROF) return; /* Linux returns EINVAL */
    struct timer *timer = interval_timer(t, (int)which);
    if (t->call == CALL_getitimer)
        timer_get(t, timer, t->args[1]);
    else
        timer_set(t, timer, t->args[1], t->args[2], false);
}

void handle_timer_create(struct thread *t) {
    struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGALRM};
    bool has_event = memory_read(t, t->args[1], &event, sizeof event);
    int id;
    if (syscall_execute(t) || !memory_read(t, t->args[2], &id, sizeof id)) return;
    struct timer *timer = add_signal_timer(t, TIMER_POSIX, id, (clockid_t)t->args[0]);
    const struct thread *receiver =
        event.sigev_notify == SIGEV_THREAD_ID ? thread_with_tid(t->program, event._sigev_un._tid) : nullptr;
    timer->receiver = receiver ? receiver->tid : 0;
    timer->signal_number = event.sigev_notify == SIGEV_NONE ? 0 : event.sigev_signo;
    timer->value = event.sigev_value;
    if (!has_event) timer->value.sival_int = id;
}

void handle_posix_timer(struct thread *t) {
    struct timer *timer = find_timer(t->program, TIMER_POSIX, (int)t->args[0]);
    if (!timer || (t->call == CALL_timer_settime && !t->args[2])) return; /* Linux returns EINVAL */
    if (t->call == CALL_timer_settime)
        timer_set(t, timer, t->args[2], t->args[3], t->args[1] & TIMER_ABSTIME);
    else if (t->call == CALL_timer_gettime)
        timer_get(t, timer, t->args[1]);
    else if (t->call == CALL_timer_getoverrun)
        syscall_return(t, delivered_overruns(timer));
    else
        timer_free(timer);
}

void timer_complete_signal(struct thread *t, siginfo_t *info) {
    struct timer *timer = find_timer(t->program, TIMER_POSIX, info->si_timerid);
    if (timer) info->si_overrun = delivered_overruns(timer);
}

static void reset(struct timer *timer, int copy) {
    uint64_t token;
    timer->is_readable =
        descriptors_ready(&(struct pollfd){.fd = copy, .events = POLLIN}, 1) && read(copy, &token, sizeof token) < 0;
    timer->expiries = 0;
    timer->canceled = false;
}

static struct timer *find_timerfd(const struct kernel *k, int copy) {
    struct stat st;
    if (!k->scheduler->timers_count || fstat(copy, &st)) return nullptr;
    for (size_t i = 0; i < k->scheduler->timers_count; i++) {
        struct timer *timer = &k->scheduler->timers[i];
        if (timer->kind == TIMER_DESCRIPTOR && timer->inode == st.st_ino && timer->device == st.st_dev) return timer;
    }
    return nullptr;
}

void handle_timerfd_create(struct thread *t) {
    struct kernel *k = t->k;
    clockid_t id = (clockid_t)t->args[0];
    uint32_t flags = (uint32_t)t->args[1], ends[2];
    struct stat st = {};
    if ((id != CLOCK_REALTIME && id != CLOCK_MONOTONIC && id != CLOCK_BOOTTIME) ||
        flags & ~(uint32_t)(TFD_CLOEXEC | TFD_NONBLOCK))
        return; /* Linux returns the error */
    for (size_t i = 0; i < k->scheduler->timers_count; i++)
        if (k->scheduler->timers[i].kind == TIMER_DESCRIPTOR) free_if_closed(&k->scheduler->timers[i]);
    program_watch_io(t);
    if (syscall_execute_as(t, CALL_pipe2, (uint64_t[6]){SCRATCH_PAGE, flags}) ||
        !memory_read(t, SCRATCH_PAGE, ends, sizeof ends))
        return;
    int pipe_fd = fcntl(descriptor_copy(t, ends[1]), F_DUPFD_CLOEXEC, 0);
    close_in_program(t, (int)ends[1]);
    if (pipe_fd < 0) {
        report_finding(t, FINDING_WRONG_ANSWER, "harrow has no descriptor left for a timer");
    } else {
        fstat(pipe_fd, &st);
        timer_add(k, (struct timer){TIMER_DESCRIPTOR, t->program->host, clock_find(t, id), .pipe_fd = pipe_fd,
                                    .device = st.st_dev, .inode = st.st_ino});
    }
    syscall_return(t, ends[0]);
}

void handle_timerfd(struct thread *t) {
    int copy = descriptor_copy(t, t->args[0]);
    struct timer *timer = find_timerfd(t->k, copy);
    uint32_t flags = (uint32_t)t->args[1], all_flags = TFD_TIMER_ABSTIME | TFD_TIMER_CANCEL_ON_SET;
    if (!timer) return; /* Linux returns the error */
    if (t->call == CALL_timerfd_gettime) {
        timer_get(t, timer, t->args[1]);
    } else if (flags & ~all_flags) {
        syscall_return(t, -EINVAL);
    } else if (timer_set(t, timer, t->args[2], t->args[3], flags & TFD_TIMER_ABSTIME)) {
        timer->cancel_on_set = flags == all_flags && timer->clock.base == BASE_WALL;
        if (timer->canceled && timer->cancel_on_set && timer->due.base) syscall_return(t, -ECANCELED);
        reset(timer, copy);
        timer->expiries = timer_take_expiries(t->k, timer);
        if (timer->expiries) timerfd_make_readable(t->k, timer);
    }
}

struct result { /* the part of a count that has not been written to the program's buffers */
    const uint8_t *bytes;
    uint64_t size;
};

static bool write_part(struct thread *t, uint64_t at, uint64_t size, void *ctx) {
    struct result *rest = ctx;
    if (size > rest->size) size = rest->size;
    if (!memory_write(t, at, rest->bytes, size)) return false;
    *rest = (struct result){rest->bytes + size, rest->size - size};
    return rest->size;
}

static int64_t read_expiries(struct thread *t, struct timer *timer, int copy) {
    uint64_t count = timer->expiries + timer_take_expiries(t->k, timer);
    struct result rest = {(const uint8_t *)&count, sizeof count};
    bool canceled = timer->canceled;
    reset(timer, copy);
    timer_schedule(t->k, timer);
    if (canceled) return -ECANCELED;
    io_each_buffer(t, write_part, &rest);
    return rest.size ? -EFAULT : (int64_t)sizeof count;
}

bool timerfd_answer_io(struct thread *t, int copy, bool writes) {
    struct timer *timer = find_timerfd(t->k, copy);
    if (!timer) return false;
    bool is_valid = !writes && io_size(t) >= sizeof timer->expiries;
    if (is_valid && !timer->is_readable) return false;
    syscall_return(t, is_valid ? read_expiries(t, timer, copy) : -EINVAL);
    return true;
}
