/* When and how a run went wrong: the share of failing continuations over time, and the steps that led to the failure,
 * as a space-time diagram for the page and as text for the terminal. */
#include "base/json.h"
#include "reports/internal.h"

#include <stdlib.h>

enum { CURVE_TOP = 8, CURVE_BOTTOM = 108, LANE_WIDTH = 64 };

static bool flag(const json_t *object, const char *key) {
    return json_true_at(object, key);
}

static uint64_t time_ns(const json_t *object, const char *key) {
    return (uint64_t)(json_number_at(object, key) * 1e9);
}

static bool has(const json_t *object, const char *key) {
    return json_is_number(json_object_get(object, key));
}

static const char *summary(const json_t *x) {
    const char *visible = text_printf("It became visible at %.3f s.", json_number_at(x, "visible"));
    if (!has(x, "certain")) return text_printf("The failure became visible at %.3f s.", json_number_at(x, "visible"));
    if (json_number_at(x, "certain") == 0)
        return text_printf("The failure does not depend on chance: all %.0f other seeds failed, too. %s",
                           json_number_at(x, "seeds"), visible);
    const char *likely = json_number_at(x, "likely") == 0
                             ? "was likely from the start and became"
                             : text_printf("became likely at %.3f s and", json_number_at(x, "likely"));
    return text_printf("The failure %s certain at %.3f s. %s", likely, json_number_at(x, "certain"), visible);
}

static const char *selection_text(const json_t *x) {
    if (!has(x, "recorded_from")) return "";
    double from = json_number_at(x, "recorded_from");
    return text_printf(
        "These are the closest causes%s, not all steps. The mistake may be earlier than where it showed.",
        from > 0 ? text_printf(" since %.3f s", from) : "");
}

static const char *state_text(const json_t *step) {
    const json_t *s = json_object_get(step, "state");
    if (!s) return "";
    const char *role = strcmp(json_text_at(s, "role"), "peer")
                           ? text_printf("%s in %s %.0f, ", json_text_at(s, "role"),
                                         json_object_get(s, "term_name") ? json_text_at(s, "term_name") : "term",
                                         json_number_at(s, "term"))
                           : "";
    return text_printf("%slog to %.0f, durable to %.0f, committed to %.0f", role, json_number_at(s, "last"),
                       json_number_at(s, "durable"), json_number_at(s, "commit"));
}

static void steps_text(const json_t *x, struct buffer *out) {
    size_t i;
    const json_t *item, *curve = json_object_get(x, "curve");
    if (json_array_size(curve))
        buffer_printf(out, "Of %.0f continuations with other seeds, this many fail:\n", json_number_at(x, "seeds"));
    json_array_foreach(curve, i, item) {
        double failed = json_number_at(item, "failed");
        if (i > 0 && failed == json_number_at(json_array_get(curve, i - 1), "failed")) continue;
        buffer_printf(out, "  from %8.4f s %3.0f  %.*s\n", json_number_at(item, "time"), failed,
                      (int)(20 * failed / json_number_at(x, "seeds")), "####################");
    }
    buffer_printf(out, "\n%s%s", selection_text(x), *selection_text(x) ? "\n" : "");
    json_array_foreach(json_object_get(x, "steps"), i, item) {
        buffer_printf(out, "%2s %8.4f s  %s\n", flag(item, "offending") ? "=>" : "", json_number_at(item, "time"),
                      json_text_at(item, "text"));
        if (*json_text_at(item, "effects")) buffer_printf(out, "%18s%s\n", "", json_text_at(item, "effects"));
        if (*json_text_at(item, "remarks")) buffer_printf(out, "%18sNote: %s\n", "", json_text_at(item, "remarks"));
        if (!flag(item, "offending")) continue;
        if (*state_text(item)) buffer_printf(out, "%18snow %s\n", "", state_text(item));
        buffer_printf(out, "%18sThis is where it showed: line %.0f of the trace.\n", "", json_number_at(item, "line"));
    }
}

/* Of a third-party system, harrow sees no steps. A node program has both steps and a contrast. */
static bool has_steps(const json_t *x) {
    return !json_object_get(x, "contrast") || has(x, "recorded_from");
}

void report_explanation_text(const json_t *x, struct buffer *out) {
    buffer_printf(out, "%s\n\n%s\n", json_text_at(x, "why"), summary(x));
    if (has_steps(x)) steps_text(x, out);
    if (json_object_get(x, "contrast")) {
        if (has_steps(x)) buffer_printf(out, "\n");
        contrast_text(x, out);
    }
    texts_free();
}

void explanation_load(struct view *v) {
    json_t *x = v->explanation = json_load_file(text_printf("%s/" EXPLANATION_FILE, v->in->folder), 0, NULL);
    if (!x) return;
    if (time_ns(x, "visible") > v->end_ns) v->end_ns = time_ns(x, "visible");
    uint64_t at_ns = time_ns(x, json_number_at(x, "certain") > 0 ? "certain" : "visible");
    if (v->marks_count < LANE_OPS_MAX) v->marks[v->marks_count++] = (struct span){at_ns, at_ns};
}

static void curve_print(struct buffer *out, const struct view *v) {
    size_t i;
    const json_t *point, *x = v->explanation;
    struct buffer line = {0};
    buffer_printf(out,
                  "<div class=chart><h3>Continuations that fail<small>the run is repeated up to a time, and continued "
                  "with %.0f other seeds</small></h3>",
                  json_number_at(x, "seeds"));
    chart_open(out, v, "Share of continuations that fail", CURVE_BOTTOM + 6);
    chart_row(out, CURVE_TOP, 0, bytes_str("all"));
    chart_row(out, CURVE_BOTTOM, 0, bytes_str("none"));
    chart_time_axis(out, v, CURVE_BOTTOM + 6);
    json_array_foreach(json_object_get(x, "curve"), i, point) {
        double left = chart_x(v, time_ns(point, "time"));
        double top =
            CURVE_BOTTOM - (CURVE_BOTTOM - CURVE_TOP) * json_number_at(point, "failed") / json_number_at(x, "seeds");
        buffer_printf(&line, "%.1f,%.1f ", left, top);
        buffer_printf(
            out, "<circle class=none cx=\"%.1f\" cy=\"%.1f\" r=\"3\"><title>from %.4f s: %.0f fail</title></circle>",
            left, top, json_number_at(point, "time"), json_number_at(point, "failed"));
    }
    buffer_printf(out, "<polyline class=risk points=\"%s\"/></svg></div>\n", text_keep(&line).data);
}

/* The diagram stands beside the rows of text, which all have one height; so its coordinates are percentages. */
static double lane_x(const json_t *x, double node) {
    return 100 * (node - 0.5) / json_number_at(x, "nodes");
}

static double row_y(const json_t *steps, double row) {
    return 100 * (row + 0.5) / (double)json_array_size(steps);
}

static void line_print(struct buffer *out, const char *class, double x1, double y1, double x2, double y2) {
    buffer_printf(out, "<line class=\"%s\" x1=\"%.2f%%\" y1=\"%.2f%%\" x2=\"%.2f%%\" y2=\"%.2f%%\"/>", class, x1, y1,
                  x2, y2);
}

/* From the step that sent the message, or from between the rows where that step would stand. */
static void arrow_print(struct buffer *out, const json_t *x, const json_t *steps, size_t row) {
    const json_t *step = json_array_get(steps, row);
    double from = (double)row - 0.5, sent = json_number_at(step, "sent_line");
    for (size_t i = row; i-- > 0;) {
        double line = json_number_at(json_array_get(steps, i), "line");
        if (line > 0 && line >= sent) from = (double)i - (line == sent ? 0 : 0.5);
    }
    line_print(out, flag(step, "offending") ? "message wrong" : "message", lane_x(x, json_number_at(step, "from")),
               row_y(steps, from), lane_x(x, json_number_at(step, "node")), row_y(steps, (double)row));
}

static void diagram_print(struct buffer *out, const json_t *x, const json_t *steps) {
    size_t i;
    const json_t *step;
    buffer_printf(
        out,
        "<svg role=img aria-label=\"Nodes and messages\"><marker id=tip viewBox=\"0 0 8 8\" refX=\"19\" refY=\"4\" "
        "markerUnits=userSpaceOnUse markerWidth=\"8\" markerHeight=\"8\" orient=auto><path d=\"M0 0L8 4L0 "
        "8z\"/></marker>");
    for (uint32_t n = 1; n <= json_number_at(x, "nodes") && n <= NODE_ROWS_MAX; n++) {
        line_print(out, "life", lane_x(x, n), 0, lane_x(x, n), 100);
        buffer_printf(out, "<text x=\"%.2f%%\" y=\"-8\">n%u</text>", lane_x(x, n), n);
    }
    json_array_foreach(steps, i, step) {
        if (has(step, "from")) arrow_print(out, x, steps, i);
    }
    json_array_foreach(steps, i, step) {
        if (!has(step, "node")) continue;
        const json_t *state = json_object_get(step, "state");
        double left = lane_x(x, json_number_at(step, "node")), top = row_y(steps, (double)i);
        const char *label = flag(step, "down")                  ? "\u2715"
                            : json_number_at(state, "term") > 0 ? text_printf("%.0f", json_number_at(state, "term"))
                                                                : "";
        buffer_printf(out,
                      "<g class=\"is-%s%s\"><circle cx=\"%.2f%%\" cy=\"%.2f%%\" r=\"10\"/><text x=\"%.2f%%\" "
                      "y=\"%.2f%%\" dy=\"4\">%s</text></g>",
                      flag(step, "down") ? "down" : html(json_text_at(state, "role")),
                      flag(step, "offending") ? " wrong" : "", left, top, left, top, label);
    }
    buffer_printf(out, "</svg>");
}

static void story_print(struct buffer *out, const json_t *x) {
    size_t i;
    const json_t *step, *steps = json_object_get(x, "steps");
    buffer_printf(out,
                  "<h3>The steps that matter<small>time runs down; %sarrows are messages</small></h3>"
                  "<div class=story style=\"--lanes:min(%.0fpx,38%%)\">",
                  json_object_get(x, "contrast") ? ""
                                                 : "a circle shows the term or round, and is filled for a leader; ",
                  LANE_WIDTH * json_number_at(x, "nodes"));
    json_array_foreach(steps, i, step) {
        const char *effects = json_text_at(step, "effects");
        buffer_printf(out, "<p class=\"%s\"><span><time>%.4f s</time> <b>%s</b>%s%s",
                      flag(step, "offending") ? "wrong"
                      : has(step, "node")     ? ""
                                              : "cause",
                      json_number_at(step, "time"), html(json_text_at(step, "text")), *effects ? " \u2192 " : "",
                      html(effects));
        if (*json_text_at(step, "remarks")) buffer_printf(out, " <mark>%s</mark>", html(json_text_at(step, "remarks")));
        buffer_printf(out, "<small>%s%s</small></span></p>\n", html(state_text(step)),
                      flag(step, "offending")
                          ? text_printf(" \u00b7 <a href=\"#line%.0f\">where it showed, in the trace</a>",
                                        json_number_at(step, "line"))
                          : "");
    }
    diagram_print(out, x, steps);
    buffer_printf(out, "</div><p class=note>%s</p>\n", selection_text(x));
}

static void trace_print(struct buffer *out, const json_t *trace) {
    size_t i;
    const json_t *line;
    buffer_printf(out,
                  "<h3>The trace up to the failure<small>from line %.0f; <code>harrow replay</code> writes all of it "
                  "to trace.txt</small></h3><pre class=trace>",
                  json_number_at(trace, "first_line"));
    json_array_foreach(json_object_get(trace, "lines"), i, line) {
        buffer_printf(out, "<span id=line%.0f>%s</span>\n", json_number_at(trace, "first_line") + (double)i,
                      html(json_string_value(line)));
    }
    buffer_printf(out, "</pre>\n");
}

void section_explanation(struct buffer *out, const struct view *v) {
    const json_t *x = v->explanation, *trace = json_object_get(x, "trace");
    if (!v->culprit || v->culprit->verdict != VERDICT_INVALID || world_is_real_time(v->run->world)) return;
    buffer_printf(out, "<section id=story class=bad-edge><h2>How it went wrong</h2>\n");
    if (x) buffer_printf(out, "<p class=lead>%s</p>\n", summary(x));
    if (json_object_get(x, "contrast"))
        contrast_print(out, x);
    else if (json_array_size(json_object_get(x, "curve")))
        curve_print(out, v);
    else
        buffer_printf(out,
                      "<p class=note><code>harrow explain %s</code> finds out when the failure became certain.</p>\n",
                      html(v->run->run));
    if (has_steps(x) && json_array_size(json_object_get(x, "steps"))) story_print(out, x);
    if (json_array_size(json_object_get(trace, "lines"))) trace_print(out, trace);
    buffer_printf(out, "</section>\n");
}
