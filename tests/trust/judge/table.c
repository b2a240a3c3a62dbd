/* Converts a table into facts, and reduces and prints one on which a test fails. */
#include "tests/trust/judge/table.h"

#include <stdio.h>

#include "history/member_samples.h"

static uint64_t ns(const struct table *t, int ticks) {
    return ticks == TABLE_NEVER ? UINT64_MAX : (uint64_t)ticks * t->tick_ns;
}

static void add_faults(const struct table *t, struct history *h, struct facts *out) {
    out->scopes = arena_alloc(&out->arena, (t->faults.count + 1) * sizeof *out->scopes);
    EACH_ROW(f, t->faults) {
        uint32_t i = history_fault_start(h, ns(t, f->from), "fault", "", "#000000");
        if (f->to != TABLE_NEVER) history_fault_end(h, i, ns(t, f->to), 1, 1);
        out->scopes[i] = (struct fault_scope){.nodes = f->nodes,
                                              .lingers_ns = ns(t, f->lingers),
                                              .pauses = f->pauses,
                                              .crashes = f->crashes,
                                              .destroys = f->destroys,
                                              .cuts = f->cuts,
                                              .continues = f->continues,
                                              .changes_members = f->changes_members,
                                              .severity = f->severity};
        memcpy(out->scopes[i].links, f->links, sizeof f->links);
    }
}

static void add_requests(const struct table *t, struct history *h, struct facts *out) {
    struct service_facts *s = &out->service;
    s->requests = arena_alloc(&out->arena, (t->requests.count + 1) * sizeof *s->requests);
    s->last_calls = arena_alloc(&out->arena, (t->requests.count + 1) * sizeof *s->last_calls);
    s->tries = arena_alloc(&out->arena, (t->requests.count + 1) * TABLE_TRIES * sizeof *s->tries);
    const uint16_t functions[] = {
        [REQUEST_READ] = OP_READ, [REQUEST_WRITE] = OP_CAS, [REQUEST_OTHER] = history_function(h, "other")};

    EACH_ROW(q, t->requests) {
        uint8_t last = q->tries[q->tries_count - 1].node;
        struct value argument =
            q->class == REQUEST_WRITE ? history_pair(h, VALUE_OF_INT(0), VALUE_OF_INT(1)) : VALUE_OF_NIL;
        uint32_t op = history_invoke(h, ns(t, q->from), ns(t, q->from), h->count, last, functions[q->class],
                                     history_intern(h, "x"), argument);
        h->extra[op] = q->is_last_call;
        if (q->to != TABLE_NEVER)
            history_complete(h, op, ns(t, q->to), q->ok ? OP_OK : OP_FAIL, VALUE_OF_NIL,
                             q->ok ? NO_STRING : history_intern(h, q->served ? "mismatch" : "refused"));
        struct request *fact =
            q->is_last_call ? &s->last_calls[s->last_calls_count++] : &s->requests[s->requests_count++];
        *fact = (struct request){.sent_ns = ns(t, q->from),
                                 .ended_ns = ns(t, q->to),
                                 .op = op,
                                 .class = q->class,
                                 .first_node = q->tries[0].node,
                                 .last_node = last,
                                 .served = q->served,
                                 .ok = q->ok,
                                 .endpoint = q->endpoint,
                                 .group = q->group};

        /* The facts may omit a single try. */
        if (q->tries_count == 1 && (q->is_last_call || q->from % 4 == 0 || q->to == TABLE_NEVER)) continue;
        EACH_TRY(y, q)
            s->tries[s->tries_count++] = (struct request_try){.start_ns = ns(t, y->from),
                                                              .end_ns = ns(t, y->to),
                                                              .request = (uint32_t)(fact - s->requests),
                                                              .node = y->node};
    }
}

static void add_samples(const struct table *t, struct history *h) {
    const struct table_members *m = t->members.at;
    const struct table_sample *s = t->samples.at;
    for (int tick = 0; tick < TABLE_TICKS; tick++) {
        for (; m < t->members.at + t->members.count && m->from == tick; m++)
            history_add_members(h, ns(t, tick),
                                &(struct members){.voters = (uint16_t)m->voters, .learners = (uint16_t)m->learners});
        for (; s < t->samples.at + t->samples.count && s->from == tick; s++) {
            uint64_t applied[TABLE_NODES];
            EACH_NODE(n, t) applied[n] = s->index[n] == NO_INDEX ? APPLIED_UNKNOWN : (uint64_t)s->index[n];
            history_add_applied(h, ns(t, tick), applied, t->nodes);
        }
    }
}

static void add_questions(const struct table *t, struct facts *out) {
    struct service_facts *s = &out->service;
    s->asked_ns = arena_alloc(&out->arena, (t->samples.count + 1) * t->nodes * sizeof *s->asked_ns);
    EACH_ROW(sample, t->samples)
        EACH_NODE(n, t) s->asked_ns[s->asked_count++] = ns(t, sample->asked[n]);
}

static struct role_span span_of(const struct table *t, const struct table_role *x) {
    return (struct role_span){ns(t, x->from), ns(t, x->to), x->term, x->node, x->role};
}

static void add_roles(const struct table *t, struct facts *out) {
    struct service_facts *s = &out->service;
    s->roles = arena_alloc(&out->arena, (t->roles.count + 1) * sizeof *s->roles);
    s->recoveries = arena_alloc(&out->arena, (t->recoveries.count + 1) * sizeof *s->recoveries);
    s->transfers_ns = arena_alloc(&out->arena, (t->transfers.count + 1) * sizeof *s->transfers_ns);
    EACH_ROW(x, t->roles) s->roles[s->roles_count++] = span_of(t, x);
    EACH_ROW(x, t->recoveries) s->recoveries[s->recoveries_count++] = span_of(t, x);
    EACH_ROW(x, t->transfers) s->transfers_ns[s->transfers_count++] = ns(t, x->from);
}

static void add_shape(const struct table *t, struct service_facts *s) {
    uint32_t all = first_nodes(t->nodes);
    s->declared = t->shape;
    s->evidence = (struct shape_evidence){.slots = all, .present = all, .asked = t->asked};
    EACH_NODE(n, t) s->evidence.kinds[n] = s->evidence.named[n] = all;
}

void table_to_facts(const struct table *t, struct history *h, struct facts *out) {
    *out = (struct facts){.history = h, .nodes = t->nodes, .endpoints = t->endpoints, .end_ns = ns(t, t->end)};
    struct service_facts *s = &out->service;
    *s = (struct service_facts){.several_leaders = t->several_leaders,
                                .failover_ns = ns(t, t->failover),
                                .retry_ns = ns(t, t->retry),
                                .timeout_ns = ns(t, TABLE_TICKS),
                                .byzantine_quorum = t->byzantine_quorum,
                                .correct_nodes = t->correct_nodes,
                                .messages = t->messages,
                                .clients = TABLE_ROWS};
    out->exits.has_target_file = t->third_party;
    out->recovery.limit_ns = ns(t, t->settle);
    out->application = t->services;
    if (t->services.count) s->failover_ns = 0;
    for (uint32_t i = 0; i < t->services.count; i++)
        EACH_PLACE(n, t->services.list[i].nodes) s->failover_of_node_ns[n] = ns(t, t->failover_of_service[i]);
    s->with_several_leaders = t->several_leaders ? first_nodes(t->nodes) : 0;
    memcpy(s->groups, t->groups, sizeof t->groups);
    add_faults(t, h, out);
    add_requests(t, h, out);
    add_samples(t, h);
    if (t->third_party) add_questions(t, out);
    add_roles(t, out);
    if (t->shape.count) add_shape(t, s);

    out->late = (struct lateness){.cause = "harrow was late", .cure = "use an idle machine"};
    out->late.start_ns = arena_alloc(&out->arena, (t->late.count + 1) * sizeof *out->late.start_ns);
    EACH_ROW(w, t->late) out->late.start_ns[out->late.count++] = ns(t, w->from);
}

static void print_fault(const struct table *t, const struct table_fault *f) {
    static const char *const severities[] = {[SEVERITY_HINDERS] = "hinders",
                                             [SEVERITY_STOPS] = "kills",
                                             [SEVERITY_WALL_CLOCK] = "wall clock",
                                             [SEVERITY_SLIGHT] = "slight"};
    const char *kind = f->cuts              ? "cuts"
                       : f->destroys        ? "destroys"
                       : f->pauses          ? "pauses"
                       : f->changes_members ? "changes"
                                            : severities[f->severity];
    printf("  %d-%d+%d fault: %s %s", f->from, f->to, f->lingers, kind,
           f->nodes ? node_names_of(f->nodes).text : "links");
    for (uint32_t e = 0; e < t->endpoints; e++)
        if (f->links[e]) printf(", n%u > %s", e + 1, node_names_of(f->links[e]).text);
    printf("\n");
}

static void print_request(const struct table_request *q) {
    static const char *const classes[] = {"read", "write", "other"};
    printf("  %d-%d %s%s from n%d, %s", q->from, q->to, classes[q->class], q->is_last_call ? " (last call)" : "",
           q->endpoint + 1,
           q->ok       ? "ok"
           : q->served ? "mismatch"
                       : "failed");
    if (q->group) printf(", group %d", q->group);
    EACH_TRY(y, q)
        printf(", %d-%d at %s", y->from, y->to, y->node == NODE_NONE ? "?" : node_names_of(1u << y->node).text);
    printf("\n");
}

void table_print(const struct table *t) {
    printf("  %u nodes, clients up to n%u, ticks of %g s, end %d, failover %d, retry %d, n1's group %s%s\n", t->nodes,
           t->endpoints, ns_to_seconds(t->tick_ns), t->end, t->failover, t->retry, node_names_of(t->groups[0] | 1).text,
           t->several_leaders ? ", several leaders" : "");
    printf("  settle %d, %s\n", t->settle, t->third_party ? "third-party" : "bundled");
    if (t->byzantine_quorum)
        printf("  a quorum is %u of %s\n", t->byzantine_quorum, node_names_of(t->correct_nodes).text);
    EACH_SERVICE(s, &t->services)
        printf("  service %s%s%s, of which %u are needed\n", node_names_of(s->nodes).text, s->serves ? ", serves" : "",
               s->nodes & t->not_judged ? "" : ", judged", t->needed[s - t->services.list]);
    for (const struct shape_group *g = t->shape.groups; g < t->shape.groups + t->shape.count; g++)
        printf("  group %s, voters %s, required %s, quorum %u, leaders %d, clients ask %s\n",
               node_names_of(g->nodes).text, node_names_of(g->voters).text, node_names_of(g->required).text, g->quorum,
               g->leaders, node_names_of(g->nodes & t->asked).text);
    EACH_ROW(f, t->faults) print_fault(t, f);
    EACH_ROW(m, t->members)
        printf("  %d voters %s, learners %s\n", m->from, node_names_of(m->voters).text,
               node_names_of(m->learners).text);
    EACH_ROW(s, t->roles)
        printf("  %d-%d n%d %s, term %u\n", s->from, s->to, s->node + 1,
               s->role == ROLE_DOWN ? "down" : history_role_names[s->role], s->term);
    EACH_ROW(s, t->recoveries) printf("  %d-%d n%d lacks its state\n", s->from, s->to, s->node + 1);
    EACH_ROW(x, t->transfers) printf("  %d transfer\n", x->from);
    EACH_ROW(q, t->requests) print_request(q);
    EACH_ROW(s, t->samples) {
        printf("  %d indices", s->from);
        EACH_NODE(n, t) printf(s->asked[n] < s->from ? " %d (asked at %d)" : " %d", s->index[n], s->asked[n]);
        printf("\n");
    }
    EACH_ROW(w, t->late) printf("  %d-%d late\n", w->from, w->to);
}

void table_shrink(struct table *t, bool (*fails)(const struct table *, const void *), const void *context) {
#define LIST(rows)                                                                                                     \
    {                                                                                                                  \
        &(rows).count, (char *)(rows).at, sizeof(rows).at[0]                                                           \
    }
    const struct {
        size_t *count;
        char *rows;
        size_t row_size;
    } lists[] = {LIST(t->late),       LIST(t->samples),   LIST(t->requests), LIST(t->roles),
                 LIST(t->recoveries), LIST(t->transfers), LIST(t->members),  LIST(t->faults)};

    for (bool shrunk = true; shrunk;) {
        shrunk = false;
        for (size_t l = 0; l < sizeof lists / sizeof *lists; l++)
            for (size_t i = *lists[l].count; i-- > 0;) {
                struct table before = *t;
                char *row = lists[l].rows + i * lists[l].row_size;
                memmove(row, row + lists[l].row_size, (--*lists[l].count - i) * lists[l].row_size);
                if (fails(t, context))
                    shrunk = true;
                else
                    *t = before;
            }
    }
}
