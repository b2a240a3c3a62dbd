/* Gathers the notes of a run (base/notes.h) from the target, the script, the world and the checks, and adds those that
 * need a view of the whole run. */
#include "harness/run/internal.h"

#include "base/secrets.h"
#include "harness/run/facts/collect.h"
#include "harness/run/judge/judge.h"
#include "harness/run/result/services.h"
#include "reports/reports.h"
#include "targets/image/image.h"

static void note_text(struct run_result *out, enum note_kind kind, const char *text) {
    notes_put(&out->notes, (struct note){kind, .text = text});
}

static const char *poor_size(const struct target *target, const struct shape *declared, uint32_t nodes) {
    if (target->maelstrom_workloads || target->services.count) return nullptr; /* most of them need no majority */
    struct quorums quorums = quorums_of_target(declared, &target->services, nodes, target_byzantine_max(target, nodes));
    if (nodes > 1 && !quorums_are_plain_majority(&quorums)) return nullptr;
    switch (nodes) {
    case 1: return "a cluster of 1 node cannot serve while that node is down; test fault tolerance with 3 or 5 nodes";
    case 2: return "a majority of 2 nodes needs both, so it survives no crash and no partition; use 3 or 5 nodes";
    case 4:
        return "a majority of 4 nodes survives only one crash, as with 3, and no split into halves; use 3 or 5 nodes";
    default: return nullptr;
    }
}

static void note_leak(struct run_result *out) {
    const json_t *leak = findings_first(out->findings, FINDING_NOT_REPEATABLE);
    struct buffer text = {};
    if (!leak) return;
    finding_describe(leak, &text);
    notes_printf(&out->notes, NOTE_NOT_REPEATABLE, "this run may not be repeatable: %s", (char *)text.data);
    buffer_free(&text);
}

/* The findings have the details, but only notes reach JUnit and the summaries. */
static void note_harmless_findings(struct run_result *out) {
    struct buffer calls = {};
    const json_t *finding;
    size_t i;
    json_array_foreach(out->findings, i, finding) {
        if (strcmp(json_text_at(finding, "kind"), history_finding_names[FINDING_UNSUPPORTED]) == 0)
            buffer_printf(&calls, "%s%s (%s)", calls.size ? "; " : "", json_text_at(finding, "what"),
                          json_text_at(finding, "program"));
    }
    if (calls.size)
        notes_printf(&out->notes, NOTE_UNSUPPORTED_CALLS, "%s: %s", note_rows[NOTE_UNSUPPORTED_CALLS].text,
                     buffer_text(&calls));
    buffer_free(&calls);
    if (findings_first(out->findings, FINDING_DELAYED)) notes_add(&out->notes, NOTE_DELAYED_THREADS);
}

/* A hunt need not say this about a drawn scenario, because other seeds pin the clients. */
static void note_unasked_minority(const struct runner *r, struct run_result *out) {
    const struct world_config *w = &r->scenario->world;
    bool pinned = w->clients_pinned || w->clients_stay_on_side;
    if (w->tests.enabled) return; /* harrow has no clients then */
    if (out->verdict == VERDICT_INVALID || r->scenario->lists_operations || (pinned && w->clients >= out->nodes))
        return;
    if ((r->scenario->drawn && !r->options->rundb) || !cut_off_needs_clients(r)) return;
    struct facts f;
    facts_collect(r, &f);
    bool left = clients_left_minorities(&f);
    facts_free(&f);
    if (left)
        notes_printf(&out->notes, NOTE_UNASKED_MINORITY, "%s; %s", note_rows[NOTE_UNASKED_MINORITY].text,
                     pinned ? "use a client for each node" : "try --set pinned=true");
}

static void note_idle_majority(const struct runner *r, struct run_result *out) {
    const struct cut_off_reads *x = &r->cut_off;
    if (out->verdict == VERDICT_INVALID || r->scenario->drawn || r->scenario->lists_operations) return;
    if (x->got_value && x->written && !x->could_be_stale) notes_add(&out->notes, NOTE_IDLE_MAJORITY);
}

static void note_images(const struct target *t, struct run_result *out) {
    const struct container_image *image;
    if (target_image(t, &image, nullptr) == 0 && image) note_text(out, NOTE_GUESSED_IMAGE, image->doubt);
    for (uint32_t i = 0; i < t->services.count; i++) note_images(&t->of_service[i], out);
}

static void note_byzantine_nodes(const struct runner *r, struct run_result *out) {
    uint32_t faulty = mask_count((out->byzantine | r->world->roster.dead) & first_nodes(out->nodes));
    if (!out->byzantine || faulty <= out->byzantine_max) return;
    const struct world_activity *a = &r->world->activity;
    const char *how = !a->liars ? "had a twin" : a->twins.faulty ? "lied or had a twin" : "lied";
    notes_printf(&out->notes, NOTE_BEYOND_FAULT_MODEL,
                 "the scenario exceeds the fault model: %u of %u nodes %s%s, and %s tolerates %u. A violation need "
                 "not be a bug",
                 faulty, out->nodes, how, faulty > mask_count(out->byzantine) ? " or were destroyed" : "",
                 r->target->name, out->byzantine_max);
}

static uint64_t promised_failover_ns(const struct runner *r, uint32_t nodes) {
    if (quorums_indispensable(&r->world->quorums, first_nodes(nodes))) return 0;
    return r->target->failover_ns ? r->target->failover_ns
                                  : shape_assumed_failover_ns(&r->declared.shape, r->target->file);
}

static void note_assumed_failover(const struct runner *r, struct run_result *out) {
    const struct scenario *s = r->scenario;
    bool is_used = false;
    for (size_t i = 0; i < s->checks_count; i++)
        is_used |= s->checks[i].kind == CHECK_SERVICE && service_rests_on_assumed_failover(&s->checks[i].service);
    if (!is_used || !out->failover_ns || r->target->failover_ns) return;
    notes_printf(&out->notes, NOTE_ASSUMED_FAILOVER,
                 "the target file has no `failover`, so harrow allows %g s for one. `harrow target check` measures it, "
                 "and prints the line to add. If n1 is a primary that nothing replaces, add `required = { 1 }` to the "
                 "`shape` instead",
                 ns_to_seconds(out->failover_ns));
}

static void note_target(const struct runner *r, struct run_result *out) {
    for (size_t i = 0; third_party_warning(r->target->file, i); i++)
        note_text(out, NOTE_TARGET_FILE, third_party_warning(r->target->file, i));
    note_text(out, NOTE_TRIED_STEPS, run_steps_note(r->options));
    out->failover_ns = promised_failover_ns(r, out->nodes);
    note_assumed_failover(r, out);
    note_images(r->target, out);
    services_note(r->target, out);
    if (r->scenario->omits_cas) notes_add(&out->notes, NOTE_NO_CAS);
}

static void note_scenario(const struct runner *r, const struct attempt *a, struct run_result *out) {
    if (r->scenario->regression.is_weak) notes_add(&out->notes, NOTE_WEAK_TEST);
    note_byzantine_nodes(r, out);
    if (r->scenario->world.metrics.count && r->backend == BACKEND_SIMULATOR)
        note_text(out, NOTE_NO_METRICS,
                  "no metrics were recorded, because nodes inside the simulator have no metrics endpoint; add "
                  ":process=true to the target, or use --world local");
    for (size_t i = 0; i < a->notes_count; i++) note_text(out, NOTE_RESTARTED_RUN, a->notes[i].text);
    notes_extend(&out->notes, script_notes(r->script));
    note_unasked_minority(r, out);
    note_idle_majority(r, out);
    if (r->scenario->nemeses) note_text(out, NOTE_CLUSTER_SIZE, poor_size(r->target, &r->declared.shape, out->nodes));
}

static void note_course(const struct runner *r, struct run_result *out) {
    notes_extend(&out->notes, &r->world->caveats.notes);
    if (r->world->no_fuse && !r->world->real_time) notes_add(&out->notes, NOTE_PLAIN_DISKS);
    if (r->world->real_time && secrets_exist() && out->verdict == VERDICT_INVALID && !r->options->keep_disks)
        notes_add(&out->notes, NOTE_SECRET_DISKS);
    if (r->halt == HALT_CERTAIN) notes_add(&out->notes, NOTE_NO_RECOVERY);
    if (recovery_cut_final_short(r->recovery)) notes_add(&out->notes, NOTE_FINAL_OPERATIONS_CUT);
    if (out->is_over_budget) notes_add(&out->notes, NOTE_OVER_BUDGET);
    early_checks_note(r, out);
    note_leak(out);
    note_harmless_findings(out);
    const char *why = latency_worthless(r->history, r->main_end_ns);
    if (why) notes_printf(&out->notes, NOTE_WORTHLESS_LATENCIES, "the latencies of this run are worthless: %s", why);
    texts_free();
}

/* A check's clause may not be clear by itself, so it gets the check's name. */
static void note_checks(struct run_result *out) {
    for (const struct check_result *c = out->checks; c < out->checks + out->checks_count; c++) {
        if (run_has_skipped(out, c)) continue;
        for (size_t i = 0; i < c->notes.count; i++) {
            struct note note = c->notes.items[i];
            bool is_clear = !note.is_in_check || strcmp(note.text, note_rows[note.kind].text) == 0;
            char *named = is_clear ? nullptr : xformat("%s: %s", c->name, note.text);
            if (named) note.text = named;
            notes_put(&out->notes, note);
            free(named);
        }
    }
}

void run_collect_notes(const struct runner *r, const struct attempt *a, struct run_result *out) {
    note_target(r, out);
    note_scenario(r, a, out);
    note_course(r, out);
    note_checks(out);
    if (r->scenario->drawn) notes_drop(&out->notes, NOTE_OF_SCENARIO);
}
