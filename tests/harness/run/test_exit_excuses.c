/* Which deliveries and states excuse an exit, on tables of facts. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "harness/run/judge/facts.h"

#define S NS_PER_S

/* The fault lasts from 10 s to 20 s, and its delivery reaches n1 at 12 s. n1 also loses power at 50 s. */
static bool is_excused(enum delivery_kind kind, uint64_t amount_ns, struct node_exit x) {
    struct history *h = history_new();
    history_fault_end(h, history_fault_start(h, 10 * S, "fault", "", "#000000"), 20 * S, 1, 1);
    history_fault_end(h, history_fault_start(h, 50 * S, "power loss", "", "#000000"), 51 * S, 1, 1);
    struct delivery deliveries[] = {{12 * S, 12 * S, amount_ns, .kind = (uint8_t)kind},
                                    {50 * S, 50 * S, .fault = 1, .kind = DELIVERY_POWER_LOSS}};
    struct facts f = {h, .exits = {.deliveries = deliveries, .deliveries_count = 2, .may_exit_joining = true}};
    x.subject = (uint8_t)subject_of_exit(&x);
    bool excused = exit_excuse(&f, &x);
    history_free(h);
    return excused;
}

static void each_cause_has_its_time_its_nodes_and_its_subjects(void **state) {
    static const struct {
        enum delivery_kind kind;
        bool starting, for_peers, for_io;
        uint64_t amount_ns, from_ns, until_ns;
    } rows[] = {
        {DELIVERY_WRITE_ERROR, false, false, true, 0, 12 * S, 25 * S},
        {DELIVERY_WRITE_ERROR, true, false, true, 0, 12 * S, UINT64_MAX},
        {DELIVERY_READ_ERROR, false, false, true, 0, 12 * S, 25 * S},
        {DELIVERY_STALL, false, false, false, S, 12 * S, 26 * S},
        {DELIVERY_STALL, false, false, false, 11 * NS_PER_MS, 12 * S, 25 * S},
        {DELIVERY_STALL, false, false, false, 10 * NS_PER_MS, UINT64_MAX, 0},
        {DELIVERY_WRONG_CLOCK, false, true, false, S, 12 * S, 25 * S},
        {DELIVERY_BAD_DATA, false, false, true, 0, 12 * S, UINT64_MAX},
        {DELIVERY_FALSE_SYNC, false, false, true, 0, 50 * S, UINT64_MAX},
        {DELIVERY_KILL, true, false, false, 0, 12 * S, UINT64_MAX},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        for (uint64_t at = 0; at < 70 * S; at += S / 2) {
            bool in_time = rows[i].from_ns <= at && at <= rows[i].until_ns;
            struct node_phase phase = {.starting = rows[i].starting};
            const struct node_exit exits[] = {{at, 0, .phase = phase},
                                              {at, 1, .phase = phase},
                                              {at, 0, SIGBUS, .phase = phase},
                                              {at, 0, SIGFPE, .phase = phase},
                                              {at, 0, SIGSEGV, .phase = phase}};
            const bool wanted[] = {in_time, in_time && rows[i].for_peers, in_time && rows[i].for_io,
                                   in_time && rows[i].for_io, false};
            for (size_t k = 0; k < sizeof exits / sizeof *exits; k++)
                if (is_excused(rows[i].kind, rows[i].amount_ns, exits[k]) != wanted[k])
                    fail_msg("row %zu, exit %zu at %lu ns", i, k, at);
        }
    }
}

static void a_member_may_exit_while_it_joins_or_leaves(void **state) {
    assert_true(is_excused(DELIVERY_KILL, 0, (struct node_exit){.status = 1, .phase.joining = true}));
    assert_false(is_excused(DELIVERY_KILL, 0, (struct node_exit){.signal = SIGABRT, .phase.joining = true}));
    assert_true(is_excused(DELIVERY_KILL, 0, (struct node_exit){.signal = SIGABRT, .phase.leaving = true}));
    assert_false(is_excused(DELIVERY_KILL, 0, (struct node_exit){.signal = SIGSEGV, .phase.leaving = true}));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_cause_has_its_time_its_nodes_and_its_subjects),
        cmocka_unit_test(a_member_may_exit_while_it_joins_or_leaves),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
