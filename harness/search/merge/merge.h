/* merge: `harrow merge`, which joins the shards of a hunt, a suite or a comparison.
 *
 *   records.c  finds the shards' records, and which shards are missing, unfinished, repeated or unrelated
 *   merge.c    copies the stored runs, and calls the shards' command, which replays the records and runs no seeds */
#pragma once

#include "harness/cli/cli.h"

int command_merge(struct cli *c);
