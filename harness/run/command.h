/* Declares the exit statuses, the interrupt handling and the JSON output that all commands share. */
#pragma once

#include <jansson.h>
#include <signal.h>

#include "base/base.h"

/* These exit statuses are the same as Jepsen's. */
#define EXIT_VALID 0
#define EXIT_INVALID 1
#define EXIT_UNKNOWN 2
#define EXIT_USAGE 254
#define EXIT_INTERNAL 255

#define ARGUMENTS_MAX 256u

/* How often ^C or SIGTERM arrived. The first stops the work cleanly, the second also skips slow steps (settling,
 * reports), and the third kills harrow. */
extern volatile sig_atomic_t interrupt_count;
void catch_interrupts(void);

/* These print `root` or write it to a file. If `root` is an object, they add harrow's version to it. */
void result_print_json(json_t *root);
int result_write_json(const char *path, json_t *root, struct error *e);
