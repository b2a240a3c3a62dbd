/* The backlog is one array of entries and one buffer of their payloads. */
#include "targets/node/backlog_store.h"

#include <stdlib.h>
#include <sys/param.h>

#define BACKLOG_BYTES_MAX ((uint64_t)256 << 20) /* the memory that a slow replica may cost its source */

void backlog_reset(struct backlog *b, uint64_t index, uint64_t term) {
    b->base_index = index;
    b->base_term = term;
    b->count = 0;
    b->payloads.size = 0;
}

void backlog_add(struct backlog *b, const struct effect *applied) {
    if (applied->index != b->base_index + b->count + 1) return;
    ARRAY_ROOM(b->items, b->count, b->capacity);
    b->items[b->count++] =
        (struct backlog_item){applied->term, b->payloads.size, (uint32_t)applied->bytes.size, applied->entry_kind};
    buffer_append(&b->payloads, applied->bytes.data, applied->bytes.size);
}

/* Copies the few entries that stay, so that the memory of a long backlog is released. */
void backlog_compact(struct backlog *b, uint64_t index, uint64_t term) {
    struct backlog rest = {.base_index = index, .base_term = term};
    for (uint64_t i = index + 1; i <= b->base_index + b->count; i++) {
        struct entry e = backlog_entry(b, i);
        backlog_add(&rest, &(struct effect){.index = i, .term = e.term, .entry_kind = e.kind, .bytes = e.payload});
    }
    backlog_free(b);
    *b = rest;
}

/* A round trip carries one chunk, or inflight_max messages of entries. So if a replica can keep up with the writes at
 * all, fewer than inflight_max times the snapshot's bytes are written during a transfer. The factor 2 allows for
 * loss. On top of that comes what the log holds of such entries, which either of its two limits may decide. */
bool backlog_is_too_long(const struct backlog *b, size_t snapshot_bytes, const struct config *c) {
    const struct limits *l = &c->limits;
    uint64_t bytes = b->payloads.size + (uint64_t)b->count * sizeof *b->items, log_bytes = l->log_bytes_max;
    if (b->count > l->log_entries_max) log_bytes = MIN(log_bytes, bytes / b->count * l->log_entries_max);
    return bytes > BACKLOG_BYTES_MAX || bytes > log_bytes + 2 * (uint64_t)l->inflight_max * snapshot_bytes;
}

void backlog_free(struct backlog *b) {
    free(b->items);
    buffer_free(&b->payloads);
    *b = (struct backlog){};
}
