/* Translates operations to the requests of Maelstrom's workloads, and their replies to outcomes. */
#include "harness/worlds/cluster/node_program/internal.h"

#include <stdlib.h>

#include "base/text.h"

/*| @term maelstrom-workloads [targets/node-programs]
 *| How harrow's workloads for [node programs](node-programs.md) differ from Maelstrom's.
 *|
 *| - `echo`: Maelstrom sends `"Please echo N"`, with a random N below 128. In harrow, N counts from 0, so that each
 *|   request differs.
 *| - `broadcast`: Maelstrom lists the neighbors of a grid as below, above, right, left. harrow lists them in
 *|   numerical order.
 *| - `g-counter`: a third of Maelstrom's operations are adds, and half of harrow's.
 *| - `lin-kv`: Maelstrom uses the values 0 to 4, and a new key after about 20 operations. harrow uses 4 keys, writes
 *|   each value once, and ends with final reads.
 *| - `txn-list-append`, `txn-rw-register` and `kafka`: Maelstrom uses 10 keys at a time, each twice as likely as the
 *|   one before. harrow uses 4 keys at a time, which are equally likely.
 *| - `kafka`: Maelstrom has as many sends as polls. One operation in 64 assigns a key, and others assign keys with
 *|   unseen messages. Of 8 operations in harrow, 4 send, 3 poll and 1 assigns some keys.
 *| - `kafka`: Maelstrom asks for the committed offset of a new key, but starts at 0, and it crashes clients. harrow
 *|   starts at the committed offset, and does not crash clients. */

#define CODE_NO_SUCH_KEY 20
#define CODE_PRECONDITION 22

/* A shape is `i` for an integer, `*` for anything, `p` for a pair of an integer and anything, and `[` or `{` before a
 * shape for a list or a map of it. */
static const struct rpc {
    const char *f, *type;
    const char *argument, *result; /* the fields of the request and the reply that hold them, or NULL */
    const char *shape, *expected;  /* of the result; the latter in words */
} rpcs[] = {
    [READ_ANYTHING] = {"read", "read", nullptr, "value", "*", "the value"},
    [READ_NUMBER] = {"read", "read", nullptr, "value", "i", "an integer"},
    [READ_SET] = {"read", "read", nullptr, "value", "[*", "a list"},
    [READ_BROADCASTS] = {"read", "read", nullptr, "messages", "[*", "a list"},
    {"echo", "echo", "echo", "echo", "*", "the value of the request"},
    {"generate", "generate", nullptr, "id", "*", "the new id"},
    {"broadcast", "broadcast", "message"},
    {"set-add", "add", "element"},
    {"add", "add", "delta"},
    {"write", "write", "value"},
    {"cas", "cas"},
    {"txn", "txn", nullptr, "txn", "[[*", "the steps of the request, with the values that were read"},
    /* The calls of kafka come last, since they may also be the only step of a transaction. */
    {"send", "send", "msg", "offset", "i", "an integer"},
    {"poll", "poll", "offsets", "msgs", "{[p", "a map from keys to lists of [offset, message]"},
    {"commit_offsets", "commit_offsets", "offsets"},
    {"list_committed_offsets", "list_committed_offsets", "keys", "offsets", "{i", "a map from keys to integers"},
};

static const char *const definite_errors[] = {
    [1] = "node-not-found", [10] = "not-supported",      [11] = "temporarily-unavailable", [12] = "malformed-request",
    [14] = "abort",         [20] = "key-does-not-exist", [21] = "key-already-exists",      [22] = "precondition-failed",
    [30] = "txn-conflict"};

static const struct rpc *rpc_named(const char *f) {
    for (size_t i = 0; f && i < sizeof rpcs / sizeof *rpcs; i++)
        if (strcmp(rpcs[i].f, f) == 0) return &rpcs[i];
    return nullptr;
}

static bool is_kafka(const struct rpc *rpc) {
    return rpc && rpc >= rpc_named("send");
}

static bool is_named(const struct rpc *rpc, const char *f) {
    return strcmp(rpc->f, f) == 0;
}

/* Returns NULL if the value has a string that is not UTF-8. */
static json_t *value_to_json(const struct history *h, struct value v) {
    if (v.kind == VALUE_NIL) return json_null();
    if (v.kind == VALUE_INT) return json_integer(v.integer);
    if (v.kind == VALUE_STRING) return json_stringn(history_text(h, v.string), history_text_bytes(h, v.string).size);
    json_t *list = json_array();
    for (uint32_t i = 0; i < v.size; i++) {
        if (json_array_append_new(list, value_to_json(h, h->pool[v.first + i])) == 0) continue;
        json_decref(list);
        return nullptr;
    }
    return list;
}

/* Maelstrom's keys are integers, and nodes in typed languages rely on that. So "7" and "k7" become 7. */
static json_t *key_for_node(json_t *key) {
    const char *text = json_is_string(key) ? json_string_value(key) : "", *digits = text + (*text == 'k');
    size_t size = strspn(digits, "0123456789");
    bool is_number =
        size > 0 && size < 10 && digits + size == text + json_string_length(key) && (*digits != '0' || size == 1);
    return is_number ? json_integer(strtol(digits, nullptr, 10)) : json_incref(key);
}

static json_t *element_or_null(const json_t *list, size_t i) {
    return i < json_array_size(list) ? json_array_get(list, i) : json_null();
}

static int add_steps(struct rpc_call *call, struct rpc_outcome *refusal) {
    json_t *txn = json_array(), *step;
    size_t i;
    json_object_set_new(call->body, "txn", txn);
    json_array_foreach(call->steps, i, step) {
        const char *name = json_string_value(json_array_get(step, 0));
        uint16_t f = name ? operation_named(name) : OP_CUSTOM;
        if (f != OP_READ && f != OP_WRITE && f != OP_APPEND) {
            refusal->kind = ERROR_WRONG_STEP;
            return error_set(&refusal->reason, "wrong step %zu: a node program knows only read, write and append",
                             i + 1);
        }
        json_array_append_new(txn, json_pack("[s, o, O]", f == OP_APPEND ? "append" : known_operations[f].alias,
                                             key_for_node(element_or_null(step, 1)), element_or_null(step, 2)));
    }
    return 0;
}

static int add_offsets(json_t *body, const json_t *pairs, struct rpc_outcome *refusal) {
    json_t *offsets = json_object(), *pair;
    size_t i;
    json_object_set_new(body, "offsets", offsets);
    json_array_foreach(pairs, i, pair) {
        if (json_object_set(offsets, json_string_value(json_array_get(pair, 0)), json_array_get(pair, 1)) == 0)
            continue;
        refusal->kind = ERROR_WRONG_STEP;
        return error_set(&refusal->reason, "wrong step 1: offsets are a list of { key, offset }");
    }
    return 0;
}

static int fill_body(struct rpc_call *call, json_t *key, json_t *argument, struct rpc_outcome *refusal) {
    const struct rpc *rpc = call->rpc;
    json_t *body = call->body = json_pack("{s:s}", "type", rpc->type);
    if (is_named(rpc, "txn")) return add_steps(call, refusal);
    if (json_string_length(key) || json_is_integer(key))
        json_object_set_new(body, "key", is_kafka(rpc) ? json_incref(key) : key_for_node(key));
    if (is_named(rpc, "poll") || is_named(rpc, "commit_offsets")) return add_offsets(body, argument, refusal);
    if (rpc->argument) json_object_set(body, rpc->argument, argument);
    if (!is_named(rpc, "cas")) return 0;
    if (json_is_null(element_or_null(argument, 0)))
        return error_set(&refusal->reason, "not sent: the protocol has no cas that expects an absent key");
    json_object_set(body, "from", element_or_null(argument, 0));
    json_object_set(body, "to", element_or_null(argument, 1));
    return 0;
}

int rpc_call_make(struct rpc_call *call, const struct history *h, const struct world_op *op, enum read_kind reads,
                  struct rpc_outcome *refusal) {
    const char *f = op->f == OP_SET_ADD && reads == READ_BROADCASTS ? "broadcast" : history_function_name(h, op->f);
    *call = (struct rpc_call){.rpc = op->f == OP_READ ? &rpcs[reads] : rpc_named(f)};
    *refusal = (struct rpc_outcome){.status = OP_FAIL};
    if (!call->rpc) return error_set(&refusal->reason, "not sent: the protocol has no request for %s", f);
    if (op->argument.kind == VALUE_JSON)
        return error_set(&refusal->reason, "not sent: a node program gets only integers, strings and lists of these");
    json_t *argument = value_to_json(h, op->argument),
           *key = value_to_json(h, (struct value){.kind = VALUE_STRING, .string = op->key});
    const json_t *only = op->f == OP_TXN && json_array_size(argument) == 1 ? json_array_get(argument, 0) : nullptr;
    const struct rpc *of_step = rpc_named(json_string_value(json_array_get(only, 0)));
    if (op->f == OP_TXN) call->steps = json_incref(argument);
    if (is_kafka(of_step)) call->rpc = of_step;
    int failed = !argument || !key   ? error_set(&refusal->reason, "not sent: JSON allows only text in UTF-8")
                 : is_kafka(of_step) ? fill_body(call, element_or_null(only, 1), element_or_null(only, 2), refusal)
                                     : fill_body(call, key, argument, refusal);
    json_decref(argument);
    json_decref(key);
    return failed;
}

void rpc_call_free(struct rpc_call *call) {
    json_decref(call->body);
    json_decref(call->steps);
    *call = (struct rpc_call){};
}

/* Returns the value with its maps as lists of pairs, or NULL if it has another shape. null is an empty list, because
 * that is how Go prints one. */
static json_t *in_shape(json_t *value, const char *shape) {
    bool is_pair = json_array_size(value) == 2 && json_is_integer(json_array_get(value, 0));
    if (*shape == '*' || (*shape == 'i' && json_is_integer(value)) || (*shape == 'p' && is_pair))
        return json_incref(value);
    if (*shape == '[' ? !json_is_array(value) && !json_is_null(value) : *shape != '{' || !json_is_object(value))
        return nullptr;
    json_t *list = json_array(), *element;
    const char *key;
    size_t i;
    int failed = 0;
    json_array_foreach(value, i, element) failed |= json_array_append_new(list, in_shape(element, shape + 1));
    json_object_foreach(value, key, element) failed |=
        json_array_append_new(list, json_pack("[s, o]", key, in_shape(element, shape + 1)));
    if (failed) json_decref(list);
    return failed ? nullptr : list;
}

/* Returns the workload's steps with their answers, or NULL if the node has changed more than the values of reads. */
static json_t *answered_steps(const struct rpc_call *call, json_t *result) {
    const json_t *sent = json_object_get(call->body, "txn");
    json_t *steps = json_array(), *step;
    size_t i;
    bool same = !sent || json_array_size(sent) == json_array_size(result);
    json_array_foreach(call->steps, i, step) {
        const json_t *asked = json_array_get(sent, i), *got = json_array_get(result, i);
        size_t fixed = !sent ? 0 : strcmp(json_string_value(json_array_get(asked, 0)), "r") == 0 ? 2 : 3;
        for (size_t n = 0; n < fixed; n++)
            same &= json_array_size(got) == 3 && json_equal(json_array_get(asked, n), json_array_get(got, n));
        json_array_append_new(steps, json_pack("[O, O, O]", json_array_get(step, 0), element_or_null(step, 1),
                                               sent ? element_or_null(got, 2) : result));
    }
    json_decref(result);
    if (!same) json_decref(steps);
    return same ? steps : nullptr;
}

static void read_error(const struct rpc_call *call, const json_t *reply, struct rpc_outcome *out) {
    json_int_t code = json_integer_at(reply, "code");
    const json_t *text = json_object_get(reply, "text");
    struct error said = message_text(bytes_of(json_string_value(text), json_string_length(text)));
    bool known = code >= 0 && code < (json_int_t)(sizeof definite_errors / sizeof *definite_errors);
    const char *name = known ? definite_errors[code] : nullptr;
    if (code == CODE_NO_SUCH_KEY && is_named(call->rpc, "read") && json_object_get(call->body, "key")) {
        out->status = OP_OK;
    } else if ((code == CODE_NO_SUCH_KEY || code == CODE_PRECONDITION) && is_named(call->rpc, "cas")) {
        *out = (struct rpc_outcome){OP_FAIL, ERROR_MISMATCH, .reason = {"mismatch"}};
    } else {
        out->status = name ? OP_FAIL : OP_INFO;
        if (!name) name = code == 0 ? "timeout" : code == 13 ? "crash" : "unknown";
        error_set(&out->reason, "error %lld (%s)%s%.200s", code, name, json_is_string(text) ? ": " : "", said.text);
        make_printable(out->reason.text);
    }
}

/* Ids of different types differ, such as 1 and "1", so they are compared as JSON text. Integers need no such text, nor
 * do strings that cannot be taken for one, such as "n1-7". */
static json_t *comparable_id(json_t *id) {
    if (json_is_integer(id)) return id;
    char *text =
        unquote_big_numbers(shorten_json_numbers(json_dumps(id, JSON_ENCODE_ANY | JSON_COMPACT | JSON_SORT_KEYS)));
    bool is_plain = *text == '"' && !strpbrk(text, "\\[{") && text[1 + strspn(text + 1, "0123456789+-.e")] != '"' &&
                    !strstr("\"true\"false\"null\"", text);
    if (!is_plain) {
        json_decref(id);
        id = json_string(text);
    }
    free(text);
    return id;
}

struct rpc_outcome rpc_call_outcome(const struct rpc_call *call, json_t *reply) {
    const struct rpc *rpc = call->rpc;
    struct rpc_outcome out = {.status = OP_INFO};
    const char *type = json_string_at(reply, "type");
    size_t size = strlen(rpc->type);
    if (type && strcmp(type, "error") == 0) {
        out.malformed = !json_is_integer(json_object_get(reply, "code"));
        if (out.malformed)
            error_set(&out.reason, "an error needs an integer in \"code\"");
        else
            read_error(call, reply, &out);
        return out;
    }
    if (!type || strncmp(type, rpc->type, size) != 0 || strcmp(type + size, "_ok") != 0) {
        error_set(&out.reason, "the \"type\" of a reply to %s must be \"%s_ok\" or \"error\"", rpc->type, rpc->type);
    } else {
        out.result = rpc->result ? in_shape(json_object_get(reply, rpc->result), rpc->shape) : json_null();
        if (out.result && call->steps) out.result = answered_steps(call, out.result);
        if (out.result && is_named(rpc, "generate")) out.result = comparable_id(out.result);
        if (out.result) out.status = OP_OK;
        if (!out.result) error_set(&out.reason, "%s needs \"%s\" with %s", type, rpc->result, rpc->expected);
    }
    out.malformed = !out.result;
    return out;
}

/* Whether there is an edge from node a to a node b with a greater number. */
static bool are_neighbors(enum topology topology, uint32_t nodes, uint32_t a, uint32_t b) {
    uint32_t side = 1;
    while (side * side < nodes) side++;
    switch (topology) {
    case TOPOLOGY_GRID: return b == a + side || (b == a + 1 && b % side != 0);
    case TOPOLOGY_LINE: return b == a + 1;
    case TOPOLOGY_TREE:
    case TOPOLOGY_TREE2: return a == (b - 1) / 2;
    case TOPOLOGY_TREE3: return a == (b - 1) / 3;
    case TOPOLOGY_TREE4: return a == (b - 1) / 4;
    default: return true;
    }
}

json_t *topology_neighbors(enum topology topology, uint32_t nodes, uint32_t first_number) {
    json_t *all = json_object();
    for (uint32_t a = 0; a < nodes; a++) {
        char name[16];
        snprintf(name, sizeof name, "n%u", a + first_number);
        json_t *list = json_array();
        for (uint32_t b = 0; b < nodes; b++)
            if (a != b && are_neighbors(topology, nodes, a < b ? a : b, a < b ? b : a))
                json_array_append_new(list, json_sprintf("n%u", b + first_number));
        json_object_set_new(all, name, list);
    }
    return all;
}
