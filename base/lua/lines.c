/* Finds the lines of fields; see the header.
 *
 * An instruction can only change a table that is in a register or an upvalue of its function. So before each
 * instruction, the hook compares those tables with its copies, and ascribes each difference to the line of the
 * function's previous instruction.
 *
 * Lua stores a value of several lines, such as `network = { ... }`, at its last line. To name the first line instead,
 * the hook also notes where each object appeared, until the object is stored in a variable or a field. */
#include "base/lua/lines.h"

#include <lauxlib.h>
#include <math.h>

#define STEPS_MAX 5000000 /* instructions and compared fields; they take about half a second */
#define STACK_SLOTS 24

/* The user values of the watcher. Each is a table. */
enum map {
    PREVIOUS = 1, /* for a function, the mark of its previous instruction */
    CREATED,      /* for a table, the mark of its constructor */
    APPEARED,     /* for an object, the mark at which it appeared; false once it is stored */
    COPIES,       /* for a table, a copy of its fields */
    ASSIGNED,     /* for a table, a table with the mark of each field */
    MAPS = ASSIGNED
};

struct watcher {
    bool (*is_watched)(lua_State *L, const char *source);
    lua_Hook earlier_hook;
    int earlier_mask, earlier_count;
    int64_t steps;
};

struct mark {
    struct lua_line at;
    const void *function;
};

struct scan {
    lua_State *L;
    struct watcher *watcher;
    int maps;     /* the stack index of the watcher, which its maps follow */
    int previous; /* the stack index of the previous instruction's mark, or of nil at the start of a function */
};

static const char watcher_key;

static struct scan push_maps(lua_State *L) {
    luaL_checkstack(L, STACK_SLOTS, nullptr);
    lua_rawgetp(L, LUA_REGISTRYINDEX, &watcher_key);
    struct scan s = {L, lua_touserdata(L, -1), lua_gettop(L)};
    for (int map = 1; s.watcher && map <= MAPS; map++) lua_getiuservalue(L, s.maps, map);
    return s;
}

/* Both take absolute stack indexes. `get` pushes the value, and `put` pops it. */
static int get(lua_State *L, int table, int key) {
    lua_pushvalue(L, key);
    return lua_rawget(L, table);
}

static void put(lua_State *L, int table, int key) {
    lua_pushvalue(L, key);
    lua_insert(L, -2);
    lua_rawset(L, table);
}

static void push_mark(lua_State *L, struct mark mark) {
    *(struct mark *)lua_newuserdatauv(L, sizeof mark, 0) = mark;
}

static bool is_object(lua_State *L, int at) {
    return lua_istable(L, at) || lua_isfunction(L, at) || lua_isuserdata(L, at);
}

static bool is_same(lua_State *L, int a, int b) {
    return lua_rawequal(L, a, b) || (isnan(lua_tonumber(L, a)) && isnan(lua_tonumber(L, b)));
}

static void note_stored(const struct scan *s, int value) {
    if (!is_object(s->L, value)) return;
    lua_pushboolean(s->L, false);
    put(s->L, s->maps + APPEARED, value);
}

/* The result of a call appears again, in the caller. */
static void note_temporary(const struct scan *s, int value) {
    lua_State *L = s->L;
    const struct mark *previous = lua_touserdata(L, s->previous);
    if (!previous || !is_object(L, value) || get(L, s->maps + APPEARED, value) == LUA_TBOOLEAN) return;
    const struct mark *known = lua_touserdata(L, -1);
    if (known && known->function == previous->function) return;

    struct mark mark = *previous;
    if (lua_isfunction(L, value)) { /* Lua creates a function at its `end` */
        lua_Debug function;
        lua_pushvalue(L, value);
        lua_getinfo(L, ">S", &function);
        if (function.lastlinedefined == mark.at.line && strcmp(function.source + 1, mark.at.file) == 0)
            mark.at.line = function.linedefined;
    }
    push_mark(L, mark);
    put(L, s->maps + APPEARED, value);
}

/* A table that already has fields when it is first seen was made by other code, so these fields get no line. */
static void compare_table(const struct scan *s, int table) {
    lua_State *L = s->L;
    bool is_new = get(L, s->maps + COPIES, table) == LUA_TNIL, is_empty = true;
    for (int map = COPIES; is_new && map <= ASSIGNED; map++) {
        lua_newtable(L);
        put(L, s->maps + map, table);
    }
    get(L, s->maps + COPIES, table);
    get(L, s->maps + ASSIGNED, table);

    int marks = lua_gettop(L), copy = marks - 1, key = marks + 1, value = marks + 2;
    for (lua_pushnil(L); lua_next(L, table); lua_settop(L, key)) {
        s->watcher->steps++;
        is_empty = false;
        get(L, copy, key);
        if (is_same(L, -1, value)) continue;
        lua_pushvalue(L, value);
        put(L, copy, key);
        if (is_new) continue;
        if (get(L, s->maps + APPEARED, value) != LUA_TUSERDATA) lua_pushvalue(L, s->previous);
        put(L, marks, key);
        note_stored(s, value);
    }
    if (!is_new || !is_empty) return;
    lua_pushvalue(L, s->previous);
    put(L, s->maps + CREATED, table);
}

/* Pops the value of a register or an upvalue. Lua puts the names of temporary registers in parentheses. */
static void scan_variable(const struct scan *s, const char *name) {
    int value = lua_gettop(s->L);
    if (*name == '(')
        note_temporary(s, value);
    else
        note_stored(s, value);
    if (lua_istable(s->L, value)) compare_table(s, value);
    lua_settop(s->L, value - 1);
}

static void scan_frame(struct scan *s, lua_Debug *frame, int registers) {
    lua_State *L = s->L;
    lua_getinfo(L, "lf", frame);
    int function = lua_gettop(L);
    if (frame->event != LUA_HOOKCOUNT) { /* a new call has no previous instruction */
        lua_pushnil(L);
        put(L, s->maps + PREVIOUS, function);
        return;
    }
    get(L, s->maps + PREVIOUS, function);
    s->previous = lua_gettop(L);

    const char *name;
    for (int i = 1; i <= registers; i++) scan_variable(s, lua_getlocal(L, frame, i));
    for (int i = 1; (name = lua_getupvalue(L, function, i)); i++) scan_variable(s, name);

    /* As a key, the function stays alive, and with it the name of its file. */
    push_mark(L, (struct mark){{frame->source + 1, frame->currentline}, lua_topointer(L, function)});
    put(L, s->maps + PREVIOUS, function);
}

static void hook(lua_State *L, lua_Debug *frame) {
    int top = lua_gettop(L), registers = 0;
    for (; lua_getlocal(L, frame, registers + 1); lua_pop(L, 1)) registers++; /* Lua would count our values, too */

    struct scan s = push_maps(L);
    struct watcher *w = s.watcher;
    lua_getinfo(L, "S", frame);
    if ((w->steps += 1 + registers) > STEPS_MAX)
        lua_sethook(L, w->earlier_hook, w->earlier_mask, w->earlier_count);
    else if (w->is_watched(L, frame->source))
        scan_frame(&s, frame, registers);
    lua_settop(L, top);
}

void lua_lines_watch(lua_State *L, bool (*is_watched)(lua_State *L, const char *source)) {
    struct watcher *w = lua_newuserdatauv(L, sizeof *w, MAPS);
    *w = (struct watcher){is_watched, lua_gethook(L), lua_gethookmask(L), lua_gethookcount(L)};
    for (int map = 1; map <= MAPS; map++) {
        lua_newtable(L);
        lua_setiuservalue(L, -2, map);
    }
    lua_rawsetp(L, LUA_REGISTRYINDEX, &watcher_key);
    lua_sethook(L, hook, LUA_MASKCOUNT | LUA_MASKCALL, 1);
}

static const struct mark *find_mark(const struct scan *s, int table, const char *field) {
    lua_State *L = s->L;
    if (!s->watcher || s->watcher->steps > STEPS_MAX || get(L, s->maps + COPIES, table) == LUA_TNIL) return nullptr;
    if (!field) {
        get(L, s->maps + CREATED, table);
        return lua_touserdata(L, -1);
    }

    lua_getfield(L, -1, field);
    lua_pushstring(L, field);
    lua_rawget(L, table);
    if (!is_same(L, -1, -2)) return nullptr; /* code that is not watched has changed it */
    get(L, s->maps + ASSIGNED, table);
    lua_getfield(L, -1, field);
    return lua_touserdata(L, -1);
}

struct lua_line lua_lines_find(lua_State *L, int at, const char *field) {
    at = lua_absindex(L, at);
    struct scan s = push_maps(L);
    const struct mark *mark = find_mark(&s, at, field);
    lua_settop(L, s.maps - 1);
    return mark ? mark->at : (struct lua_line){};
}
