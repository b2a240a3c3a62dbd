/* Transfers a snapshot between replicas in chunks that fit into messages. This is the state of the sender and the
 * receiver; each protocol defines its own messages.
 *
 * A chunk without an answer is sent again after a timeout that doubles, up to 16 heartbeats, so copies do not fill a
 * slow link. The invariant *repeats back off* rejects six unanswered copies within 12 heartbeats, on any link. It
 * covers Raft, Multi-Paxos, Zab and the chain; in the other protocols, the receiver asks for each copy. */
#pragma once

#include "targets/protocols/protocol.h"

/* Returns at most bytes_max of the snapshot on offer, starting at `offset`. They are valid until the next call. */
struct bytes chunk_at(const struct effects *fx, uint64_t offset, size_t bytes_max, bool *last);

/* A source keeps its snapshot on offer (backlog.h) for a replica that has begun to catch up, until that replica has
 * been silent for this many election timeouts. Loading a snapshot takes time, and messages may be lost. */
enum { CATCH_UP_PATIENCE_TIMEOUTS = 10 };

/* Decides when to repeat a chunk, or the request for one. On a slow link, each needless copy delays the next chunk,
 * which then gets more copies. So the timeout doubles with each repeat. It falls again only after an answer that needed
 * no repeat, since only that shows how long an answer takes (Karn's algorithm). Zero-initialise. */
struct backoff {
    uint8_t waited;    /* heartbeats since the last send */
    uint8_t doublings; /* the timeout is 2^doublings heartbeats */
    bool repeated;
};
enum { BACKOFF_DOUBLINGS_MAX = 4 };     /* bounds the wait after a link has healed */
bool backoff_is_due(struct backoff *b); /* call at each heartbeat while an answer is missing */
void backoff_on_answer(struct backoff *b);

/* The transfer to one replica; all zero if there is none. */
struct sender {
    bool wanted;            /* the replica needs entries that were compacted */
    bool sent;              /* a chunk was sent since then */
    bool catching_up;       /* it has answered a chunk, and has not reached the recent entries yet */
    uint64_t index, offset; /* the snapshot's index, and the offset of the chunk in flight */
    struct backoff backoff;
};
/* Call at each heartbeat. Returns true if the first chunk must be sent, or the present one again. */
bool chunk_is_due(struct sender *s);
/* Returns the chunk to send now. A newer snapshot on offer restarts the transfer. */
struct bytes chunk_next(struct sender *s, const struct effects *fx, size_t bytes_max, bool *last);
/* Returns whether this answer to the chunk at offset `answered` is the expected one, and if so continues at offset
 * `wanted`. Only one answer to each chunk counts, so that duplicated messages do not duplicate the transfer. */
bool chunk_answered(struct sender *s, const struct effects *fx, uint64_t index, uint64_t answered, uint64_t wanted);

/* The snapshot that is being received, identified by index and term; all zero if there is none. */
struct receiver {
    uint64_t index, term;
    uint64_t offset; /* the next byte wanted */
};
enum chunk_verdict {
    CHUNK_WANTED,   /* the next chunk; pass it to chunk_take */
    CHUNK_NOT_NEXT, /* it does not start at the receiver's offset */
    CHUNK_TOO_MUCH, /* exceeds PROTOCOL_SNAPSHOT_BYTES_MAX; the receiver was reset */
};
/* Classifies a chunk. A chunk of a different snapshot restarts the transfer. */
enum chunk_verdict chunk_judge(struct receiver *r, uint64_t index, uint64_t term, uint64_t offset, size_t size);
/* Adds the effect that stores the chunk. For the last chunk this is a write, and the caller sets its `token` to the
 * first log index to keep. */
struct effect *chunk_take(struct receiver *r, struct bytes chunk, bool last, struct effects *fx);
