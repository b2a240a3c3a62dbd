/* Random numbers for programs, from the seed: getrandom, and reads of /dev/random and /dev/urandom. */
#include <errno.h>
#include <fcntl.h>
#include <sys/random.h>

#include "harness/kernel/files/files.h"

#define READ_BYTES_MAX UINT64_C(0x7ffff000) /* Linux's limit for one call */
#define MEMORY_DEVICES 1
#define RANDOM_DEVICE 8
#define URANDOM_DEVICE 9

/* Fills a buffer of the program page by page, and adds to the call's result. */
static bool fill_buffer(struct thread *t, uint64_t at, uint64_t size, void *ctx) {
    uint8_t bytes[PAGE_BYTES];
    if (size > READ_BYTES_MAX - t->progress) size = READ_BYTES_MAX - t->progress;
    for (uint64_t done = 0, count; done < size; done += count) {
        count = PAGE_BYTES - (at + done) % PAGE_BYTES;
        if (count > size - done) count = size - done;
        random_fill(t->k, t->program->host, bytes, count);
        if (!memory_write(t, at + done, bytes, count)) {
            if (!t->progress) syscall_return(t, -EFAULT);
            return false;
        }
        t->progress += count;
        syscall_return(t, (int64_t)t->progress);
    }
    return true;
}

void handle_getrandom(struct thread *t) {
    uint32_t flags = (uint32_t)t->args[2], exclusive = GRND_RANDOM | GRND_INSECURE;
    bool is_valid = !(flags & ~(exclusive | GRND_NONBLOCK)) && (flags & exclusive) != exclusive;
    syscall_return(t, is_valid ? 0 : -EINVAL);
    if (is_valid) fill_buffer(t, t->args[0], t->args[1], nullptr);
}

bool is_random_device(const struct statx *status) {
    return S_ISCHR(status->stx_mode) && status->stx_rdev_major == MEMORY_DEVICES &&
           (status->stx_rdev_minor == RANDOM_DEVICE || status->stx_rdev_minor == URANDOM_DEVICE);
}

/* Without a buffer to fill, the call stays unanswered, and Linux returns 0 or an error. */
void random_device_read(struct thread *t, int copy) {
    if ((fcntl(copy, F_GETFL) & O_ACCMODE) != O_WRONLY) io_each_buffer(t, fill_buffer, nullptr);
}
