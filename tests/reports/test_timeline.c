/* The data of the timeline: what it holds, and its limits. */
/* Tier: check */
#include "tests/reports/fixture.h"
#include "tests/support.h"

static void the_timeline_has_a_bar_for_each_fault_with_its_links(void **state) {
    struct fixture *f = *state;
    ordinary_run(f, 1000);
    memcpy(f->h->faults[0].links, (uint32_t[]){0x1c, 0x1c, 0x03, 0x03, 0x03}, 5 * sizeof(uint32_t));
    struct fault_record *slow = &f->h->faults[history_fault_start(f->h, 21 * NS_PER_S, "slow", nullptr, nullptr)];
    slow->links[0] = slow->links[1] = 0x24;
    strcpy(slow->parameters, "delay 0.3 s");
    strcpy(f->h->faults[0].parameters, "cut");
    f->h->faults[0].cuts = true;
    report(f);
    assert_int_equal(times(timeline_bars(f, "faults"), "\n"), 3);
    assert_true(has(timeline_bars(f, "faults"), " 20 30 n1 n2 cut off from n3 n4 n5\n"));
    assert_true(has(timeline_bars(f, "faults"), " slow from n1 n2 to n3 clients (delay 0.3 s)\n"));
    assert_true(has(f->page, "affected 0; never healed"));
    assert_true(has(timeline_bars(f, "nodes"), "n3 21 25 leader, term 42\n"));
    assert_int_equal(timeline_count(f, "ops"), 1000);
    assert_int_equal(timeline_count(f, "offending"), 6);
    assert_int_equal(timeline_count(f, "lines"), 2);
    f->in.span = (struct span){3 * NS_PER_S - 1, 6 * NS_PER_S - 1};
    report(f);
    assert_int_equal(timeline_count(f, "ops"), 50);
    assert_string_equal(timeline_bars(f, "faults"), "");
    assert_int_equal(timeline_count(f, "lines") + timeline_count(f, "marks"), 0);
}

static void faults_are_named_as_a_person_would(void **state) {
    static const struct {
        const char *name, *detail, *parameters;
        uint32_t nodes, links[6]; /* of five nodes and the clients */
        const char *title;
    } cases[] = {
        {"isolate", "n4 | n1 n2 n3 n5", "cut", 0, {8, 8, 8, 0x17, 8}, "n4 cut off"},
        {"isolate", "", "cut", 0, {8, 8, 8, 0x37, 8, 8}, "n4 cut off, also from clients"},
        {"halves", "", "cut", 0, {0x18, 0x18, 0x18, 7, 7}, "n4 n5 cut off from n1 n2 n3"},
        {"cut", "", "cut", 0, {2, 1}, "n1 cut off from n2"},
        {"cut", "", "cut", 0, {0x20, 0, 0, 0, 0, 1}, "n1 cut off from clients"},
        {"one way", "", "cut", 0, {6}, "n1 cannot send to n2 n3"},
        {"two cuts", "", "cut", 0, {2, 1, 8, 4}, "n1 cut off from n2, n3 cut off from n4"},
        {"packet loss", "", "loss 20%", 0, {6, 1, 1}, "packet loss between n1 and n2 n3"},
        {"delay", "all links", "delay 1 s", 0, {0x1e, 0x1d, 0x1b, 0x17, 0x0f}, "delay: all links"},
        {"kill", "n2", "", 2, {}, "n2 killed"},
        {"kill #3", nullptr, "", 6, {}, "n2 n3 killed"},
        {"power loss", "n1 n2 n3 n4 n5", "keep 30%", 0x1f, {}, "all nodes lost power"},
        {"disk stall", "n1", "stall 0.2 s", 1, {}, "disk stall on n1"},
        {"loss #1", "", "loss 100%", 0, {2}, "packet loss from n1 to n2"},
        {"disk #1", "n2", "write_errors 50%, delay 1 s", 2, {}, "disk write errors on n2"},
        {"partition", "n1 | n2 n3", "", 0, {}, "partition: n1 | n2 n3"}, /* as an earlier release stored it */
    };
    struct fixture *f = *state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        uint32_t number = history_fault_start(f->h, 0, cases[i].name, cases[i].detail, nullptr);
        struct fault_record *fault = &f->h->faults[number];
        fault->nodes = cases[i].nodes;
        memcpy(fault->links, cases[i].links, sizeof cases[i].links);
        strcpy(fault->parameters, cases[i].parameters);
        fault->cuts = strcmp(cases[i].parameters, "cut") == 0;
        assert_string_equal(fault_title(f->h, fault, 5), cases[i].title);
    }
}

static void long_values_and_logs_of_100000_operations_fit_into_10_mb(void **state) {
    skip_if_brief();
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
        with_fixture(the_timeline_has_a_bar_for_each_fault_with_its_links),
        with_fixture(faults_are_named_as_a_person_would),
        with_fixture(long_values_and_logs_of_100000_operations_fit_into_10_mb),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
