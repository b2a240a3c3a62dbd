/* Finds out which of Maelstrom's workloads a node program serves, with a short simulated run of each. */
#include "harness/search/search.h"

#include <stdlib.h>

#include "targets/target.h"

/* The simple ones come last, since a node often still serves the exercises that it began with. A node for g-counter may
 * accept negative numbers, too, so pn-counter is chosen only by the name of the program. */
static const char *const workloads[] = {"broadcast",       "lin-kv",          "g-set", "g-counter",  "pn-counter",
                                        "txn-list-append", "txn-rw-register", "kafka", "unique-ids", "echo"};

static bool is_named_after(const char *program, const char *workload) {
    char *name = xstrdup(basename(program));
    for (char *at = name; (at = strchr(at, '_'));) *at = '-';
    bool found = strstr(name, workload);
    free(name);
    return found;
}

/* Sets *why to the reason if the run fails or is not valid. */
static bool serves(const struct run_options *hunt, const char *workload, struct error *why) {
    char *text = xformat("return maelstrom.trial \"%s\"", workload);
    struct run_options o = {.scenario_name = workload,
                            .scenario_text = bytes_str(text),
                            .target = hunt->target,
                            .world = "sim",
                            .mutant = hunt->mutant,
                            .seed = 1,
                            .invariants = true,
                            .interrupted = hunt->interrupted};
    struct run_result result;
    bool served = false;
    if (run_once(&o, &result, why) == 0) {
        for (const struct check_result *c = result.checks; c < result.checks + result.checks_count; c++)
            served |= strcmp(c->name, "serves") == 0 && c->verdict == VERDICT_VALID;
        error_set(why, "%s", result.why);
        run_result_free(&result);
    }
    free(text);
    return served;
}

const char *hunt_find_workload(const struct run_options *o, struct error *e) {
    struct error why = {{0}};
    for (int named = 1; named >= 0; named--) /* the name of the program saves time, but proves nothing */
        for (size_t i = 0; i < sizeof workloads / sizeof *workloads && !(o->interrupted && *o->interrupted); i++)
            if (is_named_after(target_of(o->target)->name, workloads[i]) == named && serves(o, workloads[i], &why))
                return workloads[i];
    error_set(e, "%s seems to serve none of Maelstrom's workloads; name one with --set workload=NAME. The last try: %s",
              o->target, why.text);
    return NULL;
}
