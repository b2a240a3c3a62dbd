/* Exact numbers in Lua: decimals, and integers of more than 64 bits. Such a number is a userdata that holds its JSON
 * text. A whole number that fits in 64 bits is always a Lua integer instead, so that `==` works between all of them. */
#pragma once

#include <lua.h>

#include "base/base.h"

#define NUMBER_DIGITS_MAX 400 /* on each side of the point, once the exponent is applied; enough for any double */
#define NUMBER_LIMIT_TEXT "at most 400 digits on each side of the point"
#define NUMBER_TEXT_BYTES_MAX 1000
#define FLOAT_TEXT_BYTES 32

/* Pushes the number. Returns false and pushes nothing if the text is not a JSON number, or exceeds the limit. */
bool number_push(lua_State *L, struct bytes text);
const char *number_text(lua_State *L, int at); /* NULL if the value is not an exact number */
/* Returns the shortest text that is read as the value, which must be finite. */
const char *number_print_float(double value, char text[static FLOAT_TEXT_BYTES]);
int number_new(lua_State *L); /* implements json.number(value) */
