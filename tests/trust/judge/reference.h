/* The reference for the service-level checks. It steps through a table tick by tick, and tries all sets of nodes. */
#pragma once

#include "harness/script/script.h"
#include "tests/trust/judge/table.h"

enum { ROLE_NOT_SEEN = ROLE_DOWN + 1 };

struct tick_state { /* the terms of "When a system owes service", during one tick */

    struct active_faults {
        const struct table *table;
        bool any;
        uint32_t nodes, wall_clocks, paused; /* `nodes` have another fault than a wrong wall clock */
        uint32_t links[TABLE_ENDPOINTS], cuts[TABLE_ENDPOINTS];
        uint32_t voters, members, changing;
    } faults;
    uint32_t healthy, healthy_but_for_clocks, can_lead, side[TABLE_NODES];
    uint32_t healthy_non_voters;   /* while a majority is healthy: the members without a vote or a fault */
    uint32_t healthy_among_nodes;  /* apart from wrong wall clocks and the links of clients */
    uint32_t regions[TABLE_NODES]; /* the endpoints of the clients to which a node has links without a fault */
    uint64_t majorities;           /* bit s: the set s is a healthy majority, apart from wrong wall clocks */

    uint8_t role[TABLE_NODES];
    uint32_t term[TABLE_NODES];
    bool new_work;   /* at the start of the tick */
    int stretch_end; /* of the longest stretch that begins with this tick */
    bool late, after_late;
};
struct ticks {
    const struct table *table;
    uint32_t starting[TABLE_TICKS]; /* masks of nodes */
    struct tick_state at[TABLE_TICKS];
};
void reference_choose_subject(struct table *t, const struct service_check *k); /* for a table with services */
bool is_minority_at(const struct tick_state *s, uint32_t set);
void ticks_of_table(const struct table *t, struct ticks *out);

static inline bool is_active(const struct table_fault *f, int tick) {
    return f->from <= tick && tick < (f->destroys ? TABLE_NEVER : f->to + f->lingers);
}

static inline bool either_way(const uint32_t *links, uint32_t a, uint32_t b) {
    return in_mask(links[a], b) || in_mask(links[b], a);
}

struct judgement reference_judge(const struct ticks *ticks, const struct service_check *k);
struct judgement reference_judge_groups(const struct table *t, const struct service_check *k); /* with a shape */
