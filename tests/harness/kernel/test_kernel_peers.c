/* TCP connections to a second host of the simulated kernel, which may lose its power. */
/* Tier: check no-valgrind */
#include <linux/sockios.h>
#include <sys/ioctl.h>

#include "tests/harness/kernel/sockets.h"

#define FIRST_TIMEOUT_MS 404 /* after a probe for the lost tail; the time until TCP gives up counts from then */

static char big[BIG_BYTES];

static void drain(int fd) {
    ssize_t size;
    while ((size = read(fd, big, sizeof big)) > 0) continue;
    show("end", size);
}

static void serve_idly(void) {
    listener_at(PEER, PORT, 8);
    pause();
}

static void serve_with_full_buffers(void) {
    send(accept(listener_at(PEER, PORT, 8), nullptr, nullptr), big, sizeof big, MSG_NOSIGNAL);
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
    kernel_reset_connections(k, 0, 1, nullptr);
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
    show_timed("user timeout", read_byte(impatient), FIRST_TIMEOUT_MS + 2500);
    show_timed("connect", client_of(PEER, PORT), 127000);
    write_byte(patient);
    show_timed("retransmissions", read_byte(patient), FIRST_TIMEOUT_MS + 924600);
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

static void show_unacknowledged(int fd) {
    int queued = -1;
    struct tcp_info info = {};
    write_byte(fd);
    sleep_ms(10);
    ioctl(fd, SIOCOUTQ, &queued);
    getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){sizeof info});
    printf("%d %u %u\n", queued, info.tcpi_unacked, info.tcpi_snd_mss);
}

static void close_lingering(int fd, uint32_t expected_ms) {
    setsockopt(fd, SOL_SOCKET, SO_LINGER, &(struct linger){1, 2}, sizeof(struct linger));
    start_timing();
    show_timed("close", close(fd), expected_ms);
}

static void a_program_sees_what_is_not_acknowledged(void) {
    int early = peer_client(), late = peer_client();
    show_unacknowledged(early);
    close_lingering(early, 2);
    sleep_ms(LATER_MS);
    show_unacknowledged(late);
    close_lingering(late, 2000);
}

static const struct probe probes[] = {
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
    PROBE(a_program_sees_what_is_not_acknowledged, "0 0 1448\nclose: ok, on time\n1 1 1448\nclose: ok, on time\n",
          .peer = serve_idly, .act = switch_peer_off),
};

PROBES_MAIN(probes)
