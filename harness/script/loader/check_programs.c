/* Reads the check programs of a scenario, and finds the directory in which they run. */
#include "harness/script/loader/loader.h"

#include <unistd.h>

#include "base/paths.h"

#define ARGV_EXAMPLE "{ \"python3\", \"check.py\" }"

/*| @type CheckProgram [checks/check-details]
 *| A [check that is a program](checks.md#a-check-as-a-program), as in `check("ledger", { argv = { "./check" } })`.
 *| @option argv string[] = required -- the program and its arguments. It runs in the scenario's directory
 *| @option timeout seconds = 60 -- the real time after which harrow kills it, and the verdict is unknown */
struct check_program check_program_read(lua_State *L, int at) {
    struct script *s = script_of(L);
    struct check_program out = {.timeout_ns = CHECK_PROGRAM_TIMEOUT_NS};
    struct fields f = fields_of(L, at, "check");
    fields_any(&f, "argv");
    lua_Integer count = lua_istable(L, -1) ? fields_list_length(&f, "argv", ARGV_EXAMPLE) : 0;
    if (count == 0) fields_fail(&f, "argv", "argv must list a program and its arguments, as in %s", ARGV_EXAMPLE);

    const char **argv = arena_alloc(&s->arena, ((size_t)count + 1) * sizeof *argv);
    for (lua_Integer i = 1; i <= count; i++) {
        if (lua_geti(L, -1, i) != LUA_TSTRING || strlen(lua_tostring(L, -1)) != lua_rawlen(L, -1))
            fields_fail(&f, "argv", "argv: element %lld must be a string without a NUL byte, not %s", (long long)i,
                        describe_value(L, -1));
        argv[i - 1] = script_keep(s, lua_tostring(L, -1));
        lua_pop(L, 1);
    }
    lua_pop(L, 1);
    argv[count] = nullptr;
    out.argv = argv;

    fields_seconds(&f, "timeout", 0.001, RUN_MAX_S, &out.timeout_ns);
    fields_end(&f);
    return out;
}

/* A stored run has the scenario's path as the user typed it. If that leads nowhere from here, its replay takes the
 * directory that the run had. */
static const char *find_directory(struct script *s, const char *given) {
    const char *stored = json_string_at(s->load.options->generated, "check_directory");
    if (stored && access(s->name, F_OK) != 0) return script_keep(s, stored);

    char *own = *given == '/' ? nullptr : absolute_folder_of(s->name), real[PATH_MAX];
    char *path = xformat("%s%s", own ? own : "", given);
    const char *directory = script_keep(s, realpath(path, real) ? real : path);
    free(path);
    free(own);
    return directory;
}

/*| @field Scenario.directory string = "." [scenarios/scenario-fields]
 *| The directory in which [check programs](checks.md#a-check-as-a-program) run. A relative path starts at the
 *| scenario's directory. Inherited checks run in the directory of the scenario that has them.
 *| @example directory = "../checker" */
void check_programs_locate(struct fields *f) {
    struct script *s = script_of(f->L);
    struct scenario *k = &s->scenario;
    const char *given = ".";
    fields_string(f, "directory", &given);
    for (struct scenario_check *c = k->checks; c < k->checks + k->checks_count; c++) {
        if (!c->program.argv) continue;
        if (!k->check_directory) k->check_directory = find_directory(s, given);
        c->program.directory = k->check_directory;
    }
    if (!k->check_directory) return;

    if (!k->generated) k->generated = json_object();
    json_object_set_new(k->generated, "check_directory", json_text(k->check_directory));
}
