/*
 * Timers that are descriptors. A timerfd is really a pipe whose other end we hold, so Linux handles poll, dup, fork and
 * close. The pipe has a token while the timer is readable, and we answer the read that would take it.
 */
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "harness/kernel/clocks.h"

static bool free_if_closed(struct timer *timer) {
    bool closed = descriptors_ready(&(struct pollfd){.fd = timer->pipe_fd}, 1);
    if (closed) timer_free(timer);
    return closed;
}

void timerfd_make_readable(struct kernel *k, struct timer *timer) {
    const uint64_t token = 1;
    if (free_if_closed(timer) || timer->is_readable) return;
    timer->is_readable = write(timer->pipe_fd, &token, sizeof token) > 0;
    host_request_poll(k, timer->host);
}

static void reset(struct timer *timer, int copy) {
    uint64_t token;
    timer->is_readable =
        descriptors_ready(&(struct pollfd){.fd = copy, .events = POLLIN}, 1) && read(copy, &token, sizeof token) < 0;
    timer->expiries = 0;
    timer->canceled = false;
}

static struct timer *find_timerfd(const struct kernel *k, int copy) {
    struct stat st;
    if (!k->timers_count || fstat(copy, &st)) return NULL;
    for (size_t i = 0; i < k->timers_count; i++) {
        struct timer *timer = &k->timers[i];
        if (timer->kind == TIMER_DESCRIPTOR && timer->inode == st.st_ino && timer->device == st.st_dev) return timer;
    }
    return NULL;
}

void handle_timerfd_create(struct thread *t) {
    struct kernel *k = t->k;
    clockid_t id = (clockid_t)syscall_arg(t, 0);
    uint32_t flags = (uint32_t)syscall_arg(t, 1), ends[2];
    struct stat st = {0};
    if ((id != CLOCK_REALTIME && id != CLOCK_MONOTONIC && id != CLOCK_BOOTTIME) ||
        flags & ~(uint32_t)(TFD_CLOEXEC | TFD_NONBLOCK))
        return; /* Linux returns the error */
    for (size_t i = 0; i < k->timers_count; i++)
        if (k->timers[i].kind == TIMER_DESCRIPTOR) free_if_closed(&k->timers[i]);
    program_watch_io(t);
    if (syscall_execute_as(t, CALL_pipe2, (uint64_t[6]){SCRATCH_PAGE, flags}) ||
        !memory_read(t, SCRATCH_PAGE, ends, sizeof ends))
        return;
    int pipe_fd = fcntl(descriptor_copy(t, ends[1]), F_DUPFD_CLOEXEC, 0);
    syscall_execute_as(t, CALL_close, (uint64_t[6]){ends[1]});
    if (pipe_fd < 0) {
        report_finding(t, FINDING_WRONG_ANSWER, "harrow has no descriptor left for a timer");
    } else {
        fstat(pipe_fd, &st);
        timer_add(k, (struct timer){TIMER_DESCRIPTOR, t->program->host, clock_find(t, id), .pipe_fd = pipe_fd,
                                    .device = st.st_dev, .inode = st.st_ino});
    }
    syscall_return(t, ends[0]);
}

void handle_timerfd(struct thread *t) {
    int copy = descriptor_copy(t, syscall_arg(t, 0));
    struct timer *timer = find_timerfd(t->k, copy);
    uint32_t flags = (uint32_t)syscall_arg(t, 1), all_flags = TFD_TIMER_ABSTIME | TFD_TIMER_CANCEL_ON_SET;
    if (!timer) return; /* Linux returns the error */
    if (t->call == CALL_timerfd_gettime) {
        timer_get(t, timer, syscall_arg(t, 1));
    } else if (flags & ~all_flags) {
        syscall_return(t, -EINVAL);
    } else if (timer_set(t, timer, syscall_arg(t, 2), syscall_arg(t, 3), flags & TFD_TIMER_ABSTIME)) {
        timer->cancel_on_set = flags == all_flags && timer->clock.base == TIME_WALL;
        if (timer->canceled && timer->cancel_on_set && timer->due.base) syscall_return(t, -ECANCELED);
        reset(timer, copy);
        timer->expiries = timer_take_expiries(t->k, timer);
        if (timer->expiries) timerfd_make_readable(t->k, timer);
    }
}

struct result { /* the part of a count that has not been written to the program's buffers */
    const uint8_t *bytes;
    uint64_t size;
};

static bool add_size(struct thread *t, uint64_t at, uint64_t size, void *ctx) {
    *(uint64_t *)ctx += size;
    return true;
}

static bool write_part(struct thread *t, uint64_t at, uint64_t size, void *ctx) {
    struct result *rest = ctx;
    if (size > rest->size) size = rest->size;
    if (!memory_write(t, at, rest->bytes, size)) return false;
    *rest = (struct result){rest->bytes + size, rest->size - size};
    return rest->size;
}

static int64_t read_expiries(struct thread *t, struct timer *timer, int copy) {
    uint64_t count = timer->expiries + timer_take_expiries(t->k, timer);
    struct result rest = {(const uint8_t *)&count, sizeof count};
    bool canceled = timer->canceled;
    reset(timer, copy);
    timer_schedule(t->k, timer);
    if (canceled) return -ECANCELED;
    io_each_buffer(t, write_part, &rest);
    return rest.size ? -EFAULT : (int64_t)sizeof count;
}

bool timerfd_answer_io(struct thread *t, int copy, bool writes) {
    struct timer *timer = find_timerfd(t->k, copy);
    uint64_t size = 0;
    if (!timer) return false;
    io_each_buffer(t, add_size, &size);
    bool is_valid = !writes && size >= sizeof timer->expiries;
    if (is_valid && !timer->is_readable) return false;
    syscall_return(t, is_valid ? read_expiries(t, timer, copy) : -EINVAL);
    return true;
}
