/* Records a plan: the faults and operations of a run, as lists that can be edited and run again. */
#include "harness/search/shrink/text.h"

#include <sys/param.h>

#include "harness/replay/graph/graph.h"

#define MESSAGES_MAX 200u /* each message becomes a fault, and at most FAULTS_MAX faults can be active */

/* Returns true if this check of the scenario may depend on when operations ran, and not only on their results. */
static bool depends_on_timing(const struct check_result *c) {
    return c->is_custom || check_has(c, TRAIT_IN_LUA) || (uint32_t)builtin_of(c) < SERVICE_KINDS;
}

/* Returns true if the plan may list the operations, so that edits can remove them. Removal could make a correct system
 * look wrong if a check relies on the clients to keep trying, or to release a lock before its lease ends. */
static bool can_list_ops(const struct plan_origin *origin) {
    const struct scenario *k = origin->scenario;
    const struct checker *model = checker_find(origin->check);
    return !k->own_recipes && !k->world.tests.enabled && origin->history->count <= PLAN_OPS_MAX &&
           !(model && model->needs_releases);
}

static void list_ops(struct plan *p) {
    const struct history *h = p->origin->history;
    p->ops = xcalloc(h->count + 1, sizeof *p->ops);
    for (uint32_t op = 0; op < h->count && p->has_ops; op++)
        if (history_is_load(h, op))
            p->ops[p->ops_count++] =
                (struct plan_op){h->invoke_ns[op], h->process[op] % p->world.clients, h->key[op], op};
}

static void copy_needed_sets(struct plan_origin *origin) {
    const struct run_options *o = &origin->options;
    origin->sets = xcalloc(o->sets_count + 1, sizeof *o->sets);
    for (size_t i = 0; i < o->sets_count; i++) {
        if (script_uses_up(origin->script, o->sets[i].key)) continue;
        if (strcmp(o->sets[i].key, "time") == 0 && !script_has_parameter(origin->script, "time")) continue;
        size_t at = strcmp(o->sets[i].key, "known_bugs") == 0 ? 0 : origin->sets_count;
        origin->has_known_bugs |= strcmp(o->sets[i].key, "known_bugs") == 0;
        origin->sets[origin->sets_count++] = origin->sets[at];
        origin->sets[at] = o->sets[i];
    }
}

static void note_blame(struct plan_origin *origin, const struct check_result *check) {
    origin->blamed = xcalloc(check->ops_count + 1, sizeof *origin->blamed);
    origin->blamed_from_ns = check->has_period ? check->from_ns : origin->violation_ns;
    for (uint32_t i = 0; i < check->ops_count; i++) {
        origin->blamed[origin->blamed_count++] = check->ops[i];
        origin->blamed_from_ns = MIN(origin->blamed_from_ns, origin->history->invoke_ns[check->ops[i]]);
    }
}

int plan_record(const struct run_options *o, struct plan_origin *origin, struct plan *out, struct error *e) {
    struct journal journal = {};
    struct run_result result;
    *origin = (struct plan_origin){.options = *o, .runner = runner_new()};
    origin->options.rundb = nullptr;
    struct run_options recorded = origin->options;
    recorded.journal = &journal;
    recorded.early_verdict = o->target->runs_in_process ? EARLY_NONE : EARLY_NOTED;
    recorded.observers.shows_slow_start = false;
    recorded.observers.interrupts = repetition_interrupts(o);
    int failed = runner_run(origin->runner, &recorded, &result, e);
    *out = (struct plan){origin, o->seed, .has_timeline = true, .events = journal.events,
                         .events_count = (uint32_t)journal.count};
    if (recorded.observers.interrupts && interrupt_count) {
        if (!failed) run_result_free(&result);
        return PLAN_INTERRUPTED;
    }
    if (failed) return -1;
    if (result.verdict != VERDICT_INVALID) {
        error_set(e, "the run does not fail again, perhaps because harrow or the target has changed; it is now %s: %s",
                  verdict_name(result.verdict), result.why);
        run_result_free(&result);
        return PLAN_RUN_PASSES;
    }
    origin->options = options_to_repeat(origin->options, &result);
    if (!(origin->script = run_load_script(&origin->options, e))) {
        run_result_free(&result);
        return -1;
    }
    const struct check_result *check = run_deciding_check(&result);
    origin->scenario = script_scenario(origin->script);
    origin->history = runner_history(origin->runner);
    origin->source = plan_source_new(origin);
    origin->has_other_causes = result.follows_cause || run_has_stopped_check(&result);
    origin->has_own_check = check->is_custom;
    origin->sets_its_limit = !check->is_custom && (depends_on_timing(check) || check_has(check, TRAIT_OF_NEMESES));
    origin->broke_invariant = check_has(check, TRAIT_ENDS_RUN);
    origin->liveness = depends_on_timing(check) || check_has(check, TRAIT_HAS_WAIT);
    origin->check = xstrdup(check->name);
    origin->why = xstrdup(result.why);
    origin->events = result.events;
    origin->violation_ns = graph_failure_ns(&result, origin->history);
    origin->fails_early = result.failed_early && !origin->liveness && origin->violation_ns < result.main_ns;
    note_blame(origin, check);
    snprintf(origin->cause, sizeof origin->cause, "%s", result.cause);
    origin->options.cause = origin->has_other_causes ? origin->cause : nullptr;
    origin->options.test_file = nullptr;
    out->has_ops = can_list_ops(origin) && !depends_on_timing(check);
    out->time_ns = origin->options.time_ns ? origin->options.time_ns : origin->scenario->time_ns;
    out->end_ns = result.main_ns;
    out->world = origin->scenario->world;
    out->settings = origin->scenario->target_settings;
    for (uint32_t i = 0; i < out->events_count; i++)
        if (out->events[i].spec.kind == FAULT_MEMBERS)
            out->events[i].lasts_ns = UINT64_MAX; /* a change ends by itself */
    copy_needed_sets(origin);
    list_ops(out);
    plan_sort(out);
    run_result_free(&result);
    return 0;
}

void plan_origin_free(struct plan_origin *origin) {
    script_free(origin->script);
    runner_free(origin->runner);
    plan_source_free(origin->source);
    free(origin->check);
    free(origin->why);
    free(origin->sets);
    free(origin->blamed);
    free(origin);
}

struct plan plan_copy(const struct plan *p) {
    struct plan copy = *p;
    copy.events = xcalloc(p->events_count + 1, sizeof *p->events);
    copy.ops = xcalloc(p->ops_count + 1, sizeof *p->ops);
    if (p->events_count) memcpy(copy.events, p->events, p->events_count * sizeof *p->events);
    if (p->ops_count) memcpy(copy.ops, p->ops, p->ops_count * sizeof *p->ops);
    return copy;
}

void plan_free(struct plan *p) {
    free(p->events);
    free(p->ops);
}

static int compare_op_times(const void *a, const void *b) {
    const struct plan_op *x = a, *y = b;
    return x->at_ns != y->at_ns ? order_u64(&x->at_ns, &y->at_ns) : order_u32(&x->op, &y->op);
}

void plan_sort(struct plan *p) {
    qsort(p->ops, p->ops_count, sizeof *p->ops, compare_op_times);
    for (uint32_t i = 1; i < p->events_count; i++) { /* insertion sort keeps the order of equal times */
        for (struct journal_event *e = &p->events[i]; e > p->events && e[-1].at_ns > e->at_ns; e--) {
            struct journal_event later = e[-1];
            e[-1] = *e;
            *e = later;
        }
    }
}

struct message_search {
    const struct plan *plan;
    struct map64 seen; /* counts the messages of each fault, link and message name */
    struct journal named;
};

static bool hits_random_messages(const struct journal_event *e) {
    const struct link_condition *c = &e->spec.link;
    return e->spec.kind == FAULT_LINK && !e->spec.nth && !e->moment[0] &&
           (c->loss_ppm || c->duplicate_ppm || c->late_ppm || c->reorder_ppm);
}

static struct link_condition condition_for_fate(const struct frame_fate *fate, uint64_t latency_ns) {
    if (!fate->copies || fate->corrupted || fate->damaged) return (struct link_condition){.loss_ppm = PPM};
    uint64_t late_ns = fate->reordered && fate->delay_ns[0] > latency_ns ? fate->delay_ns[0] - latency_ns : 0;
    return (struct link_condition){
        .duplicate_ppm = fate->copies == 2 ? PPM : 0, .late_ppm = late_ns ? PPM : 0, .late_ns = late_ns};
}

static void add_message_fault(void *ctx, const struct trace_note *n) {
    struct message_search *x = ctx;
    bool hit = n->fate.copies != 1 || n->fate.reordered || n->fate.corrupted || n->fate.damaged;
    for (uint32_t i = 0; i < x->plan->events_count && n->kind == TRACED_SEND; i++) {
        const struct journal_event *e = &x->plan->events[i];
        if (!hits_random_messages(e) || n->time_ns < e->at_ns || n->time_ns - e->at_ns >= e->lasts_ns ||
            !(e->spec.links[n->node] >> n->peer & 1))
            continue;
        struct bytes name = bytes_of(n->text, strcspn(n->text, " "));
        uint64_t nth = ++*map64_put(&x->seen, hash_bytes(name, i << 16 | (uint32_t)n->node << 8 | n->peer), nullptr);
        if (!hit || !frame_affected(&e->spec.link, &n->fate, false) || x->named.count > MESSAGES_MAX) continue;
        hit = false;
        struct journal_event one = {
            {.kind = FAULT_LINK, .nth = (uint32_t)nth}, .at_ns = e->at_ns, .lasts_ns = UINT64_MAX};
        one.spec.link = condition_for_fate(&n->fate, x->plan->world.latency_ns);
        one.spec.links[n->node] = UINT32_C(1) << n->peer;
        snprintf(one.spec.message, sizeof one.spec.message, "%.*s", (int)name.size, n->text);
        ARRAY_ROOM(x->named.events, x->named.count, x->named.capacity);
        x->named.events[x->named.count++] = one;
    }
}

bool plan_split_message_faults(struct plan *p) {
    if (!p->origin->options.target->runs_in_process) return false;
    struct message_search x = {.plan = p};
    struct buffer text = {};
    struct run_options o = plan_write(p, &text);
    o.observers.note = add_message_fault;
    o.observers.trace_ctx = &x;
    bool named = run_once(&o, nullptr, nullptr) == 0 && x.named.count && x.named.count <= MESSAGES_MAX;
    for (uint32_t i = 0; i < p->events_count; i++) {
        ARRAY_ROOM(x.named.events, x.named.count, x.named.capacity);
        if (!hits_random_messages(&p->events[i])) x.named.events[x.named.count++] = p->events[i];
    }
    free(named ? p->events : x.named.events);
    if (named) {
        p->events = x.named.events;
        p->events_count = (uint32_t)x.named.count;
        plan_sort(p);
    }
    buffer_free(&text);
    map64_free(&x.seen);
    return named;
}
