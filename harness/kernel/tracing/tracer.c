/* Reads, answers and executes the system calls of a stopped thread, and accesses its registers and memory. */
#include <elf.h>
#include <errno.h>
#include <sys/ptrace.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "harness/kernel/tracing/tracing.h"

#define SYSCALL_BYTES 2           /* the size of the syscall instruction */
#define NO_CALL UINT64_MAX        /* in orig_rax, makes Linux skip the call and not restart it */
#define RESTART_WITH_BLOCK (-516) /* ERESTART_RESTARTBLOCK, the lowest of the results that restart a call */

bool thread_ptrace(const struct thread *t, int request, uintptr_t address, uintptr_t data) {
    if (ptrace((enum __ptrace_request)request, t->tid, address, data) == 0) return true;
    if (errno != ESRCH) report_finding(t, FINDING_WRONG_ANSWER, "ptrace failed: %s", strerror(errno));
    return false;
}

bool registers_get(const struct thread *t, struct registers *r) {
    return thread_ptrace(t, PTRACE_GETREGSET, NT_PRSTATUS, (uintptr_t)&(struct iovec){r, sizeof *r});
}

bool registers_set(const struct thread *t, const struct registers *r) {
    return thread_ptrace(t, PTRACE_SETREGSET, NT_PRSTATUS, (uintptr_t)&(struct iovec){(void *)r, sizeof *r});
}

void syscall_begin(struct thread *t, bool at_entry) {
    t->in_call = registers_get(t, &t->registers);
    const struct registers *r = &t->registers;
    memcpy(t->args, (uint64_t[]){r->rdi, r->rsi, r->rdx, r->r10, r->r8, r->r9}, sizeof t->args);
    t->at_entry = at_entry;
    t->answered = false;
    t->call = (enum syscall_number)r->orig_rax;
    t->call_address = r->rip - SYSCALL_BYTES;
    t->wake = WAKE_NONE;
    t->deadline = (struct deadline){BASE_NEVER};
    t->progress = t->key = t->awaited_signals = 0;
    t->io_step.is_known = false;
}

int64_t syscall_result(const struct thread *t) {
    return (int64_t)t->registers.rax;
}

void syscall_return(struct thread *t, int64_t result) {
    t->registers.rax = (uint64_t)result;
    t->answered = true;
}

bool is_interrupted_result(int64_t result) {
    return result == -EINTR || (result >= RESTART_WITH_BLOCK && result <= RESTART_WITH_SA_RESTART);
}

/* Resumes the thread until it stops with this event, or at a system call if `event` is 0. Returns false if it was
 * killed. SIGSTOP cannot be blocked, so we take it away and send it again. */
static bool resume_until(struct thread *t, int request, int event) {
    bool got_sigstop = false;
    while (!t->unhandled) {
        int status = thread_ptrace(t, request, 0, 0) ? thread_await(t, false) : STATUS_EXITING;
        if (!WIFSTOPPED(status) || status == STATUS_EXITING)
            t->unhandled = STATUS_EXITING;
        else if (event ? status >> 16 == event : WSTOPSIG(status) == SYSCALL_STOP)
            break;
        got_sigstop |= status == W_STOPCODE(SIGSTOP);
    }
    if (got_sigstop) syscall(SYS_tgkill, t->program->pid, t->tid, SIGSTOP);
    return !t->unhandled;
}

/* Takes a thread that has executed a call back to the entry of a call, with its signals blocked on the way. Any call
 * that the filter stops will do, because the caller sets all registers afterwards. */
static bool return_to_entry(struct thread *t) {
    if (t->at_entry || t->unhandled) return !t->unhandled;
    struct registers r = t->registers;
    uint64_t mask = 0, all = UINT64_MAX;
    r.rip = t->call_address;
    r.rax = CALL_futex;
    r.orig_rax = NO_CALL;
    thread_ptrace(t, PTRACE_GETSIGMASK, sizeof mask, (uintptr_t)&mask);
    thread_ptrace(t, PTRACE_SETSIGMASK, sizeof all, (uintptr_t)&all);
    registers_set(t, &r);
    t->at_entry = resume_until(t, PTRACE_CONT, PTRACE_EVENT_SECCOMP);
    return t->at_entry && thread_ptrace(t, PTRACE_SETSIGMASK, sizeof mask, (uintptr_t)&mask);
}

static int64_t execute(struct thread *t, uint64_t call, const uint64_t args[6], bool interrupted) {
    struct registers r = t->registers;
    r.orig_rax = call;
    r.rdi = args[0], r.rsi = args[1], r.rdx = args[2], r.r10 = args[3], r.r8 = args[4], r.r9 = args[5];
    bool done = return_to_entry(t) && registers_set(t, &r);
    if (interrupted)
        done = done && thread_ptrace(t, PTRACE_INTERRUPT, 0, 0) && resume_until(t, PTRACE_CONT, PTRACE_EVENT_STOP);
    else
        done = done && resume_until(t, PTRACE_SYSCALL, 0);
    t->at_entry = false;
    syscall_return(t, done && registers_get(t, &r) ? (int64_t)r.rax : -ESRCH);
    return syscall_result(t);
}

int64_t syscall_execute_as(struct thread *t, enum syscall_number call, const uint64_t args[6]) {
    return execute(t, call, args, false);
}

int64_t syscall_execute(struct thread *t) {
    return execute(t, t->call, t->args, false);
}

/* To learn whether a call would block, we execute it with PTRACE_INTERRUPT pending. Linux treats that like a signal:
 * the call returns as usual if it can, and is interrupted at once where it would sleep. */
bool syscall_try(struct thread *t, const uint64_t args[6]) {
    int64_t result = execute(t, t->call, args, true);
    if (!is_interrupted_result(result)) return true;
    if (result == -EINTR || result == RESTART_WITH_BLOCK) syscall_return(t, RESTART_WITHOUT_HANDLER);
    t->answered = signal_is_deliverable(t);
    return t->answered;
}

/* The thread stops where Linux handles signals, so Linux chooses between EINTR and a restart as for its own calls. */
void syscall_interrupt(struct thread *t, enum restart restart) {
    execute(t, NO_CALL, (uint64_t[6]){}, true);
    syscall_return(t, restart);
}

void syscall_finish(struct thread *t) {
    t->in_call = false;
    if (t->unhandled || (t->at_entry && !t->answered)) return;
    struct registers r = t->registers;
    if (t->at_entry) r.orig_rax = NO_CALL;
    if (t->answered || return_to_entry(t)) registers_set(t, &r);
}

bool memory_read(const struct thread *t, uint64_t at, void *to, size_t size) {
    struct iovec local = {to, size}, remote = {(void *)(uintptr_t)at, size};
    return process_vm_readv(t->tid, &local, 1, &remote, 1, 0) == (ssize_t)size;
}

bool memory_write(const struct thread *t, uint64_t at, const void *from, size_t size) {
    struct iovec local = {(void *)(uintptr_t)from, size}, remote = {(void *)(uintptr_t)at, size};
    return process_vm_writev(t->tid, &local, 1, &remote, 1, 0) == (ssize_t)size;
}
