/* The leases of the store, and their deadlines. The store has no clock: the leader keeps a deadline for each lease, in
 * the order in which the store lists them, and ends a lease with a command. */
#include "targets/kv/internal.h"

#include <stdlib.h>

#define AGAIN_NS (500 * NS_PER_MS)

static uint64_t hash_of(const struct kv_lease *lease) {
    return hash_mix(hash_mix(lease->name_hash, lease->ttl_ms), lease->stamp);
}

struct kv_lease *kv_lease_find(const struct kv_leases *l, uint64_t name_hash) {
    for (uint32_t i = 0; i < l->count; i++)
        if (l->items[i].name_hash == name_hash) return &l->items[i];
    return nullptr;
}

bool kv_lease_add(struct kv_leases *l, struct bytes name, uint64_t ttl_ms, uint64_t stamp) {
    uint64_t name_hash = kv_key_hash(name);
    if (l->count == KV_LEASES_MAX || stamp <= l->stamp_last || kv_lease_find(l, name_hash)) return false;
    if (!l->items) l->items = xcalloc(KV_LEASES_MAX, sizeof *l->items);
    struct kv_lease *lease = &l->items[l->count++];
    lease->name.size = 0;
    buffer_append(&lease->name, name.data, name.size);
    lease->name_hash = name_hash;
    lease->ttl_ms = ttl_ms;
    lease->stamp = l->stamp_last = stamp;
    l->hash += hash_of(lease);
    return true;
}

/* Moves the lease to the end, which keeps the leases in order of their stamps. */
static struct kv_lease *move_to_end(struct kv_leases *l, struct kv_lease *lease) {
    struct kv_lease held = *lease, *last = &l->items[l->count - 1];
    memmove(lease, lease + 1, (size_t)(last - lease) * sizeof *lease);
    *last = held;
    return last;
}

void kv_lease_renew(struct kv_leases *l, struct kv_lease *lease) {
    l->hash -= hash_of(lease);
    lease = move_to_end(l, lease);
    lease->stamp = ++l->stamp_last;
    l->hash += hash_of(lease);
}

void kv_lease_remove(struct kv_leases *l, struct kv_lease *lease) {
    l->hash -= hash_of(lease);
    move_to_end(l, lease);
    l->count--;
}

void kv_leases_clear(struct kv_leases *l) {
    l->count = 0;
    l->stamp_last = l->hash = 0;
}

void kv_leases_free(struct kv_leases *l) {
    for (uint32_t i = 0; l->items && i < KV_LEASES_MAX; i++) buffer_free(&l->items[i].name);
    free(l->items);
    *l = (struct kv_leases){};
}

const struct kv_lease *kv_leases(const struct kv *kv, uint32_t *count) {
    *count = kv->leases.count;
    return kv->leases.items;
}

uint64_t kv_leases_stamp(const struct kv *kv) {
    return kv->leases.stamp_last;
}

void lease_clock_lead(struct lease_clock *l, bool leads) {
    l->leads = leads;
    l->count = 0; /* restarts all countdowns */
    l->stamp = 0;
}

/* Both lists are in order of stamps. */
void lease_clock_follow(struct lease_clock *l, const struct kv *kv, uint64_t now_ns, uint32_t drift_ppm) {
    uint32_t count, known = 0, known_count = l->count;
    const struct kv_lease *leases = kv_leases(kv, &count);
    struct lease_time *before = l->items;
    bool takes_over = l->stamp == 0;
    l->stamp = kv_leases_stamp(kv);
    if (!l->leads) return;
    l->items = nullptr;
    l->count = l->capacity = 0;
    for (uint32_t i = 0; i < count; i++) {
        uint64_t ttl_ns = leases[i].ttl_ms < UINT32_MAX ? leases[i].ttl_ms * NS_PER_MS : UINT32_MAX * NS_PER_MS;
        uint64_t due_ns = now_ns + ttl_ns + ttl_ns / 1000000 * drift_ppm;
        if (l->expires_at_failover && takes_over) due_ns = now_ns;
        while (known < known_count && before[known].stamp < leases[i].stamp) known++;
        if (known < known_count && before[known].stamp == leases[i].stamp) due_ns = before[known].due_ns;
        ARRAY_ROOM(l->items, l->count, l->capacity);
        l->items[l->count++] = (struct lease_time){.stamp = leases[i].stamp, .due_ns = due_ns};
    }
    free(before);
}

uint64_t lease_clock_due(const struct lease_clock *l) {
    uint64_t due_ns = UINT64_MAX;
    for (uint32_t i = 0; i < l->count; i++)
        if (l->items[i].due_ns < due_ns) due_ns = l->items[i].due_ns;
    return due_ns;
}

static const struct kv_lease *lease_of(const struct kv *kv, uint64_t stamp) {
    for (uint32_t i = 0; i < kv->leases.count; i++)
        if (kv->leases.items[i].stamp == stamp) return &kv->leases.items[i];
    return nullptr;
}

bool kv_expiry_is_outdated(const struct kv *kv, struct bytes command) {
    struct kv_command c;
    if (!kv_command_ends_lease(command) || !kv_command_decode(command, &c) || c.session) return false;
    uint64_t stamp = (uint64_t)c.ops[0].value.counter;
    return stamp && stamp <= kv->leases.stamp_last && !lease_of(kv, stamp);
}

size_t lease_clock_expire(struct lease_clock *l, const struct kv *kv, uint64_t now_ns, uint8_t *out, size_t capacity) {
    for (uint32_t i = 0; i < l->count; i++) {
        if (l->items[i].due_ns > now_ns) continue;
        const struct kv_lease *lease = lease_of(kv, l->items[i].stamp);
        l->items[i].due_ns = lease ? now_ns + AGAIN_NS : UINT64_MAX; /* a revoked lease is never due */
        if (!lease) continue;
        struct kv_command c = {.ops_count = 1};
        c.ops[0].f = KV_EXPIRE;
        c.ops[0].key = bytes_of(lease->name.data, lease->name.size);
        c.ops[0].value = (struct kv_value){.kind = KV_COUNTER, .counter = (int64_t)lease->stamp};
        return kv_command_encode(&c, out, capacity);
    }
    return 0;
}

void lease_clock_free(struct lease_clock *l) {
    free(l->items);
    *l = (struct lease_clock){};
}
