/* Runs all checks on the facts of a run and merges their verdicts: invalid beats unknown, and unknown beats valid.
 * The first check with the worst verdict becomes the reason of the run, so causes are listed before their effects. */
#include "harness/run/judge/judge.h"

#include "harness/run/judge/crash_list.h"
#include "harness/run/judge/diagnosis/diagnosis.h"
#include "harness/run/judge/log_rules/log_rules.h"
#include "harness/run/judge/recovery.h"

void checks_insert(struct check_list *c, size_t at, struct check_result result, uint32_t traits) {
    assert(at <= c->count);
    if (!result.name) return;
    ARRAY_ROOM(c->items, c->count, c->capacity);
    memmove(&c->items[at + 1], &c->items[at], (c->count++ - at) * sizeof *c->items);
    c->items[at] = (struct listed_check){result, traits};
}

/*| @term terms [checks/automatic-checks]
 *| Checks that no term has two leaders, if the target file asks for [this rule](log-rules.md#the-rules).
 *|
 *| The check is unknown if the nodes report so little that harrow cannot test the rule.
 *| @term log_rules
 *| Checks the other [rules of a replicated log](log-rules.md) that the target file names.
 *|
 *| A run has one `log_rules` entry for each rule that was broken. The check is unknown if the nodes report so little
 *| that harrow can test none of its rules.
 *| @term protocol
 *| Reports a [node program](node-programs.md) that did not follow the message protocol.
 *| @term lateness
 *| Reports how far harrow [fell behind](worlds.md#when-harrow-or-the-machine-is-slow) in a real-time run.
 *| @term hosts
 *| Reports which hosts a run on several machines used. */

/* Lists a built-in check with the traits of its row, and those that depend on the run. */
static void insert_check(struct check_list *c, size_t at, struct check_result result, uint32_t more_traits) {
    checks_insert(c, at, result, builtin_checks[builtin_of(&result)].traits | more_traits);
}

static void add_check(struct check_list *c, struct check_result result) {
    insert_check(c, c->count, result, 0);
}

void add_scenario_check(const struct judge *j, const struct scenario_check *k, struct check_list *c) {
    checks_insert(c, c->count, scenario_check_judge(j, k), scenario_check_traits(k));
    c->items[c->count - 1].source = k;
    c->items[c->count - 1].result.is_custom = is_custom_check(k);
}

static struct check_result lateness_check(const struct machine_facts *m) {
    struct check_result out = check_note("lateness", "harrow was %slate", m->late_windows ? "" : "never ");
    if (m->late_windows)
        detail_append(&out, " in %lu window%s of 0.1 s, by up to %.0f ms", m->late_windows, plural(m->late_windows),
                      (double)m->late_worst_ns / 1e6);
    if (m->starved_windows)
        detail_append(&out, "; this machine was overloaded, and nodes waited for a CPU in %lu window%s of 0.1 s",
                      m->starved_windows, plural(m->starved_windows));
    return out;
}

static void add_log_rules(const struct facts *f, struct check_list *c) {
    struct rule_results rules = log_rules_check(f);
    add_check(c, rules.terms);
    for (size_t i = 0; i < rules.others_count; i++) add_check(c, rules.others[i]);
    insert_check(c, c->count, unchecked_states_note(f), TRAIT_IN_SUMMARY);
}

/* A crash explains why the cluster does not recover or serve. The first one may also explain the later ones. An exit
 * without a place says less than that its node stays down. */
static void add_crash_checks(const struct facts *f, struct check_list *c, size_t first_timed) {
    struct check_result exits = exits_check(f), logs = logs_check(f);
    enum first_crash first = crash_list_first(f);
    bool exits_explain = exits.verdict == VERDICT_INVALID && (first != FIRST_CRASH_NONE || !recovery_has_dead_node(f));
    insert_check(c, exits_explain ? first_timed : c->count, exits, 0);
    insert_check(c, first == FIRST_CRASH_LOGGED ? first_timed : c->count, logs, 0);
}

bool nodes_have_failed(const struct judge *j) {
    struct check_list c = {};
    add_check(&c, assertions_check(j->facts));
    add_log_rules(j->facts, &c);
    add_crash_checks(j->facts, &c, 0);
    known_causes_find(j->facts, &c);
    check_outside_causes(j, &c);
    bool invalid = false;
    for (size_t i = 0; i < c.count; i++) {
        invalid |= c.items[i].result.verdict == VERDICT_INVALID && !c.items[i].is_known;
        check_result_free(&c.items[i].result);
    }
    free(c.items);
    return invalid;
}

static void run_checks(const struct judge *j, struct check_list *c) {
    const struct facts *f = j->facts;
    const uint32_t of_progress = TRAIT_NEEDS_ANSWERS | TRAIT_NEEDS_SPEED | TRAIT_NEEDS_WHOLE_RUN;
    add_check(c, invariants_check(f));
    add_check(c, assertions_check(f));
    add_log_rules(f, c);
    size_t first_timed = c->count;
    for (size_t i = 0; i < f->setup.checks_count; i++) {
        const struct scenario_check *k = &f->setup.checks[i];
        first_timed += first_timed == c->count && !is_timed_check(k);
        list_scenario_check(j, k, c);
    }
    add_check(c, expectations_check(f));
    /* A node that stays down or has exited explains why timed checks fail, so its check is listed before them. So
     * does a service that has not recovered. */
    struct check_result recovers = recovers_check(f);
    bool names_service = f->application.count && recovers.verdict == VERDICT_INVALID && recovers.lies_in;
    insert_check(c, names_service || recovery_has_dead_node(f) ? first_timed : c->count, recovers,
                 recovery_has_diverged(f) ? 0 : of_progress);
    insert_check(c, c->count, members_check(f), f->recovery.members.has_conflict ? 0 : of_progress);
    add_check(c, tests_check(f));
    /* A client program that fails also explains timed checks, but a node's crash may explain the client's. */
    struct check_result clients = client_programs_check(f);
    insert_check(c, clients.verdict == VERDICT_INVALID ? first_timed : c->count, clients, 0);
    add_crash_checks(f, c, first_timed);
    insert_check(c, c->count, load_check(f), f->load.checks_values ? 0 : TRAIT_IN_SUMMARY);
    add_check(c, crashes_check(f));
    add_check(c, faults_check(f));
    if (f->setup.machine.real_time) add_check(c, lateness_check(&f->setup.machine));
    struct check_result settings = settings_check(f);
    insert_check(c, settings.verdict == VERDICT_VALID ? c->count : 0, settings, 0);
}

/* The summary of the message is the detail of the cause, so only the advice after it may ever be reworded. */
static struct check_result protocol_check(const struct mistake_facts *m) {
    struct check_result out =
        check_result_new("protocol", m->certain ? VERDICT_INVALID : VERDICT_UNKNOWN, "%s", m->text);
    cause_append(&out, CAUSE_PROTOCOL_ERROR, m->text, node_message_summary_size(m->text));
    if (m->last_lines && m->certain) out.explanation = xstrdup(m->last_lines);
    if (m->last_lines && !m->certain) detail_append(&out, "\n%s", m->last_lines);
    return out;
}

/* The protocol error of a node program has cut the run short, so only the checks of safety have something to say. */
static void run_checks_after_protocol_error(const struct judge *j, struct check_list *c) {
    const struct facts *f = j->facts;
    add_check(c, protocol_check(&f->setup.mistake));
    add_check(c, assertions_check(f));
    for (size_t i = 0; i < f->setup.checks_count && f->history->count; i++)
        if (!(scenario_check_traits(&f->setup.checks[i]) & (TRAIT_NEEDS_WHOLE_RUN | TRAIT_OF_SERVICE)))
            list_scenario_check(j, &f->setup.checks[i], c);
    add_check(c, logs_check(f));
}

/* The run has ended at time 0, so it had neither faults nor a recovery. A crash may explain the failure. */
static void run_checks_of_first_commands(const struct facts *f, struct check_list *c) {
    add_check(c, assertions_check(f));
    add_check(c, tests_check(f));
    add_crash_checks(f, c, 0);
}

/* The whole history may be too large to decide, or the user may have interrupted its check. */
static void keep_early_violation(const struct setup_facts *s, struct check_list *c) {
    for (struct listed_check *k = c->items; s->early.detail && k < c->items + c->count; k++) {
        if (!k->source || k->source - s->checks != s->early.check || k->result.verdict != VERDICT_UNKNOWN) continue;
        struct check_result found = check_result_new(k->result.name, VERDICT_INVALID, "%s", s->early.detail);
        if (s->early.cause) snprintf(found.cause, sizeof found.cause, "%s", s->early.cause);
        result_caveat(&found,
                      "found at %.1f s, but the check of the whole history did not finish; --fail-fast ends the run "
                      "there, and shows the operations",
                      ns_to_seconds(s->early.found_ns));
        check_result_free(&k->result);
        k->result = found;
    }
}

void excuse_violations(const struct judge *j, struct check_list *c) {
    known_causes_find(j->facts, c);
    check_outside_causes(j, c);
    known_causes_set_aside(j->facts, c);
}

/*| @term evidence [checks/check-details]
 *| What a check examined, and what it had to skip.
 *|
 *| A check that examined nothing is not exercised. If no key is read after it was changed, a history is valid with a
 *| remark. A run with faults is not exercised in that case, unless its scenario lists its `operations`. A refused
 *| read counts as a read here if the same key was read at another time, because refusing may be the correct answer.
 *|
 *| In the JSON result of a check, `judged` says what it examined, as `{ "count", "what" }`, or is `null` if the
 *| check stopped early. `left_out` says what it skipped, as a list of `{ "count", "what", "why" }`. */
struct check_list judge_facts(const struct judge *j) {
    struct check_list c = {};
    if (j->facts->setup.mistake.text)
        run_checks_after_protocol_error(j, &c);
    else if (j->facts->tests.events.failed_before)
        run_checks_of_first_commands(j->facts, &c);
    else
        run_checks(j, &c);
    for (size_t i = 0; i < c.count; i++) result_require_evidence(&c.items[i].result);
    run_searches(j, &c);
    keep_early_violation(&j->facts->setup, &c);
    excuse_violations(j, &c);
    for (size_t i = 0; i < c.count; i++)
        if (!(c.items[i].traits & TRAIT_OF_NEMESES)) locate_violation(j->facts, &c.items[i].result);
    for (struct listed_check *k = c.items; k < c.items + c.count; k++) {
        assert(!k->is_pending);
        bool is_stored = !j->script && k->source && is_lua_check(k->source); /* its explanation is complete */
        if (k->result.verdict != VERDICT_INVALID || is_stored) continue;
        diagnose_failure(j->facts, &k->result);
        append_node_states(j->facts, &k->result);
    }
    return c;
}

bool check_passes_silently(enum builtin check, bool looks_inside) {
    uint32_t traits = builtin_checks[check].traits;
    return traits & TRAIT_SILENT && (looks_inside || !(traits & TRAIT_LOOKS_INSIDE));
}

struct check_result *checks_results(const struct check_list *c) {
    struct check_result *results = xmalloc(c->count * sizeof *results);
    for (size_t i = 0; i < c->count; i++) results[i] = c->items[i].result;
    return results;
}

/* A check that had nothing to judge comes last among the unknown ones, since another check may know why. */
static int urgency(const struct check_result *c) {
    if (c->verdict == VERDICT_INVALID) return 3;
    if (!c->not_exercised) return 2;
    return c->lacks_input ? 0 : 1;
}

const struct check_result *deciding_check(const struct check_result *checks, size_t count) {
    const struct check_result *decides = nullptr;
    for (const struct check_result *c = checks; c < checks + count; c++)
        if (c->verdict != VERDICT_VALID && (!decides || urgency(c) > urgency(decides))) decides = c;
    return decides;
}
