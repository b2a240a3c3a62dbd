/* The watch workload of Jepsen's etcd test: each process watches one key from its first revision, in several
 * operations. All processes must see the same values in the same order, and as many of them up to one revision. */
#include "checkers/key_check.h"
#include "checkers/streams/streams.h"

enum { WRITE = 1 };

struct seen { /* a place in the sequence of values, and the watch that showed it first */
    struct value value;
    uint32_t op;
};

struct watchers {
    struct key_check k;
    struct seen *values;
    uint32_t values_count, values_capacity;
    uint32_t *count_after;                /* by watch: the values that its process has seen in all */
    struct map64 by_process, by_revision; /* the last watch of a process; the first watch that reached a revision */
    uint64_t process_bytes, revision_bytes;
};

static struct buffer *violate(struct watchers *w, uint32_t op, uint32_t other) {
    struct buffer *line = finding_start(&w->k.finding, 1, CAUSE_DIVERGENT_WATCHERS, OPS(op, other));
    buffer_printf(line, "client %s ", client_of_op(w->k.h, op).text);
    return line;
}

static bool judge_values(struct watchers *w, uint32_t op, struct value log, uint32_t place) {
    const struct history *h = w->k.h;
    for (uint32_t i = 0; i < log.size && !budget_spent(&w->k.budget); i++, place++) {
        struct value value = h->pool[log.first + i];
        if (!BUDGET_ROOM(&w->k.budget, w->values, w->values_count, w->values_capacity)) return false;
        if (place == w->values_count) w->values[w->values_count++] = (struct seen){value, op};
        if (history_value_equal(h, value, w->values[place].value)) continue;
        struct buffer *line = violate(w, op, w->values[place].op);
        buffer_printf(line, "saw %s as change %u of the key, but client %s saw %s", show_value(h, value).text,
                      place + 1, client_of_op(h, w->values[place].op).text, show_value(h, w->values[place].value).text);
        return false;
    }
    return true;
}

static void judge_watch(struct watchers *w, uint32_t op) {
    const struct history *h = w->k.h;
    struct value log = history_field(h, h->result[op], "log");
    int64_t revision;
    bool fresh;
    if (log.kind != VALUE_LIST || !history_integer(h, history_field(h, h->result[op], "revision"), &revision)) {
        key_unfit(&w->k, op, "did not return a map with a revision and a log");
        return;
    }
    uint64_t *last = map_put(&w->by_process, h->process[op], &fresh, &w->k.budget, &w->process_bytes);
    if (!last) return;
    uint32_t place = fresh ? 0 : w->count_after[*last];
    *last = op;
    w->count_after[op] = place + log.size;
    if (!judge_values(w, op, log, place)) return;
    uint64_t *first = map_put(&w->by_revision, (uint64_t)revision, &fresh, &w->k.budget, &w->revision_bytes);
    if (first && fresh) *first = op;
    if (!first || w->count_after[*first] == w->count_after[op]) return;
    buffer_printf(violate(w, op, (uint32_t)*first), "saw %u change%s up to revision %" PRId64 ", but client %s saw %u",
                  w->count_after[op], plural(w->count_after[op]), revision, client_of_op(h, (uint32_t)*first).text,
                  w->count_after[*first]);
}

static void judge(struct watchers *w) {
    struct key_check *k = &w->k;
    const struct history *h = k->h;
    w->count_after = memory_take(&k->memory, h->count, sizeof *w->count_after);
    if (!w->count_after) return;
    for (uint32_t op = 0; op < h->count && !k->unknown.size && key_continues(k); op++) {
        if (k->roles[h->f[op]] == WRITE) continue;
        if (h->error_kind[op] == ERROR_OLD_EVENT)
            buffer_printf(violate(w, op, NONE), "got an event that was not newer than the one before");
        else if (h->status[op] == OP_OK)
            judge_watch(w, op);
    }
}

/* Returns a process that has not seen all values, or NONE. */
static uint32_t find_behind(const struct watchers *w) {
    const struct history *h = w->k.h;
    for (uint32_t op = 0; op < h->count; op++) {
        const uint64_t *last = map64_get(&w->by_process, h->process[op]);
        if (last && w->count_after[*last] < w->values_count) return h->process[op];
    }
    return NONE;
}

/*| @term watchers [checks/coordination-models]
 *| Checks the `watch` workload of Jepsen's etcd test, in which several processes watch one key. The operations `watch`
 *| and `final-watch` return results such as `{:revision 4, :log [0 1 2]}`. All processes must see the same values in
 *| the same order. Processes that reached the same revision must have seen the same number of values. The error
 *| `:nonmonotonic-watch`, by which a client reports an event out of order, is also a violation.
 *|
 *| If one process has seen fewer values than the others when the history ends, the verdict is unknown. Like Jepsen,
 *| harrow compares the watchers only with each other, and not with what was written. */

void check_watchers(const struct history *h, const struct check_options *o, struct check_result *out) {
    struct watchers w = {.values = nullptr};
    if (!key_check_start(&w.k, "watchers", "write watch final-watch", h, o, out)) return;
    judge(&w);
    uint32_t behind = w.k.budget.state == BUDGET_LEFT ? find_behind(&w) : NONE, count = (uint32_t)w.by_process.count;
    bool valid = key_check_end(&w.k, out);
    struct judged changes = {count < 2 ? 0 : w.values_count, "changes with two watchers"};
    if (valid) result_judged(out, changes.count, changes.what);
    if (valid && behind != NONE)
        result_set(out, VERDICT_UNKNOWN, "the watchers agree, but client %s did not catch up with the others",
                   client_name(h, behind).text);
    else if (valid)
        result_set_valid(out, changes, "%u watcher%s saw the same %u change%s", count, plural(count), w.values_count,
                         plural(w.values_count));
    map64_free(&w.by_process);
    map64_free(&w.by_revision);
    free(w.values);
}
