/* Recognizes one escaped character in text of an unknown language. */
#pragma once

#include "base/base.h"

#define ESCAPE_BYTES_MAX 12u /* a surrogate pair of JSON */

struct escape {
    size_t size; /* of the escape sequence; 0 if there is none */
    uint8_t value[4];
    size_t value_size; /* 0 for a terminal's colour code, which stands for nothing */
};

static inline bool may_begin_escape(uint8_t byte) {
    return byte == '\\' || byte == '%' || byte == '&' || byte == '+' || byte == '\033';
}

/* Reads the escape at the start of a text that is not empty: \n, \x41, \101 or \u0041 as in JSON, C and shells, %41 or
 * + as in URLs, &amp; or &#65; as in XML, or a colour code. A backslash before any other character is no escape. */
struct escape escape_at(struct bytes text);
