/* Admission control in front of a model of a cluster: one queue with a fixed service time, and then a fixed latency. */
/* Tier: check */
#include "targets/node/admission.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define ELECTION_TIMEOUT_NS (300 * NS_PER_MS)
enum { COMMAND_BYTES = 50, WAITING_MAX = 1 << 14 };

struct model {
    struct admission admission;
    uint64_t now_ns, service_ns, latency_ns, free_ns;
    struct waiting {
        struct ticket ticket;
        uint64_t done_ns;
    } waiting[WAITING_MAX];
    uint64_t first, end;
};
struct outcome {
    uint64_t served, refused, slowest_ns;
};

static struct model *model_new(uint64_t service_ns, uint64_t latency_ns) {
    static struct model m;
    m = (struct model){.now_ns = NS_PER_S, .service_ns = service_ns, .latency_ns = latency_ns};
    admission_init(&m.admission, ELECTION_TIMEOUT_NS, 1);
    return &m;
}

static void serve(struct model *m, struct outcome *out) {
    for (; m->first < m->end && m->waiting[m->first % WAITING_MAX].done_ns <= m->now_ns; m->first++) {
        struct ticket t = m->waiting[m->first % WAITING_MAX].ticket;
        admission_count_done(&m->admission, COMMAND_BYTES);
        admission_leave(&m->admission, t, true);
        out->served++;
        if (out->slowest_ns < m->now_ns - t.admitted_ns) out->slowest_ns = m->now_ns - t.admitted_ns;
    }
    if (m->admission.answered) admission_adjust(&m->admission, m->now_ns);
}

/* Offers a steady load. A refused request is not repeated. */
static struct outcome offer(struct model *m, uint64_t rate_hz, uint64_t seconds) {
    struct outcome out = {};
    for (uint64_t i = 0; i < rate_hz * seconds; i++) {
        m->now_ns += NS_PER_S / rate_hz;
        serve(m, &out);
        if (!admission_has_room(&m->admission)) {
            out.refused++;
            continue;
        }
        assert_true(m->end - m->first < WAITING_MAX);
        m->free_ns = (m->free_ns > m->now_ns ? m->free_ns : m->now_ns) + m->service_ns;
        m->waiting[m->end++ % WAITING_MAX] =
            (struct waiting){admission_enter(&m->admission, COMMAND_BYTES, m->now_ns), m->free_ns + m->latency_ns};
    }
    return out;
}

static void a_long_round_trip_is_not_a_queue(void **state) {
    struct model *m = model_new(0, 600 * NS_PER_MS);
    offer(m, 5000, 5);
    assert_int_equal(offer(m, 5000, 5).refused, 0);
    assert_true(m->end - m->first >= 3000);
}

static void a_lasting_overload_keeps_the_queue_short_and_the_cluster_busy(void **state) {
    for (uint64_t factor = 2; factor <= 50; factor *= 5) {
        struct model *m = model_new(NS_PER_MS, 10 * NS_PER_MS);
        assert_int_equal(offer(m, 500, 2).refused, 0);
        struct outcome overload = offer(m, 1000 * factor, 30);
        assert_true(overload.served > 29500);
        assert_true(overload.slowest_ns < ELECTION_TIMEOUT_NS);
        offer(m, 500, 1);
        assert_int_equal(offer(m, 500, 2).refused, 0);
    }
}

static void the_window_widens_again_after_a_rise_in_latency(void **state) {
    struct model *m = model_new(0, 10 * NS_PER_MS);
    offer(m, 2000, 2);
    m->latency_ns = 500 * NS_PER_MS;
    offer(m, 2000, 15);
    assert_int_equal(offer(m, 2000, 5).refused, 0);
}

static void an_outage_does_not_permit_a_long_queue_afterwards(void **state) {
    struct model *m = model_new(NS_PER_MS, 10 * NS_PER_MS);
    offer(m, 500, 2);
    m->free_ns = m->now_ns + 5 * NS_PER_S;
    offer(m, 500, 2);
    assert_true(admission_is_stalled(&m->admission, m->now_ns));
    offer(m, 5000, 4);
    assert_false(admission_is_stalled(&m->admission, m->now_ns));
    assert_true(offer(m, 5000, 5).slowest_ns < ELECTION_TIMEOUT_NS);
}

static void a_light_load_does_not_make_room_for_a_burst_that_outlasts_the_election_timeout(void **state) {
    struct model *m = model_new(6 * NS_PER_MS, NS_PER_MS);
    assert_int_equal(offer(m, 80, 5).refused, 0);
    assert_true(offer(m, 5000, 2).slowest_ns < ELECTION_TIMEOUT_NS * 3 / 4);
}

static void the_backlog_of_a_new_leader_is_not_taken_for_distance(void **state) {
    struct admission a;
    admission_init(&a, ELECTION_TIMEOUT_NS, 1);
    struct ticket first = admission_enter(&a, COMMAND_BYTES, NS_PER_S);
    for (int i = 0; i < 100; i++) admission_count_done(&a, COMMAND_BYTES);
    admission_leave(&a, first, true);
    admission_adjust(&a, 2 * NS_PER_S);
    assert_int_equal(admission_allowance_ns(&a), ELECTION_TIMEOUT_NS / 3);
}

static void forgotten_requests_take_no_room(void **state) {
    struct admission a;
    admission_init(&a, ELECTION_TIMEOUT_NS, 1);
    struct ticket large = admission_enter(&a, 1 << 20, NS_PER_S);
    assert_false(admission_has_room(&a));
    admission_forget(&a);
    assert_true(admission_has_room(&a));
    admission_leave(&a, large, true);
    assert_int_equal(a.waiting + a.answered, 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_long_round_trip_is_not_a_queue),
        cmocka_unit_test(a_lasting_overload_keeps_the_queue_short_and_the_cluster_busy),
        cmocka_unit_test(the_window_widens_again_after_a_rise_in_latency),
        cmocka_unit_test(an_outage_does_not_permit_a_long_queue_afterwards),
        cmocka_unit_test(a_light_load_does_not_make_room_for_a_burst_that_outlasts_the_election_timeout),
        cmocka_unit_test(the_backlog_of_a_new_leader_is_not_taken_for_distance),
        cmocka_unit_test(forgotten_requests_take_no_room),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
