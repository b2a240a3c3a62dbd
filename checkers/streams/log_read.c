/* Logs: the messages that were sent, and whether polls returned them as they were sent. */
#include "checkers/streams/log_internal.h"

#define OFFSET_UNKNOWN (-1) /* Kafka's producer returns it with acks=0 */

static const char no_steps[] = "does not have a valid list of steps, nor a key and a plain value; "
                               "`harrow models log` shows a history that this check accepts";

/* Each message that an operation sent or polled, with the number of its step. */
struct item {
    uint32_t op, step;
    bool sent;
    struct value key, offset, value; /* offset: NIL if it is not known */
};
typedef void item_visitor(struct log *l, const struct item *item);

static bool visit_send(struct log *l, struct item *item, struct value step, item_visitor *visit) {
    const struct value *parts = &l->h->pool[step.first];
    if (step.size != 3) return false;
    struct value payload = parts[2];
    bool pair = l->h->result[item->op].kind == VALUE_LIST && is_pair(payload);
    item->key = parts[1];
    item->offset = pair ? l->h->pool[payload.first] : VALUE_OF_NIL;
    item->value = pair ? l->h->pool[payload.first + 1] : payload;
    visit(l, item);
    return true;
}

static bool visit_polled(struct log *l, struct item *item, struct value messages, item_visitor *visit) {
    const struct value *pool = l->h->pool;
    if (messages.kind != VALUE_LIST) return messages.kind == VALUE_NIL;
    for (uint32_t i = 0; i < messages.size && !log_stops(l); i++) {
        struct value pair = pool[messages.first + i];
        if (!is_pair(pair)) return false;
        item->offset = pool[pair.first];
        item->value = pool[pair.first + 1];
        visit(l, item);
    }
    return true;
}

/* `keys` is a list of a key and its messages, for each key. */
static bool visit_keys(struct log *l, struct item *item, struct value keys, item_visitor *visit) {
    const struct value *pool = l->h->pool;
    if (keys.kind != VALUE_LIST) return keys.kind == VALUE_NIL;
    for (uint32_t i = 0; i < keys.size; i++) {
        struct value of_key = pool[keys.first + i];
        if (!is_pair(of_key)) return false;
        item->key = pool[of_key.first];
        if (!visit_polled(l, item, pool[of_key.first + 1], visit)) return false;
    }
    return true;
}

static bool visit_poll(struct log *l, struct item *item, struct value step, item_visitor *visit) {
    const struct history *h = l->h;
    if (step.size > 1) return visit_keys(l, item, h->pool[step.first + 1], visit);
    bool later = l->resultless == NONE || h->complete_ns[item->op] > h->complete_ns[l->resultless];
    if (h->status[item->op] == OP_OK && later) l->resultless = item->op;
    return true;
}

bool log_lacks_result(const struct log *l, uint32_t op) {
    struct value steps = l->resultless != NONE && l->h->status[op] == OP_OK ? l->h->result[op] : VALUE_OF_NIL;
    for (uint32_t i = 0; i < list_size(steps); i++)
        if (l->h->pool[steps.first + i].size == 1) return true;
    return false;
}

/* A send returns [offset, message], the offset, or nothing new. A poll returns the messages of its key, or of all. */
static bool visit_plain(struct log *l, struct item *item, item_visitor *visit) {
    const struct history *h = l->h;
    struct value argument = h->argument[item->op], result = h->result[item->op];
    item->key = string_of(h->key[item->op]);
    if (!item->sent && argument.kind != VALUE_NIL)
        return false; /* perhaps an offset, which the positions would ignore */
    if (!item->sent) return (h->key[item->op] == NO_STRING ? visit_keys : visit_polled)(l, item, result, visit);
    bool pair = is_pair(result) && history_value_equal(h, h->pool[result.first + 1], argument);
    item->offset = pair ? h->pool[result.first] : history_value_equal(h, result, argument) ? VALUE_OF_NIL : result;
    item->value = argument;
    visit(l, item);
    return true;
}

/* ROLE_SEND, ROLE_POLL, or 0. Equal strings have equal numbers, so each is compared once. */
static uint8_t step_role(struct log *l, struct value step) {
    if (step.kind != VALUE_LIST || step.size == 0 || l->h->pool[step.first].kind != VALUE_STRING) return 0;
    uint32_t name = l->h->pool[step.first].string;
    if (name == l->poll_name) return ROLE_POLL;
    if (name == l->send_name) return ROLE_SEND;
    if (strcmp(step_name(l->h, step), "poll") == 0) l->poll_name = name;
    if (strcmp(step_name(l->h, step), "send") == 0) l->send_name = name;
    return name == l->poll_name ? ROLE_POLL : name == l->send_name ? ROLE_SEND : 0;
}

static bool has_answer(const struct history *h, uint32_t op) {
    return h->status[op] == OP_OK || h->result[op].kind == VALUE_LIST;
}

static bool begins_with_step(struct log *l, struct value v) {
    return v.kind == VALUE_LIST && v.size > 0 && step_role(l, l->h->pool[v.first]);
}

bool log_is_plain(struct log *l, uint32_t op) {
    uint8_t role = l->roles[l->h->f[op]];
    if (role != ROLE_POLL && (role != ROLE_SEND || l->h->key[op] == NO_STRING)) return false;
    return !begins_with_step(l, l->h->argument[op]) && !begins_with_step(l, l->h->result[op]);
}

/* Visits what was sent, or what was polled; false: the operation has no steps that are understood. */
static bool log_visit(struct log *l, uint32_t op, bool sent, item_visitor *visit) {
    const struct history *h = l->h;
    struct value steps = has_answer(h, op) ? h->result[op] : h->argument[op];
    uint8_t role = l->roles[h->f[op]];
    struct item item = {.op = op, .sent = sent};
    if (role == (sent ? ROLE_POLL : ROLE_SEND)) return true;
    if (log_is_plain(l, op)) return visit_plain(l, &item, visit);
    if (steps.kind != VALUE_LIST) return false;
    for (; item.step < steps.size && !log_stops(l); item.step++) {
        struct value step = h->pool[steps.first + item.step];
        uint8_t kind = step_role(l, step);
        if (kind == 0 && h->status[op] != OP_OK && strcmp(step_name(h, step), "abort") == 0) continue;
        if (kind == 0 || (role != ROLE_TXN && role != kind)) return false;
        if ((kind == ROLE_SEND) != sent) continue;
        if (!(sent ? visit_send : visit_poll)(l, &item, step, visit)) return false;
    }
    return true;
}

bool is_log(const struct history *h) {
    for (uint32_t op = 0; op < h->count; op++) {
        const char *name = h->f[op] < OP_CUSTOM ? "" : history_function_name(h, h->f[op]);
        const char *step = step_name(h, list_element(h, h->argument[op], 0));
        if (!strcmp(name, "assign") || !strcmp(name, "subscribe")) return true;
        if (!strcmp(name, "send") && h->key[op] != NO_STRING) return true;
        if (!strcmp(step, "send") || !strcmp(step, "poll")) return true;
    }
    return false;
}

static void unfit(struct log *l, uint32_t op, const char *why) {
    if (log_stops(l)) return;
    l->unfit_op = op;
    l->unfit = why;
}

/* NONE: it is none, or the budget is spent. *fresh: it was not known. */
static uint32_t message_of(struct log *l, const struct item *item, bool *fresh) {
    uint32_t key = key_number(&l->keys, item->key);
    uint32_t number = key == NONE ? NONE : pair_number(&l->pairs, key, item->value);
    if (key == NONE) unfit(l, item->op, "has a key that is neither an integer nor a string");
    if (number == NONE || !BUDGET_ROOM(&l->budget, l->messages, l->messages_count, l->messages_capacity)) return NONE;
    *fresh = number == l->messages_count;
    if (*fresh)
        l->messages[l->messages_count++] = (struct message){key, NONE, NONE, NONE, NONE, NONE, NONE, 0, item->value};
    return number;
}

static void report_duplicate(struct log *l, uint32_t message, uint32_t op, int64_t offset) {
    const struct message *m = &l->messages[message];
    struct buffer *why = log_found(l, DUPLICATE, OPS(m->sender, m->offset_op, op));
    if (!why) return;
    buffer_printf(why, "%s is at offset %" PRId64 " (operation %u) and at offset %" PRId64 " (operation %u)",
                  show_message(l, message, "of").text, m->offset, m->offset_op, offset, op);
}

static void take_offset(struct log *l, uint32_t message, const struct item *item) {
    struct message *m = &l->messages[message];
    int64_t offset = OFFSET_UNKNOWN;
    if (item->offset.kind != VALUE_NIL && !history_integer(l->h, item->offset, &offset))
        unfit(l, item->op, "has an offset that is not an integer");
    if (offset == OFFSET_UNKNOWN) return;
    if (m->offset_op == NONE) {
        m->offset = offset;
        m->offset_op = item->op;
    } else if (m->offset != offset) {
        report_duplicate(l, message, item->op, offset);
    }
}

static void note_sent_before(struct log *l, uint32_t message, uint32_t op) {
    struct message *m = &l->messages[message];
    bool fresh;
    uint64_t id = (uint64_t)l->h->process[op] << 32 | m->key;
    uint64_t *last = map_put(&l->last_sent, id, &fresh, &l->budget, &l->last_sent_bytes);
    if (!last) return;
    m->before = fresh ? NONE : (uint32_t)*last;
    *last = message;
}

static void read_sent(struct log *l, const struct item *item) {
    const uint8_t *status = l->h->status;
    bool fresh;
    uint32_t number = message_of(l, item, &fresh);
    if (number == NONE) return;
    struct message *m = &l->messages[number];
    l->last_send = item->op;
    if (!fresh && status[item->op] == OP_FAIL) return;
    if (!fresh && status[m->sender] != OP_FAIL) {
        unfit(l, item->op, "sends a message that was sent before; this check needs unique messages");
        return;
    }
    m->sender = item->op;
    if (status[item->op] != OP_FAIL) note_sent_before(l, number, item->op);
    if (status[item->op] == OP_OK) take_offset(l, number, item);
}

static bool has_steps(const struct log *l, uint32_t op) {
    uint8_t role = l->roles[l->h->f[op]];
    return role == ROLE_SEND || role == ROLE_POLL || role == ROLE_TXN;
}

void log_read_sends(struct log *l) {
    const struct history *h = l->h;
    for (uint32_t op = 0; op < h->count && !log_stops(l) && !budget_spent(&l->budget); op++)
        if (has_steps(l, op) && !log_visit(l, op, true, read_sent)) unfit(l, op, no_steps);
}

/* Was it sent, and by somebody else? */
static void compare_with_sender(struct log *l, uint32_t message, uint32_t op) {
    const struct history *h = l->h;
    uint32_t sender = l->messages[message].sender;
    const char *what = nullptr;
    enum anomaly a = GARBAGE_READ;
    if (sender == NONE) {
        what = "which nobody sent";
    } else if (h->status[sender] == OP_FAIL) {
        a = G1A;
        what = "which was not sent:";
    } else if (h->invoke_ns[sender] > h->complete_ns[op]) {
        what = "which was sent only later, by";
    } else if (sender == op) {
        a = PRECOMMITTED_READ;
        what = "which it sent itself";
    }
    if (!what || !log_found(l, a, OPS(sender, op))) return;
    struct buffer *why = &l->found[a].why;
    buffer_printf(why, "operation %u polled %s, %s", op, show_message(l, message, "from").text, what);
    if (sender != NONE && sender != op) buffer_printf(why, " operation %u%s", sender, a == G1A ? " failed" : "");
}

static void read_polled(struct log *l, const struct item *item) {
    bool fresh;
    uint32_t number = message_of(l, item, &fresh);
    if (number == NONE || !BUDGET_ROOM(&l->budget, l->polled, l->polled_count, l->polled_capacity)) return;
    struct message *m = &l->messages[number];
    l->polled[l->polled_count++] = (struct polled){number, item->op, item->step};
    take_offset(l, number, item);
    if (l->h->status[item->op] != OP_OK) return;
    l->answers_count++;
    if (m->seen_by == NONE) m->seen_by = item->op;
    compare_with_sender(l, number, item->op);
    (void)budget_spent(&l->budget);
}

void log_read_polls(struct log *l) {
    const struct history *h = l->h;
    for (uint32_t op = 0; op < h->count && !log_stops(l) && !budget_spent(&l->budget); op++)
        if (has_steps(l, op) && has_answer(h, op) && !log_visit(l, op, false, read_polled)) unfit(l, op, no_steps);
}

static void read_committed(struct log *l, const struct item *item) {
    bool fresh;
    uint32_t number = message_of(l, item, &fresh);
    if (number != NONE && l->messages[number].sender == item->op) take_offset(l, number, item);
}

/* An operation of unknown outcome sent all its messages if a poll returned one of them. Then their offsets count. */
void log_read_committed(struct log *l) {
    const struct history *h = l->h;
    l->proofs = memory_nones(&l->memory, h->count, sizeof *l->proofs);
    for (uint32_t i = 0; l->proofs && i < l->messages_count; i++) {
        const struct message *m = &l->messages[i];
        if (m->sender != NONE && m->seen_by != NONE && is_unknown_outcome(h, m->sender))
            l->proofs[m->sender] = m->seen_by;
    }
    for (uint32_t op = 0; l->proofs && op < h->count && !log_stops(l) && !budget_spent(&l->budget); op++)
        if (l->proofs[op] != NONE) log_visit(l, op, true, read_committed);
}
