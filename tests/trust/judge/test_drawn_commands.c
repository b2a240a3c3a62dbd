/* The check `tests` agrees with its definition in harness/run/judge/test_commands.c on generated facts. The
 * reference counts in ticks of 0.1 s, so ties are frequent. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "harness/run/judge/judge.h"
#include "tests/support.h"

#define TICK_NS LATE_WINDOW_NS
enum { TABLES = 20000, EXECUTIONS_MAX = 4, HEALED = 6, SETTLE = 3, START_LIMIT = 4, TICKS = 20 };

struct table {
    struct facts f;
    struct test_execution list[EXECUTIONS_MAX];
    struct test_failure failures[3 * EXECUTIONS_MAX];
    bool has_unlisted[EXECUTIONS_MAX], has_unreadable[EXECUTIONS_MAX];
    uint64_t late_ns[TICKS];
    bool is_late[TICKS], had_fault[TICKS];
};

static struct test_execution draw_execution(struct prng *r, uint32_t text) {
    struct test_execution x = {.name = text, .op = UINT32_MAX, .output = text};
    x.phase = (uint8_t)prng_below(r, 3);
    x.start_ns = (prng_below(r, HEALED) + (x.phase == TESTS_AFTER ? HEALED : 0)) * TICK_NS;
    x.end_ns = x.start_ns + prng_below(r, 5) * TICK_NS;
    x.node = prng_below(r, 2) ? 0 : NODE_NONE;
    x.end = prng_below(r, 2) ? TEST_EXITED : (uint8_t)prng_below(r, 4);
    x.status = prng_below(r, 3) == 0;
    x.tolerates_faults = x.phase != TESTS_BEFORE && prng_below(r, 3) == 0;
    x.is_driver = prng_below(r, 2);
    x.is_final_check = x.phase == TESTS_AFTER && !x.tolerates_faults && !x.is_driver;
    x.has_assertions = prng_below(r, 2);
    x.broken = x.has_assertions && prng_below(r, 10) == 0 ? text : NO_STRING;
    x.unreadable = prng_below(r, 20) == 0 ? text : NO_STRING;
    x.skipped = test_passed(&x) && prng_below(r, 4) == 0 ? "a test" : nullptr;
    return x;
}

/* An item of the list is a part of the message in any letter case, or the whole name of the test. Even an execution
 * that passed or was killed may have reported failures. Nothing allows a report that is unreadable. */
static void draw_failures(struct table *t, struct history *h, struct prng *r) {
    static const char *allowed[] = {"timed out", "test_a", nullptr};
    static const struct {
        const char *test, *message;
        bool is_listed;
    } kinds[] = {{"test_a", "wrong", true}, {nullptr, "Read Timed Out.", true}, {"test_ab", "wrong", false}};
    struct test_events *events = &t->f.tests.events;
    events->failures = t->failures;
    events->has_allowed = prng_below(r, 3);
    events->allowed = allowed;
    events->allowed_count = events->has_allowed ? 2 : 0;
    for (uint32_t i = 0; i < events->count; i++) {
        bool has_failed = t->list[i].end == TEST_EXITED && t->list[i].status;
        bool reports = has_failed || (t->list[i].end <= TEST_KILLED && prng_below(r, 8) == 0);
        for (uint64_t left = 1 + prng_below(r, 2); left && reports; left--) {
            uint64_t kind = prng_below(r, 3);
            uint32_t test = kinds[kind].test ? history_intern(h, kinds[kind].test) : NO_STRING;
            t->failures[events->failures_count++] =
                (struct test_failure){i, test, history_intern(h, kinds[kind].message)};
            t->has_unlisted[i] |= events->has_allowed && !kinds[kind].is_listed;
        }
        if (!has_failed || prng_below(r, 4)) continue;
        t->failures[events->failures_count++] =
            (struct test_failure){i, NO_STRING, history_intern(h, "timed out"), TEST_REPORT_UNREADABLE};
        t->has_unreadable[i] = events->has_allowed;
    }
}

static void draw_table(struct table *t, struct history *h, struct prng *r) {
    history_clear(h);
    *t = (struct table){.f = {.history = h, .nodes = 1, .late.start_ns = t->late_ns}};
    t->f.recovery = (struct recovery_facts){.healed_ns = HEALED * TICK_NS, .limit_ns = SETTLE * TICK_NS};
    t->f.exits.looks_inside = prng_below(r, 5);
    t->f.load.min_ops = prng_below(r, 4) ? 1 : 2;
    for (uint64_t tick = 0; tick < TICKS; tick++) {
        if (tick < HEALED && prng_below(r, 4) == 0) history_fault_start(h, tick * TICK_NS, "kill", "n1", "#000000");
        t->had_fault[tick] = h->faults_count > 0;
        t->is_late[tick] = prng_below(r, 5) == 0;
        if (t->is_late[tick]) t->late_ns[t->f.late.count++] = tick * TICK_NS;
    }

    t->f.tests = (struct test_facts){true, {t->list, prng_below(r, EXECUTIONS_MAX + 1), .commands = 1}};
    t->f.tests.events.start_limit_ns = START_LIMIT * TICK_NS;
    t->f.tests.events.finished = prng_below(r, 10);
    for (size_t i = 0; i < t->f.tests.events.count; i++) t->list[i] = draw_execution(r, history_intern(h, "text"));
    draw_failures(t, h, r);
}

static enum verdict reference(const struct table *t) {
    bool unknown = !t->f.tests.events.finished, inside = t->f.exits.looks_inside;
    uint32_t evidence = 0, drivers = 0, idle_drivers = 0;
    for (const struct test_execution *x = t->list; x < t->list + t->f.tests.events.count; x++) {
        uint64_t start = x->start_ns / TICK_NS, end = x->end_ns / TICK_NS, calm = 0, late = 0;
        for (uint64_t tick = HEALED; tick < start; tick++) calm += !t->is_late[tick];
        for (uint64_t tick = start; tick < end; tick++) late += t->is_late[tick];
        const bool by_phase[] = {false, !t->had_fault[end], calm >= SETTLE};
        bool has_failed = x->end == TEST_TIMED_OUT || (x->end == TEST_EXITED && x->status);
        bool must_pass = x->tolerates_faults || by_phase[x->phase];
        bool is_disturbed = x->is_driver && x->phase != TESTS_BEFORE && t->had_fault[end] && !must_pass;

        if (inside && x->broken != NO_STRING) return VERDICT_INVALID;
        if (must_pass && x->end == TEST_EXITED && x->status) return VERDICT_INVALID;
        if (must_pass && x->end == TEST_TIMED_OUT) {
            if (late <= end - start - late) return VERDICT_INVALID;
            unknown = true;
        }
        if (is_disturbed && t->has_unlisted[x - t->list]) return VERDICT_INVALID;
        unknown |= is_disturbed && t->has_unreadable[x - t->list];
        unknown |= x->phase == TESTS_BEFORE && start >= START_LIMIT && has_failed;
        unknown |= x->end == TEST_NOT_STARTED && !(x->node == 0 && x->phase == TESTS_MAIN && t->had_fault[end]);
        unknown |= x->is_final_check && has_failed;
        unknown |= inside && x->unreadable != NO_STRING;
        const struct test_execution *last = t->list + t->f.tests.events.count - 1;
        while (last->node != x->node) last--;
        unknown |= last->phase == TESTS_AFTER && last->skipped;
        bool counts =
            x->phase != TESTS_BEFORE && ((x->end == TEST_EXITED && !x->status) || (inside && x->has_assertions));
        evidence += counts;
        drivers += x->is_driver;
        idle_drivers += x->is_driver && !counts;
    }
    unknown |= drivers && idle_drivers == drivers;
    return unknown || evidence < t->f.load.min_ops ? VERDICT_UNKNOWN : VERDICT_VALID;
}

static void the_judge_agrees_with_the_reference(void **state) {
    (void)state;
    static struct table t;
    struct history *h = history_new();
    uint32_t counts[VERDICT_INVALID + 1] = {};
    for (uint64_t seed = first_seed(); seed < first_seed() + TABLES; seed++) {
        struct prng r;
        prng_seed(&r, seed, 0);
        draw_table(&t, h, &r);
        struct check_result result = tests_check(&t.f);
        if (result.verdict != reference(&t))
            fail_msg("seed %lu is %s: %s", seed, verdict_name(reference(&t)), result.detail);
        counts[result.verdict]++;
        check_result_free(&result);
    }
    for (size_t i = 0; i <= VERDICT_INVALID; i++) assert_in_range(counts[i], TABLES / 10, TABLES);
    history_free(h);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_judge_agrees_with_the_reference)};
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
