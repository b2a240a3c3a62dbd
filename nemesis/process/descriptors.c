/* Passes, reads, closes and sets up file descriptors. Nothing here allocates memory, so a forked child may call it. */
#include "nemesis/process/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#define PASS_FD 3
#define INHERITED_FDS_MAX 65536 /* closing every descriptor that a container allows could take minutes */
/* Older headers lack these names; the values are the same on every architecture. */
#ifndef SYS_close_range
#define SYS_close_range 436
#endif
#ifndef CLOSE_RANGE_CLOEXEC
#define CLOSE_RANGE_CLOEXEC (1u << 2)
#endif

union rights { /* the control data of a message with one or two descriptors */
    struct cmsghdr header;
    char room[CMSG_SPACE(2 * sizeof(int))];
};

int descriptors_send(int socket, struct bytes data, const int *fds, size_t count) {
    union rights r = {.room = ""};
    struct iovec part = {(void *)(uintptr_t)data.data, data.size};
    struct msghdr m = {nullptr, 0, &part, 1, &r, CMSG_SPACE(count * sizeof *fds)};
    r.header = (struct cmsghdr){CMSG_LEN(count * sizeof *fds), SOL_SOCKET, SCM_RIGHTS};
    memcpy(r.room + CMSG_LEN(0), fds, count * sizeof *fds);
    return TEMP_FAILURE_RETRY(sendmsg(socket, &m, MSG_NOSIGNAL)) < 0 ? -1 : 0;
}

ssize_t descriptors_receive(int socket, void *data, size_t size, int *fds, size_t count) {
    union rights r = {.room = ""};
    struct iovec part = {data, size};
    struct msghdr m = {nullptr, 0, &part, 1, &r, sizeof r};
    ssize_t got = TEMP_FAILURE_RETRY(recvmsg(socket, &m, MSG_CMSG_CLOEXEC));
    for (size_t i = 0; i < count; i++) fds[i] = -1;
    if (r.header.cmsg_len == CMSG_LEN(count * sizeof *fds)) memcpy(fds, r.room + CMSG_LEN(0), count * sizeof *fds);
    return got;
}

size_t read_file_at(int folder, const char *name, char *out, size_t size) {
    int file = openat(folder, name, O_RDONLY | O_CLOEXEC);
    ssize_t got = file < 0 ? 0 : read(file, out, size - 1);
    if (file >= 0) close(file);
    out[got > 0 ? got : 0] = 0;
    return got > 0 ? (size_t)got : 0;
}

bool read_link_at(int folder, const char *name, char out[PATH_MAX]) {
    ssize_t size = readlinkat(folder, name, out, PATH_MAX - 1);
    out[size > 0 ? size : 0] = 0;
    return size > 0;
}

/* Loops if close_range fails (before Linux 5.11; sandboxes). */
int close_descriptors_from(unsigned int first, bool at_exec) {
    if (syscall(SYS_close_range, first, ~0U, at_exec ? CLOSE_RANGE_CLOEXEC : 0) == 0) return 0;
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit)) return -1;
    if (limit.rlim_cur > INHERITED_FDS_MAX) limit.rlim_cur = INHERITED_FDS_MAX;
    for (rlim_t fd = first; fd < limit.rlim_cur; fd++)
        (void)(at_exec ? fcntl((int)fd, F_SETFD, FD_CLOEXEC) : close((int)fd));
    return 0;
}

int process_keep_stdin_open(void) {
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) || dup2(ends[0], STDIN_FILENO) < 0) return -1;
    int both = open("/proc/self/fd/0", O_RDWR | O_CLOEXEC); /* a reader that is also a writer never sees the end */
    return both < 0 || dup2(both, STDIN_FILENO) < 0 ? -1 : 0;
}

int process_set_descriptors(int output, const int *given, int pass) {
    int null = open("/dev/null", O_RDWR | O_CLOEXEC);
    if (null < 0) return -1;
    if (output < 0) output = null;
    int streams[3] = {null, output, output};
    for (int i = 0; i < 3; i++) streams[i] = fcntl(given ? given[i] : streams[i], F_DUPFD_CLOEXEC, SPARE_FD_MIN);
    if (pass >= 0 && (pass = fcntl(pass, F_DUPFD_CLOEXEC, SPARE_FD_MIN)) < 0) return -1;
    for (int i = 0; i < 3; i++)
        if (streams[i] < 0 || dup2(streams[i], i) < 0) return -1;
    if (pass >= 0 && dup2(pass, PASS_FD) < 0) return -1;
    return close_descriptors_from(pass >= 0 ? PASS_FD + 1 : PASS_FD, true);
}
