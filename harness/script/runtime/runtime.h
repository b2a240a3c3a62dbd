/* runtime, private to harness/script: the parts of a scenario that execute during a run. Nemeses are coroutines that
 * sleep on the world's clock and inject faults. Generators in Lua are wrapped as a struct generator. */
#pragma once

#include "harness/script/sandbox/sandbox.h"

/* Each adds functions for scenarios to the globals table on top. */
void nemesis_open(lua_State *L);
void expect_open(lua_State *L);
void moments_open(lua_State *L);
/* Each adds functions to the table `core` on top, which only library modules receive. */
void cluster_open_core(lua_State *L);
void helpers_open_core(lua_State *L);
void moments_open_core(lua_State *L);
void generators_open_core(lua_State *L);

/* Returns the running nemesis. Raises an error that names the function `what` if this thread is not a nemesis. */
struct nemesis *nemesis_about_to_wait(lua_State *L, const char *what);
void nemesis_wake_at(lua_State *L, const char *what, uint64_t at_ns); /* sets a wake-up; the caller must then yield */
uint32_t cluster_nodes_field(struct fields *f);                       /* reads the field `nodes` as a mask */

void generators_start(struct script *s); /* sets scenario.workload and scenario.final_reads */
/* Pops the recipes (or nil) and then a Lua generator, and initializes g with both. */
void generators_wrap(lua_State *L, struct lua_generator *g, enum script_stream stream);
void generators_push_driver(lua_State *L, const struct lua_generator *g, const char *function);
void generators_read_operation(lua_State *L, int at, struct history *h, struct gen_op *op);
void operations_read(struct fields *scenario); /* reads the field `operations`; call it after reading the workload */
