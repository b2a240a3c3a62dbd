/* What a third-party node reports about its replicated log, and the rules that such reports can be checked against.
 * targets/ reads the reports, and the judge checks them. docs/reference/log-rules.md introduces both. */
#pragma once

#include "base/causes.h"
#include "base/cluster/cluster.h"

/* Stored runs contain these numbers, so new fields go to the end. */
enum state_field {
    STATE_ROLE,
    STATE_TERM,
    STATE_VOTE,
    STATE_LAST,
    STATE_LAST_TERM,
    STATE_COMMIT,
    STATE_COMMIT_TERM,
    STATE_APPLIED,
    STATE_APPLIED_TERM,
    STATE_HASH,
    STATE_MATCH,
    STATE_NEXT,
    STATE_DURABLE_TERM,
    STATE_DURABLE_VOTE,
    STATE_DURABLE_LAST,
    STATE_MEMBERS,
    STATE_FIELDS
};
extern const char *const state_field_names[STATE_FIELDS];
#define STATE_BIT(field) (1u << STATE_##field)

struct used_members {                      /* the configuration that a node uses */
    uint32_t voters, old_voters, learners; /* masks; only a joint configuration has old voters */
    uint64_t index;                        /* of its entry in the log */
};

struct node_state { /* one report, or a series of equal ones */
    uint64_t from_ns, to_ns;
    uint64_t log;   /* equal for replicas of one log: it stands for the group, the kind of node, and the restores */
    uint64_t epoch; /* indices of different epochs cannot be compared */
    uint64_t term, last, last_term, commit, commit_term, applied, applied_term, hash, durable_term, durable_last;
    struct used_members members;
    uint32_t given;                    /* mask of enum state_field; the other fields are 0 */
    uint32_t life;                     /* changes whenever one of the node's programs starts */
    uint32_t peers_first, peers_count; /* a part of the list of struct peer_progress */
    uint8_t node;
    enum role role;
    uint8_t vote, durable_vote;
    uint8_t voters;   /* how many the cluster had, as far as harrow knew */
    bool is_logged;   /* it is a log line, so all its fields are of one instant; else an answer of status() */
    bool is_repeated; /* the next answer was the same */
};

struct reported_count { /* an optional number in an answer of status() */
    uint64_t value;
    bool is_given;
};

struct peer_progress { /* what a leader knows about the log of another node */
    uint64_t match, next;
    uint8_t node;
    bool has_match, has_next;
};

static inline bool state_has(const struct node_state *s, uint32_t fields) {
    return (s->given & fields) == fields;
}

static inline bool have_same_members(const struct node_state *a, const struct node_state *b) {
    const struct used_members *x = &a->members, *y = &b->members;
    return a->epoch == b->epoch && x->index == y->index && x->voters == y->voters && x->old_voters == y->old_voters &&
           x->learners == y->learners;
}

/* Stored runs contain these numbers, too. */
enum log_rule {
    RULE_ONE_LEADER,
    RULE_MONOTONIC_TERM,
    RULE_MONOTONIC_APPLIED,
    RULE_MONOTONIC_COMMIT,
    RULE_COMMITTED_SURVIVE,
    RULE_ONE_VOTE,
    RULE_EQUAL_ENTRY_TERMS,
    RULE_EQUAL_HASHES,
    RULE_OWN_TERM_COMMIT,
    RULE_MONOTONIC_MATCH,
    RULE_NEXT_ABOVE_MATCH,
    RULE_QUORUM_COMMIT,
    RULE_VOTER_ELECTED,
    RULE_EQUAL_MEMBERS,
    RULE_QUORUM_READ,
    LOG_RULES
};
#define EXACT_TERMS_RULES (1u << RULE_ONE_LEADER | 1u << RULE_MONOTONIC_TERM) /* what `exact_terms` stands for */

struct log_rule_row {
    const char *name;
    enum cause_kind cause;
    uint32_t needs;     /* mask of enum state_field: the rule needs all of these, */
    uint32_t needs_one; /* and one of these, unless there is none */
};
extern const struct log_rule_row log_rules[LOG_RULES];

/* Returns the mask of the rules that a name stands for: one rule, or those of "raft" or "paxos". 0 if it is unknown. */
uint32_t log_rules_named(const char *name);
/* Returns the mask of the fields that the rule needs besides those given. Of alternatives, it has the first. */
uint32_t log_rule_lacks(enum log_rule rule, uint32_t given);
