/* Converts plain structs to JSON and back, by tables of their fields.
 *
 * A packed list is an object with "items", their number, and "columns", which has a text for each field. The text holds
 * the differences between successive values, with the sign in the lowest bit. Each character has five bits of a
 * difference, the lowest first, and one bit that says whether more follow. */
#include "harness/run/facts/fields.h"

#include <math.h>
#include <stdio.h>

#define DIGIT_ZERO '0'
#define DIGIT_BITS 5u
#define DIGIT_MORE (1u << DIGIT_BITS)

static uint64_t integer_at(const void *from, size_t size) {
    uint64_t integer = 0;
    assert(size <= sizeof integer);
    memcpy(&integer, from, size); /* harrow runs only on little-endian machines */
    return integer;
}

static size_t count_in_history(const struct field *f, const struct history *h) {
    return f->shape == SHAPE_PER_OP ? h->count : h->faults_count;
}

char *field_items(const struct field *f, const void *object, const struct history *h, size_t *count) {
    char *items = (char *)object + f->offset;
    *count = f->shape == SHAPE_SINGLE ? 1 : f->count;
    if (f->shape <= SHAPE_ARRAY) return items;
    memcpy(&items, (const char *)object + f->offset, sizeof(void *));
    if (items)
        *count = f->shape == SHAPE_LIST ? integer_at((const char *)object + f->count_offset, f->count_size)
                                        : count_in_history(f, h);
    return items;
}

/* Returns a string, or an array of bytes if JSON cannot hold the text. */
static json_t *bytes_to_json(struct bytes text) {
    json_t *out = memchr(text.data, 0, text.size) ? nullptr : json_stringn((const char *)text.data, text.size);
    if (out) return out;
    out = json_array();
    for (size_t i = 0; i < text.size; i++) json_array_append_new(out, json_integer(text.data[i]));
    return out;
}

static json_t *item_to_json(const struct field *f, const void *from, const struct history *h) {
    switch (f->kind) {
    case AS_FLAG: return json_boolean(*(const bool *)from);
    case AS_REAL: return isfinite(*(const double *)from) ? json_real(*(const double *)from) : json_null();
    case AS_TEXT: return json_text(from);
    case AS_STRING: return *(char *const *)from ? bytes_to_json(bytes_str(*(char *const *)from)) : json_null();
    case AS_INTERNED: {
        uint32_t id = *(const uint32_t *)from;
        return id < h->strings.count ? bytes_to_json(history_text_bytes(h, id)) : json_null();
    }
    case AS_FUNCTION: {
        uint16_t id = *(const uint16_t *)from;
        return id == FUNCTION_NONE ? json_null() : bytes_to_json(bytes_str(history_function_name(h, id)));
    }
    case AS_OBJECT: return fields_to_json(f->fields, from, h);
    default: return json_integer((json_int_t)integer_at(from, f->size));
    }
}

/* Returns the table of a packed list's columns. A list of plain numbers has one column, which is put into `single`. */
static const struct field *columns_of(const struct field *f, struct field single[2]) {
    single[0] = (struct field){.name = "value", .size = f->size, .kind = f->kind, .below = f->below};
    single[1] = (struct field){};
    return f->kind == AS_OBJECT ? f->fields : single;
}

static json_t *pack_list(const struct field *f, const char *items, size_t count) {
    json_t *columns = json_object();
    struct field single[2];
    struct buffer text = {};
    for (const struct field *c = columns_of(f, single); c->name; c++, text.size = 0) {
        assert(c->kind <= AS_FLAG && c->shape == SHAPE_SINGLE);
        for (uint64_t i = 0, previous = 0; i < count; i++) {
            uint64_t difference = integer_at(items + i * f->size + c->offset, c->size) - previous;
            uint64_t bits = difference << 1 ^ -(difference >> 63);
            previous += difference;
            buffer_reserve(&text, 64 / DIGIT_BITS + 1);
            for (; bits >= DIGIT_MORE; bits >>= DIGIT_BITS)
                text.data[text.size++] = (uint8_t)(DIGIT_ZERO + DIGIT_MORE + bits % DIGIT_MORE);
            text.data[text.size++] = (uint8_t)(DIGIT_ZERO + bits);
        }
        json_object_set_new(columns, c->name, json_stringn_nocheck((const char *)text.data, text.size));
    }
    buffer_free(&text);
    return json_pack("{s:I, s:o}", "items", (json_int_t)count, "columns", columns);
}

/* Returns NULL for an empty list, and a flag or text that is not set. Leaves out the zeros at the end of an array. */
static json_t *field_to_json(const struct field *f, const void *from, const struct history *h) {
    size_t count;
    const char *at = field_items(f, from, h, &count);
    if (count == 0) return nullptr;
    if (f->packed) return pack_list(f, at, count);
    if (f->shape == SHAPE_SINGLE)
        return (f->kind == AS_FLAG || f->kind == AS_TEXT) && !*at ? nullptr : item_to_json(f, at, h);

    const char *end = at + count * f->size;
    bool trims = f->shape == SHAPE_ARRAY && f->kind != AS_INTERNED && f->kind != AS_FUNCTION;
    while (trims && end > at && !end[-1]) end--;
    json_t *array = at < end ? json_array() : nullptr;
    for (; at < end; at += f->size) json_array_append_new(array, item_to_json(f, at, h));
    return array;
}

json_t *fields_to_json(const struct field *fields, const void *from, const struct history *h) {
    json_t *object = json_object();
    for (const struct field *f = fields; f->name; f++) {
        json_t *value = field_to_json(f, from, h);
        if (value) json_object_set_new(object, f->name, value);
    }
    return object;
}

/* The text ends with a NUL. Its data is NULL if the item is not a text. */
static struct bytes bytes_from_json(const json_t *item, struct arena *a) {
    size_t size = json_is_string(item) ? json_string_length(item) : json_array_size(item);
    if (json_is_string(item)) return bytes_of(arena_copy(a, json_string_value(item), size + 1), size);
    if (size == 0) return bytes_of(nullptr, 0);
    uint8_t *text = arena_alloc(a, size + 1);
    for (size_t i = 0; i <= size; i++) text[i] = (uint8_t)json_integer_value(json_array_get(item, i));
    return bytes_of(text, size);
}

/* Returns whether the value is possible. 0 always is, since fields that are not in use have it. */
static bool set_integer(const struct field *f, uint64_t value, void *to, const struct history *h) {
    memcpy(to, &value, f->size);
    if (value == 0) return true;
    switch (f->kind) {
    case AS_FLAG: return value == 1;
    case AS_NODE: return value < NODES_MAX || value == NODE_NONE;
    case AS_OP: return value < h->count || value == UINT32_MAX;
    case AS_FAULT: return value < h->faults_count || value == UINT32_MAX;
    default: return !f->below || value < f->below;
    }
}

static const char *item_from_json(const struct field *f, const json_t *item, void *to, struct history *h,
                                  struct arena *a) {
    bool is_text = f->kind == AS_STRING || f->kind == AS_INTERNED || f->kind == AS_FUNCTION;
    struct bytes text = is_text ? bytes_from_json(item, a) : bytes_of(nullptr, 0);
    switch (f->kind) {
    case AS_FLAG: *(bool *)to = json_is_true(item); break;
    case AS_REAL: *(double *)to = json_is_null(item) ? (double)NAN : json_number_value(item); break;
    case AS_TEXT: snprintf(to, f->size, "%s", json_is_string(item) ? json_string_value(item) : ""); break;
    case AS_STRING: *(const char **)to = (const char *)text.data; break;
    case AS_INTERNED: *(uint32_t *)to = text.data ? history_intern_bytes(h, text) : NO_STRING; break;
    case AS_FUNCTION: *(uint16_t *)to = text.size ? history_function(h, (const char *)text.data) : FUNCTION_NONE; break;
    case AS_OBJECT: return fields_from_json(f->fields, item, to, h, a);
    default: return set_integer(f, (uint64_t)json_integer_value(item), to, h) ? nullptr : f->name;
    }
    return nullptr;
}

static bool unpack_list(const struct field *f, const json_t *columns, char *items, size_t count,
                        const struct history *h) {
    struct field single[2];
    for (const struct field *c = columns_of(f, single); c->name; c++) {
        const char *at = json_string_at(columns, c->name);
        for (uint64_t i = 0, value = 0; at && i < count; i++) {
            uint64_t bits = 0, digit = DIGIT_MORE;
            for (unsigned shift = 0; digit & DIGIT_MORE; shift += DIGIT_BITS) {
                digit = (uint8_t)(*at++ - DIGIT_ZERO);
                if (digit >= 2 * DIGIT_MORE || shift >= 64) return false;
                bits |= digit % DIGIT_MORE << shift;
            }
            value += bits >> 1 ^ -(bits & 1);
            if (!set_integer(c, value, items + i * f->size + c->offset, h)) return false;
        }
        if (at && *at) return false;
    }
    return true;
}

/* Allocates the items that a pointer refers to. Returns false if their number is impossible. */
static bool allocate_list(const struct field *f, const json_t *value, char *object, const struct history *h,
                          struct arena *a) {
    size_t count = f->packed ? (size_t)json_integer_at(value, "items") : json_array_size(value);
    const json_t *column = json_object_iter_value(json_object_iter(json_object_get(value, "columns")));
    if (f->packed && count > json_string_length(column)) return false;
    if (f->shape != SHAPE_LIST && value && count != count_in_history(f, h)) return false;
    if (f->shape != SHAPE_LIST) count = count_in_history(f, h);

    size_t size = (count + 1) * f->size;
    void *items = memset(arena_alloc(a, size), 0, size);
    memcpy(object + f->offset, &items, sizeof items);
    memcpy(object + f->count_offset, &count, f->count_size);
    return true;
}

const char *fields_from_json(const struct field *fields, const json_t *object, void *to, struct history *h,
                             struct arena *a) {
    const char *wrong = nullptr;
    for (const struct field *f = fields; f->name && !wrong; f++) {
        const json_t *value = json_object_get(object, f->name);
        if (f->shape > SHAPE_ARRAY && !allocate_list(f, value, to, h, a)) return f->name;
        size_t count;
        char *items = field_items(f, to, h, &count);
        if (f->packed && !unpack_list(f, json_object_get(value, "columns"), items, count, h)) return f->name;
        for (size_t i = 0; i < count && !f->packed && !wrong; i++) {
            const json_t *item = f->shape == SHAPE_SINGLE ? value : json_array_get(value, i);
            wrong = item_from_json(f, item, items + i * f->size, h, a);
        }
    }
    return wrong;
}
