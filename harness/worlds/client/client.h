/* The client of the bundled store. It turns operations into commands and results into values, and handles sessions,
 * redirects and retries. It is a state machine without a clock or a transport, so every world uses the same client.
 *
 * An operation ends as OK, as FAIL if it certainly had no effect, or as INFO if it may have had one. Retries of a write
 * keep their sequence number, so the store applies the command only once (Ongaro's thesis, section 6.3). */
#pragma once

#include "harness/worlds/world.h"
#include "targets/node/replica.h"

enum client_state : uint8_t { CLIENT_IDLE, CLIENT_OPENING, CLIENT_BUSY };

struct client {
    enum client_state state;
    uint8_t node;               /* the node that the client currently asks */
    uint8_t nearest[NODES_MAX]; /* all nodes, in the order in which to try them, from the client's own node */
    bool hinted;                /* another node named the current one as the leader */
    uint64_t seen_index;        /* the highest index in an answer */
    bool ambiguous;             /* an unanswered try may have reached the log */
    bool reads_only;
    bool pinned;              /* the current operation may go only to the client's own node */
    uint8_t through;          /* world_op.through of the current operation; 0: any node */
    enum try_outcome outcome; /* of the last try */
    uint32_t tries;
    bool turned_away;  /* the node was too busy for the last try, and has asked the client to wait */
    uint64_t pause_ns; /* between tries while the store is overloaded; otherwise 0 */
    uint32_t op;       /* the caller's number for the operation */
    uint64_t session, sequence;
    uint64_t nonce;        /* the last one; see targets/node/replies.h */
    struct buffer command; /* the encoded command; in CLIENT_OPENING, the command that opens a session */
    struct world_op pending;
};

enum client_verb {
    CLIENT_SEND, /* send `command` to `node` after delay_ns, and expect an answer */
    CLIENT_DONE, /* the operation ended: completion is set */
};
struct client_action {
    enum client_verb verb;
    uint64_t delay_ns;
    struct completion completion;
};

struct client_rules { /* how clients behave in this run */
    uint32_t clients; /* how many share the store */
    uint32_t nodes;
    bool pinned;
    bool two_hints;              /* reads and writes go to different nodes */
    bool session_reads;          /* reads carry seen_index */
    const struct world *world;   /* tells who the members are; NULL: all nodes */
    const uint32_t *other_sides; /* as in struct world; NULL: clients go to any side */
    bool timeout_fails;          /* a planted bug: a timeout is recorded as FAIL instead of INFO */
    bool never_waits;            /* part of the planted bug store/no-admission */
    uint64_t backoff_ns;         /* mean pause before a refused try is repeated */
    uint64_t pause_max_ns;       /* limits client.pause_ns */
    bool has_regions, leaderless;
    uint32_t equal_replies; /* if not 0, each try goes to all nodes, and needs so many equal results */
};

struct client_rules client_rules_of(const struct world_config *c, const struct world *w);
void client_reset(struct client *c, const uint8_t *nearest, uint32_t nodes);
void client_free(struct client *c);
/* Begins an operation; the action is CLIENT_SEND, or CLIENT_DONE with FAIL when the store cannot express it. */
struct client_action client_begin(struct client *c, const struct client_rules *rules, struct history *h,
                                  const struct world_op *op);
/* An idle client can open its session in advance. The first function sets `command` to that request, and the second
 * takes its result. The client stays idle, so an operation may begin in between. */
void client_request_session(struct client *c, const struct client_rules *rules);
void client_take_session(struct client *c, struct bytes result);
void client_saw(struct client *c, enum status status, uint64_t index); /* call before client_on_reply */
struct client_action client_on_reply(struct client *c, const struct client_rules *rules, struct history *h,
                                     struct prng *p, enum status status, uint8_t leader, struct bytes result);
struct client_action client_on_try_timeout(struct client *c, const struct client_rules *rules);
/* Call when the connection broke during a try, which may have been executed. The next try follows a pause. */
struct client_action client_on_connection_lost(struct client *c, const struct client_rules *rules, struct prng *p);
struct client_action client_on_op_timeout(struct client *c, struct history *h);

/* Converts an operation to a command. Returns false and sets *why if the store cannot express the operation. For a
 * transaction, out->ops_count is then above 0 only if one of the steps is wrong. */
bool kv_from_op(const struct history *h, const struct world_op *op, struct kv_command *out, const char **why);
/* Converts a result to a value. A failed compare-and-set gives the value that it found, so that it counts as a read. A
 * failed transaction gives nil. */
struct value kv_to_value(struct history *h, const struct world_op *op, const struct kv_result *r);
