/* Recordings as files: how records are written through a moving window, and how they are read back from memory. */
#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/codec.h"
#include "targets/node/record_internal.h"

enum { FRAME_BYTES = 8, FIELDS_MAX = 256, WINDOW_BYTES = 4 << 20, PAGE_BYTES = 4096 };

CODEC code_config(struct codec *c, struct config *f) {
    uint8_t reads = (uint8_t)f->reads;
    code_u8(c, &f->self);
    code_u8(c, &f->nodes);
    code_u64s(c, &f->seed, &f->election_timeout_ns, &f->heartbeat_ns);
    code_u32(c, &f->clock_drift_ppm_max);
    code_u8(c, &reads);
    code_u32s(c, &f->snapshot_entries, &f->snapshot_trailing);
    code_u32s(c, &f->limits.log_entries_max, &f->limits.log_bytes_max, &f->limits.entry_bytes_max);
    code_u32s(c, &f->limits.message_bytes_max, &f->limits.reads_max, &f->limits.inflight_max);
    if (c->reads) f->reads = (enum read_mode)reads;
}

CODEC code_fields(struct codec *c, struct record *r) {
    uint16_t version = RECORDING_VERSION;
    uint32_t status = (uint32_t)r->status;
    code_u8(c, &r->type);
    if (record_is_input(r)) code_u64s(c, &r->now_ns, &r->effects);
    switch ((enum record_type)r->type) {
    case RECORD_HEADER:
        code_u16(c, &version);
        code_bytes(c, &r->protocol);
        break;
    case RECORD_START: code_config(c, &r->config); break;
    case RECORD_MESSAGE:
    case RECORD_TIMER:
    case RECORD_TRANSFER: code_u8(c, &r->node); break;
    case RECORD_MESSAGE_OF:
        code_u8(c, &r->node);
        code_u32(c, &r->incarnation);
        break;
    case RECORD_CHANGE:
    case RECORD_REQUEST: code_u64(c, &r->number); break;
    case RECORD_SYNCED:
    case RECORD_DISK:
        code_u64(c, &r->number);
        code_u32(c, &status);
        break;
    case RECORD_CHECKPOINT:
    case RECORD_END:
        code_u64s(c, &r->number, &r->effects, &r->state_hash, &r->protocol_hash);
        code_flags(c, &r->running);
        break;
    case RECORD_STOP:
    case RECORD_TURN:
    case RECORD_TYPES: break;
    }
    if (!c->reads) return;
    r->status = (int32_t)status;
    if (version < RECORDING_VERSION_OLDEST || version > RECORDING_VERSION) c->in.failed = true;
}

/* A valid checksum does not make a config valid, so reject values that would break the replica. */
static bool config_is_sane(const struct config *c) {
    const struct limits *l = &c->limits;
    bool power_of_two = l->log_entries_max && (l->log_entries_max & (l->log_entries_max - 1)) == 0;
    uint32_t largest = l->log_bytes_max | l->entry_bytes_max | l->message_bytes_max;
    uint32_t most = l->log_entries_max | l->reads_max | l->inflight_max;
    return c->self < c->nodes && c->nodes <= MEMBERS_MAX && c->reads <= READ_LOCAL && c->election_timeout_ns &&
           c->heartbeat_ns && power_of_two && most < 1u << 24 && largest < 1u << 30 && l->reads_max &&
           l->inflight_max && l->entry_bytes_max && l->message_bytes_max > l->entry_bytes_max;
}

/* Earlier versions end sooner. What they lack stays 0. */
static bool read_config_tail(struct reader *r, struct record *start) {
    struct config *c = &start->config;
    if (r->offset == r->size) return true;
    c->incarnation = read_u32(r);
    if (!members_read(r, &c->founders) || members_all(&c->founders) >> c->nodes) return false;
    if (r->offset == r->size) return true;
    c->snapshot_bytes = read_u32(r);
    c->quota_bytes = read_u32(r);
    start->segment_bytes = read_u32(r);
    return !r->failed && r->size - r->offset <= 2; /* the last two bytes are unused */
}

static bool read_fields(struct codec *c, struct record *r) {
    code_fields(c, r);
    r->bytes = bytes_of(c->in.data + c->in.offset, c->in.size - c->in.offset);
    if (c->in.failed) return false;
    struct reader tail = {.data = r->bytes.data, .size = r->bytes.size};
    bool has_token = r->number != 0 && r->number >> 63 == 0;
    switch (r->type) {
    case RECORD_HEADER:
    case RECORD_MESSAGE:
    case RECORD_MESSAGE_OF:
    case RECORD_DISK: return true;
    case RECORD_REQUEST: return has_token;
    case RECORD_CHANGE: return has_token && member_change_read(&tail, &r->change);
    case RECORD_START: return config_is_sane(&r->config) && read_config_tail(&tail, r);
    default: return r->type > 0 && r->type < RECORD_TYPES && r->bytes.size == 0;
    }
}

static uint32_t checksum(uint64_t offset, struct bytes fields, struct bytes tail) {
    return (uint32_t)hash_bytes(tail, hash_bytes(fields, offset));
}

static void fail(struct recording *w, int error) {
    error_set(&w->error, "the recording stops after %llu bytes: %s", (unsigned long long)w->offset, strerror(error));
    recording_close(w);
}

/* Reserves the disk's blocks before they are mapped: a full disk must be an error here, not a signal later. */
static bool move_window(struct recording *w, uint64_t needed) {
    if (w->window && w->offset + needed <= w->window_start + w->window_bytes) return true;
    if (w->window) munmap(w->window, w->window_bytes);
    w->window = nullptr;
    w->window_start = w->offset & ~(uint64_t)(PAGE_BYTES - 1);
    w->window_bytes = (needed + WINDOW_BYTES) & ~(uint64_t)(PAGE_BYTES - 1);
    int error = posix_fallocate(w->fd, (off_t)w->window_start, (off_t)w->window_bytes);
    if (error == 0) {
        void *at = mmap(nullptr, w->window_bytes, PROT_READ | PROT_WRITE, MAP_SHARED, w->fd, (off_t)w->window_start);
        if (at == MAP_FAILED) error = errno;
        w->window = at == MAP_FAILED ? nullptr : at;
    }
    if (error) fail(w, error);
    return !error;
}

int recording_create(struct recording *w, const char *path, struct error *e) {
    *w = (struct recording){.fd = open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0666)};
    if (w->fd < 0) return error_set(e, "cannot write the recording %s: %s", path, strerror(errno));
    if (!move_window(w, FRAME_BYTES)) {
        unlink(path);
        return error_set(e, "cannot write the recording %s: %s", path, w->error.text);
    }
    uint64_t magic = RECORDING_MAGIC;
    memcpy(w->window, &magic, sizeof magic);
    w->offset = sizeof magic;
    return 0;
}

void recording_put(struct recording *w, const struct record *r) {
    if (w->fd < 0) return;
    uint8_t memory[FIELDS_MAX];
    struct codec c = codec_writer(memory, sizeof memory);
    code_fields(&c, (struct record *)r);
    assert(!c.out.failed);
    struct bytes fields = bytes_of(memory, c.out.size);
    uint64_t size = fields.size + r->bytes.size, padded = (FRAME_BYTES + size + 7) & ~UINT64_C(7);
    if (size > UINT32_MAX) {
        fail(w, EFBIG);
        return;
    }
    if (!move_window(w, padded)) return;
    uint8_t *at = w->window + (w->offset - w->window_start);
    uint32_t sum = checksum(w->offset, fields, r->bytes);
    memcpy(at + 4, &sum, sizeof sum);
    memcpy(at + FRAME_BYTES, memory, fields.size);
    if (r->bytes.size) memcpy(at + FRAME_BYTES + fields.size, r->bytes.data, r->bytes.size);
    __atomic_store_n((uint32_t *)(void *)at, (uint32_t)size, __ATOMIC_RELEASE);
    w->offset += padded;
}

void recording_close(struct recording *w) {
    if (w->fd < 0) return;
    if (w->window) munmap(w->window, w->window_bytes);
    /* If this fails, zeros stay behind the last record, which readers take for its end all the same. */
    if (ftruncate(w->fd, (off_t)w->offset) != 0 && !*w->error.text)
        error_set(&w->error, "cannot truncate the recording to its size: %s", strerror(errno));
    close(w->fd);
    w->fd = -1;
    w->window = nullptr;
}

bool recording_begins(struct bytes file, uint64_t *offset) {
    uint64_t magic = RECORDING_MAGIC;
    *offset = sizeof magic;
    return file.size >= sizeof magic && memcmp(file.data, &magic, sizeof magic) == 0;
}

int recording_next(struct bytes file, uint64_t *offset, struct record *out, struct error *e) {
    memset(out, 0, sizeof *out);
    if (*offset >= file.size || file.size - *offset < FRAME_BYTES) return 0;
    struct reader frame = {.data = file.data, .size = file.size, .offset = *offset};
    uint32_t size = read_u32(&frame), sum = read_u32(&frame);
    if (size == 0 || size > frame.size - frame.offset) return 0;
    struct codec c = codec_reader(bytes_of(file.data + frame.offset, size));
    if (!read_fields(&c, out) || sum != checksum(*offset, bytes_of(c.in.data, c.in.offset), out->bytes))
        return error_set(e, "the recording is damaged at offset %llu: the record has a wrong checksum or format",
                         (unsigned long long)*offset);
    *offset += (FRAME_BYTES + (uint64_t)size + 7) & ~UINT64_C(7);
    return 1;
}

static void mix_word(void *ctx, const char *name, uint64_t value) {
    uint64_t *h = ctx;
    *h = hash_mix(*h, value);
}

uint64_t effects_state(const struct replica *r) {
    uint64_t h = 1;
    replica_visit(r, &(struct visitor){.ctx = &h, .word = mix_word});
    return h ? h : 1;
}
