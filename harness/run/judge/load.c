/* The load check: whether the workload has tested enough. Checkers skip failed operations, so a run in which every
 * append failed would otherwise look as if appends work. */
#include "harness/run/judge/judge.h"

#include "history/failures.h"
#include "history/figures/figures.h"
#include "history/lists.h"

/* One or two requests can be lost with their connection. After this many, the system may refuse their kind. */
#define ATTEMPTS_TO_DOUBT 3u

struct load_counts {
    uint32_t all, ok;
    uint32_t tried[OP_CUSTOM + 256]; /* by function */
    bool served[OP_CUSTOM + 256];
    bool made_up[OP_CUSTOM + 256];           /* a last call was served after the main phase */
    uint32_t undecodable, first_undecodable; /* only these include the extra reads */
};

static bool makes_up(const struct facts *f, uint32_t op) {
    return f->history->extra[op] && f->history->invoke_ns[op] >= f->end_ns && history_answered(f->history, op);
}

static void count_operations(const struct facts *f, struct load_counts *c) {
    const struct history *h = f->history;
    for (uint32_t op = 0; op < h->count; op++) {
        if (h->error_kind[op] == ERROR_UNDECODABLE && c->undecodable++ == 0) c->first_undecodable = op;
        c->made_up[h->f[op]] |= makes_up(f, op);
        if (h->extra[op]) continue;
        c->all++;
        c->ok += h->status[op] == OP_OK;
        c->tried[h->f[op]]++;
        if (!c->served[h->f[op]]) c->served[h->f[op]] = history_answered(h, op);
    }
}

/* Such an answer may hide a wrong value, so other seeds cannot make up for it. */
static struct check_result report_undecodable(const struct history *h, const struct load_counts *c) {
    uint32_t op = c->first_undecodable;
    struct check_result out = check_result_new(
        "load", VERDICT_UNKNOWN,
        "%u answer%s could not be decoded, so the system may have returned damaged values; the first was to a %s at "
        "%.1f s: %s",
        c->undecodable, plural(c->undecodable), history_function_name(h, h->f[op]), ns_to_seconds(h->complete_ns[op]),
        history_text(h, h->error[op]));
    out.reason = "an answer could not be decoded";
    if (h->node[op] != NODE_NONE) out.nodes = 1u << h->node[op];
    result_period(&out, h->invoke_ns[op], h->complete_ns[op]);
    return out;
}

static bool is_of_kind(const struct history *h, uint32_t op, const struct sent_kind *k) {
    const char *name = history_text(h, k->name);
    if (k->first_txn == UINT32_MAX) return strcmp(history_function_name(h, h->f[op]), name) == 0;
    for (uint32_t i = 0; h->f[op] == OP_TXN && i < list_size(h->argument[op]); i++)
        if (strcmp(step_name(h, h->pool[h->argument[op].first + i]), name) == 0) return true;
    return false;
}

static bool is_served(const struct load_counts *c, uint16_t function) {
    return c->served[function] || c->made_up[function];
}

static bool step_is_served(const struct facts *f, const struct sent_kind *k) {
    for (uint32_t op = 0; !k->served && op < f->history->count; op++)
        if (makes_up(f, op) && is_of_kind(f->history, op, k)) return true;
    return k->served;
}

static bool some_kind_keeps_failing(const struct facts *f, const struct load_counts *c) {
    const struct history *h = f->history;
    for (uint16_t function = 0; function < OP_CUSTOM + h->custom_count; function++)
        if (c->tried[function] >= ATTEMPTS_TO_DOUBT && !is_served(c, function)) return true;
    for (size_t i = 0; i < f->load.kinds_count; i++) {
        const struct sent_kind *k = &f->load.kinds[i];
        if (k->served || (k->guess == NO_STRING && (k->first_txn == UINT32_MAX || step_is_served(f, k)))) continue;
        uint32_t attempts = 0;
        for (uint32_t op = 0; op < h->count; op++) attempts += !h->extra[op] && is_of_kind(h, op, k);
        if (attempts >= ATTEMPTS_TO_DOUBT) return true;
    }
    return false;
}

/* Describes each kind of operation or transaction step that was never served. */
static void describe_unserved(const struct facts *f, const struct load_counts *c, struct buffer *text) {
    const struct history *h = f->history;
    for (uint16_t function = 0; function < OP_CUSTOM + h->custom_count; function++) {
        if (c->tried[function] == 0 || is_served(c, function)) continue;
        struct failures why;
        failures_find(h, function, &why);
        buffer_printf(text, "%sno %s operation succeeded in %u attempt%s: %s (%u)", text->size ? "; " : "",
                      history_function_name(h, function), c->tried[function], plural(c->tried[function]),
                      why.items[0].reason, why.items[0].count);
        failures_free(&why);
    }

    for (size_t i = 0; i < f->load.kinds_count && is_served(c, OP_TXN); i++) {
        const struct sent_kind *k = &f->load.kinds[i];
        if (k->guess == NO_STRING && k->first_txn < h->count && !step_is_served(f, k))
            buffer_printf(text, "%sno transaction with the step %s succeeded: %s", text->size ? "; " : "",
                          history_text(h, k->name), history_text(h, h->error[k->first_txn]));
    }

    for (size_t i = 0; i < f->load.kinds_count && !text->size; i++) {
        const struct sent_kind *k = &f->load.kinds[i];
        if (!k->served && k->guess != NO_STRING)
            buffer_printf(text,
                          "no %s succeeded, and \"%s\" may be a refusal; if it means that a comparison did not "
                          "match, return exactly \"mismatch\"",
                          history_text(h, k->name), history_text(h, k->guess));
    }
}

static void note_made_up(const struct history *h, const struct load_counts *c, struct check_result *out) {
    for (uint16_t function = 0; function < OP_CUSTOM + h->custom_count; function++)
        if (c->tried[function] && !c->served[function])
            result_caveat(out, "`%s` was served only after the faults, in a last call",
                          history_function_name(h, function));
}

static void note_overload(const struct facts *f, struct check_result *out) {
    if (f->load.busy_ns && f->load.elapsed_ns)
        detail_append(out, "; %s had the busiest CPU, at %.0f %%", node_name(f->load.busiest_node).text,
                      100.0 * (double)f->load.busy_ns / (double)f->load.elapsed_ns);
    uint64_t unsent = latency_unsent(f->history, f->end_ns);
    if (unsent) detail_append(out, "; the clients were too busy to start %lu more", unsent);
    out->weakened |= unsent > 0;
}

/* An unknown node may be any node. */
static uint32_t possible_nodes(uint8_t node) {
    return node == NODE_NONE ? UINT32_MAX : 1u << node;
}

static void note_idle_nodes(const struct facts *f, struct check_result *out) {
    uint32_t idle = f->load.client_nodes;
    for (size_t i = 0; i < f->service.requests_count && idle; i++) {
        const struct request *request = &f->service.requests[i];
        idle &= ~(possible_nodes(request->first_node) | possible_nodes(request->last_node));
    }
    for (uint32_t rest = idle; rest; rest &= rest - 1)
        detail_append(out, "%s %s", rest == idle ? "; no load went to" : ",",
                      node_name((uint32_t)__builtin_ctz(rest)).text);
    out->nodes = idle;
    out->weakened |= idle != 0;
}

static struct check_result report_too_few(const struct facts *f, const struct load_counts *c) {
    struct check_result out =
        c->ok == c->all
            ? check_result_new("load", VERDICT_UNKNOWN,
                               "the history has %u operation%s; a meaningful result needs at least %u", c->ok,
                               plural(c->ok), f->load.min_ops)
            : check_result_new("load", VERDICT_UNKNOWN,
                               "only %u of %u operation%s succeeded; at least %u are needed for a meaningful result",
                               c->ok, c->all, plural(c->all), f->load.min_ops);
    out.reason = "too few operations succeeded";
    note_overload(f, &out);
    if (2 * lateness_between(&f->late, 0, f->end_ns) > f->end_ns)
        detail_append(&out, "; %s most of the time", f->late.cause);
    if (f->load.pinned_to_node)
        detail_append(&out, "; pinned clients do not follow the leader, so raise the rate or --time");
    else if (2 * c->ok > c->all)
        detail_append(&out, "; raise the rate or --time, or lower min_ops");
    return out;
}

/*| @term load [checks/automatic-checks]
 *| Checks that [enough operations succeeded](checks.md#whether-the-run-tested-anything) for the run to prove
 *| something. It is never invalid.
 *|
 *| The check requires both of the following, and is not exercised otherwise:
 *|
 *| - The workload sent at least one operation, and at least `min_ops` operations succeeded.
 *| - Each kind of operation that the workload sent was served at least once. Each kind of step in a `txn` also
 *|   counts as a kind of operation.
 *|
 *| So a run in which all reads succeed and all writes are refused is unknown. An extra read or a
 *| [last call](checks.md#outages) counts only for the second condition, and only after the main phase.
 *|
 *| The check is undecided if three or more operations of one kind were sent and none was served. It is also
 *| undecided if any answer [could not be decoded](target-file.md#the-four-outcomes).
 *|
 *| A valid result names the nodes at which no request began or ended. It also says so if no check looked at the
 *| values. */

/* The texts of `reason` are keys of `unknown_reasons` in the JSON of a hunt. */
struct check_result load_check(const struct facts *f) {
    if (f->tests.is_workload) return NOTHING_TO_REPORT; /* `tests` counts the commands that passed */
    struct load_counts c = {};
    struct buffer unserved = {};
    struct check_result out;
    count_operations(f, &c);
    describe_unserved(f, &c, &unserved);

    if (c.undecodable) {
        out = report_undecodable(f->history, &c);
    } else if (c.all == 0) {
        out = check_result_new("load", VERDICT_UNKNOWN, "the workload generated no operations");
        out.reason = "there were no operations";
    } else if (unserved.size) {
        out = check_result_new("load", VERDICT_UNKNOWN, "%s", (const char *)unserved.data);
        out.reason = "one kind of operation was never answered";
    } else if (c.ok < f->load.min_ops) {
        out = report_too_few(f, &c);
    } else {
        out = check_result_valid("load", JUDGED(c.all, "operations"), "%u of %u operation%s succeeded", c.ok, c.all,
                                 plural(c.all));
        note_overload(f, &out);
        note_idle_nodes(f, &out);
        note_made_up(f->history, &c, &out);
        if (!f->load.checks_values)
            result_note(&out, NOTE_UNCHECKED_VALUES,
                        "no check looked at the values; add one such as linearizable() to `checks`");
    }

    if (out.verdict != VERDICT_VALID) result_judged(&out, c.all, "operations");
    out.not_exercised = out.verdict == VERDICT_UNKNOWN && !c.undecodable && !some_kind_keeps_failing(f, &c);
    assert(out.verdict != VERDICT_INVALID);
    buffer_free(&unserved);
    return out;
}
