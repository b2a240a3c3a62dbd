/* compare: `harrow compare`, which runs one scenario with the same seeds on several targets and measures them.
 * A sweep repeats the comparison for each value of one or two parameters.
 *
 *   targets.c  turns the list of targets into the options of their runs
 *   runs.c     runs comparisons in the worker pool, and collects figures and verdicts
 *   axes.c     parses the values of --sweep
 *   fit.c      chooses the clients, the length and the processor costs for a point of a sweep
 *   grid.c     makes a comparison for each point
 *   json.c     comparisons and sweeps as JSON
 *   command.c  the command, and what it prints and writes
 *
 * `harrow tradeoffs` (tradeoffs.c) runs the comparisons that questions.c lists. */
#pragma once

#include "harness/cli/cli.h"

int command_compare(struct cli *c);
int command_tradeoffs(struct cli *c);
