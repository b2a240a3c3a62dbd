/* Starts and steps a Raft replica: terms, roles, proposals, and applying entries. */
#include "targets/protocols/raft/raft_internal.h"

/* The term and the vote go to the disk together. A node that forgot its vote in a crash could vote again in that term,
 * and two candidates could each get a majority. So raft_send makes every message wait for this write. */
void raft_write_meta(struct raft *r, uint64_t term, uint8_t vote, struct effects *fx) {
    assert(term > r->term || r->vote == NODE_NONE || vote == NODE_NONE); /* a vote never replaces one of its term */
    assert(term >= r->term);
    r->term = term;
    r->vote = vote;
    r->meta_written = log_write_vote(term, vote, fx);
}

void raft_set_role(struct raft *r, uint8_t role, struct effects *fx) {
    r->role = role;
    effect_role(role, r->term, fx);
}

/* A planted bug: the next leader may still commit these entries. */
static void refuse_pending_writes(struct raft *r, struct effects *fx) {
    for (uint64_t i = r->log.applied + 1; i <= r->log.last; i++) {
        struct log_item *item = log_item(&r->log, i);
        if (item->token) effect_respond(item->token, STATUS_NOT_LEADER, NODE_NONE, fx);
        item->token = 0;
    }
}

void raft_become_follower(struct raft *r, uint64_t term, uint8_t leader, struct effects *fx) {
    bool changed = term != r->term || r->role != ROLE_FOLLOWER;
    if (r->role == ROLE_LEADER) {
        effect_timer(TIMER_HEARTBEAT, UINT64_MAX, fx);
        sometimes(fx, r->lead.reads.count, "a read waited while its leader was deposed");
        leadership_end(&r->lead, fx);
        if (PLANTED_BUG(r, refuses_pending_writes)) refuse_pending_writes(r, fx);
    }
    bool later = term > r->term;
    uint8_t vote = later || (PLANTED_BUG(r, forgets_vote) && r->role != ROLE_FOLLOWER) ? NODE_NONE : r->vote;
    if (later || vote != r->vote) raft_write_meta(r, term, vote, fx);
    r->leader = leader;
    r->pre_voting = false;
    r->self_vote_written = 0;
    if (changed) raft_set_role(r, ROLE_FOLLOWER, fx);
    election_reset_timer(r, fx);
}

bool raft_append(struct raft *r, uint64_t term, uint8_t kind, uint64_t token, struct bytes payload,
                 struct effects *fx) {
    if (!log_write(&r->log, term, kind, token, payload, fx)) return false;
    if (kind == ENTRY_CONFIGURATION) membership_on_append(r, r->log.last);
    return true;
}

static void snapshot_maybe(struct raft *r, struct effects *fx) {
    bool sending = r->role == ROLE_LEADER && leadership_sends_snapshot(&r->lead, &r->c, r->log.snapshot_index, r->now);
    struct effect *e = log_snapshot_if_due(&r->log, &r->c, sending, fx);
    if (e) e->bytes = membership_header(r, fx);
}

void raft_apply(struct raft *r, struct effects *fx) {
    for (const struct log_item *applied; (applied = log_apply_next(&r->log, fx));)
        if (applied->kind == ENTRY_CONFIGURATION) membership_on_apply(r, r->log.applied, fx);
    snapshot_maybe(r, fx);
}

static bool may_propose(const struct raft *r, size_t size) {
    if (PLANTED_BUG(r, read_only_after_failover) && r->term_start_index > 1) return false;
    return r->lead.transfer_to == NODE_NONE && log_has_room(&r->log, &r->c, size);
}

static void on_propose(struct raft *r, uint64_t token, struct bytes command, struct effects *fx) {
    assert(token != 0);
    if (PLANTED_BUG(r, second_node_refuses_writes) && r->c.self == 1) {
        effect_respond(token, STATUS_BUSY, r->leader, fx);
    } else if (r->role != ROLE_LEADER) {
        effect_respond(token, STATUS_NOT_LEADER, r->leader, fx);
    } else if (!may_propose(r, command.size) || !raft_append(r, r->term, ENTRY_COMMAND, token, command, fx)) {
        effect_respond(token, STATUS_BUSY, r->leader, fx);
    } else {
        replication_send_all(r, false, fx);
    }
}

/* Only a member's reply may raise the term, so removed and wiped nodes disturb nobody. A leader also hears guests. */
static bool heeds_reply(const struct raft *r, uint8_t from, uint32_t incarnation, uint64_t term) {
    if (r->role == ROLE_LEADER && term <= r->term) return leadership_has_peer(&r->lead, from, incarnation);
    return membership_includes(r, from, incarnation);
}

/* Requests are answered whoever sends them, since this replica's configuration may be out of date (thesis 4.1). */
static void on_message(struct raft *r, uint8_t from, uint32_t incarnation, struct bytes bytes, struct effects *fx) {
    struct raft_message m;
    if (!accept_message(&r->c, from, raft_message_decode(bytes, &m), fx)) return;
    if (PLANTED_BUG(r, ignores_incarnations)) incarnation = 0;
    r->sender_incarnation = incarnation;
    switch (m.kind) {
    case RAFT_VOTE_REQUEST:
        if (r->role == ROLE_LEADER) membership_invite(r, from, incarnation);
        election_on_request(r, from, &m, fx);
        return;
    case RAFT_APPEND_REQUEST: follower_on_append(r, from, &m, fx); return;
    case RAFT_SNAPSHOT_REQUEST: snapshot_on_chunk(r, from, &m, fx); return;
    case RAFT_TIMEOUT_NOW:
        if (m.term == r->term && r->role == ROLE_FOLLOWER && from == r->leader && !r->log.installing &&
            membership_may_campaign(r))
            election_campaign(r, true, fx);
        return;
    default: break;
    }
    if (!heeds_reply(r, from, incarnation, m.term)) return;
    /* A granted pre-vote echoes a term that nobody is in yet. */
    bool granted_pre_vote = m.kind == RAFT_VOTE_REPLY && m.pre_vote && m.success;
    if (m.term > r->term && !granted_pre_vote) {
        election_on_later_reply(r, from, m.term, fx);
        return;
    }
    switch (m.kind) {
    case RAFT_APPEND_REPLY: replication_on_append_reply(r, from, &m, fx); break;
    case RAFT_VOTE_REPLY: election_on_reply(r, from, &m, fx); break;
    default: snapshot_on_reply(r, from, &m, fx); break;
    }
}

static void on_persisted(struct raft *r, const struct event *ev, struct effects *fx) {
    uint64_t written = ev->persisted.written;
    log_on_persisted(&r->log, ev);
    if (r->self_vote_written && written >= r->self_vote_written) election_on_persisted(r, written, fx);
    if (r->role == ROLE_LEADER) replication_advance_commit(r, fx);
}

static void step(void *state, const struct event *ev, struct effects *fx) {
    struct raft *r = state;
    advance_time(&r->now, ev);
    switch (ev->kind) {
    case EVENT_MESSAGE: on_message(r, ev->message.from, ev->message.incarnation, ev->message.bytes, fx); break;
    case EVENT_TIMER:
        if (ev->timer.id == TIMER_ELECTION) election_on_timer(r, fx);
        if (ev->timer.id == TIMER_HEARTBEAT && r->role == ROLE_LEADER) replication_on_timer(r, fx);
        break;
    case EVENT_PROPOSE: on_propose(r, ev->propose.token, ev->propose.command, fx); break;
    case EVENT_READ: reads_on_request(r, ev->read.token, fx); break;
    case EVENT_PERSISTED: on_persisted(r, ev, fx); break;
    case EVENT_SNAPSHOT_TAKEN:
        log_on_snapshot_taken(&r->log, ev);
        snapshot_maybe(r, fx);
        break;
    case EVENT_SNAPSHOT_INSTALLED: snapshot_on_installed(r, ev, fx); break;
    case EVENT_TRANSFER: transfer_on_request(r, ev->transfer.to, fx); break;
    }
    if (r->role == ROLE_LEADER && (r->latest.index || r->lead.change.token)) membership_advance(r, fx);
}

static void change(void *state, uint64_t now_ns, uint64_t token, const struct member_change *c, struct effects *fx) {
    struct raft *r = state;
    advance_time(&r->now, &(struct event){.now_ns = now_ns});
    leadership_take_change(&r->lead, &r->c, r->leader, token, c, fx);
    if (r->role == ROLE_LEADER) membership_advance(r, fx);
}

static const struct members *members(const void *state, uint64_t *index, bool *committed) {
    const struct raft *r = state;
    const struct raft_configuration *in_use = membership_in_use(r);
    *index = in_use->index;
    *committed = in_use->index <= r->log.commit;
    return &in_use->members;
}

static size_t state_size(const struct config *c) {
    return sizeof(struct raft) + log_start_memory(c);
}

static void start(void *state, const struct config *c, const struct durable *d, uint64_t now_ns, struct effects *fx) {
    static const struct raft_rules correct;
    struct raft *r = state;
    STATE_INIT(r, c, &correct, now_ns);
    log_start(&r->log, &r->lead, c, d, r + 1, fx);
    log_read_vote(d->meta, &r->term, &r->vote);
    membership_load_header(r, d->snapshot_header, fx);
    r->latest = r->as_applied;
    if (!PLANTED_BUG(r, forgets_configuration)) membership_search_log(r);
    sometimes_in_change(fx, r->latest.members.outgoing, "a node restarted in a joint configuration");
    r->leader = NODE_NONE;
    /* A lease granted before the crash may still be valid, so act as if the leader had just been heard. */
    r->contact_ns = PLANTED_BUG(r, disloyal_after_restart) ? 0 : now_ns;
    raft_set_role(r, ROLE_FOLLOWER, fx);
    election_reset_timer(r, fx);
}

static void probe(const void *state, struct probe *out) {
    const struct raft *r = state;
    *out = (struct probe){.role = r->role, .vote = r->vote, .leader = r->leader, .term = r->term};
    out->lease_end_ns = r->lead.lease_until_ns;
    log_probe(&r->log, out);
}

static uint64_t matched(const void *state, uint8_t node) {
    const struct raft *r = state;
    return r->role == ROLE_LEADER && node < r->c.nodes ? r->lead.members[node].match : 0;
}

static void visit(const void *state, const struct visitor *v) {
    const struct raft *r = state;
    v->word(v->ctx, "term", r->term);
    v->word(v->ctx, "vote", r->vote);
    v->word(v->ctx, "role", r->role);
    v->word(v->ctx, "leader", r->leader);
    log_visit_indices(&r->log, v);
    v->word(v->ctx, "round", r->lead.round);
    log_visit_entries(&r->log, v);
}

static const char *check(const void *state) {
    const struct raft *r = state;
    if (r->role == ROLE_LEADER && r->vote != r->c.self) return "a leader voted for itself";
    return log_check(&r->log);
}

/*| @term raft [targets/protocols]
 *| The bundled store on Raft, which is the default target.
 *|
 *| It follows Ongaro and Ousterhout, *In Search of an Understandable Consensus Algorithm* (USENIX ATC 2014, extended
 *| version), and Ongaro's thesis, *Consensus: Bridging Theory and Practice* (Stanford 2014). It has pre-vote, leader
 *| stickiness, check-quorum, pipelined batches, snapshots in chunks, leadership transfer, ReadIndex, leases, learners
 *| and joint consensus. It has no witnesses.
 *|
 *| The leader of a term proposes all commands. A command commits after one round trip, when a majority has synced it.
 *| The [read modes](kv.md#reads) are `log`, `index`, `lease` and `local`.
 *|
 *| Raft supports [membership changes](faults.md#membership-changes):
 *|
 *| - A new node is first a learner. It catches up in rounds, and gets its vote when a round takes less than an election
 *|   timeout. A round also ends after an election timeout without progress. After ten rounds, the leader gives up, and
 *|   the node stays a learner.
 *| - One voter is added or removed directly. Several change through a joint configuration, in which elections, commits
 *|   and reads need a majority of the old voters and one of the new. A new leader finishes a joint change by itself.
 *| - A leader that removes itself leads until that has committed, without counting itself. Then it answers its clients,
 *|   and transfers its leadership.
 *| - A removed node disturbs nobody. Its answers are ignored, and stickiness stops its elections. The leader sends it
 *|   the log for four more election timeouts, and again whenever it asks for votes, so that it learns of its removal.
 *|   Until it knows that its removal has committed, it may start elections, because no other node may be able to win.
 *| - A node with an empty disk is a new member, even in a slot that was used before. Its votes and answers never count
 *|   for the earlier node.
 *|
 *| A leader carries out one request at a time, and answers `busy` to others. If it steps down meanwhile, it answers
 *| that the outcome is unknown. A request names the result, so it is safe to repeat. */
const struct protocol raft_protocol = {
    .name = "raft",
    .doc = "Raft (Ongaro and Ousterhout 2014) with pre-vote, check-quorum, ReadIndex, leases, snapshots",
    .invariants = &raft_invariants,
    .mutants = raft_mutants,
    .reads_known = 1u << READ_LOG | 1u << READ_INDEX | 1u << READ_LEASE | 1u << READ_LOCAL,
    .end_turn = replication_end_turn,
    .members = members,
    .change = change,
    .describe = raft_message_describe,
    .message_names = raft_message_names,
    .lay_out = raft_message_lay_out,
    LOG_PROTOCOL_FUNCTIONS,
    .log_format = &(const struct log_format){.meta_bytes = {9}},
};
