/* Tracks who opened each TCP connection and UDP flow, as a stateful firewall does, for link faults with `from_opener`.
 * The switch and the simulated network show it every packet that arrives, so it knows connections that are older than
 * the fault. A packet that never arrives opens nothing. */
#pragma once

#include "nemesis/capture.h"

#define UDP_FLOW_IDLE_NS (30 * NS_PER_S) /* then a flow ends; the default of Linux's nf_conntrack_udp_timeout */

struct openers {        /* starts as all zero */
    struct map64 flows; /* when each one ends, by protocol, opener, its port and its peer; the ports bound its size */
};

void openers_note_arrival(struct openers *o, uint8_t from, uint8_t to, struct wire_packet p, uint64_t now_ns);
/* False for a reply. Also false for what has no ports: ICMP, and later fragments, which are useless by themselves. */
bool is_from_opener(const struct openers *o, uint8_t from, uint8_t to, struct wire_packet p, uint64_t now_ns);
void openers_free(struct openers *o);
