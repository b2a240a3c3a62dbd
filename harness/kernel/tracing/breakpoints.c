/*
 * Breakpoints that fire once, at the basic blocks that a hunt has not reached yet. A hit is handled while the kernel
 * waits for the thread, which then continues as it was last resumed. So no other part of the kernel sees it, and a run
 * is the same with and without breakpoints, unless the program reads its own code.
 */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ptrace.h>
#include <unistd.h>

#include "harness/coverage/coverage.h"
#include "harness/kernel/tracing/tracing.h"

/*| @term coverage-breakpoints [scenarios/simulated-kernel]
 *| How a hunt measures the coverage of a program.
 *|
 *| A hunt puts a breakpoint on each basic block that no lower seed has reached, and removes it when it fires, so the
 *| cost falls as the hunt goes on. A function may hold data, which a breakpoint would change. So harrow follows the
 *| control flow from the function's start and from each source line, and leaves out all other bytes; a note counts
 *| such functions. Without debug files, those bytes include exception handlers. Blocks that only grow a stack, serve
 *| Go's collector or report an index out of range do not count. If `SIGTRAP` is blocked or ignored, a breakpoint
 *| resets the signal's action. harrow restores the action, unless the program is written in Go, uses `SA_RESETHAND`,
 *| or inherited the action through an exec. */

#define RESUME_FLAG 0x10000u /* in eflags: no debug register stops the next instruction */
#define CHUNK_BYTES (16 * PAGE_BYTES)

static size_t first_block_from(const struct watched_code *code, uint64_t offset) {
    BISECT(size_t, i, 0, code->count, code->blocks[i].offset < offset);
    return i;
}

/* Writes many breakpoints at a time, since a call for each would cost more than they do when they fire. */
static bool write_breakpoints(int memory, const struct watched_mapping *m) {
    uint8_t chunk[CHUNK_BYTES];
    const struct block *blocks = m->code->blocks;
    size_t end = first_block_from(m->code, m->offset + m->size);
    for (size_t i = first_block_from(m->code, m->offset), next; i < end; i = next) {
        next = i + 1;
        if (m->code->states[i] != BLOCK_WATCHED) continue;
        while (next < end && blocks[next].offset - blocks[i].offset < sizeof chunk) next++;
        size_t size = blocks[next - 1].offset - blocks[i].offset + 1;
        off_t at = (off_t)(m->at + blocks[i].offset - m->offset);
        if (pread(memory, chunk, size, at) != (ssize_t)size) return false;
        for (size_t j = i; j < next; j++)
            if (m->code->states[j] == BLOCK_WATCHED) chunk[blocks[j].offset - blocks[i].offset] = INT3;
        if (pwrite(memory, chunk, size, at) != (ssize_t)size) return false;
    }
    return true;
}

/* Linux does not tell us when a library is unmapped, but we see what is mapped in its place. */
static void forget_overlapped(struct program *p, uint64_t at, uint64_t size) {
    for (size_t i = p->watched_count; i--;)
        if (p->watched[i].at < at + size && at < p->watched[i].at + p->watched[i].size)
            p->watched[i] = p->watched[--p->watched_count];
}

void breakpoints_set(struct thread *t, int fd, bool is_library, struct watched_mapping m) {
    struct program *p = t->program;
    if (!t->k->options.coverage || is_caller_host(t->k, p->host) || t->k->options.uncovered >> p->host & 1) return;
    char path[64];
    bool is_new = false;
    struct code_file file = {fd, p->name,
                             is_library      ? CODE_OF_LIBRARY
                             : p->parent_pid ? CODE_OF_CHILD
                                             : CODE_OF_MAIN_PROCESS};
    forget_overlapped(p, m.at, m.size);
    m.code = code_coverage_watch(t->k->options.coverage, &file, &is_new);
    if (is_new) watchdog_on_start(t->k); /* finding the blocks is no standstill */
    if (!m.code) return;
    p->watched = xrealloc(p->watched, (p->watched_count + 1) * sizeof m);
    p->watched[p->watched_count++] = m;
    snprintf(path, sizeof path, "/proc/%d/mem", t->tid);
    int memory = open(path, O_RDWR | O_CLOEXEC);
    m.code->failed |= !write_breakpoints(memory, &m);
    if (memory >= 0) close(memory);
}

void breakpoints_inherit(struct program *child, const struct program *parent) {
    size_t size = parent->watched_count * sizeof *parent->watched;
    if (size) child->watched = memcpy(xmalloc(size), parent->watched, size);
    child->watched_count = parent->watched_count;
    child->trap = parent->trap;
}

/* Linux executes the call. We also stop at it so that time passes in a loop that makes no other. */
void handle_sigaction(struct thread *t) {
    struct trap_handling *trap = &t->program->trap;
    if ((int)t->args[0] == SIGTRAP && t->args[1] && memory_read(t, t->args[1], &trap->action, sizeof trap->action))
        trap->call_address = t->call_address;
}

/* If SIGTRAP is blocked or ignored, a trap resets its action. Returns true if a handler was lost, and so the signal was
 * blocked. Go blocks it only in its runtime. */
static bool restore_action(struct thread *t, const struct registers *now) {
    const struct trap_handling *trap = &t->program->trap;
    if (!trap->action.handler || trap->action.flags & SA_RESETHAND || t->program->is_go) return false;
    char text[PAGE_BYTES];
    unsigned long ignored = 0, caught = 0;
    proc_read(t->tid, "status", text, sizeof text);
    const char *at = strstr(text, "\nSigIgn:");
    if (!at || sscanf(at, " SigIgn: %lx SigCgt: %lx", &ignored, &caught) != 2 ||
        (ignored | caught) & SIGNAL_BIT(SIGTRAP))
        return false;
    struct thread before = *t;
    t->registers = *now, t->call_address = trap->call_address, t->at_entry = false;
    memory_write(t, SCRATCH_PAGE, &trap->action, sizeof trap->action);
    syscall_execute_as(t, CALL_rt_sigaction, (uint64_t[6]){SIGTRAP, SCRATCH_PAGE, 0, sizeof trap->action.mask});
    t->registers = before.registers, t->call_address = before.call_address, t->answered = before.answered;
    return trap->action.handler != SIG_IGN;
}

/* A trap unblocks SIGTRAP, and the old mask is lost. A thread that blocks the signals on both sides blocks all. */
static void restore_signal_mask(const struct thread *t, bool was_blocked) {
    const uint64_t neighbours = SIGNAL_BIT(SIGILL) | SIGNAL_BIT(SIGABRT);
    uint64_t mask = 0;
    thread_ptrace(t, PTRACE_GETSIGMASK, sizeof mask, (uintptr_t)&mask);
    mask |= SIGNAL_BIT(SIGTRAP);
    if (was_blocked || (mask & neighbours) == neighbours)
        thread_ptrace(t, PTRACE_SETSIGMASK, sizeof mask, (uintptr_t)&mask);
}

/* The aligned word cannot reach into another page. */
static void remove_breakpoint(const struct thread *t, uint64_t at, uint8_t original) {
    uint64_t start = at - at % sizeof(long);
    long word = ptrace(PTRACE_PEEKTEXT, t->tid, start, nullptr);
    ((uint8_t *)&word)[at - start] = original;
    thread_ptrace(t, PTRACE_POKETEXT, start, (uintptr_t)word);
}

/* Each process has its own breakpoints. One that follows another through the code would stop at all of them again. */
static void remove_reached_in_page(const struct thread *t, const struct watched_mapping *m, uint64_t at) {
    uint8_t page[PAGE_BYTES];
    const struct watched_code *code = m->code;
    uint64_t start = at - at % PAGE_BYTES, offset = m->offset + start - m->at;
    if (!memory_read(t, start, page, sizeof page)) return;
    for (size_t i = first_block_from(code, offset); i < code->count && code->blocks[i].offset - offset < PAGE_BYTES;
         i++)
        if (code->states[i] == BLOCK_REACHED && page[code->blocks[i].offset - offset] == INT3)
            remove_breakpoint(t, start + code->blocks[i].offset - offset, (uint8_t)code->blocks[i].first_byte);
}

bool breakpoints_on_trap(struct thread *t) {
    const struct program *p = t->program;
    struct registers r;
    uint64_t unused;
    if (!p->watched_count || trap_cause(t, &unused) != SI_KERNEL || !registers_get(t, &r)) return false;
    r.rip--;
    for (const struct watched_mapping *m = p->watched; m < p->watched + p->watched_count; m++) {
        uint64_t offset = m->offset + r.rip - m->at;
        size_t i = r.rip - m->at < m->size ? first_block_from(m->code, offset) : m->code->count;
        if (i == m->code->count || m->code->blocks[i].offset != offset) continue;
        remove_breakpoint(t, r.rip, (uint8_t)m->code->blocks[i].first_byte);
        if (m->code->states[i] == BLOCK_REACHED) remove_reached_in_page(t, m, r.rip);
        m->code->states[i] = BLOCK_REACHED;
        if (t->preemption.enabled) r.eflags |= RESUME_FLAG; /* a debug register has had its turn before the trap */
        if (!t->is_stepped) restore_signal_mask(t, restore_action(t, &r));
        registers_set(t, &r);
        thread_ptrace(t, t->is_stepped ? PTRACE_SINGLESTEP : PTRACE_CONT, 0, 0);
        return true;
    }
    return false;
}

bool code_read(const struct thread *t, uint64_t at, void *to, size_t size) {
    const struct program *p = t->program;
    bool is_whole = memory_read(t, at, to, size);
    for (size_t n = 0; n < p->watched_count; n++) {
        const struct watched_mapping *m = &p->watched[n];
        if (at >= m->at + m->size || at + size <= m->at) continue;
        for (size_t i = first_block_from(m->code, m->offset + (at > m->at ? at - m->at : 0)); i < m->code->count; i++) {
            uint64_t place = m->at + m->code->blocks[i].offset - m->offset - at;
            if (place >= size) break;
            if (((uint8_t *)to)[place] == INT3) ((uint8_t *)to)[place] = (uint8_t)m->code->blocks[i].first_byte;
        }
    }
    return is_whole;
}
