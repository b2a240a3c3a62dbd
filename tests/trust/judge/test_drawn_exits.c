/* The checks exits, logs and assertions agree with their definitions on generated facts. */
/* Tier: ci */
#include <math.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdint.h>

#include <cmocka.h>

#include "harness/run/judge/judge.h"
#include "tests/trust/judge/judgement.h"

static struct node_phase draw_phase(struct prng *r) {
    struct node_phase phase = {.starting = one_in(r, 3)};
    phase.joining = phase.starting && one_in(r, 2);
    phase.stopping = one_in(r, 10);
    phase.leaving = one_in(r, 10);
    phase.unproven = one_in(r, 10);
    return phase;
}

/* The runs of earlier releases have no places. */
static struct failure_place draw_place(struct prng *r, const struct exit_facts *e) {
    if (!e->has_target_file || one_in(r, 4)) return (struct failure_place){};
    return (struct failure_place){one_in(r, 2) ? "log.c:1" : "vote.c:2", one_in(r, 2) ? "panic" : nullptr,
                                  .is_expected = one_in(r, 6), .is_network_error = one_in(r, 6)};
}

static void draw_deliveries(const struct drawn_facts *d, struct exit_facts *e) {
    static const uint64_t amounts_ms[] = {10, 11, 999, 1000, 3000};
    DRAWN_ARRAY(d, e->deliveries);
    e->deliveries_count = prng_below(d->r, 6);
    uint64_t start_ns = 0;
    for (struct delivery *x = e->deliveries; x < e->deliveries + e->deliveries_count; x++) {
        start_ns += drawn_ns(d, 4);
        x->fault = history_fault_start(d->history, start_ns, "fault", "", "#000000");
        x->node = drawn_node(d);
        x->kind = (uint8_t)prng_below(d->r, DELIVERY_KINDS);
        x->first_ns = start_ns + drawn_ns(d, 2);
        x->last_ns = x->first_ns + (x->kind == DELIVERY_KILL || x->kind == DELIVERY_POWER_LOSS ? 0 : drawn_ns(d, 2));
        if (x->kind == DELIVERY_STALL || x->kind == DELIVERY_WRONG_CLOCK)
            x->amount_ns = amounts_ms[prng_below(d->r, 5)] * NS_PER_MS;
        d->facts->scopes[x->fault].nodes = 1u << x->node;
        if (!one_in(d->r, 10)) history_fault_end(d->history, x->fault, x->last_ns + drawn_ns(d, 2), 1, 1);
    }
}

static void draw_exits(const struct drawn_facts *d, struct exit_facts *e) {
    static const struct node_exit kinds[] = {{.status = 0},
                                             {.status = 1},
                                             {.status = 1, .subject = SUBJECT_IO},
                                             {.status = 66, .subject = SUBJECT_MEMORY},
                                             {.status = 2, .subject = SUBJECT_RUNTIME},
                                             {.signal = SIGFPE, .subject = SUBJECT_RUNTIME},
                                             {.signal = SIGABRT},
                                             {.signal = SIGKILL},
                                             {.signal = SIGBUS, .subject = SUBJECT_IO},
                                             {.signal = SIGSEGV, .subject = SUBJECT_MEMORY}};
    DRAWN_ARRAY(d, e->exits);
    e->exits_count = prng_below(d->r, 4);
    uint64_t now_ns = 0;
    for (struct node_exit *x = e->exits; x < e->exits + e->exits_count; x++) {
        *x = kinds[prng_below(d->r, sizeof kinds / sizeof *kinds)];
        x->time_ns = now_ns += drawn_ns(d, 10);
        x->node = drawn_node(d);
        x->phase = draw_phase(d->r);
        x->failed_assertion = e->bundled && x->signal == SIGABRT;
        x->text = history_intern(d->history, "ended");
        x->place = draw_place(d->r, e);
        x->says_fatal = x->status && one_in(d->r, 2);
        x->of_child = x->place.cause && x->signal && x->signal != SIGKILL && one_in(d->r, 3);
    }
}

static void draw_failures(const struct drawn_facts *d, struct exit_facts *e) {
    DRAWN_ARRAY(d, e->failures);
    e->failures_count = e->has_target_file ? prng_below(d->r, 5) : 0;
    uint64_t now_ns = 0;
    for (struct node_failure *x = e->failures; x < e->failures + e->failures_count; x++) {
        x->time_ns = now_ns += drawn_ns(d, 8);
        x->node = drawn_node(d);
        x->kind =
            (enum failure_kind)draw_between(d->r, 0, one_in(d->r, 3) ? FAILURE_WRONG_ASSERTION : FAILURE_ASSERTION);
        x->subject = (uint8_t)draw_between(d->r, SUBJECT_OTHER, SUBJECTS - 1);
        x->phase = draw_phase(d->r);
        x->text = history_intern(d->history, "failed");
        if (x->kind == FAILURE_LINE || x->kind == FAILURE_PANIC) x->place = draw_place(d->r, e);
        e->has_assertions |= x->kind == FAILURE_ASSERTION;
    }
}

static void draw(const struct drawn_facts *d) {
    struct exit_facts *e = &d->facts->exits;
    e->bundled = one_in(d->r, 6);
    e->has_target_file = !e->bundled;
    e->may_exit = e->has_target_file && one_in(d->r, 8);
    e->may_exit_joining = e->has_target_file && one_in(d->r, 2);
    e->looks_inside = !one_in(d->r, 10);
    draw_deliveries(d, e);
    draw_exits(d, e);
    draw_failures(d, e);
    if (e->bundled || !one_in(d->r, 3)) return;

    uint32_t restarted = drawn_nodes(d, 2);
    e->may_exit = false;
    d->facts->application = (struct services){{{"app", restarted, .may_exit = one_in(d->r, 4), .restarts = true},
                                               {"db", first_nodes(d->facts->nodes) & ~restarted}},
                                              2};
    EACH_PLACE(node, restarted) e->callees[node] = drawn_nodes(d, 3) & ~restarted;
}

static bool loses_unsynced_data(const struct exit_facts *e, const struct delivery *x) {
    EACH_FACT(lie, e->deliveries)
        if (x->kind == DELIVERY_POWER_LOSS && lie->kind == DELIVERY_FALSE_SYNC && lie->node == x->node &&
            lie->first_ns <= x->first_ns)
            return true;
    return false;
}

static bool has_cause(const struct facts *f, uint8_t node, uint64_t time_ns, uint8_t subject, struct node_phase phase) {
    bool io_error_or_bad_data = false, other = false;
    EACH_FACT(x, f->exits.deliveries) {
        if (x->first_ns > time_ns) continue;
        uint64_t end_ns = f->history->faults[x->fault].end_ns;
        bool is_recent =
            time_ns <= end_ns || time_ns - end_ns <= 5 * NS_PER_S + (x->kind == DELIVERY_STALL ? x->amount_ns : 0);
        other |= x->kind == DELIVERY_WRONG_CLOCK && x->amount_ns > 10 * NS_PER_MS && is_recent;
        if (x->node != node) continue;

        io_error_or_bad_data |=
            (x->kind == DELIVERY_WRITE_ERROR || x->kind == DELIVERY_READ_ERROR) && (is_recent || phase.starting);
        io_error_or_bad_data |= x->kind == DELIVERY_BAD_DATA || loses_unsynced_data(&f->exits, x);
        other |= x->kind == DELIVERY_STALL && x->amount_ns > 10 * NS_PER_MS && is_recent;
        other |= (x->kind == DELIVERY_KILL || x->kind == DELIVERY_POWER_LOSS) && phase.starting;
    }
    return subject != SUBJECT_MEMORY && (io_error_or_bad_data || (other && subject == SUBJECT_OTHER));
}

static bool is_allowed(const struct facts *f, uint8_t node, uint8_t subject, struct node_phase phase) {
    bool is_declared = f->exits.may_exit;
    EACH_SERVICE(s, &f->application) is_declared |= s->may_exit && in_mask(s->nodes, node);
    return subject != SUBJECT_MEMORY && subject != SUBJECT_RUNTIME && (is_declared || phase.stopping || phase.leaving);
}

static bool has_policy(const struct facts *f, uint8_t node, uint8_t subject) {
    bool restarts = false;
    EACH_SERVICE(s, &f->application) restarts |= s->restarts && in_mask(s->nodes, node);
    return restarts && subject != SUBJECT_MEMORY && subject != SUBJECT_RUNTIME;
}

static bool may_give_up(struct node_phase phase, struct failure_place place) {
    return phase.starting || phase.unproven || place.is_network_error;
}

static bool policy_allows(const struct facts *f, const struct node_exit *x) {
    if (!has_policy(f, x->node, x->subject)) return false;
    if (may_give_up(x->phase, x->place)) return true;
    if ((x->signal && x->signal != SIGKILL) || (x->status && x->place.headline)) return false;
    if (!x->says_fatal) return true;
    for (uint32_t i = 0; i < f->history->faults_count; i++) {
        const struct fault_record *fault = &f->history->faults[i];
        bool is_recent = x->time_ns <= fault->end_ns || x->time_ns - fault->end_ns <= 5 * NS_PER_S;
        if (fault->start_ns < x->time_ns && is_recent &&
            f->scopes[i].nodes & (f->exits.callees[x->node] | 1u << x->node))
            return true;
    }
    return false;
}

static struct judgement exits(const struct facts *f) {
    const struct exit_facts *e = &f->exits;
    int least = 0, greatest = 0;
    EACH_FACT(x, e->exits) {
        if (x->failed_assertion || is_allowed(f, x->node, x->subject, x->phase) || policy_allows(f, x) ||
            has_cause(f, x->node, x->time_ns, x->subject, x->phase))
            continue;
        if (e->may_exit_joining && x->phase.joining && !x->signal && x->subject != SUBJECT_MEMORY) continue;
        if (x->place.is_expected && (x->subject != SUBJECT_MEMORY || x->of_child)) continue;
        least += x->signal != SIGKILL;
        greatest++;
    }
    return judgement_of_range(least, greatest, 0, true);
}

static bool process_ends(const struct exit_facts *e, const struct node_failure *logged) {
    bool ends = false;
    EACH_FACT(x, e->exits)
        ends |= x->node == logged->node && x->time_ns + NS_PER_S >= logged->time_ns &&
                x->time_ns <= logged->time_ns + 5 * NS_PER_S;
    EACH_FACT(x, e->deliveries)
        ends |= x->node == logged->node && (x->kind == DELIVERY_KILL || x->kind == DELIVERY_POWER_LOSS) &&
                x->first_ns >= logged->time_ns && x->first_ns <= logged->time_ns + NS_PER_S;
    return ends;
}

static struct judgement logs(const struct facts *f) {
    if (!f->exits.looks_inside) return JUDGED_AS(IS_VALID);
    double count = 0, missed = 0;
    EACH_FACT(x, f->exits.failures) {
        if (x->kind == FAILURE_WRONG_PATTERN) missed = INFINITY;
        if (x->place.is_expected && x->subject != SUBJECT_MEMORY) continue;
        bool is_restarted = has_policy(f, x->node, x->subject) && process_ends(&f->exits, x);
        if (x->kind == FAILURE_PANIC && is_restarted && may_give_up(x->phase, x->place)) continue;
        if (x->kind == FAILURE_LINE || (x->kind == FAILURE_PANIC && !is_allowed(f, x->node, x->subject, x->phase)))
            count += !has_cause(f, x->node, x->time_ns, x->subject, x->phase);
    }
    return judgement_of_range(count, count + missed, 0, true);
}

static struct judgement assertions(const struct facts *f) {
    if (!f->exits.looks_inside) return JUDGED_AS(IS_VALID);
    double count = 0, missed = 0;
    EACH_FACT(x, f->exits.failures) {
        if (x->kind == FAILURE_WRONG_ASSERTION) missed = INFINITY;
        if (x->kind == FAILURE_ASSERTION)
            count += x->subject != SUBJECT_IO || !has_cause(f, x->node, x->time_ns, x->subject, x->phase);
    }
    return judgement_of_range(count, count + missed, 0, true);
}

static struct drawn_check checks[] = {
    {exits_check, exits, {.check = "exits", .impossible = 1 << IS_NOT_EXERCISED}},
    {logs_check, logs, {.check = "logs", .impossible = 1 << IS_NOT_EXERCISED}},
    {assertions_check, assertions, {.check = "assertions", .impossible = 1 << IS_NOT_EXERCISED}},
};

static void the_judge_agrees_with_the_reference(void **state) {
    (void)state;
    assert_true(drawn_checks_pass(draw, checks, sizeof checks / sizeof *checks));
}

int main(int argc, char **argv) {
    drawn_options_parse(argc, argv, 100000);
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_judge_agrees_with_the_reference)};
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
