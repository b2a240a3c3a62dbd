/* Where the trouble behind a failed liveness or service-level check began, and under which fault. The judge fills this
 * in (harness/run/judge/diagnosis/), and reports show it. It states what coincided, and never changes a verdict.
 *
 * Stored runs have the numbers of these enums. */
#pragma once

#include "history/history.h"

#define SUSPECTS_MAX 3u /* more do not fit into a sentence */

struct suspect {             /* a fault or a surge */
    uint64_t from_ns, to_ns; /* to_ns is UINT64_MAX if it never ended */
    uint32_t fault;          /* its index in the history */
    bool is_surge;
    uint64_t misses; /* those that met it, and no suspect that is listed before it */
};

enum trouble : uint8_t {
    TROUBLE_NONE,
    TROUBLE_OUTAGE,
    /* The following checks judge many requests together, so no single step or moment breaks their limit. */
    TROUBLE_SLOW,     /* a miss is an operation that took longer than miss_ns */
    TROUBLE_UNSERVED, /* a miss is a request that was not served */
    TROUBLE_LOW_RATE, /* a miss is an interval of miss_ns with too few successes */
    TROUBLE_MESSAGES, /* it has no misses, because messages are only counted */
    TROUBLES
};

enum onset : uint8_t { ONSET_CALM, ONSET_AT_START, ONSET_DURING, ONSET_AT_END, ONSET_AFTER_END, ONSETS };

struct diagnosis {
    enum trouble trouble;
    /* An outage lasts from the last success, or from 0 without one. Otherwise this is the period of most misses. */
    uint64_t from_ns, to_ns;
    uint64_t noticed_ns; /* the first sign of it, such as the next request; it began between from_ns and then */
    uint64_t overdue_ns; /* when an outage passed the limit before its longest part did; or 0 */

    enum onset onset; /* when it began, relative to `nearest` */
    struct suspect nearest;
    uint32_t others; /* the faults and surges that were also in effect then */

    uint64_t miss_ns;
    char operation[32];                    /* the kind of the slow operations, or "" for all */
    uint64_t misses, misses_in_period;     /* the first is 0 for an outage */
    uint64_t calm_misses;                  /* they met no fault or surge */
    struct suspect suspects[SUSPECTS_MAX]; /* the best match first; unused ones have no misses */
};

static inline bool is_statistical(const struct diagnosis *d) {
    return d->trouble > TROUBLE_OUTAGE;
}

static inline uint64_t diagnosis_began_ns(const struct diagnosis *d) {
    return d->from_ns || d->misses ? d->from_ns : d->noticed_ns;
}

struct fault_names {
    const struct history *history;
    /* Without this function, a fault is called by its name in the history. */
    const char *(*title)(const struct history *h, const struct fault_record *f, uint32_t nodes);
    uint32_t nodes;
    /* May be NULL. Returns words for misses, such as "the kill of the leader, n4"; or NULL to use the title. */
    const char *(*phrase)(const struct history *h, const struct fault_record *f, uint32_t nodes);
};
/* Appends words such as `with the fault "kill" (5.000 s to 10.000 s)`, which follow "it began". */
void diagnosis_print_onset(const struct diagnosis *d, struct fault_names names, struct buffer *out);
/* Appends a sentence without its full stop, which says where most misses were. There must be some. */
void diagnosis_print_misses(const struct diagnosis *d, struct fault_names names, struct buffer *out);
/* Appends the sentences that follow that one, each on a line of its own. */
void diagnosis_print_details(const struct diagnosis *d, struct fault_names names, struct buffer *out);
