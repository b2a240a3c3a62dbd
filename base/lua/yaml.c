/* Gives the events of libyaml's parser to yaml.lua. It adds up what the aliases stand for without expanding them, so
 * a file whose ten lines stand for a billion values is refused at once. */
#include "base/lua/yaml.h"

#include <lauxlib.h>
#include <yaml.h>

#include "base/lua/schema.h"

#define DEPTH_MAX 64      /* libyaml takes quadratic time for nested brackets */
#define EVENTS_MAX 500000 /* reading them takes a fraction of a second */

enum { EVENTS_AT = 2, ANCHORS_AT }; /* on the stack; an anchor's name leads to a struct anchor */

struct expanded_size {
    lua_Integer events, bytes;
};

struct anchor {
    lua_Integer index;
    struct expanded_size size;
};

struct yaml_reader {
    yaml_parser_t parser;
    yaml_event_t event;
    lua_Integer count;
    struct expanded_size size;
    int depth;
    struct expanded_size before[DEPTH_MAX + 1]; /* each list or map that is open */
};

static void set_integer(lua_State *L, const char *field, lua_Integer value) {
    lua_pushinteger(L, value);
    lua_setfield(L, -2, field);
}

/* Appends an event, and leaves it on the stack. */
static void push_event(lua_State *L, struct yaml_reader *r, const char *type, const yaml_char_t *tag) {
    lua_createtable(L, 0, 4);
    lua_pushstring(L, type);
    lua_setfield(L, -2, "type");
    set_integer(L, "line", (lua_Integer)r->event.start_mark.line + 1);
    if (tag) {
        lua_pushstring(L, (const char *)tag);
        lua_setfield(L, -2, "tag");
    }
    lua_pushvalue(L, -1);
    lua_rawseti(L, EVENTS_AT, ++r->count);
    r->size.events++;
}

/* Pushes the latest event's anchor, or nil. */
static void push_anchor(lua_State *L, const struct yaml_reader *r, const yaml_char_t *name, struct expanded_size size) {
    if (!name) {
        lua_pushnil(L);
        return;
    }
    *(struct anchor *)lua_newuserdatauv(L, sizeof(struct anchor), 0) = (struct anchor){r->count, size};
    lua_pushvalue(L, -1);
    lua_setfield(L, ANCHORS_AT, (const char *)name);
}

static void add_text(lua_State *L, struct yaml_reader *r) {
    size_t size = r->event.data.scalar.length;
    push_event(L, r, "text", r->event.data.scalar.tag);
    lua_pushlstring(L, (const char *)r->event.data.scalar.value, size);
    lua_setfield(L, -2, "value");
    lua_pushboolean(L, r->event.data.scalar.plain_implicit);
    lua_setfield(L, -2, "plain");
    push_anchor(L, r, r->event.data.scalar.anchor, (struct expanded_size){1, (lua_Integer)size});
    r->size.bytes += (lua_Integer)size;
    lua_pop(L, 2);
}

static void add_alias(lua_State *L, struct yaml_reader *r) {
    lua_getfield(L, ANCHORS_AT, (const char *)r->event.data.alias.anchor);
    const struct anchor *anchor = lua_touserdata(L, -1);
    push_event(L, r, "alias", nullptr);
    if (anchor) {
        set_integer(L, "origin", anchor->index);
        r->size.events += anchor->size.events - 1;
        r->size.bytes += anchor->size.bytes;
    }
    lua_pop(L, 2);
}

/* The event and its anchor stay on the stack until the end. An alias within its own anchor has no finite size. */
static void begin_collection(lua_State *L, struct yaml_reader *r, const char *type, const yaml_char_t *tag,
                             const yaml_char_t *anchor) {
    r->before[r->depth++] = r->size;
    push_event(L, r, type, tag);
    push_anchor(L, r, anchor, (struct expanded_size){EVENTS_MAX, 0});
}

static void end_collection(lua_State *L, struct yaml_reader *r) {
    struct expanded_size before = r->before[--r->depth];
    struct anchor *anchor = lua_touserdata(L, -1);
    if (anchor) anchor->size = (struct expanded_size){r->size.events - before.events, r->size.bytes - before.bytes};
    lua_pop(L, 1);
    set_integer(L, "after", r->count + 1);
    lua_pop(L, 1);
}

static void add_event(lua_State *L, struct yaml_reader *r) {
    const yaml_event_t *event = &r->event;
    switch (event->type) {
    case YAML_SCALAR_EVENT: add_text(L, r); break;
    case YAML_ALIAS_EVENT: add_alias(L, r); break;
    case YAML_SEQUENCE_START_EVENT:
        begin_collection(L, r, "list", event->data.sequence_start.tag, event->data.sequence_start.anchor);
        break;
    case YAML_MAPPING_START_EVENT:
        begin_collection(L, r, "map", event->data.mapping_start.tag, event->data.mapping_start.anchor);
        break;
    case YAML_SEQUENCE_END_EVENT:
    case YAML_MAPPING_END_EVENT: end_collection(L, r); break;
    default: break;
    }
}

static int return_problem(lua_State *L, const char *problem, yaml_mark_t at, bool is_limit) {
    lua_pushnil(L);
    lua_pushstring(L, problem ? problem : "out of memory");
    lua_pushinteger(L, (lua_Integer)at.line + 1);
    lua_pushboolean(L, is_limit);
    return 4;
}

/* Returns a text if the events so far exceed a limit. */
static const char *exceeded_limit(lua_State *L, const struct yaml_reader *r) {
    if (r->depth > DEPTH_MAX) return lua_pushfstring(L, "%d levels of nesting", DEPTH_MAX);
    if (r->size.events > EVENTS_MAX) return lua_pushfstring(L, "%d keys and values", EVENTS_MAX);
    return r->size.bytes > YAML_MIB_MAX << 20 ? lua_pushfstring(L, "%d MiB of text", YAML_MIB_MAX) : nullptr;
}

static int read_events(lua_State *L) {
    struct yaml_reader *r = lua_touserdata(L, 1);
    luaL_checkstack(L, 2 * DEPTH_MAX + LUA_MINSTACK, nullptr);
    lua_newtable(L);
    lua_newtable(L);
    for (; yaml_parser_parse(&r->parser, &r->event); yaml_event_delete(&r->event)) {
        if (r->event.type == YAML_STREAM_END_EVENT) {
            lua_settop(L, EVENTS_AT);
            return 1;
        }
        add_event(L, r);
        const char *limit = exceeded_limit(L, r);
        if (limit) return return_problem(L, limit, r->event.start_mark, true);
    }
    return return_problem(L, r->parser.problem, r->parser.problem_mark, false);
}

int yaml_events(lua_State *L) {
    size_t size;
    const char *text = luaL_checklstring(L, 1, &size);
    struct yaml_reader r = {};
    lua_settop(L, 1);
    if (!yaml_parser_initialize(&r.parser)) return return_problem(L, nullptr, (yaml_mark_t){}, false);
    yaml_parser_set_input_string(&r.parser, (const unsigned char *)text, size);

    /* The call is protected, so that the parser is freed even if Lua reaches its limit of memory. */
    lua_pushcfunction(L, read_events);
    lua_pushlightuserdata(L, &r);
    int status = lua_pcall(L, 1, 4, 0);
    yaml_event_delete(&r.event);
    yaml_parser_delete(&r.parser);
    return status == LUA_OK ? 4 : lua_error(L);
}

int yaml_did_you_mean(lua_State *L) {
    size_t count = lua_rawlen(L, 2);
    const char **names = lua_newuserdatauv(L, count * sizeof *names, 0);
    for (size_t i = 0; i < count; i++, lua_pop(L, 1)) {
        lua_rawgeti(L, 2, (lua_Integer)i + 1);
        names[i] = lua_tostring(L, -1);
    }
    lua_pushstring(L, did_you_mean(L, luaL_checkstring(L, 1), names, count));
    return 1;
}
