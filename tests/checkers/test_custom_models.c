/* The shortcuts of the search must hold for any custom model. Here a model is a random table of transitions, and an
 * oracle tries every order of the operations. */
/* Tier: check */
#include "checkers/checkers.h"
#include "tests/checkers/check_histories.h"
#include "tests/checkers/check_results.h"
#include "tests/support.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define STATES 4u
#define KINDS 5u /* an operation's argument is its kind */
#define REFUSED STATES

struct table {
    uint32_t next[KINDS][STATES];
    uint32_t answers_left; /* then the model fails, as after a timeout */
};

/* Some kinds are like writes or reads, except perhaps in one state. A shortcut that took them for such would show. */
static struct table random_table(struct prng *p) {
    struct table t = {.answers_left = UINT32_MAX};
    for (uint32_t kind = 0; kind < KINDS; kind++) {
        uint32_t shape = (uint32_t)prng_below(p, 3), value = (uint32_t)prng_below(p, STATES);
        for (uint32_t s = 0; s < STATES; s++) {
            t.next[kind][s] = shape == 0 || s == value ? value : REFUSED;
            if (shape == 2 || prng_below(p, 6) == 0) t.next[kind][s] = (uint32_t)prng_below(p, STATES + 1);
        }
    }
    return t;
}

static enum step_answer step(void *context, uint32_t state, const struct history *h, uint32_t op, uint32_t *next,
                             struct error *e) {
    struct table *t = context;
    if (t->answers_left == 0) {
        error_set(e, "too late");
        return STEP_FAILED;
    }
    t->answers_left--;
    *next = t->next[h->argument[op].integer][state];
    return *next == REFUSED ? STEP_REFUSED : STEP_TAKEN;
}

static void print_state(void *context, uint32_t state, struct buffer *out) {
    buffer_printf(out, "%u", state);
}

static uint64_t memory_bytes(void *context) {
    return 0;
}

static struct check_result check(const struct history *h, struct table t, bool verdict_only) {
    const struct step_model m = {"table", &t, .step = step, .print_state = print_state, .memory_bytes = memory_bytes};
    struct check_result r;
    check_steps(h, &m, &(struct check_options){.verdict_only = verdict_only}, &r);
    return r;
}

/* No two events have the same time. */
static struct history *random_history(struct prng *p) {
    struct history *h = history_new();
    for (uint64_t op = 0, count = prng_between(p, 3, 10); op < count; op++)
        add_op(h, h->count, 100 * op, 100 * (op + prng_below(p, 3)) + op + 1, OP_WRITE, "x",
               VALUE_OF_INT((int64_t)prng_below(p, KINDS)), prng_below(p, 2) ? OP_OK : OP_INFO, VALUE_OF_NIL);
    return h;
}

/* Whether the operations in the mask `left` have an order from this state. */
static bool has_order(const struct history *h, const struct table *t, uint32_t state, uint32_t left) {
    uint64_t first_end_ns = UINT64_MAX;
    for (uint32_t op = 0; op < h->count; op++)
        if (left >> op & 1 && h->status[op] == OP_OK && h->complete_ns[op] < first_end_ns)
            first_end_ns = h->complete_ns[op];
    bool found = first_end_ns == UINT64_MAX;
    for (uint32_t op = 0; op < h->count && h->invoke_ns[op] < first_end_ns && !found; op++) {
        uint32_t next = t->next[h->argument[op].integer][state];
        found = left >> op & 1 && next != REFUSED && has_order(h, t, next, left & ~(1u << op));
    }
    return found;
}

static void agrees_with_the_oracle(void **state) {
    uint32_t valid = 0, count = rounds(400000);
    for (uint64_t seed = first_seed(); seed < first_seed() + count; seed++) {
        struct prng p;
        prng_seed(&p, seed, 0);
        struct table t = random_table(&p);
        struct history *h = random_history(&p);
        struct check_result r = check(h, t, true);
        if (r.verdict != (has_order(h, &t, 0, (1u << h->count) - 1) ? VERDICT_VALID : VERDICT_INVALID)) {
            print_history(h);
            fail_msg("seed %llu: %s: %s", (unsigned long long)seed, verdict_name(r.verdict), r.detail);
        }
        valid += r.verdict == VERDICT_VALID;
        check_result_free(&r);
        history_free(h);
    }
    assert_true(valid > count / 5 && valid < count - count / 5);
}

/* The model fails at each of its first steps in turn. That must never reverse the verdict, nor take back a violation
 * that the search has proved, nor make a counterexample of operations that have an order. */
static void a_model_that_fails_has_refused_nothing(void **state) {
    for (uint64_t seed = first_seed(); seed < first_seed() + rounds(20000); seed++) {
        struct prng p;
        prng_seed(&p, seed, 1);
        struct table t = random_table(&p);
        struct history *h = random_history(&p);
        bool is_valid = has_order(h, &t, 0, (1u << h->count) - 1);
        for (t.answers_left = 0; t.answers_left < KINDS * STATES; t.answers_left++) {
            struct check_result brief = check(h, t, true), r = check(h, t, false);
            uint32_t shown = 0;
            for (uint32_t i = 0; i < r.ops_count; i++) shown |= 1u << r.ops[i];
            assert_int_equal(r.verdict, brief.verdict);
            assert_int_not_equal(r.verdict, is_valid ? VERDICT_INVALID : VERDICT_VALID);
            if (r.verdict == VERDICT_INVALID && strstr(r.explanation, " alone ha") && has_order(h, &t, 0, shown))
                fail_msg("seed %llu, %u answers:\n%s", (unsigned long long)seed, t.answers_left, r.explanation);
            check_result_free(&brief);
            check_result_free(&r);
        }
        history_free(h);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(agrees_with_the_oracle),
        cmocka_unit_test(a_model_that_fails_has_refused_nothing),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
