/* Finds replies that contradict the earlier requests in ways that the checks of a history cannot see: values of another
 * shape than any that was written, and Kafka's committed offsets, which a history does not have. */
#include "harness/worlds/cluster/node_program/internal.h"

static bool is_plain(const json_t *value) {
    return !json_is_array(value) && !json_is_null(value);
}

static bool has_text(const json_t *list, size_t i, const char *text) {
    return strcmp(json_string_value(json_array_get(list, i)), text) == 0;
}

static bool is_commit(const json_t *body) {
    return strcmp(json_text_at(body, "type"), "commit_offsets") == 0;
}

void replies_note_request(struct requested *r, const json_t *body) {
    static const char *const fields[] = {"message", "element", "value", "to", "delta"};
    const char *key;
    json_t *value;
    size_t i;
    for (i = 0; i < sizeof fields / sizeof *fields; i++) {
        value = json_object_get(body, fields[i]);
        r->writes |= value != nullptr;
        r->other_shapes |= !is_plain(value);
    }
    json_array_foreach(json_object_get(body, "txn"), i, value) {
        r->appends |= has_text(value, 0, "append");
        r->writes |= has_text(value, 0, "w");
        r->other_shapes |= !has_text(value, 0, "r") && !is_plain(json_array_get(value, 2));
    }
    if (!is_commit(body)) return;
    json_object_foreach(json_object_get(body, "offsets"), key, value) {
        if (json_integer_value(value) >= json_integer_at(r->committed, key)) json_object_set(r->committed, key, value);
    }
}

static int check_elements(const json_t *list, struct error *why) {
    for (size_t i = 0; i < json_array_size(list); i++)
        if (!is_plain(json_array_get(list, i))) return error_set(why, "nobody added a list or null as an element");
    return 0;
}

static int check_shapes(const struct requested *r, const struct rpc_call *call, json_t *result, struct error *why) {
    json_t *step;
    size_t i;
    if (!json_object_get(call->body, "txn"))
        return strcmp(json_text_at(call->body, "type"), "read") == 0 ? check_elements(result, why) : 0;
    json_array_foreach(result, i, step) {
        const json_t *value = json_array_get(step, 2);
        if (!has_text(json_array_get(json_object_get(call->body, "txn"), i), 0, "r")) continue;
        if (r->writes && !r->appends && json_is_array(value))
            return error_set(why, "a read must return null or a written value, and nobody wrote a list");
        if (r->appends && !r->writes && is_plain(value))
            return error_set(why, "a read must return null or the list of the appended values");
        if (check_elements(value, why)) return -1;
    }
    return 0;
}

static bool is_final(const struct node_programs *np, const struct rpc_client *client) {
    const struct history *h = np->cluster->world.caller.history;
    return client->op < h->count && h->final_phase[client->op];
}

/* The protocol lets a node list any offset up to the one after the highest commit, since a consumer that starts there
 * misses nothing. So a lost commit is only noted, once the nodes have had time to converge. */
static int check_listed(struct node_programs *np, const struct rpc_client *client, const char *key,
                        const json_t *offset, struct error *why) {
    const json_t *highest = json_object_get(np->requested.committed, key);
    if (!highest && json_integer_value(offset) > 0)
        return error_set(why, "nobody committed the offset that it lists; key %s has no commit", key);
    if (json_integer_value(offset) > json_integer_value(highest) + 1)
        return error_set(why, "nobody committed the offset that it lists; the highest commit of key %s was %lld", key,
                         json_integer_value(highest));
    json_int_t acknowledged = json_integer_at(np->requested.acknowledged[client->asked], key);
    if (json_integer_value(offset) >= acknowledged || !is_final(np, client)) return 0;
    world_note(&np->cluster->world, offset ? NOTE_LOWER_OFFSET : NOTE_NO_OFFSET);
    return 0;
}

int replies_check(struct node_programs *np, const struct rpc_client *client, const json_t *reply,
                  struct rpc_outcome *outcome) {
    const struct requested *r = &np->requested;
    const json_t *body = client->call.body, *listed = json_object_get(reply, "offsets");
    /* A commit of the final phase may overlap a request for the offsets, so it proves no loss. */
    json_t *committed = is_commit(body) && !is_final(np, client) ? json_object_get(body, "offsets") : nullptr, *value;
    const char *key;
    size_t i;
    json_object_foreach(committed, key, value) {
        json_t *highest = r->acknowledged[client->asked];
        if (json_integer_value(value) > json_integer_at(highest, key)) json_object_set(highest, key, value);
    }
    json_array_foreach(json_object_get(body, "keys"), i, value) {
        key = json_string_value(value);
        if (key && check_listed(np, client, key, json_object_get(listed, key), &outcome->reason)) return -1;
    }
    return r->other_shapes ? 0 : check_shapes(r, &client->call, outcome->result, &outcome->reason);
}
