/* What the simulated kernel could not do in a run: the findings as JSON and as text, and the check "simulator". */
#include "harness/run/judge/judge.h"

#include <stdlib.h>

static bool is_kind(const json_t *finding, enum finding_kind kind) {
    return strcmp(json_text_at(finding, "kind"), history_finding_names[kind]) == 0;
}

json_t *findings_json(const struct history *h) {
    json_t *array = json_array();
    for (uint32_t i = 0; i < h->samples_count; i++) {
        json_t *finding =
            h->samples[i].kind == SAMPLE_FINDING ? json_loads(history_text(h, h->samples[i].text), 0, NULL) : NULL;
        if (finding) json_array_append_new(array, finding);
    }
    return array;
}

const json_t *findings_first(const json_t *findings, enum finding_kind kind) {
    for (size_t i = 0; i < json_array_size(findings); i++)
        if (is_kind(json_array_get(findings, i), kind)) return json_array_get(findings, i);
    return NULL;
}

/* A finding of one run has a node and a time; one of many runs has seeds instead. */
void finding_describe(const json_t *finding, struct buffer *out) {
    json_int_t count = json_integer_at(finding, "count"), seeds = json_integer_at(finding, "seeds");
    buffer_printf(out, "%s", json_text_at(finding, "program"));
    if (!seeds) buffer_printf(out, " on %s at %.3f s", json_text_at(finding, "node"), json_number_at(finding, "time"));
    buffer_printf(out, ": %s", json_text_at(finding, "what"));
    if (seeds) buffer_printf(out, " (seed %lld", json_integer_at(finding, "seed"));
    if (seeds > 1) buffer_printf(out, " and %lld more", seeds - 1);
    if (seeds) buffer_printf(out, ")");
    if (count > 1) buffer_printf(out, " (%lld times)", count);
}

/* Unsupported calls are harmless in most runs, so each program gets only one line for all of them. */
static void print_unsupported(FILE *out, const json_t *findings) {
    json_t *programs = json_object(), *finding, *calls;
    const char *program;
    size_t i;
    json_array_foreach(findings, i, finding) {
        if (!is_kind(finding, FINDING_UNSUPPORTED)) continue;
        program = json_text_at(finding, "program");
        const char *known = json_text_at(programs, program);
        json_object_set_new(programs, program,
                            json_sprintf("%s%s%s", known, *known ? ", " : "", json_text_at(finding, "what")));
    }
    json_object_foreach(programs, program, calls) {
        fprintf(out, "    unsupported calls of %s: %s\n", program, json_string_value(calls));
    }
    json_decref(programs);
}

void findings_print(FILE *out, const json_t *findings) {
    print_unsupported(out, findings);
    for (size_t i = 0; i < json_array_size(findings); i++) {
        const json_t *finding = json_array_get(findings, i);
        struct buffer text = {0};
        if (is_kind(finding, FINDING_UNSUPPORTED)) continue;
        finding_describe(finding, &text);
        fprintf(out, "    %s: %s\n", json_text_at(finding, "kind"), (char *)text.data);
        buffer_free(&text);
    }
}

/* Returns a copy of the history as it was at a time: operations that were open then have an unknown outcome. */
static struct history history_before(const struct history *h, uint64_t time_ns, struct arena *a) {
    struct history out = *h;
    out.status = arena_copy(a, h->status, h->count * sizeof *h->status);
    out.result = arena_copy(a, h->result, h->count * sizeof *h->result);
    for (out.count = 0; out.count < h->count && h->invoke_ns[out.count] < time_ns; out.count++) {
        if (h->complete_ns[out.count] < time_ns) continue;
        out.status[out.count] = OP_INFO;
        out.result[out.count] = VALUE_OF_NIL;
    }
    return out;
}

/* Whether the operations before a time already violate the check. Only checks that ignore time can say that. */
static bool failed_before(const struct runner *r, const struct scenario_check *k, uint64_t time_ns) {
    if (!k || scenario_check_traits(k) || r->history->count == 0) return false;
    struct arena a = {0};
    struct history early = history_before(r->history, time_ns, &a);
    struct runner then = *r;
    then.history = &early;
    struct check_result result = scenario_check_judge(&then, k, &(struct lateness){0});
    bool failed = result.verdict == VERDICT_INVALID;
    check_result_free(&result);
    arena_free(&a);
    return failed;
}

static void insert_simulator_check(struct check_list *c, const json_t *finding, const char *reason) {
    struct buffer text = {0};
    finding_describe(finding, &text);
    struct check_result result = check_result_new("simulator", VERDICT_UNKNOWN, "%s: %s", reason, (char *)text.data);
    result.reason = reason;
    checks_insert(c, 0, result, 0);
    buffer_free(&text);
}

void check_findings(const struct runner *r, struct check_list *c) {
    json_t *findings = findings_json(r->history);
    const json_t *wrong = findings_first(findings, FINDING_WRONG_ANSWER);
    const json_t *standstill = findings_first(findings, FINDING_STANDSTILL);
    uint64_t wrong_ns = (uint64_t)(json_number_at(wrong, "time") * 1e9);
    for (size_t i = 0; wrong && i < c->count; i++) {
        struct listed_check *k = &c->items[i];
        if (k->result.verdict == VERDICT_INVALID && !failed_before(r, k->source, wrong_ns))
            downgrade_to_unknown(&k->result, xstrdup("see simulator"));
    }
    if (wrong) insert_simulator_check(c, wrong, "a program may have got an answer that Linux never gives");
    if (standstill && !wrong && !r->world->mistake.text)
        insert_simulator_check(c, standstill, "simulated time stood still");
    json_decref(findings);
}
