/* Lets test commands reach the published ports of services at localhost. Like Docker's proxy, harrow listens there and
 * passes the bytes on. Both sockets are in the clients' network namespace, so no port of the machine is open, and the
 * faults of the clients' links apply. */
#include "harness/worlds/hosts/local/local_internal.h"

#include <arpa/inet.h>
#include <signal.h>
#include <stdlib.h>

#define CHUNK_BYTES 65536

struct listener {
    uv_tcp_t socket;
    struct published *all;
    const struct published_port *port;
};

struct relay { /* one connection; side 0 is the test command's, and side 1 the node's */
    struct side {
        uv_tcp_t socket;
        struct relay *relay;
        uv_write_t write; /* of `chunk`, to the other side; this side is not read meanwhile */
        uv_shutdown_t shutdown;
        char chunk[CHUNK_BYTES];
    } sides[2];
    uv_connect_t connect;
    uint32_t ended, closed; /* count the sides */
    struct relay *next, **link;
};

struct published {
    struct listener listeners[PUBLISHED_PORTS_MAX];
    struct relay *relays;
    const struct network *network;
    struct sigaction on_broken_pipe; /* as it was before */
};

/* libuv's writes raise SIGPIPE. Unlike SIG_IGN, a handler is not passed on to the programs that harrow starts. */
static void ignore_signal(int number) {
}

static uv_stream_t *stream_of(struct side *s) {
    return (uv_stream_t *)&s->socket;
}

static struct side *other_side(struct side *s) {
    return &s->relay->sides[s == s->relay->sides];
}

static void on_closed(uv_handle_t *handle) {
    struct relay *r = ((struct side *)handle->data)->relay;
    if (++r->closed < 2) return;
    if ((*r->link = r->next)) r->next->link = r->link;
    free(r);
}

static void close_relay(struct relay *r) {
    for (struct side *s = r->sides; s < r->sides + 2; s++)
        if (!uv_is_closing((uv_handle_t *)&s->socket)) uv_close((uv_handle_t *)&s->socket, on_closed);
}

static void on_room(uv_handle_t *handle, size_t suggested, uv_buf_t *out) {
    *out = uv_buf_init(((struct side *)handle->data)->chunk, CHUNK_BYTES);
}

static void on_read(uv_stream_t *stream, ssize_t size, const uv_buf_t *buffer);

static void on_written(uv_write_t *request, int status) {
    struct side *s = request->data;
    if (status || uv_read_start(stream_of(s), on_room, on_read)) close_relay(s->relay);
}

static void on_shut_down(uv_shutdown_t *request, int status) {
    struct side *s = request->data;
    if (status || ++s->relay->ended == 2) close_relay(s->relay);
}

static void on_read(uv_stream_t *stream, ssize_t size, const uv_buf_t *buffer) {
    struct side *s = stream->data;
    if (size == 0) return;
    uv_read_stop(stream);
    uv_buf_t data = uv_buf_init(s->chunk, size > 0 ? (unsigned)size : 0);
    uv_stream_t *to = stream_of(other_side(s));
    bool failed = size == UV_EOF ? uv_shutdown(&s->shutdown, to, on_shut_down)
                                 : size < 0 || uv_write(&s->write, to, &data, 1, on_written);
    if (failed) close_relay(s->relay);
}

static void on_connected(uv_connect_t *request, int status) {
    struct relay *r = request->data;
    for (struct side *s = r->sides; s < r->sides + 2 && !status; s++) {
        uv_tcp_nodelay(&s->socket, true);
        status = uv_read_start(stream_of(s), on_room, on_read);
    }
    if (status) close_relay(r);
}

static void on_connection(uv_stream_t *stream, int status) {
    struct listener *l = stream->data;
    if (status) return;
    struct relay *r = xcalloc(1, sizeof *r);
    r->link = &l->all->relays;
    if ((r->next = *r->link)) r->next->link = &r->next;
    *r->link = r->connect.data = r;
    for (struct side *s = r->sides; s < r->sides + 2; s++) {
        uv_tcp_init(stream->loop, &s->socket);
        s->socket.data = s->write.data = s->shutdown.data = s;
        s->relay = r;
    }

    uint8_t slot = slot_of_pod(host_names_slots(l->all->network->names), l->port->node);
    struct sockaddr_in to = network_address(l->all->network, slot, l->port->inner);
    if (uv_accept(stream, stream_of(r->sides)) ||
        uv_tcp_connect(&r->connect, &r->sides[1].socket, (struct sockaddr *)&to, on_connected))
        close_relay(r);
}

int published_open(struct local *l, struct error *e) {
    const struct host_names *names = l->host.user.target->names;
    if (!names || !names->published_count || !l->config->tests.enabled) return 0;
    assert(l->entered == l->nodes);

    l->published = xcalloc(1, sizeof *l->published);
    l->published->network = &l->network;
    struct sigaction ignore = {.sa_handler = ignore_signal, .sa_flags = SA_RESTART};
    sigaction(SIGPIPE, &ignore, &l->published->on_broken_pipe);
    for (uint32_t i = 0; i < names->published_count; i++) {
        const struct published_port *port = &names->published[i];
        struct listener *listener = &l->published->listeners[i];
        struct sockaddr_in at = {AF_INET, htons(port->outer), {htonl(INADDR_LOOPBACK)}};
        *listener = (struct listener){.all = l->published, .port = port};
        uv_tcp_init(&l->loop, &listener->socket);
        listener->socket.data = listener;
        int error = uv_tcp_bind(&listener->socket, (struct sockaddr *)&at, 0);
        if (!error) error = uv_listen((uv_stream_t *)&listener->socket, SOMAXCONN, on_connection);
        if (error) return error_set(e, "cannot publish the port %u: %s", port->outer, uv_strerror(error));
    }
    return 0;
}

void published_free(struct published *p) {
    if (!p) return;
    sigaction(SIGPIPE, &p->on_broken_pipe, nullptr);
    for (struct relay *r = p->relays, *next; r; r = next) {
        next = r->next;
        free(r);
    }
    free(p);
}
