/* Snapshot isolation for lists whose last appends nobody has read. Reads give no order to these appends, but the
 * transactions that made them must not overlap: one commits before the other starts. So the history is valid if and
 * only if the graph of starts and commits has a topological order without such an overlap.
 *
 * The search keeps one topological order. For each overlap in it, it adds an edge from the commit of one transaction to
 * the start of the other, and repairs the order (Marchetti-Spaccamela, Nanni and Rohnert, Inf. Process. Lett. 1996). If
 * the edge closes a cycle either way, it takes back the latest edge on those cycles (Prosser, Comput. Intell. 1993). */
#include "checkers/transactions/internal.h"

struct added_edge {
    uint32_t first, second; /* transactions: the first commits before the second starts */
    uint32_t sibling;       /* the edge that was added to the same commit before; NONE */
    uint32_t reasons_first; /* its part of `reasons` ends where that of the next edge begins */
    bool forced;            /* the opposite edge is impossible, because of the edges in `reasons` */
    bool blamed;
};

struct numbers {
    uint32_t *of, count, capacity;
};

struct schedule {
    struct view view;
    const struct tables *t;
    struct memory memory;
    uint32_t nodes;
    uint32_t *position, *node_at; /* the topological order */
    uint32_t *last_edge;          /* by transaction: the latest edge added to its commit; NONE */
    uint32_t *writers;            /* of the entries of t->next */
    uint32_t *queue;
    uint32_t *parent, *parent_edge; /* by node: how it was reached; parent is NONE between two searches */
    struct added_edge *edges;
    uint32_t edges_count, edges_capacity;
    struct numbers reasons, blamed; /* of edges */
};

static void numbers_add(struct numbers *n, uint32_t number, struct budget *b) {
    if (BUDGET_ROOM(b, n->of, n->count, n->capacity)) n->of[n->count++] = number;
}

static uint32_t commit_of(const struct schedule *s, uint32_t txn) {
    return view_source(&s->view, txn);
}

static bool allocate(struct schedule *s) {
    const struct tables *t = s->t;
    s->position = memory_take(&s->memory, s->nodes, sizeof *s->position);
    s->node_at = memory_take(&s->memory, s->nodes, sizeof *s->node_at);
    s->queue = memory_take(&s->memory, s->nodes, sizeof *s->queue);
    s->parent = memory_nones(&s->memory, s->nodes, sizeof *s->parent);
    s->parent_edge = memory_take(&s->memory, s->nodes, sizeof *s->parent_edge);
    s->last_edge = memory_nones(&s->memory, t->count, sizeof *s->last_edge);
    s->writers = memory_take(&s->memory, t->next_first[t->versions], sizeof *s->writers);
    if (t->budget->state != BUDGET_LEFT) return false;
    for (uint32_t n = 0; n < t->next_first[t->versions]; n++) s->writers[n] = t->writer[NEXT_VERSION(t->next[n])];
    return true;
}

/* Transactions start in the order of their invocations where the graph allows it, and commit as soon as they can. That
 * leaves few overlaps, and each can be repaired nearby. False: the graph has a cycle, or the budget is spent. */
static bool sort_topologically(struct schedule *s) {
    uint32_t *waits = memory_zeros(&s->memory, s->nodes, sizeof *waits), placed = 0, done = 0;
    if (!waits) return false;
    for (uint32_t node = 0; node < s->nodes && !budget_spent(s->t->budget); node++)
        for (uint32_t at = 0, to; (to = view_step(&s->view, node, &at).node) != NONE;) waits[to]++;
    for (uint32_t turn = 0; turn < s->nodes; turn++) {
        uint32_t node = (turn + s->t->count) % s->nodes; /* starts last */
        waits[node]++;
        s->queue[turn] = node;
    }
    for (uint32_t turn = 0; turn < s->nodes && !budget_spent(s->t->budget); turn++) {
        if (--waits[s->queue[turn]] == 0) s->node_at[placed++] = s->queue[turn];
        for (; done < placed && !budget_spent(s->t->budget); done++) {
            uint32_t node = s->node_at[done];
            s->position[node] = done;
            for (uint32_t at = 0, to; (to = view_step(&s->view, node, &at).node) != NONE;)
                if (--waits[to] == 0) s->node_at[placed++] = to;
        }
    }
    return done == s->nodes;
}

static void reach(struct schedule *s, uint32_t from, uint32_t to, uint32_t edge, uint32_t last, uint32_t *count) {
    if (s->parent[to] != NONE || s->position[to] > last) return;
    s->parent[to] = from;
    s->parent_edge[to] = edge;
    s->queue[(*count)++] = to;
}

/* Queues what can be reached from the node, up to a position in the order. Returns how many nodes. */
static uint32_t reach_all(struct schedule *s, uint32_t from, uint32_t last) {
    uint32_t count = 0, commits = commit_of(s, 0);
    reach(s, from, from, NONE, last, &count);
    for (uint32_t i = 0; i < count && !budget_spent(s->t->budget); i++) {
        uint32_t node = s->queue[i], at = 0;
        for (uint32_t to; (to = view_step(&s->view, node, &at).node) != NONE;) reach(s, node, to, NONE, last, &count);
        (void)budget_spent_by(s->t->budget, at);
        if (node < commits) continue;
        for (uint32_t e = s->last_edge[node - commits]; e != NONE; e = s->edges[e].sibling)
            reach(s, node, s->edges[e].second, e, last, &count);
    }
    return count;
}

/* Moves the nodes that were reached behind the others between the two positions. */
static void move_behind(struct schedule *s, uint32_t first, uint32_t last) {
    uint32_t moved = 0;
    for (uint32_t p = first; p <= last; p++) {
        uint32_t node = s->node_at[p];
        if (s->parent[node] != NONE)
            s->queue[moved++] = node;
        else
            s->node_at[p - moved] = node;
    }
    memcpy(s->node_at + last + 1 - moved, s->queue, moved * sizeof *s->queue);
    for (uint32_t p = first; p <= last; p++) s->position[s->node_at[p]] = p;
    (void)budget_spent_by(s->t->budget, last - first);
}

static void blame(struct schedule *s, uint32_t edge) {
    if (edge == NONE || s->edges[edge].blamed) return;
    s->edges[edge].blamed = true;
    numbers_add(&s->blamed, edge, s->t->budget);
}

/* Changes the order so that one transaction commits before the other starts. False: that would close a cycle, whose
 * added edges are blamed. */
static bool put_before(struct schedule *s, uint32_t first, uint32_t second) {
    uint32_t commit = commit_of(s, first);
    if (s->position[commit] < s->position[second]) return true;
    uint32_t count = reach_all(s, second, s->position[commit]);
    bool cycle = s->parent[commit] != NONE;
    for (uint32_t node = commit; cycle && node != second; node = s->parent[node]) blame(s, s->parent_edge[node]);
    if (!cycle) move_behind(s, s->position[second], s->position[commit]);
    for (uint32_t i = 0; i < count; i++) s->parent[s->queue[i]] = NONE;
    return !cycle;
}

/* The edges that are blamed so far become its reasons. */
static void push_edge(struct schedule *s, uint32_t first, uint32_t second, bool forced) {
    struct added_edge edge = {first, second, s->last_edge[first], s->reasons.count, forced, false};
    for (uint32_t i = 0; i < s->blamed.count; i++) {
        s->edges[s->blamed.of[i]].blamed = false;
        numbers_add(&s->reasons, s->blamed.of[i], s->t->budget);
    }
    s->blamed.count = 0;
    if (!BUDGET_ROOM(s->t->budget, s->edges, s->edges_count, s->edges_capacity)) return;
    s->last_edge[first] = s->edges_count;
    s->edges[s->edges_count++] = edge;
}

/* Takes edges back, up to the latest blamed one that was a free choice, and returns that. NULL: there is none. */
static const struct added_edge *take_back(struct schedule *s) {
    const struct added_edge *choice = nullptr;
    while (!choice && s->edges_count) {
        const struct added_edge *e = &s->edges[--s->edges_count];
        s->last_edge[e->first] = e->sibling;
        for (uint32_t i = e->reasons_first; e->blamed && i < s->reasons.count; i++) blame(s, s->reasons.of[i]);
        s->reasons.count = e->reasons_first;
        if (e->blamed && !e->forced) choice = e;
    }
    uint32_t kept = 0;
    for (uint32_t i = 0; i < s->blamed.count; i++)
        if (s->blamed.of[i] < s->edges_count) s->blamed.of[kept++] = s->blamed.of[i];
    s->blamed.count = kept;
    return choice;
}

/* Separates two transactions, or reverses an earlier choice that prevents it. False: no choices can separate all. */
static bool separate(struct schedule *s, uint32_t first, uint32_t second) {
    bool forced = false;
    while (!put_before(s, first, second) && s->t->budget->state == BUDGET_LEFT) {
        const struct added_edge *failed =
            forced ? take_back(s) : &(struct added_edge){.first = first, .second = second};
        if (!failed) return false;
        first = failed->second;
        second = failed->first;
        forced = true;
    }
    push_edge(s, first, second, forced);
    return true;
}

static bool starts_earlier(const void *context, uint32_t a, uint32_t b) {
    const uint32_t *position = context;
    return position[a] < position[b];
}

/* Finds two transactions that overlap and appended behind the version; the first is the one that commits first. */
static bool find_overlap(struct schedule *s, uint32_t version, uint32_t *first, uint32_t *second) {
    const struct tables *t = s->t;
    uint32_t *writers = s->writers + t->next_first[version],
             count = t->next_first[version + 1] - t->next_first[version];
    if (budget_spent_by(t->budget, 1 + count) || count < 2) return false;
    if (!sort_numbers(writers, count, starts_earlier, s->position, t->budget)) return false;
    for (uint32_t i = 1; i < count; i++) {
        uint32_t a = writers[i - 1], b = writers[i], commit = s->position[commit_of(s, a)];
        if (a == b || commit < s->position[b]) continue;
        *first = commit < s->position[commit_of(s, b)] ? a : b;
        *second = *first == a ? b : a;
        return true;
    }
    return false;
}

/* A repair may cause an overlap elsewhere, so it goes on until a whole pass finds none. */
static bool separate_all(struct schedule *s) {
    for (bool repaired = true; repaired && s->t->budget->state == BUDGET_LEFT;) {
        repaired = false;
        for (uint32_t version = 0, first, second; version < s->t->versions; version++) {
            while (find_overlap(s, version, &first, &second)) {
                if (!separate(s, first, second)) return false;
                repaired = true;
            }
        }
    }
    return true;
}

enum decision order_unread_appends(const struct graph *g, enum order order) {
    const struct tables *t = g->t;
    struct schedule s = {.view = {.g = g, .kinds = KINDS_ALL, .order = order, .snapshots = true},
                         .t = t,
                         .memory = {.budget = t->budget}};
    s.nodes = view_nodes(&s.view);
    bool found = allocate(&s) && sort_topologically(&s) && separate_all(&s);
    memory_free(&s.memory);
    free(s.edges);
    free(s.reasons.of);
    free(s.blamed.of);
    if (t->budget->state != BUDGET_LEFT) return UNDECIDED;
    return found ? DECIDED_VALID : DECIDED_INVALID;
}
