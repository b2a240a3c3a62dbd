/* bench: `harrow bench`, which measures harrow itself.
 *
 *   bench.c      selects a benchmark; the files bench_*.c implement them
 *   known_bugs.h lists and recognizes the known bugs of real systems, for `bench hunt`
 *   listed_bugs.h does the same for the bugs in a file
 *   histories.h  generates large histories, for `bench check` and for the tests of the checkers */
#pragma once

#include "harness/cli/cli.h"

int command_bench(struct cli *c);

/* Each benchmark returns an exit status. */
int bench_check(struct cli *c);
int bench_costs(struct cli *c);
int bench_frozen(struct cli *c);
int bench_hunt(struct cli *c);
int bench_local(struct cli *c);
int bench_sim(struct cli *c);
int bench_switch(struct cli *c);
int bench_third_party(struct cli *c);

/* Hunts with this scenario for the known bugs of each real system, or of --target. Appends an object for each. */
[[nodiscard]] int bench_known_bugs(struct cli *c, const char *scenario, json_t *rows, struct error *e);
/* The same for the bugs of --target that the file of --bugs lists. */
[[nodiscard]] int bench_listed_bugs(struct cli *c, const char *scenario, json_t *rows, struct error *e);
const char *bench_target_name(const struct cli *c); /* of --target, without its settings; a result of text_printf */
uint64_t total_cpu_ns(void);                        /* of this process and its children that have ended */

/* With --json, prints the figures and a description of the machine. Always frees `figures`. */
void bench_print_figures(const struct cli *c, const char *name, json_t *figures);
