/* Scans and prints JSON text; see the header. */
#include "base/json_scanner.h"

#include <stdio.h>

void json_start(struct json *j, struct bytes text) {
    j->at = text.data;
    j->end = text.data + text.size;
    j->ran_out = false;
    j->decoded.size = 0;
    buffer_reserve(&j->decoded, text.size); /* an escape is never shorter than what it stands for */
}

void json_free(struct json *j) {
    buffer_free(&j->decoded);
    *j = (struct json){};
}

bool json_fail(struct json *j, const char *format, ...) {
    va_list args;
    va_start(args, format);
    vsnprintf(j->why.text, sizeof j->why.text, format, args);
    va_end(args);
    return false;
}

static bool ran_out(struct json *j) {
    j->ran_out = true;
    j->at = j->end;
    return json_fail(j, "the line ends too early");
}

bool json_expected(struct json *j, const char *what) {
    if (j->at == j->end) return ran_out(j);
    if (*j->at > ' ' && *j->at < 0x7f) return json_fail(j, "found '%c' where %s was expected", *j->at, what);
    return json_fail(j, "found byte 0x%02x where %s was expected", *j->at, what);
}

bool json_done(struct json *j) {
    json_space(j);
    return j->at == j->end ? true : json_expected(j, "the end");
}

static bool hex4(struct json *j, uint32_t *out) {
    *out = 0;
    for (int i = 0; i < 4; i++, j->at++) {
        if (j->at == j->end) return ran_out(j);
        uint8_t c = *j->at, low = c | 0x20;
        uint32_t digit = c >= '0' && c <= '9' ? (uint32_t)(c - '0') : (uint32_t)(low - 'a' + 10);
        if (!((c >= '0' && c <= '9') || (low >= 'a' && low <= 'f'))) return json_expected(j, "a hex digit of \\u");
        *out = *out << 4 | digit;
    }
    return true;
}

/* Behind "\u". A pair of surrogates is one character; a lone one from \udc80 to \udcff is a byte that is not UTF-8. */
static bool unicode_escape(struct json *j) {
    uint32_t code, low;
    if (!hex4(j, &code)) return false;
    if (code >= 0xdc80 && code <= 0xdcff) {
        uint8_t byte = (uint8_t)(code & 0xff);
        buffer_append(&j->decoded, &byte, 1);
        return true;
    }
    if (code >= 0xd800 && code <= 0xdbff) {
        for (int i = 0; i < 2; i++, j->at++) {
            if (j->at == j->end) return ran_out(j);
            if (*j->at != "\\u"[i]) return json_fail(j, "half a surrogate pair in a string");
        }
        if (!hex4(j, &low)) return false;
        if (low < 0xdc00 || low > 0xdfff) return json_fail(j, "half a surrogate pair in a string");
        code = 0x10000 + ((code - 0xd800) << 10) + (low - 0xdc00);
    } else if (code >= 0xdc00 && code <= 0xdfff) {
        return json_fail(j, "half a surrogate pair in a string");
    }
    utf8_put(&j->decoded, code);
    return true;
}

bool json_escape(struct json *j) { /* behind the backslash */
    static const char names[] = "\"\\/bfnrt", stands_for[] = "\"\\/\b\f\n\r\t";
    if (j->at == j->end) return ran_out(j);
    if (*j->at == 'u') {
        j->at++;
        return unicode_escape(j);
    }
    const char *name = *j->at ? strchr(names, *j->at) : nullptr;
    if (!name) return json_expected(j, "an escape");
    j->at++;
    buffer_append(&j->decoded, &stands_for[name - names], 1);
    return true;
}

static bool not_plain(struct json *j) { /* at a byte that no string holds as it is */
    if (j->at == j->end) return ran_out(j);
    if (*j->at == '\n') return json_fail(j, "the line ends inside a string");
    return json_fail(j, "control character 0x%02x in a string; write it as \\u%04x", *j->at, *j->at);
}

/* Skips what stands in a string as it is: also what is not UTF-8, as error texts are often in some older encoding. */
static void plain(struct json *j) {
    const uint8_t *at = j->at, *end = j->end;
    while (at < end && *at >= 0x20 && *at != '"' && *at != '\\') at++;
    j->at = at;
}

bool json_string_token(struct json *j, struct bytes *out) {
    if (!json_take(j, '"')) {
        bool quote = j->at < j->end && *j->at == '\'';
        return quote ? json_fail(j, "JSON strings need double quotes, not single quotes")
                     : json_expected(j, "a string");
    }
    const uint8_t *start = j->at;
    plain(j);
    if (j->at < j->end && *j->at == '"') { /* nearly always: no escapes, no copy */
        *out = bytes_of(start, (size_t)(j->at++ - start));
        return true;
    }
    size_t offset = j->decoded.size;
    for (;;) {
        if (j->at == j->end || (*j->at != '"' && *j->at != '\\')) return not_plain(j);
        buffer_append(&j->decoded, start, (size_t)(j->at - start));
        if (*j->at++ == '"') break;
        if (!json_escape(j)) return false;
        start = j->at;
        plain(j);
    }
    *out = bytes_of(j->decoded.data + offset, j->decoded.size - offset);
    return true;
}

static bool digit_at(const struct json *j) {
    return j->at < j->end && *j->at >= '0' && *j->at <= '9';
}

static bool digits(struct json *j) {
    if (!digit_at(j)) return json_expected(j, "a digit");
    while (digit_at(j)) j->at++;
    return true;
}

static bool skip_number(struct json *j) {
    json_take(j, '-');
    if (!digit_at(j)) return json_expected(j, "an integer");
    const uint8_t *start = j->at;
    if (!digits(j)) return false;
    if (*start == '0' && j->at - start > 1) return json_fail(j, "an integer with leading zeros");
    if (j->at < j->end && *j->at == '.') {
        j->at++;
        if (!digits(j)) return false;
    }
    if (j->at < j->end && (*j->at | 0x20) == 'e') {
        j->at++;
        if (j->at < j->end && (*j->at == '+' || *j->at == '-')) j->at++;
        return digits(j);
    }
    return true;
}

bool json_number_token(struct json *j, struct bytes *out) {
    json_space(j);
    const uint8_t *start = j->at;
    if (!skip_number(j)) return false;
    *out = bytes_of(start, (size_t)(j->at - start));
    return true;
}

bool json_word(struct json *j, const char *text) {
    for (; *text; text++, j->at++) {
        if (j->at == j->end) return ran_out(j);
        if (*j->at != (uint8_t)*text) return json_expected(j, "null, true or false");
    }
    return true;
}

static bool skip_value(struct json *j, uint32_t depth);

static bool skip_elements(struct json *j, uint32_t depth, bool object) {
    char close = object ? '}' : ']';
    struct bytes name;
    if (depth >= JSON_DEPTH_MAX) return json_fail(j, "nested more than %u levels deep", JSON_DEPTH_MAX);
    if (json_take(j, close)) return true;
    do {
        if (object && !json_name(j, &name)) return false;
        if (!skip_value(j, depth + 1)) return false;
    } while (json_has_next(j, (uint8_t)close));
    return json_close(j, close);
}

static bool skip_value(struct json *j, uint32_t depth) {
    struct bytes text;
    json_space(j);
    if (j->at == j->end) return ran_out(j);
    switch (*j->at) {
    case '"': return json_string_token(j, &text);
    case '[':
    case '{': return skip_elements(j, depth, *j->at++ == '{');
    case 'n': return json_word(j, "null");
    case 't': return json_word(j, "true");
    case 'f': return json_word(j, "false");
    default: return skip_number(j);
    }
}

bool json_skip(struct json *j, struct bytes *raw) {
    json_space(j);
    const uint8_t *start = j->at;
    size_t decoded_size = j->decoded.size;
    if (!skip_value(j, 0)) return false;
    j->decoded.size = decoded_size; /* nobody holds what was decoded in there */
    *raw = bytes_of(start, (size_t)(j->at - start));
    return true;
}

bool json_next_token(struct bytes *rest, struct json_token *out) {
    if (!rest->size) return false;
    struct json j; /* it is large, and these steps read only the position */
    const uint8_t *start = j.at = rest->data, *end = start + 1;
    j.end = start + rest->size;
    out->kind = JSON_TOKEN_OTHER;

    if (*start == '"') {
        while (end < j.end && *end != '"') end += *end == '\\' && end + 1 < j.end ? 2 : 1;
        j.at = end += end < j.end;
        out->kind = json_take(&j, ':') ? JSON_TOKEN_NAME : JSON_TOKEN_STRING;
    } else if (*start == '-' || digit_at(&j)) {
        if (skip_number(&j)) out->kind = JSON_TOKEN_NUMBER;
        end = j.at;
    }
    out->text = bytes_of(start, (size_t)(end - start));
    *rest = bytes_of(end, (size_t)(j.end - end));
    return true;
}

int json_depth_change(struct json_token t) {
    return (*t.text.data == '{' || *t.text.data == '[') - (*t.text.data == '}' || *t.text.data == ']');
}

/* Takes the text after the name of a field. Returns its value, without the white space around it. */
static struct bytes value_after_name(struct bytes rest) {
    struct bytes value = {};
    struct json_token t;
    for (int64_t depth = 0; json_next_token(&rest, &t);) {
        uint8_t first = *t.text.data;
        if ((depth += json_depth_change(t)) < 0 || (depth == 0 && first == ',')) break;
        if (first <= ' ' || first == ':') continue;
        if (!value.data) value.data = t.text.data;
        value.size = (size_t)(rest.data - value.data);
    }
    return value;
}

struct bytes json_field_text(struct bytes object, const char *name) {
    struct json_token t;
    for (int64_t depth = 0; json_next_token(&object, &t); depth += json_depth_change(t))
        if (depth == 1 && t.kind == JSON_TOKEN_NAME &&
            bytes_equal(bytes_of(t.text.data + 1, t.text.size - 2), bytes_str(name)))
            return value_after_name(object);
    return (struct bytes){};
}

bool json_is_valid(struct bytes text) {
    struct json j = {};
    struct bytes raw;
    json_start(&j, text);
    bool is_valid = json_skip(&j, &raw) && json_done(&j);
    json_free(&j);
    return is_valid;
}

bool json_is_utf8(struct bytes text) {
    for (size_t at = 0, size; at < text.size; at += size)
        if (!(size = text.data[at] < 0x80 ? 1 : utf8_size(bytes_of(text.data + at, text.size - at)))) return false;
    return true;
}

void json_print_u64(uint64_t number, struct buffer *out) {
    char text[20], *at = text + sizeof text;
    do *--at = (char)('0' + number % 10);
    while (number /= 10);
    buffer_append(out, at, (size_t)(text + sizeof text - at));
}

static void print_escaped(uint8_t c, struct buffer *out) {
    static const char names[] = "\"\\bfnrt", stands_for[] = "\"\\\b\f\n\r\t";
    static const char hex[] = "0123456789abcdef";
    const char *found = c ? strchr(stands_for, c) : nullptr;
    char text[6] = {'\\', 'u', c < 0x80 ? '0' : 'd', c < 0x80 ? '0' : 'c', hex[c >> 4], hex[c & 15]};
    if (found) text[1] = names[found - stands_for];
    buffer_append(out, text, found ? 2 : sizeof text);
}

void json_print_string(struct bytes text, struct buffer *out) {
    const uint8_t *at = text.data, *end = text.data + text.size, *start = at;
    buffer_append(out, "\"", 1);
    while (at < end) {
        size_t size = *at < 0x80 ? 1 : utf8_size(bytes_of(at, (size_t)(end - at)));
        if (size && *at >= 0x20 && *at != '"' && *at != '\\') {
            at += size;
            continue;
        }
        buffer_append(out, start, (size_t)(at - start));
        print_escaped(*at++, out);
        start = at;
    }
    buffer_append(out, start, (size_t)(at - start));
    buffer_append(out, "\"", 1);
}
