/* The entries that the state machine has applied since the snapshot on offer (fx->snapshot). The driver keeps them.
 *
 * While a replica catches up, its source goes on taking snapshots and compacting its log, so that writes never wait.
 * But it marks them `keeps_offer`. The transfer of the older snapshot can then finish, and the entries after that
 * snapshot come from the backlog. See "Catching up" in docs/internals/protocols.md. */
#pragma once

#include "targets/protocols/protocol.h"

struct backlog {
    uint64_t base_index, base_term; /* of the snapshot on offer */
    struct backlog_item {
        uint64_t term;
        size_t offset; /* in `payloads` */
        uint32_t size;
        uint8_t kind;
    } * items;
    uint32_t count, capacity;
    struct buffer payloads;
};

/* Returns the index after which all entries can be sent, by a replica whose log is compacted up to `log_base`. `b` is
 * NULL if the driver keeps no backlog. */
static inline uint64_t backlog_reach(const struct backlog *b, uint64_t log_base) {
    return b && b->base_index < log_base && log_base <= b->base_index + b->count ? b->base_index : log_base;
}

static inline struct entry backlog_entry(const struct backlog *b, uint64_t index) {
    assert(index > b->base_index && index - b->base_index <= b->count);
    const struct backlog_item *it = &b->items[index - b->base_index - 1];
    return (struct entry){index, it->term, it->kind, bytes_of(b->payloads.data + it->offset, it->size)};
}
