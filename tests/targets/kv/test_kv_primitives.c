/* The store's data model of etcd: comparisons and branches, ranges, changes for watches, leases, and snapshots with all
 * of it; also what a store of an earlier release becomes. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "targets/kv/kv.h"
#include "tests/support.h"

static uint8_t out[KV_RESULT_BYTES_MAX], encoded[1 << 16];

static struct kv_value text(const char *t) {
    return (struct kv_value){.kind = KV_BYTES, .bytes = bytes_str(t)};
}
static struct kv_value number(int64_t n) {
    return (struct kv_value){.kind = KV_COUNTER, .counter = n};
}
static struct kv_op op(uint8_t f, const char *key, struct kv_value value) {
    return (struct kv_op){.f = f, .key = bytes_str(key), .value = value};
}
static struct kv_op bare(uint8_t f, const char *key) {
    return op(f, key, (struct kv_value){});
}
static struct kv_op compare(const char *key, enum kv_compared what, enum kv_comparison how, struct kv_value with) {
    struct kv_op o = op(KV_COMPARE, key, number(KV_COMPARED(what, how)));
    o.expected = with;
    return o;
}

static struct bytes encode(const struct kv_op *ops, size_t count) {
    struct kv_command c = {.ops_count = (uint8_t)count};
    memcpy(c.ops, ops, count * sizeof *ops);
    size_t size = kv_command_encode(&c, encoded, sizeof encoded);
    assert_true(size > 0);
    return bytes_of(encoded, size);
}

static struct kv_result decode(size_t size) {
    struct kv_result r;
    assert_true(kv_result_decode(bytes_of(out, size), &r));
    return r;
}

#define RUN(kv, ...)                                                                                                   \
    run(kv, sizeof((struct kv_op[]){__VA_ARGS__}) / sizeof(struct kv_op), (struct kv_op[]){__VA_ARGS__})
static struct kv_result run(struct kv *kv, size_t count, const struct kv_op *ops) {
    return decode(kv_apply(kv, encode(ops, count), out, sizeof out));
}

static struct kv_result look(struct kv *kv, struct kv_op o) {
    return decode(kv_read(kv, encode(&o, 1), out, sizeof out));
}

/* "a=1@5 b@6": values, and the revision of the last change; a row without a value was deleted. */
static const char *rows(struct kv_value v) {
    static char line[4096];
    struct kv_row row;
    size_t at = 0;
    line[0] = 0;
    assert_int_equal(v.kind, KV_ROWS);
    while (kv_row_next(&v.bytes, &row)) {
        at += (size_t)snprintf(line + at, sizeof line - at, "%s%.*s", at ? " " : "", (int)row.key.size, row.key.data);
        if (row.value.kind == KV_BYTES)
            at +=
                (size_t)snprintf(line + at, sizeof line - at, "=%.*s", (int)row.value.bytes.size, row.value.bytes.data);
        at += (size_t)snprintf(line + at, sizeof line - at, "@%u", (unsigned)row.changed);
    }
    assert_int_equal(v.bytes.size, 0);
    return line;
}

static void assert_restores_with(const struct kv *kv, bool partial_order) {
    struct buffer first = {}, second = {};
    struct error e;
    struct kv *copy = kv_new(nullptr);
    kv_set_partial_order(copy, partial_order);
    kv_snapshot(kv, &first);
    for (int use = 0; use < 2; use++) /* the first must leave nothing behind */
        assert_true(kv_snapshot_hash(copy, bytes_of(first.data, first.size), nullptr) == kv_hash(kv));
    if (kv_restore(copy, bytes_of(first.data, first.size), &e)) fail_msg("%s", e.text);
    kv_snapshot(copy, &second);
    assert_true(bytes_equal(bytes_of(first.data, first.size), bytes_of(second.data, second.size)));
    assert_true(kv_hash(copy) == kv_hash(kv));
    kv_free(copy);
    buffer_free(&first);
    buffer_free(&second);
}
static void assert_restores(const struct kv *kv) {
    assert_restores_with(kv, false);
}

static void a_command_runs_one_of_its_branches(void **state) {
    struct kv *kv = kv_new(nullptr);
    struct kv_op there = compare("k", KV_OF_VERSION, KV_GREATER, number(0));
    struct kv_result r = RUN(kv, op(OP_WRITE, "x", text("lost")), there, op(OP_WRITE, "k", text("then")),
                             bare(KV_ELSE, ""), op(OP_WRITE, "k", text("else")), bare(KV_REVISION, ""));
    assert_int_equal(r.status, KV_OK);
    assert_int_equal(r.values_count, 6);
    assert_int_equal(r.values[3].counter, 1); /* the other branch ran */
    assert_int_equal(r.values[5].counter, 1);
    assert_string_equal(rows(look(kv, bare(KV_RANGE, "")).values[0]), "k=else@1");
    r = RUN(kv, there, op(OP_WRITE, "k", text("then")), bare(KV_ELSE, ""), op(OP_WRITE, "k", text("else")));
    assert_int_equal(r.values[2].kind, KV_ABSENT);
    assert_string_equal(rows(look(kv, bare(KV_RANGE, "")).values[0]), "k=then@2");
    kv_free(kv);
}

static void comparisons_look_at_what_they_name(void **state) {
    struct kv *kv = kv_new(nullptr);
    RUN(kv, op(KV_GRANT, "l", number(1000)));
    RUN(kv, op(OP_WRITE, "a", text("1")));
    RUN(kv, op(OP_WRITE, "k", text("1")));
    RUN(kv, op(OP_WRITE, "k", text("2")));
    const struct {
        enum kv_compared what;
        struct kv_value is, other;
    } rows[] = {{KV_OF_VALUE, text("2"), text("1")},
                {KV_OF_VERSION, number(2), number(3)},
                {KV_OF_CREATED, number(2), number(3)},
                {KV_OF_CHANGED, number(3), number(2)},
                {KV_OF_LEASE, number(0), number(1)}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        assert_int_equal(RUN(kv, compare("k", rows[i].what, KV_EQUAL, rows[i].is)).status, KV_OK);
        assert_int_equal(RUN(kv, compare("k", rows[i].what, KV_UNEQUAL, rows[i].other)).status, KV_OK);
        struct kv_result r = RUN(kv, compare("k", rows[i].what, KV_EQUAL, rows[i].other));
        assert_int_equal(r.status, KV_CAS_MISMATCH);
        assert_int_equal(r.values[0].kind, rows[i].is.kind); /* what it found */
        assert_int_equal(RUN(kv, compare("k", rows[i].what, KV_UNEQUAL, rows[i].is)).status, KV_CAS_MISMATCH);
    }
    assert_int_equal(RUN(kv, compare("k", KV_OF_VERSION, KV_LESS, number(3))).status, KV_OK);
    assert_int_equal(RUN(kv, compare("k", KV_OF_VERSION, KV_LESS, number(2))).status, KV_CAS_MISMATCH);
    assert_int_equal(RUN(kv, compare("k", KV_OF_VALUE, KV_LESS, text("3"))).status, KV_CAS_MISMATCH);
    assert_int_equal(RUN(kv, compare("none", KV_OF_VALUE, KV_EQUAL, (struct kv_value){})).status, KV_OK);
    assert_int_equal(RUN(kv, compare("none", KV_OF_VERSION, KV_EQUAL, number(0))).status, KV_OK);
    assert_int_equal(RUN(kv, op(KV_COMPARE, "k", number(99))).status, KV_BAD_COMMAND);
    kv_free(kv);
}

static void a_range_has_the_keys_in_order(void **state) {
    struct kv *kv = kv_new(nullptr);
    const char *keys[] = {"q/2", "q/10", "p", "q/1", "r"};
    for (size_t i = 0; i < 5; i++) RUN(kv, op(OP_WRITE, keys[i], text("v")));
    RUN(kv, bare(KV_REVISION, ""));
    assert_string_equal(rows(look(kv, bare(KV_RANGE, "q/")).values[0]), "q/1=v@4 q/10=v@2 q/2=v@1");
    assert_string_equal(rows(look(kv, op(KV_RANGE, "q/", number(1))).values[0]), "q/1=v@4");
    assert_string_equal(rows(look(kv, bare(KV_RANGE, "x")).values[0]), "");
    assert_string_equal(rows(RUN(kv, bare(OP_DELETE, "q/1"), bare(KV_RANGE, "q/")).values[1]), "q/10=v@2 q/2=v@1");
    static char large[KV_VALUE_BYTES_MAX / 2 + 1];
    memset(large, 'x', sizeof large - 1);
    for (size_t i = 0; i < 2; i++) RUN(kv, op(OP_WRITE, keys[i], text(large)));
    assert_int_equal(look(kv, bare(KV_RANGE, "q/")).status, KV_TOO_LARGE);
    kv_free(kv);
}

static const char *since(struct kv *kv, const char *prefix, int64_t revision) {
    return rows(look(kv, op(KV_CHANGES, prefix, number(revision))).values[0]);
}

static void changes_come_without_gaps(void **state) {
    struct kv *kv = kv_new(nullptr);
    RUN(kv, op(OP_WRITE, "old", text("1")));
    assert_string_equal(rows(RUN(kv, op(KV_CHANGES, "", number(2))).values[0]), "@1");
    RUN(kv, op(OP_WRITE, "a", text("1")), op(OP_WRITE, "b", text("1")), op(OP_WRITE, "a", text("2")));
    RUN(kv, bare(OP_DELETE, "a"), bare(OP_DELETE, "none"));
    RUN(kv, op(OP_WRITE, "c", text("1")), bare(OP_DELETE, "c")); /* nobody could have seen it */
    RUN(kv, compare("b", KV_OF_VALUE, KV_EQUAL, text("no")), op(OP_WRITE, "b", text("no")));
    assert_string_equal(since(kv, "", 2), "a=2@2 b=1@2 a@3 @4");
    assert_string_equal(since(kv, "", 3), "a@3 @4");
    assert_string_equal(since(kv, "b", 2), "b=1@2 @4");
    assert_string_equal(since(kv, "", 5), "@4");
    assert_int_equal(look(kv, op(KV_CHANGES, "", number(1))).values[0].counter, 1); /* not kept then */
    assert_int_equal(RUN(kv, op(KV_COMPACT, "", number(2))).status, KV_OK);
    assert_string_equal(since(kv, "", 3), "a@3 @4");
    assert_int_equal(look(kv, op(KV_CHANGES, "", number(2))).values[0].counter, 2);
    assert_int_equal(RUN(kv, op(KV_COMPACT, "", number(9))).status, KV_TOO_LARGE);
    assert_restores(kv);
    kv_free(kv);
}

static void the_past_is_as_it_was_or_gone(void **state) {
    struct kv *kv = kv_new(nullptr);
    static const char *const values[] = {"", "1", "2", "3", "", "5", "5", "7"}; /* by revision; "": there was none */
    RUN(kv, bare(KV_REVISION, ""));
    for (int revision = 1; revision < 8; revision++)
        RUN(kv, revision == 4   ? bare(OP_DELETE, "k")
                : revision == 6 ? op(OP_WRITE, "j", text("x"))
                                : op(OP_WRITE, "k", text(values[revision])));
    for (int compacted = 0; compacted < 8; compacted += 3) {
        RUN(kv, op(KV_COMPACT, "", number(compacted)));
        for (int revision = 0; revision < 8; revision++) {
            struct kv_result r = look(kv, op(KV_PAST, "k", number(revision)));
            assert_true(r.status == KV_OK || r.status == KV_COMPACTED);
            if (revision < compacted) assert_int_equal(r.status, KV_COMPACTED);
            if (revision > compacted) assert_int_equal(r.status, KV_OK);
            if (r.status != KV_OK) continue;
            assert_int_equal(r.values[0].kind, values[revision][0] ? KV_BYTES : KV_ABSENT);
            if (values[revision][0]) assert_true(bytes_equal(r.values[0].bytes, bytes_str(values[revision])));
        }
    }
    assert_int_equal(look(kv, op(KV_PAST, "k", number(8))).status, KV_COMPACTED); /* it is still to come */
    kv_free(kv);
}

/* However long the history is: a watcher that goes on from where an answer ended sees each change once. */
static void a_watcher_gets_all_in_pieces(void **state) {
    struct kv *kv = kv_new(nullptr);
    static char value[1001];
    memset(value, 'v', 1000);
    RUN(kv, bare(KV_REVISION, ""));
    for (int i = 0; i < 200; i++) RUN(kv, op(OP_WRITE, "a", text(value)), op(OP_WRITE, "b", text(value)));
    uint64_t next = 1, answers = 0;
    while (next <= 200) {
        struct kv_value v = look(kv, op(KV_CHANGES, "", number((int64_t)next))).values[0];
        struct kv_row row, last = {};
        uint64_t changes = 0;
        while (kv_row_next(&v.bytes, &row)) {
            if (row.value.kind != KV_ABSENT) assert_int_equal(row.changed, next + changes++ / 2);
            last = row;
        }
        assert_int_equal(last.key.size, 0);
        assert_int_equal(changes, 2 * (last.changed + 1 - next));
        next = last.changed + 1;
        answers++;
    }
    assert_true(answers > 10);
    for (int i = 0; i < 20000; i++) RUN(kv, op(OP_WRITE, "a", text("1")));
    assert_true(look(kv, op(KV_CHANGES, "", number(1))).values[0].counter > 10000); /* compacted by itself */
    assert_restores(kv);
    kv_free(kv);
}

static void the_keys_of_a_lease_end_with_it(void **state) {
    struct kv *kv = kv_new(nullptr);
    uint32_t count;
    assert_int_equal(RUN(kv, op(KV_GRANT, "l", number(5000))).values[0].counter, 5000);
    assert_int_equal(RUN(kv, op(KV_GRANT, "l", number(5000))).status, KV_LEASE_EXISTS);
    assert_int_equal(RUN(kv, op(KV_GRANT, "m", number(0))).status, KV_TOO_LARGE);
    assert_int_equal(RUN(kv, op(OP_WRITE, "a", text("1")), op(KV_ATTACH, "a", text("none"))).status, KV_NO_LEASE);
    assert_int_equal(RUN(kv, op(OP_WRITE, "a", text("1")), op(KV_ATTACH, "a", text("l"))).status, KV_OK);
    assert_int_equal(RUN(kv, op(OP_WRITE, "b", text("1")), op(KV_ATTACH, "b", text("l"))).status, KV_OK);
    assert_int_equal(RUN(kv, op(OP_WRITE, "c", text("1")), op(KV_ATTACH, "c", text("l"))).status, KV_OK);
    RUN(kv, op(OP_WRITE, "c", text("2"))); /* detached */
    assert_restores(kv);
    uint64_t stamp = kv_leases(kv, &count)[0].stamp;
    assert_int_equal(RUN(kv, bare(KV_KEEPALIVE, "l")).values[0].counter, 5000);
    assert_true(kv_leases_stamp(kv) > stamp);
    assert_int_equal(RUN(kv, op(KV_EXPIRE, "l", number((int64_t)stamp))).values[0].counter, 0); /* it was renewed */
    assert_string_equal(rows(look(kv, bare(KV_RANGE, "")).values[0]), "a=1@1 b=1@2 c=2@4");
    stamp = kv_leases_stamp(kv);
    assert_int_equal(RUN(kv, op(KV_EXPIRE, "l", number((int64_t)stamp))).values[0].counter, 1);
    assert_string_equal(since(kv, "", 5), "a@5 b@5 @5");
    assert_string_equal(rows(look(kv, bare(KV_RANGE, "")).values[0]), "c=2@4");
    assert_int_equal(RUN(kv, bare(KV_KEEPALIVE, "l")).values[0].counter, 0);
    assert_int_equal(RUN(kv, bare(KV_REVOKE, "l")).values[0].counter, 0);
    assert_int_equal(RUN(kv, bare(KV_REVOKE, "l"), op(OP_WRITE, "a", text("1"))).status, KV_BAD_COMMAND);
    assert_restores(kv);
    kv_free(kv);
}

/* One replica restored the snapshot of a release that kept no versions, another one applied the log from its start. */
static void replicas_agree_after_an_upgrade(void **state) {
    struct kv *a = kv_new(nullptr), *b = kv_new(nullptr);
    struct buffer snapshot = {};
    struct error e;
    for (int i = 0; i < 3; i++) RUN(a, op(OP_WRITE, "k", text("1")));
    kv_snapshot(a, &snapshot);
    assert_memory_equal(snapshot.data, "HKS1", 4); /* which that release can read */
    assert_int_equal(kv_restore(b, bytes_of(snapshot.data, snapshot.size), &e), 0);
    struct kv_op ops[] = {op(OP_WRITE, "j", text("1")), bare(KV_RANGE, ""), op(OP_WRITE, "k", text("2")),
                          compare("k", KV_OF_VERSION, KV_EQUAL, number(2))};
    for (size_t i = 0; i < sizeof ops / sizeof *ops; i++) {
        assert_int_equal(RUN(a, ops[i]).status, KV_OK);
        assert_int_equal(RUN(b, ops[i]).status, KV_OK);
        assert_true(kv_hash(a) == kv_hash(b));
    }
    snapshot.size = 0;
    kv_snapshot(a, &snapshot);
    assert_memory_equal(snapshot.data, "HKS2", 4);
    buffer_free(&snapshot);
    kv_free(a);
    kv_free(b);
}

static void where_only_what_interferes_is_ordered_there_are_comparisons(void **state) {
    struct kv *kv = kv_new(nullptr);
    kv_set_partial_order(kv, true);
    struct kv_op absent = compare("k", KV_OF_VERSION, KV_EQUAL, number(0));
    assert_int_equal(RUN(kv, absent, op(OP_WRITE, "k", text("1"))).status, KV_OK);
    assert_int_equal(RUN(kv, absent, op(OP_WRITE, "k", text("1"))).status, KV_CAS_MISMATCH);
    assert_int_equal(RUN(kv, bare(KV_RANGE, "")).status, KV_UNSUPPORTED);
    assert_int_equal(RUN(kv, op(KV_GRANT, "l", number(9))).status, KV_UNSUPPORTED);
    kv_free(kv);
}

static void a_key_that_a_transaction_changes_twice_is_restored(void **state) {
    for (int partial_order = 0; partial_order < 2; partial_order++) {
        struct kv *kv = kv_new(nullptr);
        kv_set_partial_order(kv, partial_order);
        assert_int_equal(RUN(kv, op(OP_APPEND, "k", number(1)), op(OP_APPEND, "k", number(2))).status, KV_OK);
        assert_restores_with(kv, partial_order);
        kv_free(kv);
    }
}

static const char *const names[] = {"a", "ab", "b", "c"};

static struct kv_op random_op(struct prng *p) {
    static const uint8_t functions[] = {OP_WRITE,    OP_WRITE,     OP_DELETE, OP_APPEND, OP_ADD,    OP_CAS,
                                        KV_COMPARE,  KV_ELSE,      KV_ATTACH, KV_GRANT,  KV_REVOKE, KV_COMPACT,
                                        KV_EXPIRE,   KV_KEEPALIVE, KV_RANGE,  KV_ATTACH, KV_ATTACH, KV_CHANGES,
                                        KV_REVISION, KV_PAST,      KV_LEASES};
    struct kv_op o = bare(functions[prng_below(p, sizeof functions)], names[prng_below(p, 4)]);
    bool small = o.f == OP_APPEND || o.f == OP_ADD || o.f >= KV_RANGE;
    o.value = small ? number((int64_t)prng_below(p, 40)) : text(names[prng_below(p, 4)]);
    if (o.f == KV_ATTACH) o.value = text(names[prng_below(p, 2)]);
    if (o.f == KV_COMPARE) o.value = number((int64_t)prng_below(p, 20));
    if (o.f == KV_COMPARE || o.f == OP_CAS) o.expected = prng_below(p, 2) ? (struct kv_value){} : number(1);
    return o;
}

/* All changes, applied to nothing, make the present state. */
static void assert_changes_make_the_state(struct kv *kv, uint64_t begin) {
    struct kv_value v = look(kv, op(KV_CHANGES, "", number((int64_t)begin))).values[0];
    if (v.kind == KV_COUNTER) return; /* compacted */
    uint64_t changed[4] = {}, revision = begin - 1;
    struct kv_row row;
    while (kv_row_next(&v.bytes, &row)) {
        assert_true(row.changed >= revision);
        revision = row.changed;
        for (size_t i = 0; i < 4 && row.key.size; i++)
            if (bytes_equal(row.key, bytes_str(names[i]))) changed[i] = row.value.kind == KV_ABSENT ? 0 : row.changed;
    }
    assert_int_equal(revision, kv_revision(kv));
    v = look(kv, bare(KV_RANGE, "")).values[0];
    while (kv_row_next(&v.bytes, &row))
        for (size_t i = 0; i < 4; i++)
            if (bytes_equal(row.key, bytes_str(names[i])) && row.changed >= begin) {
                assert_int_equal(changed[i], row.changed);
                changed[i] = 0;
            }
    for (size_t i = 0; i < 4; i++) assert_int_equal(changed[i], 0);
}

static void random_commands_keep_changes_snapshots_and_hashes_in_step(void **state) {
    unsigned statuses[KV_STATUSES] = {};
    for (uint64_t seed = first_seed(); seed < first_seed() + 300; seed++) {
        struct prng p;
        prng_seed(&p, seed, 1);
        struct kv *kv = kv_new(nullptr);
        RUN(kv, bare(KV_REVISION, ""));
        for (int i = 0; i < 60; i++) {
            struct kv_op ops[4];
            size_t count = 1 + prng_below(&p, 4);
            for (size_t k = 0; k < count; k++) ops[k] = random_op(&p);
            uint64_t before = kv_hash(kv), revision = kv_revision(kv);
            struct kv_result r = run(kv, count, ops);
            statuses[r.status]++;
            if (r.status != KV_OK) assert_true(kv_hash(kv) == before);
            assert_true(kv_revision(kv) - revision <= 1);
            assert_changes_make_the_state(kv, 1);
            assert_restores(kv);
        }
        kv_free(kv);
    }
    assert_true(statuses[KV_OK] > 3000 && statuses[KV_CAS_MISMATCH] > 500 && statuses[KV_NO_LEASE] > 500);
}

static void a_damaged_snapshot_is_refused_or_canonical(void **state) {
    struct kv *kv = kv_new(nullptr);
    RUN(kv, op(KV_GRANT, "l", number(5000)));
    RUN(kv, op(OP_WRITE, "a", text("1")), op(KV_ATTACH, "a", text("l")));
    RUN(kv, op(OP_WRITE, "b", text("1")));
    RUN(kv, bare(OP_DELETE, "b"));
    struct buffer snapshot = {}, again = {};
    struct error e;
    kv_snapshot(kv, &snapshot);
    for (size_t size = 0; size < snapshot.size; size++)
        assert_int_equal(kv_restore(kv, bytes_of(snapshot.data, size), &e), -1);
    for (size_t bit = 0; bit < snapshot.size * 8; bit++) {
        snapshot.data[bit / 8] ^= (uint8_t)(1U << bit % 8);
        again.size = 0;
        if (kv_restore(kv, bytes_of(snapshot.data, snapshot.size), &e) == 0) {
            kv_snapshot(kv, &again);
            assert_true(bytes_equal(bytes_of(again.data, again.size), bytes_of(snapshot.data, snapshot.size)));
        }
        snapshot.data[bit / 8] ^= (uint8_t)(1U << bit % 8);
    }
    buffer_free(&snapshot);
    buffer_free(&again);
    kv_free(kv);
}

/* A replica of PBFT takes a snapshot from a source that may lie, and can check only these two hashes. */
static void the_hashes_cover_every_byte_of_a_snapshot(void **state) {
    struct kv *kv = kv_new(nullptr), *trial = kv_new(nullptr);
    struct buffer snapshot = {};
    RUN(kv, op(KV_GRANT, "l", number(1000)));
    RUN(kv, op(OP_WRITE, "a", text("first")), op(OP_APPEND, "list", number(7)), op(OP_ADD, "n", number(3)));
    RUN(kv, op(OP_WRITE, "a", text("second")), op(KV_ATTACH, "a", text("l")), bare(OP_DELETE, "n"));
    RUN(kv, op(OP_WRITE, "b", text("third")));
    RUN(kv, op(KV_COMPACT, "", number(1)));
    uint64_t session = run(kv, 0, &(struct kv_op){}).session;
    struct kv_command read = {session, 1, 1, {bare(OP_READ, "a")}};
    kv_apply(kv, bytes_of(encoded, kv_command_encode(&read, encoded, sizeof encoded)), out, sizeof out);
    kv_snapshot(kv, &snapshot);

    size_t only_in_changes = 0;
    for (size_t bit = 0; bit < 8 * snapshot.size; bit++) {
        uint64_t changes_hash;
        snapshot.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
        if (kv_snapshot_hash(trial, bytes_of(snapshot.data, snapshot.size), &changes_hash) == kv_hash(kv)) {
            if (changes_hash == kv_changes_hash(kv)) fail_msg("byte %zu is not covered", bit / 8);
            only_in_changes++;
        }
        snapshot.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
    assert_true(only_in_changes > 0);
    buffer_free(&snapshot);
    kv_free(kv);
    kv_free(trial);
}

static void a_revision_can_be_compacted_while_it_grows(void **state) {
    struct kv *kv = kv_new(nullptr);
    char key[16];
    RUN(kv, op(KV_GRANT, "lease", number(1000)));
    for (uint32_t i = 0; i < 2 * KV_CHANGES_MAX + 10; i++) {
        snprintf(key, sizeof key, "%u", i);
        RUN(kv, op(OP_WRITE, key, number(1)), op(KV_ATTACH, key, text("lease")));
    }
    RUN(kv, bare(KV_REVOKE, "lease"));
    assert_restores(kv);
    kv_free(kv);
}

static void a_session_with_a_huge_result_is_restored(void **state) {
    struct kv *kv = kv_new(nullptr);
    char name[KV_KEY_BYTES_MAX + 1];
    for (int i = 0; i < 256; i++) {
        snprintf(name, sizeof name, "%0255d", i);
        RUN(kv, op(KV_GRANT, name, number(1000)));
    }
    struct kv_command c = {.session = run(kv, 0, &(struct kv_op){}).session, .sequence = 1, .ops_count = KV_OPS_MAX};
    for (int i = 0; i < KV_OPS_MAX; i++) c.ops[i] = bare(KV_LEASES, "");
    struct bytes command = bytes_of(encoded, kv_command_encode(&c, encoded, sizeof encoded));
    assert_int_equal(kv_apply(kv, command, out, sizeof out), 0);
    assert_restores(kv);
    kv_free(kv);
}

static void the_past_lacks_the_writes_of_its_own_transaction(void **state) {
    struct kv *kv = kv_new(nullptr);
    RUN(kv, op(OP_WRITE, "k", number(1)));
    assert_int_equal(RUN(kv, op(OP_WRITE, "k", number(2)), op(KV_PAST, "k", number(1))).values[1].counter, 1);
    kv_free(kv);
}

static void a_key_that_is_created_again_was_not_absent_before(void **state) {
    struct kv *kv = kv_new(nullptr);
    RUN(kv, op(OP_WRITE, "k", number(1)));
    RUN(kv, bare(KV_REVISION, ""), bare(OP_DELETE, "k"), op(OP_WRITE, "k", number(2)));
    assert_int_equal(look(kv, op(KV_PAST, "k", number(1))).status, KV_COMPACTED);
    kv_free(kv);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_command_runs_one_of_its_branches),
        cmocka_unit_test(comparisons_look_at_what_they_name),
        cmocka_unit_test(a_range_has_the_keys_in_order),
        cmocka_unit_test(changes_come_without_gaps),
        cmocka_unit_test(the_past_is_as_it_was_or_gone),
        cmocka_unit_test(a_watcher_gets_all_in_pieces),
        cmocka_unit_test(the_hashes_cover_every_byte_of_a_snapshot),
        cmocka_unit_test(the_keys_of_a_lease_end_with_it),
        cmocka_unit_test(replicas_agree_after_an_upgrade),
        cmocka_unit_test(where_only_what_interferes_is_ordered_there_are_comparisons),
        cmocka_unit_test(a_key_that_a_transaction_changes_twice_is_restored),
        cmocka_unit_test(random_commands_keep_changes_snapshots_and_hashes_in_step),
        cmocka_unit_test(a_damaged_snapshot_is_refused_or_canonical),
        cmocka_unit_test(a_revision_can_be_compacted_while_it_grows),
        cmocka_unit_test(a_session_with_a_huge_result_is_restored),
        cmocka_unit_test(the_past_lacks_the_writes_of_its_own_transaction),
        cmocka_unit_test(a_key_that_is_created_again_was_not_absent_before),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
