/* Collects facts: what the workload has tested. */
#include "harness/run/facts/collect.h"

#include "harness/run/facts/store.h"

static const struct field kind_fields[] = {
    {FIELD(sent_kind, name, AS_INTERNED)},
    {FIELD(sent_kind, first_txn, AS_OP)},
    {FIELD(sent_kind, served, AS_FLAG)},
    {FIELD(sent_kind, guess, AS_INTERNED)},
    {},
};
const struct field load_facts_fields[] = {
    {FIELD(load_facts, min_ops, AS_INTEGER)},
    {FIELD_LIST(load_facts, kinds, kinds_count, AS_OBJECT), kind_fields},
    {FIELD(load_facts, client_nodes, AS_NODES)},
    {FIELD(load_facts, pinned_to_node, AS_FLAG)},
    {FIELD(load_facts, checks_values, AS_FLAG)},
    {FIELD(load_facts, busiest_node, AS_NODE)},
    {FIELD(load_facts, busy_ns, AS_INTEGER)},
    {FIELD(load_facts, elapsed_ns, AS_INTEGER)},
    {},
};

static bool checks_values(const struct scenario *s) {
    for (size_t i = 0; i < s->checks_count; i++)
        if (s->checks[i].kind != CHECK_SERVICE && !s->checks[i].of_service) return true;
    return s->checks_count == 0; /* a scenario that lists none gets those of its workload */
}

static struct sent_kind sent_kind_of(struct history *h, const struct request_kind *k) {
    bool is_step = k->step != NO_STRING;
    return (struct sent_kind){.name = is_step ? k->step : history_intern(h, history_function_name(h, k->f)),
                              .first_txn = is_step ? k->first_txn : UINT32_MAX,
                              .served = k->served,
                              .guess = NO_STRING};
}

void collect_load(const struct runner *r, struct facts *f) {
    const struct world_config *w = &r->scenario->world;
    const struct requests *q = &r->seen.requests;
    struct load_facts *l = &f->load;
    *l = (struct load_facts){.min_ops = r->scenario->min_ops,
                             .kinds = arena_alloc(&f->arena, q->kinds_count * sizeof *l->kinds),
                             .kinds_count = q->kinds_count,
                             .client_nodes = first_nodes(w->nodes - w->spares) & ~r->world->not_serving,
                             .pinned_to_node = w->clients_pinned,
                             .checks_values = checks_values(r->scenario)};
    for (size_t i = 0; i < q->kinds_count; i++) l->kinds[i] = sent_kind_of(r->history, &q->kinds[i]);

    if (r->main_end_ns > r->options->warmup_ns) l->elapsed_ns = r->main_end_ns - r->options->warmup_ns;
    for (uint8_t node = 0; node < w->nodes; node++) {
        if (r->seen.counters.node[node].busy_ns <= l->busy_ns) continue;
        l->busy_ns = r->seen.counters.node[node].busy_ns;
        l->busiest_node = node;
    }
}
