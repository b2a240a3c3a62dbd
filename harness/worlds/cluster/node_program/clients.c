/* The clients of node programs. Each has one request under way, and waits for the reply that names its msg_id. Late and
 * repeated replies are ignored. Any node may reply, because nodes forward requests. */
#include "harness/worlds/cluster/node_program/internal.h"

#include <stdlib.h>

#define RESULT_DEPTH_MAX 8
#define TOPOLOGY_ID 2 /* the msg_id after that of `init` */

void rpc_clients_send(struct cluster *c, uint32_t slot, uint64_t token, const struct third_party_call *what) {
    struct rpc_client *client = &node_programs_of(c)->clients[slot];
    client->token = token;
    client->asked = (uint8_t)what->node;
    if (!client->waiting) { /* the operation is refused, but it must not end inside submit */
        client->due_ns = host_now_ns(c);
        cluster_set_timer(c, client->due_ns, TIMER_CLIENT, slot);
        return;
    }
    char src[16], dest[16];
    snprintf(src, sizeof src, "c%u", slot + 1);
    snprintf(dest, sizeof dest, "n%u", node_number(c, (uint8_t)what->node));
    client->outcome = (struct rpc_outcome){OP_INFO, .reason = {"timeout"}};
    replies_note_request(&node_programs_of(c)->requested, client->call.body);
    json_object_set_new(client->call.body, "msg_id", json_integer(++client->sent));
    router_send(node_programs_of(c), regions_client_endpoint(&c->config.regions, c->config.nodes, slot), src, dest,
                json_incref(client->call.body));
}

void rpc_clients_open(struct node_programs *np) {
    np->clients = xcalloc(np->cluster->config.clients, sizeof *np->clients);
    for (uint32_t slot = 0; slot < np->cluster->config.clients; slot++) np->clients[slot].due_ns = UINT64_MAX;
    np->requested = (struct requested){.committed = json_object()};
    for (size_t node = 0; node < NODES_MAX; node++) np->requested.acknowledged[node] = json_object();
    cluster_clients_open(np->cluster);
}

void rpc_clients_close(struct node_programs *np) {
    for (uint32_t slot = 0; slot < np->cluster->config.clients; slot++) rpc_call_free(&np->clients[slot].call);
    json_decref(np->requested.committed);
    for (size_t node = 0; node < NODES_MAX; node++) json_decref(np->requested.acknowledged[node]);
    free(np->clients);
}

uint8_t rpc_clients_submit(struct cluster *c, uint32_t slot, const struct world_op *op) {
    struct node_programs *np = node_programs_of(c);
    struct rpc_client *client = &np->clients[slot];
    const struct history *h = c->world.caller.history;
    if (op->f == OP_ADD || op->f == OP_SET_ADD) np->reads = op->f == OP_ADD ? READ_NUMBER : READ_SET;
    enum read_kind reads = c->config.topology                    ? READ_BROADCASTS
                           : history_text_bytes(h, op->key).size ? READ_ANYTHING
                                                                 : np->reads;
    rpc_call_free(&client->call);
    client->op = op->op;
    client->waiting = rpc_call_make(&client->call, h, op, reads, &client->outcome) == 0;
    /* This is no later than the timer of the cluster's client. */
    client->due_ns = host_now_ns(c) + (op->timeout_ns ? op->timeout_ns : c->config.op_timeout_ns);
    return cluster_clients_submit(c, slot, op);
}

/* A history has no fractions, booleans and maps, so these become their JSON text. No workload writes one. */
static struct third_party_value to_value(const json_t *json, struct arena *a, uint32_t depth) {
    struct third_party_value out = {THIRD_PARTY_STRING};
    if (!json || json_is_null(json)) return (struct third_party_value){THIRD_PARTY_NIL};
    if (json_is_integer(json)) return (struct third_party_value){THIRD_PARTY_INT, json_integer_value(json)};
    if (json_is_string(json)) {
        out.string = bytes_of(json_string_value(json), json_string_length(json));
    } else if (json_is_array(json) && depth < RESULT_DEPTH_MAX) {
        struct third_party_value *list = arena_alloc(a, (json_array_size(json) + 1) * sizeof *list);
        out = (struct third_party_value){THIRD_PARTY_LIST, .list = list, .list_size = (uint32_t)json_array_size(json)};
        for (uint32_t i = 0; i < out.list_size; i++) list[i] = to_value(json_array_get(json, i), a, depth + 1);
    } else {
        char *text = json_dumps(json, JSON_ENCODE_ANY | JSON_COMPACT | JSON_SORT_KEYS);
        out.string = bytes_of(arena_copy(a, text, strlen(text)), strlen(text));
        free(text);
    }
    return out;
}

static void end_operation(struct node_programs *np, uint32_t slot, struct rpc_outcome outcome, uint8_t node) {
    static const enum third_party_status statuses[] = {
        [OP_OK] = THIRD_PARTY_OK, [OP_FAIL] = THIRD_PARTY_FAIL, [OP_INFO] = THIRD_PARTY_INFO};
    struct rpc_client *client = &np->clients[slot];
    struct arena arena = {.block_size = 4096};
    struct third_party_value result = to_value(outcome.result, &arena, 0);
    client->waiting = false;
    client->due_ns = UINT64_MAX;
    cluster_clients_on_done(np->cluster, slot, client->token, statuses[outcome.status], &result, outcome.reason.text,
                            outcome.kind, (struct third_party_route){client->asked, node});
    json_decref(outcome.result);
    arena_free(&arena);
}

void rpc_clients_on_timer(struct node_programs *np, uint32_t slot) {
    struct rpc_client *client = &np->clients[slot];
    if (host_now_ns(np->cluster) >= client->due_ns) end_operation(np, slot, client->outcome, client->asked);
}

/* Maelstrom ignores such a message, so it must not change the verdict. But it is the likely cause of a timeout. */
static void note_stray_message(struct node_programs *np, struct rpc_client *client, const struct message *message) {
    const char *what = json_object_get(message->body, "in_reply_to")
                           ? "whose in_reply_to is not a msg_id of that client"
                           : "without in_reply_to";
    if (client && client->waiting) error_set(&client->outcome.reason, "timeout, after a message %s", what);
    char *body = unquote_big_numbers(json_dumps(message->body, JSON_ENSURE_ASCII));
    world_note_printf(&np->cluster->world, NOTE_STRAY_MESSAGE,
                      "n%u sent a client a message %s, which was ignored: %.200s", message->from + 1u, what, body);
    free(body);
}

static void report_malformed(struct node_programs *np, const struct message *reply, const char *request,
                             const char *why) {
    char *body = unquote_big_numbers(json_dumps(reply->body, JSON_ENSURE_ASCII));
    char *text = xformat("gave a wrong reply: %s; it answered %.200s with %.200s", why, request, body);
    mistake_in_reply(np, reply->from, text);
    free(body);
    free(text);
}

void rpc_clients_on_init(struct node_programs *np, uint8_t node) {
    const struct world_config *config = &np->cluster->config;
    if (!config->topology) return;
    char dest[16];
    snprintf(dest, sizeof dest, "n%u", node_number(np->cluster, world_identity(&np->cluster->world, node)));
    np->node[node].lacks_topology = true;
    router_send_to_copy(np, node, INIT_CLIENT, dest,
                        json_pack("{s:s, s:o, s:i}", "type", "topology", "topology",
                                  topology_neighbors(config->topology, founders_count(np->cluster),
                                                     !np->cluster->target->counts_from_0),
                                  "msg_id", TOPOLOGY_ID));
}

static void on_topology_reply(struct node_programs *np, const struct message *reply) {
    if (strcmp(message_type(reply), "topology_ok") == 0)
        np->node[reply->from].lacks_topology = false;
    else
        report_malformed(np, reply, "topology", "the \"type\" must be \"topology_ok\"");
}

void rpc_clients_receive(struct node_programs *np, const struct message *message) {
    unsigned long slot = strtoul(message->dest + 1, nullptr, 10) - 1;
    struct rpc_client *client = slot < np->cluster->config.clients ? &np->clients[slot] : nullptr;
    json_int_t id = json_integer_at(message->body, "in_reply_to");
    bool of_setup = strcmp(message->dest, INIT_CLIENT) == 0;
    if (id < 1 || id > (of_setup ? TOPOLOGY_ID : client ? client->sent : 0)) {
        note_stray_message(np, client, message);
    } else if (of_setup) {
        if (id == TOPOLOGY_ID && np->node[message->from].lacks_topology) on_topology_reply(np, message);
    } else if (client->waiting && id == client->sent) {
        struct rpc_outcome outcome = rpc_call_outcome(&client->call, message->body);
        if (outcome.status == OP_OK && replies_check(np, client, message->body, &outcome)) {
            json_decref(outcome.result);
            outcome = (struct rpc_outcome){OP_INFO, .malformed = true, .reason = outcome.reason};
        }
        char *request = outcome.malformed ? json_dumps(client->call.body, JSON_ENSURE_ASCII) : nullptr;
        if (request) report_malformed(np, message, request, outcome.reason.text);
        free(request);
        end_operation(np, (uint32_t)slot, outcome,
                      message->from < np->cluster->config.nodes ? world_identity(&np->cluster->world, message->from)
                                                                : NODE_NONE);
    }
}
