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

bool run_has_violation(const struct run_result *r, const char *cause) {
    for (size_t i = 0; i < r->checks_count; i++) {
        char own[CAUSE_BYTES];
        cause_of_check(&r->checks[i], own);
        if (r->checks[i].verdict == VERDICT_INVALID && strcmp(own, cause) == 0) return true;
    }
    return false;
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

void run_checks_free(struct check_result *checks, size_t count) {
    for (size_t i = 0; i < count; i++) check_result_free(&checks[i]);
    free(checks);
}
