/* The DNS server that Docker gives each container at 127.0.0.11. It answers over UDP from the names of the nodes, and
 * has no upstream server. Its socket is in the network namespace of one endpoint, so no fault of a link reaches it. */
#pragma once

#include "base/cluster/host_names.h"

struct dns_server {
    const struct host_names *names;
    struct faults *faults; /* only used if the names are dynamic */
    struct prng *random;   /* orders the addresses */
    /* Returns the endpoint that has sent a query from this port, or NODE_NONE for the observer. */
    uint8_t (*asker)(const void *ctx, uint16_t port);
    const void *ctx;
};

/* Binds a non-blocking UDP socket to the server's address. Returns 0, or -1 with errno set. */
int dns_bind(int fd);
/* Answers the queries that wait at that socket. Returns whether there was any query. */
bool dns_serve(int fd, const struct dns_server *server);
