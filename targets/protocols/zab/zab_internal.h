/* Private to zab: the state of a replica, and the functions that its files share. */
#pragma once

#include "targets/protocols/common.h"
#include "targets/protocols/quorum.h"
#include "targets/protocols/replicated_log.h"
#include "targets/protocols/zab/zab.h"

enum { TIMER_TICK, TIMER_FINALIZE };
enum { MESSAGE_FRAME_BYTES = 64 };
enum { ROUND_TRIP_TIMEOUTS = 2 }; /* the election timeouts within which a useful answer arrives */

enum phase : uint8_t {
    PHASE_CONNECTING, /* the epoch is not known yet */
    PHASE_DISCOVERY,
    PHASE_SYNCHRONIZATION,
    PHASE_BROADCAST,
};

struct voter {
    struct zab_message said; /* its latest notification; kind is 0 if there is none */
    uint64_t heard_ns;
};

enum stage {
    STAGE_ABSENT,
    STAGE_REPORTED,     /* it has accepted the epoch, and its log may differ from the leader's */
    STAGE_RECEIVING,    /* it gets the snapshot; or its log is a prefix of the leader's, and stays one in this epoch */
    STAGE_SYNCHRONIZED, /* it has acknowledged NEWLEADER, so its acknowledgements count */
};
struct learner { /* a follower, as its leader knows it */
    uint8_t stage;
    struct zab_history reported;
    struct flow flow;
    uint64_t sync, sync_round; /* its request that waits for this round; sync_round is 0 if there is none */
};

struct zab {
    struct config c;
    const struct zab_rules *rules;
    struct prng prng;
    uint64_t now;

    struct zab_epochs epochs;
    uint64_t epochs_written, durable_written;
    struct log log;

    enum zab_state state;
    enum phase phase;
    uint8_t leader;
    uint8_t shown_role; /* of the last ROLE effect, like shown_epoch */
    uint64_t shown_epoch;
    uint64_t contact_ns;   /* when a follower last heard its leader, or a prospective leader last made progress */
    uint64_t initial_last; /* the end of this epoch's initial history */
    bool newleader_waits;  /* NEWLEADER has arrived, and is not acknowledged yet */

    struct voter voters[NODES_MAX];
    bool stands;
    uint8_t vote;
    uint64_t failures;
    uint64_t finalize_ns; /* when its quorum of votes makes it the winner; 0 without one */

    uint64_t epoch_seen;          /* the greatest that any follower has reported */
    uint32_t connected, promises; /* masks, with the leader itself */
    struct learner learners[NODES_MAX];
    struct leadership lead; /* a follower uses its reads, and its rounds as the numbers of its syncs */
    uint64_t reads_moved_ns;

    uint64_t diff_first, diff_last; /* the entries that came in the latest DIFFs; for a planted bug */
    uint64_t diffs, truncations, snapshots;
};

static inline uint32_t zab_quorum(const struct zab *z) {
    return majority_of(z->c.nodes);
}
static inline struct zab_history zab_own_history(const struct zab *z) {
    return (struct zab_history){z->epochs.current, {log_term(&z->log, z->log.last), z->log.last}};
}
/* A leader needs a quorum in which no history is more recent than its own (step l.1.2). */
static inline bool is_more_recent(const struct zab_history *a, const struct zab_history *b) {
    if (a->current_epoch != b->current_epoch) return a->current_epoch > b->current_epoch;
    return a->last.epoch != b->last.epoch ? a->last.epoch > b->last.epoch : a->last.index > b->last.index;
}
static inline bool zab_log_has(const struct zab *z, struct zxid zxid) {
    return zxid.index >= log_reach(&z->log) && zxid.index <= z->log.last && log_term(&z->log, zxid.index) == zxid.epoch;
}
/* Whether the follower's log is known to be a prefix of the leader's, and entries can extend it. */
static inline bool learner_streams(const struct learner *l) {
    return l->stage >= STAGE_RECEIVING && l->flow.state != FLOW_SNAPSHOT;
}

/* zab.c */
void zab_send(struct zab *z, uint8_t to, struct zab_message *m, uint64_t barrier, struct effects *fx); /* sets epoch */
void zab_write_epochs(struct zab *z, struct zab_epochs epochs, struct effects *fx);
void zab_become(struct zab *z, enum zab_state state, uint8_t leader, struct effects *fx); /* in PHASE_CONNECTING */
void zab_enter(struct zab *z, enum phase phase);
uint8_t zab_serving_leader(const struct zab *z);                    /* NODE_NONE before PHASE_BROADCAST */
void zab_commit(struct zab *z, uint64_t index, struct effects *fx); /* and applies; a lower index changes nothing */

/* election.c */
void zab_election_begin(struct zab *z, struct effects *fx);
void zab_election_notify_all(struct zab *z, bool asks, struct effects *fx);
void zab_election_on_tick(struct zab *z, struct effects *fx);
void zab_election_on_finalize(struct zab *z, struct effects *fx);
void zab_election_on_notification(struct zab *z, uint8_t from, const struct zab_message *m, struct effects *fx);
void zab_transfer_on_request(struct zab *z, uint8_t to);
void zab_transfer_progress(struct zab *z, struct effects *fx); /* after each step of a transfer */
void zab_transfer_on_takeover(struct zab *z, uint8_t from, uint64_t epoch, struct effects *fx);

/* discovery.c */
void zab_discovery_lead(struct zab *z, struct effects *fx);
void zab_discovery_on_follower(struct zab *z, uint8_t from, uint64_t accepted_epoch, struct effects *fx);
void zab_discovery_on_ack(struct zab *z, uint8_t from, const struct zab_message *m, struct effects *fx);
void zab_discovery_follow(struct zab *z, uint8_t leader, struct effects *fx);
void zab_discovery_report(struct zab *z, struct effects *fx); /* sends FOLLOWERINFO or ACKEPOCH */
void zab_discovery_on_epoch(struct zab *z, uint8_t from, uint64_t epoch, struct effects *fx);

/* synchronization.c */
void zab_synchronization_begin(struct zab *z, struct effects *fx);
void zab_synchronization_on_report(struct zab *z, uint8_t from, struct zab_history reported, struct effects *fx);
void zab_synchronization_on_tick(struct zab *z, uint8_t to, struct effects *fx); /* repeats what is unanswered */
void zab_synchronization_on_chunk_ack(struct zab *z, uint8_t from, const struct zab_message *m, struct effects *fx);
void zab_synchronization_on_ack(struct zab *z, uint8_t from, struct effects *fx);

/* broadcast.c */
/* Sends the next entries. With `heartbeat`, sends a PING if none may be sent. */
void zab_broadcast_send(struct zab *z, uint8_t to, bool heartbeat, struct effects *fx);
void zab_broadcast_new_round(struct zab *z, struct effects *fx); /* a heartbeat to everyone */
void zab_broadcast_on_propose(struct zab *z, uint64_t token, struct bytes command, struct effects *fx);
void zab_broadcast_on_ack(struct zab *z, uint8_t from, const struct zab_message *m, struct effects *fx);
void zab_broadcast_advance_commit(struct zab *z, struct effects *fx);
void zab_broadcast_end_turn(void *state, struct effects *fx);
void zab_broadcast_on_tick(struct zab *z, struct effects *fx); /* of a leader in any phase */

/* follower.c */
/* Whether this replica follows the sender. One that is looking begins to. */
bool zab_follower_heeds(struct zab *z, uint8_t from, struct effects *fx);
void zab_follower_on_message(struct zab *z, uint8_t from, const struct zab_message *m, struct effects *fx);
void zab_follower_on_tick(struct zab *z, struct effects *fx);

/* reads.c */
void zab_reads_on_request(struct zab *z, uint64_t token, uint64_t seen_index, struct effects *fx);
void zab_reads_serve(struct zab *z, struct effects *fx); /* a round was confirmed, or more is applied */
void zab_reads_on_sync(struct zab *z, uint8_t from, uint64_t sync, struct effects *fx);
void zab_reads_on_synced(struct zab *z, const struct zab_message *m, struct effects *fx);
void zab_reads_on_tick(struct zab *z, struct effects *fx); /* of a follower */

/* message.c */
extern const char *const zab_message_names[MESSAGE_KINDS_MAX];
bool zab_message_lay_out(struct bytes b, uint8_t nodes, struct message_layout *out);
size_t zab_message_describe(struct bytes message, char *out, size_t capacity);
