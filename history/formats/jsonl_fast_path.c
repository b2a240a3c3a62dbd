/* The fast path for typical JSON lines. It accepts a subset of what the strict parser in jsonl.c accepts, with the same
 * result; tests compare the two on random and on damaged lines. Each parser here returns the position after what it
 * read, or NULL.
 *
 * Every loop stops at a newline, so none needs a bounds check. Field names and numbers are read eight bytes at a time,
 * the numbers by Lemire's method ("Number parsing at a gigabyte per second", 2021). */
#include "history/formats/import_internal.h"

#define DIGITS_MAX 19 /* always fit 64 bits without a sign */
#define LIST_ELEMENTS_MAX 8u

static inline uint64_t load(const uint8_t *at) {
    uint64_t word;
    memcpy(&word, at, sizeof word);
    return word;
}

/* Compares up to 8 bytes. With the padding, every compiler turns the text into a constant. */
static inline bool matches(const uint8_t *at, const char padded[static 8], size_t size) {
    uint64_t word;
    memcpy(&word, padded, sizeof word);
    return ((load(at) ^ word) << (64 - 8 * size)) == 0;
}
#define MATCHES(at, text) matches(at, text "\0\0\0\0\0\0\0", sizeof(text) - 1)

static inline const uint8_t *skip_spaces(const uint8_t *at) {
    while (*at == ' ') at++;
    return at;
}

#define EACH(byte) (UINT64_C(0x0101010101010101) * (byte))

/* Converts up to eight digits. The first is in the lowest byte, and unused bytes are zero. */
static inline uint64_t digits_value(uint64_t digits) {
    digits = digits * (10 << 8 | 1) >> 8; /* combines pairs of digits, then fours, then all eight */
    digits = (digits & UINT64_C(0x00ff00ff00ff00ff)) * (100 << 16 | 1) >> 16;
    return (digits & UINT64_C(0x0000ffff0000ffff)) * (UINT64_C(10000) << 32 | 1) >> 32;
}

/* Sets the top bit of each byte that is not a digit ('0' is already subtracted). Because of carries, only the lowest
 * set bit is reliable. */
static inline uint64_t non_digits(uint64_t digits) {
    return ((digits + EACH(0x76)) | digits) & EACH(0x80);
}

/* Continues a number whose first eight digits are n. */
static const uint8_t *long_number(const uint8_t *at, uint64_t n, uint64_t *out) {
    static const uint64_t tens[] = {1, 10, 100, 1000, 10000, 100000, 1000000, 10000000};
    uint64_t digits, ends;
    uint32_t left = DIGITS_MAX - 8;
    while ((ends = non_digits(digits = load(at) ^ EACH('0'))) == 0) {
        if (left < 8) return nullptr;
        left -= 8;
        n = n * 100000000 + digits_value(digits);
        at += 8;
    }
    uint32_t bits = (uint32_t)__builtin_ctzll(ends) & ~UINT32_C(7), count = bits / 8;
    *out = n * tens[count] + digits_value(digits << (56 - bits) << 8);
    return count <= left ? at + count : nullptr;
}

static inline const uint8_t *number(const uint8_t *at, uint64_t *out) {
    uint64_t digits = load(at) ^ EACH('0'), ends = non_digits(digits);
    uint32_t bits = ends ? (uint32_t)__builtin_ctzll(ends) & ~UINT32_C(7) : 64; /* 8 for each digit */
    if (bits == 0 || (bits > 8 && (digits & 0xff) == 0)) return nullptr;
    uint64_t n = digits_value(digits << (64 - bits));
    if (bits == 64) return long_number(at + 8, n, out);
    *out = n;
    return at + bits / 8;
}

static inline const uint8_t *integer(const uint8_t *at, int64_t *out) {
    bool negative = *at == '-';
    uint64_t magnitude = 0;
    at = number(at + negative, &magnitude);
    *out = (int64_t)(negative ? 0 - magnitude : magnitude);
    return magnitude <= INT64_MAX ? at : nullptr;
}

/* Sets the top bit of each quote, backslash and control character. Only the lowest set bit is reliable. */
static inline uint64_t string_ends(uint64_t word) {
    uint64_t quotes = word ^ EACH('"'), escapes = word ^ EACH('\\');
    return ((quotes - EACH(1)) | (escapes - EACH(1)) | (word - EACH(0x20))) & ~word & EACH(0x80);
}

/* Reads a string without escapes. `at` is after the opening quote. */
static inline const uint8_t *string(const uint8_t *at, struct bytes *out) {
    const uint8_t *start = at;
    uint64_t ends;
    while ((ends = string_ends(load(at))) == 0) at += 8;
    at += __builtin_ctzll(ends) / 8;
    *out = bytes_of(start, (size_t)(at - start));
    return *at == '"' ? at + 1 : nullptr;
}

/* Reads a short list of integers and nulls. `at` is after the opening bracket. */
static const uint8_t *flat_list(struct history *h, const uint8_t *at, struct value *out) {
    struct value elements[LIST_ELEMENTS_MAX];
    uint32_t count = 0;
    do {
        if (count == LIST_ELEMENTS_MAX) return nullptr;
        at = skip_spaces(at);
        elements[count] = VALUE_OF_NIL;
        if (MATCHES(at, "null")) {
            at += 4;
        } else {
            elements[count].kind = VALUE_INT;
            at = integer(at, &elements[count].integer);
            if (!at) return nullptr;
        }
        count++;
        at = skip_spaces(at);
    } while (*at++ == ',');
    if (at[-1] != ']' || h->pool_count > UINT32_MAX / 2) return nullptr;
    *out = history_list(h, elements, count);
    return at;
}

/* Leaves other lists to the strict parser, limited to this line. */
static const uint8_t *list(struct events *ev, const uint8_t *at, struct value *out) {
    const uint8_t *past = flat_list(ev->h, at, out);
    if (past) return past;
    const uint8_t *newline = rawmemchr(at, '\n');
    ev->json.at = at - 1;
    ev->json.end = newline;
    ev->json.decoded.size = 0;
    return json_value(&ev->json, &ev->values, out) ? ev->json.at : nullptr;
}

static inline const uint8_t *name(const uint8_t *at, struct bytes *out) {
    return *at == '"' ? string(at + 1, out) : nullptr;
}

/* A list or a string. */
static const uint8_t *long_value(struct events *ev, const uint8_t *at, struct line *l) {
    struct bytes text;
    if (*at == '[') return list(ev, at + 1, &l->event.value);
    at = string(at + 1, &text);
    if (!at || ev->h->strings.count == UINT32_MAX - 1) return nullptr;
    l->event.value = (struct value){.kind = VALUE_STRING, .string = events_intern(ev, text)};
    return at;
}

static inline const uint8_t *value(struct events *ev, const uint8_t *at, struct line *l) {
    if (*at == '[' || *at == '"') return long_value(ev, at, l);
    if (*at == 'n') {
        l->event.value = VALUE_OF_NIL;
        return MATCHES(at, "null") ? at + 4 : nullptr;
    }
    int64_t n = 0;
    at = integer(at, &n);
    l->event.value = VALUE_OF_INT(n);
    return at;
}

static inline const uint8_t *key(const uint8_t *at, struct line *l) {
    int64_t ignored;
    if (*at == '"') return string(at + 1, &l->event.key);
    const uint8_t *past = integer(at, &ignored);
    if (!past) return nullptr;
    memcpy(l->key_digits, at, (size_t)(past - at));
    l->event.key = bytes_of(l->key_digits, (size_t)(past - at));
    l->key_is_number = true;
    return past;
}

static inline const uint8_t *process(const uint8_t *at, struct line *l) {
    uint64_t n;
    at = number(at, &n);
    if (!at || n > UINT32_MAX) return nullptr;
    l->event.process = (uint32_t)n;
    return at;
}

static inline const uint8_t *type(const uint8_t *at, struct line *l) {
    if (MATCHES(at, "\"invoke\"")) {
        l->event.type = EVENT_INVOKE;
        return at + 8;
    }
    if (MATCHES(at, "\"ok\"")) {
        l->event.type = EVENT_OK;
        return at + 4;
    }
    if (!MATCHES(at, "\"fail\"") && !MATCHES(at, "\"info\"")) return nullptr;
    l->event.type = at[1] == 'f' ? EVENT_FAIL : EVENT_INFO;
    return at + 6;
}

/* Keeps a string, a number or `true` as raw text. */
static const uint8_t *raw(const uint8_t *at, struct bytes *out) {
    const uint8_t *start = at;
    struct bytes text;
    uint64_t n;
    if (MATCHES(at, "true"))
        at += 4;
    else
        at = *at == '"' ? string(at + 1, &text) : number(at, &n);
    if (at) *out = bytes_of(start, (size_t)(at - start));
    return at;
}

static inline bool joint_matches(const uint8_t *at, const struct joint *x) {
    return (((load(at) ^ x->low) & x->low_mask) | ((load(at + 8) ^ x->high) & x->high_mask)) == 0;
}

static inline uint64_t first_bytes(size_t count) {
    return count < 8 ? (UINT64_C(1) << 8 * count) - 1 : UINT64_MAX;
}

static struct joint joint_of(const uint8_t *at, size_t size, uint32_t field) {
    struct joint x = {.low_mask = first_bytes(size), .high_mask = size > 8 ? first_bytes(size - 8) : 0};
    x.low = load(at) & x.low_mask;
    x.high = load(at + 8) & x.high_mask;
    x.size = (uint32_t)size;
    x.field = field;
    return x;
}

static const uint8_t *field_value(struct events *ev, const uint8_t *at, uint32_t field, struct line *l) {
    switch (field) {
    case FIELD_PROCESS: return process(at, l);
    case FIELD_TYPE: return type(at, l);
    case FIELD_F: return name(at, &l->event.f);
    case FIELD_KEY: return key(at, l);
    case FIELD_VALUE: return value(ev, at, l);
    case FIELD_TIME: return number(at, &l->event.time_ns);
    default: return raw(at, &l->raw[field]);
    }
}

/* Reads a line that has the shape of earlier lines. */
static const uint8_t *read_known_shape(const struct fast_path *fast, struct events *ev, const uint8_t *at,
                                       struct line *l) {
    const struct joint *next = fast->begin.joints;
    for (;;) {
        const struct joint *x = next++;
        if (!joint_matches(at, x)) return nullptr;
        at += x->size;
        switch (x->field) {
        case FIELD_PROCESS: at = process(at, l); break;
        case FIELD_TYPE: {
            at = type(at, l);
            const struct shape *rest = &fast->rest[l->event.type];
            if (fast->begin.seen & rest->seen) return nullptr;
            l->seen = fast->begin.seen | rest->seen;
            next = rest->joints;
            break;
        }
        case FIELD_F: at = name(at, &l->event.f); break;
        case FIELD_KEY: at = key(at, l); break;
        case FIELD_VALUE: at = value(ev, at, l); break;
        case FIELD_TIME: at = number(at, &l->event.time_ns); break;
        case JOINT_END: return at;
        default: at = raw(at, &l->raw[x->field]); break;
        }
        if (!at) return nullptr;
    }
}

/* Skips to the value of the next field, or to the next line. `first` is the '{' or ',' that precedes the field's
 * name. */
static const uint8_t *next_field(struct events *ev, const uint8_t *at, uint8_t first, uint32_t *field) {
    struct bytes name;
    if (*at == '}' && first == ',') {
        at = skip_spaces(at + 1);
        at += *at == '\r';
        *field = JOINT_END;
        return *at == '\n' ? at + 1 : nullptr;
    }
    if (*at != first) return nullptr;
    at = skip_spaces(at + 1);
    if (*at != '"') return nullptr;
    at = string(at + 1, &name);
    if (!at) return nullptr;
    at = skip_spaces(at);
    if (*at != ':') return nullptr;
    *field = line_field_of(ev, name);
    return skip_spaces(at + 1);
}

static void shape_add(struct shape *s, const uint8_t *at, size_t size, uint32_t field) {
    if (s->count == SHAPE_JOINTS_MAX || size > JOINT_BYTES_MAX) {
        s->too_long = true;
    } else {
        s->joints[s->count++] = joint_of(at, size, field);
    }
}

static const uint8_t *read_and_learn_shape(struct fast_path *fast, struct events *ev, const uint8_t *at,
                                           struct line *l) {
    struct shape begin = {}, rest = {}, *part = &begin;
    line_start(l);
    for (uint8_t first = '{';; first = ',') {
        const uint8_t *start = at;
        uint32_t field, bit;
        at = next_field(ev, at, first, &field);
        if (!at) return nullptr;
        shape_add(part, start, (size_t)(at - start), field);
        if (field == JOINT_END) break;
        bit = field == JOINT_OTHER ? 0 : UINT32_C(1) << field;
        if (l->seen & bit) return nullptr;
        l->seen |= bit;
        part->seen |= bit;
        at = field_value(ev, at, field, l);
        if (!at) return nullptr;
        if (field == FIELD_TYPE) part = &rest;
    }
    if (part == &begin || begin.too_long || rest.too_long) return at;
    fast->begin = begin;
    fast->rest[l->event.type] = rest;
    return at;
}

void jsonl_fast_path_start(struct fast_path *fast) {
    const struct joint never_matches = {.low_mask = UINT64_MAX,
                                        .high_mask = UINT64_MAX}; /* no line has 16 NULs there */
    fast->begin = (struct shape){.joints = {never_matches}};
    for (size_t type = 0; type < sizeof fast->rest / sizeof *fast->rest; type++) fast->rest[type] = fast->begin;
}

const uint8_t *jsonl_fast_path_read(struct fast_path *fast, struct events *ev, const uint8_t *at, struct line *l) {
    uint32_t pool_count = ev->h->pool_count;
    line_start(l);
    const uint8_t *past = read_known_shape(fast, ev, at, l);
    if (past) return past;
    ev->h->pool_count = pool_count;
    return read_and_learn_shape(fast, ev, at, l);
}
