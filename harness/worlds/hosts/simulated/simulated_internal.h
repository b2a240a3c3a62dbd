/* Private to harness/worlds/hosts/simulated: the host of real processes on a simulated kernel (kernel/).
 *   simulated.c  the host: time, timers and the trace
 *   nodes.c      the nodes' folders and processes
 *   path.c       the programs of the user's PATH
 *   network.c    links between endpoints, and the faults on them
 *   faults.c     conditions of processes, clocks and disks
 *   calls.c      clocks, connections and commands for the functions of a target file
 *   stacks.c     a stack for each call that is under way */
#pragma once

#include <sched.h>

#include "harness/kernel/kernel.h"
#include "harness/worlds/hosts/host.h"
#include "harness/worlds/hosts/simulated/simulated.h"
#include "nemesis/filesystem/filesystem.h"

/* Tags of the host's own timers. */
#define TAG_STACK_DEADLINE HOST_TAG_END
#define TAG_SLOW_TOGGLE (2 * HOST_TAG_END)  /* the node's index is added to it */
#define TAG_EXPIRE_READS (3 * HOST_TAG_END) /* likewise */

struct link {
    struct link_condition condition; /* the sum of the active faults and the link's own jitter */
    uint64_t base_ns, free_at_ns;
    uint32_t faults; /* the number of active faults on this link */
};

struct simulated_node {
    bool stopped_by_slice;
    bool expires_reads; /* its TAG_EXPIRE_READS is set */
    uint32_t slow_percent;
    uint64_t stall_ns; /* added to each sync */
    uint64_t syncs, syncs_disturbed, slices;
};

struct stacks;

struct simulated {
    struct host host;
    const struct world_config *config;
    struct world *world;
    struct faults *faults;
    uint32_t nodes, endpoints;
    struct kernel *kernel;
    struct capture *capture; /* NULL without --pcap */
    struct kernel_events events;
    bool mounted;
    bool begun; /* all nodes have been ready */
    bool tried_debug_registers, lacks_debug_registers;
    struct prng network_prng, sync_prng;
    struct link links[ENDPOINTS_MAX][ENDPOINTS_MAX];
    bool corrupts; /* links_on_data must corrupt the packet that links_on_packet has just passed */
    struct simulated_node node[RUN_NODES_MAX];
    struct world_counters counters;
    cpu_set_t processors; /* the processors that the process could use before it was pinned */
    bool target_kept;     /* the target file has been saved in the run's folder */
    struct third_party_io io;
    struct stacks *stacks;
    uint8_t calling_from; /* the endpoint of the calls that start now */
};

static inline struct simulated *simulated_of(const struct host *h) {
    return (struct simulated *)(uintptr_t)h;
}

/* nodes.c */
int nodes_make(struct simulated *s, struct error *e);
int nodes_show_programs(struct simulated *s, struct error *e); /* call it when the kernel exists */
void nodes_close(struct simulated *s);
int simulated_spawn(struct host *h, uint8_t node, const struct host_program *p, struct error *e);
/* Starts a program for process.run; see third_party_io.run. */
int simulated_run_command(void *simulated, char *const *argv, const int streams[3], int *status, struct error *e);

/* path.c */
#define LINKS_FOLDER SIMULATED_FOLDER "/bin"
#define STANDARD_PATH "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
#define SIMULATED_PATH LINKS_FOLDER ":" STANDARD_PATH
int path_make_links(const struct host *h, struct error *e); /* fills LINKS_FOLDER */
char *path_find(const char *name, struct error *e);         /* like process_find, for SIMULATED_PATH */

/* network.c */
void links_reset(struct simulated *s);
int simulated_link_fault(struct host *h, struct active_fault *f, bool begins, struct error *e);
bool links_on_packet(void *ctx, uint8_t from, uint8_t to, size_t size, uint64_t *delay_ns);
uint32_t links_on_datagram(void *ctx, uint8_t from, uint8_t to, size_t size, uint64_t delay_ns[2]);
void links_describe(void *ctx, uint8_t from, uint8_t to, struct buffer *line);
void links_on_data(void *ctx, uint8_t *data, size_t size);
bool links_on_arrival(void *ctx, uint8_t from, uint8_t to, uint64_t sent_ns);

/* faults.c */
int simulated_refuse_fault(struct host *h, const struct fault_spec *spec, struct error *e);
bool simulated_apply_condition(struct host *h, uint8_t node, enum fault_kind kind, const struct node_condition *c);
struct fault_evidence simulated_evidence(struct host *h, uint8_t node, const struct fault_spec *spec, bool at_end);
struct filesystem *disk_of_node(void *ctx, uint8_t node);
uint64_t faults_on_sync(void *ctx, uint8_t node);
void expire_reads(struct simulated *s, uint8_t node);
void toggle_slow_node(struct simulated *s, uint8_t node);

struct third_party_io make_target_io(struct simulated *s); /* calls.c */

/* stacks.c */
struct stacks *stacks_new(void);
void stacks_free(struct stacks *s); /* abandons the calls in progress */
void stacks_start(struct stacks *s, uint8_t endpoint, void *(*body)(void *), void *arg);
/* Suspends the running stack until a descriptor is ready or the deadline passes. Returns the number of ready ones. */
int stacks_wait(struct stacks *s, struct pollfd *fds, uint32_t count, uint64_t deadline_ns);
uint8_t stacks_endpoint(const struct stacks *s); /* returns the network endpoint of the running stack */
/* Runs each stack that is ready, and returns whether there was one. */
bool stacks_run(struct stacks *s, uint64_t now_ns);
