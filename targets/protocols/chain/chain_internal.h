/* Private to chain: the state of a replica, and the functions that its files share. */
#pragma once

#include "targets/protocols/chain/chain.h"
#include "targets/protocols/common.h"
#include "targets/protocols/quorum.h"
#include "targets/protocols/replicated_log.h"

enum { TIMER_ELECTION, TIMER_TICK };
enum { MESSAGE_FRAME_BYTES = 64 };
/* Long enough for the nodes of a new chain to find their silent links, and for the head to act on that. */
enum { TRIAL_TIMEOUTS = 3 };

struct watched {             /* a node, as the head knows it from its STATUS */
    uint64_t heard_ns;       /* 0 if not yet in this epoch */
    uint64_t held, received; /* how much it has of the log, and of a snapshot */
    uint64_t progress_ns;    /* when it last took more, or lacked nothing that its source has */
    uint32_t silent;         /* the nodes that it cannot reach, if it was asked to probe */
    bool failed;
};

struct grant {        /* the last lease that this node has granted */
    uint32_t holders; /* one node; after a restart it could be any */
    uint64_t until_ns;
};

struct chain_node {
    struct config c;
    const struct chain_rules *rules;
    struct prng prng;
    uint64_t now;

    uint64_t epoch; /* durable with `vote`; every message waits for meta_written */
    uint8_t vote;
    uint64_t meta_written, written; /* `written`: the last durable write */
    uint64_t restart_epoch;         /* that was on the disk at the start */

    enum role role;
    uint8_t head;        /* the head is the leader */
    struct order order;  /* this epoch's chain; empty while unknown, and on a head that has stepped down */
    uint64_t began_ns;   /* when it learned this chain */
    uint64_t contact_ns; /* of the last heartbeat */
    struct election_timer election;
    bool found_no_chain; /* as the head; it lets the others campaign first, until some chain is proven */
    uint64_t probed_ns, answered_ns[NODES_MAX]; /* when it last probed its links, and when each node last answered */

    struct log log;
    uint64_t matched;  /* the log is known to equal the head's up to here; at least log.commit */
    uint32_t targets;  /* who gets updates from here: the successor, or from the tail the spares */
    uint32_t unprobed; /* the targets that have got no entry in this epoch */
    struct flow flows[NODES_MAX];
    struct leadership lead; /* the progress of the targets; on the tail also its rounds, queries and lease */
    uint64_t confirmed_ns;  /* since when the tail has waited for a round */
    struct grant grant;

    /* A candidate. */
    bool pre_voting;
    struct order proposed;
    uint32_t votes;                      /* on the head: all nodes that are known to have left the earlier epochs */
    uint32_t answered, awaited;          /* the pre-vote */
    uint64_t leased_until_ns[NODES_MAX]; /* by holder, as the voters have reported */

    /* The head. */
    bool waits_for_lease;
    uint64_t failing_ns; /* since when its chains have failed, with no proven one between them; otherwise 0 */
    struct watched watched[NODES_MAX];
    uint64_t lap_ns, lap_commit; /* spares that reach lap_commit within an election timeout join the chain */
    uint8_t heir;                /* of a transfer, or NODE_NONE */
    uint64_t transfer_ns;
};

static inline bool chain_is_tail(const struct chain_node *r) {
    return order_tail(&r->order) == r->c.self;
}
static inline bool chain_is_recent(const struct chain_node *r, uint64_t time_ns) {
    return r->now - time_ns <= r->c.election_timeout_ns;
}
/* Whether this epoch's chain is known to have committed an entry. */
static inline bool chain_has_worked(const struct chain_node *r) {
    return log_term(&r->log, r->log.commit) == r->epoch;
}
/* A commit alone does not prove a chain: its tail may be unable to serve queries. */
static inline bool chain_is_proven(const struct chain_node *r) {
    return chain_has_worked(r) && r->now - r->began_ns > TRIAL_TIMEOUTS * r->c.election_timeout_ns;
}
/* The paper's Hist: the part of the head's log that is on this disk. */
static inline uint64_t chain_held(const struct chain_node *r) {
    return r->matched < r->log.durable_index ? r->matched : r->log.durable_index;
}

/* chain.c */
/* Returns a chain of `head` and `nodes`, which keep the order that they have in `before`. New ones come last. */
struct order order_arrange(const struct order *before, uint8_t head, uint32_t nodes);
void chain_send_all(struct chain_node *r, uint32_t nodes, const struct chain_message *m, struct effects *fx);
static inline void chain_send(struct chain_node *r, uint8_t to, const struct chain_message *m, struct effects *fx) {
    chain_send_all(r, 1u << to, m, fx);
}
void chain_send_after(struct chain_node *r, uint32_t nodes, const struct chain_message *m, uint64_t barrier,
                      struct effects *fx);
void chain_set_role(struct chain_node *r, uint8_t role, struct effects *fx);
/* Leaves the present chain, and stores the epoch and vote if the epoch is new. chain_follow_epoch also becomes a
 * follower. */
void chain_enter_epoch(struct chain_node *r, uint64_t epoch, uint8_t vote, struct effects *fx);
void chain_follow_epoch(struct chain_node *r, uint64_t epoch, uint8_t vote, struct effects *fx);
bool chain_append(struct chain_node *r, uint8_t kind, uint64_t token, struct bytes payload, struct effects *fx);

/* election.c */
void chain_await_head(struct chain_node *r, struct effects *fx); /* resets the election timer */
void chain_on_election_timer(struct chain_node *r, struct effects *fx);
void chain_campaign(struct chain_node *r, struct order proposed, struct effects *fx);
void chain_count_votes(struct chain_node *r, struct effects *fx);
void chain_candidate_tick(struct chain_node *r, struct effects *fx);
void chain_on_vote_request(struct chain_node *r, uint8_t from, const struct chain_message *m, struct effects *fx);
void chain_on_vote_reply(struct chain_node *r, uint8_t from, const struct chain_message *m, struct effects *fx);

/* master.c */
void chain_become_head(struct chain_node *r, struct effects *fx);
void chain_head_tick(struct chain_node *r, struct effects *fx);
void chain_on_heartbeat(struct chain_node *r, uint8_t from, struct effects *fx);
void chain_on_status(struct chain_node *r, uint8_t from, const struct chain_message *m, struct effects *fx);
void chain_on_transfer(struct chain_node *r, uint8_t to, struct effects *fx);
void chain_hand_over_if_ready(struct chain_node *r, struct effects *fx);
void chain_on_hand_over(struct chain_node *r, uint8_t from, struct effects *fx);

/* links.c */
void chain_report_links(struct chain_node *r, uint8_t head, struct effects *fx); /* and probes them again */
bool chain_may_follow(const struct chain_node *r, const struct order *o, uint8_t node);
bool chain_may_be_tail(const struct chain_node *r, uint8_t node); /* a tail needs a majority for its queries */
/* Whether a node of the chain is known to lack a link that its place needs. */
bool chain_lacks_links(const struct chain_node *r, uint8_t node);
/* Appends random candidates until the chain has a majority. Returns false if the known links allow no such chain. */
bool chain_complete(struct chain_node *r, struct order *o, uint32_t candidates);

/* replication.c */
void chain_join(struct chain_node *r, const struct order *order); /* takes its place in this epoch's chain */
/* Commits, forwards, applies and serves whatever has become possible. */
void chain_advance(struct chain_node *r, struct effects *fx);
void chain_end_turn(void *state, struct effects *fx);
void chain_links_tick(struct chain_node *r, struct effects *fx);
void chain_on_update(struct chain_node *r, uint8_t from, const struct chain_message *m, struct effects *fx);
void chain_on_ack(struct chain_node *r, uint8_t from, const struct chain_message *m, struct effects *fx);
void chain_snapshot_if_due(struct chain_node *r, struct effects *fx);
void chain_on_chunk(struct chain_node *r, uint8_t from, const struct chain_message *m, struct effects *fx);
void chain_on_chunk_reply(struct chain_node *r, uint8_t from, const struct chain_message *m, struct effects *fx);
void chain_on_installed(struct chain_node *r, const struct event *ev, struct effects *fx);

/* reads.c */
void chain_on_query(struct chain_node *r, uint64_t token, struct effects *fx);
void chain_serve_queries(struct chain_node *r, struct effects *fx);
void chain_tail_tick(struct chain_node *r, struct effects *fx);
bool chain_tail_has_failed(const struct chain_node *r);
void chain_grant_lease(struct chain_node *r, uint32_t holders);
void chain_on_confirm(struct chain_node *r, uint8_t from, const struct chain_message *m, struct effects *fx);
void chain_on_confirmed(struct chain_node *r, uint8_t from, const struct chain_message *m, struct effects *fx);

/* message.c */
static inline struct batch chain_batch(const struct chain_message *m) {
    return (struct batch){m->index, m->log_epoch, m->entries, m->data};
}
extern const char *const chain_message_names[MESSAGE_KINDS_MAX];
bool chain_message_lay_out(struct bytes b, uint8_t nodes, struct message_layout *out);
size_t chain_message_describe(struct bytes message, char *out, size_t capacity);
