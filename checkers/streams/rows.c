/* Reads, compares and prints the rows of rows_internal.h. */
#include "checkers/streams/rows_internal.h"

#include <inttypes.h>

const char *const row_field_names[ROW_FIELDS] = {"key", "value", "changed", "created", "version"};

bool is_list_by_key(const struct history *h, struct value list, uint32_t least, uint32_t most, struct budget *b) {
    for (uint32_t i = 0; i < list_size(list); i++) {
        uint32_t size = list_size(h->pool[list.first + i]);
        if (budget_spent(b) || size < least || size > most || key_at(h, list, i).kind != VALUE_STRING) return false;
    }
    return list.kind == VALUE_LIST || list.kind == VALUE_NIL;
}

bool are_rows(const struct history *h, struct value rows, struct budget *b) {
    if (!is_list_by_key(h, rows, ROW_FIELDS, ROW_FIELDS, b)) return false;
    for (uint32_t i = 0; i < list_size(rows); i++) {
        const struct value *row = h->pool + h->pool[rows.first + i].first;
        if (!value_is_scalar(row[ROW_VALUE])) return false;
        for (int field = ROW_CHANGED; field < ROW_FIELDS; field++)
            if (row[field].kind != VALUE_INT || row[field].integer == INT64_MAX) return false;
    }
    return true;
}

static int key_order(const struct history *h, struct value a, struct value b) {
    return order_texts(history_text_bytes(h, a.string), history_text_bytes(h, b.string));
}

bool keys_ascend(const struct history *h, struct value list, struct budget *b) {
    for (uint32_t i = 1; i < list_size(list) && !budget_spent(b); i++)
        if (key_order(h, key_at(h, list, i - 1), key_at(h, list, i)) >= 0) return false;
    return true;
}

const struct value *entry_find(const struct history *h, struct value list, struct value key) {
    BISECT(uint32_t, at, 0, list_size(list), key_order(h, key_at(h, list, at), key) < 0);
    return at < list_size(list) && key_order(h, key_at(h, list, at), key) == 0 ? &h->pool[list.first + at] : NULL;
}

struct row row_absent(struct value key) {
    return (struct row){{key, VALUE_OF_NIL, VALUE_OF_INT(0), VALUE_OF_INT(0), VALUE_OF_INT(0)}};
}

struct row row_find(const struct history *h, struct value rows, struct value key) {
    const struct value *entry = entry_find(h, rows, key);
    struct row row = row_absent(key);
    if (entry) memcpy(row.of, h->pool + entry->first, sizeof row.of);
    return row;
}

bool rows_equal(const struct history *h, const struct row *a, const struct row *b) {
    for (int field = 0; field < ROW_FIELDS; field++)
        if (!history_value_equal(h, a->of[field], b->of[field])) return false;
    return true;
}

struct phrase show_row(const struct history *h, const struct row *r) {
    if (!row_exists(r)) return show("no key %s", show_value(h, r->of[ROW_KEY]).text);
    return show("%s = %s (changed %" PRId64 ", created %" PRId64 ", version %" PRId64 ")",
                show_value(h, r->of[ROW_KEY]).text, show_value(h, r->of[ROW_VALUE]).text, r->of[ROW_CHANGED].integer,
                r->of[ROW_CREATED].integer, r->of[ROW_VERSION].integer);
}

static int word_index(const struct history *h, struct value word, const char *const *words, size_t count) {
    return word.kind == VALUE_STRING ? history_name_index(history_text_bytes(h, word.string), words, count) : -1;
}

int condition_holds(const struct history *h, struct value condition, struct value rows) {
    enum { EQUAL, UNEQUAL, LESS, GREATER, COMPARISONS };
    static const char *const comparisons[COMPARISONS] = {"=", "!=", "<", ">"};
    const struct value *parts = h->pool + condition.first;
    int field = word_index(h, parts[1], row_field_names, ROW_FIELDS);
    int how = word_index(h, parts[2], comparisons, COMPARISONS);
    if (field <= ROW_KEY || how < 0 || parts[3].kind == VALUE_LIST) return -1;
    struct value found = row_find(h, rows, parts[0]).of[field];
    if (how == EQUAL || how == UNEQUAL) return history_value_equal(h, found, parts[3]) == (how == EQUAL);
    if (field == ROW_VALUE || parts[3].kind != VALUE_INT) return -1;
    return how == LESS ? found.integer < parts[3].integer : found.integer > parts[3].integer;
}
