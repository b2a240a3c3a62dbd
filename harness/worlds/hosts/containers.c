/* Gives a node the image, mounts, user and environment of its next program.
 *
 * What a node writes outside its mounts goes to its writable layer, which is in memory beside its folder. As in Docker,
 * the layer includes /tmp and /run, and outlasts a reboot. Linux cannot put it on harrow's file system, so a power loss
 * keeps all of it. A real disk may do that, too.
 *
 * Each container of a pod has its own confinement, and gets a new layer at each start. What they share in memory is the
 * pod's sandbox: /dev/shm, the volumes in memory, the IPC namespace and perhaps the PID namespace.
 * It ends with the pod, and at a reboot. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "harness/worlds/hosts/volumes.h"
#include "nemesis/process/process.h"
#include "nemesis/switch/endpoints.h"

static char *layer_path(const struct host *h, uint8_t node, uint8_t container, const char *part) {
    char *own = host_slot_path(h, node);
    char *path = container ? xformat("%s.layer%u%s", own, container, part) : xformat("%s.layer%s", own, part);
    free(own);
    return path;
}

static void remove_memory(char *path) { /* frees the path */
    umount2(path, MNT_DETACH);
    rmdir(path);
    free(path);
}

static void remove_layer(struct host *h, uint8_t node, uint8_t container) {
    if (h->node[node].layer_of[container]) remove_memory(layer_path(h, node, container, ""));
    h->node[node].layer_of[container] = nullptr;
}

/* Also removes the layers of the containers after the first. */
static void remove_sandbox(struct host *h, uint8_t node) {
    if (!h->node[node].pod_number) return;
    for (uint8_t i = 1; i < PROGRAMS_MAX; i++) remove_layer(h, node, i);
    remove_memory(sandbox_path(h, node, ""));
    h->node[node].pod_number = 0;
}

/* The options name the folders by descriptors, because their paths may contain commas and colons. */
static int mount_overlay(const char *image, const char *layer, const char *root) {
    int lower = open(image, O_PATH | O_CLOEXEC), own = open(layer, O_PATH | O_CLOEXEC);
    char *options = xformat("lowerdir=/proc/self/fd/%d,upperdir=/proc/self/fd/%d/upper,workdir=/proc/self/fd/%d/work,"
                            "userxattr",
                            lower, own, own);
    int failed = lower < 0 || own < 0 || mkdirat(own, "upper", 0700) || fchmodat(own, "upper", 0755, 0) ||
                 mkdirat(own, "work", 0700) || mkdir(root, 0700) ||
                 mount("image", root, "overlay", MS_NOSUID | MS_NODEV, options);
    if (lower >= 0) close(lower);
    if (own >= 0) close(own);
    free(options);
    return failed ? -1 : 0;
}

static int mount_memory(const char *path) {
    if (mkdir(path, 0700) && errno != EEXIST) return -1;
    return mount("tmpfs", path, "tmpfs", MS_NOSUID | MS_NODEV, "mode=1777");
}

static int make_layer(struct host *h, uint8_t node, const struct host_container *c, struct error *e) {
    char *layer = layer_path(h, node, c->number, "");
    h->node[node].layer_of[c->number] = c->image;
    h->node[node].layers++;
    int failed = mount_memory(layer) || mount_memory(c->view.tmp) || mount_overlay(c->image->root, layer, c->view.root);
    if (failed) error_set(e, "cannot mount an overlay of the image, which needs Linux 5.11: %s", strerror(errno));
    if (failed) remove_layer(h, node, c->number);
    free(layer);
    return failed ? -1 : 0;
}

/* Creates the sandbox for the first container of a pod that starts. */
static int use_sandbox(struct host *h, uint8_t node, uint32_t pod_number, struct confinement_view *view,
                       struct error *e) {
    struct host_node *n = &h->node[node];
    view->sandbox = arena_take(&n->memory, sandbox_path(h, node, ""));
    if (n->pod_number != pod_number) {
        confinement_stop_containers(h->confinement[node]);
        remove_sandbox(h, node);
        const char *shm = arena_take(&n->memory, sandbox_path(h, node, "/shm"));
        if (mount_memory(view->sandbox) || mkdir(shm, 0700) || chmod(shm, 01777)) {
            error_set(e, "cannot mount memory at %s: %s", view->sandbox, strerror(errno));
            remove_memory(xstrdup(view->sandbox));
            return -1;
        }
        n->pod_number = pod_number;
        n->sandboxes++;
    }
    view->sandbox_number = n->sandboxes;
    return 0;
}

static const char **copy_environment(struct arena *memory, const char *const *base, const char *const *more) {
    const char **joined = environment_join(base, more);
    size_t count = 0;
    for (; joined[count]; count++) joined[count] = arena_copy(memory, joined[count], strlen(joined[count]) + 1);
    const char **copy = arena_copy(memory, joined, (count + 1) * sizeof *joined);
    free(joined);
    return copy;
}

/* Root needs no groups, and often changes to another user. So it gets those of the image only if it asks for more. */
static int choose_groups(const struct host_program *p, const struct image_user *user, struct user_groups *out,
                         struct error *e) {
    if (!user->uid && !p->container.groups) return 0;
    int count = image_find_groups(p->image, user, p->container.groups, out->ids + 1, USER_GROUPS_MAX - 1, e);
    out->ids[0] = user->gid; /* as in Docker */
    out->count = count > 0 ? (uint32_t)count + 1 : 0;
    return count < 0 ? -1 : 0;
}

/* Sets the user, and the variables that Docker adds to those of the image. */
static int choose_user(struct host *h, uint8_t node, const struct host_program *p, struct host_container *c,
                       struct error *e) {
    struct arena *memory = &h->node[node].memory;
    struct image_user user = {};
    const char *name = p->container.user || !p->image ? p->container.user : json_text_at(p->image->config, "User");
    if (name && image_find_user(p->image, name, &user, e)) return -1;
    const struct target *t = target_of_node(h->user.target, node_of_slot(h->user.slots, node));
    if (!user.uid && !p->container.user && t->runs_as_nobody) user.uid = user.gid = USER_NOBODY;
    struct user_groups groups = {};
    if (choose_groups(p, &user, &groups, e)) return -1;
    confinement_run_as(c->confinement, (struct user_ids){user.uid, user.gid});
    confinement_set_groups(c->confinement, &groups);
    if (!p->image) return 0;

    const char *added[] = {arena_take(memory, xformat("HOME=%s", user.home)),
                           arena_take(memory, xformat("HOSTNAME=%s", confinement_host_name(c->confinement))), nullptr};
    c->image_env = copy_environment(memory, added, p->image->env);
    return 0;
}

static bool is_same_text(const char *a, const char *b) {
    return a && b ? strcmp(a, b) == 0 : a == b;
}

static bool has_same_mounts(const struct confinement_view *a, const struct confinement_view *b) {
    for (size_t i = 0; i < a->mounts_count && i < b->mounts_count; i++)
        if (!is_same_text(a->mounts[i].source, b->mounts[i].source) ||
            !is_same_text(a->mounts[i].target, b->mounts[i].target) || a->mounts[i].read_only != b->mounts[i].read_only)
            return false;
    return a->mounts_count == b->mounts_count;
}

/* A container that starts again has new, empty tmpfs mounts. */
static bool has_tmpfs(const struct confinement_view *view) {
    for (size_t i = 0; i < view->mounts_count; i++)
        if (!view->mounts[i].source) return true;
    return false;
}

/* A container of a pod has no program now. The reboot waits until a probe that has died with it is reaped. */
static int change_view(struct host *h, uint8_t node, struct host_container *c, struct error *e) {
    struct confinement *confinement = c->confinement;
    const struct confinement_view *now = confinement_view(confinement);
    bool keeps_layer = h->node[node].layer_of[c->number] == c->image && !c->is_in_pod;
    bool is_same = keeps_layer && (!c->image || (now && has_same_mounts(now, &c->view)));
    if (is_same && !has_tmpfs(&c->view)) return 0;
    if (!c->is_in_pod && !confinement_is_empty(confinement))
        return is_same ? 0 : error_set(e, "a node can change its image or mounts only when all its programs restart");
    if (!keeps_layer) remove_layer(h, node, c->number);
    if (!keeps_layer && c->image && make_layer(h, node, c, e)) return -1;
    c->view.layer = h->node[node].layers;
    return confinement_use_view(confinement, c->image ? &c->view : nullptr, e);
}

const struct host_container *host_use_container(struct host *h, uint8_t node, const struct host_program *p,
                                                struct error *e) {
    if (p->container.shares_pids && !p->image) {
        error_set(e, "with share_processes, each container of the pod needs an image");
        return nullptr;
    }

    struct arena *memory = &h->node[node].memory;
    struct host_container *c = arena_alloc(memory, sizeof *c);
    uint32_t pod_number = p->container.pod_number;
    uint8_t number = pod_number ? p->program : 0;
    *c = (struct host_container){confinement_add_container(h->confinement[node], number), number, pod_number != 0,
                                 p->image};
    const char *directory = arena_take(memory, xstrdup(p->directory ? p->directory : h->layout.nodes[node].folder));
    c->directory = p->command_env ? directory : h->layout.nodes[node].folder;
    c->env = copy_environment(memory, (const char *const[]){nullptr}, p->command_env);
    if (p->image) {
        c->view = (struct confinement_view){arena_take(memory, layer_path(h, node, number, "/root")),
                                            arena_take(memory, layer_path(h, node, number, "/tmp"))};
        if (strcmp(directory, h->layout.nodes[node].folder) != 0) c->view.directory = directory;
        c->view.shares_pids = p->container.shares_pids;
        if (pod_number && use_sandbox(h, node, pod_number, &c->view, e)) return nullptr;
        if (volumes_prepare(h, node, p, memory, &c->view, e)) return nullptr;
        programs_add_image(&h->programs, p->image);
    }
    if (change_view(h, node, c, e) || choose_user(h, node, p, c, e)) return nullptr;
    if (p->image) host_provide_folders(h, node, c->confinement, p->env);
    struct filesystem *disk = h->node[node_of_slot(h->user.slots, node)].filesystem;
    if (disk && p->container.name)
        filesystem_add_container(disk, p->container.name, confinement_uts_namespace(c->confinement));
    h->node[node].containers[number] = c;
    return c;
}

int host_rename(struct host *h, uint8_t node, const char *name, struct error *e) {
    if (strlen(name) > HOST_NAME_MAX)
        return error_set(e, "the host name %s has more than %d bytes; choose a shorter one", name, HOST_NAME_MAX);
    node = slot_of_pod(h->user.slots, node);
    struct confinement *c = h->confinement[node];
    confinement_rename(c, name);
    if (h->dynamic_names) {
        snprintf(h->dynamic_names->node[node].hostname, sizeof h->dynamic_names->node->hostname, "%s", name);
        return network_update_hosts_file(h->dynamic_names, node, c, e);
    }

    /* DNS keeps the first name, so the node finds the new one only in its /etc/hosts. */
    char *hosts = xformat("%s%s %s\n", confinement_hosts(c), h->layout.nodes[node].address, name);
    int failed = confinement_set_hosts(c, hosts, e);
    free(hosts);
    return failed;
}

static bool has_mounts(const struct host_node *n) {
    for (size_t i = 0; i < PROGRAMS_MAX; i++) {
        const struct host_container *c = n->containers[i];
        if (c && c->view.mounts_count) return true;
    }
    return false;
}

/* An entry point does at its first start what `prepare` does, and that is durable, too. For example, PostgreSQL's never
 * syncs the line of pg_hba.conf that lets clients in, so every early power loss would lock them out. */
void host_sync_volumes(struct host *h) {
    for (uint8_t node = 0; node < h->layout.size; node++)
        if (has_mounts(&h->node[node])) host_disk(h, node, (struct disk_request){DISK_SYNC}, nullptr);
}

int host_reboot(struct host *h, uint8_t node, bool keeps_layer, struct error *e) {
    confinement_stop_containers(h->confinement[node]);
    remove_sandbox(h, node);
    if (!keeps_layer) remove_layer(h, node, 0);
    /* The disk may have lost its volumes, so the next start prepares and mounts them again. */
    return confinement_use_view(h->confinement[node], nullptr, e);
}

void host_close_container(struct host *h, uint8_t node) {
    remove_layer(h, node, 0);
    remove_sandbox(h, node);
    arena_free(&h->node[node].memory);
}
