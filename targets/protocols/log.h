/* The entries of the durable log that are not compacted yet, in memory. Each payload is contiguous. */
#pragma once

#include "targets/protocols/backlog.h"
#include "targets/protocols/chunks.h"

struct log_item {
    uint64_t term, token; /* the protocol may use `token` freely */
    uint32_t offset, size;
    enum entry_kind kind;
};
struct log {
    struct log_item *items; /* two rings: the entries, and their payloads */
    uint8_t *bytes;
    uint32_t items_mask, bytes_capacity;
    uint64_t first, last;           /* first is last + 1 when empty */
    uint64_t base_index, base_term; /* of the entry before `first`: (0, 0), a snapshot, or a compacted entry */
    uint32_t bytes_head;            /* where the next payload goes */

    /* The rest belongs to replicated_log.h, and is unused in a redo log. The protocol raises `commit`. */
    bool memory_only; /* entries are never written, and count as durable at once; snapshots still go to disk */
    uint64_t commit, applied;
    uint64_t written;                /* the last append or truncation: the barrier of an acknowledgement */
    uint64_t durable_index;          /* entries up to here are on this disk */
    uint64_t cut_written, cut_index; /* pending truncation: on disk, entries from cut_index on may be the old ones */
    uint64_t snapshot_index;         /* of the newest durable snapshot */
    bool snapshot_pending;           /* one is being taken */
    uint64_t snapshot_keep_from;     /* the first index to keep once that is durable */
    const struct backlog *backlog;   /* the driver's; may be NULL */
    struct receiver receiver;
    bool installing; /* a received snapshot is being written; until then the log must not change */
    uint8_t installing_from;
};

size_t log_memory(const struct limits *l);
void log_init(struct log *log, const struct limits *l, void *memory);
static inline struct log_item *log_item(const struct log *log, uint64_t index) {
    assert(index >= log->first && index <= log->last);
    return &log->items[index & log->items_mask];
}
/* All entries after this index can be sent: from the log, or from the backlog. */
static inline uint64_t log_reach(const struct log *log) {
    return backlog_reach(log->backlog, log->base_index);
}
uint64_t log_compacted_term(const struct log *log, uint64_t index); /* log_term, for an index before the base */
/* Returns 0 if the term is unknown: before log_reach, or past the end. */
static inline uint64_t log_term(const struct log *log, uint64_t index) {
    if (index == log->base_index) return log->base_term;
    if (index < log->first) return log_compacted_term(log, index);
    return index > log->last ? 0 : log_item(log, index)->term;
}
static inline struct bytes log_payload(const struct log *log, uint64_t index) {
    const struct log_item *it = log_item(log, index);
    return bytes_of(log->bytes + it->offset, it->size);
}
uint64_t log_bytes_from(const struct log *log, uint64_t index); /* the size of the payloads from `index` on */
bool log_append(struct log *log, uint64_t term, uint8_t kind, uint64_t token, struct bytes payload);
/* Like log_append, but the caller fills in the payload. Returns NULL if the log is full. */
uint8_t *log_claim(struct log *log, uint64_t term, uint8_t kind, uint64_t token, size_t size);
void log_cut(struct log *log, uint64_t index);                  /* removes index and after */
void log_compact(struct log *log, uint64_t index);              /* removes up to and including index */
void log_reset(struct log *log, uint64_t index, uint64_t term); /* empty, after (index, term) */
/* Returns the largest index <= from whose term is <= term. Two logs can agree at most up to there. */
uint64_t log_meeting_point(const struct log *log, uint64_t from, uint64_t term);
