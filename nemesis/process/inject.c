/* Makes a traced process execute a system call of ours. The process runs to its own next call, which is replaced with
 * ours. It then goes back by one instruction, and so repeats its own. */
#include <elf.h>
#include <errno.h>
#include <signal.h>
#include <sys/ptrace.h>
#include <sys/uio.h>
#include <sys/user.h>
#include <sys/wait.h>

#include "nemesis/process/internal.h"

#define SYSCALL_STOP (SIGTRAP | 0x80)

static bool set_registers(pid_t pid, struct user_regs_struct r) {
    return ptrace(PTRACE_SETREGSET, pid, NT_PRSTATUS, &(struct iovec){&r, sizeof r}) == 0;
}

#ifdef __x86_64__
static bool replace_call(pid_t pid, struct user_regs_struct r, int number, uint64_t argument) {
    r.orig_rax = (unsigned)number;
    r.rdi = argument;
    return set_registers(pid, r);
}

static bool repeat_call(pid_t pid, struct user_regs_struct r) {
    r.rax = r.orig_rax;
    r.rip -= 2;
    return set_registers(pid, r);
}
#else
static bool replace_call(pid_t pid, struct user_regs_struct r, int number, uint64_t argument) {
    r.regs[0] = argument;
    return set_registers(pid, r) &&
           ptrace(PTRACE_SETREGSET, pid, NT_ARM_SYSTEM_CALL, &(struct iovec){&number, sizeof number}) == 0;
}

static bool repeat_call(pid_t pid, struct user_regs_struct r) {
    r.pc -= 4;
    return set_registers(pid, r);
}
#endif

/* Runs the process to the next entry or exit of a call. If it ends instead, its status stays to be collected. */
static bool run_to_call(pid_t pid) {
    for (int signal = 0; ptrace(PTRACE_SYSCALL, pid, nullptr, signal) == 0;) {
        siginfo_t info = {};
        while (waitid(P_PID, (id_t)pid, &info, WEXITED | WNOWAIT | __WALL) && errno == EINTR) continue;
        if (info.si_code != CLD_TRAPPED) return false;
        if (info.si_status == SYSCALL_STOP) return true;
        signal = info.si_status >> 8 ? 0 : info.si_status;
    }
    return false;
}

bool inject_call_after_exec(pid_t pid, int number, uint64_t argument) {
    struct user_regs_struct own = {};
    if (!run_to_call(pid)) return false; /* the exit of execve */
    return run_to_call(pid) && ptrace(PTRACE_GETREGSET, pid, NT_PRSTATUS, &(struct iovec){&own, sizeof own}) == 0 &&
           replace_call(pid, own, number, argument) && run_to_call(pid) && repeat_call(pid, own);
}
