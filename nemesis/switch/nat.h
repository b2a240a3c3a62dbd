/* Translates the addresses of routes in IPv4 packets, as kube-proxy's rules and Linux's connection tracking do. The
 * switch uses it for all packets, and the simulated kernel for those of UDP.
 *
 * A request is translated when it leaves the client, and a reply when it arrives there. So the links, and their faults,
 * see only the real addresses and ports. */
#pragma once

#include "base/cluster/routes.h"

#define NAT_REFUSAL_BYTES_MAX 96u

struct ip_packet {
    uint8_t *data;
    size_t size;
};

struct nat;
struct nat *nat_new(const struct host_names *names, uint64_t seed); /* returns NULL if they have no routes */
void nat_free(struct nat *n);                                       /* accepts NULL */
struct prng *nat_random(struct nat *n);                             /* for route_choose */

enum nat_verdict {
    NAT_UNROUTED, /* it goes where its address says */
    NAT_ROUTED,   /* it goes to the endpoint *to, which may be its sender */
    NAT_REFUSED,  /* no node serves its port */
};
enum nat_verdict nat_on_departure(struct nat *n, uint8_t from, struct ip_packet p, uint64_t now_ns, uint8_t *to);
void nat_on_arrival(struct nat *n, struct ip_packet p);
/* Turns a refused packet into the ICMP message "port unreachable", and returns its size. The packet must have room for
 * NAT_REFUSAL_BYTES_MAX. */
size_t nat_refuse(struct ip_packet p);
