/* The data model of etcd: comparisons, ranges, changes and leases. The store tracks their data from the first such
 * command on. All replicas start at the same command, so their states stay equal, even if they restored a snapshot of a
 * release without this data. */
#include "targets/kv/internal.h"

const struct kv_primitive_row kv_primitives[] = {
#define PRIMITIVE(constant, name, code, argument) {name, code, ARGUMENT_##argument},
#include "targets/kv/primitives.def"
#undef PRIMITIVE
};

uint8_t kv_function_named(const char *name) {
    uint16_t f = operation_named(name);
    if (f < OP_CUSTOM) return (uint8_t)f;
    f = KV_PRIMITIVES + 1;
    while (f < KV_FUNCTIONS && strcmp(kv_primitives[f - KV_PRIMITIVES - 1].name, name) != 0) f++;
    return (uint8_t)f;
}

void kv_begin_details(struct kv *kv) {
    if (kv->detailed || kv->partial_order) return;
    kv->detailed = true;
    kv->changes.compacted = kv->revision;
}

static struct kv_row deletion(struct bytes key, uint64_t revision) {
    return (struct kv_row){.key = key, .changed = revision};
}

static bool changed_before(const struct kv *kv, uint32_t undo) {
    for (uint32_t i = 0; i < undo; i++)
        if (bytes_equal(kv->undo[i].saved.row.key, kv->undo[undo].saved.row.key)) return true;
    return false;
}

void kv_note_changes(struct kv *kv) {
    for (uint32_t i = 0; i < kv->undo_count; i++) {
        if (changed_before(kv, i)) continue;
        struct kv_entry e = kv_table_get(&kv->table, kv->undo[i].saved.row.key);
        /* A key that was deleted and created again has both changes, or it would seem to have been absent before. */
        if (kv_exists(&kv->undo[i].saved) && (!kv_exists(&e) || e.row.created == kv->revision)) {
            struct kv_row gone = deletion(e.row.key, kv->revision);
            kv_change_add(kv, &gone);
        }
        /* Otherwise the key is absent, or was only attached. */
        if (e.row.changed == kv->revision) kv_change_add(kv, &e.row);
    }
}

static struct kv_value number(uint64_t n) {
    return (struct kv_value){.kind = KV_COUNTER, .counter = (int64_t)n};
}

static struct kv_value compared(const struct kv *kv, const struct kv_entry *t, enum kv_compared what) {
    static const struct kv_row absent = {};
    const struct kv_row *c = kv->planted.compare_lags && t->row.created == kv->revision ? &absent : &t->row;
    switch (what) {
    case KV_OF_VALUE: return c->value;
    case KV_OF_VERSION: return number(kv->partial_order ? c->changed : c->version);
    case KV_OF_CREATED: return number(kv->partial_order ? c->changed > 0 : c->created);
    case KV_OF_CHANGED: return number(c->changed);
    case KV_OF_LEASE: return number(c->lease);
    }
    return (struct kv_value){};
}

static enum kv_status compare(const struct kv *kv, const struct kv_entry *t, const struct kv_op *op,
                              struct kv_value *answer) {
    int64_t how = op->value.counter;
    if (op->value.kind != KV_COUNTER || how < 0 || how > KV_COMPARED(KV_OF_LEASE, KV_GREATER)) return KV_BAD_COMMAND;
    struct kv_value found = compared(kv, t, (enum kv_compared)(how >> 2));
    bool numbers = found.kind == KV_COUNTER && op->expected.kind == KV_COUNTER, holds = false;
    switch ((enum kv_comparison)(how & 3)) {
    case KV_EQUAL: holds = kv_value_equal(&found, &op->expected); break;
    case KV_UNEQUAL: holds = !kv_value_equal(&found, &op->expected); break;
    case KV_LESS: holds = numbers && found.counter < op->expected.counter; break;
    case KV_GREATER: holds = numbers && found.counter > op->expected.counter; break;
    }
    if (kv->planted.less_or_equal && (how & 3) == KV_LESS) holds |= kv_value_equal(&found, &op->expected);
    *answer = holds ? (struct kv_value){} : found;
    return holds ? KV_OK : KV_CAS_MISMATCH;
}

struct range_walk {
    struct kv *kv;
    struct bytes prefix;
    const struct bytes *after; /* may be NULL */
    uint64_t count, skipped, limit;
};

static bool add_to_range(void *ctx, struct bytes key, struct bytes stored) {
    struct range_walk *w = ctx;
    struct kv *kv = w->kv;
    if (key.size < w->prefix.size || !bytes_equal(bytes_of(key.data, w->prefix.size), w->prefix)) return false;
    if ((w->after && bytes_equal(key, *w->after)) || ++w->count <= w->skipped) return true;
    struct kv_entry e = kv_entry_decode(key, stored);
    if (!(kv->planted.range_lags && e.row.created == kv->revision)) kv_push_row(&kv->rows, &e.row);
    return w->count - w->skipped < w->limit && kv->rows.size <= kv->limits.value_bytes;
}

/* RANGE and PAGE. The answer ends with the first row that makes it larger than the largest value. */
static enum kv_status range(struct kv *kv, const struct kv_op *op) {
    struct range_walk w = {kv, op->key, .limit = op->value.counter > 0 ? (uint64_t)op->value.counter : UINT64_MAX};
    if (op->f == KV_PAGE && op->expected.kind == KV_BYTES) w.after = &op->expected.bytes;
    struct bytes from = w.after && kv_key_order(*w.after, w.prefix) > 0 ? *w.after : w.prefix;
    if (kv->planted.limit_keeps_last) {
        struct range_walk all = {kv, w.prefix, w.after, .skipped = UINT64_MAX};
        tree_walk(&kv->table.entries, from, add_to_range, &all);
        w.skipped = all.count > w.limit ? all.count - w.limit : 0;
    }
    tree_walk(&kv->table.entries, from, add_to_range, &w);
    bool refuses = op->f == KV_RANGE && kv->rows.size > kv->limits.value_bytes;
    return kv_at_limit(kv, KV_LIMIT_VALUE_BYTES, refuses) ? KV_TOO_LARGE : KV_OK;
}

/* Needs no undo, because it is alone in its command. All keys are deleted in one revision. */
static void revoke(struct kv *kv, struct kv_lease *lease) {
    uint64_t deleted = 0;
    for (struct kv_key key; kv_table_first_of_lease(&kv->table, lease->name_hash, &key); deleted++) {
        if (kv->planted.leave_a_key && deleted) break;
        struct kv_entry gone = {deletion(kv_key_bytes(&key), kv->revision + 1)};
        if (!kv->planted.hide_expiry) kv_change_add(kv, &gone.row);
        kv_table_set(&kv->table, &gone);
    }
    kv->revision += deleted > 0;
    kv_lease_remove(&kv->leases, lease);
}

static enum kv_status run_on_lease(struct kv *kv, const struct kv_op *op, struct kv_value *answer) {
    struct kv_lease *lease = kv_lease_find(&kv->leases, kv_key_hash(op->key));
    *answer = number(0);
    if (op->f == KV_GRANT) {
        if (lease) return KV_LEASE_EXISTS;
        if (kv_at_limit(kv, KV_LIMIT_LEASES, kv->leases.count >= kv->limits.leases)) return KV_TOO_LARGE;
        bool added = op->value.counter > 0 && !kv->planted.refuse_grants &&
                     kv_lease_add(&kv->leases, op->key, (uint64_t)op->value.counter, kv->leases.stamp_last + 1);
        *answer = op->value;
        return added ? KV_OK : KV_TOO_LARGE;
    }
    if (!lease && op->f == KV_KEEPALIVE && kv->planted.renew_nothing) *answer = number(1000);
    bool renewed = lease && lease->stamp != (uint64_t)op->value.counter && !kv->planted.expire_renewed;
    if (!lease || (op->f == KV_EXPIRE && (renewed || kv->planted.never_expire))) return KV_OK;
    if (op->f == KV_KEEPALIVE) {
        *answer = number(lease->ttl_ms);
        kv_lease_renew(&kv->leases, lease);
    } else {
        *answer = number(1);
        revoke(kv, lease);
    }
    return KV_OK;
}

static enum kv_status attach(struct kv *kv, const struct kv_entry *t, struct bytes name) {
    const struct kv_lease *lease = kv_lease_find(&kv->leases, kv_key_hash(name));
    if (!lease && kv->planted.attach_to_nothing) return KV_OK;
    if (!lease || !kv_exists(t)) return KV_NO_LEASE;
    if (kv->planted.keep_first_lease && t->row.lease) return KV_OK;
    struct kv_entry attached = kv_begin_change(kv, t)->saved;
    attached.row.lease = lease->name_hash;
    kv_table_replace(&kv->table, t, &attached);
    return KV_OK;
}

static enum kv_status changes(struct kv *kv, const struct kv_op *op, struct kv_value *answer) {
    if (op->value.counter <= (int64_t)kv->changes.compacted) {
        *answer = number(kv->changes.compacted);
        return KV_OK;
    }
    uint64_t from = (uint64_t)op->value.counter;
    if (kv->planted.skip_after_compaction && kv->changes.compacted && from == kv->changes.compacted + 1) from++;
    kv_changes_since(kv, op->key, from, &kv->rows);
    return KV_OK;
}

static enum kv_status compact(struct kv *kv, int64_t revision) {
    if (revision < 0 || (uint64_t)revision > kv->revision) return KV_TOO_LARGE;
    kv_changes_compact(&kv->changes, kv->planted.compact_too_much ? kv->revision : (uint64_t)revision);
    return KV_OK;
}

/* Returns the entry as it was before the current command, whose writes belong to no revision yet. */
static const struct kv_entry *committed(const struct kv *kv, const struct kv_entry *t) {
    for (uint32_t i = 0; i < kv->undo_count; i++)
        if (bytes_equal(kv->undo[i].saved.row.key, t->row.key)) return &kv->undo[i].saved;
    return t;
}

static enum kv_status past(struct kv *kv, const struct kv_entry *t, int64_t revision, struct kv_value *answer) {
    struct kv_value now = compared(kv, committed(kv, t), KV_OF_VALUE);
    bool kept = revision >= (int64_t)kv->changes.compacted && revision <= (int64_t)kv->revision;
    if (!kept || !kv_value_at(&kv->changes, t->row.key, (uint64_t)revision, now, answer)) return KV_COMPACTED;
    if (kv->planted.past_is_present) *answer = now;
    while (kv->planted.past_misses_deletion && answer->kind == KV_ABSENT && revision > (int64_t)kv->changes.compacted)
        (void)kv_value_at(&kv->changes, t->row.key, (uint64_t)--revision, now, answer);
    return KV_OK;
}

static void list_leases(struct kv *kv) {
    for (uint32_t i = 0; i < kv->leases.count; i++) {
        const struct kv_lease *lease = &kv->leases.items[i];
        struct kv_row row = {.key = bytes_of(lease->name.data, lease->name.size), .lease = lease->name_hash};
        row.value = number(lease->ttl_ms);
        kv_push_row(&kv->rows, &row);
    }
}

static enum kv_status run_detailed(struct kv *kv, const struct kv_entry *t, const struct kv_op *op,
                                   struct kv_value *answer) {
    enum kv_status status = KV_OK;
    kv->rows.size = 0;
    switch (op->f) {
    case KV_RANGE:
    case KV_PAGE: status = range(kv, op); break;
    case KV_LEASES: list_leases(kv); break;
    case KV_CHANGES: status = changes(kv, op, answer); break;
    /* Right for a read; kv.c corrects it after a write. */
    case KV_REVISION: *answer = number(kv->revision); return KV_OK;
    case KV_PAST: return past(kv, t, op->value.counter, answer);
    case KV_COMPACT: return compact(kv, op->value.counter);
    case KV_ATTACH: return attach(kv, t, op->value.bytes);
    default: return run_on_lease(kv, op, answer);
    }
    if (answer->kind == KV_ABSENT)
        *answer = (struct kv_value){.kind = KV_ROWS, .bytes = bytes_of(kv->rows.data, kv->rows.size)};
    return status;
}

enum kv_status kv_run_primitive(struct kv *kv, const struct kv_entry *t, const struct kv_op *op,
                                struct kv_value *answer) {
    if (op->f == KV_COMPARE) return compare(kv, t, op, answer);
    if (op->f == KV_ELSE) return KV_OK;
    return kv->detailed ? run_detailed(kv, t, op, answer) : KV_UNSUPPORTED;
}
