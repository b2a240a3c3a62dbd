/* harrow target: writes a new target file, and tries a target file step by step. */
#pragma once

#include "harness/cli/cli.h"

command_function command_target;
int target_check(struct cli *c, const char *spec); /* returns the exit status */
