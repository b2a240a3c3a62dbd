/* Chooses the log lines for the opening of a failure's page. `harrow explain` knows which lines only the failing run
 * has. Beyond those it is a guess, which prefers rare kinds of lines that speak of leaders, leases or trouble. */
#include "reports/opening.h"

#include <stdlib.h>

#include "base/json.h"
#include "history/logs.h"

enum { LINES_MAX = 8, CONTRASTED_MAX = 5, TEXT_SHOWN_BYTES_MAX = 600, RARE_COUNT_MAX = 5 };
#define AFTER_NS (NS_PER_S / 2) /* a node often notices just after the failure what went wrong */

struct kind {                       /* the lines of one node that have the same pattern */
    const struct log_line *nearest; /* to the failure; NULL if none is within the story */
    size_t count;
    bool is_routine; /* it also occurs before the first fault */
    double score;
};

static double score_of(const struct opening *o, const struct kind *k) {
    static const char *const telling[] = {"leader", "primary", "master",  "elect",    "stepp",   "quorum",   "lease",
                                          "expire", "revok",   "truncat", "conflict", "corrupt", "slow",     "stall",
                                          "warn",   "error",   "fatal",   "panic",    "timeout", "timed out"};
    const struct check_result *c = o->v->culprit;
    if (!k->nearest) return 0;
    double score = 1, distance = seconds(o->failure.end_ns) - seconds(k->nearest->time_ns);
    for (size_t i = 0; i < sizeof telling / sizeof *telling && score < 5; i++)
        if (strcasestr(k->nearest->text, telling[i])) score += 2;
    if (k->count <= RARE_COUNT_MAX) score *= 1.5;
    bool is_involved = false;
    for (uint32_t i = 0; i < c->ops_count; i++)
        is_involved |= c->ops[i] < o->v->h->count && o->v->h->node[c->ops[i]] == k->nearest->node;
    return score * (is_involved ? 1.3 : 1) / (k->is_routine ? 4 : 1) / (2 + (distance < 0 ? -distance : distance));
}

static int order_by_score(const void *left, const void *right) {
    const struct kind *a = left, *b = right;
    return a->score != b->score ? (a->score < b->score) - (a->score > b->score)
                                : (a->nearest > b->nearest) - (a->nearest < b->nearest);
}

/* Shortens a line in JSON to its message and fields. The node's timestamp would only mislead. */
static const char *line_html(const char *text) {
    static const char omitted[] = " ts time timestamp @timestamp caller logger level stacktrace ";
    json_t *object = json_loads(text, 0, NULL), *value;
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
    return text_printf("<code tabindex=0>%s</code>", html_clip(bytes_str(text_or(fields, text)), TEXT_SHOWN_BYTES_MAX));
}

/* Adds the lines that the passing runs mostly lack, and their patterns to `shown`. */
static void add_contrasted(struct opening *o, struct map64 *shown) {
    size_t i;
    const json_t *item;
    json_array_foreach(json_object_get(o->v->explanation, "lines"), i, item) {
        double time = json_number_at(item, "time");
        json_int_t node = json_integer_at(item, "node");
        const struct log_line line = {.program = text_or(json_string_at(item, "program"), ""),
                                      .text = text_or(json_string_at(item, "text"), "")};
        if (i + CONTRASTED_MAX < json_array_size(json_object_get(o->v->explanation, "lines")) || time < 0 || time > 1e9)
            continue;
        map64_put(shown, log_pattern(&line), NULL);
        opening_add(o, (uint64_t)(time * 1e9), node >= 1 && node <= RUN_NODES_MAX ? (uint8_t)(node - 1) : NODE_NONE,
                    "line", text_printf("%s <span class=only>rare in passing runs</span>", line_html(line.text)));
    }
}

/* Returns the kinds of lines, the most telling first. The caller frees them. */
static struct kind *rank_kinds(const struct opening *o, const struct logs *logs, size_t *count) {
    const struct history *h = o->v->h;
    struct kind *kinds = xcalloc(logs->count + 1, sizeof *kinds);
    struct map64 numbers = {0};
    for (size_t i = 0; i < logs->count && logs->lines[i].time_ns <= o->failure.end_ns + AFTER_NS; i++) {
        const struct log_line *line = &logs->lines[i];
        bool is_new;
        uint64_t *number = map64_put(&numbers, hash_mix(log_pattern(line), line->node) >> 1 | 1, &is_new);
        if (is_new) *number = (*count)++;
        struct kind *k = &kinds[*number];
        k->is_routine |= !line->time_ns || (h->faults_count && line->time_ns < h->faults[0].start_ns);
        if (line->time_ns <= o->from_ns) continue;
        k->count++;
        if (!k->nearest || line->time_ns <= o->failure.end_ns) k->nearest = line;
    }
    for (size_t i = 0; i < *count; i++) kinds[i].score = score_of(o, &kinds[i]);
    qsort(kinds, *count, sizeof *kinds, order_by_score);
    map64_free(&numbers);
    return kinds;
}

void opening_add_lines(struct opening *o) {
    struct logs logs = {0};
    struct map64 shown = {0};
    size_t count = 0, first = o->count;
    logs_load(&logs, o->v->in->folder, o->v->h);
    add_contrasted(o, &shown);
    size_t contrasted = o->count;
    struct kind *kinds = rank_kinds(o, &logs, &count);
    for (const struct kind *k = kinds; k < kinds + count && k->nearest && o->count < first + LINES_MAX; k++) {
        bool is_new;
        map64_put(&shown, log_pattern(k->nearest), &is_new);
        if (!is_new) continue;
        const char *more = k->count > 1 ? text_printf("+%s like it", count_text(k->count - 1)) : "";
        opening_add(o, k->nearest->time_ns, k->nearest->node, "line",
                    text_printf("%s <span class=quiet>%s %s</span>", line_html(k->nearest->text),
                                html_value(k->nearest->program), more));
    }
    if (o->count > contrasted && o->count - first < logs.count)
        buffer_printf(&o->notes, " Which of the %s log lines matter is a guess, from their words and times.",
                      count_text(logs.count));
    free(kinds);
    map64_free(&shown);
    logs_free(&logs);
}
