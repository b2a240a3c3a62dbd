/* Tries a target in steps, and says how to correct the first one that fails. */
#pragma once

#include "harness/cli/cli.h"

int target_check(struct cli *c, const char *spec); /* returns an exit status */
