/* A note is something that the user should know about a run, although it does not decide the verdict. Each kind is a
 * row of notes.def. Whoever notices something adds a note to a list, and the run gathers these lists in its result.
 * From there, all outputs treat all notes alike (harness/search/note_counts.h), so a new note needs only its row and
 * one call. */
#pragma once

#include "base/base.h"

enum note_kind {
#define NOTE(constant, ...) NOTE_##constant,
#include "base/notes.def"
    NOTE_KINDS
};

enum note_weight {
    NOTE_LIMIT,  /* it limits what the verdict proves, so every output has it */
    NOTE_ADVICE, /* it appears only where the user can act on it */
};

enum note_trait {
    NOTE_PER_TEXT = 1,    /* each text is a note of its own; otherwise the first text stands for all */
    NOTE_OF_SCENARIO = 2, /* advice to change the scenario, which is useless if a seed has generated it */
    NOTE_OF_ONE_RUN = 4,  /* advice that is useless in the result of many runs */
    NOTE_KEEPS_RUN = 8,   /* hunts and suites store a run that has it */
};

extern const struct note_row {
    const char *id;
    enum note_weight weight;
    uint32_t traits;
    const char *text; /* for a note without a text of its own, or whose text did not fit somewhere */
} note_rows[NOTE_KINDS];

#define NOTE_TEXTS_MAX 40u /* of one kind; a script could produce any number, and the row's text stands for the rest */

struct notes { /* zero-initialise */
    struct note {
        enum note_kind kind;
        bool is_in_check; /* the detail of a check says the same */
        const char *text;
    } *items;
    size_t count, capacity;
};

/* These copy the text, and do nothing if the list has the note already. */
void notes_add(struct notes *n, enum note_kind kind); /* with the text of its row */
void notes_printf(struct notes *n, enum note_kind kind, const char *format, ...) PRINTF_LIKE(3, 4);
void notes_put(struct notes *n, struct note note); /* does nothing for a text that is NULL or empty, either */
void notes_extend(struct notes *n, const struct notes *more);
void notes_drop(struct notes *n, enum note_trait trait); /* removes the advice that has this trait */
void notes_free(struct notes *n);
