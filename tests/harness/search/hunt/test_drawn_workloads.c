/* A hunt draws only workloads that the target can run. No server is needed: each workload that a shipped target is
 * offered runs on Raft, and the target's file must define every operation and step that the workload has sent. */
/* Tier: check */
#include <glob.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/file.h"
#include "harness/run/internal.h"
#include "harness/search/search.h"
#include "tests/support.h"

#define ANYTHING "harness/search/hunt/anything.lua"

/* Returns false and sets e if the target is not offered the workload. */
static bool draw(const char *target, const char *workload, struct buffer *out, struct error *e) {
    const struct script_set sets[] = {
        {"upkeep", "false"}, {"settings", "false"}, {"workload", workload}, {"faults", "none"}, {"time", "3"}};
    char *text = file_read_text(ANYTHING);
    struct run_options o = {.scenario_name = ANYTHING,
                            .scenario_text = bytes_str(text),
                            .target = target_of(target),
                            .world = WORLD_SIM,
                            .mutant = "",
                            .seed = 1,
                            .sets = sets,
                            .sets_count = sizeof sets / sizeof *sets};
    bool drawn = draw_scenario(&o, out, e);
    free(text);
    return drawn;
}

/* The files look a step up in a table of Lua or Python, or compare its name. */
static bool defines_step(const char *path, const char *step) {
    char *command = xformat("cat %s $(grep -q lib.etcd_txn %s && echo targets/shipped/lib/etcd_*.lua) | "
                            "grep -cE '(^  |[{,] |\\.|\\[\")%s(\"\\])?( =|,) |\"%s\": |== \"%s\"' >/dev/null",
                            path, path, step, step, step);
    bool found = system(command) == 0;
    free(command);
    return found;
}

static void expect_runnable(const char *path, const char *target, const char *workload) {
    struct buffer text = {};
    struct error e = {};
    struct run_result result;
    struct runner *r = runner_new();
    if (!draw(target, workload, &text, &e)) fail_msg("%s", e.text);
    struct run_options o = {.scenario_name = workload,
                            .scenario_text = bytes_str((char *)text.data),
                            .target = target_of("raft"),
                            .world = WORLD_SIM,
                            .mutant = "",
                            .seed = 1};
    if (runner_run(r, &o, &result, &e)) fail_msg("%s of %s: %s", workload, target, e.text);
    const struct requests *sent = &r->seen.requests;
    assert_true(sent->kinds_count > 0);
    for (const struct request_kind *k = sent->kinds; k < sent->kinds + sent->kinds_count; k++) {
        const char *function = history_function_name(r->history, k->f);
        if (!target_has_operation(target_of(target), function))
            fail_msg("%s is offered %s, but lacks the operation %s", target, workload, function);
        if (k->step != NO_STRING && !defines_step(path, history_text(r->history, k->step)))
            fail_msg("%s is offered %s, but lacks the step %s", target, workload, history_text(r->history, k->step));
    }
    run_result_free(&result);
    runner_free(r);
    buffer_free(&text);
}

static void expect_all_runnable(const char *path, const char *target) {
    static const char before_names[] = "this target and cluster have ";
    struct buffer unused = {};
    struct error e = {};
    if (!target_get(target, &e)) fail_msg("%s", e.text);
    if (!target_has_operation(target_of(target), "read")) return; /* it is not a store, and needs its own scenario */
    assert_false(draw(target, "unknown", &unused, &e));
    char *names = strstr(e.text, before_names), *rest;
    assert_non_null(names);
    for (char *name = strtok_r(names + strlen(before_names), ", ", &rest); name; name = strtok_r(nullptr, ", ", &rest))
        expect_runnable(path, target, name);
}

static void shipped_targets_can_run_what_they_are_offered(void **state) {
    skip_if_brief();
    glob_t files;
    assert_int_equal(glob("targets/shipped/*.lua", 0, nullptr, &files), 0);
    for (size_t i = 0; i < files.gl_pathc; i++) {
        const char *name = files.gl_pathv[i] + strlen("targets/shipped/");
        char *target = xformat("%.*s", (int)strcspn(name, "."), name);
        expect_all_runnable(files.gl_pathv[i], target);
        free(target);
    }
    globfree(&files);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(shipped_targets_can_run_what_they_are_offered)};
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
