/* The checks of service on records made by hand: the cases that whole runs
 * (tests/harness/run/service.sh) seldom reach. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "harness/run/judge/service/internal.h"
#include "history/member_samples.h"

#define S NS_PER_S
#define MS NS_PER_MS

static struct history *h;
static struct fault_scope scopes[16];
static struct request requests[64];
static struct role_span roles[64];
static struct facts record;

static int set_up(void **state) {
    h = history_new();
    record = (struct facts){.history = h,
                            .scopes = scopes,
                            .nodes = 5,
                            .endpoints = 6,
                            .end_ns = 60 * S,
                            .service = {requests, .roles = roles, .groups = {31, 31, 31, 31, 31}}};
    return 0;
}

static int tear_down(void **state) {
    history_free(h);
    return 0;
}

static struct fault_scope *fault(uint64_t from_ns, uint64_t to_ns, uint32_t nodes) {
    uint32_t number = history_fault_start(h, from_ns, "fault", "", "#000000");
    history_fault_end(h, number, to_ns, 1, 1);
    scopes[number] = (struct fault_scope){.nodes = nodes};
    return &scopes[number];
}

static void cut_off(uint64_t from_ns, uint64_t to_ns, uint32_t side) {
    struct fault_scope *scope = fault(from_ns, to_ns, 0);
    scope->cuts = true;
    scope->severity = SEVERITY_STOPS;
    for (uint32_t node = 0; node < record.nodes; node++) scope->links[node] = 31 & (side >> node & 1 ? ~side : side);
}

static void request(uint8_t class, uint8_t node, uint64_t sent_ns, uint64_t ended_ns, bool served) {
    requests[record.service.requests_count++] =
        (struct request){sent_ns, ended_ns, 0, class, node, node, served, served, 5};
}

/* The node has this role until its next one. */
static struct role_span *role(uint64_t time_ns, uint8_t node, uint8_t role, uint64_t term) {
    for (size_t i = 0; i < record.service.roles_count; i++)
        if (roles[i].node == node && roles[i].to_ns > time_ns) roles[i].to_ns = time_ns;
    roles[record.service.roles_count] = (struct role_span){time_ns, UINT64_MAX, term, node, role};
    return &roles[record.service.roles_count++];
}

static void elect_first_leader(void) {
    for (uint8_t node = 0; node < 5; node++) role(S, node, node ? ROLE_FOLLOWER : ROLE_LEADER, 1);
}

static void expect_range(struct service_check k, double least, double greatest) {
    struct check_result out;
    service_judge(&record, &k, &out);
    assert_float_equal(out.measured.least, least, 1e-4);
    assert_float_equal(out.measured.greatest, greatest, 1e-4);
    check_result_free(&out);
}

static enum verdict verdict_of(enum service_kind kind, uint64_t limit_ns) {
    struct check_result out;
    struct service_check k = {kind, .limit_ns = limit_ns, .percentiles = {{99, limit_ns}}, .percentiles_count = 1,
                              .most = kind == SERVICE_LAG ? 3 : 0};
    service_judge(&record, &k, &out);
    enum verdict verdict = out.verdict;
    check_result_free(&out);
    return verdict;
}

static enum verdict available_for_writes(void) {
    return verdict_of(SERVICE_AVAILABLE, 3 * S);
}

static void writes_that_keep_failing_are_an_outage(void **state) {
    request(REQUEST_READ, 0, 0, MS, true);
    for (uint64_t t = 1; t < 7; t++) request(REQUEST_WRITE, 0, t * S, t * S + MS, false);
    assert_int_equal(available_for_writes(), VERDICT_INVALID);
}

static void a_rare_write_that_is_lost_proves_no_outage(void **state) {
    request(REQUEST_WRITE, 0, 0, 5 * S, false);
    request(REQUEST_READ, 0, S, S + MS, true);
    request(REQUEST_WRITE, 0, 8 * S, 8 * S + MS, true);
    assert_int_equal(available_for_writes(), VERDICT_UNKNOWN);
}

static void time_in_which_nobody_wrote_proves_no_outage(void **state) {
    for (uint64_t t = 0; t < 3; t++) request(REQUEST_WRITE, 0, t * MS, t * MS + MS, false);
    request(REQUEST_WRITE, 0, 8 * S, 8 * S + MS, true);
    assert_int_equal(available_for_writes(), VERDICT_UNKNOWN);
}

static void answers_of_the_minority_do_not_speak_for_the_majority(void **state) {
    cut_off(10 * S, 20 * S, 3);
    for (uint64_t t = 11; t < 19; t++) {
        request(REQUEST_READ, 0, t * S, t * S + MS, true);
        request(REQUEST_READ, 4, t * S, t * S + MS, false);
    }
    assert_int_equal(verdict_of(SERVICE_MAJORITY_SERVES, 3 * S), VERDICT_INVALID);
}

static void a_majority_that_nobody_asked_is_unknown(void **state) {
    cut_off(10 * S, 20 * S, 3);
    for (uint64_t t = 11; t < 19; t++) request(REQUEST_WRITE, 0, t * S, t * S + MS, false);
    assert_int_equal(verdict_of(SERVICE_MAJORITY_SERVES, 3 * S), VERDICT_UNKNOWN);
    assert_int_equal(verdict_of(SERVICE_MINORITY_REFUSES, 0), VERDICT_VALID);
}

static void dead_and_paused_nodes_are_no_part_of_a_quorum(void **state) {
    fault(10 * S, 20 * S, 6)->crashes = true;
    fault(12 * S, 15 * S, 8)->pauses = true;
    fault(15 * S, 18 * S, 16)->crashes = true;
    request(REQUEST_WRITE, 0, 11 * S, 11 * S + MS, true); /* n1, n4 and n5 run */
    request(REQUEST_WRITE, 0, 14 * S, 16 * S, true);      /* first n5, and then n4 */
    assert_int_equal(verdict_of(SERVICE_MINORITY_REFUSES, 0), VERDICT_VALID);
    request(REQUEST_WRITE, 0, 16 * S, 17 * S, true);
    assert_int_equal(verdict_of(SERVICE_MINORITY_REFUSES, 0), VERDICT_INVALID);
}

static void a_minority_may_acknowledge_only_what_could_reach_a_majority(void **state) {
    cut_off(10 * S, 20 * S, 3);
    cut_off(20 * S, 30 * S, 5);
    request(REQUEST_WRITE, 0, 10 * S - MS, 10 * S + MS, true); /* sent before the cut */
    request(REQUEST_WRITE, 0, 19 * S, 21 * S, true);           /* n1 was with n2, and then with n3 */
    request(REQUEST_WRITE, 0, 29 * S, 31 * S, true);           /* acknowledged after the cut */
    assert_int_equal(verdict_of(SERVICE_MINORITY_REFUSES, 0), VERDICT_VALID);
    record.service.requests_count = 0;
    request(REQUEST_WRITE, 0, 15 * S, 16 * S, true);
    assert_int_equal(verdict_of(SERVICE_MINORITY_REFUSES, 0), VERDICT_INVALID);
}

static void a_minority_must_refuse_the_writes_of_a_broker(void **state) {
    static const char *const functions[] = {"poll", "enqueue", "send", "send-all"};
    cut_off(10 * S, 20 * S, 3);
    for (size_t i = 0; i < sizeof functions / sizeof *functions; i++) {
        record.service.requests_count = 0;
        request(REQUEST_OTHER, 0, 15 * S, 16 * S, true);
        uint16_t f = history_function(h, functions[i]);
        requests[0].op = history_invoke(h, 15 * S, 15 * S, h->count, 0, f, NO_STRING, VALUE_OF_NIL);
        assert_int_equal(verdict_of(SERVICE_MINORITY_REFUSES, 0), i ? VERDICT_INVALID : VERDICT_UNKNOWN);
    }
}

static void a_write_that_never_arrived_is_no_refusal(void **state) {
    cut_off(10 * S, 20 * S, 3);
    request(REQUEST_WRITE, 0, 15 * S, 16 * S, false);
    assert_int_equal(verdict_of(SERVICE_MINORITY_REFUSES, 0), VERDICT_VALID);
    scopes[0].links[5] = 1; /* from the clients to n1 */
    assert_int_equal(verdict_of(SERVICE_MINORITY_REFUSES, 0), VERDICT_UNKNOWN);
    scopes[0].links[5] = 0;
    role(11 * S, 0, ROLE_DOWN, 0);
    assert_int_equal(verdict_of(SERVICE_MINORITY_REFUSES, 0), VERDICT_UNKNOWN);
    role(12 * S, 0, ROLE_FOLLOWER, 0);
    assert_int_equal(verdict_of(SERVICE_MINORITY_REFUSES, 0), VERDICT_VALID);
    fault(13 * S, 19 * S, 1)->pauses = true;
    assert_int_equal(verdict_of(SERVICE_MINORITY_REFUSES, 0), VERDICT_UNKNOWN);
}

static void clients_that_wait_for_a_dead_primary_neither_blame_nor_clear_the_majority(void **state) {
    fault(2 * S, 4 * S, 16);
    request(REQUEST_WRITE, 0, 3 * S, 3 * S + MS, true);
    fault(10 * S, 20 * S, 1);
    for (uint64_t t = 11; t < 19; t++) {
        request(REQUEST_WRITE, 0, t * S, t * S + MS, false);
    }
    assert_int_equal(verdict_of(SERVICE_MAJORITY_SERVES, 3 * S), VERDICT_UNKNOWN);
}

static void read_taking(uint64_t ns, enum op_status status) {
    uint64_t at_ns = (h->count + 1) * 100 * MS;
    uint32_t op = history_invoke(h, at_ns, at_ns, h->count, 0, OP_READ, NO_STRING, VALUE_OF_NIL);
    history_complete(h, op, at_ns + ns, status, VALUE_OF_NIL, NO_STRING);
}

static void a_timeout_within_the_limit_may_hide_any_latency(void **state) {
    record.service.timeout_ns = S;
    for (int i = 0; i < 150; i++) read_taking(MS, i % 15 == 5 ? OP_INFO : OP_OK); /* lost with their connection */
    assert_int_equal(verdict_of(SERVICE_LATENCY, 50 * MS), VERDICT_UNKNOWN);      /* nobody tried again for 100 ms */
    read_taking(S, OP_INFO);
    for (int i = 0; i < 15; i++) read_taking(MS, OP_OK);
    assert_int_equal(verdict_of(SERVICE_LATENCY, 2 * S), VERDICT_VALID);
    read_taking(S, OP_FAIL);
    for (int i = 0; i < 15; i++) read_taking(MS, OP_OK);
    assert_int_equal(verdict_of(SERVICE_LATENCY, 2 * S), VERDICT_UNKNOWN);
    assert_int_equal(verdict_of(SERVICE_LATENCY, S / 2), VERDICT_INVALID);
}

static void members(uint64_t time_ns, uint16_t voters) {
    history_add_members(h, time_ns, &(struct members){.voters = voters});
}

static void a_majority_is_one_of_the_voters_of_that_time(void **state) {
    members(0, 07);
    members(20 * S, 037);
    cut_off(10 * S, 30 * S, 3);
    request(REQUEST_WRITE, 2, 12 * S, 13 * S, false);
    request(REQUEST_WRITE, 0, 15 * S, 16 * S, true); /* two of three */
    assert_int_equal(verdict_of(SERVICE_MINORITY_REFUSES, 0), VERDICT_VALID);
    request(REQUEST_WRITE, 0, 25 * S, 26 * S, true); /* two of five */
    assert_int_equal(verdict_of(SERVICE_MINORITY_REFUSES, 0), VERDICT_INVALID);
}

static void the_terms_of_a_removed_node_are_no_elections(void **state) {
    role(S, 0, ROLE_LEADER, 1);
    members(2 * S, 07);
    role(3 * S, 4, ROLE_CANDIDATE, 2);
    assert_int_equal(verdict_of(SERVICE_STABLE_LEADER, 0), VERDICT_VALID);
    role(4 * S, 1, ROLE_CANDIDATE, 2);
    assert_int_equal(verdict_of(SERVICE_STABLE_LEADER, 0), VERDICT_INVALID);
}

static void a_vacant_place_does_not_connect_two_sides(void **state) {
    members(0, 07);
    struct fault_scope *scope = fault(10 * S, 20 * S, 0);
    *scope = (struct fault_scope){.links = {6, 1, 1}, .cuts = true};
    request(REQUEST_WRITE, 0, 15 * S, 16 * S, true);
    assert_int_equal(verdict_of(SERVICE_MINORITY_REFUSES, 0), VERDICT_INVALID);
}

static void an_open_change_may_or_may_not_have_taken_effect(void **state) {
    members(0, 037);
    cut_off(10 * S, 20 * S, 3);
    fault(10 * S, 20 * S, 030)->changes_members = true; /* without n4 and n5, n1 and n2 are a majority */
    for (uint64_t t = 11; t < 19; t++) {
        request(REQUEST_WRITE, 0, t * S, t * S + MS, true);
        request(REQUEST_WRITE, 2, t * S, t * S + MS, false);
    }
    assert_int_not_equal(verdict_of(SERVICE_MINORITY_REFUSES, 0), VERDICT_INVALID);
    assert_int_not_equal(verdict_of(SERVICE_MAJORITY_SERVES, 3 * S), VERDICT_INVALID);
}

static uint32_t healthy_nodes(void) {
    struct subject subject = subject_of(&record, &(struct service_check){}, nullptr);
    struct timeline t = timeline_of(&record, &subject, 0);
    uint32_t healthy = t.periods[0].healthy;
    free(t.periods);
    return healthy;
}

/* Compares with a search through all sets of nodes. */
static void healthy_majorities_are_found(void **state) {
    struct prng random;
    prng_seed(&random, 1, 0);
    struct fault_scope *scope = fault(0, S, 0);
    for (int round = 0; round < 2000; round++) {
        uint32_t nodes = record.nodes = 1 + (uint32_t)prng_below(&random, 7), expected = 0;
        record.endpoints = nodes + 1;
        *scope = (struct fault_scope){};
        for (uint32_t from = 0; from < nodes; from++) {
            scope->nodes |= (uint32_t)(prng_below(&random, 8) == 0) << from;
            for (uint32_t to = 0; to < nodes; to++)
                scope->links[from] |= (uint32_t)(from != to && prng_below(&random, 7) == 0) << to;
        }
        for (uint32_t set = 0; set < 1u << nodes; set++) {
            bool healthy = 2 * mask_count(set) > nodes && !(set & scope->nodes);
            for (uint8_t node = 0; node < nodes; node++) healthy &= !has_node(set, node) || !(scope->links[node] & set);
            if (healthy) expected |= set;
        }
        assert_int_equal(healthy_nodes(), expected);
    }
}

static void nodes_that_a_third_one_connects_are_one_side(void **state) {
    uint32_t sides[NODES_MAX];
    sides_of(3, (uint32_t[]){4, 0, 1}, sides);
    assert_int_equal(sides[0], 7);
    sides_of(3, (uint32_t[]){0, 1, 1}, sides); /* n1 hears nobody */
    assert_int_equal(sides[0], 1);
    assert_int_equal(sides[1], 6);
}

static void a_leader_in_the_minority_does_not_count(void **state) {
    assert_int_equal(verdict_of(SERVICE_NEW_LEADER, S), VERDICT_UNKNOWN); /* no roles */
    elect_first_leader();
    cut_off(10 * S, 20 * S, 3);
    assert_int_equal(verdict_of(SERVICE_NEW_LEADER, 5 * S), VERDICT_INVALID);
    role(14 * S, 4, ROLE_LEADER, 2);
    assert_int_equal(verdict_of(SERVICE_NEW_LEADER, 5 * S), VERDICT_VALID);
    assert_int_equal(verdict_of(SERVICE_NEW_LEADER, 3 * S), VERDICT_INVALID);
}

static void without_terms_a_change_of_the_leader_is_an_election(void **state) {
    role(S, 0, ROLE_LEADER, 0);
    role(2 * S, 0, ROLE_FOLLOWER, 0);
    role(3 * S, 0, ROLE_LEADER, 0);
    assert_int_equal(verdict_of(SERVICE_STABLE_LEADER, 0), VERDICT_VALID);
    role(4 * S, 1, ROLE_LEADER, 0);
    assert_int_equal(verdict_of(SERVICE_STABLE_LEADER, 0), VERDICT_INVALID);
}

static void a_follower_has_time_to_catch_up_only_from_the_end_of_its_fault(void **state) {
    fault(0, 10 * S, 1);
    for (uint64_t t = 0; t < 20; t++) history_add_applied(h, t * S, (uint64_t[]){t < 14 ? 0 : t, t, t, t, t}, 5);
    expect_range((struct service_check){SERVICE_CATCHES_UP}, 3, 4);
}

static void a_stuck_node_is_not_hidden_by_frequent_faults_or_a_high_limit(void **state) {
    for (uint64_t t = 0; t < 20; t++) history_add_applied(h, t * S, (uint64_t[]){1, t, t, t, t}, 5);
    assert_int_equal(verdict_of(SERVICE_CATCHES_UP, 30 * S), VERDICT_UNKNOWN);
    for (uint64_t t = 0; t < 20; t += 4) fault(t * S, (t + 2) * S, 16);
    assert_int_equal(verdict_of(SERVICE_CATCHES_UP, 3 * S), VERDICT_INVALID);
    for (uint32_t i = 0; i < h->faults_count; i++) scopes[i].severity = SEVERITY_STOPS;
    for (uint64_t t = 3; t < 20; t += 4) request(REQUEST_WRITE, 1, t * S, t * S + MS, true);
    assert_int_equal(verdict_of(SERVICE_CATCHES_UP, 3 * S), VERDICT_UNKNOWN);
}

/* All nodes apply an entry a second, but n5 reports no index from one second until another. */
static void expect_after_silence(uint64_t from_s, uint64_t to_s, enum verdict verdict) {
    h->samples_count = 0;
    for (uint64_t t = 0; t < 20; t++)
        history_add_applied(h, t * S, (uint64_t[]){t, t, t, t, from_s <= t && t < to_s ? APPLIED_UNKNOWN : t}, 5);
    assert_int_equal(verdict_of(SERVICE_CATCHES_UP, 3 * S), verdict);
    assert_int_equal(verdict_of(SERVICE_LAG, 3 * S), verdict);
}

static void a_node_that_reports_no_index_may_be_stuck(void **state) {
    expect_after_silence(0, 20, VERDICT_UNKNOWN);
    expect_after_silence(5, 13, VERDICT_UNKNOWN);
    expect_after_silence(5, 7, VERDICT_VALID);
}

static void a_node_may_be_silent_while_it_starts_or_has_a_fault(void **state) {
    fault(4 * S, 10 * S, 16);
    expect_after_silence(5, 10, VERDICT_VALID);
    expect_after_silence(5, 18, VERDICT_UNKNOWN);
    role(4 * S, 4, ROLE_DOWN, 0)->to_ns = 18 * S;
    expect_after_silence(5, 18, VERDICT_VALID);
}

static void only_new_work_divides_the_wait_for_a_leader(void **state) {
    const struct service_check k = {SERVICE_NEW_LEADER};
    elect_first_leader();
    cut_off(10 * S, 30 * S, 1);
    role(11 * S, 1, ROLE_CANDIDATE, 2);
    role(15 * S, 1, ROLE_LEADER, 2);
    struct fault_scope *second = fault(12 * S, 13 * S, 16);
    expect_range(k, 5, 5);
    second->severity = SEVERITY_STOPS;
    expect_range(k, 3, 5);
    *second = (struct fault_scope){.nodes = 2}; /* the candidate */
    expect_range(k, 3, 5);
    second->severity = SEVERITY_WALL_CLOCK;
    expect_range(k, 5, 5);
    *second = (struct fault_scope){.nodes = 31, .severity = SEVERITY_SLIGHT};
    expect_range(k, 5, 5);
}

static void a_silent_node_may_be_the_leader(void **state) {
    elect_first_leader();
    cut_off(10 * S, 30 * S, 1);
    roles[1].to_ns = 11 * S;
    role(15 * S, 1, ROLE_LEADER, 2);
    expect_range((struct service_check){SERVICE_NEW_LEADER}, 1, 5);
}

static void a_leader_with_a_fault_is_in_doubt_while_writes_wait(void **state) {
    const struct service_check k = {SERVICE_NEW_LEADER};
    elect_first_leader();
    struct fault_scope *scope = fault(10 * S, 30 * S, 1);
    request(REQUEST_WRITE, 0, 10 * S, 11 * S, true);
    expect_range(k, 0, 1);
    request(REQUEST_WRITE, 0, 11 * S, 31 * S, true);
    expect_range(k, 0, 19);
    role(15 * S, 1, ROLE_LEADER, 2);
    expect_range(k, 0, 4);
    *scope = (struct fault_scope){.links[5] = 1}; /* no election can help the clients */
    expect_range(k, 0, 0);
}

static void repeated_kills_of_one_follower_do_not_hide_an_outage(void **state) {
    const struct service_check k = {SERVICE_MAJORITY_SERVES};
    elect_first_leader();
    request(REQUEST_READ, 0, 0, MS, true);
    fault(0, 30 * S, 0)->severity = SEVERITY_SLIGHT;
    for (uint64_t t = 10; t < 20; t += 2) fault(t * S, (t + 1) * S, 16)->severity = SEVERITY_STOPS;
    for (uint64_t t = 10; t < 20; t++) request(REQUEST_WRITE, 0, t * S, (t + 1) * S, t == 19);
    expect_range(k, 9, 10);
    for (uint32_t i = 1; i < h->faults_count; i++) scopes[i].nodes = 1; /* the leader */
    expect_range(k, 1, 10);
}

static void mismatches_do_not_hide_that_writes_fail(void **state) {
    for (uint64_t t = 0; t < 10; t++) {
        request(REQUEST_WRITE, 0, t * S, t * S + MS, t == 0);
        request(REQUEST_WRITE, 0, t * S + 2 * MS, t * S + 3 * MS, true);
        requests[2 * t + 1].ok = false;
    }
    assert_int_equal(available_for_writes(), VERDICT_INVALID);
    for (uint64_t t = 2; t < 10; t++) requests[2 * t].served = true; /* one lost write, and then a lock is held */
    assert_int_equal(available_for_writes(), VERDICT_VALID);
}

static void idle_time_between_two_failures_proves_no_outage(void **state) {
    for (uint64_t t = 0; t < 6; t++)
        request(REQUEST_WRITE, 0, t / 3 * 9 * S + t * MS, t / 3 * 9 * S + (t + 1) * MS, false);
    assert_int_equal(available_for_writes(), VERDICT_UNKNOWN);
}

static void reads_that_were_lost_together_prove_no_outage(void **state) {
    for (uint64_t t = 0; t < 3; t++) request(REQUEST_READ, 0, t * MS, 5 * S, false);
    for (uint64_t t = 0; t < 5; t++) request(REQUEST_WRITE, 0, t * S + 2 * MS, t * S + 3 * MS, true);
    request(REQUEST_READ, 0, 5 * S, 5 * S + MS, true);
    expect_range((struct service_check){SERVICE_AVAILABLE}, 0.001, 4.998);
}

static void a_last_call_decides_a_wait_after_a_fault(void **state) {
    const struct service_check k = {SERVICE_AVAILABLE};
    request(REQUEST_READ, 0, 0, MS, true);
    fault(10 * S, 11 * S, 31);
    request(REQUEST_READ, 0, 10 * S, 15 * S, false);
    for (uint64_t t = 150; t < 154; t++) request(REQUEST_READ, 0, t * S / 10, (t + 1) * S / 10, t == 153);
    expect_range(k, 0.3, 4.4); /* the first request may only have been lost */

    struct request call = {14 * S, 14 * S + MS, .class = REQUEST_READ, .endpoint = 5};
    record.service.last_calls = &call;
    record.service.last_calls_count = 1;
    expect_range(k, 4.3, 4.4);
    call.served = call.ok = true;
    expect_range(k, 0.3, 3.001);
}

static void the_others_owe_service_after_a_node_is_destroyed(void **state) {
    const struct service_check k = {SERVICE_AVAILABLE};
    record.service.failover_ns = 3 * S;
    struct fault_scope *scope = fault(10 * S, 60 * S, 1);
    scope->destroys = true;
    request(REQUEST_READ, 1, 10 * S, 12 * S, true);
    request(REQUEST_READ, 1, 20 * S, 21 * S, true);
    expect_range(k, 1, 1);
    scope->nodes = 7;
    expect_range(k, 0, 0);
}

static void an_old_answer_proves_no_lag(void **state) {
    uint64_t asked_ns[20 * 5];
    for (uint64_t t = 0; t < 20; t++) {
        uint64_t old = t < 4 ? 0 : t - 4;
        history_add_applied(h, t * S, (uint64_t[]){t, t, t, t, old}, 5);
        for (uint64_t node = 0; node < 5; node++) asked_ns[5 * t + node] = (node == 4 ? old : t) * S;
    }
    expect_range((struct service_check){SERVICE_LAG}, 4, 4);
    expect_range((struct service_check){SERVICE_CATCHES_UP}, 3, 4);
    record.service.asked_ns = asked_ns;
    record.service.asked_count = 20 * 5;
    expect_range((struct service_check){SERVICE_LAG}, 0, 4);
    expect_range((struct service_check){SERVICE_CATCHES_UP}, 0, 4);
}

static void tries_at_healthy_nodes_prove_an_outage(void **state) {
    struct request_try tries[8];
    cut_off(10 * S, 30 * S, 1);
    request(REQUEST_READ, 0, 0, MS, true);
    request(REQUEST_WRITE, 0, 10 * S, 14 * S, true);
    requests[1].last_node = 1;
    expect_range((struct service_check){SERVICE_MAJORITY_SERVES}, 0, 4);
    for (uint64_t i = 0; i < 8; i++) tries[i] = (struct request_try){(20 + i) * S / 2, (21 + i) * S / 2, 1, i % 2};
    record.service.tries = tries;
    record.service.tries_count = 8;
    expect_range((struct service_check){SERVICE_MAJORITY_SERVES}, 2, 4);
}

static void service_is_owed_whenever_no_fault_is_active(void **state) {
    fault(10 * S, 30 * S, 1);
    request(REQUEST_READ, 0, 0, MS, true);
    request(REQUEST_READ, 0, 21 * S, 22 * S, false);
    request(REQUEST_READ, 0, 31 * S, 32 * S, false);
    request(REQUEST_READ, 0, 33 * S, 38 * S, true);
    expect_range((struct service_check){SERVICE_AVAILABLE}, 5, 8);
    expect_range((struct service_check){SERVICE_AVAILABLE, .during = true}, 5, 17);
    request(REQUEST_READ, 0, 40 * S, 49 * S, true);
    expect_range((struct service_check){SERVICE_AVAILABLE}, 9, 9);
    expect_range((struct service_check){SERVICE_AVAILABLE, .misses = 1}, 5, 8);
    record.late = (struct lateness){(uint64_t[]){41 * S, 42 * S}, 2, "late", "wait"};
    expect_range((struct service_check){SERVICE_AVAILABLE}, 8.8, 9);
}

static void an_outage_that_never_ends_is_no_allowed_miss(void **state) {
    request(REQUEST_READ, 0, 0, MS, true);
    request(REQUEST_READ, 0, 50 * S, 60 * S, false);
    expect_range((struct service_check){SERVICE_AVAILABLE, .misses = 1}, 0, 10);
    request(REQUEST_READ, 0, 61 * S, 62 * S, true);
    expect_range((struct service_check){SERVICE_AVAILABLE, .misses = 1}, 0, 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(writes_that_keep_failing_are_an_outage),
        TEST(a_rare_write_that_is_lost_proves_no_outage),
        TEST(time_in_which_nobody_wrote_proves_no_outage),
        TEST(answers_of_the_minority_do_not_speak_for_the_majority),
        TEST(a_majority_that_nobody_asked_is_unknown),
        TEST(dead_and_paused_nodes_are_no_part_of_a_quorum),
        TEST(a_minority_may_acknowledge_only_what_could_reach_a_majority),
        TEST(a_minority_must_refuse_the_writes_of_a_broker),
        TEST(a_write_that_never_arrived_is_no_refusal),
        TEST(clients_that_wait_for_a_dead_primary_neither_blame_nor_clear_the_majority),
        TEST(a_timeout_within_the_limit_may_hide_any_latency),
        TEST(a_majority_is_one_of_the_voters_of_that_time),
        TEST(the_terms_of_a_removed_node_are_no_elections),
        TEST(a_vacant_place_does_not_connect_two_sides),
        TEST(an_open_change_may_or_may_not_have_taken_effect),
        TEST(healthy_majorities_are_found),
        TEST(nodes_that_a_third_one_connects_are_one_side),
        TEST(a_leader_in_the_minority_does_not_count),
        TEST(without_terms_a_change_of_the_leader_is_an_election),
        TEST(a_follower_has_time_to_catch_up_only_from_the_end_of_its_fault),
        TEST(a_stuck_node_is_not_hidden_by_frequent_faults_or_a_high_limit),
        TEST(a_node_that_reports_no_index_may_be_stuck),
        TEST(a_node_may_be_silent_while_it_starts_or_has_a_fault),
        TEST(only_new_work_divides_the_wait_for_a_leader),
        TEST(a_silent_node_may_be_the_leader),
        TEST(a_leader_with_a_fault_is_in_doubt_while_writes_wait),
        TEST(repeated_kills_of_one_follower_do_not_hide_an_outage),
        TEST(mismatches_do_not_hide_that_writes_fail),
        TEST(idle_time_between_two_failures_proves_no_outage),
        TEST(reads_that_were_lost_together_prove_no_outage),
        TEST(a_last_call_decides_a_wait_after_a_fault),
        TEST(the_others_owe_service_after_a_node_is_destroyed),
        TEST(an_old_answer_proves_no_lag),
        TEST(tries_at_healthy_nodes_prove_an_outage),
        TEST(service_is_owed_whenever_no_fault_is_active),
        TEST(an_outage_that_never_ends_is_no_allowed_miss),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
