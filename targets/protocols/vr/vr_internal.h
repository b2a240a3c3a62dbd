/* Private to vr: the state of a replica, and the functions that its files share. */
#pragma once

#include "targets/protocols/common.h"
#include "targets/protocols/quorum.h"
#include "targets/protocols/replicated_log.h"
#include "targets/protocols/vr/vr.h"

enum { TIMER_SUSPICION, TIMER_TICK, TIMER_TURN };

enum vr_status : uint8_t { VR_NORMAL, VR_VIEW_CHANGE, VR_RECOVERING };

struct report {            /* a DO_VIEW_CHANGE or a RECOVERY_RESPONSE */
    uint64_t view;         /* 0 if there is none */
    struct viewstamp last; /* of the sender's log */
    uint32_t start;        /* of the sender */
};

struct suspicion {
    bool own;                     /* this replica has given up on its view */
    bool waits_for_turn;          /* TIMER_TURN is set */
    uint8_t successor;            /* named by the primary, or NODE_NONE */
    uint64_t until_ns[NODES_MAX]; /* how long each replica's last SUSPECT counts */
};

struct transfer {
    uint8_t source;                 /* whose log this replica copies, or NODE_NONE */
    uint64_t matched;               /* the two logs are equal up to here */
    uint64_t asked_at;              /* `matched` as of the last GET_STATE */
    uint64_t retry_ns, patience_ns; /* when that may be repeated, and how long it was given */
    struct backoff backoff;         /* of requests for chunks */
};

struct vr {
    struct config c;
    const struct vr_rules *rules;
    struct prng prng;
    uint64_t now;

    uint64_t view, highest_view; /* the latter is the highest in any message */
    uint64_t meta_written;       /* every message waits for this write; 0 when it is durable */
    struct crash_vector vector;
    enum vr_status status;
    enum role role;          /* the primary of `view` is the candidate, then the leader, until it gives up */
    uint8_t leader;          /* the hint for clients */
    uint64_t trust_until_ns; /* an election timeout after the primary was last heard */
    struct election_timer timer;
    struct suspicion suspicion;
    struct report reports[NODES_MAX];
    struct transfer transfer;
    uint64_t serves_until_ns; /* another replica is catching up from this one */

    struct leadership lead;
    uint64_t view_start;             /* the op number of this primary's no-op */
    uint64_t prepared;               /* the last entry that was sent in a PREPARE */
    uint64_t inflight[INFLIGHT_MAX]; /* the last op number of each uncommitted PREPARE */
    uint32_t inflight_first, inflight_count;

    uint64_t views_started, state_requests; /* counters */
    struct log log;
};

static inline uint8_t vr_primary(const struct vr *v) {
    return vr_primary_of(v->view, v->c.nodes);
}
static inline struct viewstamp vr_last(const struct vr *v) {
    return (struct viewstamp){log_term(&v->log, v->log.last), v->log.last};
}
static inline uint32_t vr_frame_bytes(const struct vr *v) {
    return VR_FRAME_BYTES + 4u * v->vector.count;
}
/* A message stops counting when its sender is known to have restarted, since it has then forgotten what it said. */
static inline bool vr_is_current(const struct vr *v, uint8_t from, uint32_t sent_in_start) {
    return sent_in_start >= v->vector.starts[from] || PLANTED_BUG(v, ignores_restarts);
}
static inline bool vr_has_report(const struct vr *v, uint8_t from) {
    return v->reports[from].view && vr_is_current(v, from, v->reports[from].start);
}

/* vr.c */
/* Sends a message to the replicas in the mask `to`, after setting its view and vector. */
void vr_send(struct vr *v, uint32_t to, struct vr_message *m, uint64_t barrier, struct effects *fx);
void vr_set_role(struct vr *v, uint8_t role, struct effects *fx);
void vr_enter(struct vr *v, uint64_t view, enum vr_status status, struct effects *fx);
void vr_commit(struct vr *v, uint64_t op, struct effects *fx); /* raises the commit number, and applies */

/* replication.c */
void vr_normal_start(struct vr *v, struct effects *fx);
void vr_normal_on_propose(struct vr *v, uint64_t token, struct bytes command, struct effects *fx);
void vr_normal_on_read(struct vr *v, uint64_t token, struct effects *fx);
void vr_normal_on_tick(struct vr *v, struct effects *fx);
void vr_normal_on_prepare(struct vr *v, uint8_t from, const struct vr_message *m, struct effects *fx);
void vr_normal_on_prepare_ok(struct vr *v, uint8_t from, const struct vr_message *m, struct effects *fx);
void vr_normal_acknowledge(struct vr *v, uint64_t op, uint64_t round, struct effects *fx);
void vr_normal_advance_commit(struct vr *v, struct effects *fx);
void vr_normal_end_turn(void *state, struct effects *fx);
void vr_normal_continue(struct vr *v, struct effects *fx); /* a primary calls it after each step */

/* view_change.c */
void vr_view_change_trust(struct vr *v, struct effects *fx); /* the primary of this view was heard */
/* Gives up on this view, and tells the others. A primary may name a `successor`. */
void vr_view_change_suspect(struct vr *v, uint8_t successor, struct effects *fx);
void vr_view_change_on_suspect(struct vr *v, uint8_t from, const struct vr_message *m, struct effects *fx);
void vr_view_change_on_turn(struct vr *v, struct effects *fx);
void vr_view_change_on_tick(struct vr *v, struct effects *fx);
void vr_view_change_on_start(struct vr *v, uint8_t from, const struct vr_message *m, struct effects *fx);
void vr_view_change_on_report(struct vr *v, uint8_t from, const struct vr_message *m, struct effects *fx);
void vr_view_change_continue(struct vr *v, struct effects *fx); /* a candidate calls it after each step */

/* state_transfer.c */
void vr_transfer_from(struct vr *v, uint8_t source);    /* begins anew, unless the source stays the same */
void vr_transfer_ask(struct vr *v, struct effects *fx); /* unless an answer is still expected */
/* Takes the entries and the commit number of a message from the source. Returns false if they do not follow the log. */
bool vr_transfer_take(struct vr *v, const struct vr_message *m, struct effects *fx);
void vr_transfer_on_request(struct vr *v, uint8_t from, const struct vr_message *m, struct effects *fx);
void vr_transfer_on_answer(struct vr *v, uint8_t from, const struct vr_message *m, struct effects *fx);
void vr_transfer_on_installed(struct vr *v, const struct event *ev, struct effects *fx);

/* recovery.c */
void vr_recovery_ask(struct vr *v, struct effects *fx);
void vr_recovery_on_request(struct vr *v, uint8_t from, struct effects *fx);
void vr_recovery_on_response(struct vr *v, uint8_t from, const struct vr_message *m, struct effects *fx);
void vr_recovery_continue(struct vr *v, struct effects *fx); /* a recovering replica calls it after each step */

/* message.c */
extern const char *const vr_message_names[MESSAGE_KINDS_MAX];
bool vr_message_lay_out(struct bytes b, uint8_t nodes, struct message_layout *out);
size_t vr_message_describe(struct bytes message, char *out, size_t capacity);
