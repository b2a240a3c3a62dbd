/* Finds the log lines that set a failing run apart from the passing runs next to it. Lines are compared by their
 * pattern: the text without its numbers and ids. */
#include "harness/search/explain/contrast.h"

#include <stdlib.h>
#include <sys/mman.h>

enum { LINES_SHOWN = 8 };

static bool is_compared(const struct log_contrast *c, const struct log_line *line) {
    return line->time_ns >= c->from_ns && line->time_ns <= c->until_ns;
}

static size_t table_bytes(const struct log_contrast *c) {
    return (NEIGHBOURS_MAX * c->patterns_count + 1) * sizeof *c->seen_until_ns;
}

void log_contrast_open(struct log_contrast *c) {
    for (size_t i = 0; i < c->logs->count; i++) {
        bool is_new = false;
        uint64_t *number = is_compared(c, &c->logs->lines[i])
                               ? map64_put(&c->patterns, log_pattern(&c->logs->lines[i]), &is_new)
                               : NULL;
        if (is_new) *number = c->patterns_count++;
    }
    c->seen_until_ns = shared_calloc(table_bytes(c));
}

void log_contrast_close(struct log_contrast *c) {
    munmap(c->seen_until_ns, table_bytes(c));
    map64_free(&c->patterns);
}

void log_contrast_add(void *contrast, const struct log_line *line) {
    struct log_contrast *c = contrast;
    const uint64_t *pattern = map64_get(&c->patterns, log_pattern(line));
    if (pattern && line->time_ns <= c->neighbours_until_ns)
        c->seen_until_ns[c->neighbour * c->patterns_count + *pattern] = line->time_ns + 1;
}

struct candidate { /* of all lines with one pattern, the first of those that set the run apart best */
    const struct log_line *line;
    uint32_t runs[NEIGHBOUR_OUTCOMES]; /* how many neighbours with each outcome have such a line */
    uint32_t repeats;                  /* the later lines of the failing run with this pattern */
    double score;
};

/* A neighbour shares all lines up to its branch. For a later line, it must have printed the pattern since then. */
static struct candidate rate_line(const struct log_contrast *c, const struct log_line *line, uint64_t pattern,
                                  const struct neighbour *neighbours, uint32_t count) {
    struct candidate k = {.line = line};
    uint32_t all[NEIGHBOUR_OUTCOMES] = {0};
    for (uint32_t i = 0; i < count; i++) {
        const struct neighbour *n = &neighbours[i];
        all[n->outcome]++;
        k.runs[n->outcome] +=
            line->time_ns < n->branch_ns || c->seen_until_ns[i * c->patterns_count + pattern] > n->branch_ns;
    }
    if (!all[PASSES] || 2 * k.runs[PASSES] > all[PASSES]) return k;
    k.score = (k.runs[FAILS] + 1.0) / (all[FAILS] + 1.0) - (double)k.runs[PASSES] / all[PASSES];
    if (k.runs[PASSES] && k.score < 0.5) k.score = 0;
    return k;
}

static int compare_places(const void *a, const void *b) {
    const struct candidate *x = a, *y = b;
    return (x->line > y->line) - (x->line < y->line);
}

/* Of equally good lines, the later ones are nearer to the failure. */
static int compare_scores(const void *a, const void *b) {
    const struct candidate *x = a, *y = b;
    return x->score > y->score ? -1 : x->score < y->score ? 1 : compare_places(b, a);
}

static json_t *candidate_json(const struct candidate *k) {
    return json_pack("{s:f, s:i, s:o, s:o, s:i, s:i, s:i}", "time", (double)k->line->time_ns / 1e9, "node",
                     k->line->node + 1, "program", json_text_or_null(k->line->program), "text",
                     json_text(k->line->text), "repeats", (int)k->repeats, "failing", (int)k->runs[FAILS], "passing",
                     (int)k->runs[PASSES]);
}

void log_contrast_write(const struct log_contrast *c, const struct neighbour *neighbours, uint32_t count, json_t *out) {
    struct candidate *best = xcalloc(c->patterns_count + 1, sizeof *best);
    for (size_t i = 0; i < c->logs->count; i++) {
        const struct log_line *line = &c->logs->lines[i];
        if (!is_compared(c, line)) continue;
        uint64_t pattern = *map64_get(&c->patterns, log_pattern(line));
        struct candidate k = rate_line(c, line, pattern, neighbours, count);
        best[pattern].repeats++;
        if (!best[pattern].line || k.score > best[pattern].score) best[pattern] = k;
    }
    qsort(best, c->patterns_count, sizeof *best, compare_scores);
    size_t found = 0;
    while (found < c->patterns_count && best[found].score > 0) found++;
    size_t shown = found < LINES_SHOWN ? found : LINES_SHOWN;
    qsort(best, shown, sizeof *best, compare_places);
    json_t *lines = json_array();
    for (size_t i = 0; i < shown; i++) json_array_append_new(lines, candidate_json(&best[i]));
    json_object_set_new(out, "lines", lines);
    json_object_set_new(out, "lines_left_out", json_integer((json_int_t)(found - shown)));
    free(best);
}
