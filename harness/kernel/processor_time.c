/*
 * The processor time of threads and programs. Computing takes no simulated time, so a thread uses processor time only
 * while it is held for being busy, and when it reads its processor time. All of it counts as user time.
 */
#include <errno.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/times.h>
#include <sys/wait.h>

#include "harness/kernel/clocks.h"

#define TICK_NS (10 * NS_PER_MS)
#define REPORTED_MEMORY_KIB 40000

/* A negative clock id has the complement of a process or thread id above these bits. */
#define CLOCK_FLAG_BITS 3
#define CLOCK_OF_THREAD 4
#define CLOCK_OF_DEVICE 3

void processor_charge(struct thread *t, uint64_t ns) {
    t->processor_ns += ns;
    t->program->processor_ns += ns;
    timers_check_processor_time(t->k);
}

struct clock processor_clock_find(const struct thread *t, clockid_t id) {
    bool is_own = id == CLOCK_PROCESS_CPUTIME_ID || id == CLOCK_THREAD_CPUTIME_ID;
    if (!is_own && (id >= 0 || (id & CLOCK_OF_DEVICE) == CLOCK_OF_DEVICE)) return (struct clock){TIME_NEVER};
    pid_t inner = is_own ? 0 : ~id >> CLOCK_FLAG_BITS;
    if (is_own ? id == CLOCK_THREAD_CPUTIME_ID : id & CLOCK_OF_THREAD) {
        const struct thread *owner = inner ? thread_with_tid(t->program, inner) : t;
        return owner ? (struct clock){TIME_PROCESSOR, .thread = owner->tid} : (struct clock){TIME_NEVER};
    }
    const struct program *owner = inner ? program_with_pid(t->k, t->program->host, inner) : t->program;
    return owner ? (struct clock){TIME_PROCESSOR, .program = owner->pid} : (struct clock){TIME_NEVER};
}

uint64_t processor_clock_ns(const struct kernel *k, struct clock clock) {
    for (size_t i = 0; i < k->threads_count; i++) {
        const struct thread *t = k->threads[i];
        if (t->state == THREAD_DEAD) continue;
        if (t->tid == clock.thread) return t->processor_ns;
        if (t->program->pid == clock.program) return t->program->processor_ns;
    }
    return 0;
}

static bool write_usage(const struct thread *t, uint64_t at, uint64_t ns) {
    struct rusage usage = {.ru_utime = {(time_t)(ns / NS_PER_S), (suseconds_t)(ns % NS_PER_S / NS_PER_US)},
                           .ru_maxrss = REPORTED_MEMORY_KIB};
    return memory_write(t, at, &usage, sizeof usage);
}

void handle_getrusage(struct thread *t) {
    const struct program *p = t->program;
    int who = (int)syscall_arg(t, 0);
    if (who != RUSAGE_SELF && who != RUSAGE_THREAD && who != RUSAGE_CHILDREN) return; /* Linux returns EINVAL */
    if (!clock_take_reading(t, true)) return;
    uint64_t ns = who == RUSAGE_SELF     ? p->processor_ns
                  : who == RUSAGE_THREAD ? t->processor_ns
                                         : p->children_processor_ns;
    syscall_return(t, write_usage(t, syscall_arg(t, 1), ns) ? 0 : -EFAULT);
}

void handle_times(struct thread *t) {
    const struct program *p = t->program;
    if (!clock_take_reading(t, true)) return;
    struct tms used = {.tms_utime = (clock_t)(p->processor_ns / TICK_NS),
                       .tms_cutime = (clock_t)(p->children_processor_ns / TICK_NS)};
    bool written = !syscall_arg(t, 0) || memory_write(t, syscall_arg(t, 0), &used, sizeof used);
    syscall_return(t, written ? (int64_t)(host_time_ns(t->k, p->host, TIME_MONOTONIC) / TICK_NS) : -EFAULT);
}

/* Leaves the time of a program that has ended with its parent, until the parent waits for it. */
void processor_on_exit(struct program *p) {
    free(p->zombies);
    for (size_t i = 0; (p->processor_ns || p->children_processor_ns) && i < p->k->programs_count; i++) {
        struct program *parent = p->k->programs[i];
        if (parent->pid != p->parent_pid || !program_inner_pid(p)) continue;
        ARRAY_ROOM(parent->zombies, parent->zombies_count, parent->zombies_capacity);
        parent->zombies[parent->zombies_count++] =
            (struct zombie){p->inner_pid, p->processor_ns, p->children_processor_ns};
    }
}

/* Returns the times of a child. With `reaped`, one that has ended is forgotten, and its times go to the parent. */
static struct zombie child_times(struct program *parent, pid_t inner_pid, bool reaped) {
    for (size_t i = 0; i < parent->zombies_count; i++) {
        struct zombie z = parent->zombies[i];
        if (z.inner_pid != inner_pid) continue;
        if (reaped) {
            parent->children_processor_ns += z.own_ns + z.children_ns;
            parent->zombies[i] = parent->zombies[--parent->zombies_count];
        }
        return z;
    }
    const struct program *p = program_with_pid(parent->k, parent->host, inner_pid);
    return p ? (struct zombie){inner_pid, p->processor_ns, p->children_processor_ns} : (struct zombie){0};
}

void processor_on_child_wait(struct thread *t) {
    bool is_wait4 = t->call == CALL_wait4;
    uint64_t usage_at = syscall_arg(t, is_wait4 ? 3 : 4);
    siginfo_t info = {.si_pid = (pid_t)syscall_result(t)};
    if (syscall_result(t) < 0 || (is_wait4 && !info.si_pid)) return;
    if (!is_wait4) memory_read(t, syscall_arg(t, 2), &info, sizeof info);
    if (!usage_at && !t->program->zombies_count) return;
    struct zombie z = child_times(t->program, info.si_pid, is_wait4 || !(syscall_arg(t, 3) & WNOWAIT));
    if (usage_at) write_usage(t, usage_at, z.own_ns + z.children_ns);
}

bool signal_complete_info(struct thread *t, siginfo_t *info) {
    if (info->si_code == SI_TIMER) {
        timer_complete_signal(t, info);
        return true;
    }
    if (info->si_signo != SIGCHLD || info->si_code < CLD_EXITED || info->si_code > CLD_CONTINUED) return false;
    info->si_utime = (clock_t)(child_times(t->program, info->si_pid, false).own_ns / TICK_NS);
    info->si_stime = 0;
    return true;
}
