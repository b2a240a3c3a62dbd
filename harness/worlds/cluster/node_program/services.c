/* The services that nodes can use: three stores and a source of timestamps. A store keeps the recent versions of each
 * key, and the stores differ only in which of them a request sees:
 *   lin-kv  the latest
 *   seq-kv  those of some state since the last one that the node has seen; a change applies to the latest state
 *   lww-kv  those that have reached some replica; the greatest timestamp wins, and the replicas' clocks differ */
#include "harness/worlds/cluster/node_program/internal.h"

#include <stdlib.h>

#define SEQ_LAG_MAX 32 /* changes */
#define LWW_REPLICAS 2
#define LWW_SKEW_NS_MAX (50 * NS_PER_MS)
#define LWW_GOSSIP_NS_MAX (200 * NS_PER_MS)
#define SERVICES_STREAM 0x73657276

enum maelstrom_service { LIN_KV, SEQ_KV, LWW_KV, LIN_TSO, SERVICES };
static const char *const service_names[SERVICES] = {"lin-kv", "seq-kv", "lww-kv", "lin-tso"};

struct version { /* the times of lww-kv are nanoseconds; the other stores count their changes, and have one replica */
    struct version *older;
    json_t *value;
    uint64_t stamp, arrives[LWW_REPLICAS], arrived_everywhere;
};

struct maelstrom_services {
    struct prng prng;
    json_t *numbers;       /* maps a store's number and a key, as JSON text, to a place in `keys` */
    struct version **keys; /* the versions of each key, the greatest stamp first */
    size_t keys_count, keys_capacity;
    uint64_t changes[SERVICES];
    uint64_t seen[NODES_MAX]; /* the latest state of seq-kv that each node has seen */
    uint64_t skew_ns[LWW_REPLICAS];
};

struct view { /* where and when a request takes place */
    enum maelstrom_service service;
    size_t replica;
    uint64_t time;
};

bool service_exists(const char *name) {
    return history_name_index(bytes_str(name), service_names, SERVICES) >= 0;
}

struct maelstrom_services *services_new(uint64_t seed) {
    struct maelstrom_services *s = xcalloc(1, sizeof *s);
    prng_seed(&s->prng, seed, SERVICES_STREAM);
    s->numbers = json_object();
    for (size_t i = 0; i < LWW_REPLICAS; i++) s->skew_ns[i] = prng_below(&s->prng, LWW_SKEW_NS_MAX);
    return s;
}

static void versions_free(struct version *v) {
    for (struct version *older; v; v = older) {
        older = v->older;
        json_decref(v->value);
        free(v);
    }
}

void services_free(struct maelstrom_services *s) {
    if (!s) return;
    for (size_t i = 0; i < s->keys_count; i++) versions_free(s->keys[i]);
    json_decref(s->numbers);
    free(s->keys);
    free(s);
}

static json_t *field_or_null(const json_t *body, const char *name) {
    json_t *value = json_object_get(body, name);
    return value ? value : json_null();
}

static struct version **versions_of(struct maelstrom_services *s, enum maelstrom_service service, json_t *key) {
    json_t *both = json_pack("[i, O]", (int)service, key);
    char *name = json_dumps(both, JSON_COMPACT | JSON_SORT_KEYS);
    if (!json_object_get(s->numbers, name)) {
        json_object_set_new(s->numbers, name, json_integer((json_int_t)s->keys_count));
        ARRAY_ROOM(s->keys, s->keys_count, s->keys_capacity);
        s->keys[s->keys_count++] = nullptr;
    }
    struct version **versions = &s->keys[json_integer_at(s->numbers, name)];
    json_decref(both);
    free(name);
    return versions;
}

static json_t *value_in_view(const struct version *v, struct view view) {
    while (v && v->arrives[view.replica] > view.time) v = v->older;
    return v ? v->value : nullptr;
}

/* Adds a version, and drops those that no later request can see. */
static void store_value(struct maelstrom_services *s, struct version **versions, struct view view, json_t *value) {
    struct version *v = xcalloc(1, sizeof *v), **at = versions;
    v->value = json_incref(value);
    v->stamp = v->arrives[0] = v->arrived_everywhere = ++s->changes[view.service];
    if (view.service == LWW_KV) {
        v->stamp = view.time + s->skew_ns[view.replica];
        v->arrived_everywhere = view.time + LWW_GOSSIP_NS_MAX;
        for (size_t i = 0; i < LWW_REPLICAS; i++)
            v->arrives[i] = view.time + (i == view.replica ? 0 : prng_below(&s->prng, LWW_GOSSIP_NS_MAX));
    }
    while (*at && (*at)->stamp > v->stamp) at = &(*at)->older;
    v->older = *at;
    *at = v;
    uint64_t lag = view.service == SEQ_KV ? SEQ_LAG_MAX : 0;
    for (v = *versions; v->older && v->arrived_everywhere + lag > view.time;) v = v->older;
    versions_free(v->older);
    v->older = nullptr;
}

static json_t *error_reply(int code, const char *text) {
    return json_pack("{s:s, s:i, s:s}", "type", "error", "code", code, "text", text);
}

/* The texts of errors 20 and 22 are Maelstrom's, because nodes search them. */
static json_t *mismatch_reply(const json_t *old, const json_t *from) {
    char *has = json_dumps(old, JSON_ENCODE_ANY), *expected = json_dumps(from, JSON_ENCODE_ANY);
    char *text = xformat("current value %s is not %s", unquote_big_numbers(has), unquote_big_numbers(expected));
    json_t *reply = error_reply(22, text);
    free(has);
    free(expected);
    free(text);
    return reply;
}

/* Returns the reply for a key that has the value `old`, or is absent. Sets *changed if the request changes it. */
static json_t *execute(const char *type, const json_t *body, json_t *old, json_t **changed) {
    bool writes = strcmp(type, "write") == 0, swaps = strcmp(type, "cas") == 0;
    *changed = nullptr;
    if (!writes && !swaps && strcmp(type, "read") != 0) return error_reply(10, "a store knows read, write and cas");
    if (!old && !writes && !(swaps && json_true_at(body, "create_if_not_exists")))
        return error_reply(20, "key does not exist");
    if (!writes && !swaps) return json_pack("{s:s, s:O}", "type", "read_ok", "value", old);
    if (swaps && old && !json_equal(old, field_or_null(body, "from")))
        return mismatch_reply(old, field_or_null(body, "from"));
    *changed = field_or_null(body, writes ? "value" : "to");
    return json_pack("{s:s}", "type", writes ? "write_ok" : "cas_ok");
}

static json_t *ask_store(struct maelstrom_services *s, enum maelstrom_service service, uint8_t node, const char *type,
                         const json_t *body, uint64_t now_ns) {
    struct version **versions = versions_of(s, service, field_or_null(body, "key"));
    struct view view = {service, 0, s->changes[service]};
    json_t *changed, *reply;
    if (service == LWW_KV) view = (struct view){service, prng_below(&s->prng, LWW_REPLICAS), now_ns};
    if (service == SEQ_KV) { /* a request that changes nothing in an earlier state may take place there */
        uint64_t oldest = s->seen[node] + SEQ_LAG_MAX < view.time ? view.time - SEQ_LAG_MAX : s->seen[node];
        s->seen[node] = prng_between(&s->prng, oldest, view.time);
        json_t *old = value_in_view(*versions, (struct view){service, 0, s->seen[node]});
        reply = execute(type, body, old, &changed);
        if (!changed || json_equal(changed, old)) return reply;
        json_decref(reply);
    }
    reply = execute(type, body, value_in_view(*versions, view), &changed);
    if (changed) store_value(s, versions, view, changed);
    if (service == SEQ_KV) s->seen[node] = s->changes[service];
    return reply;
}

json_t *services_answer(struct maelstrom_services *s, const char *name, uint8_t node, const json_t *body,
                        uint64_t now_ns) {
    enum maelstrom_service service =
        (enum maelstrom_service)history_name_index(bytes_str(name), service_names, SERVICES);
    const char *type = json_string_at(body, "type");
    json_t *reply;
    if (!type)
        reply = error_reply(12, "the request has no type");
    else if (service != LIN_TSO)
        reply = ask_store(s, service, node, type, body, now_ns);
    else if (strcmp(type, "ts") == 0)
        reply = json_pack("{s:s, s:I}", "type", "ts_ok", "ts", (json_int_t)s->changes[LIN_TSO]++);
    else
        reply = error_reply(10, "lin-tso knows only ts");
    json_object_set(reply, "in_reply_to", field_or_null(body, "msg_id"));
    return reply;
}

void services_receive(struct node_programs *np, const struct message *message) {
    const struct cluster *c = np->cluster;
    /* A node that rejects the service's reply must not start an endless exchange of errors. */
    if (strcmp(message_type(message), "error") == 0) return;
    if (!np->services) np->services = services_new(c->config.seed);
    /* As on the links, a small change of the scenario then changes few of the answers. */
    prng_seed(&np->services->prng, hash_mix(c->seed, host_now_ns(c)), message->hash);
    json_t *reply = services_answer(np->services, message->dest, message->from, message->body, host_now_ns(c));
    router_send_to_copy(np, message->from, message->dest, message->src, reply);
}
