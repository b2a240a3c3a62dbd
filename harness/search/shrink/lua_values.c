/* Writes strings and the values of a history as Lua. */
#include "harness/search/shrink/lua_values.h"

#include <jansson.h>
#include <stdlib.h>

void put_short_field(struct buffer *out, const char *format, ...) {
    va_list args;
    va_start(args, format);
    char *field = xvformat(format, args);
    va_end(args);

    size_t columns = 0;
    while (columns < out->size && out->data[out->size - 1 - columns] != '\n') columns++;
    bool fits = columns + strlen(field) + strlen(" ,") <= LINE_COLUMNS;
    buffer_printf(out, "%s%s,", !columns ? "  " : fits ? " " : "\n  ", field);
    free(field);
}

void put_quoted(struct buffer *out, const char *before, struct bytes text, char quote) {
    buffer_printf(out, "%s%c", before, quote);
    for (const uint8_t *c = text.data; c < text.data + text.size; c++) {
        if (*c < ' ' || *c > '~' || *c == (uint8_t)quote || *c == '\\')
            buffer_printf(out, "\\%03u", *c);
        else
            buffer_append(out, c, 1);
    }
    buffer_append(out, &quote, 1);
}

void put_string(struct buffer *out, const char *before, struct bytes text) {
    put_quoted(out, before, text, '"');
}

/* Copies a JSON string as a Lua string, and returns its end. Their escapes differ only in those with a code, which
 * exact_json_write uses only for single bytes. */
static const char *put_json_string(struct buffer *out, const char *at) {
    buffer_append(out, at++, 1);
    while (*at != '"') {
        size_t size = *at != '\\' ? 1 : at[1] == 'u' ? 6 : 2;
        if (size == 6)
            buffer_printf(out, "\\x%.2s", at + 4);
        else
            buffer_append(out, at, size);
        at += size;
    }
    buffer_append(out, at, 1);
    return at + 1;
}

/* Writes the compact JSON value at `at` as Lua, and returns its end. */
static const char *put_json(struct buffer *out, const char *at) {
    if (*at == '"') return put_json_string(out, at);
    if (*at != '[' && *at != '{') {
        int size = (int)strcspn(at, ",]}");
        bool is_literal = *at == 't' || *at == 'f' || (size <= 18 && strspn(at, "-0123456789") == (size_t)size);
        buffer_printf(out, is_literal ? "%.*s" : *at == 'n' ? "json.%.*s" : "json.number \"%.*s\"", size, at);
        return at + size;
    }

    bool is_object = *at++ == '{';
    buffer_printf(out, is_object && *at == '}' ? "json.object {" : "{");
    while (*at != ']' && *at != '}') {
        if (*at == ',') buffer_append(out, at++, 1);
        buffer_printf(out, is_object ? " [" : " ");
        if (is_object) {
            at = put_json_string(out, at) + 1;
            buffer_printf(out, "] = ");
        }
        at = put_json(out, at);
    }
    buffer_printf(out, " }");
    return at + 1;
}

bool is_compact_json(const char *text) {
    json_t *value = json_loads(text, JSON_DECODE_ANY, nullptr);
    char *compact = value ? json_dumps(value, JSON_COMPACT | JSON_ENCODE_ANY | JSON_REAL_PRECISION(15)) : nullptr;
    bool is_same = compact && strcmp(compact, text) == 0 && !strstr(text, "\\u");
    free(compact);
    json_decref(value);
    return is_same;
}

void put_compact_json(struct buffer *out, const char *before, const char *json) {
    buffer_printf(out, "%s", before);
    put_json(out, json);
}

void put_value(struct buffer *out, const char *before, const struct history *h, struct value v, struct map64 *numbers) {
    if (v.kind == VALUE_INT && numbers) {
        uint64_t *number = map64_put(numbers, (uint64_t)v.integer, nullptr);
        if (*number == 0) *number = numbers->count;
        v.integer = (int64_t)*number;
    }
    if (v.kind == VALUE_NIL) buffer_printf(out, "%snil", before);
    if (v.kind == VALUE_INT) buffer_printf(out, "%s%ld", before, v.integer);
    if (v.kind == VALUE_STRING) put_string(out, before, history_text_bytes(h, v.string));
    if (v.kind == VALUE_JSON) put_compact_json(out, before, history_text(h, v.string));
    if (v.kind != VALUE_LIST) return;
    bool has_only_nil = v.size > 0; /* without a mark, that would be the object { n = 2 } */
    for (uint32_t i = 0; i < v.size; i++) has_only_nil &= h->pool[v.first + i].kind == VALUE_NIL;
    buffer_printf(out, "%s%s{", before, has_only_nil ? "json.array " : "");
    for (uint32_t i = 0; i < v.size; i++) put_value(out, i ? ", " : " ", h, h->pool[v.first + i], numbers);
    if (v.size && h->pool[v.first + v.size - 1].kind == VALUE_NIL) buffer_printf(out, ", n = %u", v.size);
    buffer_printf(out, " }");
}
