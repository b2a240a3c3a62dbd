/* Texts and numbers in JSON; see the header. */
#include "base/json.h"

#include <ctype.h>
#include <errno.h>
#include <float.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/json_scanner.h"

#define BIG_PREFIX "\"\\u0000number "
#define FRACTION_BYTES 32

/* Returns the token, or a shorter text of the same fraction in `shorter`. A NUL follows the whole text. */
static struct bytes shortened(struct json_token t, char shorter[static FRACTION_BYTES]) {
    if (t.kind != JSON_TOKEN_NUMBER || !memchr(t.text.data, '.', t.text.size)) return t.text;
    double value = strtod((const char *)t.text.data, nullptr);
    for (int digits = DBL_DIG; digits < DBL_DECIMAL_DIG; digits++) {
        size_t size = (size_t)snprintf(shorter, FRACTION_BYTES, "%.*g", digits, value);
        if (size < t.text.size && strpbrk(shorter, ".e") && strtod(shorter, nullptr) == value)
            return bytes_str(shorter);
    }
    return t.text;
}

char *shorten_json_numbers(char *json) {
    if (!json) return nullptr;
    char *to = json, shorter[FRACTION_BYTES];
    struct json_token t;
    for (struct bytes rest = bytes_str(json); json_next_token(&rest, &t);) {
        struct bytes kept = shortened(t, shorter);
        to = (char *)memmove(to, kept.data, kept.size) + kept.size;
    }
    *to = 0;
    return json;
}

/* Returns whether a fraction is the shortest one that is read as its double. No two such fractions share a double. */
static bool is_shortest(const char *number, double value) {
    char digits[DBL_DECIMAL_DIG], printed[32];
    int count = 0, zeros = 0;
    for (const char *at = number + strspn(number, "-0."); isdigit((uint8_t)*at) || *at == '.'; at++) {
        zeros += *at == '0';
        if (*at == '0' || *at == '.') continue;
        if (count + zeros >= DBL_DECIMAL_DIG) return false;
        for (; zeros; zeros--) digits[count++] = '0';
        digits[count++] = *at;
    }
    if (count <= DBL_DIG) return true;
    snprintf(printed, sizeof printed, "%.*e", count - 2, value);
    if (strtod(printed, nullptr) == value) return false;
    snprintf(printed, sizeof printed, "%.*e", count - 1, fabs(value));
    return printed[0] == digits[0] && memcmp(printed + 2, digits + 1, (size_t)count - 1) == 0;
}

/* Returns whether the token is a number that jansson would refuse or round. A NUL follows the whole text. */
static bool is_big_number(struct json_token t) {
    if (t.kind != JSON_TOKEN_NUMBER) return false;
    const char *number = (const char *)t.text.data;
    char *end;
    errno = 0;
    (void)strtoll(number, &end, 10);
    if (end == number + t.text.size) return errno == ERANGE;
    errno = 0;
    double value = strtod(number, nullptr);
    return errno == ERANGE || !is_shortest(number, value);
}

static char *put_big_numbers_in_quotes(const char *json, const char *opening) {
    struct buffer out = {};
    struct json_token t;
    const char *copied = json;
    for (struct bytes rest = bytes_str(json); json_next_token(&rest, &t);) {
        if (!is_big_number(t)) continue;
        const char *number = (const char *)t.text.data;
        buffer_printf(&out, "%.*s%s%.*s\"", (int)(number - copied), copied, opening, (int)t.text.size, number);
        copied = number + t.text.size;
    }
    if (out.size) buffer_append(&out, copied, strlen(copied) + 1);
    return (char *)out.data;
}

char *quote_big_numbers(const char *json) {
    return put_big_numbers_in_quotes(json, BIG_PREFIX);
}

char *big_numbers_as_strings(const char *json) {
    return put_big_numbers_in_quotes(json, "\"");
}

/* Returns the number in a string that quote_big_numbers has made, or else the token. */
static struct bytes unquoted(struct json_token t) {
    size_t prefix = strlen(BIG_PREFIX);
    if (t.text.size <= prefix || memcmp(t.text.data, BIG_PREFIX, prefix) != 0) return t.text;
    struct bytes rest = bytes_of(t.text.data + prefix, t.text.size - prefix);
    struct json_token number;
    return json_next_token(&rest, &number) && rest.size == 1 && is_big_number(number) ? number.text : t.text;
}

char *unquote_big_numbers(char *json) {
    char *to = json;
    struct json_token t;
    for (struct bytes rest = bytes_str(json); json_next_token(&rest, &t);) {
        struct bytes kept = unquoted(t);
        to = (char *)memmove(to, kept.data, kept.size) + kept.size;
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
    char *valid = xstrdup(text);
    for (size_t at = 0, end = strlen(valid), size; at < end; at += size ? size : 1)
        if (!(size = utf8_size(bytes_of(valid + at, end - at)))) valid[at] = '?';
    string = json_string(valid);
    free(valid);
    return string;
}

json_t *json_text_or_null(const char *text) {
    return text && *text ? json_text(text) : json_null();
}
