/* Explains a failure from the graph of its run. The rules know steps, terms, entries and crashes, but no protocol and
 * no bug. So they choose what the failure depended on and state facts about it; they do not say what is wrong. */
#pragma once

#include "harness/replay/graph/graph.h"

#define CAUSES_MAX 28 /* steps; about two screens */

struct causes {
    uint32_t count;
    uint32_t steps[CAUSES_MAX]; /* the closest cause first */
};

/* Follows the causes back from the step `failure`, which may be GRAPH_NONE, and from the check's operations. It also
 * takes the last elections, crashes and configurations before context_ns. */
struct causes causes_find(const struct graph *g, uint32_t failure, const struct check_result *c, uint64_t context_ns);

/* These append to `out`. */
void describe_input(const struct graph *g, const struct history *h, uint32_t step, struct buffer *out);
void describe_effects(const struct graph *g, const struct history *h, uint32_t step, struct buffer *out);
/* Says what is unusual about a step, such as an old message or lost writes. Most steps have no remarks. */
void describe_remarks(const struct graph *g, const struct history *h, uint32_t step, struct buffer *out);

#define EACH_EFFECT(e, g, step)                                                                                        \
    for (const struct graph_effect *e = graph_effect_at(g, (g)->steps[step].effects); e;                               \
         e = graph_effect_at(g, e->next))

static inline const struct graph_effect *graph_effect_at(const struct graph *g, uint32_t i) {
    return i == GRAPH_NONE ? NULL : &g->effects[i];
}

const struct graph_effect *step_effect(const struct graph *g, uint32_t step, uint8_t kind); /* the first, or NULL */
struct graph_state state_before(const struct graph *g, uint32_t step);
bool step_is_election(const struct graph *g, uint32_t step); /* the node becomes leader */
/* Whether the step's message is a copy, was overtaken, is from an earlier term, or is older than a restart. */
bool step_gets_old_message(const struct graph *g, uint32_t step);
bool write_is_unsynced_at_crash(const struct graph *g, const struct graph_effect *e);
