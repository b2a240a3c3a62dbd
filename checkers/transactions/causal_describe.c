/* Writes the explanation of a violation of causal consistency: a cycle or a stale read, with the shortest path for each
 * claim that one transaction precedes another. */
#include "checkers/transactions/causal.h"

#include <stdio.h>
#include <stdlib.h>

const char *causal_pattern_name(enum causal_pattern pattern) {
    static const char *const names[] = {
        [CYCLIC_CO] = "CyclicCO", [WRITE_CO_INIT_READ] = "WriteCOInitRead", [WRITE_CO_READ] = "WriteCORead",
        [CYCLIC_CF] = "CyclicCF", [WRITE_HB_INIT_READ] = "WriteHBInitRead", [CYCLIC_HB] = "CyclicHB",
    };
    return names[pattern];
}

struct order_step { /* from comes directly before to */
    uint32_t from, to;
    struct cause why;
};

struct causal_description {
    const struct causal *s;
    struct order_step *steps;
    uint32_t steps_count, capacity;
    uint32_t *from; /* by transaction: its successor on the path of the last search */
    struct cause *why;
    uint32_t *queue;
    uint8_t *seen, *explained;  /* indexed by transaction, and by extra edge */
    uint32_t *txns, txns_count; /* T1, T2, ... */
    struct buffer text;
    struct memory memory;
};

static void add_step(struct causal_description *x, uint32_t from, uint32_t to, struct cause why) {
    ARRAY_ROOM(x->steps, x->steps_count, x->capacity);
    x->steps[x->steps_count++] = (struct order_step){from, to, why};
}

/* Adds the steps of the shortest path, using only the first `extras` extra edges. If from == to, it finds a cycle. */
static void add_path(struct causal_description *x, uint32_t from, uint32_t to, uint32_t extras) {
    uint32_t head = 0, tail = 0, node = from;
    memset(x->seen, 0, x->s->t->count);
    x->queue[tail++] = to;
    while (head < tail && !x->seen[from]) {
        uint32_t current = x->queue[head++], at = 0;
        for (struct cause c = causal_before(x->s, current, &at); c.txn != NONE; c = causal_before(x->s, current, &at)) {
            if (x->seen[c.txn] || (c.kind == CAUSE_CONFLICT && c.extra >= extras)) continue;
            x->seen[c.txn] = 1;
            x->from[c.txn] = current;
            x->why[c.txn] = c;
            x->queue[tail++] = c.txn;
        }
    }
    if (!x->seen[from]) return;
    do {
        add_step(x, node, x->from[node], x->why[node]);
        node = x->from[node];
    } while (node != to);
}

/* For each conflict edge, adds the path that shows why its reader must have seen the write. */
static void add_conflict_paths(struct causal_description *x, bool by_extras) {
    for (uint32_t i = 0; i < x->steps_count; i++) {
        struct cause why = x->steps[i].why;
        if (why.kind != CAUSE_CONFLICT || x->explained[why.extra]) continue;
        x->explained[why.extra] = 1;
        const struct causal_extra *e = &x->s->extras[why.extra];
        uint32_t source = x->s->t->writer[x->s->t->micros[e->micro].version];
        if (e->from != e->reader) add_path(x, e->from, e->reader, by_extras ? why.extra : 0);
        if (e->from == e->reader && source != NONE) add_path(x, source, e->to, why.extra);
    }
}

static uint32_t number_of(const struct causal_description *x, uint32_t txn) {
    uint32_t i = 0;
    while (i < x->txns_count && x->txns[i] != txn) i++;
    return i + 1;
}

static void mention(struct causal_description *x, uint32_t txn) {
    if (txn != NONE && number_of(x, txn) > x->txns_count) x->txns[x->txns_count++] = txn;
}

static struct phrase show_read(const struct tables *t, uint32_t micro) {
    const struct micro *m = &t->micros[micro];
    if (m->version < t->keys) return show("%s in its initial state", show_table_key(t, m->key).text);
    return show("%s at %s", show_table_key(t, m->key).text, show_value(t->h, m->value).text);
}

static void describe_step(struct causal_description *x, const struct order_step *p, struct check_result *out) {
    static const char *const kinds[] = {[CAUSE_PROCESS] = "process", [CAUSE_READ] = "wr", [CAUSE_CONFLICT] = "ww"};
    const struct tables *t = x->s->t;
    uint32_t from = number_of(x, p->from), to = number_of(x, p->to);
    buffer_printf(&x->text, "  T%u before T%u: ", from, to);
    size_t begin = x->text.size;
    if (p->why.kind == CAUSE_PROCESS) {
        buffer_printf(&x->text, "process %u did T%u first", t->h->process[t->op[p->from]], from);
    } else if (p->why.kind == CAUSE_READ) {
        uint32_t i = t->first[p->to];
        while (!t->micros[i].external || t->writer[t->micros[i].version] != p->from) i++;
        buffer_printf(&x->text, "T%u read %s, which T%u wrote", to, show_read(x->s->t, i).text, from);
    } else {
        const struct causal_extra *e = &x->s->extras[p->why.extra];
        uint32_t reader = number_of(x, e->reader), source = t->writer[t->micros[e->micro].version];
        buffer_printf(&x->text, "T%u read %s", reader, show_read(x->s->t, e->micro).text);
        if (e->from == e->reader && source == NONE) {
            buffer_printf(&x->text, ", and T%u wrote it", to);
        } else if (e->from == e->reader) {
            buffer_printf(&x->text, ", which T%u wrote; T%u comes after T%u and wrote the same key",
                          number_of(x, source), to, number_of(x, source));
        } else {
            buffer_printf(&x->text, ", which T%u wrote, although T%u wrote the same key and comes before T%u", to, from,
                          reader);
        }
    }
    result_edge(out, t->op[p->from], t->op[p->to], kinds[p->why.kind], buffer_text(&x->text) + begin);
    buffer_printf(&x->text, "\n");
}

static void describe_conclusion(struct causal_description *x, const struct causal_finding *f) {
    if (f->on != NONE) {
        buffer_printf(&x->text, "  So T%u would come before itself.\n", number_of(x, f->on));
        return;
    }
    buffer_printf(&x->text, "  But T%u read %s, although T%u, which comes before it, wrote another value",
                  number_of(x, f->reader), show_read(x->s->t, f->micro).text, number_of(x, f->older));
    if (f->source != NONE) buffer_printf(&x->text, ", and after T%u", number_of(x, f->source));
    buffer_printf(&x->text, ".\n");
}

static void collect(struct causal_description *x, const struct causal_finding *f) {
    const struct causal *s = x->s;
    bool by_extras = f->pattern >= WRITE_HB_INIT_READ;
    if (f->on != NONE) {
        add_path(x, f->on, f->on, s->extras_count);
    } else {
        if (f->source != NONE) add_path(x, f->source, f->older, s->extras_count);
        add_path(x, f->older, f->reader, s->extras_count);
    }
    add_conflict_paths(x, by_extras);
    x->txns = memory_take(&x->memory, 3 * (uint64_t)x->steps_count + 2, sizeof *x->txns);
    for (uint32_t i = 0; i < x->steps_count; i++) {
        const struct order_step *p = &x->steps[i];
        mention(x, p->from);
        mention(x, p->to);
        if (p->why.kind == CAUSE_CONFLICT) mention(x, s->extras[p->why.extra].reader);
    }
    if (f->on != NONE) return;
    mention(x, f->source);
    mention(x, f->older);
    mention(x, f->reader);
}

void causal_explain(const struct causal *s, const struct causal_finding *f, struct check_result *out) {
    uint64_t count = s->t->count;
    struct causal_description x = {.s = s};
    x.from = memory_take(&x.memory, count, sizeof *x.from);
    x.why = memory_take(&x.memory, count, sizeof *x.why);
    x.queue = memory_take(&x.memory, count + 1, sizeof *x.queue);
    x.seen = memory_take(&x.memory, count, 1);
    x.explained = memory_zeros(&x.memory, s->extras_count, 1);
    collect(&x, f);
    buffer_printf(&x.text, "%s:\n", causal_pattern_name(f->pattern));
    transactions_print_list(s->t, x.txns, x.txns_count, &x.text);
    for (uint32_t i = 0; i < x.steps_count; i++) describe_step(&x, &x.steps[i], out);
    describe_conclusion(&x, f);
    for (uint32_t i = 0; i < x.txns_count; i++) x.txns[i] = s->t->op[x.txns[i]];
    result_ops(out, x.txns, x.txns_count);
    result_explain(out, &x.text);
    free(x.steps);
    memory_free(&x.memory);
}
