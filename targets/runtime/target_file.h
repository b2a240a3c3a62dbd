/* Third-party systems as targets. A target file is a Lua file that returns a table: how to start a node, when it is
 * ready, how to connect, and a function for each operation. docs/reference/target-file.md describes it.
 *
 * Operations run in worker threads, each with its own Lua state. A worker serves one client, so a blocked call blocks
 * only that client. One descriptor signals all completions. If an operation failed and a connection was lost or timed
 * out, the worker closes its connections, and its next call opens new ones. */
#pragma once

#include "base/cluster/cluster.h"
#include "base/cluster/error_kind.h"
#include "base/cluster/host_names.h"
#include "base/cluster/known_causes.h"
#include "base/cluster/node_state.h"
#include "base/cluster/services.h"
#include "targets/digest.h"
#include "targets/image/container.h"

struct third_party_tool {                 /* a program that a function of the target file starts; all is borrowed */
    const char *const *argv, *const *env; /* `env` adds variables, and may be NULL */
    const int *streams;                   /* its standard input, output and error */
    uint8_t node;                         /* where it runs; NODE_NONE: beside the clients */
    const char *directory;                /* to work in; NULL lets the host choose */
    uint8_t program;                      /* on a node that is a pod: the number of the container in which it runs */
    bool read_only;                       /* beside the clients: it can write only to their own /tmp */
};
#define TOOL_NODE_IS_DOWN "the node is down"

/* The clock, network and processes that a target file uses in simulated time. Each call runs on its own stack, and
 * yields to the others while one of these functions waits. */
struct pollfd;
struct sockaddr_un;
struct third_party_io {
    void *ctx;
    uint64_t (*now_ns)(void *ctx);
    uint64_t (*wall_ns)(void *ctx);
    uint64_t (*random)(void *ctx);
    /* Waits like ppoll, but takes an absolute deadline. */
    int (*wait)(void *ctx, struct pollfd *fds, uint32_t count, uint64_t deadline_ns);
    /* Returns a connected non-blocking descriptor, or a negative errno value: -ETIMEDOUT at deadline_ns. If
     * `entry_point` is set, returns 0 and stores a UNIX socket address there, to which the caller must connect. */
    int (*connect)(void *ctx, uint32_t address, uint16_t port, uint64_t deadline_ns, struct sockaddr_un *entry_point,
                   uint32_t *entry_point_size);
    /* Starts a program. When it exits, its waitpid status can be read as an int from the descriptor *status. Returns an
     * id for `end`, or -1. */
    int (*run)(void *ctx, const struct third_party_tool *tool, int *status, struct error *e);
    void (*end)(void *ctx, int program); /* kills the program if it is still running */
    /* Schedules body(arg) on a new stack. */
    void (*start)(void *ctx, void *(*body)(void *arg), void *arg);
};

/* Starts a program for process.run in real time: as a child with its own process group.
 * Returns its pid, or -1. Called from several threads. */
struct third_party_commands {
    void *ctx;
    int (*spawn)(void *ctx, const struct third_party_tool *tool, struct error *e);
    const char *log_folder; /* in both worlds, for the standard error of process.start; may be NULL; borrowed */
    /* In both worlds: returns advice to append to the last output of a program that has failed. May be NULL. */
    struct error (*advise)(const void *adviser, const char *output);
    const void *adviser;
};

#define POD_NAME_BYTES 64
struct third_party_node {
    char address[48]; /* at the start of the run, as text; see third_party_address */
    char folder[512]; /* for the node's data, logs and configuration */
    char disk[512];   /* the folder for the files that node() returns; if empty, `folder` is used */
    char here[512];   /* cluster.here for its commands, if the node is on another machine; otherwise empty */
    char pod_name[POD_NAME_BYTES]; /* of its current pod, if that differs from its own name; otherwise empty */
    uint32_t earlier_pods;         /* that it had before that one */
};
struct third_party_cluster {
    uint32_t size, spares; /* all places, and how many of the last ones have no founder */
    struct third_party_node nodes[NODES_MAX];
    const char *const *settings;     /* NAME, value, NAME, value, ..., NULL; may be NULL; see third_party_settings */
    const struct third_party_io *io; /* NULL in real time; borrowed */
    struct third_party_commands commands;
    uint64_t election_timeout_ns, heartbeat_ns; /* the scenario's; 0 if it sets neither or the file takes none */
    const struct container_image *image;        /* of the node whose command is asked for, or NULL */
    uint64_t round_trip_ns;                     /* the longest between harrow and a node, without faults */
    const struct host_names *names;             /* of the run; borrowed; may be NULL */
    uint32_t twins;                             /* how many of the spare slots are for twins: none or all */
    uint8_t twin, original;                     /* set by third_party_as_twin; otherwise `twin` is 0 */
};
/* Changes a copy of the cluster, so that the original stands for its twin: it gets the twin's folder and commands. */
void third_party_as_twin(struct third_party_cluster *c, uint8_t twin, uint8_t original);
struct address_text third_party_address(const struct third_party_cluster *c, uint32_t node); /* where it is now */
static inline uint32_t third_party_places(const struct third_party_cluster *c) { /* without the extra slots of pods */
    return c->size - mask_count(extra_slots(host_names_slots(c->names)));
}

struct lua_State;
/* These push the modules `json` and `base64` of target files. */
int json_open(struct lua_State *L);
int base64_open(struct lua_State *L);

struct third_party_target;
/* Loads a copy of the text and checks the types of its fields, without calling its functions. Errors name file and
 * line. A required file that the text does not contain is taken from the shipped ones in targets/lib. */
struct third_party_target *third_party_load(const char *file_name, struct bytes text, struct error *e);
void third_party_free(struct third_party_target *t);
struct secret_set *third_party_secrets(struct third_party_target *t); /* base/secret_references.h */
struct bytes third_party_source(const struct third_party_target *t);  /* its text, with all files that it requires */
/* Returns a warning that this process has printed about the file, or NULL after the last. `t` may be NULL. */
const char *third_party_warning(const struct third_party_target *t, size_t number);
/* Returns an error in the file that only a call has shown, and that must end the run; or NULL. `t` may be NULL. */
const char *third_party_refusal(const struct third_party_target *t);
const char *third_party_name(const struct third_party_target *t); /* the file's name without folder and .lua */
const char *third_party_doc(const struct third_party_target *t);
struct known_causes third_party_known_causes(const struct third_party_target *t); /* none if `t` is NULL */
struct third_party_facts {
    const char *folder;                                     /* of the file, as an absolute path */
    uint64_t failover_ns, compute_limit_ns, start_limit_ns; /* the first two are 0 if the file sets none */
    uint64_t recovery_ns;                                   /* 0 if the file sets none */
    const char *repaired_files;                             /* NULL if it sets none */
};
bool third_party_is_assumed(const char *feature); /* a target has it, unless its file lists it in `lacks` */
struct third_party_facts third_party_facts(const struct third_party_target *t);
/* Returns whether this field of the target file, such as "leader" or "may_exit", is a function or true. */
enum target_field {
#define TARGET_FIELD(constant, ...) TARGET_##constant,
#include "targets/runtime/target_fields.def"
#undef TARGET_FIELD
    TARGET_FIELDS
};
bool third_party_has(const struct third_party_target *t, enum target_field field); /* it is given, and not false */
bool third_party_has_operation(const struct third_party_target *t, const char *f);
/* Returns the mask of the steps of `txn` that `steps` and `lacks` allow, and sets whether the file has `steps`. */
uint32_t third_party_steps(const struct third_party_target *t, bool *is_declared);
/* Returns the steps for which an optional feature such as "range" stands, or 0. `t` may be NULL. */
uint32_t third_party_steps_of_feature(const struct third_party_target *t, const char *feature);
bool third_party_supports(const struct third_party_target *t, const char *feature); /* see target_supports */
const char *third_party_operation(const struct third_party_target *t, size_t i);    /* by name; NULL after the last */
const char *third_party_task(const struct third_party_target *t, size_t i);         /* the same for its `upkeep` */
/* Returns the JSON texts of the `arguments` that a task lists, followed by NULL. Returns NULL without such a list. */
char *const *third_party_task_arguments(const struct third_party_target *t, const char *task);
#define THIRD_PARTY_ARGUMENTS_BYTES_MAX 500 /* of each text, so that it fits into a fault */
/* Returns text number i that the file passed to sometimes(), or NULL after the last. *count is how often it held. */
const char *third_party_moment(const struct third_party_target *t, size_t i, uint64_t *count);

/* A setting that the file declares. A target with settings is written NAME:SETTING=VALUE:SETTING=VALUE, as in
 * "etcd:reads=serializable". A value cannot contain a colon. */
struct third_party_setting {
    char *name;
    char **values; /* the first is the default; a setting with only one value accepts any text */
    size_t values_count;
    char **varied; /* the values that a hunt draws, from the field `vary` */
    size_t varied_count;
    bool is_boolean; /* the default is, so the file gets true and false as booleans */
};
bool third_party_is_setting_name(const char *text, size_t size);
const struct third_party_setting *third_party_settings_all(const struct third_party_target *t, size_t *count);
bool is_translated(const char *path);           /* it is a Compose file, or a file or directory of manifests */
size_t third_party_name_size(const char *spec); /* returns the length of `spec` without its settings */
/* Returns the settings for third_party_cluster: the values in `spec`, or else the defaults. Returns NULL and sets e for
 * an unknown setting or value. Free the result with third_party_settings_free. */
char **third_party_settings(const struct third_party_target *t, const char *spec, struct error *e);
/* Returns the name of the container image that `spec` or else the file gives, or NULL. The caller frees it. */
char *third_party_image(const struct third_party_target *t, const char *spec);
void third_party_settings_free(char **settings);

struct third_party_promises { /* a zeroed struct makes the strongest promises */
    bool stale_reads;         /* a read may return an earlier state */
    bool session_order;       /* with stale_reads: reads keep the order of their session, so it is sequential */
    bool catches_up;          /* replicas catch up without a further write; the exception: false promises less */
    bool rotates_leader;      /* a healthy cluster keeps holding elections by design */
    char transactions[64];    /* a consistency model; "" means strict serializability */
    uint32_t byzantine;       /* how many Byzantine nodes it tolerates */
    uint32_t log_rules;       /* mask of enum log_rule: those that its `rules` and `exact_terms` name */
};
/* Reads the consistency that the system promises with these settings (see third_party_settings). `out` has NODES_MAX
 * items, for clusters of 1, 2, ... nodes. */
[[nodiscard]] int third_party_promises(const struct third_party_target *t, const char *const *settings,
                                       struct third_party_promises *out, struct error *e);

struct third_party_changed_timeouts {
    char election_timeout[160], heartbeat[160]; /* why the system gets another value than the scenario's, or "" */
};
[[nodiscard]] int third_party_changed_timeouts(const struct third_party_target *t, const char *spec,
                                               uint64_t election_timeout_ns, uint64_t heartbeat_ns,
                                               struct third_party_changed_timeouts *out, struct error *e);
/* Sets the election timeout and the heartbeat that the system runs with, if its file has `timeouts`. */
[[nodiscard]] int third_party_timeouts(const struct third_party_target *t, const char *spec,
                                       uint64_t election_timeout_ns, uint64_t heartbeat_ns, double seconds[2],
                                       struct error *e);

#define LOG_REPORT_NS (NS_PER_S / 2) /* a program has printed the rest of a report this long after its first line */
#define LOG_WINDOW_BYTES 4096u       /* what a pattern sees at once; its time can grow with the square of this */
#define LOG_PATTERNS_MAX 64u         /* of failures and moments together, so that a mask can hold the matches */
/* The field `logs`: Lua patterns for log lines that are failures or moments. See docs/reference/target-file.md. */
struct log_patterns {
    struct log_pattern {
        enum { LOG_DEFAULT_FAILURE, LOG_FAILURE, LOG_MOMENT } kind;
        const char *pattern;   /* "" for LOG_DEFAULT_FAILURE, which stands for all of harrow's own */
        const char *moment;    /* its name; NULL for a failure */
        bool of_change;        /* it is one of `change_moments` */
        uint32_t exempt;       /* mask of the nodes whose service does not have it */
    } items[LOG_PATTERNS_MAX]; /* the failures, then `moments` and `change_moments`, each sorted by name */
    uint32_t count;
};
/* Here and in log_matcher_new, NULL stands for a target that has only the default failures. */
const struct log_patterns *third_party_log_patterns(const struct third_party_target *t);
/* Stores the names of the moments, and returns their number. */
size_t third_party_log_moments(const struct third_party_target *t, const char *names[LOG_PATTERNS_MAX]);

struct log_matcher;
struct log_matcher *log_matcher_new(const struct third_party_target *t, struct error *e);
void log_matcher_free(struct log_matcher *m); /* accepts NULL */
/* Sets *matches to the mask of the patterns that occur in the line. Returns -1 and sets e if Lua rejects a pattern. */
[[nodiscard]] int log_matcher_match(struct log_matcher *m, struct bytes line, uint64_t *matches, struct error *e);

/* How often harrow calls ready() while it returns true. A call may cost a round of consensus or a process. */
#define READY_INTERVAL_NS_MIN NS_PER_S
#define READY_INTERVAL_NS_DEFAULT (5 * NS_PER_S) /* of a health check, which may state a longer one */

enum pod_action { POD_STARTUP, POD_READINESS, POD_LIVENESS, POD_PRE_STOP, POD_ACTIONS };
extern const char *const pod_action_names[POD_ACTIONS]; /* their fields in `pod` */
struct pod_container {
    const char *name;    /* may be NULL for the first one */
    bool is_init;        /* it is an init container that keeps running */
    uint32_t after_init; /* so many ordinary ones complete before that */
    struct pod_probe {   /* of POD_PRE_STOP, only `given` is set */
        bool given;
        uint64_t delay_ns, interval_ns, timeout_ns, grace_ns; /* the last is 0 if it states none */
        uint32_t successes, failures;
    } actions[POD_ACTIONS];
};
struct pod_options { /* the field `pod` of a service */
    bool given, is_ordered, shares_pids;
    enum pod_owner { OWNER_STATEFUL_SET, OWNER_REPLICA_SET, OWNER_DAEMON_SET, OWNER_JOB, OWNER_NONE } owner;
    uint32_t retries; /* of a Job */
    struct pod_container first, *sidecars;
    size_t sidecars_count;
};
static inline const struct pod_container *pod_container(const struct pod_options *pod, uint32_t program) {
    assert(program <= pod->sidecars_count);
    return program ? &pod->sidecars[program - 1] : &pod->first;
}
uint32_t third_party_containers_max(const struct third_party_target *t); /* in any pod, or 0; `t` may be NULL */
const struct pod_options *third_party_pod(const struct third_party_target *t, uint32_t node); /* or NULL */
bool third_party_has_pods(const struct third_party_target *t);                                /* `t` may be NULL */
/* Returns the mask of the nodes whose new pod starts while the old one terminates. `t` may be NULL. */
uint32_t third_party_replaced_at_once(const struct third_party_target *t);
/* Loads the images of the init containers and sidecars that node() returns for a cluster with made-up addresses. */
[[nodiscard]] int third_party_load_pod_images(const struct third_party_target *t, const char *spec, struct error *e);

/* What a driver needs of a service, besides its struct service. The target owns all of it. */
struct third_party_service {
    struct third_party_target *file; /* describes only this service; call the nodes' functions on the whole file */
    uint32_t awaits;                 /* the part of `needs` that must be ready at its start, and not only started */
    enum { RESTART_NO, RESTART_ON_FAILURE, RESTART_ALWAYS, RESTART_UNSTATED } restart;
    bool caches_init;                                 /* in simulated time, its disk begins as a first start left it */
    bool has_ready;                                   /* it can tell when it is ready */
    bool may_complete;                                /* an exit with status 0 means that its work is done */
    uint64_t ready_interval_ns, ready_timeout_ns;     /* as its health check states them; 0 if it has none */
    uint64_t leader_timeout_ns;                       /* 0 unless its `leader` is a command */
    uint64_t stop_grace_ns;                           /* 0 if it states none */
    const char *hostname, *pod_namespace, *subdomain; /* each may be NULL */
    const char **aliases, **addresses, **publish;     /* each is NULL, or ends with NULL */
    struct third_party_text *hosts, *labels;          /* each is NULL, or ends with a zeroed item */
    struct pod_options pod;
};
const struct host_names *third_party_host_names(const struct third_party_target *t); /* NULL without services */
const struct services *third_party_services(const struct third_party_target *t);     /* without their log_rules */
/* These return NULL if there is no such service. `t` may be NULL. */
const struct third_party_service *third_party_service(const struct third_party_target *t, size_t i);
const struct third_party_service *third_party_service_of(const struct third_party_target *t, uint32_t node);

/* Divides `size` nodes among the file's services or kinds, if it has any. Fails if their number does not fit.
 * Kinds are not among third_party_services, since their nodes form one cluster, with one leader and one majority. */
[[nodiscard]] int third_party_divide(const struct third_party_target *t, uint32_t size, struct services *out,
                                     struct error *e);

/* Returns the field `sizes` with bit N for N nodes, or 0 if any size will do. Here and below, `t` may be NULL. */
uint32_t third_party_sizes(const struct third_party_target *t);
[[nodiscard]] int third_party_check_size(const struct third_party_target *t, uint32_t founders, struct error *e);

#define THIRD_PARTY_PROGRAMS_MAX 8 /* named programs of a node */
#define THIRD_PARTY_NAME_MAX 32    /* bytes of the name of a program or kind, with its NUL */
struct third_party_command {       /* how to start a node; freed by third_party_command_free */
    char **argv, **env;            /* both end with NULL; `env` is a sorted list of NAME=value */
    const char *directory;         /* to work in; NULL: the node's folder */
    struct container_options container;
    int stop_signal;
    struct third_party_command *programs; /* the sidecars of a pod; or in place of argv and env, named programs */
    size_t programs_count;
    struct third_party_command *init; /* the init containers of a pod */
    size_t init_count;
    const struct container_image *image; /* in which it runs, or NULL */
    char *name;                          /* of such a program or container */
    bool has_ready;                      /* and whether it has a function `ready` */
    bool has_own_command;                /* argv is not the entry point of its image */
    struct arena memory;                 /* owns all of it */
};
/* Gets the command of a node (0-based) from the target file, and writes the files that it lists. Existing files are
 * kept, because a system may keep state in its configuration. */
[[nodiscard]] int third_party_command(struct third_party_target *t, const struct third_party_cluster *c, uint32_t node,
                                      struct third_party_command *out, struct error *e);
/* The same for the command of the file's `restore`, which turns a copy of another node's disk into this node's data. */
[[nodiscard]] int third_party_restore_command(struct third_party_target *t, const struct third_party_cluster *c,
                                              uint32_t node, struct third_party_command *out, struct error *e);
void third_party_command_free(struct third_party_command *c);

struct third_party_outline { /* a node's kind, or "", and its named programs */
    char kind[THIRD_PARTY_NAME_MAX], programs[THIRD_PARTY_PROGRAMS_MAX][THIRD_PARTY_NAME_MAX];
    size_t programs_count;
};
/* Describes the nodes of a cluster that does not exist yet. It calls node() with made-up addresses and folders, without
 * the network and without writing files; if that fails, the node has no programs. Returns false if the sizes or kinds
 * do not fit `size`. */
bool third_party_outline(const struct third_party_target *t, const char *spec, uint32_t size,
                         struct third_party_outline out[NODES_MAX]);
/* Calls `visit` with each command that node() and prepare() return for such a cluster. `argv` may be NULL. */
typedef void third_party_command_visitor(void *ctx, const char *const *argv, const char *const *env);
void third_party_each_command(const struct third_party_target *t, const char *spec, uint32_t size,
                              third_party_command_visitor *visit, void *ctx);

struct third_party_text { /* a file, a variable or a header */
    const char *name;
    struct bytes text;
};
struct third_party_preparation { /* what prepare() returned for a node */
    bool given;                  /* it returned a table */
    uint8_t copy;                /* the earlier node whose prepared disk this one begins with, or NODE_NONE */
    struct third_party_text *files;
    struct third_party_step {
        const char **argv;
        struct bytes input; /* its standard input */
    } *commands;
    const char **env; /* it ends with NULL, as each argv does */
    size_t files_count, commands_count;
    uint64_t hash;       /* of the files, commands and variables */
    struct arena memory; /* owns all of it; the caller frees it, even after a failure */
};
/* Calls prepare() for a mask of consecutive nodes, whose items of `all` must be zeroed. */
[[nodiscard]] int third_party_preparations(const struct third_party_target *t, const struct third_party_cluster *c,
                                           uint32_t nodes, struct third_party_preparation all[NODES_MAX],
                                           struct error *e);
/* The same for one node that joins later. */
[[nodiscard]] int third_party_joining_preparation(const struct third_party_target *t,
                                                  const struct third_party_cluster *c, uint32_t node,
                                                  struct third_party_preparation *out, struct error *e);
[[nodiscard]] int third_party_preparation_write(const struct third_party_preparation *p, const char *disk,
                                                struct error *e);

/* A value of an operation: nil, an integer, a string, a list of values, or other JSON, whose canonical text is in
 * `string`. third_party_submit copies it; a result is valid only during on_done. */
enum third_party_kind { THIRD_PARTY_NIL, THIRD_PARTY_INT, THIRD_PARTY_STRING, THIRD_PARTY_LIST, THIRD_PARTY_JSON };
struct third_party_value {
    enum third_party_kind kind;
    int64_t integer;
    struct bytes string;
    const struct third_party_value *list;
    uint32_t list_size;
};
enum third_party_status {
    THIRD_PARTY_OK,
    THIRD_PARTY_FAIL,
    THIRD_PARTY_INFO,
    THIRD_PARTY_REFUSED, /* retry(reason), or a failure to connect: safe to try again on any node */
};
#define TRACEPARENT_BYTES 56
struct third_party_call {
    const char *f; /* "read", "write", "cas", "append", "add", ... */
    const char *key;
    size_t key_size;                     /* if 0, the key ends at its first NUL */
    struct third_party_value argument;   /* for cas, the list [expected, new] */
    uint32_t node;                       /* the node to ask, 0-based */
    uint64_t timeout_ns;                 /* the limit for the whole call */
    uint32_t op;                         /* the operation's index in the history, plus one; or 0 */
    char traceparent[TRACEPARENT_BYTES]; /* the header of its HTTP requests, or "" */
    bool replaces_recipe;                /* `f` belongs to a workload, such as "dequeue" to `queue` */
    bool starts_program;   /* in place of an operation: start the client program, and wait until it is ready */
    bool looks_at_program; /* likewise: see whether the client program has exited, and read what it has printed */
    bool preconnects;      /* in place of an operation: connect to the node */
    bool is_step_probe;    /* `key` is a probe of a step, as JSON text */
    bool is_upkeep;        /* `f` is a task of `upkeep`; `key` (unless "") and the result are JSON texts */
    bool is_pod_action;    /* `f` is one of pod_action_names */
    uint8_t program;       /* the container of that action */
    struct third_party_change {
        bool given; /* `f` adds, promotes, demotes or removes a member, and `key` is the member's id */
        uint8_t member;
        bool as_learner;
    } change;
};
/* The nodes that a call has really talked to, which need not be third_party_call.node. Each is NODE_NONE if unknown. */
struct third_party_route {
    uint8_t first;
    uint8_t last; /* the one that the file named with answered_by(), or else the only one that it talked to */
};
struct third_party_node_state { /* the result of polling one node */
    bool ready, known;          /* whether ready() returned true, and whether status() answered */
    bool served;                /* the node was ready at least once since third_party_node_started */
    enum role role;
    uint8_t leader; /* `leader` is a node (0-based) or NODE_NONE */
    uint64_t term, applied_index, last_index;
    struct error error; /* what ready() or status() raised, with file and line, or why the node is not ready */
    bool mistake;       /* the error is a bug in the target file */
    uint32_t leaders;   /* only for the poller of leader() or leaders(): mask of the nodes returned */
    uint32_t starting;  /* mask of the programs that third_party_await_program still waits for */
    /* As in struct observation, but the times are those of the host's clock. */
    bool answers, has_answered, has_index, has_role, is_learner, role_seen;
    uint64_t asked_ns, role_from_ns, role_to_ns;
    struct reported_count snapshots_installed, unanswered;
    uint64_t group; /* a hash of the latest `group` that status() has named for the node, or 0 */
    uint64_t epoch; /* in which status() has counted the indices, or 0 */
};

#define THIRD_PARTY_ID_MAX 64
struct third_party_members {   /* what list_members returned for a node */
    uint32_t voters, learners; /* masks; no voters if it returned nothing */
    uint64_t version;
    char id[NODES_MAX][THIRD_PARTY_ID_MAX]; /* the system's own names for them, or "" */
    struct error error;
    bool mistake; /* the error is a bug in the target file */
};
/* These set cluster.members and node.incarnation for all later calls of the file's functions. */
void third_party_set_members(struct third_party_target *t, uint32_t members);
void third_party_set_incarnation(struct third_party_target *t, uint32_t node, uint32_t incarnation);

/* A pool of worker threads, each with its own Lua state of the target. They inherit the caller's network namespace. */
struct third_party_pool;
struct third_party_pool *third_party_pool_new(const struct third_party_target *t, const struct third_party_cluster *c,
                                              uint32_t slots, struct error *e);
/* Stops all threads. A running call ends at its timeout at the latest. */
void third_party_pool_free(struct third_party_pool *p);
int third_party_pool_fd(const struct third_party_pool *p); /* is readable when completed calls are waiting */
/* Starts a call on an idle slot. third_party_abandon cancels the slot's call and makes its worker close its
 * connections; the next call waits until the cancelled one has ended. It returns the call's route so far. */
void third_party_submit(struct third_party_pool *p, uint32_t slot, uint64_t token, const struct third_party_call *call);
struct third_party_route third_party_abandon(struct third_party_pool *p, uint32_t slot);
typedef void third_party_on_done(void *ctx, uint32_t slot, uint64_t token, enum third_party_status status,
                                 const struct third_party_value *result, const char *reason, enum error_kind kind,
                                 struct third_party_route route);
/* Calls on_done for each completed call that was not abandoned. */
void third_party_drain(struct third_party_pool *p, void *ctx, third_party_on_done *on_done);
/* Starts threads that call ready(), status() and leader() about once per period_ns. The functions below return their
 * latest results. */
void third_party_poll(struct third_party_pool *p, uint64_t period_ns);
/* Starts the thread for the slot of a twin, unless it runs. That calls only started() and ready(). Call this from the
 * twin's network endpoint, which is the only one where the original's address always leads to the twin. */
void third_party_poll_twin(struct third_party_pool *p, uint8_t twin, uint8_t original);
void third_party_node_started(struct third_party_pool *p, uint32_t node); /* clears the node's polled state */
/* Tells that the faults have ended, and when the nodes must be ready again. Rare health checks then run sooner. */
void third_party_recovery_begins(struct third_party_pool *p, uint64_t now_ns, uint64_t deadline_ns);
/* Call it before a program of the node starts. An answer of status() that was asked for earlier is then dropped. */
void third_party_node_starts(struct third_party_pool *p, uint32_t node);
/* Stops polling the node until its next start, which then gets a new Lua state. */
void third_party_node_vacant(struct third_party_pool *p, uint32_t node);
/* Polls the `ready` of a named program (from 1) until it returns true. Until then, the node is not ready. */
void third_party_await_program(struct third_party_pool *p, uint32_t node, uint8_t program);
void third_party_node_state(struct third_party_pool *p, uint32_t node, struct third_party_node_state *out);
/* Returns NODE_NONE if no leader is known. `running` is a mask: the latest answers of the other nodes are outdated. */
uint8_t third_party_leader(struct third_party_pool *p, uint32_t running);
/* Returns the mask of the nodes with the same `group` as this one. */
uint32_t third_party_group(struct third_party_pool *p, uint32_t node);
/* Returns the node's latest digest. From the first call on, each poll also calls the file's `digest`. */
void third_party_digest(struct third_party_pool *p, uint32_t node, struct node_digest *out);
/* The same for the file's `list_members`. */
void third_party_members(struct third_party_pool *p, uint32_t node, struct third_party_members *out);
/* Calls the file's `transfer` at the next poll. Returns false if the file has none. */
bool third_party_transfer(struct third_party_pool *p, uint32_t from, uint32_t to);

struct state_report {        /* what a node has reported; of its state, only the node and the reported fields are set */
    struct node_state state; /* `log` is a hash of the group, or 0 */
    struct peer_progress peers[NODES_MAX]; /* state.peers_count of them */
    char ignored[240];                     /* why a field could not be used, or "" */
};
/* Passes on the answers of status() since the last call, in their order, each with the time at which it arrived. */
void third_party_take_states(struct third_party_pool *p, void *ctx,
                             void (*take)(void *ctx, struct state_report *r, uint64_t time_ns));
#define STATE_LINE_KEY "harrow_state"
enum state_line { STATE_LINE_NONE, STATE_LINE_READ, STATE_LINE_CUT, STATE_LINE_UNREADABLE };
/* Reads the JSON object that follows the key in a line of the node's log. Only for the thread that made the pool. */
enum state_line third_party_read_state_line(struct third_party_pool *p, uint32_t node, struct bytes line,
                                            struct state_report *out);
