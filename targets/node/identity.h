/* Says which node of which cluster a data directory belongs to. A node keeps its identity in a file, and shows it to
 * each peer before they exchange a message.
 *
 * etcd derives the id of a cluster from the addresses of its founders. Here, founders may move, and may know each other
 * by different addresses, such as those of proxies. So each founder's directory gets a random id instead, and every
 * node records the id of each founder when it first meets it. Two nodes belong to one cluster if they have the same
 * name, protocol and number of founders, and have recorded no different ids for any founder.
 *
 * A directory that was lost and made again has a new id, so the same rule keeps its node from voting twice. */
#pragma once

#include "targets/node/catalogue.h"

#define IDENTITY_NAME_BYTES 64

struct identity {
    uint64_t cluster;                       /* the hash of the name */
    char cluster_name[IDENTITY_NAME_BYTES]; /* its beginning, for messages; empty if it is unknown */
    char protocol[VARIANT_TEXT_MAX];
    uint8_t place;
    uint32_t incarnation;            /* 0 on a founder */
    struct members founders;         /* as in --peers; empty if they are unknown */
    uint64_t directories[NODES_MAX]; /* the ids of the founders' directories; 0 until this node has met that one */

    /* The options of the running process that its peers should share. In the file, they mean nothing. */
    uint32_t message_bytes, snapshot_entries;
    uint64_t election_timeout_ns;
};
#define IDENTITY_BYTES_MAX (sizeof(struct identity) + 2 * sizeof(uint32_t))

size_t identity_encode(const struct identity *id, uint8_t out[IDENTITY_BYTES_MAX]);
bool identity_decode(struct bytes payload, struct identity *id); /* ignores the fields that later releases append */

static inline uint64_t identity_own_directory(const struct identity *id) { /* 0 unless it is a founder's */
    return id->incarnation ? 0 : id->directories[id->place];
}
bool identity_has_met_others(const struct identity *id);

enum identity_match {
    IDENTITY_MATCHES,
    IDENTITY_DIFFERS,
    IDENTITY_NEIGHBOUR, /* the other node has a cluster of its own, at other addresses */
    IDENTITY_REPLACED,  /* the other node has known this one with another directory */
};
/* Compares a node's identity with that of a node that should be the member `place`. Unless they match, `why` continues
 * a sentence about the other node, as in "has --protocol raft, but this node has zab". */
enum identity_match identity_compare(const struct identity *own, const struct identity *other, uint8_t place,
                                     struct error *why);
