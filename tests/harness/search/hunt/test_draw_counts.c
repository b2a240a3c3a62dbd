/* Hunts draw each feature often enough, and also together with the workload or check that would expose a bug in it.
 * This draws scenarios without running them, and prints the counts. A floor is about 60 % of a count. If a change of
 * the draws starves a row, correct the draws, not the floor. */
/* Tier: check */
#include <regex.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "harness/search/search.h"
#include "tests/support.h"

enum { PATTERNS_MAX = 3 };

struct feature {
    const char *name;
    uint32_t floor;
    const char *patterns[PATTERNS_MAX]; /* a scenario must match all of these */
};

#define MANY_KEYS "keys = [0-9]{3}"
#define DELETES "delete = "
#define CATCHING_UP "catches_up"
#define LEASE_READS "reads = \"lease\""
#define TIMED_WORKLOAD "workload = (leases|lock|election|registry|jobs) "
#define WALL_CLOCK "clock\\.(skew|jump|strobe)"
#define POWER_LOSS "disk\\.power_loss"
#define CHANGES "churn \\{|voters = "
#define SNAPSHOTS "snapshot_entries = (4|8|20),"
#define RECOVERY "throughput_recovers"
#define LARGE_VALUES "value_bytes = "
#define NARROW_LINKS "bandwidth = |network\\.rate"

static const struct feature of_protocols[] = {
    {"many keys", 21, {MANY_KEYS}},
    {"many keys, deletes", 12, {MANY_KEYS, DELETES}},
    {"many keys, catching up", 12, {MANY_KEYS, CATCHING_UP}},
    {"many keys, deletes, catching up", 8, {MANY_KEYS, DELETES, CATCHING_UP}},
    {"many keys, frequent snapshots", 13, {MANY_KEYS, SNAPSHOTS}},
    {"a restored backup", 10, {"operator\\.restore", "restored\\(\\)"}},
    {"a rolling restart", 3, {"operator\\.restart"}},
    {"a replaced node", 5, {"operator\\.replace"}},
    {"a reconciled size", 3, {"operator\\.reconcile"}},
    {"an evacuated region", 4, {"operator\\.evacuate"}},
    {"catching up", 39, {CATCHING_UP}},
    {"catching up, frequent snapshots", 25, {CATCHING_UP, SNAPSHOTS}},
    {"deletes", 37, {DELETES}},
    {"large values", 34, {LARGE_VALUES}},
    {"large values, narrow links", 6, {LARGE_VALUES, NARROW_LINKS}},
    {"membership changes", 42, {CHANGES}},
    {"membership changes, frequent snapshots", 23, {CHANGES, SNAPSHOTS}},
    {"membership changes, power losses", 14, {CHANGES, POWER_LOSS}},
    {"power losses, small segments", 19, {POWER_LOSS, "segment_bytes = 512"}},
    {"disk errors", 11, {"disk\\.error"}},
    {"full disks", 9, {"disk\\.full"}},
    {"lease reads, pinned clients", 50, {LEASE_READS, "pinned = true"}},
    {"lease reads, drifting clocks", 15, {LEASE_READS, "clock\\.drift"}},
    {"lease reads, pauses", 18, {LEASE_READS, "process\\.pause"}},
    {"watches, frequent snapshots", 12, {"workload = (watch|registry) ", SNAPSHOTS}},
    {"regions", 35, {"regions = "}},
    {"CPU costs", 47, {"costs = \"measured\""}},
    {"a surge, slow CPUs", 1, {"surge = ", "write_cost", RECOVERY}},
    {"a surge, narrow links", 1, {"surge = ", NARROW_LINKS, RECOVERY}},
    {"a slowdown, slow CPUs", 1, {"process\\.slow", "write_cost", RECOVERY}},
    {"a closed loop, narrow links", 1, {"rate = 0,", NARROW_LINKS, "throughput \\{"}},
    {"many clients far away", 1, {"clients = 600", "latency \\{"}},
    {},
};

static const struct feature of_processes[] = {
    {"the wall clock", 28, {WALL_CLOCK}},
    {"leases or locks, the wall clock", 4, {TIMED_WORKLOAD, WALL_CLOCK}},
    {"lease reads, the wall clock", 16, {LEASE_READS, WALL_CLOCK}},
    {"a restored backup", 5, {"operator\\.restore", "restored\\(\\)"}},
    {"catching up", 22, {CATCHING_UP}},
    {"membership changes", 29, {CHANGES}},
    {"power losses", 74, {POWER_LOSS}},
    {"full disks", 25, {"disk\\.full"}},
    {"large values, broken connections", 18, {LARGE_VALUES, "network\\.reset"}},
    {},
};

/* Returns the text of each seed from 1 on. */
static struct buffer *draw_scenarios(const char *target, uint32_t seeds) {
    struct run_options o = {
        .target = target_of(target), .world = WORLD_SIM, .mutant = "", .scenario_name = "drawn.lua"};
    struct buffer *texts = xcalloc(seeds, sizeof *texts);
    struct error e;
    o.scenario_text = bytes_str("return drawn_scenario()");
    for (o.seed = 1; o.seed <= seeds; o.seed++)
        if (!draw_scenario(&o, &texts[o.seed - 1], &e)) fail_msg("seed %lu: %s", o.seed, e.text);
    return texts;
}

static uint32_t count_matches(const struct feature *f, const struct buffer *texts, uint32_t seeds) {
    bool *lacks = xcalloc(seeds, sizeof *lacks);
    for (size_t p = 0; p < PATTERNS_MAX && f->patterns[p]; p++) {
        regex_t pattern;
        assert_int_equal(regcomp(&pattern, f->patterns[p], REG_EXTENDED | REG_NOSUB), 0);
        for (uint32_t i = 0; i < seeds; i++)
            lacks[i] = lacks[i] || regexec(&pattern, (const char *)texts[i].data, 0, nullptr, 0) != 0;
        regfree(&pattern);
    }

    uint32_t count = 0;
    for (uint32_t i = 0; i < seeds; i++) count += !lacks[i];
    free(lacks);
    return count;
}

static void expect_floors(const char *target, uint32_t seeds, const struct feature *features) {
    skip_if_brief();
    struct buffer *texts = draw_scenarios(target, seeds);
    uint32_t starved = 0;
    for (const struct feature *f = features; f->name; f++) {
        uint32_t count = count_matches(f, texts, seeds);
        printf("%s: %3u of %u draws have %s%s\n", target, count, seeds, f->name, count < f->floor ? " (too few)" : "");
        starved += count < f->floor;
    }
    for (uint32_t i = 0; i < seeds; i++) buffer_free(&texts[i]);
    free(texts);
    assert_int_equal(starved, 0);
}

static void no_feature_of_a_protocol_is_starved(void **state) {
    (void)state;
    expect_floors("raft", 600, of_protocols);
}

static void no_feature_of_the_real_process_is_starved(void **state) {
    (void)state;
    expect_floors("raft:process=true", 300, of_processes);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(no_feature_of_a_protocol_is_starved),
                                       cmocka_unit_test(no_feature_of_the_real_process_is_starved)};
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
