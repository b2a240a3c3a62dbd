/* A run database that is moved, deleted or made read-only while it is in use. */
/* Tier: check */
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "history/rundb/rundb.h"
#include "tests/support.h"

static char dir[64];

static int make_dir(void **state) {
    snprintf(dir, sizeof dir, "/tmp/harrow-places-XXXXXX");
    return mkdtemp(dir) ? 0 : -1;
}

static int remove_dir(void **state) {
    return folder_remove(dir);
}

static void a_store_that_was_deleted_during_a_run_takes_no_more(void **state) {
    struct error e = {};
    struct history *h = history_new();
    struct run_info run = {.run = (char *)(uintptr_t)"r", .state = (char *)(uintptr_t)"done"};
    char path[80];
    snprintf(path, sizeof path, "%s/harrow.db", dir);
    struct rundb *s = rundb_open(dir, false, &e);
    if (!s || rundb_begin(s, &run, &e)) fail_msg("%s", e.text);
    history_invoke(h, 1, 1, 0, 0, OP_READ, NO_STRING, VALUE_OF_NIL);
    assert_int_equal(rundb_progress(s, "r", h, &e), 0);
    assert_int_equal(unlink(path), 0);
    history_invoke(h, 2, 2, 1, 0, OP_READ, NO_STRING, VALUE_OF_NIL);
    assert_int_equal(rundb_progress(s, "r", h, &e), -1);
    assert_int_equal(rundb_finish(s, &run, h, nullptr, 0, &e), -1);
    if (!strstr(e.text, "finishing run r: ") || !strstr(e.text, "was deleted or moved")) fail_msg("%s", e.text);
    rundb_close(s);
    history_free(h);
}

/* In a mount namespace of its own. 77: that is not allowed here. */
static int open_on_a_read_only_file_system(void) {
    struct error e = {};
    if (unshare(CLONE_NEWNS) || mount("none", "/", "none", MS_REC | MS_PRIVATE, nullptr) ||
        mount("none", dir, "tmpfs", 0, "size=1m"))
        return 77;
    rundb_close(rundb_open(dir, false, &e));
    if (mount("none", dir, "tmpfs", MS_REMOUNT | MS_RDONLY, "size=1m")) return 77;
    struct rundb *s = rundb_open(dir, false, &e);
    rundb_close(s);
    if (!s && strstr(e.text, "Read-only file system")) return 0;
    fprintf(stderr, "%s\n", e.text);
    return 1;
}

static void a_read_only_file_system_is_named_as_such(void **state) {
    int status;
    fflush(nullptr);
    pid_t pid = fork();
    if (pid == 0) _exit(open_on_a_read_only_file_system());
    assert_int_equal(waitpid(pid, &status, 0), pid);
    if (WIFEXITED(status) && WEXITSTATUS(status) == 77) skip_because("mounting needs root");
    assert_int_equal(status, 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_store_that_was_deleted_during_a_run_takes_no_more, make_dir, remove_dir),
        cmocka_unit_test_setup_teardown(a_read_only_file_system_is_named_as_such, make_dir, remove_dir),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
