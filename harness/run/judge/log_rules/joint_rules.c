/* The rules that compare nodes with each other. Their reports are not simultaneous, so no rule looks at a time. Each
 * collects claims that stay true for ever, such as "n1 led term 5", and sorts them. It compares each claim with just
 * one other: the first of its key, its neighbour, or the highest of earlier terms.
 *
 * That is enough, because equality and order are transitive. If any two claims conflict, so does such a pair. */
#include "harness/run/judge/log_rules/internal.h"

#include <sys/param.h>

struct claim {
    uint64_t scope; /* only claims with the same scope are compared */
    uint64_t key, value;
    const struct node_state *by;
};
struct claims {
    struct claim *list;
    size_t count, capacity;
};

static void add_claim(struct claims *all, struct claim c) {
    ARRAY_ROOM(all->list, all->count, all->capacity);
    all->list[all->count++] = c;
}

static int order_claims(const void *left, const void *right) {
    const struct claim *a = left, *b = right;
    if (a->scope != b->scope) return a->scope < b->scope ? -1 : 1;
    if (a->key != b->key) return a->key < b->key ? -1 : 1;
    return (a->by > b->by) - (a->by < b->by);
}

static void sort_claims(struct claims *all) {
    if (all->count) qsort(all->list, all->count, sizeof *all->list, order_claims);
}

static uint64_t scope_of_indices(const struct node_state *x) {
    return hash_mix(x->log, x->epoch);
}

/* Returns the earliest claim with the scope and key of claim i. `first` is the result for the claim before it. */
static const struct claim *first_alike(const struct claims *all, size_t i, const struct claim *first) {
    const struct claim *c = &all->list[i];
    return first && first->scope == c->scope && first->key == c->key ? first : c;
}

/* Two answers in a row prove a leader: one reading of the role lies between two of the term. */
static bool has_led(const struct rule_search *s, size_t i) {
    const struct node_state *x = &s->states[i], *previous = s->contexts[i].previous;
    if (!is_leading(x) || x->term == 0) return false;
    return s->contexts[i].is_steady || (previous && is_leading(previous) && previous->term == x->term);
}

static void test_leaders(struct rule_search *s, struct claims *all) {
    for (size_t i = 0; i < s->count; i++)
        if (has_led(s, i)) add_claim(all, (struct claim){s->states[i].log, s->states[i].term, .by = &s->states[i]});
    sort_claims(all);

    const struct claim *first = nullptr;
    uint32_t leaders = 0;
    for (size_t i = 0; i < all->count; i++) {
        const struct claim *c = &all->list[i];
        if ((first = first_alike(all, i, first)) == c) leaders = 0;
        if (leaders >> c->by->node & 1) continue;
        leaders |= 1u << c->by->node;
        test_rule(s, RULE_ONE_LEADER, c == first, first->by, c->by, "%s and %s both led term %lu",
                  node_name(first->by->node).text, node_name(c->by->node).text, c->key);
    }
}

static void test_hashes(struct rule_search *s, struct claims *all) {
    for (const struct node_state *x = s->states; x && x < s->states + s->count; x++)
        if (state_has(x, STATE_BIT(APPLIED) | STATE_BIT(HASH)) && x->applied)
            add_claim(all, (struct claim){scope_of_indices(x), x->applied, x->hash, x});
    sort_claims(all);

    const struct claim *first = nullptr;
    for (size_t i = 0; i < all->count; i++) {
        const struct claim *c = &all->list[i];
        if ((first = first_alike(all, i, first)) == c) continue;
        test_rule(s, RULE_EQUAL_HASHES, c->value == first->value, first->by, c->by,
                  "%s has another hash at the applied index %lu than %s had", node_name(c->by->node).text, c->key,
                  node_name(first->by->node).text);
    }
}

/* Libraries return the term 0 for an entry that they have compacted. */
static void add_entry(struct claims *all, const struct node_state *x, uint32_t fields, uint64_t index, uint64_t term) {
    if (state_has(x, fields) && index && term) add_claim(all, (struct claim){scope_of_indices(x), index, term, x});
}

/* There is one committed log, and its terms never decrease. So this also finds a conflict if no two nodes happened to
 * report the same index: entry 10 cannot have term 3 if entry 12 has term 2. */
static void test_entry_terms(struct rule_search *s, struct claims *all) {
    for (size_t i = 0; i < s->count; i++) {
        const struct node_state *x = &s->states[i];
        add_entry(all, x, STATE_BIT(COMMIT) | STATE_BIT(COMMIT_TERM), x->commit, x->commit_term);
        add_entry(all, x, STATE_BIT(APPLIED) | STATE_BIT(APPLIED_TERM), x->applied, x->applied_term);
        uint64_t committed = MAX(s->contexts[i].committed, x->is_repeated ? highest_committed(x) : 0);
        if (x->last <= committed) add_entry(all, x, STATE_BIT(LAST) | STATE_BIT(LAST_TERM), x->last, x->last_term);
    }
    sort_claims(all);

    for (size_t i = 1; i < all->count; i++) {
        const struct claim *a = &all->list[i - 1], *b = &all->list[i];
        if (a->scope != b->scope) continue;
        assert(a->key <= b->key);
        test_rule(s, RULE_EQUAL_ENTRY_TERMS, a->key == b->key ? a->value == b->value : a->value <= b->value, a->by,
                  b->by, "%s has committed entry %lu with term %lu, and %s entry %lu with term %lu",
                  node_name(a->by->node).text, a->key, a->value, node_name(b->by->node).text, b->key, b->value);
    }
}

/* What a node of term 4 knows to be committed was committed in term 4 or earlier. So each leader of a later term has it
 * from its election on, even if it was elected first. The leader of term 4 may have reported before it had it.
 *
 * A node may lose its term at a restart and keep its commit index. Its term is then no bound until it has caught up.
 *
 * Only the highest index of all earlier terms is compared: a log that reaches it also reaches the others. */
static void test_later_leaders(struct rule_search *s, struct claims *all) {
    struct map64 highest_terms = {}; /* by log and node */
    for (size_t i = 0; i < s->count; i++) {
        const struct node_state *x = &s->states[i];
        bool is_new;
        uint64_t *highest_term = map64_put(&highest_terms, hash_mix(x->log, x->node), &is_new);
        *highest_term = MAX(*highest_term, x->term);
        bool has_lost_term = x->term < *highest_term || x->term < MAX(x->commit_term, x->applied_term);
        if (s->contexts[i].is_steady && state_has(x, STATE_BIT(TERM)) && x->term && !has_lost_term)
            add_claim(all, (struct claim){scope_of_indices(x), x->term, highest_committed(x), x});
    }
    map64_free(&highest_terms);
    sort_claims(all);

    const struct claim *highest = nullptr, *of_earlier_terms = nullptr;
    for (size_t i = 0; i < all->count; i++) {
        const struct claim *c = &all->list[i];
        if (i && c[-1].scope != c->scope) highest = of_earlier_terms = nullptr;
        if (i && c[-1].key != c->key) of_earlier_terms = highest;
        if (c->value && (!highest || c->value > highest->value)) highest = c;
        if (!of_earlier_terms || !is_leading(c->by) || !state_has(c->by, STATE_BIT(LAST))) continue;
        assert(of_earlier_terms->scope == c->scope && of_earlier_terms->key < c->key);
        test_rule(s, RULE_COMMITTED_SURVIVE, c->by->last >= of_earlier_terms->value, of_earlier_terms->by, c->by,
                  "%s leads term %lu with a log that ends at %lu, but %s has committed %lu in term %lu",
                  node_name(c->by->node).text, c->key, c->by->last, node_name(of_earlier_terms->by->node).text,
                  of_earlier_terms->value, of_earlier_terms->key);
    }
}

/* Some libraries use a configuration when it is in their log, and others only when they have applied it. */
static uint64_t last_index_of_members(const struct node_state *x) {
    bool has_both = state_has(x, STATE_BIT(COMMIT) | STATE_BIT(APPLIED));
    return has_both ? MIN(x->commit, x->applied) : highest_committed(x);
}

/* A report claims its members for a range of indices. Of the ranges that begin before it, only the one that reaches
 * furthest is compared: it overlaps all others that overlap the report. No entry has set the members of index 0, so
 * a node that joins may have any. */
static void test_members(struct rule_search *s, struct claims *all) {
    for (size_t i = 0; i < s->count; i++) {
        const struct node_state *x = &s->states[i];
        struct claim c = {scope_of_indices(x), x->members.index, last_index_of_members(x), x};
        if (s->contexts[i].has_steady_members && c.key && c.key <= c.value) add_claim(all, c);
    }
    sort_claims(all);

    const struct claim *furthest = all->list;
    for (size_t i = 1; i < all->count; i++) {
        const struct claim *c = &all->list[i];
        const struct used_members *a = &furthest->by->members, *b = &c->by->members;
        bool overlaps = furthest->scope == c->scope && c->key <= furthest->value;
        if (overlaps)
            test_rule(s, RULE_EQUAL_MEMBERS,
                      a->voters == b->voters && a->old_voters == b->old_voters && a->learners == b->learners,
                      furthest->by, c->by, "%s and %s have different members at the committed index %lu",
                      node_name(furthest->by->node).text, node_name(c->by->node).text, c->key);
        if (!overlaps || c->value > furthest->value) furthest = c;
    }
}

void check_joint_rules(struct rule_search *s) {
    static void (*const tests[])(struct rule_search *, struct claims *) = {test_leaders, test_hashes, test_entry_terms,
                                                                           test_later_leaders, test_members};
    struct claims all = {};
    for (size_t i = 0; i < sizeof tests / sizeof *tests; i++, all.count = 0) tests[i](s, &all);
    free(all.list);
}
