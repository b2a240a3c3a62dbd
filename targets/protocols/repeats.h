/* Keeps a protocol from sending a payload again while the first copy may still be on its way. A timeout cannot tell a
 * lost message from one that waits in a queue, and copies of the waiting ones keep that queue full.
 *
 * Links rarely reorder messages. So once a peer has answered a message, all that were sent to it earlier have arrived
 * or are lost, and their answers have come, too. Only then may a payload be repeated. If there is no such answer, the
 * sender asks for one with a small message, a *ping*, instead of repeating the payload. A reordered message costs a
 * needless copy at most.
 *
 * This serves Basic Paxos and EPaxos. A protocol with one log gets the same knowledge from the answers to its
 * heartbeats (struct flow in replicated_log.h). */
#pragma once

#include "targets/protocols/protocol.h"

struct repeats { /* zero-initialize */
    /* Orders the messages: the time of the latest one, but greater for each. So a restart does not reuse a stamp. */
    uint64_t stamp;
    uint64_t passed[NODES_MAX]; /* what was sent to a peer before this stamp is no longer on its way */
    uint64_t pinged_ns[NODES_MAX];
};

/* The protocol keeps one for each payload. It is unused while `sent_to` is 0. */
struct sending {
    uint64_t name; /* of the message that has last carried the payload */
    uint16_t sent_to, repeated_to;
    uint64_t stamps[NODES_MAX]; /* of the last copy for each peer in `sent_to` */
};

struct recipients {
    uint16_t of_message, of_ping;
};

/* Says which of the peers `to` get the message with this name, and which get a ping with r->stamp instead. */
struct recipients repeats_decide(struct repeats *r, const struct config *c, struct sending *s, uint64_t name,
                                 uint16_t to, uint64_t now_ns);
/* The peer has answered the message with this name. */
void repeats_on_answer(struct repeats *r, const struct sending *s, uint64_t name, uint8_t from);
void repeats_on_pong(struct repeats *r, uint8_t from, uint64_t stamp);
