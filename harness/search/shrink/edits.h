/* The edits of a plan. edits.c has all single ones, and likely_edits.c combines them for real programs. */
#pragma once

#include "harness/search/internal.h"

constexpr uint64_t DECISECOND_NS = NS_PER_S / 10;

struct edit { /* a numbered list of possible changes to a plan, the largest change first */
    uint32_t (*count)(const struct plan *p);
    bool (*apply)(struct plan *p, uint32_t n); /* returns false if change n would have no effect */
};

/* Each list ends with NULL. The last one adds time or operations for unknown checks. */
extern const struct edit *const edits_that_remove[], *const edits_that_simplify[], *const edits_that_add[];

/* These remove what they are named after. */
extern const struct edit edit_episodes, edit_nemeses, edit_events, edit_ops, edit_end, edit_time_spans, edit_spares,
    edit_founders, edit_regions, edit_target_settings;
/* These simplify it. */
extern const struct edit edit_world_settings, edit_clients, edit_values, edit_times;
constexpr uint32_t TO_MILLISECONDS = 2; /* the change of edit_times that rounds all times so */

/* Its changes use the times of the original run, so it must come first, and only one of them may be made. */
extern const struct edit edit_to_likely_faults;
struct likely_edit {
    const struct edit *edit; /* NULL ends the list */
    uint32_t misses_max;     /* in a row */
};
extern const struct likely_edit likely_edits[];

uint32_t plan_failing_episode(const struct plan *p);
/* Gives each endpoint its new number. The caller has changed the plan's size; `founders` is their former count. */
void plan_renumber(struct plan *p, const uint8_t *numbers, uint32_t founders);
void plan_remove_time(struct plan *p, uint64_t from_ns, uint64_t size_ns); /* with its faults and operations */
