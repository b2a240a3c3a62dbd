/* Gives a node the image, mounts, user and environment of its next program.
 *
 * What a node writes outside its mounts goes to its writable layer, which is in memory beside its folder. As in Docker,
 * the layer includes /tmp and /run, and outlasts a reboot. Linux cannot put it on harrow's file system, so a power loss
 * keeps all of it. A real disk may do that, too. Each container of a pod gets a new layer. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "harness/worlds/hosts/volumes.h"
#include "nemesis/process/process.h"

static char *layer_path(const struct host *h, uint8_t node, const char *part) {
    return xformat("%s.layer%s", h->layout.nodes[node].folder, part);
}

static void remove_layer(struct host *h, uint8_t node) {
    if (!h->node[node].layer_of) return;
    char *path = layer_path(h, node, "");
    umount2(path, MNT_DETACH);
    rmdir(path);
    free(path);
    h->node[node].layer_of = NULL;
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
    char *layer = layer_path(h, node, "");
    h->node[node].layer_of = c->image;
    h->node[node].layers++;
    int failed = mount_memory(layer) || mount_memory(c->view.tmp) || mount_overlay(c->image->root, layer, c->view.root);
    if (failed) error_set(e, "cannot mount an overlay of the image, which needs Linux 5.11: %s", strerror(errno));
    if (failed) remove_layer(h, node);
    free(layer);
    return failed ? -1 : 0;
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
    struct image_user user = {0};
    const char *name = p->container.user || !p->image ? p->container.user : json_text_at(p->image->config, "User");
    if (name && image_find_user(p->image, name, &user, e)) return -1;
    if (!user.uid && !p->container.user && target_of_node(h->user.target, node)->runs_as_nobody)
        user.uid = user.gid = USER_NOBODY;
    struct user_groups groups = {0};
    if (choose_groups(p, &user, &groups, e)) return -1;
    confinement_run_as(h->confinement[node], (struct user_ids){user.uid, user.gid});
    confinement_set_groups(h->confinement[node], &groups);
    if (!p->image) return 0;

    const char *added[] = {arena_take(memory, xformat("HOME=%s", user.home)),
                           arena_take(memory, xformat("HOSTNAME=%s", confinement_host_name(h->confinement[node]))),
                           NULL};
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

static int change_view(struct host *h, uint8_t node, struct host_container *c, bool is_pod, struct error *e) {
    struct confinement *confinement = h->confinement[node];
    const struct confinement_view *now = confinement_view(confinement);
    bool keeps_layer = h->node[node].layer_of == c->image && !is_pod;
    bool is_same = keeps_layer && (!c->image || (now && has_same_mounts(now, &c->view)));
    if (is_same && !has_tmpfs(&c->view)) return 0;
    if (!confinement_is_empty(confinement))
        return is_same ? 0 : error_set(e, "a node can change its image or mounts only when all its programs restart");
    if (!keeps_layer) remove_layer(h, node);
    if (!keeps_layer && c->image && make_layer(h, node, c, e)) return -1;
    c->view.layer = h->node[node].layers;
    return confinement_use_view(confinement, c->image ? &c->view : NULL, e);
}

int host_use_container(struct host *h, uint8_t node, const struct host_program *p, struct error *e) {
    struct arena *memory = &h->node[node].memory;
    struct host_container *c = arena_copy(memory, &(struct host_container){p->image}, sizeof *c);
    const char *directory = arena_take(memory, xstrdup(p->directory ? p->directory : h->layout.nodes[node].folder));
    c->directory = p->command_env ? directory : h->layout.nodes[node].folder;
    c->env = copy_environment(memory, (const char *const[]){NULL}, p->command_env);
    if (p->image) {
        c->view = (struct confinement_view){arena_take(memory, layer_path(h, node, "/root")),
                                            arena_take(memory, layer_path(h, node, "/tmp"))};
        if (strcmp(directory, h->layout.nodes[node].folder) != 0) c->view.directory = directory;
        if (volumes_prepare(h, node, p, memory, &c->view, e)) return -1;
        programs_add_image(&h->programs, p->image);
    }
    if (change_view(h, node, c, p->container.pod_number, e) || choose_user(h, node, p, c, e)) return -1;
    h->node[node].container = c;
    return 0;
}

/* An entry point does at its first start what `prepare` does, and that is durable, too. For example, PostgreSQL's never
 * syncs the line of pg_hba.conf that lets clients in, so every early power loss would lock them out. */
void host_sync_volumes(struct host *h) {
    for (uint8_t node = 0; node < h->layout.size; node++) {
        const struct host_container *c = h->node[node].container;
        if (c && c->view.mounts_count) host_disk(h, node, (struct disk_request){DISK_SYNC}, NULL);
    }
}

int host_reboot(struct host *h, uint8_t node, bool keeps_layer, struct error *e) {
    if (!keeps_layer) remove_layer(h, node);
    /* The disk may have lost its volumes, so the next start prepares and mounts them again. */
    return confinement_use_view(h->confinement[node], NULL, e);
}

void host_close_container(struct host *h, uint8_t node) {
    remove_layer(h, node);
    arena_free(&h->node[node].memory);
}
