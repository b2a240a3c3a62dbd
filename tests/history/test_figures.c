/* The range of a latency, unsent requests and extra reads, on histories whose right metrics are known. */
/* Tier: check */
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/param.h>

#include <cmocka.h>

#include "history/figures/figures.h"

#define MS NS_PER_MS
#define MAIN_MS 20000u
#define CLIENTS_MAX 1000u

struct load { /* reads and writes take turns; all times are ms */
    uint32_t clients;
    uint64_t every, service, timeout;
    uint64_t stall_from, stall_to;
    bool only_writes_stall;
};

static struct history *h;
static struct measured m;

static int set_up(void **state) {
    h = history_new();
    return 0;
}

static int tear_down(void **state) {
    history_free(h);
    return 0;
}

static uint32_t answer(uint64_t due_ms, uint64_t sent_ms, uint64_t end_ms, uint32_t client, uint16_t f) {
    uint32_t op = history_invoke(h, sent_ms * MS, due_ms * MS, client, 0, f, NO_STRING, VALUE_OF_NIL);
    history_complete(h, op, end_ms * MS, OP_OK, VALUE_OF_NIL, NO_STRING);
    return op;
}

static void measure(uint32_t clients) {
    h->loops = LOOP_OPEN;
    measure_run(&(struct measure_input){h, .main_ns = MAIN_MS * MS, .clients = clients}, &m);
}

static void run(struct load l) {
    uint64_t free_at[CLIENTS_MAX] = {};
    history_clear(h);
    for (uint64_t due = 0; due < MAIN_MS; due += l.every) {
        uint32_t client = 0;
        for (uint32_t i = 1; i < l.clients && free_at[client] > due; i++)
            if (free_at[i] < free_at[client]) client = i;
        uint64_t sent = MAX(due, free_at[client]), waited = due + l.timeout < MAIN_MS ? l.timeout : 0;
        if (sent > due + l.timeout || sent >= MAIN_MS) {
            history_add_unsent(h, (struct unsent_requests){due * MS, due * MS, waited * MS, 1});
            continue;
        }
        uint16_t f = h->count % 2 ? OP_WRITE : OP_READ;
        bool stalls = sent >= l.stall_from && sent < l.stall_to && (f == OP_WRITE || !l.only_writes_stall);
        free_at[client] = (stalls ? l.stall_to : sent) + l.service;
        answer(due, sent, free_at[client], client, f);
    }
    measure(l.clients);
}

static void a_stall_is_the_same_with_any_clients_and_timeout(void **state) {
    for (uint32_t clients = 10; clients <= CLIENTS_MAX; clients *= 100) {
        for (uint64_t timeout = 1000; timeout <= 5000; timeout *= 5) {
            run((struct load){clients, 10, 2, timeout, 5000, 8000});
            assert_int_equal(m.latencies[0].count, 2000);
            assert_in_range(m.latencies[1].count, 999, 1001);
            assert_in_range(m.latencies[0].p99_ns / MS, 2800, 2810);
            assert_int_equal(lround(m.values[MEASURE_OUTAGE]), 3002);
            assert_false(m.too_few_clients || m.overloaded || m.latencies[0].timeout);
        }
    }
}

static void too_few_clients_are_found_and_the_advice_is_enough(void **state) {
    struct load l = {2, 10, 95, 1000};
    run(l);
    assert_true(m.too_few_clients && m.overloaded);
    assert_int_equal(latency_unsent(h, MAIN_MS * MS), 2000 - h->count);
    assert_int_equal(m.clients_needed, 10);
    l.clients = m.clients_needed;
    run(l);
    assert_false(m.too_few_clients);
    assert_int_equal(m.latencies[0].p999_ns, 95 * MS);
}

static void reads_that_wait_behind_stalled_writes_lack_clients(void **state) {
    run((struct load){10, 10, 2, 5000, 5000, 8000, true});
    assert_string_equal(m.latencies[1].operation, "read");
    assert_int_equal(m.latencies[1].too_few_clients, 6);
    assert_int_equal(m.latencies[2].too_few_clients, 0);
}

static void a_free_client_that_sends_late_is_not_too_few(void **state) {
    for (uint64_t due = 0; due < MAIN_MS; due += 100) answer(due, due + 1, due + 2, 0, OP_READ);
    measure(1);
    assert_false(m.too_few_clients);
}

static void a_lost_request_is_a_timeout_and_no_outage(void **state) {
    answer(0, 0, 5002, 1, OP_READ);
    history_add_try(h, (struct try_record){0, 5000 * MS, 0, 0, TRY_TIMEOUT});
    for (uint64_t due = 1; due < MAIN_MS; due += 100) answer(due, due, due + 2, 0, OP_READ);
    measure(2);
    assert_int_equal(m.latencies[0].timeout, 4);
    assert_true(m.values[MEASURE_AVAILABILITY] == 100);
}

static void extra_reads_end_no_outage(void **state) {
    answer(0, 0, 1000, 0, OP_READ);
    uint32_t op = answer(500, 500, 501, 1, OP_READ);
    h->extra[op] = 1;
    measure(2);
    assert_int_equal(m.latencies[0].count, 1);
    assert_int_equal(m.committed, 1);
    assert_true(m.values[MEASURE_OUTAGE] == 1000 && m.values[MEASURE_FIRST_ANSWER] == 1000);
}

static void the_last_wait_of_the_start_does_not_begin_the_tested_time(void **state) {
    answer(0, 0, 10, 0, OP_READ);
    answer(1000, 1000, 2000, 0, OP_READ);
    answer(2990, 2990, 3000, 0, OP_READ);
    measure_run(&(struct measure_input){h, .warmup_ns = 10 * MS, .main_ns = MAIN_MS * MS}, &m);
    assert_true(m.values[MEASURE_AVAILABILITY] == 50);
}

/* Reads succeed throughout. Returns the first of the writes, which fail from 3 s until 10 s. */
static struct due_operation refused_write(uint64_t every_ms, bool each_in_a_fault) {
    history_clear(h);
    for (uint64_t due = 3000; due < MAIN_MS; due += 50) {
        bool is_write = (due - 3000) % every_ms == 0;
        uint32_t op = answer(due, due, due + 2, 0, is_write ? OP_WRITE : OP_READ);
        if (!is_write || due >= 10000) continue;
        h->status[op] = OP_INFO;
        if (each_in_a_fault)
            history_fault_end(h, history_fault_start(h, due * MS, "loss", "", ""), (due + 2) * MS, 1, 1);
    }
    struct due_operations d;
    due_operations_init(&d, &(struct measure_input){h, .main_ns = MAIN_MS * MS});
    struct due_operation first = d.ops[0];
    due_operations_free(&d);
    return first;
}

static void a_failed_write_waits_for_an_answered_write(void **state) {
    assert_int_equal(refused_write(100, false).latency_ns, 7002 * MS);
    assert_int_equal(refused_write(100, false).proven_ns, 6900 * MS);
}

static void failures_of_a_rare_kind_prove_no_long_wait(void **state) {
    assert_int_equal(refused_write(5000, false).proven_ns, 2 * MS);
    assert_int_equal(refused_write(2000, true).proven_ns, 2 * MS);
}

static void the_backlog_of_the_start_is_no_throughput(void **state) {
    run((struct load){CLIENTS_MAX, 10, 2, 9000, 0, 6000});
    measure_run(&(struct measure_input){h, .warmup_ns = 5000 * MS, .main_ns = MAIN_MS * MS}, &m);
    assert_int_equal(lround(m.values[MEASURE_THROUGHPUT]), 100);
}

static void any_percentile_has_the_nearest_rank(void **state) {
    assert_int_equal(percentile_rank(10000, 10 * 99.99), 9999);
    assert_int_equal(percentile_rank(10001, 10 * 99.99), 10000);
    assert_int_equal(percentile_rank(3, 1), 1);
    assert_int_equal(percentile_rank(3, 1000), 3);
}

static void fault(const char *name, uint64_t from_ms, uint64_t to_ms) {
    history_fault_end(h, history_fault_start(h, from_ms * MS, name, "", ""), to_ms * MS, 1, 1);
}

static void an_outage_outside_faults_does_not_raise_the_threshold(void **state) {
    run((struct load){CLIENTS_MAX, 20, 2, 20000, 1000, 16000});
    assert_int_equal(m.threshold.ns, 50 * MS);
    assert_int_equal(lround(m.values[MEASURE_AVAILABILITY]), 25);
    assert_int_equal(lround(m.values[MEASURE_SERVED]), 25);
}

static void slowness_after_the_first_fault_or_surge_does_not_raise_it(void **state) {
    for (uint64_t due = 0; due < MAIN_MS; due += 100) answer(due, due, due + (due < 2000 ? 30 : 400), 0, OP_READ);
    measure(1);
    assert_int_equal(m.threshold.ns, 1500 * MS);

    struct span surge = {2000 * MS, 3000 * MS};
    measure_run(&(struct measure_input){h, .main_ns = MAIN_MS * MS, .surges = &surge, .surges_count = 1}, &m);
    assert_int_equal(m.threshold.ns, 100 * MS);
    assert_true(m.levels[m.level].never_recovered && m.values[MEASURE_SURGE_RECOVERY] == 17000);

    fault("kill", 2000, 3000);
    measure(1);
    assert_true(m.threshold.ns == 100 * MS && m.threshold.source == THRESHOLD_MEASURED);
    assert_true(m.values[MEASURE_SERVED] == 10);
}

static void a_fault_before_any_answer_makes_it_a_guess(void **state) {
    run((struct load){CLIENTS_MAX, 10, 200, 5000});
    fault("delay", 0, 1000);
    measure(CLIENTS_MAX);
    assert_true(m.threshold.ns == 50 * MS && m.threshold.source == THRESHOLD_GUESSED);
}

static void runs_share_the_higher_threshold_unless_one_is_set(void **state) {
    struct threshold higher = {1000 * MS}, set = {123 * MS, THRESHOLD_SET};
    run((struct load){CLIENTS_MAX, 10, 2, 5000, 5000, 5800});
    assert_true(m.values[MEASURE_OUTAGE] == 802);
    assert_true(measure_select_threshold(&m, threshold_of_both(m.threshold, higher)));
    assert_true(m.values[MEASURE_OUTAGE] == 0 && m.values[MEASURE_AVAILABILITY] == 100);
    assert_int_equal(threshold_of_both(higher, set).ns, set.ns);
    assert_false(measure_select_threshold(&m, set));
}

static void an_outage_belongs_to_the_fault_before_it(void **state) {
    run((struct load){CLIENTS_MAX, 10, 2, 5000, 6000, 8000});
    fault("delay", 1000, 2000);
    fault("isolate", 4000, 5900);
    fault("kill", 7000, 9000);
    fault("delay", 12000, 13000);
    measure(CLIENTS_MAX);
    const struct service_in_faults *kinds = m.levels[m.level].faults;
    assert_int_equal(m.fault_kinds_count, 3);
    assert_true(kinds[0].outage_ms == 0 && kinds[0].served_in_time == 100);
    assert_true(kinds[1].outage_ms == 2002 && kinds[1].served_in_time == 100);
    assert_true(kinds[2].outage_ms == 2002 && kinds[2].served_in_time == 52);
}

/* Nothing is served from 4 s to 6 s, when region b sends nothing. Only b is cut off from 10 s to 15 s. */
static void a_region_has_its_own_outages_and_those_of_all(void **state) {
    for (uint64_t due = 0; due < MAIN_MS; due += 10) {
        bool is_down = due >= 4000 && due < 6000;
        answer(due, due, is_down ? 6000 : due + 2, 0, OP_READ);
        if (!is_down) answer(due, due, due >= 10000 && due < 15000 ? 15000 : due + 2, 1, OP_READ);
    }
    measure_run(&(struct measure_input){h, .main_ns = MAIN_MS * MS, .clients = 2, .region_of_client = (uint8_t[]){0, 1},
                                        .region_names = (const char *[]){"a", "b"}, .regions_count = 2},
                &m);
    assert_int_equal(lround(m.values[MEASURE_AVAILABILITY]), 90);
    assert_int_equal(lround(m.levels[m.level].regions[0].availability), 90);
    assert_int_equal(lround(m.levels[m.level].regions[1].availability), 65);
}

static void the_warm_up_includes_what_met_its_backlog(void **state) {
    answer(0, 0, 100, 0, OP_READ);
    answer(50, 50, 700, 1, OP_WRITE);
    uint32_t behind = answer(600, 600, 1200, 2, OP_WRITE);
    assert_int_equal(history_start_ns(h, MAIN_MS * MS), 1200 * MS);
    h->complete_ns[behind] = 4000 * MS; /* an outage is no warm-up */
    assert_int_equal(history_start_ns(h, MAIN_MS * MS), 1300 * MS);
}

static void a_dead_node_makes_no_outages_of_the_pauses_of_the_others(void **state) {
    for (uint64_t due = 0; due < MAIN_MS; due += 100) {
        uint32_t op = answer(due, due, due + 2, 0, OP_READ);
        h->node[op] = 1;
        if (due >= 2000) h->status[op] = OP_FAIL;
        uint64_t next = due + (due == 2000 ? 10 : 90);
        op = answer(next, next, next + 2, 1, OP_READ);
        if (due >= 10000 && due < 11000) h->status[op] = OP_FAIL;
    }
    measure(2);
    assert_true(m.values[MEASURE_OUTAGE] == 1092);
    assert_int_equal(lround(m.values[MEASURE_AVAILABILITY]), 95);
}

static void a_recovery_from_a_surge_must_last(void **state) {
    struct measure_input in = {h, .main_ns = MAIN_MS * MS, .surges = &(struct span){2000 * MS, 3000 * MS},
                               .surges_count = 1};
    run((struct load){CLIENTS_MAX, 10, 2, 5000, 6000, 9000});
    measure_run(&in, &m);
    assert_true(m.values[MEASURE_SURGE_RECOVERY] == 5960);
    fault("pause", 6000, 9000);
    measure_run(&in, &m);
    assert_true(m.values[MEASURE_SURGE_RECOVERY] == 0);
}

static void a_short_fault_counts_only_its_own_time(void **state) {
    run((struct load){CLIENTS_MAX, 10, 2, 5000, 6000, 6200});
    fault("pause", 6000, 6200);
    measure(CLIENTS_MAX);
    assert_true(m.levels[m.level].faults[0].served_in_time == 20);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_stall_is_the_same_with_any_clients_and_timeout),
        TEST(too_few_clients_are_found_and_the_advice_is_enough),
        TEST(reads_that_wait_behind_stalled_writes_lack_clients),
        TEST(a_free_client_that_sends_late_is_not_too_few),
        TEST(a_lost_request_is_a_timeout_and_no_outage),
        TEST(extra_reads_end_no_outage),
        TEST(the_last_wait_of_the_start_does_not_begin_the_tested_time),
        TEST(a_failed_write_waits_for_an_answered_write),
        TEST(failures_of_a_rare_kind_prove_no_long_wait),
        TEST(the_backlog_of_the_start_is_no_throughput),
        TEST(an_outage_outside_faults_does_not_raise_the_threshold),
        TEST(slowness_after_the_first_fault_or_surge_does_not_raise_it),
        TEST(a_fault_before_any_answer_makes_it_a_guess),
        TEST(runs_share_the_higher_threshold_unless_one_is_set),
        TEST(an_outage_belongs_to_the_fault_before_it),
        TEST(a_region_has_its_own_outages_and_those_of_all),
        TEST(the_warm_up_includes_what_met_its_backlog),
        TEST(a_dead_node_makes_no_outages_of_the_pauses_of_the_others),
        TEST(a_recovery_from_a_surge_must_last),
        TEST(a_short_fault_counts_only_its_own_time),
        TEST(any_percentile_has_the_nearest_rank),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
