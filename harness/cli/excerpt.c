/* See excerpt.h. */
#include "harness/cli/excerpt.h"

#include <ctype.h>
#include <stdlib.h>
#include <sys/param.h>

#include "harness/cli/cli.h"
#include "reports/console.h"

#define PIPE_COLUMNS 120u /* for a text that is always wrapped */
#define LABEL_COLUMNS 12u /* at most, as in "why      " or "seed 123  " */

size_t screen_columns(FILE *out) {
    return console_is_terminal(out) ? console_columns(SIZE_MAX) : SIZE_MAX;
}

static bool is_command(const char *text) {
    char name[16];
    return strncmp(text, "harrow ", strlen("harrow ")) == 0 && sscanf(text, "harrow %15[a-z]", name) == 1 &&
           command_find(name);
}

static bool is_unit(const char *text) {
    size_t size = strcspn(text, " .,;:)\n");
    return (size == 1 && strchr("s%", *text)) || (size == 2 && text[1] == 's'); /* as in "ms" */
}

/* Returns the end of the spaces at `at` and of what must stay together after them: a word, a number with its unit, or
 * a command. That ends at its closing quote, or else with the text. */
static const char *end_of_word(const char *at, const char *end) {
    while (at < end && *at == ' ') at++;
    if (at < end && is_command(at)) return end;
    if (at < end && *at == '`' && is_command(at + 1)) at = MIN(strchrnul(at + 1, '`'), end);
    while (at < end && (*at != ' ' || (isdigit((unsigned char)at[-1]) && is_unit(at + 1)))) at++;
    return at;
}

static size_t width_of(const char *text, const char *end) {
    size_t width = 0;
    for (; text < end; text++) width += (*text & 0xc0) != 0x80;
    return width;
}

/* `column` is where the text begins, and `hang` where its further rows do. */
static void wrap(FILE *out, const char *text, const char *end, size_t column, size_t hang, bool always_wraps) {
    size_t columns = screen_columns(out);
    if (always_wraps && columns == SIZE_MAX) columns = PIPE_COLUMNS;
    hang = MIN(hang, columns / 2);
    for (const char *first = text, *next; text < end; text = next) {
        next = end_of_word(text, end);
        if (text > first && column > hang && column + width_of(text, next) > columns) {
            while (text < next && *text == ' ') text++;
            if (text < next) fprintf(out, "\n%*s", (int)hang, "");
            column = hang;
        }
        fprintf(out, "%.*s", (int)(next - text), text);
        column += width_of(text, next);
    }
    fputc('\n', out);
}

void print_wrapped(FILE *out, const char *text, size_t size, size_t column, bool always_wraps) {
    wrap(out, text, text + size, column, column, always_wraps);
}

/* Further rows begin after a label, which two spaces end, or else a little further in than the first. */
static void print_line(FILE *out, const char *text, size_t size, struct excerpt x) {
    size_t column = strlen(x.indent), spaces = strspn(text, " ");
    const char *gap = memmem(text + spaces, MIN(size - spaces, LABEL_COLUMNS), "  ", 2);
    size_t hang = gap ? (size_t)(gap - text) + strspn(gap, " ") : spaces + 2;
    fputs(x.indent, out);
    wrap(out, text, text + size, column, column + hang, x.always_wraps);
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
        if (x.always_wraps && gap < count) gap = last_empty_line(text, first, gap); /* half a picture is of no use */
        gap_size = count - (gap - first);
    }

    for (size_t i = 0; i < count; i++) {
        size_t size = strcspn(text, "\n");
        bool is_kept = i >= first && (i < gap || i >= gap + gap_size);
        if (is_kept) print_line(out, text, size, x);
        if (gap_size && i + 1 == gap)
            fprintf(out, "%s... %zu more line%s; --verbose prints all\n", x.indent, gap_size, plural(gap_size));
        text += size + 1;
    }
}

void print_fitted(FILE *out, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    char *text = xvformat(format, arguments);
    va_end(arguments);
    print_lines(out, text, (struct excerpt){"", SIZE_MAX});
    free(text);
}
