/* The driver for nodes that a target file describes. The file's functions build each node's command line, read its
 * status, and send the clients' requests. */
#include "harness/worlds/cluster/target_file/internal.h"

#include <stdlib.h>

#include "base/cluster/service_sets.h"
#include "targets/runtime/client_events.h"

static_assert(THIRD_PARTY_PROGRAMS_MAX < PROGRAMS_MAX && THIRD_PARTY_NAME_MAX <= PROGRAM_NAME_MAX, "programs must fit");

#define POD_SLOTS 2u /* for a container's readiness probe, and for its other actions, which never overlap */

static void submit_call(struct cluster *c, uint32_t client, uint64_t token, const struct third_party_call *what) {
    c->host->ops->enter(c->host, regions_client_endpoint(&c->config.regions, c->config.nodes, client));
    third_party_submit(nodes_of(c)->pool, client, token, what);
    c->host->ops->enter(c->host, (uint8_t)c->config.nodes);
}

static struct third_party_route abandon_call(struct cluster *c, uint32_t client) {
    return third_party_abandon(nodes_of(c)->pool, client);
}

static uint32_t pod_action_slot(const struct cluster *c, uint8_t node, uint8_t program, enum pod_action action) {
    return c->config.clients + POD_SLOTS * (node * nodes_of(c)->containers_max + program) + (action == POD_READINESS);
}

static void start_pod_action(struct cluster *c, uint8_t node, uint8_t program, enum pod_action action,
                             uint64_t timeout_ns) {
    struct third_party_call call = {
        pod_action_names[action], "", .node = node, .timeout_ns = timeout_ns, .is_pod_action = true,
        .program = program};
    c->host->ops->enter(c->host, KUBELET_ENDPOINT);
    third_party_submit(nodes_of(c)->pool, pod_action_slot(c, node, program, action), action, &call);
    c->host->ops->enter(c->host, (uint8_t)c->config.nodes);
}

static void cancel_pod_action(struct cluster *c, uint8_t node, uint8_t program, enum pod_action action) {
    abandon_call(c, pod_action_slot(c, node, program, action));
}

static void on_pod_action_done(struct cluster *c, uint32_t slot, enum pod_action action, const char *failure) {
    uint32_t container = (slot - c->config.clients) / POD_SLOTS, each = nodes_of(c)->containers_max;
    uint8_t node = (uint8_t)(container / each), program = (uint8_t)(container % each);
    if (!(node_still_runs(c, node) >> program & 1)) return;
    if (action == POD_PRE_STOP)
        pod_on_hook_done(c, node, program, failure);
    else
        probes_on_result(c, node, program, action, failure);
}

static int open_host(struct cluster *c, host_maker *make_host, struct error *e) {
    const struct target *t = c->target;
    if (*c->config.mutant) return error_set(e, "%s has no mutants; only the bundled targets have them", t->spec);
    if (c->config.output.record)
        return error_set(e, "only bundled targets can be recorded; remove --record for %s", t->spec);
    if (third_party_divide(t->file, founders_count(c), &c->parts, e)) return -1;
    c->world.not_serving = first_nodes(services_size(&c->parts)) & ~services_serving_nodes(&c->parts);
    c->world.not_serving |= extra_slots(c->world.slots);
    return prepare_and_open_host(c, make_host, e);
}

static struct error advise_on_output(const void *host, const char *output) {
    const struct host *h = host;
    return confinement_explain_hidden(h->confinement[h->layout.size], output);
}

static int open_nodes(struct cluster *c, struct error *e) {
    const struct target *t = c->target;
    struct host *h = c->host;
    struct target_file_nodes *f = c->driver_state = xcalloc(1, sizeof *f);
    if (!(f->file = third_party_load(t->name, t->text, e))) return -1;
    if (!(f->settings = third_party_settings(f->file, t->spec, e))) return -1;
    c->metrics_file = f->file;
    h->layout.commands.log_folder = c->config.output.folder;
    h->layout.commands.advise = advise_on_output;
    h->layout.commands.adviser = h;
    h->layout.settings = (const char *const *)f->settings;
    h->layout.twins = c->config.twins;
    if (t->changes_members) {
        f->members = target_file_members_new();
        c->world.membership = &cluster_membership_ops;
    }
    f->containers_max = third_party_containers_max(f->file);
    uint32_t slots_per_node = f->members ? 1 : POD_SLOTS * f->containers_max;
    upkeep_open(c, c->config.clients + slots_per_node * c->config.nodes);
    uint32_t slots = f->upkeep.first_slot + (target_task(t, 0) ? TASKS_MAX : 0);
    step_probes_open(c, slots);
    slots += c->config.probes;
    h->ops->enter(h, (uint8_t)c->config.nodes); /* where a shared client program runs */
    if (!(f->pool = third_party_pool_new(f->file, &h->layout, slots, e))) return -1;
    cluster_clients_open(c);
    if (h->ops->watch_calls && h->ops->watch_calls(h, third_party_pool_fd(f->pool), e)) return -1;
    h->ops->enter(h, OBSERVER_ENDPOINT);
    third_party_poll(f->pool, h->poll_ns);
    h->ops->enter(h, (uint8_t)c->config.nodes);
    return 0;
}

static void close_nodes(struct cluster *c) {
    struct target_file_nodes *f = nodes_of(c);
    if (c->host->ops->watch_calls) c->host->ops->watch_calls(c->host, -1, nullptr);
    tests_close(c);
    if (f->pool) third_party_pool_free(f->pool);
    target_file_members_free(f->members);
    third_party_settings_free(f->settings);
    third_party_free(f->file);
    free(c->world.tasks.list);
    free(f->upkeep.counts);
    free(f->probes.tries);
    free(c->world.activity.clients.list);
    free(c->world.activity.states.list);
    free(c->world.activity.states.peers);
    free(f);
}

/* Like third_party_command, with the node's own settings. While the node is restoring, it is that of `restore`. */
static int node_command(struct cluster *c, struct third_party_target *file, uint8_t node,
                        struct third_party_command *out, struct error *e) {
    struct third_party_cluster layout = c->host->layout;
    if (target_image(node_service(c, node), &layout.image, e)) return -1;
    char **settings = third_party_settings(file, node_target(c, node)->spec, e);
    if (!settings) return -1;
    layout.settings = (const char *const *)settings;

    uint8_t identity = world_identity(&c->world, node);
    if (identity != node) third_party_as_twin(&layout, node, identity);
    int failed = c->node[node].restoring ? third_party_restore_command(file, &layout, node, out, e)
                                         : third_party_command(file, &layout, identity, out, e);
    third_party_settings_free(settings);
    return failed;
}

struct host_program program_of_command(const struct third_party_command *command, const char *folder,
                                       const struct container_image *image) {
    return (struct host_program){.argv = (const char *const *)command->argv,
                                 .env = (const char *const *)command->env,
                                 .directory = command->directory ? command->directory : folder,
                                 .control = -1,
                                 .image = image,
                                 .container = command->container};
}

static struct host_program program_of(struct cluster *c, uint8_t node, const struct third_party_command *command) {
    struct host_program p = program_of_command(command, c->host->layout.nodes[node].folder, command->image);
    p.container.pod_number = c->node[node].pod.number;
    p.container.shares_pids = p.container.pod_number && pod_options_of(c, node)->shares_pids;
    if (c->target->services.count) p.command_env = p.env;
    return p;
}

static int check_programs(struct cluster *c, uint8_t node, struct error *e) {
    struct host *h = c->host;
    struct third_party_command command;
    if (node_command(c, node_target(c, node)->file, node, &command, e)) return -1;
    int failed = command.argv ? h->files->need(h, node, program_of(c, node, &command), e) : 0;
    for (size_t i = 0; i < command.programs_count && !failed; i++)
        failed = h->files->need(h, node, program_of(c, node, &command.programs[i]), e);
    third_party_command_free(&command);
    return failed;
}

static int add_programs(struct cluster *c, uint8_t node, const struct third_party_command *command, struct error *e) {
    for (size_t i = 0; i < command->programs_count; i++)
        if (node_add_program(c, node, command->programs[i].name, e)) return -1;
    return 0;
}

static void poll_twin(struct cluster *c, uint8_t twin) {
    c->host->ops->enter(c->host, twin);
    third_party_poll_twin(nodes_of(c)->pool, twin, world_identity(&c->world, twin));
    c->host->ops->enter(c->host, (uint8_t)c->config.nodes);
}

static int spawn_program(struct cluster *c, uint8_t node, uint8_t program, const struct third_party_command *command,
                         struct error *e) {
    if (program > command->programs_count ||
        (program && strcmp(command->programs[program - 1].name, c->node[node].program[program].name) != 0))
        return error_set(e, "node() must return the same programs at each start");
    if (program) command = &command->programs[program - 1];
    struct pod *pod = &c->node[node].pod;
    bool is_init = pod->state == POD_PENDING && pod->init_done < command->init_count;
    if (is_init) command = &command->init[pod->init_done];
    if (!program) snprintf(pod->init_name, sizeof pod->init_name, "%s", is_init ? command->name : "");
    pod->container[program].has_own_command = command->has_own_command;
    if (pod->number && !program) tests_on_node_stopped(c, node); /* they ran in this container, whatever still runs */
    struct host_program p = program_of(c, node, command);
    const char **env = inside_follow(c, node, program, p.env);
    states_on_start(c, node);
    p.env = env;
    p.program = program;
    if (pod->number && pod_options_of(c, node)->sidecars_count) p.container.name = c->node[node].program[program].name;
    c->node[node].program[program].stop_signal = command->stop_signal;
    int failed = c->host->files->spawn(c->host, node, p, e);
    free(env);
    if (failed && is_init) {
        struct error why = *e;
        error_set(e, "the init container %s: %s", pod->init_name, why.text);
    }
    if (failed || is_init) return failed;
    if (world_identity(&c->world, node) != node) poll_twin(c, node);
    third_party_node_started(nodes_of(c)->pool, node);
    if (command->has_ready) third_party_await_program(nodes_of(c)->pool, node, program);
    return 0;
}

static int start_node(struct cluster *c, uint8_t node, uint8_t program, struct error *e) {
    struct third_party_command command;
    if (prepare_joining_node(c, nodes_of(c)->file, node, e)) return -1;
    if (c->node[node].preparing) return 0;
    if (node_command(c, nodes_of(c)->file, node, &command, e)) return -1;
    int failed = !command.argv && program == 0 ? add_programs(c, node, &command, e)
                                               : spawn_program(c, node, program, &command, e);
    third_party_command_free(&command);
    return failed;
}

static void on_stopped(struct cluster *c, uint8_t node) {
    tests_on_node_stopped(c, node);
    upkeep_on_node_stopped(c, node);
    if (world_identity(&c->world, node) != node) third_party_node_vacant(nodes_of(c)->pool, node);
}

static uint32_t group_of(const struct cluster *c, uint8_t node, bool is_named) {
    if (!is_named && node_service(c, node)->several_leaders) return 1u << node;
    return third_party_group(nodes_of(c)->pool, node) & services_siblings(&c->parts, node);
}

static struct observation observation_of(const struct cluster *c, uint8_t node,
                                         const struct third_party_node_state *s) {
    /* The latest answer may be that of a dead process. leader() hides that a paused node did not answer it. */
    bool runs = c->node[node].runs, is_silent = !runs || (!s->known && faults_on_node(&c->faults, node).paused);
    return (struct observation){.answers = s->answers && runs,
                                .has_answered = s->has_answered,
                                .asked_ns = run_time_ns(c, s->asked_ns),
                                .has_index = s->has_index && runs,
                                .has_role = s->has_role && runs,
                                .is_learner = s->is_learner,
                                .role_seen = s->role_seen && !is_silent,
                                .role_from_ns = run_time_ns(c, s->role_from_ns),
                                .role_to_ns = run_time_ns(c, s->role_to_ns),
                                .snapshots_installed = s->snapshots_installed,
                                .unanswered = s->unanswered,
                                .group = group_of(c, node, s->group)};
}

static struct node_report report_node(const struct cluster *c, uint8_t node) {
    struct third_party_node_state s;
    third_party_node_state(nodes_of(c)->pool, node, &s);
    struct node_status status = {.up = s.ready,
                                 .role = s.role,
                                 .leader = s.leader,
                                 .term = s.term,
                                 .commit_index = s.applied_index,
                                 .applied_index = s.applied_index,
                                 .last_index = s.last_index,
                                 .seen = observation_of(c, node, &s)};
    struct node_report report = {status, s.served, s.error, s.mistake, s.starting};
    pod_amend_report(c, node, &report);
    return report;
}

static uint8_t current_leader(const struct cluster *c) {
    uint32_t running = 0;
    for (uint32_t node = 0; node < c->config.nodes; node++) running |= (uint32_t)(c->node[node].runs != 0) << node;
    return third_party_leader(nodes_of(c)->pool, running);
}

static bool transfer_leadership(struct cluster *c, uint8_t from, uint8_t to) {
    return third_party_transfer(nodes_of(c)->pool, from, to);
}

static void on_timer(struct cluster *c, uint32_t client, bool send) {
    if (client == c->config.clients)
        target_file_members_on_timer(c);
    else
        cluster_clients_on_timer(c, client);
}

static void on_call_done(void *cluster, uint32_t slot, uint64_t token, enum third_party_status status,
                         const struct third_party_value *result, const char *reason, enum error_kind kind,
                         struct third_party_route route) {
    struct cluster *c = cluster;
    if (slot < c->config.clients)
        cluster_clients_on_done(c, slot, token, status, result, reason, kind, route);
    else if (slot >= nodes_of(c)->probes.first_slot)
        step_probes_on_done(c, slot, status, reason);
    else if (slot >= nodes_of(c)->upkeep.first_slot)
        upkeep_on_done(c, slot, status, result, reason, kind);
    else if (!nodes_of(c)->members)
        on_pod_action_done(c, slot, (enum pod_action)token, status == THIRD_PARTY_OK ? nullptr : reason);
    else
        target_file_members_on_done(c, (uint8_t)(slot - c->config.clients), status, reason, kind);
}

static void on_calls(struct cluster *c) {
    third_party_drain(nodes_of(c)->pool, c, on_call_done);
}

static void add_final_samples(struct cluster *c) {
    uint64_t count;
    const char *text;
    for (size_t i = 0; (text = third_party_moment(nodes_of(c)->file, i, &count)); i++)
        history_moment(c->world.caller.history, text, count);
    upkeep_on_run_end(c);
    client_incidents_collect(c);
    tests_stop(c);
    states_read_answers(c);
}

static int start_clients(struct cluster *c, struct error *e) {
    return !cluster_clients_start(c) ? 0 : client_incidents_check_start(c, e) ? -1 : 1;
}

static bool finish_clients(struct cluster *c) {
    return cluster_clients_look(c) && !third_party_awaits_client(nodes_of(c)->pool);
}

static void on_recovery(struct cluster *c) {
    third_party_recovery_begins(nodes_of(c)->pool, host_now_ns(c), c->start_ns + c->world.roster.recovered_by_ns);
}

static void read_digest(struct cluster *c, uint8_t node, struct node_digest *out) {
    third_party_digest(nodes_of(c)->pool, node, out);
}

const struct driver target_file_driver = {.open_host = open_host,
                                          .open = open_nodes,
                                          .close = close_nodes,
                                          .start = start_node,
                                          .stopped = on_stopped,
                                          .check_programs = check_programs,
                                          .report = report_node,
                                          .leader = current_leader,
                                          .transfer = transfer_leadership,
                                          .digest = read_digest,
                                          .start_upkeep = upkeep_start,
                                          .count_upkeep = upkeep_count,
                                          .start_probe = step_probes_start,
                                          .take_probe = step_probes_take,
                                          .start_clients = start_clients,
                                          .finish_clients = finish_clients,
                                          .submit = cluster_clients_submit,
                                          .call = submit_call,
                                          .abandon = abandon_call,
                                          .on_timer = on_timer,
                                          .on_calls = on_calls,
                                          .after_slice = states_read_answers,
                                          .on_recovery = on_recovery,
                                          .on_log_line = states_on_log_line,
                                          .add_final_samples = add_final_samples,
                                          .members = &target_file_driver_members,
                                          .begin_tests = tests_begin,
                                          .on_tests_timer = tests_on_timer,
                                          .finish_tests = tests_finish,
                                          .announce_fault = tests_announce_fault,
                                          .start_pod_action = start_pod_action,
                                          .cancel_pod_action = cancel_pod_action,
                                          .restores_by_command = true};
