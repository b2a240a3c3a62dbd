/* Declares the exit statuses, the interrupt handling and the JSON output that all commands share. */
#pragma once

#include <jansson.h>
#include <signal.h>

#include "checkers/checkers.h"
#include "reports/render.h"

/* These exit statuses are the same as Jepsen's. */
#define EXIT_VALID 0
#define EXIT_INVALID 1
#define EXIT_UNKNOWN 2
#define EXIT_USAGE 254
#define EXIT_INTERNAL 255
int verdict_status(enum verdict v);

#define ARGUMENTS_MAX 256u

/* How often ^C or SIGTERM arrived. The first stops the work cleanly, the second also skips slow steps (settling,
 * reports), and the third kills harrow. */
extern volatile sig_atomic_t interrupt_count;
/* As observers.interrupts of a run that is useless unless it is complete: the first signal counts twice. */
extern volatile sig_atomic_t interrupt_at_once;
void catch_interrupts(void);

/* Returns a string that keeps bytes that are not UTF-8 until it is printed as JSON; null for NULL. */
json_t *result_text(const char *text);

/* These print `root` or write it to a file. They remove its unprinted parts, and add harrow's version to an object. */
void result_print_json(json_t *root);
[[nodiscard]] int result_write_json(const char *path, json_t *root, struct error *e);
/* Checks that a file can be written. Commands call it first, so that no result is lost later. */
[[nodiscard]] int result_check_writable(const char *path, struct error *e);
/* Closes a file that a command has written. If a write failed, or if it is not `complete`, removes the file, so that
 * nobody takes it for a whole one. */
[[nodiscard]] int result_close(FILE *file, const char *path, bool complete, struct error *e);
