/* How the linearizability check decides a history: partition.c groups the operations by key, order.c orders their
 * events, and model.c translates each into a `call`. linearizable.c gives each partition to a list of deciders;
 * register.c is linear, and search.c comes last. If the history is invalid, narrow_violation.c narrows it down to a few
 * calls, explanations/minimal.c leaves out what is not needed, and explain_violation.c describes the rest. */
#pragma once

#include "checkers/internal.h"

/* Every model's operation is a guard and an effect: it is legal where the state equals the guard (or always), and then
 * does one thing to the state. A read is all guard, a write all effect, a cas both. */
#define GUARD_ANY 0x7fffffffu

struct call {
    uint32_t op;       /* in the history */
    uint32_t guard;    /* value id or GUARD_ANY */
    uint32_t value;    /* value id: the argument of the effect */
    uint32_t invoked;  /* positions in the partition's order of events */
    uint32_t returned; /* NONE when optional */
    uint8_t effect;    /* of enum operation_effect */
    uint8_t f;         /* the function; used only for effects other than NONE and SET */
    bool optional;     /* info or pending: may take effect at any time after its invocation, or never */
};

/* A built-in model. model_encode translates an operation into the guard, value and effect of a call. */
struct model {
    const char *name;
    uint32_t functions; /* bit f: knows the built-in function f */
    struct value nil;   /* what a missing key holds, and what NIL means as a result */
    bool never_nil;     /* a result of NIL means that the client did not record what it read */
};
/* Returns false if the model does not know the operation; *why then says what is wrong with it. */
bool model_encode(const struct model *m, const struct history *h, uint32_t op, struct values *values, struct call *c,
                  const char **why);
/* Returns the state after the call's effect, or NONE for a type error. May intern a new value. */
uint32_t call_apply(const struct call *c, struct values *values, uint32_t state);
/* Returns a copy of the named model with this initial value. NIL keeps the model's default. */
struct model model_with_initial(const char *name, struct value initial);

/* The calls of one key, in order of invocation, without failed operations and reads of unknown result. */
struct partition {
    const struct history *h;
    uint32_t key; /* intern id or NO_STRING */
    struct call *calls;
    uint32_t count, capacity;
    uint32_t *returns; /* calls that are not optional, in order of return */
    uint32_t returns_count;
    struct values *values;   /* shared by a partition and its subsets */
    struct step_memo *steps; /* for a custom model; NULL for a built-in one */
    uint32_t initial;        /* value id */
    bool sets_only;          /* every change has EFFECT_SET */
    bool grows;              /* the state never comes back to a value that it left, and every order is possible */
    bool appends;            /* every change has EFFECT_AT_END */
};

/* The most memory that partition_make needs. */
#define PARTITION_BYTES_PER_OP (uint64_t)(sizeof(struct call) + sizeof(struct value_entry) + 6 * sizeof(uint32_t))
/* Fills p from the operations of one key; values that are already interned keep their ids. Returns false with *bad_op
 * and *why for an operation that the model does not know, or with *why NULL if the budget runs out. m is not used if
 * p->steps is set. */
bool partition_make(struct partition *p, const struct model *m, const struct history *h, uint32_t key,
                    const uint32_t *ops, uint32_t count, struct budget *b, uint32_t *bad_op, const char **why);
void partition_copy(const struct partition *p, struct partition *into);
/* These copy some calls into `into`, which is zeroed or reused, and shares p's values. partition_part copies those
 * selected by `keep`, and makes calls optional that have not returned by position `now`; its `into` may be p. */
enum { LEAVE_OUT, KEEP, KEEP_BLIND /* its guard does not count */ };
void partition_part(const struct partition *p, const uint8_t *keep, uint32_t now, struct partition *into);
/* Copies the calls up to a return. Calls that are open at that point become optional. */
void partition_prefix(const struct partition *p, uint32_t returns_count, struct partition *into);
/* Copies all calls, and turns call c into a read of the value. */
void partition_read_instead(const struct partition *p, uint32_t c, uint32_t value, struct partition *into);
/* Drops calls that no observation needs. Only deciders that benefit call this. */
void partition_drop_unobserved(struct partition *p);
void partition_free(struct partition *p);
uint64_t partition_bytes(const struct partition *p);

/* Memory that deciders keep from one partition to the next. */
struct search;
struct search *search_new(void);
void search_free(struct search *s);
/* Registers whose observed values are set once each: linear. UNDECIDED where they are not, or the budget is spent. */
enum decision register_decide(struct search *s, struct partition *p, struct budget *b);
/* For registers with repeated values. INVALID if an observed value had certainly been replaced. Otherwise it uses real
 * time to distinguish writes of the same value, and decides the result. */
enum decision register_sources_decide(struct search *search, struct partition *p, struct budget *b);
/* For lists whose elements are appended once each. Reads show the order, so appends become compare-and-sets for the
 * deciders of registers. */
enum decision lists_decide(struct search *s, struct partition *p, struct budget *b);
/* The general case: Wing and Gong (1993), Lowe (2017). UNDECIDED means that the budget is spent. */
enum decision search_decide(struct search *s, struct partition *p, struct budget *b);

/* Asks each decider in turn. */
enum decision partition_decide(struct search *s, struct partition *p, struct budget *b);

struct counterexample {
    struct partition least; /* a subset that proves the whole invalid; `last` cannot be placed */
    uint32_t last;          /* index into least.calls: the last to return */
    uint32_t stuck;         /* the operation whose return ends the shortest prefix that is not linearizable */
    bool prefix_exact;      /* the budget sufficed to find it */
    uint32_t *could_be;     /* value ids that the state could have had for `last`; only if could_be_known */
    uint32_t could_be_count;
    bool could_be_known;
};
void counterexample_find(struct counterexample *ce, struct search *s, const struct partition *p, struct budget *b);
/* Puts the counterexample's operations into the result, with the writer of the value that the last one observed. */
void counterexample_name(const struct counterexample *ce, const struct partition *p, struct check_result *out);
/* Rebuilds the counterexample from the result's operations in `shown`, where a cas may have become a write, and finds
 * the values that the last one could have observed. */
void counterexample_describe(struct counterexample *ce, struct search *s, const struct partition *p,
                             const struct history *shown, const struct check_result *out, struct budget *b);
void counterexample_free(struct counterexample *ce);
/* Fills detail and explanation of an invalid result. */
void counterexample_explain(const struct counterexample *ce, const struct partition *p, const struct model *m,
                            struct check_result *out);
