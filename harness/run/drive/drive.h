/* Drives a world: the client loop starts the operations, the injector applies the faults, and both record what they
 * observe. The other directories of harness/run build on this one, and keep their own state behind pointers. */
#pragma once

#include "base/cluster/service_sets.h"
#include "harness/run/drive/last_calls.h"
#include "harness/run/drive/polled_roles.h"
#include "harness/run/judge/service/service.h"
#include "harness/run/judge/setup_facts.h"
#include "harness/run/result/fault_kinds.h"
#include "harness/run/run.h"
#include "harness/worlds/members/membership.h"
#include "history/reads.h"
#include "targets/runtime/schema/shape_field.h"

enum halt {
    HALT_NONE,
    HALT_DONE,        /* the generator is exhausted and all clients are idle */
    HALT_VIOLATION,   /* an invariant failed */
    HALT_CERTAIN,     /* the run is invalid, and further waiting could not change that */
    HALT_INTERRUPTED, /* the user interrupted the run twice */
    HALT_STANDSTILL,  /* simulated time no longer advances, or a host is lost */
    HALT_SCRIPT,      /* the scenario raised an error; runner.failure holds the message */
    HALT_BROKEN,      /* harrow or the world failed; runner.failure holds the message */
};

struct world_maker { /* creates worlds; tests substitute their own */
    struct world *(*make)(const struct world_config *c, struct world_caller caller, struct error *e);
    int (*reset)(struct world *w, const struct world_config *c, struct error *e);
};

struct served_key {   /* a third-party system has served a kind of request on a key */
    size_t kind;      /* its index in requests.kinds */
    struct value key; /* nil unless the kind is a known operation on one key */
    uint32_t nodes;   /* the mask of those that served it */
    /* The other fields are about the latest such request. */
    struct value argument;   /* as in struct request_kind */
    uint64_t sent_ns, order; /* the latter is unique, and grows with time */
    uint32_t failures;       /* since then */
    uint8_t last_node;
    bool in_final_phase;
};

struct served_keys {
    struct served_key *keys;
    size_t count, capacity;
    struct map64 index; /* by a hash of the kind and the key */
    uint64_t last_order, first_answer_ns;
    uint32_t nodes;  /* the mask of those that have served anything */
    bool overwrites; /* a key has taken a second `write` */
};

struct seen_shape {
    struct shape_evidence evidence; /* the parts that accumulate; see shape_evidence_of */
    uint32_t had_index;             /* mask of nodes */
    uint64_t indices[NODES_MAX];    /* the latest ones, or 0 */
    int64_t agreement[NODES_MAX];   /* how much more often than not another node had the same index */
    struct map64 key_groups;        /* the answers of `group_of` */
};

#define PROMPT_NS NS_PER_S /* within this time, a working node answers, or applies a write */

struct request_kind {
    uint16_t f;
    uint32_t step; /* intern id of the name of a transaction's step, or NO_STRING */
    enum request_class class;
    /* The next four fields describe the example that the probes repeat: the latest served request of this kind, or the
     * latest request if none was served. For a step, `argument` is the whole step. */
    bool served;
    uint32_t key;
    struct value argument;
    uint64_t ended_ns;
    uint32_t first_txn; /* the first txn operation with this step; UINT32_MAX if only recipes use the step */
};

struct requests {
    struct request *log;
    size_t count, capacity;
    struct open_request {
        struct world_op op;
        size_t index; /* the request's index in `log` */
    } *open;          /* each client's request in progress */
    struct request_kind *kinds;
    size_t kinds_count, kinds_capacity;
    uint32_t functions; /* mask of the known operations that were sent */
};

struct observed { /* what the checks need besides the history */
    struct requests requests;
    struct node_exit *exits;
    size_t exits_count, exits_capacity;
    uint64_t next_sample_ns;
    struct latest_answer {
        uint64_t asked_ns, noticed_ns;
    } answers[NODES_MAX]; /* of the polled nodes */
    struct {
        uint64_t *ns;
        size_t count, capacity;
    } asked; /* as in service_facts.asked_ns */
    struct early_violation early;
    struct polled_roles roles;
    struct served_keys served;
    struct seen_shape shape;
    struct {
        struct role_span *spans;                 /* as in service_facts.recoveries */
        size_t count, capacity, open[NODES_MAX]; /* the last has indices plus one */
    } recoveries;
    struct world_counters counted_before, counters; /* the totals at the end of the warm-up; the increase since then */
    struct busiest {
        struct node_counters sum, counted[NODES_MAX]; /* the totals at the last call of busiest_add_up */
        uint32_t next_sample;
    } busiest;
    struct {
        uint64_t time_ns, events, trace_hash;
        struct message_counts messages;
    } final; /* the world's state after the final reads, before the probes */
};

/* Each operation has an owner, which says how its requests are sent and what happens when they complete. An operation
 * with a recipe has several requests. The owners are the workload with its final operations (loop.c), the reads from
 * cut-off nodes, the last calls, the final reads through each node, and the probes. */
struct request_owner {
    bool is_extra; /* the history marks its operations as extra */
    uint8_t (*submit)(struct runner *r, uint32_t client, struct world_op *op); /* returns the first node that it asks */
    void (*on_complete)(struct runner *r, const struct completion *c);         /* of a request; see loop_continue */
    void (*on_end)(struct runner *r, const struct completion *c);              /* of the operation */
};

struct loop_client {
    const struct request_owner *owner; /* of its latest operation */
    struct generator *recipe;          /* the generator that runs its operation in steps, or NULL */
    uint32_t paused;                   /* the operation that is paused between two steps */
    /* When its program last started in the main phase. During the start, the client is busy and the end UINT64_MAX. */
    uint64_t starting_ns, started_ns;
};

struct loop {
    uint32_t clients, clients_free;
    uint8_t *busy;     /* this array and the next three have an element for each client */
    uint32_t *process; /* this and the next also have one for each extra client */
    struct loop_client *client;
    struct client_home *homes;
    struct client_layout layout;
    uint32_t starting;     /* how many client programs are starting */
    uint64_t *restarts_ns; /* the periods in which all of them were: start, end, start, end, ... */
    size_t restarts_count, restarts_capacity;
    uint32_t *last_process;      /* for each client, the highest process number that was derived from its number */
    struct generator *generator; /* the source of new operations; NULL: none are started */
    const struct request_owner *generator_owner; /* of these operations */
    bool generator_done, final_phase;
    uint32_t refused_operations;    /* mask: the run has ended, because the target lacks one */
    uint32_t reserved;              /* no operation starts unless more than this many clients are free */
    bool branched;                  /* options->branch_seed is in use */
    bool abandons;                  /* a recipe ends with an unknown outcome instead of taking a further step */
    struct completion probe;        /* how the last probe ended */
    bool issue_pending;             /* a wake-up for the current instant is pending */
    bool is_idle;                   /* an episode keeps the workload from starting operations, */
    uint64_t idle_ns, resumed_ns;   /* since then; and when it last let the workload go on, or 0 */
    uint64_t workload_end_ns;       /* just after its last operation, if the main phase went on for the faults; or 0 */
    uint64_t until_ns;              /* no operation starts from this time on */
    uint64_t timer_ns;              /* the earliest pending wake-up, or UINT64_MAX */
    uint64_t stuck_ns, stuck_count; /* counts the wake-ups since that time, to detect an endless loop */
    uint64_t slice_wakes;           /* counts them in one slice, which tiny sleeps can make very long */
    uint64_t wall_tick_ns;          /* when the periodic work was last done */
};

struct cut_off_reads {
    uint32_t open;       /* mask of the nodes with a read in progress */
    uint32_t in_session; /* mask of those whose process may go on */
    uint32_t answered;   /* mask of those whose process has read a value */
    uint64_t since_ns;   /* when the present partition began, or 0 */
    bool got_value;      /* a node has answered a read */
    bool could_be_stale; /* a read has asked for a write from during its partition */
    bool timer_set;
    uint32_t read;            /* the latest read of the workload that succeeded, plus one */
    struct generator *recipe; /* of that read, or NULL */
    uint32_t written;         /* in a workload in C, the latest acknowledged write plus one */
};

struct armed_fault { /* what a fault can deliver */
    uint32_t record, nodes;
    uint32_t at_once, on_use; /* masks of enum delivery_kind */
    bool corrupts_messages;
    uint64_t amount_ns;
    uint32_t drift_ppm;
};

struct injector {
    struct script_cluster base; /* must be first */
    const struct run_options *options;
    const struct world_config *config;
    const struct target *target;
    bool healed;
    bool has_cuts; /* a partition is active */
    struct injected_fault *active;
    size_t active_count, active_capacity, scopes_capacity;
    bool *skipped; /* for each fault of the history, whether the options skip it */
    size_t skipped_capacity;
    struct armed_fault *armed; /* the faults so far that can deliver something to a node */
    size_t armed_count, armed_capacity;
    uint32_t lost_data; /* mask of the nodes whose data a fault has deleted, until they have caught up */
    uint64_t lost_until_index[NODES_MAX]; /* the highest index of the cluster at that fault */
    struct spared_nodes { /* of a target that forgets its state, and tolerates crashes of only a minority */
        uint32_t faults;  /* the crashes that left out some of their nodes */
        bool too_wide;    /* one of them alone asked for more than a minority */
    } spared;
    struct transfer {
        uint8_t from, to;
        uint64_t until_ns; /* when to stop waiting for the new leader; 0 if no transfer is pending */
    } transfer;
    uint64_t *transfers_ns; /* when each was asked for */
    size_t transfers_count, transfers_capacity;
};

struct runner {
    const struct world_maker *test_maker; /* replaces that of every backend; NULL outside of tests */
    enum backend backend;                 /* of `world` */
    struct world *world;
    struct history *history;
    void (*on_slice)(struct runner *r); /* after each slice of the world's time */
    void (*on_tick)(struct runner *r);  /* a few times in each second of real time */
    struct owed_time (*owed_since)(const struct runner *r, const struct service_check *k, uint8_t group,
                                   uint64_t since_ns);

    /* The other members describe the current run. */
    const struct run_options *options;
    const struct target *target;
    struct script *script; /* NULL only in tests of the loop */
    const struct scenario *scenario;
    char *folder;               /* the directory for the nodes' files, or NULL */
    uint64_t time_ns;           /* the planned length of the main phase */
    uint64_t warmup_ns;         /* UINT64_MAX while the start lasts */
    uint64_t main_end_ns;       /* when the main phase actually ended */
    uint64_t interrupted_ns;    /* when the user or a shortage interrupted the run, or 0 */
    uint64_t signalled_wall_ns; /* when the run noticed that, in real time */
    uint64_t wall_start_ns;
    uint64_t failed_fast_ns; /* when the main phase ends because an early check has failed, or 0 */
    uint64_t stopped_ns;     /* when `early_stop` ended the run, or 0 */
    bool failed_early;       /* this and the next two are for struct run_result */
    struct trace_mark mark;
    uint64_t start_calls;
    char shortage[256]; /* why the run has ended early, unless the user or --fail-fast has ended it; or "" */
    enum halt halt;
    struct error failure;

    struct loop loop;
    struct cut_off_reads cut_off;
    struct last_calls calls;
    struct declared_shape declared;
    struct shape last_shape; /* of a third-party system, at the end of the last run */
    struct injector injector;
    struct observed seen;
    struct fault_kinds fault_kinds; /* once the run is judged */

    struct recovery *recovery;
    struct recording *record;
    struct early_checks *early;
    struct early_stop *stop;
    struct headroom *headroom;
};

static inline uint64_t now_ns(const struct runner *r) {
    return world_now_ns(r->world);
}

static inline struct membership *runner_membership(const struct runner *r) {
    return r->injector.base.membership;
}

/* Returns how long a client waits for one node. */
static inline uint64_t client_try_timeout_ns(const struct runner *r) {
    return r->target->retries ? r->scenario->world.try_timeout_ns : r->scenario->world.op_timeout_ns;
}

/* Returns the mask of the places that the checks leave out: dead nodes, finished jobs, and what is not a member. */
static inline uint32_t absent_nodes(const struct runner *r) {
    return r->world->roster.dead | r->world->roster.non_members | world_byzantine_slots(r->world) |
           services_one_shot_nodes(&r->target->services);
}

/* Returns the mask of the live voters that clients may ask. */
static inline uint32_t serving_nodes(const struct runner *r) {
    uint32_t others = absent_nodes(r) | r->world->roster.non_voters | r->world->not_serving;
    return first_nodes(r->scenario->world.nodes) & ~others;
}

bool runner_stopped(const struct runner *r); /* whether the run has halted for a reason other than HALT_DONE */

struct world_caller loop_caller(struct runner *r);
void loop_reset(struct runner *r, uint32_t clients);
void loop_locate_clients(struct runner *r); /* call once the world exists */
void loop_free(struct loop *l);
/* Runs the world until until_ns and starts the operations of `g`, which may be NULL. Returns early with HALT_DONE when
 * no operation is open and the generator is exhausted, or is NULL and `drain` is set. */
void loop_run(struct runner *r, struct generator *g, uint64_t until_ns, bool drain);
/* Runs `g` to its end, and gives its operations to an owner other than the workload. */
void loop_run_for(struct runner *r, struct generator *g, const struct request_owner *owner);
/* Runs one request without recording it, and leaves its completion in r->loop.probe. Every client must be idle. */
void loop_probe(struct runner *r, struct world_op op);
/* Removes the unsent requests that became due while no client program ran, since the system has no part in that. */
void loop_excuse_restarts(struct runner *r);
uint32_t loop_new_process(struct runner *r, uint32_t client); /* returns a number that no operation has yet */
bool loop_halt(struct runner *r, enum halt why);              /* unless it has halted already; returns false */
struct gen_context loop_context(const struct runner *r);
/* Decides whether the operation needs its recipe. Halts the run and returns false if the target cannot execute it. */
bool loop_fit_to_target(struct runner *r, struct gen_op *g);
/* Records an operation for this node, and starts it on g->client. That is one of the extra clients, which follow those
 * of the workload: one for each node while it is cut off, and then those for last calls. */
void loop_start_extra(struct runner *r, const struct request_owner *owner, uint8_t node, const struct gen_op *g);
void loop_continue(struct runner *r, const struct completion *c); /* takes the recipe's next step, or calls on_end */
/* These are for on_end. The second also frees a client of the workload, and informs the generator. */
void loop_record_outcome(struct runner *r, const struct completion *c);
void loop_end_operation(struct runner *r, const struct completion *c);
/* Lets each open operation finish only its current step, and waits for that until the given time at most. */
void loop_abandon_operations(struct runner *r, uint64_t until_ns);
/* Whether a final read of this key must stay with the node of its client: each node program has its own copy of a set
 * or counter, and all copies must converge. */
bool is_for_one_node(const struct runner *r, uint32_t key);
/* Sets e to say that the target lacks this operation, and returns -1. */
[[nodiscard]] int refuse_operation(const struct run_options *o, const struct target *t, const char *function,
                                   struct error *e);

#define MEMBERS_TAG (SCRIPT_TAG | UINT64_C(1) << 61) /* a wake-up for membership_step */
void injector_start(struct injector *in, const struct run_options *o, const struct scenario *k, struct world *w,
                    struct history *h);
/* Records a requested transfer of leadership as a fault once the new leader is in place. Must be called regularly. */
void injector_watch_transfer(struct injector *in);
void injector_heal(struct injector *in); /* ends all active faults; may be called more than once */
void injector_free(struct injector *in);

#define CUT_OFF_TAG (UINT64_C(1) << 60)               /* a wake-up for cut_off_send */
bool extra_reads_are_checked(const struct runner *r); /* the scenario allows them, and a check would judge them */
bool counts_messages(const struct runner *r);         /* so harrow must add no requests to the main phase */
bool cut_off_reads_wanted(const struct runner *r);
bool cut_off_needs_clients(const struct runner *r); /* only the workload's clients could have shown a stale read */
void cut_off_watch(struct runner *r);               /* call it whenever a fault may have begun */
/* An operation of the load has succeeded, or a step of its recipe, which may be NULL. */
void cut_off_observe(struct runner *r, uint32_t op, struct generator *recipe);
void cut_off_send(struct runner *r);

void sample_nodes(struct runner *r);
void busiest_watch_leader(struct runner *r);
void busiest_add_up(struct runner *r); /* for each new leader, and at the end of the main phase */

void groups_observe(struct runner *r, uint8_t node, const struct node_status *s);
struct shape_evidence shape_evidence_of(const struct runner *r);
struct shape current_shape(const struct runner *r); /* it has no groups for a bundled protocol */
/* These return a group as in struct request. If the target file's `group_of` fails, they halt the run. */
uint8_t group_of_key(struct runner *r, struct value key);
uint8_t group_of_request(struct runner *r, const struct world_op *op);

/* Call it for each request or step that has ended. */
void served_keys_record(struct runner *r, const struct request_kind *k, struct value argument,
                        const struct completion *c);
const struct served_key *served_key_find(const struct runner *r, size_t kind, struct value key); /* or NULL */
uint16_t request_kind_function(const struct history *h, const struct request_kind *k); /* also that of a step */

void observed_reset(struct observed *o, uint32_t clients);
void observed_free(struct observed *o);
void exits_record(void *runner, const struct node_exit *x);
enum request_class class_of_request(const struct runner *r, const struct world_op *op);
void requests_sent(struct runner *r, uint32_t client, const struct world_op *op, uint8_t node);
void requests_ended(struct runner *r, const struct completion *c);
/* Returns true if the request succeeded, or the system answered that a comparison did not match. */
bool request_was_served(const struct completion *c);

struct lateness find_late_windows(const struct runner *r); /* the caller frees start_ns */
void runner_free_for_report(struct runner *r);             /* frees what only the run and its checks needed */
