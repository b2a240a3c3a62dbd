/* Tells the repeated values of a register key apart by time. internal.h defines the terms; a `set` here is a setter.
 *
 * An observer cannot have seen a setter that was invoked after the observer returned. Nor can it have seen a setter if
 * a call that left another value lies wholly between the two. If no candidate remains, the history is invalid.
 * Otherwise this file puts each observer's candidates into one group, merges groups that overlap, and gives each group
 * and its observers a value of their own.
 *
 * This renaming keeps the verdict. The setter that an observer saw is always in its group, so a linearization stays
 * legal. Conversely, calls that have equal values afterwards had equal values before. If every group has one setter,
 * register.c decides. Otherwise the search has less to try.
 *
 * Example: in write 1 [0,1], write 2 [2,3], write 1 [4,5], read 1 [6,7], the read can only have seen the last write.
 * After renaming, all values are unique. */
#include "checkers/linearizability/internal.h"

#define INITIAL_RETURNED 1u /* on the scale of positions plus 2; 0: never */

/* Records a call that has returned and left this value. Two entries suffice: whatever value an observer saw, one of
 * them is the last invoked call that left another value. */
void newest_add(struct newest *n, uint32_t value, uint32_t invoked) {
    if (value == n->value[0]) {
        n->invoked[0] = invoked > n->invoked[0] ? invoked : n->invoked[0];
    } else if (invoked > n->invoked[0]) {
        *n = (struct newest){{value, n->value[0]}, {invoked, n->invoked[0]}};
    } else if (invoked > n->invoked[1]) {
        n->value[1] = value;
        n->invoked[1] = invoked;
    }
}

struct sources { /* times are positions plus 2 */
    const struct partition *p;
    /* By call, and one more for the initial value: */
    uint32_t *replaced;     /* of an observer: it cannot have seen a set that returned before this time */
    uint32_t *source;       /* of an observer: a set of its group */
    uint32_t *older;        /* of a set: the one of the same value that was invoked before it; NONE */
    uint32_t *returned_max; /* of a set and all older ones: the last return */
    uint32_t *group;        /* of a set: an older one of its group, or itself */
    uint32_t *name;         /* of the oldest set of a group: the group's value */
    /* By value: */
    uint32_t *youngest; /* the set that was invoked last; NONE */
    uint32_t *whole;    /* not zero: all its sets are one group */
};

static void set_invoked(struct sources *s, uint32_t set, uint32_t value, uint32_t returned) {
    uint32_t older = s->youngest[value];
    s->older[set] = older;
    s->group[set] = set;
    s->returned_max[set] = older != NONE && s->returned_max[older] > returned ? s->returned_max[older] : returned;
    s->youngest[value] = set;
    if (s->whole[value] && older != NONE) s->group[set] = find_root(s->group, older);
}

/* Merges the observer's candidates into one group, or returns false if it has none. It merges all setters of the value
 * from the oldest candidate to the last one invoked. A group that is too large is safe, and merging only neighbours in
 * a union-find structure takes nearly linear time. */
static bool observer_returned(struct sources *s, uint32_t observer, uint32_t value) {
    uint32_t set = s->youngest[value], replaced = s->replaced[observer];
    if (set == NONE || s->returned_max[set] < replaced) return false;
    s->source[observer] = set;
    for (;;) {
        uint32_t oldest = find_root(s->group, set), older = s->older[oldest];
        if (older == NONE || s->returned_max[older] < replaced) return true;
        s->group[oldest] = find_root(s->group, older);
    }
}

/* False if the history is not linearizable; *returns is then the number of returns before the one that shows it. */
static bool find_groups(struct sources *s, struct budget *b, uint32_t *returns) {
    const struct partition *p = s->p;
    struct newest newest = {{NONE, NONE}, {0, 0}};
    set_invoked(s, p->count, p->initial, INITIAL_RETURNED);
    uint32_t i = 0, r = 0;
    for (; r < p->returns_count && !budget_spent(b); *returns = r) {
        uint32_t c = p->returns[r];
        const struct call *call = &p->calls[c];
        if (i < p->count && p->calls[i].invoked < call->returned) {
            const struct call *begins = &p->calls[i];
            uint32_t returned = begins->returned == NONE ? NONE : begins->returned + 2;
            s->replaced[i] = newest.invoked[begins->guard == newest.value[0]];
            if (begins->effect == EFFECT_SET) set_invoked(s, i, begins->value, returned);
            i++;
            continue;
        }
        if (call->guard != GUARD_ANY && !observer_returned(s, c, call->guard)) return false;
        uint32_t value = call->effect == EFFECT_SET ? call->value : call->guard;
        if (value != GUARD_ANY) newest_add(&newest, value, call->invoked + 2);
        r++;
    }
    for (; i < p->count; i++)
        if (p->calls[i].effect == EFFECT_SET) set_invoked(s, i, p->calls[i].value, NONE);
    return true;
}

/* The oldest group of each value keeps it, and the others get new values. Returns the number of new values. */
static uint32_t name_groups(struct sources *s) {
    const struct partition *p = s->p;
    uint32_t names = 0;
    for (uint32_t c = 0; c <= p->count; c++) {
        bool set = c == p->count || p->calls[c].effect == EFFECT_SET;
        if (!set || s->group[c] != c) continue;
        uint32_t value = c < p->count ? p->calls[c].value : p->initial;
        bool oldest = s->older[c] == NONE;
        s->name[c] = oldest ? value : values_copy(p->values, value);
        names += !oldest;
    }
    return names;
}

static void rename_calls(const struct sources *s, struct partition *renamed) {
    for (uint32_t c = 0; c < renamed->count; c++) {
        struct call *call = &renamed->calls[c];
        if (call->guard != GUARD_ANY && !call->optional) call->guard = s->name[find_root(s->group, s->source[c])];
        if (call->effect == EFFECT_SET) call->value = s->name[find_root(s->group, c)];
    }
}

/* Decides a copy of the partition that has the new values. */
static enum decision decide_named(struct search *search, const struct sources *s, struct budget *b) {
    uint64_t bytes = (uint64_t)s->p->count * (sizeof(struct call) + sizeof(uint32_t));
    if (!budget_claim(b, bytes)) return UNDECIDED;
    struct partition renamed = {};
    partition_copy(s->p, &renamed);
    rename_calls(s, &renamed);
    enum decision decision = register_decide(search, &renamed, b);
    if (decision == UNDECIDED) {
        partition_drop_unobserved(&renamed);
        decision = search_decide(search, &renamed, b);
    }
    partition_free(&renamed);
    budget_release(b, bytes);
    return decision;
}

/* A value that an optional cas expects is never split, because that cas may have seen any write of it. Returns false if
 * the budget is spent. */
static bool sources_start(struct sources *s, const struct partition *p, struct memory *m) {
    *s = (struct sources){.p = p,
                          .replaced = memory_take(m, p->count, sizeof *s->replaced),
                          .source = memory_take(m, p->count, sizeof *s->source),
                          .older = memory_take(m, p->count, sizeof *s->older),
                          .returned_max = memory_take(m, p->count, sizeof *s->returned_max),
                          .group = memory_take(m, p->count, sizeof *s->group),
                          .name = memory_take(m, p->count, sizeof *s->name),
                          .youngest = memory_nones(m, p->values->count, sizeof *s->youngest),
                          .whole = memory_zeros(m, p->values->count, sizeof *s->whole)};
    if (!memory_claim(m, values_tables_bytes(p->values)) || m->budget->state != BUDGET_LEFT) return false;
    for (uint32_t c = 0; c < p->count; c++)
        if (p->calls[c].optional && p->calls[c].guard != GUARD_ANY) s->whole[p->calls[c].guard] = 1;
    return true;
}

enum decision register_sources_decide(struct search *search, struct partition *p, struct budget *b) {
    if (!p->sets_only || p->returns_count == 0) return UNDECIDED;
    partition_drop_unobserved(p);
    struct sources s;
    struct memory m = {.budget = b};
    uint32_t values_count = p->values->count;
    search->first_max = 0;
    enum decision decision = sources_start(&s, p, &m) ? DECIDED_INVALID : UNDECIDED;
    if (decision != UNDECIDED && find_groups(&s, b, &search->first_max))
        decision = name_groups(&s) && !budget_spent_now(b) ? decide_named(search, &s, b) : UNDECIDED;
    values_truncate(p->values, values_count);
    memory_free(&m);
    return decision;
}
