/* Answers FUSE requests, each on a worker thread. A stalled sync or slow call blocks only its own thread and holds
 * no lock. If the caller is killed, the call returns at once, unlike on a real hung disk, so kills always work. The
 * kernel may cache names and attributes indefinitely, since nobody else changes the backing folder. It also caches
 * data, except during read faults. The kernel handles file locks. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/clock.h"
#include "nemesis/filesystem/internal.h"

#define CACHE_TIMEOUT_S 1e9
#define READ_BYTES_MAX ((size_t)1 << 20)
#define KILL_POLL_NS (10 * NS_PER_MS) /* how often a waiting request checks whether its process was killed */
constexpr uint64_t STEP_HOLD_MAX_NS = 10 * NS_PER_S; /* in case the nemesis waits for the process that is held */

static struct filesystem *filesystem_of(fuse_req_t request) {
    return fuse_req_userdata(request);
}

static struct node *node_in(fuse_req_t request, fuse_ino_t number) {
    return number == FUSE_ROOT_ID ? filesystem_of(request)->root : (struct node *)(uintptr_t)number;
}

static pid_t caller_of(fuse_req_t request) {
    return fuse_req_ctx(request)->pid;
}

/* Answers with the errno value unless it is 0, and returns whether it did. */
static bool reply_if_error(fuse_req_t request, int error) {
    if (error) fuse_reply_err(request, error);
    return error != 0;
}

/* Returns whether SIGKILL is pending for a thread. Other signals (Go sends many) must not end a stall. */
static bool is_killed(pid_t thread) {
    char path[40], line[128];
    unsigned long long pending;
    bool killed = false;
    snprintf(path, sizeof path, "/proc/%d/status", (int)thread);
    FILE *status = thread > 0 ? fopen(path, "re") : nullptr;
    if (!status) return false;
    while (fgets(line, sizeof line, status))
        if (sscanf(line, "SigPnd: %llx", &pending) == 1) killed = pending >> (SIGKILL - 1) & 1;
    fclose(status);
    return killed;
}

typedef uint64_t delay_getter(const struct disk_condition *c);

static uint64_t delay_now(fuse_req_t request, const struct node *n, delay_getter *delay_of) {
    struct disk_condition c = file_condition_locked(filesystem_of(request), n, caller_of(request));
    return delay_of(&c);
}

/* Waits a little, but not beyond due_ns. Returns false if the process is killed. Needs the lock `state`. */
static bool wait_briefly(fuse_req_t request, uint64_t due_ns) {
    struct filesystem *f = filesystem_of(request);
    if (fuse_req_interrupted(request)) {
        pthread_mutex_unlock(&f->state);
        bool killed = is_killed(caller_of(request));
        pthread_mutex_lock(&f->state);
        if (killed) return false;
    }
    uint64_t until = smaller_of(monotonic_ns() + KILL_POLL_NS, due_ns);
    struct timespec t = {(time_t)(until / NS_PER_S), (long)(until % NS_PER_S)};
    pthread_cond_clockwait(&f->woken, &f->state, CLOCK_MONOTONIC, &t);
    return true;
}

/* Waits for duration_ns from start_ns on. If the disk hangs, waits until the file's delay no longer says so. Returns
 * false if the process is killed or the power is cut first. */
static bool wait_for(fuse_req_t request, const struct node *n, uint64_t start_ns, uint64_t duration_ns,
                     delay_getter *delay_of) {
    struct filesystem *f = filesystem_of(request);
    bool hangs = duration_ns >= DISK_HANG_NS;
    uint64_t due_ns = hangs ? UINT64_MAX : start_ns + duration_ns;
    pthread_mutex_lock(&f->state);
    bool goes_on = !f->stopping;
    while (goes_on && monotonic_ns() < due_ns && !(hangs && delay_now(request, n, delay_of) < DISK_HANG_NS))
        goes_on = wait_briefly(request, due_ns) && !f->stopping;
    pthread_mutex_unlock(&f->state);
    return goes_on;
}

void filesystem_watch_steps(struct filesystem *f, uint32_t steps, bool (*report)(void *ctx, struct io_step step),
                            void *ctx) {
    pthread_mutex_lock(&f->state);
    f->steps.report = report;
    f->steps.ctx = ctx;
    f->steps.watched = steps;
    pthread_mutex_unlock(&f->state);
}

void filesystem_release_step(struct filesystem *f) {
    pthread_mutex_lock(&f->state);
    f->steps.released++;
    pthread_cond_broadcast(&f->woken);
    pthread_mutex_unlock(&f->state);
}

/* Reports a step if it is watched, and waits for its release. A loss of power does not end the wait, or the process
 * could go on until it is killed. Returns EIO if it is killed before the step, which must then have no effect. After
 * the step, the call must succeed, or the kernel's cache of names would be wrong. */
static int pass_step(fuse_req_t request, enum io_kind kind, bool is_after) {
    struct filesystem *f = filesystem_of(request);
    struct io_step step = {kind, is_after};
    if (!(f->steps.watched & io_step_bit(step))) return 0;

    uint64_t due_ns = monotonic_ns() + STEP_HOLD_MAX_NS;
    pthread_mutex_lock(&f->state);
    uint64_t number = f->steps.report(f->steps.ctx, step) ? ++f->steps.reported : 0;
    bool goes_on = true;
    while (goes_on && f->steps.released < number && monotonic_ns() < due_ns) goes_on = wait_briefly(request, due_ns);
    pthread_mutex_unlock(&f->state);
    return goes_on || is_after ? 0 : EIO;
}

/* Reads the delay and counts it under one lock. So when a fault has ended, all calls that it delays are counted. */
static bool wait_io_delay(fuse_req_t request, const struct node *n, const struct disk_condition *c,
                          delay_getter *delay_of) {
    struct filesystem *f = filesystem_of(request);
    file_count(f, n, caller_of(request), (struct fault_evidence){delay_of(c) != 0, 1});
    if (delay_of(c) == 0) return true;
    pthread_mutex_lock(&f->state);
    uint64_t start_ns = monotonic_ns(), delay_ns = delay_now(request, n, delay_of);
    if (delay_ns) disk_count_delay(&f->counters, start_ns, delay_ns);
    pthread_mutex_unlock(&f->state);
    return wait_for(request, n, start_ns, delay_ns, delay_of);
}

static void on_init(void *ctx, struct fuse_conn_info *c) {
    /* Disable the writeback cache (writes must reach us at once), atomic O_TRUNC (we need a setattr), and splicing.
     * Reads in the background, and a cache that ends when a file's real time changes, would make runs differ. */
    c->want &=
        ~(unsigned)(FUSE_CAP_WRITEBACK_CACHE | FUSE_CAP_ATOMIC_O_TRUNC | FUSE_CAP_SPLICE_READ | FUSE_CAP_SPLICE_WRITE |
                    FUSE_CAP_SPLICE_MOVE | FUSE_CAP_ASYNC_READ | FUSE_CAP_ASYNC_DIO | FUSE_CAP_AUTO_INVAL_DATA);
}

/* Describes a node that was just looked up. On failure, takes the lookup back and returns an errno value. */
static int describe_entry(struct filesystem *f, struct node *n, struct fuse_entry_param *e) {
    *e = (struct fuse_entry_param){.ino = node_number(f, n), .generation = n->id};
    e->attr_timeout = e->entry_timeout = CACHE_TIMEOUT_S;
    int error = node_stat(f, n, &e->attr);
    if (error) node_forget(f, n, 1);
    return error;
}

static void reply_entry(fuse_req_t request, struct node *n, int error) {
    struct fuse_entry_param e;
    if (!error) error = describe_entry(filesystem_of(request), n, &e);
    if (!reply_if_error(request, error)) fuse_reply_entry(request, &e);
}

static void on_lookup(fuse_req_t request, fuse_ino_t parent, const char *name) {
    struct node *n = nullptr;
    int error = node_lookup(filesystem_of(request), node_in(request, parent), name, &n);
    reply_entry(request, n, error);
}

static void on_forget(fuse_req_t request, fuse_ino_t number, uint64_t lookups) {
    node_forget(filesystem_of(request), node_in(request, number), lookups);
    fuse_reply_none(request);
}

/* A folder with the setgid bit passes on its group, and to subfolders also the bit. */
static void set_owner(fuse_req_t request, const struct node *folder, struct new_entry *m) {
    struct stat st;
    bool inherits = fstat(folder->fd, &st) == 0 && st.st_mode & S_ISGID;
    m->uid = fuse_req_ctx(request)->uid;
    m->gid = inherits ? st.st_gid : fuse_req_ctx(request)->gid;
    if (inherits && m->kind == MAKE_FOLDER) m->mode |= S_ISGID;
}

static void make_entry(fuse_req_t request, fuse_ino_t parent, const char *name, struct new_entry m) {
    struct filesystem *f = filesystem_of(request);
    struct node *n = nullptr;
    set_owner(request, node_in(request, parent), &m);
    int error = names_add(f, node_in(request, parent), name, &m, &n);
    reply_entry(request, n, error);
}

static void on_mkdir(fuse_req_t request, fuse_ino_t parent, const char *name, mode_t mode) {
    make_entry(request, parent, name, (struct new_entry){.kind = MAKE_FOLDER, .mode = mode});
}

static void on_mknod(fuse_req_t request, fuse_ino_t parent, const char *name, mode_t mode, dev_t device) {
    make_entry(request, parent, name, (struct new_entry){.kind = MAKE_FILE, .mode = mode, .device = device});
}

static void on_symlink(fuse_req_t request, const char *target, fuse_ino_t parent, const char *name) {
    make_entry(request, parent, name, (struct new_entry){.kind = MAKE_SYMLINK, .target = target});
}

static void on_link(fuse_req_t request, fuse_ino_t of, fuse_ino_t parent, const char *name) {
    make_entry(request, parent, name, (struct new_entry){.kind = MAKE_LINK, .of = node_in(request, of)});
}

static void remove_entry(fuse_req_t request, fuse_ino_t parent, const char *name, bool is_folder) {
    int error = pass_step(request, IO_UNLINK, false);
    if (!error) error = names_remove(filesystem_of(request), node_in(request, parent), name, is_folder);
    fuse_reply_err(request, error ? error : pass_step(request, IO_UNLINK, true));
}

static void on_unlink(fuse_req_t request, fuse_ino_t parent, const char *name) {
    remove_entry(request, parent, name, false);
}

static void on_rmdir(fuse_req_t request, fuse_ino_t parent, const char *name) {
    remove_entry(request, parent, name, true);
}

static void on_rename(fuse_req_t request, fuse_ino_t parent, const char *name, fuse_ino_t to_parent, const char *to,
                      unsigned flags) {
    int error = pass_step(request, IO_RENAME, false);
    if (!error)
        error = names_rename(filesystem_of(request), node_in(request, parent), name, node_in(request, to_parent), to,
                             flags);
    fuse_reply_err(request, error ? error : pass_step(request, IO_RENAME, true));
}

static void on_readlink(fuse_req_t request, fuse_ino_t number) {
    char target[4097];
    ssize_t size = readlinkat(node_in(request, number)->fd, "", target, sizeof target - 1);
    if (reply_if_error(request, size < 0 ? errno : 0)) return;
    target[size] = 0;
    fuse_reply_readlink(request, target);
}

static void reply_attributes(fuse_req_t request, struct node *n, int error) {
    struct stat st;
    if (!error) error = node_stat(filesystem_of(request), n, &st);
    if (!reply_if_error(request, error)) fuse_reply_attr(request, &st, CACHE_TIMEOUT_S);
}

static void on_getattr(fuse_req_t request, fuse_ino_t number, struct fuse_file_info *file) {
    reply_attributes(request, node_in(request, number), 0);
}

static struct timespec time_to_set(struct timespec given, int what, int set, int now) {
    if (what & now) return (struct timespec){.tv_nsec = UTIME_NOW};
    return what & set ? given : (struct timespec){.tv_nsec = UTIME_OMIT};
}

static int change_attributes(struct filesystem *f, struct node *n, const struct stat *st, int what) {
    struct proc_path path = node_path(n);
    if (what & FUSE_SET_ATTR_MODE && chmod(path.text, st->st_mode & 07777)) return errno;
    if (what & (FUSE_SET_ATTR_UID | FUSE_SET_ATTR_GID)) {
        uid_t uid = what & FUSE_SET_ATTR_UID ? st->st_uid : (uid_t)-1;
        gid_t gid = what & FUSE_SET_ATTR_GID ? st->st_gid : (gid_t)-1;
        if (fchownat(n->fd, "", uid, gid, AT_EMPTY_PATH | AT_SYMLINK_NOFOLLOW)) return errno;
    }
    if (what & FUSE_SET_ATTR_SIZE) {
        int error = data_resize(f, n, (uint64_t)st->st_size);
        if (error) return error;
    }
    if (what & (FUSE_SET_ATTR_ATIME | FUSE_SET_ATTR_MTIME)) {
        struct timespec times[2] = {time_to_set(st->st_atim, what, FUSE_SET_ATTR_ATIME, FUSE_SET_ATTR_ATIME_NOW),
                                    time_to_set(st->st_mtim, what, FUSE_SET_ATTR_MTIME, FUSE_SET_ATTR_MTIME_NOW)};
        if (utimensat(AT_FDCWD, path.text, times, 0)) return errno;
    }
    return 0;
}

static void on_setattr(fuse_req_t request, fuse_ino_t number, struct stat *st, int what, struct fuse_file_info *file) {
    struct node *n = node_in(request, number);
    reply_attributes(request, n, change_attributes(filesystem_of(request), n, st, what));
}

static void on_statfs(fuse_req_t request, fuse_ino_t number) {
    struct filesystem *f = filesystem_of(request);
    struct statvfs st;
    if (reply_if_error(request, fstatvfs(f->trash, &st) ? errno : 0)) return;
    if (f->settings.simulated) st.f_bavail = st.f_bfree = UINT32_MAX; /* the machine's free memory must not show */
    uint64_t left = space_left(f, filesystem_condition_now(f).capacity_bytes) / st.f_frsize;
    filesystem_count(f, &f->counters.limits_shown, left < st.f_bavail);
    if (left < st.f_bavail) st.f_bavail = st.f_bfree = left;
    fuse_reply_statfs(request, &st);
}

static int open_node(struct filesystem *f, struct node *n, struct fuse_file_info *file) {
    pthread_mutex_lock(&n->lock);
    int error = node_open_data(n);
    n->rewritten_until_ns = 0;
    pthread_mutex_unlock(&n->lock);
    if (error) return error;
    pthread_mutex_lock(&f->table);
    n->opens++;
    pthread_mutex_unlock(&f->table);
    if ((file->flags & O_ACCMODE) == O_RDWR) n->may_be_mapped = true;
    struct disk_condition c = file_condition(f, n, ANY_CALLER); /* all containers share the cache */
    file->keep_cache = !reads_are_faulty(&c);
#if FUSE_VERSION >= FUSE_MAKE_VERSION(3, 11)
    /* Kernels such as Debian 13's lock the file to flush it, so a reader's close would wait for a stalled sync. */
    file->noflush = (file->flags & O_ACCMODE) == O_RDONLY;
#endif
    return 0;
}

static void close_node(struct filesystem *f, struct node *n) {
    node_hold(f, n);
    pthread_mutex_lock(&n->lock);
    pthread_mutex_lock(&f->table);
    bool last = --n->opens == 0;
    pthread_mutex_unlock(&f->table);
    if (last && n->data >= 0 && n->changes_count == 0) {
        close(n->data);
        n->data = -1;
    }
    pthread_mutex_unlock(&n->lock);
    node_drop(f, n);
}

static void on_open(fuse_req_t request, fuse_ino_t number, struct fuse_file_info *file) {
    struct filesystem *f = filesystem_of(request);
    struct node *n = node_in(request, number);
    int error = open_node(f, n, file);
    if (reply_if_error(request, error)) return;
    if (fuse_reply_open(request, file) == -ENOENT) /* the open was interrupted, so no release will follow */
        close_node(f, n);
}

/* Also serves O_TMPFILE, for which the name is "/". */
static void on_create(fuse_req_t request, fuse_ino_t parent, const char *name, mode_t mode,
                      struct fuse_file_info *file) {
    struct filesystem *f = filesystem_of(request);
    struct node *folder = node_in(request, parent), *n = nullptr;
    struct new_entry m = {.kind = MAKE_FILE, .mode = mode};
    set_owner(request, folder, &m);
    struct fuse_entry_param e;
    int error = *name == '/' ? node_create_unnamed(f, folder, &m, &n) : names_add(f, folder, name, &m, &n);
    if (!error) error = describe_entry(f, n, &e);
    if (!error && (error = open_node(f, n, file))) node_forget(f, n, 1);
    if (reply_if_error(request, error)) return;
    if (fuse_reply_create(request, &e, file) == -ENOENT) close_node(f, n);
}

static void on_release(fuse_req_t request, fuse_ino_t number, struct fuse_file_info *file) {
    close_node(filesystem_of(request), node_in(request, number));
    fuse_reply_err(request, 0);
}

static bool call_is_hit(fuse_req_t request, const struct node *n, uint32_t ppm, uint64_t *counter) {
    struct filesystem *f = filesystem_of(request);
    bool is_hit = filesystem_fault_occurs(f, ppm, counter);
    if (is_hit) file_count(f, n, caller_of(request), (struct fault_evidence){.affected = 1});
    return is_hit;
}

/* Delays a read or a write. Returns the errno value with which it fails, or 0. */
static int disturb_call(fuse_req_t request, const struct node *n, const struct disk_condition *c,
                        delay_getter *delay_of, uint32_t error_ppm, uint64_t *errors) {
    if (!wait_io_delay(request, n, c, delay_of)) return EIO;
    return call_is_hit(request, n, error_ppm, errors) ? disk_condition_errno(c) : 0;
}

static void flip_random_bit(struct filesystem *f, uint8_t *data, size_t size) {
    pthread_mutex_lock(&f->state);
    uint64_t bit = prng_below(&f->prng, (uint64_t)size * 8);
    pthread_mutex_unlock(&f->state);
    data[bit / 8] ^= (uint8_t)(1U << bit % 8);
}

/* Replies with EINVAL, as ext4 does, to a request with O_DIRECT for something other than whole sectors. */
static bool refuse_unaligned(fuse_req_t request, const struct fuse_file_info *file, size_t size, off_t offset) {
    return reply_if_error(request, file->flags & O_DIRECT && (size | (size_t)offset) % DISK_SECTOR_BYTES ? EINVAL : 0);
}

static void on_read(fuse_req_t request, fuse_ino_t number, size_t size, off_t offset, struct fuse_file_info *file) {
    struct filesystem *f = filesystem_of(request);
    struct node *n = node_in(request, number);
    struct disk_condition c = file_condition(f, n, caller_of(request));
    if (refuse_unaligned(request, file, size, offset)) return;
    filesystem_count(f, &f->counters.reads, 1);
    int error = disturb_call(request, n, &c, read_delay_of, c.read_error_ppm, &f->counters.read_errors);
    if (reply_if_error(request, error)) return;

    /* What a container reads that the fault spares must not stay in the cache either. */
    struct disk_condition of_file = file_condition(f, n, ANY_CALLER);
    if (size > READ_BYTES_MAX) size = READ_BYTES_MAX;
    uint8_t *data = xmalloc(size);
    ssize_t got = mapped_read(n, data, size, (uint64_t)offset);
    if (reads_are_faulty(&of_file)) n->was_read = true;
    if (got > 0 && call_is_hit(request, n, c.read_rot_ppm, &f->counters.bits_rotted))
        flip_random_bit(f, data, (size_t)got);
    if (!reply_if_error(request, got < 0 ? filesystem_record_error(f, errno) : 0))
        fuse_reply_buf(request, (char *)data, (size_t)got);
    free(data);
    if (reads_are_faulty(&of_file) && !f->settings.simulated)
        fuse_lowlevel_notify_inval_inode(f->session, number, offset, (off_t)size);
}

static void on_write(fuse_req_t request, fuse_ino_t number, const char *data, size_t size, off_t offset,
                     struct fuse_file_info *file) {
    struct filesystem *f = filesystem_of(request);
    struct node *n = node_in(request, number);
    struct disk_condition c = file_condition(f, n, caller_of(request));
    if (file->writepage) {
        wait_io_delay(request, n, &c, write_delay_of);
        mapped_write(n, data, size, (uint64_t)offset);
        fuse_reply_write(request, size);
        return;
    }
    if (refuse_unaligned(request, file, size, offset)) return;
    pid_t writer = file->flags & O_DSYNC ? caller_of(request) : 0; /* its sync follows as another request */
    struct write_request w = {
        data, size, (uint64_t)offset, file->flags & O_APPEND, writer, .direct = file->flags & O_DIRECT};
    int error = disturb_call(request, n, &c, write_delay_of, c.write_error_ppm, &f->counters.write_errors);
    if (!error) {
        error = data_write(f, n, &w);
        filesystem_count(f, error || w.size < size ? &f->counters.write_errors : &f->counters.writes, 1);
        if (error == ENOSPC || w.size < size) file_count(f, n, ANY_CALLER, (struct fault_evidence){.affected = 1});
    }
    if (!reply_if_error(request, error)) fuse_reply_write(request, w.size);
}

static void on_fallocate(fuse_req_t request, fuse_ino_t number, int mode, off_t offset, off_t length,
                         struct fuse_file_info *file) {
    struct filesystem *f = filesystem_of(request);
    int error = data_allocate(f, node_in(request, number), mode, (uint64_t)offset, (uint64_t)length);
    filesystem_count(f, &f->counters.write_errors, error == ENOSPC);
    file_count(f, node_in(request, number), ANY_CALLER, (struct fault_evidence){error == ENOSPC, 1});
    fuse_reply_err(request, error);
}

/* Serves SEEK_DATA and SEEK_HOLE. */
static void on_lseek(fuse_req_t request, fuse_ino_t number, off_t offset, int whence, struct fuse_file_info *file) {
    struct filesystem *f = filesystem_of(request);
    struct node *n = node_in(request, number);
    mapped_fetch(f, n); /* a page that was changed through mmap may fill a hole */
    off_t found = lseek(n->data, offset, whence);
    if (!reply_if_error(request, found < 0 ? errno : 0)) fuse_reply_lseek(request, found);
}

static int sync_backing(struct filesystem *f, struct node *n) {
    if (f->volatile_backing) return 0;
    int fd = open(node_path(n).text, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return errno;
    int error = fdatasync(fd) ? filesystem_record_error(f, errno) : 0;
    close(fd);
    return error;
}

static void on_fsync(fuse_req_t request, fuse_ino_t number, int data_only, struct fuse_file_info *file) {
    struct filesystem *f = filesystem_of(request);
    struct node *n = node_in(request, number);
    if (reply_if_error(request, pass_step(request, IO_SYNC, false))) return;
    uint64_t start_ns = monotonic_ns();
    struct disk_sync s;
    int error = 0;
    if (!sync_begin_file(f, n, caller_of(request), data_only, &s)) {
        error = sync_backing(f, n);
        if (!error && !f->settings.simulated && !wait_for(request, n, start_ns, s.duration_ns, sync_delay_of))
            error = EIO;
        if (!error) error = filesystem_end_sync(f, &s);
    }
    fuse_reply_err(request, error ? error : pass_step(request, IO_SYNC, true));
}

static struct folder_handle *folder_handle_of(const struct fuse_file_info *file) {
    return (struct folder_handle *)(uintptr_t)file->fh;
}

static void folder_handle_close(struct filesystem *f, struct folder_handle *h) {
    pthread_mutex_lock(&f->table);
    *(h->previous ? &h->previous->next : &f->handles) = h->next;
    if (h->next) h->next->previous = h->previous;
    pthread_mutex_unlock(&f->table);
    closedir(h->stream);
    free(h);
}

static void on_opendir(fuse_req_t request, fuse_ino_t number, struct fuse_file_info *file) {
    struct filesystem *f = filesystem_of(request);
    DIR *stream = opendir(node_path(node_in(request, number)).text);
    if (reply_if_error(request, stream ? 0 : errno)) return;
    struct folder_handle *h = xcalloc(1, sizeof *h);
    h->stream = stream;
    pthread_mutex_lock(&f->table);
    h->next = f->handles;
    if (f->handles) f->handles->previous = h;
    f->handles = h;
    pthread_mutex_unlock(&f->table);
    file->fh = (uintptr_t)h;
    if (fuse_reply_open(request, file) == -ENOENT) folder_handle_close(f, h);
}

static void on_readdir(fuse_req_t request, fuse_ino_t number, size_t size, off_t offset, struct fuse_file_info *file) {
    struct filesystem *f = filesystem_of(request);
    struct folder_handle *h = folder_handle_of(file);
    bool at_root = node_in(request, number) == f->root;
    char *answer = xmalloc(size);
    size_t used = 0;
    if (offset == 0)
        rewinddir(h->stream); /* seekdir would show a stale listing */
    else if (offset != telldir(h->stream))
        seekdir(h->stream, offset);
    errno = 0;
    for (;;) {
        long before = telldir(h->stream);
        struct dirent *e = readdir(h->stream);
        if (!e) break;
        if (at_root && strcmp(e->d_name, TRASH_NAME) == 0) continue;
        struct stat st = {.st_ino = e->d_ino, .st_mode = (mode_t)DTTOIF(e->d_type)};
        size_t need = fuse_add_direntry(request, answer + used, size - used, e->d_name, &st, e->d_off);
        if (need > size - used) {
            seekdir(h->stream, before);
            break;
        }
        used += need;
    }
    if (!reply_if_error(request, used ? 0 : errno)) fuse_reply_buf(request, answer, used);
    free(answer);
}

static void on_releasedir(fuse_req_t request, fuse_ino_t number, struct fuse_file_info *file) {
    folder_handle_close(filesystem_of(request), folder_handle_of(file));
    fuse_reply_err(request, 0);
}

/* `flush` is not needed, since we buffer nothing. */
const struct fuse_lowlevel_ops serve_ops = {
    .init = on_init,
    .lookup = on_lookup,
    .forget = on_forget,
    .getattr = on_getattr,
    .setattr = on_setattr,
    .readlink = on_readlink,
    .mknod = on_mknod,
    .mkdir = on_mkdir,
    .unlink = on_unlink,
    .rmdir = on_rmdir,
    .symlink = on_symlink,
    .rename = on_rename,
    .link = on_link,
    .open = on_open,
    .create = on_create,
    .read = on_read,
    .write = on_write,
    .release = on_release,
    .fsync = on_fsync,
    .opendir = on_opendir,
    .readdir = on_readdir,
    .releasedir = on_releasedir,
    .fsyncdir = on_fsync,
    .statfs = on_statfs,
    .fallocate = on_fallocate,
    .lseek = on_lseek,
};
