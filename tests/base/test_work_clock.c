/* With the work clock, a check that reaches its time limit gets equally far, however slow the machine is. */
/* Tier: check */
#include "checkers/internal.h"
#include "checkers/work_clock.h"
#include "tests/checkers/check_histories.h"

#include <setjmp.h>
#include <stdarg.h>
#include <unistd.h>

#include <cmocka.h>

struct machine {
    uint32_t steps;
    useconds_t first_step_us;
};

static int initial(void *context, uint64_t deadline_ns, uint64_t memory_bytes_max, uint32_t *state, struct error *e) {
    *state = 0;
    return 0;
}

/* Every order of the operations leads to a state of its own, and none explains a read. */
static enum step_answer step(void *context, uint32_t state, const struct history *h, uint32_t op, uint32_t *next,
                             struct error *e) {
    struct machine *m = context;
    if (m->steps++ == 0) usleep(m->first_step_us);
    *next = m->steps;
    return h->f[op] == OP_READ ? STEP_REFUSED : STEP_TAKEN;
}

static uint64_t memory_bytes(void *context) {
    return 0;
}

static uint32_t steps_until_the_limit(useconds_t first_step_us) {
    struct machine machine = {.first_step_us = first_step_us};
    struct step_model model = {"slow", &machine, .initial = initial, .step = step, .memory_bytes = memory_bytes};
    struct history *h = history_new();
    for (uint32_t i = 0; i < 20; i++)
        add_op(h, i, i, 100, i ? OP_WRITE : OP_READ, "x", VALUE_OF_INT(i), OP_OK, VALUE_OF_NIL);
    struct check_result r;
    checks_use_work_clock(true);
    check_steps(h, &model, &(struct check_options){.deadline_ms = 5}, &r);
    checks_use_work_clock(false);
    assert_int_equal(r.verdict, VERDICT_UNKNOWN);
    check_result_free(&r);
    history_free(h);
    return machine.steps;
}

static void a_slow_machine_gets_as_far_as_a_fast_one(void **state) {
    uint32_t steps = steps_until_the_limit(0);
    assert_true(steps > 100);
    assert_int_equal(steps_until_the_limit(50000), steps);
}

static void a_stopped_clock_reaches_no_time_limit(void **state) {
    checks_stop_clock();
    struct budget b = budget_of(&(struct check_options){.deadline_ms = 1});
    usleep(20000);
    for (uint32_t i = 0; i < 1000; i++) assert_false(budget_spent_now(&b));
    checks_use_work_clock(false);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_slow_machine_gets_as_far_as_a_fast_one),
                                       cmocka_unit_test(a_stopped_clock_reaches_no_time_limit)};
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
