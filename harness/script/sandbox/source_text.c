/* Searches the text of a scenario for what Lua does not report: forbidden features, the line of a field, and the faults
 * that the text names. The search uses a copy with comments and strings blanked. Syntax errors are left for the
 * compiler to report. */
#include "harness/script/sandbox/sandbox.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#define NOT_FOUND SIZE_MAX

static char char_at(struct bytes text, size_t at) {
    return at < text.size ? (char)text.data[at] : 0;
}

/* Returns the end of the long string, [[ ]] or [=[ ]=], that starts at `at`, or `at` if none starts there. */
static size_t long_string_end(struct bytes text, size_t at) {
    size_t level = 1;
    while (char_at(text, at + level) == '=') level++;
    if (char_at(text, at) != '[' || char_at(text, at + level) != '[') return at;
    for (size_t end = at + level + 1; end + level < text.size; end++) {
        bool closes = text.data[end] == ']' && text.data[end + level] == ']';
        if (closes && memcmp(text.data + end + 1, text.data + at + 1, level - 1) == 0) return end + level + 1;
    }
    return text.size;
}

/* Returns the end of the comment or string that starts at `at`, or `at` if none starts there. */
static size_t string_or_comment_end(struct bytes text, size_t at) {
    char c = char_at(text, at);
    bool comment = c == '-' && char_at(text, at + 1) == '-';
    if (!comment && c != '"' && c != '\'') return long_string_end(text, at);
    if (comment && long_string_end(text, at + 2) > at + 2) return long_string_end(text, at + 2);
    for (at++; at < text.size && text.data[at] != '\n' && (comment || text.data[at] != c); at++)
        if (!comment && text.data[at] == '\\') at++;
    return at < text.size ? at + 1 : text.size;
}

/* Returns a copy with comments and strings blanked; the caller frees it. Line breaks stay, and so do strings that begin
 * with __, because they may name metamethods. */
static struct bytes blank_strings_and_comments(struct bytes text) {
    uint8_t *copy = xmalloc(text.size + 1);
    for (size_t at = 0; at < text.size;) {
        bool quoted = text.data[at] == '"' || text.data[at] == '\'';
        bool keep = quoted && char_at(text, at + 1) == '_' && char_at(text, at + 2) == '_';
        size_t end = string_or_comment_end(text, at);
        if (end == at) copy[at] = text.data[at];
        for (at += end == at; at < end; at++) copy[at] = keep || text.data[at] == '\n' ? text.data[at] : ' ';
    }
    return bytes_of(copy, text.size);
}

static bool is_name_char(char c) {
    return isalnum((unsigned char)c) || c == '_';
}

/* Returns the offset of the next `word` that is not part of a longer name, or NOT_FOUND. */
static size_t find_word(struct bytes text, size_t from, const char *word) {
    size_t size = strlen(word);
    for (const uint8_t *found; from < text.size; from++) {
        if (!(found = memmem(text.data + from, text.size - from, word, size))) break;
        from = (size_t)(found - text.data);
        bool starts = from == 0 || !is_name_char(char_at(text, from - 1)) || !is_name_char(word[0]);
        if (starts && (!is_name_char(char_at(text, from + size)) || !is_name_char(word[size - 1]))) return from;
    }
    return NOT_FOUND;
}

/* Returns the offset of the next `name =` that is a field of a table, or NOT_FOUND. */
static size_t find_field(struct bytes text, size_t from, const char *name) {
    for (; (from = find_word(text, from, name)) != NOT_FOUND; from++) {
        size_t before = from, after = from + strlen(name);
        while (before > 0 && isspace(text.data[before - 1])) before--;
        while (isspace((unsigned char)char_at(text, after))) after++;
        bool starts = before > 0 && strchr("{,;", text.data[before - 1]);
        if (starts && char_at(text, after) == '=' && char_at(text, after + 1) != '=') return from;
    }
    return NOT_FOUND;
}

static uint32_t line_at_offset(struct bytes text, size_t at) {
    uint32_t line = 1;
    for (size_t i = 0; i < at; i++) line += text.data[i] == '\n';
    return line;
}

int source_check(const char *name, struct bytes text, struct error *e) {
    static const struct {
        const char *word, *why;
    } refused[] = {{"^", "its result differs between processors; use multiplication"},
                   {"__mode", "its effect depends on when memory is freed"},
                   {"__gc", "its effect depends on when memory is freed"}};
    if (text.size > SCRIPT_SOURCE_BYTES_MAX) {
        return error_set(e, "%s: the file has %zu bytes, but a scenario can have at most %zu", name, text.size,
                         SCRIPT_SOURCE_BYTES_MAX);
    }
    struct bytes code = blank_strings_and_comments(text);
    int failed = 0;
    for (size_t i = 0; i < sizeof refused / sizeof *refused && !failed; i++) {
        size_t at = find_word(code, 0, refused[i].word);
        const char *quote = i == 0 ? "'" : "";
        if (at != NOT_FOUND)
            failed = error_set(e, "%s:%u: %s%s%s cannot be used in a scenario: %s", name, line_at_offset(code, at),
                               quote, refused[i].word, quote, refused[i].why);
    }
    free((void *)(uintptr_t)code.data);
    return failed;
}

/* Finds a field of the table that opens at `open`, and skips nested tables. */
static size_t find_field_in_table(struct bytes code, size_t open, const char *name) {
    size_t at = open, depth = 0;
    for (size_t field = open; (field = find_field(code, field, name)) != NOT_FOUND; field++) {
        for (; at < field; at++) {
            depth += code.data[at] == '(' || code.data[at] == '{';
            depth -= code.data[at] == ')' || code.data[at] == '}';
            if (depth == 0) return NOT_FOUND;
        }
        if (depth == 1) return field;
    }
    return NOT_FOUND;
}

/* Returns the offset of the opening brace of the final `return { ... }`, or NOT_FOUND if the text ends differently. */
static size_t find_returned_table(struct bytes code) {
    const uint8_t *last = memrchr(code.data, '}', code.size);
    size_t at = last ? (size_t)(last - code.data) : 0, depth = last ? 1 : 0;
    if (find_word(code, at, "return") != NOT_FOUND) return NOT_FOUND;
    while (at > 0 && depth > 0) {
        at--;
        depth += code.data[at] == '}';
        depth -= code.data[at] == '{';
    }
    return last && depth == 0 ? at : NOT_FOUND;
}

uint32_t source_field_line(struct bytes text, const char *outer, const char *field) {
    struct bytes code = blank_strings_and_comments(text);
    size_t at = find_returned_table(code);
    if (outer && at != NOT_FOUND) at = find_field_in_table(code, at, outer);
    while (outer && at < code.size && !strchr("{,", code.data[at])) at++;
    if (at < code.size) at = find_field_in_table(code, at, field);
    uint32_t line = at < code.size ? line_at_offset(code, at) : 0;
    free((void *)(uintptr_t)code.data);
    return line;
}

static bool source_calls(struct bytes text, const char *function) {
    if (!memmem(text.data, text.size, function, strlen(function))) return false;
    struct bytes code = blank_strings_and_comments(text);
    bool found = false;
    for (size_t at = 0; !found && (at = find_word(code, at, function)) != NOT_FOUND; at++) {
        bool is_field = at > 0 && strchr(".:", char_at(code, at - 1));
        found = !is_field && char_at(code, at + strlen(function)) == '(';
    }
    free((void *)(uintptr_t)code.data);
    return found;
}

bool source_calls_expect(struct bytes text) {
    return source_calls(text, "expect") && !source_calls(text, "function expect");
}

/* Kinds of faults, and the functions with which a scenario creates them. */
static const struct fault_functions {
    uint32_t mask;
    const char *names[7]; /* ends with NULL */
} fault_table[] = {
#define FAULT_FUNCTIONS(mask, ...) {mask, {__VA_ARGS__}},
#include "nemesis/faults.def"
};

/* Whether the name is that of a global function, like churn, and the scenario has its own function of that name. */
static bool is_redefined(struct bytes code, const char *name) {
    char definition[64], local[64];
    int size = (int)strcspn(name, " ({");
    snprintf(definition, sizeof definition, "function %.*s", size, name);
    snprintf(local, sizeof local, "local %.*s = function", size, name);
    return name[size] && (find_word(code, 0, definition) != NOT_FOUND || find_word(code, 0, local) != NOT_FOUND);
}

/* Returns the needs of the names in `part` of the code. */
static uint32_t needs_of(struct bytes code, struct bytes part) {
    uint32_t mask = 0;
    for (const struct fault_functions *n = fault_table; n < fault_table + sizeof fault_table / sizeof *fault_table; n++)
        for (const char *const *name = n->names; *name; name++)
            if (find_word(part, 0, *name) != NOT_FOUND && !is_redefined(code, *name)) mask |= n->mask;
    bool filters = mask & 1u << FAULT_LINK && find_field(part, 0, "filter") != NOT_FOUND;
    return filters ? mask | FAULT_LINK_FILTERS : mask;
}

static bool has_branch(struct bytes code) {
    static const char *const words[] = {"if", "and", "or"};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        if (find_word(code, 0, words[i]) != NOT_FOUND) return true;
    for (size_t at = 1; (at = find_word(code, at, "[")) != NOT_FOUND; at++)
        if (!strchr("{,; \n", code.data[at - 1])) return true; /* an index, and not the key of a field */
    return false;
}

struct needs source_needs(struct bytes text) {
    struct bytes code = blank_strings_and_comments(text);
    struct needs needs = {.possible = needs_of(code, code)};
    size_t at = needs.possible ? find_returned_table(code) : NOT_FOUND;
    if (at != NOT_FOUND) {
        struct bytes table = bytes_of(code.data + at, code.size - at);
        if (!has_branch(table)) needs.certain = needs_of(code, table);
    }
    free((void *)(uintptr_t)code.data);
    return needs;
}
