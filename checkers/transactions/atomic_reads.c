/* Atomic visibility: a transaction that has seen a write of another must not miss the other's remaining writes. Read
 * atomic asks this of all its reads (Cerone, Bernardi and Gotsman, CONCUR 2015), monotonic atomic view only of the
 * later ones (Bailis et al., VLDB 2014). A list shows what a read missed. For a register, the other's version must be
 * older than the one that was read, and these orders must form no cycle (Biswas and Enea, OOPSLA 2019). */
#include "checkers/transactions/internal.h"

struct atomic_reads {
    struct tables *t;
    bool lists;
    uint32_t *shown_by; /* by version of a list: the last read that was looked at and has it */
    struct pairs older;
    struct check_result *out;
};

static uint32_t versions_in(const struct atomic_reads *a, const struct micro *m) {
    return m->known && a->lists ? m->value.size : m->known;
}

static uint32_t version_in(const struct atomic_reads *a, const struct micro *m, uint32_t i) {
    return a->lists ? tables_find(a->t, m->key, a->t->h->pool[m->value.first + i]) : m->version;
}

static void set_fractured(const struct tables *t, const uint32_t *txns, uint32_t count, const char *why,
                          struct check_result *out) {
    struct buffer text = {};
    buffer_printf(&text, "fractured-read:\n");
    transactions_name(t, txns, count, &text, out);
    result_conclusion(out, why);
    buffer_printf(&text, "  %s\n", why);
    result_ops(out, txns, count);
    result_explain(out, &text);
    out->violations = 1u << ANOMALIES_END;
    result_cause(out, CAUSE_FRACTURED_READ, "");
}

/* Returns whether the read certainly misses a write of `writer`. Otherwise notes the order that the read needs. */
static bool misses(struct atomic_reads *a, uint32_t read, uint32_t writer) {
    const struct tables *t = a->t;
    const struct micro *r = &t->micros[read];
    for (const struct micro *m = t->micros + t->first[writer]; m < t->micros + t->first[writer + 1]; m++) {
        if (m->key != r->key) continue;
        if (!a->lists && m->rmw && m->version == r->version) return true;
        if (m->kind != MICRO_WRITE) continue;
        if (a->lists ? a->shown_by[m->version] != read : r->version < t->keys) return true;
        if (!a->lists && t->last_of_writer[m->version] && m->version != r->version)
            pairs_add(&a->older, m->version, r->version, ORDER_DATA);
    }
    return false;
}

/* Compares a read with what the micro-operations of its transaction before `end` have seen. */
static bool is_fractured(struct atomic_reads *a, uint32_t txn, uint32_t read, uint32_t end) {
    const struct tables *t = a->t;
    const struct micro *r = &t->micros[read];
    for (uint32_t i = 0; a->lists && i < versions_in(a, r); i++) a->shown_by[version_in(a, r, i)] = read;
    for (const struct micro *m = t->micros + t->first[txn]; m < t->micros + end; m++) {
        for (uint32_t i = 0; m != r && i < versions_in(a, m) && !budget_spent(t->budget); i++) {
            uint32_t writer = t->writer[version_in(a, m, i)];
            if (writer == NONE || writer == txn || !misses(a, read, writer)) continue;
            struct phrase why = show("T2 saw what T1 wrote to %s, but another of its reads missed what T1 wrote to %s",
                                     show_table_key(t, m->key).text, show_table_key(t, r->key).text);
            set_fractured(t, (uint32_t[]){writer, txn}, 2, why.text, a->out);
            return true;
        }
    }
    return false;
}

/* Names the transactions of one component, and those that read from them. */
static void set_cyclic(const struct tables *t, const uint32_t *component, struct check_result *out) {
    uint32_t *txns = xmalloc(t->count * sizeof *txns), count = 0;
    for (uint32_t txn = 0; txn < t->count; txn++) {
        bool named = component[txn] == 1;
        for (const struct micro *m = t->micros + t->first[txn]; m < t->micros + t->first[txn + 1]; m++)
            named |= m->external && m->version >= t->keys && component[t->writer[m->version]] == 1;
        if (named) txns[count++] = txn;
    }
    set_fractured(t, txns, count,
                  "In every order of the writes, a transaction sees one write of another and misses a second.", out);
    free(txns);
}

static bool older_versions_form_a_cycle(struct atomic_reads *a) {
    struct tables t = *a->t;
    struct graph g = {};
    struct components c = {};
    const struct view w = {.g = &g, .kinds = 1u << EDGE_WW | 1u << EDGE_WR};
    t.next_memory = (struct memory){.budget = t.budget};
    tables_order(&t, &a->older);
    bool cycle = t.budget->state == BUDGET_LEFT && graph_make(&g, &t) && components_allocate(&c, &w, false, t.budget) &&
                 components_find(&c, &w, nullptr, 0, t.budget) && c.count;
    if (cycle) set_cyclic(&t, c.of, a->out);
    memory_free(&c.memory);
    memory_free(&g.memory);
    memory_free(&t.next_memory);
    return cycle;
}

bool fractured_read_find(struct tables *t, enum atomicity atomicity, struct check_result *out) {
    struct atomic_reads a = {.t = t, .lists = t->workload == TRANSACTIONS_LIST_APPEND, .out = out};
    a.shown_by = memory_nones(&t->memory, t->versions, sizeof *a.shown_by);
    a.older.budget = t->budget;
    bool found = false;
    for (uint32_t txn = 0; txn < t->count && !found && !budget_spent(t->budget); txn++)
        for (uint32_t i = t->first[txn]; i < t->first[txn + 1] && !found; i++)
            if (t->micros[i].known && (a.lists || t->writer[t->micros[i].version] != txn))
                found = is_fractured(&a, txn, i, atomicity == ATOMIC_ALL_READS ? t->first[txn + 1] : i);
    if (!found && !a.lists) found = older_versions_form_a_cycle(&a);
    pairs_free(&a.older);
    return found;
}
