/* A check that runs out of time has accepted nothing and rejected nothing, and keeps a violation that it has proved.
 * Every check of the registry judges random histories, and is stopped at each of its first looks at the clock. */
/* Tier: check */
#include "checkers/checkers.h"
#include "checkers/work_clock.h"
#include "tests/checkers/check_histories.h"
#include "tests/checkers/hostile.h"
#include "tests/support.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define TICK_NS (25 * NS_PER_US) /* the work between two looks at the clock */
#define TICKS_MAX 400u
#define UNLIMITED (1000 * TICKS_MAX)

struct trial {
    const struct checker *checker;
    const char *consistency;
    struct history *h;
    bool chooses; /* as for a file without --model */
};

/* Sets *was_stopped, unless that is NULL. */
static enum verdict verdict_within(const struct trial *t, uint64_t ticks, bool verdict_only, bool *was_stopped) {
    struct check_result r;
    const struct check_options o = {.consistency = t->consistency, .verdict_only = verdict_only};
    checks_allow_work(ticks * TICK_NS);
    (t->chooses ? check_chosen : checker_check)(t->checker, t->h, &o, &r);
    bool stopped = checks_end_allowance();
    if (was_stopped) *was_stopped = stopped;
    enum verdict verdict = r.verdict;
    check_result_free(&r);
    return verdict;
}

static void stop_at_each_step(const struct trial *t, uint64_t seed) {
    bool stopped, proved = false;
    enum verdict whole = verdict_within(t, UNLIMITED, true, &stopped);
    if (stopped || (whole == VERDICT_UNKNOWN && !t->chooses)) return; /* too hard, or malformed */
    stopped = true;
    for (uint32_t ticks = 0; stopped && ticks < TICKS_MAX; ticks += 1 + ticks / 16) {
        enum verdict brief = verdict_within(t, ticks, true, &stopped), full = verdict_within(t, ticks, false, nullptr);
        proved |= brief == VERDICT_INVALID && !t->chooses;
        bool is_wrong = (brief != VERDICT_UNKNOWN && brief != whole) || (full != VERDICT_UNKNOWN && full != whole);
        if (is_wrong || (proved && (brief != VERDICT_INVALID || full != VERDICT_INVALID)))
            fail_msg("%s %s, seed %llu: %s, but after %u steps %s, and %s with an explanation", t->checker->name,
                     t->consistency ? t->consistency : "", (unsigned long long)seed, verdict_name(whole), ticks,
                     verdict_name(brief), verdict_name(full));
    }
}

static struct history *random_history(const struct checker *c, struct prng *p) {
    struct hostile o = {.seed = prng_below(p, UINT32_MAX), .check = c->name, .functions = c->functions};
    o.ops = 10u << prng_below(p, 6);
    o.clients = (uint32_t)prng_between(p, 1, 5);
    o.keys = (uint32_t)prng_between(p, 1, 3);
    o.transaction_max = 4;
    o.reads_ppm = 500000;
    o.info_ppm = prng_below(p, 2) ? 0 : 20000;
    o.lies_ppm = prng_below(p, 2) ? 0 : 2000000 / o.ops;
    o.lists = strstr(c->name, "list") || strstr(c->name, "append") || strstr(c->name, "set");
    o.sums = strstr(c->name, "counter") != nullptr;
    o.write_once = strcmp(c->name, "long-fork") == 0;
    if (o.write_once) o.keys = o.ops;
    return hostile_history(&o);
}

static void a_stopped_check_gives_its_verdict_or_none(void **state) {
    static const char *const consistencies[] = {nullptr, "snapshot-isolation", "serializable", "sequential", "causal"};
    size_t count;
    const struct checker *all = checkers_all(&count);
    for (uint64_t seed = first_seed(); seed < first_seed() + rounds(100); seed++) {
        for (const struct checker *c = all; c < all + count; c++) {
            struct prng p;
            prng_seed(&p, seed, hash_bytes(bytes_str(c->name), 0));
            struct trial t = {c, c->takes_consistency ? consistencies[seed % 5] : nullptr, random_history(c, &p)};
            stop_at_each_step(&t, seed);
            history_free(t.h);
        }
    }
}

/* The tokens fall, which `mutex` allows. The file suggests `fenced-mutex` too, which must get its say. */
static void a_stopped_rival_has_not_agreed(void **state) {
    struct trial t = {checker_find("mutex"), nullptr, history_new(), true};
    for (uint32_t i = 0; i < 2; i++) {
        add_op(t.h, 0, 10 * i, 10 * i + 1, history_function(t.h, "acquire"), "x", VALUE_OF_NIL, OP_OK,
               VALUE_OF_INT(9 - (int64_t)i));
        add_op(t.h, 0, 10 * i + 2, 10 * i + 3, history_function(t.h, "release"), "x", VALUE_OF_NIL, OP_OK,
               VALUE_OF_NIL);
    }
    assert_int_equal(verdict_within(&t, UNLIMITED, true, nullptr), VERDICT_UNKNOWN);
    stop_at_each_step(&t, 0);
    history_free(t.h);
}

/* The first read returns a value that nobody wrote. All consistency models find that at the same step. */
static void an_anomaly_counts_although_the_rest_is_unread(void **state) {
    struct trial committed = {checker_find("rw-register"), "read-committed", history_new()}, causal = committed;
    causal.consistency = "causal";
    for (uint32_t i = 0; i < 2000; i++)
        add_op(causal.h, 0, 2 * i, 2 * i + 1, OP_READ, "x", VALUE_OF_NIL, OP_OK, i ? VALUE_OF_NIL : VALUE_OF_INT(7));
    bool stopped = true;
    for (uint32_t ticks = 0; stopped; ticks++)
        assert_int_equal(verdict_within(&causal, ticks, true, nullptr),
                         verdict_within(&committed, ticks, true, &stopped));
    history_free(causal.h);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_anomaly_counts_although_the_rest_is_unread),
        cmocka_unit_test(a_stopped_check_gives_its_verdict_or_none),
        cmocka_unit_test(a_stopped_rival_has_not_agreed),
    };
    checks_stop_clock();
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
