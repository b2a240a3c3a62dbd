/* The map from keys to entries. Every change goes through kv_table_replace, which keeps the totals and the indexes up
 * to date, so that nothing has to scan the table. */
#include "targets/kv/internal.h"

#define LIST_HASH_EMPTY UINT64_C(0x6c697374)

/* In a tree, an entry is this header, then the details unless they are those of a new key, and then the value. */
struct __attribute__((packed)) entry_header {
    uint64_t value_hash, changed;
    uint8_t kind;
    bool has_details;
};
struct entry_details {
    uint64_t created, version, lease;
};

static void store_entry(struct tree *t, const struct kv_entry *e) {
    const struct kv_row *row = &e->row;
    bool has_details = row->created != row->changed || row->version != 1 || row->lease;
    struct entry_header header = {e->value_hash, row->changed, row->value.kind, has_details};
    struct entry_details details = {row->created, row->version, row->lease};
    size_t value_at = sizeof header + (has_details ? sizeof details : 0);
    bool is_counter = row->value.kind == KV_COUNTER;

    uint8_t *out = tree_put(t, row->key, value_at + (is_counter ? sizeof row->value.counter : row->value.bytes.size));
    memcpy(out, &header, sizeof header);
    if (has_details) memcpy(out + sizeof header, &details, sizeof details);
    if (is_counter)
        memcpy(out + value_at, &row->value.counter, sizeof row->value.counter);
    else if (row->value.bytes.size)
        memcpy(out + value_at, row->value.bytes.data, row->value.bytes.size);
}

struct kv_entry kv_entry_decode(struct bytes key, struct bytes stored) {
    struct entry_header header;
    memcpy(&header, stored.data, sizeof header);
    struct entry_details details = {.created = header.changed, .version = 1};
    if (header.has_details) memcpy(&details, stored.data + sizeof header, sizeof details);
    size_t value_at = sizeof header + (header.has_details ? sizeof details : 0);

    struct kv_value value = {.kind = header.kind};
    if (value.kind == KV_COUNTER)
        memcpy(&value.counter, stored.data + value_at, sizeof value.counter);
    else
        value.bytes = bytes_of(stored.data + value_at, stored.size - value_at);
    return (struct kv_entry){{key, header.changed, details.created, details.version, details.lease, value},
                             header.value_hash};
}

struct kv_entry kv_table_get(const struct kv_table *t, struct bytes key) {
    struct bytes stored;
    return tree_get(&t->entries, key, &stored) ? kv_entry_decode(key, stored) : kv_absent(key);
}

/* `sign` is 1 to add the entry, and UINT64_MAX to subtract it. */
static ALWAYS_INLINE void add_to_totals(struct kv_table *t, const struct kv_entry *e, uint64_t key_hash,
                                        uint64_t sign) {
    if (!kv_exists(e)) return;
    uint64_t hash = hash_mix(hash_mix(key_hash, e->value_hash), e->row.changed);
    t->hash += sign * hash;
    t->detailed_hash += sign * hash_mix(hash_mix(hash_mix(hash, e->row.created), e->row.version), e->row.lease);
    t->count += sign;
    t->rows_bytes += sign * kv_row_size(&e->row);
}

static void move_to_lease(struct kv_table *t, struct bytes key, uint64_t from, uint64_t to) {
    uint8_t both[sizeof from + KV_KEY_BYTES_MAX];
    if (key.size) memcpy(both + sizeof from, key.data, key.size);
    memcpy(both, &from, sizeof from);
    if (from) tree_erase(&t->by_lease, bytes_of(both, sizeof from + key.size));
    memcpy(both, &to, sizeof to);
    if (to) tree_put(&t->by_lease, bytes_of(both, sizeof to + key.size), 0);
}

void kv_table_replace(struct kv_table *t, const struct kv_entry *old, const struct kv_entry *e) {
    struct bytes key = e->row.key;
    assert(key.size <= KV_KEY_BYTES_MAX && (kv_exists(e) || !e->row.lease));
    uint64_t key_hash = kv_key_hash(key);
    add_to_totals(t, old, key_hash, UINT64_MAX);
    add_to_totals(t, e, key_hash, 1);
    if (old->row.lease != e->row.lease) move_to_lease(t, key, old->row.lease, e->row.lease);
    if (t->tracks_unsaved) store_entry(&t->unsaved, e);

    if (kv_exists(e))
        store_entry(&t->entries, e);
    else
        tree_erase(&t->entries, key);
}

void kv_table_set(struct kv_table *t, const struct kv_entry *e) {
    struct kv_entry old = kv_table_get(t, e->row.key);
    kv_table_replace(t, &old, e);
}

void kv_table_count(struct kv_table *t, const struct kv_entry *e) {
    add_to_totals(t, e, kv_key_hash(e->row.key), 1);
}

static bool take_first_key(void *ctx, struct bytes key, struct bytes value) {
    *(struct bytes *)ctx = key;
    return false;
}

bool kv_table_first_of_lease(const struct kv_table *t, uint64_t lease, struct kv_key *out) {
    struct bytes both = {};
    tree_walk(&t->by_lease, bytes_of(&lease, sizeof lease), take_first_key, &both);
    if (!both.size || memcmp(both.data, &lease, sizeof lease) != 0) return false;
    kv_key_set(out, bytes_of(both.data + sizeof lease, both.size - sizeof lease));
    return true;
}

void kv_table_clear(struct kv_table *t) {
    tree_clear(&t->entries);
    tree_clear(&t->by_lease);
    tree_clear(&t->unsaved);
    *t = (struct kv_table){};
}

int kv_key_order(struct bytes a, struct bytes b) {
    return tree_key_order(a, b);
}

uint64_t kv_value_hash(const struct kv_value *v) {
    if (v->kind == KV_COUNTER) return hash_mix(KV_COUNTER, (uint64_t)v->counter);
    if (v->kind == KV_BYTES) return hash_bytes(v->bytes, KV_BYTES);
    uint64_t hash = LIST_HASH_EMPTY, element;
    for (size_t at = 0; at < v->bytes.size; at += sizeof element) {
        memcpy(&element, v->bytes.data + at, sizeof element);
        hash = hash_mix(hash, element);
    }
    return hash;
}
