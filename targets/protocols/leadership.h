/* The duties of a leader that Raft and Multi-Paxos share. In numbered rounds, the leader asks a quorum whether it still
 * leads. Reads and leases depend on the answers. The leader can also transfer its leadership. The protocol sends the
 * messages.
 *
 * Many reads share a round, but a read cannot use a round that was sent before it arrived.
 *
 * A `quorum` is a number of places. A protocol whose members change calls leadership_configure instead, and passes
 * QUORUM_OF_MEMBERS. */
#pragma once

#include "targets/protocols/chunks.h"

/* Reads that wait for a round to confirm their index, and for this replica to apply that index. */
struct read {
    uint64_t token;
    uint64_t index; /* must be applied first */
    uint64_t round; /* must be confirmed first; 0 if none is needed */
};
struct read_queue {
    struct read *items; /* the protocol's memory, read_queue_memory() bytes */
    uint32_t count, count_max;
};

size_t read_queue_memory(const struct limits *l);
void read_queue_init(struct read_queue *q, const struct limits *l, void *memory);
bool read_queue_is_full(const struct read_queue *q);
void read_queue_add(struct read_queue *q, uint64_t token, uint64_t index, uint64_t round);
/* Serves the reads that are ready. Returns the highest round that the others wait for. */
uint64_t read_queue_serve(struct read_queue *q, uint64_t round_confirmed, uint64_t applied, struct effects *fx);
/* Refuses all waiting reads, when a leader steps down. */
void read_queue_drop(struct read_queue *q, struct effects *fx);

enum { ROUNDS_KEPT = 64, QUORUM_OF_MEMBERS = 0 };

struct member {          /* a replica, as its leader knows it */
    uint64_t match;      /* it has all entries up to this index */
    uint64_t round;      /* the highest that it has answered */
    uint64_t contact_ns; /* its last answer */
    struct sender snapshot;
    uint32_t incarnation;
    uint64_t guest_until_ns;
};
struct pending_change {
    uint64_t token; /* 0 if there is none */
    struct member_change wanted;
    bool begun; /* a configuration may have been appended for it */
    /* The learners catch up in rounds. In each, they must reach `target` and answer a round after `quorum_round`. */
    uint32_t rounds;
    uint64_t target, quorum_round, round_began_ns;
    uint64_t matched, received, progress_ns; /* the sums of their indices and snapshot bytes, and when one last rose */
};
struct leadership {
    struct member members[NODES_MAX];
    uint64_t round, round_confirmed;
    uint64_t round_sent_ns[ROUNDS_KEPT];
    uint64_t lease_until_ns;
    bool lease_forbidden; /* a transfer message was sent, and may still be in flight */
    struct read_queue reads;
    uint8_t transfer_to; /* NODE_NONE if there is no transfer */
    bool transfer_sent;
    uint64_t transfer_deadline_ns;
    struct members configuration; /* empty until leadership_configure */
    uint16_t peers;               /* the places that get the log: the other members, and the guests */
    bool alone;                   /* the leader is the only voter */
    struct pending_change change;
};

/* `memory`: read_queue_memory() bytes. */
void leadership_init(struct leadership *l, const struct limits *limits, void *memory);
void leadership_begin(struct leadership *l, uint64_t now_ns);
void leadership_end(struct leadership *l, struct effects *fx); /* answers the reads and the change that wait */

/* Sets the configuration whose quorums count, after leadership_begin and whenever it changes. Returns the new peers,
 * for which the caller resets its own progress. Members that have left stay for a while as guests. */
uint16_t leadership_configure(struct leadership *l, const struct config *c, const struct members *m, uint64_t now_ns);
/* A guest is a removed node that gets the log, so that it learns of its removal. Its answers count for no quorum.
 * Returns true if it is a new peer. Does nothing if the place has a member. */
bool leadership_invite(struct leadership *l, const struct config *c, uint8_t place, uint32_t incarnation,
                       uint64_t now_ns);
/* Whether the sender of an answer is a member or a guest. All other answers must be dropped. */
static inline bool leadership_has_peer(const struct leadership *l, uint8_t place, uint32_t incarnation) {
    return l->peers >> place & 1 && l->members[place].incarnation == incarnation;
}

/* Takes a request for a change, or answers it: on a non-leader, while another is pending, or for an unknown place. */
void leadership_take_change(struct leadership *l, const struct config *c, uint8_t leader, uint64_t token,
                            const struct member_change *wanted, struct effects *fx);
/* Advances the pending change, and answers it when it is done, refused or given up. Returns true if the caller should
 * append `next`; if it cannot, it asks again later. A joint configuration is left even if no change is pending.
 * Call after answers and heartbeats, but only while `m` is committed, as is an entry of this leader. `last` is the
 * index that learners must reach. */
bool leadership_next_configuration(struct leadership *l, const struct config *c, const struct members *m, uint64_t last,
                                   uint64_t now_ns, struct members *next, struct effects *fx);

static inline bool leadership_is_quorum(const struct leadership *l, uint32_t quorum, uint32_t places) {
    return quorum == QUORUM_OF_MEMBERS ? members_is_quorum(&l->configuration, places) : mask_count(places) >= quorum;
}

/* Returns the greatest value that a quorum has reached in the field of `struct member` at offset `field`. `own` is the
 * leader's value. */
uint64_t leadership_reached(const struct leadership *l, const struct config *c, size_t field, uint64_t own,
                            uint32_t quorum);

/* Call at each heartbeat. Returns false if no quorum has answered for an election timeout; the leader should then step
 * down (Ongaro's thesis, section 6.2). */
bool leadership_is_heard(struct leadership *l, const struct config *c, uint32_t quorum, uint64_t now_ns);

/* Whether a live replica is catching up, from the snapshot at `index` or an older one, or from the entries after it. */
bool leadership_sends_snapshot(const struct leadership *l, const struct config *c, uint64_t index, uint64_t now_ns);

/* Begins a round, whose messages the caller sends. With a single voter, the round is confirmed at once. */
void leadership_next_round(struct leadership *l, const struct config *c, uint64_t now_ns);
/* Records a replica's answer to a round. Returns true if this confirmed a round. */
bool leadership_on_answer(struct leadership *l, const struct config *c, uint32_t quorum, uint8_t from, uint64_t round,
                          uint64_t now_ns);
static inline uint64_t leadership_confirmed_sent_ns(const struct leadership *l) {
    return l->round_sent_ns[l->round_confirmed % ROUNDS_KEPT];
}
/* Call after a round was confirmed. The lease starts at `start_ns`. */
void leadership_extend_lease(struct leadership *l, const struct config *c, uint64_t start_ns);

/* Serves a local read, and refuses a read on a non-leader or with a full queue. Otherwise returns true, and the caller
 * must call leadership_add_read. */
bool leadership_takes_read(const struct leadership *l, const struct config *c, uint8_t leader, uint64_t applied,
                           uint64_t token, struct effects *fx);
/* Queues a read until `index` is applied and, unless the leadership is `certain`, the next round is confirmed. Returns
 * true if the caller must begin that round. */
bool leadership_add_read(struct leadership *l, uint64_t token, uint64_t index, bool certain);
/* Serves the reads that are ready. Returns true if the caller must begin a round for the others, which
 * it never does during a turn: call it again at the end. */
bool leadership_serve_reads(struct leadership *l, uint64_t applied, struct effects *fx);

/* Begins a transfer to `to`, or with NODE_NONE to the voter with the longest log. Returns false if there is no such
 * voter. */
bool leadership_transfer(struct leadership *l, const struct config *c, uint8_t to, uint64_t now_ns);
/* Returns true once, when the successor has all entries up to `last`. The caller then sends the transfer message. */
bool leadership_hands_over(struct leadership *l, uint64_t last);

/* The random time that a replica waits for its leader before it starts an election (Ongaro and Ousterhout 2014,
 * 5.2). */
struct election_timer {             /* zero-initialise */
    uint64_t deadline_ns, armed_ns; /* armed_ns is when the timer fires, or 0 if it is not set */
};

/* Moves the deadline to between one and two election timeouts from now. `timer` is the id for the timer effects. */
void election_timer_reset(struct election_timer *t, uint8_t timer, const struct config *c, uint64_t now_ns,
                          struct prng *prng, struct effects *fx);

/* The same with a delay that the caller chooses. */
void election_timer_set(struct election_timer *t, uint8_t timer, uint64_t now_ns, uint64_t delay_ns,
                        struct effects *fx);

/* Call when `timer` fires. Returns true if the deadline has passed, and otherwise sets the timer again. On a leader it
 * returns false, and the timer stays off until the next reset. */
bool election_timer_due(struct election_timer *t, uint8_t timer, uint64_t now_ns, bool leads, struct effects *fx);
