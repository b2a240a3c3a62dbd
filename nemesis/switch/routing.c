/* Applies nat.h to the frames that the switch reads. A refusal, and a frame for its own sender, cross no link. */
#include "nemesis/switch/internal.h"

#include <net/ethernet.h>
#include <netinet/tcp.h>

static void send_back(struct net_switch *s, uint8_t endpoint, uint8_t *frame, size_t size) {
    memcpy(frame, s->options.ports[endpoint].mac, ETH_ALEN);
    inject_frame(s, endpoint, bytes_of(frame, size), (struct send_info){.from = endpoint, .due_ns = s->now_ns});
}

/* `copy` is one of the frame. */
static void refuse(struct net_switch *s, uint8_t from, struct bytes frame, uint8_t *copy) {
    struct segment tcp;
    if (!read_segment(frame, &tcp)) {
        send_back(s, from, copy, ETHERNET_HEADER_BYTES + nat_refuse(ip_packet_of(copy, frame.size)));
        return;
    }
    struct forged_segment reset = {TH_RST | TH_ACK, tcp.acknowledged, tcp.sequence + 1};
    send_back(s, from, copy, forge_segment(copy, frame, true, reset).size);
}

struct bytes route_frame(struct net_switch *s, uint8_t from, struct bytes frame, uint8_t room[FRAME_BYTES_MAX]) {
    uint8_t to;
    if (frame.size <= ETHERNET_HEADER_BYTES || (frame.data[12] << 8 | frame.data[13]) != ETHERTYPE_IP) return frame;
    memcpy(room, frame.data, frame.size);
    enum nat_verdict verdict = nat_on_departure(s->nat, from, ip_packet_of(room, frame.size), s->now_ns, &to);
    if (verdict == NAT_UNROUTED) return bytes_of(room, frame.size);

    if (verdict == NAT_REFUSED) {
        refuse(s, from, frame, room);
    } else if (to == from) {
        send_back(s, from, room, frame.size);
    } else {
        memcpy(room, s->options.ports[to].mac, ETH_ALEN);
        return bytes_of(room, frame.size);
    }
    return bytes_of(room, 0);
}
