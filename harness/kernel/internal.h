/*
 * Private to harness/kernel.
 *
 * The core:
 *   kernel.c     the event loop, which advances simulated time
 *   threads.c    the tables of threads and programs, and the run queue
 *   tracer.c     runs one thread under ptrace until it waits
 *   exits.c      threads and programs that end
 *   waits.c      waiting threads, and what wakes them
 *   throttle.c   makes time pass for threads that never wait
 *   go.c         spares Go programs wake-ups that would find nothing to do
 *   watchdog.c   waits for the running thread, and ends a run in which simulated time stands still
 *   spin.c       holds threads that wait in a loop without system calls
 *   preempt.c    the preemption fault; atomics.c has the part that works with debug registers
 *   registers.c  reads, answers and executes the system call of a stopped thread
 *   syscalls.c   dispatches the calls of syscalls.def
 *   filter.c     the seccomp filters, which select the calls that stop
 *   findings.c   what the simulation could not do
 *   start.c      starts a program
 *   exec.c       patches a program when it is executed
 *   patches.c    replaces the functions with which Go and C++ take random numbers from the processor
 *   probe.c      tests whether this machine supports the simulated kernel
 *
 * The other files each handle one family of system calls; thread.h says how.
 */
#pragma once

#include "harness/kernel/kernel.h"

#include <signal.h>
#include <sys/stat.h>

#include "harness/kernel/thread.h"
#include "nemesis/switch/network.h"

#define NEVER UINT64_MAX
#define HOST_NONE UINT8_MAX
#define MONOTONIC_START_NS (1000 * NS_PER_S) /* the uptime that programs see at time 0 */
#define SYSCALL_STOP (SIGTRAP | 0x80)        /* the signal that ptrace reports at a system call */
#define PAGE_BYTES 4096u

/* Every program has these pages. A handler may use the scratch page for the arguments of a call that it executes. */
#define CLOCK_PAGE UINT64_C(0x6ff000000000)
#define CODE_PAGE (CLOCK_PAGE + PAGE_BYTES)
#define SCRATCH_PAGE (CODE_PAGE + PAGE_BYTES)

struct host_state {
    uint32_t address;         /* in network byte order */
    pid_t main[PROGRAMS_MAX]; /* the processes that kernel_start started, or 0 */
    uint32_t paused_programs; /* mask of their numbers */
    bool paused;
    bool needs_poll; /* something happened here, so waiting threads must be checked */
    uint64_t runs;   /* how often a thread has continued in its own code, or a program has exited */
    bool has_run;    /* a thread has had a turn since the last on_step */
    struct prng prng;
    int64_t wall_ns; /* the offset of its wall clock: random at first, and changed by its programs */
    struct clock_condition clock;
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

struct kernel {
    struct kernel_options options;
    const struct kernel_events *events;
    uint64_t now_ns, sequence, hash, events_handled, waits_started;
    struct heap heap;
    struct prng prng;
    struct host_state hosts[KERNEL_HOSTS_MAX];

    struct thread **threads; /* the slots of dead threads are reused */
    size_t threads_count, threads_capacity;
    struct thread **queue;
    size_t queue_first, queue_count, queue_capacity;
    struct program **programs;
    size_t programs_count, programs_capacity;
    struct pollfd *polled; /* the descriptors of all threads whose waits are being checked */
    size_t polled_capacity;

    struct timer *timers;
    size_t timers_count, timers_capacity;
    uint32_t timer_events;
    void *clock_pages; /* one for each host */
    int clock_pages_fd;

    struct net *net;
    bool caller_has_work; /* something happened at one of the caller's hosts, so on_idle must be called */
    bool woken;           /* by kernel_wake, since the threads last ran */

    struct network network; /* the namespaces of the hosts; this thread stays in its fabric */
    struct confinement *confinements[KERNEL_HOSTS_MAX];
    struct watchdog *watchdog;
    struct inodes *inodes;

    bool halted; /* a FINDING_STANDSTILL has ended the run */
    struct kernel_finding *findings;
    size_t findings_count, findings_capacity;
    void (*line)(void *ctx, const char *text);
    void *line_ctx;
};

static inline struct host_state *host_of(const struct thread *t) {
    return &t->k->hosts[t->program->host];
}

/* kernel.c */
enum event { EVENT_CALLER, EVENT_THREAD, EVENT_PACKET, EVENT_TIMER };
struct host_name {
    char text[8];
};
struct host_name host_name(const struct kernel *k, uint8_t host);
void host_request_poll(struct kernel *k, uint8_t host);
bool is_caller_host(const struct kernel *k, uint8_t host);
void event_add(struct kernel *k, uint64_t time_ns, enum event kind, uint64_t payload);
void trace(struct kernel *k, const char *format, ...) PRINTF_LIKE(2, 3);

/* findings.c */
void report_finding(const struct thread *t, enum finding_kind kind, const char *format, ...) PRINTF_LIKE(3, 4);

/* threads.c */
struct program *program_add(struct kernel *k, pid_t pid, uint8_t host);
void program_remove(struct program *p);
struct thread *thread_add(struct program *p, pid_t tid); /* the thread is running */
void thread_remove(struct thread *t);
void thread_make_ready(struct thread *t);             /* appends the thread to the run queue */
void thread_move_to_front(struct thread *t);          /* of the run queue */
void threads_undefer(struct kernel *k, uint8_t host); /* call it when a pause or a stop ends */
void threads_run(struct kernel *k);                   /* runs threads until all of them wait */
void threads_free(struct kernel *k);
/* These four use ids as the node sees them. */
pid_t program_inner_pid(struct program *p);
pid_t thread_inner_tid(struct thread *t);
struct program *program_with_pid(const struct kernel *k, uint8_t host, pid_t inner_pid); /* NULL if there is none */
struct thread *thread_with_tid(const struct program *p, pid_t inner_tid);
/* Reads /proc/TID/NAME as a string, which is empty on failure. */
void proc_read(pid_t tid, const char *name, char *text, size_t text_size);

/* tracer.c */
#define TRACE_OPTIONS                                                                                                  \
    (PTRACE_O_EXITKILL | PTRACE_O_TRACESECCOMP | PTRACE_O_TRACECLONE | PTRACE_O_TRACEFORK | PTRACE_O_TRACEVFORK |      \
     PTRACE_O_TRACEEXEC | PTRACE_O_TRACEEXIT | PTRACE_O_TRACESYSGOOD)
void thread_run(struct thread *t);
/* Calls ptrace. On failure, returns false and reports a finding, unless the thread was killed. */
bool thread_ptrace(const struct thread *t, int request, uintptr_t address, uintptr_t data);
/* Runs a new, traced process up to its exec, and makes it ready. Returns false, and removes it, if it exits instead. */
bool program_await_exec(struct thread *t);

/* exits.c */
#define STATUS_EXITING (PTRACE_EVENT_EXIT << 16 | W_STOPCODE(SIGTRAP)) /* the status of a thread that begins to exit */
bool continue_exit(pid_t tid);
void thread_on_exit(struct thread *t);
void programs_collect_killed(struct kernel *k, uint8_t host); /* waits for the programs that got SIGKILL */
void host_kill(struct kernel *k, uint8_t host);

/* waits.c */
bool thread_on_deadline(struct kernel *k, uint64_t payload); /* returns false if that wait has ended already */
void thread_change_deadline(struct thread *t, struct deadline deadline);
void thread_close_copies(struct thread *t);
void waits_check(struct kernel *k);                    /* wakes the threads whose calls may now return */
void waits_reschedule(struct kernel *k, uint8_t host); /* call it when a host's clock has changed */

/* go.c */
void go_adjust_sleep(struct thread *t); /* may change t->deadline */
void go_wake_monitor(const struct thread *t);
bool go_wait_for_network(struct thread *t); /* returns false if the call is not the runtime's */
void go_forget_epoll(struct program *p);
uint64_t go_epoll_timeout_ms(const struct thread *t, uint64_t ms);

/* throttle.c */
bool throttle_if_busy(struct thread *t); /* counts a call; returns true if the thread must wait first */

/* watchdog.c */
#define STATUS_INTERRUPTED (PTRACE_EVENT_STOP << 16 | W_STOPCODE(SIGTRAP)) /* after PTRACE_INTERRUPT */
struct watchdog *watchdog_new(struct error *e);
void watchdog_free(struct watchdog *w);
void watchdog_on_start(struct kernel *k); /* each start of a node has the whole compute_limit, even if many coincide */
/* Waits for the next stop or the exit of a thread that was resumed, and returns the status from waitpid. Only in the
 * thread's own code (`in_own_code`) may the watchdog interrupt it. */
int thread_await(struct thread *t, bool in_own_code);
void watchdog_on_interrupt(struct thread *t);

/* spin.c */
/* Steps an interrupted thread, and holds it if it spins. If `is_overdue`, any loop with a PAUSE counts as spinning. */
void spin_hold_if_found(struct thread *t, size_t steps_max, bool is_overdue);
bool spin_may_end(const struct thread *t); /* whether the memory that a held thread reads has changed */

/* preempt.c */
bool preempt_at_call(struct thread *t); /* returns true if the thread must wait before its call */
void preempt_shuffle(struct kernel *k); /* may move another thread to the front of the run queue */
uint64_t preempt_draw_hold_ns(const struct thread *t, const char *where); /* also counts and traces the hold */

/* atomics.c */
void atomics_on_turn(struct thread *t); /* call it before a ready thread runs */
bool atomics_on_trap(struct thread *t); /* returns false if the SIGTRAP is meant for the program */
void atomics_free(struct host_state *h);

/* registers.c */
bool registers_get(const struct thread *t, struct registers *r);
bool registers_set(const struct thread *t, const struct registers *r);
void syscall_begin(struct thread *t, bool at_entry); /* loads the call at or after which the thread has stopped */
void syscall_finish(struct thread *t);               /* prepares the thread to continue */
bool is_interrupted_result(int64_t result);

/* syscalls.c */
void syscall_dispatch(struct thread *t); /* runs the handler */

/* filter.c */
int filters_prepare(struct error *e);
int filter_install(void); /* in a new process, just before exec */

/* signals.c */
bool signal_is_deliverable(struct thread *t);       /* like signal_interrupts, also for signals that nobody has noted */
void signals_check(struct kernel *k, uint8_t host); /* wakes the threads that must handle a new signal */
void host_note_signal(struct kernel *k, uint8_t host);

/* futex.c */
void futex_recheck(struct kernel *k, uint8_t host); /* wakes threads whose futex Linux changed when a thread exited */

/* clocks.c */
int clocks_prepare(struct kernel *k, struct error *e);
void clocks_free(struct kernel *k);
void clock_page_update(struct thread *t); /* call it before a thread runs */

/* processor_time.c */
void processor_charge(struct thread *t, uint64_t ns);
void processor_on_exit(struct program *p);
void processor_on_child_wait(struct thread *t); /* call it when Linux has answered wait4 or waitid */
/* Puts simulated times and overruns into a signal that the thread takes. Returns false if the signal has none. */
bool signal_complete_info(struct thread *t, siginfo_t *info);

/* timers.c */
void timer_on_due(struct kernel *k, uint64_t payload);
void timers_remove(struct program *p, bool by_exec);

/* timerfd.c */
bool timerfd_answer_io(struct thread *t, int copy, bool writes); /* false if the call is like any other on a pipe */

/* random.c */
bool is_random_device(const struct statx *status);
void random_device_read(struct thread *t, int copy);

/* aio.c */
void aio_on_synced(struct thread *t, int64_t result); /* continues an io_submit */

/* The network; see network.h. */
struct net *net_new(struct error *e);
void net_free(struct net *net);
void network_on_packet(struct kernel *k, uint64_t payload);
bool network_read_sockets(struct kernel *k); /* reads what programs wrote; true if a blocked thread may now continue */
void network_flush_loopback(struct kernel *k); /* delivers what the last call wrote to a socket of its own host */
bool is_tcp_socket(const struct kernel *k, uint64_t inode);
/* Answers a read or write on a socket if the descriptor itself would not give the answer of TCP or UDP. */
bool socket_answers_io(struct thread *t, int copy, uint64_t inode, bool writes, uint64_t flags);

/* syncs.c */
void sync_finish(struct thread *t);
/* Like syscall_execute_as, for a write to the file or its fsync. If the call syncs, the thread then waits. */
int64_t file_execute_as(struct thread *t, int copy, enum syscall_number call, const uint64_t args[6]);
int64_t file_execute_write(struct thread *t, int copy); /* the same for the thread's own call */
void file_on_write(struct thread *t, int copy);         /* handles a write to a regular file */

/* inodes.c */
struct inodes *inodes_new(struct error *e);
void inodes_free(struct inodes *s);
void inodes_on_start(const struct thread *t);       /* call it when the caller has started a program */
void inodes_update(struct kernel *k, uint8_t host); /* gives the host's time to the files that have changed */
void inodes_update_for(const struct thread *t);     /* the same before a thread uses times; reports lost changes */
uint64_t file_number(struct kernel *k, uint8_t host, int fd); /* the inode number that programs see for our `fd` */

/* start.c */
int namespaces_prepare(struct kernel *k, struct error *e);
void namespaces_free(struct kernel *k);
/* Like socket(2), in the network namespace of a host. */
int host_socket(const struct kernel *k, uint8_t host, int domain, int type, int protocol);

/* exec.c */
extern const bool arch_supported;
/* Replaces the clocks and sources of randomness of a program that is stopped at the exit of its exec. */
bool thread_patch_after_exec(struct thread *t);
bool thread_emulate_rdtsc(struct thread *t); /* emulates rdtsc after SIGSEGV; false for other causes */
enum guest_function { GUEST_TICKS, GUEST_RANDOM };
bool patch_function(struct thread *t, uint64_t at, enum guest_function by);

/* patches.c */
bool patch_executable(struct thread *t); /* also sets is_go */
