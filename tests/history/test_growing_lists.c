/* Lists that grow, in the run database and as JSON lines: each read adds to the file what it adds to the list, and
 * comes back whole. */
/* Tier: check */
#include <setjmp.h>
#include <sqlite3.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "history/formats/import.h"
#include "history/rundb/rundb.h"
#include "tests/history/histories.h"
#include "tests/support.h"

static char dir[64];

static int make_dir(void **state) {
    snprintf(dir, sizeof dir, "/tmp/harrow-lists-XXXXXX");
    return mkdtemp(dir) ? 0 : -1;
}

static int remove_dir(void **state) {
    return folder_remove(dir);
}

static int64_t number(const char *query) {
    char path[80];
    sqlite3 *db;
    sqlite3_stmt *row;
    snprintf(path, sizeof path, "%s/harrow.db", dir);
    assert_int_equal(sqlite3_open(path, &db), SQLITE_OK);
    assert_int_equal(sqlite3_prepare_v2(db, query, -1, &row, nullptr), SQLITE_OK);
    assert_int_equal(sqlite3_step(row), SQLITE_ROW);
    int64_t found = sqlite3_column_int64(row, 0);
    sqlite3_finalize(row);
    sqlite3_close(db);
    return found;
}

/* A read of one of three keys, each with a list of which it sees the first `size` elements. */
static void complete_read(struct history *h, uint32_t op, uint32_t size, uint64_t now_ns) {
    struct value *elements = calloc(size + 1, sizeof *elements);
    for (uint32_t i = 0; i < size; i++) elements[i] = VALUE_OF_INT(1000 + i);
    struct value list = history_list_share(h, h->key[op], history_list(h, elements, size));
    free(elements);
    history_complete(h, op, now_ns, OP_OK, list, NO_STRING);
}

static void export(const struct history *h, bool shorter, char **text, size_t *size) {
    struct error e = {};
    FILE *out = open_memstream(text, size);
    int rc = shorter ? history_export_short(h, nullptr, out, &e) : history_export(h, FORMAT_JSONL, out, &e);
    if (rc) fail_msg("%s", e.text);
    fclose(out);
}

/* Some reads are always under way, and are stored before they end, as in a run. */
static void a_list_that_grows_is_stored_once(void **state) {
    enum { READS = 6000, OPEN = 10 };
    struct error e = {};
    struct history *h = history_new(), *loaded = history_new();
    struct rundb *s = rundb_open(dir, false, &e);
    struct run_info run = {.run = (char *)(uintptr_t)"r",
                           .scenario = (char *)(uintptr_t)"s",
                           .state = (char *)(uintptr_t)"done",
                           .verdict = (char *)(uintptr_t)"valid"};
    char keys[3][4] = {"k1", "k2", "k3"};
    if (!s || rundb_begin(s, &run, &e)) fail_msg("%s", e.text);
    for (uint32_t n = 0; n < READS; n++) {
        uint32_t key = history_intern(h, keys[n % 3]);
        history_invoke(h, n, n, n, 0, OP_READ, key, VALUE_OF_NIL);
        if (n >= OPEN) complete_read(h, n / OPEN * OPEN - 1 - n % OPEN, n / 3, n); /* the last ten, backwards */
        if (n % 100 == 0 && rundb_progress(s, "r", h, &e)) fail_msg("%s", e.text);
    }
    if (rundb_finish(s, &run, h, nullptr, 0, &e) || rundb_load(s, "r", loaded, &e)) fail_msg("%s", e.text);
    if (!histories_equal(h, loaded, &e)) fail_msg("%s", e.text);
    assert_true(number("SELECT sum(length(result)) FROM ops") < READS * 60);
    assert_true(loaded->pool_count < 60000);
    char *lines;
    size_t lines_size;
    export(h, true, &lines, &lines_size);
    assert_true(lines_size < READS * 250);
    free(lines);
    rundb_close(s);
    history_free(h);
    history_free(loaded);
}

static void json_lines_that_say_what_a_list_has_grown_by_give_the_same_history(void **state) {
    struct history *h = history_new(), *again = history_new();
    uint64_t whole_bytes = 0, short_bytes = 0;
    for (uint64_t seed = 0; seed < 40; seed++) {
        struct random_history r;
        struct error e = {};
        char *whole, *shorter;
        size_t whole_size, shorter_size;
        history_clear(h);
        random_history_start(&r, h, first_seed() + seed);
        random_history_extend(&r, 1500);
        export(h, false, &whole, &whole_size);
        export(h, true, &shorter, &shorter_size);
        if (history_import(bytes_of(shorter, shorter_size), "short", FORMAT_JSONL, again, nullptr, &e))
            fail_msg("%s", e.text);
        if (!histories_equal(h, again, &e)) fail_msg("seed %u: %s", (unsigned)seed, e.text);
        whole_bytes += whole_size;
        short_bytes += shorter_size;
        free(whole);
        free(shorter);
    }
    assert_true(short_bytes < whole_bytes);
    history_free(h);
    history_free(again);
}

#define READ(process, fields)                                                                                          \
    "{\"process\":" #process ",\"type\":\"invoke\",\"f\":\"read\",\"key\":\"x\",\"value\":null}\n"                     \
    "{\"process\":" #process ",\"type\":\"ok\",\"f\":\"read\",\"key\":\"x\"," fields "}\n"

static void a_list_cannot_grow_from_one_that_was_not_read(void **state) {
    static const char *const bad[] = {
        READ(0, "\"value\":[1],\"after\":1"),
        READ(0, "\"value\":[1,2,3]") READ(1, "\"value\":[4],\"after\":3"), /* too short to be continued */
        READ(0, "\"value\":[1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16]") READ(1, "\"value\":[1],\"after\":17"),
        READ(0, "\"value\":[1],\"after\":18446744073709551615"),
    };
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        struct history *h = history_new();
        struct error e = {};
        assert_int_equal(history_import(bytes_str(bad[i]), "bad", FORMAT_JSONL, h, nullptr, &e), -1);
        assert_non_null(strstr(e.text, "\"after\" is "));
        history_free(h);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_list_that_grows_is_stored_once, make_dir, remove_dir),
        cmocka_unit_test(json_lines_that_say_what_a_list_has_grown_by_give_the_same_history),
        cmocka_unit_test(a_list_cannot_grow_from_one_that_was_not_read),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
