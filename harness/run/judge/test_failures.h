/* The tests that failed during faults, in groups with the same test and type of exception. Without a type that says
 * what went wrong, the message takes its place. A run and a hunt show them alike. */
#pragma once

#include "harness/run/judge/facts.h"

struct failure_group {
    char *test, *message; /* the second has the words with which all messages of the group begin */
    uint64_t count;       /* of executions, or of a hunt's seeds */
    bool is_allowed;
    bool is_suggested; /* there is no `allowed_failures`, and the message would be a good item */
};

struct failure_groups { /* zero-initialize it */
    struct failure_group *list;
    size_t count, capacity;
    struct map64 indices;
    bool has_list;   /* the target has `allowed_failures` */
    bool is_compose; /* and has its settings in x-harrow */
};

/* Whether the execution is of a suite, and may fail because a fault is active, or has just been. */
bool test_is_disturbed(const struct facts *f, const struct test_execution *x);
/* Returns the first failure of an execution, and sets *end to the one after its last. */
const struct test_failure *failures_of(const struct facts *f, const struct test_execution *x,
                                       const struct test_failure **end);
bool failure_is_allowed(const struct facts *f, const struct test_failure *failure);

struct failure_groups failure_groups_of(const struct facts *f); /* the largest group comes first */
void failure_groups_add(struct failure_groups *all, const char *test, const char *message, uint64_t count,
                        bool is_allowed, bool is_suggested);
void failure_groups_sort(struct failure_groups *all);
/* Appends the groups as lines, and the line that the target file lacks. `unit` names what a group counts. */
void failure_groups_print(const struct failure_groups *all, const char *unit, struct buffer *out);
/* Appends only that line. Returns how many of the printed groups it leaves out. */
size_t failure_groups_suggest(const struct failure_groups *all, struct buffer *out);
void failure_groups_free(struct failure_groups *all);
