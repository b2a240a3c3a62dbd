/* Reads the tasks of a target file's `upkeep`. */
#include "targets/runtime/internal.h"

static void read_arguments(const struct schema_reader *r, void *text) {
    lua_pushcfunction(r->L, json_encode);
    lua_pushvalue(r->L, -2);
    if (lua_pcall(r->L, 1, 1, 0) != LUA_OK) schema_fail(r, r->field, "%s: %s", r->name, lua_tostring(r->L, -1));
    size_t size = lua_rawlen(r->L, -1);
    if (size > THIRD_PARTY_ARGUMENTS_BYTES_MAX)
        schema_fail(r, r->field, "%s has %zu bytes as JSON, but can have at most %d; let the task compute the rest",
                    r->name, size, THIRD_PARTY_ARGUMENTS_BYTES_MAX);
    *(char **)text = arena_copy(r->memory, lua_tostring(r->L, -1), size + 1);
}

static const struct schema_field arguments_item = {.type = SCHEMA_ANY, .size = sizeof(char *), .read = read_arguments};

/*| @type Task = TaskFunction|TaskWithArguments [target-files/target-hunts]
 *| A task of `upkeep`: a function, or a table that also lists arguments for it.
 *| @type TaskFunction = fun(cluster: TargetCluster, node: Node, arguments: any): Outcome
 *| Runs a task on a node. `arguments` is nil if the fault has none.
 *|
 *| The value of `ok(value)` is the task's result. It appears in the history, and `cluster:upkeep` returns it. harrow
 *| leaves out a result that cannot be written as 4096 bytes of JSON, and says so in a note.
 *| @type TaskWithArguments
 *| A task with the arguments from which hunts choose.
 *| @option run TaskFunction = required -- runs the task
 *| @option arguments any[] = required -- each time that an `upkeep` fault without arguments starts, it takes one of
 *|   these at random. If the list is empty, hunts do not run the task */
static const struct schema_field task_fields[] = {
    {"run", SCHEMA_FUNCTION, .required = true},
    {"arguments", SCHEMA_LIST, SCHEMA_ITEMS(struct definition, arguments), .item = &arguments_item, .required = true},
    {},
};
const struct schema_field task_item = {.type = SCHEMA_TABLE, .fields = task_fields, .or_function = true};

void tasks_read_lines(const struct schema_reader *r, void *tasks) {
    int top = lua_gettop(r->L);
    for (struct definition *task = *(struct definition **)tasks; task->name; task++, lua_settop(r->L, top)) {
        if (lua_getfield(r->L, top, task->name) == LUA_TTABLE) lua_getfield(r->L, -1, "run");
        definition_read_line(r, task);
    }
}

char *const *third_party_task_arguments(const struct third_party_target *t, const char *task) {
    for (size_t i = 0; i < t->upkeep_count; i++)
        if (strcmp(t->upkeep[i].name, task) == 0) return t->upkeep[i].arguments;
    return nullptr;
}
