/*
 * Adjusts the scheduling of threads to the runtimes of Go and Java.
 *
 * Go's runtime wakes up often to find nothing to do, and each time costs a stop. We let two of its waits last longer,
 * as Linux may. Its monitor thread sleeps for 20 us in a loop. Its main job is to take the processor from a goroutine
 * that is blocked in a system call, or that has run for 10 ms. Computing takes no simulated time, so only a goroutine
 * that polls the clock runs that long. The monitor may sleep long while there is neither.
 *
 * A hot loop in Java wakes a compiler thread, and goes on in the interpreter without another call. The compiler would
 * get no turn, so the loop would stay slow, and its counters would hide from spin.c that it waits. So a thread that
 * wakes a compiler waits until that has no more to do. Unlike preemption, this does not depend on real time.
 */
#include <fcntl.h>
#include <linux/futex.h>

#include "harness/kernel/scheduling/scheduling.h"

#define MONITOR_SLEEP_NS (20 * NS_PER_US)
#define MONITOR_SLEEP_MAX_NS (10 * NS_PER_MS) /* the longest that it asks for */
#define IDLE_SLEEP_NS (100 * NS_PER_MS)
#define LOOKS 2              /* it needs so many to see that a goroutine is blocked */
#define POLLING_NS NS_PER_MS /* a thread that has done nothing but read the clock for this long is in a loop */

static bool polls_the_clock(const struct thread *t) {
    return t->state == THREAD_WAITING && t->schedule->wait == WAIT_CLOCK &&
           t->k->now_ns >= t->schedule->polling_from_ns + POLLING_NS;
}

/* The runtime parks its threads on a plain futex or in epoll_pwait. */
static bool blocks_a_goroutine(const struct thread *t) {
    if (t->state != THREAD_WAITING || t->schedule->is_go_monitor || is_paced(t->schedule->wait)) return false;
    if (t->schedule->wait == WAIT_FUTEX) return t->args[1] != FUTEX_WAIT_PRIVATE;
    return t->schedule->wait != WAIT_DESCRIPTORS || t->call != CALL_epoll_pwait;
}

static bool holds_a_processor(const struct thread *t) {
    return blocks_a_goroutine(t) || (polls_the_clock(t) && !t->schedule->is_go_monitor);
}

static uint64_t monitor_sleep_ns(struct thread *t) {
    const struct kernel *k = t->k;
    bool is_needed = false;
    for (size_t i = 0; i < k->tracer->threads_count; i++)
        is_needed |= k->tracer->threads[i]->program == t->program && holds_a_processor(k->tracer->threads[i]);
    if (!is_needed) return IDLE_SLEEP_NS;
    return ++t->schedule->short_sleeps < LOOKS ? MONITOR_SLEEP_NS : MONITOR_SLEEP_MAX_NS;
}

void go_adjust_sleep(struct thread *t) {
    uint64_t time[2];
    if (!t->program->is_go || t->call != CALL_nanosleep || !memory_read(t, t->args[0], time, sizeof time)) return;
    if (time[0] || time[1] > MONITOR_SLEEP_MAX_NS) return;
    t->schedule->is_go_monitor |= time[1] == MONITOR_SLEEP_NS;
    if (t->schedule->is_go_monitor) t->deadline = deadline_after(t, monitor_sleep_ns(t));
}

void go_wake_monitor(const struct thread *t) {
    const struct kernel *k = t->k;
    if (!t->program->is_go || !holds_a_processor(t)) return;
    for (size_t i = 0; i < k->tracer->threads_count; i++) {
        struct thread *monitor = k->tracer->threads[i];
        if (monitor->program != t->program || !monitor->schedule->is_go_monitor) continue;
        struct deadline soon = deadline_after(monitor, MONITOR_SLEEP_NS);
        monitor->schedule->short_sleeps = 0;
        if (monitor->state == THREAD_WAITING && monitor->schedule->wait == WAIT_TIME && soon.ns < monitor->deadline.ns)
            thread_change_deadline(monitor, soon);
    }
}

/* The runtime has just polled, and never closes its epoll. So we need not check it now, and can keep our duplicate. */
bool go_wait_for_network(struct thread *t) {
    struct program *p = t->program;
    if (!p->is_go || t->call != CALL_epoll_pwait) return false;
    if (p->schedule->go_epoll.copy < 0) {
        p->schedule->go_epoll.fd = (int)t->args[0];
        p->schedule->go_epoll.copy = fcntl(descriptor_copy(t, t->args[0]), F_DUPFD_CLOEXEC, 0);
    }
    if (p->schedule->go_epoll.copy < 0 || p->schedule->go_epoll.fd != (int)t->args[0]) return false;
    wait_add_descriptor(t, p->schedule->go_epoll.copy, POLLIN);
    thread_wait(t, WAIT_DESCRIPTORS);
    return true;
}

void go_forget_epoll(struct program *p) {
    if (p->schedule->go_epoll.copy >= 0) close(p->schedule->go_epoll.copy);
    p->schedule->go_epoll.copy = -1;
}

/* The runtime rounds a timeout down to milliseconds, and then waits for another millisecond. */
uint64_t go_epoll_timeout_ms(const struct thread *t, uint64_t ms) {
    return t->program->is_go && t->call == CALL_epoll_pwait && ms > 1 ? ms + 1 : ms;
}

/* A new thread has its creator's name at first. A compiler's creator is the main thread, or another compiler. */
static bool is_compiler(struct thread *t) {
    char *name = t->schedule->spin.java_name;
    if (!*name || !strcmp(name, "java\n")) proc_read(t->tid, "comm", name, sizeof t->schedule->spin.java_name);
    return strstr(name, " Compiler");
}

void java_await_compilers(struct thread *t) {
    const struct kernel *k = t->k;
    if (strcmp(t->program->name, "java")) return;
    for (size_t i = 0; i < k->tracer->threads_count; i++) {
        struct thread *other = k->tracer->threads[i];
        bool is_ahead = other->state == THREAD_WAITING &&
                        (other->schedule->wait == WAIT_BUSY || other->schedule->wait == WAIT_CLOCK);
        if (other->program != t->program || (other->state != THREAD_READY && !is_ahead) || !is_compiler(other))
            continue;
        uint64_t until_ns = is_ahead ? deadline_time_ns(k, t->program->host, other->deadline) : 0;
        if (!is_compiler(t)) thread_hold(t, until_ns > k->now_ns ? until_ns - k->now_ns : 0);
        return;
    }
}

bool java_handle_futex(struct thread *t) {
    if (t->call != CALL_futex || t->wake || strcmp(t->program->name, "java")) return false;
    handle_futex(t);
    if (t->answered && syscall_result(t) > 0) java_await_compilers(t);
    return true;
}
