/*
 * Reads and writes. Linux executes those that cannot block. For the others we switch the descriptor to O_NONBLOCK for a
 * moment, which no other thread can notice, and repeat the call until it has transferred as much as it would on Linux.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sys/socket.h>
#include <unistd.h>

#include "harness/kernel/files/files.h"

struct rest { /* the first piece of a call's buffers that has not been transferred */
    uint64_t skip, at, size;
};

static bool find_rest(struct thread *t, uint64_t at, uint64_t size, void *ctx) {
    struct rest *rest = ctx;
    if (size > rest->skip)
        *rest = (struct rest){.at = at + rest->skip, .size = size - rest->skip};
    else
        rest->skip -= size;
    return !rest->size;
}

static struct rest rest_of(struct thread *t) {
    struct rest rest = {.skip = t->progress};
    io_each_buffer(t, find_rest, &rest);
    return rest;
}

static int socket_option(int fd, int option) { /* 0 if it is no socket */
    int value = 0;
    getsockopt(fd, SOL_SOCKET, option, &value, &(socklen_t){sizeof value});
    return value;
}

struct deadline socket_deadline(const struct thread *t, int copy, int option) {
    struct timeval timeout = {};
    getsockopt(copy, SOL_SOCKET, option, &timeout, &(socklen_t){sizeof timeout});
    if ((!timeout.tv_sec && !timeout.tv_usec) || timeout.tv_sec > INT32_MAX) return (struct deadline){BASE_NEVER};
    return deadline_after(t, (uint64_t)timeout.tv_sec * NS_PER_S + (uint64_t)timeout.tv_usec * NS_PER_US);
}

bool io_may_block(int copy, uint64_t flags) {
    return !(flags & (MSG_DONTWAIT | MSG_ERRQUEUE)) && !(fcntl(copy, F_GETFL) & O_NONBLOCK);
}

void io_block_on(struct thread *t, int copy, short events) {
    if (!t->wake) t->deadline = socket_deadline(t, copy, events == POLLIN ? SO_RCVTIMEO : SO_SNDTIMEO);
    wait_add_descriptor(t, copy, events);
    if (t->progress && (signal_interrupts(t) || deadline_has_passed(t)))
        syscall_return(t, (int64_t)t->progress);
    else
        syscall_block(t, WAIT_DESCRIPTORS, -EAGAIN);
}

static bool is_ready(int copy, short events) {
    return descriptors_ready(&(struct pollfd){.fd = copy, .events = events}, 1);
}

/* Only a thread that seems to be polling is worth the question whether this call is in fact fruitless. */
static void count_if_fruitless(struct thread *t, int copy, short events) {
    if (pace_is_polling(t) && is_ready(copy, events))
        pace_note_work(t);
    else
        pace_note_fruitless(t);
}

bool descriptor_await_input(struct thread *t, int copy) {
    if (fcntl(copy, F_GETFL) & O_NONBLOCK) {
        count_if_fruitless(t, copy, POLLIN);
        return true;
    }
    if (is_ready(copy, POLLIN)) return true;
    io_block_on(t, copy, POLLIN);
    return false;
}

static int64_t transfer_rest(struct thread *t, struct io_call call, struct rest rest, bool is_socket) {
    enum syscall_number socket_call = call.writes ? CALL_sendto : CALL_recvfrom;
    const uint64_t args[6] = {t->args[0], rest.at, rest.size, call.flags};
    return syscall_execute_as(t, is_socket ? socket_call : CALL_write, args);
}

/* Executes a call on a descriptor in blocking mode. With `whole`, it goes on until all its buffers are transferred. */
static void transfer(struct thread *t, struct io_call call, int copy, int mode, bool is_socket, bool whole) {
    int64_t result;
    fcntl(copy, F_SETFL, mode | O_NONBLOCK);
    for (struct rest rest = rest_of(t);;) {
        result = t->progress || call.drops_address ? transfer_rest(t, call, rest, is_socket) : syscall_execute(t);
        if (result <= 0 || !whole) break;
        t->progress += (uint64_t)result;
        if (!(rest = rest_of(t)).size) break;
    }
    fcntl(copy, F_SETFL, mode);
    if (result == -EAGAIN)
        io_block_on(t, copy, call.writes ? POLLOUT : POLLIN);
    else if (t->progress)
        syscall_return(t, (int64_t)t->progress);
}

/* A short write to a pipe with room cannot block. Linux executes it without us, which saves a stop. */
static bool fits_into_pipe(struct thread *t, struct io_call call, int copy, mode_t type) {
    struct pollfd pipe = {.fd = copy, .events = POLLOUT};
    return S_ISFIFO(type) && call.writes && call.layout == BUFFER && t->args[2] <= PIPE_BUF && !t->wake &&
           !t->preemption.steps && descriptors_ready(&pipe, 1) && pipe.revents == POLLOUT;
}

/* Handles a call on a pipe, socket, terminal or other descriptor that can block. */
static void handle_stream(struct thread *t, struct io_call call, int copy, mode_t type) {
    if (fits_into_pipe(t, call, copy, type)) {
        pace_note_work(t);
        return;
    }
    bool is_socket = S_ISSOCK(type);
    int mode = fcntl(copy, F_GETFL);
    if (mode & O_NONBLOCK || call.flags & (MSG_DONTWAIT | MSG_ERRQUEUE)) {
        count_if_fruitless(t, copy, call.writes ? POLLOUT : POLLIN);
        if (call.drops_address) transfer_rest(t, call, rest_of(t), true);
        return;
    }
    pace_note_work(t);
    bool wants_all =
        (call.flags & (MSG_WAITALL | MSG_PEEK)) == MSG_WAITALL && socket_option(copy, SO_TYPE) == SOCK_STREAM;
    bool whole = call.layout != MESSAGES && (call.writes || wants_all);
    /* An ordinary read blocks exactly while its descriptor is not ready, so we need not try it. */
    bool is_ordinary_read = !call.writes && !whole && call.layout != MESSAGES && !(call.flags & MSG_OOB) &&
                            (mode & O_ACCMODE) != O_WRONLY && rest_of(t).size &&
                            (is_socket ? !socket_option(copy, SO_ACCEPTCONN) : S_ISFIFO(type));
    if (!is_ordinary_read)
        transfer(t, call, copy, mode, is_socket, whole);
    else if (!is_ready(copy, POLLIN))
        io_block_on(t, copy, POLLIN);
}

static bool is_on_disk(mode_t type) {
    return S_ISREG(type) || S_ISDIR(type) || S_ISBLK(type);
}

void file_on_io(struct thread *t, struct io_call call, int copy, const struct statx *status) {
    mode_t type = status->stx_mode;
    if (is_on_disk(type)) pace_note_work(t);
    if (S_ISREG(type) && call.writes && is_program_log(t, status)) inode_on_log_write(t, status);
    if (S_ISREG(type) && call.writes)
        file_on_write(t, copy);
    else if (is_random_device(status) && !call.writes && call.works != ON_SOCKETS)
        random_device_read(t, copy);
    else if (!is_on_disk(type) && (call.works == ON_ANYTHING || (call.works == ON_SOCKETS && S_ISSOCK(type))))
        handle_stream(t, call, copy, type);
}

/* Handles sendfile, splice and tee, which move data between two descriptors. Like Linux, they may move only a part. */
void handle_splice(struct thread *t) {
    static const short events[2] = {POLLIN, POLLOUT};
    int in = t->call == CALL_sendfile ? 1 : 0, out = t->call == CALL_sendfile ? 0 : t->call == CALL_splice ? 2 : 1;
    int copies[2] = {descriptor_copy(t, t->args[in]), descriptor_copy(t, t->args[out])}, modes[2];
    uint64_t flags = t->call == CALL_sendfile ? 0 : t->args[t->call == CALL_splice ? 5 : 3];
    if (copies[0] < 0 || copies[1] < 0) return;
    struct statx source = file_status(copies[0]);
    if (is_random_device(&source)) { /* as in some versions of Linux; programs then use read */
        syscall_return(t, -EINVAL);
        return;
    }
    for (int i = 0; i < 2; i++) modes[i] = fcntl(copies[i], F_GETFL);
    for (int i = 0; i < 2; i++) fcntl(copies[i], F_SETFL, modes[i] | O_NONBLOCK);
    bool to_file = S_ISREG(file_status(copies[1]).stx_mode);
    int64_t result = to_file ? file_execute_as(t, copies[1], t->call, t->args) : syscall_execute(t);
    for (int i = 0; i < 2; i++) fcntl(copies[i], F_SETFL, modes[i]);
    if (result != -EAGAIN) return;
    int side = is_ready(copies[0], POLLIN); /* the one that stopped the call */
    bool is_pipe = S_ISFIFO(file_status(copies[side]).stx_mode);
    if (modes[side] & O_NONBLOCK || (is_pipe && flags & SPLICE_F_NONBLOCK))
        pace_note_fruitless(t);
    else
        io_block_on(t, copies[side], events[side]);
}
