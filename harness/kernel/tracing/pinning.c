/*
 * Keeps harrow and all programs on one real CPU. Only one of their threads runs at a time, and a switch between two
 * threads costs several times more if they are on different CPUs. The choice of the CPU changes nothing in a run.
 *
 * Linux cannot move pinned threads, so two simulations could share a CPU while another is idle. No choice at the start
 * prevents that: three simulations on two CPUs are spread well until the one that has a CPU to itself ends. So harrow
 * lets Linux choose again and again. It unpins its thread and sleeps for a moment. Linux wakes the thread on the same
 * CPU if that is idle, and otherwise prefers one that is. All other threads then follow.
 */
#include <stdlib.h>

#include "base/clock.h"
#include "harness/kernel/tracing/tracing.h"

#define CHOICE_INTERVAL_NS (50 * NS_PER_MS) /* in real time; a choice takes about 0.1 ms */

/* Errors are ignored: a thread that has just exited needs no CPU, and one that stays behind is only slower. */
static void set_all_affinities(const struct kernel *k, const cpu_set_t *cpus) {
    for (size_t i = 0; i < k->tracer->threads_count; i++)
        if (k->tracer->threads[i]->state != THREAD_DEAD)
            sched_setaffinity(k->tracer->threads[i]->tid, sizeof *cpus, cpus);

    DIR *own_threads = opendir("/proc/self/task"); /* such as those that serve the disks */
    if (!own_threads) return;
    for (const struct dirent *entry; (entry = readdir(own_threads));)
        if (entry->d_name[0] != '.') sched_setaffinity(atoi(entry->d_name), sizeof *cpus, cpus);
    closedir(own_threads);
}

void pinning_begin(struct kernel *k) {
    k->tracer->pinning.cpu = -1;
    if (sched_getaffinity(0, sizeof k->tracer->pinning.allowed, &k->tracer->pinning.allowed))
        k->tracer->pinning.next_choice_ns = NEVER;
    pinning_update(k);
}

void pinning_update(struct kernel *k) {
    struct pinning *p = &k->tracer->pinning;
    uint64_t now_ns = clock_ns(CLOCK_MONOTONIC_COARSE); /* see counter_trap.c */
    if (now_ns < p->next_choice_ns) return;
    p->next_choice_ns = now_ns + CHOICE_INTERVAL_NS;

    sched_setaffinity(0, sizeof p->allowed, &p->allowed);
    nanosleep(&(struct timespec){.tv_nsec = 1}, nullptr);
    int cpu = sched_getcpu();
    if (cpu < 0) return;

    cpu_set_t one;
    CPU_ZERO(&one);
    CPU_SET((size_t)cpu, &one);
    sched_setaffinity(0, sizeof one, &one);
    if (cpu != p->cpu) set_all_affinities(k, &one);
    p->cpu = cpu;
}

void pinning_end(const struct kernel *k) {
    if (k->tracer->pinning.cpu < 0) return;
    sched_setaffinity(0, sizeof k->tracer->pinning.allowed, &k->tracer->pinning.allowed);
    set_all_affinities(k, &k->tracer->pinning.allowed);
}
