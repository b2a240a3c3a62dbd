/* The check "exits" reports node processes that ended by themselves. The world restarts them, so other checks may miss
 * them. An exit that no fault explains is a failure of the system, unless its target file says that nodes may exit. */
#include "harness/run/judge/judge.h"

#include <stdlib.h>

void exits_record(void *runner, const struct node_exit *x) {
    struct runner *r = runner;
    ARRAY_ROOM(r->seen.exits, r->seen.exits_count, r->seen.exits_capacity);
    r->seen.exits[r->seen.exits_count++] = *x;
}

/* Returns the reason that excuses the exit, or NULL if the exit counts as a failure. */
static const char *explain_exit(const struct runner *r, const struct node_exit *x) {
    if (x->kind == EXIT_KILLED) return "killed from outside";
    if (x->kind == EXIT_ASSERTION) return "failed assertion"; /* the check "invariants" reports these */
    const char *fault = injector_explain_exit(&r->injector, x);
    if (fault) return fault;
    if (!r->target->transparent && members_were_removing(r, x->node, x->time_ns)) return "removed";
    return r->target->may_exit ? "may_exit" : NULL;
}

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
