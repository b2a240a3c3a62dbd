/* Finds where harrow's own clients, and not the system, decided what became of the requests. */
#include <stdlib.h>
#include <sys/param.h>

#include "history/figures/figures.h"

#define STUCK_FACTOR 2u      /* a node that is less slow than this against another is merely busy */
#define AFFECTED_PERMILLE 5u /* half of the least difference that a comparison ranks */

struct pool {               /* the clients of a region that have the same own node */
    uint32_t last;          /* the highest of them */
    uint64_t full_until_ns; /* none is free before this time */
    uint64_t latest_ns;     /* how long their latest operation took */
};
struct region_pools {
    struct pool pools[NODES_MAX];
    uint32_t count, first_client, turn;
};

/* The clients of a region have consecutive numbers, and take its nodes in turn. The caller frees the array. */
static struct region_pools *list_pools(const struct measure_input *in) {
    struct region_pools *all = xcalloc(MAX(in->regions_count, 1), sizeof *all);
    for (uint32_t node = 0; node < in->nodes; node++) all[in->region_of_client ? in->region_of_node[node] : 0].count++;
    for (uint32_t client = 0; client < in->clients; client++) {
        uint32_t region = in->region_of_client ? in->region_of_client[client] : 0;
        struct region_pools *own = &all[region];
        if (region && client && in->region_of_client[client - 1] != region) own->first_client = client;
        if (own->count) own->pools[(client - own->first_client) % own->count].last = client;
    }
    return all;
}

/* A request takes the free client with the lowest number, so this search usually ends at its first step. */
static uint64_t first_free_ns(const struct region_pools *region, const struct pool *p, const uint64_t *free_ns,
                              uint64_t now_ns) {
    uint64_t first_ns = UINT64_MAX;
    for (int64_t client = p->last; client >= region->first_client && first_ns > now_ns; client -= region->count)
        first_ns = MIN(first_ns, free_ns[client]);
    return first_ns;
}

/*| @term diverted-requests [checks/metric-definitions]
 *| Requests that avoid a stalled node only because all clients of that node are busy.
 *|
 *| The requests of a region take its nodes in turn, unless clients are pinned. If a node has no free client, a client
 *| of another node sends the request. For example, a node with 7 clients is cut off. Only 7 requests then wait for a
 *| timeout, although 33 were meant for it. So too few clients can also make a system look better than it is.
 *|
 *| Such a request is *diverted* if the latest operation of the busy clients took more than twice as long as the request
 *| itself, plus 10 ms. With n diverted requests, a percentile is marked `~` if the latency n ranks above it is more
 *| than 10 % higher. */
void mark_diverted(struct due_operations *d, const struct measure_input *in) {
    const struct history *h = in->history;
    if (!in->nodes || !in->clients || in->pinned_nodes || h->loops != LOOP_OPEN) return;

    struct region_pools *all = list_pools(in);
    uint64_t *free_ns = xcalloc(in->clients, sizeof *free_ns);
    for (struct due_operation *r = d->ops; r < d->ops + d->count; r++) {
        struct region_pools *region = &all[r->region];
        uint32_t client = h->process[r->op] % in->clients;
        free_ns[client] = MAX(r->sent_ns, h->status[r->op] == OP_PENDING ? in->main_ns : h->complete_ns[r->op]);
        uint64_t took_ns = free_ns[client] - r->sent_ns;
        if (free_ns[client] > in->warmup_ns) d->stuck_ns = MAX(d->stuck_ns, took_ns);
        if (region->count < 2) continue;

        const struct pool *meant = &region->pools[region->turn++ % region->count];
        r->diverted = meant->full_until_ns > r->sent_ns && meant->latest_ns > STUCK_FACTOR * took_ns + QUEUED_MIN_NS;

        struct pool *own = &region->pools[(client - region->first_client) % region->count];
        own->latest_ns = took_ns;
        own->full_until_ns = first_free_ns(region, own, free_ns, r->sent_ns);
    }
    free(free_ns);
    free(all);
}

struct tally {
    uint64_t due, without_client, timeouts;
};

static void count_request(const struct measure_input *in, const struct due_operation *r, struct tally *t) {
    if (!is_after_start(r, in->warmup_ns)) return;
    t->due += r->count;
    if (r->queued || r->diverted) t->without_client += r->count;
    if (r->timeout) t->timeouts += r->count;
}

static struct client_effects effects_of(struct tally t) {
    return (struct client_effects){.too_few = 1000 * t.without_client > AFFECTED_PERMILLE * t.due,
                                   .timeouts = 1000 * t.timeouts > AFFECTED_PERMILLE * t.due};
}

static struct tally tally_in_faults(const struct measure_input *in, const struct due_operations *d, const char *kind) {
    const struct history *h = in->history;
    struct tally t = {};
    size_t at = 0;
    for (const struct fault_record *f = h->faults; f < h->faults + h->faults_count; f++) {
        if (strncmp(history_text(h, f->name), kind, MEASURE_NAME_BYTES - 1) != 0) continue;
        struct span when = measured_span_of_fault(f, in->main_ns);
        for (; at < d->count && d->ops[at].due_ns < when.end_ns; at++)
            if (d->ops[at].due_ns >= when.start_ns) count_request(in, &d->ops[at], &t);
    }
    return t;
}

bool measure_client_effects(const struct measure_input *in, const struct due_operations *d, struct measured *out) {
    struct tally all = {}, by_region[MEASURE_REGIONS_MAX] = {}, by_block[BLOCKS_MAX] = {};
    for (const struct due_operation *r = d->ops; r < d->ops + d->count; r++) {
        count_request(in, r, &all);
        count_request(in, r, &by_region[r->region]);
        count_request(in, r, &by_block[r->block]);
    }
    out->effects = effects_of(all);

    bool too_few = out->effects.too_few;
    for (uint32_t i = 0; i < out->regions_count; i++) {
        out->region_effects[i] = effects_of(by_region[i]);
        too_few |= out->region_effects[i].too_few;
    }
    for (uint32_t i = 0; i < out->fault_kinds_count; i++) {
        out->fault_effects[i] = effects_of(tally_in_faults(in, d, out->fault_kinds[i]));
        too_few |= out->fault_effects[i].too_few;
    }
    for (struct result_block *b = out->blocks; b < out->blocks + out->blocks_count; b++) {
        b->effects = effects_of(by_block[b - out->blocks]);
        too_few |= b->effects.too_few;
    }
    return too_few;
}
