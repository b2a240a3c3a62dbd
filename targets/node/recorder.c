/* The recorder writes each input to the file, and passes it to the replica. Its interceptor, which a replay uses too,
 * stands between the replica and its environment: it hashes the effects, and passes the results of disk calls through
 * `answer`. In a replay there is no disk, and the results come from the recording. */
#include "targets/node/record_internal.h"

#include <stdlib.h>

/* Hashing the protocol's state reads its whole log, so it is done rarely. */
enum { PROTOCOL_HASH_INPUTS = 16 * RECORD_CHECKPOINT_INPUTS };

static void env_send(void *ctx, uint8_t to, uint8_t message_kind, struct bytes bytes) {
    struct interceptor *t = ctx;
    uint64_t what = 1u | (uint64_t)to << 8 | (uint64_t)message_kind << 16;
    t->effects = hash_bytes(bytes, hash_mix(t->effects, what));
    t->env.send(t->env.ctx, to, message_kind, bytes);
}
static void env_timer(void *ctx, uint8_t id, uint64_t delay_ns) {
    struct interceptor *t = ctx;
    t->effects = hash_mix(hash_mix(t->effects, 2u | (uint64_t)id << 8), delay_ns);
    t->env.timer(t->env.ctx, id, delay_ns);
}
static void env_respond(void *ctx, uint64_t token, enum status status, uint8_t leader, struct bytes result,
                        uint64_t index) {
    struct interceptor *t = ctx;
    uint64_t h = hash_mix(t->effects, 3u | (uint64_t)status << 8 | (uint64_t)leader << 16);
    t->effects = hash_bytes(result, hash_mix(hash_mix(h, token), index));
    t->env.respond(t->env.ctx, token, status, leader, result, index);
}
static void env_fatal(void *ctx, bool assertion, const char *reason) {
    struct interceptor *t = ctx;
    t->effects = hash_bytes(bytes_str(reason), hash_mix(t->effects, 4));
    t->env.fatal(t->env.ctx, assertion, reason);
}
static void env_observe(void *ctx, const struct effect *e) {
    struct interceptor *t = ctx;
    if (t->env.observe) t->env.observe(t->env.ctx, e);
}
static void env_durable(void *ctx, uint64_t written) {
    struct interceptor *t = ctx;
    if (t->env.durable) t->env.durable(t->env.ctx, written);
}

static struct interceptor *interceptor_of(struct disk *d) {
    return (struct interceptor *)(void *)d;
}
static int status_only(struct disk *d, const char *call, int status) {
    return interceptor_of(d)->answer(interceptor_of(d), &(struct disk_answer){.call = call, .status = status});
}
static int with_data(struct disk *d, const char *call, int status, void *data, size_t size) {
    return interceptor_of(d)->answer(interceptor_of(d),
                                     &(struct disk_answer){.call = call, .status = status, .data = data, .size = size});
}

/* Calls the real disk. In a replay, returns success. */
#define REAL(d, call, ...)                                                                                             \
    (interceptor_of(d)->env.disk ? interceptor_of(d)->env.disk->ops->call(interceptor_of(d)->env.disk, __VA_ARGS__) : 0)

static int disk_open(struct disk *d, const char *name, bool create, uint32_t *file) {
    return with_data(d, "open", REAL(d, open, name, create, file), file, sizeof *file);
}
static int disk_close(struct disk *d, uint32_t file) {
    return status_only(d, "close", REAL(d, close, file));
}
static int disk_size(struct disk *d, uint32_t file, uint64_t *size) {
    return with_data(d, "size", REAL(d, size, file, size), size, sizeof *size);
}
static int disk_read(struct disk *d, uint32_t file, uint64_t offset, void *data, size_t size) {
    return with_data(d, "read", REAL(d, read, file, offset, data, size), data, size);
}
static int disk_write(struct disk *d, uint32_t file, uint64_t offset, const void *data, size_t size) {
    struct interceptor *t = interceptor_of(d);
    t->effects = hash_bytes(bytes_of(data, size), hash_mix(hash_mix(t->effects, 5u | (uint64_t)file << 8), offset));
    if (t->on_write) t->on_write(t, file, offset, size);
    return status_only(d, "write", REAL(d, write, file, offset, data, size));
}
static int disk_truncate(struct disk *d, uint32_t file, uint64_t size) {
    return status_only(d, "truncate", REAL(d, truncate, file, size));
}
static int disk_sync(struct disk *d, uint32_t file, uint64_t cookie) {
    return status_only(d, "sync", REAL(d, sync, file, cookie));
}
static int disk_sync_now(struct disk *d, uint32_t file) {
    return status_only(d, "sync_now", REAL(d, sync_now, file));
}
static int disk_remove(struct disk *d, const char *name) {
    return status_only(d, "remove", REAL(d, remove, name));
}
static int disk_sync_dir(struct disk *d) {
    struct disk *real = interceptor_of(d)->env.disk;
    return status_only(d, "sync_dir", real ? real->ops->sync_dir(real) : 0);
}
static int disk_list(struct disk *d, char names[][DISK_NAME_MAX + 1], size_t names_max) {
    struct disk *real = interceptor_of(d)->env.disk;
    struct disk_answer a = {.call = "list", .data = names, .size = names_max * sizeof *names, .is_list = true};
    if (real) a.status = real->ops->list(real, names, names_max);
    int count = interceptor_of(d)->answer(interceptor_of(d), &a);
    for (size_t i = 0; i < disk_answer_size(&a, count) / sizeof *names; i++) names[i][DISK_NAME_MAX] = 0;
    return count;
}

size_t disk_answer_size(const struct disk_answer *a, int status) {
    size_t names_size = status < 0 ? 0 : (size_t)status * (DISK_NAME_MAX + 1);
    return status < 0 || (a->is_list && names_size < a->size) ? names_size : a->size;
}

struct replica_env interceptor_env(struct interceptor *t, const struct replica_env *env) {
    static const struct disk_ops ops = {disk_open, disk_close,    disk_size,   disk_read,     disk_write, disk_truncate,
                                        disk_sync, disk_sync_now, disk_remove, disk_sync_dir, disk_list};
    t->disk.ops = &ops;
    t->env = *env;
    struct replica_env through = {t, &t->disk, env_send, env_timer, env_respond, env_fatal, env_observe, env_durable};
    through.segment_bytes = env->segment_bytes;
    return through;
}

struct recorder {
    struct interceptor interceptor; /* must be first */
    struct replica *replica;
    struct recording out;
    bool recording, is_starting;
    bool has_input; /* since the last turn ended */
    uint64_t bytes_max, inputs;
};

static void note_size_limit(struct recorder *r) {
    error_set(&r->out.error,
              "the recording stops after %llu bytes, because it has reached its maximum size (--record-max-mib)",
              (unsigned long long)r->out.offset);
}

/* Calls that return data are always recorded, the others only when they fail. A start reads the whole store, which may
 * be far beyond the size limit. The recording is then cut off within that input. */
static int record_answer(struct interceptor *t, const struct disk_answer *a) {
    struct record answer = {.type = RECORD_DISK, .number = t->disk_calls++, .status = a->status};
    if (a->data) answer.bytes = bytes_of(a->data, disk_answer_size(a, a->status));
    struct recorder *r = (struct recorder *)t;
    if (r->out.fd >= 0 && r->is_starting && r->out.offset + answer.bytes.size > r->bytes_max) {
        note_size_limit(r);
        recording_close(&r->out);
    }
    if (a->status != 0 || a->data) recording_put(&r->out, &answer);
    return a->status;
}

struct recorder *recorder_new(const struct protocol *p, const struct mutant *m, const struct config *c,
                              const char *path, uint64_t bytes_max, struct error *e) {
    struct recorder *r = xcalloc(1, sizeof *r);
    char variant[VARIANT_TEXT_MAX];
    variant_text(p, c->settings, variant);
    r->bytes_max = bytes_max;
    r->interceptor.answer = record_answer;
    r->out.fd = -1;
    r->recording = path != nullptr;
    if (path && recording_create(&r->out, path, e) != 0) {
        free(r);
        return nullptr;
    }
    recording_put(
        &r->out,
        &(struct record){.type = RECORD_HEADER, .protocol = bytes_str(variant), .bytes = bytes_str(m ? m->id : "")});
    r->replica = replica_new(p, m, c);
    return r;
}

static void checkpoint(struct recorder *r, enum record_type type, bool with_protocol) {
    if (r->out.fd < 0) return;
    recording_put(&r->out, &(struct record){.type = (uint8_t)type,
                                            .number = r->inputs,
                                            .effects = r->interceptor.effects,
                                            .running = replica_running(r->replica),
                                            .state_hash = replica_state_hash(r->replica),
                                            .protocol_hash = with_protocol ? effects_state(r->replica) : 0});
}

void recorder_free(struct recorder *r) {
    if (!r) return;
    checkpoint(r, RECORD_END, replica_running(r->replica));
    recording_close(&r->out);
    replica_free(r->replica);
    free(r);
}

struct replica *recorder_replica(struct recorder *r) {
    return r->replica;
}

const char *recorder_error(const struct recorder *r) {
    return *r->out.error.text ? r->out.error.text : nullptr;
}

/* Ends the recording cleanly, as if the node had stopped here. */
static void end_full(struct recorder *r) {
    note_size_limit(r);
    checkpoint(r, RECORD_END, replica_running(r->replica));
    recording_close(&r->out);
}

static void write_input(struct recorder *r, struct record *input) {
    r->has_input = input->type != RECORD_TURN;
    if (r->out.fd >= 0 && r->out.offset >= r->bytes_max) end_full(r);
    if (r->out.fd < 0) return;
    input->effects = r->interceptor.effects;
    recording_put(&r->out, input);
    r->inputs++;
}

int recorder_start(struct recorder *r, const struct config *c, const struct replica_env *env, uint64_t now_ns,
                   struct error *e) {
    if (!r->recording) return replica_start(r->replica, c, env, now_ns, e);
    uint8_t tail[4 * sizeof(uint32_t) + 2 + MEMBERS_BYTES_MAX];
    struct writer w = {.data = tail, .capacity = sizeof tail};
    write_u32(&w, c->incarnation);
    members_write(&w, &c->founders);
    write_u32(&w, c->snapshot_bytes);
    write_u32(&w, c->quota_bytes);
    write_u32(&w, env->segment_bytes);
    write_u8(&w, 0); /* two unused bytes of the format */
    write_u8(&w, 0);
    write_input(
        r, &(struct record){.type = RECORD_START, .now_ns = now_ns, .config = *c, .bytes = bytes_of(tail, w.size)});
    struct replica_env through = interceptor_env(&r->interceptor, env);
    r->is_starting = true;
    int rc = replica_start(r->replica, c, &through, now_ns, e);
    r->is_starting = false;
    checkpoint(r, RECORD_CHECKPOINT, rc == 0);
    return rc;
}

void pass_input(struct replica *r, const struct record *input) {
    switch ((enum record_type)input->type) {
    case RECORD_STOP: replica_stop(r); break;
    case RECORD_MESSAGE:
    case RECORD_MESSAGE_OF: replica_message_of(r, input->now_ns, input->node, input->incarnation, input->bytes); break;
    case RECORD_TIMER: replica_timer(r, input->now_ns, input->node); break;
    case RECORD_REQUEST: replica_request(r, input->now_ns, input->number, input->bytes); break;
    case RECORD_SYNCED: replica_synced(r, input->now_ns, input->number, input->status); break;
    case RECORD_TRANSFER: replica_transfer(r, input->now_ns, input->node); break;
    case RECORD_CHANGE: replica_change(r, input->now_ns, input->number, &input->change); break;
    case RECORD_TURN:
        replica_end_turn(r);
        replica_begin_turn(r);
        break;
    default: break;
    }
}

void recorder_input(struct recorder *r, struct record input) {
    if (input.type == RECORD_TURN && !r->has_input) return;
    if (input.incarnation) input.type = RECORD_MESSAGE_OF;
    uint8_t change[MEMBERS_BYTES_MAX];
    if (input.type == RECORD_CHANGE) {
        struct writer w = {.data = change, .capacity = sizeof change};
        member_change_write(&w, &input.change);
        input.bytes = bytes_of(change, w.size);
    }
    write_input(r, &input);
    pass_input(r->replica, &input);
    if (r->out.fd >= 0 && r->inputs % RECORD_CHECKPOINT_INPUTS == 0)
        checkpoint(r, RECORD_CHECKPOINT, replica_running(r->replica) && r->inputs % PROTOCOL_HASH_INPUTS == 0);
}
