/* The members of a cluster over time, and what became of each change, as samples of a history. Only runs with spare
 * places or with changes have these samples. */
#pragma once

#include <jansson.h>

#include "base/cluster/members.h"
#include "history/history.h"

/* A SAMPLE_MEMBERS has the masks of a configuration, but not its ids. */
void history_add_members(struct history *h, uint64_t time_ns, const struct members *m);
/* Returns false, and leaves *out alone, if the sample is not a valid SAMPLE_MEMBERS. */
bool history_sample_members(const struct history *h, const struct sample *s, struct members *out);

json_t *places_json(uint32_t mask); /* a list of node numbers, from 1 */
/* Returns an array with the latest SAMPLE_CHANGE of each change, in the order of their start. Each object has: fault
 * (its index in the history), what ("add n6, remove n2"), add, learners, remove, start and time (seconds), outcome
 * ("done", "refused", "given up" or "unknown") and reason. */
json_t *history_changes(const struct history *h);
