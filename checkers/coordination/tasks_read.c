/* Builds a task_queue from the operations of one key. It reads them in order of invocation, in which a dequeue comes
 * before every use of its receipt. */
#include "checkers/coordination/tasks_internal.h"

enum task_role { TASK_ENQUEUE = 1, TASK_DEQUEUE, TASK_ACK, TASK_NACK, TASK_EXTEND, TASK_DEAD_LETTER, TASK_DRAIN };
const char *const task_functions[] = {"enqueue", "dequeue", "ack", "nack", "extend", "dead-letter", "drain", NULL};

/* Returns the message in a result, which is either the message itself or a list that starts with it. */
static struct value message_of(const struct history *h, struct value v) {
    return v.kind == VALUE_LIST && v.size ? h->pool[v.first] : v;
}

/* Returns the receipt in the result of a dequeue. Without one, the message is its own receipt. */
static struct value receipt_in(const struct history *h, struct value v) {
    return v.kind == VALUE_LIST && v.size > 1 ? h->pool[v.first + 1] : message_of(h, v);
}

static struct value count_in(const struct history *h, struct value v) {
    return v.kind == VALUE_LIST && v.size > 2 ? h->pool[v.first + 2] : VALUE_OF_NIL;
}

static enum op_status status_of(const struct history *h, uint32_t op) {
    bool declined = h->status[op] == OP_OK && history_value_is(h, h->result[op], "false");
    return declined ? OP_FAIL : (enum op_status)h->status[op];
}

/* Returns whether `op` found its queue empty. Jepsen's clients record that as a failure with the error "empty". */
static bool found_queue_empty(const struct history *h, uint32_t op) {
    if (h->status[op] == OP_FAIL) return strstr(history_text(h, h->error[op]), "empty");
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
    if (v.kind == VALUE_NIL) return NULL;
    if (v.kind == VALUE_STRING && !q->string_messages) return "returned a string, but the messages are numbers";
    bool fits = (v.kind != VALUE_LIST || v.size <= 3) && value_is_scalar(message_of(h, v)) &&
                value_is_scalar(receipt_in(h, v)) &&
                (count_in(h, v).kind == VALUE_NIL || history_integer(h, count_in(h, v), &count));
    return fits ? NULL : "did not return [message, receipt, count], [message, receipt] or a message";
}

static const char *drain_error(const struct history *h, struct value v) {
    for (uint32_t i = 0; i < list_size(v); i++)
        if (!value_is_scalar(message_of(h, h->pool[v.first + i]))) return "did not return a list of messages";
    return v.kind == VALUE_LIST || v.kind == VALUE_NIL ? NULL : "did not return a list of messages";
}

/* Returns why the operation is malformed, or NULL. */
static const char *operation_error(const struct task_queue *q, uint32_t op) {
    const struct history *h = q->h;
    struct value argument = h->argument[op], result = h->result[op];
    bool ok = status_of(h, op) == OP_OK;
    if (status_of(h, op) == OP_FAIL) return NULL;
    switch (q->roles[h->f[op]]) {
    case TASK_ENQUEUE:
        return value_is_scalar(argument) ? NULL : "has a message that is neither an integer nor a string";
    case TASK_DEQUEUE: return ok ? delivery_error(q, op) : NULL;
    case TASK_EXTEND:
        if (!is_pair(argument) || duration_ms(h, h->pool[argument.first + 1]) < 0) return "needs [receipt, ms]";
        break;
    case TASK_DEAD_LETTER:
        return !ok || result.kind == VALUE_NIL || value_is_scalar(message_of(h, result)) ? NULL
                                                                                         : "did not return a message";
    case TASK_DRAIN: return ok ? drain_error(h, result) : NULL;
    default: break;
    }
    return value_is_scalar(receipt_of(q, op)) ? NULL : "has a receipt that is neither an integer nor a string";
}

/* Counts messages, receipts and deliveries. Returns why the operation *bad is malformed, or NULL. */
static const char *count_elements(struct task_queue *q, struct element_range *names, struct element_range *receipts,
                                  uint32_t *bad) {
    const struct history *h = q->h;
    for (uint32_t i = 0; i < q->count; i++) {
        uint32_t op = *bad = q->ops[i];
        uint8_t role = q->roles[h->f[op]];
        struct value result = h->result[op];
        const char *why = operation_error(q, op);
        if (why) return why;
        if (role == TASK_ENQUEUE) element_range_add(names, h->argument[op]);
        if (status_of(h, op) != OP_OK || result.kind == VALUE_NIL) continue;
        if (role == TASK_DEQUEUE || role == TASK_DEAD_LETTER) element_range_add(names, message_of(h, result));
        if (role == TASK_DEQUEUE) element_range_add(receipts, receipt_in(h, result));
        for (uint32_t k = 0; role == TASK_DRAIN && k < result.size; k++)
            element_range_add(names, message_of(h, h->pool[result.first + k]));
        q->deliveries_count += role == TASK_DEQUEUE ? 1 : role == TASK_DRAIN ? result.size : 0;
    }
    return NULL;
}

static struct message *intern_message(struct task_queue *q, struct value name) {
    uint32_t before = q->names.count, id = element_intern(&q->names, name);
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
    if (status == OP_FAIL) return NULL;
    if (id != NONE && q->by_process) {
        const uint64_t *index = map64_get(&q->receipt_by_process, (uint64_t)q->h->process[op] << 32 | id);
        if (!index) return "has a receipt that its process did not get, and that stands for several messages";
        id = (uint32_t)*index;
    }
    if (id == NONE || !q->receipts[id].used) return "has a receipt that no dequeue had returned";
    if (role == TASK_ACK) apply_ack(q, op, status, &q->receipts[id]);
    if (role == TASK_NACK) apply_nack(q, op, &q->receipts[id]);
    if (role == TASK_EXTEND) apply_extend(q, op, status, &q->receipts[id]);
    return NULL;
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
    if (role == TASK_ENQUEUE) return NULL;
    if (status != OP_OK && status != OP_FAIL && q->unknown_takes != UINT64_MAX)
        q->unknown_takes = role == TASK_DRAIN ? UINT64_MAX : q->unknown_takes + 1;
    if (status != OP_OK || h->result[op].kind == VALUE_NIL) return NULL;
    if (role == TASK_DRAIN) apply_drain(q, op);
    if (role == TASK_DEAD_LETTER) apply_dead_letter(q, op);
    if (role == TASK_DEQUEUE) apply_dequeue(q, op);
    return NULL;
}

/* Interns the receipts. If one stands for several messages, as RabbitMQ's tags do, each process has its own. */
static bool find_receipts(struct task_queue *q, uint64_t deliveries, struct key_check *k) {
    const struct history *h = q->h;
    uint32_t *first = memory_take(&k->memory, deliveries, sizeof *first);
    for (uint32_t i = 0; first && i < q->count && !budget_spent(&k->budget); i++) {
        uint32_t op = q->ops[i], before = q->receipt_names.count;
        if (q->roles[h->f[op]] != TASK_DEQUEUE || status_of(h, op) != OP_OK || h->result[op].kind == VALUE_NIL)
            continue;
        uint32_t id = element_intern(&q->receipt_names, receipt_in(h, h->result[op]));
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

bool task_queue_read(struct task_queue *q, struct key_check *k, const uint32_t *ops, uint32_t count) {
    struct element_range names = {0}, receipts = {0};
    uint32_t op = NONE;
    *q = (struct task_queue){.h = k->h, .roles = k->roles, .ops = ops, .count = count};
    for (uint32_t i = 0; i < count && !q->string_messages; i++)
        q->string_messages = k->roles[k->h->f[ops[i]]] == TASK_ENQUEUE && k->h->argument[ops[i]].kind == VALUE_STRING;
    const char *why = count_elements(q, &names, &receipts, &op);
    if (!why) {
        q->messages = memory_take(&k->memory, names.integers + names.strings, sizeof *q->messages);
        q->receipts = memory_zeros(&k->memory, q->deliveries_count, sizeof *q->receipts);
        q->deliveries = memory_take(&k->memory, q->deliveries_count, sizeof *q->deliveries);
        q->deliveries_count = 0;
        if (k->budget.state != BUDGET_LEFT || !element_table_make(&q->names, k->h, &names, &k->budget) ||
            !element_table_make(&q->receipt_names, k->h, &receipts, &k->budget) ||
            !find_receipts(q, receipts.integers + receipts.strings, k))
            return false;
    }
    for (uint32_t i = 0; i < count && !why && !budget_spent(&k->budget); i++) why = apply_operation(q, op = ops[i]);
    if (why) {
        unknown_note(&k->unknown, k->h, k->h->key[op], "operation %u (%s) %s", op, show_function(k->h, op).text, why);
        return false;
    }
    find_last_empty_results(q);
    return k->budget.state == BUDGET_LEFT;
}

void task_queue_free(struct task_queue *q) {
    element_table_free(&q->names);
    element_table_free(&q->receipt_names);
    map64_free(&q->receipt_by_process);
}
