/* What all hosts share: the nodes' logs, disks and folders. */
#include "harness/worlds/hosts/host.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/program.h"
#include "nemesis/filesystem/filesystem.h"

const char *const host_assertion_files[HOST_ASSERTION_FILES] = {"sdk.jsonl", "local.jsonl"};

void host_init(struct host *h, const struct host_ops *ops, const struct host_user *user) {
    *h = (struct host){.ops = ops, .user = *user, .layout = {user->config->nodes, user->config->spares}};
    h->third_party = user->target->file || user->target->is_program;
    programs_init(&h->programs);
    if (!user->target->takes_timeouts || !user->config->timeouts_given) return;
    h->layout.election_timeout_ns = user->config->election_timeout_ns;
    h->layout.heartbeat_ns = user->config->heartbeat_ns;
}

int host_spawn(struct host *h, uint8_t node, struct host_program p, struct error *e) {
    if (!p.input.size || h->files) return h->ops->spawn(h, node, &p, e);
    int log = h->node[node].log[0].fd, streams[3] = {memfd_create("stdin", MFD_CLOEXEC), log, log};
    p.streams = streams;
    int failed = streams[0] < 0 || pwrite(streams[0], p.input.data, p.input.size, 0) != (ssize_t)p.input.size
                     ? error_set(e, "cannot store the input of %s: %s", p.argv[0], strerror(errno))
                     : h->ops->spawn(h, node, &p, e);
    if (streams[0] >= 0) close(streams[0]);
    return failed;
}

int host_make_folder(const char *path, struct error *e) {
    if (mkdir(path, 0755) == 0 || errno == EEXIST) return 0;
    return error_set(e, "cannot create the folder %s: %s", path, strerror(errno));
}

int host_make_data_folder(const struct host *h, uint8_t node, struct error *e) {
    const struct third_party_node *place = &h->layout.nodes[node];
    if (!h->user.target->has_data_folder) return 0;
    char *path = xformat("%s/data", *place->disk ? place->disk : place->folder);
    bool failed = mkdir(path, 0700) && errno != EEXIST;
    if (failed) error_set(e, "cannot create the folder %s: %s", path, strerror(errno));
    free(path);
    return failed ? -1 : 0;
}

int host_erase_node(struct host *h, uint8_t node, struct error *e) {
    const char *folder = h->layout.nodes[node].folder;
    if (h->node[node].filesystem) {
        if (filesystem_erase(h->node[node].filesystem, e)) return -1;
    } else if (*folder && folder_empty(folder)) {
        return error_set(e, "cannot empty the folder %s: %s", folder, strerror(errno));
    }
    if (host_make_data_folder(h, node, e)) return -1;
    return h->confinement[node] ? confinement_reboot(h->confinement[node], e) : 0;
}

int host_open_log_file(struct host_log *log, char *path, struct error *e) {
    *log = (struct host_log){path, open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644)};
    return log->fd < 0 ? error_set(e, "cannot write %s: %s", path, strerror(errno)) : 0;
}

int host_open_log(struct host *h, uint8_t node, const char *folder, struct error *e) {
    char *own = xformat("%s/n%u", folder, node + 1u);
    int failed = host_make_folder(own, e) || host_open_log_file(&h->node[node].log[0], xformat("%s/log", own), e);
    free(own);
    return failed ? -1 : 0;
}

int host_open_program_log(struct host *h, uint8_t node, uint8_t program, const char *name, struct error *e) {
    struct host_log *logs = h->node[node].log;
    int folder_size = (int)(strrchr(logs[0].path, '/') - logs[0].path);
    dprintf(logs[0].fd, "harrow: the output of %s is in %s.log\n", name, name);
    if (logs[program].path && logs[program].fd >= 0) close(logs[program].fd); /* of an earlier node in this place */
    free(logs[program].path);
    return host_open_log_file(&logs[program], xformat("%.*s/%s.log", folder_size, logs[0].path, name), e);
}

int host_disk_error(const struct host *h) {
    int error = 0;
    for (uint32_t i = 0; i < RUN_NODES_MAX && !error; i++)
        if (h->node[i].filesystem) error = filesystem_host_error(h->node[i].filesystem);
    return error;
}

void host_close_nodes(struct host *h, const char *temporary) {
    for (struct host_node *n = h->node; n < h->node + RUN_NODES_MAX; n++) {
        if (n->filesystem) filesystem_free(n->filesystem);
        for (struct host_log *log = n->log; log < n->log + PROGRAMS_MAX; log++) {
            if (log->path && log->fd >= 0) close(log->fd);
            free(log->path);
        }
        for (size_t i = 0; i < HOST_OPENED_FILES_MAX; i++) free(n->opened[i]);
    }
    if (h->user.config->folder) programs_save(&h->programs, h->user.config->folder, temporary);
    programs_free(&h->programs);
    free(h->reads_below);
}

/* Returns whether this variable of the user's, such as PATH, LD_LIBRARY_PATH or JAVA_HOME, says where programs are. */
static bool locates_programs(const char *variable) {
    const char *end = variable + strcspn(variable, "=");
    return end - variable >= 4 && (strncmp(end - 4, "PATH", 4) == 0 || strncmp(end - 4, "HOME", 4) == 0);
}

void host_show_search_paths(struct confinement *c) {
    for (char **variable = environ; *variable; variable++)
        if (locates_programs(*variable)) confinement_show(c, *variable);
}

void host_show_folders(const struct host *h) {
    const struct target *t = h->user.target;
    for (uint32_t i = 0; i <= h->layout.size; i++) {
        struct confinement *c = h->confinement[i];
        if (!host_has(h, i)) continue;
        if (h->user.config->folder) confinement_show(c, h->user.config->folder);
        if (!h->third_party) continue;
        if (i < h->layout.size && t->file && third_party_has(t->file, "user")) confinement_run_as_nobody(c);
        if (t->has_own_folder) confinement_show_folder(c, t->file ? third_party_folder(t->file) : t->folder);
        confinement_show(c, t->spec);
        if (h->real_time) host_show_search_paths(c);
    }
}

void host_show_command(struct confinement *c, const char *const *argv, const char *const *env) {
    char *program = program_find(argv[0]), *real = program ? realpath(program, NULL) : NULL;
    if (real) confinement_show(c, real);
    free(real);
    free(program);
    while (*argv) confinement_show(c, *argv++);
    while (env && *env) confinement_show(c, *env++);
}
