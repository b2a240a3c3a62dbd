/* Finds what sets a failing run apart in what its nodes did: log lines, and late packets.
 *
 * Log lines are compared with those of the passing neighbours by their pattern: the text without its numbers and ids.
 * Late packets are summed up for each link, if they arrived while an offending operation ran. A node that acts on them
 * acts on old news, which no log may show. */
#include "harness/search/explain/contrast.h"

#include <sys/mman.h>

#define WINDOW_MIN_NS NS_PER_S /* a quick operation may depend on what arrived just before it */

static void add_late_packet(void *ctx, const struct late_packet *p) {
    struct observations *seen = ctx;
    ARRAY_ROOM(seen->late, seen->late_count, seen->late_capacity);
    seen->late[seen->late_count++] = *p;
}

void observations_attach(struct observations *seen, struct run_options *o) {
    o->journal = &seen->journal;
    o->observers.on_log_line = logs_add;
    o->observers.log_ctx = &seen->logs;
    o->observers.on_late_packet = (struct late_packet_listener){add_late_packet, seen};
}

void observations_free(struct observations *seen) {
    logs_free(&seen->logs);
    free(seen->late);
    free(seen->journal.events);
}

struct late_link {
    uint64_t packets, first_sent_ns, last_sent_ns, delay_max_ns;
};

static void count_packet(struct late_link *l, const struct late_packet *p) {
    if (l->packets++ == 0 || p->sent_ns < l->first_sent_ns) l->first_sent_ns = p->sent_ns;
    if (p->sent_ns > l->last_sent_ns) l->last_sent_ns = p->sent_ns;
    if (p->arrived_ns - p->sent_ns > l->delay_max_ns) l->delay_max_ns = p->arrived_ns - p->sent_ns;
}

json_t *late_packets_json(const struct observations *seen, const struct run_result *r, const struct history *h) {
    struct late_link links[NODES_MAX][NODES_MAX] = {};
    /* The final reads come after all faults, so they only reveal what went wrong in an earlier operation. */
    uint32_t op = graph_last_op(run_deciding_check(r), h, false);
    if (op == GRAPH_NONE) return json_null();
    uint64_t until_ns = h->complete_ns[op], from_ns = until_ns > WINDOW_MIN_NS ? until_ns - WINDOW_MIN_NS : 0;
    if (h->invoke_ns[op] < from_ns) from_ns = h->invoke_ns[op];
    for (size_t i = 0; i < seen->late_count; i++) {
        const struct late_packet *p = &seen->late[i];
        if (p->arrived_ns >= from_ns && p->arrived_ns <= until_ns) count_packet(&links[p->to][p->from], p);
    }
    json_t *list = json_array();
    for (int to = 0; to < (int)NODES_MAX; to++) {
        for (int from = 0; from < (int)NODES_MAX; from++) {
            const struct late_link *l = &links[to][from];
            if (!l->packets) continue;
            json_array_append_new(
                list, json_pack("{s:i, s:i, s:I, s:f, s:f, s:f}", "from", from + 1, "to", to + 1, "packets",
                                (json_int_t)l->packets, "first_sent", ns_to_seconds(l->first_sent_ns), "last_sent",
                                ns_to_seconds(l->last_sent_ns), "delay", ns_to_seconds(l->delay_max_ns)));
        }
    }
    return json_pack("{s:f, s:f, s:o}", "time", ns_to_seconds(from_ns), "end", ns_to_seconds(until_ns), "links", list);
}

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
                               : nullptr;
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
    uint32_t all[NEIGHBOUR_OUTCOMES] = {};
    for (uint32_t i = 0; i < count; i++) {
        const struct neighbour *n = &neighbours[i];
        if (n->branch_ns == OTHER_SEED) continue;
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
    return json_pack("{s:f, s:i, s:o, s:o, s:i, s:i, s:i}", "time", ns_to_seconds(k->line->time_ns), "node",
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
