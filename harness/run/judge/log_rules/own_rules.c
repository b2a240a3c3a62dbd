/* The rules that compare a node with its own past. Each series of reports has a memory of what the node last said.
 *
 * A start empties that memory, since a node may forget its commit index, its applied index, and whatever it had not
 * synced. Only what it has reported as durable is carried over, and not even that if harrow has changed its disk. */
#include "harness/run/judge/log_rules/internal.h"

#include <sys/param.h>

struct said { /* a value, and the report that had it */
    const struct node_state *by;
    uint64_t value;
    uint64_t term; /* of a vote, or in which the node led */
};

struct promised { /* what a node must still know after a restart */
    struct said term, vote, committed;
};

struct memory {
    struct promised own;
    struct indices {
        struct said commit, applied, commit_as_leader, match[NODES_MAX];
        struct said held; /* the highest committed entry that the log is known to have reached */
        uint64_t last;
    } indices;
};

struct walk {
    struct rule_search *search;
    struct memory *memories; /* by series */
    struct promised *durable;
    size_t durable_count, durable_capacity;
    struct map64 durable_indices;   /* by node and log */
    uint64_t forgets_ns[NODES_MAX]; /* from when on a place may have lost data by a fault, or have another node */
};

static void find_forgetting(struct walk *w) {
    const struct facts *f = w->search->facts;
    uint64_t *loses_data_ns = w->search->loses_data_ns;
    for (size_t node = 0; node < NODES_MAX; node++) loses_data_ns[node] = UINT64_MAX;
    for (size_t i = 0; i < f->exits.deliveries_count; i++) {
        const struct delivery *d = &f->exits.deliveries[i];
        if (d->node < NODES_MAX && (d->kind == DELIVERY_BAD_DATA || d->kind == DELIVERY_FALSE_SYNC))
            loses_data_ns[d->node] = MIN(loses_data_ns[d->node], f->history->faults[d->fault].start_ns);
    }
    memcpy(w->forgets_ns, loses_data_ns, sizeof w->forgets_ns);
    for (size_t i = 0; i < f->history->faults_count; i++)
        EACH_PLACE(node, f->scopes[i].changes_members ? f->scopes[i].nodes & first_nodes(NODES_MAX) : 0)
            w->forgets_ns[node] = MIN(w->forgets_ns[node], f->history->faults[i].start_ns);
}

static struct promised *durable_of(struct walk *w, const struct node_state *x) {
    bool is_new;
    uint64_t *at = map64_put(&w->durable_indices, hash_mix(x->log, x->node), &is_new);
    if (is_new) {
        ARRAY_ROOM(w->durable, w->durable_count, w->durable_capacity);
        w->durable[ *at = w->durable_count++] = (struct promised){};
    }
    return &w->durable[*at];
}

/* The other source may already have reported from the present start, and that need not be earlier than this report. */
static struct said from_earlier_start(struct said durable, const struct node_state *x) {
    return durable.by && durable.by->life < x->life ? durable : (struct said){};
}

static void begin_series(struct walk *w, struct memory *m, const struct node_state *x) {
    struct promised *durable = durable_of(w, x);
    if (x->from_ns >= w->forgets_ns[x->node]) return;
    m->own = (struct promised){from_earlier_start(durable->term, x), from_earlier_start(durable->vote, x),
                               from_earlier_start(durable->committed, x)};
    if (m->own.committed.by && m->own.committed.by->epoch != x->epoch) m->own.committed = (struct said){};
    m->indices.held = m->own.committed;
}

/* A service may answer `status` from a copy of its library's state, which is empty until the library has started. Its
 * log lines come from the store itself, so they would show a real loss. */
static bool may_be_unloaded(struct said promise, const struct node_state *x, uint64_t value) {
    return promise.by && promise.by->is_logged && !x->is_logged && value == 0;
}

static const char *restart_between(struct said old, const struct node_state *x) {
    return old.by->life == x->life ? "" : "; it had reported that as durable before it restarted";
}

static void test_monotonic(struct rule_search *s, enum log_rule rule, const char *what, struct said *old,
                           const struct node_state *x, uint64_t value) {
    s->found[rule].judged += x->is_repeated && rule_applies(s, rule, x->node); /* it did not fall in the next answer */
    if (old->by)
        test_rule(s, rule, value >= old->value, old->by, x, "the %s of %s fell to %lu from %lu%s", what,
                  node_name(x->node).text, value, old->value, restart_between(*old, x));
    *old = (struct said){x, value};
}

static void test_vote(struct rule_search *s, struct said *old, const struct node_state *x) {
    bool is_same_term = old->by && old->term == x->term;
    test_rule(s, RULE_ONE_VOTE, !is_same_term || old->value == x->vote, is_same_term ? old->by : x, x,
              "in term %lu, %s voted for %s, but earlier for %s%s", x->term, node_name(x->node).text,
              node_name(x->vote).text, node_name((uint32_t)old->value).text,
              is_same_term ? restart_between(*old, x) : "");
    *old = (struct said){x, x->vote, x->term};
}

static void note_commit(struct said *committed, const struct node_state *x) {
    if (highest_committed(x) > committed->value) *committed = (struct said){x, highest_committed(x)};
}

/* An answer may have read `last` before `commit`, so it is compared only with earlier answers.
 *
 * For example, a node reads last = 10, appends and commits entry 11, and then reads commit = 11. That answer is
 * correct. But a later answer with last = 10 has lost a committed entry.
 *
 * A line of the log store alone may lag behind those of the state machine: a leader can apply entry 11 before its own
 * store has entry 10. So such a line is compared only with the committed entries that the store has had. */
static void test_last(struct rule_search *s, struct memory *m, const struct node_state *x) {
    struct said *committed = &m->own.committed;
    bool is_of_store = x->is_logged && !(x->given & (STATE_BIT(COMMIT) | STATE_BIT(APPLIED)));
    if (x->is_logged) note_commit(committed, x);
    if (state_has(x, STATE_BIT(LAST)))
        m->indices.last = x->last;
    else if (state_has(x, STATE_BIT(DURABLE_LAST)))
        m->indices.last = x->durable_last;
    if (m->indices.last >= committed->value) m->indices.held = *committed;

    struct said owed = is_of_store ? m->indices.held : *committed;
    s->contexts[x - s->states].committed = owed.value;
    if (owed.by && state_has(x, STATE_BIT(LAST)) && !may_be_unloaded(owed, x, x->last))
        test_rule(s, RULE_COMMITTED_SURVIVE, x->last >= owed.value, owed.by, x,
                  "the log of %s ends at %lu, but it has committed %lu%s", node_name(x->node).text, x->last, owed.value,
                  restart_between(owed, x));
    note_commit(committed, x);
}

/* The only voter commits whatever it has, and that is safe. harrow does not know the voters while the cluster forms,
 * which is before time 0, or while they change. */
static bool may_be_only_voter(const struct facts *f, const struct node_state *from, const struct node_state *to) {
    for (size_t i = 0; i < f->history->faults_count; i++) {
        const struct fault_record *fault = &f->history->faults[i];
        if (f->scopes[i].changes_members && fault->start_ns <= to->to_ns && from->from_ns <= fault->end_ns) return true;
    }
    return from->voters < 2 || to->voters < 2 || from->from_ns == 0;
}

/* A new leader inherits a commit index of any term, so only an advance during its term counts. */
static void test_commit_as_leader(struct rule_search *s, struct said *old, const struct node_state *x) {
    bool has_advanced = old->by && old->term == x->term && x->commit > old->value;
    if (has_advanced && state_has(x, STATE_BIT(COMMIT_TERM)) && x->commit_term) {
        bool holds = x->commit_term >= x->term || may_be_only_voter(s->facts, old->by, x);
        test_rule(s, RULE_OWN_TERM_COMMIT, holds, old->by, x,
                  "%s, the leader of term %lu, advanced its commit index from %lu to %lu, an entry of term %lu",
                  node_name(x->node).text, x->term, old->value, x->commit, x->commit_term);
    }
    *old = (struct said){x, x->commit, x->term};
}

static void test_peer(struct walk *w, struct said *match, const struct node_state *x, const struct peer_progress *p) {
    struct rule_search *s = w->search;
    if (match->term != x->term || x->to_ns >= w->forgets_ns[p->node]) *match = (struct said){};
    struct said old = *match;
    if (p->has_match) *match = (struct said){x, p->match, x->term};
    if (p->has_match && old.by)
        test_rule(s, RULE_MONOTONIC_MATCH, p->match >= old.value, old.by, x,
                  "%s, the leader of term %lu, lowered its match index for %s to %lu from %lu", node_name(x->node).text,
                  x->term, node_name(p->node).text, p->match, old.value);

    /* An answer may have read `next` before `match`, so it is compared with the answer before it. If `match` has fallen
     * since, the other rule says so. */
    struct said bound = x->is_logged || (p->has_match && old.by && p->match < old.value) ? *match : old;
    if (p->has_next && bound.by)
        test_rule(s, RULE_NEXT_ABOVE_MATCH, p->next > bound.value, bound.by, x,
                  "%s, the leader of term %lu, has the next index %lu for %s, whose match index is %lu",
                  node_name(x->node).text, x->term, p->next, node_name(p->node).text, bound.value);
}

static void test_leader(struct walk *w, struct indices *m, const struct node_state *x) {
    const struct peer_progress *peers = w->search->facts->states.reported.peers;
    if (state_has(x, STATE_BIT(COMMIT))) test_commit_as_leader(w->search, &m->commit_as_leader, x);
    for (size_t i = x->peers_first; i < (size_t)x->peers_first + x->peers_count; i++)
        test_peer(w, &m->match[peers[i].node], x, &peers[i]);
}

/* A durable entry that is not committed may be replaced, so only those count that are both. */
static void note_durable(struct walk *w, const struct node_state *x, const struct state_context *context) {
    if (!(x->given & (STATE_BIT(DURABLE_TERM) | STATE_BIT(DURABLE_LAST)))) return;
    struct promised *durable = durable_of(w, x);
    if (state_has(x, STATE_BIT(DURABLE_TERM))) durable->term = (struct said){x, x->durable_term};
    if (state_has(x, STATE_BIT(DURABLE_TERM) | STATE_BIT(DURABLE_VOTE)) && context->is_steady)
        durable->vote = (struct said){x, x->durable_vote, x->durable_term};
    if (state_has(x, STATE_BIT(DURABLE_LAST)) && context->committed)
        durable->committed = (struct said){x, MIN(x->durable_last, context->committed)};
}

static void test_report(struct walk *w, const struct node_state *x, const struct state_context *context) {
    struct rule_search *s = w->search;
    assert(context->series < s->series_count);
    assert(context->is_steady || !context->is_role_certain);
    struct memory *m = &w->memories[context->series];
    if (!context->previous) begin_series(w, m, x);
    if (context->previous && context->previous->epoch != x->epoch) *m = (struct memory){{m->own.term, m->own.vote}};

    if (state_has(x, STATE_BIT(TERM)) && !may_be_unloaded(m->own.term, x, x->term))
        test_monotonic(s, RULE_MONOTONIC_TERM, "term", &m->own.term, x, x->term);
    if (state_has(x, STATE_BIT(COMMIT)))
        test_monotonic(s, RULE_MONOTONIC_COMMIT, "commit index", &m->indices.commit, x, x->commit);
    if (state_has(x, STATE_BIT(APPLIED)))
        test_monotonic(s, RULE_MONOTONIC_APPLIED, "applied index", &m->indices.applied, x, x->applied);
    test_last(s, m, x);
    if (context->is_steady && state_has(x, STATE_BIT(TERM) | STATE_BIT(VOTE))) test_vote(s, &m->own.vote, x);
    if (context->is_role_certain && is_leading(x)) test_leader(w, &m->indices, x);
    note_durable(w, x, context);
}

void check_own_rules(struct rule_search *s) {
    struct walk w = {s, xcalloc(s->series_count + 1, sizeof *w.memories)};
    find_forgetting(&w);
    for (size_t i = 0; i < s->count; i++) test_report(&w, &s->states[i], &s->contexts[i]);
    map64_free(&w.durable_indices);
    free(w.durable);
    free(w.memories);
}
