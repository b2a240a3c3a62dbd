/* The check of watches of a store with revisions: runs the steps in watch_internal.h, and sets the result. */
#include "checkers/streams/watch_internal.h"

#include "checkers/streams/streams.h"

const struct model_option watch_keys_option = {
    .name = "keys",
    .doc = "whether the key of a watch is a prefix or one key, where the operation does not say",
    .words = "guess prefix exact",
    .fallback = "guess"};
const struct model_option watch_streams_option = {
    .name = "streams",
    .doc = "whether a watch that continues the last watch of its client is part of the same stream",
    .words = YES_OR_NO,
    .fallback = "no"};
const struct model_option watch_self_compacts_option = {
    .name = "self_compacts",
    .doc = "whether the store also compacts revisions that no client has asked it to",
    .words = YES_OR_NO,
    .fallback = "no"};
const struct model_option watch_current_lists_option = {
    .name = "current_lists",
    .doc = "whether a list must include the changes of its keys that were known before it began",
    .words = YES_OR_NO,
    .fallback = "no"};

static const struct rule_text rules[] = {
    [RULE_FILTERABLE] = {"filterable", CAUSE_UNFILTERED_KEY},
    [RULE_ORDERED] = {"ordered", CAUSE_UNORDERED_RESULTS},
    [RULE_UNIQUE] = {"unique", CAUSE_DUPLICATE_EVENT},
    [RULE_ATOMIC] = {"atomic", CAUSE_SPLIT_REVISION},
    [RULE_RELIABLE] = {"reliable", CAUSE_UNEXPECTED_EVENT},
    [RULE_RESUMABLE] = {"resumable", CAUSE_EARLY_EVENT},
    [RULE_BOOKMARKABLE] = {"bookmarkable", CAUSE_WRONG_PROGRESS},
    [RULE_REAL_TIME] = {"real-time", CAUSE_REORDERED_REVISIONS},
    [RULE_COMPACTED] = {"compacted", CAUSE_REFUSED_WATCH},
    [RULE_CONSISTENT] = {"consistent", CAUSE_INCONSISTENT_READ},
    [RULE_EARLY] = {"early", CAUSE_EARLY_KEY_EXPIRY},
    [RULE_ENDLESS] = {"endless", CAUSE_ENDLESS_KEY},
    [RULE_PREVIOUS] = {"previous", CAUSE_WRONG_PREVIOUS},
    [RULE_CREATED] = {"created", CAUSE_WRONG_CREATED},
};

void watches_unfit(struct watches *w, uint32_t op, const char *why) {
    if (watches_stop(w)) return;
    result_blame(w->out, op, "operation %u (%s) %s", op, show_function(w->h, op).text, why);
    w->decided = true;
}

void watches_violate(struct watches *w, enum watch_rule rule, const uint32_t *ops, uint32_t count, const char *format,
                     ...) {
    va_list args;
    va_start(args, format);
    char *rest = xvformat(format, args);
    va_end(args);
    result_set(w->out, VERDICT_INVALID, "%s: %s%s", rules[rule].name, buffer_text(&w->why), rest);
    result_cause(w->out, rules[rule].cause, "");
    result_show_ops(w->out, w->h, ops, count);
    w->out->violations = 1u << rule;
    w->decided = true;
    buffer_free(&w->why);
    free(rest);
}

/* The positions of all events. */
static bool order_all(struct watches *w) {
    struct timeline t;
    uint32_t *ops = memory_indexes(&w->memory, w->h->count);
    if (!ops || !timeline_make(&t, w->h, ops, w->h->count, &w->memory)) return false;
    w->invoked = t.invoked;
    w->returned = t.returned;
    return true;
}

static void judge(struct watches *w) {
    if (!order_all(w)) return;
    watches_read(w);
    if (!watches_stop(w)) watches_read_answers(w);
    if (!watches_stop(w)) watches_read_events(w);
    if (!watches_stop(w)) watches_read_lists(w);
    uint32_t *ranks = watches_stop(w) ? nullptr : memory_indexes(&w->memory, w->revisions_count);
    if (ranks) watches_order(w, ranks);
    if (ranks && !watches_stop(w)) watches_sweep(w, ranks);
    if (ranks && !watches_stop(w)) watches_complete(w, ranks);
    if (ranks && !watches_stop(w)) watches_judge_lists(w, ranks);
    if (ranks && !watches_stop(w)) watches_judge_past(w, ranks);
    if (ranks && !watches_stop(w)) watches_judge_leases(w, ranks);
}

static void conclude_valid(struct watches *w) {
    struct buffer lists = {};
    uint32_t agree = w->lists_count - w->lists_open;
    if (w->lists_count)
        buffer_printf(&lists, "; %u list%s agree%s with it", agree, plural(agree), agree == 1 ? "s" : "");

    uint32_t gets = w->gets_count - w->gets_open;
    if (gets) buffer_printf(&lists, "; %u get%s agree%s with it", gets, plural(gets), gets == 1 ? "s" : "");
    if (w->expiries) buffer_printf(&lists, "; %u key%s expired, none too early", w->expiries, plural(w->expiries));
    /* A run must test its watches, but a file need not. */
    bool has_only_reads = w->events_count == 0 && w->recorded && agree + gets > 0;
    result_set_valid(w->out,
                     has_only_reads ? JUDGED(agree + gets, "reads") : JUDGED(w->events_count, "watched changes"),
                     "%u watch%s returned %u change%s, all consistent with one sequence of %u revision%s%s",
                     w->watches_count, w->watches_count == 1 ? "" : "es", w->events_count, plural(w->events_count),
                     w->revisions_count, plural(w->revisions_count), buffer_text(&lists));
    buffer_free(&lists);
    if (w->old_count)
        result_caveat(w->out, "assumed that the store had %u revision%s before the history began", w->old_count,
                      plural(w->old_count));
    const char *unseen = "no watch shows the changes";
    result_left_out(w->out, w->lists_open, "lists", unseen);
    result_left_out(w->out, w->gets_open, "gets", unseen);
    result_left_out(w->out, w->details_open, "states before a change", unseen);
    result_left_out(w->out, w->refusals_open, "refusals of a watch",
                    "maintenance or the store itself may have compacted the revision");
}

static void conclude(struct watches *w) {
    if (w->decided) return;
    if (w->budget.state != BUDGET_LEFT)
        result_set_budget_spent(&w->budget, w->out);
    else if (w->repeated_op != NONE)
        watches_unfit(
            w, w->repeated_op,
            "has an unknown outcome, and another operation wrote the same value: a watch returned one of them, "
            "but nothing shows which");
    else if (w->doubt.size)
        result_set(w->out, VERDICT_UNKNOWN, "%s", buffer_text(&w->doubt));
    else
        conclude_valid(w);
}

static void watches_free(struct watches *w) {
    element_table_free(&w->keys);
    map64_free(&w->by_number);
    map64_free(&w->mortal);
    map64_free(&w->by_key);
    element_table_free(&w->pairs);
    free(w->revisions);
    free(w->changes);
    free(w->candidates);
    free(w->contents);
    free(w->compactions);
    free(w->lists);
    free(w->unknown_sweeps);
    buffer_free(&w->doubt);
    memory_free(&w->memory);
}

static void find_roles(const struct history *h, uint8_t roles[FUNCTIONS_MAX]) {
    roles_find(h, "put remove put-all register compact watch list get read delete", roles);
    for (uint32_t f = 0; f < FUNCTIONS_MAX; f++)
        if (roles[f] > ROLE_GET) roles[f] = roles[f] == ROLE_GET + 1 ? ROLE_GET : ROLE_REMOVE;
}

bool is_watched_store(const struct history *h) {
    uint8_t roles[FUNCTIONS_MAX];
    bool plain_store = false;
    find_roles(h, roles);
    for (uint32_t op = 0; op < h->count; op++) {
        if (roles[h->f[op]] == ROLE_WATCH) return true;
        plain_store |= roles[h->f[op]] == ROLE_GET || h->f[op] == OP_DELETE;
    }
    return !plain_store;
}

/*| @term watch [checks/coordination-models]
 *| Checks that each watch returns exactly the changes that it asked for, in order. [Watches](coordination.md#watches)
 *| has the operations, and `harrow help watch-operations` their further forms.
 *|
 *| The model checks these rules, most of which are named as in etcd's robustness tests:
 *|
 *| - `filterable`: a watch or a list returns only keys that it asked for.
 *| - `ordered`: the revisions in one result never decrease.
 *| - `unique`: no result contains a change or a key twice, and no two operations created the same revision.
 *| - `atomic`: a result contains all matching changes of a revision, or none.
 *| - `reliable`: no change is missing, and each change was written by an operation that did not fail.
 *| - `resumable`: no change is older than the requested revision.
 *| - `bookmarkable`: a response contains no change after its `upto`, and the next response contains none up to that
 *|   revision. In one stream, `upto` never decreases.
 *| - `real-time`: revisions agree with real time. A linearizable `list` returns a revision that was current while it
 *|   ran. With `current_lists=yes`, a `list` without a value must not miss a change of its keys that was known before
 *|   it began. A run sets that option, unless the target promises only stale reads or weak transactions.
 *| - `compacted`: the store answers "compacted" only for revisions that a client tried to compact. harrow skips this
 *|   rule if the history has no `compact`, if a maintenance task compacts, too, or with `self_compacts=yes`. A run in
 *|   the simulator sets that option if the bundled store has compacted by itself.
 *| - `consistent`: a list has exactly the keys and values of its revision. A `get` returns a value that the key had
 *|   during the `get`.
 *| - `previous`, `created`: what an event says about the previous state of its key agrees with the change before it.
 *| - `early`: if `register` returned a TTL, the key does not expire within 90 % of that TTL, counted from the start of
 *|   the `register`.
 *| - `endless`: a key with a TTL is gone 3 × TTL + 10 s after its `register` or the last fault, whichever is later. A
 *|   final `list` tests this, as for [leases](coordination.md#leases).
 *|
 *| harrow does not check how quickly a watch reports a change, or whether a removed key had existed.
 *|
 *| The model looks for the operation that made each revision. If a watch shows a revision that no operation returned, a
 *| lease's expiry or an operation with an unknown outcome must explain it.
 *|
 *| - Revision 1 is taken to be the empty store, unless an operation may have made that revision.
 *| - An imported history may start on a store that is not empty, so revisions before its first write need no
 *|   explanation.
 *| - If an operation that removes several keys has an unknown outcome, it can explain deletions in any number of
 *|   revisions.
 *| - If a `put-all` and another operation wrote the same value, and both outcomes are unknown, harrow cannot tell which
 *|   of them made the revision. The verdict is then unknown.
 *|
 *| A `list` is checked only if all changes up to its revision are known. It can then reveal that a watch missed a
 *| change that the store made by itself, such as a lease's expiry.
 *| @alias filterable resumable bookmarkable */

void check_watch(const struct history *h, const struct check_options *o, struct check_result *out) {
    struct watches w = {.h = h, .out = out, .budget = budget_of(o), .repeated_op = NONE};
    w.memory.budget = &w.budget;
    result_start(out, "watch");
    w.recorded = o && o->unread_is_valid;
    w.streams = option_value(o, &watch_streams_option);
    w.self_compacts = option_value(o, &watch_self_compacts_option);
    w.current_lists = option_value(o, &watch_current_lists_option);
    w.plain_keys = (enum plain_keys)option_value(o, &watch_keys_option);
    if (w.plain_keys == KEYS_GUESS && !w.recorded) w.plain_keys = KEYS_PREFIX;
    find_roles(h, w.roles);
    if (!history_trusted(h, out) || !roles_cover(h, w.roles, out)) return;
    element_table_start(&w.keys, h, &w.budget);
    element_table_start(&w.pairs, h, &w.budget);
    judge(&w);
    conclude(&w);
    watches_free(&w);
}
