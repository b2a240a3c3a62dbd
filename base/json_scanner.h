/* The scanner of JSON text (RFC 8259). It builds no values: its callers do, for a history or for Lua. It takes linear
 * time, and leaves each number as text.
 *
 * Strings are bytes. What is not UTF-8 is written as lone surrogates, "\udc80" to "\udcff" for the bytes 0x80 to 0xff
 * (as Python's surrogateescape, PEP 383), and read back as those bytes. So two different strings never become one on
 * their way through a file. */
#pragma once

#include "base/base.h"

#define JSON_DEPTH_MAX 64u /* of json_skip, so that its recursion needs little stack */

/* A scanner over one text. Functions that return bool advance `at`, or return false and set `why`. Strings with escapes
 * are decoded into `decoded`, which does not move while one text is scanned. */
struct json {
    const uint8_t *at, *end;
    bool ran_out; /* the failure was that the text ended */
    struct error why;
    struct buffer decoded;
};

void json_start(struct json *j, struct bytes text);
void json_free(struct json *j);
bool json_fail(struct json *j, const char *format, ...) PRINTF_LIKE(2, 3);
bool json_expected(struct json *j, const char *what); /* fails with a message that `what` was expected */

bool json_string_token(struct json *j, struct bytes *out);
bool json_escape(struct json *j); /* decodes the escape after a backslash into `decoded` */
bool json_number_token(struct json *j, struct bytes *out);
bool json_word(struct json *j, const char *text);  /* null, true or false */
bool json_skip(struct json *j, struct bytes *raw); /* any value */
bool json_done(struct json *j);                    /* nothing but space is left */

bool json_is_valid(struct bytes text); /* whether json_skip takes all of it */
bool json_is_utf8(struct bytes text);  /* the scanner does not ask for that, but other programs do */

/* The next two are for text that may be invalid, and that something else parses or has parsed. They never fail. */
enum json_token_kind {
    JSON_TOKEN_NAME,   /* a string before a colon; with its quotes */
    JSON_TOKEN_STRING, /* any other string, with its quotes; without a closing quote, it ends with the text */
    JSON_TOKEN_NUMBER, /* with its sign */
    JSON_TOKEN_OTHER,  /* a malformed number, or any other single byte, also of a word or of white space */
};
struct json_token {
    enum json_token_kind kind;
    struct bytes text;
};
/* Removes the first token from `rest`. Returns false if nothing is left. */
bool json_next_token(struct bytes *rest, struct json_token *out);
int json_depth_change(struct json_token t); /* 1 for an opening bracket, -1 for a closing one, and otherwise 0 */
/* Returns the text of the value of a field of the outermost object, or no bytes. The name must need no escapes. */
struct bytes json_field_text(struct bytes object, const char *name);

void json_print_string(struct bytes text, struct buffer *out);
void json_print_u64(uint64_t number, struct buffer *out);

static inline void json_space(struct json *j) {
    while (j->at < j->end && (*j->at == ' ' || *j->at == '\t' || *j->at == '\r' || *j->at == '\n')) j->at++;
}

/* Skips space, then c. Does not set `why` if c is missing. */
static inline bool json_take(struct json *j, char c) {
    json_space(j);
    if (j->at == j->end || *j->at != (uint8_t)c) return false;
    j->at++;
    return true;
}

/* After an element: returns whether another follows. A trailing comma is allowed. */
static inline bool json_has_next(struct json *j, uint8_t close) {
    if (!json_take(j, ',')) return false;
    json_space(j);
    return j->at == j->end || *j->at != close;
}

/* After the last element: takes the closing bracket. */
static inline bool json_close(struct json *j, char close) {
    return json_take(j, close) || json_expected(j, close == '}' ? "',' or '}'" : "',' or ']'");
}

/* Takes the name of a field, and its colon. */
static inline bool json_name(struct json *j, struct bytes *out) {
    return json_string_token(j, out) && (json_take(j, ':') || json_expected(j, "':'"));
}
