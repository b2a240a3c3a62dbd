/* Private to harness/worlds/hosts/local: the host that runs nodes on this machine, in real time.
 *   local.c         the host: its event loop, network, disks and processes
 *   faults.c        conditions of links, processes, clocks and disks
 *   measurements.c  traffic, syncs, processor time, and the windows in which harrow was late or a node starved
 *   io_steps.c      passes steps of I/O from the disks and the switch to the event loop
 *   name_servers.c  the sockets of the endpoints' DNS servers
 *   published.c     passes connections to localhost on to the published ports of services
 *   namespaces.c    the mount, PID and network namespaces that enclose the run */
#pragma once

#include <uv.h>

#include "harness/worlds/hosts/host.h"
#include "harness/worlds/hosts/local/namespaces.h"
#include "nemesis/process/process.h"
#include "nemesis/switch/switch.h"
#include "targets/node/channel.h"

#define RECORDED_WINDOWS_MAX 1024u

struct local_node {
    struct local *local;
    uint8_t id;
    struct local_program {
        struct process *process; /* NULL if the program is down */
        uv_poll_t *exit_watch;   /* watches for the process's exit; owned */
        bool paused;
    } program[PROGRAMS_MAX];
    uint32_t silence_rule; /* cuts its links while it has no power; otherwise 0 */
    uint32_t held_steps;   /* of its disk; see io_steps.c */
    uint64_t ended_cpu_ns; /* this and the next are totals of the node's earlier processes */
    struct disk_counters ended_syncs;
};

struct local {
    struct host host;
    const struct world_config *config;
    struct world *world;
    char *path; /* the variable PATH of the programs */
    uint32_t nodes;
    uint64_t start_ns, switch_start_ns; /* when the run (0 until then) and the switch began, in monotonic time */
    uv_loop_t loop;
    struct channel_hub hub;
    int timer_fd;
    uv_poll_t timer, calls;
    struct {
        bool is_open;
        int pipe[2];
        uv_poll_t watch;
    } io_steps;
    struct heap timers;
    uint64_t sequence;
    struct network network;
    uint8_t entered; /* the endpoint in whose network namespace the thread is */
    struct local_node node[NODES_MAX];
    struct name_server { /* of an endpoint, with services or dynamic names */
        struct local *local;
        uv_poll_t watch;
        int fd;                      /* for UDP */
        struct name_socket *sockets; /* for TCP */
        bool has_tried_tcp;
    } name_servers[SWITCH_PORTS_MAX];
    struct prng names_prng;
    struct published *published; /* NULL without such ports */
    uint32_t polls;              /* counts the calls of local_poll_nodes */
    bool has_filesystem, has_syncs, has_clock;
    /* measurements.c */
    uint64_t late_asked_ns;
    uint64_t starved_next;  /* the first window that has not been noted as starved */
    struct map64 waited_ns; /* each thread's total wait for a processor */
    struct recorded_window {
        uint64_t number, worst_ns;           /* the window's number, from 1 */
    } recorded_window[RECORDED_WINDOWS_MAX]; /* the latest windows that were late, in a ring indexed by number */
};

static inline uint32_t local_kubelet(const struct local *l) { /* its endpoint, which exists only with pods */
    return regions_endpoints(&l->config->regions, l->nodes);
}

static inline struct local *local_of(const struct host *h) {
    return (struct local *)(uintptr_t)h;
}

/* Returns the node's next running program after `p`, or its first one if p is NULL. Returns NULL after the last. */
static inline struct local_program *next_program(const struct local_node *n, const struct local_program *p) {
    for (p = p ? p + 1 : n->program; p < n->program + PROGRAMS_MAX; p++)
        if (p->process) return (struct local_program *)(uintptr_t)p;
    return nullptr;
}

/* local.c */
void local_poll_nodes(struct local *l); /* call it several times a second */
/* Calls `on_readable`, with `data` in the handle, whenever fd is readable. The handle must be zeroed. */
[[nodiscard]] int local_watch_descriptor(struct local *l, uv_poll_t *poll, int fd, uv_poll_cb on_readable, void *data,
                                         struct error *e);

/* io_steps.c */
[[nodiscard]] int local_watch_io_steps(struct host *h, uint32_t steps, struct error *e);
void local_release_io_steps(struct local *l); /* call it after the timers that are due */

/* name_servers.c */
[[nodiscard]] int name_servers_open(struct local *l,
                                    struct error *e); /* ends in the clients' network namespace, if that is here */
void name_server_close_tcp(struct name_server *s);    /* call it before a program of its node starts */
void name_servers_close(struct local *l);             /* call it before the event loop is closed */

/* published.c */
[[nodiscard]] int published_open(struct local *l, struct error *e); /* call it in the clients' network namespace */
void published_free(struct published *p); /* call it after the event loop is closed; accepts NULL */

/* faults.c */
void local_add_syncs(struct disk_counters *sum, const struct local_program *p);
struct disk_counters local_count_disk(struct host *h, uint8_t node);
[[nodiscard]] int local_set_power(struct host *h, uint8_t node, bool on, struct error *e);
[[nodiscard]] int local_link_fault(struct host *h, struct active_fault *f, bool begins, struct error *e);
bool local_apply_condition(struct host *h, uint8_t node, enum fault_kind kind, const struct node_condition *c);
struct fault_evidence local_evidence(struct host *h, uint8_t node, const struct fault_spec *spec, bool at_end);

/* measurements.c; its times count from the start of the run */
void lateness_poll(struct local *l, uint64_t now_ns); /* checks whether the switch was late or a node starved */
struct starvation {
    uint8_t node;
    uint64_t waited_ns;
};
struct starvation starvation_measure(struct local *l); /* finds the longest wait of a thread since the last call */
uint32_t counters_callees(const struct host *h, uint8_t node);
void counters_record_links(struct host *h);
void counters_read(const struct host *h, struct world_counters *out);
