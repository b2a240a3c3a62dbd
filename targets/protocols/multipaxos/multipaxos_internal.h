/* Private to multipaxos: the state of a replica, and the functions that its files share. */
#pragma once

#include "targets/protocols/common.h"
#include "targets/protocols/leadership.h"
#include "targets/protocols/multipaxos/multipaxos.h"
#include "targets/protocols/quorum.h"
#include "targets/protocols/slots.h"
#include "targets/protocols/text.h"

enum { TIMER_ELECTION, TIMER_HEARTBEAT };
enum { MESSAGE_FRAME_BYTES = 96 };

struct peer {
    uint64_t next; /* slot to send */
    /* `next` and the round at the last heartbeat. Earlier slots that the peer lacks when it answers that round were
     * lost. */
    uint64_t mark, mark_round;
    uint32_t inflight; /* accepts with entries since the last heartbeat that are not answered */
};

struct multipaxos {
    struct config c;
    const struct multipaxos_rules *rules;
    struct prng prng;
    uint64_t now;

    uint64_t promised; /* durable by meta_written, which every message waits for */
    uint64_t seen;     /* the highest ballot heard of */
    uint64_t meta_written, durable_written;

    enum role role;
    uint8_t leader;
    uint64_t commit, applied;
    uint64_t promised_ns;     /* when `promised` last rose */
    uint64_t paging_until_ns; /* until then, the candidate is assumed to be still reading promise pages */
    uint64_t contact_ns;      /* when a leader was last heard, or the start */
    uint32_t sender_incarnation, leader_incarnation; /* of the present message, and of `leader` on a follower */
    struct election_timer election;

    /* Acceptor: up to `held` every slot is chosen, or accepted at the ballot held_ballot; up to `held_durable` also
     * on disk. */
    uint64_t held_ballot, held, held_durable;

    bool canvassing, handover_campaign;
    uint64_t handed_over;          /* the highest ballot whose leader is known to have handed over */
    uint32_t promises;             /* mask of the nodes whose promises are complete */
    uint64_t page_from[NODES_MAX]; /* by node: where the next page of its promise is to begin */
    uint64_t found_top;
    uint64_t self_promise_written; /* the write of its own promise; 0 if counted or not made */

    struct peer peers[NODES_MAX];
    uint64_t recovered_to; /* the last slot found in phase 1 */
    uint64_t own_next;     /* first own acceptance that is not counted */
    uint64_t pending_bytes;
    struct leadership lead;
    uint32_t accept_quorum;
    uint64_t stop; /* the slot in which this leader has proposed a configuration; 0 if there is none */
    bool closed;   /* the leader takes no commands, because of a change of the members */

    struct members members, previous; /* the last two configurations that were applied */
    uint64_t members_slot;            /* where `members` was chosen; 0 for the founders */
    bool previous_is_chosen;          /* and not the founders */

    struct receiver receiver; /* its term is the ballot of the last slot in the snapshot */
    bool installing;
    uint8_t installing_from; /* the sender, who gets the reply */

    struct slots slots;
};

/* A configuration is settled when the slot after it is chosen. By then a quorum of its voters knows it durably, so
 * the members that it removed are no longer needed. */
static inline bool mp_is_settled(const struct multipaxos *p) {
    return p->commit > p->members_slot || !p->members_slot;
}

/* multipaxos.c */
void mp_promise(struct multipaxos *p, uint64_t ballot, struct effects *fx); /* durable before anything else is sent */
void mp_become_follower(struct multipaxos *p, uint8_t leader, struct effects *fx);
void mp_set_role(struct multipaxos *p, uint8_t role, struct effects *fx);
void mp_heard(struct multipaxos *p, uint64_t ballot);
/* Replaces the slot's value, and answers "unknown" to the request that waited for the old one. Returns false if the log
 * is full. */
bool mp_accept(struct multipaxos *p, uint64_t slot, uint64_t ballot, uint8_t kind, struct bytes value,
               struct effects *fx);
/* Proposes a value in the next slot. Returns NULL if the log is full. */
struct slot *mp_propose(struct multipaxos *p, uint8_t kind, struct bytes value, struct effects *fx);
/* Answers "unknown" to the requests that wait for the slots after `after`, up to `last`. */
void mp_abandon_requests(struct multipaxos *p, uint64_t after, uint64_t last, struct effects *fx);
void mp_apply(struct multipaxos *p, struct effects *fx);
void mp_send(struct multipaxos *p, uint8_t to, const struct multipaxos_message *m, uint64_t barrier,
             struct effects *fx);

/* election.c */
void mp_reset_election_timer(struct multipaxos *p, struct effects *fx);
void mp_on_election_timer(struct multipaxos *p, struct effects *fx);
void mp_on_handover(struct multipaxos *p, uint8_t from, const struct multipaxos_message *m, struct effects *fx);
void mp_campaign(struct multipaxos *p, bool handover, struct effects *fx);
void mp_become_leader(struct multipaxos *p, struct effects *fx); /* phase 1 is complete */
void mp_on_prepare(struct multipaxos *p, uint8_t from, const struct multipaxos_message *m, struct effects *fx);
void mp_on_promise(struct multipaxos *p, uint8_t from, const struct multipaxos_message *m, struct effects *fx);
void mp_on_own_promise(struct multipaxos *p, struct effects *fx); /* its own promise is durable */
void mp_on_transfer(struct multipaxos *p, uint8_t to, struct effects *fx);
void mp_hand_over(struct multipaxos *p, struct effects *fx); /* asks the successor to start phase 1 */
void mp_transfer_progress(struct multipaxos *p, struct effects *fx);

/* replication.c */
void mp_lead(struct multipaxos *p, struct effects *fx);
void mp_reset_peer(struct multipaxos *p, uint8_t place);
/* Sends values from the peer's `next` on. With `heartbeat`, sends an empty accept if no values may be sent. */
void mp_send_accept(struct multipaxos *p, uint8_t to, bool heartbeat, struct effects *fx);
void mp_new_round(struct multipaxos *p, struct effects *fx); /* a heartbeat to everyone */
void mp_on_heartbeat_timer(struct multipaxos *p, struct effects *fx);
void mp_on_accepted(struct multipaxos *p, uint8_t from, const struct multipaxos_message *m, struct effects *fx);
void mp_count_own(struct multipaxos *p, struct effects *fx); /* own acceptances that have become durable */
void mp_on_accept(struct multipaxos *p, uint8_t from, const struct multipaxos_message *m, struct effects *fx);
/* Accepts the sender as leader, and its ballot. Returns false if the ballot is older, or is this replica's own. */
bool mp_accept_leader(struct multipaxos *p, uint8_t from, uint64_t ballot, struct effects *fx);
void mp_advance_held(struct multipaxos *p);
void mp_end_turn(void *state, struct effects *fx);
void mp_on_read(struct multipaxos *p, uint64_t token, struct effects *fx);

/* snapshot.c */
void mp_snapshot_maybe(struct multipaxos *p, struct effects *fx); /* requests a snapshot if one is due */
void mp_on_snapshot_taken(struct multipaxos *p, uint64_t index, struct effects *fx);
/* Sends the chunk that the follower needs next. A newer snapshot restarts the transfer. */
void mp_send_chunk(struct multipaxos *p, uint8_t to, struct effects *fx);
void mp_on_snapshot_reply(struct multipaxos *p, uint8_t from, const struct multipaxos_message *m, struct effects *fx);
void mp_on_snapshot(struct multipaxos *p, uint8_t from, const struct multipaxos_message *m, struct effects *fx);
void mp_on_installed(struct multipaxos *p, uint64_t index, struct bytes header, struct effects *fx);

/* membership.c */
bool mp_may_campaign(const struct multipaxos *p);
/* Whether a candidate whose first open slot is `first_slot` has missed a configuration, or has lost its vote. */
bool mp_is_outdated(const struct multipaxos *p, uint8_t candidate, uint32_t incarnation, uint64_t first_slot);
void mp_invite(struct multipaxos *p, uint8_t place, uint32_t incarnation);       /* a leader informs a removed node */
void mp_adopt(struct multipaxos *p, const struct entry *e, struct effects *fx);  /* applies a configuration */
struct bytes mp_snapshot_header(const struct multipaxos *p, struct effects *fx); /* empty for the founders */
void mp_restore_members(struct multipaxos *p, uint64_t index, struct bytes header, struct effects *fx);
void mp_enter_configuration(struct multipaxos *p, struct effects *fx); /* the leader's `stop` is chosen */
void mp_change_progress(struct multipaxos *p, struct effects *fx);
/* `change` and `members` of struct protocol. */
void mp_change(void *state, uint64_t now_ns, uint64_t token, const struct member_change *change, struct effects *fx);
const struct members *mp_members(const void *state, uint64_t *index, bool *committed);

/* message.c */
extern const char *const multipaxos_message_names[MESSAGE_KINDS_MAX];
bool multipaxos_message_lay_out(struct bytes b, uint8_t nodes, struct message_layout *out);
size_t multipaxos_describe(struct bytes message, char *out, size_t capacity);
