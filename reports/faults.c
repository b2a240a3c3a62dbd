/* Faults: the timeline (one row per name) and the table of evidence, which says for each name how often it was started,
 * how long it lasted and what it really touched. A fault that touched nothing is called idle: it proves nothing. */
#include "reports/internal.h"

#include <stdlib.h>

#define ROW_HEIGHT 26.0
#define BAR_HEIGHT 14.0
#define TABLE_DETAILS_MAX 3u

struct kind { /* all faults of one name */
    uint32_t name, count, details[TABLE_DETAILS_MAX], details_count;
    uint64_t total_ns, affected, offered;
    const char *colour;
    struct fault_record merged; /* the bar being drawn: faults less than a pixel apart are one bar */
    uint32_t merged_count;
};

struct kinds {
    struct kind rows[FAULT_ROWS_MAX];
    uint32_t count;
    uint32_t left_out; /* faults of further names */
};

static struct kind *kind_of(struct kinds *k, uint32_t name) {
    for (uint32_t i = 0; i < k->count; i++)
        if (k->rows[i].name == name) return &k->rows[i];
    if (k->count == FAULT_ROWS_MAX) return NULL;
    k->rows[k->count] = (struct kind){.name = name};
    return &k->rows[k->count++];
}

static void kinds_collect(struct kinds *k, const struct view *v) {
    *k = (struct kinds){0};
    for (uint32_t i = 0; i < v->h->faults_count; i++) {
        const struct fault_record *f = &v->h->faults[i];
        struct kind *row = kind_of(k, f->name);
        if (!row) {
            k->left_out++;
            continue;
        }
        row->count++;
        row->colour = row->colour ? row->colour : fault_colour(v->h, f);
        row->total_ns += fault_end_ns(f, v->end_ns) - f->start_ns;
        row->affected += f->affected;
        row->offered += f->offered;
        bool known = f->detail == NO_STRING;
        for (uint32_t d = 0; d < row->details_count; d++) known |= row->details[d] == f->detail;
        if (!known && row->details_count < TABLE_DETAILS_MAX) row->details[row->details_count++] = f->detail;
    }
}

static const char *evidence(uint64_t affected, uint64_t offered) {
    return offered ? text_printf("%s of %s", count_text(affected), count_text(offered)) : count_text(affected);
}

static void bar_flush(struct buffer *out, const struct view *v, struct kind *row, double y) {
    const struct fault_record *f = &row->merged;
    if (row->merged_count == 0) return;
    double from = chart_x(v, f->start_ns), to = chart_x(v, fault_end_ns(f, v->end_ns));
    const char *detail = f->detail != NO_STRING ? text_printf(": %s", html_string(v->h, f->detail)) : "";
    const char *end = f->end_ns != UINT64_MAX ? text_printf("%.3f s", seconds(f->end_ns)) : "the end (never healed)";
    buffer_printf(out,
                  "<rect x=\"%.1f\" y=\"%.1f\" width=\"%.1f\" height=\"%.0f\" rx=\"2\" fill=\"%s\"><title>%s%s\n"
                  "%.3f s to %s\naffected %s</title></rect>\n",
                  from, y, to - from < 2 ? 2 : to - from, BAR_HEIGHT, fault_colour(v->h, f), html_string(v->h, f->name),
                  row->merged_count > 1 ? text_printf(", %u times", row->merged_count) : detail, seconds(f->start_ns),
                  end, evidence(f->affected, f->offered));
    row->merged_count = 0;
}

static void bars_draw(struct buffer *out, const struct view *v, struct kinds *k) {
    double pixel_ns = (double)shown_ns(v) / (CHART_RIGHT - CHART_LEFT);
    for (uint32_t i = 0; i < v->h->faults_count; i++) {
        const struct fault_record *f = &v->h->faults[i];
        struct kind *row = kind_of(k, f->name);
        if (!row || !is_shown(v, f->start_ns, f->end_ns)) continue;
        struct fault_record *m = &row->merged;
        bool near = row->merged_count && m->end_ns != UINT64_MAX &&
                    (double)f->start_ns < (double)m->end_ns + pixel_ns && f->start_ns >= m->start_ns;
        if (near && (double)(fault_end_ns(f, v->end_ns) - m->start_ns) < 3 * pixel_ns) {
            if (f->end_ns > m->end_ns) m->end_ns = f->end_ns;
            m->affected += f->affected;
            m->offered += f->offered;
            row->merged_count++;
            continue;
        }
        bar_flush(out, v, row, 8 + (double)(row - k->rows) * ROW_HEIGHT);
        row->merged = *f;
        row->merged_count = 1;
    }
    for (uint32_t n = 0; n < k->count; n++) bar_flush(out, v, &k->rows[n], 8 + n * ROW_HEIGHT);
}

void fault_timeline(struct buffer *out, const struct view *v) {
    buffer_printf(out, "<div class=chart><h3>Faults</h3>");
    if (v->h->faults_count == 0) {
        buffer_printf(out, "<p class=missing>No fault was injected in this run.</p></div>\n");
        return;
    }
    struct kinds *k = xmalloc(sizeof *k);
    kinds_collect(k, v);
    double bottom = 4 + k->count * ROW_HEIGHT;
    chart_open(out, v, "faults over time", bottom);
    for (uint32_t n = 0; n < k->count; n++)
        chart_row(out, 8 + n * ROW_HEIGHT, BAR_HEIGHT, history_text_bytes(v->h, k->rows[n].name));
    chart_time_axis(out, v, bottom);
    bars_draw(out, v, k);
    buffer_printf(out, "</svg>\n");
    if (k->left_out) buffer_printf(out, "<p class=more>and %u faults of further kinds</p>", k->left_out);
    buffer_printf(out, "</div>\n");
    free(k);
}

void fault_table(struct buffer *out, const struct view *v) {
    if (v->h->faults_count == 0) return;
    struct kinds *k = xmalloc(sizeof *k);
    kinds_collect(k, v);
    buffer_printf(out,
                  "<h3>What the faults did</h3><div class=wide><table><thead><tr><th>fault</th><th class=r>times</th>"
                  "<th class=r>in all</th><th class=r>affected</th><th>for example</th></tr></thead><tbody>\n");
    for (uint32_t n = 0; n < k->count; n++) {
        const struct kind *row = &k->rows[n];
        const char *details = "";
        for (uint32_t d = 0; d < row->details_count; d++)
            details = text_printf("%s%s<span class=quiet>%s</span>", details, d ? ", " : "",
                                  html_string(v->h, row->details[d]));
        buffer_printf(out,
                      "<tr><td class=k><i class=dot style=\"background:%s\"></i>%s</td><td class=r>%u</td>"
                      "<td class=r>%s</td><td class=r>%s%s</td><td>%s</td></tr>\n",
                      row->colour, html_string(v->h, row->name), row->count, html_duration(row->total_ns),
                      evidence(row->affected, row->offered),
                      row->affected ? "" : " <span class=\"chip unknown\">idle</span>", details);
    }
    buffer_printf(out, "</tbody></table></div>\n");
    free(k);
}
