/* The data model of a store with revisions: conditions and branches, versions, ranges and reads of old revisions.
 *
 * Each update returns all keys as they were before and after it. So it can be judged by itself, and it tells the state
 * of the store at two revisions. All operations must agree on the state at a revision. Where no acknowledged update
 * made a revision, updates of unknown outcome must explain what changed.
 *
 * A range read returns the keys of the store as rows [key, value, changed, created, version], in order of their
 * keys. */
#include "checkers/key_check.h"

#include "checkers/streams/streams.h"

enum row_field { ROW_KEY, ROW_VALUE, ROW_CHANGED, ROW_CREATED, ROW_VERSION, ROW_FIELDS };

struct row { /* of a key that does not exist, the value is nil and the numbers are 0 */
    struct value of[ROW_FIELDS];
};
static inline bool row_exists(const struct row *r) {
    return r->of[ROW_VALUE].kind != VALUE_NIL;
}

static inline struct value key_at(const struct history *h, struct value list, uint32_t i) {
    return h->pool[h->pool[list.first + i].first];
}

/* Is it a list of lists that begin with a string and have from `least` to `most` elements? */
static bool is_list_by_key(const struct history *h, struct value list, uint32_t least, uint32_t most,
                           struct budget *b) {
    for (uint32_t i = 0; i < list_size(list); i++) {
        uint32_t size = list_size(h->pool[list.first + i]);
        if (budget_spent(b) || size < least || size > most || key_at(h, list, i).kind != VALUE_STRING) return false;
    }
    return list.kind == VALUE_LIST || list.kind == VALUE_NIL;
}

static bool are_rows(const struct history *h, struct value rows, struct budget *b) {
    if (!is_list_by_key(h, rows, ROW_FIELDS, ROW_FIELDS, b)) return false;
    for (uint32_t i = 0; i < list_size(rows); i++) {
        const struct value *row = list_items(h, h->pool[rows.first + i]);
        if (!value_is_scalar(row[ROW_VALUE])) return false;
        for (int field = ROW_CHANGED; field < ROW_FIELDS; field++)
            if (row[field].kind != VALUE_INT || row[field].integer == INT64_MAX) return false;
    }
    return true;
}

static int key_order(const struct history *h, struct value a, struct value b) {
    return text_order(history_text_bytes(h, a.string), history_text_bytes(h, b.string));
}

static bool keys_ascend(const struct history *h, struct value list, struct budget *b) {
    for (uint32_t i = 1; i < list_size(list) && !budget_spent(b); i++)
        if (key_order(h, key_at(h, list, i - 1), key_at(h, list, i)) >= 0) return false;
    return true;
}

/* Returns the entry with this key in a list by key, or NULL. */
static const struct value *entry_find(const struct history *h, struct value list, struct value key) {
    BISECT(uint32_t, at, 0, list_size(list), key_order(h, key_at(h, list, at), key) < 0);
    return at < list_size(list) && key_order(h, key_at(h, list, at), key) == 0 ? &h->pool[list.first + at] : nullptr;
}

static struct row row_absent(struct value key) {
    return (struct row){{key, VALUE_OF_NIL, VALUE_OF_INT(0), VALUE_OF_INT(0), VALUE_OF_INT(0)}};
}

static struct row row_find(const struct history *h, struct value rows, struct value key) {
    const struct value *entry = entry_find(h, rows, key);
    struct row row = row_absent(key);
    if (entry) memcpy(row.of, h->pool + entry->first, sizeof row.of);
    return row;
}

static bool rows_equal(const struct history *h, const struct row *a, const struct row *b) {
    for (int field = 0; field < ROW_FIELDS; field++)
        if (!history_value_equal(h, a->of[field], b->of[field])) return false;
    return true;
}

/* `"k" = 5 (changed 9, created 4, version 2)`, or `no key "k"` */
static struct phrase show_row(const struct history *h, const struct row *r) {
    if (!row_exists(r)) return show("no key %s", show_value(h, r->of[ROW_KEY]).text);
    return show("%s = %s (changed %" PRId64 ", created %" PRId64 ", version %" PRId64 ")",
                show_value(h, r->of[ROW_KEY]).text, show_value(h, r->of[ROW_VALUE]).text, r->of[ROW_CHANGED].integer,
                r->of[ROW_CREATED].integer, r->of[ROW_VERSION].integer);
}

static uint32_t word_of(const struct history *h, struct value word, const char *words) {
    return word.kind == VALUE_STRING ? word_index(words, history_text(h, word.string)) : NONE;
}

/* A condition is [key, field, comparison, operand]. 1: it holds, 0: it does not, -1: it is no condition. */
static int condition_holds(const struct history *h, struct value condition, struct value rows) {
    enum { EQUAL, UNEQUAL, LESS, GREATER };
    const struct value *parts = list_items(h, condition);
    uint32_t field = word_of(h, parts[1], "key value changed created version"), how = word_of(h, parts[2], "= != < >");
    if (field == ROW_KEY || field == NONE || how == NONE || parts[3].kind == VALUE_LIST) return -1;
    struct value found = row_find(h, rows, parts[0]).of[field];
    if (how == EQUAL || how == UNEQUAL) return history_value_equal(h, found, parts[3]) == (how == EQUAL);
    if (field == ROW_VALUE || parts[3].kind != VALUE_INT) return -1;
    return how == LESS ? found.integer < parts[3].integer : found.integer > parts[3].integer;
}

enum revisions_role { UPDATE = 1, LIST, READ_AT, COMPACT };
enum revisions_rule { BRANCH, EFFECT, UNIQUE, REAL_TIME, CONSISTENT, RANGE, PAST };
static const struct rule_text rules[] = {
    [BRANCH] = {"branch", CAUSE_WRONG_BRANCH},
    [EFFECT] = {"effect", CAUSE_WRONG_EFFECT},
    [UNIQUE] = {"unique", CAUSE_DUPLICATE_REVISION},
    [REAL_TIME] = {"real-time", CAUSE_STALE_REVISION},
    [CONSISTENT] = {"consistent", CAUSE_UNEXPLAINED_CHANGE},
    [RANGE] = {"range", CAUSE_WRONG_RANGE},
    [PAST] = {"past", CAUSE_WRONG_OLD_READ},
};

struct state { /* all keys at a revision, as an update saw them */
    uint64_t revision;
    uint32_t op; /* NONE: the store is empty at first */
    bool made;   /* the update made this revision */
    struct value rows;
};

struct revisions {
    struct key_check k;
    struct state *states; /* by revision */
    uint32_t states_count;
    uint32_t *answered; /* updates and lists that succeeded */
    uint32_t answered_count;
    uint8_t *made; /* by operation: it made a revision */
    struct element_table keys;
    struct element_table unknown_writes; /* the value of a deletion is nil */
    uint32_t updates, second_branches, lists, old_reads, unjudged;
};

static bool goes_on(struct revisions *r) {
    return !r->k.unknown.size && key_continues(&r->k);
}

static uint8_t role_of(const struct revisions *r, uint32_t op) {
    return r->k.roles[r->k.h->f[op]];
}

static const struct value *parts_of(const struct revisions *r, struct value list) {
    return list_items(r->k.h, list);
}

static uint64_t revision_of(const struct revisions *r, uint32_t op) {
    return (uint64_t)parts_of(r, r->k.h->result[op])[0].integer;
}

/* Begins the line of the finding; the caller completes it. */
static struct buffer *violate(struct revisions *r, enum revisions_rule rule, uint32_t op, uint32_t other) {
    struct buffer *line = finding_start(&r->k.finding, 1u << rule, rules[rule].cause, OPS(op, other));
    buffer_printf(line, "%s: operation %u ", rules[rule].name, op);
    return line;
}

/* `operation 7 found ROW at revision 5, but <why> ROW` */
static void violate_row(struct revisions *r, enum revisions_rule rule, const struct state *s, const struct row *found,
                        uint32_t other, const struct row *expected, const char *why) {
    struct buffer *line = violate(r, rule, s->op, other);
    buffer_printf(line, "found %s at revision %" PRIu64 ", but %s %s", show_row(r->k.h, found).text, s->revision, why,
                  show_row(r->k.h, expected).text);
}

static bool are_writes(struct revisions *r, struct value writes) {
    const struct history *h = r->k.h;
    if (!is_list_by_key(h, writes, 1, 2, &r->k.budget)) return false;
    for (uint32_t i = 0; i < list_size(writes); i++) {
        struct value write = parts_of(r, writes)[i];
        if (write.size == 2 && parts_of(r, write)[1].kind == VALUE_LIST) return false;
    }
    return keys_ascend(h, writes, &r->k.budget);
}

static bool is_update(struct revisions *r, struct value argument) {
    if (list_size(argument) != 3) return false;
    const struct value *parts = parts_of(r, argument);
    return is_list_by_key(r->k.h, parts[0], 4, 4, &r->k.budget) && are_writes(r, parts[1]) && are_writes(r, parts[2]);
}

static bool is_revision(struct value v) {
    return v.kind == VALUE_INT && v.integer >= 0;
}

/* Is it a list of a revision, so many numbers in all, and so many lists of rows? */
static bool is_answer(struct revisions *r, uint32_t op, uint32_t numbers, uint32_t lists) {
    struct value result = r->k.h->result[op];
    bool fits = list_size(result) == numbers + lists;
    for (uint32_t i = 0; fits && i < numbers + lists; i++) {
        struct value part = parts_of(r, result)[i];
        fits = i < numbers ? is_revision(part) : are_rows(r->k.h, part, &r->k.budget);
        if (fits && !keys_ascend(r->k.h, part, &r->k.budget) && goes_on(r))
            buffer_printf(violate(r, RANGE, op, NONE), "returned keys that are not in order, or one key twice");
    }
    if (!fits)
        key_unfit(&r->k, op,
                  lists == 1 ? "did not return [revision, rows]" : "did not return [revision, branch, rows, rows]");
    return goes_on(r);
}

static struct value written_value(const struct revisions *r, struct value write) {
    return write.size == 2 ? parts_of(r, write)[1] : VALUE_OF_NIL;
}

static void note_unknown_writes(struct revisions *r, struct value writes) {
    for (uint32_t i = 0; i < list_size(writes) && goes_on(r); i++) {
        uint32_t key = key_number(&r->keys, key_at(r->k.h, writes, i));
        if (key != NONE) (void)pair_number(&r->unknown_writes, key, written_value(r, parts_of(r, writes)[i]));
    }
}

static bool may_be_written(struct revisions *r, struct value key, struct value value) {
    uint32_t number = key_number(&r->keys, key);
    return number == NONE || pair_find(&r->unknown_writes, number, value) != NONE || r->k.budget.state != BUDGET_LEFT;
}

/* What the writes of the revision make of a key. */
static struct row row_after(const struct revisions *r, struct value before, struct value writes, struct value key,
                            uint64_t revision) {
    const struct value *write = entry_find(r->k.h, writes, key);
    struct row row = row_find(r->k.h, before, key);
    if (!write) return row;
    if (written_value(r, *write).kind == VALUE_NIL) return row_absent(key);
    if (!row_exists(&row)) row.of[ROW_CREATED].integer = (int64_t)revision;
    row.of[ROW_VALUE] = written_value(r, *write);
    row.of[ROW_CHANGED].integer = (int64_t)revision;
    row.of[ROW_VERSION].integer++;
    return row;
}

/* Is the later state what the writes make of the earlier one? */
static void judge_effect(struct revisions *r, enum revisions_rule rule, const struct state *before, struct value writes,
                         const struct state *after, const char *why) {
    const struct value lists[] = {writes, before->rows, after->rows};
    for (size_t l = 0; l < sizeof lists / sizeof *lists; l++) {
        for (uint32_t i = 0; i < list_size(lists[l]) && goes_on(r); i++) {
            struct value key = key_at(r->k.h, lists[l], i);
            struct row found = row_find(r->k.h, after->rows, key);
            struct row expected = row_after(r, before->rows, writes, key, after->revision);
            if (!rows_equal(r->k.h, &found, &expected)) violate_row(r, rule, after, &found, before->op, &expected, why);
        }
    }
}

static void judge_branch(struct revisions *r, uint32_t op, struct value conditions, struct value rows, bool first) {
    uint32_t broken = NONE;
    for (uint32_t i = 0; i < list_size(conditions) && goes_on(r); i++) {
        int holds = condition_holds(r->k.h, parts_of(r, conditions)[i], rows);
        if (holds < 0) key_unfit(&r->k, op, "has a condition that is not [key, field, comparison, operand]");
        if (holds == 0) broken = i;
    }
    if (!goes_on(r) || first == (broken == NONE)) return;
    struct buffer *line = violate(r, BRANCH, op, NONE);
    buffer_printf(line, "took its %s branch, although %s%s", first ? "first" : "second",
                  show_value(r->k.h, first ? parts_of(r, conditions)[broken] : conditions).text,
                  first ? " did not hold" : " held");
    if (!list_size(conditions)) return;
    struct row row = row_find(r->k.h, rows, key_at(r->k.h, conditions, first ? broken : 0));
    buffer_printf(line, ": it found %s", show_row(r->k.h, &row).text);
}

static bool changes_something(const struct revisions *r, struct value writes, struct value rows) {
    for (uint32_t i = 0; i < list_size(writes); i++)
        if (written_value(r, parts_of(r, writes)[i]).kind != VALUE_NIL ||
            entry_find(r->k.h, rows, key_at(r->k.h, writes, i)))
            return true;
    return false;
}

static void judge_update(struct revisions *r, uint32_t op) {
    const struct value *asked = parts_of(r, r->k.h->argument[op]), *answer = parts_of(r, r->k.h->result[op]);
    bool first = answer[1].integer == 1;
    struct value writes = asked[first ? 1 : 2];
    bool made = changes_something(r, writes, answer[2]);
    struct state after = {revision_of(r, op), op, made, answer[3]};
    struct state before = {after.revision - (made && after.revision), op, false, answer[2]};
    if (!first && answer[1].integer != 2) key_unfit(&r->k, op, "returned a branch that is not 1 or 2");
    judge_branch(r, op, asked[0], before.rows, first);
    judge_effect(r, EFFECT, &before, writes, &after, "should have left");
    if (made) r->states[r->states_count++] = before;
    r->states[r->states_count++] = after;
    r->made[op] = made;
    r->updates++;
    r->second_branches += !first;
}

static void read_operation(struct revisions *r, uint32_t op) {
    const struct history *h = r->k.h;
    struct value argument = h->argument[op];
    uint8_t role = role_of(r, op);
    bool ok = h->status[op] == OP_OK;
    if (role == UPDATE && !is_update(r, argument)) {
        key_unfit(&r->k, op,
                  "is an update whose value is not [conditions, writes, writes], with the writes in order of keys");
    } else if (role == UPDATE && !ok) {
        note_unknown_writes(r, parts_of(r, argument)[1]);
        note_unknown_writes(r, parts_of(r, argument)[2]);
    } else if (role == READ_AT && ok && (!is_revision(argument) || h->key[op] == NO_STRING)) {
        key_unfit(&r->k, op, "needs a key, and a revision as its value");
    } else if (role == LIST && ok && !is_revision(argument)) {
        key_unfit(&r->k, op, "needs a limit as its value, or 0");
    } else if (ok && (role == UPDATE ? is_answer(r, op, 2, 2) : role == LIST && is_answer(r, op, 1, 1))) {
        if (role == UPDATE) judge_update(r, op);
        r->answered[r->answered_count++] = op;
    }
}

static void judge_real_time(struct revisions *r) {
    const struct history *h = r->k.h;
    uint32_t ended = 0, latest = NONE, *by_end = memory_take(&r->k.memory, r->answered_count, sizeof *by_end);
    if (!by_end) return;
    memcpy(by_end, r->answered, r->answered_count * sizeof *by_end);
    if (!sort_numbers(by_end, r->answered_count, completes_before, h, &r->k.budget)) return;
    for (uint32_t i = 0; i < r->answered_count && goes_on(r); i++) {
        uint32_t op = r->answered[i];
        for (; h->complete_ns[by_end[ended]] < h->invoke_ns[op]; ended++)
            if (latest == NONE || revision_of(r, by_end[ended]) > revision_of(r, latest)) latest = by_end[ended];
        if (latest == NONE || revision_of(r, op) >= revision_of(r, latest) + r->made[op]) continue;
        buffer_printf(violate(r, REAL_TIME, op, latest),
                      "%s revision %" PRIu64 ", but began after operation %u had returned revision %" PRIu64,
                      r->made[op] ? "made" : "returned", revision_of(r, op), latest, revision_of(r, latest));
    }
}

/* Can updates of unknown outcome, in the revisions between the two states, have made one row of the other? */
static bool may_have_changed(struct revisions *r, const struct state *a, const struct row *was, const struct state *b,
                             const struct row *is) {
    if (!may_be_written(r, is->of[ROW_KEY], is->of[ROW_VALUE])) return false;
    if (!row_exists(is)) return true;
    int64_t changed = is->of[ROW_CHANGED].integer, created = is->of[ROW_CREATED].integer;
    if (changed <= (int64_t)a->revision || changed > (int64_t)b->revision || created > changed) return false;
    if (created > (int64_t)a->revision) return !row_exists(was) || may_be_written(r, is->of[ROW_KEY], VALUE_OF_NIL);
    return row_exists(was) && created == was->of[ROW_CREATED].integer &&
           is->of[ROW_VERSION].integer > was->of[ROW_VERSION].integer;
}

static void judge_gap(struct revisions *r, const struct state *a, const struct state *b) {
    const struct value lists[] = {a->rows, b->rows};
    for (size_t l = 0; l < sizeof lists / sizeof *lists; l++) {
        for (uint32_t i = 0; i < list_size(lists[l]) && goes_on(r); i++) {
            struct value key = key_at(r->k.h, lists[l], i);
            struct row was = row_find(r->k.h, a->rows, key), is = row_find(r->k.h, b->rows, key);
            if (!rows_equal(r->k.h, &was, &is) && !may_have_changed(r, a, &was, b, &is))
                violate_row(r, CONSISTENT, b, &is, a->op, &was, "no update can have made that from");
        }
    }
}

/* Within a revision, the state from the update that made it comes first. */
static int by_revision(const void *left, const void *right) {
    const struct state *a = left, *b = right;
    if (a->revision != b->revision) return a->revision < b->revision ? -1 : 1;
    if ((a->op == NONE) != (b->op == NONE)) return a->op == NONE ? -1 : 1;
    return a->made != b->made ? b->made - a->made : (a->op > b->op) - (a->op < b->op);
}

static void judge_states(struct revisions *r) {
    if (!sort_within(&r->k.budget, r->states, r->states_count, sizeof *r->states, by_revision)) return;
    for (uint32_t i = 1; i < r->states_count && goes_on(r); i++) {
        const struct state *a = &r->states[i - 1], *b = &r->states[i];
        if (a->revision == b->revision && b->made)
            buffer_printf(violate(r, UNIQUE, b->op, a->op), "made revision %" PRIu64 ", which the store already had",
                          b->revision);
        else if (a->revision == b->revision)
            judge_effect(r, CONSISTENT, a, VALUE_OF_NIL, b, "that revision has");
        else if (!b->made)
            judge_gap(r, a, b);
    }
}

/* NULL: no update saw that revision. */
static const struct state *state_at(struct revisions *r, uint64_t revision) {
    const struct state *s = bsearch(&revision, r->states, r->states_count, sizeof *r->states, order_u64);
    r->unjudged += !s;
    return s;
}

static void judge_list(struct revisions *r, uint32_t op) {
    const struct history *h = r->k.h;
    const struct state *s = state_at(r, revision_of(r, op));
    if (!s) return;
    const struct state listed = {s->revision, op, false, parts_of(r, h->result[op])[1]};
    struct bytes prefix = history_text_bytes(h, h->key[op]);
    uint64_t limit = h->argument[op].integer ? (uint64_t)h->argument[op].integer : UINT64_MAX;
    uint32_t count = 0;
    for (uint32_t i = 0; i < list_size(s->rows) && count < limit && goes_on(r); i++) {
        struct value key = key_at(h, s->rows, i);
        if (!text_begins_with(history_text_bytes(h, key.string), prefix)) continue;
        struct row found = row_find(h, listed.rows, key), expected = row_find(h, s->rows, key);
        if (!rows_equal(h, &found, &expected))
            violate_row(r, RANGE, &listed, &found, s->op, &expected, "should have listed");
        count++;
    }
    if (goes_on(r) && count != list_size(listed.rows))
        buffer_printf(violate(r, RANGE, op, s->op),
                      "listed %u key%s at revision %" PRIu64 ", but should have listed %u", list_size(listed.rows),
                      plural(list_size(listed.rows)), s->revision, count);
    r->lists++;
}

static void judge_old_read(struct revisions *r, uint32_t op) {
    const struct history *h = r->k.h;
    const struct state *s = state_at(r, (uint64_t)h->argument[op].integer);
    if (!s) return;
    struct row row = row_find(h, s->rows, string_of(h->key[op]));
    r->old_reads++;
    if (history_value_equal(h, row.of[ROW_VALUE], h->result[op])) return;
    struct buffer *line = violate(r, PAST, op, s->op);
    buffer_printf(line, "read %s at revision %" PRIu64 ", but that revision has %s", show_value(h, h->result[op]).text,
                  s->revision, show_row(h, &row).text);
}

static void judge(struct revisions *r) {
    const struct history *h = r->k.h;
    r->states = memory_take(&r->k.memory, 2 * (uint64_t)h->count + 1, sizeof *r->states);
    r->answered = memory_take(&r->k.memory, h->count, sizeof *r->answered);
    r->made = memory_zeros(&r->k.memory, h->count, sizeof *r->made);
    if (r->k.budget.state != BUDGET_LEFT) return;
    r->states[r->states_count++] = (struct state){.op = NONE};
    for (uint32_t op = 0; op < h->count && goes_on(r); op++)
        if (h->status[op] != OP_FAIL) read_operation(r, op);
    if (goes_on(r)) judge_real_time(r);
    if (goes_on(r)) judge_states(r);
    for (uint32_t op = 0; op < h->count && goes_on(r); op++) {
        if (h->status[op] == OP_OK && role_of(r, op) == LIST) judge_list(r, op);
        if (h->status[op] == OP_OK && role_of(r, op) == READ_AT) judge_old_read(r, op);
    }
}

static void report_valid(const struct revisions *r, struct check_result *out) {
    result_left_out(out, r->unjudged, "reads", "of a revision that no update saw");
    result_set_valid(out, JUDGED(r->updates, "successful updates"),
                     "%u update%s (%u by the second branch), %u list%s and %u read%s of old revisions agree",
                     r->updates, plural(r->updates), r->second_branches, r->lists, plural(r->lists), r->old_reads,
                     plural(r->old_reads));
}

/*| @term revisions [checks/coordination-models]
 *| Checks etcd's data model: conditional updates, ranges and reads of old revisions.
 *| [Revisions](coordination.md#revisions) has the operations. The rules are:
 *|
 *| - `branch`: an update takes its first branch if and only if all conditions hold.
 *| - `effect`: the rows after an update are the rows before it, with its writes applied.
 *| - `unique`: no two updates make the same revision.
 *| - `real-time`: an update or list never returns an older revision than an operation that ended before it began.
 *| - `consistent`: all updates see the same rows at one revision. A change that no successful update made must come
 *|   from an update with an unknown outcome.
 *| - `range`: a list has the first keys with its prefix at its revision, in order.
 *| - `past`: a `read-at` returns the value of that revision.
 *|
 *| harrow knows the contents of the store only from the rows that successful updates return. If no update returned the
 *| rows of revision 7, for example, harrow cannot check a read of revision 7. */

void check_revisions(const struct history *h, const struct check_options *o, struct check_result *out) {
    struct revisions r = {.updates = 0};
    if (!key_check_start(&r.k, "revisions", "update list read-at compact", h, o, out)) return;
    element_table_start(&r.keys, h, &r.k.budget);
    element_table_start(&r.unknown_writes, h, &r.k.budget);
    judge(&r);
    if (key_check_end(&r.k, out)) report_valid(&r, out);
    element_table_free(&r.keys);
    element_table_free(&r.unknown_writes);
}
