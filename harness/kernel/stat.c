/* The calls that describe a file, a file system or a System V object, or set a file's times. Linux executes them, and
 * we replace whatever in the answer would differ between runs. */
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/msg.h>
#include <sys/sem.h>
#include <sys/shm.h>
#include <sys/statfs.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "harness/kernel/inodes.h"

#define DISK_BYTES (UINT64_C(64) << 30) /* the size that programs see; half of it is free */
#define DISK_FILES (UINT64_C(4) << 20)
#define MOUNT_ID_FIELDS 0x5000u /* STATX_MNT_ID and STATX_MNT_ID_UNIQUE */
#define HERE ((uint64_t)AT_FDCWD)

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
    uint64_t at = syscall_arg(t, t->call == CALL_newfstatat ? 2 : 1);
    struct stat st;
    if (syscall_execute(t) || !memory_read(t, at, &st, sizeof st)) return;
    struct statx seen = statx_of(&st);
    inodes_update_for(t);
    inode_disguise(t->k, t->program->host, &seen);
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
    syscall_args(t, args);
    args[3] |= STATX_BASIC_STATS;
    if (syscall_execute_as(t, CALL_statx, args) || !memory_read(t, args[4], &st, sizeof st)) return;
    inodes_update_for(t);
    inode_disguise(t->k, t->program->host, &st);
    st.stx_mask &= ~MOUNT_ID_FIELDS; /* as before Linux 5.8 */
    st.stx_mnt_id = 0;
    memory_write(t, args[4], &st, sizeof st);
}

/* Only a node's faulty disk may have less room, since a fault can fill it. */
void handle_statfs(struct thread *t) {
    struct statfs st;
    if (syscall_execute(t) || !memory_read(t, syscall_arg(t, 1), &st, sizeof st)) return;
    if (st.f_blocks && st.f_bsize > 0) {
        st.f_blocks = DISK_BYTES / (uint64_t)st.f_bsize;
        if (st.f_type != FUSE_SUPER_MAGIC || st.f_bavail > st.f_blocks / 2) st.f_bavail = st.f_blocks / 2;
        st.f_bfree = st.f_bavail;
        st.f_files = DISK_FILES;
        st.f_ffree = DISK_FILES / 2;
    }
    st.f_fsid = (fsid_t){0};
    memory_write(t, syscall_arg(t, 1), &st, sizeof st);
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
    return copy < 0 || statx(copy, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_BASIC_STATS, real) ? -1 : copy;
}

void handle_mkdir(struct thread *t) {
    bool has_folder = t->call == CALL_mkdirat;
    struct statx real;
    if (syscall_execute(t)) return;
    int copy = copy_of_path(t, has_folder ? syscall_arg(t, 0) : HERE, syscall_arg(t, has_folder), 0, &real);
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
    uint64_t folder = path_arg ? syscall_arg(t, 0) : HERE, path = syscall_arg(t, path_arg);
    bool follows = t->call != CALL_utimensat || !(syscall_arg(t, 3) & AT_SYMLINK_NOFOLLOW);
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
    read_times(t, syscall_arg(t, path_arg + 1), times);
    struct inode *inode = inode_get(t->k, host, &real);
    inode->changed = inode_time_now(t->k, host);
    set_time(&inode->accessed, times[0], inode->changed);
    set_time(&inode->modified, times[1], inode->changed);
}

/* The links in /proc/PID/fd to pipes and sockets contain their inode numbers. */
void handle_readlink(struct thread *t) {
    int path_arg = t->call == CALL_readlinkat;
    uint64_t at = syscall_arg(t, path_arg + 1), room = (uint32_t)syscall_arg(t, path_arg + 2);
    char text[32] = "";
    struct statx real;
    int64_t size = syscall_execute(t);
    if (size <= 0 || size >= (int64_t)sizeof text || !memory_read(t, at, text, (size_t)size)) return;
    if (strncmp(text, "socket:[", 8) && strncmp(text, "pipe:[", 6)) return;
    int copy = copy_of_path(t, path_arg ? syscall_arg(t, 0) : HERE, syscall_arg(t, path_arg), 0, &real);
    if (copy < 0) return;
    char *number = strchr(text, '[') + 1;
    snprintf(number, sizeof text - (size_t)(number - text), "%llu]",
             (unsigned long long)inode_get(t->k, t->program->host, &real)->number);
    if (strlen(text) < room) room = strlen(text);
    syscall_return(t, memory_write(t, at, text, room) ? (int64_t)room : -EFAULT);
}

/* The times of System V objects stand still at the start of the run. A time of 0 still means "never". */
void handle_ipc_status(struct thread *t) {
    static const size_t times[][3] = {
        {offsetof(struct shmid_ds, shm_atime), offsetof(struct shmid_ds, shm_dtime),
         offsetof(struct shmid_ds, shm_ctime)},
        {offsetof(struct msqid_ds, msg_stime), offsetof(struct msqid_ds, msg_rtime),
         offsetof(struct msqid_ds, msg_ctime)},
        {offsetof(struct semid_ds, sem_otime), offsetof(struct semid_ds, sem_ctime),
         offsetof(struct semid_ds, sem_ctime)},
    };
    static const int commands[][2] = {{SHM_STAT, SHM_STAT_ANY}, {MSG_STAT, MSG_STAT_ANY}, {SEM_STAT, SEM_STAT_ANY}};
    int kind = t->call == CALL_shmctl ? 0 : t->call == CALL_msgctl ? 1 : 2, arg = t->call == CALL_semctl ? 2 : 1;
    int command = (int)syscall_arg(t, arg);
    if (command != IPC_STAT && command != commands[kind][0] && command != commands[kind][1]) return;
    if (syscall_execute(t) < 0) return;
    for (size_t i = 0; i < 3; i++) {
        uint64_t at = syscall_arg(t, arg + 1) + times[kind][i], seconds;
        if (memory_read(t, at, &seconds, sizeof seconds) && seconds)
            memory_write(t, at, &(uint64_t){KERNEL_WALL_START_NS / NS_PER_S}, sizeof seconds);
    }
}
