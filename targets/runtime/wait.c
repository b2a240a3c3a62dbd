/* Helpers for the Lua modules: deadlines, options, connecting, waiting for descriptors, and returning failures. */
#include "targets/runtime/internal.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/clock.h"

struct state *state_for_io(lua_State *L) {
    struct state *s = state_of(L);
    if (s->loading)
        luaL_error(L, "network calls and commands can only be used in the functions of the target, not while the file "
                      "is being loaded");
    if (s->preparing) luaL_error(L, "prepare cannot use the network or run programs; it returns the commands to run");
    s->did_io = true;
    return s;
}

uint64_t third_party_now(const struct third_party_io *io) {
    return io ? io->now_ns(io->ctx) : monotonic_ns();
}

uint64_t state_now(const struct state *s) {
    return third_party_now(s->io);
}

uint64_t state_deadline(lua_State *L, int at) {
    struct state *s = state_for_io(L);
    if (lua_isnoneornil(L, at)) return s->deadline_ns;
    lua_Number seconds = luaL_checknumber(L, at);
    luaL_argcheck(L, seconds >= 0, at, "a timeout must be a number of seconds and not negative");
    uint64_t now_ns = state_now(s);
    if (seconds > 1e6) return s->deadline_ns;
    uint64_t deadline_ns = now_ns + (uint64_t)(seconds * (lua_Number)NS_PER_S);
    return deadline_ns < s->deadline_ns ? deadline_ns : s->deadline_ns;
}

uint64_t options_take(lua_State *L, int at, const char *other) {
    if (lua_isnoneornil(L, at)) return state_deadline(L, at);
    luaL_checktype(L, at, LUA_TTABLE);
    for (lua_pushnil(L); lua_next(L, at); lua_pop(L, 1)) {
        const char *name = lua_type(L, -2) == LUA_TSTRING ? lua_tostring(L, -2) : "";
        if (strcmp(name, "timeout") == 0 || strcmp(name, other) == 0) continue;
        luaL_error(L, "there is no option '%s'; the options are timeout and %s", luaL_tolstring(L, -2, NULL), other);
    }
    int type = lua_getfield(L, at, "timeout");
    if (type != LUA_TNIL && type != LUA_TNUMBER)
        luaL_error(L, "timeout must be a number of seconds, not a %s", luaL_typename(L, -1));
    return state_deadline(L, lua_gettop(L));
}

enum wait state_wait_any(struct state *s, struct pollfd *fds, uint32_t others, uint64_t deadline_ns) {
    struct pollfd *cancel = &fds[others];
    *cancel = (struct pollfd){.fd = s->cancel_fd, .events = POLLIN};
    if (s->io) {
        int count = s->io->wait(s->io->ctx, fds, others + 1, deadline_ns);
        return cancel->revents || s->cancelled ? WAIT_CANCELLED : count > 0 ? WAIT_READY : WAIT_TIMEOUT;
    }
    for (;;) {
        uint64_t now_ns = monotonic_ns(), left_ns = deadline_ns > now_ns ? deadline_ns - now_ns : 0;
        struct timespec left = {(time_t)(left_ns / NS_PER_S), (long)(left_ns % NS_PER_S)};
        int count = ppoll(fds, others + 1, &left, NULL);
        if (count < 0 && errno != EINTR) return WAIT_CANCELLED;
        if (count > 0 && cancel->revents) return WAIT_CANCELLED;
        if (count > 0) return WAIT_READY;
        if (left_ns == 0) return WAIT_TIMEOUT;
    }
}

enum wait state_wait(struct state *s, int fd, short events, uint64_t deadline_ns) {
    struct pollfd fds[2] = {{.fd = fd, .events = events}};
    return state_wait_any(s, fds, 1, deadline_ns);
}

const char *state_send(struct state *s, int fd, struct bytes text, uint64_t deadline_ns, size_t *sent) {
    for (*sent = 0; *sent < text.size;) {
        ssize_t count = send(fd, text.data + *sent, text.size - *sent, MSG_NOSIGNAL);
        if (count >= 0) {
            *sent += (size_t)count;
            continue;
        }
        if (errno != EAGAIN && errno != EINTR) return "lost";
        enum wait w = state_wait(s, fd, POLLOUT, deadline_ns);
        if (w != WAIT_READY) return wait_failure_code(w);
    }
    return NULL;
}

bool peer_has_closed(int fd) {
    char byte;
    ssize_t count = recv(fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT);
    return count == 0 || (count < 0 && errno != EAGAIN && errno != EINTR);
}

const char *wait_failure_code(enum wait w) {
    return w == WAIT_TIMEOUT ? "timeout" : "cancelled";
}

int state_failure(lua_State *L, const char *failure_code, bool sent) {
    struct state *s = state_of(L);
    if (strcmp(failure_code, "connect") == 0 || (strcmp(failure_code, "lost") == 0 && !sent)) s->refused = true;
    s->broken = true;
    s->failure = failure_code;
    lua_pushnil(L);
    lua_pushstring(L, failure_code);
    lua_pushboolean(L, sent);
    return 3;
}

static int connect_to(struct state *s, struct sockaddr_in to, uint64_t deadline_ns, const char **failure_code) {
    *failure_code = "connect";
    if (s->io) {
        int connected = s->io->connect(s->io->ctx, to.sin_addr.s_addr, ntohs(to.sin_port), deadline_ns, NULL, NULL);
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

int state_connect(lua_State *L, lua_Integer port, const char **failure_code) {
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};
    bool known = inet_pton(AF_INET, luaL_checkstring(L, 1), &to.sin_addr) == 1;
    luaL_argcheck(L, known, 1, "an IPv4 address in digits, such as node.address");
    luaL_argcheck(L, port >= 1 && port <= 65535, 2, "a port must be a number from 1 to 65535");
    uint64_t deadline_ns = state_deadline(L, 3);
    struct state *s = state_of(L);
    int fd = connect_to(s, to, deadline_ns, failure_code);
    if (fd < 0) snprintf(s->unreachable, sizeof s->unreachable, "%s:%d", lua_tostring(L, 1), (int)port);
    return fd;
}
