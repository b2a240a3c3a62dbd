/* The check `members`: no membership change hangs. */
#include "harness/run/judge/judge.h"
#include "harness/run/judge/recovery.h"
#include "harness/worlds/members/membership.h"
#include "history/member_samples.h"

#define CHANGE_START_NS NS_PER_S /* a change that has timed out may have spent this long on its start */

struct standstill {
    struct range ns;
    uint64_t from_ns, until_ns;
    const char *text;
    enum cause_kind cause; /* CAUSE_FAILED if the cluster may not be to blame */
    uint32_t nodes;
};

uint64_t members_limit_ns(const struct recovery_facts *v) {
    return v->limit_ns > CHANGE_TIMEOUT_NS ? v->limit_ns : CHANGE_TIMEOUT_NS;
}

/* A change that timed out counts with 1 s added for its start. It is left out if the total is within the limit. If
 * the cluster never accepted the change, it counts only if it has no `via` and no dead member can be the reason. A
 * correct cluster may refuse a change at one particular node, or while a member is dead. */
static struct standstill ignored_change(const struct facts *f) {
    const struct member_facts *m = &f->recovery.members;
    if (!m->ignored) return (struct standstill){};
    struct range ns = time_between(&f->late, m->ignored_from_ns, m->ignored_until_ns);
    return (struct standstill){{ns.least + CHANGE_START_NS, ns.greatest + CHANGE_START_NS},
                               m->ignored_from_ns,
                               m->ignored_until_ns,
                               m->ignored_text,
                               CAUSE_IGNORED_CHANGE};
}

/* The wait after the faults counts as 0 if the membership settles. Otherwise it has no upper bound, and it proves a
 * violation in two cases:
 *
 * - The nodes list different members.
 * - All nodes list the same members, but the configuration stays joint, or harrow is still asking for a change. If
 *   that change has a `timeout` above 20 s, the excess does not count towards the wait.
 *
 * In any other state, the cluster may not be to blame. For example, a node that lists no members may just not have
 * answered. */
static struct standstill final_standstill(const struct facts *f) {
    const struct member_facts *m = &f->recovery.members;
    if (!m->differing && !m->unlisted && !m->joint && !m->open) return (struct standstill){};
    enum cause_kind cause = m->differing  ? CAUSE_DIVERGENT_MEMBERS
                            : m->unlisted ? CAUSE_FAILED
                            : m->joint    ? CAUSE_STUCK_JOINT
                            : m->asking   ? CAUSE_STUCK_CHANGE
                                          : CAUSE_FAILED;
    uint64_t least_ns = cause != CAUSE_FAILED ? time_between(&f->late, m->from_ns, m->until_ns).least + 1 : 0;
    return (struct standstill){{least_ns, UNBOUNDED}, m->from_ns, m->until_ns,
                               m->state_text,         cause,      m->differing ? m->differing : m->unlisted};
}

static void append_outcomes(const struct history *h, struct check_result *out) {
    json_t *changes = history_changes(h);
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

static void describe_members(const struct facts *f, struct check_result *out) {
    const struct member_facts *m = &f->recovery.members;
    struct members last = {.voters = (uint16_t)m->voters, .learners = (uint16_t)m->learners};
    char text[MEMBERS_TEXT_MAX];
    detail_append(out, "%u change%s: ", m->changes, plural(m->changes));
    append_outcomes(f->history, out);
    detail_append(out, "; the members are %s", members_text(&last, text));
    EACH_PLACE(node, m->dead & members_all(&last)) detail_append(out, "; %s is dead", node_name(node).text);
    result_left_out(out, m->ignored, "changes",
                    "accepted and not made, but harrow did not wait long enough in a healthy cluster");
}

static void describe_standstill(const struct facts *f, const struct standstill *s, struct check_result *out) {
    if (s->ns.greatest == UNBOUNDED && s->until_ns - s->from_ns < members_limit_ns(&f->recovery)) {
        detail_append(out, "the run ended before the members could settle");
        return;
    }
    detail_append(out, "%s, after %.1f s in a healthy cluster", s->text ? s->text : "no progress",
                  ns_to_seconds(s->until_ns - s->from_ns));
    result_period(out, s->from_ns, s->until_ns);
    out->nodes = s->nodes;
    if (s->cause == CAUSE_FAILED) return;
    result_cause(out, s->cause, "");
    if (out->verdict == VERDICT_UNKNOWN) detail_append(out, ", but %s; %s", f->late.cause, f->late.cure);
}

/*| @term members [checks/automatic-checks]
 *| Checks that no membership change hangs. It appears in runs that have such changes.
 *|
 *| While no fault is active, a cluster must make progress on each [membership change](faults.md#changes).
 *| Two bundled nodes must never commit different members at the same index. The check measures the longest time
 *| without progress. Its limit is 20 s, or `settle` if that is longer. The same limit applies to the final wait for
 *| the nodes to agree about the members. */
struct check_result members_check(const struct facts *f) {
    const struct member_facts *m = &f->recovery.members;
    if (!m->changes) return NOTHING_TO_REPORT;
    struct check_result out = check_result_new("members", VERDICT_INVALID, "%s", "");
    if (m->has_conflict) {
        result_cause(&out, CAUSE_CONFLICTING_MEMBERS, "");
        detail_append(&out, "%s", m->conflict_text ? m->conflict_text : "two nodes committed different members");
        return out;
    }

    uint64_t limit_ns = members_limit_ns(&f->recovery);
    struct standstill ignored = ignored_change(f), last = final_standstill(f);
    result_decide(&out, time_measurement(range_max(ignored.ns, last.ns), limit_ns),
                  JUDGED(m->changes - m->ignored, "changes"));
    bool ignored_decides = measurement_verdict(time_measurement(ignored.ns, limit_ns)) == out.verdict;
    if (out.verdict == VERDICT_VALID)
        describe_members(f, &out);
    else
        describe_standstill(f, ignored_decides ? &ignored : &last, &out);
    return out;
}
