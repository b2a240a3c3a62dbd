/* A page takes what it says about a failure from fields, whatever the sentences beside them say. */
/* Tier: check */
#include "tests/reports/fixture.h"

static struct check_result *broken_invariant(struct fixture *f) {
    ordinary_run(f, 10);
    f->checks[1] =
        (struct check_result){.name = "invariants", .verdict = VERDICT_INVALID, .detail = "log matching: n1 and n5"};
    return &f->checks[1];
}

static void nodes_invariant_and_settings_come_from_fields(void **state) {
    struct fixture *f = *state;
    struct check_result *c = broken_invariant(f);
    c->nodes = 0x0a;
    strcpy(c->rule, "election safety");
    f->run.options_json = "{\"sets\":{\"motto\":\"two words\"}}";
    report(f);
    assert_true(has(f->page, "a term has at most one leader"));
    assert_true(has(f->page, ">n2 n4") && !has(f->page, ">n1 n5"));
    assert_true(has(f->page, "motto=two words"));
}

static void a_result_of_an_older_release_shows_its_reason(void **state) {
    struct fixture *f = *state;
    broken_invariant(f);
    report(f);
    assert_true(has(f->page, "the protocol keeps its invariants") && has(f->page, "log matching: n1 and n5"));
}

static void the_headline_tells_not_exercised_from_undecided(void **state) {
    struct fixture *f = *state;
    struct check_result *c = broken_invariant(f);
    c->verdict = VERDICT_UNKNOWN;
    c->not_exercised = true;
    f->run.verdict = "unknown";
    report(f);
    assert_false(has(f->page, "Nothing failed, but"));
    f->checks[2].not_exercised = true;
    report(f);
    assert_true(has(f->page, "Nothing failed, but"));
}

static void an_outage_claims_only_what_was_measured(void **state) {
    struct fixture *f = *state;
    struct check_result *c = broken_invariant(f);
    c->name = "available";
    result_period(c, 2 * NS_PER_S, 10 * NS_PER_S);
    assert_false(outage_of(c, nullptr)); /* a scenario's own check, or a result of an early release */

    c->measured = (struct measurement){"seconds", 5, 5, 3};
    report(f);
    assert_true(has(f->page, "Requests went unserved for 5.00 s; the limit is 3 s"));
    assert_true(has(f->page, "passed the limit by <a") && has(f->page, "data-time=\"8.000000\""));

    c->name = "recovers";
    c->measured = (struct measurement){"seconds", 12, 13, 10};
    report(f);
    assert_true(has(f->page, "did not recover for at least 12.0 s") && has(f->page, "together with other waits"));

    c->awaited = AWAITED_EQUAL_STATES;
    assert_false(outage_of(c, nullptr));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        with_fixture(nodes_invariant_and_settings_come_from_fields),
        with_fixture(a_result_of_an_older_release_shows_its_reason),
        with_fixture(the_headline_tells_not_exercised_from_undecided),
        with_fixture(an_outage_claims_only_what_was_measured),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
