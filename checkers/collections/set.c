/* The checks of sets that only grow.
 *
 * set and set-full follow Jepsen's definitions (jepsen.checker), with two differences: a failed add must not be read,
 * and a read must not have an element twice. For each element, set-full compares the last read that has it with the
 * last that lacks it; reads are ordered by their invocations. It goes backwards through the reads, and follows only the
 * elements that all later reads had, so it is linear in what was read.
 *
 * g-set and broadcast are Maelstrom's: a read may be behind, but a final one must have all that was acknowledged before
 * it began. The stable latency of an element is the time from its acknowledgement to the start of the last read that
 * lacks it, or 0 if no later read does. */
#include "base/cluster/node_names.h"
#include "checkers/collections/internal.h"

/* An element. Only the first add that takes effect matters. It does so after the first invocation of an add, and before
 * the first completion. */
struct member {
    uint32_t add;      /* the add that begins first, or NONE */
    uint32_t witness;  /* the ok add that ends first; otherwise like `add` */
    uint32_t invoked;  /* positions */
    uint32_t returned; /* NONE if no add succeeded */
};

struct set_read {
    uint32_t op, invoked, returned, size;
    const struct value *elements;
};

struct set_history {
    const struct history *h;
    struct element_table table;
    struct member *members; /* by element */
    struct set_read *reads; /* in order of invocation */
    uint32_t reads_count;
    uint32_t *stamps; /* by element: scratch, all zero at first */
    uint32_t *events; /* by position: the element of a first add, a read with SET_READ, or NONE */
    uint32_t positions;
    bool ignores_results; /* a read returned elements but counts as failed, for example because it may be stale */
};
#define SET_READ 0x80000000u

/* What can be wrong with a set, as bits of violations. */
enum set_violation { SET_NEVER_ADDED = 1, SET_TWICE = 2, SET_LOST = 4, SET_DISORDER = 8 };

/* The state of a check of sets. */
struct set_verdict {
    struct key_check k;
    void (*judge)(struct set_history *, struct budget *, struct set_verdict *);
    uint64_t adds, reads, recovered, never_read, stale, stale_ns_max;
    uint64_t earlier_reads;   /* that the check ignores */
    uint64_t repeating;       /* reads that have an element twice, if that is allowed */
    struct buffer *latencies; /* if not NULL, gets a uint64_t for each element that stayed: for how long it was stale */
    bool stable, repeats_allowed;
};

/* Reads of unknown result say nothing; nil is the empty set. */
static bool says_nothing(const struct history *h, uint32_t op) {
    if (h->status[op] == OP_FAIL) return true;
    return h->f[op] == OP_READ && h->status[op] != OP_OK;
}

static const char *set_unfit(const struct history *h, uint32_t op) {
    if (says_nothing(h, op)) return nullptr;
    if (h->f[op] != OP_READ) return h->argument[op].kind != VALUE_NIL ? nullptr : "adds nothing";
    struct value v = h->result[op];
    if (v.kind == VALUE_NIL) return nullptr;
    if (v.kind != VALUE_LIST) return "is a read that did not return a list";
    for (uint32_t i = 0; i < v.size; i++)
        if (h->pool[v.first + i].kind == VALUE_NIL) return "is a read that returned null as an element";
    return nullptr;
}

static void number_elements(struct set_history *s, uint32_t op, struct budget *b) {
    if (s->h->f[op] != OP_READ) (void)element_number(&s->table, s->h->argument[op]);
    struct value read = s->h->f[op] == OP_READ ? s->h->result[op] : VALUE_OF_NIL;
    for (uint32_t i = 0; i < list_size(read) && !budget_spent_by(b, 1); i++)
        (void)element_number(&s->table, s->h->pool[read.first + i]);
}

static void see_add(struct set_history *s, uint32_t op, uint32_t invoked, uint32_t returned) {
    struct member *m = &s->members[element_find(&s->table, s->h->argument[op])];
    if (m->add == NONE) {
        m->add = m->witness = op;
        m->invoked = invoked;
    }
    if (returned >= m->returned) return;
    m->returned = returned;
    m->witness = op;
}

static void see_op(struct set_history *s, uint32_t op, uint32_t invoked, uint32_t returned) {
    const struct history *h = s->h;
    if (h->f[op] != OP_READ) {
        see_add(s, op, invoked, returned);
        return;
    }
    struct value v = h->result[op];
    s->events[invoked] = s->events[returned] = s->reads_count | SET_READ;
    s->reads[s->reads_count++] = (struct set_read){op, invoked, returned, list_size(v), list_items(h, v)};
}

static bool set_read_all(struct set_history *s, struct key_check *k, const uint32_t *ops, uint32_t count) {
    struct budget *b = &k->budget;
    struct timeline t;
    uint32_t *kept = memory_take(&k->memory, count, sizeof *kept), n = 0;
    for (uint32_t i = 0; i < count && !budget_spent(b); i++) {
        if (says_nothing(s->h, ops[i])) {
            s->ignores_results |= list_size(s->h->result[ops[i]]) > 0;
            continue;
        }
        kept[n++] = ops[i];
        number_elements(s, ops[i], b);
    }
    uint64_t elements = s->table.count;
    s->members = memory_nones(&k->memory, elements, sizeof *s->members);
    s->stamps = memory_zeros(&k->memory, elements, sizeof *s->stamps);
    s->reads = memory_take(&k->memory, n, sizeof *s->reads);
    if (!timeline_make(&t, s->h, kept, n, &k->memory)) return false;
    s->positions = t.positions;
    s->events = memset(t.events, 0xff, t.positions * sizeof *s->events);
    for (uint32_t i = 0; i < n && !budget_spent(b); i++) see_op(s, kept[i], t.invoked[i], t.returned[i]);
    if (b->state != BUDGET_LEFT) return false;
    for (uint32_t e = 0; e < elements; e++) {
        const struct member *m = &s->members[e];
        if (m->add != NONE) s->events[m->invoked] = e;
        if (m->returned != NONE) s->events[m->returned] = e;
    }
    return !budget_spent_now(b);
}

/* Returns an element that the read has twice, or NONE. Sets the stamps of the read's elements. */
static uint32_t set_read_duplicate(struct set_history *s, const struct set_read *r, uint32_t stamp) {
    uint32_t twice = NONE;
    for (uint32_t i = 0; i < r->size; i++) {
        uint32_t e = element_find(&s->table, r->elements[i]);
        if (s->stamps[e] == stamp) twice = e;
        s->stamps[e] = stamp;
    }
    return twice;
}

static void set_name(const struct set_history *s, uint32_t element, uint64_t nth, const char *what, struct finding *f) {
    if (!finding_name(f, s->h, s->table.values[element], nth, what)) return;
    finding_op(f, s->members[element].witness);
}

/* What nobody can have added when the read ended. */
static bool unexpected(const struct set_history *s, uint32_t element, const struct set_read *r) {
    const struct member *m = &s->members[element];
    return m->add == NONE || m->invoked > r->returned;
}

/* Whoever adds [key 1] and reads 1 has left out the key. */
static void compare_kinds(const struct set_history *s, uint32_t read, struct finding *f) {
    if (s->table.values[read].kind == VALUE_LIST) return;
    for (uint32_t e = 0; e < s->table.count; e++) {
        if (s->members[e].add == NONE || s->table.values[e].kind != VALUE_LIST) continue;
        buffer_printf(&f->line, "; lists were added, such as %s", show_value(s->h, s->table.values[e]).text);
        finding_op(f, s->members[e].add);
        return;
    }
}

static void find_bad_elements(struct set_history *s, const struct set_read *r, uint32_t stamp, struct set_verdict *v) {
    struct finding *f = &v->k.finding;
    uint64_t count = 0;
    uint32_t never_added = NONE;
    for (uint32_t i = 0; i < r->size; i++) {
        uint32_t e = element_find(&s->table, r->elements[i]);
        if (!unexpected(s, e, r)) continue;
        set_name(s, e, ++count, "read, but never added", f);
        never_added = e;
    }
    if (count) compare_kinds(s, never_added, f);
    uint32_t twice = set_read_duplicate(s, r, stamp);
    if (twice != NONE && v->repeats_allowed) {
        v->repeating++;
        twice = NONE;
    }
    if (twice != NONE) set_name(s, twice, 1, "twice in one read", f);
    f->violations |= (count ? SET_NEVER_ADDED : 0u) | (twice != NONE ? SET_TWICE : 0u);
    if (f->line.size) finding_op(f, r->op);
}

static void judge_set(struct set_history *s, struct budget *b, struct set_verdict *v) {
    const struct set_read *last = &s->reads[s->reads_count - 1];
    uint64_t lost = 0, later = 0;
    find_bad_elements(s, last, 1, v);
    v->earlier_reads += s->reads_count - 1;
    for (uint32_t e = 0; e < s->table.count && !budget_spent(b); e++) {
        const struct member *m = &s->members[e];
        bool read = s->stamps[e] == 1;
        v->recovered += read && m->returned == NONE && m->add != NONE;
        v->stable |= read;
        if (read || m->returned == NONE) continue;
        if (m->returned < last->invoked)
            set_name(s, e, ++lost, "lost", &v->k.finding);
        else
            later++;
    }
    if (lost) {
        buffer_printf(&v->k.finding.line, " (%" PRIu64 " lost)", lost);
        v->k.finding.lost = lost;
        v->k.finding.violations |= SET_LOST;
        finding_op(&v->k.finding, last->op);
    } else if (later) {
        v->never_read += later;
        key_unread(&v->k, later, "adds");
    }
}

struct sight { /* of an element: indexes of reads, or NONE */
    uint32_t present, absent;
    uint32_t known; /* position from which on it must be there */
    uint64_t known_ns;
};

static void see_present(struct set_history *s, struct sight *sights) {
    for (uint32_t r = 0; r < s->reads_count; r++) {
        const struct set_read *read = &s->reads[r];
        for (uint32_t i = 0; i < read->size; i++) {
            struct sight *sight = &sights[element_find(&s->table, read->elements[i])];
            sight->present = r;
            if (read->returned >= sight->known) continue;
            sight->known = read->returned;
            sight->known_ns = s->h->complete_ns[read->op];
        }
    }
}

static bool see_absent(struct set_history *s, struct sight *sights, uint32_t *always, struct budget *b) {
    uint32_t count = s->table.count;
    for (uint32_t e = 0; e < count; e++) always[e] = e;
    for (uint32_t r = s->reads_count; r-- > 0 && count > 0 && !budget_spent_now(b);) {
        uint32_t kept = 0, stamp = s->reads_count + 1 + r;
        set_read_duplicate(s, &s->reads[r], stamp);
        for (uint32_t i = 0; i < count; i++) {
            if (s->stamps[always[i]] == stamp)
                always[kept++] = always[i];
            else
                sights[always[i]].absent = r;
        }
        count = kept;
    }
    return b->state == BUDGET_LEFT;
}

static void report_lost(const struct set_history *s, uint32_t element, const struct sight *sight, struct finding *f) {
    const struct set_read *absent = &s->reads[sight->absent];
    uint64_t begin_ns = s->h->invoke_ns[absent->op];
    finding_name(f, s->h, s->table.values[element], 1, "lost");
    if (sight->present == NONE) {
        buffer_printf(&f->line, ", acknowledged %s before the start of a read that lacks it%s",
                      show_span(s->h, begin_ns - sight->known_ns).text,
                      s->ignores_results ? "" : "; no read ever returned it");
    } else {
        const struct set_read *present = &s->reads[sight->present];
        buffer_printf(&f->line, ", %sseen in a read that began %s before one that lacks it",
                      s->ignores_results ? "" : "last ", show_span(s->h, begin_ns - s->h->invoke_ns[present->op]).text);
        finding_op(f, present->op);
    }
    finding_op(f, s->members[element].witness);
    finding_op(f, absent->op);
}

static void judge_element(const struct set_history *s, uint32_t e, const struct sight *sight, struct set_verdict *v,
                          uint64_t *lost) {
    uint32_t present = sight->present == NONE ? 0 : sight->present + 1;
    uint32_t absent = sight->absent == NONE ? 0 : sight->absent + 1;
    bool known = sight->known != NONE;
    bool absent_late = known && absent && sight->known < s->reads[sight->absent].invoked;
    if (present > absent) {
        v->stable = true;
        v->recovered += s->members[e].returned == NONE;
        uint64_t stale_ns = absent_late ? s->h->invoke_ns[s->reads[sight->absent].op] - sight->known_ns : 0;
        if (v->latencies) buffer_append(v->latencies, &stale_ns, sizeof stale_ns);
        v->stale += absent_late;
        if (stale_ns >= v->stale_ns_max && !s->h->untimed) v->stale_ns_max = stale_ns;
    } else if (absent_late) {
        if (++*lost == 1) report_lost(s, e, sight, &v->k.finding);
    } else {
        v->never_read += s->members[e].returned != NONE;
    }
}

static void judge_set_full(struct set_history *s, struct budget *b, struct set_verdict *v) {
    for (uint32_t r = 0; r < s->reads_count && !v->k.finding.line.size && !budget_spent_now(b); r++)
        find_bad_elements(s, &s->reads[r], r + 1, v);
    struct sight *sights = memory_take(&v->k.memory, s->table.count, sizeof *sights);
    uint32_t *always = memory_take(&v->k.memory, s->table.count, sizeof *always); /* seen by all reads so far */
    if (v->k.finding.line.size || !sights || !always) return;
    uint64_t lost = 0;
    for (uint32_t e = 0; e < s->table.count; e++) {
        const struct member *m = &s->members[e];
        sights[e] = (struct sight){NONE, NONE, m->returned, m->returned == NONE ? 0 : s->h->complete_ns[m->witness]};
    }
    see_present(s, sights);
    if (see_absent(s, sights, always, b)) {
        v->stable = false;
        for (uint32_t e = 0; e < s->table.count; e++) judge_element(s, e, &sights[e], v, &lost);
        if (lost > 1)
            buffer_printf(&v->k.finding.line, " (%" PRIu64 " lost elements %s)", lost,
                          v->k.keys > 1 ? "in this key" : "in all");
        v->k.finding.lost = lost;
        if (lost) v->k.finding.violations |= SET_LOST;
        if (!lost && !v->stable) key_untested(&v->k, "no element was seen to persist");
    }
}

/* set-full forgives a final read that lacks an element, if a read that began later has it. This does not. */
static void judge_final_sets(struct set_history *s, struct budget *b, struct set_verdict *v) {
    for (uint32_t r = 0; r < s->reads_count && !v->k.finding.line.size && !budget_spent_now(b); r++) {
        const struct set_read *read = &s->reads[r];
        uint64_t missing = 0;
        if (!s->h->final_phase[read->op]) continue;
        char what[64 + NODE_LABEL_BYTES] = "acknowledged, but missing from a final read";
        if (s->h->node[read->op] != NODE_NONE)
            snprintf(what, sizeof what, "acknowledged, but missing from the final read on %s",
                     node_name(s->h->node[read->op]).text);
        set_read_duplicate(s, read, r + 1);
        for (uint32_t e = 0; e < s->table.count; e++)
            if (s->members[e].returned < read->invoked && s->stamps[e] != r + 1)
                set_name(s, e, ++missing, what, &v->k.finding);
        if (!missing) continue;
        finding_op(&v->k.finding, read->op);
        if (missing > 1) buffer_printf(&v->k.finding.line, " (%" PRIu64 " in this read)", missing);
        v->k.finding.violations |= SET_LOST;
    }
}

/* Linearizability of a set that only grows and is read as a whole. Reads must contain one another; that puts
 * everything into levels: the adds of what the smallest read has, the reads that have just that, the adds of what
 * the next has more, and so on; last, the adds that no read has. A linearization is an order by levels, each in any
 * order; so there is one if and only if nothing of a higher level ended before something of a lower one began: one
 * sweep. */
struct levels {
    struct set_history *s;
    uint32_t *sorted; /* reads, the smaller first */
    uint32_t *member; /* by element: 2 * the level of the first read that has it; NONE */
    uint32_t *read;   /* by read: 2 * level + 1 */
    uint32_t *sample; /* by level: one of its reads */
    uint32_t count;
};

/* These two also add the operation that they mention to the finding. */
static struct phrase cite_read(const struct set_history *s, const struct set_read *r, struct finding *f) {
    finding_op(f, r->op);
    return show("the read by client %s", client_of_op(s->h, r->op).text);
}

static struct phrase cite_element(const struct set_history *s, uint32_t e, struct finding *f) {
    finding_op(f, s->members[e].witness);
    return show_value(s->h, s->table.values[e]);
}

/* The context is the array of reads. */
static bool is_smaller_read(const void *context, uint32_t a, uint32_t b) {
    const struct set_read *reads = context;
    return reads[a].size < reads[b].size;
}

static void describe_divergent(const struct levels *l, const struct set_read *smaller, const struct set_read *larger,
                               struct finding *f) {
    struct set_history *s = l->s;
    uint32_t stamp = UINT32_MAX, only = NONE;
    set_read_duplicate(s, larger, stamp);
    for (uint32_t i = 0; i < smaller->size && only == NONE; i++) {
        uint32_t e = element_find(&s->table, smaller->elements[i]);
        if (s->stamps[e] != stamp) only = e;
    }
    set_read_duplicate(s, smaller, stamp - 1);
    for (uint32_t i = 0; i < larger->size; i++) {
        uint32_t e = element_find(&s->table, larger->elements[i]);
        if (s->stamps[e] == stamp - 1) continue;
        buffer_printf(&f->line, "%s has %s but not %s, and %s the other way around", cite_read(s, smaller, f).text,
                      cite_element(s, only, f).text, cite_element(s, e, f).text, cite_read(s, larger, f).text);
        return;
    }
}

/* Puts a read on its level; the elements in `had` came before. False: it lacks one of them. */
static bool place_read(struct levels *l, uint32_t r, uint32_t *had) {
    const struct set_read *read = &l->s->reads[r];
    uint32_t old = 0, fresh = 0;
    for (uint32_t i = 0; i < read->size; i++) {
        bool known = l->member[element_find(&l->s->table, read->elements[i])] != NONE;
        old += known;
        fresh += !known;
    }
    if (old < *had) return false;
    if (fresh || l->count == 0) l->sample[l->count++] = r;
    uint32_t level = l->count - 1;
    for (uint32_t i = 0; fresh && i < read->size; i++) {
        uint32_t e = element_find(&l->s->table, read->elements[i]);
        if (l->member[e] == NONE) l->member[e] = 2 * level;
    }
    l->read[r] = 2 * level + 1;
    *had += fresh;
    return true;
}

static bool make_levels(struct levels *l, struct budget *b, struct finding *f) {
    struct set_history *s = l->s;
    uint32_t had = 0;
    for (uint32_t i = 0; i < s->reads_count; i++) {
        const struct set_read *read = &s->reads[l->sorted[i]];
        if (budget_spent_now(b)) return false;
        for (uint32_t k = 0; k < read->size; k++) {
            uint32_t e = element_find(&s->table, read->elements[k]);
            if (s->members[e].add != NONE) continue;
            buffer_printf(&f->line, "%s has an element that was never added: %s", cite_read(s, read, f).text,
                          cite_element(s, e, f).text);
            f->violations = SET_NEVER_ADDED;
            return false;
        }
        uint32_t twice = set_read_duplicate(s, read, i + 1);
        if (twice != NONE) {
            buffer_printf(&f->line, "%s has an element twice: %s", cite_read(s, read, f).text,
                          cite_element(s, twice, f).text);
            f->violations = SET_TWICE;
            return false;
        }
        if (place_read(l, l->sorted[i], &had)) continue;
        describe_divergent(l, &s->reads[l->sorted[i - 1]], read, f);
        f->violations = SET_DISORDER;
        return false;
    }
    return true;
}

static uint32_t level_of(const struct levels *l, uint32_t event) {
    if (event & SET_READ) return l->read[event & ~SET_READ];
    return l->member[event] == NONE ? 2 * l->count : l->member[event];
}

/* `high` ended before `low` began, but stands above it. */
static void describe_inversion(const struct levels *l, uint32_t high, uint32_t low, struct finding *f) {
    struct set_history *s = l->s;
    const struct set_read *reads = s->reads;
    uint32_t level = level_of(l, low) / 2;
    if (!(high & SET_READ) && (low & SET_READ)) {
        buffer_printf(&f->line, "%s was added, but is missing in %s, which began later", cite_element(s, high, f).text,
                      cite_read(s, &reads[low & ~SET_READ], f).text);
    } else if (low & SET_READ) {
        buffer_printf(&f->line, "%s lacks elements of an earlier one: %s",
                      cite_read(s, &reads[low & ~SET_READ], f).text, cite_read(s, &reads[high & ~SET_READ], f).text);
    } else if (high & SET_READ) {
        buffer_printf(&f->line, "%s has an element that was added only after it: %s",
                      cite_read(s, &reads[high & ~SET_READ], f).text, cite_element(s, low, f).text);
    } else {
        buffer_printf(&f->line, "%s was added before %s, but is missing in %s, which has the latter",
                      cite_element(s, high, f).text, cite_element(s, low, f).text,
                      cite_read(s, &reads[l->sample[level]], f).text);
    }
}

static void sweep(const struct levels *l, struct budget *b, struct finding *f) {
    const struct set_history *s = l->s;
    uint32_t highest = NONE;
    for (uint32_t at = 0; at < s->positions && !budget_spent(b); at++) {
        uint32_t event = s->events[at];
        if (event == NONE) continue;
        bool read = event & SET_READ;
        const struct member *m = read ? nullptr : &s->members[event];
        bool begins = read ? s->reads[event & ~SET_READ].invoked == at : m->invoked == at;
        if (!read && m->returned == NONE && l->member[event] == NONE) continue;
        if (!begins) {
            if (highest == NONE || level_of(l, event) > level_of(l, highest)) highest = event;
        } else if (highest != NONE && level_of(l, highest) > level_of(l, event)) {
            describe_inversion(l, highest, event, f);
            f->violations = SET_DISORDER;
            return;
        }
    }
}

static void judge_order(struct set_history *s, struct budget *b, struct set_verdict *v) {
    struct memory *m = &v->k.memory;
    struct levels l = {.s = s, .sorted = memory_take(m, s->reads_count, sizeof *l.sorted)};
    l.member = memory_nones(m, s->table.count, sizeof *l.member);
    l.read = memory_take(m, s->reads_count, sizeof *l.read);
    l.sample = memory_take(m, s->reads_count, sizeof *l.sample);
    if (b->state != BUDGET_LEFT) return;
    for (uint32_t r = 0; r < s->reads_count; r++) l.sorted[r] = r;
    if (!sort_numbers(l.sorted, s->reads_count, is_smaller_read, s->reads, b)) return;
    if (make_levels(&l, b, &v->k.finding)) sweep(&l, b, &v->k.finding);
}

static void judge_key(struct key_check *k, const uint32_t *ops, uint32_t count) {
    struct set_verdict *v = (struct set_verdict *)k;
    struct set_history s = {.h = k->h};
    element_table_start(&s.table, k->h, &k->budget);
    const char *why = nullptr;
    for (uint32_t i = 0; i < count && !why; i++) {
        why = set_unfit(k->h, ops[i]);
        if (why) key_unfit(k, ops[i], why);
    }
    if (!why && set_read_all(&s, k, ops, count)) {
        if (s.reads_count || v->judge == judge_order || v->judge == judge_final_sets)
            v->judge(&s, &k->budget, v);
        else
            key_untested(k, "the set was never read");
        for (uint32_t e = 0; e < s.table.count; e++) v->adds += s.members[e].add != NONE;
        v->reads += s.reads_count;
    }
    element_table_free(&s.table);
}

static bool set_judge_keys(struct set_verdict *v, const char *name, const struct history *h,
                           const struct check_options *o, struct check_result *out) {
    static const enum cause_kind causes[] = {CAUSE_UNEXPECTED_ELEMENT, /* by enum set_violation */
                                             CAUSE_DUPLICATE_ELEMENT, CAUSE_LOST_ELEMENT, CAUSE_REORDERED_ELEMENTS};
    bool valid = key_check_start(&v->k, name, "read add broadcast", h, o, out) && key_check_all(&v->k, judge_key, out);
    if (out->violations) result_cause(out, causes[__builtin_ctz(out->violations)], "");
    return valid;
}

static void print_account(const struct set_verdict *v, struct buffer *out) {
    buffer_printf(out, "%" PRIu64 " element%s, %" PRIu64 " read%s", v->adds, plural(v->adds), v->reads,
                  plural(v->reads));
    if (v->recovered) buffer_printf(out, "; %" PRIu64 " recovered", v->recovered);
    if (v->repeating)
        buffer_printf(out, "; %" PRIu64 " read%s with an element twice", v->repeating, plural(v->repeating));
    if (v->stale == 0) return;
    buffer_printf(out, "; %" PRIu64 " stale", v->stale);
    if (v->stale_ns_max) buffer_printf(out, ", for at most %s", show_duration(v->stale_ns_max).text);
}

struct set_check {
    const char *name;
    void (*judge)(struct set_history *, struct budget *, struct set_verdict *);
    bool repeats_allowed;
};

static void judge_sets(const void *what, const struct history *h, const struct check_options *o,
                       struct check_result *out) {
    const struct set_check *check = what;
    struct set_verdict v = {.judge = check->judge, .repeats_allowed = check->repeats_allowed};
    struct buffer account = {};
    if (!set_judge_keys(&v, check->name, h, o, out)) return;
    print_account(&v, &account);
    struct judged reads = {v.reads - v.earlier_reads, "successful reads"};
    if (v.never_read && !v.stable) reads = JUDGED(0, "reads after an add");
    result_left_out_quietly(out, v.earlier_reads, "reads", "not the last read of the set");
    result_left_out(out, v.never_read, "elements", NEVER_READ);
    result_set_read(out, reads, o, v.k.unread.text, "%s", show_buffer(&account).text);
}

static void run_set_check(struct set_check check, const struct history *h, const struct check_options *o,
                          struct check_result *out) {
    const struct evidence e = {.check = judge_sets, .what = &check, .object = check.name, .words = KEEP_ALL};
    check_with_evidence(h, &e, o, out);
}

/*| @term linearizable-set [checks/set-models]
 *| A read returns all elements added so far. Its operations are add and read. The checking time is linear in the size
 *| of all reads. */

/*| @term set [checks/set-models]
 *| As in Jepsen, the last read returns all elements. Its operations are add and read. The checking time is linear in
 *| the size of all reads. */

/*| @term set-full [checks/set-models]
 *| As in Jepsen, no element is lost, but reads may be stale for a while. Its operations are add and read. The checking
 *| time is linear in the size of all reads. */

void check_sets(const char *name, const struct history *h, const struct check_options *o, struct check_result *out) {
    struct set_check check = {name, judge_set_full};
    if (strcmp(name, "set") == 0) check.judge = judge_set;
    if (strcmp(name, "linearizable-set") == 0) check.judge = judge_order;
    struct budget b = budget_of(o);
    run_set_check(check, h, o, out);
    if (check.judge != judge_order || out->verdict != VERDICT_INVALID || out->violations != SET_DISORDER) return;

    /* A lost element breaks the order, too. It is the graver finding, and the easier one to understand. */
    struct check_options left = budget_left_as_options(&b, o);
    struct check_result loss;
    run_set_check((struct set_check){name, judge_set_full}, h, &left, &loss);
    bool is_lost = loss.verdict == VERDICT_INVALID && loss.violations == SET_LOST;
    check_result_free(is_lost ? out : &loss);
    if (is_lost) *out = loss;
    out->violations = SET_DISORDER; /* by itself, the counterexample of a stale read looks like a loss */
}

/*| @term g-set [checks/eventual-models]
 *| Each final read contains every element that was acknowledged before it. This is stricter than Maelstrom, where only
 *| the last one must be complete. Otherwise the model is like `set-full`, with the operations add and read, but
 *| duplicates are reported without failing the check. */

/*| @term broadcast [checks/eventual-models]
 *| The same as `g-set`, with the operations broadcast and read. */

/* First what set-full finds, then what it forgives. A final read is also the clearest evidence of a loss. */
void check_eventual_set(const char *name, const struct history *h, const struct check_options *o,
                        struct check_result *out) {
    struct budget b = budget_of(o);
    run_set_check((struct set_check){"set-full", judge_set_full, true}, h, o, out);
    if (out->verdict != VERDICT_INVALID || out->violations == SET_LOST) {
        struct check_options left = budget_left_as_options(&b, o);
        struct check_result final;
        run_set_check((struct set_check){name, judge_final_sets}, h, &left, &final);
        bool decides = final.verdict > out->verdict || final.verdict == VERDICT_INVALID;
        struct check_result other = decides ? *out : final;
        if (decides) *out = final;
        check_result_free(&other);
    }
    free(out->name);
    out->name = xstrdup(name);
}

const struct model_option median_ms_option = {
    .name = "median-ms", .doc = "the limit of the median stable latency", .max = UINT32_MAX};
const struct model_option max_ms_option = {
    .name = "max-ms", .doc = "the limit of the longest stable latency", .max = UINT32_MAX};

/* Prints a figure, and returns whether it is within the limit that the option may set. */
static bool print_figure(const char *name, uint64_t ns, const struct check_options *o, const struct model_option *limit,
                         struct buffer *out) {
    bool within = !limit || !option_given(o, limit) || ns <= option_value(o, limit) * NS_PER_MS;
    buffer_printf(out, ", %s %s", name, show_duration(ns).text);
    if (!within) buffer_printf(out, " (over the limit)");
    return within;
}

/*| @term stable-latency [checks/eventual-models]
 *| Elements spread quickly enough. harrow measures the time from each element's acknowledgement to the last read that
 *| lacks it. The options `median-ms` and `max-ms` limit the median and the maximum. The operations are add or
 *| broadcast, and read. */

void check_stable_latency(const struct history *h, const struct check_options *o, struct check_result *out) {
    struct buffer latencies = {}, text = {};
    struct set_verdict v = {.judge = judge_set_full, .repeats_allowed = true, .latencies = &latencies};
    bool judged = set_judge_keys(&v, "stable-latency", h, o, out);
    size_t count = latencies.size / sizeof(uint64_t);
    if (judged && h->untimed) {
        result_set(out, VERDICT_UNKNOWN, "not measured, because the file has no times");
    } else if (judged && count) {
        uint64_t *ns = (void *)latencies.data;
        qsort(ns, count, sizeof *ns, order_u64);
        bool good = print_figure("median", ns[count / 2], o, &median_ms_option, &text);
        print_figure("p95", ns[count * 95 / 100], o, nullptr, &text);
        print_figure("p99", ns[count * 99 / 100], o, nullptr, &text);
        good &= print_figure("max", ns[count - 1], o, &max_ms_option, &text);
        result_left_out(out, v.never_read, "elements", NEVER_READ);
        result_set_valid(out, JUDGED(count, "elements that persisted"), "%zu element%s%s", count, plural(count),
                         buffer_text(&text));
        if (!good) out->verdict = VERDICT_INVALID;
    } else if (judged) {
        result_set_valid(out, JUDGED(0, "elements that persisted"), "0 elements");
    } else if (out->verdict == VERDICT_INVALID) { /* the check of the set reports that */
        check_result_free(out);
        result_start(out, "stable-latency");
        result_set(out, VERDICT_UNKNOWN, "not measured, because elements were lost or never added");
    }
    buffer_free(&latencies);
    buffer_free(&text);
}
