/* The look that all pages share: the colours for light and dark screens, and the start and end of a page with its
 * style sheet and scripts (page.css, page.js, which are part of the program). */
#include <stdlib.h>

#include "base/embedded.h"
#include "reports/internal.h"

/* Operations are blue, purple and orange after Okabe and Ito (2008), so that they differ for every kind of eye; they
 * also differ in shape or word wherever they appear. */
const struct colour palette[] = {
    {"page", "#f4f5f7", "#0d1117"},   {"card", "#fdfdfe", "#161b22"},     {"sunk", "#eef0f3", "#0f141a"},
    {"line", "#dfe3e8", "#2b323b"},   {"ink", "#1b2330", "#e3e8ef"},      {"muted", "#5a6474", "#98a3b1"},
    {"good", "#18794b", "#3fb57a"},   {"bad", "#c02a37", "#f2646f"},      {"unsure", "#a0640a", "#e2aa45"},
    {"ok", "#2f78b7", "#5aa6e0"},     {"fail", "#b5518c", "#dc83b4"},     {"info", "#d08a12", "#e9b14e"},
    {"p50", "#16324f", "#d5e6f7"},    {"p99", "#0e8a8a", "#3fcaca"},      {"lead", "#5560c4", "#8790ee"},
    {"lead2", "#7f88d8", "#646dc6"},  {"curve0", "#2f79b8", "#5aa7e1"},   {"curve1", "#d08b13", "#e9b24f"},
    {"curve2", "#a852b5", "#d08ae0"}, {"curve3", "#18784a", "#3fb47b"},   {"curve4", "#19a7b8", "#4fd3e0"},
    {"curve5", "#7a5a3a", "#c49f78"}, {"curve6", "#d1432b", "#f0806a"},   {"curve7", "#303846", "#cdd5df"},
    {"rateok", "#5c98cb", "#3a78ad"}, {"ratefail", "#c476a6", "#a35888"}, {"rateinfo", "#dca445", "#b98a35"},
    {"late", "#6b7480", "#8d97a4"},
};
const size_t palette_count = sizeof palette / sizeof *palette;

const char *palette_light(const char *name) {
    size_t i = 0;
    while (i < palette_count && strcmp(palette[i].name, name) != 0) i++;
    assert(i < palette_count);
    return palette[i].light;
}

const char *palette_curve(uint32_t curve) {
    return palette_light(text_printf("curve%u", curve % CURVES_MAX));
}

static void style_print(struct buffer *out) {
    buffer_printf(out, "<style>\n:root{color-scheme:light dark");
    for (size_t i = 0; i < palette_count; i++) buffer_printf(out, ";--%s:%s", palette[i].name, palette[i].light);
    buffer_printf(out, "}\n@media(prefers-color-scheme:dark){:root{");
    for (size_t i = 0; i < palette_count; i++)
        buffer_printf(out, "%s--%s:%s", i ? ";" : "", palette[i].name, palette[i].dark);
    buffer_printf(out, "}}\n%s</style>\n", embedded_find("reports/legacy.css")->text);
}

void page_open(struct buffer *out, const char *verdict, const char *name) {
    /* The policy is the second lock: even if a text slipped through as markup, the page could load nothing. */
    buffer_printf(out,
                  "<!DOCTYPE html>\n<html lang=en>\n<head>\n<meta charset=utf-8>\n"
                  "<meta name=viewport content=\"width=device-width, initial-scale=1\">\n"
                  "<meta http-equiv=Content-Security-Policy content=\"default-src 'none'; "
                  "style-src 'unsafe-inline'; script-src 'unsafe-inline'; img-src data:\">\n"
                  "<title>%s \u00b7 %s \u00b7 harrow</title>\n",
                  html(verdict), html(name));
    style_print(out);
    buffer_printf(out, "</head>\n<body>\n");
}

int page_save(struct buffer *page, const char *path, struct error *e) {
    buffer_printf(page, "<footer>Written by harrow %s. This page needs no network.</footer>\n</main>\n",
                  HARROW_VERSION);
    buffer_printf(page, "<script>\nconst CHART = {left: %d, right: %d, width: %d};\n%s</script>\n</body>\n</html>\n",
                  CHART_LEFT, CHART_RIGHT, CHART_WIDTH, embedded_find("reports/legacy.js")->text);
    int failed = file_replace(path, page, e);
    buffer_free(page);
    texts_free();
    return failed;
}

void view_init(struct view *v, const struct report_input *in) {
    *v = (struct view){.in = in, .run = in->run, .h = in->history, .end_ns = history_end_ns(in->history)};
    v->shown = (struct span){0, v->end_ns};
}

void view_free(struct view *v) {
    free(v->late);
}
