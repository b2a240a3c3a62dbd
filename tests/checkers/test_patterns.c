/* Patterns that show a weak isolation: small random histories against the definitions taken literally, and what each
 * check has to reject, to accept and to leave open. */
/* Tier: check */
#include "checkers/transactions/transactions.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "checkers/work_clock.h"
#include "harness/cli/bench/histories.h"
#include "history/formats/import.h"
#include "tests/checkers/check_histories.h"
#include "tests/checkers/check_results.h"
#include "tests/checkers/named_checks.h"
#include "tests/support.h"

#define I VALUE_OF_INT
#define NIL VALUE_OF_NIL

static void fail_judged(const struct history *h, const struct check_result *r, const char *expected) {
    print_judged(h, r);
    fail_msg("expected %s", expected);
}

static bool ended_before(const struct history *h, uint32_t a, uint32_t b) {
    return h->status[a] == OP_OK && h->complete_ns[a] < h->invoke_ns[b];
}

static struct value part(const struct history *h, struct value list, uint32_t i) {
    return h->pool[list.first + i];
}

static bool is_read(const struct history *h, uint32_t op) {
    return h->f[op] == OP_READ && h->status[op] == OP_OK;
}

/* Each insert that succeeded found no row of its key. Is there an order of them in which that can be? */
static bool skew_is_wrong(const struct history *h) {
    uint64_t keys_with_rows = 0;
    for (uint32_t op = 0; op < h->count; op++) {
        if (h->status[op] != OP_OK) continue;
        uint64_t key = UINT64_C(1) << part(h, h->argument[op], 0).integer;
        if (keys_with_rows & key) return true; /* in whichever order: one of them comes second */
        keys_with_rows |= key;
    }
    return false;
}

/* Row i appears at moment[i], in the order in which rows are inserted; the read asks for the last at moment 0, for the
 * one before at moment 1, ... Are there such moments? */
static bool rows_can_appear(const struct history *h, struct value rows, uint32_t row, uint32_t from) {
    if (row == rows.size) return true;
    uint32_t asked = rows.size - 1 - row;
    bool found = part(h, rows, asked).kind != VALUE_NIL;
    for (uint32_t moment = from; moment <= rows.size; moment++)
        if ((moment <= asked) == found && rows_can_appear(h, rows, row + 1, moment)) return true;
    return false;
}

static bool sequence_is_wrong(const struct history *h) {
    for (uint32_t op = 0; op < h->count; op++)
        if (is_read(h, op) && !rows_can_appear(h, part(h, h->result[op], 1), 0, 0)) return true;
    return false;
}

static bool sees(const struct history *h, uint32_t read, struct value v) {
    for (uint32_t i = 0; i < h->result[read].size; i++)
        if (history_value_equal(h, part(h, h->result[read], i), v)) return true;
    return false;
}

/* Did a write of a end before any write of b began that can have taken effect? */
static bool written_before(const struct history *h, struct value a, struct value b) {
    for (uint32_t first = 0; first < h->count; first++) {
        bool before = h->f[first] == OP_WRITE && history_value_equal(h, h->argument[first], a);
        for (uint32_t op = 0; op < h->count && before; op++)
            if (h->f[op] == OP_WRITE && h->status[op] != OP_FAIL && history_value_equal(h, h->argument[op], b))
                before = ended_before(h, first, op);
        if (before) return true;
    }
    return false;
}

static bool reverse_is_wrong(const struct history *h) {
    for (uint32_t read = 0; read < h->count; read++) {
        if (!is_read(h, read)) continue;
        for (uint32_t i = 0; i < h->result[read].size; i++) {
            struct value seen = part(h, h->result[read], i);
            bool written = false;
            for (uint32_t op = 0; op < h->count; op++) {
                if (h->f[op] != OP_WRITE || h->status[op] == OP_FAIL) continue;
                written |= history_value_equal(h, h->argument[op], seen) && h->invoke_ns[op] < h->complete_ns[read];
                if (!sees(h, read, h->argument[op]) && written_before(h, h->argument[op], seen)) return true;
            }
            if (!written) return true;
        }
    }
    return false;
}

static bool returned(const struct history *h, uint32_t op, int64_t value, int64_t time) {
    struct value v = h->result[op];
    if (h->f[op] == OP_ADD) return part(h, v, 0).integer == value && part(h, v, 1).integer == time;
    for (uint32_t i = 0; i < v.size; i++)
        if (part(h, part(h, v, i), 0).integer == value && part(h, part(h, v, i), 1).integer == time) return true;
    return false;
}

#define NUMBERS 12 /* values and times are below this */

static bool read_grows(const struct history *h, uint32_t read) {
    struct value v = h->result[read];
    for (uint32_t i = 0; i < v.size; i++)
        for (uint32_t k = 0; k < v.size; k++) {
            int64_t a = part(h, part(h, v, i), 0).integer, b = part(h, part(h, v, k), 0).integer;
            bool earlier = part(h, part(h, v, i), 1).integer < part(h, part(h, v, k), 1).integer;
            if (i != k && (a == b || (earlier && a > b))) return false;
        }
    return true;
}

static bool monotonic_is_wrong(const struct history *h) {
    uint32_t last = h->count;
    for (uint32_t op = 0; op < h->count; op++) {
        if (!is_read(h, op)) continue;
        if (!read_grows(h, op)) return true;
        last = op;
    }
    for (int64_t value = 0; value < NUMBERS && last < h->count; value++) {
        int64_t last_time = -1;
        uint32_t adds = 0;
        for (int64_t time = 0; time < NUMBERS; time++)
            if (returned(h, last, value, time)) last_time = time;
        for (uint32_t op = 0; op < h->count; op++)
            for (int64_t time = 0; time < NUMBERS && h->status[op] == OP_OK; time++) {
                if (!returned(h, op, value, time)) continue;
                if (last_time < 0 ? ended_before(h, op, last) : time != last_time) return true;
                adds += h->f[op] == OP_ADD && last_time >= 0;
            }
        if (adds > 1) return true;
    }
    return false;
}

struct world { /* that makes a mistake now and then */
    struct history *h;
    struct prng p;
    struct value rows[32];
    uint32_t rows_count;
    int64_t value, time;
};

static bool errs(struct world *w) {
    return prng_below(&w->p, 10) == 0;
}

static struct value insert_argument(struct world *w, bool read) {
    struct value id = I(w->h->count),
                 row = prng_below(&w->p, 2) ? history_pair(w->h, id, NIL) : history_pair(w->h, NIL, id);
    return history_pair(w->h, I((int64_t)prng_below(&w->p, 6)), row);
}

static struct value small_argument(struct world *w, bool read) {
    return read ? NIL : I((int64_t)prng_below(&w->p, 6));
}

static struct value no_argument(struct world *w, bool read) {
    return NIL;
}

static struct value no_result(struct world *w, uint32_t op) {
    return NIL;
}

static struct value rows_asked(struct world *w, uint32_t op) {
    struct value rows[4];
    uint32_t count = (uint32_t)prng_below(&w->p, 5), missing = (uint32_t)prng_below(&w->p, count + 1);
    for (uint32_t i = 0; i < count; i++) rows[i] = (i < missing) != errs(w) ? NIL : I(i);
    return history_pair(w->h, I(1), history_list(w->h, rows, count));
}

static struct value values_written(struct world *w, uint32_t read) {
    struct value seen[32];
    uint32_t count = 0;
    for (uint32_t op = 0; op < w->h->count; op++)
        if (w->h->f[op] == OP_WRITE && (w->h->status[op] == OP_OK) != errs(w)) seen[count++] = w->h->argument[op];
    return history_list(w->h, seen, count);
}

static struct value element_or_all(struct world *w, uint32_t op) {
    struct value all[32];
    uint32_t count = 0;
    if (w->h->f[op] == OP_ADD) {
        w->time += (int64_t)prng_below(&w->p, 2);
        w->value += !errs(w);
        return w->rows[w->rows_count++] = history_pair(w->h, I(w->value), I(errs(w) ? 0 : w->time));
    }
    for (uint32_t i = 0; i < w->rows_count; i++)
        if (!errs(w)) all[count++] = w->rows[i];
    return history_list(w->h, all, count);
}

static const struct subject {
    check_function *check;
    bool (*is_wrong)(const struct history *h);
    const char *change;
    struct value (*argument)(struct world *w, bool read);
    struct value (*result)(struct world *w, uint32_t op);
} subjects[] = {
    {check_write_skew, skew_is_wrong, "insert", insert_argument, no_result},
    {check_sequential_writes, sequence_is_wrong, "write", small_argument, rows_asked},
    {check_causal_reverse, reverse_is_wrong, "write", small_argument, values_written},
    {check_monotonic, monotonic_is_wrong, "add", no_argument, element_or_all},
};

static void random_end(struct world *w, const struct subject *s, uint32_t op, uint64_t now_ns) {
    uint64_t fate = prng_below(&w->p, 8);
    enum op_status status = fate > 1 && (s->result != no_result || fate > 5) ? OP_OK : fate ? OP_FAIL : OP_INFO;
    bool returns = status == OP_OK && (w->h->f[op] == OP_READ || w->h->f[op] == OP_ADD);
    history_complete(w->h, op, now_ns, status, returns ? s->result(w, op) : NIL, NO_STRING);
}

static struct history *random_one(struct world *w, const struct subject *s) {
    struct history *h = w->h = history_new();
    uint32_t open[3] = {UINT32_MAX, UINT32_MAX, UINT32_MAX}, process[3] = {0, 1, 2};
    uint32_t count = 3 + (uint32_t)prng_below(&w->p, 6);
    uint16_t change = history_function(h, s->change);
    w->rows_count = 0;
    w->value = w->time = 0;
    for (uint64_t now_ns = 1; h->count < count || prng_below(&w->p, 4); now_ns++) {
        uint32_t client = (uint32_t)prng_below(&w->p, 3), op = open[client];
        if (op == UINT32_MAX && h->count < count) {
            bool read = s->result != no_result && (prng_below(&w->p, 3) == 0 || h->count + 1 == count);
            struct value argument = s->argument(w, read);
            open[client] =
                history_invoke(h, now_ns, now_ns, process[client], 0, read ? OP_READ : change, NO_STRING, argument);
        } else if (op != UINT32_MAX) {
            random_end(w, s, op, now_ns);
            if (h->status[op] == OP_INFO) process[client] += 3;
            open[client] = UINT32_MAX;
        }
    }
    return h;
}

/* What an invalid verdict names is invalid by itself. */
static void expect_proof(const struct subject *s, const struct history *h, const struct check_result *whole) {
    struct history *part_of = history_of(h, whole->ops, whole->ops_count);
    struct check_result r;
    s->check(part_of, nullptr, &r);
    if (r.verdict != VERDICT_INVALID || !whole->explanation) fail_judged(h, whole, "operations that are a proof");
    check_result_free(&r);
    history_free(part_of);
}

static void agree_with_the_definitions(void **state) {
    uint32_t count = rounds(20000);
    for (size_t i = 0; i < sizeof subjects / sizeof *subjects; i++) {
        const struct subject *s = &subjects[i];
        struct world w = {};
        uint32_t wrong = 0, right = 0;
        prng_seed(&w.p, first_seed() + 7, i);
        /* For one subject, only about one history in 20 is invalid, so it may need a few more rounds. */
        for (uint32_t round = 0; round < count || (wrong <= count / 20 && round < 2 * count); round++) {
            struct history *h = random_one(&w, s);
            struct check_result r;
            const struct check_options o = {.verdict_only = round % 16 != 0};
            s->check(h, &o, &r);
            bool expected = s->is_wrong(h);
            if (expected != (r.verdict == VERDICT_INVALID)) fail_judged(h, &r, expected ? "invalid" : "not invalid");
            if (expected && !o.verdict_only) expect_proof(s, h, &r);
            *(expected ? &wrong : &right) += r.verdict != VERDICT_UNKNOWN;
            check_result_free(&r);
            history_free(h);
        }
        assert_true(wrong > count / 20 && right > count / 20);
    }
}

struct example {
    check_function *check;
    enum verdict verdict;
    const char *says, *events; /* in EDN: their order counts */
};

static void expect_example(const struct example *x) {
    struct history *h = history_new();
    struct check_result r;
    struct error e;
    if (history_import(bytes_str(x->events), "example", FORMAT_EDN, h, nullptr, &e)) fail_msg("%s", e.text);
    x->check(h, nullptr, &r);
    result_require_evidence(&r);
    if (r.verdict != x->verdict || strcmp(r.detail, x->says) != 0) fail_judged(h, &r, x->says);
    check_result_free(&r);
    history_free(h);
}

static void expect_examples(const struct example *examples, size_t count) {
    for (size_t i = 0; i < count; i++) expect_example(&examples[i]);
}

#define EVENT(process, type, f, value) "{:process " #process " :type :" #type " :f :" #f " :value " value "}\n"
/* One operation after the other: invoked with the one value, ended ok with the other. */
#define OK(process, f, argument, result) EVENT(process, invoke, f, argument) EVENT(process, ok, f, result)
#define COUNT(examples) (sizeof(examples) / sizeof *(examples))

#define INSERT_BOTH(a, b) EVENT(0, invoke, insert, a) EVENT(1, invoke, insert, b)

static void one_of_two_inserts_succeeds(void **state) {
    static const struct example examples[] = {
        {check_write_skew, VERDICT_VALID, "at most one insert succeeded for each key: 1 key",
         INSERT_BOTH("[7 [1 nil]]", "[7 [nil 2]]") EVENT(0, ok, insert, "[7 [1 nil]]")
             EVENT(1, fail, insert, "[7 [nil 2]]")},
        {check_write_skew, VERDICT_INVALID, "inserts 0 and 1 for key 7 both succeeded, so neither saw the other's row",
         INSERT_BOTH("[7 [1 nil]]", "[7 [nil 2]]") EVENT(0, ok, insert, "[7 [1 nil]]")
             EVENT(1, ok, insert, "[7 [nil 2]]")},
        {check_write_skew, VERDICT_INVALID, "key x: inserts 0 and 1 both succeeded, so neither saw the other's row",
         "{:process 0 :type :invoke :f :insert :key :x :value [1 nil]}\n{:process 0 :type :ok :f :insert :key :x}\n"
         "{:process 0 :type :invoke :f :insert :key :x :value [nil 2]}\n{:process 0 :type :ok :f :insert :key :x}\n"},
        {check_write_skew, VERDICT_VALID, "at most one insert succeeded for each key: 1 key",
         OK(0, insert, "[7 [1 nil]]", "[7 [1 nil]]") OK(1, insert, "[7 [nil 2]]", "false")},
        {check_write_skew, VERDICT_UNKNOWN,
         "nothing could be checked: there were no keys with a successful and a failed insert to judge",
         INSERT_BOTH("[7 [1 nil]]", "[7 [nil 2]]") EVENT(0, ok, insert, "[7 [1 nil]]")
             EVENT(1, info, insert, "[7 [nil 2]]")},
        {check_write_skew, VERDICT_UNKNOWN, "operation 0 has a value that is neither [key, [id, null]] nor [id, null]",
         OK(0, insert, "5", "5")},
    };
    expect_examples(examples, COUNT(examples));
}

static void rows_appear_in_the_order_of_their_inserts(void **state) {
    static const struct example examples[] = {
        {check_sequential_writes, VERDICT_VALID, "no read found a row without the rows inserted before it: 1 read",
         OK(0, write, "12", "12") OK(1, read, "12", "[12 [nil \"12_1\" \"12_0\"]]")},
        {check_sequential_writes, VERDICT_INVALID,
         "read 1 found \"12_2\", but row 2 is missing, although it had been inserted earlier",
         OK(0, write, "12", "12") OK(1, read, "12", "[12 [\"12_2\" nil \"12_0\"]]")},
        {check_sequential_writes, VERDICT_UNKNOWN,
         "nothing could be checked: there were no reads of a row and an older one to judge",
         OK(0, write, "12", "12") OK(1, read, "12", "[12 [nil nil \"12_0\"]]") OK(1, read, "12", "[12 [nil]]")},
        {check_sequential_writes, VERDICT_UNKNOWN, "operation 1 did not return [k, [row or null, ...]]",
         OK(0, write, "12", "12") OK(1, read, "12", "5")},
        {check_sequential_writes, VERDICT_UNKNOWN, "operation 1 is `drop`, which this check does not know",
         OK(0, write, "12", "12") OK(1, drop, "12", "12")},
    };
    expect_examples(examples, COUNT(examples));
}

static void a_write_is_seen_with_those_before_it(void **state) {
    static const struct example examples[] = {
        {check_causal_reverse, VERDICT_VALID,
         "every read that saw a write also saw all writes that preceded it: 1 read",
         OK(0, write, "1", "1") OK(0, write, "2", "2") OK(1, read, "nil", "[1]") OK(1, read, "nil", "#{1 2}")},
        {check_causal_reverse, VERDICT_INVALID,
         "read 2 saw 2 but not 1, although write 0 had ended before write 1 began",
         OK(0, write, "1", "1") OK(0, write, "2", "2") OK(1, read, "nil", "[2]")},
        {check_causal_reverse, VERDICT_UNKNOWN,
         "nothing could be checked: there were no reads of a write that followed another to judge",
         EVENT(0, invoke, write, "1") EVENT(1, invoke, write, "2") EVENT(1, ok, write, "2") EVENT(0, ok, write, "1")
             OK(1, read, "nil", "[2]")},
        {check_causal_reverse, VERDICT_INVALID, "key 5: read 1 saw 3, which nobody wrote",
         OK(0, write, "[5 1]", "[5 1]") OK(1, read, "[5 nil]", "[5 [1 3]]")},
        {check_causal_reverse, VERDICT_INVALID, "read 1 saw 3, but write 0 of it failed",
         EVENT(0, invoke, write, "3") EVENT(0, fail, write, "3") OK(1, read, "nil", "[3]")},
        {check_causal_reverse, VERDICT_INVALID, "read 0 saw 3 before write 1 of it began",
         OK(1, read, "nil", "[3]") OK(0, write, "3", "3")},
        {check_causal_reverse, VERDICT_UNKNOWN, "operation 1 is a read that did not return a list",
         OK(0, write, "3", "3") OK(1, read, "nil", "3")},
        {check_causal_reverse, VERDICT_UNKNOWN, "operation 1 returned elements that are neither numbers nor strings",
         OK(0, write, "3", "3") OK(1, read, "nil", "[{:id 3}]")},
    };
    expect_examples(examples, COUNT(examples));
}

static void values_grow_with_the_databases_time(void **state) {
    static const struct example examples[] = {
        {check_monotonic, VERDICT_VALID, "values grow with time, and the last read has all of them: 2 values",
         OK(0, add, "nil", "[1 100]") OK(0, add, "nil", "[2 200]") OK(1, read, "nil", "[[2 200] [1 100]]")},
        {check_monotonic, VERDICT_INVALID,
         "read 0 returned [2,100] and [1,200], but the value with the later time must be greater",
         OK(1, read, "nil", "[[1 200] [2 100]]")},
        {check_monotonic, VERDICT_INVALID, "read 0 returned [1,100] and [1,200], the same value twice",
         OK(1, read, "nil", "[[1 100] [1 200]]")},
        {check_monotonic, VERDICT_INVALID,
         "operation 0 returned [1,100], but it is missing from the last read (operation 2)",
         OK(0, add, "nil", "[1 100]") OK(0, add, "nil", "[2 200]") OK(1, read, "nil", "[[2 200]]")},
        {check_monotonic, VERDICT_INVALID,
         "operation 1 returned [1,100], but another add returned the same value (operation 0)",
         OK(0, add, "nil", "[1 100]") OK(0, add, "nil", "[1 100]") OK(1, read, "nil", "[[1 100]]")},
        {check_monotonic, VERDICT_INVALID,
         "operation 0 returned [1,100], but the value has a different time in the last read (operation 1)",
         OK(0, add, "nil", "[1 100]") OK(1, read, "nil", "[[1 101]]")},
        {check_monotonic, VERDICT_UNKNOWN,
         "operations without a key: no read started after the last acknowledged adds, so nothing shows whether they "
         "persisted",
         OK(1, read, "nil", "[]") OK(0, add, "nil", "[1 100]")},
        {check_monotonic, VERDICT_UNKNOWN, "operations without a key: the elements were never read",
         OK(0, add, "nil", "[1 100]")},
        {check_monotonic, VERDICT_UNKNOWN, "operation 0 returned an element that is not a list [value, time, ...]",
         OK(0, add, "7", "7") OK(1, read, "nil", "[[1 100]]")},
        {check_monotonic, VERDICT_UNKNOWN, "operation 1 is a read that did not return a list",
         OK(0, add, "nil", "[1 100]") OK(1, read, "nil", "5")},
    };
    expect_examples(examples, COUNT(examples));
}

#define ROW(value, time) "{:val " #value ", :sts " time ", :node 2, :tb 0}"

/* Jepsen's test of CockroachDB records rows as maps, and times of 96 bits. */
static void large_times_are_compared_as_numbers(void **state) {
    static const struct example examples[] = {
        {check_monotonic, VERDICT_VALID, "values grow with time, and the last read has all of them: 4 values",
         OK(0, add, "0", ROW(1, "\"14800000000000000001234567891\""))
             OK(1, read, "nil",
                "[" ROW(0, "99") ROW(1, "14800000000000000001234567891N") ROW(2, "14800000000000000001234567892N")
                    ROW(3, "14800000000000000001234567892.5M") "]")},
        {check_monotonic, VERDICT_INVALID,
         "read 0 returned [[\"node\",2],[\"sts\",900],[\"tb\",0],[\"val\",2]] and "
         "[[\"node\",2],[\"sts\",\"14800000000000000001234567891N\"],[\"tb\",0],[\"val\",1]], but the value with the "
         "later time must be greater",
         OK(1, read, "nil", "[" ROW(1, "14800000000000000001234567891N") ROW(2, "900") "]")},
    };
    expect_examples(examples, COUNT(examples));
}

static void limits_are_kept(void **state) {
    static const struct bench_shape shape = {.ops = 20000, .clients = 10, .keys = 1};
    static const struct {
        struct history *(*make)(const struct bench_shape *shape, uint64_t seed);
        check_function *check;
    } rows[] = {
        {bench_write_skew, check_write_skew},
        {bench_monotonic, check_monotonic},
        {bench_causal_reverse, check_causal_reverse},
    };
    for (size_t i = 0; i < COUNT(rows); i++) {
        const struct check_options o = {.memory_bytes_max = 200000};
        struct history *h = rows[i].make(&shape, 1);
        struct check_result r;
        rows[i].check(h, &o, &r);
        if (r.verdict != VERDICT_UNKNOWN || strcmp(r.detail, "the memory limit was reached") != 0)
            fail_msg("%s: %s", r.name, r.detail);
        check_result_free(&r);
        history_free(h);
    }
}

static const struct checker *guess(const char *events) {
    struct history *h = history_new();
    struct error e;
    if (history_import(bytes_str(events), "example", FORMAT_EDN, h, nullptr, &e)) fail_msg("%s", e.text);
    const struct checker *c = checker_guess(h, false);
    history_free(h);
    return c;
}

static void histories_of_other_objects_are_left_to_their_checks(void **state) {
    assert_string_equal(guess(OK(0, insert, "5", "5") OK(0, insert, "6", "6"))->name, "priority-queue");
    assert_string_equal(guess(OK(0, write, "5", "5") OK(0, read, "nil", "5"))->name, "register");
    assert_string_equal(guess(OK(0, add, "5", "5") OK(0, read, "nil", "[5]"))->name, "set-full");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(agree_with_the_definitions),
        cmocka_unit_test(one_of_two_inserts_succeeds),
        cmocka_unit_test(rows_appear_in_the_order_of_their_inserts),
        cmocka_unit_test(a_write_is_seen_with_those_before_it),
        cmocka_unit_test(values_grow_with_the_databases_time),
        cmocka_unit_test(large_times_are_compared_as_numbers),
        cmocka_unit_test(limits_are_kept),
        cmocka_unit_test(histories_of_other_objects_are_left_to_their_checks),
    };
    checks_use_work_clock(true);
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
