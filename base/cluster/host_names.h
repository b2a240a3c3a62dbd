/* The names and fixed addresses of the nodes of a target with services. It is plain data, so that it can be sent to
 * another machine. Each function also takes NULL, for a target whose nodes are only called n1, n2 and so on.
 *
 * A run in which names or addresses may change has a "dynamic" copy of its own, even without services. */
#pragma once

#include "base/base.h"
#include "base/cluster/pod_slots.h"

#define FIXED_ADDRESSES_MAX 4u           /* of one node; a Compose file gives it one in each of its networks */
#define OWN_NETWORK UINT32_C(0x0a4d0000) /* 10.77.0.0, from which harrow assigns all other addresses */
#define OWN_NETWORK_PREFIX 24
#define PUBLISHED_PORTS_MAX 128u /* of all services */
#define OWN_ADDRESSES (1u << (32 - OWN_NETWORK_PREFIX))
#define MOVED_FIRST 101u /* nodes that move get 10.77.0.101 and the following addresses in turn */
#define MOVED_COUNT 128u /* the TLS certificate lists them all */
#define NOBODYS_ADDRESS 254u

/* Who has which address of harrow's network. An address is its last byte here, and 0 stands for a node's fixed ones.
 * Only the main thread writes; the threads of a target file read the atomic members. */
struct address_table {
    uint32_t nodes; /* 0 unless the names are dynamic */
    _Atomic uint32_t moves;
    _Atomic uint8_t owner[OWN_ADDRESSES]; /* a node, or NODE_NONE; the other endpoints never move */
    _Atomic uint8_t current[NODES_MAX];   /* any other address that a node owns was left to it by a move */
    uint8_t previous[NODES_MAX];          /* before its latest move */
    uint8_t listed[NODES_MAX];            /* to which its names lead */
    uint32_t assigned;                    /* counts the turns of the addresses for moves */
    _Atomic uint32_t running;             /* mask of the nodes */
    /* These masks are only kept if there are routes. */
    _Atomic uint32_t present;  /* the nodes that run, and the pods that have an address */
    _Atomic uint32_t ready;    /* the part of them that gets traffic */
    _Atomic uint32_t draining; /* the pods that are terminating, but still pass their readiness probes */
};

struct host_names {
    uint32_t count;
    struct named_host {
        char hostname[65];                           /* Linux allows 64 bytes */
        char all[1024];                              /* each name that leads to it, after a space */
        char extra_hosts[1024];                      /* lines that only its own /etc/hosts has */
        uint32_t addresses[FIXED_ADDRESSES_MAX + 1]; /* each is an s_addr; 0 ends the list */
    } node[NODES_MAX];
    uint32_t published_count;
    struct published_port { /* on the clients' host, localhost:outer leads to the node's TCP port `inner` */
        uint16_t outer, inner;
        uint8_t node;
    } published[PUBLISHED_PORTS_MAX];
    struct address_table table;
    const struct routes *routes;   /* borrowed; NULL without that field, and so on another machine; see routes.h */
    const struct pod_slots *slots; /* borrowed; NULL unless the run has extra slots, which count as nodes here */
};

static inline bool host_names_are_dynamic(const struct host_names *names) {
    return names && names->table.nodes;
}

static inline const struct pod_slots *host_names_slots(const struct host_names *names) {
    return names ? names->slots : nullptr;
}

static inline uint32_t host_names_moves(const struct host_names *names) {
    return names ? names->table.moves : 0;
}

struct host_names *host_names_dynamic_copy(const struct host_names *names, uint32_t nodes); /* the caller frees it */
/* Gives a node a new address, and its old one to `heir`, which may be NODE_NONE. Its names do not follow. */
void host_names_move(struct host_names *names, uint8_t node, uint8_t heir);

struct address_text {
    char text[sizeof "255.255.255.255"];
};
struct address_text address_text_of(uint32_t address); /* takes an s_addr */
uint32_t own_network_address(uint32_t last_byte);      /* returns an s_addr */
bool is_in_own_network(uint32_t address);              /* takes an s_addr */
/* Returns an endpoint's i-th address as an s_addr, or 0 after the last. Its names lead to the first. */
uint32_t host_names_address(const struct host_names *names, uint32_t endpoint, uint32_t i);
bool host_names_has_address(const struct host_names *names, uint32_t endpoint, uint32_t address);
/* Returns the mask of the nodes that have this name, in any letter case. */
uint32_t host_names_find(const struct host_names *names, struct bytes name);
const struct published_port *host_names_published(const struct host_names *names, uint16_t outer); /* or NULL */
