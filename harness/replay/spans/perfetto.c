/* Writes spans in the Trace Event Format, which Perfetto and Chrome open. Each node is a process. Slices of one thread
 * must nest, so spans that overlap get separate threads. Arrows lead from a span to those that it caused. */
#include "harness/replay/spans/spans.h"

#include <stdlib.h>

enum { CLIENTS_PID = RUN_NODES_MAX + 1, FAULTS_PID, PIDS };

struct lanes {
    uint64_t *free_ns;
    uint32_t count, capacity;
};

struct start {
    uint64_t time_ns;
    uint32_t span;
};

static int pid_of(const struct run_span *span) {
    return span->kind == SPAN_FAULT ? FAULTS_PID : span->node == NODE_NONE ? CLIENTS_PID : span->node + 1;
}

static void write_event(FILE *out, const char *phase, json_t *name, int pid, int tid, uint64_t ns, json_t *event) {
    json_object_update_new(event, json_pack("{s:s, s:o, s:s, s:i, s:i, s:f}", "ph", phase, "name", name, "cat",
                                            "harrow", "pid", pid, "tid", tid, "ts", (double)ns / 1e3));
    fputs(",\n", out);
    json_dumpf(event, out, JSON_COMPACT | JSON_REAL_PRECISION(15));
    json_decref(event);
}

static void write_name(FILE *out, const char *what, int pid, int tid, json_t *name) {
    write_event(out, "M", json_string(what), pid, tid, 0, json_pack("{s:{s:o}}", "args", "name", name));
}

/* Returns the first thread of the span's process and kind that is free. */
static int take_lane(FILE *out, struct lanes *l, const struct run_span *span) {
    uint32_t lane = 0;
    while (lane < l->count && l->free_ns[lane] > span->start_ns) lane++;
    int tid = (pid_of(span) * SPAN_KINDS + (int)span->kind) * 1000000 + (int)lane;
    if (lane == l->count) {
        ARRAY_ROOM(l->free_ns, l->count, l->capacity);
        l->count++;
        write_name(out, "thread_name", pid_of(span), tid, json_string(span_kind_names[span->kind]));
    }
    l->free_ns[lane] = span->end_ns + 1;
    return tid;
}

static void write_slices(const struct spans *s, FILE *out, int *tids) {
    struct lanes lanes[PIDS][SPAN_KINDS] = {0};
    bool named[PIDS] = {false};
    struct start *order = xcalloc(s->count + 1, sizeof *order);
    for (uint32_t i = 0; i < s->count; i++) order[i] = (struct start){s->items[i].start_ns, i};
    qsort(order, s->count, sizeof *order, order_u64);
    for (uint32_t i = 0; i < s->count; i++) {
        const struct run_span *span = &s->items[order[i].span];
        int pid = pid_of(span), tid = tids[order[i].span] = take_lane(out, &lanes[pid][span->kind], span);
        if (!named[pid])
            write_name(out, "process_name", pid, 0,
                       pid < CLIENTS_PID ? json_sprintf("n%d", pid)
                                         : json_string(pid == FAULTS_PID ? "faults" : "clients"));
        named[pid] = true;
        double duration_us = (double)(span->end_ns - span->start_ns) / 1e3;
        write_event(out, "X", json_text(span->name), pid, tid, span->start_ns,
                    json_pack("{s:f, s:o}", "dur", duration_us, "args", span_attributes(s, span)));
    }
    for (size_t pid = 0; pid < PIDS; pid++)
        for (size_t kind = 0; kind < SPAN_KINDS; kind++) free(lanes[pid][kind].free_ns);
    free(order);
}

void perfetto_write(const struct spans *s, FILE *out) {
    int *tids = xcalloc(s->count + 1, sizeof *tids);
    fputs("{\"traceEvents\":[\n{\"ph\":\"I\",\"name\":\"start\",\"cat\":\"harrow\",\"s\":\"g\",\"ts\":0,\"pid\":0,"
          "\"tid\":0}",
          out);
    write_slices(s, out, tids);
    for (uint32_t i = 0; i < s->count; i++) {
        const struct run_span *span = &s->items[i];
        if (span->parent == NO_SPAN) continue;
        const struct run_span *parent = &s->items[span->parent];
        if (parent->start_ns > span->start_ns) continue; /* an arrow cannot point back in time */
        write_event(out, "s", json_string("causes"), pid_of(parent), tids[span->parent], parent->start_ns,
                    json_pack("{s:I}", "id", (json_int_t)i));
        write_event(out, "f", json_string("causes"), pid_of(span), tids[i], span->start_ns,
                    json_pack("{s:I, s:s}", "id", (json_int_t)i, "bp", "e"));
    }
    fputs("\n]}\n", out);
    free(tids);
}
