/* Checks the states that third-party nodes reported against the rules of a replicated log, and shows such states with
 * a failure. The descriptions in base/cluster/node_state.c define the rules, and these files define their exceptions.
 *
 *   log_rules.c    turns what was found into the results of the checks `terms` and `log_rules`
 *   series.c       finds the reports that follow each other, and those whose term and role are certain
 *   own_rules.c    the rules that compare a node with its own past
 *   joint_rules.c  the rules that compare nodes with each other
 *   member_rules.c the rules that compare a node with the members that it uses
 *   state_table.c  prints states as a table
 *
 * service/minority_reads.c has the rule quorum_read, which rests on the faults.
 *
 * No rule assumes that two nodes reported at the same time, or any order between answers to `status` and log lines. */
#pragma once

#include "harness/run/judge/facts.h"
#include "harness/run/judge/results.h"

struct rule_results {
    struct check_result terms;             /* the rule one_leader; may be NOTHING_TO_REPORT */
    struct check_result others[LOG_RULES]; /* one for each broken rule, the earliest first; or else at most one */
    size_t others_count;
};
struct rule_results log_rules_check(const struct facts *f);
/* Says so if nodes log their states and the target names no rules. The run stays valid, because a target may log them
 * only to see them with a failure. */
struct check_result unchecked_states_note(const struct facts *f);

/* Appends each node's state at the time of a violation to its explanation, if both are known. */
void append_node_states(const struct facts *f, struct check_result *violation);
/* Appends a table of the reports that led up to a violation: the changes of role or term, and each node's last two. */
void print_states_before(const struct facts *f, const struct check_result *violation, struct buffer *out);
