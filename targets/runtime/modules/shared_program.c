/* The client program that serves all clients at once. Requests and answers share the socket that is its standard input.
 *
 * One thread, the reader, starts the program, logs its output, and passes each answer to the call that waits for its
 * id. Calls write their own requests, and leave to the reader what the socket does not take at once. In simulated time,
 * the reader is one more stack, so the order of all this depends only on the seed.
 *
 * One lock protects everything. Nobody waits or calls Lua while holding it. */
#include "targets/runtime/modules/client_program.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/json_scanner.h"
#include "base/secrets.h"
#include "targets/runtime/tool.h"

#define READ_CHUNK_BYTES 65536
#define IDLE_NS (10 * NS_PER_S)  /* each wait in simulated time sets a timer, so none may last for ever */
#define START_NS (30 * NS_PER_S) /* a program that is not ready after this time is started again */
#define OVERDUE_NS NS_PER_S      /* a driver that gets the whole timeout answers a little after it */
#define EXIT_NS NS_PER_S         /* the time from the end of the socket to the exit */

struct waiter { /* one for each slot and poller */
    int fd;     /* becomes readable with `outcome`; -1 before the first call */
    enum { WAITER_IDLE, WAITER_WAITS, WAITER_HAS_LINE, WAITER_EXITED, WAITER_LOST, WAITER_NOT_STARTED } outcome;
    uint64_t id; /* 0 stands for the program's first line */
    int status;
    struct buffer text; /* the line, the end of the log, or why the program does not start */
};

struct unanswered {
    uint64_t id, sent_ns, deadline_ns;
    struct client_request request;
};

struct shared_program {
    struct third_party_pool *pool;
    pthread_mutex_t lock;
    pthread_t thread;
    bool has_reader, is_closing;
    int wake_fd;                   /* tells the reader of a change */
    struct buffer command;         /* its words, each with a NUL; empty unless a call wants the program to start */
    bool must_stop, after_unknown; /* it has broken the protocol; as in struct client_event */
    struct tool_process process;
    int socket_fd, log_fd;         /* each is -1 if closed */
    uint64_t give_up_ns;           /* when the program must be ready, or must have exited; otherwise UINT64_MAX */
    struct buffer greeting, stray; /* its first line, and one that answers no request; each with its newline */
    struct buffer input, output, last_words, crash;
    struct secret_stream log;
    struct client_output printed;
    uint64_t last_id;
    struct unanswered *unanswered;
    size_t unanswered_count, unanswered_capacity;
    struct waiter *waiters;
    size_t waiters_count;
};

static uint64_t now_of(const struct shared_program *p) {
    return third_party_now(p->pool->cluster.io);
}

static void close_fd(int *fd) {
    if (*fd >= 0) close(*fd);
    *fd = -1;
}

static struct bytes bytes_in(const struct buffer *b) {
    return bytes_of(b->data, b->size);
}

static void copy_text(struct buffer *to, struct bytes text) {
    to->size = 0;
    if (text.size) buffer_append(to, text.data, text.size);
}

static void wake(struct waiter *w, unsigned outcome, struct bytes text) {
    if (w->outcome != WAITER_WAITS) return;
    w->outcome = outcome;
    copy_text(&w->text, text);
    eventfd_write(w->fd, 1);
}

static void report_if_overdue(struct shared_program *p, const struct unanswered *u, uint64_t grace_ns) {
    if (client_request_is_judged(u->request) && now_of(p) >= u->deadline_ns + grace_ns)
        client_event_add(p->pool,
                         (struct client_event){CLIENT_OVERDUE, u->sent_ns, u->deadline_ns, now_of(p), u->request});
}

/* Returns false if no request has this id. No call may wait for the answer any more, so its exception counts here. */
static bool mark_answered(struct shared_program *p, uint64_t id, struct bytes line, bool is_exception) {
    for (size_t i = p->unanswered_count; i-- > 0;) {
        if (p->unanswered[i].id != id) continue;
        report_if_overdue(p, &p->unanswered[i], OVERDUE_NS);
        if (is_exception) client_exception_add(p->pool, p->unanswered[i].request, line);
        p->unanswered[i] = p->unanswered[--p->unanswered_count];
        return true;
    }
    return false;
}

static void on_line(struct shared_program *p, struct bytes line) {
    uint64_t id = 0;
    if (!p->greeting.size) {
        copy_text(&p->greeting, line);
        p->give_up_ns = UINT64_MAX;
    } else {
        /* Only the call that gets the line decodes it, and finds any errors. */
        struct bytes digits = json_field_text(line, "id");
        for (size_t i = 0; i < digits.size && digits.data[i] >= '0' && digits.data[i] <= '9'; i++)
            id = 10 * id + (uint64_t)(digits.data[i] - '0');
        p->after_unknown = bytes_equal(json_field_text(line, "type"), bytes_str("\"info\""));
        bool is_exception = p->after_unknown && bytes_equal(json_field_text(line, "exception"), bytes_str("true"));
        if (!mark_answered(p, id, line, is_exception) && !p->stray.size) copy_text(&p->stray, line);
        p->last_words.size = 0;
    }
    for (struct waiter *w = p->waiters; w < p->waiters + p->waiters_count; w++)
        if (w->id == id || p->stray.size) wake(w, WAITER_HAS_LINE, p->stray.size ? bytes_in(&p->stray) : line);
}

/* Appends one chunk, and closes the descriptor at its end. Returns whether it has read anything. */
static bool read_chunk(int *fd, struct buffer *to) {
    if (*fd < 0) return false;
    buffer_reserve(to, READ_CHUNK_BYTES);
    ssize_t count = read(*fd, to->data + to->size, READ_CHUNK_BYTES);
    if (count > 0) to->size += (size_t)count;
    if (count == 0 || (count < 0 && errno != EAGAIN && errno != EINTR)) close_fd(fd);
    return count > 0;
}

static void read_answers(struct shared_program *p) {
    for (size_t searched = p->input.size; read_chunk(&p->socket_fd, &p->input); searched = p->input.size) {
        if (p->input.size > THIRD_PARTY_ANSWER_BYTES_MAX) buffer_append(&p->input, "\n", 1); /* a call rejects it */
        for (size_t size; (size = first_line_size(&p->input, searched)); searched = 0) {
            on_line(p, bytes_of(p->input.data, size));
            drop_first(&p->input, size);
        }
        if (p->stray.size) break;
    }
    if (p->socket_fd < 0 && p->give_up_ns > now_of(p) + EXIT_NS) p->give_up_ns = now_of(p) + EXIT_NS;
}

static void log_piece(struct shared_program *p, struct bytes piece, bool is_end) {
    struct bytes text = secret_stream_pass(&p->log, piece, is_end);
    client_log_append(&p->pool->cluster, "client", text);
    last_words_add(&p->last_words, text);
    client_output_add(p->pool, &p->printed, 0, text);
}

static void read_log(struct shared_program *p) {
    struct buffer text = {};
    while (text.size < THIRD_PARTY_ANSWER_BYTES_MAX && read_chunk(&p->log_fd, &text)) continue;
    log_piece(p, bytes_in(&text), false);
    buffer_free(&text);
}

static void write_requests(struct shared_program *p) {
    if (!p->output.size || p->socket_fd < 0) return;
    ssize_t count = send(p->socket_fd, p->output.data, p->output.size, MSG_NOSIGNAL);
    if (count > 0) drop_first(&p->output, (size_t)count);
    if (count < 0 && errno != EAGAIN && errno != EINTR) p->output.size = 0;
}

static void start_program(struct shared_program *p) {
    const char **argv = xcalloc(p->command.size + 1, sizeof *argv);
    for (size_t at = 0, count = 0; at < p->command.size; at += strlen(argv[count++]) + 1)
        argv[count] = (const char *)p->command.data + at;
    struct error e;
    int pair[2] = {-1, -1}, log[2] = {-1, -1}, failed;
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) || pipe2(log, O_CLOEXEC)) {
        failed = error_set(&e, "%s: cannot create its streams: %s", argv[0], strerror(errno));
    } else {
        fcntl(pair[0], F_SETFL, O_NONBLOCK);
        fcntl(log[0], F_SETFL, O_NONBLOCK);
        struct third_party_tool tool = {argv, .streams = (const int[]){pair[1], log[1], log[1]}, .node = NODE_NONE};
        failed = tool_start(&p->process, &p->pool->cluster, &tool, &e);
    }
    close_fd(&pair[1]);
    close_fd(&log[1]);
    free(argv);
    p->process.report = &p->crash;
    p->socket_fd = pair[0];
    p->log_fd = log[0];
    p->give_up_ns = now_of(p) + START_NS;
    p->command.size = 0;
    if (!failed) return;

    close_fd(&p->socket_fd);
    close_fd(&p->log_fd);
    for (size_t i = 0; i < p->waiters_count; i++) wake(&p->waiters[i], WAITER_NOT_STARTED, bytes_str(e.text));
}

/* Kills the program if it still runs, and ends the calls that wait for it. */
static void end_program(struct shared_program *p, unsigned outcome, int status) {
    tool_kill(&p->process);
    close_fd(&p->socket_fd);
    close_fd(&p->log_fd);
    log_piece(p, (struct bytes){}, true);
    for (struct waiter *w = p->waiters; w < p->waiters + p->waiters_count; w++) {
        if (w->outcome == WAITER_WAITS) w->status = status;
        wake(w, outcome, bytes_in(&p->last_words));
    }
    for (size_t i = 0; i < p->unanswered_count; i++) report_if_overdue(p, &p->unanswered[i], OVERDUE_NS);
    p->unanswered_count = p->greeting.size = p->stray.size = p->input.size = p->output.size = p->last_words.size = 0;
    p->must_stop = p->after_unknown = false;
}

static void on_exit_of_program(struct shared_program *p) {
    struct client_event x = {CLIENT_EXIT, now_of(p), now_of(p), .was_ready = p->greeting.size,
                             .after_unknown = p->after_unknown};
    assert(p->process.pid > 0);                               /* or the signal would go to harrow's own group */
    if (!p->pool->cluster.io) kill(-p->process.pid, SIGKILL); /* its children */
    if (!tool_take_status(&p->process, &x.status)) {
        end_program(p, WAITER_LOST, 0);
        return;
    }
    log_piece(p, (struct bytes){}, true);
    copy_text(&x.text, bytes_in(&p->last_words));
    x.crash = p->crash;
    p->crash = (struct buffer){};
    client_event_add(p->pool, x);
    end_program(p, WAITER_EXITED, x.status);
}

static void *reader_main(void *ctx) {
    struct shared_program *p = ctx;
    struct state waits = {.io = p->pool->cluster.io, .cancel_fd = -1};
    pthread_mutex_lock(&p->lock);
    while (!p->is_closing) {
        if (p->command.size && !p->process.pid) start_program(p);
        bool runs = p->process.pid;
        struct pollfd fds[5] = {{p->wake_fd, POLLIN},
                                {p->socket_fd, p->output.size ? POLLIN | POLLOUT : POLLIN},
                                {p->log_fd, POLLIN},
                                {runs ? p->process.status_fd : -1, POLLIN}};
        uint64_t until_ns = runs && p->give_up_ns != UINT64_MAX ? p->give_up_ns : now_of(p) + IDLE_NS;
        pthread_mutex_unlock(&p->lock);
        state_wait_any(&waits, fds, 4, until_ns);
        pthread_mutex_lock(&p->lock);

        if (fds[0].revents) eventfd_read(p->wake_fd, &(eventfd_t){});
        if (!runs || p->is_closing) continue;
        write_requests(p);
        if (fds[1].revents || fds[3].revents) read_answers(p);
        if (fds[2].revents || fds[3].revents) read_log(p);
        if (fds[3].revents)
            on_exit_of_program(p);
        else if (p->must_stop || now_of(p) >= p->give_up_ns)
            end_program(p, WAITER_LOST, 0);
    }
    pthread_mutex_unlock(&p->lock);
    return nullptr;
}

static int start_reader(struct shared_program *p) {
    int error = p->has_reader ? 0 : third_party_thread(p->pool, &p->thread, reader_main, p);
    p->has_reader = !error;
    return error;
}

int shared_program_open(struct third_party_pool *pool) {
    if (!third_party_has(pool->target, TARGET_CLIENT)) return 0;
    struct shared_program *p = pool->shared_program = xmalloc(sizeof *p);
    *p = (struct shared_program){pool, .socket_fd = -1, .log_fd = -1};
    pthread_mutex_init(&p->lock, nullptr);
    p->waiters_count = pool->slots_count + pool->pollers_count;
    p->waiters = xcalloc(p->waiters_count, sizeof *p->waiters);
    for (size_t i = 0; i < p->waiters_count; i++) p->waiters[i].fd = -1;
    if ((p->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) < 0) return -1;
    /* A thread inherits its network namespace, so no poller may start it. An idle stack would change the trace. */
    return !pool->cluster.io && (errno = start_reader(p)) ? -1 : 0;
}

void shared_program_close(struct third_party_pool *pool) {
    struct shared_program *p = pool->shared_program;
    if (!p) return;
    pthread_mutex_lock(&p->lock);
    p->is_closing = true;
    if (p->process.pid) {
        read_log(p);
        tool_kill(&p->process);
    }
    pthread_mutex_unlock(&p->lock);
    if (p->has_reader && !pool->cluster.io) {
        eventfd_write(p->wake_fd, 1);
        pthread_join(p->thread, nullptr);
    }

    for (size_t i = 0; i < p->waiters_count; i++) {
        close_fd(&p->waiters[i].fd);
        buffer_free(&p->waiters[i].text);
    }
    close_fd(&p->socket_fd);
    close_fd(&p->log_fd);
    close_fd(&p->wake_fd);
    log_piece(p, (struct bytes){}, true);
    secret_stream_free(&p->log);
    buffer_free(&p->printed.line);
    struct buffer *buffers[] = {&p->command, &p->greeting, &p->stray, &p->input, &p->output, &p->last_words, &p->crash};
    for (size_t i = 0; i < sizeof buffers / sizeof *buffers; i++) buffer_free(buffers[i]);
    pthread_mutex_destroy(&p->lock);
    free(p->unanswered);
    free(p->waiters);
    free(p);
}

/* A run may end as soon as its last request has timed out, which must not hide that hang. */
void shared_program_report_overdue(struct third_party_pool *pool) {
    struct shared_program *p = pool->shared_program;
    if (!p) return;
    pthread_mutex_lock(&p->lock);
    for (size_t i = 0; i < p->unanswered_count; i++) report_if_overdue(p, &p->unanswered[i], 0);
    pthread_mutex_unlock(&p->lock);
}

bool third_party_awaits_client(struct third_party_pool *pool) {
    struct shared_program *p = pool->shared_program;
    bool awaits = false;
    pthread_mutex_lock(&p->lock);
    for (size_t i = 0; i < p->unanswered_count; i++) awaits |= client_request_is_judged(p->unanswered[i].request);
    pthread_mutex_unlock(&p->lock);
    return awaits;
}

static struct shared_program *program_of(lua_State *L) {
    const struct state *s = state_for_io(L);
    if (!s->pool) luaL_error(L, "the client program can only be used during a run");
    return s->pool->shared_program;
}

/* Takes the lock, and returns the caller's waiter, which then waits for this id. */
static struct waiter *begin_wait(lua_State *L, struct shared_program *p, uint64_t id) {
    struct waiter *w = &p->waiters[state_of(L)->caller];
    if (w->fd < 0 && (w->fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) < 0)
        luaL_error(L, "cannot open a file descriptor for each client: %s; increase `ulimit -n`", strerror(errno));
    state_contact(state_of(L), NODE_NONE);
    pthread_mutex_lock(&p->lock);
    w->outcome = WAITER_WAITS;
    w->id = id;
    return w;
}

/* Releases the lock, waits, and pushes the results. */
static int end_wait(lua_State *L, struct shared_program *p, struct waiter *w, uint64_t deadline_ns) {
    enum wait result = WAIT_READY;
    if (w->outcome == WAITER_WAITS) {
        pthread_mutex_unlock(&p->lock);
        result = state_wait(state_of(L), w->fd, POLLIN, deadline_ns);
        pthread_mutex_lock(&p->lock);
    }
    unsigned outcome = w->outcome;
    w->outcome = WAITER_IDLE; /* so the reader leaves it alone */
    eventfd_read(w->fd, &(eventfd_t){});
    pthread_mutex_unlock(&p->lock);

    switch (outcome) {
    case WAITER_HAS_LINE: push_first(L, &w->text, w->text.size - 1); return 1;
    case WAITER_LOST: return state_failure(L, "lost", true);
    case WAITER_NOT_STARTED:
        lua_pushboolean(L, false);
        push_first(L, &w->text, w->text.size);
        return 2;
    case WAITER_EXITED:
        state_failure(L, "lost", true);
        lua_pushinteger(L, w->status);
        push_first(L, &w->text, w->text.size);
        return 5;
    default: return state_failure(L, wait_failure_code(result), true);
    }
}

int shared_program_greeting(lua_State *L) {
    struct shared_program *p = program_of(L);
    size_t size;
    const char *command = luaL_checklstring(L, 1, &size);
    uint64_t deadline_ns = state_deadline(L, 2);
    struct waiter *w = begin_wait(L, p, 0);
    if (p->greeting.size) {
        wake(w, WAITER_HAS_LINE, bytes_in(&p->greeting));
    } else if (!p->process.pid) {
        copy_text(&p->command, bytes_of(command, size + 1));
        start_reader(p);
        eventfd_write(p->wake_fd, 1);
        pthread_mutex_lock(&p->pool->lock);
        p->pool->client_events.is_shared = true;
        pthread_mutex_unlock(&p->pool->lock);
    }
    return end_wait(L, p, w, deadline_ns);
}

int shared_program_next_id(lua_State *L) {
    struct shared_program *p = program_of(L);
    pthread_mutex_lock(&p->lock);
    uint64_t id = ++p->last_id;
    pthread_mutex_unlock(&p->lock);
    lua_pushinteger(L, (lua_Integer)id);
    return 1;
}

int shared_program_ask(lua_State *L) {
    struct shared_program *p = program_of(L);
    const struct state *s = state_of(L);
    size_t size;
    const char *request = luaL_checklstring(L, 2, &size);
    uint64_t id = (uint64_t)luaL_checkinteger(L, 1), deadline_ns = state_deadline(L, 3);
    struct waiter *w = begin_wait(L, p, id);
    if (p->stray.size) {
        wake(w, WAITER_HAS_LINE, bytes_in(&p->stray));
    } else if (!p->greeting.size || p->output.size > THIRD_PARTY_ANSWER_BYTES_MAX) { /* it has ended, or is stuck */
        wake(w, WAITER_LOST, bytes_str(""));
    } else {
        ARRAY_ROOM(p->unanswered, p->unanswered_count, p->unanswered_capacity);
        p->unanswered[p->unanswered_count++] = (struct unanswered){id, now_of(p), s->deadline_ns, client_request_of(s)};
        buffer_append(&p->output, request, size);
        write_requests(p);
        if (p->output.size) eventfd_write(p->wake_fd, 1);
    }
    return end_wait(L, p, w, deadline_ns);
}

int shared_program_stop(lua_State *L) {
    struct shared_program *p = program_of(L);
    pthread_mutex_lock(&p->lock);
    p->must_stop = p->process.pid;
    eventfd_write(p->wake_fd, 1);
    pthread_mutex_unlock(&p->lock);
    return 0;
}
