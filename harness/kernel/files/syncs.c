/*
 * Syncs take simulated time. Linux executes the call when it begins, and the host's disk only notes what it covers.
 * When the time has passed, the disk makes that durable or fails, and the call returns.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/uio.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "harness/kernel/files/files.h"

#define REAL_RESERVATION_BYTES_MAX (4 << 20) /* zeroing the 64 MB that etcd reserves would take a sixth of a run */

static struct filesystem *disk_of(const struct thread *t) {
    const struct kernel_events *events = t->k->events;
    return events->disk_of ? events->disk_of(events->ctx, t->program->host) : nullptr;
}

/* Makes the thread wait for t->sync.covered. The call then returns `result`, unless the sync fails. */
static void wait_for_disk(struct thread *t, int64_t result) {
    struct kernel *k = t->k;
    uint64_t duration_ns = k->events->on_sync(k->events->ctx, t->program->host, t->sync.covered.duration_ns);
    bool hangs = duration_ns >= DISK_HANG_NS;
    if (hangs)
        trace(k, "a sync of %s hangs", host_name(k, t->program->host).text);
    else
        trace(k, "%s syncs for %llu us", host_name(k, t->program->host).text,
              (unsigned long long)(duration_ns / NS_PER_US));
    kernel_hash_add(k, hash_mix(k->now_ns, t->program->host));
    t->sync.running = true;
    t->sync.result = result;
    t->deadline = hangs ? (struct deadline){} : (struct deadline){BASE_SIMULATED, k->now_ns + duration_ns};
    t->key = hangs;
    thread_wait(t, WAIT_DISK);
}

void kernel_end_hanging_syncs(struct kernel *k, uint8_t host) {
    threads_wake(k, host, WAIT_DISK, true);
}

void sync_finish(struct thread *t) {
    if (t->sync.covered.duration_ns >= DISK_HANG_NS && filesystem_sync_hangs(disk_of(t), &t->sync.covered)) {
        t->deadline = (struct deadline){}; /* the fault that has changed is not that of its file */
        t->key = true;
        thread_wait(t, WAIT_DISK);
        return;
    }

    int error = disk_of(t) ? filesystem_end_sync(disk_of(t), &t->sync.covered) : 0;
    if (error) trace(t->k, "a sync of %s fails", host_name(t->k, t->program->host).text);
    t->sync.running = false;
    int64_t result = error && t->call != CALL_sync ? -error : t->sync.result;
    if (t->call == CALL_io_submit)
        aio_on_synced(t, result);
    else
        syscall_return(t, result);
}

/* Executes a call that syncs at most the bytes [from, to) of a file. */
static int64_t execute_sync(struct thread *t, enum syscall_number call, const uint64_t args[6], uint64_t from,
                            uint64_t to) {
    struct filesystem *disk = disk_of(t);
    t->sync.covered = (struct disk_sync){.from = from, .to = to};
    if (disk) filesystem_capture_sync(disk, &t->sync.covered);
    int64_t result = syscall_execute_as(t, call, args);
    if (disk) filesystem_capture_sync(disk, nullptr);
    return result;
}

static void sync_disk(struct thread *t, bool covers) {
    t->sync.covered = covers && disk_of(t) ? filesystem_begin_sync(disk_of(t)) : (struct disk_sync){};
    wait_for_disk(t, 0);
}

static long type_of_filesystem(int copy) {
    struct statfs st;
    return fstatfs(copy, &st) ? 0 : st.f_type;
}

/* Linux never executes these two calls, because it would sync the disks of the real machine. */
void handle_sync(struct thread *t) {
    sync_disk(t, true);
}

void handle_syncfs(struct thread *t) {
    int copy = descriptor_copy(t, t->args[0]);
    if (copy < 0 || fcntl(copy, F_GETFL) & O_PATH)
        syscall_return(t, -EBADF);
    else
        sync_disk(t, type_of_filesystem(copy) == FUSE_SUPER_MAGIC);
}

/* Counts the shared mappings of files in the memory [start, end), and sets the range of the last one in its file. */
static size_t find_mappings(const struct thread *t, uint64_t start, uint64_t end, uint64_t *from, uint64_t *to) {
    char path[32], *line = nullptr, sharing;
    size_t count = 0, capacity = 0;
    snprintf(path, sizeof path, "/proc/%d/maps", (int)t->tid);
    FILE *maps = fopen(path, "re");
    if (!maps) return 0;
    for (uint64_t low, high, offset; getline(&line, &capacity, maps) > 0;) {
        if (sscanf(line, "%lx-%lx %*3c%c %lx", &low, &high, &sharing, &offset) != 4 || low >= end) break;
        if (high <= start || sharing != 's' || strstr(line, " /dev/zero") || strstr(line, " /SYSV")) continue;
        *from = offset + (start > low ? start - low : 0);
        *to = offset + (end < high ? end : high) - low;
        count++;
    }
    free(line);
    fclose(maps);
    return count;
}

void handle_msync(struct thread *t) {
    uint64_t start = t->args[0], size = (t->args[1] + 4095) & ~UINT64_C(4095), from = 0, to = 0;
    size_t mappings = t->args[2] & MS_SYNC && size ? find_mappings(t, start, start + size, &from, &to) : 0;
    if (mappings > 1) { /* a sync of one file cannot describe several ranges, so this one covers the disk */
        if (execute_sync(t, CALL_msync, t->args, 0, 0) == 0) sync_disk(t, true);
    } else if (mappings && execute_sync(t, CALL_msync, t->args, from, to) == 0) {
        wait_for_disk(t, 0);
    }
}

bool write_syncs(int copy, enum syscall_number call, uint64_t flags) {
    bool asks = call == CALL_pwritev2 && flags & (RWF_SYNC | RWF_DSYNC);
    return asks || fcntl(copy, F_GETFL) & O_DSYNC; /* O_SYNC includes this flag */
}

int64_t file_execute_as(struct thread *t, int copy, enum syscall_number call, const uint64_t args[6]) {
    bool only_syncs = call == CALL_fsync || call == CALL_fdatasync;
    if (!only_syncs && !write_syncs(copy, call, args[5])) return syscall_execute_as(t, call, args);
    int64_t result = execute_sync(t, call, args, 0, UINT64_MAX); /* the disk knows the range of a write */
    if (only_syncs ? result == 0 : result > 0) wait_for_disk(t, result);
    return result;
}

static bool is_open_file(int copy) {
    struct stat st;
    return fstat(copy, &st) == 0 && S_ISREG(st.st_mode) && !(fcntl(copy, F_GETFL) & O_PATH);
}

/* On a disk without faults, the sync of a file only takes time, so we save the stop that executing it costs. */
void handle_fsync(struct thread *t) {
    if (!disk_of(t) && is_open_file(descriptor_copy(t, t->args[0])))
        sync_disk(t, false);
    else
        file_execute_as(t, -1, t->call, (const uint64_t[6]){t->args[0]});
}

static bool add_alignment(struct thread *t, uint64_t at, uint64_t size, void *bits) {
    if (size) *(uint64_t *)bits |= at | size;
    return true;
}

/* With O_DIRECT, ext4 takes only whole sectors from aligned buffers. tmpfs takes anything. */
static bool is_unaligned(struct thread *t, int copy) {
    int flags = fcntl(copy, F_GETFL);
    uint64_t bits = 0;
    if (!(flags & O_DIRECT) || !io_each_buffer(t, add_alignment, &bits) || !bits) return false;
    bool has_offset = t->call != CALL_write && t->call != CALL_writev && (int64_t)t->args[3] != -1;
    if (!(flags & O_APPEND)) bits |= has_offset ? t->args[3] : (uint64_t)lseek(copy, 0, SEEK_CUR);
    return bits % DISK_SECTOR_BYTES;
}

void file_on_write(struct thread *t, int copy) {
    if (t->call != CALL_copy_file_range && is_unaligned(t, copy))
        syscall_return(t, -EINVAL);
    else if (write_syncs(copy, t->call, t->args[5]))
        file_execute_as(t, copy, t->call, t->args);
}

void handle_copy_file_range(struct thread *t) {
    int copy = descriptor_copy(t, t->args[2]);
    if (copy >= 0) file_on_write(t, copy);
}

/* On tmpfs, a large reservation only grows the length, and a hole stands in for ZERO_RANGE, which tmpfs lacks. */
void handle_fallocate(struct thread *t) {
    int copy = descriptor_copy(t, t->args[0]), mode = (int)t->args[1] & ~FALLOC_FL_ZERO_RANGE;
    int64_t offset = (int64_t)t->args[2], size = (int64_t)t->args[3];
    uint64_t args[6] = {t->args[0], FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, t->args[2], t->args[3]};
    struct stat st;
    if (copy < 0 || mode & ~FALLOC_FL_KEEP_SIZE || offset < 0 || size <= 0 || size > INT64_MAX - offset) return;
    if (type_of_filesystem(copy) != TMPFS_MAGIC || (fcntl(copy, F_GETFL) & O_ACCMODE) == O_RDONLY) return;
    if (fstat(copy, &st) || !S_ISREG(st.st_mode)) return;
    if (t->args[1] & FALLOC_FL_ZERO_RANGE && syscall_execute_as(t, CALL_fallocate, args)) return;
    args[1] = (uint64_t)mode;
    if (size <= REAL_RESERVATION_BYTES_MAX)
        syscall_execute_as(t, CALL_fallocate, args);
    else if (mode || offset + size <= st.st_size)
        syscall_return(t, 0);
    else
        syscall_execute_as(t, CALL_ftruncate, (const uint64_t[6]){t->args[0], (uint64_t)(offset + size)});
}
