/* Decides a register key in linear time if each observed value has only one setter, and the initial value has none. It
 * extends the test of Gibbons and Korach for reads and writes (Testing shared memories, SIAM J. Comput. 26(4), 1997) to
 * cas. internal.h defines the terms.
 *
 * With unique values, or versions, the calls form chains: a write, the reads of its value, the cas that replaced the
 * value, the reads of the new value, and so on. No other call can take effect inside a chain, because the overwritten
 * value could never return. Chain A must therefore precede chain B if a call of A returned before a call of B was
 * invoked. The history is linearizable if and only if:
 * (1) every observed value is the initial one, or comes from a call that was invoked before the observer returned;
 * (2) no value is replaced by two cas, and no value derives from itself;
 * (3) real time allows the order inside each chain: no call was invoked after one of a later version had returned; and
 * (4) no two chains must precede each other.
 *
 * An optional setter that nobody observed can be left out (see partition_drop_unobserved). One that was observed did
 * happen, and so did the setters that it builds on. So each return adds to the calls that are known to have happened.
 * The decider goes through the returns in order, and tests the conditions at each. The first return that breaks one
 * ends the shortest prefix that is not linearizable. */
#include "checkers/linearizability/internal.h"

#define SEVERAL (NONE - 1) /* the value has several setters, so it does not show which one a reader saw */

struct version {        /* a value that the register has once */
    uint32_t setter;    /* the call that sets it; NONE; SEVERAL */
    uint32_t successor; /* the cas that took it away; NONE as long as none is known to have */
    uint32_t chain;     /* NONE until it is known to have been there */
    uint32_t depth;     /* cas between the chain's first version and this one */
};

/* A write, or the initial value, and the versions that cas made of it. Times are positions plus 1. */
struct chain {
    uint32_t returned_min; /* of its operations that returned; 0: the initial value was there before all */
    uint32_t invoked_max;  /* of its operations that surely happened */
    uint32_t covered_by;   /* the chain that surely was there when this one's first operation returned; NONE */
    uint32_t looked_up_to; /* it covers the chains whose numbers lie between its own and this one */
    uint32_t depth_max;    /* of the versions seen by operations that returned */
};

void registers_free(struct registers *r) {
    free(r->versions);
    free(r->chains);
    free(r->late);
    *r = (struct registers){};
}

static void room_for(void **memory, uint32_t *capacity, uint32_t wanted, size_t size) {
    if (*capacity >= wanted) return;
    free(*memory);
    *memory = xmalloc_large((size_t)wanted * size);
    *capacity = wanted;
}

/* Marks all values of the partition as unknown; a small part of a large one names few of them. */
static void forget_versions(struct registers *r) {
    const struct partition *p = r->p;
    const struct version unknown = {NONE, NONE, NONE, NONE};
    if (p->values->count / 4 < p->count) {
        memset(r->versions, 0xff, p->values->count * sizeof *r->versions);
        return;
    }
    for (uint32_t c = 0; c < p->count; c++) {
        r->versions[p->calls[c].value] = unknown;
        if (p->calls[c].guard != GUARD_ANY) r->versions[p->calls[c].guard] = unknown;
    }
    r->versions[p->initial] = unknown;
}

static uint32_t chain_add(struct registers *r, uint32_t returned_min, uint32_t invoked_max) {
    assert(r->chains_count < r->chains_capacity);
    assert(r->chains_count == 0 || r->chains[r->chains_count - 1].returned_min <= returned_min);
    uint32_t chain = r->chains_count++;
    r->chains[chain] = (struct chain){returned_min, invoked_max, NONE, chain + 1, 0};
    return chain;
}

/* The initial value is a version without a setter, unless somebody sets it again. */
static void add_initial(struct registers *r) {
    struct version *initial = &r->versions[r->p->initial];
    if (initial->setter != NONE) {
        initial->setter = SEVERAL;
        return;
    }
    initial->chain = chain_add(r, 0, 0);
    initial->depth = 0;
}

static void registers_start(struct registers *r, const struct partition *p) {
    uint32_t sets = 0;
    r->p = p;
    r->chains_count = 0;
    r->cas = false;
    room_for((void **)&r->versions, &r->versions_capacity, p->values->count, sizeof *r->versions);
    forget_versions(r);
    for (uint32_t c = 0; c < p->count; c++) {
        const struct call *call = &p->calls[c];
        if (call->effect != EFFECT_SET) continue;
        struct version *x = &r->versions[call->value];
        x->setter = x->setter == NONE ? c : SEVERAL;
        r->cas |= call->guard != GUARD_ANY;
        sets++;
    }
    room_for((void **)&r->chains, &r->chains_capacity, sets + 1, sizeof *r->chains);
    add_initial(r);
    if (!r->cas) return;
    uint32_t words = p->count / 64 + 1;
    room_for((void **)&r->late, &r->late_capacity, words, sizeof *r->late);
    memset(r->late, 0, words * sizeof *r->late);
}

/* This function and the next record a decision, and return false to end the pass over the returns. */
static bool undecided(struct registers *r) {
    r->decision = UNDECIDED;
    return false;
}

static bool violated(struct registers *r, enum violation v) {
    r->decision = DECIDED_INVALID;
    r->violation = v;
    return false;
}

/* Adds a call that certainly happened to its chain, and tests condition (4). Let f be the first return of a chain, and
 * s its last invocation, so that A must precede B if f(A) < s(B). The initial value's chain has f before all events.
 *
 * Example: in write 1 [0,1], write 2 [2,3], read 1 [4,5], the chain of 1 must come both before and after the chain of
 * 2. The two chains cross.
 *
 * Longer cycles need no test. Let A be the chain in a cycle that has the smallest f, and let Q precede P, and P precede
 * A. Then f(A) <= f(Q) < s(P), so A also precedes P. That is a cycle of two.
 *
 * Nor does every pair need a test. Chains are numbered in the order of f. A covers B if f(A) < f(B) < s(A), and of two
 * chains that cross, the older covers the younger. Two chains that covered the same one would cross each other. So each
 * chain is covered at most once, and is compared only with the chain that covers it. That takes linear time in
 * total. */
static bool include(struct registers *r, uint32_t chain, uint32_t c) {
    struct chain *a = &r->chains[chain];
    uint32_t invoked = r->p->calls[c].invoked + 1;
    if (invoked <= a->invoked_max) return true;
    a->invoked_max = invoked;
    if (a->covered_by != NONE && r->chains[a->covered_by].returned_min < invoked)
        return violated(r, VIOLATION_CROSSING);
    for (; a->looked_up_to < r->chains_count; a->looked_up_to++) {
        struct chain *b = &r->chains[a->looked_up_to];
        if (b->returned_min >= invoked) break;
        if (b->invoked_max > a->returned_min) return violated(r, VIOLATION_CROSSING);
        b->covered_by = chain;
    }
    return true;
}

/* A new chain crosses none: its first return is the last so far. */
static uint32_t chain_begin(struct registers *r, uint32_t root) {
    return chain_add(r, r->now + 1, r->p->calls[root].invoked + 1);
}

/* Records that this cas replaced the version, and tests condition (2). For example, cas 1 to 2 and cas 1 to 3 cannot
 * both succeed if 1 was written once. Meeting the same cas again means that reach_unknown has gone round a cycle. */
static bool succeed(struct registers *r, uint32_t version, uint32_t setter) {
    struct version *x = &r->versions[version];
    if (x->successor == NONE) {
        x->successor = setter;
        return true;
    }
    return violated(r, x->successor == setter ? VIOLATION_CYCLE : VIOLATION_FORK);
}

/* Records that the register held this version, and so all versions that it derives from, and tests condition (1). It
 * follows the cas back to a known version or to a write, which starts a new chain. It then goes forward again, and adds
 * each version to that chain. */
static bool reach_unknown(struct registers *r, uint32_t version) {
    const struct call *calls = r->p->calls;
    uint32_t at = version;
    while (r->versions[at].chain == NONE) {
        struct version *x = &r->versions[at];
        if (x->setter == SEVERAL) return undecided(r);
        if (x->setter == NONE || calls[x->setter].invoked > r->now) return violated(r, VIOLATION_UNWRITTEN);
        if (calls[x->setter].guard == GUARD_ANY) {
            x->chain = chain_begin(r, x->setter);
            x->depth = 0;
        } else {
            at = calls[x->setter].guard;
            if (!succeed(r, at, x->setter)) return false;
        }
    }
    uint32_t known = at, chain = r->versions[at].chain;
    while (at != version) {
        uint32_t depth = r->versions[at].depth + 1;
        at = calls[r->versions[at].successor].value;
        r->versions[at].chain = chain;
        r->versions[at].depth = depth;
    }
    for (at = known; at != version; at = calls[r->versions[at].successor].value)
        if (!include(r, chain, r->versions[at].successor)) return false;
    return true;
}

static bool reach(struct registers *r, uint32_t version) {
    return r->versions[version].chain != NONE || reach_unknown(r, version);
}

static void deepen(struct registers *r, uint32_t chain, uint32_t depth) {
    if (depth > r->chains[chain].depth_max) r->chains[chain].depth_max = depth;
}

/* Tests condition (3) when a call is invoked. For example, after write 1 [0,1] and cas 1 to 2 [2,3], read 1 [4,5] is
 * late. Only reads need this test: when a later version was seen, reach_unknown checked that all earlier setters had
 * been invoked. */
static void note_late(struct registers *r, uint32_t c) {
    const struct call *call = &r->p->calls[c];
    if (call->effect != EFFECT_NONE) return;
    const struct version *x = &r->versions[call->guard];
    if (x->chain != NONE && r->chains[x->chain].depth_max > x->depth) r->late[c / 64] |= UINT64_C(1) << c % 64;
}

static bool read_returned(struct registers *r, uint32_t c) {
    const struct call *call = &r->p->calls[c];
    if (!reach(r, call->guard)) return false;
    const struct version *x = &r->versions[call->guard];
    if (r->cas) {
        if (r->late[c / 64] >> c % 64 & 1) return violated(r, VIOLATION_LATE);
        deepen(r, x->chain, x->depth);
    }
    return include(r, x->chain, c);
}

/* A value with several setters gets no version in a chain. That is harmless while nobody observes it, since each of its
 * setters then ends a chain. If a call does observe it, reach_unknown gives up. */
static bool cas_returned(struct registers *r, uint32_t c) {
    const struct call *call = &r->p->calls[c];
    struct version *x = &r->versions[call->value];
    if (x->setter == c) {
        if (!reach(r, call->value)) return false;
        deepen(r, x->chain, x->depth);
        return true;
    }
    if (!reach(r, call->guard) || !succeed(r, call->guard, c)) return false;
    const struct version *above = &r->versions[call->guard];
    deepen(r, above->chain, above->depth + 1);
    return include(r, above->chain, c);
}

static bool write_returned(struct registers *r, uint32_t c) {
    struct version *x = &r->versions[r->p->calls[c].value];
    if (x->setter == c) return reach(r, r->p->calls[c].value);
    chain_begin(r, c);
    return true;
}

static bool returned(struct registers *r, uint32_t c) {
    const struct call *call = &r->p->calls[c];
    if (call->effect == EFFECT_NONE) return call->guard == GUARD_ANY || read_returned(r, c);
    return call->guard == GUARD_ANY ? write_returned(r, c) : cas_returned(r, c);
}

static bool go_through(struct search *s, const struct partition *p, struct budget *b) {
    struct registers *r = &s->registers;
    for (uint32_t i = 0, invoked = 0; i < p->returns_count; i++) {
        uint32_t c = p->returns[i];
        if (budget_spent(b)) return undecided(r);
        r->now = p->calls[c].returned;
        s->first_max = i;
        for (; r->cas && invoked < p->count && p->calls[invoked].invoked < r->now; invoked++) note_late(r, invoked);
        if (!returned(r, c)) return false;
    }
    return true;
}

enum decision register_decide(struct search *s, struct partition *p, struct budget *b) {
    struct registers *r = &s->registers;
    uint64_t bytes = (uint64_t)p->values->count * sizeof *r->versions + (uint64_t)p->count * sizeof *r->chains;
    bytes += values_tables_bytes(p->values);
    r->violation = VIOLATION_NONE;
    if (!p->sets_only || budget_spent_now(b) || !budget_claim(b, bytes)) return UNDECIDED;
    registers_start(r, p);
    r->decision = DECIDED_VALID;
    go_through(s, p, b);
    budget_release(b, bytes);
    return r->decision;
}
