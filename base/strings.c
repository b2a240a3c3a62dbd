/* UTF-8, base64, and suggestions for misspelt names. */
#include "base/base.h"

#define NAME_BYTES_MAX 48

size_t utf8_size(struct bytes text) {
    const uint8_t *at = text.data;
    if (text.size == 0) return 0;
    if (at[0] < 0x80) return 1;
    size_t size = at[0] < 0xE0 ? 2 : at[0] < 0xF0 ? 3 : 4;
    if (at[0] < 0xC2 || at[0] >= 0xF5 || size > text.size) return 0;
    for (size_t i = 1; i < size; i++)
        if ((at[i] & 0xC0) != 0x80) return 0;
    if ((at[0] == 0xE0 && at[1] < 0xA0) || (at[0] == 0xED && at[1] >= 0xA0)) return 0;
    if ((at[0] == 0xF0 && at[1] < 0x90) || (at[0] == 0xF4 && at[1] >= 0x90)) return 0;
    return size;
}

void make_lines_printable(char *text) {
    for (char *end = text + strlen(text); text < end;) {
        size_t size = utf8_size(bytes_of(text, (size_t)(end - text)));
        const uint8_t *at = (const uint8_t *)text;
        bool is_control = (*at < ' ' && *at != '\n') || *at == 0x7f || (*at == 0xc2 && at[1] < 0xa0);
        if (size && !is_control)
            text += size;
        else
            *text++ = '?';
    }
}

void make_printable(char *text) {
    make_lines_printable(text);
    while ((text = strchr(text, '\n'))) *text = '?';
}

int utf8_prefix(const char *text, size_t size_max) {
    size_t size = strnlen(text, size_max);
    while (size && (text[size] & 0xc0) == 0x80) size--;
    return (int)size;
}

void utf8_put(struct buffer *out, uint32_t code) {
    uint8_t text[4];
    size_t size = code < 0x80 ? 1 : code < 0x800 ? 2 : code < 0x10000 ? 3 : 4;
    static const uint8_t lead[] = {0, 0x00, 0xC0, 0xE0, 0xF0};
    for (size_t i = size; i-- > 1; code >>= 6) text[i] = (uint8_t)(0x80 | (code & 0x3F));
    text[0] = (uint8_t)(lead[size] | code);
    buffer_append(out, text, size);
}

/* The distance of Levenshtein (1966): how many letters to insert, remove or replace. */
static size_t edit_distance(const char *a, const char *b) {
    size_t row[NAME_BYTES_MAX + 1], b_size = strlen(b);
    if (strlen(a) > NAME_BYTES_MAX || b_size > NAME_BYTES_MAX) return SIZE_MAX;
    for (size_t j = 0; j <= b_size; j++) row[j] = j;
    for (size_t i = 0; a[i]; i++) {
        size_t diagonal = row[0];
        row[0] = i + 1;
        for (size_t j = 0; j < b_size; j++) {
            size_t best = diagonal + (a[i] != b[j]);
            diagonal = row[j + 1];
            if (row[j] + 1 < best) best = row[j] + 1;
            if (row[j + 1] + 1 < best) best = row[j + 1] + 1;
            row[j + 1] = best;
        }
    }
    return row[b_size];
}

#define SUFFIX_DISTANCE 3u /* an extra word counts as much as this many typing errors */

static bool has_extra_word(const char *typed, const char *name) { /* as commit_index has, for commit */
    return strncmp(typed, name, strlen(name)) == 0 && typed[strlen(name)] == '_';
}

const char *nearest_name(const char *typed, const char *const *names, size_t count) {
    const char *nearest = nullptr;
    size_t least = strlen(typed) / 3 + 2;
    for (size_t i = 0; i < count; i++) {
        size_t distance = edit_distance(typed, names[i]);
        if (*typed && strncmp(typed, names[i], strlen(typed)) == 0) distance = 1;
        if (distance > SUFFIX_DISTANCE && has_extra_word(typed, names[i])) distance = SUFFIX_DISTANCE;
        bool better = distance < least || (nearest && distance == least && strcmp(names[i], nearest) < 0);
        if (!better || distance >= strlen(names[i])) continue;
        least = distance;
        nearest = names[i];
    }
    return nearest;
}

const char base64_alphabet[65] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

void base64_encode(struct bytes in, char *out) {
    for (size_t i = 0; i < in.size; i += 3) {
        uint32_t bits = 0;
        for (size_t k = 0; k < 3; k++) bits = bits << 8 | (i + k < in.size ? in.data[i + k] : 0u);
        for (size_t k = 0; k < 4; k++) *out++ = i + k <= in.size ? base64_alphabet[bits >> (18 - 6 * k) & 63] : '=';
    }
}

void buffer_seconds(struct buffer *b, const char *before, uint64_t ns) {
    buffer_printf(b, "%s%lu.%09lu", before, ns / NS_PER_S, ns % NS_PER_S);
    while (b->data[b->size - 1] == '0') b->size--;
    if (b->data[b->size - 1] == '.') b->size--;
    b->data[b->size] = 0;
}

int error_no_such(struct error *e, const char *kind, const char *typed, const char *nearest) {
    return error_set(e, "there is no %s \"%s\"; %s%s%s`harrow %ss` lists them", kind, typed,
                     nearest ? "did you mean " : "", nearest ? nearest : "", nearest ? "? " : "", kind);
}
