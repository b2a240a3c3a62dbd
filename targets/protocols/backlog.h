/* The entries that the state machine has applied since the snapshot on offer (fx->snapshot). The driver keeps them.
 *
 * A replica that lacks compacted entries gets a snapshot, one chunk per round trip, and then the entries after it.
 * Under load, the log of its source may fill several times before that ends. So in every protocol but EPaxos, the
 * source does three things while a replica catches up:
 *
 * - It puts off its next snapshot while its log has room. Then it takes one and compacts its log, so writes never wait.
 * - It goes on sending the older snapshot, so the transfer does not start again. For this, it marks newer snapshots
 *   `keeps_offer`.
 * - It keeps the entries that it has applied since that snapshot in a *backlog* in memory, and sends them like any
 *   others.
 *
 * So one snapshot is enough if the link carries entries faster than the clients write them. The source turns to its
 * newest snapshot when the replica has caught up, or has been silent for 10 election timeouts. It also does so when the
 * backlog exceeds 256 MiB, or what the log holds plus twice the snapshot for each append message that may be
 * unanswered. */
#pragma once

#include "targets/protocols/protocol.h"

struct backlog {
    uint64_t base_index, base_term; /* of the snapshot on offer */
    struct backlog_item {
        uint64_t term;
        size_t offset; /* in `payloads` */
        uint32_t size;
        enum entry_kind kind;
    } *items;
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
