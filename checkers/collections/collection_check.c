/* Checks bags, queues, stacks and priority queues, one key at a time. It tries the fast decisions first, and then the
 * search. It reduces a violation to a few elements. */
#include "checkers/collections/internal.h"

#include <inttypes.h>
#include <stdlib.h>

static const struct discipline disciplines[] = {
    [BAG] = {BAG, "queue", "enqueue", "dequeue", "enqueued", "dequeued", "in any order", bag_decide},
    [FIFO] = {FIFO, "fifo", "enqueue", "dequeue", "enqueued", "dequeued", "first in, first out", fifo_decide},
    [FIFO_AT_LEAST_ONCE] = {FIFO_AT_LEAST_ONCE, "fifo-at-least-once", "enqueue", "dequeue", "enqueued", "dequeued",
                            "first in, first out", fifo_decide},
    [STACK] = {STACK, "stack", "push", "pop", "pushed", "popped", "last in, first out", stack_decide},
    [PRIORITY_QUEUE] = {PRIORITY_QUEUE, "priority-queue", "insert", "delete-min", "inserted", "deleted",
                        "the least first", priority_queue_decide},
};

struct judgement {
    struct key_check k;
    const struct discipline *d;
    uint64_t taken;
    uint32_t elements;
};

static void find_takes(const struct collection *c, uint32_t element, struct finding *f) {
    for (uint32_t i = 0; i < c->count; i++)
        if (c->actions[i].element == element) finding_op(f, c->actions[i].op);
}

static bool put_failed(const struct collection *c, uint32_t element, struct finding *f) {
    const struct history *h = c->h;
    uint32_t take = c->actions[c->items[element].take].op;
    for (uint32_t op = 0; op < h->count; op++) {
        if (h->status[op] != OP_FAIL || h->key[op] != h->key[take]) continue;
        if (!history_value_equal(h, h->argument[op], c->values[element])) continue;
        finding_op(f, op);
        return true;
    }
    return false;
}

/* Taken without having been put, or more often, or before. */
static bool is_fabricated(const struct collection *c, uint32_t element, struct finding *f) {
    const struct item *item = &c->items[element];
    bool again = c->d->kind == FIFO_AT_LEAST_ONCE;
    if (item->takes == 0) return false;
    bool never = item->puts == 0, often = !again && item->takes > item->puts;
    bool early = item->puts == 1 && item->take_returned < item->put_invoked;
    if (!never && !often && !early) return false;
    if (!f) return true;
    f->anomaly = often && !never ? "an element came out twice" : "an element came out without being added";
    buffer_printf(&f->line, "%s was %s", show_element(c, element).text, c->d->taken);
    if (never)
        buffer_printf(&f->line, ", but %s", put_failed(c, element, f) ? "adding it had failed" : "was never added");
    else if (often)
        buffer_printf(&f->line, " %u times, but %s %s", item->takes, c->d->put_past,
                      item->puts == 1 ? "once" : "not as often");
    else
        buffer_printf(&f->line, " before it was %s", c->d->put_past);
    find_takes(c, element, f);
    return true;
}

static enum decision decide_fabricated(const struct collection *c, struct budget *b, struct finding *f) {
    for (uint32_t e = 0; e < c->elements; e++) {
        if (budget_spent(b)) return UNDECIDED;
        if (is_fabricated(c, e, f)) return DECIDED_INVALID;
    }
    return DECIDED_VALID;
}

/* A copy in which elements that nobody is known to have taken are taken by those of unknown result: all by the first of
 * them, as if it could take many; or by one each, in the order in which they were put. */
static struct collection supposed(const struct collection *c, bool each, struct budget *b) {
    struct collection copy = *c;
    copy.memory = (struct memory){.budget = b};
    copy.items = memory_take(&copy.memory, c->elements, sizeof *copy.items);
    if (!copy.items) return copy;
    memcpy(copy.items, c->items, c->elements * sizeof *c->items);
    uint32_t unknown = 0;
    while (c->actions[unknown].kind != ACTION_UNKNOWN) unknown++;
    for (uint32_t at = 0; at < c->positions && unknown < c->count; at++) {
        const struct action *a = &c->actions[c->events[at] & ~EVENT_RETURN];
        if (!(c->events[at] & EVENT_RETURN) || a->kind != ACTION_PUT || c->items[a->element].takes) continue;
        copy.items[a->element].take_invoked = c->actions[unknown].invoked;
        copy.items[a->element].take_returned = c->positions;
        while (each && ++unknown < c->count && c->actions[unknown].kind != ACTION_UNKNOWN) {
        }
    }
    if (each || c->d->kind != FIFO_AT_LEAST_ONCE) return copy;
    for (uint32_t e = 0; e < c->elements; e++)
        if (c->actions[unknown].invoked < copy.items[e].take_invoked)
            copy.items[e].take_invoked = c->actions[unknown].invoked;
    return copy;
}

static enum decision decide_supposed(const struct collection *c, bool each, struct budget *b, struct finding *f,
                                     uint8_t *kept) {
    struct collection copy = supposed(c, each, b);
    if (!copy.items) return UNDECIDED;
    enum decision d = c->d->decide(&copy, b, f, kept);
    memory_free(&copy.memory);
    return d;
}

/* Elements that are put once each. UNDECIDED with a budget left: takes of unknown result matter. They may not have
 * happened; or have taken one element each of those that nobody else took. */
static enum decision decide_items(const struct collection *c, struct budget *b, struct finding *f, uint8_t *kept) {
    enum decision d = c->d->decide(c, b, f, kept);
    if (d != DECIDED_INVALID || c->unknowns == 0) return d;
    struct finding other = {0};
    uint8_t *others = kept ? xcalloc((size_t)c->elements + 1, 1) : NULL;
    d = decide_supposed(c, false, b, f ? &other : NULL, others);
    if (d == DECIDED_INVALID && f) {
        struct finding swapped = *f;
        *f = other;
        other = swapped;
    }
    if (d == DECIDED_INVALID && kept) memcpy(kept, others, c->elements);
    finding_free(&other);
    free(others);
    if (d != DECIDED_VALID) return d;
    d = decide_supposed(c, true, b, NULL, NULL);
    /* Of a queue those go first that were put first, so if this order of them does not do, no other does. */
    if (d != DECIDED_INVALID || (c->d->kind == FIFO && c->empties == 0)) return d;
    return UNDECIDED;
}

static enum decision decide_all(const struct collection *c, struct budget *b, struct finding *f, uint8_t *kept,
                                bool *too_wide) {
    *too_wide = false;
    enum decision d = decide_fabricated(c, b, f);
    if (d != DECIDED_VALID) return d;
    if (!c->repeated) {
        d = decide_items(c, b, f, kept);
        if (d != UNDECIDED || b->state != BUDGET_LEFT) return d;
    }
    if (f) finding_clear(f);
    if (kept) memset(kept, 1, c->elements);
    return collection_search(c, b, too_wide);
}

#define SHRINK_NS_MAX (2 * NS_PER_S)

static bool still_wrong(const struct collection *c, const uint8_t *keep, struct budget *b) {
    struct collection part;
    bool too_wide,
        wrong = collection_subset(c, keep, &part, b) && decide_all(&part, b, NULL, NULL, &too_wide) == DECIDED_INVALID;
    memory_free(&part.memory);
    return wrong;
}

/* Drops elements, and takes that found nothing, as long as what remains is wrong by itself; many at once at first. */
static void shrink(const struct collection *c, uint8_t *keep, struct budget *whole) {
    struct budget b = budget_share(whole, SHRINK_NS_MAX);
    uint32_t units = c->elements + c->empties, count = 0;
    uint32_t *kept = xmalloc(((size_t)units + 1) * sizeof *kept);
    for (uint32_t u = 0; u < units; u++)
        if (keep[u]) kept[count++] = u;
    for (uint32_t size = (count + 1) / 2; size > 0 && b.state == BUDGET_LEFT; size = size == 1 ? 0 : (size + 1) / 2) {
        for (uint32_t at = 0; at < count && !budget_spent_now(&b);) {
            uint32_t end = count - at < size ? count : at + size;
            for (uint32_t i = at; i < end; i++) keep[kept[i]] = 0;
            if (still_wrong(c, keep, &b)) {
                memmove(kept + at, kept + end, (count - end) * sizeof *kept);
                count -= end - at;
            } else {
                for (uint32_t i = at; i < end; i++) keep[kept[i]] = 1;
                at = end;
            }
        }
    }
    free(kept);
}

/* Without words of its own, a finding is the elements that are left when no more can go. */
static void report_few_elements(const struct collection *c, uint8_t *keep, struct budget *b, struct finding *f) {
    uint32_t empties = 0, elements = 0;
    shrink(c, keep, b);
    for (uint32_t i = 0; i < c->count; i++) {
        const struct action *a = &c->actions[i];
        uint32_t unit = a->kind == ACTION_EMPTY ? c->elements + empties++ : a->element;
        if (unit == NONE || keep[unit]) finding_op(f, a->op);
    }
    for (uint32_t e = 0; e < c->elements; e++) elements += keep[e];
    buffer_printf(&f->line, "these %u operations on %u element%s have no order in which they come out %s", f->ops_count,
                  elements, plural(elements), c->d->order);
}

static void judge_collection(struct judgement *j, const struct collection *c, uint32_t key) {
    bool too_wide;
    struct finding f = {0};
    uint8_t *keep = xcalloc((size_t)c->elements + c->empties + 1, 1);
    enum decision d = decide_all(c, &j->k.budget, &f, keep, &too_wide);
    if (d == DECIDED_INVALID) {
        if (f.line.size == 0) {
            bool structure = !c->repeated && c->unknowns == 0;
            memset(keep + c->elements, !structure, c->empties);
            report_few_elements(c, keep, &j->k.budget, &f);
        }
        finding_name_key(&f, j->k.h, key);
        if (!f.anomaly) f.anomaly = "an element was lost or overtaken";
        if (c->unknowns) buffer_printf(&f.line, "; %ss with an unknown outcome cannot explain it", c->d->take);
        j->k.finding = f;
        f = (struct finding){0};
    } else if (d == UNDECIDED && j->k.budget.state == BUDGET_LEFT) {
        unknown_note(&j->k.unknown, j->k.h, key,
                     c->repeated ? "some elements are not unique, and too many operations are concurrent for the search"
                     : too_wide
                         ? "the verdict depends on operations with an unknown outcome, and there are too many to try"
                         : "could not be decided");
    }
    j->elements += c->elements;
    for (uint32_t e = 0; e < c->elements; e++) j->taken += c->items[e].takes;
    finding_free(&f);
    free(keep);
}

static void judge_key(struct key_check *k, const uint32_t *ops, uint32_t count) {
    struct judgement *j = (struct judgement *)k;
    struct collection c;
    struct element_table elements;
    const char *why = NULL;
    uint32_t op = NONE;
    memset(&elements, 0, sizeof elements);
    if (collection_read(&c, j->k.h, j->d, k->roles, &elements, ops, count, &j->k.budget, &why, &op)) {
        judge_collection(j, &c, j->k.h->key[ops[0]]);
    } else if (why) {
        unknown_note(&j->k.unknown, j->k.h, j->k.h->key[ops[0]], "operation %u %s", op, why);
    }
    memory_free(&c.memory);
    element_table_free(&elements);
}

static void judge_history(const void *discipline, const struct history *h, const struct check_options *o,
                          struct check_result *out) {
    const struct discipline *d = discipline;
    const char *const names[] = {d->put, d->take, NULL};
    struct judgement j = {.d = d};
    if (!key_check_start(&j.k, d->name, names, h, o, out) || !key_check_all(&j.k, judge_key, out)) return;
    result_set(out, VERDICT_VALID, "%u element%s, %" PRIu64 " of them %s, %u key%s", j.elements, plural(j.elements),
               j.taken, d->taken, j.k.keys, plural(j.k.keys));
}

static void check_collection(const struct history *h, enum discipline_kind kind, const struct check_options *o,
                             struct check_result *out) {
    const struct discipline *d = &disciplines[kind];
    const struct evidence e = {.check = judge_history, .what = d, .object = d->name};
    check_answered(h, &e, o, out);
}

void check_bag(const struct history *h, const struct check_options *o, struct check_result *out) {
    check_collection(h, BAG, o, out);
}

void check_fifo(const struct history *h, const struct check_options *o, struct check_result *out) {
    check_collection(h, FIFO, o, out);
}

void check_fifo_at_least_once(const struct history *h, const struct check_options *o, struct check_result *out) {
    check_collection(h, FIFO_AT_LEAST_ONCE, o, out);
}

void check_stack(const struct history *h, const struct check_options *o, struct check_result *out) {
    check_collection(h, STACK, o, out);
}

void check_priority_queue(const struct history *h, const struct check_options *o, struct check_result *out) {
    check_collection(h, PRIORITY_QUEUE, o, out);
}
