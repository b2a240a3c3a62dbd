/*
 * Decides which thread runs next, and how long a thread waits. It also has the clocks, timers, signals and futexes,
 * because they end waits. It polls descriptors without knowing their kind.
 *   scheduler.c   adds and removes threads and programs; the run queue, and waits
 *   pace.c        makes time pass for threads that do not wait
 *   spin.c        holds threads that wait in a loop without system calls
 *   runtimes.c    spares Go programs useless wake-ups, and lets the compiler threads of Java finish
 *   preempt.c     the preemption fault
 *
 * Each other file handles the family of system calls that it is named after.
 */
#pragma once

#include "harness/kernel/tracing/tracing.h"

#define MONOTONIC_START_NS (1000 * NS_PER_S) /* the uptime that programs see at time 0 */
#define PROC_TICK_NS (10 * NS_PER_MS)        /* the unit of times in /proc, and of clock_t */
constexpr size_t RECENT_CALLS = 16;          /* a loop with more different calls is taken for work */

enum wait_kind {                   /* what ends a wait, besides its deadline and a signal */
                 WAIT_TIME,        /* nothing else */
                 WAIT_DESCRIPTORS, /* one of the descriptors given to wait_add_descriptor is ready */
                 WAIT_FUTEX,       /* another thread wakes the futex at the address `key` */
                 WAIT_CHILD,       /* a process of the host exits, stops or continues */
                 WAIT_ACTIVITY,    /* any other thread of the host has run */
                 WAIT_SPINNING,    /* the memory that its loop reads changes; it then continues without a handler */
                 WAIT_FIFO,        /* a thread opens the FIFO `key` for writing */
                 WAIT_AIO,         /* a request of the context `key` completes */
                 WAIT_SOCKET,      /* the TCP socket `key` changes */
                 WAIT_DISK,        /* nothing, not even a signal */
                 WAIT_BUSY,        /* the same, before the handler has run; the node's clock is ahead */
                 WAIT_POLLING,     /* any event of the host, before the handler has run */
                 WAIT_CLOCK,       /* nothing else; the thread has read the clock ahead of simulated time */
                 WAIT_PREEMPTED,   /* nothing, not even a signal, before the handler has run */
                 WAIT_HELD,        /* nothing, not even a signal; the thread then continues without a handler */
                 WAIT_VFORK,       /* like WAIT_HELD, until the child `key` calls exec or exits */
};

static inline bool is_paced(enum wait_kind wait) { /* the thread did not ask for this wait */
    return wait == WAIT_BUSY || wait == WAIT_POLLING || wait == WAIT_CLOCK;
}

struct spin {
    uint64_t *watched, watched_hash; /* the addresses that its loop uses, and a hash of what is there */
    size_t watched_count, watched_capacity;
    size_t period; /* the instructions in the last loop */
    uint32_t holds, growths;
    bool counts_rounds; /* it has been held in a loop that changes in each round */
    char java_name[17]; /* as runtimes.c last read it */
};

struct thread_schedule {         /* it stays with the slot of a dead thread */
    bool deferred;               /* the thread is ready, but its host is paused or its program is stopped */
    bool has_new_signal;         /* a signal may have been sent to it since its wait was last checked */
    uint64_t avoided_processors; /* the complement of its affinity */

    /* The current wait. */
    enum wait_kind wait;
    uint32_t wait_generation; /* incremented for each wait, so that the deadline of an earlier wait is ignored */
    uint64_t wait_order, woken_ns;
    uint64_t seen_runs; /* the host's `runs` when the wait began or ended */

    struct pace {
        uint32_t fruitless_calls;                       /* since the thread last waited by itself, up to a limit */
        bool was_fruitless;                             /* its previous call */
        bool can_block;                                 /* it has waited for descriptors before */
        uint64_t sigactions;                            /* calls of rt_sigaction in a row */
        uint64_t recent_calls[RECENT_CALLS], new_calls; /* the hashes of the last different calls; a ring */
        uint64_t repeats;                               /* calls in a row that were among them */
        uint64_t waits_from_ns;
        uint64_t seen_events, idle_from_ns; /* the host's `events`, and when they last changed */
        struct delay skipped;               /* since then */
    } pace;
    uint64_t polling_from_ns, polling_until_ns; /* of the latest loop that read the clock without waiting */
    uint64_t processor_ns;
    struct spin spin;
    bool is_go_monitor;
    uint32_t short_sleeps; /* of the monitor, since a goroutine last blocked */
};

struct program_schedule {
    uint64_t started_ns; /* on the host's monotonic clock */
    struct {
        int fd, copy;
    } go_epoll;
    bool stopped;              /* by SIGSTOP or a similar signal */
    uint64_t signalfd_signals; /* all signals that its signalfds may report */
    uint64_t processor_ns, children_processor_ns;
    struct zombie { /* a child that has used processor time, and for which the program has not waited */
        pid_t inner_pid;
        uint64_t own_ns, children_ns;
    } *zombies;
    size_t zombies_count, zombies_capacity;
};

struct host_state {
    uint32_t paused_programs; /* mask of their numbers */
    bool paused;
    bool needs_poll; /* something happened here, so waiting threads must be checked */
    uint64_t runs;   /* how often a thread has continued in its own code, or a program has exited */
    bool has_run;    /* a thread has had a turn since the last on_step */
    uint64_t events; /* counts what may change the answer that a polling thread gets */
    uint64_t last_call_ns, calls_in_a_row;
    bool has_signal_owner; /* a program has asked Linux for signals about a file, such as SIGIO */
    bool has_terminal;     /* a pseudo-terminal may be open */
    struct prng cost_prng;
    int64_t wall_ns; /* the offset of its wall clock: random at first, and changed by its programs */
    struct clock_condition clock;
    int64_t program_offset_ns[PROGRAMS_MAX];
    int64_t drifted_ns; /* drift accumulated before drift_from_ns */
    uint64_t drift_from_ns;
    struct clock_tuning { /* what its programs have set with adjtimex */
        int64_t frequency, tick_change_us, drift_ppm, max_error_us, estimated_error_us;
        int status;
    } tuning;
    uint64_t ticks; /* the latest reading of the time stamp counter */
    struct host_preemption {
        struct preempt_condition condition;
        struct fault_evidence evidence;
        struct prng prng;
        struct image *images; /* a list */
    } preemption;
};

struct scheduler {
    struct host_state hosts[KERNEL_HOSTS_MAX];
    struct thread **queue;
    size_t queue_first, queue_count, queue_capacity;
    uint64_t waits_started;
    struct pollfd *polled; /* the descriptors of all threads whose waits are being checked */
    size_t polled_capacity;
    bool caller_has_work; /* something happened at one of the caller's hosts, so on_idle must be called */
    bool woken;           /* by kernel_wake, since the threads last ran */

    struct timer *timers;
    size_t timers_count, timers_capacity;
    uint32_t timer_events;
    void *clock_pages; /* one for each host */
    int clock_pages_fd;
};

static inline struct host_state *host_of(const struct thread *t) {
    return &t->k->scheduler->hosts[t->program->host];
}

/* scheduler.c */
void thread_wait(struct thread *t, enum wait_kind wait); /* until t->deadline at most */
/* Blocks as most calls do: a signal interrupts the call, and at t->deadline it returns `timeout_result`. SA_RESTART
 * restarts it only if it has no deadline. */
void syscall_block(struct thread *t, enum wait_kind wait, int64_t timeout_result);
void thread_hold(struct thread *t, uint64_t duration_ns); /* only if its call is answered, or it is in none */
void thread_wake(struct thread *t, enum wake_reason why);
void threads_wake(struct kernel *k, uint8_t host, enum wait_kind wait, uint64_t key);
struct scheduler *scheduler_new(const struct kernel_options *o);
void scheduler_free(struct kernel *k);
struct program *program_add(struct kernel *k, pid_t pid, uint8_t host);
void program_remove(struct program *p);
struct thread *thread_add(struct program *p, pid_t tid); /* the thread is running */
void thread_remove(struct thread *t);
void thread_make_ready(struct thread *t);             /* appends the thread to the run queue */
void thread_move_to_front(struct thread *t);          /* of the run queue */
void threads_undefer(struct kernel *k, uint8_t host); /* call it when a pause or a stop ends */
struct thread *threads_take_next(struct kernel *k);   /* removes the thread that runs next from the run queue */
void host_request_poll(struct kernel *k, uint8_t host);
void host_note_event(struct kernel *k, uint8_t host);        /* the same, and ends the skips of its polling threads */
bool thread_on_deadline(struct kernel *k, uint64_t payload); /* returns false if that wait has ended already */
void thread_change_deadline(struct thread *t, struct deadline deadline);
void waits_reschedule(struct kernel *k, uint8_t host); /* call it when a host's clock has changed */

/* pace.c */
bool pace_before_call(struct thread *t);    /* charges the call; returns true if the thread must wait first */
void pace_note_fruitless(struct thread *t); /* the call finds nothing to do, such as a poll with a timeout of zero */
void pace_note_work(struct thread *t);      /* it moves data */
void pace_note_wait(struct thread *t);      /* the thread begins a wait of its own */
void pace_note_skip(struct thread *t, uint64_t skip_ns);
bool pace_is_polling(const struct thread *t);

/* spin.c */
void spin_on_interrupt(struct thread *t); /* steps the thread if the watchdog asks for that, and holds it if it spins */
void spin_on_stop(struct thread *t);      /* the thread has stopped by itself */
bool spin_may_end(const struct thread *t); /* whether the memory that a held thread reads has changed */

/* runtimes.c */
void go_adjust_sleep(struct thread *t); /* may change t->deadline */
void go_wake_monitor(const struct thread *t);
bool go_wait_for_network(struct thread *t); /* returns false if the call is not the runtime's */
void go_forget_epoll(struct program *p);
uint64_t go_epoll_timeout_ms(const struct thread *t, uint64_t ms);
bool java_handle_futex(struct thread *t);    /* returns false for other calls and programs */
void java_await_compilers(struct thread *t); /* holds the thread if one of them can run */

/* preempt.c */
bool preempt_at_call(struct thread *t); /* returns true if the thread must wait before its call */
void preempt_shuffle(struct kernel *k); /* may move another thread to the front of the run queue */
void atomics_on_turn(struct thread *t); /* call it before a ready thread runs */
bool atomics_on_trap(struct thread *t); /* returns false if the SIGTRAP is meant for the program */
void atomics_free(struct host_state *h);

/* processes.c */
bool continue_exit(pid_t tid);
void thread_on_exit(struct thread *t);
void programs_collect_killed(struct kernel *k, uint8_t host);         /* waits for the programs that got SIGKILL */
void programs_kill(struct kernel *k, uint8_t host, uint32_t numbers); /* like kernel_kill_programs, but not traced */

/* signals.c */
bool signal_interrupts(struct thread *t); /* whether a pending signal would end a wait of the thread */
bool signalfd_may_be_ready(struct thread *t);
void program_note_signal(struct program *p); /* call it after a signal was sent to the program */
void program_signal(struct program *p, int signal_number);
void signals_check(struct kernel *k, uint8_t host); /* wakes the threads that must handle a new signal */
void host_note_signal(struct kernel *k, uint8_t host);
bool call_sets_signal_owner(const struct thread *t);
/* A thread of an init is about to get a signal. Returns false if the signal is ignored, or has ended the init. */
bool init_takes_signal(struct thread *t, const siginfo_t *info);

/* ipc.c */
void futex_recheck(struct kernel *k, uint8_t host); /* wakes threads whose futex Linux changed when a thread exited */

/* clocks.c */
#define SECONDS_MAX (UINT64_C(1) << 33) /* a longer timeout never expires */

struct clock {
    enum time_base base;   /* BASE_NEVER if there is no such clock */
    pid_t thread, program; /* for BASE_PROCESSOR, one of them is not 0 */
};

/* A timeout that is NULL gives no deadline. For an invalid one, these two answer the call and return false. */
bool deadline_read_relative(struct thread *t, uint64_t at, uint64_t unit_ns, struct deadline *out);
bool deadline_read_absolute(struct thread *t, uint64_t at, enum time_base base, struct deadline *out);
struct deadline deadline_after(const struct thread *t, uint64_t duration_ns);
struct deadline deadline_at(const struct thread *t, enum time_base base, uint64_t ns); /* on the thread's own clock */
uint64_t deadline_time_ns(const struct kernel *k, uint8_t host, struct deadline d);    /* in simulated time, or NEVER */
bool deadline_has_passed(const struct thread *t);
void deadline_write_remaining(const struct thread *t, uint64_t at, uint64_t unit_ns); /* a timespec or timeval */
uint64_t host_time_ns(const struct kernel *k, uint8_t host, enum time_base base); /* never before an earlier reading */
[[nodiscard]] int clocks_prepare(struct kernel *k, struct error *e);
void clocks_free(struct kernel *k);
void clock_page_update(struct thread *t); /* call it before a thread runs */
struct clock clock_find(const struct thread *t, clockid_t id);
/* Advances the host's clock for a reading. Returns false if the thread must wait first; its handler then runs again. */
bool clock_take_reading(struct thread *t, bool of_processor_time);
bool clock_charge(struct thread *t, uint64_t ns); /* advances it; returns true if it is then too far ahead */
bool thread_emulate_rdtsc(struct thread *t);      /* emulates rdtsc after SIGSEGV; false for other causes */
bool is_clock_reading(const struct thread *t);
/* Converts a timespec or timeval. Returns false if it is invalid. */
bool time_to_ns(const uint64_t time[2], uint64_t unit_ns, uint64_t *ns);
bool time_write(const struct thread *t, uint64_t at, uint64_t ns, uint64_t unit_ns); /* does nothing for NULL */

/* processors.c */
uint64_t all_processors(const struct kernel *k); /* as a mask */
void processor_charge(struct thread *t, uint64_t ns);
void processor_on_exit(struct program *p);
void processor_on_child_wait(struct thread *t); /* call it when Linux has answered wait4 or waitid */
/* Puts simulated times and overruns into a signal that the thread takes. Returns false if the signal has none. */
bool signal_complete_info(struct thread *t, siginfo_t *info);
struct clock processor_clock_find(const struct thread *t, clockid_t id);
uint64_t processor_clock_ns(const struct kernel *k, struct clock clock);

/* timers.c */
void timer_on_due(struct kernel *k, uint64_t payload);
void timers_free(struct kernel *k);
void timers_remove(struct program *p, bool by_exec);
bool timerfd_answer_io(struct thread *t, int copy, bool writes); /* false if the call is like any other on a pipe */
void timers_check_processor_time(struct kernel *k);
void timers_on_clock_change(struct kernel *k, uint8_t host, bool jumped);
void timer_complete_signal(struct thread *t, siginfo_t *info);

syscall_handler handle_affinity, handle_alarm, handle_blocking, handle_child_wait, handle_clock_adjust,
    handle_clock_read, handle_clock_set, handle_futex, handle_getcpu, handle_getrusage, handle_interval_timer,
    handle_ipc_status, handle_kill, handle_posix_timer, handle_scheduler, handle_signal_wait, handle_signalfd,
    handle_sleep, handle_timer_create, handle_timerfd, handle_timerfd_create, handle_times, handle_yield;
