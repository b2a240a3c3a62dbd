/* Files that earlier releases wrote (tests/samples/README.md) open whole today: stores, recordings of nodes, and data
 * folders of nodes. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/clock.h"
#include "history/formats/import.h"
#include "history/rundb/rundb.h"
#include "targets/node/catalogue.h"
#include "targets/node/record_internal.h"
#include "tests/history/histories.h"
#include "tests/support.h"
#include "tests/targets/node/live_node.h"

static char folder[64]; /* a fresh one for each test, with the samples' files */

static int make_folder(void **state) {
    snprintf(folder, sizeof folder, "/tmp/harrow-samples-XXXXXX");
    return mkdtemp(folder) ? 0 : -1;
}

static int remove_folder(void **state) {
    return folder_remove(folder);
}

static void unpack(const char *name) {
    char command[160];
    snprintf(command, sizeof command, "tar -xzf tests/samples/%s.tar.gz -C %s", name, folder);
    assert_int_equal(system(command), 0);
}

static struct buffer file_in_folder(const char *name) {
    struct buffer b = {};
    char path[256];
    size_t size;
    snprintf(path, sizeof path, "%s/%s", folder, name);
    FILE *in = fopen(path, "r");
    assert_non_null(in);
    do {
        buffer_reserve(&b, 1 << 16);
        size = fread(b.data + b.size, 1, 1 << 16, in);
        b.size += size;
    } while (size);
    fclose(in);
    return b;
}

struct known_run {
    const char *scenario, *verdict;
    uint64_t seed, ok, fail, info, faults, trace_hash;
    uint32_t samples;
    size_t checks;
};
enum { KNOWN_RUNS = 3 };
static const struct known_store {
    const char *sample;
    struct known_run runs[KNOWN_RUNS]; /* the newest first */
} format_2 = {"store",
              {{"stale-reads", "invalid", 1, 54, 244, 3, 2, 0xcd3a87c21a82532c, 25, 4},
               {"list-append", "unknown", 2, 329, 0, 0, 1, 0xa87a2ae3588ef18c, 26, 6},
               {"leader-kill", "unknown", 1, 174, 0, 0, 0, 0xcb8ce62f54fefd3f, 17, 6}}},
  format_3 = {"store-3",
              {{"leader-kill", "unknown", 5, 39, 0, 0, 0, 0, 20, 7},
               {"stale-reads", "invalid", 1, 54, 244, 3, 2, 0xcd3a87c21a82532c, 25, 4},
               {"list-append", "unknown", 2, 329, 0, 0, 1, 0xa87a2ae3588ef18c, 26, 6}}};

static void assert_run(struct rundb *s, const struct run_info *run, const struct known_run *known) {
    struct history *h = history_new(), *exported = history_new();
    struct check_row *checks;
    struct error e = {};
    size_t checks_count;
    char path[256];
    assert_string_equal(run->scenario, known->scenario);
    assert_string_equal(run->verdict, known->verdict);
    assert_string_equal(run->state, "done");
    assert_non_null(strstr(run->scenario_text, "return {"));
    assert_int_equal(run->seed, known->seed);
    assert_int_equal(run->ops_ok, known->ok);
    assert_int_equal(run->ops_fail, known->fail);
    assert_int_equal(run->ops_info, known->info);
    assert_int_equal(run->faults, known->faults);
    assert_true(run->trace_hash == known->trace_hash);
    if (rundb_checks(s, run->run, &checks, &checks_count, &e)) fail_msg("%s", e.text);
    assert_int_equal(checks_count, known->checks);
    if (strcmp(run->verdict, "invalid") == 0) {
        assert_string_equal(checks[0].name, "linearizable");
        assert_non_null(strstr(checks[0].detail, "\nprocess 168                        [read -> 46]\n"));
        assert_string_equal(checks[0].ops_json, "[113,165,168]");
    }
    check_rows_free(checks, checks_count);
    if (rundb_load(s, run->run, h, &e)) fail_msg("%s", e.text);
    assert_int_equal(h->count, known->ok + known->fail + known->info);
    assert_int_equal(h->samples_count, known->samples);
    snprintf(path, sizeof path, "%s/store/%s/history.jsonl", folder, run->run);
    if (history_import_file(path, FORMAT_JSONL, exported, nullptr, &e)) fail_msg("%s", e.text);
    if (!histories_equal(h, exported, &e)) fail_msg("%s: %s", run->run, e.text);
    history_free(h);
    history_free(exported);
}

static void assert_runs(const struct known_store *known, bool read_only) {
    struct error e = {};
    struct run_info *runs;
    size_t count;
    char path[80];
    snprintf(path, sizeof path, "%s/store", folder);
    struct rundb *s = rundb_open(path, read_only, &e);
    if (!s) fail_msg("%s", e.text);
    if (rundb_list(s, &runs, &count, &e)) fail_msg("%s", e.text);
    assert_int_equal(count, KNOWN_RUNS);
    for (size_t i = 0; i < count; i++) assert_run(s, &runs[i], &known->runs[i]);
    run_infos_free(runs, count);
    rundb_close(s);
}

static void a_store_is_read_whole_and_stays_as_it_is(void **state) {
    const struct known_store *known = *state;
    unpack(known->sample);
    struct buffer before = file_in_folder("store/harrow.db");
    assert_runs(known, true);
    struct buffer after = file_in_folder("store/harrow.db");
    assert_true(bytes_equal(bytes_of(before.data, before.size), bytes_of(after.data, after.size)));
    buffer_free(&before);
    buffer_free(&after);
}

static void a_store_that_was_opened_for_writing_has_lost_nothing(void **state) {
    const struct known_store *known = *state;
    unpack(known->sample);
    assert_runs(known, false);
    assert_runs(known, true);
}

static void assert_opens_but_differs(const char *name, uint64_t inputs) {
    struct buffer file = file_in_folder(name);
    struct bytes bytes = bytes_of(file.data, file.size);
    struct replay_report report;
    struct record next;
    struct error e = {};
    uint64_t offset, decoded = 0;
    int found;
    assert_true(recording_begins(bytes, &offset));
    while ((found = recording_next(bytes, &offset, &next, &e)) > 0) decoded += record_is_input(&next);
    assert_int_equal(found, 0);
    assert_int_equal(decoded, inputs);
    assert_int_equal(recording_replay(bytes, nullptr, nullptr, &report, &e), 0);
    assert_true(report.differs && report.differs_input < inputs && *report.differs_what);
    buffer_free(&file);
}

static void recordings_of_nodes_replay(void **state) {
    static const struct {
        const char *name;
        uint64_t inputs, state_hash;
        bool cut;
    } known[] = {{"recordings/follower", 127, 0xcd2cd9729096ac13},
                 {"recordings/leader", 275, 0xcd2cd9729096ac13, true},
                 {"recordings/raft-n1", 395, 0xab5fae8fd7ab8c9b},
                 {"recordings/raft-n2", 231, 0xab5fae8fd7ab8c9b},
                 {"recordings/raft-n3", 31, 0xab5fae8fd7ab8c9b},
                 {"recordings/multipaxos-n1", 424, 0xab5fae8fd7ab8c9b},
                 {"recordings/multipaxos-n2", 255, 0xab5fae8fd7ab8c9b},
                 {"recordings/multipaxos-n3", 40, 0xab5fae8fd7ab8c9b},
                 {"recordings-4/raft-n1-2", 200, 0x5da5c66c09442c28, true},
                 {"recordings-4/raft-n2-1", 533, 0x9022cd7632e9d8fa, true},
                 {"recordings-4/multipaxos-n2-1", 298, 0xae1596c5b7e3ab42, true},
                 {"recordings-5/raft-n1-2", 80, 0x74da54a76870be18, true},
                 {"recordings-5/raft-n2-1", 394, 0x74da54a76870be18, true},
                 {"recordings-5/multipaxos-n1-2", 81, 0x4e68c50c1ec7f24c},
                 {"recordings-5/multipaxos-n2-1", 384, 0x4e68c50c1ec7f24c, true},
                 {"recordings-5/vr-n1-2", 99, 0xdb418418da49c109},
                 {"recordings-5/vr-n2-1", 503, 0xdb418418da49c109, true},
                 {"recordings-5/zab-n1-2", 141, 0x0e80bc209033a5e9},
                 {"recordings-5/zab-n2-1", 611, 0x0e80bc209033a5e9},
                 {"recordings-5/chain-n1-2", 181, 0xf81d0a7505ccb52b},
                 {"recordings-5/chain-n2-1", 546, 0xf81d0a7505ccb52b, true},
                 {"recordings-6/raft-n1-2", 118, 0x1397109c22a0e658},
                 {"recordings-6/raft-n2-1", 302, 0x1397109c22a0e658, true},
                 {"recordings-6/multipaxos-n1-2", 107, 0xbc5336e292ffaf50},
                 {"recordings-6/multipaxos-n2-1", 598, 0xbd55209b7a60a213, true},
                 {"recordings-6/paxos-n1-2", 290, 0x400d7df6ea39ae11},
                 {"recordings-6/paxos-n2-1", 748, 0x400d7df6ea39ae11},
                 {"recordings-6/epaxos-n1-2", 373, 0xcc65ba940b41c100},
                 {"recordings-6/epaxos-n2-1", 731, 0xcc65ba940b41c100, true},
                 {"recordings-6/vr-n1-2", 133, 0x7375a3a0b4713568},
                 {"recordings-6/vr-n2-1", 516, 0x7468adad87ce4bca, true},
                 {"recordings-6/zab-n1-2", 159, 0xd644e2763b5034c3},
                 {"recordings-6/zab-n2-1", 591, 0xd644e2763b5034c3},
                 {"recordings-6/chain-n1-2", 340, 0x04f0ee2885502ff5, true},
                 {"recordings-6/chain-n2-1", 628, 0x04f0ee2885502ff5, true},
                 {"recordings-7/chain-n1-2", 174, 0x20c51bf7cced1818, true},
                 {"recordings-7/chain-n2-1", 603, 0x20c51bf7cced1818, true},
                 {"recordings-7/multipaxos-n1-2", 70, 0xeb2a8c2f7b54eaa3},
                 {"recordings-7/multipaxos-n2-1", 271, 0xeb2a8c2f7b54eaa3},
                 {"recordings-7/paxos-n1-2", 304, 0x2cfaefa1e0adddcd},
                 {"recordings-7/paxos-n2-1", 688, 0x2cfaefa1e0adddcd},
                 {"recordings-7/pbft-n1-2", 760, 0x64db82cbec152315},
                 {"recordings-7/raft-n1-2", 75, 0xfef15647924af5a3},
                 {"recordings-7/raft-n2-1", 393, 0xfef15647924af5a3, true},
                 {"recordings-7/vr-n1-2", 85, 0x5771f887e4455d41, true},
                 {"recordings-7/vr-n2-1", 601, 0x5771f887e4455d41},
                 {"recordings-7/zab-n1-2", 154, 0x7de3b25a4c44bd87},
                 {"recordings-7/zab-n2-1", 411, 0x7de3b25a4c44bd87, true}};
    unpack("recordings");
    unpack("recordings-3");
    unpack("recordings-4");
    unpack("recordings-4-bugs");
    unpack("recordings-5");
    unpack("recordings-6");
    unpack("recordings-6-pbft");
    unpack("recordings-7");
    for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
        struct replay_report report;
        struct error e = {};
        struct buffer file = file_in_folder(known[i].name);
        if (recording_replay(bytes_of(file.data, file.size), nullptr, nullptr, &report, &e)) fail_msg("%s", e.text);
        assert_int_equal(report.inputs, known[i].inputs);
        assert_int_equal(report.cut, known[i].cut);
        if (report.differs) fail_msg("%s differs: %s", known[i].name, report.differs_what);
        assert_null(report.broken);
        assert_true(report.state_hash == known[i].state_hash);
        buffer_free(&file);
    }

    /* The protocols have changed since these were made. */
    assert_opens_but_differs("recordings-4-bugs/chain-n3", 1904);
    assert_opens_but_differs("recordings-4-bugs/epaxos-n2", 96);
    assert_opens_but_differs("recordings-4-bugs/epaxos-n3", 1103);
    assert_opens_but_differs("recordings-4-bugs/multipaxos-n2", 1912);
    assert_opens_but_differs("recordings-4-bugs/multipaxos-n3", 1262);
    assert_opens_but_differs("recordings-4-bugs/paxos-n3", 1273);
    assert_opens_but_differs("recordings-4-bugs/raft-n3", 1918);
    assert_opens_but_differs("recordings-4-bugs/vr-n1", 965);
    assert_opens_but_differs("recordings-4-bugs/zab-n3", 2009);
    assert_opens_but_differs("recordings-4/multipaxos-n1-2", 97);
    assert_opens_but_differs("recordings-5/epaxos-n1-2", 277);
    assert_opens_but_differs("recordings-5/epaxos-n2-1", 579);
    assert_opens_but_differs("recordings-5/paxos-n1-2", 262);
    assert_opens_but_differs("recordings-5/paxos-n2-1", 593);
    assert_opens_but_differs("recordings-6-pbft/pbft-n1", 172);
    assert_opens_but_differs("recordings-6-pbft/pbft-n2", 162);
    assert_opens_but_differs("recordings-6-pbft/pbft-n4", 160);
    assert_opens_but_differs("recordings-6/pbft-n1-2", 947);
    assert_opens_but_differs("recordings-6/pbft-n2-1", 1608);
    assert_opens_but_differs("recordings-7/epaxos-n1-2", 357);
    assert_opens_but_differs("recordings-7/epaxos-n2-1", 772);
    assert_opens_but_differs("recordings-7/pbft-n2-1", 1357);
}

/* What a get of the key returns; valid until the memory is freed. */
static struct kv_value value_of(struct live_node *l, const char *key, struct buffer *memory) {
    struct kv_command get = {.ops_count = 1, .ops = {{.f = OP_READ, .key = bytes_str(key)}}};
    struct kv_result r;
    l->client->deadline_ns = monotonic_ns() + 60 * NS_PER_S;
    if (kv_call(l->client, &get, memory, &r)) fail_msg("%s", l->client->why);
    assert_int_equal(r.status, KV_OK);
    assert_int_equal(r.values_count, 1);
    return r.values[0];
}

static void assert_values(struct live_node *l) {
    struct buffer memory = {};
    struct kv_value v = value_of(l, "greeting", &memory);
    assert_true(v.kind == KV_BYTES && bytes_equal(v.bytes, bytes_str("hello")));
    v = value_of(l, "old", &memory);
    assert_true(v.kind == KV_BYTES && bytes_equal(v.bytes, bytes_str("2")));
    assert_int_equal(value_of(l, "gone", &memory).kind, KV_ABSENT);
    v = value_of(l, "counter", &memory);
    assert_true(v.kind == KV_COUNTER && v.counter == 35);
    v = value_of(l, "list", &memory);
    assert_true(v.kind == KV_LIST && v.bytes.size == 30 * sizeof(int64_t));
    for (int64_t i = 0, element; i < 30; i++) {
        memcpy(&element, v.bytes.data + (size_t)i * sizeof element, sizeof element);
        assert_int_equal(element, i + 1);
    }
    buffer_free(&memory);
}

/* Each of these keys has its number as a value, padded with zeros. */
static void assert_large_values(struct live_node *l) {
    struct buffer memory = {};
    for (int i = 10; i < 60; i++) {
        char *key = xformat("key%d", i), *value = xformat("%060000d", i);
        struct kv_value v = value_of(l, key, &memory);
        assert_true(v.kind == KV_BYTES && bytes_equal(v.bytes, bytes_str(value)));
        free(key);
        free(value);
    }
    buffer_free(&memory);
}

static void assert_restarts(const char *sample, const char *protocol, bool has_large_values) {
    struct live_node l;
    live_prepare(&l, 1);
    snprintf(l.data, sizeof l.data, "%s/%s/%s", folder, sample, protocol);
    l.o.cluster = "harrow";
    l.o.protocol = protocol_find(protocol);
    if (strcmp(protocol, "pbft") == 0) l.o.snapshot_entries = 20; /* it refuses another interval of checkpoints */
    live_start(&l);
    assert_values(&l);
    if (has_large_values) assert_large_values(&l);
    live_serves(&l);
    assert_int_equal(live_stop(&l), 0);
    live_clean(&l);
}

static void nodes_restart_from_their_data(void **state) {
    static const char *const protocols[] = {"raft", "multipaxos", "paxos", "epaxos", "vr", "zab", "chain", "pbft"};
    unpack("nodes");
    unpack("nodes-537e766");
    unpack("nodes-9b8cdcd1");
    for (size_t i = 0; i < sizeof protocols / sizeof *protocols; i++) assert_restarts("nodes", protocols[i], false);
}

static void nodes_restart_from_incremental_snapshots(void **state) {
    static const char *const protocols[] = {"raft", "multipaxos", "epaxos"};
    unpack("incremental");
    for (size_t i = 0; i < sizeof protocols / sizeof *protocols; i++)
        assert_restarts("incremental", protocols[i], true);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, make_folder, remove_folder)
#define STORE_TEST(name, rundb) {#name " " #rundb, name, make_folder, remove_folder, (void *)(uintptr_t)&rundb}

int main(void) {
    const struct CMUnitTest tests[] = {
        STORE_TEST(a_store_is_read_whole_and_stays_as_it_is, format_2),
        STORE_TEST(a_store_is_read_whole_and_stays_as_it_is, format_3),
        STORE_TEST(a_store_that_was_opened_for_writing_has_lost_nothing, format_2),
        STORE_TEST(a_store_that_was_opened_for_writing_has_lost_nothing, format_3),
        TEST(recordings_of_nodes_replay),
        TEST(nodes_restart_from_their_data),
        TEST(nodes_restart_from_incremental_snapshots),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
