/* Passes the facts of a finished run to the judge, and turns the results of the checks into the result of the run. */
#include "harness/run/result/verdict.h"
#include "checkers/work_clock.h"
#include "harness/run/drive/conceal.h"
#include "harness/run/facts/collect.h"
#include "harness/run/internal.h"
#include "harness/run/judge/judge.h"
#include "harness/run/judge/recovery.h"
#include "harness/run/result/services.h"

#define EARLY_VERDICT_MS 2000 /* a longer search would cost more than the waits that it may spare */

/* Returns the summary line of a valid run, with the details of TRAIT_IN_SUMMARY checks. A hunt shows only this line. */
static char *summarize_valid_run(const struct run_result *out, const struct check_list *c) {
    struct buffer text = {};
    size_t skipped = 0;
    for (size_t i = 0; i < c->count; i++) skipped += c->items[i].source && c->items[i].result.is_note;
    buffer_printf(&text, "%lu operation%s ok, %lu fault%s, %s%zu checks passed", out->ops_ok, plural(out->ops_ok),
                  out->faults, plural(out->faults), skipped ? "" : "all ", c->count - skipped);
    for (size_t i = 0; i < c->count; i++)
        if (c->items[i].source && c->items[i].result.is_note)
            buffer_printf(&text, "; `%s` was skipped", c->items[i].result.name);
    for (size_t i = 0; i < c->count; i++)
        if (c->items[i].traits & TRAIT_IN_SUMMARY) buffer_printf(&text, "; %s", c->items[i].result.detail);
    return (char *)text.data;
}

static bool fails_only_by_speed(const struct check_list *list) {
    for (const struct listed_check *c = list->items; c < list->items + list->count; c++) {
        bool of_speed = c->traits & TRAIT_LOAD || (c->source && is_timed_check(c->source));
        if (c->result.verdict != VERDICT_VALID && !of_speed) return false;
    }
    return true;
}

static struct known_result known_result_of(const struct check_list *list) {
    struct known_result out = {.has_consequences = list->known_has_consequences};
    bool has_other = false;
    for (const struct listed_check *c = list->items; c < list->items + list->count; c++) {
        out.entries |= c->known.entries;
        out.checks += c->is_known;
        has_other |= c->result.verdict == VERDICT_INVALID && !c->is_known;
    }
    out.is_all = out.entries && !has_other;
    return out;
}

static void keep_lua_results(const struct check_list *list, struct facts *f) {
    struct setup_facts *s = &f->setup;
    size_t size = (s->checks_count + 1) * sizeof *s->lua_results;
    s->lua_results = memset(arena_alloc(&f->arena, size), 0, size);
    s->lua_results_count = s->checks_count;
    for (const struct listed_check *c = list->items; c < list->items + list->count; c++)
        if (c->source && is_lua_check(c->source)) s->lua_results[c->source - s->checks] = c->result;
}

/* Returns the check in which the scenario expects this run to fail, or NULL. A suite needs the result of that check. */
static const char *expected_check(const struct runner *r) {
    const char *mutant = r->options->mutant ? r->options->mutant : "";
    for (size_t i = 0; i < r->scenario->expectations_count; i++) {
        const struct expectation *x = &r->scenario->expectations[i];
        /* The planted bug may add settings to the name of the target. */
        bool applies = *mutant || !*x->target || strcmp(x->target, r->options->target->spec) == 0;
        if (*x->check && applies && strcmp(x->mutant, mutant) == 0) return x->check;
    }
    return nullptr;
}

static void add_tests(const struct runner *r, const struct facts *f, struct run_result *out) {
    const struct test_events *t = &f->tests.events;
    struct failure_groups groups = failure_groups_of(f);
    out->test_failures = failure_groups_json(&groups);
    failure_groups_free(&groups);
    out->failed_start = t->failed_before && out->verdict == VERDICT_UNKNOWN;
    out->is_idle = !t->commands && !t->is_off && !r->world->activity.has_assertions;
}

void judge_run(struct runner *r, struct run_result *out) {
    struct facts f;
    facts_collect(r, &f);
    collect_settings(r, &f);
    const char *cause = r->options->cause ? r->options->cause : r->scenario->regression.cause;
    struct check_list c = judge_facts(&(struct judge){.facts = &f,
                                                      .script = r->script,
                                                      .interrupts = r->options->observers.interrupts,
                                                      .limits.memory_bytes_max = headroom_for_checks(r),
                                                      .expected_check = expected_check(r),
                                                      .followed_cause = cause,
                                                      .tolerates_slowness = r->options->tolerates_slowness});
    fault_kinds_free(&r->fault_kinds);
    r->fault_kinds = fault_kinds_of(&f);
    run_conceal_history(r, &c);

    out->is_regression = r->scenario->regression.cause;
    out->is_over_budget = r->stop->is_over_budget;
    out->state_fields = states_fields(&f.states.reported);
    out->checks = checks_results(&c);
    out->checks_count = c.count;
    result_summarize(r, out);
    const struct check_result *decides = run_deciding_check(out);
    if (decides) {
        run_set_verdict(out, decides);
        out->only_speed = fails_only_by_speed(&c);
        out->known = known_result_of(&c);
        if (cause) run_follow_cause(out, cause);
    } else {
        out->verdict = VERDICT_VALID;
        out->why = summarize_valid_run(out, &c);
    }

    if (f.tests.is_workload) add_tests(r, &f, out);
    record_if_chosen(r, out);
    if (r->record->info.run) {
        keep_lua_results(&c, &f);
        record_facts(r, &f, out);
    }
    free(c.items);
    facts_free(&f);
}

static bool has_failed_nodes(const struct runner *r, size_t failures) {
    struct facts f;
    facts_collect(r, &f);
    f.exits.failures_count = failures;
    bool failed = nodes_have_failed(&(struct judge){.facts = &f});
    facts_free(&f);
    return failed;
}

static bool history_is_invalid(const struct runner *r) {
    struct facts f;
    facts_collect(r, &f);
    struct work_clock saved = checks_save_clock();
    checks_use_work_clock(true); /* the answer decides how the run goes on */
    bool invalid = safety_is_violated(&(struct judge){
        .facts = &f, .interrupts = r->options->observers.interrupts, .limits.deadline_ms = EARLY_VERDICT_MS});
    checks_restore_clock(saved);
    facts_free(&f);
    return invalid;
}

static uint64_t waited_before_ns(const struct runner *r, uint64_t time_ns) {
    struct facts f;
    facts_collect(r, &f);
    uint64_t ns = recovery_waited_before_ns(&f, time_ns);
    facts_free(&f);
    return ns;
}

const struct early_judge early_judge = {has_failed_nodes, history_is_invalid, waited_before_ns};

struct owed_time service_owed_so_far(const struct runner *r, const struct service_check *k, uint8_t group,
                                     uint64_t since_ns) {
    uint64_t now = now_ns(r);
    struct facts f;
    facts_collect_duties(r, &f);
    if (!f.end_ns) f.end_ns = now + 1; /* the main phase goes on */
    struct owed_time owed = service_owed_between(&f, k, group, since_ns, now);
    facts_free(&f);
    return owed;
}
