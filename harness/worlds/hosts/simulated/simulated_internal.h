/* Private to harness/worlds/hosts/simulated: the host of real processes on a simulated kernel (kernel/).
 *   simulated.c  the host: time, timers and the trace
 *   nodes.c      the nodes' folders, programs and processes
 *   faults.c     conditions of links, processes, clocks and disks
 *   calls.c      stacks, clocks, connections and commands for the functions of a target file
 *   channels.c   the connections to `harrow node` */
#pragma once

#include "harness/kernel/kernel.h"
#include "harness/worlds/hosts/host.h"
#include "harness/worlds/hosts/simulated/simulated.h"
#include "nemesis/openers.h"

/* Tags of the host's own timers. */
#define TAG_RUN_CLIENTS HOST_TAG_END
#define TAG_SLOW_TOGGLE (2 * HOST_TAG_END)  /* node + cycle * NODES_MAX is added to it */
#define TAG_EXPIRE_READS (3 * HOST_TAG_END) /* likewise */

struct simulated_link {
    struct link_condition condition; /* the sum of the active faults and the link's own jitter */
    uint64_t base_ns;
    struct link_queue queue;
    uint32_t faults; /* the number of active faults on this link */
    bool has_had_fault;
};

struct link_filter {                           /* of an active fault; all zero if it has none */
    struct filter *compiled;                   /* NULL if it has only from_opener */
    struct link_queue (*lanes)[LINK_ENDS_MAX]; /* of the matching packets, by sender and receiver */
};

struct simulated_node {
    struct duty_cycle {
        uint32_t percent; /* 0 at full speed */
        bool is_stopped;
    } cycles[1 + PROGRAMS_MAX]; /* of the whole node, and then of each program */
    uint32_t paused_programs;
    bool expires_reads;          /* its TAG_EXPIRE_READS is set */
    uint64_t stall_ns;           /* added to each sync */
    struct disk_counters delays; /* only what disk_count_delay counts */
    uint64_t syncs, slices;
    uint32_t callees; /* as in struct world_ops */
};

struct simulated {
    struct host host;
    const struct world_config *config;
    struct world *world;
    uint32_t nodes, endpoints;
    struct programs written; /* files that programs opened for writing: data, and no part of the system */
    struct kernel *kernel;
    struct capture *capture; /* NULL without --pcap */
    struct kernel_events events;
    bool mounted;
    bool begun; /* all nodes have been ready */
    uint64_t next_late_window;
    uint64_t own_cpu_ns;                        /* that harrow had used before this run */
    uint64_t kernel_used_ns, kernel_entered_ns; /* harrow's CPU time in the simulated kernel, and at its last entry */
    bool tried_debug_registers, lacks_debug_registers;
    struct prng network_prng, sync_prng;
    struct simulated_link links[LINK_ENDS_MAX][LINK_ENDS_MAX];
    struct link_filter filters[FAULTS_MAX]; /* in the order of faults.list */
    struct streams *streams;                /* NULL before the first fault of streams */
    struct openers openers;
    bool corrupts; /* links_on_data must corrupt the packet that links_on_packet has just passed */
    struct simulated_node node[NODES_MAX];
    struct world_counters counters;
    bool target_kept; /* the target file has been saved in the run's folder */
    struct third_party_io io;
    struct stacks *stacks;
    uint8_t calling_from; /* the endpoint of the calls that start now */
};

static inline struct simulated *simulated_of(const struct host *h) {
    return (struct simulated *)(uintptr_t)h;
}

/* nodes.c */
[[nodiscard]] int nodes_make(struct simulated *s, struct error *e);
[[nodiscard]] int nodes_show_programs(struct simulated *s, struct error *e); /* call it when the kernel exists */
void nodes_close(struct simulated *s);
[[nodiscard]] int simulated_spawn(struct host *h, uint8_t node, const struct host_program *p, struct error *e);
/* Starts a program for process.run; see third_party_io.run. */
[[nodiscard]] int simulated_run_command(void *simulated, const struct third_party_tool *tool, int *status,
                                        struct error *e);

/* faults.c */
void conditions_begin(struct simulated *s); /* sets up the links, and the events of links and disks */
void conditions_end(struct simulated *s);
[[nodiscard]] int simulated_link_fault(struct host *h, struct active_fault *f, bool begins, struct error *e);
[[nodiscard]] int simulated_refuse_fault(struct host *h, const struct fault_spec *spec, struct error *e);
bool simulated_apply_condition(struct host *h, uint8_t node, enum fault_kind kind, const struct node_condition *c);
struct disk_counters simulated_count_disk(struct host *h, uint8_t node);
struct fault_evidence simulated_evidence(struct host *h, uint8_t node, const struct fault_spec *spec, bool at_end);
void expire_reads(struct simulated *s, uint8_t node);
void toggle_duty_cycle(struct simulated *s, uint8_t node, uint32_t index);

/* channels.c. These do nothing for a third-party target. */
[[nodiscard]] int channels_open(struct simulated *s, struct error *e);
void channels_close(struct simulated *s);
bool channels_run(struct simulated *s); /* reads and writes what it can, and returns whether there was anything */
/* Makes channels_run follow at this instant if there is work that the simulated kernel cannot know of: data on a
 * control connection, or a frame that was queued outside of its events. */
void channels_schedule(struct simulated *s);

/* calls.c */
void calls_begin(struct simulated *s);           /* sets up `stacks` and `io` */
void stacks_free(struct stacks *s);              /* abandons the calls in progress */
uint8_t stacks_endpoint(const struct stacks *s); /* returns the network endpoint of the running stack */
/* Runs each stack that is ready, and returns whether there was one. */
bool stacks_run(struct stacks *s, uint64_t now_ns);
