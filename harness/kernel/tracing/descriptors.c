/* Takes duplicates of the descriptors of a thread, and passes our own descriptors to it. */
#include <errno.h>
#include <fcntl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "harness/kernel/tracing/tracing.h"

#define PIDFD_OF_THREAD O_EXCL

/* The pidfd of a process shows the descriptors of its main thread. Only Linux 6.9 has one for other threads. */
static int take_descriptor(const struct thread *t, int fd) {
    if (!t->program->lost_main_thread) return (int)syscall(SYS_pidfd_getfd, t->program->pidfd, fd, 0);
    int pidfd = (int)syscall(SYS_pidfd_open, t->tid, PIDFD_OF_THREAD);
    if (pidfd < 0) return -1;
    int copy = (int)syscall(SYS_pidfd_getfd, pidfd, fd, 0);
    close(pidfd);
    return copy;
}

int descriptor_copy(struct thread *t, uint64_t fd) {
    int copy = take_descriptor(t, (int)fd);
    if (copy < 0) {
        if (errno != EBADF)
            report_finding(t, FINDING_WRONG_ANSWER, "harrow cannot open one of its descriptors: %s", strerror(errno));
        return -1;
    }
    ARRAY_ROOM(t->copies, t->copies_count, t->copies_capacity);
    return t->copies[t->copies_count++] = copy;
}

void thread_close_copies(struct thread *t) {
    while (t->copies_count) close(t->copies[--t->copies_count]);
    t->descriptors_count = 0;
}

void wait_add_descriptor(struct thread *t, int copy, short events) {
    ARRAY_ROOM(t->descriptors, t->descriptors_count, t->descriptors_capacity);
    t->descriptors[t->descriptors_count++] = (struct pollfd){.fd = copy, .events = events};
}

bool descriptors_ready(struct pollfd *fds, size_t count) {
    int ready = 0;
    while (count && (ready = poll(fds, count, 0)) < 0 && errno == EINTR) continue;
    return ready != 0;
}

struct handover { /* a message with a descriptor and a number */
    struct msghdr header;
    struct iovec buffer;
    uint32_t id;
    alignas(struct cmsghdr) uint8_t control[CMSG_SPACE(sizeof(int))];
};

/* Returns a message whose pointers are right if it lies at this address. */
static struct handover handover_at(uintptr_t at) {
    struct handover m = {.buffer = {(void *)(at + offsetof(struct handover, id)), sizeof m.id}};
    m.header.msg_iov = (void *)(at + offsetof(struct handover, buffer));
    m.header.msg_iovlen = 1;
    m.header.msg_control = (void *)(at + offsetof(struct handover, control));
    m.header.msg_controllen = sizeof m.control;
    return m;
}

bool descriptor_send(int channel, int fd, uint32_t id) {
    struct handover m;
    m = handover_at((uintptr_t)&m);
    m.id = id;
    struct cmsghdr *rights = CMSG_FIRSTHDR(&m.header);
    *rights = (struct cmsghdr){.cmsg_len = CMSG_LEN(sizeof fd), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
    memcpy(m.control + CMSG_LEN(0), &fd, sizeof fd);
    return sendmsg(channel, &m.header, MSG_DONTWAIT | MSG_NOSIGNAL) > 0;
}

int descriptor_receive(struct thread *t, uint64_t channel, int flags, uint32_t *id) {
    struct handover m = handover_at(SCRATCH_PAGE);
    int fd;
    memory_write(t, SCRATCH_PAGE, &m, sizeof m);
    if (syscall_execute_as(t, CALL_recvmsg, (uint64_t[6]){channel, SCRATCH_PAGE, (uint64_t)(flags | MSG_DONTWAIT)}) <=
            0 ||
        !memory_read(t, SCRATCH_PAGE, &m, sizeof m))
        return -EAGAIN;
    *id = m.id;
    memcpy(&fd, m.control + CMSG_LEN(0), sizeof fd);
    return m.header.msg_flags & MSG_CTRUNC ? -EMFILE : fd;
}
