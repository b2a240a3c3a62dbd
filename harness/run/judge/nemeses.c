/* The checks `faults` and `crashes`. They use these terms:
 *
 * - A "nemesis" is an element of the field `nemesis`, together with everything that it spawns.
 * - The "lookahead" lets the scenario's own functions go on after the run, for up to 1,000 waits, against a mock
 *   cluster. There, each awaited moment happens at once, each expectation holds, the leader keeps changing, and
 *   membership changes are refused.
 * - A nemesis "has faults" if it has started one, or was built from faults, for example by `every`. It also has
 *   faults if it starts one in the lookahead. `operator.evacuate` only reacts to the cluster, so it has faults only
 *   once it has started one. */
#include "harness/run/judge/judge.h"

#define FAULTS_NAMED_MAX 3u /* for each reason to leave faults out */

/* What a run shows of a fault. It is tested only if it had an effect that a later operation could have revealed. */
enum fault_test { BY_OPERATIONS, BY_INVARIANTS, SKIPPED, NO_EFFECT, NO_MESSAGES, TOO_LATE, NODES_IDLE, FAULT_TESTS };
static const char *const why_left_out[FAULT_TESTS] = {
    [SKIPPED] = "skipped by --without",
    [NO_EFFECT] = "no effect",
    [NO_MESSAGES] = "the nodes sent each other no messages, and still reached the services; use another kind of fault, "
                    "or add :idle_links=ok to the target",
    [TOO_LATE] = "no later operation was served",
    [NODES_IDLE] = "the affected nodes served no later operation"};

struct evidence { /* for a kind of fault, a nemesis, or the whole run */
    uint32_t started, skipped;
    bool effective;
};

struct judgement {
    const struct facts *facts;
    enum fault_test *tests;   /* for each fault */
    bool *is_reason;          /* for each fault: its lack of effect decides the verdict, so it is not left out */
    struct evidence *nemeses; /* for each nemesis */
    struct evidence run;
    uint32_t tested;
    bool has_idle_kinds;
    struct check_result out;
};

const char *cure_of_short_run(const struct facts *f) {
    if (f->recovery.stopped) return "the run was stopped early"; /* more time would not have helped */
    return f->nemeses.workload_ended ? "let the workload last longer" : "set a longer --time";
}

/* Node programs may send each other no messages. A fault between them then shows that a node needs nobody else, unless
 * it relies on a service. Any other fault needs an operation on a node that it hit. */
static bool are_independent(const struct facts *f) {
    return f->nemeses.node_programs && !f->service.messages.peers;
}

static bool hits_idle_links(const struct facts *f, uint32_t fault) {
    if (!are_independent(f)) return false;
    const uint32_t *links = f->scopes[fault].links;
    uint32_t endpoints = 0;
    for (uint32_t i = 0; i < ENDPOINTS_MAX; i++) endpoints |= links[i] ? links[i] | 1u << i : 0;
    return endpoints && !(endpoints >> f->nodes);
}

/* Whether one of these nodes has served a request that was sent after that time. 0 stands for any node. */
static bool served_after(const struct facts *f, uint32_t nodes, uint64_t time_ns) {
    if (f->tests.is_workload) return tests_have_evidence_after(f, time_ns);
    for (size_t i = f->service.requests_count; i-- > 0 && f->service.requests[i].sent_ns > time_ns;) {
        const struct request *q = &f->service.requests[i];
        if (q->served && (!nodes || (q->last_node < NODES_MAX && nodes >> q->last_node & 1))) return true;
    }
    return false;
}

/* Says whether a fault is tested, as the description of `faults` below defines it. An effect alone is not enough.
 * For example, a power loss at the very end may have lost a write, but only a later request could show that. */
static enum fault_test test_of(const struct facts *f, uint32_t fault) {
    const struct nemesis_facts *n = &f->nemeses;
    if (fault < n->skipped_count && n->skipped[fault]) return SKIPPED;
    if (hits_idle_links(f, fault))
        return f->service.messages.servers && !n->idle_links_ok ? NO_MESSAGES : BY_OPERATIONS;
    if (!fault_took_effect(f, fault)) return NO_EFFECT;
    uint32_t hit = are_independent(f) ? f->scopes[fault].nodes & ~n->dead : 0;
    if (served_after(f, hit, f->history->faults[fault].start_ns)) return BY_OPERATIONS;
    /* Shrinking removes the operations after a fault if an invariant shows the failure. */
    return n->lists_operations && n->invariants ? BY_INVARIANTS : hit ? NODES_IDLE : TOO_LATE;
}

static void add_evidence(struct evidence *e, enum fault_test test) {
    e->skipped += test == SKIPPED;
    e->started += test != SKIPPED;
    e->effective |= test != SKIPPED && test != NO_EFFECT;
}

static void gather_evidence(struct judgement *j) {
    const struct nemesis_log *log = &j->facts->nemeses.log;
    for (uint32_t i = 0; i < j->facts->history->faults_count; i++) {
        j->tests[i] = test_of(j->facts, i);
        j->tested += j->tests[i] == BY_OPERATIONS || j->tests[i] == BY_INVARIANTS;
        add_evidence(&j->run, j->tests[i]);
    }
    for (size_t i = 0; i < log->faults_count; i++)
        add_evidence(&j->nemeses[log->faults[i].nemesis], j->tests[log->faults[i].fault]);
    for (size_t i = 0; i < log->steps_count; i++) j->nemeses[log->steps[i].nemesis].effective |= log->steps[i].done;
    for (size_t i = 0; i < log->nemeses_count; i++) j->nemeses[i].effective |= log->nemeses[i].transfers > 0;
}

/* Makes the check not exercised. Returns true for the first such reason, whose detail the caller writes. */
static bool is_first_miss(struct judgement *j, const char *reason) {
    if (j->out.not_exercised) return false;
    j->out.not_exercised = true;
    j->out.reason = reason;
    return true;
}

static void add_part(struct judgement *j, const char *prefix, const char *name, bool done) {
    char part[160];
    snprintf(part, sizeof part, "%s %s", prefix, name);
    result_exercise(&j->out, part, done);
}

static void judge_omissions(struct judgement *j) {
    const struct nemesis_log *log = &j->facts->nemeses.log;
    for (size_t i = 0; i < log->fallbacks_count; i++) {
        const struct fallback *x = &log->fallbacks[i];
        if (x->kind != FALLBACK_OMITTED) continue;
        result_exercise(&j->out, "all parts of the experiment", false);
        if (is_first_miss(j, "a part of the experiment was not performed"))
            detail_append(&j->out, "%s%s%s", node_names_of(x->nodes).text, x->nodes ? ": " : "", x->text);
        else
            result_caveat(&j->out, "%s%s%s", node_names_of(x->nodes).text, x->nodes ? ": " : "", x->text);
    }
}

static void judge_steps(struct judgement *j) {
    const struct nemesis_log *log = &j->facts->nemeses.log;
    for (size_t i = 0; i < log->steps_count; i++) {
        const struct nemesis_step *step = &log->steps[i];
        char owner[48];
        if (j->nemeses[step->nemesis].skipped) continue;
        snprintf(owner, sizeof owner, "nemesis %u %s", step->nemesis + 1, step->is_procedure ? "completes" : "begins");
        add_part(j, owner, step->name, step->done);
        if (step->done) continue;
        if (step->is_procedure && is_first_miss(j, "an operator's procedure did not end"))
            detail_append(&j->out, "the run ended before %s was complete; %s", step->name, cure_of_short_run(j->facts));
        else if (is_first_miss(j, "an event of the timeline never began"))
            detail_append(&j->out,
                          "the timeline event \"%s\" never began: the run ended before the event was due, its moment "
                          "never came, or there was no leader to transfer",
                          step->name);
    }
}

static void explain_wait(struct judgement *j, const struct nemesis_record *nemesis) {
    if (nemesis->awaits)
        detail_append(&j->out, "; the moment \"%s\" never came", nemesis->awaits);
    else if (j->facts->nemeses.names_no_leader)
        detail_append(&j->out,
                      "; a nemesis waits for a leader, but the target file has no `leader` or `status` to name one");
}

/* A slot counts as filled once a change has tried to fill it, because a fault may defeat that change. */
static void judge_spares(struct judgement *j) {
    const struct facts *f = j->facts;
    if (!f->nemeses.named_spares && !f->nemeses.spares_unasked) return;

    uint32_t empty = j->run.skipped ? 0 : f->nemeses.named_spares; /* a skipped change has no nodes */
    for (uint32_t i = 0; i < f->history->faults_count; i++)
        if (f->scopes[i].changes_members) empty &= ~f->scopes[i].nodes;
    result_exercise(&j->out, "the nodes that join later", !empty && !f->nemeses.spares_unasked);
    if ((!empty && !f->nemeses.spares_unasked) || !is_first_miss(j, "a node never joined")) return;

    if (empty)
        detail_append(&j->out, "a nemesis named %s, but no such node ever joined", node_names_of(empty).text);
    else
        detail_append(&j->out, "a nemesis needs more nodes than the cluster has, and none ever joined");
    detail_append(&j->out, "; correct the nemesis or `nodes`, or declare `spares` if nodes join only in some runs");
}

/* judge_untested reports faults that have started, and of which none is tested. */
static void judge_whole_run(struct judgement *j) {
    const struct facts *f = j->facts;
    const struct nemesis_log *log = &f->nemeses.log;
    bool expects = false;
    for (size_t i = 0; i < log->expectations_count; i++) expects |= log->expectations[i].stated > 0;
    if (!f->history->faults_count && !log->nemeses_count) return;
    bool owes = f->history->faults_count || !expects;
    result_exercise(&j->out, "any fault", j->tested || !owes);
    if (!owes || j->run.started || !is_first_miss(j, "no fault started")) return;
    if (j->run.skipped) {
        detail_append(&j->out, "--without skipped all faults of the scenario");
        return;
    }
    bool had_turns = log->steps_count > 0;
    for (size_t i = 0; i < log->steps_count; i++) had_turns &= log->steps[i].done;
    if (had_turns && log->fallbacks_count) { /* more time would not help, and the fallbacks say why */
        detail_append(&j->out, "no fault started");
        return;
    }
    detail_append(&j->out,
                  "no fault started within %.1f s, although the scenario has %zu nemes%s; %s, or start a fault in the "
                  "nemesis, for example with cluster:during(partition.halves(), 5)",
                  ns_to_seconds(f->end_ns), log->nemeses_count, log->nemeses_count == 1 ? "is" : "es",
                  cure_of_short_run(f));
    explain_wait(j, &log->nemeses[0]);
}

/* anything {} cannot know which links and disks a workload uses. So the run owes no effect to any one of its faults. */
static bool is_optional(const struct nemesis_facts *n, size_t nemesis) {
    return nemesis + n->optional >= n->log.nemeses_count;
}

static bool is_optional_fault(const struct nemesis_facts *n, uint32_t fault) {
    for (size_t i = 0; n->optional && i < n->log.faults_count; i++)
        if (n->log.faults[i].fault == fault) return is_optional(n, n->log.faults[i].nemesis);
    return false;
}

/* Of the faults whose lack of effect decides the verdict, explains the one that came closest to having an effect. */
static void explain_reason(struct judgement *j) {
    const struct history *h = j->facts->history;
    uint32_t best = UINT32_MAX;
    bool has_several_kinds = false;
    for (uint32_t i = 0; i < h->faults_count; i++) {
        if (!j->is_reason[i]) continue;
        has_several_kinds |= best != UINT32_MAX && h->faults[i].name != h->faults[best].name;
        if (best == UINT32_MAX || h->faults[i].offered > h->faults[best].offered) best = i;
    }
    if (best == UINT32_MAX) return;

    struct buffer why = {};
    explain_no_effect(j->facts, best, &why);
    if (why.size && has_several_kinds)
        detail_append(&j->out, "; for %s, %s", history_text(h, h->faults[best].name), (char *)why.data);
    else if (why.size)
        detail_append(&j->out, "; %s", (char *)why.data);
    buffer_free(&why);
}

/* The faults of a generated scenario get in each other's way by chance. For example, a kill finds that its nodes have
 * exited at a full disk. That does not devalue the other faults, but a hunt must still show how often it happens. */
static bool tolerates_idle_kinds(const struct judgement *j) {
    return j->facts->nemeses.drawn && j->tested;
}

/* Returns the number of kinds that had an effect. */
static uint32_t judge_kinds(struct judgement *j) {
    const struct history *h = j->facts->history;
    struct kind {
        uint32_t name;
        struct evidence seen;
    } *kinds = xcalloc(h->faults_count + 1u, sizeof *kinds);
    uint32_t count = 0;
    for (uint32_t i = 0; i < h->faults_count; i++) {
        uint32_t k = 0;
        if (j->tests[i] == SKIPPED || (j->tests[i] == NO_EFFECT && is_optional_fault(&j->facts->nemeses, i))) continue;
        while (k < count && kinds[k].name != h->faults[i].name) k++;
        if (k == count) kinds[count++].name = h->faults[i].name;
        add_evidence(&kinds[k].seen, j->tests[i]);
    }

    struct buffer idle = {};
    uint32_t effective = 0;
    for (const struct kind *k = kinds; k < kinds + count; k++) {
        add_part(j, "the fault", history_text(h, k->name), k->seen.effective);
        effective += k->seen.effective;
        if (!k->seen.effective)
            buffer_printf(&idle, "%s%s (started %u time%s)", idle.size ? ", " : "", history_text(h, k->name),
                          k->seen.started, plural(k->seen.started));
    }
    j->has_idle_kinds = idle.size > 0;
    if (idle.size && tolerates_idle_kinds(j)) {
        if (!j->out.not_exercised)
            notes_printf(&j->out.notes, NOTE_IDLE_FAULT, "%s: %s", note_rows[NOTE_IDLE_FAULT].text, (char *)idle.data);
    } else if (idle.size && is_first_miss(j, "a fault had no effect")) {
        detail_append(&j->out, "without any measurable effect: %s", (char *)idle.data);
        for (const struct kind *k = kinds; k < kinds + count; k++)
            for (uint32_t i = 0; !k->seen.effective && i < h->faults_count; i++)
                j->is_reason[i] |= h->faults[i].name == k->name && j->tests[i] == NO_EFFECT;
    }
    buffer_free(&idle);
    free(kinds);
    return effective;
}

/* A hunt draws more nemeses than can act in one run. Returns how many it has left out for that reason. */
static uint32_t judge_nemeses(struct judgement *j) {
    const struct facts *f = j->facts;
    const struct nemesis_log *log = &f->nemeses.log;
    uint32_t left_out = 0;
    for (size_t i = 0; i < log->nemeses_count; i++) {
        struct evidence seen = j->nemeses[i];
        char name[32];
        if ((!log->nemeses[i].has_faults && !seen.started) || seen.skipped) continue;
        bool drawn = f->nemeses.drawn || is_optional(&f->nemeses, i);
        left_out += drawn && !seen.effective;
        if (drawn) continue;
        snprintf(name, sizeof name, "nemesis %zu", i + 1);
        result_exercise(&j->out, name, seen.effective);
        if (seen.effective || !is_first_miss(j, "a nemesis had no effect")) continue;
        if (seen.started) {
            for (size_t k = 0; k < log->faults_count; k++)
                j->is_reason[log->faults[k].fault] |= log->faults[k].nemesis == i;
            detail_append(&j->out, "%s of %zu started %u fault%s without any measurable effect", name,
                          log->nemeses_count, seen.started, plural(seen.started));
            continue;
        }
        detail_append(&j->out, "%s of %zu started no fault within %.1f s", name, log->nemeses_count,
                      ns_to_seconds(f->end_ns));
        explain_wait(j, &log->nemeses[i]);
        detail_append(&j->out, "; %s", cure_of_short_run(f));
    }
    return left_out;
}

static void judge_twins(struct judgement *j) {
    const struct nemesis_facts *n = &j->facts->nemeses;
    uint32_t idle = n->twinned & ~n->proven_twins;
    bool is_required = !n->drawn && !n->optional;
    if (n->twinned && is_required) result_exercise(&j->out, "each twin", !idle);
    if (idle && is_required && is_first_miss(j, "a fault had no effect"))
        detail_append(&j->out, "without any measurable effect: the twin of %s", node_names_of(idle).text);
}

static bool never_saw_leader(const struct nemesis_facts *n, const struct fallback *x) {
    return mask_count(x->among) > 1 && !(x->among & ~n->never_led);
}

/* For a target that has no way to report roles, a random node is what the manual promises. */
static bool never_knew_leader(const struct nemesis_facts *n, const struct fallback *x) {
    return never_saw_leader(n, x) && x->among & n->reporting_roles;
}

static void judge_selections(struct judgement *j) {
    const struct nemesis_facts *n = &j->facts->nemeses;
    for (size_t i = 0; i < n->log.fallbacks_count; i++) {
        bool is_blind = n->log.fallbacks[i].kind == FALLBACK_BLIND;
        if (!is_blind && !never_knew_leader(n, &n->log.fallbacks[i])) continue;
        const char *why = is_blind ? "a role may have selected the wrong nodes" : "harrow never learned who leads";
        result_exercise(&j->out, "the nodes that a role selects", false);
        if (!is_first_miss(j, why)) continue;
        detail_append(&j->out, "%s", why);
        if (!is_blind && n->role_error) detail_append(&j->out, " (last error: %s)", n->role_error);
    }
}

static void name_fallbacks(struct judgement *j) {
    const struct nemesis_facts *n = &j->facts->nemeses;
    for (size_t i = 0; i < n->log.fallbacks_count; i++) {
        const struct fallback *x = &n->log.fallbacks[i];
        if (x->kind == FALLBACK_OMITTED || (x->kind == FALLBACK_NO_LEADER && n->leaderless)) continue;
        if (x->kind == FALLBACK_ELECTION && !never_knew_leader(n, x)) continue;
        const char *colon = x->nodes ? ": " : "";
        if (never_saw_leader(n, x) || (x->kind == FALLBACK_NO_LEADER && !n->drawn))
            result_note(&j->out, NOTE_GUESSED_ROLE, "%s%s%s", node_names_of(x->nodes).text, colon, x->text);
        else
            result_caveat(&j->out, "%s%s%s", node_names_of(x->nodes).text, colon, x->text);
    }
}

/* The reason is the same as for any check without evidence. */
static void judge_untested(struct judgement *j) {
    uint32_t count = j->run.started;
    if (j->tested || !count || !is_first_miss(j, NOTHING_CHECKED)) return;
    j->out.lacks_input = true;

    if (j->run.effective)
        detail_append(&j->out, "no operation tested %s", count == 1 ? "the fault" : "any of the faults");
    else if (count == 1)
        detail_append(&j->out, "the only fault had no effect");
    else
        detail_append(&j->out, "none of the %u faults had an effect", count);
    for (uint32_t i = 0; !j->run.effective && i < j->facts->history->faults_count; i++)
        j->is_reason[i] = j->tests[i] == NO_EFFECT;
    if (!j->run.effective) explain_reason(j);
}

static void describe_effects(struct judgement *j, uint32_t kinds) {
    const struct facts *f = j->facts;
    uint32_t idle = 0;
    for (uint32_t i = 0; i < f->history->faults_count; i++) idle += hits_idle_links(f, i);
    j->out.weakened = idle > 0;
    if (j->out.not_exercised) {
        if (f->nemeses.idle_remark) detail_append(&j->out, "; %s", f->nemeses.idle_remark);
    } else if (idle < j->run.started && (f->nemeses.optional || j->has_idle_kinds)) {
        detail_append(&j->out, "%u fault%s; %u kind%s took effect", j->run.started, plural(j->run.started), kinds,
                      plural(kinds));
    } else if (idle < j->run.started) {
        detail_append(&j->out, "%u fault%s of %u kind%s; every kind took effect%s", j->run.started,
                      plural(j->run.started), kinds, plural(kinds), idle ? ", apart from those of links" : "");
    } else {
        detail_append(&j->out, "%s", idle ? "only faults of links" : "the scenario has no faults");
    }
    if (idle && !f->service.messages.servers)
        detail_append(&j->out, "; the nodes sent each other no messages, so no fault of a link could affect them");
    else if (idle && f->nemeses.idle_links_ok)
        result_caveat(&j->out,
                      "faults between nodes cut nothing: the nodes sent messages only to clients and services");
}

/* This can explain why something was not tested. A valid run gets a note instead, if the nemesis had more to do. */
static void name_unfinished(struct judgement *j) {
    const struct nemesis_log *log = &j->facts->nemeses.log;
    for (size_t i = 0; j->out.not_exercised && i < log->nemeses_count; i++)
        if (log->nemeses[i].waits_at)
            detail_append(&j->out, "; when the run ended, nemesis %zu was at %s", i + 1, log->nemeses[i].waits_at);
}

static void name_faults(struct judgement *j, enum fault_test test) {
    const struct history *h = j->facts->history;
    struct buffer names = {};
    uint32_t count = 0;
    for (uint32_t i = 0; i < h->faults_count; i++)
        if (j->tests[i] == test && !j->is_reason[i] && count++ < FAULTS_NAMED_MAX)
            buffer_printf(&names, "%s%s at %.1f s", names.size ? ", " : "", history_text(h, h->faults[i].name),
                          ns_to_seconds(h->faults[i].start_ns));
    if (!count) return;
    if (count > FAULTS_NAMED_MAX) buffer_printf(&names, " and others");
    if (test == BY_INVARIANTS) {
        result_caveat(&j->out, "only the invariants were checked after %s", (char *)names.data);
    } else {
        buffer_printf(&names, ": %s", why_left_out[test]);
        if (test == TOO_LATE || test == NODES_IDLE) buffer_printf(&names, "; %s", cure_of_short_run(j->facts));
        result_left_out(&j->out, count, test == NO_MESSAGES ? "faults between nodes" : "faults", (char *)names.data);
    }
    buffer_free(&names);
}

static void name_unused_faults(struct judgement *j) {
    const struct nemesis_log *log = &j->facts->nemeses.log;
    if (!log->unused) return;
    char *why = xformat("%s: built, but never started", log->unused);
    result_left_out(&j->out, log->unused_count, "kinds of fault", why);
    free(why);
}

/*| @term faults [checks/automatic-checks]
 *| Checks that the [faults had an effect](checks.md#whether-the-run-tested-anything). It is never invalid.
 *|
 *| The check requires all of the following, and is not exercised otherwise:
 *|
 *| - Each step was completed. A step is an event of a `timeline`, or an operator's procedure such as a rolling
 *|   restart.
 *| - harrow performed all of an experiment, including its probes.
 *| - Each kind of fault that started had an effect. Faults with the same name are of one kind.
 *| - Each nemesis that has faults had an effect, completed a step, or asked for a leadership transfer.
 *| - Each node that had a twin had one with an effect. One twin is no evidence for another.
 *| - If harrow added spare slots for a function, that function asked for a membership change, and tried to fill each
 *|   spare slot that it selected. This does not apply if the scenario declares `spares`.
 *| - harrow knew [which service](applications.md#leaders-among-services) a role such as `"leader"` refers to.
 *| - If the scenario selects leaders or followers among several nodes, harrow saw one of them lead at some time.
 *| - Some fault was tested. This is required if the history contains any fault, or if the scenario has a nemesis and
 *|   no expectation was stated.
 *|
 *| A fault is tested if it had an effect, and a request that was sent after its start was served. If the scenario
 *| lists its `operations`, as a shrunk scenario does, it is enough that the simulator checked the invariants after
 *| the effect. A full disk also has an effect if a node sees it and exits by itself during the fault, even if no
 *| write has failed.
 *|
 *| Node programs may send each other no messages at all. In that case, a fault that hits only links between nodes
 *| counts as having an effect. Such a fault is tested if the programs send no messages to services either, or if the
 *| target has `idle_links=ok`. For any other fault that hits nodes which are not destroyed, one of those nodes must
 *| serve the request.
 *|
 *| The result also names what harrow did in place of what the scenario asked for: for example, the nodes that it
 *| took for an unknown leader, and the nodes on which a fault failed.
 *|
 *| There are these exceptions:
 *|
 *| - A kind of fault that was built, but was neither started nor given to a schedule, is reported as left out.
 *| - Faults that `--without` skips belong to no kind and are not tested. Nothing is required of their nemesis or its
 *|   steps.
 *| - In a scenario that a hunt has generated, a nemesis without an effect is only reported as left out. A kind of
 *|   fault without an effect is also left out, with a note, if another fault was tested.
 *| - A nemesis of [`anything {}`](hunts.md#generated-faults) needs no effect either. Its faults belong to no kind if
 *|   they had none.
 *| - In both cases, a twin without an effect is only reported.
 *| - No leader is required if the `shape` says that there is none, or if a role is only the default of a fault, as in
 *|   `partition.bridge()`. Nor is one required of a target without `leader` or `status`, but the run gets a note. */
struct check_result faults_check(const struct facts *f) {
    struct judgement j = {f, xcalloc(f->history->faults_count + 1u, sizeof *j.tests),
                          xcalloc(f->history->faults_count + 1u, sizeof *j.is_reason),
                          xcalloc(f->nemeses.log.nemeses_count + 1, sizeof *j.nemeses),
                          .out = check_result_new("faults", VERDICT_UNKNOWN, "%s", "")};
    gather_evidence(&j);
    assert(j.tested <= j.run.started && j.run.started + j.run.skipped == f->history->faults_count);
    judge_omissions(&j);
    judge_spares(&j);
    judge_steps(&j);
    judge_whole_run(&j);
    uint32_t kinds = judge_kinds(&j), idle_nemeses = judge_nemeses(&j);
    explain_reason(&j);
    judge_twins(&j);
    judge_selections(&j);
    judge_untested(&j);

    describe_effects(&j, kinds);
    name_unfinished(&j);
    name_fallbacks(&j);
    if (!j.out.not_exercised)
        result_left_out(&j.out, mask_count(f->nemeses.twinned & ~f->nemeses.proven_twins), "twins", "no effect");
    for (enum fault_test test = BY_INVARIANTS; test < FAULT_TESTS; test++) name_faults(&j, test);
    result_left_out(&j.out, idle_nemeses, "schedules of faults", "generated, but without an effect in this run");
    result_left_out(&j.out, f->nemeses.log.parts_waiting, "parts of a staggered fault",
                    "the main phase ended before they began");
    name_unused_faults(&j);
    j.out.is_note = !f->history->faults_count; /* judge_whole_run has objected if the scenario wanted one */
    if (j.out.not_exercised)
        result_judged(&j.out, j.tested, "faults");
    else
        result_pass(&j.out, JUDGED(j.tested, "faults"));
    result_require_evidence(&j.out);
    assert(j.out.verdict != VERDICT_INVALID);
    free(j.tests);
    free(j.is_reason);
    free(j.nemeses);
    return j.out;
}

/*| @term crashes [checks/automatic-checks]
 *| Reports that harrow skipped crashes that an in-memory target could not survive. It is never invalid.
 *|
 *| Some targets, such as `vr:disk=none`, keep their state only in memory, so they cannot survive the crash of a
 *| majority. harrow therefore skips any crash that would leave half or more of the nodes down or recovering, and
 *| this check reports the skipped crashes. If a fault such as `process.kill("all")` asks for more than a minority at
 *| once, the check is not exercised, because harrow did not run the test that you wrote. This does not apply if a
 *| hunt generated the scenario or its faults. */

/* A drawn scenario asks for any crash, whatever the target. A written one was meant to test what it says. */
struct check_result crashes_check(const struct facts *f) {
    const struct nemesis_facts *n = &f->nemeses;
    if (!n->crashes_spared) return NOTHING_TO_REPORT;
    bool untested = n->crash_too_wide && !n->drawn && !n->optional;
    struct check_result out = check_note(
        "crashes",
        "%s loses a node's state in a crash, so at most %u of %u nodes may be down or recovering; %u "
        "fault%s spared nodes",
        n->target, f->nodes - quorum_size(f->nodes, 0), f->nodes, n->crashes_spared, plural(n->crashes_spared));
    if (!untested) return as_weakened(out);
    out.verdict = VERDICT_UNKNOWN;
    out.reason = "the scenario crashes more nodes than the target tolerates";
    out.not_exercised = true;
    result_exercise(&out, "a crash of more than a minority", false); /* no other seed can make up for it */
    return out;
}
