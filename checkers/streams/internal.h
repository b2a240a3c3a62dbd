/* What the checks of streams share: keys, and pairs of a key and a value, as numbers. */
#pragma once

#include "checkers/key_check.h"

/* Keys as numbers, in order of first use. JSON has only strings as keys of maps, so "3" and 3 are the same key. */
struct key_table {
    const struct history *h;
    struct budget *budget;
    uint32_t *by_string;
    struct map64 by_integer;
    uint64_t map_bytes, by_string_bytes; /* claimed */
    struct value *keys;                  /* by number: as first used */
    uint32_t count, capacity;
};
bool key_table_make(struct key_table *t, const struct history *h, struct budget *b); /* false: the budget is spent */
uint32_t key_number(struct key_table *t, struct value key); /* NONE for nil and lists, or if the budget is spent */
void key_table_free(struct key_table *t);

/* map64_put within the budget; *claimed is what the map has claimed so far. NULL: the budget is spent. */
uint64_t *map_put(struct map64 *m, uint64_t key, bool *fresh, struct budget *b, uint64_t *claimed);

/* Pairs of a key, by its number, and a value, numbered in order of first use. Most values have one key, so that is
 * looked up by the value alone. */
struct pair {
    uint32_t key, number; /* NONE: there is none */
};
struct pair_table {
    const struct history *h;
    struct budget *budget;
    struct values values;
    struct pair *by_value;            /* the first pair of each value */
    struct map64 others;              /* all other pairs */
    uint64_t values_bytes, map_bytes; /* claimed */
    uint32_t by_value_count, by_value_capacity, count;
};
void pair_table_make(struct pair_table *t, const struct history *h, struct budget *b);
uint32_t pair_find(struct pair_table *t, uint32_t key, struct value value);   /* NONE: there is none */
uint32_t pair_number(struct pair_table *t, uint32_t key, struct value value); /* NONE: the budget is spent */
void pair_table_free(struct pair_table *t);
