/* Reads YAML for Lua. libyaml parses the text into events, and yaml.lua builds a tree of fields from those. */
#pragma once

#include <lua.h>

/* yaml_events(text): returns a list of { type, line, value, plain, anchor, tag }, or nil, a problem and its line. */
int yaml_events(lua_State *L);
