/* A node's new data folder survives a power loss, on a file system where a name needs a sync of its own folder. */
/* Tier: check real-time no-valgrind */
#include "targets/node/disk_file.h"
#include "tests/nemesis/mounted.h"

/* Opens the folder, and syncs `found` as a recovery does, unless that is NULL. A child does it, because this process
 * serves the file system. */
static void open_data_folder(const struct place *p, const char *found) {
    pid_t child = fork();
    if (child == 0) {
        struct disk_file disk;
        struct error e;
        if (chdir(p->top) || disk_file_open(&disk, "data", nullptr, nullptr, nullptr, &e)) _exit(1);
        struct disk *d = &disk.base;
        uint32_t file;
        _exit(found && (d->ops->open(d, found, false, &file) || d->ops->sync_now(d, file)));
    }
    int status;
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
}

static void expect_folder_to_survive(const char *preparation, const char *found) {
    struct place p;
    setup(&p);
    filesystem_configure(p.f, (struct filesystem_settings){.folder_sync = true});
    ok(&p, preparation);
    open_data_folder(&p, found);
    ok(&p, "mkdir unsynced");
    power_loss(&p, all_lost);
    ok(&p, "test -d data && test ! -e unsynced");
    if (found) ok(&p, "ls data/wal-*");
    teardown(&p);
}

static void a_folder_that_the_node_makes_survives(void **state) {
    expect_folder_to_survive("true", nullptr);
}

static void a_folder_that_the_user_has_just_made_survives(void **state) {
    expect_folder_to_survive("mkdir data", nullptr);
}

static void a_file_that_a_killed_node_has_left_survives(void **state) {
    expect_folder_to_survive("mkdir data && echo batch >data/wal-1", "wal-1");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_folder_that_the_node_makes_survives),
        cmocka_unit_test(a_folder_that_the_user_has_just_made_survives),
        cmocka_unit_test(a_file_that_a_killed_node_has_left_survives),
    };
    unavailable = filesystem_unavailable();
    if (!unavailable && !enter_namespace()) unavailable = "no mount namespace can be made";
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
