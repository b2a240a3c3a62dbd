/* Limits the processor time of child processes with a duty cycle. */
#include "nemesis/process/internal.h"

#include <signal.h>

#include "base/clock.h"
#include "base/thread.h"

#define DUTY_CYCLE_NS (10 * NS_PER_MS)
#define SLOWED_PROCESSES_MAX (NODES_MAX * PROGRAMS_MAX)

/* One thread stops and continues all slowed processes, and exists only while there are any. The lock protects the list
 * and every SIGSTOP and SIGCONT, so the thread never continues a process that is paused or has left the list. */
static pthread_mutex_t slow_lock = PTHREAD_MUTEX_INITIALIZER;
static struct process *slowed[SLOWED_PROCESSES_MAX];
static uint32_t slowed_count;
static pthread_t slow_thread;

static void sleep_until(uint64_t time_ns) {
    struct timespec t = {(time_t)(time_ns / NS_PER_S), (long)(time_ns % NS_PER_S)};
    while (clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &t, nullptr)) continue;
}

/* Signals the unpaused processes whose share is `percent`, or all unpaused ones for 0. */
static void signal_slowed_processes(int number, uint32_t percent) {
    for (uint32_t i = 0; i < slowed_count; i++)
        if (!slowed[i]->paused && (percent == 0 || slowed[i]->slow_percent == percent)) {
            process_signal_all(slowed[i], number);
            slowed[i]->slow_stops += number == SIGSTOP;
        }
}

/* Returns the smallest slow_percent above `percent` among the slowed processes, or 100 if there is none. */
static uint32_t next_slow_percent(uint32_t percent) {
    uint32_t next = 100;
    for (uint32_t i = 0; i < slowed_count; i++)
        if (slowed[i]->slow_percent > percent && slowed[i]->slow_percent < next) next = slowed[i]->slow_percent;
    return next;
}

static void *run_duty_cycle(void *unused) {
    uint64_t period_start_ns = monotonic_ns();
    pthread_mutex_lock(&slow_lock);
    while (slowed_count) {
        signal_slowed_processes(SIGCONT, 0);
        for (uint32_t at = next_slow_percent(0);; at = next_slow_percent(at)) {
            pthread_mutex_unlock(&slow_lock);
            sleep_until(period_start_ns + at * DUTY_CYCLE_NS / 100);
            pthread_mutex_lock(&slow_lock);
            if (at == 100) break;
            signal_slowed_processes(SIGSTOP, at);
        }
        period_start_ns += DUTY_CYCLE_NS;
        if (monotonic_ns() > period_start_ns + DUTY_CYCLE_NS)
            period_start_ns = monotonic_ns(); /* skip the missed periods */
    }
    pthread_mutex_unlock(&slow_lock);
    return unused;
}

void slow_set_percent(struct process *p, uint32_t percent) {
    bool on = percent > 0 && percent < 100;
    pthread_mutex_lock(&slow_lock);
    uint32_t before = slowed_count;
    bool was_on = p->slow_percent != 0;
    for (uint32_t i = 0; i < slowed_count; i++)
        if (slowed[i] == p) slowed[i] = slowed[--slowed_count];
    p->slow_percent = on ? percent : 0;
    if (on) {
        assert(slowed_count < SLOWED_PROCESSES_MAX);
        slowed[slowed_count++] = p;
    }
    if (was_on && !on && !p->paused) process_signal_all(p, SIGCONT);
    bool last = before > 0 && slowed_count == 0;
    if (before == 0 && slowed_count == 1) {
        int failed = thread_start(&slow_thread, run_duty_cycle, nullptr);
        assert(!failed);
    }
    pthread_mutex_unlock(&slow_lock);
    if (last) pthread_join(slow_thread, nullptr);
}

void slow_set_paused(struct process *p, bool paused) {
    pthread_mutex_lock(&slow_lock);
    p->paused = paused;
    process_signal_all(p, paused ? SIGSTOP : SIGCONT);
    pthread_mutex_unlock(&slow_lock);
}

uint64_t process_slow_stops(const struct process *p) {
    pthread_mutex_lock(&slow_lock);
    uint64_t stops = p->slow_stops;
    pthread_mutex_unlock(&slow_lock);
    return stops;
}
