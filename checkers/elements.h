/* A table that numbers values from 0 in order of first use: the elements of a queue, the names of clients, keys, or
 * pairs of a key and a value. It claims its memory a little ahead. If the budget does not allow that, it marks the
 * budget as spent, but still numbers a value that is not a list. */
#pragma once

#include "checkers/internal.h"

struct element_table {
    const struct history *h;
    struct budget *budget;
    struct value *values; /* by element, as first used */
    uint32_t count, capacity;
    struct values ids;
    /* Most values have one key, so the first pair of each value is found by its id alone. */
    struct first_pair {
        uint32_t key, element; /* NONE if there is none */
    } *by_id;
    uint32_t ids_count, ids_capacity;
    struct map64 other_pairs;
    uint64_t room, claimed_bytes; /* the claim lasts for this many ids and elements together */
};
void element_table_start(struct element_table *t, const struct history *h, struct budget *b);
void element_table_free(struct element_table *t); /* t may be all zero */

uint32_t pair_find(struct element_table *t, uint32_t key, struct value v);   /* NONE if absent */
uint32_t pair_number(struct element_table *t, uint32_t key, struct value v); /* NONE if the budget is spent */
static inline uint32_t element_find(struct element_table *t, struct value v) {
    return pair_find(t, 0, v);
}
static inline uint32_t element_number(struct element_table *t, struct value v) { /* NONE for nil */
    return v.kind == VALUE_NIL ? NONE : pair_number(t, 0, v);
}
/* Like element_number, but NONE for lists. JSON has only strings as keys of maps, so "3" and 3 are the same key. */
uint32_t key_number(struct element_table *t, struct value key);

/* map64_put within the budget; *claimed is what the map has claimed so far. Returns NULL if the budget is spent. */
uint64_t *map_put(struct map64 *m, uint64_t key, bool *fresh, struct budget *b, uint64_t *claimed);
