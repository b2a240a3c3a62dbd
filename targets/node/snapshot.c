/* Moves snapshots between the store, the disk and the protocol. */
#include "targets/node/snapshot.h"

static struct bytes data_of(const struct buffer *b) {
    return bytes_of(b->data, b->size);
}

/* If the header is cut short, the result is empty, which no store accepts. */
static struct bytes after_header(struct bytes snapshot) {
    struct reader r = {.data = snapshot.data, .size = snapshot.size};
    (void)read_bytes(&r);
    return r.failed ? (struct bytes){} : bytes_of(r.data + r.offset, r.size - r.offset);
}

uint64_t snapshot_size(const struct snapshot *s) {
    return s->image ? kv_image_size(s->image) : s->data.size;
}

struct bytes snapshot_header(const struct snapshot *s) {
    return read_bytes(&(struct reader){.data = s->data.data, .size = s->data.size});
}

struct bytes snapshot_store(const struct snapshot *s) {
    return after_header(s->image ? kv_image_read(s->image, 0, kv_image_size(s->image)) : data_of(&s->data));
}

/* Sets `s` to the header of `saved` and an image of the store, which shares the store's memory. */
static void use_image(struct snapshot *s, const struct kv *kv, struct bytes saved) {
    struct buffer start = {};
    buffer_append(&start, saved.data, saved.size - after_header(saved).size);
    snapshot_free(s);
    *s = (struct snapshot){start, kv_image_new(kv, data_of(&start))};
}

/*| @term store-snapshots [targets/store]
 *| When a bundled node takes a snapshot, and what the snapshot costs.
 *|
 *| A node takes a snapshot after `snapshot_entries` applied entries (`harrow node --snapshot-entries`) or 4 MiB of
 *| commands, or earlier if the log in memory becomes full. It keeps the last `snapshot_entries` / 4 entries although
 *| the snapshot covers them, so that a follower that is slightly behind needs no snapshot. It writes and syncs the
 *| snapshot file before the log refers to it.
 *|
 *| `--snapshot-entries` is limited to a quarter of the log's capacity. For `harrow node`, the limit is 16,384 entries
 *| with the Paxos family, and 32,768 with the other protocols. If you give 0 or a value above the limit, the node uses
 *| the limit. A scenario has [its own limit](scenarios.md#cluster-settings).
 *|
 *| The log in memory is bounded, so snapshots must be frequent, however large the store is. Beyond `snapshot_bytes`, a
 *| snapshot file therefore has only the keys that have changed, the sessions, the leases and the changes that watches
 *| can read (at most 8 MiB). It also has a slice of the store that is about as large as all these. The slices go round
 *| the keys in order. A restart reads the files of the last round, and older ones are deleted. So the cost of a
 *| snapshot does not depend on the number of keys, and the disk holds about twice the store, plus one such file.
 *|
 *| Other replicas always get a whole snapshot. The store is a copy-on-write B+ tree, so the source keeps the tree as it
 *| was at the snapshot, and encodes each chunk when it is sent. The receiver checks, writes and loads the snapshot
 *| after the last chunk, and answers nothing meanwhile. A replica that is behind needs only one snapshot, as long as
 *| its link carries entries faster than the clients write them. This does not hold for EPaxos, which keeps no backlog
 *| of entries. */
uint64_t snapshot_take(struct snapshot *s, struct kv *kv, struct wal *wal, const struct effect *take) {
    uint32_t header_size = (uint32_t)take->bytes.size;
    snapshot_clear(s);
    buffer_append(&s->data, &header_size, sizeof header_size);
    buffer_append(&s->data, take->bytes.data, header_size);
    uint32_t earlier = kv_save(kv, &s->data);

    uint64_t written = wal_snapshot(wal, take->index, take->term, data_of(&s->data), earlier, take->token, false);
    if (kv_saves_parts(kv)) use_image(s, kv, data_of(&s->data));
    return written;
}

int snapshot_load(struct snapshot *s, struct kv *kv, struct wal *wal, const struct wal_recovered *found,
                  struct error *e) {
    for (uint32_t age = found->earlier_snapshots; age > 0; age--)
        if (wal_read_snapshot(wal, age, &s->data, e) || kv_load(kv, after_header(data_of(&s->data)), false, e))
            return -1;
    if (kv_load(kv, after_header(found->snapshot), true, e)) return -1;

    snapshot_clear(s);
    if (kv_saves_parts(kv))
        use_image(s, kv, found->snapshot);
    else
        buffer_append(&s->data, found->snapshot.data, found->snapshot.size);
    return 0;
}

bool snapshot_is_valid(const struct snapshot *s, const struct kv *kv) {
    return kv_can_restore(kv, snapshot_store(s));
}

void snapshot_install(struct snapshot *s, struct kv *kv) {
    int failed = kv_restore(kv, snapshot_store(s), nullptr);
    assert(!failed);
    if (kv_saves_parts(kv)) use_image(s, kv, data_of(&s->data));
}

void snapshot_offer(const struct snapshot *s, struct effects *fx) {
    fx->snapshot = bytes_of(s->image ? nullptr : s->data.data, snapshot_size(s));
    fx->snapshot_image = s->image;
    fx->read_image = kv_image_read;
}

void snapshot_clear(struct snapshot *s) {
    kv_image_free(s->image);
    s->image = nullptr;
    s->data.size = 0;
}

void snapshot_free(struct snapshot *s) {
    snapshot_clear(s);
    buffer_free(&s->data);
}
