/* The `tests` check: no test command may break an assertion, and each must pass whenever the system should work. A
 * command that tolerates faults must always pass. Any other must pass before the first fault, and if it begins at
 * least `settle` after the faults. In between, a suite may fail, but only in the ways that the target lists, if it
 * has such a list. An execution that harrow killed does not count as a failure. */
#include "harness/run/judge/judge.h"

#include <sys/param.h>

#include "harness/run/judge/test_failures.h"

#define LAST_LINE_BYTES_MAX 160

static bool precedes_faults(const struct facts *f, const struct test_execution *x) {
    return x->phase == TESTS_BEFORE || !f->history->faults_count || x->end_ns < f->history->faults[0].start_ns;
}

static bool began_in_recovery(const struct facts *f, const struct test_execution *x) {
    return x->phase == TESTS_AFTER &&
           time_between(&f->late, f->recovery.healed_ns, x->start_ns).least < f->recovery.limit_ns;
}

/* An execution of a suite is "disturbed" if it ended after the first fault began, and began in the main phase or
 * within `settle` after it. Each of its failed tests is one failure; without names of tests, the whole execution is
 * one. If the target has `allowed_failures`, a disturbed execution is invalid if it reported a failure that no
 * item allows. It is unknown if it failed and harrow could not read its report. */
bool test_is_disturbed(const struct facts *f, const struct test_execution *x) {
    bool is_suite = x->is_driver && !x->tolerates_faults;
    return is_suite && !precedes_faults(f, x) && (x->phase == TESTS_MAIN || began_in_recovery(f, x));
}

/* Whether a failure that is not allowed may be harmless all the same. A log entry is, if an allowed entry of the same
 * test can explain why that failed. */
static bool is_doubtful(const struct facts *f, const struct test_execution *x, const struct test_failure *failure) {
    const struct test_failure *end;
    if (failure->kind != TEST_LOG_ENTRY) return failure->kind == TEST_REPORT_UNREADABLE;
    for (const struct test_failure *other = failures_of(f, x, &end); other != end; other++)
        if (other->test == failure->test && failure_is_allowed(f, other)) return true;
    return false;
}

/* Returns the first failure of the execution that no fault may cause, or NULL. Doubtful ones come last. */
static const struct test_failure *unlisted_failure(const struct facts *f, const struct test_execution *x) {
    const struct test_failure *end, *doubtful = nullptr;
    if (!f->tests.events.has_allowed || !test_is_disturbed(f, x)) return nullptr;
    for (const struct test_failure *failure = failures_of(f, x, &end); failure != end; failure++) {
        if (failure_is_allowed(f, failure)) continue;
        if (!is_doubtful(f, x, failure)) return failure;
        if (!doubtful) doubtful = failure;
    }
    return doubtful;
}

/* Returns the verdict if this execution has failed. */
static enum verdict verdict_of_failure(const struct facts *f, const struct test_execution *x) {
    const struct test_failure *unlisted = unlisted_failure(f, x);
    if (unlisted) return is_doubtful(f, x, unlisted) ? VERDICT_UNKNOWN : VERDICT_INVALID;
    if (x->tolerates_faults) return VERDICT_INVALID;
    /* A command that has never passed says nothing about faults. Most likely, it cannot reach the system. */
    if (x->phase == TESTS_BEFORE)
        return x->start_ns >= f->tests.events.start_limit_ns ? VERDICT_UNKNOWN : VERDICT_VALID;
    if (x->phase == TESTS_MAIN) return precedes_faults(f, x) ? VERDICT_INVALID : VERDICT_VALID;
    /* If harrow was late, it has tried again; or else the sequence is not finished, which makes the check unknown. */
    if (!began_in_recovery(f, x)) return VERDICT_INVALID;
    /* The system may not have been ready, or the check may have seen real damage. A later pass does not tell which:
     * the first try may have consumed or repaired what was wrong. */
    return x->is_final_check ? VERDICT_UNKNOWN : VERDICT_VALID;
}

static bool broke_assertion(const struct facts *f, const struct test_execution *x) {
    return f->exits.looks_inside && x->broken != NO_STRING;
}

static enum verdict verdict_of_end(const struct facts *f, const struct test_execution *x) {
    if ((test_passed(x) || x->end == TEST_KILLED) && !unlisted_failure(f, x)) return VERDICT_VALID;
    if (x->end == TEST_NOT_STARTED) /* a fault of its node's disk can prevent a start */
        return x->node != NODE_NONE && x->phase == TESTS_MAIN && !precedes_faults(f, x) ? VERDICT_VALID
                                                                                        : VERDICT_UNKNOWN;

    enum verdict verdict = verdict_of_failure(f, x);
    bool may_be_slow =
        x->end == TEST_TIMED_OUT && 2 * lateness_between(&f->late, x->start_ns, x->end_ns) > x->end_ns - x->start_ns;
    return verdict == VERDICT_INVALID && may_be_slow ? VERDICT_UNKNOWN : verdict;
}

static enum verdict verdict_of(const struct facts *f, const struct test_execution *x) {
    enum verdict verdict = broke_assertion(f, x) ? VERDICT_INVALID : verdict_of_end(f, x);
    return verdict == VERDICT_VALID && f->exits.looks_inside && x->unreadable != NO_STRING ? VERDICT_UNKNOWN : verdict;
}

static void append_last_line(const char *output, struct check_result *out) {
    size_t end = strlen(output);
    while (end && strchr(" \n", output[end - 1])) end--;
    size_t start = end;
    while (start && output[start - 1] != '\n') start--;
    size_t size = MIN(end - start, LAST_LINE_BYTES_MAX);
    const char *space = start + size < end ? memrchr(output + start, ' ', size + 1) : nullptr;
    if (space && space > output + start) size = (size_t)(space - output) - start; /* after a whole word */
    while (size && (output[start + size] & 0xc0) == 0x80) size--;                 /* within a character */
    if (size) detail_append(out, ": %.*s%s", (int)size, output + start, start + size < end ? "..." : "");
}

/* Returns the failure that the result names, or NULL. */
static const struct test_failure *deciding_failure(const struct facts *f, const struct test_execution *x) {
    const struct test_failure *end, *first = failures_of(f, x, &end), *unlisted = unlisted_failure(f, x);
    return unlisted ? unlisted : first != end ? first : nullptr;
}

static void append_failure(const struct facts *f, const struct test_execution *x, struct check_result *out) {
    const struct test_failure *failure = deciding_failure(f, x);
    if (failure && failure->test != NO_STRING) detail_append(out, ": %s", history_text(f->history, failure->test));
    append_last_line(history_text(f->history, failure && failure->test != NO_STRING ? failure->message : x->output),
                     out);
}

/* The cause leaves out whether there were faults, so that shrinking can remove them all. */
static void describe_end(const struct facts *f, const struct test_execution *x, struct check_result *out) {
    const char *name = history_text(f->history, x->name);
    bool hangs = x->end == TEST_TIMED_OUT;
    if (x->end == TEST_NOT_STARTED) {
        detail_append(out, " did not start: %s", history_text(f->history, x->output));
        out->reason = "a test command did not start";
        return;
    }

    if (hangs)
        detail_append(out, " did not end within its timeout of %.1f s", ns_to_seconds(x->end_ns - x->start_ns));
    else if (x->end == TEST_KILLED)
        detail_append(out, " hung, and was killed");
    else
        detail_append(out, " exited with status %u", x->status);
    if (x->phase != TESTS_BEFORE) detail_append(out, " at %.1f s", ns_to_seconds(x->end_ns));
    if (!hangs && x->is_final_check && began_in_recovery(f, x)) {
        append_failure(f, x, out);
        detail_append(out, "; it began within `settle`, so the system may not have been ready. Let the command wait "
                           "for the system, and use an assertion for what must never happen");
        out->reason = "a final test command failed while the system could still be recovering";
        return;
    }

    const struct test_failure *unlisted = unlisted_failure(f, x);
    if (unlisted && unlisted->kind == TEST_REPORT_UNREADABLE) {
        detail_append(out, ", and %s", history_text(f->history, unlisted->message));
        out->reason = "harrow cannot read the report of a failed test command";
        return;
    }
    if (unlisted && is_doubtful(f, x, unlisted)) {
        detail_append(out,
                      "; beside an allowed failure, %s logged \"%s\". If that is no error, add it to allowed_failures",
                      history_text(f->history, unlisted->test), history_text(f->history, unlisted->message));
        out->reason = "a failed test logged more than an allowed failure";
        return;
    }

    if (precedes_faults(f, x))
        detail_append(out, ", before any fault");
    else if (unlisted)
        detail_append(out, ", with a failure that allowed_failures does not list");
    else if (x->phase == TESTS_AFTER)
        detail_append(out, ", though it began %.1f s after all faults had ended",
                      ns_to_seconds(x->start_ns - f->recovery.healed_ns));
    append_failure(f, x, out);
    if (hangs)
        detail_append(out, "; if it is just slow, raise `timeout` in the field `tests`");
    else if (x->phase == TESTS_BEFORE)
        detail_append(out,
                      "; it did not pass once in %.0f s, so the set-up is wrong. Check that it passes without harrow, "
                      "and read the services' logs in logs.txt",
                      ns_to_seconds(x->start_ns));

    const struct test_failure *failure = deciding_failure(f, x);
    if (out->verdict == VERDICT_UNKNOWN)
        out->reason = hangs ? "a test command may need a longer timeout" : "the tests fail without any fault";
    else if (failure && failure->test != NO_STRING)
        result_cause(out, CAUSE_FAILED_TEST, history_text(f->history, failure->test));
    else
        result_cause(out, hangs ? CAUSE_HUNG_TEST : CAUSE_FAILED_TEST, name);
}

/* Whether the test has failed in the execution. Without a name, it stands for the whole command. */
static bool has_failed(const struct facts *f, const struct test_execution *x, uint32_t test) {
    const struct test_failure *end;
    if (test_passed(x)) return false;
    for (const struct test_failure *failure = failures_of(f, x, &end); failure != end; failure++)
        if (failure->test == test || failure->test == NO_STRING) return true;
    return x->end == TEST_TIMED_OUT || test == NO_STRING;
}

/* If a command fails after `settle`, the period of the result is the first execution since which the same test has
 * always failed. Lasting damage shows only after `settle`, but was done much earlier. */
static const struct test_execution *first_of_streak(const struct facts *f, const struct test_execution *x) {
    const struct test_failure *failure = deciding_failure(f, x);
    const struct test_execution *first = x;
    if (x->phase != TESTS_AFTER || unlisted_failure(f, x) || broke_assertion(f, x)) return x;
    for (const struct test_execution *old = x; old-- > f->tests.events.list && old->phase != TESTS_BEFORE;) {
        if (old->name != x->name || old->node != x->node || old->end == TEST_KILLED) continue;
        if (!has_failed(f, old, failure ? failure->test : NO_STRING)) break;
        first = old;
    }
    return first;
}

static struct check_result describe_execution(const struct facts *f, const struct test_execution *x) {
    const struct history *h = f->history;
    const char *name = history_text(h, x->name), *broken = history_text(h, x->broken);
    struct check_result out = check_result_new("tests", verdict_of(f, x), "%s", name);
    if (broke_assertion(f, x)) {
        detail_append(&out, " broke an assertion: %s", broken); /* perhaps after its end, in the background */
        result_cause(&out, CAUSE_ASSERTION, show("%s: ", name).text);
        cause_append(&out, CAUSE_ASSERTION, broken, strnlen(broken, x->summary_size));
    } else if (verdict_of_end(f, x) != VERDICT_VALID) {
        describe_end(f, x, &out);
    } else {
        detail_append(&out, ": %s", history_text(h, x->unreadable));
        out.reason = "harrow cannot read an assertion";
    }

    const struct test_execution *first = out.verdict == VERDICT_INVALID ? first_of_streak(f, x) : x;
    if (first != x) detail_append(&out, "; it has not passed since %.1f s", ns_to_seconds(first->start_ns));
    result_period(&out, x->phase == TESTS_BEFORE ? 0 : first->start_ns, x->phase == TESTS_BEFORE ? 0 : first->end_ns);
    if (x->op != UINT32_MAX && out.verdict == VERDICT_INVALID) {
        out.ops = xmalloc(2 * sizeof *out.ops);
        if (first != x && first->op != UINT32_MAX) out.ops[out.ops_count++] = first->op;
        out.ops[out.ops_count++] = x->op;
    }
    const char *output = x->end == TEST_NOT_STARTED ? "" : history_text(h, x->output);
    if (*output)
        out.explanation = xformat("The output of %s ends with these lines; " TESTS_LOG_FILE " has more:\n%s%s", name,
                                  output, output[strlen(output) - 1] == '\n' ? "" : "\n");
    return out;
}

/* Describes the first execution with the worst verdict. A known cause must not hide another one. */
static struct check_result find_worst(const struct facts *f) {
    struct check_result worst = NOTHING_TO_REPORT;
    int worst_rank = 0;
    for (size_t i = 0; i < f->tests.events.count; i++) {
        const struct test_execution *x = &f->tests.events.list[i];
        if (verdict_of(f, x) == VERDICT_VALID) continue;
        struct check_result next = describe_execution(f, x);
        int rank = next.verdict == VERDICT_UNKNOWN ? 1 : known_entries_of(f, &next) ? 2 : 3;
        check_result_free(rank > worst_rank ? &worst : &next);
        if (rank <= worst_rank) continue;
        worst = next;
        worst_rank = rank;
    }
    return worst;
}

static bool is_evidence(const struct facts *f, const struct test_execution *x) {
    return x->phase != TESTS_BEFORE && (test_passed(x) || (x->has_assertions && f->exits.looks_inside));
}

bool tests_have_evidence_after(const struct facts *f, uint64_t time_ns) {
    const struct test_events *t = &f->tests.events;
    for (size_t i = t->count; i-- > 0;)
        if (is_evidence(f, &t->list[i])) return t->list[i].end_ns > time_ns;
    return !t->commands;
}

/* One run need not start every command, but the seeds of a suite together must. */
static void list_exercises(const struct facts *f, struct check_result *out) {
    const struct test_events *t = &f->tests.events;
    for (size_t i = 0; i < t->names_count; i++)
        if (t->names[i]) result_exercise(out, t->names[i], false);
    for (size_t i = 0; i < t->count; i++)
        result_exercise(out, history_text(f->history, t->list[i].name), t->list[i].end != TEST_NOT_STARTED);
}

/* Returns an execution after the faults that skipped a test, and after which the command did not run there again. */
static const struct test_execution *lasting_skip(const struct test_events *t) {
    for (const struct test_execution *x = t->list; x < t->list + t->count; x++) {
        bool is_lasting = x->skipped && x->phase == TESTS_AFTER;
        for (const struct test_execution *later = x + 1; is_lasting && later < t->list + t->count; later++)
            is_lasting = later->name != x->name || later->node != x->node;
        if (is_lasting) return x;
    }
    return nullptr;
}

static struct check_result summarize(const struct facts *f) {
    const struct test_events *t = &f->tests.events;
    uint64_t passed = 0, killed = 0, evidence = 0;
    bool has_driver = false, has_load = false;
    for (size_t i = 0; i < t->count; i++) {
        const struct test_execution *x = &t->list[i];
        passed += test_passed(x);
        killed += x->end == TEST_KILLED;
        evidence += is_evidence(f, x);
        has_driver |= x->is_driver;
        has_load |= x->is_driver && is_evidence(f, x);
    }

    struct check_result out =
        check_result_new("tests", VERDICT_UNKNOWN, "%lu of %zu execution%s of %u command%s passed", passed, t->count,
                         plural(t->count), t->commands, plural(t->commands));
    if (t->template) detail_append(&out, " (template %s)", t->template);
    uint32_t needed = MAX(f->load.min_ops, 1);
    const struct test_execution *skip = lasting_skip(t);
    if (!t->finished) {
        out.reason = "the run ended before all commands had their turn";
        detail_append(&out, ", but %s", out.reason);
    } else if (skip) {
        out.reason = "a test that passed before the faults was skipped after the recovery";
        detail_append(&out,
                      ", but %s still skipped \"%s\" at %.1f s, unlike before the faults. The system may be broken; "
                      "see " TESTS_LOG_FILE ", and let the test fail instead of skipping itself",
                      history_text(f->history, skip->name), skip->skipped, ns_to_seconds(skip->end_ns));
    } else if (evidence < needed) {
        out.reason = "too few test commands passed";
        out.not_exercised = true;
        detail_append(&out, "; a meaningful result needs at least %u after time 0", needed);
    } else if (has_driver && !has_load) {
        out.reason = "no driver passed or evaluated an assertion";
        out.not_exercised = true;
        detail_append(&out, ", but %s; if one is just slow, raise `timeout` in the field `tests`", out.reason);
    } else if (t->finally_skipped) {
        out.reason = "no `finally` command ran, because a driver did not end";
        out.not_exercised = true;
        detail_append(&out, ", but %s; raise `timeout` in the field `tests`, or use the kind `eventually`", out.reason);
        list_exercises(f, &out);
    } else {
        result_pass(&out, JUDGED(evidence, "executions"));
        list_exercises(f, &out);
    }

    if (out.reason) result_judged(&out, evidence, "executions");
    result_left_out(&out, t->count - passed - killed, "failures",
                    "during faults, or while the system started or recovered");
    result_left_out(&out, killed, "executions", "killed with their node, or at the end");
    result_left_out(&out, t->finally_skipped, "commands of the kind finally", "a driver was killed");
    return out;
}

/* Whether a failure was allowed for a message that need not be its reason, or the only one. */
static bool allows_by_output(const struct facts *f) {
    const struct test_events *t = &f->tests.events;
    for (size_t i = 0; i < t->failures_count && t->has_allowed; i++) {
        const struct test_failure *failure = &t->failures[i];
        bool is_output = failure->test == NO_STRING || failure->kind == TEST_MAY_LACK_REASON;
        if (is_output && failure->execution < t->count && test_is_disturbed(f, &t->list[failure->execution]))
            return true;
    }
    return false;
}

/*| @term tests [checks/automatic-checks]
 *| Checks that the [test commands](applications.md#the-check-tests) pass, if they are the workload.
 *|
 *| For this check, `start_limit` means the longest limit of the target or any of its services. Time in which harrow
 *| was late does not count towards `settle`. harrow does not retry a command that both failed and broke an
 *| assertion.
 *|
 *| A command that has never passed in a run may be an endless loop. At the end of the run, its `timeout` therefore
 *| counts from its own start instead of from the recovery, and harrow does not rerun it. A `singleton_driver` always
 *| gets the full `timeout` after the recovery, and is never rerun.
 *|
 *| The check is undecided in these cases:
 *|
 *| - A command failed before the main phase, and had been retried for `start_limit`.
 *| - A command that had to pass timed out, with harrow late for most of its running time.
 *| - A `finally` or `eventually` command failed when it did not yet have to pass. A later pass does not clear the
 *|   failure, because the first attempt may have consumed or repaired the damage that it saw.
 *| - A command could not start. This is ignored for a command on a node between the first fault and the end of the
 *|   main phase, because a disk fault can prevent the start.
 *| - harrow could not parse an assertion.
 *| - A suite failed during faults, the target has `allowed_failures`, and harrow could not read the suite's report.
 *|   Or a failed test of Go logged an allowed entry, and another that is not allowed.
 *| - The last execution of a command skipped a test that passed before the faults; see `harrow help test-retries`.
 *| - The run ended before harrow had run all final commands.
 *|
 *| An execution is evidence if it began in the main phase or later, and passed or evaluated an assertion. The check
 *| is not exercised if fewer than `min_ops` executions are evidence, or if drivers or suites ran and none of their
 *| executions is evidence. This check replaces `load`. For the `faults` check, an execution that is evidence and
 *| ended after the start of a fault takes the place of a served request.
 *|
 *| The check is also not exercised if the run skipped its `finally` commands. Then, or if it is valid, it has one
 *| part for each command that any seed could use. A run exercises that part if it starts the command. */
struct check_result tests_check(const struct facts *f) {
    if (!f->tests.is_workload) return NOTHING_TO_REPORT;
    if (!f->tests.events.commands && !f->recovery.stopped) {
        struct check_result out = check_note("tests", "there are no test commands");
        if (!f->nemeses.log.expectations_count)
            result_caveat(&out, "harrow sent no requests, and checked only exits, logs, assertions and health");
        return out;
    }
    struct check_result worst = find_worst(f);
    struct check_result out = worst.name ? worst : summarize(f);

    if (out.verdict == VERDICT_VALID && allows_by_output(f))
        result_caveat(&out,
                      "a failure was allowed although the suite gave only its output, which may hide another reason");

    struct failure_groups groups = failure_groups_of(f);
    if (groups.count) {
        struct buffer text = {};
        if (out.explanation) buffer_printf(&text, "%s\n", out.explanation);
        failure_groups_print(&groups, "time", &text);
        free(out.explanation);
        out.explanation = buffer_text(&text);
    }
    failure_groups_free(&groups);
    return out;
}
