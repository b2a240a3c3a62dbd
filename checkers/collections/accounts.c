/* The checks that need no order of the operations: total-queue, unique-ids, and Maelstrom's echo, in which a node
 * must answer each request with the value that it got.
 *
 * total-queue is Jepsen's (jepsen.checker/total-queue), and as there the elements are a multiset. It differs where
 * Jepsen guesses: a dequeue of unknown result may have taken one of the missing elements, and a queue that was never
 * seen empty after the last enqueue may still hold them; both make it unknown. What failed did not happen, so it
 * must not come out. */
#include "checkers/collections/internal.h"

enum { TOTAL_PUT = 1, TOTAL_TAKE, TOTAL_DRAIN, TOTAL_ACK /* and later ones: they change no account */ };

struct account { /* of an element: how often */
    uint32_t tried, sure, taken;
    uint32_t put, take; /* the last operations */
};

struct totals {
    struct key_check k;
    uint64_t taken, duplicated, recovered;
};

struct queue {
    struct totals *all;
    struct element_table elements;
    struct account *accounts; /* by element */
    uint32_t accounts_capacity;
    uint64_t unknown_takes; /* UINT64_MAX after a drain of unknown result */
    bool receipts;          /* the history has acks, so a delivery may be [element, receipt, ...] */
    uint64_t lost, missing, unexpected, duplicated, recovered; /* lost: how many different ones are missing */
};

/* Books an enqueue or a delivery. Returns false if the element is malformed or the budget is spent. */
static bool book(struct queue *q, uint32_t op, struct value element) {
    struct key_check *k = &q->all->k;
    bool put = k->roles[k->h->f[op]] == TOTAL_PUT;
    uint32_t known = q->elements.count;
    if (!put && q->receipts && list_size(element)) element = k->h->pool[element.first];
    if (!value_is_scalar(element)) key_unfit(k, op, "has an element that is neither an integer nor a string");
    if (!value_is_scalar(element) || !BUDGET_ROOM(&k->budget, q->accounts, known, q->accounts_capacity)) return false;
    q->accounts[known] = (struct account){};
    struct account *a = &q->accounts[element_number(&q->elements, element)];
    *(put ? &a->put : &a->take) = op;
    a->tried += put;
    a->sure += put && k->h->status[op] == OP_OK;
    a->taken += !put;
    return !budget_spent(&k->budget);
}

static bool book_operation(struct queue *q, uint32_t op) {
    const struct history *h = q->all->k.h;
    uint8_t role = q->all->k.roles[h->f[op]];
    struct value result = h->result[op];
    if (role >= TOTAL_ACK || h->status[op] == OP_FAIL) return true;
    if (role == TOTAL_PUT) return book(q, op, h->argument[op]);
    if (h->status[op] != OP_OK && q->unknown_takes != UINT64_MAX)
        q->unknown_takes = role == TOTAL_DRAIN ? UINT64_MAX : q->unknown_takes + 1;
    if (h->status[op] != OP_OK || result.kind == VALUE_NIL) return true;
    if (role != TOTAL_DRAIN || result.kind != VALUE_LIST) return book(q, op, result);
    for (uint32_t i = 0; i < result.size; i++)
        if (!book(q, op, h->pool[result.first + i])) return false;
    return true;
}

/* Jepsen's clients record an empty queue as a failure, often without an error. Other errors say nothing about it. */
static bool found_nothing(const struct history *h, uint32_t op) {
    if (h->status[op] == OP_FAIL) return h->error[op] == NO_STRING || h->error_kind[op] == ERROR_EMPTY;
    return h->status[op] == OP_OK && h->result[op].kind == VALUE_NIL;
}

/* Did somebody, after all that was acknowledged, find nothing more? */
static bool seen_empty(const struct key_check *k, const uint32_t *ops, uint32_t count) {
    const struct history *h = k->h;
    uint64_t last_ns = 0;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t op = ops[i];
        if (k->roles[h->f[op]] == TOTAL_PUT && h->status[op] == OP_OK && h->complete_ns[op] > last_ns)
            last_ns = h->complete_ns[op];
    }
    for (uint32_t i = 0; i < count; i++) {
        uint32_t op = ops[i];
        uint8_t role = k->roles[h->f[op]];
        bool nothing = found_nothing(h, op);
        bool all = role == TOTAL_DRAIN && h->status[op] == OP_OK;
        if (role != TOTAL_PUT && role < TOTAL_ACK && (nothing || all) && h->invoke_ns[op] >= last_ns) return true;
    }
    return false;
}

static void name_element(const struct queue *q, uint32_t e, uint64_t nth, const char *what, struct finding *f) {
    if (!finding_name(f, q->all->k.h, q->elements.values[e], nth, what)) return;
    const struct account *a = &q->accounts[e];
    if (a->tried) finding_op(f, a->put);
    if (a->taken) finding_op(f, a->take);
}

/* Computes the totals, and names the first elements of each kind. */
static void balance(struct queue *q, bool drained, struct finding *f) {
    for (uint32_t e = 0; e < q->elements.count; e++) {
        const struct account *a = &q->accounts[e];
        if (a->taken && !a->tried) name_element(q, e, ++q->unexpected, "never enqueued, but dequeued", f);
    }
    for (uint32_t e = 0; e < q->elements.count; e++) {
        const struct account *a = &q->accounts[e];
        uint32_t least = a->taken < a->tried ? a->taken : a->tried;
        if (a->sure > a->taken) {
            name_element(q, e, ++q->lost, drained ? "lost" : "not dequeued", f);
            q->missing += a->sure - a->taken;
        }
        if (a->tried && a->taken > a->tried) q->duplicated += a->taken - a->tried;
        if (least > a->sure) q->recovered += least - a->sure;
        q->all->taken += a->taken;
    }
    q->all->duplicated += q->duplicated;
    q->all->recovered += q->recovered;
}

static void judge_accounts(struct queue *q, bool drained) {
    struct finding *f = &q->all->k.finding;
    balance(q, drained, f);
    if (q->unexpected || (drained && q->missing > q->unknown_takes)) {
        f->cause = q->unexpected ? CAUSE_UNEXPECTED_DEQUEUE : CAUSE_LOST_ELEMENT;
        f->lost = drained ? q->lost : 0;
        buffer_printf(&f->line,
                      " (%" PRIu64 " lost, %" PRIu64 " unexpected, %" PRIu64 " duplicated, %" PRIu64 " recovered)",
                      f->lost, q->unexpected, q->duplicated, q->recovered);
    } else if (q->lost) {
        finding_free(f);
        if (drained)
            key_unknown(&q->all->k, "%" PRIu64 " missing, but dequeues with an unknown outcome may have taken them",
                        q->missing);
        else
            key_untested(&q->all->k, "%" PRIu64 " missing, but the queue was not drained after the last enqueue",
                         q->missing);
    }
}

static void judge_queue(struct key_check *k, const uint32_t *ops, uint32_t count) {
    struct queue q = {.all = (struct totals *)k, .receipts = uses_function(k->h, "ack nack extend")};
    uint32_t booked = 0;
    element_table_start(&q.elements, k->h, &k->budget);
    while (booked < count && book_operation(&q, ops[booked])) booked++;
    if (booked == count) judge_accounts(&q, seen_empty(k, ops, count));
    element_table_free(&q.elements);
    free(q.accounts);
}

static void judge_totals(const void *what, const struct history *h, const struct check_options *o,
                         struct check_result *out) {
    struct totals all = {.taken = 0};
    if (!key_check_start(&all.k, "total-queue", "enqueue dequeue drain ack nack extend", h, o, out)) return;
    if (!key_check_all(&all.k, judge_queue, out)) return;
    result_set_valid(out, all_successes(h),
                     "%" PRIu64 " dequeued; none lost or unexpected, %" PRIu64 " duplicated, %" PRIu64 " recovered",
                     all.taken, all.duplicated, all.recovered);
}

/*| @term total-queue [checks/accounting-models]
 *| As in Jepsen, everything that was put in comes out. Its operations are enqueue, dequeue and drain. It ignores `ack`,
 *| `nack` and `extend`. The checking time is linear in the number of operations.
 *|
 *| If elements went into a queue but never came out, `total-queue` reports them as lost. In two cases it cannot be
 *| sure, and the verdict is unknown:
 *|
 *| - Enough dequeues timed out to account for all the missing elements.
 *| - No client found the queue empty after the last enqueue, so the elements may still be in it.
 *|
 *| Jepsen's clients often record a dequeue from an empty queue as a failure. So if a dequeue fails without an error
 *| message, harrow assumes that the queue was empty. It assumes the same for the messages "empty", "exhausted", "caught
 *| up", "empty queue" and "queue is empty", regardless of case and punctuation.
 *|
 *| Jepsen's NATS test has no offsets, so harrow checks its `publish` and `fetch` operations with the
 *| [`total-queue`](models.md#collections) model. At the end of the history, the clients must fetch all remaining
 *| messages. If messages are missing and a `fetch` has an unknown outcome, the verdict is unknown. A message that was
 *| fetched from any node counts as delivered, even if other nodes have lost it. */

void check_total_queue(const struct history *h, const struct check_options *o, struct check_result *out) {
    const struct evidence e = {.check = judge_totals, .words = KEEP_ALL};
    check_answered(h, &e, o, out);
}

static void find_duplicate_ids(struct key_check *k) {
    const struct history *h = k->h;
    struct element_table ids;
    uint32_t *first = memory_take(&k->memory, h->count, sizeof *first); /* by id: the operation that got it */
    uint64_t more = 0;
    element_table_start(&ids, h, &k->budget);
    for (uint32_t op = 0; op < h->count && !budget_spent(&k->budget); op++) {
        if (h->status[op] != OP_OK) continue;
        uint32_t before = ids.count, id = element_number(&ids, h->result[op]);
        k->judged++;
        if (ids.count > before)
            first[id] = op;
        else if (k->finding.line.size)
            more++;
        else
            buffer_printf(finding_start(&k->finding, 0, CAUSE_DUPLICATE_ID, OPS(first[id], op)),
                          "%s was generated twice, by client %s and client %s", show_value(h, h->result[op]).text,
                          client_of_op(h, first[id]).text, client_of_op(h, op).text);
    }
    if (more) buffer_printf(&k->finding.line, " (and %" PRIu64 " more duplicate%s)", more, plural(more));
    element_table_free(&ids);
}

static void judge_ids(const void *what, const struct history *h, const struct check_options *o,
                      struct check_result *out) {
    struct key_check k = {.keys = 0};
    if (!key_check_start(&k, "unique-ids", "generate", h, o, out)) return;
    for (uint32_t op = 0; op < h->count; op++)
        if (h->status[op] == OP_OK && !value_is_scalar(h->result[op]))
            key_unfit(&k, op, "returned an id that is neither an integer nor a string");
    if (!k.unknown.size) find_duplicate_ids(&k);
    if (!key_check_end(&k, out)) return;
    bool is_alone = k.judged == 1 && !memchr(h->status, OP_FAIL, h->count);
    result_set_valid(out, is_alone ? JUDGED(0, "pairs of ids") : all_successes(h), "%" PRIu64 " id%s, all different",
                     k.judged, plural(k.judged));
}

/*| @term unique-ids [checks/accounting-models]
 *| All ids that generate returns are different. The checking time is linear in the number of operations. */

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

/*| @term echo [checks/accounting-models]
 *| As in Maelstrom, the reply to an echo is the value that was sent. The value may also be in the reply's field `echo`.
 *| The verdict is unknown if a request got no reply. The checking time is linear in the number of operations. */

void check_echo(const struct history *h, const struct check_options *o, struct check_result *out) {
    struct key_check k = {.keys = 0};
    uint32_t answered = 0;
    if (!key_check_start(&k, "echo", "echo", h, o, out)) return;
    for (uint32_t op = 0; op < h->count && key_continues(&k); op++) {
        if (h->status[op] != OP_OK) continue;
        answered++;
        if (is_echoed(h, op)) continue;
        buffer_printf(&k.finding.line, "client %s sent %s, but the reply was %s", client_of_op(h, op).text,
                      show_value(h, h->argument[op]).text, show_value(h, h->result[op]).text);
        finding_op(&k.finding, op);
    }
    if (!key_check_end(&k, out)) return;
    result_judged(out, answered, ALL_SUCCESSES);
    if (answered == h->count)
        result_set_valid(out, all_successes(h), "%u request%s, each answered with its value", answered,
                         plural(answered));
    else
        result_set(out, VERDICT_UNKNOWN,
                   "no reply is wrong, but only %u of %u request%s got one; Maelstrom counts the others as errors",
                   answered, h->count, plural(h->count));
}
