/* Replies in a cluster that tolerates Byzantine replicas. A client sends each request to all replicas, and believes a
 * result once f + 1 have sent it, because one of them is correct (Castro and Liskov, TOCS 2002).
 *
 * Replicas know a request only by its bytes, so these must be unique. A command without a session therefore carries a
 * nonce as its sequence number, with the bit KV_SEQUENCE_TAGGED. */
#pragma once

#include "targets/protocols/protocol.h"

/* A client's count of the replies to one try, and of the results of all tries of that request. */
struct reply_tally {
    uint16_t awaited;      /* the replicas that have not answered */
    uint16_t agreeing;     /* the most that have sent one result */
    uint8_t needed;        /* f + 1 */
    uint8_t waiting, full; /* how many have asked the client to wait, or have reached their quota */
    uint64_t results[NODES_MAX];
};

static inline struct reply_tally reply_tally_begin(uint32_t asked, uint32_t needed) {
    return (struct reply_tally){.awaited = (uint16_t)asked, .needed = (uint8_t)needed};
}
/* Begins a try of the request, and keeps the results of the earlier ones. */
static inline void reply_tally_begin_try(struct reply_tally *t, uint32_t asked) {
    t->awaited = (uint16_t)asked;
    t->waiting = t->full = 0;
}
/* Counts a reply, and returns whether it ends the try. *status is then STATUS_OK if this result can be believed. If no
 * result can get enough replies any more, it is STATUS_REFUSED, STATUS_BUSY or STATUS_UNKNOWN. With any of those, the
 * request may still take effect. */
bool reply_tally_add(struct reply_tally *t, uint8_t node, enum status *status, uint8_t hint, struct bytes result);
/* Counts a result that came for an earlier try. Returns whether it can be believed, which ends the present try. */
bool reply_tally_add_result(struct reply_tally *t, uint8_t node, struct bytes result);

/* A replica's latest results. It may execute a request before the client's own copy arrives, and must still answer. If
 * the result is gone by then, the request is ordered again. */
struct kept_reply {
    uint64_t request, index;
    struct buffer result;
};
struct reply_cache { /* zero-initialize */
    struct kept_reply *items;
    size_t bytes, next_evicted;
};

void reply_cache_add(struct reply_cache *c, struct bytes command, struct bytes result, uint64_t index);
const struct kept_reply *reply_cache_find(const struct reply_cache *c, struct bytes command); /* or NULL */
void reply_cache_clear(struct reply_cache *c);                                                /* frees its memory */
