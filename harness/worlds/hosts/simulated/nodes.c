/* Creates the nodes' folders on a tmpfs, and starts their processes. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "harness/worlds/hosts/simulated/simulated_internal.h"
#include "nemesis/process/process.h"

/* Covers /run with a copy in memory, so that a folder can be created there without a trace on the machine. */
static int cover_run_folder(void) {
    DIR *d = opendir("/run");
    int failed = mount("tmpfs", "/run", "tmpfs", MS_NOSUID | MS_NODEV, "mode=755");
    for (const struct dirent *entry; d && !failed && (entry = readdir(d));)
        if (strcmp(entry->d_name, "harrow") != 0) mount_hidden_entry(dirfd(d), "/run", entry->d_name);
    if (d) closedir(d);
    return failed;
}

/* Mounts a tmpfs that only this process and its nodes see, at the same path in every run. */
static int mount_tmpfs(struct simulated *s, struct error *e) {
    static pid_t owner; /* of the mount namespace; a worker that is forked after a run needs one of its own */
    if (owner != getpid() && (unshare(CLONE_NEWNS) || mount("none", "/", NULL, MS_REC | MS_PRIVATE, NULL)))
        return error_set(e, "cannot create a mount namespace: %s; run harrow as root", strerror(errno));
    if (!owner && cover_run_folder()) return error_set(e, "cannot mount memory at /run: %s", strerror(errno));
    owner = getpid();
    if (host_make_folder(SIMULATED_FOLDER, e)) return -1;
    if (mount("tmpfs", SIMULATED_FOLDER, "tmpfs", MS_NOSUID | MS_NODEV, "mode=755"))
        return error_set(e, "cannot mount memory at " SIMULATED_FOLDER ": %s", strerror(errno));
    s->mounted = true;
    /* Shares the mount, so that the nodes see a disk that is mounted again after a power loss. */
    mount("none", SIMULATED_FOLDER, NULL, MS_SHARED, NULL);
    return host_make_folder(SIMULATED_FOLDER "/devices", e);
}

int nodes_make(struct simulated *s, struct error *e) {
    struct host *h = &s->host;
    bool has_disks = s->config->needs & (1u << FAULT_POWER | 1u << FAULT_DISK);
    if (has_disks && (s->world->no_fuse = filesystem_unavailable())) {
        has_disks = false;
        h->capabilities &= ~FAULT_FUSE;
    }
    if (mount_tmpfs(s, e)) return -1;
    for (uint8_t i = 0; i < s->nodes; i++) {
        struct third_party_node *place = &h->layout.nodes[i];
        kernel_address(i, place->address);
        snprintf(place->folder, sizeof place->folder, SIMULATED_FOLDER "/n%u", i + 1u);
        snprintf(place->disk, sizeof place->disk, SIMULATED_FOLDER "/devices/disk%u", i + 1u);
        if (host_make_folder(place->folder, e) || host_make_folder(place->disk, e) ||
            host_open_log(h, i, s->config->folder ? s->config->folder : SIMULATED_FOLDER "/devices", e))
            return -1;
        if (!has_disks) place->disk[0] = 0;
        if (host_make_data_folder(h, i, e)) return -1;
        if (!place->disk[0]) continue;
        h->node[i].filesystem = filesystem_mount(place->folder, place->disk, hash_mix(s->config->seed, i), e);
        if (!h->node[i].filesystem) return -1;
    }
    return 0;
}

int nodes_show_programs(struct simulated *s, struct error *e) {
    for (uint8_t i = 0; i <= s->nodes; i++) s->host.confinement[i] = kernel_confinement(s->kernel, i);
    host_show_folders(&s->host);
    return path_make_links(&s->host, e);
}

/* Copies a node's disk from memory to the run's folder. */
static void save_disk(const struct simulated *s, uint8_t node) {
    char *from =
        xformat(SIMULATED_FOLDER "/%s%u", s->host.layout.nodes[node].disk[0] ? "devices/disk" : "n", node + 1u);
    char *to = xformat("%s/n%u/disk", s->config->disks_folder, node + 1u);
    const char *const copy[] = {"cp", "-aT", "--sparse=always", from, to, NULL};
    struct process_options o = {.argv = copy, .output = STDERR_FILENO, .network = -1, .pass = -1};
    struct error e = {""};
    struct process *p = process_start(&o, &e);
    if (p) poll(&(struct pollfd){.fd = process_fd(p), .events = POLLIN}, 1, -1);
    if (!p) fprintf(stderr, "harrow: cannot copy the disk of n%u: %s\n", node + 1u, e.text);
    process_free(p);
    free(from);
    free(to);
}

void nodes_close(struct simulated *s) {
    host_close_nodes(&s->host, SIMULATED_FOLDER "/");
    for (uint8_t i = 0; i < s->nodes && s->mounted && s->config->disks_folder; i++) save_disk(s, i);
    if (s->mounted) umount2(SIMULATED_FOLDER, MNT_DETACH);
}

static const char *const standard_environment[] = {"PATH=" SIMULATED_PATH, "HOME=/", "LANG=C.UTF-8",
                                                   "PYTHONHASHSEED=0",     "TZ=UTC", NULL};

static int write_file(const char *folder, const char *name, struct bytes text, struct error *e) {
    char *path = xformat("%s/%s", folder, name);
    FILE *out = fopen(path, "w");
    bool written = out && fwrite(text.data, 1, text.size, out) == text.size;
    if (out && fclose(out) != 0) written = false;
    if (!written) error_set(e, "cannot write %s: %s", path, strerror(errno));
    free(path);
    return written ? 0 : -1;
}

static int save_target_for_replay(struct simulated *s, struct error *e) {
    if (!s->config->folder || s->target_kept || s->host.user.target->is_program) return 0;
    s->target_kept = true;
    return write_file(s->config->folder, SIMULATED_TARGET_FILE, s->host.user.target->text, e);
}

int simulated_spawn(struct host *h, uint8_t node, const struct host_program *p, struct error *e) {
    struct simulated *s = simulated_of(h);
    assert(p->control < 0);
    const char **environment = environment_join(standard_environment, p->env);
    char *path = path_find(p->argv[0], e);
    struct kernel_program program = {.path = path,
                                     .argv = p->argv,
                                     .environment = environment,
                                     .directory = p->directory,
                                     .output = h->node[node].log[p->program].fd,
                                     .streams = p->streams,
                                     .number = p->program};
    host_show_command(h->confinement[node], p->argv, p->env);
    int failed = !path || save_target_for_replay(s, e) || kernel_start(s->kernel, node, &program, e);
    free(path);
    free(environment);
    return failed ? -1 : 0;
}

int simulated_run_command(void *simulated, char *const *argv, const int streams[3], int *status, struct error *e) {
    struct simulated *s = simulated;
    char *path = path_find(argv[0], e);
    struct kernel_program p = {.path = path,
                               .argv = (const char *const *)argv,
                               .environment = standard_environment,
                               .directory = SIMULATED_FOLDER,
                               .streams = streams};
    host_show_command(s->host.confinement[s->nodes], p.argv, NULL);
    int program = path ? kernel_start_tool(s->kernel, stacks_endpoint(s->stacks), &p, status, e) : -1;
    free(path);
    return program;
}
