/* The node process: one replica of the bundled store as a real process on libuv, with peers and clients over TCP
 * (wire.h), its log in a folder, metrics over HTTP, and a line of JSON on standard error for every event. */
#pragma once

#include <jansson.h>
#include <netinet/in.h>

#include "targets/node/replica.h"

enum log_level { LOG_ERROR, LOG_WARNING, LOG_INFO, LOG_DEBUG };

struct node_options {
    uint8_t self;                          /* counts from 0 */
    uint8_t nodes;                         /* the number of founders; 0 on a node that joins */
    struct sockaddr_in peers[NODES_MAX];   /* where the founders and this node listen for other nodes */
    struct sockaddr_in clients[NODES_MAX]; /* where they listen for clients */
    struct sockaddr_in join[NODES_MAX];    /* nodes to ask; without any, a node that joins waits to be added */
    uint32_t join_count;
    bool as_learner;       /* it asks to join without a vote */
    uint32_t incarnation;  /* of a node that joins with an empty folder; 0: a random one */
    uint16_t metrics_port; /* on the host of our peer address; 0: none */
    const char *data;      /* the data folder; created if missing */
    const char *cluster;   /* a name: connections of other clusters are refused */
    const struct protocol *protocol;
    uint8_t settings[PROTOCOL_SETTINGS_MAX]; /* as in struct config */
    const struct mutant *mutant;             /* NULL: correct code */
    uint64_t election_timeout_ns, heartbeat_ns;
    enum read_mode reads;
    uint32_t clock_drift_ppm_max, message_bytes;
    uint32_t snapshot_entries; /* 0: as many as the log has room for */
    uint32_t snapshot_bytes;   /* as in struct config */
    uint32_t segment_bytes;    /* as in struct wal_options */
    uint64_t seed;
    /* A socket to the parent process, or -1. The node sends STATUS frames on it, and stops when it closes. */
    int control;
    const char *record; /* the file that records all inputs (record.h), or NULL */
    uint64_t record_bytes_max;
    enum log_level log_level;
};

/* The exit statuses of a node process. */
enum { NODE_STOPPED = 0, NODE_DISK_FAILED = 1, NODE_REFUSED = 2, NODE_ASSERTION = 3 };

#define NODE_PROTOCOL_DEFAULT "raft"
#define NODE_CLUSTER_DEFAULT "harrow"
#define NODE_IDENTITY_NAME "identity" /* a file in the data folder */
#define NODE_IDENTITY_BYTES_MAX 4096  /* with room for the fields of later releases */
#define NODE_MESSAGE_BYTES_MIN 512u
#define NODE_MESSAGE_BYTES_MAX (1u << 20)

/* Runs until SIGTERM, SIGINT, the end of `control`, or a fatal error. Returns the exit status, and sets e unless that
 * is NODE_STOPPED. NODE_REFUSED means that the node could not start, because of its address, its folder or its log,
 * that its peers refuse it, or that it could not join. */
[[nodiscard]] int node_run(const struct node_options *o, struct error *e);

/* The id that HELLO carries for a cluster of this name. A client may send 0 instead. */
uint64_t node_cluster_id(const char *name);

json_t *members_json(const struct members *m, uint8_t leader);      /* a list, as GET /members shows it */
const char *member_status(const struct members *m, uint32_t place); /* voter, outgoing or learner */
