/* Splits the time of a request along its critical path. Each message, sync and timer is a *wait*, which remembers the
 * wait whose end caused it. The critical path is the chain of causes that leads from the answer back to the request.
 *
 * A node serves several inputs at once: with the sync that follows a running one, and at the end of a turn. Such a
 * *batch* has all these inputs as its causes, and each request has its own way through it. For example:
 *
 *     reply for A   sync 1 ------------>
 *           reply for B ................ sync 2 ------------> answer to B
 *
 * The end of sync 1 starts sync 2, but B's path leads to its own reply, and not to A's. Under load, many chains lead
 * back to a request through other requests' batches. Those are detours, so the search takes the shortest chain. */
#include <sys/param.h>

#include "harness/worlds/sim/sim_internal.h"

enum { WAITS_KEPT = 1 << 18 };   /* about a second of a saturated cluster */
enum { SEARCHED_MAX = 1 << 10 }; /* for one request; after that, each batch counts as caused by its trigger */

/* The oldest waits are overwritten. Returns NULL for those, and for NO_WAIT. */
static struct wait *find_wait(const struct critical_paths *p, uint64_t id) {
    return id == NO_WAIT || p->count - id >= WAITS_KEPT ? nullptr : &p->waits[id % WAITS_KEPT];
}

uint64_t path_record_wait(struct critical_paths *p, struct wait w) {
    if (!p->waits) p->waits = xmalloc(WAITS_KEPT * sizeof *p->waits);
    p->waits[++p->count % WAITS_KEPT] = w;
    return p->count;
}

void path_record_input(struct sim_node *n, uint64_t wait) {
    struct wait *w = find_wait(&n->sim->paths, wait);
    if (!w) return;
    w->taken_ns = n->sim->now_ns;
    if (w->kind == WAIT_REQUEST) return; /* one request is not on the path of another */
    w->inputs = n->sim->paths.latest_input[n->id];
    n->sim->paths.latest_input[n->id] = wait;
    if (w->part == PART_DISK) n->sim->paths.latest_sync[n->id] = wait;
}

uint64_t path_add_batch(struct sim_node *n, enum latency_part part, uint64_t from_ns, uint64_t to_ns) {
    struct sim *s = n->sim;
    return path_add_wait(s, (struct wait){from_ns, to_ns, s->paths.cause, part, n->id, WAIT_BATCH,
                                          .taken_ns = s->now_ns, .inputs = s->paths.latest_input[n->id]});
}

/* A sync that begins as soon as the last one has ended is for the inputs that came in the meantime. */
uint64_t path_cause_of_sync(struct sim_node *n) {
    const struct wait *last = find_wait(&n->sim->paths, n->sim->paths.latest_sync[n->id]);
    if (!last || last->taken_ns < (n->has_costs ? n->processor.turn_ns : n->sim->now_ns)) return n->sim->paths.cause;
    return path_add_batch(n, PART_DISK, last->start_ns, last->end_ns);
}

struct search { /* breadth first, from the answer */
    struct critical_paths *paths;
    const struct wait *request;
    uint32_t count;
    struct step {
        const struct wait *wait;
        uint32_t effect; /* the index of the step that it caused */
    } steps[SEARCHED_MAX];
};

static void visit(struct search *s, struct wait *w, uint32_t effect) {
    if (!w || w->search == s->paths->searches || s->count == SEARCHED_MAX) return;
    if (w != s->request && (w->kind == WAIT_BATCH ? w->taken_ns : w->start_ns) < s->request->taken_ns) return;
    w->search = s->paths->searches;
    s->steps[s->count++] = (struct step){w, effect};
}

/* Returns the step at which the shortest chain reaches the request or its batch, or NULL. */
static const struct step *search_request(struct search *s, uint64_t answer) {
    s->paths->searches++;
    visit(s, find_wait(s->paths, answer), 0);
    for (uint32_t i = 0; i < s->count; i++) {
        const struct wait *w = s->steps[i].wait;
        if (w == s->request) return &s->steps[i];
        if (w->kind != WAIT_BATCH) {
            visit(s, find_wait(s->paths, w->cause), i);
            continue;
        }
        if (w->node == s->request->node && w->start_ns <= s->request->taken_ns) return &s->steps[i];

        /* A busy disk's syncs form a chain back to any request, which would hide the request's messages. */
        for (struct wait *in = find_wait(s->paths, w->inputs); in && in->taken_ns >= w->start_ns;
             in = find_wait(s->paths, in->inputs))
            if (w->part != PART_DISK || in->part != PART_DISK) visit(s, in, i);
    }
    return nullptr;
}

/* Adds the chain from that step to the answer. No wait covers the time in which a node works, or in which its input
 * waits for it, so the CPU gets the gaps. */
static void add_chain(const struct search *s, const struct step *step, uint64_t now_ns, struct try_parts *parts) {
    uint64_t at_ns = s->request->end_ns;
    for (;; step = &s->steps[step->effect]) {
        uint64_t start_ns = MAX(step->wait->start_ns, at_ns), end_ns = MAX(step->wait->end_ns, start_ns);
        parts->ns[PART_CPU] += start_ns - at_ns;
        parts->ns[step->wait->part] += end_ns - start_ns;
        at_ns = end_ns;
        if (step == s->steps) break;
    }
    assert(at_ns == now_ns);
}

/* Returns the wait, or for a batch its trigger. A chain ends at any request. */
static const struct wait *trigger_of(const struct critical_paths *p, uint64_t id) {
    const struct wait *w = find_wait(p, id);
    while (w && w->kind == WAIT_BATCH) w = find_wait(p, w->cause);
    return w && w->kind != WAIT_REQUEST ? w : nullptr;
}

/* A chain that was already under way when the node took the request belongs to an earlier round of messages, until it
 * comes to that node. Returns that time, or taken_ns. */
static uint64_t own_start_ns(const struct critical_paths *p, uint64_t answer, uint64_t taken_ns, uint8_t node) {
    uint64_t at_node_ns = taken_ns;
    for (const struct wait *w = trigger_of(p, answer); w && w->end_ns > taken_ns; w = trigger_of(p, w->cause)) {
        if (w->node == node) at_node_ns = w->end_ns;
        if (w->start_ns < taken_ns && w->part == PART_NETWORK) return at_node_ns;
    }
    return taken_ns;
}

/* If no chain leads back to the request, it waited for something else: a timer, an earlier round, or a command that
 * conflicts with it. */
static void add_other_chain(const struct sim *s, uint64_t answer, uint64_t taken_ns, uint8_t node,
                            struct try_parts *parts) {
    const struct critical_paths *p = &s->paths;
    uint64_t end_ns = s->now_ns, own_ns = own_start_ns(p, answer, taken_ns, node);
    for (const struct wait *w = trigger_of(p, answer); w && w->end_ns > own_ns; w = trigger_of(p, w->cause)) {
        uint64_t start_ns = MAX(w->start_ns, own_ns);
        assert(w->end_ns <= end_ns);
        parts->ns[PART_CPU] += end_ns - w->end_ns;
        parts->ns[w->part] += w->end_ns - start_ns;
        end_ns = start_ns;
    }
    parts->ns[PART_QUEUE] += end_ns - taken_ns;
}

static const struct sent_request *request_of(const struct sim_client *c, uint64_t token) {
    const struct sent_request *r =
        c->request.token == token || !c->earlier ? &c->request : &c->earlier[token % TRIES_KEPT];
    return r->token == token ? r : nullptr;
}

/* The path is that of the try whose result the client takes, which need not be its latest. */
void path_split(struct sim *s, struct sim_client *c, uint64_t token, uint64_t answer) {
    const struct sent_request *sent = request_of(c, token);
    const struct try_record *try = &c->slot.try;
    struct try_parts *parts = &c->slot.parts;
    if (parts->op != try->op) *parts = (struct try_parts){.op = try->op};
    if (!sent) return;

    /* The path of a request to all nodes leads through the leader's copy, unless that was lost or not needed. */
    if (sent->wait == NO_WAIT || sent->arrives_ns > s->now_ns) {
        add_other_chain(s, answer, sent->sent_ns, try->node, parts);
        return;
    }
    parts->ns[PART_NETWORK] += sent->arrives_ns - sent->sent_ns;

    struct search search; /* too large to clear for each request */
    search.paths = &s->paths;
    search.request = find_wait(&s->paths, sent->wait);
    search.count = 0;
    const struct step *first = search.request ? search_request(&search, answer) : nullptr;
    if (first) {
        add_chain(&search, first, s->now_ns, parts);
        return;
    }
    if (!search.request || search.count == SEARCHED_MAX) world_note(&s->world, NOTE_ESTIMATED_PARTS);
    uint64_t taken_ns = search.request ? MAX(search.request->taken_ns, sent->arrives_ns) : sent->arrives_ns;
    parts->ns[PART_CPU] += taken_ns - sent->arrives_ns;
    add_other_chain(s, answer, taken_ns, try->node, parts);
}
