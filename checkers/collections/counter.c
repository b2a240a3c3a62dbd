/* Counters under add and read: bounds on every read, from sums over what must and what may have been added, in one
 * sweep over the events. What was acknowledged before a read began is in it; what began before its end may be. Between
 * a read and one that began after its end, the same holds for the difference (the sums over adds that fell entirely in
 * between come from a Fenwick tree: Fenwick 1994). The bounds are necessary, not sufficient: nothing valid is
 * rejected. */
#include "checkers/collections/internal.h"

#include <stdckdint.h>

struct sums { /* of deltas: all, the positive ones, the negative ones */
    int64_t all, positive, negative;
};

struct wrong_read {
    uint32_t op, other; /* the read; the earlier read that it contradicts, or NONE */
    int64_t low, high;  /* where it should have been */
    bool grows;
};

struct counter_check {
    struct key_check k;
    uint64_t adds, reads, wrong;
    struct wrong_read first;
};

struct counter { /* one key */
    struct timeline t;
    struct sums *begun;   /* adds that may happen and began before the position */
    struct sums *done;    /* adds that were acknowledged before the position */
    struct sums *fenwick; /* adds acknowledged so far in the sweep, by the position of their invocation */
    bool grows;           /* no delta is negative */
};

/* What a read knew when it began. */
struct since {
    uint32_t read;       /* an earlier read that had ended; NONE */
    struct sums between; /* adds that began after its end and were acknowledged */
};

static void sums_add(struct sums *s, int64_t delta) {
    s->all += delta;
    if (delta > 0) s->positive += delta;
    if (delta < 0) s->negative += delta;
}

static struct sums sums_minus(struct sums a, struct sums b) {
    return (struct sums){a.all - b.all, a.positive - b.positive, a.negative - b.negative};
}

static int64_t read_value(const struct history *h, uint32_t op) {
    return h->result[op].kind == VALUE_INT ? h->result[op].integer : 0; /* a missing counter is 0 */
}

static void fenwick_add(struct counter *c, uint32_t position, int64_t delta) {
    for (uint32_t i = position + 1; i <= c->t.positions; i += i & (~i + 1)) sums_add(&c->fenwick[i], delta);
}

/* The sums below a position. */
static struct sums fenwick_sum(const struct counter *c, uint32_t position) {
    struct sums s = {};
    for (uint32_t i = position; i > 0; i -= i & (~i + 1)) {
        s.all += c->fenwick[i].all;
        s.positive += c->fenwick[i].positive;
        s.negative += c->fenwick[i].negative;
    }
    return s;
}

static bool sum_up(const struct history *h, struct counter *c, struct memory *m) {
    c->begun = memory_zeros(m, c->t.positions, sizeof *c->begun);
    c->done = memory_zeros(m, c->t.positions, sizeof *c->done);
    c->fenwick = memory_zeros(m, c->t.positions, sizeof *c->fenwick);
    if (m->budget->state != BUDGET_LEFT) return false;
    for (uint32_t at = 0; at < c->t.positions; at++) {
        bool ends = c->t.events[at] & EVENT_RETURN;
        uint32_t op = c->t.ops[c->t.events[at] & ~EVENT_RETURN];
        c->begun[at + 1] = c->begun[at];
        c->done[at + 1] = c->done[at];
        if (is_add(h, op)) sums_add(ends ? &c->done[at + 1] : &c->begun[at + 1], h->argument[op].integer);
    }
    return true;
}

/* Adds that may or may not be in a difference: begun before the read's end, neither surely in the base nor surely in
 * between. */
static void judge_since(struct counter_check *k, const struct counter *c, uint32_t read, const struct since *since) {
    struct sums sure = since->between, base = {};
    int64_t start = 0;
    if (since->read == NONE) {
        sure = c->done[c->t.invoked[read]];
    } else {
        base = c->done[c->t.invoked[since->read]];
        start = read_value(k->k.h, c->t.ops[since->read]);
    }
    struct sums open = sums_minus(sums_minus(c->begun[c->t.returned[read]], base), sure);
    int64_t low, high;
    if (ckd_add(&low, start, sure.all + open.negative)) low = start < 0 ? INT64_MIN : INT64_MAX;
    if (ckd_add(&high, start, sure.all + open.positive)) high = start < 0 ? INT64_MIN : INT64_MAX;
    int64_t value = read_value(k->k.h, c->t.ops[read]);
    if ((value < low || value > high) && k->wrong++ == 0)
        k->first = (struct wrong_read){c->t.ops[read], since->read == NONE ? NONE : c->t.ops[since->read], low, high,
                                       c->grows};
}

static struct since since_read(const struct counter *c, uint32_t earlier) {
    struct since s = {.read = earlier};
    if (earlier != NONE) s.between = sums_minus(fenwick_sum(c, c->t.positions), fenwick_sum(c, c->t.returned[earlier]));
    return s;
}

static void sweep(struct counter_check *k, struct counter *c) {
    const struct history *h = k->k.h;
    struct since *latest = memory_take(&k->k.memory, c->t.count, sizeof *latest);
    struct since *greatest = memory_take(&k->k.memory, c->t.count, sizeof *greatest);
    uint32_t last = NONE, most = NONE; /* of the reads that have ended: the last to end, the one that returned most */
    for (uint32_t at = 0; at < c->t.positions && !budget_spent(&k->k.budget); at++) {
        bool ends = c->t.events[at] & EVENT_RETURN;
        uint32_t i = c->t.events[at] & ~EVENT_RETURN, op = c->t.ops[i];
        if (is_add(h, op) && ends) fenwick_add(c, c->t.invoked[i], h->argument[op].integer);
        if (!is_ok_read(h, op)) continue;
        if (!ends) {
            latest[i] = since_read(c, last);
            greatest[i] = since_read(c, c->grows && most != last ? most : NONE);
            continue;
        }
        k->reads++;
        judge_since(k, c, i, &(struct since){.read = NONE});
        if (latest[i].read != NONE) judge_since(k, c, i, &latest[i]);
        if (greatest[i].read != NONE) judge_since(k, c, i, &greatest[i]);
        last = i;
        if (most == NONE || read_value(h, op) > read_value(h, c->t.ops[most])) most = i;
    }
}

/* What nobody touched is no counter, unless a read found something there. */
static bool anything_was_read(const struct history *h, const struct counter *c) {
    for (uint32_t i = 0; i < c->t.count; i++)
        if (is_ok_read(h, c->t.ops[i]) && read_value(h, c->t.ops[i]) != 0) return true;
    return false;
}

/* Is this key a counter, and only that, of numbers that can be summed? Keys of other kinds are left to other checks. */
static bool is_counter(struct counter_check *k, struct counter *c) {
    const struct history *h = k->k.h;
    uint64_t adds = 0, others = 0, total = 0;
    c->grows = true;
    const char *wrong = nullptr;
    for (uint32_t i = 0; i < c->t.count; i++) {
        uint32_t op = c->t.ops[i];
        if (h->f[op] == OP_ADD) {
            adds++;
            int64_t delta = h->argument[op].integer;
            if (h->argument[op].kind != VALUE_INT) wrong = "an add of something that is not a number";
            if (wrong || !is_add(h, op)) continue;
            c->grows &= delta >= 0;
            total += delta < 0 ? 0 - (uint64_t)delta : (uint64_t)delta;
            if (total > SUM_MAX || delta == INT64_MIN) wrong = "sums that do not fit in 62 bits";
        } else if (h->f[op] != OP_READ) {
            others++;
        } else if (is_ok_read(h, op) && h->result[op].kind != VALUE_INT && h->result[op].kind != VALUE_NIL) {
            wrong = "a read that did not return a number";
        }
    }
    if (adds && others) wrong = "operations other than add and read";
    if (adds && wrong) key_unknown(&k->k, "%s; this check cannot judge them", wrong);
    k->adds += adds;
    return (adds && !wrong) || (adds + others == 0 && anything_was_read(h, c));
}

/* Without a read that began after it, an acknowledged add may have been lost unnoticed. */
static void look_for_final_read(struct counter_check *k, const struct counter *c) {
    uint32_t last_read = 0;
    for (uint32_t i = 0; i < c->t.count; i++)
        if (is_ok_read(k->k.h, c->t.ops[i])) last_read = c->t.invoked[i];
    for (uint32_t i = 0; i < c->t.count; i++) {
        uint32_t op = c->t.ops[i];
        if (!is_add(k->k.h, op) || c->t.returned[i] == NONE || c->t.returned[i] < last_read) continue;
        key_unread(&k->k, k->k.h->argument[op].integer != 0, "adds");
    }
}

static void check_key(struct key_check *check, const uint32_t *ops, uint32_t count) {
    struct counter_check *k = (struct counter_check *)check;
    struct counter c = {.t = {ops, count}};
    if (!is_counter(k, &c) || !timeline_make(&c.t, check->h, ops, count, &check->memory)) return;
    if (!sum_up(check->h, &c, &check->memory)) return;
    sweep(k, &c);
    look_for_final_read(k, &c);
}

#define ADDS_NAMED_MAX 32u

/* Lists the adds that began before the wrong read ended. For a sum that only grows, the first acknowledged ones that
 * exceed the result suffice. Returns NONE if there are too many. */
static uint32_t list_adds(const struct history *h, const struct wrong_read *f, uint32_t *adds) {
    int64_t value = read_value(h, f->op), sum = 0;
    bool first_suffice = f->grows && f->other == NONE && value < f->low;
    uint32_t count = 0;
    for (uint32_t op = 0; op < h->count && h->invoke_ns[op] <= h->complete_ns[f->op]; op++) {
        if (!is_add(h, op) || h->key[op] != h->key[f->op]) continue;
        if (first_suffice && sum > value) break;
        if (first_suffice && (h->status[op] != OP_OK || h->complete_ns[op] > h->invoke_ns[f->op])) continue;
        if (count == ADDS_NAMED_MAX) return NONE;
        adds[count++] = op;
        sum += h->argument[op].integer;
    }
    return count;
}

static void report_finding(const struct counter_check *k, struct check_result *out) {
    const struct history *h = k->k.h;
    const struct wrong_read *f = &k->first;
    struct buffer line = {}, text = {};
    int64_t value = read_value(h, f->op);
    buffer_printf(&line, "%s: read by client %s returned %" PRId64 ", but ", show_key(h, h->key[f->op]).text,
                  client_of_op(h, f->op).text, value);
    bool too_low = value < f->low;
    if (f->other == NONE) {
        buffer_printf(&line, "the adds that %s before it %s total at %s %" PRId64,
                      too_low ? "were acknowledged" : "began", too_low ? "began" : "ended", too_low ? "least" : "most",
                      too_low ? f->low : f->high);
    } else {
        buffer_printf(&line,
                      "client %s had read %" PRId64
                      " %s before it began, and with the adds since then it had to be at %s %" PRId64,
                      client_of_op(h, f->other).text, read_value(h, f->other), show_gap(h, f->other, f->op).text,
                      too_low ? "least" : "most", too_low ? f->low : f->high);
    }
    if (k->wrong > 1) buffer_printf(&line, " (%" PRIu64 " contradictions in all)", k->wrong);
    result_set(out, VERDICT_INVALID, "%s", buffer_text(&line));
    result_cause(out, too_low ? CAUSE_COUNTER_TOO_LOW : CAUSE_COUNTER_TOO_HIGH, "");
    uint32_t ops[2 + ADDS_NAMED_MAX] = {f->op, f->other}, reads = f->other == NONE ? 1 : 2;
    uint32_t adds = list_adds(h, f, ops + reads);
    result_ops(out, ops, adds == NONE ? reads : reads + adds);
    buffer_printf(&text, "%s\n\n", buffer_text(&line));
    check_print_ops(h, out->ops, out->ops_count, &text);
    if (adds == NONE) buffer_printf(&text, "... and more than %u adds\n", ADDS_NAMED_MAX);
    result_explain(out, &text);
    buffer_free(&line);
}

static void judge_all(const void *what, const struct history *h, const struct check_options *o,
                      struct check_result *out) {
    struct counter_check k = {.adds = 0};
    if (!key_check_start(&k.k, "counter", nullptr, h, o, out)) return;
    bool known = key_check_all(&k.k, check_key, out);
    if (k.wrong) {
        report_finding(&k, out);
    } else if (known) {
        result_left_out_quietly(out, k.k.unread_count, "adds", NEVER_READ);
        result_set_read(out, JUDGED(k.adds ? k.reads : 0, k.adds ? "successful reads" : "adds"), o, k.k.unread.text,
                        "%" PRIu64 " add%s, %" PRIu64 " read%s, %u key%s; only the bounds of each read were checked",
                        k.adds, plural(k.adds), k.reads, plural(k.reads), k.k.keys, plural(k.k.keys));
    }
}

/*| @term counter [checks/list-and-counter-models]
 *| Checks that each read lies between the smallest and the largest sum that was possible at that time. It never reports
 *| a false violation, but it can miss a real one. For example, while an add of 5 to a new counter is in progress, it
 *| accepts a read of 3.
 *|
 *| For an exact check of a counter, use `linearizable("counter")`. It becomes slow with hundreds of concurrent
 *| operations, or with far fewer if some of them decrement the counter. */

void check_counter(const struct history *h, const struct check_options *o, struct check_result *out) {
    const struct evidence e = {.check = judge_all, .object = "counter", .words = KEEP_ALL};
    check_with_evidence(h, &e, o, out);
}
