/* What the checks of queues, locks and the like share. The driver (key_check.c) maps operations to roles, visits the
 * keys until one is invalid, and builds the result. answers.c interprets results such as `false` or "empty", which
 * clients copy from their library. */
#pragma once

#include "checkers/elements.h"
#include "checkers/explanations/explanations.h"

#define FUNCTIONS_MAX (OP_CUSTOM + 256u)
#define ROLE_NONE 0u
/* roles[f] is 1 + the index of the name among `names`, which are separated by spaces, or ROLE_NONE. */
void roles_find(const struct history *h, const char *names, uint8_t roles[FUNCTIONS_MAX]);
/* Returns false, and sets the result, if an operation that did not fail has no role, or if none succeeded. */
bool roles_cover(const struct history *h, const uint8_t roles[FUNCTIONS_MAX], struct check_result *out);

struct finding { /* a violation and its evidence; zero-initialise */
    struct buffer line;
    uint32_t *ops;
    uint32_t ops_count, ops_capacity;
    size_t noun_end;     /* in the line: where finding_name makes its noun plural */
    uint32_t violations; /* as in check_result */
    enum cause_kind cause;
    uint64_t lost; /* how many lost elements the line counts; key_check_all adds those of the other keys */
};
/* Replaces the finding. Returns its line, for the caller to write. */
struct buffer *finding_start(struct finding *f, uint32_t violations, enum cause_kind cause, const uint32_t *ops,
                             size_t count);
void finding_op(struct finding *f, uint32_t op); /* ignores NONE */
void finding_free(struct finding *f);
/* Adds the nth element to a list in the line, such as `lost: elements 1, 2`. Returns false if the list is full. */
bool finding_name(struct finding *f, const struct history *h, struct value element, uint64_t nth, const char *what);
/* Prepends the key to the line. Unless `noun` is NULL, it replaces the word "key". */
void finding_name_key(struct finding *f, const struct history *h, uint32_t key, const char *noun);
/* Sets an invalid result, with the line, a table of the operations, and their lanes. */
void finding_report(struct finding *f, const struct history *h, struct check_result *out);

struct key_check { /* a check with more state embeds this as its first member */
    const struct history *h;
    uint8_t roles[FUNCTIONS_MAX];
    struct budget budget;
    struct memory memory;   /* freed after each key */
    struct finding finding; /* of the first invalid key */
    struct buffer unknown;  /* why the verdict is unknown; empty if it is not */
    struct phrase untested; /* why a key was not tested; empty if all were */
    bool verdict_only;      /* as in check_options */
    uint32_t unfit_op;      /* the operation that `unknown` blames, or NONE */
    const char *key_noun;   /* what a finding calls a key, such as "lease"; may be NULL */
    uint32_t key, keys;     /* the key that is being judged, and the number of keys */
    uint64_t judged;        /* the check's own count of its evidence */
    uint64_t unread_count;  /* acknowledged changes that no read followed */
    struct phrase unread;   /* for result_set_read */
};
/* These say why the verdict is unknown. Only the first reason is kept. key_unknown adds the current key. `does`
 * completes the sentence "operation 5 ...", as in "returned no list". */
void key_unknown(struct key_check *k, const char *format, ...) PRINTF_LIKE(2, 3);
void key_unfit(struct key_check *k, uint32_t op, const char *does);
/* Like key_unknown, if the history just did not test the key. Any other unknown reason takes precedence. */
void key_untested(struct key_check *k, const char *format, ...) PRINTF_LIKE(2, 3);
/* Records that no read followed some changes (`what`: "adds", ...) of the current key. */
void key_unread(struct key_check *k, uint64_t count, const char *what);
/* Returns false once a violation is found or the budget is spent. */
static inline bool key_continues(struct key_check *k) {
    return !k->finding.line.size && !budget_spent(&k->budget);
}
/* Returns false, and sets the result, if the history is malformed or has functions other than `names` (NULL allows
 * all). */
bool key_check_start(struct key_check *k, const char *name, const char *names, const struct history *h,
                     const struct check_options *o, struct check_result *out);
/* Calls `judge` for each key until one is invalid, and starts its finding with the key. Then sets the result and frees
 * k. Returns true if all keys are valid; the caller must then set the valid result, which counts the successful
 * operations unless it counts others. */
bool key_check_all(struct key_check *k, void (*judge)(struct key_check *k, const uint32_t *ops, uint32_t count),
                   struct check_result *out);
/* The last step of key_check_all, for a check that does not visit the keys one by one. */
bool key_check_end(struct key_check *k, struct check_result *out);

/* Like check_with_evidence, but an operation that returned `false` counts as failed. If a result is ambiguous, the
 * verdict is invalid only if it is invalid with either meaning. */
void check_answered(const struct history *h, const struct evidence *e, const struct check_options *o,
                    struct check_result *out);

/* Corrects `status` from the results: an ok operation that returned `false` failed. Returns the first operation with an
 * ambiguous result, or NONE. With `doubt`, such operations become info. */
uint32_t answers_to_statuses(const struct history *h, uint8_t *status, bool doubt);
