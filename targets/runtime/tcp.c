/* The module `tcp`: a connection that sends bytes and receives lines or counts of bytes, each with a deadline. */
#include "targets/runtime/tls.h"

#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#define TCP_TYPE "tcp connection"
#define RECEIVE_CHUNK_BYTES 4096

struct tcp {
    int fd;           /* -1 if the connection is closed */
    struct buffer in; /* bytes that were received but not yet returned to Lua */
    bool peer_closed; /* the other side has sent its last byte */
    uint32_t address;
    struct tls_session tls;
};

/* tcp.connect(address, port [, timeout]) returns a connection, or else nil, a failure code and false. */
static int tcp_connect(lua_State *L) {
    const char *failure_code = NULL;
    lua_settop(L, 3);
    struct tcp *t = lua_newuserdatauv(L, sizeof *t, 0);
    *t = (struct tcp){.fd = -1};
    state_hold(L, TCP_TYPE);
    t->fd = state_connect(L, luaL_checkinteger(L, 2), &failure_code);
    inet_pton(AF_INET, lua_tostring(L, 1), &t->address);
    return t->fd < 0 ? state_failure(L, failure_code, false) : 1;
}

static int tcp_close(lua_State *L) {
    struct tcp *t = luaL_checkudata(L, 1, TCP_TYPE);
    if (t->fd >= 0) close(t->fd);
    t->fd = -1;
    buffer_free(&t->in);
    tls_session_free(&t->tls);
    return 0;
}

/* start_tls(tls [, timeout]) returns true, or else nil, a failure code and false. A failure closes the connection. */
static int tcp_start_tls(lua_State *L) {
    struct tcp *t = luaL_checkudata(L, 1, TCP_TYPE);
    uint64_t deadline_ns = state_deadline(L, 3);
    if (t->tls.ssl) return luaL_error(L, "this connection uses TLS already");
    if (t->in.size) return luaL_error(L, "receive all plain text before you call start_tls");
    tls_free(&t->tls.settings);
    tls_read(L, 2, &t->tls.settings);
    const char *failure_code = t->fd < 0 ? "lost" : tls_handshake(&t->tls, state_of(L), t->fd, t->address, deadline_ns);
    if (failure_code) {
        tcp_close(L);
        return state_failure(L, failure_code, false);
    }
    lua_pushboolean(L, true);
    return 1;
}

/* send(text [, timeout]) returns true, or else nil, a failure code, and whether part of the text was sent. */
static int tcp_send(lua_State *L) {
    struct tcp *t = luaL_checkudata(L, 1, TCP_TYPE);
    size_t size, sent = 0;
    const char *text = luaL_checklstring(L, 2, &size);
    uint64_t deadline_ns = state_deadline(L, 3);
    if (t->fd < 0 || peer_has_closed(t->fd)) return state_failure(L, "lost", false);
    const char *failure_code = t->tls.ssl
                                   ? tls_send(&t->tls, state_of(L), t->fd, bytes_of(text, size), deadline_ns, &sent)
                                   : state_send(state_of(L), t->fd, bytes_of(text, size), deadline_ns, &sent);
    if (failure_code) return state_failure(L, failure_code, sent > 0);
    lua_pushboolean(L, true);
    return 1;
}

/* Receives more bytes. Returns a failure code, or NULL. */
static const char *receive_more(struct state *s, struct tcp *t, uint64_t deadline_ns) {
    if (t->in.size > THIRD_PARTY_ANSWER_BYTES_MAX) return "too large";
    if (t->tls.ssl) return tls_receive(&t->tls, s, t->fd, &t->in, deadline_ns, &t->peer_closed);
    enum wait w = state_wait(s, t->fd, POLLIN, deadline_ns);
    if (w != WAIT_READY) return wait_failure_code(w);
    buffer_reserve(&t->in, RECEIVE_CHUNK_BYTES);
    ssize_t count = recv(t->fd, t->in.data + t->in.size, RECEIVE_CHUNK_BYTES, 0);
    if (count > 0) {
        t->in.size += (size_t)count;
        return NULL;
    }
    t->peer_closed = count == 0;
    return count < 0 && (errno == EAGAIN || errno == EINTR) ? NULL : "lost";
}

/* Returns the size of the first line in the buffer, including its newline, or 0 if the line is incomplete. */
static size_t first_line_size(const struct tcp *t, size_t searched) {
    const uint8_t *end = t->in.size > searched ? memchr(t->in.data + searched, '\n', t->in.size - searched) : NULL;
    return end ? (size_t)(end - t->in.data) + 1 : 0;
}

/* receive(what [, timeout]) returns text, or else nil, a failure code and true. `what` is a count of bytes, "line"
 * (returned without its newline), or "all" (everything until the peer closes the connection). */
static int tcp_receive(lua_State *L) {
    struct tcp *t = luaL_checkudata(L, 1, TCP_TYPE);
    const char *what = lua_type(L, 2) == LUA_TSTRING ? lua_tostring(L, 2) : "";
    bool line = strcmp(what, "line") == 0, all = strcmp(what, "all") == 0;
    int is_count = 0;
    lua_Integer wanted = line || all ? 0 : lua_tointegerx(L, 2, &is_count);
    luaL_argcheck(L, line || all || (is_count && wanted >= 0 && (size_t)wanted <= THIRD_PARTY_ANSWER_BYTES_MAX), 2,
                  "\"line\", \"all\" or a count of bytes");
    uint64_t deadline_ns = state_deadline(L, 3);
    if (t->fd < 0) return state_failure(L, "lost", true);
    size_t taken = 0, searched = 0;
    while (line ? !(taken = first_line_size(t, searched)) : all || t->in.size < (size_t)wanted) {
        searched = t->in.size;
        const char *failure_code = receive_more(state_of(L), t, deadline_ns);
        if (all && t->peer_closed) break;
        if (failure_code) return state_failure(L, failure_code, true);
    }
    if (!line) taken = all ? t->in.size : (size_t)wanted;
    size_t text_size = line ? taken - 1 : taken;
    if (line && text_size && t->in.data[text_size - 1] == '\r') text_size--;
    lua_pushlstring(L, t->in.size ? (const char *)t->in.data : "", text_size);
    if (taken) memmove(t->in.data, t->in.data + taken, t->in.size - taken);
    t->in.size -= taken;
    return 1;
}

int tcp_module(lua_State *L) {
    static const luaL_Reg methods[] = {{"send", tcp_send},   {"receive", tcp_receive}, {"start_tls", tcp_start_tls},
                                       {"close", tcp_close}, {"__gc", tcp_close},      {"__close", tcp_close},
                                       {NULL, NULL}};
    static const luaL_Reg functions[] = {{"connect", tcp_connect}, {NULL, NULL}};
    return module_open(L, TCP_TYPE, methods, functions);
}
