/* Narrows a partition that is not linearizable down to a few calls, which minimal.c then makes minimal. The few prove
 * the whole wrong, because each step would leave a linearizable history linearizable:
 *
 * - A prefix: open calls become optional.
 * - Without reads: they change nothing.
 * - Without a set whose value no call that is left observes: the call after it in a linearization is a blind write.
 * - Without a set that was surely replaced before any call that is left could observe it. But one set of the value
 *   stays in front of each observer, or the few would look wrong merely because something is missing.
 *
 * - With a cas as a mere write: that demands less.
 *
 * Mostly the last few calls and what they observed are enough. Of these, calls go one by one. */
#include "checkers/linearizability/internal.h"

#define TRIAL_SHARE 4 /* no single trial takes more than this part of the time left */
#define COULD_BE_CALLS_MAX 64

static enum decision trial(struct search *s, struct partition *p, struct budget *b) {
    struct budget share = budget_part(b, TRIAL_SHARE);
    return share.state == BUDGET_LEFT ? partition_decide(s, p, &share) : UNDECIDED;
}

static void swap(struct partition *a, struct partition *b) {
    struct partition held = *a;
    *a = *b;
    *b = held;
}

/* What is known about prefixes, by their number of returns: the longest that is linearizable (or could not be decided
 * in time) and the shortest that is not, which is in ce->least. */
struct prefixes {
    uint32_t valid, invalid;
};

/* Decides one prefix between the two. */
static void try_prefix(struct prefixes *x, uint32_t count, struct counterexample *ce, struct search *s,
                       const struct partition *p, struct partition *scratch, struct budget *b) {
    if (count <= x->valid || count >= x->invalid) return;
    bool spent = budget_spent_now(b);
    if (!spent) partition_prefix(p, count, scratch);
    enum decision decision = spent ? UNDECIDED : trial(s, scratch, b);
    if (decision == DECIDED_INVALID) {
        x->invalid = count;
        swap(&ce->least, scratch);
    } else {
        x->valid = count;
        ce->prefix_exact &= decision == DECIDED_VALID;
    }
}

/* Did register_decide find it? Then the return that it did not get past ends the shortest prefix. */
static bool is_exact(const struct search *s, const struct partition *p) {
    return s->registers.p == p && s->registers.violation != VIOLATION_NONE;
}

/* Looks for the shortest prefix that is not linearizable: near the return that the search could not get past, first
 * upwards, then downwards in growing steps, then by halves. */
static void find_prefix(struct counterexample *ce, struct search *s, const struct partition *p,
                        struct partition *scratch, struct budget *b) {
    struct prefixes x = {.valid = 0, .invalid = p->returns_count};
    uint32_t guess = s->first_max + 1;
    ce->prefix_exact = true;
    if (is_exact(s, p)) {
        partition_prefix(p, guess, &ce->least);
        return;
    }
    for (uint64_t step = 1; guess < x.invalid; guess = step < x.invalid ? guess + (uint32_t)step : x.invalid, step *= 4)
        try_prefix(&x, guess, ce, s, p, scratch, b);
    for (uint64_t step = 1; step < x.invalid - x.valid; step *= 4)
        try_prefix(&x, x.invalid - (uint32_t)step, ce, s, p, scratch, b);
    while (x.invalid - x.valid > 1) try_prefix(&x, x.valid + (x.invalid - x.valid) / 2, ce, s, p, scratch, b);
    if (x.invalid == p->returns_count) partition_prefix(p, x.invalid, &ce->least);
}

struct shrink {
    struct counterexample *ce;
    struct search *search;
    struct budget *budget;
    struct partition scratch;
};

static uint32_t last_to_return(const struct partition *p) {
    return p->returns[p->returns_count - 1];
}

/* The calls that began last, the one that returns last, and what these may have seen: of each value the older sets that
 * were not surely replaced by then, but one at least. What an older cas expected does not count. */
static void keep_window(const struct partition *p, uint32_t size, uint8_t *keep) {
    enum { BY_NOBODY, BY_SOMEBODY, AND_SET };
    uint32_t last = last_to_return(p), from = p->count - size;
    uint32_t since = p->calls[last < from ? last : from].invoked;
    struct newest newest = {{NONE, NONE}, {0, 0}};
    uint8_t *seen = xcalloc(p->values->count, 1);
    for (uint32_t c = 0; c < p->count; c++) {
        const struct call *call = &p->calls[c];
        keep[c] = c >= from || c == last || (!p->sets_only && call->effect != EFFECT_NONE) ? KEEP : LEAVE_OUT;
        if (keep[c] && call->guard != GUARD_ANY) seen[call->guard] = BY_SOMEBODY;
        if (call->effect == EFFECT_SET && call->returned < since) newest_add(&newest, call->value, call->invoked);
    }
    for (uint32_t c = p->count; c-- > 0;) {
        const struct call *call = &p->calls[c];
        if (keep[c] || call->effect != EFFECT_SET || seen[call->value] == BY_NOBODY) continue;
        bool replaced = newest.invoked[call->value == newest.value[0]] > call->returned;
        if (!replaced || seen[call->value] == BY_SOMEBODY) keep[c] = KEEP_BLIND;
        seen[call->value] = AND_SET;
    }
    free(seen);
}

#define WINDOW_FIRST 10u

/* Keeps a part of the calls, if that is not linearizable either. */
static bool keep_part(struct shrink *k, const uint8_t *keep) {
    partition_part(&k->ce->least, keep, NONE - 1, &k->scratch);
    if (trial(k->search, &k->scratch, k->budget) != DECIDED_INVALID) return false;
    swap(&k->ce->least, &k->scratch);
    return true;
}

static void find_window(struct shrink *k) {
    const struct partition *least = &k->ce->least;
    uint8_t *keep = xmalloc(least->count);
    bool found = false;
    for (uint32_t size = WINDOW_FIRST; !found && size < least->count && !budget_spent_now(k->budget); size *= 2) {
        keep_window(least, size, keep);
        found = keep_part(k, keep);
    }
    free(keep);
}

/* Was the set surely replaced before the observer began, and does another one of its value stand nearer to that? */
static bool is_replaced(const struct partition *p, const struct call *set, const struct call *observer) {
    bool replaced = false, nearer = false;
    for (const struct call *c = set + 1; c < p->calls + p->count && c->invoked < observer->invoked; c++) {
        if (c->effect != EFFECT_SET) continue;
        replaced |= c->value != set->value && c->invoked > set->returned && c->returned < observer->invoked;
        nearer |= c->value == set->value && (c->guard == GUARD_ANY || !c->optional);
    }
    return replaced && nearer;
}

static bool may_go(const struct partition *p, uint32_t c) {
    const struct call *call = &p->calls[c];
    if (c == last_to_return(p) || call->effect == EFFECT_NONE) return c != last_to_return(p);
    for (uint32_t i = 0; i < p->count; i++) {
        const struct call *observer = &p->calls[i];
        if (observer->guard != call->value || observer->returned < call->invoked) continue;
        if (observer->invoked < call->returned || !is_replaced(p, call, observer)) return false;
    }
    return p->sets_only;
}

static void remove_calls(struct shrink *k) {
    const struct partition *least = &k->ce->least;
    uint8_t *keep = xmalloc(least->count);
    for (uint32_t c = 0, stay = 0; stay < least->count && !budget_spent_now(k->budget);) {
        c = c < least->count ? c : 0;
        memset(keep, KEEP, least->count);
        keep[c] = LEAVE_OUT;
        if (may_go(least, c) && keep_part(k, keep)) {
            stay = 0; /* what went may have freed others */
        } else {
            stay++;
            c++;
        }
    }
    free(keep);
}

/* Which values could the last call have seen, given the others? Asked by putting a read of each in its place. */
static void find_could_be(struct counterexample *ce, struct search *s, struct partition *scratch, struct budget *b) {
    const struct partition *p = &ce->least;
    uint32_t guard = p->calls[ce->last].guard;
    if (!p->sets_only || p->count > COULD_BE_CALLS_MAX || guard == GUARD_ANY) return;
    ce->could_be = xmalloc((p->count + 1) * sizeof *ce->could_be);
    ce->could_be_known = true;
    for (uint32_t i = 0; i <= p->count; i++) {
        if (i < p->count && p->calls[i].effect != EFFECT_SET) continue;
        if (i == ce->last) continue;
        uint32_t value = i < p->count ? p->calls[i].value : p->initial;
        bool seen = false;
        for (uint32_t k = 0; k < ce->could_be_count; k++) seen |= ce->could_be[k] == value;
        if (seen) continue;
        partition_read_instead(p, ce->last, value, scratch);
        enum decision decision = trial(s, scratch, b);
        if (decision == DECIDED_VALID) ce->could_be[ce->could_be_count++] = value;
        /* A cas may find the right value and yet stand in the way of others. */
        ce->could_be_known &= decision == DECIDED_INVALID || (decision == DECIDED_VALID && value != guard);
    }
}

/* The calls of these operations, which are in order. What is shown as a write demands nothing. */
static void pick_ops(const struct partition *p, const struct history *shown, const uint32_t *ops, uint32_t count,
                     struct partition *into) {
    uint8_t *keep = xcalloc(p->count, sizeof *keep);
    for (uint32_t i = 0, c = 0; i < count; i++) {
        while (c < p->count && p->calls[c].op < ops[i]) c++;
        if (c < p->count && p->calls[c].op == ops[i]) keep[c] = shown->f[ops[i]] == p->h->f[ops[i]] ? KEEP : KEEP_BLIND;
    }
    partition_part(p, keep, NONE - 1, into);
    free(keep);
}

void counterexample_describe(struct counterexample *ce, struct search *s, const struct partition *p,
                             const struct history *shown, const struct check_result *out, struct budget *b) {
    struct partition *least = &ce->least, all = {}, scratch = {};
    pick_ops(p, shown, out->ops, out->ops_count, &all);
    partition_prefix(&all, all.returns_count, least);
    for (uint32_t returns = all.returns_count - 1; returns > 0; returns--) {
        partition_prefix(&all, returns, &scratch);
        if (trial(s, &scratch, b) != DECIDED_INVALID) break;
        swap(least, &scratch);
    }
    ce->last = last_to_return(least);
    find_could_be(ce, s, &scratch, b);
    partition_free(&all);
    partition_free(&scratch);
}

void counterexample_find(struct counterexample *ce, struct search *s, const struct partition *p, struct budget *b) {
    *ce = (struct counterexample){};
    struct shrink k = {.ce = ce, .search = s, .budget = b};
    find_prefix(ce, s, p, &k.scratch, b);
    find_window(&k);
    remove_calls(&k);
    ce->last = last_to_return(&ce->least);
    ce->stuck = ce->least.calls[ce->last].op;
    partition_free(&k.scratch);
}

void counterexample_free(struct counterexample *ce) {
    partition_free(&ce->least);
    free(ce->could_be);
}
