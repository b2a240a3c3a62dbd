/* What a world is made from: the scenario's settings, and the files that the run wants. */
#pragma once

#include "base/cluster/node_metrics.h"
#include "base/cluster/store_limits.h"
#include "base/json.h"
#include "harness/worlds/test_events.h"
#include "nemesis/capture.h"
#include "nemesis/fault.h"
#include "nemesis/filesystem/type.h"
#include "nemesis/io_steps.h"

#define REGION_NAME_MAX 32
#define SCENARIO_CLIENTS_MAX 4096u

/* The regions in which nodes and clients are, and the latencies between them. Clients prefer the nodes of their own
 * region. Clients are numbered region by region; a process belongs to the region of client `process % clients`. */
struct regions {
    uint32_t count; /* 0: no regions, and the other members are unused */
    char name[REGIONS_MAX][REGION_NAME_MAX];
    uint8_t of_node[NODES_MAX];
    uint32_t clients[REGIONS_MAX]; /* the number of clients in each region */
    bool weighted; /* the scenario gave those numbers, and the rate is shared like them; otherwise equally */
    uint64_t one_way_ns[REGIONS_MAX][REGIONS_MAX];
};

/* Returns the mask of the nodes in the named region, or 0 if the region does not exist or has no nodes. */
uint32_t regions_nodes(const struct regions *r, uint32_t nodes, const char *name);
/* Returns the region of a client process, or 0 if there are no regions. */
uint32_t regions_of_process(const struct regions *r, uint32_t process);
/* Returns the number of endpoints (nemesis/fault.h): one for each node, and one for the clients of each region. */
uint32_t regions_endpoints(const struct regions *r, uint32_t nodes);
uint8_t regions_client_endpoint(const struct regions *r, uint32_t nodes, uint32_t client);
/* Returns the one-way latency between two endpoints, or `otherwise_ns` if there are no regions. */
uint64_t regions_latency_ns(const struct regions *r, uint32_t nodes, uint32_t from, uint32_t to, uint64_t otherwise_ns);
/* Lists all nodes in the order in which a client tries them, nearest first. Among equally near nodes, each client
 * starts with a different one. */
void regions_nearest(const struct regions *r, uint32_t nodes, uint32_t client, uint8_t out[NODES_MAX]);
/* Returns the node that a client tries first if only the nodes of the mask `serving` exist. */
uint8_t regions_own_node(const struct regions *r, uint32_t serving, uint32_t client);

/* Returns a JSON list with one object for each region: name, nodes (numbered from 1), clients (a count) and rtt_ms
 * (the round-trip time to each region). */
json_t *regions_json(const struct regions *r, uint32_t nodes);

enum cost {               /* what a simulated node spends processor time on */
            COST_MESSAGE, /* sending or receiving a message */
            COST_BYTE,    /* a byte of such a message */
            COST_SYNC,    /* starting a sync of the disk */
            COST_READ,    /* executing a command that only reads */
            COST_WRITE,   /* executing another command, on the node that got it from the client */
            COST_APPLY,   /* executing that command on any other node */
            COSTS
};

enum topology { /* the neighbors that node programs are told to use for broadcasts */
                TOPOLOGY_NONE,
                TOPOLOGY_GRID,
                TOPOLOGY_LINE,
                TOPOLOGY_TOTAL,
                TOPOLOGY_TREE,
                TOPOLOGY_TREE2,
                TOPOLOGY_TREE3,
                TOPOLOGY_TREE4,
                TOPOLOGIES
};

struct hosts_options { /* --hosts, --connect and --links as they were given, or NULL */
    const char *names, *connect, *links;
};

enum backend {                    /* what runs the nodes */
               BACKEND_SIMULATOR, /* the simulator of the bundled protocols */
               BACKEND_KERNEL,    /* processes on the simulated kernel */
               BACKEND_LOCAL,     /* processes in real time */
               BACKEND_HOSTS,     /* the same on several machines */
               BACKENDS,
};
static inline bool backend_is_real_time(enum backend b) {
    return b == BACKEND_LOCAL || b == BACKEND_HOSTS;
}

struct world_output {         /* what a world keeps of a run; the caller owns the strings */
    const char *folder;       /* for the run's files, or NULL */
    const char *disks_folder; /* the simulated disks are copied here at the end; may be NULL */
    bool pcap;                /* capture all links in pcap files */
    uint32_t pcap_snap_bytes; /* bytes to capture of each frame; 0: all */
    const char *pcap_folder;  /* for the captures in simulated time */
    bool keeps_disks;         /* also those that may hold secrets */
    bool record;              /* only in real time: record the inputs of each bundled node */
    bool skip_hash;           /* the caller does not need trace_hash, so the world may skip hashing */
};

/* A bit of world_config.needs that is no capability: the scenario may delete a pod with a grace period. Stored runs
 * have this bit. */
#define NEEDS_POD_SLOTS (UINT32_C(1) << 31)

/* The settings of a world, mostly from the scenario. A zero selects the target's default. */
struct world_config {
    /* What runs. */
    const char *target; /* such as "raft" or "etcd:reads=serializable" */
    const char *mutant; /* "" for the correct code */
    uint32_t nodes;     /* all places, including the spare ones: 1..NODES_MAX */
    uint32_t spares;    /* the last places have no node at first; changes of the members use them */
    uint32_t twins;     /* 0, or equal to `spares`: twins use those places instead (nemesis/twins.h) */
    uint32_t needs;     /* mask of the faults that the scenario may start */
    struct hosts_options hosts;
    uint64_t seed;
    /* Derive random numbers from the node or link and the time, not from one stream. A small change of the scenario
     * then changes little of the run. */
    bool stable;
    bool invariants; /* check invariants during the run */

    /* The clients. */
    uint32_t clients;          /* client slots, 1..4096 */
    bool clients_pinned;       /* a client asks its own node only (slot % nodes) and does not follow redirects */
    bool clients_stay_on_side; /* a client asks only nodes on its own node's side of a partition (see roster) */
    uint64_t op_timeout_ns;    /* the time after which an operation ends as `info` */
    uint64_t try_timeout_ns;   /* the time after which the client tries the next node */
    uint64_t late_after_ns;    /* only for the metrics; 0 for their default */
    bool traceparent;          /* HTTP requests of operations carry the ids of their spans */
    bool preconnect;           /* idle clients open their sessions and connections before they are needed */
    bool extra_reads;          /* the run reads from nodes that are cut off */
    uint32_t extra_clients;    /* how many of `clients`, the last ones, the run has added: equally many for each node */
    uint32_t idle_clients;     /* how many of those, the last ones, start no client program before they are used */
    uint32_t probes;           /* how many probes of steps may run at the same time */
    struct tests_config tests;

    /* The configuration of the nodes. */
    bool halts_at_start_crash; /* a crash during the start halts the run; otherwise, the start fails */
    bool early_faults;         /* time 0 is when their processes have started, and not when they are ready */
    enum read_mode reads;
    uint64_t election_timeout_ns, heartbeat_ns;
    bool timeouts_given;          /* the scenario sets one of these two */
    uint32_t clock_drift_ppm_max; /* the drift that lease reads tolerate */
    uint32_t snapshot_entries;    /* nodes take a snapshot after this many applied entries */
    uint32_t snapshot_bytes;      /* snapshots of a larger store are incremental; 0: never */
    uint32_t message_bytes;       /* the largest message between nodes; limits the batch of an append */
    bool message_bytes_given;     /* the scenario sets it; otherwise a node process allows larger messages */
    uint32_t log_entries;         /* capacity of a simulated node's log, a power of two; 0: the maximum */
    uint32_t segment_bytes;       /* a simulated node begins a new file of its log beyond this size; 0: 8 MiB */
    struct store_limits store;    /* of a simulated node */
    uint32_t quota_bytes;         /* of its store; 0: KV_QUOTA_BYTES */
    enum topology topology;

    /* Their links, disks and processors. */
    uint64_t latency_ns, jitter_ns;    /* the one-way delay between any two endpoints, if there are no regions */
    struct regions regions;            /* if there are regions, their latencies replace latency_ns */
    uint64_t bandwidth;                /* bytes per second on each link, in each direction; 0: no limit */
    uint64_t sync_min_ns, sync_max_ns; /* duration of a disk sync */
    bool network_given, sync_given;    /* the scenario sets these delays; otherwise real time adds none */
    uint64_t writeback_ns;             /* changes of files become durable by themselves at this age; 0: never */
    enum filesystem_type filesystem;   /* what a power loss imitates */
    bool folder_sync;                  /* in place of that, it keeps only what POSIX promises */
    uint64_t disk_seed;                /* if not 0, the disks of real processes draw other fates for the same seed */
    uint64_t costs_ps[COSTS];          /* in picoseconds; if all are 0, a step takes no time */
    uint32_t processors;               /* how many a third-party node sees in simulated time */

    struct metrics_request metrics;
    struct world_output output;
};

static inline bool world_has_costs(const struct world_config *c) {
    uint64_t any = 0;
    for (size_t i = 0; i < COSTS; i++) any |= c->costs_ps[i];
    return any != 0;
}

static inline struct capture *world_capture_new(const struct world_config *c, struct error *e) {
    return capture_new(c->output.pcap_folder, c->nodes, regions_endpoints(&c->regions, c->nodes),
                       c->output.pcap_snap_bytes, e);
}
