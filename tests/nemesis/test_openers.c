/* Tests which packets count as replies. */
/* Tier: check */
#include <netinet/ip.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "nemesis/openers.h"

enum { A, B, C };

#define TCP(from, to, bits)                                                                                            \
    ((struct wire_packet){.segment = &(struct segment){.from_port = (from), .to_port = (to), .flags = (bits)}})

static void a_connection_belongs_to_the_sender_of_its_syn(void **state) {
    const uint64_t later_ns = 100 * UDP_FLOW_IDLE_NS;
    struct openers o = {};
    openers_note_arrival(&o, A, B, TCP(5000, 80, TH_SYN), 0);
    openers_note_arrival(&o, B, A, TCP(80, 5000, TH_SYN | TH_ACK), 0);
    assert_true(is_from_opener(&o, A, B, TCP(5000, 80, TH_ACK), later_ns));
    assert_false(is_from_opener(&o, B, A, TCP(80, 5000, TH_ACK), later_ns));
    assert_true(is_from_opener(&o, C, A, TCP(80, 5000, TH_ACK), later_ns));

    assert_true(is_from_opener(&o, B, A, TCP(80, 5000, TH_SYN), later_ns));
    openers_note_arrival(&o, B, A, TCP(80, 5000, TH_SYN), later_ns);
    assert_true(is_from_opener(&o, B, A, TCP(80, 5000, TH_ACK), later_ns));
    assert_false(is_from_opener(&o, A, B, TCP(5000, 80, TH_ACK), later_ns));
    openers_free(&o);
}

static void a_udp_flow_ends_when_both_sides_are_silent(void **state) {
    const uint64_t idle_ns = UDP_FLOW_IDLE_NS;
    struct {
        struct iphdr ip;
        uint16_t udp[4];
    } gossip = {{.ihl = 5, .protocol = IPPROTO_UDP}, {htons(7946), htons(7946)}};
    struct wire_packet p = {.ipv4 = bytes_of(&gossip, sizeof gossip)};
    struct openers o = {};
    assert_true(is_from_opener(&o, B, A, p, 0));
    openers_note_arrival(&o, A, B, p, 0);
    openers_note_arrival(&o, B, A, p, idle_ns - 1);
    assert_true(is_from_opener(&o, A, B, p, idle_ns + 1));
    assert_false(is_from_opener(&o, B, A, p, idle_ns + 1));
    assert_true(is_from_opener(&o, B, A, p, 2 * idle_ns));

    gossip.ip.protocol = IPPROTO_ICMP;
    assert_false(is_from_opener(&o, A, B, p, 0));
    openers_free(&o);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_connection_belongs_to_the_sender_of_its_syn),
        cmocka_unit_test(a_udp_flow_ends_when_both_sides_are_silent),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
