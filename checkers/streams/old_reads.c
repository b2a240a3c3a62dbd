/* Registers in a store with revisions, whose writers also read an older value. A read at a revision must return the
 * last write up to that revision. A write of unknown outcome can have any revision. */
#include "checkers/key_check.h"
#include "checkers/streams/streams.h"

enum answer_part { MADE, ASKED, FOUND, ANSWER_PARTS };

struct writes {                       /* of one key */
    uint32_t *acknowledged, *unknown; /* by revision; by value */
    uint32_t acknowledged_count, unknown_count;
};

static const struct value *answer_of(const struct history *h, uint32_t op) {
    return list_items(h, h->result[op]);
}

static bool is_well_formed(const struct history *h, uint32_t op) {
    if (h->argument[op].kind != VALUE_INT) return false;
    if (h->status[op] != OP_OK) return true;
    if (h->result[op].kind != VALUE_LIST || h->result[op].size != ANSWER_PARTS) return false;
    const struct value *answer = answer_of(h, op);
    return answer[MADE].kind == VALUE_INT && (answer[ASKED].kind == VALUE_INT || answer[ASKED].kind == VALUE_NIL);
}

/* What a write is sorted by. */
static int64_t rank_of(const struct history *h, uint32_t op) {
    return h->status[op] == OP_OK ? answer_of(h, op)[MADE].integer : h->argument[op].integer;
}

static bool ranks_lower(const void *context, uint32_t a, uint32_t b) {
    return rank_of(context, a) < rank_of(context, b);
}

/* The last of the writes whose rank is not greater; NONE. */
static uint32_t last_up_to(const struct history *h, const uint32_t *writes, uint32_t count, int64_t rank) {
    BISECT(uint32_t, at, 0, count, rank_of(h, writes[at]) <= rank);
    return at ? writes[at - 1] : NONE;
}

static void judge_read(struct key_check *k, const struct writes *w, uint32_t op) {
    const struct history *h = k->h;
    int64_t asked = answer_of(h, op)[ASKED].integer;
    struct value found = answer_of(h, op)[FOUND];
    uint32_t last = last_up_to(h, w->acknowledged, w->acknowledged_count, asked);
    if (history_value_equal(h, found, last == NONE ? VALUE_OF_NIL : h->argument[last])) return;
    bool room = last == NONE || rank_of(h, last) < asked; /* for a later write */
    uint32_t other = found.kind == VALUE_INT ? last_up_to(h, w->unknown, w->unknown_count, found.integer) : NONE;
    if (room && other != NONE && rank_of(h, other) == found.integer) return;
    struct buffer *line = finding_start(&k->finding, 1, CAUSE_WRONG_OLD_READ, OPS(op, last));
    buffer_printf(line, "operation %u read %s at revision %" PRId64 ", but ", op, show_value(h, found).text, asked);
    if (last == NONE)
        buffer_printf(line, "the key was not written up to that revision");
    else
        buffer_printf(line, "the last write up to that revision is %" PRId64 ", in revision %" PRId64,
                      h->argument[last].integer, rank_of(h, last));
}

static void judge_key(struct key_check *k, const uint32_t *ops, uint32_t count) {
    const struct history *h = k->h;
    struct writes w = {.acknowledged = memory_take(&k->memory, count, sizeof *ops),
                       .unknown = memory_take(&k->memory, count, sizeof *ops)};
    for (uint32_t i = 0; i < count && !budget_spent(&k->budget); i++) {
        if (h->f[ops[i]] != OP_WRITE || h->status[ops[i]] == OP_FAIL) continue;
        if (!is_well_formed(h, ops[i])) {
            key_unknown(k, "each write must write a number, and return [revision, older revision, older value]");
            return;
        }
        if (h->status[ops[i]] == OP_OK)
            w.acknowledged[w.acknowledged_count++] = ops[i];
        else
            w.unknown[w.unknown_count++] = ops[i];
    }
    if (k->budget.state != BUDGET_LEFT ||
        !sort_numbers(w.acknowledged, w.acknowledged_count, ranks_lower, h, &k->budget) ||
        !sort_numbers(w.unknown, w.unknown_count, ranks_lower, h, &k->budget))
        return;
    for (uint32_t i = 0; i < w.acknowledged_count && key_continues(k); i++) {
        if (answer_of(h, w.acknowledged[i])[ASKED].kind == VALUE_NIL) continue;
        judge_read(k, &w, w.acknowledged[i]);
        k->judged++;
    }
}

/*| @term old-reads [checks/coordination-models]
 *| Checks transactions that write a key and also read it at an older revision. Each `write` returns `[revision, older
 *| revision, older value]`. For example, `[9, 4, "x"]` says that the write created revision 9, and read `"x"` at
 *| revision 4. harrow checks that the key really held `"x"` at revision 4. If a write timed out, harrow does not know
 *| its revision, and so accepts the written value at any revision. */

void check_old_reads(const struct history *h, const struct check_options *o, struct check_result *out) {
    struct key_check k = {};
    if (!key_check_start(&k, "old-reads", "read write", h, o, out) || !key_check_all(&k, judge_key, out)) return;
    result_set_valid(out, JUDGED(k.judged, "reads of old revisions"),
                     "%" PRIu64 " read%s of old revisions returned the values of those revisions", k.judged,
                     plural(k.judged));
}
