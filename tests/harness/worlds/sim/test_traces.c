/* Every shipped scenario has the traces that tests/traces.txt records, so a change that should not alter behaviour did
 * not. A row of that file is "SCENARIO TARGET [time=SECONDS] HASH...", with the hashes of the seeds 1, 2, and so on.
 * A hash is the `trace_hash` of `harrow run --json`. The rows' order selects the runs:
 *
 *     HARROW_TEST_QUICK=1   seed 1 of each protocol's first row
 *     by default            also seed 1 of each scenario's first row, and of every fifth row
 *     HARROW_TEST_LONG=1    HARROW_TEST_PERCENT of all hashes, chosen by HARROW_TEST_SEED */
/* Tier: check */
/* Tier: nightly HARROW_TEST_LONG=1 */
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/embedded.h"
#include "harness/run/command.h"
#include "harness/run/run.h"
#include "targets/node/catalogue.h"
#include "tests/support.h"

#define ROW_STEP 5 /* many scenarios have four rows, so this step takes their protocols in turn */

/* The scenarios without a row, because the simulator refuses them for every bundled protocol. */
static const char *const refused[] = {
    /* These need a Maelstrom node program. */
    "broadcast", "echo", "g-counter", "g-set", "kafka", "pn-counter", "unique-ids",
    /* These need the operation `members` or `list`. */
    "hash-ring", "list-and-watch", "membership",
    /* These need real processes, whose traces depend on the build and its libraries. */
    "races", "rolling-upgrade", nullptr};

struct trace {
    char scenario[64], target[64];
    const struct protocol *protocol;
    uint64_t time_s; /* 0: the scenario's own time */
    uint64_t seed, hash;
    bool is_chosen;
};
static struct trace *traces;
static uint32_t traces_count;

static const struct trace *first_of_scenario(const char *scenario) {
    for (uint32_t i = 0; i < traces_count; i++)
        if (!strcmp(traces[i].scenario, scenario)) return &traces[i];
    return nullptr;
}

static const struct trace *first_of_protocol(const struct protocol *protocol) {
    for (uint32_t i = 0; i < traces_count; i++)
        if (traces[i].protocol == protocol) return &traces[i];
    return nullptr;
}

static void read_row(const char *line) {
    struct trace t = {};
    int used;
    assert_int_equal(sscanf(line, "%63s %63s%n", t.scenario, t.target, &used), 2);
    line += used;
    if (sscanf(line, " time=%" SCNu64 "%n", &t.time_s, &used) == 1) line += used;
    t.protocol = protocol_find(t.target);

    for (; sscanf(line, "%" SCNx64 "%n", &t.hash, &used) == 1; line += used) {
        t.seed++;
        traces = xrealloc(traces, (traces_count + 1) * sizeof *traces);
        traces[traces_count++] = t;
    }
    if (!t.protocol || !t.seed || *line != '\n') fail_msg("the row of %s on %s is malformed", t.scenario, t.target);
}

/* Takes each trace with the probability "still wanted / still left", which gives exactly the wanted number. */
static void choose_sample(void) {
    struct prng random;
    prng_seed(&random, first_seed(), 0);
    uint32_t wanted = rounds(traces_count);
    for (uint32_t i = 0; i < traces_count; i++) {
        traces[i].is_chosen = prng_below(&random, traces_count - i) < wanted;
        wanted -= traces[i].is_chosen;
    }
}

static void choose_rows(bool is_quick) {
    uint32_t row = 0;
    for (struct trace *t = traces; t < traces + traces_count; t++) {
        if (t->seed != 1) continue;
        bool is_default = ++row % ROW_STEP == 0 || t == first_of_scenario(t->scenario);
        t->is_chosen = t == first_of_protocol(t->protocol) || (is_default && !is_quick);
    }
}

static int load_traces(void **state) {
    char line[1024];
    FILE *file = fopen("tests/traces.txt", "re");
    assert_non_null(file);
    while (fgets(line, sizeof line, file)) read_row(line);
    fclose(file);

    bool is_quick = getenv("HARROW_TEST_QUICK");
    if (getenv("HARROW_TEST_LONG") && !is_quick)
        choose_sample();
    else
        choose_rows(is_quick);
    return 0;
}

static int simulate(struct runner *r, const char *scenario, struct run_options o, struct run_result *result,
                    struct error *e) {
    char *name = nullptr;
    if (script_find(scenario, &name, &o.scenario_text, e)) fail_msg("%s: %s", scenario, e->text);
    o.scenario_name = name;
    o.world = WORLD_SIM;
    o.mutant = "";
    o.invariants = true;
    int status = runner_run(r, &o, result, e);
    free((void *)(uintptr_t)o.scenario_text.data);
    free(name);
    return status;
}

static uint64_t trace_hash(struct runner *r, const struct trace *t) {
    struct run_options o = {.target = target_of(t->target), .seed = t->seed, .time_ns = t->time_s * NS_PER_S};
    struct run_result result;
    struct error e = {};
    if (simulate(r, t->scenario, o, &result, &e)) fail_msg("%s on %s: %s", t->scenario, t->target, e.text);
    if (t->time_s && !result.faults) fail_msg("%s on %s ends before its first fault", t->scenario, t->target);
    uint64_t hash = result.trace_hash;
    run_result_free(&result);
    return hash;
}

static void every_scenario_and_protocol_has_a_row(void **state) {
    uint32_t scenarios = 0;
    for (size_t i = 0; i < embedded_files_count; i++) {
        char name[64];
        if (sscanf(embedded_files[i].name, "scenarios/%63[^.]", name) != 1) continue;
        bool is_listed = first_of_scenario(name);
        for (size_t k = 0; refused[k]; k++) is_listed |= !strcmp(refused[k], name);
        if (!is_listed) fail_msg("add the row \"%s raft 0\" to tests/traces.txt; this test then prints its hash", name);
        scenarios++;
    }
    assert_true(scenarios > 0);

    for (size_t i = 0; protocol_at(i); i++)
        if (!first_of_protocol(protocol_at(i))) fail_msg("add a row for %s to tests/traces.txt", protocol_at(i)->name);
}

static void scenarios_without_a_row_are_refused(void **state) {
    skip_if_brief();
    struct runner *r = runner_new();
    for (size_t k = 0; refused[k]; k++)
        for (size_t i = 0; protocol_at(i); i++) {
            struct run_options o = {.target = target_of(protocol_at(i)->name), .seed = 1};
            struct run_result result;
            struct error e = {};
            if (simulate(r, refused[k], o, &result, &e) != EXIT_USAGE)
                fail_msg("%s is not refused on %s; add a row to tests/traces.txt", refused[k], o.target->spec);
        }
    runner_free(r);
}

static void traces_are_as_they_were(void **state) {
    uint32_t runs = 0, differ = 0;
    struct runner *r = runner_new();
    for (const struct trace *t = traces; t < traces + traces_count; t++) {
        if (!t->is_chosen) continue;
        uint64_t got = trace_hash(r, t);
        runs++;
        if (got == t->hash) continue;
        differ++;
        fprintf(stderr, "%s on %s, seed %" PRIu64 ": trace hash %016" PRIx64 ", not %016" PRIx64 "\n", t->scenario,
                t->target, t->seed, got, t->hash);
    }
    runner_free(r);
    printf("# compared %" PRIu32 " of %" PRIu32 " hashes\n", runs, traces_count);
    assert_true(runs > 0);
    assert_int_equal(differ, 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_scenario_and_protocol_has_a_row),
        cmocka_unit_test(scenarios_without_a_row_are_refused),
        cmocka_unit_test(traces_are_as_they_were),
    };
    int failed = cmocka_run_group_tests(tests, load_traces, nullptr);
    free(traces);
    return failed;
}
