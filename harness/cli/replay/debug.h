/* harrow replay with --debug, --core or --shell: repeats a run up to a moment, and hands it over. See docs/debugger.md.
 *   debug.c      reads the options, and hands a node over
 *   until.c      finds the moment of --until
 *   core.c       writes core files
 *   debugger.c   runs the debugger or the shell */
#pragma once

#include "harness/cli/cli.h"

bool debug_is_wanted(const struct cli *c);
repeat_function debug_replay;
