/* The links of the library's faults in a cluster of five nodes and four vacant places. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/cluster/members.h"
#include "tests/harness/script/script_support.h"

enum { FOUNDERS = 5, PLACES = 9, FOUNDER_MASK = 0x1f, SPARE_MASK = 0x1e0, PLACE_MASK = 0x1ff, SEEDS = 10 };

static struct fault_spec started(const char *fault, uint64_t seed) {
    char *text = xformat("return { spares = 4, workload = register {}, nemesis = function(c) c:start(%s) end,"
                         "network = { regions = { names = { 'a', 'b' }, placement = { 1, 1, 2, 2, 2 },"
                         "rtt = { { 0.001, 0.002 }, { 0.002, 0.001 } } } } }",
                         fault);
    struct error e = {""};
    struct script *s = load_text(text, &(struct script_options){.seed = seed}, &e);
    struct quiet_world *w = quiet_world_new(PLACES);
    struct history *h = history_new();
    w->base.activity.vacant = w->base.roster.non_voters = w->base.roster.non_members = SPARE_MASK;
    if (!s || quiet_world_start(w, s, h, &e) || quiet_world_run(w, s, NS_PER_MS, &e)) fail_msg("%s", e.text);
    assert_int_equal(w->faults_count, 1);
    struct fault_spec spec = w->faults[0].spec;
    script_free(s);
    history_free(h);
    quiet_world_free(w);
    free(text);
    return spec;
}

/* Returns a founder that has the same links as the spare place, in both directions, or FOUNDERS if there is none. */
static uint32_t twin_of(const struct fault_spec *f, uint32_t spare) {
    for (uint32_t founder = 0; founder < FOUNDERS; founder++) {
        bool same = f->links[founder] == f->links[spare];
        for (uint32_t from = 0; from < PLACES; from++)
            same &= (f->links[from] >> founder & 1) == (f->links[from] >> spare & 1);
        if (same) return founder;
    }
    return FOUNDERS;
}

static void a_partition_puts_each_vacant_place_on_a_side(void **state) {
    static const char *const faults[] = {"partition.halves()",
                                         "partition.one()",
                                         "partition.ring()",
                                         "partition.bridge()",
                                         "partition.isolate('minority', { clients = true })",
                                         "partition.majority_minority()",
                                         "partition.region()",
                                         "partition.groups { { 1 }, { 2, 3 } }"};
    for (size_t i = 0; i < sizeof faults / sizeof *faults; i++) {
        for (uint64_t seed = 1; seed <= SEEDS; seed++) {
            struct fault_spec f = started(faults[i], seed);
            EACH_PLACE(spare, SPARE_MASK) {
                if (twin_of(&f, spare) == FOUNDERS || !(f.links[spare] & FOUNDER_MASK))
                    fail_msg("%s, seed %lu: n%u is on no side", faults[i], seed, spare + 1);
            }
        }
    }
}

static void an_isolated_node_reaches_no_new_node_unless_it_is_named(void **state) {
    assert_int_equal(started("partition.isolate(1)", 1).links[0], PLACE_MASK & ~0x1);
    assert_int_equal(started("partition.isolate { 1, 6 }", 1).links[0], PLACE_MASK & ~0x21);
    assert_int_equal(started("partition.one_way(1, 'all')", 1).links[0], PLACE_MASK & ~0x1);
}

static void faults_of_all_links_include_the_vacant_places(void **state) {
    struct fault_spec all = started("network.loss {}", 1), one = started("network.delay { nodes = 2 }", 1);
    EACH_PLACE(place, PLACE_MASK) {
        assert_int_equal(all.links[place], PLACE_MASK & ~(1u << place));
        assert_int_equal(one.links[place], place == 1 ? PLACE_MASK & ~0x2 : 0x2);
    }
}

static void selections_of_nodes_leave_the_vacant_places_out(void **state) {
    assert_int_equal(started("process.kill('all')", 1).nodes, FOUNDER_MASK);
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        uint32_t majority = started("process.kill('majority')", seed).nodes;
        assert_int_equal(mask_count(majority), 3);
        assert_int_equal((majority | started("process.kill('random')", seed).nodes) & SPARE_MASK, 0);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_partition_puts_each_vacant_place_on_a_side),
        cmocka_unit_test(an_isolated_node_reaches_no_new_node_unless_it_is_named),
        cmocka_unit_test(faults_of_all_links_include_the_vacant_places),
        cmocka_unit_test(selections_of_nodes_leave_the_vacant_places_out),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
