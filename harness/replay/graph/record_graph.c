/* Records the graph of graph.h from the notes of a run. */
#include "harness/replay/graph/graph.h"

#include "reports/reports.h"
#include "targets/kv/kv.h"

#define FOR_SESSION_BIT (UINT64_C(1) << 32) /* beside an operation's number */

struct graph_recorder {
    uint32_t steps_capacity, effects_capacity, messages_capacity;
    struct recorded_node {
        uint32_t step, effect; /* the latest ones; with costs, a step's messages may leave after other nodes' steps */
        uint32_t *unsynced, unsynced_first, unsynced_count, unsynced_capacity; /* a queue of writes */
    } nodes[NODES_MAX];
    struct map64 messages, requests, answers; /* messages by their number, their token, and the operation they ended */
    struct map64 commands, command_sizes;     /* operations by the hash of a command; the sizes that commands have */
    uint32_t last_answer;
    bool ended;
    struct arena texts;
};

struct graph *graph_new(uint64_t from_ns, uint64_t until_ns) {
    struct graph *g = xmalloc(sizeof *g);
    *g = (struct graph){from_ns, until_ns, .term_name = "term", .recorder = xcalloc(1, sizeof *g->recorder)};
    for (size_t i = 0; i < NODES_MAX; i++) g->recorder->nodes[i].step = GRAPH_NONE;
    g->recorder->last_answer = GRAPH_NONE;
    return g;
}

void graph_free(struct graph *g) {
    if (!g) return;
    struct graph_recorder *r = g->recorder;
    struct map64 *maps[] = {&r->messages, &r->requests, &r->answers, &r->commands, &r->command_sizes};
    for (size_t i = 0; i < sizeof maps / sizeof *maps; i++) map64_free(maps[i]);
    for (size_t i = 0; i < NODES_MAX; i++) free(r->nodes[i].unsynced);
    arena_free(&r->texts);
    free(r);
    free(g->steps);
    free(g->effects);
    free(g->messages);
    free(g);
}

static uint32_t find(const struct map64 *m, uint64_t key) {
    const uint64_t *found = map64_get(m, key);
    return found ? (uint32_t)*found : GRAPH_NONE;
}

static const char *keep_text(struct graph *g, const char *text) {
    return arena_copy(&g->recorder->texts, text, strlen(text) + 1);
}

/* Ends the wait of a node's writes, up to the number `written`, in its latest step. */
static void settle_writes(struct graph *g, struct recorded_node *node, uint64_t written) {
    struct graph_step *step = &g->steps[node->step];
    for (; node->unsynced_first < node->unsynced_count; node->unsynced_first++) {
        struct graph_effect *write = &g->effects[node->unsynced[node->unsynced_first]];
        if (write->written > written) return;
        write->synced_by = node->step;
        if (step->input == INPUT_SYNC) step->cause = write->step;
    }
}

static void add_step(struct graph *g, const struct trace_note *n) {
    struct recorded_node *node = &g->recorder->nodes[n->node];
    struct graph_step step = {.time_ns = n->time_ns,
                              .line = g->lines,
                              .began_ns = n->message || n->step == TRACE_STEP_SYNCED ? n->began_ns : n->time_ns,
                              .input = n->kind == TRACED_DOWN         ? INPUT_DOWN
                                       : n->message                   ? INPUT_MESSAGE
                                       : n->step == TRACE_STEP_BOOT   ? INPUT_BOOT
                                       : n->step == TRACE_STEP_SYNCED ? INPUT_SYNC
                                                                      : INPUT_OTHER,
                              .node = n->node,
                              .peer = n->message && n->route == ROUTE_PEERS ? n->peer : NODE_NONE,
                              .message = find(&g->recorder->messages, n->message),
                              .cause = GRAPH_NONE,
                              .previous = node->step,
                              .effects = GRAPH_NONE};
    step.text = step.message != GRAPH_NONE ? g->messages[step.message].text : keep_text(g, n->text);
    if (step.message != GRAPH_NONE) step.cause = g->messages[step.message].sender;
    for (uint32_t i = node->step; step.input == INPUT_BOOT && i != GRAPH_NONE; i = g->steps[i].previous) {
        if (g->steps[i].input == INPUT_DOWN) step.cause = i;
        if (g->steps[i].state.known) break;
    }
    ARRAY_ROOM(g->steps, g->steps_count, g->recorder->steps_capacity);
    node->step = g->steps_count++;
    g->steps[node->step] = step;
    if (step.input == INPUT_DOWN) settle_writes(g, node, UINT64_MAX);
}

static struct graph_effect *add_effect(struct graph *g, struct recorded_node *node, uint8_t kind, const char *text) {
    ARRAY_ROOM(g->effects, g->effects_count, g->recorder->effects_capacity);
    uint32_t *first = &g->steps[node->step].effects;
    *(*first == GRAPH_NONE ? first : &g->effects[node->effect].next) = g->effects_count;
    node->effect = g->effects_count++;
    g->effects[node->effect] = (struct graph_effect){.kind = kind,
                                                     .step = node->step,
                                                     .next = GRAPH_NONE,
                                                     .message = GRAPH_NONE,
                                                     .op = GRAPH_NONE,
                                                     .synced_by = GRAPH_NONE,
                                                     .text = text};
    return &g->effects[node->effect];
}

/* Finds the operation of an entry by its command, which is the end of a record of a redo log. Reads may have equal
 * commands, so an index keeps the operation that had arrived last when the index first had that command. */
static void find_operation(struct graph_recorder *r, const struct effect *e, struct graph_effect *out) {
    size_t offsets = e->entry_kind == ENTRY_RECORD ? e->bytes.size : e->entry_kind == ENTRY_COMMAND;
    for (size_t at = 0; at < offsets && out->op == GRAPH_NONE; at++) {
        if (!map64_get(&r->command_sizes, e->bytes.size - at)) continue;
        uint64_t hash = hash_bytes(bytes_of(e->bytes.data + at, e->bytes.size - at), 0);
        const uint64_t *latest = map64_get(&r->commands, hash);
        if (!latest) continue;
        bool fresh;
        uint64_t op = *latest, *kept = map64_put(&r->commands, hash_mix(hash, e->index << 1 | (at > 0)), &fresh);
        if (fresh) *kept = op;
        out->op = (uint32_t)*kept;
        out->for_session = *kept & FOR_SESSION_BIT;
    }
}

static void on_effect(struct graph *g, struct recorded_node *node, const struct trace_note *n) {
    const struct effect *e = n->effect;
    uint8_t kind = e ? e->kind : n->kind == TRACED_MEMBERS ? GRAPH_EFFECT_MEMBERS : GRAPH_EFFECT_OTHER;
    struct graph_effect *added = add_effect(g, node, kind, keep_text(g, n->text));
    added->rare = n->kind == TRACED_RARE_EFFECT;
    if (!e) return;
    added->index = e->index;
    added->term = e->term;
    added->written = e->written;
    added->is_record = kind == EFFECT_APPEND && e->entry_kind == ENTRY_RECORD;
    if (kind == EFFECT_APPEND || kind == EFFECT_APPLY) find_operation(g->recorder, e, added);
    if (!e->written) return;
    QUEUE_ROOM(node->unsynced, node->unsynced_first, node->unsynced_count, node->unsynced_capacity);
    node->unsynced[node->unsynced_count++] = node->effect;
}

static void on_send(struct graph *g, const struct trace_note *n) {
    struct graph_recorder *r = g->recorder;
    struct graph_message m = {.route = n->route,
                              .from = n->route == ROUTE_REQUEST ? NODE_NONE : n->node,
                              .to = n->route == ROUTE_ANSWER ? NODE_NONE : n->peer,
                              .sent_ns = n->time_ns,
                              .arrived_ns = UINT64_MAX,
                              .sender = n->route == ROUTE_REQUEST ? GRAPH_NONE : r->nodes[n->node].step,
                              .receiver = GRAPH_NONE,
                              .op = n->route == ROUTE_REQUEST ? n->op : GRAPH_NONE,
                              .request = n->route == ROUTE_ANSWER ? find(&r->requests, n->token) : GRAPH_NONE,
                              .index = n->index,
                              .lost = !n->fate.copies || n->fate.damaged,
                              .text = keep_text(g, n->text),
                              .outsider = n->service ? keep_text(g, n->service) : "a client"};
    if (m.request != GRAPH_NONE) {
        m.op = g->messages[m.request].op;
        m.for_session = g->messages[m.request].for_session;
    }
    if (m.route == ROUTE_REQUEST) *map64_put(&r->requests, n->token, nullptr) = g->messages_count;
    if (m.sender != GRAPH_NONE) add_effect(g, &r->nodes[n->node], EFFECT_SEND, m.text)->message = g->messages_count;
    /* A service replies at once, so the step that asked it is the cause of its reply. */
    if (n->service && m.route == ROUTE_REQUEST && r->last_answer != GRAPH_NONE)
        m.sender = g->messages[r->last_answer].sender;
    *map64_put(&r->messages, n->message, nullptr) = g->messages_count;
    ARRAY_ROOM(g->messages, g->messages_count, r->messages_capacity);
    g->messages[g->messages_count++] = m;
}

static void on_arrival(struct graph *g, const struct trace_note *n) {
    struct graph_recorder *r = g->recorder;
    uint32_t number = find(&r->messages, n->message);
    if (n->route == ROUTE_ANSWER) r->last_answer = number;
    if (n->kind == TRACED_STEP && n->route != ROUTE_ANSWER) add_step(g, n);
    if (number == GRAPH_NONE || g->messages[number].arrived_ns != UINT64_MAX) return;
    struct graph_message *m = &g->messages[number];
    m->lost = n->kind == TRACED_LOST;
    if (m->lost) return;
    m->arrived_ns = n->time_ns;
    if (n->route != ROUTE_ANSWER) m->receiver = g->steps_count - 1;
    struct kv_command c;
    if (n->route != ROUTE_REQUEST || m->op == GRAPH_NONE || !kv_command_decode(n->payload, &c)) return;
    m->for_session = c.ops_count == 0;
    *map64_put(&r->commands, hash_bytes(n->payload, 0), nullptr) = m->op | (m->for_session ? FOR_SESSION_BIT : 0);
    map64_put(&r->command_sizes, n->payload.size, nullptr);
}

static void on_ended(struct graph *g, const struct trace_note *n) {
    uint32_t last = g->recorder->last_answer;
    if (last != GRAPH_NONE && g->messages[last].op == n->message && g->messages[last].arrived_ns == n->time_ns)
        *map64_put(&g->recorder->answers, n->message, nullptr) = last;
}

static void on_reaction(struct graph *g, struct recorded_node *node, const struct trace_note *n) {
    if (node->step == GRAPH_NONE) return;
    if (n->kind == TRACED_DURABLE) {
        settle_writes(g, node, n->index);
    } else if (n->kind == TRACED_STATE) {
        g->term_name = n->text;
        g->steps[node->step].state =
            (struct graph_state){true, n->role, n->term, n->last_index, n->durable_index, n->commit_index};
    } else {
        on_effect(g, node, n);
    }
}

void graph_on_note(void *ctx, const struct trace_note *n) {
    struct graph *g = ctx;
    g->recorder->ended |= n->time_ns > g->until_ns;
    if (g->recorder->ended || n->time_ns < g->from_ns) return;
    if (n->kind == TRACED_SEND)
        on_send(g, n);
    else if (n->kind == TRACED_ENDED)
        on_ended(g, n);
    else if (n->message)
        on_arrival(g, n);
    else if (n->kind == TRACED_STEP || n->kind == TRACED_DOWN)
        add_step(g, n);
    else
        on_reaction(g, &g->recorder->nodes[n->node], n);
}

static void on_line(void *ctx, const char *line) {
    struct graph *g = ctx;
    size_t room = sizeof *g->last_lines - sizeof "\u2026";
    if (!g->recorder->ended)
        snprintf(g->last_lines[g->lines++ % GRAPH_LINES], sizeof *g->last_lines, "%.*s%s", (int)room, line,
                 strlen(line) > room ? "\u2026" : "");
}

void graph_record(struct graph *g, const struct run_options *o) {
    struct run_options traced = *o;
    traced.rundb = nullptr;
    traced.report = false;
    traced.progress = nullptr;
    traced.observers.trace = on_line;
    traced.observers.note = graph_on_note;
    traced.observers.trace_ctx = g;
    struct error e;
    if (run_once(&traced, nullptr, &e)) fprintf(stderr, "note: the run could not be repeated: %s\n", e.text);
}

uint32_t graph_answer(const struct graph *g, uint32_t op) {
    return find(&g->recorder->answers, op);
}

uint32_t graph_last_op(const struct check_result *c, const struct history *h, bool with_final) {
    uint32_t last = GRAPH_NONE;
    for (uint32_t i = 0; i < c->ops_count; i++) {
        uint32_t op = c->ops[i];
        bool counts = (h->status[op] == OP_OK || h->status[op] == OP_FAIL) && (with_final || !h->final_phase[op]);
        if (counts && (last == GRAPH_NONE || h->complete_ns[op] >= h->complete_ns[last])) last = op;
    }
    return last;
}

uint32_t graph_failure_step(const struct graph *g, const struct check_result *c, const struct history *h) {
    if (check_has(c, TRAIT_ENDS_RUN)) {
        for (uint32_t i = g->steps_count; i-- > 0;)
            if (g->steps[i].state.known) return i;
    }
    if (outage_of(c, nullptr)) return GRAPH_NONE; /* its operations are only examples */
    uint32_t op = graph_last_op(c, h, true), answer = op == GRAPH_NONE ? GRAPH_NONE : graph_answer(g, op);
    return answer == GRAPH_NONE ? GRAPH_NONE : g->messages[answer].sender;
}

uint64_t graph_visible_ns(const struct run_result *r, const struct history *h) {
    struct outage outage;
    return outage_of(run_deciding_check(r), &outage) ? outage.overdue_ns : graph_failure_ns(r, h);
}

uint64_t graph_failure_ns(const struct run_result *r, const struct history *h) {
    const struct check_result *c = run_deciding_check(r);
    if (c->has_period && !c->ops_count && c->to_ns != UINT64_MAX) return c->to_ns;
    uint32_t op = graph_last_op(c, h, true);
    return op != GRAPH_NONE               ? h->complete_ns[op]
           : check_has(c, TRAIT_ENDS_RUN) ? (uint64_t)(r->virtual_seconds * 1e9) + 1
                                          : r->main_ns;
}
