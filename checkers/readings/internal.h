/* What the files of this directory share; readings.h has the overview. */
#pragma once

#include "checkers/explanations/phrase.h"
#include "checkers/internal.h"
#include "checkers/readings/readings.h"
#include "history/formats/origin.h"

struct reading {
    char *condition, *rules; /* as in struct remedy */
    bool forgives_unwritten; /* an operation that saw a value which nobody wrote counts as unknown */
};

/* When a question leaves no verdict, from the weakest claim to the strongest. */
enum doubt {
    DOUBT_NEVER,        /* if another reading makes an invalid history valid, that is a remark */
    DOUBT_IF_CURED,     /* another reading makes an invalid history valid */
    DOUBT_IF_REVERSED,  /* that, or it makes a valid history invalid */
    DOUBT_IF_DIFFERENT, /* another reading gives any other verdict, or cannot be checked in time */
    DOUBT_ALWAYS        /* harrow cannot list all readings */
};

#define READINGS_MAX 12u
struct question {
    char *text; /* what is open, with its line */
    enum doubt doubt;
    struct reading first; /* confirms what harrow has assumed; `rules` is NULL if no rule can */
    struct reading others[READINGS_MAX];
    uint32_t others_count;
};

#define QUESTIONS_MAX 20u
struct inquiry {
    const struct file_judge *judge;
    const struct history *h;
    enum verdict verdict; /* of the first reading */
    struct budget budget;
    struct history *records; /* see inquiry_records */
    struct error unreadable; /* why the file cannot be read again, or "" */
    struct question questions[QUESTIONS_MAX];
    uint32_t count;
};
/* Returns the same history with the text of each record, or NULL. It costs another import. */
const struct history *inquiry_records(struct inquiry *q);
bool inquiry_has_rule(const struct inquiry *q, enum field_role role);
bool inquiry_is_open(const struct inquiry *q); /* some reading could take the verdict away */
/* Whether the user has named the outcome, and the file is too large to search it for a second one. */
bool inquiry_knows_outcome(const struct inquiry *q);

void ask_questions(struct inquiry *q); /* calls those of the following that can matter for the verdict */
void ask_for_starts(struct inquiry *q);
void ask_about_durations(struct inquiry *q);
void ask_for_order(struct inquiry *q);
void ask_for_values(struct inquiry *q);
void ask_for_unfinished_values(struct inquiry *q);
void ask_about_changed_values(struct inquiry *q);
void ask_about_wrappers(struct inquiry *q);
void ask_about_amounts(struct inquiry *q);
void ask_for_keys(struct inquiry *q);
void ask_about_absent_keys(struct inquiry *q);
void ask_about_cas_answers(struct inquiry *q);
void ask_about_refusals(struct inquiry *q);
void ask_for_outcomes(struct inquiry *q);

struct question *question_ask(struct inquiry *q, enum doubt doubt, char *text); /* takes over the text */
void question_offer(struct question *question, char *condition, char *rules);   /* takes over both texts */
void question_confirm(struct question *question, const char *condition, const char *rules);

#define SAMPLE_OPS 2000u      /* enough to see what a field is like; the import tests the rest */
#define REMARK_OPS_MAX 20000u /* a mere remark must not slow down the check of a larger history */
uint32_t sample_size(const struct history *h);
struct phrase name_in_file(const struct history *h, uint32_t op);
/* Returns how many different values the field has in the invocations, or 0 if one of them lacks it. */
uint32_t count_field_values(const struct history *h, const char *path);

void remedy_add(struct remedies *r, const char *condition, const char *rules, enum verdict verdict);
struct phrase show_options(const char *rules);                        /* "--field a=b --field 'c=d e'" */
struct phrase show_pattern(const char *text);                         /* a word for a rule that matches this text */
void collect_written(const struct history *h, struct map64 *written); /* the value_hash of each written scalar */
void remark_on_failures(const struct inquiry *q, struct check_result *out);
/* Whether the times contradict the order of a history from Jepsen that is too large to check in both orders. */
bool keeps_order_unasked(const struct history *h);

/* Lists the fields of records that have no meaning for harrow (unused_fields.c). */
#define PATHS_MAX 24u
struct paths {
    char all[PATHS_MAX][120];
    uint32_t count;
};
enum path_kinds {
    PATHS_UNUSED = 1, /* the fields that the import has ignored, and their parts */
    PATHS_INSIDE = 2, /* the parts of `value` and `result` */
    PATHS_SCALAR = 4  /* only numbers, strings and the like */
};
void paths_collect(struct paths *p, const struct history *h, uint32_t record, enum path_kinds kinds);
struct record_text field_at(const struct history *h, uint32_t record, const char *path);
/* These return the field from which the import took it. */
const char *source_of_argument(const struct history *h, uint32_t op);
const char *source_of_result(const struct history *h, uint32_t op);
struct bytes function_in_file(const struct history *h, uint32_t op); /* before any renaming */
