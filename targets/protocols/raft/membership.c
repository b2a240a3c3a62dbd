/* Membership changes (thesis, chapter 4). A membership change is a series of *configurations*. Each is a log entry. A
 * node uses the latest one in its log or snapshot, committed or not. A leader appends one only when the one before has
 * committed, and so has an entry of the leader's own term. leadership.c decides which configuration is next. */
#include "targets/protocols/raft/raft_internal.h"

const struct raft_configuration *membership_in_use(const struct raft *r) {
    return PLANTED_BUG(r, configures_on_apply) ? &r->as_applied : &r->latest;
}

struct members membership_counted(const struct raft *r) {
    struct members m = membership_in_use(r)->members;
    if (PLANTED_BUG(r, joint_is_union)) m.voters |= m.outgoing, m.outgoing = 0;
    if (PLANTED_BUG(r, ignores_incarnations)) memset(m.id, 0, sizeof m.id);
    return m;
}

bool membership_includes(const struct raft *r, uint8_t place, uint32_t incarnation) {
    struct members counted = membership_counted(r);
    return members_include(&counted, place, incarnation);
}

static bool is_among(const struct raft *r, const struct members *m, uint32_t places) {
    return places >> r->c.self & 1 && m->id[r->c.self].incarnation == r->c.incarnation;
}

/* A replica that does not know whether the loss of its vote has committed may have the only log that can win (thesis
 * 4.2.2). */
bool membership_may_campaign(const struct raft *r) {
    const struct members *m = &membership_in_use(r)->members;
    bool voted_before = is_among(r, &r->previous, members_voting(&r->previous));
    if (is_among(r, m, members_voting(m) | (PLANTED_BUG(r, learners_campaign) ? m->learners : 0))) return true;
    return voted_before && r->latest.index > r->log.commit && !PLANTED_BUG(r, only_voters_campaign);
}

static void configure_leader(struct raft *r) {
    if (r->role != ROLE_LEADER) return;
    struct members counted = membership_counted(r);
    replication_add_peers(r, leadership_configure(&r->lead, &r->c, &counted, r->now));
}

/* message.c has checked the entry. */
static struct raft_configuration configuration_at(const struct raft *r, uint64_t index) {
    struct bytes payload = log_payload(&r->log, index);
    struct raft_configuration found = {.index = index};
    bool valid = members_read(&(struct reader){.data = payload.data, .size = payload.size}, &found.members);
    assert(valid);
    return found;
}

void membership_on_append(struct raft *r, uint64_t index) {
    r->previous = r->latest.members;
    r->latest = configuration_at(r, index);
    configure_leader(r);
}

void membership_on_apply(struct raft *r, uint64_t index, struct effects *fx) {
    r->as_applied = configuration_at(r, index);
    sometimes_in_change(fx, r->role == ROLE_LEADER, "a leader committed a configuration");
    if (r->latest.index < index) r->latest = r->as_applied; /* only after a planted bug has lost it */
    if (PLANTED_BUG(r, configures_on_apply)) configure_leader(r);
}

void membership_search_log(struct raft *r) {
    r->latest = r->as_applied;
    r->previous = (struct members){};
    for (uint64_t i = r->log.applied + 1; i <= r->log.last; i++)
        if (log_item(&r->log, i)->kind == ENTRY_CONFIGURATION) membership_on_append(r, i);
}

/* The header is the index of the configuration's entry, and the configuration. For the founders it is empty. */
struct bytes membership_header(const struct raft *r, struct effects *fx) {
    const struct raft_configuration *saved =
        PLANTED_BUG(r, snapshots_latest_configuration) ? &r->latest : &r->as_applied;
    sometimes_in_change(fx, r->latest.index > r->log.applied,
                        "a snapshot was taken while a configuration was uncommitted");
    if (saved->index == 0) return bytes_of(nullptr, 0);
    struct writer w = effects_scratch(fx);
    write_u64(&w, saved->index);
    members_write(&w, &saved->members);
    return effects_keep(&w, fx);
}

void membership_load_header(struct raft *r, struct bytes header, struct effects *fx) {
    r->as_applied = (struct raft_configuration){.members = config_founders(&r->c)};
    if (header.size == 0) return;
    struct reader reader = {.data = header.data, .size = header.size};
    r->as_applied.index = read_u64(&reader);
    if (!members_read(&reader, &r->as_applied.members))
        effect_add(fx, EFFECT_FATAL)->reason = "the configuration in a snapshot is malformed";
}

void membership_invite(struct raft *r, uint8_t place, uint32_t incarnation) {
    if (leadership_invite(&r->lead, &r->c, place, incarnation, r->now)) replication_add_peers(r, 1u << place);
}

/* Those whom the latest configuration removed may not know it yet. */
void membership_begin_leading(struct raft *r) {
    r->retiring = false;
    configure_leader(r);
    EACH_PLACE(place, members_all(&r->previous))
        membership_invite(r, (uint8_t)place, r->previous.id[place].incarnation);
}

static void append_configuration(struct raft *r, const struct members *next, struct effects *fx) {
    assert(r->role == ROLE_LEADER && !r->retiring);
    uint8_t payload[MEMBERS_BYTES_MAX];
    struct writer w = {.data = payload, .capacity = sizeof payload};
    members_write(&w, next);
    if (!raft_append(r, r->term, ENTRY_CONFIGURATION, 0, bytes_of(payload, w.size), fx)) return;
    sometimes_in_change(fx, next->outgoing, "a leader entered a joint configuration");
    sometimes_in_change(fx, r->previous.outgoing, "a leader left a joint configuration");
    sometimes_in_change(fx, !next->outgoing && next->voters != r->previous.voters,
                        "a leader added or removed one voter");
    sometimes_in_change(fx, !(members_voting(next) >> r->c.self & 1), "a leader removed itself from the voters");
    replication_send_all(r, false, fx);
}

/* The leader hands over, so that the others need not wait for an election timeout (thesis 4.2.2). If its successor does
 * not catch up in time, it steps down all the same. */
static void retire(struct raft *r, struct effects *fx) {
    if (!r->retiring) {
        r->retiring = true;
        leadership_transfer(&r->lead, &r->c, NODE_NONE, r->now);
    }
    transfer_progress(r, fx);
    if (r->lead.transfer_to == NODE_NONE || r->lead.transfer_sent) raft_become_follower(r, r->term, NODE_NONE, fx);
}

/* The latest configuration must have committed (thesis 4.1), and so must this leader's first entry (Ongaro, raft-dev,
 * 2015).
 *
 * The quorums of two successive configurations overlap, but those of two competing ones need not. For example, the
 * voters are n1 to n4. One leader appends a configuration that adds n5, and the next leader, which lacks it, adds n6.
 * Then {n1, n2, n5} and {n3, n4, n6} are both quorums. If the second leader first commits an entry among n1 to n4, a
 * log with the first configuration can no longer win. */
static bool may_reconfigure(const struct raft *r) {
    if (PLANTED_BUG(r, leaves_joint_early) && r->latest.members.outgoing && r->latest.index < r->term_start_index)
        return true;
    return (r->latest.index <= r->log.commit || PLANTED_BUG(r, changes_without_majority)) &&
           (r->term_start_index <= r->log.commit || PLANTED_BUG(r, changes_before_own_commit));
}

void membership_advance(struct raft *r, struct effects *fx) {
    const struct members *m = &r->latest.members;
    struct members next;
    if (!may_reconfigure(r)) return;
    if (!r->retiring && leadership_next_configuration(&r->lead, &r->c, m, r->log.last, r->now, &next, fx))
        append_configuration(r, &next, fx);
    else if (!is_among(r, m, members_voting(m)))
        retire(r, fx);
}
