/*
 * A network of endpoints. Each has its own network namespace and a veth whose other end is in the namespace `fabric`.
 * IP addresses are 10.77.0.(endpoint + 1), MAC addresses 02:68:72:00:00:(endpoint + 1). Permanent neighbour entries
 * replace ARP. Endpoints compute transmit checksums, which veth would otherwise leave out, so that the switch forwards
 * valid frames.
 *
 * A node with fixed addresses has those instead. There is never a gateway: an endpoint gets a route to each single
 * address of another that is outside its own subnet.
 */
#pragma once

#include <netinet/in.h>

#include "base/cluster/host_names.h"
#include "nemesis/process/confinement.h"
#include "nemesis/switch/switch.h"

struct network {
    uint32_t endpoints, remote;
    int fabric;                           /* the descriptor of the switch's network namespace */
    int endpoint[SWITCH_PORTS_MAX];       /* the descriptor of each endpoint's network namespace; -1 if remote */
    char interface[SWITCH_PORTS_MAX][16]; /* the names of the veth ends in the fabric */
    uint8_t mac[SWITCH_PORTS_MAX][6];
    char address[SWITCH_PORTS_MAX][16];
    uint8_t identity[SWITCH_PORTS_MAX]; /* the endpoint whose addresses it has: itself, unless it is a twin */
    const struct host_names *names;
    uint8_t owner[OWN_ADDRESSES]; /* with dynamic names: the state of their table that Linux has */
    bool without_arp, has_multicast;
};

struct network_options {
    uint32_t endpoints;
    uint32_t remote; /* a mask of the endpoints on other machines: they get an address, but no namespace */
    bool bridge;     /* connect the endpoints with a kernel bridge, as a baseline for benchmarks */
    const struct host_names *names; /* borrowed; may be NULL */
    bool without_arp;   /* a packet to an address that nobody has just leaves, and causes no error seconds later */
    bool has_multicast; /* a socket can send to a group or broadcast, and join a group, without naming an interface */
};
/* Builds the network. Call it after namespaces_enter, or as root. The calling thread keeps its network namespace. */
[[nodiscard]] int network_make(struct network *n, const struct network_options *o, struct error *e);
void network_free(struct network *n);
/* Moves the calling thread into a network namespace. */
[[nodiscard]] int network_enter(int namespace_fd, struct error *e);
/* Gives all endpoints the addresses, neighbours and routes that follow from a change of the address table. */
[[nodiscard]] int network_update(struct network *n, struct error *e);
/* Gives `twin` the addresses of `original` in place of its own. The others still send to the original's MAC address. */
[[nodiscard]] int network_share_address(struct network *n, uint8_t twin, uint8_t original, struct error *e);
/* Destroys all TCP sockets of an endpoint, as a restart of its machine would. Returns false if Linux cannot. */
bool network_forget_connections(const struct network *n, uint32_t endpoint);
struct sockaddr_in network_address(const struct network *n, uint32_t endpoint, uint16_t port);
/* Returns a socket bound to the endpoint's address; port 0 means any. Moves the calling thread into the fabric. */
[[nodiscard]] int network_socket(const struct network *n, uint32_t endpoint, int type, uint16_t port, struct error *e);
/* Connects the endpoints with a switch, and fills in o->ports. Moves the calling thread into the fabric. */
struct net_switch *network_switch(const struct network *n, struct switch_options *o, struct error *e);
/* Creates the confinement of an endpoint, in which the names of all nodes resolve. The first `nodes` endpoints are
 * named by `names` or else n1, n2 and so on, and the others "client". On failure, returns NULL and sets e. */
struct confinement *network_confine(const struct network *n, uint32_t nodes, uint32_t endpoint, struct error *e);
/* With routes, a node's /etc/hosts has its own address. Call this after the node has moved. */
[[nodiscard]] int network_update_hosts_file(const struct host_names *names, uint8_t node, struct confinement *c,
                                            struct error *e);
