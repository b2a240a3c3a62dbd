/*
 * Reports the steps of I/O for which a nemesis waits (nemesis/io_steps.h), and holds their threads.
 *
 * A hold lasts for no time. The caller has just set a timer for this instant, and that event is older than the end of
 * the hold. So the nemesis runs first.
 */
#include <sys/mman.h>
#include <sys/stat.h>

#include "harness/kernel/files/files.h"
#include "harness/kernel/internal.h"

void kernel_watch_io_steps(struct kernel *k, uint32_t steps) {
    k->watched_io_steps = steps;
}

static bool is_watched(const struct kernel *k, enum io_kind kind) {
    return k->watched_io_steps & (io_step_bit((struct io_step){kind}) | io_step_bit((struct io_step){kind, true}));
}

static bool is_of_node(const struct program *p) {
    return !p->is_tool && !is_caller_host(p->k, p->host);
}

void io_steps_intercept(struct thread *t) {
    if (!is_of_node(t->program)) return;
    if (is_watched(t->k, IO_RENAME) || is_watched(t->k, IO_UNLINK)) program_watch_names(t);
    if (is_watched(t->k, IO_SEND)) program_watch_io(t);
}

static enum io_kind kind_of_write(struct thread *t) {
    int copy = descriptor_copy(t, t->args[0]);
    if (copy < 0) return IO_KINDS;
    mode_t type = file_status(copy).stx_mode;
    if (S_ISSOCK(type)) return socket_leads_to_node(t->k, copy) ? IO_SEND : IO_KINDS;
    return S_ISREG(type) && write_syncs(copy, t->call, t->args[5]) ? IO_SYNC : IO_KINDS;
}

static enum io_kind kind_of_call(struct thread *t) { /* IO_KINDS if it is no step */
    switch (t->call) {
    case CALL_fsync:
    case CALL_fdatasync:
    case CALL_sync:
    case CALL_syncfs: return IO_SYNC;
    case CALL_msync: return t->args[2] & MS_SYNC ? IO_SYNC : IO_KINDS;
    case CALL_rename:
    case CALL_renameat:
    case CALL_renameat2: return IO_RENAME;
    case CALL_unlink:
    case CALL_unlinkat:
    case CALL_rmdir: return IO_UNLINK;
    case CALL_write:
    case CALL_writev:
    case CALL_pwrite64:
    case CALL_pwritev:
    case CALL_pwritev2:
    case CALL_sendto:
    case CALL_sendmsg:
    case CALL_sendmmsg:
    case CALL_sendfile: return kind_of_write(t);
    default: return IO_KINDS;
    }
}

static bool wakes_nemesis(const struct thread *t, struct io_step step) {
    struct kernel *k = t->k;
    if (!(k->watched_io_steps & io_step_bit(step)) || !k->events->on_io_step(k->events->ctx, t->program->host, step))
        return false;
    trace(k, "%s thread %u of %s is held %s %s", host_name(k, t->program->host).text, t->slot, t->program->name,
          step.is_after ? "after" : "before", kernel_syscall(t->call)->name);
    return true;
}

/* A call that was made before the watch began is no step, even if it ends later. */
bool io_steps_hold_before(struct thread *t) {
    if (t->io_step.is_known) return false;
    t->io_step.is_known = true;
    t->io_step.kind = t->k->watched_io_steps && is_of_node(t->program) ? kind_of_call(t) : IO_KINDS;
    if (t->io_step.kind == IO_KINDS || !wakes_nemesis(t, (struct io_step){t->io_step.kind})) return false;
    t->deadline = (struct deadline){BASE_SIMULATED, t->k->now_ns};
    thread_wait(t, WAIT_PREEMPTED);
    return true;
}

void io_steps_hold_after(struct thread *t) {
    if (t->io_step.kind == IO_KINDS || t->state == THREAD_WAITING || !t->in_call) return;
    if (!t->answered) syscall_execute(t); /* its handler has left it to Linux, so it cannot block */
    if (syscall_result(t) >= 0 && wakes_nemesis(t, (struct io_step){t->io_step.kind, true})) thread_hold(t, 0);
}
