/*
 * Stops a process before the first instruction of each program that it executes, to patch its clock and to record the
 * program. A thread is traced only from the start of its execve to the end, so signals cost nothing extra, and a
 * debugger can attach.
 */
#include <errno.h>
#include <sys/ptrace.h>
#include <sys/wait.h>

#include "nemesis/process/internal.h"

bool exec_begin(struct process *p, pid_t thread) {
    pthread_mutex_lock(&p->exec_lock);
    if (p->exited_traced) return false;
    if (ptrace(PTRACE_SEIZE, thread, NULL, PTRACE_O_TRACEEXEC) == 0) return true;
    if (errno == EPERM) error_set(&p->unpatched, "harrow cannot trace it; allow ptrace, and detach other tracers");
    return false;
}

/* Waits for the only tracee of this thread, whose id may change in the exec. Leaves the exit of p to its parent. */
static bool await_stop(struct process *p, siginfo_t *info) {
    while (waitid(P_ALL, 0, info, WEXITED | WNOWAIT | __WALL | __WNOTHREAD))
        if (errno != EINTR) return false;
    if (info->si_code == CLD_TRAPPED) return true;
    p->exited_traced = info->si_pid == p->pid;
    if (!p->exited_traced) waitpid(info->si_pid, NULL, __WALL | WNOHANG);
    return false;
}

void exec_end(struct process *p, pid_t thread, bool traced) {
    siginfo_t info = {0};
    /* Makes it stop also if the exec fails. ESRCH means that the exec has already changed its id. */
    if (traced && ptrace(PTRACE_INTERRUPT, thread, NULL, NULL)) assert(errno == ESRCH);
    while (traced && await_stop(p, &info)) {
        int event = info.si_status >> 8;
        struct error e;
        if (event == PTRACE_EVENT_EXEC && p->on_exec) p->on_exec(p->ctx, info.si_pid);
        bool unpatched = event == PTRACE_EVENT_EXEC && p->patch_clock && clock_patch(p, info.si_pid, &e);
        if (ptrace(PTRACE_DETACH, info.si_pid, NULL, event ? 0 : info.si_status)) continue; /* it was killed */
        if (unpatched) p->unpatched = e;
        break;
    }
    pthread_mutex_unlock(&p->exec_lock);
}
