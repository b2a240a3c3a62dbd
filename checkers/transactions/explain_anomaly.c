/* Writes the explanation of an anomaly: its transactions, and the reason for each edge of its cycle. */
#include "checkers/transactions/internal.h"

#define CYCLE_SHOWN_MAX 12u
#define MICROS_SHOWN_MAX 16u

struct description {
    const struct tables *t;
    const uint32_t *txns; /* T1, T2, ... */
    uint32_t count;
    struct buffer text;
    struct check_result *out; /* gets the edges of a cycle */
};

struct phrase show_table_key(const struct tables *t, uint32_t key) {
    struct value v = t->key_table.values[key];
    return v.kind == VALUE_STRING ? show_text(t->h, v.string) : show_value(t->h, v);
}

static void print_micro(const struct tables *t, const struct micro *m, struct buffer *out) {
    const char *f = m->kind == MICRO_READ ? "r" : t->workload == TRANSACTIONS_LIST_APPEND ? "append" : "w";
    struct phrase value = m->kind == MICRO_READ && !m->known ? show("?") : show_value(t->h, m->value);
    buffer_printf(out, "%s %s %s", f, show_table_key(t, m->key).text, value.text);
}

void transactions_name(const struct tables *t, const uint32_t *txns, uint32_t count, struct buffer *out,
                       struct check_result *result) {
    struct picture *p = result_picture(result);
    p->transactions = xrealloc(p->transactions, count * sizeof *txns);
    p->transactions_count = count;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t txn = p->transactions[i] = txns[i];
        static const char *const states[] = {"", "", " (failed)", " (unknown outcome)"};
        buffer_printf(out, "  T%u = operation %u of client %s%s: ", i + 1, txn, client_of_op(t->h, txn).text,
                      states[t->status[txn]]);
        for (uint32_t m = t->first[txn]; m < t->first[txn + 1]; m++) {
            if (m - t->first[txn] == MICROS_SHOWN_MAX) {
                buffer_printf(out, ", and %u more", t->first[txn + 1] - m);
                break;
            }
            if (m > t->first[txn]) buffer_printf(out, ", ");
            print_micro(t, &t->micros[m], out);
        }
        buffer_printf(out, "\n");
    }
}

/* Returns the first direct successor of version v that b wrote, or VERSION_NONE. */
static uint32_t followed_by(const struct tables *t, uint32_t v, uint32_t b) {
    for (uint32_t n = t->next_first[v]; n < t->next_first[v + 1]; n++)
        if (t->writer[NEXT_VERSION(t->next[n])] == b) return t->next[n];
    return VERSION_NONE;
}

static struct phrase show_version(const struct tables *t, uint32_t version) {
    return version < t->keys ? show("in its initial state") : show_value(t->h, t->micros[t->written[version]].value);
}

/* Among the transactions that wrote or read the version, finds the first to end and the last to begin, or NONE. */
static void find_first_and_last_access(const struct tables *t, uint32_t version, uint32_t *ended, uint32_t *began) {
    *ended = *began = NONE;
    for (uint32_t txn = 0; txn < t->count; txn++) {
        for (uint32_t i = t->first[txn]; i < t->first[txn + 1] && t->happened[txn]; i++) {
            const struct micro *m = &t->micros[i];
            if (m->version != version || (m->kind == MICRO_READ && !m->external)) continue;
            if (*ended == NONE || t->after[txn] < t->after[*ended]) *ended = txn;
            *began = txn;
        }
    }
}

/* Explains why version `next` follows v, if that order was inferred. */
static void describe_inferred(struct description *s, uint32_t v, uint32_t next) {
    const struct tables *t = s->t;
    uint32_t ended, began, other;
    if (t->from_serial) {
        buffer_printf(&s->text, " (this order follows from the dependencies between the transactions)");
        return;
    }
    if (next >> ORDER_SHIFT != ORDER_REALTIME) return;
    find_first_and_last_access(t, v, &ended, &other);
    find_first_and_last_access(t, NEXT_VERSION(next), &other, &began);
    if (ended == NONE || began == NONE) return;
    buffer_printf(&s->text,
                  " (in that order: operation %u, which had %s, ended before operation %u began, which had %s)", ended,
                  show_version(t, v).text, began, show_version(t, NEXT_VERSION(next)).text);
}

static bool describe_ww(struct description *s, uint32_t a, uint32_t b, const char *from, const char *to) {
    const struct tables *t = s->t;
    bool lists = t->workload == TRANSACTIONS_LIST_APPEND;
    for (uint32_t i = t->first[a]; i < t->first[a + 1]; i++) {
        if (t->micros[i].kind != MICRO_WRITE) continue;
        uint32_t v = t->micros[i].version, next = followed_by(t, v, b);
        if (next == VERSION_NONE) continue;
        buffer_printf(&s->text, "%s %s %s to %s, and %s %s %s%s", from, lists ? "appended" : "wrote",
                      show_version(t, v).text, show_table_key(s->t, t->micros[i].key).text, to,
                      lists ? "appended" : "overwrote it with", show_version(t, NEXT_VERSION(next)).text,
                      lists ? " after it" : "");
        describe_inferred(s, v, next);
        return true;
    }
    return false;
}

static bool describe_wr(struct description *s, uint32_t a, uint32_t b, const char *from, const char *to) {
    const struct tables *t = s->t;
    for (uint32_t i = t->first[b]; i < t->first[b + 1]; i++) {
        const struct micro *m = &t->micros[i];
        if (!is_dependency(m) || t->writer[m->version] != a) continue;
        bool lists = t->workload == TRANSACTIONS_LIST_APPEND;
        buffer_printf(&s->text, "%s %s %s to %s, and %s read it", from, lists ? "appended" : "wrote",
                      show_version(t, m->version).text, show_table_key(t, m->key).text, to);
        return true;
    }
    return false;
}

static bool describe_rw(struct description *s, uint32_t a, uint32_t b, const char *from, const char *to) {
    const struct tables *t = s->t;
    bool lists = t->workload == TRANSACTIONS_LIST_APPEND;
    for (uint32_t i = t->first[a]; i < t->first[a + 1]; i++) {
        const struct micro *m = &t->micros[i];
        if (!is_dependency(m)) continue;
        uint32_t next = followed_by(t, m->version, b);
        if (next == VERSION_NONE) continue;
        const char *at = m->version < t->keys ? "" : lists ? " up to" : " at";
        buffer_printf(&s->text, "%s read %s%s %s, and %s %s %s, which %s did not see", from,
                      show_table_key(s->t, m->key).text, at, show_version(t, m->version).text, to,
                      lists ? "appended" : "wrote", show_version(t, NEXT_VERSION(next)).text, from);
        describe_inferred(s, m->version, next);
        return true;
    }
    return false;
}

static void describe_edge(struct description *s, uint32_t i, uint32_t kind) {
    const struct tables *t = s->t;
    uint32_t j = (i + 1) % s->count, a = s->txns[i], b = s->txns[j];
    char from[16], to[16];
    snprintf(from, sizeof from, "T%u", i + 1);
    snprintf(to, sizeof to, "T%u", j + 1);
    buffer_printf(&s->text, "  %s before %s: ", from, to);
    size_t begin = s->text.size;
    bool described = kind == EDGE_WW   ? describe_ww(s, a, b, from, to)
                     : kind == EDGE_WR ? describe_wr(s, a, b, from, to)
                     : kind == EDGE_RW ? describe_rw(s, a, b, from, to)
                                       : false;
    if (!described && kind == EDGE_REALTIME) {
        buffer_printf(&s->text, "%s had ended %s before %s began", from, show_gap(t->h, a, b).text, to);
    } else if (!described) {
        buffer_printf(&s->text, "client %s did %s first", client_of_op(t->h, a).text, from);
    }
    static const char *const kinds[] = {
        [EDGE_WW] = "ww", [EDGE_WR] = "wr", [EDGE_RW] = "rw", [EDGE_PROCESS] = "process", [EDGE_REALTIME] = "realtime"};
    result_edge(s->out, a, b, kinds[kind], buffer_text(&s->text) + begin);
    buffer_printf(&s->text, "\n");
}

static void describe_cycle(struct description *s, const struct finding *f) {
    for (uint32_t i = 0; i < s->count; i++) {
        if (i == CYCLE_SHOWN_MAX && s->count > CYCLE_SHOWN_MAX + 1) {
            buffer_printf(&s->text, "  ... and so on through %u more transactions, back to T1\n", s->count - i);
            break;
        }
        describe_edge(s, i, f->kinds[i]);
    }
    buffer_printf(&s->text, "  So T1 would come before itself.\n");
}

/* Names the first elements in which the two reads differ. */
static bool describe_difference(struct description *s, const struct finding *f) {
    const struct tables *t = s->t;
    const struct micro *read = &t->micros[f->micro], *end = t->micros + t->first[s->txns[s->count - 1] + 1];
    for (const struct micro *m = t->micros + t->first[s->txns[s->count - 1]]; m < end; m++) {
        if (m->kind != MICRO_READ || m->key != read->key || !list_size(m->value)) continue;
        uint32_t same = history_list_common(t->h, read->value, m->value);
        if (same == read->value.size || same == m->value.size) continue;
        buffer_printf(&s->text, "T1 read %s as element %u of the list, but T%u read %s there",
                      show_value(t->h, t->h->pool[read->value.first + same]).text, same + 1, s->count,
                      show_value(t->h, t->h->pool[m->value.first + same]).text);
        return true;
    }
    return false;
}

static void describe_without_cycle(struct description *s, uint32_t anomaly, const struct finding *f) {
    static const struct {
        const char *before, *after; /* printed around the value; without `after`, the value is omitted */
    } phrases[CYCLES_FIRST] = {
        [DUPLICATE_ELEMENTS] = {"T1 read ", " twice in one list"},
        [GARBAGE_READ] = {"T1 read ", ", which nobody wrote"},
        [TORN_WRITES] = {"T1 read ", " without what T2 had appended before it"},
        [G1A] = {"T1 read ", ", which T2 wrote, and T2 failed"},
        [DIRTY_UPDATE] = {"T1 wrote on top of ", ", which T2 wrote, and T2 failed"},
        [G1B] = {"T1 read the state after ", ", but T2, which wrote that value, later wrote the key again"},
        [INCOMPATIBLE_ORDER] = {"neither of the two lists is a prefix of the other", nullptr},
        [FUTURE_READ] = {"T1 read ", " before it wrote that itself"},
        [INTERNAL] = {"T1 read ", ", which contradicts its own earlier reads and writes"},
        [LOST_UPDATE] = {"T1 and T2 read the same version, and both overwrote it", nullptr},
    };
    assert(anomaly < CYCLES_FIRST);
    buffer_printf(&s->text, "Key %s: ", show_table_key(s->t, s->t->micros[f->micro].key).text);
    if (anomaly == INCOMPATIBLE_ORDER && describe_difference(s, f)) return;
    buffer_printf(&s->text, "%s", phrases[anomaly].before);
    if (phrases[anomaly].after)
        buffer_printf(&s->text, "%s%s", show_value(s->t->h, f->value).text, phrases[anomaly].after);
}

void findings_explain(const struct tables *t, const struct findings *f, uint32_t anomalies, struct check_result *out) {
    uint32_t anomaly = (uint32_t)__builtin_ctz(anomalies);
    const struct finding *n = &f->of[anomaly];
    struct description s = {
        .t = t, .out = out, .txns = n->txns, .count = n->txns[1] == NONE || n->txns[1] == n->txns[0] ? 1 : 2};
    if (n->cycle) {
        s.txns = n->cycle;
        s.count = n->length;
    }
    anomaly_print(anomaly, &s.text);
    buffer_printf(&s.text, ":\n");
    transactions_name(t, s.txns, s.count > CYCLE_SHOWN_MAX ? CYCLE_SHOWN_MAX + 1 : s.count, &s.text, out);
    if (n->cycle) {
        describe_cycle(&s, n);
    } else {
        buffer_printf(&s.text, "  ");
        size_t begin = s.text.size;
        describe_without_cycle(&s, anomaly, n);
        result_conclusion(out, buffer_text(&s.text) + begin);
        buffer_printf(&s.text, "\n");
    }
    result_ops(out, s.txns, s.count);
    result_explain(out, &s.text);
}
