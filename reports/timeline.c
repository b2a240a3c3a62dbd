/* The section "Timeline": its controls, its panels from top to bottom, and the data and scripts that draw them. */
#include "reports/internal.h"

#include "base/embedded.h"
#include "base/json.h"

void timeline_panel(struct timeline *t, const char *name, const char *title, const char *legend) {
    buffer_printf(t->out, "<h3>%s<small>%s</small></h3><canvas data-panel=%s role=img aria-label=\"%s\"></canvas>\n",
                  title, legend, name, title);
}

const char *timeline_key(const char *colour, const char *meaning) {
    return text_printf(" <span class=n><i class=dot style=\"background:var(--%s)\"></i>%s</span>", colour, meaning);
}

const char *timeline_outcomes(void) {
    return text_printf("%s%s%s", timeline_key("ok", "ok"), timeline_key("fail", "fail"),
                       timeline_key("info", "info (unknown)"));
}

void timeline_note_cut(struct timeline *t, struct buffer *out, const char *note) {
    buffer_printf(out, "<p class=more>%s</p>\n", note);
    t->cut = true;
}

void timeline_array(struct timeline *t, const char *name, struct buffer *elements) {
    buffer_printf(&t->data, "\"%s\":[", name);
    if (elements->size) buffer_append(&t->data, elements->data, elements->size - 1);
    buffer_printf(&t->data, "],\n");
    buffer_free(elements);
}

static void spans_add(struct timeline *t, const char *name, const struct span *spans, uint32_t count) {
    struct buffer json = {0};
    for (const struct span *s = spans; s < spans + count; s++)
        if (is_shown(t->v, s->start_ns, s->end_ns))
            buffer_printf(&json, "[%lu,%lu],", microseconds(s->start_ns), microseconds(s->end_ns));
    timeline_array(t, name, &json);
}

/* An explanation marks the time from which the failure was certain. The time when it showed belongs in view, too. */
static void marks_add(struct timeline *t) {
    struct span marks[LANE_OPS_MAX + 1];
    uint32_t count = t->v->marks_count;
    double visible = json_number_at(t->v->explanation, "visible");
    memcpy(marks, t->v->marks, sizeof t->v->marks);
    if (visible > 0 && visible < 1e9) {
        uint64_t at_ns = (uint64_t)(visible * 1e9) < t->v->end_ns ? (uint64_t)(visible * 1e9) : t->v->end_ns;
        marks[count++] = (struct span){at_ns, at_ns};
    }
    spans_add(t, "marks", marks, count);
}

static void controls_print(struct buffer *out, const struct view *v) {
    buffer_printf(out,
                  "<section id=time><h2>Timeline</h2>\n<p class=note>Drag to move. To zoom, pinch, double-click, or "
                  "turn the wheel with Ctrl. Keys: + \u2212 \u2190 \u2192 0 f. Point at anything for details%s%s.</p>\n"
                  "<noscript><p class=missing>The timeline, the history and the logs need JavaScript.</p></noscript>\n"
                  "<div id=timeline tabindex=0><div class=top><div class=controls>"
                  "<button id=zoom-in aria-label=\"zoom in\">+</button>"
                  "<button id=zoom-out aria-label=\"zoom out\">\u2212</button><button id=zoom-all>All</button>"
                  "<button id=zoom-failure%s>Failure</button><output id=shown></output></div>\n"
                  "<canvas data-panel=overview role=img aria-label=\"the part that is shown\"></canvas></div>\n",
                  v->explanation  ? "; red marks <a href=\"#story\">where it went wrong</a>"
                  : v->has_window ? "; red marks the offending operations"
                                  : "",
                  v->bands_count ? "; grey bands mark times when harrow or the machine was slow" : "",
                  v->marks_count ? "" : " hidden");
}

static void plots_add(struct timeline *t) {
    const char *outcomes = timeline_outcomes();
    if (t->v->h->count) {
        timeline_panel(t, "throughput", "Throughput", outcomes);
        timeline_panel(t, "latency", "Latency",
                       text_printf("%s%s%s", outcomes, timeline_key("p50", "p50"), timeline_key("p99", "p99")));
    }
    timeline_lag(t);
}

/* gnuplot's plots cover all operations, also where the page has room for only a part of them. */
static void files_print(struct timeline *t, const struct plots *p) {
    if (t->cut)
        buffer_printf(t->out,
                      "<p class=note>For a page with more detail of the time shown, run <code>harrow report %s --span "
                      "<b id=span>FROM..TO</b></code></p>\n",
                      html(t->v->run->run));
    buffer_printf(t->out, "<details%s><summary>The plots that are saved as files</summary>\n",
                  t->v->h->count > TIMELINE_OPS_MAX ? " open" : "");
    plot_print(t->out, &p->throughput, "Throughput", &p->why);
    plot_print(t->out, &p->latency, "Latency", &p->why);
    if (p->lag.size) plot_print(t->out, &p->lag, "Lag", &p->why);
    buffer_printf(t->out, "</details>\n");
}

static void scripts_add(struct timeline *t) {
    static const char *const parts[] = {"data", "view", "pen", "lanes", "plots", "lists", "start"};
    buffer_printf(t->out, "<script type=application/json id=timeline-data>{");
    buffer_append(t->out, t->data.data, t->data.size);
    buffer_printf(t->out, "\"start\":%.6f,\"end\":%.6f}</script>\n<script>\n(() => {\n'use strict';\n",
                  seconds(t->v->shown.start_ns), seconds(t->v->shown.end_ns));
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
        buffer_printf(t->out, "%s", embedded_find(text_printf("reports/timeline_%s.js", parts[i]))->text);
    buffer_printf(t->out, "})();\n</script>\n");
}

void section_timeline(struct buffer *out, const struct view *v, const struct plots *p) {
    struct timeline t = {.v = v, .out = out};
    marks_add(&t);
    spans_add(&t, "late", v->bands, v->bands_count);
    buffer_printf(out, "<style>\n%s</style>\n", embedded_find("reports/timeline.css")->text);
    controls_print(out, v);
    timeline_nodes(&t);
    timeline_members(&t);
    timeline_faults(&t);
    timeline_ops(&t);
    timeline_logs(&t);
    plots_add(&t);
    buffer_printf(out, "<div id=cursor hidden></div><div id=tip role=status hidden></div></div>\n");
    files_print(&t, p);
    if (!v->in->span.end_ns) fault_table(out, v);
    if (!v->in->span.end_ns) change_table(out, v);
    buffer_printf(out, "</section>\n");
    buffer_append(out, t.lists.data, t.lists.size);
    scripts_add(&t);
    buffer_free(&t.data);
    buffer_free(&t.lists);
}
