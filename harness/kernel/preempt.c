/*
 * The preemption fault. Without it, a thread runs until it waits, so races never show. With it, ready threads run in a
 * random order, and threads are held for a while at some system calls and atomic instructions (atomics.c).
 */
#include "harness/kernel/internal.h"

#define CALLS_PER_HOLD 32u

void kernel_preempt(struct kernel *k, uint8_t host, struct preempt_condition c) {
    k->hosts[host].preemption.condition = c;
}

struct fault_evidence kernel_preemptions(const struct kernel *k, uint8_t host) {
    return k->hosts[host].preemption.evidence;
}

uint64_t preempt_draw_hold_ns(const struct thread *t, const char *where) {
    struct host_preemption *p = &host_of(t)->preemption;
    uint64_t hold_ns = prng_between(&p->prng, 1, p->condition.hold_max_ns);
    p->evidence.affected++;
    trace(t->k, "%s thread %u of %s is preempted at %s for %.3f ms", host_name(t->k, t->program->host).text, t->slot,
          t->program->name, where, (double)hold_ns / 1e6);
    return hold_ns;
}

bool preempt_at_call(struct thread *t) {
    struct host_preemption *p = &host_of(t)->preemption;
    if (!p->condition.hold_max_ns || t->wake) return false;
    p->evidence.offered++;
    if (prng_below(&p->prng, CALLS_PER_HOLD)) return false;
    const struct kernel_syscall *call = kernel_syscall(t->call);
    t->deadline = (struct deadline){TIME_SIMULATED, t->k->now_ns + preempt_draw_hold_ns(t, call ? call->name : "?")};
    thread_wait(t, WAIT_THROTTLED);
    return true;
}

/* A thread that was woken to take a signal keeps its place, or else another one would take it. */
void preempt_shuffle(struct kernel *k) {
    struct thread **first = k->queue + k->queue_first, **chosen = first, *t = *first;
    struct host_preemption *p = &host_of(t)->preemption;
    if (!p->condition.hold_max_ns || t->wake == WAKE_SIGNAL) return;
    uint64_t candidates = 1;
    for (struct thread **other = first + 1; other < k->queue + k->queue_count; other++)
        if ((*other)->program->host == t->program->host && prng_below(&p->prng, ++candidates) == 0) chosen = other;
    *first = *chosen;
    *chosen = t;
}
