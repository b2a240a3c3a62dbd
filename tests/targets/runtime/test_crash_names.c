/* A crash is named after the place where it began, and has the same name at any time and on any node. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <glob.h>
#include <stdlib.h>

#include "base/causes.h"
#include "base/file.h"
#include "history/logs.h"
#include "targets/runtime/observation/crash_names.h"
#include "targets/runtime/target_file.h"

#define REPORTS "tests/harness/worlds/cluster/servers/reports/*.txt" /* the first line of each has its cause */
#define PYTHON(file, source) "Traceback (most recent call last):\n  File \"" file "\", line 1, in f\n    " source "\n"
#define WHILE_HANDLING "\nDuring handling of the above exception, another exception occurred:\n\n"
#define THREAD "Exception in thread Thread-1:\n"
#define HANDLER "Exception occurred during processing of request from ('10.0.0.2', 4)\n"
#define RUST(file) "thread 'a' (7) panicked at " file ":1:2:\n"

static struct crash_names *names;

/* Finds the first or the last failure and the last line, as the supervisor of a node does. */
static struct crash_name name_of(const char *log, bool is_exit) {
    struct log_matcher *matcher = log_matcher_new(nullptr, &(struct error){""});
    char last_line[144] = "no message";
    struct exit_evidence x = {bytes_str(log), .last_line = last_line};
    for (size_t size; *log; log += size + (log[size] != 0)) {
        uint64_t matches;
        size = strcspn(log, "\n");
        assert_int_equal(log_matcher_match(matcher, bytes_of(log, size), &matches, &(struct error){""}), 0);
        if (matches && (is_exit || !x.failure.size)) x.failure = bytes_str(log);
        if (size && *log != ' ' && *log != '\t') snprintf(last_line, sizeof last_line, "%.*s", (int)size, log);
    }
    log_matcher_free(matcher);
    assert_true(is_exit || x.failure.size);
    return is_exit ? crash_name_exit(names, &x) : crash_name_failure(names, x.failure);
}

static void each_recorded_report_has_its_cause(void **state) {
    glob_t files;
    assert_int_equal(glob(REPORTS, 0, nullptr, &files), 0);
    for (size_t i = 0; i < files.gl_pathc; i++) {
        char *text = file_read_text(files.gl_pathv[i]), *log = text;
        assert_non_null(text);
        const char *expected = strsep(&log, "\n");
        char *cause = without_positions(name_of(log, *expected == 'e').cause, true);
        assert_string_equal(cause, strstr(strstr(expected, ": ") + 2, ": ") + 2);
        free(cause);
        free(text);
    }
    globfree(&files);
}

static void prefixes_and_dates_are_no_part_of_a_cause(void **state) {
    static const char *const lines[] = {
        "cannot open log 7",
        "1:M 09 Jan 2027 12:00:00.000 # cannot open log 7",
        "31:S 10 Feb 2027 01:00:00.000 # cannot open log 8",
        "2027-01-09 12:00:00.000 UTC [12] FATAL:  cannot open log 7",
        "Sat Jan  9 12:00:00 CET 2027 cannot open log 7",
        "Jan 09, 2027 1:02:03 PM cannot open log 7",
        "May  9 12:00:00 web-a app[12]: cannot open log 7",
        "F0109 12:00:00.000 12 file.cc:12] cannot open log 7",
        "2027-01-09 12:00:00,1 [myid:1] - ERROR [worker-east] - cannot open log 7",
        "time=\"2027-01-09T12:00:00Z\" level=fatal msg=\"cannot open log 7\" node=east",
        "cannot open log (Sat, 09 Jan 2027 12:00:00 GMT)",
        ("2027-01-09 12:00:00 [a prefix may be so long that the last line of an exit, which has only 143 bytes, ends "
         "in "
         "the middle of the message] cannot open log 7"),
    };
    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++)
        assert_string_equal(name_of(lines[i], true).cause, "cannot open log");
    assert_string_equal(name_of("May not open 3 logs", true).cause, "May not open logs");
    assert_string_equal(name_of("[no log]", true).cause, "no log");
}

static void a_rust_panic_outlasts_its_report(void **state) {
    const char *unwound = RUST("log.rs") "no entry\nnote: run with `RUST_BACKTRACE=1` to display a backtrace\n";
    struct exit_evidence x = {bytes_str(unwound), .last_line = "note: run with"};
    assert_string_equal(crash_name_exit(names, &x).cause, "log.rs:1: panic no entry");

    x = (struct exit_evidence){bytes_str(RUST("log.rs") "no entry\nserving\nno disk\n"), .last_line = "no disk"};
    assert_string_equal(crash_name_exit(names, &x).cause, "no disk");
    const char *joined = RUST("log.rs") "no entry\n" RUST("main.rs") "an `Err` value: JoinError::Panic(Id(3), ...)\n";
    assert_string_equal(name_of(joined, true).cause, "log.rs:1: panic no entry");
    assert_string_equal(name_of(RUST("log.rs") "no entry\n" RUST("vote.rs") "no term\n", true).cause,
                        "vote.rs:1: panic no term");
}

static void node_js_needs_no_failure_to_have_a_report(void **state) {
    struct crash_name name = name_of("TypeError: x\n    at f (/a.js:1:2)\n\nNode.js v26.1.0\nnpm error code 1\n", true);
    assert_string_equal(name.cause, "a.js:1 in f: TypeError");
    assert_true(name.is_runtime_error);
    assert_string_equal(name_of("Node.js v26.1.0\n", true).headline, "uncaught exception");
    assert_string_equal(name_of("Node.js v26.1.0\nno port\n", true).headline, "");
}

static void only_a_lost_connection_may_end_a_handler(void **state) {
    static const struct {
        const char *log;
        bool is_expected;
    } rows[] = {
        {HANDLER PYTHON("a.py", "f()") "KeyError: 7", false},
        {HANDLER PYTHON("a.py", "f()") "TypeError: x", false},
        {HANDLER PYTHON("a.py", "f()") "RuntimeError: two leaders", false},
        {HANDLER PYTHON("a.py", "f()") "ValueError: no such term", false},
        {HANDLER PYTHON("a.py", "f()") "BrokenPipeError: [Errno 32] Broken pipe", true},
        {HANDLER PYTHON("a.py", "f()") "json.decoder.JSONDecodeError: Expecting value", true},
        {"http: panic serving 10.0.0.2:4: two leaders", false},
        {"http: panic serving 10.0.0.2:4: write tcp 10.0.0.1:80: write: broken pipe", true},
        {THREAD PYTHON("a.py", "f()") "BrokenPipeError\n" WHILE_HANDLING PYTHON("b.py", "raise Gone") "Gone", true},
        {THREAD PYTHON("a.py", "f()") "BrokenPipeError\n" WHILE_HANDLING PYTHON("b.py", "g()") "ValueError", false},
        {THREAD PYTHON("a.py", "f()") "BrokenPipeError\n" WHILE_HANDLING PYTHON("b.py", "raise X") "KeyError", false},
        {THREAD "  + Exception Group " PYTHON(
             "a.py", "f()") "  | ExceptionGroup: two\n  +-+---- 1 ----\n"
                            "    | BrokenPipeError\n    +---- 2 ----\n    | ValueError\n    +--------\n",
         false},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        if (name_of(rows[i].log, false).is_expected != rows[i].is_expected) fail_msg("wrong for %s", rows[i].log);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_recorded_report_has_its_cause),
        cmocka_unit_test(prefixes_and_dates_are_no_part_of_a_cause),
        cmocka_unit_test(a_rust_panic_outlasts_its_report),
        cmocka_unit_test(node_js_needs_no_failure_to_have_a_report),
        cmocka_unit_test(only_a_lost_connection_may_end_a_handler),
    };
    names = crash_names_new(nullptr, log_kind);
    int failed = cmocka_run_group_tests(tests, nullptr, nullptr);
    crash_names_free(names);
    return failed;
}
