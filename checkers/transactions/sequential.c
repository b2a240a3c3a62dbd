/* Sequential consistency of registers whose values repeat. A read then does not name its write, so there is no graph of
 * dependencies, and the problem is NP-complete (Gibbons and Korach, SIAM J. Comput. 1997). A depth-first search merges
 * the processes into one order, and remembers the configurations that it has left. It places each read as soon as it
 * fits, and backtracks over the writes. */
#include "checkers/transactions/internal.h"

#define STEPS_PER_TRANSACTION 64u /* in the first round; each further round allows four times as many */
#define SMALL_MAX 64u             /* operations: more are not listed, and are first checked for linearizability */

struct cell {               /* a key with one of its values; the first cells are the keys without a value */
    uint32_t needed;        /* reads of ok transactions that are not placed yet */
    uint32_t read, written; /* reads and writes of all transactions that are not placed yet */
    uint64_t wanted_at;     /* the last step at which a ready transaction had to read it */
};

struct placed {
    uint32_t txn, at; /* at: where it was in `ready` */
    uint32_t ready_count;
    bool forced; /* no other transaction needs to be tried in its place */
};

struct merge {
    struct tables *t; /* `version` of a micro-operation is its cell */
    struct cell *cells;
    uint32_t *current, *replaced; /* cells: by key, and by micro-operation */
    uint32_t *child, *sibling;    /* lists of the transactions that become ready when an ok one is placed */
    uint32_t *ready, ready_count;
    struct placed *order;
    uint32_t depth, ok_left;
    uint64_t hash[2]; /* 128 bits that stand for the configuration */
    uint64_t steps;
    bool restricted; /* the window has excluded a transaction */
};

static bool constrains(const struct tables *t, uint32_t txn, const struct micro *m) {
    return m->kind == MICRO_READ && (m->known || t->h->f[txn] == OP_CAS);
}

static void hash_add(struct merge *s, uint64_t item, bool add) {
    for (uint32_t i = 0; i < 2; i++) s->hash[i] += add ? hash_mix(i, item) : -hash_mix(i, item);
}

/* Values that nobody will read count as one value. */
static void hash_key(struct merge *s, uint32_t key, bool add) {
    if (s->cells[s->current[key]].read) hash_add(s, (uint64_t)1 << 32 | s->current[key], add);
}

/* Equal transactions with unknown outcomes count as one, since either can replace the other. */
static uint64_t identity(const struct tables *t, uint32_t txn) {
    uint64_t id = t->status[txn] == OP_OK ? txn : UINT64_MAX;
    for (uint32_t i = t->first[txn]; t->status[txn] != OP_OK && i < t->first[txn + 1]; i++)
        id = hash_mix(id, 4u * t->micros[i].version + 2u * t->micros[i].kind + constrains(t, txn, &t->micros[i]));
    return id;
}

static void count_micro(struct merge *s, uint32_t txn, const struct micro *m, uint32_t change) {
    struct cell *c = &s->cells[m->version];
    if (m->kind == MICRO_WRITE) c->written += change;
    if (constrains(s->t, txn, m)) c->read += change;
    if (m->known) c->needed += change;
}

static void undo_micros(struct merge *s, uint32_t txn, uint32_t end) {
    while (end-- > s->t->first[txn]) {
        const struct micro *m = &s->t->micros[end];
        hash_key(s, m->key, false);
        count_micro(s, txn, m, 1);
        s->current[m->key] = s->replaced[end];
        hash_key(s, m->key, true);
    }
}

/* Refuses a transaction that reads another value, or overwrites one that is still needed and never comes back. */
static bool place(struct merge *s, uint32_t at, bool forced) {
    uint32_t txn = s->ready[at];
    for (uint32_t i = s->t->first[txn]; i < s->t->first[txn + 1]; i++) {
        const struct micro *m = &s->t->micros[i];
        const struct cell *now = &s->cells[s->replaced[i] = s->current[m->key]];
        if (m->version != s->replaced[i] &&
            (m->kind == MICRO_WRITE ? now->needed && !now->written : constrains(s->t, txn, m))) {
            undo_micros(s, txn, i);
            return false;
        }
        hash_key(s, m->key, false);
        count_micro(s, txn, m, (uint32_t)-1);
        if (m->kind == MICRO_WRITE) s->current[m->key] = m->version;
        hash_key(s, m->key, true);
    }
    hash_add(s, identity(s->t, txn), true);
    s->ok_left -= s->t->status[txn] == OP_OK;
    s->order[s->depth++] = (struct placed){txn, at, s->ready_count, forced};
    s->ready[at] = s->ready[--s->ready_count];
    for (uint32_t next = s->child[txn]; next != NONE; next = s->sibling[next]) s->ready[s->ready_count++] = next;
    return true;
}

static struct placed take_back(struct merge *s) {
    struct placed p = s->order[--s->depth];
    undo_micros(s, p.txn, s->t->first[p.txn + 1]);
    hash_add(s, identity(s->t, p.txn), false);
    s->ok_left += s->t->status[p.txn] == OP_OK;
    s->ready_count = p.ready_count;
    s->ready[p.ready_count - 1] = s->ready[p.at];
    s->ready[p.at] = p.txn;
    return p;
}

/* A transaction that only reads can come as soon as it fits, because it changes nothing. */
static bool place_reader(struct merge *s) {
    for (uint32_t at = 0; at < s->ready_count; at++) {
        uint32_t i = s->t->first[s->ready[at]], end = s->t->first[s->ready[at] + 1];
        while (i < end && s->t->micros[i].kind == MICRO_READ) i++;
        if (i == end && place(s, at, true)) return true;
    }
    return false;
}

/* A write with an unknown outcome can wait until just before the first read of its value. */
static bool can_wait(const struct merge *s, uint32_t txn) {
    const struct tables *t = s->t;
    if (t->status[txn] == OP_OK || t->h->f[txn] == OP_TXN) return false;
    const struct micro *write = &t->micros[t->first[txn + 1] - 1];
    return s->cells[write->version].wanted_at != s->steps || s->current[write->key] == write->version;
}

static uint32_t rank(const struct tables *t, uint32_t txn) {
    return t->status[txn] == OP_OK ? txn : t->count + txn;
}

/* Places the first writer from this rank on that fits. It may overtake transactions that had ended before it began only
 * if fewer than `window` others began in between. */
static bool place_writer(struct merge *s, uint32_t from, uint32_t window) {
    const struct tables *t = s->t;
    uint32_t horizon = t->count;
    for (uint32_t at = 0; at < s->ready_count; at++) {
        uint32_t txn = s->ready[at];
        if (t->after[txn] < horizon) horizon = t->after[txn];
        for (uint32_t i = t->first[txn]; i < t->first[txn + 1]; i++)
            if (constrains(t, txn, &t->micros[i])) s->cells[t->micros[i].version].wanted_at = s->steps;
    }
    while (!budget_spent_by(t->budget, s->ready_count)) {
        uint32_t best = NONE, best_rank = NONE;
        for (uint32_t at = 0; at < s->ready_count; at++) {
            uint32_t txn = s->ready[at];
            if (rank(t, txn) < from || rank(t, txn) > best_rank || can_wait(s, txn)) continue;
            s->restricted |= txn >= horizon + window;
            if (txn >= horizon + window) continue;
            best = at;
            best_rank = rank(t, txn);
        }
        if (best == NONE) break;
        if (place(s, best, false)) return true;
        from = best_rank + 1;
    }
    return false;
}

/* Counts the transactions in or out. `txns` is NULL for all. */
static void count_all(struct merge *s, const uint32_t *txns, uint32_t count, bool in) {
    const struct tables *t = s->t;
    struct map64 latest = {}; /* by process: its last ok transaction + 1 */
    s->ready_count = s->ok_left = 0;
    for (uint32_t n = 0; n < count; n++) {
        uint32_t txn = txns ? txns[n] : n;
        if (t->status[txn] == OP_FAIL || (t->status[txn] == OP_INFO && t->h->f[txn] == OP_READ)) continue;
        for (uint32_t i = t->first[txn]; i < t->first[txn + 1]; i++)
            count_micro(s, txn, &t->micros[i], in ? 1 : (uint32_t)-1);
        uint64_t *before = map64_put(&latest, t->h->process[txn], nullptr);
        s->child[txn] = NONE;
        if (*before) {
            s->sibling[txn] = s->child[*before - 1];
            s->child[*before - 1] = txn;
        } else {
            s->ready[s->ready_count++] = txn;
        }
        if (t->status[txn] == OP_OK) *before = txn + 1;
        s->ok_left += t->status[txn] == OP_OK;
    }
    map64_free(&latest);
}

static bool is_new(struct merge *s, struct map64 *seen, uint64_t *claimed_bytes) {
    bool inserted = false;
    if (!budget_claim_up_to(s->t->budget, claimed_bytes, map64_bytes(seen, 1))) return false;
    uint64_t *rest = map64_put(seen, s->hash[0], &inserted);
    if (!inserted && *rest == s->hash[1]) return false;
    *rest = s->hash[1];
    return true;
}

static enum decision search(struct merge *s, const uint32_t *txns, uint32_t count, uint32_t window, uint64_t effort) {
    struct budget *b = s->t->budget;
    struct map64 seen = {};
    uint64_t claimed_bytes = 0, last_step = s->steps + effort * count;
    bool forward = true;
    s->restricted = false;
    count_all(s, txns, count, true);
    while (s->ok_left && (forward || s->depth) && s->steps++ < last_step && !budget_spent_by(b, 16 + s->ready_count)) {
        if (forward) {
            forward = place_reader(s) || (is_new(s, &seen, &claimed_bytes) && place_writer(s, 0, window));
        } else {
            struct placed p = take_back(s);
            forward = !p.forced && place_writer(s, rank(s->t, p.txn) + 1, window);
        }
    }
    bool exhausted = !forward && !s->depth && !s->restricted && b->state == BUDGET_LEFT;
    enum decision d = !s->ok_left ? DECIDED_VALID : exhausted ? DECIDED_INVALID : UNDECIDED;
    while (s->depth) take_back(s);
    count_all(s, txns, count, false);
    map64_free(&seen);
    budget_release(b, claimed_bytes);
    return d;
}

static bool merge_start(struct merge *s, struct tables *t) {
    uint32_t micros = t->first[t->count], cells = t->keys;
    *s = (struct merge){.t = t,
                        .cells = memory_zeros(&t->memory, (uint64_t)t->keys + micros, sizeof *s->cells),
                        .current = memory_take(&t->memory, t->keys, sizeof *s->current),
                        .replaced = memory_take(&t->memory, micros, sizeof *s->replaced),
                        .child = memory_take(&t->memory, t->count, sizeof *s->child),
                        .sibling = memory_take(&t->memory, t->count, sizeof *s->sibling),
                        .ready = memory_take(&t->memory, t->count, sizeof *s->ready),
                        .order = memory_take(&t->memory, t->count, sizeof *s->order)};
    struct values values = {};
    struct map64 numbers = {};
    uint64_t claimed_bytes = 0;
    values_clear(&values);
    for (uint32_t i = 0; i < micros && !budget_spent(t->budget); i++) {
        struct micro *m = &t->micros[i];
        if (!budget_claim_up_to(t->budget, &claimed_bytes, map64_bytes(&numbers, 1) + values_bytes(&values))) break;
        m->version = (s->current[m->key] = m->key) & VERSION_NONE;
        if (m->value.kind == VALUE_NIL) continue;
        uint64_t *cell = map64_put(&numbers, (uint64_t)m->key << 32 | values_intern(&values, t->h, m->value), nullptr);
        if (!*cell) *cell = cells++;
        m->version = *cell & VERSION_NONE;
    }
    values_free(&values);
    map64_free(&numbers);
    budget_release(t->budget, claimed_bytes);
    return t->budget->state == BUDGET_LEFT;
}

static void set_no_order(const struct tables *t, const uint32_t *txns, uint32_t count, struct check_result *out) {
    uint32_t *ops = xmalloc(((size_t)count + 1) * sizeof *ops), named = 0;
    struct buffer text = {};
    for (uint32_t n = 0; n < count; n++)
        if (t->status[txns ? txns[n] : n] != OP_FAIL) ops[named++] = txns ? txns[n] : n;
    result_set(out, VERDICT_INVALID, "not sequential: no order that keeps the order of each client explains all reads");
    result_mark_table(out, &text);
    buffer_printf(&text, "No order of %u operation%s keeps the order of each client and explains all reads%s\n", named,
                  plural(named), named <= SMALL_MAX ? ":" : ".");
    if (named <= SMALL_MAX) check_print_ops(t->h, ops, named, &text);
    result_ops(out, ops, named);
    result_explain(out, &text);
    out->violations = 1u << G2_ITEM;
    result_cause(out, CAUSE_NOT_SEQUENTIAL, "");
    free(ops);
}

static uint32_t first_writer(const struct tables *t, uint32_t cell) {
    for (uint32_t txn = 0; txn < t->count; txn++)
        for (uint32_t i = t->first[txn]; i < t->first[txn + 1]; i++)
            if (t->micros[i].kind == MICRO_WRITE && t->micros[i].version == cell) return txn;
    return NONE;
}

/* Sets an invalid result if an ok transaction reads a value that nobody wrote, or only failed transactions. */
static bool finds_garbage(struct merge *s, struct check_result *out) {
    const struct tables *t = s->t;
    struct findings f = {};
    count_all(s, nullptr, t->count, true);
    for (uint32_t txn = 0; txn < t->count && !f.seen; txn++) {
        for (uint32_t i = t->first[txn]; i < t->first[txn + 1] && !f.seen; i++) {
            const struct micro *m = &t->micros[i];
            if (!m->known || m->version < t->keys || s->cells[m->version].written) continue;
            uint32_t failed = first_writer(t, m->version);
            findings_note(&f, failed == NONE ? GARBAGE_READ : G1A, txn, failed, i, m->value);
        }
    }
    count_all(s, nullptr, t->count, false);
    if (f.seen) findings_refute(t, &f, f.seen, "sequential", out);
    return f.seen != 0;
}

/* Returns whether the history is linearizable in a way that keeps the order of each process. */
static bool is_linearizable(const struct tables *t) {
    for (uint32_t txn = 0; txn < t->count; txn++)
        if (t->next_in_process[txn] < t->after[txn]) return false;
    struct budget part = budget_part(t->budget, 8);
    struct check_options o = budget_left_as_options(&part, &(struct check_options){.verdict_only = true});
    struct check_result r;
    check_plain_registers(t->h, &o, &r);
    bool valid = r.verdict == VERDICT_VALID;
    check_result_free(&r);
    return valid;
}

/* Searches in rounds, each of which may take four times as many steps as the last. A round first tries each key alone.
 * A violation on one key is one of the whole, and is found sooner; but valid keys do not make the whole valid. It then
 * tries the whole history with the writes in real-time order, then near that order, and then in any order. */
static enum decision decide(struct merge *s, const struct groups *keys, struct check_result *out) {
    static const uint32_t windows[] = {0, 8, 64, TRANSACTIONS_MAX};
    const struct tables *t = s->t;
    enum decision d = UNDECIDED;
    for (uint64_t effort = STEPS_PER_TRANSACTION; d == UNDECIDED && !budget_spent_now(t->budget); effort *= 4) {
        for (uint32_t g = 0; keys->count > 1 && g < keys->count; g++) {
            uint32_t count = keys->first[g + 1] - keys->first[g];
            if (search(s, keys->ops + keys->first[g], count, TRANSACTIONS_MAX, effort) != DECIDED_INVALID) continue;
            set_no_order(t, keys->ops + keys->first[g], count, out);
            return DECIDED_INVALID;
        }
        for (size_t i = 0; d == UNDECIDED && i < sizeof windows / sizeof *windows; i++)
            d = search(s, nullptr, t->count, windows[i], effort);
    }
    if (d == DECIDED_INVALID) set_no_order(t, nullptr, t->count, out);
    return d;
}

/*| @term sequential [checks/causal-models]
 *| All transactions fit into one order that agrees with the order within each process (Lamport 1979). This is the same
 *| as `strong-session-serializable`.
 *|
 *| `sequential` also accepts histories with repeated values and deletes. Avoid both if you can: when several writes
 *| could explain each read, a bug may go unnoticed, or the check may run out of time. */

void sequential_judge(struct tables *t, struct check_result *out) {
    struct merge s;
    struct groups keys = {};
    bool plain = !has_function(t->h, OP_TXN);
    if (!merge_start(&s, t) || (plain && !groups_make(&keys, t->h, t->budget))) {
        tables_unknown(t, out);
    } else if (!finds_garbage(&s, out)) {
        bool large = t->count > SMALL_MAX;
        enum decision d = plain && large && is_linearizable(t) ? DECIDED_VALID : decide(&s, &keys, out);
        if (d == DECIDED_VALID)
            result_set_valid(out, all_successes(t->h), "sequential: one order explains all reads of %u key%s", t->keys,
                             plural(t->keys));
        if (d == UNDECIDED) {
            tables_unknown(t, out);
            result_caveat(out, "values repeat, so harrow must search for an order; write each value only once%s",
                          has_function(t->h, OP_DELETE) ? ", and delete nothing" : "");
        }
    }
    memory_free(&keys.memory);
}
