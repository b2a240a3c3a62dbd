/* The commands of clients that a replica has proposed and not yet answered. The protocol knows each by its id in
 * this table, so a client's retry can take the place of the earlier try, and the command is replicated only once. */
#pragma once

#include "targets/node/admission.h"

struct proposed {
    uint64_t token; /* of the client's latest try; 0 if this entry is free */
    uint64_t session, sequence;
    struct ticket ticket;
    uint32_t next_free;
    uint16_t uses; /* of this entry */
};

enum { PROPOSALS_BUCKETS = 8192 };

struct proposals { /* zero-initialize */
    struct proposed *items;
    uint32_t count, capacity;
    uint32_t first_free; /* its number plus one; 0: none */
    /* For each session, the number of its latest command. It may be outdated, or belong to another session. Sessions
     * have consecutive numbers, so those in use rarely share a bucket. */
    uint32_t latest[PROPOSALS_BUCKETS];
};

uint64_t proposals_add(struct proposals *all, struct proposed p); /* returns its id, which is below 2^48 */
/* Returns false if the command was removed before. A faulty protocol may answer it twice. */
bool proposals_remove(struct proposals *all, uint64_t id, struct proposed *out);
/* Returns the command with this session and sequence number, or NULL. A command without a session is never found. */
struct proposed *proposals_find(const struct proposals *all, uint64_t session, uint64_t sequence);
void proposals_clear(struct proposals *all);
void proposals_free(struct proposals *all);
