/* Gives each ready thread its turn: runs it under ptrace until it waits, and passes each of its stops to the part that
 * handles it. Follows fork and exec. All other threads stay stopped meanwhile. */
#include <sched.h>
#include <sys/ptrace.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "harness/kernel/internal.h"
#include "nemesis/process/users.h"

#define EXEC_POLL_US 100

/* A thread that clone creates is in the caller's thread group; a process is not, whatever signal it exits with. */
static bool is_thread_of(const struct program *p, pid_t tid) {
    return syscall(SYS_tgkill, p->pid, tid, 0) == 0;
}

static struct program *fork_program(const struct program *parent, pid_t pid) {
    struct program *p = program_add(parent->k, pid, parent->host);
    p->root_pid = parent->root_pid;
    p->is_tool = parent->is_tool;
    p->is_observer = parent->is_observer;
    p->number = parent->number;
    p->container = parent->container;
    p->log = parent->log;
    p->is_go = parent->is_go;
    p->watches_io = parent->watches_io;
    p->watches_close = parent->watches_close;
    p->watches_names = parent->watches_names;
    p->schedule->signalfd_signals = parent->schedule->signalfd_signals;
    p->parent_pid = parent->pid;
    memcpy(p->name, parent->name, sizeof p->name);
    breakpoints_inherit(p, parent);
    return p;
}

/* The parent of a vfork would sleep in Linux until the child is done, so we keep it stopped for that time. */
static void on_clone(struct thread *t, bool is_vfork) {
    unsigned long message = 0;
    if (!thread_ptrace(t, PTRACE_GETEVENTMSG, 0, (uintptr_t)&message)) return;
    pid_t tid = (pid_t)message;
    struct thread *child = thread_add(is_thread_of(t->program, tid) ? t->program : fork_program(t->program, tid), tid);
    child->schedule->avoided_processors = t->schedule->avoided_processors;
    thread_await(child, false);
    thread_make_ready(child);
    if (!is_vfork) return;
    t->key = (uint64_t)tid;
    t->deadline = (struct deadline){BASE_NEVER};
    thread_wait(t, WAIT_VFORK);
}

static void on_exec(struct thread *t) {
    if (t->k->events->on_exec) t->k->events->on_exec(t->k->events->ctx, t->program->pid);
    struct program *p = t->program;
    t->preemption = (struct thread_preemption){}; /* Linux has cleared the debug registers */
    proc_read(t->tid, "comm", p->name, sizeof p->name);
    p->name[strcspn(p->name, "\n")] = 0;
    threads_wake(t->k, p->host, WAIT_VFORK, (uint64_t)p->pid);
    if (!thread_ptrace(t, PTRACE_SYSCALL, 0, 0) || thread_await(t, false) != W_STOPCODE(SYSCALL_STOP)) {
        t->unhandled = STATUS_EXITING;
        return;
    }
    syscall_begin(t, false);
    timers_remove(p, true);
    go_forget_epoll(p);
    t->inner_tid = 0;
    p->watched_count = 0;
    p->trap = (struct trap_handling){};
    p->crash_signals_count = 0;
    if (!thread_patch_after_exec(t, t->k->scheduler->clock_pages_fd) &&
        !t->unhandled) /* unless it was killed meanwhile */
        report_finding(t, FINDING_WRONG_ANSWER, "its clock cannot be replaced");
    if (users_change_is_due(p->pid) &&
        (syscall_execute_as(t, CALL_unshare, (uint64_t[6]){CLONE_NEWUSER}) || users_finish_change(p->pid)) &&
        !t->unhandled)
        report_finding(t, FINDING_WRONG_ANSWER, "its user cannot be changed; allow user namespaces");
    if (!p->is_go) program_watch_io(t);
    syscall_return(t, 0);
    syscall_finish(t);
    clock_page_update(t);
}

/* Collects the threads that an exec kills, and returns the next status of its caller, or 0. If the exec succeeds, that
 * comes with the id of the main thread. */
static int poll_exec(const struct thread *t) {
    const struct tracer *tracer = t->k->tracer;
    int status;
    for (size_t i = 0; i <= tracer->threads_count; i++) {
        if (i < tracer->threads_count && tracer->threads[i]->program != t->program) continue;
        pid_t tid = i < tracer->threads_count ? tracer->threads[i]->tid : t->program->pid;
        if (waitpid(tid, &status, __WALL | WNOHANG) <= 0) continue;
        if (tid == t->tid || status >> 16 == PTRACE_EVENT_EXEC) return WIFSTOPPED(status) ? status : STATUS_EXITING;
        if (WIFSTOPPED(status)) continue_exit(tid);
    }
    return 0;
}

/* An exec in a program with several threads waits until we have collected the others. */
void handle_exec(struct thread *t) {
    const struct tracer *tracer = t->k->tracer;
    struct program *p = t->program;
    if (p->threads == 1 && t->tid == p->pid) return;
    int status;
    t->in_call = false;
    thread_ptrace(t, PTRACE_SYSCALL, 0, 0);
    while (!(status = poll_exec(t))) usleep(EXEC_POLL_US);
    if (status == W_STOPCODE(SYSCALL_STOP)) return; /* the exec failed */
    t->unhandled = status;
    if (status >> 16 != PTRACE_EVENT_EXEC) return;
    p->lost_main_thread = false;
    for (size_t i = 0; i < tracer->threads_count; i++)
        if (tracer->threads[i]->program == p && tracer->threads[i] != t) thread_remove(tracer->threads[i]);
    t->tid = p->pid;
}

static void on_group_stop(struct thread *t) {
    t->program->schedule->stopped = true;
    thread_make_ready(t); /* and deferred until SIGCONT */
    host_note_signal(t->k, t->program->host);
    threads_wake(t->k, t->program->host, WAIT_CHILD, 0);
}

/* Handles a stop of the running thread. Returns the signal to deliver when it continues, or 0. */
static int on_stop(struct thread *t, int status) {
    int signal_number = WSTOPSIG(status);
    switch (WIFSTOPPED(status) ? status >> 16 : PTRACE_EVENT_EXIT) {
    case PTRACE_EVENT_SECCOMP: syscall_begin(t, true); return 0;
    case PTRACE_EVENT_CLONE:
    case PTRACE_EVENT_FORK: on_clone(t, false); return 0;
    case PTRACE_EVENT_VFORK: on_clone(t, true); return 0;
    case PTRACE_EVENT_EXEC: on_exec(t); return 0;
    case PTRACE_EVENT_EXIT: thread_on_exit(t); return 0;
    case PTRACE_EVENT_STOP:
        if (signal_number == SIGTRAP)
            spin_on_interrupt(t);
        else
            on_group_stop(t);
        return 0;
    default: break;
    }
    if (signal_number == SIGTRAP && atomics_on_trap(t)) return 0;
    if (signal_number == SIGPIPE && socket_corrects_broken_pipe(t)) return 0;
    if (signal_number == SYSCALL_STOP || (signal_number == SIGSEGV && thread_emulate_rdtsc(t))) return 0;
    siginfo_t info = {.si_signo = signal_number};
    if (thread_ptrace(t, PTRACE_GETSIGINFO, 0, (uintptr_t)&info) && signal_complete_info(t, &info))
        thread_ptrace(t, PTRACE_SETSIGINFO, 0, (uintptr_t)&info);
    if (t->program->is_init && !init_takes_signal(t, &info)) return 0;
    crash_on_signal(t, signal_number);
    return signal_number;
}

static void thread_run(struct thread *t) {
    struct host_state *h = host_of(t);
    t->state = THREAD_RUNNING;
    h->has_run = true;
    host_request_poll(t->k, t->program->host);
    clock_page_update(t);
    atomics_on_turn(t);
    for (int signal_number = 0; t->state == THREAD_RUNNING;) {
        int status = t->unhandled;
        t->unhandled = 0;
        if (!status && t->in_call) {
            syscall_dispatch(t);
            continue;
        }
        if (!status) {
            h->runs++;
            if (signal_number) t->preemption.steps = 0; /* a step into a handler is not reported like others */
            t->is_stepped = t->preemption.steps;
            if (!t->k->events->on_thread_stop) counter_trap_set(); /* its caller may start a debugger at any time */
            thread_ptrace(t, t->is_stepped ? PTRACE_SINGLESTEP : PTRACE_CONT, 0, (uintptr_t)signal_number);
            status = thread_await(t, true);
            if (status != STATUS_INTERRUPTED) spin_on_stop(t);
        }
        signal_number = on_stop(t, status);
        if (t->in_call && t->k->events->on_thread_stop) t->k->events->on_thread_stop(t->k->events->ctx);
    }
}

void threads_run(struct kernel *k) {
    for (struct thread *t; (t = threads_take_next(k));) {
        uint8_t host = t->program->host; /* the thread may end in its turn */
        pinning_update(k);
        thread_run(t);
        inodes_update(k, host);
    }
}

bool program_await_exec(struct thread *t) {
    struct program *p = t->program;
    int status;
    while (WIFSTOPPED(status = thread_await(t, false)) && status >> 16 != PTRACE_EVENT_EXEC) {
        if (!thread_ptrace(t, PTRACE_CONT, 0, status >> 16 ? 0 : (uintptr_t)WSTOPSIG(status)) &&
            status == STATUS_EXITING)
            break;
    }
    if (status >> 16 != PTRACE_EVENT_EXEC) {
        thread_remove(t);
        program_remove(p);
        return false;
    }
    on_exec(t);
    inodes_on_start(t);
    thread_make_ready(t);
    return true;
}
