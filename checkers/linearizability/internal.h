/* A history is linearizable if its operations have a linearization: an order that the model allows, and in which A
 * comes before B whenever A returned before B was invoked.
 *
 * partition.c groups the operations by key, order.c orders their events, and model.c translates each into a `call`.
 * linearizable.c gives each partition to these deciders in turn:
 * - register.c decides registers with unique values in linear time.
 * - register_sources.c uses real time to make repeated values unique.
 * - list_versions.c turns a list into a register.
 * - search.c decides everything else, and can take exponential time.
 * If the history is invalid, narrow_violation.c narrows it down to a few calls, explanations/minimal.c leaves out what
 * is not needed, and explain_violation.c describes the rest.
 *
 * In the examples of this directory, write 1 [0,5] was invoked at time 0 and returned at time 5, and write 1 [0,?] has
 * an unknown outcome. The arguments use these terms:
 * - A required call ("ok" in names) returned a result. Every linearization contains it.
 * - An optional call has an unknown outcome. It may take effect at any time after its invocation, or never.
 * - An observer of a value is legal only if the state has that value: a read, or a cas that expects it.
 * - A blind write is a write or delete. It is legal in every state, and erases that state.
 * - A setter, or supplier, of a value is a blind write or cas that leaves this value (EFFECT_SET).
 * - A register key (`sets_only`) is changed only by setters.
 * - A growing key (`grows`) never returns to an earlier state. It has only appends, only additions to a set, or only
 *   positive increments whose sum cannot overflow.
 *
 * tests/checkers/test_linearizable.c and test_register.c compare the verdicts on small random histories with those of
 * the brute-force search in tests/checkers/check_histories.c. */
#pragma once

#include "checkers/explanations/explanations.h"

/* Every model's operation is a guard and an effect: it is legal where the state equals the guard (or always), and then
 * does one thing to the state. A read is all guard, a write all effect, a cas both. */
#define GUARD_ANY 0x7fffffffu

struct call {
    uint32_t op;       /* in the history */
    uint32_t guard;    /* value id or GUARD_ANY */
    uint32_t value;    /* value id: the argument of the effect */
    uint32_t invoked;  /* positions in the partition's order of events */
    uint32_t returned; /* NONE when optional */
    enum operation_effect effect;
    uint8_t f;     /* the function; used only for effects other than NONE and SET */
    bool optional; /* info or pending: may take effect at any time after its invocation, or never */
};

/* A built-in model. model_encode translates an operation into the guard, value and effect of a call. */
struct model {
    const char *name;
    uint32_t functions; /* bit f: knows the built-in function f */
    struct value nil;   /* what a missing key holds, and what NIL means as a result */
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
/* Returns whether all that could have set the value ended before the position. What began after `seen` is left out. */
bool set_only_before(const struct partition *p, uint32_t value, uint32_t position, uint32_t seen);
/* lost_write.c. `stale` has seen an old value, although `missed` had set or seen a newer one. */
bool write_is_lost(const struct partition *p, const struct call *missed, const struct call *stale);
/* Fills detail and explanation of an invalid result. */
void counterexample_explain(const struct counterexample *ce, const struct partition *p, const struct model *m,
                            struct check_result *out);

/* The state of the decider for registers (register.c). */
enum violation {
    VIOLATION_NONE,
    VIOLATION_UNWRITTEN, /* a value that is never set, or set too late */
    VIOLATION_FORK,      /* two cas from one version */
    VIOLATION_CYCLE,     /* versions that exist only because of one another */
    VIOLATION_LATE,      /* a read of a version that had been replaced when it began */
    VIOLATION_CROSSING,  /* two chains, each of which was there before the other was gone */
};
struct registers {
    const struct partition *p;
    struct version *versions; /* by value id */
    struct chain *chains;     /* in order of returned_min */
    uint64_t *late;           /* a bit per call: it will be a VIOLATION_LATE when it returns */
    uint32_t versions_capacity, chains_capacity, late_capacity;
    uint32_t chains_count;
    bool cas; /* the partition has a cas */
    uint32_t now;
    enum decision decision;
    enum violation violation;
};
void registers_free(struct registers *r);

/* Among the returned calls that fix the state, the two with different values that were invoked last. */
struct newest {
    uint32_t value[2], invoked[2]; /* positions plus 2; 0: none */
};
void newest_add(struct newest *n, uint32_t value, uint32_t invoked);

/* The configurations that the search has visited (search_cache.c). Each consists of the first open return, the state, a
 * bit for each open required call, and a count for each class of optional calls. The number of words depends only on
 * the first open return. assign_slots in search_setup.c explains why this encoding is exact. */
struct cache {
    uint64_t *store; /* entries one after the other: first and state; the next of its group; the bits */
    size_t size, capacity;
    uint32_t *table;  /* by all of an entry: offsets into store, open addressing; 0 is free */
    uint32_t *groups; /* by all but the bits of optional calls: the youngest entry of each group */
    size_t table_capacity, count;
    uint32_t ok_words;          /* words of bits of ok calls */
    const uint32_t *words_at;   /* by first return: words of bits in all */
    const uint64_t *field_tops; /* by word: the highest bit of each field, which no count reaches */
};
enum cache_answer { CACHE_NEW, CACHE_KNOWN, CACHE_FULL };
/* Empties the cache. Keeps its memory, unless that is far more than this number of calls needs. */
void cache_start(struct cache *k, uint32_t calls, uint32_t ok_words, const uint32_t *words_at,
                 const uint64_t *field_tops);
void cache_free(struct cache *k);
uint64_t cache_bytes(const struct cache *k);
enum cache_answer cache_insert(struct cache *k, uint32_t first, uint32_t state, const uint64_t *bits, struct budget *b);

struct undo {
    uint32_t call, state, first; /* the placed call, and the values of `state` and `first` before it */
};
struct frame { /* a configuration on the path; its untried choices run from `next` to the next frame's `begin` */
    uint32_t undo_count, begin, next;
};

struct search {
    struct registers registers; /* for register_decide, which runs before the search */

    struct partition *p;
    struct budget *budget;
    struct arena arena; /* of everything sized by the partition */

    uint32_t *next, *prev; /* calls not yet linearized: ok ones and optional ones, each in order of invocation */
    uint32_t head_ok, head_optional;
    uint8_t *placed;
    uint32_t *slot;       /* by call: its bit, or the lowest of its class's field */
    uint64_t *bits;       /* of linearized calls that have not returned before `first` */
    uint32_t *words_at;   /* by return: words of bits in use, of which ok_words for ok calls */
    uint64_t *field_tops; /* by word */
    uint32_t ok_words;
    uint32_t first, first_max; /* the first return that is still open; the most returns that were ordered */
    uint32_t first_stuck;      /* first_max at the previous move; `moves` counts the moves since it grew */
    uint64_t moves;
    uint32_t state; /* value id */

    /* Counts of unplaced calls, by value id: its required observers, all its observers, and its setters. Ids from
     * `tracked` on are states that the search itself computed, which no call observes. */
    uint32_t tracked;
    uint32_t *need_ok, *need_any, *supply;
    uint32_t *appenders;                 /* calls that put the value at the end of a list */
    uint32_t on_numbers, on_lists;       /* calls that change a number, or a list elsewhere than at its end */
    uint32_t observers;                  /* sum of need_ok */
    uint32_t optional_guards;            /* optional calls with a guard, in all */
    uint32_t *suppliers, *next_supplier; /* optional sets by value, in order of invocation */
    uint8_t *on_chain;
    /* If the state only grows: the sums that ok calls must see, in order, each with the last invocation among them. */
    struct ranked_index *sums_read;
    uint32_t sums_read_count;

    /* A stamp that equals `epoch` marks an entry of the current scan, so no scan has to clear the arrays. */
    uint64_t epoch, *value_stamp, *class_stamp;
    uint32_t *pending; /* by value: its ready reads */
    struct map64 classes;
    uint32_t *class_of, *class_choice, classes_count;
    uint32_t *class_state, offered_from; /* for custom models: by class, the state that follows `offered_from` */

    struct undo *undo;
    struct frame *frames;
    uint32_t *choices;
    uint32_t undo_count, undo_capacity, frames_count, frames_capacity, choices_count, choices_capacity;
    struct cache cache;
};

void search_set_up(struct search *s, struct partition *p); /* with no call placed */

/* Adds `change` to each count of unplaced calls that includes this call. */
static inline void search_count_call(struct search *s, const struct call *call, uint32_t change) {
    if (call->guard != GUARD_ANY) {
        s->need_any[call->guard] += change;
        if (!call->optional) {
            s->need_ok[call->guard] += change;
            s->observers += change;
        }
    }
    if (call->effect == EFFECT_SET) s->supply[call->value] += change;
    if (call->effect & EFFECT_AT_END)
        s->appenders[call->value] += change;
    else if (call->effect & EFFECT_ON_LIST)
        s->on_lists += change;
    if (call->effect & EFFECT_ON_NUMBER) s->on_numbers += change;
}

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
