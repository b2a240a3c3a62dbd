/* The supervisor, on a host without processes: starts, restarts, faults, and how exits are described and judged. */
/* Tier: check */
#include <errno.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/wait.h>

#include <cmocka.h>

#include "tests/harness/run/run_bench.h"
#include "tests/harness/worlds/cluster/fake_host.h"

#define MS NS_PER_MS
#define N2 1

static struct cluster *c;
static struct fake_node *n2;

static void start(struct target target) {
    static struct target kept;
    struct error e;
    kept = target;
    if (c) fake_cluster_free(c);
    c = fake_cluster_new(&kept, nullptr, &e);
    assert_non_null(c);
    c->machine.handicap = (struct error){""}; /* valgrind makes the soft limit on files a hard one */
    n2 = &fake_host_of(c)->node[N2];
}

static int set_up(void **state) {
    start((struct target){.transparent = true});
    return 0;
}

static int tear_down(void **state) {
    fake_cluster_free(c);
    c = nullptr;
    return 0;
}

static void wait_for(uint64_t ns) {
    c->world.ops->run_until(&c->world, world_now_ns(&c->world) + ns);
}

static uint32_t begin(enum fault_kind kind, struct kill_condition kill) {
    struct error e;
    uint32_t fault = c->world.ops->fault_begin(&c->world, &(struct fault_spec){kind, 1u << N2, .kill = kill}, &e);
    assert_int_not_equal(fault, 0);
    return fault;
}

static uint64_t end(uint32_t fault) {
    uint64_t affected = c->world.ops->fault_end(&c->world, fault).affected;
    wait_for(0);
    return affected;
}

static const char *last_note(void) {
    const struct history *h = c->world.caller.history;
    for (size_t i = h->samples_count; i-- > 0;)
        if (h->samples[i].kind == SAMPLE_LOG && h->samples[i].node == N2) return history_text(h, h->samples[i].text);
    return "";
}

static void a_node_that_exits_is_restarted_after_a_second(void **state) {
    fake_node_exits(c, N2, W_EXITCODE(1, 0));
    wait_for(999 * MS);
    assert_false(n2->runs);
    wait_for(MS);
    assert_true(n2->runs);
    assert_int_equal(n2->starts, 2);
}

static void a_killed_node_stays_down_until_the_last_fault_ends(void **state) {
    uint32_t first = begin(FAULT_KILL, (struct kill_condition){}),
             second = begin(FAULT_KILL, (struct kill_condition){});
    wait_for(5000 * MS);
    assert_int_equal(end(first), 1);
    assert_false(n2->runs);
    assert_int_equal(end(second), 0); /* it found nothing to kill */
    assert_true(n2->runs);
}

static void a_node_that_ignores_sigterm_is_killed_after_the_grace_period(void **state) {
    begin(FAULT_KILL, (struct kill_condition){.grace_ns = 2000 * MS});
    wait_for(1999 * MS);
    assert_true(n2->runs && n2->last_signal == SIGTERM);
    wait_for(MS);
    assert_false(n2->runs);
    assert_contains(last_note(), "and was killed");
}

static void the_grace_period_of_an_earlier_process_does_not_end_a_later_one(void **state) {
    uint32_t fault = begin(FAULT_KILL, (struct kill_condition){.grace_ns = 2000 * MS});
    fake_node_exits(c, N2, 0);
    end(fault);
    begin(FAULT_KILL, (struct kill_condition){.grace_ns = 5000 * MS});
    wait_for(3000 * MS);
    assert_true(n2->runs);
}

static void failed_starts_are_a_second_apart(void **state) {
    begin(FAULT_KILL, (struct kill_condition){.failed_starts = 2});
    wait_for(1500 * MS);
    assert_false(n2->runs);
    assert_string_equal(last_note(), "did not start (attempt 2): a start-failure fault is active");
    wait_for(500 * MS);
    assert_true(n2->runs);
}

static void a_restarted_node_is_paused_again(void **state) {
    uint32_t pause = begin(FAULT_PAUSE, (struct kill_condition){});
    end(begin(FAULT_KILL, (struct kill_condition){}));
    assert_true(n2->starts == 2 && n2->paused);
    assert_true(end(pause) > 0);
    assert_false(n2->paused);
}

static void a_kill_does_not_hide_an_exit_just_before_it(void **state) {
    n2->exited = true;
    n2->exit_status = SIGSEGV;
    assert_int_equal(end(begin(FAULT_KILL, (struct kill_condition){})), 0);
    assert_contains(c->violation, "n2 died of signal 11");
}

static void a_crash_is_described_with_the_end_of_the_log(void **state) {
    fake_node_writes(c, N2, "one\ntwo\nthree\r\n\r\nassertion \x01 failed: x == y");
    fake_node_exits(c, N2, SIGSEGV);
    assert_string_equal(last_note(), "died of signal 11 (Segmentation fault), which harrow did not send; the end of "
                                     "n2/log: two | three | assertion ? failed: x == y");
    assert_string_equal(c->violation + strlen("n2 "), last_note());
    wait_for(1000 * MS);
    fake_node_exits(c, N2, W_EXITCODE(3, 0));
    assert_string_equal(last_note(),
                        "exited by itself with status 3; see n2/log"); /* not the earlier process's lines */
    assert_contains(c->violation, "signal 11");                        /* the first one counts */
}

static void a_long_log_is_cut(void **state) {
    for (int i = 0; i < 1000; i++) fake_node_writes(c, N2, "01234567890123456789012345678901234567890123456789");
    fake_node_writes(c, N2, "\nthe last line\n");
    fake_node_exits(c, N2, W_EXITCODE(1, 0));
    assert_contains(last_note(), "0123456789");
    assert_contains(last_note(), " | the last line");
    assert_true(strlen(last_note()) < 300);
}

static void only_some_exits_of_a_bundled_node_are_crashes(void **state) {
    static const struct {
        int signal, code;
        bool terminated, crash;
    } cases[] = {
        {0, 0, false, false},    {0, 0, true, false},      {0, 1, false, false},       {0, 2, false, false},
        {0, 3, false, true},     {0, 3, true, true},       {0, 255, false, true},      {SIGABRT, 0, false, true},
        {SIGBUS, 0, true, true}, {SIGFPE, 0, false, true}, {SIGKILL, 0, false, false}, {SIGTERM, 0, true, false},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        set_up(nullptr);
        if (cases[i].terminated) begin(FAULT_KILL, (struct kill_condition){.grace_ns = MS});
        fake_node_exits(c, N2, W_EXITCODE(cases[i].code, cases[i].signal));
        if ((*c->violation != 0) != cases[i].crash) fail_msg("case %zu: %s", i, last_note());
        bool ordered = !strstr(last_note(), "by itself") && !strstr(last_note(), "harrow did not send");
        assert_true(ordered == (cases[i].terminated && !cases[i].crash));
    }
}

static void a_third_party_node_is_restarted_or_left_as_its_target_says(void **state) {
    for (int stays_down = 0; stays_down < 2; stays_down++) {
        start((struct target){.stays_down = stays_down});
        fake_node_exits(c, N2, SIGABRT);
        assert_contains(last_note(), "died of signal 6");
        assert_string_equal(c->violation, ""); /* the check "exits" judges it */
        wait_for(5000 * MS);
        assert_int_equal(n2->runs, !stays_down);
    }
}

static void restarts_are_counted_until_a_node_serves(void **state) {
    fake_node_exits(c, N2, W_EXITCODE(1, 0));
    n2->silent = true;
    for (int restarts = 1; restarts <= 7; restarts++) {
        wait_for(1000 * MS);
        fake_node_exits(c, N2, W_EXITCODE(1, 0));
        if (restarts == 1) assert_contains(last_note(), "status 1, and again when it was restarted; see n2/log");
    }
    assert_contains(last_note(), "status 1, and again after each of 7 restarts; see n2/log");
    assert_null(c->world.caveats.machine_fault);
}

static void what_the_machine_did_is_not_blamed_on_the_node(void **state) {
    fake_node_exits(c, N2, SIGKILL);
    assert_string_equal(c->world.caveats.machine_fault,
                        "n2 was killed with SIGKILL by another program or by itself, not by harrow");
    c->world.caveats.machine_fault = nullptr;
    n2->spawn_error = "x: cannot start it: Resource temporarily unavailable";
    n2->spawn_errno = EACCES; /* errno decides, not the message */
    wait_for(1000 * MS);
    assert_null(c->world.caveats.machine_fault);
    n2->spawn_errno = EAGAIN;
    wait_for(1000 * MS);
    assert_contains(c->world.caveats.machine_fault, "could not start n2: x: cannot start it");
}

static void without_a_program(struct fake_host *h) {
    h->node[N2].spawn_error = "there is no program";
}

static void with_a_silent_node(struct fake_host *h) {
    h->node[N2].silent = true;
}

static void a_cluster_that_does_not_start_names_the_node(void **state) {
    struct error e;
    fake_cluster_free(c);
    c = nullptr;
    assert_null(fake_cluster_new(&(struct target){}, without_a_program, &e));
    assert_string_equal(e.text, "the cluster did not start: n2 did not start: there is no program");
    assert_null(fake_cluster_new(&(struct target){}, with_a_silent_node, &e));
    assert_contains(e.text, "n2 still does not answer requests after 1 simulated seconds");
    set_up(nullptr);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_node_that_exits_is_restarted_after_a_second),
        TEST(a_killed_node_stays_down_until_the_last_fault_ends),
        TEST(a_node_that_ignores_sigterm_is_killed_after_the_grace_period),
        TEST(the_grace_period_of_an_earlier_process_does_not_end_a_later_one),
        TEST(failed_starts_are_a_second_apart),
        TEST(a_restarted_node_is_paused_again),
        TEST(a_kill_does_not_hide_an_exit_just_before_it),
        TEST(a_crash_is_described_with_the_end_of_the_log),
        TEST(a_long_log_is_cut),
        TEST(only_some_exits_of_a_bundled_node_are_crashes),
        TEST(a_third_party_node_is_restarted_or_left_as_its_target_says),
        TEST(restarts_are_counted_until_a_node_serves),
        TEST(what_the_machine_did_is_not_blamed_on_the_node),
        TEST(a_cluster_that_does_not_start_names_the_node),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
