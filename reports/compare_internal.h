/* Private to reports/: what the parts of a comparison share. compare.c has the table, compare_answer.c the ranking
 * and the sentences, and compare_page.c the page. */
#pragma once

#include "reports/compare.h"
#include "reports/internal.h"

const char *compare_figure(double value); /* at least three significant digits */
const char *compare_row_label(const struct compare_row *row);
const char *compare_verdicts(const struct compared_target *t); /* "19 valid, 1 invalid" */

struct compare_row compare_row_of(enum measure measure);
double *compare_values(const struct compare_row *row, const struct compared_target *t,
                       uint32_t *count); /* to be freed */

struct conditions {      /* of a comparison; they decide which figures can tell the targets apart */
    bool faults;         /* some began in the measured time */
    bool saturated;      /* a node's processor may limit the throughput */
    bool few_operations; /* too few for a p99 */
    bool mixed;          /* simulated time, with bundled and third-party targets */
};
struct conditions compare_conditions(const struct comparison *c);
bool compare_is_apt(const struct comparison *c, const struct compare_row *row);
struct ranking {
    uint32_t first; /* the target with the best median */
    /* Masks of targets. One that is neither best nor worse has a worse median, but its runs vary too much. */
    uint32_t measured, best, worse;
};
struct ranking compare_rank(const struct comparison *c, const struct compare_row *row, uint32_t among);

#define COMPARE_RUNS_MIN 4u /* of each target; fewer cannot tell a difference from noise */
const char *compare_list(const char *const *words, uint32_t count); /* "a, b and c" */
/* "2.41 ms", or "2.41 to 2.50 ms" if the medians of the targets in the mask differ. */
const char *compare_medians(const struct comparison *c, const struct compare_row *row, uint32_t targets);
/* Says who has `best` ("the lowest p99"), who comes next, and who is worst. Some target must be worse. */
void compare_print_claim(const struct comparison *c, const struct compare_row *row, const struct ranking *r,
                         const char *best, struct buffer *out);
/* Draws a bar for each target, and marks those in the mask as best. */
void compare_print_bars(struct buffer *out, const struct comparison *c, const struct compare_row *row, uint32_t marked);
enum verdict compare_worst(const struct comparison *c); /* runs that were not done are unknown */

/* `setup` and `body` are HTML. The banner names the seeds of the target `t`. */
void compare_print_banner(struct buffer *out, enum verdict verdict, const char *setup, const struct compared_target *t,
                          const char *body, const char *command);
/* Saves FOLDER/compare.html. Sets `warning` if `why` says that plots are missing. */
int compare_page_save(struct buffer *page, const char *folder, const struct error *why, struct error *warning,
                      struct error *e);
