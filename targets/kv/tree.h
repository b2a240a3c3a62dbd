/* An ordered map from byte strings to byte strings that can be copied in constant time. A copy keeps its content while
 * the original changes, and needs memory only for the difference. So a snapshot costs nothing until it is read. */
#pragma once

#include "base/base.h"

struct tree { /* zero-initialise */
    struct tree_node *root;
};

/* What a tree returns points into it, and is valid until that tree changes. */
bool tree_get(const struct tree *t, struct bytes key, struct bytes *value);
/* Visits the items from the key `from` on, in order, until `visit` returns false. Returns whether it never did. */
typedef bool tree_visitor(void *ctx, struct bytes key, struct bytes value);
bool tree_walk(const struct tree *t, struct bytes from, tree_visitor *visit, void *ctx);

/* Adds or replaces an item. The caller fills in the returned value. `key` must not point into the tree. */
uint8_t *tree_put(struct tree *t, struct bytes key, size_t value_size);
void tree_erase(struct tree *t, struct bytes key); /* the key may be absent */
struct tree tree_copy(const struct tree *t);
void tree_clear(struct tree *t); /* also frees its memory */

/* Bytewise. Most keys are so short that a loop is faster than a call of memcmp. */
static inline int tree_key_order(struct bytes a, struct bytes b) {
    for (size_t i = 0; i < a.size && i < b.size; i++)
        if (a.data[i] != b.data[i]) return a.data[i] - b.data[i];
    return a.size < b.size ? -1 : a.size > b.size;
}
