/* Dispatches the calls of syscalls.def to their handlers, and refuses the unsupported ones. */
#include <errno.h>

#include "harness/kernel/internal.h"

#define REASON_MEMORY "changes or reads only memory"
#define REASON_PROCESS "changes or reads only the settings of a process"
#define REASON_TRACED "ptrace reports it, and the new or ending thread waits for its turn"
#define REASON_DESCRIPTORS "changes or reads only the state of a descriptor"
#define REASON_FILES "works on files, which only one thread uses at a time"
#define REASON_IPC "works on objects of the node's own IPC namespace, and does not wait"
#define REASON_CONSTANT "always gives the same answer on one machine"
#define REASON_PRIVILEGED "needs a capability that nodes do not have"
#define REASON_REMOVED "Linux has no such call"

static const struct syscall_row {
    struct kernel_syscall description;
    void (*handler)(struct thread *t);
} rows[] = {
#define EMULATED(number, name, handler) [number] = {{#name, SYSCALL_EMULATED}, handler},
#define WATCHED EMULATED
#define NATIVE(number, name, reason) [number] = {{#name, SYSCALL_NATIVE, REASON_##reason}},
#define UNSUPPORTED(number, name, errno_value) [number] = {{#name, SYSCALL_UNSUPPORTED, .error = (errno_value)}},
#include "harness/kernel/syscalls.def"
};

const struct kernel_syscall *kernel_syscall(uint32_t number) {
    return number < sizeof rows / sizeof *rows && rows[number].description.name ? &rows[number].description : NULL;
}

/* The C library registers for rseq in every program, and works without it. With it, programs would see the real
 * processor. */
void handle_rseq(struct thread *t) {
    syscall_return(t, -ENOSYS);
}

static void run_handler(struct thread *t) {
    const struct kernel_syscall *call = kernel_syscall(t->call);
    if (t->sync.running) {
        sync_finish(t);
    } else if (!call) {
        report_finding(t, FINDING_UNSUPPORTED, "system call %u", t->call);
        syscall_return(t, -ENOSYS);
    } else if (call->kind == SYSCALL_UNSUPPORTED) {
        report_finding(t, FINDING_UNSUPPORTED, "%s", call->name);
        syscall_return(t, -call->error);
    } else if (call->kind == SYSCALL_EMULATED) {
        rows[t->call].handler(t);
    }
}

void syscall_dispatch(struct thread *t) {
    network_flush_loopback(t->k);
    if (!throttle_if_busy(t) && !preempt_at_call(t)) run_handler(t);
    if (t->state != THREAD_WAITING && t->in_call) syscall_finish(t);
    if (t->state != THREAD_WAITING || t->wait != WAIT_DESCRIPTORS) thread_close_copies(t);
}
