/* The checks recovers and members. */
#include "harness/run/judge/judge.h"

#include "history/member_samples.h"

#define CHANGE_START_NS NS_PER_S /* a change that has timed out may have spent this long on its start */

static struct check_result describe_no_recovery(const struct runner *r, const struct facts *f, double took_s,
                                                const char *since) {
    const struct recovery *v = &r->recovery;
    struct check_result out =
        check_result_new("recovers", VERDICT_INVALID, "%s (%.1f s after %s)", v->problem, took_s, since);
    result_period(&out, v->from_ns, v->until_ns);
    if (!v->dead) return out;
    /* Only a process has a last line. A simulated replica that cannot start has no exit, just this message. */
    name_log_line(&out, "a node stays down", history_text(r->history, v->dead_text));
    for (const struct node_exit *x = r->seen.exits; x < r->seen.exits + r->seen.exits_count; x++)
        if (x->node == v->dead_node && *x->last_line) name_exit(f, x, "a node stays down", &out);
    return out;
}

static struct check_result judge_recovery(const struct runner *r, const struct facts *f) {
    static const char name[] = "recovers";
    const struct lateness *late = &f->late;
    const struct recovery *v = &r->recovery;
    uint64_t took_ns = v->until_ns - v->from_ns, late_ns = lateness_between(late, v->from_ns, v->until_ns);
    double took_s = ns_to_seconds(v->until_ns - v->healed_ns);
    const char *since = "the workload ended";
    for (uint32_t i = 0; i < r->history->faults_count; i++)
        if (r->history->faults[i].end_ns >= r->main_end_ns) since = "the last fault ended";
    const char *serving = !v->probed ? "" : v->some_nodes ? "; some node serves" : "; every node serves";
    if (!v->tried || (!v->recovered && runner_stopped(r)))
        return check_result_new(name, VERDICT_UNKNOWN, "the run ended before the cluster could recover");
    if (v->recovered && v->undecided[0]) return check_result_new(name, VERDICT_UNKNOWN, "%s", v->undecided);
    if (v->recovered && took_ns <= v->allowed_ns)
        return check_result_new(name, VERDICT_VALID, "%s %.1f s after %s%s%s%s%s",
                                r->history->faults_count ? "recovered" : "healthy", took_s, since, serving,
                                v->digests > 1 ? "; the digests are equal" : "",
                                v->not_probed[0] ? "; not tried again: " : "", v->not_probed);
    if (v->recovered)
        return check_result_new(
            name, VERDICT_UNKNOWN, "recovered %.1f s after %s; the limit is %.1f s, but %s for %.1f s of that time; %s",
            took_s, since, ns_to_seconds(v->allowed_ns), late->cause, ns_to_seconds(late_ns), late->cure);
    if (v->catching_up) {
        struct check_result out = check_result_new(
            name, VERDICT_UNKNOWN, "%s (%.1f s after %s), but the nodes were still catching up; set a longer `settle`",
            v->problem, took_s, since);
        out.reason = "a node was still catching up";
        return out;
    }
    if (v->needs_restart && !v->dead) {
        struct check_result out = describe_no_recovery(r, f, took_s, since);
        downgrade_to_unknown(&out, "a node whose writes failed may be waiting for a restart; kill it after that fault");
        out.reason = "a node may need a restart after failed writes";
        return out;
    }
    if (v->dead || took_ns - late_ns >= v->allowed_ns) return describe_no_recovery(r, f, took_s, since);
    return check_result_new(name, VERDICT_UNKNOWN, "%s (%.1f s after %s; %s for %.1f s of that time); %s", v->problem,
                            took_s, since, late->cause, ns_to_seconds(late_ns), late->cure);
}

struct check_result recovers_check(const struct runner *r, const struct facts *f) {
    static const char what[] = "reads of final values through other nodes";
    const struct final_gaps *gaps = &r->recovery.final;
    struct check_result out = judge_recovery(r, f);
    if (out.verdict != VERDICT_VALID) return out;
    result_left_out(&out, gaps->over_limit, what, "too many keys for so short a run; use fewer, or a longer --time");
    if (!gaps->unanswered) return out;
    char *why = xformat("n%u: %s", gaps->node + 1u, history_text(r->history, r->history->error[gaps->example]));
    result_left_out(&out, gaps->unanswered, what, why);
    free(why);
    return out;
}

static void append_outcomes(const struct runner *r, struct check_result *out) {
    json_t *changes = history_changes(r->history);
    const char *separator = "";
    for (enum change_outcome outcome = OUTCOME_DONE; outcome < OUTCOMES; outcome++) {
        size_t count = 0;
        for (size_t i = 0; i < json_array_size(changes); i++)
            count += strcmp(json_string_at(json_array_get(changes, i), "outcome"), change_outcome_names[outcome]) == 0;
        if (!count) continue;
        detail_append(out, "%s%zu %s", separator, count, change_outcome_names[outcome]);
        separator = ", ";
    }
    json_decref(changes);
}

bool members_conflict(const struct runner *r) {
    const struct membership_state *s = &r->recovery.members.state;
    return s->changes && *s->conflict && r->target->transparent && r->options->invariants;
}

/* Reports that the members made no progress between two times. */
static struct check_result describe_standstill(enum verdict verdict, const char *problem, uint64_t from_ns,
                                               uint64_t until_ns, const struct lateness *late) {
    struct check_result out = check_result_new("members", verdict, "%s, after %.1f s in a healthy cluster", problem,
                                               ns_to_seconds(until_ns - from_ns));
    result_period(&out, from_ns, until_ns);
    if (verdict == VERDICT_INVALID && 2 * lateness_between(late, from_ns, until_ns) > until_ns - from_ns)
        downgrade_to_unknown(&out, "%s; %s", late->cause, late->cure);
    return out;
}

struct check_result members_check(const struct runner *r, const struct lateness *late) {
    static const char name[] = "members";
    const struct membership_state *s = &r->recovery.members.state;
    uint64_t from_ns = r->recovery.members.from_ns, until_ns = r->recovery.members.until_ns;
    char text[MEMBERS_TEXT_MAX];
    if (!s->changes) return NOTHING_TO_REPORT;
    if (members_conflict(r)) return check_result_new(name, VERDICT_INVALID, "%s", s->conflict);
    if (s->ignored.until_ns - s->ignored.from_ns + CHANGE_START_NS >= members_limit_ns(r))
        return describe_standstill(VERDICT_INVALID, s->ignored.problem, s->ignored.from_ns, s->ignored.until_ns, late);
    if (s->progress == MEMBERS_SETTLED) {
        struct places p = membership_places(runner_membership(r));
        struct members last = {.voters = (uint16_t)p.voters, .learners = (uint16_t)p.learners};
        struct check_result out =
            check_result_new(name, VERDICT_VALID, "%zu change%s: ", s->changes, plural(s->changes));
        append_outcomes(r, &out);
        detail_append(&out, "; the members are %s", members_text(&last, text));
        EACH_PLACE(node, p.dead & members_all(&last)) detail_append(&out, "; n%u is dead", node + 1);
        result_judged(&out, s->changes - s->ignored.count, "changes");
        result_left_out(&out, s->ignored.count, "changes",
                        "accepted and not made, but harrow did not wait long enough in a healthy cluster");
        return out;
    }
    if (until_ns - from_ns < members_limit_ns(r))
        return check_result_new(name, VERDICT_UNKNOWN, "the run ended before the members could settle");
    return describe_standstill(s->progress == MEMBERS_STUCK ? VERDICT_INVALID : VERDICT_UNKNOWN, s->problem, from_ns,
                               until_ns, late);
}
