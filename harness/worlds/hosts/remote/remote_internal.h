/* Private to harness/worlds/hosts/remote.
 *   remote.c      the controller: starts and ends the agents, sends them requests, and notices lost and late hosts
 *   node_files.c  the controller's side of the nodes' disks, logs and assertions. No path is translated: a target file
 *                 sees each node's folder as that node does
 *   agent.c       the agent: executes the requests on its local host, and reports
 *   tree.c        turns a folder into small pieces, and back
 *
 * Both ends are the same build, so the data of a message may be a struct. */
#pragma once

#include <uv.h>

#include "harness/worlds/hosts/remote/connect.h"
#include "harness/worlds/hosts/remote/remote.h"

#define NOT_STARTED_STATUS (1 << 8) /* the exit status 1, as waitpid reports it */
#define TARGET_FOLDER "/target"     /* in an agent's folder: copies of files that lie beside the target file */

enum message_type {
    /* To an agent; see execute in agent.c. */
    TO_AGENT_START, /* data: struct agent_start; the agent makes its host and answers FROM_AGENT_READY */
    TO_AGENT_BEGIN, /* time 0, on the agent's clock */
    TO_AGENT_SPAWN,
    TO_AGENT_CONTROL, /* a frame for a node's control socket */
    TO_AGENT_SIGNAL,
    TO_AGENT_KILL,
    TO_AGENT_POWER,
    TO_AGENT_LINK,   /* data: struct fault_spec */
    TO_AGENT_APPLY,  /* data: struct node_condition */
    TO_AGENT_COUNT,  /* data: struct fault_spec */
    TO_AGENT_FINISH, /* the agent adds its final samples */
    TO_AGENT_SYNC,   /* the agent reports all that it has, and answers FROM_AGENT_SYNCED */
    TO_AGENT_DISK,   /* data: struct disk_request */
    TO_AGENT_PIECE,
    TO_AGENT_NEED,
    TO_AGENT_LIBRARIES, /* data: a program; the agent fails if it exists there but cannot be loaded */
    TO_AGENT_DESCRIBE,  /* data: a program; the agent answers FROM_AGENT_PROGRAM, as program_describe does */
    TO_AGENT_IMAGE,     /* keeps the image whose pieces came before, if any; may answer FROM_AGENT_LACKS_IMAGE */
    TO_AGENT_FOLLOW,
    TO_AGENT_FETCH,
    TO_AGENT_TAKEN, /* acknowledges output */

    /* To the controller; see remote_handle. */
    FROM_AGENT_READY,
    FROM_AGENT_EXIT,
    FROM_AGENT_CRASH, /* of a descendant; data: struct process_crash */
    FROM_AGENT_CONTROL,
    FROM_AGENT_APPLIED,   /* when a request of a fault was executed, and its evidence */
    FROM_AGENT_SAMPLE,    /* one that the agent's world got, for example by world_sample */
    FROM_AGENT_NO_EFFECT, /* from world_no_effect */
    FROM_AGENT_COUNTERS,  /* data: struct world_counters */
    FROM_AGENT_PROBLEM,   /* the machine has failed, so the run is unknown */
    FROM_AGENT_SYNCED,
    FROM_AGENT_OUTPUT, /* data: struct output_head, and the text */
    FROM_AGENT_NOTICE,
    FROM_AGENT_PIECE,
    FROM_AGENT_LACKS_IMAGE,
    FROM_AGENT_PROGRAM,
    FROM_AGENT_DISK, /* data: struct disk_counters */
};

struct output_head {  /* begins the data of FROM_AGENT_OUTPUT */
    uint64_t time_ns; /* on the agent's clock */
    uint8_t node, program;
    uint8_t file; /* 0 for the log; otherwise 1 + an index of host_assertion_files */
    uint8_t powerless;
};

struct control {             /* one end of a node's control socket */
    struct channel *channel; /* NULL if it is closed */
    struct link *link;
    uint32_t process;
    uint8_t message, node;
};

struct peer { /* an agent, as the controller sees it */
    struct remote *remote;
    const char *name;
    struct link *link;
    uint32_t nodes;  /* mask of its nodes */
    char *folder;    /* the run's folder on that machine; owned, and NULL until the agent is ready */
    json_t *program; /* the target's on that machine, or NULL */
    uv_poll_t poll;
    bool lost, synced, lacks_image;
    uint64_t late_worst_ns; /* the longest delay of a ping or a request */
    struct world_counters counters;
};

struct remote_node {
    struct peer *peer;
    uint8_t id;
    bool powerless, signalled;
    struct control control;
    uint32_t process[PROGRAMS_MAX]; /* the number of each program's process; 0 if it is down */
};

struct remote {
    struct host_ops ops;          /* the local host's, with those about nodes replaced */
    const struct host_ops *local; /* the original ones */
    struct host *host;
    uint32_t peers_count;
    struct peer peer[NODES_MAX];
    struct remote_node node[NODES_MAX];
    struct tunnel *tunnel;
    bool finished;      /* the run is over */
    uint64_t start_ns;  /* time 0; 0 until then */
    uint32_t processes; /* how many were started */
    uv_timer_t tick;
    uint64_t starved_next_ns;
    struct remote_fault *faults; /* indexed by the fault's id */
    size_t faults_count, faults_capacity;
    struct files *files;
    char problem[640];
};

typedef void controller_handler(struct peer *p, const struct link_message *m);

static inline struct remote *remote_of(const struct host *h) {
    return (struct remote *)(uintptr_t)h->ops;
}

/* Nodes go to the agents in turn. Agents are numbered from 1. */
static inline uint32_t agent_of_node(uint32_t node, uint32_t agents) {
    return node % agents + 1;
}

/* Converts a time of the controller's clock to one of the run. */
static inline uint64_t remote_run_ns(const struct remote *r, uint64_t ns) {
    return r->start_ns && ns > r->start_ns ? ns - r->start_ns : 0;
}

/* Returns the name by which a message refers to an image: that of its folder in the cache. Accepts NULL. */
static inline const char *image_key(const struct container_image *image) {
    return image ? strrchr(image->entry, '/') + 1 : nullptr;
}

static inline json_int_t message_number(const struct link_message *m, const char *key) {
    return json_integer_at(m->json, key);
}

static inline char *message_text(const struct link_message *m) { /* the caller frees it */
    return xformat("%.*s", (int)m->data.size, (const char *)m->data.data);
}

/* Copies the message's data into a struct. Returns false if the sizes differ. */
static inline bool message_struct(const struct link_message *m, void *out, size_t size) {
    if (m->data.size == size) memcpy(out, m->data.data, size);
    return m->data.size == size;
}

struct agent_start { /* the data of TO_AGENT_START */
    struct world_config config;
    struct host_names names;
};

/* remote.c */
struct tunnel_options remote_placement(struct host *h, uint32_t agents, uint32_t self); /* without links and names */
/* Waits until all agents have executed all earlier requests, and handles what they have sent until then. Returns -1 if
 * a host is lost or has failed; `problem` then says why. Do not call it from a handler. */
int remote_sync(struct remote *r);
controller_handler remote_handle; /* passes a message to the handler for its type */
/* Makes the run unknown, with the text "host NAME " and then this one. */
void remote_problem(struct peer *p, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Queues a request for the node's agent, and takes over `json`, which must be an object. */
void request_for_node(struct host *h, uint8_t node, enum message_type type, json_t *json, struct bytes data);
/* Each end of the control socket of `harrow node` has a socket, and passes on its frames. This takes over the socket,
 * and sends its frames as messages of this type. */
void control_open(struct control *c, struct host *h, int fd, struct link *link, enum message_type message, uint8_t node,
                  uint32_t process);
void control_deliver(struct control *c, const struct link_message *m); /* unless it is for an earlier process */
void control_close(struct control *c);

/* node_files.c */
/* Call it when all agents are ready. Fills in host.files and the nodes' part of the layout. */
[[nodiscard]] int files_open(struct remote *r, struct error *e);
/* Kills the nodes, and brings back captures, recordings and, unless world.discards_disks, the disks. */
void files_close(struct remote *r);
controller_handler files_on_output, files_on_notice, files_on_piece;

/* tree.c keeps files, folders and symbolic links, but no owners, times and hard links. Whatever the pieces hold, the
 * writer changes nothing outside its folder and follows no symbolic link. */
/* Calls `send` for each piece of the entries whose names match the shell pattern, and of all below them. */
[[nodiscard]] int tree_read(const char *folder, const char *pattern, void (*send)(void *ctx, struct bytes piece),
                            void *ctx, struct error *e);

struct tree_writer {
    char folder[600], pattern[32]; /* the folder must exist; other entries than those that match are refused */
    bool replace;                  /* otherwise a file that exists stays as it is */
    bool links;                    /* whether to accept symbolic links */
    bool sync;
    bool skips; /* the current file exists already */
};
[[nodiscard]] int tree_write(struct tree_writer *w, struct bytes piece, struct error *e);
