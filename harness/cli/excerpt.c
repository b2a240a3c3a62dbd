/* See excerpt.h. */
#include "harness/cli/excerpt.h"

#include <stdbool.h>
#include <stdint.h>
#include <string.h>
#include <sys/param.h>

#include "base/base.h"

#define SCREEN_COLUMNS 120u

/* Returns the space at which to break a text that is longer than `room`, or NULL. A number keeps its unit. */
static const char *find_break(const char *text, size_t room) {
    for (const char *at = text + room; at > text + room / 2; at--)
        if (at[0] == ' ' && (at[-1] < '0' || at[-1] > '9')) return at;
    return memrchr(text, ' ', room + 1);
}

void print_wrapped(FILE *out, const char *text, size_t size, size_t column, size_t rows) {
    static const char cut[] = " ...";
    const char *end = text + size;
    size_t room = SCREEN_COLUMNS - MIN(column, SCREEN_COLUMNS / 2);
    while ((size_t)(end - text) > room) {
        bool is_last = --rows == 0;
        const char *space = find_break(text, is_last ? room - strlen(cut) : room);
        if (!space) space = memchr(text, ' ', (size_t)(end - text));
        if (!space) break;
        fprintf(out, "%.*s%s\n", (int)(space - text), text, is_last ? cut : "");
        if (is_last) return;
        fprintf(out, "%*s", (int)column, "");
        text = space + 1;
    }
    fprintf(out, "%.*s\n", (int)(end - text), text);
}

/* Returns the number of the last empty line after `first` and up to `last`, or else `last`. Lines count from 0. */
static size_t last_empty_line(const char *text, size_t first, size_t last) {
    size_t found = last;
    for (size_t i = 0; i <= last; i++, text += strcspn(text, "\n") + 1)
        if (i > first && *text == '\n') found = i;
    return found;
}

void print_lines(FILE *out, const char *text, struct excerpt x) {
    size_t count = 0;
    for (const char *at = text; at && *at; at++) count += *at == '\n' || !at[1];
    size_t gap = (x.lines - 1) / 3, gap_size = count > x.lines ? count - x.lines + 1 : 0;
    size_t table = gap_size && x.table_line ? x.table_line - 1 : SIZE_MAX, first = 0;
    if (table < gap + gap_size) {
        first = table;
        gap = MIN(first + x.lines - 1, count);
        if (x.rows && gap < count) gap = last_empty_line(text, first, gap); /* half a picture is of no use */
        gap_size = count - (gap - first);
    }

    for (size_t i = 0; i < count; i++) {
        size_t size = strcspn(text, "\n");
        bool is_kept = i >= first && (i < gap || i >= gap + gap_size);
        if (is_kept && x.rows) {
            fputs(x.indent, out);
            print_wrapped(out, text, size, strlen(x.indent), x.rows);
        } else if (is_kept) {
            fprintf(out, "%s%.*s\n", x.indent, (int)size, text);
        }
        if (gap_size && i + 1 == gap)
            fprintf(out, "%s... %zu more line%s; --verbose prints all\n", x.indent, gap_size, plural(gap_size));
        text += size + 1;
    }
}
