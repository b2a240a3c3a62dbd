/* Chooses the few log lines that the page shows beside a failure. `harrow explain` knows which lines only the failing
 * run has. Beyond those it is a guess, which prefers rare kinds of lines that speak of leaders, leases or trouble. */
#include <stdlib.h>

#include "base/json.h"
#include "reports/run/run.h"

enum { LINES_MAX = 8, CONTRASTED_MAX = 5, RARE_COUNT_MAX = 5, TRY_LINES_MAX = 2 };
#define LEAD_IN_NS (15 * NS_PER_S) /* a line is at most this long before the failure */
#define AFTER_NS (NS_PER_S / 2)    /* a node often notices just after the failure what went wrong */

struct kind {                       /* the lines of one node that have the same pattern */
    const struct log_line *nearest; /* to the failure; NULL if none is near enough */
    size_t count;
    bool is_routine; /* it also occurs before the first fault */
    double score;
};

static int telling_words(const char *text) {
    static const char *const telling[] = {"leader", "primary", "master",  "elect",    "stepp",   "quorum",   "lease",
                                          "expire", "revok",   "truncat", "conflict", "corrupt", "slow",     "stall",
                                          "warn",   "error",   "fatal",   "panic",    "timeout", "timed out"};
    int count = 0;
    for (size_t i = 0; i < sizeof telling / sizeof *telling && count < 2; i++)
        count += strcasestr(text, telling[i]) != 0;
    return count;
}

static bool precedes_faults(const struct history *h, const struct log_line *line) {
    return !line->time_ns || (h->faults_count && line->time_ns < h->faults[0].start_ns);
}

static double score_of(const struct run_view *v, const struct kind *k) {
    const struct check_result *c = v->culprit;
    if (!k->nearest) return 0;
    double score = 1 + 2 * telling_words(k->nearest->text);
    double distance = ns_to_seconds(v->failure.end_ns) - ns_to_seconds(k->nearest->time_ns);
    if (k->count <= RARE_COUNT_MAX) score *= 1.5;
    bool is_involved = false;
    for (uint32_t i = 0; i < c->ops_count; i++)
        is_involved |= c->ops[i] < v->h->count && v->h->node[c->ops[i]] == k->nearest->node;
    if (k->nearest->node < NODES_MAX && c->lies_in >> k->nearest->node & 1) score *= 4;
    return score * (is_involved ? 1.3 : 1) / (k->is_routine ? 4 : 1) / (2 + (distance < 0 ? -distance : distance));
}

static int order_by_score(const void *left, const void *right) {
    const struct kind *a = left, *b = right;
    return a->score != b->score ? (a->score < b->score) - (a->score > b->score)
                                : (a->nearest > b->nearest) - (a->nearest < b->nearest);
}

/* Returns the kinds of lines, the most telling first. The caller frees them. */
static struct kind *rank_kinds(const struct run_view *v, const struct logs *logs, size_t *count) {
    const struct history *h = v->h;
    struct kind *kinds = xcalloc(logs->count + 1, sizeof *kinds);
    struct map64 numbers = {};
    for (size_t i = 0; i < logs->count && logs->lines[i].time_ns <= v->failure.end_ns + AFTER_NS; i++) {
        const struct log_line *line = &logs->lines[i];
        bool is_new;
        uint64_t *number = map64_put(&numbers, hash_mix(log_pattern(line), line->node) >> 1 | 1, &is_new);
        if (is_new) *number = (*count)++;
        struct kind *k = &kinds[*number];
        k->is_routine |= precedes_faults(h, line);
        if (!line->time_ns || line->time_ns + LEAD_IN_NS <= v->failure.start_ns) continue;
        k->count++;
        if (!k->nearest || line->time_ns <= v->failure.end_ns) k->nearest = line;
    }
    for (size_t i = 0; i < *count; i++) kinds[i].score = score_of(v, &kinds[i]);
    qsort(kinds, *count, sizeof *kinds, order_by_score);
    map64_free(&numbers);
    return kinds;
}

/* Shortens a line in JSON to its message and fields. The node's timestamp would only mislead. */
static json_t *line_text(const char *text) {
    static const char omitted[] = " ts time timestamp @timestamp caller logger level stacktrace ";
    json_t *object = json_loads(text, 0, nullptr), *value;
    const char *key, *fields = "";
    json_object_foreach(object, key, value) {
        if (strstr(omitted, text_printf(" %s ", key))) continue;
        char *dumped = json_dumps(value, JSON_ENCODE_ANY | JSON_COMPACT);
        bool is_message = strcmp(key, "msg") == 0 || strcmp(key, "message") == 0;
        fields = text_printf("%s%s%s ", fields, is_message ? "" : text_printf("%s=", key),
                             text_or(json_string_value(value), text_or(dumped, "")));
        free(dumped);
    }
    json_decref(object);
    return raw_text(text_or(fields, text));
}

struct map64 log_routine_patterns(const struct history *h, const struct logs *logs) {
    struct map64 patterns = {};
    for (size_t i = 0; i < logs->count && precedes_faults(h, &logs->lines[i]); i++)
        map64_put(&patterns, log_pattern(&logs->lines[i]), nullptr);
    return patterns;
}

static size_t first_line_from(const struct logs *logs, uint64_t time_ns) {
    size_t low = 0, high = logs->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (logs->lines[middle].time_ns < time_ns)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Of equally telling lines it takes the last, because a stack trace of Python ends with its message. */
void log_lines_during(const struct logs *logs, const struct map64 *routine, const struct try_record *t, uint32_t used,
                      json_t *out) {
    const struct log_line *best[TRY_LINES_MAX] = {}; /* of the node, and of those that it uses */
    for (size_t i = first_line_from(logs, t->start_ns); i < logs->count && logs->lines[i].time_ns <= t->end_ns; i++) {
        const struct log_line *l = &logs->lines[i], **kept = &best[l->node != t->node];
        if (l->node >= NODES_MAX || !(used >> l->node & 1) || strcmp(l->program, LOG_OF_HARROW) == 0) continue;
        int least = *kept ? telling_words((*kept)->text) : l->node != t->node;
        if (telling_words(l->text) >= least && !map64_get(routine, log_pattern(l))) *kept = l;
    }

    for (size_t i = 0; i < TRY_LINES_MAX; i++)
        if (best[i])
            json_array_append_new(out, json_pack("{sf si so}", "time", ns_to_seconds(best[i]->time_ns), "node",
                                                 node_number(best[i]->node), "text", line_text(best[i]->text)));
}

json_t *log_hints_json(const struct run_view *v, const struct logs *logs, const json_t *explanation) {
    const json_t *item, *contrasted = json_object_get(explanation, "lines");
    json_t *hints = json_array();
    struct map64 shown = {};
    size_t i, count = 0;
    json_array_foreach(contrasted, i, item) {
        if (i + CONTRASTED_MAX < json_array_size(contrasted)) continue;
        const struct log_line line = {.program = json_text_at(item, "program"), .text = json_text_at(item, "text")};
        map64_put(&shown, log_pattern(&line), nullptr);
        json_array_append_new(hints,
                              json_pack("{sf sI so sb}", "time", json_number_at(item, "time"), "node",
                                        json_integer_at(item, "node"), "text", line_text(line.text), "rare", true));
    }
    struct kind *kinds = rank_kinds(v, logs, &count);
    for (const struct kind *k = kinds; k < kinds + count && k->nearest && json_array_size(hints) < LINES_MAX; k++) {
        bool is_new;
        map64_put(&shown, log_pattern(k->nearest), &is_new);
        if (!is_new) continue;
        json_array_append_new(hints,
                              json_pack("{sf si so so sI}", "time", ns_to_seconds(k->nearest->time_ns), "node",
                                        node_number(k->nearest->node), "text", line_text(k->nearest->text), "program",
                                        raw_text(k->nearest->program), "count", (json_int_t)k->count));
    }
    free(kinds);
    map64_free(&shown);
    return hints;
}
