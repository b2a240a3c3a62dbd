/* harrow's own trap at the time stamp counter disturbs neither its clocks nor its crashes. */
/* Tier: check no-valgrind */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "harness/kernel/tracing/tracing.h"

#ifdef __x86_64__

#define READINGS_MAX 100000

static bool traps(void) {
    int mode = 0;
    return prctl(PR_GET_TSC, &mode) == 0 && mode == PR_TSC_SIGSEGV;
}

/* cmocka has its own handler of SIGSEGV, so a child runs the function. Returns its status. */
static int status_with_trap(bool (*function)(void)) {
    pid_t child = fork();
    if (child == 0) {
        prctl(PR_SET_DUMPABLE, 0);
        signal(SIGSEGV, SIG_DFL);
        counter_trap_prepare();
        counter_trap_set();
        _exit(traps() && function() ? 0 : 1);
    }
    int status;
    assert_int_equal(waitpid(child, &status, 0), child);
    return status;
}

/* On some virtual machines, not every reading faults. */
static bool read_counter(void) {
    for (int i = 0; i < READINGS_MAX && traps(); i++) __builtin_ia32_rdtsc();
    return !traps();
}

static bool read_counter_twice(void) {
    if (!read_counter()) return false;
    counter_trap_set();
    return traps() && read_counter();
}

static void a_reading_of_the_counter_removes_the_trap(void **state) {
    assert_int_equal(status_with_trap(read_counter_twice), 0);
}

/* A privileged instruction causes the same fault as the trap. */
static bool halt_the_processor(void) {
    __asm__ volatile("hlt");
    return true;
}

static bool raise_the_signal(void) {
    return raise(SIGSEGV) == 0;
}

static void any_other_fault_still_ends_the_process(void **state) {
    assert_int_equal(WTERMSIG(status_with_trap(halt_the_processor)), SIGSEGV);
    assert_int_equal(WTERMSIG(status_with_trap(raise_the_signal)), SIGSEGV);
}

static bool finish(void) {
    counter_trap_finish();
    counter_trap_set();
    return !traps() && signal(SIGSEGV, SIG_DFL) == SIG_DFL;
}

static void nothing_remains_after_the_kernel(void **state) {
    assert_int_equal(status_with_trap(finish), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_reading_of_the_counter_removes_the_trap),
        cmocka_unit_test(any_other_fault_still_ends_the_process),
        cmocka_unit_test(nothing_remains_after_the_kernel),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}

#else

int main(void) {
    puts("skip programs in simulated time: they need x86-64");
}

#endif
