/* The two modules that open sockets themselves. A connection of `tcp` sends bytes, and receives lines or counts of
 * bytes. One of `redis` speaks RESP, and hiredis parses the replies. The sockets do not block, so that a call can time
 * out or be cancelled. */
#include "targets/runtime/modules/tls.h"

#include <arpa/inet.h>
#include <errno.h>
#include <hiredis/hiredis.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#define TCP_TYPE "tcp connection"
#define RECEIVE_CHUNK_BYTES 4096
#define REDIS_TYPE "redis connection"
#define ARGUMENTS_MAX 64
#define REPLY_DEPTH_MAX 16

/* Returns whether the peer has closed the connection, so that nothing sent now would reach it. */
static bool peer_has_closed(int fd) {
    char byte;
    ssize_t count = recv(fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT);
    return count == 0 || (count < 0 && errno != EAGAIN && errno != EINTR);
}

static int connect_to(struct state *s, struct sockaddr_in to, uint64_t deadline_ns, const char **failure_code) {
    *failure_code = "connect";
    if (s->io) {
        int connected =
            s->io->connect(s->io->ctx, to.sin_addr.s_addr, ntohs(to.sin_port), deadline_ns, nullptr, nullptr);
        if (connected == -ETIMEDOUT) *failure_code = "timeout";
        return connected < 0 ? -1 : connected;
    }
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), one = 1, error = 0;
    if (fd < 0) return -1;
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
    if (connect(fd, (const struct sockaddr *)&to, sizeof to) == 0) return fd;
    if (errno == EINPROGRESS) {
        enum wait w = state_wait(s, fd, POLLOUT, deadline_ns);
        socklen_t size = sizeof error;
        if (w != WAIT_READY)
            *failure_code = wait_failure_code(w);
        else if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size) == 0 && error == 0)
            return fd;
    }
    close(fd);
    return -1;
}

/* Returns the s_addr for the first argument, which is an address or a name. */
static uint32_t check_address(lua_State *L) {
    const struct state *s = state_of(L);
    uint32_t address = 0;
    if (inet_pton(AF_INET, luaL_checkstring(L, 1), &address) == 1) return address;
    address = state_address_of(s, bytes_str(lua_tostring(L, 1)));
    luaL_argcheck(L, address, 1, "an IPv4 address in digits, such as node.address, or the name of a node");
    return address;
}

/* Takes (address, port, timeout or nil) from Lua. Returns a connected non-blocking socket, or -1 and a failure code. */
static int connect_socket(lua_State *L, lua_Integer port, uint8_t *node, const char **failure_code) {
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};
    to.sin_addr.s_addr = check_address(L);
    luaL_argcheck(L, port >= 1 && port <= 65535, 2, "a port must be a number from 1 to 65535");
    uint64_t deadline_ns = state_deadline(L, 3);
    struct state *s = state_of(L);
    *node = state_node_at(s, bytes_str(lua_tostring(L, 1)));
    state_contact(s, *node);
    int fd = connect_to(s, to, deadline_ns, failure_code);
    if (fd < 0) snprintf(s->unreachable, sizeof s->unreachable, "%s:%d", lua_tostring(L, 1), (int)port);
    return fd;
}

struct tcp {
    int fd;           /* -1 if the connection is closed */
    struct buffer in; /* bytes that were received but not yet returned to Lua */
    bool peer_closed; /* the other side has sent its last byte */
    uint32_t address;
    uint8_t node; /* at this address, or NODE_NONE */
    struct tls_session tls;
};

/*| @type TcpConnection [target-files/target-sockets]
 *| A connection from `tcp.connect`. A failed call returns nil, an error code, and whether data may have been sent.
 *| @function tcp.connect(address, port, timeout?) -> TcpConnection|nil, string|nil, boolean|nil
 *| Opens a TCP connection and returns it.
 *| @arg address string -- an address, or the name of a node
 *| @arg port integer -- the port
 *| @arg timeout seconds -- a shorter time limit than the caller's
 *| @example open = function(cluster, node) return tcp.connect(node.address, 2181) end */
static int tcp_connect(lua_State *L) {
    const char *failure_code = nullptr;
    lua_settop(L, 3);
    struct tcp *t = lua_newuserdatauv(L, sizeof *t, 0);
    *t = (struct tcp){.fd = -1};
    state_hold(L, TCP_TYPE);
    t->fd = connect_socket(L, luaL_checkinteger(L, 2), &t->node, &failure_code);
    t->address = check_address(L);
    return t->fd < 0 ? state_failure(L, failure_code, false) : 1;
}

/*| @function TcpConnection:close()
 *| Closes the connection.
 *| @example assert(tcp.connect("n1", 2181)):close() */
static int tcp_close(lua_State *L) {
    struct tcp *t = luaL_checkudata(L, 1, TCP_TYPE);
    if (t->fd >= 0) close(t->fd);
    t->fd = -1;
    buffer_free(&t->in);
    tls_session_free(&t->tls);
    return 0;
}

/*| @function TcpConnection:start_tls(tls, timeout?) -> true|nil, string|nil, boolean|nil
 *| Switches to TLS, at once or after a plain-text greeting, and returns true. A failure closes the connection.
 *| @arg tls Tls -- the certificates
 *| @arg timeout seconds -- a shorter time limit than the caller's
 *| @example ready = function(cluster, node)
 *|   return assert(tcp.connect(node.address, 4222)):start_tls(cluster.tls) == true
 *| end */
static int tcp_start_tls(lua_State *L) {
    struct tcp *t = luaL_checkudata(L, 1, TCP_TYPE);
    uint64_t deadline_ns = state_deadline(L, 3);
    if (t->tls.ssl) return luaL_error(L, "this connection uses TLS already");
    if (t->in.size) return luaL_error(L, "receive all plain text before you call start_tls");
    tls_free(&t->tls.settings);
    tls_read(L, 2, &t->tls.settings);
    const char *failure_code = t->fd < 0 ? "lost" : tls_handshake(&t->tls, state_of(L), t->fd, t->address, deadline_ns);
    if (failure_code) tcp_close(L);
    return send_results(L, failure_code, 0);
}

/*| @function TcpConnection:send(text, timeout?) -> true|nil, string|nil, boolean|nil
 *| Sends all of the text, and returns true.
 *| @arg text string -- any bytes
 *| @arg timeout seconds -- a shorter time limit than the caller's
 *| @example assert(tcp.connect("n1", 4222)):send("PING\r\n") */
static int tcp_send(lua_State *L) {
    struct tcp *t = luaL_checkudata(L, 1, TCP_TYPE);
    size_t size, sent = 0;
    const char *text = luaL_checklstring(L, 2, &size);
    uint64_t deadline_ns = state_deadline(L, 3);
    state_contact(state_of(L), t->node);
    if (t->fd < 0 || peer_has_closed(t->fd)) return state_failure(L, "lost", false);
    const char *failure_code = t->tls.ssl
                                   ? tls_send(&t->tls, state_of(L), t->fd, bytes_of(text, size), deadline_ns, &sent)
                                   : state_send(state_of(L), t->fd, bytes_of(text, size), deadline_ns, &sent);
    return send_results(L, failure_code, sent);
}

/* Receives more bytes. Returns a failure code, or NULL. */
static const char *receive_more(struct state *s, struct tcp *t, uint64_t deadline_ns) {
    if (t->in.size > THIRD_PARTY_ANSWER_BYTES_MAX) return "too large";
    if (t->tls.ssl) return tls_receive(&t->tls, s, t->fd, &t->in, deadline_ns, &t->peer_closed);
    return state_receive(s, t->fd, &t->in, RECEIVE_CHUNK_BYTES, deadline_ns, &t->peer_closed);
}

/*| @function TcpConnection:receive(what, timeout?) -> string|nil, string|nil, boolean|nil
 *| Waits for data and returns it. `"line"` reads a line without its ending, and a number reads that many bytes. `"all"`
 *| reads until the peer closes the connection. `"any"` reads what has arrived, at least one byte.
 *| @arg what integer|"line"|"all"|"any" -- how much to read
 *| @arg timeout seconds -- a shorter time limit than the caller's
 *| @example print(assert(tcp.connect("n1", 4222)):receive("line")) */
static int tcp_receive(lua_State *L) {
    struct tcp *t = luaL_checkudata(L, 1, TCP_TYPE);
    const char *what = lua_type(L, 2) == LUA_TSTRING ? lua_tostring(L, 2) : "";
    bool line = strcmp(what, "line") == 0, all = strcmp(what, "all") == 0, any = strcmp(what, "any") == 0;
    int is_known = line || all || any;
    lua_Integer wanted = is_known ? 1 : lua_tointegerx(L, 2, &is_known);
    luaL_argcheck(L, is_known && wanted >= 0 && (size_t)wanted <= THIRD_PARTY_ANSWER_BYTES_MAX, 2,
                  "\"line\", \"all\", \"any\" or a count of bytes");
    uint64_t deadline_ns = state_deadline(L, 3);
    state_contact(state_of(L), t->node);
    if (t->fd < 0) return state_failure(L, "lost", true);
    size_t taken = 0, searched = 0;
    while (line ? !(taken = first_line_size(&t->in, searched)) : all || t->in.size < (size_t)wanted) {
        searched = t->in.size;
        const char *failure_code = receive_more(state_of(L), t, deadline_ns);
        if (all && t->peer_closed) break;
        if (failure_code) return state_failure(L, failure_code, true);
    }
    while (any && !receive_more(state_of(L), t, 0)) continue; /* the next call meets a failure again */
    if (!line) taken = all || any ? t->in.size : (size_t)wanted;
    size_t text_size = line ? taken - 1 : taken;
    if (line && text_size && t->in.data[text_size - 1] == '\r') text_size--;
    push_first(L, &t->in, text_size);
    drop_first(&t->in, taken);
    return 1;
}

int tcp_module(lua_State *L) {
    static const luaL_Reg methods[] = {{"send", tcp_send},   {"receive", tcp_receive}, {"start_tls", tcp_start_tls},
                                       {"close", tcp_close}, {"__gc", tcp_close},      {"__close", tcp_close},
                                       {nullptr, nullptr}};
    static const luaL_Reg functions[] = {{"connect", tcp_connect}, {nullptr, nullptr}};
    return module_open(L, TCP_TYPE, methods, functions);
}

/* Any failure except an error reply closes the connection, since the next command could receive a late reply. */
struct redis {
    redisContext *context; /* NULL if the connection is closed */
    redisReply *reply;     /* kept here so that a Lua error does not leak it */
    uint8_t node;          /* at the other end, or NODE_NONE */
};

static void disconnect(struct redis *r) {
    if (r->reply) freeReplyObject(r->reply);
    if (r->context) redisFree(r->context);
    *r = (struct redis){.node = r->node};
}

/*| @function RedisConnection:close()
 *| Closes the connection.
 *| @example assert(redis.connect("n1")):close() */
static int redis_close(lua_State *L) {
    disconnect(luaL_checkudata(L, 1, REDIS_TYPE));
    return 0;
}

/*| @type RedisConnection
 *| A connection from `redis.connect`. Any failure other than an error reply closes it.
 *| @function redis.connect(address, port?, timeout?) -> RedisConnection|nil, string|nil, boolean|nil
 *| Opens a connection that speaks the Redis protocol (RESP), without TLS, and returns it.
 *| @arg address string -- an address, or the name of a node
 *| @arg port integer = 6379 -- the port
 *| @arg timeout seconds -- a shorter time limit than the caller's
 *| @example open = function(cluster, node) return redis.connect(node.address) end */
static int redis_connect(lua_State *L) {
    const char *failure_code = nullptr;
    lua_settop(L, 3);
    struct redis *r = lua_newuserdatauv(L, sizeof *r, 0);
    *r = (struct redis){};
    state_hold(L, REDIS_TYPE);
    int fd = connect_socket(L, luaL_optinteger(L, 2, 6379), &r->node, &failure_code);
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
        void *reply = nullptr;
        if (redisReaderGetReply(r->context->reader, &reply) != REDIS_OK) return "lost";
        if (r->reply) freeReplyObject(r->reply); /* left over after a Lua error */
        r->reply = reply;
        if (reply) return nullptr;
        if (r->context->reader->len > THIRD_PARTY_ANSWER_BYTES_MAX) return "too large";
        enum wait w = state_wait(s, r->context->fd, POLLIN, deadline_ns);
        if (w != WAIT_READY) return wait_failure_code(w);
        if (redisBufferRead(r->context) != REDIS_OK) return "lost";
    }
}

/* Pushes the reply, and returns its first error or NULL. An error is pushed as { err = text }, as in Redis's Lua. */
static const redisReply *push_reply(lua_State *L, const redisReply *reply, unsigned depth) {
    const redisReply *error = nullptr;
    luaL_checkstack(L, 4, nullptr);
    if (depth > REPLY_DEPTH_MAX) luaL_error(L, "a redis reply is nested too deeply");
    switch (reply->type) {
    case REDIS_REPLY_NIL: lua_pushnil(L); return nullptr;
    case REDIS_REPLY_INTEGER: lua_pushinteger(L, reply->integer); return nullptr;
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
    default: lua_pushlstring(L, reply->str ? reply->str : "", reply->len); return nullptr;
    }
}

/*| @function RedisConnection:command(...) -> any, string|nil, boolean|nil, string|nil, table|nil
 *| Sends a command and returns the reply. For an error reply, it returns `nil, "reply", true, text`.
 *|
 *| If one command of an `EXEC` fails, Redis still executes the others. The result is then `nil, "partial", true, text,
 *| replies`, where `replies` has `{ err = text }` for each error.
 *| @arg ... string|number -- the command and its arguments
 *| @example print(assert(redis.connect("n1")):command("SET", "k1", 5)) */
static int redis_command(lua_State *L) {
    struct redis *r = luaL_checkudata(L, 1, REDIS_TYPE);
    struct state *s = state_for_io(L);
    const char *arguments[ARGUMENTS_MAX];
    size_t sizes[ARGUMENTS_MAX];
    int count = lua_gettop(L) - 1;
    luaL_argcheck(L, count >= 1 && count <= ARGUMENTS_MAX, 2, "a command must have 1 to 64 words");
    for (int i = 0; i < count; i++) arguments[i] = luaL_checklstring(L, i + 2, &sizes[i]);
    state_contact(s, r->node);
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
    r->reply = nullptr;
    return error ? 5 : 1;
}

int redis_module(lua_State *L) {
    static const luaL_Reg methods[] = {{"command", redis_command},
                                       {"close", redis_close},
                                       {"__gc", redis_close},
                                       {"__close", redis_close},
                                       {nullptr, nullptr}};
    static const luaL_Reg functions[] = {{"connect", redis_connect}, {nullptr, nullptr}};
    return module_open(L, REDIS_TYPE, methods, functions);
}
