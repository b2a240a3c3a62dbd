/* The checks of what nodes do and say: invariants, exits, logs, assertions and terms. */
#include "harness/run/judge/judge.h"

#include <fnmatch.h>

#include "history/logs.h"

#define EXITS_NAMED_MAX 3u
#define LOG_LINE_KINDS (1u << FAILURE_LINE | 1u << FAILURE_PANIC)

struct check_result invariants_check(const struct runner *r) {
    if (!r->options->invariants || !r->target->transparent) return NOTHING_TO_REPORT;
    const char *name = "invariant", *text = r->world->ops->violation(r->world, &name);
    if (text) return check_result_new("invariants", VERDICT_INVALID, "%s: %s", name, text);
    if (in_simulator(r) && r->world->roster.restores)
        return check_result_new("invariants", VERDICT_VALID, "checked only until the restore, which undoes commits");
    if (in_simulator(r))
        return check_result_new("invariants", VERDICT_VALID, "%lu events checked", r->world->activity.events);
    return check_result_new(
        "invariants", VERDICT_VALID,
        "no node crashed or failed an assertion; with real processes, harrow checks no invariants between nodes");
}

void name_log_line(struct check_result *out, const char *event, const char *line) {
    struct buffer kind = {0};
    char *words = xstrdup(line), *mark = strstr(words, "\u2026");
    if (mark && strcmp(mark, "\u2026") == 0) *mark = 0; /* that the line was cut is no part of the cause */
    log_kind(words, &kind);
    free(words);
    result_anomaly(out, "%s: %s", event, kind.size ? (char *)kind.data : "no message");
    mark_if_cut(out->anomaly, sizeof out->anomaly);
    buffer_free(&kind);
}

/* Names an exit after the first failure that the node has logged since its previous exit, such as a panic, because the
 * last line is then a part of the stack trace. */
void name_crash(const struct runner *r, const struct node_exit *x, const char *event, struct check_result *out) {
    const char *line = *x->last_line ? x->last_line : history_text(r->history, x->text);
    uint64_t since_ns = 0;
    for (const struct node_exit *earlier = r->seen.exits; earlier < x; earlier++)
        if (earlier->node == x->node) since_ns = earlier->time_ns;
    for (size_t i = r->world->activity.failures_count; i-- > 0;) {
        const struct node_failure *f = &r->world->activity.failures[i];
        if (LOG_LINE_KINDS >> f->kind & 1 && f->node == x->node && f->time_ns > since_ns && f->time_ns <= x->time_ns)
            line = history_text(r->history, f->text);
    }
    name_log_line(out, event, line);
}

/* Returns the reason that excuses the exit, or NULL if the exit counts as a failure. */
static const char *explain_exit(const struct runner *r, const struct node_exit *x) {
    if (x->signal == SIGKILL) return "killed from outside";
    if (x->failed_assertion) return "failed assertion"; /* the check "invariants" reports these */
    const char *fault = injector_explain_exit(&r->injector, x);
    if (fault) return fault;
    if (!r->target->transparent && members_were_removing(r, x->node, x->time_ns)) return "removed";
    return r->target->may_exit ? "may_exit" : NULL;
}

/* The world restarts a process that ended by itself, so other checks may miss that. An exit that no fault explains is a
 * failure of the system, unless its target file says that nodes may exit. */
struct check_result exits_check(const struct runner *r) {
    if (r->seen.exits_count == 0) return NOTHING_TO_REPORT;
    const struct node_exit *first_failure = NULL;
    struct buffer all = {0};
    size_t failures = 0;
    for (const struct node_exit *x = r->seen.exits; x < r->seen.exits + r->seen.exits_count; x++) {
        const char *why = explain_exit(r, x);
        if (!why && failures++ == 0) first_failure = x;
        if (x >= r->seen.exits + EXITS_NAMED_MAX) continue;
        buffer_printf(&all, "%sn%u at %.1f s", all.size ? ", " : "", x->node + 1u, ns_to_seconds(x->time_ns));
        if (why) buffer_printf(&all, " (%s)", why);
    }
    if (r->seen.exits_count > EXITS_NAMED_MAX)
        buffer_printf(&all, " and %zu more", r->seen.exits_count - EXITS_NAMED_MAX);
    struct check_result out;
    if (first_failure)
        out = check_result_new("exits", VERDICT_INVALID, "no fault explains %zu exit%s", failures, plural(failures));
    else
        out = check_result_new("exits", VERDICT_VALID, "%zu exit%s: %s", r->seen.exits_count,
                               plural(r->seen.exits_count), (const char *)all.data);
    const struct node_exit *shown = first_failure ? first_failure : r->seen.exits;
    detail_append(&out, "; n%u at %.1f s: %s", shown->node + 1u, ns_to_seconds(shown->time_ns),
                  history_text(r->history, shown->text));
    result_period(&out, shown->time_ns, shown->time_ns);
    if (first_failure) name_crash(r, first_failure, "a node crashed", &out);
    if (first_failure && r->seen.exits_count > 1) detail_append(&out, "; all exits: %s", (const char *)all.data);
    if (first_failure && r->target->text.size)
        out.explanation = xstrdup("If these nodes exit by design, write may_exit = true in the target file.\n");
    buffer_free(&all);
    return out;
}

static struct check_result describe_failure(const struct runner *r, const char *name, enum verdict verdict,
                                            const struct node_failure *f) {
    const char *text = history_text(r->history, f->text);
    int summary = f->summary_size ? (int)f->summary_size : (int)strlen(text);
    struct check_result out = check_result_new(name, verdict, "%.*s (n%u at %.1f s)%s", summary, text, f->node + 1u,
                                               ns_to_seconds(f->time_ns), text + summary);
    result_period(&out, f->time_ns, f->time_ns);
    if (LOG_LINE_KINDS >> f->kind & 1) name_log_line(&out, "a node logged a failure", text);
    return out;
}

static bool is_sanitizer_report(const char *line) {
    static const char *const patterns[] = {"WARNING: DATA RACE*", "WARNING: ThreadSanitizer: *", "==*==*Sanitizer*",
                                           "*:[0-9]*:[0-9]*: runtime error:*"};
    for (size_t i = 0; i < sizeof patterns / sizeof *patterns; i++)
        if (fnmatch(patterns[i], line, 0) == 0) return true;
    return false;
}

/* A failure in the log is excused whenever an exit at that time would be. A node may give up on purpose, but it never
 * races or corrupts its memory on purpose. */
static const char *explain_line(const struct runner *r, const struct node_failure *f) {
    if (is_sanitizer_report(history_text(r->history, f->text))) return NULL;
    struct node_exit x = {.time_ns = f->time_ns, .node = f->node, .phase = f->phase};
    const char *fault = injector_explain_exit(&r->injector, &x);
    if (fault || f->kind != FAILURE_PANIC) return fault;
    if (members_were_removing(r, f->node, f->time_ns)) return "its removal";
    return f->phase.stopping ? "SIGTERM" : r->target->may_exit ? "may_exit" : NULL;
}

/* Some systems assert that their disk never fails. Such an assertion quotes the error, and is excused whenever an exit
 * would be. Any other assertion is about the system's own state, which must survive a bad disk. */
static const char *explain_assertion(const struct runner *r, const struct node_failure *f) {
    const char *text = history_text(r->history, f->text);
    if (!strcasestr(text, "input/output error") && !strcasestr(text, "no space left on device")) return NULL;
    return injector_explain_exit(&r->injector, &(struct node_exit){.time_ns = f->time_ns, .node = f->node});
}

/* Judges the failures whose kind is in the mask `kinds`. One of the kind `wrong` is a mistake of the target file. */
static struct check_result judge_failures(const struct runner *r, const char *name, uint32_t kinds,
                                          enum failure_kind wrong,
                                          const char *(*explain)(const struct runner *, const struct node_failure *)) {
    const struct node_failure *excused = NULL, *mistake = NULL;
    size_t excused_count = 0;
    for (size_t i = 0; i < r->world->activity.failures_count && r->options->invariants; i++) {
        const struct node_failure *f = &r->world->activity.failures[i];
        if (f->kind == wrong && !mistake) mistake = f;
        if (!(kinds >> f->kind & 1)) continue;
        if (!explain(r, f)) return describe_failure(r, name, VERDICT_INVALID, f);
        if (excused_count++ == 0) excused = f;
    }
    if (mistake) return describe_failure(r, name, VERDICT_UNKNOWN, mistake);
    if (!excused) return NOTHING_TO_REPORT;
    struct check_result out = describe_failure(r, name, VERDICT_VALID, excused);
    detail_append(&out, ", which %s explains", explain(r, excused));
    result_left_out(&out, excused_count - 1, "failures after that", "also explained");
    return out;
}

struct check_result logs_check(const struct runner *r) {
    return judge_failures(r, "logs", LOG_LINE_KINDS, FAILURE_WRONG_PATTERN, explain_line);
}

struct check_result assertions_check(const struct runner *r) {
    struct check_result out =
        judge_failures(r, "assertions", 1u << FAILURE_ASSERTION, FAILURE_WRONG_ASSERTION, explain_assertion);
    if (out.name || !r->options->invariants || !r->world->activity.has_assertions) return out;
    return check_result_new("assertions", VERDICT_VALID, "the nodes evaluated assertions, and none was broken");
}

struct check_result terms_check(const struct runner *r) {
    const struct terms *t = &r->seen.terms;
    if (!r->options->invariants || !r->target->promises.exact_terms) return NOTHING_TO_REPORT;
    if (t->conflict[0]) {
        struct check_result out = check_result_new("terms", VERDICT_INVALID, "%s", t->conflict);
        result_anomaly(&out, "a term had two leaders");
        result_period(&out, t->conflict_ns, t->conflict_ns);
        return out;
    }
    if (t->count == 0)
        return check_result_new("terms", VERDICT_UNKNOWN, "`status` never reported a leader with a term above 0");
    struct check_result out =
        check_result_new("terms", VERDICT_VALID, "%lu term%s with one leader", t->count, plural(t->count));
    result_judged(&out, t->count, "terms");
    return out;
}
