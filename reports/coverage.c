/* Shows the code coverage of a hunt, as text and as a page. */
#include "reports/coverage.h"

#include "base/json.h"
#include "reports/internal.h"

#define TEXT_ROWS_MAX 5u
#define PAGE_ROWS_MAX 200u

static const char *const lists[] = {"packages", "files", "functions"};

static const char *unreached_text(const json_t *part) {
    json_int_t lines = json_integer_at(part, "lines"), all = lines ? lines : json_integer_at(part, "blocks");
    return text_printf("%lld of %lld %s%s", json_integer_at(part, "unreached"), all, lines ? "line" : "block",
                       plural((uint64_t)all));
}

static const char *growth_text(const json_t *measure) {
    const json_t *growth = json_object_get(measure, "growth");
    json_int_t runs = json_integer_at(growth, "recent_runs"), added = json_integer_at(growth, "recent_new");
    if (!runs) return "too few runs to tell whether that still grows";
    const char *trend = json_true_at(growth, "growing") ? "still growing"
                        : added                         ? "hardly growing"
                                                        : "no longer growing";
    return text_printf("%s: the last %s added %lld", trend, runs == 1 ? "run" : text_printf("%lld runs", runs), added);
}

/* Returns an array of the sentences that sum up the coverage. */
static json_t *sentences(const json_t *coverage) {
    const json_t *programs = json_object_get(coverage, "programs"), *logs = json_object_get(coverage, "log_lines");
    json_t *all = json_array();
    for (size_t i = 0; i < json_array_size(programs); i++) {
        const json_t *p = json_array_get(programs, i);
        json_int_t reached = json_integer_at(p, "reached"), blocks = json_integer_at(p, "blocks");
        json_array_append_new(all, json_sprintf("%s: reached %lld of %lld blocks (%lld %%)", json_text_at(p, "name"),
                                                reached, blocks, 100 * reached / (blocks ? blocks : 1)));
    }
    if (json_array_size(programs)) json_array_append_new(all, json_string(growth_text(coverage)));
    json_int_t kinds = json_integer_at(logs, "kinds");
    if (json_true_at(logs, "stand_in")) {
        json_array_append_new(all, json_sprintf("kinds of log lines stand in for blocks, and cannot show what was not "
                                                "reached: %lld kind%s",
                                                kinds, plural((uint64_t)kinds)));
        json_array_append_new(all, json_string(growth_text(logs)));
    }
    json_array_extend(all, json_object_get(coverage, "notes"));
    const json_t *left_out = json_object_get(coverage, "left_out");
    const char *names = "";
    for (size_t i = 0; i < json_array_size(left_out); i++)
        names = text_printf("%s%s%s", names, i ? ", " : "", json_string_value(json_array_get(left_out, i)));
    if (*names) json_array_append_new(all, json_sprintf("not counted as the system's own: %s", names));
    return all;
}

void report_coverage_text(FILE *out, const json_t *coverage, bool with_parts) {
    json_t *lines = sentences(coverage);
    bool has_several = json_array_size(json_object_get(coverage, "programs")) > 1;
    for (size_t i = 0; i < json_array_size(lines); i++)
        fprintf(out, "%-9s%s\n", i ? "" : "coverage", json_string_value(json_array_get(lines, i)));
    json_decref(lines);
    for (size_t list = 0; with_parts && list < sizeof lists / sizeof *lists; list++) {
        const json_t *parts = json_object_get(coverage, lists[list]);
        for (size_t i = 0; i < TEXT_ROWS_MAX && json_integer_at(json_array_get(parts, i), "unreached"); i++) {
            if (!i) fprintf(out, "%s with the most code that no run reached:\n", lists[list]);
            const json_t *part = json_array_get(parts, i);
            fprintf(out, "%22s  %s%s\n", unreached_text(part), json_text_at(part, "name"),
                    has_several ? text_printf(" (%s)", json_text_at(part, "program")) : "");
        }
    }
    if (json_string_at(coverage, "page")) fprintf(out, "page     %s\n", json_string_at(coverage, "page"));
    if (json_string_at(coverage, "lcov")) fprintf(out, "lcov     %s\n", json_string_at(coverage, "lcov"));
    texts_free();
}

static void open_table(struct buffer *page, const char *title, const char *heads, size_t rows) {
    buffer_printf(page, "<section><input type=search placeholder=Filter aria-label=Filter><h2>%s", title);
    if (rows > PAGE_ROWS_MAX) buffer_printf(page, " <small>the first %u of %zu</small>", PAGE_ROWS_MAX, rows);
    buffer_printf(page, "</h2><table><thead><tr>%s</tr></thead><tbody>\n", heads);
}

static void print_parts(struct buffer *page, const char *list, const json_t *parts) {
    size_t count = 0;
    while (json_integer_at(json_array_get(parts, count), "unreached")) count++;
    if (!count) return;
    open_table(page, text_printf("The %s with code that no run reached", list),
               "<th>name</th><th>program</th><th>not reached</th>", count);
    for (size_t i = 0; i < count && i < PAGE_ROWS_MAX; i++) {
        const json_t *part = json_array_get(parts, i);
        buffer_printf(page, "<tr><td>%s</td><td>%s</td><td>%s</td></tr>\n", html_value(json_text_at(part, "name")),
                      html_value(json_text_at(part, "program")), unreached_text(part));
    }
    buffer_printf(page, "</tbody></table></section>\n");
}

static void print_log_kinds(struct buffer *page, const json_t *kinds) {
    size_t count = json_array_size(kinds);
    open_table(page, "Kinds of log lines, the latest first", "<th>first seed</th><th>example</th>", count);
    for (size_t i = 0; i < count && i < PAGE_ROWS_MAX; i++) {
        const json_t *kind = json_array_get(kinds, count - 1 - i);
        buffer_printf(page, "<tr><td>%lld</td><td>%s</td></tr>\n", json_integer_at(kind, "seed"),
                      html_value(json_text_at(kind, "text")));
    }
    buffer_printf(page, "</tbody></table></section>\n");
}

int report_coverage_page(const char *path, const char *target, const json_t *coverage, struct error *e) {
    struct buffer page = {0};
    json_t *lines = sentences(coverage);
    const json_t *logs = json_object_get(coverage, "log_lines");
    json_int_t runs = json_integer_at(coverage, "runs");
    page_open(&page, "coverage", target);
    buffer_printf(&page,
                  "<header class=\"banner unknown\"><div class=inside><p class=over>a hunt of %s</p>"
                  "<h1>Coverage of %lld run%s</h1></div></header>\n<main>\n<section>",
                  html(target), runs, plural((uint64_t)runs));
    for (size_t i = 0; i < json_array_size(lines); i++)
        buffer_printf(&page, "<p>%s</p>\n", html(json_string_value(json_array_get(lines, i))));
    buffer_printf(&page, "</section>\n");
    json_decref(lines);
    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++)
        print_parts(&page, lists[i], json_object_get(coverage, lists[i]));
    if (json_true_at(logs, "stand_in")) print_log_kinds(&page, json_object_get(logs, "examples"));
    return page_save(&page, path, e);
}
