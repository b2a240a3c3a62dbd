/* Collects what the checks need besides the history: a log of the requests and an example of each kind, the exits of
 * nodes, their applied indices, and the roles of third-party nodes, which do not report changes by themselves. This
 * adds no event to the world, so it cannot change a simulated run. */
#include "harness/run/drive/drive.h"

#define SAMPLE_PERIOD_NS (100 * NS_PER_MS)
#define ANSWER_LASTS_NS (250 * NS_PER_MS) /* a little more than the longest period of polling */
#define SAMPLES_MAX 6000u                 /* a long run is sampled less often */

/* These lists classify the transaction steps that are not also operations. Steps in neither list ("lock", "keepalive")
 * may block, or may be served by a leader without a quorum. */
static const char *const reading_steps[] = {"compare", "else", "revision", "range", "changes", "past", "leases"};
static const char *const writing_steps[] = {"grant", "revoke", "attach", "compact"};
/* The steps of Maelstrom's kafka. A target file may give these names another meaning. */
static const char *const reading_rpcs[] = {"poll", "list_committed_offsets"};
static const char *const writing_rpcs[] = {"send", "commit_offsets"};

#define IS_AMONG(name, names) (history_name_index(name, names, sizeof(names) / sizeof *(names)) >= 0)

static enum request_class class_of_operation(uint16_t f) {
    if (f >= OP_CUSTOM || f == OP_TXN) return REQUEST_OTHER;
    return known_operations[f].effect == EFFECT_NONE ? REQUEST_READ : REQUEST_WRITE;
}

static enum request_class class_of_step(const struct runner *r, uint32_t step) {
    struct bytes name = history_text_bytes(r->history, step);
    enum request_class class = class_of_operation(operation_named((const char *)name.data));
    if (class != REQUEST_OTHER) return class;
    bool has_rpcs = r->target->maelstrom_workloads;
    if (IS_AMONG(name, reading_steps) || (has_rpcs && IS_AMONG(name, reading_rpcs))) return REQUEST_READ;
    return IS_AMONG(name, writing_steps) || (has_rpcs && IS_AMONG(name, writing_rpcs)) ? REQUEST_WRITE : REQUEST_OTHER;
}

static enum request_class class_of_transaction(uint32_t classes) { /* takes the mask of the classes of its steps */
    return classes >> REQUEST_OTHER & 1 ? REQUEST_OTHER : classes >> REQUEST_WRITE & 1 ? REQUEST_WRITE : REQUEST_READ;
}

enum request_class class_of_request(const struct runner *r, const struct world_op *op) {
    if (op->f != OP_TXN || op->argument.kind != VALUE_LIST) return class_of_operation(op->f);
    uint32_t classes = 0;
    for (uint32_t i = 0; i < op->argument.size; i++) {
        uint32_t name = name_of_step(r->history, r->history->pool[op->argument.first + i]);
        if (name != NO_STRING) classes |= 1u << class_of_step(r, name);
    }
    return class_of_transaction(classes);
}

static struct request_kind *find_or_add_kind(struct runner *r, uint16_t f, uint32_t step) {
    struct requests *q = &r->seen.requests;
    for (struct request_kind *k = q->kinds; k < q->kinds + q->kinds_count; k++)
        if (k->f == f && k->step == step) return k;
    ARRAY_ROOM(q->kinds, q->kinds_count, q->kinds_capacity);
    q->kinds[q->kinds_count] = (struct request_kind){
        f, step, step == NO_STRING ? class_of_operation(f) : class_of_step(r, step), .first_txn = UINT32_MAX};
    return &q->kinds[q->kinds_count++];
}

/* Saves the request as the example of its kind, and returns its class. Served requests take precedence as examples. */
static enum request_class save_example(struct runner *r, const struct world_op *op, uint32_t step,
                                       struct value argument, const struct completion *c) {
    bool served = request_was_served(c);
    struct request_kind *k = find_or_add_kind(r, op->f, step);
    if (r->history->f[op->op] == OP_TXN && op->op < k->first_txn) k->first_txn = op->op;
    if (served || !k->served) {
        k->key = op->key;
        k->argument = argument;
        k->served = served;
        k->ended_ns = now_ns(r);
    }
    served_keys_record(r, k, argument, c);
    return k->class;
}

static enum request_class save_examples(struct runner *r, const struct world_op *op, const struct completion *c) {
    const struct history *h = r->history;
    if (op->f != OP_TXN || op->argument.kind != VALUE_LIST) return save_example(r, op, NO_STRING, op->argument, c);
    uint32_t classes = 0;
    for (uint32_t i = 0; i < op->argument.size; i++) {
        struct value step = h->pool[op->argument.first + i];
        uint32_t name = name_of_step(h, step);
        if (name != NO_STRING) classes |= 1u << save_example(r, op, name, step, c);
    }
    return class_of_transaction(classes);
}

bool request_was_served(const struct completion *c) {
    if (c->status != OP_FAIL) return c->status == OP_OK;
    return c->result.kind != VALUE_NIL || c->error_kind == ERROR_MISMATCH;
}

bool runner_has_sent(const struct runner *r, uint16_t f) {
    return r->seen.requests.functions >> f & 1;
}

static void free_served_keys(struct served_keys *s) {
    free(s->keys);
    map64_free(&s->index);
    *s = (struct served_keys){};
}

/* Keeps the arrays, since a hunt makes many runs. */
void observed_reset(struct observed *o, uint32_t clients) {
    struct requests *q = &o->requests;
    q->open = xrealloc(q->open, clients * sizeof *q->open);
    o->exits_count = o->next_sample_ns = q->count = q->kinds_count = q->functions = 0;
    ARRAY_ROOM(q->log, q->count, q->capacity); /* allocates now, so that loops never start at NULL */
    ARRAY_ROOM(q->kinds, q->kinds_count, q->kinds_capacity);
    memset(o->answers, 0, sizeof o->answers);
    polled_roles_free(&o->roles);
    free_served_keys(&o->served);
    map64_free(&o->shape.key_groups);
    o->shape = (struct seen_shape){};
    o->recoveries.count = 0;
    memset(o->recoveries.open, 0, sizeof o->recoveries.open);
    o->asked.count = 0;
    o->busiest = (struct busiest){};
}

void observed_free(struct observed *o) {
    free(o->requests.open);
    free(o->requests.log);
    free(o->requests.kinds);
    polled_roles_free(&o->roles);
    free_served_keys(&o->served);
    map64_free(&o->shape.key_groups);
    free(o->recoveries.spans);
    free(o->exits);
    free(o->asked.ns);
}

void runner_free_for_report(struct runner *r) {
    if (r->backend == BACKEND_SIMULATOR && !r->test_maker) { /* the other worlds have processes, and keep little */
        r->world->ops->free(r->world);
        r->world = nullptr;
    }
    struct requests *q = &r->seen.requests;
    free(q->log);
    q->log = nullptr;
    q->count = q->capacity = 0;
}

void requests_sent(struct runner *r, uint32_t client, const struct world_op *op, uint8_t node) {
    struct requests *q = &r->seen.requests;
    if (op->f < OP_CUSTOM) q->functions |= 1u << op->f;
    q->open[client] = (struct open_request){*op, q->count};
    ARRAY_ROOM(q->log, q->count, q->capacity);
    const struct world_config *w = &r->scenario->world;
    q->log[q->count++] = (struct request){now_ns(r),
                                          UINT64_MAX,
                                          op->op,
                                          REQUEST_OTHER,
                                          node,
                                          NODE_NONE,
                                          .endpoint = regions_client_endpoint(&w->regions, w->nodes, client)};
    if (r->declared.shape.has_keys) q->log[q->count - 1].group = group_of_request(r, op);
    if (r->calls.is_watching) last_calls_on_sent(r, &q->log[q->count - 1], class_of_request(r, op));
}

void requests_ended(struct runner *r, const struct completion *c) {
    struct requests *q = &r->seen.requests;
    struct request *logged = &q->log[q->open[c->client].index];
    logged->ended_ns = now_ns(r);
    logged->last_node = c->node;
    logged->ok = c->status == OP_OK;
    logged->served = request_was_served(c);
    logged->class = (uint8_t)save_examples(r, &q->open[c->client].op, c);
    if (r->calls.is_watching && logged->served) last_calls_on_served(r, logged);
    if (!c->has_route) return; /* it comes last, since the served keys need the node that harrow has chosen */
    logged->first_node = c->first_node;
    logged->last_node = c->last_node;
}

/* An answer stands for the node until the next one is overdue, not for as long as a question hangs. */
static bool has_current_index(struct runner *r, uint8_t node, const struct node_status *status) {
    struct latest_answer *latest = &r->seen.answers[node];
    if (!status->opaque) return status->up;
    if (status->seen.asked_ns != latest->asked_ns) *latest = (struct latest_answer){status->seen.asked_ns, now_ns(r)};
    return status->up && status->seen.has_index && now_ns(r) <= latest->noticed_ns + ANSWER_LASTS_NS;
}

static bool checks_indices(const struct runner *r) {
    for (size_t i = 0; i < r->scenario->checks_count; i++) {
        const struct scenario_check *k = &r->scenario->checks[i];
        if (k->kind == CHECK_SERVICE && service_has(&k->service, TRAIT_OF_INDICES)) return true;
    }
    return false;
}

static bool needs_applied_indices(const struct runner *r) {
    return r->options->rundb || checks_indices(r); /* the report of a stored run shows the indices */
}

static void record_questions(struct runner *r) {
    struct observed *o = &r->seen;
    for (uint32_t node = 0; node < r->scenario->world.nodes; node++) {
        ARRAY_ROOM(o->asked.ns, o->asked.count, o->asked.capacity);
        o->asked.ns[o->asked.count++] = o->answers[node].asked_ns;
    }
}

/* A node that forgets its state in a crash takes no part until it has got that back from the others. */
static void watch_recoveries(struct runner *r) {
    struct observed *o = &r->seen;
    for (uint8_t node = 0; node < r->scenario->world.nodes; node++) {
        struct node_status status = r->world->ops->node_status(r->world, node);
        size_t *open = &o->recoveries.open[node];
        if (status.recovering && !*open) {
            ARRAY_ROOM(o->recoveries.spans, o->recoveries.count, o->recoveries.capacity);
            o->recoveries.spans[o->recoveries.count++] = (struct role_span){now_ns(r), UINT64_MAX, .node = node};
            *open = o->recoveries.count;
        } else if (!status.recovering && *open) {
            o->recoveries.spans[*open - 1].to_ns = now_ns(r);
            *open = 0;
        }
    }
}

void sample_nodes(struct runner *r) {
    uint64_t applied[NODES_MAX], now = now_ns(r), period_ns = r->time_ns / SAMPLES_MAX;
    bool indices = now >= r->seen.next_sample_ns && !r->loop.final_phase && needs_applied_indices(r), any = false;
    injector_watch_transfer(&r->injector);
    if (r->target->forgets) watch_recoveries(r);
    if (!indices && r->target->transparent) return;
    for (uint8_t node = 0; node < r->scenario->world.nodes; node++) {
        struct node_status status = r->world->ops->node_status(r->world, node);
        bool known = has_current_index(r, node, &status) && !(r->world->roster.non_members >> node & 1);
        if (!r->target->transparent) {
            polled_roles_update(&r->seen.roles, r->history, now, node, services_siblings(&r->target->services, node),
                                &status);
            groups_observe(r, node, &status);
        }
        applied[node] = known ? status.applied_index : APPLIED_UNKNOWN;
        any |= known;
    }
    if (!indices || (!any && !r->seen.next_sample_ns)) return; /* after the first report, a silence is a sample, too */
    history_add_applied(r->history, now, applied, r->scenario->world.nodes);
    if (!r->target->transparent && checks_indices(r)) record_questions(r);
    r->seen.next_sample_ns = now + (period_ns > SAMPLE_PERIOD_NS ? period_ns : SAMPLE_PERIOD_NS);
}

void exits_record(void *runner, const struct node_exit *x) {
    struct runner *r = runner;
    ARRAY_ROOM(r->seen.exits, r->seen.exits_count, r->seen.exits_capacity);
    r->seen.exits[r->seen.exits_count++] = *x;
}

/* A world in real time records the windows of 0.1 s in which harrow was late or a node waited for a processor. In
 * simulated time, they are those in which harrow may have delayed a thread. */
struct lateness find_late_windows(const struct runner *r) {
    const struct history *h = r->history;
    struct lateness l = {.cause = "harrow itself was late", .cure = "use a less busy machine"};
    if (!r->world->real_time)
        l = (struct lateness){.cause = "harrow delayed a thread that never waited",
                              .cure = "try --set processors=4, or use --world local"};
    bool late = false, starved = false;
    size_t capacity = 0;
    for (size_t sample = 0; sample < h->samples_count; sample++) {
        const struct sample *s = &h->samples[sample];
        if (s->kind != SAMPLE_LATE) continue;
        late |= s->node == NODE_NONE;
        starved |= s->node != NODE_NONE; /* s->node waited for a processor */
        ARRAY_ROOM(l.start_ns, l.count, capacity);
        l.start_ns[l.count++] = s->time_ns;
    }
    if (starved) l.cause = late ? "harrow itself was late or nodes waited for a CPU" : "nodes waited for a CPU";
    if (l.count) qsort(l.start_ns, l.count, sizeof *l.start_ns, order_u64);
    size_t kept = 0; /* a window is recorded again when its delay grows */
    for (size_t i = 0; i < l.count; i++)
        if (i == 0 || l.start_ns[i] != l.start_ns[i - 1]) l.start_ns[kept++] = l.start_ns[i];
    l.count = kept;
    return l;
}
