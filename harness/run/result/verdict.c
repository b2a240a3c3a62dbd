/* The checks in the result of a run, and the verdict that they give. */
#include "harness/run/result/verdict.h"

#include "harness/run/judge/judge.h"

const struct check_result *run_deciding_check(const struct run_result *r) {
    return deciding_check(r->checks, r->checks_count);
}

bool run_has_stopped_check(const struct run_result *r) {
    for (size_t i = 0; i < r->checks_count; i++)
        if (r->checks[i].stopped) return true;
    return false;
}

static size_t index_of_cause(const struct check_result *checks, size_t count, const char *cause) {
    size_t at = 0;
    while (at < count && !check_has_cause(&checks[at], cause)) at++;
    return at;
}

bool run_has_violation(const struct run_result *r, const char *cause) {
    return index_of_cause(r->checks, r->checks_count, cause) < r->checks_count;
}

size_t causes_of_checks(const struct check_result *checks, size_t count, struct cause **out) {
    struct cause *all = *out = xcalloc(count + 1, sizeof *all);
    size_t found = 0;
    for (size_t i = 0; i < count; i++) {
        cause_of_check(&checks[i], all[found].text);
        found += index_of_cause(checks, count, all[found].text) == i;
    }
    return found;
}

void run_follow_cause(struct run_result *r, const char *cause) {
    size_t at = index_of_cause(r->checks, r->checks_count, cause);
    if (at == r->checks_count) return;
    size_t first = (size_t)(run_deciding_check(r) - r->checks), first_known = r->checks_count - r->known.checks;
    if (at == first) return;

    struct check_result followed = r->checks[at];
    memmove(&r->checks[first + 1], &r->checks[first], (at - first) * sizeof followed);
    r->checks[first] = followed;
    r->known.checks -= first < first_known && at >= first_known;
    r->follows_cause = true;
    run_set_verdict(r, &r->checks[first]);
}

void run_set_verdict(struct run_result *out, const struct check_result *decides) {
    free(out->why);
    out->why = xformat("%s%s: %s", location_prefix(decides).text, decides->name, decides->detail);
    out->verdict = decides->verdict;
    out->only_untested = decides->verdict == VERDICT_UNKNOWN && decides->not_exercised; /* such checks decide last */
    snprintf(out->invariant, sizeof out->invariant, "%s", decides->rule);
    cause_of_check(decides, out->cause);
}

void run_add_unknown(struct run_result *out, const char *name, const char *detail) {
    out->checks = xrealloc(out->checks, (out->checks_count + 1) * sizeof *out->checks);
    out->checks[out->checks_count++] = check_result_new(name, VERDICT_UNKNOWN, "%s", detail);
    out->only_speed = false;
    run_set_verdict(out, run_deciding_check(out));
}

static json_t *id_json(const char *cause) {
    return json_text_or_null(cause && cause_title(cause) ? cause : nullptr);
}

json_t *json_add_cause(json_t *object, const char *cause) {
    json_object_set_new(object, "cause_id", id_json(cause));
    json_object_set_new(object, "cause_title", json_text_or_null(cause ? cause_title(cause) : nullptr));
    return object;
}

json_t *causes_with_titles(const json_t *by_id) {
    json_t *out = json_deep_copy(by_id), *group;
    const char *id;
    json_object_foreach(out, id, group) {
        json_object_set_new(group, "id", id_json(id));
        json_object_set_new(group, "title", json_text_or_null(cause_title(id)));
    }
    return out;
}

void run_checks_free(struct check_result *checks, size_t count) {
    for (size_t i = 0; i < count; i++) check_result_free(&checks[i]);
    free(checks);
}
