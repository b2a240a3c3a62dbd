/* Every shipped scenario, on every protocol, has the trace that it had when tests/traces.txt was written: a change that
 * should not change behaviour did not. A line is a scenario, a protocol and the trace hashes of the seeds 1, 2, ...; by
 * default seed 1 is run, and only the first protocol runs every scenario. HARROW_TEST_LONG=1 runs everything, and
 * HARROW_TEST_QUICK=1 only a few scenarios. */
/* Tier: check */
/* Tier: nightly includes-lower HARROW_TEST_LONG=1 */
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "harness/run/run.h"
#include "targets/node/catalogue.h"

static uint64_t trace_hash(struct runner *r, const char *scenario, const char *target, uint64_t seed) {
    struct run_options o = {.target = target, .world = "sim", .mutant = "", .seed = seed, .invariants = true};
    struct run_result result;
    struct error e = {{0}};
    char *name = NULL;
    if (script_find(scenario, &name, &o.scenario_text, &e)) fail_msg("%s: %s", scenario, e.text);
    o.scenario_name = name;
    if (runner_run(r, &o, &result, &e)) fail_msg("%s on %s: %s", scenario, target, e.text);
    uint64_t hash = result.trace_hash;
    run_result_free(&result);
    free((void *)(uintptr_t)o.scenario_text.data);
    free(name);
    return hash;
}

static void traces_are_as_they_were(void **state) {
    const struct protocol *protocol = *state;
    uint64_t seeds = getenv("HARROW_TEST_LONG") ? UINT64_MAX : 1;
    uint32_t scenarios = 0, runs = 0, differ = 0, step = protocol == protocol_at(0) || seeds > 1 ? 1 : 2;
    if (getenv("HARROW_TEST_QUICK")) step *= 24;
    char line[1024], scenario[64], target[64];
    int used;
    struct runner *r = runner_new();
    FILE *file = fopen("tests/traces.txt", "re");
    assert_non_null(file);
    while (fgets(line, sizeof line, file)) {
        assert_int_equal(sscanf(line, "%63s %63s%n", scenario, target, &used), 2);
        if (protocol_find(target) != protocol || scenarios++ % step) continue;
        char *at = line + used, *next;
        for (uint64_t seed = 1; seed <= seeds; seed++, at = next) {
            uint64_t wanted = strtoull(at, &next, 16);
            if (next == at) break;
            uint64_t got = trace_hash(r, scenario, target, seed);
            runs++;
            if (got == wanted) continue;
            differ++;
            fprintf(stderr, "%s on %s, seed %" PRIu64 ": trace hash %016" PRIx64 ", not %016" PRIx64 "\n", scenario,
                    target, seed, got, wanted);
        }
    }
    fclose(file);
    runner_free(r);
    assert_true(runs > 0);
    assert_int_equal(differ, 0);
}

int main(void) {
    int failed = 0;
    for (size_t i = 0; protocol_at(i); i++) {
        const struct CMUnitTest tests[] = {
            {protocol_at(i)->name, traces_are_as_they_were, .initial_state = (void *)(uintptr_t)protocol_at(i)}};
        failed |= cmocka_run_group_tests(tests, NULL, NULL);
    }
    return failed;
}
