/* The checks that need no order of the operations: total-queue, unique-ids, and Maelstrom's echo, in which a node
 * must answer each request with the value that it got.
 *
 * total-queue is Jepsen's (jepsen.checker/total-queue), and as there the elements are a multiset. It differs where
 * Jepsen guesses: a dequeue of unknown result may have taken one of the missing elements, and a queue that was never
 * seen empty after the last enqueue may still hold them; both make it unknown. What failed did not happen, so it
 * must not come out. */
#include "checkers/collections/internal.h"

#include <inttypes.h>
#include <stdlib.h>

enum { TOTAL_PUT = 1, TOTAL_TAKE, TOTAL_DRAIN, TOTAL_ACK /* and later ones: they change no account */ };

struct account { /* of an element: how often */
    uint32_t tried, sure, taken;
    uint32_t put, take; /* the last operations */
};

struct total {
    const struct history *h;
    const uint8_t *roles;
    const uint32_t *ops;
    uint32_t count;
    struct element_table elements;
    struct account *accounts;
    uint64_t unknown_takes; /* UINT64_MAX after a drain of unknown result */
    bool drained;
    bool receipts; /* the history has acks, so a delivery may be [element, receipt, ...] */
    uint64_t lost, missing, unexpected, duplicated, recovered, taken; /* lost: how many different ones are missing */
};

static struct value delivered(const struct total *t, struct value v) {
    return t->receipts && v.kind == VALUE_LIST && v.size ? t->h->pool[v.first] : v;
}

/* Adds all elements to the range; false: one cannot be counted. */
static bool total_fit(const struct total *t, struct element_range *range, uint32_t *bad_op) {
    for (uint32_t i = 0; i < t->count; i++) {
        uint32_t op = *bad_op = t->ops[i];
        struct value v = t->roles[t->h->f[op]] == TOTAL_PUT ? t->h->argument[op] : t->h->result[op];
        bool list = t->roles[t->h->f[op]] == TOTAL_DRAIN && v.kind == VALUE_LIST;
        if (t->h->status[op] == OP_FAIL || t->roles[t->h->f[op]] >= TOTAL_ACK) continue;
        if (t->roles[t->h->f[op]] != TOTAL_PUT && (t->h->status[op] != OP_OK || v.kind == VALUE_NIL)) continue;
        for (uint32_t k = 0; k < (list ? v.size : 1); k++) {
            struct value element = list ? t->h->pool[v.first + k] : v;
            if (t->roles[t->h->f[op]] != TOTAL_PUT) element = delivered(t, element);
            if (!value_is_scalar(element)) return false;
            element_range_add(range, element);
        }
    }
    return true;
}

static void see_taken(struct total *t, uint32_t op, struct value v) {
    struct account *a = &t->accounts[element_intern(&t->elements, delivered(t, v))];
    a->taken++;
    a->take = op;
    t->taken++;
}

static void account_op(struct total *t, uint32_t op) {
    const struct history *h = t->h;
    uint8_t role = t->roles[h->f[op]];
    struct value result = h->result[op];
    if (role >= TOTAL_ACK) return;
    if (role == TOTAL_PUT) {
        if (h->status[op] == OP_FAIL) return;
        struct account *a = &t->accounts[element_intern(&t->elements, h->argument[op])];
        a->tried++;
        a->sure += h->status[op] == OP_OK;
        a->put = op;
    } else if (h->status[op] == OP_OK) {
        bool list = role == TOTAL_DRAIN && result.kind == VALUE_LIST;
        if (!list && result.kind != VALUE_NIL) see_taken(t, op, result);
        for (uint32_t i = 0; list && i < result.size; i++) see_taken(t, op, h->pool[result.first + i]);
    } else if (h->status[op] != OP_FAIL && t->unknown_takes != UINT64_MAX) {
        t->unknown_takes = role == TOTAL_DRAIN ? UINT64_MAX : t->unknown_takes + 1;
    }
}

/* Did somebody, after all that was acknowledged, find nothing more? */
static bool seen_empty(const struct total *t) {
    const struct history *h = t->h;
    uint64_t last_ns = 0;
    for (uint32_t i = 0; i < t->count; i++) {
        uint32_t op = t->ops[i];
        if (t->roles[h->f[op]] == TOTAL_PUT && h->status[op] == OP_OK && h->complete_ns[op] > last_ns)
            last_ns = h->complete_ns[op];
    }
    for (uint32_t i = 0; i < t->count; i++) {
        uint32_t op = t->ops[i];
        uint8_t role = t->roles[h->f[op]];
        bool nothing = h->status[op] == OP_FAIL || (h->status[op] == OP_OK && h->result[op].kind == VALUE_NIL);
        bool all = role == TOTAL_DRAIN && h->status[op] == OP_OK;
        if (role != TOTAL_PUT && role < TOTAL_ACK && (nothing || all) && h->invoke_ns[op] >= last_ns) return true;
    }
    return false;
}

static bool account_all(struct total *t, const struct element_range *range, struct key_check *k) {
    struct budget *b = &k->budget;
    t->accounts = memory_zeros(&k->memory, range->integers + range->strings, sizeof *t->accounts);
    if (!t->accounts || !element_table_make(&t->elements, t->h, range, b)) return false;
    for (uint32_t i = 0; i < t->count && !budget_spent(b); i++) account_op(t, t->ops[i]);
    t->drained = seen_empty(t);
    return b->state == BUDGET_LEFT;
}

static void name_element(const struct total *t, uint32_t e, uint64_t nth, const char *what, struct finding *f) {
    if (!finding_name(f, t->h, t->elements.values[e], nth, what)) return;
    const struct account *a = &t->accounts[e];
    if (a->tried) finding_op(f, a->put);
    if (a->taken) finding_op(f, a->take);
}

/* Totals, and the names of the first of each kind. */
static void balance(struct total *t, struct finding *f) {
    for (uint32_t e = 0; e < t->elements.count; e++) {
        const struct account *a = &t->accounts[e];
        if (a->taken && !a->tried) name_element(t, e, ++t->unexpected, "never enqueued, but dequeued", f);
    }
    for (uint32_t e = 0; e < t->elements.count; e++) {
        const struct account *a = &t->accounts[e];
        uint32_t least = a->taken < a->tried ? a->taken : a->tried;
        if (a->sure > a->taken) {
            name_element(t, e, ++t->lost, "lost", f);
            t->missing += a->sure - a->taken;
        }
        if (a->tried && a->taken > a->tried) t->duplicated += a->taken - a->tried;
        if (least > a->sure) t->recovered += least - a->sure;
    }
}

struct totals {
    struct key_check k;
    uint64_t taken, duplicated, recovered;
};

static void judge_total(struct total *t, struct totals *all) {
    struct finding f = {0};
    struct element_range range = {0};
    uint32_t op = NONE;
    if (!total_fit(t, &range, &op)) {
        if (!all->k.unknown.size)
            buffer_printf(&all->k.unknown, "operation %u has an element that is neither an integer nor a string", op);
        return;
    }
    if (!account_all(t, &range, &all->k)) return;
    balance(t, &f);
    all->taken += t->taken;
    all->duplicated += t->duplicated;
    all->recovered += t->recovered;
    bool excused = t->missing <= t->unknown_takes || !t->drained;
    if (t->unexpected || (t->lost && !excused)) {
        finding_name_key(&f, t->h, t->h->key[t->ops[0]]);
        f.anomaly = t->unexpected ? "an element came out without being added" : "an acknowledged element was lost";
        buffer_printf(&f.line,
                      " (%" PRIu64 " lost, %" PRIu64 " unexpected, %" PRIu64 " duplicated, %" PRIu64 " recovered)",
                      t->lost, t->unexpected, t->duplicated, t->recovered);
        finding_free(&all->k.finding);
        all->k.finding = f;
        return;
    }
    if (t->lost)
        unknown_note(&all->k.unknown, t->h, t->h->key[t->ops[0]], "%" PRIu64 " missing, but %s", t->missing,
                     t->drained ? "dequeues with an unknown outcome may have taken them"
                                : "the queue was not drained after the last enqueue");
    finding_free(&f);
}

static void judge_queue(struct key_check *k, const uint32_t *ops, uint32_t count) {
    struct total t = {.h = k->h, .roles = k->roles, .ops = ops, .count = count};
    for (uint16_t f = 0; f < OP_CUSTOM + k->h->custom_count; f++) t.receipts |= k->roles[f] >= TOTAL_ACK;
    judge_total(&t, (struct totals *)k);
    element_table_free(&t.elements);
}

static void judge_totals(const void *what, const struct history *h, const struct check_options *o,
                         struct check_result *out) {
    static const char *const names[] = {"enqueue", "dequeue", "drain", "ack", "nack", "extend", NULL};
    struct totals all = {.taken = 0};
    if (!key_check_start(&all.k, "total-queue", names, h, o, out) || !key_check_all(&all.k, judge_queue, out)) return;
    result_set(out, VERDICT_VALID,
               "%" PRIu64 " dequeued; none lost or unexpected, %" PRIu64 " duplicated, %" PRIu64 " recovered",
               all.taken, all.duplicated, all.recovered);
}

void check_total_queue(const struct history *h, const struct check_options *o, struct check_result *out) {
    const struct evidence e = {.check = judge_totals, .words = KEEP_ALL};
    check_answered(h, &e, o, out);
}

/* Returns how many ids were generated. */
static uint32_t find_duplicate_ids(struct key_check *k, struct element_table *ids) {
    const struct history *h = k->h;
    struct element_range range = {0};
    uint32_t count = 0;
    for (uint32_t op = 0; op < h->count; op++)
        if (h->status[op] == OP_OK) element_range_add(&range, h->result[op]);
    uint32_t *first = memory_take(&k->memory, range.integers + range.strings, sizeof *first); /* by id: who got it */
    if (!first || !element_table_make(ids, h, &range, &k->budget)) return 0;
    for (uint32_t op = 0; op < h->count && !budget_spent(&k->budget); op++) {
        if (h->status[op] != OP_OK) continue;
        uint32_t before = ids->count, id = element_intern(ids, h->result[op]);
        count++;
        if (ids->count > before) {
            first[id] = op;
        } else if (k->finding.line.size) {
            k->finding.more++;
        } else {
            buffer_printf(&k->finding.line, "%s was generated twice, by client %u and client %u",
                          show_value(h, h->result[op]).text, (unsigned)h->process[first[id]], (unsigned)h->process[op]);
            finding_op(&k->finding, first[id]);
            k->finding.anomaly = "an id was generated twice";
            finding_op(&k->finding, op);
        }
    }
    return count;
}

static void judge_ids(const void *what, const struct history *h, const struct check_options *o,
                      struct check_result *out) {
    static const char *const names[] = {"generate", NULL};
    struct key_check k = {.keys = 0};
    struct element_table ids = {.count = 0};
    if (!key_check_start(&k, "unique-ids", names, h, o, out)) return;
    for (uint32_t op = 0; op < h->count; op++) {
        if (h->status[op] != OP_OK || value_is_scalar(h->result[op])) continue;
        result_blame(out, op, "operation %u returned an id that is neither an integer nor a string", op);
        return;
    }
    uint32_t count = find_duplicate_ids(&k, &ids);
    if (key_check_end(&k, out)) {
        if (count == 1 && !memchr(h->status, OP_FAIL, h->count)) result_judged(out, 0, "pairs of ids");
        result_set(out, VERDICT_VALID, "%u id%s, all different", count, plural(count));
    }
    element_table_free(&ids);
}

void check_unique_ids(const struct history *h, const struct check_options *o, struct check_result *out) {
    const struct evidence e = {.check = judge_ids, .words = KEEP_ALL};
    check_answered(h, &e, o, out);
}

/* Maelstrom records the body of the reply, with the value under "echo". Others record the value alone. */
static bool is_echoed(const struct history *h, uint32_t op) {
    struct value sent = h->argument[op], reply = h->result[op];
    return history_value_equal(h, sent, reply) ||
           (sent.kind != VALUE_NIL && history_value_equal(h, sent, history_field(h, reply, "echo")));
}

void check_echo(const struct history *h, const struct check_options *o, struct check_result *out) {
    static const char *const names[] = {"echo", NULL};
    struct key_check k = {.keys = 0};
    uint32_t answered = 0;
    if (!key_check_start(&k, "echo", names, h, o, out)) return;
    for (uint32_t op = 0; op < h->count && !k.finding.line.size && !budget_spent(&k.budget); op++) {
        if (h->status[op] != OP_OK) continue;
        answered++;
        if (is_echoed(h, op)) continue;
        buffer_printf(&k.finding.line, "client %u sent %s, but the reply was %s", (unsigned)h->process[op],
                      show_value(h, h->argument[op]).text, show_value(h, h->result[op]).text);
        finding_op(&k.finding, op);
    }
    if (!key_check_end(&k, out)) return;
    if (answered == h->count)
        result_set(out, VERDICT_VALID, "%u request%s, each answered with its value", answered, plural(answered));
    else
        result_set(out, VERDICT_UNKNOWN,
                   "no reply is wrong, but only %u of %u requests got one; Maelstrom counts the others as errors",
                   answered, h->count);
}
