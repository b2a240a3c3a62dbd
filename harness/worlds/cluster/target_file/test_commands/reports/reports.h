/* Finds the failed tests in what test runners write. `allowed_failures` is matched against the messages, so a message
 * has only the reason of a failure. It never has source code, a stack trace, or the name of a file or a test: there, a
 * word such as "timeout" says nothing about what went wrong.
 *   junit.c     reads JUnit XML
 *   output.c    reads TAP, and the lines with which other runners report an early end
 *   go_test.c   reads the output of `go test`, which is also what JUnit files of Go have in each failure
 *   skips.c     finds the tests that skipped themselves, in TAP and the output of Go
 *   messages.c  removes colours and quoted code */
#pragma once

#include "base/base.h"

#define FAILURE_MESSAGE_BYTES_MAX 1000
#define REST_OF_SUITE "the rest of the suite" /* the test that fails if a suite ends early */

struct failed_test {
    char *test, *message; /* each is one printable line, and may be empty */
    bool may_be_log;      /* the message has what the test printed, which need not be the reason */
    bool is_entry;        /* it is one of several entries in the log of the test */
};

struct skipped_tests {
    struct buffer names; /* each is printable, and ends with a newline */
    uint32_t passed;     /* the number of the other tests */
};

struct failed_tests { /* zero-initialize it */
    struct failed_test *list;
    size_t count, capacity;
    struct skipped_tests *skipped; /* optional: failed_tests_read_junit adds to it */
};

/* Returns the text without colours, with only tabs and newlines as control characters. It converts UTF-16 to UTF-8.
 * The caller frees the result. */
char *report_text(struct bytes raw);
char *as_one_line(char *text, size_t bytes_max); /* frees the text, and returns it with single spaces */

[[nodiscard]] int failed_tests_read_junit(struct failed_tests *all, struct bytes xml, struct error *e);
/* Takes a result of report_text. Skips the tests that `all` already has, since a runner may write both forms. */
void failed_tests_read_output(struct failed_tests *all, const char *output);
void failed_tests_free(struct failed_tests *all);
void skipped_tests_read_output(struct skipped_tests *all, const char *output); /* takes a result of report_text */
