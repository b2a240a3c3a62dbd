/* Converts between Lua values and JSON text without changing a number. A user's own operations carry such values, and
 * the functions json.encode and json.decode are built on this.
 * Null is json.null, and a number that is not an integer of 64 bits is an exact number (number.h). */
#pragma once

#include "base/lua/value.h"

#define EXACT_JSON_DEPTH_MAX 32u
#define EXACT_JSON_BYTES_MAX ((size_t)16 << 20)

/* The names of the metatables that say what a table is, where its keys do not. */
#define JSON_ARRAY_TYPE "json array"
#define JSON_OBJECT_TYPE "json object"
/* Creates these metatables. Pushes a new table `json` with the fields null, number, array and object. */
void exact_json_open(lua_State *L);

/* Whether the value at the absolute index is more than lua_value_read accepts within the limits. */
bool exact_json_is_needed(lua_State *L, int at, struct lua_value_limits limits);

enum json_rules {
    /* For the value of an operation. An empty table without a mark is a list, 2.0 is written as 2, and a string may
     * have any bytes. */
    JSON_FOR_OPERATION,
    /* For json.encode in a target file. An empty table without a mark is an object, 2.0 stays 2.0, strings must be
     * UTF-8, and only a marked list may have gaps or the field n. */
    JSON_FOR_SERVER,
};
/* Pushes the value as compact JSON with sorted keys, in a userdata that `out` points to. Returns -1, sets e and pushes
 * nothing on failure. */
[[nodiscard]] int exact_json_write(lua_State *L, int at, enum json_rules rules, struct bytes *out, struct error *e);

enum json_fractions { JSON_FRACTIONS_EXACT, JSON_FRACTIONS_ROUNDED }; /* for numbers with a point or an exponent */
/* Pushes the value of the text. Returns -1, sets e and pushes nothing on failure. */
[[nodiscard]] int exact_json_read(lua_State *L, struct bytes text, enum json_fractions fractions, struct error *e);
void exact_json_push(lua_State *L, struct bytes text); /* the same with exact fractions, but raises a Lua error */
