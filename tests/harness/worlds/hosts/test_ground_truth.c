/*
 * Compares the switch's account of cuts and delays with independent observers: libpcap captures on the endpoints' own
 * interfaces, and a third-party program (a shell) that plays ping-pong over TCP and times it with its own clock.
 */
/* Tier: check real-time no-valgrind */
#include <arpa/inet.h>
#include <fcntl.h>
#include <net/if.h>
#include <pcap/pcap.h>
#include <pthread.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "harness/worlds/hosts/local/namespaces.h"
#include "nemesis/process/process.h"
#include "nemesis/switch/switch.h"
#include "tests/support.h"

#define ENDPOINTS 2
#define PORT 7400
#define WAIT_MS 60000
#define PLAYERS 25 /* concurrent players, each in its own lane, so that no frame waits for another's */
#define ROUNDS 101
#define CUT_FRAMES 200

static const char *unavailable;

struct stage {
    struct network network;
    struct net_switch *s;
};

static void enter(int namespace) {
    struct error e = {};
    if (network_enter(namespace, &e)) fail_msg("%s", e.text);
}

static void stage_open(struct stage *t, const char *pcap_folder) {
    if (unavailable) skip_because(unavailable);
    struct error e = {};
    *t = (struct stage){};
    if (network_make(&t->network, &(struct network_options){.endpoints = ENDPOINTS}, &e)) fail_msg("%s", e.text);
    enter(t->network.fabric);
    struct switch_options o = {.endpoints = ENDPOINTS, .seed = 1, .pcap_folder = pcap_folder};
    for (uint32_t i = 0; i < ENDPOINTS; i++) {
        memcpy(o.ports[i].interface, t->network.interface[i], sizeof o.ports[i].interface);
        memcpy(o.ports[i].mac, t->network.mac[i], 6);
    }
    t->s = switch_new(&o, &e);
    if (!t->s) fail_msg("%s", e.text);
}

static void stage_close(struct stage *t) {
    switch_free(t->s);
    network_free(&t->network);
}

static uint32_t rule(struct stage *t, uint32_t from, uint32_t to, struct link_condition c, const char *filter) {
    struct error e = {};
    uint32_t links[ENDPOINTS_MAX] = {};
    links[from] = UINT32_C(1) << to;
    uint32_t id = switch_rule_add(t->s, links, &c, filter, &e);
    if (!id) fail_msg("%s", e.text);
    return id;
}

static struct sockaddr_in address_of(const struct stage *t, uint32_t endpoint, uint16_t port) {
    struct sockaddr_in a = {.sin_family = AF_INET, .sin_port = htons(port)};
    assert_int_equal(inet_pton(AF_INET, t->network.address[endpoint], &a.sin_addr), 1);
    return a;
}

static int socket_at(struct stage *t, uint32_t endpoint, int type, uint16_t port) {
    enter(t->network.endpoint[endpoint]);
    int fd = socket(AF_INET, type | SOCK_CLOEXEC, 0), yes = 1;
    assert_true(fd >= 0);
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    struct sockaddr_in a = address_of(t, endpoint, port);
    assert_int_equal(bind(fd, (struct sockaddr *)&a, sizeof a), 0);
    enter(t->network.fabric);
    return fd;
}

static pcap_t *witness_open(struct stage *t, uint32_t endpoint) {
    char why[PCAP_ERRBUF_SIZE];
    enter(t->network.endpoint[endpoint]);
    struct if_nameindex *all = if_nameindex(), *found = all;
    assert_non_null(all);
    while (found->if_name && strcmp(found->if_name, "lo") == 0) found++;
    assert_non_null(found->if_name);
    pcap_t *p = pcap_create(found->if_name, why);
    if_freenameindex(all);
    assert_non_null(p);
    assert_int_equal(pcap_set_immediate_mode(p, 1) | pcap_set_snaplen(p, 128) | pcap_set_buffer_size(p, 16 << 20), 0);
    assert_true(pcap_activate(p) >= 0);
    assert_int_equal(pcap_setnonblock(p, 1, why), 0);
    enter(t->network.fabric);
    return p;
}

struct seen {
    uint8_t from[6];
    uint64_t frames;
};

static void see(u_char *ctx, const struct pcap_pkthdr *header, const u_char *frame) {
    struct seen *s = (struct seen *)ctx;
    s->frames += header->caplen >= 14 && memcmp(frame + 6, s->from, 6) == 0;
}

/* Counts the sender's frames since the last call. Waits for the expected number, and briefly for more. */
static uint64_t seen_from(const struct stage *t, pcap_t *witness, uint32_t sender, uint64_t expected) {
    struct seen s = {.frames = 0};
    struct pcap_stat lost;
    memcpy(s.from, t->network.mac[sender], 6);
    for (int ms = 0; ms < WAIT_MS && s.frames < expected; ms++) {
        while (pcap_dispatch(witness, -1, see, (u_char *)&s) > 0) continue;
        if (s.frames < expected) usleep(1000);
    }
    usleep(20000);
    while (pcap_dispatch(witness, -1, see, (u_char *)&s) > 0) continue;
    assert_int_equal(pcap_stats(witness, &lost), 0);
    assert_int_equal(lost.ps_drop, 0);
    return s.frames;
}

static uint64_t offered(struct stage *t, uint8_t from, uint8_t to) {
    struct link_counters n;
    switch_counters(t->s, from, to, &n);
    return n.offered;
}

static void send_frames(struct stage *t, const int *udp, uint32_t frames) {
    uint64_t before[2] = {offered(t, 0, 1), offered(t, 1, 0)};
    for (uint32_t i = 0; i < frames; i++)
        for (uint32_t from = 0; from < 2; from++) {
            struct sockaddr_in to = address_of(t, 1 - from, PORT);
            assert_int_equal(sendto(udp[from], &i, sizeof i, 0, (struct sockaddr *)&to, sizeof to), sizeof i);
            if (i % 50 == 49) usleep(1000);
        }
    for (int ms = 0; offered(t, 0, 1) < before[0] + frames || offered(t, 1, 0) < before[1] + frames; ms++) {
        assert_true(ms < WAIT_MS);
        usleep(1000);
    }
}

static uint64_t frames_in_file(const char *folder, const char *name, const uint8_t *from) {
    char why[PCAP_ERRBUF_SIZE], *path = xformat("%s/%s", folder, name);
    struct seen s = {.frames = 0};
    memcpy(s.from, from, 6);
    pcap_t *p = pcap_open_offline(path, why);
    if (!p) fail_msg("%s", why);
    assert_int_equal(pcap_dispatch(p, -1, see, (u_char *)&s) < 0, 0);
    pcap_close(p);
    unlink(path);
    free(path);
    return s.frames;
}

static void captures_at_both_ends_of_a_cut_show_not_one_frame_across(void **state) {
    struct stage t;
    char folder[] = "/tmp/harrow-truth-XXXXXX";
    if (!unavailable) assert_non_null(mkdtemp(folder));
    stage_open(&t, folder);
    pcap_t *witness[] = {witness_open(&t, 0), witness_open(&t, 1)};
    int udp[] = {socket_at(&t, 0, SOCK_DGRAM, PORT), socket_at(&t, 1, SOCK_DGRAM, PORT)};
    send_frames(&t, udp, CUT_FRAMES);
    for (uint32_t end = 0; end < 2; end++) {
        uint64_t received = seen_from(&t, witness[end], 1 - end, CUT_FRAMES);
        assert_int_equal(received, CUT_FRAMES);
    }
    uint32_t there = rule(&t, 0, 1, (struct link_condition){.cut = true}, nullptr);
    uint32_t back = rule(&t, 1, 0, (struct link_condition){.cut = true}, nullptr);
    /* all frames from before the cut have been read */
    for (uint32_t end = 0; end < 2; end++) seen_from(&t, witness[end], 0, 0);
    for (uint32_t sender = 0; sender < 2; sender++) { /* each kind of observation needs its own traffic */
        send_frames(&t, udp, CUT_FRAMES);
        assert_int_equal(seen_from(&t, witness[sender], sender, CUT_FRAMES), CUT_FRAMES);
        assert_int_equal(seen_from(&t, witness[1 - sender], sender, 0), 0);
    }
    assert_int_equal(switch_rule_remove(t.s, there).affected, 2 * CUT_FRAMES);
    assert_int_equal(switch_rule_remove(t.s, back).affected, 2 * CUT_FRAMES);
    send_frames(&t, udp, CUT_FRAMES);
    for (uint32_t end = 0; end < 2; end++) {
        assert_int_equal(seen_from(&t, witness[end], 1 - end, CUT_FRAMES), CUT_FRAMES);
        pcap_close(witness[end]);
        close(udp[end]);
    }
    uint8_t mac[2][6];
    memcpy(mac, t.network.mac, sizeof mac);
    stage_close(&t);
    static const char *const files[] = {"n1.pcap",
                                        /* the switch's captures: sent by one endpoint, delivered to the other */
                                        "clients.pcap"};
    for (uint32_t end = 0; end < 2; end++) {
        char *copy = xformat("%s/again.pcap", folder), *path = xformat("%s/%s", folder, files[end]);
        assert_int_equal(link(path, copy), 0);
        assert_int_equal(frames_in_file(folder, "again.pcap", mac[end]), 4 * CUT_FRAMES);
        assert_int_equal(frames_in_file(folder, files[end], mac[1 - end]), 2 * CUT_FRAMES);
        free(copy);
        free(path);
    }
    assert_int_equal(rmdir(folder), 0);
}

/* A round trip that the switch delays takes at least that delay, and no longer than a control in which the peer waits
 * instead. Both run at once, so other load on the machine delays both alike. */
enum { BY_SWITCH, BY_WALL, WAYS };

struct wall { /* an echo server */
    int listener;
    uint64_t delay_ns, jitter_ns; /* its wait before each echo is uniform in delay +- jitter */
    pthread_t thread;
};

#define GOLDEN_RATIO 0.6180339887498949 /* the fractional parts of its multiples are evenly spread for any count */

static void *send_back(void *ctx) {
    const struct wall *w = ctx;
    int fd = accept(w->listener, nullptr, nullptr);
    char bytes[64];
    double spread = 0.5;
    for (ssize_t got; (got = recv(fd, bytes, sizeof bytes, 0)) > 0;) {
        uint64_t wait_ns = w->delay_ns - w->jitter_ns + (uint64_t)(2 * spread * (double)w->jitter_ns);
        spread += spread + GOLDEN_RATIO < 1 ? GOLDEN_RATIO : GOLDEN_RATIO - 1;
        if (wait_ns) clock_nanosleep(CLOCK_MONOTONIC, 0, &(struct timespec){.tv_nsec = (long)wait_ns}, nullptr);
        if (send(fd, bytes, (size_t)got, MSG_NOSIGNAL) != got) break;
    }
    close(fd);
    return nullptr;
}

/* Repeatedly sends a byte and a newline and awaits the echo; prints each round trip in microseconds. */
static const char player[] = "exec 4<>/dev/tcp/$1/$2\n"
                             "for ((i = 0; i < $3; i++)); do\n"
                             "  a=${EPOCHREALTIME/./}; echo p >&4; read -r x <&4; b=${EPOCHREALTIME/./}\n"
                             "  echo $((b - a))\n"
                             "done\n";

struct shell {
    struct process *process;
    int hear;
};

static struct shell start_shell(const struct stage *t, int number) {
    struct error e = {};
    char port[16], rounds[16];
    int ends[2];
    assert_int_equal(pipe2(ends, O_CLOEXEC), 0);
    snprintf(port, sizeof port, "%d", PORT + number);
    snprintf(rounds, sizeof rounds, "%d", ROUNDS);
    const char *const argv[] = {"bash", "-c", player, "shell", t->network.address[1], port, rounds, nullptr};
    struct process_options o = {.argv = argv, .output = ends[1], .network = t->network.endpoint[0], .pass = -1};
    struct shell s = {process_start(&o, &e), ends[0]};
    if (!s.process) fail_msg("%s", e.text);
    close(ends[1]);
    return s;
}

struct trips {
    uint64_t us[PLAYERS * ROUNDS];
    size_t count;
};

static uint64_t percentile_us(const struct trips *trips, size_t percent) {
    return trips->us[(trips->count - 1) * percent / 100];
}

/* Appends the round trips that the shell prints, until end of file. */
static void read_round_trips(struct shell *s, struct trips *out) {
    FILE *f = fdopen(s->hear, "r");
    unsigned long long us;
    assert_non_null(f);
    while (fscanf(f, "%llu", &us) == 1) {
        assert_true(out->count < sizeof out->us / sizeof *out->us);
        out->us[out->count++] = us;
    }
    fclose(f);
    process_free(s->process);
}

/* Returns the sorted round trips of concurrent players, each with its own port and lane. In a shared lane, one slow
 * frame would delay those behind it. */
static void play(struct stage *t, int players, uint64_t delay_ns, uint64_t jitter_ns, struct trips trips[WAYS]) {
    struct wall walls[WAYS * PLAYERS];
    struct shell shells[WAYS * PLAYERS];
    uint32_t rules[PLAYERS];
    for (int i = 0; i < players; i++) {
        char filter[64];
        snprintf(filter, sizeof filter, "tcp dst port %d", PORT + WAYS * i + BY_SWITCH);
        rules[i] = rule(t, 0, 1, (struct link_condition){.delay_ns = delay_ns, .jitter_ns = jitter_ns}, filter);
    }
    for (int i = 0; i < WAYS * players; i++) {
        walls[i] = (struct wall){.listener = socket_at(t, 1, SOCK_STREAM, (uint16_t)(PORT + i))};
        if (i % WAYS == BY_WALL) {
            walls[i].delay_ns = delay_ns;
            walls[i].jitter_ns = jitter_ns;
        }
        assert_int_equal(listen(walls[i].listener, 1), 0);
        assert_int_equal(pthread_create(&walls[i].thread, nullptr, send_back, &walls[i]), 0);
        shells[i] = start_shell(t, i);
    }
    for (int way = 0; way < WAYS; way++) trips[way].count = 0;
    for (int i = 0; i < WAYS * players; i++) {
        read_round_trips(&shells[i], &trips[i % WAYS]);
        pthread_join(walls[i].thread, nullptr);
        close(walls[i].listener);
    }
    for (int i = 0; i < players; i++) assert_true(switch_rule_remove(t->s, rules[i]).affected >= ROUNDS);
    for (int way = 0; way < WAYS; way++) {
        assert_int_equal(trips[way].count, players * ROUNDS);
        sort_u64(trips[way].us, trips[way].count);
    }
}

#define NEAR_US 1000u

/* Two samples of one distribution have equally many values beyond the first one's percentile, within six standard
 * deviations. That holds however much this machine spreads both. */
static void assert_between(const struct trips trips[WAYS], size_t percent, uint64_t asked_us) {
    const struct trips *s = &trips[BY_SWITCH];
    uint64_t by_switch_us = percentile_us(s, percent), by_wall_us = percentile_us(&trips[BY_WALL], percent);
    printf("# round trips, p%zu: %ju us by the switch, %ju us by a wall that waits\n", percent, by_switch_us,
           by_wall_us);
    assert_true(by_switch_us >= asked_us - NEAR_US);
    size_t beyond = 0;
    for (size_t i = 0; i < s->count; i++) beyond += s->us[i] > by_wall_us + NEAR_US;
    double part = (double)percent / 100, all = (double)s->count, off = (double)beyond - all * (1 - part);
    assert_true(off <= 0 || off * off <= 36 * 2 * all * part * (1 - part));
}

static void a_shell_measures_a_delay_of_50_ms(void **state) {
    static struct trips trips[WAYS];
    struct stage t;
    stage_open(&t, nullptr);
    play(&t, 1, 50 * NS_PER_MS, 0, trips);
    assert_true(trips[BY_SWITCH].us[0] >= 50000);
    assert_between(trips, 50, 50000);
    stage_close(&t);
}

/* 50 +- 10 ms, uniform: the median of n draws is off by 10 ms / sqrt(n), so that 1 ms is five standard deviations of
 * 2,525; the other percentiles are closer. */
static void a_shell_measures_10_ms_of_jitter_around_50_ms(void **state) {
    static struct trips trips[WAYS];
    struct stage t;
    stage_open(&t, nullptr);
    play(&t, PLAYERS, 50 * NS_PER_MS, 10 * NS_PER_MS, trips);
    assert_true(trips[BY_SWITCH].us[0] >= 40000);
    assert_between(trips, 10, 42000);
    assert_between(trips, 50, 50000);
    assert_between(trips, 90, 58000);
    stage_close(&t);
}

int main(void) {
    struct error e = {};
    unavailable = namespaces_unavailable();
    if (!unavailable && namespaces_enter(&e)) {
        fprintf(stderr, "%s\n", e.text);
        return 1;
    }
    /* Children and threads inherit the priority, which keeps them punctual on a busy machine, if it is allowed. */
    (void)sched_setscheduler(0, SCHED_FIFO, &(struct sched_param){.sched_priority = 1});
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(captures_at_both_ends_of_a_cut_show_not_one_frame_across),
        cmocka_unit_test(a_shell_measures_a_delay_of_50_ms),
        cmocka_unit_test(a_shell_measures_10_ms_of_jitter_around_50_ms),
    };
    return cmocka_run_group_tests_name("ground truth", tests, nullptr, nullptr);
}
