/* Private to the log: the format of its files and the state that a stream of records describes (format.c), and the open
 * log, which recovery (recover.c) builds and the write path (wal.c) drives. Writing and recovery run the same state
 * transitions, so they cannot diverge.
 *
 * A segment file is a sequence of batches without gaps. A batch is a header followed by records. A segment's first
 * record is a START, which holds the whole state except the entries, so older segments can be deleted. All integers are
 * little-endian. */
#pragma once

#include "targets/wal/wal.h"

#define WAL_BATCH_MAGIC UINT32_C(0x314c5748)    /* "HWL1" */
#define WAL_SNAPSHOT_MAGIC UINT32_C(0x31535748) /* "HWS1" */
/* For a snapshot that depends on earlier ones. Releases without those would delete them, so they must refuse it. */
#define WAL_DEPENDENT_SNAPSHOT_MAGIC UINT32_C(0x32535748) /* "HWS2" */
#define WAL_BATCH_HEADER_BYTES 56
#define WAL_SNAPSHOT_HEADER_BYTES 56
#define WAL_RECORD_HEADER_BYTES 24
#define WAL_START_BYTES (WAL_RECORD_HEADER_BYTES + 9 * 8 + WAL_META_MAX) /* the size of a whole START record */

struct wal_batch_header {
    uint64_t segment, offset; /* the batch's position, so that a copy elsewhere is never valid */
    uint64_t number;          /* of the batch, rising by one over all segments */
    uint64_t durable_upto;    /* number of the last batch that was durable when this one was written */
    uint32_t body_size;
    uint64_t body_checksum;
};
void wal_batch_header_encode(const struct wal_batch_header *h, uint8_t out[WAL_BATCH_HEADER_BYTES]);
bool wal_batch_header_decode(struct bytes b, struct wal_batch_header *h);

struct wal_snapshot_reference {
    uint64_t id; /* names the file; 0: no snapshot */
    uint64_t index, term;
    uint64_t size, checksum; /* of the data */
};
void wal_snapshot_header_encode(const struct wal_snapshot_reference *s, uint32_t earlier,
                                uint8_t out[WAL_SNAPSHOT_HEADER_BYTES]);
bool wal_snapshot_header_decode(struct bytes b, struct wal_snapshot_reference *s, uint32_t *earlier);

uint64_t wal_checksum(struct bytes b);

/* The state after some sequence of records, without the contents of the entries. */
struct wal_state {
    uint8_t meta[WAL_META_MAX];
    uint64_t meta_size;
    struct wal_snapshot_reference snapshot;
    uint64_t keep_from;          /* entries below need not be kept */
    uint64_t log_first, log_end; /* the log holds [first, end); equal: empty, any index may come next */
};
/* Each returns false when the call breaks wal.h's rule about indices. */
bool wal_state_append(struct wal_state *s, uint64_t index);
void wal_state_truncate(struct wal_state *s, uint64_t index);
void wal_state_meta(struct wal_state *s, struct bytes meta);
void wal_state_snapshot(struct wal_state *s, const struct wal_snapshot_reference *snapshot, uint64_t keep_from,
                        bool reset);

enum wal_record_type { WAL_ENTRY = 1, WAL_TRUNCATE, WAL_META, WAL_SNAPSHOT, WAL_START };
struct wal_record {
    uint8_t type, kind;
    bool reset;
    uint64_t index, term;
    struct bytes payload;                   /* ENTRY, META */
    uint64_t keep_from;                     /* SNAPSHOT */
    struct wal_snapshot_reference snapshot; /* SNAPSHOT */
    struct wal_state state;                 /* START */
};
void wal_put_record(struct buffer *out, uint8_t type, uint8_t kind, uint64_t index, uint64_t term,
                    struct bytes payload);
void wal_put_snapshot(struct buffer *out, const struct wal_snapshot_reference *snapshot, uint64_t keep_from,
                      bool reset);
void wal_start_encode(const struct wal_state *s, uint8_t out[WAL_START_BYTES]);
/* False on malformed bytes; the payload points into the reader's memory. */
bool wal_record_decode(struct reader *r, struct wal_record *record);

/* File names: a prefix and a number in 16 hexadecimal digits, so that bytewise order is numeric order. */
#define WAL_SEGMENT_PREFIX "wal-"
#define WAL_SNAPSHOT_PREFIX "snap-"
void wal_file_name(const char *prefix, uint64_t number, char out[DISK_NAME_MAX + 1]);
bool wal_file_number(const char *prefix, const char *name, uint64_t *number);

#define WAL_SEGMENT_BYTES_DEFAULT (UINT32_C(8) << 20)
/* Space reserved before the pending records, so that a batch is one contiguous write. */
#define WAL_FRONT_BYTES (WAL_BATCH_HEADER_BYTES + WAL_START_BYTES)

struct wal_segment {
    uint64_t number;
    uint64_t entries_end; /* one past the greatest index that was ever written here */
};

/* A snapshot whose file is written. Its record joins a batch once the file is durable. */
struct wal_snapshot_job {
    struct wal_snapshot_reference snapshot;
    uint32_t earlier, file;
    bool reset;
    size_t record_at;        /* the offset of its record in `out` */
    uint64_t write_number;   /* of that record */
    struct wal_state before; /* the state that precedes it */
};

enum wal_syncing { WAL_SYNCING_NOTHING, WAL_SYNCING_BATCH, WAL_SYNCING_SNAPSHOT };

struct wal {
    struct disk *disk;
    uint64_t segment_bytes_max;
    struct wal_bugs bugs;

    struct wal_segment *segments; /* ascending without gaps; the last one is written to */
    size_t segments_count, segments_capacity;
    uint32_t file; /* of the last segment */
    bool file_open;
    uint64_t segment_bytes;
    uint64_t batch_number;  /* of the last batch written */
    uint64_t reset_segment; /* the entries of all segments before this one were dropped by a snapshot */

    struct buffer out; /* WAL_FRONT_BYTES of room, then the records that wait */
    uint64_t out_entries_end;
    struct wal_snapshot_job *jobs;
    size_t jobs_count, jobs_capacity;
    bool reset_next; /* the first record that waits is a snapshot that drops all entries */
    uint64_t oldest_snapshot_id, next_snapshot_id; /* the files in this range exist */
    uint64_t needed_snapshot_id;                   /* the oldest one that is needed once the next batch is durable */

    struct wal_state accepted; /* after all records */
    struct wal_state batched;  /* after all batches written, so before the first record that waits */

    uint64_t needed;                          /* the last write that must not wait for a later one */
    uint64_t written, batch_written, durable; /* write numbers: last accepted, last in a batch, last durable */
    enum wal_syncing syncing;
    uint64_t cookie;
    bool failed;
    bool held; /* see wal_hold */
    struct error error;
};

struct wal_segment *wal_add_segment(struct wal *w, uint64_t number);
