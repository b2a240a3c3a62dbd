/*
 * The simulated kernel runs unmodified programs in simulated time. Their processes run under ptrace, one thread at a
 * time, always in the same order. It emulates what could differ between runs: clocks, sleeps, timeouts, random numbers,
 * waits for descriptors, and the network. All other system calls go to Linux. The same seed gives the same run.
 *
 * A run repeats because each source of variation is removed:
 *
 * - The order of threads. A seccomp filter stops a thread at every call that could block or vary (syscalls.def). All
 *   other threads are stopped while it runs, so Linux never has a choice (scheduler.c).
 * - Time. When every thread waits, the kernel takes the next event from one heap: a timeout, a packet, or a step of the
 *   scenario (kernel.c). The programs of a node share a page with the time, and their vDSO reads the clock there
 *   (exec.c). For threads that never wait, see pace.c and spin.c.
 * - The network. A TCP socket is a UNIX socket whose other end is in the simulated TCP, so Linux still handles reading,
 *   polling and closing. A UDP socket is real, and harrow carries its packets from one node's interface to the other's
 *   (network/network.h).
 * - Random numbers come from the seed (random.c), and what a program can learn about its machine is fixed (start.c,
 *   proc.c, stat.c).
 *
 * Whatever the kernel cannot simulate becomes a finding, which the result of the run lists.
 *
 * Programs run on simulated hosts, each with a clock and an address. The caller may have hosts of its own, from which
 * it connects to the others and runs tools.
 *
 * Time advances only in kernel_run, when every thread of every program waits. Call all functions from one thread, which
 * becomes the parent of the programs. While a kernel exists, it pins all threads of this process to one CPU.
 */
#pragma once

#include <signal.h>
#include <sys/types.h>

#include "base/cluster/host_names.h"
#include "history/history.h"
#include "nemesis/capture.h"
#include "nemesis/fault.h"
#include "nemesis/filter.h"
#include "nemesis/io_steps.h"
#include "nemesis/streams/streams.h"

#define KERNEL_HOSTS_MAX ENDPOINTS_MAX
/* Stands for the caller's first host in kernel_connect and kernel_start_tool. The callbacks about links then get this
 * number for the packets of that connection or tool, so that the caller can spare them its faults. */
#define KERNEL_OBSERVER KERNEL_HOSTS_MAX
#define KERNEL_KUBELET (KERNEL_HOSTS_MAX + 1) /* a second such number, only for kernel_connect */
#define KERNEL_PROCESSORS_MAX 64u
#define KERNEL_WALL_START_NS (UINT64_C(1767225600) * NS_PER_S) /* the wall clock at time 0: 2026-01-01 */

struct code_coverage;
struct confinement;
struct kernel;
struct process_crash;
struct sockaddr_un;

/* The callbacks of kernel_run. Unless on_thread_stop is set, only on_time, on_idle, on_exit and on_crash may start a
 * thread or a process. */
struct kernel_events {
    void *ctx;
    void (*on_time)(void *ctx, uint64_t payload); /* a time requested with kernel_set_timer has come */
    /* Called when all programs wait, after data has arrived at the caller's hosts or on_time has run. It may use the
     * caller's connections. If it did, it returns true and is called again. */
    bool (*on_idle)(void *ctx);
    void (*on_step)(void *ctx, uint8_t host); /* it has run, all programs wait, and time will pass; may be NULL */
    void (*on_thread_stop)(void *ctx);        /* the running thread has stopped at a system call; may be NULL */
    /* A node's program is at a step that kernel_watch_io_steps has named. If this returns true, its thread is held
     * until the timers of this instant have run. */
    bool (*on_io_step)(void *ctx, uint8_t host, struct io_step step);
    /* harrow may have delayed a thread of the host from that time until now. May be NULL. */
    void (*on_delay)(void *ctx, uint8_t host, uint64_t from_ns);
    /* A main process has exited; status as from waitpid. */
    void (*on_exit)(void *ctx, uint8_t host, uint8_t number, int status);
    /* A main process or one of its descendants is about to end in a crash. May be NULL. */
    void (*on_crash)(void *ctx, uint8_t host, uint8_t number, const struct process_crash *crash);
    /* A program has opened a regular file for writing; `fd` is a borrowed copy. May be NULL. */
    void (*on_open)(void *ctx, uint8_t host, uint8_t container, int fd);
    void (*on_read)(void *ctx, int fd); /* the same for reading, except in /proc and /sys */
    /* A program has called open or stat on this absolute path, which does not exist. May be NULL. */
    void (*on_missing)(void *ctx, const char *path);
    /* A program syncs a file, to which the faults of that file alone add stall_ns. Returns the duration in ns. */
    uint64_t (*on_sync)(void *ctx, uint8_t host, uint64_t stall_ns);
    struct filesystem *(*disk_of)(void *ctx, uint8_t host); /* NULL for a plain directory; may itself be NULL */
    void (*on_exec)(void *ctx, pid_t pid);                  /* a process is stopped after an exec; may be NULL */
    /* Called when a TCP segment leaves its host, before on_packet. May be NULL. */
    struct segment_fate (*on_segment)(void *ctx, uint8_t from, uint8_t to, const struct segment *s);
    /* Called when a packet is sent. Returns how many copies arrive, at most two, and sets the delay of each. */
    uint32_t (*on_packet)(void *ctx, uint8_t from, uint8_t to, struct wire_packet p, uint64_t delay_ns[2]);
    /* Whether the link has a fault or a rate limit. If not, several segments may travel as one packet. May be NULL. */
    bool (*is_impaired)(void *ctx, uint8_t from, uint8_t to);
    /* May change the data of the packet that has just passed. May be NULL. */
    void (*on_data)(void *ctx, uint8_t *data, size_t size);
    /* Called when a packet is about to arrive. Returns false if it is lost instead. */
    bool (*on_arrival)(void *ctx, uint8_t from, uint8_t to, struct wire_packet p, uint64_t sent_ns);
    /* Appends the faults of a link to a line of the trace. May be NULL. */
    void (*describe_link)(void *ctx, uint8_t from, uint8_t to, struct buffer *line);
};

struct kernel_options {
    uint64_t seed;
    uint32_t callers;                   /* how many of the hosts belong to the caller; they are the last ones */
    uint32_t hosts;                     /* host_names_address gives their addresses */
    const struct host_names *names;     /* borrowed; may be NULL */
    struct faults *faults;              /* for the DNS servers, if the names are dynamic, and for twins */
    uint32_t processors;                /* how many each host seems to have; 0 selects 1 */
    const char *folder;                 /* an empty directory, for the files that replace /etc/hosts and the like */
    const struct kernel_events *events; /* not copied; must outlive the kernel */
    uint64_t compute_limit_ns;          /* the processor time after which a standstill ends the run; 0 selects 30 s */
    /* Counts the user's interrupts; may be NULL. The kernel halts two seconds after the first, or at the second. */
    const volatile sig_atomic_t *interrupts;
    struct capture *capture;        /* gets all packets; may be NULL */
    struct code_coverage *coverage; /* learns which code the programs of the nodes run; may be NULL */
    uint32_t uncovered;             /* mask of the hosts that `coverage` leaves out */
};

/* Creates a simulated kernel. Returns NULL and sets e if this machine cannot run one. */
struct kernel *kernel_new(const struct kernel_options *o, struct error *e);
void kernel_free(struct kernel *k); /* kills all programs */
/* Returns where the host's programs run. The caller may reboot it while the host has no programs. */
struct confinement *kernel_confinement(const struct kernel *k, uint8_t host);
uint8_t kernel_find_host(const struct kernel *k, uint32_t address); /* takes an s_addr; UINT8_MAX if unknown */

uint64_t kernel_now(const struct kernel *k);                                 /* ns since kernel_new */
void kernel_set_timer(struct kernel *k, uint64_t time_ns, uint64_t payload); /* payload < 2^56 */
/* Handles events in order of time, until `until_ns` or until *stop is true. */
void kernel_run(struct kernel *k, uint64_t until_ns, const bool *stop);

struct kernel_program {
    const char *path;
    const char *const *argv; /* NULL-terminated, like `environment`; no variables are inherited */
    const char *const *environment;
    const char *directory;    /* working directory */
    const char *disk;         /* the host's own directory, which must last; NULL: the working directory */
    int output;               /* stdout and stderr; the caller still owns the descriptor */
    const int *streams;       /* stdin, stdout and stderr; NULL selects /dev/null and `output` */
    bool read_only;           /* see confinement_protect_files */
    const int *control;       /* a descriptor that it inherits as number 3; may be NULL */
    bool is_main, stdin_open; /* as in process_options */
    bool is_init;             /* likewise */
    uint8_t number;    /* below PROGRAMS_MAX; if it is not 0, the descendants are killed when the main process exits */
    uint8_t container; /* in a pod the same number, and otherwise 0; see confinement_container */
};
/* Starts a main process of a host, under a number that is free. On failure, returns -1 and sets e and errno. */
[[nodiscard]] int kernel_start(struct kernel *k, uint8_t host, const struct kernel_program *p, struct error *e);
/* Starts a program on one of the caller's hosts, or beside a node's main processes. When it exits, its status (an int,
 * as from waitpid) can be read from the descriptor *status. Returns its process id, or -1. */
[[nodiscard]] int kernel_start_tool(struct kernel *k, uint8_t host, const struct kernel_program *p, int *status,
                                    struct error *e);
void kernel_kill_tool(struct kernel *k, int pid); /* kills the tool and its descendants */

struct stopped_thread { /* a thread that the caller traces, and that is stopped */
    pid_t pid, tid;
    pid_t inner_pid, inner_tid; /* as its node sees them */
    const char *program;
    bool is_running;       /* it had the processor */
    const void *registers; /* its general registers at the entry of its system call; NULL: ask ptrace */
};
/* Returns the threads of a host, which are stopped during all callbacks. The caller frees the array. */
struct stopped_thread *kernel_threads(const struct kernel *k, uint8_t host, size_t *count);
bool kernel_is_running(const struct kernel *k, uint8_t host);
bool kernel_runs_program(const struct kernel *k, uint8_t host, uint8_t number); /* that main process */
/* Kills the main processes whose numbers are in the mask, and their descendants, without calling on_exit. */
void kernel_kill_programs(struct kernel *k, uint8_t host, uint32_t numbers);
void kernel_signal(struct kernel *k, uint8_t host, uint8_t number, int signal); /* signals a main process */
/* A host without power forgets its connections, and neither sends nor answers. Switch it off before you kill it. */
void kernel_set_power(struct kernel *k, uint8_t host, bool on);
/* Call it when the address table has moved a host that is down. The host forgets its connections. */
[[nodiscard]] int kernel_on_move(struct kernel *k, uint8_t host, struct error *e);
/* Gives a twin the address of its original. From then on, packets follow the routes in options.faults. */
[[nodiscard]] int kernel_share_address(struct kernel *k, uint8_t twin, uint8_t original, struct error *e);
void kernel_wake(struct kernel *k, uint8_t host); /* the caller has read or written a pipe of the host */
void kernel_pause(struct kernel *k, uint8_t host, bool paused);
void kernel_pause_programs(struct kernel *k, uint8_t host, uint32_t numbers); /* and resumes the others */
void kernel_watch_io_steps(struct kernel *k, uint32_t steps);                 /* a set of io_step_bit */
void kernel_end_hanging_syncs(struct kernel *k, uint8_t host); /* those for which on_sync gave DISK_HANG_NS or more */
void kernel_set_clock(struct kernel *k, uint8_t host, struct clock_condition c);
/* The programs with each number add their own offset to the host's wall clock. */
void kernel_set_program_offsets(struct kernel *k, uint8_t host, const int64_t offsets_ns[PROGRAMS_MAX]);
void kernel_preempt(struct kernel *k, uint8_t host, struct preempt_condition c);
struct fault_evidence kernel_preemptions(const struct kernel *k, uint8_t host); /* holds, and chances for one */
bool kernel_has_debug_registers(void); /* without them, preemption must have `calls_only` */

/*
 * Connects the caller's host `from` to a port. Returns a descriptor, or -1 if none is left. It becomes writable when
 * the attempt succeeds or fails; kernel_connect_error then returns 0 or an errno value. Closing it ends the connection.
 */
int kernel_connect(struct kernel *k, uint8_t from, uint32_t address, uint16_t port, uint32_t *connection);
int kernel_connect_error(const struct kernel *k, uint32_t connection);
/* Sets *out to a UNIX address, for libraries that must call connect themselves. The socket that connects to it takes
 * over the connection from the descriptor of kernel_connect. Returns 0 or an errno value. */
int kernel_unix_address(struct kernel *k, uint32_t connection, struct sockaddr_un *out, uint32_t *size);
/* Resets the established connections between two hosts, at both ends. Returns how many there were. With a filter, it
 * resets only those whose acknowledgements match it in either direction. */
uint32_t kernel_reset_connections(struct kernel *k, uint8_t a, uint8_t b, const struct filter *only);

/* Returns the trace hash, which covers every delivered packet (time, connection and bytes), program start and sync. */
uint64_t kernel_hash(const struct kernel *k);
uint64_t kernel_events_count(const struct kernel *k);
void kernel_turns(const struct kernel *k, uint64_t *turns, size_t hosts); /* how often the threads of each have run */
uint64_t kernel_cpu_ns(const struct kernel *k); /* processor time of all programs; use only differences */
struct kernel_cpu_use { /* the real CPU time of all processes of a host that had this name when they ended */
    uint8_t host;
    char program[32];
    uint64_t used_ns;
};
/* Includes the processes that still run. */
const struct kernel_cpu_use *kernel_cpu_uses(struct kernel *k, size_t *count);
bool kernel_listens(const struct kernel *k, uint8_t host); /* on a TCP port, at all its addresses */
void kernel_hash_add(struct kernel *k, uint64_t word);     /* adds an event of the caller to the trace hash */
void kernel_trace(struct kernel *k, void (*line)(void *ctx, const char *text), void *ctx); /* NULL stops tracing */

struct kernel_finding { /* something that the simulation could not do */
    enum finding_kind kind;
    uint8_t host; /* where and when it first happened */
    uint64_t time_ns;
    uint64_t count;
    uint64_t delay_ns, longest_hold_ns; /* of FINDING_DELAYED */
    char program[32], what[160];
    struct kernel_failed_calls { /* of FINDING_UNSUPPORTED: the periods in which such calls failed, on all hosts */
        uint8_t host;
        int error;
        uint64_t first_ns, last_ns;
        bool ended_process; /* at last_ns, the process ended before the thread had done anything but print */
    } *failed;
    size_t failed_count, failed_capacity;
};
const struct kernel_finding *kernel_findings(const struct kernel *k, size_t *count);
bool kernel_has_halted(const struct kernel *k); /* after a standstill or an interrupt; kernel_run then does nothing */

struct kernel_syscall { /* a row of syscalls.def */
    const char *name;
    enum { SYSCALL_EMULATED, SYSCALL_NATIVE, SYSCALL_UNSUPPORTED } kind;
    const char *reason; /* why Linux may execute a native call */
    int error;          /* the errno value of an unsupported call */
};
const struct kernel_syscall *kernel_syscall(uint32_t number); /* NULL if x86-64 Linux has no such call */

/* Returns NULL if the simulated kernel works on this machine, and otherwise one line with the reason and the remedy.
 * Call it inside harrow's namespaces. */
const char *kernel_unavailable(void);
/* The kernel compiles for any CPU, but runs only on x86-64. Elsewhere, returns -1 and sets e. */
[[nodiscard]] int kernel_check_cpu(struct error *e);
