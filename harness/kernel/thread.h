/*
 * Threads and programs of the simulated kernel, and what a handler of a system call can do with them.
 *
 * A handler runs when a thread stops at its call. It ends in one of three ways:
 *   - It does nothing, and Linux executes the call, which must not block.
 *   - It answers the call, with syscall_return or syscall_execute.
 *   - It makes the thread wait. When the wait ends, the handler runs again, and `wake` says why.
 */
#pragma once

#include <poll.h>
#include <sys/types.h>

#include "nemesis/filesystem/filesystem.h"

#define DEBUG_REGISTERS 4

enum syscall_number {
#define EMULATED(number, name, handler) CALL_##name = (number),
#define WATCHED EMULATED
#define NATIVE EMULATED
#define UNSUPPORTED EMULATED
#include "harness/kernel/syscalls.def"
};

struct registers { /* of x86-64, in the order of ptrace */
    uint64_t r15, r14, r13, r12, rbp, rbx, r11, r10, r9, r8, rax, rcx, rdx, rsi, rdi, orig_rax, rip, cs, eflags, rsp,
        ss;
    uint64_t fs_base, gs_base, ds, es, fs, gs;
};

enum time_base { TIME_NEVER, TIME_SIMULATED, TIME_MONOTONIC, TIME_WALL, TIME_PROCESSOR /* only for timers */ };

struct deadline { /* a time on one of a host's clocks, so that it follows drift and jumps */
    enum time_base base;
    uint64_t ns;
};

enum thread_state {
    THREAD_DEAD,
    THREAD_READY,   /* stopped; in the run queue, or deferred */
    THREAD_RUNNING, /* at most one thread at a time */
    THREAD_WAITING, /* stopped */
};

enum wait_kind {                   /* what ends a wait, besides its deadline and a signal */
                 WAIT_TIME,        /* nothing else */
                 WAIT_DESCRIPTORS, /* one of the descriptors given to wait_add_descriptor is ready */
                 WAIT_FUTEX,       /* another thread wakes the futex at the address `key` */
                 WAIT_CHILD,       /* a process of the host exits, stops or continues */
                 WAIT_ACTIVITY,    /* any other thread of the host has run */
                 WAIT_SPINNING,    /* the memory that its loop reads changes; it then continues without a handler */
                 WAIT_FIFO,        /* a thread opens the FIFO `key` for writing */
                 WAIT_AIO,         /* a request of the context `key` completes */
                 WAIT_DISK,        /* nothing, not even a signal */
                 WAIT_THROTTLED,   /* the same, before the handler has run */
                 WAIT_HELD,        /* nothing, not even a signal; the thread then continues without a handler */
                 WAIT_VFORK,       /* like WAIT_HELD, until the child `key` calls exec or exits */
};

enum wake_reason { WAKE_NONE, WAKE_EVENT, WAKE_DEADLINE, WAKE_SIGNAL };

struct thread {
    struct kernel *k;
    struct program *program;
    pid_t tid;       /* as harrow sees it, outside the node's PID namespace */
    pid_t inner_tid; /* as the node sees it; 0 until it is needed */
    uint32_t slot;
    enum thread_state state;
    bool deferred;       /* the thread is ready, but its host is paused or its program is stopped */
    int unhandled;       /* a status from waitpid that arrived during a handler, or 0 */
    bool has_new_signal; /* a signal may have been sent to it since its wait was last checked */
    bool may_have_signal;
    uint64_t avoided_processors; /* the complement of its affinity */

    /* The current system call. */
    bool in_call;  /* the thread is stopped at a call, and its handler has not finished */
    bool at_entry; /* Linux has not executed anything yet */
    bool answered;
    enum syscall_number call;
    uint64_t call_address;      /* of the syscall instruction */
    struct registers registers; /* at the entry of the call, except for the result in rax */
    enum wake_reason wake;      /* WAKE_NONE when the handler runs for the first time */
    struct deadline deadline;   /* this field and the next three start as zero, and last until the call returns */
    uint64_t progress;          /* for the handler's own use */
    uint64_t key;
    uint64_t awaited_signals; /* signals that end the wait although the thread blocks them */
    int *copies;              /* see descriptor_copy */
    size_t copies_count, copies_capacity;

    struct running_sync {
        bool running; /* the call is a sync that has begun; sync_finish runs in place of its handler */
        int64_t result;
        struct disk_sync covered;
    } sync;

    /* The current wait. */
    enum wait_kind wait;
    uint32_t wait_generation; /* incremented for each wait, so that the deadline of an earlier wait is ignored */
    uint64_t wait_order, woken_ns;
    uint64_t seen_runs; /* the host's `runs` when the wait began or ended */
    struct pollfd *descriptors;
    size_t descriptors_count, descriptors_capacity;

    struct throttle {
        uint64_t at_ns, until_ns; /* the simulated time of the counted calls, and the end of the last hold */
        uint32_t calls, fruitless_calls, yields;
        uint32_t holds, all_holds; /* since another thread woke it, and since time last passed while it waited */
        bool polls_wait;           /* its polls without a timeout wait a little, until it waits for anything else */
        uint32_t poll_waits;       /* since a descriptor woke it */
    } throttle;
    uint64_t polling_from_ns, polling_until_ns; /* of the latest loop that read the clock without waiting */
    uint64_t processor_ns;
    struct spin {
        uint64_t *watched, watched_hash; /* the addresses that its loop uses, and a hash of what is there */
        size_t watched_count, watched_capacity;
        size_t period; /* the instructions in the last loop */
        uint32_t holds, growths;
        bool counts_rounds; /* it has been held in a loop that has no cycle */
    } spin;
    struct thread_preemption {
        uint32_t steps; /* how many more instructions it executes one by one */
        bool holds_after_step;
        uint64_t breakpoints[DEBUG_REGISTERS], enabled; /* what its debug registers hold */
    } preemption;
    bool is_go_monitor;
    uint32_t short_sleeps; /* of the monitor, since a goroutine last blocked */
};

struct program { /* one traced process */
    struct kernel *k;
    pid_t pid, root_pid; /* root_pid is the process that the caller started: this one or an ancestor */
    pid_t inner_pid;     /* as the node sees it; 0 until it is needed */
    int pidfd;
    int status_fd; /* the socket to which a tool's exit status is sent, or -1 */
    uint8_t host;
    uint8_t number;      /* of the main process that it is or descends from */
    uint32_t threads;    /* live threads */
    uint64_t started_ns; /* on the host's monotonic clock */
    char name[32];       /* of the file that it last executed */
    bool is_go;
    struct {
        int fd, copy;
    } go_epoll;
    bool lost_main_thread;     /* it has exited, and the others run on */
    uint64_t known_epolls;     /* bit n: a descriptor whose number is n modulo 64 was accepted by epoll_wait */
    bool watches_io;           /* the calls of the class WATCHED are intercepted */
    bool stopped;              /* by SIGSTOP or a similar signal */
    uint64_t signalfd_signals; /* all signals that its signalfds may report */

    pid_t parent_pid; /* the program that created it, or 0 */
    uint64_t processor_ns, children_processor_ns;
    struct zombie { /* a child that has used processor time, and for which the program has not waited */
        pid_t inner_pid;
        uint64_t own_ns, children_ns;
    } * zombies;
    size_t zombies_count, zombies_capacity;
};

/* Results that make Linux restart an interrupted call. Programs never see them. */
enum restart {
    RESTART_WITH_SA_RESTART = -512, /* ERESTARTSYS */
    RESTART_WITHOUT_HANDLER = -514, /* ERESTARTNOHAND */
};

/* registers.c: arguments and results. Argument registers keep their values, whatever a handler executes. */
uint64_t syscall_arg(const struct thread *t, int i);
void syscall_args(const struct thread *t, uint64_t out[6]);
int64_t syscall_result(const struct thread *t);
void syscall_return(struct thread *t, int64_t result); /* answers the call; an error is a negative errno value */
/* Executes a call that cannot block, and makes its result the answer. A handler may execute several calls. */
int64_t syscall_execute(struct thread *t);
int64_t syscall_execute_as(struct thread *t, enum syscall_number call, const uint64_t args[6]);
/* Executes the thread's call with these arguments, unless it would block. Returns true if the call is answered: it has
 * returned, or a signal has interrupted it. The arguments must not include a timeout, which would be in real time. */
bool syscall_try(struct thread *t, const uint64_t args[6]);
void syscall_interrupt(struct thread *t, enum restart restart); /* ends the call for a pending signal */
void syscall_forget_answer(struct thread *t);                   /* Linux executes the call after all */
bool memory_read(const struct thread *t, uint64_t at, void *to, size_t size);
bool memory_write(const struct thread *t, uint64_t at, const void *from, size_t size);
bool memory_read_string(const struct thread *t, uint64_t at, char *to, size_t size); /* false if it does not fit */

/* waits.c */
void thread_wait(struct thread *t, enum wait_kind wait); /* until t->deadline at most */
/* Blocks as most calls do: a signal interrupts the call, and at t->deadline it returns `timeout_result`. SA_RESTART
 * restarts it only if it has no deadline. */
void syscall_block(struct thread *t, enum wait_kind wait, int64_t timeout_result);
void thread_hold(struct thread *t,
                 uint64_t duration_ns); /* stops a thread whose call is answered, or that is in none */
void thread_wake(struct thread *t, enum wake_reason why);
void threads_wake(struct kernel *k, uint8_t host, enum wait_kind wait, uint64_t key);
/* Returns our duplicate of one of the thread's descriptors, or -1. It is closed when the handler returns, or, if the
 * thread waits for descriptors, when that wait ends. */
int descriptor_copy(struct thread *t, uint64_t fd);
void wait_add_descriptor(struct thread *t, int copy, short events);
bool descriptors_ready(struct pollfd *fds, size_t count);

/* throttle.c */
/* Counts a call that has found nothing to do, such as a poll with a timeout of zero. Such calls make time pass. */
void throttle_count_fruitless(struct thread *t);
/* The same for a poll. Returns true if the poll is to wait after all, until the deadline that this sets. */
bool throttle_poll(struct thread *t);
static inline bool has_throttle_deadline(const struct thread *t) {
    return t->throttle.polls_wait && t->deadline.ns == t->throttle.until_ns;
}

/* io.c */
/* Returns whether a call that reads from `copy` can go on. Otherwise it blocks, with the socket's timeout if any. */
bool descriptor_await_input(struct thread *t, int copy);
struct deadline socket_deadline(const struct thread *t, int copy, int option); /* SO_RCVTIMEO or SO_SNDTIMEO */
/* Calls `visit` for each buffer of a call that handle_io handles, until it returns false. */
void io_each_buffer(struct thread *t, bool (*visit)(struct thread *t, uint64_t at, uint64_t size, void *ctx),
                    void *ctx);

/* signals.c */
bool signal_interrupts(struct thread *t); /* whether a pending signal would end a wait of the thread */
bool signalfd_may_be_ready(struct thread *t);
void program_note_signal(struct program *p); /* call it after a signal was sent to the program */
void program_signal(struct program *p, int signal_number);

/* filter.c */
void program_watch_io(struct thread *t); /* intercepts the WATCHED calls from now on; use it before answering */

/* clocks.c. A timeout that is NULL gives no deadline. For an invalid one, they answer the call and return false. */
bool deadline_read_relative(struct thread *t, uint64_t at, uint64_t unit_ns, struct deadline *out);
bool deadline_read_absolute(struct thread *t, uint64_t at, enum time_base base, struct deadline *out);
struct deadline deadline_after(const struct thread *t, uint64_t duration_ns);
uint64_t deadline_time_ns(const struct kernel *k, uint8_t host, struct deadline d); /* in simulated time, or NEVER */
bool deadline_has_passed(const struct thread *t);
void deadline_write_remaining(const struct thread *t, uint64_t at, uint64_t unit_ns); /* a timespec or timeval */
uint64_t host_time_ns(const struct kernel *k, uint8_t host, enum time_base base); /* never before an earlier reading */

/* random.c */
void random_fill(struct kernel *k, uint8_t host, void *to, size_t size);

/* The handlers. */
#define EMULATED(number, name, handler) void handler(struct thread *t);
#define WATCHED EMULATED
#define NATIVE(number, name, reason)
#define UNSUPPORTED(number, name, error)
#include "harness/kernel/syscalls.def"
