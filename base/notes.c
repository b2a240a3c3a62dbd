/* Lists of notes. */
#include "base/notes.h"

#include <stdarg.h>
#include <stdlib.h>

#include "base/secrets.h"

const struct note_row note_rows[NOTE_KINDS] = {
#define NOTE(constant, id, weight, traits, text) {id, NOTE_##weight, traits, text},
#include "base/notes.def"
};

void notes_put(struct notes *n, struct note note) {
    const struct note_row *row = &note_rows[note.kind];
    if (!note.text || !*note.text) return;

    size_t texts = 0;
    for (const struct note *old = n->items; old && old < n->items + n->count; old++) {
        if (old->kind != note.kind) continue;
        if (!(row->traits & NOTE_PER_TEXT) || strcmp(old->text, note.text) == 0) return;
        texts++;
    }
    if (texts > NOTE_TEXTS_MAX) return;

    ARRAY_ROOM(n->items, n->count, n->capacity);
    note.text = xstrdup(texts < NOTE_TEXTS_MAX ? note.text : row->text);
    n->items[n->count++] = note;
}

void notes_add(struct notes *n, enum note_kind kind) {
    notes_put(n, (struct note){kind, .text = note_rows[kind].text});
}

void notes_printf(struct notes *n, enum note_kind kind, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    char *text = xvformat(format, arguments);
    va_end(arguments);
    secrets_hide(text, strlen(text));
    notes_put(n, (struct note){kind, .text = text});
    free(text);
}

void notes_extend(struct notes *n, const struct notes *more) {
    for (size_t i = 0; i < more->count; i++) notes_put(n, more->items[i]);
}

void notes_drop(struct notes *n, enum note_trait trait) {
    size_t kept = 0;
    for (size_t i = 0; i < n->count; i++) {
        const struct note_row *row = &note_rows[n->items[i].kind];
        if (row->weight == NOTE_ADVICE && row->traits & trait)
            free((void *)(uintptr_t)n->items[i].text);
        else
            n->items[kept++] = n->items[i];
    }
    n->count = kept;
}

void notes_free(struct notes *n) {
    for (size_t i = 0; i < n->count; i++) free((void *)(uintptr_t)n->items[i].text);
    free(n->items);
    *n = (struct notes){};
}
