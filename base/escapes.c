/* Decodes single escape sequences; see the header. */
#include "base/escapes.h"

#include <ctype.h>

static const struct escape none;

static struct escape of_byte(size_t size, uint32_t byte) {
    return (struct escape){size, {(uint8_t)byte}, 1};
}

static struct escape of_character(size_t size, uint32_t code) {
    if (code > 0x10FFFF) return none;
    struct escape e = {size};
    struct buffer utf8 = {e.value, 0, sizeof e.value}; /* any character fits, so it never grows */
    utf8_put(&utf8, code);
    e.value_size = utf8.size;
    return e;
}

/* Reads at most `most` digits from an offset, and returns how many there were. */
static size_t read_number(struct bytes text, size_t at, size_t most, uint32_t base, uint32_t *number) {
    size_t count = 0;
    for (*number = 0; count < most && at + count < text.size && isxdigit(text.data[at + count]); count++) {
        uint8_t c = text.data[at + count];
        uint32_t digit = (uint32_t)(isdigit(c) ? c - '0' : tolower(c) - 'a' + 10);
        if (digit >= base) break;
        *number = *number * base + digit;
    }
    return count;
}

static bool has_at(struct bytes text, size_t at, const char *word) {
    return text.size >= at + strlen(word) && memcmp(text.data + at, word, strlen(word)) == 0;
}

static struct escape after_backslash(struct bytes text) {
    static const char letters[] = "abfnrtv", controls[] = "\a\b\f\n\r\t\v";
    uint32_t code, low;
    const char *letter = text.size > 1 ? memchr(letters, text.data[1], strlen(letters)) : nullptr;
    if (letter) return of_byte(2, (uint8_t)controls[letter - letters]);
    if (read_number(text, 1, 3, 8, &code) == 3) return of_byte(4, code);
    if (has_at(text, 1, "x") && read_number(text, 2, 2, 16, &code) == 2) return of_byte(4, code);
    if (!has_at(text, 1, "u") || read_number(text, 2, 4, 16, &code) != 4) return none;

    bool is_pair = code >> 10 == 0xD800 >> 10 && has_at(text, 6, "\\u") && read_number(text, 8, 4, 16, &low) == 4;
    return is_pair ? of_character(12, 0x10000 + ((code & 0x3FF) << 10 | (low & 0x3FF))) : of_character(6, code);
}

static struct escape after_ampersand(struct bytes text) {
    static const char *const names[] = {"amp;", "lt;", "gt;", "quot;", "apos;"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (has_at(text, 1, names[i])) return of_byte(1 + strlen(names[i]), (uint8_t)"&<>\"'"[i]);
    if (!has_at(text, 1, "#")) return none;

    uint32_t code;
    bool is_hex = has_at(text, 2, "x");
    size_t start = is_hex ? 3 : 2, end = start + read_number(text, start, 7, is_hex ? 16 : 10, &code);
    return end > start && has_at(text, end, ";") ? of_character(end + 1, code) : none;
}

static struct escape colour_code(struct bytes text) {
    size_t end = 2;
    if (!has_at(text, 1, "[")) return none;
    while (end < text.size && (isdigit(text.data[end]) || text.data[end] == ';')) end++;
    if (end == text.size || !isalpha(text.data[end])) return none;
    return (struct escape){end + 1};
}

struct escape escape_at(struct bytes text) {
    uint32_t code;
    switch (text.data[0]) {
    case '\\': return after_backslash(text);
    case '&': return after_ampersand(text);
    case '%': return read_number(text, 1, 2, 16, &code) == 2 ? of_byte(3, code) : none;
    case '+': return of_byte(1, ' ');
    case '\033': return colour_code(text);
    default: return none;
    }
}
