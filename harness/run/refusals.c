/* Refuses a scenario that cannot run with its target, in its world, or with its options. Nothing here starts a node or
 * depends on the machine, so a suite asks the same functions before it leaves a scenario out. */
#include "harness/run/internal.h"

#include "harness/run/result/services.h"

uint32_t run_certain_needs(const struct run_options *o, const struct scenario *s) {
    uint32_t skipped = o->without;
    if (skipped >> FAULT_KILL & 1) skipped |= FAULT_DROPS_NAMES | FAULT_MOVES;
    if (skipped >> FAULT_DISK & 1) skipped |= FAULT_WHOLE_DISKS;

    const struct world_config *w = &s->world;
    uint32_t needs = s->certain_needs & ~skipped;
    if (w->spares) needs |= w->twins ? NEEDS_TWINS : NEEDS_MEMBERS;
    if (s->ordered) needs |= CAPABILITY_ORDER;
    if (scenario_needs_program(s)) needs |= CAPABILITY_MAELSTROM;
    if (w->tests.enabled) needs |= CAPABILITY_TEST_COMMANDS;
    if (w->early_faults) needs |= CAPABILITY_EARLY_FAULTS;
    if (s->target->names && s->target->names->routes) needs |= CAPABILITY_ROUTES;
    return needs;
}

uint32_t run_unmet_needs(const struct run_options *o, const struct scenario *s) {
    return run_certain_needs(o, s) & ~capabilities_offered(s->target, backend_of(s->target, o->world, &o->hosts));
}

/* Such an operation would always fail, and test nothing. */
const char *run_unmet_operation(const struct scenario *s) {
    const struct generator *const generators[] = {s->workload, s->final_reads};
    for (size_t i = 0; i < 2 && !s->target->known_store; i++) {
        const struct generator *g = generators[i];
        uint32_t functions = g && g->ops->functions ? g->ops->functions(g) : 0;
        EACH_PLACE(f, functions & ((1u << OP_CUSTOM) - 1))
            if (!target_has_operation(s->target, known_operations[f].name)) return known_operations[f].name;
    }
    return NULL;
}

/* Refuses the options that need packets or harrow's own nodes. */
static int refuse_options_of_program(const struct run_options *o, const struct target *t, struct error *e) {
    const char *why = o->hosts.names     ? "its nodes run on one machine; remove --hosts"
                      : o->output.pcap   ? "its messages are not packets; remove --pcap, and see them with --trace"
                      : o->output.record ? "only bundled targets can be recorded; remove --record"
                      : *o->mutant       ? "only bundled targets have mutants; remove --mutant"
                                         : NULL;
    return why ? error_set(e, "%s is a node program: %s", t->name, why) : 0;
}

int run_refuse(const struct run_options *o, const struct scenario *s, struct error *e) {
    const struct target *t = s->target;
    const struct world_config *w = &s->world;
    uint32_t unmet = run_unmet_needs(o, s);
    if (t->routed && refuse_options_of_program(o, t, e)) return -1;
    if (o->hosts.names && third_party_has_pods(t->file))
        return error_set(e, "%s has pods, which run only on one machine; remove --hosts", t->name);
    if (unmet) return capability_refuse(o->scenario_name, unmet, t, backend_of(t, o->world, &o->hosts), e);
    if (run_unmet_operation(s)) return refuse_operation(o, t, run_unmet_operation(s), e);

    if (w->early_faults && w->tests.enabled)
        return error_set(e, "%s: test commands need a cluster that is ready; remove wait_for_ready = false",
                         o->scenario_name);
    if (w->clients == 0 || w->clients > SCENARIO_CLIENTS_MAX)
        return error_set(e, "%s: %u clients are not supported; use 1 to %u", o->scenario_name, w->clients,
                         SCENARIO_CLIENTS_MAX);
    if (third_party_check_size(t->file, w->nodes - w->spares, e)) return -1;
    return services_check_scenario(&t->services, s, o->scenario_name, e);
}
