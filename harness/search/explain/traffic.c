/* Sums up what the nodes sent during an outage. No single step causes a wait, but the messages that repeat show what
 * the nodes were trying to do, and those that are absent show what they did not try. */
#include "harness/search/explain/contrast.h"

enum { KINDS_MAX = 12 }; /* for each node; the messages of a node program may all differ */

/* Appends the words that have no digit: "vote term=7 yes" becomes "vote yes". This only groups lines for display. */
static void append_kind(struct buffer *out, const char *text) {
    while (*text) {
        size_t size = strcspn(text, " ,");
        if (size && strcspn(text, "0123456789") >= size)
            buffer_printf(out, "%s%.*s", out->size ? " " : "", (int)size, text);
        text += size + (text[size] != 0);
    }
}

static void add_to(json_t *object, const char *key, int amount) {
    json_object_set_new(object, key, json_integer(json_integer_at(object, key) + amount));
}

/* Returns the counts for a receiver, and keeps the list sorted. Clients have the number 0. */
static json_t *receiver_in(json_t *receivers, int node) {
    size_t at = 0, size = json_array_size(receivers);
    while (at < size && json_integer_at(json_array_get(receivers, at), "node") < node) at++;
    if (at == size || json_integer_at(json_array_get(receivers, at), "node") != node)
        json_array_insert_new(receivers, at, json_pack("{s:i}", "node", node));
    return json_array_get(receivers, at);
}

static void add_sender(json_t *traffic, const struct graph *g, int node) {
    json_t *by_kind = json_object();
    struct buffer kind = {};
    for (uint32_t i = 0; i < g->messages_count; i++) {
        const struct graph_message *m = &g->messages[i];
        if (m->from != node) continue;
        const char *request = m->request == GRAPH_NONE ? nullptr : g->messages[m->request].text;
        kind.size = 0;
        append_kind(&kind, m->text);
        buffer_printf(&kind, "\n");
        if (request) append_kind(&kind, request);

        json_t *row = json_object_get(by_kind, (char *)kind.data);
        if (!row && json_object_size(by_kind) == KINDS_MAX) {
            add_to(traffic, "left_out", 1);
            continue;
        }
        if (!row) {
            row = json_pack("{s:i, s:[]}", "from", node + 1, "to");
            json_object_set_new_nocheck(by_kind, (char *)kind.data, row);
            json_array_append(json_object_get(traffic, "messages"), row);
        }

        json_t *receiver = receiver_in(json_object_get(row, "to"), m->to == NODE_NONE ? 0 : m->to + 1);
        add_to(receiver, "sent", 1);
        add_to(receiver, "lost", m->lost);
        json_object_set_new(row, "last", json_text(m->text));
        json_object_set_new(row, "request", json_text_or_null(request));
    }
    buffer_free(&kind);
    json_decref(by_kind);
}

json_t *traffic_json(const struct graph *g) {
    json_t *traffic = json_pack("{s:f, s:f, s:[], s:i}", "time", ns_to_seconds(g->from_ns), "end",
                                ns_to_seconds(g->until_ns), "messages", "left_out", 0);
    for (int node = 0; node < (int)NODES_MAX; node++) add_sender(traffic, g, node);
    return traffic;
}
