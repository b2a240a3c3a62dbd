/* Numbers for values, keys and pairs (elements.h). */
#include "checkers/key_check.h"

#define CLAIMED_AHEAD 256u /* so that most calls need not compute the claim */

uint64_t *map_put(struct map64 *m, uint64_t key, bool *fresh, struct budget *b, uint64_t *claimed) {
    return budget_claim_up_to(b, claimed, map64_bytes(m, 1)) ? map64_put(m, key, fresh) : nullptr;
}

void element_table_start(struct element_table *t, const struct history *h, struct budget *b) {
    *t = (struct element_table){.h = h, .budget = b};
    values_clear(&t->ids);
}

void element_table_free(struct element_table *t) {
    if (t->budget) budget_release(t->budget, t->claimed_bytes);
    values_free(&t->ids);
    map64_free(&t->other_pairs);
    free(t->by_id);
    free(t->values);
}

static bool claim(struct element_table *t, uint64_t more) {
    if (t->ids.count + t->count + more <= t->room) return true;
    more += CLAIMED_AHEAD;
    uint64_t arrays = (t->ids.count + more) * sizeof *t->by_id + (t->count + more) * sizeof *t->values;
    uint64_t bytes = values_bytes_with(&t->ids, more) + map64_bytes(&t->other_pairs, more) + 2 * arrays;
    if (!budget_claim_up_to(t->budget, &t->claimed_bytes, bytes)) return false;
    t->room = t->ids.count + t->count + more;
    return true;
}

static uint32_t intern(struct element_table *t, struct value v) {
    if (!claim(t, v.kind == VALUE_LIST ? values_in(t->h, v) : 1) && v.kind == VALUE_LIST) return NONE;
    uint32_t id = v.kind == VALUE_INT ? values_integer(&t->ids, v.integer) : values_intern(&t->ids, t->h, v);
    while (t->ids_count < t->ids.count) {
        ARRAY_ROOM(t->by_id, t->ids_count, t->ids_capacity);
        t->by_id[t->ids_count++] = (struct first_pair){NONE, NONE};
    }
    return id;
}

/* Returns the value's index in by_id, or NONE if it is a list that the budget does not allow. */
static inline uint32_t id_of(struct element_table *t, struct value v) {
    uint64_t at = (uint64_t)v.integer - t->ids.dense_first;
    return v.kind == VALUE_INT && at < t->ids.dense_size && t->ids.dense[at] ? t->ids.dense[at] : intern(t, v);
}

static uint32_t element_add(struct element_table *t, struct value v) {
    (void)claim(t, 1);
    ARRAY_ROOM(t->values, t->count, t->capacity);
    t->values[t->count] = v;
    return t->count++;
}

uint32_t pair_find(struct element_table *t, uint32_t key, struct value v) {
    uint32_t id = id_of(t, v);
    if (id == NONE) return NONE;
    if (t->by_id[id].key == key) return t->by_id[id].element;
    const uint64_t *element = map64_get(&t->other_pairs, (uint64_t)key << 32 | id);
    return element ? (uint32_t)*element : NONE;
}

uint32_t pair_number(struct element_table *t, uint32_t key, struct value v) {
    uint32_t id = id_of(t, v);
    bool fresh;
    if (id == NONE) return NONE;
    if (t->by_id[id].key == NONE) t->by_id[id] = (struct first_pair){key, element_add(t, v)};
    if (t->by_id[id].key == key) return t->by_id[id].element;
    uint64_t *element = map64_put(&t->other_pairs, (uint64_t)key << 32 | id, &fresh);
    if (fresh) *element = element_add(t, v);
    return (uint32_t)*element;
}

uint32_t key_number(struct element_table *t, struct value key) {
    if (!value_is_scalar(key)) return NONE;
    uint32_t id = id_of(t, key), usual = id;
    int64_t integer;
    if (t->by_id[id].key != NONE) return t->by_id[id].element;
    if (history_integer(t->h, key, &integer) && history_value_is(t->h, key, show("%" PRId64, integer).text))
        usual = id_of(t, VALUE_OF_INT(integer));
    if (t->by_id[usual].key == NONE) t->by_id[usual] = (struct first_pair){0, element_add(t, key)};
    t->by_id[id] = t->by_id[usual];
    return t->by_id[id].element;
}
