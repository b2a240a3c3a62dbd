/* Making, finding and configuring TCP sockets, on the real and on the simulated kernel. */
/* Tier: check no-valgrind */
#include <fcntl.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <sys/stat.h>

#include "tests/harness/kernel/sockets.h"

static void reads_and_accept_time_out(void) {
    int ends[2], listener = listener_at(LOCAL, PORT, 1);
    connect_pair(ends);
    set_timeout(ends[0], SO_RCVTIMEO, 40);
    set_timeout(listener, SO_RCVTIMEO, 40);
    show("recv", recv(ends[0], &(char){}, 1, 0));
    for (int i = 0; i < 3; i++) show("read", read_byte(ends[0]));
    show("accept", accept(listener, nullptr, nullptr));
    client_of(LOCAL, PORT);
    await(listener, POLLIN);
    show("an accepted socket inherits the timeout", read_byte(accept(listener, nullptr, nullptr)));
    puts(timing(240));
}

static void options_have_true_values(void) {
    static const int names[][3] = {{SOL_SOCKET, SO_KEEPALIVE, 5},  {SOL_SOCKET, SO_RCVBUF, 8192},
                                   {IPPROTO_TCP, TCP_NODELAY, 1},  {IPPROTO_TCP, TCP_KEEPIDLE, 9},
                                   {IPPROTO_TCP, TCP_KEEPCNT, -1}, {IPPROTO_IP, IP_TTL, 17},
                                   {IPPROTO_IP, IP_RECVTOS, 1},    {IPPROTO_IP, IP_RECVTTL, 1}};
    int listener = listener_at(LOCAL, PORT, 1);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        show("set", set_option(listener, names[i][0], names[i][1], names[i][2]));
    int client = client_of(LOCAL, PORT), server = accept(listener, nullptr, nullptr);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        printf("%d\n", get_option(server, names[i][0], names[i][1]));
    printf("%d %d %d %d\n", get_option(client, SOL_SOCKET, SO_DOMAIN), get_option(client, SOL_SOCKET, SO_PROTOCOL),
           get_option(client, IPPROTO_TCP, TCP_NODELAY), get_option(client, IPPROTO_TCP, TCP_INFO) & 0xff);
    printf("%d %d\n", get_option(listener, SOL_SOCKET, SO_ACCEPTCONN), get_option(server, SOL_SOCKET, SO_ACCEPTCONN));
    printf("%d\n", get_option(client, SOL_SOCKET, SO_INCOMING_NAPI_ID)); /* every JVM asks for it */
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
    show("accept", accept(fd, nullptr, nullptr));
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
    show("read", read_byte(accept(listener, nullptr, nullptr)));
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
    sigaction(SIGUSR1, &(struct sigaction){.sa_handler = ignore_signal}, nullptr);
    later(interrupt, getpid());
    show("signal", connect_at(fd, LOCAL, PORT));
    accept(listener, nullptr, nullptr);
    show("the attempt goes on", connect_at(fd, LOCAL, PORT));
}

static void listeners_share_a_port(void) {
    struct pollfd listeners[2];
    int accepted[2] = {};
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
        accepted[chosen] += close(accept(listeners[chosen].fd, nullptr, nullptr)) == 0;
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

static void shut_down(long fd) {
    shutdown((int)fd, SHUT_RDWR);
}

static void a_listener_ends_its_waiters_and_its_queue(void) {
    int listener = listener_at(LOCAL, PORT, 1);
    later(shut_down, listener);
    show("accept", accept(listener, nullptr, nullptr));
    listener = listener_at(LOCAL, PORT + 1, 1);
    int client = client_of(LOCAL, PORT + 1);
    await(listener, POLLIN);
    close(listener);
    show("read", read_byte(client));
}

static void accept_keeps_a_connection_for_which_no_descriptor_is_left(void) {
    int listener = listener_at(LOCAL, PORT, 1), client = client_of(LOCAL, PORT);
    setrlimit(RLIMIT_NOFILE, &(struct rlimit){(rlim_t)client + 1, (rlim_t)client + 2});
    show("accept", accept(listener, nullptr, nullptr));
    setrlimit(RLIMIT_NOFILE, &(struct rlimit){(rlim_t)client + 2, (rlim_t)client + 2});
    int server = accept4(listener, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
    printf("%d %d\n", fcntl(server, F_GETFD), (fcntl(server, F_GETFL) & O_NONBLOCK) != 0);
}

static void a_deferred_connection_is_accepted_when_it_has_data(void) {
    int listener = listener_at(LOCAL, PORT, 1);
    set_option(listener, IPPROTO_TCP, TCP_DEFER_ACCEPT, 60);
    int client = client_of(LOCAL, PORT);
    printf("%d\n", ready_soon(listener, POLLIN));
    write_byte(client);
    show("read", read_byte(accept(listener, nullptr, nullptr)));
}

static void a_socket_that_connects_again_stays_in_its_epoll(void) {
    int fd = socket_for(LOCAL, SOCK_STREAM), epoll = epoll_create1(0);
    struct epoll_event event = {EPOLLIN, {.u64 = UINT64_C(1) << 40}};
    epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &event);
    show("connect", connect_at(fd, LOCAL, PORT));
    int listener = listener_at(LOCAL, PORT, 1);
    show("connect", connect_at(fd, LOCAL, PORT));
    write_byte(accept(listener, nullptr, nullptr));
    event = (struct epoll_event){};
    epoll_wait(epoll, &event, 1, -1);
    printf("%u %llx\n", event.events, (unsigned long long)event.data.u64);
}

static void a_connection_holds_its_port(void) {
    int ends[2];
    connect_pair(ends);
    show("bind", bind_at(socket_for(LOCAL, SOCK_STREAM), LOCAL, port_of(ends[0], false)));
}

static void time_wait_holds_a_port_for_a_minute(void) {
    int listener = listener_at(LOCAL, PORT, 1), client = client_of(LOCAL, PORT);
    close(accept(listener, nullptr, nullptr));
    close(listener);
    read_byte(client);
    close(client);
    show("bind", bind_at(socket_for(LOCAL, SOCK_STREAM), LOCAL, PORT));
    show("with SO_REUSEADDR", close(listener_at(LOCAL, PORT, 1)));
    if (!is_simulated()) return;
    sleep_ms(59000);
    if (bind_at(socket_for(LOCAL, SOCK_STREAM), LOCAL, PORT) == 0) puts("it is free too early");
    sleep_ms(2000);
    if (bind_at(socket_for(LOCAL, SOCK_STREAM), LOCAL, PORT)) puts("it is not free in time");
}

static void a_port_in_time_wait_can_connect_again(void) {
    int listener = listener_at(LOCAL, PORT, 1);
    for (int i = 0; i < 2; i++) {
        int client = socket_for(LOCAL, SOCK_STREAM);
        set_option(client, SOL_SOCKET, SO_REUSEADDR, 1);
        bind_at(client, LOCAL, PORT + 1);
        show("connect", connect_at(client, LOCAL, PORT));
        int server = accept(listener, nullptr, nullptr);
        close(client);
        read_byte(server);
        close(server);
        sleep_ms(LATER_MS);
    }
}

static void a_socket_as_the_last_descriptor_is_a_finding(void) {
    int last = dup(STDOUT_FILENO);
    close(last);
    setrlimit(RLIMIT_NOFILE, &(struct rlimit){(rlim_t)last + 1, (rlim_t)last + 1});
    show("socket", socket_for(LOCAL, SOCK_STREAM));
}

static void disconnecting_is_a_finding(void) {
    int ends[2];
    connect_pair(ends);
    show("connect", connect(ends[0], &(struct sockaddr){AF_UNSPEC}, sizeof(struct sockaddr)));
}

static void show_listed(const char *path, int fd) {
    char line[256], local[64], remote[64];
    unsigned state;
    unsigned long inode;
    struct stat status = {};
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
    return access("/bin/ss", X_OK) ? "ss is not installed" : nullptr;
}

static void ss_names_the_process_of_a_listener(void) {
    char command[128];
    listener_at(LOCAL, PORT, 1);
    snprintf(command, sizeof command, "ss -nlpHt '( sport = :%d )' 2>&- | grep -c 'users:.*pid=%d,'", PORT, getpid());
    show("ss", system(command));
}

static const struct probe probes[] = {
    PROBE(reads_and_accept_time_out, nullptr),
    PROBE(options_have_true_values, nullptr),
    PROBE(an_option_that_is_not_simulated_is_refused, "set: ENOPROTOOPT\n", .simulated_only = true,
          .finding = "option 60"),
    PROBE(another_family_is_refused, "packet: EAFNOSUPPORT\nmultipath TCP, without a finding: EPROTONOSUPPORT\n",
          .simulated_only = true, .finding = "family 17"),
    PROBE(a_listener_that_was_just_closed_refuses, "ECONNREFUSED on time\n"),
    PROBE(calls_out_of_order_fail, nullptr),
    PROBE(a_closed_port_is_free_at_once, "listen: ok\nlisten: ok\nconnect: ECONNREFUSED\n"),
    PROBE(a_refusal_is_reported_once, nullptr),
    PROBE(connect_waits_for_a_full_backlog,
          "timeout: EINPROGRESS\ntimeout: EALREADY\non time\nsignal: EINTR\nthe attempt goes on: ok\n"),
    PROBE(listeners_share_a_port, "listen: ok\nlisten: ok\nwithout the option: EADDRINUSE\n64 1\n"),
    PROBE(a_listener_on_any_address_takes_both_families, nullptr),
    PROBE(a_listener_ends_its_waiters_and_its_queue, "accept: EINVAL\nread: ECONNRESET\n"),
    PROBE(accept_keeps_a_connection_for_which_no_descriptor_is_left, "accept: EMFILE\n1 1\n"),
    PROBE(a_deferred_connection_is_accepted_when_it_has_data, "0\nread: ok\n"),
    PROBE(a_socket_that_connects_again_stays_in_its_epoll, "connect: ECONNREFUSED\nconnect: ok\n1 10000000000\n"),
    PROBE(a_connection_holds_its_port, "bind: EADDRINUSE\n"),
    PROBE(time_wait_holds_a_port_for_a_minute, "bind: EADDRINUSE\nwith SO_REUSEADDR: ok\n"),
    PROBE(a_port_in_time_wait_can_connect_again, "connect: ok\nconnect: ok\n"),
    PROBE(a_socket_as_the_last_descriptor_is_a_finding, "socket: EMFILE\n", .simulated_only = true,
          .finding = "last descriptor"),
    PROBE(disconnecting_is_a_finding, "connect: EISCONN\n", .simulated_only = true, .finding = "AF_UNSPEC"),
    PROBE(listeners_are_listed, nullptr),
    PROBE(ss_names_the_process_of_a_listener, "1\nss: ok\n", .unavailable = without_ss),
};

PROBES_MAIN(probes)
