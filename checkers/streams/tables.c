/* Keys, and pairs of a key and a value, as numbers. */
#include "checkers/streams/internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

uint64_t *map_put(struct map64 *m, uint64_t key, bool *fresh, struct budget *b, uint64_t *claimed) {
    if (!budget_claim_up_to(b, claimed, map64_bytes(m, 1))) return NULL;
    return map64_put(m, key, fresh);
}

bool key_table_make(struct key_table *t, const struct history *h, struct budget *b) {
    *t = (struct key_table){.h = h, .budget = b};
    uint64_t bytes = (h->strings.count + UINT64_C(1)) * sizeof *t->by_string;
    if (!budget_claim(b, bytes)) return false;
    t->by_string_bytes = bytes;
    t->by_string = xmalloc_large(bytes);
    memset(t->by_string, 0xff, bytes);
    return true;
}

/* Returns whether the text is an integer in its shortest form. */
static bool is_integer(struct bytes text, int64_t *integer) {
    char again[24];
    *integer = strtoll((const char *)text.data, NULL, 10);
    return bytes_equal(text, bytes_of(again, (size_t)snprintf(again, sizeof again, "%" PRId64, *integer)));
}

static uint32_t key_add(struct key_table *t, struct value key) {
    if (!BUDGET_ROOM(t->budget, t->keys, t->count, t->capacity)) return NONE;
    t->keys[t->count] = key;
    return t->count++;
}

static uint32_t integer_number(struct key_table *t, struct value key, int64_t integer) {
    bool fresh;
    uint64_t *number = map_put(&t->by_integer, (uint64_t)integer, &fresh, t->budget, &t->map_bytes);
    if (!number) return NONE;
    if (fresh) *number = key_add(t, key);
    return (uint32_t)*number;
}

uint32_t key_number(struct key_table *t, struct value key) {
    int64_t integer;
    if (key.kind == VALUE_INT) return integer_number(t, key, key.integer);
    if (key.kind != VALUE_STRING) return NONE;
    uint32_t *number = &t->by_string[key.string];
    if (*number == NONE)
        *number = is_integer(history_text_bytes(t->h, key.string), &integer) ? integer_number(t, key, integer)
                                                                             : key_add(t, key);
    return *number;
}

void key_table_free(struct key_table *t) {
    if (t->budget) budget_release(t->budget, t->by_string_bytes + t->map_bytes + t->capacity * sizeof *t->keys);
    map64_free(&t->by_integer);
    free(t->by_string);
    free(t->keys);
    *t = (struct key_table){0};
}

void pair_table_make(struct pair_table *t, const struct history *h, struct budget *b) {
    *t = (struct pair_table){.h = h, .budget = b};
    values_clear(&t->values);
}

/* The value's number; NONE: the budget is spent. */
static uint32_t pair_value(struct pair_table *t, struct value value) {
    uint64_t most = values_bytes_with(&t->values, values_in(t->h, value));
    if (!budget_claim_up_to(t->budget, &t->values_bytes, most)) return NONE;
    return values_intern(&t->values, t->h, value);
}

uint32_t pair_find(struct pair_table *t, uint32_t key, struct value value) {
    uint32_t id = pair_value(t, value);
    if (id >= t->by_value_count || t->by_value[id].key == NONE) return NONE;
    if (t->by_value[id].key == key) return t->by_value[id].number;
    const uint64_t *number = map64_get(&t->others, (uint64_t)key << 32 | id);
    return number ? (uint32_t)*number : NONE;
}

uint32_t pair_number(struct pair_table *t, uint32_t key, struct value value) {
    uint32_t id = pair_value(t, value);
    bool fresh;
    if (id == NONE) return NONE;
    while (t->by_value_count <= id) {
        if (!BUDGET_ROOM(t->budget, t->by_value, t->by_value_count, t->by_value_capacity)) return NONE;
        t->by_value[t->by_value_count++] = (struct pair){NONE, NONE};
    }
    struct pair *first = &t->by_value[id];
    if (first->key == NONE) *first = (struct pair){key, t->count++};
    if (first->key == key) return first->number;
    uint64_t *number = map_put(&t->others, (uint64_t)key << 32 | id, &fresh, t->budget, &t->map_bytes);
    if (number && fresh) *number = t->count++;
    return number ? (uint32_t)*number : NONE;
}

void pair_table_free(struct pair_table *t) {
    if (t->budget)
        budget_release(t->budget, t->values_bytes + t->map_bytes + t->by_value_capacity * sizeof *t->by_value);
    values_free(&t->values);
    map64_free(&t->others);
    free(t->by_value);
    *t = (struct pair_table){0};
}
