/* If harrow cannot check the other readings of a file, it withholds each verdict that one of them might reverse. */
/* Tier: check */
#include "checkers/checkers.h"
#include "checkers/harrow-check.h"
#include "checkers/work_clock.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define DEADLINE_MS 50u

/* It is valid in the order of its lines. In the order of its times, the read precedes the write. */
static const char disordered[] = "{:process 0, :type :invoke, :f :write, :value 1, :time 30}\n"
                                 "{:process 0, :type :ok, :f :write, :value 1, :time 40}\n"
                                 "{:process 1, :type :invoke, :f :read, :value nil, :time 10}\n"
                                 "{:process 1, :type :ok, :f :read, :value 1, :time 20}\n";

/* It is invalid, unless -1 means that the key is absent. */
static const char unwritten[] = "{\"process\":0, \"type\":\"invoke\", \"f\":\"read\", \"value\":null, \"time\":10}\n"
                                "{\"process\":0, \"type\":\"ok\", \"f\":\"read\", \"value\":-1, \"time\":20}\n"
                                "{\"process\":0, \"type\":\"invoke\", \"f\":\"delete\", \"value\":null, \"time\":30}\n"
                                "{\"process\":0, \"type\":\"ok\", \"f\":\"delete\", \"value\":null, \"time\":40}\n";

static int fail_to_load(void *context, harrow_history *h, struct error *e) {
    return error_set(e, "the file is gone");
}

static int use_up_the_time(void *context, harrow_history *h, struct error *e) {
    struct work_clock clock = checks_save_clock();
    clock.now_ns += DEADLINE_MS * NS_PER_MS;
    checks_restore_clock(clock);
    return 0;
}

static harrow_result *check(void *context, harrow_history *h, uint64_t deadline_ms) {
    return library_check(h, "kv", false, &(harrow_options){.size = sizeof(harrow_options)});
}

static void expect_withheld(const char *file, int first_verdict, const struct library_steps *steps, const char *why) {
    harrow_history *h = harrow_history_new();
    if (harrow_history_import(h, file, strlen(file), nullptr)) fail_msg("%s", harrow_history_error(h));
    harrow_result *r = check(nullptr, h, 0);
    assert_int_equal(harrow_result_verdict(r), first_verdict);

    library_review(h, steps, DEADLINE_MS, r);
    const char *detail = harrow_result_detail(r);
    if (!strstr(detail, "could not check the other readings") || !strstr(detail, why)) fail_msg("%s", detail);
    assert_int_equal(harrow_result_verdict(r), HARROW_UNKNOWN);
    harrow_result_free(r);
    harrow_history_free(h);
}

static void withholds_the_verdict_if_the_file_cannot_be_read_again(void **state) {
    const struct library_steps steps = {.adapt = fail_to_load, .check = check};
    expect_withheld(disordered, HARROW_VALID, &steps, "the file is gone");
    expect_withheld(unwritten, HARROW_INVALID, &steps, "the file is gone");
}

static void withholds_the_verdict_if_the_time_runs_out(void **state) {
    const struct library_steps steps = {.adapt = use_up_the_time, .check = check};
    expect_withheld(disordered, HARROW_VALID, &steps, "time limit");
    expect_withheld(unwritten, HARROW_INVALID, &steps, "time limit");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(withholds_the_verdict_if_the_file_cannot_be_read_again),
        cmocka_unit_test(withholds_the_verdict_if_the_time_runs_out),
    };
    checks_use_work_clock(true);
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
