/* What the driver of replica.h does only for a protocol that tolerates Byzantine replicas. It helps the protocol check
 * a snapshot or an expired lease that another replica reports, and answers requests that it has already executed. */
#include "targets/node/replica_internal.h"

uint64_t byzantine_hash_received(struct effects *fx, uint64_t offset, struct bytes chunk) {
    struct replica *r = (void *)((char *)fx - offsetof(struct replica, fx));
    assert(offset == 0 || offset == r->receiving.size);
    r->receiving.size = offset;
    buffer_append(&r->receiving, chunk.data, chunk.size);
    struct kv *trial = kv_new(kv_rules_of(r));
    uint64_t hash = kv_snapshot_hash(trial, snapshot_store(&(struct snapshot){.data = r->receiving}));
    kv_free(trial);
    r->receiving.size = offset;
    return hash;
}

bool byzantine_ends_lease(struct bytes command) {
    struct kv_command c;
    return kv_command_decode(command, &c) && c.ops_count == 1 && c.ops[0].f == KV_EXPIRE;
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
