/* A node process at its limits: a log that fills up, and more keys than one answer holds. */
/* Tier: check real-time no-valgrind */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>

#include <cmocka.h>

#include "base/clock.h"
#include "targets/node/disk_file.h"
#include "targets/wal/wal.h"
#include "tests/targets/node/live_node.h"

enum { OLD_LOG_ENTRIES = 65536, KEYS = 3000, PATIENCE_S = 60 };

static struct live_node node;
static const struct kv_options quiet;

static int prepare(void **state) {
    live_prepare(&node, 1);
    node.o.log_level = LOG_INFO;
    node.o.message_bytes = 128 << 10;
    return 0;
}

static int clean(void **state) {
    if (node.client) assert_int_equal(live_stop(&node), 0);
    live_clean(&node);
    return 0;
}

static struct kv_op put(const char *key, struct bytes value) {
    return (struct kv_op){.f = OP_WRITE, .key = bytes_str(key), .value = {.kind = KV_BYTES, .bytes = value}};
}

/* Returns the revision after it; 0: it failed. */
static uint64_t perform(struct kv_cluster *k, struct kv_command command) {
    struct buffer memory = {};
    struct kv_result r;
    k->deadline_ns = monotonic_ns() + PATIENCE_S * NS_PER_S;
    bool done = kv_call(k, &command, &memory, &r) == 0 && r.status == KV_OK;
    buffer_free(&memory);
    return done ? r.revision : 0;
}

static struct kv_listing list(const char *prefix, uint64_t limit) {
    struct kv_listing l;
    node.client->timeout_ns = PATIENCE_S * NS_PER_S;
    for (int tries = 0; kv_list(&quiet, node.client, bytes_str(prefix), limit, &l) != 0; tries++) {
        kv_listing_free(&l); /* the changes between two pages are compacted if this process stands still for long */
        assert_true(tries < 5);
    }
    return l;
}

static void on_synced(void *wal, uint64_t cookie, int status) {
    assert_int_equal(wal_on_sync(*(struct wal **)wal, cookie, status), 0);
}

/* What Raft left behind with --snapshot-entries 0 in earlier releases: no snapshot, and no room for another entry. */
static void write_full_log(void) {
    static const uint8_t term_and_vote[9] = {1};
    struct kv_command add = {.ops_count = 1, .ops = {{.f = OP_ADD, .key = bytes_str("n"), .value.counter = 1}}};
    uint8_t command[64];
    size_t size = kv_command_encode(&add, command, sizeof command);
    uv_loop_t loop;
    struct disk_file disk;
    struct wal *wal;
    struct wal_recovered recovered;
    struct error e;
    uv_loop_init(&loop);
    assert_int_equal(disk_file_open(&disk, node.data, &loop, on_synced, &wal, &e), 0);
    assert_int_equal(wal_open(&disk.base, (struct wal_options){}, &wal, &recovered, &e), WAL_OK);
    wal_meta(wal, bytes_of(term_and_vote, sizeof term_and_vote));
    for (uint64_t i = 1; i <= OLD_LOG_ENTRIES; i++) wal_append(wal, i, 1, ENTRY_COMMAND, bytes_of(command, size));
    assert_int_equal(wal_flush(wal), 0);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(wal_durable(wal), wal_written(wal));
    wal_recovered_free(&recovered);
    wal_close(wal);
    disk_file_close(&disk);
    uv_loop_close(&loop);
}

static void a_folder_with_a_full_log_takes_writes_again(void **state) {
    write_full_log();
    node.o.snapshot_entries = 0;
    live_start(&node);
    live_serves(&node);
    live_await_log(&node, "snapshot_taken");
    struct kv_listing l = list("n", 0);
    assert_int_equal(l.rows[0].value.counter, OLD_LOG_ENTRIES);
    kv_listing_free(&l);
}

static void a_node_takes_a_snapshot_before_its_log_is_full(void **state) {
    static const uint32_t settings[] = {0, 1000000};
    for (size_t i = 0; i < sizeof settings / sizeof *settings; i++) {
        struct kv_load_options load = {node.o.clients, 1, .clients = 256, .keys = 10, .value_bytes = 1, .seconds = 1};
        struct kv_load_result r;
        struct error e;
        node.o.snapshot_entries = settings[i];
        live_start(&node);
        live_serves(&node);
        for (uint32_t before = live_log_count(&node, "snapshot_taken");
             live_log_count(&node, "snapshot_taken") == before;) {
            assert_int_equal(kv_load_run(&load, &r, &e), 0);
            live_serves(&node);
        }
        assert_int_equal(live_log_count(&node, "snapshot_entries_lowered"), settings[i] > 0);
        assert_int_equal(live_log_count(&node, "unprotected_port"), 0);
        assert_int_equal(live_stop(&node), 0);
    }
}

static const char *key_of(uint32_t n, char key[static 16]) {
    snprintf(key, 16, "k/%05u", n);
    return key;
}

/* The even keys, in a shuffled order. Together they fill several pages. */
static void put_keys(void) {
    static const uint8_t value[100];
    char keys[KV_OPS_MAX][16];
    for (uint32_t n = 0; n < KEYS;) {
        struct kv_command command = {};
        for (uint8_t i = 0; i < KV_OPS_MAX && n < KEYS; i++, n++)
            command.ops[command.ops_count++] = put(key_of(n * 7919 % KEYS * 2, keys[i]), bytes_of(value, sizeof value));
        assert_true(perform(node.client, command));
    }
}

static void a_range_of_any_size_has_the_lowest_keys_in_order(void **state) {
    static const uint64_t limits[] = {0, 1, 2, 7, 449, 450, 1499, 1500, KEYS - 1, KEYS, KEYS + 1};
    static const uint8_t largest[KV_VALUE_BYTES_MAX];
    char key[16];
    live_start(&node);
    put_keys();
    assert_true(perform(node.client,
                        (struct kv_command){.ops_count = 1, .ops = {put("l", bytes_of(largest, sizeof largest))}}));
    for (size_t i = 0; i < sizeof limits / sizeof *limits; i++) {
        struct kv_listing l = list("k/", limits[i]);
        assert_int_equal(l.count, limits[i] && limits[i] < KEYS ? limits[i] : KEYS);
        for (uint32_t n = 0; n < l.count; n++) assert_true(bytes_equal(l.rows[n].key, bytes_str(key_of(2 * n, key))));
        kv_listing_free(&l);
    }
    struct kv_listing l = list("l", 0);
    assert_true(l.count == 1 && l.rows[0].value.bytes.size == sizeof largest);
    kv_listing_free(&l);
}

/* Each transaction deletes one odd key and creates another, far away. */
static void move_a_key_for_ever(void) {
    static struct kv_cluster k;
    char address[32], from[16], to[16];
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    snprintf(address, sizeof address, "127.0.0.1:%u", ntohs(node.o.clients[0].sin_port));
    if (kv_cluster_parse(&k, address, nullptr)) _exit(1);
    for (uint32_t n = 0;; n = (n + 1201) % KEYS) {
        struct kv_command move = {.ops_count = 2};
        move.ops[0] = (struct kv_op){.f = OP_DELETE, .key = bytes_str(key_of(2 * n + 1, from))};
        move.ops[1] = put(key_of(2 * ((n + 1201) % KEYS) + 1, to), bytes_str("moves"));
        if (!perform(&k, move)) _exit(1);
    }
}

static void pages_show_one_revision_while_keys_change(void **state) {
    live_start(&node);
    put_keys();
    uint64_t before =
        perform(node.client, (struct kv_command){.ops_count = 1, .ops = {put("k/00001", bytes_str("moves"))}});
    pid_t mover = fork();
    if (mover == 0) move_a_key_for_ever();
    for (uint32_t moved = 0; moved < 30;) {
        struct kv_listing l = list("k/", 0);
        assert_int_equal(waitpid(mover, nullptr, WNOHANG), 0);
        assert_int_equal(l.count, KEYS + 1);
        for (size_t i = 0; i < l.count; i++)
            if (bytes_equal(l.rows[i].value.bytes, bytes_str("moves"))) assert_int_equal(l.rows[i].changed, l.revision);
        moved += l.revision > before;
        before = l.revision;
        kv_listing_free(&l);
    }
    kill(mover, SIGKILL);
    waitpid(mover, nullptr, 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_folder_with_a_full_log_takes_writes_again, prepare, clean),
        cmocka_unit_test_setup_teardown(a_node_takes_a_snapshot_before_its_log_is_full, prepare, clean),
        cmocka_unit_test_setup_teardown(a_range_of_any_size_has_the_lowest_keys_in_order, prepare, clean),
        cmocka_unit_test_setup_teardown(pages_show_one_revision_while_keys_change, prepare, clean),
    };
    signal(SIGPIPE, SIG_IGN);
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
