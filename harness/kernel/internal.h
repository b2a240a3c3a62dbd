/*
 * Private to harness/kernel.
 *
 * The core:
 *   kernel.c        the event loop, which advances simulated time; the trace and the findings
 *   start.c         starts a program
 *   exec.c          patches a program when it is executed
 *   scheduler.c     the tables of threads and programs, the run queue, and waits
 *   tracer.c        runs one thread under ptrace until it waits; follows fork and exec
 *   syscalls.c      selects the calls that stop a thread, and dispatches them by syscalls.def
 *   pace.c          makes time pass for threads that do not wait
 *   runtimes.c      spares Go programs useless wake-ups, and lets the compiler threads of Java finish
 *   watchdog.c      waits for the running thread, and ends a run in which simulated time stands still
 *   pinning.c       keeps all threads on one real CPU
 *   spin.c          holds threads that wait in a loop without system calls
 *   symbols.c       names the function at an address
 *   crashes.c       reports crashes, with their stacks
 *   preempt.c       the preemption fault
 *   breakpoints.c   notes which basic blocks run, for the coverage of a hunt
 *   instructions.c  decodes instructions for spin.c and preempt.c
 *
 * Each other file handles the family of system calls that it is named after; network.h lists those of the network.
 * A handler runs when a thread stops at its call. It ends in one of three ways:
 *   - It does nothing, and Linux executes the call, which must not block.
 *   - It answers the call, with syscall_return or syscall_execute.
 *   - It makes the thread wait. When the wait ends, the handler runs again, and `wake` says why.
 */
#pragma once

#include <dirent.h>
#include <poll.h>
#include <sched.h>
#include <sys/stat.h>
#include <time.h>

#include "base/cluster/node_names.h"
#include "harness/kernel/kernel.h"
#include "harness/kernel/spin.h"
#include "nemesis/filesystem/filesystem.h"
#include "nemesis/process/process.h"
#include "nemesis/switch/endpoints.h"

#define NEVER UINT64_MAX
#define HOST_NONE UINT8_MAX
#define MONOTONIC_START_NS (1000 * NS_PER_S) /* the uptime that programs see at time 0 */
#define SYSCALL_STOP (SIGTRAP | 0x80)        /* the signal that ptrace reports at a system call */
#define PROC_TICK_NS (10 * NS_PER_MS)        /* the unit of times in /proc, and of clock_t */
#define PAGE_BYTES 4096u
#define DEBUG_REGISTERS 4

/* Every program has these pages. A handler may use the scratch page for the arguments of a call that it executes.
 * They lie at the low end of the range that ThreadSanitizer leaves to libraries; it refuses most other addresses. */
#define CLOCK_PAGE UINT64_C(0x7e8000000000)
#define CODE_PAGE (CLOCK_PAGE + PAGE_BYTES)
#define SCRATCH_PAGE (CODE_PAGE + PAGE_BYTES)

enum syscall_number {
#define EMULATED(number, name, handler) CALL_##name = (number),
#define WATCHED EMULATED
#define NATIVE EMULATED
#define UNSUPPORTED EMULATED
#include "harness/kernel/syscalls.def"
};

#define DEBUG_REGISTERS_OFFSET 848u /* of x86-64, for PTRACE_POKEUSER */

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

struct delay { /* simulated time that harrow may have cost a thread */
    uint64_t from_ns, sum_ns, longest_ns;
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
    bool is_stepped;             /* it was last resumed for one instruction of its own code */
    uint64_t avoided_processors; /* the complement of its affinity */

    /* The current system call. */
    bool in_call;  /* the thread is stopped at a call, and its handler has not finished */
    bool at_entry; /* Linux has not executed anything yet */
    bool answered;
    enum syscall_number call;
    uint64_t args[6];           /* they keep their values, whatever a handler executes */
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

    struct pace {
        uint32_t fruitless_calls; /* since the thread last waited by itself, up to a limit */
        bool was_fruitless;       /* its previous call */
        bool can_block;           /* it has waited for descriptors before */
        uint64_t sigactions;      /* calls of rt_sigaction in a row */
        uint64_t waits_from_ns;
        uint64_t seen_events, idle_from_ns; /* the host's `events`, and when they last changed */
        struct delay skipped;               /* since then */
    } pace;
    uint64_t polling_from_ns, polling_until_ns; /* of the latest loop that read the clock without waiting */
    uint64_t processor_ns;
    struct spin spin;
    struct thread_preemption {
        uint32_t steps; /* how many more instructions it executes one by one */
        bool holds_after_step;
        uint64_t breakpoints[DEBUG_REGISTERS], enabled; /* what its debug registers hold */
    } preemption;
    bool is_go_monitor;
    uint32_t short_sleeps; /* of the monitor, since a goroutine last blocked */
};

struct watched_mapping { /* a part of a file in a program's memory, with breakpoints */
    uint64_t at, offset, size;
    struct watched_code *code;
};

#define CRASH_SIGNALS_MAX 4u /* a handler that prints a report may crash, too */
struct program {             /* one traced process */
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
    struct {
        dev_t device;
        ino_t inode;
    } log; /* the file that the main process got as its standard error; 0 if that is no file */
    bool is_go;
    bool is_tool;     /* or its descendant: the caller may wait for its output and its exit */
    bool is_observer; /* a tool of KERNEL_OBSERVER, or its descendant */
    bool has_leak_sanitizer;
    struct {
        int fd, copy;
    } go_epoll;
    bool lost_main_thread; /* it has exited, and the others run on */
    uint64_t known_epolls; /* bit n: a descriptor whose number is n modulo 64 was accepted by epoll_wait */
    bool watches_io;       /* the calls of the class WATCHED are intercepted */
    bool needs_watching;   /* they must be, from the next call on */
    bool watches_close;
    bool stopped;              /* by SIGSTOP or a similar signal */
    uint64_t signalfd_signals; /* all signals that its signalfds may report */
    struct watched_mapping *watched;
    size_t watched_count;
    struct trap_handling { /* as the program has set it for SIGTRAP */
        struct {
            void (*handler)(int);
            uint64_t flags, restorer, mask;
        } action;
        uint64_t call_address;
    } trap;
    struct crash_signal { /* where the latest signals arrived that may be crashes; a ring */
        pid_t tid;
        int signal;
        uint64_t address;
    } crash_signals[CRASH_SIGNALS_MAX];
    uint32_t crash_signals_count;

    pid_t parent_pid;        /* the program that created it, or 0 */
    uint64_t counted_cpu_ns; /* its real CPU time that is in k->cpu_uses already */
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

struct host_state {
    uint32_t address;         /* in network byte order */
    pid_t main[PROGRAMS_MAX]; /* the processes that kernel_start started, or 0 */
    const char *disk;         /* see struct kernel_program */
    uint32_t paused_programs; /* mask of their numbers */
    bool paused;
    bool needs_poll; /* something happened here, so waiting threads must be checked */
    uint64_t runs;   /* how often a thread has continued in its own code, or a program has exited */
    bool has_run;    /* a thread has had a turn since the last on_step */
    uint64_t events; /* counts what may change the answer that a polling thread gets */
    uint64_t last_call_ns, calls_in_a_row;
    bool has_signal_owner;   /* a program has asked Linux for signals about a file, such as SIGIO */
    bool has_terminal;       /* a pseudo-terminal may be open */
    size_t first_new_socket; /* no TCP socket of the host with a lower id is still unused */
    struct prng prng, cost_prng;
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
    struct pinning {
        cpu_set_t allowed;       /* the CPUs that harrow could use before it was pinned */
        int cpu;                 /* the one that all threads are on, or -1 */
        uint64_t next_choice_ns; /* in real time */
    } pinning;

    bool halted; /* a FINDING_STANDSTILL has ended the run */
    struct kernel_cpu_use *cpu_uses;
    size_t cpu_uses_count, cpu_uses_capacity;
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
struct node_label host_name(const struct kernel *k, uint8_t host);
void host_request_poll(struct kernel *k, uint8_t host);
void host_note_event(struct kernel *k, uint8_t host); /* the same, and ends the skips of its polling threads */
void program_count_cpu(struct program *p);            /* call it before the process is reaped */
bool is_caller_host(const struct kernel *k, uint8_t host);
uint8_t real_host(const struct kernel *k, uint8_t host); /* resolves KERNEL_OBSERVER */
void event_add(struct kernel *k, uint64_t time_ns, enum event kind, uint64_t payload);
void trace(struct kernel *k, const char *format, ...) PRINTF_LIKE(2, 3);
void report_finding(const struct thread *t, enum finding_kind kind, const char *format, ...) PRINTF_LIKE(3, 4);
void report_delay(const struct thread *t, struct delay delay, const char *why);

/* start.c */
int namespaces_prepare(struct kernel *k, struct error *e);
void namespaces_free(struct kernel *k);
/* Like socket(2), in the network namespace of a host. */
int host_socket(const struct kernel *k, uint8_t host, int domain, int type, int protocol);

/* scheduler.c */
void thread_wait(struct thread *t, enum wait_kind wait); /* until t->deadline at most */
/* Blocks as most calls do: a signal interrupts the call, and at t->deadline it returns `timeout_result`. SA_RESTART
 * restarts it only if it has no deadline. */
void syscall_block(struct thread *t, enum wait_kind wait, int64_t timeout_result);
void thread_hold(struct thread *t, uint64_t duration_ns); /* only if its call is answered, or it is in none */
void thread_wake(struct thread *t, enum wake_reason why);
void threads_wake(struct kernel *k, uint8_t host, enum wait_kind wait, uint64_t key);
/* Returns our duplicate of one of the thread's descriptors, or -1. It is closed when the handler returns, or, if the
 * thread waits for descriptors, when that wait ends. */
int descriptor_copy(struct thread *t, uint64_t fd);
void wait_add_descriptor(struct thread *t, int copy, short events);
bool descriptors_ready(struct pollfd *fds, size_t count);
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
DIR *proc_open_folder(pid_t tid, const char *name); /* NULL on failure */
char proc_state(pid_t tid);                         /* the letter in /proc/TID/stat, or 0 if the thread is gone */
bool thread_on_deadline(struct kernel *k, uint64_t payload); /* returns false if that wait has ended already */
void thread_change_deadline(struct thread *t, struct deadline deadline);
void thread_close_copies(struct thread *t);
void waits_reschedule(struct kernel *k, uint8_t host); /* call it when a host's clock has changed */

/* pinning.c */
void pinning_begin(struct kernel *k);
void pinning_update(struct kernel *k); /* call it often, while no thread runs; it may move all of them */
void pinning_end(const struct kernel *k);

/* tracer.c */
int64_t syscall_result(const struct thread *t);
void syscall_return(struct thread *t, int64_t result); /* answers the call; an error is a negative errno value */
/* Executes a call that cannot block, and makes its result the answer. A handler may execute several calls. */
int64_t syscall_execute(struct thread *t);
int64_t syscall_execute_as(struct thread *t, enum syscall_number call, const uint64_t args[6]);
static inline int64_t close_in_program(struct thread *t, int fd) {
    return syscall_execute_as(t, CALL_close, (uint64_t[6]){(uint64_t)fd});
}
/* Executes the thread's call with these arguments, unless it would block. Returns true if the call is answered: it has
 * returned, or a signal has interrupted it. The arguments must not include a timeout, which would be in real time. */
bool syscall_try(struct thread *t, const uint64_t args[6]);
void syscall_interrupt(struct thread *t, enum restart restart); /* ends the call for a pending signal */
bool memory_read(const struct thread *t, uint64_t at, void *to, size_t size);
bool memory_write(const struct thread *t, uint64_t at, const void *from, size_t size);
/* We pass a descriptor to a program over a UNIX socket, with a number. The second function has the thread receive it,
 * and returns it or a negative errno value. */
bool descriptor_send(int channel, int fd, uint32_t id);
int descriptor_receive(struct thread *t, uint64_t channel, int flags, uint32_t *id);
#define TRACE_OPTIONS                                                                                                  \
    (PTRACE_O_EXITKILL | PTRACE_O_TRACESECCOMP | PTRACE_O_TRACECLONE | PTRACE_O_TRACEFORK | PTRACE_O_TRACEVFORK |      \
     PTRACE_O_TRACEEXEC | PTRACE_O_TRACEEXIT | PTRACE_O_TRACESYSGOOD)
void thread_run(struct thread *t);
/* Calls ptrace. On failure, returns false and reports a finding, unless the thread was killed. */
bool thread_ptrace(const struct thread *t, int request, uintptr_t address, uintptr_t data);
/* Runs a new, traced process up to its exec, and makes it ready. Returns false, and removes it, if it exits instead. */
bool program_await_exec(struct thread *t);
bool registers_get(const struct thread *t, struct registers *r);
bool registers_set(const struct thread *t, const struct registers *r);
void syscall_begin(struct thread *t, bool at_entry); /* loads the call at or after which the thread has stopped */
void syscall_finish(struct thread *t);               /* prepares the thread to continue */
bool is_interrupted_result(int64_t result);

/* syscalls.c */
void program_watch_io(struct thread *t);    /* intercepts the WATCHED calls from now on; use it before answering */
void program_watch_close(struct thread *t); /* the same for close */
void syscall_dispatch(struct thread *t);    /* runs the handler */
int filters_prepare(struct error *e);
int filter_install(void); /* in a new process, just before exec */

/* pace.c */
bool pace_before_call(struct thread *t);    /* charges the call; returns true if the thread must wait first */
void pace_note_fruitless(struct thread *t); /* the call finds nothing to do, such as a poll with a timeout of zero */
void pace_note_work(struct thread *t);      /* it moves data */
void pace_note_wait(struct thread *t);      /* the thread begins a wait of its own */
void pace_note_skip(struct thread *t, uint64_t skip_ns);
bool pace_is_polling(const struct thread *t);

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

/* breakpoints.c */
void breakpoints_set(struct thread *t, int fd, bool is_library, struct watched_mapping m); /* sets m.code itself */
void breakpoints_inherit(struct program *child, const struct program *parent);
bool breakpoints_on_trap(struct thread *t); /* returns true if the SIGTRAP was ours; the thread then runs again */
bool code_read(const struct thread *t, uint64_t at, void *to, size_t size); /* like memory_read, but hides them */

/* exec.c */
/* Replaces the clocks and sources of randomness of a program that is stopped at the exit of its exec. */
bool thread_patch_after_exec(struct thread *t);
bool thread_emulate_rdtsc(struct thread *t); /* emulates rdtsc after SIGSEGV; false for other causes */

/* processes.c */
#define STATUS_EXITING (PTRACE_EVENT_EXIT << 16 | W_STOPCODE(SIGTRAP)) /* the status of a thread that begins to exit */
bool continue_exit(pid_t tid);
void thread_on_exit(struct thread *t);
void programs_collect_killed(struct kernel *k, uint8_t host);         /* waits for the programs that got SIGKILL */
void programs_kill(struct kernel *k, uint8_t host, uint32_t numbers); /* like kernel_kill_programs, but not traced */

/* crashes.c */
void crash_on_signal(struct thread *t, int signal_number); /* the thread is about to get it */
void crash_on_exit(struct thread *t);                      /* the thread is ending its process */

/* signals.c */
bool signal_has_default_action(const struct thread *t, int signal_number);
bool signal_interrupts(struct thread *t); /* whether a pending signal would end a wait of the thread */
bool signalfd_may_be_ready(struct thread *t);
void program_note_signal(struct program *p); /* call it after a signal was sent to the program */
void program_signal(struct program *p, int signal_number);
bool signal_is_deliverable(struct thread *t);       /* like signal_interrupts, also for signals that nobody has noted */
void signals_check(struct kernel *k, uint8_t host); /* wakes the threads that must handle a new signal */
void host_note_signal(struct kernel *k, uint8_t host);
bool call_sets_signal_owner(const struct thread *t);

/* ipc.c */
void futex_recheck(struct kernel *k, uint8_t host); /* wakes threads whose futex Linux changed when a thread exited */

/* clocks.c */
#define CLOCK_READ_STEP_NS 40
#define SECONDS_MAX (UINT64_C(1) << 33) /* a longer timeout never expires */

/* Sets of clock ids. A host has no hardware clock, and so no alarm clocks. */
#define WALL_CLOCKS (1 << CLOCK_REALTIME | 1 << CLOCK_REALTIME_COARSE | 1 << CLOCK_TAI)
#define MONOTONIC_CLOCKS                                                                                               \
    (1 << CLOCK_MONOTONIC | 1 << CLOCK_MONOTONIC_RAW | 1 << CLOCK_MONOTONIC_COARSE | 1 << CLOCK_BOOTTIME)

/* Mapped by harrow and by all programs of a host. The assembly code in exec.c relies on this layout. */
struct clock_page {
    uint64_t last_ns;        /* the latest reading of the monotonic clock */
    uint64_t now_ns;         /* simulated time on that clock */
    uint64_t limit_ns;       /* a later reading needs a system call */
    uint64_t wall_offset_ns; /* the wall clock minus the monotonic clock */
};

struct clock {
    enum time_base base;   /* TIME_NEVER if there is no such clock */
    pid_t thread, program; /* for TIME_PROCESSOR, one of them is not 0 */
};

/* A timeout that is NULL gives no deadline. For an invalid one, these two answer the call and return false. */
bool deadline_read_relative(struct thread *t, uint64_t at, uint64_t unit_ns, struct deadline *out);
bool deadline_read_absolute(struct thread *t, uint64_t at, enum time_base base, struct deadline *out);
struct deadline deadline_after(const struct thread *t, uint64_t duration_ns);
uint64_t deadline_time_ns(const struct kernel *k, uint8_t host, struct deadline d); /* in simulated time, or NEVER */
bool deadline_has_passed(const struct thread *t);
void deadline_write_remaining(const struct thread *t, uint64_t at, uint64_t unit_ns); /* a timespec or timeval */
uint64_t host_time_ns(const struct kernel *k, uint8_t host, enum time_base base); /* never before an earlier reading */
int clocks_prepare(struct kernel *k, struct error *e);
void clocks_free(struct kernel *k);
void clock_page_update(struct thread *t); /* call it before a thread runs */
struct clock clock_find(const struct thread *t, clockid_t id);
/* Advances the host's clock for a reading. Returns false if the thread must wait first; its handler then runs again. */
bool clock_take_reading(struct thread *t, bool of_processor_time);
bool clock_charge(struct thread *t, uint64_t ns); /* advances it; returns true if it is then too far ahead */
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

/* random.c */
void random_fill(struct kernel *k, uint8_t host, void *to, size_t size);
bool is_random_device(const struct statx *status);
void random_device_read(struct thread *t, int copy);

/* stat.c */
struct inodes *inodes_new(struct error *e);
void inodes_free(struct inodes *s);
void inodes_on_start(const struct thread *t);                 /* call it when the caller has started a program */
void inodes_update(struct kernel *k, uint8_t host);           /* gives the host's time to the files that have changed */
uint64_t file_number(struct kernel *k, uint8_t host, int fd); /* the inode number that programs see for our `fd` */
/* Follows the changes of a file that the thread may write, or has created. harrow reaches it through `path`. */
void inode_watch(const struct thread *t, const char *path, const struct statx *real, bool may_be_new);
void inode_on_log_write(const struct thread *t, const struct statx *real);

struct descriptor_path {
    char text[32];
};
struct descriptor_path descriptor_path(int fd); /* in /proc/self/fd */
struct statx file_status(int fd);               /* all zero on failure; never waits for a node's disk */
bool is_program_log(const struct thread *t, const struct statx *st);

/* proc.c */
/* Replaces the descriptor `fd`, which the thread has just opened, if it is a file of /proc or /sys that we
 * simulate. Returns the result of the open. */
int64_t proc_on_open(struct thread *t, int64_t fd, int copy, int flags);

/* io.c */
/* Returns whether a call that reads from `copy` can go on. Otherwise it blocks, with the socket's timeout if any. */
bool descriptor_await_input(struct thread *t, int copy);
struct deadline socket_deadline(const struct thread *t, int copy, int option); /* SO_RCVTIMEO or SO_SNDTIMEO */
bool io_may_block(int copy, uint64_t flags);                                   /* takes MSG_DONTWAIT and the like */
/* Blocks until the descriptor is ready. A call that has transferred something returns that instead of an error. */
void io_block_on(struct thread *t, int copy, short events);
/* Calls `visit` for each buffer of a call that handle_io handles, until it returns false. Returns false if the list of
 * buffers cannot be read. */
bool io_each_buffer(struct thread *t, bool (*visit)(struct thread *t, uint64_t at, uint64_t size, void *ctx),
                    void *ctx);
uint64_t io_size(struct thread *t); /* of all those buffers */

/* syncs.c */
void sync_finish(struct thread *t);
/* Like syscall_execute_as, for a write to the file or its fsync. If the call syncs, the thread then waits. */
int64_t file_execute_as(struct thread *t, int copy, enum syscall_number call, const uint64_t args[6]);
void file_on_write(struct thread *t, int copy); /* handles a write to a regular file */

/* aio.c */
void aio_on_synced(struct thread *t, int64_t result); /* continues an io_submit */

/* network.c */
struct net *net_new(struct error *e);
void net_free(struct net *net);
/* These two return whether a thread or the caller may now continue. */
bool network_on_event(struct kernel *k, uint64_t payload);
bool network_read_sockets(struct kernel *k); /* reads what programs wrote, and sees what they have read or closed */

/* sockets.c */
bool is_tcp_socket(const struct kernel *k, uint64_t inode);
bool socket_corrects_broken_pipe(struct thread *t); /* at a SIGPIPE; returns true if the thread must not get it */
/* Handles a read or write on a socket if the descriptor itself would not give the answer of TCP or UDP. */
bool socket_answers_io(struct thread *t, int copy, uint64_t inode, bool writes, uint64_t flags);

/* The handlers. */
#define EMULATED(number, name, handler) void handler(struct thread *t);
#define WATCHED EMULATED
#define NATIVE(number, name, reason)
#define UNSUPPORTED(number, name, error)
#include "harness/kernel/syscalls.def"
