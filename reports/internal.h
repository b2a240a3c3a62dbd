/* What the files of reports/ share: escaping, HdrHistogram logs, caveats on latencies, and gnuplot. */
#pragma once

#include "base/version.h"
#include "reports/compare.h"
#include "reports/reports.h"

const char *text_or(const char *text, const char *fallback); /* fallback for NULL and "" */
/* These return temporary strings, like text_printf. */
struct bytes text_keep(struct buffer *b);  /* takes the contents of b, and adds a NUL */
const char *text_finish(struct buffer *b); /* the same, as a string */
/* Escapes text for HTML and quoted attributes, and makes control characters, bidirectional characters and invalid UTF-8
 * visible. If the text is longer than bytes_max, a note replaces its middle. */
const char *html_clip(struct bytes text, size_t bytes_max);
const char *html(const char *text); /* at most 32 KiB; NULL is "" */
/* Appends a JSON string that is safe inside a script element, and shows the same characters as html_clip. It ends with
 * an ellipsis after bytes_max bytes of output; then the result is true. */
bool script_string(struct buffer *out, struct bytes text, size_t bytes_max);
/* Takes one code point off the front; U+FFFD (and one byte) where the bytes are not UTF-8. */
uint32_t utf8_take(struct bytes *b);
bool character_misleads(uint32_t c); /* it is invisible or changes the direction of text, and is no ASCII control */

uint64_t history_end_ns(const struct history *h); /* the last moment anything was observed; at least 1 ms */

/* marks.c */
struct marks { /* each counts runs */
    uint32_t at_least, timeout, too_few, unsupported;
};
struct marks marks_of_metric(enum measure measure, double value, struct client_effects effects,
                             const struct measured *m);
const char *marks_text(struct marks sum, uint32_t runs); /* temporary */

/* hdr_log.c. `sorted` has at least one latency; `tag` may be "". */
void hdr_print_header(struct buffer *out, int64_t start_s);
void hdr_print_interval(struct buffer *out, const char *tag, struct span when, const uint64_t *sorted, size_t count);

/* latency.c */
#define ALL_REQUESTS ((struct latency_group){LATENCY_ALL, LATENCY_ALL})
struct run_requests { /* what all latencies of a run's reports come from */
    struct measure_input input;
    struct due_operations due;
    struct arena regions;
};
void run_requests_init(struct run_requests *r, const struct report_input *in); /* in->run may be NULL */
void run_requests_free(struct run_requests *r);
struct latencies latencies_after_start(struct run_requests *r, struct latency_group g);
/* Returns pairs of n and the latency in ms that one in n requests exceeds. */
json_t *latency_curve_json(const struct latencies *l);

json_t *latency_limits_json(const struct report_input *in); /* limits.c */

/* latency_details.c */
json_t *latency_slowest_json(const struct run_requests *r);
json_t *latency_over_time_json(const struct run_requests *r, uint64_t step_ns);

/* latency_caveats.c */
bool latency_is_supported(uint64_t operations, uint32_t permille);
json_t *latency_notes(struct run_requests *r, const struct measured *m); /* an array of sentences */

#define GNUPLOT_PLOTS_MAX 8u
/* Runs one gnuplot in the folder for all the scripts NAME.gp, and kills it after the timeout. Each script must draw
 * NAME.svg, which must not exist yet. */
[[nodiscard]] int gnuplot_run(const char *folder, const char *const *names, size_t count, uint64_t timeout_ms,
                              struct error *e);

/* diagnosis.c */
bool has_diagnosis(const struct check_result *c);
json_t *diagnosis_json(const struct history *h, const struct check_result *c, uint32_t places); /* or null */
