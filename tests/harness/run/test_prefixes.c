/* Early checks blame no prefix of a history that is valid in the end. The reference is the verdict on the whole: of
 * small random histories, which are often valid only by chance, of generated ones, and of runs of shipped scenarios. */
/* Tier: check */
#include "harness/run/judge/prefix.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "base/embedded.h"
#include "checkers/transactions/transactions.h"
#include "checkers/work_clock.h"
#include "harness/cli/bench/histories.h"
#include "harness/run/facts/collect.h"
#include "tests/checkers/check_histories.h"
#include "tests/checkers/collection_histories.h"
#include "tests/checkers/coordination_histories.h"
#include "tests/checkers/stream_histories.h"
#include "tests/checkers/transaction_histories.h"
#include "tests/support.h"

#define CUTS 30u /* more than the events of a small history */

static bool seen_valid[CHECKERS_MAX], seen_blamed[CHECKERS_MAX];

static struct judge judge_of(const struct facts *f) {
    return (struct judge){f, .limits.verdict_only = true};
}

static bool is_blamed(const struct facts *f, const struct scenario_check *k) {
    struct judge j = judge_of(f);
    struct check_result r = judge_prefix(&j, k);
    bool blamed = r.name != nullptr;
    check_result_free(&r);
    return blamed;
}

static enum verdict verdict_of(const struct facts *f, const struct scenario_check *k) {
    struct judge j = judge_of(f);
    struct check_result r = scenario_check_judge(&j, k);
    enum verdict verdict = r.verdict;
    check_result_free(&r);
    return verdict;
}

static size_t row_of(const struct scenario_check *k) {
    return (size_t)(checker_find(k->model && *k->model ? k->model : "kv") - checkers_all(&(size_t){}));
}

/* Returns the times of at most CUTS events, in ascending order. Half of them are the first events. */
static size_t choose_cuts(const struct history *h, uint64_t cuts[CUTS]) {
    uint64_t *all = xmalloc((2 * (size_t)h->count + 1) * sizeof *all);
    size_t count = 0;
    for (uint32_t op = 0; op < h->count; op++) {
        all[count++] = h->invoke_ns[op];
        if (h->complete_ns[op] != UINT64_MAX && !h->final_phase[op]) all[count++] = h->complete_ns[op];
        if (h->final_phase[op]) break; /* the early checks end with the main phase */
    }
    sort_u64(all, count);
    for (size_t i = 0; i < CUTS && i < count; i++)
        cuts[i] = all[i < CUTS / 2 || count <= CUTS ? i : (i - CUTS / 2 + 1) * (count - 1) / (CUTS / 2)];
    free(all);
    sort_u64(cuts, count < CUTS ? count : CUTS);
    return count < CUTS ? count : CUTS;
}

/* Cuts the history shorter and shorter. `checks` are those that are valid on the whole. */
static void expect_no_blame(const struct facts *f, const struct scenario_check *checks, size_t count, const char *what,
                            uint32_t seed) {
    struct history *h = (struct history *)f->history;
    uint64_t cuts[CUTS];
    for (size_t cut = choose_cuts(h, cuts); cut-- > 0;) {
        history_cut(h, cuts[cut]);
        for (const struct scenario_check *k = checks; k < checks + count; k++) {
            seen_valid[row_of(k)] = true;
            if (!is_blamed(f, k)) continue;
            if (h->count < CUTS) print_history(h);
            struct check_result r = scenario_check_judge(&(struct judge){f}, k);
            fail_msg("%s, seed %u: the prefix until %lu ns is blamed: %s", what, seed, cuts[cut], r.detail);
        }
    }
}

/* Frees the history. */
static void try_history(struct history *h, const char *model, const char *consistency, uint32_t seed) {
    struct scenario_check k = {.kind = CHECK_NAMED, .model = model, .consistency = consistency};
    struct facts f = {.history = h};
    enum verdict verdict = verdict_of(&f, &k);
    if (verdict == VERDICT_VALID) expect_no_blame(&f, &k, 1, model, seed);
    if (verdict == VERDICT_INVALID) seen_blamed[row_of(&k)] |= is_blamed(&f, &k);
    history_free(h);
}

static uint32_t below(struct prng *p, uint32_t limit) {
    return (uint32_t)prng_below(p, limit);
}

static void try_registers(struct prng *p, uint32_t seed) {
    static const char *const models[] = {"register", "cas-register", "kv", "counter", "list", "append"};
    for (size_t i = 0; i < sizeof models / sizeof *models; i++) {
        struct history_shape shape = {strcmp(models[i], "append") ? models[i] : "list", .keys = 1, .read_ppm = 500000,
                                      .info_ppm = 150000, .fail_ppm = 100000};
        shape.ops = 3 + below(p, 5);
        shape.clients = 1 + below(p, 4);
        shape.values = seed % 8 ? 2 + below(p, 4) : 0;
        try_history(seed % 4 ? history_random(p, &shape, 30) : history_valid(p, &shape), models[i], nullptr, seed);
    }
}

static void try_collections(struct prng *p, uint32_t seed) {
    static const char *const models[OBJECT_KINDS] = {
        "queue", "fifo", "fifo-at-least-once", "stack", "priority-queue", "linearizable-set", "mutex", "fenced-lock"};
    for (enum object_kind kind = 0; kind < OBJECT_KINDS; kind++) {
        struct collection_shape shape = {
            kind, .keys = 1, .wrong_ppm = 150000, .info_ppm = 100000, .fail_ppm = 50000, .put_ppm = 500000};
        shape.ops = 3 + below(p, 8);
        shape.clients = 1 + below(p, 4);
        shape.values = 3 * below(p, 2);
        try_history(collection_random(p, &shape), models[kind], nullptr, seed);
    }
}

static void try_coordination(struct prng *p, uint32_t seed) {
    static const char *const locks[] = {"owned-mutex",  "reentrant-mutex",        "semaphore",
                                        "fenced-mutex", "reentrant-fenced-mutex", "fencing"};
    for (size_t i = 0; i < sizeof locks / sizeof *locks; i++)
        try_history(lock_random(p, seed % 2, i == 2 ? 2 : 1), locks[i], nullptr, seed);
    try_history(lease_random(p, 100000), "leases", nullptr, seed);
    try_history(tasks_random(p, 100000), "tasks", nullptr, seed);
}

static void try_streams(struct prng *p, uint32_t seed) {
    struct stream_shape shape = {.wrong_ppm = 100000, .info_ppm = 150000, .fail_ppm = 50000};
    shape.ops = 3 + below(p, 10);
    shape.clients = 1 + below(p, 4);
    shape.keys = 1 + below(p, 3);
    try_history(log_random(p, &shape), "log", nullptr, seed);
    shape.values = 3 * below(p, 2);
    try_history(watch_random(p, &shape), "watch", nullptr, seed);
}

static void try_transactions(struct prng *p, uint32_t seed) {
    uint32_t models = 0;
    while (consistency_name(models)) models++;
    const char *consistency = consistency_name(seed % models);
    try_history(transactions_random(p, TRANSACTIONS_LIST_APPEND), "list-append", consistency, seed);
    try_history(transactions_random(p, TRANSACTIONS_RW_REGISTER), "rw-register", consistency, seed);
    struct history_shape shape = {"kv", .ops = 6, .clients = 3, .keys = 1, .values = 3, .read_ppm = 400000};
    try_history(history_random(p, &shape, 30), "rw-register", seed % 2 ? "sequential" : nullptr, seed);
}

/* Returns a history of one client: each step has a function, and its argument and result as JSON. */
static struct history *by_hand(const char *const steps[][3], size_t count) {
    struct history *h = history_new();
    for (size_t i = 0; i < count; i++) {
        struct value argument, result;
        assert_int_equal(history_value_parse(h, bytes_str(steps[i][1]), &argument, nullptr), 0);
        assert_int_equal(history_value_parse(h, bytes_str(steps[i][2]), &result, nullptr), 0);
        add_op(h, (uint32_t)i, 10 * i + 1, 10 * i + 5, history_function(h, steps[i][0]), "k", argument, OP_OK, result);
    }
    return h;
}
#define BY_HAND(...)                                                                                                   \
    by_hand((const char *const[][3]){__VA_ARGS__}, sizeof(const char *const[][3]){__VA_ARGS__} / sizeof(char *[3]))

static void test_no_prefix_of_a_valid_history_is_blamed(void **state) {
    for (uint32_t seed = first_seed(); seed < first_seed() + rounds(8000); seed++) {
        struct prng p;
        prng_seed(&p, seed, 0);
        try_registers(&p, seed);
        try_collections(&p, seed);
        try_coordination(&p, seed);
        try_streams(&p, seed);
        try_transactions(&p, seed);
    }
}

static void test_no_prefix_of_a_long_history_is_blamed(void **state) {
    static const struct {
        const char *model;
        struct history *(*make)(const struct bench_shape *, uint64_t);
    } rows[] = {{"owned-mutex", bench_named_mutexes},
                {"fenced-mutex", bench_mutexes},
                {"reentrant-fenced-mutex", bench_reentrant_mutexes},
                {"semaphore", bench_semaphores},
                {"fencing", bench_fencing},
                {"leases", bench_leases},
                {"tasks", bench_tasks},
                {"watch", bench_watches},
                {"log", bench_logs}};
    for (uint32_t seed = first_seed(); seed < first_seed() + rounds(40); seed++) {
        for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
            struct bench_shape shape = {.ops = 400, .clients = 6, .keys = 4, .info_ppm = 20000, .stale = seed % 2};
            try_history(rows[i].make(&shape, seed), rows[i].model, nullptr, seed);
        }
    }
}

static void test_the_simple_models_blame_only_wrong_answers(void **state) {
    for (uint32_t wrong = 0; wrong < 2; wrong++) {
        try_history(BY_HAND({"echo", "1", "1"}, {"echo", "2", wrong ? "3" : "2"}), "echo", nullptr, 0);
        try_history(BY_HAND({"generate", "null", "1"}, {"generate", "null", wrong ? "1" : "2"}), "unique-ids", nullptr,
                    0);
        const char *write = "[[\"write\",1,1]]", *read = wrong ? "[[\"read\",1,2]]" : "[[\"read\",1,1]]";
        try_history(BY_HAND({"txn", write, write}, {"txn", "[[\"read\",1,null]]", read}), "multi-register", nullptr, 0);
    }
}

/* The first `count` operations are invalid, and the rest repairs them. */
static void expect_repair(struct history *h, struct scenario_check k, uint32_t count) {
    struct facts f = {.history = h};
    assert_int_equal(verdict_of(&f, &k), VERDICT_VALID);
    history_cut(h, 10 * count);
    assert_int_equal(verdict_of(&f, &k), VERDICT_INVALID);
    assert_false(can_judge_prefix(&k, false) && is_blamed(&f, &k));
    history_free(h);
}

static void test_what_later_operations_repair_is_not_blamed(void **state) {
    expect_repair(BY_HAND({"read", "null", "0"}, {"add", "1", "1"}, {"read", "null", "1"}),
                  (struct scenario_check){CHECK_LINEARIZABLE}, 1);
    expect_repair(BY_HAND({"add", "1", "1"}, {"read", "null", "[]"}, {"read", "null", "[1]"}),
                  (struct scenario_check){CHECK_NAMED, .model = "set-full"}, 2);
    expect_repair(BY_HAND({"read", "null", "[1]"}, {"append", "1", "1"}),
                  (struct scenario_check){CHECK_NAMED, .model = "list-append", .consistency = "serializable"}, 1);
    expect_repair(BY_HAND({"read", "null", "1"}, {"write", "1", "1"}),
                  (struct scenario_check){CHECK_NAMED, .model = "rw-register", .consistency = "sequential"}, 1);
    const char *both = "[[1,5],[2,5]]", *less = "[[1,5],[2,4]]", *all = "[[1,5],[2,4],[3,1]]";
    expect_repair(BY_HAND({"read", "null", both}, {"read", "null", less}, {"read", "null", all}, {"read", "null", all}),
                  (struct scenario_check){CHECK_NAMED, .model = "bank"}, 2);
}

static void test_what_is_excused_is_not_blamed(void **state) {
    struct history *h = BY_HAND({"write", "1", "1"}, {"write", "2", "2"}, {"read", "null", "1"});
    const struct scenario_check k = {CHECK_LINEARIZABLE};
    assert_true(is_blamed(&(struct facts){h}, &k));
    assert_false(is_blamed(&(struct facts){h, .setup.target = {.title = "a store", .stale_reads = true}}, &k));
    assert_false(is_blamed(&(struct facts){h, .setup.machine.host_problem = "lost"}, &k));
    assert_false(is_blamed(&(struct facts){h, .setup.findings[FINDING_WRONG_ANSWER] = {"a wrong answer", 20}}, &k));
    assert_true(is_blamed(&(struct facts){h, .setup.findings[FINDING_WRONG_ANSWER] = {"a wrong answer", 40}}, &k));
    history_free(h);
}

/* The element 1 is lost in the end. The first read lacks it, too, but `set` allows that. */
static void test_a_wrong_answer_excuses_what_was_not_yet_lost(void **state) {
    struct history *h = BY_HAND({"add", "1", "1"}, {"read", "null", "[]"}, {"read", "null", "[]"});
    const struct scenario_check k = {CHECK_NAMED, .model = "set"};
    for (uint64_t wrong_ns = 20; wrong_ns <= 30; wrong_ns += 10) {
        struct facts f = {h, .setup.findings[FINDING_WRONG_ANSWER] = {"a wrong answer", wrong_ns}};
        struct judge j = judge_of(&f);
        struct check_list list = {};
        add_scenario_check(&j, &k, &list);
        check_outside_causes(&j, &list);
        assert_int_equal(list.items[list.count - 1].result.verdict, wrong_ns == 20 ? VERDICT_UNKNOWN : VERDICT_INVALID);
        for (size_t i = 0; i < list.count; i++) check_result_free(&list.items[i].result);
        free(list.items);
    }
    history_free(h);
}

static void test_a_model_that_gave_up_has_rejected_nothing(void **state) {
    struct history *h = BY_HAND({"write", "1", "1"}, {"write", "2", "2"}, {"read", "null", "1"});
    const struct scenario_check k = {CHECK_LINEARIZABLE};
    struct facts f = {h};
    struct judge j = judge_of(&f);
    struct check_result found = scenario_check_judge(&j, &k);
    assert_true(violation_lasts(&j, &k, &found));
    j.limits.memory_bytes_max = 1;
    assert_false(violation_lasts(&j, &k, &found));
    check_result_free(&found);
    history_free(h);
}

/* Returns false if the scenario has no check for prefixes, or cannot run on the target. */
static bool try_scenario(const struct embedded_file *file, const char *target, uint32_t seed) {
    struct run_options o = {file->name, bytes_str(file->text), .target = target_of(target),
                            "",         .seed = seed,          .time_ns = (2 + rounds(8)) * NS_PER_S};
    struct error e;
    struct script *script = run_load_script(&o, &e);
    if (!script) return false;
    const struct scenario *s = script_scenario(script);
    struct scenario_check *checks = xcalloc(s->checks_count + 1, sizeof *checks);
    size_t count = 0;
    for (size_t i = 0; i < s->checks_count; i++)
        if (can_judge_prefix(&s->checks[i], s->workload_source)) checks[count++] = s->checks[i];

    struct runner *r = runner_new();
    struct run_result result = {};
    bool ran = count && s->target->runs_in_process && runner_run(r, &o, &result, &e) == 0;
    if (ran) {
        struct facts f = {.history = runner_history(r)};
        collect_scenario(s, s->target, &f);
        size_t kept = 0;
        for (size_t i = 0; i < count; i++)
            if (verdict_of(&f, &checks[i]) != VERDICT_INVALID) checks[kept++] = checks[i];
        expect_no_blame(&f, checks, kept, file->name, seed);
    }
    run_result_free(&result);
    runner_free(r);
    free(checks);
    script_free(script);
    return ran;
}

static void test_no_prefix_of_a_shipped_scenario_is_blamed(void **state) {
    uint32_t runs = 0;
    for (uint32_t seed = first_seed(); seed < first_seed() + rounds(6); seed++)
        for (size_t i = 0; i < embedded_files_count; i++)
            if (embedded_is_in(&embedded_files[i], "scenarios"))
                runs += try_scenario(&embedded_files[i], seed % 3 ? "raft" : "zab:reads=local", seed);
    assert_true(runs >= 50);
}

/* A row that gets the column needs histories above. Only runs give histories for the two that are named here. */
static void test_each_model_was_tried(void **state) {
    size_t count;
    const struct checker *all = checkers_all(&count);
    for (size_t i = 0; i < count; i++)
        if (all[i].violation_lasts && !(seen_valid[i] && (seen_blamed[i] || is_word_of("bank revisions", all[i].name))))
            fail_msg("no history of %s was %s", all[i].name, seen_valid[i] ? "blamed" : "valid");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_no_prefix_of_a_valid_history_is_blamed),
        cmocka_unit_test(test_no_prefix_of_a_long_history_is_blamed),
        cmocka_unit_test(test_the_simple_models_blame_only_wrong_answers),
        cmocka_unit_test(test_what_later_operations_repair_is_not_blamed),
        cmocka_unit_test(test_what_is_excused_is_not_blamed),
        cmocka_unit_test(test_a_wrong_answer_excuses_what_was_not_yet_lost),
        cmocka_unit_test(test_a_model_that_gave_up_has_rejected_nothing),
        cmocka_unit_test(test_no_prefix_of_a_shipped_scenario_is_blamed),
        cmocka_unit_test(test_each_model_was_tried),
    };
    checks_use_work_clock(true);
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
