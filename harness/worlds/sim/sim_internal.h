/* The simulator's private declarations. It has one thread, one event heap and one clock. Its files are:
 *   sim.c             the loop, wake-ups at times and moments, the trace hash, the world interface
 *   nodes.c           replicas with their disks and clocks: boot, crash, pause, slow
 *   processor.c       the queue and the processor time of a node, if the scenario has costs
 *   network.c         frames and links
 *   clients.c         the clients' requests and answers
 *   critical_path.c   the parts of a request's latency
 *   faults.c          what faults do to links, processes, clocks and disks
 *   change_members.c  nodes that join and leave, and requests for changes of the members
 *   twins.c           second copies of nodes
 *   lies.c            which messages a node lies about; falsify.c changes their bytes
 *   trace.c           events as text, as notes and as captured frames
 *   oracle.c          the invariants */
#pragma once

#include "harness/worlds/client/slot.h"
#include "nemesis/active.h"
#include "nemesis/disk.h"
#include "targets/protocols/read_invariants.h"

enum event_type {
    EV_FRAME,
    EV_TIMER,
    EV_SYNC,
    EV_BOOT,
    EV_CLIENT_TIMER,
    EV_CLIENT_SEND,
    EV_WAKE,
    EV_STOP,
    EV_CHANGE_END,
    EV_WORK
};
enum { FRAME_MIN_BYTES = 192, SYNCS_MAX = 8 };
enum {
    FRAME_HEADER_BYTES = 64,
    QUEUE_BYTES_MAX = 8 << 20 /* what may wait for a processor, like large socket buffers */
};
enum stream { STREAM_NETWORK = 1, STREAM_CLIENTS, STREAM_BOOT, STREAM_NODE = 16, STREAM_DISK = 48, STREAM_SYNC = 80 };

#define FIRST_BOOT_NS_MAX (10 * NS_PER_MS)
#define OPERATOR UINT32_MAX /* the `client` that asks for changes of the members; its tokens are below 2^32 */

enum { NO_WAIT = 0 };
struct wait { /* for a message, a sync or a timer */
    uint64_t start_ns, end_ns;
    uint64_t cause; /* the wait whose end started this one */
    enum latency_part part;
    uint8_t node; /* where it ends */
    enum { WAIT_PLAIN, WAIT_REQUEST, WAIT_BATCH } kind;
    uint32_t search;   /* the last one that came by */
    uint64_t taken_ns; /* when the node took it as an input; a batch has the inputs from start_ns until then */
    uint64_t inputs;   /* the node's latest input before that */
};

struct critical_paths {
    bool wanted; /* only if the history keeps the parts of tries */
    struct wait *waits;
    uint64_t count;
    uint64_t cause; /* the wait whose end started the present step */
    uint32_t searches;
    uint64_t latest_input[NODES_MAX], latest_sync[NODES_MAX];
};

struct frame {        /* a message in flight between nodes, or between a node and a client */
    uint8_t from, to; /* the endpoints of the sender and the receiver */
    uint8_t kind;     /* the protocol's message kind */
    bool corrupted;
    bool duplicate;         /* a copy that the network made */
    uint8_t status, leader; /* set only in an answer to a client */
    uint32_t client;        /* the client that sends the request or gets the answer */
    uint32_t next_free;
    uint32_t incarnation; /* of the sender; set only between nodes */
    uint64_t token, index;
    uint64_t sent_ns, serial;
    uint64_t cause, wait; /* what made the node send it, and its time on the link */
    uint64_t checksum;    /* the hash of the bytes as sent; only set when corrupted */
    uint32_t size, capacity;
    uint8_t *data;
    struct sim_link *link;      /* set by network_send */
    struct read_note read_note; /* set only between nodes, and if the reads are checked */
};

struct sync_request {
    uint32_t file;
    uint64_t cookie, began_ns;
    uint64_t cause, wait;
    uint64_t hangs_from_ns, payload; /* the payload is that of the event that ends it */
    uint64_t delayed_ns;             /* its duration if a fault delays it, but does not make it hang; else 0 */
    uint64_t ends_ns;                /* 0 while it waits for the processor, or hangs */
    bool open, hangs;
};

struct sim_clock { /* runs at (1 + drift) times the speed of true time */
    uint64_t base_true_ns, base_local_ns;
    int64_t drift_ppm, wall_offset_ns;
};

struct output { /* what a step sends or starts, after work_ns more of processor time */
    enum { OUTPUT_NONE, OUTPUT_FRAME, OUTPUT_SYNC } kind;
    uint32_t frame;
    uint64_t work_ns, sync_ns, sync_payload;
};

struct processor {
    struct heap_item *inputs;
    size_t inputs_first, inputs_count, inputs_capacity;
    struct output *outputs;
    size_t outputs_first, outputs_count, outputs_capacity;
    uint64_t queued_bytes; /* of the frames among the inputs */
    uint64_t owed_ps;      /* work that has been charged since the last output */
    uint64_t slice_ns;     /* the work that ends with the next EV_WORK */
    size_t turn_inputs;    /* the inputs that the present turn has yet to take */
    uint64_t turn_cause;   /* the wait of the turn's first input, which has waited longest */
    uint64_t turn_ns;      /* when the latest turn began */
    bool working, in_turn, has_turn_cause;
};

struct sim_node {
    struct sim *sim;
    struct replica *replica;
    uint8_t id;
    bool up;
    bool stopping; /* the node was asked to shut down cleanly */
    bool paused;
    bool lost_power; /* and has not booted since */
    bool has_costs;
    uint64_t timeout_random; /* as in struct effects */
    struct sim_clock clock;
    uint64_t inputs, inputs_waited; /* the evidence of pauses and slow nodes */
    struct node_condition faults;   /* what the active faults do to it */
    struct fault_evidence evidence[FAULT_KINDS];
    struct probe probe;
    uint32_t incarnation;          /* counts the nodes that joined in this place */
    struct members traced_members; /* the configuration that the trace has shown last */
    bool traced_committed;
    uint32_t generation;                     /* counts crashes; events of an earlier generation are ignored */
    uint64_t timer_sequence[REPLICA_TIMERS]; /* the heap sequence number of each active timer, or 0 */
    struct sim_disk disk;
    struct prng disk_prng, sync_prng;
    struct sync_request syncs[SYNCS_MAX];
    struct heap_item *backlog; /* inputs that arrived while the node was paused */
    size_t backlog_count, backlog_capacity;
    struct processor processor;
};

struct sim_link {
    uint64_t base_ns;
    struct link_queue queue;
    uint64_t busy_ns;                /* the time that its frames have taken at its limited rate */
    uint32_t faults;                 /* the number of active faults on this link; a bandwidth counts as one */
    struct link_condition condition; /* the combined effect of those faults, plus the link's own jitter */
};

struct sent_request { /* of one try; its critical path begins here */
    uint64_t token, sent_ns;
    uint64_t arrives_ns, wait; /* 0 and NO_WAIT if it does not reach its node */
};

struct sim_client {
    struct client_slot slot;
    uint64_t read_floor;
    struct sent_request request;  /* the latest */
    struct sent_request *earlier; /* by token, modulo TRIES_KEPT, since a client may take a late result; or NULL */
};

struct change_request { /* a request for a change of the members that has not been answered */
    uint64_t token, tag;
    uint8_t node, periods;
    bool sent; /* false if the node was down */
    bool received;
};

enum { DRAW_COUNTERS = 1024 };
struct draw_counter { /* with config.stable: counts the draws of one source of randomness in the current span of time */
    uint32_t span, draws;
};

struct sim {
    struct world world; /* must be first */
    struct world_config config;
    const struct protocol *protocol;
    uint8_t settings[PROTOCOL_SETTINGS_MAX];
    struct protocol_value variant; /* what these settings imply */
    const struct mutant *mutant;
    uint32_t nodes, endpoints, clients_capacity;
    uint64_t now_ns, sequence;
    bool booting;
    struct heap heap;
    struct prng network_prng, clients_prng, boot_prng;
    struct sim_node node[NODES_MAX];
    struct sim_link links[ENDPOINTS_MAX * ENDPOINTS_MAX];
    struct frame *frames;
    uint32_t frames_used, frames_count, frames_capacity, free_frame;
    uint64_t frames_sent;
    uint32_t *held, held_count, held_capacity; /* frames on clogged links, in the order in which they were sent */
    struct draw_counter draw_counters[DRAW_COUNTERS];
    uint64_t timeouts_until_ns;       /* when each node's timeout_random is replaced */
    const char *moments[MOMENTS_MAX]; /* moment names by number; NULL for the moments of other protocols */
    uint32_t moment_counts[MOMENTS_MAX];
    struct moment_waiters waiters;
    struct change_request *requests;
    uint32_t requests_count, requests_capacity, requests_made;
    struct sim_client *clients;
    struct client_slots slots;
    uint64_t *wakes; /* the tag of each pending wake-up, by slot */
    uint32_t *free_wakes, wakes_capacity, free_wakes_count;
    struct critical_paths paths;
    struct faults faults;
    struct statements *statements; /* of the nodes with twins; NULL before the run's first twin */
    struct liar *liars[NODES_MAX]; /* NULL until the node lies */
    struct oracle *oracle;
    struct reads_observed reads;    /* its observer is NULL if this run has no such invariants */
    struct capture *capture;        /* NULL without --pcap */
    uint32_t limits_reached;        /* as of the last call of sim_limits_reached */
    struct world_counters counters; /* excludes syncs, CPU time, and the commits of running replicas */
};

static inline uint64_t event_payload(enum event_type type, uint8_t node, uint64_t detail) {
    return (uint64_t)type | (uint64_t)node << 8 | detail << 16;
}
static inline bool is_client(const struct sim *s, uint8_t endpoint) {
    return endpoint >= s->nodes;
}
static inline uint8_t client_endpoint(const struct sim *s, uint32_t client) {
    return regions_client_endpoint(&s->config.regions, s->nodes, client);
}
static inline uint32_t client_of_token(uint64_t token) {
    return (uint32_t)(token >> 32) - 1;
}
static inline uint16_t sim_founders(const struct sim *s) {
    return mask_of_first(s->nodes - s->config.spares);
}
static inline void count_message(struct sim *s, uint8_t node, size_t size) {
    s->counters.node[node].messages++;
    s->counters.node[node].bytes += size;
}
/* Schedules an event and returns its sequence number. */
static inline uint64_t sim_schedule(struct sim *s, uint64_t time_ns, uint64_t payload) {
    uint64_t sequence = ++s->sequence;
    heap_push(&s->heap, (struct heap_item){.time_ns = time_ns < s->now_ns ? s->now_ns : time_ns,
                                           .sequence = sequence,
                                           .payload = payload});
    return sequence;
}
void sim_hash_word(struct sim *s, uint64_t word); /* adds the word to the trace hash */
void sim_on_moment(void *node, uint8_t number);   /* a replica has reached a named point; see protocols/moments.h */

/* sim_random returns the stream for one draw. With config.stable, it first reseeds the stream from the time, `kind` and
 * `where`, so that a change elsewhere in the run does not affect the draw. */
void sim_seed_stream(struct sim *s, struct prng *stream, uint64_t source);
static inline struct prng *sim_random(struct sim *s, struct prng *stream, enum stream kind, uint64_t where) {
    if (s->config.stable) sim_seed_stream(s, stream, where << 8 | kind);
    return stream;
}

/* nodes.c */
uint32_t node_log_entries(const struct world_config *c); /* the log capacity that node_init allocates */
bool node_has_longer_log(const struct protocol *p, const struct world_config *c);
void node_init(struct sim *s, uint8_t id); /* call again when the size of the cluster changes */
void node_reset(struct sim *s, uint8_t id);
uint32_t sim_limits_reached(struct world *w);
void node_free(struct sim_node *n);
void node_boot(struct sim_node *n);
void node_crash(struct sim_node *n, const struct disk_crash *power_loss); /* with NULL, only the process dies */
/* Simulates SIGTERM. A leader first tries to transfer its leadership; then the process exits. */
void node_terminate(struct sim_node *n, uint64_t grace_ns);
void node_start_soon(struct sim_node *n); /* after the time that a process takes to start */
/* Returns false if the node is paused or slowed, or has costs. The input has then been passed on. */
bool node_may_run(struct sim_node *n, const struct heap_item *item);
void node_resume(struct sim_node *n);
static inline uint64_t node_time(const struct sim_node *n) { /* on the node's monotonic clock, which may drift */
    const struct sim_clock *c = &n->clock;
    uint64_t elapsed = n->sim->now_ns - c->base_true_ns;
    if (!c->drift_ppm) return c->base_local_ns + elapsed;
    int64_t extra = (int64_t)(elapsed / PPM) * c->drift_ppm + (int64_t)(elapsed % PPM) * c->drift_ppm / (int64_t)PPM;
    return c->base_local_ns + elapsed + (uint64_t)extra;
}
static inline uint64_t node_clock(struct sim_node *n) { /* the node itself reads it, so a fault has an effect */
    n->evidence[FAULT_CLOCK].offered++;
    n->evidence[FAULT_CLOCK].affected += n->clock.drift_ppm != 0;
    return node_time(n);
}
static inline const struct members *node_members(const struct sim_node *n) {
    uint64_t index;
    bool committed;
    return replica_members(n->replica, &index, &committed);
}
void node_after_step(struct sim_node *n);
void node_set_disk(struct sim_node *n, struct disk_condition c); /* also ends the syncs that no longer hang */
void node_start_sync(struct sim_node *n, uint64_t duration_ns, uint64_t payload); /* the disk begins its work */
void node_on_timer(struct sim_node *n, uint8_t id, uint64_t sequence);
void node_on_sync(struct sim_node *n, uint32_t slot, uint32_t generation);

/* processor.c. These take ownership of frames. */
void processor_enqueue(struct sim_node *n, struct heap_item item); /* a frame, a timer or a finished sync */
void processor_continue(struct sim_node *n);
void processor_send(struct sim_node *n, uint32_t frame);
void processor_sync(struct sim_node *n, uint64_t duration_ns, uint64_t payload);
void processor_on_effect(struct sim_node *n, const struct effect *e);
void processor_flush(struct sim_node *n); /* releases all outputs now */
void processor_crash(struct sim_node *n);
void processor_reset(struct processor *p);
void processor_free(struct processor *p);

/* network.c */
void network_reset(struct sim *s);
void sim_network_free(struct sim *s);
/* Recomputes the conditions of these links after their faults have changed. NULL means all links. */
void network_refresh(struct sim *s, const uint32_t *links);
/* Returns true if the link is cut. The message has then been counted as lost, so the caller need not create a frame. */
bool network_drops(struct sim *s, uint8_t from, uint8_t to, uint8_t kind);
uint32_t frame_copy(struct sim *s, uint32_t frame);
uint32_t frame_like(struct sim *s, uint32_t frame, struct bytes bytes); /* a copy with other contents */
uint32_t frame_new(struct sim *s, struct bytes bytes);
void network_send(struct sim *s, uint32_t frame);        /* takes ownership of the frame */
void network_send_direct(struct sim *s, uint32_t frame); /* the same, but `to` is a slot and not an identity */
void network_deliver(struct sim *s, uint32_t frame, struct sim_node *to); /* `to` is NULL for a client */
static inline void frame_release(struct sim *s, uint32_t id) {
    s->frames[id].next_free = s->free_frame;
    s->free_frame = id;
}

/* clients.c */
void clients_reset(struct sim *s);
void clients_free(struct sim *s);
void clients_send(struct sim *s, uint32_t client, uint8_t node, uint64_t token, struct bytes request);
/* Returns a frame for the client that the token names, without a leader or an index. */
uint32_t answer_new(struct sim *s, uint8_t node, uint64_t token, enum status status, struct bytes result);
uint8_t clients_submit(struct world *w, uint32_t slot, const struct world_op *op);
void clients_on_answer(struct sim *s, const struct frame *f);
void clients_refuse(struct sim *s, const struct frame *request); /* its receiver's process has ended */
void clients_disconnect(struct sim *s, uint8_t node);            /* closes the connections of a process that ends */

/* critical_path.c */
uint64_t path_record_wait(struct critical_paths *p, struct wait w); /* returns its number */
static inline uint64_t path_add_wait(struct sim *s, struct wait w) {
    return s->paths.wanted ? path_record_wait(&s->paths, w) : NO_WAIT;
}
void path_record_input(struct sim_node *n, uint64_t wait);
static inline void path_take_input(struct sim_node *n, uint64_t wait) {
    n->sim->paths.cause = wait;
    if (wait != NO_WAIT) path_record_input(n, wait);
}
/* Returns a cause that stands for the node's inputs since from_ns. Until to_ns, they waited for that part. */
uint64_t path_add_batch(struct sim_node *n, enum latency_part part, uint64_t from_ns, uint64_t to_ns);
uint64_t path_cause_of_sync(struct sim_node *n);
/* Adds the client's try to the parts of its operation. `answer` is the wait of the try's answer. */
void path_split(struct sim *s, struct sim_client *c, uint64_t token, uint64_t answer);

/* faults.c */
void sim_faults_reset(struct sim *s);
uint32_t sim_fault_begin(struct world *w, const struct fault_spec *spec, struct error *e);
struct fault_evidence sim_fault_end(struct world *w, uint32_t id);
uint64_t sim_disk_held_ns(struct world *w, uint8_t node);

/* change_members.c */
extern const struct membership_ops sim_membership;
void members_on_request(struct sim_node *n, const struct frame *f);
void members_on_answer(struct sim *s, const struct frame *f);
void members_on_no_answer(struct sim *s, uint64_t token);
void members_on_crash(struct sim *s, uint8_t node); /* breaks the connections of the node's requests */
void members_request_text(const struct frame *f, char *out, size_t size);

/* twins.c */
[[nodiscard]] int sim_start_twin(void *sim, uint8_t slot, bool is_empty, struct error *e);
void sim_stop_twin(void *sim, uint8_t slot);
void sim_send_to_copies(struct sim *s, uint32_t frame); /* network_send_direct for a run that may have twins */

/* lies.c */
[[nodiscard]] int lies_check_rule(const struct sim *s, const struct fault_spec *spec, struct error *e);
void lies_add_liars(struct sim *s, uint32_t nodes);
void lies_send(struct sim *s, uint32_t frame); /* network_send for a run that has Byzantine nodes */
void lies_forget(struct sim *s);

/* trace.c. Except for the first three, call these only while tracing is on. */
enum { ENDPOINT_NAME_MAX = 24 };
void endpoint_name(const struct sim *s, uint8_t endpoint, uint32_t client, char out[ENDPOINT_NAME_MAX]);
void frame_text(const struct sim *s, const struct frame *f, char *out, size_t size);
void frame_name(const struct sim *s, const struct frame *f, char name[MESSAGE_NAME_MAX]);
void trace_node(struct sim *s, enum traced_kind kind, uint8_t node, const char *format, ...) PRINTF_LIKE(4, 5);
void trace_input(const struct sim_node *n, enum trace_step step, uint64_t began_ns, const char *text);
void trace_durable(const struct sim_node *n, uint64_t written);
void trace_send(struct sim *s, const struct frame *f, const struct frame_fate *fate);
void trace_arrival(struct sim *s, const struct frame *f, const char *problem); /* problem is NULL on delivery */
void trace_effect(struct sim *s, uint8_t node, const struct effect *e);
void trace_state(struct sim_node *n);
void trace_completion(struct sim *s, const struct completion *c);

/* oracle.c checks the safety invariants of the protocols and the store after every event of a simulated node, in
 * amortized constant time. It sees all disks and messages, remembers them across crashes, and does not rely on a
 * replica's own checks. */
struct oracle *oracle_new(void);
void oracle_free(struct oracle *o);
void oracle_reset(struct oracle *o, const struct protocol *p, uint32_t nodes, uint16_t founders);
void oracle_reset_reads(struct sim *s); /* after oracle_reset */
static inline bool checks_reads(const struct sim *s) {
    return s->config.invariants && s->reads.observer;
}
/* From now on, the oracle ignores what the nodes of this mask do. */
void oracle_add_faulty(struct sim *s, uint32_t nodes);
void oracle_believed(struct oracle *o, uint32_t client, uint32_t nodes); /* it accepts the result of these nodes */
/* Call when a place gets a new node with an empty disk, before it boots. */
void oracle_enlist(struct oracle *o, uint8_t node, uint32_t incarnation);

/* Call when a node has booted. `d` is the state that it found on its disk. */
void oracle_boot(struct oracle *o, uint8_t node, const struct durable *d);
void oracle_crash(struct oracle *o, uint8_t node); /* the next boot shows which unsynced writes survived */
/* Call before the step that handles a message, with the place and incarnation of its sender. */
void oracle_input(struct oracle *o, struct bytes message, uint8_t from, uint32_t incarnation);
void oracle_request(struct oracle *o, uint8_t node, struct bytes command); /* the same for a client's request */
/* Call when the node executes an effect. For a SEND, call when the message actually leaves the node. */
void oracle_effect(struct oracle *o, uint8_t node, const struct effect *e);
void oracle_durable(struct oracle *o, uint8_t node, uint64_t written);
/* Checks the invariants. Call after each step of a replica. */
void oracle_step(struct oracle *o, uint8_t node, const struct probe *p, const struct replica *r);

/* A linearizable read must reflect every write that was answered before the read was requested. This is checked only
 * for protocols with orders_all; in the others, indices differ between replicas. */
void oracle_answered(struct oracle *o, uint64_t index); /* call when a node answers the write at `index` */
uint64_t oracle_read_floor(const struct oracle *o);     /* the index that a read requested now must reflect */
void oracle_read(struct oracle *o, uint8_t node, uint64_t floor, uint64_t index);
void oracle_session_read(struct oracle *o, uint8_t node, uint64_t seen, uint64_t index);

/* Checks that a newly assigned session is unique. Two clients with the same session would get each other's answers. */
void oracle_session(struct oracle *o, uint8_t node, uint64_t session);

void oracle_assertion(struct oracle *o, uint8_t node, const char *text); /* records a replica's failed assertion */

/* Returns the explanation of the first violation and sets *invariant to its name. Returns NULL if there is none. */
const char *oracle_violation(const struct oracle *o, const char **invariant);
