/* Exact numbers in Lua (number.h). Sums and comparisons work on decimal digits with a fixed point. */
#include "base/lua/number.h"

#include <lauxlib.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#define NUMBER_TYPE "json.number"
#define UNITS NUMBER_DIGITS_MAX /* the index of the digit before the point */
#define DIGITS (2 * NUMBER_DIGITS_MAX)

static const char by_text_key; /* its address is the registry key of the table of all numbers that are in use */

struct fixed {
    bool negative;
    uint8_t digits[DIGITS + 1]; /* the least significant first; the last is for the carry of a sum */
};

static size_t skip_digits(const char **at) {
    size_t count = strspn(*at, "0123456789");
    *at += count;
    return count;
}

static bool fixed_parse(const char *text, struct fixed *out) {
    *out = (struct fixed){.negative = *text == '-'};
    const char *first = text + out->negative, *at = first;
    size_t whole = skip_digits(&at);
    if (whole == 0 || (whole > 1 && *first == '0')) return false;
    if (*at == '.' && (at++, skip_digits(&at) == 0)) return false;

    const char *end = at;
    long exponent = 0;
    if (*at == 'e' || *at == 'E') {
        at += at[1] == '-' || at[1] == '+' ? 2 : 1;
        if (skip_digits(&at) == 0) return false;
        exponent = strtol(end + 1, nullptr, 10);
        exponent = MAX(MIN(exponent, INT16_MAX), INT16_MIN);
    }

    long place = UNITS + exponent + (long)whole;
    for (const char *digit = first; digit < end; digit++) {
        if (*digit == '.') continue;
        place--;
        if (*digit == '0') continue;
        if (place < 0 || place >= DIGITS) return false;
        out->digits[place] = (uint8_t)(*digit - '0');
    }
    return *at == 0;
}

static bool all_zero(const uint8_t *digits, size_t count) {
    return digits[0] == 0 && memcmp(digits, digits + 1, count - 1) == 0;
}

static bool fixed_integer(const struct fixed *x, lua_Integer *out) {
    enum { INTEGER_DIGITS = 19 };
    const uint8_t *units = x->digits + UNITS;
    if (!all_zero(x->digits, UNITS) || !all_zero(units + INTEGER_DIGITS, DIGITS - UNITS - INTEGER_DIGITS)) return false;
    uint64_t magnitude = 0;
    for (int i = INTEGER_DIGITS; i-- > 0;) magnitude = magnitude * 10 + units[i];
    *out = (lua_Integer)(x->negative ? 0 - magnitude : magnitude);
    return magnitude <= (uint64_t)INT64_MAX + x->negative;
}

static struct fixed fixed_sum(const struct fixed *a, const struct fixed *b) {
    int top = DIGITS - 1;
    while (top > 0 && a->digits[top] == b->digits[top]) top--;
    const struct fixed *large = a->digits[top] < b->digits[top] ? b : a, *small = large == a ? b : a;

    struct fixed sum = {.negative = large->negative};
    for (int i = 0, carry = 0; i <= DIGITS; i++) {
        int digit = large->digits[i] + (a->negative == b->negative ? 1 : -1) * small->digits[i] + carry;
        carry = digit < 0 ? -1 : digit / 10;
        sum.digits[i] = (uint8_t)(digit - 10 * carry);
    }
    return sum;
}

static int push_fixed(lua_State *L, const struct fixed *x) {
    char text[DIGITS + 3];
    size_t size = 0;
    int high = DIGITS, low = 0;
    while (high > UNITS && !x->digits[high]) high--;
    while (low < UNITS && !x->digits[low]) low++;
    if (x->negative) text[size++] = '-';
    for (int i = high; i >= low; i--) {
        if (i == UNITS - 1) text[size++] = '.';
        text[size++] = (char)('0' + x->digits[i]);
    }
    return number_push(L, bytes_of(text, size)) ? 1 : luaL_error(L, "a number can have " NUMBER_LIMIT_TEXT);
}

const char *number_print_float(double value, char text[static FLOAT_TEXT_BYTES]) {
    int digits = 1;
    do snprintf(text, FLOAT_TEXT_BYTES, "%.*g", digits, value);
    while (strtod(text, nullptr) != value && ++digits <= 17);
    return text;
}

/* Returns the text of a Lua number or an exact one, or raises an error. */
static const char *operand_text(lua_State *L, int at, char text[static FLOAT_TEXT_BYTES]) {
    if (number_text(L, at)) return number_text(L, at);
    if (lua_type(L, at) != LUA_TNUMBER || !isfinite(lua_tonumber(L, at)))
        luaL_error(L, "json.number needs a finite number here, but got a %s value", luaL_typename(L, at));
    if (!lua_isinteger(L, at)) return number_print_float(lua_tonumber(L, at), text);
    snprintf(text, FLOAT_TEXT_BYTES, "%lld", (long long)lua_tointeger(L, at));
    return text;
}

static struct fixed operand(lua_State *L, int at, bool negated) {
    char text[FLOAT_TEXT_BYTES];
    struct fixed x;
    bool valid = fixed_parse(operand_text(L, at, text), &x);
    assert(valid);
    x.negative ^= negated;
    return x;
}

static struct fixed combine_operands(lua_State *L, bool subtracts) {
    struct fixed a = operand(L, 1, false), b = operand(L, 2, subtracts);
    return fixed_sum(&a, &b);
}

static int compare_operands(lua_State *L) {
    struct fixed difference = combine_operands(L, true);
    return all_zero(difference.digits, sizeof difference.digits) ? 0 : difference.negative ? -1 : 1;
}

static int add(lua_State *L) {
    struct fixed sum = combine_operands(L, false);
    return push_fixed(L, &sum);
}

static int subtract(lua_State *L) {
    struct fixed difference = combine_operands(L, true);
    return push_fixed(L, &difference);
}

static int negate(lua_State *L) {
    struct fixed x = operand(L, 1, true);
    return push_fixed(L, &x);
}

static int is_equal(lua_State *L) {
    lua_pushboolean(L, number_text(L, 1) && number_text(L, 2) && compare_operands(L) == 0);
    return 1;
}

static int is_less(lua_State *L) {
    lua_pushboolean(L, compare_operands(L) < 0);
    return 1;
}

static int is_at_most(lua_State *L) {
    lua_pushboolean(L, compare_operands(L) <= 0);
    return 1;
}

static int to_string(lua_State *L) {
    lua_pushstring(L, number_text(L, 1));
    return 1;
}

static void push_metatable(lua_State *L) {
    static const luaL_Reg methods[] = {
        {"__add", add},    {"__sub", subtract},  {"__unm", negate},         {"__eq", is_equal},
        {"__lt", is_less}, {"__le", is_at_most}, {"__tostring", to_string}, {nullptr, nullptr}};
    if (!luaL_newmetatable(L, NUMBER_TYPE)) return;
    luaL_setfuncs(L, methods, 0);
    lua_pushboolean(L, false);
    lua_setfield(L, -2, "__metatable");
}

/* Numbers with the same text are one object, so that a wide id can be the key of a table. */
static void push_numbers_by_text(lua_State *L) {
    if (lua_rawgetp(L, LUA_REGISTRYINDEX, &by_text_key) == LUA_TTABLE) return;
    lua_pop(L, 1);
    lua_newtable(L);
    lua_newtable(L);
    lua_pushliteral(L, "v");
    lua_setfield(L, -2, "__mode");
    lua_setmetatable(L, -2);
    lua_pushvalue(L, -1);
    lua_rawsetp(L, LUA_REGISTRYINDEX, &by_text_key);
}

bool number_push(lua_State *L, struct bytes text) {
    char copy[NUMBER_TEXT_BYTES_MAX + 1];
    struct fixed x;
    lua_Integer integer;
    if (text.size == 0 || text.size > NUMBER_TEXT_BYTES_MAX) return false;
    memcpy(copy, text.data, text.size);
    copy[text.size] = 0;
    if (strlen(copy) < text.size || !fixed_parse(copy, &x)) return false;
    luaL_checkstack(L, 5, nullptr);
    if (fixed_integer(&x, &integer)) {
        lua_pushinteger(L, integer);
        return true;
    }

    push_numbers_by_text(L);
    if (lua_getfield(L, -1, copy) == LUA_TNIL) {
        lua_pop(L, 1);
        memcpy(lua_newuserdatauv(L, text.size + 1, 0), copy, text.size + 1);
        push_metatable(L);
        lua_setmetatable(L, -2);
        lua_pushvalue(L, -1);
        lua_setfield(L, -3, copy);
    }
    lua_remove(L, -2);
    return true;
}

const char *number_text(lua_State *L, int at) {
    return lua_type(L, at) == LUA_TUSERDATA ? luaL_testudata(L, at, NUMBER_TYPE) : nullptr;
}

int number_new(lua_State *L) {
    char printed[FLOAT_TEXT_BYTES];
    struct bytes text = lua_type(L, 1) == LUA_TSTRING ? bytes_of(lua_tostring(L, 1), lua_rawlen(L, 1))
                                                      : bytes_str(operand_text(L, 1, printed));
    if (number_push(L, text)) return 1;
    return luaL_error(L, "json.number needs a number as JSON writes it, such as \"12.50\", with " NUMBER_LIMIT_TEXT);
}
