/* Private to targets/runtime: a loaded target file, its Lua states, the modules that it can use, and the pool that
 * calls it. A state belongs to one thread. Other threads only set `cancelled` and write to cancel_fd. */
#pragma once

#include "base/lua/schema.h"
#include "base/secret_references.h"
#include "targets/own_code.h"
#include "targets/runtime/client_events.h"
#include "targets/runtime/schema/tests_field.h"
#include "targets/runtime/target_file.h"

#include <lauxlib.h>
#include <lua.h>
#include <pthread.h>
#include <stdatomic.h>

#include "base/text.h"

#define THIRD_PARTY_ANSWER_BYTES_MAX ((size_t)16 << 20) /* a larger answer is an error */
#define THIRD_PARTY_LOAD_NS (2 * NS_PER_S)              /* the time limit for loading the file or node() */
#define THIRD_PARTY_MOMENTS_MAX 64u

struct third_party_target {
    struct third_party_moment { /* a text passed to sometimes(); threads change only the atomic members */
        char *_Atomic text;
        _Atomic uint64_t count;
    } moments[THIRD_PARTY_MOMENTS_MAX];
    char *_Atomic shared; /* the result of setup() as JSON; NULL until it has returned */
    struct roster {
        _Atomic uint32_t members; /* mask; 0 stands for the founders */
        _Atomic uint32_t incarnations[NODES_MAX];
        _Atomic uint32_t changes; /* counts the changes of the above */
    } roster;
    char *file_name, *folder, *name, *doc, *image;
    struct arena memory; /* owns the strings and lists that are read from the file */
    struct buffer text;
    uint64_t hash; /* of file_name and text */
    uint64_t failover_ns, compute_limit_ns, start_limit_ns, recovery_ns;
    const char *repaired_files;
    uint32_t ids_per_incarnation;         /* 0 if the file has no such field */
    uint32_t sizes;                       /* see third_party_sizes */
    uint32_t lacks;                       /* mask of the features in this field */
    uint32_t steps;                       /* mask of those in this field; 0 if the file has none */
    struct third_party_setting *settings; /* sorted by name */
    size_t settings_count;
    struct log_patterns logs, may_crash;
    struct own_code own_code;
    struct known_causes known;
    struct tests_field tests;
    const char **allowed_failures; /* NULL if the file has no such field; otherwise it ends with NULL */
    struct secret_set secrets;
    bool has_shape;
    struct kinds {                /* zeroed if the file has no such field */
        struct services smallest; /* a service for each kind, in the smallest cluster */
        uint32_t growing;         /* mask of the one node there whose kind takes all further nodes, or 0 */
    } kinds;
    struct definition {
        const char *name;
        int line;         /* where the function begins, or 0 if that is unknown */
        char **arguments; /* see third_party_task_arguments */
    } *fields, *operations,
        *upkeep; /* all end with a zeroed item; `fields` has only those that are functions or true */
    size_t operations_count, upkeep_count;
    bool has[TARGET_FIELDS];
    struct services services;
    struct host_names *names; /* NULL without services */
    struct third_party_service service_details[SERVICES_MAX];
    uint32_t service_number; /* from 1 if this describes one service, and borrows the memory of the whole file */
};

static inline bool names_leaders(const struct third_party_target *t) {
    return third_party_has(t, TARGET_LEADER) || third_party_has(t, TARGET_LEADERS);
}

struct route { /* a third_party_route in the making; third_party_abandon reads it while the call runs */
    _Atomic uint8_t first, last;
    bool has_contact, is_named;
};

struct state {
    lua_State *L;
    const struct third_party_target *target;
    const struct third_party_cluster *cluster; /* borrowed; NULL while the file is only checked */
    const struct third_party_io *io;           /* NULL in real time */
    struct third_party_pool *pool;             /* NULL unless a slot or a poller has this state */
    uint32_t caller;                           /* then its index among the slots, which the pollers follow */
    uint64_t steps;                            /* how many more hook calls the current call gets, in simulated time */
    size_t memory_bytes;
    struct arena scratch;          /* for the table that was read last */
    uint32_t client;               /* the number of the client that the state serves, from 1; otherwise 0 */
    uint32_t held_recently;        /* calls of state_hold since the last state_close_dropped */
    uint32_t roster_changes;       /* of the target, when the cluster's table was last updated */
    uint32_t moves, moves_at_open; /* of nodes: at that time, and when the file was loaded */
    uint64_t deadline_ns;          /* when the current call times out */
    const char *io_refusal;        /* the error if the file uses the network or a program now; NULL if it may */
    bool expired;                  /* the call's time is up, so every further instruction raises an error */
    bool did_io;                   /* the current call used the network or a program */
    bool refused;                  /* the current call could not connect, or found its connection closed */
    bool broken;                   /* a connection failed in the current call; a late answer may still arrive on it */
    bool mistake;                  /* the last error is a bug in the file: it did not come from error() or assert() */
    bool trusts_any_server;        /* HTTPS does not verify certificates, as in the probes of a pod */
    bool protects_files;           /* its programs cannot change the files of the machine */
    bool polls;                    /* it belongs to a poller, whose errors are quoted in longer messages */
    bool has_shared;               /* cluster.shared is set */
    const char *failure;           /* the last failure code of the current call, or NULL */
    const char *traceparent;       /* of the current call, or NULL */
    struct route *route;           /* of the current call if that is an operation, or NULL */
    const struct third_party_call *call; /* the current one of a slot, or NULL */
    char unreachable[64];                /* the address and port of the last connection that could not be opened */
    uint64_t kept_hash;                  /* of the last text that reason_on_top has written to its log */
    size_t kept_bytes;                   /* of all such texts */
    int cancel_fd;                       /* becomes readable to cancel the current call */
    _Atomic bool cancelled;
};

#define NO_IO_WHILE_LOADING                                                                                            \
    "network calls and commands can only be used in the functions of the target, not while the file is being loaded"

/* state.c. Runs the file and keeps the table that it returns. *s must be zeroed and must not move. cancel_fd may be -1,
 * and stays the caller's. */
[[nodiscard]] int state_open(struct state *s, const struct third_party_target *t, const struct third_party_cluster *c,
                             int cancel_fd, struct error *e);
void state_close(struct state *s);
/* Gives the new userdata on top of the stack its metatable, and keeps the garbage collector from closing it. */
void state_hold(lua_State *L, const char *type);
void state_close_dropped(lua_State *L); /* closes the held connections that the file can no longer reach */
struct state *state_of(lua_State *L);
/* Resets the limits and flags for a new call. */
void state_begin(struct state *s, uint64_t deadline_ns);
/* Runs `body` under the state's limits, with `arg` as a light userdata. Returns 0, or -1 with Lua's error in e. */
[[nodiscard]] int state_protect(struct state *s, lua_CFunction body, void *arg, struct error *e);
/* The same in a new state, which is closed afterwards. */
[[nodiscard]] int state_run(const struct third_party_target *t, const struct third_party_cluster *c,
                            const char *io_refusal, lua_CFunction body, void *arg, struct error *e);
/* The same in an empty state, which has not run the file. Errors are ignored. */
void state_run_bare(const struct third_party_target *t, lua_CFunction body, void *arg);
void state_compile_file(lua_State *L); /* adds the globals to an empty state, and pushes the file's function */
/* Loads the file again if a node has moved, because it may keep connections and URLs. On failure, closes the state. */
[[nodiscard]] int state_follow_moves(struct state *s, struct error *e);
/* These push the table that the file returned, the cluster's table, and the table of a node (0-based). */
void state_push_file(lua_State *L);
void state_push_cluster(lua_State *L);
void state_push_node(lua_State *L, uint32_t node);
void state_push_call(lua_State *L, const char *function); /* pushes a function of the file, and then the cluster */
void state_set_here(lua_State *L, uint32_t node);         /* before a call that returns the commands of the node */
/* Calls a function of the file with the cluster and a node, and leaves `results` values on the stack. */
void state_call(lua_State *L, const char *function, uint32_t node, int results);

/* module_io.c. Modules call this before any I/O. Raises an error if the file may do none now. */
struct state *state_for_io(lua_State *L);
uint8_t state_node_at(const struct state *s, struct bytes host);    /* by address or name; NODE_NONE if it is no node */
uint8_t state_node_behind(const struct state *s, const char *host); /* a route to only one node; or NODE_NONE */
uint32_t state_address_of(const struct state *s, struct bytes name); /* of a route or a node, as an s_addr; or 0 */
/* Modules call this when they connect, send or receive. NODE_NONE stands for any other peer, such as a program. */
void state_contact(struct state *s, uint8_t node);
/* Converts the timeout in seconds at stack index `at` to a deadline. The call's deadline is the default and limit. */
uint64_t state_deadline(lua_State *L, int at);
/* Reads the table of options or nil at `at`, and returns the deadline that its field `timeout` sets. */
uint64_t options_take(lua_State *L, int at, const struct schema_field *fields, void *out);
uint64_t state_now(const struct state *s); /* returns the time in ns on the clock that deadlines use */
uint64_t third_party_now(const struct third_party_io *io);
enum wait { WAIT_READY, WAIT_TIMEOUT, WAIT_CANCELLED };
enum wait state_wait(struct state *s, int fd, short events, uint64_t deadline_ns);
/* Waits for any of the descriptors. `fds` must have room for count + 1. */
enum wait state_wait_any(struct state *s, struct pollfd *fds, uint32_t count, uint64_t deadline_ns);
/* Pushes nil, a failure code such as "timeout", and whether the request may have been received. Returns 3. The codes
 * are part of the interface of target files. */
int state_failure(lua_State *L, const char *failure_code, bool sent);
const char *wait_failure_code(enum wait w);
/* Sends all of `text`, and counts the bytes in *sent. Returns a failure code, or NULL. Never raises SIGPIPE. */
const char *state_send(struct state *s, int fd, struct bytes text, uint64_t deadline_ns, size_t *sent);
/* Implements send(text [, timeout]) after the bytes were sent: returns true, or else the failure. */
int send_results(lua_State *L, const char *failure_code, size_t sent);
/* Waits for bytes, and appends up to `most` to `in`. Returns a failure code, or NULL. Sets *closed at the end. */
const char *state_receive(struct state *s, int fd, struct buffer *in, size_t most, uint64_t deadline_ns, bool *closed);
/* Returns the size of the first line with its newline, or 0 if it is incomplete. It has none in `searched` bytes. */
size_t first_line_size(const struct buffer *b, size_t searched);
void drop_first(struct buffer *b, size_t size);
void push_first(lua_State *L, const struct buffer *b, size_t size); /* pushes the first bytes as a string */

/* target_file.c */
extern const struct schema_field word_item, text_item; /* for a list of char *, and a map of struct third_party_text */
extern const struct schema_field target_fields[];
void target_fields_read(const struct schema_reader *r, struct third_party_target *t); /* from the top of the stack */
int definition_line(const struct definition *all, const char *name);                  /* 0 if it is unknown */
void definition_read_line(const struct schema_reader *r, void *definition);
extern const struct schema_field task_item; /* of the field `upkeep` */
void tasks_read_lines(const struct schema_reader *r, void *tasks);

/* diagnostics.c. The readers of what a function of the file has returned, and of an argument of a module's function.
 * Both reuse the state's scratch memory. */
struct schema_reader result_reader(lua_State *L, const char *function);
struct schema_reader argument_reader(lua_State *L, const char *what);
bool is_function_or_true(const struct third_party_target *t, const char *field); /* for a name from a scenario */
void target_refuse(lua_State *L, const char *text);                              /* see third_party_refusal */
void target_warn(lua_State *L, const char *place, const char *text);             /* `place` is "FILE:LINE: " */
void report_at(lua_State *L, const char *place, const char *text, bool fatal);   /* raises an error, or warns */
void report_in_file(const struct schema_reader *r, const char *field, const char *text, bool fatal);

/* field_place.c. Pushes and returns "FILE:LINE: " for a field of the reader's current value, or "FILE: " if the line is
 * unknown. `root` leads from the file's table to the one at which the reader began. This is slow. */
const char *field_place(const struct schema_reader *r, const struct schema_path *root, const char *field);

/* names.c. Adds the next node to t->names. */
void service_names_read(const struct schema_reader *r, struct third_party_target *t, uint32_t node);

/* pods.c */
void pod_read(const struct schema_reader *r, void *options);
int pod_action_call(lua_State *L); /* takes a struct work, and sets its result */

/* step_probe.c */
int step_probe_call(lua_State *L); /* takes a struct work, and sets its result */

/* routes_field.c. Reads `routes` of the file's table on top of the stack, after its services. */
void routes_read(const struct schema_reader *r, struct third_party_target *t);

/* secrets_field.c. The second lets the items match masked messages. */
void secrets_read(const struct schema_reader *r, void *target);
void secrets_mask_allowed_failures(struct third_party_target *t);

/* services.c. If the file's table on top of the stack has `services`, adds the fields that they stand for. */
void services_open(lua_State *L);
void services_read(lua_State *L, struct third_party_target *t); /* after the file's own fields */
const struct third_party_target *file_of_node(const struct third_party_target *t,
                                              uint32_t node); /* its service, or t */
void services_push_item(lua_State *L, uint32_t node);         /* the node's service in the list of services.lua */
void push_node_number(lua_State *L, int at);                  /* of a node's table, within the whole cluster */
/* Returns the node that `node` means by a number, which counts from 1 within its service; or NODE_NONE. */
uint8_t peer_numbered(const struct services *all, uint32_t size, uint32_t node, lua_Integer number);

/* Returns the variables as a list of NAME=value that ends with NULL. */
void *join_variables(const struct schema_reader *r, const struct third_party_text *variables, size_t count);

#define SHORT_NAME_RULE "1 to 31 letters, digits, - and _"
bool is_short_name(const char *name);

/* These read a part of the file's table, as `read` of its row. */
void kinds_read(const struct schema_reader *r, void *kinds);
void lacks_read(const struct schema_reader *r, void *mask);
void steps_read(const struct schema_reader *r, void *mask);
void sizes_read(const struct schema_reader *r, void *mask);
void setting_read(const struct schema_reader *r, void *setting);
void install_check_fields(const struct schema_reader *r, void *unused);
void logs_read(const struct schema_reader *r, void *patterns);
void tests_field_read(const struct schema_reader *r, void *field);
void allowed_failures_check(const struct schema_reader *r, void *list);
void may_crash_read(const struct schema_reader *r, void *patterns);

void settings_push(lua_State *L, const char *const *settings);             /* pushes the table cluster.settings */
void certificates_push(lua_State *L, const struct third_party_cluster *c); /* pushes the table cluster.tls */

/* Pushes a field of the file, or what it returns for the settings if it is a function. Returns the type. */
int push_for_settings(lua_State *L, const char *field);

int os_find(lua_State *L);         /* install.c; implements os.find */
int os_version(lua_State *L);      /* install.c; implements os.version */
void libraries_open(lua_State *L); /* sets the globals of the file */
/* If the file's table on top of the stack has `client`, adds the functions that talk to this program. */
void client_program_open(lua_State *L);
void tests_field_open(lua_State *L);    /* likewise: if it has `tests` and no operations, adds the fields for none */
int client_program_start(lua_State *L); /* starts the program unless it runs, and waits until it is ready */
/* Takes the words of a command and a directory. Returns them with ./ and ../ relative to that directory. */
int resolve_paths_for_lua(lua_State *L);
void outcomes_open(lua_State *L); /* adds ok, fail, info, retry and answered_by to the table on top of the stack */

/* Registers the type of a module's objects, and leaves the table of its functions on the stack. */
int module_open(lua_State *L, const char *type, const luaL_Reg *methods, const luaL_Reg *functions);
/* Each of these pushes the table of one module. */
int http_module(lua_State *L);
int redis_module(lua_State *L);
int tcp_module(lua_State *L);
int process_module(lua_State *L);

int json_encode(lua_State *L);                /* implements json.encode(value), which returns the JSON text */
void json_mark_array(lua_State *L);           /* makes the table on top of the stack a list, even if it is empty */
int json_decode(lua_State *L);                /* implements json.decode(text) */
bool is_decoding_error(lua_State *L, int at); /* whether the argument is what a decoder last returned after nil */

struct work { /* a call and its result */
    struct work *next;
    struct third_party_pool *pool;
    uint32_t slot;
    uint64_t token, deadline_ns;
    struct third_party_call call; /* its key_size is always set */
    enum third_party_status status;
    struct third_party_value result;
    const char *reason;
    enum error_kind error_kind;
    struct route route;
    bool abandoned;
    struct arena memory; /* owns the strings and values above */
};

struct slot {
    struct third_party_pool *pool;
    pthread_t thread;
    pthread_cond_t wake;
    bool started;
    struct work *current, *queued;
    struct address_text opened_at[NODES_MAX]; /* with dynamic names: where each node was at the last call for it */
    struct state state;                       /* only the slot's thread uses it, except for `cancelled` */
    int cancel_fd;
};

struct epochs {
    struct epoch {
        uint64_t group, number;
        uint64_t first, highest; /* joined indices */
    } *list;
    size_t count, capacity;
};
/* epochs.c. Returns an index that can be compared with those of the group's other epochs. */
uint64_t epochs_join(struct epochs *all, uint64_t group, uint64_t number, uint64_t index);

struct third_party_pool {
    const struct third_party_target *target; /* borrowed, only read */
    struct third_party_cluster cluster;      /* its settings are copied into `memory` */
    struct arena memory;
    struct slot *slots;
    uint32_t slots_count;
    int event_fd;
    struct shared_program *shared_program; /* NULL unless the file has `client` */
    /* Set once an operation had a string in its argument. Until then, a result such as "5" is converted to the number
     * 5, because some systems store only strings. */
    _Atomic bool texts;
    pthread_mutex_t lock; /* protects the members below, the slots' calls and the pollers' answers */
    bool stop;
    struct work *done, **done_end; /* completions in order */
    struct poller *pollers;
    uint32_t pollers_count;
    uint64_t healed_ns, deadline_ns; /* see third_party_recovery_begins; 0 until then */
    struct epochs epochs;
    struct client_events client_events;
    size_t client_events_taken;         /* before those in the list */
    struct log_matcher *client_matcher; /* for the output of client programs; NULL until there is some */
    struct answered_state {             /* the answers of status() that third_party_take_states has not passed on yet */
        struct state_report report;
        uint64_t time_ns;
    } *states;
    size_t states_count, states_capacity;
    lua_State *line_reader;   /* for third_party_read_state_line, which opens it */
    struct error setup_error; /* these two belong to the poller that calls setup() */
    bool setup_hopeless;
    _Atomic bool wants_digests, wants_members;
    _Atomic bool reported; /* a poller has already printed a bug in the target file */
};

/* Executes the call in the slot's thread. Returns whether its connections can be used again. */
bool operation_run(struct slot *sl, struct work *w);
/* Closes the connections, on which late answers may still arrive. The next call opens new ones. */
void connections_drop(struct state *s);
void work_fail(struct work *w, enum third_party_status status, const char *reason);

/* Starts a thread, or in simulated time a new stack. Returns 0 or an errno value. */
int third_party_thread(const struct third_party_pool *p, pthread_t *thread, void *(*body)(void *), void *ctx);
int poll_init(struct third_party_pool *p); /* returns -1 and sets errno on failure */
void poll_end(struct third_party_pool *p);

/* state_reports.c. Reads the table on top of the stack, and leaves it there. */
void state_report_read(lua_State *L, const struct third_party_cluster *c, const struct third_party_target *t,
                       uint32_t node, struct state_report *out);
bool role_named(const char *name, uint8_t *role); /* returns false if the name is unknown */

/* queries.c. Reports the fields of the table on top of the stack that no result of status() has. */
void status_check_names(const struct schema_reader *r);
/* These two call a function of the file, and raise its errors. */
void status_query(lua_State *L, uint32_t node, struct third_party_node_state *out, struct state_report *report);
void leader_query(lua_State *L, struct third_party_node_state *out);
/* These two store an error in *out. */
void members_query(struct state *s, uint32_t node, struct third_party_members *out);
void digest_query(struct state *s, uint32_t node, struct node_digest *out);
/* Each tries its function of the file once, and returns 0 if the step is done, or -1 with the reason in e. */
[[nodiscard]] int step_setup(struct state *s, bool *hopeless,
                             struct error *e); /* sets *hopeless if it must not be tried again */
[[nodiscard]] int step_started(struct state *s, uint32_t node, struct error *e);

/* Returns the string on top of the stack as the text of a message. */
static inline struct error message_on_top(lua_State *L) {
    size_t size;
    const char *text = lua_tolstring(L, -1, &size);
    return message_text(bytes_of(text, size));
}

/* reasons.c. Returns the string on top of the stack, for a message to quote. Of a long one, it returns the beginning
 * and the end, and writes all of it to a file of the run. */
struct error reason_on_top(lua_State *L);

/* Returns a time that is longer than a healthy node takes to answer. Logging in to a database and sending one query
 * takes about six round trips, which matters on a slow network. */
static inline uint64_t poll_timeout_ns(const struct state *s) {
    uint64_t round_trips_ns = s->cluster ? 10 * s->cluster->round_trip_ns : 0;
    return round_trips_ns > NS_PER_S ? round_trips_ns : NS_PER_S;
}
