/* The log's write path: records collect in `out`, leave it as one batch with one write and one sync, and are durable
 * when that sync ends. One sync at a time; a snapshot's file is synced between two batches, because its record must not
 * be durable before it. Recovery is in recover.c. */
#include "targets/wal/internal.h"

#include <errno.h>
#include <stdlib.h>

#define BATCH_BYTES_MAX ((size_t)1 << 30) /* limits the data that waits for a stalled disk */

static int fail(struct wal *w, const char *call, const char *name, int error) {
    w->failed = true;
    error_set(&w->error, "%s: %s: %s; the node must stop, because the contents of its disk are now unknown", name, call,
              strerror(-error));
    return -1;
}

static int fail_file(struct wal *w, const char *call, const char *prefix, uint64_t number, int error) {
    char name[DISK_NAME_MAX + 1];
    wal_file_name(prefix, number, name);
    return fail(w, call, name, error);
}

static int fail_segment(struct wal *w, const char *call, int error) {
    return fail_file(w, call, WAL_SEGMENT_PREFIX, w->segments[w->segments_count - 1].number, error);
}

static bool accept(struct wal *w, size_t payload_size) {
    w->needed = ++w->written;
    if (w->failed) return false;
    if (payload_size > BATCH_BYTES_MAX - w->out.size) {
        fail(w, "write", "log", -ENOBUFS);
        return false;
    }
    return true;
}

uint64_t wal_append(struct wal *w, uint64_t index, uint64_t term, uint8_t kind, struct bytes payload) {
    if (!accept(w, payload.size)) return w->written;
    bool in_order = wal_state_append(&w->accepted, index);
    assert(in_order);
    wal_put_record(&w->out, WAL_ENTRY, kind, index, term, payload);
    if (w->out_entries_end < index + 1) w->out_entries_end = index + 1;
    return w->written;
}

uint64_t wal_append_lazily(struct wal *w, uint64_t index, uint64_t term, uint8_t kind, struct bytes payload) {
    uint64_t needed = w->needed, written = wal_append(w, index, term, kind, payload);
    w->needed = needed;
    return written;
}

void wal_need(struct wal *w, uint64_t written) {
    if (w->needed < written) w->needed = written;
}

uint64_t wal_truncate(struct wal *w, uint64_t index) {
    if (!accept(w, 0)) return w->written;
    wal_state_truncate(&w->accepted, index);
    wal_put_record(&w->out, WAL_TRUNCATE, 0, index, 0, bytes_of(nullptr, 0));
    return w->written;
}

uint64_t wal_meta(struct wal *w, struct bytes meta) {
    assert(meta.size <= WAL_META_MAX);
    if (!accept(w, meta.size)) return w->written;
    wal_state_meta(&w->accepted, meta);
    wal_put_record(&w->out, WAL_META, 0, 0, 0, meta);
    return w->written;
}

/* Writes the file at once: nothing refers to it yet, and the caller's data need not be kept. */
static int write_snapshot_file(struct wal *w, const struct wal_snapshot_reference *s, struct bytes data,
                               uint32_t earlier, uint32_t *file) {
    const struct disk_ops *ops = w->disk->ops;
    char name[DISK_NAME_MAX + 1];
    wal_file_name(WAL_SNAPSHOT_PREFIX, s->id, name);
    uint8_t header[WAL_SNAPSHOT_HEADER_BYTES];
    wal_snapshot_header_encode(s, earlier, header);
    int error = ops->open(w->disk, name, true, file);
    if (error) return fail(w, "open", name, error);
    error = ops->write(w->disk, *file, 0, header, sizeof header);
    if (!error && data.size) error = ops->write(w->disk, *file, sizeof header, data.data, data.size);
    if (!error) return 0;
    ops->close(w->disk, *file);
    return fail(w, "write", name, error);
}

uint64_t wal_snapshot(struct wal *w, uint64_t index, uint64_t term, struct bytes data, uint32_t earlier,
                      uint64_t keep_from, bool reset) {
    assert(index < UINT64_MAX);
    if (!accept(w, 0)) return w->written;
    assert(w->needed_snapshot_id + earlier <= w->next_snapshot_id);
    struct wal_snapshot_reference snapshot = {w->next_snapshot_id++, index, term, data.size, wal_checksum(data)};
    uint32_t file;
    if (write_snapshot_file(w, &snapshot, data, earlier, &file)) return w->written;
    ARRAY_ROOM(w->jobs, w->jobs_count, w->jobs_capacity);
    w->jobs[w->jobs_count++] =
        (struct wal_snapshot_job){snapshot, earlier, file, reset, w->out.size, w->written, w->accepted};
    wal_state_snapshot(&w->accepted, &snapshot, keep_from, reset);
    wal_put_snapshot(&w->out, &snapshot, keep_from, reset);
    return w->written;
}

struct wal_segment *wal_add_segment(struct wal *w, uint64_t number) {
    ARRAY_ROOM(w->segments, w->segments_count, w->segments_capacity);
    struct wal_segment *segment = &w->segments[w->segments_count++];
    *segment = (struct wal_segment){.number = number};
    return segment;
}

/* Everything in the older segments is durable here, so that the mere existence of the new file proves it. */
static int start_segment(struct wal *w) {
    uint64_t number = w->segments_count ? w->segments[w->segments_count - 1].number + 1 : 1;
    char name[DISK_NAME_MAX + 1];
    wal_file_name(WAL_SEGMENT_PREFIX, number, name);
    uint32_t file;
    int error = w->disk->ops->open(w->disk, name, true, &file);
    if (error) return fail(w, "open", name, error);
    if (w->file_open) w->disk->ops->close(w->disk, w->file);
    w->file = file;
    w->file_open = true;
    w->segment_bytes = 0;
    wal_add_segment(w, number);
    return 0;
}

static int request_sync(struct wal *w, enum wal_syncing what, uint32_t file) {
    w->syncing = what;
    w->cookie++;
    return w->disk->ops->sync(w->disk, file, w->cookie);
}

/* Puts the header, and where a segment begins the START record, before the records in out[WAL_FRONT_BYTES, end).
 * Returns where the batch begins. */
static size_t frame_batch(struct wal *w, size_t end) {
    size_t body = WAL_FRONT_BYTES;
    if (w->segment_bytes == 0) {
        body -= WAL_START_BYTES;
        wal_start_encode(&w->batched, w->out.data + body);
    }
    struct wal_batch_header header = {
        .segment = w->segments[w->segments_count - 1].number,
        .offset = w->segment_bytes,
        .number = w->batch_number + 1,
        .durable_upto = w->batch_number, /* at most one batch is unsynced */
        .body_size = (uint32_t)(end - body),
        .body_checksum = wal_checksum(bytes_of(w->out.data + body, end - body)),
    };
    wal_batch_header_encode(&header, w->out.data + body - WAL_BATCH_HEADER_BYTES);
    return body - WAL_BATCH_HEADER_BYTES;
}

/* Drops the records before `end`, which have been written. */
static void consume(struct wal *w, size_t end) {
    struct wal_segment *segment = &w->segments[w->segments_count - 1];
    if (segment->entries_end < w->out_entries_end) segment->entries_end = w->out_entries_end;
    if (w->reset_next) w->reset_segment = segment->number;
    w->reset_next = false;
    if (w->jobs_count == 0) {
        w->out.size = WAL_FRONT_BYTES;
        w->out_entries_end = 0;
        w->batched = w->accepted;
        w->batch_written = w->written;
        return;
    }
    size_t gone = end - WAL_FRONT_BYTES;
    memmove(w->out.data + WAL_FRONT_BYTES, w->out.data + end, w->out.size - end);
    w->out.size -= gone;
    for (size_t i = 0; i < w->jobs_count; i++) w->jobs[i].record_at -= gone;
    w->batched = w->jobs[0].before;
    w->batch_written = w->jobs[0].write_number - 1;
}

static int write_batch(struct wal *w, size_t end) {
    if ((w->segments_count == 0 || w->segment_bytes >= w->segment_bytes_max) && start_segment(w)) return -1;
    size_t start = frame_batch(w, end), size = end - start;
    int error = w->disk->ops->write(w->disk, w->file, w->segment_bytes, w->out.data + start, size);
    if (error) return fail_segment(w, "write", error);
    w->segment_bytes += size;
    w->batch_number++;
    consume(w, end);
    error = request_sync(w, WAL_SYNCING_BATCH, w->file);
    return error ? fail_segment(w, "sync", error) : 0;
}

int wal_flush(struct wal *w) {
    if (w->failed) return -1;
    size_t end = w->jobs_count ? w->jobs[0].record_at : w->out.size;
    if (w->held || w->syncing != WAL_SYNCING_NOTHING || w->out.size == WAL_FRONT_BYTES) return 0;
    if (w->needed <= w->durable) return 0;
    if (end > WAL_FRONT_BYTES) return write_batch(w, end);
    int error = request_sync(w, WAL_SYNCING_SNAPSHOT, w->jobs[0].file);
    return error ? fail_file(w, "sync", WAL_SNAPSHOT_PREFIX, w->jobs[0].snapshot.id, error) : 0;
}

void wal_hold(struct wal *w, bool held) {
    w->held = held;
}

static int remove_file(struct wal *w, const char *prefix, uint64_t number) {
    char name[DISK_NAME_MAX + 1];
    wal_file_name(prefix, number, name);
    int error = w->disk->ops->remove(w->disk, name);
    return error && error != -ENOENT ? fail(w, "remove", name, error) : 0;
}

/* Removes what the durable log no longer refers to. A removal that a power loss undoes is repeated by recovery. */
static int remove_obsolete(struct wal *w) {
    for (; w->oldest_snapshot_id < w->needed_snapshot_id; w->oldest_snapshot_id++)
        if (remove_file(w, WAL_SNAPSHOT_PREFIX, w->oldest_snapshot_id)) return -1;
    size_t gone = 0;
    while (gone + 1 < w->segments_count &&
           (w->segments[gone].entries_end <= w->batched.keep_from || w->segments[gone].number < w->reset_segment)) {
        if (remove_file(w, WAL_SEGMENT_PREFIX, w->segments[gone].number)) return -1;
        gone++;
    }
    if (gone) {
        w->segments_count -= gone;
        memmove(w->segments, w->segments + gone, w->segments_count * sizeof *w->segments);
    }
    return 0;
}

/* The first snapshot's file is durable, so its record, which is next in `out`, may be written. */
static void snapshot_durable(struct wal *w) {
    struct wal_snapshot_job *job = &w->jobs[0];
    w->disk->ops->close(w->disk, job->file);
    w->reset_next = job->reset;
    w->needed_snapshot_id = job->snapshot.id - job->earlier;
    w->jobs_count--;
    memmove(job, job + 1, w->jobs_count * sizeof *job);
}

int wal_on_sync(struct wal *w, uint64_t cookie, int status) {
    if (w->failed) return -1;
    if (w->syncing == WAL_SYNCING_NOTHING || cookie != w->cookie) return 0;
    enum wal_syncing what = w->syncing;
    w->syncing = WAL_SYNCING_NOTHING;
    if (what == WAL_SYNCING_BATCH) {
        if (status && !w->bugs.ignores_sync_errors) return fail_segment(w, "sync", status);
        w->durable = w->batch_written;
        if (remove_obsolete(w)) return -1;
    } else {
        if (status) return fail_file(w, "sync", WAL_SNAPSHOT_PREFIX, w->jobs[0].snapshot.id, status);
        snapshot_durable(w);
    }
    return wal_flush(w);
}

uint64_t wal_written(const struct wal *w) {
    return w->written;
}

uint64_t wal_durable(const struct wal *w) {
    return w->durable;
}

const char *wal_error(const struct wal *w) {
    return w->failed ? w->error.text : nullptr;
}

void wal_close(struct wal *w) {
    if (!w) return;
    if (w->file_open) w->disk->ops->close(w->disk, w->file);
    for (size_t i = 0; i < w->jobs_count; i++) w->disk->ops->close(w->disk, w->jobs[i].file);
    free(w->segments);
    free(w->jobs);
    buffer_free(&w->out);
    free(w);
}
