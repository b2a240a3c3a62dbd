/* Snapshots have one canonical form, so equal states give equal bytes: keys ascend bytewise, sessions are ordered by
 * last use, and nothing redundant is stored. kv_restore validates everything and accepts only this form. */
#include "targets/kv/internal.h"

#define SNAPSHOT_MAGIC UINT32_C(0x31534b48)          /* "HKS1" */
#define SNAPSHOT_DETAILED_MAGIC UINT32_C(0x32534b48) /* "HKS2": with versions, leases and changes */

static void put_u64(struct buffer *b, uint64_t v) {
    buffer_append(b, &v, sizeof v);
}

static void put_u32(struct buffer *b, uint32_t v) {
    buffer_append(b, &v, sizeof v);
}

/* A snapshot without details has only the revision of the last change. */
CODEC code_snapshot_row(struct codec *c, struct kv_row *row, bool detailed) {
    if (detailed) {
        kv_code_row(c, row);
        return;
    }
    uint8_t key_size = (uint8_t)row->key.size;
    code_u8(c, &key_size);
    kv_code_raw(c, &row->key, key_size);
    code_u64(c, &row->changed);
    kv_code_value(c, &row->value);
    row->created = row->changed;
    row->version = 1;
}

bool kv_put_snapshot_row(void *ctx, struct bytes key, struct bytes stored) {
    struct kv_row_writer *w = ctx;
    struct kv_entry e = kv_entry_decode(key, stored);
    size_t room = kv_row_size(&e.row);
    buffer_reserve(w->out, room);
    struct codec c = codec_writer(w->out->data + w->out->size, room);
    code_snapshot_row(&c, &e.row, w->detailed);
    assert(!c.out.failed);
    w->out->size += c.out.size;
    w->count++;
    return true;
}

static void put_leases(struct buffer *out, const struct kv_leases *l) {
    put_u64(out, l->stamp_last);
    put_u32(out, l->count);
    for (uint32_t i = 0; i < l->count; i++) {
        put_u32(out, (uint32_t)l->items[i].name.size);
        buffer_append(out, l->items[i].name.data, l->items[i].name.size);
        put_u64(out, l->items[i].ttl_ms);
        put_u64(out, l->items[i].stamp);
    }
}

static void put_changes(struct buffer *out, const struct kv_changes *c, bool forget) {
    size_t size = forget ? 0 : c->rows.size;
    put_u64(out, c->compacted);
    put_u64(out, c->hash);
    put_u32(out, (uint32_t)size);
    buffer_append(out, c->rows.data, size);
}

static void put_sessions(struct buffer *out, const struct kv_sessions *s, bool forget) {
    put_u64(out, s->id_last);
    put_u64(out, s->clock);
    put_u32(out, forget ? 0 : s->count);
    if (forget) return;

    size_t size = s->count * (3 * sizeof(uint64_t) + sizeof(uint32_t)) + s->results_bytes;
    buffer_reserve(out, size);
    struct writer w = {.data = out->data + out->size, .capacity = size};
    for (uint32_t slot = s->oldest; slot; slot = s->slots[slot - 1].newer) {
        const struct kv_session *session = &s->slots[slot - 1];
        write_u64(&w, session->id);
        write_u64(&w, session->sequence);
        write_u64(&w, session->used_at);
        write_bytes(&w, bytes_of(session->result.data, session->result.size));
    }
    assert(!w.failed && w.size == size);
    out->size += size;
}

void kv_put_snapshot_head(const struct kv *kv, struct buffer *out) {
    put_u32(out, kv->detailed ? SNAPSHOT_DETAILED_MAGIC : SNAPSHOT_MAGIC);
    put_u64(out, kv->revision);
    if (kv->detailed) {
        put_leases(out, &kv->leases);
        put_changes(out, &kv->changes, kv->planted.forget_changes_in_snapshot);
    }
    put_u32(out, (uint32_t)kv->table.count);
}

void kv_put_snapshot_tail(const struct kv *kv, struct buffer *out) {
    put_sessions(out, &kv->sessions, kv->planted.forget_sessions_in_snapshot);
}

void kv_snapshot(const struct kv *kv, struct buffer *out) {
    kv_put_snapshot_head(kv, out);
    tree_walk(&kv->table.entries, (struct bytes){}, kv_put_snapshot_row, &(struct kv_row_writer){out, kv->detailed});
    kv_put_snapshot_tail(kv, out);
}

/* Each reader returns what is wrong, or NULL. */

static const char *check_row(const struct kv *kv, const struct kv_row *row) {
    if (row->value.kind == KV_ABSENT || row->value.kind == KV_ROWS || row->value.bytes.size > kv->limits.value_bytes)
        return "a value is absent or too large";
    /* Where the store does not order all changes, each key counts its own, and a command may change it twice. */
    if (row->changed == 0 || (row->changed > kv->revision && !kv->partial_order))
        return "a key's revision is out of range";
    bool lacks_lease = row->lease && !kv_lease_find(&kv->leases, row->lease);
    if (row->created == 0 || row->created > row->changed || row->version == 0 || lacks_lease)
        return "a key's version or lease is invalid";
    return nullptr;
}

static void store_row(struct kv *kv, const struct kv_row *row, enum kv_rows_use use) {
    struct kv_entry e = {*row, kv_value_hash(&row->value)};
    if (kv->planted.forget_created_in_snapshot) e.row.created = row->changed;
    if (kv->planted.forget_leases_in_snapshot) e.row.lease = 0;
    if (use == KV_ROWS_TO_HASH) {
        kv_table_count(&kv->table, &e);
        return;
    }
    struct kv_entry old = use == KV_ROWS_OF_PART ? kv_table_get(&kv->table, row->key) : kv_absent(row->key);
    kv_table_replace(&kv->table, &old, &e);
}

static const char *take_rows(struct kv *kv, struct codec *c, enum kv_rows_use use) {
    uint32_t count = read_u32(&c->in);
    struct bytes previous_key = {};
    for (uint32_t i = 0; i < count; i++) {
        struct kv_row row = {};
        code_snapshot_row(c, &row, kv->detailed);
        if (c->in.failed) return "a key or value is truncated or has an unknown type";
        bool deletes = use == KV_ROWS_OF_PART && row.value.kind == KV_ABSENT && !row.lease;
        const char *wrong = deletes ? nullptr : check_row(kv, &row);
        if (wrong) return wrong;
        if (use != KV_ROWS_OF_PART && i > 0 && kv_key_order(previous_key, row.key) >= 0)
            return "the keys are not sorted";

        previous_key = row.key;
        if (use != KV_ROWS_TO_CHECK) store_row(kv, &row, use);
    }
    return nullptr;
}

static const char *take_leases(struct kv_leases *l, struct reader *r) {
    uint64_t stamp_last = read_u64(r);
    uint32_t count = read_u32(r);
    for (uint32_t i = 0; i < count && !r->failed; i++) {
        struct bytes name = read_bytes(r);
        uint64_t ttl_ms = read_u64(r), stamp = read_u64(r);
        if (r->failed || name.size > KV_KEY_BYTES_MAX || ttl_ms == 0 || !kv_lease_add(l, name, ttl_ms, stamp))
            return "a lease makes no sense";
    }
    if (r->failed || stamp_last < l->stamp_last) return "the leases are cut short";
    l->stamp_last = stamp_last;
    return nullptr;
}

static const char *take_changes(struct kv *kv, struct reader *r) {
    uint64_t compacted = read_u64(r), hash = read_u64(r), last = compacted;
    struct bytes rows = read_bytes(r);
    struct codec c = codec_reader(rows);
    if (r->failed || compacted > kv->revision) return "the changes are cut short";
    while (c.in.offset < c.in.size) {
        struct kv_row row = {};
        kv_code_row(&c, &row);
        if (c.in.failed || row.changed <= compacted || row.changed < last || row.changed > kv->revision)
            return "a change makes no sense";
        kv_change_add(kv, &row);
        last = row.changed;
    }
    if (kv->changes.rows.size != rows.size) return "there are too many changes";
    kv->changes.compacted = compacted;
    kv->changes.hash = hash;
    return nullptr;
}

static bool is_unused_number(const struct kv_sessions *s, uint64_t id) {
    if (id & KV_REPLICA_SESSION) return s->partial_order && !kv_session_at_position(s, id);
    return id != 0 && id <= s->id_last && !kv_session_find(s, id);
}

static const char *take_session(struct kv_sessions *s, struct reader *r, uint64_t clock) {
    uint64_t id = read_u64(r), sequence = read_u64(r), used_at = read_u64(r);
    struct bytes result = read_bytes(r);
    if (r->failed) return "a session is cut short";
    if (!is_unused_number(s, id)) return "a session's number is out of range or occurs twice";
    if (!(id & KV_REPLICA_SESSION) && s->count - s->replica_count == KV_SESSIONS_RAISED_MAX) return "too many sessions";
    if (used_at <= s->clock || used_at > clock) return "the sessions are not sorted by last use";
    struct kv_result decoded;
    if (result.size && !kv_result_decode(result, &decoded)) return "a session's result is invalid";
    if ((result.size == 0) != (sequence == 0))
        return "a session has a result without a command, or a command without a result";
    bool is_only_result = s->results_bytes == 0 || result.size == 0; /* which may have any size */
    if (!s->partial_order && !is_only_result && s->results_bytes + result.size > KV_SESSION_RESULTS_BYTES_MAX)
        return "the sessions' results are too large";
    struct kv_session *session = kv_session_open(s, id, KV_SESSIONS_RAISED_MAX);
    s->clock = session->used_at = used_at;
    kv_session_store(s, session, sequence, result);
    return nullptr;
}

static const char *take_sessions(struct kv *kv, struct reader *r) {
    struct kv_sessions *s = &kv->sessions;
    s->id_last = read_u64(r);
    uint64_t clock = read_u64(r);
    uint32_t count = read_u32(r);
    if (r->failed) return "cut short";
    for (uint32_t i = 0; i < count; i++) {
        const char *wrong = take_session(s, r, clock);
        if (wrong) return wrong;
    }
    s->clock = clock;
    return nullptr;
}

static const char *take_snapshot(struct kv *kv, struct codec *c, enum kv_rows_use use) {
    struct reader *r = &c->in;
    uint32_t magic = read_u32(r);
    if (magic != SNAPSHOT_MAGIC && magic != SNAPSHOT_DETAILED_MAGIC) return "not a snapshot of this store";
    kv->revision = read_u64(r);
    kv->detailed = magic == SNAPSHOT_DETAILED_MAGIC;
    const char *wrong = kv->detailed ? take_leases(&kv->leases, r) : nullptr;
    if (!wrong && kv->detailed) wrong = take_changes(kv, r);
    if (!wrong) wrong = take_rows(kv, c, use);
    if (!wrong) wrong = take_sessions(kv, r);
    if (wrong) return wrong;
    return r->offset == r->size ? nullptr : "bytes behind the end";
}

int kv_read_snapshot(struct kv *kv, struct codec *c, enum kv_rows_use use, struct error *e) {
    kv_sessions_clear(&kv->sessions);
    kv_leases_clear(&kv->leases);
    kv_changes_clear(&kv->changes);
    const char *wrong = take_snapshot(kv, c, use);
    if (!wrong && kv->planted.revision_falls) kv->revision -= kv->revision / 8;
    if (!wrong) return 0;
    kv_clear(kv);
    return error_set(e, "bad store snapshot of %zu bytes, at byte %zu: %s", c->in.size, c->in.offset, wrong);
}

bool kv_can_restore(const struct kv *kv, struct bytes snapshot) {
    struct kv *trial = kv_new(&kv->planted);
    kv_set_partial_order(trial, kv->partial_order);
    kv_set_limits(trial, &kv->limits);
    struct codec c = codec_reader(snapshot);
    int failed = kv_read_snapshot(trial, &c, KV_ROWS_TO_CHECK, nullptr);
    kv_free(trial);
    return !failed;
}

/* kv_hash reads only the table's sums, so the tree need not be built. */
uint64_t kv_snapshot_hash(struct kv *trial, struct bytes snapshot, uint64_t *changes_hash) {
    struct codec c = codec_reader(snapshot);
    assert(trial->table.count == 0);
    uint64_t hash = kv_read_snapshot(trial, &c, KV_ROWS_TO_HASH, nullptr) ? 0 : kv_hash(trial);
    if (changes_hash) *changes_hash = kv_changes_hash(trial);
    kv_clear(trial);
    return hash;
}

/* A planted bug: adds a key that the snapshot lacks. */
static bool keep_old_key(void *ctx, struct bytes key, struct bytes stored) {
    struct kv_entry old = kv_entry_decode(key, stored), restored = kv_table_get(ctx, key);
    if (!kv_exists(&restored)) kv_table_replace(ctx, &restored, &old);
    return true;
}

int kv_restore(struct kv *kv, struct bytes snapshot, struct error *e) {
    struct tree kept = kv->planted.keep_keys_at_restore ? tree_copy(&kv->table.entries) : (struct tree){};
    kv_clear(kv);
    struct codec c = codec_reader(snapshot);
    int failed = kv_read_snapshot(kv, &c, KV_ROWS_OF_WHOLE, e);
    if (!failed) tree_walk(&kept, (struct bytes){}, keep_old_key, &kv->table);
    tree_clear(&kept);
    kv_parts_begin(kv);
    return failed;
}
