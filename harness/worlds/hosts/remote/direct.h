/*
 * Direct links between the hosts of a run, over UDP and IPv4. Every datagram is encrypted and authenticated with the
 * run's secret, and is accepted once, by the one host for which it was made. All functions may be called from any
 * thread.
 */
#pragma once

#include "nemesis/switch/switch.h"

#define DIRECT_HOSTS_MAX ENDPOINTS_MAX
#define DIRECT_SECRET_BYTES 32u
#define DIRECT_ADDRESSES_MAX 16u
#define DIRECT_SEARCH_NS (10 * NS_PER_S) /* how long a host's addresses are probed */

struct direct;
struct direct_offer { /* where a host may be reached, in network byte order */
    uint16_t port, count;
    uint32_t address[DIRECT_ADDRESSES_MAX];
};
struct direct_status {
    uint32_t reached;  /* a mask of the hosts that answer probes */
    uint32_t broken;   /* a mask of the hosts that stopped answering at some time */
    uint64_t rejected; /* datagrams that were forged, altered, replayed or meant for another host */
};

/* Takes over `socket`, an unbound UDP socket or -1. Packets that arrive go to the switch. */
struct direct *direct_new(uint8_t self, int socket, struct net_switch *net_switch);
void direct_free(struct direct *d);
void direct_make_secret(uint8_t secret[DIRECT_SECRET_BYTES]);
/* Opens a port, once. Returns an offer for the other hosts, which has no addresses if that failed. */
struct direct_offer direct_open(struct direct *d, const uint8_t secret[DIRECT_SECRET_BYTES]);
void direct_add_host(struct direct *d, uint8_t host, const struct direct_offer *offer); /* starts to probe it */
bool direct_send(struct direct *d, uint8_t host, struct bytes packet); /* false if there is no link to the host now */
struct direct_status direct_status(struct direct *d);
