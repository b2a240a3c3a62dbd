/* The settings of the workload `tests`, and what a world observes of the commands. docs/reference/applications.md has
 * the rules. */
#pragma once

#include "base/base.h"

#define TESTS_LOG_FILE "tests.log" /* in the run directory */

struct tests_config {
    bool enabled;
    char template[64]; /* "": the seed chooses one */
    uint64_t pause_ns; /* the mean time between two rounds of commands */
    bool is_sparse;    /* a suite runs only when a fault begins, and one pass after the faults is enough */
};

enum test_phase : uint8_t { TESTS_BEFORE, TESTS_MAIN, TESTS_AFTER }; /* the first one ends at time 0 */
enum test_end : uint8_t { TEST_EXITED, TEST_KILLED, TEST_TIMED_OUT, TEST_NOT_STARTED };

struct test_execution { /* one execution of a command; its texts are interned, or NO_STRING */
    uint32_t name;
    uint32_t op;               /* its operation in the history; UINT32_MAX in TESTS_BEFORE */
    uint64_t start_ns, end_ns; /* in TESTS_BEFORE, they count from the first start of this command */
    uint8_t node;              /* NODE_NONE: beside the clients */
    enum test_phase phase;     /* at its start */
    enum test_end end;
    uint8_t status; /* of an exit; 128 + N after signal N */
    bool tolerates_faults;
    bool is_driver;        /* or a suite */
    bool is_final_check;   /* a `finally` or an `eventually` */
    bool has_assertions;   /* it has evaluated one */
    uint32_t broken;       /* describes the first assertion that it broke */
    uint32_t summary_size; /* the bytes of that text before the assertion's details */
    uint32_t unreadable;   /* describes the first assertion that harrow could not read */
    uint32_t output;       /* the end of its output, unless all went well; or why it did not start */
    const char *skipped;   /* if it passed: a test that it skipped, but did not skip before the faults; or NULL */
};

enum test_failure_kind : uint8_t {
    TEST_HAS_REASON,
    TEST_MAY_LACK_REASON,  /* the message may be the same for any failure, as a command's last line often is */
    TEST_LOG_ENTRY,        /* one of several lines that the test logged; any of them may be the reason */
    TEST_REPORT_UNREADABLE /* stands for the failures in a report; the message says why harrow cannot read it */
};

struct test_failure {   /* a failed attempt of a test; its texts are interned */
    uint32_t execution; /* its index */
    uint32_t test;      /* NO_STRING if the command names no tests */
    uint32_t message;
    enum test_failure_kind kind;
};

struct test_events {
    struct test_execution *list; /* in the order of their ends; the world owns it */
    size_t count;
    struct test_failure *failures; /* by execution; the world owns it */
    size_t failures_count;
    const char **allowed; /* the target's `allowed_failures`, if has_allowed */
    size_t allowed_count;
    bool has_allowed, is_compose;
    bool is_off;          /* the target has `tests = false` */
    const char *template; /* NULL unless the commands are in templates; the history owns it */
    const char **names;   /* of the commands that any seed could use; the world owns them */
    size_t names_count;
    uint64_t start_limit_ns;  /* for so long, a command may fail in TESTS_BEFORE */
    uint32_t commands;        /* how many this run could use */
    uint32_t finally_skipped; /* because harrow had killed a driver */
    bool failed_before;       /* TESTS_BEFORE did not succeed, so the run ends at time 0 */
    bool finished;            /* TESTS_AFTER is complete */
};

static inline bool test_passed(const struct test_execution *x) {
    return x->end == TEST_EXITED && x->status == 0;
}
