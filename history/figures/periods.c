/* Divides the time of a run among the blocks of its table, and names the blocks.
 *
 *     faults     [--- kill ---]            [------- delay -------]
 *                                                  [- pause -]
 *     periods  |     kill       ..|  none  | delay |  both   |del|..|  none
 *
 * The dots are recoveries. The blocks do not depend on the deadline, so runs keep them when they get a common one. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/cluster/members.h"
#include "base/cluster/node_names.h"
#include "history/figures/figures.h"

#define CALM_GAP_NS NS_PER_S /* without a slow request; it ends a recovery */
#define NAMED_AT_ONCE_MAX 3u
#define SINGLE_FAULTS_MAX ((BLOCKS_MAX - 1) / 2) /* each start and each end can begin a block */

struct disturbance { /* a fault or a surge */
    struct span when;
    /* These are as in struct result_block. */
    char name[BLOCK_TITLE_BYTES], title[BLOCK_TITLE_BYTES], former_title[BLOCK_TITLE_BYTES], label[BLOCK_LABEL_BYTES];
    uint32_t hit; /* mask of the nodes */
    bool is_instant, is_surge;
    uint32_t line;
};

struct work {
    const struct measure_input *in;
    const struct due_operations *due;
    struct measured *out;
    struct periods periods;
    uint64_t slow_ns;
    uint32_t asked; /* mask of the nodes of the services that got requests */
};

/* Appends the nodes of one service, or of several as if they were one: " leader", " db 2 followers", " all nodes". */
static void append_nodes(char text[BLOCK_TITLE_BYTES], const char *service, uint32_t hit, uint32_t all,
                         struct node_roles roles) {
    uint32_t followers = mask_count(roles.followers);
    if (*service) string_append(text, BLOCK_TITLE_BYTES, " %s", service);
    if (!(all & ~hit)) {
        if (!*service) string_append(text, BLOCK_TITLE_BYTES, " all nodes");
    } else if (roles.leaders || followers) {
        if (roles.leaders) string_append(text, BLOCK_TITLE_BYTES, " leader%s", followers ? " and" : "");
        if (followers > 1 || (followers && roles.leaders)) string_append(text, BLOCK_TITLE_BYTES, " %u", followers);
        if (followers) string_append(text, BLOCK_TITLE_BYTES, " follower%s", plural(followers));
    } else if (mask_count(hit) > 1) {
        string_append(text, BLOCK_TITLE_BYTES, " %u nodes", mask_count(hit));
    }
}

static void append_services(const struct work *w, char text[BLOCK_TITLE_BYTES], uint32_t hit, uint32_t leaders) {
    while (hit) {
        uint32_t first = (uint32_t)__builtin_ctz(hit), group = node_siblings(first) | 1u << first;
        append_nodes(text, node_service_name(first), hit & group, group & first_nodes(w->in->nodes),
                     node_roles_of(hit & group, leaders));
        hit &= ~group;
        if (hit) string_append(text, BLOCK_TITLE_BYTES, " and");
    }
}

static bool spans_services(uint32_t nodes) {
    return nodes && nodes & ~node_siblings((uint32_t)__builtin_ctz(nodes));
}

/* Names the faults that share a block with this one: "kill, leader", "pause, 2 followers", "kill, db", "delay, all
 * nodes", "lost replies from db to app". */
static void name_class(const struct work *w, const struct fault_record *f, uint32_t hit, uint32_t leaders,
                       char text[BLOCK_TITLE_BYTES]) {
    const char *kind = history_text(w->in->history, f->name);
    uint32_t senders = 0, receivers = 0, all = first_nodes(w->in->nodes);
    for (uint32_t node = 0; node < NODES_MAX; node++) {
        senders |= (uint32_t)(f->links[node] != 0) << node;
        receivers |= f->links[node];
    }

    char nodes[BLOCK_TITLE_BYTES] = "";
    bool is_one_way = spans_services(hit) && hit & senders && hit & receivers && !(senders & receivers);
    if (is_one_way) {
        string_append(nodes, sizeof nodes, " from");
        append_services(w, nodes, hit & senders, leaders);
        string_append(nodes, sizeof nodes, " to");
        append_services(w, nodes, hit & receivers, leaders);
    } else if (spans_services(hit) && !(all & ~hit)) {
        append_nodes(nodes, "", hit, all, (struct node_roles){});
    } else {
        append_services(w, nodes, hit, leaders);
    }
    *text = 0;
    string_append(text, BLOCK_TITLE_BYTES, "%.*s%s%s", (int)fault_name_size(kind), kind,
                  *nodes && !is_one_way ? "," : "", nodes);
}

static void name_fault(const struct work *w, const struct fault_record *f, uint32_t leaders, struct disturbance *d) {
    const struct history *h = w->in->history;
    uint32_t slots = MIN(w->in->nodes + w->in->spares, NODES_MAX);
    d->hit = fault_nodes_hit(f, slots);
    name_class(w, f, d->hit, 0, d->name);
    name_class(w, f, d->hit, leaders, d->title);
    w->out->has_roles |= leaders != 0;

    if (spans_services(d->hit)) { /* 0.8.0 took their nodes for one cluster */
        const char *kind = history_text(h, f->name);
        struct node_roles roles = {d->hit & leaders, d->hit & ~leaders};
        string_append(d->former_title, sizeof d->former_title, "%.*s,", (int)fault_name_size(kind), kind);
        append_nodes(d->former_title, "", d->hit, first_nodes(w->in->nodes),
                     mask_count(leaders) == 1 ? roles : (struct node_roles){});
    } else {
        memcpy(d->former_title, d->title, sizeof d->title);
    }
    if (!w->out->has_single_faults) return;

    struct buffer label = {};
    fault_print_name(h, f, slots, &label);
    fault_print_roles(f, slots, leaders, &label);
    string_append(d->label, sizeof d->label, "%s%s", buffer_text(&label), f->affected ? "" : " (no effect)");
    buffer_free(&label);
}

/* Returns them in the order of their starts. */
static struct disturbance *list_disturbances(struct work *w, size_t *count) {
    const struct history *h = w->in->history;
    struct disturbance *all = xcalloc(h->faults_count + w->in->surges_count + (size_t)1, sizeof *all), *end = all;
    struct leaders_seen seen = {};
    w->out->has_single_faults = w->in->lists_faults && h->faults_count + w->in->surges_count <= SINGLE_FAULTS_MAX;
    for (const struct fault_record *f = h->faults; f && f < h->faults + h->faults_count; f++) {
        if (f->is_left_out) continue;
        *end = (struct disturbance){measured_span_of_fault(f, w->in->main_ns), .is_instant = fault_is_instant(f),
                                    .line = f->line};
        name_fault(w, f, leaders_before(h, f, &seen), end++);
    }
    for (uint32_t i = 0; i < w->in->surges_count; i++)
        *end++ = (struct disturbance){w->in->surges[i], "surge", "surge", "surge", "surge", .is_surge = true};
    *count = (size_t)(end - all);
    qsort(all, *count, sizeof *all, order_u64);

    for (struct disturbance *d = all; d < end; d++) {
        const struct disturbance *next = d;
        while (d->is_instant && next < end && next->when.start_ns < d->when.start_ns + INSTANT_NS) next++;
        if (d->is_instant && next < end) d->when.end_ns = MIN(d->when.end_ns, next->when.start_ns);
    }
    return all;
}

static int by_title(const void *left, const void *right) {
    return strcmp((*(const struct disturbance *const *)left)->title,
                  (*(const struct disturbance *const *)right)->title);
}

static int by_former_title(const void *left, const void *right) {
    return strcmp((*(const struct disturbance *const *)left)->former_title,
                  (*(const struct disturbance *const *)right)->former_title);
}

static void mark_if_cut(char *text, size_t size) {
    if (strlen(text) == size - 1) memcpy(text + size - sizeof "...", "...", sizeof "...");
}

/* Returns the only node that the only active fault hit, of the services that clients ask. */
static uint8_t only_node(const struct work *w, const struct disturbance **active, size_t count) {
    uint32_t hit = count == 1 ? active[0]->hit & w->asked : 0;
    return mask_count(hit) == 1 ? (uint8_t)__builtin_ctz(hit) : NODE_NONE;
}

/* Finds or adds the block of these simultaneous disturbances. The last block takes whatever does not fit. */
static uint32_t block_of(const struct work *w, const struct disturbance **active, size_t count, uint64_t at_ns) {
    struct result_block b = {.start_ns = at_ns, .is_surge = count == 1 && active[0]->is_surge};
    if (count == 1) b.line = active[0]->line;
    b.node = only_node(w, active, count);
    qsort(active, count, sizeof(const struct disturbance *), by_former_title);
    for (size_t i = 0; i < count && count <= NAMED_AT_ONCE_MAX; i++)
        string_append(b.former_title, sizeof b.former_title, "%s%s", i ? " + " : "", active[i]->former_title);
    qsort(active, count, sizeof(const struct disturbance *), by_title);
    for (size_t i = 0; i < count && count <= NAMED_AT_ONCE_MAX; i++) {
        string_append(b.name, sizeof b.name, "%s%s", i ? " + " : "", active[i]->name);
        string_append(b.title, sizeof b.title, "%s%s", i ? " + " : "", active[i]->title);
        if (w->out->has_single_faults) string_append(b.label, sizeof b.label, "%s%s", i ? " + " : "", active[i]->label);
    }
    if (count > NAMED_AT_ONCE_MAX) snprintf(b.title, sizeof b.title, "more than %u faults at once", NAMED_AT_ONCE_MAX);
    mark_if_cut(b.title, sizeof b.title);
    mark_if_cut(b.former_title, sizeof b.former_title);
    mark_if_cut(b.label, sizeof b.label);

    struct measured *m = w->out;
    for (uint32_t i = 1; i < m->blocks_count && !w->out->has_single_faults; i++)
        if (strcmp(m->blocks[i].title, b.title) == 0) return i;
    if (m->blocks_count == BLOCKS_MAX) return BLOCKS_MAX - 1;
    if (m->blocks_count == BLOCKS_MAX - 1) b = (struct result_block){.title = "other faults", .start_ns = at_ns};
    b.recovery_ms = NAN; /* until a fault of the block ends */
    m->blocks[m->blocks_count] = b;
    return m->blocks_count++;
}

static void add_period(struct periods *all, uint64_t start_ns, uint32_t block, uint8_t node) {
    ARRAY_ROOM(all->items, all->count, all->capacity);
    all->items[all->count++] = (struct block_period){start_ns, block, node};
}

/* A system whose tail is slow even without a fault would otherwise never seem to recover. */
static uint64_t slow_latency_ns(const struct work *w, uint64_t calm_until_ns, struct normal_duration normal) {
    uint64_t ns = default_threshold(normal).ns;
    for (const struct due_operation *r = w->due->ops; r < w->due->ops + w->due->count; r++) {
        if (r->due_ns >= calm_until_ns) break;
        if (r->due_ns >= w->in->warmup_ns && r->due_ns + r->latency_ns < calm_until_ns) ns = MAX(ns, r->latency_ns);
    }
    return ns;
}

/* Extends the last period by its recovery. A request that is due shortly before the end of `calm` tells nothing,
 * because the next fault may be what slows it. */
static void recover(struct work *w, struct span calm) {
    struct result_block *b = &w->out->blocks[w->periods.items[w->periods.count - 1].block];
    uint64_t until_ns = calm.start_ns;
    bool is_slow = false;
    BISECT(size_t, at, 0, w->due->count, w->due->ops[at].due_ns < calm.start_ns);
    for (const struct due_operation *r = w->due->ops + at; r < w->due->ops + w->due->count; r++) {
        if (r->due_ns + w->slow_ns >= calm.end_ns || r->due_ns >= until_ns + CALM_GAP_NS) break;
        is_slow = r->latency_ns > w->slow_ns;
        if (is_slow) until_ns = r->due_ns + 1;
    }

    bool never_recovers = is_slow && until_ns + CALM_GAP_NS + w->slow_ns >= calm.end_ns;
    if (never_recovers) until_ns = calm.end_ns;
    b->never_recovered |= never_recovers;
    b->recovery_ms = fmax(b->recovery_ms, (double)(until_ns - calm.start_ns) / 1e6);
    if (until_ns < calm.end_ns) add_period(&w->periods, until_ns, CALM_BLOCK, NODE_NONE);
}

static uint32_t nodes_asked(const struct history *h) {
    uint32_t tried = 0, asked = 0;
    for (uint32_t i = 0; i < h->tries_count; i++)
        if (h->tries[i].node < NODES_MAX) tried |= 1u << h->tries[i].node;
    EACH_PLACE(node, tried) asked |= node_siblings(node);
    return asked;
}

/*| @term blocks [checks/metric-definitions]
 *| How the [table of a result](comparisons.md#the-table) divides the requests after the warm-up.
 *|
 *| A request belongs to the faults and surges during which it was due. Each combination of them is a block. If none
 *| was active, but one began before the request's latency ended, it belongs to that. All others are in "no fault".
 *|
 *| - A block is named after the kind of fault and the role of the nodes that it hit. A fault of links hits the nodes
 *|   that have the most affected links, such as the smaller side of a partition. A node has a role only if its
 *|   service has several nodes and a leader.
 *| - A fault of under 10 ms counts for 1 s, or until the next one begins. Starts and ends that follow another within
 *|   10 ms count as simultaneous with it.
 *| - When the last active fault ends, its block goes on while the system *recovers*: up to the last slow request that
 *|   was due less than 1 s after that end or after the previous slow request. A request is *slow* if its latency
 *|   exceeds both the default that the `normal-duration` gives, and the longest latency between the warm-up and the
 *|   first fault.
 *| - Requests that were due within that latency of the next fault or of the end do not count as slow or fast. If the
 *|   last one before them was slow, and due within 1 s of them, the block lasts until that fault or end.
 *| - A block's throughput is the number of answers during its time, divided by that time. In an open loop, it counts
 *|   no more answers than the block has requests that were due after the warm-up.
 *| - A block has the longest of its recoveries, the median of its failovers, and the longest `outage` that overlaps it.
 *|   The first normal duration of an outage does not count for that, but its last moment does. "no fault" has only
 *|   outages of its own.
 *| - A latency report gives each fault a block of its own, under the fault's name, if the run has at most 11.
 *| - More than three simultaneous faults share one block. So do all combinations after the first 22. */
struct periods periods_find(const struct measure_input *in, const struct due_operations *due,
                            struct normal_duration normal, struct measured *out) {
    struct work w = {in, due, out, .asked = nodes_asked(in->history)};
    size_t count, next = 0, active_count = 0;
    struct disturbance *all = list_disturbances(&w, &count);
    const struct disturbance **active = xmalloc((count + 1) * sizeof(const struct disturbance *));
    if (count) w.slow_ns = slow_latency_ns(&w, all[0].when.start_ns, normal);
    out->blocks[out->blocks_count++] = (struct result_block){.title = "no fault"};
    add_period(&w.periods, 0, CALM_BLOCK, NODE_NONE);

    for (;;) {
        uint64_t at_ns = next < count ? all[next].when.start_ns : UINT64_MAX;
        for (size_t i = 0; i < active_count; i++) at_ns = MIN(at_ns, active[i]->when.end_ns);
        if (at_ns >= in->main_ns) break;

        while (next < count && all[next].when.start_ns < at_ns + INSTANT_NS) active[active_count++] = &all[next++];
        for (size_t i = active_count; i-- > 0;)
            if (active[i]->when.end_ns < at_ns + INSTANT_NS) active[i] = active[--active_count];
        if (active_count)
            add_period(&w.periods, at_ns, block_of(&w, active, active_count, at_ns),
                       only_node(&w, active, active_count));
        else if (w.periods.items[w.periods.count - 1].block != CALM_BLOCK)
            recover(&w, (struct span){at_ns, MIN(next < count ? all[next].when.start_ns : UINT64_MAX, in->main_ns)});
    }
    free(active);
    free(all);
    return w.periods;
}
