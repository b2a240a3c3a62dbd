/* Planted bugs show without the invariants, in the history or in the final states of the nodes. The correct code is not
 * accused under the same conditions. planted.sh shows each bug with the invariants.
 * */
/* Tier: nightly */
#include "harness/worlds/world.h"
#include "tests/harness/worlds/sim/sim_driver.h"
#include "tests/support.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { ALL_FAULTS = (1u << FAULT_KINDS) - 1 };

static struct driver d; /* large */

enum conditions {
    USUAL,
    OPEN_LOOP,    /* many pinned clients, each seldom: somebody still asks a deposed leader, which is slow to notice */
    LATE_ANSWERS, /* the same, and the first two nodes are answered late */
    RACE,         /* lossy links, short patience, few keys: several try to finish the same thing at once */
    COMPACTION,   /* a snapshot every few entries; messages come late and twice */
};
struct hunt {
    const char *mutant;
    enum read_mode reads;
    uint32_t nodes, faults;
    uint32_t seeds; /* enough to see the bug, with room to spare; 0: only the correct code runs in these conditions */
    enum conditions conditions;
};
static const struct hunt hunts[] = {
    {"raft/count-duplicate-votes", READ_INDEX, 5, 1u << FAULT_LINK, 0, USUAL},
    {"raft/commit-past-match", READ_INDEX, 3, 1u << FAULT_LINK, 400, USUAL},
    {"raft/vote-without-log-check", READ_INDEX, 5, ALL_FAULTS, 120, USUAL},
    {"raft/no-append-fsync", READ_INDEX, 3, 1u << FAULT_POWER, 100, USUAL},
    {"raft/purged-is-conflict", READ_INDEX, 5, 1u << FAULT_LINK | 1u << FAULT_KILL, 0, COMPACTION},
    {"raft/read-before-own-commit", READ_INDEX, 5, ALL_FAULTS, 500, USUAL},
    {"raft/leader-reads-locally", READ_INDEX, 5, 1u << FAULT_LINK, 100, OPEN_LOOP},
    {"raft/lease-from-ack", READ_LEASE, 5, 1u << FAULT_PAUSE, 200, LATE_ANSWERS},
    {"multipaxos/no-promise-fsync", READ_INDEX, 5, ALL_FAULTS, 0, USUAL},
    {"multipaxos/first-reply", READ_INDEX, 3, 1u << FAULT_LINK, 0, USUAL},
    {"multipaxos/skip-gaps", READ_INDEX, 5, 1u << FAULT_LINK | 1u << FAULT_KILL, 40, RACE},
    {"multipaxos/stale-lease", READ_LEASE, 3, 1u << FAULT_LINK, 80, OPEN_LOOP},
    {"paxos/failed-cas-unordered", READ_INDEX, 5, ALL_FAULTS, 5, USUAL},
    {"epaxos/one-ballot", READ_INDEX, 5, 1u << FAULT_LINK | 1u << FAULT_KILL, 0, RACE},
    {"epaxos/fast-despite-changes", READ_INDEX, 5, ALL_FAULTS, 5, USUAL},
    {"epaxos/small-fast-quorum", READ_INDEX, 5, ALL_FAULTS, 40, USUAL},
    {"epaxos/leader-ignored", READ_INDEX, 5, ALL_FAULTS, 400, USUAL},
    {"epaxos/no-union", READ_INDEX, 5, ALL_FAULTS, 5, USUAL},
    {"epaxos/no-tie-break", READ_INDEX, 5, ALL_FAULTS, 5, USUAL},
    {"epaxos/execute-early", READ_INDEX, 5, ALL_FAULTS, 5, USUAL},
};

/* On all links, until the end. */
static void trouble_links(uint32_t nodes, struct link_condition trouble) {
    struct fault_spec f = {.kind = FAULT_LINK, .link = trouble};
    struct error e;
    for (uint32_t i = 0; i < nodes; i++) f.links[i] = (1u << nodes) - 1;
    assert_true(d.world->ops->fault_begin(d.world, &f, &e));
}

static void delay_answers(uint32_t nodes) {
    struct fault_spec late = {.kind = FAULT_LINK, .link = {.delay_ns = 220 * NS_PER_MS}};
    struct error e;
    for (uint32_t i = 2; i < nodes; i++) late.links[i] = 3;
    assert_true(d.world->ops->fault_begin(d.world, &late, &e));
}

static struct world_config hunt_config(const struct hunt *h, const char *mutant, uint64_t seed) {
    static char target[32];
    struct world_config c = driver_config(seed);
    snprintf(target, sizeof target, "%.*s", (int)strcspn(h->mutant, "/"), h->mutant);
    c.target = target;
    c.mutant = mutant;
    c.reads = h->reads;
    c.nodes = h->nodes;
    if (h->conditions == RACE) {
        c.clients = 20;
        c.election_timeout_ns = 150 * NS_PER_MS;
        c.heartbeat_ns = 30 * NS_PER_MS;
    } else if (h->conditions == COMPACTION) {
        c.snapshot_entries = 8;
    } else if (h->conditions != USUAL) {
        c.clients_pinned = true;
        c.clients = 150;
        c.clock_drift_ppm_max = 1000;
        c.heartbeat_ns = h->conditions == OPEN_LOOP ? 200 * NS_PER_MS : 0;
    }
    return c;
}

static enum world_end hunt_run(const struct hunt *h, const struct world_config *c, bool *settled) {
    driver_init(&d, c);
    d.fault_kinds = h->faults;
    if (h->conditions == OPEN_LOOP || h->conditions == LATE_ANSWERS) d.think_ns = 200 * NS_PER_MS;
    if (h->conditions == LATE_ANSWERS) delay_answers(c->nodes);
    if (h->conditions == RACE) d.keys = 2;
    if (h->conditions == RACE) trouble_links(c->nodes, (struct link_condition){.loss_ppm = 330000});
    const struct link_condition disorder = {
        .duplicate_ppm = 500000, .reorder_ppm = 300000, .jitter_ns = 100 * NS_PER_MS};
    if (h->conditions == COMPACTION) trouble_links(c->nodes, disorder);
    return driver_run(&d, 20, settled);
}

static void mutants_are_seen_in_the_history_or_the_final_states(void **state) {
    if (getenv("HARROW_TEST_QUICK")) skip_because("it takes too long in a slow variant");
    for (size_t i = 0; i < sizeof hunts / sizeof *hunts; i++) {
        const struct hunt *h = &hunts[i];
        uint64_t seed = 0, found = 0;
        while (!found && ++seed <= h->seeds) {
            struct world_config c = hunt_config(h, h->mutant, seed);
            c.invariants = false;
            bool settled;
            const char *why;
            hunt_run(h, &c, &settled);
            assert_null(d.world->ops->violation(d.world, nullptr));
            found = driver_judge(&d, &why) == VERDICT_INVALID || !settled ? seed : 0;
            if (!settled) why = "the nodes do not agree in the end";
            if (found) print_message("%-28s seed %3ju: %s\n", h->mutant, found, why);
            driver_free(&d);
        }
        if (h->seeds && !found) fail_msg("%s is not seen within %u seeds", h->mutant, h->seeds);
    }
}

static bool same_conditions(const struct hunt *a, const struct hunt *b) {
    size_t target = strcspn(a->mutant, "/") + 1;
    return strncmp(a->mutant, b->mutant, target) == 0 && a->reads == b->reads && a->nodes == b->nodes &&
           a->faults == b->faults && a->conditions == b->conditions;
}

static bool first_of_its_conditions(size_t i) {
    for (size_t before = 0; before < i; before++)
        if (same_conditions(&hunts[before], &hunts[i])) return false;
    return true;
}

static void correct_code_is_not_accused_where_mutants_are_caught(void **state) {
    for (size_t i = 0; i < sizeof hunts / sizeof *hunts; i++) {
        const struct hunt *h = &hunts[i];
        for (uint64_t seed = first_seed(); seed < first_seed() + rounds(12) && first_of_its_conditions(i); seed++) {
            struct world_config c = hunt_config(h, "", seed);
            bool settled;
            enum world_end end = hunt_run(h, &c, &settled);
            const char *why = driver_complaint(&d, end, settled);
            if (why) fail_msg("%s, seed %ju: %s", h->mutant, seed, why);
            driver_free(&d);
        }
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(mutants_are_seen_in_the_history_or_the_final_states),
        cmocka_unit_test(correct_code_is_not_accused_where_mutants_are_caught),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
