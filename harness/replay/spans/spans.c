/* Collects the spans of a run from its history and its graph. */
#include "harness/replay/spans/spans.h"

#include <time.h>

const char *const span_kind_names[SPAN_KINDS] = {"operation", "try", "message", "sync", "commit", "apply", "fault"};

struct collector {
    struct spans *spans;
    const struct graph *graph;
    struct op_state {
        uint32_t spans_count;
        uint32_t first_try, tries_count; /* the spans of its tries are adjacent */
        bool written, committed;
        uint64_t written_ns; /* when the first node wrote its entry */
    } *ops;
    struct map64 messages; /* spans by operation and message; a batch belongs to several operations */
};

PRINTF_LIKE(2, 3) static const char *keep(struct spans *s, const char *format, ...) {
    va_list args;
    va_start(args, format);
    char *text = xvformat(format, args);
    va_end(args);
    const char *kept = arena_copy(&s->texts, text, strlen(text) + 1);
    free(text);
    return kept;
}

static uint32_t add(struct collector *c, struct run_span span) {
    struct spans *s = c->spans;
    if (span.op != GRAPH_NONE) span.number = c->ops[span.op].spans_count++;
    if (span.end_ns == UINT64_MAX) span.end_ns = s->end_ns > span.start_ns ? s->end_ns : span.start_ns;
    ARRAY_ROOM(s->items, s->count, s->capacity);
    s->items[s->count] = span;
    return s->count++;
}

static void add_operation(struct collector *c, uint32_t op) {
    const struct history *h = c->spans->history;
    const char *error = h->error[op] != NO_STRING ? history_text(h, h->error[op]) : history_status_names[h->status[op]];
    add(c, (struct run_span){SPAN_OPERATION, NODE_NONE, h->invoke_ns[op], h->complete_ns[op],
                             history_function_name(h, h->f[op]), "", history_answered(h, op) ? nullptr : error, op,
                             NO_SPAN});
}

static void add_tries(struct collector *c) {
    const struct history *h = c->spans->history;
    uint64_t *order = xcalloc(h->tries_count + 1, sizeof *order);
    for (uint32_t i = 0; i < h->tries_count; i++) order[i] = (uint64_t)h->tries[i].op << 32 | i;
    qsort(order, h->tries_count, sizeof *order, order_u64);
    for (uint32_t i = 0; i < h->tries_count; i++) {
        const struct try_record *t = &h->tries[(uint32_t)order[i]];
        const char *outcome = history_try_names[t->outcome];
        bool good = t->outcome == TRY_ANSWERED || t->outcome == TRY_SESSION;
        if (c->ops[t->op].tries_count++ == 0) c->ops[t->op].first_try = c->spans->count;
        add(c, (struct run_span){SPAN_TRY, NODE_NONE, t->start_ns, t->end_ns,
                                 keep(c->spans, "try %s", node_name(t->node).text), outcome, good ? nullptr : outcome,
                                 t->op, t->op});
    }
    free(order);
}

/* Returns the span of the operation's latest try at this time, or else the operation's own. */
static uint32_t try_at(const struct collector *c, uint32_t op, uint64_t time_ns) {
    for (uint32_t i = c->ops[op].tries_count; i-- > 0;)
        if (c->spans->items[c->ops[op].first_try + i].start_ns <= time_ns) return c->ops[op].first_try + i;
    return op;
}

/* Returns the span of a message within an operation, and adds it if needed. Without a parent it belongs to a try. */
static uint32_t add_message(struct collector *c, uint32_t op, uint32_t message, uint32_t parent) {
    const struct graph_message *m = &c->graph->messages[message];
    bool fresh, arrived = m->arrived_ns != UINT64_MAX;
    uint64_t *known = map64_put(&c->messages, (uint64_t)op << 32 | message, &fresh);
    if (!fresh) return (uint32_t)*known;
    int word = (int)strcspn(m->text, " ");
    const char *name = m->to == NODE_NONE ? keep(c->spans, "%.*s to the client", word, m->text)
                                          : keep(c->spans, "%.*s to %s", word, m->text, node_name(m->to).text);
    const char *error = arrived ? nullptr : m->lost ? "lost" : "still in flight at the end";
    *known = add(c, (struct run_span){SPAN_MESSAGE, m->from, m->sent_ns, m->lost ? m->sent_ns : m->arrived_ns, name,
                                      m->text, error, op, parent == NO_SPAN ? try_at(c, op, m->sent_ns) : parent});
    return (uint32_t)*known;
}

/* Returns the span of the message that a step receives, or else of the current try. */
static uint32_t add_input(struct collector *c, uint32_t op, const struct graph_step *step) {
    bool is_other =
        step->message == GRAPH_NONE || (step->peer == NODE_NONE && c->graph->messages[step->message].op != op);
    return is_other ? try_at(c, op, step->time_ns) : add_message(c, op, step->message, NO_SPAN);
}

/* Adds what a step sends to other nodes and, if wanted, what they send at once in return. */
static void add_sends(struct collector *c, uint32_t op, uint32_t step, uint32_t parent, bool with_replies) {
    const struct graph *g = c->graph;
    for (uint32_t i = step == GRAPH_NONE ? GRAPH_NONE : g->steps[step].effects; i != GRAPH_NONE;
         i = g->effects[i].next) {
        uint32_t message = g->effects[i].message;
        if (message == GRAPH_NONE || g->messages[message].route != ROUTE_PEERS) continue;
        uint32_t span = add_message(c, op, message, parent);
        if (with_replies) add_sends(c, op, g->messages[message].receiver, span, false);
    }
}

static void add_write(struct collector *c, const struct graph_effect *e) {
    const struct graph_step *step = &c->graph->steps[e->step];
    struct op_state *state = &c->ops[e->op];
    if (!state->written && !e->for_session) {
        state->written = true;
        state->written_ns = step->time_ns;
    }
    uint32_t input = add_input(c, e->op, step);
    add_sends(c, e->op, e->step, input, false);
    if (!e->written) return;
    const struct graph_step *end = e->synced_by == GRAPH_NONE ? nullptr : &c->graph->steps[e->synced_by];
    const char *error = !end ? "not synced at the end" : end->input == INPUT_DOWN ? "the node went down" : nullptr;
    uint32_t sync = add(c, (struct run_span){SPAN_SYNC, step->node, step->time_ns, end ? end->time_ns : UINT64_MAX,
                                             "sync", e->text, error, e->op, input});
    if (!error) add_sends(c, e->op, e->synced_by, sync, false);
}

/* The commit lasts from the first write of the entry until the first node applies it. */
static void add_apply(struct collector *c, const struct graph_effect *e) {
    const struct graph_step *step = &c->graph->steps[e->step];
    struct op_state *state = &c->ops[e->op];
    if (state->written && !state->committed && !e->for_session) {
        state->committed = true;
        add(c, (struct run_span){SPAN_COMMIT, step->node, state->written_ns, step->time_ns, "commit", e->text, nullptr,
                                 e->op, try_at(c, e->op, state->written_ns)});
    }
    add(c, (struct run_span){SPAN_APPLY, step->node, step->time_ns, step->time_ns, "apply", e->text, nullptr, e->op,
                             add_input(c, e->op, step)});
}

static void add_graph(struct collector *c) {
    const struct graph *g = c->graph;
    uint32_t ops = c->spans->history->count;
    for (uint32_t i = 0; i < g->messages_count; i++) {
        const struct graph_message *m = &g->messages[i];
        if (m->op < ops && m->route == ROUTE_REQUEST)
            add_sends(c, m->op, m->receiver, add_message(c, m->op, i, NO_SPAN), true);
    }
    for (uint32_t i = 0; i < g->effects_count; i++) {
        const struct graph_effect *e = &g->effects[i];
        if (e->op < ops && e->kind == EFFECT_APPEND) add_write(c, e);
        if (e->op < ops && e->kind == EFFECT_APPLY) add_apply(c, e);
    }
    for (uint32_t i = 0; i < g->messages_count; i++) {
        const struct graph_message *m = &g->messages[i];
        if (m->op < ops && m->route == ROUTE_ANSWER && m->sender != GRAPH_NONE)
            add_message(c, m->op, i, add_input(c, m->op, &g->steps[m->sender]));
    }
}

static uint64_t last_event_ns(const struct history *h, const struct graph *g) {
    uint64_t last_ns = g->steps_count ? g->steps[g->steps_count - 1].time_ns : 0;
    for (uint32_t op = 0; op < h->count; op++) {
        uint64_t ns = h->complete_ns[op] == UINT64_MAX ? h->invoke_ns[op] : h->complete_ns[op];
        if (ns > last_ns) last_ns = ns;
    }
    return last_ns;
}

/*| @term span-export [commands/debugging]
 *| Details of the [spans](runs.md#spans) that `harrow replay` exports with `--perfetto` and `--otlp` (OpenTelemetry).
 *|
 *| To see your server's own spans below harrow's, run with `--set traceparent=true`. When your target file sends an
 *| HTTP request for an operation, harrow then adds the W3C `traceparent` header. If the target file sets this header
 *| itself, harrow leaves it unchanged. Adding the header changes the packets, so the same seed may give a different
 *| run. harrow cannot add the header to requests that a separate [client program](target-file.md#client-programs)
 *| sends.
 *|
 *| - A span takes about 400 bytes, and a long run has millions.
 *| - Each line of a `.jsonl` file stays within the collector's default limit of 1 MiB.
 *| - If the URL has no path, harrow uses `/v1/traces`. It uses no proxy and follows no redirect.
 *| - In your tracing tool, look for the spans at the wall-clock time of the original run, not of the replay. Timestamps
 *|   can be off by up to a second.
 *| - Spans that are unfinished at the end of the run are cut off there. Except for faults, they get the attribute
 *|   `harrow.error`.
 *| - The export also works for a run in real time, because harrow can build its spans from the stored history. */
void spans_collect(struct spans *s, const struct run_info *info, const struct history *h, const struct graph *g) {
    struct tm start = {.tm_year = 70, .tm_mday = 1};
    strptime(info->started_at, "%Y-%m-%dT%H:%M:%S", &start);
    /* Clients of bundled protocols send no ids, so their ids can also tell apart the runs that share a seed. */
    uint64_t seed = info->seed ^ (g->steps_count ? info->trace_hash : 0);
    *s = (struct spans){h, info->run, info->target, seed, (uint64_t)timegm(&start) * NS_PER_S};
    struct collector c = {s, g, xcalloc(h->count + 1, sizeof *c.ops)};
    s->end_ns = last_event_ns(h, g);
    for (uint32_t op = 0; op < h->count; op++) add_operation(&c, op);
    add_tries(&c);
    add_graph(&c);
    for (uint32_t i = 0; i < h->faults_count; i++) {
        const struct fault_record *f = &h->faults[i];
        add(&c, (struct run_span){SPAN_FAULT, NODE_NONE, f->start_ns, f->end_ns, history_text(h, f->name),
                                  history_text(h, f->detail), nullptr, GRAPH_NONE, NO_SPAN});
    }
    map64_free(&c.messages);
    free(c.ops);
}

void spans_free(struct spans *s) {
    free(s->items);
    arena_free(&s->texts);
}

static json_t *value_text(const struct history *h, struct value v) {
    struct buffer b = {};
    history_value_print(h, v, &b);
    buffer_append(&b, "", 1);
    json_t *text = json_text((const char *)b.data);
    buffer_free(&b);
    return text;
}

json_t *span_attributes(const struct spans *s, const struct run_span *span) {
    const struct history *h = s->history;
    uint32_t op = span->op;
    json_t *o = json_pack("{s:s}", "harrow.kind", span_kind_names[span->kind]);
    if (op != GRAPH_NONE) json_object_set_new(o, "harrow.op", json_integer(op));
    if (*span->detail) json_object_set_new(o, "harrow.detail", json_text(span->detail));
    if (span->error) json_object_set_new(o, "harrow.error", json_text(span->error));
    if (span->kind != SPAN_OPERATION) return o;
    json_object_set_new(o, "harrow.process", json_integer(h->process[op]));
    json_object_set_new(o, "harrow.status", json_string(history_status_names[h->status[op]]));
    json_object_set_new(o, "harrow.key", json_text(history_text(h, h->key[op])));
    json_object_set_new(o, "harrow.argument", value_text(h, h->argument[op]));
    if (h->status[op] == OP_OK) json_object_set_new(o, "harrow.result", value_text(h, h->result[op]));
    return o;
}
