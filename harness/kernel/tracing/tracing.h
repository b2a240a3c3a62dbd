/*
 * Controls real processes with ptrace. This part stops a thread at its system calls, reads and changes it, and executes
 * calls in its name. It never decides which thread runs, or how long one waits.
 *   tracer.c        reads, answers and executes the call of a stopped thread; its registers and memory
 *   filters.c       selects the calls that stop a thread
 *   buffers.c       decodes the calls that read or write
 *   descriptors.c   takes descriptors from a thread, and passes others to it
 *   threads.c       the ids, pending signals and real CPU time of threads and programs
 *   exec.c          patches a program when it is executed
 *   watchdog.c      waits for the running thread, and ends a run in which simulated time stands still
 *   pinning.c       keeps all threads on one real CPU
 *   counter_trap.c  makes the switches to those threads cheaper
 *   findings.c      keeps what the simulation could not do
 *   symbols.c       names the function at an address
 *   crashes.c       reports crashes, with their stacks
 *   breakpoints.c   notes which basic blocks run, for the coverage of a hunt
 *   instructions.c  decodes instructions for spin.c and preempt.c
 */
#pragma once

#include <dirent.h>
#include <poll.h>
#include <sched.h>
#include <sys/stat.h>
#include <time.h>

#include "harness/kernel/core/core.h"
#include "nemesis/filesystem/filesystem.h"

#define SYSCALL_STOP (SIGTRAP | 0x80) /* the signal that ptrace reports at a system call */
#define STATUS_EXITING (PTRACE_EVENT_EXIT << 16 | W_STOPCODE(SIGTRAP)) /* the status of a thread that begins to exit */
#define STATUS_INTERRUPTED (PTRACE_EVENT_STOP << 16 | W_STOPCODE(SIGTRAP)) /* after PTRACE_INTERRUPT */
#define SIGNAL_BIT(number) (UINT64_C(1) << ((number) - 1))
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

enum time_base { BASE_NEVER, BASE_SIMULATED, BASE_MONOTONIC, BASE_WALL, BASE_PROCESSOR /* only for timers */ };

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
    int unhandled; /* a status from waitpid that arrived during a handler, or 0 */
    bool may_have_signal;
    bool is_stepped; /* it was last resumed for one instruction of its own code */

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
    struct pollfd *descriptors; /* the copies that it polls */
    size_t descriptors_count, descriptors_capacity;

    struct {
        bool is_known;
        enum io_kind kind;
    } io_step; /* of the current call; see io_steps.c */

    struct running_sync {
        bool running; /* the call is a sync that has begun; sync_finish runs in place of its handler */
        int64_t result;
        struct disk_sync covered;
    } sync;

    struct thread_preemption {
        uint32_t steps; /* how many more instructions it executes one by one */
        bool holds_after_step;
        uint64_t breakpoints[DEBUG_REGISTERS], enabled; /* what its debug registers hold */
    } preemption;
    bool is_preemptible;   /* it has reached the compute_limit */
    struct spin_stretch {  /* since its last stop */
        uint64_t at, loop; /* of the last walk: an address in its outermost function, and a hash of its loop or 0 */
        uint64_t began_ns; /* when it was first preempted */
        uint32_t slices;   /* how often */
        bool was_held;     /* without proof that it waits, from held_ns on; such holds began at holds_from_ns */
        uint64_t held_ns, holds_from_ns;
    } stretch;
    struct thread_schedule *schedule; /* see scheduling.h */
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
    int status_fd;               /* the socket to which a tool's exit status is sent, or -1 */
    struct process_crash *crash; /* of such a tool, to be sent after its status; or NULL */
    uint8_t host;
    uint8_t number;    /* of the main process that it is or descends from */
    uint8_t container; /* of its host; each has its own files and process ids */
    uint32_t threads;  /* live threads */
    char name[32];     /* of the file that it last executed */
    struct {
        dev_t device;
        ino_t inode;
    } log; /* the file that the main process got as its standard error; 0 if that is no file */
    bool is_go;
    bool is_tool;     /* or its descendant: the caller may wait for its output and its exit */
    bool is_observer; /* a tool of KERNEL_OBSERVER, or its descendant */
    bool is_init;     /* process 1 of a PID namespace that holds all programs with its host and number */
    int fatal_signal; /* for which harrow has killed the init, or 0 */
    bool has_leak_sanitizer;
    bool lost_main_thread; /* it has exited, and the others run on */
    uint64_t known_epolls; /* bit n: a descriptor whose number is n modulo 64 was accepted by epoll_wait */
    bool watches_io;       /* the calls of the class WATCHED are intercepted */
    bool needs_watching;   /* they must be, from the next call on */
    bool watches_close, watches_names;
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
    struct {
        pid_t tid; /* of the thread whose unsupported call has failed, until it goes on with its work; or 0 */
        size_t finding;
        int error;
    } failed_call;

    pid_t parent_pid;                  /* the program that created it, or 0 */
    uint64_t counted_cpu_ns;           /* its real CPU time that is in cpu_uses already */
    struct program_schedule *schedule; /* see scheduling.h */
};

/* Results that make Linux restart an interrupted call. Programs never see them. */
enum restart {
    RESTART_WITH_SA_RESTART = -512, /* ERESTARTSYS */
    RESTART_WITHOUT_HANDLER = -514, /* ERESTARTNOHAND */
};

/* A handler runs when a thread stops at its call. It ends in one of three ways:
 *   - It does nothing, and Linux executes the call, which must not block.
 *   - It answers the call, with syscall_return or syscall_execute.
 *   - It makes the thread wait (scheduling.h). When the wait ends, the handler runs again, and `wake` says why. */
typedef void syscall_handler(struct thread *t);

struct tracer {
    struct thread **threads; /* the slots of dead threads are reused */
    size_t threads_count, threads_capacity;
    struct program **programs;
    size_t programs_count, programs_capacity;
    pid_t main[KERNEL_HOSTS_MAX][PROGRAMS_MAX]; /* the processes that kernel_start started, or 0 */
    struct watchdog *watchdog;
    struct pinning {
        cpu_set_t allowed;       /* the CPUs that harrow could use before it was pinned */
        int cpu;                 /* the one that all threads are on, or -1 */
        uint64_t next_choice_ns; /* in real time */
    } pinning;
    struct kernel_cpu_use *cpu_uses;
    size_t cpu_uses_count, cpu_uses_capacity;
    struct kernel_finding *findings;
    size_t findings_count, findings_capacity;
    struct kernel_finding *unsupported; /* the latest finding, if it says that the current call is unsupported */
};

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
#define TRACE_OPTIONS                                                                                                  \
    (PTRACE_O_EXITKILL | PTRACE_O_TRACESECCOMP | PTRACE_O_TRACECLONE | PTRACE_O_TRACEFORK | PTRACE_O_TRACEVFORK |      \
     PTRACE_O_TRACEEXEC | PTRACE_O_TRACEEXIT | PTRACE_O_TRACESYSGOOD)
/* Calls ptrace. On failure, returns false and reports a finding, unless the thread was killed. */
bool thread_ptrace(const struct thread *t, int request, uintptr_t address, uintptr_t data);
bool registers_get(const struct thread *t, struct registers *r);
bool registers_set(const struct thread *t, const struct registers *r);
void syscall_begin(struct thread *t, bool at_entry); /* loads the call at or after which the thread has stopped */
void syscall_finish(struct thread *t);               /* prepares the thread to continue */
bool is_interrupted_result(int64_t result);

/* filters.c */
void program_watch_io(struct thread *t);    /* intercepts the WATCHED calls from now on; use it before answering */
void program_watch_close(struct thread *t); /* the same for close */
void program_watch_names(struct thread *t); /* and for the calls that rename or remove a file */
[[nodiscard]] int filters_prepare(struct error *e);
int filter_install(void); /* in a new process, just before exec */

/* buffers.c */
enum layout { BUFFER, VECTOR, MESSAGE, MESSAGES };
struct io_call {
    bool writes;
    enum layout layout;                               /* of argument 1 */
    enum { ON_ANYTHING, ON_FILES, ON_SOCKETS } works; /* elsewhere it fails at once */
    uint64_t flags;                                   /* MSG_* */
    bool drops_address; /* TCP ignores the address of a sendto, which a UNIX socket would refuse */
};
struct io_call io_describe(const struct thread *t);
/* Calls `visit` for each buffer of a call that handle_io handles, until it returns false. Returns false if the list of
 * buffers cannot be read. */
bool io_each_buffer(struct thread *t, bool (*visit)(struct thread *t, uint64_t at, uint64_t size, void *ctx),
                    void *ctx);
uint64_t io_size(struct thread *t); /* of all those buffers */

/* descriptors.c */
/* Returns our duplicate of one of the thread's descriptors, or -1. It is closed when the handler returns, or, if the
 * thread waits for descriptors, when that wait ends. */
int descriptor_copy(struct thread *t, uint64_t fd);
void wait_add_descriptor(struct thread *t, int copy, short events);
bool descriptors_ready(struct pollfd *fds, size_t count);
void thread_close_copies(struct thread *t);
/* We pass a descriptor to a program over a UNIX socket, with a number. The second function has the thread receive it,
 * and returns it or a negative errno value. */
bool descriptor_send(int channel, int fd, uint32_t id);
int descriptor_receive(struct thread *t, uint64_t channel, int flags, uint32_t *id);

/* threads.c */
void tracer_free(struct tracer *tracer);
struct confinement *program_confinement(const struct program *p);
bool in_same_pid_namespace(const struct program *a, const struct program *b);
/* These four use ids as the programs of a container see them. */
pid_t program_inner_pid(struct program *p);
pid_t thread_inner_tid(struct thread *t);
struct program *program_with_pid(const struct program *asker, pid_t inner_pid); /* NULL if there is none */
struct thread *thread_with_tid(const struct program *p, pid_t inner_tid);
/* Reads /proc/TID/NAME as a string, which is empty on failure. */
void proc_read(pid_t tid, const char *name, char *text, size_t text_size);
DIR *proc_open_folder(pid_t tid, const char *name); /* NULL on failure */
char proc_state(pid_t tid);                         /* the letter in /proc/TID/stat, or 0 if the thread is gone */
void program_count_cpu(struct program *p);          /* call it before the process is reaped */
struct signal_state {
    uint64_t own, shared;  /* pending for the thread, and for its process */
    uint64_t interrupting; /* neither blocked nor ignored */
    uint64_t changed;      /* caught or ignored */
};
struct signal_state signal_state_read(struct thread *t);
bool signal_is_deliverable(struct thread *t); /* like signal_interrupts, also for signals that nobody has noted */
bool signal_has_default_action(const struct thread *t, int signal_number);

/* exec.c */
#define CLOCK_READ_STEP_NS 40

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

/* Replaces the clocks and sources of randomness of a program that is stopped at the exit of its exec. */
bool thread_patch_after_exec(struct thread *t, int clock_pages_fd);

/* watchdog.c */
struct watchdog *watchdog_new(struct error *e);
void watchdog_free(struct watchdog *w);
void watchdog_on_start(struct kernel *k); /* each start of a node has the whole compute_limit, even if many coincide */
/* Waits for the next stop or the exit of a thread that was resumed, and returns the status from waitpid. Only in the
 * thread's own code (`in_own_code`) may the watchdog interrupt it. */
int thread_await(struct thread *t, bool in_own_code);
struct spin_look {    /* the longer a thread has computed, the less evidence is needed that it spins */
    size_t steps_max; /* 0 if no look is due */
    enum spin_evidence { SPIN_PROVEN, SPIN_LIKELY, SPIN_ASSUMED } needed;
    uint64_t before_ns; /* the program's real CPU time */
};
/* `period` is the length of the thread's last loop. If a look is due, step the thread, and then end the look. */
struct spin_look watchdog_on_interrupt(struct thread *t, size_t period);
void watchdog_end_look(struct thread *t, struct spin_look look);

/* pinning.c */
void pinning_begin(struct kernel *k);
void pinning_update(struct kernel *k); /* call it often, while no thread runs; it may move all of them */
void pinning_end(const struct kernel *k);

/* counter_trap.c */
void counter_trap_prepare(void);
void counter_trap_set(void);
void counter_trap_remove(void); /* call it before the caller's code may start a thread or a process */
void counter_trap_finish(void);

/* findings.c */
void report_finding(const struct thread *t, enum finding_kind kind, const char *format, ...) PRINTF_LIKE(3, 4);
void report_delay(const struct thread *t, struct delay delay, const char *why);
void findings_on_call(struct thread *t); /* after its handler */
void findings_on_end(struct thread *t);  /* the thread is ending a main process, or crashing any process */

/* symbols.c */
struct thread_text {
    char text[104];
};
/* Returns "(NAME) VERB in FUNCTION", without the function if no symbol covers the address. */
struct thread_text thread_describe(const struct thread *t, const char *verb, uint64_t at);

/* crashes.c */
void crash_on_signal(struct thread *t, int signal_number); /* the thread is about to get it */
void crash_on_exit(struct thread *t);                      /* the thread is ending its process */

/* breakpoints.c */
void breakpoints_set(struct thread *t, int fd, bool is_library, struct watched_mapping m); /* sets m.code itself */
void breakpoints_inherit(struct program *child, const struct program *parent);
bool breakpoints_on_trap(struct thread *t); /* returns true if the SIGTRAP was ours; the thread then runs again */
bool code_read(const struct thread *t, uint64_t at, void *to, size_t size); /* like memory_read, but hides them */

/* instructions.c */
struct instruction {
    enum {
        INSTRUCTION_OTHER,
        INSTRUCTION_ATOMIC, /* it has a lock prefix, or is an xchg with memory */
        INSTRUCTION_PAUSE,
        INSTRUCTION_SYSCALL,
        INSTRUCTION_FLAGS, /* pushf or popf; a single step would leave its trap flag to the program */
    } kind;
    /* The address of its operand in memory, or up to 4 bytes less. If it has none, this is 0 or any other address. */
    uint64_t operand;
    bool only_computes_address; /* lea */
    bool decides;               /* what it does depends on the flags, or on a count in rcx */
    struct arithmetic {         /* the inputs from which it sets the flags */
        uint8_t size, offset; /* of each, or 0 if it is no such instruction; and of the one in memory from `operand` */
        uint64_t registers[2];
    } arithmetic;
};

struct instruction instruction_next(const struct thread *t, const struct registers *r);
struct instruction instruction_at(const struct thread *t, uint64_t at); /* without a valid operand */
/* Returns the si_code of the SIGTRAP at which the thread has stopped, and sets *at to its address. */
int trap_cause(const struct thread *t, uint64_t *at);

syscall_handler handle_mmap, handle_pipe, handle_sigaction;
