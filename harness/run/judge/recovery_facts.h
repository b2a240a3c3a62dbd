/* Facts: what the cluster did after the faults. harrow waits for one thing after another, so no two waits overlap.
 * Each text may be NULL. */
#pragma once

#include "harness/worlds/world.h"

struct wait {
    bool began; /* otherwise harrow did not wait for this, and its facts are empty */
    uint64_t from_ns;
    uint64_t missing_ns; /* the last time at which harrow saw that the thing was still missing, or 0 */
    uint64_t until_ns;   /* when harrow saw the thing, or gave up */
};

struct node_view { /* a node at the end of a wait */
    bool up;       /* it runs and is ready */
    bool paused;
    bool third_party;
    bool silent; /* it has answered `status` or `ready` before, but not the latest question */
    enum role role;
    uint8_t leader;            /* the leader that it names, or NODE_NONE */
    uint32_t group;            /* the replicas of its data, itself included */
    uint32_t service;          /* the nodes of its service; 0 if the target has no services */
    bool service_was_led;      /* one of them has led in this run, and no separate member has taken over */
    bool several_leaders;      /* the service may have several */
    enum leader_count leaders; /* of its group */
    uint32_t led_with;         /* with LEADERS_ONE: the nodes of that group, if one of them has ever led */
    bool has_index, had_index; /* in its latest answer; in any */
    uint64_t applied_index;
    uint64_t last_index, state_hash; /* count only for a bundled node */
    uint64_t gained_ns;  /* when it last came closer than before to the index that it owes, in this wait; or 0 */
    const char *trouble; /* what keeps it from being up, if harrow knows */

    /* These are recorded only if harrow gave up. */
    bool exited;         /* its process has ended, and has not been started again */
    uint64_t exited_ns;  /* the latest end of its process */
    uint32_t exits;      /* how often its process has ended since healed_ns */
    const char *message; /* harrow's last message about it */
};

struct health_facts {
    struct wait wait;
    uint32_t members;           /* the members that are not destroyed, Byzantine or one-shot; only these have a view */
    uint32_t byzantine;         /* the nodes that have lied or had a twin */
    uint32_t byzantine_leaders; /* those of them that claim to lead */
    struct node_view nodes[NODES_MAX];
};

struct probe_context {      /* what harrow saw around a probe that failed; see probe_may_fail */
    bool is_custom;         /* only the target file knows the operation */
    bool is_failed_write;   /* it repeats a write of the workload that failed, and not one that was served */
    bool lacks_key;         /* the workload deletes keys, and has no request that could write this one again */
    bool was_refused;       /* the last try ended with a definite failure */
    bool has_unused_nodes;  /* it needed certain nodes, and none of them has served any request in the run */
    bool has_declared_duty; /* the target says which nodes must serve */
    bool adds_to_key;       /* it appends or adds, or it writes in a run that has overwritten no value */
    bool kind_works;        /* a request of its kind has been served since the faults ended */
    uint32_t key_failures;  /* how many of the workload's latest such requests on the key failed in a row */
    bool refused_by_all;    /* the other nodes were asked, too, and did not serve it */
    bool no_key_works;      /* then other keys and a new one were tried, and none was served */
};

struct request_wait { /* a request that harrow repeated until it was served, or gave up */
    uint32_t tries;   /* including one that was served; 0 if it was not sent */
    bool served;
    bool refused; /* a try of a probe was refused for most of its timeout, which no lost connection explains */
    uint64_t from_ns, failed_ns;    /* when the wait began, and when the last try that failed ended */
    uint8_t node;                   /* the node that had to serve it, or NODE_NONE for any */
    const char *name, *key, *error; /* the error is that of the last try that failed */
    bool target_file_error;         /* that error is a bug in the target file */
    uint32_t last_nodes;            /* as a mask, the node at which that try ended after a redirect; or 0 */
    uint64_t last_served_ns;        /* when the workload last had such a request served, or 0 */
    const char *leader_error;       /* after the last try, harrow asked the leader, which did not serve it either */
    uint8_t leader;                 /* only with leader_error */
    struct probe_context context;
    bool may_fail; /* harrow 0.4.0 stored this conclusion instead of the context */
};

struct final_read_facts {
    struct request_wait wait; /* a try repeats all reads that have failed; the wait begins when the first try ends */
    uint32_t failed;          /* in the last try */
    uint64_t stalled_ns;      /* if not 0, some were never sent, because they had made no progress for this long */
    uint32_t over_limit;      /* extra reads that were not sent, to limit the cost */
    uint32_t unanswered;      /* extra reads that a node neither answered nor refused */
    uint8_t unanswered_node;  /* the first such node */
    const char *unanswered_error;
};

struct digest_view { /* with neither flag, the node keeps no data */
    bool known, missing;
    uint32_t group; /* the nodes that should have the same digest, itself included */
    uint64_t hash;
    const char *version; /* only digests of one version can be compared */
    const char *text;    /* the digest, or why it is missing */
};

struct member_facts {
    uint32_t changes; /* how many have begun; the history has their outcomes */
    uint32_t voters, learners, dead;
    bool quorum_lost;  /* a forced change may have left no majority of the voters alive */
    bool has_conflict; /* two bundled nodes committed different members at one index */
    const char *conflict_text;

    /* The changes that the cluster owed, but had not made, when their time was up, and the longest time for which
     * one of them had then waited without progress and without another fault. */
    uint32_t ignored;
    uint64_t ignored_from_ns, ignored_until_ns;
    const char *ignored_text;

    /* The time without progress at the end of the wait for the members, and their state then. */
    uint64_t from_ns, until_ns;
    uint32_t differing; /* live members that list other members than the cluster has, or have not committed them */
    uint32_t unlisted;  /* live members that list none */
    bool joint;         /* the configuration is joint */
    bool open;          /* a change may still take effect */
    bool asking;        /* harrow is still asking for such a change */
    const char *state_text;
};

struct shortfall { /* a wait for each member to reach a number: an applied index, or 0 unanswered requests */
    struct wait wait;
    uint32_t nodes;          /* those that had not reached it when the wait ended */
    uint64_t reported, owed; /* by the first of them */
    uint64_t gained_ns;      /* each of them has come closer since then; 0 if one never did */
};

struct repetition { /* elections, or snapshots that nodes have installed, since the faults ended */
    uint32_t count; /* how many looks have shown a new one */
    uint32_t nodes; /* those that showed the last one */
    uint64_t last_ns;
    bool goes_on; /* harrow gave up, because they had not stopped when `settle` was over */
};

struct idle_facts { /* what a third-party cluster did while harrow sent it no requests */
    bool promises_catch_up;
    struct wait watch; /* before the final reads; it includes the wait of `lag` */
    struct repetition elections, snapshots;
    struct shortfall lag;
    struct shortfall last_lag, unanswered; /* after the probes */
};

struct recovery_facts {
    uint64_t healed_ns;   /* when every fault had ended */
    uint64_t limit_ns;    /* `settle` */
    uint64_t promised_ns; /* the target file's `recovery`, or 0 */
    bool several_leaders;
    bool compares_states;   /* false with --no-invariants */
    bool stopped;           /* the run was stopped before the last wait had ended */
    bool certain;           /* harrow stopped it, because another check had failed */
    uint32_t doubtful_jobs; /* as in struct world_activity */

    struct health_facts health;
    struct member_facts members;
    struct idle_facts idle;
    struct final_read_facts final_reads;
    struct request_wait *probes; /* those that were not served at the first try */
    size_t probes_count;
    uint32_t kinds_served;  /* the kinds of request whose probes were all served */
    uint32_t keys_left_out; /* probes of further keys that were not sent, to limit the cost */
    bool some_nodes;        /* not every kind was served through every node */
    /* In a run that cannot make last calls: when the first read, write and probe of any kind was served; or 0. */
    uint64_t unwatched_until_ns[3];
    /* The second look at the nodes. If a request was not served, harrow looks once and does not wait. */
    struct health_facts replicas;
    struct wait digest_wait; /* here, missing_ns is when two digests last differed */
    struct digest_view digests[NODES_MAX];
    /* Waits that decide nothing by themselves: earlier ones for the nodes or replicas, and those of extra reads. */
    struct wait *other_waits;
    size_t other_waits_count;
};
