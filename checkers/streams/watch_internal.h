/* The steps of the check of watches, which watch_check.c runs. watch_read.c collects the changes that operations ask
 * for, and watch_events.c those that watches return. Together they are one sequence. watch_order.c finds out who made
 * the revisions that only watches show, and compares the sequence with real time. watch_complete.c counts whether each
 * watch returned all that it had to. watch_lists.c compares lists of keys with the sequence, watch_past.c gets and
 * previous values, and watch_leases.c the lives of keys with their leases. */
#pragma once

#include "checkers/key_check.h"

enum watch_role {
    ROLE_PUT = 1,
    ROLE_REMOVE,
    ROLE_PUT_ALL,
    ROLE_REGISTER, /* a put of a key that belongs to a lease */
    ROLE_COMPACT,
    ROLE_WATCH,
    ROLE_LIST,
    ROLE_GET
};
static inline bool role_changes_keys(uint8_t role) {
    return role >= ROLE_PUT && role <= ROLE_REGISTER;
}

enum watch_rule {
    RULE_FILTERABLE,
    RULE_ORDERED,
    RULE_UNIQUE,
    RULE_ATOMIC,
    RULE_RELIABLE,
    RULE_RESUMABLE,
    RULE_BOOKMARKABLE,
    RULE_REAL_TIME,
    RULE_COMPACTED,
    RULE_CONSISTENT,
    RULE_EARLY,
    RULE_ENDLESS,
    RULE_PREVIOUS,
    RULE_CREATED
};

enum plain_keys { KEYS_GUESS, KEYS_PREFIX, KEYS_EXACT }; /* the option `keys` */

struct scope { /* the keys that an operation is about */
    enum { SCOPE_PREFIX, SCOPE_KEY, SCOPE_RANGE } kind;
    struct bytes key, end;
};

struct change { /* of one key in one revision */
    uint32_t revision, key, next;
    uint32_t watch;     /* the first watch that showed it; NONE if only its operation did */
    uint32_t last_seen; /* the watch that was read last of those that showed it */
    struct value value; /* NIL: removed */
};

struct revision {
    int64_t number;
    uint32_t op;       /* that made it; NONE: not known */
    uint32_t first;    /* of its changes; NONE */
    uint32_t known_by; /* the first operation to end that returned it */
    bool swept;        /* a sweep of unknown outcome may have made it */
};

struct candidate { /* an operation of unknown outcome that may have made a revision */
    uint32_t op, next;
};
struct content { /* what candidates do to a key */
    uint32_t first, last;
    bool repeated; /* a put-all and others wrote it, so it does not identify a revision's writer */
};

struct compaction {
    uint32_t invoked;
    int64_t most; /* of this one and those before it */
};

struct answer { /* of a watch */
    uint32_t op;
    uint32_t before; /* the answer that this one continues in one stream; NONE */
    struct scope scope;
    bool guessed; /* the request does not say whether its key is a prefix */
    int64_t from, upto;
    struct value events;
    bool refused, has_compacted;
    int64_t compacted;
};

struct list { /* the keys that exist at a revision */
    uint32_t op;
    struct scope scope;
    int64_t revision, current; /* of the keys, and of the store */
    int64_t limit, count;      /* 0: no limit; -1: no count */
    bool detailed;             /* the request is a map, so the keys must be in order */
    bool linearizable, keys_only;
    struct value pairs;
};

struct watches {
    const struct history *h;
    struct check_result *out;
    bool decided;         /* the result is set */
    bool recorded;        /* the history is from a file, so the store may have older data */
    bool streams, hinted; /* the option; a caveat has pointed to it */
    enum plain_keys plain_keys;
    struct buffer why;   /* the beginning of the reason for a violation */
    struct buffer doubt; /* why a history without a violation is unknown */
    struct budget budget;
    struct memory memory;
    uint8_t roles[FUNCTIONS_MAX];
    uint32_t *invoked, *returned; /* positions of events, by operation */
    struct element_table keys;
    struct revision *revisions;
    struct change *changes;
    struct candidate *candidates;
    struct content *contents;
    struct compaction *compactions;
    struct list *lists;
    struct answer *answers; /* watches_count of them, in order of invocation */
    uint32_t *answers_by_from;
    uint8_t *is_prefix; /* by string: a watch of it returned a longer key */
    /* A sweep removes those of some keys that exist: a `remove` of a prefix, or a `put-all` with removals. */
    uint32_t *unknown_sweeps;
    uint32_t unknown_sweeps_count, unknown_sweeps_capacity;
    bool sweeps;
    int64_t first_possible; /* revision */
    uint32_t old_count;     /* the first revisions, which are older than the history */
    uint32_t gets_count, gets_open, details_count, details_open;
    uint32_t refusals_open; /* of watches, which a compaction outside of the history may explain */
    uint32_t revisions_count, revisions_capacity, changes_count, changes_capacity, candidates_count,
        candidates_capacity;
    uint32_t contents_count, contents_capacity, compactions_count, compactions_capacity, lists_count, lists_capacity;
    struct map64 by_number;     /* revisions */
    struct map64 by_key;        /* changes, by revision and key: but for the first of each revision */
    struct element_table pairs; /* numbers the contents by key and value */
    struct map64 mortal;        /* keys that may vanish without an operation */
    uint64_t number_bytes, key_bytes, mortal_bytes; /* claimed */
    bool compacts;                                  /* is there any compaction, of whatever outcome? */
    bool self_compacts;                             /* the store also compacts without being asked */
    bool current_lists;                             /* a list must not miss a known change of its keys */
    uint32_t repeated_op;                           /* where `repeated` left something open; NONE */
    uint32_t watches_count, events_count;
    uint32_t expiries;   /* of registered keys, which were compared with their TTL */
    uint32_t lists_open; /* that differ from the sequence, where watches did not show all of it */
};

/* Steps; each stops when the result is set or the budget is spent. */
void watches_read(struct watches *w);
void watches_read_answers(struct watches *w);
void watches_read_events(struct watches *w);
void watches_order(struct watches *w, uint32_t *ranks);       /* sorts `ranks`, which has all revisions */
void watches_sweep(struct watches *w, const uint32_t *ranks); /* adds the removals of sweeps */
void watches_judge_past(struct watches *w, const uint32_t *ranks);
void watches_complete(struct watches *w, const uint32_t *ranks);
void watches_read_lists(struct watches *w);
void watches_judge_lists(struct watches *w, const uint32_t *ranks);
void watches_judge_leases(struct watches *w, const uint32_t *ranks);

static inline bool watches_stop(const struct watches *w) {
    return w->decided || w->budget.state != BUDGET_LEFT;
}

struct event {
    int64_t revision;
    struct value key, value;
    struct value previous, created; /* NIL: not given */
    int64_t previous_revision;      /* 0: not given */
};
bool event_read(const struct history *h, const struct answer *a, uint32_t i, struct event *e); /* false: it is none */

uint32_t change_find(const struct watches *w, uint32_t revision, uint32_t key); /* NONE */
uint32_t change_add(struct watches *w, uint32_t revision, uint32_t key, struct value value, uint32_t watch);

/* Visits each change that an operation requests. Returns false if a watch could not show it, or it changes a key
 * twice. */
typedef bool change_visitor(struct watches *w, uint32_t op, uint32_t key, struct value value, void *context);
bool changes_visit(struct watches *w, uint32_t op, change_visitor *visit, void *context);

struct bytes key_text(const struct history *h, struct value key, char digits[24]);
/* The operation's key, as its fields "prefix" and "end" modify it. */
struct scope scope_of(const struct history *h, uint32_t op, bool prefix_by_default);
bool scope_has(const struct history *h, const struct scope *s, struct value key);
bool has_only_fields(const struct history *h, struct value map, const char *names); /* separated by spaces */
/* A plain `remove` of a prefix of the key may have meant all such keys. If so, this makes the verdict unknown. */
bool doubt_removal(struct watches *w, uint32_t op, struct value key);
bool is_sweep(struct watches *w, uint32_t op);
bool may_sweep(struct watches *w, uint32_t op, uint32_t key);
/* Could the key have got this value in a revision that nobody saw? */
bool may_change_unseen(struct watches *w, uint32_t key, struct value value);
/* Returns the revision up to which all changes in the scope from `from` on are known; it stops at `wanted`. `ops`
 * receives the last WITNESSES_MAX operations that show them. */
int64_t known_up_to(struct watches *w, const struct scope *s, int64_t from, int64_t wanted, uint32_t *ops);
/* The same for one key, after one of its changes, or from the beginning if that is NONE. */
bool is_known_since(struct watches *w, uint32_t key, uint32_t change, int64_t wanted, uint32_t *ops);

struct span { /* of ranks, the end not included */
    uint32_t begin, end;
};
struct key_counts {
    const struct watches *w;
    uint32_t *keys; /* in order of their text */
    uint32_t *rank_of_key;
    uint32_t *tree;
};
bool key_counts_make(struct key_counts *c, struct watches *w); /* all 0; false: the budget is spent */
struct span keys_in(const struct key_counts *c, const struct scope *scope);
void key_count(struct key_counts *c, uint32_t key, int32_t by);
uint32_t keys_counted(const struct key_counts *c, struct span keys);

/* `"a" = 1 in revision 5` */
struct phrase show_change(const struct history *h, int64_t revision, struct value key, struct value value);
struct phrase show_known_change(const struct watches *w, const struct change *c);

void watches_unfit(struct watches *w, uint32_t op, const char *why);
#define WITNESSES_MAX 8u /* operations that a violation names to show that the sequence is complete */
/* Completes w->why with the text, and sets the result. Operations that are NONE are left out. */
void watches_violate(struct watches *w, enum watch_rule rule, const uint32_t *ops, uint32_t count, const char *format,
                     ...) PRINTF_LIKE(5, 6);
