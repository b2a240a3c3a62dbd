/* Writes reports: the report and the latency report of a run, and JUnit XML and a summary for a suite. compare.h has
 * the figures of comparisons, and render.h turns JSON into pages. Pages need no network and no gnuplot. */
#pragma once

#include <jansson.h>
#include <stdio.h>

#include "checkers/checkers.h"
#include "history/figures/figures.h"
#include "history/rundb/rundb.h"

struct report_input {
    const struct run_info *run;
    const struct history *history;
    const struct check_result *checks;
    size_t checks_count;
    uint32_t nodes;
    const char *doc;            /* the scenario's description; may be NULL */
    const char *replay_command; /* the exact command that replays the run */
    const char *folder;         /* where report.html, plots and their data go */
    uint32_t plot_timeout_ms;   /* for all plots together; 0 means 60,000 */
    struct span span;           /* if set, the page has only the charts of this interval */
    uint64_t main_ns;           /* the length of the main phase; with 0, it ends with its last operation */
    struct rundb *rundb;        /* has the nodes' metrics; may be NULL */
    struct threshold threshold; /* of a latency report; without it, a summary has the run's own, and no outages */
};

/* Writes FOLDER/report.html and returns its path in `path`. Also writes the plots of latency, throughput, lag and
 * quantiles as .gp, .dat and .svg; `gnuplot latency.gp` in FOLDER redraws one. If plots are missing, it sets `warning`
 * and still returns 0. Returns -1 if the page cannot be written; an existing page is then left intact. */
[[nodiscard]] int report_html(const struct report_input *in, char *path, size_t path_size, struct error *warning,
                              struct error *e);

/* Describes when and how a run went wrong. If the run's folder has this file, the report shows it. */
#define EXPLANATION_FILE "explanation.json"
void report_explanation_text(const json_t *explanation, bool whole, struct buffer *out); /* for a terminal */
void report_filesystems_text(const json_t *result, struct buffer *out); /* one line on its key "filesystems" */
void report_contrast_findings(json_t *explanation); /* sums up its key "contrast" under "findings" */

struct outage {       /* the wait of a failed liveness check */
    struct span wait; /* it may end after the main phase; it includes the time that does not count */
    uint64_t overdue_ns;
    enum overdue {
        OVERDUE_AT,    /* the wait passed the limit at overdue_ns */
        OVERDUE_BY,    /* or earlier, because the time that counts is not just that of the wait */
        OVERDUE_IN_SUM /* only together with other waits; overdue_ns is its end */
    } overdue;
};
bool outage_of(const struct check_result *c, struct outage *out); /* false for any other result; `out` may be NULL */
/* Describes each outage and missed limit for a terminal. Returns a text that the caller frees, or NULL for none. */
char *report_outages_text(const struct report_input *in);

struct failure_story {   /* of the violation that decides a run; each text is owned, and may be NULL */
    char *title;         /* "Stale read on n3" */
    char *reason;        /* a plainer form of the check's reason */
    char *sentences;     /* what that lacks, such as the time and the fault; one on each line */
    bool lists_requests; /* the sentences have a row for each blamed operation */
};
struct failure_story report_story(const struct report_input *in); /* with in->rundb, it also quotes the logs */
void story_free(struct failure_story *s);

/* Writes a page for one checked history called `name`, with a picture of the counterexample if it is invalid. Returns
 * 0, or -1 with e set; an existing file is then left intact. */
[[nodiscard]] int report_counterexample(const char *path, const char *name, const struct history *h,
                                        const struct check_result *r, struct error *e);

/* Writes latency.html, latency.csv, plots and HdrHistogram logs into the folder of the first input. latency.lua says
 * what the caller puts into `report`; this adds the figures to each of its "runs". */
[[nodiscard]] int report_latency(const struct report_input *runs, json_t *report, struct error *warning,
                                 struct error *e);
/* Returns the main metrics of a latency report of one run; `harrow help report-json` describes the keys. */
json_t *latency_summary(const struct report_input *in);
struct threshold latency_threshold(const struct report_input *in); /* the run's own */
/* If a run's folder has this file, it is the summary of the baseline that the run was compared with. */
#define BASELINE_SUMMARY_FILE "baseline.json"
/* Returns why the latencies of a run say nothing about the system, as a temporary string; or NULL. */
const char *latency_worthless(const struct history *h, uint64_t main_ns);

enum case_result { CASE_PASSED, CASE_FAILED, CASE_ERROR, CASE_SKIPPED, CASE_RESULTS };
/* Returns a test case for the arrays below. `detail` says what happened and how to reproduce it, and may be NULL. The
 * caller may append the paths of reports to the member "reports". The summary shows a passed case only if its
 * member "notable" is true, and no case with "in_table", for which the table of its test stands. */
json_t *test_case_json(const char *file, const char *name, double seconds, enum case_result result, const char *detail);
/* `notes` is the key of that name in the result of a hunt or a suite, or NULL. */
[[nodiscard]] int report_junit(const char *path, const json_t *cases, const json_t *notes, struct error *e);
/* Appends to the file. `tests` is as reports/summary.lua describes it, or NULL. */
[[nodiscard]] int report_summary(const char *path, const json_t *cases, const json_t *notes, const json_t *tests,
                                 struct error *e);
void report_annotations(FILE *out, const json_t *cases, const json_t *notes);
const char *note_line(const json_t *note); /* its text, with the number of its runs */

/* Draws throughput and p99 latency over time as UTF-8 text of at most 14 lines and 78 columns, without gnuplot. */
void report_terminal_plot(const struct history *h, uint64_t main_ns, struct buffer *out);
/* Appends a table with the outcomes and the latencies of each kind of operation. */
void report_operation_table(const struct report_input *in, struct buffer *out);

/* Names a fault as a person would: "n4 cut off", "n2 killed". `nodes` counts the spare places, too. The text is
 * temporary, and may hold any bytes of the scenario's names. */
const char *fault_title(const struct history *h, const struct fault_record *f, uint32_t nodes);
const char *fault_further_parameters(const struct fault_record *f); /* those that its title lacks */
struct fault_role {                                                 /* of the nodes that a fault hit, when it began */
    uint32_t nodes; /* the leader if it hit that; or else its nodes if all were followers; 0 if no role is known */
    bool is_leader;
    /* These texts are temporary. */
    const char *names;  /* of those nodes */
    const char *phrase; /* such as "the kill of the leader"; NULL if the fault has no such name */
};
struct fault_role fault_role_of(const struct history *h, const struct fault_record *f, uint32_t nodes);
const char *fault_title_with_role(const struct history *h, const struct fault_record *f, uint32_t nodes);

/* Appends an operation as plain text, such as "read k1 -> 3". Of a long list, it prints only the ends. */
void op_print_briefly(const struct history *h, uint32_t op, struct buffer *out);

/* Lists at most `limit` changes that were not done, of those that history_changes returned. */
void report_changes(FILE *out, const json_t *changes, size_t limit);

/* These return temporary strings. They are valid until texts_free, which the functions above also call. */
const char *text_printf(const char *format, ...) PRINTF_LIKE(1, 2);
const char *csv_field(const char *text);
void texts_free(void);

/* Writes a temporary file and renames it, so that a reader sees either the old or the whole new file. */
[[nodiscard]] int file_replace(const char *path, const struct buffer *content, struct error *e);
