/* Texts and numbers in JSON; see the header. */
#include "base/json.h"

#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/base.h"

#define BIG_PREFIX "\"\\u0000integer "

/* Returns the size of the JSON number or string at `at`; otherwise 1. */
static size_t json_token_size(const char *at) {
    size_t size = 1;
    if (*at >= '0' && *at <= '9') return strspn(at, "0123456789.eE+-");
    if (*at != '"') return 1;
    while (at[size] && at[size] != '"') size += at[size] == '\\' && at[size + 1] ? 2 : 1;
    return size + (at[size] == '"');
}

char *shorten_json_numbers(char *json) {
    char *to = json, shorter[32];
    for (const char *at = json; at && *at;) {
        size_t size = json_token_size(at), kept = size;
        const char *token = at;
        bool has_fraction = *at != '"' && memchr(at, '.', size);
        for (int digits = 15; has_fraction && digits < 17 && token == at; digits++) {
            size_t length = (size_t)snprintf(shorter, sizeof shorter, "%.*g", digits, strtod(at, NULL));
            if (length >= size || !strpbrk(shorter, ".e") || strtod(shorter, NULL) != strtod(at, NULL)) continue;
            token = shorter;
            kept = length;
        }
        to = (char *)memmove(to, token, kept) + kept;
        at += size;
    }
    if (to) *to = 0;
    return json;
}

/* Returns the size of the integer at `at` if it does not fit into 64 bits with a sign; otherwise 0. */
static size_t big_integer_size(const char *at) {
    char *end;
    errno = 0;
    bool big = (*at == '-' || (*at >= '1' && *at <= '9')) && strtoll(at, &end, 10) && errno == ERANGE;
    return big && *end != '.' && *end != 'e' && *end != 'E' ? (size_t)(end - at) : 0;
}

char *quote_big_integers(const char *json) {
    struct buffer out = {0};
    for (size_t size; *json; json += size) {
        size_t big = big_integer_size(json);
        size = big ? big : json_token_size(json);
        buffer_printf(&out, big ? BIG_PREFIX "%.*s\"" : "%.*s", (int)size, json);
    }
    buffer_append(&out, "", 1);
    return (char *)out.data;
}

char *unquote_big_integers(char *json) {
    char *to = json;
    size_t prefix = strlen(BIG_PREFIX);
    for (const char *at = json; *at;) {
        size_t size = json_token_size(at);
        size_t big = strncmp(at, BIG_PREFIX, prefix) == 0 ? big_integer_size(at + prefix) : 0;
        bool quoted = big && size == prefix + big + 1;
        to = (char *)memmove(to, quoted ? at + prefix : at, quoted ? big : size) + (quoted ? big : size);
        at += size;
    }
    *to = 0;
    return json;
}

const char *json_text_at(const json_t *object, const char *key) {
    const char *text = json_string_at(object, key);
    return text ? text : "";
}

json_t *json_text(const char *text) {
    if (!text) text = "";
    json_t *string = json_stringn(text, strlen(text));
    if (string) return string;
    char *ascii = xstrdup(text);
    for (char *c = ascii; *c; c++)
        if ((unsigned char)*c >= 0x80) *c = '?';
    string = json_stringn(ascii, strlen(ascii));
    free(ascii);
    return string;
}

json_t *json_text_or_null(const char *text) {
    return text && *text ? json_text(text) : json_null();
}
