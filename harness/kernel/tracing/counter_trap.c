/*
 * Lets harrow's thread trap at the time stamp counter while it runs the programs' threads, as they all do (exec.c).
 * This only saves time, and changes nothing in a run.
 *
 * The trap is a bit in a control register of the CPU. Linux rewrites that register at each switch between a thread
 * with the trap and one without it. A virtual machine on an AMD processor leaves this write to its host, and a bare
 * stop of a thread then costs 24 us instead of 8.
 *
 * harrow itself reads the counter whenever it reads a precise clock, perhaps deep in a library. So its handler of
 * SIGSEGV removes the trap, and the instruction runs again. New threads and processes would inherit the trap, so the
 * kernel removes it before any callback that may start one.
 */
#include <sys/prctl.h>

#include "harness/kernel/tracing/tracing.h"

static thread_local volatile sig_atomic_t is_set;
static struct sigaction previous_action;
static bool has_handler;

void counter_trap_set(void) {
    if (is_set || !has_handler) return;
    is_set = true;
    prctl(PR_SET_TSC, PR_TSC_SIGSEGV);
}

void counter_trap_remove(void) {
    if (is_set) prctl(PR_SET_TSC, PR_TSC_ENABLE);
    is_set = false;
}

/* Any other fault happens again when this returns, and then gets the usual treatment. */
static void on_fault(int signal_number, siginfo_t *info, void *context) {
    if (is_set && info->si_code == SI_KERNEL) {
        counter_trap_remove();
        return;
    }
    counter_trap_remove();
    sigaction(SIGSEGV, &previous_action, nullptr);
    if (info->si_code <= 0) raise(SIGSEGV); /* it came from another process */
}

void counter_trap_prepare(void) {
    struct sigaction action = {.sa_sigaction = on_fault, .sa_flags = SA_SIGINFO | SA_ONSTACK};
    sigset_t blocked;
    pthread_sigmask(SIG_BLOCK, nullptr, &blocked);
    if (!has_handler && !sigismember(&blocked, SIGSEGV)) has_handler = !sigaction(SIGSEGV, &action, &previous_action);
}

void counter_trap_finish(void) {
    counter_trap_remove();
    if (has_handler) sigaction(SIGSEGV, &previous_action, nullptr);
    has_handler = false;
}
