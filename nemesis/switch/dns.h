/* The DNS server that Docker gives each container at 127.0.0.11. It answers from the names of the nodes and routes, and
 * has no upstream server. Its sockets are in the network namespace of one endpoint, so no link fault reaches it. */
#pragma once

#include "base/cluster/host_names.h"

#define DNS_SERVER_ADDRESS 0x7f00000bu /* 127.0.0.11 */
#define DNS_PORT 53

struct dns_server {
    const struct host_names *names;
    struct faults *faults; /* only used if the names are dynamic */
    struct prng *random;   /* orders the addresses */
    /* Returns the endpoint that has sent a query from this port, or NODE_NONE for the observer. */
    uint8_t (*asker)(const void *ctx, uint16_t port);
    const void *ctx;
};

/* Binds a socket to the server's address. Returns 0, or -1 with errno set. */
int dns_bind(int fd);
/* Answers the queries that wait at a non-blocking UDP socket. Returns whether there was any query. */
bool dns_serve(int fd, const struct dns_server *server);
/* Appends the answers to the complete queries that a TCP client at this port has sent. Returns the size of those. */
size_t dns_serve_stream(const struct dns_server *server, uint16_t port, struct bytes received, struct buffer *answers);
