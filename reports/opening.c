/* The opening of a failure's page: what is known about the cause, and the faults, changes of roles and log lines
 * around the offending operations, in about a screenful. */
#include <stdlib.h>

#include "base/cluster.h"
#include "base/json.h"
#include "history/logs.h"
#include "reports/internal.h"

enum { FINDINGS_MAX = 6, OPS_MAX = 6, TRIES_MAX = 4, FAULTS_SHOWN_MAX = 7, CHANGES_MAX = 8, OP_BYTES_MAX = 120 };
#define LEAD_IN_NS (15 * NS_PER_S)   /* the story begins at most this long before the failure */
#define LONG_OP_NS (100 * NS_PER_MS) /* the end of such an operation gets its own row */
#define STATUS_LAG_NS (NS_PER_S / 2) /* harrow may learn this late of a third-party node's role */

enum { LINES_MAX = 8, CONTRASTED_MAX = 5, TEXT_SHOWN_BYTES_MAX = 600, RARE_COUNT_MAX = 5 };
#define AFTER_NS (NS_PER_S / 2) /* a node often notices just after the failure what went wrong */

struct opening {
    const struct view *v;
    struct span failure; /* of the offending operations, or the moment at which the failure became visible */
    uint64_t from_ns;    /* where the story begins */
    struct opening_row {
        uint64_t time_ns;
        size_t order; /* of rows with the same time */
        uint8_t node;
        const char *class, *html;
    } * rows;
    size_t count, capacity;
    struct buffer notes; /* HTML: what was left out or guessed */
};

static void opening_add(struct opening *o, uint64_t time_ns, uint8_t node, const char *class, const char *html) {
    ARRAY_ROOM(o->rows, o->count, o->capacity);
    o->rows[o->count] = (struct opening_row){time_ns, o->count, node, class, html};
    o->count++;
}

static void note_left_out(struct opening *o, size_t count, const char *what) {
    if (count) buffer_printf(&o->notes, " Not shown: %zu %s%s.", count, what, plural(count));
}

/* Lists the tries of an operation that had several, and sets *node to the last one asked. */
static const char *tries_text(const struct history *h, uint32_t op, uint8_t *node) {
    const char *text = "";
    uint32_t count = 0;
    for (uint32_t i = h->tries_count; i-- > 0;) {
        const struct try_record *t = &h->tries[i];
        if (t->op != op || t->outcome == TRY_SESSION || count++ >= TRIES_MAX) continue;
        if (count == 1 && *node != NODE_NONE) *node = t->node; /* earlier releases stored the first node */
        text = text_printf("%s %s%s%s", node_name(t->node), history_try_names[t->outcome], *text ? ", " : "", text);
    }
    return count > 1 ? text_printf("; %u tries: %s%s", count, count > TRIES_MAX ? "\u2026 " : "", text) : "";
}

static void add_op(struct opening *o, uint32_t op) {
    const struct history *h = o->v->h;
    uint8_t node = h->node[op];
    uint64_t took_ns = h->complete_ns[op] == UINT64_MAX ? 0 : h->complete_ns[op] - h->invoke_ns[op];
    const char *tries = tries_text(h, op, &node), *status = history_status_names[h->status[op]];
    const char *link = text_printf("<a class=jump href=\"#time\" data-op=%u>#%u</a>", op, op);
    if (took_ns >= LONG_OP_NS)
        opening_add(o, h->invoke_ns[op], h->node[op], "op",
                    text_printf("%s %s is invoked", link, html_value(history_function_name(h, h->f[op]))));
    opening_add(o, h->invoke_ns[op] + took_ns, node, "op",
                text_printf("%s <code>%s</code> <span class=\"chip %s\">%s</span> <span class=quiet>%s process %u, "
                            "invoked at %.3f s%s</span>",
                            link, html_clip(op_text(h, op), OP_BYTES_MAX), status, status, html_string(h, h->error[op]),
                            h->process[op], seconds(h->invoke_ns[op]), tries));
}

/* Of many operations, shows the first and the last ones. */
static void add_ops(struct opening *o) {
    const struct check_result *c = o->v->culprit;
    for (uint32_t i = 0; i < c->ops_count; i++)
        if ((i < OPS_MAX / 2 || i + OPS_MAX / 2 >= c->ops_count) && c->ops[i] < o->v->h->count) add_op(o, c->ops[i]);
    note_left_out(o, c->ops_count > OPS_MAX ? c->ops_count - OPS_MAX : 0, "offending operation");
}

static const char *fault_text(const struct view *v, const struct fault_record *f) {
    const char *links = html(fault_links_text(v, f));
    return text_printf("<b>%s</b> %s%s", html_string(v->h, f->name), *links ? links : html_string(v->h, f->detail),
                       *f->parameters ? text_printf(" (%s)", html_value(f->parameters)) : "");
}

static bool adds_to(const struct fault_record *a, const struct fault_record *b) {
    return a->name == b->name && a->detail == b->detail && a->end_ns > b->start_ns &&
           strcmp(a->parameters, b->parameters) == 0 && memcmp(a->links, b->links, sizeof a->links) == 0;
}

/* Shows the latest faults. Equal faults that overlap share a row. */
static void add_faults(struct opening *o) {
    const struct history *h = o->v->h;
    size_t shown = 0, left_out = 0;
    for (uint32_t i = h->faults_count; i-- > 0;) {
        const struct fault_record *last = &h->faults[i];
        if (last->start_ns > o->failure.end_ns) continue;
        if (last->end_ns < o->from_ns || shown++ >= FAULTS_SHOWN_MAX) {
            left_out++;
            continue;
        }
        while (i > 0 && adds_to(&h->faults[i - 1], last)) i--;
        const struct fault_record *f = &h->faults[i];
        bool is_active = last->end_ns / NS_PER_US >= o->failure.end_ns / NS_PER_US;
        const char *more = f == last ? ""
                                     : text_printf(", %td times on top of each other by %.3f s", last - f + 1,
                                                   seconds(last->start_ns));
        const char *end =
            last->end_ns == UINT64_MAX ? "to the end" : text_printf("until %.3f s", seconds(last->end_ns));
        opening_add(o, f->start_ns, NODE_NONE, "fault",
                    text_printf("<i class=dot style=\"background:%s\"></i>%s%s <span class=quiet>%s%s</span>",
                                fault_colour(h, f), fault_text(o->v, f), more, end,
                                is_active ? ", still active at the failure" : ""));
    }
    note_left_out(o, left_out, "earlier fault");
}

static const char *role_text(const struct sample *s) {
    if (s->kind != SAMPLE_ROLE) return s->kind == SAMPLE_NODE_DOWN ? "down" : "up";
    return text_printf("%s%s", history_role_names[s->role], s->term ? text_printf(" in term %lu", s->term) : "");
}

static bool leads(const struct sample *s) {
    return s && s->kind == SAMPLE_ROLE && s->role == ROLE_LEADER;
}

static const char *leader_text(const struct view *v, const struct sample *const *latest, const struct sample *s) {
    uint32_t others = 0;
    for (uint8_t node = 0; node < NODES_MAX; node++)
        others |= (uint32_t)(node != s->node && leads(latest[node])) << node;
    return text_printf("is <b>%s</b>%s", role_text(s),
                       others ? text_printf("; not yet seen to step down: %s", nodes_text(others)) : "");
}

/* Returns NULL for a change that the story does without, such as a follower's next term. */
static const char *change_text(const struct view *v, const struct sample *const *latest, const struct sample *s) {
    const struct history *h = v->h;
    const struct sample *before = latest[s->node];
    if (s->kind == SAMPLE_NODE_DOWN)
        return text_printf("goes down <span class=quiet>%s</span>", html_string(h, s->text));
    if (leads(s)) return leader_text(v, latest, s);
    if (before && before->kind == SAMPLE_NODE_DOWN) return "starts again";
    return leads(before) ? text_printf("no longer leads: %s", role_text(s)) : NULL;
}

/* Adds the latest changes of leader and restarts. Returns the nodes' states at the failure. */
static const char *add_changes(struct opening *o) {
    const struct history *h = o->v->h;
    const struct sample *latest[NODES_MAX] = {0}, *at_failure[NODES_MAX] = {0};
    const char *states = "";
    size_t first = o->count;
    for (uint32_t i = 0; i < h->samples_count; i++) {
        const struct sample *s = &h->samples[i];
        bool is_state = s->kind == SAMPLE_ROLE || s->kind == SAMPLE_NODE_DOWN || s->kind == SAMPLE_NODE_UP;
        if (!is_state || s->node >= NODES_MAX || s->time_ns > o->failure.end_ns + STATUS_LAG_NS) continue;
        if (s->kind == SAMPLE_NODE_UP && latest[s->node] && latest[s->node]->kind == SAMPLE_ROLE) continue;
        const char *text = change_text(o->v, latest, s);
        latest[s->node] = s;
        if (s->time_ns <= o->failure.end_ns) at_failure[s->node] = s;
        if (text && (at_failure[s->node] == s || s->kind == SAMPLE_ROLE))
            opening_add(o, s->time_ns, s->node, "role", text);
    }
    size_t extra = o->count - first > CHANGES_MAX ? o->count - first - CHANGES_MAX : 0;
    if (extra) memmove(o->rows + first, o->rows + first + extra, CHANGES_MAX * sizeof *o->rows);
    o->count -= extra;
    if (extra) buffer_printf(&o->notes, " Not shown: %zu earlier changes of leader and restarts.", extra);
    for (uint8_t node = 0; node < NODES_MAX; node++)
        if (at_failure[node])
            states =
                text_printf("%s%s%s %s", states, *states ? ", " : "", node_name(node), role_text(at_failure[node]));
    return states;
}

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
        const struct log_line line = {.program = json_text_at(item, "program"), .text = json_text_at(item, "text")};
        if (i + CONTRASTED_MAX < json_array_size(json_object_get(o->v->explanation, "lines")) || time < 0 || time > 1e9)
            continue;
        map64_put(shown, log_pattern(&line), NULL);
        opening_add(o, (uint64_t)(time * 1e9), node >= 1 && node <= NODES_MAX ? (uint8_t)(node - 1) : NODE_NONE, "line",
                    text_printf("%s <span class=only>rare in passing runs</span>", line_html(line.text)));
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

/* `harrow explain` knows which lines only the failing run has. Beyond those it is a guess, which prefers rare kinds
 * of lines that speak of leaders, leases or trouble. */
static void add_lines(struct opening *o) {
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

static const char *time_link(uint64_t time_ns) {
    return text_printf("<a class=jump href=\"#time\" data-time=%.6f>%.3f</a>", seconds(time_ns), seconds(time_ns));
}

static void findings_print(struct buffer *out, const struct view *v) {
    size_t i;
    const json_t *finding, *findings = json_object_get(v->explanation, "findings");
    if (!json_array_size(findings)) return;
    buffer_printf(out, "<ul class=why>");
    json_array_foreach(findings, i, finding) {
        double time = json_number_at(finding, "time");
        if (i < FINDINGS_MAX)
            buffer_printf(out, "<li>%s%s</li>", html(json_string_at(finding, "text")),
                          time > 0 && time < 1e9 ? text_printf(" (%s s)", time_link((uint64_t)(time * 1e9))) : "");
    }
    if (i > FINDINGS_MAX) buffer_printf(out, "<li>and %zu more in " EXPLANATION_FILE "</li>", i - FINDINGS_MAX);
    buffer_printf(out, "</ul>\n");
}

static int order_rows(const void *left, const void *right) {
    const struct opening_row *a = left, *b = right;
    return a->time_ns != b->time_ns ? order_u64(&a->time_ns, &b->time_ns)
                                    : (a->order > b->order) - (a->order < b->order);
}

/* An invariant ends the run at once, and names no operations. */
static struct span failure_span(const struct view *v) {
    double visible = json_number_at(v->explanation, "visible");
    uint64_t at_ns = visible > 0 && visible < 1e9 ? (uint64_t)(visible * 1e9) : v->end_ns;
    return v->has_window ? v->window : (struct span){at_ns, at_ns};
}

void section_opening(struct buffer *out, const struct view *v) {
    if (!v->culprit || v->culprit->verdict != VERDICT_INVALID) return;
    struct opening o = {.v = v, .failure = failure_span(v)};
    o.from_ns = o.failure.start_ns > LEAD_IN_NS ? o.failure.start_ns - LEAD_IN_NS : 0;
    add_faults(&o);
    const char *states = add_changes(&o);
    add_lines(&o);
    add_ops(&o);
    if (o.count) qsort(o.rows, o.count, sizeof *o.rows, order_rows);
    buffer_printf(out, "<section id=opening class=bad-edge><h2>What happened<small>a time or a number leads to the "
                       "timeline</small></h2>\n");
    findings_print(out, v);
    buffer_printf(out, "<ol>\n");
    for (size_t i = 0; i < o.count; i++)
        buffer_printf(out, "<li class=is-%s>%s<b>%s</b><div>%s</div></li>\n", o.rows[i].class,
                      time_link(o.rows[i].time_ns), o.rows[i].node == NODE_NONE ? "" : node_name(o.rows[i].node),
                      o.rows[i].html);
    if (*states)
        buffer_printf(out, "<li class=is-state>%s<b></b><div>As last reported: %s</div></li>\n",
                      time_link(o.failure.end_ns), states);
    buffer_printf(out, "</ol><p class=note>Times are harrow's, in seconds.%s</p></section>\n", text_finish(&o.notes));
    free(o.rows);
}
