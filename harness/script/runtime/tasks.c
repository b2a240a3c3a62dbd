/* The part of `core` with which nemesis/upkeep.lua passes arguments to the tasks of a target file, and reads their
 * results. Both are JSON text outside the Lua states. */
#include "harness/script/runtime/runtime.h"

#include "targets/runtime/target_file.h"
#include "targets/target.h"

/* task_arguments(task): returns the list of the JSON texts that the target file has for the task, or nothing. */
static int core_task_arguments(lua_State *L) {
    const struct script *s = script_of(L);
    const struct target *t = s->scenario.target || s->loaded ? s->scenario.target : s->load.options->given_target;
    char *const *texts = t && t->file ? third_party_task_arguments(t->file, luaL_checkstring(L, 1)) : nullptr;
    if (!texts) return 0;
    for (lua_newtable(L); *texts; texts++) append_string(L, *texts);
    return 1;
}

/* task_outcome(id): returns the status of the task that this fault has started, and its result or error.
 * Returns nothing while the task runs. */
static int core_task_outcome(lua_State *L) {
    const struct script *s = script_of(L);
    const struct task_runs *runs = &s->world->tasks;
    lua_Integer fault = luaL_checkinteger(L, 1);
    size_t i = runs->count;
    while (i > 0 && runs->list[i - 1].fault != fault) i--;
    if (i == 0) {
        lua_pushstring(L, history_status_names[OP_FAIL]);
        lua_pushliteral(L, "the fault was left out");
        return 2;
    }
    if (runs->list[i - 1].status == OP_PENDING) return 0;
    lua_pushstring(L, history_status_names[runs->list[i - 1].status]);
    text_to_lua(L, s->cluster->history, runs->list[i - 1].text);
    return 2;
}

/* task_arguments_max(): returns the most bytes that arguments can have as JSON. */
static int core_task_arguments_max(lua_State *L) {
    lua_pushinteger(L, TASK_ARGUMENTS_BYTES_MAX);
    return 1;
}

const luaL_Reg tasks_core[] = {{"task_arguments", core_task_arguments},
                               {"task_arguments_max", core_task_arguments_max},
                               {"task_outcome", core_task_outcome},
                               {"open_json", json_open},
                               {nullptr, nullptr}};
