/* The driver of a replica. It connects a protocol's step function to the write-ahead log and the key-value store,
 * executes effects and enforces barriers. The simulator and the node process both run this code, and supply messages,
 * timers and clients through `struct replica_env`. */
#pragma once

#include "targets/kv/kv.h"

/* What a replica needs from its surroundings. No call may re-enter the replica. */
struct replica_env {
    void *ctx;
    struct disk *disk;
    void (*send)(void *ctx, uint8_t to, uint8_t message_kind, struct bytes bytes);
    void (*timer)(void *ctx, uint8_t id, uint64_t delay_ns); /* replaces; UINT64_MAX cancels */
    /* Answers a request. With STATUS_OK, `result` is an encoded kv_result, and `index` is the log position that it
     * reflects, or NO_INDEX if the request was refused before it reached the log. */
    void (*respond)(void *ctx, uint64_t token, enum status status, uint8_t leader, struct bytes result, uint64_t index);
    /* The replica has stopped itself, because an `assertion` of the protocol failed or else because the disk did. */
    void (*fatal)(void *ctx, bool assertion, const char *reason);
    /* Optional. `observe` sees each effect when it is executed (a SEND when it is released), and `durable` sees writes
     * as they become durable. */
    void (*observe)(void *ctx, const struct effect *e);
    void (*durable)(void *ctx, uint64_t written);
    /* NULL outside the simulator. `moment` gets each moment that a step reaches. For timeout_random, see struct
     * effects. */
    void (*moment)(void *ctx, uint8_t number);
    const uint64_t *timeout_random;
    void (*before_read)(void *ctx, uint64_t token); /* optional; gets the token of each EVENT_READ */
    void (*before_step)(void *ctx, const void *state, const struct event *ev); /* only for a debugger */
    struct effect_set unobserved; /* effects that are not passed to `observe` */
    uint32_t segment_bytes;       /* as in struct wal_options */
};

#define REPLICA_PENDING_SNAPSHOTS_MAX 2 /* that wait for the disk: one that it took, and one that it received */
#define REPLICA_TIMERS (PROTOCOL_TIMERS_MAX + 1) /* one more for the leases */
#define NO_INDEX UINT64_MAX
/* In every world and with every protocol, the log has room for this many entries between two snapshots. */
#define REPLICA_SNAPSHOT_ENTRIES_MAX 16384

struct replica;

struct replica *replica_new(const struct protocol *p, const struct mutant *m, const struct config *c);
/* Stops the replica, and prepares it for a cluster of another size. Keeps its memory if that is large enough. */
void replica_resize(struct replica *r, const struct config *c);
void replica_free(struct replica *r);

/* Boots from the disk. Copies c and env. Returns -1 and sets e if the log is corrupt or unreadable. */
[[nodiscard]] int replica_start(struct replica *r, const struct config *c, const struct replica_env *env,
                                uint64_t now_ns, struct error *e);
void replica_stop(struct replica *r); /* as if the process had died: nothing is written */
bool replica_running(const struct replica *r);

/* The inputs between these calls form a turn (protocol.h): their writes share a sync, and their entries a message.
 * Outside a turn, each input is followed by its messages and its sync. */
void replica_begin_turn(struct replica *r);
void replica_end_turn(struct replica *r);

void replica_message_of(struct replica *r, uint64_t now_ns, uint8_t from, uint32_t incarnation, struct bytes bytes);
void replica_timer(struct replica *r, uint64_t now_ns, uint8_t id);
void replica_request(struct replica *r, uint64_t now_ns, uint64_t token, struct bytes command);
void replica_synced(struct replica *r, uint64_t now_ns, uint64_t cookie, int status);
void replica_transfer(struct replica *r, uint64_t now_ns, uint8_t to);
/* With STATUS_REFUSED and STATUS_GIVEN_UP, the answer's `result` is the reason as text. */
void replica_change(struct replica *r, uint64_t now_ns, uint64_t token, const struct member_change *change);

/* See `members` in protocol.h. For a protocol with a fixed membership, returns the founders. */
const struct members *replica_members(const struct replica *r, uint64_t *index, bool *committed);
void replica_probe(const struct replica *r, struct probe *out);
uint64_t replica_matched(const struct replica *r, uint8_t node);                     /* see `matched` in protocol.h */
uint64_t replica_counter(const struct replica *r, const struct protocol_counter *c); /* a counter of its protocol */
uint32_t replica_withheld(const struct replica *r);        /* messages that wait for the disk */
size_t replica_snapshot_received(const struct replica *r); /* the bytes of a snapshot that is still arriving */
uint32_t replica_take_limits_reached(struct replica *r);   /* see kv_take_limits_reached */
uint64_t replica_state_hash(const struct replica *r);
/* Returns the hash of the state in the snapshot that the last step took. Needs a store for its work, which it creates
 * in *trial if that is NULL. The caller frees it, and may pass it again for any replica of the same cluster. */
uint64_t replica_snapshot_hash(const struct replica *r, struct kv **trial);
void replica_visit(const struct replica *r, const struct visitor *v); /* the protocol's own state, once started */
const char *replica_check(const struct replica *r);                   /* local invariants; NULL if they hold */
/* The log entries, meta block and snapshot that replica_start found on disk, for the invariants. */
const struct durable *replica_recovered(const struct replica *r); /* valid only in env.observe during the start */

extern const char *const replica_status_names[STATUSES], *const replica_role_names[4]; /* by enum status, enum role */
/* Describes an effect for traces. Returns false if the effect changes nothing, or the env traces it itself. */
bool effect_text(const struct protocol *p, const struct effect *e, char *out, size_t size);
