/* Private to harness/run/judge/log_rules. */
#pragma once

#include "harness/run/judge/log_rules/log_rules.h"
#include "harness/run/judge/service/service.h"

struct rule_finding {
    uint64_t judged, violations; /* how often the rule could be tested, and how often it was broken */
    /* The violation that showed first: the reports that contradict each other, which may be the same, and a sentence */
    const struct node_state *earlier, *later;
    char text[240];
};

struct rule_search {
    const struct facts *facts;
    const struct node_state *states;
    size_t count;
    struct state_context {
        const struct node_state *previous; /* in its series, or NULL */
        uint32_t series;                   /* the reports of one source about one log, between two starts of a node */
        bool is_steady;                    /* the node had this term while it read the other fields */
        bool is_role_certain;              /* and also this role */
        bool has_steady_members;           /* it had these members while it read the other fields */
        /* The highest index that the node knew to be committed before it read the fields; own_rules.c sets it. */
        uint64_t committed;
    } *contexts; /* one for each state */
    uint32_t series_count;
    uint64_t loses_data_ns[NODES_MAX]; /* from when on a fault may have taken synced data; own_rules.c sets it */
    struct rule_finding found[LOG_RULES];
    struct minority_reads reads; /* what breaks quorum_read is an operation, and no report */
};

bool rule_applies(const struct rule_search *s, enum log_rule rule, uint8_t node);  /* each service names its own */
bool rule_is_named(const struct rule_search *s, enum log_rule rule, uint8_t node); /* by the target, too */
void find_series(struct rule_search *s);
void check_own_rules(struct rule_search *s);
void check_joint_rules(struct rule_search *s); /* this and the next come after check_own_rules */
void check_member_rules(struct rule_search *s);

/* Counts a test of a rule. If it does not hold, keeps the reports and the sentence, unless it was broken earlier. */
void test_rule(struct rule_search *s, enum log_rule rule, bool holds, const struct node_state *a,
               const struct node_state *b, const char *format, ...) PRINTF_LIKE(6, 7);

/* Appends a table with a row for each state. `remarks` is NULL, or has a text for each row. */
void print_states(const struct facts *f, const struct node_state *rows, const struct phrase *remarks, size_t count,
                  struct buffer *out);

static inline bool is_leading(const struct node_state *x) {
    return state_has(x, STATE_BIT(ROLE) | STATE_BIT(TERM)) && x->role == ROLE_LEADER;
}

static inline uint64_t highest_committed(const struct node_state *x) {
    return x->commit > x->applied ? x->commit : x->applied;
}
