/* Writes the story of a failure as JSON: the steps that it depended on, the last faults, and the end of the trace. */
#include "harness/search/explain/contrast.h"

#include "reports/reports.h"

#define TRAFFIC_NS_MAX (60 * NS_PER_S) /* the messages of an outage are kept in memory to be counted */
#define LOOK_BACK_NS (15 * NS_PER_S)   /* in a run with too many events to record them all */
enum { WHOLE_RUN_EVENTS_MAX = 300000, FAULTS_SHOWN = 6, FINDINGS_MAX = 6 };

struct story {
    struct graph *graph;
    const struct history *history;
    uint32_t failure; /* the step in which it showed */
};

static json_t *description(const struct story *s, uint32_t step,
                           void (*describe)(const struct graph *, const struct history *, uint32_t, struct buffer *)) {
    struct buffer text = {};
    describe(s->graph, s->history, step, &text);
    json_t *o = json_text(text.size ? (char *)text.data : "");
    buffer_free(&text);
    return o;
}

static json_t *step_json(const struct story *s, uint32_t i) {
    const struct graph_step *step = &s->graph->steps[i];
    const struct graph_state *after = &step->state;
    json_t *o =
        json_pack("{s:f, s:i, s:I, s:o, s:o, s:o, s:b, s:b}", "time", ns_to_seconds(step->time_ns), "node",
                  step->node + 1, "line", (json_int_t)step->line, "text", description(s, i, describe_input), "effects",
                  description(s, i, describe_effects), "remarks", description(s, i, describe_remarks), "down",
                  step->input == INPUT_DOWN, "offending", i == s->failure);
    if (step->peer != NODE_NONE) json_object_set_new(o, "from", json_integer(step->peer + 1));
    if (step->input == INPUT_MESSAGE && step->cause != GRAPH_NONE)
        json_object_set_new(o, "sent_line", json_integer((json_int_t)s->graph->steps[step->cause].line));
    if (after->known)
        json_object_set_new(o, "state",
                            json_pack("{s:s, s:s, s:I, s:I, s:I, s:I}", "role", history_role_names[after->role],
                                      "term_name", s->graph->term_name, "term", (json_int_t)after->term, "last",
                                      (json_int_t)after->last_index, "durable", (json_int_t)after->durable_index,
                                      "commit", (json_int_t)after->commit_index));
    return o;
}

static void insert_by_time(json_t *list, json_t *item) {
    size_t at = 0;
    while (at < json_array_size(list) &&
           json_number_at(json_array_get(list, at), "time") < json_number_at(item, "time"))
        at++;
    json_array_insert_new(list, at, item);
}

/* Sums the story up with the step in which the failure showed, and the closest causes that have remarks. */
static void add_finding(json_t *findings, const json_t *step) {
    const char *effects = json_string_at(step, "effects");
    const char *remarks = json_string_at(step, "remarks");
    bool showed = json_true_at(step, "offending");
    if (json_array_size(findings) == FINDINGS_MAX || (!showed && !*remarks)) return;
    if (json_true_at(step, "down")) return; /* the steps that wrote have the same remark */
    char *text = xformat("%s%s%s%s%s%s.", showed ? "Where it showed: " : "", json_string_at(step, "text"),
                         *effects ? " \u2192 " : "", effects, *remarks ? ". Note: " : "", remarks);
    insert_by_time(findings, json_pack("{s:o, s:O, s:O}", "text", json_text(text), "time",
                                       json_object_get(step, "time"), "node", json_object_get(step, "node")));
    free(text);
}

static void add_causes(const struct story *s, const struct causes *c, json_t *steps, json_t *explanation) {
    if (!c->count) return;
    json_t *findings = json_array();
    for (uint32_t i = 0; i < c->count; i++) {
        json_t *step = step_json(s, c->steps[i]);
        size_t at = 0;
        for (uint32_t k = 0; k < i; k++) at += c->steps[k] < c->steps[i];
        add_finding(findings, step);
        json_array_insert_new(steps, at, step);
    }
    json_object_set_new(explanation, "findings", findings);
    json_object_set_new(explanation, "recorded_from", json_real(ns_to_seconds(s->graph->from_ns)));
}

static void insert_fault(json_t *steps, const char *title, uint64_t time_ns, const char *verb) {
    const char *text = text_printf("fault %s: %s", verb, title);
    insert_by_time(steps, json_pack("{s:f, s:o}", "time", ns_to_seconds(time_ns), "text", json_text(text)));
}

/* Adds the last faults before the failure became certain, and those that were still active. */
static void insert_faults(json_t *steps, const struct history *h, uint32_t nodes, uint64_t certain_ns,
                          uint64_t failure_ns) {
    for (uint32_t i = h->faults_count, shown = 0; i-- > 0 && shown < FAULTS_SHOWN;) {
        const struct fault_record *f = &h->faults[i];
        if (f->start_ns > failure_ns || f->start_ns > certain_ns + NS_PER_S ||
            (shown >= FAULTS_SHOWN / 2 + 1 && f->end_ns < certain_ns))
            continue;
        if (f->end_ns + NS_PER_US < failure_ns) insert_fault(steps, fault_title(h, f, nodes), f->end_ns, "ends");
        insert_fault(steps, fault_title_with_role(h, f, nodes), f->start_ns, "begins");
        shown++;
    }
}

void story_write(struct run_options o, const struct run_result *failure, const struct history *h, uint64_t certain_ns,
                 json_t *explanation) {
    const struct check_result *check = run_deciding_check(failure);
    uint64_t failure_ns = graph_visible_ns(failure, h);
    const struct target *target = o.target;
    bool whole = failure->events <= WHOLE_RUN_EVENTS_MAX || certain_ns < LOOK_BACK_NS || target->routed;
    struct outage outage;
    bool is_outage = outage_of(check, &outage);
    uint64_t from_ns = is_outage ? outage.wait.start_ns : whole ? 0 : certain_ns - LOOK_BACK_NS;
    uint64_t to_ns = is_outage && failure_ns > from_ns + TRAFFIC_NS_MAX ? from_ns + TRAFFIC_NS_MAX : failure_ns;
    struct story s = {.graph = graph_new(from_ns, to_ns), .history = h};
    s.graph->opaque = target->routed;
    o.observers.interrupts = &interrupt_at_once;
    if (!interrupt_count && (target->runs_in_process || target->routed)) graph_record(s.graph, &o);
    if (interrupt_count) { /* the last step of a run that was cut short is not the failure */
        graph_free(s.graph);
        s.graph = graph_new(0, failure_ns);
    }

    json_t *steps = json_array(), *trace = json_array();
    if (!is_outage) {
        s.failure = graph_failure_step(s.graph, check, h);
        struct causes causes =
            causes_find(s.graph, s.failure, check,
                        certain_ns > 0 && certain_ns + NS_PER_S < failure_ns ? certain_ns + NS_PER_S : failure_ns);
        add_causes(&s, &causes, steps, explanation);
    } else if (s.graph->lines) {
        json_object_update_new(explanation, json_pack("{s:o, s:[], s:f}", "traffic", traffic_json(s.graph), "findings",
                                                      "recorded_from", ns_to_seconds(from_ns)));
    }

    insert_faults(steps, h, failure->nodes + failure->spares, certain_ns ? certain_ns : failure_ns, failure_ns);
    uint64_t lines = s.graph->lines, first = lines > GRAPH_LINES ? lines - GRAPH_LINES : 0;
    for (uint64_t line = first; line < lines; line++)
        json_array_append_new(trace, json_text(s.graph->last_lines[line % GRAPH_LINES]));
    json_object_set_new(explanation, "steps", steps);
    json_object_set_new(explanation, "trace",
                        json_pack("{s:I, s:o}", "first_line", (json_int_t)first + 1, "lines", trace));
    graph_free(s.graph);
}
