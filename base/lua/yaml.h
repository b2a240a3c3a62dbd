/* Reads YAML for Lua. libyaml parses the text into events, yaml.lua builds a tree of fields from those, and reader.lua
 * compares the fields with a schema. These are the functions that they need in their table `core`. */
#pragma once

#include <lua.h>

#define YAML_MIB_MAX 16 /* a large chart with its CustomResourceDefinitions has a few */

/* yaml_events(text): returns a list with an event { type, line, value, plain, tag } for each key and value. That of a
 * list or a map has the index `after` its contents. That of an alias has the index of its `origin`, if there is one.
 * Or returns nil, a problem, its line, and whether the problem is a limit. The limits apply with aliases expanded. */
int yaml_events(lua_State *L);
/* yaml_did_you_mean(typed, names): returns the end of a message that suggests one of the names, or "". */
int yaml_did_you_mean(lua_State *L);
