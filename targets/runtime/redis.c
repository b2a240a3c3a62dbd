/* The module `redis`: the RESP protocol over a non-blocking connection, so that a command can be cancelled. hiredis
 * parses the replies. Any failure except an error reply closes the connection, since the next command could receive a
 * late reply. */
#include "targets/runtime/internal.h"

#include <hiredis/hiredis.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#define REDIS_TYPE "redis connection"
#define ARGUMENTS_MAX 64
#define REPLY_DEPTH_MAX 16

struct redis {
    redisContext *context; /* NULL if the connection is closed */
    redisReply *reply;     /* kept here so that a Lua error does not leak it */
};

static void disconnect(struct redis *r) {
    if (r->reply) freeReplyObject(r->reply);
    if (r->context) redisFree(r->context);
    *r = (struct redis){0};
}

static int redis_close(lua_State *L) {
    disconnect(luaL_checkudata(L, 1, REDIS_TYPE));
    return 0;
}

/* redis.connect(address [, port [, timeout]]) returns a connection, or else nil, a failure code and false. */
static int redis_connect(lua_State *L) {
    const char *failure_code = NULL;
    lua_settop(L, 3);
    struct redis *r = lua_newuserdatauv(L, sizeof *r, 0);
    *r = (struct redis){0};
    state_hold(L, REDIS_TYPE);
    int fd = state_connect(L, luaL_optinteger(L, 2, 6379), &failure_code);
    if (fd < 0) return state_failure(L, failure_code, false);
    r->context = redisConnectFd(fd);
    if (!r->context) return close(fd), luaL_error(L, "out of memory");
    r->context->flags &= ~REDIS_BLOCK;
    return 1;
}

static void add_resp_header(luaL_Buffer *b, char kind, size_t count) {
    char text[32];
    snprintf(text, sizeof text, "%c%zu\r\n", kind, count);
    luaL_addstring(b, text);
}

static const char *await_reply(struct state *s, struct redis *r, uint64_t deadline_ns) {
    for (;;) {
        void *reply = NULL;
        if (redisReaderGetReply(r->context->reader, &reply) != REDIS_OK) return "lost";
        if (r->reply) freeReplyObject(r->reply); /* left over after a Lua error */
        r->reply = reply;
        if (reply) return NULL;
        if (r->context->reader->len > THIRD_PARTY_ANSWER_BYTES_MAX) return "too large";
        enum wait w = state_wait(s, r->context->fd, POLLIN, deadline_ns);
        if (w != WAIT_READY) return wait_failure_code(w);
        if (redisBufferRead(r->context) != REDIS_OK) return "lost";
    }
}

/* Pushes the reply, and returns its first error or NULL. An error is pushed as { err = text }, as in Redis's Lua. */
static const redisReply *push_reply(lua_State *L, const redisReply *reply, unsigned depth) {
    const redisReply *error = NULL;
    luaL_checkstack(L, 4, NULL);
    if (depth > REPLY_DEPTH_MAX) luaL_error(L, "a redis reply is nested too deeply");
    switch (reply->type) {
    case REDIS_REPLY_NIL: lua_pushnil(L); return NULL;
    case REDIS_REPLY_INTEGER: lua_pushinteger(L, reply->integer); return NULL;
    case REDIS_REPLY_ARRAY:
#ifdef REDIS_REPLY_MAP /* RESP3 types, which the server sends after HELLO 3 */
    case REDIS_REPLY_MAP:
    case REDIS_REPLY_SET:
#endif
        lua_createtable(L, (int)reply->elements, 0); /* preallocated, so that # counts elements that are nil */
        for (size_t i = 0; i < reply->elements; i++) {
            const redisReply *inner = push_reply(L, reply->element[i], depth + 1);
            if (!error) error = inner;
            lua_rawseti(L, -2, (lua_Integer)i + 1);
        }
        return error;
    case REDIS_REPLY_ERROR:
        lua_createtable(L, 0, 1);
        lua_pushlstring(L, reply->str, reply->len);
        lua_setfield(L, -2, "err");
        return reply;
    default: lua_pushlstring(L, reply->str ? reply->str : "", reply->len); return NULL;
    }
}

/* command(name, arguments...) returns the reply, or else nil, a failure code and `sent`. For an error reply it returns
 * nil, "reply", true and the error's text. An error within a list means that other commands were executed; then it
 * returns nil, "partial", true, the error's text and the list. */
static int redis_command(lua_State *L) {
    struct redis *r = luaL_checkudata(L, 1, REDIS_TYPE);
    struct state *s = state_for_io(L);
    const char *arguments[ARGUMENTS_MAX];
    size_t sizes[ARGUMENTS_MAX];
    int count = lua_gettop(L) - 1;
    luaL_argcheck(L, count >= 1 && count <= ARGUMENTS_MAX, 2, "a command must have 1 to 64 words");
    for (int i = 0; i < count; i++) arguments[i] = luaL_checklstring(L, i + 2, &sizes[i]);
    if (!r->context || peer_has_closed(r->context->fd)) return disconnect(r), state_failure(L, "lost", false);
    if (state_now(s) >= s->deadline_ns) return state_failure(L, "timeout", false);
    luaL_Buffer b;
    luaL_buffinit(L, &b);
    add_resp_header(&b, '*', (size_t)count);
    for (int i = 0; i < count; i++) {
        add_resp_header(&b, '$', sizes[i]);
        luaL_addlstring(&b, arguments[i], sizes[i]);
        luaL_addstring(&b, "\r\n");
    }
    luaL_pushresult(&b);
    size_t sent; /* hiredis would use write(), which raises SIGPIPE if the server has closed the connection */
    struct bytes command = bytes_of(lua_tostring(L, -1), lua_rawlen(L, -1));
    const char *failure_code = state_send(s, r->context->fd, command, s->deadline_ns, &sent);
    if (!failure_code) failure_code = await_reply(s, r, s->deadline_ns);
    if (failure_code) return disconnect(r), state_failure(L, failure_code, true);
    const redisReply *error = push_reply(L, r->reply, 0);
    if (error) {
        lua_pushnil(L);
        lua_pushstring(L, error == r->reply ? "reply" : "partial");
        lua_pushboolean(L, true);
        lua_pushlstring(L, error->str, error->len);
        lua_pushvalue(L, -5);
    }
    freeReplyObject(r->reply);
    r->reply = NULL;
    return error ? 5 : 1;
}

int redis_module(lua_State *L) {
    static const luaL_Reg methods[] = {{"command", redis_command},
                                       {"close", redis_close},
                                       {"__gc", redis_close},
                                       {"__close", redis_close},
                                       {NULL, NULL}};
    static const luaL_Reg functions[] = {{"connect", redis_connect}, {NULL, NULL}};
    return module_open(L, REDIS_TYPE, methods, functions);
}
