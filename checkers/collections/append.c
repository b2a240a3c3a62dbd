/* Lists of unique elements under append and read, without a search. The longest read of a key gives the order of its
 * elements; every other read is placed behind the last element that it holds. That sequence is the only candidate for a
 * linearization, and it is one exactly if nothing in it ended before something ahead of it began (Herlihy and Wing
 * 1990; the idea of recovering the order from reads is Elle's: Kingsbury and Alvaro 2020). One pass
 * tells.
 *
 * Example: the longest read is (a b). Every other read must be a prefix of it, so the order is append a, the reads of
 * (a), append b, the reads of (a b). A read of (a) that began after append b had ended contradicts real time. */
#include "checkers/collections/internal.h"

enum anomaly_kind { /* the worst first: the first of the worst kind is what the one-line detail tells */
                    APPEND_LOST,
                    APPEND_TWICE,
                    APPEND_FAILED,
                    APPEND_NEVER,
                    READ_NOT_A_LIST,
                    READ_DIVERGES,
                    APPEND_DISORDER,
                    READ_STALE,
                    READ_FUTURE,
                    ANOMALY_KINDS,
};
static const struct rule_text kinds[ANOMALY_KINDS] = {
    [APPEND_LOST] = {"lost", CAUSE_LOST_APPEND},
    [APPEND_TWICE] = {"duplicate", CAUSE_DUPLICATE_APPEND},
    [APPEND_FAILED] = {"failed but there", CAUSE_FAILED_APPEND},
    [APPEND_NEVER] = {"never appended", CAUSE_UNAPPENDED_ELEMENT},
    [READ_NOT_A_LIST] = {"not a list", CAUSE_NOT_A_LIST},
    [READ_DIVERGES] = {"diverging", CAUSE_DIVERGENT_READS},
    [APPEND_DISORDER] = {"out of order", CAUSE_REORDERED_APPENDS},
    [READ_STALE] = {"stale", CAUSE_STALE_READ},
    [READ_FUTURE] = {"from the future", CAUSE_FUTURE_ELEMENT},
};

struct anomaly {
    enum anomaly_kind kind;
    uint32_t op, other; /* operations of the history; `other` may be NONE */
    struct value element;
    uint32_t longest; /* the longest read of the key, or NONE */
};
#define ANOMALIES_MAX 12 /* told in full; the others are counted */

struct append_check {
    struct key_check k;
    struct check_result *out;
    struct values values;
    struct anomaly anomalies[ANOMALIES_MAX];
    uint32_t anomalies_count, longest;
    uint64_t counts[ANOMALY_KINDS], appends, reads;
};

/* One key. */
struct lists {
    const uint32_t *ops;
    uint32_t count;
    uint32_t *invoked, *returned;     /* positions of events, by index into ops */
    uint32_t *appender;               /* by value id: index of the append that did not fail */
    uint32_t *failed;                 /* by value id: index of an append that failed */
    uint32_t ids;                     /* value ids that the two cover: all that were ever appended */
    uint32_t longest;                 /* index of the longest read; NONE */
    uint32_t *first_read, *next_read; /* the prefixes of the longest read: the first by length, the next by index */
    struct memory memory;             /* claimed before */
};

static void note(struct append_check *a, enum anomaly_kind kind, uint32_t op, uint32_t other, struct value element) {
    a->counts[kind]++;
    struct anomaly new = {kind, op, other, element, a->longest};
    if (a->anomalies_count < ANOMALIES_MAX) {
        a->anomalies[a->anomalies_count++] = new;
        return;
    }
    /* A worse kind replaces the mildest, so that the detail can always tell the worst. */
    struct anomaly *mildest = &a->anomalies[0];
    for (uint32_t i = 1; i < a->anomalies_count; i++)
        if (a->anomalies[i].kind >= mildest->kind) mildest = &a->anomalies[i];
    if (kind < mildest->kind) *mildest = new;
}

/* Is this key a list, and only that? Keys of other kinds are left to other checks. */
static bool is_list(struct append_check *a, const struct lists *l) {
    uint32_t appends = 0, others = 0, lists_read = 0;
    for (uint32_t i = 0; i < l->count; i++) {
        uint32_t op = l->ops[i];
        appends += a->k.h->f[op] == OP_APPEND;
        others += a->k.h->f[op] != OP_APPEND && a->k.h->f[op] != OP_READ;
        lists_read += is_ok_read(a->k.h, op) && list_size(a->k.h->result[op]) > 0;
    }
    if (appends && others)
        key_unknown(&a->k, "this check supports only append and read, but the history has other operations");
    return others == 0 && (appends || lists_read);
}

static bool index_appends(struct append_check *a, struct lists *l) {
    const struct history *h = a->k.h;
    uint32_t *id_of = memory_take(&l->memory, l->count, sizeof *id_of);
    values_clear(&a->values);
    for (uint32_t i = 0; i < l->count; i++)
        if (h->f[l->ops[i]] == OP_APPEND) id_of[i] = values_intern(&a->values, h, h->argument[l->ops[i]]);
    l->ids = a->values.count;
    l->appender = memory_nones(&l->memory, l->ids, sizeof *l->appender);
    l->failed = memory_nones(&l->memory, l->ids, sizeof *l->failed);
    bool unique = true;
    for (uint32_t i = 0; i < l->count; i++) {
        if (h->f[l->ops[i]] != OP_APPEND) continue;
        a->appends++;
        uint32_t *slot = h->status[l->ops[i]] == OP_FAIL ? l->failed : l->appender;
        if (slot == l->appender && slot[id_of[i]] != NONE) unique = false;
        slot[id_of[i]] = i;
    }
    if (!unique) key_unknown(&a->k, "the workload appended an element twice; this check needs unique elements");
    return unique;
}

static void find_longest(struct append_check *a, struct lists *l) {
    const struct history *h = a->k.h;
    l->longest = a->longest = NONE;
    uint32_t size = 0;
    for (uint32_t i = 0; i < l->count; i++) {
        uint32_t op = l->ops[i];
        if (!is_ok_read(h, op)) continue;
        a->reads++;
        if (h->result[op].kind != VALUE_LIST && h->result[op].kind != VALUE_NIL) {
            note(a, READ_NOT_A_LIST, op, NONE, h->result[op]);
        } else if (l->longest == NONE || list_size(h->result[op]) > size) {
            l->longest = i;
            a->longest = op;
            size = list_size(h->result[op]);
        }
    }
}

/* Lists the reads that are prefixes of the longest by their length; the others diverge. */
static void sort_reads(struct append_check *a, struct lists *l) {
    const struct history *h = a->k.h;
    struct value all = h->result[l->ops[l->longest]];
    uint32_t *last = memory_take(&l->memory, list_size(all), sizeof *last);
    l->first_read = memory_nones(&l->memory, list_size(all), sizeof *l->first_read);
    l->next_read = memory_nones(&l->memory, l->count, sizeof *l->next_read);
    for (uint32_t i = 0, same = 0; i < l->count && !budget_spent_by(&a->k.budget, same + 8); i++) {
        struct value read = h->result[l->ops[i]];
        if (!is_ok_read(h, l->ops[i]) || value_is_scalar(read)) continue;
        same = list_size(read) ? history_list_common(h, read, all) : 0;
        if (same < list_size(read)) {
            note(a, READ_DIVERGES, l->ops[i], l->ops[l->longest], h->pool[read.first + same]);
        } else {
            *(l->first_read[same] == NONE ? &l->first_read[same] : &l->next_read[last[same]]) = i;
            last[same] = i;
        }
    }
}

/* Of what stands in the sequence so far: the append and the read that began last. */
struct front {
    uint32_t latest_append, latest_read; /* indexes; NONE */
};

static bool began_after_end(const struct lists *l, uint32_t x, uint32_t y) {
    return x != NONE && l->returned[y] != NONE && l->invoked[x] > l->returned[y];
}

static void judge_append(struct append_check *a, const struct lists *l, struct front *front, uint32_t y) {
    struct value element = a->k.h->argument[l->ops[y]];
    if (began_after_end(l, front->latest_read, y)) {
        note(a, READ_STALE, l->ops[front->latest_read], l->ops[y], element);
    } else if (began_after_end(l, front->latest_append, y)) {
        note(a, APPEND_DISORDER, l->ops[front->latest_append], l->ops[y], element);
    }
    if (front->latest_append == NONE || l->invoked[y] > l->invoked[front->latest_append]) front->latest_append = y;
}

static void judge_read(struct append_check *a, const struct lists *l, struct front *front, uint32_t y) {
    if (began_after_end(l, front->latest_read, y)) {
        note(a, READ_STALE, l->ops[front->latest_read], l->ops[y], VALUE_OF_NIL);
    } else if (began_after_end(l, front->latest_append, y)) {
        note(a, READ_FUTURE, l->ops[y], l->ops[front->latest_append], a->k.h->argument[l->ops[front->latest_append]]);
    }
    if (front->latest_read == NONE || l->invoked[y] > l->invoked[front->latest_read]) front->latest_read = y;
}

/* Looks up an element of the longest read: the append that put it there, or NONE and an anomaly. */
static uint32_t appender_of(struct append_check *a, const struct lists *l, struct value element, uint8_t *seen) {
    uint32_t read = l->ops[l->longest], id = values_intern(&a->values, a->k.h, element);
    if (id >= l->ids || (l->appender[id] == NONE && l->failed[id] == NONE)) {
        note(a, APPEND_NEVER, read, NONE, element);
        return NONE;
    }
    if (l->appender[id] == NONE) {
        note(a, APPEND_FAILED, read, l->ops[l->failed[id]], element);
        return NONE;
    }
    uint32_t append = l->appender[id];
    if (seen[append]) {
        note(a, APPEND_TWICE, read, l->ops[append], element);
        return NONE;
    }
    seen[append] = 1;
    return append;
}

static void judge_unseen(struct append_check *a, const struct lists *l, const struct front *front,
                         const uint8_t *seen) {
    uint64_t unread = 0;
    for (uint32_t y = 0; y < l->count; y++) {
        uint32_t op = l->ops[y];
        if (a->k.h->f[op] != OP_APPEND || a->k.h->status[op] != OP_OK || seen[y]) continue;
        if (began_after_end(l, front->latest_read, y)) {
            note(a, APPEND_LOST, op, l->ops[front->latest_read], a->k.h->argument[op]);
        } else if (began_after_end(l, front->latest_append, y)) {
            note(a, APPEND_LOST, op, l->ops[front->latest_append], a->k.h->argument[op]);
        } else {
            unread++;
        }
    }
    key_unread(&a->k, unread, "appends");
}

static void judge_key(struct append_check *a, struct lists *l) {
    struct front front = {NONE, NONE};
    uint8_t *seen = memory_zeros(&l->memory, l->count, 1);
    find_longest(a, l);
    if (l->longest != NONE) {
        sort_reads(a, l);
        struct value all = a->k.h->result[l->ops[l->longest]];
        for (uint32_t length = 0; length <= list_size(all); length++) {
            uint32_t append = NONE;
            if (length) append = appender_of(a, l, a->k.h->pool[all.first + length - 1], seen);
            if (append != NONE) judge_append(a, l, &front, append);
            for (uint32_t i = l->first_read[length]; i != NONE; i = l->next_read[i]) judge_read(a, l, &front, i);
        }
    }
    if (a->k.budget.state == BUDGET_LEFT) judge_unseen(a, l, &front, seen);
}

static void print_anomaly(const struct append_check *a, const struct anomaly *n, struct buffer *out) {
    const struct history *h = a->k.h;
    const struct client_label own = client_of_op(h, n->op), second = n->other == NONE ? own : client_of_op(h, n->other);
    const char *client = own.text, *other = second.text;
    const struct phrase element = show_value(h, n->element);
    const char *text = element.text;
    buffer_printf(out, "%s: ", show_key(h, h->key[n->op]).text);
    switch (n->kind) {
    case APPEND_LOST:
        buffer_printf(out,
                      "append %s by client %s was acknowledged, but is missing %s client %s that began %s afterwards",
                      text, client, h->f[n->other] == OP_READ ? "from a read by" : "before an append by", other,
                      show_gap(h, n->op, n->other).text);
        break;
    case APPEND_TWICE: buffer_printf(out, "read by client %s returned %s twice", client, text); break;
    case APPEND_FAILED:
        buffer_printf(out, "read by client %s returned %s, whose append by client %s failed", client, text, other);
        break;
    case APPEND_NEVER: buffer_printf(out, "read by client %s returned %s, which nobody appended", client, text); break;
    case READ_NOT_A_LIST: buffer_printf(out, "read by client %s returned %s, not a list", client, text); break;
    case READ_DIVERGES:
        buffer_printf(out, "read by client %s returned %s where the longest read, by client %s, has another element",
                      client, text, other);
        break;
    case APPEND_DISORDER:
        buffer_printf(out,
                      "append %s by client %s was acknowledged %s before an append by client %s began, but comes "
                      "after it in the list",
                      text, other, show_gap(h, n->other, n->op).text, client);
        break;
    case READ_STALE:
        buffer_printf(out, "read by client %s lacks ", client);
        if (h->f[n->other] == OP_READ) {
            buffer_printf(out, "elements that a read by client %s had returned ", other);
        } else {
            buffer_printf(out, "%s, whose append by client %s was acknowledged ", text, other);
        }
        buffer_printf(out, "%s before it began", show_gap(h, n->other, n->op).text);
        break;
    case READ_FUTURE:
        buffer_printf(out, "read by client %s returned %s, whose append by client %s began only %s afterwards", client,
                      text, other, show_gap(h, n->op, n->other).text);
        break;
    case ANOMALY_KINDS: break;
    }
}

static void report_anomalies(const struct append_check *a, bool verdict_only) {
    const struct anomaly *worst = &a->anomalies[0];
    struct buffer line = {}, text = {};
    for (uint32_t i = 0; i < a->anomalies_count; i++) {
        const struct anomaly *n = &a->anomalies[i];
        if (n->kind < worst->kind) worst = n;
        if (verdict_only) continue;
        print_anomaly(a, n, &text);
        buffer_printf(&text, "\n");
    }
    print_anomaly(a, worst, &line);
    const char *before = " (in all: ";
    for (uint32_t kind = 0; kind < ANOMALY_KINDS; kind++) {
        if (a->counts[kind] == 0) continue;
        a->out->violations |= 1u << kind;
        buffer_printf(&line, "%s%llu %s", before, (unsigned long long)a->counts[kind], kinds[kind].name);
        before = ", ";
    }
    buffer_printf(&line, ")");
    result_set(a->out, VERDICT_INVALID, "%s", buffer_text(&line));
    result_cause(a->out, kinds[__builtin_ctz(a->out->violations)].cause, "");
    buffer_free(&line);
    if (verdict_only) return;
    /* Only the operations that the reason is about. The longest read shows where an append stands in the list.
     * A stale or future read is wrong without it. */
    bool by_time = worst->kind == READ_STALE || worst->kind == READ_FUTURE;
    bool by_order = !by_time && worst->other != NONE && a->k.h->f[worst->other] == OP_APPEND;
    result_ops(a->out, (uint32_t[]){worst->op, worst->other, by_order ? worst->longest : NONE}, 3);
    buffer_printf(&text, "\n");
    check_print_ops(a->k.h, a->out->ops, a->out->ops_count, &text);
    result_explain(a->out, &text);
}

/* Positions, the order that they are made from, the reads twice, and what was seen. */
#define BYTES_PER_OP (uint64_t)(8 * sizeof(uint32_t) + 1)
#define BYTES_PER_VALUE (uint64_t)(4 * sizeof(uint32_t)) /* beside the table of values: who appended, reads by length */

/* What a key takes at most; false if the budget is spent. */
static bool claim_key(struct append_check *a, const struct lists *l) {
    const struct history *h = a->k.h;
    uint64_t appended = 0, longest = 0;
    for (uint32_t i = 0; i < l->count; i++) {
        uint32_t op = l->ops[i];
        uint64_t values = values_in(h, h->f[op] == OP_APPEND ? h->argument[op] : h->result[op]);
        if (h->f[op] == OP_APPEND) appended += values;
        if (h->f[op] == OP_READ && values > longest) longest = values;
        if (budget_spent_by(&a->k.budget, (uint32_t)values)) return false;
    }
    uint64_t bytes = l->count * BYTES_PER_OP + (appended + longest) * BYTES_PER_VALUE;
    return budget_claim(&a->k.budget, bytes + values_bytes_with(&a->values, appended + longest));
}

static void check_key(struct key_check *check, const uint32_t *ops, uint32_t count) {
    struct append_check *a = (struct append_check *)check;
    struct lists l = {.ops = ops, .count = count};
    if (!is_list(a, &l) || !claim_key(a, &l)) return;
    l.invoked = memory_take(&l.memory, count, sizeof *l.invoked);
    l.returned = memory_take(&l.memory, count, sizeof *l.returned);
    order_events(check->h, ops, count, l.invoked, l.returned);
    if (index_appends(a, &l)) judge_key(a, &l);
    memory_free(&l.memory);
}

static void judge(const void *what, const struct history *h, const struct check_options *o, struct check_result *out) {
    struct append_check a = {.out = out};
    if (!key_check_start(&a.k, "append", nullptr, h, o, out)) return;
    bool known = key_check_all(&a.k, check_key, out);
    if (a.anomalies_count) {
        report_anomalies(&a, o && o->verdict_only);
    } else if (known) {
        result_left_out_quietly(out, a.k.unread_count, "appends", NEVER_READ);
        result_set_read(out, JUDGED(a.appends ? a.reads : 0, a.appends ? "successful reads" : "appends"), o,
                        a.k.unread.text, "%llu append%s, %llu read%s, %u key%s", (unsigned long long)a.appends,
                        plural(a.appends), (unsigned long long)a.reads, plural(a.reads), a.k.keys, plural(a.k.keys));
    }
    values_free(&a.values);
}

/*| @term append [checks/list-and-counter-models]
 *| An exact check of linearizability, provided that the elements of a list are all different. */

void check_append(const struct history *h, const struct check_options *o, struct check_result *out) {
    const struct evidence e = {.check = judge, .object = "list", .words = KEEP_ALL};
    check_with_evidence(h, &e, o, out);
}
