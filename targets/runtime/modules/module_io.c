/* Helpers for the Lua modules: deadlines, options, waiting for descriptors, sending and receiving, and failures. */
#include "targets/runtime/internal.h"

#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>

#include "base/clock.h"
#include "base/cluster/members.h"
#include "base/cluster/routes.h"

struct state *state_for_io(lua_State *L) {
    struct state *s = state_of(L);
    if (s->io_refusal) luaL_error(L, "%s", s->io_refusal);
    s->did_io = true;
    return s;
}

static const struct host_names *names_of(const struct state *s) {
    return !s->cluster ? nullptr : s->cluster->names ? s->cluster->names : s->target->names;
}

uint8_t state_node_behind(const struct state *s, const char *host) {
    uint32_t address = 0;
    inet_pton(AF_INET, host, &address);
    const struct service_route *r =
        address ? route_at(names_of(s), address) : routes_search(names_of(s), bytes_str(host)).route;
    return r && mask_count(r->nodes) == 1 ? (uint8_t)__builtin_ctz(r->nodes) : NODE_NONE;
}

uint8_t state_node_at(const struct state *s, struct bytes host) {
    const struct host_names *names = names_of(s);
    struct route_match routed = routes_search(names, host);
    if (routed.address) return NODE_NONE; /* each connection may reach another node */
    if (routed.route && routed.nodes & route_serving(names, routed.route))
        routed.nodes &= route_serving(names, routed.route);
    uint32_t named = routed.route ? routed.nodes : host_names_find(names, host), address = 0;
    if (named) return node_of_slot(host_names_slots(names), (uint32_t)__builtin_ctz(named));

    char text[INET_ADDRSTRLEN] = "";
    if (host.size < sizeof text) inet_pton(AF_INET, memcpy(text, host.data, host.size), &address);
    for (uint8_t node = 0; s->cluster && node < s->cluster->size; node++) {
        if (names && host_names_has_address(names, node, address)) return node_of_slot(names->slots, node);
        char name[8];
        snprintf(name, sizeof name, "n%u", node + 1u);
        if (bytes_equal(host, bytes_str(third_party_address(s->cluster, node).text)) ||
            bytes_equal(host, bytes_str(name)))
            return node_of_slot(host_names_slots(names), node);
    }
    return NODE_NONE;
}

uint32_t state_address_of(const struct state *s, struct bytes name) {
    uint8_t node = state_node_at(s, name);
    if (node == NODE_NONE) return routes_search(names_of(s), name).address;
    return inet_addr(third_party_address(s->cluster, node).text);
}

void state_contact(struct state *s, uint8_t node) {
    struct route *r = s->route;
    if (!r) return;
    if (!r->has_contact) r->first = node == NODE_NONE && r->is_named ? r->last : node;
    if (!r->is_named) r->last = !r->has_contact || r->last == node ? node : NODE_NONE;
    r->has_contact = true;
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

uint64_t options_take(lua_State *L, int at, const struct schema_field *fields, void *out) {
    if (lua_isnoneornil(L, at)) return state_deadline(L, at);
    struct schema_reader r = argument_reader(L, "options");
    lua_pushvalue(L, at);
    schema_read(&r, fields, out);
    lua_getfield(L, at, "timeout");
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
        int count = ppoll(fds, others + 1, &left, nullptr);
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
    return nullptr;
}

int send_results(lua_State *L, const char *failure_code, size_t sent) {
    if (failure_code) return state_failure(L, failure_code, sent > 0);
    lua_pushboolean(L, true);
    return 1;
}

const char *state_receive(struct state *s, int fd, struct buffer *in, size_t most, uint64_t deadline_ns, bool *closed) {
    enum wait w = state_wait(s, fd, POLLIN, deadline_ns);
    if (w == WAIT_CANCELLED) return wait_failure_code(w);
    buffer_reserve(in, most);
    /* In simulated time, a wait whose deadline has passed does not look at the socket. */
    ssize_t count = recv(fd, in->data + in->size, most, MSG_DONTWAIT);
    if (count < 0 && errno == EAGAIN && w == WAIT_TIMEOUT) return wait_failure_code(w);
    if (count > 0) in->size += (size_t)count;
    *closed = count == 0;
    return count > 0 || (count < 0 && (errno == EAGAIN || errno == EINTR)) ? nullptr : "lost";
}

size_t first_line_size(const struct buffer *b, size_t searched) {
    const uint8_t *end = b->size > searched ? memchr(b->data + searched, '\n', b->size - searched) : nullptr;
    return end ? (size_t)(end - b->data) + 1 : 0;
}

void drop_first(struct buffer *b, size_t size) {
    if (size) memmove(b->data, b->data + size, b->size - size);
    b->size -= size;
}

void push_first(lua_State *L, const struct buffer *b, size_t size) {
    lua_pushlstring(L, size ? (const char *)b->data : "", size);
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
