/* Adds to the result of a run what its user should know, although it does not decide the verdict. */
#include "harness/run/internal.h"

#include "harness/run/facts/collect.h"
#include "harness/run/judge/judge.h"
#include "harness/run/result/services.h"
#include "reports/reports.h"
#include "targets/image/image.h"

static const char *size_warning(const struct target *target, const struct shape *declared, uint32_t nodes) {
    if (target->maelstrom_workloads || target->services.count) return NULL; /* most of them need no majority */
    struct quorums quorums = quorums_of_target(declared, &target->services, nodes, target_byzantine_max(target, nodes));
    if (nodes > 1 && !quorums_are_plain_majority(&quorums)) return NULL;
    switch (nodes) {
    case 1: return "a cluster of 1 node cannot serve while that node is down; test fault tolerance with 3 or 5 nodes";
    case 2: return "a majority of 2 nodes needs both, so it survives no crash and no partition; use 3 or 5 nodes";
    case 4:
        return "a majority of 4 nodes survives only one crash, as with 3, and no split into halves; use 3 or 5 nodes";
    default: return NULL;
    }
}

const char *run_size_warning(const struct target *target, const struct world_config *w) {
    struct declared_shape declared = {0};
    int failed = declared_shape_open(&declared, target->file, target->spec, w->nodes - w->twins, w->spares - w->twins,
                                     &(struct error){""}); /* each run reports the error */
    const char *warning = failed ? NULL : size_warning(target, &declared.shape, w->nodes - w->spares);
    declared_shape_close(&declared);
    return warning;
}

static void warn_of_leak(struct run_result *out) {
    const json_t *leak = findings_first(out->findings, FINDING_NOT_REPEATABLE);
    struct buffer text = {0};
    if (!leak) return;
    buffer_printf(&text, "this run may not be repeatable: ");
    finding_describe(leak, &text);
    run_result_warn(out, (char *)text.data);
    buffer_free(&text);
}

static void warn_of_worthless_latencies(const struct runner *r, struct run_result *out) {
    const char *why = latency_worthless(r->history, r->main_end_ns);
    if (!why) return;
    run_result_warn(out, text_printf("the latencies of this run are worthless: %s", why));
    texts_free();
}

/* A hunt need not say this about a drawn scenario, because other seeds pin the clients. */
static void warn_of_unasked_minority(const struct runner *r, struct run_result *out) {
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
    if (!left) return;
    char *text = xformat("no client stayed with a node that was cut off, so a stale read there would go unseen; %s",
                         pinned ? "use a client for each node" : "try --set pinned=true");
    run_result_warn(out, text);
    free(text);
}

static void warn_of_idle_majority(const struct runner *r, struct run_result *out) {
    const struct cut_off_reads *x = &r->cut_off;
    if (out->verdict == VERDICT_INVALID || r->scenario->drawn || r->scenario->lists_operations) return;
    if (x->got_value && x->written && !x->could_be_stale)
        run_result_warn(out, "a node answered reads while it was cut off, but no write succeeded meanwhile, so a stale "
                             "read could go unseen; use more clients or a longer partition");
}

static void warn_of_images(const struct target *t, struct run_result *out) {
    const struct container_image *image;
    if (target_image(t, &image, NULL) == 0 && image) run_result_warn(out, image->doubt);
    for (uint32_t i = 0; i < t->services.count; i++) warn_of_images(&t->of_service[i], out);
}

static void warn_of_byzantine_nodes(const struct runner *r, struct run_result *out) {
    uint32_t faulty = mask_count((out->byzantine | r->world->roster.dead) & first_nodes(out->nodes));
    if (!out->byzantine || faulty <= out->byzantine_max) return;
    const struct world_activity *a = &r->world->activity;
    const char *how = !a->liars ? "had a twin" : a->twins.faulty ? "lied or had a twin" : "lied";
    run_result_warn(out, text_printf("the scenario exceeds the fault model: %u of %u nodes %s%s, and %s "
                                     "tolerates %u. A violation need not be a bug",
                                     faulty, out->nodes, how,
                                     faulty > mask_count(out->byzantine) ? " or were destroyed" : "", r->target->name,
                                     out->byzantine_max));
    texts_free();
}

static uint64_t promised_failover_ns(const struct runner *r, uint32_t nodes) {
    if (quorums_indispensable(&r->world->quorums, first_nodes(nodes))) return 0;
    return r->target->failover_ns ? r->target->failover_ns
                                  : shape_assumed_failover_ns(&r->declared.shape, r->target->file);
}

/* A run's check has the details, but a hunt or a suite shows only this. */
static void warn_of_assumed_failover(const struct runner *r, struct run_result *out) {
    const struct scenario *s = r->scenario;
    bool is_used = false;
    for (size_t i = 0; i < s->checks_count; i++)
        is_used |= s->checks[i].kind == CHECK_SERVICE && service_rests_on_assumed_failover(&s->checks[i].service);
    if (!is_used || !out->failover_ns || r->target->failover_ns) return;
    run_result_warn(out, text_printf("the target file has no `failover`, so harrow allows %g s for one. `harrow target "
                                     "check` measures it, and prints the line to add. If n1 is a primary that nothing "
                                     "replaces, add `required = { 1 }` to the `shape` instead",
                                     ns_to_seconds(out->failover_ns)));
    texts_free();
}

static void warn_of_weak_test(const struct runner *r, struct run_result *out) {
    if (!r->scenario->regression.is_weak) return;
    run_result_warn(out, text_printf("%s is a weak regression test: after any change, it may pass although its bug is "
                                     "still there",
                                     r->options->scenario_name));
    texts_free();
}

void run_collect_warnings(const struct runner *r, const struct attempt *a, struct run_result *out) {
    const struct world *w = r->world;
    for (size_t i = 0; third_party_warning(r->target->file, i); i++)
        run_result_warn(out, third_party_warning(r->target->file, i));
    run_result_warn(out, run_steps_note(r->options));
    warn_of_weak_test(r, out);
    out->failover_ns = promised_failover_ns(r, out->nodes);
    warn_of_assumed_failover(r, out);
    warn_of_byzantine_nodes(r, out);
    warn_of_images(r->target, out);
    services_warn(r->target, out);
    if (r->scenario->world.metrics.count && r->backend == BACKEND_SIMULATOR)
        run_result_warn(out, "no metrics were recorded, because nodes inside the simulator have no metrics endpoint; "
                             "add :process=true to the target, or use --world local");
    if (r->scenario->omits_cas)
        run_result_warn(out, "the target has no `cas`, so the workload used only reads and writes");
    for (size_t i = 0; i < a->notes_count; i++) run_result_warn(out, a->notes[i].text);
    for (size_t i = 0; script_warning(r->script, i); i++) run_result_warn(out, script_warning(r->script, i));
    for (size_t i = 0; i < w->caveats.warnings_count; i++) run_result_warn(out, w->caveats.warnings[i]);
    if (w->no_fuse && !w->real_time)
        run_result_warn(out, "FUSE is missing, so the nodes had plain disks; with FUSE, this seed may run differently");
    if (r->halt == HALT_CERTAIN)
        run_result_warn(out,
                        "the run was invalid already, so harrow did not wait until the nodes serve and agree again");
    if (recovery_cut_final_short(r->recovery))
        run_result_warn(out, "harrow stopped the workload's final operations after two minutes in which they reached "
                             "no further key; the rest of them did not run");
    early_checks_warn(r, out);
    warn_of_unasked_minority(r, out);
    warn_of_idle_majority(r, out);
}

void run_add_own_warnings(const struct runner *r, struct run_result *out) {
    out->batch_warnings = json_array_size(out->warnings);
    warn_of_leak(out);
    warn_of_worthless_latencies(r, out);
    if (r->history->faults_count) run_result_warn(out, size_warning(r->target, &r->declared.shape, out->nodes));
}
