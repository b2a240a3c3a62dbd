/* The sockets and the poll call. A node sends to each peer on a link that it opens itself, and receives on the
 * connections that it accepts. Messages are dropped when a link fails; the protocol repeats what matters. */
#define _GNU_SOURCE
#include "store.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define CONNECT_TIMEOUT (900 * MS)
#define RECONNECT_DELAY (50 * MS)
#define ACCEPT_DELAY (100 * MS)

enum { MAX_LINKS = 64, MAX_BUFFERED = 16 << 20, UNACKNOWLEDGED_MS = 1500, KEEPALIVE_SECONDS = 2 };

typedef struct {
    uint32_t address;
    int fd;
    enum { DOWN, CONNECTING, UP } state;
    Time due; /* the earliest next attempt, or the end of this one */
    Buffer out;
} Link;

Connection *connections;
static Link links[MAX_LINKS];
static size_t link_count;
static int peer_listener, client_listener;
static Time accept_due;

static void set_option(int fd, int level, int name, int value) {
    setsockopt(fd, level, name, &value, sizeof value);
}

static void tune(int fd) {
    set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
    set_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
    set_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, KEEPALIVE_SECONDS);
    set_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, KEEPALIVE_SECONDS);
}

static struct sockaddr_in endpoint(uint32_t address, uint16_t port) {
    return (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {address}};
}

static int listen_on(uint16_t port) {
    struct sockaddr_in own = endpoint(node.address, port);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    set_option(fd, SOL_SOCKET, SO_REUSEADDR, 1);
    if (bind(fd, (struct sockaddr *)&own, sizeof own) < 0 || listen(fd, 1024) < 0)
        die("cannot listen on port %d: %s", port, strerror(errno));
    return fd;
}

void net_listen(void) {
    peer_listener = listen_on(PEER_PORT);
    client_listener = listen_on(CLIENT_PORT);
}

static void close_link(Link *link) {
    if (link->state != DOWN) close(link->fd);
    link->state = DOWN;
    link->due = now() + RECONNECT_DELAY;
    release(&link->out);
}

static void open_link(Link *link) {
    struct sockaddr_in peer = endpoint(link->address, PEER_PORT);
    link->fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    if (link->fd < 0) return;
    tune(link->fd);
    /* TCP's back-off would keep an old connection silent long after a partition has healed. */
    if (!defect(STALLED_LINK_KEPT)) set_option(link->fd, IPPROTO_TCP, TCP_USER_TIMEOUT, UNACKNOWLEDGED_MS);
    link->state = CONNECTING;
    link->due = now() + CONNECT_TIMEOUT;
    if (connect(link->fd, (struct sockaddr *)&peer, sizeof peer) < 0 && errno != EINPROGRESS) close_link(link);
}

static Link *link_to(uint32_t address) {
    Link *unused = NULL;
    for (size_t i = 0; i < link_count; i++) {
        if (links[i].address == address) return &links[i];
        if (links[i].state == DOWN) unused = &links[i];
    }
    if (link_count < MAX_LINKS) unused = &links[link_count++];
    if (unused) *unused = (Link){.address = address};
    return unused;
}

size_t net_backlog(uint32_t address) {
    const Link *link = link_to(address);
    return link ? link->out.size : 0;
}

void net_send(uint32_t address, const Message *message) {
    Link *link = link_to(address);
    if (link && link->state == DOWN && now() >= link->due) open_link(link);
    if (!link || link->state == DOWN || link->out.size > MAX_BUFFERED) return;
    uint64_t header[] = {message->type,         message->from,           message->to,
                         message->from_address, message->term,           message->index,
                         message->log_term,     message->commit,         message->offset,
                         message->flag,         (uint64_t)message->stamp};
    Buffer body = {0};
    put(&body, header, sizeof header);
    put(&body, message->payload.data, message->payload.size);
    put_record(&link->out, view(&body));
    release(&body);
}

static Message decode(Slice body) {
    Message message = {.type = (MessageType)take_number(&body)};
    message.from = take_number(&body);
    message.to = take_number(&body);
    message.from_address = (uint32_t)take_number(&body);
    message.term = take_number(&body);
    message.index = take_number(&body);
    message.log_term = take_number(&body);
    message.commit = take_number(&body);
    message.offset = take_number(&body);
    message.flag = take_number(&body);
    message.stamp = (Time)take_number(&body);
    message.payload = body;
    return message;
}

static void deliver_messages(Connection *connection) {
    const Buffer *in = &connection->in;
    size_t done = 0, extent;
    while (done < in->size) {
        Slice body;
        RecordStatus status = parse_record((Slice){in->data + done, in->size - done}, &body, &extent);
        if (status == RECORD_BAD) connection->closed = true;
        if (status != RECORD_OK) break;
        Message message = decode(body);
        on_message(&message);
        done += extent;
    }
    drop_front(&connection->in, done);
}

/* The length of the client's next request with its newline, or 0 if there is none that can begin now. */
static size_t next_request(const Connection *client) {
    if (!client->from_client || client->state != IDLE || client->in.size == 0) return 0;
    const uint8_t *end = memchr(client->in.data, '\n', client->in.size);
    return end ? (size_t)(end - client->in.data) + 1 : 0;
}

static void deliver_requests(Connection *client) {
    for (size_t size; (size = next_request(client)) > 0; drop_front(&client->in, size))
        on_request(client, (Slice){client->in.data, size - 1});
}

static void read_from(Connection *connection) {
    static uint8_t block[262144];
    ssize_t size = recv(connection->fd, block, sizeof block, 0);
    if (size > 0) put(&connection->in, block, (size_t)size);
    if (size == 0 || (size < 0 && errno != EAGAIN && errno != EINTR)) connection->closed = true;
    if (connection->in.size > MAX_BUFFERED) connection->closed = true;
    if (!connection->from_client) deliver_messages(connection);
}

static void accept_from(int listener) {
    for (int fd; (fd = accept4(listener, NULL, NULL, SOCK_NONBLOCK)) >= 0;) {
        tune(fd);
        Connection *connection = reallocate(NULL, sizeof *connection);
        *connection = (Connection){.next = connections, .fd = fd, .from_client = listener == client_listener};
        connections = connection;
    }
    if (errno == EMFILE || errno == ENFILE) accept_due = now() + ACCEPT_DELAY;
}

static void watch(Buffer *list, int fd, bool for_writing) {
    struct pollfd entry = {.fd = fd, .events = for_writing ? POLLIN | POLLOUT : POLLIN};
    put(list, &entry, sizeof entry);
}

/* Waits for input until the deadline, and handles it. */
void net_receive(Time deadline) {
    static Buffer list;
    Time time = now();
    list.size = 0;
    watch(&list, time >= accept_due ? peer_listener : -1, false);
    watch(&list, time >= accept_due ? client_listener : -1, false);
    for (const Link *link = links; link < links + link_count; link++) {
        watch(&list, link->state == DOWN ? -1 : link->fd, link->state == CONNECTING || link->out.size > 0);
        if (link->state == CONNECTING) deadline = MIN(deadline, link->due);
    }
    for (const Connection *connection = connections; connection; connection = connection->next) {
        watch(&list, connection->fd, connection->out.size > 0);
        if (next_request(connection) > 0) deadline = time;
    }
    struct pollfd *fds = (struct pollfd *)list.data, *event = fds + 2;
    int timeout = deadline > time ? (int)((deadline - time + MS - 1) / MS) : 0;
    if (poll(fds, list.size / sizeof *fds, timeout) < 0 && errno != EINTR) die("cannot poll: %s", strerror(errno));

    for (Link *link = links; link < links + link_count; link++, event++) {
        if (event->revents & (POLLIN | POLLERR | POLLHUP)) /* a peer sends nothing on a link but its end */
            close_link(link);
        else if (event->revents & POLLOUT)
            link->state = UP;
        else if (link->state == CONNECTING && now() >= link->due)
            close_link(link);
    }
    for (Connection *connection = connections; connection; connection = connection->next, event++) {
        if (event->revents & (POLLIN | POLLERR | POLLHUP)) read_from(connection);
        deliver_requests(connection);
    }
    if (fds[0].revents) accept_from(peer_listener);
    if (fds[1].revents) accept_from(client_listener);
}

static bool send_some(int fd, Buffer *out) {
    if (out->size == 0) return true;
    ssize_t size = send(fd, out->data, out->size, MSG_NOSIGNAL);
    if (size > 0) drop_front(out, (size_t)size);
    return size >= 0 || errno == EAGAIN || errno == EINTR;
}

void net_flush(void) {
    for (Link *link = links; link < links + link_count; link++)
        if (link->state == UP && !send_some(link->fd, &link->out)) close_link(link);
    for (Connection **place = &connections; *place;) {
        Connection *connection = *place;
        if (!connection->closed && send_some(connection->fd, &connection->out)) {
            place = &connection->next;
            continue;
        }
        *place = connection->next;
        close(connection->fd);
        release(&connection->in);
        release(&connection->out);
        release(&connection->key);
        free(connection);
    }
}
