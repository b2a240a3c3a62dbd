/* The lines that the nodes' programs printed, with the time at which harrow saw them. A node's own timestamps may be
 * skewed, and differ in format. A run with a folder writes the lines of all nodes to LOGS_FILE:
 *
 *       11.950123 n2 the line
 *       11.950200 n3/sentinel a line of a named program
 *           start n1 a line from before the run began */
#pragma once

#include <stdio.h>

#include "history/history.h"

#define LOGS_FILE "logs.txt"
#define LOG_LINE_BYTES_MAX 2000u /* a longer line is cut, and ends with an ellipsis */

struct log_line {
    uint64_t time_ns;    /* 0 before the run began */
    uint8_t node;        /* NODE_NONE for a line of the scenario */
    const char *program; /* "" if the node has only one; LOG_OF_HARROW for what harrow itself noted */
    const char *text;    /* without its newline; may hold any byte but NUL */
};
#define LOG_OF_HARROW "harrow"

struct logs { /* zero-initialise */
    struct log_line *lines;
    size_t count, capacity;
    size_t left_out; /* lines of the file that are damaged, or beyond the limit of memory */
    bool has_file;   /* false for the bundled protocols in the simulator, and for runs of earlier releases */
    struct arena arena;
};

/* Reads the folder's LOGS_FILE, if there is one, and the history's SAMPLE_LOGs, in the order of time. Either argument
 * may be NULL. */
void logs_load(struct logs *logs, const char *folder, const struct history *h);
void logs_add(void *logs, const struct log_line *line); /* copies the line; fits observers.on_log_line */
void logs_free(struct logs *logs);
void log_line_write(FILE *out, const struct log_line *line);
void log_kind(const char *text, struct buffer *out); /* prints the words of the text, without numbers and ids */
uint64_t log_pattern(const struct log_line *line);   /* a hash of the program and the text, without numbers and ids */
