/* The module `process`. `run` gives a program a string as its input, and returns its status and output. If the call
 * times out or is cancelled, harrow kills the program's process group. `start` returns a program that keeps running,
 * and with which the caller exchanges lines. */
#include "targets/runtime/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/secrets.h"
#include "targets/runtime/modules/client_program.h"
#include "targets/runtime/tool.h"

#define CHILD_PROCESS_TYPE "program"
#define ARGUMENTS_MAX 256
#define READ_CHUNK_BYTES 65536
#define ERRORS_KEPT_BYTES 4096 /* of the standard error of a started program; its log has everything */

enum { INPUT, OUTPUT, ERRORS };

struct child_process {
    struct state *state;
    struct tool_process process;
    int ends[3]; /* harrow's ends of the program's three streams; each is -1 if closed */
    struct buffer out[2];
    size_t written; /* bytes of the input that were written */
    size_t logged;  /* bytes at the start of the standard error's buffer that are in the log */
    struct secret_stream log;
    bool is_client;
    struct client_output output; /* of a client program */
    struct client_event exit;    /* what is known so far, in case it is one */
};

static void close_child_fd(struct child_process *r, int i) {
    if (r->ends[i] >= 0) close(r->ends[i]);
    r->ends[i] = -1;
}

static void log_piece(struct child_process *r, struct bytes piece, bool is_end) {
    struct bytes text = secret_stream_pass(&r->log, piece, is_end);
    if (!text.size) return;
    char name[24] = "programs";
    if (r->state->client) snprintf(name, sizeof name, "client%u", r->state->client);
    client_log_append(r->state->cluster, name, text);
    last_words_add(&r->exit.text, text);
    if (r->is_client) client_output_add(r->state->pool, &r->output, r->exit.request.client, text);
}

static void stop_child(struct child_process *r) {
    log_piece(r, (struct bytes){}, true);
    secret_stream_free(&r->log);
    for (int i = 0; i < 3; i++) close_child_fd(r, i);
    tool_kill(&r->process);
    buffer_free(&r->out[0]);
    buffer_free(&r->out[1]);
    buffer_free(&r->output.line);
    buffer_free(&r->exit.text);
    buffer_free(&r->exit.crash);
    r->logged = 0;
}

/* Sockets keep a write from raising SIGPIPE. But the standard error is a pipe, because a program cannot open a socket
 * again, as `>/dev/stderr` does. */
static int make_stream(int stream, int pair[2]) {
    return stream == ERRORS ? pipe2(pair, O_CLOEXEC) : socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair);
}

static int start_child(struct child_process *r, struct third_party_tool tool, struct error *e) {
    const struct third_party_cluster *c = r->state->cluster;
    if (c->twin && (tool.node == NODE_NONE || tool.node == c->original)) tool.node = c->twin;
    tool.read_only = r->state->protects_files;

    int child_ends[3] = {-1, -1, -1}, made = 0, failed = -1;
    for (int pair[2]; made < 3 && make_stream(made, pair) == 0; made++) {
        r->ends[made] = pair[0];
        child_ends[made] = pair[1];
        fcntl(pair[0], F_SETFL, O_NONBLOCK);
    }
    tool.streams = child_ends;
    if (made < 3)
        error_set(e, "%s: cannot create its streams: %s", tool.argv[0], strerror(errno));
    else
        failed = tool_start(&r->process, c, &tool, e);
    r->process.report = &r->exit.crash;
    r->exit.from_ns = state_now(r->state);
    for (int i = 0; i < made; i++) close(child_ends[i]);
    return failed;
}

static void write_input(struct child_process *r, struct bytes input) {
    while (r->ends[INPUT] >= 0) {
        ssize_t count = r->written < input.size
                            ? send(r->ends[INPUT], input.data + r->written, input.size - r->written, MSG_NOSIGNAL)
                            : 0;
        if (count < 0 && errno == EAGAIN) return;
        if (count <= 0) close_child_fd(r, INPUT);
        if (count > 0) r->written += (size_t)count;
    }
}

/* Reads the available output of stream i. Returns false if the output is too large. */
static bool read_output(struct child_process *r, int i) {
    while (r->ends[i] >= 0) {
        struct buffer *b = &r->out[i - 1];
        if (b->size > THIRD_PARTY_ANSWER_BYTES_MAX) return false;
        buffer_reserve(b, READ_CHUNK_BYTES);
        ssize_t count = read(r->ends[i], b->data + b->size, READ_CHUNK_BYTES);
        if (count < 0 && (errno == EAGAIN || errno == EINTR)) return true;
        if (count <= 0) close_child_fd(r, i);
        if (count > 0) b->size += (size_t)count;
    }
    return true;
}

/* Sets *status to the exit status, or to 128 + the signal. Returns a failure code, or NULL. */
static const char *await_exit(struct child_process *r, uint64_t deadline_ns, int *status) {
    enum wait w = state_wait(r->state, r->process.status_fd, POLLIN, deadline_ns);
    if (w != WAIT_READY) return wait_failure_code(w);
    return tool_take_status(&r->process, status) ? nullptr : "lost";
}

/* Exchanges input and output until the program has exited. Returns a failure code, or NULL. */
static const char *exchange_io(struct child_process *r, struct bytes input, uint64_t deadline_ns, int *status) {
    struct state *s = r->state;
    for (;;) {
        write_input(r, input);
        if (!read_output(r, OUTPUT) || !read_output(r, ERRORS)) return "too large";
        if (r->ends[OUTPUT] < 0 && r->ends[ERRORS] < 0) break;
        struct pollfd fds[4] = {{.fd = r->ends[INPUT], .events = POLLOUT},
                                {.fd = r->ends[OUTPUT], .events = POLLIN},
                                {.fd = r->ends[ERRORS], .events = POLLIN}};
        enum wait w = state_wait_any(s, fds, 3, deadline_ns);
        if (w != WAIT_READY) return wait_failure_code(w);
    }
    return await_exit(r, deadline_ns, status);
}

/* Starts the program whose command is at stack index 1, and pushes it. If it does not start, returns NULL and pushes
 * nil, the reason and false. */
static struct child_process *push_child(lua_State *L, struct third_party_tool tool) {
    size_t count = lua_rawlen(L, 1);
    luaL_argcheck(L, count >= 1 && count < ARGUMENTS_MAX, 1, "a list of the program and up to 254 arguments");
    const char *argv[ARGUMENTS_MAX];
    luaL_checkstack(L, (int)count + 8, nullptr);
    for (size_t i = 0; i < count; i++) {
        lua_rawgeti(L, 1, (lua_Integer)i + 1); /* stays on the stack to keep its string alive */
        if (!lua_isstring(L, -1))
            luaL_error(L, "word %d of the command is a %s, not a string", (int)i + 1, luaL_typename(L, -1));
        size_t size;
        argv[i] = lua_tolstring(L, -1, &size);
        if (strlen(argv[i]) != size) luaL_error(L, "word %d of the command cannot contain NUL", (int)i + 1);
    }
    state_contact(state_of(L), NODE_NONE);
    argv[count] = nullptr;
    tool.argv = argv;
    struct child_process *r = lua_newuserdatauv(L, sizeof *r, 0);
    *r = (struct child_process){.state = state_of(L), .ends = {-1, -1, -1}};
    state_hold(L, CHILD_PROCESS_TYPE);
    struct error e;
    if (start_child(r, tool, &e) == 0) return r;
    lua_pushnil(L);
    lua_pushstring(L, e.text);
    lua_pushboolean(L, false);
    return nullptr;
}

struct process_options {
    struct bytes input;
    struct third_party_text *env;
    size_t env_count;
    uint8_t node;
    uint32_t program;
};

static void read_node(const struct schema_reader *r, void *node) {
    int given = lua_gettop(r->L);
    if (!lua_istable(r->L, given) && state_of(r->L)->target->services.count)
        schema_fail(r, r->field, "each service numbers its own nodes, so node must be a node, not its number");
    if (lua_istable(r->L, given)) push_node_number(r->L, given);
    lua_Integer id = lua_tointeger(r->L, -1);
    if (id < 1 || id > state_of(r->L)->cluster->size) schema_fail(r, r->field, "node must be a node, or its number");
    *(uint8_t *)node = (uint8_t)(id - 1);
}

static const struct schema_field option_fields[] = {
    {"timeout", SCHEMA_NUMBER},
    {"stdin", SCHEMA_TEXT, SCHEMA_AT(struct process_options, input)},
    {"env", SCHEMA_MAP, SCHEMA_COUNTED_ITEMS(struct process_options, env), .item = &text_item},
    {"node", SCHEMA_ANY, SCHEMA_AT(struct process_options, node), .read = read_node},
    {"program", SCHEMA_INTEGER, SCHEMA_AT(struct process_options, program), .high = THIRD_PARTY_PROGRAMS_MAX},
    {},
};

/*| @function process.run(argv, options?) -> integer|nil, string, any [target-files/target-processes]
 *| Runs a program to its end. Returns its exit status (128 + N after signal N), standard output and standard error.
 *|
 *| On failure, it returns nil, an error code, and whether the program started.
 *|
 *| Starting a process for each operation is slow. Use a [client program](target-file.md#client-programs) instead.
 *|
 *| In a container image, a program that you start with the option `node` has the node's image, mounts and user, like
 *| `docker exec`. In a service, it also gets the service's environment and working directory. Without `node`, the
 *| program sees this machine's files.
 *| @arg argv Words -- the program and its arguments
 *| @option stdin string -- its standard input
 *| @option timeout seconds -- a shorter time limit than the caller's
 *| @option env Texts -- additional environment variables
 *| @option node Node|integer -- runs the program on this node, in its data directory. The call fails if the node is
 *|   down, and the program ends when the node does
 *| @option program integer = 0 -- if that node is a pod: the number of the container in which the program runs, and
 *|   with which it ends. The first container has the number 0
 *| @example ready = function(cluster, node) return process.run({ "pg_isready" }, { node = node }) == 0 end */
static int process_run(lua_State *L) {
    luaL_checktype(L, 1, LUA_TTABLE);
    lua_settop(L, 2);
    state_for_io(L);
    struct process_options o = {.node = NODE_NONE};
    struct schema_reader reader = argument_reader(L, "options");
    uint64_t deadline_ns = options_take(L, 2, option_fields, &o);
    uint8_t node =
        o.node == NODE_NONE ? NODE_NONE : node_of_slot(host_names_slots(state_of(L)->cluster->names), o.node);
    if (o.program && !third_party_pod(state_of(L)->target, node))
        schema_fail(&reader, "program", "program needs the option node, with a node that is a pod");
    const char *const *env = join_variables(&reader, o.env, o.env_count);
    struct child_process *r =
        push_child(L, (struct third_party_tool){.env = env, .node = o.node, .program = (uint8_t)o.program});
    if (!r) return 3;
    int status = 0;
    const char *failure_code = exchange_io(r, o.input, deadline_ns, &status);
    if (failure_code) {
        stop_child(r);
        return state_failure(L, failure_code, true);
    }
    lua_pushinteger(L, status);
    for (int i = 0; i < 2; i++) {
        /* The output of a program that has succeeded is data. A message may quote a part of any other. */
        if (status || i == ERRORS - 1) secrets_hide(r->out[i].data, r->out[i].size);
        push_first(L, &r->out[i], r->out[i].size);
    }
    stop_child(r);
    return 3;
}

/*| @type ChildProcess
 *| A running program from `process.start`. A failed call returns nil, an error code, and whether data may have been
 *| sent.
 *| @function process.start(argv) -> ChildProcess|nil, string|nil, boolean|nil
 *| Starts a program and returns it without waiting. Its standard error goes to the client's log.
 *| @arg argv Words -- the program and its arguments
 *| @example open = function(cluster, node) return process.start { "mydb-shell", node.address } end */
static int process_start_lua(lua_State *L) {
    state_for_io(L);
    luaL_checktype(L, 1, LUA_TTABLE);
    return push_child(L, (struct third_party_tool){.node = NODE_NONE}) ? 1 : 3;
}

/* Appends what is new on the standard error to the log in the run's folder, and keeps only its end. */
static void log_errors(struct child_process *r) {
    struct buffer *b = &r->out[ERRORS - 1];
    read_output(r, ERRORS);
    log_piece(r, b->size > r->logged ? bytes_of(b->data + r->logged, b->size - r->logged) : (struct bytes){},
              r->ends[ERRORS] < 0);
    if (b->size > ERRORS_KEPT_BYTES) { /* what is kept begins at a line, unless the last one is too long */
        size_t cut = b->size - ERRORS_KEPT_BYTES, line = first_line_size(b, cut - 1);
        drop_first(b, line && line < b->size ? line : cut);
    }
    r->logged = b->size;
}

/*| @function ChildProcess:send(text, timeout?) -> true|nil, string|nil, boolean|nil
 *| Writes to the program's standard input, and returns true.
 *| @arg text string -- any bytes
 *| @arg timeout seconds -- a shorter time limit than the caller's
 *| @example assert(process.start { "mydb-shell" }):send("get k1\n") */
static int program_send(lua_State *L) {
    struct child_process *r = luaL_checkudata(L, 1, CHILD_PROCESS_TYPE);
    size_t size, sent = 0;
    const char *text = luaL_checklstring(L, 2, &size);
    uint64_t deadline_ns = state_deadline(L, 3);
    state_contact(r->state, NODE_NONE);
    if (r->ends[INPUT] < 0) return state_failure(L, "lost", false);
    const char *failure_code = state_send(r->state, r->ends[INPUT], bytes_of(text, size), deadline_ns, &sent);
    if (!failure_code) {
        r->exit.from_ns = state_now(r->state);
        r->exit.text.size = 0;
    }
    return send_results(L, failure_code, sent);
}

/* Waits until the standard output holds a whole line, and sets *size as first_line_size does. Returns a failure code,
 * or NULL. */
static const char *await_line(struct child_process *r, uint64_t deadline_ns, size_t *size) {
    const struct buffer *b = &r->out[OUTPUT - 1];
    for (size_t searched = 0;; searched = b->size) {
        if (!read_output(r, OUTPUT)) return "too large";
        log_errors(r);
        if ((*size = first_line_size(b, searched))) return nullptr;
        if (r->ends[OUTPUT] < 0 && r->ends[ERRORS] < 0) return "lost";
        struct pollfd fds[4] = {{.fd = r->ends[OUTPUT], .events = POLLIN},
                                {.fd = r->ends[ERRORS], .events = POLLIN},
                                {.fd = r->process.status_fd, .events = POLLIN}};
        enum wait w = state_wait_any(r->state, fds, 3, deadline_ns);
        if (w != WAIT_READY) return wait_failure_code(w);
        if (!fds[0].revents && !fds[1].revents) return "lost"; /* it has exited, but a child holds its streams */
        if (state_now(r->state) > deadline_ns && !fds[0].revents) return "timeout";
    }
}

/*| @function ChildProcess:receive(timeout?) -> string|nil, string|nil, boolean|nil, integer|nil, string|nil
 *| Returns the next line of the program's standard output without its newline. If the program has exited, it returns
 *| `nil, "lost", true`, the exit status, and the end of the standard error.
 *| @arg timeout seconds -- a shorter time limit than the caller's
 *| @example print(assert(process.start { "mydb-shell" }):receive(1)) */
static int program_receive(lua_State *L) {
    struct child_process *r = luaL_checkudata(L, 1, CHILD_PROCESS_TYPE);
    uint64_t deadline_ns = state_deadline(L, 2);
    state_contact(r->state, NODE_NONE);
    if (!r->process.pid) return state_failure(L, "lost", true);
    size_t size = 0;
    const char *failure_code = await_line(r, deadline_ns, &size);
    if (!failure_code) {
        push_first(L, &r->out[OUTPUT - 1], size - 1);
        drop_first(&r->out[OUTPUT - 1], size);
        return 1;
    }
    int status = 0;
    state_failure(L, failure_code, true);
    if (strcmp(failure_code, "lost") != 0) return 3;
    if (!r->state->io && state_wait(r->state, r->process.status_fd, POLLIN, deadline_ns) == WAIT_READY)
        kill(-r->process.pid, SIGKILL); /* its children; the group's id is not free until the program is reaped */
    if (await_exit(r, deadline_ns, &status)) return 3;
    lua_pushinteger(L, status);
    push_first(L, &r->out[ERRORS - 1], r->out[ERRORS - 1].size);
    return 5;
}

/*| @function ChildProcess:close()
 *| Kills the program.
 *| @example assert(process.start { "mydb-shell" }):close() */
static int program_close(lua_State *L) {
    struct child_process *r = luaL_checkudata(L, 1, CHILD_PROCESS_TYPE);
    log_errors(r);
    stop_child(r);
    return 0;
}

int client_follow_output(lua_State *L) {
    struct child_process *r = luaL_checkudata(L, 1, CHILD_PROCESS_TYPE);
    r->is_client = true;
    r->exit.request.client = r->state->client;
    return 0;
}

int client_report_exit(lua_State *L) {
    struct child_process *r = luaL_checkudata(L, 1, CHILD_PROCESS_TYPE);
    const struct state *s = r->state;
    r->exit.time_ns = state_now(s);
    r->exit.status = (int)lua_tointeger(L, 2);
    r->exit.was_ready = lua_toboolean(L, 3);
    r->exit.after_unknown = lua_toboolean(L, 4);
    client_event_add(s->pool, r->exit);
    r->exit = (struct client_event){};
    return 0;
}

int process_module(lua_State *L) {
    static const luaL_Reg methods[] = {{"send", program_send},
                                       {"receive", program_receive},
                                       {"close", program_close},
                                       {"__gc", program_close},
                                       {nullptr, nullptr}};
    static const luaL_Reg functions[] = {{"run", process_run}, {"start", process_start_lua}, {nullptr, nullptr}};
    return module_open(L, CHILD_PROCESS_TYPE, methods, functions);
}
