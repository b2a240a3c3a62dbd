/* The EDN scanner (syntax_internal.h): linear in the text, recursion bounded by VALUE_DEPTH_MAX. Skipping and reading
 * use the same walk. */
#include "history/formats/import_internal.h"

#define KINDS_FIRST 256u
#define DIGITS_SAFE 19u /* so many fit 64 bits */

enum kind { KIND_NONE, KIND_STRING, KIND_KEYWORD, KIND_OTHER };
static const char *const kind_names[] = {"", "a string", "a keyword", "a symbol or number"};

/* How a form is walked: into a value, or past it. */
struct walk {
    struct json *j;
    struct value_builder *b;
    struct edn_kinds *kinds; /* NULL: past it */
};

static bool form(struct walk *w, uint32_t depth, bool names, struct value *out);

static bool edn_ran_out(struct json *j) {
    j->ran_out = true;
    j->at = j->end;
    return json_fail(j, "the text ends in the middle of a value");
}

/* Space (and a comma is space), what may stand where space does, and what else ends a token. */
enum { SPACE = 1, NOTE = 2, DELIMITER = 4 };
static const uint8_t kinds_of_byte[256] = {
    [0 ... ' '] = SPACE | DELIMITER,
    [','] = SPACE | DELIMITER,
    [';'] = NOTE | DELIMITER,
    ['#'] = NOTE,
    ['"'] = DELIMITER,
    ['['] = DELIMITER,
    [']'] = DELIMITER,
    ['('] = DELIMITER,
    [')'] = DELIMITER,
    ['{'] = DELIMITER,
    ['}'] = DELIMITER,
};

bool edn_is_delimiter(uint8_t c) {
    return kinds_of_byte[c] & DELIMITER;
}

static bool comment(struct json *j) {
    const uint8_t *newline = memchr(j->at, '\n', (size_t)(j->end - j->at));
    if (!newline) return edn_ran_out(j);
    j->at = newline + 1;
    return true;
}

static bool notes_in(struct json *j, uint32_t depth) {
    struct walk past = {.j = j};
    for (;;) {
        while (j->at < j->end && kinds_of_byte[*j->at] & SPACE) j->at++;
        if (j->at == j->end) return true;
        if (*j->at == ';') {
            if (!comment(j)) return false;
        } else if (*j->at == '#' && j->end - j->at >= 2 && j->at[1] == '_') {
            if (depth == VALUE_DEPTH_MAX) return json_fail(j, "nested more than %u levels deep", VALUE_DEPTH_MAX);
            j->at += 2;
            if (!form(&past, depth + 1, false, nullptr)) return false;
        } else {
            return true;
        }
    }
}

static inline bool space_in(struct json *j, uint32_t depth) {
    while (j->at < j->end && kinds_of_byte[*j->at] & SPACE) j->at++;
    return j->at == j->end || !(kinds_of_byte[*j->at] & NOTE) || notes_in(j, depth);
}

bool edn_space(struct json *j) {
    return space_in(j, 0);
}

static struct bytes token(struct json *j) {
    const uint8_t *at = j->at, *start = at, *end = j->end;
    while (at < end && !(kinds_of_byte[*at] & DELIMITER)) at++;
    j->at = at;
    return bytes_of(start, (size_t)(at - start));
}

static bool string_text(struct json *j, struct bytes *out) { /* at the opening quote */
    const uint8_t *start = ++j->at;
    size_t offset = j->decoded.size;
    bool escaped = false;
    for (;;) {
        while (j->at < j->end && *j->at != '"' && *j->at != '\\') j->at++;
        if (j->at == j->end) return edn_ran_out(j);
        bool ends = *j->at == '"';
        if (ends && !escaped) break;
        buffer_append(&j->decoded, start, (size_t)(j->at - start));
        if (ends) break;
        escaped = true;
        j->at++;
        if (!json_escape(j)) return false;
        start = j->at;
    }
    *out = escaped ? bytes_of(j->decoded.data + offset, j->decoded.size - offset)
                   : bytes_of(start, (size_t)(j->at - start));
    j->at++;
    return true;
}

/* #"n\d+": what a backslash means is up to the pattern; it keeps a quote from being the end. */
static bool pattern(struct json *j, struct bytes *out) {
    const uint8_t *start = ++j->at;
    while (j->at < j->end && *j->at != '"') j->at += *j->at == '\\' ? 2 : 1;
    if (j->at >= j->end) return edn_ran_out(j);
    *out = bytes_of(start, (size_t)(j->at++ - start));
    return true;
}

/* Behind the backslash: \a, \newline, \u0041. */
static bool character(struct json *j, struct bytes *out) {
    static const struct {
        const char *name, *text;
    } named[] = {{"newline", "\n"}, {"space", " "},      {"tab", "\t"},
                 {"return", "\r"},  {"backspace", "\b"}, {"formfeed", "\f"}};
    if (j->at == j->end) return edn_ran_out(j);
    const uint8_t *start = j->at++; /* the character itself may be a delimiter */
    struct bytes rest = token(j);
    *out = bytes_of(start, rest.size + 1);
    for (size_t i = 0; i < sizeof named / sizeof *named; i++)
        if (bytes_equal(*out, bytes_str(named[i].name))) *out = bytes_str(named[i].text);
    return true;
}

/* 12, -3, +4 and 5N whose magnitude fits 64 bits. Else false: a number of another kind, or too large. */
static bool magnitude_of(struct bytes text, bool *negative, uint64_t *out) {
    uint64_t n = 0;
    *negative = text.size && text.data[0] == '-';
    if (text.size && (*negative || text.data[0] == '+')) text = bytes_of(text.data + 1, text.size - 1);
    if (text.size && text.data[text.size - 1] == 'N') text.size--;
    for (size_t i = 0; i < text.size; i++) {
        uint64_t digit = (uint64_t)text.data[i] - '0';
        if (digit > 9 || (i >= DIGITS_SAFE && n > (UINT64_MAX - digit) / 10)) return false;
        n = n * 10 + digit;
    }
    *out = n;
    return text.size > 0;
}

static bool integer_of(struct bytes text, int64_t *out) {
    bool negative;
    uint64_t n;
    if (!magnitude_of(text, &negative, &n) || n > (uint64_t)INT64_MAX + (negative ? 1 : 0)) return false;
    *out = (int64_t)(negative ? 0 - n : n);
    return true;
}

static bool begins_number(struct bytes text) {
    bool sign = text.data[0] == '-' || text.data[0] == '+';
    return text.size > sign && text.data[sign] >= '0' && text.data[sign] <= '9';
}

bool edn_name(struct json *j, struct bytes *out) {
    if (!edn_space(j)) return false;
    if (j->at == j->end) return edn_ran_out(j);
    if (*j->at == '"') return string_text(j, out);
    *out = token(j);
    if (out->size && out->data[0] == ':') *out = bytes_of(out->data + 1, out->size - 1);
    if (out->size) return true;
    return j->at == j->end ? edn_ran_out(j) : json_fail(j, "expected a name");
}

bool edn_u64(struct json *j, uint64_t *out) {
    bool negative;
    if (!edn_space(j)) return false;
    struct bytes text = token(j);
    struct decimal d;
    if (!magnitude_of(text, &negative, out)) {
        if (!text.size && j->at < j->end && *j->at == '"' && !edn_name(j, &text)) return false; /* "12" */
        if (!decimal_of(text, &d) || !decimal_magnitude(&d, out)) return json_fail(j, "not an integer of 64 bits");
        negative = d.negative;
    }
    return negative && *out ? json_fail(j, "a negative number") : true;
}

static bool claim_kind(struct walk *w, uint32_t id, enum kind kind) {
    struct json *j = w->j;
    struct edn_kinds *kinds = w->kinds;
    if (id >= kinds->capacity) {
        uint32_t capacity = w->b->h->strings.capacity > KINDS_FIRST ? w->b->h->strings.capacity : KINDS_FIRST;
        kinds->of = xrealloc(kinds->of, capacity);
        memset(kinds->of + kinds->capacity, KIND_NONE, capacity - kinds->capacity);
        kinds->capacity = capacity;
    }
    if (kinds->of[id] == KIND_NONE) kinds->of[id] = (uint8_t)kind;
    if (kinds->of[id] == kind) return true;
    struct bytes text = history_text_bytes(w->b->h, id);
    return json_fail(j, "%.*s is %s here, but was %s earlier; harrow cannot distinguish them, so rename one of them",
                     (int)(text.size < 100 ? text.size : 100), (const char *)text.data, kind_names[kind],
                     kind_names[kinds->of[id]]);
}

static bool text_value(struct walk *w, struct bytes text, enum kind kind, struct value *out) {
    if (!w->kinds) return true;
    return json_intern(w->j, w->b, text, out) && (kind == KIND_NONE || claim_kind(w, out->string, kind));
}

/* 1.0 is 1, as for most databases; 1/2 and 0x1F stay as they are. */
static bool other_number(struct walk *w, struct bytes text, struct value *out) {
    if (!json_number(w->b->h, text, out)) return text_value(w, text, KIND_OTHER, out);
    return out->kind == VALUE_INT || claim_kind(w, out->string, KIND_OTHER);
}

/* Returns the text of a boolean or a number in JSON, or no bytes. */
static struct bytes atom_as_json(struct bytes text) {
    if (bytes_equal(text, bytes_str("true")) || bytes_equal(text, bytes_str("false"))) return text;
    if (!begins_number(text)) return (struct bytes){};
    if (text.data[0] == '+') text = bytes_of(text.data + 1, text.size - 1);
    if (text.data[text.size - 1] == 'N' || text.data[text.size - 1] == 'M') text.size--;
    struct json_token t;
    return json_next_token(&text, &t) && t.kind == JSON_TOKEN_NUMBER && !text.size ? t.text : (struct bytes){};
}

/* Returns false unless the builder is exact, and JSON has this atom. */
static bool exact_atom(struct walk *w, struct bytes text, struct value *out) {
    struct bytes json = w->kinds && w->b->is_exact ? atom_as_json(text) : (struct bytes){};
    if (json.size) *out = history_json(w->b->h, json);
    return json.size > 0;
}

/* A keyword, number or symbol. */
static bool atom(struct walk *w, bool name, struct value *out) {
    struct json *j = w->j;
    int64_t integer;
    struct bytes text = token(j);
    if (text.size == 0) return json_fail(j, "found '%c' where a value was expected", *j->at);
    if (text.data[0] == ':') {
        if (text.size == 1) return j->at == j->end ? edn_ran_out(j) : json_fail(j, "a keyword without a name");
        /* The function of a micro-operation, [:append 1 2], is no value that could be mixed up with another. */
        return text_value(w, bytes_of(text.data + 1, text.size - 1), name ? KIND_NONE : KIND_KEYWORD, out);
    }
    if (begins_number(text)) {
        if (!w->kinds) return true;
        if (!integer_of(text, &integer)) return exact_atom(w, text, out) || other_number(w, text, out);
        *out = VALUE_OF_INT(integer);
        return true;
    }
    if (text.size == 3 && memcmp(text.data, "nil", 3) == 0) {
        if (w->kinds) *out = VALUE_OF_NIL;
        return true;
    }
    if (w->kinds && bytes_equal(text, bytes_str("...")))
        return json_fail(j, "Clojure left out elements here (...); write the history with *print-length* set to nil");
    if (strchr("`~@%", text.data[0])) return json_fail(j, "found '%c' where a value was expected", text.data[0]);
    return exact_atom(w, text, out) || text_value(w, text, KIND_OTHER, out);
}

/* Behind the opening bracket. A map's elements are its keys and values in turn. */
static bool elements(struct walk *w, uint32_t depth, uint8_t close, bool map, bool sorted, struct value *out) {
    struct json *j = w->j;
    size_t bottom = w->kinds ? w->b->stack_count : 0;
    bool is_object = map && w->kinds && w->b->is_exact;
    uint32_t pool_count = is_object ? w->b->h->pool_count : 0,
             inner = w->kinds ? json_inner_depth(w->b, depth, map) : depth + 1;
    if (inner > VALUE_DEPTH_MAX) return json_fail(j, "nested more than %u levels deep", VALUE_DEPTH_MAX);
    for (uint64_t count = 0;; count++) {
        struct value element = VALUE_OF_NIL;
        if (!space_in(j, depth)) return false;
        if (j->at == j->end) return edn_ran_out(j);
        if (*j->at == close) {
            if (map && count % 2) return json_fail(j, "a key without a value");
            break;
        }
        bool name = count == 0 && depth > 0 && !map && !sorted;
        if (!form(w, inner, name, &element)) return false;
        if (!w->kinds) continue;
        json_push(w->b, element);
        if (map && count % 2 && !json_pop_list(j, w->b, w->b->stack_count - 2, false, &element)) return false;
        if (map && count % 2) json_push(w->b, element);
    }
    j->at++;
    if (w->kinds && !json_pop_list(j, w->b, bottom, map || sorted, out)) return false;
    if (is_object) *out = json_object_of_pairs(w->b->h, *out, pool_count);
    return true;
}

/* Behind a '#': sets, tags, regular expressions, ##Inf. */
static bool dispatched(struct walk *w, uint32_t depth, struct value *out) {
    struct json *j = w->j;
    struct bytes text;
    if (j->at == j->end) return edn_ran_out(j);
    switch (*j->at) {
    case '{': j->at++; return elements(w, depth, '}', false, true, out);
    case '"': return pattern(j, &text) && text_value(w, text, KIND_OTHER, out);
    case '\'': return text_value(w, token(j), KIND_OTHER, out); /* #'user/x */
    case '#': j->at++; return text_value(w, token(j), KIND_OTHER, out);
    default: break;
    }
    text = token(j);
    if (text.size == 0) return json_fail(j, "harrow does not support '#%c'", *j->at);
    if (j->at == j->end) return edn_ran_out(j);
    if (depth + 1 >= VALUE_DEPTH_MAX) return json_fail(j, "nested more than %u levels deep", VALUE_DEPTH_MAX);
    return form(w, depth + 1, false, out);
}

static bool form(struct walk *w, uint32_t depth, bool names, struct value *out) {
    struct json *j = w->j;
    struct bytes text;
    struct walk past = {.j = j};
    if (!space_in(j, depth)) return false;
    if (j->at == j->end) return edn_ran_out(j);
    if (depth >= VALUE_DEPTH_MAX) return json_fail(j, "nested more than %u levels deep", VALUE_DEPTH_MAX);
    switch (*j->at) {
    case '"': return string_text(j, &text) && text_value(w, text, KIND_STRING, out);
    case '[': j->at++; return elements(w, depth, ']', false, false, out);
    case '(': j->at++; return elements(w, depth, ')', false, false, out);
    case '{': j->at++; return elements(w, depth, '}', true, true, out);
    case '#': j->at++; return dispatched(w, depth, out);
    case '\\': j->at++; return character(j, &text) && text_value(w, text, KIND_OTHER, out);
    case '\'': j->at++; return form(w, depth + 1, false, out);
    case '^': j->at++; return form(&past, depth + 1, false, nullptr) && form(w, depth + 1, false, out);
    default: return atom(w, names, out);
    }
}

bool edn_value(struct json *j, struct value_builder *b, struct edn_kinds *kinds, struct value *out) {
    struct walk into = {.j = j, .b = b, .kinds = kinds};
    b->stack_count = 0;
    return form(&into, 0, false, out);
}

bool edn_skip(struct json *j, struct bytes *raw) {
    struct walk past = {.j = j};
    if (!edn_space(j)) return false;
    const uint8_t *start = j->at;
    size_t decoded_size = j->decoded.size;
    if (!form(&past, 0, false, nullptr)) return false;
    j->decoded.size = decoded_size; /* nobody holds what was decoded in there */
    *raw = bytes_of(start, (size_t)(j->at - start));
    return true;
}
