/*
 * Finds and holds a thread that spins: it waits for another thread in a loop without system calls.
 *
 * We single-step the thread, and note before each instruction its registers and its operand in memory. If that sequence
 * occurs twice in a row, the second round has written what the first one wrote, so the loop will never end by itself.
 * Further rounds change nothing, and so it does not matter when we began to look. The thread is held at a point that
 * depends only on the cycle, until the memory that the cycle uses changes. Any other thread just runs on, and cannot
 * tell that it was stepped.
 */
#include <elf.h>
#include <stdlib.h>
#include <sys/ptrace.h>
#include <sys/uio.h>
#include <sys/wait.h>

#include "harness/kernel/internal.h"

#define ARITHMETIC_FLAGS 0xcd5u /* and the direction flag */
#define OPERAND_WORDS 2
#define FIRST_HOLD_NS (100 * NS_PER_US)
#define HOLD_GROWTHS_MAX 7u /* each by a factor of 4, up to 1.6 s */

struct step {
    uint64_t state; /* a hash */
    struct instruction instruction;
};

struct walk { /* the states that a thread has gone through; it is now in the last one */
    struct thread *t;
    struct step *steps;
    size_t count, capacity;
};

static uint64_t hash_words(uint64_t hash, const void *words, size_t size) {
    for (size_t done = 0; done < size; done += sizeof hash) {
        uint64_t word;
        memcpy(&word, (const char *)words + done, sizeof word);
        hash = hash_mix(hash, word);
    }
    return hash;
}

static uint64_t hash_operand(const struct thread *t, uint64_t hash, uint64_t at) {
    uint64_t words[OPERAND_WORDS] = {0};
    if (at >= PAGE_BYTES) memory_read(t, at, words, sizeof words);
    return hash_words(hash, words, sizeof words);
}

static bool note_state(struct walk *w) {
    struct registers r;
    struct {
        uint64_t control[4], values[48], unused[12];
    } floats; /* the layout of fxsave */
    if (!registers_get(w->t, &r) ||
        !thread_ptrace(w->t, PTRACE_GETREGSET, NT_PRFPREG, (uintptr_t) & (struct iovec){&floats, sizeof floats}))
        return false;
    r.eflags &= ARITHMETIC_FLAGS;
    r.orig_rax = 0;
    struct instruction next = instruction_next(w->t, &r);
    uint64_t hash = hash_words(hash_words(0, &r, sizeof r), floats.values, sizeof floats.values);
    ARRAY_ROOM(w->steps, w->count, w->capacity);
    w->steps[w->count++] = (struct step){hash_operand(w->t, hash, next.operand), next};
    return true;
}

/* Returns false if the thread has stopped for another reason, which it would also have done without us. */
static bool single_step(struct thread *t) {
    uint64_t at;
    int status;
    do status = thread_ptrace(t, PTRACE_SINGLESTEP, 0, 0) ? thread_await(t, false) : STATUS_EXITING;
    while (status == STATUS_INTERRUPTED);
    if (status == W_STOPCODE(SIGTRAP) && trap_cause(t, &at) == TRAP_TRACE) return true;
    t->unhandled = status;
    return false;
}

static bool walk_on(struct walk *w) {
    struct instruction next = w->steps[w->count - 1].instruction;
    return next.kind != INSTRUCTION_SYSCALL && next.kind != INSTRUCTION_FLAGS && single_step(w->t) && note_state(w);
}

/* Returns the length of the cycle that the walk has just completed for the second time, or 0. */
static size_t find_period(const struct walk *w) {
    size_t last = w->count - 1;
    for (size_t period = 1; 2 * period <= last; period++) {
        size_t back = 0;
        while (back <= period && w->steps[last - back].state == w->steps[last - back - period].state) back++;
        if (back > period) return period;
    }
    return 0;
}

/* Returns the position from which the cycle's states are least in lexicographic order. */
static size_t canonical_start(const struct step *cycle, size_t period) {
    size_t best = 0;
    for (size_t start = 1; start < period; start++) {
        size_t i = 0;
        while (i < period - 1 && cycle[(start + i) % period].state == cycle[(best + i) % period].state) i++;
        if (cycle[(start + i) % period].state < cycle[(best + i) % period].state) best = start;
    }
    return best;
}

/* A loop may take and release a lock that the awaited thread needs. So each hold is before its next atomic
 * instruction, in turn. */
static size_t hold_position(const struct step *cycle, size_t period, uint32_t holds) {
    size_t at = canonical_start(cycle, period), atomics = 0;
    for (size_t i = 0; i < period; i++) atomics += cycle[i].instruction.kind == INSTRUCTION_ATOMIC;
    if (!atomics) return at;
    for (size_t passed = 0;; at = (at + 1) % period)
        if (cycle[at].instruction.kind == INSTRUCTION_ATOMIC && passed++ == holds % atomics) return at;
}

static uint64_t hash_watched_memory(const struct thread *t) {
    uint64_t hash = 0;
    for (size_t i = 0; i < t->spin.watched_count; i++) hash = hash_operand(t, hash, t->spin.watched[i]);
    return hash;
}

bool spin_may_end(const struct thread *t) {
    return t->seen_runs != host_of(t)->runs && hash_watched_memory(t) != t->spin.watched_hash;
}

/* The hold has a deadline too, because the thread may have a lock, or read memory in a way that we do not decode. */
static void hold(struct thread *t, const struct step *steps, size_t count) {
    struct spin *s = &t->spin;
    struct map64 seen = {0};
    s->watched_count = 0;
    for (const struct step *step = steps; step < steps + count; step++) {
        uint64_t at = step->instruction.operand;
        if (at < PAGE_BYTES || (int64_t)at < 0 || (*map64_put(&seen, at, NULL))++) continue;
        ARRAY_ROOM(s->watched, s->watched_count, s->watched_capacity);
        s->watched[s->watched_count++] = at;
    }
    map64_free(&seen);
    s->watched_hash = hash_watched_memory(t);
    s->holds++;
    bool timed_out = t->wait == WAIT_SPINNING && t->wake == WAKE_DEADLINE;
    s->growths = timed_out ? s->growths + (s->growths < HOLD_GROWTHS_MAX) : 0;
    t->awaited_signals = 0;
    t->deadline = (struct deadline){TIME_SIMULATED, t->k->now_ns + (FIRST_HOLD_NS << 2 * s->growths)};
    thread_wait(t, WAIT_SPINNING);
}

static void hold_in_cycle(struct walk *w, size_t period) {
    const struct step *cycle = w->steps + w->count - 1 - period;
    for (size_t left = hold_position(cycle, period, w->t->spin.holds); left; left--)
        if (!single_step(w->t)) return;
    w->t->spin.period = period;
    hold(w->t, cycle, period);
}

/* A loop that counts its rounds has no cycle. Its count depends on real time wherever we hold it. */
static void hold_if_it_pauses(const struct walk *w) {
    size_t pauses = 0;
    for (size_t i = 0; i < w->count; i++) pauses += w->steps[i].instruction.kind == INSTRUCTION_PAUSE;
    if (pauses < 2 || w->t->unhandled) return;
    report_finding(w->t, FINDING_NOT_REPEATABLE, "a thread waits for another one in a loop that counts its rounds");
    w->t->spin.counts_rounds = true;
    hold(w->t, w->steps, w->count);
}

static void walk_and_hold(struct thread *t, size_t steps_max, bool is_overdue) {
    struct walk w = {.t = t};
    size_t period = 0;
    if (note_state(&w))
        while (!period && w.count <= steps_max && walk_on(&w)) period = find_period(&w);
    if (period)
        hold_in_cycle(&w, period);
    else if (is_overdue || t->spin.counts_rounds)
        hold_if_it_pauses(&w);
    free(w.steps);
}

/* If SIGTRAP is blocked, a step unblocks it and resets its handler. So we unblock it for the time of the walk. */
void spin_hold_if_found(struct thread *t, size_t steps_max, bool is_overdue) {
    struct registers r;
    uint64_t mask = 0;
    if (!registers_get(t, &r) || (int64_t)r.orig_rax >= 0) return; /* it is on its way back from a system call */
    thread_ptrace(t, PTRACE_GETSIGMASK, sizeof mask, (uintptr_t)&mask);
    uint64_t open_mask = mask & ~(UINT64_C(1) << (SIGTRAP - 1));
    if (open_mask != mask) thread_ptrace(t, PTRACE_SETSIGMASK, sizeof mask, (uintptr_t)&open_mask);
    walk_and_hold(t, steps_max, is_overdue);
    if (open_mask != mask) thread_ptrace(t, PTRACE_SETSIGMASK, sizeof mask, (uintptr_t)&mask);
}
