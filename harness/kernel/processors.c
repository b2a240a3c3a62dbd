/*
 * The processors that a program sees. Their number is a setting of the run, so that thread pools have the same size on
 * every machine. A thread's affinity is only remembered: all threads stay on the real processor that harrow chose.
 */
#include <errno.h>
#include <sched.h>

#include "harness/kernel/internal.h"

static uint64_t all_processors(const struct kernel *k) {
    return UINT64_MAX >> (KERNEL_PROCESSORS_MAX - k->options.processors);
}

static uint64_t affinity_of(const struct thread *t) {
    return all_processors(t->k) & ~t->avoided_processors;
}

/* Returns the thread that the call's first argument names, or NULL. */
static struct thread *find_subject(struct thread *t) {
    pid_t id = (pid_t)syscall_arg(t, 0);
    if (id == 0) return t;
    for (size_t i = 0; i < t->k->threads_count; i++) {
        struct thread *other = t->k->threads[i];
        if (other->program && other->program->host == t->program->host && thread_inner_tid(other) == id) return other;
    }
    return NULL;
}

static int64_t get_affinity(struct thread *t) {
    uint32_t size = (uint32_t)syscall_arg(t, 1);
    if (size == 0 || size % sizeof(uint64_t)) return -EINVAL;
    const struct thread *subject = find_subject(t);
    if (!subject) return -ESRCH;
    uint64_t mask = affinity_of(subject);
    return memory_write(t, syscall_arg(t, 2), &mask, sizeof mask) ? (int64_t)sizeof mask : -EFAULT;
}

static int64_t set_affinity(struct thread *t) {
    uint32_t size = (uint32_t)syscall_arg(t, 1);
    uint64_t mask = 0;
    if (!memory_read(t, syscall_arg(t, 2), &mask, size < sizeof mask ? size : sizeof mask)) return -EFAULT;
    struct thread *subject = find_subject(t);
    if (!subject) return -ESRCH;
    if (!(mask & all_processors(t->k))) return -EINVAL;
    subject->avoided_processors = ~mask;
    return 0;
}

void handle_affinity(struct thread *t) {
    syscall_return(t, t->call == CALL_sched_getaffinity ? get_affinity(t) : set_affinity(t));
}

/* Every thread has the normal policy, whatever harrow's own is: under `chrt --idle`, Linux would refuse to set it. */
void handle_scheduler(struct thread *t) {
    int policy = t->call == CALL_sched_setscheduler ? (int)syscall_arg(t, 1) & ~SCHED_RESET_ON_FORK : SCHED_OTHER;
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
        if (syscall_arg(t, i)) written &= memory_write(t, syscall_arg(t, i), &answers[i], sizeof *answers);
    syscall_return(t, written ? 0 : -EFAULT);
}
