/* Tests the table of faults and the list of active faults, with a fake world that only records its calls. */
/* Tier: check */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "nemesis/active.h"

struct noting_world {
    struct faults faults;
    uint32_t killed, started; /* calls for all nodes together */
    bool paused[3];
    uint32_t slow_percent[3];
    struct link_condition link; /* from n1 to n2 */
    uint64_t waited;            /* as a world would count it */
};

static int note_link(void *world, struct active_fault *f, bool begins, struct error *e) {
    struct noting_world *w = world;
    w->link = (struct link_condition){};
    faults_on_link(&w->faults, 0, 1, &w->link);
    return 0;
}

static int note_kill(void *world, const struct fault_spec *spec, uint32_t *reached, struct error *e) {
    if (spec->kind == FAULT_POWER) return error_set(e, "no power switch");
    ((struct noting_world *)world)->killed++;
    *reached = spec->nodes;
    return 0;
}

static bool note_end_grace(void *world, uint8_t node, const struct fault_spec *spec) {
    return node == 0; /* n1 exits, the others do not */
}

static void note_start(void *world, uint8_t node) {
    ((struct noting_world *)world)->started++;
}

static bool note_apply(void *world, uint8_t node, enum fault_kind kind, const struct node_condition *c) {
    struct noting_world *w = world;
    w->paused[node] = c->paused;
    w->slow_percent[node] = c->slow_percent;
    return kind == FAULT_PAUSE;
}

static struct fault_evidence note_count(void *world, uint8_t node, const struct fault_spec *spec, bool at_end) {
    return (struct fault_evidence){((struct noting_world *)world)->waited, 100};
}

static struct noting_world *world_new(void) {
    static const struct fault_ops ops = {.link = note_link,
                                         .kill = note_kill,
                                         .end_grace = note_end_grace,
                                         .start = note_start,
                                         .apply = note_apply,
                                         .count = note_count};
    struct noting_world *w = xcalloc(1, sizeof *w);
    faults_reset(&w->faults, &ops, w);
    w->faults.nodes = 3;
    w->faults.endpoints = 4;
    return w;
}

static uint32_t begin(struct noting_world *w, struct fault_spec spec) {
    struct error e = {""};
    uint32_t id = faults_begin(&w->faults, &spec, &e);
    if (!id) fail_msg("%s", e.text);
    return id;
}

static void a_node_starts_when_the_last_fault_that_keeps_it_down_has_ended(void **state) {
    struct noting_world *w = world_new();
    uint32_t a = begin(w, (struct fault_spec){.kind = FAULT_KILL, .nodes = 1});
    uint32_t b = begin(w, (struct fault_spec){.kind = FAULT_KILL, .nodes = 3});
    assert_int_equal(w->killed, 2);
    assert_true(faults_on_node(&w->faults, 0).down);
    assert_int_equal(faults_end(&w->faults, b).affected, 2);
    assert_int_equal(w->started, 1); /* n2 */
    assert_true(faults_on_node(&w->faults, 0).down);
    faults_end(&w->faults, a);
    assert_int_equal(w->started, 2);
    assert_false(faults_on_node(&w->faults, 0).down);
    free(w);
}

static void conditions_combine_and_the_first_to_end_takes_only_its_own(void **state) {
    struct noting_world *w = world_new();
    uint32_t a = begin(w, (struct fault_spec){.kind = FAULT_SLOW, .nodes = 2, .slow_percent = 20});
    uint32_t b = begin(w, (struct fault_spec){.kind = FAULT_SLOW, .nodes = 2, .slow_percent = 50});
    uint32_t c = begin(w, (struct fault_spec){.links = {[0] = 2}, .link = {.loss_ppm = 500000, .delay_ns = 5}});
    uint32_t d = begin(w, (struct fault_spec){.links = {[0] = 2}, .link = {.loss_ppm = 500000, .rate_bytes_per_s = 9}});
    assert_int_equal(w->slow_percent[1], 20);
    assert_int_equal(w->link.loss_ppm, 750000);
    faults_end(&w->faults, a);
    faults_end(&w->faults, c);
    assert_int_equal(w->slow_percent[1], 50);
    assert_int_equal(w->link.loss_ppm, 500000);
    assert_int_equal(w->link.delay_ns, 0);
    assert_int_equal(w->link.rate_bytes_per_s, 9);
    faults_end(&w->faults, b);
    faults_end(&w->faults, d);
    assert_int_equal(w->slow_percent[1], 0);
    assert_int_equal(w->link.loss_ppm, 0);
    free(w);
}

static void evidence_is_what_the_world_counted_while_the_fault_lasted(void **state) {
    struct noting_world *w = world_new();
    w->waited = 7;
    uint32_t slow = begin(w, (struct fault_spec){.kind = FAULT_SLOW, .nodes = 1, .slow_percent = 20});
    uint32_t pause = begin(w, (struct fault_spec){.kind = FAULT_PAUSE, .nodes = 1});
    uint32_t stop = begin(w, (struct fault_spec){.kind = FAULT_KILL, .nodes = 3, .kill.grace_ns = 1});
    w->waited = 10;
    assert_int_equal(faults_end(&w->faults, slow).affected, 3);
    assert_int_equal(faults_end(&w->faults, pause).affected, 4); /* an effect that `apply` observed also counts */
    struct fault_evidence ended = faults_end(&w->faults, stop);
    assert_int_equal(ended.offered, 2);
    assert_int_equal(ended.affected, 2 * 3 + 1);
    assert_int_equal(faults_end(&w->faults, stop).offered, 0); /* only once */
    free(w);
}

static void a_fault_that_cannot_begin_leaves_nothing_active(void **state) {
    struct noting_world *w = world_new();
    struct error e = {""};
    struct fault_spec power = {.kind = FAULT_POWER, .nodes = 1};
    assert_int_equal(faults_begin(&w->faults, &power, &e), 0);
    assert_string_equal(e.text, "no power switch");
    assert_false(faults_on_node(&w->faults, 0).down);
    free(w);
}

static void expect_described(const char *text, const char *kind, const char *field) {
    char *head = xformat("@term %s-fault", kind), *item = xformat("| - `%s`: ", field);
    const char *description = strstr(text, head);
    const char *line = description ? strstr(description, item) : nullptr;
    if (!line || line > strstr(description, "*/")) fail_msg("nemesis/faults.def: %s lacks `%s`", head, field);
    free(head);
    free(item);
}

static void each_field_is_in_the_description_of_its_kind(void **state) {
    static char text[1 << 20];
    FILE *f = fopen("nemesis/faults.def", "re");
    assert_non_null(f);
    text[fread(text, 1, sizeof text - 1, f)] = 0;
    fclose(f);
    for (size_t i = 0; i < fault_fields_count; i++)
        for (size_t kind = 0; kind < FAULT_KINDS; kind++)
            if (fault_fields[i].kinds >> kind & 1) expect_described(text, fault_kinds[kind].name, fault_fields[i].name);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_node_starts_when_the_last_fault_that_keeps_it_down_has_ended),
        cmocka_unit_test(conditions_combine_and_the_first_to_end_takes_only_its_own),
        cmocka_unit_test(evidence_is_what_the_world_counted_while_the_fault_lasted),
        cmocka_unit_test(a_fault_that_cannot_begin_leaves_nothing_active),
        cmocka_unit_test(each_field_is_in_the_description_of_its_kind),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
