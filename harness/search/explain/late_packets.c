/* Sums up, for each link between nodes, the late packets that arrived while an offending operation ran. A node that
 * acts on them acts on old news, which no log may show. */
#include "harness/search/explain/contrast.h"

#include <stdlib.h>

#define WINDOW_MIN_NS NS_PER_S /* a quick operation may depend on what arrived just before it */

static void add_late_packet(void *ctx, const struct late_packet *p) {
    struct observations *seen = ctx;
    ARRAY_ROOM(seen->late, seen->late_count, seen->late_capacity);
    seen->late[seen->late_count++] = *p;
}

void observations_attach(struct observations *seen, struct run_options *o) {
    o->on_log_line = logs_add;
    o->log_ctx = &seen->logs;
    o->on_late_packet = (struct late_packet_listener){add_late_packet, seen};
}

void observations_free(struct observations *seen) {
    logs_free(&seen->logs);
    free(seen->late);
}

/* The final reads come after all faults, so they only reveal what went wrong in an earlier operation. */
static uint32_t last_offending_op(const struct check_result *c, const struct history *h) {
    uint32_t last = UINT32_MAX;
    for (uint32_t i = 0; i < c->ops_count; i++) {
        uint32_t op = c->ops[i];
        if (h->final_phase[op] || (h->status[op] != OP_OK && h->status[op] != OP_FAIL)) continue;
        if (last == UINT32_MAX || h->complete_ns[op] >= h->complete_ns[last]) last = op;
    }
    return last;
}

struct late_link {
    uint64_t packets, first_sent_ns, last_sent_ns, delay_max_ns;
};

static void count_packet(struct late_link *l, const struct late_packet *p) {
    if (l->packets++ == 0 || p->sent_ns < l->first_sent_ns) l->first_sent_ns = p->sent_ns;
    if (p->sent_ns > l->last_sent_ns) l->last_sent_ns = p->sent_ns;
    if (p->arrived_ns - p->sent_ns > l->delay_max_ns) l->delay_max_ns = p->arrived_ns - p->sent_ns;
}

json_t *late_packets_json(const struct observations *seen, const struct run_result *r, const struct history *h) {
    struct late_link links[RUN_NODES_MAX][RUN_NODES_MAX] = {0};
    uint32_t op = last_offending_op(run_deciding_check(r), h);
    if (op == UINT32_MAX) return json_null();
    uint64_t until_ns = h->complete_ns[op], from_ns = until_ns > WINDOW_MIN_NS ? until_ns - WINDOW_MIN_NS : 0;
    if (h->invoke_ns[op] < from_ns) from_ns = h->invoke_ns[op];
    for (size_t i = 0; i < seen->late_count; i++) {
        const struct late_packet *p = &seen->late[i];
        if (p->arrived_ns >= from_ns && p->arrived_ns <= until_ns) count_packet(&links[p->to][p->from], p);
    }
    json_t *list = json_array();
    for (int to = 0; to < (int)RUN_NODES_MAX; to++) {
        for (int from = 0; from < (int)RUN_NODES_MAX; from++) {
            const struct late_link *l = &links[to][from];
            if (!l->packets) continue;
            json_array_append_new(
                list, json_pack("{s:i, s:i, s:I, s:f, s:f, s:f}", "from", from + 1, "to", to + 1, "packets",
                                (json_int_t)l->packets, "first_sent", (double)l->first_sent_ns / 1e9, "last_sent",
                                (double)l->last_sent_ns / 1e9, "delay", (double)l->delay_max_ns / 1e9));
        }
    }
    return json_pack("{s:f, s:f, s:o}", "time", (double)from_ns / 1e9, "end", (double)until_ns / 1e9, "links", list);
}
