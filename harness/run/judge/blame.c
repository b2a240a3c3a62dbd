/* Finds causes of a failure outside the system under test. A cause is listed before all other checks, and makes the
 * run undecided. The descriptions below define each cause. enum check_trait marks the checks that it can explain.
 *
 * A cause "excuses" the violations that it can explain, which become unknown. All other violations remain invalid. A
 * cause with a known start excuses no violation that was over before it. The others count from time 0. */
#include "harness/run/judge/judge.h"

#include "harness/run/judge/prefix.h"
#include "harness/run/judge/recovery.h"
#include "harness/run/judge/unsupported_calls.h"
#include "history/failures.h"

/* Whether the violation was complete before this time. With `misses`, its period is only one of several outages. */
bool violation_ended_before(const struct listed_check *k, uint64_t time_ns) {
    return k->result.has_period && k->result.to_ns < time_ns && !(k->source && k->source->service.misses);
}

/* Inserts a cause that began at since_ns, and changes the invalid checks that have `trait` to unknown. If any check is
 * not valid, the verdict of the cause is unknown too. It does not excuse the checks with a trait of `except`. */
static void add_limited_cause(struct check_list *c, struct check_result cause, enum check_trait trait, uint32_t except,
                              uint64_t since_ns) {
    for (struct listed_check *k = c->items; k < c->items + c->count; k++) {
        if (k->result.verdict != VERDICT_VALID) cause.verdict = VERDICT_UNKNOWN;
        bool excuses = k->traits & trait && !(k->traits & except);
        if (k->result.verdict == VERDICT_INVALID && excuses && !violation_ended_before(k, since_ns))
            downgrade_to_unknown(&k->result, "see %s", cause.name);
    }
    checks_insert(c, 0, cause, 0);
}

static void add_cause(struct check_list *c, struct check_result cause, enum check_trait trait, uint64_t since_ns) {
    add_limited_cause(c, cause, trait, 0, since_ns);
}

#define BLAME_CAPACITY(c, ...)                                                                                         \
    add_limited_cause(c, check_result_new("settings", VERDICT_UNKNOWN, __VA_ARGS__), TRAIT_NEEDS_SPEED,                \
                      TRAIT_OF_PERFORMANCE, 0)
#define BLAME_SETTING(c, since_ns, ...)                                                                                \
    add_cause(c, check_result_new("settings", VERDICT_UNKNOWN, __VA_ARGS__), TRAIT_NEEDS_SPEED, since_ns)

struct duration_setting {
    const char *name; /* NULL if there is none */
    uint64_t ns, limit_ns, since_ns;
    bool is_queue; /* the user wrote a rate, from which this duration followed */
};

/* Finds a fault that delays for longer than a recovery may take, and still held something back when that began. */
static struct duration_setting find_overlong_delay(const struct facts *f) {
    for (uint32_t i = 0; i < f->history->faults_count; i++) {
        const struct fault_record *fault = &f->history->faults[i];
        uint64_t lingers_ns = f->scopes[i].lingers_ns, healed_ns = f->recovery.healed_ns;
        uint64_t ns = f->scopes[i].disk_delay_ns > lingers_ns ? f->scopes[i].disk_delay_ns : lingers_ns;
        uint64_t shown_ns = ns < NS_PER_S ? ns : ns - ns % (100 * NS_PER_MS); /* without a small jitter */
        if (f->scopes[i].destroys || !lingers_ns) continue;
        if (ns > f->recovery.limit_ns && (fault->end_ns >= healed_ns || lingers_ns > healed_ns - fault->end_ns))
            return (struct duration_setting){"a delay", shown_ns, .since_ns = fault->start_ns,
                                             .is_queue = f->scopes[i].queues};
    }
    return (struct duration_setting){};
}

/* Finds a duration that is too long for any cluster to recover. */
static struct duration_setting find_overlong_setting(const struct facts *f) {
    const struct settings_facts *s = &f->setup.settings;
    const struct target_facts *t = &f->setup.target;
    const struct regions *regions = &f->service.regions;
    uint64_t rtt_ns = 0;
    for (uint32_t from = 0; from < regions->count; from++)
        for (uint32_t to = 0; to < regions->count; to++)
            if (2 * regions->one_way_ns[from][to] > rtt_ns) rtt_ns = 2 * regions->one_way_ns[from][to];
    const struct duration_setting settings[] = {
        {"an election_timeout", t->bundled || t->takes_timeouts ? s->election_timeout_ns : 0, f->recovery.limit_ns},
        {"an rtt", rtt_ns, s->election_timeout_ns},
        {"a latency", regions->count ? 0 : s->latency_ns, s->election_timeout_ns},
        {"a jitter", s->jitter_ns, s->election_timeout_ns},
        {"a sync", s->sync_ns, s->election_timeout_ns},
    };

    bool worked = false; /* if any operation succeeded, these settings are not to blame */
    for (uint32_t op = 0; op < f->history->count; op++) worked |= f->history->status[op] == OP_OK;
    for (size_t i = 0; i < sizeof settings / sizeof *settings && !worked; i++)
        if (settings[i].ns >= NS_PER_S && settings[i].ns > settings[i].limit_ns) return settings[i];
    return find_overlong_delay(f);
}

/* An election needs a round trip, and a request two: to the leader, and from there to the followers. */
static void blame_round_trips(const struct facts *f, struct check_list *c) {
    const struct settings_facts *s = &f->setup.settings;
    uint64_t trip_ns = f->service.regions.count ? 0 : 2 * s->latency_ns;
    bool retries = f->service.retry_ns < f->service.timeout_ns;
    uint64_t request_ns = retries ? f->service.retry_ns : f->service.timeout_ns;
    if (trip_ns == 0) return;
    if (f->setup.target.bundled && trip_ns >= s->election_timeout_ns)
        BLAME_SETTING(c, 0, "nodes time out before a round trip of %g s ends; set a longer election_timeout than %g s",
                      ns_to_seconds(trip_ns), ns_to_seconds(s->election_timeout_ns));
    else if (2 * trip_ns >= request_ns)
        BLAME_SETTING(c, 0, "a request needs two round trips of %g s, but clients wait only %g s; set a longer %s",
                      ns_to_seconds(trip_ns), ns_to_seconds(request_ns), retries ? "try_timeout" : "timeout");
}

/* A cluster may fail to recover only because a setting makes its work or its messages take too long. */
static void blame_slowness(const struct facts *f, struct check_list *c) {
    struct duration_setting d = find_overlong_setting(f);
    if (d.is_queue)
        BLAME_SETTING(c, d.since_ns,
                      "messages were still queued %g seconds after a rate limit ended; raise bytes_per_s, or set a "
                      "longer settle",
                      ns_to_seconds(d.ns));
    else if (d.name)
        BLAME_SETTING(c, d.since_ns,
                      "the cluster cannot recover in time with %s of %g seconds; write %g if you meant milliseconds",
                      d.name, ns_to_seconds(d.ns), (double)d.ns / 1e12);
    else
        blame_round_trips(f, c);

    const struct settings_facts *s = &f->setup.settings;
    const uint64_t *busy_ns = f->setup.busy_after_main_ns;
    uint32_t busiest = 0;
    for (uint32_t node = 1; node < f->nodes; node++)
        if (busy_ns[node] > busy_ns[busiest]) busiest = node;
    if (busy_ns[busiest] > f->setup.after_main_ns / 2)
        BLAME_CAPACITY(c,
                       "the CPU of %s was still busy after the main phase; use lower costs, longer timeouts or a "
                       "longer settle",
                       node_name(busiest).text);
    else if (s->bandwidth && (double)s->bandwidth * ns_to_seconds(s->heartbeat_ns) < (double)s->message_bytes)
        BLAME_CAPACITY(c, "with a bandwidth of %lu bytes per second, one message can take longer than a heartbeat",
                       s->bandwidth);
}

/* Counts the operations with this kind of error, and finds the first of them. */
static uint32_t count_errors(const struct history *h, enum error_kind kind, uint32_t *first) {
    const uint8_t *found = h->count ? memchr(h->error_kind, (int)kind, h->count) : nullptr;
    uint32_t count = 0;
    *first = found ? (uint32_t)(found - h->error_kind) : h->count;
    for (uint32_t op = *first; op < h->count; op++) count += h->error_kind[op] == kind;
    return count;
}

/* Returns true if a third-party system served no operation and no node died or crashed. The system may then be set up
 * wrongly, for example without its password. */
static bool never_answered(const struct facts *f) {
    if (f->tests.is_workload) return false; /* a command that fails is the verdict of the user's own check */
    if (f->setup.serves_without_faults) return false;
    /* The faults may have wrecked the start. If the cluster cannot even start without them, the run has no verdict. */
    if (f->setup.early_faults && health_problem(&f->recovery, &f->recovery.health).kind) return false;
    for (uint32_t op = 0; op < f->history->count; op++)
        if (history_answered(f->history, op)) return false;
    return !f->setup.target.known_store && !recovery_has_dead_node(f) && !has_unexcused_crash(f) &&
           f->history->count > 0 && !f->setup.interrupted_ns;
}

static void blame_target_file(const struct facts *f, struct check_list *c) {
    const struct history *h = f->history;
    uint32_t op;
    bool in_operation = count_errors(h, ERROR_TARGET_FILE, &op);
    const char *error = in_operation ? history_text(h, h->error[op]) : recovery_target_file_error(f);
    enum check_trait explains = never_answered(f) ? TRAIT_NEEDS_MACHINE : TRAIT_NEEDS_ANSWERS;
    if (error) {
        if (text_begins_with(bytes_str(error), bytes_str(TARGET_FILE_ERROR))) error += strlen(TARGET_FILE_ERROR);
        add_cause(c, check_result_new("target", VERDICT_UNKNOWN, "the target file has an error: %s", error), explains,
                  in_operation ? h->intended_ns[op] : f->end_ns);
    } else if (never_answered(f)) {
        const char *guess = f->setup.target.has_file ? ", so the system or its target file may be set up wrongly" : "";
        struct check_result cause = check_result_new("target", VERDICT_UNKNOWN, "no operation succeeded%s", guess);
        cause.reason = "no operation succeeded";
        struct failures why;
        failures_find(h, FUNCTION_NONE, &why);
        if (why.count) detail_append(&cause, ": %s (%u)", why.items[0].reason, why.items[0].count);
        failures_free(&why);
        add_cause(c, cause, explains, 0);
    }
}

static void blame_full_lists(const struct facts *f, struct check_list *c) {
    uint32_t first, refused = count_errors(f->history, ERROR_LIST_FULL, &first);
    if (refused == 0) return;
    struct check_result cause = check_result_new(
        "limit", VERDICT_UNKNOWN,
        "%u operation%s failed because a list or set of the bundled store has room for only %u elements; let the "
        "workload move on to a new key, or set a shorter --time",
        refused, plural(refused), f->setup.list_elements_max);
    cause.reason = "a list reached the limit of the store";
    add_cause(c, cause, TRAIT_NEEDS_ANSWERS, f->history->intended_ns[first]);
}

/* A scenario that lowers a limit of the store wants to reach it, so that alone leaves the run valid. With too few
 * sessions, busy clients expire each other's before they can use them. That ends with the load, so it does not excuse
 * a failed recovery. */
static void blame_lowered_limits(const struct store_facts *s, struct check_list *c) {
    struct check_result note = check_note("limit", "the store has reached %s", s->limits_reached);
    bool lacks_service = false;
    for (const struct listed_check *k = c->items; k < c->items + c->count; k++)
        lacks_service |= k->result.verdict == VERDICT_INVALID && k->traits & TRAIT_OF_SERVICE;

    if (s->refused) {
        note.reason = "the store refused operations at a lowered limit";
        add_cause(c, note, TRAIT_NEEDS_ANSWERS, 0);
    } else if (s->expired_sessions && lacks_service) {
        note.reason = "sessions expired at a lowered limit";
        add_cause(c, note, TRAIT_OF_SERVICE, 0);
    } else {
        checks_insert(c, c->count, note, 0);
    }
}

/* Under Kubernetes, the new pod would have run while the old one terminated. It might have served, or done harm. */
static void blame_late_pod(const struct machine_facts *m, struct check_list *c) {
    struct check_result note = check_result_new("limit", VERDICT_UNKNOWN, "%s", m->late_pod);
    note.reason = "a new pod had to wait for the old one";
    add_cause(c, note, TRAIT_NEEDS_MACHINE, m->late_pod_ns);
}

/* Followers refuse pinned clients, which the limits of a scenario allow for only if it pins them itself. */
static void blame_pinning(struct check_list *c) {
    const char *why = "with --set pinned, clients do not follow the leader, so the scenario's limits on service prove "
                      "nothing; the checks of safety still count";
    bool missed = false;
    for (const struct listed_check *k = c->items; k < c->items + c->count; k++)
        missed |= k->traits & TRAIT_OF_SERVICE && k->result.verdict != VERDICT_VALID && !k->result.not_exercised;
    if (missed) add_cause(c, check_result_new("settings", VERDICT_UNKNOWN, "%s", why), TRAIT_OF_SERVICE, 0);
}

/* Faults may have begun or ended at other times than the scenario meant, so no violation can be trusted. */
static void blame_host(const char *problem, struct check_list *c) {
    for (struct listed_check *k = c->items; k < c->items + c->count; k++)
        if (k->result.verdict == VERDICT_INVALID) downgrade_to_unknown(&k->result, "see host");
    checks_insert(c, 0, check_result_new("host", VERDICT_UNKNOWN, "%s", problem), 0);
}

/* Returns a copy of the history as it was at a time: operations that were open then have an unknown outcome. */
static struct history history_before(const struct history *h, uint64_t time_ns, struct arena *a) {
    struct history out = *h;
    out.status = arena_copy(a, h->status, h->count * sizeof *h->status);
    out.result = arena_copy(a, h->result, h->count * sizeof *h->result);
    for (out.count = 0; out.count < h->count && h->invoke_ns[out.count] < time_ns; out.count++) {
        if (h->complete_ns[out.count] < time_ns) continue;
        out.status[out.count] = OP_INFO;
        out.result[out.count] = VALUE_OF_NIL;
    }
    return out;
}

static bool has_ended_before(const struct history *h, uint64_t time_ns) {
    for (uint32_t op = 0; op < h->count; op++)
        if (h->complete_ns[op] >= time_ns) return false;
    return true;
}

/* Whether the operations before a time already violate the check. Only checks that ignore time can say that.
 *
 * The outside cause cannot have changed an answer that came before it. An operation that was open at that time may
 * have had any outcome, so history_before makes it unknown. For example, if a write was open and a finished read had
 * seen its value, dropping the write would make that read look wrong.
 *
 * The later operations must not matter either. For example, `set` takes the last read for the final one, so in the
 * beginning of a run it finds elements lost that are only late. */
static bool failed_before(struct judge j, const struct listed_check *k, uint64_t time_ns) {
    if (!k->source || k->traits || j.facts->history->count == 0) return false;
    if (k->source->kind == CHECK_SERVICE) return violation_ended_before(k, time_ns);
    if (has_ended_before(j.facts->history, time_ns)) return true;

    struct arena a = {};
    struct history early = history_before(j.facts->history, time_ns, &a);
    struct facts then = *j.facts;
    then.history = &early;
    j.facts = &then;
    struct check_result result = scenario_check_judge(&j, k->source);
    bool failed = result.verdict == VERDICT_INVALID && violation_lasts(&j, k->source, &result);
    check_result_free(&result);
    arena_free(&a);
    return failed;
}

static void insert_simulator_check(struct check_list *c, const char *finding, const char *reason) {
    struct check_result result = check_result_new("simulator", VERDICT_UNKNOWN, "%s: %s", reason, finding);
    result.reason = reason;
    checks_insert(c, 0, result, 0);
}

/* Returns the first exit that no fault explains, if harrow was delaying a thread then. A watchdog may do that. */
static const struct node_exit *exit_during_delay(const struct facts *f) {
    for (const struct node_exit *x = f->exits.exits; x && x < f->exits.exits + f->exits.exits_count; x++)
        if (!exit_excuse(f, x))
            return x->subject != SUBJECT_MEMORY && lateness_between(&f->late, x->time_ns, x->time_ns + 1) ? x : nullptr;
    return nullptr;
}

/* Makes the verdict unknown after a wrong answer, such an exit or a standstill. Only earlier violations count. */
static void blame_simulator(const struct judge *j, struct check_list *c) {
    const struct setup_facts *s = &j->facts->setup;
    const char *wrong = s->findings[FINDING_WRONG_ANSWER].text, *delay = s->findings[FINDING_DELAYED].text;
    const char *standstill = s->findings[FINDING_STANDSTILL].text;
    const struct node_exit *x = delay && !wrong ? exit_during_delay(j->facts) : nullptr;
    uint64_t wrong_ns = x ? x->time_ns : s->findings[FINDING_WRONG_ANSWER].time_ns;
    for (struct listed_check *k = c->items; (wrong || x) && k < c->items + c->count; k++)
        if (k->result.verdict == VERDICT_INVALID && !failed_before(*j, k, wrong_ns))
            downgrade_to_unknown(&k->result, "see simulator");

    if (wrong) insert_simulator_check(c, wrong, "a program may have got an answer that Linux never gives");
    if (x) insert_simulator_check(c, delay, "a node exited while harrow delayed a thread");
    if (standstill && !wrong && !s->mistake.text) insert_simulator_check(c, standstill, "simulated time stood still");
}

struct limit_crash { /* the first crash that an unsupported call led to */
    const struct failed_calls *calls;
    const struct failure_place *place;
    uint64_t time_ns;
};

static void consider_crash(const struct facts *f, uint8_t node, uint64_t time_ns, const struct failure_place *place,
                           struct limit_crash *first) {
    const struct failed_calls *calls = unsupported_call_before(f, node, time_ns, place);
    if (calls && (!first->calls || time_ns < first->time_ns)) *first = (struct limit_crash){calls, place, time_ns};
}

/* The checks that are silent if they pass judge crashes. They have left out those of unsupported calls, so their
 * violations are other ones, and remain. So do wrong values, which no crash may cause. */
static void blame_unsupported_call(const struct facts *f, struct check_list *c) {
    const struct exit_facts *x = &f->exits;
    struct limit_crash first = {};
    for (size_t i = 0; i < x->exits_count; i++)
        consider_crash(f, x->exits[i].node, x->exits[i].time_ns, &x->exits[i].place, &first);
    for (size_t i = 0; i < x->failures_count; i++)
        consider_crash(f, x->failures[i].node, x->failures[i].time_ns, &x->failures[i].place, &first);
    for (size_t i = 0; i < x->clients.count; i++)
        consider_crash(f, NODE_NONE, x->clients.list[i].time_ns, &x->clients.list[i].place, &first);
    if (!first.calls) return;

    const struct failed_calls *calls = first.calls;
    struct check_result cause = check_result_new(
        "simulator", VERDICT_UNKNOWN,
        "%s on %s crashed at %.1f s after a call that harrow does not support (%s): %.200s; try --world local",
        calls->program, calls->node == NODE_NONE ? "a client" : node_name(calls->node).text,
        ns_to_seconds(first.time_ns), calls->call, first.place->headline ? first.place->headline : first.place->cause);
    cause.reason = "a program needs a call that harrow does not support";
    add_limited_cause(c, cause, TRAIT_NEEDS_MACHINE | TRAIT_NEEDS_ANSWERS | TRAIT_NEEDS_SPEED | TRAIT_LOAD,
                      TRAIT_SILENT, first.time_ns);
}

static struct check_result describe_early_end(const struct setup_facts *s) {
    double end_s = ns_to_seconds(s->interrupted_ns);
    if (!s->shortage) return check_result_new("complete", VERDICT_UNKNOWN, "interrupted at %.1f s", end_s);

    struct check_result out = check_result_new("complete", VERDICT_UNKNOWN, "ended at %.1f s", end_s);
    if (s->interrupted_ns > s->time_ns)
        detail_append(&out, ", during the recovery, because %s", s->shortage);
    else
        detail_append(&out, " of %.14g s, because %s", ns_to_seconds(s->time_ns), s->shortage);
    out.reason = "harrow ended the run early";
    return out;
}

/* harrow ended the run because another check had failed, so the rest of the run could have undone these violations.
 * The service-level checks judge only the main phase. */
static void blame_early_verdict(struct check_list *c) {
    for (struct listed_check *k = c->items; k < c->items + c->count; k++)
        if (k->result.verdict == VERDICT_INVALID && k->traits & TRAIT_NEEDS_WHOLE_RUN && k->source &&
            k->source->kind != CHECK_SERVICE)
            downgrade_to_unknown(&k->result, "the run ended early");
}

void check_outside_causes(const struct judge *j, struct check_list *c) {
    const struct facts *f = j->facts;
    const struct setup_facts *s = &f->setup;
    const struct machine_facts *m = &s->machine;
    if (s->interrupted_ns) add_cause(c, describe_early_end(s), TRAIT_NEEDS_WHOLE_RUN, 0);
    if (f->recovery.certain) blame_early_verdict(c);
    if (recovery_has_failed(f) && !recovery_has_dead_node(f) && !recovery_has_diverged(f) && !f->recovery.stopped)
        blame_slowness(f, c);
    if (f->recovery.members.quorum_lost && recovery_has_failed(f))
        BLAME_SETTING(c, 0, "a change with force = true left no majority of the voters alive");
    if (m->problem && !m->host_problem)
        add_cause(c,
                  as_weakened(m->lost_output ? check_result_new("machine", VERDICT_UNKNOWN, "%s", m->problem)
                                             : check_note("machine", "%s", m->problem)),
                  TRAIT_NEEDS_MACHINE, 0);
    if (!s->mistake.text) blame_target_file(f, c);
    if (!s->store.refused) blame_full_lists(f, c);
    if (s->store.limits_reached) blame_lowered_limits(&s->store, c);
    if (m->late_pod) blame_late_pod(m, c);
    if (s->settings.pinned_by_set) blame_pinning(c);
    if (m->hosts) checks_insert(c, c->count, check_note("hosts", "%s", m->hosts), 0);
    if (m->host_problem) blame_host(m->host_problem, c);
    blame_unsupported_call(f, c);
    blame_simulator(j, c);
}
