/*
 * Tests the switch from outside, with sockets in the endpoints' namespaces, their kernel counters, and the files that
 * the switch writes. Each test builds a network of three endpoints.
 */
/* Tier: check real-time no-valgrind */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/clock.h"
#include "harness/worlds/hosts/local/namespaces.h"
#include "nemesis/switch/internal.h"
#include "tests/support.h"
#include <jansson.h>

#define ENDPOINTS 3
#define PORT 7400
#define PAYLOAD_MAX 1400
#define CHUNK 100 /* frames sent before we wait for their arrival, so that no queue overflows */
#define WAIT_MS 60000

static const char *unavailable;

struct stage {
    struct network network;
    struct net_switch *s;
    int udp[ENDPOINTS]; /* bound to PORT */
    struct error e;
};

struct message {
    uint32_t number;
    uint8_t filling[60];
};

static struct sockaddr_in address_of(const struct stage *t, uint32_t endpoint, uint16_t port) {
    struct sockaddr_in a = {.sin_family = AF_INET, .sin_port = htons(port)};
    assert_int_equal(inet_pton(AF_INET, t->network.address[endpoint], &a.sin_addr), 1);
    return a;
}

static int socket_at(struct stage *t, uint32_t endpoint, int type, uint16_t port) {
    assert_int_equal(network_enter(t->network.endpoint[endpoint], &t->e), 0);
    int fd = socket(AF_INET, type | SOCK_CLOEXEC, 0), bytes = 8 << 20;
    assert_true(fd >= 0);
    setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &bytes, sizeof bytes);
    struct sockaddr_in a = address_of(t, endpoint, port);
    assert_int_equal(bind(fd, (struct sockaddr *)&a, sizeof a), 0);
    assert_int_equal(network_enter(t->network.fabric, &t->e), 0);
    return fd;
}

static void stage_open(struct stage *t, const struct switch_options *more) {
    if (unavailable) skip_because(unavailable);
    *t = (struct stage){};
    const struct network_options no = {.endpoints = ENDPOINTS, .has_multicast = true};
    if (network_make(&t->network, &no, &t->e)) fail_msg("%s", t->e.text);
    assert_int_equal(network_enter(t->network.fabric, &t->e), 0);
    struct switch_options o = *more;
    o.endpoints = ENDPOINTS;
    o.seed = 1;
    for (uint32_t i = 0; i < ENDPOINTS; i++) {
        memcpy(o.ports[i].interface, t->network.interface[i], sizeof o.ports[i].interface);
        memcpy(o.ports[i].mac, t->network.mac[i], 6);
    }
    t->s = switch_new(&o, &t->e);
    if (!t->s) fail_msg("%s", t->e.text);
    for (uint32_t i = 0; i < ENDPOINTS; i++) t->udp[i] = socket_at(t, i, SOCK_DGRAM, PORT);
}

static void stage_close(struct stage *t) {
    for (uint32_t i = 0; i < ENDPOINTS; i++) close(t->udp[i]);
    switch_free(t->s);
    network_free(&t->network);
}

static uint32_t rule(struct stage *t, uint32_t from, uint32_t to, struct link_condition c, const char *filter) {
    uint32_t links[ENDPOINTS_MAX] = {};
    links[from] = UINT32_C(1) << to;
    uint32_t id = switch_rule_add(t->s, links, &c, filter, &t->e);
    if (!id) fail_msg("%s", t->e.text);
    return id;
}

static void send_to(struct stage *t, uint32_t from, uint32_t to, uint16_t port, uint32_t number) {
    struct message m = {.number = number};
    struct sockaddr_in a = address_of(t, to, port);
    assert_int_equal(sendto(t->udp[from], &m, sizeof m, 0, (struct sockaddr *)&a, sizeof a), sizeof m);
}

/* Receives one message; false when none comes in time. */
static bool receive(int fd, struct message *m, int wait_ms) {
    struct pollfd p = {.fd = fd, .events = POLLIN};
    if (poll(&p, 1, wait_ms) <= 0) return false;
    assert_int_equal(recv(fd, m, sizeof *m, 0), sizeof *m);
    return true;
}

static struct link_counters counters(struct stage *t, uint8_t from, uint8_t to) {
    struct link_counters n;
    switch_counters(t->s, from, to, &n);
    return n;
}

/* Waits until the switch has handled this many frames of the link. */
static void await_offered(struct stage *t, uint8_t from, uint8_t to, uint64_t frames) {
    for (int i = 0; i < WAIT_MS && counters(t, from, to).offered < frames; i++) usleep(1000);
    assert_int_equal(counters(t, from, to).offered, frames);
}

static uint64_t in_flight(const struct link_counters *n) {
    return n->offered + n->duplicated - n->delivered - n->cut - n->lost - n->rate_dropped;
}

/* Waits until no frame is in flight. Returns how many the receiver's kernel got and will not drop. */
static uint64_t await_arrival(struct stage *t, uint8_t from, uint8_t to, uint64_t frames) {
    await_offered(t, from, to, frames);
    struct link_counters n = counters(t, from, to);
    for (int i = 0; i < WAIT_MS && in_flight(&n); i++) {
        usleep(1000);
        n = counters(t, from, to);
    }
    assert_int_equal(in_flight(&n), 0);
    return n.delivered - n.damaged;
}

static uint32_t drain(int fd) {
    struct message m;
    uint32_t count = 0;
    while (receive(fd, &m, 0)) count++;
    return count;
}

/* Frames that the endpoint's own kernel sent (or received) on its interface. */
static uint64_t kernel_frames(struct stage *t, uint32_t endpoint, bool sent) {
    assert_int_equal(network_enter(t->network.endpoint[endpoint], &t->e), 0);
    FILE *f = fopen("/proc/thread-self/net/dev", "re");
    assert_non_null(f);
    char line[512];
    uint64_t count = 0;
    while (fgets(line, sizeof line, f)) {
        unsigned long long rx, tx;
        char name[64];
        if (sscanf(line, " %63[^:]: %*u %llu %*u %*u %*u %*u %*u %*u %*u %llu", name, &rx, &tx) != 3) continue;
        if (strcmp(name, "lo") != 0) count += sent ? tx : rx;
    }
    fclose(f);
    assert_int_equal(network_enter(t->network.fabric, &t->e), 0);
    return count;
}

/* UDP datagrams that the endpoint's kernel dropped for a wrong checksum. */
static uint64_t checksum_errors(struct stage *t, uint32_t endpoint) {
    assert_int_equal(network_enter(t->network.endpoint[endpoint], &t->e), 0);
    FILE *f = fopen("/proc/thread-self/net/snmp", "re");
    assert_non_null(f);
    char line[1024];
    unsigned long long errors = UINT64_MAX;
    while (fgets(line, sizeof line, f)) sscanf(line, "Udp: %*u %*u %*u %*u %*u %*u %llu", &errors);
    fclose(f);
    assert_int_equal(network_enter(t->network.fabric, &t->e), 0);
    return errors;
}

static void nothing_crosses_a_cut_and_all_crosses_again_after_it(void **state) {
    struct stage t;
    struct message m;
    stage_open(&t, &(struct switch_options){});
    for (uint32_t i = 0; i < CHUNK; i++) send_to(&t, 0, 1, PORT, i);
    for (uint32_t i = 0; i < CHUNK; i++) {
        assert_true(receive(t.udp[1], &m, WAIT_MS));
        assert_int_equal(m.number, i);
    }
    uint32_t there = rule(&t, 0, 1, (struct link_condition){.cut = true}, nullptr);
    uint32_t back = rule(&t, 1, 0, (struct link_condition){.cut = true}, nullptr);
    uint64_t sent = kernel_frames(&t, 0, true), got = kernel_frames(&t, 1, false),
             back_got = kernel_frames(&t, 0, false);
    for (uint32_t i = 0; i < 5 * CHUNK; i++) send_to(&t, 0, 1, PORT, 1000 + i);
    for (uint32_t i = 0; i < CHUNK; i++) send_to(&t, 1, 0, PORT, i);
    await_offered(&t, 0, 1, 6 * CHUNK);
    await_offered(&t, 1, 0, CHUNK);
    assert_int_equal(kernel_frames(&t, 0, true), sent + 5 * CHUNK);
    assert_int_equal(kernel_frames(&t, 1, false), got);
    assert_int_equal(kernel_frames(&t, 0, false), back_got);
    struct fault_evidence evidence = switch_rule_remove(t.s, there);
    assert_int_equal(evidence.offered, 5 * CHUNK);
    assert_int_equal(evidence.affected, 5 * CHUNK);
    send_to(&t, 0, 1, PORT, 7);
    assert_true(receive(t.udp[1], &m, WAIT_MS));
    assert_int_equal(m.number, 7);
    assert_int_equal(counters(&t, 0, 1).cut, 5 * CHUNK);
    /* only one direction is healed */
    send_to(&t, 1, 0, PORT, 8);
    await_offered(&t, 1, 0, CHUNK + 1);
    assert_int_equal(kernel_frames(&t, 0, false), back_got);
    assert_int_equal(switch_rule_remove(t.s, back).affected, CHUNK + 1);
    stage_close(&t);
}

static void a_hold_drops_frames_and_a_late_frame_is_overtaken(void **state) {
    struct stage t;
    struct message m;
    const struct link_condition conditions[] = {{.hold = true}, {.late_ppm = PPM, .late_ns = 3600 * NS_PER_S}};
    stage_open(&t, &(struct switch_options){});
    for (uint32_t i = 0; i < 2; i++) {
        uint32_t id = rule(&t, 0, 1, conditions[i], nullptr);
        send_to(&t, 0, 1, PORT, i);
        await_offered(&t, 0, 1, i + 1);
        assert_int_equal(switch_rule_remove(t.s, id).affected, 1);
    }
    send_to(&t, 0, 1, PORT, 99);
    assert_true(receive(t.udp[1], &m, WAIT_MS));
    assert_int_equal(m.number, 99);
    assert_int_equal(counters(&t, 0, 1).lost, 1);
    stage_close(&t);
}

static void a_cut_drops_what_is_in_flight(void **state) {
    struct stage t;
    struct message m;
    stage_open(&t, &(struct switch_options){});
    switch_link(t.s, 0, 1, 2 * NS_PER_S, 0, 0);
    for (uint32_t i = 0; i < 10; i++) send_to(&t, 0, 1, PORT, i);
    await_offered(&t, 0, 1, 10);
    uint32_t cut = rule(&t, 0, 1, (struct link_condition){.cut = true}, nullptr);
    for (int i = 0; i < WAIT_MS && counters(&t, 0, 1).cut < 10; i++) usleep(1000);
    struct fault_evidence evidence = switch_rule_remove(t.s, cut);
    assert_int_equal(evidence.affected, 10);
    send_to(&t, 0, 1, PORT, 99);
    assert_true(receive(t.udp[1], &m, WAIT_MS));
    assert_int_equal(m.number, 99);
    assert_int_equal(counters(&t, 0, 1).cut, 10);
    stage_close(&t);
}

/* No socket names an interface. Endpoint 2 is the clients'. */
static void multicast_and_broadcast_reach_the_nodes_over_their_links(void **state) {
    static const char *const groups[] = {"239.1.2.3", "255.255.255.255", "10.77.0.255"};
    struct stage t;
    struct message m;
    stage_open(&t, &(struct switch_options){.nodes = 2});
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(PORT + 1)};
    assert_int_equal(network_enter(t.network.endpoint[1], &t.e), 0);
    int listener = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(listener, (struct sockaddr *)&to, sizeof to), 0);
    assert_int_equal(network_enter(t.network.fabric, &t.e), 0);
    struct ip_mreq join = {.imr_multiaddr.s_addr = inet_addr(groups[0])};
    assert_int_equal(setsockopt(listener, IPPROTO_IP, IP_ADD_MEMBERSHIP, &join, sizeof join), 0);
    assert_int_equal(setsockopt(t.udp[0], SOL_SOCKET, SO_BROADCAST, &(int){1}, sizeof(int)), 0);

    for (uint32_t i = 0; i < sizeof groups / sizeof *groups; i++) {
        to.sin_addr.s_addr = inet_addr(groups[i]);
        uint32_t cut = rule(&t, 0, 1, (struct link_condition){.cut = true}, nullptr);
        m = (struct message){.number = 99};
        assert_int_equal(sendto(t.udp[0], &m, sizeof m, 0, (struct sockaddr *)&to, sizeof to), sizeof m);
        await_offered(&t, 0, 1, 2 * i + 1);
        assert_int_equal(switch_rule_remove(t.s, cut).affected, 1);

        m.number = i;
        assert_int_equal(sendto(t.udp[0], &m, sizeof m, 0, (struct sockaddr *)&to, sizeof to), sizeof m);
        assert_true(receive(listener, &m, WAIT_MS));
        assert_int_equal(m.number, i);
    }
    assert_int_equal(counters(&t, 0, 2).offered, 0);
    assert_int_equal(counters(&t, 1, 0).offered, 0); /* the report of IGMP */
    close(listener);
    stage_close(&t);
}

/* Sends without pauses, so that the switch gets many frames at once: for one port, and alternately for two. */
static void bursts_keep_their_order_and_their_count(void **state) {
    struct stage t;
    struct message m;
    uint32_t sent[ENDPOINTS] = {}, got[ENDPOINTS] = {};
    stage_open(&t, &(struct switch_options){});
    uint64_t before[] = {0, kernel_frames(&t, 1, false), kernel_frames(&t, 2, false)};
    for (uint32_t burst = 0; burst < 20; burst++) {
        for (uint32_t i = 0; i < CHUNK; i++) {
            uint32_t to = i < CHUNK / 2 ? 1 : 1 + i % 2;
            send_to(&t, 0, to, PORT, sent[to]++);
        }
        for (uint32_t to = 1; to < ENDPOINTS; to++) {
            for (; got[to] < sent[to]; got[to]++) {
                assert_true(receive(t.udp[to], &m, WAIT_MS));
                assert_int_equal(m.number, got[to]);
            }
        }
    }
    for (uint8_t to = 1; to < ENDPOINTS; to++) {
        assert_false(receive(t.udp[to], &m, 0));
        assert_int_equal(counters(&t, 0, to).delivered, sent[to]);
        assert_int_equal(kernel_frames(&t, to, false) - before[to], sent[to]);
    }
    stage_close(&t);
}

/* Sends frames in chunks and returns how many arrived. *changed counts those whose padding is not zero, and *inversions
 * those with a lower number than an earlier frame. */
static uint32_t send_frames(struct stage *t, uint32_t frames, uint32_t *changed, uint32_t *inversions) {
    uint32_t got = 0, highest = 0;
    uint64_t before = counters(t, 0, 1).offered, arrived_before = await_arrival(t, 0, 1, before);
    for (uint32_t i = 0; i < frames; i++) {
        send_to(t, 0, 1, PORT, i);
        if (i % CHUNK != CHUNK - 1 && i + 1 < frames) continue;
        uint64_t arrived = await_arrival(t, 0, 1, before + i + 1) - arrived_before;
        struct message m;
        while (receive(t->udp[1], &m, got < arrived ? WAIT_MS : 0)) {
            static const struct message zero;
            bool odd = memcmp(m.filling, zero.filling, sizeof m.filling) != 0 || m.number >= frames;
            if (changed) *changed += odd;
            if (inversions && !odd) *inversions += m.number < highest;
            if (!odd && m.number > highest) highest = m.number;
            got++;
        }
    }
    return got;
}

/* Allows six standard deviations around n * p. */
static void assert_binomial(uint64_t seen, uint64_t n, double p) {
    double middle = (double)n * p, variance = middle * (1 - p), off = (double)seen - middle;
    if (off * off > 36 * variance) fail_msg("%ju of %ju are not a share of %g", seen, n, p);
}

static void losses_match_the_requested_rate_and_the_counters(void **state) {
    struct stage t;
    stage_open(&t, &(struct switch_options){});
    uint32_t a = rule(&t, 0, 1, (struct link_condition){.loss_ppm = 200000}, nullptr);
    uint32_t b = rule(&t, 0, 1, (struct link_condition){.loss_ppm = 100000}, nullptr);
    uint32_t got = send_frames(&t, 10000, nullptr, nullptr);
    assert_binomial(got, 10000, 0.8 * 0.9);
    struct fault_evidence evidence = switch_rule_remove(t.s, a);
    assert_int_equal(evidence.offered, 10000);
    assert_int_equal(evidence.affected, 10000 - got);
    switch_rule_remove(t.s, b);
    assert_int_equal(send_frames(&t, 1000, nullptr, nullptr), 1000);
    stage_close(&t);
}

static void doubled_frames_arrive_twice(void **state) {
    struct stage t;
    stage_open(&t, &(struct switch_options){});
    uint32_t id = rule(&t, 0, 1, (struct link_condition){.duplicate_ppm = 300000}, nullptr);
    uint32_t got = send_frames(&t, 5000, nullptr, nullptr);
    assert_binomial(got - 5000, 5000, 0.3);
    assert_int_equal(switch_rule_remove(t.s, id).affected, got - 5000);
    stage_close(&t);
}

static void a_corrupted_frame_reaches_the_application(void **state) {
    struct stage t;
    uint32_t changed = 0;
    stage_open(&t, &(struct switch_options){});
    uint64_t errors = checksum_errors(&t, 1);
    uint32_t id = rule(&t, 0, 1, (struct link_condition){.corrupt_ppm = 300000}, nullptr);
    assert_int_equal(send_frames(&t, 3000, &changed, nullptr), 3000);
    struct fault_evidence evidence = switch_rule_remove(t.s, id);
    assert_binomial(evidence.affected, 3000, 0.3);
    /* we miss flips that leave the frame's number in range: 12 of 512 bits */
    assert_true(changed <= evidence.affected && changed >= evidence.affected * 9 / 10);
    assert_int_equal(checksum_errors(&t, 1), errors);
    stage_close(&t);
}

static void a_damaged_frame_is_dropped_by_the_kernel_that_receives_it(void **state) {
    struct stage t;
    uint32_t changed = 0;
    stage_open(&t, &(struct switch_options){});
    uint64_t errors = checksum_errors(&t, 1);
    uint32_t id = rule(&t, 0, 1, (struct link_condition){.damage_ppm = 300000}, nullptr);
    uint32_t got = send_frames(&t, 3000, &changed, nullptr);
    struct fault_evidence evidence = switch_rule_remove(t.s, id);
    assert_binomial(evidence.affected, 3000, 0.3);
    assert_int_equal(got, 3000 - evidence.affected);
    assert_int_equal(changed, 0);
    assert_int_equal(checksum_errors(&t, 1), errors + evidence.affected);
    stage_close(&t);
}

static uint32_t sum_of(const uint8_t *at, size_t size) {
    uint32_t sum = 0;
    for (size_t i = 0; i < size; i++) sum += i % 2 ? at[i] : (uint32_t)at[i] << 8;
    return sum;
}

/* 0 when the segment's checksum is right; the frame has an IPv4 header without options. */
static uint32_t segment_sum(const uint8_t *frame, size_t size) {
    uint32_t sum = sum_of(frame + 26, 8) + frame[23] + (uint32_t)(size - 34) + sum_of(frame + 34, size - 34);
    while (sum >> 16) sum = (sum & 0xffff) + (sum >> 16);
    return sum ^ 0xffff;
}

static size_t make_segment(uint8_t *frame, uint8_t protocol, size_t payload, struct prng *p) {
    size_t header = protocol == IPPROTO_TCP ? 20 : 8, size = 34 + header + payload;
    for (size_t i = 0; i < size; i++) frame[i] = (uint8_t)prng_next(p);
    memcpy(frame + 12, (const uint8_t[]){8, 0, 0x45, 0}, 4);
    frame[16] = (uint8_t)((size - 14) >> 8);
    frame[17] = (uint8_t)(size - 14);
    memset(frame + 20, 0, 2);
    frame[23] = protocol;
    if (protocol == IPPROTO_TCP) frame[46] = 0x50;
    uint8_t *checksum = frame + (protocol == IPPROTO_TCP ? 50 : 40);
    memset(checksum, 0, 2);
    uint32_t sum = segment_sum(frame, size);
    checksum[0] = (uint8_t)(sum >> 8);
    checksum[1] = (uint8_t)sum;
    return size;
}

static void checksums_are_repaired_or_broken_as_asked(void **state) {
    uint8_t frame[FRAME_BYTES_MAX], before[FRAME_BYTES_MAX];
    struct prng p;
    prng_seed(&p, 1, 0);
    for (uint32_t i = 0; i < 4000; i++) {
        uint8_t protocol = i % 2 ? IPPROTO_TCP : IPPROTO_UDP;
        size_t payload = prng_below(&p, 40), size = make_segment(frame, protocol, payload, &p);
        assert_int_equal(segment_sum(frame, size), 0);
        memcpy(before, frame, size);
        assert_int_equal(flip_bit_fix_checksum(frame, size, &p), payload > 0);
        assert_int_equal(segment_sum(frame, size), 0);
        assert_memory_equal(frame, before, payload ? 40 : size);
        if (payload) assert_memory_not_equal(frame + size - payload, before + size - payload, payload);
        memcpy(frame, before, size);
        if (flip_bit_break_checksum(frame, size, &p)) assert_int_not_equal(segment_sum(frame, size), 0);
        for (size_t cut = 0; cut < size; cut++) flip_bit_fix_checksum(before, cut, &p); /* reads nothing beyond */
    }
}

/* Connects a client at endpoint 0 to a server at endpoint 1. Both sockets time out after WAIT_MS. */
static void join(struct stage *t, int listener, int ends[2]) {
    const struct timeval wait = {.tv_sec = WAIT_MS / 1000};
    struct sockaddr_in a = address_of(t, 1, PORT);
    ends[0] = socket_at(t, 0, SOCK_STREAM, 0);
    assert_int_equal(connect(ends[0], (struct sockaddr *)&a, sizeof a), 0);
    ends[1] = accept(listener, nullptr, nullptr);
    assert_true(ends[1] >= 0);
    for (int i = 0; i < 2; i++) setsockopt(ends[i], SOL_SOCKET, SO_RCVTIMEO, &wait, sizeof wait);
}

static void expect_talk(const int ends[2]) {
    for (int i = 0; i < 2; i++) {
        char byte = 0;
        assert_int_equal(send(ends[i], "x", 1, MSG_NOSIGNAL), 1);
        assert_int_equal(recv(ends[1 - i], &byte, 1, 0), 1);
    }
}

static void a_reset_cuts_both_ends_of_old_connections_and_no_new_one(void **state) {
    struct stage t;
    int old[2][2], fresh[2];
    stage_open(&t, &(struct switch_options){});
    int listener = socket_at(&t, 1, SOCK_STREAM, PORT);
    assert_int_equal(listen(listener, 4), 0);
    for (int i = 0; i < 2; i++) {
        join(&t, listener, old[i]);
        expect_talk(old[i]);
    }
    uint32_t links[ENDPOINTS_MAX] = {2, 1};
    uint32_t id = switch_rule_add(t.s, links, &(struct link_condition){.reset_ns = 1}, nullptr, &t.e);
    assert_int_not_equal(id, 0);
    join(&t, listener, fresh);
    for (int i = 0; i < 2; i++) { /* the client speaks first, then the server */
        char byte;
        assert_int_equal(send(old[i][i], "x", 1, MSG_NOSIGNAL), 1);
        for (int end = 0; end < 2; end++) {
            assert_int_equal(recv(old[i][end], &byte, 1, 0), -1);
            assert_int_equal(errno, ECONNRESET);
        }
    }
    expect_talk(fresh);
    struct fault_evidence evidence = switch_rule_remove(t.s, id);
    assert_true(evidence.affected >= 2 && evidence.affected < evidence.offered);
    id = switch_rule_add(t.s, links, &(struct link_condition){.reset_ns = 1}, "tcp port 9", &t.e);
    expect_talk(fresh);
    assert_int_equal(switch_rule_remove(t.s, id).affected, 0);
    for (int i = 0; i < 2; i++) {
        close(old[0][i]);
        close(old[1][i]);
        close(fresh[i]);
    }
    close(listener);
    stage_close(&t);
}

static void jitter_keeps_the_order_and_reordering_does_not(void **state) {
    struct stage t;
    uint32_t inversions = 0;
    stage_open(&t, &(struct switch_options){});
    uint32_t jitter =
        rule(&t, 0, 1, (struct link_condition){.delay_ns = 5 * NS_PER_MS, .jitter_ns = 5 * NS_PER_MS}, nullptr);
    assert_int_equal(send_frames(&t, 1000, nullptr, &inversions), 1000);
    assert_int_equal(inversions, 0);
    uint32_t reorder = rule(&t, 0, 1, (struct link_condition){.reorder_ppm = 200000}, nullptr);
    assert_int_equal(send_frames(&t, 1000, nullptr, &inversions), 1000);
    assert_true(inversions > 20);
    assert_binomial(switch_rule_remove(t.s, reorder).affected, 1000, 0.2);
    assert_int_equal(switch_rule_remove(t.s, jitter).affected, 2000);
    /* reordering alone, on a link without latency */
    inversions = 0;
    reorder = rule(&t, 0, 1, (struct link_condition){.reorder_ppm = 200000}, nullptr);
    assert_int_equal(send_frames(&t, 1000, nullptr, &inversions), 1000);
    assert_true(inversions > 20);
    stage_close(&t);
}

struct connection {
    int here, there;
    uint64_t wait_ns; /* how long it waits before it echoes */
    pthread_t echoes;
};

static void *echo(void *argument) {
    const struct connection *c = argument;
    char byte;
    while (recv(c->there, &byte, 1, 0) == 1) {
        if (c->wait_ns) clock_nanosleep(CLOCK_MONOTONIC, 0, &(struct timespec){.tv_nsec = (long)c->wait_ns}, nullptr);
        if (send(c->there, &byte, 1, MSG_NOSIGNAL) != 1) break;
    }
    return nullptr;
}

static void connect_tcp(struct stage *t, struct connection *c, uint16_t port, uint64_t wait_ns) {
    int listener = socket_at(t, 1, SOCK_STREAM, port);
    assert_int_equal(listen(listener, 1), 0);
    c->wait_ns = wait_ns;
    c->here = socket_at(t, 0, SOCK_STREAM, 0);
    struct sockaddr_in a = address_of(t, 1, port);
    assert_int_equal(connect(c->here, (struct sockaddr *)&a, sizeof a), 0);
    c->there = accept(listener, nullptr, nullptr);
    assert_true(c->there >= 0);
    close(listener);
    assert_int_equal(pthread_create(&c->echoes, nullptr, echo, c), 0);
}

static void disconnect(struct connection *c) {
    shutdown(c->here, SHUT_RDWR);
    shutdown(c->there, SHUT_RDWR);
    pthread_join(c->echoes, nullptr);
    close(c->here);
    close(c->there);
}

/* Returns the round-trip time of one byte. */
static uint64_t ping(const struct connection *c) {
    char byte = 'p';
    uint64_t start = monotonic_ns();
    assert_int_equal(send(c->here, &byte, 1, 0), 1);
    assert_int_equal(recv(c->here, &byte, 1, 0), 1);
    return monotonic_ns() - start;
}

#define PINGS 51
#define LATER_MAX 46 /* of them, when each is as likely to be the later one: six standard deviations */
#define DELAY_NS (50 * NS_PER_MS)

/* Compares round trips that the switch delays with control round trips in which the other end waits instead. They
 * alternate, so a slow machine affects both alike. Most may exceed the control by only `more_ns`. */
static void ping_both(const struct connection *delayed, const struct connection *waiting, uint64_t more_ns,
                      uint64_t round_trips[PINGS]) {
    uint32_t later = 0;
    for (size_t i = 0; i < PINGS; i++) {
        round_trips[i] = ping(delayed);
        later += round_trips[i] > ping(waiting) + more_ns + NS_PER_MS;
    }
    sort_u64(round_trips, PINGS);
    print_message("round trips: p50 %.3f ms; %u of %u later than by waiting\n", (double)round_trips[PINGS / 2] / 1e6,
                  later, PINGS);
    assert_in_range(later, 0, LATER_MAX);
}

static void tcp_sees_the_delay_that_was_asked_for(void **state) {
    struct stage t;
    struct connection delayed, waiting;
    uint64_t trips[PINGS], fastest = UINT64_MAX;
    stage_open(&t, &(struct switch_options){});
    connect_tcp(&t, &delayed, PORT, 0);
    connect_tcp(&t, &waiting, PORT + 1, DELAY_NS);
    uint32_t id = rule(&t, 0, 1, (struct link_condition){.delay_ns = DELAY_NS}, "tcp dst port 7400");
    ping_both(&delayed, &waiting, 0, trips);
    assert_true(trips[0] >= DELAY_NS);
    uint32_t more = rule(&t, 0, 1, (struct link_condition){.jitter_ns = 10 * NS_PER_MS}, "tcp dst port 7400");
    ping_both(&delayed, &waiting, 10 * NS_PER_MS, trips);
    assert_true(trips[0] >= 40 * NS_PER_MS && trips[PINGS / 2] >= 43 * NS_PER_MS);
    assert_true(trips[PINGS - 1] - trips[0] > 5 * NS_PER_MS);
    switch_rule_remove(t.s, id);
    switch_rule_remove(t.s, more);
    for (uint32_t i = 0; i < PINGS; i++) {
        uint64_t took = ping(&delayed);
        if (took < fastest) fastest = took;
    }
    assert_true(fastest < 40 * NS_PER_MS); /* with the delay none was */
    struct switch_lateness late;
    switch_lateness(t.s, &late);
    print_message("lateness: p50 %ju us, p99 %ju us\n", late.p50_ns / 1000, late.p99_ns / 1000);
    assert_true(late.released >= 2 * PINGS && late.max_ns >= late.p99_ns && late.p99_ns >= late.p50_ns);
    assert_int_equal(late.inject_failed, 0);
    disconnect(&delayed);
    disconnect(&waiting);
    stage_close(&t);
}

static void a_rate_limit_holds_frames_up_and_its_queue_ends(void **state) {
    struct stage t;
    struct message m;
    stage_open(&t, &(struct switch_options){});
    /* a frame has 42 bytes of headers and 64 of payload: 106 bytes, 100 a second */
    uint32_t id = rule(&t, 0, 1, (struct link_condition){.rate_bytes_per_s = 10600}, nullptr);
    uint64_t start = monotonic_ns();
    for (uint32_t i = 0; i < 20; i++) send_to(&t, 0, 1, PORT, i);
    for (uint32_t i = 0; i < 20; i++) assert_true(receive(t.udp[1], &m, WAIT_MS));
    assert_true(monotonic_ns() - start >= 199 * NS_PER_MS);
    assert_int_equal(switch_rule_remove(t.s, id).affected, 20);
    /* one frame a second, so hardly any leaves before all have arrived */
    id = rule(&t, 0, 1, (struct link_condition){.rate_bytes_per_s = 106}, nullptr);
    for (uint32_t i = 0; i < 10 * CHUNK; i++) {
        send_to(&t, 0, 1, PORT, i);
        if (i % CHUNK == CHUNK - 1) await_offered(&t, 0, 1, 20 + i + 1);
    }
    assert_in_range(counters(&t, 0, 1).rate_dropped, 600, 800); /* the queue takes 32 KiB */
    assert_int_equal(switch_rule_remove(t.s, id).affected, 10 * CHUNK);
    stage_close(&t);
}

static void a_filter_hits_only_what_matches(void **state) {
    struct stage t;
    struct message m;
    stage_open(&t, &(struct switch_options){});
    int other = socket_at(&t, 1, SOCK_DGRAM, PORT + 1);
    uint32_t cut = rule(&t, 0, 1, (struct link_condition){.cut = true}, "udp dst port 7401");
    uint32_t slow = rule(&t, 0, 1, (struct link_condition){.delay_ns = 300 * NS_PER_MS}, "udp dst port 7402");
    for (uint32_t i = 0; i < CHUNK; i++) {
        send_to(&t, 0, 1, PORT + 2, i); /* nobody listens there, but it must not hold up the others */
        send_to(&t, 0, 1, PORT + 1, i);
        send_to(&t, 0, 1, PORT, i);
    }
    for (uint32_t i = 0; i < CHUNK; i++) assert_true(receive(t.udp[1], &m, WAIT_MS));
    await_offered(&t, 0, 1, 3 * CHUNK);
    struct fault_evidence evidence = switch_rule_remove(t.s, cut);
    assert_int_equal(evidence.offered, CHUNK);
    assert_int_equal(evidence.affected, CHUNK);
    assert_int_equal(switch_rule_remove(t.s, slow).affected, CHUNK);
    assert_int_equal(drain(other), 0);
    uint32_t links[ENDPOINTS_MAX] = {2};
    assert_int_equal(switch_rule_add(t.s, links, &(struct link_condition){.cut = true}, "tcp prot 1", &t.e), 0);
    assert_non_null(strstr(t.e.text, "\"tcp prot 1\" is not a tcpdump expression"));
    close(other);
    stage_close(&t);
}

static uint32_t frames_in(const char *path, uint32_t *snap) {
    char why[PCAP_ERRBUF_SIZE];
    pcap_t *p = pcap_open_offline(path, why);
    if (!p) fail_msg("%s", why);
    struct pcap_pkthdr *header;
    const u_char *data;
    uint32_t count = 0;
    int status;
    while ((status = pcap_next_ex(p, &header, &data)) == 1) {
        count++;
        if (header->caplen > *snap) *snap = header->caplen;
    }
    assert_int_equal(status, PCAP_ERROR_BREAK);
    pcap_close(p);
    return count;
}

static void log_and_captures_record_what_happened(void **state) {
    struct stage t;
    char folder[] = "/tmp/harrow-test-XXXXXX";
    assert_non_null(mkdtemp(folder));
    char *log_path = xformat("%s/switch.jsonl", folder);
    stage_open(&t, &(struct switch_options){.log_path = log_path, .pcap_folder = folder, .pcap_snap_bytes = 60});
    send_frames(&t, CHUNK, nullptr, nullptr);
    uint32_t id = rule(&t, 0, 1, (struct link_condition){.cut = true}, "udp");
    send_frames(&t, CHUNK, nullptr, nullptr);
    switch_rule_remove(t.s, id);
    assert_int_equal(send_frames(&t, CHUNK, nullptr, nullptr), CHUNK);
    stage_close(&t);

    FILE *f = fopen(log_path, "re");
    assert_non_null(f);
    static const char *const events[] = {"rule_add", "rule_remove"};
    json_int_t last_ns = 0;
    for (int i = 0; i < 2; i++) {
        json_t *line = json_loadf(f, JSON_DISABLE_EOF_CHECK, nullptr);
        assert_non_null(line);
        assert_string_equal(json_string_value(json_object_get(line, "event")), events[i]);
        assert_true(json_integer_value(json_object_get(line, "t_ns")) >= last_ns);
        last_ns = json_integer_value(json_object_get(line, "t_ns"));
        assert_string_equal(json_string_value(json_object_get(line, "filter")), "udp");
        assert_true(json_is_true(json_object_get(json_object_get(line, "condition"), "cut")));
        if (i == 1) assert_int_equal(json_integer_value(json_object_get(line, "affected")), CHUNK);
        json_decref(line);
    }
    fclose(f);
    unlink(log_path);
    free(log_path);

    static const char *const names[] = {"n1", "n2", "clients"};
    static const uint32_t frames[] = {3 * CHUNK, 2 * CHUNK, 0};
    uint32_t snap = 0;
    for (int i = 0; i < 3; i++) {
        char *path = xformat("%s/%s.pcap", folder, names[i]);
        assert_int_equal(frames_in(path, &snap), frames[i]);
        unlink(path);
        free(path);
    }
    assert_int_equal(snap, 60);
    assert_int_equal(rmdir(folder), 0);
}

static void a_missing_interface_is_named(void **state) {
    if (unavailable) skip_because(unavailable);
    struct error e = {};
    struct switch_options o = {.endpoints = 1, .ports = {{.interface = "harrow-none"}}};
    assert_null(switch_new(&o, &e));
    assert_non_null(strstr(e.text, "harrow-none"));
}

int main(void) {
    unavailable = namespaces_unavailable();
    struct error e = {};
    if (!unavailable && namespaces_enter(&e)) {
        fprintf(stderr, "%s\n", e.text);
        return 1;
    }
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nothing_crosses_a_cut_and_all_crosses_again_after_it),
        cmocka_unit_test(a_cut_drops_what_is_in_flight),
        cmocka_unit_test(a_hold_drops_frames_and_a_late_frame_is_overtaken),
        cmocka_unit_test(multicast_and_broadcast_reach_the_nodes_over_their_links),
        cmocka_unit_test(bursts_keep_their_order_and_their_count),
        cmocka_unit_test(losses_match_the_requested_rate_and_the_counters),
        cmocka_unit_test(doubled_frames_arrive_twice),
        cmocka_unit_test(a_corrupted_frame_reaches_the_application),
        cmocka_unit_test(a_damaged_frame_is_dropped_by_the_kernel_that_receives_it),
        cmocka_unit_test(checksums_are_repaired_or_broken_as_asked),
        cmocka_unit_test(a_reset_cuts_both_ends_of_old_connections_and_no_new_one),
        cmocka_unit_test(jitter_keeps_the_order_and_reordering_does_not),
        cmocka_unit_test(tcp_sees_the_delay_that_was_asked_for),
        cmocka_unit_test(a_rate_limit_holds_frames_up_and_its_queue_ends),
        cmocka_unit_test(a_filter_hits_only_what_matches),
        cmocka_unit_test(log_and_captures_record_what_happened),
        cmocka_unit_test(a_missing_interface_is_named),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
