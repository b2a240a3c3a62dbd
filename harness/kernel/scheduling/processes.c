/* Threads and programs that end or are killed, and the calls that wait for a child. A killed thread stops once more
 * before it closes its files, so we can collect killed threads one by one, in an order that repeats. */
#include <errno.h>
#include <sched.h>
#include <sys/ptrace.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include "harness/kernel/scheduling/scheduling.h"
#include "nemesis/process/crash.h"

/* Returns false if the thread is not stopped: it is then on its way already. */
bool continue_exit(pid_t tid) {
    return ptrace(PTRACE_CONT, tid, 0, 0) == 0;
}

/* Lets a thread that is exiting or was killed run to its end. Returns its status. */
static int collect(pid_t tid) {
    int status = W_EXITCODE(0, SIGKILL);
    for (;;) {
        continue_exit(tid);
        int next;
        pid_t got = waitpid(tid, &next, __WALL);
        if (got < 0 && errno != EINTR) return status;
        if (got > 0 && !WIFSTOPPED(next)) return next;
    }
}

/* A thread that we have stopped leaves its stop only when it is killed. */
static bool was_killed(const struct thread *t) {
    siginfo_t info;
    if (ptrace(PTRACE_GETSIGINFO, t->tid, 0, &info)) return errno == ESRCH;
    return info.si_code == STATUS_EXITING >> 8;
}

/* Returns a thread of the program, but not `except`, or NULL. */
static struct thread *some_thread(const struct program *p, const struct thread *except) {
    for (size_t i = 0; i < p->k->tracer->threads_count; i++)
        if (p->k->tracer->threads[i]->program == p && p->k->tracer->threads[i] != except)
            return p->k->tracer->threads[i];
    return nullptr;
}

static void send_kill(struct kernel *k, uint8_t host, uint32_t numbers) {
    for (size_t i = 0; i < k->tracer->programs_count; i++)
        if (k->tracer->programs[i]->host == host && numbers >> k->tracer->programs[i]->number & 1)
            kill(k->tracer->programs[i]->pid, SIGKILL);
}

static bool ends_with(const struct program *other, const struct program *p) {
    return other == p || (other && p->is_init && other->host == p->host && other->number == p->number);
}

static struct program *some_dependent(const struct program *p) {
    for (size_t i = 0; p->is_init && i < p->k->tracer->programs_count; i++)
        if (p->k->tracer->programs[i] != p && ends_with(p->k->tracer->programs[i], p)) return p->k->tracer->programs[i];
    return nullptr;
}

/* Linux reports the exit of a main thread only after that of all other threads, and that of an init only after the rest
 * of its namespace. */
static void collect_program(struct program *p) {
    struct kernel *k = p->k;
    uint8_t host = p->host, number = p->number;
    for (struct program *other; (other = some_dependent(p));) {
        kill(other->pid, SIGKILL);
        collect_program(other);
    }

    program_count_cpu(p);
    for (struct thread *t; (t = some_thread(p, nullptr));) {
        pid_t tid = t->tid;
        thread_remove(t);
        if (tid != p->pid) collect(tid);
    }
    int status = collect(p->pid);
    if (p->fatal_signal) status = W_EXITCODE(0, p->fatal_signal);
    bool is_main = k->tracer->main[host][number] == p->pid;
    if (p->status_fd >= 0) send(p->status_fd, &status, sizeof status, MSG_NOSIGNAL);
    if (p->crash) send(p->status_fd, p->crash, sizeof *p->crash, MSG_NOSIGNAL);
    k->scheduler->caller_has_work |= p->is_tool && !is_caller_host(k, host);
    threads_wake(k, host, WAIT_VFORK, (uint64_t)p->pid);
    program_remove(p);
    threads_wake(k, host, WAIT_CHILD, 0);
    futex_recheck(k, host);
    host_note_signal(k, host); /* SIGCHLD, and signals for its children */
    k->scheduler->hosts[host].runs++;
    if (!is_main) return;
    k->tracer->main[host][number] = 0;
    send_kill(k, host, 1u << number); /* the caller collects them */
    counter_trap_remove();
    k->events->on_exit(k->events->ctx, host, number, status);
}

/* Starts again after each program, because its end may kill others. The running thread reports its own end. */
void programs_collect_killed(struct kernel *k, uint8_t host) {
    struct tracer *tracer = k->tracer;
    for (size_t i = 0; i < tracer->programs_count;) {
        struct program *p = tracer->programs[i++];
        if (p->host != host) continue;
        bool is_running = false;
        for (size_t j = 0; j < tracer->threads_count; j++)
            is_running |= tracer->threads[j]->state == THREAD_RUNNING && ends_with(tracer->threads[j]->program, p);
        if (is_running || !was_killed(some_thread(p, nullptr))) continue;
        collect_program(p);
        i = 0;
    }
}

/* A main thread that exits alone stays a zombie, which waitpid does not report. */
static void await_zombie(pid_t tid) {
    continue_exit(tid);
    for (char state; (state = proc_state(tid)) && state != 'Z';) sched_yield();
}

void thread_on_exit(struct thread *t) {
    struct kernel *k = t->k;
    struct program *p = t->program;
    uint8_t host = p->host;
    const struct thread *other = some_thread(p, t);
    if (!other || was_killed(other)) {
        crash_on_exit(t);
        collect_program(p);
    } else {
        pid_t tid = t->tid;
        thread_remove(t);
        p->lost_main_thread |= tid == p->pid;
        if (tid == p->pid)
            await_zombie(tid);
        else
            collect(tid);
        futex_recheck(k, host);
    }
    programs_collect_killed(k, host);
}

void programs_kill(struct kernel *k, uint8_t host, uint32_t numbers) {
    for (uint32_t i = 0; i < PROGRAMS_MAX; i++)
        if (numbers >> i & 1) k->tracer->main[host][i] = 0; /* so that on_exit is not called */
    if (!kernel_is_running(k, host)) k->scheduler->hosts[host].paused = false;
    send_kill(k, host, numbers);
    programs_collect_killed(k, host);
}

void kernel_kill_programs(struct kernel *k, uint8_t host, uint32_t numbers) {
    trace(k, "%s%s killed", numbers == ALL_PROGRAMS ? "" : "a program of ", host_name(k, host).text);
    programs_kill(k, host, numbers);
    if (numbers != ALL_PROGRAMS) host_note_event(k, host); /* the others may wait on its pipes */
}

void kernel_kill_tool(struct kernel *k, int pid) {
    uint8_t host = HOST_NONE;
    for (size_t i = 0; i < k->tracer->programs_count; i++) {
        if (k->tracer->programs[i]->root_pid != pid) continue;
        host = k->tracer->programs[i]->host;
        kill(k->tracer->programs[i]->pid, SIGKILL);
    }
    programs_collect_killed(k, host);
}

bool kernel_is_running(const struct kernel *k, uint8_t host) {
    for (uint32_t i = 0; i < PROGRAMS_MAX; i++)
        if (k->tracer->main[host][i]) return true;
    return false;
}

bool kernel_runs_program(const struct kernel *k, uint8_t host, uint8_t number) {
    return k->tracer->main[host][number] != 0;
}

void handle_child_wait(struct thread *t) {
    if (t->args[t->call == CALL_wait4 ? 2 : 3] & WNOHANG) pace_note_fruitless(t);
    if (!syscall_try(t, t->args))
        thread_wait(t, WAIT_CHILD);
    else
        processor_on_child_wait(t);
}
