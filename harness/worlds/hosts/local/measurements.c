/* Measures a run in real time: the traffic of the links, and the nodes' syncs and processor time.
 *
 * Also records the windows of time in which harrow itself was late (a timer fired late, the switch forwarded a frame
 * late, or the kernel dropped frames), and those in which a node waited for a processor. The judge does not count these
 * windows against the system under test. */
#include "harness/worlds/hosts/local/local_internal.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static_assert(LATE_WINDOW_NS == SWITCH_WINDOW_NS, "the switch and the history count in the same windows");

static json_t *endpoint_name(const struct local *l, uint8_t endpoint) {
    if (endpoint < l->nodes) return json_string(node_slot_name(endpoint).text);
    const struct regions *r = &l->config->regions;
    return r->count ? json_sprintf("clients %s", r->name[endpoint - l->nodes]) : json_string("clients");
}

static uint64_t node_syncs(const struct local_node *n) {
    return local_count_disk(&n->local->host, n->id).syncs;
}

void counters_read(const struct host *h, struct world_counters *out) {
    const struct local *l = local_of(h);
    *out = (struct world_counters){.syncs = l->has_filesystem || l->has_syncs ? 0 : COUNT_UNKNOWN};
    for (uint8_t i = 0; i < l->nodes; i++) {
        const struct local_node *n = &l->node[i];
        for (uint8_t to = 0; h->net_switch && to < l->nodes; to++) {
            struct link_counters c;
            switch_counters(l->host.net_switch, i, to, &c);
            out->messages += c.delivered;
            out->message_bytes += c.bytes;
        }
        if (out->syncs != COUNT_UNKNOWN) out->syncs += node_syncs(n);
        out->cpu_ns += n->ended_cpu_ns;
        for (struct local_program *p = nullptr; (p = next_program(n, p));) {
            out->cpu_ns += process_cpu_ns(p->process);
            uint64_t peak_bytes = process_peak_memory_bytes(p->process);
            if (peak_bytes > out->peak_memory_bytes) out->peak_memory_bytes = peak_bytes;
        }
    }
}

uint32_t counters_callees(const struct host *h, uint8_t node) {
    uint32_t callees = 0;
    for (uint8_t to = 0; h->net_switch && to < local_of(h)->nodes; to++) {
        struct link_counters c;
        switch_counters(h->net_switch, node, to, &c);
        if (c.calls) callees |= 1u << to;
    }
    return callees;
}

void counters_record_links(struct host *h) {
    struct local *l = local_of(h);
    uint32_t endpoints = regions_endpoints(&l->config->regions, l->nodes);
    for (uint8_t from = 0; from < endpoints; from++) {
        for (uint8_t to = 0; to < endpoints; to++) {
            struct link_counters c;
            switch_counters(l->host.net_switch, from, to, &c);
            if (c.offered == 0 || !host_has(h, from)) continue;
            json_t *o =
                json_pack("{s:o, s:o, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I}", "from",
                          endpoint_name(l, from), "to", endpoint_name(l, to), "offered", (json_int_t)c.offered,
                          "delivered", (json_int_t)c.delivered, "cut", (json_int_t)c.cut, "lost", (json_int_t)c.lost,
                          "over_rate", (json_int_t)c.rate_dropped, "delayed", (json_int_t)c.delayed, "duplicated",
                          (json_int_t)c.duplicated, "reordered", (json_int_t)c.reordered, "corrupted",
                          (json_int_t)c.corrupted, "damaged", (json_int_t)c.damaged, "bytes", (json_int_t)c.bytes);
            world_sample_json(l->world, world_now_ns(l->world), SAMPLE_LINK, from, o);
        }
    }
}

struct measurement {
    const struct local *local;
    uint8_t node, program; /* the containers of a pod have the same thread ids */
    struct map64 totals;   /* by node, program and thread */
    struct starvation worst;
};

static void measure_thread(void *ctx, int folder, pid_t id) {
    struct measurement *m = ctx;
    uint64_t key = (uint64_t)m->node << 40 | (uint64_t)m->program << 32 | (uint64_t)id, total_ns;
    char line[96];
    read_file_at(folder, "schedstat", line, sizeof line);
    if (sscanf(line, "%*u %lu", &total_ns) != 1) return; /* the thread has ended, or Linux does not count this */
    const uint64_t *before = map64_get(&m->local->waited_ns, key);
    uint64_t waited_ns = before && *before <= total_ns ? total_ns - *before : total_ns;
    *map64_put(&m->totals, key, nullptr) = total_ns;
    if (waited_ns > m->worst.waited_ns) m->worst = (struct starvation){m->node, waited_ns};
}

/* On an overloaded machine, nodes can starve even while harrow keeps up. The kernel counts this time for each thread
 * (the second number of /proc/PID/task/TID/schedstat). A process that a fault has stopped does not wait for a
 * processor, so pauses and slow nodes do not count. */
struct starvation starvation_measure(struct local *l) {
    struct measurement m = {.local = l, .worst.node = NODE_NONE};
    for (; m.node < l->nodes; m.node++)
        for (struct local_program *p = nullptr; (p = next_program(&l->node[m.node], p));) {
            m.program = (uint8_t)(p - l->node[m.node].program);
            process_each_thread(p->process, measure_thread, &m);
        }
    map64_free(&l->waited_ns);
    l->waited_ns = m.totals;
    return m.worst;
}

/* A window is recorded again only if its lateness has grown. */
static void record_late_window(struct local *l, uint64_t number, uint64_t late_ns, uint64_t dropped) {
    struct recorded_window *noted = &l->recorded_window[number % RECORDED_WINDOWS_MAX];
    if (noted->number == number + 1 && late_ns <= noted->worst_ns) return;
    if (noted->number != number + 1) l->world->caveats.late_windows++;
    *noted = (struct recorded_window){number + 1, late_ns};
    world_sample_json(l->world, number * LATE_WINDOW_NS, SAMPLE_LATE, NODE_NONE,
                      json_pack("{s:I, s:I}", "late_ns", (json_int_t)late_ns, "dropped", (json_int_t)dropped));
}

void local_mark_late(struct host *h, uint64_t from_ns, uint64_t to_ns, uint64_t late_ns, uint64_t dropped) {
    struct local *l = local_of(h);
    uint64_t first = from_ns / LATE_WINDOW_NS, last = to_ns / LATE_WINDOW_NS;
    if (late_ns > l->world->caveats.late_worst_ns) l->world->caveats.late_worst_ns = late_ns;
    if (last - first >= RECORDED_WINDOWS_MAX) first = last - RECORDED_WINDOWS_MAX + 1;
    for (uint64_t number = first; number <= last; number++) record_late_window(l, number, late_ns, dropped);
}

/* Records windows as starved if a node's thread waited for a processor for over LATE_NS per window on average. Linux
 * reports a wait only when it ends, so a long wait also marks windows before the last check. */
static void record_starvation(struct local *l, uint64_t last_ns, uint64_t now_ns) {
    struct starvation s = starvation_measure(l);
    if (s.waited_ns <= (now_ns - last_ns) / (LATE_WINDOW_NS / LATE_NS)) return;
    uint64_t from_ns = s.waited_ns < now_ns - last_ns ? last_ns : s.waited_ns < now_ns ? now_ns - s.waited_ns : 0;
    if (l->starved_next < from_ns / LATE_WINDOW_NS) l->starved_next = from_ns / LATE_WINDOW_NS;
    for (; l->starved_next <= now_ns / LATE_WINDOW_NS; l->starved_next++, l->world->caveats.starved_windows++)
        world_sample_json(l->world, l->starved_next * LATE_WINDOW_NS, SAMPLE_LATE, s.node,
                          json_pack("{s:I, s:i}", "late_ns", (json_int_t)s.waited_ns, "dropped", 0));
}

static void record_switch_lateness(struct local *l) {
    struct late_window windows[16];
    uint64_t switch_age_ns = l->start_ns - l->switch_start_ns;
    uint32_t count;
    while ((count = switch_late(l->host.net_switch, windows, 16)) > 0) {
        for (uint32_t i = 0; i < count; i++) {
            const struct late_window *w = &windows[i];
            if (w->start_ns < switch_age_ns) continue;
            if (w->latest_ns > l->world->caveats.late_worst_ns) l->world->caveats.late_worst_ns = w->latest_ns;
            record_late_window(l, (w->start_ns - switch_age_ns) / LATE_WINDOW_NS, w->latest_ns, w->kernel_dropped);
        }
    }
}

void lateness_poll(struct local *l, uint64_t now_ns) {
    if (now_ns < l->late_asked_ns + 2 * LATE_WINDOW_NS) return;
    record_starvation(l, l->late_asked_ns, now_ns);
    if (l->host.net_switch) record_switch_lateness(l);
    local_poll_nodes(l);
    l->late_asked_ns = now_ns;
}
