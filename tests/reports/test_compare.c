/* Comparisons: what a run comes to, against histories made by hand; medians and their spread; the texts and the page;
 * and that the simulator's counters add up. */
/* Tier: check */
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/file.h"
#include "harness/search/compare/comparison.h"
#include "reports/internal.h"
#include "tests/support.h"

#define MS NS_PER_MS
#define HOSTILE "<script>alert(1)</script>,\"quoted\""

static void act(struct history *h, uint64_t start_ms, uint64_t end_ms, uint32_t process, uint16_t f,
                enum op_status status) {
    uint32_t op = history_invoke(h, start_ms * MS, start_ms * MS, process, 0, f, history_intern(h, "k"), VALUE_OF_NIL);
    history_complete(h, op, end_ms * MS, status, VALUE_OF_NIL, NO_STRING);
}

/* Reads of one client, `every_ms` apart, each `latency_ms` long. */
static void steady(struct history *h, uint64_t from_ms, uint64_t to_ms, uint64_t every_ms, uint64_t latency_ms) {
    for (uint64_t at = from_ms; at < to_ms; at += every_ms) act(h, at, at + latency_ms, 0, OP_READ, OP_OK);
}

static void fault(struct history *h, const char *name, uint64_t start_ms, uint64_t end_ms) {
    uint32_t f = history_fault_start(h, start_ms * MS, name, "", "#aabbcc");
    history_fault_end(h, f, end_ms * MS, 1, 1);
}

static void role(struct history *h, uint64_t at_ms, enum role r) {
    history_sample(h,
                   (struct sample){.time_ns = at_ms * MS, .kind = SAMPLE_ROLE, .role = (uint8_t)r, .text = NO_STRING});
}

static struct measure_input input(const struct history *h, uint64_t main_ms) {
    return (struct measure_input){.history = h, .main_ns = main_ms * MS, .clients = 2, .syncs = UINT64_MAX};
}

static struct measured measure(const struct history *h, uint64_t main_ms) {
    struct measure_input in = input(h, main_ms);
    struct measured m;
    measure_run(&in, &m);
    return m;
}

static void expect(double value, double wanted) {
    if (!(fabs(value - wanted) <= 1e-9 * (1 + fabs(wanted)))) fail_msg("%.9g is not %.9g", value, wanted);
}

static void a_wait_without_an_answer_is_an_outage(void **state) {
    struct history *h = history_new();
    steady(h, 0, 1000, 100, 10);
    act(h, 1000, 2400, 0, OP_WRITE, OP_OK);
    steady(h, 2500, 3000, 100, 10);
    struct measured m = measure(h, 3000);
    expect(m.values[MEASURE_AVAILABILITY], 100 - 100.0 * 1400 / 2910);
    expect(m.values[MEASURE_OUTAGE], 1400);
    expect(m.values[MEASURE_THROUGHPUT], 16 / 3.0);
    assert_int_equal(m.committed, 16);
    history_free(h);
}

static void idle_time_is_no_outage_but_clients_that_gave_up_still_wait(void **state) {
    struct history *h = history_new();
    steady(h, 0, 500, 100, 10);
    /* Nobody asks for anything for a second. */
    act(h, 1500, 1600, 0, OP_READ, OP_FAIL);
    act(h, 2400, 2500, 1, OP_READ, OP_INFO); /* in between nothing is open, and yet nobody was served */
    act(h, 3100, 3200, 3, OP_READ, OP_OK);
    struct measured m = measure(h, 4000);
    expect(m.values[MEASURE_OUTAGE], 1700);
    expect(m.values[MEASURE_AVAILABILITY], 100 - 100.0 * 1700 / 3200);
    history_free(h);
}

static void an_outage_lasts_until_the_main_phase_ends(void **state) {
    struct history *h = history_new();
    steady(h, 0, 1000, 100, 10);
    act(h, 1000, 9000, 0, OP_READ, OP_OK); /* answered when all faults were healed: too late to count as such */
    uint32_t last = history_invoke(h, 9100 * MS, 9100 * MS, 0, 0, OP_READ, 0, VALUE_OF_NIL);
    h->final_phase[last] = 1;
    history_complete(h, last, 9101 * MS, OP_OK, VALUE_OF_NIL, NO_STRING);
    struct measured m = measure(h, 3000);
    expect(m.values[MEASURE_OUTAGE], 2000);
    expect(m.values[MEASURE_AVAILABILITY], 100.0 / 3);
    assert_int_equal(m.committed, 10);
    assert_int_equal(m.latencies[0].count, 11); /* issued in the main phase, and slow */
    history_free(h);
}

static void short_outages_add_up_under_light_and_heavy_loads(void **state) {
    static const uint64_t every_ms[] = {2, 200};
    for (size_t i = 0; i < 2; i++) {
        struct history *h = history_new();
        for (uint64_t at = 0; at < 10000; at += 1000) {
            steady(h, at, at + 800, every_ms[i], 2);
            fault(h, "pause", at + 801, at + 990);
            act(h, at + 800, at + 1000, 0, OP_WRITE, OP_OK);
        }
        expect(measure(h, 10000).values[MEASURE_AVAILABILITY], 80);
        history_free(h);
    }
}

static void slow_links_are_no_outage(void **state) {
    struct history *h = history_new();
    for (uint64_t at = 0; at < 10000; at += 1000) { /* fast reads, and rare writes that cross an ocean */
        steady(h, at, at + 200, 2, 1);
        act(h, at + 200, at + 1000, 0, OP_WRITE, OP_OK);
    }
    expect(measure(h, 10000).values[MEASURE_AVAILABILITY], 100);
    act(h, 10000, 16000, 0, OP_WRITE, OP_OK);
    expect(measure(h, 17000).values[MEASURE_AVAILABILITY], 62.5);
    history_free(h);
}

static struct measured measure_after_start(const struct history *h, uint64_t main_ms) {
    struct measure_input in = input(h, main_ms);
    struct measured m;
    in.warmup_ns = history_start_ns(h, in.main_ns);
    measure_run(&in, &m);
    return m;
}

static void only_a_prompt_start_is_left_out(void **state) {
    static const struct {
        uint64_t first_ms;
        double availability;
    } cases[] = {{400, 100}, {14000, 100 - 100.0 * 9 / 55}, {60000, 0}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct history *h = history_new();
        act(h, 0, cases[i].first_ms, 0, OP_WRITE, OP_OK);
        steady(h, cases[i].first_ms, 60000, 10, 10);
        struct measured m = measure_after_start(h, 60000);
        expect(m.values[MEASURE_AVAILABILITY], cases[i].availability);
        expect(m.values[MEASURE_FIRST_ANSWER], (double)cases[i].first_ms);
        history_free(h);
    }
}

static void answers_to_operations_of_the_warm_up_end_a_wait(void **state) {
    struct history *h = history_new();
    for (uint64_t i = 0; i < 100; i++) act(h, 0, 1000 + 10 * i, 1, OP_WRITE, OP_OK); /* a long queue */
    act(h, 1000, 2000, 1, OP_WRITE, OP_OK);
    steady(h, 2000, 3000, 10, 10);
    struct measure_input in = input(h, 3000);
    struct measured m;
    in.warmup_ns = 1000 * MS;
    in.late_after_ns = MS;
    measure_run(&in, &m);
    expect(m.values[MEASURE_OUTAGE], 10);
    history_free(h);
}

static void a_history_without_operations_has_no_figures(void **state) {
    struct history *h = history_new();
    struct measured m = measure(h, 3000);
    expect(m.values[MEASURE_THROUGHPUT], 0);
    for (enum measure i = MEASURE_AVAILABILITY; i < MEASURES; i++) assert_true(isnan(m.values[i]));
    assert_int_equal(m.latencies_count, 0);
    m = measure(h, 0);
    assert_true(isnan(m.values[MEASURE_THROUGHPUT]));
    history_free(h);
}

static void failover_is_from_the_start_of_a_fault_to_an_answer_to_what_was_asked_after_it(void **state) {
    struct history *h = history_new();
    steady(h, 0, 2000, 100, 10);
    act(h, 1990, 2050, 1, OP_READ, OP_OK); /* asked before the fault: says nothing about it */
    act(h, 2100, 2700, 0, OP_READ, OP_INFO);
    act(h, 2200, 2800, 1, OP_READ, OP_OK);
    h->node[h->count - 1] = 1; /* the clients have moved to another node */
    steady(h, 3000, 6000, 100, 10);
    fault(h, "kill n1", 2000, 3000);
    fault(h, "kill n2", 5995, 6000); /* nothing is asked after it */
    struct measured m = measure(h, 6000);
    assert_int_equal(m.faults_count, 2);
    assert_string_equal(m.faults[0].name, "kill n1");
    assert_true(m.faults[0].failover_ns == 800 * MS);
    assert_true(m.faults[1].failover_ns == MEASURE_NEVER);
    assert_false(m.faults[1].recovery_known);
    expect(m.values[MEASURE_FAILOVER_MEDIAN], 800);
    expect(m.values[MEASURE_FAILOVER_MAX], 800);
    expect(m.values[MEASURE_UNRECOVERED], 0); /* it had no time */
    expect(measure(h, 8000).values[MEASURE_UNRECOVERED], 1);
    history_free(h);
}

static void harmless_faults_are_not_in_the_median_failover(void **state) {
    struct history *h = history_new();
    steady(h, 0, 2000, 100, 10);
    fault(h, "skew", 510, 600); /* the next answer takes 100 ms only because the load is light */
    fault(h, "skew", 1510, 1600);
    assert_true(isnan(measure(h, 2000).values[MEASURE_FAILOVER_MEDIAN]));
    role(h, 2700, ROLE_LEADER);
    fault(h, "kill n1", 2000, 3000);
    fault(h, "skew", 2050, 2150);
    act(h, 2100, 2800, 0, OP_READ, OP_OK);
    steady(h, 2800, 4000, 100, 10);
    expect(measure(h, 4000).values[MEASURE_FAILOVER_MEDIAN], 800);
    history_free(h);
}

static void a_failed_operation_waits_until_a_later_one_is_answered(void **state) {
    struct history *h = history_new();
    steady(h, 0, 1000, 100, 10);
    act(h, 1000, 1001, 0, OP_READ, OP_FAIL);
    steady(h, 1500, 3000, 100, 10);
    struct measured m = measure(h, 3000);
    assert_true(m.latencies[0].p50_ns == 10 * MS && m.latencies[0].p99_ns == 510 * MS);
    struct compared_target t = {.runs = &(struct compared_run){.done = true, .measured = &m}, .runs_count = 1};
    struct compare_row p50 = compare_key_figure(0), p99 = compare_key_figure(1);
    assert_string_equal(compare_marks(&p50, &t), "*");
    assert_string_equal(compare_marks(&p99, &t), "+*");
    history_free(h);
}

static void try(struct history *h, uint8_t node, uint64_t start_ms, uint64_t end_ms, enum try_outcome outcome) {
    history_add_try(h, (struct try_record){start_ms * MS, end_ms * MS, h->count - 1, node, (uint8_t)outcome});
}

/* The only client waits for the dead n1 from 1 s to 2 s. n2 leads from 1.3 s on, and answers a write in 5 ms. */
static struct history *leader_killed(void) {
    struct history *h = history_new();
    steady(h, 0, 1000, 10, 10);
    fault(h, "kill n1", 1000, 2900);
    role(h, 1300, ROLE_LEADER);
    act(h, 1000, 2005, 0, OP_WRITE, OP_OK);
    return h;
}

static void a_timeout_of_the_clients_is_no_outage_of_the_cluster(void **state) {
    struct history *h = leader_killed();
    try(h, 0, 1000, 2000, TRY_TIMEOUT);
    try(h, 1, 2000, 2005, TRY_ANSWERED);
    steady(h, 2005, 3000, 10, 10);
    struct measured m = measure(h, 3000);
    expect(m.values[MEASURE_FAILOVER_MAX], 305);
    expect(m.values[MEASURE_OUTAGE], 305);
    expect(m.values[MEASURE_AVAILABILITY], 100 - 100.0 * 305 / 3000);
    expect(m.values[MEASURE_TIMED_OUT], 100.0 / 201);
    history_free(h);
}

static void a_leader_that_refuses_does_not_serve_yet(void **state) {
    struct history *h = leader_killed();
    try(h, 1, 1600, 1601, TRY_REFUSED);
    try(h, 0, 1000, 2000, TRY_TIMEOUT);
    try(h, 1, 2000, 2005, TRY_ANSWERED);
    expect(measure(h, 3000).values[MEASURE_FAILOVER_MAX], 606);
    history_free(h);
}

static void a_slow_answer_is_not_excused_and_reads_end_no_failover(void **state) {
    struct history *h = leader_killed();
    act(h, 1010, 1020, 1, OP_READ, OP_OK);
    expect(measure(h, 3000).values[MEASURE_FAILOVER_MAX], 1005); /* without tries, as in an old store */
    try(h, 2, 1010, 1020, TRY_ANSWERED);
    history_add_try(h, (struct try_record){1000 * MS, 2005 * MS, h->count - 2, 1, TRY_ANSWERED});
    expect(measure(h, 3000).values[MEASURE_FAILOVER_MAX], 1005);
    history_free(h);
}

static void a_cas_that_does_not_match_is_answered(void **state) {
    struct history *h = history_new();
    history_invoke(h, 0, 0, 0, 0, OP_CAS, NO_STRING, VALUE_OF_NIL);
    history_complete(h, 0, 7 * MS, OP_FAIL, VALUE_OF_NIL, history_intern(h, "cas mismatch"));
    act(h, 10, 20, 0, OP_CAS, OP_FAIL);
    struct measured m = measure(h, 1000);
    expect(m.values[MEASURE_THROUGHPUT], 1);
    expect(m.values[MEASURE_UNANSWERED], 50);
    assert_int_equal(m.latencies[0].p50_ns, 7 * MS);
    history_free(h);
}

static void the_start_lasts_until_the_clients_have_caught_up(void **state) {
    struct history *h = history_new();
    act(h, 0, 400, 0, OP_READ, OP_OK);
    act(h, 10, 1010, 1, OP_READ, OP_OK);
    history_invoke(h, 1020 * MS, 900 * MS, 1, 0, OP_READ, 0, VALUE_OF_NIL); /* waited for a free client */
    steady(h, 1100, 3000, 100, 10);
    assert_int_equal(history_start_ns(h, 8000 * MS), 1020 * MS);
    assert_int_equal(history_start_ns(h, 2000 * MS), 500 * MS);
    fault(h, "before the first answer", 100, 200);
    fault(h, "after it", 700, 800);
    assert_int_equal(history_start_ns(h, 8000 * MS), 700 * MS);
    history_free(h);
}

static void recovery_is_from_the_end_of_a_fault_to_half_the_rate_without_faults(void **state) {
    struct history *h = history_new();
    steady(h, 0, 4000, 50, 10);     /* ten a window, so five are half */
    steady(h, 4000, 6700, 200, 10); /* under the fault and after it: two or three */
    steady(h, 6700, 10000, 50, 10);
    fault(h, "slow", 4000, 6000);
    fault(h, "again", 8000, 8500); /* nothing happened in it */
    struct measured m = measure(h, 10000);
    assert_true(m.faults[0].recovery_known && m.faults[1].recovery_known);
    /* From 6610 on: 6610, then 6710, 6760, ... 7060 are within half a second; from 6410 on: 6410, 6610, and 6710 to
     * 6860 are six. From 6210: 6210, 6410, 6610 and none after 6710. */
    assert_true(m.faults[0].recovery_ns == 410 * MS);
    assert_true(m.faults[1].recovery_ns == 0);
    expect(m.values[MEASURE_RECOVERY_MEDIAN], 205);
    expect(m.values[MEASURE_RECOVERY_MAX], 410);
    expect(m.values[MEASURE_UNRECOVERED], 0);
    history_free(h);
}

static void who_never_comes_back_to_the_rate_is_counted(void **state) {
    struct history *h = history_new();
    steady(h, 0, 4000, 50, 10);
    steady(h, 4000, 10000, 250, 10); /* two a window for the rest of the run */
    fault(h, "break", 4000, 5000);
    struct measured m = measure(h, 6000);
    expect(m.values[MEASURE_UNRECOVERED], 1);
    assert_true(m.faults[0].recovery_ns == MEASURE_NEVER);
    assert_true(isnan(m.values[MEASURE_RECOVERY_MEDIAN]));
    assert_true(m.faults[0].failover_ns == 10 * MS && !m.faults[0].moved);
    history_free(h);
}

static void without_faultless_time_there_is_no_rate_to_recover_to(void **state) {
    struct history *h = history_new();
    steady(h, 0, 4000, 50, 10);
    fault(h, "always", 0, 3000);
    fault(h, "and on", 2900, 4000);
    struct measured m = measure(h, 4000);
    assert_false(m.faults[0].recovery_known);
    expect(m.values[MEASURE_UNRECOVERED], 0);
    history_free(h);
}

static void a_new_leader_is_looked_for_until_the_next_fault(void **state) {
    struct history *h = history_new();
    steady(h, 0, 9000, 50, 10);
    role(h, 100, ROLE_CANDIDATE);
    role(h, 120, ROLE_LEADER);
    fault(h, "kill n1", 1000, 2000);
    history_sample(h, (struct sample){.time_ns = 1000 * MS, .kind = SAMPLE_NODE_DOWN, .text = NO_STRING});
    role(h, 1300, ROLE_CANDIDATE);
    role(h, 1350, ROLE_CANDIDATE);
    role(h, 1400, ROLE_LEADER);
    fault(h, "kill n2", 4000, 4500); /* a follower: nobody is elected */
    fault(h, "kill n3", 5000, 6000);
    history_sample(h, (struct sample){.time_ns = 5000 * MS, .kind = SAMPLE_NODE_DOWN, .text = NO_STRING});
    role(h, 5700, ROLE_LEADER);
    role(h, 9500, ROLE_LEADER); /* after the main phase */
    struct measured m = measure(h, 9000);
    expect(m.values[MEASURE_ELECTIONS], 2); /* the second in two rounds */
    expect(m.values[MEASURE_LEADERS], 3);
    expect(m.values[MEASURE_REPLACED_MEDIAN], 550);
    expect(m.values[MEASURE_REPLACED_MAX], 700);
    history_free(h);
}

static void a_term_has_one_election_and_the_same_leader_is_not_new(void **state) {
    struct history *h = history_new();
    steady(h, 0, 1000, 50, 10);
    for (uint8_t node = 0; node < 4; node++)
        history_sample(h, (struct sample){100 * MS, SAMPLE_ROLE, node, ROLE_CANDIDATE, 1, NO_STRING});
    history_sample(h, (struct sample){200 * MS, SAMPLE_ROLE, 1, ROLE_LEADER, 2, NO_STRING});
    fault(h, "kill n3", 300, 900);
    history_sample(h, (struct sample){400 * MS, SAMPLE_ROLE, 1, ROLE_CANDIDATE, 2, NO_STRING});
    history_sample(h, (struct sample){500 * MS, SAMPLE_ROLE, 1, ROLE_LEADER, 3, NO_STRING});
    struct measured m = measure(h, 1000);
    expect(m.values[MEASURE_ELECTIONS], 2);
    expect(m.values[MEASURE_LEADERS], 1);
    assert_true(isnan(m.values[MEASURE_REPLACED_MEDIAN]));
    history_sample(h, (struct sample){950 * MS, SAMPLE_ROLE, 2, ROLE_LEADER, 4, NO_STRING}); /* an old candidate wins */
    expect(measure(h, 1000).values[MEASURE_ELECTIONS], 3);
    history_free(h);
}

static void where_none_leads_there_are_no_elections(void **state) {
    struct history *h = history_new();
    steady(h, 0, 1000, 50, 10);
    role(h, 0, ROLE_PEER);
    struct measured m = measure(h, 1000);
    assert_true(isnan(m.values[MEASURE_ELECTIONS]) && isnan(m.values[MEASURE_LEADERS]));
    history_free(h);
}

static void elections_are_unknown_if_only_leaders_are_reported(void **state) {
    struct history *h = history_new();
    steady(h, 0, 1000, 50, 10);
    role(h, 100, ROLE_LEADER);
    struct measured m = measure(h, 1000);
    assert_true(isnan(m.values[MEASURE_ELECTIONS]));
    expect(m.values[MEASURE_LEADERS], 1);
    history_free(h);
}

static const struct latency *latency_named(const struct measured *m, const char *operation, const char *region) {
    for (uint32_t i = 0; i < m->latencies_count; i++)
        if (strcmp(m->latencies[i].operation, operation) == 0 && strcmp(m->latencies[i].region, region) == 0)
            return &m->latencies[i];
    fail_msg("there is no latency of \"%s\" in \"%s\"", operation, region);
    return nullptr;
}

static void percentiles_are_nearest_ranks_and_count_from_when_it_was_due(void **state) {
    struct history *h = history_new();
    for (uint64_t i = 1; i <= 1000; i++) act(h, 0, 1001 - i, 0, OP_READ, OP_OK);          /* 1000, 999, ... 1 ms */
    uint32_t op = history_invoke(h, 700 * MS, 200 * MS, 0, 0, OP_WRITE, 0, VALUE_OF_NIL); /* late by half a second */
    history_complete(h, op, 800 * MS, OP_OK, VALUE_OF_NIL, NO_STRING);
    act(h, 800, 2900, 0, OP_CAS, OP_FAIL); /* waits until the end */
    struct measured m = measure(h, 3000);
    const struct latency *l = latency_named(&m, "read", "");
    assert_int_equal(l->count, 1000);
    assert_true(l->p50_ns == 500 * MS && l->p99_ns == 990 * MS && l->p999_ns == 999 * MS);
    l = latency_named(&m, "write", "");
    assert_true(l->count == 1 && l->p50_ns == 600 * MS && l->p999_ns == 600 * MS);
    assert_int_equal(latency_named(&m, "", "")->count, 1002);
    assert_true(latency_named(&m, "cas", "")->p50_ns == 2200 * MS);
    assert_int_equal(m.latencies_count, 4);
    history_free(h);
}

static void a_process_belongs_to_the_region_of_its_client(void **state) {
    static const uint8_t region_of_client[] = {1, 0};
    static const char *const names[] = {"VA", "JP", "OR"};
    struct history *h = history_new();
    act(h, 0, 10, 0, OP_READ, OP_OK);
    act(h, 10, 30, 1, OP_READ, OP_OK);
    act(h, 30, 60, 6, OP_READ, OP_OK); /* the first client, as its fourth process */
    act(h, 60, 100, 3, OP_WRITE, OP_OK);
    struct measure_input in = input(h, 1000);
    in.region_of_client = region_of_client;
    in.region_names = names;
    in.regions_count = 3;
    struct measured m;
    measure_run(&in, &m);
    assert_int_equal(latency_named(&m, "read", "JP")->count, 2);
    assert_true(latency_named(&m, "read", "JP")->p99_ns == 30 * MS);
    assert_true(latency_named(&m, "read", "VA")->p50_ns == 20 * MS);
    assert_true(latency_named(&m, "", "VA")->p99_ns == 40 * MS);
    assert_true(latency_named(&m, "write", "VA")->p50_ns == 40 * MS);
    assert_int_equal(m.latencies_count, 3 + 2 + 2 + 1); /* all, and in VA and JP; nobody is in OR */
    history_free(h);
}

static void a_bucket_holds_what_it_says(void **state) {
    uint64_t before = 0;
    for (uint32_t b = 0; b < LATENCY_BUCKETS; b++) {
        uint64_t most = latency_bucket_us(b), least = b ? before + 1 : 0;
        assert_int_equal(latency_bucket(least * NS_PER_US), b);
        assert_int_equal(latency_bucket(most * NS_PER_US), b);
        assert_true(most - least <= least / 32);
        before = most;
    }
    assert_true(before == UINT32_MAX);
    assert_int_equal(latency_bucket(UINT64_MAX), LATENCY_BUCKETS - 1);
}

static void costs_are_per_committed_operation(void **state) {
    struct history *h = history_new();
    steady(h, 0, 1000, 100, 10);
    act(h, 900, 950, 1, OP_READ, OP_FAIL);
    struct measure_input in = input(h, 1000);
    in.messages = 40;
    in.message_bytes = 1000;
    in.cpu_ns = 70 * NS_PER_US;
    in.fast_commits = 3;
    in.slow_commits = 1;
    struct measured m;
    measure_run(&in, &m);
    expect(m.values[MEASURE_MESSAGES], 4);
    expect(m.values[MEASURE_BYTES], 100);
    expect(m.values[MEASURE_CPU], 7);
    expect(m.values[MEASURE_FAST_PATH], 75);
    assert_true(isnan(m.values[MEASURE_SYNCS])); /* nothing watched them */
    history_free(h);
}

static void what_the_warm_up_brings_counts_in_no_figure(void **state) {
    struct history *h = history_new();
    role(h, 0, ROLE_CANDIDATE);
    role(h, 900, ROLE_LEADER);
    act(h, 0, 1900, 0, OP_READ, OP_OK); /* waits for the first leader, and ends after the warm-up */
    fault(h, "kill n1", 100, 200);
    steady(h, 2000, 4000, 100, 10);
    struct measure_input in = input(h, 4000);
    in.warmup_ns = 1000 * MS;
    in.messages = 42;
    struct measured m;
    measure_run(&in, &m);
    assert_int_equal(m.committed, 21); /* the first answer came after the warm-up */
    expect(m.values[MEASURE_THROUGHPUT], 21 / 3.0);
    expect(m.values[MEASURE_OUTAGE], 900); /* the part of the wait after the warm-up */
    expect(m.values[MEASURE_MESSAGES], 2);
    expect(m.values[MEASURE_ELECTIONS], 0);
    expect(m.values[MEASURE_LEADERS], 0);
    assert_int_equal(m.faults_count, 0);
    assert_true(isnan(m.values[MEASURE_REPLACED_MEDIAN]));
    assert_int_equal(m.latencies[0].p999_ns, 10 * MS);
    uint32_t shown = 0;
    for (uint32_t i = 0; i < m.bins_count; i++) shown += m.bins[i];
    assert_int_equal(shown, 21); /* the plot over time has it */
    history_free(h);
}

static void a_spread_is_of_the_sorted_values(void **state) {
    double values[] = {9, 1, 4, 2}, one[] = {5};
    struct spread s = spread_of(values, 4);
    assert_int_equal(s.count, 4);
    expect(s.min, 1);
    expect(s.q1, 1.75);
    expect(s.median, 3);
    expect(s.q3, 5.25);
    expect(s.max, 9);
    s = spread_of(one, 1);
    expect(s.q1, 5);
    expect(s.max, 5);
    assert_int_equal(spread_of(nullptr, 0).count, 0);
}

struct pair { /* two targets with two runs each */
    struct history *h;
    struct measured measured[4];
    struct compared_run runs[4];
    struct compared_target targets[2];
    struct comparison c;
};

static void make_pair(struct pair *p) {
    *p = (struct pair){.h = history_new()};
    steady(p->h, 0, 1000, 100, 10);
    for (uint32_t i = 0; i < 4; i++) {
        measure_run(
            &(struct measure_input){
                .history = p->h, .main_ns = NS_PER_S, .clients = 1, .messages = 10 * i, .syncs = UINT64_MAX},
            &p->measured[i]);
        p->runs[i] = (struct compared_run){.seed = 1 + i % 2,
                                           .done = true,
                                           .verdict = VERDICT_VALID,
                                           .why = "",
                                           .replay = "harrow run x",
                                           .measured = &p->measured[i]};
    }
    p->targets[0] =
        (struct compared_target){.name = "raft", .world = "sim", .runs = p->runs, .runs_count = 2, .valid = 2};
    p->targets[1] =
        (struct compared_target){.name = HOSTILE, .world = "sim", .runs = p->runs + 2, .runs_count = 2, .valid = 2};
    p->c = (struct comparison){.scenario = "x.lua",
                               .doc = "",
                               .world = "sim",
                               .command = "harrow compare",
                               .targets = p->targets,
                               .targets_count = 2};
}

/* Half of `now` is worse. Of all ways to split these 40 values, one in 4,600 puts the ten ones on that side. */
static void ties_do_not_hide_a_difference(void **state) {
    double then[20] = {}, now[20] = {1, 1, 1, 1, 1, 1, 1, 1, 1, 1};
    assert_float_equal(rank_distance(now, 20, then, 20), sqrt(13), 1e-6);
    assert_float_equal(rank_distance(then, 20, now, 20), -sqrt(13), 1e-6);
    assert_true(rank_distance(then, 20, then, 20) == 0);
    assert_true(rank_distance(now, 1, then, 20) < 2); /* chance puts a single odd value there once in 21 times */
}

static void a_run_that_was_not_done_has_no_figures(void **state) {
    struct pair p;
    make_pair(&p);
    p.runs[1].done = false;
    uint32_t count = 0;
    struct compare_row *rows = compare_rows(&p.c, 1, &count);
    for (uint32_t i = 0; i < count; i++) {
        assert_int_equal(compare_spread(&rows[i], &p.targets[0]).count, 1);
        assert_int_equal(compare_spread(&rows[i], &p.targets[1]).count, 2);
    }
    free(rows);
    history_free(p.h);
}

static uint32_t lines_of(const char *text) {
    uint32_t count = 0;
    for (; *text; text++) count += *text == '\n';
    return count;
}

static json_t *pair_json(const struct pair *p) {
    struct shared_result *results = xcalloc(4, sizeof *results);
    struct run_batch batch = {};
    struct compare k = {.batch = &batch,
                        .sides = {{.mutant = ""}, {.mutant = ""}},
                        .sides_count = 2,
                        .results = results,
                        .comparison = p->c};
    json_t *root = compare_json(&k, true);
    free(results);
    return root;
}

static void the_csv_is_a_line_per_target_seed_and_figure(void **state) {
    struct pair p;
    make_pair(&p);
    uint32_t rows = 0;
    free(compare_rows(&p.c, 1, &rows));
    json_t *root = pair_json(&p);
    const char *text = render_text("compare.terminal.csv", root);
    json_decref(root);
    assert_int_equal(lines_of(text), 1 + 4 * rows);
    assert_non_null(strstr(text, "\nx.lua,sim,raft,2,valid,messages_per_op,,,1/op,1,\n"));
    assert_non_null(strstr(text, ",\"<script>alert(1)</script>,\"\"quoted\"\"\",1,valid,throughput,,,ops/s,10,\n"));
    assert_non_null(strstr(text, "\nx.lua,sim,raft,1,valid,latency_p99,read,,ms,10,\n"));
    history_free(p.h);
}

static const char *table_of(const struct pair *p) {
    json_t *root = pair_json(p);
    const char *text = strstr(render_text("compare.terminal.whole", root), "\nwhole runs ");
    json_decref(root);
    assert_non_null(text);
    return text;
}

static void the_table_breaks_where_it_would_be_too_wide(void **state) {
    struct pair p;
    make_pair(&p);
    assert_null(strstr(table_of(&p) + 1, "\nwhole runs "));
    assert_non_null(strstr(table_of(&p), " 0..1.00 | 2.00..3.00\n"));
    p.targets[0].name = "raft:with=a-setting-that-is-so-long-that-it-needs-a-table";
    assert_non_null(strstr(table_of(&p) + 1, "\nwhole runs "));
    history_free(p.h);
}

static int write_page(const struct pair *p, const char *folder, struct error *warning, struct error *e) {
    json_t *root = pair_json(p);
    json_object_set_new(root, "folder", json_string(folder));
    int failed = render_file("compare.page.write", root, text_printf("%s/compare.html", folder), warning, e);
    json_decref(root);
    return failed;
}

static char *page_of(const struct pair *p, const char *folder, struct error *warning) {
    struct error e;
    struct buffer text = {};
    if (write_page(p, folder, warning, &e)) fail_msg("%s", e.text);
    assert_int_equal(file_read(text_printf("%s/compare.html", folder), SIZE_MAX, &text), 0);
    return (char *)text.data;
}

static void the_page_is_self_contained_and_lists_runs_that_are_not_valid(void **state) {
    struct pair p;
    struct error warning, e;
    char folder[256], *path = xstrdup(text_or(getenv("PATH"), ""));
    snprintf(folder, sizeof folder, "%s/harrow-compare-XXXXXX", text_or(getenv("TMPDIR"), "/tmp"));
    assert_non_null(mkdtemp(folder));
    make_pair(&p);
    p.runs[3].verdict = VERDICT_INVALID;
    p.runs[3].why = HOSTILE " is broken";
    p.targets[1].valid = p.targets[1].invalid = 1;
    setenv("PATH", folder, 1); /* where there is no gnuplot */
    char *page = page_of(&p, folder, &warning);
    assert_non_null(strstr(warning.text, "gnuplot is not installed"));
    assert_non_null(strstr(page, "aria-label=\"compare_latency\""));
    assert_non_null(strstr(page, "aria-label=\"compare_throughput_2\""));
    assert_non_null(strstr(page, "is broken"));
    assert_non_null(strstr(page, "1 of 4 runs is not valid"));
    assert_null(strstr(page, "<script>alert"));
    assert_null(strstr(page, "http://"));
    free(page);
    setenv("PATH", path, 1);
    if (system("gnuplot --version >/dev/null 2>&1") == 0) {
        page = page_of(&p, folder, &warning);
        assert_string_equal(warning.text, "");
        assert_true(folder_has(folder, "compare_latency.svg") && folder_has(folder, "compare_throughput_2.svg"));
        assert_false(folder_has(folder, "compare_recovery.svg")); /* there were no faults */
        free(page);
    }
    assert_int_equal(write_page(&p, "/proc/harrow", &warning, &e), -1);
    assert_non_null(strstr(e.text, "/proc/harrow/compare.html"));
    folder_remove(folder);
    free(path);
    history_free(p.h);
}

static struct measured simulate(const char *target) {
    static const char scenario[] = "return { doc = 'x', nodes = 3, time = 4, min_ops = 1,\n"
                                   "  workload = register { keys = 4, clients = 4, rate = 100 },\n"
                                   "  checks = { linearizable() } }\n";
    struct run_options o = {.scenario_name = "x.lua",
                            .scenario_text = bytes_str(scenario),
                            .target = target_of(target),
                            .world = WORLD_SIM,
                            .mutant = "",
                            .seed = 1,
                            .invariants = true};
    struct runner *r = runner_new();
    struct run_result result;
    struct error e = {};
    struct measured m;
    if (runner_run(r, &o, &result, &e)) fail_msg("%s", e.text);
    assert_int_equal(result.verdict, VERDICT_VALID);
    measure_run(&(struct measure_input){.history = runner_history(r),
                                        .main_ns = result.main_ns,
                                        .clients = result.clients,
                                        .messages = result.counters.messages,
                                        .message_bytes = result.counters.message_bytes,
                                        .syncs = result.counters.syncs,
                                        .fast_commits = result.counters.fast_commits,
                                        .slow_commits = result.counters.slow_commits,
                                        .cpu_ns = result.counters.cpu_ns},
                &m);
    run_result_free(&result);
    runner_free(r);
    return m;
}

static void the_simulator_counts_what_operations_cost(void **state) {
    struct measured raft = simulate("raft"), epaxos = simulate("epaxos");
    const struct measured *both[] = {&raft, &epaxos};
    for (size_t i = 0; i < 2; i++) {
        const double *values = both[i]->values;
        assert_true(values[MEASURE_AVAILABILITY] > 50);
        assert_true(values[MEASURE_MESSAGES] > 1 && values[MEASURE_MESSAGES] < 100);
        assert_true(values[MEASURE_BYTES] > values[MEASURE_MESSAGES]);
        assert_true(values[MEASURE_SYNCS] > 0 && values[MEASURE_CPU] > 0);
    }
    expect(raft.values[MEASURE_LEADERS], 1);
    assert_true(raft.values[MEASURE_ELECTIONS] >= 1);
    assert_true(isnan(raft.values[MEASURE_FAST_PATH]));
    assert_true(isnan(epaxos.values[MEASURE_LEADERS]));
    assert_true(epaxos.values[MEASURE_FAST_PATH] > 50 && epaxos.values[MEASURE_FAST_PATH] <= 100);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(short_outages_add_up_under_light_and_heavy_loads),
        cmocka_unit_test(slow_links_are_no_outage),
        cmocka_unit_test(only_a_prompt_start_is_left_out),
        cmocka_unit_test(answers_to_operations_of_the_warm_up_end_a_wait),
        cmocka_unit_test(a_wait_without_an_answer_is_an_outage),
        cmocka_unit_test(idle_time_is_no_outage_but_clients_that_gave_up_still_wait),
        cmocka_unit_test(an_outage_lasts_until_the_main_phase_ends),
        cmocka_unit_test(a_history_without_operations_has_no_figures),
        cmocka_unit_test(failover_is_from_the_start_of_a_fault_to_an_answer_to_what_was_asked_after_it),
        cmocka_unit_test(a_timeout_of_the_clients_is_no_outage_of_the_cluster),
        cmocka_unit_test(a_leader_that_refuses_does_not_serve_yet),
        cmocka_unit_test(a_slow_answer_is_not_excused_and_reads_end_no_failover),
        cmocka_unit_test(a_cas_that_does_not_match_is_answered),
        cmocka_unit_test(the_start_lasts_until_the_clients_have_caught_up),
        cmocka_unit_test(recovery_is_from_the_end_of_a_fault_to_half_the_rate_without_faults),
        cmocka_unit_test(who_never_comes_back_to_the_rate_is_counted),
        cmocka_unit_test(without_faultless_time_there_is_no_rate_to_recover_to),
        cmocka_unit_test(a_new_leader_is_looked_for_until_the_next_fault),
        cmocka_unit_test(where_none_leads_there_are_no_elections),
        cmocka_unit_test(a_term_has_one_election_and_the_same_leader_is_not_new),
        cmocka_unit_test(harmless_faults_are_not_in_the_median_failover),
        cmocka_unit_test(a_failed_operation_waits_until_a_later_one_is_answered),
        cmocka_unit_test(elections_are_unknown_if_only_leaders_are_reported),
        cmocka_unit_test(percentiles_are_nearest_ranks_and_count_from_when_it_was_due),
        cmocka_unit_test(a_process_belongs_to_the_region_of_its_client),
        cmocka_unit_test(a_bucket_holds_what_it_says),
        cmocka_unit_test(costs_are_per_committed_operation),
        cmocka_unit_test(what_the_warm_up_brings_counts_in_no_figure),
        cmocka_unit_test(a_spread_is_of_the_sorted_values),
        cmocka_unit_test(ties_do_not_hide_a_difference),
        cmocka_unit_test(a_run_that_was_not_done_has_no_figures),
        cmocka_unit_test(the_csv_is_a_line_per_target_seed_and_figure),
        cmocka_unit_test(the_table_breaks_where_it_would_be_too_wide),
        cmocka_unit_test(the_page_is_self_contained_and_lists_runs_that_are_not_valid),
        cmocka_unit_test(the_simulator_counts_what_operations_cost),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
