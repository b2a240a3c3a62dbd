/* runtime, private to harness/script: the parts of a scenario that execute during a run. Nemeses are coroutines that
 * sleep on the world's clock and inject faults. Generators in Lua are wrapped as a struct generator. */
#pragma once

#include "harness/script/sandbox/sandbox.h"

extern const luaL_Reg nemesis_globals[];
/* The table `core`, which only library modules receive, has these functions and those that core_open adds to it. */
extern const luaL_Reg nemesis_core[], generators_core[], schedules_core[], tasks_core[], probes_core[];
void core_open(lua_State *L);

uint32_t core_nodes_field(struct fields *f); /* reads the field `nodes` as a mask */

void generators_start(struct script *s); /* sets the generators of the scenario */
/* Pops the function last_call (or nil), the recipes (or nil) and a Lua generator, and initializes g with them. */
void generators_wrap(lua_State *L, struct lua_generator *g, enum script_stream stream);
void operations_read(struct fields *scenario); /* reads the field `operations`; call it after reading the workload */

/* needs.c */
extern const luaL_Reg needs_core[], phases_core[];
struct declaration needs_declared(lua_State *L, int at); /* of a fault or a nemesis */
struct declaration declaration_join(struct declaration a, struct declaration b);
void needs_read(struct fields *scenario); /* sets the scenario's needs; call it after nemesis_log_start */
/* A nemesis is about to use these capabilities. Raises an error if the run must start again to have them. */
void needs_ask(lua_State *L, uint32_t needs);
void needs_ask_pod_slots(lua_State *L, const struct fault_spec *spec); /* the same, if this fault needs them */
/* Raises an error about `subject` unless the run has them. */
void needs_require(lua_State *L, uint32_t needs, const char *subject);
uint32_t needs_of_moment(const char *moment);                 /* the capability that a wait for it needs */
bool would_get_spares(const struct scenario *k);              /* if its run started again for a membership change */
void needs_note_unknown_node(lua_State *L, lua_Integer node); /* before that error, since it may mean a spare slot */

bool nemesis_is_unfinished(const struct script *s, const struct nemesis *n);
struct outlook {   /* what the stopped nemeses had left to do */
    json_t *kinds; /* as in struct script_log; the caller frees it */
    bool starts_faults[NEMESES_MAX], returns[NEMESES_MAX];
};
struct outlook lookahead_run(struct script *s); /* also adds their expectations to the log */

/* nemesis_log.c; each records an action of the running nemesis */
void nemesis_log_start(lua_State *L); /* for the list of nemeses on top */
void nemesis_log_fault(struct script *s, uint32_t fault);
/* Returns whether the fault that it is about to inject is a further part, as fault_scope.continues defines that. */
bool nemesis_log_part(struct script *s, const struct fault_spec *spec);
void nemesis_log_transfer(struct script *s);
void nemesis_log_step(struct script *s, struct nemesis_step step);
/* The scenario has built the value at this index, or has used it. These ignore a value that is not a named fault. */
void nemesis_log_built(lua_State *L, int at);
void nemesis_log_used(lua_State *L, int at);
void nemesis_log_wait(lua_State *L);
struct expectation_record *nemesis_log_line(struct script *s, const char *place); /* adds the place if it is new */
uint32_t nemesis_log_expectation(lua_State *L); /* counts a call of expect(), and returns the index of its place */
void nemesis_log_failure(struct script *s, struct failed_expectation failure);
void nemesis_log_free(struct script_log *log);

/* origins.c. These places stay valid as long as the script. `at` is the stack index of a fault or a nemesis. */
struct script_place origin_here(lua_State *L);
void origin_record(lua_State *L, int at);
struct script_place origin_find(lua_State *L, int at); /* the line is 0 if none was recorded */
/* The same, but for a function of the user it returns the first line. Valid only as long as the value. */
struct script_place origin_of_value(lua_State *L, int at);
