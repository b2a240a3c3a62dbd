/* The keys of a store with revisions, as a range read returns them: rows [key, value, changed, created, version], in
 * order of their keys. */
#pragma once

#include "checkers/streams/internal.h"

enum row_field { ROW_KEY, ROW_VALUE, ROW_CHANGED, ROW_CREATED, ROW_VERSION, ROW_FIELDS };
extern const char *const row_field_names[ROW_FIELDS];

struct row { /* of a key that does not exist, the value is nil and the numbers are 0 */
    struct value of[ROW_FIELDS];
};
static inline bool row_exists(const struct row *r) {
    return r->of[ROW_VALUE].kind != VALUE_NIL;
}

/* Is it a list of lists that begin with a string and have from `least` to `most` elements? */
bool is_list_by_key(const struct history *h, struct value list, uint32_t least, uint32_t most, struct budget *b);
bool are_rows(const struct history *h, struct value rows, struct budget *b);

/* For lists by key: */
static inline struct value key_at(const struct history *h, struct value list, uint32_t i) {
    return h->pool[h->pool[list.first + i].first];
}
bool keys_ascend(const struct history *h, struct value list, struct budget *b);
const struct value *entry_find(const struct history *h, struct value list, struct value key); /* NULL: none */

struct row row_absent(struct value key);
struct row row_find(const struct history *h, struct value rows, struct value key);
bool rows_equal(const struct history *h, const struct row *a, const struct row *b);
/* `"k" = 5 (changed 9, created 4, version 2)`, or `no key "k"` */
struct phrase show_row(const struct history *h, const struct row *r);

/* A condition is [key, field, comparison, operand]. 1: it holds, 0: it does not, -1: it is no condition. */
int condition_holds(const struct history *h, struct value condition, struct value rows);
