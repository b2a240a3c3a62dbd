/* Causal consistency of registers whose values are written once each: the three that Bouajjani, Enea, Guerraoui and
 * Hamza tell apart (POPL 2017), each by the patterns that it forbids. What happened before a transaction, as far as its
 * process could know, is its causal past: what the process did before, what wrote the values that it read, and what
 * is in the causal past of these (the order CO).
 *
 * causal              each transaction can be explained by some order of its causal past
 * causal-memory       each process can explain all that itself has read by one such order (Ahamad et al., Distributed
 *                     Computing 1995)
 * causal-convergence  all transactions can be explained by one order, of which each knows its causal past
 *
 * The patterns were found for operations that read or write one key. Transactions of several are taken here as one
 * step; then causal needs one pattern more, a CyclicCF within what a single transaction has read.
 *
 * The causal past is kept as a vector clock, one entry for each process: so the last of a process's writes of a key in
 * some past is found by its number, and it stands for all before it. causal and causal-convergence take n times the
 * number of processes that happened to act; causal-memory that again for each process that reads.
 *
 * The explanation of a violation is a cycle or a stale read, with the shortest path for each claim that one
 * transaction precedes another. */
#include "checkers/transactions/internal.h"

/*| @term causal [checks/causal-models]
 *| For each transaction, some order of its causal past explains what it read.
 *|
 *| The three causal models find every violation, but need unique values on each key. Their memory use grows with the
 *| number of processes. As in Jepsen, a client becomes a new process after each timeout, so thousands of timeouts can
 *| exhaust the memory.
 *|
 *| Besides the [anomalies](models.md#anomalies) `garbage-read`, `G1a`, `G1b` and `internal`, a result can name the
 *| following violations, which Bouajjani, Enea, Guerraoui and Hamza defined (POPL 2017):
 *|
 *| - `CyclicCO`: a transaction is in its own causal past. This violates `causal`.
 *| - `WriteCOInitRead`, `WriteCORead`: a read returned the initial or an old value, although a newer write is in its
 *|   causal past. This violates `causal`.
 *| - `CyclicCF`: the causal order contradicts the order in which conflicting writes were seen. This violates
 *|   `causal-convergence`, and also `causal` if a single transaction shows the contradiction.
 *| - `WriteHBInitRead`, `CyclicHB`: the reads of one process imply an impossible order. It puts a write before a read
 *|   of the initial value (`WriteHBInitRead`), or has a cycle (`CyclicHB`). This violates `causal-memory`.
 *| @alias CyclicCO WriteCOInitRead WriteCORead CyclicCF WriteHBInitRead CyclicHB */

/*| @term causal-memory [checks/causal-models]
 *| Like `causal`, but a single order must explain all the reads of a process (Ahamad et al. 1995). */

/*| @term causal-convergence [checks/causal-models]
 *| Like `causal`, but a single order must explain the reads of all transactions, so all replicas end up equal. */

enum causal_pattern {
    CYCLIC_CO,          /* a transaction is in its own causal past */
    WRITE_CO_INIT_READ, /* the initial value was read, with a write of the key in the causal past */
    WRITE_CO_READ,      /* a value was read, but overwritten in the reader's causal past */
    CYCLIC_CF,          /* CO and the order in which conflicting writes were seen contradict one another */
    WRITE_HB_INIT_READ, /* like WRITE_CO_INIT_READ, in the order that all reads of a process imply */
    CYCLIC_HB,
};

struct causal_write { /* a transaction's last write to a key */
    uint32_t key, chain, place, txn;
};

/* An extra edge: `from` precedes `to`, because `reader` saw both write a key and read the value of `to`. If `from` is
 * the reader itself, `to` overwrote the value that it read. */
struct causal_extra {
    uint32_t from, to, reader, micro;
    uint32_t next; /* the next edge with the same `to`, or NONE */
};

struct causal {
    const struct tables *t;
    uint32_t chains;             /* processes of transactions that happened */
    uint32_t *chain, *place;     /* by transaction; places count from 1 */
    uint32_t *before;            /* by transaction: the previous one of its process, or NONE */
    uint32_t *clocks;            /* vector clocks: clocks[txn * chains + c] transactions of c precede or are txn */
    struct causal_write *writes; /* sorted by key, chain, place */
    uint32_t writes_count;
    uint32_t *groups, groups_count; /* where each run of writes with one key and chain begins; then the end */
    uint32_t *key_groups;           /* by key: its first group, or NONE */
    struct causal_extra *extras;
    uint32_t *extras_of; /* by `to`: its last extra edge, or NONE */
    uint32_t extras_count, extras_capacity;
    uint8_t *state; /* while clocks are computed: 0 not seen, 1 under way, 2 done */
    uint32_t *stack, *at;
    struct memory memory;
};

/* Why a transaction comes before another. */
struct cause {
    uint32_t txn; /* NONE: no more */
    enum { CAUSE_PROCESS, CAUSE_READ, CAUSE_CONFLICT } kind;
    uint32_t extra; /* of CONFLICT */
};

#define AT_END UINT32_MAX

/* Iterates over the direct predecessors of txn. *at starts at 0. */
static struct cause causal_before(const struct causal *s, uint32_t txn, uint32_t *at) {
    const struct tables *t = s->t;
    if (*at == 0) {
        (*at)++;
        if (s->before[txn] != NONE) return (struct cause){s->before[txn], CAUSE_PROCESS, NONE};
    }
    uint32_t micros = t->first[txn + 1] - t->first[txn]; /* *at: 0, 1 + micro, micros + 2 + extra */
    while (*at <= micros) {
        const struct micro *m = &t->micros[t->first[txn] + (*at)++ - 1];
        if (is_dependency(m) && t->writer[m->version] != NONE)
            return (struct cause){t->writer[m->version], CAUSE_READ, NONE};
    }
    if (*at == AT_END) return (struct cause){NONE, CAUSE_READ, NONE};
    uint32_t extra = *at == micros + 1 ? s->extras_of[txn] : *at - micros - 2;
    if (extra == NONE) return (struct cause){NONE, CAUSE_READ, NONE};
    *at = s->extras[extra].next == NONE ? AT_END : micros + 2 + s->extras[extra].next;
    return (struct cause){s->extras[extra].from, CAUSE_CONFLICT, extra};
}

struct causal_finding {
    enum causal_pattern pattern;
    uint32_t on; /* a transaction on the cycle; NONE if `source` precedes `older` precedes `reader` */
    uint32_t source, older, reader, micro; /* micro is the read; source is NONE for the initial value */
};

/* These names are the details of a cause, so they never change. */
static const char *causal_pattern_name(enum causal_pattern pattern) {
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
        buffer_printf(&x->text, "client %s did T%u first", client_of_op(t->h, p->from).text, from);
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
    result_edge(out, p->from, p->to, kinds[p->why.kind], buffer_text(&x->text) + begin);
    buffer_printf(&x->text, "\n");
}

static void describe_conclusion(struct causal_description *x, const struct causal_finding *f,
                                struct check_result *out) {
    if (f->on != NONE) {
        buffer_printf(&x->text, "  So T%u would come before itself.\n", number_of(x, f->on));
        return;
    }
    buffer_printf(&x->text, "  But ");
    size_t begin = x->text.size;
    buffer_printf(&x->text, "T%u read %s, although T%u, which comes before it, wrote another value",
                  number_of(x, f->reader), show_read(x->s->t, f->micro).text, number_of(x, f->older));
    if (f->source != NONE) buffer_printf(&x->text, ", and after T%u", number_of(x, f->source));
    result_conclusion(out, buffer_text(&x->text) + begin);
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

static void causal_explain(const struct causal *s, const struct causal_finding *f, struct check_result *out) {
    uint64_t count = s->t->count;
    struct causal_description x = {.s = s};
    x.from = memory_take(&x.memory, count, sizeof *x.from);
    x.why = memory_take(&x.memory, count, sizeof *x.why);
    x.queue = memory_take(&x.memory, count + 1, sizeof *x.queue);
    x.seen = memory_take(&x.memory, count, 1);
    x.explained = memory_zeros(&x.memory, s->extras_count, 1);
    collect(&x, f);
    buffer_printf(&x.text, "%s:\n", causal_pattern_name(f->pattern));
    transactions_name(s->t, x.txns, x.txns_count, &x.text, out);
    for (uint32_t i = 0; i < x.steps_count; i++) describe_step(&x, &x.steps[i], out);
    describe_conclusion(&x, f, out);
    result_ops(out, x.txns, x.txns_count);
    result_explain(out, &x.text);
    free(x.steps);
    memory_free(&x.memory);
}

static uint32_t *clock_of(const struct causal *s, uint32_t txn) {
    return s->clocks + (size_t)txn * s->chains;
}

/* Is a in the past of b, or b itself? */
static bool knows(const struct causal *s, uint32_t b, uint32_t a) {
    return clock_of(s, b)[s->chain[a]] >= s->place[a];
}

static void make_chains(struct causal *s) {
    const struct tables *t = s->t;
    for (uint32_t txn = 0; txn < t->count; txn++) s->chain[txn] = s->before[txn] = NONE;
    for (uint32_t txn = 0; txn < t->count; txn++) {
        if (!t->happened[txn]) continue;
        if (s->chain[txn] == NONE) s->chain[txn] = s->chains++;
        s->place[txn] = s->before[txn] == NONE ? 1 : s->place[s->before[txn]] + 1;
        uint32_t next = t->next_in_process[txn];
        if (next == NONE || !t->happened[next]) continue;
        s->chain[next] = s->chain[txn];
        s->before[next] = txn;
    }
}

static int by_key_and_place(const void *a, const void *b) {
    const struct causal_write *x = a, *y = b;
    if (x->key != y->key) return x->key < y->key ? -1 : 1;
    if (x->chain != y->chain) return x->chain < y->chain ? -1 : 1;
    return x->place < y->place ? -1 : x->place > y->place;
}

/* The writes of each key by each process, in the order of the process. */
static void list_writes(struct causal *s) {
    const struct tables *t = s->t;
    for (uint32_t v = t->keys; v < t->versions; v++) {
        if (!tables_committed(t, v) || !t->last_of_writer[v]) continue;
        uint32_t txn = t->writer[v];
        s->writes[s->writes_count++] = (struct causal_write){
            .key = t->micros[t->written[v]].key, .chain = s->chain[txn], .place = s->place[txn], .txn = txn};
    }
    if (!sort_within(t->budget, s->writes, s->writes_count, sizeof *s->writes, by_key_and_place)) return;
    for (uint32_t i = 0; i < s->writes_count; i++) {
        bool new_key = i == 0 || s->writes[i].key != s->writes[i - 1].key;
        if (new_key || s->writes[i].chain != s->writes[i - 1].chain) s->groups[s->groups_count++] = i;
        if (new_key) s->key_groups[s->writes[i].key] = s->groups_count - 1;
    }
    s->groups[s->groups_count] = s->writes_count;
}

/* The last write of the group that is among the first `place` transactions of its process; NONE. */
static uint32_t last_write(const struct causal *s, uint32_t group, uint32_t place) {
    BISECT(uint32_t, at, s->groups[group], s->groups[group + 1], s->writes[at].place <= place);
    return at > s->groups[group] ? s->writes[at - 1].txn : NONE;
}

static void enter(struct causal *s, uint32_t txn, uint32_t *depth) {
    s->state[txn] = 1;
    s->stack[*depth] = txn;
    s->at[(*depth)++] = 0;
}

static void join(struct causal *s, uint32_t txn, uint32_t before) {
    uint32_t *into = clock_of(s, txn);
    const uint32_t *from = clock_of(s, before);
    for (uint32_t c = 0; c < s->chains; c++)
        if (into[c] < from[c]) into[c] = from[c];
}

/* Computes all clocks. False: there is a cycle, of which *on is one (or the budget is spent, and *on is NONE). */
static bool order_all(struct causal *s, uint32_t *on) {
    const struct tables *t = s->t;
    memset(s->state, 0, t->count);
    memset(s->clocks, 0, (size_t)t->count * s->chains * sizeof *s->clocks);
    *on = NONE;
    for (uint32_t root = 0; root < t->count; root++) {
        uint32_t depth = 0;
        if (!t->happened[root] || s->state[root]) continue;
        enter(s, root, &depth);
        while (depth) {
            uint32_t txn = s->stack[depth - 1];
            struct cause c = causal_before(s, txn, &s->at[depth - 1]);
            if (budget_spent(t->budget)) return false;
            if (c.txn == NONE) {
                s->state[txn] = 2;
                clock_of(s, txn)[s->chain[txn]] = s->place[txn];
                if (--depth) join(s, s->stack[depth - 1], txn);
            } else if (s->state[c.txn] == 2) {
                join(s, txn, c.txn);
            } else if (s->state[c.txn] == 0) {
                enter(s, c.txn, &depth);
            } else {
                *on = c.txn;
                return false;
            }
        }
    }
    return true;
}

#define EXTRAS_COMPARED_MAX 16u /* many readers of one version say the same */

static bool is_extra(const struct causal *s, uint32_t from, uint32_t to) {
    uint32_t extra = s->extras_of[to];
    for (uint32_t i = 0; i < EXTRAS_COMPARED_MAX && extra != NONE; i++, extra = s->extras[extra].next)
        if (s->extras[extra].from == from) return true;
    return false;
}

/* False: it was there, or the memory is spent, which the budget then tells. */
static bool add_extra(struct causal *s, uint32_t from, uint32_t to, uint32_t reader, uint32_t micro) {
    const struct tables *t = s->t;
    if (is_extra(s, from, to)) return false;
    if (!BUDGET_ROOM(t->budget, s->extras, s->extras_count, s->extras_capacity)) return false;
    s->extras[s->extras_count] = (struct causal_extra){from, to, reader, micro, s->extras_of[to]};
    s->extras_of[to] = s->extras_count++;
    return true;
}

static void drop_extras(struct causal *s) {
    for (uint32_t i = 0; i < s->extras_count; i++) s->extras_of[s->extras[i].to] = NONE;
    s->extras_count = 0;
}

enum said { SAID_NOTHING, SAID_NEWS, SAID_WRONG };

/* Whatever else wrote the key and is in the past of the reader comes before the writer of what was read; that is added
 * where it is not known. WRONG: it comes behind, or there can be none since the initial value was read. */
static enum said hear(struct causal *s, uint32_t reader, uint32_t micro, struct causal_finding *f) {
    const struct tables *t = s->t;
    const struct micro *m = &t->micros[micro];
    uint32_t group = s->key_groups[m->key], source = t->writer[m->version];
    enum said said = SAID_NOTHING;
    if (group == NONE) return said;
    for (; group < s->groups_count && s->writes[s->groups[group]].key == m->key; group++) {
        uint32_t chain = s->writes[s->groups[group]].chain;
        uint32_t place = clock_of(s, reader)[chain] - (chain == s->chain[reader]);
        uint32_t other = last_write(s, group, place);
        if (other == NONE || other == source) continue;
        *f = (struct causal_finding){.older = other, .source = source, .reader = reader, .micro = micro};
        if (source == NONE || knows(s, other, source)) return SAID_WRONG;
        if (knows(s, source, other)) continue;
        if (add_extra(s, other, source, reader, micro)) said = SAID_NEWS;
    }
    return said;
}

static enum said hear_all(struct causal *s, uint32_t reader, struct causal_finding *f) {
    const struct tables *t = s->t;
    enum said said = SAID_NOTHING;
    for (uint32_t i = t->first[reader]; i < t->first[reader + 1]; i++) {
        if (!is_dependency(&t->micros[i])) continue;
        enum said one = hear(s, reader, i, f);
        if (one == SAID_WRONG) return one;
        if (one == SAID_NEWS) said = one;
    }
    return said;
}

static bool note(struct causal_finding *f, enum causal_pattern pattern, uint32_t on) {
    f->pattern = pattern;
    f->on = on;
    return true;
}

static bool leads_to(const struct causal *s, const struct causal_extra *a, const struct causal_extra *b) {
    return knows(s, b->from, a->to);
}

/* Do the extras, all of one reader, make a cycle? Each that none of the others leads to is put aside, until nothing
 * changes; whoever is left is led to, so going back far enough ends in a cycle. */
static bool contradicts_itself(struct causal *s, struct causal_finding *f) {
    uint32_t left = s->extras_count;
    for (uint32_t i = 0; i < left && !budget_spent(s->t->budget);) {
        uint32_t k = 0;
        while (k < left && !leads_to(s, &s->extras[k], &s->extras[i])) k++;
        if (k < left) {
            i++;
            continue;
        }
        struct causal_extra aside = s->extras[i];
        s->extras[i] = s->extras[--left];
        s->extras[left] = aside;
        i = 0;
    }
    if (left == 0 || s->t->budget->state != BUDGET_LEFT) return false;
    uint32_t at = 0;
    for (uint32_t i = 0; i <= left; i++) {
        uint32_t k = 0;
        while (!leads_to(s, &s->extras[k], &s->extras[at])) k++;
        at = k;
    }
    return note(f, CYCLIC_CF, s->extras[at].to);
}

static void link_extras(struct causal *s) {
    for (uint32_t i = 0; i < s->extras_count; i++) s->extras_of[s->extras[i].to] = NONE;
    for (uint32_t i = 0; i < s->extras_count; i++) {
        s->extras[i].next = s->extras_of[s->extras[i].to];
        s->extras_of[s->extras[i].to] = i;
    }
}

/* Each transaction by itself. */
static bool breaks_causal(struct causal *s, struct causal_finding *f) {
    const struct tables *t = s->t;
    for (uint32_t txn = 0; txn < t->count && !budget_spent(t->budget); txn++) {
        if (!t->happened[txn]) continue;
        if (hear_all(s, txn, f) == SAID_WRONG) {
            drop_extras(s);
            return note(f, f->source == NONE ? WRITE_CO_INIT_READ : WRITE_CO_READ, NONE);
        }
        if (s->extras_count > 1 && contradicts_itself(s, f)) {
            link_extras(s);
            return true;
        }
        drop_extras(s);
    }
    return false;
}

/* All that one process has read: what follows from it may be news for what follows from the rest. */
static bool breaks_memory_of(struct causal *s, uint32_t first, struct causal_finding *f) {
    const struct tables *t = s->t;
    enum said said = SAID_NEWS;
    uint32_t on;
    while (said == SAID_NEWS && t->budget->state == BUDGET_LEFT) {
        said = SAID_NOTHING;
        for (uint32_t txn = first; txn != NONE && t->happened[txn]; txn = t->next_in_process[txn]) {
            enum said one = hear_all(s, txn, f);
            if (one == SAID_WRONG && f->source == NONE) return note(f, WRITE_HB_INIT_READ, NONE);
            if (one == SAID_WRONG) return note(f, CYCLIC_HB, NONE);
            if (one == SAID_NEWS) said = one;
        }
        if (said == SAID_NEWS && !order_all(s, &on)) return on != NONE && note(f, CYCLIC_HB, on);
    }
    return false;
}

static bool breaks_memory(struct causal *s, struct causal_finding *f) {
    const struct tables *t = s->t;
    uint32_t on;
    for (uint32_t txn = 0; txn < t->count && !budget_spent(t->budget); txn++) {
        if (!t->happened[txn] || s->before[txn] != NONE) continue;
        if (breaks_memory_of(s, txn, f)) return true;
        if (s->extras_count == 0) continue;
        drop_extras(s);
        order_all(s, &on);
    }
    return false;
}

static bool breaks_convergence(struct causal *s, struct causal_finding *f) {
    const struct tables *t = s->t;
    uint32_t on;
    for (uint32_t txn = 0; txn < t->count && !budget_spent(t->budget); txn++)
        if (t->happened[txn]) hear_all(s, txn, f);
    return !order_all(s, &on) && on != NONE && note(f, CYCLIC_CF, on);
}

static bool breaks(struct causal *s, enum causal_kind kind, struct causal_finding *f) {
    uint32_t on;
    if (!order_all(s, &on)) return on != NONE && note(f, CYCLIC_CO, on);
    if (breaks_causal(s, f)) return true;
    if (s->t->budget->state != BUDGET_LEFT) return false;
    if (kind == CAUSAL_MEMORY) return breaks_memory(s, f);
    return kind == CAUSAL_CONVERGENCE && breaks_convergence(s, f);
}

static bool allocate(struct causal *s) {
    const struct tables *t = s->t;
    struct memory *m = &s->memory;
    s->chain = memory_take(m, t->count, sizeof *s->chain);
    s->place = memory_zeros(m, t->count, sizeof *s->place);
    s->before = memory_take(m, t->count, sizeof *s->before);
    s->extras_of = memory_nones(m, t->count, sizeof *s->extras_of);
    s->stack = memory_take(m, t->count, sizeof *s->stack);
    s->at = memory_take(m, t->count, sizeof *s->at);
    s->state = memory_take(m, t->count, 1);
    s->writes = memory_take(m, t->versions - t->keys, sizeof *s->writes);
    s->groups = memory_take(m, t->versions - t->keys, sizeof *s->groups);
    s->key_groups = memory_nones(m, t->keys, sizeof *s->key_groups);
    if (t->budget->state != BUDGET_LEFT) return false;
    make_chains(s);
    list_writes(s);
    s->clocks = memory_take(m, (uint64_t)t->count * s->chains, sizeof *s->clocks);
    return s->clocks;
}

void causal_judge(const struct tables *t, enum causal_kind kind, struct check_result *out) {
    struct causal s = {.t = t, .memory = {.budget = t->budget}};
    struct causal_finding f = {.on = NONE};
    if (!allocate(&s)) {
        tables_unknown(t, out);
    } else if (breaks(&s, kind, &f)) {
        causal_explain(&s, &f, out);
        result_set(out, VERDICT_INVALID, "%s: not %s", causal_pattern_name(f.pattern), causal_kind_name(kind));
        result_cause(out, CAUSE_NOT_CAUSAL, causal_pattern_name(f.pattern));
    } else if (t->budget->state != BUDGET_LEFT) {
        tables_unknown(t, out);
    } else {
        uint32_t happened = 0;
        for (uint32_t txn = 0; txn < t->count; txn++) happened += t->happened[txn];
        result_set_valid(out, all_successes(t->h), "%s: %u transaction%s, %u key%s", causal_kind_name(kind), happened,
                         plural(happened), t->keys, plural(t->keys));
    }
    free(s.extras);
    memory_free(&s.memory);
}
