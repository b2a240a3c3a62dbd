/* The steps of the recovery in their order, and what they share. */
#include "harness/run/recovery/internal.h"

#include <sys/param.h>

#include "harness/run/judge/hangs.h"
#include "harness/run/judge/recovery.h"
#include "targets/runtime/client_events.h"

#define LONG_WAIT_NS (3 * NS_PER_S) /* most waits are shorter, so most runs are checked only once */
#define SEARCHES_MAX 2u             /* of the history during the waits: before the final reads, and after them */
#define OPEN_READS_POLL_NS (100 * NS_PER_MS)
#define CALLS_POLL_NS (10 * NS_PER_MS)
#define MAKE_UP_ROUNDS 3u
#define MAKE_UP_PAUSE_NS NS_PER_S /* a node may be healthy before it serves */
#define TESTS_POLL_NS (10 * NS_PER_MS)

struct recovery *recovery_new(const struct early_judge *judge) {
    struct recovery *v = xcalloc(1, sizeof *v);
    v->judge = judge;
    return v;
}

void recovery_reset(struct recovery *v) {
    free(v->facts.probes);
    free(v->facts.other_waits);
    arena_free(&v->texts);
    *v = (struct recovery){v->judge};
}

void recovery_free(struct recovery *v) {
    recovery_reset(v);
    free(v);
}

const struct recovery_facts *recovery_observed(const struct recovery *v) {
    return &v->facts;
}

bool recovery_gave_up(const struct recovery *v) {
    return v->gave_up;
}

bool recovery_cut_final_short(const struct recovery *v) {
    return v->final_cut_short;
}

struct duty duty_of(const struct runner *r, uint8_t group, enum request_class class) {
    if (r->target->known_store) return (struct duty){};
    struct shape s = current_shape(r);
    if (group) return s.groups[group - 1].duties[class];

    struct duty declared = {.nodes = UINT32_MAX};
    for (const struct shape_group *g = s.groups; g < s.groups + s.count; g++)
        if (g->duties[class].is_declared) declared = (struct duty){true, declared.nodes & g->duties[class].nodes};
    return declared.is_declared ? declared : s.groups[0].duties[class];
}

bool replicas_may_lag(const struct runner *r) {
    const struct target *t = r->target;
    return !t->transparent && (t->promises.stale_reads || *t->promises.transactions);
}

/* A third-party system may limit its request rate. So it must serve requests only at the average pace at which it
 * served the workload. For example, at 4 requests per second, the tenth probe is due after 2.25 s, and its wait
 * begins no earlier. At the same pace, each repeated final read that succeeds before the last try takes 0.25 s off
 * the wait for the final reads. */
uint64_t workload_pace_ns(const struct runner *r) {
    if (r->target->known_store) return 0;
    const struct requests *q = &r->seen.requests;
    uint64_t served = 0;
    for (size_t i = 0; i < q->count; i++) served += q->log[i].served && q->log[i].sent_ns < r->main_end_ns;
    return served ? r->main_end_ns / served : 0;
}

const char *recovery_keep_text(struct runner *r, const char *text) {
    return *text ? arena_copy(&r->recovery->texts, text, strlen(text) + 1) : nullptr;
}

void recovery_add_wait(struct runner *r, struct wait w) {
    struct recovery *v = r->recovery;
    if (w.until_ns == w.from_ns) return;
    ARRAY_ROOM(v->facts.other_waits, v->facts.other_waits_count, v->other_waits_capacity);
    v->facts.other_waits[v->facts.other_waits_count++] = w;
}

bool wait_is_over(const struct runner *r, uint64_t from_ns, uint64_t until_ns, uint64_t limit_ns) {
    if (until_ns - from_ns < limit_ns) return false;
    struct lateness late = find_late_windows(r);
    struct range waited = time_between(&late, from_ns, until_ns);
    free(late.start_ns);
    return waited.least >= limit_ns || waited.greatest >= SETTLE_LATE_FACTOR * limit_ns;
}

/* Only time that the judge counts for certain is taken off, so a wait ends early only if `recovers` has failed by then.
 * Each wait still gets a moment, or the result would name something that was about to come. */
bool settle_is_over(struct runner *r, uint64_t from_ns, uint64_t until_ns) {
    struct recovery *v = r->recovery;
    uint64_t limit_ns = v->facts.limit_ns;
    if (until_ns - v->facts.healed_ns < limit_ns || until_ns - from_ns < MIN(limit_ns, PROMPT_NS)) return false;
    if (v->wait_from_ns != from_ns) v->waited_before_ns = v->judge->waited_before_ns(r, from_ns);
    v->wait_from_ns = from_ns;
    return wait_is_over(r, from_ns, until_ns, limit_ns - MIN(v->waited_before_ns, limit_ns));
}

size_t named_failures(const struct world_activity *a) {
    size_t count = 0;
    while (count < a->failures_count && (a->failures[count].kind > FAILURE_PANIC || a->failures[count].place.cause))
        count++;
    return count;
}

/* Judges the nodes after each exit or failure. Their states change all the time, so these count as one event. */
static bool has_new_failure(struct runner *r) {
    size_t failures = named_failures(&r->world->activity);
    size_t events = r->seen.exits_count + failures + (r->target->promises.log_rules != 0);
    if (events == r->recovery->events_judged) return false;
    r->recovery->events_judged = events;
    return r->recovery->judge->nodes_have_failed(r, failures);
}

/* In real time, a search would delay the nodes' messages. The invariants of a bundled protocol may yet fail, and would
 * say more. */
void end_wait_if_invalid(struct runner *r, uint64_t from_ns) {
    struct recovery *v = r->recovery;
    if (r->target->transparent || runner_stopped(r) || now_ns(r) - from_ns < LONG_WAIT_NS) return;
    bool checks_history =
        !r->world->real_time && v->operations_judged != r->history->count && v->searches < SEARCHES_MAX;
    v->searches += checks_history;
    v->operations_judged = r->history->count;
    if (has_new_failure(r) || (checks_history && v->judge->history_is_invalid(r))) r->halt = HALT_CERTAIN;
}

void repeat_tries(struct runner *r, struct next_try (*try)(void *ctx), void *ctx) {
    uint64_t from_ns = now_ns(r);
    for (struct next_try next = {.again = true}; next.again && !runner_stopped(r);) {
        next = try(ctx);
        if (next.is_waiting) end_wait_if_invalid(r, from_ns);
        if (next.again && next.pause_ns) loop_run(r, nullptr, now_ns(r) + next.pause_ns, false);
    }
}

static void recovery_begin(struct runner *r) {
    r->recovery->facts = (struct recovery_facts){.healed_ns = now_ns(r),
                                                 .limit_ns = r->scenario->settle_ns,
                                                 .several_leaders = r->target->several_leaders,
                                                 .compares_states = r->options->invariants};
    r->world->roster.recovered_by_ns = now_ns(r) + r->scenario->settle_ns;
    idle_begin(r);
}

/* The last test commands take the place of final reads and probes. */
static void finish_tests(struct runner *r) {
    bool settled = false;
    while (!runner_stopped(r) && !r->recovery->gave_up && !r->world->ops->finish_tests(r->world, settled)) {
        loop_run(r, nullptr, now_ns(r) + TESTS_POLL_NS, false);
        settled = settled || wait_is_over(r, r->recovery->facts.healed_ns, now_ns(r), r->scenario->settle_ns);
    }
}

struct open_waits {
    struct runner *runner;
    struct wait wait;
};

static struct next_try try_open_waits(void *ctx) {
    struct open_waits *o = ctx;
    struct runner *r = o->runner;
    o->wait.until_ns = now_ns(r);
    bool again = last_calls_hurry(r, &o->wait.missing_ns) &&
                 !wait_is_over(r, o->wait.from_ns, now_ns(r), r->scenario->settle_ns);
    return (struct next_try){.is_waiting = again, .again = again, .pause_ns = CALLS_POLL_NS};
}

/* Lets the open calls go on until that time. After it, each may only finish its step: a recipe may retry for ever. */
static void finish_open_calls(struct runner *r, uint64_t until_ns) {
    while (r->calls.open_count && !runner_stopped(r)) {
        r->loop.abandons = now_ns(r) >= until_ns;
        loop_run(r, nullptr, now_ns(r) + CALLS_POLL_NS, false);
    }
    r->loop.abandons = false;
}

/* Tries each kind of operation that the system has never served. The check `load` counts the answers. */
static void make_up_for_unserved(struct runner *r) {
    bool has_called = true;
    for (uint32_t round = 0; round < MAKE_UP_ROUNDS && has_called; round++) {
        has_called = false;
        for (uint16_t f = 0; !runner_stopped(r) && last_calls_make_up(r, &f); has_called = true) {
            uint64_t from_ns = now_ns(r);
            finish_open_calls(r, from_ns + r->scenario->world.op_timeout_ns);
            if (!r->calls.made_up.was_served) loop_run(r, nullptr, from_ns + MAKE_UP_PAUSE_NS, false);
        }
    }
}

/* The end of the main phase ends no wait of `available`. But the final reads must follow all writes, so this is the
 * last chance to see whether the system serves again. */
static void finish_last_calls(struct runner *r) {
    if (!r->calls.is_watching) return;
    struct open_waits o = {r, {true, now_ns(r)}};
    if (!r->recovery->gave_up && !runner_stopped(r) && last_calls_hurry(r, &o.wait.missing_ns)) {
        repeat_tries(r, try_open_waits, &o);
        recovery_add_wait(r, o.wait);
    }
    r->calls.is_watching = false;
    finish_open_calls(r, 0);
    if (!r->recovery->gave_up) make_up_for_unserved(r);
}

/* A client program may have crashed after its last request, or may still owe an answer. That is a hang only if it lasts
 * long enough after the faults (judge/hangs.c), so harrow waits and sees. In real time, `settle` limits the wait. */
static void finish_clients(struct runner *r) {
    if (!r->target->has_client_program || r->recovery->gave_up) return;
    uint64_t timeout_ns = MAX(r->scenario->world.op_timeout_ns, r->world->tasks.count ? TASK_TIMEOUT_NS : 0);
    uint64_t wait_ns = hang_wait_ns(r->history->faults_count ? now_ns(r) : 0, timeout_ns);
    uint64_t until_ns = now_ns(r) + (r->world->real_time ? MIN(wait_ns, r->scenario->settle_ns) : wait_ns);
    while (!runner_stopped(r) && !r->world->ops->finish_clients(r->world) && now_ns(r) < until_ns)
        loop_run(r, nullptr, now_ns(r) + OPEN_READS_POLL_NS, false);
}

/* After the faults, harrow goes through the following waits in order. They share one `settle`: harrow gives up when
 * the sum of their lower bounds reaches it, but gives each wait at least a second. It ignores destroyed nodes. A
 * "group" is a set of replicas of the same data, as the target's shape says. After step 1, harrow also waits for the
 * last calls of `available`, and of operations that were never served.
 *
 * 1. Nodes. Each member must be ready and not paused. It must answer `status` or `ready` if it ever did. The leaders
 *    must be in order, as leader_problem in judge/health.c defines. Bundled nodes must have applied the leader's
 *    whole log, and must have equal logs and states. Third-party nodes must keep meeting these conditions until all
 *    open operations have ended.
 * 2. The idle cluster. harrow sends nothing, not even reads, which may go through the log. Third-party replicas should
 *    catch up, and elections and snapshots must stop. idle.c has the details.
 * 3. Final reads. Each final read must succeed, and each node that is required to serve reads must answer an extra
 *    read. Final reads are not required if the workload tried reads and all of them failed.
 * 4. Digests. harrow makes one more write. The nodes of each group must then have the same digest. If their versions
 *    still differ when harrow gives up, and a replica is behind as in step 6, this wait counts as that of step 6.
 * 5. Probes. Each probe must be served, and has a wait of its own. Probes that read are sent before the write of
 *    step 4.
 * 6. Replicas. Third-party nodes must meet the conditions of step 1 again. Each node that reports an index must
 *    reach the highest index that its group had at the end of step 1. If the group's highest index has fallen since
 *    then, the current one is enough. If reads may be stale, harrow also waits for the replicas before the final
 *    reads.
 * 7. The idle cluster again. No node may have an unanswered request. If the target promises that replicas catch up,
 *    they must also have applied what the probes wrote. */
void recovery_run(struct runner *r) {
    recovery_begin(r);
    if (!runner_stopped(r)) nodes_await(r);
    members_settle(r);
    finish_last_calls(r);
    if (!runner_stopped(r)) stale_replicas_await(r);
    idle_watch(r);
    if (r->scenario->world.tests.enabled) finish_tests(r);
    if (!runner_stopped(r)) final_reads_run(r);
    r->seen.final.messages = r->world->activity.messages;
    if (!runner_stopped(r)) final_reads_ask_every_node(r);
    /* A read that is still open must not see what a probe writes. */
    while (r->cut_off.open && !runner_stopped(r)) loop_run(r, nullptr, now_ns(r) + OPEN_READS_POLL_NS, false);
    r->seen.final.time_ns = now_ns(r);
    r->seen.final.events = r->world->activity.events;
    r->seen.final.trace_hash = r->world->activity.trace_hash;

    /* Writes may repair a key that cannot be read, or on which the replicas differ, so they come last. But a replica
     * may learn of a commit only with the next write. */
    probes_run(r, PROBE_READS);
    if (r->target->has_digest) probes_run(r, PROBE_ONE_WRITE);
    if (!runner_stopped(r)) digests_await(r);
    probes_run(r, PROBE_REST);
    if (!runner_stopped(r)) crash_loops_watch(r);
    if (!runner_stopped(r)) replicas_await(r);
    idle_watch_after_probes(r);
    finish_clients(r);
    /* These steps count in the length of the run if the system made harrow wait. */
    uint64_t end_ns = recovery_end_ns(&r->recovery->facts, r->scenario->world.nodes);
    if (end_ns > r->seen.final.time_ns) r->seen.final.time_ns = end_ns;
}
