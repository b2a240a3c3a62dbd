/* Writes the record of one source file in the format that both LCOV 1 and LCOV 2 read.
 *
 * That format has only the first line of a function. In C and C++, LCOV 2 assumes that a function lasts until the next
 * one begins, and refuses the whole file unless exactly the functions that ran have a line that was reached. Optimized
 * code breaks this rule in three ways:
 *
 *   - A function ran only where it is inlined. So it counts as run if its first line was reached.
 *   - A function that did not run is followed by reached lines of one that is always inlined, or that encloses it. An
 *     extra entry, "(code from line N)", ends the function there.
 *   - A function ran, but its first line did not, as that is inlined code in one of its branches. It is left out. */
#include "harness/coverage/internal.h"

#include <stdio.h>
#include <stdlib.h>

struct function_list {
    struct buffer *out;
    unsigned found, hit;
    bool is_in_unreached; /* LCOV 2 counts the current line for a function that did not run */
};

static int order_functions(const void *a, const void *b) {
    const struct lcov_function *x = a, *y = b;
    return x->line != y->line ? order_u32(&x->line, &y->line) : strcmp(x->name, y->name);
}

static void write_function(struct function_list *l, uint32_t line, const char *name, bool has_run) {
    buffer_printf(l->out, "FN:%u,%s\nFNDA:%d,%s\n", line, name, has_run, name);
    l->found++;
    l->hit += has_run;
}

/* The functions of one line, such as the instances of a template, are one to LCOV 2. It has run if any of them has. */
static void write_functions_at(struct function_list *l, struct lcov_line line, const struct lcov_function *first,
                               const struct lcov_function *end) {
    bool ran_only_inlined = line.is_reached;
    for (const struct lcov_function *f = first; f < end; f++) ran_only_inlined &= !f->has_run;

    for (const struct lcov_function *f = first; f < end; f++) {
        if (f->has_run && !line.is_reached) continue;
        write_function(l, line.number, f->name, f->has_run || ran_only_inlined);
        if (!strstr(f->name, "{lambda(")) l->is_in_unreached = !line.is_reached; /* a lambda ends no function */
    }
}

static void end_unreached_function(struct function_list *l, uint32_t line) {
    char name[32];
    snprintf(name, sizeof name, "(code from line %u)", line);
    write_function(l, line, name, true);
    l->is_in_unreached = false;
}

static void write_c_functions(struct function_list *l, const struct lcov_function *f, size_t count,
                              const struct buffer *lines) {
    for (size_t i = 0, first = 0, end; i < COUNT_IN(lcov_line, *lines); i++, first = end) {
        struct lcov_line line = ITEMS_OF(lcov_line, *lines)[i];
        while (first < count && f[first].line < line.number) first++;
        for (end = first; end < count && f[end].line == line.number;) end++;
        if (end > first) write_functions_at(l, line, f + first, f + end);
        if (line.is_reached && l->is_in_unreached) end_unreached_function(l, line.number);
    }
}

void lcov_write_file(struct buffer *out, const char *path, struct buffer *functions, const struct buffer *lines) {
    struct lcov_function *f = ITEMS_OF(lcov_function, *functions);
    const struct lcov_line *line = ITEMS_OF(lcov_line, *lines);
    size_t functions_count = COUNT_IN(lcov_function, *functions), lines_count = COUNT_IN(lcov_line, *lines);
    if (functions_count) qsort(f, functions_count, sizeof *f, order_functions);

    const char *extension = strrchr(path, '.');
    bool is_c = !extension || (strcmp(extension, ".go") != 0 && strcmp(extension, ".rs") != 0);
    struct function_list list = {out};
    buffer_printf(out, "TN:\nSF:%s\n", path);
    if (is_c)
        write_c_functions(&list, f, functions_count, lines);
    else
        for (size_t i = 0; i < functions_count; i++) write_function(&list, f[i].line, f[i].name, f[i].has_run);
    buffer_printf(out, "FNF:%u\nFNH:%u\n", list.found, list.hit);

    size_t reached = 0;
    for (size_t i = 0; i < lines_count; i++) {
        buffer_printf(out, "DA:%u,%d\n", line[i].number, line[i].is_reached);
        reached += line[i].is_reached;
    }
    buffer_printf(out, "LF:%zu\nLH:%zu\nend_of_record\n", lines_count, reached);
}
