/* The part of the check `recovers` that judges an idle third-party cluster. recovery/idle.c has watched it. */
#include "harness/run/judge/recovery_waits.h"

#include <sys/param.h>

#include "harness/run/judge/judge.h"

/* Nodes that were still advancing when the wait ended may only need more time. */
static bool is_stuck(const struct recovery_facts *v, const struct shortfall *s) {
    return s->nodes && !(s->gained_ns && s->wait.until_ns - s->gained_ns <= v->limit_ns / PROGRESS_PARTS);
}

static bool owes_catching_up(const struct recovery_facts *v) {
    return v->idle.promises_catch_up && v->compares_states;
}

static bool has_loop(const struct idle_facts *idle) {
    return idle->elections.goes_on || idle->snapshots.goes_on;
}

bool stayed_behind_while_idle(const struct recovery_facts *v) {
    return owes_catching_up(v) && !has_loop(&v->idle) && is_stuck(v, &v->idle.lag);
}

bool idle_has_failed(const struct recovery_facts *v) {
    const struct idle_facts *idle = &v->idle;
    return has_loop(idle) || stayed_behind_while_idle(v) || is_stuck(v, &idle->last_lag) ||
           is_stuck(v, &idle->unanswered);
}

/* Without the promise, a wait in vain was for something that the system did not owe. */
static bool lag_counts(const struct recovery_facts *v) {
    return v->idle.lag.wait.missing_ns && (!v->idle.lag.nodes || owes_catching_up(v));
}

uint64_t idle_waits_end_ns(const struct recovery_facts *v) {
    const struct idle_facts *idle = &v->idle;
    uint64_t end_ns = has_loop(idle) ? idle->watch.until_ns : lag_counts(v) ? idle->lag.wait.until_ns : 0;
    if (is_stuck(v, &idle->last_lag)) end_ns = MAX(end_ns, idle->last_lag.wait.until_ns);
    return idle->unanswered.wait.missing_ns ? MAX(end_ns, idle->unanswered.wait.until_ns) : end_ns;
}

static struct check_result result_about(uint32_t nodes, enum cause_kind kind) {
    struct check_result out = recovers_result();
    out.nodes = out.lies_in = nodes;
    result_cause(&out, kind, "");
    return out;
}

static struct check_result describe_lag(const struct shortfall *s, enum cause_kind kind, const char *state) {
    struct check_result out = result_about(s->nodes, kind);
    detail_append(&out, "%s %s: it reports index %lu, and its group had reached %lu",
                  node_name((uint32_t)__builtin_ctz(s->nodes)).text, state, s->reported, s->owed);
    return out;
}

/* Elections come first, because each new leader may send a snapshot. A late harrow can itself cause elections. */
static void judge_loop(struct judgement *j) {
    const struct idle_facts *idle = &j->f->recovery.idle;
    bool elects = idle->elections.goes_on;
    const struct repetition *loop = elects ? &idle->elections : &idle->snapshots;
    struct check_result out = result_about(loop->nodes, elects ? CAUSE_ELECTION_LOOP : CAUSE_SNAPSHOT_LOOP);
    if (elects)
        detail_append(&out, "the idle cluster keeps holding elections");
    else
        detail_append(&out, "%s keeps installing snapshots in the idle cluster", node_names_of(loop->nodes).text);
    detail_append(&out, ", at least %u since the faults ended", loop->count);

    if (follows_lateness(&j->f->late, loop->last_ns)) {
        detail_append(&out, ", but %s; %s", j->f->late.cause, j->f->late.cure);
        waits_add_result(j, unproven, out);
    } else {
        waits_add_failure(j, (struct wait){true, idle->watch.from_ns, loop->last_ns, loop->last_ns}, out);
    }
}

static bool has_repeated_a_request(const struct recovery_facts *v) {
    for (size_t i = 0; i < v->probes_count; i++)
        if (v->probes[i].tries > FREE_TRIES) return true;
    return v->final_reads.wait.tries > FREE_TRIES;
}

/* A replica that caught up has the lower bound 0, as in judge_health. The rest of the watch is harrow's own time. It
 * counts only if requests failed after it, since they would probably have failed during it, too. */
void judge_idle_watch(struct judgement *j) {
    const struct recovery_facts *v = &j->f->recovery;
    const struct idle_facts *idle = &v->idle;
    if (has_loop(idle)) {
        judge_loop(j);
        return;
    }

    struct range ns = {};
    if (lag_counts(v)) ns = wait_range(j->f, idle->lag.wait, !idle->lag.nodes);
    if (!stayed_behind_while_idle(v)) ns.least = 0;
    if (has_repeated_a_request(v)) ns.greatest = MAX(ns.greatest, idle->watch.until_ns - idle->watch.from_ns);
    waits_add_time(j, ns);
}

static void add_shortfall(struct judgement *j, const struct shortfall *s, struct check_result out) {
    if (is_stuck(&j->f->recovery, s)) {
        waits_add_failure(j, s->wait, out);
        return;
    }
    wait_append_times(j->f, s->wait, &out);
    advise_longer_settle(&out);
    waits_add_result(j, unproven, out);
}

/* judge_idle_watch has counted the time of the first wait for the replicas. Its result comes after those of the final
 * reads and the probes, so that it names only a replica that a further write has repaired. */
void judge_idle_after_probes(struct judgement *j) {
    const struct recovery_facts *v = &j->f->recovery;
    const struct idle_facts *idle = &v->idle;
    if (idle->lag.nodes && owes_catching_up(v) && !has_loop(idle)) {
        struct check_result out =
            describe_lag(&idle->lag, CAUSE_BEHIND_WHILE_IDLE, "stayed behind in the idle cluster");
        wait_append_times(j->f, idle->lag.wait, &out);
        if (!stayed_behind_while_idle(v)) advise_longer_settle(&out);
        waits_keep_if_worst(j, stayed_behind_while_idle(v) ? j->sum : unproven, out);
    }

    if (idle->last_lag.nodes)
        add_shortfall(j, &idle->last_lag, describe_lag(&idle->last_lag, CAUSE_NOT_CAUGHT_UP, "has not caught up"));

    const struct shortfall *s = &idle->unanswered;
    if (!s->nodes) {
        if (s->wait.missing_ns) waits_add_time(j, (struct range){0, s->wait.until_ns - s->wait.from_ns});
        return;
    }
    struct check_result out = result_about(s->nodes, CAUSE_UNANSWERED_REQUEST);
    detail_append(&out, "%s still has %lu unanswered request%s, although the cluster is healthy and idle",
                  node_name((uint32_t)__builtin_ctz(s->nodes)).text, s->reported, plural(s->reported));
    add_shortfall(j, s, out);
}

void note_lag_while_idle(const struct recovery_facts *v, struct check_result *out) {
    const struct shortfall *s = &v->idle.lag;
    if (v->idle.promises_catch_up || !v->compares_states || !is_stuck(v, s)) return;
    result_note(out, NOTE_BEHIND_WHILE_IDLE,
                "%s stayed behind while the cluster was idle for %.1f s; if replicas must catch up without a further "
                "write, add `catches_up = true` to the target file's `promises`",
                node_names_of(s->nodes).text, ns_to_seconds(s->wait.until_ns - s->wait.from_ns));
}
