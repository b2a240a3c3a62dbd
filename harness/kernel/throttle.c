/*
 * Limits how often threads run that have nothing to do.
 *
 * Simulated time passes only while all threads wait. So a thread that makes call after call is held now and then:
 * briefly while it may be working, and twice as long each time once it is clearly waiting for something. A thread that
 * other threads wake in between is working with them, as Erlang does while it loads code. Its holds grow slowly.
 *
 * Go's runtime wakes up often to find nothing to do, and each time costs a stop. We let two of its waits last longer,
 * as Linux may. Its monitor thread sleeps for 20 us in a loop. Its main job is to take the processor from a goroutine
 * that is blocked in a system call, so it may sleep long while there is none.
 */
#include <fcntl.h>
#include <linux/futex.h>
#include <unistd.h>

#include "harness/kernel/internal.h"

#define CALLS_MAX 1000u          /* at one simulated time */
#define FRUITLESS_CALLS_MAX 100u /* the same limit for calls that found nothing to do */
#define HOLD_NS (100 * NS_PER_US)
#define SHORT_HOLDS_MAX 200u /* for a thread that may be working; initdb needs about 50 in a row */
#define DOUBLINGS_MAX 13u    /* up to 0.8 s */
#define HOLDS_PER_DOUBLING 50u
#define POLL_WAIT_NS (500 * NS_PER_US)
#define POLL_DOUBLINGS_MAX 4u /* up to 8 ms */
#define YIELD_NS NS_PER_US
#define YIELDS_PER_DOUBLING 8u

#define MONITOR_SLEEP_NS (20 * NS_PER_US)
#define MONITOR_SLEEP_MAX_NS (10 * NS_PER_MS) /* the longest that it asks for */
#define IDLE_SLEEP_NS (100 * NS_PER_MS)
#define LOOKS 2 /* it needs so many to see that a goroutine is blocked */

static uint64_t doubled(uint64_t ns, uint32_t times) {
    return ns << (times < DOUBLINGS_MAX ? times : DOUBLINGS_MAX);
}

void throttle_count_fruitless(struct thread *t) {
    t->throttle.fruitless_calls++;
}

/* The holds of a program that polls in its main loop would soon delay each of its messages by most of a second. */
bool throttle_poll(struct thread *t) {
    struct throttle *b = &t->throttle;
    b->polls_wait |= t->k->options.polls_wait && b->fruitless_calls + 1 >= FRUITLESS_CALLS_MAX;
    if (!b->polls_wait) {
        throttle_count_fruitless(t);
        return false;
    }
    b->until_ns = t->k->now_ns + doubled(POLL_WAIT_NS, b->poll_waits);
    b->poll_waits += b->poll_waits < POLL_DOUBLINGS_MAX;
    t->deadline = (struct deadline){TIME_SIMULATED, b->until_ns};
    return true;
}

/* Returns the time for which the thread must be held before its next call, or 0. */
static uint64_t count_call(struct throttle *b, uint64_t now_ns) {
    if (now_ns != b->at_ns) {
        b->calls = b->fruitless_calls = 0;
        if (now_ns != b->until_ns) b->holds = b->all_holds = b->yields = 0; /* it has waited by itself */
        b->at_ns = now_ns;
    }
    if (b->fruitless_calls >= FRUITLESS_CALLS_MAX && b->holds < SHORT_HOLDS_MAX) b->holds = SHORT_HOLDS_MAX;
    if (++b->calls < CALLS_MAX && b->fruitless_calls < FRUITLESS_CALLS_MAX) return 0;
    b->holds++;
    uint32_t slow = b->all_holds++ / HOLDS_PER_DOUBLING;
    return doubled(HOLD_NS, b->holds > SHORT_HOLDS_MAX + slow ? b->holds - SHORT_HOLDS_MAX : slow);
}

/* The hold comes before the handler's first run, which therefore is repeated with WAKE_NONE. */
bool throttle_if_busy(struct thread *t) {
    if (t->wake && t->wait == WAIT_THROTTLED) {
        t->wake = WAKE_NONE;
        t->deadline = (struct deadline){TIME_NEVER};
    }
    if (t->wake == WAKE_EVENT) t->throttle.holds = t->throttle.fruitless_calls = t->throttle.poll_waits = 0;
    uint64_t hold_ns = t->wake ? 0 : count_call(&t->throttle, t->k->now_ns);
    if (!hold_ns) return false;
    t->throttle.until_ns = t->k->now_ns + hold_ns;
    t->deadline = (struct deadline){TIME_SIMULATED, t->throttle.until_ns};
    thread_wait(t, WAIT_THROTTLED);
    return true;
}

void handle_yield(struct thread *t) {
    uint64_t hold_ns = doubled(YIELD_NS, t->throttle.yields++ / YIELDS_PER_DOUBLING);
    if (hold_ns > NS_PER_MS) hold_ns = NS_PER_MS;
    t->throttle.until_ns = t->k->now_ns + hold_ns;
    syscall_return(t, 0);
    thread_hold(t, hold_ns);
}

/* The runtime parks its threads on a plain futex or in epoll_pwait. */
static bool blocks_a_goroutine(const struct thread *t) {
    if (t->state != THREAD_WAITING || t->is_go_monitor) return false;
    if (t->wait == WAIT_FUTEX) return t->args[1] != FUTEX_WAIT_PRIVATE;
    return t->wait != WAIT_DESCRIPTORS || t->call != CALL_epoll_pwait;
}

static uint64_t monitor_sleep_ns(struct thread *t) {
    const struct kernel *k = t->k;
    bool is_needed = false;
    for (size_t i = 0; i < k->threads_count; i++)
        is_needed |= k->threads[i]->program == t->program && blocks_a_goroutine(k->threads[i]);
    if (!is_needed) return IDLE_SLEEP_NS;
    return ++t->short_sleeps < LOOKS ? MONITOR_SLEEP_NS : MONITOR_SLEEP_MAX_NS;
}

void go_adjust_sleep(struct thread *t) {
    uint64_t time[2];
    if (!t->program->is_go || t->call != CALL_nanosleep || !memory_read(t, t->args[0], time, sizeof time)) return;
    if (time[0] || time[1] > MONITOR_SLEEP_MAX_NS) return;
    t->is_go_monitor |= time[1] == MONITOR_SLEEP_NS;
    if (t->is_go_monitor) t->deadline = deadline_after(t, monitor_sleep_ns(t));
}

void go_wake_monitor(const struct thread *t) {
    const struct kernel *k = t->k;
    if (!t->program->is_go || !blocks_a_goroutine(t)) return;
    for (size_t i = 0; i < k->threads_count; i++) {
        struct thread *monitor = k->threads[i];
        if (monitor->program != t->program || !monitor->is_go_monitor) continue;
        struct deadline soon = deadline_after(monitor, MONITOR_SLEEP_NS);
        monitor->short_sleeps = 0;
        if (monitor->state == THREAD_WAITING && monitor->wait == WAIT_TIME && soon.ns < monitor->deadline.ns)
            thread_change_deadline(monitor, soon);
    }
}

/* The runtime has just polled, and never closes its epoll. So we need not check it now, and can keep our duplicate. */
bool go_wait_for_network(struct thread *t) {
    struct program *p = t->program;
    if (!p->is_go || t->call != CALL_epoll_pwait) return false;
    if (p->go_epoll.copy < 0) {
        p->go_epoll.fd = (int)t->args[0];
        p->go_epoll.copy = fcntl(descriptor_copy(t, t->args[0]), F_DUPFD_CLOEXEC, 0);
    }
    if (p->go_epoll.copy < 0 || p->go_epoll.fd != (int)t->args[0]) return false;
    wait_add_descriptor(t, p->go_epoll.copy, POLLIN);
    thread_wait(t, WAIT_DESCRIPTORS);
    return true;
}

void go_forget_epoll(struct program *p) {
    if (p->go_epoll.copy >= 0) close(p->go_epoll.copy);
    p->go_epoll.copy = -1;
}

/* The runtime rounds a timeout down to milliseconds, and then waits for another millisecond. */
uint64_t go_epoll_timeout_ms(const struct thread *t, uint64_t ms) {
    return t->program->is_go && t->call == CALL_epoll_pwait && ms > 1 ? ms + 1 : ms;
}
