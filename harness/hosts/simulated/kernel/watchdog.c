/* Notices a thread that runs for long without a stop: it computes, or sleeps in a call that was not intercepted. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ptrace.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "harness/hosts/simulated/kernel/internal.h"

#define PERIOD_NS (2 * NS_PER_MS)
#define SPIN_TICKS 200u /* 2 s of processor time without a system call counts as spinning */
#define SPIN_HOLD_NS (100 * NS_PER_MS)

struct watchdog {
    timer_t timer;
    bool on, spins;
    uint64_t ticks; /* the running thread's processor time at the first alarm */
};

/* Does nothing: the signal only has to interrupt waitpid. */
static void on_alarm(int signal_number) {
}

struct watchdog *watchdog_new(struct error *e) {
    struct watchdog *w = xcalloc(1, sizeof *w);
    struct sigevent event = {.sigev_notify = SIGEV_THREAD_ID, .sigev_signo = SIGALRM};
    event._sigev_un._tid = (pid_t)syscall(SYS_gettid);
    sigaction(SIGALRM, &(struct sigaction){.sa_handler = on_alarm}, NULL);
    if (timer_create(CLOCK_MONOTONIC, &event, &w->timer) == 0) return w;
    error_set(e, "timer_create: %s", strerror(errno));
    free(w);
    return NULL;
}

void watchdog_free(struct watchdog *w) {
    if (w) timer_delete(w->timer);
    free(w);
}

void watchdog_enable(struct watchdog *w, bool on) {
    if (w->on == on) return;
    w->on = on;
    long ns = on ? (long)PERIOD_NS : 0;
    timer_settime(w->timer, 0, &(struct itimerspec){{0, ns}, {0, ns}}, NULL);
}

/* Returns the thread's state from /proc ('S' asleep, 'R' running), and sets *ticks to its processor time. */
static char read_thread_state(pid_t tid, uint64_t *ticks) {
    char text[512];
    proc_read(tid, "stat", text, sizeof text);
    const char *name_end = strrchr(text, ')');
    unsigned long user = 0, system = 0;
    char state = 'X';
    if (name_end) sscanf(name_end + 1, " %c %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %lu %lu", &state, &user, &system);
    *ticks = user + system;
    return state;
}

/* Returns whether a Go program sleeps in a read or write of a descriptor that is no file. */
static bool sleeps_in_unwatched_io(struct thread *t) {
    char text[256];
    struct stat st;
    unsigned long call, fd;
    proc_read(t->tid, "syscall", text, sizeof text);
    if (t->program->watches_io || sscanf(text, "%lu %lx", &call, &fd) != 2) return false;
    if (call != CALL_read && call != CALL_write && call != CALL_readv && call != CALL_writev) return false;
    bool is_stream = fstat(descriptor_copy(t, fd), &st) == 0 && !S_ISREG(st.st_mode);
    thread_close_copies(t);
    return is_stream;
}

void watchdog_on_alarm(struct thread *t, uint32_t alarms, bool in_own_code) {
    struct watchdog *w = t->k->watchdog;
    uint64_t ticks;
    if (!in_own_code) return;
    char state = read_thread_state(t->tid, &ticks);
    if (alarms == 1) w->ticks = ticks;
    w->spins |= state == 'R' && ticks >= w->ticks + SPIN_TICKS;
    if (w->spins || (state == 'S' && sleeps_in_unwatched_io(t))) thread_ptrace(t, PTRACE_INTERRUPT, 0, 0);
}

void watchdog_on_interrupt(struct thread *t) {
    struct watchdog *w = t->k->watchdog;
    if (w->spins) {
        w->spins = false;
        report_finding(t, FINDING_NOT_REPEATABLE, "a thread computed for two seconds without waiting");
        thread_hold(t, SPIN_HOLD_NS);
        return;
    }
    syscall_begin(t, false);
    t->in_call = t->in_call && (int64_t)t->registers.orig_rax >= 0 && is_interrupted_result(syscall_result(t));
    if (t->in_call) program_watch_io(t);
}
