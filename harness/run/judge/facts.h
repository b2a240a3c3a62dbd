/* What happened in a run, as plain data. The judge reads only this and the scenario's checks, so tests can judge tables
 * that they have drawn, and a stored run can be judged again. harness/run/facts/ collects and stores the facts.
 *
 * Times are nanoseconds since the run began. Sets of nodes are masks, with bit 0 for n1.
 *
 * A run records each request with its nodes and times, each answer to `status`, each fault with what it reached, and
 * each exit. The "main phase" is the part of a run in which the workload and the faults are active. Recovery and the
 * final reads follow it. */
#pragma once

#include "base/cluster/service_sets.h"
#include "harness/run/judge/exit_facts.h"
#include "harness/run/judge/load_facts.h"
#include "harness/run/judge/nemesis_facts.h"
#include "harness/run/judge/range.h"
#include "harness/run/judge/recovery_facts.h"
#include "harness/run/judge/service_facts.h"
#include "harness/run/judge/setup_facts.h"
#include "harness/run/judge/state_facts.h"
#include "harness/run/judge/test_facts.h"

struct facts {
    const struct history *history; /* the operations, faults (by their start) and samples; it holds interned texts */
    struct fault_scope *scopes;    /* what each fault of the history reached */
    uint32_t nodes, endpoints;     /* the endpoints are the nodes, and then the clients of each region */
    uint64_t end_ns;               /* when the main phase ended */
    uint64_t workload_end_ns;      /* when the workload ended, if the main phase went on for the faults; or 0 */
    struct lateness late;
    struct services application; /* the services of the target, if it has any */

    struct service_facts service;
    struct exit_facts exits;
    struct state_facts states;
    struct recovery_facts recovery;
    struct nemesis_facts nemeses;
    struct load_facts load;
    struct test_facts tests;
    struct setup_facts setup;

    struct arena arena; /* owns what the facts do not borrow from their run */
};

/* Returns when the clients stopped working. A rate says nothing about the time after that. */
static inline uint64_t load_end_ns(const struct facts *f) {
    return f->workload_end_ns && f->workload_end_ns < f->end_ns ? f->workload_end_ns : f->end_ns;
}
