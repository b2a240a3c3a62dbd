/* A run as spans, and their export for Perfetto and OpenTelemetry. Each operation is one trace: its tries and, if the
 * run has a graph, the messages, syncs, applies and the commit that it caused. See docs/reference/runs.md. */
#pragma once

#include "harness/replay/graph/graph.h"

#define NO_SPAN UINT32_MAX

enum span_kind { SPAN_OPERATION, SPAN_TRY, SPAN_MESSAGE, SPAN_SYNC, SPAN_COMMIT, SPAN_APPLY, SPAN_FAULT, SPAN_KINDS };
extern const char *const span_kind_names[SPAN_KINDS];

struct run_span {
    enum span_kind kind;
    uint8_t node; /* where it happens, or NODE_NONE for clients and faults; a message belongs to its sender */
    uint64_t start_ns, end_ns;
    const char *name, *detail;
    const char *error; /* NULL if it went well */
    uint32_t op;       /* GRAPH_NONE for a fault */
    uint32_t parent;   /* a position in `items`, or NO_SPAN */
    uint32_t number;   /* within the operation, for span_id_of */
};

struct spans {
    const struct history *history;
    const char *run, *target;
    uint64_t seed;          /* for trace_id_of */
    uint64_t epoch_ns;      /* the time of day of the run's start */
    uint64_t end_ns;        /* of the last event */
    struct run_span *items; /* begins with the operations, in their order */
    uint32_t count, capacity;
    struct arena texts;
};

/* Collects the spans of a stored run, or of its replay. `g` may have no steps. */
void spans_collect(struct spans *s, const struct run_info *info, const struct history *h, const struct graph *g);
void spans_free(struct spans *s);
json_t *span_attributes(const struct spans *s, const struct run_span *span); /* an object of texts and integers */

#define PERFETTO_SPAN_BYTES 400 /* on average */
#define OTLP_SPAN_BYTES 440
#define OTLP_LINE_BYTES_MAX (1 << 20) /* what OpenTelemetry's collector reads from a file by default */
/* These stop early after an interrupt. */
void perfetto_write(const struct spans *s, FILE *out);
void otlp_write(const struct spans *s, FILE *out);       /* as one JSON document */
void otlp_write_lines(const struct spans *s, FILE *out); /* as JSON Lines */
[[nodiscard]] int otlp_send(const struct spans *s, const char *url, struct error *e);
