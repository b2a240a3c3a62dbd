/* The data and the end of TCP connections, on the real and on the simulated kernel. */
/* Tier: check no-valgrind */
#include <linux/sockios.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/wait.h>

#include "tests/harness/kernel/sockets.h"

#define PAIRS 4

struct pair {
    int ends[2];
    bool reset_reported[2]; /* the connection was reset; Linux reports that only to the first call */
};

static int connect_to(uint16_t port, bool blocking) {
    int fd = socket(AF_INET, SOCK_STREAM | (blocking ? 0 : SOCK_NONBLOCK), 0), error = 0;
    int failed = connect_at(fd, LOCAL, port) ? errno : 0;
    if (failed == EINPROGRESS) {
        struct pollfd p = {.fd = fd, .events = POLLOUT};
        poll(&p, 1, 5000);
        getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &(socklen_t){sizeof error});
        failed = error;
    }
    if (!failed) return fd;
    close(fd);
    return -failed;
}

static void open_pair(struct pair *p, int listener, bool blocking) {
    struct sockaddr_in from;
    socklen_t size = sizeof from;
    p->reset_reported[0] = p->reset_reported[1] = false;
    p->ends[0] = connect_to(PORT, blocking);
    if (p->ends[0] < 0) {
        printf(" %s", strerror(-p->ends[0]));
        p->ends[0] = -1;
        return;
    }
    p->ends[1] = accept(listener, (struct sockaddr *)&from, &size);
    printf(" %d %d %d", port_of(p->ends[1], false), port_of(p->ends[0], true) == PORT,
           ntohs(from.sin_port) == port_of(p->ends[0], false) && port_of(p->ends[1], true) == ntohs(from.sin_port));
}

/* Reads everything that has arrived, and reports how the stream ended. */
static void receive_all(int fd, bool known) {
    char data[4096];
    uint64_t sum = 0, count = 0;
    ssize_t size;
    while ((size = recv(fd, data, sizeof data, MSG_DONTWAIT)) > 0)
        for (ssize_t i = 0; i < size; i++) sum = hash_mix(sum, (uint64_t)(uint8_t)data[i] + ++count);
    printf(" %llu %llx %s", (unsigned long long)count, (unsigned long long)sum,
           size == 0 || (known && errno == ECONNRESET) ? "end" : strerror(errno));
}

/* Makes a random sequence of socket calls and prints their results. Each waits until earlier data has arrived, so
 * timing and the number of bytes per call do not matter. */
static void conversation(uint64_t seed) {
    struct prng random;
    struct pair pairs[PAIRS];
    int listener = listener_at(LOCAL, PORT, 16);
    prng_seed(&random, seed, 0);
    signal(SIGPIPE, SIG_IGN);
    memset(pairs, -1, sizeof pairs);
    for (int step = 0; step < 80; step++) {
        struct pair *p = &pairs[prng_below(&random, PAIRS)];
        uint64_t action = prng_below(&random, 12), side = prng_below(&random, 2), size = 1 + prng_below(&random, 9000);
        static char data[9001];
        usleep(2000);
        for (uint64_t i = 0; i < size; i++) data[i] = (char)(i * 7 + (uint64_t)step);
        printf("%d: %d/%d.%d", step, (int)action, (int)(p - pairs), (int)side);
        if (action == 0) {
            printf(" %s", strerror(-connect_to(PORT + 1, side)));
        } else if (p->ends[0] < 0 && p->ends[1] < 0) {
            open_pair(p, listener, side);
        } else if (p->ends[side] < 0) {
            printf(" closed");
        } else if (action < 6) {
            ssize_t sent = send(p->ends[side], data, size, 0);
            bool broken = sent < 0 && (errno == EPIPE || errno == ECONNRESET);
            p->reset_reported[side] |= broken;
            printf(" sent %zd %s", sent, broken ? "broken" : sent < 0 ? strerror(errno) : "");
        } else if (action < 9) {
            receive_all(p->ends[side], p->reset_reported[side]);
        } else if (action == 9) {
            shutdown(p->ends[side], SHUT_WR);
            p->reset_reported[side] = true;
        } else {
            close(p->ends[side]);
            p->ends[side] = -1;
        }
        usleep(2000);
        for (int i = 0; i < 2 * PAIRS; i++) {
            struct pollfd f = {.fd = pairs[i / 2].ends[i % 2], .events = POLLIN | POLLOUT | POLLRDHUP};
            if (f.fd >= 0 && poll(&f, 1, 0) >= 0)
                printf(" %s%s%s", f.revents & POLLIN ? "r" : "-", f.revents & POLLOUT ? "w" : "-",
                       f.revents & POLLRDHUP ? "e" : "-");
        }
        printf("\n");
    }
}

static void connections_look_like_those_of_linux(void) {
    conversation(1);
}

static char big[BIG_BYTES];

static void send_big(long fd) {
    _exit(send((int)fd, big, sizeof big, 0) != sizeof big);
}

static void a_large_send_and_waitall_transfer_everything(void) {
    int ends[2], status;
    connect_pair(ends);
    big[sizeof big - 1] = 'z';
    pid_t child = later_in_child(send_big, ends[0]);
    big[sizeof big - 1] = 0;
    ssize_t size = recv(ends[1], big, sizeof big, MSG_WAITALL);
    waitpid(child, &status, 0);
    printf("%d %c %d\n", size == sizeof big, big[sizeof big - 1], status);
}

static void many_small_writes_all_arrive(void) {
    int ends[2];
    connect_pair(ends);
    for (int i = 0; i < 900; i++) write_byte(ends[0]);
    printf("%zd\n", recv(ends[1], big, 900, MSG_WAITALL));
}

static void reset(int fd) {
    setsockopt(fd, SOL_SOCKET, SO_LINGER, &(struct linger){1, 0}, sizeof(struct linger));
    close(fd);
}

static void a_linger_time_of_zero_resets(void) {
    for (int round = 0; round < 3; round++) {
        int ends[2];
        connect_pair(ends);
        if (round == 2) shutdown(ends[0], SHUT_WR);
        reset(ends[1]);
        await(ends[0], 0);
        show("first", round == 1 ? write_byte(ends[0]) : read_byte(ends[0]));
        show("read", read_byte(ends[0]));
        show("write", write_byte(ends[0]));
        show("shutdown", shutdown(ends[0], SHUT_WR));
        printf("%u\n", port_of(ends[0], true));
    }
}

static void fill(int fd) {
    do
        while (send(fd, big, sizeof big, MSG_DONTWAIT) > 0) continue;
    while (ready_soon(fd, POLLOUT));
}

static void a_connection_with_full_buffers_is_reset(void) {
    int ends[2];
    connect_pair(ends);
    fill(ends[0]);
    close(ends[1]);
    await(ends[0], 0);
    show("write", write_byte(ends[0]));
    show("write", write_byte(ends[0]));
}

static void data_within_a_host_has_arrived_when_the_call_returns(void) {
    int listener = listener_at(LOCAL, PORT, 1), client = socket_for(LOCAL, SOCK_STREAM | SOCK_NONBLOCK);
    show("connect", connect_at(client, LOCAL, PORT));
    show("write", write_byte(client));
    show("read", recv(accept(listener, nullptr, nullptr), big, 1, MSG_DONTWAIT));
}

static void write_ten(long fd) {
    send((int)fd, big, 10, 0);
}

static void poll_and_read_wait_for_the_low_water_mark(void) {
    int ends[2];
    connect_pair(ends);
    set_option(ends[1], SOL_SOCKET, SO_RCVLOWAT, 10);
    send(ends[0], big, 5, 0);
    printf("%d\n", ready_soon(ends[1], POLLIN));
    later(write_ten, ends[0]);
    printf("%zd\n", read(ends[1], big, 100));
}

static void a_cork_holds_data_for_a_while(void) {
    int ends[2];
    connect_pair(ends);
    set_option(ends[0], IPPROTO_TCP, TCP_CORK, 1);
    start_timing();
    write_byte(ends[0]);
    read_byte(ends[1]);
    puts(timing(200));
    write_byte(ends[0]);
    start_timing();
    set_option(ends[0], IPPROTO_TCP, TCP_CORK, 0);
    read_byte(ends[1]);
    puts(timing(0));
}

static void a_read_can_discard_data(void) {
    int ends[2];
    char *volatile nowhere = nullptr;
    connect_pair(ends);
    send(ends[0], "abcd", 4, 0);
    await(ends[1], POLLIN);
    printf("%zd\n", recv(ends[1], nowhere, 3, MSG_TRUNC));
    printf("%.*s\n", (int)read(ends[1], big, 9), big);
}

static void a_write_to_a_closed_peer_leaves_an_error(void) {
    int ends[2];
    connect_pair(ends);
    close(ends[1]);
    await(ends[0], POLLIN);
    show("write", write_byte(ends[0]));
    printf("%d\n", await(ends[0], 0) == (POLLERR | POLLHUP));
    show("read", read_byte(ends[0]));
    puts(strerrorname_np(get_option(ends[0], SOL_SOCKET, SO_ERROR)));
}

static void data_makes_an_edge_but_a_write_does_not(void) {
    int ends[2], epoll = epoll_create1(0);
    struct epoll_event event = {EPOLLIN | EPOLLOUT | EPOLLET};
    connect_pair(ends);
    epoll_ctl(epoll, EPOLL_CTL_ADD, ends[1], &event);
    epoll_wait(epoll, &event, 1, -1);
    for (int i = 0; i < 2; i++) {
        write_byte(ends[0]);
        printf("%d\n", epoll_wait(epoll, &event, 1, -1));
    }
    write_byte(ends[1]);
    read_byte(ends[0]);
    printf("%d\n", epoll_wait(epoll, &event, 1, LATER_MS));
}

static void what_came_before_a_reset_can_be_read(void) {
    int ends[2], queued;
    connect_pair(ends);
    set_option(ends[0], IPPROTO_TCP, TCP_NODELAY, 1);
    for (int i = 0; i < 400; i++) write_byte(ends[0]);
    while (ioctl(ends[0], SIOCOUTQ, &queued) == 0 && queued) sleep_ms(1);
    reset(ends[0]);
    await(ends[1], 0);
    printf("%zd\n", read(ends[1], big, sizeof big));
    show("read", read_byte(ends[1]));
}

static void a_lingering_close_waits_for_a_reader(void) {
    int ends[2], queued = 0;
    connect_pair(ends);
    fill(ends[0]);
    ioctl(ends[0], SIOCOUTQ, &queued);
    setsockopt(ends[0], SOL_SOCKET, SO_LINGER, &(struct linger){1, 1}, sizeof(struct linger));
    start_timing();
    show("close", close(ends[0]));
    printf("%d %s\n", queued > 0, timing(1000));
}

static void reading_after_shutting_that_down_is_a_finding(void) {
    int ends[2];
    connect_pair(ends);
    shutdown(ends[1], SHUT_RD);
    printf("%ld\n", read_byte(ends[1]));
    write_byte(ends[0]);
    printf("%ld\n", read_byte(ends[1]));
}

static void many_small_pieces_can_be_read_at_once(void) {
    char data[1000];
    int ends[2];
    connect_pair(ends);
    set_option(ends[0], IPPROTO_TCP, TCP_NODELAY, 1);
    for (int i = 0; i < 600; i++) write_byte(ends[0]);
    close(ends[0]);
    await(ends[1], POLLRDHUP);
    printf("%zd\n", read(ends[1], data, sizeof data));
}

static void write_five_bytes(long fd) {
    if (write((int)fd, "12345", 5) != 5) puts("the write failed");
}

static void a_peek_and_a_raised_mark_wait_for_all_their_bytes(void) {
    char data[10];
    int ends[2];
    connect_pair(ends);
    write_five_bytes(ends[0]);
    await(ends[1], POLLIN);
    set_option(ends[1], SOL_SOCKET, SO_RCVLOWAT, 10);
    printf("%d\n", poll(&(struct pollfd){ends[1], POLLIN}, 1, 0));
    set_timeout(ends[1], SO_RCVTIMEO, 20);
    printf("%zd\n", recv(ends[1], data, sizeof data, MSG_PEEK));
    set_timeout(ends[1], SO_RCVTIMEO, 0);
    set_option(ends[1], SOL_SOCKET, SO_RCVLOWAT, 1);
    later(write_five_bytes, ends[0]);
    printf("%zd\n", recv(ends[1], data, sizeof data, MSG_PEEK | MSG_WAITALL));
}

static void a_long_accept_queue_keeps_its_connections_in_order(void) {
    enum { CLIENTS = 700 };
    int listener = listener_at(LOCAL, PORT, 1024), right = 0;
    for (int i = 0; i < CLIENTS; i++) {
        int fd = client_of(LOCAL, PORT);
        send(fd, &i, sizeof i, MSG_NOSIGNAL);
        close(fd);
    }
    for (int i = 0, got = -1; i < CLIENTS; i++) {
        int fd = accept(listener, nullptr, nullptr);
        right += read(fd, &got, sizeof got) == sizeof got && got == i;
        close(fd);
    }
    printf("%d\n", right);
}

static void an_address_without_a_host_is_unreachable(void) {
    show("connect", client_of("10.77.0.99", PORT));
    puts(timing(3000));
}

static void an_option_without_effect_is_a_finding(void) {
    show("set", set_option(socket_for(LOCAL, SOCK_STREAM), IPPROTO_TCP, TCP_WINDOW_CLAMP, 10000));
}

static const struct probe probes[] = {
    PROBE(an_option_without_effect_is_a_finding, "set: ok\n", .finding = "accepted but ignored"),
    PROBE(many_small_pieces_can_be_read_at_once, "600\n"),
    PROBE(a_peek_and_a_raised_mark_wait_for_all_their_bytes, "0\n5\n10\n"),
    PROBE(a_long_accept_queue_keeps_its_connections_in_order, "700\n", .simulated_only = true),
    PROBE(an_address_without_a_host_is_unreachable, "connect: EHOSTUNREACH\non time\n", .simulated_only = true),
    PROBE(connections_look_like_those_of_linux, nullptr),
    PROBE(a_large_send_and_waitall_transfer_everything, "1 z 0\n"),
    PROBE(many_small_writes_all_arrive, "900\n"),
    PROBE(a_linger_time_of_zero_resets, nullptr),
    PROBE(a_connection_with_full_buffers_is_reset, "write: ECONNRESET\nwrite: EPIPE\n"),
    PROBE(data_within_a_host_has_arrived_when_the_call_returns, "connect: EINPROGRESS\nwrite: ok\nread: ok\n",
          .simulated_only = true), /* a Linux under load may be late */
    PROBE(poll_and_read_wait_for_the_low_water_mark, "0\n15\n"),
    PROBE(a_cork_holds_data_for_a_while, "on time\non time\n"),
    PROBE(a_read_can_discard_data, "3\nd\n"),
    PROBE(a_write_to_a_closed_peer_leaves_an_error, "write: ok\n1\nread: ok\nEPIPE\n"),
    PROBE(data_makes_an_edge_but_a_write_does_not, "1\n1\n0\n"),
    PROBE(what_came_before_a_reset_can_be_read, "400\nread: ECONNRESET\n"),
    PROBE(a_lingering_close_waits_for_a_reader, "close: ok\n1 on time\n"),
    PROBE(reading_after_shutting_that_down_is_a_finding, "0\n0\n", .simulated_only = true, .finding = "SHUT_RD"),
};

PROBES_MAIN(probes)
