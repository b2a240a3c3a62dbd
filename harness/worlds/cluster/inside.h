/* A look inside third-party nodes: harrow follows the files that their programs write. See docs/inside.md.
 *   inside.c      follows the files, and finds failures and moments in the logs
 *   assertions.c  reads the lines of the Antithesis SDKs
 * The functions that take a cluster do nothing for a bundled protocol. */
#pragma once

#include "harness/worlds/cluster/internal.h"

int inside_open(struct cluster *c, struct error *e);
void inside_close(struct cluster *c);
/* Call it before each start of a program. Follows its log and its assertions, and returns `env` with the variables of
 * the SDKs. The caller frees the array. */
const char **inside_follow(struct cluster *c, uint8_t node, uint8_t program, const char *const *env);
void inside_read(struct cluster *c);                 /* handles all new lines */
void inside_read_before_fault(struct cluster *c);    /* the same, but dates them before the present */
void inside_skip(struct cluster *c, uint32_t nodes); /* drops what these nodes wrote while they lost power */
void inside_finish(struct cluster *c);               /* reads the rest, at the end of a run */

int inside_wake_at_moment(struct world *w, const char *moment, uint32_t nodes, uint64_t tag, struct error *e);
void inside_on_moment(struct cluster *c, uint8_t node, const char *moment);
/* A node program also has the moments that consist of an event and a message's type, or a part of a log line. They
 * count only while a nemesis waits for them. */
#define EVENT_SENDS "it sends "
#define EVENT_GETS "it gets "
#define EVENT_LOGS "it logs "
void inside_on_event(struct cluster *c, uint8_t node, const char *event, struct bytes text);
void inside_poll(struct cluster *c); /* handles TIMER_LOGS, and each step of simulated time */

/* Adds a failure at the current time. It copies the text, and replaces its control characters. */
void inside_add_failure(struct cluster *c, struct node_failure f, const char *text);
void assertions_on_line(struct cluster *c, uint8_t node, struct bytes line);
