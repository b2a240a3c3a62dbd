/* A table is a small run that never took place: faults, members, roles, requests and indices, generated from a seed.
 * The reference judge reads the table, and harrow's judge reads the same as `struct facts`.
 *
 * Times are ticks, and an interval includes its start but not its end. */
#pragma once

#include "tests/trust/judge/judgement.h"

enum {
    TABLE_NODES = 6, /* so that a set of sets of nodes fits into 64 bits */
    TABLE_ENDPOINTS = TABLE_NODES + 3,
    TABLE_TICKS = 400,
    TABLE_NEVER = TABLE_TICKS - 1, /* the end of a fault or request that is still open; all else ends earlier */
    TABLE_GROUPS = 2,
    TABLE_TRIES = 3,
    TABLE_ROWS = 256,
    NO_INDEX = -1
};

struct table_fault {
    int from, to, lingers;
    int startup; /* how long its nodes stay down afterwards; only the generator reads this */
    uint32_t nodes, links[TABLE_ENDPOINTS];
    enum fault_severity severity;
    bool pauses, crashes, destroys, cuts, changes_members, continues;
};
struct table_members {
    int from;
    uint32_t voters, learners;
};
struct table_role {
    int from, to;
    uint8_t node, role;
    uint32_t term;
};
struct table_request {
    int from, to;
    uint8_t class, endpoint;
    uint8_t group;       /* as in struct request */
    bool of_other_group; /* only reference_judge_groups sets this */
    bool served, ok, is_last_call;
    size_t tries_count;
    struct table_try {
        int from, to;
        uint8_t node;
    } tries[TABLE_TRIES];
};
struct table_sample {
    int from;
    int index[TABLE_NODES];
    int asked[TABLE_NODES]; /* when each node was asked for its index */
};
struct table_transfer {
    int from;
};
struct table_late {
    int from, to;
};

#define ROWS_OF(type)                                                                                                  \
    struct {                                                                                                           \
        size_t count;                                                                                                  \
        struct type at[TABLE_ROWS];                                                                                    \
    }
#define EACH_ROW(row, rows) for (typeof(&(rows).at[0]) row = (rows).at; row < (rows).at + (rows).count; row++)
#define EACH_TRY(y, q) for (const struct table_try *y = (q)->tries; y < (q)->tries + (q)->tries_count; y++)
#define EACH_NODE(node, table) for (uint8_t node = 0; node < (table)->nodes; node++)

struct table {        /* all rows are sorted by `from` */
    uint64_t tick_ns; /* 1 ms, or more so that a table can outlast the effect of a late window */
    uint32_t nodes, endpoints;
    int end; /* of the main phase */
    int failover, retry, settle;
    bool several_leaders, third_party;
    uint32_t groups[TABLE_NODES];
    struct services services;
    int failover_of_service[TABLE_NODES];
    /* With services, reference_choose_subject sets these two, and `failover`. harrow's judge does not get them. */
    uint32_t unneeded; /* the nodes that all judged services can do without; also set by reference_choose_subject */
    uint32_t not_judged, needed[TABLE_NODES]; /* a mask of nodes; how many nodes of each service a majority has */
    struct shape shape;                       /* as it is declared */
    uint32_t asked;                           /* with a shape: the nodes that clients connect to */
    struct table_quorums {                    /* what a majority has; only reference_judge_groups sets this */
        uint32_t groups;                      /* a mask */
        bool one_is_enough, needs_asked_node;
    } quorums;
    uint32_t byzantine_quorum, correct_nodes; /* as in struct service_facts */
    struct message_counts messages;
    ROWS_OF(table_fault) faults;
    ROWS_OF(table_members) members; /* without any, all nodes vote */
    ROWS_OF(table_role) roles;
    ROWS_OF(table_role) recoveries; /* a node reports that it has not got its state back */
    ROWS_OF(table_transfer) transfers;
    ROWS_OF(table_request) requests;
    ROWS_OF(table_sample) samples;
    ROWS_OF(table_late) late;
};

void table_draw(struct table *t, struct prng *r);
void table_add_services(struct table *t, struct prng *r);
void table_add_shape(struct table *t, struct prng *r);
void table_add_slight_fault(struct table *t, struct prng *r);
void table_renumber(struct table *t, struct prng *r); /* shuffles the nodes, and the regions */

/* Fills an empty history, too. The caller frees out->arena. */
void table_to_facts(const struct table *t, struct history *h, struct facts *out);
void table_print(const struct table *t);
/* Removes rows for as long as `fails` holds. */
void table_shrink(struct table *t, bool (*fails)(const struct table *, const void *), const void *context);
