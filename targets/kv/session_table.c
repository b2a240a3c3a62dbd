/* The table of client sessions: found by number, ordered by last use. Each stores the result of its last command, so
 * that a retry gets the same answer and changes nothing. Numbers are given in sequence, so their low bits spread them
 * over the buckets as well as any hash. */
#include "targets/kv/internal.h"

#include <stdlib.h>

/*| @term store-sessions [targets/store]
 *| How many client sessions the bundled store keeps, and which one expires first.
 *|
 *| The store keeps 1,024 sessions, or 8,192 in a test with more than 1,024 clients. When there are too many sessions,
 *| or their results exceed 16 MiB, the least recently used session expires. An operation that was pending in that
 *| session has an unknown outcome.
 *|
 *| On EPaxos, the only limit is 8,192 sessions, and the session that was opened first expires first. Once the cluster
 *| has switched to its new order of execution (see `harrow help epaxos`), each node can open that many.
 *|
 *| In the simulator, the settings `store_sessions` and `store_result_bytes` lower these limits. */

#define RESULT_BYTES_KEPT 4096 /* a free session keeps no larger buffer than this */

static_assert((KV_SESSIONS_MAX & (KV_SESSIONS_MAX - 1)) == 0, "buckets are chosen by masking");
static_assert(KV_SESSIONS_RAISED_MAX % KV_SESSIONS_MAX == 0, "the sessions of one position share a bucket");
static_assert(MEMBERS_MAX <= KV_SESSION_REPLICAS, "a session's number has room for its replica");
static_assert(KV_SESSION_RESULTS_BYTES_MAX > KV_RESULT_BYTES_MAX, "one result must fit");

static uint32_t *bucket_of(struct kv_sessions *s, uint64_t id) {
    return &s->buckets[id % KV_SESSIONS_MAX];
}

static uint32_t slot_of(const struct kv_sessions *s, const struct kv_session *session) {
    return (uint32_t)(session - s->slots + 1);
}

struct kv_session *kv_session_find(const struct kv_sessions *s, uint64_t id) {
    uint32_t slot = s->buckets[id % KV_SESSIONS_MAX];
    while (slot && s->slots[slot - 1].id != id) slot = s->slots[slot - 1].bucket_next;
    return slot ? &s->slots[slot - 1] : nullptr;
}

struct kv_session *kv_session_at_position(const struct kv_sessions *s, uint64_t id) {
    assert(id & KV_REPLICA_SESSION);
    uint32_t slot = s->buckets[id % KV_SESSIONS_MAX];
    while (slot && kv_session_position(s->slots[slot - 1].id) != kv_session_position(id))
        slot = s->slots[slot - 1].bucket_next;
    return slot ? &s->slots[slot - 1] : nullptr;
}

static void unlink_use(struct kv_sessions *s, struct kv_session *session) {
    *(session->older ? &s->slots[session->older - 1].newer : &s->oldest) = session->newer;
    *(session->newer ? &s->slots[session->newer - 1].older : &s->newest) = session->older;
}

static void link_newest(struct kv_sessions *s, struct kv_session *session) {
    uint32_t slot = slot_of(s, session);
    session->older = s->newest;
    session->newer = 0;
    *(s->newest ? &s->slots[s->newest - 1].newer : &s->oldest) = slot;
    s->newest = slot;
}

static void expire(struct kv_sessions *s, uint32_t slot) {
    struct kv_session *session = &s->slots[slot - 1];
    uint32_t *link = bucket_of(s, session->id);
    while (*link != slot) link = &s->slots[*link - 1].bucket_next;
    *link = session->bucket_next;
    unlink_use(s, session);
    s->hash -= session->hash;
    s->results_bytes -= session->result.size;
    if (session->result.capacity > RESULT_BYTES_KEPT) buffer_free(&session->result);
    session->bucket_next = s->free_first;
    s->free_first = slot;
    s->count--;
    if (session->id & KV_REPLICA_SESSION) s->replica_count--;
}

/* Returns an ordinary session, since those have the lower numbers. Their openings are ordered with all their commands
 * (kv_footprint), so all replicas expire it at the same point. */
static uint32_t first_opened(const struct kv_sessions *s) {
    uint32_t first = s->oldest;
    for (uint32_t slot = s->oldest; slot; slot = s->slots[slot - 1].newer)
        if (s->slots[slot - 1].id < s->slots[first - 1].id) first = slot;
    return first;
}

/* Frees the position of a new replica session, and returns its number. A replica may choose a number again after a
 * restart. But a position always holds the latest of its sessions, so a number above that one has never been used. */
static uint64_t take_position(struct kv_sessions *s, uint64_t id) {
    uint64_t prefix = id & ~KV_SESSION_COUNTER_MASK;
    const struct kv_session *old = kv_session_at_position(s, id);
    if (old) {
        if (id <= old->id) id = prefix | ((old->id + KV_SESSIONS_RAISED_MAX) & KV_SESSION_COUNTER_MASK);
        expire(s, slot_of(s, old));
    }

    uint64_t *counter = &s->counters[(id >> KV_SESSION_COUNTER_BITS) % KV_SESSION_REPLICAS];
    if (*counter < id - prefix) *counter = id - prefix;
    s->replica_count++;
    return id;
}

struct bytes kv_next_opening(const struct kv *kv, uint8_t replica, uint64_t *counter, uint8_t out[KV_OPENING_BYTES]) {
    assert(kv->partial_order && replica < KV_SESSION_REPLICAS);
    if (*counter < kv->sessions.counters[replica]) *counter = kv->sessions.counters[replica];
    /* With a lower limit, the counter skips the other positions, so that kv_footprint need not know the limit. */
    uint64_t position = *counter % KV_SESSIONS_RAISED_MAX;
    uint64_t step = position + 1 < kv->limits.sessions ? 1 : KV_SESSIONS_RAISED_MAX - position;
    *counter = (*counter + step) & KV_SESSION_COUNTER_MASK;

    struct kv_command c = {.sequence = KV_REPLICA_SESSION | (uint64_t)replica << KV_SESSION_COUNTER_BITS | *counter};
    size_t size = kv_command_encode(&c, out, KV_OPENING_BYTES);
    assert(size == KV_OPENING_BYTES);
    return bytes_of(out, size);
}

struct kv_session *kv_session_open(struct kv_sessions *s, uint64_t id, uint32_t limit) {
    if (id & KV_REPLICA_SESSION) {
        id = take_position(s, id);
    } else {
        assert(id > s->id_last || !kv_session_find(s, id));
        if (s->count - s->replica_count >= limit) expire(s, s->partial_order ? first_opened(s) : s->oldest);
        if (s->id_last < id) s->id_last = id;
    }

    if (!s->free_first) {
        ARRAY_ROOM(s->slots, s->slots_count, s->slots_capacity);
        s->slots[s->slots_count] = (struct kv_session){};
    }
    struct kv_session *session = &s->slots[s->free_first ? s->free_first - 1u : s->slots_count++];
    if (s->free_first) s->free_first = session->bucket_next;
    uint32_t *bucket = bucket_of(s, id);
    session->id = id;
    session->sequence = 0;
    session->used_at = ++s->clock;
    session->hash = 0;
    session->result.size = 0;
    session->bucket_next = *bucket;
    *bucket = slot_of(s, session);
    link_newest(s, session);
    s->count++;
    kv_session_rehash(s, session);
    return session;
}

void kv_session_touch(struct kv_sessions *s, struct kv_session *session) {
    session->used_at = ++s->clock;
    if (session->newer) {
        unlink_use(s, session);
        link_newest(s, session);
    }
}

void kv_session_store(struct kv_sessions *s, struct kv_session *session, uint64_t sequence, struct bytes result) {
    s->results_bytes -= session->result.size;
    if (session->result.capacity > RESULT_BYTES_KEPT && result.size <= RESULT_BYTES_KEPT) buffer_free(&session->result);
    session->sequence = sequence;
    session->result.size = 0;
    buffer_append(&session->result, result.data, result.size);
    s->results_bytes += result.size;
    kv_session_rehash(s, session);
}

bool kv_sessions_trim(struct kv_sessions *s, size_t results_bytes_max) {
    uint32_t count_before = s->count;
    while (s->results_bytes > results_bytes_max && s->count > 1 && !s->partial_order) expire(s, s->oldest);
    return s->count < count_before;
}

void kv_session_rehash(struct kv_sessions *s, struct kv_session *session) {
    uint64_t result_hash = hash_bytes(bytes_of(session->result.data, session->result.size), 0);
    s->hash -= session->hash;
    uint64_t used_at = s->partial_order ? 0 : session->used_at;
    session->hash = hash_mix(hash_mix(hash_mix(session->id, session->sequence), used_at), result_hash);
    s->hash += session->hash;
}

void kv_sessions_clear(struct kv_sessions *s) {
    while (s->count) expire(s, s->oldest);
    s->id_last = s->clock = 0;
    memset(s->counters, 0, sizeof s->counters);
}

void kv_sessions_free(struct kv_sessions *s) {
    for (uint32_t i = 0; i < s->slots_count; i++) buffer_free(&s->slots[i].result);
    free(s->slots);
    *s = (struct kv_sessions){};
}
