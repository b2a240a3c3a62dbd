/* Private to harness/worlds/cluster: the nodes that are Kubernetes pods. pods.c has the overview. */
#pragma once

#include "harness/worlds/cluster/cluster_world.h"

struct cluster;
struct node_report;

enum pod_state { POD_GONE, POD_PENDING, POD_RUNNING, POD_READY, POD_TERMINATING };

struct container {
    bool has_own_command;    /* it replaces the entry point of its image */
    bool is_done;            /* it has completed, and its pod does not restart it */
    bool is_held;            /* a fault has hit it since its last start, so it starts when that fault ends */
    uint64_t backoff_end_ns; /* the kubelet restarts it no sooner; like all times here, on the host's clock */
    const char *last_stop;   /* why a probe last stopped it; NULL once it has passed its probes again */

    struct container_run {                     /* about its current process; zeroed while it has none */
        bool has_started, is_ready, was_ready; /* by its probes */
        bool is_unhealthy;                     /* it is stopping because a probe has failed */
        enum { STOP_NONE, STOP_IN_HOOK, STOP_AWAITS_TURN, STOP_SIGNALLED } stop;
        uint64_t grace_end_ns;
        struct probe_state {
            uint64_t due_ns; /* of its next execution; 0 if none is planned */
            bool is_running;
            uint32_t successes, failures; /* in a row */
            uint64_t slow_windows;        /* the run's late and starved windows at its last success, or at the start */
            const char *failure;          /* describes the latest one; the history owns this text and last_stop */
        } probe[POD_PRE_STOP];
    } run;
};

struct pod {
    enum pod_state state;
    uint32_t number;      /* as in struct container_options; 0 until it is first created */
    uint32_t failed_runs; /* of a Job, in all its pods */
    size_t init_done;     /* how many ordinary init containers have completed */
    char init_name[64];   /* of the one that was started last; "" once the first container has started */
    bool was_ready;       /* since the latest start of any container */
    bool is_forced;       /* it was deleted by force, so the API server has forgotten it before its end */

    uint64_t listed_until_ns;                 /* after its deletion: when its Services notice that; otherwise 0 */
    uint64_t silent_until_ns;                 /* after a power loss: when Kubernetes notices that; otherwise 0 */
    bool served_before_silence;               /* what Kubernetes believes until then */
    struct container container[PROGRAMS_MAX]; /* by the number of its program */
};

/* pods.c. These also accept nodes that are not pods. */
const struct pod_options *pod_options_of(const struct cluster *c, uint8_t node); /* or NULL */
uint8_t pod_awaited_by(const struct cluster *c, uint8_t node); /* whose turn comes before its creation, or NODE_NONE */
[[nodiscard]] int pod_add_containers(struct cluster *c, uint8_t node,
                                     struct error *e); /* makes them the node's programs */
bool pod_may_start(const struct cluster *c, uint8_t node, uint8_t program);
[[nodiscard]] int pod_before_start(struct cluster *c, uint8_t node,
                                   struct error *e); /* creates the pod, unless it exists */
void pod_on_started(struct cluster *c, uint8_t node, uint8_t program);
void pod_on_stopped(struct cluster *c, uint8_t node, uint8_t program);
void pod_on_kill_fault(struct cluster *c, uint8_t node, const struct fault_spec *spec); /* before it stops anything */
bool pod_backs_off(const struct cluster *c, uint8_t node); /* a container that a fault has stopped is not due yet */
void pod_amend_report(const struct cluster *c, uint8_t node, struct node_report *r);
/* These need a pod. */
void pod_update(struct cluster *c, uint8_t node); /* call it when a container's probes have changed its state */
void pod_on_init_done(struct cluster *c, uint8_t node);
bool pod_on_container_done(struct cluster *c, uint8_t node, uint8_t program); /* returns whether it was the last */
void pod_end(struct cluster *c, uint8_t node);                                /* kills all its containers */
struct pod_endpoint { /* the conditions of its entry in an EndpointSlice */
    bool exists, is_serving, is_terminating;
};
struct pod_endpoint pod_endpoint_of(const struct cluster *c, uint8_t node);

/* pod_stops.c */
void pod_begin_stop(struct cluster *c, uint8_t node, uint32_t programs, uint64_t grace_ns);
void pod_continue_stop(struct cluster *c, uint8_t node); /* signals each container whose turn has come */
void pod_on_hook_done(struct cluster *c, uint8_t node, uint8_t program, const char *failure); /* or NULL */
bool pod_is_idled(const struct cluster *c, uint8_t node); /* a fault with `idle` is active */

/* probes.c */
void probes_begin(struct cluster *c, uint8_t node, uint8_t program); /* call it when a container has started */
void probes_end(struct cluster *c, uint8_t node, uint8_t program, bool keeps_readiness); /* also cancels its hook */
void probes_on_timer(struct cluster *c, uint8_t node);
void probes_on_result(struct cluster *c, uint8_t node, uint8_t program, enum pod_action kind, const char *failure);
