/* The shared geometry of the charts over the time of the run: one width, one left edge, one right edge, so that faults,
 * leaders, throughput and latency line up below each other and one cursor crosses them all. */
#include "reports/internal.h"

#define LABEL_CHARACTERS_MAX 19u
#define TICKS_MAX 10u

double chart_x(const struct view *v, uint64_t ns) {
    double share = ns > v->shown.start_ns ? (double)(ns - v->shown.start_ns) / (double)shown_ns(v) : 0;
    return CHART_LEFT + (share < 1 ? share : 1) * (CHART_RIGHT - CHART_LEFT);
}

void chart_open(struct buffer *out, const struct view *v, const char *label, double bottom) {
    buffer_printf(out,
                  "<svg class=time viewBox=\"0 0 %d %.0f\" role=img aria-label=\"%s\" data-end=\"%.9f\" "
                  "data-start=\"%.9f\" data-bottom=\"%.0f\">",
                  CHART_WIDTH, bottom + 22, label, seconds(v->shown.end_ns), seconds(v->shown.start_ns), bottom);
}

void chart_row(struct buffer *out, double y, double height, struct bytes label) {
    size_t characters;
    const char *start = html_start(label, LABEL_CHARACTERS_MAX, &characters);
    if (height > 0)
        buffer_printf(out, "<rect class=track x=\"%d\" y=\"%.1f\" width=\"%d\" height=\"%.0f\" rx=\"2\"/>", CHART_LEFT,
                      y, CHART_RIGHT - CHART_LEFT, height);
    buffer_printf(out, "<text class=row x=\"%d\" y=\"%.1f\">%s", CHART_LEFT - 10, y + height / 2 + 4, start);
    if (characters > LABEL_CHARACTERS_MAX) buffer_printf(out, "<title>%s</title>", html_clip(label, VALUE_BYTES_MAX));
    buffer_printf(out, "</text>");
}

const char *time_label(uint64_t ns, uint64_t step_ns) {
    uint64_t unit = step_ns >= NS_PER_S / 10 ? NS_PER_S : step_ns >= NS_PER_MS / 10 ? NS_PER_MS : NS_PER_US;
    const char *name = unit == NS_PER_S ? "s" : unit == NS_PER_MS ? "ms" : "\u00b5s";
    int decimals = step_ns >= unit ? 0 : step_ns * 10 < unit ? 2 : 1;
    return text_printf("%.*f %s", decimals, (double)ns / (double)unit, name);
}

static void stretch(struct buffer *out, const struct view *v, const char *class, struct span s, double margin,
                    double bottom) {
    if (!is_shown(v, s.start_ns, s.end_ns)) return;
    double from = chart_x(v, s.start_ns) - margin, to = chart_x(v, s.end_ns) + margin;
    buffer_printf(out, "<rect class=%s x=\"%.1f\" y=\"0\" width=\"%.1f\" height=\"%.1f\"/>", class, from,
                  to - from < 1 ? 1 : to - from, bottom);
}

void chart_time_axis(struct buffer *out, const struct view *v, double bottom) {
    uint64_t step = nice_step(shown_ns(v), TICKS_MAX);
    for (uint64_t t = (v->shown.start_ns + step - 1) / step * step; t <= v->shown.end_ns; t += step) {
        double x = chart_x(v, t);
        buffer_printf(out, "<path class=grid d=\"M%.1f 0V%.1f\"/><text class=tick x=\"%.1f\" y=\"%.1f\">%s</text>", x,
                      bottom, x, bottom + 16, time_label(t, step));
        if (t > UINT64_MAX - step) break;
    }
    for (uint32_t i = 0; i < v->bands_count; i++) stretch(out, v, "late", v->bands[i], 0, bottom);
    for (uint32_t i = 0; i < v->marks_count; i++) stretch(out, v, "window", v->marks[i], 1, bottom);
}
