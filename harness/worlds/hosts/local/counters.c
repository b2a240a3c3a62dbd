/* Reads the counts of messages, syncs and processor time, and records the traffic of each link at the end of a run. */
#include "harness/worlds/hosts/local/local_internal.h"

#include <jansson.h>
#include <stdlib.h>

#include "base/json.h"

void record_sample(struct local *l, uint64_t time_ns, uint8_t kind, uint8_t node, json_t *object) {
    struct history *h = l->world->caller.history;
    char *text = shorten_json_numbers(json_dumps(object, JSON_COMPACT));
    assert(text);
    history_sample(h, (struct sample){.time_ns = time_ns, .kind = kind, .node = node, .text = history_intern(h, text)});
    free(text);
    json_decref(object);
}

static json_t *endpoint_name(const struct local *l, uint8_t endpoint) {
    if (endpoint < l->nodes) return json_sprintf("n%u", endpoint + 1u);
    const struct regions *r = &l->config->regions;
    return r->count ? json_sprintf("clients %s", r->name[endpoint - l->nodes]) : json_string("clients");
}

static uint64_t node_syncs(const struct local_node *n) {
    struct filesystem *filesystem = n->local->host.node[n->id].filesystem;
    struct disk_counters disk;
    if (!filesystem) return local_sync_counters(n).syncs + n->ended_syncs;
    filesystem_counters(filesystem, &disk);
    return disk.syncs;
}

void counters_read(const struct host *h, struct world_counters *out) {
    const struct local *l = local_of(h);
    *out = (struct world_counters){.syncs = l->has_filesystem || l->has_syncs ? 0 : COUNT_UNKNOWN};
    for (uint8_t i = 0; i < l->nodes; i++) {
        const struct local_node *n = &l->node[i];
        for (uint8_t to = 0; to < l->nodes; to++) {
            struct link_counters c;
            switch_counters(l->net_switch, i, to, &c);
            out->messages += c.delivered;
            out->message_bytes += c.bytes;
        }
        if (out->syncs != COUNT_UNKNOWN) out->syncs += node_syncs(n);
        out->cpu_ns += n->ended_cpu_ns;
        for (struct local_program *p = NULL; (p = next_program(n, p));) out->cpu_ns += process_cpu_ns(p->process);
    }
}

void counters_record_links(struct host *h) {
    struct local *l = local_of(h);
    uint32_t endpoints = regions_endpoints(&l->config->regions, l->nodes);
    for (uint8_t from = 0; from < endpoints; from++) {
        for (uint8_t to = 0; to < endpoints; to++) {
            struct link_counters c;
            switch_counters(l->net_switch, from, to, &c);
            if (c.offered == 0 || !host_has(h, from)) continue;
            json_t *o =
                json_pack("{s:o, s:o, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I}", "from",
                          endpoint_name(l, from), "to", endpoint_name(l, to), "offered", (json_int_t)c.offered,
                          "delivered", (json_int_t)c.delivered, "cut", (json_int_t)c.cut, "lost", (json_int_t)c.lost,
                          "over_rate", (json_int_t)c.rate_dropped, "delayed", (json_int_t)c.delayed, "duplicated",
                          (json_int_t)c.duplicated, "reordered", (json_int_t)c.reordered, "corrupted",
                          (json_int_t)c.corrupted, "damaged", (json_int_t)c.damaged, "bytes", (json_int_t)c.bytes);
            record_sample(l, world_now_ns(l->world), SAMPLE_LINK, from, o);
        }
    }
}
