/* Makes and changes the results of checks. */
#pragma once

#include "checkers/checkers.h"

#define NOTHING_TO_REPORT ((struct check_result){}) /* an empty result, which is not listed */

/* The verdict is unknown or invalid. A check that goes on to find its evidence calls result_pass. */
struct check_result check_result_new(const char *name, enum verdict verdict, const char *format, ...) PRINTF_LIKE(3, 4);
struct check_result check_result_valid(const char *name, struct judged evidence, const char *format, ...)
    PRINTF_LIKE(3, 4);
/* Returns a line among the checks that only informs. It is shown as valid, because it objects to nothing. */
struct check_result check_note(const char *name, const char *format, ...) PRINTF_LIKE(2, 3);
/* Sets the measurement, and the verdict that follows from it. */
void result_decide(struct check_result *out, struct measurement m, struct judged evidence);
/* Appends text to the detail of the cause, with "a node" for each node and N for each number, which differ between
 * similar runs. */
void cause_append(struct check_result *c, enum cause_kind kind, const char *text, size_t size);
struct check_result as_weakened(struct check_result c); /* sets check_result.weakened */
void detail_append(struct check_result *c, const char *format, ...) PRINTF_LIKE(2, 3);
void downgrade_to_unknown(struct check_result *c, const char *reason, ...) PRINTF_LIKE(2, 3); /* from invalid */
void mark_if_cut(char *text, size_t size); /* ends a text that fills its buffer with a whole word and "..." */
/* Returns a copy that owns its memory, of a result that fields_from_json has read. */
struct check_result check_result_restore(const struct check_result *stored);

/* Returns the length of a node's message without its trailing details, such as values or the end of the log. */
static inline size_t node_message_summary_size(const char *message) {
    return strcspn(message, "(;");
}
