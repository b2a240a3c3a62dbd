/* The end of a run with changes of the members: waits until they have settled, and makes the check "members". */
#include "harness/run/judge/judge.h"

#include "history/members.h"

#define MEMBERS_POLL_NS (100 * NS_PER_MS)

static uint64_t settle_limit_ns(const struct runner *r) {
    return r->recovery.allowed_ns > CHANGE_TIMEOUT_NS ? r->recovery.allowed_ns : CHANGE_TIMEOUT_NS;
}

/* Waits until the members have settled, or have made no progress within the limit. */
static void await_settled(struct runner *r, struct membership *m) {
    uint64_t start_ns = now_ns(r), limit_ns = settle_limit_ns(r);
    while (!runner_stopped(r)) {
        membership_step(m);
        struct membership_state state = membership_state(m);
        r->recovery.members.from_ns = state.progress_ns > start_ns ? state.progress_ns : start_ns;
        r->recovery.members.until_ns = now_ns(r);
        if (state.progress == MEMBERS_SETTLED || now_ns(r) - r->recovery.members.from_ns >= limit_ns) return;
        if (now_ns(r) - start_ns >= NODES_MAX * limit_ns) return; /* the members never stop changing */
        loop_run(r, NULL, now_ns(r) + MEMBERS_POLL_NS, false);
    }
}

void members_settle(struct runner *r) {
    struct membership *m = runner_membership(r);
    if (!m) return;
    if (membership_state(m).changes && r->recovery.recovered) {
        uint64_t healthy_ns = now_ns(r);
        await_settled(r, m);
        if (now_ns(r) > healthy_ns && !runner_stopped(r)) recovery_await_again(r);
        if (!runner_stopped(r)) membership_step(m);
    }
    r->recovery.members.state = membership_state(m);
    membership_stop(m);
}

static bool lists_node(const json_t *change, const char *field, uint8_t node) {
    const json_t *list = json_object_get(change, field);
    for (size_t i = 0; i < json_array_size(list); i++)
        if (json_integer_value(json_array_get(list, i)) == node + 1) return true;
    return false;
}

bool members_were_removing(const struct runner *r, uint8_t node, uint64_t time_ns) {
    const struct history *h = r->history;
    json_t *changes = runner_membership(r) ? history_changes(h) : NULL;
    bool removing = false;
    for (size_t i = 0; i < json_array_size(changes); i++) {
        const json_t *change = json_array_get(changes, i);
        const struct fault_record *f = &h->faults[json_integer_at(change, "fault")];
        if (f->start_ns > time_ns) break;
        if (lists_node(change, "remove", node) && (f->affected || time_ns <= f->end_ns)) removing = true;
        if (f->affected && (lists_node(change, "add", node) || lists_node(change, "learners", node))) removing = false;
    }
    json_decref(changes);
    return removing;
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

struct check_result members_check(const struct runner *r, const struct lateness *late) {
    static const char name[] = "members";
    const struct membership_state *s = &r->recovery.members.state;
    char text[MEMBERS_TEXT_MAX];
    if (!s->changes) return NOTHING_TO_REPORT;
    if (*s->conflict && r->target->transparent && r->options->invariants)
        return check_result_new(name, VERDICT_INVALID, "%s", s->conflict);
    if (s->progress == MEMBERS_SETTLED) {
        struct places p = membership_places(runner_membership(r));
        struct members last = {.voters = (uint16_t)p.voters, .learners = (uint16_t)p.learners};
        struct check_result out =
            check_result_new(name, VERDICT_VALID, "%zu change%s: ", s->changes, plural(s->changes));
        append_outcomes(r, &out);
        detail_append(&out, "; the members are %s", members_text(&last, text));
        EACH_PLACE(node, p.dead & members_all(&last)) detail_append(&out, "; n%u is dead", node + 1);
        return out;
    }
    uint64_t waited_ns = r->recovery.members.until_ns - r->recovery.members.from_ns;
    if (waited_ns < settle_limit_ns(r))
        return check_result_new(name, VERDICT_UNKNOWN, "the run ended before the members could settle");
    struct check_result out = check_result_new(name, s->progress == MEMBERS_STUCK ? VERDICT_INVALID : VERDICT_UNKNOWN,
                                               "%s, after %.1f s in a healthy cluster", s->problem, seconds(waited_ns));
    if (out.verdict == VERDICT_INVALID &&
        2 * lateness_between(late, r->recovery.members.from_ns, r->recovery.members.until_ns) > waited_ns)
        downgrade_to_unknown(&out, xformat("%s; use a less busy machine", late->cause));
    return out;
}
