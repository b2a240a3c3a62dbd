/* Private to harness/kernel: what finds and handles threads that run without system calls. */
#pragma once

#include "base/base.h"

struct kernel;
struct registers;
struct thread;

struct spin {
    uint64_t *watched, watched_hash; /* the addresses that its loop uses, and a hash of what is there */
    size_t watched_count, watched_capacity;
    size_t period; /* the instructions in the last loop */
    uint32_t holds, growths;
    bool counts_rounds;    /* it has been held in a loop that changes in each round */
    bool is_preemptible;   /* it has reached the compute_limit */
    char java_name[17];    /* as runtimes.c last read it */
    struct spin_stretch {  /* since its last stop */
        uint64_t at, loop; /* of the last walk: an address in its outermost function, and a hash of its loop or 0 */
        uint64_t began_ns; /* when it was first preempted */
        uint32_t slices;   /* how often */
        bool was_held;     /* without proof that it waits, from held_ns on; such holds began at holds_from_ns */
        uint64_t held_ns, holds_from_ns;
    } stretch;
};

/* watchdog.c */
#define STATUS_INTERRUPTED (PTRACE_EVENT_STOP << 16 | W_STOPCODE(SIGTRAP)) /* after PTRACE_INTERRUPT */
struct watchdog *watchdog_new(struct error *e);
void watchdog_free(struct watchdog *w);
void watchdog_on_start(struct kernel *k); /* each start of a node has the whole compute_limit, even if many coincide */
/* Waits for the next stop or the exit of a thread that was resumed, and returns the status from waitpid. Only in the
 * thread's own code (`in_own_code`) may the watchdog interrupt it. */
int thread_await(struct thread *t, bool in_own_code);
void watchdog_on_interrupt(struct thread *t);

/* spin.c */
/* Steps an interrupted thread, and holds it if it spins. The longer it has computed, the less evidence is needed. */
enum spin_evidence { SPIN_PROVEN, SPIN_LIKELY, SPIN_ASSUMED };
void spin_hold_if_found(struct thread *t, size_t steps_max, enum spin_evidence needed);
void spin_on_stop(struct thread *t);       /* the thread has stopped by itself */
bool spin_may_end(const struct thread *t); /* whether the memory that a held thread reads has changed */

/* symbols.c */
struct thread_text {
    char text[104];
};
/* Returns "(NAME) VERB in FUNCTION", without the function if no symbol covers the address. */
struct thread_text thread_describe(const struct thread *t, const char *verb, uint64_t at);

/* instructions.c */
struct instruction {
    enum {
        INSTRUCTION_OTHER,
        INSTRUCTION_ATOMIC, /* it has a lock prefix, or is an xchg with memory */
        INSTRUCTION_PAUSE,
        INSTRUCTION_SYSCALL,
        INSTRUCTION_FLAGS, /* pushf or popf; a single step would leave its trap flag to the program */
    } kind;
    /* The address of its operand in memory, or up to 4 bytes less. If it has none, this is 0 or any other address. */
    uint64_t operand;
    bool only_computes_address; /* lea */
    bool decides;               /* what it does depends on the flags, or on a count in rcx */
    struct arithmetic {         /* the inputs from which it sets the flags */
        uint8_t size, offset; /* of each, or 0 if it is no such instruction; and of the one in memory from `operand` */
        uint64_t registers[2];
    } arithmetic;
};

struct instruction instruction_next(const struct thread *t, const struct registers *r);
struct instruction instruction_at(const struct thread *t, uint64_t at); /* without a valid operand */
/* Returns the si_code of the SIGTRAP at which the thread has stopped, and sets *at to its address. */
int trap_cause(const struct thread *t, uint64_t *at);
