/* Reads JSON into the values of a history, and prints them (syntax_internal.h). */
#include "history/syntax_internal.h"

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
    return json_number_token(j, text) && (decimal_of(*text, out) || json_fail(j, "not a number"));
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

bool json_number(struct history *h, struct bytes text, struct value *out) {
    struct decimal d;
    char printed[DECIMAL_TEXT_BYTES];
    if (!decimal_of(text, &d)) return false;
    int64_t integer;
    if (decimal_integer(&d, &integer)) {
        *out = VALUE_OF_INT(integer);
        return true;
    }
    if (!d.rounded) text = decimal_print(&d, printed);
    *out = (struct value){.kind = VALUE_STRING, .string = history_intern_bytes(h, text)};
    return true;
}

static bool value_in(struct json *j, struct value_builder *b, uint32_t depth, struct value *out);

static bool number_value(struct json *j, struct value_builder *b, struct value *out) {
    bool negative;
    uint64_t magnitude;
    struct bytes text;
    struct decimal d;
    if (read_short_integer(j, &negative, &magnitude)) {
        *out = VALUE_OF_INT((int64_t)(negative ? 0 - magnitude : magnitude));
        return true;
    }
    if (!other_number(j, &text, &d)) return false;
    if (!b->is_exact) return json_number(b->h, text, out);

    int64_t integer;
    bool is_integer = !memchr(text.data, '.', text.size) && !memchr(text.data, 'e', text.size) &&
                      !memchr(text.data, 'E', text.size) && decimal_integer(&d, &integer);
    *out = is_integer ? VALUE_OF_INT(integer) : history_json(b->h, text);
    return true;
}

bool json_intern(struct json *j, struct value_builder *b, struct bytes text, struct value *out) {
    if (b->h->strings.count == UINT32_MAX - 1 || text.size >= UINT32_MAX) return json_fail(j, "too many strings");
    *out = (struct value){.kind = VALUE_STRING, .string = history_intern_bytes(b->h, text)};
    return true;
}

static int order_values(const void *a, const void *b, void *history) {
    return history_value_order(history, *(const struct value *)a, *(const struct value *)b);
}

bool json_pop_list(struct json *j, struct value_builder *b, size_t base, bool sorted, struct value *out) {
    size_t count = b->stack_count - base;
    if (count >= UINT32_MAX - b->h->pool_count)
        return json_fail(j, "more than 4294967294 list elements in one history");
    if (sorted && count) qsort_r(b->stack + base, count, sizeof *b->stack, order_values, b->h);
    *out = history_list(b->h, count ? b->stack + base : nullptr, (uint32_t)count);
    b->stack_count = base;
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

/* Of a field in an object. For built-in models, one that is an integer is meant as such. */
static bool name_value(struct json *j, struct value_builder *b, struct value *out) {
    struct bytes name;
    return json_name(j, &name) && ((!b->is_exact && is_integer(name, out)) || json_intern(j, b, name, out));
}

/* Long lists mostly consist of integers, which need no recursion. False: something else comes. */
static bool push_integer(struct json *j, struct value_builder *b) {
    bool negative;
    uint64_t magnitude;
    if (!read_short_integer(j, &negative, &magnitude)) return false;
    json_push(b, VALUE_OF_INT((int64_t)(negative ? 0 - magnitude : magnitude)));
    return true;
}

#define NAME_DIGITS_BYTES 24

static struct bytes name_of_pair(const struct history *h, struct value pair, char digits[static NAME_DIGITS_BYTES]) {
    struct value key = h->pool[pair.first];
    if (key.kind == VALUE_STRING) return history_text_bytes(h, key.string);
    return bytes_of(digits, (size_t)snprintf(digits, NAME_DIGITS_BYTES, "%lld", (long long)key.integer));
}

static int order_names(const struct history *h, struct value a, struct value b) {
    char a_digits[NAME_DIGITS_BYTES], b_digits[NAME_DIGITS_BYTES];
    return text_order(name_of_pair(h, a, a_digits), name_of_pair(h, b, b_digits));
}

/* A name that is repeated keeps its order, because most readers take the last one. */
static int order_pairs(const void *a, const void *b, void *history) {
    const struct value *x = a, *y = b;
    int order = order_names(history, *x, *y);
    return order ? order : (x->first > y->first) - (x->first < y->first);
}

/* Returns false if the pairs cannot be the fields of an object. */
static bool sort_by_name(struct history *h, struct value *pairs, uint32_t count) {
    for (uint32_t i = 0; i < count; i++)
        if (!value_is_scalar(h->pool[pairs[i].first])) return false;
    qsort_r(pairs, count, sizeof *pairs, order_pairs, h);
    for (uint32_t i = 1; i < count; i++)
        if (h->pool[pairs[i - 1].first].kind != h->pool[pairs[i].first].kind && !order_names(h, pairs[i - 1], pairs[i]))
            return false;
    return true;
}

struct value json_object_of_pairs(struct history *h, struct value pairs, uint32_t pool_count) {
    struct buffer text = {};
    char digits[NAME_DIGITS_BYTES];
    if (pairs.size == 0 || sort_by_name(h, h->pool + pairs.first, pairs.size)) {
        buffer_append(&text, "{", 1);
        for (uint32_t i = 0; i < pairs.size; i++) {
            struct value pair = h->pool[pairs.first + i];
            if (i) buffer_append(&text, ",", 1);
            json_print_string(name_of_pair(h, pair, digits), &text);
            buffer_append(&text, ":", 1);
            history_value_print(h, h->pool[pair.first + 1], &text);
        }
        buffer_append(&text, "}", 1);
    } else {
        history_value_print(h, pairs, &text);
    }
    h->pool_count = pool_count;
    struct value object = history_json(h, bytes_of(text.data, text.size));
    buffer_free(&text);
    return object;
}

static bool contains_json(const struct history *h, struct value v) {
    for (uint32_t i = 0; v.kind == VALUE_LIST && i < v.size; i++)
        if (contains_json(h, h->pool[v.first + i])) return true;
    return v.kind == VALUE_JSON;
}

struct value json_joined(struct history *h, struct value v) {
    if (v.kind != VALUE_LIST || !contains_json(h, v)) return v;
    struct buffer text = {};
    history_value_print(h, v, &text);
    v = history_json(h, bytes_of(text.data, text.size));
    buffer_free(&text);
    return v;
}

/* An object is first read as a list of [key value], like a map in EDN. */
static bool list_value(struct json *j, struct value_builder *b, uint32_t depth, bool object, struct value *out) {
    char close = object ? '}' : ']';
    size_t base = b->stack_count;
    uint32_t pool_count = b->h->pool_count, inner = json_inner_depth(b, depth, object);
    if (inner > VALUE_DEPTH_MAX) return json_fail(j, "nested more than %u levels deep", VALUE_DEPTH_MAX);
    if (!json_take(j, close)) {
        do {
            if (!object && push_integer(j, b)) continue;
            struct value pair[2];
            if (object && !name_value(j, b, &pair[0])) return false;
            if (!value_in(j, b, inner, &pair[1])) return false;
            json_push(b, object ? history_pair(b->h, pair[0], pair[1]) : pair[1]);
        } while (json_has_next(j, (uint8_t)close));
        if (!json_close(j, close)) return false;
    }
    if (!json_pop_list(j, b, base, object && !b->is_exact, out)) return false;
    if (object && b->is_exact) *out = json_object_of_pairs(b->h, *out, pool_count);
    return true;
}

static bool boolean_value(struct json *j, struct value_builder *b, const char *word, struct value *out) {
    if (!json_word(j, word)) return false;
    if (!b->is_exact) return json_intern(j, b, bytes_str(word), out);
    *out = history_json(b->h, bytes_str(word));
    return true;
}

static bool value_in(struct json *j, struct value_builder *b, uint32_t depth, struct value *out) {
    struct bytes text;
    json_space(j);
    if (j->at == j->end) return json_expected(j, "a value");
    switch (*j->at) {
    case '"': return json_string_token(j, &text) && json_intern(j, b, text, out);
    case '[':
    case '{': return list_value(j, b, depth, *j->at++ == '{', out);
    case 'n': *out = VALUE_OF_NIL; return json_word(j, "null");
    case 't': return boolean_value(j, b, "true", out);
    case 'f': return boolean_value(j, b, "false", out);
    default: return number_value(j, b, out);
    }
}

bool json_value(struct json *j, struct value_builder *b, struct value *out) {
    b->stack_count = 0;
    return value_in(j, b, 0, out);
}

/* Whether the token needs a VALUE_JSON. */
static bool is_changed(struct json_token t) {
    struct decimal d;
    int64_t integer;
    if (t.kind == JSON_TOKEN_NUMBER) return !decimal_of(t.text, &d) || !decimal_integer(&d, &integer);
    return *t.text.data == '{' || *t.text.data == 't' || *t.text.data == 'f';
}

bool json_exact_value(struct json *j, struct value_builder *b, struct value *out) {
    struct bytes raw;
    struct buffer compact = {};
    bool needs_text = false;
    if (!json_skip(j, &raw)) return false;
    struct json_token t;
    for (struct bytes rest = raw; json_next_token(&rest, &t);) {
        needs_text |= is_changed(t);
        if (*t.text.data > ' ') buffer_append(&compact, t.text.data, t.text.size);
    }
    if (needs_text) *out = history_json(b->h, bytes_of(compact.data, compact.size));
    buffer_free(&compact);
    if (needs_text) return true;
    j->at = raw.data;
    return json_value(j, b, out);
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
    struct json j = {};
    struct value_builder b = {.h = h};
    json_start(&j, json);
    bool read = json_value(&j, &b, out) && json_done(&j);
    if (!read)
        error_set(e, "the value \"%.*s\": %.200s", (int)(json.size < 100 ? json.size : 100), json.data, j.why.text);
    json_free(&j);
    free(b.stack);
    return read ? 0 : -1;
}
