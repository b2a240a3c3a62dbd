/* The known bugs of real systems (known_bugs.def), and how a failed run is recognized as one of them. */
#pragma once

#include "harness/search/search.h"

#define BUG_CAUSES_MAX 5
#define BUGS_MAX 64u /* of one system, so that a set of them is one word */

struct failed_run {
    const struct check_result *check; /* that decided the verdict */
    const struct history *history;
    const struct logs *logs;
};

struct known_bug {
    const char *name, *address;
    bool in_mind;
    bool (*evidence)(const struct failed_run *run);
    const char *causes[BUG_CAUSES_MAX];
    /* A bug from a file (listed_bugs.h) has these in place of the last two. */
    struct symptoms *symptoms;
    const char *setting; /* of the target, which switches the bug on; may be NULL */
};

struct known_system {
    const char *target, *version; /* NULL stands for any version */
    const struct known_bug *bugs; /* the last row has no name */
};
extern const struct known_system known_systems[]; /* the last row has no target */

const struct known_bug *known_bug_of(const struct known_system *system, const struct failed_run *run); /* or NULL */
