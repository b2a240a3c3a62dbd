/* Checks task queues with a visibility timeout: a delivery hides the message from other clients until the timeout has
 * passed. The client acknowledges the message when its work is done. Each message is judged by itself.
 *
 * task_queue_read reads the operations of one key in order of invocation, in which a dequeue comes before every use
 * of its receipt.
 *
 * Two deliveries contradict each other if each of them ended while the other one still hid the message, for then
 * neither can have come second. The check sorts the deliveries by their ends, and compares each delivery only with the
 * earlier delivery that hides the message longest. */
#include "checkers/coordination/coordination.h"

#include "checkers/key_check.h"
#include "checkers/lease_limits.h"

#define NO_COUNT INT64_MIN

struct delivery {
    uint32_t op, message;
    uint32_t before;    /* the previous delivery with the same receipt, or NONE */
    uint32_t extension; /* the extend that set hidden_until_ns, or NONE */
    uint64_t begin_ns, end_ns;
    uint64_t hidden_until_ns; /* the message is hidden at least until this time */
    int64_t count;            /* the delivery count that the queue reported */
};

struct ack { /* a successful one; op is NONE if there is none */
    uint32_t op, delivery;
};

struct message {
    uint32_t enqueue; /* NONE if there was no enqueue, or if it failed */
    uint32_t deliveries;
    struct ack ack, outdated_ack; /* the first with the newest receipt, and the first with one that may be outdated */
    uint32_t latest;              /* the delivery that ended last, or NONE */
    uint64_t others_end_ns;       /* when the last of the other deliveries ended */
    uint32_t dead;                /* the first `dead-letter` operation that returned the message, or NONE */
    bool repeated;                /* enqueued more than once, so its deliveries are ambiguous */
    bool gone, maybe_gone;        /* the message was certainly, or possibly, removed from the queue */
    uint64_t visible_by_ns;       /* the time by which all known timeouts that hide the message have passed */
};

struct receipt {
    uint32_t last;     /* the last delivery with this receipt */
    uint32_t delivery; /* the same as `last`, or NONE after a nack */
    uint32_t message;
    bool used;
};

struct task_queue {
    const struct history *h;
    const uint8_t *roles;
    const uint32_t *ops;
    uint32_t count;
    struct element_table names, receipt_names; /* ids of messages and of receipts */
    struct message *messages;
    struct receipt *receipts;
    bool string_messages;
    bool by_process;                 /* receipts repeat, so each belongs to the process that got it */
    struct map64 receipt_by_process; /* with by_process: indexes of `receipts` by process and id */
    uint32_t untimed_deliveries;     /* those without a visibility timeout */
    struct delivery *deliveries;
    uint32_t deliveries_count;
    uint64_t unknown_takes; /* the most messages that operations of unknown outcome removed; UINT64_MAX means all */
    uint32_t empty;         /* the last operation that found the queue empty, or NONE */
    /* dead_empty is the last operation that found the dead-letter queue empty. empty_before is the last operation
     * before dead_empty that found the main queue empty. */
    uint32_t dead_empty, empty_before;
};

enum task_role { TASK_ENQUEUE = 1, TASK_DEQUEUE, TASK_ACK, TASK_NACK, TASK_EXTEND, TASK_DEAD_LETTER, TASK_DRAIN };

/* Returns the message in a result, which is either the message itself or a list that starts with it. */
static struct value message_of(const struct history *h, struct value v) {
    return v.kind == VALUE_LIST && v.size ? h->pool[v.first] : v;
}

/* Returns the receipt in the result of a dequeue. Without one, the message is its own receipt. */
static struct value receipt_in(const struct history *h, struct value v) {
    return v.kind == VALUE_LIST && v.size > 1 ? h->pool[v.first + 1] : message_of(h, v);
}

/* AMQP has the flag "redelivered" in place of a count. It may be set on a first delivery, so only `false` counts. */
static struct value count_in(const struct history *h, struct value v) {
    struct value count = v.kind == VALUE_LIST && v.size > 2 ? h->pool[v.first + 2] : VALUE_OF_NIL;
    if (history_value_is(h, count, "false")) return VALUE_OF_INT(1);
    return history_value_is(h, count, "true") ? VALUE_OF_NIL : count;
}

static enum op_status status_of(const struct history *h, uint32_t op) {
    bool declined = h->status[op] == OP_OK && history_value_is(h, h->result[op], "false");
    return declined ? OP_FAIL : (enum op_status)h->status[op];
}

/* Returns whether `op` found its queue empty. Jepsen's clients record that as a failure with the error "empty". */
static bool found_queue_empty(const struct history *h, uint32_t op) {
    if (h->status[op] == OP_FAIL) return h->error_kind[op] == ERROR_EMPTY;
    return h->status[op] == OP_OK && (h->result[op].kind == VALUE_NIL || history_value_is(h, h->result[op], "false"));
}

static struct value receipt_of(const struct task_queue *q, uint32_t op) {
    struct value v = q->h->argument[op];
    return q->roles[q->h->f[op]] == TASK_EXTEND && is_pair(v) ? q->h->pool[v.first] : v;
}

static const char *delivery_error(const struct task_queue *q, uint32_t op) {
    const struct history *h = q->h;
    struct value v = h->result[op], timeout = h->argument[op];
    int64_t count;
    if (timeout.kind != VALUE_NIL && duration_ms(h, timeout) < 0) return "has no visibility timeout in ms";
    if (v.kind == VALUE_NIL) return nullptr;
    if (v.kind == VALUE_STRING && !q->string_messages) return "returned a string, but the messages are numbers";
    bool fits = (v.kind != VALUE_LIST || v.size <= 3) && value_is_scalar(message_of(h, v)) &&
                value_is_scalar(receipt_in(h, v)) &&
                (count_in(h, v).kind == VALUE_NIL || history_integer(h, count_in(h, v), &count));
    return fits ? nullptr : "did not return [message, receipt, count], [message, receipt] or a message";
}

static const char *drain_error(const struct history *h, struct value v) {
    for (uint32_t i = 0; i < list_size(v); i++)
        if (!value_is_scalar(message_of(h, h->pool[v.first + i]))) return "did not return a list of messages";
    return v.kind == VALUE_LIST || v.kind == VALUE_NIL ? nullptr : "did not return a list of messages";
}

/* Returns why the operation is malformed, or NULL. */
static const char *operation_error(const struct task_queue *q, uint32_t op) {
    const struct history *h = q->h;
    struct value argument = h->argument[op], result = h->result[op];
    bool ok = status_of(h, op) == OP_OK;
    if (status_of(h, op) == OP_FAIL) return nullptr;
    switch (q->roles[h->f[op]]) {
    case TASK_ENQUEUE:
        return value_is_scalar(argument) ? nullptr : "has a message that is neither an integer nor a string";
    case TASK_DEQUEUE: return ok ? delivery_error(q, op) : nullptr;
    case TASK_EXTEND:
        if (!is_pair(argument) || duration_ms(h, h->pool[argument.first + 1]) < 0) return "needs [receipt, ms]";
        break;
    case TASK_DEAD_LETTER:
        return !ok || result.kind == VALUE_NIL || value_is_scalar(message_of(h, result)) ? nullptr
                                                                                         : "did not return a message";
    case TASK_DRAIN: return ok ? drain_error(h, result) : nullptr;
    default: break;
    }
    return value_is_scalar(receipt_of(q, op)) ? nullptr : "has a receipt that is neither an integer nor a string";
}

/* Counts the deliveries. Returns why the operation *bad is malformed, or NULL. */
static const char *count_deliveries(const struct task_queue *q, uint64_t *deliveries, uint32_t *bad) {
    for (uint32_t i = 0; i < q->count; i++) {
        uint32_t op = *bad = q->ops[i];
        uint8_t role = q->roles[q->h->f[op]];
        const char *why = operation_error(q, op);
        if (why) return why;
        if (status_of(q->h, op) == OP_OK)
            *deliveries += role == TASK_DRAIN ? list_size(q->h->result[op]) : role == TASK_DEQUEUE;
    }
    return nullptr;
}

static struct message *intern_message(struct task_queue *q, struct value name) {
    uint32_t before = q->names.count, id = element_number(&q->names, name);
    struct message *m = &q->messages[id];
    if (id == before)
        *m = (struct message){.enqueue = NONE, .ack.op = NONE, .outdated_ack.op = NONE, .latest = NONE, .dead = NONE};
    return m;
}

static void raise_time_to(uint64_t *time_ns, uint64_t other_ns) {
    if (other_ns > *time_ns) *time_ns = other_ns;
}

static void apply_enqueue(struct task_queue *q, uint32_t op, enum op_status status) {
    if (status == OP_FAIL) return;
    struct message *m = intern_message(q, q->h->argument[op]);
    m->repeated |= m->enqueue != NONE;
    m->enqueue = op;
    if (status == OP_OK) raise_time_to(&m->visible_by_ns, q->h->complete_ns[op]);
}

static void keep_first_ack(const struct history *h, struct ack *first, struct ack other) {
    if (first->op == NONE || h->complete_ns[other.op] < h->complete_ns[first->op]) *first = other;
}

/* Returns whether an ack ended while its delivery still hid the message, so that there was no newer receipt. */
static bool acked_in_time(const struct task_queue *q, struct ack ack) {
    return !q->h->untimed && q->h->complete_ns[ack.op] < q->deliveries[ack.delivery].hidden_until_ns;
}

static struct delivery *add_delivery(struct task_queue *q, uint32_t op, struct message *m) {
    const struct history *h = q->h;
    struct delivery *d = &q->deliveries[q->deliveries_count++];
    *d = (struct delivery){.op = op, .before = NONE, .extension = NONE, .count = NO_COUNT};
    d->message = (uint32_t)(m - q->messages);
    d->begin_ns = d->hidden_until_ns = h->invoke_ns[op];
    d->end_ns = h->complete_ns[op];
    m->deliveries++;
    if (m->ack.op != NONE && d->begin_ns <= h->complete_ns[m->ack.op] && !acked_in_time(q, m->ack)) {
        keep_first_ack(h, &m->outdated_ack, m->ack);
        m->ack.op = NONE;
    }
    bool last = m->latest == NONE || d->end_ns >= q->deliveries[m->latest].end_ns;
    if (m->latest != NONE) raise_time_to(&m->others_end_ns, last ? q->deliveries[m->latest].end_ns : d->end_ns);
    if (last) m->latest = q->deliveries_count - 1;
    return d;
}

/* Records the delivery and its receipt. A process may get a receipt again for another message, as on a new channel. */
static void apply_dequeue(struct task_queue *q, uint32_t op) {
    const struct history *h = q->h;
    int64_t timeout_ms = duration_ms(h, h->argument[op]), count;
    struct message *m = intern_message(q, message_of(h, h->result[op]));
    uint64_t id = element_find(&q->receipt_names, receipt_in(h, h->result[op]));
    struct delivery *d = add_delivery(q, op, m);
    if (q->by_process) {
        bool fresh;
        uint64_t *index = map64_put(&q->receipt_by_process, (uint64_t)h->process[op] << 32 | id, &fresh);
        if (fresh) *index = q->deliveries_count - 1;
        id = *index;
    }
    struct receipt *r = &q->receipts[id];
    if (!r->used || r->message != d->message)
        *r = (struct receipt){.delivery = NONE, .message = d->message, .used = true};
    d->before = r->delivery;
    r->delivery = r->last = (uint32_t)(d - q->deliveries);
    if (history_integer(h, count_in(h, h->result[op]), &count)) d->count = count;
    if (timeout_ms >= 0) {
        uint64_t timeout_ns = (uint64_t)timeout_ms * NS_PER_MS;
        d->hidden_until_ns = time_after(d->begin_ns, timeout_ns);
        raise_time_to(&m->visible_by_ns, time_after(d->end_ns, timeout_ns));
    } else {
        m->visible_by_ns = UINT64_MAX;
        q->untimed_deliveries++;
    }
}

static void apply_ack(struct task_queue *q, uint32_t op, enum op_status status, const struct receipt *r) {
    struct message *m = &q->messages[r->message];
    m->maybe_gone |= status != OP_OK;
    m->gone |= status == OP_OK;
    if (status != OP_OK) return;
    uint64_t other_ns = m->latest == r->last ? m->others_end_ns : q->deliveries[m->latest].end_ns;
    bool newer = q->unknown_takes || (m->deliveries > 1 && other_ns >= q->deliveries[r->last].begin_ns);
    struct ack ack = {op, r->last};
    keep_first_ack(q->h, newer && !acked_in_time(q, ack) ? &m->outdated_ack : &m->ack, ack);
}

/* Ends the receipt's visibility timeouts when the nack is invoked, since the message may be visible from then on. */
static void apply_nack(struct task_queue *q, uint32_t op, struct receipt *r) {
    for (uint32_t i = r->delivery; i != NONE; i = q->deliveries[i].before)
        if (q->h->invoke_ns[op] < q->deliveries[i].hidden_until_ns)
            q->deliveries[i].hidden_until_ns = q->h->invoke_ns[op];
    r->delivery = NONE;
}

/* A successful `extend` of a hidden message sets its timeout. After any other, the earlier deadline counts. */
static void apply_extend(struct task_queue *q, uint32_t op, enum op_status status, const struct receipt *r) {
    const struct history *h = q->h;
    struct message *m = &q->messages[r->message];
    uint64_t extension_ns = (uint64_t)duration_ms(h, h->pool[h->argument[op].first + 1]) * NS_PER_MS;
    uint64_t until_ns = time_after(h->invoke_ns[op], extension_ns);
    m->maybe_gone |= status != OP_OK; /* an extend of unknown outcome may hide the message at any time */
    if (status == OP_OK) raise_time_to(&m->visible_by_ns, time_after(h->complete_ns[op], extension_ns));
    if (r->delivery == NONE) return;
    struct delivery *d = &q->deliveries[r->delivery];
    if (until_ns >= d->hidden_until_ns && (status != OP_OK || h->complete_ns[op] >= d->hidden_until_ns)) return;
    d->hidden_until_ns = until_ns;
    d->extension = op;
}

/* Applies an ack, nack or extend. Returns why it is malformed, or NULL. */
static const char *apply_receipt_operation(struct task_queue *q, uint32_t op, enum op_status status) {
    uint32_t id = element_find(&q->receipt_names, receipt_of(q, op));
    uint8_t role = q->roles[q->h->f[op]];
    if (status == OP_FAIL) return nullptr;
    if (id != NONE && q->by_process) {
        const uint64_t *index = map64_get(&q->receipt_by_process, (uint64_t)q->h->process[op] << 32 | id);
        if (!index) return "has a receipt that its client did not get, and that stands for several messages";
        id = (uint32_t)*index;
    }
    if (id == NONE || !q->receipts[id].used) return "has a receipt that no dequeue had returned";
    if (role == TASK_ACK) apply_ack(q, op, status, &q->receipts[id]);
    if (role == TASK_NACK) apply_nack(q, op, &q->receipts[id]);
    if (role == TASK_EXTEND) apply_extend(q, op, status, &q->receipts[id]);
    return nullptr;
}

static void apply_drain(struct task_queue *q, uint32_t op) {
    struct value list = q->h->result[op];
    for (uint32_t i = 0; i < list_size(list); i++) {
        struct message *m = intern_message(q, message_of(q->h, q->h->pool[list.first + i]));
        add_delivery(q, op, m);
        m->gone = true;
    }
}

static void apply_dead_letter(struct task_queue *q, uint32_t op) {
    struct message *m = intern_message(q, message_of(q->h, q->h->result[op]));
    m->gone = true;
    if (m->dead == NONE || q->h->complete_ns[op] < q->h->complete_ns[m->dead]) m->dead = op;
}

static const char *apply_operation(struct task_queue *q, uint32_t op) {
    const struct history *h = q->h;
    enum op_status status = status_of(h, op);
    uint8_t role = q->roles[h->f[op]];
    if (role == TASK_ENQUEUE) apply_enqueue(q, op, status);
    if (role == TASK_ACK || role == TASK_NACK || role == TASK_EXTEND) return apply_receipt_operation(q, op, status);
    if (role == TASK_ENQUEUE) return nullptr;
    if (is_unknown_outcome(h, op) && q->unknown_takes != UINT64_MAX)
        q->unknown_takes = role == TASK_DRAIN ? UINT64_MAX : q->unknown_takes + 1;
    if (status != OP_OK || h->result[op].kind == VALUE_NIL) return nullptr;
    if (role == TASK_DRAIN) apply_drain(q, op);
    if (role == TASK_DEAD_LETTER) apply_dead_letter(q, op);
    if (role == TASK_DEQUEUE) apply_dequeue(q, op);
    return nullptr;
}

/* Interns the receipts. If one stands for several messages, as RabbitMQ's tags do, each process has its own. */
static bool find_receipts(struct task_queue *q, uint64_t deliveries, struct key_check *k) {
    const struct history *h = q->h;
    uint32_t *first = memory_take(&k->memory, deliveries, sizeof *first);
    for (uint32_t i = 0; first && i < q->count && !budget_spent(&k->budget); i++) {
        uint32_t op = q->ops[i], before = q->receipt_names.count;
        if (q->roles[h->f[op]] != TASK_DEQUEUE || status_of(h, op) != OP_OK || h->result[op].kind == VALUE_NIL)
            continue;
        uint32_t id = element_number(&q->receipt_names, receipt_in(h, h->result[op]));
        if (id == before)
            first[id] = op;
        else
            q->by_process |= !history_value_equal(h, message_of(h, h->result[op]), message_of(h, h->result[first[id]]));
    }
    return first && (!q->by_process || budget_claim(&k->budget, map64_bytes(&q->receipt_by_process, deliveries)));
}

/* Finds the last operations that saw the queue and the dead-letter queue empty. A loss is proved only if they ran in
 * that order, because some queues move a message to the dead-letter queue only during a dequeue. */
static void find_last_empty_results(struct task_queue *q) {
    const struct history *h = q->h;
    q->empty = q->empty_before = q->dead_empty = NONE;
    for (uint32_t i = q->count; i-- > 0 && q->dead_empty == NONE;)
        if (q->roles[h->f[q->ops[i]]] == TASK_DEAD_LETTER && found_queue_empty(h, q->ops[i])) q->dead_empty = q->ops[i];
    for (uint32_t i = q->count; i-- > 0 && q->empty_before == NONE;) {
        uint32_t op = q->ops[i];
        uint8_t role = q->roles[h->f[op]];
        bool all = role == TASK_DRAIN && status_of(h, op) == OP_OK;
        if (!all && (role != TASK_DEQUEUE || !found_queue_empty(h, op))) continue;
        if (q->empty == NONE) q->empty = op;
        if (q->dead_empty == NONE) return;
        if (h->complete_ns[op] < h->invoke_ns[q->dead_empty]) q->empty_before = op;
    }
}

/* Builds q in k->memory. Returns false if the budget runs out, or if an operation is malformed (see k->unknown). */
static bool task_queue_read(struct task_queue *q, struct key_check *k, const uint32_t *ops, uint32_t count) {
    uint64_t deliveries = 0;
    uint32_t op = NONE;
    *q = (struct task_queue){.h = k->h, .roles = k->roles, .ops = ops, .count = count};
    for (uint32_t i = 0; i < count && !q->string_messages; i++)
        q->string_messages = k->roles[k->h->f[ops[i]]] == TASK_ENQUEUE && k->h->argument[ops[i]].kind == VALUE_STRING;
    const char *why = count_deliveries(q, &deliveries, &op);
    element_table_start(&q->names, k->h, &k->budget);
    element_table_start(&q->receipt_names, k->h, &k->budget);
    q->messages = memory_take(&k->memory, count + deliveries, sizeof *q->messages);
    q->receipts = memory_zeros(&k->memory, deliveries, sizeof *q->receipts);
    q->deliveries = memory_take(&k->memory, deliveries, sizeof *q->deliveries);
    if (!why && (k->budget.state != BUDGET_LEFT || !find_receipts(q, deliveries, k))) return false;
    for (uint32_t i = 0; i < count && !why && !budget_spent(&k->budget); i++) why = apply_operation(q, op = ops[i]);
    if (why) {
        key_unknown(k, "operation %u (%s) %s", op, show_function(k->h, op).text, why);
        return false;
    }
    find_last_empty_results(q);
    return k->budget.state == BUDGET_LEFT;
}

enum task_violation { TASK_UNEXPECTED = 1, TASK_LOST = 2, TASK_AFTER_END = 4, TASK_HIDDEN = 8, TASK_COUNT = 16 };
static const enum cause_kind causes[] = {CAUSE_UNEXPECTED_DELIVERY, CAUSE_LOST_MESSAGE, CAUSE_LATE_DELIVERY,
                                         CAUSE_HIDDEN_DELIVERY, CAUSE_DELIVERY_COUNT};

const struct model_option visibility_option = {
    .name = "visibility", .doc = "whether a delivery hides its message", .words = YES_OR_NO, .fallback = "yes"};
const struct model_option final_ack_option = {.name = "final-ack",
                                              .doc = "whether an ack or the dead-letter queue ends the deliveries",
                                              .words = YES_OR_NO,
                                              .fallback = "yes"};
const struct model_option counts_option = {
    .name = "counts", .doc = "whether each delivery has a greater count", .words = YES_OR_NO, .fallback = "yes"};
const struct model_option outdated_ack_option = {
    .name = "outdated-ack",
    .doc = "what a successful ack does if its message has a newer receipt; SQS may ignore it",
    .words = "deletes ignored"};
enum outdated_ack { OUTDATED_DELETES, OUTDATED_IGNORED, OUTDATED_NOT_KNOWN };

struct tasks {
    struct key_check k;
    bool visibility, final_ack, counts; /* the rules that hold */
    enum outdated_ack outdated_ack;
    uint64_t messages, deliveries, untimed_deliveries;
    bool by_process;
};

/* Starts a finding with the enqueue, `first` and `second` as evidence. Returns the line, for the caller to finish. */
static struct buffer *begin_finding(const struct task_queue *q, uint32_t message, enum task_violation violation,
                                    uint32_t first, uint32_t second, struct finding *f) {
    finding_start(f, violation, causes[__builtin_ctz(violation)], OPS(q->messages[message].enqueue, first, second));
    print_value(q->h, q->names.values[message], &f->line);
    return &f->line;
}

/* Returns the first enqueue of a message whose enqueues all failed, or NONE if it has no enqueue. */
static uint32_t find_failed_enqueue(const struct task_queue *q, uint32_t message) {
    for (uint32_t i = 0; i < q->count; i++)
        if (q->roles[q->h->f[q->ops[i]]] == TASK_ENQUEUE &&
            history_value_equal(q->h, q->h->argument[q->ops[i]], q->names.values[message]))
            return q->ops[i];
    return NONE;
}

/* Checks that the message that `op` returned was enqueued before. */
static void check_enqueued(const struct task_queue *q, uint32_t op, uint32_t message, struct finding *f) {
    uint32_t enqueue = q->messages[message].enqueue;
    if (enqueue == NONE) {
        uint32_t failed = find_failed_enqueue(q, message);
        buffer_printf(begin_finding(q, message, TASK_UNEXPECTED, failed, op, f), " was delivered, but %s",
                      failed == NONE ? "was never enqueued" : "its enqueue had failed");
    } else if (q->h->complete_ns[op] < q->h->invoke_ns[enqueue]) {
        buffer_printf(begin_finding(q, message, TASK_UNEXPECTED, op, NONE, f), " was delivered before it was enqueued");
    }
}

/* Checks that the message was not delivered after its ack, or after it was taken from the dead-letter queue. */
static void check_not_redelivered(const struct task_queue *q, const struct delivery *d, struct tasks *all) {
    const struct message *m = &q->messages[d->message];
    struct finding *f = &all->k.finding;
    bool acked = m->ack.op != NONE && d->begin_ns > q->h->complete_ns[m->ack.op];
    bool outdated = m->outdated_ack.op != NONE && d->begin_ns > q->h->complete_ns[m->outdated_ack.op];
    if (acked || (outdated && all->outdated_ack == OUTDATED_DELETES)) {
        struct ack ack = acked ? m->ack : m->outdated_ack;
        buffer_printf(begin_finding(q, d->message, TASK_AFTER_END, ack.op, d->op, f),
                      " was delivered again after it had been acknowledged");
        finding_op(f, q->deliveries[ack.delivery].op);
    } else if (m->dead != NONE && d->begin_ns > q->h->complete_ns[m->dead]) {
        buffer_printf(begin_finding(q, d->message, TASK_AFTER_END, m->dead, d->op, f),
                      " was delivered again after it had been taken from the dead-letter queue");
    } else if (outdated && all->outdated_ack == OUTDATED_NOT_KNOWN) {
        key_unknown(&all->k,
                    "a message was delivered again after an ack whose receipt may have been outdated: valid as in SQS "
                    "(tasks:outdated-ack=ignored), but invalid with tasks:outdated-ack=deletes");
    }
}

static int compare_deliveries_by_end(const void *x, const void *y) {
    const struct delivery *a = x, *b = y;
    if (a->end_ns != b->end_ns) return a->end_ns < b->end_ns ? -1 : 1;
    return a->op < b->op ? -1 : a->op > b->op;
}

static int compare_deliveries_by_count(const void *x, const void *y) {
    const struct delivery *a = x, *b = y;
    if (a->count != b->count) return a->count < b->count ? -1 : 1;
    return a->op < b->op ? -1 : a->op > b->op;
}

/* Adds all extensions of a delivery to the evidence, since the last one may depend on earlier ones. */
static void add_extensions_to_finding(const struct task_queue *q, const struct delivery *d, struct finding *f) {
    const struct history *h = q->h;
    for (uint32_t i = 0; i < q->count && d->extension != NONE && q->ops[i] <= d->extension; i++) {
        uint32_t op = q->ops[i];
        if (h->f[op] != h->f[d->extension] || h->argument[op].kind != VALUE_LIST) continue;
        if (history_value_equal(h, h->pool[h->argument[op].first], h->pool[h->argument[d->extension].first]))
            finding_op(f, op);
    }
}

static void report_delivery_while_hidden(const struct task_queue *q, const struct delivery *a, const struct delivery *b,
                                         struct finding *f) {
    const struct delivery *first = a->begin_ns <= b->begin_ns ? a : b, *second = first == a ? b : a;
    struct buffer *line = begin_finding(q, a->message, TASK_HIDDEN, first->op, second->op, f);
    buffer_printf(line, " was delivered twice within %s, but %s hid it for %s",
                  show_duration(second->end_ns - first->begin_ns).text,
                  first->extension == NONE ? "the first delivery" : "an extension",
                  show_duration(first->hidden_until_ns - first->begin_ns).text);
    add_extensions_to_finding(q, a, f);
    add_extensions_to_finding(q, b, f);
}

/* Checks that the deliveries of one message respect its visibility timeouts. `longest` is scratch space. */
static void check_visibility(const struct task_queue *q, struct delivery *d, uint32_t count, uint32_t *longest,
                             struct key_check *k) {
    if (!sort_within(&k->budget, d, count, sizeof *d, compare_deliveries_by_end)) return;
    for (uint32_t i = 0; i < count; i++) {
        BISECT(uint32_t, others, 0, i, d[others].end_ns < d[i].hidden_until_ns);
        const struct delivery *other = others ? &d[longest[others - 1]] : nullptr;
        if (other && other->hidden_until_ns > d[i].end_ns) {
            if (q->h->untimed)
                key_unknown(k,
                            "a message was delivered twice, but the history has no times to show whether its timeout "
                            "had passed (tasks:visibility=no skips this rule)");
            else
                report_delivery_while_hidden(q, other, &d[i], &k->finding);
            return;
        }
        longest[i] = i && d[longest[i - 1]].hidden_until_ns >= d[i].hidden_until_ns ? longest[i - 1] : i;
    }
}

/* Checks that each delivery of one message reports a greater delivery count than the earlier deliveries. */
static void check_delivery_counts(const struct task_queue *q, struct delivery *d, uint32_t count, struct key_check *k) {
    const struct delivery *latest = nullptr; /* of the deliveries with smaller counts, the one that begins last */
    if (!sort_within(&k->budget, d, count, sizeof *d, compare_deliveries_by_count)) return;
    for (uint32_t i = 0; i < count; i++) {
        if (d[i].count == NO_COUNT) continue;
        bool same = i && d[i - 1].count == d[i].count;
        if (same || (latest && latest->begin_ns > d[i].end_ns)) {
            const struct delivery *other = same ? &d[i - 1] : latest;
            buffer_printf(begin_finding(q, d->message, TASK_COUNT, other->op, d[i].op, &k->finding),
                          same ? " was delivered twice with the same count, %" PRId64
                               : " was delivered with the count %" PRId64 ", and later with a smaller one",
                          d[i].count);
            return;
        }
        if (!latest || d[i].begin_ns > latest->begin_ns) latest = &d[i];
    }
}

/* Checks the messages that were delivered more than once. */
static void check_redeliveries(const struct task_queue *q, struct tasks *rules) {
    struct key_check *k = &rules->k;
    uint32_t *first = memory_take(&k->memory, q->names.count, sizeof *first), total = 0;
    struct delivery *all = memory_take(&k->memory, q->deliveries_count, sizeof *all);
    uint32_t *longest = memory_take(&k->memory, q->deliveries_count, sizeof *longest);
    if (!first || !all || !longest) return;
    for (uint32_t m = 0; m < q->names.count; m++) {
        first[m] = total;
        if (q->messages[m].deliveries > 1) total += q->messages[m].deliveries;
    }
    for (uint32_t i = 0; i < q->deliveries_count; i++) {
        const struct delivery *d = &q->deliveries[i];
        if (q->messages[d->message].deliveries > 1) all[first[d->message]++] = *d;
    }
    for (uint32_t at = 0; at < total && key_continues(k);) {
        const struct message *m = &q->messages[all[at].message];
        if (!m->repeated && rules->visibility) check_visibility(q, all + at, m->deliveries, longest, k);
        if (!m->repeated && rules->counts && !k->finding.line.size)
            check_delivery_counts(q, all + at, m->deliveries, k);
        at += m->deliveries;
    }
}

static void check_deliveries(const struct task_queue *q, struct tasks *all) {
    struct key_check *k = &all->k;
    struct finding *f = &k->finding;
    for (uint32_t i = 0; i < q->deliveries_count && key_continues(k); i++) {
        const struct delivery *d = &q->deliveries[i];
        if (q->messages[d->message].repeated) continue;
        check_enqueued(q, d->op, d->message, f);
        if (!f->line.size && all->final_ack) check_not_redelivered(q, d, all);
    }
    for (uint32_t m = 0; m < q->names.count && key_continues(k); m++)
        if (q->messages[m].dead != NONE && !q->messages[m].repeated) check_enqueued(q, q->messages[m].dead, m, f);
}

/* Returns whether the enqueue succeeded, but nothing can have removed the message. */
static bool is_missing(const struct task_queue *q, const struct message *m) {
    return m->enqueue != NONE && q->h->status[m->enqueue] == OP_OK && !m->repeated && !m->gone && !m->maybe_gone;
}

static bool was_visible_before(const struct task_queue *q, const struct message *m, uint32_t empty) {
    return empty != NONE && m->visible_by_ns < q->h->invoke_ns[empty];
}

/* Returns whether a missing message is lost: a client found the queue empty when the message had to be visible. A
 * delivered message may have moved to the dead-letter queue, so a client must have found that queue empty too. */
static bool is_lost(const struct task_queue *q, const struct message *m) {
    return was_visible_before(q, m, m->deliveries ? q->empty_before : q->empty);
}

static void check_missing_messages(const struct task_queue *q, struct key_check *k) {
    uint64_t lost = 0, missing = 0, hidden = 0;
    struct finding f = {.violations = TASK_LOST, .cause = causes[__builtin_ctz(TASK_LOST)]};
    for (uint32_t i = 0; i < q->names.count; i++) {
        const struct message *m = &q->messages[i];
        if (!is_missing(q, m)) continue;
        missing++;
        hidden += !was_visible_before(q, m, q->empty);
        if (!is_lost(q, m) || !finding_name(&f, q->h, q->names.values[i], ++lost, "lost")) continue;
        finding_op(&f, m->enqueue);
        finding_op(&f, m->deliveries ? q->empty_before : q->empty);
        finding_op(&f, m->deliveries ? q->dead_empty : NONE);
    }
    if (lost > q->unknown_takes) {
        buffer_printf(&f.line, " (%" PRIu64 " of %u messages)", lost, q->names.count);
        f.lost = lost;
        k->finding = f;
        return;
    }
    finding_free(&f);
    if (!missing) return;
    struct phrase what = show("%" PRIu64 " message%s missing", missing, missing == 1 ? " is" : "s are");
    if (lost)
        key_unknown(k, "%s, but operations with an unknown outcome may have removed that many", what.text);
    else
        key_untested(k, "%s, but no client found the %s", what.text,
                     hidden ? "queue empty late enough to prove a loss" : "dead-letter queue empty at the end");
}

static void note_repeated_enqueue(const struct task_queue *q, struct key_check *k) {
    for (uint32_t m = 0; m < q->names.count && !k->unknown.size; m++)
        if (q->messages[m].repeated)
            key_unknown(k, "%s was enqueued more than once, so its deliveries cannot be told apart",
                        show_value(q->h, q->names.values[m]).text);
}

static void judge_queue(struct key_check *k, const uint32_t *ops, uint32_t count) {
    struct tasks *all = (struct tasks *)k;
    struct task_queue q;
    if (task_queue_read(&q, k, ops, count)) {
        check_deliveries(&q, all);
        if (!k->finding.line.size) check_redeliveries(&q, all);
        if (!k->finding.line.size) check_missing_messages(&q, k);
        if (!k->finding.line.size) note_repeated_enqueue(&q, k);
        all->messages += q.names.count;
        all->deliveries += q.deliveries_count;
        all->untimed_deliveries += q.untimed_deliveries;
        all->by_process |= q.by_process;
    }
    element_table_free(&q.names);
    element_table_free(&q.receipt_names);
    map64_free(&q.receipt_by_process);
}

/* A later dequeue may still return a missing message. */
bool tasks_violation_lasts(const struct check_result *invalid) {
    return invalid->violations != TASK_LOST;
}

/*| @term tasks [checks/coordination-models]
 *| Checks queues with acknowledgements, such as SQS and RabbitMQ. [Task queues](coordination.md#task-queues) has the
 *| operations and the rules.
 *|
 *| A slow client may acknowledge a message after the queue has already delivered it again. Set `outdated-ack=deletes`
 *| if this late `ack` deletes the message in your queue, or `outdated-ack=ignored` if the message may remain. Without
 *| the option, an imported history gets the verdict unknown if the message reappears after the late `ack`.
 *|
 *| A message counts as lost only if the queue was found empty after the message's timeouts had passed. If the message
 *| was ever delivered, the dead-letter queue must also have been found empty later. To let harrow prove that a message
 *| was lost, end your history with these steps:
 *|
 *| - Wait until all visibility timeouts have passed.
 *| - Call `dequeue` until it returns `null`.
 *| - Call `dead-letter` until it returns `null`. If your system has no dead-letter queue, record one `dead-letter` that
 *|   returns `null` anyway.
 *|
 *| A message may be missing only because a `dequeue` took it and then timed out. If that could explain every missing
 *| message, the verdict is unknown instead of invalid.
 *|
 *| You can also record a `dequeue` in these forms:
 *|
 *| - On an empty queue, it can fail with the error "empty" instead of returning `null`, as for `total-queue`.
 *| - It can omit the count of deliveries, or give AMQP's "redelivered" flag instead. That flag can be set on a first
 *|   delivery, so `true` means an unknown number of deliveries, and `false` means 1.
 *| - It can return only the message. `ack` and `nack` then take the message in place of a receipt.
 *| - Its receipt need only be unique within one process, like a delivery tag of RabbitMQ. */

void check_tasks(const struct history *h, const struct check_options *o, struct check_result *out) {
    struct tasks all = {.visibility = option_value(o, &visibility_option),
                        .final_ack = option_value(o, &final_ack_option),
                        .counts = option_value(o, &counts_option),
                        .outdated_ack = (enum outdated_ack)option_value(o, &outdated_ack_option)};
    /* harrow's own clients report a refused ack as failed. A file may come from any client. */
    if (o && o->unread_is_valid && !option_given(o, &outdated_ack_option)) all.outdated_ack = OUTDATED_NOT_KNOWN;
    if (!key_check_start(&all.k, "tasks", "enqueue dequeue ack nack extend dead-letter drain", h, o, out)) return;
    bool valid = key_check_all(&all.k, judge_queue, out);
    if (all.by_process) result_caveat(out, "receipts repeat, so each is taken to belong to its client");
    if (!valid) return;
    if (all.visibility) result_left_out(out, all.untimed_deliveries, "timeouts of visibility", "length not known");
    result_set_valid(out, JUDGED(all.messages, "messages"),
                     "%" PRIu64 " message%s, delivered %" PRIu64 " time%s; none lost", all.messages,
                     plural(all.messages), all.deliveries, plural(all.deliveries));
}
