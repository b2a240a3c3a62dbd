/* Counters, sets and broadcasts that are only eventually consistent, by the names and rules of Maelstrom's workloads
 * (jepsen-io/maelstrom, src/maelstrom/workload: g_counter, pn_counter, g_set, broadcast). A read may be behind; a final
 * one, made after everything has recovered, must have all that was acknowledged before it began.
 *
 * Counters: a final read is the sum of the acknowledged adds and of any of those whose outcome is unknown; no other
 * read matters. Sets: set-full, and beyond that each final read by itself: set-full forgives one that lacks an element
 * if a read that began later has it. */
#include "checkers/collections/set_internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct span { /* of sums, both ends included */
    int64_t low, high;
};

struct sums { /* what a final read may return: spans in order, apart from each other */
    struct span *spans;
    size_t count;
};

struct eventual_counter { /* one key */
    const struct history *h;
    const uint32_t *ops;
    uint32_t *invoked, *returned; /* positions, by index into ops */
    uint32_t count;
};

struct eventual_check {
    struct key_check k;
    uint64_t adds, final_reads, unread_count;
    struct buffer unread;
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
static bool sums_for(struct sums *s, const struct eventual_counter *c, uint32_t read, struct budget *b) {
    int64_t sure = 0;
    for (uint32_t i = 0; i < c->count; i++)
        if (is_add(c->h, c->ops[i]) && c->returned[i] < c->invoked[read]) sure += c->h->argument[c->ops[i]].integer;
    if (!budget_claim(b, sizeof *s->spans)) return false;
    s->spans = xmalloc(sizeof *s->spans);
    s->spans[0] = (struct span){sure, sure};
    s->count = 1;
    for (uint32_t i = 0; i < c->count; i++) {
        bool maybe = c->returned[i] >= c->invoked[read] && c->invoked[i] < c->returned[read];
        if (maybe && is_add(c->h, c->ops[i]) && !sums_maybe(s, c->h->argument[c->ops[i]].integer, b)) return false;
    }
    return true;
}

static void sums_free(struct sums *s, struct budget *b) {
    budget_release(b, s->count * sizeof *s->spans);
    free(s->spans);
    *s = (struct sums){0};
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
    buffer_printf(line, "the final read by client %u", (unsigned)h->process[read]);
    if (h->node[read] != NODE_NONE) buffer_printf(line, " on n%u", h->node[read] + 1u);
    buffer_printf(line, " returned %s, but the sum of the adds is ", show_value(h, h->result[read]).text);
    for (size_t i = 0; i < s->count && i < SPANS_SHOWN_MAX; i++) {
        buffer_printf(line, "%s%" PRId64, i ? " or " : "", s->spans[i].low);
        if (s->spans[i].high > s->spans[i].low) buffer_printf(line, " to %" PRId64, s->spans[i].high);
    }
    if (s->count > SPANS_SHOWN_MAX) buffer_printf(line, " or more");
    finding_name_key(&k->k.finding, h, h->key[read]);
}

/* Names the read and every add that it must have. */
static void find_short_read(struct eventual_check *k, const struct eventual_counter *c, uint32_t read,
                            const struct sums *s) {
    report_sum(k, c->ops[read], s);
    finding_op(&k->k.finding, c->ops[read]);
    for (uint32_t i = 0; i < c->count; i++)
        if (is_add(c->h, c->ops[i]) && c->returned[i] < c->invoked[read]) finding_op(&k->k.finding, c->ops[i]);
}

/* Reads that the same adds precede and overlap may return the same: mostly that is all of them. */
static void judge_final_reads(struct eventual_check *k, const struct eventual_counter *c) {
    struct sums s = {0};
    uint32_t sure = NONE, begun = NONE;
    for (uint32_t read = 0; read < c->count && !k->k.finding.line.size && !budget_spent_now(&k->k.budget); read++) {
        if (!is_final_read(c->h, c->ops[read])) continue;
        uint32_t sure_now = 0, begun_now = 0;
        for (uint32_t i = 0; i < c->count; i++) {
            if (!is_add(c->h, c->ops[i])) continue;
            sure_now += c->returned[i] < c->invoked[read];
            begun_now += c->invoked[i] < c->returned[read];
        }
        if (sure_now != sure || begun_now != begun) {
            sums_free(&s, &k->k.budget);
            if (!sums_for(&s, c, read, &k->k.budget)) break;
            sure = sure_now;
            begun = begun_now;
        }
        struct value v = c->h->result[c->ops[read]];
        if (!sums_have(&s, v.kind == VALUE_INT ? v.integer : 0)) find_short_read(k, c, read, &s);
    }
    sums_free(&s, &k->k.budget);
}

static bool are_sums(struct eventual_check *k, const uint32_t *ops, uint32_t count) {
    const struct history *h = k->k.h;
    uint64_t total = 0;
    const char *why = NULL;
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
        if (why && !k->k.unknown.size) buffer_printf(&k->k.unknown, "operation %u %s", ops[i], why);
    }
    return !why;
}

static void count_unread_adds(struct eventual_check *k, const struct eventual_counter *c) {
    uint32_t last_read = NONE;
    uint64_t unread = 0;
    for (uint32_t i = 0; i < c->count; i++)
        if (is_final_read(c->h, c->ops[i])) last_read = c->invoked[i];
    for (uint32_t i = 0; i < c->count; i++)
        unread +=
            is_add(c->h, c->ops[i]) && c->returned[i] != NONE && (last_read == NONE || c->returned[i] > last_read);
    k->unread_count += unread;
    if (unread && last_read == NONE)
        unknown_note(&k->unread, c->h, c->h->key[c->ops[0]], "no final read shows whether the adds persisted");
}

static void judge_counter(struct key_check *check, const uint32_t *ops, uint32_t count) {
    struct eventual_check *k = (struct eventual_check *)check;
    uint64_t bytes = (3 + ORDER_SCRATCH_WORDS(1)) * (uint64_t)count * sizeof(uint32_t);
    if (!are_sums(k, ops, count) || !budget_claim(&k->k.budget, bytes)) return;
    uint32_t *kept = xmalloc(3 * (size_t)count * sizeof *kept);
    struct eventual_counter c = {
        .h = k->k.h, .ops = kept, .invoked = kept + count, .returned = kept + 2 * (size_t)count};
    for (uint32_t i = 0; i < count; i++)
        if (is_add(k->k.h, ops[i]) || is_final_read(k->k.h, ops[i])) kept[c.count++] = ops[i];
    order_events(k->k.h, c.ops, c.count, c.invoked, c.returned);
    judge_final_reads(k, &c);
    count_unread_adds(k, &c);
    free(kept);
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
    result_judged(out, k->final_reads, "final reads");
    result_left_out(out, reads - k->final_reads, "reads", "not final, and so allowed to be stale");
    if (k->final_reads == 0) explain_missing_final_reads(h, o, out);
    if (k->final_reads == 0) k->unread.size = 0; /* no key has one, so nothing was judged */
    result_left_out_quietly(out, k->unread_count, "adds", "no final read began after them");
    result_set_read(out, o, &k->unread, "%" PRIu64 " add%s, %" PRIu64 " final read%s", k->adds, plural(k->adds),
                    k->final_reads, plural(k->final_reads));
}

static void judge_counters(const void *name, const struct history *h, const struct check_options *o,
                           struct check_result *out) {
    static const char *const names[] = {"add", "read", NULL};
    struct eventual_check k = {.adds = 0};
    if (key_check_start(&k.k, name, names, h, o, out) && key_check_all(&k.k, judge_counter, out))
        report_counters(&k, o, out);
    buffer_free(&k.unread);
}

void check_g_counter(const struct history *h, const struct check_options *o, struct check_result *out) {
    const struct evidence e = {.check = judge_counters, .what = "g-counter", .words = KEEP_ALL};
    check_with_evidence(h, &e, o, out);
}

void check_pn_counter(const struct history *h, const struct check_options *o, struct check_result *out) {
    const struct evidence e = {.check = judge_counters, .what = "pn-counter", .words = KEEP_ALL};
    check_with_evidence(h, &e, o, out);
}

static void judge_final_sets(struct set_history *s, struct budget *b, struct set_verdict *v) {
    for (uint32_t r = 0; r < s->reads_count && !v->k.finding.line.size && !budget_spent_now(b); r++) {
        const struct set_read *read = &s->reads[r];
        uint64_t missing = 0;
        if (!s->h->final_phase[read->op]) continue;
        char what[64] = "acknowledged, but missing from a final read";
        if (s->h->node[read->op] != NODE_NONE)
            snprintf(what, sizeof what, "acknowledged, but missing from the final read on n%u",
                     s->h->node[read->op] + 1u);
        set_read_duplicate(s, read, r + 1);
        for (uint32_t e = 0; e < s->table.count; e++)
            if (s->members[e].returned < read->invoked && s->stamps[e] != r + 1)
                set_name(s, e, ++missing, what, &v->k.finding);
        if (!missing) continue;
        finding_op(&v->k.finding, read->op);
        v->k.finding.more = missing - 1;
        v->k.finding.violations |= SET_LOST;
    }
}

static void judge_all_sets(struct set_history *s, struct budget *b, struct set_verdict *v) {
    v->repeats_allowed = true;
    judge_set_full(s, b, v);
}

/* First what set-full finds, then what it forgives. A final read is also the clearest evidence of a loss. */
static void check_eventual_set(const struct history *h, const char *name, const struct check_options *o,
                               struct check_result *out) {
    struct budget b = budget_of(o);
    check_sets(h, "set-full", o, out, judge_all_sets);
    if (out->verdict != VERDICT_INVALID || out->violations == SET_LOST) {
        struct check_options left = budget_left_as_options(&b, o);
        struct check_result final;
        check_sets(h, name, &left, &final, judge_final_sets);
        bool decides = final.verdict > out->verdict || final.verdict == VERDICT_INVALID;
        struct check_result other = decides ? *out : final;
        if (decides) *out = final;
        check_result_free(&other);
    }
    free(out->name);
    out->name = xstrdup(name);
}

void check_g_set(const struct history *h, const struct check_options *o, struct check_result *out) {
    check_eventual_set(h, "g-set", o, out);
}

void check_broadcast(const struct history *h, const struct check_options *o, struct check_result *out) {
    check_eventual_set(h, "broadcast", o, out);
}
