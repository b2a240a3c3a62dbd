/* The changes that watches read: rows in order of their revisions, until they are compacted. */
#include "targets/kv/internal.h"

#include <stdlib.h>

void kv_changes_compact(struct kv_changes *c, uint64_t revision) {
    if (revision <= c->compacted) return;
    while (c->first < c->count && c->items[c->first].revision <= revision) c->first++;
    uint64_t gone = c->first < c->count ? c->items[c->first].offset - c->rows_gone : c->rows.size;
    c->rows.size -= gone;
    if (gone && c->rows.size) memmove(c->rows.data, c->rows.data + gone, c->rows.size);
    c->rows_gone += gone;
    c->compacted = revision;
}

void kv_change_add(struct kv *kv, const struct kv_row *row) {
    struct kv_changes *c = &kv->changes;
    uint64_t offset = c->rows_gone + c->rows.size;
    QUEUE_ROOM(c->items, c->first, c->count, c->capacity);
    c->items[c->count++] = (struct kv_change){row->changed, offset};
    kv_push_row(&c->rows, row);
    struct bytes added = bytes_of(c->rows.data + offset - c->rows_gone, c->rows_gone + c->rows.size - offset);
    c->hash = hash_mix(c->hash, hash_bytes(added, 0));

    /* An earlier change of the same revision has caused its compaction, so the rest of it is not kept either. */
    if (row->changed <= c->compacted) {
        c->rows.size -= added.size;
        c->count--;
    }
    /* Compacts half of the changes at once, because compaction moves the rest. */
    while (kv_at_limit(kv, KV_LIMIT_CHANGES, c->count - c->first > 2 * kv->limits.changes) ||
           kv_at_limit(kv, KV_LIMIT_CHANGE_BYTES, c->rows.size > kv->limits.change_bytes))
        kv_changes_compact(c, c->items[c->first + (c->count - c->first) / 2].revision);
}

static uint32_t first_since(const struct kv_changes *c, uint64_t revision) {
    BISECT(uint32_t, at, c->first, c->count, c->items[at].revision < revision);
    return at;
}

void kv_changes_since(struct kv *kv, struct bytes prefix, uint64_t from, struct buffer *out) {
    const struct kv_changes *c = &kv->changes;
    uint64_t upto = kv->revision;
    for (uint32_t i = first_since(c, from); i < c->count; i++) {
        uint64_t begin = c->items[i].offset - c->rows_gone;
        uint64_t end = i + 1 < c->count ? c->items[i + 1].offset - c->rows_gone : c->rows.size;
        if (kv_at_limit(kv, KV_LIMIT_ANSWER_BYTES, c->items[i].revision > upto)) break;
        struct bytes row = bytes_of(c->rows.data + begin, end - begin);
        bool fits = row.data[0] >= prefix.size && memcmp(row.data + 1, prefix.data, prefix.size) == 0;
        if (fits) buffer_append(out, row.data, row.size);
        if (out->size > kv->limits.answer_bytes) upto = c->items[i].revision;
    }
    kv_push_row(out, &(struct kv_row){.changed = upto});
}

static struct kv_row row_at(const struct kv_changes *c, uint32_t i) {
    uint64_t begin = c->items[i].offset - c->rows_gone;
    struct bytes rows = bytes_of(c->rows.data + begin, c->rows.size - begin);
    struct kv_row row;
    (void)kv_row_next(&rows, &row);
    return row;
}

bool kv_value_at(const struct kv_changes *c, struct bytes key, uint64_t revision, struct kv_value now,
                 struct kv_value *out) {
    uint32_t later = first_since(c, revision + 1);
    *out = now;
    for (uint32_t i = later; i > c->first; i--) {
        struct kv_row row = row_at(c, i - 1);
        if (!bytes_equal(row.key, key)) continue;
        *out = row.value;
        return true;
    }
    for (uint32_t i = later; i < c->count; i++) {
        struct kv_row row = row_at(c, i);
        if (!bytes_equal(row.key, key)) continue;
        *out = (struct kv_value){};
        return row.version == 1; /* it was not there before */
    }
    return true;
}

uint64_t kv_changes_hash(const struct kv *kv) {
    return hash_bytes(bytes_of(kv->changes.rows.data, kv->changes.rows.size), 0);
}

void kv_changes_clear(struct kv_changes *c) {
    c->first = c->count = 0;
    c->rows.size = 0;
    c->rows_gone = c->compacted = c->hash = 0;
}

void kv_changes_free(struct kv_changes *c) {
    free(c->items);
    buffer_free(&c->rows);
    *c = (struct kv_changes){};
}
