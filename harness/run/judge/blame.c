/* Finds causes of a failure outside the system under test: an interrupt, absurd settings, a problem of the machine, a
 * bug in the target file, or a limit of the bundled store or the simulated kernel. Each cause is listed before all
 * other checks, and the violations that it can explain become unknown. */
#include "harness/run/judge/judge.h"

#include "harness/run/judge/recovery.h"

#include "targets/kv/kv.h"

void downgrade_to_unknown(struct check_result *c, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    char *reason = xvformat(format, arguments);
    va_end(arguments);
    detail_append(c, " (unknown instead of invalid: %s)", reason);
    free(reason);
    c->verdict = VERDICT_UNKNOWN;
    c->reason = "harrow, the machine or a setting may be to blame";
}

/* Inserts `cause` at the front of the list, and changes the invalid checks that have `trait` to unknown. If any check
 * is not valid, the verdict of `cause` is unknown too. */
static void add_cause(struct check_list *c, struct check_result cause, enum check_trait trait) {
    for (struct listed_check *k = c->items; k < c->items + c->count; k++) {
        if (k->result.verdict != VERDICT_VALID) cause.verdict = VERDICT_UNKNOWN;
        if (k->result.verdict == VERDICT_INVALID && k->traits & trait)
            downgrade_to_unknown(&k->result, "see %s", cause.name);
    }
    checks_insert(c, 0, cause, 0);
}

#define BLAME_SETTING(c, ...)                                                                                          \
    add_cause(c, check_result_new("settings", VERDICT_UNKNOWN, __VA_ARGS__), TRAIT_NEEDS_SPEED)

struct duration_setting {
    const char *name;
    uint64_t ns, limit_ns;
};

/* Finds a duration that is too long for any cluster to recover. The name is NULL if there is none. */
static struct duration_setting find_overlong_setting(const struct runner *r) {
    const struct scenario *s = r->scenario;
    const struct world_config *w = &s->world;
    const struct duration_setting settings[] = {
        {"an election_timeout", r->target->takes_settings || r->target->takes_timeouts ? w->election_timeout_ns : 0,
         s->settle_ns},
        {w->regions.count ? "an rtt" : "a latency",
         w->regions.count ? 2 * w->regions.one_way_ns[0][w->regions.count - 1] : w->latency_ns, w->election_timeout_ns},
        {"a jitter", w->jitter_ns, w->election_timeout_ns},
        {"a sync", w->sync_min_ns, w->election_timeout_ns},
    };
    bool worked = false; /* if any operation succeeded, these settings are not to blame */
    for (uint32_t op = 0; op < r->history->count; op++) worked |= r->history->status[op] == OP_OK;
    for (size_t i = 0; i < sizeof settings / sizeof *settings && !worked; i++)
        if (settings[i].ns >= NS_PER_S && settings[i].ns > settings[i].limit_ns) return settings[i];
    uint64_t delay_ns = r->injector.longest_delay_ns;
    return (struct duration_setting){delay_ns > s->settle_ns ? "a delay" : NULL, delay_ns};
}

/* An election needs a round trip, and a request two: to the leader, and from there to the followers. */
static void blame_round_trips(const struct runner *r, struct check_list *c) {
    const struct world_config *w = &r->scenario->world;
    uint64_t trip_ns = w->regions.count ? 0 : 2 * w->latency_ns;
    uint64_t request_ns = client_try_timeout_ns(r) < w->op_timeout_ns ? client_try_timeout_ns(r) : w->op_timeout_ns;
    if (trip_ns == 0) return;
    if (r->target->takes_settings && trip_ns >= w->election_timeout_ns)
        BLAME_SETTING(c, "a round trip of %g s leaves no time for an election; set a longer election_timeout than %g s",
                      ns_to_seconds(trip_ns), ns_to_seconds(w->election_timeout_ns));
    else if (2 * trip_ns >= request_ns)
        BLAME_SETTING(c, "a request needs two round trips of %g s, but clients wait only %g s; set a longer %s",
                      ns_to_seconds(trip_ns), ns_to_seconds(request_ns),
                      request_ns < w->op_timeout_ns ? "try_timeout" : "timeout");
}

/* A cluster may fail to recover only because a setting makes its work or its messages take too long. */
static void blame_slowness(const struct runner *r, struct check_list *c) {
    const struct world_config *w = &r->scenario->world;
    struct duration_setting s = find_overlong_setting(r);
    uint8_t node = overloaded_after_faults(r);
    if (s.name)
        BLAME_SETTING(c, "the cluster cannot recover in time with %s of %g seconds; write %g if you meant milliseconds",
                      s.name, ns_to_seconds(s.ns), (double)s.ns / 1e12);
    else
        blame_round_trips(r, c);
    if (node != NODE_NONE)
        BLAME_SETTING(c,
                      "the processor of n%u was still busy after the main phase; use lower costs, longer timeouts or a "
                      "longer settle",
                      node + 1u);
    else if (w->bandwidth && (double)w->bandwidth * ns_to_seconds(w->heartbeat_ns) < w->message_bytes)
        BLAME_SETTING(c, "with a bandwidth of %lu bytes per second, one message can take longer than a heartbeat",
                      w->bandwidth);
}

/* Returns the first error that the target file itself caused, in an operation or in the last probe, or NULL. */
static const char *target_file_error(const struct runner *r, const struct facts *f) {
    const struct history *h = r->history;
    for (uint32_t op = 0; op < h->count; op++)
        if (r->seen.error_kinds[op] == ERROR_TARGET_FILE) return history_text(h, h->error[op]);
    return recovery_target_file_error(f);
}

/* Returns true if a third-party system served no operation and no node died. The system may then be set up wrongly, for
 * example without its password. */
static bool never_answered(const struct runner *r, const struct facts *f) {
    for (uint32_t op = 0; op < r->history->count; op++)
        if (operation_was_served(r, op)) return false;
    return !r->target->known_store && !recovery_has_dead_node(f) && r->history->count > 0 &&
           !world_is_interrupted(r->world);
}

static void blame_target_file(const struct runner *r, const struct facts *f, struct check_list *c) {
    const char *error = target_file_error(r, f);
    struct check_result cause;
    if (error) {
        cause = check_result_new("target", VERDICT_UNKNOWN, "the target file has an error: %s",
                                 error + strlen(TARGET_FILE_ERROR));
    } else if (never_answered(r, f)) {
        struct failures why;
        failures_find(r->history, FUNCTION_NONE, &why);
        cause = check_result_new("target", VERDICT_UNKNOWN, "no operation succeeded%s: %s (%u)",
                                 r->target->text.size ? ", so the system or its target file may be set up wrongly" : "",
                                 why.items[0].reason, why.items[0].count);
        failures_free(&why);
    } else {
        return;
    }
    add_cause(c, cause, TRAIT_EXCUSABLE);
}

static void blame_full_lists(const struct runner *r, struct check_list *c) {
    uint32_t refused = 0;
    for (uint32_t op = 0; op < r->history->count; op++) refused += r->seen.error_kinds[op] == ERROR_LIST_FULL;
    if (refused == 0) return;
    struct check_result cause = check_result_new(
        "limit", VERDICT_UNKNOWN,
        "%u operation%s failed because a list or set of the bundled store has room for only %d elements; let the "
        "workload move on to a new key, or set a shorter --time",
        refused, plural(refused), KV_VALUE_BYTES_MAX / 8);
    cause.reason = "a list reached the limit of the store";
    add_cause(c, cause, TRAIT_EXCUSABLE);
}

/* Followers refuse pinned clients, which the limits of a scenario allow for only if it pins them itself. */
static void blame_pinning(const struct runner *r, struct check_list *c) {
    const struct world_config *w = &r->scenario->world;
    if (!is_set_by_name(r->options, SETTING_PINNED) || r->scenario->drawn) return;
    if (!w->clients_pinned && !w->clients_stay_on_side) return;
    bool blamed = false;
    for (struct listed_check *k = c->items; k < c->items + c->count; k++) {
        if (!k->source || !(k->traits & TRAIT_NEEDS_WHOLE_RUN) || k->result.verdict != VERDICT_INVALID) continue;
        if (k->source->kind == CHECK_LUA && !k->source->of_service) continue;
        downgrade_to_unknown(&k->result, "see settings");
        blamed = true;
    }
    if (!blamed) return;
    const char *why = "with --set pinned, clients do not follow the leader, so the scenario's limits on service prove "
                      "nothing; the checks of safety still count";
    checks_insert(c, 0, check_result_new("settings", VERDICT_UNKNOWN, "%s", why), 0);
}

static struct check_result describe_hosts(const struct world *w) {
    struct check_result out = check_result_new("hosts", VERDICT_VALID, "%s", "");
    for (size_t i = 0; i < json_array_size(w->caveats.hosts); i++) {
        const json_t *host = json_array_get(w->caveats.hosts, i), *nodes = json_object_get(host, "nodes");
        const char *name = json_string_at(host, "name");
        for (size_t n = 0; n < json_array_size(nodes); n++)
            detail_append(&out, "%s ", json_string_value(json_array_get(nodes, n)));
        detail_append(&out, "on %s (clock %+.1f ms)%s", name ? name : "?", json_number_at(host, "clock_offset") * 1e3,
                      i + 1 < json_array_size(w->caveats.hosts) ? ", " : "");
    }
    const char *links = json_string_at(w->caveats.links, "summary");
    if (links) detail_append(&out, "; links: %s", links);
    return out;
}

/* Faults may have begun or ended at other times than the scenario meant, so no violation can be trusted. */
static void blame_host(const struct world *w, struct check_list *c) {
    for (struct listed_check *k = c->items; k < c->items + c->count; k++)
        if (k->result.verdict == VERDICT_INVALID) downgrade_to_unknown(&k->result, "see host");
    checks_insert(c, 0, check_result_new("host", VERDICT_UNKNOWN, "%s", w->caveats.host_problem), 0);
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

/* Whether the operations before a time already violate the check. Only checks that ignore time can say that. */
static bool failed_before(const struct runner *r, const struct scenario_check *k, uint64_t time_ns) {
    if (!k || scenario_check_traits(k) || r->history->count == 0) return false;
    struct arena a = {0};
    struct history early = history_before(r->history, time_ns, &a);
    struct runner then = *r;
    then.history = &early;
    struct check_result result = scenario_check_judge(&then, k, &(struct lateness){0});
    bool failed = result.verdict == VERDICT_INVALID;
    check_result_free(&result);
    arena_free(&a);
    return failed;
}

static void insert_simulator_check(struct check_list *c, const json_t *finding, const char *reason) {
    struct buffer text = {0};
    finding_describe(finding, &text);
    struct check_result result = check_result_new("simulator", VERDICT_UNKNOWN, "%s: %s", reason, (char *)text.data);
    result.reason = reason;
    checks_insert(c, 0, result, 0);
    buffer_free(&text);
}

/* Returns the first exit that no fault explains, if harrow was delaying a thread then. A watchdog may do that. */
static const struct node_exit *exit_during_delay(const struct facts *f) {
    for (const struct node_exit *x = f->exits.exits; x && x < f->exits.exits + f->exits.exits_count; x++)
        if (!exit_excuse(f, x))
            return x->subject != SUBJECT_MEMORY && lateness_between(&f->late, x->time_ns, x->time_ns + 1) ? x : NULL;
    return NULL;
}

/* Makes the verdict unknown after a wrong answer, such an exit or a standstill. Only earlier violations count. */
static void check_findings(const struct runner *r, const struct facts *f, struct check_list *c) {
    json_t *findings = findings_json(r->history);
    const json_t *wrong = findings_first(findings, FINDING_WRONG_ANSWER);
    const json_t *standstill = findings_first(findings, FINDING_STANDSTILL);
    const json_t *delay = findings_first(findings, FINDING_DELAYED);
    const struct node_exit *x = delay && !wrong ? exit_during_delay(f) : NULL;
    uint64_t wrong_ns = x ? x->time_ns : (uint64_t)(json_number_at(wrong, "time") * 1e9);
    for (size_t i = 0; (wrong || x) && i < c->count; i++) {
        struct listed_check *k = &c->items[i];
        if (k->result.verdict == VERDICT_INVALID && !failed_before(r, k->source, wrong_ns))
            downgrade_to_unknown(&k->result, "see simulator");
    }
    if (wrong) insert_simulator_check(c, wrong, "a program may have got an answer that Linux never gives");
    if (x) insert_simulator_check(c, delay, "a node exited while harrow delayed a thread");
    if (standstill && !wrong && !r->world->activity.mistake.text)
        insert_simulator_check(c, standstill, "simulated time stood still");
    json_decref(findings);
}

void check_outside_causes(const struct runner *r, const struct facts *f, struct check_list *c) {
    const char *fault = r->world->caveats.machine_fault;
    enum verdict least = r->world->caveats.lost_output ? VERDICT_UNKNOWN : VERDICT_VALID;
    if (r->interrupted_ns)
        add_cause(
            c, check_result_new("complete", VERDICT_UNKNOWN, "interrupted at %.1f s", ns_to_seconds(r->interrupted_ns)),
            TRAIT_NEEDS_WHOLE_RUN);
    if (recovery_has_failed(f) && !recovery_has_dead_node(f) && !recovery_has_diverged(f) && !runner_stopped(r))
        blame_slowness(r, c);
    if (f->recovery.members.quorum_lost && recovery_has_failed(f))
        BLAME_SETTING(c, "a change with force = true left no majority of the voters alive");
    if (fault && !r->world->caveats.host_problem)
        add_cause(c, check_result_new("machine", least, "%s", fault), TRAIT_EXCUSABLE);
    if (!r->world->activity.mistake.text) blame_target_file(r, f, c);
    blame_full_lists(r, c);
    blame_pinning(r, c);
    if (r->world->caveats.hosts) checks_insert(c, c->count, describe_hosts(r->world), 0);
    if (r->world->caveats.host_problem) blame_host(r->world, c);
    check_findings(r, f, c);
}
