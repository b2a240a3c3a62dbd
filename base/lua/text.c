/* Searches the text of a Lua file; see the header. */
#include "base/lua/text.h"

#include <ctype.h>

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

struct bytes lua_text_code(struct bytes text) {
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

size_t lua_text_word(struct bytes text, size_t from, const char *word) {
    size_t size = strlen(word);
    for (const uint8_t *found; from < text.size; from++) {
        if (!(found = memmem(text.data + from, text.size - from, word, size))) break;
        from = (size_t)(found - text.data);
        bool starts = from == 0 || !is_name_char(char_at(text, from - 1)) || !is_name_char(word[0]);
        if (starts && (!is_name_char(char_at(text, from + size)) || !is_name_char(word[size - 1]))) return from;
    }
    return NOT_FOUND;
}

static bool is_assigned(struct bytes code, size_t after) {
    while (isspace((unsigned char)char_at(code, after))) after++;
    return char_at(code, after) == '=' && char_at(code, after + 1) != '=';
}

size_t lua_text_field(struct bytes text, size_t from, const char *name) {
    for (; (from = lua_text_word(text, from, name)) != NOT_FOUND; from++) {
        size_t before = from;
        while (before > 0 && isspace(text.data[before - 1])) before--;
        bool starts = before > 0 && strchr("{,;", text.data[before - 1]);
        if (starts && is_assigned(text, from + strlen(name))) return from;
    }
    return NOT_FOUND;
}

uint32_t lua_text_line(struct bytes text, size_t at) {
    uint32_t line = 1;
    for (size_t i = 0; i < at; i++) line += text.data[i] == '\n';
    return line;
}
