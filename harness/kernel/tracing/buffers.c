/* Decodes the arguments of the calls that read or write, and visits their buffers. */
#include <limits.h>
#include <sys/socket.h>
#include <sys/uio.h>

#include "harness/kernel/tracing/tracing.h"

struct io_call io_describe(const struct thread *t) {
    bool at_position = (int64_t)t->args[3] != -1;
    uint64_t no_wait = t->args[5] & RWF_NOWAIT ? MSG_DONTWAIT : 0;
    switch (t->call) {
    case CALL_read:
    case CALL_write: return (struct io_call){t->call == CALL_write, BUFFER};
    case CALL_readv:
    case CALL_writev: return (struct io_call){t->call == CALL_writev, VECTOR};
    case CALL_pread64:
    case CALL_pwrite64: return (struct io_call){t->call == CALL_pwrite64, BUFFER, ON_FILES};
    case CALL_preadv:
    case CALL_pwritev: return (struct io_call){t->call == CALL_pwritev, VECTOR, ON_FILES};
    case CALL_preadv2:
    case CALL_pwritev2:
        return (struct io_call){t->call == CALL_pwritev2, VECTOR, at_position ? ON_FILES : ON_ANYTHING, no_wait};
    case CALL_recvfrom:
    case CALL_sendto: return (struct io_call){t->call == CALL_sendto, BUFFER, ON_SOCKETS, t->args[3]};
    case CALL_recvmsg:
    case CALL_sendmsg: return (struct io_call){t->call == CALL_sendmsg, MESSAGE, ON_SOCKETS, t->args[2]};
    default: return (struct io_call){t->call == CALL_sendmmsg, MESSAGES, ON_SOCKETS, t->args[3]};
    }
}

bool io_each_buffer(struct thread *t, bool (*visit)(struct thread *t, uint64_t at, uint64_t size, void *ctx),
                    void *ctx) {
    enum layout layout = io_describe(t).layout;
    uint64_t at = t->args[1], count = t->args[2];
    struct msghdr message;
    struct iovec buffers[IOV_MAX];
    if (layout == BUFFER) visit(t, at, count, ctx);
    if (layout == BUFFER || layout == MESSAGES) return true;
    if (layout == MESSAGE) {
        if (!memory_read(t, at, &message, sizeof message)) return false;
        at = (uintptr_t)message.msg_iov;
        count = message.msg_iovlen;
    }
    if (count > IOV_MAX || !memory_read(t, at, buffers, count * sizeof *buffers)) return false;
    for (size_t i = 0; i < count && visit(t, (uintptr_t)buffers[i].iov_base, buffers[i].iov_len, ctx); i++) continue;
    return true;
}

static bool add_size(struct thread *t, uint64_t at, uint64_t size, void *total) {
    *(uint64_t *)total += size;
    return true;
}

uint64_t io_size(struct thread *t) {
    uint64_t total = 0;
    io_each_buffer(t, add_size, &total);
    return total;
}
