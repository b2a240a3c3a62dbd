/* A slot adds deadlines and timers to the client of client.h. Every world uses it for the bundled store. */
#pragma once

#include "harness/worlds/client/client.h"
#include "harness/worlds/client/pools.h"
#include "targets/node/replies.h"

enum { TRIES_KEPT = 64 }; /* a slot recognizes the answers to so many of its latest tries */

struct client_slot {
    struct client_slots *all;
    uint32_t number;
    struct client client;
    struct pool_member member;
    struct pool_route *route; /* that of the current operation; NULL if the operation names its node */
    uint64_t started_ns;
    uint64_t opened_ns;              /* when an operation last got a session */
    uint64_t rested_ns;              /* the end of the client's pause after its last operation */
    struct early_session {           /* a request for a session that no operation has needed yet */
        uint64_t token, deadline_ns; /* all 0 once it is answered */
        uint8_t node;
    } early;
    bool missed_session; /* it was busy when it should have opened its session in advance */
    uint64_t token;      /* identifies the current try */
    uint64_t timed_out;  /* bit i: the try with the token `token - i` timed out, and no answer to it has come since */
    uint32_t sent_tries; /* of the present command: the operation's, or the one that opens its session */
    uint64_t late_result_ns;         /* when that command first got a result for an earlier try; 0: not yet */
    uint8_t node_of_try[TRIES_KEPT]; /* by token, modulo their number */
    struct try_record try;           /* the current try; its end is UINT64_MAX while it is open */
    bool is_split;                   /* the world has added that try to `parts` */
    struct try_parts parts;
    uint64_t try_deadline_ns, op_deadline_ns;
    uint64_t timer_ns;            /* when the one outstanding timer fires; UINT64_MAX: none */
    uint64_t send_sequence;       /* identifies the pending delayed send; 0: none */
    uint32_t restores;            /* world.restores when the client last forgot its seen_index */
    bool waiting;                 /* the try was sent, and its answer is awaited */
    struct client_action refusal; /* CLIENT_DONE if the store cannot express the operation; the timer delivers it */
    struct reply_tally tally, early_tally; /* with rules.equal_replies: of the current try, and of the early session */
};
struct client_slots { /* what all slots share; the world fills it in */
    struct world *world;
    const struct world_config *config;
    struct client_rules rules;
    /* Sends the command to the client's node. If it returns false, the try times out. */
    bool (*send)(struct client_slot *c);
    /* Schedules slot_on_send if `send` is set, else slot_on_timer. Returns the `sequence` for slot_on_send. */
    uint64_t (*schedule)(struct world *w, uint64_t time_ns, bool send, uint32_t slot);
    void (*ended)(struct world *w, const struct completion *c); /* called before on_complete; may be NULL */
    void (*connect)(struct client_slot *c); /* to the client's node; NULL if the world has no connections */
    struct client_pools pools;
    uint32_t late_answers; /* after more than try_timeout, since late_since_ns */
    bool had_many_late;    /* in the period before that */
    uint64_t late_since_ns, congested_until_ns;
    uint64_t slow_until_ns; /* until then, clients take the results of earlier tries */
};

/* Prepares a slot for a run. `c` must be zeroed or be a slot from an earlier run. */
void slot_reset(struct client_slot *c, struct client_slots *all, uint32_t number);
uint8_t slot_submit(struct client_slot *c, const struct world_op *op); /* implements world_ops.submit */
void slot_on_timer(struct client_slot *c);
void slot_on_send(struct client_slot *c, uint64_t sequence);
/* With rules.equal_replies, call this first for each answer or broken connection. If it returns true, all answers
 * together count as this one, with the new *status and *hint, from the client's node. Otherwise drop the answer. */
bool slot_tally(struct client_slot *c, uint8_t node, uint64_t token, enum status *status, uint8_t *hint,
                struct bytes result);
/* Call it with each answer. Returns whether the client takes it: the current try waits for it, or it is the result of
 * an earlier try of the same command. The client then returns to that try's node. Keeps an early session. */
bool slot_awaits(struct client_slot *c, uint64_t token, enum status status, struct bytes result);
/* The next two end the current try: after slot_awaits has returned true, or while the slot is `waiting`. */
void slot_on_reply(struct client_slot *c, struct prng *p, enum status status, uint8_t leader, struct bytes result);
void slot_on_connection_lost(struct client_slot *c, struct prng *p);
