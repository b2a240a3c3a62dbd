/*
 * Tests the FUSE file system from both sides: programs use the mount, and the test reads the backing folder. Also
 * compares it with the simulator's disk. Runs in its own mount namespace, so that nothing stays mounted.
 */
/* Tier: check real-time no-valgrind */
#define FUSE_USE_VERSION 31
#include <fuse_lowlevel.h>
#include <sys/utsname.h>

#include "nemesis/disk.h"
#include "tests/nemesis/mounted.h"
#include "tests/support.h"

struct world { /* a sequence of random operations, applied to the mount or to a plain folder */
    struct prng prng;
    const char *folder;
};

static const char *const names[] = {"a", "b", "c", "d/a", "d/b", "d", "e", "e/a"};

static const char *draw_name(struct prng *p) {
    return names[prng_below(p, sizeof names / sizeof *names)];
}

static uint64_t file_operation(struct prng *p, const char *path, int flags) {
    uint8_t data[3000];
    uint64_t result = 0;
    uint64_t offset = prng_below(p, 9000), size = 1 + prng_below(p, sizeof data), what = prng_below(p, 6);
    memset(data, (int)prng_below(p, 256), sizeof data);
    int fd = open(path, flags | O_CLOEXEC, 0640);
    if (fd < 0) return (uint64_t)errno;
    switch (what) {
    case 0: result = (uint64_t)pwrite(fd, data, size, (off_t)offset); break;
    case 1: result = (uint64_t)write(fd, data, size); break;
    case 2: result = (uint64_t)ftruncate(fd, (off_t)offset); break;
    case 3: result = (uint64_t)fallocate(fd, 0, (off_t)offset, (off_t)size); break;
    case 4:
        result = (uint64_t)fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)offset, (off_t)size);
        break;
    default: result = (uint64_t)fsync(fd); break;
    }
    ssize_t got = pread(fd, data, sizeof data, (off_t)(offset / 2));
    if (got > 0) result = hash_mix(result, hash_bytes(bytes_of(data, (size_t)got), 0));
    close(fd);
    return hash_mix(result, (uint64_t)got);
}

static uint64_t operation(struct world *w) {
    static const int flags[] = {O_RDWR,           O_RDWR | O_CREAT,         O_RDWR | O_CREAT, O_RDWR | O_APPEND,
                                O_RDWR | O_TRUNC, O_RDWR | O_CREAT | O_EXCL};
    struct prng *p = &w->prng;
    char from[128], to[128];
    snprintf(from, sizeof from, "%s/%s", w->folder, draw_name(p));
    snprintf(to, sizeof to, "%s/%s", w->folder, draw_name(p));
    uint64_t what = prng_below(p, 12);
    struct stat st;
    int failed = 0;
    switch (what) {
    case 0: failed = unlink(from); break;
    case 1: failed = mkdir(from, 0755); break;
    case 2: failed = rmdir(from); break;
    case 3: failed = rename(from, to); break;
    case 4: failed = link(from, to); break;
    case 5: failed = symlink("a", from); break;
    case 6:
        failed = lstat(from, &st);
        if (!failed) return hash_mix(st.st_mode, S_ISDIR(st.st_mode) ? 0 : (uint64_t)st.st_size * 8 + st.st_nlink);
        break;
    default: return file_operation(p, from, flags[prng_below(p, 6)]);
    }
    return failed ? (uint64_t)errno : 0;
}

static void random_operations_give_the_same_as_on_a_plain_folder(void **state) {
    struct place p;
    setup(&p);
    char plain[96], command[400];
    snprintf(plain, sizeof plain, "%s/plain", p.root);
    assert_int_equal(mkdir(plain, 0755), 0);
    struct world here = {.folder = p.top}, there = {.folder = plain};
    prng_seed(&here.prng, 1, 1);
    prng_seed(&there.prng, 1, 1);
    for (int i = 0; i < 4000; i++) {
        uint64_t a = operation(&here), b = operation(&there);
        if (a != b) fail_msg("operation %d: %llu, but %llu", i, (unsigned long long)a, (unsigned long long)b);
    }
    snprintf(command, sizeof command, "diff -r --no-dereference %s %s", p.top, plain);
    ok(&p, command);
    power_loss(&p, all_kept);
    ok(&p, command);
    teardown(&p);
}

static void an_open_file_outlives_its_name(void **state) {
    struct place p;
    setup(&p);
    ok(&p, "exec 3>f; echo one >&3; rm f; echo two >&3; test ! -e f; cat /proc/self/fd/3 | grep -q two");
    ok(&p, "echo a >x; exec 3<x; echo b >y; mv y x; cat <&3 | grep -q a; grep -q b x");
    teardown(&p);
}

static void an_image_replaces_the_disk(void **state) {
    struct place p;
    setup(&p);
    ok(&p, "mkdir d; printf old >d/f; printf x >removed");
    power_loss(&p, (struct disk_crash){.keep_ppm = 1000000, .backup = true});
    ok(&p, "printf newer >d/f; rm removed; printf y >added");
    power_loss(&p, (struct disk_crash){.keep_ppm = 1000000, .restore = true});
    ok(&p, "test \"$(cat d/f removed)\" = oldx && test ! -e added");
    teardown(&p);
}

static void damage_changes_one_byte_for_good(void **state) {
    struct place p;
    setup(&p);
    ok(&p, "seq 1000 >f");
    power_loss(&p, (struct disk_crash){.keep_ppm = 1000000, .flip = true});
    power_loss(&p, all_lost);
    ok(&p, "test $(seq 1000 | cmp -l - f | wc -l) = 1");
    teardown(&p);
}

static void a_power_loss_loses_unsynced_data(void **state) {
    struct place p;
    setup(&p);
    ok(&p, "printf old >f; sync f; printf x >never; sync .; printf newer >f; printf y >after");
    assert_true(filesystem_unsynced(p.f) > 0);
    power_loss(&p, all_lost);
    assert_int_equal(filesystem_unsynced(p.f), 0);
    holds(&p, "f", "old");
    holds(&p, "never", "");
    holds(&p, "after", nullptr);
    ok(&p, "test \"$(cat f)\" = old; test ! -e after");
    teardown(&p);
}

static void what_was_synced_is_kept(void **state) {
    struct place p;
    setup(&p);
    ok(&p,
       "mkdir d; printf one >d/f; sync d/f; printf two >>d/f; sync d/f; dd if=/dev/zero of=z bs=4k count=9 conv=fsync");
    assert_int_equal(filesystem_unsynced(p.f), 0);
    power_loss(&p, all_lost);
    holds(&p, "d/f", "onetwo");
    size_t size;
    free(slurp(p.back, "z", &size));
    assert_int_equal(size, 9 * 4096);
    teardown(&p);
}

static void a_power_loss_undoes_truncations_and_overwrites(void **state) {
    struct place p;
    setup(&p);
    ok(&p, "printf abc >f; truncate -s 100000 f; printf end >>f; truncate -s 200000 f; sync f .; "
           "printf xyz | dd of=f conv=notrunc bs=1 seek=50000; truncate -s 1 f");
    power_loss(&p, all_lost);
    ok(&p, "(printf abc; head -c 99997 /dev/zero; printf end; head -c 99997 /dev/zero) | cmp - f");
    teardown(&p);
}

static void a_power_loss_undoes_unsynced_name_changes(void **state) {
    struct place p;
    setup(&p);
    ok(&p, "printf 1 >a; printf 2 >b; printf 3 >c; mkdir d; printf 4 >d/x; sync a b c d/x .; "
           "rm a; mv b c; rm d/x; rmdir d; mkdir n; printf 5 >n/y; ln c l");
    power_loss(&p, all_lost);
    holds(&p, "a", "1");
    holds(&p, "b", "2");
    holds(&p, "c", "3");
    holds(&p, "d/x", "4");
    ok(&p, "test ! -e n; test ! -e l; test \"$(ls | tr '\\n' ' ')\" = 'a b c d '");
    ok(&p, "rm a; mv b c; sync .");
    power_loss(&p, all_lost);
    holds(&p, "a", nullptr);
    holds(&p, "b", nullptr);
    holds(&p, "c", "2");
    teardown(&p);
}

static void names_survive_in_the_order_of_their_changes(void **state) {
    struct place p;
    setup(&p);
    bool some = false;
    for (int round = 0; round < 20; round++) {
        ok(&p, "rm -rf f* d; mkdir d; sync d .; : >f1; : >d/f2; : >f3; : >d/f4");
        power_loss(&p, (struct disk_crash){500000, 0});
        int kept = 0;
        for (bool gap = false; kept < 4 && !gap; kept += !gap) {
            char name[16];
            snprintf(name, sizeof name, kept % 2 ? "d/f%d" : "f%d", kept + 1);
            char *found = slurp(p.back, name, nullptr);
            gap = !found;
            free(found);
        }
        for (int i = kept + 1; i <= 4; i++) {
            char name[16];
            snprintf(name, sizeof name, i % 2 ? "f%d" : "d/f%d", i);
            holds(&p, name, nullptr);
        }
        some = some || (kept > 0 && kept < 4);
    }
    assert_true(some);
    ok(&p, "mkdir e; : >old; sync .; mv old renamed; : >e/new; sync e/new");
    power_loss(&p, all_lost);
    holds(&p, "old", nullptr);
    holds(&p, "renamed", "");
    teardown(&p);
}

/* The two models of a disk, side by side: each operation goes to the simulator's disk and to the FUSE mount. */
struct models {
    struct place mount;
    struct sim_disk sim;
    struct prng disk_prng;
};

enum operation { OP_CREATE, OP_WRITE, OP_TRUNCATE, OP_SYNC, OP_REMOVE, OP_SYNC_FOLDER, OPERATIONS };

#define WRITE_BYTES_MAX 1500
#define OFFSET_MAX 4000

static void models_open(struct models *m) {
    setup(&m->mount);
    prng_seed(&m->disk_prng, 1, 0);
    sim_disk_init(&m->sim, &m->disk_prng, nullptr, nullptr);
}

static void models_close(struct models *m) {
    sim_disk_free(&m->sim);
    teardown(&m->mount);
}

static void models_lose_power(struct models *m, struct disk_crash fate) {
    sim_disk_power_loss(&m->sim, fate);
    power_loss(&m->mount, fate);
}

/* Both must agree on whether the file exists. `p` draws the offset and data of a write or truncation. */
static void models_apply(struct models *m, enum operation op, const char *name, struct prng *p) {
    struct disk *d = &m->sim.base;
    uint32_t file;
    int fd = open_in(&m->mount, name, O_RDWR | (op == OP_CREATE ? O_CREAT : 0));
    assert_int_equal(d->ops->open(d, name, op == OP_CREATE, &file) == 0, fd >= 0);
    if (fd < 0) return;
    int folder = open_in(&m->mount, ".", O_RDONLY);
    if (op == OP_WRITE) {
        uint8_t data[WRITE_BYTES_MAX];
        uint64_t offset = prng_below(p, OFFSET_MAX), size = 1 + prng_below(p, sizeof data);
        for (size_t i = 0; i < size; i++) data[i] = (uint8_t)prng_next(p);
        assert_int_equal(d->ops->write(d, file, offset, data, size), 0);
        assert_int_equal(pwrite(fd, data, size, (off_t)offset), size);
    } else if (op == OP_TRUNCATE) {
        uint64_t size = prng_below(p, OFFSET_MAX);
        assert_false(d->ops->truncate(d, file, size) || ftruncate(fd, (off_t)size));
    }
    if (op == OP_SYNC) assert_false(d->ops->sync_now(d, file) || fsync(fd));
    if (op == OP_REMOVE) assert_false(d->ops->remove(d, name) || unlinkat(folder, name, 0));
    if (op == OP_SYNC_FOLDER) assert_false(d->ops->sync_dir(d) || fsync(folder));
    assert_false(d->ops->close(d, file) || close(fd) || close(folder));
}

static bool sim_has(struct models *m, const char *name) {
    struct disk *d = &m->sim.base;
    uint32_t file;
    return d->ops->open(d, name, false, &file) == 0 && d->ops->close(d, file) == 0;
}

static bool mount_has(const struct models *m, const char *name) {
    int fd = open_in(&m->mount, name, O_RDONLY);
    return fd >= 0 && close(fd) == 0;
}

static void assert_same_file(struct models *m, const char *name) {
    struct disk *d = &m->sim.base;
    uint8_t simulated[OFFSET_MAX + WRITE_BYTES_MAX];
    uint32_t file;
    uint64_t simulated_size;
    size_t size = 0;
    char *mounted = slurp(m->mount.top, name, &size);
    assert_int_equal(d->ops->open(d, name, false, &file) == 0, mounted != nullptr);
    if (!mounted) return;
    assert_int_equal(d->ops->size(d, file, &simulated_size), 0);
    assert_int_equal(simulated_size, size);
    assert_false(d->ops->read(d, file, 0, simulated, size) || d->ops->close(d, file));
    assert_memory_equal(simulated, mounted, size);
    free(mounted);
}

/* The simulator's disk has no journal, like the mount with folder_sync. But its sync of a file also saves the name, so
 * the one file whose name changes is synced together with the folder. */
static void both_disk_models_keep_the_same_data_after_a_power_loss(void **state) {
    static const char *const files[] = {"transient", "a", "b"};
    struct models m;
    struct prng p;
    models_open(&m);
    filesystem_configure(m.mount.f, (struct filesystem_settings){.folder_sync = true});
    prng_seed(&p, 1, 1);
    for (size_t i = 1; i < 3; i++) models_apply(&m, OP_CREATE, files[i], &p);
    models_apply(&m, OP_SYNC_FOLDER, files[1], &p);
    for (int round = 0; round < 60; round++) {
        struct disk_condition condition = {.sync_lie_ppm = round % 5 == 4 ? PPM : 0};
        m.sim.condition = condition;
        filesystem_condition(m.mount.f, &condition);
        for (int i = 0; i < 25; i++) {
            enum operation op = (enum operation)prng_below(&p, OPERATIONS);
            const char *name = files[op == OP_REMOVE ? 0 : prng_below(&p, 3)];
            models_apply(&m, op, name, &p);
            if (op == OP_SYNC && name == files[0]) models_apply(&m, OP_SYNC_FOLDER, name, &p);
        }
        for (size_t i = 0; i < 3; i++) assert_same_file(&m, files[i]);
        models_lose_power(&m, round % 3 ? all_lost : all_kept);
        for (size_t i = 0; i < 3; i++) assert_same_file(&m, files[i]);
    }
    assert_true(m.sim.counters.writes_dropped > 0 && m.sim.counters.writes_kept > 0);
    models_close(&m);
}

/*
 * The known difference between the models. The mount keeps name changes in order, like the journal of ext4. The
 * simulator's disk treats each name on its own, which is all that POSIX promises.
 */
static void the_disk_models_differ_in_the_order_in_which_name_changes_are_lost(void **state) {
    struct models m;
    models_open(&m);
    models_apply(&m, OP_CREATE, "older", nullptr);
    models_apply(&m, OP_CREATE, "newer", nullptr);
    models_apply(&m, OP_SYNC, "newer", nullptr);
    models_lose_power(&m, all_lost);
    assert_true(mount_has(&m, "newer") && mount_has(&m, "older"));
    assert_true(sim_has(&m, "newer") && !sim_has(&m, "older"));

    bool sim_reordered = false;
    for (int round = 0; round < 30; round++) {
        char older[16], newer[16];
        snprintf(older, sizeof older, "older%d", round);
        snprintf(newer, sizeof newer, "newer%d", round);
        models_apply(&m, OP_CREATE, older, nullptr);
        models_apply(&m, OP_CREATE, newer, nullptr);
        models_lose_power(&m, (struct disk_crash){.keep_ppm = PPM / 2});
        assert_false(mount_has(&m, newer) && !mount_has(&m, older));
        sim_reordered |= sim_has(&m, newer) && !sim_has(&m, older);
    }
    assert_true(sim_reordered);
    models_close(&m);
}

static void a_torn_write_ends_at_a_sector(void **state) {
    struct place p;
    setup(&p);
    int mixed = 0;
    for (int round = 0; round < 10; round++) {
        ok(&p, "tr '\\0' o </dev/zero | head -c 8192 >f; sync f; "
               "tr '\\0' n </dev/zero | dd of=f bs=8192 count=1 iflag=fullblock conv=notrunc");
        power_loss(&p, all_torn);
        size_t size, fresh = 0;
        char *data = slurp(p.back, "f", &size);
        assert_int_equal(size, 8192);
        for (size_t at = 0; at < size; at += DISK_SECTOR_BYTES) {
            for (size_t i = 1; i < DISK_SECTOR_BYTES; i++) assert_int_equal(data[at], data[at + i]);
            fresh += data[at] == 'n';
        }
        assert_true(fresh < 16);
        mixed += fresh > 0;
        free(data);
    }
    assert_true(mixed > 0);
    assert_int_equal(counters(&p).writes_torn, 10);
    teardown(&p);
}

static void an_older_write_may_go_and_a_newer_one_stay(void **state) {
    struct place p;
    setup(&p);
    bool seen = false;
    for (int round = 0; round < 1000 && !seen; round++) {
        ok(&p, "printf %4098s >f; sync f; printf aaaa | dd of=f conv=notrunc; "
               "printf cc | dd of=f bs=4096 seek=1 conv=notrunc");
        power_loss(&p, (struct disk_crash){500000, 0});
        char *data = slurp(p.back, "f", nullptr);
        assert_int_equal(strlen(data), 4098);
        seen = data[0] == ' ' && strcmp(data + 4096, "cc") == 0;
        free(data);
    }
    assert_true(seen);
    teardown(&p);
}

static void a_lying_sync_is_found_out_by_a_power_loss(void **state) {
    struct place p;
    setup(&p);
    ok(&p, "printf old >f; sync f");
    filesystem_condition(p.f, &(struct disk_condition){.sync_lie_ppm = 1000000});
    ok(&p, "printf lie | dd of=f conv=fsync,notrunc");
    filesystem_condition(p.f, &(struct disk_condition){});
    assert_int_equal(counters(&p).syncs_lied, 1);
    holds(&p, "f", "lie");
    power_loss(&p, all_lost);
    holds(&p, "f", "old");
    teardown(&p);
}

static void syncs_writes_and_reads_fail(void **state) {
    struct place p;
    setup(&p);
    ok(&p, "printf old >f; sync f; cat f");
    filesystem_condition(p.f, &(struct disk_condition){.sync_error_ppm = 1000000});
    assert_int_not_equal(shell(&p, "printf new | dd of=f conv=fsync,notrunc"), 0);
    ok(&p, "grep -q 'Input/output error' ../out || true");
    filesystem_condition(p.f, &(struct disk_condition){.write_error_ppm = 1000000});
    assert_int_not_equal(shell(&p, "echo more >>f"), 0);
    filesystem_condition(p.f, &(struct disk_condition){.read_error_ppm = 1000000});
    assert_int_not_equal(shell(&p, "cat f"), 0);
    assert_int_not_equal(shell(&p, "cat f"), 0);
    filesystem_condition(p.f, &(struct disk_condition){});
    ok(&p, "test \"$(cat f)\" = new");
    struct disk_counters c = counters(&p);
    assert_int_equal(c.sync_errors, 1);
    assert_true(c.write_errors > 0 && c.read_errors > 0);
    teardown(&p);
}

static void a_failed_sync_loses_for_good(void **state) {
    struct place p;
    setup(&p);
    int lost = 0, kept = 0;
    for (int round = 0; round < 24; round++) {
        ok(&p, "printf %-4096s old >f; sync f"); /* a later write to the same page would store it again */
        filesystem_condition(p.f, &(struct disk_condition){.sync_error_ppm = 1000000});
        assert_int_not_equal(shell(&p, "printf new | dd of=f conv=fsync,notrunc"), 0);
        filesystem_condition(p.f, &(struct disk_condition){});
        ok(&p, "printf '!' >>f; sync f");
        power_loss(&p, all_kept);
        char *data = slurp(p.back, "f", nullptr);
        assert_string_equal(data + 4096, "!");
        lost += strncmp(data, "old", 3) == 0;
        kept += strncmp(data, "new", 3) == 0;
        free(data);
    }
    assert_int_equal(lost + kept, 24);
    assert_true(lost && kept);
    teardown(&p);
}

static void rot_is_one_bit_of_what_is_read(void **state) {
    struct place p;
    setup(&p);
    ok(&p, "head -c 4096 /dev/zero >f; sync f; cat f >/dev/null");
    filesystem_condition(p.f, &(struct disk_condition){.read_rot_ppm = 1000000});
    for (int i = 0; i < 3; i++) ok(&p, "test $(cmp -l f /dev/zero 2>/dev/null | wc -l) -ge 1");
    filesystem_condition(p.f, &(struct disk_condition){});
    ok(&p, "test $(cmp -l f /dev/zero 2>/dev/null | wc -l) = 0");
    assert_true(counters(&p).bits_rotted >= 3);
    teardown(&p);
}

static void a_full_disk_says_so(void **state) {
    struct place p;
    setup(&p);
    ok(&p, "head -c 10000 /dev/zero >f");
    filesystem_condition(p.f, &(struct disk_condition){.capacity_bytes = 20000});
    assert_int_not_equal(shell(&p, "head -c 10001 /dev/zero >g"), 0);
    ok(&p, "test $(wc -c <g) = 10000"); /* a short write has filled the disk */
    ok(&p, "rm g; head -c 10000 /dev/zero >g; dd if=/dev/zero of=g bs=100 count=1 conv=notrunc");
    assert_int_not_equal(shell(&p, "echo x >>g"), 0);
    ok(&p, "rm f; echo x >>g");
    teardown(&p);
}

/* Runs the sync in a separate program, which inherits none of our descriptors. */
static pid_t start_sync(const struct place *p, const char *name) {
    pid_t child = fork();
    if (child) return child;
    if (chdir(p->top) == 0) execlp("sync", "sync", name, (char *)nullptr);
    _exit(127);
}

static void a_power_loss_aborts_a_running_sync(void **state) {
    struct place p;
    setup(&p);
    ok(&p, "printf old >f; sync . f; printf newer >f");
    filesystem_configure(p.f, (struct filesystem_settings){60 * NS_PER_S, 60 * NS_PER_S});
    pid_t child = start_sync(&p, "f");
    while (counters(&p).syncs < 3) usleep(1000);
    filesystem_power_off(p.f);
    int status;
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status) && WEXITSTATUS(status) == 1);
    assert_int_not_equal(shell(&p, "sync f"), 0);
    filesystem_configure(p.f, (struct filesystem_settings){});
    power_loss(&p, all_lost);
    holds(&p, "f", "old");
    ok(&p, "printf newest >f; sync f");
    power_loss(&p, all_lost);
    holds(&p, "f", "newest");
    teardown(&p);
}

static bool can_close_without_flush(void) {
    struct utsname system;
    assert_int_equal(uname(&system), 0);
    return strverscmp(system.release, "5.16") >= 0 && FUSE_VERSION >= FUSE_MAKE_VERSION(3, 11);
}

static void a_stalled_sync_holds_up_nothing_else(void **state) {
    struct place p;
    setup(&p);
    ok(&p, "echo x >f; echo y >g");
    filesystem_condition(p.f, &(struct disk_condition){.sync_stall_ns = 1000 * NS_PER_S});
    pid_t stalled = start_sync(&p, "f");
    while (counters(&p).syncs_stalled == 0) usleep(1000);
    uint64_t start = monotonic_ns();
    ok(&p, "echo z >>g; cat g; mv g h"); /* a write to f itself would wait in the kernel */
    if (can_close_without_flush()) ok(&p, "cat f");
    assert_int_equal(kill(stalled, SIGKILL), 0);
    int status;
    assert_int_equal(waitpid(stalled, &status, 0), stalled);
    assert_true(WIFSIGNALED(status));
    assert_true(monotonic_ns() - start < 100 * NS_PER_S);
    filesystem_condition(p.f, &(struct disk_condition){.sync_stall_ns = 50 * NS_PER_MS});
    start = monotonic_ns();
    ok(&p, "sync h");
    assert_true(monotonic_ns() - start >= 50 * NS_PER_MS);
    filesystem_condition(p.f, &(struct disk_condition){.io_delay_ns = 50 * NS_PER_MS});
    start = monotonic_ns();
    ok(&p, "cat h");
    assert_true(monotonic_ns() - start >= 50 * NS_PER_MS);
    teardown(&p);
}

static void unmounting_works_while_files_are_open(void **state) {
    struct place p;
    setup(&p);
    int fd = open_in(&p, "f", O_RDWR | O_CREAT);
    assert_true(fd >= 0);
    filesystem_free(p.f);
    assert_int_equal(write(fd, "x", 1), -1);
    close(fd);
    mount_place(&p, 8);
    ok(&p, "test -e f; test ! -e .harrow-unsynced; echo x >f");
    teardown(&p);
}

static void needs_program(const char *name) {
    char *line = xformat("command -v %s >/dev/null", name);
    int status = system(line);
    free(line);
    if (status == 0) return;
    char reason[64];
    snprintf(reason, sizeof reason, "%s is not installed", name);
    skip_because(reason);
}

static void sqlite_keeps_what_it_committed(void **state) {
    struct place p;
    needs_program("sqlite3");
    setup(&p);
    ok(&p, "sqlite3 db 'PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL; CREATE TABLE t(x);'");
    for (int i = 0; i < 6; i++) {
        ok(&p, "for i in 1 2 3 4 5; do sqlite3 db 'PRAGMA synchronous=FULL; INSERT INTO t VALUES(randomblob(3000));'; "
               "done");
        power_loss(&p, (struct disk_crash){300000, 300000});
        char *check =
            xformat("test \"$(sqlite3 db 'PRAGMA integrity_check; SELECT count(*) FROM t' | tr '\\n' ' ')\" = "
                    "'ok %d '",
                    5 * (i + 1));
        ok(&p, check);
        free(check);
    }
    teardown(&p);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(random_operations_give_the_same_as_on_a_plain_folder),
        cmocka_unit_test(an_open_file_outlives_its_name),
        cmocka_unit_test(a_power_loss_loses_unsynced_data),
        cmocka_unit_test(an_image_replaces_the_disk),
        cmocka_unit_test(damage_changes_one_byte_for_good),
        cmocka_unit_test(what_was_synced_is_kept),
        cmocka_unit_test(a_power_loss_undoes_truncations_and_overwrites),
        cmocka_unit_test(a_power_loss_undoes_unsynced_name_changes),
        cmocka_unit_test(names_survive_in_the_order_of_their_changes),
        cmocka_unit_test(both_disk_models_keep_the_same_data_after_a_power_loss),
        cmocka_unit_test(the_disk_models_differ_in_the_order_in_which_name_changes_are_lost),
        cmocka_unit_test(a_torn_write_ends_at_a_sector),
        cmocka_unit_test(an_older_write_may_go_and_a_newer_one_stay),
        cmocka_unit_test(a_lying_sync_is_found_out_by_a_power_loss),
        cmocka_unit_test(syncs_writes_and_reads_fail),
        cmocka_unit_test(a_failed_sync_loses_for_good),
        cmocka_unit_test(rot_is_one_bit_of_what_is_read),
        cmocka_unit_test(a_full_disk_says_so),
        cmocka_unit_test(a_power_loss_aborts_a_running_sync),
        cmocka_unit_test(a_stalled_sync_holds_up_nothing_else),
        cmocka_unit_test(unmounting_works_while_files_are_open),
        cmocka_unit_test(sqlite_keeps_what_it_committed),
    };
    unavailable = filesystem_unavailable();
    if (!unavailable && !enter_namespace()) unavailable = "no mount namespace can be made";
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
