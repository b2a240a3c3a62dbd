/* What the file of a third-party target calls: http, redis, tcp and process, against small servers in threads. */
/* Tier: check real-time */
#include "tests/targets/runtime/target_file.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/embedded.h"
#include "tests/support.h"

#define HTTP_WRITE                                                                                                     \
    "write = function(port) local c = http.connect('http://127.0.0.1:' .. port)\n"                                     \
    "  local status, body, sent = c:post('/x', 'body', { headers = { Name = 'value' } })\n"                            \
    "  if not status then return (sent and info or fail)(body) end return ok(status .. body) end"

static void http_reports_whether_the_request_was_sent(void **state) {
    struct server s = {};
    server_start(&s, "Name: value\r\n", "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nhi");
    struct fixture f = target_start(HTTP_WRITE, s.port);
    struct answer a = pool_call(f.pool, "write", nothing, PATIENCE_NS);
    assert_int_equal(a.status, THIRD_PARTY_OK);
    assert_string_equal(a.text, "200hi");
    target_end(f);
    server_end(&s);
    uint16_t port;
    int deaf = deaf_port(&port);
    f = target_start(HTTP_WRITE, port);
    a = pool_call(f.pool, "write", nothing, PATIENCE_NS);
    assert_int_equal(a.status, THIRD_PARTY_REFUSED);
    assert_string_equal(a.text, "connect");
    target_end(f);
    close(deaf);
    s.silent = true;
    server_start(&s, "Name: value\r\n", nullptr);
    f = target_start(HTTP_WRITE, s.port);
    a = pool_call(f.pool, "write", nothing, SHORT_NS);
    assert_int_equal(a.status, THIRD_PARTY_INFO);
    assert_string_equal(a.text, "timeout");
    target_end(f);
    server_end(&s);
}

/* libcurl would send again what a kept connection lost. */
static void http_never_sends_twice(void **state) {
    static const char *const first = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n";
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof at;
    int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(listener, (struct sockaddr *)&at, sizeof at), 0);
    assert_int_equal(listen(listener, 8), 0);
    getsockname(listener, (struct sockaddr *)&at, &size);
    struct fixture f = target_start("write = function(port) local c = http.connect('http://127.0.0.1:' .. port)\n"
                                    "  c:post('/1', '') local status, why, sent = c:post('/2', '')\n"
                                    "  return info(tostring(status) .. why .. tostring(sent)) end",
                                    ntohs(at.sin_port));
    struct third_party_call c = {.f = "write", .key = "k", .timeout_ns = PATIENCE_NS};
    third_party_submit(f.pool, 0, 1, &c);
    char in[4096];
    int fd = accept(listener, nullptr, nullptr);
    assert_true(recv(fd, in, sizeof in, 0) > 0);
    send(fd, first, strlen(first), MSG_NOSIGNAL);
    assert_true(recv(fd, in, sizeof in, 0) > 0);
    close(fd); /* the second request came, and no answer to it */
    struct answer a = pool_await(f.pool);
    assert_string_equal(a.text, "nillosttrue");
    target_end(f);
    fcntl(listener, F_SETFL, O_NONBLOCK);
    fd = accept(listener, nullptr, nullptr);
    if (fd >= 0) {
        assert_int_equal(recv(fd, in, sizeof in, 0), 0);
        close(fd);
    }
    close(listener);
}

static void redis_reports_that_an_unanswered_command_was_sent(void **state) {
    struct server s = {.silent = true};
    server_start(&s, "SET\r\n", nullptr);
    struct fixture f = target_start("write = function(port) local c = assert(redis.connect('127.0.0.1', port))\n"
                                    "  local _, why, sent = c:command('SET', 'a', '1')\n"
                                    "  return (sent and info or fail)(why) end",
                                    s.port);
    struct answer a = pool_call(f.pool, "write", nothing, SHORT_NS);
    assert_int_equal(a.status, THIRD_PARTY_INFO);
    assert_string_equal(a.text, "timeout");
    target_end(f);
    server_end(&s);
}

static void redis_and_tcp_speak(void **state) {
    struct server s = {};
    server_start(&s, "GET\r\n", "$2\r\n42\r\n");
    struct fixture f = target_start("read = function(port) local c = assert(redis.connect('127.0.0.1', port))\n"
                                    "  return ok(math.tointeger(c:command('GET', 'a'))) end,\n"
                                    "write = function(port) local c = assert(tcp.connect('127.0.0.1', port))\n"
                                    "  assert(c:send('GET\\r\\n')) local line = assert(c:receive('line'))\n"
                                    "  local data = c:receive(4) c:close() return ok(line .. data) end",
                                    s.port);
    struct answer a = pool_call(f.pool, "write", nothing, PATIENCE_NS);
    if (strcmp(a.text, "$242\r\n") != 0) fail_msg("%s", a.text);
    a = pool_call(f.pool, "read", nothing, PATIENCE_NS);
    if (a.integer != 42) fail_msg("%s", a.text);
    target_end(f);
    server_end(&s);
}

static void a_process_is_run_and_ended(void **state) {
    int self = (int)syscall(SYS_pidfd_open, getpid(), 0);
    if (self < 0) skip_because("this kernel, or valgrind, lacks pidfd_open");
    close(self);
    struct fixture f =
        target_start("read = function() local s, out, err = process.run({ 'sh', '-c', 'cat; echo e >&2; exit 3' },\n"
                     "  { stdin = 'in' }) return ok(s .. out .. err) end,\n"
                     "write = function() local s, word = process.run({ 'sleep', '1000' }) return info(word) end,\n"
                     "add = function() local s, why, started = process.run({ '/no/such' })\n"
                     "  assert(not started) return fail(why) end",
                     1);
    assert_string_equal(pool_call(f.pool, "read", nothing, PATIENCE_NS).text, "3ine\n");
    assert_string_equal(pool_call(f.pool, "write", nothing, SHORT_NS).text, "timeout");
    assert_string_equal(pool_call(f.pool, "add", nothing, PATIENCE_NS).text,
                        "/no/such: cannot execute it: No such file or directory");
    assert_int_equal(waitpid(-1, nullptr, WNOHANG), -1); /* no child is left */
    target_end(f);
}

#define HTTP_OPEN "http.connect('http://127.0.0.1:' .. port)"
#define EMPTY "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"

static void head_does_not_wait_for_a_body(void **state) {
    struct server s = {};
    server_start(&s, "\r\n\r\n", "HTTP/1.1 200 OK\r\nContent-Length: 5\r\nETag: \"7\"\r\n\r\n");
    struct fixture f = target_start_open(HTTP_OPEN,
                                         "read = function(c) local status, body = c:request('HEAD', '/x')\n"
                                         "  return ok(status .. body .. c:header('etag')) end",
                                         s.port);
    struct answer a = pool_call(f.pool, "read", nothing, SHORT_NS);
    assert_string_equal(a.text, "200\"7\"");
    assert_memory_equal(s.last, "HEAD /x ", 8);
    target_end(f);
    server_end(&s);
}

/* Runs the Lua code `call`, and checks that the server received `wanted` but not `unwanted`. */
static void headers_are_sent_as_given(void **state) {
    static const struct {
        const char *call, *wanted, *unwanted;
    } cases[] = {
        {"c:post('/', 'a', { headers = { Empty = '' } })", "\r\nEmpty:\r\n", nullptr},
        {"c:post('/', 'a', { headers = { Revision = 7 } })", "\r\nRevision: 7\r\n", nullptr},
        {"c:post('/', json.encode { a = 1 })", "\r\nContent-Type: application/json\r\n", "form"},
        {"c:put('/', '\"a text\"')", "\r\nContent-Type: application/json\r\n", "form"},
        {"c:post('/', '{}', { headers = { ['content-type'] = 'text/x' } })", "\r\ncontent-type: text/x\r\n", "json"},
        {"c:post('/', 'value=5')", "\r\nContent-Type: application/x-www-form-urlencoded\r\n", "json"},
        {"c:request('get', '/' .. http.escape('a b&c'))", "GET /a%20b%26c HTTP", "Content-"},
        {"c:request('GET', '/', '{}')", "\r\nContent-Length: 2\r\n", nullptr},
        {"c:request('DELETE', '/')", "DELETE / HTTP", "Content-"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct server s = {};
        char *read = xformat("read = function(c) return ok((%s)) end", cases[i].call);
        server_start(&s, "\r\n\r\n", EMPTY);
        struct fixture f = target_start_open(HTTP_OPEN, read, s.port);
        struct answer a = pool_call(f.pool, "read", nothing, PATIENCE_NS);
        if (a.integer != 200) fail_msg("%s: %s", cases[i].call, a.text);
        target_end(f);
        server_end(&s);
        if (!strstr(s.last, cases[i].wanted)) fail_msg("%s: %s", cases[i].call, s.last);
        if (cases[i].unwanted && strstr(s.last, cases[i].unwanted)) fail_msg("%s: %s", cases[i].call, s.last);
        free(read);
    }
}

static void a_failed_handshake_has_a_reason(void **state) {
    struct server s = {.closes = true};
    server_start(&s, "", EMPTY);
    struct fixture f = target_start_open("http.connect('https://127.0.0.1:' .. port)",
                                         "write = function(c) local status, why, sent = c:get('/')\n"
                                         "  return (sent and info or fail)(why) end",
                                         s.port);
    struct answer a = pool_call(f.pool, "write", nothing, PATIENCE_NS);
    assert_int_equal(a.status, THIRD_PARTY_FAIL);
    assert_non_null(strstr(a.text, "SSL"));
    target_end(f);
    server_end(&s);
}

/* Silently dropping a header could turn a conditional write into an unconditional one. */
static void misspelt_calls_are_errors_with_their_line(void **state) {
    static const struct {
        const char *call, *error;
    } cases[] = {
        {"http.connect('http://127.0.0.1'):get('/', { header = {} })",
         "options: unknown field 'header'; did you mean 'headers'?"},
        {"http.connect('http://127.0.0.1'):get('/', { headers = { A = {} } })",
         "options: headers.A must be a string, not a table"},
        {"http.connect('http://127.0.0.1'):get('/a b')",
         "bad argument #1 to 'get' (a path cannot contain spaces; use http.escape"},
        {"process.run({ 'true' }, { input = 'x' })", "options: unknown field 'input'; the fields are: timeout, stdin"},
        {"process.run({ 'true' }, { env = { ['A=B'] = 'x' } })", "env: the name of a variable cannot be empty or"},
        {"process.run({ 'true', {} })", "word 2 of the command is a table, not a string"},
        {"tcp.connect('localhost', 1)",
         "bad argument #1 to 'connect' (an IPv4 address in digits, such as node.address, or the name of a node)"},
        {"json.encode({ 1, a = 2 })", "json.encode: a list cannot have named fields or gaps"},
        {"json.encode({ [1] = 1, [3] = 3 })", "json.encode: a list cannot have named fields or gaps"},
        {"jsn.decode('1')", "undeclared global 'jsn'"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char *write = xformat("write = function()\nreturn ok(%s) end", cases[i].call);
        char *error = xformat("mistake in t.lua:5: %s", cases[i].error);
        struct fixture f = target_start(write, 1);
        struct answer a = pool_call(f.pool, "write", nothing, PATIENCE_NS);
        assert_int_equal(a.status, THIRD_PARTY_INFO);
        if (strncmp(a.text, error, strlen(error)) != 0) fail_msg("%s", a.text);
        target_end(f);
        free(error);
        free(write);
    }
}

/* The answer to a read that timed out would be taken for the answer to the next one. */
static void a_connection_is_not_used_again_after_a_timeout(void **state) {
    struct server s = {.late = "old\n"};
    server_start(&s, "?\n", "new\n");
    struct fixture f = target_start_open("tcp.connect('127.0.0.1', port)",
                                         "read = function(c) c:send('?\\n') local line, word = c:receive('line', 0.2)\n"
                                         "  return line and ok(line) or fail(word) end",
                                         s.port);
    struct answer a = pool_call(f.pool, "read", nothing, PATIENCE_NS);
    assert_int_equal(a.status, THIRD_PARTY_FAIL);
    assert_string_equal(a.text, "timeout");
    for (a.status = THIRD_PARTY_FAIL; a.status != THIRD_PARTY_OK;) a = pool_call(f.pool, "read", nothing, PATIENCE_NS);
    assert_string_equal(a.text, "new");
    target_end(f);
    server_end(&s);
}

/* After a server restarts, a request that finds the old connection closed was not sent, so it may be retried. */
static void a_closed_connection_is_opened_anew(void **state) {
    static const struct {
        const char *open, *write;
    } cases[] = {
        {"redis.connect('127.0.0.1', port)",
         "write = function(c) local reply, word, sent = c:command('GET', 'a')\n"
         "  if reply then return ok(reply) end return (sent and info or fail)(word) end"},
        {"tcp.connect('127.0.0.1', port)", "write = function(c) local done, word, sent = c:send('GET\\r\\na\\r\\n')\n"
                                           "  if done then return ok(c:receive('line')) end\n"
                                           "  return (sent and info or fail)(word) end"},
    };
    for (size_t i = 0; i < 2; i++) {
        struct server s = {.closes = true};
        server_start(&s, "\r\na\r\n", "+fine\r\n");
        struct fixture f = target_start_open(cases[i].open, cases[i].write, s.port);
        assert_int_equal(pool_call(f.pool, "write", nothing, PATIENCE_NS).status, THIRD_PARTY_OK);
        while (s.closed == 0) sched_yield();
        struct answer a = pool_call(f.pool, "write", nothing, PATIENCE_NS);
        if (a.status != THIRD_PARTY_REFUSED) fail_msg("%s: %d %s", cases[i].open, a.status, a.text);
        assert_string_equal(a.text, "lost");
        assert_int_equal(pool_call(f.pool, "write", nothing, PATIENCE_NS).status, THIRD_PARTY_OK);
        target_end(f);
        server_end(&s);
    }
}

static void http_opens_a_closed_connection_by_itself(void **state) {
    struct server s = {.closes = true};
    server_start(&s, "\r\n\r\n", EMPTY);
    struct fixture f = target_start_open(HTTP_OPEN, "write = function(c) return ok((c:get('/'))) end", s.port);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(pool_call(f.pool, "write", nothing, PATIENCE_NS).integer, 200);
        while (s.closed == i) sched_yield();
    }
    target_end(f);
    server_end(&s);
}

static void tcp_receives_until_the_other_side_closes(void **state) {
    struct server s = {.closes = true};
    server_start(&s, "ruok", "imok");
    struct fixture f = target_start_open("tcp.connect('127.0.0.1', port)",
                                         "read = function(c) c:send('ruok') return ok(c:receive('all')) end", s.port);
    assert_string_equal(pool_call(f.pool, "read", nothing, PATIENCE_NS).text, "imok");
    target_end(f);
    server_end(&s);
}

static void tcp_receives_whatever_has_arrived(void **state) {
    struct server s = {};
    server_start(&s, "ruok", "imok");
    struct fixture f = target_start_open("tcp.connect('127.0.0.1', port)",
                                         "read = function(c) local _, word = c:receive('any', 0) c:send('ruok')\n"
                                         "  return ok(word .. ' ' .. c:receive('any')) end",
                                         s.port);
    assert_string_equal(pool_call(f.pool, "read", nothing, PATIENCE_NS).text, "timeout imok");
    target_end(f);
    server_end(&s);
}

/* Authors of target files often write ok(c:command(...)). */
static void a_failed_call_is_not_the_value_nil(void **state) {
    struct server s = {};
    server_start(&s, "a\r\n", "-ERR no\r\n");
    struct fixture f = target_start_open("redis.connect('127.0.0.1', port)",
                                         "read = function(c) return ok(c:command('GET', 'a')) end,\n"
                                         "write = function(c) return ok(c:command('SET', 'a')) end,\n"
                                         "add = function(c) c:close() return ok(c:command('INCR', 'a')) end,\n"
                                         "append = function(c) return ok(json.decode('{')) end",
                                         s.port);
    assert_int_equal(pool_call(f.pool, "read", nothing, PATIENCE_NS).status, THIRD_PARTY_FAIL);
    struct answer a = pool_call(f.pool, "write", nothing, PATIENCE_NS);
    assert_int_equal(a.status, THIRD_PARTY_INFO);
    assert_string_equal(a.text, "ERR no");
    assert_int_equal(pool_call(f.pool, "add", nothing, PATIENCE_NS).status, THIRD_PARTY_REFUSED); /* nothing was sent */
    assert_int_equal(pool_call(f.pool, "append", nothing, PATIENCE_NS).status, THIRD_PARTY_INFO);
    target_end(f);
    server_end(&s);
}

static void an_error_within_a_redis_reply_is_no_value(void **state) {
    struct server s = {};
    server_start(&s, "EXEC\r\n", "*3\r\n+OK\r\n-ERR no\r\n$-1\r\n");
    struct fixture f = target_start_open("redis.connect('127.0.0.1', port)",
                                         "read = function(c) return ok((c:command('EXEC'))) end,\n"
                                         "write = function(c) local reply, word, sent, text, all = c:command('EXEC')\n"
                                         "  assert(reply == nil and sent and all[1] == 'OK' and all[2].err == text)\n"
                                         "  return info(word .. ': ' .. text) end,\n"
                                         "add = function(c) return ok(select(5, c:command('EXEC'))) end",
                                         s.port);
    assert_string_equal(pool_call(f.pool, "write", nothing, PATIENCE_NS).text, "partial: ERR no");
    assert_int_equal(pool_call(f.pool, "read", nothing, PATIENCE_NS).kind, THIRD_PARTY_NIL);
    struct answer a = pool_call(f.pool, "add", nothing, PATIENCE_NS);
    assert_int_equal(a.status, THIRD_PARTY_INFO);
    assert_string_equal(a.text,
                        "mistake in t.lua:8: a table with the field 'err' cannot be a value; the table must be a list");
    target_end(f);
    server_end(&s);
}

/* A shipped target whose nodes have this port instead of their own. */
static struct third_party_target *load_with_port(const char *name, const char *own, uint16_t port) {
    const struct embedded_file *file = embedded_find(name);
    struct buffer text = {};
    const char *from = file->text, *end = from + file->size;
    for (const char *at; (at = memmem(from, (size_t)(end - from), own, strlen(own))); from = at + strlen(own)) {
        buffer_append(&text, from, (size_t)(at - from));
        buffer_printf(&text, "%u", port);
    }
    buffer_append(&text, from, (size_t)(end - from));
    struct error e = {""};
    struct third_party_target *t = third_party_load(name, bytes_of(text.data, text.size), &e);
    if (!t) fail_msg("%s", e.text);
    buffer_free(&text);
    return t;
}

/* Else clients without any pause fail hundreds of times a second. */
static void a_temporary_error_is_retried(void **state) {
    static const struct {
        const char *file, *port, *until, *answer, *reason;
    } cases[] = {
        {"targets/redis.lua", "6379", "\r\nk\r\n", "-LOADING data\r\n", "LOADING data"},
        {"targets/etcd.lua", "2379", "\r\n\r\n",
         "HTTP/1.1 503 x\r\nContent-Length: 34\r\n\r\n{\"error\":\"etcdserver: no leader\"} ", "etcdserver: no leader"},
    };
    for (size_t i = 0; i < 2; i++) {
        struct server s = {};
        server_start(&s, cases[i].until, cases[i].answer);
        struct third_party_target *t = load_with_port(cases[i].file, cases[i].port, s.port);
        struct error e = {""};
        char **settings = third_party_settings(t, "", &e);
        struct third_party_cluster c = {
            .size = 1, .nodes[0].address = "127.0.0.1", .settings = (const char *const *)settings};
        struct third_party_pool *p = third_party_pool_new(t, &c, 1, &e);
        assert_non_null(p);
        for (int write = 0; write < 2; write++) {
            struct answer a = pool_call(p, write ? "write" : "read", integer(5), PATIENCE_NS);
            if (a.status != THIRD_PARTY_REFUSED) fail_msg("%s: %s", cases[i].file, a.text);
            assert_string_equal(a.text, cases[i].reason);
        }
        third_party_pool_free(p);
        third_party_settings_free(settings);
        third_party_free(t);
        server_end(&s);
    }
}

/* The member may have forwarded the renewal before it lost its leader. */
static void a_keepalive_without_a_leader_has_an_unknown_outcome(void **state) {
    struct server s = {};
    server_start(&s, "\r\n\r\n", "HTTP/1.1 503 x\r\nContent-Length: 34\r\n\r\n{\"error\":\"etcdserver: no leader\"} ");
    struct third_party_target *t = load_with_port("targets/etcd.lua", "2379", s.port);
    struct error e = {""};
    char **settings = third_party_settings(t, "", &e);
    struct third_party_cluster c = {
        .size = 1, .nodes[0].address = "127.0.0.1", .settings = (const char *const *)settings};
    struct third_party_pool *p = third_party_pool_new(t, &c, 1, &e);
    assert_non_null(p);

    for (int renews = 0; renews < 2; renews++) {
        struct third_party_value parts[] = {{THIRD_PARTY_STRING, .string = bytes_str(renews ? "keepalive" : "revoke")},
                                            {THIRD_PARTY_STRING, .string = bytes_str("lease")}};
        struct third_party_value step = {THIRD_PARTY_LIST, .list = parts, .list_size = 2};
        struct third_party_value steps = {THIRD_PARTY_LIST, .list = &step, .list_size = 1};
        struct answer a = pool_call(p, "txn", steps, PATIENCE_NS);
        assert_string_equal(a.text, "etcdserver: no leader");
        assert_int_equal(a.status, renews ? THIRD_PARTY_INFO : THIRD_PARTY_REFUSED);
    }
    third_party_pool_free(p);
    third_party_settings_free(settings);
    third_party_free(t);
    server_end(&s);
}

/* A listening socket, and what one client sends to it. */
static int await_request(int listener, const char *text) {
    char in[4096] = "";
    int fd = accept(listener, nullptr, nullptr);
    assert_true(recv(fd, in, sizeof in - 1, 0) > 0);
    assert_non_null(strstr(in, text));
    return fd;
}

static void say(int fd, const char *text) {
    assert_int_equal(send(fd, text, strlen(text), MSG_NOSIGNAL), strlen(text));
}

/* Makes the target call its first operation, and starts to answer its request. */
static int begin_stream(struct fixture *f, int listener, uint64_t token, const char *chunks) {
    struct third_party_call c = {.f = "read", .key = "k", .timeout_ns = PATIENCE_NS};
    third_party_submit(f->pool, 0, token, &c);
    int fd = await_request(listener, "POST /watch ");
    say(fd, "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n");
    say(fd, chunks);
    return fd;
}

static void a_stream_is_received_line_by_line(void **state) {
    uint16_t port;
    int listener = deaf_port(&port);
    assert_int_equal(listen(listener, 8), 0);
    struct fixture f =
        target_start_open(HTTP_OPEN,
                          "read = function(c) local status = c:stream('/watch', '{}')\n"
                          "  return ok(status .. c:receive()) end,\n"
                          "write = function(c) return ok(c:receive() .. c:receive() .. c:receive()) end,\n"
                          "add = function(c) return ok(c:receive()) end",
                          port);
    int fd = begin_stream(&f, listener, 1, "6\r\none\ntw\r\n");
    assert_string_equal(pool_await(f.pool).text, "200one");
    struct third_party_call c = {.f = "write", .key = "k", .timeout_ns = PATIENCE_NS};
    third_party_submit(f.pool, 0, 2, &c);
    say(fd, "9\r\no\r\n3\nend!\r\n0\r\n\r\n");
    assert_string_equal(pool_await(f.pool).text, "two3end!");
    assert_int_equal(pool_call(f.pool, "add", nothing, PATIENCE_NS).kind, THIRD_PARTY_NIL);
    target_end(f);
    close(fd);
    close(listener);
}

static void a_stream_ends_with_its_time_and_its_connection(void **state) {
    uint16_t port;
    int listener = deaf_port(&port);
    assert_int_equal(listen(listener, 8), 0);
    struct fixture f = target_start("read = function(port)\n"
                                    "  local c <close> = " HTTP_OPEN "\n"
                                    "  local status = c:stream('/watch', '{}', { timeout = 1 })\n"
                                    "  local line, word, sent = c:receive()\n"
                                    "  return ok(tostring(status) .. tostring(line) .. word .. tostring(sent)) end",
                                    port);
    int fd = begin_stream(&f, listener, 1, "3\r\nhal\r\n");
    assert_string_equal(pool_await(f.pool).text, "200niltimeouttrue");
    char in[8];
    assert_int_equal(recv(fd, in, sizeof in, 0), 0);
    close(fd);
    close(begin_stream(&f, listener, 2, "3\r\nhal\r\n"));
    assert_string_equal(pool_await(f.pool).text, "200nillosttrue");
    target_end(f);
    close(listener);
}

int main(void) {
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(http_reports_whether_the_request_was_sent),
        cmocka_unit_test(http_never_sends_twice),
        cmocka_unit_test(redis_and_tcp_speak),
        cmocka_unit_test(redis_reports_that_an_unanswered_command_was_sent),
        cmocka_unit_test(a_process_is_run_and_ended),
        cmocka_unit_test(head_does_not_wait_for_a_body),
        cmocka_unit_test(headers_are_sent_as_given),
        cmocka_unit_test(a_failed_handshake_has_a_reason),
        cmocka_unit_test(misspelt_calls_are_errors_with_their_line),
        cmocka_unit_test(a_connection_is_not_used_again_after_a_timeout),
        cmocka_unit_test(a_closed_connection_is_opened_anew),
        cmocka_unit_test(http_opens_a_closed_connection_by_itself),
        cmocka_unit_test(tcp_receives_until_the_other_side_closes),
        cmocka_unit_test(tcp_receives_whatever_has_arrived),
        cmocka_unit_test(a_failed_call_is_not_the_value_nil),
        cmocka_unit_test(an_error_within_a_redis_reply_is_no_value),
        cmocka_unit_test(a_stream_is_received_line_by_line),
        cmocka_unit_test(a_stream_ends_with_its_time_and_its_connection),
        cmocka_unit_test(a_temporary_error_is_retried),
        cmocka_unit_test(a_keepalive_without_a_leader_has_an_unknown_outcome),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
