/* Builds the tree of files that the programs of a confinement see, on the machine's root folder or on that of an image.
 * This code runs in the guard, so it must not allocate memory or take locks. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "nemesis/process/internal.h"

#define MOUNT_LIST_BYTES_MAX (4u << 20)        /* enough for about 30,000 mounts */
#define STAGE "/dev/shm"                       /* the guard builds mounts here, before a private folder hides them */
#define OWN_DESCRIPTORS "/proc/thread-self/fd" /* in an image, the guard's /proc/self/fd is covered */
#define RESOLVER_FILE "/etc/resolv.conf"
#define RESOLVER_BYTES_MAX 256 /* the options have one name of a namespace */

#ifndef SYS_mount_setattr /* the number is the same on every architecture */
#define SYS_mount_setattr 442
#endif

const char *const private_folders[COVERED_FOLDERS] = {"/tmp", "/dev/shm", "/run", ""};
static const char *own_descriptors = OWN_DESCRIPTORS;
static const char *const harmless_devices[] = {"/dev/null", "/dev/zero", "/dev/full", "/dev/random", "/dev/urandom"};
static const char *const device_links[][2] = {{"/dev/fd", "/proc/self/fd"},
                                              {"/dev/stdin", "/proc/self/fd/0"},
                                              {"/dev/stdout", "/proc/self/fd/1"},
                                              {"/dev/stderr", "/proc/self/fd/2"},
                                              {"/dev/ptmx", "pts/ptmx"}};
/* These folders of /run hold the files of users. All others belong to services, and a program gets empty ones. */
static const char *const shared_run_folders[] = {"media", "user"};

int record_failure(struct setup_result *r, const char *subject) {
    r->error = errno;
    snprintf(r->subject, sizeof r->subject, "%s", subject);
    return -1;
}

/* Changes the flags of one mount and keeps the others. statfs and mount use the same flag values. */
static int change_mount_flags(const char *path, uint64_t set, uint64_t clear) {
    struct statfs st;
    if (statfs(path, &st)) return -1;
    uint64_t flags = (uint64_t)st.f_flags & (MS_RDONLY | MS_NOSUID | MS_NODEV | MS_NOEXEC);
    return mount(nullptr, path, nullptr, MS_REMOUNT | MS_BIND | ((flags | set) & ~clear), nullptr);
}

/* Copies the fifth field of a line of mountinfo, and decodes its \ooo escapes. */
static void read_mount_point(const char *line, char out[PATH_MAX]) {
    size_t size = 0;
    for (int words = 0; words < 4 && *line; line++) words += *line == ' ';
    while (*line && *line != ' ' && size < PATH_MAX - 1) {
        bool escaped = *line == '\\' && strspn(line + 1, "01234567") >= 3;
        out[size++] = escaped ? (char)((line[1] & 7) << 6 | (line[2] & 7) << 3 | (line[3] & 7)) : *line;
        line += escaped ? 4 : 1;
    }
    out[size] = 0;
}

/* Changes the mounts at and below `top` one by one, for Linux before 5.12. Skips hidden or unreachable mounts. */
static int change_mounts_one_by_one(const char *top, uint64_t set, uint64_t clear) {
    static char list[MOUNT_LIST_BYTES_MAX];
    size_t size = 0, top_size = strcmp(top, "/") ? strlen(top) : 0;
    int file = open("/proc/self/mountinfo", O_RDONLY | O_CLOEXEC);
    if (file < 0) return -1;
    ssize_t got;
    while ((got = read(file, list + size, sizeof list - 1 - size)) > 0) size += (size_t)got;
    close(file);
    if (size == sizeof list - 1) errno = EFBIG;
    if (got < 0 || size == sizeof list - 1) return -1;
    list[size] = 0;
    for (const char *line = list; *line; line += strcspn(line, "\n") + 1) {
        char path[PATH_MAX];
        read_mount_point(line, path);
        if (strncmp(path, top, top_size) || (path[top_size] && path[top_size] != '/')) continue;
        if (change_mount_flags(path, set, clear) && errno != ENOENT && errno != EACCES && errno != EINVAL &&
            errno != ENOTCONN)
            return -1;
    }
    return 0;
}

/* Sets and clears MS_RDONLY and MS_NODEV on a mount and all mounts below it. mount_setattr uses the same values. */
static int change_mount_tree(const char *path, uint64_t set, uint64_t clear, struct setup_result *r) {
    const uint64_t attributes[4] = {set, clear};
    if (syscall(SYS_mount_setattr, AT_FDCWD, path, AT_RECURSIVE, attributes, sizeof attributes) == 0) return 0;
    return change_mounts_one_by_one(path, set, clear) ? record_failure(r, path) : 0;
}

/* Makes `path` a mount of its own, and changes it and all mounts below it. Does nothing if the path is missing. */
static int remount(const char *path, uint64_t set, uint64_t clear, struct setup_result *r) {
    if (mount(path, path, nullptr, MS_BIND | MS_REC, nullptr)) return errno == ENOENT ? 0 : record_failure(r, path);
    return change_mount_tree(path, set, clear, r);
}

/* What the confinement shows of the machine's /tmp is mounted below its own, and so stays read-only. */
int confinement_protect_files(void) {
    struct setup_result unused;
    if (unshare(CLONE_NEWNS) || mount("none", "/", nullptr, MS_REC | MS_PRIVATE, nullptr)) return -1;
    if (change_mount_tree("/", MS_RDONLY, 0, &unused) || change_mount_flags("/tmp", 0, MS_RDONLY)) return -1;
    return chdir("/tmp");
}

struct listing { /* reads a folder without opendir, which allocates memory */
    int folder;
    ssize_t at, size;
    alignas(struct dirent64) char entries[4096];
};

/* Returns NULL at the end of the folder, or with a negative l->size after an error. */
static const struct dirent64 *next_entry(struct listing *l) {
    if (l->at == l->size) {
        l->at = 0;
        if ((l->size = getdents64(l->folder, l->entries, sizeof l->entries)) <= 0) return nullptr;
    }
    const struct dirent64 *entry = (const void *)(l->entries + l->at);
    l->at += entry->d_reclen;
    return entry;
}

/* The folders of processes, and links into them, must stay writable. */
int mounts_make_proc(struct setup_result *r) {
    if (mount("proc", "/proc", "proc", MS_NOSUID | MS_NODEV | MS_NOEXEC, nullptr)) return record_failure(r, "/proc");
    struct listing l = {open("/proc", O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
    for (const struct dirent64 *entry; (entry = next_entry(&l));) {
        char path[sizeof r->subject];
        snprintf(path, sizeof path, "/proc/%s", entry->d_name);
        bool is_of_kernel = entry->d_type != DT_LNK && !strchr(".0123456789", entry->d_name[0]);
        if (is_of_kernel && remount(path, MS_RDONLY, 0, r)) return -1;
    }
    return l.size < 0 ? record_failure(r, "/proc") : 0;
}

void mounts_leave_proc(void) {
    if (chdir(OWN_DESCRIPTORS) == 0) own_descriptors = ".";
}

/* Device files can be anywhere, so all mounts get MS_NODEV. /dev/shm stays writable. Programs get
 * their own pseudo-terminals. */
static int protect_devices(struct setup_result *r) {
    if (change_mount_tree("/", MS_NODEV, 0, r) || remount("/dev", 0, 0, r) || remount("/dev/shm", 0, 0, r)) return -1;
    if (change_mount_flags("/dev", MS_RDONLY, 0)) return record_failure(r, "/dev");
    for (size_t i = 0; i < sizeof harmless_devices / sizeof *harmless_devices; i++)
        if (remount(harmless_devices[i], MS_RDONLY, MS_NODEV, r)) return -1;
    if (mount("devpts", "/dev/pts", "devpts", MS_NOSUID | MS_NOEXEC, "newinstance,ptmxmode=0666") == 0)
        mount("/dev/pts/ptmx", "/dev/ptmx", nullptr, MS_BIND, nullptr);
    return 0;
}

/* Mounts a file with `text` over `path`, if that exists. */
static int replace_file(const char *path, const char *stage, const char *text, struct setup_result *r) {
    if (access(path, F_OK)) return 0;
    int file = open(stage, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
    bool written = file >= 0 && write(file, text, strlen(text)) == (ssize_t)strlen(text);
    if (file >= 0) close(file);
    return !written || mount(stage, path, nullptr, MS_BIND, nullptr) ? record_failure(r, path) : 0;
}

/* /sys lists the interfaces of the network namespace that mounted it. Some containers refuse a new mount of it. */
static void list_own_interfaces(void) {
    if (mkdir(STAGE "/sys", 0755) ||
        mount("sysfs", STAGE "/sys", "sysfs", MS_RDONLY | MS_NOSUID | MS_NODEV | MS_NOEXEC, nullptr))
        return;
    mount(STAGE "/sys/class/net", "/sys/class/net", nullptr, MS_BIND, nullptr);
    mount(STAGE "/sys/devices/virtual/net", "/sys/devices/virtual/net", nullptr, MS_BIND, nullptr);
}

static int mount_memory(const char *path, struct setup_result *r) {
    return mount("tmpfs", path, "tmpfs", MS_NOSUID | MS_NODEV, "mode=1777") ? record_failure(r, path) : 0;
}

static int replace_resolver_file(const struct confinement_options *o, const char *stage, struct setup_result *r) {
    char text[RESOLVER_BYTES_MAX];
    snprintf(text, sizeof text, "nameserver 127.0.0.11\n%s", o->resolver_options);
    return replace_file(RESOLVER_FILE, stage, text, r);
}

static int set_names(const struct confinement_options *o, struct setup_result *r) {
    char line[HOST_NAME_MAX + 2];
    snprintf(line, sizeof line, "%s\n", o->host_name);
    if (sethostname(o->host_name, strlen(o->host_name))) return record_failure(r, "the host name");
    list_own_interfaces();
    /* Only services and dynamic names have a DNS server. Even without it, an unknown name fails at once. */
    if ((o->view || o->needs_dns) && replace_resolver_file(o, STAGE "/resolv.conf", r)) return -1;
    if (replace_file("/etc/hostname", STAGE "/hostname", line, r)) return -1;
    return replace_file("/etc/hosts", STAGE "/hosts", o->hosts, r);
}

void mount_hidden_entry(int hidden, const char *folder, const char *name) {
    char from[PATH_MAX], to[PATH_MAX];
    struct stat st;
    snprintf(from, sizeof from, "%s/%d/%s", own_descriptors, hidden, name);
    snprintf(to, sizeof to, "%s/%s", folder, name);
    if (lstat(from, &st)) return;
    folder_make_parents(to);
    if (S_ISLNK(st.st_mode)) {
        char target[PATH_MAX] = "";
        if (readlink(from, target, sizeof target - 1) > 0 && symlink(target, to)) return;
    } else if ((S_ISDIR(st.st_mode) ? mkdir(to, 0755) : mknod(to, S_IFREG, 0)) == 0 || errno == EEXIST) {
        mount(from, to, nullptr, MS_BIND | MS_REC, nullptr);
    }
}

/* Gives a private folder the entries of the one that it covers. Unless they are `whole`, it gets only links and empty
 * folders, since servers expect theirs to exist. */
static void fill_private_folder(int covered, const char *path, bool whole) {
    struct listing l = {openat(covered, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
    for (const struct dirent64 *entry; (entry = next_entry(&l));) {
        char below[NAME_MAX + 16];
        snprintf(below, sizeof below, "%s/%s", path, entry->d_name);
        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0) continue;
        if (whole || entry->d_type == DT_LNK)
            mount_hidden_entry(covered, path, entry->d_name);
        else if (entry->d_type == DT_DIR)
            mkdir(below, 01777);
    }
    close(l.folder);
}

static int bind_descriptor(int source, const char *to, struct setup_result *r) {
    char from[32];
    snprintf(from, sizeof from, "%s/%d", own_descriptors, source);
    return mount(from, to, nullptr, MS_BIND | MS_REC, nullptr) ? record_failure(r, to) : 0;
}

/* `tmp` is the open /tmp of a view, or -1. */
static int make_private_folders(int tmp, const int hidden[COVERED_FOLDERS], struct setup_result *r) {
    bool in_image = tmp >= 0;
    for (int i = 0; i < PRIVATE_FOLDERS; i++) {
        const char *path = private_folders[i];
        if (in_image && i == RUN_FOLDER) continue; /* as in Docker, it belongs to the writable layer */
        int covered = open(path, O_PATH | O_CLOEXEC);
        if (covered < 0) continue;
        if (in_image && strcmp(path, "/tmp") == 0 ? bind_descriptor(tmp, path, r) : mount_memory(path, r)) return -1;
        if (i == RUN_FOLDER || (in_image && strcmp(path, STAGE) != 0)) fill_private_folder(covered, path, in_image);
    }
    for (size_t i = 0; !in_image && i < sizeof shared_run_folders / sizeof *shared_run_folders; i++)
        mount_hidden_entry(hidden[RUN_FOLDER], "/run", shared_run_folders[i]);
    return 0;
}

/* Gives an image the small /dev of a container. The devices keep the flags that protect_devices has given them. */
static int make_devices(int machine, struct setup_result *r) {
    mkdir("/dev", 0755);
    if (mount("tmpfs", "/dev", "tmpfs", MS_NOSUID | MS_NODEV, "mode=755")) return record_failure(r, "/dev");
    for (size_t i = 0; i < sizeof harmless_devices / sizeof *harmless_devices; i++)
        mount_hidden_entry(machine, "", harmless_devices[i] + 1);
    mount_hidden_entry(machine, "", "dev/tty");
    mount_hidden_entry(machine, "", "dev/pts");
    for (size_t i = 0; i < sizeof device_links / sizeof *device_links; i++)
        if (symlink(device_links[i][1], device_links[i][0])) return record_failure(r, device_links[i][0]);
    return 0;
}

/* Makes an image the root folder. The machine's mounts stay under it. From then on, no link leads out of the image. */
static int enter_image(int image, int machine, struct setup_result *r) {
    static const char *const taken_over[] = {"proc", "sys"};
    static const char *const replaced[] = {"/etc/hosts", "/etc/hostname", "/etc/resolv.conf"};
    if (mkdir(STAGE "/root", 0755) || bind_descriptor(image, STAGE "/root", r)) return record_failure(r, "the image");
    if (chdir(STAGE "/root") || mount(".", "/", nullptr, MS_MOVE, nullptr) || chroot("."))
        return record_failure(r, "the image as the root directory");
    if (fchdir(machine)) return record_failure(r, "/");
    for (size_t i = 0; i < sizeof taken_over / sizeof *taken_over; i++) {
        char to[8];
        snprintf(to, sizeof to, "/%s", taken_over[i]);
        mkdir(to, 0755);
        if (mount(taken_over[i], to, nullptr, MS_BIND | MS_REC, nullptr)) return record_failure(r, to);
    }
    if (make_devices(machine, r)) return -1;
    mkdir("/etc", 0755);
    for (size_t i = 0; i < sizeof replaced / sizeof *replaced; i++) {
        unlink(replaced[i]);
        mknod(replaced[i], S_IFREG | 0644, 0);
    }
    for (int i = 0; i < PRIVATE_FOLDERS; i++) mkdir(private_folders[i], 0755);
    /* An ordinary folder for confinement_link_output covers the guard's descriptors, which stay out of reach. */
    if (mkdir(STAGE "/fd", 0755) == 0) mount(STAGE "/fd", "/proc/1/fd", nullptr, MS_BIND, nullptr);
    return chdir("/") ? record_failure(r, "/") : 0;
}

/* Whatever fails here makes the mount or the chdir fail that needs the entry. */
static void make_entry(const char *path, bool is_file) {
    char copy[PATH_MAX];
    snprintf(copy, sizeof copy, "%s", path);
    folder_make_parents(copy);
    if (is_file)
        mknod(path, S_IFREG | 0644, 0);
    else
        mkdir(path, 0755);
}

static int add_mount(const struct confinement_mount *m, int source, struct setup_result *r) {
    struct statx st; /* a disk of harrow's must not be asked, since a fault may delay its answer */
    bool is_known = m->source && statx(source, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_TYPE, &st) == 0;
    make_entry(m->target, is_known && !S_ISDIR(st.stx_mode));
    if (m->source ? bind_descriptor(source, m->target, r) : mount_memory(m->target, r)) return -1;
    /* A disk that harrow later mounts below a bound folder would be writable. */
    if (mount("none", m->target, nullptr, MS_REC | MS_PRIVATE, nullptr)) return record_failure(r, m->target);
    return m->read_only ? change_mount_tree(m->target, MS_RDONLY, 0, r) : 0;
}

bool path_is_within(const char *path, const char *folder) {
    size_t size = strlen(folder);
    return strncmp(path, folder, size) == 0 && (!path[size] || path[size] == '/');
}

static bool would_cover_mount(const struct confinement_view *view, const char *path) {
    for (size_t i = 0; i < view->mounts_count; i++)
        if (path_is_within(view->mounts[i].target, path)) return true;
    return false;
}

/* The folders on the way to /tmp/a/b/c get a file system of their own at /tmp/a. Otherwise, the length of that path
 * would decide the inode numbers of the container's own files in /tmp. */
static void separate_parents(const struct confinement_view *view, const char *path, struct setup_result *r) {
    for (int i = 0; i < PRIVATE_FOLDERS; i++) {
        size_t size = strlen(private_folders[i]);
        const char *end =
            path_is_within(path, private_folders[i]) && path[size] ? strchr(path + size + 1, '/') : nullptr;
        if (!end) continue;
        char top[PATH_MAX];
        struct stat outer, inner;
        snprintf(top, sizeof top, "%.*s", (int)(end - path), path);
        mkdir(top, 0755);
        bool is_mounted = stat(private_folders[i], &outer) || stat(top, &inner) || outer.st_dev != inner.st_dev;
        if (!is_mounted && !would_cover_mount(view, top)) mount_memory(top, r);
    }
}

void mounts_provide(const struct confinement_view *view, const int hidden[COVERED_FOLDERS],
                    const struct confinement_mount *m) {
    struct setup_result ignored;
    if (would_cover_mount(view, m->target)) return;
    int folder = 0;
    while (!path_is_within(m->source, private_folders[folder])) folder++; /* the last one is the root */
    const char *name = m->source + strlen(private_folders[folder]);
    int source = openat(hidden[folder], *name ? name + 1 : ".", O_PATH | O_CLOEXEC);
    if (source < 0) return;

    separate_parents(view, m->target, &ignored);
    if (add_mount(m, source, &ignored) && m->read_only) umount2(m->target, MNT_DETACH); /* it may be writable */
    close(source);
}

static int open_source(const char *path, int *out, struct setup_result *r) {
    *out = path ? open(path, O_PATH | O_CLOEXEC) : -1;
    return path && *out < 0 ? record_failure(r, path) : 0;
}

static int enter_view(const struct confinement_options *o, int hidden[COVERED_FOLDERS], struct setup_result *r) {
    const struct confinement_view *v = o->view;
    int root, tmp, sandbox, sources[CONFINEMENT_MOUNTS_MAX] = {};
    if (open_source("/", &hidden[ROOT_FOLDER], r) || open_source(v->root, &root, r) || open_source(v->tmp, &tmp, r))
        return -1;
    if (open_source(v->sandbox, &sandbox, r)) return -1;
    for (size_t i = 0; i < v->mounts_count; i++)
        if (open_source(v->mounts[i].source, &sources[i], r)) return -1;

    if (mount_memory(STAGE, r) || enter_image(root, hidden[ROOT_FOLDER], r) || set_names(o, r) ||
        make_private_folders(tmp, hidden, r))
        return -1;
    if (v->sandbox && bind_descriptor(openat(sandbox, "shm", O_PATH | O_NOFOLLOW | O_CLOEXEC), "/dev/shm", r))
        return -1;
    for (size_t i = 0; i < v->mounts_count; i++)
        if (add_mount(&v->mounts[i], sources[i], r)) return -1;
    if (v->directory) make_entry(v->directory, false);
    return 0;
}

/* With systemd-resolved and others, the file is a link into /run, which is private and empty by now. */
static int provide_linked_resolver_file(const struct confinement_options *o, struct setup_result *r) {
    char target[PATH_MAX] = "";
    if (access(RESOLVER_FILE, F_OK) == 0) return 0;
    const char *in_run = readlink(RESOLVER_FILE, target, sizeof target - 1) > 0 ? strstr(target, "/run/") : nullptr;
    if (in_run) make_entry(in_run, true);
    if (!in_run || access(RESOLVER_FILE, F_OK)) return record_failure(r, RESOLVER_FILE);
    return replace_resolver_file(o, in_run, r);
}

int mounts_prepare(const struct confinement_options *o, int hidden[COVERED_FOLDERS], struct setup_result *r) {
    if (mount("none", "/", nullptr, MS_REC | MS_SLAVE, nullptr)) return record_failure(r, "/");
    if (mounts_make_proc(r) || remount("/sys", MS_RDONLY, 0, r) || protect_devices(r)) return -1;
    for (int i = 0; i < PRIVATE_FOLDERS; i++) hidden[i] = open(private_folders[i], O_PATH | O_CLOEXEC);
    if (o->view) return enter_view(o, hidden, r);
    hidden[ROOT_FOLDER] = -1;
    if (mount_memory(STAGE, r) || set_names(o, r) || make_private_folders(-1, hidden, r)) return -1;
    return o->needs_dns ? provide_linked_resolver_file(o, r) : 0;
}
