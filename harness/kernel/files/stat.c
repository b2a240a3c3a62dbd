/*
 * The calls that describe a file or a file system, or set a file's times. Linux executes them, and we replace whatever
 * in the answer would differ between runs.
 *
 * Linux stamps files with real time, so we keep times of our own, and inotify tells us which files a thread has changed
 * in its turn. That costs no stop at a write, a rename or the like.
 *
 * A file of the machine that the run has not written keeps its times, because caches of compiled code depend on them.
 * Any other file that we meet for the first time, such as a pipe, gets the current time.
 *
 * A container has more file systems than the table of places can list: up to three for its overlay, and one for each
 * tmpfs. Linux gives them whichever device numbers are free, so we number them in the order in which we meet them.
 *
 * The containers of a pod show the same device numbers for their own /tmp, /proc and so on, but the files in them are
 * different. A file on the disk or in the pod's shared memory has the same number and times for all of them.
 */
#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/inotify.h>
#include <sys/socket.h>
#include <sys/statfs.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "harness/kernel/files/files.h"

#define FIRST_NUMBER 2000000000u /* above the inode numbers of most disks, and small enough for an int */
#define FIRST_DEVICE 1000u       /* the minor number of the first place */
#define SHARED_MEMORY_PLACE 3u
#define MQUEUE_MAGIC 0x19800202
#define NAME_EVENTS (IN_CREATE | IN_DELETE | IN_MOVE)
#define STATUS_EVENTS (IN_ATTRIB | IN_MOVE_SELF)

#define DISK_BYTES (UINT64_C(64) << 30) /* the size that programs see; half of it is free */
#define DISK_FILES (UINT64_C(4) << 20)
#define MOUNT_ID_FIELDS 0x5000u /* STATX_MNT_ID and STATX_MNT_ID_UNIQUE */
#define HERE ((uint64_t)AT_FDCWD)

/* The file systems whose device numbers depend on what else is mounted on the machine. */
static const struct place {
    const char *path; /* below /proc/PID; NULL stands for the folder of kernel_options */
    long type;
    bool is_own;    /* only the run creates files there, so their inode numbers repeat */
    bool is_shared; /* between the containers of a pod */
} places[] = {
    {"cwd", FUSE_SUPER_MAGIC, true, true},
    {"cwd", TMPFS_MAGIC, true, true},
    {"root/tmp", TMPFS_MAGIC, true},
    [SHARED_MEMORY_PLACE] = {"root/dev/shm", TMPFS_MAGIC, true, true},
    {nullptr, TMPFS_MAGIC, true, true},
    {"root/run", TMPFS_MAGIC},
    {"root/dev", TMPFS_MAGIC},
    {"root/dev/pts", DEVPTS_SUPER_MAGIC},
    {"root/dev/mqueue", MQUEUE_MAGIC},
    {"root/proc", PROC_SUPER_MAGIC},
    {"root/sys", SYSFS_MAGIC},
};
#define PLACES (sizeof places / sizeof *places)

struct inode {
    uint64_t number;
    struct statx_timestamp accessed, born, changed, modified;
};

struct file_systems { /* those that one container of a host sees */
    uint8_t host, container;
    dev_t devices[PLACES];   /* the real ones, or 0 */
    uint32_t reboots, layer; /* of the confinement and its view; the layer is 0 without a view */
    dev_t names;             /* the real device of the /etc/hosts that harrow has made, or 0 */
};

struct inodes {
    int watcher;         /* an inotify descriptor */
    bool has_overflowed; /* it has lost events */
    struct inode *all;
    size_t count, capacity;
    struct map64 by_identity, by_watch; /* indexes into `all` */
    uint64_t numbers_used;
    struct file_systems seen[KERNEL_HOSTS_MAX][PROGRAMS_MAX];
    bool is_pod[KERNEL_HOSTS_MAX];
    dev_t sockets;                       /* their real device */
    const char *disks[KERNEL_HOSTS_MAX]; /* see struct kernel_program */
    uint64_t stamped_ns[KERNEL_HOSTS_MAX];
    struct map64 minors; /* our numbers for the devices of containers */
    uint32_t minors_used;
    struct timespec began; /* by the clock with which Linux stamps files */
};

static dev_t device_of_sockets(void) {
    struct stat st;
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return 0;
    dev_t device = fstat(fd, &st) ? 0 : st.st_dev;
    close(fd);
    return device;
}

struct inodes *inodes_new(struct error *e) {
    int watcher = inotify_init1(IN_NONBLOCK | IN_CLOEXEC);
    if (watcher < 0) {
        error_set(e,
                  "cannot watch files: %s; each worker needs one instance of inotify, so use fewer --jobs, or raise "
                  "the sysctl fs.inotify.max_user_instances",
                  strerror(errno));
        return nullptr;
    }
    struct inodes *s = xcalloc(1, sizeof *s);
    s->watcher = watcher;
    for (uint8_t host = 0; host < KERNEL_HOSTS_MAX; host++)
        for (uint8_t i = 0; i < PROGRAMS_MAX; i++) s->seen[host][i] = (struct file_systems){host, i};
    s->sockets = device_of_sockets();
    clock_gettime(CLOCK_REALTIME_COARSE, &s->began);
    return s;
}

void inodes_free(struct inodes *s) {
    if (!s) return;
    close(s->watcher);
    map64_free(&s->by_identity);
    map64_free(&s->by_watch);
    map64_free(&s->minors);
    free(s->all);
    free(s);
}

struct descriptor_path descriptor_path(int fd) {
    struct descriptor_path path;
    snprintf(path.text, sizeof path.text, "/proc/self/fd/%d", fd);
    return path;
}

/* Two changes in one instant still get different times. */
static struct statx_timestamp inode_time_now(struct kernel *k, uint8_t host) {
    uint64_t ns = host_time_ns(k, host, BASE_WALL), *last_ns = &k->inodes->stamped_ns[host];
    *last_ns = ns = ns <= *last_ns && *last_ns - ns < NS_PER_MS ? *last_ns + 1 : ns;
    return (struct statx_timestamp){.tv_sec = (int64_t)(ns / NS_PER_S), .tv_nsec = (uint32_t)(ns % NS_PER_S)};
}

static dev_t device_of(const struct statx *st) {
    return makedev(st->stx_dev_major, st->stx_dev_minor);
}

struct statx file_status(int fd) {
    struct statx st = {};
    statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_BASIC_STATS, &st);
    return st;
}

static bool is_log_of(const struct program *p, const struct statx *st) {
    return st->stx_ino == p->log.inode && device_of(st) == p->log.device;
}

/* A tool reaches the log of its node through /proc/1/fd. */
bool is_program_log(const struct thread *t, const struct statx *st) {
    const struct tracer *tracer = t->k->tracer;
    for (size_t i = 0; t->program->is_tool && i < tracer->programs_count; i++)
        if (!tracer->programs[i]->is_tool && is_log_of(tracer->programs[i], st)) return true;
    return is_log_of(t->program, st);
}

static struct file_systems *seen_by(const struct thread *t) {
    return &t->k->inodes->seen[t->program->host][t->program->container];
}

static const struct place *place_of(const struct file_systems *seen, const struct statx *real) {
    for (size_t i = 0; i < PLACES; i++)
        if (seen->devices[i] == device_of(real)) return &places[i];
    return nullptr;
}

/* With `is_fresh`, the device has just been mounted, and may have the real number of one that is gone. */
static uint32_t number_device(struct inodes *s, const struct file_systems *seen, dev_t device, bool is_fresh) {
    bool is_new;
    uint64_t *minor = map64_put(&s->minors, hash_mix(hash_mix(seen->host + 1u, seen->layer), device), &is_new);
    if (is_new || is_fresh) *minor = FIRST_DEVICE + PLACES + ++s->minors_used;
    return (uint32_t)*minor;
}

/* Returns the minor number that programs see for the file's device, or 0 if they see the real device. */
static uint32_t shown_minor(struct inodes *s, const struct file_systems *seen, const struct statx *real) {
    const struct place *place = place_of(seen, real);
    if (place) return FIRST_DEVICE + (uint32_t)(place - places);
    if (device_of(real) == seen->names) return FIRST_DEVICE + PLACES;
    if (s->is_pod[seen->host] && device_of(real) == s->sockets) return 0; /* /proc/net/tcp lists all its sockets */
    return seen->layer && !real->stx_dev_major ? number_device(s, seen, device_of(real), false) : 0;
}

/* A file keeps its identity when its disk is mounted again after a power loss. */
static uint64_t identity_of(struct inodes *s, const struct file_systems *seen, const struct statx *real) {
    uint32_t minor = shown_minor(s, seen, real);
    const struct place *place = place_of(seen, real);
    uint32_t owner = seen->host + 1u + (place && !place->is_shared ? seen->container * KERNEL_HOSTS_MAX : 0u);
    uint64_t device = minor ? hash_mix(owner, minor - FIRST_DEVICE) : hash_u64(device_of(real));
    return hash_mix(device, real->stx_ino);
}

static bool is_machine_file(const struct file_systems *seen, const struct statx *real) {
    return !place_of(seen, real) && real->stx_nlink &&
           (S_ISREG(real->stx_mode) || S_ISDIR(real->stx_mode) || S_ISLNK(real->stx_mode));
}

static void renew(struct kernel *k, const struct file_systems *seen, struct inode *inode, const struct statx *real,
                  bool keeps_number) {
    const struct place *place = place_of(seen, real);
    struct statx_timestamp now = inode_time_now(k, seen->host);
    /* Volumes share a file system with harrow's logs and links, whose count differs. So containers get our numbers. */
    keeps_number |= place && place->is_own && !seen->layer;
    *inode =
        (struct inode){keeps_number ? real->stx_ino : FIRST_NUMBER + k->inodes->numbers_used++, now, now, now, now};
}

/* `real` is what Linux says about the file. The result is valid until the next call. */
static struct inode *inode_get(struct kernel *k, const struct file_systems *seen, const struct statx *real) {
    struct inodes *s = k->inodes;
    bool is_new;
    uint64_t *index = map64_put(&s->by_identity, identity_of(s, seen, real), &is_new);
    if (is_new) {
        ARRAY_ROOM(s->all, s->count, s->capacity);
        *index = s->count++;
        renew(k, seen, &s->all[*index], real, is_machine_file(seen, real));
    }
    return &s->all[*index];
}

uint64_t file_number(struct kernel *k, uint8_t host, int fd) {
    struct statx st = file_status(fd);
    return st.stx_mask ? inode_get(k, &k->inodes->seen[host][0], &st)->number : 0;
}

void inode_watch(const struct thread *t, const char *path, const struct statx *real, bool may_be_new) {
    struct inodes *s = t->k->inodes;
    int watch =
        inotify_add_watch(s->watcher, path, STATUS_EVENTS | (S_ISDIR(real->stx_mode) ? NAME_EVENTS : IN_MODIFY));
    struct inode *inode = inode_get(t->k, seen_by(t), real);
    bool is_new = true; /* Linux reuses inode numbers, but not watches */
    if (watch >= 0)
        *map64_put(&s->by_watch, (uint64_t)watch, &is_new) = (uint64_t)(inode - s->all);
    else if (errno == ENOSPC)
        report_finding(t, FINDING_NOT_REPEATABLE, "times of files stand still; raise fs.inotify.max_user_watches");
    if (is_new && may_be_new) renew(t->k, seen_by(t), inode, real, false);
}

/* inotify does not report writes to a file in memory, such as a node's log. */
void inode_on_log_write(const struct thread *t, const struct statx *real) {
    struct inode *inode = inode_get(t->k, seen_by(t), real);
    inode->modified = inode->changed = inode_time_now(t->k, t->program->host);
}

void inodes_update(struct kernel *k, uint8_t host) {
    struct inodes *s = k->inodes;
    struct statx_timestamp now = {};
    alignas(struct inotify_event) char events[4096];
    for (ssize_t size; (size = read(s->watcher, events, sizeof events)) > 0;) {
        for (const char *at = events; at < events + size;) {
            const struct inotify_event *event = (const void *)at;
            const uint64_t *index = map64_get(&s->by_watch, (uint64_t)event->wd);
            bool modified = event->mask & (IN_MODIFY | NAME_EVENTS);
            at += sizeof *event + event->len;
            if (event->mask & IN_Q_OVERFLOW) s->has_overflowed = true;
            if (!index || !(modified || (event->mask & STATUS_EVENTS && !event->len))) continue;
            if (!now.tv_sec) now = inode_time_now(k, host);
            s->all[*index].changed = now;
            if (modified) s->all[*index].modified = now;
        }
    }
}

/* Call it before a thread uses times. Also reports changes that inotify has lost. */
static void inodes_update_for(const struct thread *t) {
    inodes_update(t->k, t->program->host);
    if (t->k->inodes->has_overflowed)
        report_finding(t, FINDING_NOT_REPEATABLE, "times of files may be old; raise fs.inotify.max_queued_events");
}

static void watch_path(const struct thread *t, const char *path, bool may_be_new) {
    struct statx st;
    if (statx(AT_FDCWD, path, AT_STATX_DONT_SYNC, STATX_BASIC_STATS, &st)) return;
    if (S_ISREG(st.stx_mode) || S_ISDIR(st.stx_mode)) inode_watch(t, path, &st, may_be_new);
}

static void watch_tree(const struct thread *t, char *top, dev_t device) {
    FTS *walk = fts_open((char *[]){top, nullptr}, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR | FTS_XDEV, nullptr);
    for (FTSENT *entry; walk && (entry = fts_read(walk));)
        if ((entry->fts_info == FTS_D || entry->fts_info == FTS_F) && entry->fts_statp->st_dev == device)
            watch_path(t, entry->fts_path, false);
    if (walk) fts_close(walk);
}

/* Returns the real device of a path of the thread, or 0 unless its file system has this type. */
static dev_t device_at(const struct thread *t, const char *inner, long type) {
    char path[PATH_MAX];
    struct stat st;
    struct statfs system;
    snprintf(path, sizeof path, "/proc/%d/root%s", t->tid, inner);
    return stat(path, &st) || statfs(path, &system) || system.f_type != type ? 0 : st.st_dev;
}

/* Finds the file systems besides the places that each boot mounts anew. */
static void note_boot(const struct thread *t) {
    struct inodes *s = t->k->inodes;
    struct file_systems *seen = seen_by(t);
    const struct confinement *c = program_confinement(t->program);
    const struct confinement_view *view = confinement_view(c);
    s->is_pod[seen->host] = view && view->sandbox;
    seen->layer = view ? view->layer : 0;
    seen->names = view ? 0 : device_at(t, "/etc/hosts", TMPFS_MAGIC); /* a container has it on its /dev */
    if (!view || seen->reboots == confinement_reboots(c)) return;

    seen->reboots = confinement_reboots(c);
    number_device(s, seen, device_at(t, "/sys/class/net", SYSFS_MAGIC), true);
    for (size_t i = 0; i < view->mounts_count; i++)
        if (!view->mounts[i].source) number_device(s, seen, device_at(t, view->mounts[i].target, TMPFS_MAGIC), true);
}

/* One file system has a pod's /dev/shm and its volumes in memory. A container may mount such a volume over another
 * place, or another volume over /dev/shm. */
static void note_sandbox(const struct thread *t) {
    const struct confinement_view *view = confinement_view(program_confinement(t->program));
    dev_t *devices = seen_by(t)->devices;
    struct stat st;
    if (!view || !view->sandbox || stat(view->sandbox, &st)) return;
    for (size_t i = 0; i < PLACES; i++)
        if (devices[i] == st.st_dev) devices[i] = 0;
    devices[SHARED_MEMORY_PLACE] = st.st_dev;
    watch_tree(t, (char *)(uintptr_t)view->sandbox, st.st_dev);
}

void inodes_set_disk(struct inodes *s, uint8_t host, const char *disk) {
    s->disks[host] = disk;
}

void inodes_on_start(const struct thread *t) {
    uint8_t host = t->program->host;
    dev_t *devices = seen_by(t)->devices;
    const char *disk = t->k->inodes->disks[host];
    char path[PATH_MAX];
    note_boot(t);
    memset(devices, 0, PLACES * sizeof *devices);
    for (size_t i = 0; i < PLACES; i++) {
        struct stat st;
        struct statfs system;
        snprintf(path, sizeof path, "/proc/%d/%s", t->tid, places[i].path ? places[i].path : "");
        if (disk && places[i].path && strcmp(places[i].path, "cwd") == 0)
            snprintf(path, sizeof path, "/proc/%d/root%s", t->tid, disk);
        const char *top = places[i].path ? path : t->k->options.folder;
        if (stat(top, &st) || statfs(top, &system) || system.f_type != places[i].type) continue;
        devices[i] = st.st_dev;
        if (places[i].is_own && places[i].path && !is_caller_host(t->k, host)) watch_tree(t, path, st.st_dev);
    }
    note_sandbox(t);
    snprintf(path, sizeof path, "/proc/%d/fd/%d", t->tid, STDOUT_FILENO);
    watch_path(t, path, true);
}

static bool is_modified_since(const struct statx *st, struct timespec time) {
    return st->stx_mtime.tv_sec == time.tv_sec ? st->stx_mtime.tv_nsec >= time.tv_nsec
                                               : st->stx_mtime.tv_sec > time.tv_sec;
}

/* Other users of the machine change its folders, such as /run and the one that holds all runs.
 *
 * On a file system that harrow has mounted, only a modification time from before the run means something. The other
 * times tell when the image was unpacked, or when the run made a file that no program has written. */
static void disguise_machine_file(const struct inodes *s, struct statx *st, bool is_our_mount) {
    if (S_ISDIR(st->stx_mode) || (is_our_mount && is_modified_since(st, s->began)))
        st->stx_mtime = (struct statx_timestamp){.tv_sec = (int64_t)(KERNEL_WALL_START_NS / NS_PER_S)};
    if (S_ISDIR(st->stx_mode) || is_our_mount) st->stx_ctime = st->stx_btime = st->stx_mtime;
    st->stx_atime = st->stx_mtime;
}

/* Turns a real status into a simulated one. */
static void inode_disguise(struct kernel *k, const struct file_systems *seen, struct statx *st) {
    const struct place *place = place_of(seen, st);
    bool is_own = place && place->is_own;
    uint32_t minor = shown_minor(k->inodes, seen, st);
    bool is_untracked =
        is_machine_file(seen, st) && !map64_get(&k->inodes->by_identity, identity_of(k->inodes, seen, st));
    /* No thread stops at `symlink`, so we first meet a container's new link here. It needs our number; see renew. */
    bool is_new_link = is_untracked && minor && S_ISLNK(st->stx_mode) && is_modified_since(st, k->inodes->began);
    if (is_untracked && !is_new_link) {
        disguise_machine_file(k->inodes, st, minor != 0);
    } else {
        struct inode *inode = inode_get(k, seen, st);
        if (is_new_link) renew(k, seen, inode, st, false);
        st->stx_ino = inode->number;
        st->stx_atime = inode->accessed;
        st->stx_btime = inode->born;
        st->stx_ctime = inode->changed;
        st->stx_mtime = inode->modified;
        if (!place) st->stx_blocks = (st->stx_size + 511) / 512; /* a real disk allocates blocks when it likes */
    }
    if (S_ISDIR(st->stx_mode) && !is_own) {
        st->stx_nlink = 1; /* as on file systems that do not count subfolders */
        st->stx_size = st->stx_blocks = 0;
    }
    if (!minor) return;
    st->stx_dev_major = 0;
    st->stx_dev_minor = minor;
}

static struct statx statx_of(const struct stat *st) {
    return (struct statx){.stx_dev_major = major(st->st_dev),
                          .stx_dev_minor = minor(st->st_dev),
                          .stx_ino = st->st_ino,
                          .stx_mode = (uint16_t)st->st_mode,
                          .stx_nlink = (uint32_t)st->st_nlink,
                          .stx_size = (uint64_t)st->st_size,
                          .stx_blocks = (uint64_t)st->st_blocks,
                          .stx_mtime = {st->st_mtim.tv_sec, (uint32_t)st->st_mtim.tv_nsec},
                          .stx_ctime = {st->st_ctim.tv_sec, (uint32_t)st->st_ctim.tv_nsec}};
}

static struct timespec timespec_of(struct statx_timestamp time) {
    return (struct timespec){time.tv_sec, time.tv_nsec};
}

void handle_stat(struct thread *t) {
    bool has_folder = t->call == CALL_newfstatat;
    uint64_t path = t->args[has_folder], at = t->args[has_folder + 1]; /* fstat has no path, but never gives ENOENT */
    struct stat st;
    if (file_on_lookup(t, path, syscall_execute(t)) || !memory_read(t, at, &st, sizeof st)) return;
    struct statx seen = statx_of(&st);
    inodes_update_for(t);
    inode_disguise(t->k, seen_by(t), &seen);
    st.st_dev = makedev(seen.stx_dev_major, seen.stx_dev_minor);
    st.st_ino = seen.stx_ino;
    st.st_nlink = seen.stx_nlink;
    st.st_size = (off_t)seen.stx_size;
    st.st_blocks = (blkcnt_t)seen.stx_blocks;
    st.st_atim = timespec_of(seen.stx_atime);
    st.st_mtim = timespec_of(seen.stx_mtime);
    st.st_ctim = timespec_of(seen.stx_ctime);
    memory_write(t, at, &st, sizeof st);
}

void handle_statx(struct thread *t) {
    uint64_t args[6];
    struct statx st;
    memcpy(args, t->args, sizeof args);
    args[3] |= STATX_BASIC_STATS;
    if (file_on_lookup(t, args[1], syscall_execute_as(t, CALL_statx, args))) return;
    if (!memory_read(t, args[4], &st, sizeof st)) return;
    inodes_update_for(t);
    inode_disguise(t->k, seen_by(t), &st);
    st.stx_mask &= ~MOUNT_ID_FIELDS; /* as before Linux 5.8 */
    st.stx_mnt_id = 0;
    memory_write(t, args[4], &st, sizeof st);
}

/* Only a node's faulty disk may have less room, since a fault can fill it. */
void handle_statfs(struct thread *t) {
    struct statfs st;
    if (syscall_execute(t) || !memory_read(t, t->args[1], &st, sizeof st)) return;
    if (st.f_blocks && st.f_bsize > 0) {
        st.f_blocks = DISK_BYTES / (uint64_t)st.f_bsize;
        if (st.f_type != FUSE_SUPER_MAGIC || st.f_bavail > st.f_blocks / 2) st.f_bavail = st.f_blocks / 2;
        st.f_bfree = st.f_bavail;
        st.f_files = DISK_FILES;
        st.f_ffree = DISK_FILES / 2;
    }
    st.f_fsid = (fsid_t){};
    memory_write(t, t->args[1], &st, sizeof st);
}

/* Executes another call, and keeps the answer of the thread's own. */
static int64_t execute_aside(struct thread *t, enum syscall_number call, const uint64_t args[6]) {
    int64_t answer = syscall_result(t), result = syscall_execute_as(t, call, args);
    syscall_return(t, answer);
    return result;
}

/* Returns our copy of a file that the thread's call has named, or -1. Only the thread can resolve its paths. */
static int copy_of_path(struct thread *t, uint64_t folder, uint64_t path, uint64_t flags, struct statx *real) {
    int64_t fd = path ? execute_aside(t, CALL_openat, (uint64_t[6]){folder, path, O_PATH | flags}) : -1;
    int copy = fd >= 0 || !path ? descriptor_copy(t, path ? (uint64_t)fd : folder) : -1;
    if (fd >= 0) execute_aside(t, CALL_close, (uint64_t[6]){(uint64_t)fd});
    *real = file_status(copy);
    return real->stx_mask ? copy : -1;
}

void handle_mkdir(struct thread *t) {
    bool has_folder = t->call == CALL_mkdirat;
    struct statx real;
    if (syscall_execute(t)) return;
    int copy = copy_of_path(t, has_folder ? t->args[0] : HERE, t->args[has_folder], 0, &real);
    if (copy >= 0) inode_watch(t, descriptor_path(copy).text, &real, true);
}

/* Reads the access and modification time of a call that has succeeded. */
static void read_times(const struct thread *t, uint64_t at, struct timespec times[2]) {
    time_t seconds[2];
    times[0] = times[1] = (struct timespec){.tv_nsec = UTIME_NOW};
    if (at && t->call == CALL_utime && memory_read(t, at, seconds, sizeof seconds))
        for (int i = 0; i < 2; i++) times[i] = (struct timespec){seconds[i]};
    else if (at && memory_read(t, at, times, 2 * sizeof *times) && t->call != CALL_utimensat)
        for (int i = 0; i < 2; i++) times[i].tv_nsec *= (long)NS_PER_US;
}

static void set_time(struct statx_timestamp *time, struct timespec wanted, struct statx_timestamp now) {
    if (wanted.tv_nsec == UTIME_NOW)
        *time = now;
    else if (wanted.tv_nsec != UTIME_OMIT)
        *time = (struct statx_timestamp){wanted.tv_sec, (uint32_t)wanted.tv_nsec};
}

void handle_utimes(struct thread *t) {
    int path_arg = t->call == CALL_utimensat || t->call == CALL_futimesat;
    uint64_t folder = path_arg ? t->args[0] : HERE, path = t->args[path_arg];
    bool follows = t->call != CALL_utimensat || !(t->args[3] & AT_SYMLINK_NOFOLLOW);
    uint8_t host = t->program->host;
    struct timespec times[2];
    struct statx real;
    char first = 0;
    if (syscall_execute(t)) return;
    memory_read(t, path, &first, 1);
    int copy = copy_of_path(t, folder, first ? path : 0, follows ? 0 : O_NOFOLLOW, &real);
    if (copy < 0) return;
    if (S_ISREG(real.stx_mode)) inode_watch(t, descriptor_path(copy).text, &real, false);
    inodes_update_for(t);
    read_times(t, t->args[path_arg + 1], times);
    struct inode *inode = inode_get(t->k, seen_by(t), &real);
    inode->changed = inode_time_now(t->k, host);
    set_time(&inode->accessed, times[0], inode->changed);
    set_time(&inode->modified, times[1], inode->changed);
}

/* The links in /proc/PID/fd to pipes and sockets contain their inode numbers. */
void handle_readlink(struct thread *t) {
    int path_arg = t->call == CALL_readlinkat;
    uint64_t at = t->args[path_arg + 1], room = (uint32_t)t->args[path_arg + 2];
    char text[32] = "";
    struct statx real;
    int64_t size = syscall_execute(t);
    if (size <= 0 || size >= (int64_t)sizeof text || !memory_read(t, at, text, (size_t)size)) return;
    if (strncmp(text, "socket:[", 8) && strncmp(text, "pipe:[", 6)) return;
    int copy = copy_of_path(t, path_arg ? t->args[0] : HERE, t->args[path_arg], 0, &real);
    if (copy < 0) return;
    char *number = strchr(text, '[') + 1;
    snprintf(number, sizeof text - (size_t)(number - text), "%llu]",
             (unsigned long long)inode_get(t->k, seen_by(t), &real)->number);
    if (strlen(text) < room) room = strlen(text);
    syscall_return(t, memory_write(t, at, text, room) ? (int64_t)room : -EFAULT);
}
