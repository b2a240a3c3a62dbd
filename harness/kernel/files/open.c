/* Opens files. We add O_NONBLOCK to each open and take it away afterwards, so that Linux never waits for the other
 * side of a FIFO or for the holder of a lease. The thread waits in simulated time instead.
 *
 * A program that opens its log again, as with `>/dev/stderr`, can only append to it. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "harness/kernel/files/files.h"

#define PTMX_DEVICE makedev(5, 2)
#define NO_CANDIDATE ((struct proc_candidate){})

struct open_call {
    uint64_t folder, path;
    struct open_how how;
};

static bool read_open_call(const struct thread *t, struct open_call *call) {
    const uint64_t *a = t->args;
    switch (t->call) {
    case CALL_open: *call = (struct open_call){(uint64_t)AT_FDCWD, a[0], {a[1], a[2]}}; return true;
    case CALL_creat:
        *call = (struct open_call){(uint64_t)AT_FDCWD, a[0], {O_CREAT | O_WRONLY | O_TRUNC, a[1]}};
        return true;
    case CALL_openat: *call = (struct open_call){a[0], a[1], {a[2], a[3]}}; return true;
    default:
        *call = (struct open_call){a[0], a[1]};
        return a[3] >= sizeof call->how && memory_read(t, a[2], &call->how, sizeof call->how);
    }
}

/* The thread itself must resolve the path, which leads through /proc/self. */
static bool names_log(struct thread *t, const struct open_call *call) {
    struct statx st;
    const uint64_t args[6] = {call->folder, call->path, AT_STATX_DONT_SYNC, STATX_INO, SCRATCH_PAGE};
    return syscall_execute_as(t, CALL_statx, args) == 0 && memory_read(t, SCRATCH_PAGE, &st, sizeof st) &&
           is_program_log(t, &st);
}

static int64_t open_without_blocking(struct thread *t, struct open_call call) {
    if (call.how.flags & O_TRUNC && names_log(t, &call)) call.how.flags &= ~(uint64_t)O_TRUNC;
    call.how.flags |= O_NONBLOCK;
    if (t->call != CALL_openat2)
        return syscall_execute_as(t, CALL_openat, (uint64_t[6]){call.folder, call.path, call.how.flags, call.how.mode});
    memory_write(t, SCRATCH_PAGE, &call.how, sizeof call.how);
    return syscall_execute_as(t, CALL_openat2, (uint64_t[6]){call.folder, call.path, SCRATCH_PAGE, sizeof call.how});
}

/* Returns whether an open that has failed would have waited without O_NONBLOCK. */
static bool would_wait(struct thread *t, const struct open_call *call, int64_t result) {
    if (call->how.flags & O_NONBLOCK) return false;
    if (result != -ENXIO) return result == -EWOULDBLOCK && !call->how.resolve;
    struct stat st;
    bool is_fifo = syscall_execute_as(t, CALL_newfstatat, (uint64_t[6]){call->folder, call->path, SCRATCH_PAGE}) == 0 &&
                   memory_read(t, SCRATCH_PAGE, &st, sizeof st) && S_ISFIFO(st.st_mode);
    syscall_return(t, result);
    return is_fifo;
}

/* Only tee tells this without taking data away: it returns 0 at the end of the input. */
static bool fifo_lacks_writer(int copy) {
    int sink[2];
    if (pipe2(sink, O_CLOEXEC)) return false;
    bool at_end = tee(copy, sink[1], 1, SPLICE_F_NONBLOCK) == 0;
    close(sink[0]);
    close(sink[1]);
    return at_end && !descriptors_ready(&(struct pollfd){.fd = copy}, 1); /* a pipe without a name has hung up */
}

/* The reader keeps its descriptor (t->progress - 1) while it waits, so that a writer can open the FIFO. */
static void await_writer(struct thread *t) {
    uint64_t fd = t->progress - 1;
    if (t->wake == WAKE_EVENT) {
        syscall_return(t, (int64_t)fd);
        return;
    }
    if (signal_interrupts(t)) close_in_program(t, (int)fd);
    syscall_block(t, WAIT_FIFO, 0);
}

static void on_fifo_opened(struct thread *t, int flags, int copy, const struct statx *st) {
    t->key = hash_mix(st->stx_ino, makedev(st->stx_dev_major, st->stx_dev_minor));
    if ((flags & O_ACCMODE) != O_RDONLY) {
        threads_wake(t->k, t->program->host, WAIT_FIFO, t->key);
    } else if (flags & O_NONBLOCK) {
        thread_hold(t, 0); /* lets a waiting writer open it, or else the first read would find the end of the input */
    } else if (fifo_lacks_writer(copy)) {
        t->progress = (uint64_t)syscall_result(t) + 1;
        await_writer(t);
    }
}

/* Returns whether reads or writes of a file can take time or need our answer. */
static bool needs_watching(int flags, const struct statx *st) {
    return flags & O_DSYNC || is_random_device(st) || (S_ISFIFO(st->stx_mode) && !(flags & O_NONBLOCK));
}

/* Reports a file that was opened for reading, and each link in the path that the thread gave for it. */
static void report_read(const struct thread *t, const struct open_call *call, int copy) {
    const struct kernel_events *events = t->k->events;
    char given[PATH_MAX] = "", real[PATH_MAX] = "", path[PATH_MAX + 48];
    events->on_read(events->ctx, copy);
    memory_read(t, call->path, given, sizeof given - 1); /* may end early, with the thread's memory */
    if (!read_link_at(AT_FDCWD, descriptor_path(copy).text, real)) return;
    if (strcmp(given, real) == 0 || strncmp(given, "/proc/", 6) == 0 || strncmp(given, "/dev/", 5) == 0) return;
    int start = *given == '/'                   ? sprintf(path, "/proc/%d/root", t->tid)
                : (int)call->folder == AT_FDCWD ? sprintf(path, "/proc/%d/cwd/", t->tid)
                                                : sprintf(path, "/proc/%d/fd/%d/", t->tid, (int)call->folder);
    for (const char *end = given; *end;) {
        end = strchrnul(end + 1, '/');
        sprintf(path + start, "%.*s", (int)(end - given), given);
        int link = open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
        if (link < 0) return;
        if (S_ISLNK(file_status(link).stx_mode)) events->on_read(events->ctx, link);
        close(link);
    }
}

static struct proc_candidate on_opened(struct thread *t, const struct open_call *call, int64_t fd) {
    int flags = (int)call->how.flags;
    int copy = descriptor_copy(t, (uint64_t)fd);
    if (copy < 0) return NO_CANDIDATE;
    if (!(flags & O_NONBLOCK)) fcntl(copy, F_SETFL, fcntl(copy, F_GETFL) & ~O_NONBLOCK);
    struct statx st = file_status(copy);
    if (!st.stx_mask) return NO_CANDIDATE;
    if (needs_watching(flags, &st)) program_watch_io(t);
    syscall_return(t, fd);
    if (S_ISFIFO(st.stx_mode)) on_fifo_opened(t, flags, copy, &st);
    if (S_ISCHR(st.stx_mode) && makedev(st.stx_rdev_major, st.stx_rdev_minor) == PTMX_DEVICE) {
        host_of(t)->has_terminal = true;
        report_finding(t, FINDING_NOT_REPEATABLE, "it opens a pseudo-terminal, whose data Linux moves in real time");
    }
    if (!S_ISREG(st.stx_mode)) return NO_CANDIDATE;
    if (is_program_log(t, &st)) fcntl(copy, F_SETFL, fcntl(copy, F_GETFL) | O_APPEND);
    const struct kernel_events *events = t->k->events;
    if (flags & O_ACCMODE && events->on_open)
        events->on_open(events->ctx, t->program->host, t->program->container, copy);
    if (flags & (O_ACCMODE | O_CREAT))
        inode_watch(t, descriptor_path(copy).text, &st, flags & (O_CREAT | O_TRUNC | O_TMPFILE) && !st.stx_size);
    else if (!st.stx_dev_major && !st.stx_blocks) /* as are all files of /proc and /sys */
        return (struct proc_candidate){true, fd, copy, flags};
    else if (events->on_read)
        report_read(t, call, copy);
    return NO_CANDIDATE;
}

int64_t file_on_lookup(const struct thread *t, uint64_t path, int64_t result) {
    const struct kernel_events *events = t->k->events;
    if (result != -ENOENT || !events->on_missing) return result;
    char given[PATH_MAX] = "";
    memory_read(t, path, given, sizeof given - 1); /* may end early, with the thread's memory */
    if (*given == '/') events->on_missing(events->ctx, given);
    return result;
}

struct proc_candidate file_open(struct thread *t) {
    struct open_call call;
    if (t->progress) {
        await_writer(t);
    } else if (read_open_call(t, &call) && !(call.how.flags & O_PATH)) {
        int64_t result = file_on_lookup(t, call.path, open_without_blocking(t, call));
        if (result >= 0) return on_opened(t, &call, result);
        if (would_wait(t, &call, result)) syscall_block(t, WAIT_ACTIVITY, 0);
    }
    return NO_CANDIDATE;
}
