/* The check `recovers`. Each wait after the faults gives a range and a result of its own. The check has the sum of
 * the ranges, and the words of the first wait with the worst verdict, since later ones may only be its effects.
 *
 * recovery_run in harness/run/recovery/recovery.c lists the waits. They follow each other, so their sum counts no
 * time twice. Three other times overlap them, and therefore only give the measurement a minimum: a node that stays
 * down, a crash loop, and the wait for the first answer. In a run that was stopped early, the sum has no upper
 * bound. */
#include "harness/run/judge/recovery.h"

#include <stdckdint.h>
#include <sys/param.h>

#include "harness/run/judge/judge.h"
#include "harness/run/judge/recovery_waits.h"
#include "harness/run/judge/service/service.h"
#include "history/logs.h"

static const char *or_empty(const char *text) {
    return text ? text : "";
}

struct check_result recovers_result(void) {
    return check_result_new("recovers", VERDICT_UNKNOWN, "%s", "");
}

static struct phrase show_moment(const struct facts *f, uint64_t time_ns) {
    const char *since = "the workload ended";
    for (uint32_t i = 0; i < f->history->faults_count; i++)
        if (f->history->faults[i].end_ns >= f->end_ns) since = "the last fault ended";
    return show("%.1f s after %s", ns_to_seconds(time_ns - f->recovery.healed_ns), since);
}

/* A wait ended after harrow last saw that something was missing, and no later than when harrow saw everything in
 * place. These two times give its bounds. The wait for a request lasts until that request's last failure. If harrow
 * gave up, the wait has no upper bound.
 *
 * What was still missing at one moment came at least a nanosecond later. So a leader that is still missing after
 * exactly `settle` has exceeded the limit. */
struct range wait_range(const struct facts *f, struct wait w, bool delivered) {
    uint64_t least =
        w.missing_ns >= w.from_ns && w.missing_ns ? time_between(&f->late, w.from_ns, w.missing_ns).least + 1 : 0;
    uint64_t greatest = delivered ? w.until_ns - w.from_ns : UNBOUNDED;
    return (struct range){least < greatest ? least : greatest, greatest};
}

void waits_add_time(struct judgement *j, struct range ns) {
    assert(ns.least <= ns.greatest);
    j->sum.least += ns.least;
    if (ckd_add(&j->sum.greatest, j->sum.greatest, ns.greatest)) j->sum.greatest = UNBOUNDED;
}

void waits_keep_if_worst(struct judgement *j, struct range ns, struct check_result result) {
    result.verdict = measurement_verdict(time_measurement(ns, j->f->recovery.limit_ns));
    if (j->worst.name && result.verdict <= j->worst.verdict) {
        check_result_free(&result);
        return;
    }
    check_result_free(&j->worst);
    j->worst = result;
}

void waits_add_result(struct judgement *j, struct range ns, struct check_result result) {
    waits_add_time(j, ns);
    waits_keep_if_worst(j, ns, result);
}

void wait_append_times(const struct facts *f, struct wait w, struct check_result *out) {
    detail_append(out, " (%s)", show_moment(f, w.until_ns).text);
    result_period(out, w.from_ns, w.until_ns);
}

static void append_lateness(const struct facts *f, uint64_t from_ns, uint64_t to_ns, struct check_result *out) {
    uint64_t late_ns = lateness_between(&f->late, from_ns, to_ns);
    if (late_ns)
        detail_append(out, ", but %s for %.1f s of that time; %s", f->late.cause, ns_to_seconds(late_ns), f->late.cure);
}

void advise_longer_settle(struct check_result *out) {
    detail_append(out, ", but the nodes were still catching up; set a longer `settle`");
    out->reason = "a node was still catching up";
}

/* Adds a wait that harrow has given up. `result` says what was missing. */
void waits_add_failure(struct judgement *j, struct wait w, struct check_result result) {
    struct range ns = wait_range(j->f, w, false);
    wait_append_times(j->f, w, &result);
    if (ns.least <= j->f->recovery.limit_ns) append_lateness(j->f, w.from_ns, w.until_ns, &result);

    /* harrow gives up once all waits together have reached the limit. */
    waits_add_time(j, ns);
    if (ns.least <= j->f->recovery.limit_ns && j->sum.least > j->f->recovery.limit_ns)
        detail_append(&result, "; in all, harrow waited for %s", show_time_range(j->sum).text);
    waits_keep_if_worst(j, j->sum, result);
}

static uint32_t dead_nodes(const struct health_facts *h) {
    uint32_t dead = 0;
    EACH_PLACE(node, h->wait.began ? h->members : 0) {
        const struct node_view *n = &h->nodes[node];
        bool stays_down = n->exited && h->wait.until_ns >= n->exited_ns + RESTART_WITHIN_NS;
        if (!n->up && (stays_down || n->exits >= 2)) dead |= 1u << node;
    }
    return dead;
}

/* A node "stays down" if it has been down for 2 s, or it is down and has exited twice since the faults ended. The
 * node counts as missing for the whole time since the faults ended, even if harrow was late. Lateness can delay a
 * node, but does not keep it from starting. */
static void judge_dead_nodes(struct judgement *j, const struct health_facts *h) {
    const struct facts *f = j->f;
    uint32_t dead = dead_nodes(h);
    if (!dead) return;
    uint32_t node = (uint32_t)__builtin_ctz(dead);
    const char *message = or_empty(h->nodes[node].message);
    struct check_result out = recovers_result();
    out.nodes = out.lies_in = dead;
    detail_append(&out, "%s is down%s%s", node_name(node).text, *message ? ": " : "", message);
    wait_append_times(f, (struct wait){.from_ns = f->recovery.healed_ns, .until_ns = h->wait.until_ns}, &out);

    /* Only a process has a last line. A simulated replica that cannot start has no exit, just this message. */
    name_log_line(&out, CAUSE_STAYS_DOWN, message);
    for (size_t i = 0; i < f->exits.exits_count; i++) {
        const struct node_exit *x = &f->exits.exits[i];
        if (x->node == node && *x->last_line) name_exit(f, x, CAUSE_STAYS_DOWN, &out);
    }
    struct range down = {h->wait.until_ns - f->recovery.healed_ns + 1, UNBOUNDED};
    j->floor = range_max(j->floor, down);
    waits_keep_if_worst(j, down, out);
}

/* A third-party system may be ready, but serve nothing. Clients wait and retry within their timeout, so all of
 * harrow's own requests can succeed after a long outage. So harrow measures the wait for requests of any kind that
 * ends with the first answer after the faults. The minimum is what its tries prove of the part after the faults. All
 * tries count, and the limit is `settle`. service/waits.c defines what tries prove. */
static void judge_first_answer(struct judgement *j) {
    if (!j->f->recovery.health.wait.began || j->f->setup.target.bundled) return;
    uint64_t least_ns = proven_outage_after_faults_ns(j->f);
    j->floor = range_max(j->floor, (struct range){least_ns, least_ns});
}

/* A node whose program exits twice after the faults counts as missing from the end of the faults until its last exit.
 * One exit is not enough, since it may be the last effect of a fault.
 *
 * A node in a crash loop may be ready for a moment. So if a process exits by itself within `settle` of its start,
 * harrow watches the next process until it has run for longer. The following do not count towards a crash loop:
 * allowed exits, exits that match `may_crash`, exits of a new member that has never been ready, and crashes of child
 * processes. */
static const struct node_exit *end_of_crash_loop(const struct facts *f, uint32_t node, uint32_t *count) {
    const struct node_exit *last = nullptr;
    uint32_t crashes[PROGRAMS_MAX] = {};
    for (size_t i = 0; i < f->exits.exits_count; i++) {
        const struct node_exit *x = &f->exits.exits[i];
        if (x->node != node || x->time_ns <= f->recovery.healed_ns ||
            !exit_is_crash(x, service_of_node(&f->application, node), f->exits.may_exit))
            continue;
        if (++crashes[x->program] >= 2) last = x;
    }
    *count = last ? crashes[last->program] : 0;
    return last;
}

static void judge_crash_loops(struct judgement *j) {
    const struct facts *f = j->f;
    EACH_PLACE(node, f->recovery.health.wait.began ? f->recovery.health.members : 0) {
        uint32_t crashes;
        const struct node_exit *last = end_of_crash_loop(f, node, &crashes);
        if (!last) continue;

        struct range ns = time_between(&f->late, f->recovery.healed_ns, last->time_ns);
        j->floor = range_max(j->floor, ns);
        if (ns.greatest <= f->recovery.limit_ns) continue;
        struct check_result out = recovers_result();
        out.nodes = out.lies_in = 1u << node;
        detail_append(&out, "%s keeps exiting, %u times since the faults ended; the last time: %s",
                      node_name(node).text, crashes, history_text(f->history, last->text));
        wait_append_times(f, (struct wait){.from_ns = f->recovery.healed_ns, .until_ns = last->time_ns}, &out);
        name_exit(f, last, CAUSE_STAYS_DOWN, &out);
        waits_keep_if_worst(j, ns, out);
    }
}

/* A job that a fault has interrupted looks like a server that gives up at its next start, as for a stale lock. */
static void judge_doubtful_jobs(struct judgement *j) {
    uint32_t nodes = j->f->recovery.doubtful_jobs;
    if (!nodes) return;
    struct check_result out = recovers_result();
    out.nodes = nodes;
    out.reason = "a service exited with status 0 after a restart";
    detail_append(&out,
                  "%s exited with status 0 after a restart, and stays stopped. If it is a job, give it `once`; "
                  "if it is a server, give it a health check",
                  node_names_of(nodes).text);
    waits_add_result(j, unproven, out);
}

static bool went_down_since(const struct facts *f, uint8_t node, uint64_t time_ns) {
    for (size_t i = 0; i < f->service.roles_count; i++) {
        const struct role_span *s = &f->service.roles[i];
        if (s->node == node && s->role == ROLE_DOWN && s->to_ns > time_ns) return true;
    }
    return false;
}

/* Some systems stop working after a failed write, where others exit, and wait for an operator to restart them. Only the
 * target file can say that this is by design. */
static void advise_on_failed_writes(const struct facts *f, struct check_result *out) {
    for (size_t i = 0; i < f->exits.deliveries_count && f->setup.target.has_file; i++) {
        const struct delivery *d = &f->exits.deliveries[i];
        if (d->kind != DELIVERY_WRITE_ERROR || !(out->nodes >> d->node & 1)) continue;
        if (went_down_since(f, d->node, d->last_ns)) continue; /* then a restart has not helped */
        detail_append(out,
                      ". %s has had a failed write; if it then needs a restart by design, write "
                      "waits_for_restart = true in the target file",
                      node_name(d->node).text);
        return;
    }
}

static uint32_t gaining_nodes(const struct recovery_facts *v, const struct health_facts *h, uint32_t *behind) {
    uint32_t gaining = *behind = 0;
    EACH_PLACE(node, h->members) {
        uint64_t gained_ns = h->nodes[node].gained_ns;
        if (health_backlog(v, h, node)) *behind |= 1u << node;
        if (gained_ns && h->wait.until_ns - gained_ns <= v->limit_ns / PROGRESS_PARTS) gaining |= 1u << node;
    }
    return gaining & *behind;
}

/* A follower of Zab names its leader only once it has the leader's history. So a bundled node that names none, but is
 * gaining, is just behind. Returns the problem that remains then. */
static struct health_problem without_joining_nodes(const struct recovery_facts *v, const struct health_facts *h,
                                                   struct health_problem p, uint32_t gaining) {
    if (p.kind != HEALTH_NOT_FOLLOWING || h == &v->replicas) return p;
    struct health_facts joined = *h;
    EACH_PLACE(node, gaining)
        if (joined.nodes[node].leader == NODE_NONE) joined.nodes[node].leader = p.other;
    return health_problem(v, &joined);
}

/* Without a declaration, nodes that lead side by side without any fault may each have their own shard. */
static bool may_lead_shards(const struct facts *f, const struct health_facts *h, struct health_problem p) {
    if (p.kind != HEALTH_SEVERAL_LEADERS || f->history->faults_count) return false;
    const struct node_view *n = &h->nodes[__builtin_ctz(p.nodes)];
    return n->third_party && n->leaders == LEADERS_UNSTATED && !n->service;
}

/* Judges the wait for the nodes or for the replicas. The lower bound is 0 in these cases, because the wait does not
 * show that the system was stuck:
 *
 * - Replicas advanced and then caught up, or harrow was waiting for the replicas before the final reads.
 * - The only problem is that some nodes are behind, and each of them advanced in the last quarter of `settle`. If
 *   the problem is a missing leader, or a bundled leader that has not applied its own log, it is enough that one such
 *   node advanced. A bundled node that advances need not name its leader yet.
 * - A follower no longer reports its index.
 * - Several third-party nodes lead in a run without any fault, and the target declares neither services nor its
 *   number of leaders. They may lead different shards. This does not apply if a node is not ready, is paused or is
 *   silent.
 *
 * For example, a replica that still works through a long backlog when `settle` ends is undecided. One that catches
 * up just after `settle` must then not be invalid, or the slower replica would get the better verdict. */
static void judge_health(struct judgement *j, const struct health_facts *h) {
    const struct recovery_facts *v = &j->f->recovery;
    struct health_problem p = health_problem(v, h);
    if (!p.kind) {
        struct range ns = wait_range(j->f, h->wait, true);
        EACH_PLACE(node, h == &v->replicas ? h->members : 0)
            if (h->nodes[node].gained_ns) ns.least = 0; /* or a slower replica would get a better verdict */
        waits_add_time(j, ns);
        return;
    }

    uint32_t behind, gaining = gaining_nodes(v, h, &behind);
    p = without_joining_nodes(v, h, p, gaining);
    assert(p.kind);
    /* In some protocols, a node must fetch the latest state before it can lead, or before the leader can commit. */
    bool leader_waits = false;
    EACH_PLACE(node, behind) leader_waits |= h->nodes[node].role == ROLE_LEADER && !h->nodes[node].third_party;
    bool is_explained = leader_waits || !(behind & ~gaining);
    bool catches_up = gaining && (p.kind == HEALTH_NO_LEADER || (p.kind == HEALTH_BEHIND && is_explained));
    struct check_result out = recovers_result();
    health_describe(v, h, p, &out);
    if (p.kind == HEALTH_NO_INDEX || may_lead_shards(j->f, h, p)) {
        waits_add_result(j, unproven, out);
        return;
    }
    if (!catches_up) {
        waits_add_failure(j, h->wait, out);
        return;
    }

    wait_append_times(j->f, h->wait, &out);
    advise_longer_settle(&out);
    waits_add_result(j, unproven, out);
}

static bool has_waited(const struct request_wait *q, uint32_t nodes) {
    return q->served && !q->refused ? q->tries > FREE_TRIES && q->tries > nodes : q->tries > 0;
}

bool key_may_refuse(const struct probe_context *c) {
    return c->was_refused && c->adds_to_key && c->kind_works && c->key_failures < LASTING_FAILURES;
}

static bool is_refused_by_key(const struct request_wait *q) {
    return key_may_refuse(&q->context) && q->context.refused_by_all;
}

static bool may_be_witness(const struct request_wait *q) {
    if (q->may_fail) return q->node != NODE_NONE && !q->last_served_ns;
    return q->context.was_refused && q->context.has_unused_nodes && !q->context.has_declared_duty;
}

bool probe_may_fail(const struct request_wait *q) {
    const struct probe_context *c = &q->context;
    return q->may_fail || c->is_custom || c->is_failed_write || c->lacks_key || is_refused_by_key(q) ||
           may_be_witness(q);
}

static bool is_unserved(const struct request_wait *q) {
    return q->tries && !q->served && !probe_may_fail(q);
}

static struct wait wait_of(const struct request_wait *q) {
    return (struct wait){true, q->from_ns, q->failed_ns, q->failed_ns};
}

/* A request may fail a few times only because its connections were lost. harrow assumes this if the request is
 * served within five tries, or within one try per node. The time from its first failure to its last is then not
 * added to the waits, but the check's upper bound is at least that long. This rule does not apply to a probe that
 * was refused for most of a timeout.
 *
 * For example, after all nodes have restarted, a client finds each of its old connections broken once, although the
 * cluster works. */
static void judge_served_request(struct judgement *j, const struct request_wait *q) {
    if (!q->served || q->tries < 2) return;
    struct range ns = time_between(&j->f->late, q->from_ns, q->failed_ns);
    if (has_waited(q, j->f->nodes))
        waits_add_time(j, ns);
    else
        j->floor.greatest = MAX(j->floor.greatest, ns.greatest);
}

/* Sets the cause, whose detail is the kind of request, if any, and the leader's answer without its numbers. */
static void name_outage(const struct request_wait *q, enum cause_kind kind, struct check_result *out) {
    struct buffer answer = {};
    log_kind(or_empty(q->leader_error), &answer);
    char detail[CAUSE_BYTES];
    snprintf(detail, cause_detail_bytes(kind), "%s%s%s", or_empty(q->name), q->name && answer.size ? ": " : "",
             answer.size ? (char *)answer.data : "");
    mark_if_cut(detail, cause_detail_bytes(kind));
    result_cause(out, kind, detail);
    buffer_free(&answer);
}

/* Appends why the request failed. A follower's answer matters only if that follower had to serve. */
static void append_answers(const struct request_wait *q, struct check_result *out) {
    if (q->leader_error && (q->node == NODE_NONE || q->node == q->leader)) {
        detail_append(out, "%s (from the leader %s)", q->leader_error, node_name(q->leader).text);
        return;
    }
    detail_append(out, "%s", or_empty(q->error));
    if (q->last_nodes) detail_append(out, ", at %s", node_names_of(q->last_nodes).text);
    if (q->leader_error) detail_append(out, "; the leader %s answers: %s", node_name(q->leader).text, q->leader_error);
}

/* If some final reads were never sent, their wait has the lower bound 0 and no upper bound. */
static void judge_final_reads(struct judgement *j) {
    const struct final_read_facts *reads = &j->f->recovery.final_reads;
    const struct request_wait *q = &reads->wait;
    judge_served_request(j, q);
    if (is_unserved(q)) {
        struct check_result out = recovers_result();
        out.nodes = q->node == NODE_NONE ? 0 : 1u << q->node;
        name_outage(q, CAUSE_FAILED_FINAL_READS, &out);
        detail_append(&out, "%u final read%s failed after %u tr%s; the first one, %s: ", reads->failed,
                      plural(reads->failed), q->tries, q->tries == 1 ? "y" : "ies",
                      (out.nodes ? show("on %s", node_name(q->node).text) : show("of key %s", or_empty(q->key))).text);
        append_answers(q, &out);
        waits_add_failure(j, wait_of(q), out);
    }
    if (!reads->stalled_ns) return;
    struct check_result out = recovers_result();
    detail_append(&out, "the final operations made no progress for %.0f s, so harrow did not run the rest of them",
                  ns_to_seconds(reads->stalled_ns));
    waits_add_result(j, unproven, out);
}

/* If a probe that may rightly fail has failed, its wait has the lower bound 0 and no upper bound. harrow leaves such
 * a probe out entirely if the run had no fault, or if such a request was served after the last fault began. It does
 * not leave the probe out if a possible witness refused it. It leaves out a write that its key may refuse if, and only
 * if, another key still takes such a write. In the cases that are left out, the run shows no sign that a fault has
 * broken this kind of request. */
static bool is_left_out(const struct history *h, const struct request_wait *q) {
    if (q->served || is_unserved(q)) return false;
    if (!q->tries) return true;
    if (may_be_witness(q)) return false; /* it may also be broken */
    if (is_refused_by_key(q)) return !q->context.no_key_works;
    return !h->faults_count || q->last_served_ns > h->faults[h->faults_count - 1].start_ns;
}

static void judge_probe(struct judgement *j, const struct request_wait *q) {
    judge_served_request(j, q);
    if (q->served || is_left_out(j->f->history, q)) return;
    const char *name = or_empty(q->name);
    struct check_result out = recovers_result();
    if (probe_may_fail(q)) {
        if (q->node == NODE_NONE || q->context.no_key_works)
            detail_append(&out, "no %s succeeds any more; repeating one gives: %s", name, or_empty(q->error));
        else
            detail_append(&out,
                          "no %s succeeds through %s, but the run does not show that it should: %s; let clients use "
                          "it before the first fault",
                          name, node_name(q->node).text, or_empty(q->error));
        waits_add_result(j, unproven, out);
        return;
    }
    out.nodes = q->node == NODE_NONE ? 0 : 1u << q->node;
    name_outage(q, out.nodes ? CAUSE_NODE_UNAVAILABLE : CAUSE_CLUSTER_UNAVAILABLE, &out);
    detail_append(&out, "no %s%s%s succeeds through %s; the last try: ", name, q->key ? " of key " : "",
                  or_empty(q->key), out.nodes ? node_names_of(out.nodes).text : "any node");
    append_answers(q, &out);
    if (q->last_nodes && out.nodes) out.nodes = q->last_nodes;
    out.awaited = AWAITED_PROBE;
    out.served_ns = MIN(q->last_served_ns, q->from_ns);
    waits_add_failure(j, wait_of(q), out);
}

static bool needs_probes(const struct facts *f) {
    return f->service.requests_count && !f->tests.is_workload;
}

/* Each kind of request counts as served, or is among the probes. If none is, harrow has skipped them all. Their wait
 * then has the lower bound 0 and no upper bound. */
static void judge_skipped_probes(struct judgement *j) {
    if (!needs_probes(j->f) || j->f->recovery.kinds_served || j->f->recovery.probes_count) return;
    struct check_result out = recovers_result();
    detail_append(&out, "harrow sent no probes, because operations of the workload did not end");
    waits_add_result(j, unproven, out);
}

struct digest_problem digest_problem(const struct recovery_facts *v) {
    struct digest_problem p = {DIGESTS_EQUAL};
    for (uint32_t node = 0; node < NODES_MAX && v->digest_wait.began; node++) {
        const struct digest_view *d = &v->digests[node];
        if (d->missing) p = (struct digest_problem){DIGESTS_INCOMPLETE, node, node};
        EACH_PLACE(other, d->known ? d->group & first_nodes(node) : 0) {
            if (!v->digests[other].known) continue;
            if (strcmp(or_empty(v->digests[other].version), or_empty(d->version)) != 0)
                p = (struct digest_problem){DIGESTS_OF_TWO_VERSIONS, other, node};
            else if (v->digests[other].hash != d->hash)
                return (struct digest_problem){DIGESTS_DIFFER, other, node};
        }
    }
    return p;
}

/* Only different digests of the same version prove that replicas differ. If a digest is missing or has a different
 * version, the node may just be behind, so the wait has the lower bound 0 and no upper bound. */
static void judge_digests(struct judgement *j) {
    const struct recovery_facts *v = &j->f->recovery;
    struct digest_problem p = digest_problem(v);
    if (p.kind == DIGESTS_EQUAL) {
        waits_add_time(j, wait_range(j->f, v->digest_wait, true));
        return;
    }

    const struct digest_view *a = &v->digests[p.first], *b = &v->digests[p.second];
    const char *version = or_empty(a->version);
    struct check_result out = recovers_result();
    out.nodes = out.lies_in = 1u << p.first | 1u << p.second;
    if (p.kind == DIGESTS_DIFFER) {
        result_cause(&out, CAUSE_DIVERGENT_DIGESTS, "");
        out.awaited = AWAITED_EQUAL_STATES;
        detail_append(&out, "the states of %s and %s differ%s%s; their digests are %s and %s", node_name(p.first).text,
                      node_name(p.second).text, *version ? " at version " : "", version, or_empty(a->text),
                      or_empty(b->text));
        waits_add_failure(j, v->digest_wait, out);
        return;
    }
    if (p.kind == DIGESTS_INCOMPLETE)
        detail_append(&out, "%s gave no digest of its state: %.500s", node_name(p.first).text, or_empty(a->text));
    else
        detail_append(&out, "the digests cannot be compared: %s is at version %s, and %s at %s",
                      node_name(p.first).text, version, node_name(p.second).text, or_empty(b->version));
    waits_add_result(j, unproven, out);
}

static bool has_compared_digests(const struct recovery_facts *v) {
    uint32_t known = 0;
    for (uint32_t node = 0; node < NODES_MAX; node++) {
        if (v->digests[node].known && v->digests[node].group & known) return true;
        known |= (uint32_t)v->digests[node].known << node;
    }
    return false;
}

static bool has_uncompared_indices(const struct recovery_facts *v) {
    uint32_t with_index = 0;
    EACH_PLACE(node, v->replicas.members) {
        if (mask_count(v->replicas.nodes[node].group) > 1) return false;
        with_index += v->replicas.nodes[node].has_index;
    }
    return with_index > 1;
}

/* Returns the nodes that never had an index, although another replica has one. */
static uint32_t nodes_without_index(const struct health_facts *h) {
    uint32_t with_index = 0, replicas = 0;
    EACH_PLACE(node, h->members) {
        if (!h->nodes[node].has_index && !h->nodes[node].had_index) continue;
        with_index |= 1u << node;
        replicas |= h->nodes[node].group;
    }
    return h->members & replicas & ~with_index;
}

static void append_evidence(const struct facts *f, struct check_result *out) {
    static const char what[] = "reads of final values through other nodes";
    const struct recovery_facts *v = &f->recovery;
    const struct final_read_facts *reads = &v->final_reads;
    if (v->kinds_served) detail_append(out, "; %s node serves", v->some_nodes ? "some" : "every");
    if (has_compared_digests(v)) detail_append(out, "; the digests are equal");
    if (has_uncompared_indices(v)) detail_append(out, "; no indices were compared, since `status` shows no replicas");
    out->weakened |= has_uncompared_indices(v);
    note_lag_while_idle(v, out);
    uint32_t without_index = nodes_without_index(&v->replicas);
    if (without_index)
        result_note(out, NOTE_NO_INDEX, "%s never reported an index above 0, and may be behind",
                    node_names_of(without_index).text);
    const char *previous = nullptr;
    for (size_t i = 0; i < v->probes_count; i++) {
        const char *name = or_empty(v->probes[i].name);
        if (!is_left_out(f->history, &v->probes[i]) || (previous && strcmp(previous, name) == 0)) continue;
        detail_append(out, "%s%s", previous ? ", " : "; not tried again: ", name);
        out->weakened = true;
        previous = name;
    }

    result_left_out(out, reads->over_limit, what, "too many keys for so short a run; use fewer, or a longer --time");
    result_left_out(out, reads->unanswered, what,
                    show("%s: %s", node_name(reads->unanswered_node).text, or_empty(reads->unanswered_error)).text);
    result_left_out(out, v->keys_left_out, "probes of further keys",
                    "too many keys; with at most 64, harrow probes each");

    uint64_t failures = 0;
    for (size_t i = 0; i < v->probes_count; i++) failures += v->probes[i].served ? v->probes[i].tries - 1 : 0;
    if (failures > (uint64_t)FREE_TRIES * f->nodes && v->probes_count > f->nodes)
        result_caveat(
            out,
            "not checked: the fraction of requests that succeed, although %lu tries of probes failed; add `success`",
            failures);
}

static uint64_t last_wait_end_ns(const struct recovery_facts *v, uint32_t nodes, bool any_failure) {
    uint64_t end_ns = v->health.wait.until_ns;
    if (any_failure || has_waited(&v->final_reads.wait, nodes)) end_ns = MAX(end_ns, v->final_reads.wait.failed_ns);
    for (size_t i = 0; i < v->probes_count; i++)
        if ((any_failure || has_waited(&v->probes[i], nodes)) && !probe_may_fail(&v->probes[i]))
            end_ns = MAX(end_ns, v->probes[i].failed_ns);
    for (size_t i = 0; i < v->other_waits_count; i++) end_ns = MAX(end_ns, v->other_waits[i].until_ns);
    if (v->replicas.wait.missing_ns) end_ns = MAX(end_ns, v->replicas.wait.until_ns);
    end_ns = MAX(end_ns, idle_waits_end_ns(v));
    return v->digest_wait.missing_ns ? MAX(end_ns, v->digest_wait.until_ns) : end_ns;
}

/* Describes a run in which every wait got what it waited for, though perhaps too late. */
static struct check_result describe_recovery(const struct facts *f, struct range ns, enum verdict verdict) {
    const struct recovery_facts *v = &f->recovery;
    uint64_t end_ns = last_wait_end_ns(v, f->nodes, verdict != VERDICT_VALID);
    end_ns = MAX(end_ns, v->healed_ns + ns.least);
    struct check_result out =
        check_result_new("recovers", VERDICT_UNKNOWN, "%s %s", f->history->faults_count ? "recovered" : "healthy",
                         show_moment(f, end_ns).text);
    if (verdict == VERDICT_VALID) {
        append_evidence(f, &out);
        if (v->promised_ns && ns.least > v->promised_ns)
            result_note(&out, NOTE_SLOW_RECOVERY,
                        "the recovery exceeds the target file's `recovery` of %g s, but the scenario allows %g s",
                        ns_to_seconds(v->promised_ns), ns_to_seconds(v->limit_ns));
        return out;
    }
    detail_append(&out, "; harrow waited for %s, and the limit is %.1f s", show_time_range(ns).text,
                  ns_to_seconds(v->limit_ns));
    if (verdict == VERDICT_UNKNOWN) append_lateness(f, v->healed_ns, end_ns, &out);
    result_cause(&out, CAUSE_SLOW_RECOVERY, "");
    result_period(&out, v->healed_ns, end_ns);
    return out;
}

static struct judgement add_up_waits(const struct facts *f) {
    const struct recovery_facts *v = &f->recovery;
    struct judgement j = {f};
    for (size_t i = 0; i < v->other_waits_count; i++) waits_add_time(&j, wait_range(f, v->other_waits[i], true));
    if (v->stopped || !v->health.wait.began) {
        struct check_result out = recovers_result();
        detail_append(&out, v->certain ? "the run ended early, because it is invalid anyway"
                                       : "the run ended before the cluster could recover");
        waits_add_result(&j, unproven, out);
    }
    judge_dead_nodes(&j, &v->health);
    judge_dead_nodes(&j, &v->replicas);
    judge_crash_loops(&j);
    judge_doubtful_jobs(&j);
    judge_first_answer(&j);
    judge_health(&j, &v->health);
    judge_idle_watch(&j);
    judge_final_reads(&j);
    for (size_t i = 0; i < v->probes_count; i++) judge_probe(&j, &v->probes[i]);
    judge_health(&j, &v->replicas);
    judge_digests(&j);
    judge_idle_after_probes(&j);
    judge_skipped_probes(&j);
    return j;
}

uint64_t recovery_waited_before_ns(const struct facts *f, uint64_t time_ns) {
    struct facts earlier = *f;
    struct recovery_facts *v = &earlier.recovery;
    if (v->health.wait.from_ns >= time_ns) v->health = (struct health_facts){};
    if (v->replicas.wait.from_ns >= time_ns) v->replicas = (struct health_facts){};
    if (v->digest_wait.from_ns >= time_ns) v->digest_wait = (struct wait){};
    struct judgement j = add_up_waits(&earlier);
    check_result_free(&j.worst);
    return j.sum.least;
}

/* The evidence is the kinds of request whose probes were served. If no kind can be probed, it is the requests that were
 * sent and served after the last fault began. Test commands have their own check, which leaves only the nodes. */
static struct judged evidence_of_recovery(const struct facts *f) {
    const struct history *h = f->history;
    if (f->recovery.kinds_served) return JUDGED(f->recovery.kinds_served, "kinds of request");
    if (!needs_probes(f)) return JUDGED(f->nodes, "nodes");

    uint64_t from_ns = h->faults_count ? h->faults[h->faults_count - 1].start_ns : 0, served = 0;
    for (const struct request *r = f->service.requests; r < f->service.requests + f->service.requests_count; r++)
        served += r->served && r->sent_ns >= from_ns;
    return JUDGED(served, "served requests");
}

static struct check_result judge_waits(const struct facts *f) {
    const struct recovery_facts *v = &f->recovery;
    struct judgement j = add_up_waits(f);
    struct range ns = range_max(j.sum, j.floor);
    /* A wait that has failed must not leave the check valid. */
    assert(!j.worst.name || ns.greatest == UNBOUNDED || ns.greatest > v->limit_ns);
    struct measurement measured = time_measurement(ns, v->limit_ns);
    struct check_result out = j.worst.name ? j.worst : describe_recovery(f, ns, measurement_verdict(measured));
    if (j.worst.name && out.verdict != measurement_verdict(measured))
        detail_append(&out, "; in all, harrow waited for %s", show_time_range(ns).text);
    result_decide(&out, measured, evidence_of_recovery(f));
    result_require_evidence(&out);
    return out;
}

/* Takes the services out that come after an unhealthy one. Returns the nodes of those that are unhealthy, too. */
static uint32_t leave_out_later_services(struct recovery_facts *v) {
    struct later_services first = health_later_services(v, &v->health), second = health_later_services(v, &v->replicas);
    v->health.members &= ~(first.nodes | second.nodes);
    v->replicas.members &= ~(first.nodes | second.nodes);
    return first.unhealthy | second.unhealthy;
}

static bool has_failed_node_probe(const struct recovery_facts *v) {
    for (size_t i = 0; i < v->probes_count; i++)
        if (v->probes[i].tries && !v->probes[i].served && v->probes[i].node != NODE_NONE) return true;
    return false;
}

/* A valid result rests on a guess that asked for less, and any other result on one that asked for more. */
static void name_guesses(const struct facts *f, struct check_result *out) {
    const struct recovery_facts *v = &f->recovery;
    if (!f->setup.target.has_file || f->application.count || mask_count(f->service.evidence.slots) < 2) return;
    struct shape s = shape_complete(&f->service.declared, &f->service.evidence);
    bool is_valid = out->verdict == VERDICT_VALID, states_duty = false, states_leaders = true;
    for (const struct shape_group *g = s.groups; g < s.groups + s.count; g++) {
        states_duty |= g->duties[REQUEST_WRITE].is_declared;
        states_leaders &= g->leaders != LEADERS_UNSTATED;
    }

    if (!states_duty && (is_valid ? v->some_nodes : has_failed_node_probe(v)))
        result_note(out, NOTE_GUESSED_SHAPE,
                    "harrow guessed which nodes must serve; declare `serves` in the target file's `shape`");
    if (!states_leaders && health_problem(v, &v->health).kind == HEALTH_SEVERAL_LEADERS)
        result_note(out, NOTE_GUESSED_SHAPE,
                    "harrow guessed that only one may lead; declare `leaders` in the target file's `shape`");
    if (is_valid && s.guesses_shards)
        result_note(out, NOTE_GUESSED_SHAPE,
                    "harrow guessed that the nodes are independent shards; declare the target file's `shape`");
    if (is_valid && v->kinds_served && !v->some_nodes && lacks_group_of(f))
        result_note(out, NOTE_GUESSED_SHAPE, "each node got only one key; " DECLARE_GROUP_OF);
}

/*| @term recovers [checks/automatic-checks]
 *| Checks that the cluster [works again](checks.md#recovery) within `settle` seconds after the last fault.
 *|
 *| Once the faults have ended, the system must serve every key and every kind of request that it served before. Its
 *| replicas must work and must have caught up. The check compares the sum of the waits with `settle`.
 *|
 *| A node that stays down or keeps crashing fails this check, even if an injected fault caused the crashes. If a
 *| replica is still behind but advancing when the time runs out, the verdict is unknown, because it may only need
 *| more time. A node that stays stuck after a failed write fails the check. If it needs a restart by design, declare
 *| `waits_for_restart`.
 *|
 *| A third-party cluster must also [come to rest](checks.md#the-idle-cluster) while it gets no requests.
 *|
 *| Once a run has a violation, there is no point in a long wait. When a wait for a third-party system has lasted
 *| 3 s, harrow runs `exits`, `logs`, `assertions` and the rules of the replicated log. In simulated time, it also
 *| runs the safety checks. If one of them is invalid, and the cause is not a [known
 *| cause](hunts.md#known-causes), the run ends with a note. `recovers` is then unknown, unless it has already
 *| failed. This also ends a crash loop that has no excuse.
 *|
 *| A crash loop that has an excuse is left to `recovers`. An example is a node that cannot start after a power loss.
 *| Once the faults have ended and a node has failed to start three times with the same crash name, harrow begins to
 *| double the time between restarts. That time grows to at most half of what remains of `settle`. After `settle`,
 *| harrow stops restarting the node. Nodes whose exits are allowed or expected are still restarted every second. */
struct check_result recovers_check(const struct facts *f) {
    struct facts judged = *f;
    uint32_t unhealthy = leave_out_later_services(&judged.recovery);
    struct check_result out = judge_waits(&judged);
    EACH_SERVICE(s, &f->application)
        if (s->nodes & unhealthy) detail_append(&out, "; %s has not recovered either", s->name);
    if (out.verdict == VERDICT_INVALID) advise_on_failed_writes(f, &out);
    name_guesses(f, &out);
    return out;
}

uint64_t recovery_end_ns(const struct recovery_facts *v, uint32_t nodes) {
    return last_wait_end_ns(v, nodes, false);
}

bool recovery_has_failed(const struct facts *f) {
    const struct recovery_facts *v = &f->recovery;
    for (size_t i = 0; i < v->probes_count; i++)
        if (is_unserved(&v->probes[i])) return true;
    return health_problem(v, &v->health).kind || is_unserved(&v->final_reads.wait) ||
           health_problem(v, &v->replicas).kind || recovery_has_diverged(f) || idle_has_failed(v);
}

bool recovery_has_dead_node(const struct facts *f) {
    struct recovery_facts v = f->recovery;
    leave_out_later_services(&v);
    return dead_nodes(&v.health) || dead_nodes(&v.replicas);
}

uint32_t recovery_failed_nodes(const struct facts *f) {
    const struct recovery_facts *v = &f->recovery;
    uint32_t failed = dead_nodes(&v->health) | dead_nodes(&v->replicas), crashes;
    EACH_PLACE(node, v->health.wait.began ? v->health.members : 0) {
        const struct node_exit *last = end_of_crash_loop(f, node, &crashes);
        if (last && last->time_ns - v->healed_ns > v->limit_ns) failed |= 1u << node;
    }
    return failed;
}

bool recovery_has_diverged(const struct facts *f) {
    const struct recovery_facts *v = &f->recovery;
    return health_problem(v, &v->health).kind == HEALTH_DIVERGED || digest_problem(v).kind == DIGESTS_DIFFER;
}

const char *recovery_target_file_error(const struct facts *f) {
    const struct recovery_facts *v = &f->recovery;
    for (size_t i = 0; i < v->probes_count; i++)
        if (is_unserved(&v->probes[i]) && v->probes[i].target_file_error) return v->probes[i].error;
    return nullptr;
}
