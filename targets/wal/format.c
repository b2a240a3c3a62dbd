/* Coding of the log's files and the transitions of its state; see internal.h. */
#include "targets/wal/internal.h"

#include <stdlib.h>

#include "base/codec.h"

#define SNAPSHOT_RECORD_BYTES 32

uint64_t wal_checksum(struct bytes b) {
    return hash_bytes(b, UINT64_C(0x68617272));
}

/* The end of a header: the checksum of what precedes it. */
CODEC code_seal(struct codec *c) {
    uint64_t checksum =
        wal_checksum(c->reads ? bytes_of(c->in.data, c->in.offset) : bytes_of(c->out.data, c->out.size));
    uint64_t found = checksum;
    code_u64(c, &found);
    if (found != checksum) c->in.failed = true;
}

CODEC code_batch_header(struct codec *c, struct wal_batch_header *h) {
    uint32_t magic = WAL_BATCH_MAGIC;
    code_u32s(c, &magic, &h->body_size);
    code_u64s(c, &h->segment, &h->offset, &h->number, &h->durable_upto, &h->body_checksum);
    if (magic != WAL_BATCH_MAGIC) c->in.failed = true;
    code_seal(c);
}

void wal_batch_header_encode(const struct wal_batch_header *h, uint8_t out[WAL_BATCH_HEADER_BYTES]) {
    struct codec c = codec_writer(out, WAL_BATCH_HEADER_BYTES);
    code_batch_header(&c, (struct wal_batch_header *)h);
    assert(!c.out.failed && c.out.size == WAL_BATCH_HEADER_BYTES);
}

bool wal_batch_header_decode(struct bytes b, struct wal_batch_header *h) {
    struct codec c = codec_reader(b);
    code_batch_header(&c, h);
    return !c.in.failed;
}

CODEC code_reference(struct codec *c, struct wal_snapshot_reference *s) {
    code_u64s(c, &s->id, &s->index, &s->term, &s->size, &s->checksum);
}

static uint32_t snapshot_magic(uint32_t earlier) {
    return earlier ? WAL_DEPENDENT_SNAPSHOT_MAGIC : WAL_SNAPSHOT_MAGIC;
}

CODEC code_snapshot_header(struct codec *c, struct wal_snapshot_reference *s, uint32_t *earlier) {
    uint32_t magic = c->reads ? 0 : snapshot_magic(*earlier);
    code_u32s(c, &magic, earlier);
    code_reference(c, s);
    if (magic != snapshot_magic(*earlier) || *earlier >= s->id) c->in.failed = true;
    code_seal(c);
}

void wal_snapshot_header_encode(const struct wal_snapshot_reference *s, uint32_t earlier,
                                uint8_t out[WAL_SNAPSHOT_HEADER_BYTES]) {
    struct codec c = codec_writer(out, WAL_SNAPSHOT_HEADER_BYTES);
    code_snapshot_header(&c, (struct wal_snapshot_reference *)s, &earlier);
    assert(!c.out.failed && c.out.size == WAL_SNAPSHOT_HEADER_BYTES);
}

bool wal_snapshot_header_decode(struct bytes b, struct wal_snapshot_reference *s, uint32_t *earlier) {
    struct codec c = codec_reader(b);
    code_snapshot_header(&c, s, earlier);
    return !c.in.failed;
}

bool wal_state_append(struct wal_state *s, uint64_t index) {
    if (index == UINT64_MAX) return false; /* the log's end would overflow */
    bool empty = s->log_first == s->log_end;
    bool gap_under_snapshot = index > s->log_end && s->snapshot.id != 0 && s->snapshot.index >= index - 1;
    if (!empty && index != s->log_end && !gap_under_snapshot) return false;
    if (empty || gap_under_snapshot) s->log_first = index;
    s->log_end = index + 1;
    return true;
}

void wal_state_truncate(struct wal_state *s, uint64_t index) {
    if (index >= s->log_end) return;
    s->log_end = index;
    if (s->log_first > index) s->log_first = index;
}

void wal_state_meta(struct wal_state *s, struct bytes meta) {
    assert(meta.size <= WAL_META_MAX);
    memset(s->meta, 0, sizeof s->meta);
    if (meta.size) memcpy(s->meta, meta.data, meta.size);
    s->meta_size = meta.size;
}

void wal_state_snapshot(struct wal_state *s, const struct wal_snapshot_reference *snapshot, uint64_t keep_from,
                        bool reset) {
    s->snapshot = *snapshot;
    if (reset) {
        s->keep_from = keep_from;
        s->log_first = s->log_end = snapshot->index + 1;
    } else if (keep_from > s->keep_from) { /* entries below an earlier keep_from may be gone */
        s->keep_from = keep_from;
    }
}

CODEC code_record_header(struct codec *c, uint8_t *type, uint8_t *kind, uint32_t *payload_size, uint64_t *index,
                         uint64_t *term) {
    uint16_t zero = 0;
    code_u8(c, type);
    code_u8(c, kind);
    code_u16(c, &zero);
    code_u32(c, payload_size);
    code_u64s(c, index, term);
}

void wal_put_record(struct buffer *out, uint8_t type, uint8_t kind, uint64_t index, uint64_t term,
                    struct bytes payload) {
    uint32_t payload_size = (uint32_t)payload.size;
    buffer_reserve(out, WAL_RECORD_HEADER_BYTES + payload.size);
    struct codec c = codec_writer(out->data + out->size, WAL_RECORD_HEADER_BYTES);
    code_record_header(&c, &type, &kind, &payload_size, &index, &term);
    out->size += WAL_RECORD_HEADER_BYTES;
    buffer_append(out, payload.data, payload.size);
}

CODEC code_snapshot(struct codec *c, struct wal_snapshot_reference *s, uint64_t *keep_from) {
    code_u64s(c, &s->id, &s->size, &s->checksum, keep_from);
}

void wal_put_snapshot(struct buffer *out, const struct wal_snapshot_reference *snapshot, uint64_t keep_from,
                      bool reset) {
    uint8_t payload[SNAPSHOT_RECORD_BYTES];
    struct codec c = codec_writer(payload, sizeof payload);
    code_snapshot(&c, (struct wal_snapshot_reference *)snapshot, &keep_from);
    wal_put_record(out, WAL_SNAPSHOT, reset, snapshot->index, snapshot->term, bytes_of(payload, c.out.size));
}

CODEC code_state(struct codec *c, struct wal_state *s) {
    code_u64(c, &s->meta_size);
    code_numbers(c, (uint32_t *)(void *)s->meta, WAL_META_MAX / sizeof(uint32_t));
    code_reference(c, &s->snapshot);
    code_u64s(c, &s->keep_from, &s->log_first, &s->log_end);
}

void wal_start_encode(const struct wal_state *s, uint8_t out[WAL_START_BYTES]) {
    struct codec c = codec_writer(out, WAL_START_BYTES);
    uint8_t type = WAL_START, kind = 0;
    uint32_t payload_size = WAL_START_BYTES - WAL_RECORD_HEADER_BYTES;
    uint64_t index = 0, term = 0;
    code_record_header(&c, &type, &kind, &payload_size, &index, &term);
    code_state(&c, (struct wal_state *)s);
    assert(!c.out.failed && c.out.size == WAL_START_BYTES);
}

static bool start_decode(struct bytes payload, struct wal_state *s) {
    struct codec c = codec_reader(payload);
    code_state(&c, s);
    return !c.in.failed && s->meta_size <= WAL_META_MAX && s->log_first <= s->log_end;
}

static bool snapshot_decode(struct wal_record *record) {
    struct codec c = codec_reader(record->payload);
    record->snapshot = (struct wal_snapshot_reference){.index = record->index, .term = record->term};
    code_snapshot(&c, &record->snapshot, &record->keep_from);
    record->reset = record->kind != 0;
    return !c.in.failed && record->snapshot.id != 0 && record->index != UINT64_MAX;
}

bool wal_record_decode(struct reader *r, struct wal_record *record) {
    struct codec c = {.reads = true, .in = *r};
    uint32_t payload_size = 0;
    code_record_header(&c, &record->type, &record->kind, &payload_size, &record->index, &record->term);
    record->payload = bytes_of(reader_take(&c.in, payload_size), payload_size);
    *r = c.in;
    if (r->failed) return false;
    switch (record->type) {
    case WAL_ENTRY:
    case WAL_TRUNCATE: return true;
    case WAL_META: return payload_size <= WAL_META_MAX;
    case WAL_SNAPSHOT: return snapshot_decode(record);
    case WAL_START: return start_decode(record->payload, &record->state);
    default: return false;
    }
}

void wal_file_name(const char *prefix, uint64_t number, char out[DISK_NAME_MAX + 1]) {
    assert(strlen(prefix) + 16 <= DISK_NAME_MAX);
    char *digit = stpcpy(out, prefix);
    for (int shift = 60; shift >= 0; shift -= 4) *digit++ = "0123456789abcdef"[number >> shift & 15];
    *digit = 0;
}

bool wal_file_number(const char *prefix, const char *name, uint64_t *number) {
    size_t length = strlen(prefix);
    bool named = strncmp(name, prefix, length) == 0 && strlen(name) == length + 16 &&
                 strspn(name + length, "0123456789abcdef") == 16;
    *number = named ? strtoull(name + length, nullptr, 16) : 0;
    return *number != 0;
}
