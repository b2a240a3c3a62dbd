/* Warns of a node that keeps data outside its folder, where disk faults and power losses do not work as on a disk. The
 * warning must be worth reading, so files that every server leaves in such places do not count. */
#include <dirent.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "harness/worlds/hosts/host.h"
#include "nemesis/process/process.h"

/*| @term stray-data [scenarios/node-confinement]
 *| The warning about data outside a node's directory.
 *|
 *| Disk faults affect only the node's directory, so harrow warns if a node writes data elsewhere. It does not warn
 *| about empty files, pid files, locks, logs, shared memory, or libraries that a program unpacks. In real time,
 *| harrow may miss a file that is open only briefly. */

#define FOLDER_DEPTH_MAX 8

/* Pid files, locks, logs, unpacked code, Java's counters, named semaphores, files without a name, and
 * the connections of libqb. */
static const char *const harmless_paths[] = {
    "*pid",    "*pidfile", "*[./]lock", "*.lck",       "*.log",          "*.out",          "*.err",
    "*.so",    "*.so.*",   "*.jar",     "*.pyc*",      "*/hsperfdata_*", "/dev/shm/sem.*", "/dev/shm/PostgreSQL.*",
    "/proc/*", "/sys/*",   "/memfd:*",  "* (deleted)", "/dev/shm/qb-*"};

struct inspection {
    struct host *host;
    uint8_t node, container;
    const char *path; /* the file that is being looked for in the node's memory */
    bool mapped;
};

/* Returns NULL if the node has no container with that number. */
static const struct confinement *container_of(const struct inspection *s, uint8_t number) {
    return confinement_container(s->host->confinement[s->node], number);
}

static bool is_below(const char *path, const char *folder) {
    return folder && strncmp(path, folder, strlen(folder)) == 0 && path[strlen(folder)] == '/';
}

/* Decides by the path alone, since a look at the node's disk could wait for a disk fault. */
static bool may_be_stray(const struct inspection *s, const char *path) {
    const struct host *h = s->host;
    /* The top folder may be a link in an image, as from /home to /var/home. */
    const char *folder = strchrnul(h->layout.nodes[s->node].folder + 1, '/'), *found = strstr(path, folder);
    if (h->stray_data[0] || *path != '/' || (found && is_below(found, folder))) return false;
    const struct service *service = service_of_node(&h->user.target->services, s->node);
    if (service && service->is_suite) return false; /* it is not under test */
    for (size_t i = 0; i < sizeof harmless_paths / sizeof *harmless_paths; i++)
        if (fnmatch(harmless_paths[i], path, 0) == 0) return false;
    if (strstr(path, HOST_ASSERTIONS_SUFFIX "/") || confinement_is_mounted(container_of(s, s->container), path))
        return false;
    return strcmp(path, h->node[s->node].log[0].path) != 0;
}

static void find_mapping(void *ctx, int process, pid_t id) {
    struct inspection *s = ctx;
    char line[PATH_MAX + 128];
    int file = s->mapped ? -1 : openat(process, "maps", O_RDONLY | O_CLOEXEC);
    FILE *maps = file < 0 ? nullptr : fdopen(file, "r");
    while (maps && !s->mapped && fgets(line, sizeof line, maps)) s->mapped = strstr(line, s->path) != nullptr;
    if (maps) fclose(maps);
}

/* Warns of a file, unless it is empty, or shared memory in use. */
static void inspect_file(struct inspection *s, const char *path, const struct stat *st) {
    struct host *h = s->host;
    if (!S_ISREG(st->st_mode) || st->st_size == 0 || st->st_nlink == 0) return;
    s->path = path;
    s->mapped = false;
    for (uint8_t i = 0; i < PROGRAMS_MAX && is_below(path, "/dev/shm"); i++)
        if (container_of(s, i)) confinement_each_process(container_of(s, i), find_mapping, s);
    if (s->mapped) return;
    snprintf(h->stray_data, sizeof h->stray_data,
             "%s wrote %.300s outside its directory, where disk faults do not reach and syncs are not tested; make it "
             "keep its data in %s",
             node_name(s->node).text, path,
             h->node[s->node].layer_of[s->container] ? "a volume"
             : h->user.target->has_data_folder       ? "node.folder"
                                                     : "its working directory");
    for (char *at = h->stray_data; *at; at++)
        if ((unsigned char)*at < ' ' || *at == 0x7f) *at = '?';
    world_note_printf(h->user.world, NOTE_STRAY_DATA, "%s", h->stray_data);
}

/* Until it has executed its program, a child has harrow's own files open. */
static bool is_harrow(int process) {
    struct stat own, other;
    return stat("/proc/self/exe", &own) == 0 && fstatat(process, "exe", &other, 0) == 0 && own.st_dev == other.st_dev &&
           own.st_ino == other.st_ino;
}

static void inspect_descriptors(void *ctx, int process, pid_t id) {
    if (is_harrow(process)) return;
    int folder = openat(process, "fd", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *d = folder < 0 ? nullptr : fdopendir(folder);
    if (!d) return;
    for (const struct dirent *entry; (entry = readdir(d));) {
        char path[PATH_MAX];
        struct stat st;
        read_link_at(folder, entry->d_name, path);
        /* The mode of the link shows whether the file is open for writing. */
        if (may_be_stray(ctx, path) && fstatat(folder, entry->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
            st.st_mode & S_IWUSR && fstatat(folder, entry->d_name, &st, 0) == 0)
            inspect_file(ctx, path, &st);
    }
    closedir(d);
}

/* Looks at the files in a folder, which it closes, and below. Skips mounts: they show the machine's files. */
static void inspect_folder(struct inspection *s, int folder, const char *path, int depth) {
    struct stat own, st;
    DIR *d = folder < 0 ? nullptr : fdopendir(folder);
    if (!d) return;
    fstat(folder, &own);
    for (const struct dirent *entry; !s->host->stray_data[0] && (entry = readdir(d));) {
        const char *name = entry->d_name;
        if (!strcmp(name, ".") || !strcmp(name, "..") || fstatat(folder, name, &st, AT_SYMLINK_NOFOLLOW)) continue;
        if (st.st_dev != own.st_dev) continue;
        char *below = xformat("%s/%s", path, name);
        if (S_ISDIR(st.st_mode) && depth < FOLDER_DEPTH_MAX)
            inspect_folder(s, openat(folder, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC), below, depth + 1);
        else if (may_be_stray(s, below))
            inspect_file(s, below, &st);
        free(below);
    }
    closedir(d);
}

void host_note_open_file(struct host *h, uint8_t node, uint8_t container, int fd) {
    struct host_node *n = &h->node[node];
    char link[32], path[PATH_MAX];
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    read_link_at(AT_FDCWD, link, path);
    if (!may_be_stray(&(struct inspection){h, node, container}, path)) return;
    struct opened_file *slot = &n->opened[n->opened_count++ % HOST_OPENED_FILES_MAX];
    free(slot->path);
    *slot = (struct opened_file){xstrdup(path), container};
}

static void inspect_noted_files(struct inspection *s) {
    const struct opened_file *opened = s->host->node[s->node].opened;
    struct stat st;
    int root = confinement_open_folder(container_of(s, s->container), "/.");
    if (root < 0) return;
    for (size_t i = 0; i < HOST_OPENED_FILES_MAX && opened[i].path && !s->host->stray_data[0]; i++)
        if (opened[i].container == s->container && fstatat(root, opened[i].path + 1, &st, AT_SYMLINK_NOFOLLOW) == 0)
            inspect_file(s, opened[i].path, &st);
    close(root);
}

void host_inspect_open_files(struct host *h, uint8_t node) {
    if (!h->confinement[node] || !h->user.target->third_party || h->stray_data[0]) return;
    for (struct inspection s = {h, node}; s.container < PROGRAMS_MAX; s.container++)
        if (container_of(&s, s.container))
            confinement_each_process(container_of(&s, s.container), inspect_descriptors, &s);
}

void host_inspect_node(struct host *h, uint8_t node) {
    if (!h->confinement[node] || !h->user.target->third_party) return;
    host_inspect_open_files(h, node);
    for (struct inspection s = {h, node}; s.container < PROGRAMS_MAX; s.container++) {
        const struct confinement *c = container_of(&s, s.container);
        if (!c) continue;
        inspect_noted_files(&s);
        if (!confinement_is_mounted(c, "/tmp")) inspect_folder(&s, confinement_open_folder(c, "/tmp"), "/tmp", 0);
        if (!confinement_is_mounted(c, "/dev/shm"))
            inspect_folder(&s, confinement_open_folder(c, "/dev/shm"), "/dev/shm", 0);
    }
}
