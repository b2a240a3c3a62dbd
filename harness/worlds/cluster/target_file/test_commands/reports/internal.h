/* What the readers of reports share; see reports.h. */
#pragma once

#include "harness/worlds/cluster/target_file/test_commands/reports/reports.h"

struct line {
    const char *text, *next; /* `text` follows the indentation */
    int indent, size;
};

#define EACH_LINE(l, all) for (struct line l = line_from(all); *l.text; l = line_from(l.next))

/* messages.c */
struct line line_from(const char *at);
bool line_begins(struct line l, const char *prefix);
const char *line_find(struct line l, const char *part);
bool has_utf_16_mark(struct bytes raw);
/* Keeps only the reason from `text`. The result is valid until the next call. */
struct failed_test *failed_tests_add(struct failed_tests *all, const char *test, const char *text);
struct failed_test *failed_tests_add_line(struct failed_tests *all, const char *test, struct line l);
void failed_tests_remove(struct failed_tests *all, size_t at);

/* output.c */
void read_early_ends(struct failed_tests *all, const char *output);

/* skips.c */
void skipped_tests_add(struct skipped_tests *all, const char *name, size_t size);

/* go_test.c */
void go_read_output(struct failed_tests *all, const char *output);
/* `log` has the lines of one failed test. It has no result if its process ended first. */
void go_read_log(struct failed_tests *all, const char *test, const char *log, bool has_result);
void go_remove_silent_parents(struct failed_tests *all, size_t first); /* among the failures from `first` on */
