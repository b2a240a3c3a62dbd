/*
 * The processors that a program sees, and the time that it uses on them.
 *
 * The number of processors is a setting of the run, so that thread pools have the same size on every machine. A
 * thread's affinity is only remembered: all threads stay on the real processor that harrow chose.
 *
 * Computing takes no simulated time, so a thread uses processor time only while it is held for being busy, and when it
 * reads its processor time. All of it counts as user time.
 */
#include <errno.h>
#include <sched.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/times.h>
#include <sys/wait.h>

#include "harness/kernel/scheduling/scheduling.h"

#define REPORTED_MEMORY_KIB 40000

/* A negative clock id has the complement of a process or thread id above these bits. */
#define CLOCK_FLAG_BITS 3
#define CLOCK_OF_THREAD 4
#define CLOCK_OF_DEVICE 3

uint64_t all_processors(const struct kernel *k) {
    return UINT64_MAX >> (KERNEL_PROCESSORS_MAX - k->options.processors);
}

static uint64_t affinity_of(const struct thread *t) {
    return all_processors(t->k) & ~t->schedule->avoided_processors;
}

/* Returns the thread that the call's first argument names, or NULL. */
static struct thread *find_subject(struct thread *t) {
    pid_t id = (pid_t)t->args[0];
    if (id == 0) return t;
    for (size_t i = 0; i < t->k->tracer->threads_count; i++) {
        struct thread *other = t->k->tracer->threads[i];
        if (other->program && in_same_pid_namespace(other->program, t->program) && thread_inner_tid(other) == id)
            return other;
    }
    return nullptr;
}

static int64_t get_affinity(struct thread *t) {
    uint32_t size = (uint32_t)t->args[1];
    if (size == 0 || size % sizeof(uint64_t)) return -EINVAL;
    const struct thread *subject = find_subject(t);
    if (!subject) return -ESRCH;
    uint64_t mask = affinity_of(subject);
    return memory_write(t, t->args[2], &mask, sizeof mask) ? (int64_t)sizeof mask : -EFAULT;
}

static int64_t set_affinity(struct thread *t) {
    uint32_t size = (uint32_t)t->args[1];
    uint64_t mask = 0;
    if (!memory_read(t, t->args[2], &mask, size < sizeof mask ? size : sizeof mask)) return -EFAULT;
    struct thread *subject = find_subject(t);
    if (!subject) return -ESRCH;
    if (!(mask & all_processors(t->k))) return -EINVAL;
    subject->schedule->avoided_processors = ~mask;
    return 0;
}

void handle_affinity(struct thread *t) {
    syscall_return(t, t->call == CALL_sched_getaffinity ? get_affinity(t) : set_affinity(t));
}

/* Every thread has the normal policy, whatever harrow's own is: under `chrt --idle`, Linux would refuse to set it. */
void handle_scheduler(struct thread *t) {
    int policy = t->call == CALL_sched_setscheduler ? (int)t->args[1] & ~SCHED_RESET_ON_FORK : SCHED_OTHER;
    if (!find_subject(t))
        syscall_return(t, -ESRCH);
    else if (policy == SCHED_OTHER || policy == SCHED_BATCH || policy == SCHED_IDLE)
        syscall_return(t, SCHED_OTHER); /* 0, which also means success */
    else
        syscall_return(t, policy == SCHED_FIFO || policy == SCHED_RR ? -EPERM : -EINVAL);
}

/* A thread always runs on the first processor that its affinity allows. */
void handle_getcpu(struct thread *t) {
    const uint32_t answers[] = {(uint32_t)__builtin_ctzll(affinity_of(t)), 0}; /* the processor and its NUMA node */
    bool written = true;
    for (int i = 0; i < 2; i++)
        if (t->args[i]) written &= memory_write(t, t->args[i], &answers[i], sizeof *answers);
    syscall_return(t, written ? 0 : -EFAULT);
}

void processor_charge(struct thread *t, uint64_t ns) {
    t->schedule->processor_ns += ns;
    t->program->schedule->processor_ns += ns;
    timers_check_processor_time(t->k);
}

struct clock processor_clock_find(const struct thread *t, clockid_t id) {
    bool is_own = id == CLOCK_PROCESS_CPUTIME_ID || id == CLOCK_THREAD_CPUTIME_ID;
    if (!is_own && (id >= 0 || (id & CLOCK_OF_DEVICE) == CLOCK_OF_DEVICE)) return (struct clock){BASE_NEVER};
    pid_t inner = is_own ? 0 : ~id >> CLOCK_FLAG_BITS;
    if (is_own ? id == CLOCK_THREAD_CPUTIME_ID : id & CLOCK_OF_THREAD) {
        const struct thread *owner = inner ? thread_with_tid(t->program, inner) : t;
        return owner ? (struct clock){BASE_PROCESSOR, .thread = owner->tid} : (struct clock){BASE_NEVER};
    }
    const struct program *owner = inner ? program_with_pid(t->program, inner) : t->program;
    return owner ? (struct clock){BASE_PROCESSOR, .program = owner->pid} : (struct clock){BASE_NEVER};
}

uint64_t processor_clock_ns(const struct kernel *k, struct clock clock) {
    for (size_t i = 0; i < k->tracer->threads_count; i++) {
        const struct thread *t = k->tracer->threads[i];
        if (t->state == THREAD_DEAD) continue;
        if (t->tid == clock.thread) return t->schedule->processor_ns;
        if (t->program->pid == clock.program) return t->program->schedule->processor_ns;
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
    int who = (int)t->args[0];
    if (who != RUSAGE_SELF && who != RUSAGE_THREAD && who != RUSAGE_CHILDREN) return; /* Linux returns EINVAL */
    if (!clock_take_reading(t, true)) return;
    uint64_t ns = who == RUSAGE_SELF     ? p->schedule->processor_ns
                  : who == RUSAGE_THREAD ? t->schedule->processor_ns
                                         : p->schedule->children_processor_ns;
    syscall_return(t, write_usage(t, t->args[1], ns) ? 0 : -EFAULT);
}

void handle_times(struct thread *t) {
    const struct program *p = t->program;
    if (!clock_take_reading(t, true)) return;
    struct tms used = {.tms_utime = (clock_t)(p->schedule->processor_ns / PROC_TICK_NS),
                       .tms_cutime = (clock_t)(p->schedule->children_processor_ns / PROC_TICK_NS)};
    bool written = !t->args[0] || memory_write(t, t->args[0], &used, sizeof used);
    syscall_return(t, written ? (int64_t)(host_time_ns(t->k, p->host, BASE_MONOTONIC) / PROC_TICK_NS) : -EFAULT);
}

/* Leaves the time of a program that has ended with its parent, until the parent waits for it. */
void processor_on_exit(struct program *p) {
    free(p->schedule->zombies);
    for (size_t i = 0;
         (p->schedule->processor_ns || p->schedule->children_processor_ns) && i < p->k->tracer->programs_count; i++) {
        struct program *parent = p->k->tracer->programs[i];
        if (parent->pid != p->parent_pid || !program_inner_pid(p)) continue;
        ARRAY_ROOM(parent->schedule->zombies, parent->schedule->zombies_count, parent->schedule->zombies_capacity);
        parent->schedule->zombies[parent->schedule->zombies_count++] =
            (struct zombie){p->inner_pid, p->schedule->processor_ns, p->schedule->children_processor_ns};
    }
}

/* Returns the times of a child. With `reaped`, one that has ended is forgotten, and its times go to the parent. */
static struct zombie child_times(struct program *parent, pid_t inner_pid, bool reaped) {
    for (size_t i = 0; i < parent->schedule->zombies_count; i++) {
        struct zombie z = parent->schedule->zombies[i];
        if (z.inner_pid != inner_pid) continue;
        if (reaped) {
            parent->schedule->children_processor_ns += z.own_ns + z.children_ns;
            parent->schedule->zombies[i] = parent->schedule->zombies[--parent->schedule->zombies_count];
        }
        return z;
    }
    const struct program *p = program_with_pid(parent, inner_pid);
    return p ? (struct zombie){inner_pid, p->schedule->processor_ns, p->schedule->children_processor_ns}
             : (struct zombie){};
}

void processor_on_child_wait(struct thread *t) {
    bool is_wait4 = t->call == CALL_wait4;
    uint64_t usage_at = t->args[is_wait4 ? 3 : 4];
    siginfo_t info = {.si_pid = (pid_t)syscall_result(t)};
    if (syscall_result(t) < 0 || (is_wait4 && !info.si_pid)) return;
    if (!is_wait4) memory_read(t, t->args[2], &info, sizeof info);
    if (!usage_at && !t->program->schedule->zombies_count) return;
    struct zombie z = child_times(t->program, info.si_pid, is_wait4 || !(t->args[3] & WNOWAIT));
    if (usage_at) write_usage(t, usage_at, z.own_ns + z.children_ns);
}

bool signal_complete_info(struct thread *t, siginfo_t *info) {
    if (info->si_code == SI_TIMER) {
        timer_complete_signal(t, info);
        return true;
    }
    if (info->si_signo != SIGCHLD || info->si_code < CLD_EXITED || info->si_code > CLD_CONTINUED) return false;
    info->si_utime = (clock_t)(child_times(t->program, info->si_pid, false).own_ns / PROC_TICK_NS);
    info->si_stime = 0;
    return true;
}
