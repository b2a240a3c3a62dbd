/* Execution (SOSP'13 4.3.2): a committed command runs when all that it depends on is committed; the strongly connected
 * components of the dependency graph run in topological order, those in a component by seq, then replica, then number.
 * Tarjan's algorithm (1972) finds components in just that order. It keeps its own stack: a chain of dependencies may be
 * as long as all rows together.
 *
 * An edge leads to an instance that is among the dependencies and interferes; all replicas draw the same edges, because
 * whoever draws them has both commands committed.
 *
 * Pruning. Concurrent commands often depend on each other: a on b and b on a, b on c and c on b, and so on. While
 * conflicting commands keep arriving, this component never ends, and nothing is executed (Tollman, Park and Ousterhout,
 * "EPaxos Revisited", NSDI 2021). So of two commands that depend on each other, only the one that a component would run
 * later keeps its edge. Then a waits only until b is committed, and does not wait for c. This is safe:
 *
 * - Whether an edge is dropped depends only on the two committed commands, so all replicas still draw the same graph.
 * - Two interfering commands keep at least one edge. So one reaches the other, and all replicas run them in one order.
 * - A command is answered only when all that it reaches is committed. So it reaches no command that begins later, and
 *   the order respects real time.
 *
 * Pruning can order a component differently, and stored logs have commands that were executed without it. So an edge is
 * dropped only if it leads to a command whose seq is at least EPAXOS_SEQ_PRUNED, which is part of the committed value.
 * Commands that follow inherit such a seq, since seq only grows. */
#include "targets/protocols/epaxos/epaxos_internal.h"

enum { CHAIN_LONG = 8 }; /* commands that wait for one that is not committed */

/* A leader begins to give a seq of at least 2^62 when it has seen a chain of eight waiting commands. The invariant
 * `one order of what interferes` checks the argument above.
 *
 * The same switch changes how sessions are opened. Before it, an opening interferes with every write, because sessions
 * have consecutive numbers and an opening may expire any of them. After it, each replica numbers the sessions that it
 * opens, and an opening interferes only with its own session and the one that it expires (`targets/kv/kv.h`). */
bool execution_may_prune(const struct epaxos *e) {
    return e->met_long_chain && !PLANTED_BUG(e, never_prunes);
}

bool epaxos_is_committed(const struct epaxos *e, const struct instance *i) {
    return i->status >= EPAXOS_COMMITTED && i->commit_written <= e->durable_written;
}

void execution_advance(struct epaxos *e, uint8_t replica) {
    struct row *row = &e->rows[replica];
    while (row->committed < row->high) {
        const struct instance *next = epaxos_get(e, (struct epaxos_id){replica, row->committed + 1});
        if (!epaxos_is_committed(e, next)) break;
        row->committed++;
        if (next->entry_kind == ENTRY_NOOP && row->noop < row->committed) row->noop = row->committed;
    }
    while (row->frontier < row->high &&
           epaxos_get(e, (struct epaxos_id){replica, row->frontier + 1})->status == EPAXOS_EXECUTED)
        row->frontier++;
}

/* Whether the instance is still blocked by the dependency that the last search found. */
static bool is_blocked(const struct epaxos *e, const struct instance *i) {
    return i->waits_for.number > e->rows[i->waits_for.replica].committed && !PLANTED_BUG(e, executes_early);
}

/* Looks for a dependency that is not committed. */
static bool find_blocked(const struct epaxos *e, struct instance *i) {
    for (uint8_t r = 0; r < e->c.nodes && !is_blocked(e, i); r++)
        i->waits_for = (struct epaxos_id){r, epaxos_reach(&i->at, r)};
    return is_blocked(e, i);
}

static void execute(struct epaxos *e, struct instance *i, struct effects *fx) {
    struct row *row = &e->rows[i->id.replica];
    struct effect *effect = effect_add(fx, EFFECT_APPLY);
    effect->index = ++e->applied;
    effect->term = 1;
    effect->instance = epaxos_name(i->id);
    effect->entry_kind = i->entry_kind;
    if (i->entry_kind == ENTRY_COMMAND)
        effect->bytes = epaxos_command(e, i);
    else
        epaxos_forget(e, i);
    e->executed_bytes += effect->bytes.size;
    e->unreported_bytes += effect->bytes.size;
    effect->token = i->token;
    i->token = 0;
    i->status = EPAXOS_EXECUTED;
    epaxos_delist(e, &e->waiting, i);
    if (row->ceiling < i->id.number) row->ceiling = i->id.number;
    execution_advance(e, i->id.replica);
}

struct search {
    uint32_t frames, components, visited; /* how many frames and slots are on the two stacks; visits so far */
    struct effects *fx;
};

static void visit(struct epaxos *e, struct search *s, uint32_t slot) {
    struct instance *i = &e->instances[slot];
    i->visit_number = i->visit_low = ++s->visited;
    e->component[s->components++] = slot;
    e->frames[s->frames++] = (struct frame){.slot = slot, .next = e->rows[0].frontier + 1};
}

static bool executes_before(const struct epaxos *e, const struct instance *a, const struct instance *b) {
    if (a->at.seq != b->at.seq || PLANTED_BUG(e, orders_by_seq_alone)) return a->at.seq < b->at.seq;
    return a->id.replica != b->id.replica ? a->id.replica < b->id.replica : a->id.number < b->id.number;
}

static bool is_pruned(const struct epaxos *e, const struct instance *i, const struct instance *to) {
    return to->at.seq >= EPAXOS_SEQ_PRUNED && to->at.deps[i->id.replica] >= i->id.number && executes_before(e, i, to);
}

/* The next edge of the instance on top; NO_SLOT when there is none left. */
static uint32_t next_edge(struct epaxos *e, struct frame *f) {
    const struct instance *i = &e->instances[f->slot];
    while (f->replica < e->c.nodes) {
        struct epaxos_id id = {f->replica, f->next};
        if (id.number > epaxos_reach(&i->at, id.replica)) {
            f->replica++;
            f->next = f->replica < e->c.nodes ? e->rows[f->replica].frontier + 1 : 0;
            continue;
        }
        f->next++;
        const struct instance *to = epaxos_get(e, id);
        bool weak = id.number > i->at.deps[id.replica];
        if (to && weak && to->at.deps[i->id.replica] >= i->id.number) continue;
        if (to && to != i && epaxos_is_committed(e, to) && to->status == EPAXOS_COMMITTED &&
            to->entry_kind == ENTRY_COMMAND && !is_pruned(e, i, to) && epaxos_interfere(e, i, to))
            return epaxos_slot(e, id);
    }
    return NO_SLOT;
}

/* Runs what lies on the stack from `first` on, in order. */
static void execute_component(struct epaxos *e, struct search *s, uint32_t first) {
    uint32_t *slots = e->component + first, count = s->components - first;
    for (uint32_t k = 1; k < count; k++) {
        uint32_t slot = slots[k], at = k;
        const struct instance *i = &e->instances[slot];
        for (; at > 0 && executes_before(e, i, &e->instances[slots[at - 1]]); at--) slots[at] = slots[at - 1];
        slots[at] = slot;
    }
    for (uint32_t k = 0; k < count; k++) execute(e, &e->instances[slots[k]], s->fx);
    s->components = first;
}

static void leave(struct epaxos *e, struct search *s) {
    const struct instance *i = &e->instances[e->frames[--s->frames].slot];
    if (s->frames > 0) {
        struct instance *parent = &e->instances[e->frames[s->frames - 1].slot];
        if (parent->visit_low > i->visit_low) parent->visit_low = i->visit_low;
    }
    if (i->visit_low != i->visit_number) return;
    uint32_t first = s->components;
    while (e->component[first - 1] != epaxos_slot(e, i->id)) first--;
    execute_component(e, s, first - 1);
}

/* Executes the instance and what must come before it, unless some of that is not committed. */
static void search_from(struct epaxos *e, uint32_t root, struct effects *fx) {
    struct search s = {.fx = fx};
    struct epaxos_id missing = {};
    visit(e, &s, root);
    while (s.frames > 0) {
        struct frame *top = &e->frames[s.frames - 1];
        struct instance *i = &e->instances[top->slot];
        uint32_t slot = next_edge(e, top);
        if (slot == NO_SLOT) {
            leave(e, &s);
            continue;
        }
        struct instance *to = &e->instances[slot];
        if (to->visit_number > 0) {
            if (i->visit_low > to->visit_number) i->visit_low = to->visit_number;
        } else if (find_blocked(e, to)) {
            missing = to->waits_for;
            break;
        } else {
            visit(e, &s, slot);
        }
    }
    if (s.components >= CHAIN_LONG) e->met_long_chain = true;
    for (uint32_t k = 0; k < s.components; k++) { /* the remaining instances lead to the blocked one */
        struct instance *i = &e->instances[e->component[k]];
        i->visit_number = 0;
        i->waits_for = missing;
    }
}

void execution_run(struct epaxos *e, struct effects *fx) {
    if (e->receiving || e->installing) return; /* the state machine is about to be replaced */
    for (uint32_t slot = e->waiting.first; slot != NO_SLOT;) {
        struct instance *i = &e->instances[slot];
        uint32_t next = i->list_next;
        if (epaxos_is_committed(e, i) && !find_blocked(e, i)) {
            search_from(e, slot, fx);
            if (next != NO_SLOT && e->instances[next].status == EPAXOS_EXECUTED) next = e->waiting.first;
        }
        slot = next;
    }
    stability_on_executed(e, fx);
    epaxos_maybe_snapshot(e, fx);
}
