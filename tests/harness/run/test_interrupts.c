/* ^C and SIGTERM: what counts as one signal, and what is left of a run after the first and the second. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/clock.h"
#include "harness/run/command.h"
#include "harness/run/run.h"

static void signals_less_than_a_second_apart_are_one(void **state) {
    uint64_t start_ns;
    catch_interrupts();
    do { /* repeat if the machine stalled in between */
        interrupt_count = 0;
        start_ns = monotonic_ns();
        raise(SIGTERM);
        raise(SIGTERM);
        raise(SIGINT);
    } while (monotonic_ns() - start_ns >= NS_PER_S);
    assert_int_equal(interrupt_count, 1);
    interrupt_count = 0;
}

static void the_third_signal_ends_harrow(void **state) {
    pid_t pid = fork();
    if (pid == 0) {
        catch_interrupts();
        for (int i = 0; i < 3; i++) {
            raise(SIGTERM);
            usleep(1100000);
        }
        _exit(0);
    }
    int status;
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGTERM);
}

static const struct check_result *check_of(const struct run_result *r, const char *check) {
    for (size_t i = 0; i < r->checks_count; i++)
        if (strcmp(r->checks[i].name, check) == 0) return &r->checks[i];
    fail_msg("there is no check %s", check);
    return nullptr;
}

static void run_interrupted(const char *text, int signals, struct run_result *result) {
    volatile sig_atomic_t interrupted = signals;
    struct run_options o = {.scenario_name = "x.lua",
                            .scenario_text = bytes_str(text),
                            .target = target_of("raft"),
                            .world = WORLD_SIM,
                            .mutant = "",
                            .seed = 1,
                            .observers.interrupts = &interrupted};
    struct runner *r = runner_new();
    struct error e = {};
    if (runner_run(r, &o, result, &e)) fail_msg("%s", e.text);
    runner_free(r);
}

static void the_first_ends_a_run_in_order_and_the_second_at_once(void **state) {
    static const char text[] = "return { time = 80000, min_ops = 1, workload = register { rate = 100 } }";
    for (int signals = 1; signals <= 2; signals++) {
        struct run_result result;
        run_interrupted(text, signals, &result);
        assert_int_equal(result.verdict, VERDICT_UNKNOWN);
        assert_int_equal(check_of(&result, "complete")->verdict, VERDICT_UNKNOWN);
        assert_int_equal(check_of(&result, "recovers")->verdict, signals == 1 ? VERDICT_VALID : VERDICT_UNKNOWN);
        assert_true(result.virtual_seconds < 80000);
        run_result_free(&result);
    }
}

/* The model refuses the final read, after every order of the adds. */
static void a_slow_check_ends_and_a_quick_one_after_it_decides(void **state) {
    static const char text[] =
        "local function step(order, op) return op.f == 'add', order .. (op.argument or '') end\n"
        "return { workload = counter { clients = 30, think = 0, start = 0, mix = { add = 1 } },\n"
        "  checks = { linearizable { init = function() return '' end, step = step }, counter() } }";
    struct run_result result;
    run_interrupted(text, 1, &result);
    assert_int_equal(check_of(&result, "linearizable")->verdict, VERDICT_UNKNOWN);
    assert_string_equal(check_of(&result, "linearizable")->detail, "interrupted before it reached a verdict");
    assert_int_equal(check_of(&result, "counter")->verdict, VERDICT_VALID);
    run_result_free(&result);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(signals_less_than_a_second_apart_are_one),
        cmocka_unit_test(the_third_signal_ends_harrow),
        cmocka_unit_test(the_first_ends_a_run_in_order_and_the_second_at_once),
        cmocka_unit_test(a_slow_check_ends_and_a_quick_one_after_it_decides),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
