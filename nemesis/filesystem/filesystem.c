/*
 * Creates, mounts and frees the file system, and keeps its counters and the count of used space.
 *
 * We mount it without fusermount. A thread that takes a request starts another one if none is idle, so a stalled sync
 * holds up nothing else.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <linux/magic.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/resource.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/file.h"
#include "base/thread.h"
#include "nemesis/filesystem/internal.h"

#define OPCODE_TMPFILE 51 /* FUSE_TMPFILE of Linux 6.1 */

bool filesystem_fault_occurs(struct filesystem *f, uint32_t ppm, uint64_t *counter) {
    if (ppm == 0) return false;
    pthread_mutex_lock(&f->state);
    bool occurs = prng_chance(&f->prng, ppm);
    if (occurs && counter) ++*counter;
    pthread_mutex_unlock(&f->state);
    return occurs;
}

void filesystem_count(struct filesystem *f, uint64_t *counter, uint64_t by) {
    pthread_mutex_lock(&f->state);
    *counter += by;
    pthread_mutex_unlock(&f->state);
}

int filesystem_record_error(struct filesystem *f, int error) {
    int none = 0;
    if (error == ENOSPC || error == EDQUOT || error == EROFS || error == EIO)
        atomic_compare_exchange_strong(&f->host_error, &none, error);
    return error;
}

int filesystem_host_error(struct filesystem *f) {
    return f->host_error;
}

uint64_t space_reserved(struct filesystem *f, ino_t number) {
    pthread_mutex_lock(&f->state);
    const uint64_t *known = map64_get(&f->reserved, number);
    uint64_t bytes = known ? *known : 0;
    pthread_mutex_unlock(&f->state);
    return bytes;
}

void space_set_reserved(struct filesystem *f, ino_t number, uint64_t bytes) {
    pthread_mutex_lock(&f->state);
    if (bytes || map64_get(&f->reserved, number)) *map64_put(&f->reserved, number, nullptr) = bytes;
    pthread_mutex_unlock(&f->state);
}

struct space_survey {
    struct filesystem *filesystem;
    uint64_t left;
    struct map64 seen; /* a file with several names counts once */
};

static int subtract_file(void *ctx, const FTSENT *entry, const char *below) {
    struct space_survey *s = ctx;
    const struct stat *st = entry->fts_statp;
    if (entry->fts_info != FTS_F || (*map64_put(&s->seen, st->st_ino, nullptr))++) return 0;
    uint64_t data = smaller_of((uint64_t)st->st_size, (uint64_t)st->st_blocks * S_BLKSIZE);
    s->left -= smaller_of(s->left, larger_of(data, space_reserved(s->filesystem, st->st_ino)));
    return s->left ? 0 : ENOSPC;
}

uint64_t space_left(struct filesystem *f, uint64_t capacity_bytes) {
    struct space_survey s = {f, capacity_bytes};
    if (!s.left) return UINT64_MAX;
    walk_folder(f->backing, subtract_file, &s);
    map64_free(&s.seen);
    return s.left;
}

void filesystem_configure(struct filesystem *f, struct filesystem_settings s) {
    assert(s.sync_min_ns <= s.sync_max_ns && !(s.simulated && s.sync_max_ns));
    pthread_mutex_lock(&f->state);
    f->settings = s;
    pthread_mutex_unlock(&f->state);
}

void filesystem_counters(struct filesystem *f, struct disk_counters *out) {
    pthread_mutex_lock(&f->state);
    *out = f->counters;
    pthread_mutex_unlock(&f->state);
}

static void count_unsynced(struct filesystem *f, struct node *n, void *count) {
    pthread_mutex_lock(&n->lock);
    data_settle_committed(f, n);
    for (size_t i = 0; i < n->changes_count; i++) *(uint64_t *)count += n->changes[i].settled == SETTLED_NOT;
    pthread_mutex_unlock(&n->lock);
}

uint64_t filesystem_unsynced(struct filesystem *f) {
    journal_run_timers(f);
    pthread_mutex_lock(&f->names);
    uint64_t count = f->name_changes_count;
    pthread_mutex_unlock(&f->names);
    mapped_store_all(f);
    nodes_visit(f, count_unsynced, &count);
    return count;
}

bool filesystem_used(struct filesystem *f) {
    struct disk_counters d;
    filesystem_counters(f, &d);
    return d.writes > 0 || filesystem_unsynced(f) > 0;
}

/* Creates and opens the trash folder. Deletes any files that a killed harrow process left in it. */
static int open_trash(struct filesystem *f) {
    f->trash_path = xformat("%s/%s", f->backing, TRASH_NAME);
    if (mkdir(f->trash_path, 0700) && errno != EEXIST) return errno;
    folder_empty(f->trash_path);
    f->trash = open(f->trash_path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return f->trash < 0 ? errno : 0;
}

/* Raises the limit to its maximum, because we hold a descriptor for each file that the kernel has looked up. */
static void raise_descriptor_limit(void) {
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) || limit.rlim_cur == limit.rlim_max) return;
    limit.rlim_cur = limit.rlim_max;
    setrlimit(RLIMIT_NOFILE, &limit);
}

static void *serve_requests(void *ctx);

/* Needs the lock `state`. Returns 0 or an errno value. */
static int start_worker(struct filesystem *f) {
    struct worker *w = &f->workers[f->workers_count];
    *w = (struct worker){.filesystem = f};
    int error = thread_start(&w->thread, serve_requests, w);
    f->workers_count += !error;
    f->workers_idle += !error;
    return error;
}

static void serve_request(struct filesystem *f, const struct fuse_buf *request) {
    pthread_mutex_lock(&f->state);
    if (--f->workers_idle == 0 && f->workers_count < WORKERS_MAX && !f->closing) start_worker(f);
    pthread_mutex_unlock(&f->state);
    /* Most versions of libfuse do not know O_TMPFILE. Its request and reply have the form of a create. */
    struct fuse_in_header *header = request->mem;
    if (header->opcode == OPCODE_TMPFILE) header->opcode = FUSE_CREATE;
    fuse_session_process_buf(f->session, request);
    pthread_mutex_lock(&f->state);
    f->workers_idle++;
    pthread_mutex_unlock(&f->state);
}

/* The thread can be cancelled only while it waits for a request. */
static void *serve_requests(void *ctx) {
    struct worker *w = ctx;
    for (;;) {
        pthread_setcancelstate(PTHREAD_CANCEL_ENABLE, nullptr);
        int size = fuse_session_receive_buf(w->filesystem->session, &w->request);
        pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, nullptr);
        if (size > 0)
            serve_request(w->filesystem, &w->request);
        else if (size != -EINTR)
            return nullptr;
    }
}

static int mount_at(const char *mountpoint, int fd) {
    char options[160];
    snprintf(options, sizeof options, "fd=%d,rootmode=40000,user_id=%u,group_id=%u,default_permissions,allow_other", fd,
             (unsigned)geteuid(), (unsigned)getegid());
    return mount("harrow", mountpoint, "fuse.harrow", MS_NOSUID | MS_NODEV | MS_NOATIME, options) ? errno : 0;
}

int session_open(struct filesystem *f, struct error *e) {
    char *name[] = {(char[]){"harrow"}, nullptr}, channel[32];
    struct fuse_args args = FUSE_ARGS_INIT(1, name);
    int fd = open("/dev/fuse", O_RDWR | O_CLOEXEC);
    if (fd < 0) return error_set(e, "/dev/fuse: %s; %s", strerror(errno), filesystem_unavailable());
    f->stopping = f->closing = false;
    f->session = fuse_session_new(&args, &serve_ops, sizeof serve_ops, f);
    fuse_opt_free_args(&args);
    int error = f->session ? mount_at(f->mountpoint, fd) : EINVAL;
    snprintf(channel, sizeof channel, "/dev/fd/%d", fd);
    if (!error && fuse_session_mount(f->session, channel)) error = EINVAL;
    if (!error) {
        pthread_mutex_lock(&f->state);
        error = start_worker(f);
        pthread_mutex_unlock(&f->state);
        if (!error) return 0;
        umount2(f->mountpoint, MNT_DETACH);
    } else {
        close(fd);
    }
    if (f->session) fuse_session_destroy(f->session);
    f->session = nullptr;
    return error_set(e, "%s: cannot mount the file system: %s; run as root, or in a user and mount namespace",
                     f->mountpoint, strerror(error));
}

void session_close(struct filesystem *f) {
    if (!f->session) return;
    filesystem_power_off(f);
    fuse_session_exit(f->session);
    /* MNT_FORCE aborts the connection. Where a user namespace may not use it, closing the session does that. */
    if (umount2(f->mountpoint, MNT_FORCE | MNT_DETACH)) umount2(f->mountpoint, MNT_DETACH);
    pthread_mutex_lock(&f->state);
    f->closing = true;
    pthread_mutex_unlock(&f->state);
    for (size_t i = 0; i < f->workers_count; i++) pthread_cancel(f->workers[i].thread);
    for (size_t i = 0; i < f->workers_count; i++) {
        pthread_join(f->workers[i].thread, nullptr);
        free(f->workers[i].request.mem);
    }
    f->workers_count = f->workers_idle = 0;
    fuse_session_destroy(f->session);
    f->session = nullptr;
}

struct filesystem *filesystem_mount(const char *mountpoint, const char *backing, uint64_t seed, struct error *e) {
    struct filesystem *f = xcalloc(1, sizeof *f);
    f->woken = (pthread_cond_t)PTHREAD_COND_INITIALIZER;
    f->state = f->table = f->names = (pthread_mutex_t)PTHREAD_MUTEX_INITIALIZER;
    prng_seed(&f->prng, seed, 0);
    f->trash = -1;
    f->mountpoint = realpath(mountpoint, nullptr);
    f->backing = realpath(backing, nullptr);
    struct statfs st;
    int error = f->mountpoint && f->backing ? 0 : errno;
    raise_descriptor_limit();
    if (!error && statfs(f->backing, &st)) error = errno;
    if (!error) error = open_trash(f);
    if (!error) error = node_open_root(f);
    if (error) {
        error_set(e, "%s over %s: %s; both must be directories, the second one writable", mountpoint, backing,
                  strerror(error));
    } else {
        f->volatile_backing = st.f_type == TMPFS_MAGIC;
        if (session_open(f, e) == 0) return f;
    }
    filesystem_free(f);
    return nullptr;
}

void filesystem_free(struct filesystem *f) {
    if (!f) return;
    session_close(f);
    names_discard_log(f);
    nodes_free(f);
    if (f->trash >= 0) close(f->trash);
    if (f->trash >= 0) rmdir(f->trash_path);
    free(f->trash_path);
    losses_clear(f);
    conditions_free(f);
    map64_free(&f->reserved);
    map64_free(&f->logged);
    free(f->losses);
    free(f->name_changes);
    free(f->mountpoint);
    free(f->backing);
    free(f);
}

enum probe { PROBE_WORKS, PROBE_NAMESPACE, PROBE_DEVICE, PROBE_MOUNT };

static enum probe probe_mount(void) {
    uid_t uid = geteuid();
    gid_t gid = getegid();
    if (unshare(CLONE_NEWNS) && (unshare(CLONE_NEWNS | CLONE_NEWUSER) || user_namespace_map(uid, gid, 0)))
        return PROBE_NAMESPACE;
    if (mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr)) return PROBE_NAMESPACE;
    int fd = open("/dev/fuse", O_RDWR | O_CLOEXEC);
    if (fd < 0) return PROBE_DEVICE;
    return mount_at("/", fd) ? PROBE_MOUNT : PROBE_WORKS;
}

const char *filesystem_unavailable(void) {
    static const char *const why[] = {
        [PROBE_WORKS] = nullptr,
        [PROBE_NAMESPACE] = "cannot create a mount namespace; run harrow as root, or allow user namespaces (sysctl "
                            "kernel.unprivileged_userns_clone=1, kernel.apparmor_restrict_unprivileged_userns=0)",
        [PROBE_DEVICE] = "cannot open /dev/fuse; load the fuse module (modprobe fuse) and give this user access (chmod "
                         "666 /dev/fuse); in Docker, add --device /dev/fuse",
        [PROBE_MOUNT] = "cannot mount FUSE in a namespace; run harrow as root, or use Linux 4.18 or later",
    };
    pid_t child = fork();
    if (child == 0) _exit((int)probe_mount());
    int status = 0;
    if (child < 0 || waitpid(child, &status, 0) != child || !WIFEXITED(status)) return why[PROBE_NAMESPACE];
    int probe = WEXITSTATUS(status);
    return probe <= PROBE_MOUNT ? why[probe] : why[PROBE_MOUNT];
}
