/* Private to targets/runtime: the Lua state of a target file, and the modules that the file can use. A state
 * belongs to one thread. Other threads only set `cancelled` and write to cancel_fd. */
#pragma once

#include "targets/runtime/logs.h"
#include "targets/runtime/third_party.h"

#include <lauxlib.h>
#include <lua.h>
#include <stdatomic.h>

#define THIRD_PARTY_ANSWER_BYTES_MAX ((size_t)16 << 20) /* a larger answer is an error */
#define THIRD_PARTY_LOAD_NS (2 * NS_PER_S)              /* the time limit for loading the file or node() */

#define THIRD_PARTY_MOMENTS_MAX 64u

struct third_party_target {
    struct third_party_moment { /* a text passed to sometimes(); threads change only these, `shared` and `roster` */
        char *_Atomic text;
        _Atomic uint64_t count;
    } moments[THIRD_PARTY_MOMENTS_MAX];
    char *_Atomic shared; /* the result of setup() as JSON; NULL until it has returned */
    struct roster {
        _Atomic uint32_t members; /* mask; 0 stands for the founders */
        _Atomic uint32_t incarnations[NODES_MAX];
        _Atomic uint32_t changes; /* counts the changes of the above */
    } roster;
    char *file_name, *folder, *name, *doc, *package, *command;
    char *missing; /* the last result of third_party_missing */
    struct buffer text;
    uint64_t failover_ns, compute_limit_ns;
    uint32_t lacks;                       /* mask of the features in this field */
    struct third_party_setting *settings; /* sorted by name */
    size_t settings_count;
    struct log_patterns logs;
    struct node_kind {
        char name[THIRD_PARTY_NAME_MAX];
        uint32_t nodes; /* 0: all that the other kinds leave */
        int after;      /* the index of the kind that starts first, or -1 */
        bool serves;
    } kinds[NODES_MAX];
    size_t kinds_count;
    struct names {
        struct name {
            char *text;
            int line; /* the line where the function begins, or 0 if unknown */
        } * items;
        size_t count;
    } fields, operations; /* `fields` lists only the fields that are functions or true */
};

struct state {
    lua_State *L;
    const struct third_party_target *target;
    struct third_party_commands commands;
    const struct third_party_io *io; /* NULL in real time */
    uint64_t steps;                  /* how many more hook calls the current call gets, in simulated time */
    size_t memory_bytes;
    uint32_t client;         /* the number of the client that the state serves, from 1; otherwise 0 */
    uint32_t held_recently;  /* calls of state_hold since the last state_close_dropped */
    uint32_t roster_changes; /* of the target, when the cluster's table was last updated */
    uint64_t deadline_ns;    /* when the current call times out */
    bool loading;            /* the file's top level is running, and must not use the network */
    bool preparing;          /* the same for prepare() */
    bool expired;            /* the call's time is up, so every further instruction raises an error */
    bool did_io;             /* the current call used the network or a program */
    bool refused;            /* the current call could not connect, or found its connection closed */
    bool broken;             /* a connection failed in the current call; a late answer may still arrive on it */
    bool mistake;            /* the last error is a bug in the file: it did not come from error() or assert() */
    bool has_shared;         /* cluster.shared is set */
    const char *failure;     /* the last failure code of the current call, or NULL */
    const char *traceparent; /* of the current call, or NULL */
    char unreachable[64];    /* the address and port of the last connection that could not be opened */
    int cancel_fd;           /* becomes readable to cancel the current call */
    _Atomic bool cancelled;
};

/* Runs the file and keeps the table that it returns. *s must be zeroed and must not move. cancel_fd may be -1, and
 * stays the caller's. */
int state_open(struct state *s, const struct third_party_target *t, const struct third_party_cluster *c, int cancel_fd,
               struct error *e);
void state_close(struct state *s);
/* Gives the new userdata on top of the stack its metatable, and keeps the garbage collector from closing it. */
void state_hold(lua_State *L, const char *type);
void state_close_dropped(lua_State *L); /* closes the held connections that the file can no longer reach */
struct state *state_of(lua_State *L);
/* Resets the limits and flags for a new call. */
void state_begin(struct state *s, uint64_t deadline_ns);
/* Runs `body` under the state's limits, with `arg` as a light userdata. Returns 0, or -1 with Lua's error in e. */
int state_protect(struct state *s, lua_CFunction body, void *arg, struct error *e);
/* These push the table that the file returned, the cluster's table, and the table of a node (0-based). */
void state_push_file(lua_State *L);
void state_push_cluster(lua_State *L);
void state_set_here(lua_State *L, const struct third_party_node *node); /* before a call that returns its commands */
void state_push_node(lua_State *L, uint32_t node);
/* Calls a function of the file with the cluster and a node, and leaves `results` values on the stack. */
void state_call(lua_State *L, const char *function, uint32_t node, int results);

/* Modules call this before any I/O. Raises an error while the file is being loaded. */
struct state *state_for_io(lua_State *L);
/* Converts the timeout in seconds at stack index `at` to a deadline. The call's deadline is the default and limit. */
uint64_t state_deadline(lua_State *L, int at);
/* Checks that the table or nil at `at` has no options but `timeout` and `other`, and returns the deadline. */
uint64_t options_take(lua_State *L, int at, const char *other);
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
/* Returns whether the peer has closed the connection, so that nothing sent now would reach it. */
bool peer_has_closed(int fd);
/* Takes (address, port, timeout or nil) from Lua. Returns a connected non-blocking socket, or -1 and a failure code. */
int state_connect(lua_State *L, lua_Integer port, const char **failure_code);

/* Returns whether the only keys of the table are 1 to `size` and `other` (may be NULL). If not, pushes an extra key. */
bool list_is_whole(lua_State *L, int at, size_t size, const char *other);
void value_push(lua_State *L, const struct third_party_value *v);
/* Copies a Lua value into the arena, or raises an error. Without `texts`, a string that is a whole number becomes that
 * number. `at` is an absolute stack index; pass 0 as depth. */
struct third_party_value value_take(lua_State *L, int at, struct arena *a, bool texts, unsigned depth);
/* Returns the status of an outcome (ok, fail, info or retry), and pushes its value or reason. Raises an error for
 * anything else. */
enum third_party_status outcome_take(lua_State *L, int at, const char *f);

void outcomes_open(lua_State *L); /* adds ok, fail, info and retry to the table on top of the stack */

/* steps.c. Each tries its function of the file once, and returns 0 if the step is done, or -1 with the reason in e. */
int step_setup(struct state *s, bool *hopeless, struct error *e); /* sets *hopeless if it must not be tried again */
int step_started(struct state *s, uint32_t node, struct error *e);

void certificates_push(lua_State *L, const struct third_party_cluster *c); /* pushes the table cluster.tls */

void libraries_open(lua_State *L); /* sets the globals of the file */

/* If the file's table on top of the stack has `client`, adds the functions that talk to this program. */
void client_program_open(lua_State *L);
int client_program_start(lua_State *L); /* starts the program unless it runs, and waits until it is ready */
void client_program_push(lua_State *L, const struct third_party_value *v); /* like value_push, but for json.encode */

/* Prints a warning for each field of the table on top of the stack that is not among `known`, which ends with NULL.
 * Released versions accepted such fields, so they are no error. */
void warn_of_unknown_fields(lua_State *L, const char *table, const char *const *known);

#define SHORT_NAME_RULE "1 to 31 letters, digits, - and _"
static inline bool is_short_name(const char *name) {
    size_t size = strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_");
    return size > 0 && size < THIRD_PARTY_NAME_MAX && !name[size];
}

/* Returns the line where the function called `name` begins, or 0 if it is unknown. */
int names_line(const struct names *n, const char *name);

/* Reads the settings from the file's table on top of the stack. Raises an error for a malformed one. */
void settings_read(lua_State *L, struct third_party_target *t);
void settings_free(struct third_party_target *t);
void logs_read(lua_State *L, struct third_party_target *t); /* the same for the field `logs` */
void log_patterns_free(struct third_party_target *t);
/* Raises an error at the line of the field `name`. The format gets the name and the detail. */
_Noreturn void raise_field_error(lua_State *L, const char *name, const char *format, const char *detail);
void kinds_read(lua_State *L, struct third_party_target *t); /* like settings_read */
void kinds_add_to_cluster(lua_State *L, uint32_t size); /* sets cluster.kinds and node.kind; the cluster is on top */

void members_check_fields(lua_State *L, const struct third_party_target *t);
void members_update_cluster(lua_State *L); /* copies the roster into the cluster, which is on top */

/* Registers the type of a module's objects, and leaves the table of its functions on the stack. */
int module_open(lua_State *L, const char *type, const luaL_Reg *methods, const luaL_Reg *functions);
/* Each of these pushes the table of one module. */

int http_module(lua_State *L);
int redis_module(lua_State *L);
int tcp_module(lua_State *L);
int process_module(lua_State *L);
int json_open(lua_State *L);
int json_encode(lua_State *L);      /* implements json.encode(value), which returns the JSON text */
void json_mark_array(lua_State *L); /* makes the table on top of the stack a list, even if it is empty */
int json_decode(lua_State *L);      /* implements json.decode(text) */
bool is_json(struct bytes text);
int base64_open(lua_State *L);
