/* Reads decimal numbers, JSON and EDN into the values of a history.
 *
 * EDN is the notation in which Jepsen and Elle keep histories (github.com/edn-format/edn), with what Clojure's printer
 * adds to it. The scanner is that of JSON (struct json) with another grammar. A history holds less than EDN can say:
 *   keywords, symbols, characters, ratios    become strings: :x is "x"
 *   vectors and lists                        become lists
 *   sets                                     become lists in ascending order
 *   tagged literals                          become what is tagged
 * Two values that EDN tells apart must not become one: a file in which, say, both :x and "x" stand as values is
 * refused.
 *
 * Built-in models know only integers, strings, lists and nil. For them, in both notations:
 *   booleans                                 become the strings "true" and "false"
 *   whole numbers such as 1.0E7              become integers
 *   other numbers                            become strings in a canonical form, so equal numbers give equal strings
 *   objects and maps                         become lists of pairs [key value] in ascending order
 * An exact builder makes a VALUE_JSON of each of these instead. */
#pragma once

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/json_scanner.h"
#include "history/history.h"

struct decimal { /* digits * 10^exponent, without zeros at the end */
    uint64_t digits;
    int32_t exponent;
    bool negative, full, rounded; /* full: 64 bits hold no more digits; rounded: there were more */
};

bool decimal_of(struct bytes text, struct decimal *out);        /* false: not such a number */
bool decimal_magnitude(const struct decimal *d, uint64_t *out); /* false: not whole, or too large */
bool decimal_integer(const struct decimal *d, int64_t *out);
uint64_t decimal_times(const struct decimal *d, uint64_t unit); /* |d| * unit, rounded down; UINT64_MAX on overflow */

#define DECIMAL_TEXT_BYTES 48
struct bytes decimal_print(const struct decimal *d, char text[static DECIMAL_TEXT_BYTES]);

/* Parses an ISO 8601 time such as "2026-03-04T05:06:07.25Z" into nanoseconds since 1970. The fraction and the zone are
 * optional. */
bool decimal_date(struct bytes text, uint64_t *out_ns);

static_assert(JSON_DEPTH_MAX == VALUE_DEPTH_MAX, "json_skip must accept whatever a history can hold");

struct value_builder {   /* its owner frees `stack` */
    struct history *h;   /* takes the strings and lists of values */
    struct value *stack; /* elements of lists that are still open */
    size_t stack_count, stack_capacity;
    bool is_exact; /* a list can then have a VALUE_JSON as an element, until json_joined */
};

static inline void json_push(struct value_builder *b, struct value v) {
    ARRAY_ROOM(b->stack, b->stack_count, b->stack_capacity);
    b->stack[b->stack_count++] = v;
}
/* Returns the depth of the elements of a list or an object. The pairs of an object are one more level. An exact builder
 * prints them at once, so the levels of the pairs of nested objects do not add up. */
static inline uint32_t json_inner_depth(const struct value_builder *b, uint32_t depth, bool object) {
    return depth + 1 + (object && (!b->is_exact || depth == 0));
}
bool json_u64(struct json *j, uint64_t *out);
bool json_value(struct json *j, struct value_builder *b, struct value *out);
/* Reads a whole value that harrow has written. It is a VALUE_JSON unless built-in models would accept it as it is. */
bool json_exact_value(struct json *j, struct value_builder *b, struct value *out);
bool json_number(struct history *h, struct bytes text, struct value *out); /* false: the text is no number */
bool json_intern(struct json *j, struct value_builder *b, struct bytes text, struct value *out);
/* Makes a list of the elements on the stack from `base` on, and removes them. */
bool json_pop_list(struct json *j, struct value_builder *b, size_t base, bool sorted, struct value *out);
/* Returns the VALUE_JSON of a list of [key value]. That is an object with sorted names, unless a key is neither a
 * string nor an integer, or one name stands for both. pool_count is the size of the pool before the list was read. */
struct value json_object_of_pairs(struct history *h, struct value pairs, uint32_t pool_count);
struct value json_joined(struct history *h, struct value v); /* a list with a VALUE_JSON in it becomes one itself */

/* Records which kind of EDN value each string came from, to detect two kinds with the same text. */
struct edn_kinds {
    uint8_t *of; /* by string id */
    uint32_t capacity;
};

/* Skips space, commas, comments and discarded forms. False: a discarded form is broken, or the text may end within a
 * comment; then ran_out is set. */
bool edn_space(struct json *j);
bool edn_skip(struct json *j, struct bytes *raw); /* any form, as it stands */
bool edn_value(struct json *j, struct value_builder *b, struct edn_kinds *kinds, struct value *out);
/* A keyword, symbol or string, without its colon or quotes. */
bool edn_name(struct json *j, struct bytes *out);
bool edn_u64(struct json *j, uint64_t *out);
bool edn_is_delimiter(uint8_t c); /* ends a keyword, symbol or number */
