/* Prepares the mounts of a node. A volume or a writable bind mount is a copy in the folder `volumes` of the node's
 * disk. The copy is made below harrow's file system, so it is durable and no fault disturbs it. */
#include "harness/worlds/hosts/volumes.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <stdlib.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cluster/service_sets.h"

#define COPY_BYTES_MAX (UINT64_C(1) << 30) /* each run makes the copy, and a simulated disk is in memory */
#define RECORDED_FILES_MAX 500u            /* of a bound folder; each stored run hashes them */

char *arena_take(struct arena *memory, char *text) {
    char *copy = arena_copy(memory, text, strlen(text) + 1);
    free(text);
    return copy;
}

char *sandbox_path(const struct host *h, uint8_t node, const char *part) {
    char *own = host_slot_path(h, node), *path = xformat("%s.sandbox%s", own, part);
    free(own);
    return path;
}

static int order_entries(const FTSENT **a, const FTSENT **b) {
    return strcmp((*a)->fts_name, (*b)->fts_name);
}

/* A project that binds its own folder would otherwise get its earlier runs, and no run would repeat. */
static bool is_left_out(const FTSENT *entry) {
    if (entry->fts_info != FTS_D || entry->fts_level == 0) return false;
    return strcmp(entry->fts_name, ".git") == 0 || folder_has(entry->fts_path, "harrow.db") ||
           folder_has(entry->fts_path, IMAGE_HINTS_FOLDER);
}

static FTS *open_tree(char *top) {
    return fts_open((char *[]){top, nullptr}, FTS_PHYSICAL | FTS_NOCHDIR | FTS_XDEV, order_entries);
}

static const FTSENT *next_entry(FTS *tree) {
    FTSENT *entry;
    while ((entry = fts_read(tree)) && (entry->fts_info == FTS_DP || is_left_out(entry)))
        if (entry->fts_info == FTS_D) fts_set(tree, entry, FTS_SKIP);
    return entry;
}

static int copy_file(const char *from, const char *to) {
    int in = open(from, O_RDONLY | O_CLOEXEC), out = in < 0 ? -1 : open(to, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    ssize_t size = -1;
    while (out >= 0 && (size = sendfile(out, in, nullptr, COPY_BYTES_MAX)) > 0) continue;
    if (in >= 0) close(in);
    if (out >= 0) close(out);
    return (int)size;
}

/* Unlike folder_copy, this keeps no owner, since a node has only one. */
static int copy_entry(const FTSENT *entry, const char *to) {
    char link[PATH_MAX] = "";
    switch (entry->fts_info) {
    case FTS_D: return mkdir(to, 0700) ? -1 : chmod(to, (entry->fts_statp->st_mode & 01777) | S_IRWXU);
    case FTS_F: return copy_file(entry->fts_path, to) ? -1 : chmod(to, entry->fts_statp->st_mode & 0777);
    case FTS_SL: return readlink(entry->fts_path, link, sizeof link - 1) < 0 ? -1 : symlink(link, to);
    case FTS_DEFAULT: return 0; /* a socket, FIFO or device */
    default: errno = entry->fts_errno; return -1;
    }
}

static int copy_tree(char *from, const char *to, struct error *e) {
    FTS *tree = open_tree(from);
    if (!tree) return error_set(e, "cannot read %s: %s", from, strerror(errno));
    uint64_t bytes = 0;
    int failed = 0;
    for (const FTSENT *entry; !failed && (entry = next_entry(tree));) {
        char *copy = xformat("%s%s", to, entry->fts_path + strlen(from));
        if (entry->fts_info == FTS_F && (bytes += (uint64_t)entry->fts_statp->st_size) > COPY_BYTES_MAX)
            failed = error_set(e, "%s has more than 1 GiB to copy to the node's disk; mount it read-only", from);
        else if (copy_entry(entry, copy))
            failed = error_set(e, "cannot copy %s to the node's disk: %s", entry->fts_path, strerror(errno));
        free(copy);
    }
    fts_close(tree);
    if (failed) folder_remove(to);
    return failed;
}

/* Lets a replay say which bound file has changed. */
static void record_files(struct host *h, char *top) {
    FTS *tree = h->user.config->output.folder ? open_tree(top) : nullptr;
    size_t count = 0;
    for (const FTSENT *entry; tree && count++ < RECORDED_FILES_MAX && (entry = next_entry(tree));)
        if (entry->fts_info == FTS_F) programs_add_path(&h->programs, entry->fts_path);
    if (tree) fts_close(tree);
}

/* `content` is the file or folder with which the copy begins; NULL stands for an empty folder. */
static int place_on_disk(const struct host *h, uint8_t node, const struct container_mount *m, char *content,
                         struct arena *memory, const char **source, struct error *e) {
    char *name = arena_take(memory, xstrdup(m->type == MOUNT_VOLUME && m->source ? m->source : m->target));
    for (char *slash = name; (slash = strchr(slash, '/'));) *slash = '+';
    char *copy = arena_take(memory, xformat("%s/volumes/%s", disk_of(h, node), name));
    *source = arena_take(memory, xformat("%s/volumes/%s", h->layout.nodes[node].folder, name));
    if (access(copy, F_OK) == 0) return 0;
    if (folder_make_parents(copy) || (!content && (mkdir(copy, 0700) || chmod(copy, 0755))))
        return error_set(e, "cannot create %s: %s", copy, strerror(errno));
    return content ? copy_tree(content, copy, e) : 0;
}

/* Appends the subpath to *source, and creates it. harrow itself reaches the volume at `path`. */
static int enter_subpath(const struct container_mount *m, const char *path, struct arena *memory, const char **source,
                         struct error *e) {
    for (const char *part = m->subpath; part && *(part += strspn(part, "/")); part += strcspn(part, "/")) {
        struct stat st;
        *source = arena_take(memory, xformat("%s/%.*s", *source, (int)strcspn(part, "/"), part));
        path = arena_take(memory, xformat("%s/%.*s", path, (int)strcspn(part, "/"), part));
        if (lstat(path, &st) && (mkdir(path, 0755) || lstat(path, &st)))
            return error_set(e, "cannot create the subpath %s for %s: %s", m->subpath, m->target, strerror(errno));
        if (S_ISLNK(st.st_mode)) /* it could lead out of the volume */
            return error_set(e, "cannot mount the subpath %s at %s, because it has a symbolic link", m->subpath,
                             m->target);
    }
    return 0;
}

/* A tmpfs with a name belongs to the pod. */
static int place_in_sandbox(const struct host *h, uint8_t node, const struct container_mount *m, struct arena *memory,
                            const char **source, struct error *e) {
    *source = arena_take(memory, sandbox_path(h, node, arena_take(memory, xformat("/volume-%s", m->source))));
    if (access(*source, F_OK) && (mkdir(*source, 0700) || chmod(*source, 01777)))
        return error_set(e, "cannot create %s: %s", *source, strerror(errno));
    return enter_subpath(m, *source, memory, source, e);
}

/* A pod's volume starts empty. Each pod has its own copy of an ephemeral one. Those of deleted pods stay on the disk,
 * since harrow's file system may have unsynced changes to them. */
static int place_pod_volume(const struct host *h, uint8_t node, struct container_mount m, uint32_t pod_number,
                            struct arena *memory, const char **source, struct error *e) {
    if (m.ephemeral || !m.source)
        m.source = arena_take(memory, xformat("%s@%u", m.source ? m.source : m.target, pod_number));
    if (place_on_disk(h, node, &m, nullptr, memory, source, e)) return -1;
    char *path = arena_take(memory, xformat("%s%s", disk_of(h, node), *source + strlen(h->layout.nodes[node].folder)));
    return enter_subpath(&m, path, memory, source, e);
}

static int find_bound(const struct container_mount *m, struct arena *memory, char **out, struct error *e) {
    struct stat st;
    char *real = realpath(m->source, nullptr);
    if (!real && errno == ENOENT && !m->read_only) return 0; /* Docker creates a folder */
    if (!real || stat(*out = arena_take(memory, real), &st))
        return error_set(e, "cannot mount %s at %s: %s", m->source, m->target, strerror(errno));
    if (!strcmp(*out, "/") || !(S_ISREG(st.st_mode) || S_ISDIR(st.st_mode)))
        return error_set(e, "cannot mount %s at %s: it must be a file, or a directory below /", m->source, m->target);
    return 0;
}

static const char *resolve_target(const struct container_image *image, const char *target, struct arena *memory,
                                  bool *is_in_image) {
    char *resolved = image_resolve(image, target);
    *is_in_image = resolved != nullptr;
    return arena_take(memory, resolved ? resolved : path_normalize(target));
}

/* Returns the first of the outermost writable bind mounts that hold `content`, or NULL. Sets *top to what it binds. */
static const struct container_mount *find_holder(const struct container_options *c, const char *content,
                                                 char top[PATH_MAX]) {
    const struct container_mount *holder = nullptr;
    for (const struct container_mount *m = c->mounts; m < c->mounts + c->mounts_count; m++) {
        char real[PATH_MAX];
        if (m->type != MOUNT_BIND || m->read_only || !realpath(m->source, real)) continue;
        size_t size = strlen(real);
        if (strncmp(content, real, size) != 0 || (content[size] && content[size] != '/')) continue;
        if (holder && size >= strlen(top)) continue;
        holder = m;
        memcpy(top, real, size + 1);
    }
    return holder;
}

/* A node has one copy of a file, however many bind mounts show it. Sets *source if such a copy holds `content`. */
static int share_copy(const struct host *h, uint8_t node, const struct host_program *p, const char *content,
                      struct arena *memory, const char **source, struct error *e) {
    char top[PATH_MAX], disk[PATH_MAX], real[PATH_MAX];
    const struct container_mount *holder = find_holder(&p->container, content, top);
    if (!holder || !realpath(disk_of(h, node), disk)) return 0;
    const struct container_mount m = {MOUNT_BIND,
                                      .target = resolve_target(p->image, holder->target, memory, &(bool){})};
    const char *copy;
    if (place_on_disk(h, node, &m, top, memory, &copy, e)) return -1;

    /* The copy may have left it out. The node may also have replaced it with a link, which could lead anywhere. */
    const char *shared = arena_take(memory, xformat("%s%s", copy, content + strlen(top)));
    const char *on_disk = arena_take(memory, xformat("%s%s", disk, shared + strlen(h->layout.nodes[node].folder)));
    if (realpath(on_disk, real) && strcmp(real, on_disk) == 0) *source = shared;
    return 0;
}

/* The file is beside the node's disk, so that no fault reaches it. `number` tells the node's mounts apart. */
static int write_text(const struct host *h, uint8_t node, const struct container_mount *m, uint64_t number,
                      struct arena *memory, struct confinement_mount *out, struct error *e) {
    char *path = arena_take(memory, xformat("%s.texts/%lu", h->layout.nodes[node].folder, number));
    out->source = path;
    out->read_only = true;
    if (access(path, F_OK) == 0) return 0;
    if (folder_make_parents(path) || file_write(path, m->content) || (m->mode && chmod(path, m->mode)))
        return error_set(e, "cannot write %s: %s", path, strerror(errno));
    return 0;
}

/* Sets *content to the volume that a one-shot job has left behind. */
static int find_handed_on(const struct host *h, const struct container_mount *m, struct arena *memory, char **content,
                          struct error *e) {
    uint8_t job = (uint8_t)__builtin_ctz(service_named(&h->user.target->services, m->from)->nodes);
    *content = arena_take(memory, xformat("%s/volumes/%s", disk_of(h, job), m->source));
    if (is_folder(*content)) return 0;
    return error_set(e, "%s has left no volume %s; give it that mount, and name it in `after`", m->from, m->source);
}

/* Lets faults name the files of a mount, by its path as it was given and by the one without symbolic links. In a
 * pod, /NAME:/PATH means the mount of one container only. */
static void name_for_faults(const struct host *h, uint8_t node, const struct confinement_mount *m, const char *given,
                            const char *container) {
    const char *folder = h->layout.nodes[node].folder;
    size_t size = strlen(folder);
    node = node_of_slot(h->user.slots, node);
    if (!h->node[node].filesystem || !m->source || strncmp(m->source, folder, size) || m->source[size] != '/') return;
    char *normal = path_normalize(given);
    filesystem_add_view(h->node[node].filesystem, m->source + size + 1, m->target);
    filesystem_add_view(h->node[node].filesystem, m->source + size + 1, normal);
    char *own = container ? xformat("/%s:%s", container, normal) : nullptr;
    if (own) filesystem_add_view(h->node[node].filesystem, m->source + size + 1, own);
    free(own);
    free(normal);
}

static int place_mount(struct host *h, uint8_t node, const struct host_program *p, struct container_mount m,
                       struct arena *memory, struct confinement_view *view, struct error *e) {
    char *content = nullptr;
    bool is_in_image;
    m.target = resolve_target(p->image, m.target, memory, &is_in_image);
    for (size_t i = 0; i < view->mounts_count; i++)
        if (strcmp(view->mounts[i].target, m.target) == 0) return 0;
    if (view->mounts_count == CONFINEMENT_MOUNTS_MAX)
        return error_set(e, "a node can have at most %u mounts and volumes", CONFINEMENT_MOUNTS_MAX);

    struct confinement_mount *out = &view->mounts[view->mounts_count++];
    *out = (struct confinement_mount){.target = m.target, .read_only = m.read_only};
    uint32_t pod = p->container.pod_number; /* its containers have different mounts */
    if (m.type == MOUNT_TMPFS) return pod && m.source ? place_in_sandbox(h, node, &m, memory, &out->source, e) : 0;
    if (m.type == MOUNT_TEXT)
        return write_text(h, node, &m, pod ? hash_bytes(m.content, m.mode) : view->mounts_count, memory, out, e);
    if (m.type == MOUNT_VOLUME && pod && !m.from) return place_pod_volume(h, node, m, pod, memory, &out->source, e);
    if (m.type == MOUNT_VOLUME && is_in_image) content = arena_take(memory, xformat("%s%s", p->image->root, m.target));
    if (m.from && find_handed_on(h, &m, memory, &content, e)) return -1;
    if (m.type == MOUNT_BIND && find_bound(&m, memory, &content, e)) return -1;
    if (m.type == MOUNT_BIND && content) record_files(h, content);
    if (m.type == MOUNT_BIND && content && share_copy(h, node, p, content, memory, &out->source, e)) return -1;
    if (out->source) return 0;
    out->source = content;
    return m.type == MOUNT_BIND && m.read_only ? 0 : place_on_disk(h, node, &m, content, memory, &out->source, e);
}

static int add_mount(struct host *h, uint8_t node, const struct host_program *p, struct container_mount m,
                     struct arena *memory, struct confinement_view *view, struct error *e) {
    size_t index = view->mounts_count;
    if (place_mount(h, node, p, m, memory, view, e)) return -1;
    if (index < view->mounts_count) name_for_faults(h, node, &view->mounts[index], m.target, p->container.name);
    return 0;
}

static int order_mounts(const void *a, const void *b) {
    return strcmp(((const struct confinement_mount *)a)->target, ((const struct confinement_mount *)b)->target);
}

int volumes_prepare(struct host *h, uint8_t node, const struct host_program *p, struct arena *memory,
                    struct confinement_view *view, struct error *e) {
    json_t *volumes = p->container.pod_number ? nullptr : json_object_get(p->image->config, "Volumes");
    view->mounts = arena_alloc(memory, CONFINEMENT_MOUNTS_MAX * sizeof *view->mounts);
    for (size_t i = 0; i < p->container.mounts_count; i++)
        if (add_mount(h, node, p, p->container.mounts[i], memory, view, e)) return -1;
    for (void *at = json_object_iter(volumes); at; at = json_object_iter_next(volumes, at)) {
        struct container_mount m = {MOUNT_VOLUME, .target = json_object_iter_key(at)};
        if (add_mount(h, node, p, m, memory, view, e)) return -1;
    }
    qsort(view->mounts, view->mounts_count, sizeof *view->mounts, order_mounts); /* outer ones first */
    return 0;
}
