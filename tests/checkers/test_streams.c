/* The checks of watches and logs: against oracles on small random histories, and by hand. */
/* Tier: check */
#include "checkers/streams/streams.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "checkers/streams/log_internal.h"
#include "checkers/work_clock.h"
#include "tests/checkers/check_histories.h"
#include "tests/checkers/check_results.h"
#include "tests/checkers/stream_histories.h"
#include "tests/support.h"

static struct check_result run(check_function *check, const struct history *h, const struct check_options *o) {
    struct check_result r = run_check(check, h, o);
    assert_int_equal(r.verdict == VERDICT_INVALID, r.violations != 0);
    return r;
}

struct tally {
    uint32_t valid, invalid, unknown;
};

/* An invalid verdict must rest on operations that are wrong by themselves. Where values repeat, a wrong history may be
 * unknown. */
static void expect_as_oracle(check_function *check, bool (*oracle)(const struct history *), const struct history *h,
                             bool repeats, uint32_t seed, struct tally *t) {
    struct check_result r = run(check, h, nullptr);
    bool holds = oracle(h), evident = true;
    if (r.verdict == VERDICT_INVALID) {
        struct history *part = history_of(h, r.ops, r.ops_count);
        for (uint32_t i = 0; i < r.ops_count; i++) part->final_phase[i] = h->final_phase[r.ops[i]];
        evident = !oracle(part);
        history_free(part);
    }
    enum verdict least = holds ? VERDICT_VALID : repeats ? VERDICT_UNKNOWN : VERDICT_INVALID;
    if (r.verdict < least || (r.verdict == VERDICT_INVALID && (holds || !evident))) {
        print_history(h);
        fail_msg("seed %u: %s says %s%s: %s\n%s", seed, r.name, verdict_name(r.verdict),
                 evident ? "" : " on evidence that is none", r.detail, r.explanation ? r.explanation : "");
    }
    t->valid += r.verdict == VERDICT_VALID;
    t->invalid += r.verdict == VERDICT_INVALID;
    t->unknown += r.verdict == VERDICT_UNKNOWN;
    check_result_free(&r);
}

static struct stream_shape random_shape(struct prng *p) {
    struct stream_shape shape = {.keys = 1 + (uint32_t)prng_below(p, 4)};
    shape.ops = 3 + (uint32_t)prng_below(p, 7);
    shape.clients = 1 + (uint32_t)prng_below(p, 4);
    shape.wrong_ppm = prng_below(p, 2) ? 0 : 20000 + 30000 * (uint32_t)prng_below(p, 4);
    shape.info_ppm = prng_below(p, 2) ? 0 : 250000;
    shape.fail_ppm = prng_below(p, 2) ? 0 : 100000;
    if (prng_below(p, 4) == 0) shape.values = 1 + (uint32_t)prng_below(p, 3);
    return shape;
}

static void agrees(check_function *check, bool (*oracle)(const struct history *),
                   struct history *(*make)(struct prng *, const struct stream_shape *), uint32_t count) {
    struct tally t = {};
    for (uint32_t seed = first_seed(); seed < first_seed() + count; seed++) {
        struct prng p;
        prng_seed(&p, seed, 1);
        struct stream_shape shape = random_shape(&p);
        struct history *h = make(&p, &shape);
        expect_as_oracle(check, oracle, h, shape.values > 0, seed, &t);
        history_free(h);
    }
    fprintf(stderr, "%u valid, %u invalid, %u unknown\n", t.valid, t.invalid, t.unknown);
    assert_true(t.valid > count / 10 && t.invalid > count / 20 && t.unknown < count / 3 * 2);
}

static void test_watches_agree_with_the_oracle(void **state) {
    agrees(check_watch, oracle_watch, watch_random, rounds(20000));
}

static bool log_holds(const struct history *h) {
    return oracle_log(h) == 0;
}

static void check_log_exactly_once(const struct history *h, const struct check_options *o, struct check_result *out) {
    check_log(h, &(struct check_options){.settings = ":exactly-once=yes"}, out);
}

static void test_logs_agree_with_their_definitions(void **state) {
    struct tally t = {};
    uint32_t seen = 0, count = rounds(20000);
    const uint32_t all = (1u << ANOMALIES) - 1;
    /* A quick run has too few rounds for the rarest anomaly. */
    for (uint32_t seed = 0; seed < count || (seen != all && seed < 10000); seed++) {
        struct prng p;
        prng_seed(&p, first_seed() + seed, 2);
        struct stream_shape shape = random_shape(&p);
        shape.ops *= 2;
        struct history *h = log_random(&p, &shape);
        struct check_result r = run(check_log_exactly_once, h, nullptr);
        uint32_t expected = oracle_log(h);
        seen |= expected;
        /* The check keeps one offset of a message that has two, so it may not see what else is at the other. */
        if (expected & 1u << DUPLICATE) expected &= r.violations | 1u << DUPLICATE;
        if (r.violations != expected) {
            print_history(h);
            fail_msg("seed %u: %s: %s; anomalies %x, not %x", seed, verdict_name(r.verdict), r.detail, r.violations,
                     expected);
        }
        check_result_free(&r);
        expect_as_oracle(check_log_exactly_once, log_holds, h, false, seed, &t);
        history_free(h);
    }
    fprintf(stderr, "%u valid, %u invalid, %u unknown\n", t.valid, t.invalid, t.unknown);
    assert_true(t.valid > count / 20 && t.invalid > count / 20);
    assert_int_equal(seen, all);
}

struct line { /* argument and result as JSON; a result of NULL: the outcome is unknown */
    uint64_t begin, end;
    const char *f, *key, *argument, *result;
    bool failed, info, final;
};

static struct value parsed(struct history *h, const char *json) {
    struct value v;
    struct error e;
    assert_int_equal(history_value_parse(h, bytes_str(json), &v, &e), 0);
    return v;
}

/* Each line has a process of its own, but for those whose key is a process: `p1`. */
static struct history *written(const struct line *lines, uint32_t count) {
    struct history *h = history_new();
    for (uint32_t i = 0; i < count; i++) {
        const struct line *l = &lines[i];
        bool known = l->result || l->failed, process = l->key && l->key[0] == 'p';
        uint32_t op = add_op(h, process ? 100 + (uint32_t)l->key[1] : i, l->begin, l->end, history_function(h, l->f),
                             process ? nullptr : l->key, parsed(h, l->argument),
                             l->failed           ? OP_FAIL
                             : known && !l->info ? OP_OK
                                                 : OP_INFO,
                             l->result ? parsed(h, l->result) : VALUE_OF_NIL);
        h->final_phase[op] = l->final;
    }
    return h;
}

#define EXPECT(check, verdict, words, ops, ...)                                                                        \
    do {                                                                                                               \
        const struct line lines[] = {__VA_ARGS__};                                                                     \
        expect_result(check, written(lines, sizeof lines / sizeof *lines), verdict, words, ops);                       \
    } while (0)
#define PUT_A1 {0, 1, "put", "a", "1", "5"}
#define PUT_B2 {2, 3, "put", "b", "2", "6"}
#define PUT_A3 {4, 5, "put", "a", "3", "7"}

static void test_a_watch_that_returns_all_changes_is_valid(void **state) {
    EXPECT(check_watch, VERDICT_VALID, "2 watches returned 3 changes, all consistent with one sequence of 3 revisions",
           0, PUT_A1, PUT_B2, PUT_A3, {6, 7, "watch", "a", "1", "[6,[[5,\"a\",1]]]"},
           {8, 9, "watch", "", "6", "[7,[[6,\"b\",2],[7,\"a\",3]]]"});
    EXPECT(check_watch, VERDICT_VALID, "", 0, PUT_A1, {2, 3, "remove", "b", "null", "null"},
           {4, 5, "remove", "a", "null", "6"}, {6, 7, "watch", "a", "6", "[6,[[6,\"a\",null]]]"},
           {8, 9, "watch", "a", "7", "[6,[]]"});
    EXPECT(check_watch, VERDICT_VALID, "", 0, {0, 1, "put-all", nullptr, "[[\"a\",1],[\"b\",2]]", nullptr},
           {6, 7, "watch", "", "1", "[9,[[8,\"b\",2],[8,\"a\",1]]]"});
    EXPECT(check_watch, VERDICT_VALID, "", 0, {0, 1, "put", "3", "1", "5"}, {6, 7, "watch", "", "1", "[9,[[5,3,1]]]"});
}

static void test_a_watch_names_the_rule_that_it_breaks(void **state) {
    EXPECT(check_watch, VERDICT_INVALID, "filterable: operation 1 returned \"b\" = 2 in revision 6, a key that", 1,
           PUT_B2, {6, 7, "watch", "a", "1", "[6,[[6,\"b\",2]]]"});
    EXPECT(check_watch, VERDICT_INVALID, "ordered: operation 2 returned \"a\" = 1 in revision 5 after a later", 1,
           PUT_A1, PUT_B2, {6, 7, "watch", "", "1", "[6,[[6,\"b\",2],[5,\"a\",1]]]"});
    EXPECT(check_watch, VERDICT_INVALID, "unique: operation 1 returned \"a\" = 1 in revision 5 twice", 1, PUT_A1,
           {6, 7, "watch", "", "1", "[6,[[5,\"a\",1],[5,\"a\",1]]]"});
    EXPECT(check_watch, VERDICT_INVALID,
           "atomic: operation 1 did not return all changes of one revision: it lacks \"b\"", 2,
           {0, 1, "put-all", nullptr, "[[\"a\",1],[\"b\",2]]", "5"}, {6, 7, "watch", "", "1", "[6,[[5,\"a\",1]]]"});
    EXPECT(check_watch, VERDICT_INVALID,
           "reliable: operation 3 returned the changes from revision 1 to 7, but not \"b\" = 2 in revision 6, which "
           "operation 1 made",
           2, PUT_A1, PUT_B2, PUT_A3, {6, 7, "watch", "", "1", "[7,[[5,\"a\",1],[7,\"a\",3]]]"});
    EXPECT(check_watch, VERDICT_INVALID,
           "resumable: operation 2 returned \"a\" = 1 in revision 5, but asked for revision 6", 1, PUT_A1, PUT_B2,
           {6, 7, "watch", "", "6", "[6,[[5,\"a\",1],[6,\"b\",2]]]"});
    EXPECT(check_watch, VERDICT_INVALID,
           "bookmarkable: operation 2 returned \"b\" = 2 in revision 6, which was missing from operation 1", 2, PUT_B2,
           {4, 5, "watch", "", "1", "[6,[]]"}, {6, 7, "watch", "", "7", "[7,[[6,\"b\",2]]]"});
    EXPECT(check_watch, VERDICT_INVALID, "bookmarkable: operation 1 returned \"b\" = 2 in revision 6, which is later",
           1, PUT_B2, {6, 7, "watch", "", "1", "[5,[[6,\"b\",2]]]"});
}

static void test_a_watch_returns_only_what_was_written(void **state) {
    EXPECT(check_watch, VERDICT_INVALID, "reliable: operation 1 returned \"a\" = 9 in revision 6, but no operation", 1,
           PUT_A1, {6, 7, "watch", "", "6", "[6,[[6,\"a\",9]]]"});
    EXPECT(check_watch, VERDICT_INVALID, "but operation 0, which requested that change, had failed", 2,
           {0, 1, "put", "a", "1", nullptr, .failed = true}, {6, 7, "watch", "", "5", "[5,[[5,\"a\",1]]]"});
    EXPECT(check_watch, VERDICT_INVALID, "but operation 0, which requested that change, made a different revision", 2,
           PUT_A1, {6, 7, "watch", "", "6", "[6,[[6,\"a\",1]]]"});
    EXPECT(check_watch, VERDICT_INVALID, "but operation 0 made that revision", 2, PUT_A1,
           {6, 7, "watch", "", "5", "[5,[[5,\"a\",2]]]"});
}

static void test_revisions_agree_with_real_time(void **state) {
    EXPECT(check_watch, VERDICT_INVALID, "unique: operations 0 and 1 both made revision 5", 2, PUT_A1,
           {2, 3, "put", "b", "2", "5"});
    EXPECT(check_watch, VERDICT_INVALID,
           "real-time: operation 1 made revision 4, but began after operation 0 had returned revision 5", 2, PUT_A1,
           {2, 3, "put", "b", "2", "4"});
    EXPECT(check_watch, VERDICT_INVALID, "real-time: operation 1 made revision 5, but began after operation 0 had", 2,
           {0, 1, "watch", "", "5", "[5,[[5,\"b\",2]]]"}, {2, 3, "put", "b", "2", nullptr});
}

static void test_upkeep_may_compact_any_revision(void **state) {
    const struct line lines[] = {{2, 3, "compact", nullptr, "3", "null"},
                                 {4, 5, "watch", "", "4", "[\"compacted\",4]"}};
    const struct {
        const char *name;
        uint64_t start_ns;
        bool excuses;
    } tasks[] = {{"compact", 4, true}, {"compact", NS_PER_S * 60, false}, {"backup", 4, false}};
    for (size_t i = 0; i < sizeof tasks / sizeof *tasks; i++) {
        struct history *h = written(lines, 2);
        history_fault_start(h, tasks[i].start_ns, tasks[i].name, "n1", "#000000");
        struct check_result r = run(check_watch, h, nullptr);
        assert_int_equal(r.verdict != VERDICT_INVALID, tasks[i].excuses);
        assert_int_equal(strstr(r.detail, "left out: 1 refusal of a watch") != nullptr, tasks[i].excuses);
        check_result_free(&r);
        history_free(h);
    }
}

static void test_only_what_was_compacted_is_refused(void **state) {
    EXPECT(check_watch, VERDICT_VALID, "", 0, PUT_A1, {2, 3, "compact", nullptr, "4", nullptr},
           {4, 5, "watch", "", "4", "[\"compacted\",4]"}, {6, 7, "watch", "", "5", "[5,[[5,\"a\",1]]]"});
    EXPECT(check_watch, VERDICT_VALID, "left out: 1 refusal of a watch", 0, PUT_A1,
           {4, 5, "watch", "", "4", "[\"compacted\",4]"}, {6, 7, "watch", "", "5", "[5,[[5,\"a\",1]]]"});
    EXPECT(check_watch, VERDICT_INVALID, "compacted: operation 1 was refused, but no compaction of revision 4 had", 2,
           {2, 3, "compact", nullptr, "3", "null"}, {4, 5, "watch", "", "4", "[\"compacted\",4]"});
    EXPECT(check_watch, VERDICT_INVALID, "compacted: operation 0 was refused, although only revisions up to 3 were", 1,
           {4, 5, "watch", "", "4", "[\"compacted\",3]"});
}

static void test_a_list_has_the_keys_that_watches_report(void **state) {
    EXPECT(check_watch, VERDICT_VALID, "consistent with one sequence of 3 revisions; 3 lists agree with it", 0, PUT_A1,
           PUT_B2, PUT_A3, {4, 9, "watch", "", "1", "[7,[[5,\"a\",1],[6,\"b\",2],[7,\"a\",3]]]"},
           {4, 9, "list", "", "null", "[6,[[\"b\",2],[\"a\",1]]]"}, {4, 9, "list", "a", "null", "[7,[[\"a\",3]]]"},
           {4, 9, "list", "", "null", "[0,null]"});
    EXPECT(check_watch, VERDICT_INVALID,
           "consistent: operation 3 listed the keys at revision 7 without \"a\", but the latest change of that key is "
           "\"a\" = 1 in revision 5",
           4, PUT_A1, {2, 3, "watch", "a", "1", "[5,[[5,\"a\",1]]]"}, {4, 5, "watch", "", "6", "[9,[]]"},
           {6, 7, "list", "a", "null", "[7,[]]"});
    EXPECT(check_watch, VERDICT_INVALID,
           "consistent: operation 3 listed the keys at revision 6 with \"a\" = 1, but the latest change of that key is "
           "the removal of \"a\" in revision 6",
           3, PUT_A1, {2, 3, "remove", "a", "null", "6"}, {2, 5, "watch", "", "1", "[6,[[5,\"a\",1],[6,\"a\",null]]]"},
           {6, 7, "list", "", "null", "[6,[[\"a\",1]]]"});
    EXPECT(check_watch, VERDICT_INVALID, "with \"b\" = 2, but no watch returned a change of that key", 2, PUT_A1,
           {2, 5, "watch", "", "1", "[6,[[5,\"a\",1]]]"}, {6, 7, "list", "", "null", "[6,[[\"a\",1],[\"b\",2]]]"});
    EXPECT(check_watch, VERDICT_INVALID, "filterable: operation 0 listed the keys at revision 6 with \"b\" = 2, a key",
           1, {6, 7, "list", "a", "null", "[6,[[\"b\",2]]]"});
    EXPECT(check_watch, VERDICT_INVALID, "unique: operation 0 listed the keys at revision 6 with \"b\" = 2 and the", 1,
           {6, 7, "list", "", "null", "[6,[[\"b\",2],[\"b\",2]]]"});
}

static void test_a_list_is_not_judged_where_watches_have_gaps(void **state) {
    EXPECT(check_watch, VERDICT_VALID, "; 0 lists agree with it; left out: 1 list", 0, PUT_A1,
           {2, 3, "watch", "", "1", "[5,[[5,\"a\",1]]]"}, {4, 5, "watch", "", "7", "[9,[]]"},
           {6, 7, "list", "", "null", "[7,[]]"});
    EXPECT(check_watch, VERDICT_VALID, "", 0, PUT_A1, {2, 3, "watch", "a", "1", "[9,[[5,\"a\",1]]]"},
           {6, 7, "list", "", "null", "[7,[]]"});
}

/* The planted bug store/silent-expiry. */
static void test_a_list_shows_that_watches_miss_the_end_of_a_lease(void **state) {
    EXPECT(check_watch, VERDICT_VALID, "", 0, {0, 1, "register", "a", "1", "5"},
           {2, 5, "watch", "", "1", "[6,[[5,\"a\",1],[6,\"a\",null]]]"}, {6, 7, "list", "", "null", "[6,[]]"});
    EXPECT(check_watch, VERDICT_VALID, "", 0, {0, 1, "register", "a", "1", "5"},
           {2, 5, "watch", "", "1", "[6,[[5,\"a\",1],[6,\"a\",null]]]"}, {6, 7, "remove", "a", "null", nullptr});
    EXPECT(check_watch, VERDICT_INVALID, "consistent: operation 2 listed the keys at revision 6 without \"a\"", 3,
           {0, 1, "register", "a", "1", "5"}, {2, 5, "watch", "", "1", "[6,[[5,\"a\",1]]]"},
           {6, 7, "list", "", "null", "[6,[]]"});
}

static void test_a_watch_that_cannot_be_judged_is_unknown(void **state) {
    EXPECT(check_watch, VERDICT_UNKNOWN, "no watched changes", 0, PUT_A1);
    EXPECT(check_watch, VERDICT_UNKNOWN, "operation 0 is `peek`, which this check does not know", 1,
           {0, 1, "peek", "a", "1", "5"});
    EXPECT(check_watch, VERDICT_UNKNOWN, "operation 0 (put) returned no revision", 1, {0, 1, "put", "a", "1", "null"});
    EXPECT(check_watch, VERDICT_UNKNOWN, "operation 0 (watch) did not return a pair", 1,
           {0, 1, "watch", "a", "1", "7"});
    EXPECT(check_watch, VERDICT_UNKNOWN, "operation 0 (list) did not return [revision, [[key, value]", 1,
           {0, 1, "list", "a", "null", "[7,[[\"a\",null]]]"});
    EXPECT(check_watch, VERDICT_UNKNOWN, "operation 0 (put) has an argument that is not understood", 1,
           {0, 1, "put", "a", "null", "5"});
    EXPECT(check_watch, VERDICT_UNKNOWN, "a watch returned one of them", 1,
           {0, 1, "put-all", nullptr, "[[\"a\",1],[\"b\",2]]", nullptr}, {0, 1, "put", "a", "1", nullptr},
           {6, 7, "watch", "a", "1", "[5,[[5,\"a\",1]]]"});
}

#define SEND(at, value, offset)                                                                                        \
    {at, at + 1, "send", nullptr, "[[\"send\",1," #value "]]", "[[\"send\",1,[" #offset "," #value "]]]"}
#define POLL(at, process, messages) {at, at + 1, "poll", process, "[[\"poll\"]]", "[[\"poll\",[[1," messages "]]]]"}

static void test_logs_may_be_polled_by_many(void **state) {
    EXPECT(check_log, VERDICT_VALID, "2 messages, polled 3 times", 0, SEND(0, 7, 0), SEND(2, 8, 3),
           POLL(4, "p1", "[[0,7]]"), POLL(6, "p1", "[[3,8]]"), POLL(8, "p2", "[[0,7]]"));
    EXPECT(check_log, VERDICT_VALID, "", 0, SEND(0, 7, 0), SEND(2, 8, 3), POLL(4, "p1", "[[0,7],[3,8]]"),
           {6, 7, "assign", "p1", "[2]", "[2]"}, POLL(8, "p1", "[[0,7]]"), {10, 11, "crash", "p1", "null", nullptr});
    EXPECT(check_log, VERDICT_VALID, "", 0, SEND(0, 7, 0), SEND(2, 8, 3), {4, 5, "subscribe", "p1", "[1]", "[1]"},
           POLL(6, "p1", "[[3,8]]"), POLL(8, "p1", "[[0,7]]"));
    /* JSON has only strings as keys of maps. */
    EXPECT(check_log, VERDICT_VALID, "1 message, polled 1 time", 0, SEND(0, 7, 0),
           {4, 5, "poll", "p1", "[[\"poll\"]]", "[[\"poll\",[[\"1\",[[0,7]]]]]]"});
}

static void test_a_log_names_the_anomaly(void **state) {
    EXPECT(check_log, VERDICT_INVALID,
           "inconsistent-offsets: offset 0 has 7 of key 1 (operation 0), and 8 (operation 1)", 2, SEND(0, 7, 0),
           SEND(2, 8, 0));
    EXPECT(check_log, VERDICT_INVALID,
           "duplicate: 7 of key 1 is at offset 0 (operation 0) and at offset 1 (operation 1)", 2, SEND(0, 7, 0),
           POLL(4, "p1", "[[1,7]]"));
    EXPECT(check_log, VERDICT_INVALID, "garbage-read: operation 0 polled 7 from key 1, which nobody sent", 1,
           POLL(4, "p1", "[[1,7]]"));
    EXPECT(check_log, VERDICT_INVALID, "G1a: operation 1 polled 7 from key 1, which was not sent: operation 0 failed",
           2, {0, 1, "send", nullptr, "[[\"send\",1,7]]", nullptr, .failed = true}, POLL(4, "p1", "[[1,7]]"));
    EXPECT(check_log, VERDICT_INVALID,
           "lost-write: no poll returned 7 of key 1, which operation 0 had sent, but operation 2 polled 8, which comes",
           3, SEND(0, 7, 0), SEND(2, 8, 1), POLL(4, "p1", "[[1,8]]"));
    EXPECT(check_log, VERDICT_INVALID, "precommitted-read: operation 0 polled 7 from key 1, which it sent itself", 1,
           {0, 1, "txn", nullptr, "[[\"send\",1,7],[\"poll\"]]", "[[\"send\",1,[0,7]],[\"poll\",[[1,[[0,7]]]]]]"});
}

static void test_a_log_has_messages_in_the_order_of_their_sender(void **state) {
    EXPECT(check_log, VERDICT_INVALID,
           "nonmonotonic-send: client 149 sent 7 to key 1 and then 8, which comes before it", 2,
           {0, 1, "send", "p1", "[[\"send\",1,7]]", "[[\"send\",1,[5,7]]]"},
           {2, 3, "send", "p1", "[[\"send\",1,8]]", "[[\"send\",1,[3,8]]]"});
    EXPECT(check_log, VERDICT_INVALID, "int-nonmonotonic-send: client 0 sent 7 to key 1 and then 8", 1,
           {0, 1, "send", nullptr, "[[\"send\",1,7],[\"send\",1,8]]", "[[\"send\",1,[5,7]],[\"send\",1,[3,8]]]"});
}

static void test_transactions_cannot_poll_each_others_messages(void **state) {
    EXPECT(check_log, VERDICT_INVALID,
           "G1c: operation 1 polled a message of operation 0, and operation 0 polled a message of", 2,
           {0, 5, "txn", "p1", "[[\"send\",1,7],[\"poll\"]]", "[[\"send\",1,[0,7]],[\"poll\",[[2,[[0,8]]]]]]"},
           {1, 6, "txn", "p2", "[[\"send\",2,8],[\"poll\"]]", "[[\"send\",2,[0,8]],[\"poll\",[[1,[[0,7]]]]]]"});
}

/* What they were told counts, too. */
static void test_operations_of_a_log_may_end_without_success(void **state) {
    const char *sends = "[[\"send\",1,7],[\"send\",2,8]]", *partial_result = "[[\"send\",1,[0,7]],[\"send\",2,8]]";
    EXPECT(check_log, VERDICT_VALID, "", 0, {0, 1, "send", nullptr, sends, partial_result, .info = true}, SEND(2, 9, 0),
           POLL(4, "p1", "[[0,9]]"));
    EXPECT(check_log, VERDICT_INVALID, "inconsistent-offsets: offset 0 has 7 of key 1", 3,
           {0, 1, "send", nullptr, sends, partial_result, .info = true}, SEND(2, 9, 0),
           {4, 5, "poll", "p1", "[[\"poll\"]]", "[[\"poll\",[[2,[[0,8]]]]]]"});
    EXPECT(check_log, VERDICT_INVALID, "poll-skip: client 149 polled 7 from key 1 and then 9, but not 8 between them",
           0, SEND(0, 7, 0), SEND(2, 8, 1), SEND(4, 9, 2), POLL(6, "p1", "[[0,7]]"),
           {8, 9, "poll", "p1", "[[\"poll\"]]", "[[\"poll\",[[1,[[2,9]]]]]]", .failed = true},
           POLL(10, "p1", "[[1,8],[2,9]]"));
}

static void test_a_process_polls_a_log_without_gaps(void **state) {
    EXPECT(check_log, VERDICT_INVALID, "poll-skip: client 149 polled 7 from key 1 and then 9, but not 8 between them",
           0, SEND(0, 7, 0), SEND(2, 8, 1), SEND(4, 9, 2), POLL(6, "p1", "[[0,7]]"), POLL(8, "p1", "[[2,9]]"),
           POLL(10, "p2", "[[1,8]]"));
    EXPECT(check_log, VERDICT_INVALID,
           "nonmonotonic-poll: client 149 polled 8 from key 1 and then 7, which comes before", 0, SEND(0, 7, 0),
           SEND(2, 8, 1), POLL(6, "p1", "[[1,8]]"), {7, 8, "assign", "p1", "[2,1]", "[2,1]"}, POLL(9, "p1", "[[0,7]]"));
    EXPECT(check_log, VERDICT_INVALID, "int-poll-skip: operation 4 polled 7 from key 1 and then 9, but not 8", 0,
           SEND(0, 7, 0), SEND(2, 8, 1), SEND(4, 9, 2), {5, 6, "subscribe", "p1", "[1]", "[1]"},
           POLL(7, "p1", "[[0,7],[2,9]]"), POLL(10, "p2", "[[1,8]]"));
    EXPECT(check_log, VERDICT_INVALID, "int-nonmonotonic-poll: operation 1 polled 7 from key 1 and then 7 again", 2,
           SEND(0, 7, 0), POLL(6, "p1", "[[0,7],[0,7]]"));
}

static void test_an_unseen_message_is_lost_only_if_a_poll_came_to_the_end(void **state) {
    EXPECT(check_log, VERDICT_UNKNOWN,
           "unseen: no poll returned 8 of key 1, which operation 1 had sent, but no poll reached", 0, SEND(0, 7, 0),
           SEND(2, 8, 1), POLL(4, "p1", "[[0,7]]"), {6, 7, "poll", "p1", "[[\"poll\"]]", "[[\"poll\",[]]]"});
    EXPECT(check_log, VERDICT_INVALID,
           "unseen: no poll returned 8 of key 1, which operation 1 had sent, and operation 4 found nothing more", 0,
           SEND(0, 7, 0), SEND(2, 8, 1), {4, 5, "assign", "p1", "[1]", "[1]"}, POLL(6, "p1", "[[0,7]]"),
           {8, 9, "poll", "p1", "[[\"poll\"]]", "[[\"poll\",[]]]", .final = true});
    EXPECT(check_log, VERDICT_UNKNOWN, "unseen", 0, SEND(0, 7, 0), SEND(2, 8, 1), POLL(4, "p1", "[[0,7]]"),
           {6, 7, "assign", "p1", "[2]", "[2]"},
           {8, 9, "poll", "p1", "[[\"poll\"]]", "[[\"poll\",[]]]", .final = true});
}

static void test_a_log_that_cannot_be_judged_is_unknown(void **state) {
    EXPECT(check_log, VERDICT_UNKNOWN, "no poll returned 7", 0, SEND(0, 7, 0));
    EXPECT(check_log, VERDICT_UNKNOWN, "no polled messages", 0, POLL(0, nullptr, "[]"));
    EXPECT(check_log, VERDICT_UNKNOWN, "operation 1 (send) sends a message that was sent before", 1, SEND(0, 7, 0),
           SEND(2, 7, 1));
    EXPECT(check_log, VERDICT_UNKNOWN, "operation 0 (poll) does not have a valid list of steps", 1,
           {0, 1, "poll", nullptr, "[[\"poll\"]]", "[[\"peek\"]]"});
    EXPECT(check_log, VERDICT_UNKNOWN, "operation 0 is `seek`, which", 1, {0, 1, "seek", nullptr, "null", "null"});
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_watch_that_returns_all_changes_is_valid),
        cmocka_unit_test(test_a_watch_names_the_rule_that_it_breaks),
        cmocka_unit_test(test_a_watch_returns_only_what_was_written),
        cmocka_unit_test(test_revisions_agree_with_real_time),
        cmocka_unit_test(test_only_what_was_compacted_is_refused),
        cmocka_unit_test(test_upkeep_may_compact_any_revision),
        cmocka_unit_test(test_a_list_has_the_keys_that_watches_report),
        cmocka_unit_test(test_a_list_is_not_judged_where_watches_have_gaps),
        cmocka_unit_test(test_a_list_shows_that_watches_miss_the_end_of_a_lease),
        cmocka_unit_test(test_a_watch_that_cannot_be_judged_is_unknown),
        cmocka_unit_test(test_logs_may_be_polled_by_many),
        cmocka_unit_test(test_a_log_names_the_anomaly),
        cmocka_unit_test(test_a_log_has_messages_in_the_order_of_their_sender),
        cmocka_unit_test(test_transactions_cannot_poll_each_others_messages),
        cmocka_unit_test(test_operations_of_a_log_may_end_without_success),
        cmocka_unit_test(test_a_process_polls_a_log_without_gaps),
        cmocka_unit_test(test_an_unseen_message_is_lost_only_if_a_poll_came_to_the_end),
        cmocka_unit_test(test_a_log_that_cannot_be_judged_is_unknown),
        cmocka_unit_test(test_logs_agree_with_their_definitions),
        cmocka_unit_test(test_watches_agree_with_the_oracle),
    };
    checks_use_work_clock(true);
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
