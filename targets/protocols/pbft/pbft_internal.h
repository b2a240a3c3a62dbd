/* The state of a PBFT replica, and the functions that its files share. */
#pragma once

#include "targets/protocols/common.h"
#include "targets/protocols/log.h"
#include "targets/protocols/pbft/pbft.h"
#include "targets/protocols/quorum.h"

enum { TIMER_STATUS, TIMER_EXECUTE };
enum {
    SMALL_BATCHES_MAX = 8,       /* in flight; further requests wait, and so form larger batches */
    FETCHED_BATCHES_MAX = 8,     /* the missing ones that a heartbeat asks for */
    EXECUTED_EFFECTS_MAX = 4096, /* then execution continues in another step */
    REQUEST_BUCKETS = 1024,
    REFUSED_BUCKETS = 1024,
    REFUSED_WAYS = 16, /* four times the average, with the 4,096 clients of the largest test */
};

struct version {                             /* a batch that was proposed for a sequence number */
    uint64_t digest, pre_prepared, prepared; /* as in struct pbft_claim; all 0 if unused */
    uint32_t size;
};
struct votes { /* the digest that each replica has named, or 0 */
    uint64_t of[NODES_MAX];
};
struct pbft_slot {
    uint64_t sequence;
    struct version versions[PBFT_VERSIONS];
    uint64_t committed;             /* the digest, or 0 */
    uint64_t first_record, written; /* the index of its first record, and the write number of its last vote */
    uint64_t changed_ns, fetch_ns;  /* its last record, and when to ask for a missing batch */
    struct votes executions;

    /* These belong to the current view. The primary's PRE_PREPARE counts as its PREPARE. */
    uint64_t proposed, accepted; /* the digest to pre-prepare once its batch is here, and the one pre-prepared */
    struct votes prepares, commits;
};

struct waiting_request {
    uint64_t digest;   /* 0 once it has ended */
    uint64_t token;    /* 0 if only another replica has sent it */
    uint64_t previous; /* the index of the next older request in its bucket */
    uint64_t ordered;  /* the last view in which it was pre-prepared */
    uint64_t since_ns, relayed_ns;
    uint16_t witnesses; /* see requests.c */
    uint8_t sender;     /* the replica in whose share it is, or NODE_NONE */
    bool was_relayed, is_guarded;
    bool is_carried_over; /* its client has not sent it in this view */
    uint32_t cost;        /* how much of that share it takes */
};
struct refused_request { /* a guarded one for which the replica had no room; see requests.c */
    uint64_t digest, ordered;
};
struct request_queue {
    struct log log;                /* of their commands */
    struct waiting_request *items; /* a ring beside that of the log */
    uint64_t buckets[REQUEST_BUCKETS];
    uint64_t next; /* the primary has considered all before this index */
    uint32_t count;
    uint32_t shares[NODES_MAX]; /* the cost of the requests that are here only on the word of each replica */
    uint64_t overtaken_ns;      /* when it last dropped a request that the primary had put off; or 0 */
    uint32_t renewals;          /* the copies without witnesses that it has accepted in this view */
    struct refused_request refused[REFUSED_BUCKETS][REFUSED_WAYS]; /* newest first; unused ones are 0 */
    bool has_refused;                                              /* any at all */
};

struct pbft_peer { /* this replica is one, too, but has no status */
    uint64_t view;
    struct pbft_status status;
    struct pbft_holdings holdings;
    uint64_t status_ns, resent_ns, resent_up_to;

    struct pbft_report *report, *later_report; /* its VIEW_CHANGE for this view, and its last one for a later view */
    uint64_t report_digest, later_digest;      /* 0 if there is none */
    bool is_first_hand;                        /* `report` has come from the peer itself */
    uint64_t acks_view;
    struct votes acks; /* the VIEW_CHANGEs that it has acknowledged */
};

struct pbft {
    struct config c;
    const struct pbft_rules *rules;
    struct prng prng;
    uint64_t now;
    uint32_t quorum, weak; /* the sizes of the certificates: 2f + 1 and f + 1 */
    uint32_t window;       /* L */

    struct pbft_meta meta;
    uint64_t meta_written, durable, records;
    struct pbft_checkpoints seals; /* as in struct pbft_holdings */
    uint64_t seals_record;         /* the index of the record that has them */
    uint64_t assigned, executed;   /* the last sequence number in use in this view, and the last one executed */
    uint64_t inherited;            /* `assigned` when the view or this process started */
    bool last_batch_was_large;
    struct pbft_slot *slots; /* a ring of L */
    uint8_t *batches;
    struct request_queue requests;
    struct pbft_peer peers[NODES_MAX];

    bool has_new_view;
    struct votes new_view;    /* the set V */
    uint64_t view_checkpoint; /* at which this view has started; 0 if unknown */
    struct suspicion {
        bool now, ever;    /* in this view */
        uint8_t doublings; /* of the timeout */
        uint64_t heard_ns, progress_ns, view_ns, calm_ns;
    } suspicion;

    bool checkpointing, installing; /* a snapshot is on its way to the disk */
    uint64_t restoring;
    struct transfer {
        struct receiver receiver; /* its index is 0 unless a checkpoint is being fetched */
        uint64_t digest, seal;    /* the seal is 0 if too few replicas have seals */
        uint64_t answered_ns, deadline_ns;
        uint8_t source;
        struct backoff backoff;
    } transfer;
    uint8_t pace_doublings; /* of the time that a source may take for each chunk */
    uint64_t executed_ns;   /* when it last executed a batch, or knew of none that it lacked */
    uint64_t last_batch_ns; /* when it last executed a batch */
};

static inline uint8_t pbft_primary(const struct pbft *p) {
    return pbft_primary_of(p->meta.view, p->c.nodes);
}
static inline bool pbft_is_primary(const struct pbft *p) {
    return pbft_primary(p) == p->c.self;
}
static inline bool pbft_hears(const struct pbft *p, uint8_t peer) { /* its status is current */
    return p->now - p->peers[peer].status_ns <= p->c.election_timeout_ns;
}
static inline bool pbft_is_recent(const struct pbft *p, uint64_t time_ns) { /* by the standards of a transfer */
    return p->now - time_ns < CATCH_UP_PATIENCE_TIMEOUTS * p->c.election_timeout_ns;
}
static inline uint32_t pbft_batch_bytes_max(const struct config *c) {
    return c->limits.entry_bytes_max + (uint32_t)sizeof(uint32_t);
}
/* In answer to one STATUS. With small messages, 16 would not let a replica catch up under load. */
static inline uint32_t pbft_resent_bytes_max(const struct config *c) {
    return 16 * (c->limits.message_bytes_max > 4096 ? c->limits.message_bytes_max : 4096);
}

/* pbft.c */
void pbft_send(struct pbft *p, uint32_t to, struct pbft_message m, uint64_t barrier, struct effects *fx);
void pbft_write_meta(struct pbft *p, struct effects *fx);
void pbft_announce_role(const struct pbft *p, struct effects *fx);

/* message.c */
extern const char *const pbft_message_names[MESSAGE_KINDS_MAX];
bool pbft_message_lay_out(struct bytes b, uint8_t nodes, struct message_layout *out);
size_t pbft_message_describe(struct bytes message, char *out, size_t capacity);
bool pbft_has_batch(uint8_t kind);

/* message_log.c */
struct pbft_slot *pbft_log_find(const struct pbft *p, uint64_t sequence); /* or NULL; may be below the window */
struct pbft_slot *pbft_log_slot(struct pbft *p, uint64_t sequence);       /* creates it; NULL outside the window */
struct version *pbft_log_version(struct pbft_slot *s, uint64_t digest);   /* or NULL */
struct bytes pbft_log_batch(const struct pbft *p, struct pbft_slot *s, uint64_t digest);
void pbft_log_store(struct pbft *p, struct pbft_slot *s, uint64_t digest, struct bytes batch, struct effects *fx);
void pbft_log_mark(struct pbft *p, struct pbft_slot *s, enum pbft_record_type type, uint64_t digest,
                   struct effects *fx);
void pbft_log_write_seals(struct pbft *p, struct effects *fx);
uint64_t pbft_log_keep_from(const struct pbft *p);
bool pbft_log_recover(struct pbft *p, const struct durable *d);

/* requests.c */
void pbft_requests_on_propose(struct pbft *p, uint64_t token, struct bytes command, struct effects *fx);
void pbft_requests_on_relay(struct pbft *p, uint8_t from, struct bytes batch, struct effects *fx);
void pbft_requests_on_view_change(struct pbft *p);
void pbft_requests_on_tick(struct pbft *p, struct effects *fx);
struct bytes pbft_requests_next_batch(struct pbft *p, struct effects *fx); /* empty if none waits */
bool pbft_requests_are_witnessed(const struct pbft *p, struct bytes batch, struct effects *fx);
bool pbft_requests_admit_copies(struct pbft *p, struct bytes batch, struct effects *fx);
void pbft_requests_on_ordered(struct pbft *p, struct bytes batch);
uint64_t pbft_requests_on_executed(struct pbft *p, struct bytes command); /* returns its token, or 0 */
void pbft_requests_forget(struct pbft *p, struct effects *fx);            /* all of them */
const struct waiting_request *pbft_requests_oldest(const struct pbft *p); /* that the primary must order; or NULL */

/* agreement.c */
bool pbft_is_prepared(const struct pbft *p, struct pbft_slot *s); /* in the current view */
void pbft_propose(struct pbft *p, struct effects *fx);
void pbft_agreement_on_message(struct pbft *p, uint8_t from, const struct pbft_message *m, struct effects *fx);
void pbft_agreement_on_fetch(struct pbft *p, uint8_t from, const struct pbft_message *m, struct effects *fx);
void pbft_advance(struct pbft *p, uint64_t first, uint64_t last, struct effects *fx); /* these sequence numbers */
void pbft_resend_votes(struct pbft *p, uint8_t to, struct pbft_slot *s, struct effects *fx);
void pbft_execute(struct pbft *p, struct effects *fx);

/* checkpoint.c */
uint64_t pbft_checkpoint_digest(const struct pbft *p, const struct pbft_checkpoints *c, uint64_t sequence); /* or 0 */
void pbft_checkpoint_take(struct pbft *p, struct effects *fx);
void pbft_checkpoint_add(struct pbft *p, uint64_t sequence, uint64_t state_hash, struct seal seal, struct effects *fx);
void pbft_checkpoint_on_durable(struct pbft *p, const struct event *ev, struct effects *fx);
void pbft_checkpoint_stabilize(struct pbft *p, struct effects *fx);
void pbft_checkpoint_on_tick(struct pbft *p, struct effects *fx);

/* transfer.c */
void pbft_transfer_on_tick(struct pbft *p, struct effects *fx);
void pbft_transfer_on_fetch(struct pbft *p, uint8_t from, const struct pbft_message *m, struct effects *fx);
void pbft_transfer_on_state(struct pbft *p, uint8_t from, const struct pbft_message *m, struct effects *fx);

/* suspicion.c */
void pbft_suspicion_reset(struct pbft *p);
void pbft_suspicion_on_tick(struct pbft *p);
void pbft_follow_peers(struct pbft *p, struct effects *fx);

/* view_change.c */
void pbft_view_change_begin(struct pbft *p, uint64_t view, struct effects *fx);
void pbft_view_change_report(struct pbft *p, struct effects *fx);
void pbft_view_change_on_message(struct pbft *p, uint8_t from, const struct pbft_message *m, struct effects *fx);
void pbft_view_change_resend(struct pbft *p, uint8_t to, struct effects *fx);
void pbft_view_change_on_tick(struct pbft *p, struct effects *fx);
uint16_t pbft_view_change_held(const struct pbft *p);
void pbft_view_start(struct pbft *p, uint64_t top, struct effects *fx);

/* decision.c */
struct decision { /* the set X */
    uint64_t checkpoint, top;
    uint64_t digests[PBFT_WINDOW_MAX]; /* for checkpoint + 1 to top */
};
bool pbft_decide(const struct pbft *p, uint32_t senders, struct decision *out);      /* false: it needs more reports */
uint64_t pbft_decide_one(const struct pbft *p, uint32_t senders, uint64_t sequence); /* by condition A; or 0 */

/* status.c */
void pbft_status_send(struct pbft *p, struct effects *fx);
void pbft_status_on_message(struct pbft *p, uint8_t from, const struct pbft_message *m, struct effects *fx);
uint64_t pbft_known_executed(const struct pbft *p); /* by f + 1 replicas, and so by a correct one */
