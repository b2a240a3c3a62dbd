/*
 * The lowest part of the simulated kernel, which knows nothing about threads.
 *   core.c        simulated time and its heap of events; the trace; the names and random numbers of hosts
 *   namespaces.c  the real namespaces in which the hosts run
 *
 * The kernel's parts have an order: network/, files/, scheduling/, tracing/ and core/. A part uses only those after it,
 * and none has a callback into an earlier one. An event that concerns several parts, such as a stop of a thread, is
 * handled by the files at the top of harness/kernel (internal.h).
 */
#pragma once

#include "base/cluster/node_names.h"
#include "base/secrets.h"
#include "harness/kernel/kernel.h"
#include "nemesis/process/process.h"
#include "nemesis/switch/endpoints.h"

#define NEVER UINT64_MAX
#define HOST_NONE UINT8_MAX
#define EVENT_KIND_SHIFT 56 /* in the payload of an item of the heap */

struct kernel {
    struct kernel_options options;
    const struct kernel_events *events;
    uint64_t now_ns, sequence, hash, events_handled;
    struct heap heap;
    struct prng prngs[KERNEL_HOSTS_MAX]; /* for random_fill */
    struct network network;              /* the namespaces of the hosts; this thread stays in its fabric */
    struct confinement *confinements[KERNEL_HOSTS_MAX];
    uint32_t watched_io_steps;
    bool halted; /* a FINDING_STANDSTILL has ended the run */
    void (*line)(void *ctx, const char *text);
    void *line_ctx;
    struct secret_stream printed[KERNEL_HOSTS_MAX]; /* masks the output that the trace shows */

    /* The state of the other parts. Each defines its own, so a lower part cannot look into it. */
    struct tracer *tracer;
    struct scheduler *scheduler;
    struct inodes *inodes; /* of files/ */
    struct net *net;
};

/* core.c */
enum event { EVENT_CALLER, EVENT_THREAD, EVENT_PACKET, EVENT_TIMER };
void event_add(struct kernel *k, uint64_t time_ns, enum event kind, uint64_t payload);
void trace(struct kernel *k, const char *format, ...) PRINTF_LIKE(2, 3);
struct node_label host_name(const struct kernel *k, uint8_t host);
bool is_caller_host(const struct kernel *k, uint8_t host);
uint8_t real_host(const struct kernel *k, uint8_t host); /* resolves KERNEL_OBSERVER */
void random_fill(struct kernel *k, uint8_t host, void *to, size_t size);

/* namespaces.c */
[[nodiscard]] int namespaces_prepare(struct kernel *k, struct error *e);
void namespaces_free(struct kernel *k);
/* Like socket(2), in the network namespace of a host. */
int host_socket(const struct kernel *k, uint8_t host, int domain, int type, int protocol);
