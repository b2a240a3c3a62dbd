/* A small third-party target and a server for it; see the header. */
#include "tests/targets/runtime/target_file.h"

#include <arpa/inet.h>
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "nemesis/process/process.h"

static void on_done(void *ctx, uint32_t slot, uint64_t token, enum third_party_status status,
                    const struct third_party_value *v, const char *reason, enum error_kind kind,
                    struct third_party_route route) {
    struct answer *a = ctx;
    *a = (struct answer){true, status, v->kind, v->integer, v->list_size, 0, "", token, kind};
    if (v->kind == THIRD_PARTY_STRING) {
        snprintf(a->text, sizeof a->text, "%.*s", (int)v->string.size, (const char *)v->string.data);
    }
    if (v->kind == THIRD_PARTY_LIST && v->list_size) a->last = v->list[v->list_size - 1].integer;
    if (status != THIRD_PARTY_OK) snprintf(a->text, sizeof a->text, "%s", reason);
}

struct answer pool_await(struct third_party_pool *p) {
    struct answer a = {.done = false};
    while (!a.done) {
        struct pollfd fd = {.fd = third_party_pool_fd(p), .events = POLLIN};
        assert_int_equal(poll(&fd, 1, 2 * (int)(PATIENCE_NS / NS_PER_MS)), 1);
        third_party_drain(p, &a, on_done);
    }
    return a;
}

struct answer pool_call(struct third_party_pool *p, const char *f, struct third_party_value argument,
                        uint64_t timeout_ns) {
    struct third_party_call c = {.f = f, .key = "k", .argument = argument, .timeout_ns = timeout_ns};
    third_party_submit(p, 0, 7, &c);
    return pool_await(p);
}

struct fixture target_start(const char *operations, uint16_t port) {
    return target_start_open("port", operations, port);
}

static int spawn(void *ctx, const struct third_party_tool *tool, struct error *e) {
    struct process_options o = {.argv = tool->argv, .streams = tool->streams, .network = -1, .pass = -1};
    return process_spawn(&o, e);
}

struct fixture target_start_open(const char *open, const char *operations, uint16_t port) {
    char *text = xformat("return { doc = 'd', node = function() return { argv = { 'true' } } end,\n"
                         "ready = function() return true end,\n"
                         "open = function(c) local port = math.tointeger(c.settings.port) return %s end,\n"
                         "operations = { %s } }",
                         open, operations);
    char number[8];
    snprintf(number, sizeof number, "%u", port);
    const char *settings[] = {"port", number, nullptr};
    struct third_party_cluster c = {.size = 1,
                                    .nodes = {{.address = "127.0.0.1", .folder = "/nowhere"}},
                                    .settings = settings,
                                    .commands.spawn = spawn};
    struct error e = {""};
    struct fixture f = {third_party_load("t.lua", bytes_str(text), &e), nullptr};
    if (!f.target) fail_msg("%s", e.text);
    f.pool = third_party_pool_new(f.target, &c, 2, &e);
    if (!f.pool) fail_msg("%s", e.text);
    free(text);
    return f;
}

void target_end(struct fixture f) {
    third_party_pool_free(f.pool);
    third_party_free(f.target);
}

static void say(int fd, const char *text) {
    send(fd, text, strlen(text), MSG_NOSIGNAL);
}

/* Returns whether the connection stays open. */
static bool respond(struct server *s, int fd, bool *owes) {
    if (*owes) say(fd, s->late);
    *owes = s->late && s->requests == 1;
    if (*owes || s->silent) return true;
    if (s->answer) say(fd, s->answer);
    return s->answer && !s->closes;
}

static void *serve(void *ctx) {
    struct server *s = ctx;
    for (int fd; (fd = accept(s->fd, nullptr, nullptr)) >= 0; close(fd), s->closed++) {
        char in[sizeof s->last];
        size_t size = 0;
        bool owes = false;
        for (ssize_t count; (count = recv(fd, in + size, sizeof in - 1 - size, 0)) > 0;) {
            size += (size_t)count;
            in[size] = 0;
            if (!strstr(in, s->until)) continue;
            memcpy(s->last, in, size + 1);
            size = 0;
            s->requests++;
            if (!respond(s, fd, &owes)) break;
        }
    }
    return nullptr;
}

static int bind_loopback(uint16_t *port) {
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof at;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&at, sizeof at), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&at, &size), 0);
    *port = ntohs(at.sin_port);
    return fd;
}

void server_start(struct server *s, const char *until, const char *answer) {
    s->until = until;
    s->answer = answer;
    s->fd = bind_loopback(&s->port);
    assert_int_equal(listen(s->fd, 8), 0);
    assert_int_equal(pthread_create(&s->thread, nullptr, serve, s), 0);
}

void server_end(struct server *s) {
    shutdown(s->fd, SHUT_RDWR);
    pthread_join(s->thread, nullptr);
    close(s->fd);
}

int deaf_port(uint16_t *port) {
    return bind_loopback(port);
}
