/* A world is where a scenario runs. There are two implementations: the simulator of the bundled protocols (sim/), and a
 * cluster of real processes on some host (cluster/). The run loop, the workloads and the nemeses use only this
 * interface, so one scenario runs in every world.
 *
 * A world is an event loop with a clock. It runs the caller's callbacks at requested times and when operations end.
 * The caller does not see its messages, timers and disks. All calls come from one thread. */
#pragma once

#include <signal.h>

#include "base/cluster/error_kind.h"
#include "base/cluster/members.h"
#include "base/cluster/pod_slots.h"
#include "base/cluster/shape.h"
#include "base/notes.h"
#include "harness/worlds/capabilities.h"
#include "harness/worlds/node_events.h"
#include "harness/worlds/node_states.h"
#include "harness/worlds/stops.h"
#include "history/history.h"
#include "history/logs.h"
#include "nemesis/twins.h"
#include "targets/digest.h"

struct world;

struct message_counts {  /* what node programs, their clients and their services have sent, lost messages included */
    uint64_t clients;    /* from or to a client; 0 for other targets */
    uint64_t servers;    /* all others */
    uint64_t peers;      /* those of `servers` from one node to another */
    uint64_t peer_bytes; /* the size of those */
};

struct world_op { /* an operation for the target; its values belong to the caller's history */
    uint32_t op;  /* the caller's number, returned in the completion */
    uint16_t f;
    uint32_t key; /* the id of the interned key */
    struct value argument;
    bool anywhere; /* even a pinned client may ask other nodes; final reads need that */
    /* The first node to ask, plus one; 0 lets the client choose. Without `anywhere`, the client leaves that node only
     * if it is redirected. */
    uint8_t through;
    bool only;            /* the client asks only the node `through`, and follows no redirect */
    uint64_t timeout_ns;  /* 0: that of the configuration */
    bool replaces_recipe; /* the target has its own function for an operation of a workload, such as "dequeue" */
};
struct completion {
    uint32_t op, client;
    enum op_status status;
    struct value result;
    uint32_t error; /* the id of the interned error text, or NO_STRING */
    uint8_t node;   /* the last node that the client asked */
    enum error_kind error_kind;
    /* A third-party client may choose other nodes than harrow did. Then these are the node to which the request first
     * went, and the one that answered or was asked last. Each is NODE_NONE if harrow cannot know it. */
    bool has_route;
    uint8_t first_node, last_node;
    bool refused; /* the node has refused or redirected an operation with `only` */
};

enum change_answer { /* what a node answers to a change of members; only the members' views prove that it is done */
                     ANSWER_ACCEPTED,
                     ANSWER_TRY_AGAIN, /* nothing has changed: the node is down or busy, or does not lead */
                     ANSWER_UNKNOWN,
                     ANSWER_REFUSED,
                     ANSWER_GIVEN_UP,
};

struct members_view { /* the members according to one node */
    struct members members;
    bool committed;
    uint64_t version; /* of two committed views, that with the greater version is not older */
};

struct trace_note;

#define LATE_PACKET_NS (100 * NS_PER_MS) /* a packet is late if it takes this much longer than its link's latency */
struct late_packet {                     /* between two nodes on the simulated kernel */
    uint64_t sent_ns, arrived_ns;
    uint8_t from, to;
};
struct late_packet_listener {
    void (*call)(void *ctx, const struct late_packet *p); /* may be NULL */
    void *ctx;
};

struct world_observers {                                 /* who watches a run; each pointer may be NULL */
    void (*trace)(void *ctx, const char *line);          /* in simulated time, gets a line of text for every event */
    void (*note)(void *ctx, const struct trace_note *n); /* like `trace`, but as data; needs `trace` */
    void *trace_ctx;
    /* Receives each line that a node's process prints, as soon as harrow sees it. */
    void (*on_log_line)(void *ctx, const struct log_line *line);
    void *log_ctx;
    struct late_packet_listener on_late_packet;
    struct stops *stops;
    struct code_coverage *coverage; /* learns which code real programs run in simulated time */
    /* Counts the user's interrupts. One ends the main phase; two end the run without a report. */
    const volatile sig_atomic_t *interrupts;
    bool shows_slow_start; /* says on standard error why the nodes are not ready yet */
};

struct world_caller { /* the caller of a world, and its callbacks */
    void *ctx;
    struct history *history; /* the world adds strings, lists and samples to it */
    void (*on_wake)(void *ctx, uint64_t tag);
    void (*on_complete)(void *ctx, const struct completion *c);
    void (*on_exit)(void *ctx, const struct node_exit *x);          /* may be NULL */
    void (*on_no_effect)(void *ctx, uint8_t node, const char *why); /* may be NULL */
    /* The program of an idle client begins or ends a start, for which an operation would have to wait. May be NULL. */
    void (*on_client_start)(void *ctx, uint32_t client, bool begins);
    void (*on_change_answer)(void *ctx, uint64_t tag, enum change_answer answer, const char *text);
    struct world_observers observers;
};

/* What the observer knows of a third-party node. It asks the file's `status`, or else its `ready`, all the time and
 * from outside all faults. A node program is not asked: it answers as long as it is up. */
struct observation {
    bool answers;      /* the latest question that has ended got an answer; if not, the status has no term or index */
    bool has_answered; /* at any time, also before a restart */
    uint64_t asked_ns; /* when the latest question that got an answer was asked */
    bool has_index;    /* `answers`, and applied_index was in the answer; it may be 0 */
    bool has_role;     /* `answers`, and the role was in the answer; or the target names its leaders in another way */
    bool is_learner;   /* that role was "learner" */
    /* If role_seen: the node led one term, or else did not lead, from role_from_ns to role_to_ns. */
    bool role_seen;
    uint64_t role_from_ns, role_to_ns;
    struct reported_count snapshots_installed, unanswered; /* the fields of that name in the latest answer */
    /* The mask of the nodes whose indices can be compared with its own, itself included: those of its kind for which
     * `status` has named the same `group`. With several leaders, a node without a `group` is alone. */
    uint32_t group;
};

struct node_status {
    const char *kind; /* NULL if the nodes of the target are all alike */
    bool up, paused;
    bool stopping;   /* it has got its stop signal, and has not exited yet */
    bool backs_off;  /* of a pod: the kubelet would not yet restart a container that a fault has stopped */
    bool completed;  /* it was a job, and has ended for good; it counts as up */
    bool recovering; /* as in struct probe */
    bool opaque;     /* a third-party node: harrow knows only what `seen` says, and no hash of its state */
    enum role role;
    uint8_t leader; /* the leader according to this node, or NODE_NONE */
    uint64_t term, commit_index, applied_index, last_index, state_hash;
    uint64_t snapshot_bytes;   /* of a snapshot that is still arriving; only the simulator knows it */
    struct observation seen;   /* only if `opaque`; bundled nodes report each change, and form one group */
    const char *trouble;       /* of a pod: what keeps it from being up, or NULL; the history owns the text */
    bool on_probation;         /* of a pod: its liveness probe may be about to restart it */
    uint32_t stopped_programs; /* mask of those that do not run */
    uint64_t started_ns;       /* the latest start of any of its programs; 0 if that was before the run began */
};

struct node_counters {         /* only the simulator of the bundled protocols counts these; elsewhere they are 0 */
    uint64_t busy_ns;          /* simulated time in which its processor worked; 0 if the scenario has no costs */
    uint64_t messages, bytes;  /* sent and received, including the requests and answers of clients */
    uint64_t disk_ns, link_ns; /* the time of its syncs; that in which its busiest link sent at a limited rate */
};

struct world_counters { /* totals over all nodes; counting starts before time 0 */
    /* Traffic between nodes. For bundled targets, these are the protocol's messages, including lost ones. For others,
     * a real network counts the frames that arrived, including their headers and TCP's own frames. */
    uint64_t messages, message_bytes;
    uint64_t syncs;                      /* disk syncs; COUNT_UNKNOWN if the world cannot observe them */
    uint64_t fast_commits, slow_commits; /* as in struct probe; 0 where there is no fast path */
    /* Processor time of the node processes. The simulator counts its whole thread, including clients and checks. */
    uint64_t cpu_ns;
    uint64_t peak_memory_bytes; /* of the largest program that runs now; 0 outside the local world */
    struct node_counters node[NODES_MAX];
};
#define COUNT_UNKNOWN UINT64_MAX

struct trace_note { /* one line of the trace as data */
    enum traced_kind {
        TRACED_STEP,        /* the node gets an input; the following notes are its reaction */
        TRACED_EFFECT,      /* an ordinary effect of the node, such as a log append */
        TRACED_RARE_EFFECT, /* a rare effect: a new role, a truncation or an installed snapshot */
        TRACED_SEND,
        TRACED_DOWN,    /* the node dies */
        TRACED_STATE,   /* the node's state after a step; has no line in the trace */
        TRACED_ENDED,   /* an operation ends */
        TRACED_MEMBERS, /* an effect: the node uses another configuration */
        TRACED_LOST,    /* a message does not reach its receiver, although it left */
        TRACED_DURABLE, /* the node's writes up to the number `index` are durable; has no line in the trace */
    } kind;
    uint64_t time_ns;
    uint8_t node, peer;     /* endpoints; the peer sent or gets the message */
    uint64_t message;       /* the number of the message (STEP, SEND; 0 for other inputs) or operation (ENDED) */
    const char *text;       /* for TRACED_STATE: the protocol's word for a term, as a static string */
    struct frame_fate fate; /* for TRACED_SEND: what the network does with the message */
    enum role role;         /* for TRACED_STATE: the node's role */
    uint64_t term, last_index, durable_index, commit_index;
    enum trace_step { TRACE_STEP_OTHER, TRACE_STEP_BOOT, TRACE_STEP_SYNCED } step; /* STEP: the kind of input */
    const struct effect *effect; /* of an effect that the protocol asked for */
    uint64_t began_ns;           /* when the message was sent, or the sync was requested */
    enum note_route { ROUTE_PEERS, ROUTE_REQUEST, ROUTE_ANSWER } route; /* of a message, like the fields below */
    struct bytes payload;
    const char *service;   /* takes the place of the client, as "lin-kv" for a node program; or NULL */
    uint64_t token, index; /* the try; the log position that an ok answer reflects, or else UINT64_MAX */
    uint32_t op;           /* of a request that is being sent; UINT32_MAX if it is for no operation */
};

#define WAKE_NODE_SHIFT 32 /* wake_at_moment adds the node's number to the tag at this bit */
struct moment_waiters {    /* the calls of wake_at_moment that still wait */
    struct moment_waiter {
        const char *moment; /* lasts as long as the world */
        uint32_t nodes;
        uint64_t tag;
    } *list;
    size_t count, capacity;
};

enum world_end {
    WORLD_TIME,      /* ran until the given time */
    WORLD_STOPPED,   /* by world_stop */
    WORLD_VIOLATION, /* an invariant failed; world_ops.violation describes it */
    WORLD_FAILED,    /* an internal error of the world */
};

/* The mechanisms of membership. harness/worlds/members/ decides when to use them. */
struct membership_ops {
    /* Returns false if the node is down, or has not told its members yet. */
    bool (*view)(struct world *w, uint8_t node, struct members_view *out);
    /* Gives a vacant place a new node with an empty disk, and returns its id. The world starts the node as soon as
     * the target allows, which may be after the cluster has accepted it, unless a fault keeps it down. */
    struct member_id (*enlist)(struct world *w, uint8_t node);
    void (*retire)(struct world *w, uint8_t node); /* kills the node; its place is then vacant */
    /* Sends the request to the node `via`. One on_change_answer follows in a bounded time, never from inside this call.
     * The world may do a part of the change and answer ANSWER_ACCEPTED; the caller asks until the views show it. */
    void (*ask)(struct world *w, uint8_t via, const struct member_change *change, uint64_t tag);
};

#define PROBES_NEED_SERVERS "probes need third-party servers as the target"

struct world_ops {
    void (*free)(struct world *w);
    uint64_t (*now_ns)(const struct world *w);
    void (*wake_at)(struct world *w, uint64_t time_ns, uint64_t tag); /* wakes once; a past time means now */
    enum world_end (*run_until)(struct world *w, uint64_t time_ns);
    /* Starts an operation on an idle client, and returns the first node that it asks. Exactly one on_complete follows,
     * never from inside this call. A timeout ends it as OP_INFO, after which the client starts a new session. */
    uint8_t (*submit)(struct world *w, uint32_t client, const struct world_op *op);
    /* Returns the fault's id, which is above 0. Returns 0 with e set for an unknown node or an unsupported fault. */
    uint32_t (*fault_begin)(struct world *w, const struct fault_spec *spec, struct error *e);
    struct fault_evidence (*fault_end)(struct world *w, uint32_t fault);
    uint8_t (*leader)(const struct world *w); /* the live leader of the highest term, or NODE_NONE */
    /* Asks the leader to hand over to a node. False if there is no leader or the target cannot transfer. */
    bool (*transfer)(struct world *w, uint8_t to);
    struct node_status (*node_status)(const struct world *w, uint8_t node);
    /* Only for third-party nodes. Returns why a node that runs is not ready, or did not say that it leads; or "". */
    struct error (*poll_error)(const struct world *w, uint8_t node);
    /* Returns the mask of the nodes to which this one has opened a connection or sent a datagram. May be NULL. */
    uint32_t (*callees)(const struct world *w, uint8_t node);
    void (*counters)(const struct world *w, struct world_counters *out);
    /* Returns the message of the invariant that failed and sets its name; NULL if none failed. */
    const char *(*violation)(const struct world *w, const char **invariant);
    /* Adds the world's final counts to the history as SAMPLE_LINK samples. May be NULL. */
    void (*add_final_samples)(struct world *w);
    /* Wakes the caller once, when one of the nodes reaches `moment` (see `harrow moments`). Returns -1 for an
     * unknown moment. It needs the capability FAULT_MOMENTS, or for a step of I/O, FAULT_IO_STEPS. */
    int (*wake_at_moment)(struct world *w, const char *moment, uint32_t nodes, uint64_t tag, struct error *e);
    /* Returns the latest digest of a node, and goes on asking for digests. Only for a target with `has_digest`. */
    void (*digest)(struct world *w, uint8_t node, struct node_digest *out);
    /* Only in simulated time: draws all further random numbers from this seed. */
    void (*reseed)(struct world *w, uint64_t seed);
    /* Returns the time until the node's disk releases the last operation that a fault has delayed, or 0 if it holds
     * none. Those that hang do not count. A world that cannot tell returns UINT64_MAX, or lacks this function. */
    uint64_t (*disk_held_ns)(struct world *w, uint8_t node);
    /* Only with a simulated bundled store. Returns the mask of enum kv_limit that any node has reached so far. */
    uint32_t (*limits_reached)(struct world *w);
    /* Only with the workload `tests`. After the recovery, call it regularly until it returns true: it runs the last
     * commands. `settled` says that the system has had its time to recover. */
    bool (*finish_tests)(struct world *w, bool settled);
    /* Only with a client program. After the recovery, call it regularly until it returns true: the programs have
     * answered all operations, and harrow has seen which of them still run. */
    bool (*finish_clients)(struct world *w);
    /* Only with a sparse suite. Tells that a fault will begin at this time, so that the suite can start before it. */
    void (*announce_fault)(struct world *w, uint64_t time_ns);
    /* Starts one try of a step's probe, which is given as JSON, and returns its number. Returns -1 with e set if it
     * cannot run. May be NULL. */
    int (*start_probe)(struct world *w, const char *probe, uint64_t timeout_ns, struct error *e);
    /* Returns OP_PENDING while the try runs. Otherwise frees its number, and returns OP_OK, OP_FAIL, or OP_INFO if
     * harrow could not perform it; the last two with a reason. */
    enum op_status (*take_probe)(struct world *w, uint32_t number, struct error *reason);
};

struct roster {               /* what the run has decided about the nodes; a world only reads it */
    uint64_t recovered_by_ns; /* when the nodes must be back; 0 until all faults have ended */
    uint32_t non_voters;      /* mask of the places that are no voters now, vacant or not */
    uint32_t non_members;     /* those of them that are no learners either; clients and checks leave them out */
    uint32_t dead;            /* mask of the nodes that never restart */
    uint32_t restores;        /* how often a new cluster was formed from a backup */
    /* If clients stay on one side: for each node, the nodes that a partition separates from it. */
    uint32_t other_sides[NODES_MAX];
    uint32_t cuts[ENDPOINTS_MAX]; /* for each endpoint, the mask of those that receive nothing from it */
    uint32_t minority;            /* mask of the nodes that these cuts separate from every majority of the voters */
    uint64_t fault_ended_ns[NODES_MAX]; /* when a fault of the node or of one of its links last ended, or 0 */
};

#define CPU_KERNEL "simulated kernel" /* the two keys of world_activity.cpu that divide harrow's own time */
#define CPU_HARROW "harrow"

struct world_activity {          /* what the nodes have done; the run only reads it */
    uint64_t queued_until_ns;    /* in simulated time: when the last message leaves the queue of a rate limit */
    uint32_t vacant;             /* mask of the places without a node; faults have no effect on them */
    uint32_t never_ready;        /* mask of the founders that crashed at the start, or that early_faults kept unready */
    uint32_t doubtful_jobs;      /* mask of the nodes that may be servers, and exited with 0 only after a restart */
    uint64_t events, trace_hash; /* the count and hash of the events so far; real time has no hash */
    uint64_t turns[NODES_MAX];   /* on the simulated kernel: how often a thread of the node has run */
    struct message_counts messages;
    struct twins twins;
    uint64_t twin_frames[NODES_MAX]; /* by original: what its twin has sent to those who reach it */
    uint32_t liars;                  /* mask of the nodes that have had the fault `lie` */
    struct disk_effects disks;
    struct test_events tests;
    struct client_incidents clients;
    struct node_states states;     /* the world owns its lists */
    struct metric_points metrics;  /* and this one */
    struct node_failure *failures; /* in the order of time; the world owns them */
    size_t failures_count, failures_capacity;
    json_t *cpu;          /* of the simulated kernel, at the end: the CPU seconds by program; the world owns it */
    bool has_assertions;  /* a node has reported the result of an assertion */
    struct node_mistake { /* how a node program broke Maelstrom's protocol; the world owns the texts */
        char *text, *last_lines; /* each may be NULL */
        bool certain;            /* false if the program has only exceeded a limit of harrow */
    } mistake;
};

struct world_caveats { /* what limits the evidence of a run; the run only reads it */
    bool halted;       /* the run cannot go on; the user, a SAMPLE_FINDING, host_problem or a node_mistake says why */
    /* In real time, harrow itself can fall behind. The world counts the windows of 0.1 s in which that happened, and
     * keeps the longest delay. Times measured in those windows say nothing about the system. */
    uint64_t late_windows, late_worst_ns;
    uint64_t starved_windows; /* windows in which a node waited for a processor; treated like late ones */
    /* A problem of the machine that runs harrow, such as a full disk, or NULL. Failures that it can explain become
     * unknown. */
    const char *machine_fault;
    bool lost_output;         /* because of it, a log lacks lines, which may have shown a failure */
    const char *host_problem; /* names a host that was lost, late or broken, or is NULL; the run is then unknown */
    const char *late_pod;     /* describes the first new pod that had to wait for the old one, or is NULL */
    uint64_t late_pod_ns;     /* when the old one was deleted */
    json_t *hosts, *links;    /* on several machines, after add_final_samples: as in the result; the world owns them */
    json_t *later_targets;    /* the specs that nodes got during the run, as in an upgrade; or NULL */
    struct notes notes;       /* the world frees them */
};

struct task_runs { /* the tasks that UPKEEP faults have started, in that order; the world owns the list */
    struct task_run {
        uint32_t fault; /* its index in the history, which the caller sets when fault_begin has returned */
        uint8_t node;
        enum op_status status; /* OP_PENDING while it runs */
        uint32_t text;         /* the interned JSON of its result, or its error; or NO_STRING */
    } *list;
    size_t count, capacity;
};

struct world {
    const struct world_ops *ops;
    const struct membership_ops *membership; /* NULL if the target's membership is fixed */
    uint32_t capabilities;                   /* of this run; see capabilities.h */
    struct quorums quorums;                  /* of the target; the run sets them */
    const char *no_fuse;                     /* why this machine lacks FAULT_FUSE, with the cure; or NULL */
    bool real_time;
    bool partial_order;   /* the target orders only conflicting commands: no ranges, revisions or leases */
    bool several_leaders; /* `leader` returns only one of them; their status has the role of a leader */
    uint32_t not_serving; /* mask of the nodes that clients never ask */
    bool stopping;        /* see world_stop */
    bool discards_files;  /* set before `free`: nobody will read the run's folder */
    bool discards_disks;  /* set before `free`: the disks of nodes on other hosts need not come back */

    const struct pod_slots *slots; /* NULL unless pods have extra slots; what the caller gets names their nodes */
    struct world_caller caller;
    struct roster roster;
    struct world_activity activity;
    struct world_caveats caveats;
    struct task_runs tasks;
};

/* Sets the state in which a run begins: the founders are the members, and the spare places are vacant. */
static inline void world_begin(struct world *w, const struct world_config *c) {
    uint32_t spares = first_nodes(c->nodes) & ~first_nodes(c->nodes - c->spares);
    w->roster = (struct roster){.non_voters = spares, .non_members = spares};
    w->activity = (struct world_activity){.vacant = spares};
    if (c->twins) w->activity.twins = (struct twins){.first = (uint8_t)(c->nodes - c->twins), .end = (uint8_t)c->nodes};
    notes_free(&w->caveats.notes);
    w->caveats = (struct world_caveats){};
}

/* Makes run_until return after the current callback. */
static inline void world_stop(struct world *w) {
    w->stopping = true;
}

static inline uint64_t world_now_ns(const struct world *w) {
    return w->ops->now_ns(w);
}

/* Returns the mask of the nodes that have lied or had a twin, and of those twins. Nothing that they do by themselves is
 * judged. */
static inline uint32_t world_byzantine_slots(const struct world *w) {
    return w->activity.twins.faulty | w->activity.liars;
}

static inline uint32_t world_byzantine_nodes(const struct world *w) { /* the same without the twins */
    const struct twins *t = &w->activity.twins;
    return world_byzantine_slots(w) & ~(t->faulty & ~twins_originals(t));
}

static inline bool world_is_byzantine(const struct world *w, uint32_t node) {
    return node < NODES_MAX && world_byzantine_slots(w) >> node & 1;
}

static inline uint8_t world_identity(const struct world *w, uint8_t endpoint) {
    return twins_identity(&w->activity.twins, endpoint);
}

static inline void world_count_if_twin(struct world *w, uint8_t sender) {
    if (twins_is_twin(&w->activity.twins, sender)) w->activity.twin_frames[world_identity(w, sender)]++;
}

static inline bool world_is_interrupted(const struct world *w) {
    return w->caller.observers.interrupts && *w->caller.observers.interrupts;
}

static inline bool world_is_traced(const struct world *w) {
    return w->caller.observers.trace;
}

static inline void world_trace(const struct world *w, const char *line) { /* only if world_is_traced */
    w->caller.observers.trace(w->caller.observers.trace_ctx, line);
}

static inline void world_trace_note(const struct world *w, const struct trace_note *n) {
    if (w->caller.observers.note) w->caller.observers.note(w->caller.observers.trace_ctx, n);
}

static inline void world_queued(struct world *w, uint64_t wait_ns) {
    uint64_t until_ns = world_now_ns(w) + wait_ns;
    if (until_ns > w->activity.queued_until_ns) w->activity.queued_until_ns = until_ns;
}

static inline void world_note(struct world *w, enum note_kind kind) {
    notes_add(&w->caveats.notes, kind);
}
#define world_note_printf(w, ...) notes_printf(&(w)->caveats.notes, __VA_ARGS__)

/* Adds a sample to the history at the current time; `text` may be NULL. */
static inline void world_sample(const struct world *w, struct sample s, const char *text) {
    s.time_ns = world_now_ns(w);
    s.node = node_of_slot(w->slots, s.node);
    s.text = text ? history_intern(w->caller.history, text) : NO_STRING;
    history_sample(w->caller.history, s);
}

/* Adds a line about a node, or about NODE_NONE, to the history. */
static inline void PRINTF_LIKE(3, 4) world_log(const struct world *w, uint8_t node, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    char *text = xvformat(format, arguments);
    va_end(arguments);
    char *of_old_pod = is_extra_slot(w->slots, node) ? xformat("(old pod) %s", text) : nullptr;
    world_sample(w, (struct sample){.kind = SAMPLE_LOG, .node = node}, of_old_pod ? of_old_pod : text);
    free(of_old_pod);
    free(text);
}

static inline void world_log_twin(const struct world *w, uint8_t slot, bool is_empty) {
    world_log(w, slot, "starts as the twin of %s, with %s disk", node_name(world_identity(w, slot)).text,
              is_empty ? "an empty" : "a copy of its");
}

/* Adds a sample at this time whose text is `object`, and frees that. */
static inline void world_sample_json(const struct world *w, uint64_t time_ns, uint8_t kind, uint8_t node,
                                     json_t *object) {
    struct history *h = w->caller.history;
    char *text = shorten_json_numbers(json_dumps(object, JSON_COMPACT));
    assert(text);
    node = node_of_slot(w->slots, node);
    history_sample(h, (struct sample){.time_ns = time_ns, .kind = kind, .node = node, .text = history_intern(h, text)});
    free(text);
    json_decref(object);
}

/* Reports a packet between two nodes that arrives now, if it is late. */
static inline void world_report_if_late(const struct world *w, uint8_t from, uint8_t to, uint64_t took_ns,
                                        uint64_t latency_ns) {
    const struct late_packet_listener *listener = &w->caller.observers.on_late_packet;
    if (!listener->call || took_ns < latency_ns + LATE_PACKET_NS) return;
    uint64_t now_ns = world_now_ns(w);
    from = node_of_slot(w->slots, from);
    to = node_of_slot(w->slots, to);
    if (took_ns <= now_ns) listener->call(listener->ctx, &(struct late_packet){now_ns - took_ns, now_ns, from, to});
}

/* Wakes and removes the waiters for this moment of this node. */
static inline void world_wake_waiters(struct world *w, struct moment_waiters *all, uint8_t node, const char *moment) {
    size_t kept = 0;
    for (size_t i = 0; i < all->count; i++) {
        const struct moment_waiter *waiter = &all->list[i];
        if (waiter->nodes >> node & 1 && strcmp(waiter->moment, moment) == 0)
            w->ops->wake_at(w, 0, waiter->tag | (uint64_t)node << WAKE_NODE_SHIFT);
        else
            all->list[kept++] = *waiter;
    }
    all->count = kept;
}

/* Reports an exit at the current time; `how` becomes its text. */
static inline void world_exit(const struct world *w, struct node_exit x, const char *how) {
    x.time_ns = world_now_ns(w);
    x.node = node_of_slot(w->slots, x.node);
    x.text = history_intern(w->caller.history, how);
    if (w->caller.on_exit && !world_is_byzantine(w, x.node)) w->caller.on_exit(w->caller.ctx, &x);
}

/* Logs why a fault had no effect on a node. The run's result cites `why`. */
static inline void world_no_effect(const struct world *w, uint8_t node, const char *fault, const char *why) {
    node = node_of_slot(w->slots, node);
    world_log(w, node, "%s had no effect: %s", fault, why);
    if (w->caller.on_no_effect) w->caller.on_no_effect(w->caller.ctx, node, why);
}

/* Creates the deterministic simulator (sim/). Returns NULL with e set for an unknown target or mutant. sim_reset
 * prepares it for another run, with the same results as a new one, but faster. */
struct world *sim_new(const struct world_config *c, struct world_caller caller, struct error *e);
[[nodiscard]] int sim_reset(struct world *w, const struct world_config *c, struct error *e);
