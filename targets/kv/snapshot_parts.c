/* Saves a large store in parts, so that each save costs as much as was written since the last one.
 *
 * A part has the rows that have changed since the last part, deletions included, and everything outside the table
 * (sessions, leases, changes), whose size has fixed limits. A little more than half of it is a slice of the table. Each
 * slice begins where the last one ended, and after the last key a new pass begins.
 *
 * Loading the parts in order restores the store if their slices cover all keys. If a key has changed in one of these
 * parts, the last such part has its row. If not, it had its present row already when its slice was taken. So older
 * parts are dropped as the slices come around, and the disk holds about twice the store:
 *
 *     part     1      2      3      4      5
 *     slice    a-h    i-r    s-z    a-f    g-m       5 needs 2, for n-r, but no longer 1
 *
 * A whole snapshot counts as a part with all keys. */
#include "targets/kv/internal.h"

#define PART_MAGIC UINT32_C(0x31504b48) /* "HKP1" */
/* A slice exceeds the rest by this fraction of whole_bytes_max. That limits the number of parts, and lets a pass end
 * even if all changes add keys ahead of it. */
enum { SLICE_FRACTION = 8 };

/* A part is this header, and then a snapshot with only some rows. */
struct part_header {
    uint64_t table_hash; /* of the whole table */
    struct kv_position end;
};

CODEC code_part_header(struct codec *c, struct part_header *h) {
    uint32_t magic = PART_MAGIC;
    struct bytes key = bytes_of(h->end.key.data, sizeof h->end.key.data);
    code_u32(c, &magic);
    code_u64s(c, &h->table_hash, &h->end.pass);
    code_u8(c, &h->end.key.size);
    kv_code_raw(c, &key, key.size);
    if (magic != PART_MAGIC) c->in.failed = true;
    if (c->reads && !c->in.failed) memcpy(h->end.key.data, key.data, key.size);
}
#define PART_HEADER_BYTES (sizeof(uint32_t) + 2 * sizeof(uint64_t) + 1 + KV_KEY_BYTES_MAX)

void kv_set_whole_bytes_max(struct kv *kv, uint64_t bytes) {
    kv->parts.whole_bytes_max = bytes;
}

static bool is_large(const struct kv *kv) {
    return kv->parts.whole_bytes_max && kv->table.rows_bytes > kv->parts.whole_bytes_max;
}

bool kv_saves_parts(const struct kv *kv) {
    return kv->table.tracks_unsaved;
}

/* Whether the slices between two positions cover all keys. */
static bool covers_all(const struct kv_position *from, const struct kv_position *to) {
    if (to->pass != from->pass + 1) return to->pass > from->pass;
    return kv_key_order(kv_key_bytes(&from->key), kv_key_bytes(&to->key)) <= 0;
}

static void add_part(struct kv *kv, const struct kv_position *end) {
    struct kv_parts *p = &kv->parts;
    QUEUE_ROOM(p->ends, p->first, p->count, p->capacity);
    p->ends[p->count++] = *end;
    while (covers_all(&p->ends[p->first], end)) p->first++;
    tree_clear(&kv->table.unsaved);
    kv->table.tracks_unsaved = true;
}

void kv_parts_begin(struct kv *kv) {
    kv->parts.first = kv->parts.count = 0;
    tree_clear(&kv->table.unsaved);
    kv->table.tracks_unsaved = false;
    if (is_large(kv)) add_part(kv, &(struct kv_position){});
}

struct slice {
    struct kv_row_writer rows;
    uint64_t size_wanted; /* of the output */
    struct kv_key *next;
};

static bool add_to_slice(void *ctx, struct bytes key, struct bytes stored) {
    struct slice *s = ctx;
    if (s->rows.out->size <= s->size_wanted) return kv_put_snapshot_row(&s->rows, key, stored);
    kv_key_set(s->next, key);
    return false;
}

/* Appends the changed rows and the next slice, and sets `end`. Returns the number of rows. */
static uint32_t put_rows(const struct kv *kv, struct buffer *out, size_t head_and_tail_bytes, struct kv_position *end) {
    struct slice slice = {.rows = {out, kv->detailed}, .next = &end->key};
    size_t before = out->size;
    tree_walk(&kv->table.unsaved, (struct bytes){}, kv_put_snapshot_row, &slice.rows);

    const struct kv_position *from = &kv->parts.ends[kv->parts.count - 1];
    size_t rest_bytes = head_and_tail_bytes + out->size - before;
    slice.size_wanted = out->size + rest_bytes + kv->parts.whole_bytes_max / SLICE_FRACTION;
    *end = (struct kv_position){.pass = from->pass};
    if (tree_walk(&kv->table.entries, kv_key_bytes(&from->key), add_to_slice, &slice)) end->pass++;
    return slice.rows.count;
}

uint32_t kv_save(struct kv *kv, struct buffer *out) {
    if (!kv_saves_parts(kv) || !is_large(kv)) {
        kv_snapshot(kv, out);
        kv_parts_begin(kv);
        return 0;
    }

    struct part_header header = {.table_hash = kv->table.detailed_hash};
    size_t header_at = out->size;
    buffer_reserve(out, PART_HEADER_BYTES);
    out->size += PART_HEADER_BYTES;
    kv_put_snapshot_head(kv, out);
    size_t rows_at = out->size;
    struct buffer tail = {};
    kv_put_snapshot_tail(kv, &tail);
    uint32_t rows = put_rows(kv, out, rows_at - header_at - PART_HEADER_BYTES + tail.size, &header.end);
    buffer_append(out, tail.data, tail.size);
    buffer_free(&tail);

    memcpy(out->data + rows_at - sizeof rows, &rows, sizeof rows);
    struct codec c = codec_writer(out->data + header_at, PART_HEADER_BYTES);
    code_part_header(&c, &header);
    assert(c.out.size == PART_HEADER_BYTES);
    add_part(kv, &header.end);
    return kv->parts.count - kv->parts.first - 1;
}

int kv_load(struct kv *kv, struct bytes saved, bool is_last, struct error *e) {
    struct part_header header = {};
    struct codec c = codec_reader(saved);
    code_part_header(&c, &header);
    if (c.in.failed) {
        if (kv_restore(kv, saved, e)) return -1;
        /* Parts follow, so the store counted as large, even if the limit has been raised since. */
        if (!is_last && !kv_saves_parts(kv)) add_part(kv, &(struct kv_position){});
        return 0;
    }

    kv->table.tracks_unsaved = false;
    if (kv_read_snapshot(kv, &c, KV_ROWS_OF_PART, e)) return -1;
    add_part(kv, &header.end);
    if (!is_last || kv->table.detailed_hash == header.table_hash) return 0;
    kv_clear(kv);
    return error_set(e, "the snapshot files do not add up to the store that was saved");
}
