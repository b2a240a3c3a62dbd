/* `latency` and `success` agree with their definitions on requests that a fault or the end of the main phase cuts off.
 * Times are milliseconds. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <sys/param.h>

#include <cmocka.h>

#include "harness/run/judge/service/service.h"
#include "tests/support.h"
#include "tests/trust/judge/judgement.h"

enum { FROM = 1000, CUT = 20000, TIMEOUT = 5000, GROUPS = 3, GROUP_MAX = 100 };

struct group {
    int count, wait;
};
struct period {
    struct group served[GROUPS]; /* early in the period */
    struct group cut[GROUPS];    /* the longest wait comes first */
    bool ends_run;               /* the cut requests were never sent; or else a fault begins, and they time out */
};
#define EACH_GROUP(g, groups) for (const struct group *g = (groups); g < (groups) + GROUPS; g++)

static uint64_t ns(int ms) {
    return (uint64_t)ms * NS_PER_MS;
}

static void add_requests(struct history *h, struct service_facts *s, int due, struct group g, bool served) {
    for (int i = 0; i < g.count; i++) {
        uint32_t op = history_invoke(h, ns(due), ns(due), h->count, 0, OP_READ, NO_STRING, VALUE_OF_NIL);
        history_complete(h, op, ns(due + g.wait), served ? OP_OK : OP_INFO, VALUE_OF_NIL, NO_STRING);
        s->requests[s->requests_count++] =
            (struct request){ns(due), ns(due + g.wait), op, .served = served, .ok = served, .endpoint = 3};
    }
}

static enum outcome judge(const struct period *p, struct service_check k) {
    struct request requests[2 * GROUPS * GROUP_MAX + 1];
    struct history *h = history_new();
    struct fault_scope scope = {.nodes = 1};
    struct facts f = {h, .scopes = &scope, .nodes = 3, .endpoints = 4, .end_ns = ns(p->ends_run ? CUT : 2 * CUT)};
    f.service = (struct service_facts){requests, .timeout_ns = ns(TIMEOUT), .clients = 1000};
    h->loops = LOOP_OPEN;
    add_requests(h, &f.service, 0, (struct group){1, 1}, true); /* ends the start */
    EACH_GROUP(g, p->served) add_requests(h, &f.service, FROM, *g, true);
    EACH_GROUP(g, p->cut) {
        int due = CUT - g->wait;
        if (!p->ends_run)
            add_requests(h, &f.service, due, (struct group){g->count, TIMEOUT}, false);
        else if (g->count)
            history_add_unsent(h, (struct unsent_requests){ns(due), ns(due), 0, (uint32_t)g->count});
    }
    if (!p->ends_run) history_fault_end(h, history_fault_start(h, ns(CUT), "fault", "", "#000000"), f.end_ns, 1, 1);

    struct check_result result;
    k.when = WHEN_BEFORE;
    service_judge(&f, &k, &result);
    history_free(h);
    return judgement_of_result(result, NS_PER_MS).outcome;
}

static enum outcome latency(const struct period *p, int percent, int limit) {
    return judge(
        p, (struct service_check){SERVICE_LATENCY, .percentiles = {{percent, ns(limit)}}, .percentiles_count = 1});
}

static enum outcome success(const struct period *p, int percent) {
    return judge(p, (struct service_check){SERVICE_SUCCESS, .least = percent / 100.0});
}

static int count_within(const struct group *groups, int limit) {
    int count = 0;
    EACH_GROUP(g, groups) count += g->wait <= limit ? g->count : 0;
    return count;
}

static enum outcome reference_latency(const struct period *p, int percent, int limit) {
    int fast = count_within(p->served, limit), left_out = count_within(p->cut, limit);
    int all = count_within(p->served, TIMEOUT) + count_within(p->cut, TIMEOUT);
    if (100 * (fast + left_out) < percent * all) return IS_INVALID;
    return all && 2 * left_out <= all && 100 * fast >= percent * (all - left_out) ? IS_VALID : IS_NOT_EXERCISED;
}

static enum outcome reference_success(const struct period *p, int percent) {
    int ordinary = TIMEOUT / 2, served = count_within(p->served, TIMEOUT);
    EACH_GROUP(g, p->served) ordinary = MAX(ordinary, g->count ? g->wait : 0);
    int all = served + count_within(p->cut, TIMEOUT) - count_within(p->cut, ordinary);
    if (all == 0) return IS_NOT_EXERCISED;

    int due = served + count_within(p->cut, TIMEOUT);
    if (p->ends_run && 2 * served < due) all = due; /* most got no answer, so those that wait for a client count */
    return 100 * served >= percent * all ? IS_VALID : IS_UNDECIDED;
}

static void the_judge_agrees_with_the_reference(void **state) {
    for (uint64_t seed = first_seed(); seed < first_seed() + 2000; seed++) {
        struct prng r;
        prng_seed(&r, seed, 0);
        struct period p = {.ends_run = one_in(&r, 2)};
        for (int i = 0; i < GROUPS; i++) {
            p.served[i].count = draw_between(&r, 0, 4);
            p.served[i].wait = 500 * draw_between(&r, 1, 7);
            p.cut[i].count = draw_between(&r, 0, 2);
            p.cut[i].wait = TIMEOUT - 500 * (3 * i + draw_between(&r, 1, 3));
        }

        int percent = 25 * draw_between(&r, 1, 4), limit = 500 * draw_between(&r, 1, 9);
        enum outcome actual = latency(&p, percent, limit);
        if (p.ends_run && actual == IS_UNDECIDED) actual = IS_INVALID; /* a wait for a client need not be proof */
        if (actual != reference_latency(&p, percent, limit)) fail_msg("latency, seed %lu", seed);
        if (success(&p, percent) != reference_success(&p, percent)) fail_msg("success, seed %lu", seed);
    }
}

static void ordinary_requests_that_are_cut_off_do_no_harm(void **state) {
    for (int ends_run = 0; ends_run < 2; ends_run++) {
        struct period p = {{{100, 5}}, {{40, 400}}, ends_run};
        assert_int_equal(latency(&p, 99, 2000), IS_VALID);
        assert_int_equal(success(&p, 100), IS_VALID);
        p.served[0] = (struct group){10, 600};
        assert_int_equal(latency(&p, 50, 500), IS_NOT_EXERCISED);
    }
}

static void a_fault_hides_no_hang_before_it(void **state) {
    struct period p = {{{100, 5}}, {{10, 4000}}};
    assert_int_equal(latency(&p, 99, 2000), IS_INVALID);
    assert_int_equal(success(&p, 100), IS_UNDECIDED);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_judge_agrees_with_the_reference),
                                       cmocka_unit_test(ordinary_requests_that_are_cut_off_do_no_harm),
                                       cmocka_unit_test(a_fault_hides_no_hang_before_it)};
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
