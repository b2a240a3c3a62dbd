/*
 * Adds and removes threads and programs. Keeps the run queue, and decides what wakes a waiting thread: a deadline, a
 * descriptor, a signal, or another thread.
 *
 * One thread runs at a time, in FIFO order, until it waits. A thread goes through these states:
 *
 *     READY --threads_run--> RUNNING --thread_wait--> WAITING --thread_wake--> READY
 *
 * The schedule is the same in every run, by induction over the turns. Suppose that two runs are equal so far. Then the
 * same thread is first in the queue. No other thread changes its memory while it runs, and its calls get the same
 * answers, so it waits at the same point. The threads that it has woken enter the queue in an order that depends only
 * on their slots, or on when they began to wait. So the runs are still equal. This makes even a program's thread pools,
 * garbage collector and JIT compiler deterministic.
 *
 * The argument needs two rules. A thread waits here and not inside Linux, which would wake it in real time. And no
 * order may depend on a real thread id or on an address in harrow's memory.
 */
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "harness/kernel/scheduling/scheduling.h"

#define SLOT_BITS 20                            /* in the payload of a deadline's event */
#define WALL_CLOCK_SKEW_MAX_NS (20 * NS_PER_MS) /* clocks differ, so that seeds taken from the time differ too */

struct scheduler *scheduler_new(const struct kernel_options *o) {
    struct scheduler *s = xcalloc(1, sizeof *s);
    struct prng skews;
    prng_seed(&skews, o->seed, 0);
    for (uint32_t i = 0; i < o->hosts; i++) {
        struct host_state *h = &s->hosts[i];
        prng_seed(&h->preemption.prng, o->seed, KERNEL_HOSTS_MAX + i + 1);
        prng_seed(&h->cost_prng, o->seed, 2 * KERNEL_HOSTS_MAX + i + 1);
        h->wall_ns = (int64_t)prng_below(&skews, WALL_CLOCK_SKEW_MAX_NS);
    }
    return s;
}

void scheduler_free(struct kernel *k) {
    for (uint8_t i = 0; i < k->options.hosts; i++) atomics_free(&k->scheduler->hosts[i]);
    for (size_t i = 0; i < k->tracer->threads_count; i++) free(k->tracer->threads[i]->schedule);
    timers_free(k);
    clocks_free(k);
    free(k->scheduler->queue);
    free(k->scheduler->polled);
    free(k->scheduler);
}

struct program *program_add(struct kernel *k, pid_t pid, uint8_t host) {
    struct tracer *tracer = k->tracer;
    struct program *p = xmalloc(sizeof *p);
    *p = (struct program){.k = k, .pid = pid, .root_pid = pid, .status_fd = -1, .host = host};
    p->schedule = xcalloc(1, sizeof *p->schedule);
    p->schedule->started_ns = host_time_ns(k, host, BASE_MONOTONIC);
    p->schedule->go_epoll.copy = -1;
    p->pidfd = (int)syscall(SYS_pidfd_open, pid, 0);
    ARRAY_ROOM(tracer->programs, tracer->programs_count, tracer->programs_capacity);
    tracer->programs[tracer->programs_count++] = p;
    return p;
}

void program_remove(struct program *p) {
    struct tracer *tracer = p->k->tracer;
    assert(p->threads == 0);
    size_t i = 0;
    while (tracer->programs[i] != p) i++;
    memmove(tracer->programs + i, tracer->programs + i + 1, (--tracer->programs_count - i) * sizeof *tracer->programs);
    timers_remove(p, false);
    processor_on_exit(p);
    go_forget_epoll(p);
    close(p->pidfd);
    if (p->status_fd >= 0) close(p->status_fd);
    free(p->crash);
    free(p->watched);
    free(p->schedule);
    free(p);
}

/* A new thread takes the lowest free slot, so slots repeat between runs although real thread ids do not. It
 * continues the slot's wait_generation, because the heap may still hold a deadline of the slot's previous thread. */
struct thread *thread_add(struct program *p, pid_t tid) {
    struct kernel *k = p->k;
    struct tracer *tracer = k->tracer;
    uint32_t slot = 0;
    while (slot < tracer->threads_count && tracer->threads[slot]->state != THREAD_DEAD) slot++;
    if (slot == tracer->threads_count) {
        ARRAY_ROOM(tracer->threads, tracer->threads_count, tracer->threads_capacity);
        tracer->threads[tracer->threads_count++] = xcalloc(1, sizeof(struct thread));
        tracer->threads[slot]->schedule = xcalloc(1, sizeof(struct thread_schedule));
    }
    struct thread *t = tracer->threads[slot];
    *t = (struct thread){
        .k = k, .program = p, .tid = tid, .slot = slot, .state = THREAD_RUNNING, .schedule = t->schedule};
    *t->schedule = (struct thread_schedule){.wait_generation = t->schedule->wait_generation};
    p->threads++;
    return t;
}

/* Removes a thread from the run queue, if it is there. */
static void dequeue(const struct thread *t) {
    struct scheduler *scheduler = t->k->scheduler;
    size_t i = scheduler->queue_first;
    while (i < scheduler->queue_count && scheduler->queue[i] != t) i++;
    if (i < scheduler->queue_count)
        memmove(scheduler->queue + i, scheduler->queue + i + 1,
                (--scheduler->queue_count - i) * sizeof *scheduler->queue);
}

/* The struct stays allocated, so that thread_run and old deadlines can still see that the thread is dead. */
void thread_remove(struct thread *t) {
    assert(t->state != THREAD_DEAD && t->program->threads > 0);
    dequeue(t);
    thread_close_copies(t);
    free(t->copies);
    free(t->descriptors);
    free(t->schedule->spin.watched);
    t->program->threads--;
    *t = (struct thread){.k = t->k, .state = THREAD_DEAD, .schedule = t->schedule};
    *t->schedule = (struct thread_schedule){.wait_generation = t->schedule->wait_generation + 1};
}

void thread_make_ready(struct thread *t) {
    struct scheduler *scheduler = t->k->scheduler;
    assert(t->state != THREAD_DEAD);
    t->state = THREAD_READY;
    t->schedule->deferred = false;
    QUEUE_ROOM(scheduler->queue, scheduler->queue_first, scheduler->queue_count, scheduler->queue_capacity);
    scheduler->queue[scheduler->queue_count++] = t;
}

/* Linux delivers a signal for a process to whichever thread continues first. So the thread that signals.c has chosen
 * must run before the others. */
void thread_move_to_front(struct thread *t) {
    struct scheduler *scheduler = t->k->scheduler;
    assert(t->state == THREAD_READY);
    dequeue(t);
    thread_make_ready(t);
    struct thread **first = scheduler->queue + scheduler->queue_first;
    memmove(first + 1, first, (scheduler->queue_count - scheduler->queue_first - 1) * sizeof *first);
    *first = t;
}

void threads_undefer(struct kernel *k, uint8_t host) {
    for (size_t i = 0; i < k->tracer->threads_count; i++)
        if (k->tracer->threads[i]->schedule->deferred && k->tracer->threads[i]->program->host == host)
            thread_make_ready(k->tracer->threads[i]);
}

void kernel_pause(struct kernel *k, uint8_t host, bool paused) {
    struct host_state *h = &k->scheduler->hosts[host];
    h->paused = paused;
    h->needs_poll = true;
    if (!paused) threads_undefer(k, host);
}

void kernel_pause_programs(struct kernel *k, uint8_t host, uint32_t numbers) {
    bool resumes = k->scheduler->hosts[host].paused_programs & ~numbers;
    k->scheduler->hosts[host].paused_programs = numbers;
    if (resumes) threads_undefer(k, host);
}

void host_request_poll(struct kernel *k, uint8_t host) {
    if (host == HOST_NONE) return;
    k->scheduler->hosts[host].needs_poll = true;
    k->scheduler->caller_has_work |= is_caller_host(k, host);
}

void host_note_event(struct kernel *k, uint8_t host) {
    if (host != HOST_NONE) k->scheduler->hosts[host].events++;
    host_request_poll(k, host);
}

void kernel_wake(struct kernel *k, uint8_t host) {
    k->scheduler->hosts[host].needs_poll = k->scheduler->woken = true;
    k->scheduler->hosts[host].events++;
}

static bool waits_on_host(const struct thread *t, uint8_t host) {
    return t->state == THREAD_WAITING && t->program->host == host;
}

/* Polls the descriptors of all waiting threads of a host in one call. Returns whether any is ready. The results are
 * in `polled`, in the order of the threads' slots, and check_host reads them in the same order. */
static bool poll_host(struct kernel *k, uint8_t host) {
    size_t count = 0;
    for (size_t i = 0; i < k->tracer->threads_count; i++) {
        const struct thread *t = k->tracer->threads[i];
        if (!waits_on_host(t, host) || t->schedule->wait != WAIT_DESCRIPTORS) continue;
        for (size_t j = 0; j < t->descriptors_count; j++) {
            ARRAY_ROOM(k->scheduler->polled, count, k->scheduler->polled_capacity);
            k->scheduler->polled[count++] = t->descriptors[j];
        }
    }
    return descriptors_ready(k->scheduler->polled, count);
}

/* Wakes the threads whose calls may now return. Linux answers the poll, but the answer repeats: all threads are
 * stopped, so none is changing a pipe or a socket.
 *
 * A host without `needs_poll` is skipped. Its descriptors and memory change only when one of its threads runs, or
 * when the kernel or the caller delivers something to it, and each of these sets the flag. A paused host keeps the
 * flag until it resumes.
 *
 * Waking too many threads is harmless, because a woken thread runs its handler again. For example, if two threads
 * wait to read a pipe and one byte arrives, both wake. The first takes the byte, and the second waits again. */
static void check_host(struct kernel *k, uint8_t host) {
    struct scheduler *scheduler = k->scheduler;
    if (!scheduler->hosts[host].needs_poll || scheduler->hosts[host].paused) return;
    scheduler->hosts[host].needs_poll = false;
    signals_check(k, host);

    bool any_ready = poll_host(k, host);
    for (size_t i = 0, next = 0; i < k->tracer->threads_count; i++) {
        struct thread *t = k->tracer->threads[i];
        if (!waits_on_host(t, host)) continue;
        bool ready = t->schedule->wait == WAIT_ACTIVITY && t->schedule->seen_runs != scheduler->hosts[host].runs;
        ready |= t->schedule->wait == WAIT_POLLING && t->schedule->pace.seen_events != scheduler->hosts[host].events;
        ready |= t->schedule->wait == WAIT_SPINNING && spin_may_end(t);
        for (size_t j = 0; any_ready && t->schedule->wait == WAIT_DESCRIPTORS && j < t->descriptors_count; j++)
            ready |= scheduler->polled[next++].revents != 0;
        if (ready) thread_wake(t, WAKE_EVENT);
    }
}

/* Returns NULL if no thread is ready and no wait can end. Nothing more can happen at this instant, so the caller may
 * then advance the time to the next event.
 *
 * Waits are checked only when the queue is empty, which saves a poll after each turn. For example, A writes to a
 * pipe that B waits for, while C is ready. The order is then A, C, B, which Linux could also have chosen. The late
 * check costs B no simulated time, because none passes in here. */
struct thread *threads_take_next(struct kernel *k) {
    struct scheduler *s = k->scheduler;
    for (;;) {
        if (s->queue_first == s->queue_count)
            for (uint8_t host = 0; host < k->options.hosts; host++) check_host(k, host);
        if (s->queue_first == s->queue_count || k->halted) return nullptr;
        preempt_shuffle(k);
        struct thread *t = s->queue[s->queue_first++];
        assert(t->state == THREAD_READY);

        /* A paused thread leaves the queue but stays ready, until threads_undefer puts it back. */
        uint8_t host = t->program->host;
        t->schedule->deferred = s->hosts[host].paused || s->hosts[host].paused_programs >> t->program->number & 1 ||
                                t->program->schedule->stopped;
        if (t->schedule->deferred) continue;

        s->caller_has_work |= t->program->is_tool && !is_caller_host(k, host);
        return t;
    }
}

/* A deadline is never removed from the heap. Instead, its event carries the thread's wait_generation, which changes
 * with each new deadline and each wake-up, and thread_on_deadline ignores events of other generations.
 *
 * For example, a thread waits until 5 s in generation 1. A packet wakes it at 2 s, and it then waits until 9 s in
 * generation 3. The event at 5 s still says 1, so it does not end the second wait. */
void thread_change_deadline(struct thread *t, struct deadline deadline) {
    assert(t->state == THREAD_WAITING);
    t->deadline = deadline;
    uint64_t time_ns = deadline_time_ns(t->k, t->program->host, t->deadline);
    event_add(t->k, time_ns, EVENT_THREAD, (uint64_t)++t->schedule->wait_generation << SLOT_BITS | t->slot);
}

void thread_wait(struct thread *t, enum wait_kind wait) {
    if (t->unhandled) return; /* it was killed */

    /* The thread did not ask to be held, so to its program that looks like time spent computing. */
    if (wait == WAIT_PREEMPTED || wait == WAIT_HELD)
        processor_charge(t, t->deadline.ns - t->k->now_ns);
    else if (!is_paced(wait))
        pace_note_wait(t);

    t->state = THREAD_WAITING;
    t->schedule->wait = wait;
    t->answered = false;
    t->schedule->wait_order = ++t->k->scheduler->waits_started;
    t->schedule->seen_runs = host_of(t)->runs;
    thread_change_deadline(t, t->deadline);
    go_wake_monitor(t);
}

void syscall_block(struct thread *t, enum wait_kind wait, int64_t timeout_result) {
    if (signal_interrupts(t))
        syscall_interrupt(t, t->deadline.base ? RESTART_WITHOUT_HANDLER : RESTART_WITH_SA_RESTART);
    else if (deadline_has_passed(t))
        syscall_return(t, timeout_result);
    else
        thread_wait(t, wait);
}

void thread_hold(struct thread *t, uint64_t duration_ns) {
    if (t->in_call) syscall_finish(t);
    t->deadline = (struct deadline){BASE_SIMULATED, t->k->now_ns + duration_ns};
    thread_wait(t, WAIT_HELD);
}

void thread_wake(struct thread *t, enum wake_reason why) {
    assert(t->state == THREAD_WAITING); /* or else it could be in the queue twice */
    assert(why != WAKE_NONE);           /* the handler must know that it has run before */
    t->wake = why;
    t->schedule->woken_ns = t->k->now_ns;
    t->schedule->wait_generation++;
    t->schedule->seen_runs = host_of(t)->runs;
    thread_close_copies(t);
    thread_make_ready(t);
}

void threads_wake(struct kernel *k, uint8_t host, enum wait_kind wait, uint64_t key) {
    for (size_t i = 0; i < k->tracer->threads_count; i++) {
        struct thread *t = k->tracer->threads[i];
        if (waits_on_host(t, host) && t->schedule->wait == wait && t->key == key) thread_wake(t, WAKE_EVENT);
    }
}

bool thread_on_deadline(struct kernel *k, uint64_t payload) {
    size_t slot = payload & ((1u << SLOT_BITS) - 1);
    assert(slot < k->tracer->threads_count); /* the table never shrinks */
    struct thread *t = k->tracer->threads[slot];
    if (t->state != THREAD_WAITING || t->schedule->wait_generation != payload >> SLOT_BITS) return false;
    thread_wake(t, WAKE_DEADLINE);
    return true;
}

/* A deadline is a reading of the host's clock, but its event is in simulated time. So the events must be computed
 * again when that clock jumps or changes its speed. For example, a wait until 12:00:10 on the wall clock ends at
 * once if the clock jumps to 12:01:00. A sleep on the monotonic clock is not affected by that jump. */
void waits_reschedule(struct kernel *k, uint8_t host) {
    for (size_t i = 0; i < k->tracer->threads_count; i++)
        if (waits_on_host(k->tracer->threads[i], host))
            thread_change_deadline(k->tracer->threads[i], k->tracer->threads[i]->deadline);
}
