/* harrow bench switch: compares the switch with a kernel bridge. It alternates between two equal networks, and measures
 * round trips of one byte over TCP. For the switch, it also measures the rate of small UDP frames, the CPU time per
 * frame, and how late delayed frames are released.
 *
 * A round trip consists mostly of waking threads, which costs several times more on another processor. So both
 * endpoints are pinned: first to one processor, then to two. The switch's thread is not pinned, as in a run. The
 * figures without a prefix are for one processor, the common case: in runs of three nodes on two processors, 50 to 90 %
 * of all pairs of nodes and clients shared one. On two processors, the switch can be faster than the bridge, because it
 * polls for a while after each frame and need not be woken.
 *
 * The receiver of small frames polls every millisecond, so that the cost of waking it is not charged to the switch. */
#include "harness/cli/bench/bench.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/clock.h"
#include "harness/worlds/hosts/local/namespaces.h"
#include "nemesis/switch/switch.h"

#define ROUNDS 5
#define PINGS_PER_ROUND 2000
#define FLOOD_DURATION_NS (2 * NS_PER_S)
#define BATCH_FRAMES 64
#define FLOOD_PAYLOAD_BYTES 22 /* with its headers, a frame has 64 bytes */
#define FLOOD_BUFFER_BYTES (8 << 20)
#define POLL_INTERVAL_US 1000
#define DELAY_NS (2 * NS_PER_MS)
#define DELAYED_FRAMES 1000
#define PORT 7400

enum placement { ONE_PROCESSOR, TWO_PROCESSORS, PLACEMENTS };

struct test_network { /* a network with one TCP connection across it */
    struct network network;
    int client_fd, server_fd;
    pthread_t echo_thread;
    uint64_t round_trips[PLACEMENTS][ROUNDS * PINGS_PER_ROUND];
    size_t count[PLACEMENTS];
};

struct flood {
    int client_fd, server_fd;
    uint64_t offered, received, forwarded, kernel_dropped;
    double seconds, cpu_us_per_frame;
    atomic_bool stopped;
};

static void *echo_bytes(void *argument) {
    const struct test_network *x = argument;
    char byte;
    while (recv(x->server_fd, &byte, 1, 0) == 1 && send(x->server_fd, &byte, 1, MSG_NOSIGNAL) == 1) {
    }
    return nullptr;
}

static int connect_endpoints(struct test_network *x, struct error *e) {
    const int yes = 1;
    int listener = network_socket(&x->network, 1, SOCK_STREAM, PORT, e);
    x->client_fd = listener < 0 ? -1 : network_socket(&x->network, 0, SOCK_STREAM, 0, e);
    if (x->client_fd < 0) return -1;
    struct sockaddr_in a = network_address(&x->network, 1, PORT);
    if (listen(listener, 1) || connect(x->client_fd, (struct sockaddr *)&a, sizeof a) ||
        (x->server_fd = accept(listener, nullptr, nullptr)) < 0 ||
        pthread_create(&x->echo_thread, nullptr, echo_bytes, x))
        return error_set(e, "cannot connect two namespaces over TCP: %s", strerror(errno));
    close(listener);
    setsockopt(x->client_fd, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes);
    setsockopt(x->server_fd, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes);
    return 0;
}

static int measure_pings(struct test_network *x, enum placement placement, struct error *e) {
    for (size_t i = 0; i < PINGS_PER_ROUND; i++) {
        char byte = 'p';
        uint64_t start_ns = monotonic_ns();
        if (send(x->client_fd, &byte, 1, MSG_NOSIGNAL) != 1 || recv(x->client_fd, &byte, 1, 0) != 1)
            return error_set(e, "a TCP round trip failed: %s", strerror(errno));
        x->round_trips[placement][x->count[placement]++] = monotonic_ns() - start_ns;
    }
    return 0;
}

static void close_network(struct test_network *x) {
    shutdown(x->server_fd, SHUT_RDWR);
    pthread_join(x->echo_thread, nullptr);
    close(x->client_fd);
    close(x->server_fd);
    network_free(&x->network);
}

static double quantile_us(struct test_network *x, enum placement placement, size_t percent) {
    uint64_t *round_trips = x->round_trips[placement];
    qsort(round_trips, x->count[placement], sizeof *round_trips, order_u64);
    return (double)round_trips[x->count[placement] * percent / 100] / 1e3;
}

/* Selects two usable processors. If only one is usable, stores it in both pins and returns false. */
static bool choose_two_processors(const cpu_set_t *usable, cpu_set_t pins[2]) {
    size_t found = 0;
    for (size_t i = 0; i < CPU_SETSIZE && found < 2; i++) {
        if (!CPU_ISSET(i, usable)) continue;
        for (size_t k = found++; k < 2; k++) {
            CPU_ZERO(&pins[k]);
            CPU_SET(i, &pins[k]);
        }
    }
    return found == 2;
}

/* Measures round trips on both networks for each placement, then restores the affinity of the calling thread. */
static int measure_round_trips(struct test_network *bridge, struct test_network *switched, bool *two, struct error *e) {
    cpu_set_t usable, pins[2];
    sched_getaffinity(0, sizeof usable, &usable);
    *two = choose_two_processors(&usable, pins);
    enum placement last = *two ? TWO_PROCESSORS : ONE_PROCESSOR;
    int failed = 0;
    for (int round = 0; round < ROUNDS && !failed; round++) {
        for (enum placement p = ONE_PROCESSOR; p <= last && !failed; p++) {
            const cpu_set_t *server_fd = &pins[p == TWO_PROCESSORS];
            if (sched_setaffinity(0, sizeof *pins, &pins[0]) ||
                pthread_setaffinity_np(bridge->echo_thread, sizeof *server_fd, server_fd) ||
                pthread_setaffinity_np(switched->echo_thread, sizeof *server_fd, server_fd))
                failed = error_set(e, "cannot pin a thread to a CPU");
            if (!failed) failed = measure_pings(bridge, p, e) || measure_pings(switched, p, e) ? -1 : 0;
        }
    }
    sched_setaffinity(0, sizeof usable, &usable);
    return failed;
}

static void *flood_receive(void *argument) {
    struct flood *f = argument;
    char data[BATCH_FRAMES][FLOOD_PAYLOAD_BYTES];
    struct iovec parts[BATCH_FRAMES];
    struct mmsghdr messages[BATCH_FRAMES] = {};
    for (size_t i = 0; i < BATCH_FRAMES; i++) {
        parts[i] = (struct iovec){data[i], sizeof data[i]};
        messages[i].msg_hdr = (struct msghdr){.msg_iov = &parts[i], .msg_iovlen = 1};
    }
    for (;;) {
        bool stopped = atomic_load(&f->stopped);
        int got = recvmmsg(f->server_fd, messages, BATCH_FRAMES, MSG_DONTWAIT, nullptr);
        if (got > 0)
            f->received += (uint64_t)got;
        else if (stopped)
            return nullptr;
        else
            usleep(POLL_INTERVAL_US);
    }
}

static void flood_send(struct flood *f, uint64_t for_ns) {
    static char data[FLOOD_PAYLOAD_BYTES];
    struct iovec part = {data, sizeof data};
    struct mmsghdr messages[BATCH_FRAMES] = {};
    for (size_t i = 0; i < BATCH_FRAMES; i++) messages[i].msg_hdr = (struct msghdr){.msg_iov = &part, .msg_iovlen = 1};
    for (uint64_t start_ns = monotonic_ns(); monotonic_ns() - start_ns < for_ns;) {
        int sent = sendmmsg(f->client_fd, messages, BATCH_FRAMES, 0);
        if (sent > 0) f->offered += (uint64_t)sent;
    }
}

/* Sends small frames at full speed. The time includes forwarding the frames that are still queued at the end. */
static int measure_flood(const struct test_network *x, struct net_switch *s, struct flood *f, struct error *e) {
    f->client_fd = network_socket(&x->network, 0, SOCK_DGRAM, 0, e);
    f->server_fd = f->client_fd < 0 ? -1 : network_socket(&x->network, 1, SOCK_DGRAM, PORT + 1, e);
    if (f->server_fd < 0) return -1;
    struct sockaddr_in a = network_address(&x->network, 1, PORT + 1);
    const int bytes = FLOOD_BUFFER_BYTES;
    setsockopt(f->server_fd, SOL_SOCKET, SO_RCVBUFFORCE, &bytes, sizeof bytes);
    struct switch_lateness before, after;
    struct link_counters link;
    pthread_t receiver;
    if (connect(f->client_fd, (struct sockaddr *)&a, sizeof a) || pthread_create(&receiver, nullptr, flood_receive, f))
        return error_set(e, "cannot send a flood of frames: %s", strerror(errno));
    switch_lateness(s, &before);
    uint64_t start_ns = monotonic_ns();
    flood_send(f, FLOOD_DURATION_NS);
    switch_counters(s, 0, 1, &link); /* waits until the switch has forwarded all frames */
    f->seconds = (double)(monotonic_ns() - start_ns) / 1e9;
    switch_lateness(s, &after);
    atomic_store(&f->stopped, true);
    pthread_join(receiver, nullptr);
    f->forwarded = after.frames - before.frames;
    f->kernel_dropped = after.kernel_dropped - before.kernel_dropped;
    f->cpu_us_per_frame = f->forwarded ? (double)(after.cpu_ns - before.cpu_ns) / 1e3 / (double)f->forwarded : 0;
    close(f->client_fd);
    close(f->server_fd);
    return 0;
}

static int measure_delay(const struct test_network *x, struct net_switch *s, struct switch_lateness *late,
                         struct error *e) {
    uint32_t links[ENDPOINTS_MAX] = {2};
    int fd = network_socket(&x->network, 0, SOCK_DGRAM, 0, e);
    uint32_t rule = fd < 0 ? 0 : switch_rule_add(s, links, &(struct link_condition){.delay_ns = DELAY_NS}, nullptr, e);
    if (!rule) return -1;
    struct sockaddr_in a = network_address(&x->network, 1, PORT + 1);
    for (int i = 0; i < DELAYED_FRAMES; i++) {
        (void)!sendto(fd, "x", 1, 0, (struct sockaddr *)&a, sizeof a);
        usleep(500);
    }
    usleep(2 * DELAY_NS / NS_PER_US);
    switch_rule_remove(s, rule);
    switch_lateness(s, late);
    close(fd);
    return 0;
}

static void set_figure(json_t *figures, const char *prefix, const char *name, double value) {
    char *key = xformat("%s%s", prefix, name);
    json_object_set_new(figures, key, json_real(value));
    free(key);
}

static void add_rtt_figures(json_t *figures, struct test_network *bridge, struct test_network *switched,
                            enum placement p, const char *prefix) {
    double bridge_p50 = quantile_us(bridge, p, 50), switch_p50 = quantile_us(switched, p, 50);
    set_figure(figures, prefix, "bridge_rtt_p50_us", bridge_p50);
    set_figure(figures, prefix, "bridge_rtt_p99_us", quantile_us(bridge, p, 99));
    set_figure(figures, prefix, "switch_rtt_p50_us", switch_p50);
    set_figure(figures, prefix, "switch_rtt_p99_us", quantile_us(switched, p, 99));
    set_figure(figures, prefix, "added_rtt_p50_us", switch_p50 - bridge_p50);
}

static int measure_networks(struct test_network *bridge, struct test_network *switched, struct net_switch *s,
                            json_t *figures, struct error *e) {
    struct flood f = {};
    struct switch_lateness late;
    bool two;
    if (measure_round_trips(bridge, switched, &two, e) || measure_flood(switched, s, &f, e) ||
        measure_delay(switched, s, &late, e))
        return -1;
    json_object_set_new(figures, "placement", json_string("ends pinned to one CPU, switch free"));
    add_rtt_figures(figures, bridge, switched, ONE_PROCESSOR, "");
    if (two) add_rtt_figures(figures, bridge, switched, TWO_PROCESSORS, "two_processors_");
    set_figure(figures, "", "frames_per_s", (double)f.received / f.seconds);
    set_figure(figures, "", "frames_offered_per_s", (double)f.offered / f.seconds);
    set_figure(figures, "", "frames_forwarded_per_s", (double)f.forwarded / f.seconds);
    set_figure(figures, "", "frames_dropped_per_s", (double)f.kernel_dropped / f.seconds);
    set_figure(figures, "", "cpu_us_per_frame", f.cpu_us_per_frame);
    set_figure(figures, "", "delay_late_p50_us", (double)late.p50_ns / 1e3);
    set_figure(figures, "", "delay_late_p99_us", (double)late.p99_ns / 1e3);
    json_object_set_new(figures, "realtime", json_boolean(late.realtime));
    return 0;
}

/* Creates and measures both networks. After an error, cleanup is left to the exit of the process. */
static int run_benchmark(json_t *figures, struct error *e) {
    static struct test_network bridge, switched;
    const struct network_options with_bridge = {.endpoints = 2, .bridge = true}, without = {.endpoints = 2};
    if (network_make(&bridge.network, &with_bridge, e) || network_make(&switched.network, &without, e)) return -1;
    struct net_switch *s = network_switch(&switched.network, &(struct switch_options){.seed = 1}, e);
    if (!s || connect_endpoints(&bridge, e) || connect_endpoints(&switched, e)) return -1;
    int failed = measure_networks(&bridge, &switched, s, figures, e);
    close_network(&bridge);
    close_network(&switched);
    switch_free(s);
    return failed;
}

int bench_switch(struct cli *c) {
    struct error e = {};
    json_t *figures = json_object();
    if (namespaces_enter(&e) || run_benchmark(figures, &e)) {
        json_decref(figures);
        return cli_fail(EXIT_INTERNAL, c, &e);
    }
    const char *key;
    json_t *value;
    FILE *out = cli_out(c);
    fprintf(out, "Two endpoints, connected by a kernel bridge or by harrow's switch.\n"
                 "round trips: one byte over TCP; both endpoints run on one CPU (two_processors: on one each)\n"
                 "flood: UDP frames of 64 bytes, sent as fast as possible to a receiver that polls every millisecond\n"
                 "delay: frames that the switch delays by 2 ms\n");
    json_object_foreach(figures, key, value) {
        if (json_is_real(value))
            fprintf(out, "%-32s %.1f\n", key, json_real_value(value));
        else
            fprintf(out, "%-32s %s\n", key,
                    json_is_string(value) ? json_string_value(value)
                    : json_is_true(value) ? "yes"
                                          : "no");
    }
    bench_print_figures(c, "switch", figures);
    return EXIT_VALID;
}
