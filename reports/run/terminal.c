/* What the terminal shows of a run besides its verdict: operations, a plot, the explanation and membership changes. */
#include <stdlib.h>

#include "base/json.h"
#include "reports/console.h"
#include "reports/render.h"
#include "reports/run/run.h"

#define PIPE_COLUMNS 80u
#define MARGIN_COLUMNS 16u /* beside a plot, for its labels */

/* A server's line must not send commands to the terminal. */
static void harmless_print(const char *text, struct buffer *out) {
    for (struct bytes rest = bytes_str(text); rest.size;) {
        uint32_t c = utf8_take(&rest);
        utf8_put(out, (c < ' ' && c != '\n') || character_misleads(c) ? ' ' : c);
    }
    buffer_printf(out, "%s", "");
}

static void rendered_print(const char *function, const json_t *data, struct buffer *out) {
    harmless_print(render_text(function, data), out);
    texts_free();
}

void report_terminal_plot(const struct history *h, uint64_t main_ns, struct buffer *out) {
    uint64_t end_ns = history_end_ns(h), columns = console_columns(PIPE_COLUMNS) - MARGIN_COLUMNS;
    struct series s;
    struct run_requests r;
    run_requests_init(&r, &(struct report_input){.history = h, .main_ns = main_ns});
    series_make(&s, h, (struct span){0, end_ns}, (end_ns + columns - 1) / columns);
    json_t *data = json_pack("{so so sb sf sf}", "bins", bins_json(&s, &r.due), "faults",
                             faults_json(h, FAULT_ENDPOINTS_MAX, end_ns), "any", s.points_count > 0, "width",
                             ns_to_seconds(s.width_ns), "stop", ns_to_seconds(end_ns));
    rendered_print("run.plots.as_text", data, out);
    json_decref(data);
    series_free(&s);
    run_requests_free(&r);
}

void report_operation_table(const struct report_input *in, struct buffer *out) {
    const struct history *h = in->history;
    json_t *summary = latency_summary(in), *kinds = json_array();
    for (uint16_t f = 0; f < OP_CUSTOM + h->custom_count; f++) {
        json_int_t counts[4] = {};
        for (uint32_t op = 0; op < h->count; op++) counts[h->status[op]] += h->f[op] == f && !h->extra[op];
        if (counts[OP_OK] + counts[OP_FAIL] + counts[OP_INFO] + counts[OP_PENDING] == 0) continue;
        json_array_append_new(kinds, json_pack("[o IIII]", json_text(history_function_name(h, f)), counts[OP_OK],
                                               counts[OP_FAIL], counts[OP_INFO], counts[OP_PENDING]));
    }
    json_object_set_new(summary, "kinds", kinds);
    rendered_print("latency.operations_text", summary, out);
    json_decref(summary);
}

void report_explanation_text(const json_t *explanation, bool whole, struct buffer *out) {
    rendered_print(whole ? "run.explanation.as_text" : "run.explanation.as_brief_text", explanation, out);
}

void report_filesystems_text(const json_t *result, struct buffer *out) {
    rendered_print("run.explanation.filesystems", result, out);
}

char *report_outages_text(const struct report_input *in) {
    json_t *data = outages_json(in);
    if (!data) return nullptr;
    struct buffer text = {};
    rendered_print("run.outage.as_text", data, &text);
    json_decref(data);
    return buffer_text(&text);
}

static char *copy_of_item(const json_t *texts, size_t index) {
    const char *text = text_or(json_string_value(json_array_get(texts, index)), nullptr);
    struct buffer copy = {};
    if (text) harmless_print(text, &copy);
    return text ? buffer_text(&copy) : nullptr;
}

struct failure_story report_story(const struct report_input *in) {
    json_t *data = story_json(in), *texts = data ? render_list("run.story.texts", data) : nullptr;
    struct failure_story s = {copy_of_item(texts, 0), copy_of_item(texts, 1), copy_of_item(texts, 2)};
    s.lists_requests = *text_or(json_string_value(json_array_get(texts, 3)), "");
    json_decref(texts);
    json_decref(data);
    texts_free();
    return s;
}

void story_free(struct failure_story *s) {
    free(s->title);
    free(s->reason);
    free(s->sentences);
    *s = (struct failure_story){};
}

void report_contrast_findings(json_t *explanation) {
    if (!json_object_get(explanation, "findings")) json_object_set_new(explanation, "findings", json_array());
    json_t *texts = render_list("run.explanation.findings", explanation);
    for (size_t i = 0; i < json_array_size(texts); i++)
        json_array_append_new(json_object_get(explanation, "findings"),
                              json_pack("{sO}", "text", json_array_get(texts, i)));
    json_decref(texts);
    texts_free();
}

void report_changes(FILE *out, const json_t *changes, size_t limit) {
    size_t not_done = 0;
    for (size_t i = 0; i < json_array_size(changes); i++) {
        const json_t *c = json_array_get(changes, i);
        if (strcmp(json_text_at(c, "outcome"), "done") != 0 && not_done++ < limit)
            fprintf(out, "    %s at %.3f s: %s: %s\n", json_text_at(c, "what"), json_number_at(c, "start"),
                    json_text_at(c, "outcome"), json_text_at(c, "reason"));
    }
    if (not_done > limit)
        fprintf(out, "    and %zu more change%s not done; harrow show lists all\n", not_done - limit,
                not_done - limit == 1 ? " that was" : "s that were");
}
