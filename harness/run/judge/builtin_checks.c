/* The checks that run even if the scenario does not list them: invariants, recovers, members, expectations, load,
 * faults and crashes; and exits, logs, assertions and terms, which are about what nodes do and say
 * (docs/reference/target-file.md). */
#include "harness/run/judge/judge.h"

#include <fnmatch.h>

#include "history/logs.h"
#include "history/member_samples.h"

#define LATENESS_EFFECT_NS (10 * NS_PER_S) /* how long a delay of harrow may affect the state of a cluster */
#define CHANGE_START_NS NS_PER_S           /* a change that has timed out may have spent this long on its start */
#define FAULTS_NAMED_MAX 3u                /* for each reason to leave faults out */
#define EXITS_NAMED_MAX 3u
#define LOG_LINE_KINDS (1u << FAILURE_LINE | 1u << FAILURE_PANIC)

struct check_result invariants_check(const struct runner *r) {
    if (!r->options->invariants || !r->target->transparent) return NOTHING_TO_REPORT;
    const char *name = "invariant", *text = r->world->ops->violation(r->world, &name);
    if (text) return check_result_new("invariants", VERDICT_INVALID, "%s: %s", name, text);
    if (in_simulator(r) && r->world->roster.restores)
        return check_result_new("invariants", VERDICT_VALID, "checked only until the restore, which undoes commits");
    if (in_simulator(r))
        return check_result_new("invariants", VERDICT_VALID, "%lu events checked", r->world->activity.events);
    return check_result_new(
        "invariants", VERDICT_VALID,
        "no node crashed or failed an assertion; with real processes, harrow checks no invariants between nodes");
}

static void name_log_line(struct check_result *out, const char *event, const char *line) {
    struct buffer kind = {0};
    char *words = xstrdup(line), *mark = strstr(words, "\u2026");
    if (mark && strcmp(mark, "\u2026") == 0) *mark = 0; /* that the line was cut is no part of the cause */
    log_kind(words, &kind);
    free(words);
    result_anomaly(out, "%s: %s", event, kind.size ? (char *)kind.data : "no message");
    mark_if_cut(out->anomaly, sizeof out->anomaly);
    buffer_free(&kind);
}

/* Names an exit after the first failure that the node has logged since its previous exit, such as a panic, because the
 * last line is then a part of the stack trace. */
static void name_crash(const struct runner *r, const struct node_exit *x, const char *event, struct check_result *out) {
    const char *line = *x->last_line ? x->last_line : history_text(r->history, x->text);
    uint64_t since_ns = 0;
    for (const struct node_exit *earlier = r->seen.exits; earlier < x; earlier++)
        if (earlier->node == x->node) since_ns = earlier->time_ns;
    for (size_t i = r->world->activity.failures_count; i-- > 0;) {
        const struct node_failure *f = &r->world->activity.failures[i];
        if (LOG_LINE_KINDS >> f->kind & 1 && f->node == x->node && f->time_ns > since_ns && f->time_ns <= x->time_ns)
            line = history_text(r->history, f->text);
    }
    name_log_line(out, event, line);
}

static struct check_result describe_no_recovery(const struct runner *r, double took_s, const char *since) {
    const struct recovery *v = &r->recovery;
    struct check_result out =
        check_result_new("recovers", VERDICT_INVALID, "%s (%.1f s after %s)", v->problem, took_s, since);
    result_period(&out, v->from_ns, v->until_ns);
    if (!v->dead) return out;
    /* Only a process has a last line. A simulated replica that cannot start has no exit, just this message. */
    name_log_line(&out, "a node stays down", history_text(r->history, v->dead_text));
    for (const struct node_exit *x = r->seen.exits; x < r->seen.exits + r->seen.exits_count; x++)
        if (x->node == v->dead_node && *x->last_line) name_crash(r, x, "a node stays down", &out);
    return out;
}

static struct check_result judge_recovery(const struct runner *r, const struct lateness *late) {
    static const char name[] = "recovers";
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
        struct check_result out = describe_no_recovery(r, took_s, since);
        downgrade_to_unknown(&out, "a node whose writes failed may be waiting for a restart; kill it after that fault");
        out.reason = "a node may need a restart after failed writes";
        return out;
    }
    if (v->dead || took_ns - late_ns >= v->allowed_ns) return describe_no_recovery(r, took_s, since);
    return check_result_new(name, VERDICT_UNKNOWN, "%s (%.1f s after %s; %s for %.1f s of that time); %s", v->problem,
                            took_s, since, late->cause, ns_to_seconds(late_ns), late->cure);
}

struct check_result recovers_check(const struct runner *r, const struct lateness *late) {
    static const char what[] = "reads of final values through other nodes";
    const struct final_gaps *gaps = &r->recovery.final;
    struct check_result out = judge_recovery(r, late);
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

struct check_result expectations_check(const struct runner *r, const struct lateness *late) {
    static const char name[] = "expectations";
    const struct script_expectations *x = r->script ? script_expectations(r->script) : NULL;
    /* A call of expect() in the text is missed only if a nemesis could still have reached it. */
    if (!x || (!x->stated && !(x->written && script_was_cut_short(r->script)))) return NOTHING_TO_REPORT;
    if (x->failed) {
        struct check_result out =
            check_result_new(name, VERDICT_INVALID, "%s (%lu of %lu failed)", x->failure, x->failed, x->stated);
        result_period(&out, x->failed_ns, x->failed_ns);
        uint64_t from_ns = x->began_ns > LATENESS_EFFECT_NS ? x->began_ns - LATENESS_EFFECT_NS : 0;
        if (lateness_between(late, from_ns, x->failed_ns + 1))
            downgrade_to_unknown(&out, "%s at that time; %s", late->cause, late->cure);
        return out;
    }
    if (x->held == 0)
        return check_result_new(name, VERDICT_UNKNOWN,
                                "the run ended before any expect() was decided; set a longer --time");
    struct check_result out = check_result_new(name, VERDICT_VALID, "%lu held", x->held);
    result_judged(&out, x->held, "expectations");
    result_left_out(&out, x->stated - x->held, "expectations", "still waiting when the run ended");
    return out;
}

/* Describes each kind of operation or transaction step that was never served. Checkers skip failed operations, so a run
 * in which every append failed would otherwise look as if appends work. */
static void describe_unanswered(const struct runner *r, struct buffer *text) {
    const struct history *h = r->history;
    const struct requests *q = &r->seen.requests;
    uint32_t tried[OP_CUSTOM + 256] = {0};
    bool answered[OP_CUSTOM + 256] = {false};
    for (uint32_t op = 0; op < h->count; op++) {
        if (h->extra[op]) continue;
        tried[h->f[op]]++;
        answered[h->f[op]] |= operation_was_served(r, op);
    }
    for (uint16_t f = 0; f < OP_CUSTOM + h->custom_count; f++) {
        if (tried[f] == 0 || answered[f]) continue;
        struct failures why;
        failures_find(h, f, &why);
        buffer_printf(text, "%sno %s operation succeeded in %u attempt%s: %s (%u)", text->size ? "; " : "",
                      history_function_name(h, f), tried[f], plural(tried[f]), why.items[0].reason, why.items[0].count);
        failures_free(&why);
    }
    for (size_t i = 0; i < q->kinds_count && answered[OP_TXN]; i++) {
        const struct request_kind *k = &q->kinds[i];
        if (!k->served && k->step != NO_STRING && k->first_txn != UINT32_MAX)
            buffer_printf(text, "%sno transaction with the step %s succeeded: %s", text->size ? "; " : "",
                          history_text(h, k->step), history_text(h, h->error[k->first_txn]));
    }
    for (const struct request_kind *k = q->kinds; k < q->kinds + q->kinds_count && !text->size; k++)
        if (k->served && !k->certain)
            buffer_printf(text,
                          "no %s succeeded, and \"%s\" may be a refusal; if it means that a comparison did not "
                          "match, return exactly \"mismatch\"",
                          k->step == NO_STRING ? history_function_name(h, k->f) : history_text(h, k->step),
                          history_text(h, k->guess));
    if (h->count == 0) buffer_printf(text, "the workload generated no operations");
}

struct check_result load_check(const struct runner *r, const struct lateness *late) {
    struct check_result out = {0};
    struct buffer unanswered = {0};
    check_load(r->history, r->scenario->min_ops, &out);
    overload_note(r, &out);
    if (out.verdict == VERDICT_UNKNOWN && 2 * lateness_between(late, 0, r->main_end_ns) > r->main_end_ns)
        detail_append(&out, "; %s most of the time", late->cause);
    if (out.verdict == VERDICT_UNKNOWN && r->scenario->world.clients_pinned)
        detail_append(&out, "; pinned clients do not follow the leader, so raise the rate or --time");
    describe_unanswered(r, &unanswered);
    if (unanswered.size == 0) return out;
    free(out.detail);
    out.detail = (char *)unanswered.data;
    out.verdict = VERDICT_UNKNOWN;
    /* These words are keys of `unknown_reasons` in the JSON of a hunt. */
    out.reason = r->history->count ? "one kind of operation was never answered" : "there were no operations";
    return out;
}

static bool is_between_nodes(const struct runner *r, const struct fault_scope *scope) {
    uint32_t endpoints = 0;
    for (uint32_t i = 0; i < ENDPOINTS_MAX; i++) endpoints |= scope->links[i] ? scope->links[i] | 1u << i : 0;
    return endpoints && !(endpoints >> r->scenario->world.nodes);
}

/* Returns when the last request was sent that one of these nodes served, or 0. All bits stand for any node. */
static uint64_t last_served_ns(const struct runner *r, uint32_t nodes) {
    const struct requests *q = &r->seen.requests;
    for (const struct request *at = q->log + q->count; at > q->log; at--) {
        uint8_t node = at[-1].last_node;
        if (at[-1].served && (nodes == UINT32_MAX || (node < NODES_MAX && nodes >> node & 1))) return at[-1].sent_ns;
    }
    return 0;
}

/* What a run shows of a fault. It is tested only if it had an effect that a later operation could have revealed. */
enum fault_test { BY_OPERATIONS, BY_INVARIANTS, NO_EFFECT, NO_MESSAGES, TOO_LATE, NODES_IDLE, FAULT_TESTS };
static const char *const why_left_out[FAULT_TESTS] = {
    [NO_EFFECT] = "no effect",
    [NO_MESSAGES] = "the nodes sent each other no messages, and still reached the services; use another kind of fault, "
                    "or add :idle_links=ok to the target",
    [TOO_LATE] = "no later operation was served; set a longer --time",
    [NODES_IDLE] = "the affected nodes served no later operation; set a longer --time"};

/* Node programs may be `independent`: they send each other no messages. A fault between them then shows that a node
 * needs nobody else, unless it relies on a service. Any other fault needs an operation on a node that it hit. */
static enum fault_test test_of(const struct runner *r, uint32_t fault, bool independent) {
    const struct fault_record *f = &r->history->faults[fault];
    const struct fault_scope *scope = independent ? &r->injector.base.scopes[fault] : NULL;
    if (scope && is_between_nodes(r, scope))
        return r->seen.final.messages.servers && !r->target->idle_links_ok ? NO_MESSAGES : BY_OPERATIONS;
    if (!f->affected) return NO_EFFECT;
    uint32_t hit = scope ? scope->nodes & ~r->world->roster.dead : 0;
    if (last_served_ns(r, hit ? hit : UINT32_MAX) > f->start_ns) return BY_OPERATIONS;
    /* Shrinking removes the operations after a fault if an invariant shows the failure. */
    bool invariants = r->options->invariants && in_simulator(r) && !r->world->roster.restores;
    return r->scenario->lists_operations && invariants ? BY_INVARIANTS : hit ? NODES_IDLE : TOO_LATE;
}

static void check_effects(const struct runner *r, struct check_result *out) {
    const struct history *h = r->history;
    const struct message_counts *sent = &r->seen.final.messages;
    bool independent = r->target->routed && !sent->peers;
    uint32_t count[FAULT_TESTS] = {0};
    struct buffer names[FAULT_TESTS] = {0};
    struct history others = *h;
    others.faults = xmalloc(h->faults_count * sizeof *others.faults);
    others.faults_count = 0;
    for (uint32_t i = 0; i < h->faults_count; i++) {
        enum fault_test e = test_of(r, i, independent);
        if (count[e]++ < FAULTS_NAMED_MAX)
            buffer_printf(&names[e], "%s%s at %.1f s", names[e].size ? ", " : "", history_text(h, h->faults[i].name),
                          ns_to_seconds(h->faults[i].start_ns));
        if (!independent || !is_between_nodes(r, &r->injector.base.scopes[i]))
            others.faults[others.faults_count++] = h->faults[i];
    }
    if (others.faults_count || !h->faults_count)
        check_faults(&others, out);
    else
        *out = check_result_new("faults", VERDICT_VALID, "only faults of links");
    free(others.faults);
    if (others.faults_count < h->faults_count && !sent->servers)
        detail_append(out, "; the nodes sent each other no messages, so no fault of a link could affect them");
    else if (others.faults_count < h->faults_count && r->target->idle_links_ok)
        result_caveat(out, "faults between nodes cut nothing: the nodes sent messages only to clients and services");
    for (enum fault_test e = 0; e < FAULT_TESTS; e++) {
        if (count[e] > FAULTS_NAMED_MAX) buffer_printf(&names[e], " and others");
        if (e == BY_INVARIANTS && count[e])
            result_caveat(out, "only the invariants were checked after %s", (char *)names[e].data);
        if (why_left_out[e]) {
            buffer_printf(&names[e], ": %s", why_left_out[e]);
            result_left_out(out, count[e], e == NO_MESSAGES ? "faults between nodes" : "faults", (char *)names[e].data);
        }
        buffer_free(&names[e]);
    }
    if (h->faults_count) result_judged(out, count[BY_OPERATIONS] + count[BY_INVARIANTS], "faults");
}

struct check_result faults_check(const struct runner *r) {
    struct check_result out = {0};
    uint32_t nemeses = r->scenario->nemeses;
    bool only_expectations = r->script && script_expectations(r->script)->stated && !r->scenario->needs;
    if (r->options->without) {
        out = check_result_new("faults", VERDICT_VALID, "not checked, because --without skips some kinds of faults");
    } else if (r->script && script_missed_event(r->script)) {
        out = check_result_new("faults", VERDICT_UNKNOWN,
                               "the timeline event \"%s\" never began: the run ended before the event was due, its "
                               "moment never came, or there was no leader to transfer",
                               script_missed_event(r->script));
        out.reason = "an event of the timeline never began";
    } else if (r->script && script_unfinished(r->script)) {
        out = check_result_new("faults", VERDICT_UNKNOWN, "the run ended before %s was complete; set a longer --time",
                               script_unfinished(r->script));
        out.reason = "an operator's procedure did not end";
    } else if (nemeses && r->history->faults_count == 0 && !only_expectations) {
        out = check_result_new("faults", VERDICT_UNKNOWN,
                               "no fault started within %.1f s, although the scenario has %u nemes%s; %s, or start a "
                               "fault in the nemesis, for example with "
                               "cluster:during(partition.halves(), 5)",
                               ns_to_seconds(r->main_end_ns), nemeses, nemeses == 1 ? "is" : "es",
                               r->main_end_ns < r->time_ns ? "let the workload last longer" : "set a longer --time");
        out.reason = "no fault started";
        if (r->target->text.size && !target_names_leader(r->target))
            detail_append(&out,
                          "; the target file has no `leader` or `status`, so a nemesis waits for a leader in vain");
    } else {
        check_effects(r, &out);
        if (out.verdict == VERDICT_UNKNOWN && r->seen.no_effect) detail_append(&out, "; %s", r->seen.no_effect);
        result_left_out(&out, r->script ? script_parts_waiting(r->script) : 0, "parts of a staggered fault",
                        "never begun, because the time for faults was over");
    }
    return out;
}

/* A drawn scenario asks for any crash, whatever the target. A written one was meant to test what it says. */
struct check_result crashes_check(const struct runner *r) {
    struct spared_nodes spared = r->injector.spared;
    if (!spared.faults) return NOTHING_TO_REPORT;
    uint32_t nodes = r->scenario->world.nodes;
    bool untested = spared.too_wide && !r->scenario->drawn;
    struct check_result out =
        check_result_new("crashes", untested ? VERDICT_UNKNOWN : VERDICT_VALID,
                         "%s loses a node's state in a crash, so at most %u of %u nodes may be down or recovering; %u "
                         "fault%s spared nodes",
                         r->target->title, (nodes - 1) / 2, nodes, spared.faults, plural(spared.faults));
    if (untested) out.reason = "the scenario crashes more nodes than the target tolerates";
    return out;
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
        if (x >= r->seen.exits + EXITS_NAMED_MAX) continue;
        buffer_printf(&all, "%sn%u at %.1f s", all.size ? ", " : "", x->node + 1u, ns_to_seconds(x->time_ns));
        if (why) buffer_printf(&all, " (%s)", why);
    }
    if (r->seen.exits_count > EXITS_NAMED_MAX)
        buffer_printf(&all, " and %zu more", r->seen.exits_count - EXITS_NAMED_MAX);
    struct check_result out;
    if (first_failure)
        out = check_result_new("exits", VERDICT_INVALID, "no fault explains %zu exit%s", failures, plural(failures));
    else
        out = check_result_new("exits", VERDICT_VALID, "%zu exit%s: %s", r->seen.exits_count,
                               plural(r->seen.exits_count), (const char *)all.data);
    const struct node_exit *shown = first_failure ? first_failure : r->seen.exits;
    detail_append(&out, "; n%u at %.1f s: %s", shown->node + 1u, ns_to_seconds(shown->time_ns),
                  history_text(r->history, shown->text));
    result_period(&out, shown->time_ns, shown->time_ns);
    if (first_failure) name_crash(r, first_failure, "a node crashed", &out);
    if (first_failure && r->seen.exits_count > 1) detail_append(&out, "; all exits: %s", (const char *)all.data);
    if (first_failure && r->target->text.size)
        out.explanation = xstrdup("If these nodes exit by design, write may_exit = true in the target file.\n");
    buffer_free(&all);
    return out;
}

static struct check_result describe_failure(const struct runner *r, const char *name, enum verdict verdict,
                                            const struct node_failure *f) {
    const char *text = history_text(r->history, f->text);
    int summary = f->summary_size ? (int)f->summary_size : (int)strlen(text);
    struct check_result out = check_result_new(name, verdict, "%.*s (n%u at %.1f s)%s", summary, text, f->node + 1u,
                                               ns_to_seconds(f->time_ns), text + summary);
    result_period(&out, f->time_ns, f->time_ns);
    if (LOG_LINE_KINDS >> f->kind & 1) name_log_line(&out, "a node logged a failure", text);
    return out;
}

static bool is_sanitizer_report(const char *line) {
    static const char *const patterns[] = {"WARNING: DATA RACE*", "WARNING: ThreadSanitizer: *", "==*==*Sanitizer*",
                                           "*:[0-9]*:[0-9]*: runtime error:*"};
    for (size_t i = 0; i < sizeof patterns / sizeof *patterns; i++)
        if (fnmatch(patterns[i], line, 0) == 0) return true;
    return false;
}

/* A failure in the log is excused whenever an exit at that time would be. A node may give up on purpose, but it never
 * races or corrupts its memory on purpose. */
static const char *explain_line(const struct runner *r, const struct node_failure *f) {
    if (is_sanitizer_report(history_text(r->history, f->text))) return NULL;
    struct node_exit x = {.time_ns = f->time_ns, .node = f->node, .starting = f->starting};
    const char *fault = injector_explain_exit(&r->injector, &x);
    if (fault || f->kind != FAILURE_PANIC) return fault;
    if (members_were_removing(r, f->node, f->time_ns)) return "its removal";
    return f->stopping ? "SIGTERM" : r->target->may_exit ? "may_exit" : NULL;
}

/* Some systems assert that their disk never fails. Such an assertion quotes the error, and is excused whenever an exit
 * would be. Any other assertion is about the system's own state, which must survive a bad disk. */
static const char *explain_assertion(const struct runner *r, const struct node_failure *f) {
    const char *text = history_text(r->history, f->text);
    if (!strcasestr(text, "input/output error") && !strcasestr(text, "no space left on device")) return NULL;
    return injector_explain_exit(&r->injector, &(struct node_exit){.time_ns = f->time_ns, .node = f->node});
}

/* Judges the failures whose kind is in the mask `kinds`. One of the kind `wrong` is a mistake of the target file. */
static struct check_result judge_failures(const struct runner *r, const char *name, uint32_t kinds,
                                          enum failure_kind wrong,
                                          const char *(*explain)(const struct runner *, const struct node_failure *)) {
    const struct node_failure *excused = NULL, *mistake = NULL;
    size_t excused_count = 0;
    for (size_t i = 0; i < r->world->activity.failures_count && r->options->invariants; i++) {
        const struct node_failure *f = &r->world->activity.failures[i];
        if (f->kind == wrong && !mistake) mistake = f;
        if (!(kinds >> f->kind & 1)) continue;
        if (!explain(r, f)) return describe_failure(r, name, VERDICT_INVALID, f);
        if (excused_count++ == 0) excused = f;
    }
    if (mistake) return describe_failure(r, name, VERDICT_UNKNOWN, mistake);
    if (!excused) return NOTHING_TO_REPORT;
    struct check_result out = describe_failure(r, name, VERDICT_VALID, excused);
    detail_append(&out, ", which %s explains", explain(r, excused));
    result_left_out(&out, excused_count - 1, "failures after that", "also explained");
    return out;
}

struct check_result logs_check(const struct runner *r) {
    return judge_failures(r, "logs", LOG_LINE_KINDS, FAILURE_WRONG_PATTERN, explain_line);
}

struct check_result assertions_check(const struct runner *r) {
    struct check_result out =
        judge_failures(r, "assertions", 1u << FAILURE_ASSERTION, FAILURE_WRONG_ASSERTION, explain_assertion);
    if (out.name || !r->options->invariants || !r->world->activity.has_assertions) return out;
    return check_result_new("assertions", VERDICT_VALID, "the nodes evaluated assertions, and none was broken");
}

struct check_result terms_check(const struct runner *r) {
    const struct terms *t = &r->seen.terms;
    if (!r->options->invariants || !r->target->promises.exact_terms) return NOTHING_TO_REPORT;
    if (t->conflict[0]) {
        struct check_result out = check_result_new("terms", VERDICT_INVALID, "%s", t->conflict);
        result_anomaly(&out, "a term had two leaders");
        result_period(&out, t->conflict_ns, t->conflict_ns);
        return out;
    }
    if (t->count == 0)
        return check_result_new("terms", VERDICT_UNKNOWN, "`status` never reported a leader with a term above 0");
    struct check_result out =
        check_result_new("terms", VERDICT_VALID, "%lu term%s with one leader", t->count, plural(t->count));
    result_judged(&out, t->count, "terms");
    return out;
}
