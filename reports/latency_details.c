/* What a latency report shows besides percentiles: the slowest operations, and counts over time. */
#include <math.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/cluster/node_names.h"
#include "base/json.h"
#include "reports/internal.h"

#define SLOWEST_MAX 10u
#define ROWS_PER_DECADE 6 /* of the heat map, which begins at 1 ns */
enum { ROWS = 14 * ROWS_PER_DECADE };

static json_t *parts_json(const struct history *h, uint32_t op) {
    for (const struct try_parts *p = h->parts; p && p < h->parts + h->parts_count; p++) {
        if (p->op != op) continue;
        json_t *parts = json_object();
        for (size_t i = 0; i < LATENCY_PARTS; i++)
            json_object_set_new(parts, history_part_names[i], json_real((double)p->ns[i] / 1e6));
        return parts;
    }
    return nullptr;
}

static json_t *operation_json(const struct run_requests *all, const struct due_operation *r) {
    const struct history *h = all->input.history;
    json_t *tries = json_array();
    for (const struct try_record *t = h->tries; t && t < h->tries + h->tries_count; t++)
        if (t->op == r->op)
            json_array_append_new(tries, json_pack("{s:o, s:s, s:f}", "node",
                                                   json_text(t->node == NODE_NONE ? "a node" : node_name(t->node).text),
                                                   "outcome", history_try_names[t->outcome], "ms",
                                                   (double)(t->end_ns - t->start_ns) / 1e6));

    struct buffer text = {};
    op_print_briefly(h, r->op, &text);
    json_t *region = all->input.region_of_client ? json_text(all->input.region_names[r->region]) : nullptr;
    json_t *ended =
        h->status[r->op] == OP_PENDING ? nullptr : json_real((double)(h->complete_ns[r->op] - r->due_ns) / 1e6);
    return json_pack("{s:I, s:o, s:o*, s:f, s:f, s:o*, s:b, s:o, s:o*}", "op", (json_int_t)r->op, "text",
                     json_string_nocheck(text_finish(&text)), "region", region, "due", ns_to_seconds(r->due_ns), "ms",
                     (double)r->latency_ns / 1e6, "ended_ms", ended, "answered", r->answered, "tries", tries, "parts",
                     r->answered ? parts_json(h, r->op) : nullptr);
}

json_t *latency_slowest_json(const struct run_requests *r) {
    const struct due_operation *slowest[SLOWEST_MAX + 1];
    size_t count = 0;
    for (const struct due_operation *op = r->due.ops; op < r->due.ops + r->due.count; op++) {
        if (op->op == UNSENT || !is_after_start(op, r->input.warmup_ns)) continue;
        size_t at = count;
        for (; at && slowest[at - 1]->latency_ns < op->latency_ns; at--) slowest[at] = slowest[at - 1];
        slowest[at] = op;
        count += count < SLOWEST_MAX;
    }

    json_t *all = json_array();
    for (size_t i = 0; i < count; i++) json_array_append_new(all, operation_json(r, slowest[i]));
    return all;
}

struct bin {
    uint64_t due, answered, errors; /* the last two by the time at which the request ended */
    uint64_t rows[ROWS];            /* the due requests by their latency */
};

static json_t *bin_json(const struct bin *b, struct span when) {
    double seconds = ns_to_seconds(when.end_ns - when.start_ns);
    json_t *cells = json_array();
    for (int row = 0; row < ROWS; row++)
        if (b->rows[row])
            json_array_append_new(cells, json_pack("{s:f, s:f, s:I}", "low", pow(10, (double)row / ROWS_PER_DECADE - 6),
                                                   "high", pow(10, (row + 1.0) / ROWS_PER_DECADE - 6), "count",
                                                   (json_int_t)b->rows[row]));
    return json_pack("{s:f, s:f, s:f, s:f, s:f, s:o}", "from", ns_to_seconds(when.start_ns), "to",
                     ns_to_seconds(when.end_ns), "due", (double)b->due / seconds, "answered",
                     (double)b->answered / seconds, "errors", (double)b->errors / seconds, "cells", cells);
}

/* Returns the rates and the cells of the heat map for each step of the main phase. */
json_t *latency_over_time_json(const struct run_requests *r, uint64_t step_ns) {
    const struct history *h = r->input.history;
    uint64_t end_ns = MIN(r->input.main_ns, history_end_ns(h) + 1), count = MAX((end_ns + step_ns / 2) / step_ns, 1);
    struct bin *bins = xcalloc(count, sizeof *bins); /* the last one also takes a short rest */
    for (const struct due_operation *op = r->due.ops; op < r->due.ops + r->due.count && op->due_ns < end_ns; op++) {
        struct bin *b = &bins[MIN(op->due_ns / step_ns, count - 1)];
        b->due += op->count;
        b->rows[(int)fmin(ROWS_PER_DECADE * log10(fmax((double)op->latency_ns, 1)), ROWS - 1)] += op->count;

        uint64_t ended_ns = op->op != UNSENT ? h->complete_ns[op->op] : op->dropped ? op->sent_ns : UINT64_MAX;
        if (ended_ns >= end_ns) continue;
        b = &bins[MIN(ended_ns / step_ns, count - 1)];
        *(op->answered ? &b->answered : &b->errors) += op->count;
    }

    json_t *all = json_array();
    for (uint64_t i = 0; i < count; i++)
        json_array_append_new(
            all, bin_json(&bins[i], (struct span){i * step_ns, i + 1 < count ? (i + 1) * step_ns : end_ns}));
    free(bins);
    return all;
}
