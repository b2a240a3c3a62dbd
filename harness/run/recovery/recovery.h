/* The recovery: what harrow does from the end of the faults to the end of a run. It waits for the nodes, reads all
 * keys, and probes each kind of request. It decides only when to stop waiting; judge/recovery.c gives the verdict.
 *
 *   recovery.c     the order of the steps, and the loop that repeats requests
 *   settle.c       waits for nodes, members, replicas and digests
 *   idle.c         watches a third-party cluster while it gets no requests
 *   final_reads.c  the workload's final operations
 *   node_reads.c   the same reads through every other node
 *   probes.c       each kind of request on its keys, and through the nodes that must serve */
#pragma once

#include "harness/run/drive/drive.h"

struct early_judge { /* a long wait ends if the run is invalid anyway */
    bool (*nodes_have_failed)(const struct runner *r, size_t failures); /* judges only so many of the logged failures */
    bool (*history_is_invalid)(const struct runner *r);
    uint64_t (*waited_before_ns)(const struct runner *r, uint64_t time_ns); /* see recovery_waited_before_ns */
};

/* Returns how many of the logged failures have their place, on which their excuse may depend. */
size_t named_failures(const struct world_activity *a);

uint64_t declared_election_timeout_ns(const struct runner *r); /* of a target file; 0 if it is unknown */

struct recovery *recovery_new(const struct early_judge *judge);
void recovery_reset(struct recovery *v);
void recovery_free(struct recovery *v);

void recovery_run(struct runner *r); /* call it when all faults have ended */

const struct recovery_facts *recovery_observed(const struct recovery *v);
bool recovery_gave_up(const struct recovery *v); /* a wait has failed, so harrow has skipped the later ones */
bool recovery_cut_final_short(
    const struct recovery *v); /* the workload's `final` had not ended when harrow stopped it */
