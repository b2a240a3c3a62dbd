/* The history of one set, as the checks of sets use it. */
#pragma once

#include "checkers/collections/internal.h"

/* An element. Only the first add that takes effect matters. It does so after the first invocation of an add, and before
 * the first completion. */
struct member {
    uint32_t add;      /* the add that begins first, or NONE */
    uint32_t sure;     /* the ok one that ends first, or NONE */
    uint32_t invoked;  /* positions */
    uint32_t returned; /* NONE if no add succeeded */
};

struct set_read {
    uint32_t op, invoked, returned, size;
    const struct value *elements;
};

struct set_history {
    const struct history *h;
    uint32_t key;
    struct element_table table;
    struct member *members; /* by element */
    struct set_read *reads; /* in order of invocation */
    uint32_t reads_count;
    uint32_t *stamps; /* by element: scratch, all zero at first */
    uint32_t *events; /* by position: the element of a first add, a read with SET_READ, or NONE */
    uint32_t positions;
};
#define SET_READ 0x80000000u

/* Returns an element that the read has twice, or NONE. Sets the stamps of the read's elements. */
uint32_t set_read_duplicate(struct set_history *s, const struct set_read *r, uint32_t stamp);
/* What can be wrong with a set, as bits of violations. */
enum set_violation { SET_NEVER_ADDED = 1, SET_TWICE = 2, SET_LOST = 4, SET_DISORDER = 8 };
/* finding_name, with the operation that added the element. */
void set_name(const struct set_history *s, uint32_t element, uint64_t nth, const char *what, struct finding *f);

/* The state of a check of sets. */
struct set_verdict {
    struct key_check k;
    void (*judge)(struct set_history *, struct budget *, struct set_verdict *);
    struct buffer unread;
    uint64_t adds, reads, recovered, never_read, stale, stale_ns_max;
    uint64_t earlier_reads;   /* that the check ignores */
    uint64_t repeating;       /* reads that have an element twice, if that is allowed */
    struct buffer *latencies; /* if not NULL, gets a uint64_t for each element that stayed: for how long it was stale */
    bool stable, repeats_allowed;
};
void judge_set_full(struct set_history *s, struct budget *b, struct set_verdict *v);
/* Runs v->judge over each key. Returns true if all are valid; otherwise sets the result. */
bool set_judge_keys(struct set_verdict *v, const char *name, const struct history *h, const struct check_options *o,
                    struct check_result *out);
/* Runs `judge` over each key and makes the result. */
void check_sets(const struct history *h, const char *name, const struct check_options *o, struct check_result *out,
                void (*judge)(struct set_history *, struct budget *, struct set_verdict *));
