/* What the driver of replica.h does only for a protocol that tolerates Byzantine replicas. It helps the protocol check
 * another replica's snapshot, and answers requests that it has already executed. */
#include "targets/node/replica_internal.h"

struct seal byzantine_seal(const struct replica *r, const struct snapshot *s) {
    if (!r->protocol->tolerates_byzantine) return (struct seal){0};
    return (struct seal){(uint32_t)snapshot_size(s), (uint32_t)kv_changes_hash(r->kv)};
}

uint64_t byzantine_hash_received(struct effects *fx, uint64_t offset, struct bytes chunk, struct seal *seal) {
    struct replica *r = (void *)((char *)fx - offsetof(struct replica, fx));
    assert(offset == 0 || offset == r->receiving.size);
    r->receiving.size = offset;
    buffer_append(&r->receiving, chunk.data, chunk.size);
    struct kv *trial = kv_new(kv_rules_of(r));
    kv_set_limits(trial, &r->config.store);
    uint64_t changes_hash;
    uint64_t hash = kv_snapshot_hash(trial, snapshot_store(&(struct snapshot){.data = r->receiving}), &changes_hash);
    *seal = (struct seal){(uint32_t)r->receiving.size, (uint32_t)changes_hash};
    kv_free(trial);
    r->receiving.size = offset;
    return hash;
}

/* The client compares the answers of several replicas (replies.h), so even a watch is ordered. A client that sends no
 * nonce does not know that, and could get the result of another's request. */
void byzantine_take_request(struct replica *r, const struct request *request) {
    const struct kept_reply *kept = reply_cache_find(&r->replies, request->command);
    if (!request->session && !(request->sequence & KV_SEQUENCE_TAGGED)) {
        struct kv_result refusal = {.status = KV_UNSUPPORTED};
        answer(r, request->token, kv_result_encode(&refusal, r->result, KV_RESULT_BYTES_MAX), NO_INDEX);
    } else if (kept) {
        memcpy(r->result, kept->result.data, kept->result.size);
        answer(r, request->token, kept->result.size, kept->index);
    } else {
        replica_take_proposal(r, request, false);
    }
}
