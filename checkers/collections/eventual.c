/* Counters that are only eventually consistent, by the rules of Maelstrom's workloads g_counter and pn_counter
 * (jepsen-io/maelstrom, src/maelstrom/workload). A read may be behind. A final read, made after everything has
 * recovered, is the sum of the acknowledged adds and of any of those whose outcome is unknown. */
#include "base/cluster/node_names.h"
#include "checkers/collections/internal.h"

struct span { /* of sums, both ends included */
    int64_t low, high;
};

struct sums { /* what a final read may return: spans in order, apart from each other */
    struct span *spans;
    size_t count;
};

struct eventual_check {
    struct key_check k;
    struct timeline t; /* the adds and final reads of the current key */
    uint64_t adds, final_reads;
};

static bool is_final_read(const struct history *h, uint32_t op) {
    return h->f[op] == OP_READ && h->status[op] == OP_OK && h->final_phase[op];
}

/* Each sum stays possible, and each with the delta: merges the spans with the same ones moved by it. */
static bool sums_maybe(struct sums *s, int64_t delta, struct budget *b) {
    uint64_t bytes = 2 * s->count * sizeof *s->spans;
    if (budget_spent_by(b, s->count < UINT32_MAX ? (uint32_t)s->count : UINT32_MAX) || !budget_claim(b, bytes))
        return false;
    struct span *merged = xmalloc(bytes);
    size_t count = 0, stay = 0, move = 0;
    while (stay < s->count || move < s->count) {
        struct span next = {0, 0};
        if (move < s->count) next = (struct span){s->spans[move].low + delta, s->spans[move].high + delta};
        if (move == s->count || (stay < s->count && s->spans[stay].low <= next.low)) {
            next = s->spans[stay++];
        } else {
            move++;
        }
        if (count && next.low <= merged[count - 1].high + 1) {
            if (next.high > merged[count - 1].high) merged[count - 1].high = next.high;
        } else {
            merged[count++] = next;
        }
    }
    budget_release(b, s->count * sizeof *s->spans);
    free(s->spans);
    s->spans = xrealloc(merged, count * sizeof *merged);
    budget_release(b, bytes - count * sizeof *merged);
    s->count = count;
    return true;
}

/* What the read may return: adds that had ended before it began are in it; of the others that began before its end,
 * each may be. */
static bool sums_for(struct sums *s, struct eventual_check *k, uint32_t read) {
    const struct history *h = k->k.h;
    const struct timeline *c = &k->t;
    struct budget *b = &k->k.budget;
    int64_t sure = 0;
    for (uint32_t i = 0; i < c->count; i++)
        if (is_add(h, c->ops[i]) && c->returned[i] < c->invoked[read]) sure += h->argument[c->ops[i]].integer;
    if (!budget_claim(b, sizeof *s->spans)) return false;
    s->spans = xmalloc(sizeof *s->spans);
    s->spans[0] = (struct span){sure, sure};
    s->count = 1;
    for (uint32_t i = 0; i < c->count; i++) {
        bool maybe = c->returned[i] >= c->invoked[read] && c->invoked[i] < c->returned[read];
        if (maybe && is_add(h, c->ops[i]) && !sums_maybe(s, h->argument[c->ops[i]].integer, b)) return false;
    }
    return true;
}

static void sums_free(struct sums *s, struct budget *b) {
    budget_release(b, s->count * sizeof *s->spans);
    free(s->spans);
    *s = (struct sums){};
}

static bool sums_have(const struct sums *s, int64_t sum) {
    for (size_t i = 0; i < s->count; i++)
        if (sum >= s->spans[i].low && sum <= s->spans[i].high) return true;
    return false;
}

#define SPANS_SHOWN_MAX 4u

static void report_sum(struct eventual_check *k, uint32_t read, const struct sums *s) {
    const struct history *h = k->k.h;
    struct buffer *line = &k->k.finding.line;
    buffer_printf(line, "the final read by client %s", client_of_op(h, read).text);
    if (h->node[read] != NODE_NONE) buffer_printf(line, " on %s", node_name(h->node[read]).text);
    buffer_printf(line, " returned %s, but the sum of the adds is ", show_value(h, h->result[read]).text);
    for (size_t i = 0; i < s->count && i < SPANS_SHOWN_MAX; i++) {
        buffer_printf(line, "%s%" PRId64, i ? " or " : "", s->spans[i].low);
        if (s->spans[i].high > s->spans[i].low) buffer_printf(line, " to %" PRId64, s->spans[i].high);
    }
    if (s->count > SPANS_SHOWN_MAX) buffer_printf(line, " or more");
}

/* Names the read and every add that it must have. */
static void find_short_read(struct eventual_check *k, const struct timeline *c, uint32_t read, const struct sums *s) {
    report_sum(k, c->ops[read], s);
    finding_op(&k->k.finding, c->ops[read]);
    for (uint32_t i = 0; i < c->count; i++)
        if (is_add(k->k.h, c->ops[i]) && c->returned[i] < c->invoked[read]) finding_op(&k->k.finding, c->ops[i]);
}

/* Reads that the same adds precede and overlap may return the same: mostly that is all of them. */
static void judge_final_reads(struct eventual_check *k, const struct timeline *c) {
    struct sums s = {};
    uint32_t sure = NONE, begun = NONE;
    for (uint32_t read = 0; read < c->count && !k->k.finding.line.size && !budget_spent_now(&k->k.budget); read++) {
        if (!is_final_read(k->k.h, c->ops[read])) continue;
        uint32_t sure_now = 0, begun_now = 0;
        for (uint32_t i = 0; i < c->count; i++) {
            if (!is_add(k->k.h, c->ops[i])) continue;
            sure_now += c->returned[i] < c->invoked[read];
            begun_now += c->invoked[i] < c->returned[read];
        }
        if (sure_now != sure || begun_now != begun) {
            sums_free(&s, &k->k.budget);
            if (!sums_for(&s, k, read)) break;
            sure = sure_now;
            begun = begun_now;
        }
        struct value v = k->k.h->result[c->ops[read]];
        if (!sums_have(&s, v.kind == VALUE_INT ? v.integer : 0)) find_short_read(k, c, read, &s);
    }
    sums_free(&s, &k->k.budget);
}

static bool are_sums(struct eventual_check *k, const uint32_t *ops, uint32_t count) {
    const struct history *h = k->k.h;
    uint64_t total = 0;
    const char *why = nullptr;
    for (uint32_t i = 0; i < count && !why; i++) {
        struct value v = h->f[ops[i]] == OP_ADD ? h->argument[ops[i]] : h->result[ops[i]];
        if (is_add(h, ops[i])) {
            if (v.kind != VALUE_INT) why = "adds a value that is not an integer";
            if (v.kind == VALUE_INT) total += v.integer < 0 ? 0 - (uint64_t)v.integer : (uint64_t)v.integer;
            if (total > SUM_MAX) why = "makes the sum too large for 62 bits";
            k->adds++;
        } else if (is_final_read(h, ops[i])) {
            if (v.kind != VALUE_INT && v.kind != VALUE_NIL) why = "is a read that did not return a number";
            k->final_reads++;
        }
        if (why) key_unfit(&k->k, ops[i], why);
    }
    return !why;
}

static void count_unread_adds(struct eventual_check *k, const struct timeline *c) {
    uint32_t last_read = NONE;
    uint64_t unread = 0;
    for (uint32_t i = 0; i < c->count; i++)
        if (is_final_read(k->k.h, c->ops[i])) last_read = c->invoked[i];
    for (uint32_t i = 0; i < c->count; i++)
        unread +=
            is_add(k->k.h, c->ops[i]) && c->returned[i] != NONE && (last_read == NONE || c->returned[i] > last_read);
    k->k.unread_count += unread;
    if (unread && last_read == NONE && !*k->k.unread.text)
        k->k.unread = show("%s: no final read shows whether the adds persisted", show_key(k->k.h, k->k.key).text);
}

static void judge_counter(struct key_check *check, const uint32_t *ops, uint32_t count) {
    struct eventual_check *k = (struct eventual_check *)check;
    uint32_t *kept = memory_take(&check->memory, count, sizeof *kept), kept_count = 0;
    if (!are_sums(k, ops, count) || !kept) return;
    for (uint32_t i = 0; i < count; i++)
        if (is_add(check->h, ops[i]) || is_final_read(check->h, ops[i])) kept[kept_count++] = ops[i];
    if (!timeline_make(&k->t, check->h, kept, kept_count, &check->memory)) return;
    judge_final_reads(k, &k->t);
    count_unread_adds(k, &k->t);
}

/* Only the author of a file can mark reads. In a run, the workload does that. */
static void explain_missing_final_reads(const struct history *h, const struct check_options *o,
                                        struct check_result *out) {
    uint32_t tried = 0;
    for (uint32_t op = 0; op < h->count; op++) tried += h->f[op] == OP_READ && h->final_phase[op];
    bool is_from_file = o && o->guess_time_unit;
    if (tried)
        result_caveat(out, "%u final read%s did not succeed", tried, plural(tried));
    else if (is_from_file)
        result_caveat(out, "mark a read with \"final\": true, or :final? true in EDN");
}

static void report_counters(struct eventual_check *k, const struct check_options *o, struct check_result *out) {
    const struct history *h = k->k.h;
    uint64_t reads = 0;
    for (uint32_t op = 0; op < h->count; op++) reads += is_ok_read(h, op);
    result_left_out(out, reads - k->final_reads, "reads", "not final, and so allowed to be stale");
    if (k->final_reads == 0) explain_missing_final_reads(h, o, out);
    result_left_out_quietly(out, k->k.unread_count, "adds", "no final read began after them");
    result_set_read(out, JUDGED(k->final_reads, "final reads"), o, k->final_reads ? k->k.unread.text : "",
                    "%" PRIu64 " add%s, %" PRIu64 " final read%s", k->adds, plural(k->adds), k->final_reads,
                    plural(k->final_reads));
}

static void judge_counters(const void *name, const struct history *h, const struct check_options *o,
                           struct check_result *out) {
    struct eventual_check k = {.adds = 0};
    if (key_check_start(&k.k, name, "add read", h, o, out) && key_check_all(&k.k, judge_counter, out))
        report_counters(&k, o, out);
}

/*| @term g-counter [checks/eventual-models]
 *| Each final read returns the sum of all acknowledged adds, plus any of the adds with an unknown outcome. The
 *| operations are add and read. Unlike in Maelstrom, a counter without final reads is unknown.
 *|
 *| If a file has final reads for only some of its counters, harrow checks those and skips the rest. */

/*| @term pn-counter [checks/eventual-models]
 *| Like `g-counter`, for a counter that can also decrease. */

void check_eventual_counter(const char *name, const struct history *h, const struct check_options *o,
                            struct check_result *out) {
    const struct evidence e = {.check = judge_counters, .what = name, .words = KEEP_ALL};
    check_with_evidence(h, &e, o, out);
}
