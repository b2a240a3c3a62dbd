/* suite: `harrow test`, which runs scenarios as a regression suite.
 *
 *   load.c      finds the scenarios, and makes tests of them
 *   suite.c     distributes their seeds to the workers, and decides the exit status
 *   baseline.c  compares their figures with those of an earlier suite
 *   keys.c      finds a test in a baseline file
 *   report.c    prints the results as text, as JSON, and as test cases for CI servers */
#pragma once

#include "harness/cli/cli.h"

int command_test(struct cli *c);
