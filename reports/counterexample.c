/*
 * What went wrong, check by check: the reason, the offending operations as a lane chart and as a table, how far any
 * order of them gets, and the cycle of transactions. All of it is in the page as text; picture.js marks it and steps
 * through it.
 *
 * In the lane chart, each process has a lane, with the faults of that time above and behind it. Offending operations
 * may be microseconds or minutes apart, so time is not to scale: the axis keeps the order of all invocations and
 * completions and gives each gap between two of them a width that grows with its logarithm, and more where a label
 * needs it. What precedes what, and what overlaps, is exact; that is what a violation is about.
 */
#include <stdlib.h>

#include "reports/internal.h"

#define MOMENTS_MAX (2 * LANE_OPS_MAX)
#define LANES_MAX LANE_OPS_MAX
#define STRIPS_MAX 5u /* fault names above the lanes */
#define LABEL_CHARACTERS_MAX 35u
#define CHARACTER_WIDTH 7.0
#define LEFT 92.0
#define WIDTH_LEAST 1180.0
#define TAIL 64.0 /* right of the last moment: operations that never came back reach into it */
#define LANE_HEIGHT 34.0
#define STRIP_HEIGHT 20.0

#define BOXES_MAX 13u
#define BOX_LINES_MAX 6u
#define LINE_CHARACTERS_MAX 27u
#define BOX_WIDTH 206
#define BOX_GAP 96
#define BOX_TOP 12
#define BOX_LINE 17

struct moment {
    uint64_t time_ns;
    bool late; /* the end of an operation that took no time stands after its start */
};

struct bar {
    uint32_t op, lane, start, end; /* start, end: indices of moments */
    double label_width;
    const char *label; /* escaped */
};

struct lanes {
    const struct view *v;
    struct moment moments[MOMENTS_MAX];
    double x[MOMENTS_MAX];
    size_t moments_count;
    struct bar bars[LANE_OPS_MAX];
    size_t bars_count;
    uint32_t processes[LANES_MAX];
    uint32_t lanes_count;
    const struct picture *picture;
    double width, top, bottom;
};

static int by_time(const void *left, const void *right) {
    const struct moment *a = left, *b = right;
    if (a->time_ns != b->time_ns) return a->time_ns < b->time_ns ? -1 : 1;
    return (int)a->late - (int)b->late;
}

static uint32_t moment_index(const struct lanes *l, struct moment m) {
    const struct moment *found = bsearch(&m, l->moments, l->moments_count, sizeof m, by_time);
    assert(found);
    return (uint32_t)(found - l->moments);
}

static struct moment moment_start(const struct history *h, uint32_t op) {
    return (struct moment){h->invoke_ns[op], false};
}

static struct moment moment_end(const struct history *h, uint32_t op) {
    return (struct moment){h->complete_ns[op], h->complete_ns[op] == h->invoke_ns[op]};
}

static void moments_collect(struct lanes *l, const uint32_t *ops, uint32_t count) {
    const struct history *h = l->v->h;
    size_t n = 0;
    for (uint32_t i = 0; i < count && l->bars_count < LANE_OPS_MAX; i++) {
        if (ops[i] >= h->count) continue;
        l->bars[l->bars_count++].op = ops[i];
        l->moments[n++] = moment_start(h, ops[i]);
        if (h->complete_ns[ops[i]] != UINT64_MAX) l->moments[n++] = moment_end(h, ops[i]);
    }
    qsort(l->moments, n, sizeof *l->moments, by_time);
    for (size_t i = 0; i < n; i++)
        if (i == 0 || by_time(&l->moments[i], &l->moments[l->moments_count - 1]) != 0)
            l->moments[l->moments_count++] = l->moments[i];
}

static uint32_t lane_of(struct lanes *l, uint32_t process) {
    for (uint32_t i = 0; i < l->lanes_count; i++)
        if (l->processes[i] == process) return i;
    l->processes[l->lanes_count] = process;
    return l->lanes_count++;
}

static void bars_prepare(struct lanes *l) {
    const struct history *h = l->v->h;
    for (size_t i = 0; i < l->bars_count; i++) {
        struct bar *b = &l->bars[i];
        size_t characters;
        b->lane = lane_of(l, h->process[b->op]);
        b->start = moment_index(l, moment_start(h, b->op));
        bool open = h->complete_ns[b->op] == UINT64_MAX;
        b->end = open ? (uint32_t)l->moments_count : moment_index(l, moment_end(h, b->op));
        b->label = html_start(op_text(h, b->op), LABEL_CHARACTERS_MAX, &characters);
        if (characters > LABEL_CHARACTERS_MAX) characters = LABEL_CHARACTERS_MAX;
        b->label_width = (double)characters * CHARACTER_WIDTH + 14;
    }
}

/* gap[i] lies between moments i and i + 1; the last is the tail. Returns the sum of all but the tail. */
static double gaps_measure(const struct lanes *l, double gap[MOMENTS_MAX], bool labels) {
    size_t n = l->moments_count;
    uint64_t span = l->moments[n - 1].time_ns - l->moments[0].time_ns;
    for (size_t i = 0; i + 1 < n; i++) {
        uint64_t time_ns = l->moments[i + 1].time_ns - l->moments[i].time_ns;
        double share = span ? (double)time_ns / (double)span : 0;
        int bits = time_ns >> 10 ? 64 - __builtin_clzll(time_ns >> 10) : 0;
        gap[i] = 12 + 2.0 * bits + 60 * share;
    }
    gap[n - 1] = TAIL;
    for (size_t i = 0; labels && i < l->bars_count; i++) {
        const struct bar *b = &l->bars[i];
        double have = 0;
        for (uint32_t g = b->start; g < b->end; g++) have += gap[g];
        for (uint32_t g = b->start; g < b->end && have < b->label_width; g++) gap[g] *= b->label_width / have;
    }
    double sum = 0;
    for (size_t i = 0; i + 1 < n; i++) sum += gap[i];
    return sum;
}

/* With room for every label where that is not too wide; else bars are small and only those with room are labelled. */
static void axis_lay_out(struct lanes *l) {
    double gap[MOMENTS_MAX], room = WIDTH_LEAST - LEFT - TAIL - 8;
    size_t n = l->moments_count;
    double sum = gaps_measure(l, gap, true);
    bool crowded = sum > 1.5 * room;
    if (crowded) sum = gaps_measure(l, gap, false);
    double stretch = sum > 0 && (crowded || sum < room) ? room / sum : 1;
    double x = LEFT + 8;
    for (size_t i = 0; i < n; i++) {
        l->x[i] = x;
        if (i + 1 < n) x += gap[i] * stretch;
    }
    l->width = x + gap[n - 1];
    if (l->width < WIDTH_LEAST) l->width = WIDTH_LEAST;
}

/* Where a time between two moments stands; before the first and after the last it is cut off. */
static double x_between(const struct lanes *l, uint64_t ns) {
    size_t n = l->moments_count;
    if (ns <= l->moments[0].time_ns) return ns < l->moments[0].time_ns ? LEFT : l->x[0];
    if (ns > l->moments[n - 1].time_ns) return l->width;
    size_t i = 0;
    while (i + 1 < n && l->moments[i + 1].time_ns < ns) i++;
    if (i + 1 == n) return l->x[i];
    double from = (double)l->moments[i].time_ns, to = (double)l->moments[i + 1].time_ns;
    return l->x[i] + (l->x[i + 1] - l->x[i]) * (to > from ? ((double)ns - from) / (to - from) : 1);
}

static void fault_strip(struct buffer *out, const struct lanes *l, const struct fault_record *f, double y, bool first) {
    const struct history *h = l->v->h;
    double from = x_between(l, f->start_ns), to = x_between(l, f->end_ns);
    if (to - from < 2) to = from + 2;
    const char *colour = fault_colour(h, f), *name = html_string(h, f->name);
    buffer_printf(out,
                  "<g class=fault><rect x=\"%.1f\" y=\"%.1f\" width=\"%.1f\" height=\"%.1f\" fill=\"%s\" "
                  "fill-opacity=\".09\"/><rect x=\"%.1f\" y=\"%.1f\" width=\"%.1f\" height=\"3\" fill=\"%s\"/>",
                  from, y, to - from, l->bottom - y, colour, from, y, to - from, colour);
    if (first) buffer_printf(out, "<text x=\"%.1f\" y=\"%.1f\">%s</text>", from + 4, y + 15, name);
    buffer_printf(out, "<title>%s %s</title></g>\n", name, html_string(h, f->detail));
}

/* The faults between the first and the last moment, a strip of its own for each of the first few names; also says how
 * many names there are. With out NULL it only counts. */
static uint32_t fault_strips(struct buffer *out, const struct lanes *l) {
    const struct history *h = l->v->h;
    uint32_t names[STRIPS_MAX], count = 0, drawn = 0;
    uint64_t from = l->moments[0].time_ns, to = l->moments[l->moments_count - 1].time_ns;
    for (uint32_t i = 0; i < h->faults_count && drawn < SHADES_MAX; i++) {
        const struct fault_record *f = &h->faults[i];
        if (f->start_ns > to || f->end_ns < from) continue;
        uint32_t strip = 0;
        while (strip < count && names[strip] != f->name) strip++;
        if (strip == STRIPS_MAX) continue;
        bool first = strip == count;
        if (first) names[count++] = f->name;
        if (out) fault_strip(out, l, f, 4 + strip * STRIP_HEIGHT, first);
        drawn++;
    }
    return count;
}

static const char *bar_title(const struct history *h, uint32_t op) {
    const char *times = h->untimed ? "" : text_printf("\ninvoked %.6f s", seconds(h->invoke_ns[op]));
    if (!h->untimed && h->complete_ns[op] != UINT64_MAX)
        times = text_printf("%s, completed %.6f s, took %s", times, seconds(h->complete_ns[op]),
                            duration_text(h->complete_ns[op] - h->invoke_ns[op]));
    return text_printf("#%u, process %u on %s: %s (%s)%s", op, h->process[op], node_name(h->node[op]),
                       html_clip(op_text(h, op), VALUE_BYTES_MAX), history_status_names[h->status[op]], times);
}

static bool picture_is_left(const struct picture *p, uint32_t op) {
    for (uint32_t i = 0; p && p->orders_count && i < p->orders[0].left_count; i++)
        if (p->orders[0].left[i].op == op) return true;
    return false;
}

static void bar_draw(struct buffer *out, const struct lanes *l, const struct bar *b) {
    const struct history *h = l->v->h;
    double y = l->top + b->lane * LANE_HEIGHT + 5, from = l->x[b->start];
    double to = b->end < l->moments_count ? l->x[b->end] : l->width - 2;
    buffer_printf(out,
                  "<g class=\"op %s%s\" tabindex=0 data-op=%u><rect x=\"%.1f\" y=\"%.1f\" width=\"%.1f\" "
                  "height=\"%.0f\" rx=\"4\"/>",
                  history_status_names[h->status[b->op]], picture_is_left(l->picture, b->op) ? " left" : "", b->op,
                  from, y, to - from, LANE_HEIGHT - 10);
    if (h->status[b->op] == OP_INFO) /* it may take effect at any later time */
        buffer_printf(out, "<path d=\"M%.1f %.1fH%.1f\"/>", to, y + LANE_HEIGHT / 2 - 5, l->width - 2);
    if (to - from >= b->label_width - 7)
        buffer_printf(out, "<text x=\"%.1f\" y=\"%.1f\">%s</text>", from + 7, y + 16, b->label);
    buffer_printf(out, "<title>%s</title></g>\n", bar_title(h, b->op));
}

/* Seconds without the zeros that say nothing; at least milliseconds, unless all of it is less. */
static const char *tick_label(uint64_t ns, uint64_t last_ns) {
    if (last_ns < NS_PER_MS) return duration_text(ns);
    int decimals = 6;
    for (uint64_t us = (ns + NS_PER_US / 2) / NS_PER_US; decimals > 3 && us % 10 == 0; us /= 10) decimals--;
    return text_printf("%.*f s", decimals, seconds(ns));
}

static void ticks_draw(struct buffer *out, const struct lanes *l) {
    double free_from = 0;
    for (size_t i = 0; i < l->moments_count; i++) {
        buffer_printf(out, "<path class=grid d=\"M%.1f %.1fV%.1f\"/>", l->x[i], l->top, l->bottom);
        if (l->x[i] < free_from) continue;
        free_from = l->x[i] + 84;
        buffer_printf(out, "<text class=tick x=\"%.1f\" y=\"%.1f\">%s</text>", l->x[i], l->bottom + 16,
                      tick_label(l->moments[i].time_ns, l->moments[l->moments_count - 1].time_ns));
    }
}

static void lanes_draw(struct buffer *out, const struct lanes *l) {
    double height = l->bottom + 24;
    buffer_printf(out, "<div class=lanes><svg viewBox=\"0 0 %.0f %.0f\" role=img aria-label=\"offending operations\" ",
                  l->width, height);
    if (l->width > WIDTH_LEAST)
        buffer_printf(out, "width=%.0f height=%.0f>\n", l->width, height);
    else
        buffer_printf(out, "style=\"width:100%%;height:auto\">\n");
    fault_strips(out, l);
    for (uint32_t i = 0; i < l->lanes_count; i++) {
        double y = l->top + i * LANE_HEIGHT + LANE_HEIGHT / 2;
        buffer_printf(out,
                      "<path class=lane d=\"M%.1f %.1fH%.1f\"/><text class=row x=\"%.1f\" y=\"%.1f\">process %u</text>",
                      LEFT, y, l->width, LEFT - 12, y + 4, l->processes[i]);
    }
    if (!l->v->h->untimed) ticks_draw(out, l);
    for (size_t i = 0; i < l->bars_count; i++) bar_draw(out, l, &l->bars[i]);
    buffer_printf(out, "</svg></div>\n");
}

void lane_chart(struct buffer *out, const struct view *v, const uint32_t *ops, uint32_t count,
                const struct picture *p) {
    struct lanes *l = xcalloc(1, sizeof *l);
    l->v = v;
    l->picture = p;
    moments_collect(l, ops, count);
    if (l->bars_count) {
        bars_prepare(l);
        axis_lay_out(l);
        l->top = 8 + fault_strips(NULL, l) * STRIP_HEIGHT;
        l->bottom = l->top + l->lanes_count * LANE_HEIGHT;
        lanes_draw(out, l);
        buffer_printf(out, "<p class=note>The order of all starts and ends is exact, but the distances are not to "
                           "scale. Point at a bar for details.");
        if (count > l->bars_count)
            buffer_printf(out, " The first %zu of %s operations are drawn.", l->bars_count, count_text(count));
        buffer_printf(out, "</p>\n");
    }
    free(l);
}

static void step_print(struct buffer *out, const struct history *h, const struct picture_step *s, const char *class,
                       const char *element) {
    if (s->op >= h->count) return;
    buffer_printf(out,
                  "<tr class=%s data-op=%u><td class=r></td><td class=t>%u</td><td><code>%s</code></td>"
                  "<td><%s>%s</%s></td></tr>\n",
                  class, s->op, h->process[s->op], html_clip(op_text(h, s->op), VALUE_BYTES_MAX), element,
                  html_value(s->text), element);
}

static void order_print(struct buffer *out, const struct history *h, const struct picture *p, uint32_t i) {
    const struct picture_order *o = &p->orders[i];
    buffer_printf(out,
                  "<div class=order><div class=wide><table class=fit><thead><tr><th class=r>#</th><th "
                  "class=t>process</th><th>operation</th><th>state after it</th></tr></thead><tbody>"
                  "<tr><td class=r></td><td></td><td class=quiet>at first</td><td><code>%s</code></td></tr>\n",
                  html_value(p->initial));
    for (uint32_t k = 0; k < o->steps_count; k++) step_print(out, h, &o->steps[k], "step", "code");
    buffer_printf(out, "</tbody><tbody class=rest><tr><th colspan=4>not in this order, because it</th></tr>\n");
    for (uint32_t k = 0; k < o->left_count; k++) step_print(out, h, &o->left[k], "rest", "span");
    buffer_printf(out, "</tbody></table></div></div>\n");
}

static void orders_print(struct buffer *out, const struct history *h, const struct picture *p) {
    buffer_printf(out, "<h3>Longest valid order<small>");
    if (p->orders_count == 1 && !p->orders_cut) {
        buffer_printf(out, "no valid order is longer");
    } else {
        buffer_printf(out, "one of %s%u of this length", p->orders_cut ? "at least " : "", p->orders_count);
    }
    buffer_printf(out, "</small></h3>\n<div class=steps role=toolbar aria-label=\"steps\">"
                       "<button data-step=-1 aria-label=\"one operation back\">\u2190</button>"
                       "<button data-step=1 aria-label=\"one operation on\">\u2192</button>");
    if (p->orders_count > 1)
        buffer_printf(out, "<button data-order=-1 aria-label=\"the order before\">\u2191</button>"
                           "<button data-order=1 aria-label=\"the next order\">\u2193</button>");
    buffer_printf(out, "<span class=place aria-live=polite></span></div>\n");
    for (uint32_t i = 0; i < p->orders_count; i++) order_print(out, h, p, i);
}

/* A transaction has a line for each of its operations, "append x 1"; any other operation is one line. */
static uint32_t lines_of(const struct history *h, uint32_t op) {
    struct value micros = op_micros(h, op);
    uint32_t count = micros.kind == VALUE_LIST ? micros.size : 1;
    return count < BOX_LINES_MAX ? count : BOX_LINES_MAX;
}

static struct bytes line_of(const struct history *h, uint32_t op, uint32_t line) {
    struct value micros = op_micros(h, op);
    struct buffer text = {0};
    if (micros.kind != VALUE_LIST) return op_text(h, op);
    if (line + 1 == BOX_LINES_MAX && micros.size > BOX_LINES_MAX)
        buffer_printf(&text, "and %u more", micros.size - line);
    else
        micro_print(h, h->pool[micros.first + line], &text);
    return text_keep(&text);
}

static void box_print(struct buffer *out, const struct history *h, uint32_t op, uint32_t number, uint32_t height) {
    uint32_t count = lines_of(h, op), x = 8 + number * (BOX_WIDTH + BOX_GAP);
    size_t characters;
    buffer_printf(out,
                  "<g class=\"txn %s\" data-op=%u tabindex=0><rect x=\"%u\" y=\"%d\" width=\"%d\" height=\"%u\" "
                  "rx=\"6\"/><text class=name x=\"%u\" y=\"%d\">T%u</text>"
                  "<text class=quiet x=\"%u\" y=\"%d\">process %u, #%u</text>",
                  history_status_names[h->status[op]], op, x, BOX_TOP, BOX_WIDTH, height, x + 12, BOX_TOP + 22,
                  number + 1, x + 44, BOX_TOP + 22, h->process[op], op);
    for (uint32_t i = 0; i < count; i++)
        buffer_printf(out, "<text class=micro x=\"%u\" y=\"%u\">%s</text>", x + 12, BOX_TOP + 44 + i * BOX_LINE,
                      html_start(line_of(h, op, i), LINE_CHARACTERS_MAX, &characters));
    buffer_printf(out, "</g>\n");
}

static void arrow_print(struct buffer *out, const struct picture_edge *e, uint32_t from, uint32_t to, uint32_t height) {
    uint32_t left = 8 + from * (BOX_WIDTH + BOX_GAP), right = 8 + to * (BOX_WIDTH + BOX_GAP), label_x, label_y;
    if (to == from + 1) {
        label_x = left + BOX_WIDTH + BOX_GAP / 2;
        label_y = BOX_TOP + 32;
        buffer_printf(out, "<path class=\"edge %s\" marker-end=\"url(#tip)\" d=\"M%u %dH%u\"/>", e->kind,
                      left + BOX_WIDTH + 3, BOX_TOP + 40, right - 9);
    } else {
        label_x = (left + right + BOX_WIDTH) / 2;
        label_y = BOX_TOP + height + 50;
        buffer_printf(out,
                      "<path class=\"edge %s\" marker-end=\"url(#tip)\" d=\"M%u %uq0 30 -30 30H%uq-30 0 -30 -22\"/>",
                      e->kind, left + BOX_WIDTH / 2, BOX_TOP + height + 3, right + BOX_WIDTH / 2 + 30);
    }
    buffer_printf(out, "<text class=\"kind %s\" x=\"%u\" y=\"%u\">%s</text>\n", e->kind, label_x, label_y, e->kind);
}

static void cycle_draw(struct buffer *out, const struct history *h, const struct picture *p, uint32_t count) {
    uint32_t lines_max = 1, width = 8 + count * (BOX_WIDTH + BOX_GAP) - BOX_GAP + 12;
    for (uint32_t i = 0; i < count; i++)
        if (lines_of(h, p->edges[i].from) > lines_max) lines_max = lines_of(h, p->edges[i].from);
    uint32_t height = 38 + lines_max * BOX_LINE;
    buffer_printf(out,
                  "<div class=lanes><svg class=cycle viewBox=\"0 0 %u %u\" width=%u height=%u role=img "
                  "aria-label=\"the cycle of transactions\"><defs><marker id=tip viewBox=\"0 0 8 8\" refX=6 refY=4 "
                  "markerWidth=7 markerHeight=7 orient=auto><path d=\"M0 0L8 4L0 8z\"/></marker></defs>\n",
                  width, height + 70, width, height + 70);
    for (uint32_t i = 0; i < count; i++) box_print(out, h, p->edges[i].from, i, height);
    for (uint32_t i = 0; i < count; i++) arrow_print(out, &p->edges[i], i, (i + 1) % count, height);
    buffer_printf(out, "</svg></div>\n");
}

static void cycle_print(struct buffer *out, const struct history *h, const struct picture *p) {
    uint32_t count = p->edges_count;
    for (uint32_t i = 0; i < count; i++) {
        const struct picture_edge *next = &p->edges[(i + 1) % count];
        if (p->edges[i].from >= h->count || p->edges[i].to != next->from) return;
    }
    buffer_printf(
        out,
        "<h3>The cycle<small>ww: the second transaction overwrites the first; wr: it reads what the first wrote; rw: "
        "it overwrites what the first read; process, realtime: it started after the first ended</small></h3>\n");
    if (count > 1 && count <= BOXES_MAX) cycle_draw(out, h, p, count);
    buffer_printf(out, "<ol class=cycle>\n");
    for (uint32_t i = 0; i < count; i++)
        buffer_printf(out, "<li data-op=%u><b>T%u before T%u</b> <span class=\"kind %s\">%s</span> %s</li>\n",
                      p->edges[i].from, i + 1, (i + 1) % count + 1, p->edges[i].kind, p->edges[i].kind,
                      html(p->edges[i].text));
    buffer_printf(out, "</ol>\n<p>So T1 would have to come before itself.</p>\n");
}

static void picture_section(struct buffer *out, const struct view *v, const struct picture *p) {
    if (p->edges_count) cycle_print(out, v->h, p);
    buffer_printf(out, "<p class=say aria-live=polite>Point at an operation, or select it with the Tab key, to see "
                       "what it did.</p>\n");
    if (p->orders_count) orders_print(out, v->h, p);
}

static void op_row(struct buffer *out, const struct view *v, uint32_t op) {
    const struct history *h = v->h;
    const char *number = v->in ? text_printf("<a class=jump data-op=%u href=\"#time\">%u</a>", op, op)
                               : text_printf("%u", op); /* the page of a counterexample has no timeline */
    const char *status = history_status_names[h->status[op]], *completed = "", *took = "";
    const char *invoked = h->untimed ? "" : text_printf("%.6f", seconds(h->invoke_ns[op]));
    if (!h->untimed && h->complete_ns[op] != UINT64_MAX) {
        completed = text_printf("%.6f", seconds(h->complete_ns[op]));
        took = html_duration(h->complete_ns[op] - h->invoke_ns[op]);
    }
    buffer_printf(out,
                  "<tr data-op=%u><td class=r>%s</td><td class=r>%s</td><td class=r>%s</td><td class=r>%s</td>"
                  "<td class=t>%u</td><td class=t>%s</td><td class=t><span class=\"chip %s\">%s</span></td>"
                  "<td><code>%s</code>",
                  op, number, invoked, completed, took, h->process[op], node_name(h->node[op]), status, status,
                  html_clip(op_text(h, op), VALUE_BYTES_MAX));
    if (h->error[op] != NO_STRING) buffer_printf(out, " <span class=quiet>%s</span>", html_string(h, h->error[op]));
    buffer_printf(out, "%s</td></tr>\n", h->final_phase[op] ? " <span class=quiet>(final phase)</span>" : "");
}

static void op_table(struct buffer *out, const struct view *v, const uint32_t *ops, uint32_t count) {
    buffer_printf(out, "<div class=wide><table class=fit><thead><tr><th class=r>#</th><th class=r>invoked, s</th>"
                       "<th class=r>completed, s</th><th class=r>took</th><th class=t>process</th><th "
                       "class=t>node</th><th class=t>outcome</th>"
                       "<th>operation</th></tr></thead><tbody>\n");
    uint32_t shown = 0;
    for (uint32_t i = 0; i < count && shown < OP_ROWS_MAX; i++) {
        if (ops[i] >= v->h->count) continue;
        op_row(out, v, ops[i]);
        shown++;
    }
    buffer_printf(out, "</tbody></table></div>\n");
    if (count > shown) buffer_printf(out, "<p class=more>and %s more operations</p>\n", count_text(count - shown));
}

/* With a picture, the words are what a terminal shows: the same again. */
static void words_print(struct buffer *out, const struct check_result *c) {
    if (!text_or(c->explanation, NULL)) return;
    buffer_printf(out, "%s<pre class=why>%s</pre>\n%s", c->picture ? "<details><summary>Show as text</summary>" : "",
                  html(c->explanation), c->picture ? "</details>\n" : "");
}

static void failure_print(struct buffer *out, const struct view *v, const struct check_result *c) {
    bool invalid = c->verdict == VERDICT_INVALID;
    buffer_printf(out, "<section class=%s><h2>%s: %s</h2>\n", invalid ? "bad-edge" : "unsure-edge",
                  invalid ? "What went wrong" : "What is undecided", html_value(text_or(c->name, "unnamed check")));
    if (!strstr(text_or(v->run->detail, ""), text_or(c->detail, ""))) /* else the banner has it already */
        buffer_printf(out, "<p class=lead>%s</p>\n", html(c->detail));
    if (!c->picture) words_print(out, c);
    buffer_printf(out, "<div class=picture>\n");
    if (c->ops_count) {
        buffer_printf(out, "<h3>Offending operations<small>one lane per process, from invocation to completion</small>"
                           "</h3>\n");
        lane_chart(out, v, c->ops, c->ops_count, c->picture);
    }
    if (c->picture) picture_section(out, v, c->picture);
    if (c->ops_count && c->picture) buffer_printf(out, "<h3>When</h3>\n");
    if (c->ops_count) op_table(out, v, c->ops, c->ops_count);
    buffer_printf(out, "</div>\n");
    if (c->picture) words_print(out, c);
    buffer_printf(out, "</section>\n");
}

void section_failures(struct buffer *out, const struct view *v) {
    size_t found = 0;
    for (enum verdict verdict = VERDICT_INVALID; verdict > VERDICT_VALID; verdict--) {
        for (size_t i = 0; i < v->in->checks_count; i++) {
            const struct check_result *c = &v->in->checks[i];
            bool something = c->ops_count > 0 || text_or(c->explanation, NULL);
            if (c->verdict == verdict && something && found++ < FAILURES_SHOWN_MAX) failure_print(out, v, c);
        }
    }
    if (found > FAILURES_SHOWN_MAX)
        buffer_printf(out, "<p class=more>%zu more checks did not pass; see the table.</p>\n",
                      found - FAILURES_SHOWN_MAX);
}

int report_counterexample(const char *path, const char *name, const struct history *h, const struct check_result *r,
                          struct error *e) {
    struct buffer page = {0};
    const struct run_info run = {.detail = r->detail};
    const struct view v = {.run = &run, .h = h, .end_ns = history_end_ns(h)};
    page_open(&page, verdict_name(r->verdict), name);
    buffer_printf(&page,
                  "<header class=\"banner %s\"><div class=inside><p class=over>%s \u00b7 %s \u00b7 %s operations</p>"
                  "<h1>%s</h1><p class=why>%s</p></div></header>\n<main>\n",
                  verdict_name(r->verdict), html_value(name), html(text_or(r->name, "check")), count_text(h->count),
                  verdict_name(r->verdict), html(r->detail));
    if (r->ops_count || text_or(r->explanation, NULL)) failure_print(&page, &v, r);
    return page_save(&page, path, e);
}
