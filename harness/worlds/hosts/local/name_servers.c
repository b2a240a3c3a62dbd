/* Gives each endpoint its DNS server (nemesis/switch/dns.h) in real time.
 *
 * A listener at 127.0.0.11:53 keeps a node from running a DNS server of its own on all addresses. So on a node, harrow
 * listens for TCP only once the node has sent a query over UDP, and until its next start. */
#include "harness/worlds/hosts/local/local_internal.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "nemesis/switch/dns.h"

#define CHUNK_BYTES 4096

struct name_socket { /* a listener or a connection */
    uv_poll_t watch;
    int fd;
    struct name_server *server;
    struct buffer in, out;
    struct name_socket *next, **link;
};

static uint8_t asker_at(const void *server, uint16_t port) {
    const struct name_server *s = server;
    uint8_t endpoint = (uint8_t)(s - s->local->name_servers);
    return endpoint < regions_endpoints(&s->local->config->regions, s->local->nodes) ? endpoint : NODE_NONE;
}

static struct dns_server server_of(const struct name_server *s) {
    const struct host *h = &s->local->host;
    return (struct dns_server){h->layout.names, h->user.faults, &s->local->names_prng, asker_at, s};
}

static void free_socket(uv_handle_t *watch) {
    struct name_socket *t = watch->data;
    buffer_free(&t->in);
    buffer_free(&t->out);
    free(t);
}

static void close_socket(struct name_socket *t) {
    if ((*t->link = t->next)) t->next->link = t->link;
    uv_close((uv_handle_t *)&t->watch, free_socket);
    close(t->fd);
}

/* Takes over `fd`. Returns NULL if it cannot be watched. */
static struct name_socket *add_socket(struct name_server *s, int fd, uv_poll_cb on_ready) {
    struct name_socket *t = xcalloc(1, sizeof *t);
    if (uv_poll_init(&s->local->loop, &t->watch, fd)) {
        close(fd);
        free(t);
        return nullptr;
    }
    t->watch.data = t;
    t->fd = fd;
    t->server = s;
    t->link = &s->sockets;
    if ((t->next = *t->link)) t->next->link = &t->next;
    *t->link = t;
    uv_poll_start(&t->watch, UV_READABLE, on_ready);
    return t;
}

static void drop_first(struct buffer *b, size_t size) {
    if (size) memmove(b->data, b->data + size, b->size -= size);
}

/* It reads no further queries while answers wait to be sent. */
static void on_stream(uv_poll_t *watch, int status, int events) {
    struct name_socket *t = watch->data;
    bool has_ended = false;
    if (!t->out.size) {
        buffer_reserve(&t->in, CHUNK_BYTES);
        ssize_t got = recv(t->fd, t->in.data + t->in.size, CHUNK_BYTES, 0);
        has_ended = got == 0 || (got < 0 && errno != EAGAIN);
        if (got > 0) t->in.size += (size_t)got;
        struct dns_server server = server_of(t->server);
        drop_first(&t->in, dns_serve_stream(&server, 0, bytes_of(t->in.data, t->in.size), &t->out));
    }

    ssize_t sent = t->out.size ? send(t->fd, t->out.data, t->out.size, MSG_NOSIGNAL) : 0;
    if (sent > 0) drop_first(&t->out, (size_t)sent);
    if (status || has_ended || (sent < 0 && errno != EAGAIN))
        close_socket(t);
    else
        uv_poll_start(watch, t->out.size ? UV_WRITABLE : UV_READABLE, on_stream);
}

static void on_connection(uv_poll_t *watch, int status, int events) {
    const struct name_socket *listener = watch->data;
    int fd = accept4(listener->fd, nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (fd >= 0) add_socket(listener->server, fd, on_stream);
}

/* Returns a socket at the server's address, or -1. The thread ends in the network namespace in which it was. */
static int open_socket(const struct name_server *s, int type) {
    const struct local *l = s->local;
    if (network_enter(l->network.endpoint[s - l->name_servers], nullptr)) return -1;
    int fd = socket(AF_INET, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    bool failed = fd < 0 || dns_bind(fd) || (type == SOCK_STREAM && listen(fd, SOMAXCONN));
    int error = errno;
    failed |=
        network_enter(host_has(&l->host, l->entered) ? l->network.endpoint[l->entered] : l->network.fabric, nullptr);
    if (failed && fd >= 0) close(fd);
    errno = error;
    return failed ? -1 : fd;
}

/* It fails if a server of the node has the port. */
static void listen_for_tcp(struct name_server *s) {
    int fd = s->has_tried_tcp ? -1 : open_socket(s, SOCK_STREAM);
    if (fd >= 0) add_socket(s, fd, on_connection);
    s->has_tried_tcp = true;
}

static void on_datagram(uv_poll_t *watch, int status, int events) {
    struct name_server *s = watch->data;
    struct dns_server server = server_of(s);
    listen_for_tcp(s);
    dns_serve(s->fd, &server);
}

int name_servers_open(struct local *l, struct error *e) {
    prng_seed(&l->names_prng, l->config->seed, 2);
    for (uint8_t i = 0; l->host.layout.names && i < l->network.endpoints; i++) {
        if (!host_has(&l->host, i)) continue;
        struct name_server *s = &l->name_servers[i];
        s->local = l;
        if ((s->fd = open_socket(s, SOCK_DGRAM)) < 0)
            return error_set(e, "cannot start a DNS server: %s", strerror(errno));
        int error = uv_poll_init(&l->loop, &s->watch, s->fd);
        s->watch.data = s;
        if (error || (error = uv_poll_start(&s->watch, UV_READABLE, on_datagram)))
            return error_set(e, "cannot start a DNS server: %s", uv_strerror(error));
        if (i >= l->nodes) listen_for_tcp(s);
    }
    return 0;
}

void name_server_close_tcp(struct name_server *s) {
    while (s->sockets) close_socket(s->sockets);
    s->has_tried_tcp = false;
}

void name_servers_close(struct local *l) {
    for (struct name_server *s = l->name_servers; s < l->name_servers + SWITCH_PORTS_MAX; s++) {
        name_server_close_tcp(s);
        if (s->watch.loop) uv_close((uv_handle_t *)&s->watch, nullptr);
        if (s->local && s->fd >= 0) close(s->fd);
    }
}
