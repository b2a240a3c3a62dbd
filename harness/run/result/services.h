/* The services of a target, in a run and in its results. */
#pragma once

#include <stdio.h>

#include "base/cluster/services.h"
#include "base/json.h"
#include "harness/run/judge/test_failures.h"
#include "harness/script/script.h"

/* Returns -1 with e set if a check of the scenario, which has this name, cannot judge these services. */
[[nodiscard]] int services_check_scenario(const struct services *all, const struct scenario *s, const char *name,
                                          struct error *e);
struct run_result;
void services_note(const struct target *t, struct run_result *out); /* of what harrow changed or ignored */

json_t *failure_groups_json(const struct failure_groups *all);
double cpu_total_seconds(json_t *cpu);        /* `cpu` is as in struct run_result, and may be NULL */
void cpu_add_json(json_t *root, json_t *cpu); /* in JSON, harrow's time includes that of the simulated kernel */
/* Prints a line with the programs that took the most CPU time, unless all took little. The rate is 0 for one run. */
void cpu_print(FILE *out, json_t *cpu, double seeds_per_minute);

/* These two need the names of the nodes. The masks are those of struct check_result. */
json_t *services_json(const struct services *all); /* NULL without services */
void json_add_location(json_t *object, uint32_t lies_in, uint32_t seen_through);
