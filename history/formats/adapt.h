/* Adapts a complete history to a model: renames, changes or drops operations. The operations that remain are numbered
 * anew. */
#pragma once

#include "history/history.h"

enum edit { EDIT_KEEP, EDIT_DROP, EDIT_FAILED };
typedef enum edit edit_function(void *context, struct history *h, uint32_t op);
/* Calls `edit` for each operation in order. It may change all columns of this operation except its times. If it
 * fails, it sets e. After -1, h may only be cleared or freed. */
[[nodiscard]] int history_edit(struct history *h, edit_function *edit, void *context, struct error *e);

/* Strings that grow by appends become lists of what was put and appended, and "" becomes nil (porcupine.c). */
[[nodiscard]] int split_appended_strings(struct history *h, const char *name, struct error *e);

struct renaming {
    const char *from, *to; /* to NULL: drop these operations */
};
/* Applies all rules at once, so two names can be swapped; of two rules for one name, the last counts. Each rule that
 * applies becomes a caveat. After -1, h may only be cleared or freed. */
[[nodiscard]] int history_rename(struct history *h, const struct renaming *rules, size_t count, struct error *e);
