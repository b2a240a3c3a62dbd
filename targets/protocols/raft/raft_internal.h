/* Private to raft: the state of a replica, and the functions that its files share. */
#pragma once

#include "targets/protocols/common.h"
#include "targets/protocols/quorum.h"
#include "targets/protocols/raft/raft.h"
#include "targets/protocols/replicated_log.h"
#include "targets/protocols/text.h"

enum { TIMER_ELECTION, TIMER_HEARTBEAT };
enum { MESSAGE_FRAME_BYTES = 64 };

struct raft_configuration {
    uint64_t index; /* of its entry; 0 for the founders */
    struct members members;
};

struct raft {
    struct config c;
    const struct raft_rules *rules;
    struct prng prng;
    uint64_t now;

    uint64_t term; /* durable with `vote`; messages of a term wait for meta_written */
    uint8_t vote;
    uint64_t meta_written;

    enum role role;
    uint8_t leader;
    uint64_t contact_ns;                             /* when a leader was last heard, or the start */
    uint32_t sender_incarnation, leader_incarnation; /* of the present message, and of `leader` on a follower */
    struct election_timer election;

    bool pre_voting, transfer_campaign;
    uint32_t votes_mask, votes_replies;
    uint64_t self_vote_written; /* the write of its own vote; 0 if counted or not cast */

    struct flow flows[NODES_MAX];
    uint64_t term_start_index; /* of this leader's no-op */
    struct leadership lead;
    bool retiring; /* this leader has lost its vote, and hands over */

    struct log log;

    struct raft_configuration latest;     /* in the log, committed or not; this one is in use */
    struct members previous;              /* before `latest`; empty if only a snapshot has that */
    struct raft_configuration as_applied; /* goes into snapshots */
};

/* raft.c */
void raft_write_meta(struct raft *r, uint64_t term, uint8_t vote, struct effects *fx);
void raft_become_follower(struct raft *r, uint64_t term, uint8_t leader, struct effects *fx);
void raft_set_role(struct raft *r, uint8_t role, struct effects *fx);
bool raft_append(struct raft *r, uint64_t term, uint8_t kind, uint64_t token, struct bytes payload, struct effects *fx);
void raft_apply(struct raft *r, struct effects *fx);
static inline void raft_send(struct raft *r, uint8_t to, const struct raft_message *m, uint64_t barrier,
                             struct effects *fx) {
    struct writer w = effects_scratch(fx);
    w.size = raft_message_encode(m, w.data, w.capacity);
    /* Every message waits until its term is durable, so that a restart cannot return to an earlier term. */
    effect_send(to, m->kind, effects_keep(&w, fx), barrier > r->meta_written ? barrier : r->meta_written, fx);
}

/* election.c */
void election_reset_timer(struct raft *r, struct effects *fx);
void election_on_timer(struct raft *r, struct effects *fx);
void election_on_request(struct raft *r, uint8_t from, const struct raft_message *m, struct effects *fx);
void election_on_later_reply(struct raft *r, uint8_t from, uint64_t term, struct effects *fx);
void election_on_reply(struct raft *r, uint8_t from, const struct raft_message *m, struct effects *fx);
void election_on_persisted(struct raft *r, uint64_t written, struct effects *fx);
void election_campaign(struct raft *r, bool transfer, struct effects *fx);
void transfer_on_request(struct raft *r, uint8_t to, struct effects *fx);
void transfer_progress(struct raft *r, struct effects *fx);

/* replication.c */
void replication_start(struct raft *r, struct effects *fx);
void replication_send_all(struct raft *r, bool heartbeat, struct effects *fx);
void replication_add_peers(struct raft *r, uint32_t places);
void replication_on_timer(struct raft *r, struct effects *fx);
void replication_on_append_reply(struct raft *r, uint8_t from, const struct raft_message *m, struct effects *fx);
void replication_advance_commit(struct raft *r, struct effects *fx);
void replication_end_turn(void *state, struct effects *fx);
void follower_on_append(struct raft *r, uint8_t from, const struct raft_message *m, struct effects *fx);
void reads_on_request(struct raft *r, uint64_t token, struct effects *fx);
void snapshot_on_reply(struct raft *r, uint8_t from, const struct raft_message *m, struct effects *fx);
void snapshot_on_chunk(struct raft *r, uint8_t from, const struct raft_message *m, struct effects *fx);
void snapshot_on_installed(struct raft *r, const struct event *ev, struct effects *fx);

/* membership.c */
const struct raft_configuration *membership_in_use(const struct raft *r);
struct members membership_counted(const struct raft *r); /* whose votes and answers count */
bool membership_includes(const struct raft *r, uint8_t place, uint32_t incarnation);
bool membership_may_campaign(const struct raft *r);
void membership_on_append(struct raft *r, uint64_t index); /* of a configuration entry */
void membership_on_apply(struct raft *r, uint64_t index, struct effects *fx);
void membership_search_log(struct raft *r);                               /* finds the latest configuration again */
struct bytes membership_header(const struct raft *r, struct effects *fx); /* for a snapshot at `applied` */
void membership_load_header(struct raft *r, struct bytes header, struct effects *fx);
void membership_begin_leading(struct raft *r);
void membership_invite(struct raft *r, uint8_t place, uint32_t incarnation);
void membership_advance(struct raft *r, struct effects *fx); /* a leader calls it after a step */

/* message.c */
static inline struct batch raft_batch(const struct raft_message *m) { /* of an APPEND_REQUEST */
    return (struct batch){m->index, m->log_term, m->entries, m->data};
}
extern const char *const raft_message_names[MESSAGE_KINDS_MAX];
bool raft_message_lay_out(struct bytes b, uint8_t nodes, struct message_layout *out);
size_t raft_message_describe(struct bytes message, char *out, size_t capacity);
