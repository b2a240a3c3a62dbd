/* Creates what the nodes' processes see (their folders on a tmpfs, and the programs of their PATH), and starts them. */
#include "harness/worlds/hosts/simulated/simulated_internal.h"

#include <arpa/inet.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/program.h"
#include "base/secrets.h"
#include "harness/worlds/hosts/secret_digests.h"
#include "nemesis/process/process.h"
#include "targets/target_secrets.h"

/*| @term process-mode [scenarios/simulated-kernel]
 *| The invariants and hunts of a bundled protocol with `process=true`.
 *|
 *| When the nodes are separate processes, in simulated or in real time, harrow cannot compare their internal states.
 *| It checks only these three invariants:
 *|
 *| - "assertion of a node" is violated if a node crashes, or breaks an invariant of its own state.
 *| - "frames arrive intact" is violated if a node or a client gets a damaged frame before any fault has corrupted a
 *|   packet.
 *| - "answers match requests" is violated if a client gets an answer to a request that it did not send on that
 *|   connection.
 *|
 *| With [`process=true`](worlds.md#the-real-process-in-simulated-time), the bundled clients connect through the
 *| simulated network. Each node reports its status on an inherited socket, which network faults do not affect.
 *|
 *| With `process=true`, [the scenarios that a hunt generates](hunts.md#what-a-hunt-generates) are small by
 *| default, have fewer faults, and concentrate on I/O. For example, they use values of up to 65,000 bytes, small log
 *| files or frequent snapshots. Their faults often reset busy connections, fill up disks, or cut the power of all
 *| nodes. */

#define LINKS_FOLDER SIMULATED_FOLDER "/bin"
#define SIMULATED_PATH LINKS_FOLDER ":" STANDARD_PATH

static bool is_same_file(const char *a, const char *b) {
    struct stat x, y;
    return a && b && stat(a, &x) == 0 && stat(b, &y) == 0 && x.st_dev == y.st_dev && x.st_ino == y.st_ino;
}

/* Returns whether a program looks for its files beside the path that it was started by, without following links.
 * Scripts do, and the interpreter of a virtual environment of Python. */
static bool needs_own_path(const char *folder, const char *program) {
    char start[3], *marker = xformat("%s/../pyvenv.cfg", folder);
    read_file_at(AT_FDCWD, program, start, sizeof start);
    bool needs = access(marker, F_OK) == 0 || strcmp(start, "#!") == 0;
    free(marker);
    return needs;
}

/* Writes a script that executes the program. */
static int write_starter(const char *path, const char *program) {
    FILE *out = fopen(path, "we");
    if (!out) return -1;
    fputs("#!/bin/sh\nexec '", out);
    for (; *program; program++) *program == '\'' ? fputs("'\\''", out) : fputc(*program, out);
    fputs("' \"$@\"\n", out);
    return fclose(out) || chmod(path, 0755) ? -1 : 0;
}

/* Makes a program visible that lies below /tmp, or links there. */
static void show_program(const struct host *h, const char *program) {
    char *real = realpath(program, nullptr);
    for (uint32_t i = 0; i <= h->layout.size; i++) {
        confinement_show(h->confinement[i], program);
        if (real) confinement_show(h->confinement[i], real);
    }
    free(real);
}

/* `earlier` lists the folders before this one in the user's PATH. */
static int link_program(const struct host *h, const char *earlier, const char *folder, const char *name,
                        struct error *e) {
    char *program = xformat("%s/%s", folder, name), *link = xformat(LINKS_FOLDER "/%s", name);
    char *found = program_find(program), *standard = found ? program_find_in(STANDARD_PATH, name) : nullptr;
    bool differs = found && !is_same_file(found, standard);
    char *shadow = differs ? program_find_in(earlier, name) : nullptr;
    int failed = 0;
    if (differs && !shadow) {
        show_program(h, program);
        failed = needs_own_path(folder, program) ? write_starter(link, program) : symlink(program, link);
    }
    if (failed) error_set(e, "cannot create %s: %s", link, strerror(errno));
    free(shadow);
    free(standard);
    free(found);
    free(link);
    free(program);
    return failed;
}

static int link_folder(const struct host *h, const char *earlier, const char *folder, struct error *e) {
    /* The large system folders get no links. Their order among themselves is not kept. */
    static const char *const large[] = {"/usr/bin", "/usr/sbin", "/bin", "/sbin"};
    bool is_system = history_name_index(bytes_str(folder), large, sizeof large / sizeof *large) >= 0;
    DIR *d = is_system ? nullptr : opendir(folder);
    if (!d) return 0;
    int failed = 0;
    for (const struct dirent *entry; !failed && (entry = readdir(d));)
        failed = link_program(h, earlier, folder, entry->d_name, e);
    closedir(d);
    return failed;
}

/* Lets programs find the same programs as the user's PATH does, though their own PATH is always the same text. The text
 * of PATH would otherwise decide the layout of the stack, and how many calls a shell makes to find a program. Their
 * PATH begins with LINKS_FOLDER, which has a link for each name that the user's PATH resolves to another file than the
 * standard folders do. */
static int path_make_links(const struct host *h, struct error *e) {
    const char *path = getenv("PATH");
    int failed = host_make_folder(LINKS_FOLDER, e);
    for (const char *at = path; at && *at && !failed;) {
        int size = (int)strcspn(at, ":");
        char *earlier = xformat("%.*s", (int)(at - path), path), *given = xformat("%.*s", size, at);
        char *folder = realpath(size ? given : ".", nullptr);
        if (folder) failed = link_folder(h, earlier, folder, e);
        free(folder);
        free(given);
        free(earlier);
        at += size + (at[size] == ':');
    }
    return failed;
}

/* Like process_find, for SIMULATED_PATH. */
static char *path_find(const char *name, struct error *e) {
    char *found = strchr(name, '/') ? nullptr : program_find_in(SIMULATED_PATH, name);
    return found ? found : process_find(name, e);
}

/* Covers /run with a copy in memory, so that a folder can be created there without a trace on the machine. */
static int cover_run_folder(void) {
    DIR *d = opendir("/run");
    int failed = mount("tmpfs", "/run", "tmpfs", MS_NOSUID | MS_NODEV, "mode=755");
    for (const struct dirent *entry; d && !failed && (entry = readdir(d));)
        if (*entry->d_name != '.' && strcmp(entry->d_name, "harrow") != 0)
            mount_hidden_entry(dirfd(d), "/run", entry->d_name);
    if (d) closedir(d);
    return failed;
}

/* Mounts a tmpfs that only this process and its nodes see, at the same path in every run. */
static int mount_tmpfs(struct simulated *s, struct error *e) {
    static pid_t owner; /* of the mount namespace; a worker that is forked after a run needs one of its own */
    if (owner != getpid() && (unshare(CLONE_NEWNS) || mount("none", "/", nullptr, MS_REC | MS_PRIVATE, nullptr)))
        return error_set(e, "cannot create a mount namespace: %s; run harrow as root", strerror(errno));
    if (!owner && cover_run_folder()) return error_set(e, "cannot mount memory at /run: %s", strerror(errno));
    owner = getpid();
    if (host_make_folder(SIMULATED_FOLDER, e)) return -1;
    if (mount("tmpfs", SIMULATED_FOLDER, "tmpfs", MS_NOSUID | MS_NODEV, "mode=755"))
        return error_set(e, "cannot mount memory at " SIMULATED_FOLDER ": %s", strerror(errno));
    s->mounted = true;
    /* Shares the mount, so that the nodes see a disk that is mounted again after a power loss. */
    mount("none", SIMULATED_FOLDER, nullptr, MS_SHARED, nullptr);
    return host_make_folder(SIMULATED_FOLDER "/devices", e);
}

int nodes_make(struct simulated *s, struct error *e) {
    struct host *h = &s->host;
    bool has_disks = s->config->needs & (1u << FAULT_POWER | 1u << FAULT_DISK);
    if (has_disks && (s->world->no_fuse = filesystem_unavailable())) {
        has_disks = false;
        h->lacks = capabilities_machine_lacks(BACKEND_KERNEL, UINT32_MAX);
    }
    if (mount_tmpfs(s, e)) return -1;
    for (uint8_t i = 0; i < s->nodes; i++) {
        struct third_party_node *place = &h->layout.nodes[i];
        struct in_addr address = {host_names_address(h->user.target->names, i, 0)};
        inet_ntop(AF_INET, &address, place->address, sizeof place->address);
        if (host_shares_folder(h, i)) continue;
        snprintf(place->folder, sizeof place->folder, SIMULATED_FOLDER "/n%u", i + 1u);
        snprintf(place->disk, sizeof place->disk, SIMULATED_FOLDER "/devices/disk%u", i + 1u);
        if (host_make_folder(place->folder, e) || host_make_folder(place->disk, e) ||
            host_open_log(h, i, s->config->output.folder ? s->config->output.folder : SIMULATED_FOLDER "/devices", e) ||
            host_seal_log(h->node[i].log, e))
            return -1;
        if (!has_disks) place->disk[0] = 0;
        if (host_make_disk(h, i, e)) return -1;
    }
    return 0;
}

int nodes_show_programs(struct simulated *s, struct error *e) {
    for (uint8_t i = 0; i <= s->nodes; i++) s->host.confinement[i] = kernel_confinement(s->kernel, i);
    host_show_folders(&s->host);
    for (uint8_t i = 0; i <= s->nodes; i++) confinement_share(s->host.confinement[i], SIMULATED_FOLDER);
    return path_make_links(&s->host, e);
}

/* Copies a node's disk from memory to the run's folder. */
static void save_disk(const struct simulated *s, uint8_t node) {
    char *from =
        xformat(SIMULATED_FOLDER "/%s%u", s->host.layout.nodes[node].disk[0] ? "devices/disk" : "n", node + 1u);
    char *to = xformat("%s/%s/disk", s->config->output.disks_folder, node_name(node).text);
    const char *const copy[] = {"cp", "-aT", "--sparse=always", from, to, nullptr};
    struct process_options o = {.argv = copy, .output = STDERR_FILENO, .network = -1, .pass = -1};
    struct error e = {""};
    struct process *p = process_start(&o, &e);
    int status = 0;
    while (p && !process_ended(p, &status)) poll(&(struct pollfd){.fd = process_fd(p), .events = POLLIN}, 1, -1);
    if (status)
        error_set(&e, "cp %s %d, so %s is incomplete", WIFEXITED(status) ? "exited with status" : "died of signal",
                  WIFEXITED(status) ? WEXITSTATUS(status) : WTERMSIG(status), to);
    if (!p || status) fprintf(stderr, "harrow: cannot copy the disk of %s: %s\n", node_name(node).text, e.text);
    process_free(p);
    free(from);
    free(to);
}

void nodes_close(struct simulated *s) {
    host_close_nodes(&s->host, SIMULATED_FOLDER "/");
    bool saves = s->mounted && s->config->output.disks_folder && !(secrets_exist() && s->world->discards_disks);
    for (uint8_t i = 0; i < s->nodes && saves; i++)
        if (!is_extra_slot(s->host.user.slots, i)) save_disk(s, i);
    if (s->mounted) umount2(SIMULATED_FOLDER, MNT_DETACH);
}

static const char *const standard_environment[] = {"PATH=" SIMULATED_PATH, "HOME=/", "LANG=C.UTF-8",
                                                   "PYTHONHASHSEED=0",     "TZ=UTC", nullptr};

static int save_target_for_replay(struct simulated *s, struct error *e) {
    const struct target *t = s->host.user.target;
    if (!s->config->output.folder || s->target_kept || !t->text.size) return 0;
    s->target_kept = true;
    char *path = xformat("%s/" SIMULATED_TARGET_FILE, s->config->output.folder);
    struct buffer text = {};
    target_conceal(t, &text);
    int failed = file_write(path, bytes_of(text.data, text.size))
                     ? error_set(e, "cannot write %s: %s", path, strerror(errno))
                     : secret_digests_save(target_secrets(t), s->config->output.folder, e);
    buffer_free(&text);
    free(path);
    return failed;
}

/* Finds the program, and gives it its whole environment. Without a container, it runs beside the clients. */
static int complete_program(struct host *h, const struct host_container *c, struct kernel_program *p, struct error *e) {
    const struct container_image *image = c ? c->image : nullptr;
    host_show_command(h, c ? c->confinement : h->confinement[h->layout.size], p->argv, p->environment);
    p->environment = environment_join(image ? c->image_env : standard_environment, p->environment);
    p->path = image ? image_find_program(image, p->argv[0], p->environment, e) : path_find(p->argv[0], e);
    return p->path ? 0 : -1;
}

static void free_program(struct kernel_program *p) {
    free((void *)(uintptr_t)p->environment);
    free((void *)(uintptr_t)p->path);
}

int simulated_spawn(struct host *h, uint8_t node, const struct host_program *p, struct error *e) {
    struct simulated *s = simulated_of(h);
    const struct host_container *c = host_use_container(h, node, p, e);
    if (!c) return -1;
    struct kernel_program program = {.argv = p->argv,
                                     .environment = p->env,
                                     .directory = p->directory ? p->directory : h->layout.nodes[node].folder,
                                     .disk = h->layout.nodes[node].folder,
                                     .output = h->node[node].log[p->program].fd,
                                     .streams = p->streams,
                                     .control = p->control >= 0 ? &p->control : nullptr,
                                     .is_main = p->program == c->number,
                                     .is_init = host_is_init(h, node, p),
                                     .stdin_open = p->container.stdin_open,
                                     .number = p->program,
                                     .container = c->number};
    int failed = complete_program(h, c, &program, e) || save_target_for_replay(s, e) ||
                 kernel_start(s->kernel, node, &program, e);
    free_program(&program);
    return failed ? -1 : 0;
}

int simulated_run_command(void *simulated, const struct third_party_tool *tool, int *status, struct error *e) {
    struct simulated *s = simulated;
    struct host *h = &s->host;
    uint8_t node = tool->node;
    bool on_node = node != NODE_NONE;
    const struct host_container *c = on_node ? h->node[node].containers[tool->program] : nullptr;
    bool runs =
        c && (c->is_in_pod ? kernel_runs_program(s->kernel, node, c->number) : kernel_is_running(s->kernel, node));
    if (on_node && !runs) return error_set(e, TOOL_NODE_IS_DOWN);
    const char **env = c ? environment_join(c->env, tool->env) : nullptr;
    struct kernel_program p = {.argv = tool->argv,
                               .environment = c ? env : tool->env,
                               .directory = c ? c->directory : SIMULATED_FOLDER,
                               .streams = tool->streams,
                               .number = tool->program,
                               .container = tool->program};
    if (tool->directory) p.directory = tool->directory;
    p.read_only = tool->read_only;
    int program = complete_program(h, c, &p, e)
                      ? -1
                      : kernel_start_tool(s->kernel, on_node ? node : stacks_endpoint(s->stacks), &p, status, e);
    free_program(&p);
    free(env);
    return program;
}
