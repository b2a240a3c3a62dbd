/* harrow and all threads of its programs share one real CPU, and move together. */
/* Tier: check no-valgrind */
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>

#include "harness/kernel/tracing/tracing.h"
#include "tests/harness/kernel/probes.h"

#ifdef __x86_64__

#define PROBE_THREADS 3

static void *sleep_in_thread(void *unused) {
    sleep_ms(2 * LATER_MS);
    return nullptr;
}

static void all_threads_follow_harrow_to_another_cpu(void) {
    pthread_t threads[PROBE_THREADS - 1];
    for (size_t i = 0; i < PROBE_THREADS - 1; i++) pthread_create(&threads[i], nullptr, sleep_in_thread, nullptr);
    for (size_t i = 0; i < PROBE_THREADS - 1; i++) pthread_join(threads[i], nullptr);
    puts("they have");
}

static bool is_pinned_to(pid_t tid, int cpu) {
    cpu_set_t cpus;
    return sched_getaffinity(tid, sizeof cpus, &cpus) == 0 && CPU_COUNT(&cpus) == 1 && CPU_ISSET((size_t)cpu, &cpus);
}

static bool are_all_pinned_to(const struct kernel *k, int cpu) {
    size_t pinned = 0;
    for (size_t i = 0; i < k->tracer->threads_count; i++)
        pinned += k->tracer->threads[i]->state != THREAD_DEAD && is_pinned_to(k->tracer->threads[i]->tid, cpu);
    return pinned == PROBE_THREADS && is_pinned_to(0, cpu);
}

/* No test can count on an idle CPU, so this one forbids the current CPU. It kills the probe if a thread stays there.
 * The probe runs twice, and the second kernel has another CPU to move to only if the first one has unpinned harrow. */
static void move(struct kernel *k) {
    const struct pinning before = k->tracer->pinning;
    bool good = are_all_pinned_to(k, before.cpu);

    CPU_CLR((size_t)before.cpu, &k->tracer->pinning.allowed);
    k->tracer->pinning.next_choice_ns = 0;
    pinning_update(k);
    k->tracer->pinning.allowed = before.allowed;

    good &= k->tracer->pinning.cpu != before.cpu && are_all_pinned_to(k, k->tracer->pinning.cpu);
    if (!good) kernel_signal(k, 0, 0, SIGKILL);
}

static const char *has_one_cpu(void) {
    cpu_set_t cpus;
    return sched_getaffinity(0, sizeof cpus, &cpus) || CPU_COUNT(&cpus) < 2 ? "this test may use only one CPU"
                                                                            : nullptr;
}

static const struct probe probes[] = {
    PROBE(all_threads_follow_harrow_to_another_cpu, .expected = "they have\n", .act = move, .unavailable = has_one_cpu),
};
PROBES_MAIN(probes)

#else

int main(void) {
    puts("skip programs in simulated time: they need x86-64");
}

#endif
