/* Dispatches the system calls: runs the handler that syscalls.def names, or refuses the call as unsupported. Opens,
 * reads and writes go to the part that is responsible for their descriptor. */
#include <errno.h>
#include <sys/param.h>
#include <unistd.h>

#include "harness/kernel/internal.h"
#include "nemesis/process/users.h"

#define TRACED_OUTPUT_BYTES_MAX 1000 /* the most bytes of one buffer that the trace shows */

/* The C library registers for rseq in every program, and works without it. With it, programs would see the real
 * processor. */
static void handle_rseq(struct thread *t) {
    syscall_return(t, -ENOSYS);
}

/* Which pages are in memory depends on the real machine, so all of them seem to be. Linux checks the arguments. */
static void handle_mincore(struct thread *t) {
    if (syscall_execute(t) < 0) return;
    uint8_t resident[PAGE_BYTES];
    memset(resident, 1, sizeof resident);
    uint64_t pages = (t->args[1] + PAGE_BYTES - 1) / PAGE_BYTES;
    for (uint64_t done = 0; done < pages; done += sizeof resident)
        memory_write(t, t->args[2] + done, resident, MIN(pages - done, sizeof resident));
}

static void handle_open(struct thread *t) {
    struct proc_candidate opened = file_open(t);
    if (opened.exists) syscall_return(t, proc_on_open(t, opened.fd, opened.copy, opened.flags));
}

static bool trace_output(struct thread *t, uint64_t at, uint64_t size, void *ctx) {
    char text[TRACED_OUTPUT_BYTES_MAX];
    if (size > sizeof text) size = sizeof text;
    if (!memory_read(t, at, text, size)) return false;
    uint8_t host = t->program->host;
    struct bytes shown = secret_stream_pass(&t->k->printed[host], bytes_of(text, size), true);
    while (shown.size && shown.data[shown.size - 1] == '\n') shown.size--;
    if (shown.size) trace(t->k, "%s prints: %.*s", host_name(t->k, host).text, (int)shown.size, shown.data);
    return true;
}

static void handle_io(struct thread *t) {
    struct io_call call = io_describe(t);
    uint32_t fd = (uint32_t)t->args[0];
    if (call.writes && (fd == STDOUT_FILENO || fd == STDERR_FILENO) && t->k->line && !t->wake)
        io_each_buffer(t, trace_output, nullptr);
    int copy = descriptor_copy(t, fd);
    if (copy < 0) return; /* Linux returns the error */
    struct statx status = file_status(copy);
    mode_t type = status.stx_mode;
    if (S_ISFIFO(type) && call.works == ON_ANYTHING && timerfd_answer_io(t, copy, call.writes)) return;
    if (S_ISSOCK(type) && call.works != ON_FILES && socket_answers_io(t, copy, status.stx_ino, call.writes, call.flags))
        return;
    call.drops_address = t->call == CALL_sendto && t->args[4] && is_tcp_socket(t->k, status.stx_ino);
    file_on_io(t, call, copy, &status);
}

static syscall_handler *const handlers[] = {
#define EMULATED(number, name, handler) [number] = handler,
#define WATCHED EMULATED
#define NATIVE(number, name, reason)
#define UNSUPPORTED(number, name, error)
#include "harness/kernel/syscalls.def"
};

static void run_handler(struct thread *t) {
    const struct kernel_syscall *call = kernel_syscall(t->call);
    host_of(t)->has_signal_owner |= call_sets_signal_owner(t);
    if (t->sync.running) {
        sync_finish(t);
    } else if (!call) {
        report_finding(t, FINDING_UNSUPPORTED, "system call %u", t->call);
        syscall_return(t, -ENOSYS);
    } else if (call->kind == SYSCALL_UNSUPPORTED) {
        report_finding(t, FINDING_UNSUPPORTED, "%s", call->name);
        syscall_return(t, -call->error);
    } else if (call->kind == SYSCALL_EMULATED) {
        handlers[t->call](t);
    } else if (is_user_call((int)t->call) && users_note_call(t->tid, (int)t->call, t->args[0], t->args[1])) {
        syscall_return(t, 0);               /* these native calls stop only in a container */
    } else if (t->call == CALL_getgroups) { /* likewise */
        struct user_groups groups = confinement_groups(program_confinement(t->program));
        syscall_return(t, users_get_groups(t->tid, &groups, t->args[0], t->args[1]));
    }
}

void syscall_dispatch(struct thread *t) {
    if (t->program->needs_watching) program_watch_io(t);
    if (t->k->watched_io_steps) io_steps_intercept(t);
    t->k->tracer->unsupported = nullptr;
    if (!pace_before_call(t) && !preempt_at_call(t) && !io_steps_hold_before(t)) {
        run_handler(t);
        io_steps_hold_after(t);
    }
    findings_on_call(t);
    if (t->state != THREAD_WAITING && t->in_call) syscall_finish(t);
    if (t->state != THREAD_WAITING || t->schedule->wait != WAIT_DESCRIPTORS) thread_close_copies(t);
}
