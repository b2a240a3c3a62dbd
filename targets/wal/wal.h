/* The write-ahead log of one node: an append-only record stream in segment files, plus snapshot files, on the
 * `struct disk` of base.h. The simulator and the node process run this same code; the faults happen below it.
 *
 * What it stores, in the order of the calls: log entries, truncations of the log's tail, a small meta blob (term,
 * vote, promised ballot: the protocol's own bytes), and snapshots. Every call below that writes returns a write
 * number, 1, 2, 3, ... since wal_open: the same number that a protocol's effects carry as barriers (protocol.h). A
 * write is durable when wal_durable() has reached its number.
 *
 * Group commit: writes collect in memory; wal_flush writes them as one batch and starts one sync; what arrives
 * meanwhile waits for the next batch. So at most one batch is unsynced at any time, and each batch header certifies
 * that everything before it was durable. That is what lets recovery tell a torn tail (bad bytes that no later valid
 * batch certifies: normal, and removed) from a corrupt middle (bad bytes below a certified position: refused,
 * with file and offset). Bit rot in the very last batch cannot be told from a torn tail by any log that stands alone;
 * see Alagappan et al., "Protocol-Aware Recovery for Consensus-Based Storage" (FAST'18).
 *
 * After a failed sync nothing may be assumed about the pages (Rebello et al., ATC'20): the log fails permanently and
 * the node must stop. */
#pragma once

#include "targets/protocols/protocol.h"

#define WAL_META_MAX 64                            /* bytes of a meta blob */
#define WAL_FIRST_FILE_NAME "wal-0000000000000001" /* empty in an empty log */

struct wal;

struct wal_bugs { /* planted bugs; all false in correct code */
    bool ignores_sync_errors, trusts_page_cache, refuses_torn_tail;
};

struct wal_options {
    uint32_t segment_bytes_max; /* a new segment starts beyond this; 0 means 8 MiB */
    struct wal_bugs bugs;
    /* The most snapshots that the caller lets wait for the disk at once; 0: any number. If there have been more, one
     * was durable, and so recovery knows that there was a log. */
    uint32_t pending_snapshots_max;
    bool only_reads; /* wal_open repairs nothing, and the caller may only close the log */
};

struct wal_recovered {
    uint8_t meta[WAL_META_MAX];
    size_t meta_size;                       /* 0: never written */
    uint64_t snapshot_index, snapshot_term; /* 0, 0: none */
    struct bytes snapshot;
    uint32_t earlier_snapshots; /* how many it depends on; see wal_read_snapshot */
    /* Contiguous indices, ascending, none below the last keep_from; may start at or below snapshot_index. */
    struct entry *entries;
    size_t entries_count;
    bool has_files;       /* there is a log on the disk, though it may be empty */
    uint64_t torn_bytes;  /* the size of the torn tail that was removed */
    struct buffer memory; /* owns the bytes of the snapshot and of the entries */
};

enum wal_status {
    WAL_OK,
    WAL_CORRUPT, /* durable data is corrupt; e names the file and offset */
    WAL_IO,      /* a disk call failed; e names the call, file and errno */
};

/* Recovers the log from the disk, or creates an empty one. Removes a torn tail, and makes that durable. The caller
 * frees `out` with wal_recovered_free. The disk must outlive the log. */
enum wal_status wal_open(struct disk *disk, struct wal_options options, struct wal **w, struct wal_recovered *out,
                         struct error *e);
/* Durably creates an empty log on a disk without one. Otherwise, its first file appears only with the first write. */
[[nodiscard]] int wal_create(struct disk *disk, struct error *e);
/* Reads and checks a snapshot that the recovered one depends on. The one just before it has the age 1. They are read
 * one at a time to save memory. */
[[nodiscard]] int wal_read_snapshot(struct wal *w, uint32_t age, struct buffer *out, struct error *e);
void wal_recovered_free(struct wal_recovered *r);
void wal_close(struct wal *w); /* frees memory; writes nothing */

/* Entries have contiguous ascending indices, except after a truncation or a snapshot beyond the log's end. */
uint64_t wal_append(struct wal *w, uint64_t index, uint64_t term, uint8_t kind, struct bytes payload);
/* Such an entry is no reason for a sync: it waits for another write, or for wal_need with its write number. */
uint64_t wal_append_lazily(struct wal *w, uint64_t index, uint64_t term, uint8_t kind, struct bytes payload);
void wal_need(struct wal *w, uint64_t written);
uint64_t wal_truncate(struct wal *w, uint64_t index); /* removes this entry and all after it */
uint64_t wal_meta(struct wal *w, struct bytes meta);
/* Copies `data` to a new snapshot file, syncs it, logs the switch, and then removes the old files, but for the last
 * `earlier` ones, on which the new one depends. Segments with only entries below keep_from are deleted. `reset` drops
 * all entries as of this write; use it for a received snapshot whose (index, term) is not in the log. Recovery skips
 * all entries below the greatest keep_from since the last reset, even those appended later. */
uint64_t wal_snapshot(struct wal *w, uint64_t index, uint64_t term, struct bytes data, uint32_t earlier,
                      uint64_t keep_from, bool reset);

/* Writes the pending batch and starts a sync, unless the batch is empty or a sync is running. Returns nonzero if the
 * log has failed. */
int wal_flush(struct wal *w);
/* While the log is held, wal_flush and wal_on_sync start nothing, so that more writes can join the batch. */
void wal_hold(struct wal *w, bool held);
/* The driver calls this when a sync completes. It starts the next write, if any: the record of a synced snapshot file,
 * or the next batch. Returns nonzero if the log has failed; wal_error says why. */
int wal_on_sync(struct wal *w, uint64_t cookie, int status);
uint64_t wal_written(const struct wal *w);  /* number of the last write accepted */
uint64_t wal_durable(const struct wal *w);  /* number of the last write that is durable */
const char *wal_error(const struct wal *w); /* NULL while healthy */
