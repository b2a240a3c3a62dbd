/* The rules that compare a node with the members that it has reported: who elects it, and who commits its entries.
 *
 * Both look at a node between two reports of one series that have the same members. The index of the members never
 * comes back while a node leads, or once it is committed. So the node had those members all the time in between. */
#include "harness/run/judge/log_rules/internal.h"

#include <sys/param.h>

struct reign { /* of a leader, in one term and with one set of members */
    const struct node_state *first, *latest;
    uint64_t match[NODES_MAX]; /* the highest so far */
    uint32_t matched;          /* the nodes that have one */
};

struct member_memory {
    struct reign reign;
    const struct node_state *as_non_voter; /* the first report that knew the present members to be committed */
};

static bool is_voter(const struct node_state *x) {
    return (x->members.voters | x->members.old_voters) >> x->node & 1;
}

/* A voter may have to lead until its removal is committed (Ongaro's dissertation, section 4.2.2), and some libraries
 * let it finish its term even then. So only an election after that counts. */
static void test_election(struct rule_search *s, struct member_memory *m, const struct node_state *x) {
    if (m->as_non_voter && !have_same_members(m->as_non_voter, x)) m->as_non_voter = nullptr;
    if (!m->as_non_voter && !is_voter(x) && x->members.index <= highest_committed(x)) m->as_non_voter = x;
    if (!is_leading(x)) return;

    const struct node_state *before = m->as_non_voter ? m->as_non_voter : x;
    test_rule(s, RULE_VOTER_ELECTED, x->term <= before->term, before, x,
              "%s was elected in term %lu, although it knew that it is no voter", node_name(x->node).text, x->term);
}

/* Returns the nodes that may have the entry. A leader counts itself, and may forget what a damaged disk once had. */
static uint32_t possible_holders(const struct rule_search *s, const struct reign *r, uint64_t index) {
    uint32_t holders = ~r->matched | 1u << r->latest->node;
    EACH_PLACE(node, r->matched)
        holders |= (uint32_t)(r->match[node] >= index || r->latest->to_ns >= s->loses_data_ns[node]) << node;
    return holders;
}

static bool has_majority(uint32_t holders, uint32_t voters) {
    return !voters || 2 * mask_count(holders & voters) > mask_count(voters);
}

/* An answer may have read `match` before `commit`, so its `match` is compared with the answer before it. That takes a
 * match index that never falls. */
static void test_commit(struct rule_search *s, struct reign *r, const struct node_state *x) {
    if (!r->first || r->first->term != x->term || !have_same_members(r->first, x)) *r = (struct reign){x, x};
    const struct node_state *committer = x->is_logged || x->is_repeated ? x : r->latest;
    const struct peer_progress *peers = s->facts->states.reported.peers;
    r->latest = x;
    for (size_t i = x->peers_first; i < (size_t)x->peers_first + x->peers_count; i++) {
        r->match[peers[i].node] = MAX(r->match[peers[i].node], peers[i].match);
        r->matched |= (uint32_t)peers[i].has_match << peers[i].node;
    }
    if (committer->commit <= r->first->commit) return; /* it was committed by other voters, or by an earlier leader */
    if (!x->is_logged && !rule_is_named(s, RULE_MONOTONIC_MATCH, x->node)) return;

    uint32_t holders = possible_holders(s, r, committer->commit);
    uint32_t voters = has_majority(holders, x->members.voters) ? x->members.old_voters : x->members.voters;
    bool holds = has_majority(holders, voters);
    test_rule(s, RULE_QUORUM_COMMIT, holds, committer == x ? r->first : committer, x,
              "%s, the leader of term %lu, committed %lu without a majority of the voters %s", node_name(x->node).text,
              x->term, committer->commit, holds ? "" : node_names_of(voters).text);
}

void check_member_rules(struct rule_search *s) {
    struct member_memory *memories = xcalloc(s->series_count + 1, sizeof *memories);
    for (size_t i = 0; i < s->count; i++) {
        const struct node_state *x = &s->states[i];
        const struct state_context *context = &s->contexts[i];
        if (!context->has_steady_members || !context->is_steady || !state_has(x, STATE_BIT(TERM))) continue;

        struct member_memory *m = &memories[context->series];
        test_election(s, m, x);
        if (context->is_role_certain && is_leading(x) && state_has(x, STATE_BIT(COMMIT) | STATE_BIT(MATCH)))
            test_commit(s, &m->reign, x);
    }
    free(memories);
}
