/* In real time, a third-party program prints into a pipe, and a thread appends that to its log. If the program had the
 * file itself, `>/dev/stderr` or ftruncate would empty it. In simulated time, where a pipe could block, it prints into
 * a file in memory that cannot shrink, and host_flush_logs appends that to the log. */
#include "harness/worlds/hosts/host.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/thread.h"

#define PIPE_BYTES (256 << 10)   /* so that a burst of output need not wait for the thread */
#define RELEASED_BYTES (1 << 20) /* a sealed log frees its memory in pieces of this size */

struct sealed_log {
    int file;
    off_t copied;
};

struct log_pipe {
    int ends[2], file, stop;
    struct log_mask *mask;
    off_t tail_bytes; /* as in struct host_log */
    atomic_int error; /* of a write to the file */
    pthread_t thread;
    pthread_mutex_t lock; /* held from a read until its bytes are in the file */
};

/* Frees the whole pieces before the tail of a file. Returns where the tail begins. */
static off_t free_before_tail(int file, off_t tail_bytes) {
    struct stat st;
    if (!tail_bytes || fstat(file, &st) || st.st_size <= tail_bytes) return 0;
    off_t start = st.st_size - tail_bytes, freed = start - start % RELEASED_BYTES;
    if (freed) fallocate(file, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, freed);
    return start;
}

/* The buffer is not masked yet. It keeps more than the tail, so that no secret is cut where readers begin. */
static off_t trim_sealed(const struct host_log *log) {
    return free_before_tail(log->fd, log->tail_bytes && log->mask ? log->tail_bytes + RELEASED_BYTES : log->tail_bytes);
}

void host_trim_log(const struct host_log *log) {
    if (log->sealed) trim_sealed(log);
}

/* Takes only what the pipe holds now, so that a flood cannot keep the caller here. */
static void drain(struct log_pipe *p) {
    int left = 0;
    pthread_mutex_lock(&p->lock);
    ioctl(p->ends[0], FIONREAD, &left);
    if (left > 0) {
        char *block = xmalloc((size_t)left);
        ssize_t got = read(p->ends[0], block, (size_t)left);
        int error = got <= 0 || p->file < 0 ? 0 : log_mask_write(p->mask, p->file, bytes_of(block, (size_t)got));
        if (error) p->error = error;
        free(block);
    }
    free_before_tail(p->file, p->tail_bytes);
    pthread_mutex_unlock(&p->lock);
}

static void *copy_output(void *ctx) {
    struct log_pipe *p = ctx;
    struct pollfd fds[2] = {{.fd = p->ends[0], .events = POLLIN}, {.fd = p->stop, .events = POLLIN}};
    while (!fds[1].revents && !(fds[0].revents & POLLHUP)) {
        poll(fds, 2, -1);
        drain(p);
    }
    return nullptr;
}

static void free_pipe(struct log_pipe *p) {
    if (p->ends[0] >= 0) close(p->ends[0]);
    if (p->ends[1] >= 0) close(p->ends[1]);
    if (p->stop >= 0) close(p->stop);
    free(p);
}

int host_log_pipe(struct host_log *log, struct error *e) {
    if (log->pipe) return log->pipe->ends[1];
    struct log_pipe *p = xmalloc(sizeof *p);
    *p = (struct log_pipe){
        .ends = {-1, -1}, .file = log->fd, .stop = eventfd(0, EFD_CLOEXEC), .lock = PTHREAD_MUTEX_INITIALIZER};
    p->tail_bytes = log->tail_bytes;
    p->mask = log->mask;
    bool failed = p->stop < 0 || pipe2(p->ends, O_CLOEXEC) || fcntl(p->ends[0], F_SETFL, O_NONBLOCK);
    int error = failed ? errno : thread_start(&p->thread, copy_output, p);
    if (error) {
        free_pipe(p);
        error_set(e, "cannot make a pipe for %s: %s", log->path, strerror(error));
        errno = error;
        return -1;
    }
    fcntl(p->ends[0], F_SETPIPE_SZ, PIPE_BYTES); /* a smaller pipe works, too */
    log->pipe = p;
    return p->ends[1];
}

int host_seal_log(struct host_log *log, struct error *e) {
    off_t size = lseek(log->fd, 0, SEEK_END);
    int fd = memfd_create("log", MFD_CLOEXEC | MFD_ALLOW_SEALING);
    if (fd < 0 || ftruncate(fd, size) || fchmod(fd, 0644) || fcntl(fd, F_SETFL, O_APPEND) ||
        fcntl(fd, F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_SEAL)) {
        error_set(e, "cannot make a buffer for %s: %s", log->path, strerror(errno));
        if (fd >= 0) close(fd);
        return -1;
    }
    log->sealed = xmalloc(sizeof *log->sealed);
    *log->sealed = (struct sealed_log){log->fd, size};
    log->fd = fd;
    return 0;
}

/* Returns 0 or an errno value. */
static int copy_sealed(const struct host_log *log) {
    struct sealed_log *s = log->sealed;
    char block[1 << 14];
    off_t pieces = s->copied / RELEASED_BYTES, tail_start = trim_sealed(log);
    if (tail_start > s->copied && ftruncate(s->file, s->copied = tail_start)) return errno;

    int error = 0;
    for (ssize_t got; !error && (got = pread(log->fd, block, sizeof block, s->copied)) > 0; s->copied += got)
        error = log_mask_write(log->mask, s->file, bytes_of(block, (size_t)got));
    if (s->copied / RELEASED_BYTES > pieces)
        fallocate(log->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, s->copied);
    return error;
}

void host_flush_logs(const struct host *h, uint8_t node) {
    for (const struct host_log *log = h->node[node].log; log < h->node[node].log + PROGRAMS_MAX; log++) {
        if (log->pipe) drain(log->pipe);
        int error = log->pipe ? atomic_exchange(&log->pipe->error, 0) : log->sealed ? copy_sealed(log) : 0;
        if (!error) continue;
        machine_check(h->user.machine, h->user.config->output.folder, error);
        h->user.world->caveats.lost_output = true;
    }
}

bool host_release_log(struct host_log *log) {
    struct log_pipe *p = log->pipe;
    if (p && p->ends[1] >= 0) {
        close(p->ends[1]);
        p->ends[1] = -1;
        drain(p);
        pthread_mutex_lock(&p->lock);
        log_mask_end_line(p->mask);
        p->file = -1;
        pthread_mutex_unlock(&p->lock);
    }
    if (p) {
        struct pollfd hangup = {.fd = p->ends[0]};
        if (poll(&hangup, 1, 0) <= 0) return false;
    }
    host_close_log(log);
    return true;
}

void host_close_log(struct host_log *log) {
    if (log->pipe) {
        eventfd_write(log->pipe->stop, 1);
        pthread_join(log->pipe->thread, nullptr);
        free_pipe(log->pipe);
    }
    if (log->sealed) copy_sealed(log);
    log_mask_free(log->mask);
    if (log->sealed) {
        close(log->sealed->file);
        free(log->sealed);
    }
    if (log->path && log->fd >= 0) close(log->fd);
    free(log->path);
    *log = (struct host_log){};
}
