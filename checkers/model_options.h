/* Options of a model. They follow its name, as in "semaphore:permits=3", on the command line and in the library. A
 * check defines each of its options once, lists it in its row of the registry, and reads it with option_value. */
#pragma once

#include "history/history.h"

#define MODEL_OPTIONS_MAX 8
#define YES_OR_NO "no yes" /* option_value is then 0 or 1 */

struct model_option {
    const char *name, *doc;
    const char *words;    /* the values, separated by spaces; NULL for a number */
    uint32_t min, max;    /* the range of a number */
    const char *fallback; /* the default, as a user would write it; NULL if the option is unset by default */
    bool always_named;    /* the verdict names the default, too */
};
/* A check has these three if its row sets takes_initial, takes_consistency or measures_time. */
extern const struct model_option initial_option, consistency_option, time_unit_option;

struct check_options;
struct check_result;
struct checker;

/* Returns the number, or the index of the word; 0 if the option is unset. o may be NULL. */
uint32_t option_value(const struct check_options *o, const struct model_option *option);
bool option_given(const struct check_options *o, const struct model_option *option);
void option_print_values(const struct model_option *option, struct buffer *out); /* "no or yes" */

const struct model_option *checker_option(const struct checker *c, size_t i); /* NULL past the last one */
/* Checks the options that follow the first colon of `model`, and adds them to o, which then points into `model` and
 * into the strings of h. */
[[nodiscard]] int model_options_parse(const struct checker *c, const char *model, struct history *h,
                                      struct check_options *o, struct error *e);
/* Adds the options that a verdict depends on to its reason: "(with permits=3, depth=2)". */
void result_name_options(const struct checker *c, const struct history *h, const struct check_options *o,
                         struct check_result *out);
/* Runs a check that measures time, after converting the times of the history to nanoseconds. */
void check_in_time_unit(const struct checker *c, const struct history *h, const struct check_options *o,
                        struct check_result *out);

/* Prints a small history that the check accepts, as JSON lines. */
void checker_print_example(const struct checker *c, struct buffer *out);
/* Prints the operations, the options and the example of a check. */
void checker_describe(const struct checker *c, struct buffer *out);
/* These set e to a refusal: no check has this name, or none understands this history. They return -1. */
int refuse_check_name(const char *model, struct error *e);
int refuse_history(const struct history *h, bool consistency, struct error *e);
