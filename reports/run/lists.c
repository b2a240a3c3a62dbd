/* The operations and the log lines of the timeline, as JSON text with times in microseconds; data.js reads it. If there
 * are too many, the page keeps those that are nearest to the failure, or else the last ones. */
#include <stdlib.h>

#include "reports/run/run.h"

#define OPS_MAX 110000u
#define OPS_BYTES_MAX 4800000u
#define TRIES_BYTES_MAX 400000u
#define LINES_BYTES_MAX 2000000u
#define OFFENDING_MAX 500u
#define NEAR_OPS 100u     /* on each side of the failure; their texts are not shortened to save room */
#define OP_BYTES_MAX 240u /* of an operation's text */
#define OP_BYTES_LEAST 4u
#define LINE_BYTES_MAX 1000u

static unsigned long microseconds(uint64_t ns) {
    return (unsigned long)(ns / NS_PER_US);
}

/* Takes elements that each end with a comma, and returns the text of their array. */
static json_t *array_text(struct buffer *elements) {
    elements->size -= elements->size > 0;
    return raw_text(text_printf("[%s]", text_finish(elements)));
}

struct chosen_ops {
    uint32_t *ops, count; /* in the order of the history */
    uint32_t in_view;     /* how many there were to choose from */
    uint32_t focus;       /* the first operation after the failure */
    bool *offending;      /* by operation */
    struct span kept;     /* every operation that began in this time is chosen */
};

static void ops_choose(struct chosen_ops *c, const struct run_view *v) {
    const struct history *h = v->h;
    *c = (struct chosen_ops){.ops = xcalloc(h->count + (size_t)1, sizeof *c->ops),
                             .offending = xcalloc(h->count + (size_t)1, sizeof *c->offending),
                             .kept = v->shown};
    for (uint32_t i = 0; v->culprit && i < v->culprit->ops_count && i < OFFENDING_MAX; i++)
        if (v->culprit->ops[i] < h->count) c->offending[v->culprit->ops[i]] = true;
    uint32_t before = 0;
    for (uint32_t op = 0; op < h->count; op++) {
        if (!run_shows(v, h->invoke_ns[op], h->complete_ns[op])) continue;
        c->ops[c->in_view++] = op;
        if (h->invoke_ns[op] > v->failure.end_ns) continue;
        before++;
        c->focus = op + 1;
    }
    uint32_t first = before > OPS_MAX * 3 / 4 ? before - OPS_MAX * 3 / 4 : 0;
    uint32_t end = c->in_view - first > OPS_MAX ? first + OPS_MAX : c->in_view;
    first = end > OPS_MAX ? end - OPS_MAX : 0;
    if (first) c->kept.start_ns = h->invoke_ns[c->ops[first]];
    if (end < c->in_view) c->kept.end_ns = h->invoke_ns[c->ops[end]];
    for (uint32_t i = 0; i < c->in_view; i++)
        if ((i >= first && i < end) || c->offending[c->ops[i]]) c->ops[c->count++] = c->ops[i];
}

/* The number and the start of an operation are differences from the one before. Returns how many texts it cut. */
static uint32_t ops_print(struct buffer *out, const struct history *h, const struct chosen_ops *c, size_t bytes_max) {
    struct buffer text = {};
    uint32_t previous = 0, cut = 0;
    for (uint32_t i = 0; i < c->count; previous = c->ops[i++]) {
        uint32_t op = c->ops[i];
        bool near = c->offending[op] || (op + NEAR_OPS >= c->focus && op < c->focus + NEAR_OPS);
        unsigned long start = microseconds(h->invoke_ns[op]), waited = start - microseconds(h->intended_ns[op]);
        struct client_label client = client_of_op(h, op);
        const char *quote = strchr(client.text, '.') ? "\"" : ""; /* as a number, 3.10 would become 3.1 */
        buffer_printf(out, "[%u,%ld,%lu,%s%s%s,%d,%u,", op - previous,
                      (long)(start - (i ? microseconds(h->invoke_ns[previous]) : 0)),
                      h->status[op] == OP_PENDING ? 0 : microseconds(h->complete_ns[op]) - start, quote, client.text,
                      quote, node_number(h->node[op]), h->status[op]);
        text.size = 0;
        op_print_briefly(h, op, &text);
        bool shortened = script_string(out, bytes_of(text.data, text.size), near ? OP_BYTES_MAX : bytes_max);
        if (waited || h->error[op] != NO_STRING) buffer_printf(out, ",%lu", waited);
        if (h->error[op] != NO_STRING) {
            buffer_append(out, ",", 1);
            shortened |= script_string(out, history_text_bytes(h, h->error[op]), near ? OP_BYTES_MAX : bytes_max);
        }
        buffer_append(out, "],", 2);
        cut += shortened;
    }
    buffer_free(&text);
    return cut;
}

static json_t *ops_json(const struct history *h, const struct chosen_ops *c) {
    struct buffer json = {}, offending = {}, extra = {};
    size_t bytes_max = OP_BYTES_MAX;
    uint32_t cut = ops_print(&json, h, c, bytes_max);
    while (json.size > OPS_BYTES_MAX && bytes_max > OP_BYTES_LEAST) {
        bytes_max = bytes_max * 2 / 3;
        json.size = 0;
        cut = ops_print(&json, h, c, bytes_max);
    }
    for (uint32_t i = 0; i < c->count; i++) {
        if (c->offending[c->ops[i]]) buffer_printf(&offending, "%u,", c->ops[i]);
        if (h->extra[c->ops[i]]) buffer_printf(&extra, "%u,", c->ops[i]);
    }
    return json_pack("{so so so si si si si si sf sf}", "text", array_text(&json), "extra", array_text(&extra),
                     "offending", array_text(&offending), "offending_max", OFFENDING_MAX, "count", c->count, "all",
                     c->in_view, "cut", cut, "bytes_max", (int)bytes_max, "start", ns_to_seconds(c->kept.start_ns),
                     "stop", ns_to_seconds(c->kept.end_ns));
}

/* A single try says nothing that its operation does not, so the page has only those of operations with several. */
static json_t *tries_json(const struct history *h, const struct chosen_ops *c) {
    enum { TRY_BYTES = 44 };
    uint32_t *tries = xcalloc(h->count + (size_t)1, sizeof *tries), left_out = 0;
    bool *kept = xcalloc(h->count + (size_t)1, sizeof *kept);
    for (uint32_t i = 0; i < h->tries_count; i++)
        if (h->tries[i].op < h->count) tries[h->tries[i].op]++;
    size_t bytes = 0, low = 0;
    while (low < c->count && c->ops[low] < c->focus) low++;
    for (size_t high = low; low > 0 || high < c->count;) {
        bool back = high == c->count || (low > 0 && c->focus - c->ops[low - 1] < c->ops[high] - c->focus);
        uint32_t op = c->ops[back ? --low : high++];
        if (tries[op] < 2) continue;
        bytes += tries[op] * (size_t)TRY_BYTES;
        kept[op] = bytes <= TRIES_BYTES_MAX;
        left_out += !kept[op];
    }
    struct buffer json = {};
    for (uint32_t i = 0; i < h->tries_count; i++) {
        const struct try_record *r = &h->tries[i];
        if (r->op < h->count && kept[r->op])
            buffer_printf(&json, "[%u,%d,%lu,%lu,\"%s\"],", r->op, node_number(r->node), microseconds(r->start_ns),
                          microseconds(r->end_ns - r->start_ns), history_try_names[r->outcome]);
    }
    free(tries);
    free(kept);
    return json_pack("{so si}", "text", array_text(&json), "left_out", left_out);
}

/* Returns the number of bytes that it added. */
static size_t line_print(struct buffer *out, const struct log_line *line) {
    size_t before = out->size;
    buffer_printf(out, "[%lu,%d,", microseconds(line->time_ns), node_number(line->node));
    script_string(out, bytes_str(line->program), OP_BYTES_MAX);
    buffer_append(out, ",", 1);
    script_string(out, bytes_str(line->text), LINE_BYTES_MAX);
    buffer_append(out, "],", 2);
    return out->size - before;
}

static json_t *lines_json(const struct run_view *v, const struct logs *logs) {
    struct buffer json = {};
    size_t first = 0, end = logs->count;
    while (first < end && logs->lines[first].time_ns < v->shown.start_ns) first++;
    while (v->in->span.end_ns && end > first && logs->lines[end - 1].time_ns > v->shown.end_ns) end--;
    size_t low = first;
    while (low < end && logs->lines[low].time_ns <= v->failure.end_ns) low++;
    size_t high = low;
    for (size_t bytes = 0, turn = 0; bytes < LINES_BYTES_MAX && (low > first || high < end); turn++) {
        bool back = high == end || (low > first && turn % 4); /* three lines before the failure for one after it */
        json.size = 0;
        bytes += line_print(&json, &logs->lines[back ? --low : high++]);
    }
    json.size = 0;
    for (size_t i = low; i < high; i++) line_print(&json, &logs->lines[i]);
    return json_pack("{so sI sI sf sf}", "text", array_text(&json), "count", (json_int_t)(high - low), "all",
                     (json_int_t)(end - first + logs->left_out), "start",
                     ns_to_seconds(low > first ? logs->lines[low].time_ns : v->shown.start_ns), "stop",
                     ns_to_seconds(high < end ? logs->lines[high].time_ns : v->shown.end_ns));
}

json_t *lists_json(const struct run_view *v, const struct logs *logs) {
    struct chosen_ops c;
    ops_choose(&c, v);
    json_t *lists =
        json_pack("{so so so}", "ops", ops_json(v->h, &c), "tries", tries_json(v->h, &c), "lines", lines_json(v, logs));
    free(c.ops);
    free(c.offending);
    return lists;
}
