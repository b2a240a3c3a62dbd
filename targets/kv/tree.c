/* A copy-on-write B+ tree with reference counts (Rodeh, "B-trees, Shadowing, and Clones", 2008). Copies share nodes. A
 * change walks down from the root, copies each node on its way that is shared, and splits each that is full.
 *
 * Leaves and inner nodes have one form. The value of an inner node's item points to a child, which has the keys from
 * that item's key up to the next one's. The first child also has all lower keys, so its key is never compared.
 *
 * Nodes are removed when they are empty, but never merged. The height is still logarithmic in the number of insertions
 * (Sen and Tarjan, "Deletion Without Rebalancing in Multiway Search Trees", 2014). */
#include "targets/kv/tree.h"

#include <stdlib.h>

enum {
    ITEMS_MAX = 32,
    LEAF_BYTES = 2048,  /* a larger leaf is split, because the first change after a copy duplicates all of it */
    GROWTH_BYTES = 128, /* nodes grow and shrink by this much, so that few changes call realloc */
};

struct tree_node {
    uint32_t references;
    uint16_t count;
    bool is_leaf;
    uint32_t start[ITEMS_MAX + 1]; /* of each item in `data`, and then the end of the last */
    uint8_t data[];                /* for each item: the size of its key in two bytes, the key, the value */
};

static struct bytes key_at(const struct tree_node *n, uint32_t i) {
    uint16_t size;
    memcpy(&size, n->data + n->start[i], sizeof size);
    return bytes_of(n->data + n->start[i] + sizeof size, size);
}

static struct bytes value_at(const struct tree_node *n, uint32_t i) {
    size_t start = n->start[i] + sizeof(uint16_t) + key_at(n, i).size;
    return bytes_of(n->data + start, n->start[i + 1] - start);
}

static struct tree_node *child_at(const struct tree_node *n, uint32_t i) {
    struct tree_node *child;
    memcpy(&child, n->data + n->start[i + 1] - sizeof child, sizeof child);
    return child;
}

static void set_child(struct tree_node *n, uint32_t i, const struct tree_node *child) {
    memcpy(n->data + n->start[i + 1] - sizeof child, &child, sizeof child);
}

/* In a leaf, finds the item with this key, or else the place for it. In an inner node, finds the child for it. */
static uint32_t find(const struct tree_node *n, struct bytes key, bool *found) {
    uint32_t skipped = n->is_leaf ? 0 : 1, low = skipped, high = n->count;
    *found = true;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        int order = tree_key_order(key_at(n, middle), key);
        if (order == 0) return middle;
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    *found = false;
    return low - skipped;
}

bool tree_get(const struct tree *t, struct bytes key, struct bytes *value) {
    const struct tree_node *n = t->root;
    if (!n) return false;
    bool found;
    while (!n->is_leaf) n = child_at(n, find(n, key, &found));
    uint32_t i = find(n, key, &found);
    if (found) *value = value_at(n, i);
    return found;
}

static bool walk(const struct tree_node *n, struct bytes from, tree_visitor *visit, void *ctx) {
    bool found, goes_on = true;
    for (uint32_t i = find(n, from, &found); goes_on && i < n->count; i++) {
        goes_on = n->is_leaf ? visit(ctx, key_at(n, i), value_at(n, i)) : walk(child_at(n, i), from, visit, ctx);
        from.size = 0; /* later children are visited whole */
    }
    return goes_on;
}

bool tree_walk(const struct tree *t, struct bytes from, tree_visitor *visit, void *ctx) {
    return !t->root || walk(t->root, from, visit, ctx);
}

static size_t node_bytes(size_t data_size) {
    return (sizeof(struct tree_node) + data_size + GROWTH_BYTES - 1) / GROWTH_BYTES * GROWTH_BYTES;
}

static struct tree_node *node_new(bool is_leaf, size_t data_size) {
    struct tree_node *n = xmalloc(node_bytes(data_size));
    *n = (struct tree_node){.references = 1, .is_leaf = is_leaf};
    return n;
}

/* Returns a new node with the items from `first` on. */
static struct tree_node *copy_items(const struct tree_node *n, uint32_t first) {
    uint32_t size = n->start[n->count] - n->start[first];
    struct tree_node *copy = node_new(n->is_leaf, size);
    copy->count = (uint16_t)(n->count - first);
    for (uint32_t i = 0; i <= copy->count; i++) copy->start[i] = n->start[first + i] - n->start[first];
    memcpy(copy->data, n->data + n->start[first], size);
    return copy;
}

/* This function and the following ones may move a node, so each returns the node that replaces its argument. */
static struct tree_node *unshare(struct tree_node *n) {
    if (n->references == 1) return n;
    n->references--;
    for (uint32_t i = 0; !n->is_leaf && i < n->count; i++) child_at(n, i)->references++;
    return copy_items(n, 0);
}

/* Keeps the start of the item. */
static struct tree_node *resize_item(struct tree_node *n, uint32_t i, size_t size) {
    assert(n->references == 1);
    uint32_t old_end = n->start[i + 1], end = n->start[i] + (uint32_t)size, rest = n->start[n->count] - old_end;
    if (end == old_end) return n;

    size_t old_bytes = node_bytes(old_end + rest), bytes = node_bytes(end + rest);
    if (bytes > old_bytes) n = xrealloc(n, bytes);
    memmove(n->data + end, n->data + old_end, rest);
    if (bytes < old_bytes) n = xrealloc(n, bytes);
    for (uint32_t later = i + 1; later <= n->count; later++) n->start[later] = n->start[later] - old_end + end;
    return n;
}

static struct tree_node *insert_item(struct tree_node *n, uint32_t i, struct bytes key, size_t value_size) {
    assert(n->count < ITEMS_MAX && key.size <= UINT16_MAX);
    n->count++;
    memmove(n->start + i + 1, n->start + i, (n->count - i) * sizeof *n->start);

    uint16_t key_size = (uint16_t)key.size;
    n = resize_item(n, i, sizeof key_size + key.size + value_size);
    memcpy(n->data + n->start[i], &key_size, sizeof key_size);
    if (key.size) memcpy(n->data + n->start[i] + sizeof key_size, key.data, key.size);
    return n;
}

static struct tree_node *insert_child(struct tree_node *n, uint32_t i, const struct tree_node *child) {
    n = insert_item(n, i, key_at(child, 0), sizeof child);
    set_child(n, i, child);
    return n;
}

/* Returns NULL if that was the last item. */
static struct tree_node *remove_item(struct tree_node *n, uint32_t i) {
    n = resize_item(n, i, 0);
    memmove(n->start + i, n->start + i + 1, (n->count - i) * sizeof *n->start);
    if (--n->count > 0) return n;
    free(n);
    return nullptr;
}

static bool is_full(const struct tree_node *n) {
    return n->count == ITEMS_MAX || (n->is_leaf && n->count > 1 && n->start[n->count] > LEAF_BYTES);
}

static struct tree_node *split_child(struct tree_node *n, uint32_t i) {
    struct tree_node *left = unshare(child_at(n, i));
    const struct tree_node *right = copy_items(left, left->count / 2u);
    left->count /= 2;
    set_child(n, i, xrealloc(left, node_bytes(left->start[left->count])));
    return insert_child(n, i + 1, right);
}

/* The node must have room for one more item. */
static struct tree_node *put(struct tree_node *n, struct bytes key, size_t value_size, uint8_t **value) {
    n = unshare(n);
    bool found;
    uint32_t i = find(n, key, &found);
    if (n->is_leaf) {
        n = found ? resize_item(n, i, sizeof(uint16_t) + key.size + value_size) : insert_item(n, i, key, value_size);
        *value = n->data + n->start[i + 1] - value_size;
        return n;
    }

    if (is_full(child_at(n, i))) {
        n = split_child(n, i);
        i = find(n, key, &found);
    }
    set_child(n, i, put(child_at(n, i), key, value_size, value));
    return n;
}

uint8_t *tree_put(struct tree *t, struct bytes key, size_t value_size) {
    if (!t->root) t->root = node_new(true, 0);
    if (is_full(t->root)) t->root = insert_child(node_new(false, 0), 0, t->root);
    uint8_t *value;
    t->root = put(t->root, key, value_size, &value);
    return value;
}

static struct tree_node *erase(struct tree_node *n, struct bytes key) {
    n = unshare(n);
    bool found;
    uint32_t i = find(n, key, &found);
    if (n->is_leaf) return found ? remove_item(n, i) : n;

    const struct tree_node *child = erase(child_at(n, i), key);
    set_child(n, i, child);
    return child ? n : remove_item(n, i);
}

void tree_erase(struct tree *t, struct bytes key) {
    if (t->root) t->root = erase(t->root, key);
}

struct tree tree_copy(const struct tree *t) {
    if (t->root) t->root->references++;
    return *t;
}

static void release(struct tree_node *n) {
    if (--n->references > 0) return;
    for (uint32_t i = 0; !n->is_leaf && i < n->count; i++) release(child_at(n, i));
    free(n);
}

void tree_clear(struct tree *t) {
    if (t->root) release(t->root);
    t->root = nullptr;
}
