/* Monotonic: each add inserts the greatest value plus 1, with the time of the database. So in the order of these times
 * the values grow, if the database's clock agrees with the order of its transactions. */
#include "checkers/transactions/patterns_internal.h"

#include <stdlib.h>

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
    *t = (struct instant){0};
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
static const struct value *elements_of(const struct history *h, uint32_t op, uint32_t *count) {
    struct value v = h->result[op];
    *count = h->f[op] != OP_READ ? 1 : v.kind == VALUE_LIST ? v.size : 0;
    if (h->f[op] == OP_READ) return list_items(h, v);
    return v.kind == VALUE_LIST ? &h->result[op] : &h->argument[op];
}

static struct phrase show_element(const struct history *h, uint32_t op, const struct row *row) {
    uint32_t count;
    return show_value(h, elements_of(h, op, &count)[row->at]);
}

static void report_disorder(struct pattern *p, uint32_t op, const struct row *a, const struct row *b) {
    buffer_printf(pattern_wrong(p, &op, 1), "read %u returned %s and %s, %s", op, show_element(p->k.h, op, a).text,
                  show_element(p->k.h, op, b).text,
                  a->value == b->value ? "the same value twice" : "but the value with the later time must be greater");
}

/* False: the rows are wrong, or not understood, or the budget is spent. */
static bool rows_read(struct pattern *p, uint32_t op, struct rows *rows) {
    const struct value *elements = elements_of(p->k.h, op, &rows->count);
    bool sorted = true;
    rows->op = op;
    if (p->k.h->f[op] == OP_READ && p->k.h->result[op].kind != VALUE_LIST && p->k.h->result[op].kind != VALUE_NIL) {
        pattern_unfit(p, op, "is a read that did not return a list");
        return false;
    }
    for (uint32_t i = 0; i < rows->count && pattern_continues(p); i++) {
        if (!read_row(p->k.h, elements[i], &rows->all[i])) {
            pattern_unfit(p, op, "returned an element that is not a list [value, time, ...]");
            return false;
        }
        rows->all[i].at = i;
        sorted = sorted && (i == 0 || by_time(&rows->all[i - 1], &rows->all[i]) < 0);
    }
    if (!pattern_continues(p)) return false;
    if (!sorted && !sort_within(&p->k.budget, rows->all, rows->count, sizeof *rows->all, by_time)) return false;
    for (uint32_t i = 1; i < rows->count && pattern_continues(p); i++)
        if (rows->all[i - 1].value >= rows->all[i].value) report_disorder(p, op, &rows->all[i - 1], &rows->all[i]);
    return pattern_continues(p);
}

/* Values have mostly no gaps, so the distance to the first one tells the place. */
static struct row *find_value(const struct rows *rows, int64_t value) {
    uint64_t guess = rows->count ? (uint64_t)value - (uint64_t)rows->all[0].value : 0;
    if (guess < rows->count && rows->all[guess].value == value) return &rows->all[guess];
    BISECT(uint32_t, at, 0, rows->count, rows->all[at].value < value);
    return at < rows->count && rows->all[at].value == value ? &rows->all[at] : NULL;
}

static void report_conflict(struct pattern *p, uint32_t op, const struct row *row, const char *what, uint32_t other) {
    buffer_printf(pattern_wrong(p, (uint32_t[]){op, other}, 2), "operation %u returned %s, but %s (operation %u)", op,
                  show_element(p->k.h, op, row).text, what, other);
}

/* What an operation returned, against the last read. */
static void compare_rows(struct pattern *p, const struct rows *rows, const struct rows *last, bool ended_before) {
    bool added = p->k.h->f[rows->op] != OP_READ;
    for (uint32_t i = 0; i < rows->count && pattern_continues(p); i++) {
        const struct row *row = &rows->all[i];
        struct row *same = find_value(last, row->value);
        p->unread_count += !same && added;
        if (!same && ended_before)
            report_conflict(p, rows->op, row, "it is missing from the last read", last->op);
        else if (!same && added)
            unread_note(&p->unread, p->k.h, p->key, "adds");
        else if (same && compare_times(&same->time, &row->time) != 0)
            report_conflict(p, rows->op, row, "the value has a different time in the last read", last->op);
        else if (same && added && same->add != NONE)
            report_conflict(p, rows->op, row, "another add returned the same value", same->add);
        else if (same && added)
            same->add = rows->op;
    }
}

static void judge_key(struct pattern *p, const uint32_t *ops, uint32_t count) {
    const struct history *h = p->k.h;
    uint32_t final = NONE, size_max = 1, size = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (!is_ok_read(h, ops[i])) continue;
        (void)elements_of(h, ops[i], &size);
        size_max = size > size_max ? size : size_max;
        final = i;
    }
    if (final == NONE) {
        unknown_note(&p->k.unknown, h, p->key, "the elements were never read");
        return;
    }
    uint32_t *invoked = memory_take(&p->k.memory, count, sizeof *invoked);
    uint32_t *returned = memory_take(&p->k.memory, count, sizeof *returned);
    struct rows last = {.all = memory_take(&p->k.memory, size, sizeof *last.all)};
    struct rows rows = {.all = memory_take(&p->k.memory, size_max, sizeof *rows.all)};
    if (budget_spent_now(&p->k.budget)) return;
    order_events(h, ops, count, invoked, returned);
    if (!rows_read(p, ops[final], &last)) return;
    p->judged += last.count;
    for (uint32_t i = 0; i < count && pattern_continues(p); i++)
        if (i != final && h->status[ops[i]] == OP_OK && rows_read(p, ops[i], &rows))
            compare_rows(p, &rows, &last, returned[i] < invoked[final]);
}

void check_monotonic(const struct history *h, const struct check_options *o, struct check_result *out) {
    static const struct pattern_kind kind = {
        .name = "monotonic",
        .functions = {"read", "add"},
        .judge = judge_key,
        .holds = "values grow with time, and the last read has all of them",
        .unit = "value",
        .evidence = "values in a last read",
    };
    pattern_check(&kind, h, o, out);
}
