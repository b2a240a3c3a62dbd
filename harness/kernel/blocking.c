/* Calls that wait for another process: for a child, a lock on a file, a System V semaphore, or a message queue. We try
 * such a call again whenever its answer may have changed. */
#include <errno.h>
#include <sys/wait.h>

#include "harness/kernel/internal.h"

void handle_child_wait(struct thread *t) {
    uint64_t args[6];
    syscall_args(t, args);
    if (args[t->call == CALL_wait4 ? 2 : 3] & WNOHANG) throttle_count_fruitless(t);
    if (!syscall_try(t, args))
        thread_wait(t, WAIT_CHILD);
    else
        processor_on_child_wait(t);
}

void handle_blocking(struct thread *t) {
    uint64_t args[6];
    syscall_args(t, args);
    bool is_queue = t->call == CALL_mq_timedsend || t->call == CALL_mq_timedreceive;
    if (t->call == CALL_semtimedop) {
        if (!t->wake && !deadline_read_relative(t, args[3], 1, &t->deadline)) return;
        args[3] = 0;
    } else if (is_queue) {
        if (!t->wake && !deadline_read_absolute(t, args[4], TIME_WALL, &t->deadline)) return;
        args[4] = 0;
    }
    if (!syscall_try(t, args))
        syscall_block(t, WAIT_ACTIVITY, is_queue ? -ETIMEDOUT : -EAGAIN);
    else if (syscall_result(t) == -EAGAIN)
        throttle_count_fruitless(t);
}
