/* What the files of reports/ share: text (escaping, numbers, files), series (the data of plots, computed from a
 * history), and the sections of a page, which append to one buffer.
 *
 * Every text from a run (keys, values, errors, names, logs) is escaped by html_clip, so it can never become markup.
 * Every table and chart has a limit below, and says what it omitted. */
#pragma once

#include "base/version.h"
#include "reports/compare.h"
#include "reports/reports.h"

#define CHART_WIDTH 1120
#define CHART_LEFT 140
#define CHART_RIGHT 1104
#define CHART_TICKS_MAX 10u
#define CHECK_ROWS_MAX 200u        /* rows of the table of checks */
#define FAILURES_SHOWN_MAX 5u      /* checks whose operations are shown in full */
#define OP_ROWS_MAX 100u           /* rows of one table of operations */
#define LANE_OPS_MAX 60u           /* bars of one lane chart */
#define FAULT_ROWS_MAX 40u         /* fault names in their table */
#define NODE_ROWS_MAX 32u          /* nodes in the timeline */
#define CHANGE_ROWS_MAX 200u       /* changes of members in their table */
#define LOSS_ROWS_MAX 200u         /* files that power losses changed */
#define FUNCTION_ROWS_MAX 24u      /* functions in the table of latencies */
#define FILES_MAX 100u             /* links to artifacts */
#define VALUE_BYTES_MAX 240u       /* one key, value or error in a table */
#define TEXT_BYTES_MAX (32u << 10) /* one explanation or detail */
#define SOURCE_BYTES_MAX (128u << 10)
#define SCATTER_POINTS_MAX 4000u                      /* as SVG about 100 bytes each */
#define BINS_MAX 240u                                 /* of throughput and of latency quantiles over time */
#define CURVES_MAX 8u                                 /* in one plot: as many as the palette has colours for */
#define SHADES_MAX 200u                               /* faults in one lane chart */
#define LATE_BANDS_MAX (CHART_RIGHT - CHART_LEFT + 1) /* stretches in which harrow was late, in one plot */
#define LATE_ROWS_MAX 10u                             /* rows for the worst late windows */
#define LINK_ROWS_MAX 300u                            /* directed links */

const char *text_or(const char *text, const char *fallback); /* fallback for NULL and "" */
/* These return temporary strings, like text_printf. */
struct bytes text_keep(struct buffer *b);              /* takes the contents of b, and adds a NUL */
const char *text_finish(struct buffer *b);             /* the same, as a string */
const char *count_text(uint64_t count);                /* "1,234,567" */
const char *duration_text(uint64_t ns);                /* "1.25 s", "3.4 ms" */
const char *time_label(uint64_t ns, uint64_t step_ns); /* of a tick on an axis with this step */
struct time_unit {
    uint64_t ns;
    const char *name;
};
struct time_unit time_unit_of(uint64_t ns); /* the largest that is not above ns */
/* Escapes text for HTML and quoted attributes, and makes control characters, bidirectional characters and invalid UTF-8
 * visible. If the text is longer than bytes_max, a note replaces its middle. */
const char *html_clip(struct bytes text, size_t bytes_max);
const char *html(const char *text);                            /* at most TEXT_BYTES_MAX; NULL is "" */
const char *html_value(const char *text);                      /* at most VALUE_BYTES_MAX */
const char *html_string(const struct history *h, uint32_t id); /* html_value of an interned text */
const char *html_duration(uint64_t ns);                        /* with a non-breaking space before the unit */
/* Appends a JSON string that is safe inside a script element, and shows the same characters as html_clip. It ends with
 * an ellipsis after bytes_max bytes of output; then the result is true. */
bool script_string(struct buffer *out, struct bytes text, size_t bytes_max);
/* Takes one code point off the front; U+FFFD (and one byte) where the bytes are not UTF-8. */
uint32_t utf8_take(struct bytes *b);
bool character_misleads(uint32_t c); /* it is invisible or changes the direction of text, and is no ASCII control */
/* Returns the fault's colour if it has the form "#rrggbb", and otherwise grey, so that it is safe in styles and
 * scripts. */
const char *fault_colour(const struct history *h, const struct fault_record *f);

const char *node_name(uint8_t node);

uint64_t history_end_ns(const struct history *h); /* the last moment anything was observed; at least 1 ms */
static inline uint64_t fault_end_ns(const struct fault_record *f, uint64_t end_ns) {
    return f->end_ns < end_ns ? f->end_ns : end_ns;
}
static inline double seconds(uint64_t ns) {
    return (double)ns / (double)NS_PER_S;
}
/* The smallest 1, 2 or 5 times a power of ten nanoseconds that cuts span into at most `parts`. */
uint64_t nice_step(uint64_t span, uint32_t parts);

struct late { /* a window of LATE_WINDOW_NS in which harrow itself was late */
    uint64_t start_ns, late_ns, dropped;
};

struct view { /* what every section needs, computed once */
    const struct report_input *in;
    const struct run_info *run;
    const struct history *h;
    uint64_t end_ns;
    struct span shown;                  /* the interval that the charts show */
    const struct check_result *culprit; /* the first of the worst checks that did not pass, or NULL */
    bool has_window;                    /* the culprit names operations, which lie within `window` */
    struct span window;
    /* What the charts mark red: the window, or each operation where the window is most of the run. */
    struct span marks[LANE_OPS_MAX];
    uint32_t marks_count;
    json_t *options, *explanation; /* may be NULL */
    bool real_time;                /* the run was in real time, so harrow may have been late */
    struct late *late;
    uint32_t late_count; /* windows, in order of time */
    struct span bands[LATE_BANDS_MAX];
    uint32_t bands_count; /* bands are the late windows, with adjacent ones merged */
};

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
const char *latency_marks(bool at_least, bool unsupported);       /* "+", "*", both or "" */
json_t *latency_notes(const struct history *h, uint64_t main_ns); /* an array of sentences */
void latency_print_caveats(struct buffer *page, const struct report_input *in);
void latency_print_worthless(struct buffer *page, const struct report_input *in); /* only if they are */

void view_init(struct view *v, const struct report_input *in);
void view_free(struct view *v);
static inline uint64_t shown_ns(const struct view *v) {
    return v->shown.end_ns - v->shown.start_ns;
}
static inline bool is_shown(const struct view *v, uint64_t start_ns, uint64_t end_ns) {
    return start_ns <= v->shown.end_ns && end_ns >= v->shown.start_ns;
}

/* gnuplot.c. All plots share one style, save their script and data, and follow the page's colour scheme. */
struct plot {
    const char *name; /* of its files, without suffix: letters, digits and _ */
    int height;
    bool over_time;                       /* gets the page's cursor */
    bool png;                             /* is drawn as NAME.png, too */
    struct span when;                     /* of its time axis */
    struct buffer settings, curves, data; /* what makes it differ from other plots */
    uint64_t least_ns, most_ns;           /* the range of the values passed to plot_ms */
    int width;                            /* 0: CHART_WIDTH */
};
double plot_ms(struct plot *p, uint64_t ns);               /* milliseconds, for an axis of latencies */
void plot_latency_axis(struct plot *p, char axis);         /* a logarithmic 'x' or 'y' axis that covers that range */
void plot_curve(struct plot *p, const char *curve);        /* adds a curve to gnuplot's `plot` command */
void plot_time_axis(struct plot *p, const struct view *v); /* with the shades of faults */
/* Shades an interval of time in the background. */
void plot_shade(struct plot *p, double from_s, double to_s, const char *colour, double opacity);
const char *plot_name(const char *name); /* replaces unsafe characters of a user's text with '?' */
/* Writes NAME.gp and NAME.dat into the folder, runs gnuplot, and appends the SVG to `out`. timeout_ms 0 means the
 * default. Returns -1 and sets e if there is no plot. Frees what p holds. */
int plot_draw(const char *folder, uint64_t timeout_ms, struct plot *p, struct buffer *out, struct error *e);
void plot_free(struct plot *p);
void plot_print(struct buffer *out, const struct buffer *svg, const char *title, const struct error *why);
/* Draws the plot, if it has curves, and appends it to a page, or else the reason why it is missing. Frees it. */
void plot_show(struct buffer *page, const char *folder, struct plot *p, const char *title, struct error *why);

/* Runs `gnuplot -d script` in the folder, and kills it after the timeout. */
int gnuplot_run(const char *folder, const char *script, uint64_t timeout_ms, struct error *e);

/* style.c */
struct colour { /* one entry of the palette; plots use the light one, the page maps it back to var(--name) */
    const char *name, *light, *dark;
};
extern const struct colour palette[];
extern const size_t palette_count;
const char *palette_light(const char *name);
const char *palette_curve(uint32_t curve);
void page_open(struct buffer *out, const char *verdict, const char *name);
int page_save(struct buffer *page, const char *path, struct error *e); /* closes and frees it, and calls texts_free */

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
