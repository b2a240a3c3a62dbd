/* Checks task queues with a visibility timeout: a delivery hides the message from other clients until the timeout has
 * passed. The client acknowledges the message when its work is done. Each message is judged by itself.
 *
 * Two deliveries contradict each other if each of them ended while the other one still hid the message, for then
 * neither can have come second. The check sorts the deliveries by their ends, and compares each delivery only with the
 * earlier delivery that hides the message longest. */
#include <inttypes.h>
#include <stdlib.h>

#include "checkers/coordination/tasks_internal.h"

enum task_violation { TASK_UNEXPECTED = 1, TASK_LOST = 2, TASK_AFTER_END = 4, TASK_HIDDEN = 8, TASK_COUNT = 16 };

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
    f->violations = violation;
    finding_op(f, q->messages[message].enqueue);
    finding_op(f, first);
    finding_op(f, second);
    buffer_printf(&f->line, "%s: %s", show_key(q->h, q->h->key[q->ops[0]]).text,
                  show_value(q->h, q->names.values[message]).text);
    return &f->line;
}

/* Returns the first enqueue of a message whose enqueues all failed, or NONE if it has no enqueue. */
static uint32_t find_failed_enqueue(const struct task_queue *q, uint32_t message) {
    for (uint32_t i = 0; i < q->count; i++)
        if (strcmp(history_function_name(q->h, q->h->f[q->ops[i]]), task_functions[0]) == 0 &&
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
        finding_op(f, q->deliveries[ack.delivery].op);
        buffer_printf(begin_finding(q, d->message, TASK_AFTER_END, ack.op, d->op, f),
                      " was delivered again after it had been acknowledged");
    } else if (m->dead != NONE && d->begin_ns > q->h->complete_ns[m->dead]) {
        buffer_printf(begin_finding(q, d->message, TASK_AFTER_END, m->dead, d->op, f),
                      " was delivered again after it had been taken from the dead-letter queue");
    } else if (outdated && all->outdated_ack == OUTDATED_NOT_KNOWN) {
        unknown_note(&all->k.unknown, q->h, q->h->key[d->op],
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
    add_extensions_to_finding(q, a, f);
    add_extensions_to_finding(q, b, f);
    struct buffer *line = begin_finding(q, a->message, TASK_HIDDEN, first->op, second->op, f);
    buffer_printf(line, " was delivered twice within %s, but %s hid it for %s",
                  show_duration(second->end_ns - first->begin_ns).text,
                  first->extension == NONE ? "the first delivery" : "an extension",
                  show_duration(first->hidden_until_ns - first->begin_ns).text);
}

/* Checks that the deliveries of one message respect its visibility timeouts. `longest` is scratch space. */
static void check_visibility(const struct task_queue *q, struct delivery *d, uint32_t count, uint32_t *longest,
                             struct key_check *k) {
    if (!sort_within(&k->budget, d, count, sizeof *d, compare_deliveries_by_end)) return;
    for (uint32_t i = 0; i < count; i++) {
        BISECT(uint32_t, others, 0, i, d[others].end_ns < d[i].hidden_until_ns);
        const struct delivery *other = others ? &d[longest[others - 1]] : NULL;
        if (other && other->hidden_until_ns > d[i].end_ns) {
            if (q->h->untimed)
                unknown_note(&k->unknown, q->h, q->h->key[d->op],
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
    const struct delivery *latest = NULL; /* of the deliveries with smaller counts, the one that begins last */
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
    for (uint32_t at = 0; at < total && !k->finding.line.size && !budget_spent(&k->budget);) {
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
    for (uint32_t i = 0; i < q->deliveries_count && !f->line.size && !budget_spent(&k->budget); i++) {
        const struct delivery *d = &q->deliveries[i];
        if (q->messages[d->message].repeated) continue;
        check_enqueued(q, d->op, d->message, f);
        if (!f->line.size && all->final_ack) check_not_redelivered(q, d, all);
    }
    for (uint32_t m = 0; m < q->names.count && !f->line.size && !budget_spent(&k->budget); m++)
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
    struct finding f = {.violations = TASK_LOST};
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
        finding_name_key(&f, q->h, q->h->key[q->ops[0]]);
        buffer_printf(&f.line, " (%" PRIu64 " of %u messages)", lost, q->names.count);
        k->finding = f;
        return;
    }
    finding_free(&f);
    if (!missing) return;
    unknown_note(&k->unknown, q->h, q->h->key[q->ops[0]], "%" PRIu64 " message%s missing, but %s", missing,
                 missing == 1 ? " is" : "s are",
                 lost     ? "operations with an unknown outcome may have removed that many"
                 : hidden ? "no process found the queue empty late enough to prove a loss"
                          : "no process found the dead-letter queue empty at the end");
}

static void note_repeated_enqueue(const struct task_queue *q, struct key_check *k) {
    for (uint32_t m = 0; m < q->names.count && !k->unknown.size; m++) {
        if (!q->messages[m].repeated) continue;
        buffer_printf(&k->unknown, "%s: %s was enqueued more than once, so its deliveries cannot be told apart",
                      show_key(q->h, q->h->key[q->ops[0]]).text, show_value(q->h, q->names.values[m]).text);
    }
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
    task_queue_free(&q);
}

void check_tasks(const struct history *h, const struct check_options *o, struct check_result *out) {
    struct tasks all = {.visibility = option_value(o, &visibility_option),
                        .final_ack = option_value(o, &final_ack_option),
                        .counts = option_value(o, &counts_option),
                        .outdated_ack = (enum outdated_ack)option_value(o, &outdated_ack_option)};
    /* harrow's own clients report a refused ack as failed. A file may come from any client. */
    if (o && o->unread_is_valid && !option_given(o, &outdated_ack_option)) all.outdated_ack = OUTDATED_NOT_KNOWN;
    if (!key_check_start(&all.k, "tasks", task_functions, h, o, out)) return;
    bool valid = key_check_all(&all.k, judge_queue, out);
    if (all.by_process) result_caveat(out, "receipts repeat, so each is taken to belong to its process");
    if (!valid) return;
    if (all.untimed_deliveries && all.visibility)
        result_caveat(out, "no visibility timeout is known for %" PRIu64 " of the deliveries", all.untimed_deliveries);
    if (!all.messages) {
        result_set(out, VERDICT_UNKNOWN, "there was no message, so there is nothing to check");
        return;
    }
    result_set(out, VERDICT_VALID, "%" PRIu64 " message%s, delivered %" PRIu64 " time%s; none lost", all.messages,
               plural(all.messages), all.deliveries, plural(all.deliveries));
}
