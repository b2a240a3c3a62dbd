/* What the files of reports/ share: escaping, latencies, and the figures of comparisons. */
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
static inline uint64_t fault_end_ns(const struct fault_record *f, uint64_t end_ns) {
    return f->end_ns < end_ns ? f->end_ns : end_ns;
}
static inline double seconds(uint64_t ns) {
    return (double)ns / (double)NS_PER_S;
}
/* The smallest 1, 2 or 5 times a power of ten nanoseconds that cuts span into at most `parts`. */
uint64_t nice_step(uint64_t span, uint32_t parts);

/* latency_percentiles.c */
struct due_operation {
    uint64_t due_ns, sent_ns, latency_ns; /* without an answer, the latency is a lower bound */
    uint32_t process, region;             /* the caller sets the region */
    uint16_t f;
    bool answered;
};
struct due_operations {        /* of the main phase */
    struct due_operation *ops; /* those that were sent, in the order in which they were due */
    size_t count;
    uint64_t unsent, unsent_from_ns, main_ns;
    uint64_t *sorted; /* the memory of the last struct latencies */
};
void due_operations_init(struct due_operations *d, const struct history *h, uint64_t main_ns);
void due_operations_free(struct due_operations *d);

#define LATENCY_ALL UINT32_MAX
struct latency_group {
    uint32_t f, region; /* or LATENCY_ALL */
};
/* An interval has the operations that were due in it. The start has only those of them that were also sent in it, and
 * the rest of the run has all others. */
enum latency_phase { PHASE_INTERVAL, PHASE_START, PHASE_REST };
struct latencies {
    uint64_t count, answered, failed, unsent; /* the first is the sum of the others */
    const uint64_t *answered_ns, *failed_ns;  /* sorted; valid until the next call of latencies_of */
    uint64_t unsent_least_ns, unsent_most_ns;
};
struct latencies latencies_of(struct due_operations *d, struct latency_group g, struct span when,
                              enum latency_phase phase);
uint64_t latencies_up_to(const struct latencies *l, uint64_t ns);     /* counts those of at most ns */
uint64_t latencies_at_rank(const struct latencies *l, uint64_t rank); /* from 1 to l->count */
struct percentile latencies_percentile(const struct latencies *l, uint32_t permille);

/* hdr_log.c. `sorted` has at least one latency; `tag` may be "". */
void hdr_print_header(struct buffer *out, int64_t start_s);
void hdr_print_interval(struct buffer *out, const char *tag, struct span when, const uint64_t *sorted, size_t count);

/* latency_caveats.c */
uint64_t report_main_ns(const struct report_input *in);
bool latency_is_supported(uint64_t operations, uint32_t permille);
json_t *latency_notes(const struct history *h, uint64_t main_ns); /* an array of sentences */

/* Runs `gnuplot -d script` in the folder, and kills it after the timeout. */
int gnuplot_run(const char *folder, const char *script, uint64_t timeout_ms, struct error *e);

/* failover.c */
struct failover {           /* after one fault; MEASURE_NEVER for what did not happen in the main phase */
    uint64_t answered_ns;   /* when the first write that was sent after the fault's start was answered */
    uint64_t ready_ns;      /* when it would have been answered if no client had waited for its timeout */
    uint64_t new_leader_ns; /* from the fault's start until a node became the leader, before the next fault */
};
struct failover *failovers_find(const struct measure_input *in); /* one for each fault; the caller frees them */
/* A leader that only begins another term is not new, unless it has restarted. */
bool sample_is_new_leader(const struct history *h, const struct sample *s);

/* measure.c and latency_parts.c */
bool measure_is_committed(const struct measure_input *in, uint32_t op); /* answered, and in the measured time */
void measure_parts(const struct measure_input *in, struct measured *out);
