/*
 * The preemption fault. Without it, a thread runs until it waits, so races never show. With it, ready threads run in a
 * random order, and threads are held for a while at some system calls and atomic instructions.
 *
 * Atomic instructions take and release locks. The processor's four debug registers stop a thread at an address, so we
 * need no symbols and change no code. All choices come from the seed.
 *
 *   Learn: single-step a thread, and note the atomic instructions that it executes: the sites. Such a window usually
 *          begins at a site that few windows have begun at, and ends at the next known site.
 *   Guess: point three registers at bytes near a site that look like atomic instructions. A wrong guess never fires.
 *   Hold:  point one register at a site, and hold a thread that gets there, before or after the instruction.
 *
 * Everything is paid for in turns, the times that a thread is resumed. That bounds the cost.
 */
#include <stdio.h>
#include <stdlib.h>
#include <sys/ptrace.h>
#include <sys/wait.h>
#include <unistd.h>

#include "harness/kernel/scheduling/scheduling.h"

#define CALLS_PER_HOLD 32u

#define IDLE_TURNS 200u /* short-lived programs are left alone */
#define STEPS_PER_TURN 2
/* A window must get from one site to the next, or it learns nothing. A small server in Go runs 10,000 instructions
 * between the lock of its socket and its own lock, just to parse a line. */
#define WINDOW_STEPS_MAX 16384u
#define TURNS_PER_WINDOW 64u /* most windows begin at a hit instead */
#define TURNS_PER_GUESS 16u
#define GUESS_BYTES_MIN 256u /* on each side of a site */
#define GUESS_SIZES 5u
#define ARMED_TURNS 16u
#define REST_TURNS_MAX 4u
#define PICK_TRIES 8
#define SITES_MAX 1024u
#define CONTROL_REGISTER 7

void kernel_preempt(struct kernel *k, uint8_t host, struct preempt_condition c) {
    k->scheduler->hosts[host].preemption.condition = c;
}

struct fault_evidence kernel_preemptions(const struct kernel *k, uint8_t host) {
    return k->scheduler->hosts[host].preemption.evidence;
}

static uint64_t preempt_draw_hold_ns(const struct thread *t, const char *where) { /* also counts and traces the hold */
    struct host_preemption *p = &host_of(t)->preemption;
    uint64_t hold_ns = prng_between(&p->prng, 1, p->condition.hold_max_ns);
    p->evidence.affected++;
    trace(t->k, "%s thread %u of %s is preempted at %s for %.3f ms", host_name(t->k, t->program->host).text, t->slot,
          t->program->name, where, (double)hold_ns / 1e6);
    return hold_ns;
}

bool preempt_at_call(struct thread *t) {
    struct host_preemption *p = &host_of(t)->preemption;
    bool is_offered = p->condition.hold_max_ns && !t->wake;
    p->evidence.offered += is_offered;
    if (!is_offered || prng_below(&p->prng, CALLS_PER_HOLD)) return java_handle_futex(t);
    const struct kernel_syscall *call = kernel_syscall(t->call);
    t->deadline = (struct deadline){BASE_SIMULATED, t->k->now_ns + preempt_draw_hold_ns(t, call ? call->name : "?")};
    thread_wait(t, WAIT_PREEMPTED);
    return true;
}

/* A thread that was woken to take a signal keeps its place, or else another one would take it. */
void preempt_shuffle(struct kernel *k) {
    struct thread **first = k->scheduler->queue + k->scheduler->queue_first, **chosen = first, *t = *first;
    struct host_preemption *p = &host_of(t)->preemption;
    if (!p->condition.hold_max_ns || t->wake == WAKE_SIGNAL) return;
    uint64_t candidates = 1;
    for (struct thread **other = first + 1; other < k->scheduler->queue + k->scheduler->queue_count; other++)
        if ((*other)->program->host == t->program->host && prng_below(&p->prng, ++candidates) == 0) chosen = other;
    *first = *chosen;
    *chosen = t;
}

struct site {
    uint64_t at;
    uint32_t misses;  /* how often in a row it was armed in vain */
    uint32_t windows; /* how many began here */
};

struct image { /* what is known of the processes of one host that have executed the same file */
    struct image *next;
    char name[sizeof((struct program *)nullptr)->name];
    struct site sites[SITES_MAX];
    uint32_t sites_count;
    struct site *armed;
    uint64_t guesses[DEBUG_REGISTERS - 1];
    uint64_t turns, change_turn; /* at change_turn, a site is armed or disarmed */
    int64_t credit;              /* in steps */
};

static uint64_t draw(const struct thread *t, uint64_t bound) {
    return prng_below(&host_of(t)->preemption.prng, bound);
}

static struct image *image_of(const struct thread *t) {
    struct image **link = &host_of(t)->preemption.images;
    while (*link && strcmp((*link)->name, t->program->name)) link = &(*link)->next;
    if (!*link) memcpy((*link = xcalloc(1, sizeof **link))->name, t->program->name, sizeof t->program->name);
    return *link;
}

void atomics_free(struct host_state *h) {
    for (struct image *image; (image = h->preemption.images); free(image)) h->preemption.images = image->next;
}

static bool set_debug_register(pid_t tid, size_t number, uint64_t value) {
    return ptrace(PTRACE_POKEUSER, tid, DEBUG_REGISTERS_OFFSET + number * sizeof value, value) == 0;
}

/* Each thread has its own registers. They are off while it is stepped, and if `image` is NULL. */
static void load_debug_registers(struct thread *t, const struct image *image) {
    struct thread_preemption *p = &t->preemption;
    uint64_t enabled = 0;
    for (size_t i = 0; image && !p->steps && i < DEBUG_REGISTERS; i++) {
        uint64_t at = i ? image->guesses[i - 1] : image->armed ? image->armed->at : 0;
        if (at && at != p->breakpoints[i] && set_debug_register(t->tid, i, at)) p->breakpoints[i] = at;
        if (at && at == p->breakpoints[i]) enabled |= 1u << 2 * i;
    }
    if (enabled != p->enabled && set_debug_register(t->tid, CONTROL_REGISTER, enabled)) p->enabled = enabled;
}

static bool is_site(const struct image *image, uint64_t at) {
    for (uint32_t i = 0; i < image->sites_count; i++)
        if (image->sites[i].at == at) return true;
    return false;
}

/* Prefers the sites that have fired lately. */
static struct site *pick_site(const struct thread *t, struct image *image) {
    for (int tries = 1;; tries++) {
        struct site *site = &image->sites[draw(t, image->sites_count)];
        if (tries == PICK_TRIES || draw(t, 1 + site->misses / 2) == 0) return site;
    }
}

/* Returns whether the site is new. In a full table, which generated code may cause, it replaces a random one. */
static bool add_site(const struct thread *t, struct image *image, uint64_t at) {
    if (is_site(image, at)) return false;
    image->sites[image->sites_count < SITES_MAX ? image->sites_count++ : draw(t, SITES_MAX)] = (struct site){at};
    return true;
}

static bool is_rex(uint8_t byte) {
    return (byte & 0xf0) == 0x40;
}

/* Recognizes lock cmpxchg, lock xadd and xchg with memory. It also reads the byte before `code`. */
static bool looks_atomic(const uint8_t *code) {
    const uint8_t *op = code + (*code == 0xf0);
    op += is_rex(*op);
    if (*code == 0xf0) return op[0] == 0x0f && (op[1] == 0xb0 || op[1] == 0xb1 || op[1] == 0xc1);
    return op[0] == 0x87 && op[1] < 0x80 && code[-1] != 0x0f && (op != code || !is_rex(code[-1]));
}

/* Finds the sites on rare paths, which stepping would miss. Returns 0 if there is no candidate. */
static uint64_t guess_site(const struct thread *t, struct image *image) {
    uint8_t code[2 * GUESS_BYTES_MIN << (GUESS_SIZES - 1)];
    size_t size = (size_t)2 * GUESS_BYTES_MIN << draw(t, GUESS_SIZES);
    uint64_t from = pick_site(t, image)->at - size / 2, chosen = 0, candidates = 0;
    if (!code_read(t, from, code, size)) return 0;
    for (size_t i = 1; i + 4 <= size; i++)
        if (looks_atomic(code + i) && !is_site(image, from + i) && draw(t, ++candidates) == 0) chosen = from + i;
    return chosen;
}

static void disarm(const struct thread *t, struct image *image) {
    image->armed = nullptr;
    image->change_turn = image->turns + 1 + draw(t, REST_TURNS_MAX);
}

/* The code may have changed since the site was found. */
static void arm(const struct thread *t, struct image *image) {
    struct site *site = pick_site(t, image);
    if (instruction_at(t, site->at).kind != INSTRUCTION_ATOMIC) {
        site->misses++;
        return;
    }
    image->armed = site;
    image->change_turn = image->turns + ARMED_TURNS;
}

static void begin_window(struct thread *t, const struct image *image) {
    struct registers r;
    if (image->credit >= 0 && registers_get(t, &r) && instruction_next(t, &r).kind != INSTRUCTION_FLAGS)
        t->preemption.steps = WINDOW_STEPS_MAX;
}

static void take_turn(struct thread *t, struct image *image) {
    image->credit += STEPS_PER_TURN;
    if (image->armed && image->turns >= image->change_turn) {
        image->armed->misses++;
        disarm(t, image);
    }
    if (!image->armed && (!image->sites_count || draw(t, TURNS_PER_WINDOW) == 0)) begin_window(t, image);
    if (!image->sites_count) return;
    if (!image->armed && image->turns >= image->change_turn) arm(t, image);
    for (size_t i = 0; i < DEBUG_REGISTERS - 1 && image->turns % TURNS_PER_GUESS == 0; i++)
        image->guesses[i] = guess_site(t, image);
}

void atomics_on_turn(struct thread *t) {
    const struct preempt_condition *c = &host_of(t)->preemption.condition;
    struct image *image = c->hold_max_ns && !c->calls_only ? image_of(t) : nullptr;
    t->preemption.steps = 0;
    t->preemption.holds_after_step = false;
    if (image && ++image->turns > IDLE_TURNS) take_turn(t, image);
    load_debug_registers(t, image);
    if (!t->in_call && t->schedule->wait == WAIT_HELD) java_await_compilers(t);
}

static void hold_at(struct thread *t, uint64_t at) {
    char where[24];
    snprintf(where, sizeof where, "%#lx", at);
    thread_hold(t, preempt_draw_hold_ns(t, where));
}

/* A third of the hits pass, so that a site which a thread reaches several times is not always held at the first. */
static void on_hit(struct thread *t, struct image *image, uint64_t at) {
    struct thread_preemption *p = &t->preemption;
    host_of(t)->preemption.evidence.offered++;
    if (image->armed && image->armed->at == at) {
        if (draw(t, 3) == 0) return;
        if (draw(t, 1 + image->armed->windows) == 0) begin_window(t, image);
        image->armed->windows += p->steps != 0;
        image->armed->misses = 0;
        disarm(t, image);
    } else {
        for (size_t i = 0; i < DEBUG_REGISTERS - 1; i++)
            if (image->guesses[i] == at) image->guesses[i] = 0;
        add_site(t, image, at);
    }
    if (!p->steps && draw(t, 2)) p->steps = p->holds_after_step = true;
    if (p->steps)
        load_debug_registers(t, image);
    else
        hold_at(t, at);
}

static void on_step(struct thread *t, struct image *image, uint64_t at) {
    struct thread_preemption *p = &t->preemption;
    p->steps--;
    if (p->holds_after_step) {
        hold_at(t, at);
        return;
    }
    image->credit--;
    struct instruction next = instruction_at(t, at);
    if (next.kind == INSTRUCTION_ATOMIC && !add_site(t, image, at)) hold_at(t, at);
    if (next.kind == INSTRUCTION_FLAGS) p->steps = 0;
}

bool atomics_on_trap(struct thread *t) {
    uint64_t at;
    if (!host_of(t)->preemption.images) return false;
    int cause = trap_cause(t, &at);
    bool is_step = cause == TRAP_TRACE || cause == TRAP_BRKPT; /* the latter is a step over a system call */
    if (cause == TRAP_HWBKPT) on_hit(t, image_of(t), at);
    if (is_step && t->preemption.steps) on_step(t, image_of(t), at);
    return is_step || cause == TRAP_HWBKPT;
}

static __attribute__((noinline)) void breakpoint_target(void) {
    _exit(0);
}

/* Some virtual machines accept a breakpoint and never stop at it, so we try one. */
bool kernel_has_debug_registers(void) {
    void (*volatile target)(void) = breakpoint_target;
    int status = 0;
    pid_t child = fork();
    if (child == 0) {
        if (ptrace(PTRACE_TRACEME, 0, 0, 0) == 0) raise(SIGSTOP);
        target();
    }
    if (child < 0 || waitpid(child, &status, 0) != child || !WIFSTOPPED(status)) return false;
    if (set_debug_register(child, 0, (uintptr_t)target)) set_debug_register(child, CONTROL_REGISTER, 1);
    do ptrace(PTRACE_CONT, child, 0, 0);
    while (waitpid(child, &status, 0) == child && WIFSTOPPED(status) && WSTOPSIG(status) != SIGTRAP);
    if (!WIFSTOPPED(status)) return false;
    kill(child, SIGKILL);
    waitpid(child, nullptr, 0);
    return true;
}
