/* Quotes the lines of a counterexample, and writes the commands for other readings of a file (check_sources.h). */
#include "harness/cli/check_sources.h"

#include "checkers/readings/readings.h"
#include "history/formats/import.h"
#include "history/formats/origin.h"

#define QUOTED_LINES_BRIEF 8u
#define QUOTED_LINES_MAX 200u

static int compare_lines(const void *a, const void *b) {
    uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
    return (x > y) - (x < y);
}

/* Returns the lines of the offending operations, in order and each once. The caller frees them. */
static uint32_t *lines_of(const struct history *h, const harrow_result *r, size_t *count) {
    const uint32_t *ops;
    size_t ops_count = h->origin ? harrow_result_operations(r, &ops) : 0, all = 0;
    uint32_t *lines = xmalloc((2 * ops_count + 1) * sizeof *lines);
    for (size_t i = 0; i < ops_count; i++) {
        lines[all++] = h->origin->ops[ops[i]].line;
        lines[all++] = h->origin->ops[ops[i]].end_line;
    }
    qsort(lines, all, sizeof *lines, compare_lines);
    *count = 0;
    for (size_t i = 0; i < all; i++)
        if (lines[i] && (!*count || lines[*count - 1] != lines[i])) lines[(*count)++] = lines[i];
    return lines;
}

/* Whether each line has at most one event. Otherwise its beginning may be that of another operation. */
static bool has_event_per_line(const struct history *h) {
    for (uint32_t op = 1; op < h->count; op++)
        if (h->origin->ops[op].line == h->origin->ops[op - 1].line) return false;
    return true;
}

void print_source_lines(const struct cli *c, harrow_history *handle, const harrow_result *r) {
    const struct history *h = library_history(handle);
    size_t count, most = cli_is_brief(c) ? QUOTED_LINES_BRIEF : QUOTED_LINES_MAX;
    uint32_t *lines = lines_of(h, r, &count);
    size_t shown = count < most ? count : most;
    char *texts[QUOTED_LINES_MAX];
    if (shown && has_event_per_line(h)) {
        FILE *out = cli_out(c);
        history_file_quote(library_file(handle), lines, shown, texts);
        fprintf(out, "These operations are in the following lines of the file%s:\n", plural(c->arguments_count));
        for (size_t i = 0; i < shown; i++) {
            uint64_t line = lines[i];
            const char *file = history_file_locate(library_file(handle), &line);
            fprintf(out, "%6u  ", lines[i]);
            if (c->arguments_count > 1) fprintf(out, "%s:%lu  ", file, line);
            fprintf(out, "%s\n", texts[i] ? texts[i] : "");
            free(texts[i]);
        }
        if (shown < count) fprintf(out, "        and %zu more, which --json lists\n", count - shown);
        fputc('\n', out);
    }
    free(lines);
}

/* Quotes the path for a shell, and keeps it from looking like an option. */
static void add_file(struct buffer *text, const char *path) {
    struct buffer quoted = {};
    run_add_option(&quoted, "", path);
    const char *word = buffer_text(&quoted);
    buffer_printf(text, " %s%s", path[0] == '-' && path[1] ? "./" : "", word + strspn(word, " "));
    buffer_free(&quoted);
}

char *command_with(const struct cli *c, const char *rules) {
    static const struct {
        enum option option;
        const char *name;
    } kept[] = {{OPTION_FORMAT, "--format"},
                {OPTION_MODEL, "--model"},
                {OPTION_CONSISTENCY, "--consistency"},
                {OPTION_INITIAL, "--initial"},
                {OPTION_DEADLINE, "--deadline"},
                {OPTION_MEMORY, "--memory"},
                {OPTION_MAP, "--map"},
                {OPTION_TO, "--to"},
                {OPTION_OUTPUT, "--output"}};
    struct buffer text = {};
    buffer_printf(&text, "harrow %s", c->command->name);
    for (size_t i = 0; i < c->arguments_count; i++) add_file(&text, c->arguments[i]);
    for (size_t i = 0; i < sizeof kept / sizeof *kept; i++)
        if (c->given[kept[i].option]) run_add_option(&text, kept[i].name, c->given[kept[i].option]);
    for (const struct renaming *r = c->renamings; r < c->renamings + c->renamings_count; r++) {
        if (strcmp(r->from, FIELD_BLANK) == 0) continue;
        char *word = xformat("%s%s%s", r->from, r->to ? "=" : "", r->to ? r->to : "");
        run_add_option(&text, r->to ? "--rename" : "--ignore", word);
        free(word);
    }
    for (size_t i = 0; i < c->fields_count; i++)
        if (strcmp(c->fields[i] + strcspn(c->fields[i], "="), "=" FIELD_BLANK) != 0)
            run_add_option(&text, "--field", c->fields[i]);
    for (const char *at = rules; *at; at = strchr(at, '\n') + 1) {
        char *rule = xformat("%.*s", (int)strcspn(at, "\n"), at);
        run_add_option(&text, "--field", rule);
        free(rule);
    }
    return buffer_text(&text);
}

void print_remedies(const struct cli *c, const harrow_result *r) {
    const struct remedies *remedies = library_remedies(r);
    for (const struct remedy *remedy = remedies->all; remedy < remedies->all + remedies->count; remedy++) {
        if (!*remedy->rules) continue;
        char *command = command_with(c, remedy->rules);
        print_fitted(cli_out(c), "if       %s:\n         %s\n", remedy->condition, command);
        free(command);
    }
}

static json_t *locations_json(const harrow_history *h, const uint32_t *lines, size_t count) {
    json_t *list = json_array();
    for (size_t i = 0; i < count; i++) {
        uint64_t line = lines[i];
        const char *file = history_file_locate(library_file(h), &line);
        json_array_append_new(list, json_pack("{s:o, s:I}", "file", json_text(file), "line", (json_int_t)line));
    }
    return list;
}

void add_sources_json(const struct cli *c, harrow_history *h, const harrow_result *r, json_t *root) {
    size_t count;
    uint32_t *lines = lines_of(library_history(h), r, &count);
    json_t *numbers = json_array(), *readings = json_array();
    for (size_t i = 0; i < count; i++) json_array_append_new(numbers, json_integer(lines[i]));
    if (c->arguments_count > 1) json_object_set_new(root, "locations", locations_json(h, lines, count));
    free(lines);

    const struct remedies *remedies = library_remedies(r);
    for (const struct remedy *remedy = remedies->all; remedy < remedies->all + remedies->count; remedy++) {
        char *command = *remedy->rules ? command_with(c, remedy->rules) : nullptr;
        json_array_append_new(readings, json_pack("{s:o, s:s, s:o}", "if", json_text(remedy->condition), "verdict",
                                                  verdict_name(remedy->verdict), "command", json_text(command)));
        free(command);
    }
    json_object_set_new(root, "lines", numbers);
    json_object_set_new(root, "readings", readings);
}
