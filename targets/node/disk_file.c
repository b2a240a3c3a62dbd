/* The log's disk on real files. A handle is a slot number. If a file is closed during a sync, its slot is freed when
 * the sync ends. */
#include "targets/node/disk_file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define LOCK_NAME "lock"
#define ROOM_NAME "room"
#define DRAFT_NAME ".draft"

struct disk_file_slot {
    int fd; /* -1: the slot is free */
    bool fresh, syncing, closing;
};
struct sync_job {
    uv_work_t work;
    struct disk_file *disk;
    uint32_t file;
    int fd, folder; /* folder -1: the name is durable already */
    int status;
    uint64_t cookie, started_ns;
};

static struct disk_file *disk_file_of(struct disk *d) {
    return (struct disk_file *)(void *)d;
}

static int refused(struct disk_file *d) {
    return d->last_error = -errno;
}

static int file_open(struct disk *disk, const char *name, bool create, uint32_t *file) {
    struct disk_file *d = disk_file_of(disk);
    bool there = faccessat(d->folder, name, F_OK, 0) == 0;
    int fd = openat(d->folder, name, O_RDWR | O_CLOEXEC | (create ? O_CREAT : 0), 0644);
    if (fd < 0) return errno == ENOENT && !create ? -ENOENT : refused(d);
    uint32_t slot = 0;
    while (slot < d->slots_count && d->slots[slot].fd >= 0) slot++;
    if (slot == d->slots_count) {
        d->slots_count++;
        d->slots = xrealloc(d->slots, d->slots_count * sizeof *d->slots);
    }
    d->slots[slot] = (struct disk_file_slot){.fd = fd, .fresh = !there};
    *file = slot;
    return 0;
}

static void free_slot(struct disk_file_slot *s) {
    close(s->fd);
    s->fd = -1;
}

static int file_close(struct disk *disk, uint32_t file) {
    struct disk_file_slot *s = &disk_file_of(disk)->slots[file];
    if (s->syncing)
        s->closing = true;
    else
        free_slot(s);
    return 0;
}

static int file_size(struct disk *disk, uint32_t file, uint64_t *size) {
    struct stat st;
    if (fstat(disk_file_of(disk)->slots[file].fd, &st)) return -errno;
    *size = (uint64_t)st.st_size;
    return 0;
}

static int file_read(struct disk *disk, uint32_t file, uint64_t offset, void *data, size_t size) {
    uint8_t *at = data;
    while (size) {
        ssize_t n = pread(disk_file_of(disk)->slots[file].fd, at, size, (off_t)offset);
        if (n < 0 && errno == EINTR) continue;
        if (n <= 0) return n < 0 ? -errno : -EIO;
        at += n;
        offset += (uint64_t)n;
        size -= (size_t)n;
    }
    return 0;
}

static int file_write(struct disk *disk, uint32_t file, uint64_t offset, const void *data, size_t size) {
    struct disk_file *d = disk_file_of(disk);
    const uint8_t *at = data;
    d->bytes_written += size;
    while (size) {
        ssize_t n = pwrite(d->slots[file].fd, at, size, (off_t)offset);
        if (n < 0 && errno == EINTR) continue;
        if (n == 0) errno = ENOSPC;
        if (n <= 0) return refused(d);
        at += n;
        offset += (uint64_t)n;
        size -= (size_t)n;
    }
    return 0;
}

static int file_truncate(struct disk *disk, uint32_t file, uint64_t size) {
    return ftruncate(disk_file_of(disk)->slots[file].fd, (off_t)size) ? refused(disk_file_of(disk)) : 0;
}

static int sync_both(int fd, int folder) {
    if (fdatasync(fd)) return -errno;
    return folder >= 0 && fsync(folder) ? -errno : 0;
}

static void sync_work(uv_work_t *work) {
    struct sync_job *job = work->data;
    job->status = sync_both(job->fd, job->folder);
}

static void measure(struct disk_file *d, uint64_t took_ns) {
    uint32_t bucket = 0;
    while (bucket + 1 < DISK_LATENCY_BUCKETS && took_ns > (50 * NS_PER_US) << bucket) bucket++;
    d->sync_buckets[bucket]++;
    d->sync_ns_sum += took_ns;
    d->syncs++;
}

static void sync_done(uv_work_t *work, int status) {
    struct sync_job *job = work->data;
    struct disk_file *d = job->disk;
    struct disk_file_slot *s = &d->slots[job->file];
    if (status == 0) status = job->status;
    measure(d, uv_hrtime() - job->started_ns);
    d->syncs_pending--;
    d->sync_failed |= status != 0;
    s->syncing = false;
    if (status == 0) s->fresh = false;
    if (s->closing) free_slot(s);
    d->on_synced(d->ctx, job->cookie, status);
    free(job);
}

static int file_sync(struct disk *disk, uint32_t file, uint64_t cookie) {
    struct disk_file *d = disk_file_of(disk);
    struct disk_file_slot *s = &d->slots[file];
    assert(!s->syncing);
    struct sync_job *job = xmalloc(sizeof *job);
    *job = (struct sync_job){.disk = d,
                             .file = file,
                             .fd = s->fd,
                             .folder = s->fresh ? d->folder : -1,
                             .cookie = cookie,
                             .started_ns = uv_hrtime()};
    job->work.data = job;
    int rc = uv_queue_work(d->loop, &job->work, sync_work, sync_done);
    if (rc != 0) {
        free(job);
        return rc;
    }
    s->syncing = true;
    d->syncs_pending++;
    return 0;
}

/* An earlier process may have created the file and died before it synced the name, so this always syncs the folder. */
static int file_sync_now(struct disk *disk, uint32_t file) {
    struct disk_file_slot *s = &disk_file_of(disk)->slots[file];
    int status = sync_both(s->fd, disk_file_of(disk)->folder);
    if (status == 0) s->fresh = false;
    return status;
}

static int file_remove(struct disk *disk, const char *name) {
    return unlinkat(disk_file_of(disk)->folder, name, 0) ? -errno : 0;
}

static int file_sync_dir(struct disk *disk) {
    return fsync(disk_file_of(disk)->folder) ? -errno : 0;
}

static int is_of_log(const struct dirent *entry) {
    const char *name = entry->d_name;
    return *name != '.' && strcmp(name, LOCK_NAME) != 0 && strcmp(name, ROOM_NAME) != 0 &&
           strcmp(name, DISK_MEMBER_NAME) != 0 && strcmp(name, "lost+found") != 0 && strlen(name) <= DISK_NAME_MAX;
}

static int by_name(const struct dirent **a, const struct dirent **b) {
    return strcmp((*a)->d_name, (*b)->d_name);
}

static int file_list(struct disk *disk, char names[][DISK_NAME_MAX + 1], size_t names_max) {
    struct dirent **found;
    int count = scandirat(disk_file_of(disk)->folder, ".", &found, is_of_log, by_name);
    if (count < 0) return -errno;
    for (size_t i = 0; i < (size_t)count; i++) {
        if (i < names_max) strcpy(names[i], found[i]->d_name);
        free(found[i]);
    }
    free(found);
    return count;
}

static const struct disk_ops operations = {file_open,   file_close,    file_size, file_read,
                                           file_write,  file_truncate, file_sync, file_sync_now,
                                           file_remove, file_sync_dir, file_list};

/* A folder's name is durable only after a sync of its parent. Until then, a power loss can take the whole log with it.
 * If the parent cannot be read or synced, the whole file system is synced instead. */
static int sync_parent(int folder) {
    int parent = openat(folder, "..", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int error = parent < 0 || fsync(parent) ? errno : 0;
    if (parent >= 0) close(parent);
    if (error == EACCES || error == EINVAL || error == EROFS) error = syncfs(folder) ? errno : 0;
    return error;
}

/* The name LOCK_NAME follows the sync, so this also covers a folder that the user or an interrupted start has made. In
 * folders of 0.7.0 and earlier, it may be a directory. Returns 0 or an errno. */
static int sync_parent_once(int folder) {
    if (faccessat(folder, LOCK_NAME, F_OK, 0) == 0) return 0;
    int error = sync_parent(folder);
    if (error) return error;

    int fd = openat(folder, LOCK_NAME, O_RDWR | O_CREAT | O_CLOEXEC, 0644);
    if (fd < 0) return errno;
    close(fd);
    return 0;
}

void disk_file_plant_unsynced_folder(const char *path) {
    char *lock = xformat("%s/" LOCK_NAME, path);
    int fd = mkdir(path, 0755) ? -1 : open(lock, O_RDWR | O_CREAT | O_CLOEXEC, 0644);
    if (fd >= 0) close(fd);
    free(lock);
}

int disk_file_open(struct disk_file *d, const char *path, uv_loop_t *loop,
                   void (*on_synced)(void *ctx, uint64_t cookie, int status), void *ctx, struct error *e) {
    *d = (struct disk_file){.base = {&operations}, .loop = loop, .on_synced = on_synced, .ctx = ctx};
    if (mkdir(path, 0755) && errno != EEXIST) {
        d->folder = -1;
        return error_set(e, "data directory %s: %s", path, strerror(errno));
    }
    d->folder = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (d->folder < 0) return error_set(e, "data directory %s: %s", path, strerror(errno));

    int error = sync_parent_once(d->folder);
    if (error) {
        error_set(e, "data directory %s: cannot sync its parent, or create the file %s: %s", path, LOCK_NAME,
                  strerror(error));
    } else if (flock(d->folder, LOCK_EX | LOCK_NB)) {
        error_set(e,
                  "data directory %s is used by another process; stop that process, or choose another directory for "
                  "this node",
                  path);
    } else {
        d->path = xstrdup(path);
        return 0;
    }
    disk_file_close(d);
    return -1;
}

void disk_file_close(struct disk_file *d) {
    assert(d->syncs_pending == 0);
    for (uint32_t i = 0; i < d->slots_count; i++)
        if (d->slots[i].fd >= 0) close(d->slots[i].fd);
    if (d->folder >= 0) close(d->folder);
    free(d->slots);
    free(d->path);
    d->folder = -1;
    d->slots = nullptr;
    d->slots_count = 0;
    d->path = nullptr;
}

bool disk_file_has_room(const struct disk_file *d, uint64_t bytes) {
    int fd = openat(d->folder, ROOM_NAME, O_RDWR | O_CREAT | O_CLOEXEC, 0644);
    if (fd < 0) return false;
    bool room = posix_fallocate(fd, 0, (off_t)bytes) == 0;
    close(fd);
    unlinkat(d->folder, ROOM_NAME, 0);
    return room;
}

int disk_file_save(struct disk_file *d, const char *name, struct bytes content) {
    int fd = openat(d->folder, DRAFT_NAME, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
    if (fd < 0) return -errno;
    errno = ENOSPC; /* for a short write */
    bool saved = write(fd, content.data, content.size) == (ssize_t)content.size && fsync(fd) == 0 &&
                 renameat(d->folder, DRAFT_NAME, d->folder, name) == 0 && fsync(d->folder) == 0;
    int error = saved ? 0 : -errno;
    close(fd);
    return error;
}

int disk_file_load(const struct disk_file *d, const char *name, void *out, size_t size) {
    int fd = openat(d->folder, name, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return -errno;
    ssize_t got = read(fd, out, size);
    int result = got < 0 ? -errno : (int)got;
    close(fd);
    return result;
}
