/* What a latency report prints in the terminal, for histories whose answer is known. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "reports/render.h"
#include "reports/reports.h"

#define MS NS_PER_MS

static void add_read(struct history *h, uint64_t due_ms, uint64_t sent_ms, uint64_t end_ms, enum op_status status) {
    uint32_t op = history_invoke(h, sent_ms * MS, due_ms * MS, 0, 0, OP_READ, NO_STRING, VALUE_OF_NIL);
    history_complete(h, op, end_ms * MS, status, VALUE_OF_NIL, NO_STRING);
}

/* The first answer comes after 400 ms. Then a read is due every 20 ms, and takes 2 ms. */
static struct history *calm_until(uint64_t end_ms) {
    struct history *h = history_new();
    add_read(h, 0, 0, 400, OP_OK);
    for (uint64_t at = 400; at < end_ms; at += 20) add_read(h, at, at, at + 2, OP_OK);
    return h;
}

/* Records each window twice, as the local world does when the delay grows. */
static void mark_late(struct history *h, uint64_t windows) {
    for (uint64_t i = 0; i < 2 * windows; i++)
        history_sample(h, (struct sample){i / 2 * LATE_WINDOW_NS, SAMPLE_LATE, NODE_NONE, .text = NO_STRING});
}

/* Returns the text for a main phase of 10 s. It is valid until the next call. */
static const char *text_of(const struct history *h) {
    static struct buffer text;
    static char name[] = "x";
    struct run_info run = {.run = name, .scenario = name, .target = name, .world = name};
    json_t *summary = latency_summary(&(struct report_input){&run, h, .main_ns = 10000 * MS, .threshold = {50 * MS}});
    json_object_update_new(summary, json_pack("{s:[], s:s, s:s}", "faults", "settings", "", "verdict", "valid"));
    json_t *summaries = json_pack("{s:[o]}", "runs", summary);
    text.size = 0;
    buffer_printf(&text, "%s", render_text("latency.text", summaries));
    json_decref(summaries);
    return (const char *)text.data;
}

static void expect_says(const struct history *h, const char *part) {
    if (!strstr(text_of(h), part)) fail_msg("\"%s\" is not in:\n%s", part, text_of(h));
}

static void expect_first(const struct history *h, const char *start) {
    if (strncmp(text_of(h), start, strlen(start)) != 0) fail_msg("\"%s\" does not begin:\n%s", start, text_of(h));
}

static void the_start_is_left_out_and_rare_percentiles_are_marked(void **state) {
    struct history *h = calm_until(10000);
    expect_first(h, "x on x in");
    expect_says(h, "\nno fault  2.00  2.00 ");
    expect_says(h, "All 480 requests were answered. The p99.9 is 2.00 ms (from few operations)");
    expect_says(h, "leave out the start: 1 operation sent in the first 400 ms");
    history_free(h);
}

static void much_lateness_makes_the_figures_worthless(void **state) {
    struct history *h = calm_until(10000);
    mark_late(h, 10);
    expect_first(h, "x on x in");
    expect_says(h, "may be too high: harrow was late, or nodes waited for a CPU, in 10 of 100");
    mark_late(h, 11);
    expect_first(h, "The latencies of x are worthless: harrow was late, or nodes waited for a CPU, in 11 of 100");
    history_free(h);
}

static void overloaded_clients_make_the_figures_worthless(void **state) {
    struct history *h = history_new();
    for (uint64_t i = 0; i < 500; i++) add_read(h, 10 * i, 20 * i, 20 * i + 20, OP_OK); /* half of the due rate */
    expect_first(h, "The latencies of x are worthless: the clients were overloaded");
    expect_says(h, "About 501 operations were never sent");
    history_free(h);
}

static void an_outage_at_the_end_is_no_overload_but_is_counted(void **state) {
    struct history *h = calm_until(8000);
    add_read(h, 8000, 8000, 9000, OP_INFO);
    add_read(h, 8020, 9000, 10000, OP_INFO);
    expect_first(h, "x on x in");
    expect_says(h, "2 operations failed or timed out");
    expect_says(h, "About 94 operations were never sent");
    expect_says(h, "Of 476 requests, 96 got no answer. The p99.9 is at least 2.00 s");
    expect_says(h, "\nno fault  2.00  (1937) ");
    expect_says(h, "] This is a lower bound");
    history_free(h);
}

static void only_an_open_loop_has_unsent_operations(void **state) {
    struct history *h = calm_until(8000);
    add_read(h, 8000, 8000, 10500, OP_OK);
    assert_int_equal(latency_unsent(h, 10000 * MS), 0);
    h->open_loop = true;
    assert_int_equal(latency_unsent(h, 10000 * MS), 95);
    history_free(h);
}

static void clients_that_never_get_past_the_start_still_have_figures(void **state) {
    struct history *h = history_new();
    for (uint64_t i = 0; i < 500; i++) add_read(h, 2 * i, 20 * i, 20 * i + 20, OP_OK);
    expect_says(h, "Of 4,875 requests, 4,501 got no answer");
    history_free(h);
}

static void an_error_in_a_module_is_not_taken_for_its_text(void **state) {
    assert_false(render_has_failed);
    assert_string_equal(render_text("latency.no_such_function", nullptr), "");
    assert_true(render_has_failed);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_start_is_left_out_and_rare_percentiles_are_marked),
        cmocka_unit_test(much_lateness_makes_the_figures_worthless),
        cmocka_unit_test(overloaded_clients_make_the_figures_worthless),
        cmocka_unit_test(an_outage_at_the_end_is_no_overload_but_is_counted),
        cmocka_unit_test(only_an_open_loop_has_unsent_operations),
        cmocka_unit_test(clients_that_never_get_past_the_start_still_have_figures),
        cmocka_unit_test(an_error_in_a_module_is_not_taken_for_its_text),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
