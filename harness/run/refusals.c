/* Refuses a scenario that cannot run with its target, in its world, or with its options. */
#include "harness/run/internal.h"

#include "harness/run/result/services.h"

/* Returns what the world must support before the run starts. It refuses any other fault when that starts. */
uint32_t certain_needs(const struct runner *r) {
    uint32_t skipped = r->options->without;
    if (skipped >> FAULT_KILL & 1) skipped |= FAULT_DROPS_NAMES | FAULT_MOVES;
    return r->scenario->certain_needs & ~skipped & ~(skipped >> FAULT_DISK & 1 ? FAULT_WHOLE_DISKS : 0);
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

/* Refuses a workload with an operation that the target lacks. That operation would always fail and test nothing. */
int refuse_workload(const struct runner *r, struct error *e) {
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

int refuse_scenario(const struct runner *r, struct error *e) {
    const struct run_options *o = r->options;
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
    return 0;
}
