/* The field `tests` of a target file or a service. docs/reference/applications.md describes it. */
#pragma once

#include "base/base.h"

enum test_kind {
    TEST_SUITE, /* an ordinary test suite; the name of each other kind is also a prefix of file names */
    TEST_FIRST,
    TEST_PARALLEL,
    TEST_SERIAL,
    TEST_SINGLETON,
    TEST_ANYTIME,
    TEST_EVENTUALLY,
    TEST_FINALLY,
    TEST_KINDS
};
extern const char *const test_kind_names[TEST_KINDS + 1]; /* ends with NULL */

struct listed_test {
    const char **argv; /* ends with NULL */
    const char *name;  /* NULL if the file gives none */
    enum test_kind kind;
    bool tolerates_faults;
};

struct tests_field { /* zeroed if there is no such field */
    bool is_given, is_false;
    const char *folder; /* as the file gives it, or NULL */
    struct listed_test *commands;
    size_t commands_count;
    const char **env;    /* NAME=value, ..., NULL; may be NULL */
    const char *reports; /* a shell pattern for the commands' JUnit files, or NULL */
    uint64_t timeout_ns; /* 0: the default */
    enum { SIGNAL_UNSTATED, SIGNAL_NONE, SIGNAL_REQUIRED } setup_signal;
};

struct third_party_target;
const struct tests_field *third_party_tests(const struct third_party_target *t);
/* Returns NULL if the file has no `allowed_failures`. Otherwise, the list ends with NULL. */
const char **third_party_allowed_failures(const struct third_party_target *t);
/* Whether the file and its services list a suite, and no other command that runs during the faults. */
bool third_party_has_only_suites(const struct third_party_target *t);
/* Whether the file or one of its services declares tests, or has no operations: only a run looks into images. */
bool third_party_prefers_tests(const struct third_party_target *t);
