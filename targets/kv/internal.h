/* Private to the store. Each part contributes to the hash: the map from keys to entries (table.c), client sessions
 * (session_table.c), leases (lease_table.c) and changes for watches (change_log.c). Commands are in kv.c and
 * primitives.c, their encoding in codec.c, and snapshots in snapshot_*.c. */
#pragma once

#include "base/codec.h"
#include "targets/kv/kv.h"
#include "targets/kv/tree.h"

/* Results that sessions keep for retries, all together; beyond it, the least recently used sessions expire early. */
#define KV_SESSION_RESULTS_BYTES_MAX (16u << 20)
#define KV_CHANGES_BYTES_MAX (8u << 20)
#define KV_ROWS_BYTES_MAX (32u << 10) /* per answer to a watch, but a revision is never split */

struct kv_key { /* a copy of a key */
    uint8_t size, data[KV_KEY_BYTES_MAX];
};
static inline struct bytes kv_key_bytes(const struct kv_key *key) {
    return bytes_of(key->data, key->size);
}
static inline void kv_key_set(struct kv_key *key, struct bytes to) {
    assert(to.size <= KV_KEY_BYTES_MAX);
    key->size = (uint8_t)to.size;
    if (to.size) memcpy(key->data, to.data, to.size);
}
static inline uint64_t kv_key_hash(struct bytes key) {
    return hash_bytes(key, 0);
}

/* A key and what it holds. Until the store tracks details, each write counts as the one that created the key. */
struct kv_entry {
    struct kv_row row;
    uint64_t value_hash;
};
static inline struct kv_entry kv_absent(struct bytes key) {
    return (struct kv_entry){.row.key = key};
}
static inline bool kv_exists(const struct kv_entry *e) {
    return e->row.value.kind != KV_ABSENT;
}
uint64_t kv_value_hash(const struct kv_value *v);                       /* of a list: hash_mix of each element */
struct kv_entry kv_entry_decode(struct bytes key, struct bytes stored); /* an item of `entries` or `unsaved` */

struct kv_table {
    struct tree entries;
    struct tree by_lease; /* for each key with a lease: the lease's hash followed by the key, without a value */
    struct tree unsaved;  /* the entries that have changed since the last save; deleted ones are absent */
    bool tracks_unsaved;
    /* Sums over all entries, so the order of changes does not matter. Both hashes are kept at all times, so that the
     * store can begin to track details at no cost. */
    uint64_t count, rows_bytes, hash, detailed_hash;
};

/* The result has the caller's key. Its value is valid until the table changes. */
struct kv_entry kv_table_get(const struct kv_table *t, struct bytes key);
/* An absent entry deletes the key. `e` must not point into the table. */
void kv_table_set(struct kv_table *t, const struct kv_entry *e);
/* The same, for a caller that knows what the key holds now. */
void kv_table_replace(struct kv_table *t, const struct kv_entry *old, const struct kv_entry *e);
void kv_table_count(struct kv_table *t, const struct kv_entry *e); /* adds it to the sums, but does not store it */
bool kv_table_first_of_lease(const struct kv_table *t, uint64_t lease, struct kv_key *out); /* false if it has no key */
void kv_table_clear(struct kv_table *t);                                                    /* also frees its memory */

/* The number of a replica session has the replica in the bits below its flag, and then the counter. */
enum { KV_SESSION_REPLICAS = 16, KV_SESSION_COUNTER_BITS = 59 };
#define KV_SESSION_COUNTER_MASK ((UINT64_C(1) << KV_SESSION_COUNTER_BITS) - 1)

/* Returns the lowest number that a replica session at the same position can have. */
static inline uint64_t kv_session_position(uint64_t id) {
    return (id & ~KV_SESSION_COUNTER_MASK) + id % KV_SESSIONS_RAISED_MAX;
}

struct kv_session {
    uint64_t id, sequence;
    uint64_t used_at;                   /* the sessions' clock when it was last used */
    uint64_t hash;                      /* its share of kv_sessions.hash */
    struct buffer result;               /* of `sequence`, encoded; empty before the first command */
    uint32_t bucket_next, older, newer; /* slot numbers plus one; 0: none */
};
struct kv_sessions {
    struct kv_session *slots; /* slots_count were ever used; the free ones are linked through bucket_next */
    uint32_t slots_count, slots_capacity, count;
    uint32_t free_first, oldest, newest;
    uint32_t buckets[KV_SESSIONS_MAX];
    uint32_t replica_count; /* how many of `count` are replica sessions */
    uint64_t id_last, clock;
    uint64_t counters[KV_SESSION_REPLICAS]; /* the highest among the sessions of each replica */
    size_t results_bytes;
    uint64_t hash;
    bool partial_order; /* the order of use differs between replicas, so nothing may depend on it */
};

struct kv_session *kv_session_find(const struct kv_sessions *s, uint64_t id);        /* NULL when unknown */
struct kv_session *kv_session_at_position(const struct kv_sessions *s, uint64_t id); /* NULL if it is free */
/* An ordinary session expires another if there are `limit` or more. A replica session expires the one at its position,
 * and may get a higher number than `id`. The new one is the most recently used. */
struct kv_session *kv_session_open(struct kv_sessions *s, uint64_t id, uint32_t limit);
/* Marks it as most recently used. The caller must then call kv_session_store or kv_session_rehash. */
void kv_session_touch(struct kv_sessions *s, struct kv_session *session);
void kv_session_store(struct kv_sessions *s, struct kv_session *session, uint64_t sequence, struct bytes result);
/* Expires sessions, least recently used first, until their results fit or only one session is left.
 * Returns whether any has expired. */
bool kv_sessions_trim(struct kv_sessions *s, size_t results_bytes_max);
/* Updates the session's part of the hash after its fields changed. */
void kv_session_rehash(struct kv_sessions *s, struct kv_session *session);
void kv_sessions_clear(struct kv_sessions *s);
void kv_sessions_free(struct kv_sessions *s);

struct kv_leases { /* the fresh ones and the renewed ones come last */
    struct kv_lease *items;
    uint32_t count, capacity;
    uint64_t stamp_last, hash;
};

struct kv_lease *kv_lease_find(const struct kv_leases *l, uint64_t name_hash); /* NULL: there is none */
bool kv_lease_add(struct kv_leases *l, struct bytes name, uint64_t ttl_ms, uint64_t stamp);
void kv_lease_renew(struct kv_leases *l, struct kv_lease *lease);
void kv_lease_remove(struct kv_leases *l, struct kv_lease *lease);
void kv_leases_clear(struct kv_leases *l);
void kv_leases_free(struct kv_leases *l);

struct kv_changes { /* rows, one after the other, and where each begins */
    struct kv_change {
        uint64_t revision, offset; /* the offset includes the bytes of compacted rows */
    } *items;
    uint32_t first, count, capacity; /* a queue: those from first to count */
    struct buffer rows;
    uint64_t rows_gone; /* bytes */
    uint64_t compacted; /* the last revision whose changes are gone */
    uint64_t hash;      /* of all changes since the first, compacted ones included */
};

void kv_change_add(struct kv *kv, const struct kv_row *row); /* may compact */
void kv_changes_compact(struct kv_changes *c, uint64_t revision);
/* Appends the changes of keys with the prefix from that revision on, and a last row with the revision reached. */
void kv_changes_since(struct kv *kv, struct bytes prefix, uint64_t from, struct buffer *out);
/* Finds the key's value at that revision, from the nearest change before or after it. Returns false if it is unknown.
 * `now` is the key's current content, whose last change may be older than all retained ones. */
bool kv_value_at(const struct kv_changes *c, struct bytes key, uint64_t revision, struct kv_value now,
                 struct kv_value *out);
void kv_changes_clear(struct kv_changes *c);
void kv_changes_free(struct kv_changes *c);

struct kv_parts { /* see snapshot_parts.c */
    uint64_t whole_bytes_max;
    struct kv_position {
        uint64_t pass;
        struct kv_key key;
    } *ends;                         /* for each part that is still needed, where the next slice began */
    uint32_t first, count, capacity; /* a queue */
};
void kv_parts_begin(struct kv *kv); /* call when the store equals a whole snapshot on disk */

struct kv_undo {           /* how to undo one operation */
    struct kv_entry saved; /* its key points into the command */
    struct buffer value;   /* holds the saved value */
};
struct kv {
    struct kv_rules planted;    /* bugs; to read the correct store, take each as false */
    struct store_limits limits; /* none is 0 */
    uint32_t limits_reached;    /* a mask of enum kv_limit */
    uint64_t revision;
    bool partial_order;
    uint64_t revision_given; /* the highest revision that the current command assigned */
    struct kv_table table;
    struct kv_parts parts;
    struct kv_sessions sessions;
    struct kv_undo undo[KV_OPS_MAX];
    uint32_t undo_count;
    size_t revision_answers[KV_OPS_MAX]; /* offsets in `result` of revisions to fill in after the command */
    uint32_t revision_answers_count;
    bool branch_left;     /* a comparison of the current command failed, and it has an ELSE */
    struct buffer result; /* of the current command, encoded */
    bool restarted;       /* for half_after_restart: nothing was lost yet */
    bool detailed;        /* a primitive was applied: versions, leases and changes are kept */
    struct kv_leases leases;
    struct kv_changes changes;
    struct buffer rows; /* of the last answer */
};

/* Returns `is_reached`, and notes it. */
static inline bool kv_at_limit(struct kv *kv, enum kv_limit limit, bool is_reached) {
    if (is_reached) kv->limits_reached |= 1u << limit;
    return is_reached;
}

bool kv_value_equal(const struct kv_value *a, const struct kv_value *b);

/* In codec.c. Reads only the first fields of an encoded command, whose rest may be malformed. */
struct kv_command_head {
    uint64_t session, sequence;
};
struct kv_command_head kv_command_head(struct bytes command);

/* In primitives.c. */
void kv_begin_details(struct kv *kv);
enum kv_status kv_run_primitive(struct kv *kv, const struct kv_entry *target, const struct kv_op *op,
                                struct kv_value *answer);
void kv_note_changes(struct kv *kv); /* of the current command, which has succeeded */

/* In kv.c. */
struct kv_undo *kv_begin_change(struct kv *kv, const struct kv_entry *target); /* copies it, for undo */

/* In snapshot_format.c. A snapshot is a head, which ends with the number of rows, then the rows, and a tail. */
void kv_put_snapshot_head(const struct kv *kv, struct buffer *out);
struct kv_row_writer {
    struct buffer *out;
    bool detailed;
    uint32_t count;
};
tree_visitor kv_put_snapshot_row; /* its context is a kv_row_writer */
void kv_put_snapshot_tail(const struct kv *kv, struct buffer *out);
enum kv_rows_use {
    KV_ROWS_OF_WHOLE, /* they are sorted, and fill an empty table */
    KV_ROWS_TO_CHECK, /* the same, but they are not stored */
    KV_ROWS_TO_HASH,  /* they are not stored either, but count in the hash */
    KV_ROWS_OF_PART,  /* they replace or delete entries, in any order */
};
[[nodiscard]] int kv_read_snapshot(struct kv *kv, struct codec *c, enum kv_rows_use use,
                                   struct error *e); /* -1 leaves kv empty */

struct kv_primitive_row {
    const char *name;
    uint8_t code, argument;
};
extern const struct kv_primitive_row kv_primitives[];
#define KV_PRIMITIVE_CODE_FIRST 7u /* codes follow the order of primitives.def, as a test checks */

static inline uint8_t kv_code_of(uint8_t f) {
    return kv_is_primitive(f) ? kv_primitives[f - KV_PRIMITIVES - 1].code : known_operations[f].code;
}
static inline uint8_t kv_argument_of(uint8_t f) { /* enum argument_kind */
    return kv_is_primitive(f) ? kv_primitives[f - KV_PRIMITIVES - 1].argument : known_operations[f].argument;
}
static inline uint8_t kv_function_of_code(uint8_t code) { /* KV_FUNCTIONS: there is none */
    uint32_t f = KV_PRIMITIVES + 1u + code - KV_PRIMITIVE_CODE_FIRST;
    if (code >= KV_PRIMITIVE_CODE_FIRST) return (uint8_t)(f < KV_FUNCTIONS ? f : KV_FUNCTIONS);
    uint16_t known = operation_of_code(code);
    return known < OP_CUSTOM ? (uint8_t)known : KV_FUNCTIONS;
}

#define KV_RESULT_HEADER_BYTES 19

/* Bytes without their size. */
CODEC kv_code_raw(struct codec *c, struct bytes *b, size_t size) {
    const uint8_t *from = c->reads ? reader_take(&c->in, size) : b->data;
    void *to = c->reads ? nullptr : writer_claim(&c->out, size);
    if (c->reads) *b = bytes_of(from, size);
    if (to && size) memcpy(to, from, size);
}
/* Decoding fails on an invalid value. */
CODEC kv_code_value(struct codec *c, struct kv_value *v) {
    if (c->reads) *v = (struct kv_value){};
    code_u8(c, &v->kind);
    if (v->kind == KV_COUNTER) code_u64(c, (uint64_t *)&v->counter);
    if (v->kind == KV_BYTES || v->kind == KV_LIST || v->kind == KV_ROWS) code_bytes(c, &v->bytes);
    if (c->reads && (v->kind > KV_ROWS || (v->kind == KV_LIST && v->bytes.size % 8))) c->in.failed = true;
}
/* One row of KV_ROWS, and of a snapshot. */
CODEC kv_code_row(struct codec *c, struct kv_row *row) {
    uint8_t key_size = (uint8_t)row->key.size;
    code_u8(c, &key_size);
    kv_code_raw(c, &row->key, key_size);
    code_u64s(c, &row->changed, &row->created, &row->version, &row->lease);
    kv_code_value(c, &row->value);
    if (c->reads && row->value.kind == KV_ROWS) c->in.failed = true;
}
CODEC kv_code_result_header(struct codec *c, struct kv_result *r) {
    code_u8(c, &r->status);
    code_u8(c, &r->failed_at);
    code_u64s(c, &r->revision, &r->session);
    code_u8(c, &r->values_count);
}
static inline size_t kv_value_encoded_size(const struct kv_value *v) {
    return v->kind == KV_ABSENT ? 1 : v->kind == KV_COUNTER ? 9 : 5 + v->bytes.size;
}
#define KV_ROW_DETAILS_BYTES (3 * sizeof(uint64_t)) /* created, version and lease */
static inline size_t kv_row_size(const struct kv_row *row) {
    return 1 + row->key.size + sizeof row->changed + KV_ROW_DETAILS_BYTES + kv_value_encoded_size(&row->value);
}
static inline void kv_push_row(struct buffer *b, const struct kv_row *row) {
    size_t size = kv_row_size(row);
    buffer_reserve(b, size);
    struct codec c = codec_writer(b->data + b->size, size);
    kv_code_row(&c, (struct kv_row *)row);
    b->size += size;
}
