/* Creates the kernel from its parts, and runs the event loop. Each step takes the earliest event from a heap, and runs
 * threads until all of them wait again. */
#include <stdlib.h>

#include "harness/kernel/internal.h"

struct kernel *kernel_new(const struct kernel_options *o, struct error *e) {
    if (kernel_check_cpu(e)) return nullptr;
    assert(o->hosts <= KERNEL_HOSTS_MAX);
    struct kernel *k = xcalloc(1, sizeof *k);
    k->options = *o;
    if (!o->processors) k->options.processors = 1;
    k->events = o->events;
    for (uint32_t i = 0; i < o->hosts; i++) prng_seed(&k->prngs[i], o->seed, i + 1);
    k->tracer = xcalloc(1, sizeof *k->tracer);
    k->scheduler = scheduler_new(o);
    pinning_begin(k);
    counter_trap_prepare();
    if ((k->net = net_new(o, e)) && (k->tracer->watchdog = watchdog_new(e)) && (k->inodes = inodes_new(e)) &&
        clocks_prepare(k, e) == 0 && filters_prepare(e) == 0 && namespaces_prepare(k, e) == 0)
        return k;
    kernel_free(k);
    return nullptr;
}

void kernel_free(struct kernel *k) {
    if (!k) return;
    for (uint8_t i = 0; i < k->options.hosts; i++) programs_kill(k, i, ALL_PROGRAMS);
    pinning_end(k);
    counter_trap_finish();
    net_free(k->net);
    namespaces_free(k);
    inodes_free(k->inodes);
    scheduler_free(k);
    tracer_free(k->tracer);
    heap_free(&k->heap);
    for (size_t i = 0; i < KERNEL_HOSTS_MAX; i++) secret_stream_free(&k->printed[i]);
    free(k);
}

/* Runs threads and the caller's code until all of them wait and all written data has become packets. */
static void run_step(struct kernel *k) {
    struct scheduler *scheduler = k->scheduler;
    for (bool again = true; again;) {
        do threads_run(k);
        while (!k->halted && network_read_sockets(k));
        if (k->halted || !scheduler->caller_has_work) break;
        counter_trap_remove();
        scheduler->caller_has_work = again = k->events->on_idle(k->events->ctx);
        for (uint32_t i = k->options.hosts - k->options.callers; i < k->options.hosts; i++)
            scheduler->hosts[i].needs_poll = true;
        /* The caller may have filled or drained the streams of a tool. */
        for (size_t i = 0; again && i < k->tracer->programs_count; i++)
            scheduler->hosts[k->tracer->programs[i]->host].needs_poll |= k->tracer->programs[i]->is_tool;
    }
    scheduler->woken = false;
    for (uint8_t i = 0; k->events->on_step && i < k->options.hosts; i++) {
        if (!scheduler->hosts[i].has_run) continue;
        scheduler->hosts[i].has_run = false;
        k->events->on_step(k->events->ctx, i);
    }
}

static void run_until_idle(struct kernel *k) {
    do run_step(k);
    while (k->scheduler->woken && !k->halted);
}

static void handle_event(struct kernel *k, struct heap_item item) {
    uint64_t payload = item.payload & ((UINT64_C(1) << EVENT_KIND_SHIFT) - 1);
    assert(item.time_ns >= k->now_ns);
    k->now_ns = item.time_ns;
    k->events_handled++;
    switch ((enum event)(item.payload >> EVENT_KIND_SHIFT)) {
    case EVENT_CALLER:
        k->scheduler->caller_has_work = true;
        counter_trap_remove();
        k->events->on_time(k->events->ctx, payload);
        break;
    case EVENT_THREAD:
        if (!thread_on_deadline(k, payload)) return;
        break;
    case EVENT_PACKET:
        if (!network_on_event(k, payload)) return;
        break;
    case EVENT_TIMER: timer_on_due(k, payload); break;
    }
    run_until_idle(k);
}

void kernel_run(struct kernel *k, uint64_t until_ns, const bool *stop) {
    const struct heap_item *next;
    run_until_idle(k); /* the caller may have started or signalled a program */
    while (!*stop && !k->halted && (next = heap_top(&k->heap)) && next->time_ns < until_ns)
        handle_event(k, heap_pop(&k->heap));
    if (!*stop && !k->halted && until_ns > k->now_ns) k->now_ns = until_ns;
    counter_trap_remove();
}

uint64_t kernel_events_count(const struct kernel *k) {
    return k->events_handled;
}

void kernel_turns(const struct kernel *k, uint64_t *turns, size_t hosts) {
    for (size_t i = 0; i < hosts && i < k->options.hosts - k->options.callers; i++)
        turns[i] = k->scheduler->hosts[i].runs;
}
