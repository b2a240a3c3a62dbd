/* Judges the beginning of a run that still goes on. It blames only a violation that lasts: one that is still there
 * whatever the open operations return and whatever follows, and that no outside cause so far excuses. */
#pragma once

#include "harness/run/judge/judge.h"

/* Takes a history back to what it was just before a time. Operations that were open then become pending. */
void history_cut(struct history *h, uint64_t time_ns);
/* Whether the check can find a lasting violation. `keys_are_known` says that the workload reads all of its keys. */
bool can_judge_prefix(const struct scenario_check *k, bool keys_are_known);
/* Whether a violation that this check of the history has found in the beginning of a run is permanent. */
bool violation_lasts(const struct judge *j, const struct scenario_check *k, const struct check_result *found);
/* Returns the result of such a check if it is a lasting violation, and otherwise NOTHING_TO_REPORT. Of the facts, it
 * needs only the history, `late`, `exits` and `setup`. */
struct check_result judge_prefix(const struct judge *j, const struct scenario_check *k);
