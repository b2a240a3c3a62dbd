/* The runner: loads the scenario, prepares the world, runs the phases, and judges and stores the result. It reuses the
 * world and the history, since a hunt makes thousands of runs a minute. The Lua state is new each time. */
#include "harness/run/internal.h"

#include <errno.h>
#include <sys/stat.h>

#include "base/clock.h"
#include "base/file.h"
#include "checkers/transactions/transactions.h"
#include "harness/run/command.h"
#include "harness/run/facts/collect.h"
#include "harness/run/judge/judge.h"
#include "harness/run/judge/results.h"
#include "harness/run/result/services.h"
#include "harness/worlds/cluster/cluster_world.h"
#include "harness/worlds/hosts/remote/remote.h"
#include "reports/reports.h"
#include "targets/image/image.h"
#include "targets/node/catalogue.h"
#include "targets/runtime/target_file.h"

static struct world *simulated_cluster(const struct world_config *c, struct world_caller caller, struct error *e) {
    return cluster_new(c, caller, simulated_host_new, e);
}

static struct world *local_cluster(const struct world_config *c, struct world_caller caller, struct error *e) {
    return cluster_new(c, caller, c->hosts.names ? remote_host_new : local_host_new, e);
}

static const struct world_maker sim_maker = {.make = sim_new, .reset = sim_reset};
static const struct world_maker simulated_maker = {.make = simulated_cluster}, local_maker = {.make = local_cluster};

static void watch_run(struct runner *r) {
    early_checks_step(r);
    early_stop_step(r);
    headroom_watch(r);
}

struct runner *runner_new_with_maker(const struct world_maker *maker) {
    struct runner *r = xcalloc(1, sizeof *r);
    r->maker = maker;
    r->maker_is_fixed = maker != &sim_maker;
    r->history = history_new();
    r->on_slice = watch_run;
    r->owed_since = service_owed_so_far;
    r->on_tick = record_progress;
    r->recovery = recovery_new(&early_judge);
    r->record = xcalloc(1, sizeof *r->record);
    r->early = xcalloc(1, sizeof *r->early);
    r->stop = xcalloc(1, sizeof *r->stop);
    r->headroom = xcalloc(1, sizeof *r->headroom);
    return r;
}

struct runner *runner_new(void) {
    return runner_new_with_maker(&sim_maker);
}

static void free_world(struct runner *r) {
    if (r->world) r->world->ops->free(r->world);
    r->world = NULL;
}

void runner_free(struct runner *r) {
    if (!r) return;
    free_world(r);
    history_free(r->history);
    loop_free(&r->loop);
    observed_free(&r->seen);
    recovery_free(r->recovery);
    free(r->record);
    free(r->early);
    free(r->stop);
    free(r->headroom);
    free(r->folder);
    free(r);
}

const struct history *runner_history(const struct runner *r) {
    return r->history;
}

const char *runner_folder(const struct runner *r) {
    return r->folder;
}

/* Returns what the world must support before the run starts. It refuses any other fault when that starts. */
static uint32_t certain_needs(const struct runner *r) {
    uint32_t skipped = r->options->without;
    if (skipped >> FAULT_KILL & 1) skipped |= FAULT_DROPS_NAMES | FAULT_MOVES;
    return r->scenario->certain_needs & ~skipped & ~(skipped >> FAULT_DISK & 1 ? FAULT_WHOLE_DISKS : 0);
}

/* The simulator of the bundled protocols captures packets and gives notes only while it traces. */
static void ignore_line(void *ctx, const char *line) {
}

static int prepare_world(struct runner *r, struct error *e) {
    struct world_config c = r->scenario->world;
    const struct run_options *o = r->options;
    c.target = r->maker == &sim_maker ? r->target->variant : r->target->spec;
    c.mutant = o->mutant ? o->mutant : "";
    c.seed = o->world_seed ? o->world_seed : o->seed;
    c.invariants = o->invariants;
    c.early_faults &= !r->only_starts;
    c.extra_clients = cut_off_reads_wanted(r) ? c.nodes : 0;
    c.idle_clients = last_calls_reserve(r, c.clients + c.extra_clients);
    c.extra_clients += c.idle_clients;
    c.clients += c.extra_clients;
    c.hosts = o->hosts;
    c.needs = r->scenario->needs;
    c.output = o->output;
    c.output.folder = r->folder;
    if (r->folder) c.output.pcap_folder = r->folder;
    c.output.pcap &= c.output.pcap_folder != NULL;
    struct world_caller caller = loop_caller(r);
    caller.observers = o->observers;
    bool needs_trace = r->maker == &sim_maker && (o->output.pcap || o->observers.note);
    if (needs_trace && !o->observers.trace) caller.observers.trace = ignore_line;
    if (r->world) r->world->caller = caller;
    if (r->world && r->maker->reset(r->world, &c, e)) {
        free_world(r);
        return -1;
    }
    if (!r->world) r->world = r->maker->make(&c, caller, e);
    if (!r->world) return -1;
    uint32_t missing = certain_needs(r) & ~r->world->capabilities & ~(1u << FAULT_MEMBERS | FAULT_CORRUPTION);
    if (!missing) return 0;
    return error_set(e, "%s needs %s, which the %s world does not support here; %s", o->scenario_name,
                     fault_capability(missing), o->world,
                     missing & FAULT_FUSE && r->world->no_fuse ? r->world->no_fuse : "see `harrow doctor`");
}

static int check_membership(const struct runner *r, struct error *e) {
    const struct target *t = r->target;
    bool changes = certain_needs(r) >> FAULT_MEMBERS & 1;
    if (t->changes_members || (!changes && r->scenario->world.spares == r->scenario->world.twins)) return 0;
    return error_set(e, "%s %s, but %s has a fixed membership: %s", r->options->scenario_name,
                     changes ? "changes the membership" : "has spare slots", t->name, t->why_fixed);
}

static int check_address_faults(const struct runner *r, struct error *e) {
    const struct run_options *o = r->options;
    uint32_t missing = certain_needs(r) & FAULT_DYNAMIC_NAMES & ~name_capabilities(r->target, &o->hosts);
    if (r->scenario->world.twins && !can_have_twins(r->target, &o->hosts)) missing = 1u << FAULT_TWIN;
    if (!missing) return 0;
    return error_set(e, "%s needs %s, so it cannot run with %s", o->scenario_name, fault_capability(missing),
                     o->hosts.names ? "--hosts" : r->target->name);
}

static int check_test_commands(const struct runner *r, struct error *e) {
    const struct run_options *o = r->options;
    if (!r->scenario->world.tests.enabled) return 0;
    if (!r->target->file)
        return error_set(e, "%s runs test commands, which %s does not have; name a target file with --target",
                         o->scenario_name, r->target->name);
    return o->hosts.names ? error_set(e, "test commands run on one machine; remove --hosts") : 0;
}

static int check_early_faults(const struct runner *r, struct error *e) {
    const struct target *t = r->target;
    const char *why = !r->scenario->world.early_faults               ? NULL
                      : r->scenario->world.tests.enabled             ? "test commands need a cluster that is ready"
                      : t->routed                                    ? "a node program must first answer `init`"
                      : t->file && third_party_has(t->file, "setup") ? "the target's `setup` must run undisturbed"
                                                                     : NULL;
    return why ? error_set(e, "%s: %s; remove wait_for_ready = false", r->options->scenario_name, why) : 0;
}

/* Refuses what needs packets or harrow's own nodes. */
static int check_node_program(const struct runner *r, struct error *e) {
    const struct run_options *o = r->options;
    const char *why = o->hosts.names     ? "its nodes run on one machine; remove --hosts"
                      : o->output.pcap   ? "its messages are not packets; remove --pcap, and see them with --trace"
                      : o->output.record ? "only bundled targets can be recorded; remove --record"
                      : *o->mutant       ? "only bundled targets have mutants; remove --mutant"
                      : certain_needs(r) & FAULT_LINK_FILTERS
                          ? "its messages are not packets, so a fault cannot have a `filter`"
                      : certain_needs(r) & FAULT_CORRUPTION
                          ? "its messages have no checksums, so network.corrupt and network.storm cannot be used"
                          : NULL;
    return why ? error_set(e, "%s is a node program: %s", r->target->name, why) : 0;
}

static int choose_target(struct runner *r, const char *spec, struct error *e) {
    r->target = target_get(spec, e);
    if (r->target) node_names_use(&r->target->services);
    const char *model = r->target ? r->target->promises.transactions : NULL;
    if (!model || !*model || consistency_known(model)) return model ? 0 : -1;
    return error_set(e, "%s: promises: there is no consistency model '%s'; `harrow models` lists them", r->target->spec,
                     model);
}

static int choose_world(struct runner *r, struct error *e) {
    const struct world_kind *kind = world_kind_find(r->options->world);
    if (!kind) return error_set(e, "there is no world \"%s\"; choose sim or local", r->options->world);
    if (*r->target->bin && r->target->runs_in_process && !kind->real_time)
        return error_set(
            e, "%s: another build of harrow cannot run inside the simulator; add :process=true or --world local",
            r->target->spec);
    const struct world_maker *maker = kind->real_time              ? &local_maker
                                      : r->target->runs_in_process ? &sim_maker
                                                                   : &simulated_maker;
    if (r->maker_is_fixed || r->maker == maker) return 0;
    free_world(r);
    r->maker = maker;
    return 0;
}

/* Creates the run's folder early, because node processes need it before they start. */
static int make_folder(struct runner *r, struct error *e) {
    char path[512];
    record_begin(r);
    if (r->record->failure.text[0]) return error_set(e, "%s", r->record->failure.text);
    if (!r->record->info.run)
        return error_set(e,
                         "the local world needs a run database, whose directory takes the data and logs of its nodes");
    if (rundb_run_folder(r->options->rundb, r->record->info.run, path, sizeof path, e)) return -1;
    char *absolute = realpath(path, NULL);
    r->folder = absolute ? absolute : xstrdup(path);
    return 0;
}

static int make_scratch_folder(struct runner *r, struct error *e) {
    const char *scratch = r->options->keeper->scratch;
    if (mkdir(scratch, 0777)) return error_set(e, "cannot make the directory %s: %s", scratch, strerror(errno));
    r->record->scratch = scratch;
    r->folder = xstrdup(scratch);
    return 0;
}

/* Refuses a workload with an operation that the target lacks. That operation would always fail and test nothing. */
static int check_workload(const struct runner *r, struct error *e) {
    if (scenario_needs_program(r->scenario) && !r->target->maelstrom_workloads)
        return error_set(e, "%s needs a node program, which %s is not; give one, as in --target ./node.py",
                         r->options->scenario_name, r->options->target);
    const struct generator *const generators[] = {r->scenario->workload, r->scenario->final_reads};
    for (size_t i = 0; i < 2; i++) {
        const struct generator *g = generators[i];
        uint32_t functions = g && g->ops->functions ? g->ops->functions(g) : 0;
        for (uint16_t f = 0; f < OP_CUSTOM; f++)
            if (functions & (1u << f) && loop_check_function(r, f, e)) return -1;
    }
    if (!r->scenario->ordered || !r->world->partial_order) return 0;
    return error_set(e,
                     "%s: %s does not put all changes into one order, so it lacks the ranges, revisions and leases "
                     "that this workload needs; use another target, such as raft",
                     r->options->scenario_name, r->options->target);
}

static int prepare_run(struct runner *r, struct error *e) {
    const struct run_options *o = r->options;
    if (choose_target(r, target_for_mutant(o->target, o->mutant), e) || choose_world(r, e)) return -1;
    r->script = run_load_script(o, e);
    if (!r->script) return -1;
    r->scenario = script_scenario(r->script);
    if (r->scenario->target != r->target && (choose_target(r, r->scenario->target->spec, e) || choose_world(r, e)))
        return -1;
    if (check_membership(r, e) || check_test_commands(r, e) || (r->target->routed && check_node_program(r, e)))
        return -1;
    const struct world_config *w = &r->scenario->world;
    if (check_early_faults(r, e) || third_party_check_size(r->target->file, w->nodes - w->spares, e)) return -1;
    if (check_address_faults(r, e) || services_check_scenario(&r->target->services, r->scenario, o->scenario_name, e))
        return -1;
    if (certain_needs(r) & FAULT_NEW_CLUSTER && o->hosts.names)
        return error_set(
            e, "%s restores one node's backup on all nodes, which harrow cannot do across hosts; remove --hosts",
            o->scenario_name);
    uint32_t clients = r->scenario->world.clients;
    if (clients == 0 || clients > SCENARIO_CLIENTS_MAX)
        return error_set(e, "%s: %u clients are not supported; use 1 to %u", o->scenario_name, clients,
                         SCENARIO_CLIENTS_MAX);
    if (declared_shape_open(&r->declared, r->target->file, r->target->spec, w->nodes - w->twins, w->spares - w->twins,
                            e))
        return -1;
    loop_reset(r, clients);
    r->time_ns = o->time_ns ? o->time_ns : r->scenario->time_ns;
    history_clear(r->history);
    r->history->clients = clients;
    bool has_scratch = o->keeper && !o->rundb && r->maker == &simulated_maker, may_store = o->rundb || has_scratch;
    r->history->keeps_tries =
        o->keeps_tries || o->measured || may_store || o->observers.on_log_line || checks_need_tries(r);
    r->history->keeps_parts = o->measured ? PARTS_OF_ALL : may_store ? PARTS_OF_SLOWEST : PARTS_OF_NONE;
    r->warmup_ns = o->measured && !o->warmup_ns ? UINT64_MAX : o->warmup_ns;
    bool has_folder = r->maker == &local_maker || ((r->maker == &simulated_maker || o->output.pcap) && o->rundb);
    if ((has_folder && make_folder(r, e)) || (has_scratch && make_scratch_folder(r, e))) return -1;
    if ((r->failed_start = prepare_world(r, e)) || check_workload(r, e)) return -1;
    loop_locate_clients(r);
    recovery_reset(r->recovery);
    r->main_end_ns = r->interrupted_ns = r->failed_fast_ns = r->stopped_ns = 0;
    r->shortage[0] = 0;
    *r->headroom = (struct headroom){0};
    injector_start(&r->injector, o, r->scenario, r->world, r->history);
    r->injector.forgets = r->target->forgets;
    r->injector.services = r->target->services;
    if (script_start(r->script, &r->injector.base, e) == 0) return 0;
    injector_heal(&r->injector);
    return -1;
}

/* Deletes the nodes' disks, which take most of a run's space and which no report needs. */
static void remove_disks(const struct runner *r) {
    static const char *const names[] = {"data", "disk", "disk.image"};
    for (uint32_t node = 0; node < r->scenario->world.nodes; node++) {
        for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
            char *path = xformat("%s/%s/%s", r->folder, node_name(node).text, names[i]);
            folder_remove(path);
            free(path);
        }
    }
}

static void clean_up_run(struct runner *r, bool failed) {
    if (r->world) r->world->discards_disks = !failed && !r->options->keep_disks;
    if (!r->maker->reset || r->options->output.pcap) free_world(r); /* which closes the captures */
    if (r->maker == &local_maker && !failed && !r->options->keep_disks) remove_disks(r);
    record_remove_scratch(r);
    injector_free(&r->injector);
    last_calls_free(&r->calls);
    declared_shape_close(&r->declared);
    script_free(r->script);
    r->script = NULL;
    r->scenario = NULL;
    r->options = NULL;
}

const char *run_size_warning(const struct target *target, uint32_t nodes) {
    if (target->maelstrom_workloads || target->services.count) return NULL; /* most of them need no majority */
    if (target_byzantine_max(target, nodes)) return NULL;                   /* its quorums are no majorities */
    switch (nodes) {
    case 1: return "a cluster of 1 node cannot serve while that node is down; test fault tolerance with 3 or 5 nodes";
    case 2: return "a majority of 2 nodes needs both, so it survives no crash and no partition; use 3 or 5 nodes";
    case 4:
        return "a majority of 4 nodes survives only one crash, as with 3, and no split into halves; use 3 or 5 nodes";
    default: return NULL;
    }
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

static void warn_of_twins(const struct runner *r, struct run_result *out) {
    uint32_t faulty = mask_count((out->byzantine | r->world->roster.dead) & first_nodes(out->nodes));
    if (!out->byzantine || faulty <= out->byzantine_max) return;
    run_result_warn(out,
                    text_printf("the scenario exceeds the fault model: %u of %u nodes had a twin%s, and %s "
                                "tolerates %u. A violation need not be a bug",
                                faulty, out->nodes, faulty > mask_count(out->byzantine) ? " or were destroyed" : "",
                                r->target->name, out->byzantine_max));
    texts_free();
}

static void warn_of_weak_test(const struct runner *r, struct run_result *out) {
    if (!r->scenario->regression.is_weak) return;
    run_result_warn(out, text_printf("%s is a weak regression test: after any change, it may pass although its bug is "
                                     "still there",
                                     r->options->scenario_name));
    texts_free();
}

/* These are stored with the run, and a batch of runs passes them on. */
static void collect_warnings(const struct runner *r, struct run_result *out) {
    const struct world *w = r->world;
    for (size_t i = 0; third_party_warning(r->target->file, i); i++)
        run_result_warn(out, third_party_warning(r->target->file, i));
    warn_of_weak_test(r, out);
    warn_of_twins(r, out);
    warn_of_images(r->target, out);
    services_warn(r->target, out);
    if (r->scenario->world.metrics.count && r->maker == &sim_maker)
        run_result_warn(out, "no metrics were recorded, because nodes inside the simulator have no metrics endpoint; "
                             "add :process=true to the target, or use --world local");
    if (r->scenario->omits_cas)
        run_result_warn(out, "the target has no `cas`, so the workload used only reads and writes");
    for (size_t i = 0; i < r->restart_notes_count; i++) run_result_warn(out, r->restart_notes[i].text);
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

/* A batch of runs finds these by itself. */
static void add_own_warnings(const struct runner *r, struct run_result *out) {
    out->batch_warnings = json_array_size(out->warnings);
    warn_of_leak(out);
    warn_of_worthless_latencies(r, out);
    if (r->history->faults_count) run_result_warn(out, run_size_warning(r->target, out->nodes));
}

/* A run whose cluster does not start has no verdict. But a crash is still a cause, which hunts tell from others. */
static void name_failed_start(const struct runner *r, struct run_result *out) {
    if (r->seen.exits_count == 0 || !r->seen.exits[0].place.cause) return;
    struct phrase location = location_prefix(&(struct check_result){.lies_in = 1u << r->seen.exits[0].node});
    char name[CAUSE_BYTES], *lasting = without_positions(r->seen.exits[0].place.cause);
    format_cause(name, sizeof name, "%sstart: a node crashed: %s", location.text, r->seen.exits[0].place.cause);
    format_cause(out->cause, sizeof out->cause, "%sstart: a node crashed: %s", location.text, lasting);
    free(lasting);

    const struct service *service = service_of_node(&r->target->services, r->seen.exits[0].node);
    struct known_causes known = third_party_known_causes(r->target->file);
    uint32_t nodes = service ? service->nodes : 0;
    out->known.entries = known_causes_matching(&known, name, nodes) | known_causes_matching(&known, out->cause, nodes);
}

static bool is_silent_under_faults(const struct runner *r) {
    if (!r->target->file || world_is_real_time(r->options->world) || r->interrupted_ns) return false;
    for (uint32_t op = 0; op < r->history->count; op++)
        if (history_answered(r->history, op)) return false;
    return r->history->count && r->history->faults_count && !r->scenario->world.tests.enabled;
}

static void abandon_attempt(struct runner *r) {
    r->world->discards_disks = true;
    if (!r->maker->reset || r->options->output.pcap) free_world(r); /* it has files in the run's directory */
    record_discard(r);
}

int runner_attempt(struct runner *r, const struct run_options *o, bool judges, struct run_result *out,
                   struct error *e) {
    *out = (struct run_result){0};
    free(r->folder);
    r->folder = NULL;
    r->options = o;
    r->wall_start_ns = r->record->wall_stored_ns = monotonic_ns();
    int status = EXIT_USAGE;
    r->seen.exits_count = 0;
    r->failed_start = r->doubts_start = r->may_be_wedged = false;
    r->unprepared.needs = 0;
    if (prepare_run(r, e)) {
        out->failed_start = r->failed_start;
        name_failed_start(r, out);
        if (r->script) out->refused_needs = certain_needs(r) | needs_of_slots(&r->scenario->world);
        goto out;
    }
    if (r->only_starts) {
        status = 0;
        abandon_attempt(r);
        goto out;
    }
    record_begin(r);
    phases_run(r);
    out->asked_needs = r->scenario->certain_needs | script_asked_needs(r->script);
    const struct unprepared_need *unprepared = script_unprepared_need(r->script);
    if (unprepared->needs && (!unprepared->is_guess || r->halt == HALT_SCRIPT)) {
        r->unprepared = *unprepared;
        if (unprepared->is_guess) *e = r->failure;
        abandon_attempt(r);
        goto out;
    }
    if (r->halt == HALT_SCRIPT || r->halt == HALT_BROKEN) {
        status = r->halt == HALT_SCRIPT ? EXIT_USAGE : EXIT_INTERNAL;
        out->refused_needs = script_refused_needs(r->script);
        error_set(e, "%s", r->failure.text);
        goto out;
    }
    if (r->world->ops->add_final_samples) r->world->ops->add_final_samples(r->world);
    if (o->progress) o->progress(o->progress_ctx, 1, r->history);
    status = 0;
    if (!judges) goto out;

    bool has_unready_node = r->world->activity.never_ready;
    judge_run(r, out);
    r->doubts_start = has_unready_node && out->verdict != VERDICT_VALID && !r->interrupted_ns;
    r->may_be_wedged = out->verdict == VERDICT_UNKNOWN && is_silent_under_faults(r);
    out->wall_seconds = (double)(monotonic_ns() - r->wall_start_ns) / 1e9;
    collect_warnings(r, out);
    record_finish(r, out);
    add_own_warnings(r, out);
out:
    if (status) record_failed(r, e->text);
    clean_up_run(r, status || out->verdict == VERDICT_INVALID);
    return status;
}
