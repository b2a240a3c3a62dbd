/* The ids of causes, and that the wordings which 0.6.0 has stored get theirs. */
/* Tier: check */
#include "base/causes.h"

#include <ctype.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "base/file.h"
#include "harness/cli/bench/known_bugs.h"
#include "harness/run/judge/judge.h"
#include "harness/run/run.h"

static bool is_known(const char *entry, const char *id) {
    struct known_cause k = {"bug", entry};
    return known_causes_matching(&(struct known_causes){&k, 1}, id, "", 0);
}

static enum cause_kind kind_named(const char *id) {
    enum cause_kind kind = 0;
    while (kind < CAUSE_KINDS && strcmp(cause_rows[kind].id, id) != 0) kind++;
    return kind;
}

static void ids_are_unique_and_well_formed(void **state) {
    for (enum cause_kind kind = 0; kind < CAUSE_KINDS; kind++) {
        const struct cause_row *row = &cause_rows[kind];
        size_t size = strlen(row->id);
        if (kind_named(row->id) != kind) fail_msg("two rows have the id %s", row->id);
        if (strspn(row->id, "abcdefghijklmnopqrstuvwxyz0123456789-") != size || !islower(*row->id) ||
            row->id[size - 1] == '-' || size > 32)
            fail_msg("%s is not a short name with hyphens", row->id);
        if (!isupper(*row->title) || strpbrk(row->title, "(.%")) fail_msg("%s has a bad title", row->id);

        /* Only the name of the check tells those apart that are just a detail. */
        for (enum cause_kind other = 0; other < kind && row->wording && strcmp(row->wording, "%s") != 0; other++)
            if (strcmp(cause_rows[other].wording ? cause_rows[other].wording : "%s", row->wording) == 0)
                fail_msg("%s has a wording twice", row->id);
    }
}

static const char *check_of(const char *kind) {
    static const char *const pairs[][2] = {{"violated", "invariants"},
                                           {"error", "protocol"},
                                           {"assertion", "assertions"},
                                           {"failed-test", "tests"},
                                           {"timed-out-test", "tests"}};
    for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++)
        if (strcmp(pairs[i][0], kind) == 0) return pairs[i][1];
    return "mine";
}

static void expect_released(const char *kind, const char *wording) {
    if (kind_named(kind) == CAUSE_KINDS) fail_msg("the id %s is gone", kind);
    const char *gap = strstr(wording, "%s"), *check = check_of(kind);
    struct phrase anomaly = gap ? show("%.*scas%s", (int)(gap - wording), wording, gap + 2) : show("%s", wording);
    struct phrase stored = show("%s%s%s", check, *wording ? ": " : "", anomaly.text);
    struct phrase id = show("%s/%s%s", check, kind, gap ? ": cas" : "");

    struct check_result c = check_result_new(check, VERDICT_INVALID, "why");
    result_cause(&c, kind_named(kind), gap ? "cas" : "");
    assert_true(check_has_cause(&c, id.text) && is_known(id.text, id.text));
    assert_string_equal(cause_of_wording(id.text).text, id.text);
    if (strcmp(kind, "violation") != 0) /* the checks of 0.6.0 could not name a violation */
        assert_string_equal(cause_of_wording(stored.text).text, id.text);
    check_result_free(&c);
}

static void each_released_id_remains_and_follows_from_its_wording(void **state) {
    char *text = file_read_text("tests/base/released_causes.txt"), *rest;
    size_t count = 0;
    assert_non_null(text);
    strtok_r(text, "\n", &rest);
    for (char *line; (line = strtok_r(nullptr, "\n", &rest)); count++) {
        const char *kind = strsep(&line, "|");
        expect_released(kind, line);
    }
    assert_in_range(count, 166, CAUSE_KINDS);
    free(text);
}

static void a_wording_keeps_its_location_and_its_detail(void **state) {
    static const char *const cases[][2] = {
        {"seen through a or b: linearizable: an append acted on a wrong value",
         "seen through a or b: linearizable/nonlinearizable-update: append"},
        {"exits: a node crashed: src/outage: bad", "exits/crash: src/outage: bad"},
        {"in db: exits: a node crashed: log.c:63 in append: bad", "in db: exits/crash: log.c in append: bad"},
        {"api/mine", "api/mine/failed"},
        {"tests: pay: the total fails to match", "tests/assertion: pay: the total fails to match"},
        {"log.c:63 in append: bad", "log.c:63 in append: bad"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        assert_string_equal(cause_of_wording(cases[i][0]).text, cases[i][1]);
    assert_null(cause_title("internal-error"));
}

static void a_long_crash_keeps_its_released_id(void **state) {
    for (int size = 200; size < 300; size++) {
        char id[CAUSE_BYTES], crash[256];
        struct phrase place = show("log.c: %0*d", size, 1);
        format_cause(crash, sizeof crash, "exits: a node crashed: %s", place.text);
        format_crash(id, "exits", CAUSE_CRASH, place.text);
        assert_string_equal(cause_of_wording(crash).text, id);
    }
}

static void a_known_entry_needs_the_whole_check_and_kind(void **state) {
    const char *crash = "in db: exits/crash: log.c in append: bad index";
    assert_true(is_known("exits/crash", crash));
    assert_true(is_known("in db: exits/crash: log.c", crash));
    assert_true(is_known("exits/crash: log.c:63 in append: bad index", crash));
    assert_true(is_known("bad index", crash));
    assert_false(is_known("exits/crash: vote.c", crash));
    assert_false(is_known("in app: exits/crash", crash));
    assert_false(is_known("set/lost-element", "g-set/lost-element"));
    assert_false(is_known("list-append/g1", "list-append/g1c"));
    assert_false(is_known("stale", "linearizable/stale-read"));
    assert_false(is_known("a read returned an old value", "linearizable/stale-read"));
    assert_false(is_known("Stale read", "linearizable/stale-read"));
}

static void an_outage_matches_its_id_without_the_answer(void **state) {
    const char *reads = "recovers/failed-final-reads: busy: a handover";
    const char *probe = "recovers/cluster-unavailable: read: busy: a handover";
    assert_true(cause_matches(reads, reads) && cause_matches(reads, "recovers/failed-final-reads"));
    assert_true(cause_matches(probe, "recovers/cluster-unavailable: read"));
    assert_true(is_known("recovers/failed-final-reads", reads) &&
                is_known("recovers/cluster-unavailable: read", probe));
    assert_true(is_known("recovers/failed-final-reads (Failed final reads)", reads));

    assert_false(cause_matches("recovers/failed-final-reads", reads));
    assert_false(cause_matches(reads, "recovers/failed-final-reads: busy"));
    assert_false(cause_matches(probe, "recovers/cluster-unavailable: read: busy"));
    assert_false(cause_matches(probe, "recovers/cluster-unavailable: re"));
    assert_false(cause_matches("exits/crash: log.c in append: bad", "exits/crash: log.c in append"));
    assert_false(is_known("recovers/failed-final-reads: no quorum", reads));
}

static void a_result_that_was_stored_without_an_id_gets_one(void **state) {
    struct check_row row = {.name = (char[]){"append"},
                            .verdict = (char[]){"invalid"},
                            .detail = (char[]){"why"},
                            .fields_json = (char[]){"{\"anomaly\": \"an acknowledged append was lost\"}"}};
    struct check_result *old = run_checks_of_rows(&row, 1);
    assert_true(check_has_cause(old, "append/lost-append"));
    run_checks_free(old, 1);
}

/* The names of the checks in that table have no hyphens. */
static void the_benchmark_names_existing_kinds(void **state) {
    for (const struct known_system *system = known_systems; system->target; system++)
        for (const struct known_bug *bug = system->bugs; bug->name; bug++)
            for (size_t i = 0; i < BUG_CAUSES_MAX && bug->causes[i]; i++)
                if (strchr(bug->causes[i], '-')) assert_int_not_equal(kind_named(bug->causes[i]), CAUSE_KINDS);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ids_are_unique_and_well_formed),
        cmocka_unit_test(each_released_id_remains_and_follows_from_its_wording),
        cmocka_unit_test(a_wording_keeps_its_location_and_its_detail),
        cmocka_unit_test(a_long_crash_keeps_its_released_id),
        cmocka_unit_test(a_known_entry_needs_the_whole_check_and_kind),
        cmocka_unit_test(an_outage_matches_its_id_without_the_answer),
        cmocka_unit_test(a_result_that_was_stored_without_an_id_gets_one),
        cmocka_unit_test(the_benchmark_names_existing_kinds),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
