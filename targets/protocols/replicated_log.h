/* A log that is the same sequence on every replica, together with its copy on disk, the state machine and snapshots.
 * The protocol decides what to append, truncate and commit; these functions keep `struct log` and add the effects.
 *
 * An entry's term is that in which it was first proposed, and is at least 1. Two entries with the same index and term
 * must be equal, and so must all entries before them. An item's token is that of the request that waits for it. */
#pragma once

#include "targets/protocols/effects.h"
#include "targets/protocols/leadership.h"
#include "targets/protocols/log.h"

/* Sets up both in log_start_memory() bytes, and restores the log. Only the snapshot counts as committed and applied. */
void log_start(struct log *log, struct leadership *lead, const struct config *c, const struct durable *d, void *memory,
               struct effects *fx);
size_t log_start_memory(const struct config *c);

/* A meta block that holds a term, and the vote in that term. log_write_vote returns the write number. */
uint64_t log_write_vote(uint64_t term, uint8_t vote, struct effects *fx);
void log_read_vote(struct bytes meta, uint64_t *term, uint8_t *vote);

/* Appends an entry and writes it. Returns false if the log is full. */
bool log_write(struct log *log, uint64_t term, uint8_t kind, uint64_t token, struct bytes payload, struct effects *fx);
/* Whether it is more up to date than a log that ends with this entry (Ongaro and Ousterhout 2014, 5.4.1). */
bool log_is_newer(const struct log *log, uint64_t term, uint64_t index);
/* Whether a client's command of this size may be appended. If not, answer STATUS_BUSY. */
bool log_has_room(const struct log *log, const struct config *c, size_t size);
/* Removes `index` and what follows, and forgets their requests. If `index` is committed, stops the node and returns
 * false. `leader` is the hint for the clients. */
bool log_truncate(struct log *log, uint64_t index, uint8_t leader, struct effects *fx);
/* Answers "unknown" to the requests that wait for these entries, since another replica may still commit them. */
void log_forget_requests(struct log *log, uint64_t from, uint64_t to, uint8_t leader, struct effects *fx);
/* Handles EVENT_PERSISTED: raises durable_index. */
void log_on_persisted(struct log *log, const struct event *ev);
/* The barrier of a message which says that this replica holds the entries up to `index`. */
static inline uint64_t log_barrier(const struct log *log, uint64_t index) {
    return index > log->durable_index ? log->written : 0;
}

/* Applies the next committed entry, and returns its item. Returns NULL if there is none, or while a snapshot is about
 * to replace the state machine. Call it in a loop, and then log_snapshot_if_due. */
const struct log_item *log_apply_next(struct log *log, struct effects *fx);

/* Requests a snapshot at `applied`. The caller may put its header into `bytes` of the effect. */
struct effect *log_take_snapshot(struct log *log, const struct config *c, struct effects *fx);
/* The same, but returns NULL unless one is due. `sending` says that a live replica is catching up from this one: the
 * snapshot then waits as long as the log has room, and leaves the older one on offer (backlog.h). */
struct effect *log_snapshot_if_due(struct log *log, const struct config *c, bool sending, struct effects *fx);
/* Handles EVENT_SNAPSHOT_TAKEN: compacts the log. Call log_snapshot_if_due next, since a full log applies nothing. */
void log_on_snapshot_taken(struct log *log, const struct event *ev);

struct chunk {
    uint64_t index, term; /* of the snapshot */
    uint64_t offset;
    struct bytes data;
    bool last;
};
/* Stores a chunk of a snapshot whose index is above `commit`; not while `installing`. Returns true if the sender needs
 * an answer now, which asks for receiver.offset. The last chunk sets `installing`, and is answered when that ends. */
bool log_receive_chunk(struct log *log, uint8_t from, const struct chunk *chunk, struct effects *fx);
/* Handles EVENT_SNAPSHOT_INSTALLED. If the log has the snapshot's last entry, the entries after it stay, and this
 * returns true. Otherwise the log is empty. Apply afterwards. */
bool log_on_snapshot_installed(struct log *log, const struct event *ev, uint8_t leader, struct effects *fx);

/* The parts of a protocol's `probe`, `visit` and `check` that concern its log. log_probe sets only the indices. */
void log_probe(const struct log *log, struct probe *out);
void log_visit_indices(const struct log *log, const struct visitor *v);
void log_visit_entries(const struct log *log, const struct visitor *v); /* the base and the entries */
const char *log_check(const struct log *log);
/* The effects_needed of a step that truncates, fills and applies the log, answers all reads, and sends each replica
 * at most eight messages. */
uint32_t log_effects_needed(const struct config *c);

/* Consecutive entries in a message. Each is its term (8 bytes), its kind (1), and its payload with the length in front
 * (4). The protocol's message carries the four fields. */
struct batch {
    uint64_t prev_index, prev_term; /* of the entry before the first */
    uint32_t count;
    struct bytes data;
};

/* Packs as many entries after `prev_index` as fit into a message whose other fields take `frame_bytes`. `prev_index`
 * must not be below log_reach. The data lies in unreserved scratch memory: send it before any other message. */
struct batch batch_pack(const struct log *log, uint64_t prev_index, const struct config *c, uint32_t frame_bytes,
                        const struct effects *fx);
/* Reads the next entry of a batch's data, except for its index. Returns false if it is malformed. */
bool batch_next(struct reader *r, struct entry *e);
/* Whether the data holds exactly `count` well-formed entries, whose terms rise from prev_term to at most `term_max`.
 * Check this when decoding: the functions below rely on it. */
bool batch_is_valid(const struct batch *b, uint64_t term_max);

/* Whether the log has the entry before the batch. What is compacted is committed, and so agrees with any leader. */
static inline bool batch_follows(const struct batch *b, const struct log *log) {
    return b->prev_index <= log->last &&
           (b->prev_index < log->base_index || log_term(log, b->prev_index) == b->prev_term);
}
/* The first index at which a batch that follows the log contradicts it; 0 if there is none. Truncate the log there. */
uint64_t batch_conflict(const struct batch *b, const struct log *log);
/* Writes the entries that the log lacks, as far as they fit. Returns the last index at which the log is now known to
 * equal the sender's. */
uint64_t batch_write(const struct batch *b, struct log *log, struct effects *fx);

enum { INFLIGHT_MAX = 64 }; /* the greatest limits.inflight_max */

/* A flow decides what to send next to one replica, `m` (Ongaro's thesis, 10.2). It probes until the two logs meet, then
 * keeps several batches in flight, and falls back on the snapshot if the entries are neither in the log nor in the
 * backlog. Chunks are sent with chunk_next(&m->snapshot), and their answers go to chunk_answered. */
enum flow_state : uint8_t {
    FLOW_PROBE,     /* one batch at a time */
    FLOW_REPLICATE, /* pipelined */
    FLOW_SNAPSHOT,  /* receiving chunks */
};
struct flow { /* begins as {.next = log.last + 1}, or wherever the logs are known to meet */
    enum flow_state state;
    bool probe_sent;
    uint64_t next;
    uint64_t inflight[INFLIGHT_MAX]; /* the last index of each unanswered batch */
    uint32_t inflight_first, inflight_count;
};

/* Returns the next batch, as batch_pack does, and counts it as sent. It is empty if no entries may be sent now; it can
 * then serve as a heartbeat, whose refusal reveals a lost batch. */
struct batch flow_next(struct flow *f, struct member *m, const struct log *log, const struct config *c,
                       uint32_t frame_bytes, const struct effects *fx);
/* Call at each heartbeat, before flow_next. Returns true if a chunk of the snapshot must be sent. */
bool flow_on_heartbeat(struct flow *f, struct member *m);
/* The replica holds the log up to `index`. Raises m->match. Returns false if this changes nothing about what to commit
 * or send. */
bool flow_on_match(struct flow *f, struct member *m, const struct log *log, uint64_t index);
/* The replica has refused the batch after `rejected`. Its hint is log_meeting_point(prev_index, prev_term) in its own
 * log, and its term there. Returns true if the next batch must be sent now, even an empty one. */
bool flow_on_refusal(struct flow *f, struct member *m, const struct log *log, uint64_t rejected, uint64_t hint_index,
                     uint64_t hint_term);
/* In FLOW_SNAPSHOT: the replica has all that the snapshot holds, up to `index`. Send the next batch, even if empty. */
void flow_on_installed(struct flow *f, struct member *m, uint64_t index);
