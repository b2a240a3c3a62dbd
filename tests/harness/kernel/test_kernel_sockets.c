/* TCP on the real and on the simulated kernel. */
/* Tier: check no-valgrind */
#include <fcntl.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "tests/harness/kernel/sockets.h"

#define PAIRS 4
#define BIG_BYTES (16u << 20) /* more than all buffers hold */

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

static void reads_and_accept_time_out(void) {
    int ends[2], listener = listener_at(LOCAL, PORT, 1);
    connect_pair(ends);
    set_timeout(ends[0], SO_RCVTIMEO, 40);
    set_timeout(listener, SO_RCVTIMEO, 40);
    show("recv", recv(ends[0], &(char){0}, 1, 0));
    for (int i = 0; i < 3; i++) show("read", read_byte(ends[0]));
    show("accept", accept(listener, NULL, NULL));
    client_of(LOCAL, PORT);
    await(listener, POLLIN);
    show("an accepted socket inherits the timeout", read_byte(accept(listener, NULL, NULL)));
    puts(timing(240));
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

static void options_have_true_values(void) {
    static const int names[][3] = {{SOL_SOCKET, SO_KEEPALIVE, 5},  {SOL_SOCKET, SO_RCVBUF, 8192},
                                   {IPPROTO_TCP, TCP_NODELAY, 1},  {IPPROTO_TCP, TCP_KEEPIDLE, 9},
                                   {IPPROTO_TCP, TCP_KEEPCNT, -1}, {IPPROTO_IP, IP_TTL, 17},
                                   {IPPROTO_IP, IP_RECVTOS, 1},    {IPPROTO_IP, IP_RECVTTL, 1}};
    int listener = listener_at(LOCAL, PORT, 1);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        show("set", set_option(listener, names[i][0], names[i][1], names[i][2]));
    int client = client_of(LOCAL, PORT), server = accept(listener, NULL, NULL);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        printf("%d\n", get_option(server, names[i][0], names[i][1]));
    printf("%d %d %d %d\n", get_option(client, SOL_SOCKET, SO_DOMAIN), get_option(client, SOL_SOCKET, SO_PROTOCOL),
           get_option(client, IPPROTO_TCP, TCP_NODELAY), get_option(client, IPPROTO_TCP, TCP_INFO) & 0xff);
    printf("%d %d\n", get_option(listener, SOL_SOCKET, SO_ACCEPTCONN), get_option(server, SOL_SOCKET, SO_ACCEPTCONN));
}

static void an_option_that_is_not_simulated_is_refused(void) {
    show("set", set_option(socket_for(LOCAL, SOCK_STREAM), SOL_SOCKET, SO_ZEROCOPY, 1));
}

static void another_family_is_refused(void) {
    show("packet", socket(AF_PACKET, SOCK_DGRAM, 0));
    show("multipath TCP, without a finding", socket(AF_INET, SOCK_STREAM, 262));
}

static void a_listener_that_was_just_closed_refuses(void) {
    int listener = socket_for(LOCAL, SOCK_STREAM), client = socket_for(LOCAL, SOCK_STREAM | SOCK_NONBLOCK), error = 0;
    bind_at(listener, LOCAL, PORT);
    listen(listener, 1);
    close(listener);
    connect_at(client, LOCAL, PORT);
    poll(&(struct pollfd){client, POLLOUT}, 1, -1);
    getsockopt(client, SOL_SOCKET, SO_ERROR, &error, &(socklen_t){sizeof error});
    printf("%s %s\n", strerrorname_np(error), timing(0));
}

static void calls_out_of_order_fail(void) {
    int fd = socket_for(LOCAL, SOCK_STREAM), other = socket_for(LOCAL, SOCK_STREAM);
    show("read", read_byte(fd));
    show("write", write_byte(fd));
    show("accept", accept(fd, NULL, NULL));
    show("shutdown", shutdown(socket_for(LOCAL, SOCK_STREAM), SHUT_RDWR));
    show("bind to another host's address", bind_at(fd, "192.0.2.1", PORT));
    show("bind to another family", bind_at(fd, "::1", PORT));
    show("listen without bind", listen(fd, 1));
    show("bind after listen", bind_at(fd, LOCAL, PORT));
    show("connect a listener", connect_at(fd, LOCAL, PORT));
    uint16_t port = port_of(fd, false);
    show("bind to a port in use", bind_at(other, LOCAL, port));
    show("connect to another family", connect_at(other, "::1", port));
    show("connect", connect_at(other, LOCAL, port));
    show("connect again", connect_at(other, LOCAL, port));
    struct endpoint elsewhere = endpoint(LOCAL, PORT);
    show("sendto ignores the address", sendto(other, "x", 1, 0, &elsewhere.any, elsewhere.size));
    show("also without waiting", sendto(other, "x", 1, MSG_DONTWAIT, &elsewhere.any, elsewhere.size));
    show("listen when connected", listen(other, 1));
    show("shutdown in no direction", shutdown(other, 7));
}

static void a_closed_port_is_free_at_once(void) {
    for (int i = 0; i < 2; i++) {
        int fd = listener_at(LOCAL, PORT, 1);
        show("listen", fd);
        close(fd);
    }
    show("connect", client_of(LOCAL, PORT));
}

static void a_refusal_is_reported_once(void) {
    int fd = socket_for(LOCAL, SOCK_STREAM | SOCK_NONBLOCK);
    show("connect", connect_at(fd, LOCAL, PORT));
    printf("%d\n", await(fd, POLLOUT));
    for (int i = 0; i < 2; i++) printf("%d\n", get_option(fd, SOL_SOCKET, SO_ERROR));
    show("connect", connect_at(fd, LOCAL, PORT));
    fcntl(fd, F_SETFL, 0);
    show("connect", connect_at(fd, LOCAL, PORT));
    int listener = listener_at(LOCAL, PORT, 1);
    show("connect", connect_at(fd, LOCAL, PORT));
    show("write", write_byte(fd));
    show("read", read_byte(accept(listener, NULL, NULL)));
}

static void ignore_signal(int number) {
}

static void interrupt(long pid) {
    kill((pid_t)pid, SIGUSR1);
}

static void connect_waits_for_a_full_backlog(void) {
    int listener = listener_at(LOCAL, PORT, 0), fd = socket_for(LOCAL, SOCK_STREAM);
    client_of(LOCAL, PORT);
    await(listener, POLLIN);
    set_timeout(fd, SO_SNDTIMEO, 40);
    show("timeout", connect_at(fd, LOCAL, PORT));
    show("timeout", connect_at(fd, LOCAL, PORT));
    puts(timing(80));
    set_timeout(fd, SO_SNDTIMEO, 0);
    sigaction(SIGUSR1, &(struct sigaction){.sa_handler = ignore_signal}, NULL);
    later(interrupt, getpid());
    show("signal", connect_at(fd, LOCAL, PORT));
    accept(listener, NULL, NULL);
    show("the attempt goes on", connect_at(fd, LOCAL, PORT));
}

static void listeners_share_a_port(void) {
    struct pollfd listeners[2];
    int accepted[2] = {0};
    for (int i = 0; i < 2; i++) {
        listeners[i] = (struct pollfd){.fd = socket_for(LOCAL, SOCK_STREAM), .events = POLLIN | POLLOUT};
        set_option(listeners[i].fd, SOL_SOCKET, SO_REUSEPORT, 1);
        show("listen", bind_at(listeners[i].fd, LOCAL, PORT) || listen(listeners[i].fd, 1) ? -1 : 0);
    }
    show("without the option", listener_at(LOCAL, PORT, 1));
    for (int i = 0; i < 64; i++) {
        close(client_of(LOCAL, PORT));
        poll(listeners, 2, -1);
        int chosen = !listeners[0].revents;
        accepted[chosen] += close(accept(listeners[chosen].fd, NULL, NULL)) == 0;
    }
    printf("%d %d\n", accepted[0] + accepted[1], accepted[0] && accepted[1]);
}

static void show_connection(int listener, const char *address) {
    struct endpoint from = {.size = sizeof from.v6};
    int client = client_of(address, port_of(listener, false));
    show(address, client);
    if (client < 0) return;
    struct endpoint to = name_of(accept(listener, &from.any, &from.size), false), own = name_of(client, false);
    printf("from %s", address_text(&from));
    printf(" to %s", address_text(&to));
    printf(", client %s\n", address_text(&own));
}

static void a_listener_on_any_address_takes_both_families(void) {
    static const char *const addresses[] = {LOCAL, "127.0.0.2",        "0.0.0.0",    "::1",
                                            "::",  "::ffff:127.0.0.1", "2001:db8::1"};
    int listeners[] = {listener_at("::", PORT, 1), listener_at("0.0.0.0", 0, 1), socket_for("::", SOCK_STREAM)};
    set_option(listeners[2], IPPROTO_IPV6, IPV6_V6ONLY, 1);
    listen(listeners[2], 1);
    show("IPv4 at the same port", listener_at(LOCAL, PORT, 1));
    for (int i = 0; i < 3; i++)
        for (size_t j = 0; j < sizeof addresses / sizeof *addresses; j++) show_connection(listeners[i], addresses[j]);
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
    while (poll(&(struct pollfd){.fd = fd, .events = POLLOUT}, 1, LATER_MS));
}

static void drain(int fd) {
    ssize_t size;
    while ((size = read(fd, big, sizeof big)) > 0) continue;
    show("end", size);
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

static void shut_down(long fd) {
    shutdown((int)fd, SHUT_RDWR);
}

static void a_listener_ends_its_waiters_and_its_queue(void) {
    int listener = listener_at(LOCAL, PORT, 1);
    later(shut_down, listener);
    show("accept", accept(listener, NULL, NULL));
    listener = listener_at(LOCAL, PORT + 1, 1);
    int client = client_of(LOCAL, PORT + 1);
    await(listener, POLLIN);
    close(listener);
    show("read", read_byte(client));
}

static void accept_keeps_a_connection_for_which_no_descriptor_is_left(void) {
    int listener = listener_at(LOCAL, PORT, 1), client = client_of(LOCAL, PORT);
    setrlimit(RLIMIT_NOFILE, &(struct rlimit){(rlim_t)client + 1, (rlim_t)client + 2});
    show("accept", accept(listener, NULL, NULL));
    setrlimit(RLIMIT_NOFILE, &(struct rlimit){(rlim_t)client + 2, (rlim_t)client + 2});
    int server = accept4(listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
    printf("%d %d\n", fcntl(server, F_GETFD), (fcntl(server, F_GETFL) & O_NONBLOCK) != 0);
}

static void data_within_a_host_has_arrived_when_the_call_returns(void) {
    int listener = listener_at(LOCAL, PORT, 1), client = socket_for(LOCAL, SOCK_STREAM | SOCK_NONBLOCK);
    show("connect", connect_at(client, LOCAL, PORT));
    show("write", write_byte(client));
    show("read", recv(accept(listener, NULL, NULL), big, 1, MSG_DONTWAIT));
}

static void show_listed(const char *path, int fd) {
    char line[256], local[64], remote[64];
    unsigned state;
    unsigned long inode;
    struct stat status = {0};
    FILE *file = fopen(path, "r");
    fstat(fd, &status);
    while (fgets(line, sizeof line, file))
        if (sscanf(line, "%*d: %63s %63s %x %*s %*s %*s %*u %*u %lu", local, remote, &state, &inode) == 4)
            printf("%s %s %x, %s inode\n", local, remote, state, inode == status.st_ino ? "its" : "another");
    fclose(file);
}

static void listeners_are_listed(void) {
    int v4 = listener_at(LOCAL, PORT, 1), v6 = listener_at("::1", PORT, 1);
    show_listed("/proc/net/tcp", v4);
    show_listed("/proc/net/tcp6", v6);
    close(v4);
    show_listed("/proc/net/tcp", v4);
}

static const char *without_ss(void) {
    return access("/bin/ss", X_OK) ? "ss is not installed" : NULL;
}

static void ss_names_the_process_of_a_listener(void) {
    char command[128];
    listener_at(LOCAL, PORT, 1);
    snprintf(command, sizeof command, "ss -nlpHt '( sport = :%d )' 2>&- | grep -c 'users:.*pid=%d,'", PORT, getpid());
    show("ss", system(command));
}

/* The probes below have a second host. */

static void serve_idly(void) {
    listener_at(PEER, PORT, 8);
    pause();
}

static void serve_with_full_buffers(void) {
    send(accept(listener_at(PEER, PORT, 8), NULL, NULL), big, sizeof big, MSG_NOSIGNAL);
    pause();
}

static int peer_client(void) {
    sleep_ms(1);
    return client_of(PEER, PORT);
}

static void switch_peer_off(struct kernel *k) {
    kernel_set_power(k, 1, false);
    kernel_kill_programs(k, 1, ALL_PROGRAMS);
}

static void reboot_peer(struct kernel *k) {
    switch_peer_off(k);
    kernel_set_power(k, 1, true);
}

static void reset_connections(struct kernel *k) {
    kernel_reset_connections(k, 0, 1);
}

static void show_timed(const char *what, long result, uint32_t ms) {
    printf("%s: %s", what, outcome(result));
    printf(", %s\n", timing(ms));
    start_timing();
}

static void enable_keepalive(int fd) {
    set_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
    set_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, 5);
    set_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, 2);
    set_option(fd, IPPROTO_TCP, TCP_KEEPCNT, 3);
}

static void a_host_without_power_is_given_up(void) {
    int impatient = peer_client(), patient = peer_client(), idle = peer_client();
    start_timing();
    enable_keepalive(idle);
    show_timed("keepalive", read_byte(idle), 11000);
    set_option(impatient, IPPROTO_TCP, TCP_USER_TIMEOUT, 2500);
    write_byte(impatient);
    show_timed("user timeout", read_byte(impatient), 2500);
    show_timed("connect", client_of(PEER, PORT), 127000);
    write_byte(patient);
    show_timed("retransmissions", read_byte(patient), 924600);
}

static void keepalive_keeps_a_live_connection(void) {
    int fd = peer_client();
    enable_keepalive(fd);
    set_timeout(fd, SO_RCVTIMEO, 60000);
    show("read", read_byte(fd));
}

static void a_rebooted_host_resets_when_it_is_asked(void) {
    int writer = peer_client(), idle = peer_client();
    start_timing();
    enable_keepalive(idle);
    show_timed("keepalive", read_byte(idle), 5000);
    show("write", write_byte(writer));
    show("read", read_byte(writer));
    show("connect", client_of(PEER, PORT));
}

static void a_fault_resets_a_connection_with_full_buffers(void) {
    int fd = peer_client();
    ssize_t sent = send(fd, big, sizeof big, 0);
    printf("%d\n", sent > 0 && sent < (ssize_t)sizeof big);
    drain(fd);
    show("write", write_byte(fd));
}

static const struct probe probes[] = {
    PROBE(connections_look_like_those_of_linux, NULL),
    PROBE(reads_and_accept_time_out, NULL),
    PROBE(a_large_send_and_waitall_transfer_everything, "1 z 0\n"),
    PROBE(many_small_writes_all_arrive, "900\n"),
    PROBE(options_have_true_values, NULL),
    PROBE(an_option_that_is_not_simulated_is_refused, "set: ENOPROTOOPT\n", .simulated_only = true,
          .finding = "option 60"),
    PROBE(another_family_is_refused, "packet: EAFNOSUPPORT\nmultipath TCP, without a finding: EPROTONOSUPPORT\n",
          .simulated_only = true, .finding = "family 17"),
    PROBE(a_listener_that_was_just_closed_refuses, "ECONNREFUSED on time\n"),
    PROBE(calls_out_of_order_fail, NULL),
    PROBE(a_closed_port_is_free_at_once, "listen: ok\nlisten: ok\nconnect: ECONNREFUSED\n"),
    PROBE(a_refusal_is_reported_once, NULL),
    PROBE(connect_waits_for_a_full_backlog,
          "timeout: EINPROGRESS\ntimeout: EALREADY\non time\nsignal: EINTR\nthe attempt goes on: ok\n"),
    PROBE(listeners_share_a_port, "listen: ok\nlisten: ok\nwithout the option: EADDRINUSE\n64 1\n"),
    PROBE(a_listener_on_any_address_takes_both_families, NULL),
    PROBE(a_linger_time_of_zero_resets, NULL),
    PROBE(a_connection_with_full_buffers_is_reset, "write: ECONNRESET\nwrite: EPIPE\n"),
    PROBE(a_listener_ends_its_waiters_and_its_queue, "accept: EINVAL\nread: ECONNRESET\n"),
    PROBE(accept_keeps_a_connection_for_which_no_descriptor_is_left, "accept: EMFILE\n1 1\n"),
    PROBE(data_within_a_host_has_arrived_when_the_call_returns, "connect: EINPROGRESS\nwrite: ok\nread: ok\n",
          .simulated_only = true), /* a Linux under load may be late */
    PROBE(listeners_are_listed, NULL),
    PROBE(ss_names_the_process_of_a_listener, "1\nss: ok\n", .unavailable = without_ss),
    PROBE(a_host_without_power_is_given_up,
          "keepalive: ETIMEDOUT, on time\nuser timeout: ETIMEDOUT, on time\nconnect: ETIMEDOUT, on time\n"
          "retransmissions: ETIMEDOUT, on time\n",
          .peer = serve_idly, .act = switch_peer_off),
    PROBE(keepalive_keeps_a_live_connection, "read: EAGAIN\n", .peer = serve_idly),
    PROBE(a_rebooted_host_resets_when_it_is_asked,
          "keepalive: ECONNRESET, on time\nwrite: ok\nread: ECONNRESET\nconnect: ECONNREFUSED\n", .peer = serve_idly,
          .act = reboot_peer),
    PROBE(a_fault_resets_a_connection_with_full_buffers, "1\nend: ECONNRESET\nwrite: EPIPE\n",
          .peer = serve_with_full_buffers, .act = reset_connections),
};

PROBES_MAIN(probes)
