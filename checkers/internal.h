/* What all checks share: budgets, results, interned values, and the order of the events of a key. */
#pragma once

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "checkers/checkers.h"
#include "history/lists.h"

#define NONE UINT32_MAX

static inline bool is_ok_read(const struct history *h, uint32_t op) {
    return h->f[op] == OP_READ && h->status[op] == OP_OK;
}

static inline bool has_name(const struct history *h, uint32_t op, const char *name) {
    return strcmp(history_function_name(h, h->f[op]), name) == 0;
}

/* Whether the operation is info or pending. */
static inline bool is_unknown_outcome(const struct history *h, uint32_t op) {
    return h->status[op] != OP_OK && h->status[op] != OP_FAIL;
}

bool has_function(const struct history *h, enum op_function f);
bool uses_function(const struct history *h, const char *names); /* one of these custom functions */
uint32_t word_index(const char *words, const char *word);       /* the words are separated by spaces; NONE if absent */

/* These return a history that shares most of its memory with h. The first has no operations yet, and the caller frees
 * its `columns`. The second has a copy of the statuses, and the caller frees `status`. */
struct history history_view(const struct history *h, uint32_t capacity);
struct history with_own_statuses(const struct history *h);

/* Passes some operations to a function as an array and its length. */
#define OPS(...) (const uint32_t[]){__VA_ARGS__}, sizeof((const uint32_t[]){__VA_ARGS__}) / sizeof(uint32_t)

/* Returns the root of an item in a forest of disjoint sets (Tarjan 1975), and shortens the path to it. */
static inline uint32_t find_root(uint32_t *parent, uint32_t item) {
    while (parent[item] != item) {
        parent[item] = parent[parent[item]];
        item = parent[item];
    }
    return item;
}

enum decision { DECIDED_VALID, DECIDED_INVALID, UNDECIDED };

#define DEADLINE_MS_DEFAULT UINT64_C(60000)
#define MEMORY_BYTES_MAX_DEFAULT (UINT64_C(2) << 30)

enum budget_state { BUDGET_LEFT, BUDGET_TIME_SPENT, BUDGET_MEMORY_SPENT };
struct budget {
    uint64_t start_ns, deadline_ns; /* of the monotonic clock */
    uint64_t memory_bytes, memory_bytes_max;
    uint32_t ticks;
    enum budget_state state; /* never returns to BUDGET_LEFT */
};
struct budget budget_of(const struct check_options *o); /* o may be NULL */
/* Returns a budget that ends limit_ns from now, or with `whole` if that is earlier. */
struct budget budget_share(const struct budget *whole, uint64_t limit_ns);
struct budget budget_part(const struct budget *whole, uint32_t parts); /* an equal part of the remaining time */
/* Returns the budget for explaining an invalid verdict: the remaining time and a little more, at most 10 s. So a check
 * that nearly ran out of time still explains something. */
struct budget budget_to_explain(const struct budget *whole);
/* Returns options for a nested check, with the remaining time and memory as its limits. */
struct check_options budget_left_as_options(const struct budget *b, const struct check_options *o);
uint64_t budget_now_ns(void);            /* the clock that deadlines refer to */
bool budget_spent_now(struct budget *b); /* reads the clock */
/* For inner loops: these read the clock only after this much work (roughly, memory accesses) or this many calls. */
#define BUDGET_WORK_MAX 4096u
#define BUDGET_CALLS_MAX 256u
static inline bool budget_spent_by(struct budget *b, uint32_t work) {
    b->ticks += work < BUDGET_WORK_MAX ? work : BUDGET_WORK_MAX;
    if (b->ticks < BUDGET_WORK_MAX) return b->state != BUDGET_LEFT;
    b->ticks = 0;
    return budget_spent_now(b);
}
static inline bool budget_spent(struct budget *b) {
    return budget_spent_by(b, BUDGET_WORK_MAX / BUDGET_CALLS_MAX);
}
bool budget_claim(struct budget *b, uint64_t bytes); /* claims nothing and returns false if over the cap */
void budget_release(struct budget *b, uint64_t bytes);
/* Raises the claim recorded in *claimed to `bytes`. */
bool budget_claim_up_to(struct budget *b, uint64_t *claimed, uint64_t bytes);
/* Makes room for one more item in an array. False if the budget does not allow it. */
#define BUDGET_ROOM(b, items, count, capacity)                                                                         \
    ((count) < (capacity) || budget_grow((b), (void **)&(items), &(capacity), sizeof *(items)))
bool budget_grow(struct budget *b, void **items, uint32_t *capacity, size_t size);
/* Arrays that are claimed from a budget and freed together. Set only `budget`, which may be NULL. */
struct memory {
    struct budget *budget;
    void **blocks;
    uint32_t count, capacity;
    uint64_t claimed_bytes;
};
bool memory_claim(struct memory *m, uint64_t bytes); /* for memory that is allocated elsewhere */
/* These allocate count + 1 items. If the budget does not allow it, they mark it as spent and return NULL. */
void *memory_take(struct memory *m, uint64_t count, size_t size);               /* not cleared */
void *memory_zeros(struct memory *m, uint64_t count, size_t size);              /* zeroed lazily */
void *memory_nones(struct memory *m, uint64_t count, size_t size);              /* filled with NONE */
uint32_t *memory_indexes(struct memory *m, uint32_t count);                     /* 0, 1, 2, ... */
void memory_free(struct memory *m);                                             /* m can be used again */
void result_set_budget_spent(const struct budget *b, struct check_result *out); /* sets the verdict to unknown */
uint64_t strings_bytes(const struct history *h); /* for searches that intern their states as the strings of a history */

/* Like qsort. Returns false if the budget ran out; the array is then garbage, with some items lost or duplicated. */
bool sort_within(struct budget *b, void *items, uint64_t count, size_t size, int (*order)(const void *, const void *));
struct ranked_index {
    int64_t rank;
    uint32_t index;
};
int order_ranks(const void *a, const void *b); /* compares two ranked_index, first by rank */
/* Sorts indexes. Stable, and fast if they are nearly sorted. Fails like sort_within. */
typedef bool before_function(const void *context, uint32_t a, uint32_t b);
bool sort_numbers(uint32_t *numbers, uint32_t count, before_function *before, const void *context, struct budget *b);
before_function completes_before; /* for operations; the context is their history */

void result_start(struct check_result *out, const char *name);
struct rule_text {
    const char *name; /* as the detail calls the rule */
    enum cause_kind cause;
};
void result_set(struct check_result *out, enum verdict v, const char *format, ...) PRINTF_LIKE(3, 4);
void result_set_valid(struct check_result *out, struct judged evidence, const char *format, ...) PRINTF_LIKE(3, 4);
void result_explain(struct check_result *out, struct buffer *text);             /* takes over the text */
void result_ops(struct check_result *out, const uint32_t *ops, uint32_t count); /* sorted, each once, without NONE */
/* Like result_ops, and makes a table of these operations the explanation. */
void result_show_ops(struct check_result *out, const struct history *h, const uint32_t *ops, uint32_t count);
/* Sets an unknown verdict that is caused by one operation. */
void result_blame(struct check_result *out, uint32_t op, const char *format, ...) PRINTF_LIKE(3, 4);

#define ALL_SUCCESSES "successful operations"
/* Like result_left_out, but adds nothing to the detail: for what has a remark already, or is very common. */
void result_left_out_quietly(struct check_result *out, uint64_t count, const char *what, const char *why);
#define NEVER_READ "acknowledged, but never read"
/* What a check of changes alone judged. Such a history is valid with a remark, although the count is 0. */
extern const char optional_reads[];
struct judged all_successes(const struct history *h);
struct judged all_returns(const struct history *h); /* also a failed cas that saw a value */
/* Returns whether an operation succeeded. If none did, sets a valid result that judged nothing. */
bool history_has_success(const struct history *h, struct check_result *out);
/* For a valid result on registers: leaves out each refused cas that did not report the value that it found. The result
 * becomes unknown if one of them must have found the value that it expected. If refusals may be stale, by the model or
 * by the options, that counts only if no cas succeeded. */
void result_review_refusals(const struct history *h, bool may_be_stale, const struct check_options *o,
                            struct check_result *out);
/* Sets an unknown verdict that only means that the history did not test the check. */
void result_set_untested(struct check_result *out, const char *why);

/* Sets a valid verdict with this detail. If `unread` is not empty, the verdict is unknown instead, or has a remark if
 * unread_is_valid is set. */
void result_set_read(struct check_result *out, struct judged evidence, const struct check_options *o,
                     const char *unread, const char *format, ...) PRINTF_LIKE(5, 6);

/* Returns whether the history is well-formed. If not, sets an unknown result that names the operation. */
bool history_trusted(const struct history *h, struct check_result *out);

/* Values are interned to dense ids, so that equality is exact and a state is one 32-bit word. */

#define VALUE_ID_NIL 0u
#define VALUE_ID_EMPTY 1u        /* the list without elements; longer ones are (prefix, last element) */
#define VALUE_ID_MAX 0x7ffffffeu /* ids have 31 bits */

struct value_entry {
    uint32_t kind;
    union {
        int64_t integer;
        uint32_t string;
        struct {
            uint32_t prefix, last;
        };
    };
};
struct recent_list { /* the list interned last: where it lies in the history's pool, and the ids of its prefixes */
    uint32_t first, size, capacity;
    uint32_t *ids;
};
struct values {
    struct value_entry *entries; /* by id */
    uint32_t count, capacity;
    uint32_t *dense; /* ids of the integers from dense_first on; 0 if there is none, or it is in the map */
    size_t dense_size, dense_capacity;
    uint64_t dense_first;
    struct map64 integers, strings, lists;
    struct recent_list recent;
};
void values_clear(struct values *v);
void values_reserve(struct values *v, uint32_t count);
void values_free(struct values *v);
uint32_t values_intern(struct values *v, const struct history *h, struct value x);
uint32_t values_copy(struct values *v, uint32_t id);    /* another id for the same value; not found by interning */
void values_truncate(struct values *v, uint32_t count); /* drops the ids from `count` on, which must be copies */
uint32_t values_integer(struct values *v, int64_t integer);
uint32_t values_append(struct values *v, uint32_t prefix, uint32_t last);
uint32_t values_find_append(const struct values *v, uint32_t prefix, uint32_t last); /* NONE if not interned */
uint64_t values_in(const struct history *h, struct value x); /* the most ids that interning x can add */
uint64_t values_bytes(const struct values *v);
uint64_t values_tables_bytes(const struct values *v); /* values_bytes without the entries */
/* Returns the peak size of the tables while x, which is not a list, is interned, or 0 if they do not grow. */
uint64_t values_growth(const struct values *v, struct value x);
uint64_t values_bytes_with(const struct values *v, uint64_t more); /* peak size while `more` values are interned */
void values_print(const struct values *v, const struct history *h, uint32_t id, struct buffer *out);

/* Operations of a history grouped by key, smallest group first. */
struct groups {
    uint32_t *ops; /* group g: ops[first[g] .. first[g + 1]) */
    uint32_t *first;
    uint32_t *key;
    uint32_t count; /* 0 if the budget is spent */
    struct memory memory;
};
bool groups_make(struct groups *g, const struct history *h, struct budget *b); /* false: the budget is spent */
/* The operations of a key are scattered over the columns, so loops prefetch this many operations ahead. */
#define LOOK_AHEAD 16u

/* Sorts invocations and ok completions by time, and gives each its position; returned[i] is NONE if operation i is not
 * ok. Events with equal times are concurrent (invocations come first), unless they all belong to one process. Returns
 * the number of completions. */
uint32_t order_events(const struct history *h, const uint32_t *ops, uint32_t count, uint32_t *invoked,
                      uint32_t *returned);
/* Like order_events, with positions stored `stride` words apart. `order` receives the indexes of the ok operations in
 * order of completion. */
uint32_t order_events_into(const struct history *h, const uint32_t *ops, uint32_t count, uint32_t *invoked,
                           uint32_t *returned, size_t stride, uint32_t *order);

#define EVENT_RETURN 0x80000000u
struct timeline { /* the order of the events of some operations, which are known by their index in `ops` */
    const uint32_t *ops;
    uint32_t count, positions;
    uint32_t *invoked, *returned; /* by index, as from order_events */
    uint32_t *events;             /* by position: an index, with EVENT_RETURN for a completion */
};
/* Returns false if the budget of m is spent. */
bool timeline_make(struct timeline *t, const struct history *h, const uint32_t *ops, uint32_t count, struct memory *m);
