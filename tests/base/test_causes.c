/* The ids of causes, and that the wordings which users have stored keep matching. */
/* Tier: check */
#include "base/causes.h"

#include <ctype.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "base/file.h"
#include "harness/cli/bench/known_bugs.h"
#include "harness/run/judge/judge.h"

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

        /* The wording is a key in JSON. Only the name of the check tells those apart that are just a detail. */
        for (enum cause_kind other = 0; other < kind && strcmp(row->wording, "%s") != 0; other++)
            if (strcmp(cause_rows[other].wording, row->wording) == 0) fail_msg("%s has a wording twice", row->id);
    }
}

static void expect_released(const char *kind, const char *wording) {
    if (kind_named(kind) == CAUSE_KINDS) fail_msg("the id %s is gone", kind);
    const char *gap = strstr(wording, "%s");
    struct phrase anomaly = gap ? show("%.*scas%s", (int)(gap - wording), wording, gap + 2) : show("%s", wording);
    struct phrase released = show("mine%s%s", *wording ? ": " : "", anomaly.text);
    struct phrase id = show("mine/%s%s", kind, gap ? ": cas" : "");

    struct check_result c = check_result_new("mine", VERDICT_INVALID, "why");
    char own[CAUSE_BYTES];
    result_cause(&c, kind_named(kind), gap ? "cas" : "");
    cause_of_check(&c, own);
    assert_string_equal(own, id.text);
    assert_string_equal(c.anomaly, anomaly.text);
    assert_string_equal(cause_wording(own).text, released.text);
    assert_true(check_has_cause(&c, id.text) && check_has_cause(&c, released.text));
    assert_true(is_known(id.text, own) && is_known(released.text, own));
    check_result_free(&c);
}

static void each_released_id_and_wording_still_matches(void **state) {
    char *text = file_read_text("tests/base/released_causes.txt"), *rest;
    size_t count = 0;
    assert_non_null(text);
    strtok_r(text, "\n", &rest);
    for (char *line; (line = strtok_r(NULL, "\n", &rest)); count++) {
        const char *kind = strsep(&line, "|");
        expect_released(kind, line);
    }
    assert_int_equal(count, CAUSE_KINDS);
    free(text);
}

static void a_wording_keeps_its_location_and_its_article(void **state) {
    assert_string_equal(cause_wording("seen through a or b: linearizable/nonlinearizable-update: append").text,
                        "seen through a or b: linearizable: an append acted on a wrong value");
    assert_string_equal(cause_wording("api/crash/failed").text, "api/crash");
    assert_string_equal(cause_wording("exits/crash: src/outage: bad").text, "exits: a node crashed: src/outage: bad");
    assert_string_equal(cause_wording("internal-error").text, "internal-error");
    assert_null(cause_title("internal-error"));
}

static void a_long_crash_keeps_its_released_wording(void **state) {
    for (int size = 200; size < 300; size++) {
        char id[CAUSE_BYTES], crash[256], released[256];
        struct phrase place = show("log.c: %0*d", size, 1);
        format_cause(crash, sizeof crash, "exits: a node crashed: %s", place.text);
        format_cause(released, sizeof released, "in db: %s", crash);
        format_crash(id, "exits", CAUSE_CRASH, place.text);
        assert_true(cause_is(id, crash) && cause_is(show("in db: %s", id).text, released));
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
    assert_false(is_known("Stale read", "linearizable/stale-read"));
}

static void a_result_that_was_stored_without_an_id_stands_for_its_wording(void **state) {
    struct check_result old = {.name = (char[]){"append"}, .verdict = VERDICT_INVALID};
    char cause[CAUSE_BYTES];
    strcpy(old.anomaly, "an acknowledged append was lost");
    cause_of_check(&old, cause);
    assert_true(cause_is("append/lost-append", cause));
    assert_false(cause_is("append/duplicate-append", cause));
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
        cmocka_unit_test(each_released_id_and_wording_still_matches),
        cmocka_unit_test(a_wording_keeps_its_location_and_its_article),
        cmocka_unit_test(a_long_crash_keeps_its_released_wording),
        cmocka_unit_test(a_known_entry_needs_the_whole_check_and_kind),
        cmocka_unit_test(a_result_that_was_stored_without_an_id_stands_for_its_wording),
        cmocka_unit_test(the_benchmark_names_existing_kinds),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
