/* The data of the timeline: what it holds, and its limits. */
/* Tier: check */
#include "tests/reports/fixture.h"

static void the_timeline_has_a_row_for_each_fault_with_its_links(void **state) {
    struct fixture *f = *state;
    ordinary_run(f, 1000);
    memcpy(f->h->faults[0].links, (uint32_t[]){0x1c, 0x1c, 0x03, 0x03, 0x03}, 5 * sizeof(uint32_t));
    struct fault_record *slow = &f->h->faults[history_fault_start(f->h, 21 * NS_PER_S, "slow", NULL, NULL)];
    slow->links[0] = slow->links[1] = 0x24;
    strcpy(slow->parameters, "delay 0.3 s");
    report(f);
    assert_int_equal(timeline_count(f, "faults"), 3);
    assert_true(has(f->page, "\"n1 n2 \u2194 n3 n4 n5\""));
    assert_true(has(f->page, "\"n1 n2 \u2192 n3 clients (delay 0.3 s)\",\"affected 0; never healed\""));
    assert_true(has(f->page, "[\"n3\",21000000,25000000,\"lead\",\"leader, term 42\"]"));
    assert_int_equal(timeline_count(f, "ops"), 1000);
    assert_int_equal(timeline_count(f, "offending"), 6);
    assert_int_equal(timeline_count(f, "lines"), 2);
    f->in.span = (struct span){3 * NS_PER_S - 1, 6 * NS_PER_S - 1};
    report(f);
    assert_int_equal(timeline_count(f, "ops"), 50);
    assert_int_equal(timeline_count(f, "faults") + timeline_count(f, "lines") + timeline_count(f, "marks"), 0);
}

static void long_values_and_logs_of_100000_operations_fit_into_10_mb(void **state) {
    struct fixture *f = *state;
    ordinary_run(f, 100000);
    char text[300] = "";
    uint32_t wide = history_intern(f->h, memset(text, '<', sizeof text - 1));
    for (uint32_t i = 0; i < f->h->count; i++) f->h->key[i] = wide;
    for (uint32_t i = 0; i < 5000; i++)
        history_sample(f->h, (struct sample){.time_ns = 30 * NS_PER_S + i, .kind = SAMPLE_LOG, .text = wide});
    report(f);
    assert_true(strlen(f->page) < PAGE_BYTES_MAX);
    assert_int_equal(timeline_count(f, "ops"), 100000);
    assert_true(has(f->page, "operations are cut after") && has(f->page, " of 5,002 lines."));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        with_fixture(the_timeline_has_a_row_for_each_fault_with_its_links),
        with_fixture(long_values_and_logs_of_100000_operations_fit_into_10_mb),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
