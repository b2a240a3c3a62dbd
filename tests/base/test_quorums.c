/* The quorums of targets, against properties that are checked for all sets of nodes. */
/* Tier: check */
#include "base/cluster/shape.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { NODES = 7 };

static const struct services no_services;
static const struct shape no_shape;

/* This is what quorums are for. And they must be no larger than that requires. */
static void two_quorums_share_a_correct_node(void **state) {
    for (uint32_t nodes = 1; nodes <= NODES; nodes++) {
        for (uint32_t f = 0; 3 * f < nodes; f++) {
            struct quorums q = quorums_of_target(&no_shape, &no_services, nodes, f);
            uint32_t all = first_nodes(nodes), least_shared = nodes;
            for (uint32_t a = 0; a <= all; a++)
                for (uint32_t b = 0; b <= all; b++)
                    if (quorums_can_serve(&q, all, a) && quorums_can_serve(&q, all, b) &&
                        mask_count(a & b) < least_shared)
                        least_shared = mask_count(a & b);
            assert_in_range(least_shared, f + 1, f + 2);
            assert_true(quorums_survive(&q, all, first_nodes(f)));
        }
    }
}

static void seven_byzantine_nodes_do_not_survive_the_loss_of_three(void **state) {
    struct quorums crash = quorums_of_target(&no_shape, &no_services, 7, 0);
    struct quorums byzantine = quorums_of_target(&no_shape, &no_services, 7, 2);
    assert_true(quorums_survive(&crash, first_nodes(7), 0x70));
    assert_false(quorums_survive(&byzantine, first_nodes(7), 0x70));
}

static void only_the_current_voters_count(void **state) {
    struct quorums q = quorums_of_target(&no_shape, &no_services, 3, 0);
    assert_true(quorums_can_serve(&q, 0x1c, 0x18));
    assert_false(quorums_can_serve(&q, 0x1c, 0x07));
    assert_false(quorums_can_serve(&q, 0, UINT32_MAX));
}

static void each_service_needs_its_own_majority(void **state) {
    const struct services all = {{{"job", 0x01, .once = true}, {"db", 0x02}, {"app", 0x1c}}, 3};
    struct quorums q = quorums_of_target(&no_shape, &all, 5, 0);
    for (uint32_t lost = 0; lost < 0x20; lost++)
        assert_int_equal(quorums_survive(&q, 0x1e, lost), !(lost & 0x02) && mask_count(lost & 0x1c) <= 1);
}

static void a_declared_shape_decides_who_can_serve(void **state) {
    const struct shape primary = {{{.voters = 1}}, 1}, synchronous = {{{.required = 1}}, 1};
    const struct shape any = {{{.quorum = 1}}, 1};
    struct quorums of_primary = quorums_of_target(&primary, &no_services, 3, 0);
    struct quorums of_synchronous = quorums_of_target(&synchronous, &no_services, 3, 0);
    struct quorums of_any = quorums_of_target(&any, &no_services, 3, 0);
    for (uint32_t set = 0; set <= 7; set++) {
        assert_int_equal(quorums_can_serve(&of_primary, 7, set), set & 1);
        assert_int_equal(quorums_can_serve(&of_synchronous, 7, set), set & 1 && set & 6);
        assert_int_equal(quorums_can_serve(&of_any, 7, set), set != 0);

        assert_int_equal(quorums_survive(&of_primary, 7, set), set == 0 || set == 2 || set == 4);
        assert_int_equal(quorums_survive(&of_any, 7, set), mask_count(set) <= 1);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(two_quorums_share_a_correct_node),
        cmocka_unit_test(seven_byzantine_nodes_do_not_survive_the_loss_of_three),
        cmocka_unit_test(only_the_current_voters_count),
        cmocka_unit_test(each_service_needs_its_own_majority),
        cmocka_unit_test(a_declared_shape_decides_who_can_serve),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
