/* Each row of base/notes.def gets from a run to each output of many runs. notes.sh shows that the commands use this
 * path. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <unistd.h>

#include <cmocka.h>

#include "harness/search/internal.h"
#include "harness/search/note_counts.h"
#include "reports/reports.h"
#include "tests/support.h"

/* Returns the result of a batch in which the seeds 7 and 5 had these notes. */
static json_t *result_of(const struct notes *n) {
    struct pool_report report = {};
    json_t *all = nullptr, *result = json_object();
    worker_describe(&(struct run_result){.notes = *n, .why = (char[]){""}, .checks = &(struct check_result){}},
                    &report);
    note_counts_add_run(&all, &report, 7);
    note_counts_add_run(&all, &report, 5);
    note_counts_report(all, result);
    json_decref(all);
    return result;
}

static void assert_in_file(const char *path, const char *line) {
    char *text = file_read_text(path);
    if (!text || !strstr(text, line)) fail_msg("%s lacks: %s", path, line);
    free(text);
    remove(path);
}

static void assert_in_all_outputs(const json_t *result, const char *line, const char *path) {
    const json_t *notes = json_object_get(result, "notes");
    struct error e;
    assert_int_equal(report_junit(path, nullptr, notes, &e), 0);
    assert_in_file(path, line);
    assert_int_equal(report_summary(path, nullptr, notes, nullptr, &e), 0);
    assert_in_file(path, line);
    FILE *out = fopen(path, "w");
    assert_non_null(out);
    report_annotations(out, nullptr, notes);
    fclose(out);
    assert_in_file(path, line);
}

static void each_row_reaches_each_output(void **state) {
    char *path = xformat("%s/harrow-notes-%d", temporary_folder(), getpid());
    for (enum note_kind kind = 0; kind < NOTE_KINDS; kind++) {
        const struct note_row *row = &note_rows[kind];
        struct notes n = {};
        notes_printf(&n, kind, "the text");
        json_t *result = result_of(&n), *notes = json_object_get(result, "notes");
        bool is_hidden = row->weight == NOTE_ADVICE && row->traits & NOTE_OF_ONE_RUN;
        assert_int_equal(json_array_size(notes), !is_hidden);
        if (!is_hidden) {
            assert_string_equal(json_text_at(json_array_get(notes, 0), "id"), row->id);
            assert_string_equal(json_text_at(json_array_get(json_object_get(result, "notes"), 0), "text"), "the text");
            assert_in_all_outputs(result, "the text (2 runs; first seed 5)", path);
        }
        json_decref(result);
        notes_free(&n);
    }
    free(path);
}

static void no_limit_is_lost_among_many_long_notes(void **state) {
    struct notes n = {};
    for (enum note_kind kind = 0; kind < NOTE_KINDS; kind++)
        for (uint32_t i = 0; i < 2 * NOTE_TEXTS_MAX; i++) notes_printf(&n, kind, "%300u", i);
    notes_drop(&n, NOTE_OF_SCENARIO);
    json_t *result = result_of(&n), *notes = json_object_get(result, "notes"), *ids = json_object();
    for (size_t i = 0; i < json_array_size(notes); i++)
        json_object_set_new(ids, json_text_at(json_array_get(notes, i), "id"), json_true());
    for (const struct note_row *row = note_rows; row < note_rows + NOTE_KINDS; row++)
        if (row->weight == NOTE_LIMIT && !json_object_get(ids, row->id)) fail_msg("%s was lost", row->id);
    json_decref(ids);
    json_decref(result);
    notes_free(&n);
}

static void ids_are_unique_and_only_advice_can_be_hidden(void **state) {
    for (const struct note_row *row = note_rows; row < note_rows + NOTE_KINDS; row++) {
        assert_int_equal(strspn(row->id, "abcdefghijklmnopqrstuvwxyz/-"), strlen(row->id));
        assert_false(row->weight == NOTE_LIMIT && row->traits & (NOTE_OF_SCENARIO | NOTE_OF_ONE_RUN));
        for (const struct note_row *other = note_rows; other < row; other++)
            assert_string_not_equal(other->id, row->id);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_row_reaches_each_output),
        cmocka_unit_test(no_limit_is_lost_among_many_long_notes),
        cmocka_unit_test(ids_are_unique_and_only_advice_can_be_hidden),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
