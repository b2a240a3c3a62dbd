/* Refuses a scenario that cannot run with its target, in its world, or with its options. Nothing here starts a node or
 * depends on the machine, so a suite asks the same functions before it leaves a scenario out. */
#include "harness/run/internal.h"

#include "harness/run/result/services.h"

/* An operation that the target lacks would always fail, and test nothing. Only a run shows those of a Lua generator. */
static capability_mask needed_operations(const struct generator *g) {
    return CAPABILITY_OPERATIONS(g && g->ops->functions ? g->ops->functions(g) & ((1u << OP_CUSTOM) - 1) : 0);
}

capability_mask run_certain_needs(const struct run_options *o, const struct scenario *s) {
    uint32_t skipped = o->without;
    if (skipped >> FAULT_KILL & 1) skipped |= FAULT_DROPS_NAMES | FAULT_MOVES;
    if (skipped >> FAULT_DISK & 1) skipped |= FAULT_WHOLE_DISKS | FAULT_DISK_FILES | FAULT_CALL_DELAYS;

    const struct world_config *w = &s->world;
    capability_mask needs = s->certain_needs & ~skipped;
    if (w->spares) needs |= w->twins ? NEEDS_TWINS : NEEDS_MEMBERS;
    if (s->ordered) needs |= CAPABILITY(ORDER);
    if (scenario_needs_program(s)) needs |= CAPABILITY(MAELSTROM);
    if (w->tests.enabled) needs |= CAPABILITY(TEST_COMMANDS);
    if (w->early_faults) needs |= CAPABILITY(EARLY_FAULTS);
    if (s->target->names && s->target->names->routes) needs |= CAPABILITY(ROUTES);
    /* `lacks` only steers hunts and suites, but `steps` says what the target can do. */
    if (s->target->file && s->target->steps && !s->target->assumes_steps)
        needs |= s->features & CAPABILITY_STEPS(ALL_STEPS);
    return needs | needed_operations(s->workload) | needed_operations(s->final_reads);
}

capability_mask run_lacks(const struct run_options *o, const struct target *t, capability_mask among) {
    capability_mask lacking = capabilities_lacking(t, backend_of(t, o->world, &o->hosts), among);
    if (t->assumes_steps && among & ~lacking & CAPABILITY_STEPS(ALL_STEPS))
        lacking |= among & CAPABILITY_STEPS(run_refused_steps(o, true));
    return lacking;
}

char *run_unmet_need(const struct run_options *o, const struct scenario *s) {
    const struct target *t = s->target;
    uint32_t founders = s->world.nodes - s->world.spares;
    capability_mask needs = run_certain_needs(o, s) | s->features;
    if (needs & CAPABILITY_STEPS(ALL_STEPS)) needs |= CAPABILITY_OPERATIONS(1u << OP_TXN);
    capability_mask lacking = run_lacks(o, t, needs);
    const struct capability *first = capability_first(lacking);
    if (first && !first->operation) return xstrdup(first->name);

    /* What the scenario itself says that it needs is a better reason than an operation of its workload. */
    if (s->operation && strcmp(s->operation, "byzantine") == 0) {
        if (!target_byzantine_max(t, founders)) return xstrdup("a target that tolerates Byzantine nodes");
    } else if (s->operation && !target_has_operation(t, s->operation)) {
        return xformat("a target file with the operation `%s`", s->operation);
    }
    if (first) return xstrdup(first->name);
    return target_has_size(t, founders) ? nullptr : xformat("a cluster of %u node%s", founders, plural(founders));
}

/* Refuses the options that need packets or harrow's own nodes. */
static int refuse_options_of_program(const struct run_options *o, const struct target *t, struct error *e) {
    const char *why = o->hosts.names     ? "its nodes run on one machine; remove --hosts"
                      : o->output.pcap   ? "its messages are not packets; remove --pcap, and see them with --trace"
                      : o->output.record ? "only bundled targets can be recorded; remove --record"
                      : *o->mutant       ? "only bundled targets have mutants; remove --mutant"
                                         : nullptr;
    return why ? error_set(e, "%s is a node program: %s", t->name, why) : 0;
}

int run_refuse(const struct run_options *o, const struct scenario *s, struct error *e) {
    const struct target *t = s->target;
    const struct world_config *w = &s->world;
    capability_mask unmet = run_lacks(o, t, run_certain_needs(o, s));
    if (t->routed && refuse_options_of_program(o, t, e)) return -1;
    if (o->hosts.names && third_party_has_pods(t->file))
        return error_set(e, "%s has pods, which run only on one machine; remove --hosts", t->name);
    if (unmet && capability_first(unmet)->operation)
        return refuse_operation(o, t, capability_first(unmet)->operation, e);
    if (unmet) return capability_refuse(o->scenario_name, unmet, t, backend_of(t, o->world, &o->hosts), e);

    if (w->early_faults && w->tests.enabled)
        return error_set(e, "%s: test commands need a cluster that is ready; remove wait_for_ready = false",
                         o->scenario_name);
    if (w->clients == 0 || w->clients > SCENARIO_CLIENTS_MAX)
        return error_set(e, "%s: %u clients are not supported; use 1 to %u", o->scenario_name, w->clients,
                         SCENARIO_CLIENTS_MAX);
    if (third_party_check_size(t->file, w->nodes - w->spares, e)) return -1;
    return services_check_scenario(&t->services, s, o->scenario_name, e);
}
