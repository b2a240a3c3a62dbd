/* UDP on the real and on the simulated kernel. Faults of links are tested in tests/harness/worlds/hosts/network.sh. */
/* Tier: check no-valgrind */
#include <linux/sockios.h>
#include <sys/ioctl.h>

#include "tests/harness/kernel/sockets.h"

#define DATAGRAM_BYTES_MAX 65507

static char data[DATAGRAM_BYTES_MAX + 1];

static long send_at(int fd, const char *address, uint16_t port, size_t size) {
    struct endpoint to = endpoint(address, port);
    return sendto(fd, data, size, 0, &to.any, to.size);
}

static int server_at(const char *address) {
    int fd = socket_for(address, SOCK_DGRAM);
    bind_at(fd, address, PORT);
    return fd;
}

static void echo(long fd) {
    static char received[DATAGRAM_BYTES_MAX];
    for (struct endpoint from;;) {
        from.size = sizeof from.v6;
        ssize_t size = recvfrom((int)fd, received, sizeof received, 0, &from.any, &from.size);
        sendto((int)fd, received, (size_t)size, 0, &from.any, from.size);
    }
}

static void serve_echo(void) {
    echo(server_at("::"));
}

static void talk_to(const char *address) {
    struct endpoint from = {.size = sizeof from.v6};
    int fd = socket_for(address, SOCK_DGRAM);
    show("write", write(fd, data, 1));
    show("too large", send_at(fd, address, PORT, sizeof data));
    send_at(fd, address, PORT, DATAGRAM_BYTES_MAX);
    printf("%zd", recvfrom(fd, data, 5, MSG_TRUNC, &from.any, &from.size));
    printf(" from the server: %d\n", !strcmp(address_text(&from), address) && ntohs(from.v4.sin_port) == PORT);
    connect_at(fd, address, PORT);
    if (write(fd, "", 0) != 0) puts("cannot send an empty datagram");
    printf("%zd\n", read(fd, data, sizeof data));
    struct iovec buffers[2] = {{data, 1}, {data, 2}};
    struct mmsghdr messages[2] = {{{.msg_iov = buffers, .msg_iovlen = 1}}, {{.msg_iov = buffers, .msg_iovlen = 2}}};
    printf("%d\n", sendmmsg(fd, messages, 2, 0));
    for (int i = 0; i < 2; i++) {
        recvmmsg(fd, messages, 1, 0, nullptr);
        printf("%u %d\n", messages[0].msg_len, messages[0].msg_hdr.msg_flags == MSG_TRUNC);
    }
    connect_at(fd, address, PORT + 1);
    write_byte(fd);
    printf("%d\n", await(fd, POLLIN) == POLLERR);
    show("closed port", read_byte(fd));
    set_timeout(fd, SO_RCVTIMEO, 10);
    show("then", read_byte(fd));
}

static const char conversation[] =
    "write: EDESTADDRREQ\ntoo large: EMSGSIZE\n65507 from the server: 1\n0\n2\n1 0\n1 1\n"
    "1\nclosed port: ECONNREFUSED\nthen: EAGAIN\n";

static void datagrams_within_a_host(void) {
    later(echo, server_at("::"));
    talk_to(LOCAL);
}

static void datagrams_between_hosts(void) {
    sleep_ms(1);
    talk_to(PEER);
}

static void ephemeral_ports_repeat(void) {
    int fds[] = {socket_for(LOCAL, SOCK_DGRAM), socket_for(LOCAL, SOCK_DGRAM), socket_for("::1", SOCK_DGRAM)};
    bind_at(fds[0], LOCAL, 0);
    connect_at(fds[1], LOCAL, PORT);
    send_at(fds[2], "::1", PORT, 1);
    for (int i = 0; i < 3; i++) printf("%u\n", port_of(fds[i], false));
}

static void a_shared_port_repeats(void) {
    int fds[2], count = 0;
    for (int i = 0; i < 2; i++) {
        set_option(fds[i] = socket_for(LOCAL, SOCK_DGRAM), SOL_SOCKET, SO_REUSEPORT, 1);
        show("bind", bind_at(fds[i], LOCAL, PORT));
    }
    for (int i = 0; i < 20; i++) send_at(socket_for(LOCAL, SOCK_DGRAM), LOCAL, PORT, 1);
    while (recv(fds[0], data, 1, MSG_DONTWAIT) > 0) count++;
    printf("%d\n", count);
}

static void a_broadcast_is_listed(void) {
    int fd = socket_for(LOCAL, SOCK_DGRAM);
    set_option(fd, SOL_SOCKET, SO_BROADCAST, 1);
    show("send", send_at(fd, "10.77.0.255", PORT, 1));
}

static void the_time_of_a_datagram_is_refused(void) {
    int fd = server_at(LOCAL), unread = 0;
    struct timespec time;
    send_at(fd, LOCAL, PORT, 1);
    read_byte(fd);
    show("microseconds", ioctl(fd, SIOCGSTAMP, &time));
    show("nanoseconds", ioctl(fd, SIOCGSTAMPNS, &time));
    show("another request", ioctl(fd, FIONREAD, &unread));
}

static void switch_peer_off(struct kernel *k) {
    kernel_set_power(k, 1, false);
    kernel_kill_programs(k, 1, ALL_PROGRAMS);
}

static void a_host_without_power_refuses_nothing(void) {
    int fd = socket_for(PEER, SOCK_DGRAM);
    sleep_ms(2 * LATER_MS);
    connect_at(fd, PEER, PORT);
    set_timeout(fd, SO_RCVTIMEO, 1000);
    write_byte(fd);
    show("read", read_byte(fd));
}

static const struct probe probes[] = {
    PROBE(datagrams_within_a_host, conversation),
    PROBE(datagrams_between_hosts, conversation, .peer = serve_echo),
    PROBE(ephemeral_ports_repeat, "40000\n40001\n40002\n", .simulated_only = true),
    PROBE(a_shared_port_repeats, "bind: ok\nbind: ok\n20\n", .simulated_only = true),
    PROBE(a_broadcast_is_listed, "send: ok\n", .simulated_only = true, .finding = "broadcast"),
    PROBE(the_time_of_a_datagram_is_refused, "microseconds: ENOTTY\nnanoseconds: ENOTTY\nanother request: ok\n",
          .simulated_only = true, .finding = "timestamps"),
    PROBE(a_host_without_power_refuses_nothing, "read: EAGAIN\n", .peer = serve_echo, .act = switch_peer_off),
};

PROBES_MAIN(probes)
