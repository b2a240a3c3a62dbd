/* Snapshots have one canonical form, so equal states give equal bytes: keys ascend bytewise, sessions are ordered by
 * last use, and nothing redundant is stored. kv_restore validates everything and accepts only this form. */
#include "targets/kv/internal.h"

#include <stdlib.h>

#define SNAPSHOT_MAGIC UINT32_C(0x31534b48)          /* "HKS1" */
#define SNAPSHOT_DETAILED_MAGIC UINT32_C(0x32534b48) /* "HKS2": with versions, leases and changes */

static void put_u64(struct buffer *b, uint64_t v) {
    buffer_append(b, &v, sizeof v);
}

static void put_u32(struct buffer *b, uint32_t v) {
    buffer_append(b, &v, sizeof v);
}

static void put_entry(struct buffer *out, const struct kv_entry *e) {
    struct kv_value value = kv_content_value(&e->content);
    struct bytes key = bytes_of(e->key.data, e->key.size);
    size_t size = 1 + key.size + 8 + kv_value_encoded_size(&value);
    buffer_reserve(out, size);
    struct codec c = codec_writer(out->data + out->size, size);
    write_u8(&c.out, (uint8_t)key.size);
    kv_code_raw(&c, &key, key.size);
    write_u64(&c.out, e->content.revision);
    kv_code_value(&c, &value);
    assert(!c.out.failed && c.out.size == size);
    out->size += size;
}

static void put_table(struct buffer *out, const struct kv *kv) {
    uint32_t count;
    struct kv_entry **sorted = kv_table_sorted(&kv->table, (struct kv_selection){0}, &count);
    put_u32(out, count);
    for (uint32_t i = 0; i < count; i++) {
        struct kv_row row = kv_row_of(sorted[i]);
        if (kv->detailed)
            kv_push_row(out, &row);
        else
            put_entry(out, sorted[i]);
    }
    free(sorted);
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
    for (uint16_t slot = s->oldest; slot; slot = s->slots[slot - 1].newer) {
        const struct kv_session *session = &s->slots[slot - 1];
        put_u64(out, session->id);
        put_u64(out, session->sequence);
        put_u64(out, session->used_at);
        put_u32(out, (uint32_t)session->result.size);
        buffer_append(out, session->result.data, session->result.size);
    }
}

void kv_snapshot(const struct kv *kv, struct buffer *out) {
    put_u32(out, kv->detailed ? SNAPSHOT_DETAILED_MAGIC : SNAPSHOT_MAGIC);
    put_u64(out, kv->revision);
    if (kv->detailed) {
        put_leases(out, &kv->leases);
        put_changes(out, &kv->changes, kv->rules.forget_changes_in_snapshot);
    }
    put_table(out, kv);
    put_sessions(out, &kv->sessions, kv->rules.forget_sessions_in_snapshot);
}

/* Each reader returns what is wrong, or NULL. */

/* A snapshot without details has only the revision of the last change. */
static struct kv_row take_row(const struct kv *kv, struct codec *c) {
    struct kv_row row = {0};
    if (kv->detailed) {
        kv_code_row(c, &row);
        return row;
    }
    size_t key_size = read_u8(&c->in);
    row.key = bytes_of(reader_take(&c->in, key_size), key_size);
    row.changed = read_u64(&c->in);
    kv_code_value(c, &row.value);
    return row;
}

static bool has_good_details(const struct kv *kv, const struct kv_row *row) {
    if (!kv->detailed) return true;
    bool leased = row->lease == 0 || kv_lease_find(&kv->leases, row->lease);
    return row->created > 0 && row->created <= row->changed && row->version > 0 && leased;
}

static const char *take_entry(struct kv *kv, struct codec *c, struct bytes *previous_key, bool first) {
    struct kv_row row = take_row(kv, c);
    if (c->in.failed) return "a key or value is truncated or has an unknown type";
    if (row.value.kind == KV_ABSENT || row.value.kind == KV_ROWS || row.value.bytes.size > KV_VALUE_BYTES_MAX)
        return "a value is absent or too large";
    if (!first && kv_key_order(*previous_key, row.key) >= 0) return "the keys are not sorted";
    /* Where the store does not order all changes, each key counts its own, and a command may change it twice. */
    if (row.changed == 0 || (row.changed > kv->revision && !kv->partial_order))
        return "a key's revision is out of range";
    if (!has_good_details(kv, &row)) return "a key's version or lease is invalid";
    *previous_key = row.key;
    uint32_t at = kv_table_insert(&kv->table, row.key, kv_key_hash(row.key)); /* may move the entries */
    struct kv_entry *e = &kv->table.entries[at];
    kv_content_set(&e->content, &row.value);
    e->content.revision = row.changed;
    e->content.created = kv->rules.forget_created_in_snapshot && kv->detailed ? row.changed : row.created;
    e->content.version = row.version;
    e->content.lease = kv->rules.forget_leases_in_snapshot ? 0 : row.lease;
    kv->table.hash += kv_entry_hash(e);
    return NULL;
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
    return NULL;
}

static const char *take_changes(struct kv *kv, struct reader *r) {
    uint64_t compacted = read_u64(r), hash = read_u64(r), last = compacted;
    struct bytes rows = read_bytes(r);
    struct codec c = codec_reader(rows);
    if (r->failed || compacted > kv->revision) return "the changes are cut short";
    while (c.in.offset < c.in.size) {
        struct kv_row row = {0};
        kv_code_row(&c, &row);
        if (c.in.failed || row.changed <= compacted || row.changed < last || row.changed > kv->revision)
            return "a change makes no sense";
        kv_change_add(&kv->changes, &row);
        last = row.changed;
    }
    if (kv->changes.rows.size != rows.size) return "there are too many changes";
    kv->changes.compacted = compacted;
    kv->changes.hash = hash;
    return NULL;
}

static const char *take_session(struct kv_sessions *s, struct reader *r, uint64_t clock) {
    uint64_t id = read_u64(r), sequence = read_u64(r), used_at = read_u64(r);
    struct bytes result = read_bytes(r);
    if (r->failed) return "a session is cut short";
    if (id == 0 || id > s->id_last || kv_session_find(s, id))
        return "a session's number is out of range or occurs twice";
    if (used_at <= s->clock || used_at > clock) return "the sessions are not sorted by last use";
    struct kv_result decoded;
    if (result.size && (result.size > KV_RESULT_BYTES_MAX || !kv_result_decode(result, &decoded)))
        return "a session's result is invalid";
    if ((result.size == 0) != (sequence == 0))
        return "a session has a result without a command, or a command without a result";
    if (!s->partial_order && result.size > KV_SESSION_RESULTS_BYTES_MAX - s->results_bytes)
        return "the sessions' results are too large";
    struct kv_session *session = kv_session_open(s, id, KV_SESSIONS_RAISED_MAX);
    s->clock = session->used_at = used_at;
    kv_session_store(s, session, sequence, result);
    return NULL;
}

static const char *take_sessions(struct kv *kv, struct reader *r) {
    struct kv_sessions *s = &kv->sessions;
    s->id_last = read_u64(r);
    uint64_t clock = read_u64(r);
    uint32_t count = read_u32(r);
    if (r->failed) return "cut short";
    if (count > KV_SESSIONS_RAISED_MAX) return "too many sessions";
    for (uint32_t i = 0; i < count; i++) {
        const char *wrong = take_session(s, r, clock);
        if (wrong) return wrong;
    }
    s->clock = clock;
    return NULL;
}

static const char *take_snapshot(struct kv *kv, struct codec *c) {
    struct reader *r = &c->in;
    uint32_t magic = read_u32(r);
    if (magic != SNAPSHOT_MAGIC && magic != SNAPSHOT_DETAILED_MAGIC) return "not a snapshot of this store";
    kv->revision = read_u64(r);
    kv->detailed = magic == SNAPSHOT_DETAILED_MAGIC;
    const char *wrong = kv->detailed ? take_leases(&kv->leases, r) : NULL;
    if (!wrong && kv->detailed) wrong = take_changes(kv, r);
    if (wrong) return wrong;
    uint32_t count = read_u32(r);
    struct bytes previous_key = {0};
    for (uint32_t i = 0; i < count; i++) {
        wrong = take_entry(kv, c, &previous_key, i == 0);
        if (wrong) return wrong;
    }
    wrong = take_sessions(kv, r);
    if (wrong) return wrong;
    return r->offset == r->size ? NULL : "bytes behind the end";
}

/* A planted bug: adds the keys that the snapshot lacks, and frees their table. */
static void keep_old_keys(struct kv_table *t, struct kv_table *old) {
    for (uint32_t i = 0; i < old->entries_count; i++) {
        struct kv_entry *from = &old->entries[i];
        struct bytes key = bytes_of(from->key.data, from->key.size);
        if (!from->in_table || kv_table_find(t, key, from->key_hash) != KV_NONE) continue;
        uint32_t at = kv_table_insert(t, key, from->key_hash);
        struct kv_content unused = t->entries[at].content;
        t->entries[at].content = from->content;
        from->content = unused;
        t->hash += kv_entry_hash(&t->entries[at]);
    }
    kv_table_free(old);
}

int kv_restore(struct kv *kv, struct bytes snapshot, struct error *e) {
    struct kv_table old = kv->table;
    if (kv->rules.keep_keys_at_restore) kv->table = (struct kv_table){0};
    kv_clear(kv);
    struct codec c = codec_reader(snapshot);
    const char *wrong = take_snapshot(kv, &c);
    if (kv->rules.keep_keys_at_restore) keep_old_keys(&kv->table, &old);
    if (!wrong && kv->rules.revision_falls) kv->revision -= kv->revision / 8;
    if (!wrong) return 0;
    kv_clear(kv);
    return error_set(e, "bad store snapshot of %zu bytes, at byte %zu: %s", snapshot.size, c.in.offset, wrong);
}
