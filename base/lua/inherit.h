/* Reads what a user's table inherits through the __index of its metatable. Nothing here changes that table. */
#pragma once

#include <lua.h>

/* A parent is often a class, so each reader takes only the keys that can be meant for it. */
enum inherited {
    INHERIT_ELEMENTS, /* those of a list */
    INHERIT_DATA,     /* also named values, but no methods */
    INHERIT_ALL,
};

/* Prepares the value at `at` for lua_next and raw access. If it is a table that inherits such keys from other tables,
 * replaces it with a copy that has them itself. An __index function provides only the elements of a list. */
void inherit_keys(lua_State *L, int at, enum inherited what);
/* The same for Lua: with_inherited(value, with_functions) returns the value or its copy. */
int inherit_keys_for_lua(lua_State *L);
/* Like lua_getfield, but pushes nil if __index raises an error: that is how a strict table reports a missing field. */
int inherit_field(lua_State *L, int at, const char *name);
