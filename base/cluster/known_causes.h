/* The field `known` of a target file: causes of failures that do not fail a hunt. docs/reference/hunts.md describes
 * it. */
#pragma once

#include "base/base.h"

#define KNOWN_CAUSES_MAX 64u /* so that a mask can hold the entries that a run has matched */

struct known_cause {
    const char *name; /* such as the address of an issue */
    const char *text; /* the id of the cause, or a part of its detail */
    uint32_t nodes;   /* those of the service that has this entry; 0 for the whole target */
};

struct known_causes {
    struct known_cause *items; /* sorted by name; those of each service follow */
    size_t count;
};

/* Returns the mask of the entries that match a failure. `place` names a crash with line numbers, or is "".
 * `location` has the nodes of the service in which the failure lies, or of those through which it was seen. */
uint64_t known_causes_matching(const struct known_causes *known, const char *id, const char *place, uint32_t location);
