/* Additions to jansson. */
#pragma once

#include <jansson.h>
#include <stdint.h>

/* These read a member of an object. If it is missing or has another type, they return 0, false or "". */
static inline json_int_t json_integer_at(const json_t *object, const char *key) {
    return json_integer_value(json_object_get(object, key));
}
static inline double json_number_at(const json_t *object, const char *key) {
    return json_number_value(json_object_get(object, key));
}
static inline bool json_true_at(const json_t *object, const char *key) {
    return json_is_true(json_object_get(object, key));
}
const char *json_text_at(const json_t *object, const char *key);
static inline const char *json_string_at(const json_t *object, const char *key) { /* returns NULL instead of "" */
    return json_string_value(json_object_get(object, key));
}

/* Returns a JSON string, "" for NULL. jansson accepts only UTF-8, so each invalid byte becomes '?'. */
json_t *json_text(const char *text);
json_t *json_text_or_null(const char *text); /* like json_text, but returns JSON null for NULL and "" */

/* jansson prints 0.3 as 0.29999999999999999. This rewrites each fraction in a JSON text with the fewest digits that
 * keep its value. Returns `json`; accepts NULL. */
char *shorten_json_numbers(char *json);

/* jansson refuses integers that need more than 64 bits, and rounds fractions to doubles. The first function returns a
 * copy of the text in which such numbers are marked strings, for JSON_ALLOW_NUL; or NULL if it has none. The second
 * makes them numbers again in place, and returns `json`. */
char *quote_big_numbers(const char *json);
char *unquote_big_numbers(char *json);
char *big_numbers_as_strings(const char *json); /* like quote_big_numbers, but the strings have no mark */
