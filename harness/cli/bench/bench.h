/* bench: the commands that measure performance.
 *
 *   bench.c      `harrow bench`, which measures harrow itself; each benchmark is a file bench_NAME.c
 *   histories.h  generates large histories, for `bench check` and for the tests of the checkers */
#pragma once

#include "harness/cli/cli.h"

int command_bench(struct cli *c);
