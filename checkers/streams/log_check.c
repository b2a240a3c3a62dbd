/* The check of logs like Kafka's: runs the steps in log_internal.h, and sets the result. */
#include "checkers/streams/log_internal.h"

static const struct rule_text rules[ANOMALIES] = {
    [INCONSISTENT_OFFSETS] = {"inconsistent-offsets", CAUSE_INCONSISTENT_OFFSETS},
    [DUPLICATE] = {"duplicate", CAUSE_DUPLICATE_MESSAGE},
    [GARBAGE_READ] = {"garbage-read", CAUSE_GARBAGE_POLL},
    [G1A] = {"G1a", CAUSE_ABORTED_POLL},
    [LOST_WRITE] = {"lost-write", CAUSE_LOST_WRITE},
    [G1C] = {"G1c", CAUSE_CIRCULAR_POLLS},
    [PRECOMMITTED_READ] = {"precommitted-read", CAUSE_PRECOMMITTED_READ},
    [INT_NONMONOTONIC_SEND] = {"int-nonmonotonic-send", CAUSE_INT_NONMONOTONIC_SEND},
    [NONMONOTONIC_SEND] = {"nonmonotonic-send", CAUSE_NONMONOTONIC_SEND},
    [INT_NONMONOTONIC_POLL] = {"int-nonmonotonic-poll", CAUSE_INT_NONMONOTONIC_POLL},
    [INT_POLL_SKIP] = {"int-poll-skip", CAUSE_INT_POLL_SKIP},
    [NONMONOTONIC_POLL] = {"nonmonotonic-poll", CAUSE_NONMONOTONIC_POLL},
    [POLL_SKIP] = {"poll-skip", CAUSE_POLL_SKIP},
    [UNSEEN] = {"unseen", CAUSE_UNSEEN},
    [PROCESSED_TWICE] = {"processed-twice", CAUSE_PROCESSED_TWICE},
};

const struct model_option unseen_option = {
    .name = "unseen",
    .doc = "when a message that no poll returned is a violation: after an empty final poll, or always, as in Jepsen",
    .words = "final invalid",
    .fallback = "final"};
const struct model_option exactly_once_option = {
    .name = "exactly-once",
    .doc = "whether it is a violation if two ok operations of subscribers consume the same message",
    .words = YES_OR_NO,
    .fallback = "no"};

struct buffer *log_found(struct log *l, enum anomaly a, const uint32_t *ops, uint32_t count) {
    struct found *f = &l->found[a];
    if (f->count++) return nullptr;
    assert(count <= FOUND_OPS_MAX);
    for (uint32_t i = 0; i < count; i++) {
        if (ops[i] == NONE) continue;
        f->ops[f->ops_count++] = ops[i];
        if (l->proofs && l->proofs[ops[i]] != NONE) f->ops[f->ops_count++] = l->proofs[ops[i]];
    }
    return &f->why;
}

struct phrase show_message(const struct log *l, uint32_t message, const char *where) {
    const struct message *m = &l->messages[message];
    return show("%s %s key %s", show_value(l->h, m->value).text, where, show_value(l->h, l->keys.values[m->key]).text);
}

static void judge(struct log *l) {
    log_read_sends(l);
    if (!log_stops(l)) log_read_polls(l);
    if (!log_stops(l)) log_read_committed(l);
    if (!log_stops(l)) log_order(l);
    /* Without one order there is nothing to hold the polls against. */
    if (log_stops(l) || l->found[INCONSISTENT_OFFSETS].count || l->found[DUPLICATE].count) return;
    log_follow_polls(l);
    if (!log_stops(l)) log_find_missing(l);
    if (!log_stops(l)) log_compare_sends(l);
    if (!log_stops(l)) log_find_cycle(l);
}

/* The gravest anomaly with its reason, and the names of the others. */
static bool report_found(struct log *l) {
    struct buffer others = {};
    const struct found *gravest = nullptr;
    for (uint32_t a = 0; a < ANOMALIES; a++) {
        const struct found *f = &l->found[a];
        if (f->count == 0) continue;
        l->out->violations |= 1u << a;
        if (gravest) buffer_printf(&others, "%s%s (%u)", others.size ? ", " : "; also ", rules[a].name, f->count);
        if (!gravest) gravest = f;
    }
    if (!gravest) return false;
    result_set(l->out, VERDICT_INVALID, "%s: %.*s%s", rules[gravest - l->found].name, (int)gravest->why.size,
               (const char *)gravest->why.data, others.size ? buffer_text(&others) : "");
    result_cause(l->out, rules[gravest - l->found].cause, "");
    result_show_ops(l->out, l->h, gravest->ops, gravest->ops_count);
    buffer_free(&others);
    return true;
}

/* Subscribers may belong to different groups, or promise only to process each message at least once. */
static void allow_processed_twice(struct log *l) {
    struct found *f = &l->found[PROCESSED_TWICE];
    if (f->count)
        result_caveat(l->out, "processed-twice (%u): %s, which is invalid with --model log:exactly-once=yes", f->count,
                      buffer_text(&f->why));
    f->count = 0;
}

static void conclude(struct log *l, const struct check_options *o) {
    if (!option_value(o, &exactly_once_option)) allow_processed_twice(l);
    if (l->unfit) {
        result_blame(l->out, l->unfit_op, "operation %u (%s) %s", l->unfit_op, show_function(l->h, l->unfit_op).text,
                     l->unfit);
    } else if (report_found(l)) {
        return;
    } else if (l->budget.state != BUDGET_LEFT) {
        result_set_budget_spent(&l->budget, l->out);
    } else if (l->doubt.size) {
        result_set(l->out, VERDICT_UNKNOWN, "%s", buffer_text(&l->doubt));
    } else {
        result_left_out_quietly(l->out, l->unseen_count, "messages", "acknowledged, but never polled");
        result_set_read(l->out, JUDGED(l->answers_count, "polled messages"), o, buffer_text(&l->unseen),
                        "%u message%s, polled %u time%s", l->messages_count, plural(l->messages_count),
                        l->answers_count, plural(l->answers_count));
        uint32_t resultless = 0;
        for (uint32_t op = 0; op < l->h->count; op++) resultless += log_lacks_result(l, op);
        result_left_out(l->out, resultless, "polls",
                        show("ok without a result, such as operation %u", l->resultless).text);
    }
}

/* A later poll may return a missing message, and a later send may be the source of a polled one. */
bool log_violation_lasts(const struct check_result *invalid) {
    uint32_t gravest = invalid->violations & -invalid->violations;
    return !(gravest & (1u << GARBAGE_READ | 1u << LOST_WRITE | 1u << UNSEEN));
}

static void log_free(struct log *l) {
    for (uint32_t a = 0; a < ANOMALIES; a++) buffer_free(&l->found[a].why);
    element_table_free(&l->keys);
    element_table_free(&l->pairs);
    map64_free(&l->last_sent);
    free(l->messages);
    free(l->polled);
    buffer_free(&l->unseen);
    buffer_free(&l->doubt);
    memory_free(&l->memory);
}

/*| @term log [checks/coordination-models]
 *| Checks that a system such as Kafka does not lose, duplicate or skip messages. [Logs](coordination.md#logs) has the
 *| operations.
 *|
 *| harrow reports these anomalies, the most serious first. All except `garbage-read` and `processed-twice` have the
 *| same names as in Jepsen.
 *|
 *| - `inconsistent-offsets`: two messages have the same offset.
 *| - `duplicate`: a message has two offsets.
 *| - `garbage-read`: a poll returned a message that nobody had sent.
 *| - `G1a`: a poll returned a message whose `send` failed.
 *| - `lost-write`: a message was acknowledged and never polled, but a later message was polled.
 *| - `G1c`: transactions polled each other's messages.
 *| - `precommitted-read`: a transaction polled a message that it sent itself.
 *| - `int-nonmonotonic-send`, `nonmonotonic-send`: a process sent two messages in one order, but the log has them in
 *|   the opposite order.
 *| - `int-nonmonotonic-poll`, `int-poll-skip`: one operation returned messages in the wrong order, or skipped one.
 *| - `nonmonotonic-poll`, `poll-skip`: from one operation to the next, a process went back to an earlier offset, or
 *|   skipped a message.
 *| - `unseen`: a message was acknowledged and never polled, and no later message was polled either.
 *| - `processed-twice`: two subscribers consumed one message; this is a violation only with `exactly-once=yes`.
 *|
 *| These rules apply to consumers:
 *|
 *| - A process that uses `assign` may start to read a newly assigned log at any offset. From then on, each poll must
 *|   continue where the last successful poll ended, for as long as the log stays assigned.
 *| - With `subscribe`, the system may move a log to another consumer at any time, so harrow checks the order only
 *|   within each poll.
 *| - Let your consumers start at the beginning of each log (`auto.offset.reset=earliest`). Otherwise, they may all skip
 *|   the first messages, which harrow then reports as `lost-write`.
 *| - Record the result of every successful poll. Otherwise, a message that seems lost could have been in an unrecorded
 *|   result, and the verdict may be unknown. Maelstrom's `history.edn` omits poll results, so check its `history.txt`
 *|   instead.
 *|
 *| If a poll returned one message of a transaction with an unknown outcome, harrow expects the transaction's other
 *| messages in the log, too.
 *|
 *| The model differs from Jepsen's Kafka checker in these details:
 *|
 *| - If a message was polled before it was sent, harrow reports `garbage-read`. Jepsen accepts that.
 *| - harrow lets a process skip or reread messages between two polls only if it used `subscribe`. The two polls may
 *|   even be in one transaction.
 *| - harrow checks the order of a process's sends (`nonmonotonic-send`) even across an `assign`, because assignments
 *|   affect only polls.
 *| - Kafka can interleave the sends of different transactions. So harrow reports neither gaps between a transaction's
 *|   messages (`int-send-skip`) nor dependency cycles that arise from the order of sends.
 *| - If two messages share an offset, or one message has two, the log has no clear order. harrow then reports this, and
 *|   skips the checks of order.
 *| - If all polls were empty and there is no anomaly, harrow's verdict is unknown, because nothing was tested.
 *| @alias inconsistent-offsets lost-write precommitted-read nonmonotonic-send nonmonotonic-poll poll-skip
 *| processed-twice */

void check_log(const struct history *h, const struct check_options *o, struct check_result *out) {
    struct log l = {.h = h, .out = out, .budget = budget_of(o), .send_name = NONE, .poll_name = NONE};
    l.memory.budget = &l.budget;
    l.resultless = NONE;
    l.unseen_is_lost = option_value(o, &unseen_option);
    result_start(out, "log");
    roles_find(h, "send poll txn assign subscribe crash debug-topic-partitions send-all", l.roles);
    for (uint32_t f = 0; f < FUNCTIONS_MAX; f++)
        if (l.roles[f] == ROLE_SEND_ALL) l.roles[f] = ROLE_SEND; /* `send-all` differs only for the target */
    if (!history_trusted(h, out) || !roles_cover(h, l.roles, out)) return;
    element_table_start(&l.keys, h, &l.budget);
    element_table_start(&l.pairs, h, &l.budget);
    judge(&l);
    conclude(&l, o);
    log_free(&l);
}
