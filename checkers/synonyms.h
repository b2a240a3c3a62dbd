/* Other names that people give to operations, such as get and put, or lock and unlock, and numbers as text. */
#pragma once

#include "checkers/checkers.h"

/* Renames the operations of an imported history if that makes all of them known to the check `c`. With c NULL, any
 * check will do, but nothing is renamed if a check understands the history as it is. Returns like history_rename. */
[[nodiscard]] int adopt_synonyms(struct history *h, const struct checker *c, struct error *e);
/* Whether `c` knows the operation, or its usual meaning. `seen` says, by function, whether the history uses it. */
bool knows_by_usual_name(const struct history *h, const bool *seen, const struct checker *c, const char *name);
/* Stores such as Redis return numbers as text. Converts them in histories of counters, and of registers to which only
 * numbers were written and from which only text was read. */
void adopt_numbers_as_text(struct history *h);
/* In many stores of strings, a missing key reads as "", and append extends a string. Converts such a history if it has
 * appends and only strings, or deletes and no read of nil. `name` is for the error. */
[[nodiscard]] int adopt_empty_strings(struct history *h, const char *name, struct error *e);
