/* Collects facts: the requests of the clients, and their tries. */
#include "harness/run/facts/collect.h"

/* A bundled protocol gets this many election timeouts to replace a leader, since elections may end in a tie. */
#define FAILOVER_TIMEOUTS 10u

static uint64_t failover_ns(const struct runner *r, const struct target *t) {
    const struct world_config *w = &r->scenario->world;
    uint64_t elections_ns = FAILOVER_TIMEOUTS * w->election_timeout_ns, promised_ns = t->failover_ns;
    if (t->takes_settings) return elections_ns;
    /* A target file's promise is for its own timeouts, so it must grow with longer ones. */
    bool grows = promised_ns && t->takes_timeouts && w->timeouts_given && elections_ns > promised_ns;
    return grows ? elections_ns : promised_ns;
}

static int order_tries(const void *left, const void *right) {
    const struct request_try *a = left, *b = right;
    if (a->request != b->request) return a->request < b->request ? -1 : 1;
    return a->start_ns != b->start_ns ? order_u64(&a->start_ns, &b->start_ns) : order_u64(&a->end_ns, &b->end_ns);
}

/* The history lists the tries of each operation. An operation may be a recipe, whose requests follow each other. */
void collect_tries(struct facts *f) {
    const struct history *h = f->history;
    struct service_facts *s = &f->service;
    uint32_t *current = xcalloc(h->count + (size_t)1, sizeof *current); /* of each operation: a request plus one */
    uint32_t *next = xcalloc(s->requests_count + 1, sizeof *next);      /* likewise, of each request */
    for (uint32_t i = (uint32_t)s->requests_count; i-- > 0;) {
        next[i] = current[s->requests[i].op];
        current[s->requests[i].op] = i + 1;
    }

    struct request_try *tries = nullptr;
    size_t count = 0, capacity = 0;
    ARRAY_ROOM(tries, count, capacity);
    for (const struct try_record *t = h->tries; t < h->tries + h->tries_count; t++) {
        uint32_t *at = &current[t->op];
        if (!*at) continue; /* an extra read */
        while (next[*at - 1] && s->requests[next[*at - 1] - 1].sent_ns <= t->start_ns) *at = next[*at - 1];
        const struct request *request = &s->requests[*at - 1];
        bool is_only_try = t->start_ns == request->sent_ns && t->end_ns == request->ended_ns;
        if (is_only_try || request->ended_ns == UINT64_MAX || t->start_ns < request->sent_ns) continue;
        uint8_t node = request->last_node == NODE_NONE ? NODE_NONE : t->node;
        ARRAY_ROOM(tries, count, capacity);
        tries[count++] = (struct request_try){t->start_ns, t->end_ns, *at - 1, node};
    }
    free(next);
    free(current);

    qsort(tries, count, sizeof *tries, order_tries);
    s->tries = arena_copy(&f->arena, tries, count * sizeof *tries);
    s->tries_count = count;
    free(tries);
}

bool checks_need_tries(const struct runner *r) {
    for (const struct scenario_check *k = r->scenario->checks; k < r->scenario->checks + r->scenario->checks_count; k++)
        if (k->kind == CHECK_SERVICE && service_has(&k->service, TRAIT_NEEDS_TRIES)) return true;
    return !r->target->transparent; /* for `recovers` */
}

void collect_service(const struct runner *r, struct facts *f) {
    const struct world_config *w = &r->scenario->world;
    f->service =
        (struct service_facts){.requests = r->seen.requests.log,
                               .requests_count = r->seen.requests.count,
                               .last_calls = r->calls.log,
                               .last_calls_count = r->calls.count,
                               .several_leaders = r->target->several_leaders,
                               .failover_ns = failover_ns(r, r->target),
                               .assumed_failover_ns = shape_assumed_failover_ns(&r->declared.shape, r->target->file),
                               .retry_ns = client_try_timeout_ns(r),
                               .timeout_ns = w->op_timeout_ns,
                               .messages = r->seen.final.messages,
                               .clients = r->loop.clients,
                               .pinned = w->clients_pinned || w->clients_stay_on_side,
                               .regions = w->regions,
                               .surges = r->scenario->surges};
    uint32_t size = w->nodes - w->spares;
    uint32_t tolerated = r->target->transparent ? target_byzantine_max(r->target, size) : 0;
    if (tolerated) {
        f->service.byzantine_quorum = quorum_size(size, tolerated);
        f->service.correct_nodes = first_nodes(size) & ~world_byzantine_slots(r->world);
    }
    EACH_PLACE(node, first_nodes(services_size(&r->target->services))) {
        const struct target *own = target_of_node(r->target, node);
        f->service.with_several_leaders |= (uint32_t)own->several_leaders << node;
        f->service.failover_of_node_ns[node] = failover_ns(r, own);
    }
}
