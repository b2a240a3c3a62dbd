/* Gives a written plan the Lua code of its original scenario, such as a generator or a check.
 *
 * - The user's file or a shipped scenario is named in the field `extends`.
 * - A text that harrow has generated or written has no lasting name. Its table is split into fields, and the plan keeps
 *   those that it does not replace. So a file does not grow when it is shrunk again.
 *
 * A shrunk scenario ends with a copy of the scenario that it extends, so that a run directory is complete. A regression
 * test has that copy only if the file is gone or has changed since the run. */
#include "harness/search/shrink/text.h"

#include <ctype.h>
#include <sys/stat.h>

#include "base/lua/bundle.h"
#include "base/lua/text.h"
#include "base/paths.h"
#include "harness/search/shrink/lua_values.h"

#define PACE_LINE "local pace = "

struct field {
    struct bytes name, text; /* the text is "NAME = VALUE" */
};

struct table {         /* the one that a file returns */
    struct bytes code; /* before the word `return` */
    struct field *fields;
    size_t count, capacity;
};

struct plan_source {
    char *generated; /* the text that `table` refers to, or NULL */
    struct table table;
    struct extension extends;
    char *name;             /* owns extends.name */
    struct buffer extended; /* the text of that scenario */
};

bool is_written_by_harrow(struct bytes text) {
    static const char *const headings[] = {SHRUNK_HEADING, TEST_HEADING};
    for (size_t i = 0; i < sizeof headings / sizeof *headings; i++)
        if (text.size >= strlen(headings[i]) && memcmp(text.data, headings[i], strlen(headings[i])) == 0) return true;
    return false;
}

static size_t skip_space(struct bytes code, size_t at) {
    while (at < code.size && isspace(code.data[at])) at++;
    return at;
}

static size_t end_before_space(struct bytes code, size_t end) {
    while (end > 0 && isspace(code.data[end - 1])) end--;
    return end;
}

static struct bytes word_at(struct bytes code, size_t at) {
    size_t end = at;
    while (end < code.size && (isalnum(code.data[end]) || code.data[end] == '_')) end++;
    return bytes_of(code.data + at, end - at);
}

static bool is(struct bytes word, const char *text) {
    return bytes_equal(word, bytes_str(text));
}

/* Returns the offset of the comma, semicolon or brace that ends the field at `at`. */
static size_t field_end(struct bytes code, size_t at) {
    for (int depth = 0; at < code.size;) {
        struct bytes word = word_at(code, at);
        uint8_t c = code.data[at];
        if (depth == 0 && (c == ',' || c == ';' || c == '}')) break;
        depth += c == '{' || c == '(' || c == '[' || is(word, "function") || is(word, "if") || is(word, "do") ||
                 is(word, "repeat");
        depth -= c == '}' || c == ')' || c == ']' || is(word, "end") || is(word, "until");
        at += word.size ? word.size : 1;
    }
    return at;
}

/* Lists the fields that begin at `at`. Returns false unless all have names, and the text ends with their brace. */
static bool split_fields(struct bytes text, struct bytes code, size_t at, struct table *out) {
    out->count = 0;
    while ((at = skip_space(code, at)) < code.size && code.data[at] != '}') {
        size_t name_size = word_at(code, at).size, sign = skip_space(code, at + name_size), end = field_end(code, at);
        if (!name_size || end == code.size || code.data[sign] != '=') return false;
        ARRAY_ROOM(out->fields, out->count, out->capacity);
        out->fields[out->count++] = (struct field){bytes_of(text.data + at, name_size),
                                                   bytes_of(text.data + at, end_before_space(text, end) - at)};
        at = end + (code.data[end] != '}');
    }
    return at < code.size && skip_space(code, at + 1) == code.size;
}

/* Returns false unless the text ends with `return { NAME = VALUE, ... }`. */
static bool split_table(struct bytes text, struct table *out) {
    struct bytes code = lua_text_code(text);
    bool found = false;
    for (size_t at = 0; !found && (at = lua_text_word(code, at, "return")) != NOT_FOUND; at++) {
        size_t brace = skip_space(code, at + strlen("return"));
        found = brace < code.size && code.data[brace] == '{' && split_fields(text, code, brace + 1, out);
        out->code = bytes_of(text.data, at);
    }
    if (!found) *out = (struct table){.fields = out->fields, .capacity = out->capacity};
    free((void *)(uintptr_t)code.data);
    return found;
}

struct plan_source *plan_source_new(const struct plan_origin *origin) {
    const struct run_options *o = &origin->options;
    const struct scenario *k = origin->scenario;
    struct plan_source *s = xcalloc(1, sizeof *s);
    struct bytes text = o->scenario_text;
    bool is_drawn = k->drawn || lua_bundle_is_experiment(o->scenario_name);
    if (is_drawn || is_written_by_harrow(text)) s->generated = script_drawn_text(origin->script, text);
    if (s->generated) {
        struct bytes own = bytes_str(s->generated + (k->drawn_faults ? strlen(k->drawn_faults) : 0));
        if (split_table(own, &s->table)) {
            s->extends = k->extends;
            lua_bundle_copy(text, EXTENDED_FILE, &s->extended);
            return s;
        }
        if (is_drawn) text = own;
    }

    s->name = is_drawn ? xstrdup(o->scenario_name) : script_argument(o->scenario_name, text);
    s->extends = (struct extension){s->name, k->calls_between, o->seed};
    (void)lua_source(&text, nullptr);
    buffer_append(&s->extended, text.data, text.size);
    return s;
}

void plan_source_free(struct plan_source *s) {
    if (!s) return;
    free(s->generated);
    free(s->table.fields);
    free(s->name);
    buffer_free(&s->extended);
    free(s);
}

/* Whether a scenario at `path` would find the extended text under its name. The copies have the same line ends. */
static bool finds_extended(const struct plan_source *s, const char *path, const char *name) {
    struct buffer text = {}, found = {}, wanted = {};
    bool exists = script_find_extended(path, name, &text, &(struct error){}) == 0;
    lua_bundle_append(&found, EXTENDED_FILE, bytes_of(text.data, text.size));
    lua_bundle_append(&wanted, EXTENDED_FILE, bytes_of(s->extended.data, s->extended.size));
    bool is_same = exists && bytes_equal(bytes_of(found.data, found.size), bytes_of(wanted.data, wanted.size));
    buffer_free(&text);
    buffer_free(&found);
    buffer_free(&wanted);
    return is_same;
}

static bool is_same_file(const char *a, const char *b) {
    struct stat x, y;
    return stat(a, &x) == 0 && stat(b, &y) == 0 && x.st_dev == y.st_dev && x.st_ino == y.st_ino;
}

/* Returns the name by which the test can extend the scenario, or NULL. The caller frees it. In a shrunk scenario, the
 * name is as the user typed it. In a regression test, it starts at the test's directory. */
static char *name_for_test(const struct plan *p) {
    const struct plan_source *s = p->origin->source;
    const char *original = p->origin->options.scenario_name;
    char *directory = absolute_folder_of(p->test_path), *beside = absolute_folder_of(original), *name = nullptr;
    char *paths[] = {xstrdup(s->extends.name), xformat("%s%s", beside ? beside : "", s->extends.name)};
    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++) {
        char *relative = directory && !name ? relative_path(directory, paths[i]) : nullptr;
        bool is_plain = relative && !strpbrk(relative, "\"\\\n"); /* a name with an escape is not found */
        if (is_plain && !is_same_file(paths[i], p->test_path) && finds_extended(s, p->test_path, relative))
            name = xstrdup(relative);
        free(relative);
        free(paths[i]);
    }
    free(directory);
    free(beside);
    return name;
}

/* With a copy, the name does not lead to the check programs. A regression test moves with its project, so it gets a
 * relative path. */
static void put_check_directory(struct buffer *out, const struct plan *p) {
    const char *directory = p->origin->scenario->check_directory;
    if (!directory) return;
    char *base = p->test_path ? absolute_folder_of(p->test_path) : nullptr, *inside = xformat("%s/.", directory);
    char *path = base ? relative_path(base, inside) : xstrdup(inside);
    size_t size = strlen(path);
    put_string(out, "  directory = ", bytes_of(path, size > strlen("/.") ? size - strlen("/.") : size));
    buffer_printf(out, ",\n");
    free(path);
    free(inside);
    free(base);
}

/* Returns whether the name leads to the scenario, so that the plan needs no copy of it. */
static bool add_extension(const struct plan *p, struct plan_parts *parts) {
    const struct plan_source *s = p->origin->source;
    if (!s->extends.name) return false;
    char *name = p->test_path ? name_for_test(p) : nullptr;
    const char *before = s->extends.has_seed ? "  extends = { " : "  extends = ";
    if (name)
        buffer_printf(&parts->first, "%s\"%s\"", before, name);
    else
        put_string(&parts->first, before, bytes_str(s->extends.name));
    if (s->extends.has_seed) buffer_printf(&parts->first, ", seed = %ld }", (int64_t)s->extends.seed);
    buffer_printf(&parts->first, ",\n");

    bool is_found = name != nullptr;
    if (!is_found) lua_bundle_append(&parts->copy, EXTENDED_FILE, bytes_of(s->extended.data, s->extended.size));
    free(name);
    return is_found;
}

static bool is_replaced(const struct plan *p, const struct table *own, struct bytes name) {
    for (const struct field *f = own->fields; f < own->fields + own->count; f++)
        if (bytes_equal(f->name, name)) return true;
    return is(name, "regression") || is(name, "extends") || is(name, "directory") ||
           (is(name, "expect") && p->regression) || (is(name, "operations") && p->has_steady_load);
}

/* Returns whether a field that it adds may use the variable `pace` of its file. */
static bool add_kept_fields(const struct plan *p, struct plan_parts *parts) {
    const struct table *original = &p->origin->source->table;
    if (!original->count) return false;
    struct table own = {};
    char *written = xformat("return {%s%s%s}", buffer_text(&parts->short_fields), buffer_text(&parts->tables),
                            buffer_text(&parts->lists));
    bool is_table = split_table(bytes_str(written), &own), uses_pace = false;
    assert(is_table);

    for (const struct field *f = original->fields; f < original->fields + original->count; f++) {
        if (is_replaced(p, &own, f->name)) continue;
        char *text = xformat("%.*s", (int)f->text.size, f->text.data);
        const char *last_line = strrchr(text, '\n') ? strrchr(text, '\n') : text;
        uses_pace |= lua_text_word(f->text, 0, "pace") != NOT_FOUND;
        if (strpbrk(text, "{(\"'\n") || strstr(text, "--"))
            buffer_printf(&parts->tables, "  %s%s,\n", text, strstr(last_line, "--") ? "\n  " : "");
        else
            put_short_field(&parts->short_fields, "%s", text);
        free(text);
    }
    free(own.fields);
    free(written);
    return uses_pace;
}

/* Adds the code before the table, without the comments at its top. */
static void add_kept_code(struct bytes code, bool uses_pace, struct buffer *out) {
    bool has_begun = false;
    for (size_t at = 0, size; at < code.size; at += size) {
        const char *line = (const char *)code.data + at, *newline = memchr(line, '\n', code.size - at);
        size = newline ? (size_t)(newline + 1 - line) : code.size - at;
        bool is_comment = strncmp(line, "--", 2) == 0 && line[2] != '[';
        if ((is_comment && !has_begun) || strncmp(line, PRAGMA, strlen(PRAGMA)) == 0) continue;
        has_begun = true;
        if (uses_pace || strncmp(line, PACE_LINE, strlen(PACE_LINE)) != 0) buffer_append(out, line, size);
    }
}

void plan_source_add(const struct plan *p, struct plan_parts *parts) {
    const char *drawn_faults = p->origin->scenario->drawn_faults;
    if (drawn_faults && !p->has_timeline) put_without_pragmas(&parts->code, bytes_str(drawn_faults));
    if (!add_extension(p, parts)) put_check_directory(&parts->first, p);
    bool uses_pace = add_kept_fields(p, parts);
    add_kept_code(p->origin->source->table.code, uses_pace, &parts->code);
}
