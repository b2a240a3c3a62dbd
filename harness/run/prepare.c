/* Prepares a run: loads its target and its scenario, makes its directory, and starts its world and its nemeses. */
#include "harness/run/internal.h"

#include <errno.h>
#include <sys/stat.h>

#include "checkers/transactions/transactions.h"
#include "harness/run/facts/collect.h"
#include "harness/worlds/cluster/cluster_world.h"
#include "harness/worlds/hosts/remote/remote.h"

static struct world *simulated_cluster(const struct world_config *c, struct world_caller caller, struct error *e) {
    return cluster_new(c, caller, simulated_host_new, e);
}

static struct world *local_cluster(const struct world_config *c, struct world_caller caller, struct error *e) {
    return cluster_new(c, caller, local_host_new, e);
}

static struct world *remote_cluster(const struct world_config *c, struct world_caller caller, struct error *e) {
    return cluster_new(c, caller, remote_host_new, e);
}

static const struct world_maker makers[BACKENDS] = {[BACKEND_SIMULATOR] = {sim_new, sim_reset},
                                                    [BACKEND_KERNEL] = {simulated_cluster},
                                                    [BACKEND_LOCAL] = {local_cluster},
                                                    [BACKEND_HOSTS] = {remote_cluster}};

const struct world_maker *runner_maker(const struct runner *r) {
    return r->test_maker ? r->test_maker : &makers[r->backend];
}

void runner_free_world(struct runner *r) {
    if (r->world) r->world->ops->free(r->world);
    r->world = nullptr;
}

/* The simulator of the bundled protocols captures packets and gives notes only while it traces. */
static void ignore_line(void *ctx, const char *line) {
}

static int start_world(struct runner *r, enum goal goal, struct error *e) {
    struct world_config c = r->scenario->world;
    const struct run_options *o = r->options;
    c.target = r->backend == BACKEND_SIMULATOR ? r->target->variant : r->target->spec;
    c.mutant = o->mutant ? o->mutant : "";
    c.seed = o->world_seed ? o->world_seed : o->seed;
    if (o->disks.is_set) {
        c.filesystem = o->disks.type;
        c.folder_sync = false;
        c.disk_seed = o->disks.seed;
    }
    c.invariants = o->invariants;
    c.early_faults &= goal != GOAL_START;
    c.halts_at_start_crash = goal != GOAL_START;
    c.extra_clients = cut_off_reads_wanted(r) ? c.nodes : 0;
    c.idle_clients = last_calls_reserve(r, c.clients + c.extra_clients);
    c.extra_clients += c.idle_clients;
    c.clients += c.extra_clients;
    c.hosts = o->hosts;
    c.needs = r->scenario->needs;
    c.output = o->output;
    c.output.folder = r->folder;
    c.output.keeps_disks = o->keep_disks;
    if (r->folder) c.output.pcap_folder = r->folder;
    c.output.pcap &= c.output.pcap_folder != nullptr;
    struct world_caller caller = loop_caller(r);
    caller.observers = o->observers;
    bool needs_trace = r->backend == BACKEND_SIMULATOR && (o->output.pcap || o->observers.note);
    if (needs_trace && !o->observers.trace) caller.observers.trace = ignore_line;
    if (r->world) r->world->caller = caller;
    if (r->world && runner_maker(r)->reset(r->world, &c, e)) {
        runner_free_world(r);
        return -1;
    }
    if (!r->world) r->world = runner_maker(r)->make(&c, caller, e);
    if (!r->world) return -1;

    uint32_t founders = c.nodes - c.spares;
    r->world->quorums = quorums_of_target(&r->declared.shape, &r->target->services, founders,
                                          target_byzantine_max(r->target, founders));
    capability_mask of_faults = run_certain_needs(o, r->scenario) & (FAULT_CAPABILITIES_END - 1);
    capability_mask missing = of_faults & ~r->world->capabilities; /* for which the machine is to blame */
    return missing ? capability_refuse(o->scenario_name, missing, r->target, r->backend, e) : 0;
}

static int choose_target(struct runner *r, const struct target *t, struct error *e) {
    r->target = target_load(t, e);
    if (r->target) node_names_use(&r->target->services);
    const char *model = r->target ? r->target->promises.transactions : nullptr;
    if (!model || !*model || consistency_known(model)) return model ? 0 : -1;
    return error_set(e, "%s: promises: there is no consistency model '%s'; `harrow models` lists them", r->target->spec,
                     model);
}

static int choose_world(struct runner *r, struct error *e) {
    if (*r->target->bin && r->target->runs_in_process && !world_is_real_time(r->options->world))
        return error_set(
            e, "%s: another build of harrow cannot run inside the simulator; add :process=true or --world local",
            r->target->spec);
    enum backend backend = backend_of(r->target, r->options->world, &r->options->hosts);
    if (backend != r->backend && !r->test_maker) runner_free_world(r);
    r->backend = backend;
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
    char *absolute = realpath(path, nullptr);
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

static int load_scenario(struct runner *r, struct error *e) {
    const struct run_options *o = r->options;
    if (choose_target(r, target_for_mutant(o->target, o->mutant), e) || choose_world(r, e)) return -1;
    r->script = run_load_script(o, e);
    if (!r->script) return -1;

    r->scenario = script_scenario(r->script);
    if (r->scenario->target == r->target) return 0;
    return choose_target(r, r->scenario->target, e) || choose_world(r, e) ? -1 : 0;
}

/* Decides what the run keeps: in its history, and in a directory. */
static int prepare_records(struct runner *r, struct error *e) {
    const struct run_options *o = r->options;
    bool has_scratch = o->keeper && !o->rundb && r->backend == BACKEND_KERNEL, may_store = o->rundb || has_scratch;
    history_clear(r->history);
    r->history->clients = r->scenario->world.clients;
    r->history->keeps_tries =
        o->keeps_tries || o->measured || may_store || o->observers.on_log_line || checks_need_tries(r);
    r->history->keeps_parts = o->measured ? PARTS_OF_ALL : may_store ? PARTS_OF_SLOWEST : PARTS_OF_NONE;
    r->warmup_ns = o->measured && !o->warmup_ns ? UINT64_MAX : o->warmup_ns;

    if (has_scratch) return make_scratch_folder(r, e);
    bool has_files = r->backend == BACKEND_KERNEL || o->output.pcap;
    return backend_is_real_time(r->backend) || (has_files && o->rundb) ? make_folder(r, e) : 0;
}

static int start_nemeses(struct runner *r, struct error *e) {
    injector_start(&r->injector, r->options, r->scenario, r->world, r->history);
    if (script_start(r->script, &r->injector.base, e) == 0) return 0;
    injector_heal(&r->injector);
    return -1;
}

int run_prepare(struct runner *r, enum goal goal, struct run_result *out, struct error *e) {
    if (load_scenario(r, e)) return -1;
    const struct world_config *w = &r->scenario->world;
    if (run_refuse(r->options, r->scenario, e)) {
        out->refused_needs = run_certain_needs(r->options, r->scenario);
        return -1;
    }
    if (declared_shape_open(&r->declared, r->target->file, r->target->spec, w->nodes - w->twins, w->spares - w->twins,
                            e))
        return -1;

    loop_reset(r, w->clients);
    r->time_ns = r->options->time_ns ? r->options->time_ns : r->scenario->time_ns;
    if (prepare_records(r, e)) return -1;
    out->failed_start = start_world(r, goal, e);
    if (out->failed_start) return -1;

    loop_locate_clients(r);
    recovery_reset(r->recovery);
    r->main_end_ns = r->interrupted_ns = r->failed_fast_ns = r->stopped_ns = 0;
    r->shortage[0] = 0;
    *r->headroom = (struct headroom){};
    return start_nemeses(r, e);
}
