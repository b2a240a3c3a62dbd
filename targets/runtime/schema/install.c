/* Reads and checks the field `install`. Implements os.find and os.version, with which a target file looks for its
 * programs and adapts to them. */
#include "targets/runtime/schema/install.h"

#include <glob.h>
#include <math.h>
#include <pthread.h>
#include <stdlib.h>

#include "base/program.h"
#include "base/program_output.h"
#include "targets/image/image.h"
#include "targets/runtime/internal.h"

#define WORDS(member) SCHEMA_LIST, SCHEMA_ITEMS(struct install, member), .item = &word_item, .high = INFINITY

/*| @type Install [target-files/target-basics]
 *| What must be installed before a target can run.
 *| @option command string -- the system's program: a name in `PATH`, or a path. An absolute path may also name another
 *|   file, such as a jar
 *| @option version_command Words -- a command that prints the version. harrow takes the first word that begins with a
 *|   digit, or with `v` and a digit
 *| @option also_needs string[] -- other programs or files that must exist
 *| @option test_command Words -- a command that must succeed, such as `{ "python3", "-c", "import mydb" }`
 *| @option package string -- the Debian packages to recommend if something is missing
 *| @option hint string -- further advice to print if something is missing */
static const struct schema_field install_fields[] = {
    {"package", SCHEMA_STRING, SCHEMA_AT(struct install, package)},
    {"command", SCHEMA_STRING, SCHEMA_AT(struct install, command)},
    {"version_command", WORDS(version), .low = 1},
    {"also_needs", WORDS(needs)},
    {"test_command", WORDS(test), .low = 1},
    {"hint", SCHEMA_STRING, SCHEMA_AT(struct install, hint)},
    {},
};

void install_check_fields(const struct schema_reader *r, void *unused) {
    static const struct schema_field row = {"install", SCHEMA_TABLE, .fields = install_fields};
    if (!lua_isfunction(r->L, -1)) schema_read_value(r, &row, &(struct install){});
}

static int read_install(lua_State *L) {
    struct install *in = lua_touserdata(L, 1);
    if (push_for_settings(L, "install") == LUA_TNIL && !third_party_has(state_of(L)->target, TARGET_INSTALL)) return 0;
    struct schema_reader r = result_reader(L, "install");
    r.memory = &in->memory;
    schema_read(&r, install_fields, in);
    return 0;
}

struct install *install_read(const struct third_party_target *t, const char *spec, struct error *e) {
    struct install *in = xcalloc(1, sizeof *in);
    char **settings = third_party_settings(t, spec, e);
    struct third_party_cluster c = {.settings = (const char *const *)settings};
    bool failed = !settings || state_run(t, &c, "install cannot use the network or run programs", read_install, in, e);
    third_party_settings_free(settings);
    if (!failed) return in;
    install_free(in);
    return nullptr;
}

void install_free(struct install *in) {
    if (!in) return;
    json_decref(in->program);
    arena_free(&in->memory);
    free(in);
}

static int need_file(const struct install *in, const char *name, struct error *e) {
    char *path = program_find_file(name);
    bool found = path;
    free(path);
    if (found) return 0;
    const char *why = strchr(name, '/') ? ", which does not exist" : ", which is not in PATH";
    return error_set(e, "needs the command %s%s", name, in->package ? "" : why);
}

static int run_test(const char *const *argv, const char *problem, struct error *e) {
    bool succeeded;
    char *output = program_output(argv, &succeeded), *rest = output;
    const char *last = "it fails without a message";
    for (const char *line; (line = strsep(&rest, "\n"));)
        if (*line) last = line;
    if (!succeeded) error_set(e, "%s %s (%.200s)", problem, argv[0], last);
    free(output);
    return succeeded ? 0 : -1;
}

static int check(const struct install *in, struct error *e) {
    for (const char *const *name = in->needs; name && *name; name++)
        if (need_file(in, *name, e)) return -1;
    if (in->command && need_file(in, in->command, e)) return -1;
    return in->test ? run_test(in->test, "needs more for", e) : 0;
}

const char *install_missing(struct install *in) {
    struct error why;
    if (!in->is_checked && check(in, &why))
        error_set(&in->missing, "%s%s%s%s%s", why.text, in->package ? ": apt-get install " : "",
                  in->package ? in->package : "", in->hint ? "; " : "", in->hint ? in->hint : "");
    in->is_checked = true;
    return *in->missing.text ? in->missing.text : nullptr;
}

json_t *install_program(struct install *in) {
    if (!in->program && in->command) in->program = program_describe(in->command, in->version);
    return json_incref(in->program);
}

int install_try_program(struct install *in, struct error *e) {
    json_decref(install_program(in));
    bool has_answered = json_string_at(in->program, "version");
    return has_answered || !in->version ? 0 : run_test(in->version, "repair or reinstall", e);
}

/* Returns the match with the highest version number, or NULL. The caller frees it. */
static char *find_newest(const char *pattern) {
    glob_t matches = {};
    const char *newest = nullptr;
    size_t count = glob(pattern, 0, nullptr, &matches) ? 0 : matches.gl_pathc;
    for (size_t i = 0; i < count; i++)
        if (!newest || strverscmp(matches.gl_pathv[i], newest) > 0) newest = matches.gl_pathv[i];
    char *path = newest ? xstrdup(newest) : nullptr;
    globfree(&matches);
    return path;
}

/* Looks in each folder of PATH in turn for the arguments that are names. Sets *argument to the one that it found. */
static char *find_in_path(lua_State *L, int *argument) {
    char *folders = xformat("%s:" SBIN_FOLDERS, program_path()), *rest = folders, *path = nullptr;
    for (const char *folder; !path && (folder = strsep(&rest, ":"));)
        for (int i = 1; !path && i <= lua_gettop(L); i++) {
            const char *name = lua_tostring(L, *argument = i);
            if (!strchr(name, '/')) path = program_find_in(*folder ? folder : ".", name);
        }
    free(folders);
    return path;
}

static char *find_on_machine(lua_State *L, int *argument) {
    char *path = find_in_path(L, argument);
    for (int i = 1; !path && i <= lua_gettop(L); i++)
        if (strchr(lua_tostring(L, i), '/')) path = find_newest(lua_tostring(L, *argument = i));
    char *real = path ? realpath(path, nullptr) : nullptr;
    free(path);
    return real;
}

static char *find_newest_in_image(const struct container_image *image, const char *pattern) {
    struct buffer whole = {};
    for (const char *at = image->root; *at; at++) buffer_printf(&whole, "%s%c", strchr("*?[\\", *at) ? "\\" : "", *at);
    buffer_printf(&whole, "%s", pattern);
    char *match = find_newest((const char *)whole.data);
    char *real = image_resolve(image, match ? match + strlen(image->root) : pattern);
    free(match);
    buffer_free(&whole);
    return real;
}

static char *find_in_image(lua_State *L, const struct container_image *image, int *argument) {
    char *real = nullptr;
    for (int i = 1; !real && i <= lua_gettop(L); i++) {
        const char *name = lua_tostring(L, *argument = i);
        char *path = strchr(name, '/') ? nullptr : image_find_program(image, name, nullptr, nullptr);
        if (path) real = image_resolve(image, path);
        free(path);
    }
    for (int i = 1; !real && i <= lua_gettop(L); i++)
        if (*lua_tostring(L, i) == '/') real = find_newest_in_image(image, lua_tostring(L, *argument = i));
    return real;
}

/*| @function os.find(...) -> string|nil, string|nil [target-files/target-utilities]
 *| Looks for a program or file under several possible names. Returns its path with all symbolic links resolved, and the
 *| argument that matched. Returns nil if none matched.
 *|
 *| harrow first looks up plain names, such as `mydb`, in `PATH`. Then it tries the arguments that contain a slash, in
 *| order, as shell patterns. If a pattern matches both `/opt/mydb-1` and `/opt/mydb-2`, the higher version wins. For a
 *| node that runs in a container image, harrow searches the image. Otherwise it searches this machine, even with
 *| `--hosts`.
 *| @arg ... string -- names of programs, or patterns for paths
 *| @example print(os.find("mydb", "/opt/mydb-[0-9]/bin/mydb")) */
int os_find(lua_State *L) {
    const struct third_party_cluster *c = state_of(L)->cluster;
    int count = lua_gettop(L), argument = 0;
    for (int i = 1; i == 1 || i <= count; i++) luaL_checkstring(L, i);
    char *path = c && c->image ? find_in_image(L, c->image, &argument) : find_on_machine(L, &argument);
    bool found = lua_pushstring(L, path) != nullptr;
    free(path);
    if (found) lua_pushvalue(L, argument);
    return 1 + found;
}

/* Returns the version that a command prints, or NULL. The text lasts as long as the process. Each command runs only
 * once, because node() asks at every start of a node. */
static const char *ask_version(const char *const *argv) {
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    static json_t *answers;
    struct buffer key = {};
    for (const char *const *word = argv; *word; word++) buffer_printf(&key, "%zu:%s", strlen(*word), *word);
    buffer_append(&key, "", 1);

    pthread_mutex_lock(&lock);
    if (!answers) answers = json_object();
    if (!json_object_get(answers, (char *)key.data)) {
        json_t *program = program_describe(argv[0], argv);
        json_object_set_new_nocheck(answers, (char *)key.data, program ? program : json_null());
    }
    const char *version = json_string_at(json_object_get(answers, (char *)key.data), "version");
    pthread_mutex_unlock(&lock);
    buffer_free(&key);
    return version;
}

/*| @function os.version(...) -> string|nil
 *| Returns the version number that a command prints, or nil. Use it if a server's options depend on its version.
 *|
 *| The command runs only once, on this machine and in real time. For a node that runs in an image, the result is nil.
 *| @arg ... string -- the program and its arguments
 *| @example print(os.version("mydb", "--version")) */
int os_version(lua_State *L) {
    const struct third_party_cluster *c = state_of(L)->cluster;
    int count = lua_gettop(L);
    luaL_checkstring(L, 1);
    const char **argv = lua_newuserdatauv(L, ((size_t)count + 1) * sizeof *argv, 0);
    for (int i = 0; i < count; i++) argv[i] = luaL_checkstring(L, i + 1);
    argv[count] = nullptr;
    lua_pushstring(L, c && c->image ? nullptr : ask_version(argv));
    return 1;
}
