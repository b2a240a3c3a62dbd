/* Declarations shared by the lock checks: the ordered operations of one lock, and their owners. */
#pragma once

#include "checkers/coordination/coordination.h"
#include "checkers/key_check.h"

enum lock_role : uint8_t { LOCK_ACQUIRE = 1, LOCK_RELEASE, LOCK_USE };

#define NO_TOKEN INT64_MIN
#define DEPTH_UNLIMITED UINT32_MAX

struct lock {
    const struct history *h;
    struct timeline t;     /* of the operations that did not fail */
    enum lock_role *roles; /* by index */
    int64_t *tokens;       /* by index */
};
static inline bool lock_acquires(const struct lock *l, uint32_t i) {
    return l->roles[i] == LOCK_ACQUIRE;
}

struct owner {     /* an owner's state for one lock; reset for the next lock */
    uint32_t lock; /* the lock that the other members describe */
    /* A lower bound on how many times the owner holds the lock: completed acquires minus invoked releases. */
    int64_t held;
    int64_t acquires_begun, releases_ended;
    uint32_t open, unknown_releases;
    bool overlapped;              /* it has acted through two processes at once */
    uint32_t last;                /* the acquire that completed last */
    uint32_t acquires_while_held; /* acquires since `held` was last 0 */
};
struct owners {
    struct element_table names;
    struct owner *all;
    uint32_t *of; /* the owner of each operation of the history, or NONE if unknown */
    bool named;   /* the results name clients; otherwise the owners are processes */
    uint32_t locks;
    int64_t held_max;               /* the most that one owner held at a time */
    bool *undecided, any_undecided; /* by operation: its lock is left to owners_search */
    struct memory memory;
};

struct lock_check;
struct lock_kind {
    const char *name;
    void (*decide)(const struct lock *l, struct lock_check *c);
    uint32_t permits; /* the most acquires that may be unreleased at a time */
    bool shared;      /* several owners may hold it at a time */
    bool amounts;     /* the value of an operation is a number of permits */
    bool reentrant, tokens, uses;
};
struct lock_check {
    struct key_check k;
    const struct lock_kind *kind;
    struct owners owners;
    uint64_t lone_acquires;
};

/* Parses the result that Hazelcast's clients record: client, fence and uid, as a list or a map (a list of pairs). A map
 * needs only the client. Returns false for any other value. */
bool lock_parse_result(const struct history *h, struct value v, struct value *client, int64_t *token);
/* Parses the token that an acquire returned, or that a `use` passed to the resource. */
bool lock_parse_token(const struct history *h, uint32_t op, bool acquires, int64_t *token);
/* Returns how many permits an operation acquires or releases. */
static inline int64_t lock_amount(const struct lock_check *c, uint32_t op) {
    int64_t amount;
    if (!c->kind->amounts || !history_integer(c->k.h, c->k.h->argument[op], &amount)) return 1;
    return amount < 0 || amount > INT32_MAX ? INT32_MAX : amount;
}
/* Reports two tokens that are equal or in the wrong order. */
void lock_report_tokens(const struct lock *l, uint32_t first, uint32_t second, struct finding *f);

bool results_name_clients(const struct history *h);
/* Finds the owner of each operation. Returns false, and sets the result, if it cannot. */
bool owners_find(struct lock_check *c, struct check_result *out);
void check_ownership(const struct lock *l, struct lock_check *c);
/* Returns true if the undecided locks are valid, and otherwise sets the result. */
bool owners_search(struct lock_check *c, const struct check_options *o, struct check_result *out);
