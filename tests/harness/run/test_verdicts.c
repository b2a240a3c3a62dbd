/* What a run blames on the system under test, and what on the machine that harrow runs on. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "tests/harness/run/run_bench.h"

static struct fake_answer writes_are_refused(struct fake *f, const struct history *h, uint32_t op) {
    bool write = h->f[op] == OP_WRITE;
    return (struct fake_answer){write ? OP_FAIL : OP_OK, 10 * NS_PER_MS, write ? "connect" : nullptr};
}

static struct fake_answer nothing_matches(struct fake *f, const struct history *h, uint32_t op) {
    return (struct fake_answer){OP_FAIL, 10 * NS_PER_MS, "the value differs", ERROR_MISMATCH};
}

static void an_operation_that_never_succeeded_leaves_the_run_unknown(void **state) {
    struct bench b = bench_new(2);
    struct steady g = closed_loop(40), reads = closed_loop(3);
    reads.f = OP_READ;
    b.fake->answer = writes_are_refused;
    bench_run(&b, &g, &reads);
    assert_int_equal(b.result.ops_ok, 3);
    assert_int_equal(b.result.verdict, VERDICT_UNKNOWN);
    assert_string_equal(b.result.why, "load: no write operation succeeded in 40 attempts: connect (40)");
    bench_free(&b);
}

static void a_comparison_that_did_not_match_was_answered(void **state) {
    struct bench b = bench_new(2);
    struct steady g = closed_loop(40);
    g.f = OP_CAS;
    b.scenario.min_ops = 0;
    b.fake->answer = nothing_matches;
    bench_run(&b, &g, nullptr);
    assert_int_equal(b.result.ops_fail, 40);
    assert_int_equal(b.result.verdict, VERDICT_VALID);
    bench_free(&b);
}

static struct fake_answer three_ways_to_fail(struct fake *f, const struct history *h, uint32_t op) {
    if (op % 10 == 0) return (struct fake_answer){OP_INFO, 10 * NS_PER_MS, "timeout"};
    if (op % 10 == 1) return (struct fake_answer){OP_FAIL, 10 * NS_PER_MS, "not\nthe leader"};
    return (struct fake_answer){op % 10 < 6 ? OP_FAIL : OP_OK, 10 * NS_PER_MS, op % 10 < 6 ? "connect" : nullptr};
}

static void a_result_says_why_operations_failed(void **state) {
    struct bench b = bench_new(1);
    struct steady g = closed_loop(50);
    b.fake->answer = three_ways_to_fail;
    bench_run(&b, &g, nullptr);
    struct buffer text = {};
    failures_print(&b.result.failures, OP_FAIL, b.result.ops_fail, &text);
    buffer_printf(&text, "; ");
    failures_print(&b.result.failures, OP_INFO, b.result.ops_info, &text);
    assert_string_equal((const char *)text.data, "connect (20), not the leader (5); timeout (5)");
    text.size = 0;
    run_result_json(&b.result, &b.options, &text);
    buffer_append(&text, "", 1);
    assert_contains((const char *)text.data, "\"reason\": \"connect\"");
    buffer_free(&text);
    bench_free(&b);
}

static void a_third_party_system_has_no_invariants(void **state) {
    struct bench b = bench_new(2);
    struct steady g = closed_loop(4);
    b.r->target = target_of("redis");
    bench_run(&b, &g, nullptr);
    assert_int_equal(b.result.verdict, VERDICT_VALID);
    for (size_t i = 0; i < b.result.checks_count; i++) assert_string_not_equal(b.result.checks[i].name, "invariants");
    bench_free(&b);
}

/* Notes `windows` late windows from that moment on, in a world that can be late. */
static void be_late(struct bench *b, uint64_t from_ns, uint32_t windows) {
    b->fake->base.real_time = true;
    b->fake->base.caveats.late_windows = 3;
    b->fake->base.caveats.late_worst_ns = 100 * NS_PER_MS;
    for (uint32_t i = 0; i < windows; i++)
        history_sample(b->r->history, (struct sample){.time_ns = from_ns + i * LATE_WINDOW_NS,
                                                      .kind = SAMPLE_LATE,
                                                      .node = NODE_NONE,
                                                      .text = NO_STRING});
}

static void expect_after_lateness(uint32_t windows, uint64_t healthy_at_ns, enum verdict verdict, const char *part) {
    struct bench b = bench_new(2);
    struct steady g = closed_loop(UINT32_MAX);
    b.fake->recovers_at_ns = healthy_at_ns;
    be_late(&b, NS_PER_S, windows);
    bench_run(&b, &g, nullptr);
    assert_int_equal(check_named(&b, "recovers")->verdict, verdict);
    assert_int_equal(b.result.verdict, verdict);
    assert_contains(check_named(&b, "recovers")->detail, part);
    bench_free(&b);
}

static void a_little_lateness_does_not_excuse_a_cluster_that_never_recovers(void **state) {
    expect_after_lateness(0, UINT64_MAX, VERDICT_INVALID, "n3 is down (2.0 s after the workload ended)");
    expect_after_lateness(1, UINT64_MAX, VERDICT_INVALID, "n3 is down");
    expect_after_lateness(5, UINT64_MAX, VERDICT_INVALID, "n3 is down");
    expect_after_lateness(40, UINT64_MAX, VERDICT_UNKNOWN, "harrow itself was late");
}

static void a_cluster_gets_more_time_where_harrow_was_late(void **state) {
    expect_after_lateness(5, 2900 * NS_PER_MS, VERDICT_VALID, "healthy 1.9 s after the workload ended");
    expect_after_lateness(5, 3200 * NS_PER_MS, VERDICT_UNKNOWN, "harrow itself was late for 0.5 s");
}

static struct fake_answer serves_only_once(struct fake *f, const struct history *h, uint32_t op) {
    return op ? writes_are_refused(f, h, op) : (struct fake_answer){OP_OK, NS_PER_MS, nullptr};
}

static void a_dead_node_is_invalid_however_late_harrow_was(void **state) {
    struct bench b = bench_new(2);
    struct steady g = closed_loop(UINT32_MAX);
    struct scenario_check available = {
        .kind = CHECK_SERVICE, .name = "available", .service = {SERVICE_AVAILABLE, .limit_ns = NS_PER_S / 2}};
    b.scenario.checks = &available;
    b.scenario.checks_count = 1;
    b.fake->answer = serves_only_once;
    b.fake->nodes[0].up = false; /* it has no majority */
    b.fake->nodes[1].up = false;
    /* The cause must not name this earlier exit. */
    exits_record(b.r, &(struct node_exit){.node = 1, .text = history_intern(b.r->history, "a write failed")});
    uint32_t text = history_intern(b.r->history, "died of signal 11");
    history_sample(b.r->history, (struct sample){.kind = SAMPLE_LOG, .node = 1, .text = text});
    history_sample(b.r->history, (struct sample){.kind = SAMPLE_NODE_DOWN, .node = 1, .text = NO_STRING});
    be_late(&b, NS_PER_S, 50);
    bench_run(&b, &g, nullptr);
    assert_int_equal(check_named(&b, "available")->verdict, VERDICT_INVALID);
    assert_int_equal(b.result.verdict, VERDICT_INVALID);
    assert_contains(b.result.why, "recovers: n2 is down: died of signal 11");
    assert_string_equal(b.result.cause, "recovers/failed-restart: died of signal");
    bench_free(&b);
}

/* The node exited a second ago, so it may still be restarted. */
static void a_node_that_has_just_ended_is_not_dead_yet(void **state) {
    struct bench b = bench_new(2);
    struct steady g = closed_loop(UINT32_MAX);
    b.fake->nodes[1].up = false;
    uint64_t ended_ns = 4500 * NS_PER_MS; /* a second of load, and four to recover because harrow was late */
    history_sample(b.r->history,
                   (struct sample){.time_ns = ended_ns, .kind = SAMPLE_NODE_DOWN, .node = 1, .text = NO_STRING});
    be_late(&b, NS_PER_S, 50);
    bench_run(&b, &g, nullptr);
    assert_int_equal(b.result.verdict, VERDICT_UNKNOWN);
    assert_contains(b.result.why, "recovers: n2 is down");
    bench_free(&b);
}

static void a_node_that_runs_and_does_not_serve_is_not_called_down(void **state) {
    struct bench b = bench_new(2);
    struct steady g = closed_loop(UINT32_MAX);
    b.fake->nodes[1].up = false;
    b.fake->nodes[1].opaque = true;
    history_sample(b.r->history, (struct sample){.kind = SAMPLE_NODE_DOWN, .node = 1, .text = NO_STRING});
    history_sample(b.r->history, (struct sample){.kind = SAMPLE_NODE_UP, .node = 1, .text = NO_STRING});
    bench_run(&b, &g, nullptr);
    assert_int_equal(b.result.verdict, VERDICT_INVALID);
    assert_contains(b.result.why, "recovers: n2 is stuck: n1 leads, but this node is not ready to serve requests");
    bench_free(&b);
}

static struct fake_answer silent_for_a_while(struct fake *f, const struct history *h, uint32_t op) {
    uint64_t silent_until_ns = *(const uint64_t *)f->test;
    if (op == 0 || f->now_ns >= silent_until_ns) return (struct fake_answer){OP_OK, 10 * NS_PER_MS, nullptr};
    return (struct fake_answer){OP_FAIL, 10 * NS_PER_MS, "connect"};
}

static void expect_available(uint64_t silent_ns, uint32_t late_windows, enum verdict verdict) {
    struct bench b = bench_new(2);
    struct steady g = closed_loop(UINT32_MAX);
    struct scenario_check available = {
        .kind = CHECK_SERVICE, .name = "available", .service = {SERVICE_AVAILABLE, .limit_ns = 2 * NS_PER_S}};
    b.scenario.checks = &available;
    b.scenario.checks_count = 1;
    b.r->time_ns = 15 * NS_PER_S;
    b.fake->answer = silent_for_a_while;
    b.fake->test = &silent_ns;
    be_late(&b, NS_PER_S, late_windows);
    bench_run(&b, &g, nullptr);
    assert_int_equal(check_named(&b, "available")->verdict, verdict);
    bench_free(&b);
}

static void late_windows_do_not_count_against_a_time_limit(void **state) {
    expect_available(NS_PER_S, 0, VERDICT_VALID);
    expect_available(10 * NS_PER_S, 3, VERDICT_INVALID); /* 8 s over, late by 0.3 s */
    expect_available(2200 * NS_PER_MS, 3, VERDICT_UNKNOWN);
    expect_available(2200 * NS_PER_MS, 1, VERDICT_INVALID);
}

static void a_fault_of_the_machine_is_not_blamed_on_the_system(void **state) {
    struct bench b = bench_new(2);
    struct steady g = closed_loop(UINT32_MAX);
    b.fake->nodes[1].up = false;
    b.fake->base.caveats.machine_fault = "the disk of this machine is full";
    bench_run(&b, &g, nullptr);
    assert_int_equal(check_named(&b, "recovers")->verdict, VERDICT_UNKNOWN);
    assert_int_equal(b.result.verdict, VERDICT_UNKNOWN);
    assert_string_equal(b.result.why, "machine: the disk of this machine is full");
    bench_free(&b);
}

static struct fake_answer the_target_file_fails(struct fake *f, const struct history *h, uint32_t op) {
    return (struct fake_answer){OP_FAIL, 10 * NS_PER_MS, "mistake in store.lua:12: attempt to call a nil value",
                                ERROR_TARGET_FILE};
}

static void a_mistake_in_a_target_file_is_not_blamed_on_the_system(void **state) {
    struct bench b = bench_new(2);
    struct steady g = closed_loop(4), reads = closed_loop(2);
    reads.f = OP_READ;
    b.fake->answer = the_target_file_fails;
    bench_run(&b, &g, &reads);
    assert_int_equal(b.result.verdict, VERDICT_UNKNOWN);
    assert_string_equal(b.result.why,
                        "target: the target file has an error: store.lua:12: attempt to call a nil value");
    bench_free(&b);
}

static void add_transaction(struct runner *r, const char *name, enum op_status status, const char *reason,
                            enum error_kind kind) {
    struct history *h = r->history;
    struct value step[] = {{.kind = VALUE_STRING, .string = history_intern(h, name)}, VALUE_OF_NIL, VALUE_OF_INT(1)};
    struct value list = history_list(h, step, 3), steps = history_list(h, &list, 1);
    uint32_t op = history_invoke(h, 0, 0, 100, 0, OP_TXN, NO_STRING, steps);
    history_complete(h, op, 1, status, VALUE_OF_NIL, reason ? history_intern(h, reason) : NO_STRING);
    h->error_kind[op] = (uint8_t)kind;
    requests_sent(r, 0, &(struct world_op){.op = op, .f = OP_TXN, .key = NO_STRING, .argument = steps}, 0);
    requests_ended(r, &(struct completion){.op = op, .status = status, .error_kind = kind});
}

/* Else a store that refuses all writes would have valid transactions. */
static void successful_reads_do_not_hide_transactions_that_never_wrote(void **state) {
    struct bench b = bench_new(2);
    struct steady g = closed_loop(4);
    bench_connect(&b);
    add_transaction(b.r, "r", OP_OK, nullptr, ERROR_OTHER);
    add_transaction(b.r, "append", OP_FAIL, "READONLY", ERROR_OTHER);
    add_transaction(b.r, "cas", OP_FAIL, "mismatch", ERROR_MISMATCH);
    bench_run(&b, &g, nullptr);
    assert_int_equal(b.result.verdict, VERDICT_UNKNOWN);
    assert_string_equal(b.result.why, "load: no transaction with the step append succeeded: READONLY");
    bench_free(&b);
}

static struct fake_answer nothing_is_allowed(struct fake *f, const struct history *h, uint32_t op) {
    return (struct fake_answer){OP_FAIL, 10 * NS_PER_MS, "NOAUTH"};
}

static void a_third_party_system_that_never_answered_is_not_blamed(void **state) {
    struct bench b = bench_new(2);
    struct steady g = closed_loop(UINT32_MAX);
    struct scenario_check available = {
        .kind = CHECK_SERVICE, .name = "available", .service = {SERVICE_AVAILABLE, .limit_ns = NS_PER_S / 2}};
    b.r->target = target_of("redis");
    b.scenario.checks = &available;
    b.scenario.checks_count = 1;
    b.fake->answer = nothing_is_allowed;
    bench_run(&b, &g, nullptr);
    assert_int_equal(b.result.verdict, VERDICT_UNKNOWN);
    assert_string_equal(b.result.why, "target: no operation succeeded, so the system or its target file may be set up "
                                      "wrongly: NOAUTH (200)");
    bench_free(&b);
}

static void reads_that_never_worked_say_nothing_about_recovery(void **state) {
    struct bench b = bench_new(2);
    struct steady g = closed_loop(4), reads = closed_loop(2);
    g.f = reads.f = OP_READ;
    b.scenario.min_ops = 0;
    b.fake->answer = nothing_is_allowed;
    bench_run(&b, &g, &reads);
    assert_int_equal(check_named(&b, "recovers")->verdict, VERDICT_VALID);
    assert_string_equal(b.result.why, "load: no read operation succeeded in 14 attempts: NOAUTH (14)");
    bench_free(&b);
}

static void a_fault_of_the_machine_that_did_no_harm_leaves_a_run_valid(void **state) {
    struct bench b = bench_new(2);
    struct steady g = closed_loop(4);
    b.fake->base.caveats.machine_fault = "the kernel killed n3: this machine is short of memory";
    bench_run(&b, &g, nullptr);
    assert_int_equal(b.result.verdict, VERDICT_VALID);
    assert_contains(check_named(&b, "machine")->detail, "short of memory");
    bench_free(&b);
}

static struct fake_answer reads_return_what_nobody_wrote(struct fake *f, const struct history *h, uint32_t op) {
    return (struct fake_answer){OP_OK, 10 * NS_PER_MS, nullptr};
}

static void a_fault_of_the_machine_excuses_no_wrong_value(void **state) {
    struct bench b = bench_new(1);
    struct steady g = closed_loop(4), reads = closed_loop(1);
    struct scenario_check check = {.kind = CHECK_LINEARIZABLE, .name = "linearizable", .model = "register"};
    b.scenario.checks = &check;
    b.scenario.checks_count = 1;
    reads.f = OP_READ; /* and returns its argument, nil, after four writes */
    b.fake->answer = reads_return_what_nobody_wrote;
    b.fake->base.caveats.machine_fault = "the disk of this machine is full";
    bench_run(&b, &g, &reads);
    assert_int_equal(b.result.verdict, VERDICT_INVALID);
    assert_contains(b.result.why, "linearizable: ");
    bench_free(&b);
}

/* The system answers too slowly for `latency`. If `violates`, its final read also returns what nobody wrote. */
static void expect_when_cut_short(bool interrupted, char *mistake, bool violates, enum verdict verdict,
                                  const char *why) {
    struct bench b = bench_new(1);
    struct steady g = closed_loop(4), reads = closed_loop(1);
    struct service_check p99 = {SERVICE_LATENCY, .percentiles = {{99, NS_PER_MS}}, .percentiles_count = 1};
    struct scenario_check checks[] = {{.kind = CHECK_SERVICE, .name = "latency", .service = p99},
                                      {.kind = CHECK_LINEARIZABLE, .name = "linearizable", .model = "register"}};
    b.scenario.checks = checks;
    b.scenario.checks_count = 2;
    reads.f = OP_READ;
    b.fake->answer = reads_return_what_nobody_wrote;
    b.fake->base.activity.mistake.text = mistake;
    b.r->interrupted_ns = interrupted ? NS_PER_S : 0;
    bench_run(&b, &g, violates ? &reads : nullptr);
    assert_int_equal(b.result.verdict, verdict);
    assert_contains(b.result.why, why);
    bench_free(&b);
}

static void only_a_check_of_safety_makes_an_interrupted_run_invalid(void **state) {
    expect_when_cut_short(false, nullptr, false, VERDICT_INVALID, "latency: ");
    expect_when_cut_short(true, nullptr, false, VERDICT_UNKNOWN, "complete: interrupted at 1.0 s");
    expect_when_cut_short(true, nullptr, true, VERDICT_INVALID, "linearizable: ");
}

static void the_mistake_of_a_node_program_hides_no_wrong_value(void **state) {
    char mistake[] = "n1 floods the network";
    expect_when_cut_short(false, mistake, false, VERDICT_UNKNOWN, "protocol: n1 floods");
    expect_when_cut_short(false, mistake, true, VERDICT_INVALID, "linearizable: ");
}

/* n2 is far behind, and applies an entry every 0.1 s until the time in f->test. */
static struct node_status status_with_backlog(const struct world *w, uint8_t node) {
    const struct fake *f = (const struct fake *)w;
    uint64_t until_ns = *(const uint64_t *)f->test;
    struct node_status s = f->nodes[node];
    s.last_index = 1000;
    s.applied_index = node == 1 ? (f->now_ns < until_ns ? f->now_ns : until_ns) / (100 * NS_PER_MS) : 1000;
    return s;
}

static void expect_after_progress(uint64_t until_ns, enum verdict verdict, const char *why) {
    struct bench b = bench_new(2);
    struct steady g = closed_loop(UINT32_MAX);
    b.fake->ops.node_status = status_with_backlog;
    b.fake->test = &until_ns;
    bench_run(&b, &g, nullptr);
    assert_int_equal(b.result.verdict, verdict);
    assert_contains(b.result.why, why);
    bench_free(&b);
}

static void a_node_that_is_still_catching_up_is_not_stuck(void **state) {
    expect_after_progress(UINT64_MAX, VERDICT_UNKNOWN, "still catching up; set a longer `settle`");
    expect_after_progress(2 * NS_PER_S, VERDICT_INVALID, "recovers: n2 has 1000 log entries and applied 20");
    expect_after_progress(0, VERDICT_INVALID, "recovers: n2 has 1000 log entries and applied 0");
}

static void add_finding(struct bench *b, enum finding_kind kind, double time) {
    char *text = xformat("{\"kind\": \"%s\", \"program\": \"db\", \"what\": \"odd\", \"node\": \"n1\", \"time\": %f}",
                         history_finding_names[kind], time);
    history_sample(b->r->history, (struct sample){.kind = SAMPLE_FINDING, .text = history_intern(b->r->history, text)});
    free(text);
}

/* The run has four writes of 10 ms. If `violates`, a read then returns what nobody wrote. */
static void expect_after_finding(enum finding_kind kind, double time, bool violates, enum verdict verdict,
                                 const char *why) {
    struct bench b = bench_new(1);
    struct steady g = closed_loop(4), reads = closed_loop(1);
    struct scenario_check check = {.kind = CHECK_LINEARIZABLE, .name = "linearizable", .model = "register"};
    b.scenario.checks = &check;
    b.scenario.checks_count = violates; /* writes alone would leave the check unknown */
    reads.f = OP_READ;
    b.fake->answer = reads_return_what_nobody_wrote;
    b.fake->base.caveats.halted = kind == FINDING_STANDSTILL;
    add_finding(&b, kind, time);
    bench_run(&b, &g, violates ? &reads : nullptr);
    assert_int_equal(b.result.verdict, verdict);
    assert_contains(b.result.why, why);
    assert_non_null(findings_first(b.result.findings, kind));
    bench_free(&b);
}

static void only_a_wrong_answer_or_a_standstill_makes_a_run_unknown(void **state) {
    expect_after_finding(FINDING_UNSUPPORTED, 0, false, VERDICT_VALID, "passed");
    expect_after_finding(FINDING_NOT_REPEATABLE, 0, false, VERDICT_VALID, "passed");
    expect_after_finding(FINDING_NOT_REPEATABLE, 0, true, VERDICT_INVALID, "linearizable: ");
    expect_after_finding(FINDING_WRONG_ANSWER, 0, false, VERDICT_UNKNOWN, "never gives: db on n1 at 0.000 s: odd");
    expect_after_finding(FINDING_STANDSTILL, 0, true, VERDICT_UNKNOWN, "simulator: simulated time stood still: db");
}

static void a_violation_counts_only_before_a_wrong_answer(void **state) {
    expect_after_finding(FINDING_WRONG_ANSWER, 0, true, VERDICT_UNKNOWN, "simulator: ");
    expect_after_finding(FINDING_WRONG_ANSWER, 0.025, true, VERDICT_UNKNOWN, "simulator: ");
    expect_after_finding(FINDING_WRONG_ANSWER, 1000, true, VERDICT_INVALID, "linearizable: ");
}

static void without_invariants_only_the_clients_view_counts(void **state) {
    for (int invariants = 0; invariants < 2; invariants++) {
        for (int lags = 0; lags < 2; lags++) {
            struct bench b = bench_new(2);
            struct steady g = closed_loop(4);
            b.options.invariants = invariants;
            b.fake->nodes[1].state_hash = 7;
            b.fake->nodes[1].applied_index -= (uint64_t)lags;
            bench_run(&b, &g, nullptr);
            assert_int_equal(b.result.verdict, invariants ? VERDICT_INVALID : VERDICT_VALID);
            assert_true(b.result.virtual_seconds < 4);
            bench_free(&b);
        }
    }
}

static void without_invariants_a_node_must_still_run(void **state) {
    struct bench b = bench_new(2);
    struct steady g = closed_loop(4);
    b.options.invariants = false;
    b.fake->nodes[1].up = false;
    bench_run(&b, &g, nullptr);
    assert_int_equal(check_named(&b, "recovers")->verdict, VERDICT_INVALID);
    bench_free(&b);
}

static void real_processes_claim_no_invariant_between_nodes(void **state) {
    struct bench b = bench_new(2);
    struct steady g = closed_loop(4);
    b.fake->base.real_time = true;
    bench_run(&b, &g, nullptr);
    assert_contains(check_named(&b, "invariants")->detail, "no node crashed or failed an assertion");
    bench_free(&b);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_operation_that_never_succeeded_leaves_the_run_unknown),
        cmocka_unit_test(a_comparison_that_did_not_match_was_answered),
        cmocka_unit_test(a_result_says_why_operations_failed),
        cmocka_unit_test(a_third_party_system_has_no_invariants),
        cmocka_unit_test(a_little_lateness_does_not_excuse_a_cluster_that_never_recovers),
        cmocka_unit_test(a_cluster_gets_more_time_where_harrow_was_late),
        cmocka_unit_test(a_dead_node_is_invalid_however_late_harrow_was),
        cmocka_unit_test(a_node_that_has_just_ended_is_not_dead_yet),
        cmocka_unit_test(a_node_that_runs_and_does_not_serve_is_not_called_down),
        cmocka_unit_test(late_windows_do_not_count_against_a_time_limit),
        cmocka_unit_test(a_fault_of_the_machine_is_not_blamed_on_the_system),
        cmocka_unit_test(a_mistake_in_a_target_file_is_not_blamed_on_the_system),
        cmocka_unit_test(successful_reads_do_not_hide_transactions_that_never_wrote),
        cmocka_unit_test(a_third_party_system_that_never_answered_is_not_blamed),
        cmocka_unit_test(reads_that_never_worked_say_nothing_about_recovery),
        cmocka_unit_test(a_fault_of_the_machine_that_did_no_harm_leaves_a_run_valid),
        cmocka_unit_test(a_fault_of_the_machine_excuses_no_wrong_value),
        cmocka_unit_test(only_a_check_of_safety_makes_an_interrupted_run_invalid),
        cmocka_unit_test(the_mistake_of_a_node_program_hides_no_wrong_value),
        cmocka_unit_test(a_node_that_is_still_catching_up_is_not_stuck),
        cmocka_unit_test(only_a_wrong_answer_or_a_standstill_makes_a_run_unknown),
        cmocka_unit_test(a_violation_counts_only_before_a_wrong_answer),
        cmocka_unit_test(without_invariants_only_the_clients_view_counts),
        cmocka_unit_test(without_invariants_a_node_must_still_run),
        cmocka_unit_test(real_processes_claim_no_invariant_between_nodes),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
