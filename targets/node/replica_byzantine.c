/* What the driver of replica.h does only for a protocol that tolerates Byzantine replicas. It helps the protocol check
 * another replica's snapshot or request, and answers requests that it has already executed. */
#include "targets/node/replica_internal.h"

struct seal byzantine_seal(const struct replica *r, const struct snapshot *s) {
    if (!r->protocol->tolerates_byzantine) return (struct seal){};
    return (struct seal){(uint32_t)snapshot_size(s), (uint32_t)kv_changes_hash(r->kv)};
}

static struct replica *replica_of(struct effects *fx) {
    return (void *)((char *)fx - offsetof(struct replica, fx));
}

enum copy_effect byzantine_effect_of_copy(struct effects *fx, struct bytes command) {
    if (kv_command_acts_each_time(command)) return COPY_ACTS_AGAIN;
    return kv_has_passed(replica_of(fx)->kv, command) ? COPY_RENEWS_SESSION : COPY_DOES_NOTHING;
}

bool byzantine_is_outdated(struct effects *fx, struct bytes command) {
    return kv_expiry_is_outdated(replica_of(fx)->kv, command);
}

uint64_t byzantine_hash_received(struct effects *fx, uint64_t offset, struct bytes chunk, struct seal *seal) {
    struct replica *r = replica_of(fx);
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

/* The primary may have admitted it, and then this replica must be able to tell it from an old one. */
bool byzantine_must_know_of(const struct replica *r, const struct request *request) {
    return r->protocol->tolerates_byzantine && kv_command_acts_each_time(request->command);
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
