/* Finds the moment at which a replay stops. That a step leads to a line or to a failure is known only afterwards, so
 * harrow first runs up to there, and then repeats the run. */
#include "harness/replay/debug/internal.h"

#include "harness/replay/graph/graph.h"

#define LOOK_BACK_NS (10 * NS_PER_S) /* an answer may be delayed for so long */

static void choose_offending_step(const struct run_options *o, const struct run_result *r, const struct history *h,
                                  struct until *m) {
    struct graph *g = graph_new(m->number > LOOK_BACK_NS ? m->number - LOOK_BACK_NS : 0, m->number);
    graph_record(g, o);
    uint32_t step = graph_failure_step(g, run_deciding_check(r), h);
    if (step != GRAPH_NONE) *m = (struct until){AT_LINE, g->steps[step].line, .node = m->node};
    graph_free(g);
}

int until_find_failure(const struct run_options *o, const struct run_info *stored, struct until *m, struct error *e) {
    if (strcmp(stored->verdict, verdict_name(VERDICT_INVALID)) != 0)
        return error_set(e, "%s has no failure to stop at; name a moment with --until", stored->run);
    struct runner *runner = runner_new();
    struct run_result r;
    int failed = runner_run(runner, o, &r, e);
    if (!failed && r.verdict != VERDICT_INVALID)
        failed = error_set(e, "the replay does not fail as the stored run did; name a moment with --until");
    if (!failed) {
        m->kind = AT_TIME;
        m->number = graph_visible_ns(&r, runner_history(runner));
        if (o->target->runs_in_process)
            choose_offending_step(o, &r, runner_history(runner), m);
        else if (*r.invariant) /* the run ended just before that time */
            m->number -= 2;
    }
    run_result_free(&r);
    runner_free(runner);
    return failed ? -1 : 0;
}

struct search {
    const struct until *until;
    uint64_t lines, steps;
    struct found_step input;             /* the latest line */
    struct found_step latest[NODES_MAX]; /* of each node: the first step for its latest input that caused one */
    struct found_step inputs[NODES_MAX]; /* of each node: its latest input */
    uint8_t last_node;                   /* that took a step */
    bool has_come, is_found;
    struct found_step found;
    volatile sig_atomic_t interrupts;
};

static bool looks_ahead(const struct until *m) {
    return m->kind == AT_TIME || m->kind == AT_INVOCATION;
}

static void end_search(struct search *s) {
    uint8_t node = s->until->node == NODE_NONE ? s->last_node : s->until->node;
    if (!s->is_found) s->found = s->latest[node];
    s->is_found = true;
    s->interrupts = 2;
}

/* Returns whether a line of the trace is about the node. It begins with the time, and then says who acts. */
static bool is_about(const char *line, uint8_t node) {
    unsigned number;
    return node == NODE_NONE || (sscanf(line, "%*f n%u", &number) == 1 && number == node + 1u);
}

/* A line may announce a step that follows it, so the search ends only at the next line. */
static void on_line(void *ctx, const char *line) {
    struct search *s = ctx;
    const struct until *m = s->until;
    if (s->has_come && !looks_ahead(m)) end_search(s);
    if (interrupt_count) s->interrupts = 2;
    s->input.line = ++s->lines;
    snprintf(s->input.input, sizeof s->input.input, "%s", line + strspn(line, " "));
    s->has_come |= m->kind == AT_LINE && s->lines == m->number;
    s->has_come |= m->kind == AT_TEXT && strstr(line, m->text) && is_about(line, m->node);
}

static void on_note(void *ctx, const struct trace_note *n) {
    struct search *s = ctx;
    if (n->kind == TRACED_STEP && n->node < NODES_MAX) s->inputs[n->node] = s->input;
}

static void on_operation(void *ctx, uint32_t op, bool ends) {
    struct search *s = ctx;
    s->has_come |= op == s->until->number && s->until->kind == (ends ? AT_COMPLETION : AT_INVOCATION);
    if (s->has_come && s->until->kind == AT_COMPLETION) end_search(s);
}

static void on_step(void *ctx, const struct replica_step *step) {
    struct search *s = ctx;
    const struct until *m = s->until;
    s->inputs[step->node].number = ++s->steps;
    if (s->latest[step->node].line != s->inputs[step->node].line) s->latest[step->node] = s->inputs[step->node];
    s->last_node = step->node;
    s->has_come |= m->kind == AT_TIME && step->time_ns >= m->number;
    if (s->has_come && looks_ahead(m) && (m->node == NODE_NONE || m->node == step->node)) end_search(s);
}

int until_find_step(const struct run_options *o, const struct until *m, struct found_step *out, struct error *e) {
    struct search s = {.until = m};
    struct run_options searching = *o;
    struct run_result r;
    searching.observers.stops = &(struct stops){.ctx = &s, .on_operation = on_operation, .on_step = on_step};
    searching.observers.trace = on_line;
    searching.observers.note = on_note;
    searching.observers.trace_ctx = &s;
    searching.observers.interrupts = &s.interrupts;
    int failed = run_once(&searching, &r, e);
    if (s.has_come && !looks_ahead(m)) end_search(&s);
    *out = s.found;
    if (!failed && !out->number && s.has_come)
        failed = error_set(e, "the node takes no step %s that moment", looks_ahead(m) ? "after" : "before");
    if (!failed && !out->number) failed = error_set(e, NEVER_COMES, r.virtual_seconds);
    run_result_free(&r);
    return failed ? -1 : 0;
}
