/* Private to the driver of replica.h: its state, and what replica.c and replica_byzantine.c share. */
#pragma once

#include "targets/node/backlog_store.h"
#include "targets/node/replica.h"
#include "targets/node/replies.h"
#include "targets/node/requests.h"
#include "targets/node/snapshot.h"

struct withheld { /* a send that waits for the disk */
    uint64_t barrier;
    uint8_t to, message_kind;
    size_t offset, size; /* in withheld_bytes */
};
struct log_mark { /* the log's end as of a write */
    uint64_t written, last_index;
};
struct pending_snapshot {
    uint64_t index, term, written; /* `written` is 0 if none is pending */
    uint64_t state_hash;
    struct seal seal;
    bool keeps_offer;
    struct snapshot content;
};

struct replica {
    const struct protocol *protocol;
    const struct mutant *mutant;
    struct config config;
    struct replica_env env;
    void *state;
    struct effects fx;
    size_t state_bytes, effects_bytes, scratch_bytes; /* allocated for `state`, fx.items and fx.scratch */
    struct kv *kv;
    struct wal *wal;
    bool running, session_reads;
    uint64_t now_ns; /* of the present step */
    const struct durable *recovered;
    struct lease_clock leases;

    struct withheld *withheld;
    uint32_t withheld_count, withheld_capacity;
    struct buffer withheld_bytes;
    struct log_mark *marks; /* a queue */
    uint32_t marks_first, marks_count, marks_capacity;
    uint64_t last_index, durable_last_index, durable_written;
    struct pending_snapshot taken, received;
    struct buffer receiving; /* the chunks so far */
    struct snapshot offered;
    struct backlog backlog;
    uint8_t *result;          /* KV_RESULT_BYTES_MAX */
    uint64_t session_counter; /* for kv_next_opening */
    struct requests requests;

    /* Only with tolerates_byzantine. */
    struct reply_cache replies;
    struct pending_snapshot newest; /* a durable one that is not on offer; its index is 0 if there is none */
};

static inline const struct kv_rules *kv_rules_of(const struct replica *r) {
    static const struct kv_rules correct = {};
    return r->mutant && r->mutant->kv_rules ? r->mutant->kv_rules : &correct;
}

/* Answers with the first `size` bytes of `result`. */
static inline void answer(struct replica *r, uint64_t token, size_t size, uint64_t index) {
    r->env.respond(r->env.ctx, token, STATUS_OK, r->config.self, bytes_of(r->result, size), index);
}

/* replica.c */
void replica_take_proposal(struct replica *r, const struct request *request, bool opens_session);

/* replica_byzantine.c */
/* Returns the seal of a snapshot of the store's present state. */
struct seal byzantine_seal(const struct replica *r, const struct snapshot *s);
/* The hash_received of struct effects. */
uint64_t byzantine_hash_received(struct effects *fx, uint64_t offset, struct bytes chunk, struct seal *seal);
/* Its effect_of_copy and is_outdated. */
enum copy_effect byzantine_effect_of_copy(struct effects *fx, struct bytes command);
bool byzantine_is_outdated(struct effects *fx, struct bytes command);
/* Whether the protocol gets this request although it was not admitted. Its token is then 0. */
bool byzantine_must_know_of(const struct replica *r, const struct request *request);
void byzantine_take_request(struct replica *r, const struct request *request);
