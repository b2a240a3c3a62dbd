/* Tests of third-party targets: errors in a file name their line; outcomes and values; calls end on time, even if they
 * are abandoned or loop forever; polling; and a real etcd if one is installed. */
/* Tier: check real-time */
#include "history/history.h"
#include "tests/targets/runtime/target_file.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/clock.h"
#include "base/embedded.h"
#include "targets/runtime/schema/install.h"
#include "targets/target.h"
#include "tests/support.h"

#define REST "node = print, ready = print, open = print, operations = { read = print }"

static void mistakes_in_a_file_name_the_line(void **state) {
    static const struct {
        const char *text, *error;
    } cases[] = {
        {"return {\n  doc = 'd',\n  node = 5,\n}", "x/t.lua:3: node must be a function, not 5"},
        {"return {\n  doc = 'd',\n  nodes = print,\n}", "x/t.lua:3: unknown field 'nodes'; did you mean 'node'?"},
        {"return 5", "x/t.lua: the file must return a table, not a number"},
        {"return {", "x/t.lua:1: unexpected symbol near <eof>"},
        {"return { doc = 'd' }", "x/t.lua: node is missing; it must be a function"},
        {"local port = 1 -- port = 2\nreturn { install = { port = 3 },\nport = port }",
         "x/t.lua:3: unknown field 'port'"},
        {"local t = { doc = 'd', " REST "}\nt.kinds = { { node = 1 } }\nreturn t",
         "x/t.lua:2: kinds[1]: unknown field"},
        {"local t = {\ndoc = 5 }\nlocal other = { doc = 1 }\nreturn t", "x/t.lua:2: doc must be a string"},
        {"return { doc = 'd', node = print, ready = print, open = print,\noperations = {\nread = 1 } }",
         "x/t.lua:3: operations.read must be a function, not 1"},
        {"\nos.execute('true')\nreturn { doc = 'd', " REST "}", "x/t.lua:2: attempt to call a nil value"},
        {"local x = io\nreturn { doc = 'd', " REST "}", "x/t.lua:1: undeclared global 'io': a target cannot use it"},
        {"http.connect('http://127.0.0.1:1')\nreturn { doc = 'd', " REST "}",
         "x/t.lua:1: network calls and commands can only be used"},
        {"\nwhile true do end", "x/t.lua:2: the time limit was exceeded; is this an endless loop?"},
        {"return { doc = 'd', settings = { a = {} }, " REST "}", "x/t.lua:1: settings.a must not be empty"},
        {"return { doc = 'd', settings = { a = print }, " REST "}",
         "x/t.lua:1: setting 'a' must be its default, or a list"},
        {"return { doc = 'd', settings = { ['a:b'] = 1 }, " REST "}",
         "x/t.lua:1: the name of a setting can only contain letters"},
        {"return { doc = string.rep('x', 1 << 30), " REST "}",
         "x/t.lua: the target uses more than 67108864 bytes of memory"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct error e = {""};
        assert_null(third_party_load("x/t.lua", bytes_str(cases[i].text), &e));
        if (strncmp(e.text, cases[i].error, strlen(cases[i].error)) != 0) fail_msg("%s", e.text);
    }
}

static void what_editors_and_shells_add_is_skipped(void **state) {
    struct error e = {""};
    static const char text[] = "\xEF\xBB\xBF#!/usr/bin/env lua\nreturn { doc = 'd', " REST "}",
                      wide[] = "\xFF\xFEr\0e\0";
    struct third_party_target *t = third_party_load("t.lua", bytes_str(text), &e);
    if (!t) fail_msg("%s", e.text);
    third_party_free(t);
    assert_null(third_party_load("t.lua", bytes_str("#!/usr/bin/lua\nretrun {}"), &e));
    assert_memory_equal(e.text, "t.lua:2:", 8);
    assert_null(third_party_load("t.lua", bytes_of(wide, sizeof wide), &e));
    assert_string_equal(e.text, "t.lua is in UTF-16; save it as UTF-8");
}

static void shipped_targets_load(void **state) {
    static const char *const operations[] = {"read", "write", "delete", "cas", "append", "add"};
    size_t count = 0;
    for (size_t i = 0; i < embedded_files_count; i++) {
        const struct embedded_file *f = &embedded_files[i];
        if (!embedded_is_in(f, "targets")) continue;
        struct error e = {""};
        struct third_party_target *t = third_party_load(f->name, bytes_of(f->text, f->size), &e);
        if (!t) fail_msg("%s", e.text);
        bool stores_keys = !third_party_has_operation(t, "members");
        for (size_t n = 0; n < 6 && stores_keys; n++) assert_true(third_party_has_operation(t, operations[n]));
        assert_true(*third_party_doc(t));
        assert_null(third_party_warning(t, 0));
        third_party_free(t);
        count++;
    }
    assert_true(count >= 7);
}

static void a_missing_program_is_named(void **state) {
    struct error e;
    static const char text[] =
        "return { doc = 'd', install = { package = 'p', command = 'no-such-command' }, " REST "}";
    struct third_party_target *t = third_party_load("a/mine.lua", bytes_str(text), &e);
    assert_non_null(t);
    assert_string_equal(third_party_name(t), "mine");
    struct install *in = install_read(t, "", &e);
    assert_string_equal(install_missing(in), "needs the command no-such-command: apt-get install p");
    install_free(in);
    third_party_free(t);
}

static void expect_setting(const struct third_party_target *t, const char *spec, const char *flush, const char *port) {
    struct error e = {""};
    char **settings = third_party_settings(t, spec, &e);
    if (!settings) fail_msg("%s: %s", spec, e.text);
    assert_string_equal(settings[0], "flush");
    assert_string_equal(settings[1], flush);
    assert_string_equal(settings[2], "port");
    assert_string_equal(settings[3], port);
    assert_null(settings[4]);
    third_party_settings_free(settings);
}

static void settings_follow_the_name(void **state) {
    static const char text[] = "return { doc = 'd', settings = { port = 80, flush = { 'always', 'never' } }, " REST "}";
    static const char *const refused[][2] = {
        {"t:flush=now", "flush of t cannot be \"now\"; it is one of always, never"},
        {"t:flush=never:fluss=never", "t has no setting fluss; its settings are flush, port"},
        {"t:port=81:always", "\"always\" is not a setting; write NAME=VALUE"},
    };
    struct error e = {""};
    struct third_party_target *t = third_party_load("t.lua", bytes_str(text), &e);
    if (!t) fail_msg("%s", e.text);
    expect_setting(t, "t", "always", "80");
    expect_setting(t, "t:flush=never", "never", "80");
    expect_setting(t, "./a:b/t.lua:port=81:flush=never:port=82", "never", "82");
    expect_setting(t, "t:port=", "always", "");
    assert_int_equal(third_party_name_size("./a:b/t.lua:port=81"), strlen("./a:b/t.lua"));
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++) {
        assert_null(third_party_settings(t, refused[i][0], &e));
        assert_string_equal(e.text, refused[i][1]);
    }
    third_party_free(t);
}

static void a_node_has_a_command_and_files(void **state) {
    static const char text[] =
        "return { doc = 'd', ready = print, open = print, operations = { read = print },\n"
        "node = function(cluster, node) return { argv = { 'serve', node.address, 8080 + node.id },\n"
        "  env = { HOME = node.folder }, files = { ['conf/a.txt'] = 'x=' .. cluster.settings.x } } end }";
    char folder[] = "/tmp/harrow-third-party-XXXXXX";
    assert_non_null(mkdtemp(folder));
    const char *settings[] = {"x", "5", nullptr};
    struct third_party_cluster c = {.size = 2, .settings = settings};
    for (int i = 0; i < 2; i++) {
        snprintf(c.nodes[i].address, sizeof c.nodes[i].address, "10.77.0.%d", i + 1);
        snprintf(c.nodes[i].folder, sizeof c.nodes[i].folder, "%s/n%d", folder, i + 1);
    }
    struct error e = {""};
    struct third_party_target *t = third_party_load("t.lua", bytes_str(text), &e);
    struct third_party_command command;
    assert_non_null(t);
    if (third_party_command(t, &c, 1, &command, &e)) fail_msg("%s", e.text);
    assert_string_equal(command.argv[0], "serve");
    assert_string_equal(command.argv[1], "10.77.0.2");
    assert_string_equal(command.argv[2], "8082");
    assert_null(command.argv[3]);
    third_party_command_free(&command);
    /* At the next start, what the node has written into its configuration is still there. */
    char *check = xformat("test \"$(cat %s/n2/conf/a.txt)\" = x=5 && echo vote >%s/n2/conf/a.txt", folder, folder);
    assert_int_equal(system(check), 0);
    free(check);
    if (third_party_command(t, &c, 1, &command, &e)) fail_msg("%s", e.text);
    check = xformat("test \"$(cat %s/n2/conf/a.txt)\" = vote && rm -r %s", folder, folder);
    assert_int_equal(system(check), 0);
    free(check);
    third_party_command_free(&command);
    third_party_free(t);
    t = third_party_load("t.lua",
                         bytes_str("return { doc = 'd', ready = print, open = print, operations = { read = print },\n"
                                   "node = function() return { args = { 'serve' } } end }"),
                         &e);
    assert_int_equal(third_party_command(t, &c, 1, &command, &e), -1);
    assert_string_equal(e.text, "t.lua:2: node: argv must be a list of the program and its arguments");
    third_party_free(t);
}

static void values_make_the_round_trip(void **state) {
    struct fixture f =
        target_start("read = function(_, _, v) return ok(v) end,\n"
                     "cas = function(_, k, old, new) return ok({ old or -1, new, #k }) end,\n"
                     "write = function(_, _, v) local t = json.decode(json.encode({ v, json.null, 'x' }))\n"
                     "  assert(t[2] == json.null and base64.decode(base64.encode('a\\0b')) == 'a\\0b')\n"
                     "  assert(json.encode(json.array()) == '[]' and json.encode({}) == '{}')\n"
                     "  return ok(t[1]) end,\n"
                     "add = function(_, _, v) return ok({ n = v, 5 }) end,\n"
                     "append = function(_, _, v) local t = {} t[2] = v return ok(t) end",
                     1);
    assert_int_equal(pool_call(f.pool, "read", nothing, PATIENCE_NS).kind, THIRD_PARTY_NIL);
    assert_true(pool_call(f.pool, "read", integer(INT64_MIN), PATIENCE_NS).integer == INT64_MIN);
    assert_true(pool_call(f.pool, "write", integer(INT64_MAX), PATIENCE_NS).integer == INT64_MAX);
    struct third_party_value text = {.kind = THIRD_PARTY_STRING, .string = bytes_str("hello")};
    assert_string_equal(pool_call(f.pool, "read", text, PATIENCE_NS).text, "hello");
    struct third_party_value pair[] = {nothing, integer(9)};
    struct third_party_value list = {.kind = THIRD_PARTY_LIST, .list = pair, .list_size = 2};
    struct answer a = pool_call(f.pool, "cas", list, PATIENCE_NS);
    assert_int_equal(a.list_size, 3);
    assert_int_equal(a.last, 1);
    assert_int_equal(pool_call(f.pool, "add", integer(3), PATIENCE_NS).list_size, 3);    /* 5, nil, nil */
    assert_int_equal(pool_call(f.pool, "append", integer(3), PATIENCE_NS).list_size, 2); /* nil, 3 */
    target_end(f);
}

static void json_keeps_numbers_and_refuses_what_is_malformed(void **state) {
    static const char *const claims[] = {
        "json.decode('{\"id\": 15566130300343188089}').id == json.number '15566130300343188089'",
        "json.decode('-9223372036854775808') == math.mininteger and math.type(json.decode('2.0')) == 'float'",
        "json.encode { 2.0, 0.3 } == '[2.0,0.3]' and json.encode { 2.0, json.number '1.50' } == '[2.0,1.50]'",
        "json.decode('0.10') == 0.1 and tostring(json.decode('0.10', 'exact')) == '0.10'",
        "not pcall(json.decode, '0.1', 'Exact') and not pcall(json.encode, '\\xff') and not pcall(json.encode, { [0] = "
        "1 })",
        "json.encode(json.decode '[{},[],{\"n\":1},null,\"\\\\u0000\"]') == '[{},[],{\"n\":1},null,\"\\\\u0000\"]'",
        "json.encode(json.array { 1, n = 2 }) == '[1,null]'",
        "not (json.decode '[1,]' or json.decode '{\"a\":1,}' or json.decode '01' or json.decode '1 2' or json.decode "
        "'')",
        "not (json.decode '\"a' or json.decode '\"a\\\\' or json.decode '\"\\xff\"' or json.decode(('['):rep(1000)))",
    };
    for (size_t i = 0; i < sizeof claims / sizeof *claims; i++) {
        char *read = xformat("read = function() assert(%s) return ok() end", claims[i]);
        struct fixture f = target_start(read, 1);
        struct answer a = pool_call(f.pool, "read", nothing, PATIENCE_NS);
        if (a.status != THIRD_PARTY_OK) fail_msg("%s: %s", claims[i], a.text);
        target_end(f);
        free(read);
    }
}

static void changes_are_built_on_conditional_writes(void **state) {
    struct fixture f = target_start("read = function()\n"
                                    "  local held\n"
                                    "  local o = with_update(function(_, _, change)\n"
                                    "    local new, outcome = change(held)\n"
                                    "    if not outcome then held = new end\n"
                                    "    return outcome or ok(nil)\n"
                                    "  end, {})\n"
                                    "  o.append(nil, 'k', 5) o['set-add'](nil, 'k', 5) o['set-add'](nil, 'k', 6)\n"
                                    "  assert(json.encode(held) == '[5,6]')\n"
                                    "  assert(with_update(print, { cas = ok }).cas == ok)\n"
                                    "  held = nil o.add(nil, 'k', 3) o.add(nil, 'k', 4)\n"
                                    "  o.cas(nil, 'k', 7, 8) o.cas(nil, 'k', 7, 9)\n"
                                    "  return ok(held) end",
                                    1);
    struct answer a = pool_call(f.pool, "read", nothing, PATIENCE_NS);
    assert_string_equal(a.text, "");
    assert_int_equal(a.integer, 8);
    target_end(f);
}

/* The pool leaves a reason of the target file to history_error_kind, which knows the operation. */
static enum error_kind kind_of_failed_cas(enum error_kind of_pool, const char *reason) {
    assert_int_equal(of_pool, ERROR_OTHER);
    return history_error_kind(nullptr, OP_CAS, VALUE_OF_NIL, OP_FAIL, reason);
}

static void an_error_is_info_for_writes_and_fail_for_reads(void **state) {
    struct fixture f = target_start("read = function() error('broken') end, write = function() error('broken') end,\n"
                                    "add = function() return 5 end, cas = function() return fail('mismatch') end",
                                    1);
    assert_int_equal(pool_call(f.pool, "read", nothing, PATIENCE_NS).status, THIRD_PARTY_FAIL);
    struct answer a = pool_call(f.pool, "write", nothing, PATIENCE_NS);
    assert_int_equal(a.status, THIRD_PARTY_INFO);
    assert_string_equal(a.text, "t.lua:4: broken");
    a = pool_call(f.pool, "add", nothing, PATIENCE_NS);
    assert_int_equal(a.status, THIRD_PARTY_INFO);
    assert_non_null(strstr(a.text, "must return ok(value)"));
    a = pool_call(f.pool, "cas", nothing, PATIENCE_NS);
    assert_int_equal(a.status, THIRD_PARTY_FAIL);
    assert_string_equal(a.text, "mismatch");
    assert_int_equal(kind_of_failed_cas(a.error_kind, a.text), ERROR_MISMATCH);
    assert_int_equal(pool_call(f.pool, "delete", nothing, PATIENCE_NS).status, THIRD_PARTY_FAIL);
    target_end(f);
}

/* Redis and many others have texts only: what was written as 5 comes back as "5". */
static void a_text_is_a_number_where_only_numbers_are_written(void **state) {
    static const struct third_party_value text = {.kind = THIRD_PARTY_STRING, .string = {(const uint8_t *)"a", 1}};
    struct fixture f = target_start("read = function() return ok('-5') end, write = function() return ok() end,\n"
                                    "add = function() return ok('05') end",
                                    1);
    assert_int_equal(pool_call(f.pool, "read", nothing, PATIENCE_NS).integer, -5);
    assert_int_equal(pool_call(f.pool, "add", nothing, PATIENCE_NS).kind, THIRD_PARTY_STRING);
    pool_call(f.pool, "write", text, PATIENCE_NS);
    assert_int_equal(pool_call(f.pool, "read", nothing, PATIENCE_NS).kind, THIRD_PARTY_STRING);
    target_end(f);
}

static void an_outcome_has_a_reason(void **state) {
    struct fixture f =
        target_start("delete = function() return retry('no leader') end, read = function() return info('lost') end,\n"
                     "write = function() return fail() end,\n"
                     "add = function() return info({ code = 5 }) end,\n"
                     "append = function() return 5 end,\n"
                     "cas = function()\n  return ok(json.decode('{\"a\":1}')) end",
                     1);
    struct answer a = pool_call(f.pool, "delete", nothing, PATIENCE_NS);
    assert_int_equal(a.status, THIRD_PARTY_REFUSED);
    assert_string_equal(a.text, "no leader");
    assert_int_equal(pool_call(f.pool, "read", nothing, PATIENCE_NS).status, THIRD_PARTY_FAIL); /* it changed nothing */
    assert_string_equal(pool_call(f.pool, "write", nothing, PATIENCE_NS).text, "no reason given");
    assert_string_equal(pool_call(f.pool, "add", nothing, PATIENCE_NS).text, "{\"code\":5}");
    a = pool_call(f.pool, "append", nothing, PATIENCE_NS);
    assert_non_null(
        strstr(a.text, "mistake in t.lua:7: operation 'append' returned a number; it must return ok(value)"));
    assert_int_equal(a.error_kind, ERROR_TARGET_FILE);
    a = pool_call(f.pool, "cas", nothing, PATIENCE_NS);
    assert_string_equal(a.text,
                        "mistake in t.lua:8: a table with the field 'a' cannot be a value; the table must be a list");
    target_end(f);
}

/* ZooKeeper without a leader accepts connections and closes them. An operation that could not begin is tried again. */
static void a_call_that_cannot_connect_is_refused(void **state) {
    static const struct {
        const char *open, *reason;
        enum third_party_status status;
    } cases[] = {
        {"nil, 'no session'", "open: no session", THIRD_PARTY_REFUSED},
        {"assert(nil, 'no session')", "t.lua:3: no session", THIRD_PARTY_REFUSED},
        {"port.x.y", "mistake in t.lua:3: attempt to index", THIRD_PARTY_FAIL},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct fixture f = target_start_open(cases[i].open, "write = function() return ok() end", 1);
        struct answer a = pool_call(f.pool, "write", nothing, PATIENCE_NS);
        assert_int_equal(a.status, cases[i].status);
        if (strncmp(a.text, cases[i].reason, strlen(cases[i].reason)) != 0) fail_msg("%s", a.text);
        target_end(f);
    }
}

static void a_runaway_call_ends(void **state) {
    struct fixture f =
        target_start("write = function() while true do pcall(function() while true do end end) end end,\n"
                     "add = function() local s = 'x' while true do s = s .. s end end,\n"
                     "read = function() return ok(1) end",
                     1);
    struct answer a = pool_call(f.pool, "write", nothing, 50 * NS_PER_MS);
    assert_int_equal(a.status, THIRD_PARTY_INFO);
    assert_non_null(strstr(a.text, "time limit was exceeded"));
    a = pool_call(f.pool, "add", nothing, PATIENCE_NS);
    assert_int_equal(a.status, THIRD_PARTY_INFO);
    assert_non_null(strstr(a.text, "bytes of memory"));
    assert_int_equal(pool_call(f.pool, "read", nothing, PATIENCE_NS).status, THIRD_PARTY_OK);
    target_end(f);
}

static void an_abandoned_call_ends_and_frees_its_slot(void **state) {
    struct server s = {.silent = true};
    server_start(&s, "\r\n\r\n", nullptr);
    struct fixture f = target_start("write = function(port) http.connect('http://127.0.0.1:' .. port):get('/') end, "
                                    "read = function() return ok(1) end",
                                    s.port);
    struct third_party_call c = {.f = "write", .key = "k", .timeout_ns = 1000 * NS_PER_S};
    uint64_t began_ns = monotonic_ns();
    third_party_submit(f.pool, 0, 1, &c);
    third_party_submit(f.pool, 1, 2, &c);
    while (s.requests == 0) sched_yield();
    third_party_abandon(f.pool, 0);
    c.f = "read";
    third_party_submit(f.pool, 0, 3, &c);
    struct answer a = pool_await(f.pool);
    assert_int_equal(a.token, 3);
    assert_int_equal(a.status, THIRD_PARTY_OK);
    target_end(f); /* with the other call under way */
    assert_true(monotonic_ns() - began_ns < 100 * NS_PER_S);
    server_end(&s);
}

/* etcd.lua has a function `transfer`, for its leadership, but cannot carry a transfer of money. */
static void operations_are_not_fields(void **state) {
    struct error e = {""};
    static const char text[] = "return { doc = 'd', transfer = print, " REST "}";
    struct third_party_target *t = third_party_load("t.lua", bytes_str(text), &e);
    assert_non_null(t);
    assert_true(third_party_has(t, TARGET_TRANSFER) && !third_party_has_operation(t, "transfer"));
    assert_true(third_party_has_operation(t, "read") && !third_party_has_operation(t, "raed"));
    third_party_free(t);
}

static void polling_finds_nodes_and_the_leader(void **state) {
    static const char text[] =
        "return { doc = 'd', node = print, open = print, operations = { read = print },\n"
        "ready = function(_, node) return node.id == 2 end,\n"
        "status = function(_, node) if node.id == 3 then error('down') end\n"
        "  return { role = 'primary', leader = node.id, term = 5 + node.id, applied = 8, last = 9 } end }";
    struct third_party_cluster c = {.size = 3, .nodes[0].address = "10.77.0.1"};
    struct error e = {""};
    struct third_party_target *t = third_party_load("t.lua", bytes_str(text), &e);
    assert_non_null(t);
    struct third_party_pool *p = third_party_pool_new(t, &c, 1, &e);
    assert_non_null(p);
    assert_int_equal(third_party_leader(p, UINT32_MAX), UINT8_MAX);
    third_party_poll(p, NS_PER_MS);
    while (third_party_leader(p, UINT32_MAX) != 1) sched_yield();
    struct third_party_node_state s;
    third_party_node_state(p, 1, &s);
    assert_true(s.ready && s.known && s.term == 7 && s.applied_index == 8 && s.last_index == 9 && s.leader == 1);
    assert_string_equal(s.error.text, "");
    do {
        third_party_node_state(p, 2, &s);
    } while (!*s.error.text);
    assert_false(s.ready || s.known);
    assert_string_equal(s.error.text, "t.lua:3: down");
    do {
        third_party_node_state(p, 0, &s);
    } while (!*s.error.text);
    assert_string_equal(s.error.text, "ready() does not return true, so check its conditions; status() returns "
                                      "{\"applied\":8,\"last\":9,\"leader\":1,\"role\":\"primary\",\"term\":6}");
    third_party_pool_free(p);
    third_party_free(t);
}

/* Starts a node of a target with these fields, polls it once, and expects this warning. "" stands for none. */
static void expect_warning(const char *fields, const char *warning) {
    char *text =
        xformat("return { doc = 'd', settings = { flush = 'always' }, ready = function() return true end,\n"
                "node = function() return { argv = { 'x' } } end, open = print, operations = { read = print },\n"
                "status = function() return { role = 'leader', term = json.null, leader = false } end,\n%s }",
                fields);
    struct error e = {""};
    struct third_party_cluster c = {.size = 1};
    struct third_party_command command;
    struct third_party_target *t = third_party_load("t.lua", bytes_str(text), &e);
    if (!t || third_party_command(t, &c, 0, &command, &e)) fail_msg("%s", e.text);
    struct third_party_pool *p = third_party_pool_new(t, &c, 1, &e);
    third_party_poll(p, NS_PER_MS);
    while (third_party_leader(p, UINT32_MAX) != 0) poll(nullptr, 0, 1);
    assert_string_equal(third_party_warning(t, 0) ? third_party_warning(t, 0) : "", warning);
    assert_null(third_party_warning(t, 1));
    third_party_pool_free(p);
    third_party_command_free(&command);
    third_party_free(t);
    free(text);
}

static void what_is_ignored_gets_a_warning(void **state) {
    expect_warning("ready = function(c)\nreturn c.settings.flsuh end",
                   "t.lua:5: there is no setting 'flsuh', so it is nil; did you mean 'flush'?");
    expect_warning("ready = function(c) return c.settings.flush or c.settings.reads or c.settings[1] end", "");
    expect_warning("ready = function(c) return c.settings.flash2 or c.settings.plush or c.settings.f end", "");
    expect_warning("node = function() return setmetatable({}, { __index = { argv = table.pack('x') } }) end", "");
}

/* A run stores the source, so it must load without the shipped files, and they must not replace its own. */
static void the_source_holds_the_shipped_files_that_it_requires(void **state) {
    static const char text[] = "return { doc = require('lib.common').url({ address = 'a' }, 1), " REST "}";
    struct error e = {""};
    struct third_party_target *t = third_party_load("elsewhere/t.lua", bytes_str(text), &e);
    if (!t) fail_msg("%s", e.text);
    assert_string_equal(third_party_doc(t), "http://a:1");
    char *copy = xformat("%.*s", (int)third_party_source(t).size, (const char *)third_party_source(t).data);
    char *scheme = strstr(copy, "http://");
    assert_non_null(scheme);
    *scheme = 'H';
    third_party_free(t);
    t = third_party_load("t.lua", bytes_str(copy), &e);
    assert_string_equal(third_party_doc(t), "Http://a:1");
    third_party_free(t);
    free(copy);
}

static pid_t spawn(char *const *argv) {
    pid_t pid = fork();
    if (pid == 0) {
        int null = open("/dev/null", O_RDWR);
        dup2(null, 1);
        dup2(null, 2);
        execvp(argv[0], argv);
        _exit(127);
    }
    return pid;
}

static void etcd_serves_and_a_stopped_one_is_info(void **state) {
    const struct embedded_file *file = embedded_find("targets/etcd.lua");
    struct error e = {""};
    struct third_party_target *t = third_party_load(file->name, bytes_of(file->text, file->size), &e);
    assert_non_null(t);
    if (target_missing(target_of("etcd"))) {
        third_party_free(t);
        skip_because("etcd is not installed");
    }
    char folder[] = "/tmp/harrow-etcd-XXXXXX";
    assert_non_null(mkdtemp(folder));
    char **settings = third_party_settings(t, "etcd", &e);
    assert_non_null(settings);
    struct third_party_cluster c = {.size = 1, .settings = (const char *const *)settings};
    int self = getpid(); /* other tests, or this one in another build, run beside it */
    snprintf(c.nodes[0].address, sizeof c.nodes[0].address, "127.%d.%d.%d", 77 + self / 62500, self / 250 % 250,
             1 + self % 250);
    snprintf(c.nodes[0].folder, sizeof c.nodes[0].folder, "%s", folder);
    struct third_party_command command;
    if (third_party_command(t, &c, 0, &command, &e)) fail_msg("%s", e.text);
    for (char *const *env = command.env; *env; env++) assert_null(strstr(*env, "PRE_VOTE")); /* etcd's own default */
    pid_t pid = spawn(command.argv);
    struct third_party_pool *p = third_party_pool_new(t, &c, 1, &e);
    assert_non_null(p);
    third_party_poll(p, 20 * NS_PER_MS);
    struct third_party_node_state s = {.ready = false};
    uint64_t began_ns = monotonic_ns();
    while (!s.ready || third_party_leader(p, UINT32_MAX) != 0) {
        if (monotonic_ns() - began_ns > 60 * NS_PER_S) fail_msg("etcd did not get ready");
        poll(nullptr, 0, 10);
        third_party_node_state(p, 0, &s);
    }
    assert_int_equal(s.role, 2);
    assert_int_equal(pool_call(p, "read", nothing, PATIENCE_NS).kind, THIRD_PARTY_NIL);
    struct third_party_value pair[] = {nothing, integer(1)};
    struct third_party_value swap = {.kind = THIRD_PARTY_LIST, .list = pair, .list_size = 2};
    struct answer a = pool_call(p, "cas", swap, PATIENCE_NS);
    if (a.status != THIRD_PARTY_OK) fail_msg("%s", a.text);
    a = pool_call(p, "cas", swap, PATIENCE_NS);
    assert_string_equal(a.text, "mismatch");
    assert_int_equal(kind_of_failed_cas(a.error_kind, a.text), ERROR_MISMATCH);
    pair[0] = integer(1);
    pair[1] = integer(INT64_MAX);
    assert_int_equal(pool_call(p, "cas", swap, PATIENCE_NS).status, THIRD_PARTY_OK);
    assert_true(pool_call(p, "read", nothing, PATIENCE_NS).integer == INT64_MAX);
    assert_int_equal(pool_call(p, "write", integer(5), PATIENCE_NS).status, THIRD_PARTY_OK);
    assert_int_equal(pool_call(p, "add", integer(2), PATIENCE_NS).status, THIRD_PARTY_OK);
    assert_int_equal(pool_call(p, "read", nothing, PATIENCE_NS).integer, 7);
    assert_int_equal(pool_call(p, "delete", nothing, PATIENCE_NS).status, THIRD_PARTY_OK);
    assert_int_equal(pool_call(p, "append", integer(3), PATIENCE_NS).status, THIRD_PARTY_OK);
    assert_int_equal(pool_call(p, "append", integer(4), PATIENCE_NS).status, THIRD_PARTY_OK);
    a = pool_call(p, "read", nothing, PATIENCE_NS);
    assert_int_equal(a.list_size, 2);
    assert_int_equal(a.last, 4);
    kill(pid, SIGSTOP);
    assert_int_equal(waitpid(pid, nullptr, WUNTRACED), pid); /* until then some of its threads still run */
    a = pool_call(p, "write", integer(6), SHORT_NS);
    assert_int_equal(a.status, THIRD_PARTY_INFO);
    assert_int_equal(pool_call(p, "read", nothing, 300 * NS_PER_MS).status, THIRD_PARTY_FAIL);
    kill(pid, SIGKILL);
    waitpid(pid, nullptr, 0);
    a = pool_call(p, "write", integer(6), PATIENCE_NS);
    assert_int_equal(a.status, THIRD_PARTY_REFUSED);
    assert_string_equal(a.text, "connect");
    third_party_pool_free(p);
    third_party_command_free(&command);
    third_party_settings_free(settings);
    third_party_free(t);
    char *clean = xformat("rm -rf %s", folder);
    assert_int_equal(system(clean), 0);
    free(clean);
}

int main(void) {
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(mistakes_in_a_file_name_the_line),
        cmocka_unit_test(what_editors_and_shells_add_is_skipped),
        cmocka_unit_test(shipped_targets_load),
        cmocka_unit_test(a_missing_program_is_named),
        cmocka_unit_test(settings_follow_the_name),
        cmocka_unit_test(a_node_has_a_command_and_files),
        cmocka_unit_test(values_make_the_round_trip),
        cmocka_unit_test(json_keeps_numbers_and_refuses_what_is_malformed),
        cmocka_unit_test(changes_are_built_on_conditional_writes),
        cmocka_unit_test(an_error_is_info_for_writes_and_fail_for_reads),
        cmocka_unit_test(a_text_is_a_number_where_only_numbers_are_written),
        cmocka_unit_test(an_outcome_has_a_reason),
        cmocka_unit_test(a_call_that_cannot_connect_is_refused),
        cmocka_unit_test(a_runaway_call_ends),
        cmocka_unit_test(an_abandoned_call_ends_and_frees_its_slot),
        cmocka_unit_test(operations_are_not_fields),
        cmocka_unit_test(polling_finds_nodes_and_the_leader),
        cmocka_unit_test(what_is_ignored_gets_a_warning),
        cmocka_unit_test(the_source_holds_the_shipped_files_that_it_requires),
        cmocka_unit_test(etcd_serves_and_a_stopped_one_is_info),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
