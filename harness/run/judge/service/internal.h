/* Declares the periods of a run and the helpers that the checks share. Private to harness/run/judge/service. */
#pragma once

#include "base/members.h"
#include "harness/run/judge/service/service.h"

struct period { /* a time in which no fault starts or ends and the members stay; sets of nodes are masks */
    uint64_t from_ns, to_ns;
    uint32_t members, voters;
    uint32_t changing;             /* nodes of an open change: each may or may not have a vote already */
    bool faulty;                   /* some fault is active */
    uint32_t disturbed;            /* nodes that have a fault, or whose links to all clients have one */
    uint32_t bad_links[NODES_MAX]; /* for each node, the peers with which it has a faulty link */
    uint32_t sides[NODES_MAX];     /* for each node, its side of the partition (see sides_of) */
    uint32_t lost;                 /* nodes that are paused, or have no direct connection to a majority */
    uint32_t unreachable;          /* nodes that are paused, or cut off from all clients */
    uint32_t healthy;              /* nodes of a majority in which no node or link has a fault */
};
/* Divides the time from 0 to end_ns into periods. The caller frees them. */
struct period *periods_of(const struct service_record *s, uint64_t end_ns, size_t *count);

/* Whether the set is a majority of the voters, however far the open changes have come. */
static inline bool is_majority(const struct period *p, uint32_t set) {
    uint32_t certain = set & p->voters & ~p->changing;
    return 2 * mask_count(certain) > mask_count(certain | ((p->voters | p->changing) & ~set));
}

static inline bool may_be_majority(const struct period *p, uint32_t set) {
    return mask_count(set & (p->voters | p->changing)) > mask_count(p->voters & ~p->changing & ~set);
}

static inline bool has_node(uint32_t set, uint8_t node) {
    return node < NODES_MAX && set >> node & 1;
}

static inline bool is_extra_read(const struct service_record *s, const struct request *r) {
    return r->op < s->history->count && s->history->extra[r->op];
}

void service_result(struct check_result *out, enum verdict verdict, const char *format, ...) PRINTF_LIKE(3, 4);
void service_name_operation(struct check_result *out, uint32_t op); /* records op as the cause of the violation */

typedef void service_function(const struct service_record *s, const struct service_check *k, struct check_result *out);
service_function judge_new_leader, judge_stable_leader, judge_majority_serves, judge_minority_refuses, judge_lag,
    judge_catches_up, judge_latency, judge_throughput, judge_success, judge_messages;
