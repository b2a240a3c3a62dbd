/* jansson prints 0.3 as 0.29999999999999999. With fewer digits for all numbers, some would change their value. */
#pragma once

/* Rewrites each fraction in a JSON text with the fewest digits that keep its value. Returns `json`; accepts NULL. */
char *shorten_json_numbers(char *json);

/* jansson refuses integers that need more than 64 bits. The first function returns a copy of the text in which they
 * are marked strings, for JSON_ALLOW_NUL. The second makes them integers again in place, and returns `json`. */
char *quote_big_integers(const char *json);
char *unquote_big_integers(char *json);
