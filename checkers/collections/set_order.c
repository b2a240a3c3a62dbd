/* Linearizability of a set that only grows and is read as a whole. Reads must contain one another; that puts
 * everything into levels: the adds of what the smallest read has, the reads that have just that, the adds of what
 * the next has more, and so on; last, the adds that no read has. A linearization is an order by levels, each in any
 * order; so there is one if and only if nothing of a higher level ended before something of a lower one began: one
 * sweep. */
#include "checkers/collections/set_internal.h"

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
    return show("the read by client %u", (unsigned)s->h->process[r->op]);
}

static struct phrase cite_element(const struct set_history *s, uint32_t e, struct finding *f) {
    const struct member *m = &s->members[e];
    finding_op(f, m->sure != NONE ? m->sure : m->add);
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
        const struct member *m = read ? NULL : &s->members[event];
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

void check_linearizable_set(const struct history *h, const struct check_options *o, struct check_result *out) {
    check_sets(h, "linearizable-set", o, out, judge_order);
}
