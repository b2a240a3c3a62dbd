/* The checks of what the nemeses did: faults, crashes and expectations. */
#include "harness/run/judge/judge.h"
#include "harness/script/nemesis_state.h"

#define FAULTS_NAMED_MAX 3u                /* for each reason to leave faults out */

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

struct kind {
    uint32_t name, times;
    bool effective;
};

static uint32_t collect_kinds(const struct history *h, struct kind *kinds) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < h->faults_count; i++) {
        uint32_t k = 0;
        while (k < count && kinds[k].name != h->faults[i].name) k++;
        if (k == count) kinds[count++] = (struct kind){.name = h->faults[i].name};
        kinds[k].times++;
        kinds[k].effective |= h->faults[i].affected > 0;
    }
    return count;
}

static void check_faults(const struct history *h, struct check_result *out) {
    result_start(out, "faults");
    struct kind *kinds = xmalloc(h->faults_count * sizeof *kinds);
    uint32_t count = collect_kinds(h, kinds), idle = 0;
    struct buffer names = {0};
    if (count) result_judged(out, h->faults_count, "faults"); /* a scenario need not have any */
    for (uint32_t i = 0; i < count; i++) {
        if (kinds[i].effective) continue;
        buffer_printf(&names, "%s%s (started %u time%s)", idle++ ? ", " : "", show_text(h, kinds[i].name).text,
                      kinds[i].times, plural(kinds[i].times));
    }
    if (idle) {
        result_set(out, VERDICT_UNKNOWN, "without any measurable effect: %s", buffer_text(&names));
        out->reason = "a fault had no effect";
    } else if (count == 0) {
        result_set(out, VERDICT_VALID, "the scenario has no faults");
    } else {
        result_set(out, VERDICT_VALID, "%u fault%s of %u kind%s; every kind took effect", h->faults_count,
                   plural(h->faults_count), count, plural(count));
    }
    buffer_free(&names);
    free(kinds);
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

