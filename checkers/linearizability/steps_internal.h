/* What the checks of models (linearizable.c) and of step functions (steps.c) share. */
#pragma once

#include "checkers/explanations/explanations.h"
#include "checkers/linearizability/search_internal.h"

/* A cache of a custom model's steps. */
struct step_memo {
    const struct step_model *model;
    uint32_t initial;       /* state */
    struct budget *budget;  /* of the current search */
    uint64_t claimed_bytes; /* claimed for the cache and the model's states */
    struct map64 next;      /* state and class -> state after it, or NONE */
    struct values values;   /* interns each distinct operation as a list of its parts */
    struct map64 classes;   /* by kind, numbered from 0 */
    bool failed;            /* the model returned STEP_FAILED for failed_op */
    uint32_t failed_op;
    struct error error;
};
void steps_begin(struct step_memo *m, struct budget *b); /* b has no claim for the cache yet */
/* Translates an operation into a call whose value is its class of equivalent operations. False if the budget runs
 * out. */
bool steps_encode(struct step_memo *m, const struct history *h, struct call *c);
/* The state after the call; NONE where the model refuses it, or failed, or the budget is spent. */
uint32_t steps_next(struct step_memo *m, const struct history *h, uint32_t state, const struct call *call);
void steps_fail(struct step_memo *m, uint32_t op);
/* Claims memory for the cache, the model's states and this many more values. False if the budget does not allow it. */
bool steps_memo_claim(struct step_memo *m, uint64_t values);

struct undecided { /* the number of undecided objects, and the progress on the first */
    uint32_t count, which, returns, progress;
    enum budget_state state;
};

struct linearizability {
    const struct history *h;
    const struct model *model; /* NULL for a custom model (partition.steps) */
    struct check_result *out;
    struct budget budget;
    struct found_order *order; /* NULL if no order is wanted */
    struct search *search;
    struct groups groups;
    struct values values;
    struct partition partition;
    /* Of parts that are judged for the explanation. */
    struct budget *explaining;
    struct partition part;
    struct values part_values;
    struct counterexample counterexample;
    struct scan_finding found; /* if this has operations, the partition holds only those */
    uint32_t valid_count;
    uint32_t bad_op; /* first operation that the model does not know; NONE */
    const char *bad_why;
    bool verdict_only;
    struct undecided undecided;
};
void linearizability_start(struct linearizability *l, const struct history *h, const struct check_options *o,
                           struct check_result *out);
void linearizability_free(struct linearizability *l);
/* Decides each object. `by` is the history, or a copy with object numbers as keys. Returns false if an object is
 * invalid, memory runs out at the start, or the model fails. */
bool decide_all(struct linearizability *l, const struct history *by);
/* Implements struct judge. The context is a struct linearizability. */
enum verdict judge_part(void *context, const struct history *part, uint64_t limit_ns, uint32_t *violations);
void report_undecided(struct linearizability *l, const char *which, const char *things);
void steps_explain(struct linearizability *l, uint32_t group); /* explains why this group is invalid */

void found_order_add(struct found_order *f, const struct search *s); /* after a valid decision on one object */
