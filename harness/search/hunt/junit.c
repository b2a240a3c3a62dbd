/* Writes the result of a hunt as JUnit XML: a test case for each cause of failures, and one for the hunt itself. */
#include "base/json.h"
#include "harness/search/internal.h"

#include <stdlib.h>

#include "harness/search/shard.h"
#include "reports/reports.h"

static struct test_case case_of_cause(const struct hunt *h, const char *cause, const json_t *group) {
    struct run_options o = h->options;
    o.seed = (uint64_t)json_integer_at(group, "seed");
    uint64_t count = (uint64_t)json_integer_at(group, "count");
    char *replay = run_replay_command(&o);
    char *detail = xformat("seed %lu  %s\n  %s\n%lu seed%s failed like this\n", o.seed, json_string_at(group, "why"),
                           replay, count, plural(count));
    free(replay);
    return (struct test_case){o.scenario_name, cause, 0, CASE_FAILED, detail};
}

int hunt_write_junit(const struct hunt *h, const char *path, struct error *e) {
    struct test_case *cases = xcalloc(json_object_size(h->causes) + 1, sizeof *cases);
    const char *cause, *why = h->failed ? shard_gaps(h->shard) : hunt_why_unknown(h);
    const json_t *group;
    size_t count = 0;
    json_object_foreach(h->causes, cause, group) cases[count++] = case_of_cause(h, cause, group);
    if (*why || !count)
        cases[count++] = (struct test_case){h->options.scenario_name, "the hunt", h->wall_seconds,
                                            *why ? CASE_ERROR : CASE_PASSED, xstrdup(why)};
    int failed = report_junit(path, cases, count, e);
    for (size_t i = 0; i < count; i++) free((void *)(uintptr_t)cases[i].detail);
    free(cases);
    return failed;
}
