/* What all hosts share: the nodes' logs, and the folders that their programs see. */
#include "harness/worlds/hosts/host.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/binfmts.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cluster/routes.h"
#include "base/file.h"
#include "base/program.h"
#include "base/secrets.h"
#include "harness/worlds/hosts/platform.h"

const char *const host_assertion_files[HOST_ASSERTION_FILES] = {"sdk.jsonl", "local.jsonl"};

/* Returns the highest latency from the observer, which is with the first clients. */
static uint64_t farthest_node_ns(const struct world_config *c) {
    uint64_t highest_ns = 0;
    for (uint32_t node = 0; node < c->nodes; node++) {
        uint64_t latency_ns = regions_latency_ns(&c->regions, c->nodes, c->nodes, node, c->latency_ns);
        if (latency_ns > highest_ns) highest_ns = latency_ns;
    }
    return highest_ns;
}

void host_init(struct host *h, const struct host_ops *ops, const struct host_user *user) {
    *h = (struct host){
        .ops = ops, .files = &local_files, .user = *user, .layout = {user->config->nodes, user->config->spares}};
    h->layout.round_trip_ns = 2 * farthest_node_ns(user->config);
    bool may_change = user->config->needs & FAULT_DYNAMIC_NAMES || has_routes(user->target->names) || user->slots;
    if (may_change && user->target->file && !user->config->hosts.names)
        h->dynamic_names = host_names_dynamic_copy(user->target->names, user->config->nodes);
    h->layout.names = h->dynamic_names ? h->dynamic_names : user->target->names;
    for (struct host_node *n = h->node; n < h->node + NODES_MAX; n++) n->log = n->own_logs;
    if (user->slots) host_add_slots(h);
    programs_init(&h->programs);
    if (user->target->third_party && user->config->output.folder) h->libraries = json_object();
    if (!user->target->takes_timeouts || !user->config->timeouts_given) return;
    h->layout.election_timeout_ns = user->config->election_timeout_ns;
    h->layout.heartbeat_ns = user->config->heartbeat_ns;
}

/* Unless the fault has affected packets, too, its evidence counts only requests or segments. */
void host_set_file_faults(struct host *h, uint8_t node, struct disk_condition (*adapt)(struct disk_condition c)) {
    const struct faults *all = h->user.faults;
    struct file_fault *list = nullptr;
    size_t count = 0, capacity = 0;
    for (uint32_t i = 0; all && i < all->slots; i++) {
        const struct fault_spec *spec = &all->list[i].spec;
        if (!all->list[i].id || !fault_names_files(spec) || !(spec->nodes >> node & 1)) continue;
        ARRAY_ROOM(list, count, capacity);
        list[count++] = (struct file_fault){spec->file, adapt ? adapt(spec->disk) : spec->disk};
    }
    filesystem_set_file_faults(h->node[node].filesystem, list, count);
    free(list);
}

void host_end_stream_fault(struct host *h, struct active_fault *f, struct stream_outcome outcome) {
    if (!f->evidence.affected) f->evidence = outcome.evidence;
    if (outcome.warning) world_note_printf(h->user.world, NOTE_MISSED_STREAMS, "%s", outcome.warning);
}

int host_make_folder(const char *path, struct error *e) {
    if (mkdir(path, 0755) == 0 || errno == EEXIST) return 0;
    return error_set(e, "cannot create the directory %s: %s", path, strerror(errno));
}

int host_open_log_file(struct host_log *log, char *path, struct error *e) {
    *log = (struct host_log){path, open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644)};
    if (log->fd >= 0) log->mask = log_mask_new(log->fd);
    return log->fd < 0 ? error_set(e, "cannot write %s: %s", path, strerror(errno)) : 0;
}

int host_open_log(struct host *h, uint8_t node, const char *folder, struct error *e) {
    char *own = xformat("%s/%s", folder, node_name(node).text);
    int failed = host_make_folder(own, e) || host_open_log_file(&h->node[node].log[0], xformat("%s/log", own), e);
    free(own);
    return failed ? -1 : 0;
}

int host_open_program_log(struct host *h, uint8_t node, uint8_t program, const char *name, struct error *e) {
    struct host_log *logs = h->node[node].log;
    int folder_size = (int)(strrchr(logs[0].path, '/') - logs[0].path);
    dprintf(logs[0].fd, "harrow: the output of %s is in %s.log\n", name, name);
    host_close_log(&logs[program]); /* of an earlier node in this place */
    if (host_open_log_file(&logs[program], xformat("%.*s/%s.log", folder_size, logs[0].path, name), e)) return -1;
    return logs[0].sealed ? host_seal_log(&logs[program], e) : 0;
}

int host_disk_error(const struct host *h) {
    int error = 0;
    for (uint32_t i = 0; i < NODES_MAX && !error; i++)
        if (h->node[i].filesystem) error = filesystem_host_error(h->node[i].filesystem);
    return error;
}

static void save_platform(const struct host *h, const char *temporary) {
    for (size_t i = 0; h->real_time && i < h->programs.count; i++) /* where harrow does not see what they open */
        platform_add_linked(h->libraries, h->programs.paths[i]);
    for (uint32_t node = 0; node < h->layout.size; node++) /* they may be an image's, whose digest is recorded */
        if (target_of_node(h->user.target, node)->image) json_object_clear(h->libraries);
    platform_save(h->libraries, h->user.config->output.folder, temporary);
}

/* In real time, the files that a node got as text mounts are in the run directory. */
static void remove_text_mounts(const struct host *h, uint8_t node) {
    const char *folder = h->layout.nodes[node].folder;
    if (!secrets_exist() || !h->real_time || node >= h->layout.size || !*folder) return;
    char *path = xformat("%s.texts", folder);
    folder_remove(path);
    free(path);
}

void host_close_nodes(struct host *h, const char *temporary) {
    for (struct host_node *n = h->node; n < h->node + NODES_MAX; n++) {
        host_close_container(h, (uint8_t)(n - h->node));
        remove_text_mounts(h, (uint8_t)(n - h->node));
        if (n->filesystem) filesystem_free(n->filesystem);
        for (struct host_log *log = n->log; log < n->log + PROGRAMS_MAX; log++) host_close_log(log);
        for (size_t i = 0; i < HOST_OPENED_FILES_MAX; i++) free(n->opened[i].path);
    }
    const char *folder = h->user.world->discards_files ? nullptr : h->user.config->output.folder;
    if (folder) programs_save(&h->programs, folder, temporary, h->user.target->folder, h->fills_cache);
    if (folder && h->libraries && h->programs.count && h->files == &local_files) save_platform(h, temporary);
    json_decref(h->libraries);
    programs_free(&h->programs);
}

/* Returns whether this variable of the user's, such as PATH, LD_LIBRARY_PATH or JAVA_HOME, says where programs are. */
static bool locates_programs(const char *variable) {
    const char *end = variable + strcspn(variable, "=");
    return end - variable >= 4 && (strncmp(end - 4, "PATH", 4) == 0 || strncmp(end - 4, "HOME", 4) == 0);
}

static void show_search_paths(struct confinement *c) {
    for (char **variable = environ; *variable; variable++)
        if (locates_programs(*variable)) confinement_show(c, *variable);
}

static bool begins_with(const char *text, const char *prefix) {
    return *prefix && strncmp(text, prefix, strlen(prefix)) == 0;
}

/* A lookup on a node's disk could wait for a disk fault. Links such as /dev/stdout would lead to harrow's own files.
 * confinement_show follows the links in /run. */
static bool should_follow(const struct host *h, const char *path) {
    for (uint32_t i = 0; i < h->layout.size; i++)
        if (begins_with(path, h->layout.nodes[i].folder)) return false;
    return !begins_with(path, "/dev/") && !begins_with(path, "/proc/") && !begins_with(path, "/run/");
}

static void show_named_files(const struct host *h, struct confinement *c, const char *text) {
    confinement_show(c, text);
    for (const char *at = text; (at = strchr(at, '/')); at++) {
        if (at > text && !strchr(AFTER_A_PATH, at[-1])) continue;
        at += strspn(at, "/") - 1; /* as in file:///etc/key */
        if (should_follow(h, at)) confinement_follow_links(c, at);
    }
}

static void record_copy(void *programs, const char *path) {
    programs_add_path(programs, path);
}

void host_show_folders(const struct host *h) {
    const struct target *t = h->user.target;
    for (uint32_t i = 0; i <= h->layout.size; i++) {
        struct confinement *c = h->confinement[i];
        if (!host_has(h, i)) continue;
        if (h->user.config->output.folder)
            (h->real_time ? confinement_share : confinement_show)(c, h->user.config->output.folder);
        if (!t->third_party) continue;
        if (t->folder) confinement_share(c, t->folder);
        show_named_files(h, c, t->spec);
        if (h->real_time) show_search_paths(c);
    }
}

/* The user may have set the variable to any other folder. */
static const char *assertions_folder(const char *variable, const char *node_folder) {
    static const char name[] = "ANTITHESIS_OUTPUT_DIR=";
    if (!begins_with(variable, name)) return nullptr;
    const char *path = variable + strlen(name);
    return begins_with(path, node_folder) && !strchr(path + strlen(node_folder), '/') ? path : nullptr;
}

/* Compose files and manifests have no `cluster.here`, and mount what they need. */
void host_provide_folders(const struct host *h, uint8_t node, struct confinement *c, const char *const *env) {
    const struct target *t = h->user.target;
    const char *own = h->layout.nodes[node].folder;
    if (t->folder && !(t->name && is_translated(t->name))) confinement_provide(c, t->folder, false);
    confinement_provide(c, own, true);
    for (; env && *env; env++) {
        const char *assertions = assertions_folder(*env, own);
        if (assertions) confinement_provide(c, assertions, true);
    }
}

/* A suite only sleeps while its test commands run, so it would never reap their orphans. */
bool host_is_init(const struct host *h, uint8_t node, const struct host_program *p) {
    const struct service *service = service_of_node(&h->user.target->services, node);
    return p->container.pod_number && !p->container.shares_pids && !(service && service->is_suite);
}

/* If the interpreter were hidden, the script would fail without any output. */
static void show_interpreter(struct confinement *c, const char *program) {
    char line[BINPRM_BUF_SIZE];
    FILE *in = fopen(program, "re");
    if (!in) return;
    if (fgets(line, sizeof line, in) && begins_with(line, "#!")) confinement_show(c, line);
    fclose(in);
}

void host_show_command(struct host *h, struct confinement *c, const char *const *argv, const char *const *env) {
    if (confinement_view(c)) return;
    char *program = program_find(argv[0]), *real = program ? realpath(program, nullptr) : nullptr;
    if (real) confinement_show(c, real);
    if (real && should_follow(h, real)) show_interpreter(c, real);
    free(real);
    free(program);
    while (*argv) show_named_files(h, c, *argv++);
    while (env && *env) show_named_files(h, c, *env++);
    confinement_each_copy(c, record_copy, &h->programs);
}
