/* Checks bags, queues, stacks and priority queues, one key at a time. It tries the fast decisions first, and then the
 * search. It reduces a violation to a few elements.
 *
 * It ignores failed operations, and unacknowledged puts whose element nobody took: neither they nor a take of unknown
 * outcome that removed them can be missed. */
#include "checkers/collections/internal.h"

static const struct discipline disciplines[] = {
    [BAG] = {BAG, "queue", "enqueue", "dequeue", "enqueued", "dequeued", "in any order", bag_decide},
    [FIFO] = {FIFO, "fifo", "enqueue", "dequeue", "enqueued", "dequeued", "first in, first out", fifo_decide},
    [FIFO_AT_LEAST_ONCE] = {FIFO_AT_LEAST_ONCE, "fifo-at-least-once", "enqueue", "dequeue", "enqueued", "dequeued",
                            "first in, first out", fifo_decide},
    [STACK] = {STACK, "stack", "push", "pop", "pushed", "popped", "last in, first out", stack_decide},
    [PRIORITY_QUEUE] = {PRIORITY_QUEUE, "priority-queue", "insert", "delete-min", "inserted", "deleted",
                        "the least first", priority_queue_decide},
};

enum { ROLE_PUT = 1 };
enum { FABRICATED = 1 }; /* a bit of check_result.violations */

struct judgement {
    struct key_check k;
    const struct discipline *d;
    uint64_t taken;
    uint32_t elements;
};

/* Of several puts or takes of one element the first to begin stays; and the first end, as of a delivery that was
 * repeated: the first of the deliveries is over when any of them is. */
static void index_item(struct collection *c, uint32_t index) {
    const struct action *a = &c->actions[index];
    struct item *item = &c->items[a->element];
    if (a->kind == ACTION_PUT) {
        c->repeated |= item->puts > 0;
        if (item->puts++ > 0) return;
        item->put = index;
        item->put_invoked = a->invoked;
        item->put_returned = a->returned;
    } else if (item->takes++ == 0) {
        item->take = index;
        item->take_invoked = a->invoked;
        item->take_returned = a->returned;
    } else if (a->returned < item->take_returned) {
        item->take_returned = a->returned;
    }
}

/* Orders the actions, and fills the items. */
static bool collection_index(struct collection *c, struct budget *b) {
    struct timeline t;
    uint32_t *ops = memory_take(&c->memory, c->count, sizeof *ops);
    c->items = memory_take(&c->memory, c->elements, sizeof *c->items);
    for (uint32_t i = 0; ops && i < c->count; i++) ops[i] = c->actions[i].op;
    if (!timeline_make(&t, c->h, ops, c->count, &c->memory)) return false;
    c->events = t.events;
    c->positions = t.positions;
    for (uint32_t e = 0; e < c->elements; e++)
        c->items[e] = (struct item){NONE, NONE, NONE, NONE, FOREVER(c), NONE, 0, 0};
    for (uint32_t i = 0; i < c->count && !budget_spent(b); i++) {
        struct action *a = &c->actions[i];
        a->invoked = t.invoked[i];
        a->returned = t.returned[i];
        if (a->element != NONE) index_item(c, i);
        c->empties += a->kind == ACTION_EMPTY;
        c->unknowns += a->kind == ACTION_UNKNOWN;
    }
    return b->state == BUDGET_LEFT;
}

static enum action_kind kind_of(const struct key_check *k, uint32_t op) {
    if (k->roles[k->h->f[op]] == ROLE_PUT) return ACTION_PUT;
    return k->h->status[op] != OP_OK ? ACTION_UNKNOWN : k->h->result[op].kind == VALUE_NIL ? ACTION_EMPTY : ACTION_TAKE;
}

/* Makes an action of each operation that did not fail, and numbers the elements of the ok ones. */
static bool read_actions(struct collection *c, struct key_check *k, struct element_table *elements, const uint32_t *ops,
                         uint32_t count) {
    const struct history *h = c->h;
    bool integers = c->d->kind == PRIORITY_QUEUE;
    c->actions = memory_take(&c->memory, count, sizeof *c->actions);
    for (uint32_t i = 0; i < count && !budget_spent(&k->budget); i++) {
        if (h->status[ops[i]] == OP_FAIL) continue;
        struct action *a = &c->actions[c->count++];
        *a = (struct action){.op = ops[i], .element = NONE, .kind = kind_of(k, ops[i])};
        if (a->kind != ACTION_PUT && a->kind != ACTION_TAKE) continue;
        struct value v = a->kind == ACTION_PUT ? h->argument[a->op] : h->result[a->op];
        if (integers ? v.kind != VALUE_INT : !value_is_scalar(v)) {
            key_unknown(k, "operation %u has an element that is %s", a->op,
                        integers ? "not an integer" : "neither an integer nor a string");
            return false;
        }
        if (h->status[a->op] == OP_OK) a->element = element_number(elements, v);
    }
    c->values = elements->values;
    c->elements = elements->count;
    return k->budget.state == BUDGET_LEFT;
}

/* This also drops an unacknowledged put whose element another put added for certain. It would only make the element a
 * repeated one, which needs a search. */
static bool drop_untaken(struct collection *c, struct element_table *elements) {
    uint8_t *taken = memory_zeros(&c->memory, c->elements, 1);
    uint32_t kept = 0;
    if (!taken) return false;
    for (uint32_t i = 0; i < c->count; i++)
        if (c->actions[i].kind == ACTION_TAKE) taken[c->actions[i].element] = 1;
    for (uint32_t i = 0; i < c->count; i++) {
        struct action a = c->actions[i];
        bool doubtful = a.kind == ACTION_PUT && a.element == NONE;
        if (doubtful) a.element = element_find(elements, c->h->argument[a.op]);
        if (!doubtful || (a.element != NONE && taken[a.element])) c->actions[kept++] = a;
    }
    c->count = kept;
    return true;
}

/* Copies the actions selected by `keep`, which is indexed by element and then by empty take. Takes of unknown outcome
 * are always copied. */
static bool collection_subset(const struct collection *c, const uint8_t *keep, struct collection *into,
                              struct budget *b) {
    *into = (struct collection){.h = c->h, .d = c->d, .values = c->values, .memory = {.budget = b}};
    into->actions = memory_take(&into->memory, c->count, sizeof *into->actions);
    if (!into->actions) return false;
    uint32_t empties = 0;
    for (uint32_t i = 0; i < c->count && !budget_spent(b); i++) {
        const struct action *a = &c->actions[i];
        uint32_t unit = a->kind == ACTION_EMPTY ? c->elements + empties++ : a->element;
        if (unit == NONE || keep[unit]) into->actions[into->count++] = *a;
    }
    into->elements = c->elements;
    return b->state == BUDGET_LEFT && collection_index(into, b);
}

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
    f->violations = FABRICATED;
    f->cause = often && !never ? CAUSE_DUPLICATE_DEQUEUE : CAUSE_UNEXPECTED_DEQUEUE;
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

/* Decides a collection whose elements are put once each. Takes with an unknown outcome need up to three attempts:
 * 1. Leave them out. They may never have happened, so "valid" is a proof.
 * 2. Let the first of them take all elements that nobody else took. No real outcome is more lenient, so "invalid" is a
 *    proof.
 * 3. Let each take one of those elements. That is a possible outcome, so "valid" is a proof.
 * If none of these decides, it returns UNDECIDED with budget left, and the caller searches.
 *
 * Example: after enqueue a and enqueue b, one dequeue times out, and the next returns b. Attempt 1 fails, because b
 * overtook a. Attempt 3 gives a to the first dequeue, and shows that the history is valid. */
static enum decision decide_items(const struct collection *c, struct budget *b, struct finding *f, uint8_t *kept) {
    assert(!c->repeated);
    enum decision d = c->d->decide(c, b, f, kept);
    if (d != DECIDED_INVALID || c->unknowns == 0) return d;
    struct finding other = {};
    uint8_t *others = kept ? xcalloc((size_t)c->elements + 1, 1) : nullptr;
    d = decide_supposed(c, false, b, f ? &other : nullptr, others);
    if (d == DECIDED_INVALID && f) {
        struct finding swapped = *f;
        *f = other;
        other = swapped;
    }
    if (d == DECIDED_INVALID && kept) memcpy(kept, others, c->elements);
    finding_free(&other);
    free(others);
    if (d != DECIDED_VALID) return d;
    d = decide_supposed(c, true, b, nullptr, nullptr);
    /* A FIFO queue releases its oldest elements first, so if this assignment fails, all others do. */
    if (d != DECIDED_INVALID || (c->d->kind == FIFO && c->empties == 0)) return d;
    return UNDECIDED;
}

static enum decision decide_all(const struct collection *c, struct budget *b, struct finding *f, uint8_t *kept) {
    enum decision d = decide_fabricated(c, b, f);
    if (d != DECIDED_VALID) return d;
    if (!c->repeated) {
        d = decide_items(c, b, f, kept);
        if (d != UNDECIDED || b->state != BUDGET_LEFT) return d;
    }
    if (f) finding_free(f);
    if (kept) memset(kept, 1, c->elements);
    return collection_search(c, b);
}

#define SHRINK_NS_MAX (2 * NS_PER_S)

static bool still_wrong(const struct collection *c, const uint8_t *keep, struct budget *b) {
    struct collection part;
    bool wrong = collection_subset(c, keep, &part, b) && decide_all(&part, b, nullptr, nullptr) == DECIDED_INVALID;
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

static void judge_collection(struct judgement *j, const struct collection *c) {
    struct finding *f = &j->k.finding;
    uint8_t *keep = xcalloc((size_t)c->elements + c->empties + 1, 1);
    enum decision d = decide_all(c, &j->k.budget, f, keep);
    if (d != DECIDED_INVALID) finding_free(f);
    if (d == DECIDED_INVALID) {
        if (f->line.size == 0) {
            bool structure = !c->repeated && c->unknowns == 0;
            memset(keep + c->elements, !structure, c->empties);
            report_few_elements(c, keep, &j->k.budget, f);
        }
        if (f->cause == CAUSE_FAILED) f->cause = CAUSE_SKIPPED_ELEMENT;
        if (c->unknowns) buffer_printf(&f->line, "; %ss with an unknown outcome cannot explain it", c->d->take);
    } else if (d == UNDECIDED && j->k.budget.state == BUDGET_LEFT) {
        key_unknown(&j->k,
                    c->repeated
                        ? "some elements are not unique, and too many operations are concurrent for the search"
                        : "the verdict depends on operations with an unknown outcome, and there are too many to try");
    }
    j->elements += c->elements;
    for (uint32_t e = 0; e < c->elements; e++) j->taken += c->items[e].takes;
    free(keep);
}

static void judge_key(struct key_check *k, const uint32_t *ops, uint32_t count) {
    struct judgement *j = (struct judgement *)k;
    struct collection c = {.h = k->h, .d = j->d, .memory = {.budget = &k->budget}};
    struct element_table elements;
    element_table_start(&elements, k->h, &k->budget);
    if (read_actions(&c, k, &elements, ops, count) && drop_untaken(&c, &elements) && collection_index(&c, &k->budget))
        judge_collection(j, &c);
    memory_free(&c.memory);
    element_table_free(&elements);
}

static void judge_history(const void *discipline, const struct history *h, const struct check_options *o,
                          struct check_result *out) {
    const struct discipline *d = discipline;
    struct judgement j = {.d = d};
    if (!key_check_start(&j.k, d->name, show("%s %s", d->put, d->take).text, h, o, out)) return;
    if (!key_check_all(&j.k, judge_key, out)) return;
    result_set_valid(out, all_successes(h), "%u element%s, %" PRIu64 " of them %s, %u key%s", j.elements,
                     plural(j.elements), j.taken, d->taken, j.k.keys, plural(j.k.keys));
}

/*| @term queue [checks/queue-models]
 *| A linearizable queue with enqueue and dequeue, whose elements come out in any order. Each comes out as often as it
 *| was put in. The checking time is linear in the number of operations.
 *|
 *| For all queues and stacks, harrow may have to search if elements repeat or if dequeues have unknown outcomes. The
 *| search handles at most 64 operations that are open at once. */

/*| @term fifo [checks/queue-models]
 *| A linearizable queue: first in, first out. Its operations are enqueue and dequeue. The checking time is linear in
 *| the number of operations. */

/*| @term fifo-at-least-once [checks/queue-models]
 *| Like `fifo` for the first delivery of each element, which can be delivered again later. The checking time is linear
 *| in the number of operations. */

/*| @term stack [checks/queue-models]
 *| A linearizable stack with push and pop: last in, first out. Checking n operations takes O(n log n) time. */

/*| @term priority-queue [checks/queue-models]
 *| A linearizable queue with insert and delete-min: the smallest integer comes out first. Checking n operations takes
 *| O(n log n) time. */

void check_collection(const char *name, const struct history *h, const struct check_options *o,
                      struct check_result *out) {
    const struct discipline *d = disciplines;
    while (strcmp(d->name, name) != 0) d++;
    const struct evidence e = {.check = judge_history, .what = d, .object = name, .counting = FABRICATED};
    check_answered(h, &e, o, out);
}
