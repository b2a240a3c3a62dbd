/*
 * Finds and holds a thread that spins: it waits for another thread in a loop without system calls.
 *
 * We single-step the thread, and note before each instruction its registers and its operand in memory. If that sequence
 * occurs twice in a row, the second round has written what the first one wrote, so the loop will never end by itself.
 * Further rounds change nothing, and so it does not matter when we began to look. The thread is held at a point that
 * depends only on the cycle, until the memory that the cycle uses changes. Any other thread just runs on, and cannot
 * tell that it was stepped.
 *
 * A loop that counts its rounds has no such cycle. But its path has one: the instructions, their addresses in memory,
 * and the values that decide each branch. Work cannot look like that, since it must test its progress in order to end.
 * Such a loop is held in the same way, but its count depends on real time.
 */
#include <elf.h>
#include <stdlib.h>
#include <sys/ptrace.h>
#include <sys/uio.h>
#include <sys/wait.h>

#include "harness/kernel/scheduling/scheduling.h"

#define ARITHMETIC_FLAGS 0xcd5u /* and the direction flag */
#define OPERAND_WORDS 2
#define FIRST_HOLD_NS (100 * NS_PER_US)
#define HOLD_GROWTHS_MAX 7u /* each by a factor of 4, up to 1.6 s */

enum view { VIEW_STATE, VIEW_PATH, VIEWS };

struct step {
    uint64_t hash[VIEWS];
    struct instruction instruction;
};

struct walk { /* the states that a thread has gone through; it is now in the last one */
    struct thread *t;
    struct step *steps;
    size_t count, capacity;
    uint64_t compared; /* a hash of the values from which the flags come */
    uint64_t outermost_rsp;
};

static uint64_t hash_words(uint64_t hash, const void *words, size_t size) {
    for (size_t done = 0; done < size; done += sizeof hash) {
        uint64_t word;
        memcpy(&word, (const char *)words + done, sizeof word);
        hash = hash_mix(hash, word);
    }
    return hash;
}

static bool read_operand(const struct thread *t, uint64_t at, uint64_t words[OPERAND_WORDS]) {
    memset(words, 0, OPERAND_WORDS * sizeof *words);
    return at >= PAGE_BYTES && code_read(t, at, words, OPERAND_WORDS * sizeof *words);
}

static uint64_t hash_inputs(struct arithmetic a, const uint64_t *operand) {
    uint64_t inputs[3] = {};
    memcpy(&inputs[0], &a.registers[0], a.size);
    memcpy(&inputs[1], &a.registers[1], a.size);
    memcpy(&inputs[2], (const char *)operand + a.offset, a.size);
    return hash_words(0, inputs, sizeof inputs);
}

static bool note_state(struct walk *w) {
    struct registers r;
    struct {
        uint64_t control[4], values[48], unused[12];
    } floats; /* the layout of fxsave */
    if (!registers_get(w->t, &r) ||
        !thread_ptrace(w->t, PTRACE_GETREGSET, NT_PRFPREG, (uintptr_t)&(struct iovec){&floats, sizeof floats}))
        return false;
    r.eflags &= ARITHMETIC_FLAGS;
    r.orig_rax = 0;
    struct instruction next = instruction_next(w->t, &r);
    uint64_t operand[OPERAND_WORDS];
    bool uses_memory = read_operand(w->t, next.operand, operand) && !next.only_computes_address;
    if (next.arithmetic.size) w->compared = hash_inputs(next.arithmetic, operand);
    uint64_t state = hash_words(hash_words(0, &r, sizeof r), floats.values, sizeof floats.values);
    uint64_t path = hash_words(hash_mix(r.rip, uses_memory ? next.operand : 0), floats.values, sizeof floats.values);
    if (next.decides) path = hash_mix(hash_mix(path, w->compared), r.eflags);
    if (r.rsp > w->outermost_rsp) {
        w->outermost_rsp = r.rsp;
        w->t->stretch.at = r.rip;
    }
    ARRAY_ROOM(w->steps, w->count, w->capacity);
    w->steps[w->count++] = (struct step){{hash_words(state, operand, sizeof operand), path}, next};
    return true;
}

/* Returns false if the thread has stopped for another reason, which it would also have done without us. */
static bool single_step(struct thread *t) {
    uint64_t at;
    int status;
    t->is_stepped = true;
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
static size_t find_period(const struct walk *w, enum view v) {
    size_t last = w->count - 1;
    for (size_t period = 1; 2 * period <= last; period++) {
        size_t back = 0;
        while (back <= period && w->steps[last - back].hash[v] == w->steps[last - back - period].hash[v]) back++;
        if (back > period) return period;
    }
    return 0;
}

/* Returns the position from which the cycle's states are least in lexicographic order. */
static size_t canonical_start(const struct step *cycle, size_t period, enum view v) {
    size_t best = 0;
    for (size_t start = 1; start < period; start++) {
        size_t i = 0;
        while (i < period - 1 && cycle[(start + i) % period].hash[v] == cycle[(best + i) % period].hash[v]) i++;
        if (cycle[(start + i) % period].hash[v] < cycle[(best + i) % period].hash[v]) best = start;
    }
    return best;
}

/* A loop may take and release a lock that the awaited thread needs. So each hold is before its next atomic
 * instruction, in turn. */
static size_t hold_position(const struct step *cycle, size_t period, enum view v, uint32_t holds) {
    size_t at = canonical_start(cycle, period, v), atomics = 0;
    for (size_t i = 0; i < period; i++) atomics += cycle[i].instruction.kind == INSTRUCTION_ATOMIC;
    if (!atomics) return at;
    for (size_t passed = 0;; at = (at + 1) % period)
        if (cycle[at].instruction.kind == INSTRUCTION_ATOMIC && passed++ == holds % atomics) return at;
}

static uint64_t hash_watched_memory(const struct thread *t) {
    uint64_t hash = 0, operand[OPERAND_WORDS];
    for (size_t i = 0; i < t->schedule->spin.watched_count; i++) {
        read_operand(t, t->schedule->spin.watched[i], operand);
        hash = hash_words(hash, operand, sizeof operand);
    }
    return hash;
}

bool spin_may_end(const struct thread *t) {
    return t->schedule->seen_runs != host_of(t)->runs && hash_watched_memory(t) != t->schedule->spin.watched_hash;
}

/* The hold has a deadline too, because the thread may have a lock, or read memory in a way that we do not decode. */
static void hold(struct thread *t, const struct step *steps, size_t count) {
    struct spin *s = &t->schedule->spin;
    struct map64 seen = {};
    s->watched_count = 0;
    for (const struct step *step = steps; step < steps + count; step++) {
        uint64_t at = step->instruction.operand;
        if (at < PAGE_BYTES || (int64_t)at < 0 || (*map64_put(&seen, at, nullptr))++) continue;
        ARRAY_ROOM(s->watched, s->watched_count, s->watched_capacity);
        s->watched[s->watched_count++] = at;
    }
    map64_free(&seen);
    s->watched_hash = hash_watched_memory(t);
    s->holds++;
    bool timed_out = t->schedule->wait == WAIT_SPINNING && t->wake == WAKE_DEADLINE;
    s->growths = timed_out ? s->growths + (s->growths < HOLD_GROWTHS_MAX) : 0;
    t->stretch.held_ns = t->k->now_ns;
    if (!timed_out || t->stretch.slices) t->stretch.holds_from_ns = t->k->now_ns;
    t->awaited_signals = 0;
    t->deadline = (struct deadline){BASE_SIMULATED, t->k->now_ns + (FIRST_HOLD_NS << 2 * s->growths)};
    thread_wait(t, WAIT_SPINNING);
}

static void hold_in_cycle(struct walk *w, size_t period, enum view v) {
    const struct step *cycle = w->steps + w->count - 1 - period;
    for (size_t left = hold_position(cycle, period, v, w->t->schedule->spin.holds); left; left--)
        if (!single_step(w->t)) return;
    w->t->schedule->spin.period = period;
    hold(w->t, cycle, period);
}

/* Returns a hash of the path's last cycle, or 0 if it has none with a branch by which it could end. */
static uint64_t hash_loop(const struct walk *w, size_t period) {
    uint64_t sum = 0;
    bool decides = false;
    for (const struct step *step = w->steps + w->count - period; step < w->steps + w->count; step++) {
        sum += step->hash[VIEW_PATH];
        decides |= step->instruction.decides;
    }
    return decides ? sum : 0;
}

/* Two walks must find the same path, because work may test only the high bits of a count. With PAUSE, a loop says by
 * itself that it waits. */
static void hold_without_proof(struct walk *w, enum spin_evidence needed) {
    struct spin *s = &w->t->schedule->spin;
    size_t period = find_period(w, VIEW_PATH), pauses = 0;
    uint64_t loop = hash_loop(w, period);
    for (size_t i = 0; i < w->count; i++) pauses += w->steps[i].instruction.kind == INSTRUCTION_PAUSE;
    bool is_steady = loop && (s->counts_rounds || loop == w->t->stretch.loop);
    bool waits = (is_steady || pauses >= 2) && (s->counts_rounds || needed >= SPIN_LIKELY);
    w->t->stretch.loop = loop;
    if (!waits && needed < SPIN_ASSUMED) return;
    if (waits && !s->counts_rounds)
        report_finding(w->t, FINDING_NOT_REPEATABLE, "a thread %s, in a loop that counts its rounds",
                       thread_describe(w->t, "waits", w->t->stretch.at).text);
    s->counts_rounds |= waits;
    if (!waits && !w->t->stretch.slices++) w->t->stretch.began_ns = w->t->k->now_ns;
    if (is_steady)
        hold_in_cycle(w, period, VIEW_PATH);
    else
        hold(w->t, w->steps, w->count);
    w->t->stretch.was_held = w->t->state == THREAD_WAITING;
}

static void walk_and_hold(struct thread *t, size_t steps_max, enum spin_evidence needed) {
    struct walk w = {.t = t};
    size_t period = 0;
    if (note_state(&w))
        while (!period && w.count <= steps_max && walk_on(&w)) period = find_period(&w, VIEW_STATE);
    if (period)
        hold_in_cycle(&w, period, VIEW_STATE);
    else if (w.count > steps_max)
        hold_without_proof(&w, needed);
    free(w.steps);
}

/* A hold may have delayed work if the thread was preempted, or has left its loop although nothing woke it. */
static void report_hold(struct thread *t, bool has_left_loop) {
    struct spin_stretch *s = &t->stretch;
    struct delay delay = {s->holds_from_ns, t->schedule->woken_ns - s->holds_from_ns,
                          t->schedule->woken_ns - s->held_ns};
    if (s->was_held && delay.sum_ns && (s->slices || (has_left_loop && t->wake == WAKE_DEADLINE)))
        report_delay(t, delay, "it computed without a call");
    s->was_held = false;
}

void spin_on_stop(struct thread *t) {
    report_hold(t, true);
    t->stretch = (struct spin_stretch){};
}

/* If SIGTRAP is blocked, a step unblocks it and resets its handler. So we unblock it for the time of the walk. */
static void spin_hold_if_found(struct thread *t, size_t steps_max, enum spin_evidence needed) {
    struct registers r;
    uint64_t mask = 0;
    report_hold(t, false);
    if (!registers_get(t, &r) || (int64_t)r.orig_rax >= 0) return; /* it is on its way back from a system call */
    thread_ptrace(t, PTRACE_GETSIGMASK, sizeof mask, (uintptr_t)&mask);
    uint64_t open_mask = mask & ~(UINT64_C(1) << (SIGTRAP - 1));
    if (open_mask != mask) thread_ptrace(t, PTRACE_SETSIGMASK, sizeof mask, (uintptr_t)&open_mask);
    walk_and_hold(t, steps_max, needed);
    if (open_mask != mask) thread_ptrace(t, PTRACE_SETSIGMASK, sizeof mask, (uintptr_t)&mask);
}

void spin_on_interrupt(struct thread *t) {
    struct spin_look look = watchdog_on_interrupt(t, t->schedule->spin.period);
    if (!look.steps_max) return;
    spin_hold_if_found(t, look.steps_max, look.needed);
    watchdog_end_look(t, look);
}
