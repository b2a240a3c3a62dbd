/* A cause says how a run failed, without keys, values, nodes or times. Its id is "CHECK/KIND", such as
 * "linearizable/stale-read", and each kind is a row of causes.def. Some kinds are followed by ": " and a detail from
 * the system under test, as in "exits/crash: log.c in append: SIGSEGV". On a target with services, the id begins with a
 * location, such as "in db: ". harrow compares only ids, and shows them with their titles. */
#pragma once

#include "base/base.h"

enum cause_kind {
#define CAUSE(constant, ...) CAUSE_##constant,
#include "base/causes.def"
#undef CAUSE
    CAUSE_KINDS
};

extern const struct cause_row {
    const char *id, *title;
    const char *wording; /* by which 0.6.0 stored the kind; NULL for a later kind */
} cause_rows[CAUSE_KINDS];

constexpr size_t CAUSE_BYTES = 352; /* an id, with its location and its detail */

struct cause_text {
    char text[CAUSE_BYTES + 64];
};

/* Like snprintf, but a text that is cut ends with a hash of all of it, so that different causes stay different. */
void format_cause(char *text, size_t size, const char *format, ...) PRINTF_LIKE(3, 4);
/* Writes the id of a crash, whose place loses its line numbers and addresses. */
void format_crash(char id[CAUSE_BYTES], const char *check, enum cause_kind kind, const char *place);
size_t cause_detail_bytes(enum cause_kind kind); /* the room for a detail that is taken from a log */
/* Returns a copy of the name of a crash without its line numbers, and optionally without its addresses. Both change
 * with each edit of the program. "log.c:63 in append, from server+0x1a2b" becomes "log.c in append, from server". */
char *without_positions(const char *name, bool drops_addresses);
bool has_line_and_message(const char *name); /* whether a message follows the first line number */

/* These also accept a text that is not an id. It has no title and no detail, and is its own label. */
const char *cause_title(const char *id);                  /* of a user's own cause, its words within `id` */
const char *cause_detail(const char *id);                 /* "" if there is none */
struct cause_text cause_label(const char *id);            /* for people: "linearizable/stale-read (Stale read)" */
bool cause_is_named_in(const char *id, const char *text); /* whether the text contains the id's "CHECK/KIND" */
/* Whether a failure with this id has the wanted cause. The id of an outage may end with the leader's answer, which a
 * cause from an earlier release lacks. */
bool cause_matches(const char *id, const char *wanted);

/* Runs and regression tests of 0.6.0 have no ids, but *wordings* such as "linearizable: a read returned an old value".
 * Returns the id of such a stored cause. Any other text stays as it is. */
struct cause_text cause_of_wording(const char *stored);
