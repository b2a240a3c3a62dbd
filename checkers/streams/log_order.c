/* Logs: the order of the messages of each key, and what contradicts it. That is an acknowledged message that no poll
 * returned, messages that their process sent in another order, and transactions that polled each other's messages
 * (G1c).
 *
 * To find such a cycle, operations whose messages nobody polled are removed, again and again (Kahn's algorithm).
 * What is left leads into a cycle. */
#include "checkers/streams/log_internal.h"

/*| @term unseen [checks/model-details]
 *| An acknowledged message at the end of a log that no poll returned. The `log` model reports it as a violation only if
 *| a process has [read the log to its end](coordination.md#the-end-of-a-log).
 *|
 *| Instead of marking the last poll as final, you can mark the last `assign` with `"final": true` or Jepsen's
 *| `:seek-to-beginning? true`. After a marked `assign`, the process may start at any offset, even in a log that it was
 *| already reading.
 *|
 *| If no process has read the log to its end, an unseen message gives these verdicts:
 *|
 *| - With `--model log:unseen=invalid`, any history is invalid, as in Jepsen.
 *| - A run of harrow, or an imported history with final polls, is unknown.
 *| - An imported history that reads to the end but marks nothing as final, as Maelstrom's `history.txt` does, is
 *|   unknown.
 *| - Any other imported history is valid, but the result mentions the message. */

static bool comes_before(const void *context, uint32_t a, uint32_t b) {
    const struct message *x = (const struct message *)context + a, *y = (const struct message *)context + b;
    return x->key != y->key ? x->key < y->key : x->offset < y->offset;
}

static void report_inconsistent(struct log *l, uint32_t a, uint32_t b) {
    const struct message *x = &l->messages[a], *y = &l->messages[b];
    struct buffer *why = log_found(l, INCONSISTENT_OFFSETS, OPS(x->sender, x->offset_op, y->sender, y->offset_op));
    if (!why) return;
    buffer_printf(why, "offset %" PRId64 " has %s (operation %u), and %s (operation %u)", x->offset,
                  show_message(l, a, "of").text, x->offset_op, show_value(l->h, y->value).text, y->offset_op);
}

/* The messages with offsets, key by key. Of one key they are nearly in order, since they were sent so. */
static bool group_by_key(struct log *l) {
    uint32_t *ends = memory_zeros(&l->memory, l->keys.count, sizeof *ends);
    l->order = memory_take(&l->memory, l->messages_count, sizeof *l->order);
    if (!ends || !l->order) return false;
    for (uint32_t m = 0; m < l->messages_count; m++) ends[l->messages[m].key + 1] += l->messages[m].offset_op != NONE;
    for (uint32_t k = 0; k < l->keys.count; k++) ends[k + 1] += ends[k];
    l->order_count = ends[l->keys.count];
    for (uint32_t m = 0; m < l->messages_count; m++)
        if (l->messages[m].offset_op != NONE) l->order[ends[l->messages[m].key]++] = m;
    return true;
}

void log_order(struct log *l) {
    if (!group_by_key(l)) return;
    if (!sort_numbers(l->order, l->order_count, comes_before, l->messages, &l->budget)) return;
    for (uint32_t place = 0; place < l->order_count; place++) {
        struct message *m = &l->messages[l->order[place]];
        m->place = place;
        if (place == 0) continue;
        const struct message *before = &l->messages[l->order[place - 1]];
        if (before->key == m->key && before->offset == m->offset)
            report_inconsistent(l, l->order[place - 1], l->order[place]);
    }
}

static bool is_missing(const struct log *l, const struct message *m) {
    if (m->seen_by != NONE || m->sender == NONE) return false;
    return l->h->status[m->sender] == OP_OK || l->proofs[m->sender] != NONE;
}

static void print_missing(const struct log *l, uint32_t message, struct buffer *why) {
    buffer_printf(why, "no poll returned %s, which operation %u had sent", show_message(l, message, "of").text,
                  l->messages[message].sender);
}

/* Starts the reason for a verdict that is not invalid. Returns false if it already names another message. */
static bool note_missing(struct log *l, uint32_t message, struct buffer *why) {
    if (why->size) return false;
    buffer_printf(why, "unseen: ");
    print_missing(l, message, why);
    return true;
}

/* Can a poll whose result was not recorded have returned the message? */
static bool may_be_polled(struct log *l, uint32_t message) {
    if (l->resultless == NONE || l->h->complete_ns[l->resultless] < l->h->invoke_ns[l->messages[message].sender])
        return false;
    if (note_missing(l, message, &l->doubt))
        buffer_printf(&l->doubt,
                      ", unless it was a poll that ended ok without a result, such as operation %u; write an empty "
                      "poll as [\"poll\", {}], and for a run of Maelstrom check its history.txt, which has the results",
                      l->resultless);
    return true;
}

static void report_lost(struct log *l, uint32_t lost, uint32_t beyond) {
    const struct message *m = &l->messages[lost], *later = &l->messages[beyond];
    const uint32_t ops[] = {m->sender, m->offset_op, later->sender, later->offset_op, later->seen_by};
    if (may_be_polled(l, lost) || !log_found(l, LOST_WRITE, ops, sizeof ops / sizeof *ops)) return;
    struct buffer *why = &l->found[LOST_WRITE].why;
    print_missing(l, lost, why);
    buffer_printf(why, ", but operation %u polled %s, which comes after it", later->seen_by,
                  show_value(l->h, later->value).text);
}

/* Did a final poll find nothing more, although the message had been acknowledged when it began? */
static void judge_unseen(struct log *l, uint32_t message) {
    const struct message *m = &l->messages[message];
    struct end end = l->ends[m->key];
    bool lost = end.poll != NONE && l->h->invoke_ns[end.poll] > l->h->complete_ns[m->sender];
    if (may_be_polled(l, message)) return;
    if (lost || l->unseen_is_lost) {
        if (!log_found(l, UNSEEN, (const uint32_t[]){m->sender, end.reads, end.poll}, lost ? 3 : 1)) return;
        print_missing(l, message, &l->found[UNSEEN].why);
        if (lost) buffer_printf(&l->found[UNSEEN].why, ", and operation %u found nothing more", end.poll);
    } else if (end.perhaps != NONE && l->h->invoke_ns[end.perhaps] > l->h->complete_ns[m->sender]) {
        if (note_missing(l, message, &l->doubt))
            buffer_printf(&l->doubt,
                          ", and operation %u found nothing more, but it is not marked as final; if it is final, use "
                          "--model log:unseen=invalid",
                          end.perhaps);
    } else {
        l->unseen_count++;
        struct buffer *why = l->has_final_phase ? &l->doubt : &l->unseen;
        if (note_missing(l, message, why))
            buffer_printf(why, ", but no poll reached the end of the log in the final phase");
    }
}

void log_find_missing(struct log *l) {
    uint32_t beyond = NONE; /* a message of the same key that was polled */
    for (uint32_t place = l->order_count; place-- > 0 && !budget_spent(&l->budget);) {
        const struct message *m = &l->messages[l->order[place]];
        if (beyond != NONE && l->messages[beyond].key != m->key) beyond = NONE;
        if (beyond == NONE && m->seen_by != NONE) beyond = l->order[place];
        if (beyond != NONE && is_missing(l, m)) report_lost(l, l->order[place], beyond);
        if (beyond == NONE && is_missing(l, m)) judge_unseen(l, l->order[place]);
    }
    for (uint32_t m = 0; m < l->messages_count && !budget_spent(&l->budget); m++)
        if (l->messages[m].place == NONE && is_missing(l, &l->messages[m])) judge_unseen(l, m);
}

void log_compare_sends(struct log *l) {
    for (uint32_t i = 0; i < l->messages_count && !budget_spent(&l->budget); i++) {
        const struct message *m = &l->messages[i], *before = m->before == NONE ? nullptr : &l->messages[m->before];
        if (!before || m->place == NONE || before->place == NONE || m->place > before->place) continue;
        enum anomaly kind = m->sender == before->sender ? INT_NONMONOTONIC_SEND : NONMONOTONIC_SEND;
        struct buffer *why = log_found(l, kind, OPS(before->sender, before->offset_op, m->sender, m->offset_op));
        if (!why) continue;
        buffer_printf(why, "client %s sent %s and then %s, which comes before it", client_of_op(l->h, m->sender).text,
                      show_message(l, m->before, "to").text, show_value(l->h, m->value).text);
    }
}

struct pollers {     /* by operation */
    uint32_t *count; /* how often others that are left polled its messages */
    uint32_t *first; /* where the messages that it polled begin in log.polled */
    uint32_t *next;  /* one of those that polled its messages */
};

/* The operation that sent what was polled; NONE: itself, or nobody, or the poll did not succeed. */
static uint32_t sender_of(const struct log *l, const struct polled *p) {
    uint32_t sender = l->h->status[p->op] == OP_OK ? l->messages[p->message].sender : NONE;
    return sender == NONE || sender == p->op || l->h->status[sender] == OP_FAIL ? NONE : sender;
}

static void remove_op(struct log *l, const struct pollers *p, uint32_t op, uint32_t *stack, uint32_t *depth) {
    for (uint32_t i = p->first[op]; i < l->polled_count && l->polled[i].op == op; i++) {
        uint32_t sender = sender_of(l, &l->polled[i]);
        if (sender != NONE && --p->count[sender] == 0) stack[(*depth)++] = sender;
    }
}

static void remove_unpolled(struct log *l, const struct pollers *p) {
    uint32_t *stack = p->next, depth = 0;
    for (uint32_t i = l->polled_count; i-- > 0;) {
        uint32_t sender = sender_of(l, &l->polled[i]);
        p->first[l->polled[i].op] = i;
        if (sender != NONE) p->count[sender]++;
    }
    for (uint32_t op = 0; op < l->h->count; op++)
        if (p->count[op] == 0) stack[depth++] = op;
    while (depth && !budget_spent(&l->budget)) remove_op(l, p, stack[--depth], stack, &depth);
}

static void report_cycle(struct log *l, const uint32_t *next, uint32_t start) {
    uint32_t ops[FOUND_OPS_MAX], count = 0, op = start;
    do ops[count++] = op;
    while ((op = next[op]) != start && count < FOUND_OPS_MAX);
    struct buffer *why = log_found(l, G1C, ops, count);
    if (!why) return;
    for (uint32_t i = 1; i < count; i++)
        buffer_printf(why, "operation %u polled a message of operation %u, ", ops[i], ops[i - 1]);
    if (op == start)
        buffer_printf(why, "and operation %u polled a message of operation %u", start, ops[count - 1]);
    else
        buffer_printf(why, "and so on, back to operation %u", start);
}

static bool has_transactions(const struct log *l) {
    for (uint32_t f = 0; f < FUNCTIONS_MAX; f++)
        if (l->roles[f] == ROLE_TXN) return true;
    return false;
}

void log_find_cycle(struct log *l) {
    if (!has_transactions(l)) return;
    struct pollers p = {.count = memory_zeros(&l->memory, l->h->count, sizeof *p.count),
                        .first = memory_nones(&l->memory, l->h->count, sizeof *p.first),
                        .next = memory_take(&l->memory, l->h->count, sizeof *p.next)};
    uint32_t op = NONE;
    if (!p.count || !p.first || !p.next) return;
    remove_unpolled(l, &p);
    if (log_stops(l)) return;
    for (uint32_t i = 0; i < l->polled_count; i++) {
        uint32_t sender = sender_of(l, &l->polled[i]);
        if (sender != NONE && p.count[l->polled[i].op]) p.next[op = sender] = l->polled[i].op;
    }
    if (op == NONE) return;
    for (; p.count[op]; op = p.next[op]) p.count[op] = 0; /* ends where it was before: in the cycle */
    report_cycle(l, p.next, op);
}
