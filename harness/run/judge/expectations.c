/* The `expectations` check. nemeses.c defines a nemesis and the lookahead. */
#include "harness/run/judge/judge.h"

static const char name[] = "expectations";

static bool may_be_late(const struct facts *f, const struct failed_expectation *x) {
    uint64_t from_ns = x->began_ns > LATENESS_EFFECT_NS ? x->began_ns - LATENESS_EFFECT_NS : 0;
    return lateness_between(&f->late, from_ns, x->failed_ns + 1) > 0;
}

/* Reports the first failure that is certain, or else the first of all. */
static struct check_result report_failure(const struct facts *f, struct expectation_record total) {
    const struct nemesis_log *log = &f->nemeses.log;
    assert(log->failures_count > 0);
    size_t first = 0;
    while (first < log->failures_count && may_be_late(f, &log->failures[first])) first++;
    bool certain = first < log->failures_count;
    const struct failed_expectation *x = &log->failures[certain ? first : 0];

    char *text = nemesis_log_describe(log, x);
    struct check_result out =
        check_result_new(name, VERDICT_INVALID, "%s (%lu of %lu failed)", text, total.failed, total.stated);
    free(text);
    result_cause(&out, CAUSE_EXPECTATION, "");
    result_period(&out, x->failed_ns, x->failed_ns);
    if (!certain) downgrade_to_unknown(&out, "%s at that time; %s", f->late.cause, f->late.cure);
    return out;
}

static bool is_decided(const struct expectation_record *x) {
    return x->held || x->failed;
}

/* The lookahead finds the lines that the run missed. Such a line is "required" if the run decided no call at all. It
 * is also required if its nemesis would have come to an end and was not repeating itself.
 *
 * A nemesis is "repeating itself" if it returns to a wait: it waited on some line, the run then decided one of its
 * calls, and it waits on the same line again. That second wait must be at the end of the run, or later in the
 * lookahead. Further rounds of such a loop may take any branch. So harrow only reports the missed lines in the loop
 * and after it.
 *
 * For example, a nemesis sleeps for 30 s and then states its last expectation. A run of 20 s has missed a required
 * line. But every run cuts an endless loop short, and a branch of it may be meant for a cluster that misbehaves.
 * Requiring that branch would make every correct run unknown. */
static bool is_owed(const struct expectation_record *x, struct expectation_record total) {
    return x->stated || x->nemesis_returns || !is_decided(&total);
}

/*| @term expectations [checks/automatic-checks]
 *| Checks that each [expectation](checks.md#expectations) that a nemesis stated with `expect` held.
 *|
 *| Each call of `expect` must hold. A failure is undecided if harrow was late while the call waited, or in the 10 s
 *| before. A call has failed if its function is itself still waiting when the time is up. If your `condition`
 *| function blocks, for example in `await_leader`, that time counts towards `within`.
 *|
 *| The check is exercised if two conditions hold. On each line with `expect` that the run reached, some call was
 *| decided. And the run missed no required line. A line in a helper function counts once for each line that calls
 *| the helper. A line is required if the run decided no call at all, or if its nemesis would have ended and was not
 *| in a loop. */
struct check_result expectations_check(const struct facts *f) {
    const struct nemesis_log *log = &f->nemeses.log;
    if (!log->expectations_count) return NOTHING_TO_REPORT;
    const struct expectation_record *all = log->expectations, *end = all + log->expectations_count, *missed = all;
    struct expectation_record total = {};
    for (const struct expectation_record *x = all; x < end; x++) {
        total.stated += x->stated;
        total.held += x->held;
        total.failed += x->failed;
    }
    while (missed < end && (is_decided(missed) || !is_owed(missed, total))) missed++;

    struct check_result out;
    if (log->failures_count) {
        out = report_failure(f, total);
    } else if (missed < end) {
        out = check_result_new(name, VERDICT_UNKNOWN, "%s: the run ended before this expect() was %s; %s",
                               missed->place, missed->stated ? "decided" : "reached", cure_of_short_run(f));
        if (!missed->stated) detail_append(&out, ", or if it is inside an `if`, move that condition into the expect()");
        out.reason = "an expectation was never decided";
        out.not_exercised = true;
    } else {
        out = check_result_valid(name, JUDGED(total.held, "expectations"), "%lu held", total.held);
        result_left_out(&out, total.stated - total.held, "expectations", "still waiting when the run ended");
    }
    for (const struct expectation_record *x = all; x < end; x++) {
        if (is_owed(x, total))
            result_exercise(&out, x->place, is_decided(x));
        else
            result_caveat(&out, "never reached: %s", x->place);
    }
    return out;
}
