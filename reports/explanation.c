/*
 * When and how a run went wrong, for the page and for the terminal: the share of failing continuations over time, and
 * the steps that led to the failure as a space-time diagram.
 *
 * For a third-party system, it shows how the failing run differs from similar ones: the faults that it needs, and the
 * log lines that the passing runs lack.
 */
#include "base/json.h"
#include "reports/internal.h"

enum { FINDINGS_MAX = 3, LINKS_MAX = 4, LINE_BYTES_MAX = 400 };

enum { CURVE_TOP = 8, CURVE_BOTTOM = 108, AXIS_BOTTOM = 114, LANE_WIDTH = 64 };

static int count(const json_t *object, const char *key) {
    return (int)json_integer_at(object, key);
}

static bool is_needed(const json_t *experiment, const char *answer) {
    return strcmp(json_text_at(experiment, "needed"), answer) == 0;
}

static const char *share(const json_t *experiment, const char *key) {
    const json_t *t = json_object_get(experiment, key);
    return count(t, "runs") ? text_printf("%d of %d", count(t, "failed"), count(t, "runs")) : "-";
}

static const char *evidence(const json_t *experiment, const char *it) {
    return text_printf("%s runs fail without %s, and %s with %s", share(experiment, "without"), it,
                       share(experiment, "with"), it);
}

static const char *period(const json_t *fault) {
    if (!json_is_number(json_object_get(fault, "end")))
        return text_printf("from %.2f s", json_number_at(fault, "time"));
    return text_printf("%.2f to %.2f s", json_number_at(fault, "time"), json_number_at(fault, "end"));
}

static int count_faults(const json_t *c, const char *answer) {
    size_t i;
    int found = 0;
    const json_t *fault;
    json_array_foreach(json_object_get(c, "faults"), i, fault) found += is_needed(fault, answer);
    return found;
}

static const char *together_text(const json_t *c) {
    const json_t *t = json_object_get(c, "together");
    if (!json_is_object(t)) return "";
    int spare = count_faults(c, "no");
    if (is_needed(t, "no")) return text_printf("The run still fails if %d faults are left out together.", spare);
    if (is_needed(t, "unknown"))
        return text_printf("Each of %d faults can be left out alone. Whether all of them can is unknown.", spare);
    return text_printf("Each of %d faults can be left out alone, but %snot all of them: %s.", spare,
                       is_needed(t, "yes") ? "" : "probably ", evidence(t, "them"));
}

static const char *runs_text(const json_t *c) {
    struct buffer b = {0};
    int runs = count(c, "failing") + count(c, "passing"), later = count(c, "later_faults");
    buffer_printf(&b, "harrow made %d similar run%s of %.1f s, without some faults or with other timing: ", runs,
                  plural((uint64_t)runs), json_number_at(c, "until"));
    buffer_printf(&b, "%d failed, %d passed.", count(c, "failing"), count(c, "passing"));
    if (count(c, "not_counted"))
        buffer_printf(&b, " Not counted: %d that did not finish, had another result, or repeated a run.",
                      count(c, "not_counted"));
    if (later) buffer_printf(&b, " %d more fault%s began after the failure.", later, plural((uint64_t)later));
    if (json_true_at(c, "stopped_early")) buffer_printf(&b, " It stopped early; a longer --for may decide more.");
    return text_finish(&b);
}

static const char *legend(const json_t *c) {
    struct buffer b = {0};
    if (count_faults(c, "yes")) buffer_printf(&b, "yes: chance gives such counts at most once in 50 times. ");
    if (count_faults(c, "probably")) buffer_printf(&b, "probably: chance gives such counts at most once in 5 times. ");
    if (count_faults(c, "no")) buffer_printf(&b, "no: a run without this one fault failed, too. ");
    if (count_faults(c, "unknown")) buffer_printf(&b, "unknown: too few runs failed with it, or passed without it. ");
    b.size -= b.size > 0;
    return text_or(text_finish(&b), "");
}

static const char *lines_note(const json_t *x) {
    const json_t *c = json_object_get(x, "contrast");
    if (!count(c, "passing")) return "No similar run passed, so there are no logs to compare.";
    if (!json_array_size(json_object_get(x, "lines"))) return "No log line sets this run apart from the passing ones.";
    int more = count(x, "lines_left_out");
    return text_printf("Lines are compared without their numbers and ids. They are hints, and may be mere effects.%s",
                       more ? text_printf(" %d weaker line%s left out.", more, more == 1 ? " is" : "s are") : "");
}

static const char *source(const json_t *line) {
    return text_printf("n%d%s%s", count(line, "node"), *json_text_at(line, "program") ? "/" : "",
                       json_text_at(line, "program"));
}

static const char *runs_with(const json_t *c, const json_t *line, const char *key) {
    return text_printf("%d of %d", count(line, key), count(c, key));
}

static const char *repeats_text(const json_t *line) {
    return count(line, "repeats") ? text_printf(" (and %d more like it)", count(line, "repeats")) : "";
}

static const char *late_packets_text(const json_t *x) {
    size_t i;
    struct buffer b = {0};
    const json_t *link, *late = json_object_get(x, "late_packets"), *links = json_object_get(late, "links");
    if (!json_array_size(links)) return "";
    buffer_printf(&b, "From %.2f s until an offending operation ended at %.2f s, packets arrived late.",
                  json_number_at(late, "time"), json_number_at(late, "end"));
    json_array_foreach(links, i, link) {
        if (i == LINKS_MAX) break;
        buffer_printf(&b, " n%d got %d that n%d had sent from %.2f to %.2f s, up to %.2f s earlier.", count(link, "to"),
                      count(link, "packets"), count(link, "from"), json_number_at(link, "first_sent"),
                      json_number_at(link, "last_sent"), json_number_at(link, "delay"));
    }
    if (json_array_size(links) > LINKS_MAX) buffer_printf(&b, " In all, %zu links had some.", json_array_size(links));
    return text_finish(&b);
}

static void add_finding(json_t *findings, const char *text) {
    if (*text) json_array_append_new(findings, json_pack("{s:s}", "text", text));
}

void report_contrast_findings(json_t *x) {
    const json_t *c = json_object_get(x, "contrast");
    if (!json_object_get(x, "findings")) json_object_set_new(x, "findings", json_array());
    json_t *findings = json_object_get(x, "findings");
    size_t i, all = (size_t)(count_faults(c, "yes") + count_faults(c, "probably")), needed = all;
    const json_t *fault;
    json_array_foreach(json_object_get(c, "faults"), i, fault) {
        if ((!is_needed(fault, "yes") && !is_needed(fault, "probably")) || needed-- > FINDINGS_MAX) continue;
        add_finding(findings, text_printf("The failure %sneeds this fault, %s: %s. %s.",
                                          is_needed(fault, "yes") ? "" : "probably ", period(fault),
                                          json_text_at(fault, "text"), evidence(fault, "it")));
    }
    if (all > FINDINGS_MAX)
        add_finding(findings, text_printf("It also needs %zu earlier fault%s; see the table below.", all - FINDINGS_MAX,
                                          plural(all - FINDINGS_MAX)));
    add_finding(findings, together_text(c));
    add_finding(findings, late_packets_text(x));
    texts_free();
}

/* A server's line must not send commands to the terminal. */
static const char *for_terminal(const char *text) {
    struct buffer b = {0};
    struct bytes rest = bytes_str(text);
    while (rest.size && b.size < LINE_BYTES_MAX) {
        struct bytes before = rest;
        uint32_t c = utf8_take(&rest);
        bool is_safe = c >= ' ' && (c < 0x7f || c >= 0xa0) && !character_misleads(c);
        buffer_append(&b, is_safe ? (const void *)before.data : " ", is_safe ? before.size - rest.size : 1);
    }
    buffer_printf(&b, "%s", rest.size ? "..." : "");
    return text_finish(&b);
}

static void contrast_text(const json_t *x, struct buffer *out) {
    size_t i;
    const json_t *item, *c = json_object_get(x, "contrast"), *faults = json_object_get(c, "faults");
    if (*late_packets_text(x)) buffer_printf(out, "%s\n\n", late_packets_text(x));
    buffer_printf(out, "%s\n\n", runs_text(c));
    if (json_array_size(faults))
        buffer_printf(out, "Which faults the failure needs:\n  needed    fail without  fail with  fault\n");
    json_array_foreach(faults, i, item) {
        buffer_printf(out, "  %-8s  %12s  %9s  %s: %s\n", json_text_at(item, "needed"), share(item, "without"),
                      share(item, "with"), period(item), for_terminal(json_text_at(item, "text")));
    }
    if (json_array_size(faults)) buffer_printf(out, "%s\n", legend(c));
    if (*together_text(c)) buffer_printf(out, "%s\n", together_text(c));
    if (json_array_size(json_object_get(x, "lines")))
        buffer_printf(out, "\nLog lines that the passing runs lack, or mostly lack:\n");
    json_array_foreach(json_object_get(x, "lines"), i, item) {
        buffer_printf(out, "  %8.3f s  %s  in %s passing and %s failing runs%s\n      %s\n",
                      json_number_at(item, "time"), for_terminal(source(item)), runs_with(c, item, "passing"),
                      runs_with(c, item, "failing"), repeats_text(item), for_terminal(json_text_at(item, "text")));
    }
    buffer_printf(out, "%s\n", lines_note(x));
}

static void faults_print(struct buffer *out, const json_t *c) {
    size_t i;
    const json_t *fault;
    buffer_printf(out, "<h3>Which faults the failure needs</h3><table class=fit><thead><tr><th class=t>time<th>fault"
                       "<th class=t>needed<th class=r>fail without it<th class=r>fail with it</thead><tbody>\n");
    json_array_foreach(json_object_get(c, "faults"), i, fault) {
        buffer_printf(out,
                      "<tr%s><td class=t>%s<td>%s<td class=t data-name=needed><b>%s</b>"
                      "<td class=r data-name=\"fail without it\">%s<td class=r data-name=\"fail with it\">%s\n",
                      is_needed(fault, "yes") ? " class=hot" : "", period(fault),
                      html_value(json_text_at(fault, "text")), html_value(json_text_at(fault, "needed")),
                      share(fault, "without"), share(fault, "with"));
    }
    buffer_printf(out, "</tbody></table><p class=more>%s<p class=note>%s</p>\n", together_text(c), legend(c));
}

static void lines_print(struct buffer *out, const json_t *c, const json_t *lines) {
    size_t i;
    const json_t *line;
    buffer_printf(out, "<h3>Log lines that the passing runs lack, or mostly lack</h3><table class=fit><thead><tr>"
                       "<th class=t>time<th class=t>node<th>line<th class=r>in passing runs"
                       "<th class=r>in failing runs</thead><tbody>\n");
    json_array_foreach(lines, i, line) {
        buffer_printf(out,
                      "<tr><td class=t><a class=jump href=\"#time\" data-time=\"%.6f\">%.3f s</a><td class=t>%s"
                      "<td><code>%s</code>%s<td class=r data-name=\"in passing runs\">%s"
                      "<td class=r data-name=\"in failing runs\">%s\n",
                      json_number_at(line, "time"), json_number_at(line, "time"), html_value(source(line)),
                      html_clip(bytes_str(json_text_at(line, "text")), LINE_BYTES_MAX), repeats_text(line),
                      runs_with(c, line, "passing"), runs_with(c, line, "failing"));
    }
    buffer_printf(out, "</tbody></table>\n");
}

static void contrast_print(struct buffer *out, const json_t *x) {
    const json_t *c = json_object_get(x, "contrast"), *lines = json_object_get(x, "lines");
    buffer_printf(out, "<p class=note>%s</p>\n", runs_text(c));
    if (json_array_size(json_object_get(c, "faults"))) faults_print(out, c);
    if (json_array_size(lines)) lines_print(out, c, lines);
    buffer_printf(out, "<p class=note>%s</p>\n", lines_note(x));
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
        buffer_printf(out, "%2s %8.4f s  %s\n", json_true_at(item, "offending") ? "=>" : "",
                      json_number_at(item, "time"), json_text_at(item, "text"));
        if (*json_text_at(item, "effects")) buffer_printf(out, "%18s%s\n", "", json_text_at(item, "effects"));
        if (*json_text_at(item, "remarks")) buffer_printf(out, "%18sNote: %s\n", "", json_text_at(item, "remarks"));
        if (!json_true_at(item, "offending")) continue;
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

/* The chart has the geometry of gnuplot's plots, so that they line up and one cursor crosses them all. */
static double chart_x(const struct view *v, uint64_t ns) {
    double share = ns > v->shown.start_ns ? (double)(ns - v->shown.start_ns) / (double)shown_ns(v) : 0;
    return CHART_LEFT + (share < 1 ? share : 1) * (CHART_RIGHT - CHART_LEFT);
}

static void stretch(struct buffer *out, const struct view *v, const char *class, struct span s, double margin) {
    if (!is_shown(v, s.start_ns, s.end_ns)) return;
    double from = chart_x(v, s.start_ns) - margin, to = chart_x(v, s.end_ns) + margin;
    buffer_printf(out, "<rect class=%s x=\"%.1f\" y=\"0\" width=\"%.1f\" height=\"%.1f\"/>", class, from,
                  to - from < 1 ? 1 : to - from, (double)AXIS_BOTTOM);
}

static void chart_time_axis(struct buffer *out, const struct view *v) {
    uint64_t step = nice_step(shown_ns(v), CHART_TICKS_MAX);
    for (uint64_t t = (v->shown.start_ns + step - 1) / step * step; t <= v->shown.end_ns; t += step) {
        double x = chart_x(v, t);
        buffer_printf(out, "<path class=grid d=\"M%.1f 0V%.1f\"/><text class=tick x=\"%.1f\" y=\"%.1f\">%s</text>", x,
                      (double)AXIS_BOTTOM, x, AXIS_BOTTOM + 16.0, time_label(t, step));
        if (t > UINT64_MAX - step) break;
    }
    for (uint32_t i = 0; i < v->bands_count; i++) stretch(out, v, "late", v->bands[i], 0);
    for (uint32_t i = 0; i < v->marks_count; i++) stretch(out, v, "window", v->marks[i], 1);
}

static void curve_print(struct buffer *out, const struct view *v) {
    size_t i;
    const json_t *point, *x = v->explanation;
    struct buffer line = {0};
    buffer_printf(out,
                  "<div class=chart><h3>Continuations that fail<small>the run is repeated up to a time, and continued "
                  "with %.0f other seeds</small></h3>",
                  json_number_at(x, "seeds"));
    buffer_printf(
        out,
        "<svg class=time viewBox=\"0 0 %d %d\" role=img aria-label=\"Share of continuations that fail\" "
        "data-end=\"%.9f\" data-start=\"%.9f\" data-bottom=\"%d\"><text class=row x=\"%d\" y=\"%.1f\">all</text>"
        "<text class=row x=\"%d\" y=\"%.1f\">none</text>",
        CHART_WIDTH, AXIS_BOTTOM + 22, seconds(v->shown.end_ns), seconds(v->shown.start_ns), AXIS_BOTTOM,
        CHART_LEFT - 10, CURVE_TOP + 4.0, CHART_LEFT - 10, CURVE_BOTTOM + 4.0);
    chart_time_axis(out, v);
    json_array_foreach(json_object_get(x, "curve"), i, point) {
        double left = chart_x(v, time_ns(point, "time"));
        double top =
            CURVE_BOTTOM - (CURVE_BOTTOM - CURVE_TOP) * json_number_at(point, "failed") / json_number_at(x, "seeds");
        buffer_printf(&line, "%.1f,%.1f ", left, top);
        buffer_printf(
            out, "<circle class=none cx=\"%.1f\" cy=\"%.1f\" r=\"3\"><title>from %.4f s: %.0f fail</title></circle>",
            left, top, json_number_at(point, "time"), json_number_at(point, "failed"));
    }
    buffer_printf(out, "<polyline class=risk points=\"%s\"/></svg></div>\n", text_finish(&line));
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
    line_print(out, json_true_at(step, "offending") ? "message wrong" : "message",
               lane_x(x, json_number_at(step, "from")), row_y(steps, from), lane_x(x, json_number_at(step, "node")),
               row_y(steps, (double)row));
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
        const char *label = json_true_at(step, "down")          ? "\u2715"
                            : json_number_at(state, "term") > 0 ? text_printf("%.0f", json_number_at(state, "term"))
                                                                : "";
        buffer_printf(out,
                      "<g class=\"is-%s%s\"><circle cx=\"%.2f%%\" cy=\"%.2f%%\" r=\"10\"/><text x=\"%.2f%%\" "
                      "y=\"%.2f%%\" dy=\"4\">%s</text></g>",
                      json_true_at(step, "down") ? "down" : html(json_text_at(state, "role")),
                      json_true_at(step, "offending") ? " wrong" : "", left, top, left, top, label);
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
                      json_true_at(step, "offending") ? "wrong"
                      : has(step, "node")             ? ""
                                                      : "cause",
                      json_number_at(step, "time"), html(json_text_at(step, "text")), *effects ? " \u2192 " : "",
                      html(effects));
        if (*json_text_at(step, "remarks")) buffer_printf(out, " <mark>%s</mark>", html(json_text_at(step, "remarks")));
        buffer_printf(out, "<small>%s%s</small></span></p>\n", html(state_text(step)),
                      json_true_at(step, "offending")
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
