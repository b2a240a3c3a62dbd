/* Lua's libraries `string`, `utf8`, `table`, `coroutine` and `math`, tostring and print, made deterministic and
 * limited. No address is ever shown, print writes to the history, and calls are charged for the elements that they
 * process. Each nemesis, generator and check draws random numbers from its own stream, so the draws of one do not
 * affect the others. */
#include "harness/script/sandbox/sandbox.h"

#include <lualib.h>
#include <math.h>

#include "base/lua/exact_json.h"

#define PRINT_BYTES_MAX 1000
#define TRUNCATION_MARK " [cut]"
#define PRINTS_MAX 10000 /* limit on the printed lines that one run records */

/* Replaces functions of the top table by wrappers. Upvalue 1 of a wrapper is the original, and upvalue 2 its name. */
static void wrap_functions(lua_State *L, const luaL_Reg *wrappers) {
    for (; wrappers->name; wrappers++) {
        lua_getfield(L, -1, wrappers->name);
        lua_pushstring(L, wrappers->name);
        lua_pushcclosure(L, wrappers->func, 2);
        lua_setfield(L, -2, wrappers->name);
    }
}

static void push_library(lua_State *L, lua_CFunction open, const luaL_Reg *wrappers) {
    lua_pushcfunction(L, open);
    lua_call(L, 0, 1);
    wrap_functions(L, wrappers);
}

const char *text_of(lua_State *L, int at) {
    at = lua_absindex(L, at);
    luaL_checkstack(L, 4, nullptr);
    if (luaL_getmetafield(L, at, "__tostring") != LUA_TNIL) {
        lua_pushvalue(L, at);
        lua_call(L, 1, 1);
        if (!lua_isstring(L, -1)) luaL_error(L, "'__tostring' must return a string");
    } else if (lua_type(L, at) == LUA_TNUMBER && lua_tonumber(L, at) != lua_tonumber(L, at)) {
        lua_pushliteral(L, "nan"); /* without a sign, because the sign of NaN differs between processors */
    } else if (lua_type(L, at) <= LUA_TSTRING && lua_type(L, at) != LUA_TLIGHTUSERDATA) {
        luaL_tolstring(L, at, nullptr);
    } else if (luaL_getmetafield(L, at, "__name") != LUA_TSTRING) {
        lua_pushstring(L, luaL_typename(L, at));
    }
    return lua_tostring(L, -1);
}

static int safe_tostring(lua_State *L) {
    luaL_checkany(L, 1);
    text_of(L, 1);
    return 1;
}

void script_log(struct script *s, struct bytes line) {
    uint32_t text = history_intern_bytes(s->history, line);
    history_sample(
        s->history,
        (struct sample){.time_ns = world_now_ns(s->world), .kind = SAMPLE_LOG, .node = NODE_NONE, .text = text});
}

/*| @term require [scenarios/lua-functions]
 *| `require "lib.faults"` runs the file `lib/faults.lua` in the directory of the scenario or target file, and
 *| returns its result.
 *|
 *| It cannot load a file outside that directory, even through a symbolic link. The name must be a string literal,
 *| not a variable. Call `require` while the scenario loads, not inside a nemesis or a generator.
 *|
 *| When harrow stores or shrinks a scenario, it copies each required file into a comment at the end of the scenario,
 *| to make the scenario self-contained. `require` then loads the copy. Delete the comment to load the original file
 *| again. */

/*| @function print(...) [scenarios/lua-functions]
 *| Writes a line of at most 1,000 bytes into the history. A run can print 10,000 lines.
 *| @arg ... any -- the values to print
 *| @example print("the leader is", cluster:await_leader()) */
static int record_print(lua_State *L) {
    struct script *s = script_of(L);
    int count = lua_gettop(L);
    luaL_Buffer b;
    luaL_buffinit(L, &b);
    for (int i = 1; i <= count; i++) {
        if (i > 1) luaL_addchar(&b, '\t');
        text_of(L, i);
        luaL_addvalue(&b);
    }
    luaL_pushresult(&b);
    size_t size;
    const char *text = lua_tolstring(L, -1, &size);
    script_charge(L, 1000);
    bool running = s->history && s->world;
    uint32_t lines = running ? s->prints.count : s->prints.early_count,
             lines_max = running ? PRINTS_MAX : EARLY_PRINTS_MAX;
    if (lines >= lines_max) return 0;
    s->prints.count++;
    if (size > PRINT_BYTES_MAX) {
        lua_pushlstring(L, text, PRINT_BYTES_MAX - strlen(TRUNCATION_MARK));
        lua_pushliteral(L, TRUNCATION_MARK);
        lua_concat(L, 2);
        text = lua_tolstring(L, -1, &size);
    }
    struct bytes line =
        lines + 1 < lines_max ? bytes_of(text, size) : bytes_str("print: further lines are not recorded");
    if (running)
        script_log(s, line);
    else
        s->prints.early[s->prints.early_count++] = bytes_of(arena_copy(&s->arena, line.data, line.size), line.size);
    return 0;
}

/* Calls Lua's string.format after replacing arguments that would print an address, or the sign of a NaN. */
static int safe_format(lua_State *L) {
    size_t size;
    const char *format = luaL_checklstring(L, 1, &size), *end = format + size;
    int top = lua_gettop(L), at = 1;
    while (format < end) {
        if (*format++ != '%') continue;
        if (format < end && *format == '%') {
            format++;
            continue;
        }
        while (format < end && *format && strchr("-+ #0.123456789", *format)) format++;
        char conversion = format < end ? *format : 0;
        if (++at > top) break;
        if (conversion == 'p')
            script_fail(L, "string.format: %%p cannot be used in a scenario: addresses differ from run to run");
        bool number = lua_type(L, at) == LUA_TNUMBER;
        if (number && lua_tonumber(L, at) != lua_tonumber(L, at)) {
            lua_pushnumber(L, copysign(lua_tonumber(L, at), 1));
            lua_replace(L, at);
        }
        if (conversion == 's') {
            text_of(L, at);
            lua_replace(L, at);
        }
    }
    return lua_tocfunction(L, lua_upvalueindex(1))(L);
}

static int call_string_rep_limited(lua_State *L) {
    size_t size, separator_size = 0;
    luaL_checklstring(L, 1, &size);
    lua_Integer count = luaL_checkinteger(L, 2);
    luaL_optlstring(L, 3, "", &separator_size);
    if (count > 0 && size + separator_size > 0 && (uint64_t)count > SCRIPT_STRING_BYTES_MAX / (size + separator_size)) {
        script_fail(L, "string.rep: the result would be longer than %zu bytes", SCRIPT_STRING_BYTES_MAX);
    }
    if (count > 0) script_charge(L, (uint64_t)count <= SCRIPT_STRING_BYTES_MAX ? (uint64_t)count / 16 : 0);
    if (size + separator_size == 0) { /* Lua would loop `count` times for an empty result */
        lua_pushliteral(L, "");
        return 1;
    }
    return lua_tocfunction(L, lua_upvalueindex(1))(L);
}

/* Calls the function in upvalue 1 after charging for the length of the string argument. */
static int charge_utf8_call(lua_State *L) {
    size_t size;
    luaL_checklstring(L, 1, &size);
    script_charge(L, size / 4);
    return lua_tocfunction(L, lua_upvalueindex(1))(L);
}

static int call_tonumber_charged(lua_State *L) {
    script_charge(L, lua_type(L, 1) == LUA_TSTRING ? lua_rawlen(L, 1) / 4 : 0);
    return lua_tocfunction(L, lua_upvalueindex(1))(L);
}

static void open_strings(lua_State *L) {
    static const luaL_Reg base[] = {
        {"tostring", safe_tostring}, {"print", record_print}, {"tonumber", call_tonumber_charged}, {nullptr, nullptr}};
    static const luaL_Reg strings[] = {
        {"find", pattern_call},  {"match", pattern_call},          {"gmatch", pattern_call}, {"gsub", pattern_call},
        {"format", safe_format}, {"rep", call_string_rep_limited}, {nullptr, nullptr}};
    static const luaL_Reg utf8[] = {
        {"len", charge_utf8_call}, {"offset", charge_utf8_call}, {"codepoint", charge_utf8_call}, {nullptr, nullptr}};
    wrap_functions(L, base);
    push_library(L, luaopen_string, strings);
    lua_pushnil(L);
    lua_setfield(L, -2, "dump");
    lua_setfield(L, -2, "string");
    push_library(L, luaopen_utf8, utf8);
    lua_setfield(L, -2, "utf8");
}

/* Calls the function in upvalue 1 after charging for the list's length; a length beyond the limit is refused. */
static int limit_list_call(lua_State *L) {
    luaL_checktype(L, 1, LUA_TTABLE);
    lua_Integer count = luaL_len(L, 1);
    if (count > ORDER_LIST_MAX) script_fail(L, "the list has more than %d elements", ORDER_LIST_MAX);
    script_charge(L, (uint64_t)(count < 0 ? 0 : count) / 8);
    return lua_tocfunction(L, lua_upvalueindex(1))(L);
}

/* Limits and charges the index range of concat (arguments 3 and 4), unpack or move (2 and 3), then makes the call. */
static int limit_range_call(lua_State *L) {
    int first = strcmp(lua_tostring(L, lua_upvalueindex(2)), "concat") == 0 ? 3 : 2;
    lua_Integer low = luaL_optinteger(L, first, 1);
    lua_Integer high = lua_isnoneornil(L, first + 1) ? luaL_len(L, 1) : luaL_checkinteger(L, first + 1);
    if (high >= low) {
        uint64_t count = (uint64_t)high - (uint64_t)low;
        if (count >= ORDER_LIST_MAX) script_fail(L, "the range has more than %d elements", ORDER_LIST_MAX);
        script_charge(L, count);
    }
    return lua_tocfunction(L, lua_upvalueindex(1))(L);
}

static void open_tables(lua_State *L) {
    static const luaL_Reg bounded[] = {{"insert", limit_list_call},  {"remove", limit_list_call},
                                       {"concat", limit_range_call}, {"unpack", limit_range_call},
                                       {"move", limit_range_call},   {nullptr, nullptr}};
    push_library(L, luaopen_table, bounded);
    lua_setfield(L, -2, "table");
    order_open(L, script_charge);
}

static struct prng *current_prng(lua_State *L) {
    return script_of(L)->random;
}

/* Returns a uniform random number in [0, 1), in steps of 2^-53. */
static double draw_fraction(lua_State *L) {
    return (double)(prng_next(current_prng(L)) >> 11) * 0x1p-53;
}

/*| @function exponential(mean) -> seconds [scenarios/random-numbers]
 *| Returns an exponentially distributed time, which is at most 32 times the mean.
 *| @arg mean seconds -- the mean
 *| @example sleep(exponential(2)) */
static int draw_exponential(lua_State *L) {
    int64_t mean = seconds_argument(L, 1, "exponential", 0);
    lua_pushnumber(L, ns_to_seconds(prng_exponential(current_prng(L), (uint64_t)mean)));
    return 1;
}

/*| @function uniform(low, high) -> seconds
 *| Returns a uniformly distributed time.
 *| @arg low seconds -- the shortest time
 *| @arg high seconds -- the longest time
 *| @example sleep(uniform(1, 3)) */
static int draw_uniform(lua_State *L) {
    int64_t low = seconds_argument(L, 1, "uniform", -SECONDS_MAX);
    int64_t high = seconds_argument(L, 2, "uniform", -SECONDS_MAX);
    if (high < low)
        script_fail(L, "uniform: the lower limit %s is greater than the upper limit %s", text_of(L, 1), text_of(L, 2));
    int64_t ns = low + (int64_t)prng_between(current_prng(L), 0, (uint64_t)(high - low));
    lua_pushnumber(L, (double)ns / 1e9);
    return 1;
}

/*| @function chance(p) -> boolean
 *| Returns true with the probability p.
 *| @arg p probability -- from 0 to 1
 *| @example nodes = chance(0.8) and 3 or 5 */
static int draw_chance(lua_State *L) {
    double p = lua_type(L, 1) == LUA_TNUMBER ? lua_tonumber(L, 1) : -1;
    if (!(p >= 0 && p <= 1)) script_fail(L, "chance: expected a probability from 0 to 1, not %s", text_of(L, 1));
    lua_pushboolean(L, draw_fraction(L) < p);
    return 1;
}

/*| @function random(m?, n?) -> any
 *| Returns a random number. Without arguments, it is in [0, 1). `random(m)` returns an integer from 1 to m, and
 *| `random(m, n)` one from m to n. `math.random` is the same function.
 *| @arg m integer -- the first limit
 *| @arg n integer -- the second limit
 *| @example workload = register { keys = random(8) } */
static int draw_random(lua_State *L) {
    int count = lua_gettop(L);
    if (count == 0) {
        lua_pushnumber(L, draw_fraction(L));
        return 1;
    }
    lua_Integer low = count == 1 ? 1 : luaL_checkinteger(L, 1), high = luaL_checkinteger(L, count == 1 ? 1 : 2);
    if (low > high) script_fail(L, "random: the interval from %lld to %lld is empty", low, high);
    uint64_t offset = prng_between(current_prng(L), 0, (uint64_t)high - (uint64_t)low);
    lua_pushinteger(L, (lua_Integer)((uint64_t)low + offset));
    return 1;
}

static int refuse_randomseed(lua_State *L) {
    script_fail(L, "math.randomseed cannot be used in a scenario: the seed of the run determines all random numbers");
}

/* Raises an error in place of a math function whose result depends on the processor. Upvalue 1 is its name. */
static int refuse_inexact_function(lua_State *L) {
    script_fail(L, "math.%s cannot be used in a scenario: its result differs between CPUs",
                lua_tostring(L, lua_upvalueindex(1)));
}

static lua_Integer checked_list_length(lua_State *L, const char *what, bool empty_allowed) {
    if (!lua_istable(L, 1)) script_fail(L, "%s: expected a list, not %s", what, describe_value(L, 1));
    lua_Integer count = luaL_len(L, 1);
    if (count > ORDER_LIST_MAX) script_fail(L, "%s: more than %d elements", what, ORDER_LIST_MAX);
    if (count <= 0 && !empty_allowed) script_fail(L, "%s: the list is empty", what);
    script_charge(L, (uint64_t)count * 4);
    return count;
}

/*| @function choose(list) -> any
 *| Returns a random element of a list.
 *| @arg list any[] -- a list that is not empty
 *| @example nodes = choose { 3, 5 } */
static int draw_choose(lua_State *L) {
    lua_Integer count = checked_list_length(L, "choose", false);
    lua_geti(L, 1, 1 + (lua_Integer)prng_below(current_prng(L), (uint64_t)count));
    return 1;
}

/* Pushes a copy of the list in random order (Fisher and Yates). */
static void push_shuffled_list(lua_State *L, lua_Integer count) {
    lua_createtable(L, (int)count, 0);
    for (lua_Integer i = 1; i <= count; i++) {
        lua_Integer other = 1 + (lua_Integer)prng_below(current_prng(L), (uint64_t)i);
        lua_rawgeti(L, -1, other);
        lua_rawseti(L, -2, i);
        lua_geti(L, 1, i);
        lua_rawseti(L, -2, other);
    }
}

/*| @function shuffle(list) -> any[]
 *| Returns a copy of a list in random order.
 *| @arg list any[] -- the elements
 *| @example for _, node in ipairs(shuffle(cluster.nodes)) do cluster:during(process.kill(node), 1) end */
static int draw_shuffle(lua_State *L) {
    push_shuffled_list(L, checked_list_length(L, "shuffle", true));
    return 1;
}

/*| @function subset(list, low?, high?) -> any[]
 *| Returns random elements of a list, in their original order. Without limits, it returns at least one.
 *| @arg list any[] -- a list that is not empty
 *| @arg low integer -- the smallest number of elements, or the exact number if `high` is left out
 *| @arg high integer -- the largest number of elements
 *| @example cluster:during(process.pause(subset(cluster.nodes, 1, 2)), 1) */
static int draw_subset(lua_State *L) {
    lua_settop(L, 3);
    lua_Integer count = checked_list_length(L, "subset", false);
    lua_Integer low = luaL_optinteger(L, 2, 1);
    lua_Integer high = luaL_optinteger(L, 3, lua_isnil(L, 2) ? count : low);
    if (low < 0 || low > high || high > count) {
        script_fail(L, "subset: cannot choose %lld to %lld elements from a list of %lld", low, high, count);
    }
    lua_Integer left = low + (lua_Integer)prng_between(current_prng(L), 0, (uint64_t)(high - low)), taken = 0;
    lua_createtable(L, (int)left, 0);
    for (lua_Integer i = 1; i <= count && left > 0; i++) { /* selection sampling: Knuth, volume 2, algorithm S */
        if (prng_below(current_prng(L), (uint64_t)(count - i + 1)) >= (uint64_t)left) continue;
        lua_geti(L, 1, i);
        lua_rawseti(L, -2, ++taken);
        left--;
    }
    return 1;
}

/* Functions of libm whose last bit differs between processors are refused; floor, sqrt and fmod are exact by
 * IEEE 754. */
static void open_random(lua_State *L) {
    static const luaL_Reg draws[] = {
        {"exponential", draw_exponential}, {"uniform", draw_uniform}, {"chance", draw_chance}, {"random", draw_random},
        {"choose", draw_choose},           {"shuffle", draw_shuffle}, {"subset", draw_subset}, {nullptr, nullptr}};
    static const luaL_Reg replaced[] = {{"random", draw_random}, {"randomseed", refuse_randomseed}, {nullptr, nullptr}};
    static const char *const inexact[] = {"acos", "asin",  "atan", "cos", "cosh", "deg",  "exp", "frexp", "ldexp",
                                          "log",  "log10", "pow",  "rad", "sin",  "sinh", "tan", "tanh"};
    luaL_setfuncs(L, draws, 0);
    push_library(L, luaopen_math, replaced);
    for (size_t i = 0; i < sizeof inexact / sizeof *inexact; i++) {
        lua_pushstring(L, inexact[i]);
        set_closure(L, inexact[i], refuse_inexact_function);
    }
    lua_setfield(L, -2, "math");
}

/* Charges the budget for a new coroutine, then creates it. Each coroutine counts its instructions from zero, so a short
 * one never reaches the hook. */
static int charge_coroutine(lua_State *L) {
    script_charge(L, INSTRUCTIONS_PER_HOOK);
    return lua_tocfunction(L, lua_upvalueindex(1))(L);
}

static int encode_json(lua_State *L) {
    struct bytes text;
    struct error e;
    luaL_checkany(L, 1);
    if (exact_json_write(L, 1, JSON_FOR_OPERATION, &text, &e)) return luaL_error(L, "json.encode: %s", e.text);
    lua_pushlstring(L, (const char *)text.data, text.size);
    return 1;
}

/*| @function json.number(value) -> any [scenarios/values]
 *| Returns an exact number, such as a decimal or an integer of 128 bits.
 *| @arg value string|number -- the number, or its text as JSON writes it
 *| @example assert(json.number "0.1" + json.number "0.2" == json.number "0.3")
 *| @function json.object(fields?) -> table
 *| Marks a table as an object, and returns it. You need this only if the table is empty.
 *| @arg fields table = {} -- the table to mark
 *| @example assert(json.encode(json.object()) == "{}")
 *| @function json.array(list?) -> table
 *| Marks a table as a list, and returns it. An empty table is a list even without the mark.
 *| @arg list table = {} -- the table to mark
 *| @example assert(#json.array() == 0)
 *| @function json.encode(value) -> string
 *| Returns a value as JSON text, with its keys sorted.
 *| @arg value any -- what an operation of your own could carry
 *| @example assert(json.encode { b = true, a = 1 } == '{"a":1,"b":true}')
 *| @field json.null any
 *| Stands for JSON's `null` inside a table. */
static void open_json(lua_State *L) {
    static const char *const types[] = {JSON_ARRAY_TYPE, JSON_OBJECT_TYPE};
    exact_json_open(L);
    lua_pushcfunction(L, encode_json);
    lua_setfield(L, -2, "encode");
    lua_setfield(L, -2, "json");
    for (size_t i = 0; i < sizeof types / sizeof *types; i++) { /* otherwise a scenario could add a finalizer */
        luaL_getmetatable(L, types[i]);
        set_boolean(L, "__metatable", false);
        lua_pop(L, 1);
    }
}

void sandbox_open_libraries(lua_State *L) {
    static const luaL_Reg coroutines[] = {{"create", charge_coroutine}, {"wrap", charge_coroutine}, {nullptr, nullptr}};
    push_library(L, luaopen_coroutine, coroutines);
    lua_setfield(L, -2, "coroutine");
    open_strings(L);
    open_tables(L);
    open_random(L);
    open_json(L);
}
