/* Facts: what each nemesis did, and what it still had to do. A nemesis here is an element of the scenario's field
 * `nemesis`, together with all that it has spawned. */
#pragma once

#include "harness/script/nemesis_log.h"
#include "history/history.h"

struct nemesis_facts {
    struct nemesis_log log;
    bool *skipped; /* for each fault of the history: --without or `harrow explain` made harrow skip it */
    size_t skipped_count;
    uint32_t dead; /* the nodes that are destroyed for good */
    /* The nodes that have had a twin, and those of them whose twin has become ready and sent something. */
    uint32_t twinned, proven_twins;
    uint32_t never_led; /* third-party nodes that harrow never saw leading, unless the shape says that none leads */
    uint32_t reporting_roles; /* the nodes that have reported a role, or for which the question has failed */

    /* Only if harrow has added spare slots that the scenario does not declare: */
    uint32_t named_spares; /* those that a nemesis has selected */
    bool spares_unasked;   /* no nemesis has gone on to ask for a membership change */

    bool drawn;            /* a hunt has drawn the scenario */
    uint32_t optional;     /* how many of the last nemeses come from anything {} */
    bool lists_operations; /* it has the field `operations`, as a shrunk one does */
    bool invariants;       /* the simulator checked the invariants of a bundled protocol to the end */
    bool node_programs;    /* the nodes are node programs, so service_facts.messages counts their messages */
    bool idle_links_ok;    /* the target has `idle_links=ok` */

    /* For a target whose nodes forget their state in a crash: */
    uint32_t crashes_spared; /* how many faults spared some of their nodes, so that a majority stayed up */
    bool crash_too_wide;     /* one fault alone asked for more than a minority */

    /* Only for messages: */
    bool workload_ended;     /* the workload ended before the scenario's time */
    bool names_no_leader;    /* the target file has neither `leader` nor `status` */
    bool leaderless;         /* its shape says that no node leads */
    bool moves_leader;       /* --set leader applies to the target */
    const char *role_error;  /* the last error in asking the nodes of a fallback for their roles, or NULL */
    const char *target;      /* its title */
    const char *idle_remark; /* only in runs without log.fallbacks: why a fault had no effect; may be NULL */
};
