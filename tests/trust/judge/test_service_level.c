/* The service-level checks agree with the reference judge on generated tables, and ignore what must not matter. */
/* Tier: ci */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "harness/run/judge/service/service.h"
#include "tests/trust/judge/reference.h"

static const enum service_kind kinds[] = {SERVICE_AVAILABLE,  SERVICE_MAJORITY_SERVES, SERVICE_MINORITY_REFUSES,
                                          SERVICE_NEW_LEADER, SERVICE_STABLE_LEADER,   SERVICE_LAG,
                                          SERVICE_CATCHES_UP, SERVICE_MESSAGES};
enum { CHECKS = sizeof kinds / sizeof *kinds };

struct trial { /* a table in all the forms that are judged */
    struct ticks ticks;
    struct history *histories[3];
    struct facts original, renumbered, with_slight_fault;
};

static void trial_open(struct trial *x, const struct table *t, uint64_t seed) {
    struct prng r;
    prng_seed(&r, seed, 1);
    for (int i = 0; i < 3; i++) x->histories[i] = history_new();
    x->ticks.table = t;
    if (!t->shape.count) ticks_of_table(t, &x->ticks);
    table_to_facts(t, x->histories[0], &x->original);

    struct table changed = *t;
    table_renumber(&changed, &r);
    table_to_facts(&changed, x->histories[1], &x->renumbered);

    changed = *t;
    table_add_slight_fault(&changed, &r);
    table_to_facts(&changed, x->histories[2], &x->with_slight_fault);
}

static void trial_close(struct trial *x) {
    for (int i = 0; i < 3; i++) history_free(x->histories[i]);
    arena_free(&x->original.arena);
    arena_free(&x->renumbered.arena);
    arena_free(&x->with_slight_fault.arena);
}

static struct judgement judge(const struct trial *x, const struct facts *f, const struct service_check *k) {
    struct check_result result = {};
    service_judge(f, k, &result);
    return judgement_of_result(result, x->ticks.table->tick_ns);
}

static struct judgement reference_by_majority(struct table t, const struct service_check *k) {
    struct ticks ticks;
    t.byzantine_quorum = 0;
    ticks_of_table(&t, &ticks);
    return reference_judge(&ticks, k);
}

static struct judgement reference(const struct trial *x, const struct service_check *k) {
    const struct table *t = x->ticks.table;
    if (t->byzantine_quorum && k->kind == SERVICE_MINORITY_REFUSES) return reference_by_majority(*t, k);
    return t->shape.count ? reference_judge_groups(t, k) : reference_judge(&x->ticks, k);
}

static bool passes(const struct trial *x, const struct service_check *k, enum outcome *outcome) {
    struct judgement j = judge(x, &x->original, k);
    *outcome = j.outcome;
    bool stays_invalid = j.outcome == IS_INVALID && !k->quiet_ns; /* even a slight fault ends a quiet time */
    return judgement_is(j, reference(x, k)) && judgement_is(j, judge(x, &x->renumbered, k)) &&
           (!stays_invalid || judge(x, &x->with_slight_fault, k).outcome == IS_INVALID);
}

struct failure {
    uint64_t seed;
    const struct service_check *check;
};

static bool still_fails(const struct table *t, const void *context) {
    const struct failure *failure = context;
    struct trial x;
    enum outcome outcome;
    trial_open(&x, t, failure->seed);
    bool fails = !passes(&x, failure->check, &outcome);
    trial_close(&x);
    return fails;
}

static void print_failure(const struct table *t, uint64_t seed, const struct service_check *k) {
    struct table small = *t;
    table_shrink(&small, still_fails, &(struct failure){seed, k});
    printf("seed %llu, %s", (unsigned long long)seed, service_name(k->kind));
    if (k->kind == SERVICE_AVAILABLE) printf(", misses %u%s", k->misses, k->during ? ", during" : "");
    if (k->quiet_ns) printf(", quiet %g s", ns_to_seconds(k->quiet_ns));
    printf(", limit %g s\n", ns_to_seconds(k->limit_ns));
    table_print(&small);

    struct trial x;
    trial_open(&x, &small, seed);
    struct judgement j = judge(&x, &x.original, k), expected = reference(&x, k);
    judgement_print("harrow", j);
    if (judgement_is(j, expected)) {
        judgement_print("renumbered", judge(&x, &x.renumbered, k));
        judgement_print("with a slight fault", judge(&x, &x.with_slight_fault, k));
    } else {
        judgement_print("reference", expected);
    }
    trial_close(&x);
}

static struct service_check draw_check(enum service_kind kind, const struct table *t, struct prng *r) {
    struct service_check k = {.kind = kind};
    k.limit_ns = 5 * prng_below(r, 12) * t->tick_ns;
    k.most = (uint32_t)prng_below(r, kind == SERVICE_LAG ? 12 : 4);
    k.per_fault = one_in(r, 3);
    k.per_op = draw_between(r, 1, 8);
    k.during = kind == SERVICE_AVAILABLE && one_in(r, 2);
    k.misses = kind == SERVICE_AVAILABLE && one_in(r, 3) ? (uint32_t)draw_between(r, 1, 2) : 0;
    if (kind == SERVICE_STABLE_LEADER && one_in(r, 3)) k.quiet_ns = 5 * (1 + prng_below(r, 6)) * t->tick_ns;
    return k;
}

static void draw_with_fixed_members(struct table *t, struct prng *r) {
    do table_draw(t, r);
    while (t->members.count || t->nodes < 3);
}

static void draw_with_shape(struct table *t, struct prng *r) {
    draw_with_fixed_members(t, r);
    table_add_shape(t, r);
}

/* Some protocols tolerate one Byzantine node, and half of their tables have one. */
static void draw_one_cluster(struct table *t, struct prng *r) {
    table_draw(t, r);
    if (t->members.count || t->nodes < 4 || !one_in(r, 3)) return;
    t->byzantine_quorum = t->nodes == 4 ? 3 : 4;
    t->correct_nodes = first_nodes(t->nodes) & ~(1u << prng_below(r, UINT64_C(2) * t->nodes));
}

static bool all_checks_pass(void (*draw)(struct table *t, struct prng *r)) {
    struct outcome_tally tallies[CHECKS] = {};
    for (int i = 0; i < CHECKS; i++) tallies[i].check = service_name(kinds[i]);

    for (uint64_t seed = drawn_options.first_seed; seed <= drawn_options.last_seed; seed++) {
        struct prng r;
        struct table t;
        struct trial x;
        prng_seed(&r, seed, 0);
        draw(&t, &r);
        trial_open(&x, &t, seed);
        for (int i = 0; i < CHECKS; i++) {
            struct service_check k = draw_check(kinds[i], &t, &r);
            enum outcome outcome;
            bool passed = passes(&x, &k, &outcome);
            if (outcome_tally_add(&tallies[i], outcome, passed)) print_failure(&t, seed, &k);
        }
        trial_close(&x);
    }

    bool all_pass = true;
    for (int i = 0; i < CHECKS; i++) all_pass &= outcome_tally_passes(&tallies[i]);
    return all_pass;
}

static void the_judge_agrees_with_the_reference(void **state) {
    (void)state;
    assert_true(all_checks_pass(draw_one_cluster));
}

static void the_judge_agrees_with_the_reference_on_shapes(void **state) {
    (void)state;
    assert_true(all_checks_pass(draw_with_shape));
}

static void draw_subject(const struct table *t, struct service_check *k, struct prng *r) {
    const struct service *s;
    do s = &t->services.list[prng_below(r, t->services.count)];
    while (s->once);
    bool is_of_clients = k->kind == SERVICE_AVAILABLE || k->kind == SERVICE_MAJORITY_SERVES;
    if (!is_of_clients) k->service = s->name;
    if (is_of_clients || k->kind == SERVICE_NEW_LEADER) k->quorum = one_in(r, 3);
}

/* The ticks take most of the time, so checks with the same subject share them. */
static void choose_subject(struct table *t, const struct service_check *k, struct ticks *ticks) {
    uint32_t not_judged = t->not_judged, needed[TABLE_NODES];
    memcpy(needed, t->needed, sizeof needed);
    reference_choose_subject(t, k);
    if (not_judged != t->not_judged || memcmp(needed, t->needed, sizeof needed) != 0) ticks_of_table(t, ticks);
}

static void the_judge_agrees_with_the_reference_on_services(void **state) {
    (void)state;
    struct outcome_tally tallies[CHECKS] = {};
    for (int i = 0; i < CHECKS; i++) tallies[i].check = service_name(kinds[i]);

    for (uint64_t seed = drawn_options.first_seed; seed <= drawn_options.last_seed; seed++) {
        struct prng r;
        struct table t;
        struct trial x;
        prng_seed(&r, seed, 2);
        draw_with_fixed_members(&t, &r);
        table_add_services(&t, &r);
        trial_open(&x, &t, seed);
        for (int i = 0; kinds[i] != SERVICE_MESSAGES; i++) {
            struct prng own = r;
            struct service_check k = draw_check(kinds[i], &t, &own);
            draw_subject(&t, &k, &own);
            choose_subject(&t, &k, &x.ticks);

            enum outcome outcome;
            bool passed = passes(&x, &k, &outcome);
            if (outcome_tally_add(&tallies[i], outcome, passed)) print_failure(&t, seed, &k);
        }
        trial_close(&x);
    }

    bool all_pass = true;
    for (int i = 0; kinds[i] != SERVICE_MESSAGES; i++) all_pass &= outcome_tally_passes(&tallies[i]);
    assert_true(all_pass);
}

int main(int argc, char **argv) {
    drawn_options_parse(argc, argv, 100000);
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_judge_agrees_with_the_reference),
                                       cmocka_unit_test(the_judge_agrees_with_the_reference_on_shapes),
                                       cmocka_unit_test(the_judge_agrees_with_the_reference_on_services)};
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
