/*
 * Watches the running thread in real time. This changes nothing in a run that repeats: it finds threads that spin
 * (spin.c) or sleep in a call that was not intercepted. And it ends the run if simulated time stands still for too
 * long, or if the user has asked for that. Before that, it preempts a thread that computes, in case it needs another.
 *
 * A timer ticks while threads run. Its signal restarts the calls that it interrupts, so the caller's code does not
 * notice it. Only if a tick comes during a wait for a thread does the next one interrupt that wait.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ptrace.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "harness/kernel/tracing/tracing.h"

#define TICK_NS (10 * NS_PER_MS)
#define FAST_TICK_NS (250 * NS_PER_US) /* after a thread has spun, since it will soon spin again */
#define FAST_TICKS 1000u
#define CHECK_NS (100 * NS_PER_MS) /* the real time between checks for a standstill */
#define PROGRESS_NS NS_PER_MS      /* less simulated time than this is a standstill */
#define GRACE_NS (2 * NS_PER_S)    /* the real time in which an interrupted run may end by itself */
#define DEFAULT_LIMIT_NS (30 * NS_PER_S)

/* We look at a thread whenever the time for which it has computed has doubled. A step costs about 20 us. */
#define FIRST_LOOK_NS (200 * NS_PER_US)
#define COMPUTING_PER_STEP_NS (400 * NS_PER_US)
#define STEPS_MIN 32u
#define STEPS_MAX 16384u
#define OVERDUE_STEPS 4096u /* two rounds of a long loop, such as one through the layers of a large C++ server */
#define OVERDUE_NS (250 * NS_PER_MS) /* no loop that gives up after some rounds spins for so long */
#define SLICES_PER_LIMIT 16          /* a slice lasts for OVERDUE_NS, or for this part of a short compute_limit */
#define SLICES_MAX 8u                /* in a row; the holds after them add up to 2.2 s */

struct watchdog {
    timer_t timer;
    volatile sig_atomic_t is_armed, is_awaiting, has_awaited, has_ticked, interrupts_calls;
    uint32_t fast_ticks_left;
    uint64_t slices; /* of all preempted threads */
    struct stretch { /* the running thread since its last stop */
        uint64_t first_cpu_ns, computed_ns, next_look_ns;
        enum { LOOK_FOR_NOTHING, LOOK_FOR_SPIN, LOOK_FOR_SLEEP } look; /* why we have interrupted it */
    } stretch;
    struct standstill {
        uint64_t at_ns; /* in simulated time */
        uint64_t last_cpu_ns, asleep_ns;
        uint64_t used_ns[KERNEL_HOSTS_MAX]; /* sampled; many nodes that start together are not a standstill */
    } standstill;
    uint64_t checked_ns, interrupted_ns; /* in real time */
};

static void set_timer(struct watchdog *w, uint64_t period_ns) {
    w->is_armed = period_ns != 0;
    timer_settime(w->timer, 0, &(struct itimerspec){{0, (long)period_ns}, {0, (long)period_ns}}, nullptr);
}

static void on_tick(int signal_number, siginfo_t *info, void *context);

static void set_handler(struct watchdog *w, bool interrupts_calls) {
    struct sigaction action = {.sa_sigaction = on_tick, .sa_flags = SA_SIGINFO | (interrupts_calls ? 0 : SA_RESTART)};
    w->interrupts_calls = interrupts_calls;
    sigaction(SIGALRM, &action, nullptr);
}

static void on_tick(int signal_number, siginfo_t *info, void *context) {
    if (info->si_code != SI_TIMER) return;
    struct watchdog *w = info->si_value.sival_ptr;
    if (w->is_awaiting && !w->interrupts_calls) set_handler(w, true);
    if (!w->is_awaiting && !w->has_awaited) set_timer(w, 0);
    w->has_awaited = false;
    w->has_ticked = true;
}

struct watchdog *watchdog_new(struct error *e) {
    struct watchdog *w = xcalloc(1, sizeof *w);
    struct sigevent event = {.sigev_notify = SIGEV_THREAD_ID, .sigev_signo = SIGALRM, .sigev_value.sival_ptr = w};
    event._sigev_un._tid = gettid();
    set_handler(w, false);
    if (timer_create(CLOCK_MONOTONIC, &event, &w->timer) == 0) return w;
    error_set(e, "timer_create: %s", strerror(errno));
    free(w);
    return nullptr;
}

void watchdog_free(struct watchdog *w) {
    if (w) timer_delete(w->timer);
    free(w);
}

void watchdog_on_start(struct kernel *k) {
    k->tracer->watchdog->standstill = (struct standstill){.at_ns = k->now_ns};
}

static bool is_asleep(const struct thread *t) {
    char state = proc_state(t->tid);
    return state == 'S' || state == 'D';
}

/* Returns the call in which the thread sleeps, and its first argument, or -1. */
static long sleeping_call(const struct thread *t, unsigned long *first_arg) {
    char text[256];
    long call;
    proc_read(t->tid, "syscall", text, sizeof text);
    return is_asleep(t) && sscanf(text, "%ld %lx", &call, first_arg) == 2 ? call : -1;
}

static const char *call_name(long number) {
    const struct kernel_syscall *call = kernel_syscall((uint32_t)number);
    return call ? call->name : "an unknown call";
}

/* Kills the thread's program, so that the wait for it ends. That is no exit of the node. */
static void halt(struct thread *t) {
    t->k->halted = true;
    t->k->tracer->main[t->program->host][t->program->number] = 0;
    kill(t->program->pid, SIGKILL);
}

static uint64_t compute_limit_ns(const struct kernel *k) {
    return k->options.compute_limit_ns ? k->options.compute_limit_ns : DEFAULT_LIMIT_NS;
}

static uint64_t slice_ns(const struct kernel *k) {
    uint64_t part_ns = compute_limit_ns(k) / SLICES_PER_LIMIT;
    return part_ns < OVERDUE_NS ? part_ns : OVERDUE_NS;
}

/* Preemption ends, so that an endless loop is still a standstill, even if signals or other threads interrupt it. */
static bool has_slices_left(const struct thread *t) {
    return t->stretch.slices < SLICES_MAX && t->k->tracer->watchdog->slices < compute_limit_ns(t->k) / slice_ns(t->k);
}

static bool slice_is_over(const struct thread *t) {
    return t->is_preemptible && t->k->tracer->watchdog->stretch.computed_ns >= slice_ns(t->k);
}

/* The time of a finding is 0 until all nodes are ready, so the text has the kernel's own. */
static void handle_standstill(struct thread *t) {
    struct watchdog *w = t->k->tracer->watchdog;
    const struct spin_stretch *s = &t->stretch;
    unsigned long first_arg;
    uint64_t limit_ns = compute_limit_ns(t->k);
    long call = sleeping_call(t, &first_arg);
    bool sleeps = call >= 0 && w->standstill.asleep_ns > limit_ns / 2;
    bool computes = !sleeps && (slice_is_over(t) || w->stretch.computed_ns > limit_ns / 8);
    const char *verb = sleeps ? "slept" : computes ? "kept computing" : "and others kept running";
    struct thread_text who = thread_describe(t, verb, computes ? s->at : 0);
    if (computes && t->program->threads > 1 && !t->is_preemptible && has_slices_left(t)) {
        report_finding(t, FINDING_NOT_REPEATABLE, "a thread %s until the compute_limit, so harrow preempts it",
                       who.text);
        t->is_preemptible = true;
        w->stretch.next_look_ns = 0;
        watchdog_on_start(t->k);
        return;
    }
    report_finding(t, FINDING_STANDSTILL, "thread %d %s %s %s, %.3f s after the first start; compute_limit is %g s",
                   thread_inner_tid(t), who.text, sleeps ? "in" : "after", call_name(sleeps ? call : t->call),
                   (double)(s->slices ? s->began_ns : t->k->now_ns) / 1e9, (double)limit_ns / 1e9);
    halt(t);
}

static bool user_wants_end(struct watchdog *w, int interrupts, uint64_t real_ns) {
    if (interrupts && !w->interrupted_ns) w->interrupted_ns = real_ns;
    return interrupts > 1 || (interrupts && real_ns - w->interrupted_ns > GRACE_NS);
}

/* A standstill is measured in processor time and in time asleep, so that a busy machine does not cause one. */
static void check_progress(struct thread *t) {
    struct kernel *k = t->k;
    struct watchdog *w = k->tracer->watchdog;
    struct standstill *s = &w->standstill;
    uint64_t real_ns = clock_ns(CLOCK_MONOTONIC_COARSE); /* see counter_trap.c */
    if (real_ns - w->checked_ns < CHECK_NS || k->halted) return;
    w->checked_ns = real_ns;
    if (k->options.interrupts && user_wants_end(w, *k->options.interrupts, real_ns)) {
        halt(t);
    } else if (slice_is_over(t) && !has_slices_left(t)) {
        handle_standstill(t);
    } else if (k->now_ns - s->at_ns >= PROGRESS_NS) {
        *s = (struct standstill){.at_ns = k->now_ns};
    } else {
        uint64_t limit_ns = compute_limit_ns(k);
        uint64_t cpu_ns = kernel_cpu_ns(k) + clock_ns(CLOCK_THREAD_CPUTIME_ID);
        uint64_t *used_ns = &s->used_ns[t->program->host];
        if (s->last_cpu_ns && cpu_ns > s->last_cpu_ns) *used_ns += cpu_ns - s->last_cpu_ns;
        s->last_cpu_ns = cpu_ns;
        if (is_asleep(t)) s->asleep_ns += CHECK_NS;
        if (*used_ns >= limit_ns || s->asleep_ns >= limit_ns) handle_standstill(t);
    }
}

static void handle_tick(struct thread *t) {
    struct watchdog *w = t->k->tracer->watchdog;
    w->has_ticked = false;
    if (w->fast_ticks_left && --w->fast_ticks_left == 0) set_timer(w, TICK_NS);
    check_progress(t);
}

/* Returns whether a Go program sleeps in a read or write of a descriptor that is no file. */
static bool sleeps_in_unwatched_io(struct thread *t) {
    struct stat st;
    unsigned long fd = 0;
    long call = t->program->watches_io ? -1 : sleeping_call(t, &fd);
    if (call != CALL_read && call != CALL_write && call != CALL_readv && call != CALL_writev) return false;
    bool is_stream = fstat(descriptor_copy(t, fd), &st) == 0 && !S_ISREG(st.st_mode);
    thread_close_copies(t);
    return is_stream;
}

static uint64_t program_cpu_ns(const struct thread *t) { /* 0 if it has ended */
    clockid_t clock;
    struct timespec used;
    if (clock_getcpuclockid(t->program->pid, &clock) || clock_gettime(clock, &used)) return 0;
    return (uint64_t)used.tv_sec * NS_PER_S + (uint64_t)used.tv_nsec;
}

static bool is_time_to_look(struct stretch *s, const struct thread *t) {
    uint64_t cpu_ns = t->preemption.steps ? 0 : program_cpu_ns(t);
    if (!cpu_ns) return false;
    if (!s->first_cpu_ns) s->first_cpu_ns = cpu_ns;
    s->computed_ns = cpu_ns - s->first_cpu_ns;
    return s->computed_ns >= FIRST_LOOK_NS && s->computed_ns >= s->next_look_ns;
}

static void interrupt_if_suspect(struct thread *t) {
    struct stretch *s = &t->k->tracer->watchdog->stretch;
    s->look = sleeps_in_unwatched_io(t) ? LOOK_FOR_SLEEP : is_time_to_look(s, t) ? LOOK_FOR_SPIN : s->look;
    if (s->look) thread_ptrace(t, PTRACE_INTERRUPT, 0, 0);
}

static int await_status(struct thread *t, bool in_own_code) {
    int status = STATUS_EXITING;
    if (t->k->tracer->watchdog->has_ticked) handle_tick(t);
    while (waitpid(t->tid, &status, __WALL) < 0 && errno == EINTR) {
        handle_tick(t);
        if (in_own_code) interrupt_if_suspect(t);
    }
    return status;
}

int thread_await(struct thread *t, bool in_own_code) {
    struct watchdog *w = t->k->tracer->watchdog;
    int status;
    bool is_nested = w->is_awaiting; /* the handling of a breakpoint may execute a call */
    w->is_awaiting = w->has_awaited = true;
    if (!w->is_armed) set_timer(w, w->fast_ticks_left ? FAST_TICK_NS : TICK_NS);
    do status = await_status(t, in_own_code);
    while (status == W_STOPCODE(SIGTRAP) && breakpoints_on_trap(t));
    w->is_awaiting = is_nested;
    if (w->interrupts_calls) set_handler(w, false);
    if (in_own_code && status != STATUS_INTERRUPTED) w->stretch = (struct stretch){};
    return status;
}

static struct spin_look begin_look(struct thread *t, size_t period) {
    struct watchdog *w = t->k->tracer->watchdog;
    struct stretch *s = &w->stretch;
    size_t steps = STEPS_MIN + s->computed_ns / COMPUTING_PER_STEP_NS + (s->next_look_ns ? 0 : 2 * period);
    bool can_afford_more = compute_limit_ns(t->k) >= DEFAULT_LIMIT_NS; /* the steps count towards that limit */
    if (can_afford_more && s->computed_ns >= OVERDUE_NS && steps < OVERDUE_STEPS) steps = OVERDUE_STEPS;
    s->next_look_ns = 2 * s->computed_ns;
    enum spin_evidence needed = s->computed_ns >= OVERDUE_NS ? SPIN_LIKELY : SPIN_PROVEN;
    if (slice_is_over(t) && has_slices_left(t)) needed = SPIN_ASSUMED;
    w->slices += needed == SPIN_ASSUMED;
    return (struct spin_look){steps < STEPS_MAX ? steps : STEPS_MAX, needed, program_cpu_ns(t)};
}

/* Single steps use the program's CPU time. If that counted as computing, then on a machine with slow steps, each
 * look would cause a longer one, and the program would never run. */
void watchdog_end_look(struct thread *t, struct spin_look look) {
    struct watchdog *w = t->k->tracer->watchdog;
    struct stretch *s = &w->stretch;
    uint64_t after_ns = program_cpu_ns(t);
    if (s->first_cpu_ns && after_ns > look.before_ns) s->first_cpu_ns += after_ns - look.before_ns;

    if (t->state == THREAD_WAITING) {
        if (!w->fast_ticks_left) set_timer(w, FAST_TICK_NS);
        w->fast_ticks_left = FAST_TICKS;
    }
    if (t->state == THREAD_WAITING || t->unhandled) *s = (struct stretch){};
}

/* An interrupt that we sent just as the thread stopped by itself arrives later, and must have no effect then. */
struct spin_look watchdog_on_interrupt(struct thread *t, size_t period) {
    struct stretch *s = &t->k->tracer->watchdog->stretch;
    bool was_asleep = s->look == LOOK_FOR_SLEEP;
    struct spin_look look = s->look == LOOK_FOR_SPIN ? begin_look(t, period) : (struct spin_look){};
    s->look = LOOK_FOR_NOTHING;
    if (!was_asleep) return look;
    syscall_begin(t, false);
    t->in_call = t->in_call && (int64_t)t->registers.orig_rax >= 0 && is_interrupted_result(syscall_result(t));
    if (t->in_call) program_watch_io(t);
    return look;
}
