/* The JSON scanner and printer of history/. Strict about the grammar (RFC 8259) and about UTF-8; linear in the text;
 * recursion is bounded by VALUE_DEPTH_MAX. */

#include "history/syntax_internal.h"

void json_start(struct json *j, struct bytes text) {
    j->at = text.data;
    j->end = text.data + text.size;
    j->ran_out = false;
    j->decoded.size = 0;
    j->stack_count = 0;
    buffer_reserve(&j->decoded, text.size); /* an escape is never shorter than what it stands for */
}

void json_free(struct json *j) {
    buffer_free(&j->decoded);
    free(j->stack);
    *j = (struct json){0};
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

void json_space(struct json *j) {
    while (j->at < j->end && (*j->at == ' ' || *j->at == '\t' || *j->at == '\r' || *j->at == '\n')) j->at++;
}

bool json_take(struct json *j, char c) {
    json_space(j);
    if (j->at == j->end || *j->at != (uint8_t)c) return false;
    j->at++;
    return true;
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
    const char *name = *j->at ? strchr(names, *j->at) : NULL;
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
        buffer_append(&j->decoded, start, (size_t)(j->at - start));
        if (j->at == j->end || (*j->at != '"' && *j->at != '\\')) return not_plain(j);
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

/* An integer of 64 bits without a point: most numbers are. False: it is another, and `at` stands at its start. */
static inline bool read_short_integer(struct json *j, bool *negative, uint64_t *magnitude) {
    const uint8_t *start = j->at, *at = start, *end = j->end;
    *negative = at < end && *at == '-';
    at += *negative;
    const uint8_t *first = at;
    uint64_t n = 0;
    for (; at < end && *at >= '0' && *at <= '9'; at++) n = n * 10 + (uint64_t)(*at - '0');
    bool other = at == first || at - first > 18 || (*first == '0' && at - first > 1);
    if (other || (at < end && (*at == '.' || (*at | 0x20) == 'e'))) return false;
    *magnitude = n;
    j->at = at;
    return true;
}

static bool other_number(struct json *j, struct bytes *text, struct decimal *out) {
    json_space(j);
    const uint8_t *start = j->at;
    if (!skip_number(j)) return false;
    *text = bytes_of(start, (size_t)(j->at - start));
    return decimal_of(*text, out) || json_fail(j, "not a number");
}

bool json_u64(struct json *j, uint64_t *out) {
    bool negative;
    struct bytes text;
    struct decimal d;
    json_space(j);
    if (j->at < j->end && *j->at != '-' && read_short_integer(j, &negative, out)) return true;
    if (!other_number(j, &text, &d)) return false;
    if (d.negative && d.digits) return json_fail(j, "a negative number");
    return decimal_magnitude(&d, out) || json_fail(j, "%.*s is not a whole number that fits in 64 bits",
                                                   (int)(text.size < 40 ? text.size : 40), (const char *)text.data);
}

bool json_number(struct json *j, struct bytes text, struct value *out) {
    struct decimal d;
    char printed[DECIMAL_TEXT_BYTES];
    if (!decimal_of(text, &d)) return false;
    int64_t integer;
    if (decimal_integer(&d, &integer)) {
        *out = VALUE_OF_INT(integer);
        return true;
    }
    if (!d.rounded) text = decimal_print(&d, printed);
    *out = (struct value){.kind = VALUE_STRING, .string = history_intern_bytes(j->h, text)};
    return true;
}

/* These read into a value, or past it if `out` is NULL. */
static bool value_in(struct json *j, uint32_t depth, struct value *out);

static bool number_value(struct json *j, struct value *out) {
    bool negative;
    uint64_t magnitude;
    struct bytes text;
    struct decimal ignored;
    if (!read_short_integer(j, &negative, &magnitude))
        return other_number(j, &text, &ignored) && (!out || json_number(j, text, out));
    if (out) *out = VALUE_OF_INT((int64_t)(negative ? 0 - magnitude : magnitude));
    return true;
}

static bool word(struct json *j, const char *text) {
    for (; *text; text++, j->at++) {
        if (j->at == j->end) return ran_out(j);
        if (*j->at != (uint8_t)*text) return json_expected(j, "null, true or false");
    }
    return true;
}

bool json_intern(struct json *j, struct bytes text, struct value *out) {
    if (!out) return true;
    if (j->h->strings.count == UINT32_MAX - 1 || text.size >= UINT32_MAX) return json_fail(j, "too many strings");
    *out = (struct value){.kind = VALUE_STRING, .string = history_intern_bytes(j->h, text)};
    return true;
}

static int order_values(const void *a, const void *b, void *history) {
    return history_value_order(history, *(const struct value *)a, *(const struct value *)b);
}

bool json_pop_list(struct json *j, size_t base, bool sorted, struct value *out) {
    size_t count = j->stack_count - base;
    if (count >= UINT32_MAX - j->h->pool_count)
        return json_fail(j, "more than 4294967294 list elements in one history");
    if (sorted && count) qsort_r(j->stack + base, count, sizeof *j->stack, order_values, j->h);
    *out = history_list(j->h, count ? j->stack + base : NULL, (uint32_t)count);
    j->stack_count = base;
    return true;
}

/* "12", but neither "012" nor "1e3". */
static bool is_integer(struct bytes text, struct value *out) {
    bool negative = false;
    uint64_t magnitude = 0;
    struct json inside = {.at = text.data, .end = text.data + text.size};
    if (!read_short_integer(&inside, &negative, &magnitude) || inside.at < inside.end) return false;
    *out = VALUE_OF_INT((int64_t)(negative ? 0 - magnitude : magnitude));
    return true;
}

/* Of a field in an object; one that is an integer is meant as such. */
static bool name_value(struct json *j, struct value *out) {
    struct bytes name;
    if (!json_string_token(j, &name)) return false;
    if (!json_take(j, ':')) return json_expected(j, "':'");
    return !out || is_integer(name, out) || json_intern(j, name, out);
}

/* Long lists mostly consist of integers, which need no recursion. False: something else comes. */
static bool push_integer(struct json *j) {
    bool negative;
    uint64_t magnitude;
    if (!read_short_integer(j, &negative, &magnitude)) return false;
    json_push(j, VALUE_OF_INT((int64_t)(negative ? 0 - magnitude : magnitude)));
    return true;
}

/* An object becomes what a map in EDN does: a list of [key value] in ascending order. */
static bool list_value(struct json *j, uint32_t depth, bool object, struct value *out) {
    char close = object ? '}' : ']';
    size_t base = j->stack_count;
    bool pairs = object && out;
    if (depth + pairs >= VALUE_DEPTH_MAX) return json_fail(j, "nested more than %u levels deep", VALUE_DEPTH_MAX);
    if (!json_take(j, close)) {
        do {
            if (out && !object && push_integer(j)) continue;
            struct value pair[2];
            if (object && !name_value(j, out ? &pair[0] : NULL)) return false;
            if (!value_in(j, depth + 1 + pairs, out ? &pair[1] : NULL)) return false;
            if (out) json_push(j, pairs ? history_pair(j->h, pair[0], pair[1]) : pair[1]);
        } while (json_has_next(j, (uint8_t)close));
        if (!json_take(j, close)) return json_expected(j, object ? "',' or '}'" : "',' or ']'");
    }
    return !out || json_pop_list(j, base, pairs, out);
}

static bool value_in(struct json *j, uint32_t depth, struct value *out) {
    struct bytes text;
    json_space(j);
    if (j->at == j->end) return ran_out(j);
    switch (*j->at) {
    case '"': return json_string_token(j, &text) && json_intern(j, text, out);
    case '[':
    case '{': return list_value(j, depth, *j->at++ == '{', out);
    case 'n':
        if (out) *out = VALUE_OF_NIL;
        return word(j, "null");
    /* As in EDN, "true" is what a history can hold of it. */
    case 't': return word(j, "true") && json_intern(j, bytes_str("true"), out);
    case 'f': return word(j, "false") && json_intern(j, bytes_str("false"), out);
    default: return number_value(j, out);
    }
}

bool json_value(struct json *j, struct value *out) {
    j->stack_count = 0;
    return value_in(j, 0, out);
}

bool json_skip(struct json *j, struct bytes *raw) {
    json_space(j);
    const uint8_t *start = j->at;
    size_t decoded_size = j->decoded.size;
    if (!value_in(j, 0, NULL)) return false;
    j->decoded.size = decoded_size; /* nobody holds what was decoded in there */
    *raw = bytes_of(start, (size_t)(j->at - start));
    return true;
}

/* Returns the size of the token at the start of valid JSON. Sets *needs_text if json_value would change the token. */
static size_t token_size(struct bytes text, bool *needs_text) {
    size_t size = 1;
    uint8_t first = *text.data;
    if (first == '"') {
        while (text.data[size] != '"') size += text.data[size] == '\\' ? 2 : 1;
        return size + 1;
    }
    *needs_text |= first == '{' || first == 't' || first == 'f';
    if (first != '-' && (first < '0' || first > '9')) return 1;

    struct decimal d;
    int64_t integer;
    while (size < text.size && text.data[size] && strchr("0123456789.eE+-", text.data[size])) size++;
    *needs_text |= !decimal_of(bytes_of(text.data, size), &d) || !decimal_integer(&d, &integer);
    return size;
}

bool json_exact_value(struct json *j, struct value *out) {
    struct bytes raw;
    struct buffer compact = {0};
    bool needs_text = false;
    if (!json_skip(j, &raw)) return false;
    for (size_t at = 0, size; at < raw.size; at += size) {
        size = token_size(bytes_of(raw.data + at, raw.size - at), &needs_text);
        if (raw.data[at] > ' ') buffer_append(&compact, raw.data + at, size);
    }
    if (needs_text) *out = history_json(j->h, bytes_of(compact.data, compact.size));
    buffer_free(&compact);
    if (needs_text) return true;
    j->at = raw.data;
    return json_value(j, out);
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
    const char *found = c ? strchr(stands_for, c) : NULL;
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

void history_value_print(const struct history *h, struct value v, struct buffer *out) {
    switch ((enum value_kind)v.kind) {
    case VALUE_NIL: buffer_append(out, "null", 4); return;
    case VALUE_INT:
        if (v.integer < 0) buffer_append(out, "-", 1);
        json_print_u64(v.integer < 0 ? 0 - (uint64_t)v.integer : (uint64_t)v.integer, out);
        return;
    case VALUE_STRING: json_print_string(history_text_bytes(h, v.string), out); return;
    case VALUE_JSON: {
        struct bytes text = history_text_bytes(h, v.string);
        buffer_append(out, text.data, text.size);
        return;
    }
    case VALUE_LIST: break;
    }
    buffer_append(out, "[", 1);
    for (uint32_t i = 0; i < v.size; i++) {
        if (i) buffer_append(out, ",", 1);
        history_value_print(h, h->pool[v.first + i], out);
    }
    buffer_append(out, "]", 1);
}

int history_value_parse(struct history *h, struct bytes json, struct value *out, struct error *e) {
    struct json j = {.h = h};
    json_start(&j, json);
    bool read = json_value(&j, out) && json_done(&j);
    if (!read)
        error_set(e, "the value \"%.*s\": %.200s", (int)(json.size < 100 ? json.size : 100), json.data, j.why.text);
    json_free(&j);
    return read ? 0 : -1;
}
