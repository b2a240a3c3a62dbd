/* Private to paxos: the state of a replica, and the functions that its files share. */
#pragma once

#include "targets/protocols/backlog.h"
#include "targets/protocols/chunks.h"
#include "targets/protocols/common.h"
#include "targets/protocols/leadership.h"
#include "targets/protocols/paxos/paxos.h"
#include "targets/protocols/quorum.h"
#include "targets/protocols/repeats.h"
#include "targets/protocols/slots.h"
#include "targets/protocols/text.h"

enum { TIMER_PROPOSER, TIMER_GOSSIP };
enum { MESSAGE_FRAME_BYTES = 96, COMMAND_FRAME_BYTES = 4, BACKOFFS_MAX = 5, SENDINGS_KEPT = 64 };
enum { LARGE_BYTES = 1024 }; /* of a command or value; many times the size of a message without one */

enum proposer_state {
    PROPOSER_IDLE,
    PROPOSER_WAITING, /* before the first attempt, or backing off */
    PROPOSER_PREPARING,
    PROPOSER_ACCEPTING,
};

/* The queue of this replica's requests. `bytes` has the replica's number, a label, and size-prefixed commands. */
struct queue {
    uint8_t *bytes;
    uint32_t size, capacity;
    uint64_t *tokens;
    uint32_t count, count_max;
    uint32_t batch_count, batch_end; /* the requests and bytes of the batch; there is none if the count is 0 */
    uint64_t batch_id;               /* random, with the replica's number in its low bits like a ballot */
    uint32_t offered_to;             /* who has been sent the batch since the last gossip */
    uint64_t waiting_since_ns;
};

struct offer {      /* the latest batch of another replica */
    uint8_t *bytes; /* has room for message_bytes_max */
    uint32_t size;
    uint64_t from_slot;   /* it was chosen in no slot before this one */
    uint64_t served_slot; /* the last applied slot that may have a batch of that replica */
};

struct overdue {           /* a phase that the proposer has given up at its deadline */
    uint64_t slot, ballot; /* the ballot is 0 if there is none */
    uint64_t began_ns;
    uint8_t answer; /* the kind of message that answers it */
};

struct paxos {
    struct config c;
    const struct paxos_rules *rules;
    struct prng prng;
    uint64_t now, durable_written;
    uint64_t commit, applied; /* slots known to be chosen, and applied: without gaps */
    struct queue queue;
    struct offer offers[NODES_MAX];

    uint8_t proposer;
    uint64_t slot, ballot; /* of the attempt */
    uint64_t seen;         /* the highest ballot heard of for `slot` */
    uint32_t promises, accepts;
    uint64_t own_written; /* the write of its own promise or acceptance, which counts once durable; or 0 */
    uint64_t found_ballot;
    uint8_t found_kind;
    uint8_t *found; /* has room for message_bytes_max */
    uint32_t found_size;
    uint64_t phase_ns, rtt_ns; /* the start of this phase, and the usual duration of one */
    struct overdue overdue;
    bool knows_large_commands; /* it has queued or applied one */
    uint32_t backoffs;         /* refusals in a row */
    uint8_t rival;             /* the last other proposer that takes offers, or NODE_NONE */
    uint64_t rival_ns;         /* when it was last heard */
    uint64_t stuck_at;         /* the commit point at the last check, and when it got there */
    uint64_t stuck_since_ns;

    struct read_queue reads; /* a read gets its index when its round is confirmed */
    uint64_t read_round;     /* the latest round; in flight unless confirmed */
    uint64_t read_confirmed, read_index;
    uint32_t read_replies;

    bool fetched; /* asked since the last gossip, or for a chunk that is not yet overdue */
    struct backoff backoff;
    struct receiver receiver;
    uint8_t receive_from;
    uint64_t receive_deadline_ns; /* after this, another replica than receive_from may be the source */
    uint64_t serving_until_ns;    /* until then, the snapshot on offer is kept for one that catches up */
    bool installing;

    struct slots slots;

    struct repeats repeats;
    struct sending offer_sending, chosen_sending[SENDINGS_KEPT]; /* the second by slot, modulo their number */
};

/* paxos.c */
void px_send(uint8_t to, const struct paxos_message *m, uint64_t barrier, struct effects *fx);
void px_broadcast(struct paxos *p, const struct paxos_message *m, uint64_t barrier, struct effects *fx);
/* Whether a payload may be sent, because no copy of it is on its way. If not, this may send a ping. */
bool px_may_send(struct paxos *p, uint8_t to, struct sending *s, uint64_t name, struct effects *fx);
void px_apply(struct paxos *p, struct effects *fx);

/* batches.c */
size_t px_batches_memory(const struct config *c);
void px_batches_init(struct paxos *p, void *memory);
bool px_enqueue(struct paxos *p, uint64_t token, struct bytes command); /* false if there is no room */
void px_offer(struct paxos *p, uint8_t to, struct effects *fx);         /* unless `to` already has the batch */
void px_on_offer(struct paxos *p, uint8_t from, const struct paxos_message *m);
bool px_has_batches(const struct paxos *p);
/* Writes the value for the attempt's slot, of at most message_bytes_max. Returns its size, or 0 if nothing waits. */
uint32_t px_combine_batches(struct paxos *p, uint8_t *out);
void px_apply_batches(struct paxos *p, uint64_t slot, struct bytes value, struct effects *fx);
/* Call when a snapshot replaces the slots up to this one. Any batch may be in them, so its own requests get the answer
 * "unknown", and the offers must be repeated. */
void px_skip_batches(struct paxos *p, uint64_t slot, struct effects *fx);

/* proposer.c */
void px_serve_batches(struct paxos *p, struct effects *fx); /* proposes them, or offers its own to a rival */
void px_on_proposer_timer(struct paxos *p, struct effects *fx);
void px_on_promise(struct paxos *p, uint8_t from, const struct paxos_message *m, struct effects *fx);
void px_on_accepted(struct paxos *p, uint8_t from, const struct paxos_message *m, struct effects *fx);
void px_on_own_durable(struct paxos *p, struct effects *fx);
void px_on_rival(struct paxos *p, uint8_t from, const struct paxos_message *m); /* a PREPARE or an ACCEPT */
void px_slot_resolved(struct paxos *p, struct effects *fx); /* `commit` may have passed the attempt's slot */
void px_abandon(struct paxos *p, struct effects *fx);
void px_look_for_unfinished(struct paxos *p, struct effects *fx);

/* acceptor.c */
void px_on_prepare(struct paxos *p, uint8_t from, const struct paxos_message *m, struct effects *fx);
void px_on_accept(struct paxos *p, uint8_t from, const struct paxos_message *m, struct effects *fx);
uint64_t px_bound(const struct paxos *p, const struct slot *slot); /* the lowest ballot that it answers */

/* learner.c */
void px_learn(struct paxos *p, uint8_t kind, struct bytes value, struct effects *fx); /* slot commit + 1 */
void px_on_chosen(struct paxos *p, uint8_t from, const struct paxos_message *m, struct effects *fx);
void px_on_fetch(struct paxos *p, uint8_t from, const struct paxos_message *m, struct effects *fx);
/* Sends the values that fit into one message. Returns whether they reach the commit point. */
bool px_send_chosen(struct paxos *p, uint8_t to, uint64_t from_slot, struct effects *fx);
void px_on_gossip_timer(struct paxos *p, struct effects *fx);
void px_snapshot_maybe(struct paxos *p, struct effects *fx); /* requests a snapshot if one is due */
void px_on_snapshot(struct paxos *p, uint8_t from, const struct paxos_message *m, struct effects *fx);
void px_on_installed(struct paxos *p, uint64_t index, struct effects *fx);

/* message.c */
extern const char *const paxos_message_names[MESSAGE_KINDS_MAX];
bool paxos_message_lay_out(struct bytes b, uint8_t nodes, struct message_layout *out);
size_t paxos_describe(struct bytes message, char *out, size_t capacity);

/* reads.c */
void px_on_read(struct paxos *p, uint64_t token, struct effects *fx);
void px_on_read_query(struct paxos *p, uint8_t from, const struct paxos_message *m, struct effects *fx);
void px_on_read_reply(struct paxos *p, uint8_t from, const struct paxos_message *m);
void px_reads_progress(struct paxos *p, struct effects *fx);
void px_reads_ask_again(struct paxos *p, struct effects *fx);
