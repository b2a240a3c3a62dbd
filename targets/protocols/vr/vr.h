/* Viewstamped Replication (Liskov and Cowling, "Viewstamped Replication Revisited", 2012): normal operation, view
 * changes, state transfer and recovery. Section numbers refer to that paper. invariants.c has the safety argument.
 *
 * Two changes correct the paper, which can lose a committed operation without them: state transfer keeps the log
 * (state_transfer.c), and quorums are crash-consistent (recovery.c). The other changes keep messages small, and the
 * cluster available: each view begins with a no-op (replication.c), messages carry no whole logs, and suspicion comes
 * before a view change (view_change.c).
 *
 * Public: the wire messages and the meta block, which the invariants read, and the planted bugs. */
#pragma once

#include "targets/protocols/replicated_log.h"

enum { VR_SETTING_DISK };           /* the rows of vr_protocol.settings */
enum { VR_DISK_LOG, VR_DISK_NONE }; /* the values of that row */

enum vr_message_kind : uint8_t {
#define MESSAGE(code, constant, ...) constant = code,
#include "targets/protocols/vr/messages.def"
};

/* Identifies a log entry. Each view begins with a no-op, so the view of a log's last entry is its last normal view. */
struct viewstamp {
    uint64_t view, op;
};

/* For each replica, the highest number of starts that is known of it. `count` is 0 if the logs are on disk. */
struct crash_vector {
    uint8_t count;
    uint32_t starts[NODES_MAX];
};

struct vr_message {
    enum vr_message_kind kind;
    bool last; /* NEW_STATE: ends the answer to one request; CHECKPOINT: the final chunk */
    uint64_t view;
    struct crash_vector vector;
    struct batch batch;     /* PREPARE, COMMIT, START_VIEW, NEW_STATE */
    uint64_t commit;        /* with a batch: the sender's commit number */
    uint64_t round;         /* PREPARE, COMMIT, START_VIEW: the quorum round, which PREPARE_OK echoes */
    struct viewstamp stamp; /* DO_VIEW_CHANGE, GET_STATE, RECOVERY_RESPONSE: the end of the log; CHECKPOINT: its own */
    /* PREPARE_OK, GET_STATE: the sender's log equals the receiver's up to here; NEW_STATE: the end of the log */
    uint64_t op;
    uint64_t snapshot, offset; /* GET_STATE: the op number and the next byte of a snapshot; CHECKPOINT: only `offset` */
    struct bytes chunk;        /* CHECKPOINT */
    uint8_t successor;         /* SUSPECT: the replica to which a primary hands over, or NODE_NONE */
};

/* The size of a message without its entries or chunk is at most this, plus four bytes for each number in its vector. */
enum { VR_FRAME_BYTES = 51 };

/* Returns the size, or 0 if it did not fit. */
size_t vr_message_encode(const struct vr_message *m, uint8_t *out, size_t capacity);
/* Returns false for an unknown kind, a wrong length, impossible numbers or malformed entries. */
bool vr_message_decode(struct bytes b, struct vr_message *m);

/* The meta block. With disk=none, `view` is 0. Otherwise `starts` is. */
struct vr_meta {
    uint64_t view, starts;
};
struct vr_meta vr_meta_read(struct bytes meta); /* all zero if it is empty */

/* The primaries take turns, beginning with n1 in view 1. View 0 never starts. */
static inline uint8_t vr_primary_of(uint64_t view, uint32_t nodes) {
    return (uint8_t)((view + nodes - 1) % nodes);
}

static inline void crash_vector_merge(struct crash_vector *into, const struct crash_vector *from) {
    for (uint8_t i = 0; i < from->count; i++)
        if (from->starts[i] > into->starts[i]) into->starts[i] = from->starts[i];
}

struct vr_rules { /* the planted bugs of mutants.c; all false in correct code */
    bool truncates_for_state_transfer, prefers_longest_log, small_quorum, ignores_restarts,
        changes_view_while_recovering, answers_during_view_change;
};

extern const struct protocol vr_protocol;
extern const struct invariants vr_invariants;
extern const struct mutant vr_mutants[];
