/* Tests what the syncs and the writeback of the FUSE file system make durable, and its list of lost files. */
/* Tier: check real-time no-valgrind */
#include <poll.h>

#include "nemesis/process/process.h"
#include "tests/nemesis/mounted.h"
#include "tests/support.h"

/* Returns the files that the last power loss changed, as "name:KIND:lost:torn " for each. */
static const char *losses(const struct place *p) {
    static char text[1024];
    size_t count, used = 0;
    const struct file_loss *l = filesystem_losses(p->f, &count);
    text[0] = 0;
    for (size_t i = 0; i < count; i++)
        used += (size_t)snprintf(text + used, sizeof text - used, "%s:%c:%lu:%lu ", l[i].path, "SGBR"[l[i].name],
                                 l[i].writes_lost, l[i].writes_torn);
    return text;
}

static void sync_disk(struct place *p) {
    struct disk_sync s = filesystem_begin_sync(p->f);
    assert_int_equal(filesystem_end_sync(p->f, &s), 0);
}

static void a_power_loss_lists_the_files_that_it_changed(void **state) {
    struct place p;
    setup(&p);
    ok(&p, "mkdir d; for f in d/grown removed replaced same; do echo old >$f; done");
    sync_disk(&p);
    ok(&p, "echo 1 >>d/grown; echo 2 >>d/grown; rm removed; echo new >t; mv t replaced; touch made brief; rm brief");
    power_loss(&p, all_lost);
    assert_string_equal(losses(&p), "d/grown:S:2:0 made:G:0:0 removed:B:0:0 replaced:R:0:0 ");
    ok(&p, "echo 1 >>same");
    power_loss(&p, all_torn);
    assert_string_equal(losses(&p), "same:S:0:1 ");
    ok(&p, "echo 1 >>same; touch made");
    power_loss(&p, all_kept);
    assert_string_equal(losses(&p), "");
    teardown(&p);
}

static void a_sync_covers_only_what_was_written_before_it_began(void **state) {
    struct place p;
    setup(&p);
    ok(&p, "echo 1 >a; echo 1 >b");
    struct disk_sync all = filesystem_begin_sync(p.f), one = {.to = UINT64_MAX};
    ok(&p, "echo 2 >>a; echo 2 >>b");
    filesystem_capture_sync(p.f, &one);
    ok(&p, "sync b");
    filesystem_capture_sync(p.f, nullptr);
    ok(&p, "echo 3 >>b; touch c");
    assert_int_equal(filesystem_end_sync(p.f, &all), 0);
    assert_int_equal(filesystem_end_sync(p.f, &one), 0);
    power_loss(&p, all_lost);
    holds(&p, "a", "1\n");
    holds(&p, "b", "1\n2\n");
    holds(&p, "c", nullptr);
    teardown(&p);
}

static void a_write_with_o_dsync_syncs_only_its_own_pages(void **state) {
    struct place p;
    setup(&p);
    int plain = open_in(&p, "a", O_RDWR | O_CREAT), synced = open_in(&p, "a", O_WRONLY | O_DSYNC);
    assert_int_equal(pwrite(plain, "x", 1, 0) + pwrite(plain, "y", 1, 8192) + pwrite(synced, "z", 1, 8193), 3);
    close(plain);
    close(synced);
    power_loss(&p, all_lost);
    char *data = slurp(p.back, "a", nullptr);
    assert_string_equal(data, "");
    assert_string_equal(data + 8192, "yz");
    free(data);
    teardown(&p);
}

static void sync_does_not_return_while_the_power_is_off(void **state) {
    if (process_syncs_unavailable()) skip_because(process_syncs_unavailable());
    struct place p;
    struct error e;
    setup(&p);
    for (int off = 0; off <= 1; off++) {
        if (off) filesystem_power_off(p.f);
        struct process_options o = {.argv = (const char *const[]){"sync", nullptr},
                                    .output = -1,
                                    .network = -1,
                                    .pass = -1,
                                    .watch_syncs = true,
                                    .filesystem = p.f};
        struct process *caller = process_start(&o, &e);
        assert_non_null(caller);
        struct pollfd ended = {.fd = process_fd(caller), .events = POLLIN};
        assert_int_equal(poll(&ended, 1, off ? 500 : -1), !off);
        process_free(caller);
    }
    teardown(&p);
}

/* Forks a child that has the file as its only descriptor, number 0. A process must not map a file that it serves
 * itself: munmap locks its memory while it waits for the server. */
static pid_t fork_with_file(const struct place *p, const char *name) {
    int fd = open_in(p, name, O_RDWR | O_CREAT);
    pid_t child = fork();
    if (child == 0 && (dup2(fd, 0) || close_range(1, ~0u, 0))) _exit(1);
    if (child) close(fd);
    return child;
}

static int wait_for(pid_t child) {
    int status = -1;
    waitpid(child, &status, WUNTRACED);
    return status;
}

/* Changes file 0 through a mapping and with ordinary calls, and returns whether it then reads as it should. With
 * `disturbed`, Linux writes the mapped pages after each step, as it may at any time. */
static bool mix_mapped_writes(bool disturbed) {
    enum { SIZE = 8 * 4096, CUT = 20000 };
    static char expected[SIZE], found[SIZE];
    struct prng steps;
    prng_seed(&steps, 1, 0);
    bool failed = ftruncate(0, SIZE) || fsync(0);
    char *map = mmap(nullptr, SIZE, PROT_READ | PROT_WRITE, MAP_SHARED, 0, 0);
    for (int i = 1; i < 100; i++) {
        size_t at = prng_below(&steps, SIZE);
        expected[at] = (char)i;
        if (i % 4)
            map[at] = (char)i;
        else
            failed |= pwrite(0, expected + at, 1, (off_t)at) != 1;
        if (i == 30) failed |= fsync(0) != 0;
        if (i == 60) memset(expected + CUT, 0, SIZE - CUT);
        if (i == 60) failed |= ftruncate(0, CUT) || ftruncate(0, SIZE);
        if (disturbed) close(dup(0));
    }
    failed |= munmap(map, SIZE) || posix_fadvise(0, 0, 0, POSIX_FADV_DONTNEED) || pread(0, found, SIZE, 0) != SIZE;
    return !failed && memcmp(found, expected, SIZE) == 0;
}

static uint64_t hash_after_mapped_writes(bool disturbed) {
    struct place p;
    setup(&p);
    pid_t child = fork_with_file(&p, "a");
    if (child == 0) _exit(!mix_mapped_writes(disturbed));
    assert_int_equal(wait_for(child), 0);
    power_loss(&p, (struct disk_crash){300000, 300000});
    size_t size;
    char *data = slurp(p.back, "a", &size);
    uint64_t hash = hash_mix(hash_bytes(bytes_of(data, size), 0), hash_bytes(bytes_str(losses(&p)), 0));
    assert_string_not_equal(losses(&p), "");
    free(data);
    teardown(&p);
    return hash;
}

static void it_does_not_matter_when_linux_writes_mapped_pages(void **state) {
    assert_int_equal(hash_after_mapped_writes(false), hash_after_mapped_writes(true));
}

static void writeback_makes_old_changes_durable(void **state) {
    struct place p;
    setup(&p);
    ok(&p, "echo old >a; echo old >mapped");
    pid_t child = fork_with_file(&p, "mapped");
    if (child == 0) {
        volatile char *map = mmap(nullptr, 4, PROT_WRITE, MAP_SHARED, 0, 0);
        map[0] = 'O';
        raise(SIGSTOP);
        map[1] = 'L';
        _exit(0);
    }
    int status = wait_for(child);
    assert_true(WIFSTOPPED(status));
    filesystem_writeback_tick(p.f);
    ok(&p, "echo young >>a; touch b");
    kill(child, SIGCONT);
    assert_int_equal(wait_for(child), 0);
    for (int i = 0; i < WRITEBACK_TICKS; i++) filesystem_writeback_tick(p.f);
    power_loss(&p, all_lost);
    holds(&p, "a", "old\n");
    holds(&p, "mapped", "Old\n");
    holds(&p, "b", nullptr);
    teardown(&p);
}

static void with_folder_sync_a_name_needs_a_sync_of_its_own_folder(void **state) {
    struct place p;
    setup(&p);
    filesystem_configure(p.f, (struct filesystem_settings){.folder_sync = true});
    ok(&p, "mkdir x y && sync . && echo 1 >x/a && sync x/a && mkdir z && touch z/c y/b && sync z y");
    power_loss(&p, all_lost);
    assert_string_equal(losses(&p), "x/a:G:0:0 z:G:0:0 z/c:G:0:0 ");
    teardown(&p);
}

/* Names become durable out of order here, and each of the others must still be possible to undo. */
static void undo_drawn_name_changes(struct filesystem_settings settings) {
    static const char *const paths[] = {"a", "b", "a/a", "a/b", "b/a", "b/b", "a/a/a", "b/a/b", "."};
    struct place p;
    struct prng steps;
    setup(&p);
    filesystem_configure(p.f, settings);
    prng_seed(&steps, first_seed(), 0);
    size_t changed = 0, count;
    for (uint32_t round = 0; round < rounds(1200); round++, changed += count) {
        int top = open_in(&p, ".", O_RDONLY);
        for (int i = 0; i < 100; i++) {
            const char *a = paths[prng_below(&steps, 9)], *b = paths[prng_below(&steps, 9)];
            uint64_t kind = prng_below(&steps, 9);
            if (kind < 2) mkdirat(top, a, 0755);
            if (kind == 2) mknodat(top, a, S_IFREG | 0644, 0);
            if (kind == 3 && unlinkat(top, a, 0)) unlinkat(top, a, AT_REMOVEDIR);
            if (kind == 4 || kind == 5) renameat2(top, a, top, b, i % 4 ? 0 : RENAME_EXCHANGE);
            if (kind == 6) linkat(top, a, top, b, 0);
            int fd = kind > 6 ? openat(top, a, O_RDONLY) : -1;
            if (fd >= 0) assert_int_equal(fsync(fd) || close(fd), 0);
        }
        close(top);
        power_loss(&p, (struct disk_crash){round % 2 ? 500000 : 0, 0});
        filesystem_losses(p.f, &count);
    }
    assert_true(changed > 0);
    teardown(&p);
}

static void a_power_loss_undoes_any_sequence_of_name_changes(void **state) {
    undo_drawn_name_changes((struct filesystem_settings){.folder_sync = true});
    undo_drawn_name_changes((struct filesystem_settings){.type = FILESYSTEM_BTRFS});
}

/* Returns the text for the first file that the last power loss changed. */
static const char *first_loss_text(const struct place *p) {
    static char text[256];
    size_t count;
    const struct file_loss *l = filesystem_losses(p->f, &count);
    assert_true(count > 0);
    json_t *o = file_loss_json(p->f, l);
    snprintf(text, sizeof text, "%s %s", json_text_at(o, "file"), json_text_at(o, "what"));
    json_decref(o);
    return text;
}

static void a_loss_says_what_was_lost_and_why(void **state) {
    static const struct {
        struct disk_condition condition;
        const char *command, *text;
    } cases[] = {
        {{},
         "echo 2 >t; sync t; mv t a",
         "a is the earlier file again: the rename from t was lost, because its directory was not synced"},
        {{}, "mv a z", "a is back: the rename to z was lost, because its directory was not synced"},
        {{}, "echo 2 >>a", "a lost 1 write, because the file was not synced; it now has 2 bytes instead of 4"},
        {{},
         "echo 2 >>a; sync .",
         "a lost 1 write, because the file was not synced; it now has zeros in place of data"},
        {{}, ": >a", "a lost a change of its length, because the file was not synced; it now has 2 bytes instead of 0"},
        {{.sync_lie_ppm = PPM}, "rm a; sync .", "a is back, because the disk had lied about a sync"},
        {{.sync_error_ppm = PPM}, "touch z; ! sync .", "z is gone, because a sync had failed"},
    };
    struct place p;
    setup(&p);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        filesystem_condition(p.f, &(struct disk_condition){});
        ok(&p, "rm -f ./*; echo 1 >a");
        sync_disk(&p);
        filesystem_condition(p.f, &cases[i].condition);
        ok(&p, cases[i].command);
        power_loss(&p, all_lost);
        assert_string_equal(first_loss_text(&p), cases[i].text);
    }

    filesystem_condition(p.f, &(struct disk_condition){});
    ok(&p, "printf 3 | dd of=a conv=notrunc");
    filesystem_capture_sync(p.f, &(struct disk_sync){.to = UINT64_MAX});
    ok(&p, "sync a");
    filesystem_capture_sync(p.f, nullptr);
    power_loss(&p, all_lost);
    assert_string_equal(first_loss_text(&p), "a lost 1 write, because the sync had not ended");

    ok(&p, "mv a b"); /* this sync would not have saved the rename */
    filesystem_capture_sync(p.f, &(struct disk_sync){.to = UINT64_MAX});
    ok(&p, "sync -d b");
    filesystem_capture_sync(p.f, nullptr);
    power_loss(&p, all_lost);
    assert_string_equal(first_loss_text(&p),
                        "a is back: the rename to b was lost, because its directory was not synced");
    teardown(&p);
}

/* Independent draws would lose all 20 pages once in a million times. */
static void many_writes_are_often_all_lost_and_each_survives_as_keep_says(void **state) {
    enum { PAGES = 20, ROUNDS = 300 };
    struct place p;
    setup(&p);
    int all_gone = 0, kept = 0;
    int fd = open_in(&p, "a", O_RDWR | O_CREAT);
    for (int round = 0; round < ROUNDS; round++) {
        for (int i = 0; i < 2 * PAGES; i++) {
            assert_int_equal(pwrite(fd, i < PAGES ? "o" : "n", 1, i % PAGES * 4096), 1);
            if (i == PAGES - 1) assert_int_equal(fsync(fd), 0);
        }
        close(fd);
        power_loss(&p, (struct disk_crash){300000, 0});
        char *data = slurp(p.back, "a", nullptr);
        int before = kept;
        for (int i = 0; i < PAGES; i++) kept += data[i * 4096] == 'n';
        all_gone += kept == before;
        free(data);
        fd = open_in(&p, "a", O_RDWR);
    }
    close(fd);
    assert_in_range(all_gone, ROUNDS / 4, ROUNDS / 2);
    assert_in_range(kept, PAGES * ROUNDS * 24 / 100, PAGES * ROUNDS * 36 / 100);
    teardown(&p);
}

static void appends_survive_in_order_and_tear_at_a_page_on_xfs(void **state) {
    struct place p;
    setup(&p);
    filesystem_configure(p.f, (struct filesystem_settings){.type = FILESYSTEM_XFS});
    int torn = 0;
    for (int round = 0; round < 40; round++) {
        ok(&p, "rm -f a; touch a; sync a; for i in 1 2 3; do printf %3000s >>a; done");
        power_loss(&p, (struct disk_crash){300000, 300000});
        size_t size;
        char *data = slurp(p.back, "a", &size);
        assert_int_equal(strlen(data), size);
        assert_true(size % 3000 == 0 || size % 4096 == 0);
        torn += size % 3000 != 0;
        free(data);
    }
    assert_true(torn > 0);
    teardown(&p);
}

static void a_file_without_a_name_can_be_locked_and_linked(void **state) {
    struct place p;
    setup(&p);
    int fd = open_in(&p, ".", O_TMPFILE | O_RDWR);
    int major = 0, minor = 0;
    struct utsname system;
    assert_int_equal(uname(&system), 0);
    assert_int_equal(sscanf(system.release, "%d.%d", &major, &minor), 2);
    if (fd < 0 && errno == EOPNOTSUPP && major * 100 + minor < 601) {
        teardown(&p);
        skip_because("FUSE has O_TMPFILE since Linux 6.1");
    }
    assert_int_equal(write(fd, "kept", 4), 4);
    assert_int_equal(fsync(fd) || flock(fd, LOCK_EX), 0);
    char *from = xformat("/proc/self/fd/%d", fd), *to = xformat("%s/a", p.top);
    assert_int_equal(linkat(AT_FDCWD, from, AT_FDCWD, to, AT_SYMLINK_FOLLOW), 0);
    int other = open_in(&p, "a", O_RDONLY);
    assert_int_equal(flock(other, LOCK_SH | LOCK_NB), -1);
    close(fd);
    assert_int_equal(flock(other, LOCK_SH | LOCK_NB), 0);
    close(other);
    ok(&p, "sync .");
    power_loss(&p, all_lost);
    holds(&p, "a", "kept");
    free(from);
    free(to);
    teardown(&p);
}

enum { SECTORS = 4, HISTORY_BYTES = SECTORS * DISK_SECTOR_BYTES, STEPS = 8 };

/* Changes the file at random, and saves what it holds before each step and after the last, padded with zeros. */
static void write_history(struct place *p, struct prng *steps, char history[STEPS + 1][HISTORY_BYTES]) {
    int fd = open_in(p, "a", O_RDWR);
    char data[HISTORY_BYTES];
    memset(history, 0, (STEPS + 1) * HISTORY_BYTES);
    for (int i = 0; pread(fd, history[i], HISTORY_BYTES, 0) >= 0 && i < STEPS; i++) {
        size_t at = prng_below(steps, HISTORY_BYTES), size = 1 + prng_below(steps, HISTORY_BYTES - at) / 2;
        memset(data, 1 + (int)prng_below(steps, 255), size);
        if (prng_below(steps, 5))
            assert_int_equal(pwrite(fd, data, size, (off_t)at), size);
        else
            assert_int_equal(ftruncate(fd, (off_t)at), 0);
    }
    close(fd);
}

static void after_a_power_loss_each_sector_is_as_it_once_was(void **state) {
    struct place p;
    struct prng steps;
    char history[STEPS + 1][HISTORY_BYTES];
    int outdated = 0;
    setup(&p);
    ok(&p, "touch a; sync a");
    prng_seed(&steps, 1, 0);
    for (int round = 0; round < 100; round++) {
        write_history(&p, &steps, history);
        power_loss(&p, (struct disk_crash){200000, 200000});
        size_t size;
        char *data = slurp(p.back, "a", &size);
        for (size_t at = 0; at < size; at += DISK_SECTOR_BYTES) {
            size_t length = size - at < DISK_SECTOR_BYTES ? size - at : DISK_SECTOR_BYTES;
            int step = STEPS;
            while (step >= 0 && memcmp(data + at, history[step] + at, length) != 0) step--;
            if (step < 0) fail_msg("round %d: the sector at %zu never had these bytes", round, at);
            outdated += step < STEPS;
        }
        free(data);
    }
    assert_true(outdated > 0);
    teardown(&p);
}

static void a_write_does_not_survive_without_an_older_mapped_write_to_its_sector(void **state) {
    struct place p;
    int kept = 0;
    setup(&p);
    for (int round = 0; round < 20; round++) {
        ok(&p, "printf .. >a; sync a");
        pid_t child = fork_with_file(&p, "a");
        if (child == 0) {
            *(volatile char *)mmap(nullptr, 2, PROT_WRITE, MAP_SHARED, 0, 0) = '1';
            _exit(pwrite(0, "2", 1, 1) != 1);
        }
        assert_int_equal(wait_for(child), 0);
        power_loss(&p, (struct disk_crash){500000, 0});
        char *data = slurp(p.back, "a", nullptr);
        assert_string_not_equal(data, ".2");
        kept += data[1] == '2';
        free(data);
    }
    assert_in_range(kept, 1, 19);
    teardown(&p);
}

/* The expected names are those in a copy of an ext4 image. */
static void a_sync_covers_the_names_of_its_file(void **state) {
    static const struct {
        const char *command, *names;
    } cases[] = {
        {"mv a z; sync z", "b d l z"},         {"mv a z; sync b", "a b d l"},
        {"ln b z; sync b", "a b d l z"},       {"rm l; sync a", "a b d"},
        {"mv b l; sync a", "a d l"},           {"mv d z; sync z", "a b l z"},
        {"mv a z; sync z; mv z y", "b d l z"},
    };
    struct place p;
    setup(&p);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        ok(&p, "rm -rf ./*; touch a b; ln a l; mkdir d");
        sync_disk(&p);
        ok(&p, cases[i].command);
        power_loss(&p, all_lost);
        ok(&p, "printf %s \"$(echo *)\"");
        char *names = slurp(p.root, "out", nullptr);
        assert_string_equal(names, cases[i].names);
        free(names);
    }
    filesystem_configure(p.f, (struct filesystem_settings){.folder_sync = true});
    ok(&p, "mv b c; sync c");
    power_loss(&p, all_lost);
    holds(&p, "c", nullptr);
    teardown(&p);
}

static int error_of(long result) {
    return result < 0 ? errno : 0;
}

static long blocks_of(int fd) {
    struct stat st;
    assert_int_equal(fstat(fd, &st), 0);
    return st.st_blocks;
}

static void on_a_full_disk_only_reserved_space_can_be_written(void **state) {
    struct place p;
    setup(&p);
    int fd = open_in(&p, "reserved", O_RDWR | O_CREAT);
    assert_false(fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, 1 << 20) || fsync(fd) || close(fd));
    power_loss(&p, all_lost);
    fd = open_in(&p, "reserved", O_RDWR);
    int sparse = open_in(&p, "sparse", O_RDWR | O_CREAT);
    assert_int_equal(blocks_of(fd), 2048);
    filesystem_condition(p.f, &(struct disk_condition){.capacity_bytes = 1 << 20});
    assert_int_equal(error_of(pwrite(fd, "x", 1, (1 << 20) - 1)), 0);
    assert_int_equal(error_of(pwrite(fd, "x", 1, 1 << 20)), ENOSPC);
    assert_int_equal(error_of(fallocate(fd, 0, 0, 1 << 20)), 0);
    assert_int_equal(error_of(fallocate(sparse, FALLOC_FL_KEEP_SIZE, 0, 4096)), ENOSPC);
    assert_int_equal(counters(&p).write_errors, 2);
    assert_int_equal(error_of(ftruncate(sparse, 1 << 30)), 0);
    assert_int_equal(error_of(pwrite(sparse, "x", 1, 8192)), ENOSPC);
    assert_int_equal(error_of(ftruncate(fd, 4096)), 0); /* frees the rest of the reservation */
    assert_int_equal(blocks_of(fd), 8);
    assert_int_equal(error_of(pwrite(sparse, "x", 1, 8192)), 0);
    assert_false(close(fd) || close(sparse));
    teardown(&p);
}

static void a_file_with_two_names_takes_its_space_once_until_both_are_gone(void **state) {
    struct place p;
    setup(&p);
    filesystem_condition(p.f, &(struct disk_condition){.capacity_bytes = 10});
    ok(&p, "printf 12345 >a && ln a b && printf 12345 >c && rm a && ! printf x >>c && rm b && printf 12345 >>c");
    teardown(&p);
}

static void zero_range_zeroes_and_reserves_and_needs_a_sync(void **state) {
    struct place p;
    setup(&p);
    ok(&p, "printf abc >a; sync a");
    int fd = open_in(&p, "a", O_RDWR), error = error_of(fallocate(fd, FALLOC_FL_ZERO_RANGE, 1, 8192));
    long blocks = blocks_of(fd);
    close(fd);
    assert_int_equal(error, 0);
    assert_int_equal(blocks, 24);
    ok(&p, "(printf a; head -c 8192 /dev/zero) | cmp - a");
    power_loss(&p, all_lost);
    ok(&p, "printf abc | cmp - a");
    teardown(&p);
}

#define TIB ((off_t)1 << 40)

/* Makes the file `a` of 1 TiB, which has the bytes "x" and "y" far apart, and holes before, between and after them. */
static void make_sparse(struct place *p) {
    int fd = open_in(p, "a", O_RDWR | O_CREAT);
    assert_int_equal(pwrite(fd, "x", 1, TIB / 4) + pwrite(fd, "y", 1, TIB / 2), 2);
    assert_false(ftruncate(fd, TIB) || fsync(fd) || close(fd));
}

/* Returns the two bytes of that file, and checks that the rest is still holes. */
static const char *sparse_bytes(struct place *p) {
    static char found[3];
    int fd = open_in(p, "a", O_RDONLY);
    assert_int_equal(lseek(fd, 0, SEEK_END), TIB);
    assert_in_range(blocks_of(fd), 1, 16384);
    assert_int_equal(pread(fd, found, 1, TIB / 4) + pread(fd, found + 1, 1, TIB / 2), 2);
    close(fd);
    return found;
}

static void the_holes_of_a_huge_file_cost_no_memory(void **state) {
    static const char *const changes[] = {"truncate -s 0 a", "echo new >a", "rm a", "touch b; mv b a"};
    struct place p;
    setup(&p);
    make_sparse(&p);
    for (size_t i = 0; i < sizeof changes / sizeof *changes; i++) {
        ok(&p, changes[i]);
        power_loss(&p, all_lost);
        assert_string_equal(sparse_bytes(&p), "xy");
    }
    power_loss(&p, (struct disk_crash){.backup = true});
    for (int i = 0; i < 4; i++) {
        int fd = open_in(&p, "a", O_RDWR), mode = i / 2 ? FALLOC_FL_ZERO_RANGE : FALLOC_FL_PUNCH_HOLE;
        assert_false(fallocate(fd, mode | FALLOC_FL_KEEP_SIZE, 0, TIB) || close(fd));
        power_loss(&p, i % 2 ? all_kept : all_lost);
        fd = open_in(&p, "a", O_RDONLY);
        assert_int_equal(lseek(fd, 0, SEEK_DATA), i % 2 ? -1 : TIB / 4);
        close(fd);
        power_loss(&p, (struct disk_crash){.restore = true});
        assert_string_equal(sparse_bytes(&p), "xy");
    }
    power_loss(&p, (struct disk_crash){.flip = true});
    const char *flipped = sparse_bytes(&p);
    assert_int_equal((flipped[0] != 'x') + (flipped[1] != 'y'), 1);
    teardown(&p);
}

static void a_truncation_and_a_backup_keep_long_runs_of_data(void **state) {
    struct place p;
    setup(&p);
    ok(&p, "seq 40000 >../a; truncate -s 9M ../a; seq 30000 >>../a; cp --sparse=always ../a a; sync a; : >a");
    power_loss(&p, (struct disk_crash){.backup = true});
    power_loss(&p, (struct disk_crash){.restore = true});
    ok(&p, "cmp a ../a");
    teardown(&p);
}

static void seek_data_sees_a_mapped_write_into_a_hole(void **state) {
    enum { STEP = 4 << 20 };
    struct place p;
    setup(&p);
    ok(&p, "truncate -s 12M a");
    pid_t child = fork_with_file(&p, "a");
    if (child == 0) {
        *(volatile char *)mmap(nullptr, 1, PROT_WRITE, MAP_SHARED, 0, STEP) = 'x';
        _exit(lseek(0, 0, SEEK_DATA) != STEP || lseek(0, STEP, SEEK_HOLE) > 2 * STEP);
    }
    assert_int_equal(wait_for(child), 0);
    teardown(&p);
}

static void a_subfolder_inherits_the_setgid_bit(void **state) {
    struct place p;
    setup(&p);
    ok(&p, "mkdir d e; chmod g+s d; mkdir d/d e/e; touch d/f; test -g d/d && test ! -g e/e && test ! -g d/f");
    teardown(&p);
}

static void a_removed_folder_has_no_links(void **state) {
    struct place p;
    setup(&p);
    ok(&p, "mkdir d; exec 3<d; rmdir d; test $(stat -L -c %h /dev/fd/3) = 0");
    teardown(&p);
}

static void o_direct_transfers_only_whole_sectors(void **state) {
    static alignas(4096) char data[1024];
    struct place p;
    setup(&p);
    int fd = open_in(&p, "a", O_RDWR | O_CREAT | O_DIRECT);
    assert_int_equal(pwrite(fd, data, 512, 512), 512);
    assert_int_equal(error_of(pwrite(fd, data, 512, 7)), EINVAL);
    assert_int_equal(error_of(pwrite(fd, data, 100, 0)), EINVAL);
    assert_int_equal(ftruncate(fd, 700), 0);
    assert_int_equal(pread(fd, data, 1024, 0), 700);
    assert_int_equal(pread(fd, data, 1024, 700), 0);
    assert_int_equal(error_of(pread(fd, data, 700, 0)), EINVAL);
    close(fd);
    teardown(&p);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_power_loss_lists_the_files_that_it_changed),
        cmocka_unit_test(a_sync_covers_only_what_was_written_before_it_began),
        cmocka_unit_test(a_write_with_o_dsync_syncs_only_its_own_pages),
        cmocka_unit_test(sync_does_not_return_while_the_power_is_off),
        cmocka_unit_test(it_does_not_matter_when_linux_writes_mapped_pages),
        cmocka_unit_test(writeback_makes_old_changes_durable),
        cmocka_unit_test(with_folder_sync_a_name_needs_a_sync_of_its_own_folder),
        cmocka_unit_test(a_power_loss_undoes_any_sequence_of_name_changes),
        cmocka_unit_test(a_loss_says_what_was_lost_and_why),
        cmocka_unit_test(many_writes_are_often_all_lost_and_each_survives_as_keep_says),
        cmocka_unit_test(appends_survive_in_order_and_tear_at_a_page_on_xfs),
        cmocka_unit_test(a_file_without_a_name_can_be_locked_and_linked),
        cmocka_unit_test(after_a_power_loss_each_sector_is_as_it_once_was),
        cmocka_unit_test(a_write_does_not_survive_without_an_older_mapped_write_to_its_sector),
        cmocka_unit_test(a_sync_covers_the_names_of_its_file),
        cmocka_unit_test(on_a_full_disk_only_reserved_space_can_be_written),
        cmocka_unit_test(a_file_with_two_names_takes_its_space_once_until_both_are_gone),
        cmocka_unit_test(zero_range_zeroes_and_reserves_and_needs_a_sync),
        cmocka_unit_test(the_holes_of_a_huge_file_cost_no_memory),
        cmocka_unit_test(a_truncation_and_a_backup_keep_long_runs_of_data),
        cmocka_unit_test(seek_data_sees_a_mapped_write_into_a_hole),
        cmocka_unit_test(a_subfolder_inherits_the_setgid_bit),
        cmocka_unit_test(a_removed_folder_has_no_links),
        cmocka_unit_test(o_direct_transfers_only_whole_sectors),
    };
    unavailable = filesystem_unavailable();
    if (!unavailable && !enter_namespace()) unavailable = "no mount namespace can be made";
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
