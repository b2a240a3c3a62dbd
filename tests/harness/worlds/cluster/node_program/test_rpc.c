/* Operations become Maelstrom's requests, and its replies become outcomes. JSON is written with ' in place of ". */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "harness/worlds/cluster/node_program/internal.h"

struct exchange {
    const char *f, *key, *argument;
    const char *request; /* NULL: not checked */
    const char *reply;   /* NULL: the operation is refused */
    const char *outcome; /* its beginning */
    enum read_kind reads;
};

static char *with_quotes(const char *text) {
    char *copy = xstrdup(text);
    for (char *c = copy; *c; c++) *c = *c == '\'' ? '"' : *c;
    return copy;
}

static void assert_json(const json_t *json, const char *expected) {
    char *text = json_dumps(json, JSON_COMPACT), *quoted = with_quotes(expected);
    assert_string_equal(text, quoted);
    free(text);
    free(quoted);
}

static void check_outcome(struct rpc_outcome o, const char *expected) {
    char *result = o.result ? json_dumps(o.result, JSON_COMPACT | JSON_ENCODE_ANY) : xstrdup(o.reason.text);
    char *text = xformat("%s%s %s", o.malformed ? "malformed " : "", history_status_names[o.status], result);
    char *quoted = with_quotes(expected);
    if (strncmp(text, quoted, strlen(quoted)) != 0) fail_msg("%s\nis not\n%s", text, quoted);
    assert_int_equal(o.kind == ERROR_MISMATCH, strcmp(result, "mismatch") == 0);
    assert_int_equal(o.kind == ERROR_WRONG_STEP, strstr(result, "wrong step") != nullptr);
    json_decref(o.result);
    free(result);
    free(text);
    free(quoted);
}

static void check(struct exchange x) {
    struct history *h = history_new();
    struct world_op op = {.f = history_function(h, x.f), .key = x.key ? history_intern(h, x.key) : NO_STRING};
    char *argument = with_quotes(x.argument), *reply_text = with_quotes(x.reply ? x.reply : "{}");
    json_t *reply = json_loads(reply_text, 0, nullptr);
    assert_non_null(reply);
    assert_int_equal(history_value_parse(h, bytes_str(argument), &op.argument, nullptr), 0);
    struct rpc_call call;
    struct rpc_outcome refusal;
    assert_int_equal(rpc_call_make(&call, h, &op, x.reads, &refusal), x.reply ? 0 : -1);
    if (x.request) assert_json(call.body, x.request);
    check_outcome(x.reply ? rpc_call_outcome(&call, reply) : refusal, x.outcome);
    rpc_call_free(&call);
    json_decref(reply);
    free(reply_text);
    free(argument);
    history_free(h);
}

#define CHECK(...) check((struct exchange){__VA_ARGS__})

static void echo_and_ids(void **state) {
    CHECK("echo", nullptr, "'hi'", "{'type':'echo','echo':'hi'}", "{'type':'echo_ok','echo':'ho'}", "ok 'ho'");
    CHECK("generate", nullptr, "null", "{'type':'generate'}", "{'type':'generate_ok','id':1}", "ok 1");
    CHECK("generate", nullptr, "null", nullptr, "{'type':'generate_ok','id':'1'}", "ok '\\'1\\''");
    CHECK("generate", nullptr, "null", nullptr, "{'type':'generate_ok','id':'n1-7'}", "ok 'n1-7'");
    CHECK("generate", nullptr, "null", nullptr, "{'type':'generate_ok','id':'true'}", "ok '\\'true\\''");
    CHECK("generate", nullptr, "null", nullptr, "{'type':'generate_ok','id':{'b':1,'a':2}}",
          "ok '{\\'a\\':2,\\'b\\':1}'");
}

static void sets_and_counters(void **state) {
    CHECK("set-add", "", "5", "{'type':'broadcast','message':5}", "{'type':'broadcast_ok'}", "ok", READ_BROADCASTS);
    CHECK("read", "", "null", "{'type':'read'}", "{'type':'read_ok','messages':[5]}", "ok [5]", READ_BROADCASTS);
    CHECK("read", "", "null", nullptr, "{'type':'read_ok','messages':null}", "ok []", READ_BROADCASTS);
    CHECK("set-add", nullptr, "5", "{'type':'add','element':5}", "{'type':'add_ok'}", "ok", READ_SET);
    CHECK("read", nullptr, "null", nullptr, "{'type':'read_ok','value':[5]}", "ok [5]", READ_SET);
    CHECK("add", nullptr, "-2", "{'type':'add','delta':-2}", "{'type':'add_ok'}", "ok", READ_NUMBER);
    CHECK("read", nullptr, "null", nullptr, "{'type':'read_ok','value':-2}", "ok -2", READ_NUMBER);
}

static void registers(void **state) {
    CHECK("write", "k7", "1", "{'type':'write','key':7,'value':1}", "{'type':'write_ok'}", "ok");
    CHECK("read", "0", "null", "{'type':'read','key':0}", "{'type':'read_ok','value':1}", "ok 1");
    CHECK("read", "k07", "null", "{'type':'read','key':'k07'}", "{'type':'error','code':20}", "ok");
    CHECK("read", nullptr, "null", nullptr, "{'type':'error','code':20}", "fail error 20");
    CHECK("cas", "k", "[1,2]", "{'type':'cas','key':'k','from':1,'to':2}", "{'type':'cas_ok'}", "ok");
    CHECK("cas", "k", "[1,2]", nullptr, "{'type':'error','code':22}", "fail mismatch");
    CHECK("cas", "k", "[1,2]", nullptr, "{'type':'error','code':20}", "fail mismatch");
    CHECK("cas", "k", "[null,2]", nullptr, nullptr, "fail not sent");
    CHECK("delete", "k", "null", nullptr, nullptr, "fail not sent");
}

static void transactions(void **state) {
    CHECK("txn", nullptr, "[['read','k1'],['append','k1',3],['write',2,4]]",
          "{'type':'txn','txn':[['r',1,null],['append',1,3],['w',2,4]]}",
          "{'type':'txn_ok','txn':[['r',1,[8]],['append',1,3],['w',2,4]]}",
          "ok [['read','k1',[8]],['append','k1',3],['write',2,4]]");
    CHECK("txn", nullptr, "[['r',1],['range','a']]", nullptr, nullptr, "fail wrong step 2");
    const char *const changed[] = {"[['r',1,5]]",
                                   "[['r',1,5],['w',2,9]]",
                                   "[['r','1',5],['w',2,4]]",
                                   "[['w',2,4],['r',1,5]]",
                                   "[['r',1],['w',2,4]]",
                                   "[['r',1,5],['w',2,4],['r',1,5]]",
                                   "null",
                                   "[1,2]"};
    for (size_t i = 0; i < sizeof changed / sizeof *changed; i++) {
        char *reply = xformat("{'type':'txn_ok','txn':%s}", changed[i]);
        CHECK("txn", nullptr, "[['r',1,null],['w',2,4]]", nullptr, reply, "malformed info txn_ok needs 'txn'");
        free(reply);
    }
}

static void kafka(void **state) {
    CHECK("send", "7", "9", "{'type':'send','key':'7','msg':9}", "{'type':'send_ok','offset':2}", "ok 2");
    CHECK("txn", nullptr, "[['poll','',[['a',2]]]]", "{'type':'poll','offsets':{'a':2}}",
          "{'type':'poll_ok','msgs':{'a':[[2,9]],'b':null}}", "ok [['poll','',[['a',[[2,9]]],['b',[]]]]]");
    CHECK("txn", nullptr, "[['commit_offsets','',[['a',2]]]]", "{'type':'commit_offsets','offsets':{'a':2}}",
          "{'type':'commit_offsets_ok'}", "ok [['commit_offsets','',null]]");
    CHECK("list_committed_offsets", nullptr, "['a']", "{'type':'list_committed_offsets','keys':['a']}",
          "{'type':'list_committed_offsets_ok','offsets':{'a':2}}", "ok [['a',2]]");
    CHECK("poll", nullptr, "[2]", nullptr, nullptr, "fail wrong step");
    CHECK("poll", nullptr, "[]", nullptr, "{'type':'poll_ok','msgs':{'a':[9]}}", "malformed info poll_ok needs 'msgs'");
    CHECK("poll", nullptr, "[]", nullptr, "{'type':'poll_ok','msgs':[]}", "malformed info poll_ok needs 'msgs'");
}

static void only_the_listed_errors_are_definite(void **state) {
    for (int code = -1; code <= 1001; code++) {
        bool definite =
            code == 1 || (code >= 10 && code <= 14 && code != 13) || (code >= 20 && code <= 22) || code == 30;
        char *reply = xformat("{'type':'error','code':%d}", code);
        CHECK("write", "k", "1", nullptr, reply, definite ? "fail error" : "info error");
        free(reply);
    }
    CHECK("write", "k", "1", nullptr, "{'type':'error','code':13,'text':'a\\nb'}", "info error 13 (crash): a?b");
}

static void wrong_replies_are_named(void **state) {
    CHECK("write", "k", "1", nullptr, "{'type':'read_ok'}", "malformed info the 'type' of a reply to write");
    CHECK("write", "k", "1", nullptr, "{'type':'write'}", "malformed info the 'type'");
    CHECK("write", "k", "1", nullptr, "{}", "malformed info the 'type'");
    CHECK("write", "k", "1", nullptr, "{'type':'error','code':'11'}", "malformed info an error needs an integer");
    CHECK("read", "k", "null", nullptr, "{'type':'read_ok'}", "malformed info read_ok needs 'value'");
    CHECK("read", "", "null", nullptr, "{'type':'read_ok','value':[]}", "malformed info read_ok needs 'messages'",
          READ_BROADCASTS);
    CHECK("read", "", "null", nullptr, "{'type':'read_ok','value':'3'}", "malformed", READ_NUMBER);
    CHECK("read", "", "null", nullptr, "{'type':'read_ok','value':{}}", "malformed", READ_SET);
    CHECK("generate", nullptr, "null", nullptr, "{'type':'generate_ok'}", "malformed info generate_ok needs 'id'");
}

static void check_topology(enum topology topology, uint32_t nodes, const char *expected) {
    json_t *neighbors = topology_neighbors(topology, nodes, 1);
    assert_json(neighbors, expected);
    json_decref(neighbors);
}

static void topologies(void **state) {
    check_topology(TOPOLOGY_GRID, 5,
                   "{'n1':['n2','n4'],'n2':['n1','n3','n5'],'n3':['n2'],'n4':['n1','n5'],'n5':['n2','n4']}");
    check_topology(TOPOLOGY_GRID, 4, "{'n1':['n2','n3'],'n2':['n1','n4'],'n3':['n1','n4'],'n4':['n2','n3']}");
    check_topology(TOPOLOGY_LINE, 3, "{'n1':['n2'],'n2':['n1','n3'],'n3':['n2']}");
    check_topology(TOPOLOGY_TOTAL, 3, "{'n1':['n2','n3'],'n2':['n1','n3'],'n3':['n1','n2']}");
    check_topology(TOPOLOGY_TREE, 4, "{'n1':['n2','n3'],'n2':['n1','n4'],'n3':['n1'],'n4':['n2']}");
    check_topology(TOPOLOGY_TREE2, 4, "{'n1':['n2','n3'],'n2':['n1','n4'],'n3':['n1'],'n4':['n2']}");
    check_topology(TOPOLOGY_TREE3, 5, "{'n1':['n2','n3','n4'],'n2':['n1','n5'],'n3':['n1'],'n4':['n1'],'n5':['n2']}");
    check_topology(TOPOLOGY_TREE4, 6,
                   "{'n1':['n2','n3','n4','n5'],'n2':['n1','n6'],'n3':['n1'],'n4':['n1'],'n5':['n1'],'n6':['n2']}");
    check_topology(TOPOLOGY_LINE, 1, "{'n1':[]}");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(echo_and_ids),
        cmocka_unit_test(sets_and_counters),
        cmocka_unit_test(registers),
        cmocka_unit_test(transactions),
        cmocka_unit_test(kafka),
        cmocka_unit_test(only_the_listed_errors_are_definite),
        cmocka_unit_test(wrong_replies_are_named),
        cmocka_unit_test(topologies),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
