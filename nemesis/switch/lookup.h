/* Decides what a name means to the endpoint that asks, given the moves of nodes and the active faults. */
#pragma once

#include "base/cluster/routes.h"
#include "nemesis/active.h"

struct lookup {
    enum { LOOKUP_FOUND, LOOKUP_FAILED, LOOKUP_NO_SUCH_NAME, LOOKUP_UNANSWERED } status;
    uint32_t count, addresses[NODES_MAX]; /* each is an s_addr; the rest is zero */
};

/* `asker` is an endpoint, or NODE_NONE for the observer. Counts the evidence of the faults. */
struct lookup lookup_name(const struct host_names *names, struct faults *faults, uint8_t asker, const char *name);
/* Returns the name of the node or route for a name such as 1.0.77.10.in-addr.arpa, or an empty one. */
struct dns_name lookup_reverse(const struct host_names *names, const char *name);
