/* The event loop. Each step takes the earliest event from a heap, and runs threads until all of them wait again.
 * This file also keeps the trace, and the findings: what the simulation could not do. */
#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "harness/kernel/internal.h"

#define EVENT_KIND_SHIFT 56
#define WALL_CLOCK_SKEW_MAX_NS (20 * NS_PER_MS) /* clocks differ, so that seeds taken from the time differ too */

/* Events with equal times are handled in the order in which they were added. An event in the past is due now, so
 * simulated time never goes back. */
void event_add(struct kernel *k, uint64_t time_ns, enum event kind, uint64_t payload) {
    assert(payload >> EVENT_KIND_SHIFT == 0);
    if (time_ns == NEVER) return;
    if (time_ns < k->now_ns) time_ns = k->now_ns;
    heap_push(&k->heap, (struct heap_item){time_ns, ++k->sequence, (uint64_t)kind << EVENT_KIND_SHIFT | payload});
}

void kernel_set_timer(struct kernel *k, uint64_t time_ns, uint64_t payload) {
    event_add(k, time_ns, EVENT_CALLER, payload);
}

void trace(struct kernel *k, const char *format, ...) {
    if (!k->line) return;
    va_list args;
    va_start(args, format);
    char *text = xvformat(format, args);
    va_end(args);
    k->line(k->line_ctx, text);
    free(text);
}

bool is_caller_host(const struct kernel *k, uint8_t host) {
    return host >= k->options.hosts - k->options.callers;
}

struct node_label host_name(const struct kernel *k, uint8_t host) {
    return is_caller_host(k, host) ? (struct node_label){"client"} : node_name(host);
}

void host_request_poll(struct kernel *k, uint8_t host) {
    if (host == HOST_NONE) return;
    k->hosts[host].needs_poll = true;
    k->caller_has_work |= is_caller_host(k, host);
}

void host_note_event(struct kernel *k, uint8_t host) {
    if (host != HOST_NONE) k->hosts[host].events++;
    host_request_poll(k, host);
}

struct kernel *kernel_new(const struct kernel_options *o, struct error *e) {
    if (kernel_check_cpu(e)) return NULL;
    assert(o->hosts <= KERNEL_HOSTS_MAX);
    struct kernel *k = xcalloc(1, sizeof *k);
    k->options = *o;
    if (!o->processors) k->options.processors = 1;
    k->events = o->events;
    prng_seed(&k->prng, o->seed, 0);
    for (uint32_t i = 0; i < o->hosts; i++) {
        struct host_state *h = &k->hosts[i];
        *h = (struct host_state){.address = host_names_address(o->names, i, 0)};
        prng_seed(&h->prng, o->seed, i + 1);
        prng_seed(&h->preemption.prng, o->seed, KERNEL_HOSTS_MAX + i + 1);
        prng_seed(&h->cost_prng, o->seed, 2 * KERNEL_HOSTS_MAX + i + 1);
        h->wall_ns = (int64_t)prng_below(&k->prng, WALL_CLOCK_SKEW_MAX_NS);
    }
    pinning_begin(k);
    if ((k->net = net_new(e)) && (k->watchdog = watchdog_new(e)) && (k->inodes = inodes_new(e)) &&
        clocks_prepare(k, e) == 0 && namespaces_prepare(k, e) == 0)
        return k;
    kernel_free(k);
    return NULL;
}

void kernel_free(struct kernel *k) {
    if (!k) return;
    for (uint8_t i = 0; i < k->options.hosts; i++) programs_kill(k, i, ALL_PROGRAMS);
    pinning_end(k);
    net_free(k->net);
    for (uint8_t i = 0; i < k->options.hosts; i++) atomics_free(&k->hosts[i]);
    namespaces_free(k);
    watchdog_free(k->watchdog);
    inodes_free(k->inodes);
    threads_free(k);
    free(k->findings);
    free(k->cpu_uses);
    timers_free(k);
    clocks_free(k);
    heap_free(&k->heap);
    free(k);
}

uint64_t kernel_now(const struct kernel *k) {
    return k->now_ns;
}

/* Runs threads and the caller's code until all of them wait and all written data has become packets. */
static void run_step(struct kernel *k) {
    for (bool again = true; again;) {
        do threads_run(k);
        while (!k->halted && network_read_sockets(k));
        if (k->halted || !k->caller_has_work) break;
        k->caller_has_work = again = k->events->on_idle(k->events->ctx);
        for (uint32_t i = k->options.hosts - k->options.callers; i < k->options.hosts; i++)
            k->hosts[i].needs_poll = true;
        for (size_t i = 0; again && i < k->programs_count; i++) /* the caller may have filled or drained its streams */
            k->hosts[k->programs[i]->host].needs_poll |= k->programs[i]->is_tool;
    }
    k->woken = false;
    for (uint8_t i = 0; k->events->on_step && i < k->options.hosts; i++) {
        if (!k->hosts[i].has_run) continue;
        k->hosts[i].has_run = false;
        k->events->on_step(k->events->ctx, i);
    }
}

static void run_until_idle(struct kernel *k) {
    do run_step(k);
    while (k->woken && !k->halted);
}

void kernel_wake(struct kernel *k, uint8_t host) {
    k->hosts[host].needs_poll = k->woken = true;
    k->hosts[host].events++;
}

static void handle_event(struct kernel *k, struct heap_item item) {
    uint64_t payload = item.payload & ((UINT64_C(1) << EVENT_KIND_SHIFT) - 1);
    assert(item.time_ns >= k->now_ns);
    k->now_ns = item.time_ns;
    k->events_handled++;
    switch ((enum event)(item.payload >> EVENT_KIND_SHIFT)) {
    case EVENT_CALLER:
        k->caller_has_work = true;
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
}

void kernel_pause(struct kernel *k, uint8_t host, bool paused) {
    struct host_state *h = &k->hosts[host];
    h->paused = paused;
    h->needs_poll = true;
    if (!paused) threads_undefer(k, host);
}

void kernel_pause_programs(struct kernel *k, uint8_t host, uint32_t numbers) {
    bool resumes = k->hosts[host].paused_programs & ~numbers;
    k->hosts[host].paused_programs = numbers;
    if (resumes) threads_undefer(k, host);
}

void kernel_hash_add(struct kernel *k, uint64_t word) {
    k->hash = hash_mix(k->hash, word);
}

uint64_t kernel_hash(const struct kernel *k) {
    return k->hash;
}

uint64_t kernel_events_count(const struct kernel *k) {
    return k->events_handled;
}

void kernel_turns(const struct kernel *k, uint64_t *turns, size_t hosts) {
    for (size_t i = 0; i < hosts && i < k->options.hosts - k->options.callers; i++) turns[i] = k->hosts[i].runs;
}

uint64_t kernel_cpu_ns(const struct kernel *k) {
    uint64_t used_ns = ended_children_ns();
    clockid_t clock;
    for (size_t i = 0; i < k->programs_count; i++)
        if (clock_getcpuclockid(k->programs[i]->pid, &clock) == 0) used_ns += clock_ns(clock);
    return used_ns;
}

void program_count_cpu(struct program *p) {
    struct kernel *k = p->k;
    clockid_t clock;
    if (clock_getcpuclockid(p->pid, &clock)) return;

    size_t i = 0;
    while (i < k->cpu_uses_count && (k->cpu_uses[i].host != p->host || strcmp(k->cpu_uses[i].program, p->name))) i++;
    if (i == k->cpu_uses_count) {
        ARRAY_ROOM(k->cpu_uses, k->cpu_uses_count, k->cpu_uses_capacity);
        k->cpu_uses[k->cpu_uses_count++] = (struct kernel_cpu_use){p->host};
        memcpy(k->cpu_uses[i].program, p->name, sizeof p->name);
    }
    uint64_t used_ns = clock_ns(clock);
    k->cpu_uses[i].used_ns += used_ns - p->counted_cpu_ns;
    p->counted_cpu_ns = used_ns;
}

const struct kernel_cpu_use *kernel_cpu_uses(struct kernel *k, size_t *count) {
    for (size_t i = 0; i < k->programs_count; i++) program_count_cpu(k->programs[i]);
    *count = k->cpu_uses_count;
    return k->cpu_uses;
}

void kernel_trace(struct kernel *k, void (*line)(void *ctx, const char *text), void *ctx) {
    k->line = line;
    k->line_ctx = ctx;
}

/* Each finding is kept once for each program's name, with a count. */
static struct kernel_finding *count_finding(const struct thread *t, enum finding_kind kind, const char *what) {
    struct kernel *k = t->k;
    struct kernel_finding *f = k->findings;
    size_t i = 0;
    while (i < k->findings_count &&
           (f[i].kind != kind || strcmp(f[i].what, what) || strcmp(f[i].program, t->program->name)))
        i++;
    if (i == k->findings_count) {
        ARRAY_ROOM(k->findings, k->findings_count, k->findings_capacity);
        f = &k->findings[k->findings_count++];
        *f = (struct kernel_finding){.kind = kind, .host = t->program->host, .time_ns = k->now_ns};
        snprintf(f->what, sizeof f->what, "%s", what);
        snprintf(f->program, sizeof f->program, "%s", t->program->name);
        trace(k, "%s: %s: %s", history_finding_names[kind], f->program, f->what);
    }
    k->findings[i].count++;
    return &k->findings[i];
}

void report_finding(const struct thread *t, enum finding_kind kind, const char *format, ...) {
    char what[sizeof t->k->findings->what];
    va_list args;
    va_start(args, format);
    vsnprintf(what, sizeof what, format, args);
    va_end(args);
    t->k->halted |= kind == FINDING_STANDSTILL;
    count_finding(t, kind, what);
}

void report_delay(const struct thread *t, struct delay delay, const char *why) {
    const struct kernel_events *events = t->k->events;
    struct kernel_finding *f = count_finding(t, FINDING_DELAYED, why);
    f->delay_ns += delay.sum_ns;
    if (delay.longest_ns > f->longest_hold_ns) f->longest_hold_ns = delay.longest_ns;
    if (events->on_delay) events->on_delay(events->ctx, t->program->host, delay.from_ns);
}

const struct kernel_finding *kernel_findings(const struct kernel *k, size_t *count) {
    *count = k->findings_count;
    return k->findings;
}

bool kernel_has_halted(const struct kernel *k) {
    return k->halted;
}
