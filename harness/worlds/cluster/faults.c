/* Applies faults to the nodes. Kills and restarts go to the supervisor; link, clock and disk faults go to the host.
 * A kill can also change what a node starts from: other settings of the target, or another node's backup. */
#include "harness/worlds/cluster/internal.h"

#include <stdlib.h>

/* A node that cannot start makes a run invalid, which a mistyped path must not. */
static int check_programs(struct cluster *c, uint8_t node, struct error *e) {
    const char *bin = node_target(c, node)->bin;
    if (*bin) return c->host->files->need(c->host, node, (struct host_program){(const char *const[]){bin, nullptr}}, e);
    return c->driver->check_programs ? c->driver->check_programs(c, node, e) : 0;
}

/* Vacant places get the settings too, since nobody installs the old version after an upgrade has begun. */
static int nodes_change_settings(struct cluster *c, uint32_t nodes, const char *settings, struct error *e) {
    if (!strchr(settings, '=')) return error_set(e, "\"%s\" is not a setting; write NAME=VALUE", settings);
    char *spec = xformat("%s:%s", c->target->spec, settings);
    const struct target *t = target_get(spec, e);
    free(spec);
    if (!t) return -1;
    if (!c->world.caveats.later_targets) c->world.caveats.later_targets = json_array();
    json_array_append_new(c->world.caveats.later_targets, json_string_nocheck(t->spec));
    EACH_PLACE(node, nodes | c->world.activity.vacant) c->node[node].target = t;
    EACH_PLACE(node, nodes & ~c->world.activity.vacant)
        if (check_programs(c, (uint8_t)node, e)) return -1;
    return 0;
}

/* Gives each node the backup of `source`, which the power loss then restores. */
static int nodes_copy_backup(struct cluster *c, uint8_t source, struct error *e) {
    struct host *h = c->host;
    for (uint8_t node = 0; node < c->config.nodes; node++) {
        if (c->node[node].programs != 1) return error_set(e, "harrow cannot restore nodes with named programs");
        if (h->files->copy_backup(h, source, node, e)) return -1;
        c->node[node].restoring = c->driver->restores_by_command;
        if (check_programs(c, node, e)) return -1;
    }
    return 0;
}

/* Makes corrupted frames keep a wrong TCP checksum if the target has no checksums of its own: such a system relies on
 * TCP, and would store corrupted bytes by design. A fault with corrupt_regardless is left unchanged. */
static void keep_tcp_checksums(struct cluster *c, struct fault_spec *spec) {
    uint32_t ppm = spec->link.corrupt_ppm;
    if (!ppm || c->target->checksums || spec->corrupt_regardless) return;
    spec->link.corrupt_ppm = 0;
    spec->link = link_condition_add(spec->link, (struct link_condition){.damage_ppm = ppm});
    if (c->corruption_noted) return;
    c->corruption_noted = true;
    for (uint32_t i = 0; i < c->target->services.count; i++)
        if (c->target->of_service[i].checksums) world_note(&c->world, NOTE_MIXED_CHECKSUMS);
    world_log(&c->world, NODE_NONE,
              "%s has no checksums of its own; so the TCP checksums of damaged frames stay wrong, and the "
              "kernel drops these frames",
              c->target->name);
}

static int begin_or_end_link_fault(void *cluster, struct active_fault *f, bool begins, struct error *e) {
    struct cluster *c = cluster;
    EACH_PLACE(node, f->spec.probe_requests | f->spec.probe_replies)
        if (begins && !pod_options_of(c, (uint8_t)node))
            return error_set(e, "%s is not a pod, so it has no probes", node_name(node).text);
    if (c->driver->link) return c->driver->link(c, f, begins, e);
    c->has_corrupted |= f->spec.link.corrupt_ppm || f->spec.link.damage_ppm;
    if (begins) keep_tcp_checksums(c, &f->spec);
    return c->host->ops->link(c->host, f, begins, e);
}

/* All disks lose power before any node dies: otherwise one node could sync while another one dies. */
static int lose_power(struct cluster *c, const struct fault_spec *spec, uint32_t running, uint32_t *reached,
                      struct error *e) {
    EACH_PLACE(node, spec->nodes) {
        struct disk_request off = {DISK_POWER_OFF, .node_runs = running >> node & 1};
        if (host_disk(c->host, (uint8_t)node, off, nullptr)) *reached &= ~(1u << node);
        if (node_set_power(c, (uint8_t)node, false, e)) return -1;
    }
    nodes_kill(c, running, ALL_PROGRAMS);
    EACH_PLACE(node, spec->nodes) {
        struct disk_request loss = {DISK_POWER_LOSS, .fate = spec->crash, .node_runs = *reached >> node & 1};
        memcpy(loss.file, spec->file, sizeof loss.file);
        int missed = host_disk(c->host, (uint8_t)node, loss, e);
        if (missed < 0) return -1;
        if (missed) *reached &= ~(1u << node);
    }
    return 0;
}

/* While a pod's program 0 is an init container, the container whose name it has does not run. */
static uint32_t programs_hit(const struct node *n, const struct fault_spec *spec) {
    return programs_named(n, spec->program) & ~(uint32_t)(*spec->program && *n->pod.init_name);
}

static int begin_kill_fault(void *cluster, const struct fault_spec *given, uint32_t *reached, struct error *e) {
    struct cluster *c = cluster;
    struct fault_spec copy = *given, *spec = &copy;
    uint32_t running = 0;
    EACH_PLACE(node, spec->kill.wipe ? spec->nodes : 0)
        if (target_of_node(c->target, node)->has_prepare)
            return error_set(
                e,
                "%s cannot start with an empty disk, because its target file has `prepare`; replace the node instead",
                target_of_node(c->target, node)->title);
    if (spec->settings[0] && nodes_change_settings(c, spec->nodes, spec->settings, e)) return -1;
    if (spec->crash.restore_from && nodes_copy_backup(c, (uint8_t)(spec->crash.restore_from - 1), e)) return -1;
    spec->nodes = overlap_on_kill_fault(c, given);
    EACH_PLACE(node, spec->nodes)
        if (node_still_runs(c, (uint8_t)node) & programs_hit(&c->node[node], spec)) running |= 1u << node;
    *reached |= running;
    EACH_PLACE(node, spec->kill.wipe ? spec->nodes : 0) c->node[node].must_erase = true;
    EACH_PLACE(node, spec->nodes) pod_on_kill_fault(c, (uint8_t)node, spec);
    EACH_PLACE(node, running) host_disk(c->host, (uint8_t)node, (struct disk_request){DISK_INSPECT}, nullptr);
    if (spec->kind == FAULT_POWER) return lose_power(c, spec, running, reached, e);
    if (!spec->kill.grace_ns && !spec->program[0]) nodes_kill(c, running, ALL_PROGRAMS);
    EACH_PLACE(node, running) {
        uint32_t programs = programs_named(&c->node[node], spec->program);
        if (spec->kill.grace_ns)
            node_begin_grace(c, (uint8_t)node, programs, spec->kill.grace_ns);
        else if (spec->program[0])
            nodes_kill(c, 1u << node, programs);
    }
    return 0;
}

static bool end_grace_period(void *cluster, uint8_t node, const struct fault_spec *spec) {
    struct cluster *c = cluster;
    uint32_t programs = programs_named(&c->node[node], spec->program);
    if (node_has_own_grace(c, node)) return true; /* it got the signal, and keeps the time that it has asked for */
    node_end_grace(c, node, programs, UINT64_MAX);
    return !(c->node[node].runs & programs);
}

static void restart_node(void *cluster, uint8_t node) {
    node_restart(cluster, node);
}

static void add_program_condition(struct cluster *c, uint8_t node, uint32_t program, struct node_condition *all) {
    const struct node *n = &c->node[node];
    struct node_condition own = faults_on_program(&c->faults, node, n->program[program].name);
    if (own.paused) all->paused_programs |= 1u << program;
    if (!program && *n->pod.init_name) return; /* see programs_hit */
    if (own.slow_percent != all->slow_percent) all->program_slow_percent[program] = (uint8_t)own.slow_percent;
    all->program_offset_ns[program] = own.clock.wall_offset_ns - all->clock.wall_offset_ns;
}

static bool apply_condition(void *cluster, uint8_t node, enum fault_kind kind, const struct node_condition *given) {
    struct cluster *c = cluster;
    const struct node *n = &c->node[node];
    struct node_condition condition = *given;
    if (kind == FAULT_UPKEEP || kind == FAULT_DNS) return false; /* these are no conditions of a node */
    EACH_PLACE(i, n->programs)
        if (*n->program[i].name) add_program_condition(c, node, i, &condition);
    bool observed = c->host->ops->apply(c->host, node, kind, &condition);
    return observed && (!given->program || n->runs & programs_named(n, given->program));
}

static int check_program(void *cluster, const char *name, struct error *e) {
    const struct cluster *c = cluster;
    for (uint8_t node = 0; node < c->config.nodes; node++)
        if (programs_named(&c->node[node], name)) return 0;
    return error_set(e, "no node has a program '%s'; name a container of a pod, or one of a node's `programs`", name);
}

static struct fault_evidence count_evidence(void *cluster, uint8_t node, const struct fault_spec *spec, bool at_end) {
    struct cluster *c = cluster;
    struct host *h = c->host;
    node_note_disk(c, node, world_now_ns(&c->world));
    if (spec->kind == FAULT_TWIN) return twin_evidence(c, node, at_end);
    if (fault_names_files(spec) && h->node[node].filesystem)
        return filesystem_file_evidence(h->node[node].filesystem, spec->file);
    if (spec->kind == FAULT_UPKEEP) return c->driver->count_upkeep(c, spec->task, node, at_end);
    if (spec->kind == FAULT_CLOCK && *spec->program && !(c->node[node].runs & programs_hit(&c->node[node], spec)))
        return (struct fault_evidence){0, at_end};
    return spec->kind == FAULT_PAUSE ? (struct fault_evidence){0, at_end} : h->ops->count(h, node, spec, at_end);
}

const struct fault_ops cluster_fault_ops = {
    begin_or_end_link_fault, begin_kill_fault, end_grace_period, restart_node, apply_condition,
    count_evidence,          check_program,    node_move,        twin_start,   twin_stop};
