/* loader, private to harness/script: turns the table that a scenario returns into struct scenario. It also has the
 * functions that a scenario calls while it loads: constructors of workloads and checks, param() and between(). */
#pragma once

#include "harness/script/sandbox/sandbox.h"

/* The globals that scenarios get. The functions add theirs to the table on top. */
void workloads_open(lua_State *L);
void checks_open(lua_State *L);
extern const luaL_Reg params_globals[], target_settings_globals[];

void scenario_read(lua_State *L); /* reads the returned table, which is on top, into s->scenario */
void extends_apply(lua_State *L); /* lets that table inherit from the scenario that its field `extends` names */
/* Appends a copy of that scenario to the text of the file at `path`, unless it has one. */
[[nodiscard]] int extends_bundle(const char *path, struct buffer *text, struct error *e);
void modules_compile_required(lua_State *L, const char *chunk, struct bytes text); /* as a lua_bundle_compile */
extern const luaL_Reg drawn_faults_core[], generated_core[], shape_query_core[], streams_core[], target_core[];
/* Like lua_call, for a function that generates this part of a scenario. It returns a text and the seed's choices, or
 * nothing. Only the text, or nil, stays on the stack. If a stored run has the part, the function is not called. */
void generate_part(lua_State *L, const char *part, int arguments);
void drawn_faults_apply(lua_State *L, int table); /* replaces anything {} in the returned table */
void workload_read(struct fields *scenario);
void features_read(struct fields *scenario); /* adds the list on top to scenario.features, and pops it */
void surges_read(struct fields *scenario, bool is_closed_loop); /* once the workload's rate is known */
int tests_workload_new(lua_State *L);                           /* implements tests { ... } */
bool tests_workload_push_default(lua_State *L);                 /* unless the target has no tests */
/* Returns false if the value on top is another workload. `clients` is 0 unless the scenario or --set gives a number. */
bool tests_workload_read(struct fields *scenario, uint32_t clients);
bool tests_workload_is_sparse(lua_State *L, int at); /* false for any other value */
void target_settings_read(struct fields *scenario);
void target_settings_forget(lua_State *L); /* undoes use_settings() */
void checks_read(struct fields *scenario);
void checks_require_regions(const struct fields *scenario);                /* once the regions are known */
void world_settings_read(struct fields *scenario, struct world_config *w); /* also fills scenario.settings */
/* Checks the options after the name of an existing check, and returns a lasting copy with the check's main name. */
const char *checks_keep_model(lua_State *L, const char *model, const char *consistency);
/* Does the same for a workload's list of checks, which is on top and may be nil. */
void checks_keep_models(lua_State *L, const char *out[WORKLOAD_CHECKS_MAX]);

/* Raises an error that names the function unless the scenario is being loaded. */
const struct script_options *load_options(lua_State *L, const char *function);
/* Returns the value of --set NAME and marks it as used. Returns NULL if it is absent or NAME is a param(). */
const char *params_take_override(struct script *s, const char *name);
void params_override_settings(lua_State *L, int table); /* writes the values of --set into the returned table */
/* Adds the table at `at` to scenario.choices_json. For a parameter, it has the set of the names that the seed chose. */
void params_add_choices(lua_State *L, int at);
void params_finish(lua_State *L); /* refuses an unused --set, and sets scenario.options_json */

struct check_program check_program_read(lua_State *L, int at); /* from the table with `argv` */
void check_programs_locate(struct fields *f);                  /* after checks_read */
