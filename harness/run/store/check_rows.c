/* Converts the results of checks to rows of the run database, and back. Pictures are not stored. */
#include "harness/run/run.h"

#include "harness/run/facts/store.h"
#include "harness/run/judge/results.h"

static const struct field left_out_fields[] = {
    {FIELD(left_out, count, AS_INTEGER)},
    {FIELD(left_out, what, AS_STRING)},
    {FIELD(left_out, why, AS_STRING)},
    {},
};
static const struct field measurement_fields[] = {
    {FIELD(measurement, unit, AS_STRING)},     {FIELD(measurement, least, AS_REAL)},
    {FIELD(measurement, greatest, AS_REAL)},   {FIELD(measurement, limit, AS_REAL)},
    {FIELD(measurement, is_minimum, AS_FLAG)}, {},
};
static const struct field limit_fields[] = {
    {FIELD(percentile_limit, percent, AS_REAL)},
    {FIELD(percentile_limit, seconds, AS_REAL)},
    {FIELD(percentile_limit, limit, AS_REAL)},
    {FIELD(percentile_limit, at_least, AS_FLAG)},
    {FIELD(percentile_limit, too_few_clients, AS_FLAG)},
    {FIELD(percentile_limit, verdict, AS_INTEGER), .below = VERDICT_INVALID + 1},
    {FIELD(percentile_limit, operation, AS_TEXT)},
    {FIELD(percentile_limit, region, AS_TEXT)},
    {FIELD(percentile_limit, period, AS_TEXT)},
    {},
};
static const struct field exercise_fields[] = {
    {FIELD(exercise, name, AS_STRING)},
    {FIELD(exercise, done, AS_FLAG)},
    {},
};
static const struct field suspect_fields[] = {
    {FIELD(suspect, from_ns, AS_INTEGER)}, {FIELD(suspect, to_ns, AS_INTEGER)},  {FIELD(suspect, fault, AS_INTEGER)},
    {FIELD(suspect, is_surge, AS_FLAG)},   {FIELD(suspect, misses, AS_INTEGER)}, {},
};
static const struct field diagnosis_fields[] = {
    {FIELD(diagnosis, trouble, AS_INTEGER), .below = TROUBLES},
    {FIELD(diagnosis, from_ns, AS_INTEGER)},
    {FIELD(diagnosis, to_ns, AS_INTEGER)},
    {FIELD(diagnosis, noticed_ns, AS_INTEGER)},
    {FIELD(diagnosis, overdue_ns, AS_INTEGER)},
    {FIELD(diagnosis, onset, AS_INTEGER), .below = ONSETS},
    {FIELD(diagnosis, nearest, AS_OBJECT), suspect_fields},
    {FIELD(diagnosis, others, AS_INTEGER)},
    {FIELD(diagnosis, miss_ns, AS_INTEGER)},
    {FIELD(diagnosis, operation, AS_TEXT)},
    {FIELD(diagnosis, misses, AS_INTEGER)},
    {FIELD(diagnosis, misses_in_period, AS_INTEGER)},
    {FIELD(diagnosis, calm_misses, AS_INTEGER)},
    {FIELD_ARRAY(diagnosis, suspects, AS_OBJECT), suspect_fields},
    {},
};
#define FIELDS_IN_COLUMNS 5 /* the first ones have columns of their own in a row */
const struct field check_result_fields[] = {
    {FIELD(check_result, name, AS_STRING)},
    {FIELD(check_result, verdict, AS_INTEGER), .below = VERDICT_INVALID + 1},
    {FIELD(check_result, detail, AS_STRING)},
    {FIELD(check_result, explanation, AS_STRING)},
    {FIELD_LIST(check_result, ops, ops_count, AS_OP)},
    {FIELD(check_result, caveats, AS_STRING)},
    {FIELD(check_result, reason, AS_STRING)},
    {FIELD(check_result, maybe_fewer, AS_FLAG)},
    {FIELD(check_result, cause, AS_TEXT)},
    {FIELD(check_result, crash, AS_TEXT)},
    {FIELD(check_result, violations, AS_INTEGER)},
    {FIELD(check_result, judged, AS_INTEGER)},
    {FIELD(check_result, judged_what, AS_STRING)},
    {FIELD(check_result, is_note, AS_FLAG)},
    {FIELD(check_result, is_custom, AS_FLAG)},
    {FIELD(check_result, consistency, AS_STRING)},
    {FIELD(check_result, has_period, AS_FLAG)},
    {FIELD(check_result, from_ns, AS_INTEGER)},
    {FIELD(check_result, to_ns, AS_INTEGER)},
    {FIELD(check_result, nodes, AS_NODES)},
    {FIELD(check_result, lies_in, AS_NODES)},
    {FIELD(check_result, seen_through, AS_NODES)},
    {FIELD(check_result, not_exercised, AS_FLAG)},
    {FIELD(check_result, lacks_input, AS_FLAG)},
    {FIELD(check_result, stopped, AS_FLAG)},
    {FIELD(check_result, rule, AS_TEXT)},
    {FIELD(check_result, table_line, AS_INTEGER)},
    {FIELD(check_result, measured, AS_OBJECT), measurement_fields},
    {FIELD(check_result, awaited, AS_INTEGER), .below = AWAITED_KINDS},
    {FIELD(check_result, served_ns, AS_INTEGER)},
    {FIELD(check_result, part, AS_TEXT)},
    {FIELD(check_result, disturbed_ns, AS_INTEGER)},
    {FIELD(check_result, quiet_ns, AS_INTEGER)},
    {FIELD(check_result, diagnosis, AS_OBJECT), diagnosis_fields},
    {FIELD_LIST(check_result, left_out, left_out_count, AS_OBJECT), left_out_fields},
    {FIELD_LIST(check_result, limits, limits_count, AS_OBJECT), limit_fields},
    {FIELD_LIST(check_result, exercises, exercises_count, AS_OBJECT), exercise_fields},
    {},
};

static char *print_fields(const struct check_result *c) {
    json_t *object = fields_to_json(check_result_fields + FIELDS_IN_COLUMNS, c, nullptr);
    char *text = json_dumps(object, JSON_COMPACT);
    json_decref(object);
    return text;
}

/* 0.6.0 has stored only the wording of a cause. */
static void convert_wording(const char *check, const char *wording, struct check_result *c) {
    if (*c->cause || *c->crash || !*wording) return;
    char *stored = xformat("%s: %s", check, wording);
    struct cause_text id = cause_of_wording(stored);
    if (strcmp(id.text, stored) != 0 && strlen(id.text) > strlen(check))
        format_cause(c->cause, sizeof c->cause, "%s", id.text + strlen(check) + 1);
    else
        result_cause(c, CAUSE_VIOLATION, wording);
    free(stored);
}

static struct check_result parse_fields(const struct check_row *row) {
    json_t *object = json_loads(row->fields_json ? row->fields_json : "", 0, nullptr);
    struct arena a = {};
    struct check_result parsed = {};
    fields_from_json(check_result_fields + FIELDS_IN_COLUMNS, object, &parsed, nullptr, &a);
    struct check_result out = check_result_restore(&parsed);
    convert_wording(row->name, json_text_at(object, "anomaly"), &out);
    arena_free(&a);
    json_decref(object);
    return out;
}

struct check_row *run_check_rows(const struct check_result *checks, size_t count) {
    struct check_row *rows = xcalloc(count ? count : 1, sizeof *rows);
    for (size_t i = 0; i < count; i++) {
        const struct check_result *c = &checks[i];
        bool more = c->explanation && *c->explanation;
        struct buffer ops = {};
        for (uint32_t n = 0; n < c->ops_count; n++) buffer_printf(&ops, "%s%u", n ? "," : "", c->ops[n]);
        rows[i] = (struct check_row){
            .name = xstrdup(c->name),
            .verdict = xstrdup(verdict_name(c->verdict)),
            .detail = xformat("%s%s%s", c->detail, more ? "\n" : "", more ? c->explanation : ""),
            .ops_json = xformat("[%.*s]", (int)ops.size, ops.data ? (const char *)ops.data : ""),
            .fields_json = print_fields(c),
        };
        buffer_free(&ops);
    }
    return rows;
}

static void parse_ops_json(const char *text, struct check_result *c) {
    json_t *array = json_loads(text ? text : "[]", 0, nullptr);
    size_t count = json_array_size(array);
    c->ops = xcalloc(count ? count : 1, sizeof *c->ops);
    for (size_t i = 0; i < count; i++) c->ops[c->ops_count++] = (uint32_t)json_integer_value(json_array_get(array, i));
    json_decref(array);
}

static enum verdict parse_verdict(const char *name) {
    if (strcmp(name, verdict_name(VERDICT_VALID)) == 0) return VERDICT_VALID;
    return strcmp(name, verdict_name(VERDICT_INVALID)) == 0 ? VERDICT_INVALID : VERDICT_UNKNOWN;
}

struct check_result *run_checks_of_rows(const struct check_row *rows, size_t count) {
    struct check_result *checks = xcalloc(count ? count : 1, sizeof *checks);
    for (size_t i = 0; i < count; i++) {
        struct check_result *c = &checks[i];
        *c = parse_fields(&rows[i]);
        c->name = xstrdup(rows[i].name);
        c->verdict = parse_verdict(rows[i].verdict);
        c->detail = xstrdup(rows[i].detail);
        char *end = strchr(c->detail, '\n');
        if (end) {
            *end = 0;
            c->explanation = xstrdup(end + 1);
        }
        parse_ops_json(rows[i].ops_json, c);
    }
    return checks;
}
