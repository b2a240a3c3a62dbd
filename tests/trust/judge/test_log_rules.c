/* The rules of a replicated log never blame a correct Raft, find the bugs that are planted in it, and agree with their
 * definitions.
 *
 * The Raft is a small model, whose messages are snapshots of their senders and may arrive at any later time. Its nodes
 * sync late, crash, and either log their states or answer an observer. The model runs on between any two fields of an
 * answer. The reference compares all pairs of reports, as the descriptions in base/cluster/node_state.c say. */
/* Tier: ci */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <sys/param.h>

#include <cmocka.h>

#include "harness/run/judge/log_rules/log_rules.h"
#include "tests/support.h"
#include "tests/trust/judge/judgement.h"

enum { NODES = 3, ENTRIES_MAX = 48, MESSAGES_MAX = 12, REPORTS_MAX = 300 };
enum bug {
    NO_BUG,
    FORGETS_TERM,
    VOTES_TWICE,
    VOTES_FOR_ANY_LOG,
    COMMITS_OLD_TERMS,
    LOWERS_COMMIT,
    LOWERS_MATCH,
    CUTS_LOG,
    BUGS,
    COMMITS_ALONE /* the reference has no members, so only this and the correct Raft report theirs */
};
constexpr uint32_t MEMBER_RULES =
    1u << RULE_QUORUM_COMMIT | 1u << RULE_VOTER_ELECTED | 1u << RULE_EQUAL_MEMBERS | 1u << RULE_QUORUM_READ;

struct stable {
    uint64_t term, last;
    uint8_t vote;
    uint64_t terms[ENTRIES_MAX + 1];
};
struct model_node {
    struct stable now, disk;
    uint64_t commit, applied, match[NODES], next[NODES];
    uint32_t life;
    uint8_t role;
};
struct message {
    enum { ASKS_VOTE, VOTES, APPENDS, ACKNOWLEDGES } kind;
    uint8_t from, to;
    struct stable sender; /* of an acknowledgement, `last` is the index up to which the logs match */
    uint64_t commit;
};
/* An index is read together with the term and hash of its entry, and so are the fields of `durable`. */
enum reading { ROLE, TERM, VOTE, LAST, COMMIT, APPLIED, MATCH, NEXT, DURABLE, READINGS };
struct model {
    struct prng r;
    enum bug bug;
    bool logs;
    enum reading order[READINGS];
    struct model_node nodes[NODES];
    struct message messages[MESSAGES_MAX];
    size_t messages_count;
    struct node_state states[REPORTS_MAX];
    struct peer_progress peers[REPORTS_MAX * NODES];
    struct node_states reported;
};

static uint64_t hash_of_log(const struct stable *s, uint64_t index) {
    return hash_bytes(bytes_of(s->terms, (index + 1) * sizeof *s->terms), 0);
}

/* A node syncs before it sends. */
static void send_message(struct model *m, struct message message, uint64_t last) {
    struct model_node *n = &m->nodes[message.from];
    message.sender = n->disk = n->now;
    message.sender.last = last;
    message.commit = n->commit;
    m->messages[m->messages_count < MESSAGES_MAX ? m->messages_count++ : prng_below(&m->r, MESSAGES_MAX)] = message;
}

static void on_append(struct model *m, struct model_node *n, const struct message *x) {
    uint64_t same = 0;
    while (same < MIN(n->now.last, x->sender.last) && n->now.terms[same + 1] == x->sender.terms[same + 1]) same++;
    if (same < x->sender.last || m->bug == CUTS_LOG) {
        memcpy(n->now.terms, x->sender.terms, sizeof n->now.terms);
        n->now.last = x->sender.last;
    }
    uint64_t commit = MIN(x->commit, x->sender.last);
    n->commit = m->bug == LOWERS_COMMIT ? commit : MAX(n->commit, commit);
    n->applied = MIN(n->applied, n->commit);
    n->role = ROLE_FOLLOWER;
    send_message(m, (struct message){ACKNOWLEDGES, x->to, x->from}, x->sender.last);
}

static void on_acknowledgement(const struct model *m, struct model_node *n, const struct message *x) {
    uint64_t index = x->sender.last;
    n->match[x->from] = m->bug == LOWERS_MATCH ? index : MAX(n->match[x->from], index);
    n->next[x->from] = (m->bug == LOWERS_MATCH ? index / 2 : n->match[x->from]) + 1;
    if (n->now.terms[index] == n->now.term || m->bug == COMMITS_OLD_TERMS) n->commit = MAX(n->commit, index);
}

static void on_vote_request(struct model *m, struct model_node *n, const struct message *x) {
    uint64_t theirs = x->sender.terms[x->sender.last], ours = n->now.terms[n->now.last];
    bool is_current = theirs > ours || (theirs == ours && x->sender.last >= n->now.last);
    if (!is_current && m->bug != VOTES_FOR_ANY_LOG) return;
    if (n->now.vote != NODE_NONE && n->now.vote != x->from && m->bug != VOTES_TWICE) return;
    n->now.vote = x->from;
    send_message(m, (struct message){VOTES, x->to, x->from}, n->now.last);
}

static void deliver(struct model *m, struct message x) {
    struct model_node *n = &m->nodes[x.to];
    if (x.sender.term > n->now.term) {
        n->now.term = x.sender.term;
        n->now.vote = NODE_NONE;
        n->role = ROLE_FOLLOWER;
    }
    if (x.sender.term < n->now.term) return;
    if (x.kind == ASKS_VOTE) on_vote_request(m, n, &x);
    if (x.kind == APPENDS) on_append(m, n, &x);
    if (x.kind == ACKNOWLEDGES && n->role == ROLE_LEADER) on_acknowledgement(m, n, &x);
    if (x.kind != VOTES || n->role != ROLE_CANDIDATE) return;
    n->role = ROLE_LEADER; /* one more vote is a majority of three */
    for (int peer = 0; peer < NODES; peer++) n->match[peer] = 0, n->next[peer] = n->now.last + 1;
}

static void campaign(struct model *m, uint8_t node) {
    struct model_node *n = &m->nodes[node];
    n->now.term++;
    n->now.vote = node;
    n->role = ROLE_CANDIDATE;
    for (uint8_t peer = 0; peer < NODES; peer++)
        if (peer != node) send_message(m, (struct message){ASKS_VOTE, node, peer}, n->now.last);
}

static void restart(const struct model *m, struct model_node *n) {
    *n = (struct model_node){n->disk, n->disk, .life = n->life + 1};
    if (m->bug == FORGETS_TERM) n->now.term = n->now.terms[n->now.last], n->now.vote = NODE_NONE;
}

static void step(struct model *m) {
    uint8_t node = (uint8_t)prng_below(&m->r, NODES), peer = (uint8_t)((node + prng_between(&m->r, 1, 2)) % NODES);
    struct model_node *n = &m->nodes[node];
    uint64_t choice = prng_below(&m->r, 200);
    if (choice < 1) {
        restart(m, n);
    } else if (choice < 4) {
        campaign(m, node);
    } else if (choice < 14) {
        n->disk = n->now;
    } else if (choice < 34) {
        n->applied += n->applied < MIN(n->commit, n->now.last);
    } else if (choice < 54 && n->role == ROLE_LEADER && n->now.last < ENTRIES_MAX) {
        n->now.terms[++n->now.last] = n->now.term;
        if (m->bug == COMMITS_ALONE) n->commit = n->now.last;
    } else if (choice < 114 && n->role == ROLE_LEADER) {
        send_message(m, (struct message){APPENDS, node, peer}, prng_between(&m->r, n->now.last / 2, n->now.last));
    } else if (m->messages_count) {
        size_t i = prng_below(&m->r, m->messages_count);
        struct message x = m->messages[i];
        if (!one_in(&m->r, 10)) m->messages[i] = m->messages[--m->messages_count];
        deliver(m, x);
    }
}

static void read_field(const struct model_node *n, enum reading what, struct node_state *s, struct peer_progress *p) {
    switch (what) {
    case ROLE: s->role = n->role; break;
    case TERM: s->term = n->now.term; break;
    case VOTE: s->vote = n->now.vote; break;
    case LAST: s->last = n->now.last, s->last_term = n->now.terms[s->last]; break;
    case COMMIT: s->commit = n->commit, s->commit_term = n->now.terms[s->commit]; break;
    case APPLIED:
        s->applied = n->applied, s->applied_term = n->now.terms[s->applied];
        s->hash = hash_of_log(&n->now, s->applied);
        break;
    case MATCH:
    case NEXT:
        for (uint32_t i = 0; i < s->peers_count; i++)
            *(what == MATCH ? &p[i].match : &p[i].next) = (what == MATCH ? n->match : n->next)[p[i].node];
        break;
    default: s->durable_term = n->disk.term, s->durable_vote = n->disk.vote, s->durable_last = n->disk.last;
    }
}

static void report(struct model *m, uint8_t node) {
    struct node_states *all = &m->reported;
    struct node_state s = {all->count + 1,
                           all->count + 1,
                           .life = m->nodes[node].life,
                           .node = node,
                           .voters = NODES,
                           .peers_first = (uint32_t)all->peers_count,
                           .peers_count = NODES - 1,
                           .is_logged = m->logs};
    struct peer_progress *peers = &m->peers[s.peers_first];
    for (uint8_t i = 0; i < NODES - 1; i++)
        peers[i] = (struct peer_progress){.node = (uint8_t)((node + i + 1) % NODES), true, true};

    for (int i = 0; i < READINGS; i++) {
        read_field(&m->nodes[node], m->order[i], &s, peers);
        for (int steps = !m->logs && one_in(&m->r, 12) ? 20 : 0; steps > 0; steps--) step(m);
    }
    if (s.life != m->nodes[node].life) return; /* it died before it answered */
    s.given = (1u << STATE_FIELDS) - 1;
    s.members = (struct used_members){first_nodes(NODES), .index = 1};
    if (m->bug != NO_BUG && m->bug != COMMITS_ALONE) s.given &= ~STATE_BIT(MEMBERS);
    if (s.vote == NODE_NONE) s.given &= ~STATE_BIT(VOTE);
    if (s.durable_vote == NODE_NONE) s.given &= ~STATE_BIT(DURABLE_VOTE);
    m->states[all->count++] = s;
    all->peers_count += s.peers_count;
}

static void run_model(struct model *m, uint64_t seed, enum bug bug) {
    *m = (struct model){.bug = bug, .logs = seed % 2, .reported = {m->states, .peers = m->peers}};
    prng_seed(&m->r, seed, 0);
    for (int node = 0; node < NODES; node++) m->nodes[node].now.vote = m->nodes[node].disk.vote = NODE_NONE;
    for (enum reading what = 0; what < READINGS; what++) {
        uint64_t other = prng_below(&m->r, what + 1u);
        m->order[what] = m->order[other];
        m->order[other] = what;
    }
    while (m->reported.count < REPORTS_MAX) {
        for (int steps = draw_between(&m->r, 0, 8); steps > 0; steps--) step(m);
        report(m, (uint8_t)prng_below(&m->r, NODES));
    }
}

static bool of_one_start(const struct node_state *a, const struct node_state *b) {
    return a->node == b->node && a->life == b->life;
}

/* Whether that many answers after it, or before it if the distance is negative, have its term and role. */
static bool neighbours_agree(const struct model *m, const struct node_state *x, int distance) {
    int direction = distance < 0 ? -1 : 1;
    for (ptrdiff_t i = x - m->states + direction; distance && i >= 0 && i < REPORTS_MAX; i += direction) {
        if (!of_one_start(&m->states[i], x)) continue;
        if (m->states[i].term != x->term || m->states[i].role != x->role) return false;
        distance -= direction;
    }
    return distance == 0;
}

struct known { /* what the definitions say about one report */
    bool is_steady, has_led, leads_throughout, has_lost_term;
    uint64_t committed; /* by the node, before it read the fields */
};

static struct known know(const struct model *m, const struct node_state *x, const struct known *earlier) {
    struct known k = {x->is_logged || (neighbours_agree(m, x, -1) && neighbours_agree(m, x, 1))};
    k.has_led = x->role == ROLE_LEADER && (x->is_logged || neighbours_agree(m, x, -1));
    for (const struct node_state *a = m->states; a < x + x->is_logged; a++)
        if (of_one_start(a, x)) k.committed = MAX(k.committed, MAX(a->commit, a->applied));
    for (const struct node_state *a = m->states; a < x; a++)
        if (a->node == x->node && a->life < x->life)
            k.committed = MAX(k.committed, MIN(a->durable_last, earlier[a - m->states].committed));
    k.leads_throughout = k.has_led && (x->is_logged || (neighbours_agree(m, x, -2) && neighbours_agree(m, x, 2)));
    k.has_lost_term = x->term < x->commit_term;
    for (const struct node_state *a = m->states; a < x; a++) k.has_lost_term |= a->node == x->node && a->term > x->term;
    return k;
}

static bool entries_conflict(const struct node_state *a, struct known ka, const struct node_state *b, struct known kb) {
    const uint64_t of_a[][2] = {{a->commit, a->commit_term},
                                {a->applied, a->applied_term},
                                {a->last <= ka.committed ? a->last : 0, a->last_term}};
    const uint64_t of_b[][2] = {{b->commit, b->commit_term},
                                {b->applied, b->applied_term},
                                {b->last <= kb.committed ? b->last : 0, b->last_term}};
    for (int i = 0; i < 3; i++)
        for (int j = 0; j < 3; j++)
            if (of_a[i][0] && of_b[j][1] && of_a[i][0] <= of_b[j][0] && of_a[i][1] > of_b[j][1]) return true;
    return false;
}

/* `a` and `b` are reports of one leader in one term, and `a` is not the later one. */
static uint32_t broken_by_leader(const struct model *m, const struct node_state *a, const struct node_state *b) {
    uint32_t broken = (uint32_t)(b->commit > a->commit && b->commit_term && b->commit_term < b->term)
                      << RULE_OWN_TERM_COMMIT;
    for (int i = 0; i < NODES - 1; i++) {
        const struct peer_progress *p = &m->peers[a->peers_first] + i, *q = &m->peers[b->peers_first] + i;
        broken |= (uint32_t)(q->match < p->match) << RULE_MONOTONIC_MATCH;
        broken |= (uint32_t)((a < b || a->is_logged) && q->next <= MIN(p->match, q->match)) << RULE_NEXT_ABOVE_MATCH;
    }
    return broken;
}

static uint32_t broken_by_pair(const struct model *m, const struct node_state *a, struct known ka,
                               const struct node_state *b, struct known kb) {
    bool follows = a < b && of_one_start(a, b), has_restarted = a->node == b->node && a->life < b->life;
    bool are_steady = ka.is_steady && kb.is_steady, votes = are_steady && state_has(b, STATE_BIT(VOTE));
    const bool broken[LOG_RULES] = {
        [RULE_ONE_LEADER] = ka.has_led && kb.has_led && a->term == b->term && a->node != b->node,
        [RULE_MONOTONIC_TERM] = (follows && b->term < a->term) || (has_restarted && b->term < a->durable_term),
        [RULE_MONOTONIC_APPLIED] = follows && b->applied < a->applied,
        [RULE_MONOTONIC_COMMIT] = follows && b->commit < a->commit,
        [RULE_COMMITTED_SURVIVE] =
            b->last < kb.committed || (are_steady && b->role == ROLE_LEADER && a->term && a->term < b->term &&
                                       !ka.has_lost_term && !kb.has_lost_term && b->last < MAX(a->commit, a->applied)),
        [RULE_ONE_VOTE] =
            votes && ((follows && state_has(a, STATE_BIT(VOTE)) && a->term == b->term && a->vote != b->vote) ||
                      (has_restarted && state_has(a, STATE_BIT(DURABLE_VOTE)) && a->durable_term == b->term &&
                       a->durable_vote != b->vote)),
        [RULE_EQUAL_ENTRY_TERMS] = entries_conflict(a, ka, b, kb),
        [RULE_EQUAL_HASHES] = a->applied && a->applied == b->applied && a->hash != b->hash,
    };
    uint32_t mask = 0;
    for (uint32_t rule = 0; rule < LOG_RULES; rule++) mask |= (uint32_t)broken[rule] << rule;
    bool one_reign = ka.leads_throughout && kb.leads_throughout && a->term == b->term;
    return mask | (one_reign && (follows || a == b) ? broken_by_leader(m, a, b) : 0);
}

static uint32_t broken_by_reference(const struct model *m) {
    struct known known[REPORTS_MAX];
    uint32_t broken = 0;
    for (int i = 0; i < REPORTS_MAX; i++) known[i] = know(m, &m->states[i], known);
    for (int i = 0; i < REPORTS_MAX; i++)
        for (int j = 0; j < REPORTS_MAX; j++)
            broken |= broken_by_pair(m, &m->states[i], known[i], &m->states[j], known[j]);
    return broken;
}

static uint32_t take_broken_rule(struct check_result *result, bool prints) {
    uint32_t broken = 0;
    for (uint32_t rule = 0; rule < LOG_RULES && result->verdict == VERDICT_INVALID; rule++)
        broken |= (uint32_t)(strcmp(result->cause, cause_rows[log_rules[rule].cause].id) == 0) << rule;
    if (broken && prints) printf("%s\n%s", result->detail, result->explanation);
    check_result_free(result);
    return broken;
}

static uint32_t broken_in_facts(const struct facts *f, bool prints) {
    struct rule_results results = log_rules_check(f);
    uint32_t broken = take_broken_rule(&results.terms, prints);
    for (size_t i = 0; i < results.others_count; i++) broken |= take_broken_rule(&results.others[i], prints);
    return broken;
}

static uint32_t broken_by_judge(const struct model *m, bool prints) {
    struct history *h = history_new();
    struct facts f = {.history = h, .nodes = NODES, .states = {m->reported, log_rules_named("raft")}};
    uint32_t broken = broken_in_facts(&f, prints);
    history_free(h);
    return broken;
}

static void a_correct_raft_breaks_no_rule(void **state) {
    static struct model m;
    uint64_t committed = 0;
    for (uint64_t seed = drawn_options.first_seed; seed <= drawn_options.last_seed; seed++) {
        run_model(&m, seed, NO_BUG);
        if (broken_by_judge(&m, true)) fail_msg("seed %lu", seed);
        committed += m.nodes[0].commit;
    }
    assert_true(committed > drawn_options.last_seed - drawn_options.first_seed);
}

/* After one rule is broken, harrow may have forgotten what a second one would need, such as a vote in a lost term. */
static void the_judge_finds_planted_bugs_as_the_reference_does(void **state) {
    skip_if_brief();
    static struct model m;
    const uint32_t all_bugs = (1u << BUGS) - 2, all_rules = log_rules_named("raft") & ~MEMBER_RULES;
    uint32_t bugs = 0, rules = 0;
    for (uint64_t seed = drawn_options.first_seed;
         seed <= drawn_options.last_seed || bugs != all_bugs || rules != all_rules; seed += 25) {
        if (seed > drawn_options.last_seed + 5000) fail_msg("found only the bugs %#x, by the rules %#x", bugs, rules);
        for (enum bug bug = NO_BUG + 1; bug < BUGS; bug++) {
            run_model(&m, seed, bug);
            uint32_t actual = broken_by_judge(&m, false), expected = broken_by_reference(&m);
            if (actual & ~expected || (expected && !actual))
                fail_msg("bug %d, seed %lu: rules %#x instead of %#x", bug, seed, broken_by_judge(&m, true), expected);
            bugs |= (uint32_t)(actual != 0) << bug;
            rules |= actual;
        }
    }
}

static void a_leader_that_commits_alone_is_found_in_lines_and_in_answers(void **state) {
    static struct model m;
    uint32_t found[2] = {};
    for (uint64_t seed = 1; seed <= 100; seed++) {
        run_model(&m, seed, COMMITS_ALONE);
        found[m.logs] += broken_by_judge(&m, false) >> RULE_QUORUM_COMMIT & 1;
    }
    assert_true(found[false] > 0); /* few leaders of this model last for the seven answers that it takes */
    assert_in_range(found[true], 45, 50);
}

static void a_service_is_judged_only_by_its_own_rules(void **state) {
    static struct model m;
    struct history *h = history_new();
    uint32_t kept = 0, spared = 0;
    for (uint64_t seed = 1; !kept || !spared || seed <= 100; seed++) {
        run_model(&m, seed, (enum bug)(NO_BUG + 1 + seed % (BUGS - 1)));
        uint32_t all = broken_by_judge(&m, false), own = (uint32_t)hash_mix(seed, 1) & log_rules_named("raft");
        struct facts f = {.history = h, .nodes = NODES, .states = {m.reported, log_rules_named("raft")}};
        f.application = (struct services){{{"store", first_nodes(NODES), .log_rules = own}}, 1};
        assert_int_equal(broken_in_facts(&f, false), all & own);
        assert_true(seed < 5000);
        kept |= all & own;
        spared |= all & ~own;
    }
    history_free(h);
}

int main(int argc, char **argv) {
    drawn_options_parse(argc, argv, 30000);
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_correct_raft_breaks_no_rule),
                                       cmocka_unit_test(a_leader_that_commits_alone_is_found_in_lines_and_in_answers),
                                       cmocka_unit_test(a_service_is_judged_only_by_its_own_rules),
                                       cmocka_unit_test(the_judge_finds_planted_bugs_as_the_reference_does)};
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
