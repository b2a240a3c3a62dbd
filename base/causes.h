/* A cause says how a run failed, without keys, values, nodes or times. Its id is "CHECK/KIND", such as
 * "linearizable/stale-read", and each kind is a row of causes.def. Some kinds are followed by ": " and a detail from
 * the system under test, as in "exits/crash: log.c in append: SIGSEGV". On a target with services, the id begins with a
 * location, such as "in db: ".
 *
 * harrow compares only ids, and shows them with their titles. Earlier releases had no ids, so users' files and stored
 * runs may have the cause's *wording* instead: "linearizable: a read returned an old value". The id determines it. */
#pragma once

#include "base/base.h"

enum cause_kind {
#define CAUSE(constant, ...) CAUSE_##constant,
#include "base/causes.def"
#undef CAUSE
    CAUSE_KINDS
};

extern const struct cause_row {
    const char *id, *title, *wording;
} cause_rows[CAUSE_KINDS];

/* The wordings of long causes depend on the first two sizes, so these never change. */
#define ANOMALY_BYTES 232u /* the wording of a kind, with the place of a crash, its caller and its assertion */
#define WORDING_BYTES 256u /* the same with the location and the check */
#define CAUSE_BYTES 352u   /* an id, which must have room for the whole detail of a wording */

struct cause_text {
    char text[CAUSE_BYTES + 64];
};

/* Like snprintf, but a text that is cut ends with a hash of all of it, so that different causes stay different. */
void format_cause(char *text, size_t size, const char *format, ...) PRINTF_LIKE(3, 4);
struct cause_text cause_kind_wording(enum cause_kind kind, const char *detail); /* without a location or a check */

/* These also accept a text that is not an id, such as a wording. It has no title, and is its own wording and label. */
const char *cause_title(const char *id);
struct cause_text cause_wording(const char *id);
struct cause_text cause_label(const char *id);            /* for people: "linearizable/stale-read (Stale read)" */
bool cause_is(const char *id, const char *stored);        /* `stored` is an id or a wording */
bool cause_is_named_in(const char *id, const char *text); /* whether the text contains the id's "CHECK/KIND" */
