/*
 * Signals. Linux queues and delivers them, but a stopped thread takes one only when it continues. So we note when a
 * signal may have been sent, read from /proc what is pending, and wake the thread that Linux would interrupt.
 *
 * Linux itself sends signals for terminals and to the owners of files. On a host that has either, we always look.
 *
 * An init ignores each signal for which it has no handler, except for its own faults, and SIGKILL and SIGSTOP from
 * outside; see pid_namespaces(7). Under ptrace, Linux would let SIGSTOP through, and would repeat a fault forever
 * (sig_ignored and force_sig_info_to_task in kernel/signal.c). So we apply these rules ourselves.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/ptrace.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "harness/kernel/scheduling/scheduling.h"
#include "nemesis/process/crash.h"

bool signal_interrupts(struct thread *t) {
    return t->may_have_signal && signal_is_deliverable(t);
}

/* A signalfd is ready only for the process that has the signal. If we polled it, we would see nothing, and would even
 * take it off the ready list of an epoll. */
bool signalfd_may_be_ready(struct thread *t) {
    if (!t->may_have_signal || !t->program->schedule->signalfd_signals) return false;
    struct signal_state s = signal_state_read(t);
    return (s.own | s.shared) & t->program->schedule->signalfd_signals;
}

void program_note_signal(struct program *p) {
    struct kernel *k = p->k;
    struct tracer *tracer = k->tracer;
    for (size_t i = 0; i < tracer->threads_count; i++)
        if (tracer->threads[i]->program == p)
            tracer->threads[i]->schedule->has_new_signal = tracer->threads[i]->may_have_signal = true;
    host_note_event(k, p->host);
}

void host_note_signal(struct kernel *k, uint8_t host) {
    for (size_t i = 0; i < k->tracer->programs_count; i++)
        if (k->tracer->programs[i]->host == host) program_note_signal(k->tracer->programs[i]);
    host_note_event(k, host);
}

static void continue_program(struct program *p) {
    p->schedule->stopped = false;
    threads_undefer(p->k, p->host);
    threads_wake(p->k, p->host, WAIT_CHILD, 0);
}

/* `taken` has the signals of the process that another thread will handle. The woken thread runs next, or else a thread
 * that is ready already would take the signal. */
static void check_thread(struct thread *t, uint64_t *taken) {
    bool is_interruptible = t->state == THREAD_WAITING && t->schedule->wait < WAIT_DISK;
    t->schedule->has_new_signal = false;
    if (!is_interruptible && !t->program->schedule->stopped) return;
    struct signal_state s = signal_state_read(t);
    if (t->program->schedule->stopped && (s.own | s.shared) & SIGNAL_BIT(SIGCONT)) continue_program(t->program);
    if (t->state != THREAD_WAITING || !is_interruptible) return;
    uint64_t signalfd_signals = t->schedule->wait == WAIT_DESCRIPTORS ? t->program->schedule->signalfd_signals : 0;
    uint64_t handled = (s.own | (s.shared & ~*taken)) & (s.interrupting | t->awaited_signals);
    if (!handled && !((s.own | s.shared) & signalfd_signals)) return;
    *taken |= handled & s.shared;
    thread_wake(t, WAKE_SIGNAL);
    if (handled) thread_move_to_front(t);
}

/* Like Linux, offers a signal for the process to its main thread first. */
static void check_program(struct program *p) {
    struct kernel *k = p->k;
    uint64_t taken = 0;
    for (int others = 0; others < 2; others++)
        for (size_t i = 0; i < k->tracer->threads_count; i++) {
            struct thread *t = k->tracer->threads[i];
            if (t->program == p && (t->tid != p->pid) == others) check_thread(t, &taken);
        }
}

bool call_sets_signal_owner(const struct thread *t) {
    uint32_t command = (uint32_t)t->args[1];
    if (t->call == CALL_ioctl) return command == FIOSETOWN || command == SIOCSPGRP;
    return t->call == CALL_fcntl &&
           (command == F_SETOWN || command == F_SETOWN_EX || command == F_SETLEASE || command == F_NOTIFY);
}

/* Linux passes on the input of a terminal in the background. A poll waits for that, unless the terminal is readable
 * already. Returns whether the program has a terminal. */
static bool await_terminals(const struct program *p) {
    static const char prefix[] = "/dev/pt"; /* ptmx and pts/N */
    char path[32];
    bool found = false;
    DIR *d = proc_open_folder(p->pid, "fd");
    for (const struct dirent *entry; d && (entry = readdir(d));) {
        if (readlinkat(dirfd(d), entry->d_name, path, sizeof path) < (ssize_t)sizeof prefix ||
            memcmp(path, prefix, strlen(prefix)))
            continue;
        int copy = (int)syscall(SYS_pidfd_getfd, p->pidfd, atoi(entry->d_name), 0);
        descriptors_ready(&(struct pollfd){.fd = copy, .events = POLLIN}, 1);
        if (copy >= 0) close(copy);
        found = true;
    }
    if (d) closedir(d);
    return found;
}

void signals_check(struct kernel *k, uint8_t host) {
    struct tracer *tracer = k->tracer;
    struct host_state *h = &k->scheduler->hosts[host];
    for (size_t i = 0; (h->has_signal_owner || h->has_terminal) && i < tracer->threads_count; i++) {
        struct thread *t = tracer->threads[i];
        if (t->program && t->program->host == host) t->schedule->has_new_signal = t->may_have_signal = true;
    }
    for (int round = 0; round < 2 && h->has_terminal; round++) { /* the second is for the echo */
        h->has_terminal = false;
        for (size_t i = 0; i < tracer->programs_count; i++)
            if (tracer->programs[i]->host == host) h->has_terminal |= await_terminals(tracer->programs[i]);
    }
    for (size_t i = 0; i < tracer->threads_count; i++)
        if (tracer->threads[i]->schedule->has_new_signal && tracer->threads[i]->program->host == host)
            check_program(tracer->threads[i]->program);
}

void program_signal(struct program *p, int signal_number) {
    kill(p->pid, signal_number);
    program_note_signal(p);
    if (signal_number == SIGKILL) programs_collect_killed(p->k, p->host);
}

void kernel_signal(struct kernel *k, uint8_t host, uint8_t number, int signal_number) {
    for (size_t i = 0; i < k->tracer->programs_count; i++) {
        if (k->tracer->programs[i]->pid != k->tracer->main[host][number]) continue;
        program_signal(k->tracer->programs[i], signal_number);
        return;
    }
}

/* In Linux, the SIGABRT of abort is ignored, too, and the C library then executes an instruction that faults. We end
 * the init at once, or the abort would pass for a memory error. */
bool init_takes_signal(struct thread *t, const siginfo_t *info) {
    int number = info->si_signo;
    if (!signal_has_default_action(t, number)) return true;
    if (number == SIGSTOP) return info->si_pid == 0; /* the sender is outside its namespace */
    bool is_abort = number == SIGABRT && info->si_code == SI_TKILL && info->si_pid == 1;
    if (!is_abort && !(signal_is_crash(number) && info->si_code > 0)) return false;

    crash_on_signal(t, number);
    t->program->fatal_signal = number;
    kill(t->program->pid, SIGKILL);
    t->unhandled = STATUS_EXITING;
    return false;
}

/* Returns the one program that the call sends its signal to, or NULL if that is not known. */
static struct program *find_receiver(const struct thread *t) {
    pid_t pid = (pid_t)t->args[0];
    if (t->call == CALL_tkill || t->call == CALL_pidfd_send_signal || pid <= 0) return nullptr;
    return program_with_pid(t->program, pid);
}

void handle_kill(struct thread *t) {
    struct kernel *k = t->k;
    uint8_t host = t->program->host;
    bool to_thread = t->call == CALL_tgkill || t->call == CALL_rt_tgsigqueueinfo;
    int signal_number = (int)t->args[to_thread ? 2 : 1];
    if (signal_number == 0) {
        pace_note_fruitless(t);
        return;
    }
    struct program *receiver = find_receiver(t);
    if (receiver && receiver->is_init && signal_number == SIGSTOP) { /* resume_until would hide who has sent it */
        syscall_return(t, 0);
        return;
    }
    if (receiver)
        program_note_signal(receiver);
    else
        host_note_signal(k, host);
    bool may_take_it = !to_thread && t->program->threads > 1 && (!receiver || receiver == t->program);
    if (signal_number != SIGKILL && !may_take_it) return;
    syscall_execute(t);
    if (signal_number == SIGKILL) {
        programs_collect_killed(k, host);
    } else if (t->tid != t->program->pid && !t->unhandled) { /* lets the main thread take it */
        thread_make_ready(t);
        signals_check(k, host);
    }
}

void handle_signal_wait(struct thread *t) {
    uint64_t args[6];
    memcpy(args, t->args, sizeof args);
    if (t->call == CALL_rt_sigtimedwait) {
        if (!t->wake && !deadline_read_relative(t, args[2], 1, &t->deadline)) return;
        memory_read(t, args[0], &t->awaited_signals, sizeof t->awaited_signals);
        args[2] = 0;
    }
    if (syscall_try(t, args)) {
        siginfo_t info;
        if (syscall_result(t) > 0 && memory_read(t, args[1], &info, sizeof info) && signal_complete_info(t, &info))
            memory_write(t, args[1], &info, sizeof info);
        return;
    }
    if (!t->wake && deadline_has_passed(t)) pace_note_fruitless(t);
    syscall_block(t, WAIT_TIME, -EAGAIN);
}

void handle_signalfd(struct thread *t) {
    uint64_t signals = 0;
    memory_read(t, t->args[1], &signals, sizeof signals);
    t->program->schedule->signalfd_signals |= signals;
    program_note_signal(t->program);
    program_watch_io(t);
}
