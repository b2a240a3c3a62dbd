/* Two ends of the pure TCP machine, joined by a link that the tests control. */
/* Tier: check */
#include "harness/kernel/tcp/tcp.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "tests/support.h"

#define MSS 1448
#define LATENCY_MS 10
#define RTT_MS (2 * LATENCY_MS)
#define PERIOD 251 /* byte n of a stream is n modulo this */
#define WRITE_BYTES_MAX (1u << 20)
#define HOUR_MS 3600000

struct end {
    struct tcp tcp;
    uint64_t written, received;
    uint64_t to_write;          /* the end writes up to here whenever it has room */
    bool stops_reading, is_cut; /* is_cut: all that it sends is lost */
    uint32_t drops;             /* so many of its next segments are lost */
    uint32_t segments, resets;  /* that it has sent; `segments` counts those with data */
    uint64_t arrival_ms;        /* of the latest data */
};

struct travelling {
    uint64_t arrival_ns;
    struct end *to;
    struct tcp_segment segment;
    void *data;
};

static struct end a, b; /* a connects to b */
static struct wire {
    uint64_t now_ns, jitter_ns;
    uint32_t loss_ppm, duplicate_ppm;
    struct prng random;
    struct travelling *queue;
    size_t count, capacity;
    bool has_answered; /* b has got a SYN */
} wire;
static uint8_t pattern[WRITE_BYTES_MAX + PERIOD];

static uint64_t now_ms(void) {
    return wire.now_ns / NS_PER_MS;
}

static void carry(struct end *to, struct tcp_segment s) {
    uint64_t arrival_ns = wire.now_ns + LATENCY_MS * NS_PER_MS + prng_below(&wire.random, wire.jitter_ns + 1);
    void *data = s.data.size ? memcpy(xmalloc(s.data.size), s.data.data, s.data.size) : nullptr;
    s.data.data = data;
    ARRAY_ROOM(wire.queue, wire.count, wire.capacity);
    size_t i = wire.count++;
    for (; i && wire.queue[i - 1].arrival_ns > arrival_ns; i--) wire.queue[i] = wire.queue[i - 1];
    wire.queue[i] = (struct travelling){arrival_ns, to, s, data};
}

static void flush(struct end *e) {
    for (struct tcp_segment s; tcp_output(&e->tcp, wire.now_ns, &s);) {
        bool is_lost = e->is_cut || e->drops || prng_chance(&wire.random, wire.loss_ppm);
        assert_in_range(s.data.size, 0, MSS);
        e->segments += s.data.size > 0;
        e->resets += (s.flags & TH_RST) != 0;
        e->drops -= e->drops > 0;
        if (!is_lost) carry(e == &a ? &b : &a, s);
        if (!is_lost && prng_chance(&wire.random, wire.duplicate_ppm)) carry(e == &a ? &b : &a, s);
    }
}

static void put(struct end *e, size_t size) {
    tcp_write(&e->tcp, wire.now_ns, bytes_of(pattern + e->written % PERIOD, size), false);
    e->written += size;
    flush(e);
}

/* Does what the program of an end would. */
static void serve(struct end *e) {
    struct bytes data = tcp_received(&e->tcp);
    if (data.size && !e->stops_reading) {
        assert_in_range(data.size, 1, WRITE_BYTES_MAX);
        assert_true(memcmp(data.data, pattern + e->received % PERIOD, data.size) == 0);
        e->received += data.size;
        e->arrival_ms = now_ms();
        tcp_take(&e->tcp, data.size);
        tcp_set_unread(&e->tcp, wire.now_ns, 0);
    }
    while (e->written < e->to_write && e->tcp.state != TCP_CLOSE && tcp_is_writable(&e->tcp)) {
        uint64_t left = e->to_write - e->written, limit = tcp_write_limit(&e->tcp) % WRITE_BYTES_MAX;
        put(e, left < limit ? left : limit);
    }
    flush(e);
}

static void arrive(void) {
    struct travelling t = wire.queue[0];
    memmove(wire.queue, wire.queue + 1, --wire.count * sizeof t);
    if (wire.has_answered || t.to == &a)
        tcp_input(&t.to->tcp, wire.now_ns, &t.segment);
    else
        tcp_open(&b.tcp, wire.now_ns, b.tcp.settings, &t.segment);
    wire.has_answered = true;
    free(t.data);
}

/* Handles the next event. Returns false if there is none up to this time. */
static bool step(uint64_t until_ms) {
    serve(&a);
    serve(&b);
    struct end *e = tcp_deadline_ns(&a.tcp) <= tcp_deadline_ns(&b.tcp) ? &a : &b;
    bool arrives = wire.count && wire.queue[0].arrival_ns <= tcp_deadline_ns(&e->tcp);
    uint64_t next_ns = arrives ? wire.queue[0].arrival_ns : tcp_deadline_ns(&e->tcp);
    if (next_ns > until_ms * NS_PER_MS) return false;
    assert_true(next_ns >= wire.now_ns);
    wire.now_ns = next_ns;
    if (arrives)
        arrive();
    else
        tcp_on_time(&e->tcp, next_ns);
    return true;
}

static void pass(uint64_t ms) {
    uint64_t until_ms = now_ms() + ms;
    while (step(until_ms)) continue;
    wire.now_ns = until_ms * NS_PER_MS;
}

/* These two return how many milliseconds it took. */
static uint64_t await_state(const struct end *e, uint8_t state) {
    uint64_t from_ms = now_ms();
    while (e->tcp.state != state) assert_true(step(from_ms + HOUR_MS));
    return now_ms() - from_ms;
}

static uint64_t await_data(void) {
    uint64_t from_ms = now_ms();
    while (b.received < a.written || a.written < a.to_write)
        assert_true(step(from_ms + HOUR_MS) || b.received == a.written);
    return b.arrival_ms - from_ms;
}

static int clear(void **state) {
    while (wire.count) free(wire.queue[--wire.count].data);
    free(wire.queue);
    tcp_free(&a.tcp);
    tcp_free(&b.tcp);
    wire = (struct wire){};
    a = b = (struct end){};
    return 0;
}

static void begin(struct tcp_settings of_a, struct tcp_settings of_b) {
    clear(nullptr);
    prng_seed(&wire.random, 1, 0);
    of_a.mss = of_b.mss = MSS;
    b.tcp.settings = of_b;
    tcp_abort(&b.tcp, 0);
    tcp_open(&a.tcp, 0, of_a, nullptr);
}

static void connect_with(struct tcp_settings of_a, struct tcp_settings of_b) {
    begin(of_a, of_b);
    pass(100);
    assert_int_equal(a.tcp.state, TCP_ESTABLISHED);
    assert_int_equal(b.tcp.state, TCP_ESTABLISHED);
}

#define SETTINGS(...) ((struct tcp_settings){.mss = MSS, __VA_ARGS__})
static const struct tcp_settings defaults = {.mss = MSS};
#define CONNECT(...) connect_with(SETTINGS(__VA_ARGS__), defaults)

static void cut(bool is_cut) {
    a.is_cut = b.is_cut = is_cut;
}

static void a_lost_syn_is_sent_again_until_the_limit(void **state) {
    begin(defaults, defaults);
    a.drops = 2;
    assert_int_equal(await_state(&a, TCP_ESTABLISHED), 3000 + RTT_MS);
    begin(defaults, defaults);
    cut(true);
    assert_int_equal(await_state(&a, TCP_CLOSE), 127000);
    assert_int_equal(a.tcp.error, ETIMEDOUT);
}

static void a_host_without_a_listener_refuses(void **state) {
    begin(defaults, defaults);
    wire.has_answered = true;
    assert_int_equal(await_state(&a, TCP_CLOSE), RTT_MS);
    assert_int_equal(a.tcp.error, ECONNREFUSED);
}

static void the_congestion_window_starts_at_ten_segments_and_doubles(void **state) {
    CONNECT();
    put(&a, 100 * MSS);
    assert_int_equal(a.segments, 10);
    pass(RTT_MS);
    assert_int_equal(a.segments, 30);
}

static void the_buffers_grow_with_a_fast_stream(void **state) {
    CONNECT();
    a.to_write = 8u << 20;
    assert_in_range(await_data(), 8 * RTT_MS, 20 * RTT_MS);
    assert_true(tcp_send_buffer_bytes(&a.tcp) > 1u << 20 && tcp_receive_buffer_bytes(&b.tcp) > 1u << 20);
}

static void a_message_arrives_in_pieces(void **state) {
    CONNECT();
    put(&a, 8000);
    arrive();
    assert_int_equal(tcp_received(&b.tcp).size, MSS);
}

static void later_segments_repair_a_loss_without_a_timeout(void **state) {
    CONNECT();
    a.drops = 1;
    put(&a, 6 * MSS);
    assert_int_equal(await_data(), RTT_MS + LATENCY_MS);
    assert_int_equal(a.segments, 7);
    assert_int_equal(a.tcp.out.window, 7);
}

static void a_probe_repairs_a_lost_tail(void **state) {
    CONNECT();
    a.drops = 3;
    put(&a, 3 * MSS);
    assert_in_range(await_data(), 3 * RTT_MS, 5 * RTT_MS);
}

static void timeouts_double_until_the_sender_gives_up(void **state) {
    CONNECT();
    cut(true);
    put(&a, 1);
    pass(4000); /* the segment, a probe, and timeouts after 0.46, 0.9, 1.8 and 3.5 s */
    assert_int_equal(a.segments, 6);
    assert_in_range(await_state(&a, TCP_CLOSE), 920000, 922000);
    assert_int_equal(a.tcp.error, ETIMEDOUT);
    assert_int_equal(a.resets, 0);
}

static void the_writes_of_a_cut_arrive_together(void **state) {
    CONNECT(.no_delay = true);
    cut(true);
    for (int i = 0; i < 1200; i++) {
        put(&a, 8);
        pass(5);
    }
    cut(false);
    while (!b.received) step(HOUR_MS);
    assert_in_range(await_data(), 0, 4 * RTT_MS);
}

static uint64_t fill(size_t write_bytes) {
    for (size_t limit; (limit = tcp_write_limit(&a.tcp));) put(&a, limit < write_bytes ? limit : write_bytes);
    return a.written;
}

/* The amounts are those of Linux. */
static void a_socket_takes_only_its_buffer_during_a_cut(void **state) {
    CONNECT(.no_delay = true);
    cut(true);
    assert_int_equal(fill(1000), 73712);
    assert_false(tcp_is_writable(&a.tcp));
    CONNECT(.no_delay = true, .send_buffer = 16384);
    assert_int_equal(fill(1000), 9000);
    CONNECT(.send_buffer = 8192);
    assert_int_equal(fill(200000), 46336);
    CONNECT();
    assert_int_equal(fill(200000), 78192);
}

static void a_limit_on_unsent_data_stops_the_writer_earlier(void **state) {
    CONNECT(.send_buffer = 400000, .unsent_max = 1000);
    assert_in_range(fill(200000), 10 * MSS, 50000);
}

static void data_stops_when_only_the_acknowledgements_are_cut(void **state) {
    CONNECT();
    b.is_cut = true;
    a.to_write = 1u << 20;
    pass(10000);
    assert_in_range(b.received, 10 * MSS, 11 * MSS);
    cut(false);
    await_data();
}

static void a_reader_that_stops_closes_the_window(void **state) {
    connect_with(defaults, SETTINGS(.receive_buffer = 16384));
    b.stops_reading = true;
    a.to_write = 1u << 20;
    pass(HOUR_MS);
    assert_int_equal(a.tcp.state, TCP_ESTABLISHED);
    assert_in_range(tcp_received(&b.tcp).size, 8192, 16384);
    b.stops_reading = false;
    assert_in_range(await_data(), RTT_MS, 3000);
}

static void a_probe_replaces_a_lost_window_update(void **state) {
    CONNECT();
    b.stops_reading = true;
    put(&a, 200000);
    pass(1000);
    b.stops_reading = false;
    b.drops = 1;
    assert_in_range(await_data(), 200, 2000);
}

static void nagle_joins_small_writes(void **state) {
    for (int no_delay = 0; no_delay < 2; no_delay++) {
        CONNECT(.no_delay = no_delay);
        for (int i = 0; i < 5; i++) put(&a, 10);
        assert_int_equal(await_data(), no_delay ? LATENCY_MS : RTT_MS + LATENCY_MS);
        assert_int_equal(a.segments, no_delay ? 5 : 2);
    }
}

static void nagle_waits_for_a_delayed_acknowledgement(void **state) {
    CONNECT();
    put(&a, 10);
    await_data();
    put(&b, 10);
    pass(LATENCY_MS);
    put(&a, 10);
    put(&a, 10);
    assert_int_equal(await_data(), 40 + RTT_MS + LATENCY_MS);
}

static void a_user_timeout_counts_from_the_first_retransmission(void **state) {
    CONNECT(.user_timeout_ns = 100 * NS_PER_MS);
    a.drops = 2;
    put(&a, 1);
    await_data();
    pass(1000);
    cut(true);
    put(&a, 1);
    assert_in_range(await_state(&a, TCP_CLOSE), 500, 600);
    assert_int_equal(a.tcp.error, ETIMEDOUT);
}

static void a_user_timeout_ends_the_wait_for_a_reader(void **state) {
    CONNECT(.user_timeout_ns = 2 * NS_PER_S);
    b.stops_reading = true;
    a.to_write = 1u << 20;
    assert_in_range(await_state(&a, TCP_CLOSE), 2200, 2400);
    assert_int_equal(a.tcp.error, ETIMEDOUT);
}

static void keepalive_ends_only_a_connection_that_is_cut(void **state) {
    struct tcp_settings alive = SETTINGS(.keepalive = true, .keepalive_idle_ns = NS_PER_S,
                                         .keepalive_interval_ns = NS_PER_S, .keepalive_probes = 2);
    connect_with(alive, defaults);
    pass(60000);
    assert_int_equal(a.tcp.state, TCP_ESTABLISHED);
    CONNECT();
    cut(true);
    pass(60000);
    tcp_configure(&a.tcp, wire.now_ns, alive);
    assert_int_equal(await_state(&a, TCP_CLOSE), 3000);
    assert_int_equal(a.tcp.error, ETIMEDOUT);
}

static void a_lost_reset_leaves_the_connection_half_open(void **state) {
    CONNECT();
    a.drops = 1;
    tcp_reset(&a.tcp);
    pass(HOUR_MS);
    assert_int_equal(a.resets, 1);
    assert_int_equal(b.tcp.state, TCP_ESTABLISHED);
    put(&b, 1);
    assert_int_equal(await_state(&b, TCP_CLOSE), RTT_MS);
    assert_int_equal(b.tcp.error, ECONNRESET);
}

static void a_reset_behind_lost_data_takes_a_round_trip(void **state) {
    CONNECT();
    a.drops = 1;
    put(&a, 1);
    tcp_reset(&a.tcp);
    assert_int_equal(await_state(&b, TCP_CLOSE), RTT_MS + LATENCY_MS);
}

static void data_for_a_closed_socket_resets_the_connection(void **state) {
    CONNECT();
    tcp_close(&b.tcp, wire.now_ns);
    await_state(&a, TCP_CLOSE_WAIT);
    put(&a, 1);
    assert_int_equal(await_state(&a, TCP_CLOSE), RTT_MS);
    assert_int_equal(a.tcp.error, EPIPE);
    CONNECT();
    b.stops_reading = true;
    put(&a, 1);
    pass(RTT_MS);
    tcp_close(&b.tcp, wire.now_ns);
    await_state(&a, TCP_CLOSE);
    assert_int_equal(a.tcp.error, ECONNRESET);
}

static void time_wait_lasts_a_minute_and_answers_a_repeated_fin(void **state) {
    CONNECT();
    tcp_close(&a.tcp, wire.now_ns);
    await_state(&a, TCP_FIN_WAIT2);
    tcp_close(&b.tcp, wire.now_ns);
    a.drops = 1;
    await_state(&a, TCP_TIME_WAIT);
    uint64_t waited_ms = await_state(&b, TCP_CLOSE);
    assert_int_equal(waited_ms + await_state(&a, TCP_CLOSE), 60000);
    assert_int_equal(a.tcp.error | b.tcp.error | (int)a.resets, 0);
}

static void only_a_closed_socket_stops_waiting_for_the_fin(void **state) {
    CONNECT();
    tcp_shutdown(&a.tcp);
    pass(HOUR_MS);
    put(&b, 5);
    pass(RTT_MS);
    assert_int_equal(a.received, 5);
    tcp_close(&a.tcp, wire.now_ns);
    assert_int_equal(await_state(&a, TCP_CLOSE), 60000);
}

static struct tcp_settings draw_settings(struct prng *p) {
    static const uint32_t sizes[] = {0, 0, 4608, 20000, 400000};
    struct tcp_settings s = defaults;
    s.send_buffer = sizes[prng_below(p, 5)];
    s.receive_buffer = sizes[prng_below(p, 5)];
    s.no_delay = prng_below(p, 2);
    s.cork = !prng_below(p, 8);
    return s;
}

static void act(struct prng *p, struct end *e) {
    e->stops_reading = !prng_below(p, 4);
    e->is_cut = !prng_below(p, 10);
    e->to_write += prng_below(p, prng_below(p, 4) ? 300 : 40000);
}

static void converse(uint64_t seed) {
    struct prng p;
    prng_seed(&p, seed, 1);
    struct tcp_settings of_a = draw_settings(&p);
    begin(of_a, draw_settings(&p));
    prng_seed(&wire.random, seed, 2);
    wire.loss_ppm = (uint32_t)prng_below(&p, 4) * 40000;
    wire.duplicate_ppm = (uint32_t)prng_below(&p, 3) * 100000;
    wire.jitter_ns = prng_below(&p, 2) * prng_below(&p, 300 * NS_PER_MS);
    await_state(&a, TCP_ESTABLISHED);
    await_state(&b, TCP_ESTABLISHED);
    for (int i = 0; i < 40; i++) {
        act(&p, prng_below(&p, 2) ? &a : &b);
        pass(prng_below(&p, 100));
    }
    cut(false);
    a.stops_reading = b.stops_reading = false;
    do {
        serve(&a);
        serve(&b);
        if (a.written == a.to_write) tcp_shutdown(&a.tcp);
        if (b.written == b.to_write) tcp_shutdown(&b.tcp);
    } while (step(HOUR_MS));
    if (a.received != b.to_write || b.received != a.to_write || a.tcp.state != TCP_CLOSE || b.tcp.state != TCP_CLOSE ||
        a.tcp.error || b.tcp.error)
        fail_msg("seed %d: states %d and %d, errors %d and %d", (int)seed, a.tcp.state, b.tcp.state, a.tcp.error,
                 b.tcp.error);
}

static void every_byte_crosses_a_bad_link_and_both_ends_close(void **state) {
    for (uint64_t seed = first_seed(); seed < first_seed() + rounds(1000); seed++) converse(seed);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_lost_syn_is_sent_again_until_the_limit),
        cmocka_unit_test(a_host_without_a_listener_refuses),
        cmocka_unit_test(the_congestion_window_starts_at_ten_segments_and_doubles),
        cmocka_unit_test(the_buffers_grow_with_a_fast_stream),
        cmocka_unit_test(a_message_arrives_in_pieces),
        cmocka_unit_test(later_segments_repair_a_loss_without_a_timeout),
        cmocka_unit_test(a_probe_repairs_a_lost_tail),
        cmocka_unit_test(timeouts_double_until_the_sender_gives_up),
        cmocka_unit_test(the_writes_of_a_cut_arrive_together),
        cmocka_unit_test(a_socket_takes_only_its_buffer_during_a_cut),
        cmocka_unit_test(a_limit_on_unsent_data_stops_the_writer_earlier),
        cmocka_unit_test(data_stops_when_only_the_acknowledgements_are_cut),
        cmocka_unit_test(a_reader_that_stops_closes_the_window),
        cmocka_unit_test(a_probe_replaces_a_lost_window_update),
        cmocka_unit_test(nagle_joins_small_writes),
        cmocka_unit_test(nagle_waits_for_a_delayed_acknowledgement),
        cmocka_unit_test(a_user_timeout_counts_from_the_first_retransmission),
        cmocka_unit_test(a_user_timeout_ends_the_wait_for_a_reader),
        cmocka_unit_test(keepalive_ends_only_a_connection_that_is_cut),
        cmocka_unit_test(a_lost_reset_leaves_the_connection_half_open),
        cmocka_unit_test(a_reset_behind_lost_data_takes_a_round_trip),
        cmocka_unit_test(data_for_a_closed_socket_resets_the_connection),
        cmocka_unit_test(time_wait_lasts_a_minute_and_answers_a_repeated_fin),
        cmocka_unit_test(only_a_closed_socket_stops_waiting_for_the_fin),
        cmocka_unit_test(every_byte_crosses_a_bad_link_and_both_ends_close),
    };
    for (size_t i = 0; i < sizeof pattern; i++) pattern[i] = (uint8_t)(i % PERIOD);
    return cmocka_run_group_tests(tests, nullptr, clear);
}
