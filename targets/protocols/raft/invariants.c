/* The invariants of Raft's elections, quorums and changes of members; log_invariants.c checks the logs. Names follow
 * Figure 3 of Ongaro and Ousterhout 2014 where it has one. Section numbers are those of Ongaro's thesis.
 *
 * The safety argument, where ATC'14 is the paper of Ongaro and Ousterhout:
 *
 * 1. Terms, votes and entries survive a crash (ATC'14 Figure 2).
 *    Checked by `terms rise`, `durable before voting`, `durable before acknowledged`, `recovery`.
 * 2. A node votes once a term, and a leader needs a quorum. So a term has one leader (ATC'14 5.2).
 *    Checked by `one vote a term`, `election quorum`, `election safety`.
 * 3. A leader only appends. So an index and a term identify a whole prefix (ATC'14 5.3).
 *    Checked by `leader append-only`, `log matching`.
 * 4. A leader commits only an entry of its own term that a quorum holds (ATC'14 5.4.2).
 *    Checked by `commit of the current term`, `matched means held`, `committed means recoverable`.
 * 5. A voter takes no more entries from earlier leaders (ATC'14 Figure 2).
 *    Checked by `earlier terms are refused`.
 * 6. A vote request names the candidate's last entry, which is on its disk (ATC'14 5.4.1).
 *    Checked by `the log ends as reported`, `the disk ends as reported`, `durable before voting`.
 * 7. A voter's log is not later than the candidate's (ATC'14 5.4.1).
 *    Checked by `election restriction`.
 * 8. The two quorums share a node. So each later leader has the entry, and nobody removes it (ATC'14 Figure 3).
 *    Checked by `leader completeness`, `committed entries stay`.
 * 9. Followers commit only what a leader has committed. So all apply the same entries (ATC'14 Figure 3).
 *    Checked by `only leaders commit first`, `state machine safety`.
 * 10. A node uses the latest configuration in its log, whose quorums meet those of the one before (thesis, chapter 4).
 *     Checked by `configuration follows the log`, `quorums overlap`.
 * 11. Two changes never compete, not even those of different leaders (thesis, chapter 4; raft-dev 2015).
 *     Checked by `one change at a time`, `commit before a change`. */
#include <stdlib.h>

#include "targets/protocols/log_invariants.h"
#include "targets/protocols/raft/raft.h"
#include "targets/protocols/replicated_log.h"

/* A configuration that some log has had. Its number is its position in the list; the founders have number 0. */
struct seen_configuration {
    struct members members;
    uint64_t index;
    uint32_t previous; /* the number of the one before it in that log */
};

struct raft_observed {
    struct logs_observed logs;
    uint64_t led_term[NODES_MAX]; /* the last term that each node led */
    uint32_t incarnation[NODES_MAX];
    struct map64 leader_of; /* term -> identity + 1: Election Safety */
    struct map64 vote_of;   /* (identity, term) -> candidate + 1 */
    struct map64 voters_of; /* (term, candidate, the voters' incarnation) -> mask of grants that left a node */
    struct seen_configuration *configurations;
    uint32_t configuration_count, configuration_capacity;
    struct map64 number_of; /* chain of an entry -> number of its configuration */
};

static struct raft_observed *observed(const struct observer *o) {
    return o->state;
}

static const struct chain *log_of(const struct observer *o, uint8_t node) {
    return &logs_of(o)->node[node].log;
}

/* Returns the latest configuration up to this index of the node's log. */
static const struct seen_configuration *configuration_at(const struct observer *o, uint8_t node, uint64_t index) {
    return &observed(o)->configurations[logs_link(o, log_of(o, node), index)->configuration];
}

static uint32_t add_configuration(struct raft_observed *r, struct seen_configuration seen) {
    ARRAY_ROOM(r->configurations, r->configuration_count, r->configuration_capacity);
    r->configurations[r->configuration_count] = seen;
    return r->configuration_count++;
}

/* Returns the number of the configuration in this entry, and adds it if it is new. */
static uint32_t number_configuration(struct observer *o, const struct entry *e, uint64_t chain, uint32_t previous) {
    bool fresh;
    uint64_t *number = map64_put(&observed(o)->number_of, chain, &fresh);
    if (fresh) {
        struct seen_configuration seen = {.index = e->index, .previous = previous};
        members_read(&(struct reader){.data = e->payload.data, .size = e->payload.size}, &seen.members);
        *number = add_configuration(observed(o), seen);
    }
    return (uint32_t)*number;
}

/* `latest` is the number of the latest configuration in the node's log. A node that joins does not know the founders,
 * so only the index is compared for them. */
static void check_configuration_in_use(struct observer *o, uint8_t node, uint32_t latest) {
    const struct seen_configuration *due = &observed(o)->configurations[latest];
    if (o->members_index == due->index && (latest == 0 || members_equal(o->members, &due->members))) return;
    char used[MEMBERS_TEXT_MAX], logged[MEMBERS_TEXT_MAX];
    invariant_broken(
        o, "configuration follows the log",
        "n%u uses the configuration of index %llu (%s), but the latest in its log is that of index %llu (%s)",
        node + 1u, U(o->members_index), members_text(o->members, used), U(due->index),
        members_text(&due->members, logged));
}

static bool votes_in(const struct observer *o, const struct members *m, uint8_t node) {
    return members_voting(m) >> node & 1 && members_include(m, node, o->incarnation[node]);
}

/* A node that does not know whether the loss of its vote has committed may still be needed as leader (4.2.2). */
static void check_winner_votes(struct observer *o, uint8_t node, uint32_t latest) {
    const struct seen_configuration *c = &observed(o)->configurations[latest];
    if (votes_in(o, &c->members, node)) return;
    if (c->index > o->node[node].commit && votes_in(o, &observed(o)->configurations[c->previous].members, node)) return;
    char text[MEMBERS_TEXT_MAX];
    invariant_broken(o, "only voters lead", "n%u won an election, but has no vote in its configuration (%s)", node + 1u,
                     members_text(&c->members, text));
}

/* A leader has appended `latest`. It has committed up to `commit`, which is an entry of its own term if `own_term`. */
static void check_new_configuration(struct observer *o, uint8_t node, uint32_t latest, uint64_t commit, bool own_term) {
    const struct seen_configuration *new = &observed(o)->configurations[latest];
    const struct seen_configuration *old = &observed(o)->configurations[new->previous];
    char old_text[MEMBERS_TEXT_MAX], new_text[MEMBERS_TEXT_MAX];
    if (old->index > commit)
        invariant_broken(o, "one change at a time",
                         "n%u appended a configuration at index %llu before it had committed the %sone at index %llu",
                         node + 1u, U(new->index), old->members.outgoing ? "joint " : "", U(old->index));
    if (!own_term)
        invariant_broken(o, "commit before a change",
                         "n%u appended a configuration at index %llu before it had committed an entry of its term",
                         node + 1u, U(new->index));
    if (!members_quorums_meet(&old->members, &new->members))
        invariant_broken(o, "quorums overlap", "n%u went from (%s) to (%s), and two of their quorums share no node",
                         node + 1u, members_text(&old->members, old_text), members_text(&new->members, new_text));
}

/* The present input has made a leader raise its term. A later leader, and the successor in a transfer, may be members
 * that this leader does not know yet (4.2.3). */
static void check_deposed_by_member(struct observer *o, const struct members *m, uint8_t node) {
    struct raft_message in;
    if (!raft_message_decode(o->input, &in) || members_include(m, o->input_from, o->input_incarnation)) return;
    if (in.kind == RAFT_APPEND_REQUEST || in.kind == RAFT_SNAPSHOT_REQUEST || in.transfer) return;
    invariant_broken(o, "removed nodes do not disturb",
                     "n%u stopped leading because of the term %llu of n%u, which is not a member", node + 1u,
                     U(in.term), o->input_from + 1u);
}

/* `due` is the configuration at the snapshot's index. */
static void check_snapshot_header(struct observer *o, const struct seen_configuration *due, uint8_t node,
                                  struct bytes header) {
    uint64_t index = read_u64(&(struct reader){.data = header.data, .size = header.size});
    if (index != due->index)
        invariant_broken(o, "snapshots hold their configuration",
                         "n%u saved the configuration of index %llu in a snapshot, instead of that of index %llu",
                         node + 1u, U(index), U(due->index));
}

static void *create(void) {
    struct raft_observed *r = xcalloc(1, sizeof *r);
    r->logs.number_configuration = number_configuration;
    return r;
}

static void destroy(void *state) {
    struct raft_observed *r = state;
    logs_observed_free(&r->logs);
    map64_free(&r->leader_of);
    map64_free(&r->vote_of);
    map64_free(&r->voters_of);
    map64_free(&r->number_of);
    free(r->configurations);
    free(r);
}

static void enlist(struct observer *o, uint8_t node) {
    struct raft_observed *r = observed(o);
    if (o->incarnation[node] <= r->incarnation[node])
        invariant_broken(o, "an id begins once",
                         "n%u starts with an empty disk as incarnation %u, after incarnation %u", node + 1u,
                         o->incarnation[node], r->incarnation[node]);
    logs_wipe(o, node);
    r->led_term[node] = 0;
    r->incarnation[node] = o->incarnation[node];
}

static void reset(struct observer *o) {
    struct raft_observed *r = observed(o);
    logs_observe_reset(o);
    memset(r->led_term, 0, sizeof r->led_term);
    memset(r->incarnation, 0, sizeof r->incarnation);
    r->configuration_count = 0;
    add_configuration(r, (struct seen_configuration){.members = {.voters = o->founders}});
    map64_clear(&r->number_of);
    map64_clear(&r->leader_of);
    map64_clear(&r->vote_of);
    map64_clear(&r->voters_of);
}

static uint64_t key_of(uint64_t a, uint64_t b) {
    return hash_u64(a) + b;
}

static uint64_t identity(uint32_t place, uint32_t incarnation) {
    return (uint64_t)incarnation << 8 | place;
}

static void note_vote(struct observer *o, uint8_t voter, uint64_t term, uint8_t candidate) {
    bool fresh;
    uint64_t key = key_of(term, identity(candidate, o->incarnation[voter]));
    *map64_put(&observed(o)->voters_of, key, &fresh) |= UINT64_C(1) << voter;
}

/* A node's own vote counts from when it is durable. */
static void durable(struct observer *o, uint8_t node, uint64_t written) {
    for (const struct disk_write *w; (w = logs_next_durable(o, node, written));)
        if (w->kind == EFFECT_META && w->meta.vote == node) note_vote(o, node, w->meta.term, node);
}

static void crash(struct observer *o, uint8_t node) {
    logs_observe_crash(o, node);
    observed(o)->led_term[node] = 0;
}

static void boot(struct observer *o, uint8_t node, const struct durable *d) {
    struct seen_meta meta = {};
    log_read_vote(d->meta, &meta.term, &meta.vote);
    logs_observe_boot(o, node, d, meta);
}

/* A leader that asks for votes has stepped down. Refusing it because of stickiness only prolongs the outage. */
static void on_refusal(struct observer *o, uint8_t node, uint8_t candidate) {
    const struct chain *log = log_of(o, node);
    struct raft_message asked;
    if (o->input_incarnation != o->incarnation[candidate]) return; /* it may be a predecessor of the leader */
    if (o->node[node].leader != candidate || !raft_message_decode(o->input, &asked) || asked.kind != RAFT_VOTE_REQUEST)
        return;
    if (asked.pre_vote && asked.term > o->node[node].term && asked.index >= log->last &&
        asked.log_term >= logs_link(o, log, log->last)->term)
        invariant_broken(o, "leaders may return",
                         "n%u refused the pre-vote of its own leader n%u, whose log is up to date", node + 1u,
                         candidate + 1u);
}

static void on_vote(struct observer *o, uint8_t node, uint64_t term, uint8_t candidate) {
    logs_check_promise(o, node, "durable before voting", (struct log_promise){term, .votes = true, .vote = candidate});
    if (candidate == node) return; /* see `durable` */
    bool fresh;
    uint64_t voter = identity(node, observed(o)->incarnation[node]);
    uint64_t *vote = map64_put(&observed(o)->vote_of, key_of(term, voter), &fresh);
    if (!fresh && *vote != candidate + 1u)
        invariant_broken(o, "one vote a term", "n%u voted for n%llu and for n%u in term %llu", node + 1u, U(*vote),
                         candidate + 1u, U(term));
    *vote = candidate + 1u;
    note_vote(o, node, term, candidate);
}

/* A message must be covered by the sender's disk: "persist before you answer". A pre-vote promises nothing, so
 * it may name entries that are not durable. So may a refused append: its index only tells the leader where to retry. */
static void on_send(struct observer *o, uint8_t node, const struct effect *e) {
    struct raft_message m;
    if (!raft_message_decode(e->bytes, &m)) return;
    if (m.pre_vote) {
        if (m.kind == RAFT_VOTE_REPLY && !m.success) on_refusal(o, node, e->to);
    } else if (m.kind == RAFT_VOTE_REQUEST) {
        on_vote(o, node, m.term, node);
        logs_check_end(o, node, m.term, (struct log_end){m.log_term, m.index});
        logs_check_promise(o, node, "durable before voting",
                           (struct log_promise){m.term, .index = m.index, .index_term = m.log_term});
        logs_check_durable_end(o, node, (struct disk_state){m.term, .end = {m.log_term, m.index}});
    } else if (m.kind == RAFT_VOTE_REPLY) {
        if (m.success) on_vote(o, node, m.term, e->to);
        logs_check_promise(o, node, "durable before voting", (struct log_promise){.term = m.term});
    } else {
        logs_check_acknowledgement(o, node, m.term, m.success ? m.index : 0);
    }
}

static const char *quorum_note(const struct members *m) {
    return m->outgoing ? ", which is not a quorum of its joint configuration" : "";
}

static void check_votes(struct observer *o, uint8_t node, uint64_t term) {
    const struct chain *log = log_of(o, node);
    const struct members *m = &configuration_at(o, node, log->last)->members;
    uint32_t votes = 0;
    EACH_PLACE(place, members_voting(m)) {
        const uint64_t *voters =
            map64_get(&observed(o)->voters_of, key_of(term, identity(node, m->id[place].incarnation)));
        if (voters) votes |= (uint32_t)*voters & 1u << place;
    }
    if (!members_is_quorum(m, votes))
        invariant_broken(o, "election quorum", "n%u leads term %llu with only %u of %u votes%s", node + 1u, U(term),
                         mask_count(votes), mask_count(members_voting(m)), quorum_note(m));
    check_winner_votes(o, node, logs_link(o, log, log->last)->configuration);
}

static void on_leader(struct observer *o, uint8_t node, uint64_t term) {
    bool fresh;
    uint64_t self = identity(node, observed(o)->incarnation[node]);
    uint64_t *leader = map64_put(&observed(o)->leader_of, term, &fresh);
    if (!fresh && *leader != self + 1)
        invariant_broken(o, "election safety", "term %llu has two leaders: n%u and n%u", U(term), (uint8_t)*leader,
                         node + 1u);
    *leader = self + 1;
    observed(o)->led_term[node] = term;
    check_votes(o, node, term);
    logs_check_leader(o, node, term);
}

static void on_meta(struct observer *o, uint8_t node, const struct effect *e) {
    if (o->node[node].role == ROLE_LEADER && e->term > logs_of(o)->node[node].meta.term)
        check_deposed_by_member(o, &configuration_at(o, node, log_of(o, node)->last)->members, node);
    struct raft_message in;
    if (e->to == o->input_from && raft_message_decode(o->input, &in) && in.kind == RAFT_VOTE_REQUEST)
        logs_check_candidate(o, node, (struct log_end){in.log_term, in.index});
    logs_observe_meta(o, node, e, (struct seen_meta){.term = e->term, .vote = e->to});
}

static void effect(struct observer *o, uint8_t node, const struct effect *e) {
    struct raft_message in;
    if (logs_doubt_sender(o, node, e) && raft_message_decode(o->input, &in)) logs_check_sender(o, node, in.term);
    if (e->kind == EFFECT_TRUNCATE && o->node[node].role == ROLE_LEADER)
        invariant_broken(o, "leader append-only", "n%u removed entries from index %llu on while leading term %llu",
                         node + 1u, U(e->index), U(o->node[node].term));
    switch ((enum effect_kind)e->kind) {
    case EFFECT_META: on_meta(o, node, e); break;
    case EFFECT_SEND: on_send(o, node, e); break;
    case EFFECT_SNAPSHOT_TAKE: check_snapshot_header(o, configuration_at(o, node, e->index), node, e->bytes); break;
    case EFFECT_ROLE:
        if (e->role == ROLE_LEADER) on_leader(o, node, e->term);
        break;
    default: logs_observe_effect(o, node, e); break;
    }
}

/* The leader has counted the configuration from before this step; it may have appended another since. */
static void check_holders(struct observer *o, uint8_t node, uint64_t index) {
    const struct members *m = &configuration_at(o, node, o->node[node].last)->members;
    uint32_t holders = logs_holders(o, node, index, true) & members_voting(m);
    EACH_PLACE(place, members_voting(m))
        if (observed(o)->incarnation[place] != m->id[place].incarnation) holders &= ~(1u << place);
    if (!members_is_quorum(m, holders))
        invariant_broken(o, "committed means recoverable",
                         "index %llu was committed by n%u when only %u of %u disks held it%s", U(index), node + 1u,
                         mask_count(holders), mask_count(members_voting(m)), quorum_note(m));
}

static void step(struct observer *o, uint8_t node, const struct probe *p) {
    const struct chain *log = log_of(o, node);
    /* A leader that has removed itself commits and steps down at once. */
    bool leads = observed(o)->led_term[node] == p->term;
    if (logs_observe_step(o, node, p, leads)) {
        check_holders(o, node, p->commit_index);
        if (logs_link(o, log, p->commit_index)->term != p->term)
            invariant_broken(o, "commit of the current term",
                             "n%u, leader of term %llu, committed an entry of term %llu by counting replicas",
                             node + 1u, U(p->term), U(logs_link(o, log, p->commit_index)->term));
    }
    uint32_t latest = logs_link(o, log, log->last)->configuration;
    if (latest == 0 && o->members_index == 0) return;
    if (p->role == ROLE_LEADER && observed(o)->configurations[latest].index > o->node[node].last)
        check_new_configuration(o, node, latest, p->commit_index, logs_link(o, log, p->commit_index)->term == p->term);
    check_configuration_in_use(o, node, latest);
}

static struct meaning meaning(struct bytes message) {
    struct raft_message m;
    if (!raft_message_parse(message, &m)) return (struct meaning){MEANS_NOTHING};
    switch (m.kind) {
    case RAFT_APPEND_REQUEST: return (struct meaning){MEANS_QUESTION, m.term};
    case RAFT_APPEND_REPLY:
        return (struct meaning){raft_reply_accepts_term(&m) ? MEANS_CONFIRMATION : MEANS_NOTHING, m.term};
    case RAFT_TIMEOUT_NOW: return (struct meaning){MEANS_HANDOVER, m.term};
    default: return (struct meaning){MEANS_NOTHING};
    }
}

/* In one term, a node votes for one candidate, and a leader has one entry at each index. A node that has done
 * either never returns to an earlier term. */
static struct statement statement(struct bytes message, uint8_t to) {
    struct raft_message m;
    struct entry first;
    if (!raft_message_parse(message, &m)) return (struct statement){};
    uint64_t subject = hash_mix(hash_u64(m.term), m.kind);
    if (m.kind == RAFT_VOTE_REPLY && m.success && !m.pre_vote) return (struct statement){subject, to, m.term};
    if (m.kind != RAFT_APPEND_REQUEST || !m.data.size ||
        !batch_next(&(struct reader){.data = m.data.data, .size = m.data.size}, &first))
        return (struct statement){};
    return (struct statement){hash_mix(subject, m.index), hash_bytes(first.payload, first.term), m.term};
}

/*| @term raft-invariants [targets/invariants]
 *| The rules that the simulator checks in each run of Raft.
 *|
 *| Beside those of the paper's Figure 3 (election safety, leader append-only, log matching, leader completeness and
 *| state machine safety), the simulator checks these:
 *|
 *| - `election quorum`, `one vote a term`: a leader has the votes of a quorum, its own when it is durable. A node votes
 *|   once in each term.
 *| - `durable before voting`, `durable before acknowledged`: a vote, a term, an entry or a snapshot is on a node's disk
 *|   before a message reports it.
 *| - `the log ends as reported`, `the disk ends as reported`: a vote request names the last entry in its sender's
 *|   memory, and on its disk. The same holds for `DoViewChange` in VR, `ackepoch` in Zab and a vote request in a chain.
 *| - `leaders may return`: a follower grants a pre-vote to its former leader if that one's log is up to date; this
 *|   protects availability.
 *| - `committed entries stay`: no node removes an entry that was committed in its current term or an earlier one.
 *| - `commit within the log`, `applied within committed`: no node commits beyond its log, or applies beyond its commit
 *|   index.
 *| - `commit of the current term`, `only leaders commit first`: a leader counts replicas only for entries of its term;
 *|   a follower commits only what a leader has.
 *| - `committed means recoverable`, `matched means held`: a committed entry is on the disks of a quorum, and a matched
 *|   one on that member's disk.
 *| - `commit index rises`, `terms rise`: the first never falls while a process lives, and the second not even after a
 *|   restart.
 *| - `snapshots are committed`, `snapshots hold their state`, `snapshots hold their configuration`: a snapshot ends at
 *|   a committed entry, and has the state and the members as of that entry.
 *| - `equal states`: nodes that have applied the same entries have the same state hash.
 *| - `answered means committed`, `reads are current`: no answer depends on an uncommitted entry. A read, unless
 *|   `local`, sees all that was committed before it.
 *| - `sessions are given once`, `an id begins once`: no two clients get the same session, and a node with an empty disk
 *|   has a new incarnation.
 *| - `recovery`: after a restart, a node has the term, vote and entries that were durable, and later writes only in
 *|   their order.
 *| - `configuration follows the log`: a node uses the latest configuration in its log or snapshot, also after a restart
 *|   or a truncation.
 *| - `one change at a time`, `commit before a change`: a leader appends a configuration only when the one before has
 *|   committed, and an entry of its term (Ongaro, raft-dev, 2015).
 *| - `quorums overlap`: each quorum of a configuration shares a member with each quorum of the next.
 *| - `only voters lead`, `removed nodes do not disturb`: a winner is a voter as far as it knows. A leader steps down
 *|   for a non-member only in a transfer.
 *| - `effects match the log`, `assertion`: a replica's log agrees with the effects that it reported, and it finds no
 *|   error in its own state. */
const struct invariants raft_invariants = {
    LOG_INVARIANTS,
    .meaning = meaning,
    .statement = statement,
    .create = create,
    .destroy = destroy,
    .reset = reset,
    .enlist = enlist,
    .crash = crash,
    .durable = durable,
    .matched = logs_observe_matched,
    .chunks = 1u << RAFT_SNAPSHOT_REQUEST,
    .chunk_answers = 1u << RAFT_SNAPSHOT_REPLY,
    .ignored.messages = 1u << RAFT_APPEND_REQUEST, /* "election quorum" shows that a leader's term is durable */
};
