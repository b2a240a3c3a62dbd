/* Private to harness/worlds/cluster.
 *   cluster_world.c  the world: time, timers, and the start of a run
 *   supervisor.c     starts, stops and replaces nodes
 *   restarts.c       decides when a program starts again after an exit
 *   pods.c           the states of the nodes that are Kubernetes pods
 *   pod_stops.c      stops their containers
 *   probes.c         runs their probes
 *   overlap.c        starts the new pod of a ReplicaSet beside the old one
 *   faults.c         applies faults to the nodes
 *   addresses.c      moves nodes to new addresses
 *   twins.c          starts and stops second copies of nodes
 *   clients.c        the clients of third-party nodes
 *   inside.c         follows the logs and assertions of third-party nodes
 *   crashes.c        names their exits and failures by the place in the program
 *   log_levels.c     guesses which lines of their logs are errors
 *   log_times.c      gives the lines of all logs their times
 *   metrics.c        records the nodes' own metrics
 *   bundled.c        the driver for the bundled protocols, whose nodes speak harrow's wire protocol
 *   target_file/     the driver for nodes that a target file describes
 *   node_program/    the driver for node programs */
#pragma once

#include "harness/worlds/client/pools.h"
#include "harness/worlds/cluster/cluster_world.h"
#include "harness/worlds/cluster/pods.h"

struct cluster;

struct node_report {           /* what a driver knows of a running node */
    struct node_status status; /* status.up is true if the node answers requests */
    bool has_served;           /* the node has been up at some time since its process started */
    struct error error;        /* why the node does not answer requests; may be empty */
    bool mistake;              /* `error` was caused by a mistake in the target file */
    uint32_t starting;         /* mask of the programs whose own `ready` has not returned true since their start */
    bool is_awaited;           /* it is a pod whose service has a `ready` that does not return true */
};

struct driver_members { /* the driver's part of struct membership_ops */
    bool (*view)(struct cluster *c, uint8_t node, struct members_view *out); /* called only for a node that runs */
    /* Completes the id of a new node, whose incarnation is set. Returns false if the node must not start before the
     * driver calls node_admit. */
    bool (*enlist)(struct cluster *c, uint8_t node, struct member_id *id);
    void (*retire)(struct cluster *c, uint8_t node); /* the node is dead and its place vacant; may be NULL */
    /* Answers later, through world.caller.on_change_answer. */
    void (*ask)(struct cluster *c, uint8_t via, const struct member_change *change, uint64_t tag);
};

/* What harrow has dropped from the end of a very long line. */
enum line_loss { LOST_NOTHING, LOST_TEXT, LOST_STATE };

struct driver { /* how the cluster talks to the nodes of a target */
    int (*open)(struct cluster *c, struct error *e);
    void (*close)(struct cluster *c); /* called even if open has failed */
    /* Starts a program. In place of starting number 0, it may call node_add_program for each named one. */
    int (*start)(struct cluster *c, uint8_t node, uint8_t program, struct error *e);
    void (*stopped)(struct cluster *c, uint8_t node); /* may be NULL */
    struct node_report (*report)(const struct cluster *c, uint8_t node);
    uint8_t (*leader)(const struct cluster *c);
    bool (*transfer)(struct cluster *c, uint8_t from, uint8_t to); /* may be NULL */
    uint8_t (*submit)(struct cluster *c, uint32_t client, const struct world_op *op);
    void (*on_timer)(struct cluster *c, uint32_t client, bool send);
    void (*on_calls)(struct cluster *c);          /* handles finished calls of the target file; may be NULL */
    void (*add_final_samples)(struct cluster *c); /* may be NULL */
    void (*after_slice)(struct cluster *c);       /* called when run_until ends; may be NULL */
    void (*on_recovery)(struct cluster *c);       /* called when the faults have ended; may be NULL */
    /* Gets each line that a third-party node has logged, without its colours. May be NULL. */
    void (*on_log_line)(struct cluster *c, uint8_t node, struct bytes line, enum line_loss loss, uint64_t time_ns);
    uint64_t start_ns_max; /* the longest wait for a new node to answer requests */
    void (*digest)(struct cluster *c, uint8_t node, struct node_digest *out); /* may be NULL */
    /* Called while all nodes are up, until it returns 1, or -1 with e set. May be NULL. */
    int (*start_clients)(struct cluster *c, struct error *e);
    bool (*finish_clients)(struct cluster *c); /* implements that of world_ops; may be NULL */
    /* May be NULL. If the target can change its members, `open` sets world.membership to &cluster_membership_ops. */
    const struct driver_members *members;
    /* A driver that carries the nodes' messages itself has these; see host_user.on_step and fault_ops.link. */
    void (*on_step)(struct cluster *c, uint8_t node);
    int (*link)(struct cluster *c, struct active_fault *f, bool begins, struct error *e);
    /* Calls cluster_open_host, and fills the nodes' disks before or after that. May be NULL. */
    int (*open_host)(struct cluster *c, host_maker *make_host, struct error *e);
    /* Checks that the node has the programs for its next start. May be NULL. */
    int (*check_programs)(struct cluster *c, uint8_t node, struct error *e);
    /* Starts the task of an UPKEEP fault on its nodes, and counts a node's tasks as fault_ops.count does. Only for a
     * target that has such tasks. */
    int (*start_upkeep)(struct cluster *c, const struct fault_spec *spec, struct error *e);
    struct fault_evidence (*count_upkeep)(const struct cluster *c, const char *name, uint8_t node, bool at_end);
    /* These implement those of world_ops. Both may be NULL. */
    int (*start_probe)(struct cluster *c, const char *probe, uint64_t timeout_ns, struct error *e);
    enum op_status (*take_probe)(struct cluster *c, uint32_t number, struct error *reason);
    /* For the workload `tests`. The first runs what comes before time 0; the last two implement those of world_ops. */
    int (*begin_tests)(struct cluster *c, struct error *e);
    void (*on_tests_timer)(struct cluster *c);
    bool (*finish_tests)(struct cluster *c, bool settled);
    void (*announce_fault)(struct cluster *c, uint64_t time_ns);
    /* For the containers of pods. An action that is not cancelled ends with probes_on_result or pod_on_hook_done. */
    void (*start_pod_action)(struct cluster *c, uint8_t node, uint8_t program, enum pod_action action,
                             uint64_t timeout_ns);
    void (*cancel_pod_action)(struct cluster *c, uint8_t node, uint8_t program, enum pod_action action);
    bool restores_by_command; /* a node's first process after a restore turns the backup into its data */
    /* For clients.c: starts a call, which ends with cluster_clients_on_done unless it is abandoned. A driver that ends
     * each call in time by itself needs neither `abandon` nor cluster_clients_on_timer. */
    void (*call)(struct cluster *c, uint32_t client, uint64_t token, const struct third_party_call *call);
    struct third_party_route (*abandon)(struct cluster *c, uint32_t client);
};
extern const struct driver bundled_driver, target_file_driver, node_program_driver;

struct program_state {
    char name[PROGRAM_NAME_MAX];  /* "" for number 0, unless that is the container of a pod */
    bool has_served;              /* the node was up while it ran, and before another program started */
    bool stays_down;              /* it exited by itself, and the target disables restarts */
    uint64_t start_due_ns;        /* when to start it, on the host's clock; UINT64_MAX if no start is planned */
    int stop_signal;              /* takes the place of SIGTERM, unless it is 0 */
    uint64_t kill_due_ns;         /* when to send SIGKILL after a SIGTERM; 0: no SIGTERM was sent */
    uint32_t restarts;            /* the number of restarts since the node last answered requests */
    uint64_t log_start;           /* the size of its log when its process started */
    uint64_t log_explained;       /* and at its latest exit, or the latest crash of a descendant */
    struct process_crash *crash;  /* of its process, from the host's report until the exit; or NULL */
    struct node_exit child_crash; /* the latest one of a descendant of its process */
    const char *failed_start;     /* the cause of its latest exit, if that counts as a failed start; see restarts.c */
    uint32_t alike_exits;         /* how many such exits in a row had that cause */
    uint32_t early_exits;         /* all exits before the run began, if it has a restart policy */
    uint64_t started_ns;          /* on the host's clock */
    uint64_t backoff_ns;          /* the delay that its restart policy has reached, or 0 */
};

struct node {
    uint32_t programs, runs; /* masks of the programs that it has, and of those that run */
    struct program_state program[PROGRAMS_MAX];
    bool completed;            /* it was a job, and has done its work; it counts as up, and never starts again */
    bool has_been_down;        /* after it had run, as when an init container has ended */
    bool failed_to_start;      /* a program ended before the run began, and will not be restarted */
    bool has_crashed;          /* at its last exit; see exit_may_be_bug */
    bool exited_with_0;        /* at the last exit */
    uint64_t stalls_when_down; /* disk_counters.syncs_stalled when it last went down, which ended those calls */
    uint64_t names_due_ns;     /* when its names follow its latest move, on the host's clock */
    char ended[720];           /* describes the last exit or failed start of a program; "" if there was none */

    const struct target *target; /* the cluster's, with the settings of a restart added; NULL if there were none */
    bool restoring;              /* its disk is a backup, on which the target file's `restore` has not succeeded yet */

    struct member_id id;        /* its incarnation is 0 for a founder */
    bool has_served;            /* before its latest exit */
    bool must_erase;            /* its disk and /tmp are emptied before the next start */
    bool preparing;             /* its process is a command of `prepare`, or such a command has not succeeded */
    uint32_t prepare_steps;     /* how many of these commands were started; UINT32_MAX once all have succeeded */
    bool held;                  /* it starts only after node_admit */
    uint64_t asked_to_leave_ns; /* when a change last named it for removal, on the host's clock; 0: never */
    struct pod pod;
};

enum cluster_timer {
    TIMER_WAKE,
    TIMER_CLIENT,
    TIMER_CLIENT_SEND,
    TIMER_START,
    TIMER_KILL,
    TIMER_WRITEBACK,
    TIMER_LOGS,
    TIMER_LOG_TIMES,
    TIMER_ROUTES,
    TIMER_TESTS,
    TIMER_PROBE,
    TIMER_POD_STOP,
    TIMER_OLD_POD,
    TIMER_NAMES
};

struct step_waiter { /* a nemesis that waits for the nth such step of one node */
    struct moment_waiter waiter;
    struct io_step step;
    uint32_t nth, seen[NODES_MAX];
};

struct cluster {
    struct world world;
    struct world_config config;
    const struct target *target;
    struct host *host;
    const struct driver *driver;
    void *driver_state;
    mode_t users_umask;
    struct {
        struct step_waiter *list;
        size_t count, capacity;
    } step_waiters;
    struct inside *inside;                /* NULL unless the target is a third party's */
    struct crash_names *names[NODES_MAX]; /* NULL until there is something to name */
    struct log_times *log_times;          /* NULL if nobody wants the lines */
    uint64_t start_ns;                    /* time 0 on the host's clock; 0 until the run begins */
    uint64_t start_deadline_ns;           /* when they must be up, on the host's clock */
    struct heap wakes;                    /* the caller's pending timers, with their tags */
    uint64_t sequence;
    uint64_t seed;                  /* that of the run, or of the latest `reseed` */
    struct node node[NODES_MAX];    /* those with the number of an extra slot are old pods */
    struct pod_slots slots;         /* unused unless world.slots points to it */
    uint32_t incarnations;          /* the number of nodes that have been enlisted */
    struct services parts;          /* the services or kinds of the target file */
    struct cluster_client *clients; /* NULL if the driver has its own */
    uint32_t left_out;              /* roster.non_members when these clients last looked */
    enum { FIRST_READ_NONE, FIRST_READ_VALUE, FIRST_READ_OTHER } first_read; /* see read_has_found_data */
    struct client_pools pools;
    struct world_op served_read; /* the latest one, if has_served_read */
    bool has_served_read;
    bool clients_started, clients_looked_at;
    bool has_started;   /* supervisor_start_all has returned; test commands may still delay time 0 */
    bool is_recovering; /* the faults have ended */
    struct faults faults;
    struct machine machine;
    bool corruption_noted;
    bool has_corrupted;                  /* a fault that corrupts packets has begun */
    uint64_t fast_commits, slow_commits; /* totals over all node processes so far */
    char violation[720];                 /* describes the first invariant that a bundled node broke, or is "" */
    const char *invariant;               /* its name */

    const struct third_party_target *metrics_file; /* names the nodes' endpoints, or is NULL; the driver owns it */
    struct scrapers *scrapers;                     /* NULL if nothing is scraped */
};

/* Like cluster_new, but takes the target and the driver as arguments. Tests use it. */
struct world *cluster_new_with(const struct world_config *config, struct world_caller caller, host_maker *make_host,
                               const struct target *target, const struct driver *driver, struct error *e);
[[nodiscard]] int cluster_open_host(struct cluster *c, host_maker *make_host, struct error *e);
void cluster_violate(struct cluster *c, const char *invariant, const char *format, ...) PRINTF_LIKE(3, 4);
void cluster_set_timer(struct cluster *c, uint64_t host_ns, enum cluster_timer kind, uint32_t id);

static inline uint64_t host_now_ns(const struct cluster *c) {
    return c->host->ops->now_ns(c->host);
}

static inline uint64_t run_time_ns(const struct cluster *c, uint64_t host_ns) {
    return c->start_ns && host_ns > c->start_ns ? host_ns - c->start_ns : 0;
}

static inline uint32_t founders_count(const struct cluster *c) {
    return c->config.nodes - c->config.spares;
}

static inline uint8_t node_of_pod(const struct cluster *c, uint8_t number) { /* differs only for an old pod */
    return node_of_slot(c->world.slots, number);
}

static inline void log_node_event(const struct cluster *c, uint8_t node, const char *text) {
    world_log(&c->world, node, "%s", text);
}

static inline const struct target *node_target(const struct cluster *c, uint8_t node) {
    return c->node[node].target ? c->node[node].target : c->target;
}

static inline const struct target *node_service(const struct cluster *c, uint8_t node) {
    return target_of_node(node_target(c, node), node_of_pod(c, node));
}

/* supervisor.c */
[[nodiscard]] int supervisor_start_all(struct cluster *c, struct error *e); /* returns when the run can begin */
[[nodiscard]] int supervisor_check_starts(struct cluster *c,
                                          struct error *e); /* fails if harrow has given up on a node */
void supervisor_halt(struct cluster *c, const char *why);   /* ends the run, with this note */
[[nodiscard]] int node_add_program(struct cluster *c, uint8_t node, const char *name, struct error *e);
uint32_t programs_named(const struct node *n, const char *name); /* returns a mask; "" means all */
struct program_prefix {
    char text[PROGRAM_NAME_MAX + 1];
};
/* Returns the program's name and a space, or "" if it is the node's only one. */
struct program_prefix program_prefix(const struct node *n, uint8_t program);
void node_restart(struct cluster *c, uint8_t node); /* soon starts the programs that no fault keeps down */
void node_on_start_timer(struct cluster *c, uint8_t node);
struct node_phase node_phase(const struct cluster *c, uint8_t node, uint8_t program);
void node_note_disk(struct cluster *c, uint8_t node, uint64_t time_ns); /* see struct disk_effects */
void node_on_exit(void *cluster, uint8_t node, uint8_t program, int status);
void node_on_crash(void *cluster, uint8_t node, uint8_t program, const struct process_crash *crash);
/* Returns the mask of the running programs, after it has handled exits that the host has not reported yet. */
uint32_t node_still_runs(struct cluster *c, uint8_t node);
void nodes_kill(struct cluster *c, uint32_t nodes, uint32_t programs);
[[nodiscard]] int node_set_power(struct cluster *c, uint8_t node, bool on,
                                 struct error *e); /* a start switches it on */
/* A service with `stop_grace` keeps that time even if its fault ends earlier, and is not up while it shuts down. */
bool node_has_own_grace(const struct cluster *c, uint8_t node);
bool node_is_draining(const struct cluster *c, uint8_t node);
/* Sends SIGTERM now, and SIGKILL after the grace period. */
void node_begin_grace(struct cluster *c, uint8_t node, uint32_t programs, uint64_t grace_ns);
void node_send_stop_signal(struct cluster *c, uint8_t node, uint8_t program);
/* Kills those of the programs whose grace period ends by until_ns. */
void node_end_grace(struct cluster *c, uint8_t node, uint32_t programs, uint64_t until_ns);
size_t read_log_tail(const char *log, uint64_t from, char *out, size_t size); /* returns the count of bytes read */
#define TAIL_LINES 3 /* the most that the next function joins */
void format_last_lines(const char *log, uint64_t from, size_t lines, char *out, size_t size);
void node_admit(struct cluster *c, uint8_t node);  /* starts a node that waited to be added */
void node_vacate(struct cluster *c, uint8_t node); /* kills the node, and leaves its place vacant */
extern const struct membership_ops cluster_membership_ops;

/* restarts.c */
void restart_at(struct cluster *c, uint8_t node, uint8_t program, uint64_t host_ns);
void restart_later(struct cluster *c, uint8_t node, uint8_t program); /* after a start that has failed */
void restart_after_exit(struct cluster *c, uint8_t program, const struct node_exit *x);
void restarts_back_off(struct cluster *c, uint8_t node, uint8_t program); /* for a container that a fault has ended */
void restarts_on_recovery(struct cluster *c);                             /* ends the long delays */
void restarts_on_fault_end(struct cluster *c);                            /* restarts the nodes that wait for that */
bool job_has_failed(const struct cluster *c, uint8_t node);
bool is_in_crash_loop(const struct cluster *c, uint8_t node); /* it is down after several exits before time 0 */

/* overlap.c */
void overlap_add_slots(struct cluster *c); /* to c->config, if the run needs them; call it before the host exists */
struct fault_spec overlap_widen_fault(const struct cluster *c, const struct fault_spec *given); /* to those slots */
uint32_t overlap_old_pods(const struct cluster *c, uint32_t nodes); /* returns the mask of their numbers */
/* Starts the new pods for a fault that begins. Returns the mask of what the fault must stop in place of its nodes. */
uint32_t overlap_on_kill_fault(struct cluster *c, const struct fault_spec *spec);
void overlap_on_gone(struct cluster *c, uint8_t old);
void overlap_on_timer(struct cluster *c, uint8_t number);

extern const struct fault_ops cluster_fault_ops; /* faults.c */

/* addresses.c */
[[nodiscard]] int addresses_check_fault(const struct cluster *c, const struct fault_spec *spec, struct error *e);
bool node_move(void *cluster, uint8_t node, const struct fault_spec *spec);
void addresses_update_names(struct cluster *c);  /* for TIMER_NAMES, the recovery, and each start or stop of a node */
void addresses_update_routes(struct cluster *c); /* call it whenever a node may have become ready or unready */
void addresses_poll_routes(struct cluster *c);   /* for TIMER_ROUTES, which the first call starts */

/* twins.c */
[[nodiscard]] int twin_start(void *cluster, uint8_t slot, bool is_empty, struct error *e);
void twin_stop(void *cluster, uint8_t slot);
void twins_update_routes(struct cluster *c); /* call it when a fault has begun or ended */
struct fault_evidence twin_evidence(const struct cluster *c, uint8_t node, bool at_end);

/* clients.c */
void cluster_clients_open(struct cluster *c);
/* The first call starts the client programs. Returns whether each of them is ready or has failed to start. */
bool cluster_clients_start(struct cluster *c);
/* The first call asks whether the client programs still run. Returns whether harrow knows that of each. */
bool cluster_clients_look(struct cluster *c);
uint8_t cluster_clients_submit(struct cluster *c, uint32_t slot, const struct world_op *op);
void cluster_clients_on_timer(struct cluster *c, uint32_t slot);
third_party_on_done cluster_clients_on_done; /* takes the cluster as its context */

/* inside.c; see docs/reference/target-file.md. The functions that the cluster calls for every target do nothing for a
 * bundled one. */
[[nodiscard]] int inside_open(struct cluster *c, struct error *e);
void inside_close(struct cluster *c);
/* Call it before each start of a program. Follows its log and its assertions, and returns `env` with the variables of
 * the SDKs. The caller frees the array. */
const char **inside_follow(struct cluster *c, uint8_t node, uint8_t program, const char *const *env);
void inside_read(struct cluster *c);                    /* handles all new lines */
void inside_read_before_fault(struct cluster *c);       /* the same, but dates them before the present */
void inside_skip(struct cluster *c, uint32_t nodes);    /* drops what these nodes wrote while they lost power */
void inside_finish(struct cluster *c);                  /* reads the rest, at the end of a run */
bool inside_setup_is_complete(const struct cluster *c); /* whether a node has sent that signal of the SDKs */
/* Removes the control sequences of terminals: ESC, '[', parameters, and a letter. The result may be in `plain`. */
struct bytes without_colours(struct bytes line, struct buffer *plain);

/* Returns the sorted paths of the .jsonl files in a folder, and then NULL. The caller frees each, and the list. */
char **assertion_files_in(const char *folder);
/* These follow the assertions that a test command writes into a folder, and note them in its execution. */
struct command_assertions *inside_follow_command(const char *folder, struct test_execution *execution);
void inside_read_command(struct cluster *c, struct command_assertions *a);
void inside_finish_command(struct cluster *c, struct command_assertions *a); /* reads the rest, and frees `a` */

[[nodiscard]] int inside_wake_at_moment(struct world *w, const char *moment, uint32_t nodes, uint64_t tag,
                                        struct error *e);
void inside_on_moment(struct cluster *c, uint8_t node, const char *moment);
/* A node program also has the moments that consist of an event and a message's type, or a part of a log line. They
 * count only while a nemesis waits for them. */
#define EVENT_SENDS "it sends "
#define EVENT_GETS "it gets "
#define EVENT_LOGS "it logs "
void inside_on_event(struct cluster *c, uint8_t node, const char *event, struct bytes text);
void inside_poll(struct cluster *c); /* handles TIMER_LOGS, and each step of simulated time */

/* Describes the first failure of any node, or else the first line that looks like an error. "" if there was none. Only
 * for the time before the run begins. */
struct error inside_first_error(const struct cluster *c);

/* crashes.c */
#define SHUTDOWN_NS (5 * NS_PER_S)                                 /* an earlier failure is not the reason of an exit */
void crashes_name_failures(struct cluster *c, uint64_t before_ns); /* sets the places of the earlier logged failures */
/* Sets the place of a third-party program's exit. `crash` is NULL unless the host has reported one. */
void crashes_name_exit(struct cluster *c, uint8_t program, const struct process_crash *crash, struct node_exit *x);
/* Returns the headline of the latest report of an exception or a panic in a command's output, or "". */
const char *crashes_headline(struct cluster *c, struct bytes output);
struct crash_names;
struct crash_name;
struct exit_evidence;
struct failure_place crashes_keep_name(const struct cluster *c, struct crash_name name); /* in the history */
/* Adds the signal and the stack to the evidence, and names the exit. The last two arguments may be NULL. */
struct failure_place crashes_place(struct cluster *c, struct crash_names *names, struct exit_evidence evidence,
                                   int signal, const struct process_crash *crash, bool *is_runtime_error);
void crashes_close(struct cluster *c);

/* log_levels.c */
bool log_line_is_error(const char *line);
bool log_line_is_fatal(const char *line);

/* log_times.c */
[[nodiscard]] int log_times_open(struct cluster *c, struct error *e);
void log_times_read(struct cluster *c);
void log_times_read_node(struct cluster *c, uint8_t node, uint64_t time_ns); /* gives the new lines this time */
/* Adds a line that is in no log, and empties `text`. Call it only if c->log_times is set. */
void log_times_add(struct cluster *c, uint8_t node, const char *program, struct buffer *text);
void log_times_on_timer(struct cluster *c);
void log_times_close(struct cluster *c); /* reads the rest; may be called again */

/* metrics.c */
void metrics_begin(struct cluster *c);  /* call it at time 0 */
void metrics_read(struct cluster *c);   /* adds the new points to world.activity */
void metrics_finish(struct cluster *c); /* warns of what was not recorded */
void metrics_close(struct cluster *c);  /* call it before the driver closes */

/* io_steps.c */
[[nodiscard]] int io_steps_await(struct cluster *c, struct moment_waiter waiter, struct error *e);
bool io_steps_on_step(void *cluster, uint8_t slot, struct io_step step); /* for host_user.on_io_step */
