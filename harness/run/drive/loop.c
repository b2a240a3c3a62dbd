/* The client loop: asks a generator what comes next, starts it in the world, records invocation and completion.
 *
 * At one instant, the loop handles all completions before it starts new operations. So a generator knows everything
 * that has ended when it decides what comes next. */
#include "harness/run/drive/drive.h"

#include "base/clock.h"
#include "base/secrets.h"

#define TAG_ISSUE_NOW 1u
#define TAG_TIMER 2u
#define TAG_PROBE 3u
#define RECIPE_TAG (UINT64_C(1) << 62) /* wakes a client that pauses between two steps of a recipe */
/* The loop checks the real clock after each slice of the world's time. Slicing does not change the schedule. */
#define WORLD_SLICE_NS (50 * NS_PER_MS)
#define TICK_WALL_NS (200 * NS_PER_MS)
#define INTERRUPT_GRACE_NS (60 * NS_PER_S) /* real time for the later phases, since a CI job gets only one signal */
/* More wake-ups than this within the window mean an endless loop in the script, even if it waits for a few nanoseconds.
 * With a third-party target, each may take a millisecond, so the loop also checks for interrupts in between. */
#define WAKES_PER_WINDOW_MAX 100000u
#define WAKES_WINDOW_NS NS_PER_MS
#define WAKES_BETWEEN_TICKS 256u
#define SLICE_WAKES_BETWEEN_TICKS 16384u /* so many that an ordinary run is interrupted only between slices */

bool runner_stopped(const struct runner *r) {
    return r->halt != HALT_NONE && r->halt != HALT_DONE;
}

bool loop_halt(struct runner *r, enum halt why) {
    if (r->halt != HALT_NONE) return false;
    r->halt = why;
    world_stop(r->world);
    return false;
}

struct gen_context loop_context(const struct runner *r) {
    return (struct gen_context){
        .now_ns = now_ns(r),
        .clients = r->loop.clients,
        .busy = r->loop.busy,
        .process = r->loop.process,
        .free_clients = r->loop.clients_free,
        .history = r->history,
        .layout = r->loop.layout,
        .surges = r->loop.final_phase ? nullptr : &r->scenario->surges,
        .resumed_ns = r->loop.resumed_ns,
    };
}

static bool notify_generator(struct runner *r, uint32_t op, uint32_t client) {
    const struct history *h = r->history;
    struct gen_context c = loop_context(r);
    struct gen_event ev = {
        .client = client,
        .process = h->process[op],
        .f = h->f[op],
        .key = h->key[op],
        .status = (enum op_status)h->status[op],
        .value = h->status[op] == OP_OK ? h->result[op] : h->argument[op],
    };
    if (!r->loop.generator || !r->loop.generator->ops->update) return true;
    if (r->loop.generator->ops->update(r->loop.generator, &c, &ev, &r->failure)) return loop_halt(r, HALT_SCRIPT);
    return true;
}

/* Returns the name without directory, extension and settings: "./store.lua:flush=never" becomes "store". */
static char *base_name_of(const char *path) {
    const char *folder = memrchr(path, '/', strcspn(path, ":"));
    if (folder) path = folder + 1;
    return xformat("%.*s", (int)strcspn(path, ".:"), path);
}

int refuse_operation(const struct run_options *o, const struct target *t, const char *function, struct error *e) {
    char *target = base_name_of(o->target->spec), *scenario = base_name_of(o->scenario_name);
    struct buffer others = {};
    for (uint16_t i = 0; i < OP_CUSTOM && t->known_store; i++)
        buffer_printf(&others, "%s%s",
                      i == 0              ? "; it supports "
                      : i + 1 < OP_CUSTOM ? ", "
                                          : " and ",
                      known_operations[i].name);
    error_set(e, "%s does not support the operation `%s`, which %s uses%.*s", target, function, scenario,
              (int)others.size, (const char *)others.data);
    buffer_free(&others);
    free(target);
    free(scenario);
    return -1;
}

static int check_function(const struct runner *r, uint16_t f, struct error *e) {
    const char *function = history_function_name(r->history, f);
    if (r->target->known_store ? f < OP_CUSTOM : target_has_operation(r->target, function)) return 0;
    return refuse_operation(r->options, r->target, function, e);
}

bool is_for_one_node(const struct runner *r, uint32_t key) {
    return r->target->maelstrom_workloads && key == NO_STRING;
}

static void submit_op(struct runner *r, uint32_t client, struct world_op op) {
    uint8_t node = r->loop.client[client].owner->submit(r, client, &op);
    if (r->history->node[op.op] == NODE_NONE) r->history->node[op.op] = node;
}

static void trace_invocation(const struct runner *r, uint32_t op) {
    const struct history *h = r->history;
    struct buffer line = {};
    buffer_printf(&line, "%12.6f  client %s: operation %u begins: %s %s ", ns_to_seconds(now_ns(r)),
                  client_of_op(h, op).text, op, history_function_name(h, h->f[op]), history_text(h, h->key[op]));
    history_value_print(h, h->argument[op], &line);
    for (size_t i = 0; i < line.size; i++)
        if (line.data[i] < ' ') line.data[i] = '.';
    buffer_append(&line, "", 1);
    secrets_hide(line.data, line.size);
    world_trace(r->world, (char *)line.data);
    buffer_free(&line);
}

static void stop_at_operation(const struct runner *r, uint32_t op, bool ends) {
    const struct stops *stops = r->options->observers.stops;
    if (stops && stops->on_operation) stops->on_operation(stops->ctx, op, ends);
}

/* Starts the next step of a recipe, or ends its operation. `step` is the completion of the previous step, or NULL.
 * Returns false if the script failed. */
static bool recipe_step(struct runner *r, uint32_t client, uint32_t op, const struct completion *step) {
    struct gen_context c = loop_context(r);
    struct gen_answer answer = {};
    if (step) answer = (struct gen_answer){step->status, step->result, step->error, (uint8_t)step->error_kind};
    struct gen_step next = {.kind = STEP_END};
    struct generator *g = r->loop.client[client].recipe;
    if (g->ops->step(g, &c, client, step ? &answer : nullptr, &next, &r->failure)) return loop_halt(r, HALT_SCRIPT);
    if (r->loop.abandons && next.kind != STEP_END)
        next = (struct gen_step){STEP_END, .answer = {OP_INFO, .error = history_intern(r->history, "abandoned")}};
    if (next.kind == STEP_TRANSACTION) submit_op(r, client, (struct world_op){op, OP_TXN, NO_STRING, next.argument});
    if (next.kind == STEP_PAUSE) {
        r->loop.client[client].paused = op;
        r->world->ops->wake_at(r->world, c.now_ns + next.pause_ns, RECIPE_TAG | client);
    }
    if (next.kind != STEP_END) return true;
    r->loop.client[client].recipe = nullptr;
    bool passed_on = step && step->error == next.answer.error; /* the recipe kept the error of its last step */
    const struct gen_answer *a = &next.answer;
    const struct history *h = r->history;
    const char *reason = history_text(h, a->error);
    enum error_kind kind =
        passed_on ? step->error_kind : history_error_kind(h, h->f[op], h->argument[op], a->status, reason);
    struct completion outcome = {
        op, client, a->status, a->result, a->error, .error_kind = kind, .refused = passed_on && step->refused};
    r->loop.client[client].owner->on_end(r, &outcome);
    return true;
}

/* A target file may implement a composite operation itself, such as "acquire" with a lock service. */
static bool target_implements(const struct runner *r, uint16_t f) {
    return f >= OP_CUSTOM && target_has_operation(r->target, history_function_name(r->history, f));
}

/* Returns the time from which an operation's latency counts. A wait for the client's program is not the system's. */
static uint64_t latency_start_ns(const struct runner *r, const struct gen_op *g, uint64_t now) {
    const struct loop_client *c = &r->loop.client[g->client];
    uint64_t due_ns = g->intended_ns < now ? g->intended_ns : now;
    return due_ns >= c->started_ns ? due_ns
                                   : due_ns + c->started_ns - (due_ns > c->starting_ns ? due_ns : c->starting_ns);
}

bool loop_fit_to_target(struct runner *r, struct gen_op *g) {
    g->replaces_recipe = g->recipe && target_implements(r, g->f);
    if (g->replaces_recipe) g->recipe = nullptr;
    uint16_t f = g->recipe ? OP_TXN : g->f;
    if (check_function(r, f, &r->failure) == 0) return true;
    if (f < OP_CUSTOM) r->loop.refused_operations = 1u << f; /* any other name may be misspelt */
    return loop_halt(r, HALT_SCRIPT);
}

static uint16_t recorded_function(uint16_t f) {
    return f < OP_CUSTOM ? known_operations[f].recorded : f;
}

/* Returns false if the script failed. */
static bool start_operation(struct runner *r, const struct request_owner *owner, uint32_t op, const struct gen_op *g) {
    r->history->extra[op] = owner->is_extra;
    if (world_is_traced(r->world)) trace_invocation(r, op);
    r->loop.client[g->client].owner = owner;
    r->loop.client[g->client].recipe = g->recipe;
    if (!g->recipe)
        submit_op(r, g->client,
                  (struct world_op){op, g->f, g->key, g->argument, .replaces_recipe = g->replaces_recipe});
    stop_at_operation(r, op, false);
    return !g->recipe || recipe_step(r, g->client, op, nullptr);
}

/* Takes the next operation from the generator, records it and starts it. */
static bool issue_op(struct runner *r) {
    struct gen_context c = loop_context(r);
    struct gen_op g = {.key = NO_STRING, .intended_ns = c.now_ns};
    if (r->loop.generator->ops->take(r->loop.generator, &c, &g, &r->failure)) return loop_halt(r, HALT_SCRIPT);
    if (g.client >= r->loop.clients || r->loop.busy[g.client]) {
        error_set(&r->failure, "%s: the workload assigned an operation to client %u, which %s",
                  r->options->scenario_name, g.client + 1, g.client < r->loop.clients ? "is busy" : "does not exist");
        return loop_halt(r, HALT_BROKEN);
    }
    if (!loop_fit_to_target(r, &g)) return false;
    uint64_t intended_ns = latency_start_ns(r, &g, c.now_ns);
    uint32_t op = history_invoke(r->history, c.now_ns, intended_ns, r->loop.process[g.client], NODE_NONE,
                                 recorded_function(g.f), g.key, g.argument);
    r->history->final_phase[op] = r->loop.final_phase;
    if (!r->loop.final_phase) r->history->loops |= g.scheduled ? LOOP_OPEN : LOOP_CLOSED;
    r->loop.busy[g.client] = 1;
    r->loop.clients_free--;
    return start_operation(r, r->loop.generator_owner, op, &g);
}

void loop_start_extra(struct runner *r, const struct request_owner *owner, uint8_t node, const struct gen_op *g) {
    uint64_t now = now_ns(r); /* read once: in real time, a second reading is later */
    uint32_t op = history_invoke(r->history, now, now, r->loop.process[g->client], node, recorded_function(g->f),
                                 g->key, g->argument);
    start_operation(r, owner, op, g);
}

uint32_t loop_new_process(struct runner *r, uint32_t client) {
    return r->loop.last_process[client] += r->loop.clients;
}

static void set_timer(struct runner *r, uint64_t due_ns) {
    if (due_ns >= r->loop.timer_ns) return;
    r->loop.timer_ns = due_ns;
    r->world->ops->wake_at(r->world, due_ns, TAG_TIMER);
}

/* The main phase outlasts its workload for as long as a nemesis or a fault does, or else faults would be cut off. */
static void finish_if_idle(struct runner *r) {
    if (!r->loop.generator_done || r->loop.clients_free < r->loop.clients) return;
    bool in_main_phase = r->loop.generator && !r->main_end_ns;
    if (!in_main_phase || !(r->injector.active_count || (r->script && script_has_nemeses_left(r->script))))
        loop_halt(r, HALT_DONE);
    else if (!r->loop.workload_end_ns)
        r->loop.workload_end_ns = now_ns(r) + 1;
}

static bool detect_endless_loop(struct runner *r);

/* Starts all operations that are due. If no client is free, the next completion calls this again. */
static void issue_due_operations(struct runner *r) {
    if (now_ns(r) >= r->loop.until_ns || r->loop.is_idle) return;
    while (r->loop.generator && !r->loop.generator_done && r->halt == HALT_NONE &&
           r->loop.clients_free > r->loop.reserved) {
        struct gen_context c = loop_context(r);
        uint64_t due_ns = c.now_ns;
        switch (r->loop.generator->ops->peek(r->loop.generator, &c, &due_ns, &r->failure)) {
        case GEN_READY:
            if (due_ns > c.now_ns) {
                set_timer(r, due_ns);
                return;
            }
            if (!issue_op(r) || detect_endless_loop(r)) return; /* a recipe may end at once and free its client */
            break;
        case GEN_PENDING: return;
        case GEN_DONE:
            r->loop.generator_done = true;
            finish_if_idle(r);
            return;
        case GEN_FAILED: loop_halt(r, HALT_SCRIPT); return;
        }
    }
}

static void schedule_issue(struct runner *r) {
    if (r->loop.issue_pending || !r->loop.generator || r->loop.generator_done) return;
    r->loop.issue_pending = true;
    r->world->ops->wake_at(r->world, now_ns(r), TAG_ISSUE_NOW);
}

void loop_record_outcome(struct runner *r, const struct completion *c) {
    history_complete(r->history, c->op, now_ns(r), c->status, c->result, c->error);
    r->history->error_kind[c->op] = (uint8_t)c->error_kind;
    stop_at_operation(r, c->op, true);
}

void loop_end_operation(struct runner *r, const struct completion *c) {
    assert(r->loop.busy[c->client]);
    loop_record_outcome(r, c);
    r->loop.busy[c->client] = 0;
    r->loop.clients_free++;
    /* After an unknown outcome, the client continues as a new process. */
    if (c->status == OP_INFO) r->loop.process[c->client] = loop_new_process(r, c->client);
    if (r->halt != HALT_NONE || !notify_generator(r, c->op, c->client)) return;
    schedule_issue(r);
    finish_if_idle(r);
}

void loop_continue(struct runner *r, const struct completion *c) {
    assert(c->op < r->history->count && r->history->process[c->op] == r->loop.process[c->client]);
    r->history->node[c->op] = c->has_route ? c->last_node : c->node;
    if (r->loop.client[c->client].recipe)
        recipe_step(r, c->client, c->op, c);
    else
        r->loop.client[c->client].owner->on_end(r, c);
}

static void on_complete(void *ctx, const struct completion *c) {
    struct runner *r = ctx;
    r->loop.client[c->client].owner->on_complete(r, c);
}

static uint8_t submit_for_workload(struct runner *r, uint32_t client, struct world_op *op) {
    op->anywhere = r->loop.final_phase && !is_for_one_node(r, op->key);
    uint8_t node = r->world->ops->submit(r->world, client, op);
    requests_sent(r, client, op, node);
    return node;
}

static void complete_for_workload(struct runner *r, const struct completion *c) {
    requests_ended(r, c);
    if (c->status == OP_OK && !r->main_end_ns) cut_off_observe(r, c->op, r->loop.client[c->client].recipe);
    loop_continue(r, c);
}

static const struct request_owner workload_owner = {
    .submit = submit_for_workload, .on_complete = complete_for_workload, .on_end = loop_end_operation};

static void mark_if_all_start(struct runner *r) {
    struct loop *l = &r->loop;
    if (l->starting < l->clients) return;
    ARRAY_ROOM(l->restarts_ns, l->restarts_count, l->restarts_capacity);
    l->restarts_ns[l->restarts_count++] = now_ns(r);
}

void loop_excuse_restarts(struct runner *r) {
    struct history *h = r->history;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < h->unsent_count; i++)
        if (first_at_or_after(r->loop.restarts_ns, r->loop.restarts_count, h->unsent[i].first_ns) % 2 == 0)
            h->unsent[kept++] = h->unsent[i];
    if (kept < h->unsent_count) world_note(r->world, NOTE_UNSENT_REQUESTS);
    h->unsent_count = kept;
}

static bool end_client_start(struct runner *r, uint32_t client) {
    if (r->loop.client[client].started_ns != UINT64_MAX) return false;
    mark_if_all_start(r);
    r->loop.starting--;
    r->loop.client[client].started_ns = now_ns(r);
    r->loop.busy[client] = 0;
    r->loop.clients_free++;
    return true;
}

/* In the main phase, a client gets no operation while its program starts. The later phases measure no latency. */
static void on_client_start(void *ctx, uint32_t client, bool begins) {
    struct runner *r = ctx;
    if (client >= r->loop.clients) return; /* the request of an extra client waits for the program */
    if (begins && r->loop.generator && !r->loop.final_phase && !r->loop.busy[client]) {
        r->loop.client[client] = (struct loop_client){.starting_ns = now_ns(r), .started_ns = UINT64_MAX};
        r->loop.busy[client] = 1;
        r->loop.clients_free--;
        r->loop.starting++;
        mark_if_all_start(r);
    } else if (!begins && end_client_start(r, client)) {
        schedule_issue(r);
        finish_if_idle(r);
    }
}

static void do_periodic_work(struct runner *r);

static bool detect_endless_loop(struct runner *r) {
    uint64_t now = now_ns(r);
    if (now - r->loop.stuck_ns >= WAKES_WINDOW_NS) {
        r->loop.stuck_ns = now;
        r->loop.stuck_count = 0;
    }
    if (++r->loop.stuck_count % WAKES_BETWEEN_TICKS == 0 || ++r->loop.slice_wakes % SLICE_WAKES_BETWEEN_TICKS == 0)
        do_periodic_work(r);
    if (r->halt != HALT_NONE) world_stop(r->world);
    if (r->loop.stuck_count <= WAKES_PER_WINDOW_MAX) return false;
    error_set(&r->failure, "%s: time does not advance after %.3f s, because an endless loop never waits; let it sleep",
              r->options->scenario_name, (double)now / 1e9);
    loop_halt(r, HALT_SCRIPT);
    return true;
}

static void follow_idleness(struct runner *r) {
    if (r->loop.is_idle == r->injector.base.is_idle) return;
    r->loop.is_idle = r->injector.base.is_idle;
    *(r->loop.is_idle ? &r->loop.idle_ns : &r->loop.resumed_ns) = now_ns(r);
    schedule_issue(r);
}

static void on_wake(void *ctx, uint64_t tag) {
    struct runner *r = ctx;
    if (tag == TAG_PROBE) return;
    if (tag == TAG_ISSUE_NOW) r->loop.issue_pending = false;
    if (r->halt != HALT_NONE || detect_endless_loop(r)) return;
    if (tag == MEMBERS_TAG) {
        membership_step(runner_membership(r));
        return;
    }
    if (tag & SCRIPT_TAG) {
        if (script_wake(r->script, tag, &r->failure)) loop_halt(r, HALT_SCRIPT);
        if (r->injector.base.is_over && !r->main_end_ns && r->halt == HALT_NONE) loop_halt(r, HALT_DONE);
        if (!r->main_end_ns) follow_idleness(r);
        cut_off_watch(r);
        if (r->loop.workload_end_ns && !r->main_end_ns) finish_if_idle(r);
        return;
    }
    if (tag == CUT_OFF_TAG) {
        cut_off_send(r);
        return;
    }
    if (tag & RECIPE_TAG) {
        uint32_t client = (uint32_t)tag;
        recipe_step(r, client, r->loop.client[client].paused,
                    &(struct completion){.status = OP_OK, .error = NO_STRING});
        return;
    }
    if (tag == TAG_TIMER && now_ns(r) >= r->loop.timer_ns) r->loop.timer_ns = UINT64_MAX;
    issue_due_operations(r);
}

static void on_no_effect(void *ctx, uint8_t node, const char *why) {
    struct runner *r = ctx;
    if (r->script) script_note_fallback(r->script, (struct fallback){why, 1u << node});
}

static void on_change_answer(void *ctx, uint64_t tag, enum change_answer answer, const char *text) {
    membership_answered(runner_membership(ctx), tag, answer, text);
}

struct world_caller loop_caller(struct runner *r) {
    return (struct world_caller){.ctx = r,
                                 .history = r->history,
                                 .on_wake = on_wake,
                                 .on_complete = on_complete,
                                 .on_exit = exits_record,
                                 .on_no_effect = on_no_effect,
                                 .on_client_start = on_client_start,
                                 .on_change_answer = on_change_answer};
}

void loop_free(struct loop *l) {
    free(l->busy);
    free(l->process);
    free(l->last_process);
    free(l->client);
    free(l->homes);
    free(l->restarts_ns);
}

void loop_reset(struct runner *r, uint32_t clients) {
    assert(clients > 0 && clients <= SCENARIO_CLIENTS_MAX);
    loop_free(&r->loop);
    r->loop = (struct loop){.clients = clients,
                            .clients_free = clients,
                            .busy = xcalloc(clients, 1),
                            .process = xcalloc(clients + NODES_MAX, sizeof *r->loop.process),
                            .last_process = xcalloc(clients, sizeof *r->loop.last_process),
                            .client = xcalloc(clients + NODES_MAX, sizeof *r->loop.client),
                            .generator_owner = &workload_owner,
                            .timer_ns = UINT64_MAX,
                            .stuck_ns = UINT64_MAX,
                            .wall_tick_ns = r->wall_start_ns};
    for (uint32_t i = 0; i < clients; i++) r->loop.process[i] = r->loop.last_process[i] = i;
    observed_reset(&r->seen, clients);
    r->halt = HALT_NONE;
    r->failure.text[0] = 0;
}

static void add_call_clients(struct loop *l, const struct last_calls *calls) {
    size_t count = (size_t)l->clients + NODES_MAX + calls->clients;
    l->process = xrealloc(l->process, count * sizeof *l->process);
    l->client = memset(xrealloc(l->client, count * sizeof *l->client), 0, count * sizeof *l->client);
}

void loop_locate_clients(struct runner *r) {
    if (r->calls.clients) add_call_clients(&r->loop, &r->calls);
    const struct world_config *w = &r->scenario->world;
    uint32_t serving = first_nodes(w->nodes - w->spares) & ~r->world->not_serving;
    r->loop.homes = xmalloc(r->loop.clients * sizeof *r->loop.homes);
    for (uint32_t client = 0; client < r->loop.clients; client++) {
        uint32_t region = regions_of_process(&w->regions, client);
        r->loop.homes[client] = (struct client_home){(uint8_t)region, regions_own_node(&w->regions, serving, client),
                                                     w->regions.weighted ? w->regions.clients[region] : 1};
    }
    r->loop.layout =
        (struct client_layout){r->loop.homes, w->clients_pinned || w->clients_stay_on_side, w->op_timeout_ns};
}

/* The first interrupt ends the main phase as if its time were up. The second ends all phases, and so
 * does the end of the grace period. */
static void check_interrupts(struct runner *r) {
    int interrupts = r->options->observers.interrupts ? (int)*r->options->observers.interrupts : 0;
    if (interrupts && !r->signalled_wall_ns) r->signalled_wall_ns = monotonic_ns();
    if (interrupts && monotonic_ns() - r->signalled_wall_ns > r->scenario->settle_ns + INTERRUPT_GRACE_NS)
        interrupts = 2;
    bool in_main_phase = r->main_end_ns == 0;
    if (interrupts && r->world->caveats.halted && r->interrupted_ns == 0) r->interrupted_ns = now_ns(r) + 1;
    if (interrupts == 0 || (interrupts == 1 && !in_main_phase) || runner_stopped(r)) return;
    if (r->interrupted_ns == 0) r->interrupted_ns = now_ns(r);
    r->halt = interrupts == 1 ? HALT_DONE : HALT_INTERRUPTED;
}

/* Checks for interrupts, and periodically updates the progress line and the run database. */
static void do_periodic_work(struct runner *r) {
    const struct run_options *o = r->options;
    check_interrupts(r);
    if (clock_ns(CLOCK_MONOTONIC_COARSE) < r->loop.wall_tick_ns + TICK_WALL_NS) return;
    r->loop.wall_tick_ns = monotonic_ns();
    if (o->progress) {
        double fraction = (double)now_ns(r) / (double)(r->time_ns ? r->time_ns : 1);
        o->progress(o->progress_ctx, fraction < 1 ? fraction : 1, r->history);
    }
    r->on_tick(r);
}

static void advance_world(struct runner *r, uint64_t until_ns) {
    uint64_t from_ns = now_ns(r);
    enum world_end end = r->world->ops->run_until(r->world, until_ns);
    if (r->world->caveats.halted && !runner_stopped(r)) r->halt = HALT_STANDSTILL;
    switch (end) {
    case WORLD_TIME:
        if (now_ns(r) < until_ns && r->halt == HALT_NONE) {
            error_set(&r->failure, "the %s world stopped unexpectedly at %.3f s", world_names[r->options->world],
                      ns_to_seconds(from_ns));
            r->halt = HALT_BROKEN;
        }
        break;
    case WORLD_STOPPED: break;
    case WORLD_VIOLATION:
        if (r->halt == HALT_NONE || r->halt == HALT_DONE) r->halt = HALT_VIOLATION;
        break;
    case WORLD_FAILED:
        error_set(&r->failure, "the %s world failed at %.3f s", world_names[r->options->world],
                  ns_to_seconds(now_ns(r)));
        r->halt = HALT_BROKEN;
        break;
    }
}

/* A timer for the last calls would be an event of the world, and so change the runs that need none. */
static void advance_with_last_calls(struct runner *r, uint64_t until_ns) {
    while (r->calls.is_watching && r->calls.next_ns < until_ns) {
        if (r->calls.next_ns > now_ns(r)) advance_world(r, r->calls.next_ns);
        if (r->halt != HALT_NONE || now_ns(r) < r->calls.next_ns) return;
        last_calls_step(r);
        if (r->halt != HALT_NONE) return;
    }
    advance_world(r, until_ns);
}

/* Switches to branch_seed at branch_ns. Returns the end of the next slice, which never crosses branch_ns. */
static uint64_t branch_if_due(struct runner *r, uint64_t end_ns) {
    const struct run_options *o = r->options;
    if (now_ns(r) < o->branch_ns) return o->branch_ns < end_ns ? o->branch_ns : end_ns;
    r->loop.branched = true;
    r->world->ops->reseed(r->world, o->branch_seed);
    if (!o->branch_keeps_script) script_reseed(r->script, o->branch_seed);
    return end_ns;
}

/* Ends the warm-up once the start is over. A fault that has just begun still belongs to the measured time. */
static void watch_start(struct runner *r) {
    const struct history *h = r->history;
    uint64_t end_ns = history_start_ns(h, r->time_ns), now = now_ns(r);
    bool faulty = h->faults_count && h->faults[h->faults_count - 1].start_ns >= end_ns;
    if (h->count == 0 || now >= r->time_ns || (!faulty && end_ns + WORLD_SLICE_NS > now)) return;
    r->warmup_ns = faulty ? end_ns : now;
    r->world->ops->counters(r->world, &r->seen.counted_before);
}

/* Runs one slice of the world's time. If the warm-up ends within the slice, stops there and reads the counters. */
static void run_slice(struct runner *r, uint64_t until_ns) {
    uint64_t from_ns = now_ns(r), end_ns = from_ns + WORLD_SLICE_NS, warm_ns = r->options->warmup_ns;
    if (from_ns < warm_ns && warm_ns < end_ns) end_ns = warm_ns;
    if (r->options->branch_seed && !r->loop.branched) end_ns = branch_if_due(r, end_ns);
    const struct stops *stops = r->options->observers.stops;
    if (stops && from_ns < stops->time_ns && stops->time_ns < end_ns) end_ns = stops->time_ns;
    r->loop.slice_wakes = 0;
    advance_with_last_calls(r, end_ns < until_ns ? end_ns : until_ns);
    if (stops && stops->on_time && now_ns(r) >= stops->time_ns) stops->on_time(stops->ctx);
    if (from_ns < warm_ns && warm_ns <= now_ns(r)) r->world->ops->counters(r->world, &r->seen.counted_before);
    if (r->warmup_ns == UINT64_MAX && !r->main_end_ns) watch_start(r);
}

static void stop_generator(struct runner *r, struct generator *g) {
    struct gen_context c = loop_context(r);
    if (c.now_ns > r->loop.until_ns) c.now_ns = r->loop.until_ns;
    if (r->loop.is_idle) c.now_ns = r->loop.idle_ns; /* no request has been due since then */
    r->loop.is_idle = false;
    if (r->halt == HALT_SCRIPT || r->halt == HALT_BROKEN || !g->ops->stop) return;
    if (g->ops->stop(g, &c, &r->failure)) r->halt = HALT_SCRIPT;
}

void loop_run(struct runner *r, struct generator *g, uint64_t until_ns, bool drain) {
    if (runner_stopped(r)) return;
    r->halt = HALT_NONE;
    r->loop.until_ns = until_ns;
    r->loop.generator = g;
    r->loop.generator_done = g ? false : drain;
    if (!g && drain && r->loop.clients_free == r->loop.clients) {
        r->halt = HALT_DONE;
        return;
    }
    if (g) schedule_issue(r);
    while (r->halt == HALT_NONE && now_ns(r) < r->loop.until_ns) {
        run_slice(r, r->loop.until_ns);
        sample_nodes(r);
        busiest_watch_leader(r);
        do_periodic_work(r);
        r->on_slice(r);
    }
    if (g) stop_generator(r, g);
    r->loop.generator = nullptr;
    for (uint32_t client = 0; g && client < r->loop.clients; client++) end_client_start(r, client);
}

void loop_run_for(struct runner *r, struct generator *g, const struct request_owner *owner) {
    r->loop.generator_owner = owner;
    loop_run(r, g, UINT64_MAX, true);
    r->loop.generator_owner = &workload_owner;
}

void loop_abandon_operations(struct runner *r, uint64_t until_ns) {
    r->loop.abandons = true;
    loop_run(r, nullptr, until_ns, true);
    r->loop.abandons = false;
}

static void complete_probe(struct runner *r, const struct completion *c) {
    r->loop.probe = *c;
    r->loop.busy[c->client] = 0;
    r->loop.clients_free++;
    finish_if_idle(r);
}

void loop_probe(struct runner *r, struct world_op op) {
    static const struct request_owner owner = {.on_complete = complete_probe};
    assert(r->loop.clients_free == r->loop.clients);
    op.op = r->history->count;
    r->loop.client[0].owner = &owner;
    r->loop.busy[0] = 1;
    r->loop.clients_free--;
    r->world->ops->submit(r->world, 0, &op);
    /* A simulated host starts HTTP requests only after an event. The next may come after the probe's timeout. */
    if (!r->target->runs_in_process) r->world->ops->wake_at(r->world, now_ns(r), TAG_PROBE);
    loop_run(r, nullptr, UINT64_MAX, true);
}
