/* What the checks of patterns share: the loop over the keys, and the result. */
#pragma once

#include "checkers/key_check.h"
#include "checkers/transactions/patterns.h"

struct pattern_kind;
struct pattern {        /* a check under way */
    struct key_check k; /* first */
    const struct pattern_kind *kind;
    uint32_t key;
    uint64_t judged;   /* units that could have shown what the check looks for */
    uint32_t unfit_op; /* that k.unknown is about, or NONE */
    uint64_t unread_count;
    struct buffer unread; /* as of unread_note */
};

struct pattern_kind {
    const char *name;
    const char *functions[4]; /* that it knows; NULL past the last */
    /* Looks at the operations of one key, in order of invocation, and calls pattern_wrong at most once. */
    void (*judge)(struct pattern *p, const uint32_t *ops, uint32_t count);
    const char *holds, *unit; /* what a valid verdict says, and what was counted in `judged` */
    const char *evidence;     /* the same in full, for result_judged */
};
void pattern_check(const struct pattern_kind *kind, const struct history *h, const struct check_options *o,
                   struct check_result *out);

/* Reports a violation on the current key. Returns its line, for the caller to finish. */
struct buffer *pattern_wrong(struct pattern *p, const uint32_t *ops, uint32_t count);
/* Reports a malformed operation. `does` completes the sentence "operation 5 ...", as in "returned no list". */
void pattern_unfit(struct pattern *p, uint32_t op, const char *does);

/* Returns false once a violation is found or the budget is spent. */
static inline bool pattern_continues(struct pattern *p) {
    return !p->k.finding.line.size && !budget_spent(&p->k.budget);
}
