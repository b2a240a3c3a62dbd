/* Gives the events of libyaml's parser to yaml.lua. */
#include "base/lua/yaml.h"

#include <lauxlib.h>
#include <yaml.h>

#define DEPTH_MAX 64 /* libyaml takes quadratic time for nested brackets */

struct yaml_reader {
    yaml_parser_t parser;
    yaml_event_t event;
};

static void set_text(lua_State *L, const char *field, const void *text) { /* NULL gives nil */
    lua_pushstring(L, text);
    lua_setfield(L, -2, field);
}

static void append_event(lua_State *L, const yaml_event_t *event) {
    const yaml_char_t *anchor = NULL, *tag = NULL;
    const char *type = "end";
    lua_newtable(L);
    switch (event->type) {
    case YAML_SCALAR_EVENT:
        type = "text", anchor = event->data.scalar.anchor, tag = event->data.scalar.tag;
        lua_pushlstring(L, (const char *)event->data.scalar.value, event->data.scalar.length);
        lua_setfield(L, -2, "value");
        lua_pushboolean(L, event->data.scalar.plain_implicit);
        lua_setfield(L, -2, "plain");
        break;
    case YAML_SEQUENCE_START_EVENT:
        type = "list", anchor = event->data.sequence_start.anchor, tag = event->data.sequence_start.tag;
        break;
    case YAML_MAPPING_START_EVENT:
        type = "map", anchor = event->data.mapping_start.anchor, tag = event->data.mapping_start.tag;
        break;
    case YAML_ALIAS_EVENT: type = "alias", anchor = event->data.alias.anchor; break;
    case YAML_SEQUENCE_END_EVENT:
    case YAML_MAPPING_END_EVENT: break;
    default: lua_pop(L, 1); return;
    }

    set_text(L, "type", type);
    set_text(L, "anchor", anchor);
    set_text(L, "tag", tag);
    lua_pushinteger(L, (lua_Integer)event->start_mark.line + 1);
    lua_setfield(L, -2, "line");
    lua_rawseti(L, -2, (lua_Integer)lua_rawlen(L, -2) + 1);
}

static int return_problem(lua_State *L, const char *problem, yaml_mark_t at) {
    lua_pushnil(L);
    lua_pushstring(L, problem ? problem : "out of memory");
    lua_pushinteger(L, (lua_Integer)at.line + 1);
    return 3;
}

static int read_events(lua_State *L) {
    struct yaml_reader *r = lua_touserdata(L, 1);
    lua_newtable(L);
    for (int depth = 0; yaml_parser_parse(&r->parser, &r->event); yaml_event_delete(&r->event)) {
        yaml_event_type_t type = r->event.type;
        if (type == YAML_STREAM_END_EVENT) return 1;
        depth += type == YAML_SEQUENCE_START_EVENT || type == YAML_MAPPING_START_EVENT;
        depth -= type == YAML_SEQUENCE_END_EVENT || type == YAML_MAPPING_END_EVENT;
        if (depth > DEPTH_MAX)
            return return_problem(L, lua_pushfstring(L, "more than %d levels of nesting", DEPTH_MAX),
                                  r->event.start_mark);
        append_event(L, &r->event);
    }
    return return_problem(L, r->parser.problem, r->parser.problem_mark);
}

int yaml_events(lua_State *L) {
    size_t size;
    const char *text = luaL_checklstring(L, 1, &size);
    struct yaml_reader r = {0};
    lua_settop(L, 1);
    if (!yaml_parser_initialize(&r.parser)) return return_problem(L, NULL, (yaml_mark_t){0});
    yaml_parser_set_input_string(&r.parser, (const unsigned char *)text, size);

    /* The call is protected, so that the parser is freed even if Lua reaches its limit of memory. */
    lua_pushcfunction(L, read_events);
    lua_pushlightuserdata(L, &r);
    int status = lua_pcall(L, 1, 3, 0);
    yaml_event_delete(&r.event);
    yaml_parser_delete(&r.parser);
    return status == LUA_OK ? 3 : lua_error(L);
}
