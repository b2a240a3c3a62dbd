/* The parts of a scenario that depend on the seed: single numbers with between(), or the whole text with drawn().
 * harrow can print the scenario with the values that were drawn. */
#include "harness/script/loader/loader.h"

struct between {
    int line;
    const char *value;
};

/* between(low, high): returns a random number, an integer if both limits are integers. Draws during loading come from a
 * separate stream, so that replacing the call by its result changes no other random number. */
static int draw_between(lua_State *L) {
    struct script *s = script_of(L);
    if (lua_type(L, 1) != LUA_TNUMBER || lua_type(L, 2) != LUA_TNUMBER || lua_compare(L, 2, 1, LUA_OPLT))
        script_fail(L, "between: expected two numbers, the lower one first, as in nodes = between(3, 7)");
    bool whole = lua_isinteger(L, 1) && lua_isinteger(L, 2);
    uint64_t low = (uint64_t)(whole ? lua_tointeger(L, 1) : seconds_argument(L, 1, "between", -SECONDS_MAX));
    uint64_t high = (uint64_t)(whole ? lua_tointeger(L, 2) : seconds_argument(L, 2, "between", -SECONDS_MAX));
    int64_t drawn = (int64_t)(low + prng_between(s->loaded ? s->random : &s->load.between_prng, 0, high - low));
    if (whole)
        lua_pushinteger(L, drawn);
    else
        lua_pushnumber(L, (double)drawn / 1e9);
    if (s->loaded) return 1;
    const char *text = text_of(L, lua_gettop(L));
    struct script_place at = script_place(s, L);
    ARRAY_ROOM(s->load.betweens, s->load.betweens_count, s->load.betweens_capacity);
    s->load.betweens[s->load.betweens_count++] =
        (struct between){at.required ? 0 : at.line, arena_copy(&s->arena, text, strlen(text) + 1)};
    lua_pop(L, 1);
    return 1;
}

/* drawn(text): runs the text as a scenario, and returns its table. */
static int run_drawn_text(lua_State *L) {
    struct script *s = script_of(L);
    size_t size;
    const char *text = luaL_checklstring(L, 1, &size);
    if (s->loaded || s->scenario.drawn)
        script_fail(L, "drawn: can be called only once, while the scenario is being loaded");
    s->scenario.drawn = arena_copy(&s->arena, text, size + 1);
    s->text = bytes_of(s->scenario.drawn, size);
    prng_seed(&s->load.prng, s->seed, STREAM_LOAD); /* reseeded, so the text behaves as if loaded from a file */
    prng_seed(&s->load.between_prng, s->seed, STREAM_BETWEEN);
    modules_compile(L, s->text);
    lua_call(L, 0, 1);
    return 1;
}

void drawn_open(lua_State *L) {
    static const luaL_Reg functions[] = {{"between", draw_between}, {"drawn", run_drawn_text}, {NULL, NULL}};
    luaL_setfuncs(L, functions, 0);
}

/* Returns the length of the call of between() that starts at `at`, or 0 if none starts there. */
static size_t between_length(const uint8_t *at, const uint8_t *end) {
    static const char name[] = "between(";
    size_t size = strlen(name), depth = 1;
    if ((size_t)(end - at) < size || memcmp(at, name, size) != 0) return 0;
    for (; at + size < end && depth; size++) depth += at[size] == '(' ? 1 : at[size] == ')' ? SIZE_MAX : 0;
    return size;
}

char *script_drawn_text(const struct script *s, struct bytes text) {
    if (s->scenario.drawn) return xstrdup(s->scenario.drawn);
    if (s->load.betweens_count == 0) return NULL;
    struct buffer out = {0};
    size_t next = 0, skip = 0;
    int line = 1;
    for (const uint8_t *at = text.data, *end = at + text.size; at < end; line += *at++ == '\n') {
        if (!skip && next < s->load.betweens_count && s->load.betweens[next].line == line &&
            (skip = between_length(at, end)))
            buffer_printf(&out, s->load.betweens[next].value[0] == '-' ? "(%s)" : "%s", s->load.betweens[next].value),
                next++;
        if (skip)
            skip--;
        else
            buffer_append(&out, at, 1);
    }
    buffer_append(&out, "", 1);
    if (next < s->load.betweens_count) buffer_free(&out); /* a call in a loop has no single value */
    return next < s->load.betweens_count ? NULL : (char *)out.data;
}
