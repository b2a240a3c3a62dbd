/* The standard input and output of the node programs. harrow also holds the program's ends of both pipes, so that it
 * sees neither an end of file nor SIGPIPE: the supervisor notices when a program has ended. */
#include "harness/worlds/cluster/node_program/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sys/epoll.h>
#include <unistd.h>

#define PIPE_BYTES (64 << 10)
#define UNSENT_BYTES_MAX (64u << 20) /* for a program that is paused or does not read */

enum { READ_END, WRITE_END };

static int watch(const struct maelstrom *m, int operation, uint8_t node, int fd, uint32_t events) {
    return epoll_ctl(m->epoll, operation, fd, &(struct epoll_event){events, {.u32 = node}});
}

static int open_pipe(int ends[2], int own_end) {
    return pipe2(ends, O_CLOEXEC) || fcntl(ends[own_end], F_SETFL, O_NONBLOCK) ||
           fcntl(ends[own_end], F_SETPIPE_SZ, PIPE_BYTES) < 0;
}

int pipes_open(struct maelstrom *m, uint8_t node, struct error *e) {
    struct node_pipes *p = &m->node[node];
    *p = (struct node_pipes){{-1, -1}, {-1, -1}, .open = true};
    if (open_pipe(p->input, WRITE_END) || open_pipe(p->output, READ_END) ||
        watch(m, EPOLL_CTL_ADD, node, p->output[READ_END], EPOLLIN))
        return error_set(e, "cannot create the pipes of n%u: %s", node + 1u, strerror(errno));
    return 0;
}

void pipes_close(struct maelstrom *m, uint8_t node) {
    struct node_pipes *p = &m->node[node];
    if (!p->open) return;
    watch(m, EPOLL_CTL_DEL, node, p->output[READ_END], 0); /* a child that is being forked may hold a copy */
    if (p->is_full) watch(m, EPOLL_CTL_DEL, node, p->input[WRITE_END], 0);
    for (int end = 0; end < 2; end++) {
        if (p->input[end] >= 0) close(p->input[end]);
        if (p->output[end] >= 0) close(p->output[end]);
    }
    buffer_free(&p->unsent);
    buffer_free(&p->unread);
    *p = (struct node_pipes){.initialized = p->initialized};
}

static void wake(const struct maelstrom *m, uint8_t node) {
    struct host *h = m->cluster->host;
    if (h->ops->wake) h->ops->wake(h, node);
}

/* Writes what fits, and watches the pipe as long as something is left. */
static void flush(struct maelstrom *m, uint8_t node) {
    struct node_pipes *p = &m->node[node];
    ssize_t written = write(p->input[WRITE_END], p->unsent.data + p->written, p->unsent.size - p->written);
    if (written > 0) {
        p->written += (size_t)written;
        p->watch.written += (size_t)written;
        wake(m, node);
    }
    if (2 * p->written >= p->unsent.size) {
        memmove(p->unsent.data, p->unsent.data + p->written, p->unsent.size -= p->written);
        p->written = 0;
    }
    if (p->is_full == (p->unsent.size > 0)) return;
    p->is_full = !p->is_full;
    watch(m, p->is_full ? EPOLL_CTL_ADD : EPOLL_CTL_DEL, node, p->input[WRITE_END], EPOLLOUT);
}

bool pipes_write(struct maelstrom *m, uint8_t node, struct bytes line) {
    struct node_pipes *p = &m->node[node];
    if (p->unsent.size - p->written > UNSENT_BYTES_MAX) return false;
    buffer_append(&p->unsent, line.data, line.size);
    if (!p->is_full) flush(m, node);
    return true;
}

static void read_lines(struct maelstrom *m, uint8_t node) {
    struct node_pipes *p = &m->node[node];
    struct buffer *b = &p->unread;
    buffer_reserve(b, PIPE_BYTES);
    ssize_t size = read(p->output[READ_END], b->data + b->size, PIPE_BYTES);
    if (size <= 0) return;
    if (size >= PIPE_BUF) wake(m, node); /* it may wait for room */
    uint8_t *line = b->data, *at = b->data + b->size, *end = at + size;
    for (; (at = memchr(at, '\n', (size_t)(end - at))); line = ++at)
        router_on_line(m, node, bytes_of(line, (size_t)(at - line)));
    b->size = (size_t)(end - line);
    if (line > b->data) memmove(b->data, line, b->size);
    if (b->size > LINE_BYTES_MAX) mistake_report(m, node, MISTAKE_LONG_LINE, bytes_of(b->data, b->size));
}

void pipes_serve(struct cluster *c, uint8_t node) {
    struct maelstrom *m = maelstrom_of(c);
    if (c->world.mistake.text) return; /* a node that floods must block, or its step would never end */
    if (m->node[node].is_full) flush(m, node);
    if (m->node[node].open) read_lines(m, node);
}

void pipes_poll(struct cluster *c) {
    struct epoll_event events[2 * RUN_NODES_MAX];
    int count = epoll_wait(maelstrom_of(c)->epoll, events, 2 * RUN_NODES_MAX, 0);
    for (int i = 0; i < count; i++) pipes_serve(c, (uint8_t)events[i].data.u32);
}
