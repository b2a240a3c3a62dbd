/*
 * The page of a sweep: the knees, latency against throughput, each figure against the parameter, and the tables.
 *
 * A plot has one curve with its confidence band for each target. A target has the same colour, dashes and marker in all
 * plots, so that a print in grey tells the curves apart, too.
 */
#include <math.h>
#include <stdlib.h>

#include "reports/internal.h"

#define WIDTH 420
#define PLOT_HEIGHT 276 /* without the key */
#define KEY_ROW_HEIGHT 18
#define LOGARITHMIC_FROM 30 /* the ratio of the ends of an axis */

#define RUNS_SHOWN_MAX 30u

static const char *const dashes[] = {"solid", "(9,4)", "(2,3)", "(10,3,2,3)", "(5,4)", "(14,4)", "(7,3,2,3,2,3)"};
static const int filled_markers[] = {7, 5, 9, 13, 11, 15}; /* gnuplot's number before each is its outline */

struct sweep_plot {
    const char *name, *title; /* `name` is that of its files, as in struct plot; `title` is plain text, or NULL */
    struct compare_row row;
    bool against_throughput; /* the x axis shows the throughput instead of the parameter */
    uint32_t panel;
};

struct range {
    double low, high;
};

static void widen(struct range *r, double low, double high) { /* ignores NAN */
    r->low = fmin(r->low, low);
    r->high = fmax(r->high, high);
}

static const char *tick_text(double value) {
    return value >= 1e6 ? text_printf("%gM", value / 1e6)
                        : text_printf(value >= 1e3 ? "%gk" : "%g", value >= 1e3 ? value / 1e3 : value);
}

/* Returns the n-th number of the series ..., 0.5, 1, 2, 5, 10, ..., in which 1 is number 0. */
static double round_number(int n) {
    int decade = (int)floor(n / 3.0);
    return (const double[]){1, 2, 5}[n - 3 * decade] * pow(10, decade);
}

static void set_axis(struct plot *p, char axis, struct range r, const char *label) {
    const char *ticks = "";
    if (r.low > 0 && r.high / r.low >= LOGARITHMIC_FROM) {
        double decades = log10(r.high / r.low);
        int labelled = decades > 7                            ? 6
                       : decades > (r.low < 0.01 ? 1.5 : 2.2) ? 3
                                                              : 1,
            step = decades > 4 ? labelled : 1;
        buffer_printf(&p->settings, "set logscale %c\n", axis);
        r = (struct range){r.low / 1.4, r.high * 1.4};
        for (int n = 3 * (int)floor(log10(r.low)); round_number(n) <= r.high; n += step)
            ticks =
                text_printf("%s, \"%s\" %.9g", ticks, n % labelled ? " " : tick_text(round_number(n)), round_number(n));
    } else {
        double span = r.high - fmin(r.low, 0) > 0 ? r.high - fmin(r.low, 0) : 1;
        int n = 3 * (int)floor(log10(span)) - 3;
        while (span / round_number(n) > 6) n++;
        r = (struct range){fmin(r.low, 0) - (axis == 'x' ? span / 30 : 0), fmin(r.low, 0) + span * 1.05};
        for (double i = ceil(r.low / round_number(n)) + 0.0; i * round_number(n) <= r.high; i++)
            ticks = text_printf("%s, \"%s\" %.9g", ticks, tick_text(i * round_number(n)), i * round_number(n));
    }
    buffer_printf(&p->settings, "set %crange [%.9g:%.9g]\nset %ctics (%s)\nset %clabel \"%s\" offset %s\n", axis, r.low,
                  r.high, axis, *ticks ? ticks + 2 : "", axis, label, axis == 'x' ? "0,0.6" : "0.6,0");
}

static const char *parameter_label(const char *name) {
    static const char times[] = " latency jitter sync heartbeat election_timeout timeout try_timeout time start ";
    const char *cost = strstr(name, "_cost");
    bool is_time = strstr(times, text_printf(" %s ", name)) || (cost && strcmp(cost, "_cost") == 0);
    return text_printf("%s%s", plot_name(name), is_time ? ", s" : strcmp(name, "rate") == 0 ? ", ops/s" : "");
}

/* A few values, and values that are not numbers, each get a tick. */
static void set_parameter_axis(struct plot *p, const struct sweep_axis *a) {
    struct range r = {a->numbers[0], a->numbers[a->count - 1]};
    set_axis(p, 'x', r, parameter_label(a->name));
    if (a->numeric && (r.low <= 0 || r.high / r.low >= LOGARITHMIC_FROM)) return;
    double margin = (r.high - r.low) / (a->numeric ? 20 : 8);
    buffer_printf(&p->settings, "set xrange [%.9g:%.9g]\n", r.low - margin, r.high + margin);
    if (a->numeric && a->count > 8) {
        buffer_printf(&p->settings, "set xtics autofreq\n");
        return;
    }
    for (uint32_t i = 0; i < a->count; i++)
        buffer_printf(&p->settings, "%s\"%s\" %.9g", i ? ", " : "set xtics (", plot_name(a->values[i]), a->numbers[i]);
    buffer_printf(&p->settings, ")\n");
}

/* Lays out the key below the plot, in as many columns as fit. */
static void set_layout(struct plot *p, const struct comparison *c) {
    size_t longest = 0;
    for (uint32_t t = 0; t < c->targets_count; t++)
        if (strlen(plot_name(c->targets[t].name)) > longest) longest = strlen(plot_name(c->targets[t].name));
    int columns = (int)fmax(1, WIDTH / (8.5 * (double)longest + 50));
    int rows = ((int)c->targets_count + columns - 1) / columns, key = rows * KEY_ROW_HEIGHT + 6;
    p->height = PLOT_HEIGHT + key;
    buffer_printf(&p->settings,
                  "set lmargin at screen 0.16\nset rmargin at screen 0.98\nset tmargin at screen %.4f\n"
                  "set bmargin at screen %.4f\n"
                  "set key at screen 0.5, screen %.4f center top vertical maxrows %d samplen 3 width -1\n",
                  1 - 8.0 / p->height, (key + 46.0) / p->height, (double)key / p->height, rows);
}

/* Adds the data and curves of one target, unless it has no figures. Returns whether it has. */
static bool add_target(struct plot *p, const struct sweep *s, const struct sweep_plot *plot, uint32_t target,
                       uint32_t block) {
    const struct compare_row throughput = compare_row_of(MEASURE_THROUGHPUT);
    const char *name = plot_name(s->points->targets[target].name), *lines = "";
    struct knee knee = sweep_knee(s, plot->panel, target);
    uint32_t count = 0, banded = 0;
    for (uint32_t i = 0; i < s->axes[0].count; i++) {
        const struct compared_target *t = &sweep_point(s, plot->panel, i)->targets[target];
        struct spread y = compare_spread(&plot->row, t);
        double x = plot->against_throughput ? compare_spread(&throughput, t).median : s->axes[0].numbers[i];
        if (y.count == 0) continue;
        lines = text_printf("%s%.9g %.6g %.6g %.6g %d %d\n", lines, x, y.median, y.low, y.high, sweep_overloaded(t),
                            knee.found && knee.point == i);
        /* Under overload the throughput no longer rises, so a band along it would fold over. */
        banded += banded == count++ && !(plot->against_throughput && sweep_overloaded(t));
    }
    if (count == 0) return false;
    buffer_printf(&p->data, "# %s\n%s\n\n", name, lines);
    const char *data = text_printf("\"%s.dat\" index %u", p->name, block);
    const char *colour = text_printf("lc rgb \"%s\"", palette_curve(target));
    const char *line = text_printf("lw 1.6 dt %s %s", dashes[target % (sizeof dashes / sizeof *dashes)], colour);
    int marker = filled_markers[target % (sizeof filled_markers / sizeof *filled_markers)];
    if (banded > 1)
        plot_curve(p, text_printf("%s every ::0::%u using 1:3:4 with filledcurves fs transparent solid 0.2 noborder %s "
                                  "notitle",
                                  data, banded - 1, colour));
    plot_curve(p, text_printf("%s using 1:2 with lines %s notitle", data, line));
    plot_curve(p,
               text_printf("%s using 1:($5 > 0 ? NaN : $2) with points pt %d ps 0.7 %s notitle", data, marker, colour));
    plot_curve(
        p, text_printf("%s using 1:($5 > 0 ? $2 : NaN) with points pt %d ps 0.7 %s notitle", data, marker - 1, colour));
    if (knee.found && plot->row.measure == MEASURES)
        plot_curve(p, text_printf("%s using 1:($6 > 0 ? $2 : NaN) with points pt 6 ps 1.9 %s notitle", data, colour));
    plot_curve(p, text_printf("NaN with linespoints pt %d ps 0.7 %s title \"%s\"", marker, line, name));
    return true;
}

/* All panels get the same ranges, so that they can be compared by eye. */
static void set_axes(struct plot *p, const struct sweep *s, const struct sweep_plot *plot) {
    const struct compare_row throughput = compare_row_of(MEASURE_THROUGHPUT);
    struct range x = {INFINITY, -INFINITY}, y = x;
    for (const struct comparison *c = s->points; c < s->points + s->points_count; c++) {
        for (uint32_t t = 0; t < c->targets_count; t++) {
            struct spread value = compare_spread(&plot->row, &c->targets[t]);
            double at = compare_spread(&throughput, &c->targets[t]).median;
            widen(&y, value.low, value.high);
            if (value.count && at > 0) widen(&x, at, at);
        }
    }
    struct compare_row row = plot->row;
    snprintf(row.operation, sizeof row.operation, "%s", plot_name(plot->row.operation));
    snprintf(row.region, sizeof row.region, "%s", plot_name(plot->row.region));
    set_axis(p, 'y', y, compare_row_label(&row));
    if (plot->against_throughput)
        set_axis(p, 'x', isinf(x.low) ? (struct range){0, 1} : x, "throughput, ops/s");
    else
        set_parameter_axis(p, &s->axes[0]);
}

/* Appends a plot to the page. If it cannot be drawn, sets `why`; if `why` is already set, does not try. */
static void sweep_plot(struct buffer *page, const struct sweep *s, const struct sweep_plot *plot, const char *folder,
                       struct error *why) {
    struct plot p = {.name = plot->name, .width = WIDTH};
    uint32_t blocks = 0;
    buffer_printf(&p.data, "# %s median low high overloaded knee; one block per target\n",
                  plot->against_throughput ? "throughput" : plot_name(s->axes[0].name));
    for (uint32_t t = 0; !why->text[0] && t < s->points->targets_count; t++)
        blocks += add_target(&p, s, plot, t, blocks);
    if (blocks) {
        set_layout(&p, s->points);
        set_axes(&p, s, plot);
    }
    plot_show(page, folder, &p, html(plot->title), why);
}

/* Appends a paragraph that explains bands and markers. */
static void sweep_legend(struct buffer *page, const struct sweep *s) {
    uint32_t runs = s->points->targets->runs_count, trimmed;
    const char *band = text_printf("Lines are medians of %u runs, and bands are their %.0f %% confidence intervals.",
                                   runs, 100 * median_confidence(runs, &trimmed));
    buffer_printf(page,
                  "<p class=note>%s A hollow marker means overload: the target fell behind the rate. Its latency then "
                  "includes the estimated wait of operations that could not be sent, and grows with the length of the "
                  "run.%s</p>\n",
                  runs > 1 ? band : "Each point is one run, so there are no confidence bands.",
                  s->axes[0].is_load ? " A ring marks the knee: the measured point with the highest ratio of "
                                       "throughput to median latency. Finer steps place it more exactly."
                                     : "");
}

struct page {
    struct buffer out;
    const struct sweep *sweep;
    const char *folder;
    struct error why; /* of the first plot that is missing */
    struct compare_row *rows;
    uint32_t rows_count;
};

static enum verdict worst(const struct sweep *s) {
    enum verdict worst = VERDICT_VALID;
    for (const struct comparison *c = s->points; c < s->points + s->points_count; c++)
        worst = verdict_merge(worst, compare_worst(c));
    return worst;
}

static void banner(struct page *p) {
    const struct sweep *s = p->sweep;
    const struct comparison *c = s->points;
    const char *title = "", *answer = "";
    for (const struct sweep_axis *a = s->axes; a < s->axes + s->axes_count; a++)
        title = text_printf("%s%s%s from %s to %s", title, *title ? ", " : "", html(a->name), html(a->values[0]),
                            html(a->values[a->count - 1]));
    for (uint32_t t = 0; s->axes_count == 1 && s->axes[0].is_load && t < c->targets_count; t++)
        answer = text_printf("%s<b>%s</b>: %s\n", answer, html(c->targets[t].name), sweep_knee_text(s, 0, t));
    if (worst(s) != VERDICT_VALID) answer = "Not a fair comparison: some runs are not valid.";
    const char *body =
        text_printf("<h1>Sweep of %s</h1><p class=\"why answer\">%s</p>", title, text_or(answer, html(c->doc)));
    compare_print_banner(&p->out, worst(s), text_printf("%s \u00b7 %s world", html(c->scenario), c->world), c->targets,
                         body, s->command);
}

/* Lists either the runs that were only slow, or the other runs that are not valid. */
static void list_runs(struct page *p, bool slow, const char *opening, const char *closing) {
    const struct sweep *s = p->sweep;
    uint32_t count = 0;
    for (const struct comparison *c = s->points; c < s->points + s->points_count; c++) {
        for (const struct compared_target *t = c->targets; t < c->targets + c->targets_count; t++) {
            for (const struct compared_run *run = t->runs; run < t->runs + t->runs_count; run++) {
                if ((run->done && run->verdict == VERDICT_VALID) || run->slow != slow || count++ >= RUNS_SHOWN_MAX)
                    continue;
                buffer_printf(&p->out, "%s<p><b>%s</b>: %s: %s<br><code>%s</code></p>\n", count == 1 ? opening : "",
                              html(t->name), run->done ? verdict_name(run->verdict) : "no run", html(run->why),
                              html(run->replay));
            }
        }
    }
    if (count > RUNS_SHOWN_MAX) buffer_printf(&p->out, "<p class=more>and %u more</p>", count - RUNS_SHOWN_MAX);
    if (count) buffer_printf(&p->out, "%s\n", closing);
}

/* With two parameters, each figure has a heading and a row of plots. */
static void plot_figure(struct page *p, const struct compare_row *row, bool against_throughput) {
    const struct sweep *s = p->sweep;
    const char *label = compare_row_label(row);
    const char *name = text_printf("sweep_%s%s", row->metric, against_throughput ? "_throughput" : "");
    if (*row->operation || *row->region) name = text_printf("%s_row%td", name, row - p->rows);
    if (s->axes_count == 2) buffer_printf(&p->out, "<h3 class=across>%s</h3>", html(label));
    for (uint32_t panel = 0; panel < sweep_panels(s); panel++) {
        struct sweep_plot plot = {name, label, *row, against_throughput, panel};
        if (s->axes_count == 2) {
            plot.name = text_printf("%s_%u", name, panel + 1);
            plot.title = sweep_panel_name(s, panel);
        }
        sweep_plot(&p->out, s, &plot, p->folder, &p->why);
    }
}

static void knees(struct page *p) {
    const struct sweep *s = p->sweep;
    buffer_printf(&p->out, "<section id=knees><h2>Latency against throughput</h2>\n");
    sweep_legend(&p->out, s);
    buffer_printf(&p->out, "<div class=\"curves%s\">", s->axes_count == 1 ? " large" : "");
    for (const struct compare_row *row = p->rows; p->rows && row < p->rows + p->rows_count; row++)
        if (row->measure == MEASURES && sweep_is_key_figure(row)) plot_figure(p, row, true);
    for (uint32_t panel = 0; s->axes_count == 2 && panel < sweep_panels(s); panel++) {
        buffer_printf(&p->out, "%s<div><h3>%s</h3>", panel ? "" : "<h3 class=across>knees</h3>",
                      html(sweep_panel_name(s, panel)));
        for (uint32_t t = 0; t < s->points->targets_count; t++)
            buffer_printf(&p->out, "<p><b>%s</b>: %s</p>", html(s->points->targets[t].name),
                          sweep_knee_text(s, panel, t));
        buffer_printf(&p->out, "</div>");
    }
    buffer_printf(&p->out, "</div></section>\n");
}

/* Returns the value that a figure has in all runs, or NAN. */
static double constant_value(const struct sweep *s, const struct compare_row *row) {
    struct range r = {INFINITY, -INFINITY};
    for (const struct comparison *c = s->points; c < s->points + s->points_count; c++) {
        for (uint32_t t = 0; t < c->targets_count; t++) {
            struct spread x = compare_spread(row, &c->targets[t]);
            widen(&r, x.min, x.max);
        }
    }
    return r.low == r.high ? r.low : NAN;
}

static void figures(struct page *p) {
    const struct sweep *s = p->sweep;
    const char *constants = "";
    buffer_printf(&p->out, "<section id=curves><h2>Each figure against %s</h2>\n", html(s->axes[0].name));
    if (!s->axes[0].is_load) sweep_legend(&p->out, s);
    buffer_printf(&p->out, "<div class=curves>");
    for (const struct compare_row *row = p->rows; p->rows && row < p->rows + p->rows_count; row++) {
        double constant = constant_value(s, row);
        if ((*row->operation || *row->region) && (row->permille != 500 || (*row->operation && *row->region))) continue;
        if (isnan(constant))
            plot_figure(p, row, false);
        else
            constants = text_printf("%s; %s: %s", constants, html(compare_row_label(row)), figure_text(constant));
    }
    buffer_printf(&p->out, "</div>");
    if (*constants) buffer_printf(&p->out, "<p class=note>The same in all runs that have them: %s.</p>", constants + 2);
    buffer_printf(&p->out, "</section>\n");
}

static void table(struct page *p, const struct compare_row *row, uint32_t panel) {
    const struct sweep *s = p->sweep;
    buffer_printf(&p->out, "<h3>%s<small>%s</small></h3><div class=wide><table><thead><tr><th>%s</th>",
                  html(compare_row_label(row)), html(sweep_panel_name(s, panel)), html(s->axes[0].name));
    for (uint32_t t = 0; t < s->points->targets_count; t++)
        buffer_printf(&p->out, "<th class=r>%s</th>", html(s->points->targets[t].name));
    buffer_printf(&p->out, "</tr></thead><tbody>\n");
    for (uint32_t i = 0; i < s->axes[0].count; i++) {
        buffer_printf(&p->out, "<tr><td class=k>%s</td>", html(s->axes[0].values[i]));
        const struct comparison *c = sweep_point(s, panel, i);
        for (const struct compared_target *t = c->targets; t < c->targets + c->targets_count; t++)
            buffer_printf(&p->out, "<td class=r>%s%s</td>", figure_text(compare_spread(row, t).median), sweep_mark(t));
        buffer_printf(&p->out, "</tr>\n");
    }
    buffer_printf(&p->out, "</tbody></table></div>\n");
}

static void tables(struct page *p) {
    buffer_printf(&p->out, "<section id=figures><details><summary>Tables<small>medians; * overloaded; ! a run is not "
                           "valid</small></summary>\n");
    for (uint32_t r = 0; r < p->rows_count; r++)
        for (uint32_t panel = 0; sweep_is_key_figure(&p->rows[r]) && panel < sweep_panels(p->sweep); panel++)
            table(p, &p->rows[r], panel);
    buffer_printf(&p->out, "</details></section>\n");
}

int sweep_write_page(const struct sweep *s, const char *folder, struct error *warning, struct error *e) {
    struct page p = {.sweep = s, .folder = folder};
    p.rows = sweep_rows(s, &p.rows_count);
    page_open(&p.out, "sweep", s->points->scenario);
    banner(&p);
    list_runs(&p, false, "<section id=faulty class=\"bad-edge runs\"><h2>Runs that are not valid</h2>", "</section>");
    buffer_printf(&p.out,
                  "<section id=method><h2>How this was measured</h2><p class=\"doc answer\">%s</p><p class=note>The "
                  "folder of this page has all figures in <code>compare.csv</code> and <code>compare.json</code>, and "
                  "each plot as <code>sweep_*.svg</code> with its data and its gnuplot script.</p></section>\n",
                  html(s->method));
    if (s->axes[0].is_load) knees(&p);
    figures(&p);
    tables(&p);
    list_runs(
        &p, true,
        "<section id=slow class=runs><details><summary>Runs that missed the scenario's limits on speed<small>they "
        "are points of the curves; their other checks passed</small></summary>",
        "</details></section>");
    free(p.rows);
    return compare_page_save(&p.out, folder, &p.why, warning, e);
}
