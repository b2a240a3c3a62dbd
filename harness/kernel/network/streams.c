/*
 * Moves the bytes of a connection between its TCP and the program's end of the pair, and makes that end readable,
 * writable or failed exactly when a TCP socket would be.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "harness/kernel/network/internal.h"

#define CHUNK_BYTES (64u << 10)
#define TEND_PERIOD_NS (50 * NS_PER_MS)
#define PIECE_BYTES_MAX (128u << 10) /* so much fits into the pair as one piece, with room to spare */

static int copy_if_socket(const struct socket *s, const struct program *p, int fd) {
    int copy = (int)syscall(SYS_pidfd_getfd, p->pidfd, fd, 0);
    if (copy < 0) return -1;
    struct statx status = file_status(copy);
    if (S_ISSOCK(status.stx_mode) && status.stx_ino == s->inode) return copy;
    close(copy);
    return -1;
}

static int search_program(struct socket *s, const struct program *p) {
    int copy = -1;
    DIR *d = proc_open_folder(p->pid, "fd");
    for (struct dirent *entry; d && copy < 0 && (entry = readdir(d));)
        if (entry->d_name[0] != '.') copy = copy_if_socket(s, p, s->holder_fd = atoi(entry->d_name));
    if (d) closedir(d);
    s->holder = copy < 0 ? 0 : p->pid;
    return copy;
}

static struct program *holder_of(const struct socket *s) {
    for (size_t i = 0; i < s->k->tracer->programs_count; i++)
        if (s->k->tracer->programs[i]->pid == s->holder) return s->k->tracer->programs[i];
    return nullptr;
}

/* Returns a duplicate of the program's end, or -1. We cannot keep one, or the program could never close the socket. */
static int borrow(struct socket *s) {
    const struct kernel *k = s->k;
    if (s->is_unaccepted || s->is_callers) return -1;
    int copy = holder_of(s) ? copy_if_socket(s, holder_of(s), s->holder_fd) : -1;
    for (size_t i = 0; copy < 0 && i < k->tracer->programs_count; i++)
        if (k->tracer->programs[i]->host == s->host) copy = search_program(s, k->tracer->programs[i]);
    return copy;
}

/* epoll always reports the hangup when the program closes its end. */
static void watch_output(struct socket *s) {
    uint32_t events = s->state == SOCKET_CONNECTED && !s->fin_sent && !s->filler && tcp_room(&s->tcp) ? EPOLLIN : 0;
    if (events == s->watched_events || s->our_fd < 0 || s->awaits_caller) return;
    s->watched_events = events;
    net_watch(s->k, EPOLL_CTL_MOD, s->our_fd, events, NET_SOCKET, s->id);
}

/* A program that does not poll before it writes must find the pair completely full. */
void socket_hide_room(struct socket *s, int program_fd) {
    static const char zeros[CHUNK_BYTES];
    while (s->state == SOCKET_CONNECTED || descriptors_ready(&(struct pollfd){program_fd, POLLOUT}, 1)) {
        ssize_t count = send(program_fd, zeros, sizeof zeros, MSG_DONTWAIT | MSG_NOSIGNAL);
        if (count <= 0) break;
        s->filler += (size_t)count;
    }
    watch_output(s);
}

void socket_show_room(struct socket *s) {
    static char zeros[CHUNK_BYTES];
    if (s->filler) socket_wake(s);
    while (s->filler) {
        ssize_t count = recv(s->our_fd, zeros, s->filler < sizeof zeros ? s->filler : sizeof zeros, MSG_DONTWAIT);
        s->filler -= count > 0 ? (size_t)count : s->filler;
    }
}

/* Takes all that the program has written into its end. Returns ECONNRESET if it has closed that with unread data. */
static int take_output(struct socket *s) {
    static uint8_t data[CHUNK_BYTES];
    size_t taken = 0;
    ssize_t count;
    socket_show_room(s);
    while ((count = recv(s->our_fd, data, sizeof data, MSG_DONTWAIT)) > 0) {
        tcp_write(&s->tcp, s->k->now_ns, bytes_of(data, (size_t)count), false);
        taken += (size_t)count;
    }
    int error = count < 0 && errno != EAGAIN ? errno : 0;
    if (taken >= s->wake_bytes) socket_wake(s);
    return error;
}

/* Linux resets a connection that is closed before it is accepted, with unread data, or with a linger time of zero. A
 * socket that is shut down in both directions looks closed to us, but does not linger. */
static void on_closed(struct socket *s) {
    bool left_unread = take_output(s), is_only_shut = s->fin_sent && (s->shut_read || s->fin_delivered);
    packets_send(s);
    if (left_unread || s->is_unaccepted || (socket_linger_s(s) == 0 && !is_only_shut)) tcp_reset(&s->tcp);
    tcp_close(&s->tcp, s->k->now_ns);
    s->state = SOCKET_ENDED;
    socket_detach(s);
}

void stream_shut_output(struct socket *s) {
    if (s->our_fd >= 0) take_output(s);
    s->fin_sent = true;
    tcp_shutdown(&s->tcp);
    stream_update(s);
}

/* The program has closed its end, which we have not noticed yet. So its FIN goes out before the data causes a reset. */
static void on_closed_before_data(struct socket *s) {
    tcp_take(&s->tcp, tcp_received(&s->tcp).size);
    on_closed(s);
    packets_send(s);
    tcp_reset(&s->tcp);
}

/* Takes the unread data out of the program's end again, if it is less than `below` bytes. Returns whether it did. */
static bool take_back(struct socket *s, size_t below) {
    int copy = s->fin_delivered ? -1 : borrow(s);
    if (copy < 0) return false;
    size_t unread = unread_bytes(copy);
    uint8_t *data = unread && unread < below ? xmalloc(unread) : nullptr;
    ssize_t count = data ? recv(copy, data, unread, MSG_DONTWAIT) : 0;
    if (count > 0) tcp_give_back(&s->tcp, bytes_of(data, (size_t)count));
    free(data);
    close(copy);
    return count > 0;
}

/* The pair is full after 278 pieces of any size. So small ones are then joined. */
static ssize_t send_input(struct socket *s) {
    struct bytes data = tcp_received(&s->tcp);
    ssize_t count = data.size ? send(s->our_fd, data.data, data.size, MSG_DONTWAIT | MSG_NOSIGNAL) : 0;
    if (count >= 0 || errno != EAGAIN) return count;
    if (!take_back(s, PIECE_BYTES_MAX)) return 0;
    data = tcp_received(&s->tcp);
    return send(s->our_fd, data.data, data.size, MSG_DONTWAIT | MSG_NOSIGNAL);
}

static void deliver_input(struct socket *s, size_t low_water) {
    struct bytes data = tcp_received(&s->tcp);
    bool has_fin = tcp_has_received_fin(&s->tcp);
    if (s->shut_read || (data.size + tcp_unread(&s->tcp) < low_water && !has_fin && !tcp_is_filling_up(&s->tcp)))
        return;
    ssize_t count = send_input(s);
    if (count < 0 && errno != EAGAIN) on_closed_before_data(s);
    if (count > 0) tcp_take(&s->tcp, (size_t)count);
    bool ends = has_fin && !s->fin_delivered && s->our_fd >= 0 && !tcp_received(&s->tcp).size;
    if (ends) s->fin_delivered = shutdown(s->our_fd, SHUT_WR) == 0;
    if (count > 0 || ends) socket_wake(s);
}

/* Asking costs three calls, so we ask only where the answer matters. The caller reads whatever it has asked for. */
static void count_unread(struct socket *s) {
    int copy = borrow(s), unread = s->is_callers ? 0 : (int)tcp_unread(&s->tcp);
    if (copy >= 0) ioctl(copy, FIONREAD, &unread);
    if (copy >= 0) close(copy);
    tcp_set_unread(&s->tcp, s->k->now_ns, (size_t)unread);
}

static size_t low_water_of(const struct socket *s) {
    return (size_t)sockopt_value(s, SOL_SOCKET, SO_RCVLOWAT, 1);
}

static bool awaits_reader(const struct socket *s) {
    bool may_sink_below_mark = tcp_unread(&s->tcp) && low_water_of(s) > 1;
    return s->our_fd >= 0 && (tcp_is_filling_up(&s->tcp) || tcp_received(&s->tcp).size || may_sink_below_mark);
}

static void exchange(struct socket *s) {
    struct net *net = s->k->net;
    if (low_water_of(s) > 1) {
        count_unread(s);
        if (!tcp_is_filling_up(&s->tcp)) take_back(s, low_water_of(s));
    }
    deliver_input(s, low_water_of(s));
    if (!s->awaits_reader && awaits_reader(s)) {
        s->awaits_reader = true;
        ARRAY_ROOM(net->awaiting, net->awaiting_count, net->awaiting_capacity);
        net->awaiting[net->awaiting_count++] = s;
    }
    packets_send(s);
    if (s->our_fd < 0) return;
    if (tcp_is_writable(&s->tcp) || s->fin_sent) socket_show_room(s);
    int copy = s->filler || s->fin_sent || tcp_room(&s->tcp) ? -1 : borrow(s);
    if (copy >= 0) {
        take_output(s);
        socket_hide_room(s, copy);
        close(copy);
    }
    watch_output(s);
}

/* A UNIX socket gets ECONNRESET if its peer is closed with unread data. So we send a byte from the program's end. A Go
 * program reads without us, and must first be stopped from that if it should see an error that we cannot show so. */
static void report_error(struct socket *s, int error) {
    int copy = borrow(s);
    struct program *holder = copy < 0 ? nullptr : holder_of(s);
    s->error = error;
    if (s->state == SOCKET_CONNECTED) { /* what came before the error can still be read */
        setsockopt(s->our_fd, SOL_SOCKET, SO_SNDBUF, &(int){LARGE_BUFFER_BYTES}, sizeof(int));
        deliver_input(s, 1);
        if (holder) take_output(s);
        if (holder && (error == ETIMEDOUT || (s->fin_sent && !s->fin_delivered))) holder->needs_watching = true;
    }
    if (holder && (holder->watches_io || !s->fin_delivered)) send(copy, "", 1, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (copy >= 0) close(copy);
}

static void end_if_over(struct socket *s) {
    bool has_failed = s->tcp.state == TCP_CLOSE && (s->tcp.error || s->state == SOCKET_CONNECTING);
    bool has_finished = s->fin_sent && s->fin_delivered && s->tcp.out.unacknowledged > s->tcp.out.written;
    if (s->state != SOCKET_CONNECTING && s->state != SOCKET_CONNECTED) return;
    if (!has_failed && !has_finished) return;
    if (s->tcp.error == ETIMEDOUT && s->remote_host == HOST_NONE) s->tcp.error = EHOSTUNREACH;
    if (s->our_fd >= 0 && s->tcp.error) report_error(s, s->tcp.error);
    s->state = SOCKET_ENDED;
    socket_detach(s);
}

void stream_update(struct socket *s) {
    if (s->state == SOCKET_CONNECTING && s->tcp.state != TCP_CLOSE && s->tcp.out.unacknowledged > s->tcp.out.initial) {
        connection_establish(s);
        socket_wake(s);
    }
    if (s->state == SOCKET_CONNECTED && s->our_fd >= 0 && !s->awaits_caller) exchange(s);
    if (s->state == SOCKET_CONNECTED && s->serves_names) name_server_answer_stream(s);
    packets_send(s);
    end_if_over(s);
    if (s->has_waiter && s->tcp.is_orphan && !stream_has_unacknowledged(s)) socket_wake(s);
    if (s->state == SOCKET_ENDED && s->tcp.state == TCP_CLOSE) tcp_free(&s->tcp);
    packets_deliver_looped(s->k);
}

bool stream_has_unacknowledged(const struct socket *s) {
    return s->tcp.state != TCP_CLOSE && s->tcp.out.unacknowledged < s->tcp.out.written + s->tcp.out.has_fin;
}

void stream_on_ready(struct socket *s, uint32_t events) {
    if (s->our_fd < 0) return;
    if (s->awaits_caller) {
        connection_accept_caller(s);
    } else if (s->state != SOCKET_CONNECTED) { /* it can only have been closed */
        tcp_reset(&s->tcp);
        s->state = SOCKET_ENDED;
        socket_detach(s);
    } else if (events & EPOLLHUP) {
        on_closed(s);
    } else if (!s->filler) {
        take_output(s);
    }
    stream_update(s);
}

static bool join_pieces(int writer, int reader) {
    static uint8_t data[PIECE_BYTES_MAX];
    if (descriptors_ready(&(struct pollfd){writer, POLLOUT}, 1) || unread_bytes(reader) > sizeof data) return false;
    ssize_t count = recv(reader, data, sizeof data, MSG_DONTWAIT);
    return count > 0 && send(writer, data, (size_t)count, MSG_DONTWAIT | MSG_NOSIGNAL) > 0;
}

/* We do not see the writes to a joined connection. So we look now and then whether small ones have filled it. */
void stream_tend_joined(struct socket *s) {
    int own = borrow(s), other = own < 0 ? -1 : borrow(s->joined);
    if (other >= 0 && !s->fin_sent && join_pieces(own, other)) socket_wake(s);
    if (other >= 0 && !s->joined->fin_sent && join_pieces(other, own)) socket_wake(s);
    if (own >= 0 && (other >= 0 || s->joined->is_unaccepted))
        net_schedule(s->k, s->k->now_ns + TEND_PERIOD_NS, NET_SOCKET, s->id);
    if (own >= 0) close(own);
    if (other >= 0) close(other);
}

void streams_check_readers(struct kernel *k) {
    struct net *net = k->net;
    for (size_t i = 0; i < net->awaiting_count;) {
        struct socket *s = net->awaiting[i];
        if (s->our_fd >= 0 && (s->is_callers || s->seen_events != k->scheduler->hosts[s->host].events)) {
            s->seen_events = k->scheduler->hosts[s->host].events;
            count_unread(s);
            stream_update(s);
        }
        s->awaits_reader = awaits_reader(s);
        if (s->awaits_reader)
            i++;
        else
            net->awaiting[i] = net->awaiting[--net->awaiting_count];
    }
}

void stream_before_read(struct socket *s, bool may_block) {
    if (s->our_fd >= 0 && s->state == SOCKET_CONNECTED) deliver_input(s, may_block ? low_water_of(s) : 1);
}

struct transfer {
    struct socket *s;
    uint64_t skip, room, taken, left;
    bool expects_more, is_unmapped;
};

static bool write_buffer(struct thread *t, uint64_t at, uint64_t size, void *ctx) {
    static uint8_t data[CHUNK_BYTES];
    struct transfer *w = ctx;
    uint64_t done = w->skip < size ? w->skip : size;
    w->skip -= done;
    while (done < size && w->taken < w->room) {
        uint64_t count = size - done < w->room - w->taken ? size - done : w->room - w->taken;
        if (count > sizeof data) count = sizeof data;
        if ((w->is_unmapped = !memory_read(t, at + done, data, count))) return false;
        tcp_write(&w->s->tcp, t->k->now_ns, bytes_of(data, count), w->expects_more);
        w->taken += count;
        done += count;
    }
    w->left += size - done;
    return true;
}

int stream_write(struct thread *t, struct socket *s, int copy, uint64_t flags) {
    struct transfer w = {s, .expects_more = flags & MSG_MORE};
    if (!s->filler) take_output(s); /* of sendfile, say */
    do {
        w.skip = t->progress;
        w.room = tcp_write_limit(&s->tcp);
        w.taken = w.left = 0;
        bool is_valid = io_each_buffer(t, write_buffer, &w);
        t->progress += w.taken;
        packets_send(s);
        if (!s->filler && !tcp_is_writable(&s->tcp)) socket_hide_room(s, copy);
        stream_update(s);
        if (!is_valid || w.is_unmapped) return EFAULT;
    } while (w.left && w.taken && s->state == SOCKET_CONNECTED);
    return w.left ? EAGAIN : 0;
}
