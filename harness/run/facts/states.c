/* Collects facts: what third-party nodes reported about their replicated log. Also says how they are stored. */
#include "harness/run/facts/collect.h"
#include "harness/run/facts/store.h"
#include "harness/run/recovery/recovery.h"

void collect_states(const struct runner *r, struct facts *f) {
    f->states.reported = r->world->activity.states;
    f->states.rules = r->options->invariants ? r->target->promises.log_rules : 0;
    if (f->states.rules >> RULE_QUORUM_READ & 1) f->states.election_timeout_ns = declared_election_timeout_ns(r);
}

static const struct field state_fields[] = {
    {FIELD(node_state, from_ns, AS_INTEGER)},
    {FIELD(node_state, to_ns, AS_INTEGER)},
    {FIELD(node_state, log, AS_INTEGER)},
    {FIELD(node_state, epoch, AS_INTEGER)},
    {FIELD(node_state, term, AS_INTEGER)},
    {FIELD(node_state, last, AS_INTEGER)},
    {FIELD(node_state, last_term, AS_INTEGER)},
    {FIELD(node_state, commit, AS_INTEGER)},
    {FIELD(node_state, commit_term, AS_INTEGER)},
    {FIELD(node_state, applied, AS_INTEGER)},
    {FIELD(node_state, applied_term, AS_INTEGER)},
    {FIELD(node_state, hash, AS_INTEGER)},
    {FIELD(node_state, durable_term, AS_INTEGER)},
    {FIELD(node_state, durable_last, AS_INTEGER)},
    {FIELD(node_state, given, AS_INTEGER)},
    {FIELD(node_state, life, AS_INTEGER)},
    {FIELD(node_state, peers_first, AS_INTEGER)},
    {FIELD(node_state, peers_count, AS_INTEGER)},
    {FIELD(node_state, node, AS_NODE), .below = NODES_MAX},
    {FIELD(node_state, role, AS_INTEGER), .below = ROLES},
    {FIELD(node_state, vote, AS_NODE)},
    {FIELD(node_state, durable_vote, AS_NODE)},
    {FIELD(node_state, voters, AS_INTEGER)},
    {FIELD(node_state, is_logged, AS_FLAG)},
    {FIELD(node_state, is_repeated, AS_FLAG)},
    {FIELD(node_state, members.index, AS_INTEGER)},
    {FIELD(node_state, members.voters, AS_INTEGER)},
    {FIELD(node_state, members.old_voters, AS_INTEGER)},
    {FIELD(node_state, members.learners, AS_INTEGER)},
    {},
};
static const struct field peer_fields[] = {
    {FIELD(peer_progress, match, AS_INTEGER)},
    {FIELD(peer_progress, next, AS_INTEGER)},
    {FIELD(peer_progress, node, AS_NODE), .below = NODES_MAX},
    {FIELD(peer_progress, has_match, AS_FLAG)},
    {FIELD(peer_progress, has_next, AS_FLAG)},
    {},
};
static const struct field reported_fields[] = {
    {FIELD_LIST(node_states, list, count, AS_OBJECT), state_fields, .packed = true},
    {FIELD_LIST(node_states, peers, peers_count, AS_OBJECT), peer_fields, .packed = true},
    {FIELD(node_states, dropped, AS_INTEGER)},
    {FIELD(node_states, cut_lines, AS_INTEGER)},
    {FIELD(node_states, unread_lines, AS_INTEGER)},
    {FIELD(node_states, first_unread, AS_TEXT)},
    {FIELD(node_states, ignored, AS_TEXT)},
    {},
};
const struct field state_facts_fields[] = {
    {FIELD(state_facts, reported, AS_OBJECT), reported_fields},
    {FIELD(state_facts, rules, AS_INTEGER)},
    {FIELD(state_facts, election_timeout_ns, AS_INTEGER)},
    {},
};
