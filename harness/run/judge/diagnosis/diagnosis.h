/* Finds where the trouble behind a failed check began; see struct diagnosis. A check judges only the time in which
 * service was owed, or a figure of the whole run. Neither tells a person where to look.
 *
 *   onset.c    when an outage began, and the fault of that moment
 *   misses.c   when the slow or unserved requests were due, and which faults they met */
#pragma once

#include "harness/run/judge/facts.h"

/* Completes the diagnosis of an invalid result, if it can have one, and adds it to the reason. */
void diagnose_failure(const struct facts *f, struct check_result *c);

/* Returns the faults that had an effect, and the surges. The caller frees them. */
struct suspect *suspects_of(const struct facts *f, size_t *count);
/* Returns for how long an ordinary request may be under way: twice the median of the served ones. */
uint64_t under_way_ns(const struct facts *f);

struct trials { /* the requests or intervals that a check judged, in any order; zero-initialize it */
    struct trial {
        uint64_t time_ns, count;
        bool missed;
    } *items;
    size_t count, capacity;
};
void trials_add(struct trials *all, struct trial t);
/* Frees the trials. One of them "meets" a fault that is active within miss_ns from its time. */
struct diagnosis locate_misses(const struct facts *f, enum trouble trouble, uint64_t miss_ns, struct trials *all);
