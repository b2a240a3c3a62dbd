/*
 * Tests the tunnel with a controller and two agents in one process, each with a switch and one endpoint. The network
 * between the hosts has a switch too, so the tests can make it misbehave. Its fourth endpoint is a stranger.
 */
/* Tier: check real-time no-valgrind */
/* Tier: nightly real-time includes-lower HARROW_TEST_LONG=1 */
#include <errno.h>
#include <pcap/pcap.h>
#include <poll.h>
#include <setjmp.h>
#include <sodium.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/clock.h"
#include "harness/worlds/hosts/local/namespaces.h"
#include "harness/worlds/hosts/remote/link.h"
#include "nemesis/switch/switch.h"
#include "tests/support.h"

#define HOSTS 3
#define STRANGER HOSTS
#define PORT 7400
#define PAYLOAD_MAX 1472 /* fills a frame */
#define WAIT_MS 60000

#define AWAIT(condition)                                                                                               \
    do {                                                                                                               \
        for (int waited_ms = 0; !(condition); waited_ms++, usleep(1000))                                               \
            if (waited_ms == WAIT_MS) fail_msg("never true: %s", #condition);                                          \
    } while (0)

static const char *unavailable;
static struct error e;
static char folder[32];
static struct network outer;
static struct net_switch *outer_switch;
static struct test_host {
    struct network network;
    struct net_switch *s;
    struct tunnel_options options;
    struct tunnel *tunnel;
    int udp; /* at its endpoint */
} host[HOSTS];

static int outer_socket(uint32_t endpoint) {
    assert_int_equal(network_enter(outer.endpoint[endpoint], &e), 0);
    return socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
}

static void make_hosts(void) {
    if (unavailable) skip_because(unavailable);
    assert_non_null(mkdtemp(strcpy(folder, "/tmp/harrow-tunnel-XXXXXX")));
    assert_int_equal(network_make(&outer, &(struct network_options){.endpoints = HOSTS + 1}, &e), 0);
    assert_non_null(outer_switch = network_switch(&outer, &(struct switch_options){.seed = 1}, &e));
    for (uint8_t i = 0; i < HOSTS; i++) {
        struct test_host *h = &host[i];
        struct network_options o = {.endpoints = HOSTS, .remote = 7u & ~(1u << i)};
        assert_int_equal(network_make(&h->network, &o, &e), 0);
        assert_non_null(h->s = network_switch(&h->network, &(struct switch_options){.pcap_folder = folder}, &e));
        h->udp = network_socket(&h->network, i, SOCK_DGRAM, PORT, &e);
        h->options = (struct tunnel_options){.net_switch = h->s,
                                             .self = i,
                                             .hosts = HOSTS,
                                             .socket = outer_socket(i),
                                             .host_of = {0, 1, 2},
                                             .name = {nullptr, "one", "two"}};
        if (i == 0) continue;
        int pair[2];
        assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair), 0);
        host[0].options.link[i] = link_new(pair[0], pair[0], -1);
        h->options.link[0] = link_new(pair[1], pair[1], -1);
    }
    for (int i = 0; i < HOSTS; i++) host[i].tunnel = tunnel_new(&host[i].options);
}

static int free_hosts(void **state) {
    if (unavailable) return 0;
    for (int i = 0; i < HOSTS; i++) tunnel_free(host[i].tunnel);
    for (int i = 0; i < HOSTS; i++) {
        for (int j = 0; j < HOSTS; j++) link_free(host[i].options.link[j]);
        close(host[i].udp);
        switch_free(host[i].s);
        network_free(&host[i].network);
    }
    switch_free(outer_switch);
    network_free(&outer);
    folder_remove(folder);
    return 0;
}

static void connect_hosts(enum tunnel_links links) {
    if (tunnel_connect(host[0].tunnel, links, &e)) fail_msg("%s", e.text);
}

/* Adds a rule for both directions between 1 and 2. */
static uint32_t rule(struct net_switch *s, struct link_condition c, const char *filter) {
    uint32_t id = switch_rule_add(s, (uint32_t[ENDPOINTS_MAX]){0, 4, 2}, &c, filter, &e);
    if (!id) fail_msg("%s", e.text);
    return id;
}

static void send_payload(uint32_t from, uint32_t to, uint8_t mark, size_t size) {
    uint8_t payload[PAYLOAD_MAX];
    for (size_t i = 0; i < size; i++) payload[i] = (uint8_t)(mark + i);
    struct sockaddr_in a = network_address(&host[from].network, to, PORT);
    assert_int_equal(sendto(host[from].udp, payload, size, 0, (struct sockaddr *)&a, sizeof a), size);
}

static bool readable(int fd, int wait_ms) {
    return poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, wait_ms) == 1;
}

static void expect_payload(uint32_t at, uint8_t mark, size_t size) {
    uint8_t payload[PAYLOAD_MAX];
    assert_true(readable(host[at].udp, WAIT_MS));
    assert_int_equal(recv(host[at].udp, payload, sizeof payload, 0), size);
    for (size_t i = 0; i < size; i++) assert_int_equal(payload[i], (uint8_t)(mark + i));
}

static void pass(uint32_t from, uint32_t to, uint8_t mark, size_t size) {
    send_payload(from, to, mark, size);
    expect_payload(to, mark, size);
}

static void pass_between_all(void) {
    for (uint32_t from = 0; from < HOSTS; from++)
        for (uint32_t to = 0; to < HOSTS; to++)
            if (from != to) pass(from, to, (uint8_t)(from * HOSTS + to), PAYLOAD_MAX);
}

static bool report_has(const char *text) {
    json_t *report = tunnel_report(host[0].tunnel);
    char *all = json_dumps(report, JSON_COMPACT);
    bool found = strstr(all, text);
    free(all);
    json_decref(report);
    return found;
}

static struct link_counters counters(struct net_switch *s, uint8_t from, uint8_t to) {
    struct link_counters n;
    switch_counters(s, from, to, &n);
    return n;
}

/* Returns the greatest lateness and the sum of the drops in a host's late windows. */
static struct late_window lateness(uint32_t at) {
    struct late_window all = {}, w;
    while (switch_late(host[at].s, &w, 1)) {
        if (w.latest_ns > all.latest_ns) all.latest_ns = w.latest_ns;
        all.kernel_dropped += w.kernel_dropped;
    }
    return all;
}

static void the_controller_relays_frames_and_no_port_is_opened(void **state) {
    make_hosts();
    connect_hosts(LINKS_CONTROLLER);
    pass_between_all();
    assert_true(report_has("\"used\":\"controller\""));
    assert_true(report_has("\"direct_frames\":0,\"controller_frames\":6,\"dropped_frames\":0,"));
    for (int i = 0; i < HOSTS; i++) {
        struct sockaddr_in a;
        assert_int_equal(getsockname(host[i].options.socket, (struct sockaddr *)&a, &(socklen_t){sizeof a}), 0);
        assert_int_equal(a.sin_port, 0);
    }
    assert_int_equal(counters(host[1].s, 1, 2).delivered, 1); /* only the source counts a frame */
    assert_int_equal(counters(host[2].s, 1, 2).delivered, 0);
}

static void direct_links_carry_frames_of_all_sizes_over_a_small_mtu(void **state) {
    make_hosts();
    rule(outer_switch, (struct link_condition){.cut = true}, "ip[2:2] > 1280 or ip[6:2] & 0x3fff != 0");
    connect_hosts(LINKS_DIRECT);
    pass_between_all();
    for (size_t size = 1130; size < 1160; size++) pass(1, 2, 0, size); /* around the size that needs two parts */
    assert_true(report_has("\"used\":\"direct\",\"summary\":\"direct\",\"direct_frames\":36,\"controller_frames\":0,"));
    for (uint8_t i = 0; i < HOSTS; i++) assert_int_equal(counters(outer_switch, i, STRANGER).offered, 0);
}

static void a_path_that_drops_large_datagrams_is_not_used(void **state) {
    make_hosts();
    rule(outer_switch, (struct link_condition){.cut = true}, "ip[2:2] > 1000");
    if (getenv("HARROW_TEST_LONG")) { /* the whole search takes 10 s */
        assert_int_equal(tunnel_connect(host[0].tunnel, LINKS_DIRECT, &e), -1);
        assert_non_null(strstr(e.text, "one cannot reach two"));
    } else {
        connect_hosts(LINKS_AUTO);
    }
    AWAIT(report_has("\"without_direct_link\":[[\"one\",\"two\"]]"));
    pass_between_all();
    assert_true(report_has("\"mixed: 4 frames direct, 2 through the controller\""));
}

static void a_link_that_breaks_is_late_and_falls_back_to_the_controller(void **state) {
    make_hosts();
    connect_hosts(LINKS_DIRECT);
    pass(1, 2, 1, 100);
    rule(outer_switch, (struct link_condition){.cut = true}, nullptr);
    send_payload(1, 2, 2, 100);
    AWAIT(counters(host[1].s, 1, 2).delivered == 2);
    AWAIT(report_has("\"broken_links\":[[\"one\",\"two\"]]"));
    AWAIT((send_payload(1, 2, 3, 100), readable(host[2].udp, 100)));
    expect_payload(2, 3, 100);
    assert_false(report_has("\"dropped_frames\":0"));
    assert_true(report_has("1 direct link broke"));
    assert_true(lateness(1).latest_ns >= 500 * NS_PER_MS);
    assert_true(lateness(2).kernel_dropped >= 1);
}

static void a_frame_that_the_network_holds_up_is_late(void **state) {
    make_hosts();
    connect_hosts(LINKS_DIRECT);
    for (int i = 0; i < 20; i++) pass(1, 2, 1, 100);
    rule(outer_switch, (struct link_condition){.delay_ns = 300 * NS_PER_MS}, "ip[2:2] > 500 and ip[2:2] < 1000");
    lateness(2);
    pass(1, 2, 2, 600);
    assert_true(lateness(2).latest_ns >= 100 * NS_PER_MS);
}

static void datagrams_that_the_network_repeats_or_alters_are_rejected(void **state) {
    make_hosts();
    connect_hosts(LINKS_DIRECT);
    uint32_t id = rule(outer_switch, (struct link_condition){.duplicate_ppm = PPM}, "ip[2:2] = 715");
    pass(1, 2, 1, 600);
    AWAIT(report_has("\"rejected_datagrams\":1,"));
    assert_int_equal(switch_rule_remove(outer_switch, id).affected, 1);
    rule(outer_switch, (struct link_condition){.corrupt_ppm = PPM}, "ip[2:2] = 715");
    for (int i = 0; i < 20; i++) send_payload(1, 2, 2, 600);
    AWAIT(report_has("\"rejected_datagrams\":21,"));
    pass(1, 2, 3, 100);
    assert_true(report_has("20 frames dropped between hosts"));
}

static void keep_packet(void *buffer, uint8_t to, struct bytes packet) {
    buffer_append(buffer, packet.data, packet.size);
}

/* Sends a packet in the format of direct.c. */
static void send_sealed(int fd, struct sockaddr_in a, const uint8_t *secret, uint8_t from, uint8_t to, uint8_t number,
                        const struct buffer *packet) {
    enum { TAG = 12, KIND = 28, WHOLE = 2 };
    uint8_t g[256] = {from, 0, to, 0, number, [KIND] = WHOLE};
    memcpy(g + KIND + 1, packet->data, packet->size);
    crypto_aead_chacha20poly1305_ietf_encrypt_detached(g + KIND, g + TAG, nullptr, g + KIND, packet->size + 1, nullptr,
                                                       0, nullptr, g, secret);
    assert_true(sendto(fd, g, KIND + 1 + packet->size, 0, (struct sockaddr *)&a, sizeof a) > 0);
}

static void frames_from_a_namespace_without_the_secret_reach_no_node(void **state) {
    make_hosts();
    struct buffer packet = {}; /* from 1 to 2 */
    switch_tunnel(host[1].s, keep_packet, &packet);
    send_payload(1, 2, 1, 100);
    AWAIT(counters(host[1].s, 1, 2).delivered == 1);
    uint8_t secret[DIRECT_SECRET_BYTES], other[DIRECT_SECRET_BYTES], zeros[2000] = {};
    direct_make_secret(secret);
    direct_make_secret(other);
    struct direct *d = direct_new(2, outer_socket(2), host[2].s);
    struct sockaddr_in a = network_address(&outer, 2, ntohs(direct_open(d, secret).port));
    int fd = outer_socket(STRANGER);
    send_sealed(fd, a, other, 1, 2, 1, &packet);
    send_sealed(fd, a, zeros, 1, 2, 1, &packet);
    send_sealed(fd, a, other, 200, 2, 1, &packet);
    send_sealed(fd, a, secret, 2, 1, 1, &packet); /* reflected */
    send_sealed(fd, a, secret, 1, 0, 1, &packet); /* redirected */
    const struct bytes plain[] = {{packet.data, packet.size}, {zeros, 0}, {zeros, 28}, {zeros, sizeof zeros}};
    for (size_t i = 0; i < 4; i++) sendto(fd, plain[i].data, plain[i].size, 0, (struct sockaddr *)&a, sizeof a);
    AWAIT(direct_status(d).rejected == 9);
    assert_false(readable(host[2].udp, 0));
    assert_int_equal(counters(outer_switch, 2, STRANGER).offered, 0); /* it gets no answer */
    send_sealed(fd, a, secret, 1, 2, 1, &packet);                     /* the secret is all that was missing */
    expect_payload(2, 1, 100);
    send_sealed(fd, a, secret, 1, 2, 1, &packet); /* replayed */
    AWAIT(direct_status(d).rejected == 10);
    assert_false(readable(host[2].udp, 0));
    assert_false(switch_receive(host[1].s, bytes_of(packet.data, packet.size)));
    assert_false(switch_receive(host[0].s, bytes_of(packet.data, packet.size)));
    close(fd);
    direct_free(d);
    buffer_free(&packet);
}

static void join(int listener, int ends[2]) {
    struct sockaddr_in a = network_address(&host[2].network, 2, PORT);
    ends[0] = network_socket(&host[1].network, 1, SOCK_STREAM, 0, &e);
    assert_int_equal(connect(ends[0], (struct sockaddr *)&a, sizeof a), 0);
    assert_true((ends[1] = accept(listener, nullptr, nullptr)) >= 0);
}

static void a_reset_across_hosts_spares_new_connections(void **state) {
    make_hosts();
    connect_hosts(LINKS_CONTROLLER);
    int listener = network_socket(&host[2].network, 2, SOCK_STREAM, PORT, &e), old[2], fresh[2];
    char byte;
    assert_int_equal(listen(listener, 2), 0);
    join(listener, old);
    for (int i = 0; i < HOSTS; i++) rule(host[i].s, (struct link_condition){.reset_ns = 1}, nullptr);
    join(listener, fresh);
    assert_int_equal(send(old[0], "x", 1, 0), 1);
    for (int end = 0; end < 2; end++) {
        assert_true(recv(old[end], &byte, 1, 0) == -1 && errno == ECONNRESET);
        assert_int_equal(send(fresh[end], "x", 1, MSG_NOSIGNAL), 1);
        assert_int_equal(recv(fresh[!end], &byte, 1, 0), 1);
    }
    for (int end = 0; end < 2; end++) assert_true(close(old[end]) == 0 && close(fresh[end]) == 0);
    close(listener);
}

static void each_host_captures_its_endpoint_with_the_offset_of_its_clock(void **state) {
    make_hosts();
    connect_hosts(LINKS_CONTROLLER);
    switch_sync_captures(host[1].s, -3600 * (int64_t)NS_PER_S);
    uint64_t before_s = clock_ns(CLOCK_REALTIME) / NS_PER_S;
    pass(0, 1, 1, 100);
    assert_true(report_has("\"controller_frames\":1,")); /* flushes the agents' captures */
    char *path = xformat("%s/n2.pcap", folder), why[PCAP_ERRBUF_SIZE];
    pcap_t *capture = pcap_open_offline(path, why);
    struct pcap_pkthdr header;
    assert_non_null(capture);
    assert_non_null(pcap_next(capture, &header));
    assert_in_range(header.ts.tv_sec + 3600, before_s - 1, clock_ns(CLOCK_REALTIME) / NS_PER_S + 1);
    assert_null(pcap_next(capture, &header));
    pcap_close(capture);
    free(path);
}

int main(void) {
    unavailable = namespaces_unavailable();
    if (!unavailable && namespaces_enter(&e)) {
        fprintf(stderr, "%s\n", e.text);
        return 1;
    }
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(the_controller_relays_frames_and_no_port_is_opened, free_hosts),
        cmocka_unit_test_teardown(direct_links_carry_frames_of_all_sizes_over_a_small_mtu, free_hosts),
        cmocka_unit_test_teardown(a_path_that_drops_large_datagrams_is_not_used, free_hosts),
        cmocka_unit_test_teardown(a_link_that_breaks_is_late_and_falls_back_to_the_controller, free_hosts),
        cmocka_unit_test_teardown(a_frame_that_the_network_holds_up_is_late, free_hosts),
        cmocka_unit_test_teardown(datagrams_that_the_network_repeats_or_alters_are_rejected, free_hosts),
        cmocka_unit_test_teardown(frames_from_a_namespace_without_the_secret_reach_no_node, free_hosts),
        cmocka_unit_test_teardown(a_reset_across_hosts_spares_new_connections, free_hosts),
        cmocka_unit_test_teardown(each_host_captures_its_endpoint_with_the_offset_of_its_clock, free_hosts),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
