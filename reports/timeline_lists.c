/* The operations and the log lines of the timeline, and the frames of their tables. If there are too many, the page
 * keeps those that are nearest to the failure, or else the last ones. */
#include <stdlib.h>

#include "history/logs.h"
#include "reports/internal.h"

#define OFFENDING_MAX 500u
#define NEAR_OPS 100u       /* on each side of the failure; their texts are not shortened to save room */
#define TEXT_BYTES_LEAST 4u /* of an operation */
#define LINE_BYTES_MAX 1000u

static uint64_t focus_ns(const struct view *v) {
    return v->marks_count ? v->marks[v->marks_count - 1].end_ns : v->shown.end_ns;
}

static unsigned node_number(uint8_t node) {
    return node == NODE_NONE ? 0 : node + 1u;
}

/* `scopes` and `controls` are more options and elements; `columns` is the head of the table. */
static void list_open(struct buffer *out, const char *id, const char *title, const char *scopes, const char *controls,
                      const char *columns) {
    buffer_printf(out,
                  "<section id=%s><h2>%s</h2>\n<div class=controls><input type=search id=%s-filter "
                  "placeholder=\"Filter: words, &quot;a phrase&quot;, -not\" aria-label=filter>"
                  "<select id=%s-scope aria-label=scope>%s<option value=all>all the time</option>"
                  "<option value=shown>the time shown</option></select>"
                  "<select id=%s-node aria-label=node><option value=\"\">any node</option></select>%s</div>\n"
                  "<div class=rows><table class=fit><thead><tr>%s</tr></thead><tbody></tbody></table></div>\n"
                  "<div class=controls><button id=%s-earlier>Earlier</button><button id=%s-later>Later</button>"
                  "<output id=%s-count></output></div>\n",
                  id, title, id, id, scopes, id, controls, columns, id, id, id);
}

struct chosen_ops {
    uint32_t *ops, count; /* in the order of the history */
    uint32_t in_view;     /* how many there were to choose from */
    uint32_t focus;       /* the first operation after the failure */
    bool *offending;      /* by operation */
    struct span kept;     /* every operation that began in this time is chosen */
};

static void ops_choose(struct chosen_ops *c, const struct view *v) {
    const struct history *h = v->h;
    *c = (struct chosen_ops){.ops = xcalloc(h->count + (size_t)1, sizeof *c->ops),
                             .offending = xcalloc(h->count + (size_t)1, sizeof *c->offending),
                             .kept = v->shown};
    for (uint32_t i = 0; v->culprit && i < v->culprit->ops_count && i < OFFENDING_MAX; i++)
        if (v->culprit->ops[i] < h->count) c->offending[v->culprit->ops[i]] = true;
    uint32_t before = 0;
    for (uint32_t op = 0; op < h->count; op++) {
        if (!is_shown(v, h->invoke_ns[op], h->complete_ns[op])) continue;
        c->ops[c->in_view++] = op;
        if (h->invoke_ns[op] > focus_ns(v)) continue;
        before++;
        c->focus = op + 1;
    }
    uint32_t first = before > TIMELINE_OPS_MAX * 3 / 4 ? before - TIMELINE_OPS_MAX * 3 / 4 : 0;
    uint32_t end = c->in_view - first > TIMELINE_OPS_MAX ? first + TIMELINE_OPS_MAX : c->in_view;
    first = end > TIMELINE_OPS_MAX ? end - TIMELINE_OPS_MAX : 0;
    if (first) c->kept.start_ns = h->invoke_ns[c->ops[first]];
    if (end < c->in_view) c->kept.end_ns = h->invoke_ns[c->ops[end]];
    for (uint32_t i = 0; i < c->in_view; i++)
        if ((i >= first && i < end) || c->offending[c->ops[i]]) c->ops[c->count++] = c->ops[i];
}

/* The number and the start of an operation are differences from the one before. Returns how many texts it cut. */
static uint32_t ops_print(struct buffer *out, const struct history *h, const struct chosen_ops *c, size_t bytes_max) {
    struct buffer text = {0};
    uint32_t previous = 0, cut = 0;
    for (uint32_t i = 0; i < c->count; previous = c->ops[i++]) {
        uint32_t op = c->ops[i];
        bool near = c->offending[op] || (op + NEAR_OPS >= c->focus && op < c->focus + NEAR_OPS);
        unsigned long start = microseconds(h->invoke_ns[op]), waited = start - microseconds(h->intended_ns[op]);
        buffer_printf(out, "[%u,%ld,%lu,%u,%u,%u,", op - previous,
                      (long)(start - (i ? microseconds(h->invoke_ns[previous]) : 0)),
                      h->status[op] == OP_PENDING ? 0 : microseconds(h->complete_ns[op]) - start, h->process[op],
                      node_number(h->node[op]), h->status[op]);
        text.size = 0;
        op_print_briefly(h, op, &text);
        bool shortened = script_string(out, bytes_of(text.data, text.size), near ? VALUE_BYTES_MAX : bytes_max);
        if (waited || h->error[op] != NO_STRING) buffer_printf(out, ",%lu", waited);
        if (h->error[op] != NO_STRING) {
            buffer_append(out, ",", 1);
            shortened |= script_string(out, history_text_bytes(h, h->error[op]), near ? VALUE_BYTES_MAX : bytes_max);
        }
        buffer_append(out, "],", 2);
        cut += shortened;
    }
    buffer_free(&text);
    return cut;
}

static void ops_add(struct timeline *t, const struct chosen_ops *c) {
    struct buffer json = {0};
    size_t bytes_max = VALUE_BYTES_MAX;
    uint32_t cut = ops_print(&json, t->v->h, c, bytes_max);
    while (json.size > TIMELINE_OPS_BYTES_MAX && bytes_max > TEXT_BYTES_LEAST) {
        bytes_max = bytes_max * 2 / 3;
        json.size = 0;
        cut = ops_print(&json, t->v->h, c, bytes_max);
    }
    timeline_array(t, "ops", &json);
    if (cut)
        timeline_note_cut(t, &t->lists,
                          text_printf("The texts of %s operations are cut after %zu bytes; filters see only that part.",
                                      count_text(cut), bytes_max));
    for (uint32_t i = 0; i < c->count; i++)
        if (c->offending[c->ops[i]]) buffer_printf(&json, "%u,", c->ops[i]);
    timeline_array(t, "offending", &json);
    buffer_printf(&t->data, "\"opsKept\":[%lu,%lu],", microseconds(c->kept.start_ns), microseconds(c->kept.end_ns));
}

/* A single try says nothing that its operation does not, so the page has only those of operations with several. */
static void tries_add(struct timeline *t, const struct chosen_ops *c) {
    enum { TRY_BYTES = 44 };
    const struct history *h = t->v->h;
    uint32_t *tries = xcalloc(h->count + (size_t)1, sizeof *tries), left_out = 0;
    bool *kept = xcalloc(h->count + (size_t)1, sizeof *kept);
    for (uint32_t i = 0; i < h->tries_count; i++)
        if (h->tries[i].op < h->count) tries[h->tries[i].op]++;
    size_t bytes = 0, low = 0;
    while (low < c->count && c->ops[low] < c->focus) low++;
    for (size_t high = low; low > 0 || high < c->count;) {
        bool back = high == c->count || (low > 0 && c->focus - c->ops[low - 1] < c->ops[high] - c->focus);
        uint32_t op = c->ops[back ? --low : high++];
        if (tries[op] < 2) continue;
        bytes += tries[op] * (size_t)TRY_BYTES;
        kept[op] = bytes <= TIMELINE_TRIES_BYTES_MAX;
        left_out += !kept[op];
    }
    struct buffer json = {0};
    for (uint32_t i = 0; i < h->tries_count; i++) {
        const struct try_record *r = &h->tries[i];
        if (r->op < h->count && kept[r->op])
            buffer_printf(&json, "[%u,%u,%lu,%lu,\"%s\"],", r->op, node_number(r->node), microseconds(r->start_ns),
                          microseconds(r->end_ns - r->start_ns), history_try_names[r->outcome]);
    }
    timeline_array(t, "tries", &json);
    if (left_out)
        timeline_note_cut(t, &t->lists, text_printf("The tries of %s operations did not fit.", count_text(left_out)));
    free(tries);
    free(kept);
}

void timeline_ops(struct timeline *t) {
    const struct view *v = t->v;
    struct chosen_ops c;
    ops_choose(&c, v);
    bool offends = false;
    for (uint32_t i = 0; i < c.count; i++) offends |= c.offending[c.ops[i]];
    if (c.count) {
        timeline_panel(t, "ops", "Operations",
                       text_printf("%s%s", offends ? timeline_key("bad", "offending") : "", timeline_outcomes()));
        list_open(&t->lists, "history", "History<small>a click on a row shows it in the timeline</small>",
                  offends ? "<option value=around>around the offending operations</option>" : "",
                  "<select id=history-status aria-label=outcome><option value=\"\">any outcome</option></select>"
                  "<input type=number min=0 id=history-goto placeholder=\"Go to #\" aria-label=\"go to operation\">",
                  "<th class=r>#</th><th class=r>invoked, s</th><th class=r>took</th><th class=t>process</th>"
                  "<th class=t>node</th><th class=t>outcome</th><th>operation</th>");
    }
    if (c.count < c.in_view)
        timeline_note_cut(t, &t->lists,
                          text_printf("This page has %s of %s operations, from %.3f s to %.3f s.", count_text(c.count),
                                      count_text(c.in_view), seconds(c.kept.start_ns), seconds(c.kept.end_ns)));
    if (offends && v->culprit->ops_count > OFFENDING_MAX)
        buffer_printf(&t->lists, "<p class=more>The first %u offending operations are marked.</p>\n", OFFENDING_MAX);
    ops_add(t, &c);
    tries_add(t, &c);
    if (c.count) buffer_printf(&t->lists, "</section>\n");
    free(c.ops);
    free(c.offending);
}

/* Returns the number of bytes that it added. */
static size_t line_print(struct buffer *out, const struct log_line *line) {
    size_t before = out->size;
    buffer_printf(out, "[%lu,%u,", microseconds(line->time_ns), node_number(line->node));
    script_string(out, bytes_str(line->program), VALUE_BYTES_MAX);
    buffer_append(out, ",", 1);
    script_string(out, bytes_str(line->text), LINE_BYTES_MAX);
    buffer_append(out, "],", 2);
    return out->size - before;
}

void timeline_logs(struct timeline *t) {
    const struct view *v = t->v;
    struct logs logs = {0};
    struct buffer json = {0};
    /* The page of a span is in a subfolder of the run's. */
    logs_load(&logs, text_printf(v->in->span.end_ns ? "%s/.." : "%s", v->in->folder), v->h);
    size_t first = 0, end = logs.count;
    while (first < end && logs.lines[first].time_ns < v->shown.start_ns) first++;
    while (v->in->span.end_ns && end > first && logs.lines[end - 1].time_ns > v->shown.end_ns) end--;
    size_t low = first;
    while (low < end && logs.lines[low].time_ns <= focus_ns(v)) low++;
    size_t high = low;
    for (size_t bytes = 0, turn = 0; bytes < TIMELINE_LINES_BYTES_MAX && (low > first || high < end); turn++) {
        bool back = high == end || (low > first && turn % 4); /* three lines before the failure for one after it */
        json.size = 0;
        bytes += line_print(&json, &logs.lines[back ? --low : high++]);
    }
    json.size = 0;
    for (size_t i = low; i < high; i++) line_print(&json, &logs.lines[i]);
    timeline_array(t, "lines", &json);
    buffer_printf(&t->data, "\"linesKept\":[%lu,%lu],",
                  microseconds(low > first ? logs.lines[low].time_ns : v->shown.start_ns),
                  microseconds(high < end ? logs.lines[high].time_ns : v->shown.end_ns));
    if (high > low) {
        timeline_panel(t, "logs", "Log lines", "those that pass the <a href=\"#logs\">filter</a>");
        list_open(&t->lists, "logs", "Node logs<small>in harrow's time</small>", "", "",
                  "<th class=r>time, s</th><th class=t>node</th><th>line</th>");
        if (high - low < end - first || logs.left_out)
            timeline_note_cut(t, &t->lists,
                              text_printf("This page has %s of %s lines.", count_text(high - low),
                                          count_text(end - first + logs.left_out)));
        buffer_printf(&t->lists, "</section>\n");
    }
    logs_free(&logs);
}
