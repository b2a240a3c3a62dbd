/* runtime, private to harness/script: the parts of a scenario that execute during a run. Nemeses are coroutines that
 * sleep on the world's clock and inject faults. Generators in Lua are wrapped as a struct generator. */
#pragma once

#include "harness/script/sandbox/sandbox.h"

extern const luaL_Reg nemesis_globals[];
/* The table `core`, which only library modules receive, has these functions and those that core_open adds to it. */
extern const luaL_Reg nemesis_core[], generators_core[], schedules_core[];
void core_open(lua_State *L);

uint32_t core_nodes_field(struct fields *f); /* reads the field `nodes` as a mask */

void generators_start(struct script *s); /* sets scenario.workload and scenario.final_reads */
/* Pops the recipes (or nil) and then a Lua generator, and initializes g with both. */
void generators_wrap(lua_State *L, struct lua_generator *g, enum script_stream stream);
void operations_read(struct fields *scenario); /* reads the field `operations`; call it after reading the workload */
