/* Gets from "no anomaly was found" to "the model holds". If the order of versions was inferred only in part, the
 * rest of it may hide a cycle. So this file looks for a complete order, which is a proof.
 *
 * Finding none proves nothing, unless all orders were tried. That takes too long for a hundred transactions, but
 * gives a definite answer for a counterexample that was reduced to a few.
 *
 * For lists, the absence of anomalies is already a proof, except under snapshot isolation (unread_appends.c). For
 * registers, the problem is NP-complete (Papadimitriou, J. ACM 1979). So harrow derives more of the order of versions
 * (infer.c), and builds a serial order. For up to SMALL_MAX transactions, it tries all orders. */
#include "checkers/transactions/internal.h"

#define SMALL_MAX 48u
#define TRIED_MAX 20000u

struct commits {
    const struct tables *t;
    enum order order;
    uint32_t txns[SMALL_MAX], count;
    uint64_t placed; /* bits of txns */
    uint32_t tried;
    uint64_t before[SMALL_MAX]; /* bits of those that must have committed when it starts */
    uint32_t place[SMALL_MAX];  /* of those that are placed: how many had committed with it */
    uint32_t *states;           /* states[n * keys + k]: the version of k after n commits */
};

static bool take_transactions(struct commits *c) {
    for (uint32_t txn = 0; txn < c->t->count; txn++) {
        if (!c->t->happened[txn]) continue;
        if (c->count == SMALL_MAX) return false;
        c->txns[c->count++] = txn;
    }
    return c->t->budget->state == BUDGET_LEFT;
}

#define STATES_MAX (UINT64_C(1) << 20)

static bool write_in_common(const struct tables *t, uint32_t a, uint32_t b) {
    for (uint32_t m = t->first[a]; m < t->first[a + 1]; m++)
        if (t->micros[m].kind == MICRO_WRITE && transaction_writes(t, b, t->micros[m].key)) return true;
    return false;
}

static void collect_before(struct commits *c) {
    const struct tables *t = c->t;
    for (uint32_t i = 0; i < c->count; i++) {
        for (uint32_t j = 0; j < c->count; j++) {
            uint32_t a = c->txns[i], b = c->txns[j];
            bool before = c->order >= ORDER_REALTIME && t->after[a] <= b;
            before |= c->order >= ORDER_PROCESS && t->next_in_process[a] == b;
            for (uint32_t m = t->first[a]; m < t->first[a + 1] && a != b; m++) {
                if (t->micros[m].kind != MICRO_WRITE) continue;
                uint32_t v = t->micros[m].version;
                for (uint32_t n = t->next_first[v]; n < t->next_first[v + 1]; n++)
                    before |= t->writer[NEXT_VERSION(t->next[n])] == b;
            }
            if (before) c->before[j] |= UINT64_C(1) << i;
        }
    }
}

static bool reads_fit(const struct commits *c, uint32_t txn, const uint32_t *state) {
    const struct tables *t = c->t;
    for (uint32_t m = t->first[txn]; m < t->first[txn + 1]; m++)
        if (t->micros[m].external && state[t->micros[m].key] != t->micros[m].version) return false;
    return true;
}

static bool commit_next(struct commits *c, uint32_t placed);

/* It commits next, if there is a moment to start at: behind all that must have committed before, and behind the last
 * that wrote what it writes, for else that one would have won. */
static bool commit_this(struct commits *c, uint32_t at, uint32_t placed) {
    const struct tables *t = c->t;
    uint32_t txn = c->txns[at], earliest = 0, start = placed + 1;
    for (uint32_t i = 0; i < c->count; i++)
        if (c->placed >> i & 1 && (c->before[at] >> i & 1 || write_in_common(t, txn, c->txns[i])))
            if (c->place[i] > earliest) earliest = c->place[i];
    while (start > earliest && !reads_fit(c, txn, c->states + (size_t)(start - 1) * t->keys)) start--;
    if (start <= earliest) return false;
    uint32_t *now = c->states + (size_t)placed * t->keys, *next = now + t->keys;
    memcpy(next, now, t->keys * sizeof *now);
    for (uint32_t m = t->first[txn]; m < t->first[txn + 1]; m++)
        if (t->micros[m].kind == MICRO_WRITE) next[t->micros[m].key] = t->micros[m].version;
    c->place[at] = placed + 1;
    c->placed |= UINT64_C(1) << at;
    bool found = commit_next(c, placed + 1);
    c->placed &= ~(UINT64_C(1) << at);
    return found;
}

static bool commit_next(struct commits *c, uint32_t placed) {
    if (placed == c->count) return true;
    if (++c->tried > TRIED_MAX || budget_spent_now(c->t->budget)) return false;
    for (uint32_t i = 0; i < c->count; i++)
        if (!(c->placed >> i & 1) && (c->before[i] & ~c->placed) == 0 && commit_this(c, i, placed)) return true;
    return false;
}

/* Like certify_snapshots, but tries all orders. UNDECIDED if the history is too large or the search too slow. */
static enum decision try_snapshots(const struct tables *t, enum order order) {
    struct commits c = {.t = t, .order = order};
    if (!take_transactions(&c) || (c.count + UINT64_C(1)) * t->keys > STATES_MAX) return UNDECIDED;
    collect_before(&c);
    c.states = xmalloc((size_t)(c.count + 1) * t->keys * sizeof *c.states);
    for (uint32_t k = 0; k < t->keys; k++) c.states[k] = k;
    bool found = commit_next(&c, 0);
    free(c.states);
    if (found) return DECIDED_VALID;
    return c.tried > TRIED_MAX || t->budget->state != BUDGET_LEFT ? UNDECIDED : DECIDED_INVALID;
}

/* position: of commits, the last first. */
static void order_by_commit(struct tables *t, const uint32_t *position) {
    struct memory memory = {.budget = t->budget};
    struct ranked_index *all = memory_take(&memory, t->versions, sizeof *all);
    struct pairs p = {.budget = t->budget};
    uint32_t count = 0;
    if (!all) return;
    for (uint32_t v = t->keys; v < t->versions; v++) {
        if (!tables_committed(t, v) || !t->last_of_writer[v]) continue;
        int64_t key = t->micros[t->written[v]].key;
        all[count++] = (struct ranked_index){key << 32 | (UINT32_MAX - position[t->writer[v]]), v};
    }
    bool sorted = sort_within(t->budget, all, count, sizeof *all, order_ranks);
    for (uint32_t i = 0; i < count && sorted; i++) {
        uint32_t key = (uint32_t)(all[i].rank >> 32);
        pairs_add(&p, i && all[i - 1].rank >> 32 == key ? all[i - 1].index : key, all[i].index, ORDER_DATA);
    }
    tables_order(t, &p);
    pairs_free(&p);
    memory_free(&memory);
}

enum decision certify_snapshots(struct tables *t, const struct graph *g, enum order order) {
    struct view w = {.g = g, .kinds = KINDS_ALL, .order = order, .snapshots = true};
    struct components c;
    struct graph total = {};
    enum decision d = UNDECIDED;
    const struct tables inferred = *t; /* with an order of versions that is put aside */
    t->next_memory = (struct memory){.budget = t->budget};
    if (components_allocate(&c, &w, false, t->budget) && components_find(&c, &w, nullptr, 0, t->budget))
        order_by_commit(t, c.position + g->nodes);
    memory_free(&c.memory);
    if (t->budget->state == BUDGET_LEFT && graph_make(&total, t)) {
        w.g = &total;
        if (components_allocate(&c, &w, false, t->budget) && components_find(&c, &w, nullptr, 0, t->budget))
            d = c.count ? UNDECIDED : DECIDED_VALID;
        memory_free(&c.memory);
    }
    memory_free(&total.memory);
    memory_free(&t->next_memory);
    *t = inferred;
    return d == UNDECIDED ? try_snapshots(t, order) : d;
}

#define ROUNDS_MAX 8u

/* What was inferred last may be a contradiction, or lead to more. */
static bool infer_more(struct tables *t, enum order order, struct findings *f, uint32_t *news) {
    struct graph g;
    bool good = graph_make(&g, t) && cycles_find(&g, order, f) && f->seen >> CYCLES_FIRST == 0;
    *news = good ? infer_versions(t, &g, order) : 0;
    memory_free(&g.memory);
    return good;
}

enum decision certify_serial(struct tables *t, const struct graph *g, enum order order, struct findings *f) {
    enum decision d = witness_find(t, order);
    uint32_t news = d == UNDECIDED ? infer_versions(t, g, order) : 0;
    if (news == 0) return d;
    for (uint32_t round = 0; round < ROUNDS_MAX && news; round++)
        if (!infer_more(t, order, f, &news)) return t->budget->state == BUDGET_LEFT ? DECIDED_INVALID : UNDECIDED;
    return witness_find(t, order);
}
