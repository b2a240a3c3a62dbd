/* The names and messages of failed tests, in the reports of common test runners. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdlib.h>

#include "base/file.h"
#include "harness/worlds/cluster/target_file/test_commands/reports/reports.h"

#define RECORDED "tests/inputs/test_reports/recorded/" /* by the real tools; see record.bash beside it */
#define REST(message) "[" REST_OF_SUITE "|" message "]"
#define CORRUPT "the ledger is corrupt"
#define PYTHON_REFUSED "ConnectionRefusedError: [Errno 111] Connection refused"

/* A question mark follows a message that may be only a log. */
static void expect_failures(struct failed_tests *all, const char *expected) {
    struct buffer found = {};
    for (size_t i = 0; i < all->count; i++)
        buffer_printf(&found, "[%s|%s]%s", all->list[i].test, all->list[i].message, all->list[i].may_be_log ? "?" : "");
    assert_string_equal(buffer_text(&found), expected);
    buffer_free(&found);
    failed_tests_free(all);
}

static void read_output(struct failed_tests *all, struct bytes output) {
    char *text = report_text(output);
    failed_tests_read_output(all, text);
    free(text);
}

static void expect_junit(const char *xml, const char *expected) {
    struct failed_tests all = {};
    struct error e;
    assert_int_equal(failed_tests_read_junit(&all, bytes_str(xml), &e), 0);
    expect_failures(&all, expected);
}

static void expect_refusal(const char *xml, const char *cause) {
    struct failed_tests all = {};
    struct error e;
    assert_int_equal(failed_tests_read_junit(&all, bytes_str(xml), &e), -1);
    if (!strstr(e.text, cause)) fail_msg("%s", e.text);
    expect_failures(&all, "");
}

static void expect_tap(const char *output, const char *expected) {
    struct failed_tests all = {};
    read_output(&all, bytes_str(output));
    expect_failures(&all, expected);
}

static void skipped_tests_are_found_in_each_format(void **state) {
    struct skipped_tests found = {};
    struct error e;
    skipped_tests_read_output(&found, "1..5\nok 1 - lists\nok 2 - pays # SKIP no bank\n  ok 3 ships # skip\n"
                                      "ok 4 # skip no name\nok 5 - later # todo\n1..0 # SKIP all\n"
                                      "--- PASS: TestA (0.00s)\n    --- SKIP: TestB/c (0.00s)\n"
                                      "{\"Action\":\"output\",\"Output\":\"--- SKIP: TestD (0.00s)\\n\"}\n");
    const char *xml = "<testsuite><testcase name='a'/><testcase classname='shop' name='b'><skipped/></testcase>"
                      "<testcase name='c'><skipped type='pytest.xfail'/></testcase></testsuite>";
    assert_int_equal(failed_tests_read_junit(&(struct failed_tests){.skipped = &found}, bytes_str(xml), &e), 0);
    assert_string_equal(buffer_text(&found.names), "pays\nships\nok 4\n1..0\nTestB/c\nTestD\nshop.b\n");
    assert_int_equal(found.passed, 5);
    buffer_free(&found.names);
}

enum form { AS_RECORDED, WITH_CRLF, WITH_CR, WITH_MARK, IN_UTF_16, FORMS };

/* Beyond ASCII, UTF-16 gets only U+FFFD right, which Go writes for the escape character. */
static void read_recorded(const char *name, const char *extension, enum form form, struct buffer *out) {
    struct buffer file = {};
    char *path = xformat(RECORDED "%s.%s", name, extension);
    assert_int_equal(file_read(path, 1 << 20, &file), 0);
    out->size = 0;
    buffer_printf(out, "%s", form == WITH_MARK ? "\uFEFF" : form == IN_UTF_16 ? "\xff\xfe" : "");
    for (size_t i = 0, size; i < file.size; i += size) {
        if (form == WITH_CRLF && file.data[i] == '\n') buffer_append(out, "\r", 1);
        if (form == WITH_CR && file.data[i] == '\n') file.data[i] = '\r';
        size = form == IN_UTF_16 && strncmp((char *)file.data + i, "\uFFFD", 3) == 0 ? 3 : 1;
        buffer_append(out, size == 3 ? (const uint8_t *)"\xfd" : file.data + i, 1);
        if (form == IN_UTF_16) buffer_append(out, size == 3 ? "\xff" : "", 1);
    }
    buffer_free(&file);
    free(path);
}

/* `xml` and `output` name the two recordings of one execution; each may be NULL. */
static void expect_recorded(const char *xml, const char *output, const char *expected) {
    struct buffer file = {};
    for (enum form form = 0; form < FORMS; form++) {
        struct failed_tests all = {};
        struct error e;
        if (xml) {
            read_recorded(xml, "xml", form, &file);
            if (failed_tests_read_junit(&all, bytes_of(file.data, file.size), &e)) fail_msg("%s: %s", xml, e.text);
        }
        if (output) {
            read_recorded(output, "txt", form, &file);
            read_output(&all, bytes_of(file.data, file.size));
        }
        expect_failures(&all, expected);
    }
    buffer_free(&file);
}

static void junit_gives_the_summary_and_not_the_trace(void **state) {
    (void)state;
    expect_junit("<testsuites><testsuite><testcase classname='a' name='passes'/>"
                 "<testcase classname='a' name='b'><failure message='1 &lt; 0'>get(timeout=2)</failure></testcase>"
                 "<testcase name='c'><skipped message='later'/></testcase></testsuite></testsuites>",
                 "[a.b|1 < 0]");
    expect_junit("<testsuite><testcase name='b'><error type='java.net.ConnectException' message='no'/></testcase>"
                 "</testsuite>",
                 "[b|java.net.ConnectException: no]");
    expect_junit("<testcase classname='b' name='b'><failure>Error: 503\n  at timeout.js:1</failure></testcase>",
                 "[b|Error: 503]");
}

static void junit_may_have_another_encoding(void **state) {
    (void)state;
    expect_junit("<?xml version='1.0' encoding='ISO-8859-1'?>\r\n<testcase name='\xf6'><error message='m'/></testcase>",
                 "[ö|m]");
}

static void utf_16_loses_only_what_is_invalid(void **state) {
    static const char raw[] = "\xfe\xff\0a\xd8\x3d\xde\x00\xde\x00\0b\xd8\x3d\0c\xd8\x3d\0";
    char *text = report_text(bytes_of(raw, sizeof raw - 1));
    assert_string_equal(text, "a\U0001F600bc");
    free(text);
}

static void junit_reads_no_other_file(void **state) {
    (void)state;
    expect_junit("<!DOCTYPE a [<!ENTITY e SYSTEM 'Makefile'>]><testcase name='a'><failure>&e;</failure></testcase>",
                 "[a|]");
}

static void a_report_that_is_cut_off_is_refused(void **state) {
    (void)state;
    expect_refusal("<testsuite><testcase name='a'><failure message='m'/></testcase>", "cut off");
    expect_refusal("<testsuite>\n<testcase name='\xf6\xf6\xf6\xf6'/></testsuite>", "line 2");
    expect_refusal("", "empty");
}

static void tap_gives_the_innermost_failures(void **state) {
    (void)state;
    expect_tap("1..3\r\nok 1 a\r\nnot ok 2 - b c\r\n# got 2\r\nnot ok 3 d # ToDo\r\nnot okay\r\n", "[b c|got 2]");
    expect_tap(
        "# Subtest: group\n"
        "    not ok 1 - inner\n      ---\n      error: 'fetch failed'\n      stack: |-\n        timeout\n      ...\n"
        "not ok 1 - group\n  ---\n  error: '1 subtest failed'\n  ...\n"
        "not ok 2 - next\n  ---\n  error: |-\n    Expected:\n    1 !== 2\n  code: 'E'\n  ...\n",
        "[inner|fetch failed][next|Expected: 1 !== 2]");
}

static void tap_counts_a_stream_that_ends_early(void **state) {
    (void)state;
    expect_tap("1..2\nnot ok 1 a\nKilled\n", "[a|]" REST("Killed") "?");
    expect_tap("TAP version 13\nnot ok 1 a\n", "[a|]" REST("") "?");
    expect_tap("1..2\nok 1\n1..1\nnot ok 1 a\n", REST("") "?[a|]");
    expect_tap("1..1\nok 1\nok 1\nnot ok 2 a \\# todo\n1..2\n1..1\nok\n", "[a # todo|]");
}

static void other_output_has_no_failures(void **state) {
    (void)state;
    expect_tap("FAIL src/a.test.js\nFAIL\nFAIL\tpay\n{\"Action\": 1\n--- FAIL: a\n1..x\nok\n", "");
    expect_junit("<testcase name='a'><failure message='Failed'>    get(timeout=2)</failure></testcase>", "[a|Failed]");
}

static void pytest_quotes_no_code(void **state) {
    (void)state;
    expect_recorded("pytest-shop", "pytest-shop",
                    "[test_shop.test_total|assert 1000 == 500]"
                    "[test_shop.test_explained|AssertionError: charged twice assert 1000 == 500]"
                    "[test_shop.test_bare|assert not 1000]"
                    "[test_shop.test_text|AssertionError: assert 'paid twice' == 'paid once' - paid once + paid twice]"
                    "[test_shop.test_pay|" PYTHON_REFUSED "]"
                    "[test_shop.test_pay|failed on teardown with \"RuntimeError: " CORRUPT "\"]"
                    "[test_shop.test_colours|ValueError: charged twice]");
    expect_recorded("pytest-import", "pytest-import", "[test_import|" PYTHON_REFUSED "]");
    expect_recorded("pytest-exit", "pytest-exit", "[test_exit.test_pay|" PYTHON_REFUSED "]" REST(CORRUPT));
}

static void expect_go(const char *suite, const char *expected) {
    static const char *const options[] = {"", "-verbose", "-json"};
    for (size_t i = 0; i < sizeof options / sizeof *options; i++) {
        char *name = xformat("go-%s%s", suite, options[i]);
        expect_recorded(nullptr, name, expected);
        free(name);
    }
}

static void go_gives_the_same_reasons_in_each_form(void **state) {
    (void)state;
    static const char testify[] =
        "[TestWithTimeout|Error: Received unexpected error: connection refused][TestColours|charged twice]";
    expect_go("shop", "[TestPay|connection refused][TestGroup/pay|connection refused]"
                      "[TestOrder|charged twice: got 1000][TestOrder/pay|connection refused][TestSilent|]?"
                      "[TestTwice|connection refused]?[TestTwice|charged twice]?"
                      "[TestParallelA|connection refused][TestParallelB|charged twice]");
    expect_recorded("gotestsum-shop", "gotestsum-shop",
                    "[shop/pay.TestPay|connection refused][shop/pay.TestGroup/pay|connection refused]"
                    "[shop/pay.TestOrder/pay|connection refused][shop/pay.TestOrder|charged twice: got 1000]"
                    "[shop/pay.TestSilent|]?"
                    "[shop/pay.TestTwice|connection refused]?[shop/pay.TestTwice|charged twice]?"
                    "[shop/pay.TestParallelA|connection refused][shop/pay.TestParallelB|charged twice]");
    expect_go("testify", testify);
    expect_recorded(nullptr, "gotestsum-testify", testify);
    expect_recorded("gotestsum-testify", nullptr,
                    "[shop.TestWithTimeout|Error: Received unexpected error: connection refused]"
                    "[shop.TestColours|charged twice]");
}

static void go_counts_each_early_end(void **state) {
    (void)state;
    expect_go("ends", "[the rest of the suite|undefined: timeout]?"
                      "[TestPay|connection refused][the rest of the suite|the ledger is corrupt]?"
                      "[TestPay|connection refused][the rest of the suite|panic: test timed out after 1s]"
                      "[TestPay|connection refused][TestLedger|panic: the ledger is corrupt [recovered]]"
                      "[the rest of the suite|the ledger is corrupt]?");
    expect_recorded("gotestsum-ends", "gotestsum-ends",
                    "[shop/exits.TestPay|connection refused][shop/exits.TestLedger|the ledger is corrupt]?"
                    "[shop/hangs.TestPay|connection refused][shop/hangs.TestLedger|panic: test timed out after 1s]"
                    "[shop/panics.TestPay|connection refused]"
                    "[shop/panics.TestLedger|panic: the ledger is corrupt [recovered]]"
                    "[TestMain|the ledger is corrupt]?[build|undefined: timeout]?");
}

static void node_counts_a_parent_with_its_own_error(void **state) {
    (void)state;
    expect_recorded(nullptr, "node-shop",
                    "[is paid|connection refused][an order|Expected values to be strictly equal: 1000 !== 500]"
                    "[pays #1|connection refused][pays|connection refused][a hook|" CORRUPT "]"
                    "[bare|][colours|charged twice]");
    expect_recorded("node-shop", "node-shop",
                    "[test.is paid|connection refused][test.pays #1|connection refused][test.pays|connection refused]"
                    "[test.bare|][test.colours|charged twice]"
                    "[an order|Expected values to be strictly equal: 1000 !== 500][a hook|" CORRUPT "]");
    expect_recorded(nullptr, "node-late", "[pays|connection refused]" REST("Error: charged twice"));
    expect_recorded("node-late", "node-late", "[test.pays|connection refused]" REST("Error: charged twice"));
    expect_recorded(nullptr, "node-load", "[/shop/load.test.js|Error: connection refused]");
    expect_recorded("node-load", nullptr, "[test./shop/load.test.js|]");
}

static void surefire_counts_each_attempt(void **state) {
    (void)state;
    expect_recorded("surefire", "surefire-exits",
                    "[ShopTest.flaky|java.lang.AssertionError: charged twice]"
                    "[ShopTest.total|java.net.ConnectException: Connection refused]"
                    "[ShopTest.total|java.lang.AssertionError: expected:<500> but was:<1000>]"
                    "[ShopTest.colours|java.lang.AssertionError: charged twice]"
                    "[ShopTest.colours|java.lang.AssertionError: charged twice]"
                    "[ShopTest.bareWithTimeout|java.lang.AssertionError]"
                    "[ShopTest.bareWithTimeout|java.lang.AssertionError]"
                    "[the rest of the suite|The forked VM terminated without properly saying goodbye]");
}

static void bats_quotes_no_code(void **state) {
    (void)state;
    expect_recorded(nullptr, "bats", "[total|][pay|failed with status 7 connection refused][two lines|]");
    expect_recorded("bats", "bats",
                    "[shop.bats.total|][shop.bats.pay|failed with status 7 connection refused][shop.bats.two lines|]");
}

static void perl_counts_an_early_end(void **state) {
    (void)state;
    static const char *const ends[] = {"perl-bail", "perl-dies", "perl-unplanned"};
    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++)
        expect_recorded(nullptr, ends[i], "[pay|got: 'connection refused' expected: '']" REST(CORRUPT) "?");
    expect_recorded(nullptr, "perl-shop",
                    "[pay without a timeout|got: 'connection refused' expected: '']"
                    "[total|got: '1000' expected: '500'][bare|]");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(junit_gives_the_summary_and_not_the_trace),
        cmocka_unit_test(junit_may_have_another_encoding),
        cmocka_unit_test(utf_16_loses_only_what_is_invalid),
        cmocka_unit_test(junit_reads_no_other_file),
        cmocka_unit_test(a_report_that_is_cut_off_is_refused),
        cmocka_unit_test(tap_gives_the_innermost_failures),
        cmocka_unit_test(tap_counts_a_stream_that_ends_early),
        cmocka_unit_test(other_output_has_no_failures),
        cmocka_unit_test(pytest_quotes_no_code),
        cmocka_unit_test(go_gives_the_same_reasons_in_each_form),
        cmocka_unit_test(go_counts_each_early_end),
        cmocka_unit_test(node_counts_a_parent_with_its_own_error),
        cmocka_unit_test(surefire_counts_each_attempt),
        cmocka_unit_test(bats_quotes_no_code),
        cmocka_unit_test(perl_counts_an_early_end),
        cmocka_unit_test(skipped_tests_are_found_in_each_format),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
