/* The index of all runs: failures, then trends, then everything else, each with the latest first. */
#include "base/json.h"
#include "reports/internal.h"

#include <math.h>
#include <stdlib.h>
#include <unistd.h>

#define TREND_POINTS_MAX 100u
#define OPEN_ROWS_MAX 30u /* of a list; the older ones are folded */

struct row {
    json_t *fields;
    size_t number;
};

static int latest_first(const void *left, const void *right) {
    const struct row *a = left, *b = right;
    int order = strcmp(json_text_at(b->fields, "started_at"), json_text_at(a->fields, "started_at"));
    return order ? order : a->number < b->number ? 1 : -1;
}

static bool has_failed(const json_t *row) {
    return strcmp(json_text_at(row, "verdict"), "invalid") == 0 || strcmp(json_text_at(row, "state"), "failed") == 0;
}

static const char *setup_of(const json_t *row) {
    if (!*json_text_at(row, "target")) return ""; /* the scenario did not load */
    return html(text_printf("%s, %s%s", json_text_at(row, "target"), json_text_at(row, "world"),
                            json_text_at(row, "settings")));
}

/* NULL: the run has no report. */
static const char *report_link(const char *folder, const char *run, const char *label) {
    if (!*run || access(text_printf("%s/%s/report.html", folder, run), F_OK) != 0) return NULL;
    return text_printf("<a href=\"./%s/report.html\">%s</a>", html(run), label);
}

static void print_row(struct buffer *out, const char *folder, const json_t *row) {
    const char *name = html(json_text_at(row, "file")), *kind = json_text_at(row, "kind");
    const char *verdict = html(text_or(json_text_at(row, "verdict"), json_text_at(row, "state")));
    json_int_t seeds = json_integer_at(row, *kind ? "seeds" : "seed");
    const char *shrunk = report_link(folder, json_text_at(row, "shrunk"), "shrunk");
    name = text_or(report_link(folder, json_text_at(row, "run"), name), name);
    if (shrunk) name = text_printf("%s, %s", name, shrunk);
    buffer_printf(out,
                  "<tr><td class=t><span class=\"chip %s\">%s</span></td><td>%s<br><span class=quiet>%s</span></td>"
                  "<td>%s</td><td class=t>%s</td><td class=t>%s</td><td class=r>%.1f s</td></tr>\n",
                  verdict, verdict, name, strcmp(verdict, "valid") ? html_value(json_text_at(row, "why")) : "",
                  setup_of(row),
                  *kind ? text_printf("%s, %lld seed%s", html(kind), seeds, plural((uint64_t)seeds))
                        : text_printf("run, seed %lld", seeds),
                  html(json_text_at(row, "started_at")), json_number_at(row, "wall_seconds"));
}

static void print_list(struct buffer *out, const char *folder, const struct row *rows, size_t count, bool failures) {
    static const char table[] =
        "<table><thead><tr><th></th><th>scenario</th><th>target</th><th>what</th><th>started</th>"
        "<th class=r>took</th></tr></thead><tbody>\n";
    size_t shown = 0;
    buffer_printf(out, "<section%s><input type=search placeholder=Filter aria-label=Filter><h2>%s</h2>%s",
                  failures ? " class=bad-edge" : "", failures ? "Failures" : "Other results", table);
    for (size_t i = 0; i < count; i++) {
        if (has_failed(rows[i].fields) != failures) continue;
        if (shown++ == OPEN_ROWS_MAX)
            buffer_printf(out, "</tbody></table><details><summary>Older ones</summary>%s", table);
        print_row(out, folder, rows[i].fields);
    }
    buffer_printf(out, "</tbody></table>%s</section>\n", shown > OPEN_ROWS_MAX ? "</details>" : "");
}

/* The line starts from zero, so that noise looks small. */
static void print_trend(struct buffer *out, const json_t *series, struct compare_row figure) {
    double values[TREND_POINTS_MAX], least = INFINITY, most = 1e-9;
    uint32_t count = 0;
    for (size_t i = 0; i < json_array_size(series) && count < TREND_POINTS_MAX; i++) {
        const json_t *value = json_object_get(json_array_get(series, i), figure.metric);
        if (!value) continue;
        values[count] = json_number_value(value);
        least = fmin(least, values[count]);
        most = fmax(most, values[count++]);
    }
    if (count < 2) return;
    buffer_printf(out,
                  "<p class=pair><span>%s</span><span><b>%s</b> <span class=quiet>%s\u2026%s</span></span></p>"
                  "<svg class=trend viewBox=\"0 0 100 30\" preserveAspectRatio=none role=img "
                  "aria-label=trend><polyline points=\"",
                  compare_row_label(&figure), figure_text(values[0]), figure_text(least), figure_text(most));
    for (uint32_t i = 0; i < count; i++)
        buffer_printf(out, "%.1f,%.1f ", 100 - 100.0 * i / (count - 1), 29 - 26 * values[i] / most);
    buffer_printf(out, "\"/></svg>\n");
}

static void print_trends(struct buffer *out, const struct row *rows, size_t count) {
    json_t *groups = json_object(), *series;
    const char *title;
    bool any = false;
    for (size_t i = 0; i < count; i++) {
        json_t *figures = json_object_get(rows[i].fields, "figures");
        title =
            text_printf("%s <small>%s</small>", html(json_text_at(rows[i].fields, "file")), setup_of(rows[i].fields));
        if (!json_object_get(groups, title)) json_object_set_new(groups, title, json_array());
        if (json_object_size(figures)) json_array_append(json_object_get(groups, title), figures);
    }
    buffer_printf(out, "<section><h2>Trends <small>of valid results, from old to new; the latest value and the "
                       "range</small></h2><div class=cards>");
    json_object_foreach(groups, title, series) {
        if (json_array_size(series) < 2) continue;
        any = true;
        buffer_printf(out, "<div><h3>%s</h3>", title);
        for (size_t i = 0; i < KEY_FIGURES; i++)
            if (compare_key_figure(i).measure != MEASURE_FAILOVER_MEDIAN)
                print_trend(out, series, compare_key_figure(i));
        buffer_printf(out, "</div>\n");
    }
    buffer_printf(out, "</div>%s</section>\n",
                  any ? ""
                      : "<p class=missing>A trend needs two valid results with the same scenario and settings.</p>");
    json_decref(groups);
}

int report_index(const char *folder, const json_t *results, struct error *e) {
    struct buffer page = {0};
    size_t count = json_array_size(results), failed = 0, valid = 0;
    struct row *rows = xcalloc(count + 1, sizeof *rows);
    for (size_t i = 0; i < count; i++) {
        rows[i] = (struct row){json_array_get(results, i), i};
        failed += has_failed(rows[i].fields);
        valid += strcmp(json_text_at(rows[i].fields, "verdict"), "valid") == 0;
    }
    qsort(rows, count, sizeof *rows, latest_first);
    page_open(&page, "index", folder);
    buffer_printf(&page,
                  "<header class=\"banner %s\"><div class=inside><p class=over>runs, hunts and tests in %s</p>"
                  "<h1>%zu failed, %zu unknown, %zu valid</h1></div></header>\n<main>\n",
                  failed          ? "invalid"
                  : valid < count ? "unknown"
                                  : "valid",
                  html(folder), failed, count - failed - valid, valid);
    if (failed) print_list(&page, folder, rows, count, true);
    print_trends(&page, rows, count);
    if (failed < count) print_list(&page, folder, rows, count, false);
    free(rows);
    return page_save(&page, text_printf("%s/index.html", folder), e);
}
