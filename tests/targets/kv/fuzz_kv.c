/* The store under a fuzzer: bytes as commands, as results and as snapshots. Whatever decodes encodes to the same bytes;
 * a failed command changes nothing but its session; the incremental hash equals the one a restore computes anew; and
 * what can be restored is the canonical form of what it says. */
#include "targets/kv/kv.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* What the store answers is rows up to its end. */
static void walk_rows(const struct kv_result *r, bool of_store) {
    struct kv_row row;
    for (uint8_t i = 0; i < r->values_count; i++) {
        struct bytes rows = r->values[i].bytes;
        while (r->values[i].kind == KV_ROWS && kv_row_next(&rows, &row)) continue;
        assert(!of_store || r->values[i].kind != KV_ROWS || rows.size == 0);
    }
}

static void recode(struct bytes b) {
    uint8_t *out = xmalloc(b.size + 1);
    struct kv_command command;
    if (kv_command_decode(b, &command)) {
        size_t encoded = kv_command_encode(&command, out, b.size);
        assert(bytes_equal(bytes_of(out, encoded), b));
        assert(b.size == 0 || kv_command_encode(&command, out, b.size - 1) == 0);
    }
    struct kv_result result;
    if (kv_result_decode(b, &result)) {
        size_t encoded = kv_result_encode(&result, out, b.size);
        assert(bytes_equal(bytes_of(out, encoded), b));
        walk_rows(&result, false);
    }
    free(out);
}

static void restore_is_canonical(struct kv *kv, struct bytes snapshot) {
    struct error e = {};
    bool restored = kv_restore(kv, snapshot, &e) == 0;
    assert(restored == kv_can_restore(kv, snapshot));
    if (restored) {
        struct buffer again = {};
        kv_snapshot(kv, &again);
        assert(bytes_equal(bytes_of(again.data, again.size), snapshot));
        buffer_free(&again);
    } else {
        assert(e.text[0] && kv_revision(kv) == 0);
    }
}

static void apply(struct kv *kv, struct bytes command, uint8_t *out) {
    uint64_t revision = kv_revision(kv);
    struct kv_result result;
    size_t size = kv_apply(kv, command, out, KV_RESULT_BYTES_MAX);
    assert(size > 0);
    bool decoded = kv_result_decode(bytes_of(out, size), &result);
    assert(decoded);
    walk_rows(&result, true);
    assert(kv_revision(kv) == revision || (kv_revision(kv) == revision + 1 && result.status == KV_OK));
    uint64_t hash = kv_hash(kv);
    size = kv_read(kv, command, out, KV_RESULT_BYTES_MAX);
    decoded = kv_result_decode(bytes_of(out, size), &result);
    assert(decoded && kv_hash(kv) == hash);
    walk_rows(&result, true);
}

/* Operations that have a code, and the primitives behind them. */
static uint8_t make_function(uint8_t choice) {
    uint8_t f = choice % (OP_TXN + (KV_FUNCTIONS - KV_PRIMITIVES - 1));
    return f < OP_TXN ? f : (uint8_t)(KV_PRIMITIVES + 1 + f - OP_TXN);
}

/* Small pieces make commands that mean something: few keys, few sessions, every operation. */
static size_t make_command(struct reader *r, uint8_t *out, size_t capacity) {
    static const uint8_t letters[] = "abcdefgh";
    struct kv_command c = {.session = read_u8(r) % 4, .sequence = read_u8(r) % 8, .ops_count = read_u8(r) % 5};
    for (size_t i = 0; i < c.ops_count; i++) {
        struct kv_op *op = &c.ops[i];
        op->f = make_function(read_u8(r));
        op->key = bytes_of(letters + read_u8(r) % 4, read_u8(r) % 3);
        struct kv_value *values[] = {&op->value, &op->expected};
        for (size_t v = 0; v < 2; v++) {
            values[v]->kind = read_u8(r) % 4;
            values[v]->counter = (int8_t)read_u8(r);
            if (values[v]->kind == KV_BYTES) values[v]->bytes = bytes_of(letters, read_u8(r) % 9);
            if (values[v]->kind == KV_LIST) values[v]->bytes = bytes_of(letters, 8);
        }
    }
    return kv_command_encode(&c, out, capacity);
}

/* Few inputs are snapshots. Most of those that are nearly one are made here. */
static void restore_damaged(struct kv *kv, struct bytes snapshot, uint64_t damage) {
    uint8_t *copy = xmalloc(snapshot.size);
    memcpy(copy, snapshot.data, snapshot.size);
    copy[(damage >> 8) % snapshot.size] ^= (uint8_t)damage;
    restore_is_canonical(kv, bytes_of(copy, snapshot.size));
    free(copy);
}

/* A damaged part of an incremental snapshot is refused, or leaves a store that works. */
static void load_damaged_part(struct kv *kv, uint64_t damage) {
    struct buffer saved = {};
    kv_set_whole_bytes_max(kv, 1);
    kv_save(kv, &saved); /* the first save is whole */
    saved.size = 0;
    kv_save(kv, &saved);
    saved.data[(damage >> 8) % saved.size] ^= (uint8_t)damage;
    if (kv_load(kv, bytes_of(saved.data, saved.size), true, nullptr) == 0) kv_save(kv, &saved);
    buffer_free(&saved);
}

static void run_commands(struct kv *kv, struct reader *r, uint8_t *out) {
    uint8_t command[2048];
    while (r->offset < r->size && !r->failed) {
        uint8_t form = read_u8(r);
        size_t size = form % 8 ? make_command(r, command, sizeof command) : 0;
        struct bytes b = bytes_of(command, size);
        if (form % 8 == 0) b = read_bytes(r);
        apply(kv, b, out);
    }
    struct buffer snapshot = {};
    kv_snapshot(kv, &snapshot);
    struct kv *other = kv_new(nullptr);
    int status = kv_restore(other, bytes_of(snapshot.data, snapshot.size), nullptr);
    assert(status == 0 && kv_hash(other) == kv_hash(kv) && kv_revision(other) == kv_revision(kv));
    uint64_t damage = hash_bytes(bytes_of(r->data, r->size), 0);
    load_damaged_part(other, damage);
    restore_damaged(other, bytes_of(snapshot.data, snapshot.size), damage);
    kv_free(other);
    buffer_free(&snapshot);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static uint8_t *out;
    static struct kv *kv;
    if (!kv) kv = kv_new(nullptr);
    if (!out) out = xmalloc(KV_RESULT_BYTES_MAX);
    recode(bytes_of(data, size));
    kv_clear(kv);
    apply(kv, bytes_of(data, size), out);
    restore_is_canonical(kv, bytes_of(data, size));
    kv_clear(kv);
    struct reader r = {data, size, 0, false};
    run_commands(kv, &r, out);
    return 0;
}
