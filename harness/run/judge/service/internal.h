/* Declares the periods of a run and the helpers that the checks share. Private to harness/run/judge/service. */
#pragma once

#include <stdlib.h>
#include <sys/param.h>

#include "base/clock.h"
#include "base/cluster/members.h"
#include "harness/run/judge/results.h"
#include "harness/run/judge/service/service.h"
#include "history/figures/figures.h"

struct damage {                /* what some faults do; sets of nodes are masks */
    uint32_t nodes;            /* those that have a fault */
    uint32_t links[NODES_MAX]; /* for each node, the endpoints with which it has a faulty link, in either direction */
};

/* What a check judges: a service, a group or all nodes. Without quorums, it needs a majority of the current voters. */
struct subject {
    uint32_t nodes;
    struct quorums quorums; /* a "majority" meets them all */
    uint32_t non_voters;    /* the replicas to which the shape gives no vote */
    uint32_t unneeded;      /* it says that it can serve without these nodes, so their faults excuse nothing */
    bool one_suffices;      /* a set with any of these quorums is not a minority */
    uint8_t group;          /* it judges only the requests with this `group`; 0: all */
    enum leader_count leaders;
    uint64_t failover_ns; /* the time that it promises, with that of the services that it uses; 0: no promise */
};
/* `service` is NULL for the view of the clients. */
struct subject subject_of(const struct facts *f, const struct service_check *k, const struct service *service);
struct subject subject_of_group(const struct facts *f, const struct service_check *k,
                                uint8_t group); /* 0: all groups */
struct check_result judge_groups(const struct facts *f, const struct service_check *k);
bool judges_replicas(const struct service_check *k); /* their leaders or indices, and not what clients get */
bool was_led(const struct service_facts *f, uint32_t nodes);

/* Returns why an optional check is skipped, or NULL. */
const char *why_unsuited(const struct facts *f, const struct subject *subject, const struct service_check *k);
uint64_t failover_of(const struct facts *f, const struct subject *subject); /* as promised, or the default */
/* Adds to the result of a check of the failover what the target file should declare. */
void review_failover(const struct facts *f, const struct subject *subject, const struct service_check *k,
                     struct check_result *out);

static inline bool is_for_subject(const struct subject *s, const struct request *r) {
    return !s->group || r->group == s->group;
}

struct parts {          /* joins the results for several services or groups; zero-initialize */
    bool names_failure; /* an invalid result names its part */
    struct check_result decides;
    struct buffer details;
    bool weakened;
    bool needs_each; /* the check is exercised only if it was in each part */
};
void parts_add(struct parts *p, const char *name, struct check_result result);
void parts_skip(struct parts *p, const char *name, const char *why);
struct check_result parts_result(struct parts *p, const struct service_check *k, const char *why_none);

struct period { /* a time in which no fault starts or ends, and the members stay */
    const struct subject *subject;
    uint64_t from_ns, to_ns;
    uint64_t stretch_ns; /* if there are healthy nodes: when the longest stretch began that includes this period */
    bool faulty;         /* some fault is active */
    bool during;         /* the same, but without destroyed nodes whose fault has ended: what `when` selects */
    bool impaired;       /* `available` owes nothing, unless it has `during` */
    uint32_t members, voters;
    uint32_t non_voters;       /* learners, and those of the subject */
    uint32_t changing;         /* nodes of an open change: each may or may not have a vote already */
    struct damage damage;      /* of the active faults that are neither slight nor a wrong wall clock */
    struct damage blocked;     /* the paused nodes, and the links that are cut */
    uint32_t dead;             /* the nodes that a fault has killed, and keeps down */
    uint32_t sides[NODES_MAX]; /* for each node, its side */
    uint32_t can_lead, healthy;
    uint32_t healthy_replicas; /* the healthy nodes, and if there are any, the non-voters without a fault */
    uint32_t
        unhindered; /* the nodes that would be healthy without wrong wall clocks and the faults of clients' links */
};

struct timeline { /* the facts, divided into periods from time 0 to UINT64_MAX */
    const struct facts *facts;
    struct period *periods, *end;
    const struct subject *subject;
};
/* A destroyed node impairs the system for takeover_ns. The caller frees `periods`. */
struct timeline timeline_of(const struct facts *f, const struct subject *subject, uint64_t takeover_ns);
/* Adds a remark if wrong wall clocks alone left no healthy majority for some time, in which nothing was owed. */
void report_wrong_clocks(const struct timeline *t, struct check_result *out);
const struct period *period_at(const struct timeline *t, uint64_t time_ns);

struct times { /* in ascending order */
    uint64_t *ns;
    size_t count, capacity;
};
void times_add(struct times *t, uint64_t time_ns);            /* fast if the times come almost in order */
uint64_t times_next(const struct times *t, uint64_t time_ns); /* the first from then on, or UINT64_MAX */
uint64_t times_last(const struct times *t, uint64_t time_ns); /* the last until then, or 0 */

struct request_cursor { /* zero-initialize it */
    size_t requests, last_calls;
};
/* Returns the requests and the last calls in the order in which they were sent, and then NULL. */
const struct request *next_sent_request(const struct service_facts *s, struct request_cursor *c);

struct roles {                                 /* what is known of the nodes at one time; zero-initialize it */
    size_t next;                               /* the first role span that begins later */
    uint64_t until_ns;                         /* nothing changes before this time */
    uint32_t seen;                             /* the nodes whose role is known */
    uint32_t with[ROLE_DOWN + 1];              /* those with each role */
    const struct role_span *latest[NODES_MAX]; /* it may have ended */
};
void roles_advance(struct roles *r, const struct facts *f, uint64_t time_ns); /* the time must not go back */

/* While a membership change is in progress, each node that it names may or may not have a vote. A set of nodes is a
 * "majority" if it has most of the votes in all these cases. It is a "minority" if it has most of them in none.
 *
 * It is enough to test the worst case, in which only the changing nodes outside the set have a vote. For example, n4
 * is being added to n1, n2 and n3. The set {n1, n2} has two of three votes or two of four, so it is neither a
 * majority nor a minority. It owes no service, but it may serve.
 *
 * With a shape or with services, the subject's quorums replace this rule; see subject_of_group and subject_of. */
static inline bool is_majority(const struct period *p, uint32_t set) {
    uint32_t voters = (p->voters & ~p->changing) | (p->changing & ~set);
    return quorums_can_serve(&p->subject->quorums, voters, set);
}

/* Tests the best case for the set, in which only the changing nodes inside it have a vote. */
static inline bool is_minority(const struct period *p, uint32_t set) {
    const struct quorums *q = &p->subject->quorums;
    for (uint32_t i = 0; i < q->count && p->subject->one_suffices; i++)
        if (quorum_is_met(q->list[i], set)) return false;
    return !quorums_can_serve(q, (p->voters & ~p->changing) | (p->changing & set), set);
}

static inline bool has_node(uint32_t set, uint8_t node) {
    return node < NODES_MAX && set >> node & 1;
}

/* minority.c defines these two. Both return a mask of nodes. */
uint32_t halted_nodes(const struct timeline *t, uint64_t from_ns, uint64_t to_ns);
uint32_t lasting_minorities(const struct timeline *t, uint64_t from_ns, uint64_t to_ns);

struct owed_wait { /* a time in which the system owed something, and did not deliver it */
    struct range ns;
    uint64_t from_ns, to_ns;
    uint32_t nodes;
    uint32_t op;              /* of an outage: its first operation */
    enum request_class class; /* of an outage */
};
struct longest_wait { /* the waits with the highest least value and with the highest greatest value */
    struct owed_wait certain, possible;
};
void longest_wait_add(struct longest_wait *l, struct owed_wait w);
/* Sets the measurement and the verdict. Returns the wait that decides, after recording its times and nodes. */
const struct owed_wait *decide_wait(const struct longest_wait *l, uint64_t limit_ns, struct judged evidence,
                                    struct check_result *out);
#define SUM_OF_PARTS "that adds up several parts, between which faults may have set it back; use rarer faults"
struct phrase show_longest_wait(const struct longest_wait *l);

#define ANY_CLASS REQUEST_OTHER /* as the class of a wait, this matches reads and writes too */
static inline bool is_of_class(const struct request *r, uint8_t class) {
    return class == ANY_CLASS || r->class == class;
}

struct interval {
    uint64_t from_ns, to_ns;
};
struct owed { /* when `available` or `majority_serves` is owed service */
    const struct timeline *timeline;
    const struct service_check *check;
    struct interval *intervals, *end; /* both their starts and their ends ascend; they may overlap */
};
struct owed owed_of(const struct timeline *t, const struct service_check *k); /* the caller frees `intervals` */
const struct interval *owed_after(const struct owed *o, uint64_t time_ns);    /* the first that ends later, or o->end */
uint64_t owed_time_ns(const struct owed *o, struct interval within);
bool is_delivery(const struct owed *o, const struct request *r);

struct outages {
    struct longest_wait longest;
    /* These two are exact only above the limit. */
    struct interval seen; /* the longest wait, with the time that was not owed */
    uint64_t gap_ns;      /* the most owed time between two deliveries, with the time before the wait began */
};
struct outages find_outages(const struct owed *owed);
/* Returns the whole outage of which `w` is a part beyond the limit. It may change the class and op of `w`. */
struct diagnosis whole_outage(const struct owed *owed, struct owed_wait *w);

struct due_operations requests_of(const struct timeline *t); /* the caller frees them */
uint64_t start_end_ns(const struct facts *f); /* the checks of performance leave out the time until then */

struct check_result judge_subject(const struct facts *f, const struct service_check *k, const struct subject *subject);
void service_describe(struct check_result *out, const char *format, ...) PRINTF_LIKE(2, 3);
/* If the verdict is unknown so far, says why the range is too wide: lateness between these times, or else `why`. */
void explain_range(const struct facts *f, uint64_t from_ns, uint64_t to_ns, const char *why, struct check_result *out);
/* If the check is valid so far, or has no description yet, makes it "not exercised", with this description. */
void service_not_exercised(struct check_result *out, const char *format, ...) PRINTF_LIKE(2, 3);
void service_cannot_check(struct check_result *out, const char *why); /* the verdict is undecided */
void service_skip(struct check_result *out, const char *why);         /* the verdict is valid */
/* Reports requests whose node is unknown. They are to blame if the verdict is unknown. */
void report_unknown_nodes(const struct service_check *k, size_t count, struct check_result *out);
void service_name_operation(struct check_result *out, uint32_t op); /* records op as the cause of the violation */

typedef void service_function(const struct timeline *t, const struct service_check *k, struct check_result *out);
#define SERVICE_CHECK(constant, name, ...) service_function judge_##name;
#include "base/builtin_checks.def"
