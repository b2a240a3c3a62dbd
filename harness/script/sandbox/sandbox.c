/* Creates the Lua state of a script, and enforces its rules: a budget of instructions, and errors that name file and
 * line. */
#include "harness/script/sandbox/sandbox.h"

#include <lualib.h>

#include "base/clock.h"
#include "base/lua/lines.h"

#define INSTRUCTIONS_MAX_DEFAULT UINT64_C(50000000)
#define MEMORY_MAX_DEFAULT ((size_t)256 << 20)
#define GC_PAUSE_PERCENT 800 /* most objects die young, so collect only when memory has grown eightfold */
#define CAUGHT_ERROR_INSTRUCTIONS 1000
#define PCALL_DEPTH_MAX 1000

struct script_place script_place(struct script *s, lua_State *L) {
    lua_Debug frame;
    for (int level = 0; lua_getstack(L, level, &frame); level++) {
        lua_getinfo(L, "Sl", &frame);
        bool required = *frame.source == '=';
        if (frame.currentline > 0 && (required || strcmp(frame.source, s->chunk) == 0))
            return (struct script_place){frame.source + 1, frame.currentline, required};
    }
    return (struct script_place){s->name, 0};
}

struct script_place script_error_place(struct script *s, lua_State *L) {
    struct script_place at = script_place(s, L);
    for (uint32_t i = 0; !at.line && i < s->nemeses.count; i++) {
        const struct nemesis *n = &s->nemeses.slots[i];
        if (n->co != L || n->co_ref == LUA_NOREF) continue;
        if (n->start && n->fault_origin.line) return n->fault_origin;
        if (n->origin.line) return n->origin;
    }
    return at.line || !s->value_origin.line ? at : s->value_origin;
}

struct script_place script_field_place(lua_State *L, int at, const char *field) {
    script_of(L)->load.wants_lines = true;
    struct lua_line found = lua_lines_find(L, at, field);
    return (struct script_place){found.file, found.line};
}

static struct script_place place_for_user(const struct script *s, struct script_place at) {
    return s->built_in ? (struct script_place){s->error_name, 0} : at;
}

static bool starts_with_file(const char *message, const char *file) {
    return strncmp(message, file, strlen(file)) == 0 && message[strlen(file)] == ':';
}

/* Writes the message to `out`, prefixed with the full file name and, if known, the line. */
static void format_error_with_line(struct script *s, lua_State *L, const char *message, char *out, size_t size) {
    struct script_place at = place_for_user(s, script_error_place(s, L));
    if (starts_with_file(message, s->name) || (*s->raised_file && starts_with_file(message, s->raised_file)) ||
        starts_with_file(message, at.file)) {
        snprintf(out, size, "%s", message);
    } else if (starts_with_file(message, s->short_name)) {
        snprintf(out, size, "%s%s", s->name, message + strlen(s->short_name));
    } else if (at.line) {
        snprintf(out, size, "%s:%d: %s", at.file, at.line, message);
    } else {
        snprintf(out, size, "%s: %s", at.file, message);
    }
    mistakes_explain(out, size);
}

static const char *format_memory_error(const struct script *s, char *out, size_t size) {
    if (s->limits.string_refused && !s->limits.memory_refused) {
        snprintf(out, size, "a string is longer than the limit of %zu bytes", SCRIPT_STRING_BYTES_MAX);
    } else {
        snprintf(out, size, "the script uses more than the limit of %zu bytes of memory", s->limits.memory_max);
    }
    return out;
}

static const char *error_message_on_top(lua_State *L, char *out, size_t size) {
    if (lua_type(L, -1) == LUA_TSTRING) return lua_tostring(L, -1);
    snprintf(out, size, "error was called with a %s instead of a string",
             lua_isinteger(L, -1) ? "integer" : luaL_typename(L, -1));
    return out;
}

int script_error_of_thread(struct script *s, lua_State *co, int status, struct error *e) {
    char text[sizeof e->text], scratch[160];
    if (s->limits.exhausted) return error_set(e, "%s", s->limits.exhausted_text);
    const char *message = status == LUA_ERRMEM ? format_memory_error(s, scratch, sizeof scratch)
                                               : error_message_on_top(co, scratch, sizeof scratch);
    format_error_with_line(s, co, message, text, sizeof text);
    return error_set(e, "%s", text);
}

/* Adds file and line to an error. Lua calls this handler before it unwinds the stack. */
static int error_handler(lua_State *L) {
    char text[sizeof((struct error *)0)->text], scratch[160];
    format_error_with_line(script_of(L), L, error_message_on_top(L, scratch, sizeof scratch), text, sizeof text);
    lua_pushstring(L, text);
    return 1;
}

int script_protect(struct script *s, struct prng *random, lua_CFunction body, void *arg, struct error *e) {
    lua_State *L = s->L;
    script_enter(s, random);
    int base = lua_gettop(L);
    lua_pushcfunction(L, error_handler);
    lua_pushcfunction(L, body);
    lua_pushlightuserdata(L, arg);
    int status = lua_pcall(L, 1, 0, base + 1), result = 0;
    char scratch[160];
    if (s->limits.exhausted) {
        result = error_set(e, "%s", s->limits.exhausted_text);
    } else if (status == LUA_ERRMEM) {
        result = error_set(e, "%s: %s", s->name, format_memory_error(s, scratch, sizeof scratch));
    } else if (status != LUA_OK) {
        result = error_set(e, "%s", error_message_on_top(L, scratch, sizeof scratch));
    }
    lua_settop(L, base);
    return result;
}

_Noreturn void script_raise(lua_State *L, const char *message) {
    lua_pushstring(L, message);
    lua_error(L);
    abort();
}

_Noreturn static void raise_at(lua_State *L, struct script_place at, const char *format, va_list args) {
    char text[sizeof((struct error *)0)->text];
    vsnprintf(text, sizeof text, format, args);
    at = place_for_user(script_of(L), at);
    snprintf(script_of(L)->raised_file, sizeof script_of(L)->raised_file, "%s", at.file);
    if (at.line) script_raise(L, lua_pushfstring(L, "%s:%d: %s", at.file, at.line, text));
    script_raise(L, lua_pushfstring(L, "%s: %s", at.file, text));
}

_Noreturn void script_fail(lua_State *L, const char *format, ...) {
    va_list args;
    va_start(args, format);
    raise_at(L, script_error_place(script_of(L), L), format, args);
    va_end(args);
}

_Noreturn void script_fail_at(lua_State *L, uint32_t line, const char *format, ...) {
    va_list args;
    va_start(args, format);
    raise_at(L, (struct script_place){script_of(L)->name, (int)line}, format, args);
    va_end(args);
}

_Noreturn void script_fail_in(lua_State *L, struct script_place at, const char *format, ...) {
    va_list args;
    va_start(args, format);
    raise_at(L, at.line ? at : script_error_place(script_of(L), L), format, args);
    va_end(args);
}

static void instruction_count_hook(lua_State *L, lua_Debug *frame);

/* Only models have a deadline, because the rest of a scenario must not depend on real time. */
static bool is_past_deadline(const struct script *s) {
    return s->limits.deadline_ns && monotonic_ns() > s->limits.deadline_ns;
}

/* Raises the error for a used-up budget or deadline. Every later instruction raises it again, to defeat pcall. */
_Noreturn static void raise_limit_error(lua_State *L) {
    struct script *s = script_of(L);
    struct script_place at = script_error_place(s, L);
    if (!s->limits.exhausted && s->limits.budget >= 0) {
        snprintf(s->limits.exhausted_text, sizeof s->limits.exhausted_text, "%s:%d: the time limit was reached here",
                 at.file, at.line);
    } else if (!s->limits.exhausted) {
        snprintf(s->limits.exhausted_text, sizeof s->limits.exhausted_text,
                 "%s:%d: executed more than %llu instructions without a pause; is this an endless loop?", at.file,
                 at.line, (unsigned long long)s->limits.instructions_max);
    }
    s->limits.exhausted = true;
    lua_sethook(L, instruction_count_hook, LUA_MASKCOUNT, 1);
    script_raise(L, s->limits.exhausted_text);
}

static void instruction_count_hook(lua_State *L, lua_Debug *frame) {
    struct script *s = script_of(L);
    s->limits.budget -= INSTRUCTIONS_PER_HOOK;
    if (s->limits.exhausted || s->limits.budget < 0 || is_past_deadline(s)) raise_limit_error(L);
}

void script_charge(lua_State *L, uint64_t instructions) {
    struct script *s = script_of(L);
    s->limits.budget -= instructions > INT64_MAX / 4 ? INT64_MAX / 4 : (int64_t)instructions;
    if (s->limits.exhausted || s->limits.budget < 0) raise_limit_error(L);
}

void script_enter(struct script *s, struct prng *random) {
    s->limits.budget = (int64_t)s->limits.instructions_max;
    s->limits.exhausted = s->limits.memory_refused = s->limits.string_refused = false;
    s->random = random;
    s->value_origin.line = 0;
    lua_sethook(s->L, instruction_count_hook, s->limits.shipped && !s->limits.deadline_ns ? 0 : LUA_MASKCOUNT,
                INSTRUCTIONS_PER_HOOK);
}

static int read_unknown_field(lua_State *L) {
    const struct record_type *type = lua_touserdata(L, lua_upvalueindex(1));
    if (lua_type(L, 2) != LUA_TSTRING) return 0;
    const char *field = lua_tostring(L, 2);
    for (size_t i = 0; i < type->fields_count; i++)
        if (strcmp(field, type->fields[i]) == 0) return 0; /* a valid field that is nil in this record */
    const char *near = nearest_name(field, type->fields, type->fields_count);
    if (near) script_fail(L, "%s has no field '%s'; did you mean '%s'?", type->what, text_of(L, 2), near);
    const char *names = join_names(L, type->fields, type->fields_count);
    script_fail(L, "%s has no field '%s'; it has %s", type->what, text_of(L, 2), names);
}

void script_restrict_fields(lua_State *L, const struct record_type *type) {
    if (luaL_newmetatable(L, type->metatable)) {
        lua_pushlightuserdata(L, (void *)type);
        set_closure(L, "__index", read_unknown_field);
        set_boolean(L, "__metatable", false);
    }
    lua_setmetatable(L, -2);
}

/* Its upvalues are the names of the two fields that it refuses. */
static int guarded_setmetatable(lua_State *L) {
    luaL_checktype(L, 1, LUA_TTABLE);
    if (lua_istable(L, 2)) {
        for (int i = 1; i <= 2; i++) {
            lua_pushvalue(L, lua_upvalueindex(i));
            if (lua_rawget(L, 2) != LUA_TNIL) {
                script_fail(
                    L, "a metatable in a scenario cannot have %s, because its effect depends on when memory is freed",
                    lua_tostring(L, lua_upvalueindex(i)));
            }
        }
    } else if (!lua_isnil(L, 2)) {
        luaL_typeerror(L, 2, "nil or table");
    }
    if (luaL_getmetafield(L, 1, "__metatable") != LUA_TNIL) luaL_error(L, "cannot change a protected metatable");
    lua_settop(L, 2);
    lua_setmetatable(L, 1);
    return 1;
}

/* Returns whether pcall or xpcall caught an error. If so, charges the budget, because unwinding is not counted in
 * instructions; an exhausted budget therefore cannot be caught. Unlike in Lua, xpcall's handler runs after unwinding,
 * because the error may come from the hook, where instructions are not counted. */
static bool charge_if_error_caught(lua_State *L, int status) {
    if (status == LUA_OK || status == LUA_YIELD) return false;
    script_charge(L, CAUGHT_ERROR_INSTRUCTIONS);
    return true;
}

/* Refuses a deeply nested pcall. Lua visits every remaining frame after it catches an error, which would be slow. */
static void limit_pcall_depth(lua_State *L) {
    lua_Debug frame;
    if (lua_getstack(L, PCALL_DEPTH_MAX, &frame)) {
        script_fail(L, "pcall: more than %d nested calls", PCALL_DEPTH_MAX);
    }
}

static int finish_pcall(lua_State *L, int status, lua_KContext context) {
    if (!charge_if_error_caught(L, status)) return lua_gettop(L);
    lua_pushboolean(L, false);
    lua_insert(L, -2);
    return 2;
}

static int guarded_pcall(lua_State *L) {
    luaL_checkany(L, 1);
    limit_pcall_depth(L);
    lua_pushboolean(L, true);
    lua_insert(L, 1);
    return finish_pcall(L, lua_pcallk(L, lua_gettop(L) - 2, LUA_MULTRET, 0, 0, finish_pcall), 0);
}

static int finish_xpcall_handler(lua_State *L, int status, lua_KContext context) {
    return lua_gettop(L) - 1;
}

/* The stack is: handler, true, and the results or the error. */
static int finish_xpcall(lua_State *L, int status, lua_KContext context) {
    if (!charge_if_error_caught(L, status)) return lua_gettop(L) - 1;
    lua_pushboolean(L, false);
    lua_replace(L, 2);
    lua_pushvalue(L, 1);
    lua_insert(L, 3);
    lua_callk(L, 1, LUA_MULTRET, 0, finish_xpcall_handler);
    return finish_xpcall_handler(L, LUA_OK, 0);
}

/* xpcall(f, handler, arguments...) */
static int guarded_xpcall(lua_State *L) {
    int arguments = lua_gettop(L) - 2;
    luaL_checktype(L, 2, LUA_TFUNCTION);
    limit_pcall_depth(L);
    lua_pushvalue(L, 2);
    lua_pushboolean(L, true);
    lua_pushvalue(L, 1);
    lua_rotate(L, 1, 3); /* handler, true, f, f, handler, arguments */
    lua_remove(L, 4);
    lua_remove(L, 4);
    return finish_xpcall(L, lua_pcallk(L, arguments, LUA_MULTRET, 0, 0, finish_xpcall), 0);
}

static void open_base_library(lua_State *L) {
    static const char *const refused[] = {"collectgarbage", "dofile", "loadfile", "load", "warn"};
    lua_pushcfunction(L, luaopen_base);
    lua_call(L, 0, 1);
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++) {
        lua_pushnil(L);
        lua_setfield(L, -2, refused[i]);
    }
    static const luaL_Reg guarded[] = {{"pcall", guarded_pcall}, {"xpcall", guarded_xpcall}, {nullptr, nullptr}};
    luaL_setfuncs(L, guarded, 0);
    lua_pushliteral(L, "__gc");
    lua_pushliteral(L, "__mode");
    lua_pushcclosure(L, guarded_setmetatable, 2);
    lua_setfield(L, -2, "setmetatable");
}

static int open_all_libraries(lua_State *L) {
    globals_opener **open_globals = lua_touserdata(L, 1);
    open_base_library(L);
    sandbox_open_libraries(L);
    (*open_globals)(L);
    lua_settop(L, 0);
    lua_gc(L, LUA_GCINC, GC_PAUSE_PERCENT, 0, 0);
    lua_gc(L, LUA_GCCOLLECT); /* the pause applies from the end of a collection */
    return 0;
}

static int on_panic(lua_State *L) {
    fprintf(stderr, "harrow: a Lua error outside of a protected call: %s\n", lua_tostring(L, -1));
    return 0; /* Lua aborts */
}

/* Shortens a name as Lua does in its messages: three dots and the end of the name. */
static const char *shorten_file_name(struct script *s, const char *name) {
    size_t size = strlen(name);
    if (size < LUA_IDSIZE) return name;
    char *shown = arena_alloc(&s->arena, LUA_IDSIZE);
    snprintf(shown, LUA_IDSIZE, "...%s", name + size - (LUA_IDSIZE - 1 - 3));
    return shown;
}

int sandbox_open(struct script *s, globals_opener *open_globals, struct error *e) {
    const struct script_options *o = s->load.options;
    s->limits.instructions_max = o->instructions_max ? o->instructions_max : INSTRUCTIONS_MAX_DEFAULT;
    s->limits.memory_max = o->memory_bytes_max ? o->memory_bytes_max : MEMORY_MAX_DEFAULT;
    char *chunk = arena_alloc(&s->arena, strlen(s->name) + 2);
    sprintf(chunk, "@%s", s->name);
    s->chunk = chunk;
    s->short_name = shorten_file_name(s, s->name);
    s->L = allocator_open(s, open_globals);
    if (!s->L) return error_set(e, "%s: a script needs more than %zu bytes of memory", s->name, s->limits.memory_max);
    *(struct script **)lua_getextraspace(s->L) = s;
    if (s->limits.restored) return 0;
    lua_atpanic(s->L, on_panic);
    if (script_protect(s, &s->load.prng, open_all_libraries, &open_globals, e)) return -1;
    static bool compiled; /* save from the second state on: the first contains garbage from compiling the modules */
    if (compiled) allocator_save(s, open_globals);
    compiled = true;
    return 0;
}
