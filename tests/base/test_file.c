/* Reading small files, and looking into folders. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/file.h"

static void expect_text(const char *path, const char *wanted) {
    char *text = file_read_text(path);
    assert_string_equal(text, wanted);
    free(text);
}

static void a_file_is_found_and_read_once_it_is_written(void **state) {
    char *folder = xformat("%s/harrow-file-XXXXXX", getenv("TMPDIR") ? getenv("TMPDIR") : "/tmp");
    assert_non_null(mkdtemp(folder));
    char *path = xformat("%s/notes", folder);
    assert_false(folder_has(folder, "notes"));
    expect_text(path, "");
    assert_int_equal(file_write(path, bytes_str("one\ntwo\n")), 0);
    assert_true(folder_has(folder, "notes"));
    expect_text(path, "one\ntwo\n");
    expect_text(folder, "");
    assert_true(is_folder(folder));
    assert_false(is_folder(path));
    folder_remove(folder);
    free(path);
    free(folder);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_file_is_found_and_read_once_it_is_written)};
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
