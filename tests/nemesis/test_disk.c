/* Tests the simulated disk: what a crash may lose, what it must keep, and that each fault really happens. */
/* Tier: check */
#include <errno.h>
#include <malloc.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include <cmocka.h>

#include "nemesis/disk.h"

static const struct disk_crash all_lost = {0, 0}, all_kept = {1000000, 0}, all_torn = {0, 1000000};

struct bench {
    struct sim_disk disk;
    struct prng prng;
    uint64_t syncs_asked;
};

static void on_sync(void *ctx, uint32_t file, uint64_t cookie) {
    ((struct bench *)ctx)->syncs_asked++;
}

static struct disk *setup(struct bench *b, uint64_t seed) {
    *b = (struct bench){};
    prng_seed(&b->prng, seed, 1);
    sim_disk_init(&b->disk, &b->prng, on_sync, b);
    return &b->disk.base;
}

static uint32_t open_file(struct disk *d, const char *name) {
    uint32_t file;
    assert_int_equal(d->ops->open(d, name, true, &file), 0);
    return file;
}

static void write_text(struct disk *d, uint32_t file, uint64_t offset, const char *text) {
    assert_int_equal(d->ops->write(d, file, offset, text, strlen(text)), 0);
}

/* The file's contents as a string; NULL when there is no such file. The caller frees. */
static char *contents(struct disk *d, const char *name) {
    uint32_t file;
    uint64_t size;
    if (d->ops->open(d, name, false, &file)) return nullptr;
    assert_int_equal(d->ops->size(d, file, &size), 0);
    char *text = xcalloc(1, (size_t)size + 1);
    assert_int_equal(d->ops->read(d, file, 0, text, (size_t)size), 0);
    assert_int_equal(d->ops->close(d, file), 0);
    return text;
}

static void expect(struct disk *d, const char *name, const char *wanted) {
    char *found = contents(d, name);
    if (wanted) {
        assert_non_null(found);
        assert_string_equal(found, wanted);
    } else {
        assert_null(found);
    }
    free(found);
}

/* Creates a file and syncs it. */
static void make_file(struct disk *d, const char *name, const char *text) {
    uint32_t file = open_file(d, name);
    write_text(d, file, 0, text);
    assert_int_equal(d->ops->sync_now(d, file), 0);
    assert_int_equal(d->ops->close(d, file), 0);
}

static void a_power_loss_loses_unsynced_data(void **state) {
    struct bench b;
    struct disk *d = setup(&b, 1);
    uint32_t file = open_file(d, "f");
    write_text(d, file, 0, "durable");
    assert_int_equal(d->ops->sync(d, file, 9), 0);
    assert_int_equal(b.syncs_asked, 1);
    assert_int_equal(sim_disk_sync_done(&b.disk, file, 9), 0);
    assert_int_equal(sim_disk_unsynced(&b.disk), 0);
    write_text(d, file, 7, " and not");
    assert_int_equal(sim_disk_unsynced(&b.disk), 1);
    expect(d, "f", "durable and not");
    sim_disk_power_loss(&b.disk, all_lost);
    expect(d, "f", "durable");
    assert_int_equal(b.disk.counters.writes_dropped, 1);
    sim_disk_free(&b.disk);
}

static void a_killed_process_leaves_the_page_cache(void **state) {
    struct bench b;
    struct disk *d = setup(&b, 1);
    uint32_t file = open_file(d, "f");
    write_text(d, file, 0, "cached");
    sim_disk_process_crash(&b.disk);
    assert_int_equal(d->ops->write(d, file, 0, "x", 1), -EBADF);
    expect(d, "f", "cached");
    sim_disk_power_loss(&b.disk, all_lost);
    expect(d, "f", nullptr);
    sim_disk_free(&b.disk);
}

static void a_sync_covers_only_writes_from_before_its_start(void **state) {
    struct bench b;
    struct disk *d = setup(&b, 1);
    uint32_t file = open_file(d, "f");
    write_text(d, file, 0, "before");
    assert_int_equal(d->ops->sync(d, file, 1), 0);
    write_text(d, file, 6, " after");
    write_text(d, file, 0, "B");
    assert_int_equal(sim_disk_sync_done(&b.disk, file, 1), 0);
    expect(d, "f", "Before after");
    assert_int_equal(sim_disk_unsynced(&b.disk), 2);
    sim_disk_power_loss(&b.disk, all_lost);
    expect(d, "f", "before");
    sim_disk_free(&b.disk);
}

static void syncs_may_end_in_any_order(void **state) {
    struct bench b;
    struct disk *d = setup(&b, 1);
    uint32_t file = open_file(d, "f");
    write_text(d, file, 0, "one");
    assert_int_equal(d->ops->sync(d, file, 1), 0);
    write_text(d, file, 3, "two");
    assert_int_equal(d->ops->sync(d, file, 2), 0);
    write_text(d, file, 6, "three");
    assert_int_equal(sim_disk_sync_done(&b.disk, file, 2), 0);
    assert_int_equal(sim_disk_sync_done(&b.disk, file, 1), 0);
    assert_int_equal(sim_disk_sync_done(&b.disk, file, 1), -ECANCELED);
    sim_disk_power_loss(&b.disk, all_lost);
    expect(d, "f", "onetwo");
    sim_disk_free(&b.disk);
}

static void a_crash_cancels_running_syncs(void **state) {
    struct bench b;
    struct disk *d = setup(&b, 1);
    uint32_t old = open_file(d, "f");
    write_text(d, old, 0, "old");
    assert_int_equal(d->ops->sync(d, old, 1), 0);
    sim_disk_process_crash(&b.disk);
    uint32_t new = open_file(d, "f");
    assert_int_equal(d->ops->sync(d, new, 1), 0); /* the same cookie */
    assert_int_equal(sim_disk_sync_done(&b.disk, old, 1), -ECANCELED);
    assert_int_equal(sim_disk_sync_done(&b.disk, new, 1), 0);
    sim_disk_power_loss(&b.disk, all_lost);
    expect(d, "f", "old");
    sim_disk_free(&b.disk);
}

static void a_truncation_is_durable_after_a_sync_only(void **state) {
    struct bench b;
    struct disk *d = setup(&b, 1);
    make_file(d, "f", "0123456789");
    uint32_t file = open_file(d, "f");
    assert_int_equal(d->ops->truncate(d, file, 4), 0);
    expect(d, "f", "0123");
    sim_disk_power_loss(&b.disk, all_lost);
    expect(d, "f", "0123456789");
    file = open_file(d, "f");
    assert_int_equal(d->ops->truncate(d, file, 4), 0);
    write_text(d, file, 4, "xy");
    assert_int_equal(d->ops->sync_now(d, file), 0);
    sim_disk_power_loss(&b.disk, all_lost);
    expect(d, "f", "0123xy");
    sim_disk_free(&b.disk);
}

/* Returns the subsets of three unsynced writes, `apart` bytes from each other, that power losses keep: one bit each. */
static unsigned kept_subsets(size_t apart, struct disk_crash chances) {
    enum { WRITES = 3 };
    unsigned seen = 0;
    for (uint64_t seed = 0; seed < 300; seed++) {
        struct bench b;
        struct disk *d = setup(&b, seed);
        uint32_t file = open_file(d, "f");
        assert_false(d->ops->truncate(d, file, WRITES * apart) || d->ops->sync_now(d, file));
        for (uint64_t i = 0; i < WRITES; i++) write_text(d, file, i * apart, "x");
        sim_disk_power_loss(&b.disk, chances);
        char *text = contents(d, "f");
        unsigned kept = 0;
        for (size_t i = 0; i < WRITES; i++) kept |= (unsigned)(text[i * apart] == 'x') << i;
        seen |= 1u << kept;
        assert_int_equal(b.disk.counters.writes_kept, __builtin_popcount(kept));
        assert_int_equal(b.disk.counters.writes_kept + b.disk.counters.writes_torn + b.disk.counters.writes_dropped,
                         WRITES);
        free(text);
        sim_disk_free(&b.disk);
    }
    return seen;
}

static void unsynced_writes_are_kept_or_lost_independently(void **state) {
    assert_int_equal(kept_subsets(DISK_SECTOR_BYTES, (struct disk_crash){500000, 0}), 0xff);
}

static void a_sector_keeps_its_writes_in_order(void **state) {
    assert_int_equal(kept_subsets(1, (struct disk_crash){300000, 200000}), 1 << 0 | 1 << 1 | 1 << 3 | 1 << 7);
}

static void a_torn_write_leaves_some_whole_sectors(void **state) {
    enum { SECTORS = 4, SIZE = SECTORS * DISK_SECTOR_BYTES };
    bool seen[1 << SECTORS] = {false};
    for (uint64_t seed = 0; seed < 500; seed++) {
        struct bench b;
        struct disk *d = setup(&b, seed);
        static uint8_t data[SIZE];
        uint32_t file = open_file(d, "f");
        memset(data, 'a', SIZE);
        assert_int_equal(d->ops->write(d, file, 0, data, SIZE), 0);
        assert_int_equal(d->ops->sync_now(d, file), 0);
        memset(data, 'b', SIZE);
        assert_int_equal(d->ops->write(d, file, 0, data, SIZE), 0);
        sim_disk_power_loss(&b.disk, all_torn);
        assert_int_equal(b.disk.counters.writes_torn, 1);
        char *text = contents(d, "f");
        size_t arrived = 0;
        for (size_t s = 0; s < SECTORS; s++) {
            const char *sector = text + s * DISK_SECTOR_BYTES;
            for (size_t i = 1; i < DISK_SECTOR_BYTES; i++) assert_int_equal(sector[i], sector[0]);
            arrived |= (size_t)(sector[0] == 'b') << s;
        }
        seen[arrived] = true;
        free(text);
        sim_disk_free(&b.disk);
    }
    assert_false(seen[(1 << SECTORS) - 1]); /* a torn write never keeps all its sectors */
    for (size_t i = 0; i < (1 << SECTORS) - 1; i++) assert_true(seen[i]);
}

static void a_torn_append_may_leave_zeros_or_a_short_file(void **state) {
    unsigned zeros = 0, shorter = 0;
    for (uint64_t seed = 0; seed < 100; seed++) {
        struct bench b;
        struct disk *d = setup(&b, seed);
        make_file(d, "f", "head");
        write_text(d, open_file(d, "f"), 4, "tail");
        sim_disk_power_loss(&b.disk, all_torn);
        uint32_t file = open_file(d, "f");
        uint64_t size;
        assert_int_equal(d->ops->size(d, file, &size), 0);
        *(size == 8 ? &zeros : &shorter) += 1;
        expect(d, "f", "head"); /* zeros end the string as well */
        sim_disk_free(&b.disk);
    }
    assert_true(zeros > 20 && shorter > 20);
}

static void names_are_listed_in_bytewise_order(void **state) {
    struct bench b;
    struct disk *d = setup(&b, 1);
    const char *const names[] = {"b", "a", "B", "ab", "\xff", "b0"}, *const sorted[] = {"B", "a",  "ab",
                                                                                        "b", "b0", "\xff"};
    for (size_t i = 0; i < 6; i++) open_file(d, names[i]);
    char found[8][DISK_NAME_MAX + 1];
    assert_int_equal(d->ops->list(d, found, 8), 6);
    for (size_t i = 0; i < 6; i++) assert_string_equal(found[i], sorted[i]);
    assert_int_equal(d->ops->list(d, found, 2), 6); /* returns the number of files, not of names that fit */
    sim_disk_free(&b.disk);
}

static void a_sync_of_a_new_file_makes_its_name_durable(void **state) {
    struct bench b;
    struct disk *d = setup(&b, 1);
    make_file(d, "synced", "s");
    write_text(d, open_file(d, "other"), 0, "o");
    sim_disk_power_loss(&b.disk, all_lost);
    expect(d, "synced", "s");
    expect(d, "other", nullptr);
    sim_disk_free(&b.disk);
}

static void removals_are_durable_after_sync_dir(void **state) {
    for (int synced = 0; synced < 2; synced++) {
        struct bench b;
        struct disk *d = setup(&b, 1);
        make_file(d, "c", "C");
        assert_int_equal(d->ops->remove(d, "c"), 0);
        assert_int_equal(d->ops->remove(d, "c"), -ENOENT);
        expect(d, "c", nullptr);
        if (synced) assert_int_equal(d->ops->sync_dir(d), 0);
        sim_disk_power_loss(&b.disk, all_lost);
        expect(d, "c", synced ? nullptr : "C");
        sim_disk_free(&b.disk);
    }
}

static void a_new_file_is_safe_from_the_removal_of_its_predecessor(void **state) {
    for (uint64_t seed = 0; seed < 50; seed++) {
        struct bench b;
        struct disk *d = setup(&b, seed);
        make_file(d, "f", "old");
        assert_int_equal(d->ops->remove(d, "f"), 0);
        make_file(d, "f", "new");
        sim_disk_power_loss(&b.disk, (struct disk_crash){500000, 250000});
        expect(d, "f", "new");
        sim_disk_free(&b.disk);
    }
}

static void an_open_file_outlives_its_name(void **state) {
    struct bench b;
    struct disk *d = setup(&b, 1);
    uint32_t file = open_file(d, "f");
    write_text(d, file, 0, "data");
    assert_int_equal(d->ops->remove(d, "f"), 0);
    open_file(d, "g");
    char text[5] = {};
    assert_int_equal(d->ops->read(d, file, 0, text, 4), 0);
    assert_string_equal(text, "data");
    sim_disk_free(&b.disk);
}

static void a_failed_sync_may_have_lost_what_the_cache_still_shows(void **state) {
    unsigned lost = 0, survived = 0;
    for (uint64_t seed = 0; seed < 100; seed++) {
        struct bench b;
        struct disk *d = setup(&b, seed);
        make_file(d, "f", "....");
        uint32_t file = open_file(d, "f");
        write_text(d, file, 0, "data");
        b.disk.condition.sync_error_ppm = 1000000;
        assert_int_equal(d->ops->sync(d, file, 1), 0);
        assert_int_equal(sim_disk_sync_done(&b.disk, file, 1), -EIO);
        assert_int_equal(b.disk.counters.sync_errors, 1);
        b.disk.condition.sync_error_ppm = 0;
        expect(d, "f", "data");
        assert_int_equal(d->ops->sync_now(d, file), 0); /* a second sync has nothing to write, and succeeds */
        sim_disk_power_loss(&b.disk, all_kept);
        char *text = contents(d, "f");
        *(strcmp(text, "data") == 0 ? &survived : &lost) += 1;
        free(text);
        sim_disk_free(&b.disk);
    }
    assert_true(lost > 20 && survived > 20);
}

static void failed_writes_write_nothing(void **state) {
    struct bench b;
    struct disk *d = setup(&b, 1);
    make_file(d, "f", "0123");
    uint32_t file = open_file(d, "f");
    b.disk.condition.write_error_ppm = 1000000;
    assert_int_equal(d->ops->write(d, file, 0, "x", 1), -EIO);
    b.disk.condition = (struct disk_condition){.capacity_bytes = 6};
    assert_int_equal(d->ops->write(d, file, 3, "3456", 4), -ENOSPC);
    assert_int_equal(b.disk.counters.write_errors, 2);
    write_text(d, file, 3, "345");
    assert_int_equal(d->ops->write(d, open_file(d, "g"), 0, "x", 1), -ENOSPC);
    assert_int_equal(d->ops->remove(d, "f"), 0);
    assert_int_equal(d->ops->close(d, file), 0);
    assert_int_equal(d->ops->sync_dir(d), 0); /* now the file is gone from everywhere */
    write_text(d, open_file(d, "g"), 0, "123456");
    assert_int_equal(d->ops->truncate(d, open_file(d, "g"), 7), -ENOSPC);
    sim_disk_free(&b.disk);
}

/* A log of small segments leaves thousands of removed files on the disk. Cubic time would take minutes here. */
static void many_removed_files_cost_little_time(void **state) {
    struct bench b;
    struct disk *d = setup(&b, 1);
    clock_t began = clock();
    for (int i = 0; i < 5000; i++) {
        char name[DISK_NAME_MAX + 1];
        snprintf(name, sizeof name, "%04d", i);
        make_file(d, name, "x");
        assert_int_equal(d->ops->remove(d, name), 0);
        assert_true(clock() - began < 10 * CLOCKS_PER_SEC);
    }
    assert_int_equal(sim_disk_unsynced(&b.disk), 5000);
    sim_disk_free(&b.disk);
}

static void a_lying_sync_makes_nothing_durable(void **state) {
    struct bench b;
    struct disk *d = setup(&b, 1);
    make_file(d, "f", "old");
    make_file(d, "g", "G");
    uint32_t file = open_file(d, "f");
    write_text(d, file, 0, "lie");
    b.disk.condition.sync_lie_ppm = 1000000;
    assert_int_equal(d->ops->sync(d, file, 1), 0);
    assert_int_equal(sim_disk_sync_done(&b.disk, file, 1), 0);
    assert_int_equal(d->ops->sync_now(d, file), 0);
    assert_int_equal(d->ops->remove(d, "g"), 0);
    assert_int_equal(d->ops->sync_dir(d), 0);
    make_file(d, "new", "N");
    assert_int_equal(b.disk.counters.syncs_lied, 4);
    assert_int_equal(b.disk.counters.sync_errors, 0);
    assert_true(sim_disk_unsynced(&b.disk) > 0);
    expect(d, "f", "lie"); /* the page cache still has all the data */
    expect(d, "g", nullptr);
    expect(d, "new", "N");
    sim_disk_power_loss(&b.disk, all_lost);
    expect(d, "f", "old");
    expect(d, "g", "G");
    expect(d, "new", nullptr);
    sim_disk_free(&b.disk);
}

static void an_honest_sync_makes_up_for_a_lie(void **state) {
    struct bench b;
    struct disk *d = setup(&b, 1);
    uint32_t file = open_file(d, "f");
    write_text(d, file, 0, "data");
    b.disk.condition.sync_lie_ppm = 1000000;
    assert_int_equal(d->ops->sync_now(d, file), 0);
    b.disk.condition.sync_lie_ppm = 0;
    assert_int_equal(d->ops->sync_now(d, file), 0);
    assert_int_equal(sim_disk_unsynced(&b.disk), 0);
    sim_disk_power_loss(&b.disk, all_lost);
    expect(d, "f", "data");
    sim_disk_free(&b.disk);
}

static void as_many_syncs_lie_as_asked_for(void **state) {
    struct bench b;
    struct disk *d = setup(&b, 1);
    uint32_t file = open_file(d, "f"), lied = 0;
    b.disk.condition.sync_lie_ppm = 300000;
    for (uint32_t i = 0; i < 2000; i++) {
        write_text(d, file, 0, "x");
        uint64_t before = sim_disk_unsynced(&b.disk);
        assert_int_equal(d->ops->sync_now(d, file), 0);
        lied += sim_disk_unsynced(&b.disk) == before;
    }
    assert_int_equal(b.disk.counters.syncs_lied, lied);
    assert_in_range(lied, 600 - 123, 600 + 123); /* six standard deviations */
    sim_disk_free(&b.disk);
}

static void failed_reads_say_so_and_harm_nothing(void **state) {
    struct bench b;
    struct disk *d = setup(&b, 1);
    make_file(d, "f", "data");
    uint32_t file = open_file(d, "f"), failed = 0;
    char text[5] = {};
    b.disk.condition.read_error_ppm = 200000;
    for (uint32_t i = 0; i < 2000; i++) {
        int status = d->ops->read(d, file, 0, text, 4);
        assert_true(status == 0 || status == -EIO);
        if (status == 0) assert_string_equal(text, "data");
        failed += status != 0;
    }
    assert_in_range(failed, 400 - 108, 400 + 108);
    assert_int_equal(b.disk.counters.read_errors, failed);
    assert_int_equal(b.disk.counters.reads, 2000);
    b.disk.condition.read_error_ppm = 0;
    expect(d, "f", "data");
    sim_disk_free(&b.disk);
}

static void read_rot_flips_one_bit_and_leaves_the_disk_intact(void **state) {
    struct bench b;
    struct disk *d = setup(&b, 1);
    make_file(d, "f", "01234567");
    uint32_t file = open_file(d, "f"), rotten = 0;
    bool seen[64] = {false};
    uint8_t right[8], found[8];
    memcpy(right, "01234567", 8);
    b.disk.condition.read_rot_ppm = 500000;
    for (uint32_t i = 0; i < 2000; i++) {
        int bits = 0;
        assert_int_equal(d->ops->read(d, file, 0, found, 8), 0);
        for (size_t bit = 0; bit < 64; bit++) {
            if (!((found[bit / 8] ^ right[bit / 8]) >> bit % 8 & 1)) continue;
            seen[bit] = true;
            bits++;
        }
        assert_true(bits <= 1);
        rotten += bits == 1;
    }
    for (size_t bit = 0; bit < 64; bit++) assert_true(seen[bit]);
    assert_in_range(rotten, 1000 - 135, 1000 + 135);
    assert_int_equal(b.disk.counters.bits_rotted, rotten);
    assert_int_equal(d->ops->read(d, file, 0, found, 0), 0); /* an empty read */
    b.disk.condition.read_rot_ppm = 0;
    expect(d, "f", "01234567");
    sim_disk_power_loss(&b.disk, all_lost);
    expect(d, "f", "01234567");
    sim_disk_free(&b.disk);
}

static void two_conditions_add_up(void **state) {
    struct disk_condition a = {.sync_error_ppm = 500000,
                               .sync_stall_ns = 5,
                               .capacity_bytes = 7,
                               .sync_lie_ppm = 500000,
                               .read_error_ppm = 200000,
                               .read_rot_ppm = 1000000,
                               .io_delay_ns = 3};
    struct disk_condition b = {.sync_stall_ns = 6,
                               .capacity_bytes = 4,
                               .sync_lie_ppm = 500000,
                               .read_error_ppm = 500000,
                               .read_rot_ppm = 1,
                               .io_delay_ns = 4};
    struct node_condition both = {.disk = a}, alone = {};
    node_condition_add(&both, &(struct fault_spec){FAULT_DISK, .disk = b});
    node_condition_add(&alone, &(struct fault_spec){FAULT_DISK, .disk = b});
    struct disk_condition sum = both.disk;
    assert_int_equal(sum.sync_error_ppm, 500000);
    assert_int_equal(sum.write_error_ppm, 0);
    assert_int_equal(sum.sync_stall_ns, 11);
    assert_int_equal(sum.capacity_bytes, 4);
    assert_int_equal(sum.sync_lie_ppm, 750000);
    assert_int_equal(sum.read_error_ppm, 600000);
    assert_int_equal(sum.read_rot_ppm, 1000000);
    assert_int_equal(sum.io_delay_ns, 7);
    assert_int_equal(alone.disk.capacity_bytes, 4);
}

static void reads_past_the_end_fail(void **state) {
    struct bench b;
    struct disk *d = setup(&b, 1);
    make_file(d, "f", "0123");
    uint32_t file = open_file(d, "f");
    char data[8];
    assert_int_equal(d->ops->read(d, file, 4, data, 0), 0);
    assert_int_equal(d->ops->read(d, file, 1, data, 4), -EIO);
    assert_int_equal(d->ops->read(d, file, UINT64_MAX, data, 2), -EIO);
    assert_int_equal(d->ops->write(d, file, UINT64_MAX, data, 2), -EFBIG);
    assert_int_equal(d->ops->open(d, "none", false, &file), -ENOENT);
    assert_int_equal(d->ops->open(d, "a/b", true, &file), -EINVAL);
    sim_disk_free(&b.disk);
}

static uint64_t run_mixed_operations(struct bench *b, uint64_t seed) {
    struct disk *d = &b->disk.base;
    struct prng choices;
    prng_seed(&b->prng, seed, 1);
    prng_seed(&choices, seed, 2);
    b->disk.condition.sync_error_ppm = 100000;
    uint64_t hash = 0;
    for (uint64_t i = 0; i < 2000; i++) {
        char name[2] = {(char)('a' + prng_below(&choices, 6)), 0};
        uint32_t file;
        if (d->ops->open(d, name, prng_below(&choices, 2), &file) == 0) {
            write_text(d, file, prng_below(&choices, 3000), "some bytes");
            if (prng_below(&choices, 4) == 0) hash = hash_mix(hash, (uint64_t)d->ops->sync(d, file, i) + file);
            if (prng_below(&choices, 8) == 0) hash = hash_mix(hash, (uint64_t)sim_disk_sync_done(&b->disk, file, i));
            if (prng_below(&choices, 9) == 0) hash = hash_mix(hash, (uint64_t)d->ops->truncate(d, file, i % 2000));
            d->ops->close(d, file);
        }
        if (prng_below(&choices, 20) == 0) hash = hash_mix(hash, (uint64_t)d->ops->remove(d, name));
        if (prng_below(&choices, 50) == 0) hash = hash_mix(hash, (uint64_t)d->ops->sync_dir(d));
        if (prng_below(&choices, 80) == 0) sim_disk_process_crash(&b->disk);
        if (prng_below(&choices, 80) == 0) sim_disk_power_loss(&b->disk, (struct disk_crash){400000, 300000});
        char names[8][DISK_NAME_MAX + 1];
        int count = d->ops->list(d, names, 8);
        for (int n = 0; n < count; n++) {
            uint64_t size;
            assert_int_equal(d->ops->open(d, names[n], false, &file), 0);
            assert_int_equal(d->ops->size(d, file, &size), 0);
            hash = hash_mix(hash, size + (uint64_t)names[n][0]);
            d->ops->close(d, file);
        }
    }
    return hash_mix(hash, b->disk.counters.writes_torn);
}

static void a_cleared_disk_repeats_what_a_new_one_did(void **state) {
    struct bench used;
    setup(&used, 0);
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct bench fresh;
        setup(&fresh, 0);
        uint64_t hash = run_mixed_operations(&fresh, seed);
        assert_true(run_mixed_operations(&used, seed) == hash);
        sim_disk_clear(&used.disk);
        assert_int_equal(used.disk.counters.writes, 0);
        assert_int_equal(used.disk.condition.sync_error_ppm, 0);
        assert_int_equal(sim_disk_unsynced(&used.disk), 0);
        sim_disk_free(&fresh.disk);
    }
    sim_disk_free(&used.disk);
}

static size_t allocated_bytes(void) { /* 0 with a sanitizer or valgrind */
    struct mallinfo2 m = mallinfo2();
    return m.uordblks + m.hblkhd;
}

/* Writes a file of a megabyte as a log does after a restart: it rewrites some bytes, and syncs. */
static void write_segment(struct disk *d, const char *name) {
    static const char data[1 << 20];
    uint32_t file = open_file(d, name);
    assert_int_equal(d->ops->write(d, file, 0, data, sizeof data), 0);
    write_text(d, file, 0, "again");
    assert_int_equal(d->ops->sync_now(d, file), 0);
    assert_int_equal(d->ops->close(d, file), 0);
}

static void a_synced_file_is_in_memory_once(void **state) {
    struct bench b;
    struct disk *d = setup(&b, 1);
    size_t before = allocated_bytes();
    write_segment(d, "log");
    assert_in_range(allocated_bytes() - before, 0, 3 << 19);
    sim_disk_power_loss(&b.disk, all_lost);
    expect(d, "log", "again");
    sim_disk_free(&b.disk);
}

static void removed_files_stay_in_memory_only_for_a_power_loss(void **state) {
    enum { FILES = 10 };
    for (int expects_none = 0; expects_none < 2; expects_none++) {
        struct bench b;
        struct disk *d = setup(&b, 1);
        b.disk.expects_no_power_loss = expects_none;
        size_t before = allocated_bytes();
        for (char name[] = "a"; *name < 'a' + FILES; ++*name) {
            write_segment(d, name);
            assert_int_equal(d->ops->remove(d, name), 0);
        }
        if (expects_none) assert_in_range(allocated_bytes() - before, 0, 3 << 20);

        b.disk.condition.capacity_bytes = FILES << 20; /* they take space all the same */
        assert_int_equal(d->ops->write(d, open_file(d, "more"), 0, "x", 1), -ENOSPC);
        sim_disk_power_loss(&b.disk, all_lost);
        expect(d, "a", "again");
        expect(d, "b", expects_none ? nullptr : "again");
        sim_disk_free(&b.disk);
    }
}

static void an_absolute_pattern_matches_level_by_level(void **state) {
    static const struct {
        const char *pattern, *path;
        bool matches;
    } cases[] = {{"/d/*", "d/a", true},        {"/d/*", "d/a/b", false},
                 {"/d", "d/a", false},         {"/d/a/*", "d/a", false},
                 {"/d/**", "d/a/b", true},     {"/d/**", "data/a", false},
                 {"/d/**/*", "d/.a", true},    {"/**/a/b", "a/a/x/a/b", true},
                 {"/**/a/b", "a/b/c", false},  {"/**/a/**/?.wal", "x/a/y/z/1.wal", true},
                 {"/*.wal", "d/1.wal", false}, {"*.wal", "d/1.wal", true}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        if (disk_file_matches(cases[i].pattern, cases[i].path) != cases[i].matches)
            fail_msg("%s and %s", cases[i].pattern, cases[i].path);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_power_loss_loses_unsynced_data),
        cmocka_unit_test(a_killed_process_leaves_the_page_cache),
        cmocka_unit_test(a_sync_covers_only_writes_from_before_its_start),
        cmocka_unit_test(syncs_may_end_in_any_order),
        cmocka_unit_test(a_crash_cancels_running_syncs),
        cmocka_unit_test(a_truncation_is_durable_after_a_sync_only),
        cmocka_unit_test(unsynced_writes_are_kept_or_lost_independently),
        cmocka_unit_test(a_sector_keeps_its_writes_in_order),
        cmocka_unit_test(a_torn_write_leaves_some_whole_sectors),
        cmocka_unit_test(a_torn_append_may_leave_zeros_or_a_short_file),
        cmocka_unit_test(names_are_listed_in_bytewise_order),
        cmocka_unit_test(a_sync_of_a_new_file_makes_its_name_durable),
        cmocka_unit_test(removals_are_durable_after_sync_dir),
        cmocka_unit_test(a_new_file_is_safe_from_the_removal_of_its_predecessor),
        cmocka_unit_test(an_open_file_outlives_its_name),
        cmocka_unit_test(a_failed_sync_may_have_lost_what_the_cache_still_shows),
        cmocka_unit_test(failed_writes_write_nothing),
        cmocka_unit_test(many_removed_files_cost_little_time),
        cmocka_unit_test(a_synced_file_is_in_memory_once),
        cmocka_unit_test(removed_files_stay_in_memory_only_for_a_power_loss),
        cmocka_unit_test(a_lying_sync_makes_nothing_durable),
        cmocka_unit_test(an_honest_sync_makes_up_for_a_lie),
        cmocka_unit_test(as_many_syncs_lie_as_asked_for),
        cmocka_unit_test(failed_reads_say_so_and_harm_nothing),
        cmocka_unit_test(read_rot_flips_one_bit_and_leaves_the_disk_intact),
        cmocka_unit_test(two_conditions_add_up),
        cmocka_unit_test(an_absolute_pattern_matches_level_by_level),
        cmocka_unit_test(reads_past_the_end_fail),
        cmocka_unit_test(a_cleared_disk_repeats_what_a_new_one_did),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
