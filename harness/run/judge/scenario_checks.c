/* Runs the checks that a scenario lists. A check may ask for more than the system promises, so a violated check runs
 * again against the actual promise. If the system violates its promise too, harrow reports that violation. */
#include "harness/run/judge/judge.h"

#include "base/clock.h"
#include "checkers/work_clock.h"
#include "harness/run/judge/service/service.h"
#include "history/reads.h"

bool is_timed_check(const struct scenario_check *k) {
    return k->kind == CHECK_SERVICE && service_has(&k->service, TRAIT_NEEDS_MACHINE);
}

bool is_lua_check(const struct scenario_check *k) {
    return k->kind == CHECK_LUA || k->kind == CHECK_MODEL;
}

const char *scenario_check_model(const struct scenario_check *k, const struct history *h) {
    if (!k || (k->kind != CHECK_LINEARIZABLE && k->kind != CHECK_NAMED)) return nullptr;
    if (k->model && *k->model) return k->model;
    return model_for(h) ? model_name(model_for(h)) : nullptr;
}

/* Returns the option that follows from the target's promises, unless the scenario has set it; or "". */
static const char *promised_option(const char *model, bool has_weak_reads) {
    bool applies = checker_find(model) == checker_find("watch") && !strstr(model, ":current_lists=");
    return applies && !has_weak_reads ? ":current_lists=yes" : "";
}

struct run_models scenario_checks_models(const struct scenario_check *checks, size_t count, bool has_weak_reads,
                                         struct history *h) {
    struct run_models out = {};
    for (size_t i = 0; i < count; i++) {
        const struct scenario_check *k = &checks[i];
        const char *model = scenario_check_model(k, h);
        if (!model) continue;
        if (out.count == RUN_MODELS_MAX) return (struct run_models){}; /* a part would give another verdict */
        bool is_set = k->kind == CHECK_LINEARIZABLE && strcmp(model, "set") == 0; /* --model set is Jepsen's */
        char *name = xformat("%s%s", is_set ? "linearizable-set" : model, promised_option(model, has_weak_reads));
        out.all[out.count++] =
            (struct run_model){history_intern(h, name), k->consistency ? history_intern(h, k->consistency) : NO_STRING};
        free(name);
    }
    return out;
}

static bool is_latency_check(const struct scenario_check *k) {
    return k->kind == CHECK_SERVICE && k->service.kind == SERVICE_LATENCY;
}

/*| @term borderline-histories [checks/check-details]
 *| How the [models](models.md) decide unusual histories.
 *|
 *| Equal times. Events in the same nanosecond are concurrent, unless they all belong to one client process.
 *|
 *| The unit of time. If a file's times could be either nanoseconds or Unix timestamps in a larger unit, harrow
 *| checks both. The verdict is unknown if the two results differ.
 *|
 *| A false mismatch. Models ignore a failed `cas` that does not report the value it found, so a store that refuses
 *| every `cas` would pass. The verdict is therefore unknown if a `cas` reports "mismatch" although its key certainly
 *| held the expected value. If the model or the target allows stale reads, the `cas` may have seen an old value, so
 *| this rule applies only if no `cas` in the history succeeded.
 *|
 *| Unread changes. In `append` and `counter`, a successful change after the last read makes a run of harrow unknown.
 *| An imported file is valid with a remark, unless no read follows any of its changes.
 *|
 *| Counters. `counter` also checks that the difference between two reads is possible. Without `--model`,
 *| `harrow check` also applies `g-counter` or `pn-counter` to a counter that has final reads.
 *|
 *| Unknown outcomes. An `enqueue` with an unknown outcome took effect if its element was dequeued. In the models for
 *| transactions, a `cas` with an unknown outcome counts as failed if nobody wrote the value that it expected.
 *|
 *| Session guarantees as `--consistency`. `PRAM`, `read-your-writes`, `monotonic-reads`, `monotonic-writes` and
 *| `writes-follow-reads` are valid if the history is sequentially consistent. They are invalid only with
 *| `duplicate-elements`, `garbage-read` or `torn-writes`.
 *|
 *| Missing accounts. If `bank` has the option `total`, and reads have no argument, the balances of each read must
 *| add up to `total` even if an account is missing from them. */
static struct check_result linearizable_check(const struct history *h, const char *model_name,
                                              const struct check_options *o) {
    bool named = model_name && *model_name;
    const struct model *m = named ? model_find(model_name) : model_for(h);
    if (!m && named)
        return check_result_new("linearizable", VERDICT_UNKNOWN, "there is no model \"%s\"; `harrow models` lists them",
                                model_name);
    if (!m)
        return check_result_new("linearizable", VERDICT_UNKNOWN,
                                "no built-in model supports all operations of this history; choose another check, or "
                                "write a model in Lua");
    struct check_result out;
    if (result_refuse_json(h, "linearizable", &out)) return out;
    check_linearizable(h, m, o, &out);
    result_require_reads(h, o, &out);
    return out;
}

static void run_named_check(const struct facts *f, const struct history *h, const struct scenario_check *k,
                            struct check_options o, struct check_result *out) {
    const struct checker *c = checker_find(k->model);
    /* The loader has checked the options. Parsing only interns their values in the history. */
    (void)model_options_parse(c, k->model, (struct history *)f->history, &o, nullptr);
    if (k->consistency) o.consistency = k->consistency;

    /* A model ignores an option that it lacks. If the scenario gives this one, too, the first counts. */
    char *settings =
        xformat("%s%s%s", o.settings ? o.settings : "", f->setup.store.compacted ? ":self_compacts=yes" : "",
                promised_option(k->model, target_has_weak_reads(&f->setup.target)));
    if (*settings) o.settings = settings;
    checker_check(c, h, &o, out);
    free(settings);
}

/* Runs the check on `h`, which may be a modified copy of the run's history. Timed checks always use the original. */
static void scenario_check_run(const struct judge *j, const struct history *h, const struct scenario_check *k,
                               struct check_result *out) {
    *out = (struct check_result){.verdict = VERDICT_UNKNOWN};
    struct check_options o = j->limits;
    /* Only reads show that writes survived a fault. But shrinking removes them if another check shows the failure. */
    o.needs_reads = h->faults_count && !j->facts->setup.lists_operations;
    o.stale_refusals = j->facts->setup.target.stale_reads;
    checks_watch_interrupts(j->interrupts);
    switch (k->kind) {
    case CHECK_LINEARIZABLE: *out = linearizable_check(h, k->model, &o); break;
    case CHECK_SERVICE:
        service_judge(j->facts, &k->service, out);
        out->lacks_input = out->not_exercised;
        break;
    case CHECK_LUA:
        if (k->program.argv)
            script_check_program(k->name, &k->program, h, j->interrupts, out);
        else
            script_check(j->script, k->lua_index, h, out);
        break;
    case CHECK_MODEL: script_check_model(j->script, k->lua_index, h, &o, out); break;
    case CHECK_NAMED: run_named_check(j->facts, h, k, o, out); break;
    }
    if (checks_end_watch() && out->verdict == VERDICT_UNKNOWN) {
        free(out->detail);
        out->detail = xstrdup("interrupted before it reached a verdict");
        out->not_exercised = false;
    }
    if (!out->name) out->name = xstrdup(k->name ? k->name : "check");
    if (!out->detail) out->detail = xstrdup("");
}

static bool may_be_stale(const struct history *h, uint32_t op) {
    return !h->final_phase[op] && operation_is_read(h, op);
}

/* Returns a copy of the history in which the writes just before the final reads have an unknown outcome.
 *
 * A final read may be stale by FINAL_READ_AGE_NS. So it may miss a write from 0.5 s earlier, which an unknown
 * outcome allows. A write from 5 s earlier stays acknowledged, and counts as lost if the read misses it. */
static struct history with_recent_writes_open(const struct history *h, struct arena *a) {
    struct history out = *h;
    uint32_t final = 0;
    out.status = arena_copy(a, h->status, h->count * sizeof *h->status);
    while (final < h->count && !(h->final_phase[final] && operation_is_read(h, final))) final++;
    for (uint32_t op = 0; op < h->count && final < h->count; op++) {
        bool writes = h->status[op] == OP_OK && h->f[op] < OP_CUSTOM && !operation_is_read(h, op);
        if (writes && h->complete_ns[op] + FINAL_READ_AGE_NS > h->invoke_ns[final]) out.status[op] = OP_INFO;
    }
    return out;
}

/* Returns a copy of the history in which all possibly stale reads have failed. Operations keep their numbers. */
static struct history without_stale_reads(const struct history *h, struct arena *a) {
    struct history out = *h;
    out.status = arena_copy(a, h->status, h->count * sizeof *h->status);
    for (uint32_t op = 0; op < h->count; op++)
        if (may_be_stale(h, op)) out.status[op] = OP_FAIL;
    return out;
}

static void *reorder_column(const void *column, size_t size, const uint32_t *order, uint32_t count, struct arena *a) {
    char *out = arena_alloc(a, count * size);
    for (uint32_t i = 0; i < count; i++) memcpy(out + i * size, (const char *)column + order[i] * size, size);
    return out;
}

/* Returns a copy of the history in which each possibly stale read began at time 0, in its own process. Such a read may
 * return any earlier state, but only a state that existed. Sets order[i] to the old number of operation i.
 *
 * For example, 1 and then 2 are written, and a later read returns 1. Since the read now overlaps both writes, it can
 * take effect between them. Its end stays, so it still cannot return a value that was written only afterwards. */
static struct history with_early_reads(const struct history *h, uint32_t *order, struct arena *a) {
    struct history out = *h;
    uint32_t reads = 0, processes = 0;
    for (uint32_t op = 0; op < h->count; op++) {
        if (may_be_stale(h, op)) order[reads++] = op;
        if (h->process[op] >= processes) processes = h->process[op] + 1;
    }
    for (uint32_t op = 0, next = reads; op < h->count; op++)
        if (!may_be_stale(h, op)) order[next++] = op;
#define REORDER(column) out.column = reorder_column(h->column, sizeof *h->column, order, h->count, a)
    REORDER(process);
    REORDER(node);
    REORDER(f);
    REORDER(status);
    REORDER(key);
    REORDER(argument);
    REORDER(result);
    REORDER(intended_ns);
    REORDER(invoke_ns);
    REORDER(complete_ns);
    REORDER(error);
    REORDER(error_kind);
    REORDER(final_phase);
    REORDER(extra);
#undef REORDER
    for (uint32_t i = 0; i < reads; i++) {
        out.process[i] = processes + i;
        out.intended_ns[i] = out.invoke_ns[i] = 0;
    }
    return out;
}

/* Rewrites the result with the real operations, since it shows the times and processes of with_early_reads. */
static void restore_operations(const struct history *h, const uint32_t *order, struct check_result *c) {
    struct buffer text = {};
    for (uint32_t i = 0; i < c->ops_count; i++) c->ops[i] = order[c->ops[i]];
    if (c->ops_count) qsort(c->ops, c->ops_count, sizeof *c->ops, order_u32);
    check_print_ops(h, c->ops, c->ops_count, &text);
    buffer_append(&text, "", 1);
    free(c->detail);
    free(c->explanation);
    picture_free(c->picture);
    c->detail = xstrdup("a read returned a state that the system never had, not even earlier");
    c->explanation = (char *)text.data;
    c->picture = nullptr;
    c->table_line = 0;
    result_cause(c, CAUSE_IMPOSSIBLE_STATE, "");
}

static void check_with_early_reads(const struct judge *j, const struct history *h, const struct scenario_check *k,
                                   struct check_result *out) {
    struct arena a = {};
    uint32_t *order = arena_alloc(&a, h->count * sizeof *order);
    struct history early = with_early_reads(h, order, &a);
    scenario_check_run(j, &early, k, out);
    if (out->verdict == VERDICT_INVALID) restore_operations(j->facts->history, order, out);
    arena_free(&a);
}

/* The result describes `judged`, so it must say how that differs from the run's history. */
static void note_excused_operations(const struct history *h, const struct history *judged, struct check_result *out) {
    uint32_t reads = 0, writes = 0;
    for (uint32_t op = 0; op < h->count; op++) {
        reads += h->status[op] == OP_OK && judged->status[op] == OP_FAIL;
        writes += h->status[op] == OP_OK && judged->status[op] == OP_INFO;
    }
    result_left_out(out, reads, "reads", "allowed to be stale");
    result_left_out(out, writes, "acknowledgements", "just before the final reads");
}

/* Runs the check up to three times, since fewer reads give a better explanation: first without stale reads, which finds
 * lost and conflicting writes; then with the reads of `found`; then with all reads. Returns true if `found` is a
 * violation even when reads may be stale.
 *
 * A read changes no state, so leaving one out only removes a constraint. A violation among fewer reads is therefore
 * one of the whole history, and only a history that passes needs the next step. */
static bool check_with_stale_reads(const struct judge *j, const struct scenario_check *k,
                                   const struct check_result *found, struct check_result *out) {
    struct arena a = {};
    struct history all = with_recent_writes_open(j->facts->history, &a), some = without_stale_reads(&all, &a);
    bool confirmed = false;
    scenario_check_run(j, &some, k, out);
    if (out->verdict == VERDICT_INVALID) {
        note_excused_operations(j->facts->history, &some, out);
    } else {
        for (uint32_t i = 0; i < found->ops_count; i++) some.status[found->ops[i]] = all.status[found->ops[i]];
        check_result_free(out);
        check_with_early_reads(j, &some, k, out);
        confirmed = out->verdict == VERDICT_INVALID;
    }
    if (out->verdict != VERDICT_INVALID) {
        check_result_free(out);
        check_with_early_reads(j, &all, k, out);
    }
    arena_free(&a);
    return confirmed;
}

/* Notes that the system does not promise what was violated, and makes the verdict unknown. The verdict stays invalid if
 * a setting weakened the promise, because a user who chooses that setting wants to see what breaks. */
static void note_unpromised(const struct target_facts *t, const char *model, const struct check_result *promised,
                            struct check_result *out) {
    bool weakened = t->reads_weakened || (model && t->transactions_weakened);
    detail_append(out, " (%s %s promises: ",
                  weakened ? "these settings weaken what" : "unknown instead of invalid: the check asks for more than",
                  t->title);
    if (t->stale_reads) detail_append(out, "its reads may be stale%s", model ? " and " : "");
    if (model) detail_append(out, "its transactions are %s", model);
    if (promised->verdict == VERDICT_VALID)
        detail_append(out, "; that explains this violation, and the check found no other)");
    else
        detail_append(out, "; whether that explains this violation is unknown: %s)", promised->detail);
    if (weakened) return;
    out->verdict = VERDICT_UNKNOWN;
    out->reason = "a check asks for more than the target promises";
}

/* Makes the verdict on the promises that of the check. */
static void settle_for_promises(const struct target_facts *t, const char *model, struct check_result *promised,
                                struct check_result *out) {
    struct check_result found = *out;
    *out = *promised;
    *promised = found;
    out->weakened = true;
    detail_append(out, " (checked against what %s promises: %s%s%s)", t->title, t->stale_reads ? "stale reads" : "",
                  t->stale_reads && model ? " and " : "", model ? model : "");
}

/* Replaces a violation of real time with the verdict on sequential consistency. Returns false if no checker for that
 * knows the operations. */
static bool check_sequential(const struct judge *j, const struct scenario_check *k, struct check_result *out) {
    struct scenario_check sequential = {.kind = CHECK_NAMED, .model = k->model, .consistency = "sequential"};
    if (k->kind == CHECK_LINEARIZABLE || (k->kind == CHECK_NAMED && checker_find(k->model) == checker_find("append"))) {
        uint32_t functions = 0;
        for (uint32_t op = 0; op < j->facts->history->count; op++)
            functions |= 1u << (j->facts->history->f[op] < OP_CUSTOM ? j->facts->history->f[op] : OP_CUSTOM);
        bool registers = !(functions & ~(1u << OP_READ | 1u << OP_WRITE | 1u << OP_CAS | 1u << OP_DELETE));
        if (!registers && functions & ~(1u << OP_READ | 1u << OP_APPEND)) return false;
        sequential.model = registers ? "rw-register" : "list-append";
    } else if (k->kind != CHECK_NAMED || !checker_find(k->model)->takes_consistency) {
        return false;
    }
    check_result_free(out);
    scenario_check_run(j, j->facts->history, &sequential, out);
    free(out->name);
    out->name = xstrdup("sequential");
    out->weakened = true;
    detail_append(out, " (checked as sequential, which is what %s promises)", j->facts->setup.target.title);
    return true;
}

/* Corrects the result of a check that asks for more than the target promises. */
static void promises_review(const struct judge *j, const struct scenario_check *k, struct check_result *out) {
    const struct target_facts *t = &j->facts->setup.target;
    if (k->kind != CHECK_LINEARIZABLE && k->kind != CHECK_MODEL && k->kind != CHECK_NAMED) return;
    bool of_transactions = k->kind == CHECK_NAMED && checker_find(k->model)->takes_consistency;
    const char *model = of_transactions ? t->transactions : nullptr;
    if (out->verdict == VERDICT_VALID && t->session_order)
        detail_append(out, " (%s promises only sequential consistency)", j->facts->setup.target.title);
    if (out->verdict != VERDICT_INVALID || (!t->stale_reads && !model)) return;
    struct scenario_check weaker = *k;
    struct check_result promised;
    if (model) weaker.consistency = model;
    bool confirmed = false;
    if (t->stale_reads)
        confirmed = check_with_stale_reads(j, &weaker, out, &promised);
    else
        scenario_check_run(j, j->facts->history, &weaker, &promised);
    if (promised.verdict != VERDICT_INVALID && t->owes_only_promises && !t->reads_weakened && !t->session_order) {
        settle_for_promises(t, model, &promised, out);
    } else if (promised.verdict != VERDICT_INVALID) {
        if (!t->session_order || !check_sequential(j, k, out)) note_unpromised(t, model, &promised, out);
    } else if (!confirmed) {
        struct check_result found = *out;
        *out = promised;
        promised = found;
    }
    check_result_free(&promised);
}

/* Names the violation of a check that has only one rule, or whose rules are the user's. */
static void name_cause(const struct history *h, const struct scenario_check *k, struct check_result *out) {
    if (out->ops_count && !scenario_check_traits(k)) {
        uint32_t last = out->ops[0];
        for (const uint32_t *op = out->ops; op < out->ops + out->ops_count; op++)
            if (h->status[*op] == OP_OK && (h->status[last] != OP_OK || h->complete_ns[*op] > h->complete_ns[last]))
                last = *op;
        result_cause(out, CAUSE_IMPOSSIBLE_RESULT, history_function_name(h, h->f[last]));
    }
}

static void note_unreachable_limit(const struct judge *j, uint64_t limit_ns, struct check_result *out) {
    if (j->tolerates_slowness && !j->facts->nemeses.log.nemeses_count) return; /* a sweep shortens such runs */
    if (!limit_ns || limit_ns < j->facts->setup.time_ns || out->verdict == VERDICT_INVALID) return;
    if (limit_ns < j->facts->setup.scenario_time_ns) { /* the limit suits the scenario, and --time has cut that short */
        result_caveat(out, "the run was shorter than this limit");
        return;
    }
    result_note(out, NOTE_UNREACHABLE_LIMIT,
                "a run of %g s cannot exceed a limit of %g seconds; write %g if you meant milliseconds",
                ns_to_seconds(j->facts->setup.time_ns), ns_to_seconds(limit_ns), (double)limit_ns / 1e12);
}

/* The simulated kernel charges a real program no time for its work, so its speed shows only what it waits for. */
static void name_assumed_times(const struct facts *f, const struct scenario_check *k, struct check_result *out) {
    const struct settings_facts *s = &f->setup.settings;
    bool is_of_speed = is_latency_check(k) || (k->kind == CHECK_SERVICE && k->service.kind == SERVICE_THROUGHPUT);
    if (!is_of_speed || !out->measured.unit || f->setup.target.bundled || f->setup.machine.real_time) return;
    if (!s->sync_max_ns && s->sync_ns) return; /* older facts lack it */

    char links[64] = "the regions' round trips";
    if (!f->service.regions.count) snprintf(links, sizeof links, "links of %g ms", (double)s->latency_ns / 1e6);
    result_caveat(
        out, "CPU time is not modelled: this assumes %s and syncs of up to %g ms; for a capacity, use --world local",
        links, (double)s->sync_max_ns / 1e6);
}

static void note_closed_loop(const struct judge *j, const struct scenario_check *k, struct check_result *out) {
    if (!is_latency_check(k) || !(j->facts->history->loops & LOOP_CLOSED)) return;
    for (const struct scenario_check *before = j->facts->setup.checks; before < k; before++)
        if (is_latency_check(before)) return;
    if (j->facts->history->loops & LOOP_OPEN)
        result_note(out, NOTE_CLOSED_LOOP,
                    "a part of the load is a closed loop, and the latencies of that part hide stalls");
    else
        result_note(out, NOTE_CLOSED_LOOP,
                    "the load is a closed loop, so its latencies hide stalls; give it a `rate` or use gen.rate");
}

static struct check_result stored_result(const struct setup_facts *s, const struct scenario_check *k) {
    size_t i = (size_t)(k - s->checks);
    if (i < s->lua_results_count && s->lua_results[i].name && s->lua_results[i].detail)
        return check_result_restore(&s->lua_results[i]);
    return check_result_new(k->name, VERDICT_UNKNOWN, "its result was not stored");
}

struct check_result scenario_check_judge(const struct judge *j, const struct scenario_check *k) {
    if (is_lua_check(k) && !j->script) return stored_result(&j->facts->setup, k);
    struct check_result out;
    scenario_check_run(j, j->facts->history, k, &out);
    promises_review(j, k, &out);
    note_unreachable_limit(j, k->service.limit_ns, &out);
    note_closed_loop(j, k, &out);
    name_assumed_times(j->facts, k, &out);
    if (out.verdict == VERDICT_INVALID && !*out.cause) name_cause(j->facts->history, k, &out);
    return out;
}

/* Adds the traits that depend on the options. With `per_fault`, later faults would have raised the limit. */
static uint32_t service_traits(const struct service_check *k) {
    return builtin_checks[k->kind].traits | (k->when == WHEN_ALWAYS ? 0 : TRAIT_NEEDS_SPEED) |
           (k->per_fault ? TRAIT_NEEDS_WHOLE_RUN : 0);
}

uint32_t scenario_check_traits(const struct scenario_check *k) {
    uint32_t of_time = TRAIT_NEEDS_MACHINE | TRAIT_NEEDS_ANSWERS | TRAIT_NEEDS_WHOLE_RUN;
    if (k->kind == CHECK_SERVICE) return service_traits(&k->service);
    if (k->kind == CHECK_LUA) return of_time | (k->of_service ? TRAIT_OF_SERVICE : 0); /* it may depend on time */
    return k->kind == CHECK_NAMED && checker_find(k->model)->depends_on_time ? of_time | TRAIT_OF_SERVICE : 0;
}

bool safety_is_violated(const struct judge *j) {
    const struct setup_facts *s = &j->facts->setup;
    bool invalid = false;
    if (s->findings[FINDING_WRONG_ANSWER].text) return false;
    for (size_t i = 0; !invalid && i < s->checks_count; i++) {
        const struct scenario_check *k = &s->checks[i];
        if (is_timed_check(k)) break;
        if (scenario_check_traits(k) || is_lua_check(k)) continue; /* Lua code may notice a second call */
        struct check_result result = scenario_check_judge(j, k);
        invalid = result.verdict == VERDICT_INVALID && !known_entries_of(j->facts, &result);
        check_result_free(&result);
    }
    return invalid;
}
