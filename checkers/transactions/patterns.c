/* Checks for specific anomalies of weak isolation (transactions.h). Each has its own operations, and judges each key
 * separately. key_check.judged counts the units that could have shown the anomaly. */
#include "checkers/key_check.h"
#include "checkers/transactions/transactions.h"

/* Write skew: two transactions each look for the other's row, find none, and insert their own. No serial order of the
 * two allows both. */

/* The row of one of two tables: [id, null] or [null, id]. */
static bool is_row(const struct history *h, struct value v) {
    if (!is_pair(v)) return false;
    struct value a = h->pool[v.first], b = h->pool[v.first + 1];
    return (value_is_scalar(a) && b.kind == VALUE_NIL) || (a.kind == VALUE_NIL && value_is_scalar(b));
}

/* False: it is neither [key, row] nor a row alone, for which *key is nil. */
static bool find_key(const struct history *h, struct value v, struct value *key) {
    *key = VALUE_OF_NIL;
    if (is_row(h, v)) return true;
    if (!is_pair(v) || !is_row(h, h->pool[v.first + 1])) return false;
    *key = h->pool[v.first];
    return value_is_scalar(*key);
}

bool is_write_skew(const struct history *h) {
    struct value key;
    for (uint32_t op = 0; op < h->count; op++)
        if (!find_key(h, h->argument[op], &key)) return false;
    return h->count > 0;
}

struct inserts {               /* of one key, with a known outcome */
    uint32_t count, succeeded; /* succeeded: an operation, or NONE */
};

static void judge_inserts(struct key_check *k, const uint32_t *ops, uint32_t count) {
    const struct history *h = k->h;
    struct inserts *all = memory_take(&k->memory, count, sizeof *all);
    struct element_table keys;
    element_table_start(&keys, h, &k->budget);
    for (uint32_t i = 0; i < count && key_continues(k); i++) {
        uint32_t op = ops[i];
        struct value key;
        bool fits = find_key(h, h->argument[op], &key);
        if (!fits && h->status[op] != OP_FAIL)
            key_unfit(k, op, "has a value that is neither [key, [id, null]] nor [id, null]");
        if (!fits || is_unknown_outcome(h, op)) continue;
        all[keys.count] = (struct inserts){0, NONE};
        struct inserts *of_key = &all[pair_number(&keys, 0, key)];
        of_key->count++;
        /* Some clients record a refused insert as an ok one that returned false. */
        if (h->status[op] != OP_OK || history_value_is(h, h->result[op], "false")) continue;
        if (of_key->succeeded != NONE)
            buffer_printf(finding_start(&k->finding, 0, CAUSE_FAILED, OPS(of_key->succeeded, op)),
                          "inserts %u and %u%s%s both succeeded, so neither saw the other's row", of_key->succeeded, op,
                          key.kind == VALUE_NIL ? "" : " for key ",
                          key.kind == VALUE_NIL ? "" : show_value(h, key).text);
        of_key->succeeded = op;
    }
    for (uint32_t i = 0; i < keys.count; i++) k->judged += all[i].count > 1 && all[i].succeeded != NONE;
    element_table_free(&keys);
}

/* Monotonic: each add inserts the greatest value plus 1, with the time of the database. So in the order of these times
 * the values grow, if the database's clock agrees with the order of its transactions. */
struct instant { /* of the database: up to 38 digits, and 18 behind the point */
    __int128 whole;
    uint64_t fraction;
};
struct row {
    struct instant time;
    int64_t value;
    uint32_t at;  /* its place in what the operation returned */
    uint32_t add; /* of the last read: the add that returned it, too; NONE */
};

#define WHOLE_DIGITS_MAX 38u
#define FRACTION_DIGITS_MAX 18u

/* 12, 12.5, or as EDN writes large numbers: 12N, 12.5M. Histories hold as text what has more than 64 bits. */
static bool parse_number(struct bytes text, struct instant *t) {
    uint32_t digits = 0, decimals = 0;
    size_t at = 0;
    *t = (struct instant){};
    for (; at < text.size && text.data[at] >= '0' && text.data[at] <= '9'; at++) {
        if (++digits > WHOLE_DIGITS_MAX) return false;
        t->whole = 10 * t->whole + (text.data[at] - '0');
    }
    if (at < text.size && text.data[at] == '.')
        for (at++; at < text.size && text.data[at] >= '0' && text.data[at] <= '9'; at++) {
            if (++decimals > FRACTION_DIGITS_MAX) return false;
            t->fraction = 10 * t->fraction + (uint64_t)(text.data[at] - '0');
        }
    for (; decimals < FRACTION_DIGITS_MAX; decimals++) t->fraction *= 10;
    if (at < text.size && (text.data[at] == 'N' || text.data[at] == 'M')) at++;
    return digits > 0 && at == text.size;
}

static bool read_time(const struct history *h, struct value v, struct instant *t) {
    *t = (struct instant){.whole = v.integer};
    return v.kind == VALUE_INT || (v.kind == VALUE_STRING && parse_number(history_text_bytes(h, v.string), t));
}

/* [value, time, ...], or a row as in Jepsen's test: {:val value, :sts time, ...}. */
static bool read_row(const struct history *h, struct value v, struct row *row) {
    if (v.kind != VALUE_LIST || v.size < 2) return false;
    struct value value = h->pool[v.first], time = h->pool[v.first + 1];
    if (value.kind == VALUE_LIST) {
        value = history_field(h, v, "val");
        time = history_field(h, v, "sts");
    }
    row->value = value.integer;
    row->add = NONE;
    return value.kind == VALUE_INT && read_time(h, time, &row->time);
}

/* Returns the first element that a read returned, or NIL. */
static struct value first_row(const struct history *h) {
    for (uint32_t op = 0; op < h->count; op++) {
        struct value v = h->result[op];
        if (!is_ok_read(h, op) || v.kind == VALUE_NIL) continue;
        if (v.kind != VALUE_LIST) break;
        if (v.size) return h->pool[v.first];
    }
    return VALUE_OF_NIL;
}

bool is_monotonic(const struct history *h) {
    struct row row;
    return read_row(h, first_row(h), &row);
}

bool has_monotonic_maps(const struct history *h) {
    return is_monotonic(h) && h->pool[first_row(h).first].kind == VALUE_LIST;
}

static int compare_times(const struct instant *a, const struct instant *b) {
    if (a->whole != b->whole) return a->whole < b->whole ? -1 : 1;
    return a->fraction < b->fraction ? -1 : a->fraction > b->fraction;
}

static int by_time(const void *x, const void *y) {
    const struct row *a = x, *b = y;
    int order = compare_times(&a->time, &b->time);
    return order ? order : a->value < b->value ? -1 : a->value > b->value;
}

struct rows { /* that an operation returned, in the order of their times, which is that of their values, too */
    struct row *all;
    uint32_t op, count;
};

/* An add returns one element. It counts as the argument if the add was invoked without one. */
static const struct value *rows_returned(const struct history *h, uint32_t op, uint32_t *count) {
    struct value v = h->result[op];
    *count = h->f[op] != OP_READ ? 1 : v.kind == VALUE_LIST ? v.size : 0;
    if (h->f[op] == OP_READ) return list_items(h, v);
    return v.kind == VALUE_LIST ? &h->result[op] : &h->argument[op];
}

static struct phrase show_element(const struct history *h, uint32_t op, const struct row *row) {
    uint32_t count;
    return show_value(h, rows_returned(h, op, &count)[row->at]);
}

static void report_disorder(struct key_check *k, uint32_t op, const struct row *a, const struct row *b) {
    buffer_printf(finding_start(&k->finding, 0, CAUSE_FAILED, &op, 1), "read %u returned %s and %s, %s", op,
                  show_element(k->h, op, a).text, show_element(k->h, op, b).text,
                  a->value == b->value ? "the same value twice" : "but the value with the later time must be greater");
}

/* False: the rows are wrong, or not understood, or the budget is spent. */
static bool rows_read(struct key_check *k, uint32_t op, struct rows *rows) {
    const struct value *elements = rows_returned(k->h, op, &rows->count);
    bool sorted = true;
    rows->op = op;
    if (k->h->f[op] == OP_READ && k->h->result[op].kind != VALUE_LIST && k->h->result[op].kind != VALUE_NIL) {
        key_unfit(k, op, "is a read that did not return a list");
        return false;
    }
    for (uint32_t i = 0; i < rows->count && key_continues(k); i++) {
        if (!read_row(k->h, elements[i], &rows->all[i])) {
            key_unfit(k, op, "returned an element that is not a list [value, time, ...]");
            return false;
        }
        rows->all[i].at = i;
        sorted = sorted && (i == 0 || by_time(&rows->all[i - 1], &rows->all[i]) < 0);
    }
    if (!key_continues(k)) return false;
    if (!sorted && !sort_within(&k->budget, rows->all, rows->count, sizeof *rows->all, by_time)) return false;
    for (uint32_t i = 1; i < rows->count && key_continues(k); i++)
        if (rows->all[i - 1].value >= rows->all[i].value) report_disorder(k, op, &rows->all[i - 1], &rows->all[i]);
    return key_continues(k);
}

/* Values have mostly no gaps, so the distance to the first one tells the place. */
static struct row *find_value(const struct rows *rows, int64_t value) {
    uint64_t guess = rows->count ? (uint64_t)value - (uint64_t)rows->all[0].value : 0;
    if (guess < rows->count && rows->all[guess].value == value) return &rows->all[guess];
    BISECT(uint32_t, at, 0, rows->count, rows->all[at].value < value);
    return at < rows->count && rows->all[at].value == value ? &rows->all[at] : nullptr;
}

static void report_conflict(struct key_check *k, uint32_t op, const struct row *row, const char *what, uint32_t other) {
    buffer_printf(finding_start(&k->finding, 0, CAUSE_FAILED, OPS(op, other)),
                  "operation %u returned %s, but %s (operation %u)", op, show_element(k->h, op, row).text, what, other);
}

/* What an operation returned, against the last read. */
static void compare_rows(struct key_check *k, const struct rows *rows, const struct rows *last, bool ended_before) {
    bool added = k->h->f[rows->op] != OP_READ;
    for (uint32_t i = 0; i < rows->count && key_continues(k); i++) {
        const struct row *row = &rows->all[i];
        struct row *same = find_value(last, row->value);
        if (!same && ended_before)
            report_conflict(k, rows->op, row, "it is missing from the last read", last->op);
        else if (!same && added)
            key_unread(k, 1, "adds");
        else if (same && compare_times(&same->time, &row->time) != 0)
            report_conflict(k, rows->op, row, "the value has a different time in the last read", last->op);
        else if (same && added && same->add != NONE)
            report_conflict(k, rows->op, row, "another add returned the same value", same->add);
        else if (same && added)
            same->add = rows->op;
    }
}

static void judge_monotonic(struct key_check *k, const uint32_t *ops, uint32_t count) {
    const struct history *h = k->h;
    uint32_t final = NONE, size_max = 1, size = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (!is_ok_read(h, ops[i])) continue;
        (void)rows_returned(h, ops[i], &size);
        size_max = size > size_max ? size : size_max;
        final = i;
    }
    if (final == NONE) {
        key_untested(k, "the elements were never read");
        return;
    }
    struct timeline t;
    struct rows last = {.all = memory_take(&k->memory, size, sizeof *last.all)};
    struct rows rows = {.all = memory_take(&k->memory, size_max, sizeof *rows.all)};
    if (!timeline_make(&t, h, ops, count, &k->memory) || !rows_read(k, ops[final], &last)) return;
    k->judged += last.count;
    for (uint32_t i = 0; i < count && key_continues(k); i++)
        if (i != final && h->status[ops[i]] == OP_OK && rows_read(k, ops[i], &rows))
            compare_rows(k, &rows, &last, t.returned[i] < t.invoked[final]);
}

/* Rows that a client inserts one after another appear in this order. A read that asks for them in the opposite order,
 * one after another, then finds every row that is older than one it has found. */

/* [k, [row or null, ...]], or the list alone; false: neither. */
static bool rows_of(const struct history *h, struct value v, struct value *rows) {
    if (v.kind != VALUE_LIST) return false;
    *rows = v;
    if (v.size == 2 && h->pool[v.first + 1].kind == VALUE_LIST) *rows = h->pool[v.first + 1];
    for (uint32_t i = 0; i < rows->size; i++)
        if (h->pool[rows->first + i].kind == VALUE_LIST) return false;
    return true;
}

bool is_sequential_writes(const struct history *h) {
    for (uint32_t op = 0; op < h->count; op++) {
        struct value v = h->result[op], rows;
        if (!is_ok_read(h, op)) continue;
        if (!rows_of(h, v, &rows) || rows.first == v.first) return false;
        if (h->pool[v.first].kind != VALUE_NIL) return value_is_scalar(h->pool[v.first]); /* nil: nothing written yet */
    }
    return false;
}

static void report_missing(struct key_check *k, uint32_t op, struct value found, uint32_t place) {
    buffer_printf(finding_start(&k->finding, 0, CAUSE_FAILED, &op, 1),
                  "read %u found %s, but row %u is missing, although it had been inserted earlier", op,
                  show_value(k->h, found).text, place + 1);
}

static void judge_read(struct key_check *k, uint32_t op) {
    struct value rows, found = VALUE_OF_NIL;
    if (!rows_of(k->h, k->h->result[op], &rows)) {
        key_unfit(k, op, "did not return [k, [row or null, ...]]");
        return;
    }
    for (uint32_t i = 0; i < rows.size && key_continues(k); i++) {
        struct value row = k->h->pool[rows.first + i];
        if (row.kind == VALUE_NIL && found.kind != VALUE_NIL) report_missing(k, op, found, i);
        k->judged += found.kind == VALUE_NIL && row.kind != VALUE_NIL && i + 1 < rows.size;
        found = row;
    }
}

static void judge_reads(struct key_check *k, const uint32_t *ops, uint32_t count) {
    for (uint32_t i = 0; i < count && key_continues(k); i++)
        if (is_ok_read(k->h, ops[i])) judge_read(k, ops[i]);
}

/* Causal reverse: a write is seen without one that had ended before it began. Strict serializability forbids it; plain
 * serializability does not.
 *
 * Of what a read saw, the write that began last has the most before it. Writes that ended before that are looked for in
 * the order of their ends, up to the first that is missing; so a read costs no more than its length. */
struct write {                  /* of one value; if it was written again, what was certain first */
    uint32_t op, sure;          /* the first that began, and the ok one that ended first, or NONE */
    uint32_t invoked, returned; /* positions */
    uint32_t seen_by;           /* the last read that saw it */
};

struct reverse {
    struct key_check *k;
    struct timeline t;
    struct element_table values; /* those that were written */
    struct write *writes;        /* by value */
    uint32_t *ended;             /* values, in the order in which their writes ended */
    uint32_t ended_count;
};

bool is_causal_reverse(const struct history *h) {
    bool read = false, written = false;
    for (uint32_t op = 0; op < h->count; op++) {
        struct value v = h->result[op];
        written |= h->f[op] == OP_WRITE;
        if (!is_ok_read(h, op) || v.kind == VALUE_NIL) continue;
        if (v.kind != VALUE_LIST || (v.size && !value_is_scalar(h->pool[v.first + v.size - 1]))) return false;
        read = true;
    }
    return read && written;
}

/* Returns false if the write is malformed; a read may then have seen its value. */
static bool take_write(struct reverse *r, uint32_t i) {
    uint32_t op = r->t.ops[i];
    if (!value_is_scalar(r->k->h->argument[op])) {
        key_unfit(r->k, op, "writes neither a number nor a string");
        return false;
    }
    struct write *w = &r->writes[element_number(&r->values, r->k->h->argument[op])];
    if (w->op == NONE) {
        w->op = op;
        w->invoked = r->t.invoked[i];
    }
    if (r->t.returned[i] < w->returned) {
        w->returned = r->t.returned[i];
        w->sure = op;
    }
    return true;
}

static void report_unwritten(struct reverse *r, uint32_t read, struct value v) {
    const struct history *h = r->k->h;
    uint32_t ops[2] = {read}, count = 1;
    for (uint32_t op = 0; op < h->count && count == 1; op++)
        if (h->f[op] == OP_WRITE && h->key[op] == r->k->key && history_value_equal(h, h->argument[op], v))
            ops[count++] = op;
    struct buffer *why = finding_start(&r->k->finding, 1, CAUSE_UNEXPECTED_VALUE, ops, count);
    buffer_printf(why, "read %u saw %s", read, show_value(h, v).text);
    if (count == 1)
        buffer_printf(why, ", which nobody wrote");
    else if (h->status[ops[1]] == OP_FAIL)
        buffer_printf(why, ", but write %u of it failed", ops[1]);
    else
        buffer_printf(why, " before write %u of it began", ops[1]);
}

static void report_reversed(struct reverse *r, uint32_t read, const struct write *seen, const struct write *missing) {
    const struct history *h = r->k->h;
    buffer_printf(finding_start(&r->k->finding, 2, CAUSE_CAUSAL_REVERSE, OPS(missing->sure, seen->op, read)),
                  "read %u saw %s but not %s, although write %u had ended before write %u began", read,
                  show_value(h, h->argument[seen->op]).text, show_value(h, h->argument[missing->sure]).text,
                  missing->sure, seen->op);
}

/* The write of what the read saw that began last, or NULL. What it saw must have been written by then. */
static const struct write *latest_seen(struct reverse *r, uint32_t i) {
    const struct history *h = r->k->h;
    struct value v = h->result[r->t.ops[i]];
    const struct write *latest = nullptr;
    for (uint32_t n = 0; n < v.size && key_continues(r->k); n++) {
        struct value element = h->pool[v.first + n];
        if (!value_is_scalar(element)) {
            key_unfit(r->k, r->t.ops[i], "returned elements that are neither numbers nor strings");
            return nullptr;
        }
        uint32_t id = element_find(&r->values, element);
        struct write *w = id != NONE ? &r->writes[id] : nullptr;
        if (!w || w->invoked > r->t.returned[i]) {
            report_unwritten(r, r->t.ops[i], element);
            return nullptr;
        }
        w->seen_by = i;
        if (!latest || w->invoked > latest->invoked) latest = w;
    }
    return latest;
}

static void judge_reverse_read(struct reverse *r, uint32_t i) {
    struct value v = r->k->h->result[r->t.ops[i]];
    if (v.kind == VALUE_NIL) return;
    if (v.kind != VALUE_LIST) {
        key_unfit(r->k, r->t.ops[i], "is a read that did not return a list");
        return;
    }
    const struct write *latest = latest_seen(r, i);
    for (uint32_t n = 0; latest && n < r->ended_count && key_continues(r->k); n++) {
        const struct write *before = &r->writes[r->ended[n]];
        if (before->returned > latest->invoked) break;
        r->k->judged += n == 0;
        if (before->seen_by != i) report_reversed(r, r->t.ops[i], latest, before);
    }
}

static void judge_reverse(struct key_check *k, const uint32_t *ops, uint32_t count) {
    struct reverse r = {.k = k,
                        .writes = memory_nones(&k->memory, count, sizeof *r.writes),
                        .ended = memory_take(&k->memory, count, sizeof *r.ended)};
    bool fits = timeline_make(&r.t, k->h, ops, count, &k->memory);
    element_table_start(&r.values, k->h, &k->budget);
    for (uint32_t at = 0; fits && at < r.t.positions && key_continues(k); at++) {
        uint32_t i = r.t.events[at] & ~EVENT_RETURN;
        if (k->h->f[ops[i]] != OP_WRITE || k->h->status[ops[i]] == OP_FAIL) continue;
        if (r.t.events[at] & EVENT_RETURN)
            r.ended[r.ended_count++] = element_find(&r.values, k->h->argument[ops[i]]);
        else
            fits = take_write(&r, i);
    }
    for (uint32_t i = 0; fits && i < count && key_continues(k); i++)
        if (is_ok_read(k->h, ops[i])) judge_reverse_read(&r, i);
    element_table_free(&r.values);
}

static const struct pattern {
    const char *name, *functions;
    void (*judge)(struct key_check *k, const uint32_t *ops, uint32_t count);
    const char *holds, *unit; /* what a valid verdict says, and what was counted in `judged` */
    const char *evidence;     /* the same in full, for struct judged */
} patterns[] = {
    {"write-skew", "insert", judge_inserts, "at most one insert succeeded for each key", "key",
     "keys with a successful and a failed insert"},
    {"monotonic", "read add", judge_monotonic, "values grow with time, and the last read has all of them", "value",
     "values in a last read"},
    {"sequential-writes", "read write add", judge_reads, "no read found a row without the rows inserted before it",
     "read", "reads of a row and an older one"},
    {"causal-reverse", "read write", judge_reverse, "every read that saw a write also saw all writes that preceded it",
     "read", "reads of a write that followed another"},
};

static void judge_history(const void *name, const struct history *h, const struct check_options *o,
                          struct check_result *out) {
    const struct pattern *p = patterns;
    struct key_check k = {.judged = 0};
    while (strcmp(p->name, name) != 0) p++;
    if (!key_check_start(&k, name, p->functions, h, o, out) || !key_check_all(&k, p->judge, out)) return;
    result_left_out_quietly(out, k.unread_count, "adds", NEVER_READ);
    result_set_read(out, JUDGED(k.judged, p->evidence), o, k.unread.text, "%s: %" PRIu64 " %s%s", p->holds, k.judged,
                    p->unit, plural(k.judged));
}

/*| @term write-skew [checks/isolation-patterns]
 *| For each key, at most one insert succeeds (G2).
 *|
 *| `insert` of `[key, [id, null]]` or `[key, [null, id]]` writes to the first or the second of two tables. It fails if
 *| either table has the key. The key may instead be in the `key` field. */

/*| @term monotonic [checks/isolation-patterns]
 *| Values grow with the database's timestamps, and the last read contains all values.
 *|
 *| `add` inserts the greatest value plus 1, and returns `[value, time]` or `{:val 1, :sts 100}`. The time can have up
 *| to 38 digits. `read` returns all rows.
 *|
 *| The model accepts stale reads. However, it reports a value as lost if the last read lacks it. */

/*| @term sequential-writes [checks/isolation-patterns]
 *| A read that finds a row also finds the rows that were inserted before it.
 *|
 *| `write` of k, or `add` of `[k, row]`, inserts rows. `read` of k returns `[k, [row or null, ...]]`, with the last row
 *| first. */

/*| @term causal-reverse [checks/isolation-patterns]
 *| A read that sees a write also sees all writes that ended before that write began.
 *|
 *| `write` inserts its value. `read` returns all values. The model accepts stale reads. */

void check_pattern(const char *name, const struct history *h, const struct check_options *o, struct check_result *out) {
    const struct evidence e = {.check = judge_history, .what = name, .words = KEEP_ALL};
    check_with_evidence(h, &e, o, out);
}
