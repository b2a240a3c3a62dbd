/* Support for the tests of checkers/ (check_results.h). */
#include "tests/checkers/check_results.h"
#include "tests/checkers/check_histories.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

void expect_well_formed(const struct history *h, const struct check_result *r) {
    assert_non_null(r->name);
    assert_non_null(r->detail);
    assert_null(strchr(r->detail, '\n'));
    for (uint32_t i = 0; i < r->ops_count; i++)
        assert_true(r->ops[i] < h->count && (i == 0 || r->ops[i - 1] < r->ops[i]));
    if (r->verdict != VERDICT_INVALID) return;
    assert_non_null(r->explanation);
    assert_true(r->ops_count > 0);
}

struct check_result run_check(check_function *check, const struct history *h, const struct check_options *o) {
    struct check_result r;
    check(h, o, &r);
    expect_well_formed(h, &r);
    return r;
}

void print_judged(const struct history *h, const struct check_result *r) {
    print_history(h);
    fprintf(stderr, "%s: %s\n%s\n", verdict_name(r->verdict), r->detail, r->explanation ? r->explanation : "");
}

void expect_result(check_function *check, struct history *h, enum verdict verdict, const char *words,
                   uint32_t ops_count) {
    struct check_result r = run_check(check, h, nullptr);
    result_require_evidence(&r);
    if (r.verdict != verdict || !strstr(r.detail, words) || (ops_count && r.ops_count != ops_count))
        fail_msg("%s: %s: %s (%u operations), not %s: %s (%u)", r.name, verdict_name(r.verdict), r.detail, r.ops_count,
                 verdict_name(verdict), words, ops_count);
    check_result_free(&r);
    history_free(h);
}
