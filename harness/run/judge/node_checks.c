/* The checks of how nodes exit, and of what third-party nodes say about themselves: their logs, assertions and terms
 * (docs/inside.md). Each is listed only if it has something to report. */
#include "harness/run/judge/judge.h"

#include <stdlib.h>

/* Returns the reason that excuses the exit, or NULL if the exit counts as a failure. */
static const char *explain_exit(const struct runner *r, const struct node_exit *x) {
    if (x->kind == EXIT_KILLED) return "killed from outside";
    if (x->kind == EXIT_ASSERTION) return "failed assertion"; /* the check "invariants" reports these */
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
        buffer_printf(&all, "%sn%u at %.1f s", all.size ? ", " : "", x->node + 1u, (double)x->time_ns / 1e9);
        if (why) buffer_printf(&all, " (%s)", why);
    }
    struct check_result out;
    if (first_failure)
        out = check_result_new("exits", VERDICT_INVALID, "no fault explains %zu exit%s", failures, plural(failures));
    else
        out = check_result_new("exits", VERDICT_VALID, "%zu exit%s: %s", r->seen.exits_count,
                               plural(r->seen.exits_count), (const char *)all.data);
    const struct node_exit *shown = first_failure ? first_failure : r->seen.exits;
    detail_append(&out, "; n%u at %.1f s: %s", shown->node + 1u, seconds(shown->time_ns),
                  history_text(r->history, shown->text));
    if (first_failure && r->seen.exits_count > 1) detail_append(&out, "; all exits: %s", (const char *)all.data);
    if (first_failure && r->target->text.size)
        out.explanation = xstrdup("If these nodes exit by design, write may_exit = true in the target file.\n");
    buffer_free(&all);
    return out;
}

static struct check_result describe(const struct runner *r, const char *name, enum verdict verdict,
                                    const struct node_failure *f) {
    const char *text = history_text(r->history, f->text);
    int summary = f->summary_size ? (int)f->summary_size : (int)strlen(text);
    return check_result_new(name, verdict, "%.*s (n%u at %.1f s)%s", summary, text, f->node + 1u, seconds(f->time_ns),
                            text + summary);
}

static const struct node_failure *first_of_kind(const struct world *w, enum failure_kind kind) {
    for (size_t i = 0; i < w->failures_count; i++)
        if (w->failures[i].kind == kind) return &w->failures[i];
    return NULL;
}

/* A failure in the log is excused whenever an exit at that time would be. */
static const char *explain_line(const struct runner *r, const struct node_failure *f) {
    struct node_exit x = {.time_ns = f->time_ns, .node = f->node, .starting = f->starting};
    const char *fault = injector_explain_exit(&r->injector, &x);
    if (fault || f->kind != FAILURE_PANIC) return fault;
    if (members_were_removing(r, f->node, f->time_ns)) return "its removal";
    return f->stopping ? "SIGTERM" : r->target->may_exit ? "may_exit" : NULL;
}

struct check_result logs_check(const struct runner *r) {
    const struct node_failure *excused = NULL, *wrong = first_of_kind(r->world, FAILURE_WRONG_PATTERN);
    if (!r->options->invariants) return NOTHING_TO_REPORT;
    for (size_t i = 0; i < r->world->failures_count; i++) {
        const struct node_failure *f = &r->world->failures[i];
        if (f->kind != FAILURE_LINE && f->kind != FAILURE_PANIC) continue;
        if (!explain_line(r, f)) return describe(r, "logs", VERDICT_INVALID, f);
        if (!excused) excused = f;
    }
    if (wrong) return describe(r, "logs", VERDICT_UNKNOWN, wrong);
    if (!excused) return NOTHING_TO_REPORT;
    struct check_result out = describe(r, "logs", VERDICT_VALID, excused);
    detail_append(&out, ", which %s explains", explain_line(r, excused));
    return out;
}

struct check_result assertions_check(const struct runner *r) {
    const struct node_failure *broken = first_of_kind(r->world, FAILURE_ASSERTION);
    const struct node_failure *wrong = first_of_kind(r->world, FAILURE_WRONG_ASSERTION);
    if (!r->options->invariants) return NOTHING_TO_REPORT;
    if (broken) return describe(r, "assertions", VERDICT_INVALID, broken);
    if (wrong) return describe(r, "assertions", VERDICT_UNKNOWN, wrong);
    if (!r->world->has_assertions) return NOTHING_TO_REPORT;
    return check_result_new("assertions", VERDICT_VALID, "the nodes evaluated assertions, and none was broken");
}

struct check_result terms_check(const struct runner *r) {
    const struct terms *t = &r->seen.terms;
    if (!r->options->invariants || !r->target->promises.exact_terms) return NOTHING_TO_REPORT;
    if (t->conflict[0]) return check_result_new("terms", VERDICT_INVALID, "%s", t->conflict);
    if (t->count == 0)
        return check_result_new("terms", VERDICT_UNKNOWN, "`status` never reported a leader with a term above 0");
    return check_result_new("terms", VERDICT_VALID, "%lu term%s with one leader", t->count, plural(t->count));
}
