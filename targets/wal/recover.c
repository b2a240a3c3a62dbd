/* Opens a log: finds its files, replays them, classifies a bad batch, and loads the snapshot. The disk is changed only
 * after all that has succeeded.
 *
 * A bad batch is a torn tail unless something proves that it was durable. Proof is (a) a later segment, which is
 * created only when everything before it is durable; (b) being in the only segment, if that is not the first ever,
 * because older ones are deleted only once it is durable; or (c) a later batch header, found by its magic, checksum and
 * position. A batch with valid checksums but invalid records is also corrupt.
 *
 * A crash may undo each removal separately, so old segments may reappear with gaps. Only the unbroken run of numbers up
 * to the newest counts. Its first and last states show whether it is complete. */
#include "targets/wal/internal.h"

#include <stdlib.h>

#define NAMES_AT_FIRST 32

struct segment_file {
    uint64_t number, size;
    const uint8_t *data;
    uint64_t entries_end;
};

struct recovery {
    struct disk *disk;
    struct wal_recovered *out;
    struct error *e;
    bool is_corrupt; /* otherwise a failure is an error of the disk */
    char (*names)[DISK_NAME_MAX + 1];
    size_t names_count;
    struct segment_file *segments; /* the unbroken run up to the newest */
    size_t segments_count;

    struct wal_state state;  /* after the records read so far */
    uint64_t available_from; /* the first index in out->entries; earlier ones were in deleted segments */
    size_t entries_capacity;
    uint64_t reset_segment;
    uint64_t batch_number;            /* of the last good batch */
    uint64_t good_end, last_batch_at; /* in the newest segment */
};

static int io_error(struct recovery *r, const char *call, const char *name, int error) {
    return error_set(r->e, "%s: %s: %s", name, call, strerror(-error));
}

static int corrupt(struct recovery *r, const char *prefix, uint64_t number, uint64_t offset, const char *what) {
    char name[DISK_NAME_MAX + 1];
    wal_file_name(prefix, number, name);
    r->is_corrupt = true;
    return error_set(r->e,
                     "%s: offset %llu: %s; the disk lost or changed durable data; leave this node down, because an "
                     "empty disk or a backup can make the cluster lose writes",
                     name, (unsigned long long)offset, what);
}

static int list_names(struct recovery *r) {
    int room, count = NAMES_AT_FIRST;
    do {
        room = count;
        r->names = xrealloc(r->names, (size_t)room * sizeof *r->names);
        count = r->disk->ops->list(r->disk, r->names, (size_t)room);
    } while (count > room);
    if (count < 0) return io_error(r, "list", "directory", count);
    r->names_count = (size_t)count;
    return 0;
}

/* Keeps the unbroken run of segment numbers up to the newest. */
static void choose_segments(struct recovery *r) {
    uint64_t number;
    for (size_t i = 0; i < r->names_count; i++) {
        if (!wal_file_number(WAL_SEGMENT_PREFIX, r->names[i], &number)) continue;
        if (!r->segments) r->segments = xcalloc(r->names_count, sizeof *r->segments);
        bool follows = r->segments_count && r->segments[r->segments_count - 1].number + 1 == number;
        if (!follows) r->segments_count = 0;
        r->segments[r->segments_count++].number = number;
    }
}

static int file_size(struct recovery *r, const char *name, uint64_t *size) {
    uint32_t file;
    int error = r->disk->ops->open(r->disk, name, false, &file);
    if (error) return io_error(r, "open", name, error);
    error = r->disk->ops->size(r->disk, file, size);
    r->disk->ops->close(r->disk, file);
    return error ? io_error(r, "size", name, error) : 0;
}

/* Appends a whole file to `memory`. That was reserved earlier, so pointers into it stay valid. */
static int file_read(struct recovery *r, const char *name, uint64_t size, struct buffer *memory, const uint8_t **data) {
    assert(size <= memory->capacity - memory->size);
    uint32_t file;
    int error = r->disk->ops->open(r->disk, name, false, &file);
    if (error) return io_error(r, "open", name, error);
    *data = memory->data + memory->size;
    error = size ? r->disk->ops->read(r->disk, file, 0, memory->data + memory->size, (size_t)size) : 0;
    r->disk->ops->close(r->disk, file);
    if (error) return io_error(r, "read", name, error);
    memory->size += (size_t)size;
    return 0;
}

static int read_segments(struct recovery *r) {
    uint64_t total = 0, number, size;
    char name[DISK_NAME_MAX + 1];
    for (size_t i = 0; i < r->names_count; i++) {
        if (!wal_file_number(WAL_SNAPSHOT_PREFIX, r->names[i], &number)) continue;
        if (file_size(r, r->names[i], &size)) return -1;
        if (size > total) total = size; /* only one of them is read */
    }
    for (size_t i = 0; i < r->segments_count; i++) {
        wal_file_name(WAL_SEGMENT_PREFIX, r->segments[i].number, name);
        if (file_size(r, name, &r->segments[i].size)) return -1;
        total += r->segments[i].size;
    }
    buffer_reserve(&r->out->memory, (size_t)total + 1); /* never NULL, also when all files are empty */
    for (size_t i = 0; i < r->segments_count; i++) {
        wal_file_name(WAL_SEGMENT_PREFIX, r->segments[i].number, name);
        if (file_read(r, name, r->segments[i].size, &r->out->memory, &r->segments[i].data)) return -1;
    }
    return 0;
}

/* Drops entries that the log no longer holds, after a change of its bounds. */
static void trim_entries(struct recovery *r) {
    const struct wal_state *s = &r->state;
    if (s->log_end <= r->available_from) {
        r->available_from = s->log_end;
        r->out->entries_count = 0;
    } else {
        r->out->entries_count = (size_t)(s->log_end - r->available_from);
    }
}

static bool replay_entry(struct recovery *r, struct segment_file *segment, const struct wal_record *record) {
    struct wal_recovered *out = r->out;
    if (!wal_state_append(&r->state, record->index)) return false;
    if (r->state.log_first == record->index) { /* the log begins here: it was empty, or a snapshot covers a gap */
        r->available_from = record->index;
        out->entries_count = 0;
    }
    ARRAY_ROOM(out->entries, out->entries_count, r->entries_capacity);
    out->entries[out->entries_count++] = (struct entry){record->index, record->term, record->kind, record->payload};
    if (segment->entries_end < record->index + 1) segment->entries_end = record->index + 1;
    return true;
}

/* Replays a START record. The first one sets the state, and later ones must match it. */
static bool replay_start(struct recovery *r, const struct segment_file *segment, const struct wal_record *record) {
    if (segment != r->segments) {
        uint8_t known[WAL_START_BYTES], claimed[WAL_START_BYTES];
        wal_start_encode(&r->state, known);
        wal_start_encode(&record->state, claimed);
        return memcmp(known, claimed, sizeof known) == 0;
    }
    r->state = record->state;
    r->available_from = r->state.log_end;
    return true;
}

static bool replay_record(struct recovery *r, struct segment_file *segment, const struct wal_record *record,
                          bool first_in_segment) {
    if ((record->type == WAL_START) != first_in_segment) return false;
    switch (record->type) {
    case WAL_ENTRY: return replay_entry(r, segment, record);
    case WAL_TRUNCATE:
        wal_state_truncate(&r->state, record->index);
        trim_entries(r);
        return true;
    case WAL_META: wal_state_meta(&r->state, record->payload); return true;
    case WAL_SNAPSHOT:
        wal_state_snapshot(&r->state, &record->snapshot, record->keep_from, record->reset);
        if (record->reset) {
            r->reset_segment = segment->number;
            r->available_from = r->state.log_end;
            r->out->entries_count = 0;
        }
        return true;
    case WAL_START: return replay_start(r, segment, record);
    default: return false;
    }
}

/* Reads the batch at this offset, if it is complete and is the expected one. */
static bool batch_at(const struct recovery *r, const struct segment_file *segment, uint64_t offset,
                     struct wal_batch_header *h) {
    struct bytes rest = bytes_of(segment->data + offset, (size_t)(segment->size - offset));
    if (!wal_batch_header_decode(rest, h)) return false;
    bool first_known = segment == r->segments && offset == 0;
    uint64_t number = !first_known ? r->batch_number + 1 : segment->number == 1 ? 1 : h->number;
    return h->segment == segment->number && h->offset == offset && h->number == number && h->durable_upto < number &&
           h->body_size > 0 && h->body_size <= rest.size - WAL_BATCH_HEADER_BYTES &&
           h->body_checksum == wal_checksum(bytes_of(rest.data + WAL_BATCH_HEADER_BYTES, h->body_size));
}

/* Looks behind a bad batch for the header of a later one, which would prove that the bad one was durable. */
static bool proven_durable(const struct recovery *r, const struct segment_file *segment, uint64_t offset) {
    static const uint32_t magic = WAL_BATCH_MAGIC;
    const uint8_t *at = segment->data + offset, *end = segment->data + segment->size;
    while (++at < end && (at = memmem(at, (size_t)(end - at), &magic, sizeof magic))) {
        struct wal_batch_header h;
        if (wal_batch_header_decode(bytes_of(at, (size_t)(end - at)), &h) && h.segment == segment->number &&
            h.offset == (uint64_t)(at - segment->data) && h.durable_upto > r->batch_number)
            return true;
    }
    return false;
}

static int replay_batch(struct recovery *r, struct segment_file *segment, uint64_t offset,
                        const struct wal_batch_header *h) {
    uint64_t body_at = offset + WAL_BATCH_HEADER_BYTES;
    struct reader reader = {segment->data + body_at, h->body_size, 0, false};
    while (reader.offset < reader.size) {
        size_t record_at = reader.offset;
        struct wal_record record;
        if (!wal_record_decode(&reader, &record) ||
            !replay_record(r, segment, &record, offset == 0 && record_at == 0)) {
            return corrupt(r, WAL_SEGMENT_PREFIX, segment->number, body_at + record_at,
                           "a record contradicts those before it");
        }
    }
    r->batch_number = h->number;
    r->last_batch_at = offset;
    return 0;
}

static int replay_segment(struct recovery *r, struct segment_file *segment) {
    bool oldest = segment == r->segments, newest = segment == r->segments + r->segments_count - 1;
    uint64_t offset = 0;
    struct wal_batch_header h;
    while (offset < segment->size && batch_at(r, segment, offset, &h)) {
        if (replay_batch(r, segment, offset, &h)) return -1;
        offset += WAL_BATCH_HEADER_BYTES + h.body_size;
    }
    r->good_end = offset;
    if (offset == segment->size && offset > 0) return 0;
    if (!newest)
        return corrupt(r, WAL_SEGMENT_PREFIX, segment->number, offset, "bad batch, and a later segment exists");
    if (oldest && segment->number > 1 && offset == 0)
        return corrupt(r, WAL_SEGMENT_PREFIX, segment->number, 0, "bad first batch, and the older segments are gone");
    if (offset < segment->size && proven_durable(r, segment, offset))
        return corrupt(r, WAL_SEGMENT_PREFIX, segment->number, offset, "bad batch, and a later batch exists");
    r->out->torn_bytes = segment->size - offset;
    return 0;
}

static int finish_entries(struct recovery *r) {
    const struct wal_state *s = &r->state;
    struct wal_recovered *out = r->out;
    uint64_t needed_from = s->log_first > s->keep_from ? s->log_first : s->keep_from;
    if (needed_from < s->log_end && r->available_from > needed_from)
        return corrupt(r, WAL_SEGMENT_PREFIX, r->segments[0].number - 1, 0,
                       "a segment that is still needed is missing");
    size_t drop = 0;
    while (drop < out->entries_count && out->entries[drop].index < s->keep_from) drop++;
    out->entries_count -= drop;
    if (drop) memmove(out->entries, out->entries + drop, out->entries_count * sizeof *out->entries);
    return 0;
}

static int check_snapshots_exist(struct recovery *r, uint64_t first, uint64_t last) {
    uint64_t id;
    for (size_t i = 0; i < r->names_count; i++) /* they are sorted */
        if (wal_file_number(WAL_SNAPSHOT_PREFIX, r->names[i], &id) && id == first) first++;
    return first > last ? 0 : corrupt(r, WAL_SNAPSHOT_PREFIX, first, 0, "the snapshot's file is gone");
}

static int load_snapshot(struct recovery *r) {
    const struct wal_snapshot_reference *wanted = &r->state.snapshot;
    if (wanted->id == 0) return 0;
    char name[DISK_NAME_MAX + 1];
    wal_file_name(WAL_SNAPSHOT_PREFIX, wanted->id, name);
    if (check_snapshots_exist(r, wanted->id, wanted->id)) return -1;
    uint64_t size;
    const uint8_t *data = nullptr;
    if (file_size(r, name, &size) || file_read(r, name, size, &r->out->memory, &data)) return -1;
    struct wal_snapshot_reference found;
    if (!wal_snapshot_header_decode(bytes_of(data, (size_t)size), &found, &r->out->earlier_snapshots) ||
        found.id != wanted->id || found.index != wanted->index || found.term != wanted->term ||
        found.size != wanted->size || found.checksum != wanted->checksum)
        return corrupt(r, WAL_SNAPSHOT_PREFIX, wanted->id, 0, "the header of the snapshot file does not match the log");
    struct bytes body = bytes_of(data + WAL_SNAPSHOT_HEADER_BYTES, (size_t)size - WAL_SNAPSHOT_HEADER_BYTES);
    if (body.size != wanted->size || wal_checksum(body) != wanted->checksum)
        return corrupt(r, WAL_SNAPSHOT_PREFIX, wanted->id, WAL_SNAPSHOT_HEADER_BYTES, "the snapshot's data is wrong");
    r->out->snapshot = body;
    r->out->snapshot_index = wanted->index;
    r->out->snapshot_term = wanted->term;
    return check_snapshots_exist(r, wanted->id - r->out->earlier_snapshots, wanted->id);
}

/* Ids begin at 1. */
static uint64_t oldest_snapshot_id(const struct recovery *r) {
    return r->state.snapshot.id ? r->state.snapshot.id - r->out->earlier_snapshots : 1;
}

/* Removes files that the log no longer refers to, because a crash prevented or undid their removal. */
static int remove_strays(struct recovery *r) {
    for (size_t i = 0; i < r->names_count; i++) {
        uint64_t number;
        bool stray = false;
        if (wal_file_number(WAL_SNAPSHOT_PREFIX, r->names[i], &number))
            stray = number < oldest_snapshot_id(r) || number > r->state.snapshot.id;
        if (wal_file_number(WAL_SEGMENT_PREFIX, r->names[i], &number)) stray = number < r->segments[0].number;
        if (!stray) continue;
        int error = r->disk->ops->remove(r->disk, r->names[i]);
        if (error) return io_error(r, "remove", r->names[i], error);
    }
    int error = r->disk->ops->sync_dir(r->disk);
    return error ? io_error(r, "sync", "directory", error) : 0;
}

/* Removes the torn tail and makes the rest durable. The last batch is rewritten, because after a failed sync the cache
 * may mark unwritten pages as clean, and a sync alone would do nothing. */
static int repair_newest(struct recovery *r, struct wal *w) {
    const struct disk_ops *ops = r->disk->ops;
    const struct segment_file *newest = &r->segments[r->segments_count - 1];
    char name[DISK_NAME_MAX + 1];
    wal_file_name(WAL_SEGMENT_PREFIX, newest->number, name);
    int error = ops->open(r->disk, name, false, &w->file);
    if (error) return io_error(r, "open", name, error);
    w->file_open = true;
    if (r->good_end < newest->size) {
        error = ops->truncate(r->disk, w->file, r->good_end);
        if (error) return io_error(r, "truncate", name, error);
    }
    if (w->bugs.trusts_page_cache && r->good_end == newest->size) return 0;
    if (r->good_end > 0) {
        error = ops->write(r->disk, w->file, r->last_batch_at, newest->data + r->last_batch_at,
                           (size_t)(r->good_end - r->last_batch_at));
        if (error) return io_error(r, "write", name, error);
    }
    error = ops->sync_now(r->disk, w->file);
    return error ? io_error(r, "sync", name, error) : 0;
}

static void continue_from(struct wal *w, const struct recovery *r) {
    for (size_t i = 0; i < r->segments_count; i++)
        wal_add_segment(w, r->segments[i].number)->entries_end = r->segments[i].entries_end;
    memcpy(r->out->meta, r->state.meta, sizeof r->out->meta);
    r->out->meta_size = (size_t)r->state.meta_size;
    w->segment_bytes = r->good_end;
    w->batch_number = r->batch_number;
    w->reset_segment = r->reset_segment;
    w->accepted = w->batched = r->state;
    w->next_snapshot_id = r->state.snapshot.id + 1; /* any greater one was a stray */
    w->oldest_snapshot_id = w->needed_snapshot_id = oldest_snapshot_id(r);
}

/* Without a log, all snapshots would count as strays, and be removed. */
static int check_log_exists(struct recovery *r, uint32_t pending_snapshots_max) {
    if (r->segments_count || !pending_snapshots_max) return 0;
    uint64_t id;
    for (size_t i = 0; i < r->names_count; i++)
        if (wal_file_number(WAL_SNAPSHOT_PREFIX, r->names[i], &id) && id > pending_snapshots_max)
            return corrupt(r, WAL_SNAPSHOT_PREFIX, id, 0, "the log files of this snapshot are gone");
    return 0;
}

static int recover(struct recovery *r, struct wal *w, const struct wal_options *options) {
    choose_segments(r);
    if (check_log_exists(r, options->pending_snapshots_max)) return -1;
    if (read_segments(r)) return -1;
    for (size_t i = 0; i < r->segments_count; i++)
        if (replay_segment(r, &r->segments[i])) return -1;
    if (r->out->torn_bytes && w->bugs.refuses_torn_tail)
        return corrupt(r, WAL_SEGMENT_PREFIX, r->segments[r->segments_count - 1].number, r->good_end, "bad batch");
    if (finish_entries(r) || load_snapshot(r)) return -1;
    r->out->has_files = r->segments_count > 0;
    if (options->only_reads) return 0;
    if (r->segments_count && repair_newest(r, w)) return -1;
    return remove_strays(r);
}

/*| @term damaged-log [targets/store]
 *| What a bundled node does about damaged bytes in its log, and about a failed sync.
 *|
 *| The log consists of batches of entries, and each batch records the position up to which the log was durable. When a
 *| node restarts, it checks the log:
 *|
 *| - Damaged bytes after the last position that is recorded as durable are an incomplete last write. The log cuts them
 *|   off.
 *| - Damaged bytes before that position are corruption. The node reports the file and the offset and refuses to start.
 *| - Damage in the very last batch can be an incomplete write or corruption. A node cannot distinguish the two without
 *|   the logs of other nodes, so it treats the damage as an incomplete write (Alagappan et al., FAST 2018).
 *|
 *| After a failed sync, the log accepts no more writes. The process must exit and recover (Rebello et al., ATC 2020).
 *|
 *| See [how to replace a node with a damaged log](kv.md#a-node-with-a-damaged-log). */
enum wal_status wal_open(struct disk *disk, struct wal_options options, struct wal **opened, struct wal_recovered *out,
                         struct error *e) {
    *out = (struct wal_recovered){};
    struct wal *w = xcalloc(1, sizeof *w);
    w->disk = disk;
    w->bugs = options.bugs;
    w->segment_bytes_max = options.segment_bytes_max ? options.segment_bytes_max : WAL_SEGMENT_BYTES_DEFAULT;
    buffer_reserve(&w->out, 4 * WAL_FRONT_BYTES);
    w->out.size = WAL_FRONT_BYTES;
    struct recovery r = {.disk = disk, .out = out, .e = e};
    bool failed = list_names(&r) || (r.names_count && recover(&r, w, &options));
    if (failed) {
        wal_recovered_free(out);
        wal_close(w);
    } else {
        continue_from(w, &r);
    }
    free(r.names);
    free(r.segments);
    *opened = failed ? nullptr : w;
    return !failed ? WAL_OK : r.is_corrupt ? WAL_CORRUPT : WAL_IO;
}

/* A crash can leave the same empty file behind, so recovery expects it. */
int wal_create(struct disk *disk, struct error *e) {
    struct recovery r = {.disk = disk, .e = e};
    const char *name = WAL_FIRST_FILE_NAME;
    uint32_t file;
    int error = disk->ops->open(disk, name, true, &file);
    if (error) return io_error(&r, "open", name, error);
    error = disk->ops->sync_now(disk, file);
    disk->ops->close(disk, file);
    return error ? io_error(&r, "sync", name, error) : 0;
}

int wal_read_snapshot(struct wal *w, uint32_t age, struct buffer *out, struct error *e) {
    struct recovery r = {.disk = w->disk, .e = e};
    uint64_t id = w->accepted.snapshot.id - age, size = 0;
    assert(id >= w->needed_snapshot_id);
    char name[DISK_NAME_MAX + 1];
    wal_file_name(WAL_SNAPSHOT_PREFIX, id, name);
    if (file_size(&r, name, &size)) return -1;
    out->size = 0;
    buffer_reserve(out, (size_t)size + 1);
    const uint8_t *data = nullptr;
    if (file_read(&r, name, size, out, &data)) return -1;

    struct wal_snapshot_reference found;
    uint32_t earlier;
    if (!wal_snapshot_header_decode(bytes_of(data, (size_t)size), &found, &earlier) || found.id != id)
        return corrupt(&r, WAL_SNAPSHOT_PREFIX, id, 0, "the header of the snapshot file is wrong");
    out->size -= WAL_SNAPSHOT_HEADER_BYTES;
    memmove(out->data, out->data + WAL_SNAPSHOT_HEADER_BYTES, out->size);
    if (out->size != found.size || wal_checksum(bytes_of(out->data, out->size)) != found.checksum)
        return corrupt(&r, WAL_SNAPSHOT_PREFIX, id, WAL_SNAPSHOT_HEADER_BYTES, "the snapshot's data is wrong");
    return 0;
}

void wal_recovered_free(struct wal_recovered *r) {
    free(r->entries);
    buffer_free(&r->memory);
    *r = (struct wal_recovered){};
}
