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
    bool counts_rounds; /* it has been held in a loop that has no cycle */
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
/* Steps an interrupted thread, and holds it if it spins. If `is_overdue`, any loop with a PAUSE counts as spinning. */
void spin_hold_if_found(struct thread *t, size_t steps_max, bool is_overdue);
bool spin_may_end(const struct thread *t); /* whether the memory that a held thread reads has changed */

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
};

struct instruction instruction_next(const struct thread *t, const struct registers *r);
struct instruction instruction_at(const struct thread *t, uint64_t at); /* without a valid operand */
/* Returns the si_code of the SIGTRAP at which the thread has stopped, and sets *at to its address. */
int trap_cause(const struct thread *t, uint64_t *at);
