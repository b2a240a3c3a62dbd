/* Exports spans in two formats.
 *
 * OTLP/JSON goes to a file or to a collector. Each node is a service, and so are the clients.
 *
 * In the Trace Event Format, which Perfetto and Chrome open, each node is a process. Slices of one thread must nest, so
 * spans that overlap get separate threads. Arrows lead from a span to those that it caused. */
#include "harness/replay/spans/spans.h"

#include <curl/curl.h>

#include "harness/run/command.h"
#include "history/span_ids.h"

enum { BATCH_SPANS = 2000, SEND_TIMEOUT_S = 30, ANSWER_BYTES_MAX = 1 << 20 };
enum { OTLP_INTERNAL = 1, OTLP_CLIENT = 3, OTLP_STATUS_ERROR = 2 };
enum { CLIENTS_PID = NODES_MAX + 1, FAULTS_PID, PIDS };

/* Converts an object to a list of keys and values, and releases it. */
static json_t *attribute_list(json_t *object) {
    json_t *list = json_array(), *value;
    const char *key;
    json_object_foreach(object, key, value) {
        json_t *typed = json_is_string(value)
                            ? json_pack("{s:O}", "stringValue", value)
                            : json_pack("{s:o}", "intValue", json_sprintf("%lld", json_integer_value(value)));
        json_array_append_new(list, json_pack("{s:s, s:o}", "key", key, "value", typed));
    }
    json_decref(object);
    return list;
}

static json_t *span_json(const struct spans *s, const struct run_span *span) {
    struct trace_id trace = span->op == GRAPH_NONE
                                ? (struct trace_id){hash_mix(s->seed, s->epoch_ns), (uint64_t)(span - s->items) + 1}
                                : trace_id_of(s->history, s->seed, span->op);
    json_t *o = json_pack(
        "{s:o, s:o, s:o, s:i, s:o, s:o, s:o}", "traceId", json_sprintf(TRACE_ID_FORMAT, trace.high, trace.low),
        "spanId", json_sprintf(SPAN_ID_FORMAT, span_id_of(trace, span->number)), "name", json_text(span->name), "kind",
        span->kind == SPAN_TRY ? OTLP_CLIENT : OTLP_INTERNAL, "startTimeUnixNano",
        json_sprintf("%lu", s->epoch_ns + span->start_ns), "endTimeUnixNano",
        json_sprintf("%lu", s->epoch_ns + span->end_ns), "attributes", attribute_list(span_attributes(s, span)));
    if (span->parent != NO_SPAN)
        json_object_set_new(o, "parentSpanId",
                            json_sprintf(SPAN_ID_FORMAT, span_id_of(trace, s->items[span->parent].number)));
    if (span->error)
        json_object_set_new(o, "status",
                            json_pack("{s:i, s:o}", "code", OTLP_STATUS_ERROR, "message", json_text(span->error)));
    return o;
}

/* Returns the resourceSpans of up to `most` spans from `first` on. */
static json_t *batch_json(const struct spans *s, uint32_t first, uint32_t most) {
    json_t *resources = json_array(), *lists[NODES_MAX + 1] = {};
    for (uint32_t i = first; i < s->count && i - first < most; i++) {
        uint32_t service = s->items[i].node == NODE_NONE ? 0 : s->items[i].node + 1u;
        if (!lists[service]) {
            lists[service] = json_array();
            json_t *resource = json_pack("{s:o, s:o, s:o}", "service.name",
                                         service ? json_string(node_name(service - 1u).text) : json_string("harrow"),
                                         "harrow.run", json_text(s->run), "harrow.target", json_text(s->target));
            json_array_append_new(resources, json_pack("{s:{s:o}, s:[{s:{s:s}, s:o}]}", "resource", "attributes",
                                                       attribute_list(resource), "scopeSpans", "scope", "name",
                                                       "harrow", "spans", lists[service]));
        }
        json_array_append_new(lists[service], span_json(s, &s->items[i]));
    }
    return resources;
}

void otlp_write(const struct spans *s, FILE *out) {
    fputs("{\"resourceSpans\":[", out);
    for (uint32_t first = 0; first < s->count && !interrupt_count; first += BATCH_SPANS) {
        json_t *batch = batch_json(s, first, BATCH_SPANS);
        if (first) fputc(',', out);
        json_dumpf(batch, out, JSON_COMPACT | JSON_EMBED);
        json_decref(batch);
    }
    fputs("]}\n", out);
}

static char *request_text(const struct spans *s, uint32_t first, uint32_t most) {
    json_t *request = json_pack("{s:o}", "resourceSpans", batch_json(s, first, most));
    char *text = json_dumps(request, JSON_COMPACT);
    if (!text) out_of_memory((size_t)most * OTLP_SPAN_BYTES);
    json_decref(request);
    return text;
}

void otlp_write_lines(const struct spans *s, FILE *out) {
    for (uint32_t first = 0, most = BATCH_SPANS; first < s->count && !interrupt_count;) {
        char *line = request_text(s, first, most);
        if (strlen(line) >= OTLP_LINE_BYTES_MAX && most > 1) {
            most /= 2;
        } else {
            fprintf(out, "%s\n", line);
            first += most;
        }
        free(line);
    }
}

static size_t keep_answer(char *data, size_t size, size_t count, void *ctx) {
    struct buffer *answer = ctx;
    if (answer->size > ANSWER_BYTES_MAX) return 0;
    buffer_append(answer, data, size * count);
    return size * count;
}

/* A collector that drops spans still answers 200, and counts them in the body. */
static bool some_were_rejected(const struct buffer *answer) {
    json_t *o = answer->size ? json_loadb((const char *)answer->data, answer->size, 0, nullptr) : nullptr;
    const json_t *count = json_object_get(json_object_get(o, "partialSuccess"), "rejectedSpans");
    bool rejected = json_is_string(count) ? strcmp(json_string_value(count), "0") != 0 : json_number_value(count) > 0;
    json_decref(o);
    return rejected;
}

static int post_batch(CURL *curl, const struct spans *s, uint32_t first, struct error *e) {
    char *body = request_text(s, first, BATCH_SPANS);
    struct buffer answer = {};
    long status = 0;
    curl_easy_setopt(curl, CURLOPT_POSTFIELDS, body);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, &answer);
    CURLcode code = curl_easy_perform(curl);
    curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
    int failed = code                          ? error_set(e, "%s", curl_easy_strerror(code))
                 : status / 100 != 2           ? error_set(e, "it answers with HTTP status %ld", status)
                 : some_were_rejected(&answer) ? error_set(e, "it rejects some spans")
                                               : 0;
    buffer_free(&answer);
    free(body);
    return failed;
}

int otlp_send(const struct spans *s, const char *url, struct error *e) {
    CURL *curl = curl_easy_init();
    if (!curl) return error_set(e, "out of memory in libcurl");
    const char *path = strchr(strstr(url, "://") + 3, '/');
    char *endpoint = xformat("%s%s", url, !path ? "/v1/traces" : !path[1] ? "v1/traces" : "");
    struct curl_slist *headers =
        curl_slist_append(curl_slist_append(nullptr, "Content-Type: application/json"), "Expect:");
    curl_easy_setopt(curl, CURLOPT_URL, endpoint);
    curl_easy_setopt(curl, CURLOPT_PROXY, "");
    curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
    curl_easy_setopt(curl, CURLOPT_TIMEOUT, (long)SEND_TIMEOUT_S);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, keep_answer);
    struct error why = {""};
    uint32_t sent = 0;
    while (sent < s->count && !interrupt_count && post_batch(curl, s, sent, &why) == 0) sent += BATCH_SPANS;
    if (*why.text)
        error_set(e, "the collector at %s failed after %u of %u spans: %s; --otlp needs its address for OTLP/HTTP",
                  endpoint, sent, s->count, why.text);
    curl_easy_cleanup(curl);
    curl_slist_free_all(headers);
    free(endpoint);
    return *why.text ? -1 : 0;
}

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
    struct lanes lanes[PIDS][SPAN_KINDS] = {};
    bool named[PIDS] = {false};
    struct start *order = xcalloc(s->count + 1, sizeof *order);
    for (uint32_t i = 0; i < s->count; i++) order[i] = (struct start){s->items[i].start_ns, i};
    qsort(order, s->count, sizeof *order, order_u64);
    for (uint32_t i = 0; i < s->count && !interrupt_count; i++) {
        const struct run_span *span = &s->items[order[i].span];
        int pid = pid_of(span), tid = tids[order[i].span] = take_lane(out, &lanes[pid][span->kind], span);
        if (!named[pid])
            write_name(out, "process_name", pid, 0,
                       pid < CLIENTS_PID ? json_string(node_name((uint32_t)pid - 1).text)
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
    for (uint32_t i = 0; i < s->count && !interrupt_count; i++) {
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
