/* Reads decimal numbers, JSON and EDN into the values of a history.
 *
 * Both notations have decimal numbers such as 1.0, -2.50 and 1.0E7. Whole numbers become integers in a history.
 * Others become strings in a canonical form, so that equal numbers give equal strings.
 *
 * In JSON, integers, strings, lists and null become values as they are; true and false become strings, and objects
 * become lists of [key value]. Only json_exact_value keeps these as they are.
 *
 * EDN is the notation in which Jepsen and Elle keep histories (github.com/edn-format/edn), with what Clojure's printer
 * adds to it. The scanner is that of JSON (struct json) with another grammar.
 *
 * A history holds less than EDN can say, so:
 *   keywords, symbols, booleans, characters  become strings: :x is "x"
 *   numbers that are not 64-bit integers     become strings of their text
 *   vectors and lists                        become lists
 *   sets                                     become lists in ascending order
 *   maps                                     become lists of pairs [key value] in ascending order
 *   tagged literals                          become what is tagged
 * Two values that EDN tells apart must not become one: a file in which, say, both :x and "x" stand as values is
 * refused. */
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
};

static inline void json_push(struct value_builder *b, struct value v) {
    ARRAY_ROOM(b->stack, b->stack_count, b->stack_capacity);
    b->stack[b->stack_count++] = v;
}
bool json_u64(struct json *j, uint64_t *out);
bool json_value(struct json *j, struct value_builder *b, struct value *out);
/* Like json_value, but whatever that would change becomes a VALUE_JSON. */
bool json_exact_value(struct json *j, struct value_builder *b, struct value *out);
bool json_number(struct history *h, struct bytes text, struct value *out); /* false: the text is no number */
bool json_intern(struct json *j, struct value_builder *b, struct bytes text, struct value *out);
/* Makes a list of the elements on the stack from `base` on, and removes them. */
bool json_pop_list(struct json *j, struct value_builder *b, size_t base, bool sorted, struct value *out);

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
