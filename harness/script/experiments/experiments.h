/* experiments, private to harness/script: translates the files of Chaos Mesh and Litmus into Lua text, and loads that
 * text. `harrow draw` therefore prints exactly what runs.
 *
 *   document.lua             reads the file with base/lua/reader.lua, and adds methods for ranges, notes and the like
 *   chaos_mesh.lua           a row for each kind and action; workflow.lua has Schedule and Workflow
 *   litmus.lua               a row for each experiment
 *   litmus_targets.lua       the pods of such an experiment
 *   litmus_probes.lua        its probes
 *   argo.lua                 the workflows of Argo that contain engines of Litmus
 *   omissions.lua            the parts of a file that harrow cannot perform, or that the user leaves out
 *   selectors.lua, units.lua what both formats share; kills.lua has their ways to stop a pod
 *   source.lua               writes calls and steps as Lua text
 *   experiment.lua           joins the documents of a file into a call of steps {}, or into a whole scenario
 *
 * The YAML is a comment in the scenario's text (base/lua/bundle.h), so a stored run does not need the file. */
#pragma once

#include "harness/script/sandbox/sandbox.h"

#define EXPERIMENT_BYTES_MAX ((size_t)128 << 10) /* it must fit into a string of the sandbox */

/* Replaces the content of a YAML file by the text of a scenario that stands for it. */
[[nodiscard]] int experiment_wrap(const char *path, struct buffer *content, struct error *e);
/* If the script has such a text, pushes the table of its translation. Otherwise returns false. */
bool experiment_run_wrapped(lua_State *L);

extern const luaL_Reg experiments_core[];
