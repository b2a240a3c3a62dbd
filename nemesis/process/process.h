/*
 * Real processes that harrow can kill, pause and slow down, and whose clocks and syncs it can disturb. This works on
 * any program: C, Go, Java. Every child gets PR_SET_PDEATHSIG and its own process group, so none is left behind. It
 * inherits only the descriptors 0, 1 and 2, and `pass`. Faults reach every process of its confinement, and when it
 * exits, they are all killed. Without a confinement, signals reach its process group.
 *
 * Clocks: with `patch_clock`, we stop a process at each exec, and replace clock_gettime, gettimeofday and time in its
 * vDSO with a stub. The stub reads the kernel's clock and adjusts it by a block of parameters. A change takes
 * some tens of microseconds, during which a new drift is slightly inexact. An offset moves only the wall clocks. A
 * drift changes the rate of wall and monotonic clocks from then on, without a jump, and the accumulated error stays.
 * Raw system calls, kernel timers and file times are not affected.
 *
 * Syncs: with `watch_syncs`, a seccomp filter passes each sync of the child to a thread of ours, which can delay it,
 * fail it, or report success without syncing. This needs no FUSE.
 */
#pragma once

#include <limits.h>

#include "nemesis/disk_faults.h"
#include "nemesis/process/confinement.h"

struct process;
struct process_crash;
struct sock_fprog;

struct process_options {
    const char *const *argv; /* NULL-terminated; argv[0] is looked up in PATH unless it has a slash */
    const char *const *env;  /* NAME=value, added to our environment; NULL-terminated; may be NULL */
    const char *directory;   /* working directory; NULL: ours */
    const char *in_image;    /* the program's path in the confinement's image, or NULL; `env` then replaces ours */
    /* The caller keeps ownership of all descriptors below. */
    int output;         /* receives stdout and stderr; -1: /dev/null */
    int network;        /* a network namespace (an open /proc/PID/ns/net); -1: ours */
    int pass;           /* becomes descriptor 3 in the child; -1: none */
    const int *streams; /* if not NULL: stdin, stdout and stderr, in place of /dev/null and `output` */
    /* NULL runs the program unconfined; use that only for harrow's own helpers, never for a user's program. */
    struct confinement *confinement;
    /* Other programs run in the confinement, too. "All processes" then means this one and its descendants. */
    bool shares;
    bool patch_clock, watch_syncs;
    bool emulates_users;           /* see users.h; it needs what watch_syncs needs */
    struct user_groups groups;     /* likewise */
    struct filesystem *filesystem; /* with watch_syncs: the disk that sync and syncfs act on, or NULL */
    /* Called on another thread while the process, or a descendant, is stopped after an exec. May be NULL. */
    void (*on_exec)(void *ctx, pid_t pid);
    void *ctx;
    bool is_main;    /* it is the first program of its confinement; see confinement_link_output */
    bool is_init;    /* it is process 1 of its confinement; see confinement_fork_init */
    bool stdin_open; /* see process_keep_stdin_open */
    bool read_only;  /* see confinement_protect_files */
};

/* Returns the variables of `base` that `more` does not replace, and then those of `more`, which may be NULL. The caller
 * frees the array, but not its strings. */
const char **environment_join(const char *const *base, const char *const *more);
/* Finds a program as program_find does. Returns its path, which the caller frees, or NULL with e set. */
char *process_find(const char *name, struct error *e);
/*
 * Starts a process, and returns after exec has succeeded and the clock is patched. On failure, returns NULL and sets e,
 * and errno if a system call failed. Linux kills the process when the calling thread exits, so use a long-lived thread.
 */
struct process *process_start(const struct process_options *o, struct error *e);
/* Like process_start, but the caller must wait for the process. Returns its process id, or -1 with e set. */
pid_t process_spawn(const struct process_options *o, struct error *e);
/* Kills the process if it still runs, reaps it, and frees p. */
void process_free(struct process *p);

pid_t process_pid(const struct process *p);
/* Returns a pidfd for the caller's event loop; it becomes readable when the process exits. */
int process_fd(const struct process *p);
/* Returns whether the process has exited, without blocking. Sets *status, unless NULL, as waitpid does. */
bool process_ended(struct process *p, int *status);
void process_signal(struct process *p, int signal);
/* Kills all processes with SIGKILL, and waits for their end. Returns false if p had already exited. */
bool process_kill(struct process *p);
void process_begin_kill(struct process *p); /* only sends the signal, so that several nodes can die together */
/* These two stop and continue all processes. process_pause waits until /proc shows that all threads have stopped, for
 * at most 5 s, and returns whether they have. */
bool process_pause(struct process *p);
void process_resume(struct process *p);
/* Lets the process run for `percent` of each 10 ms, using SIGSTOP and SIGCONT. 0 or 100 is full speed. A paused process
 * stays paused. */
void process_slow(struct process *p, uint32_t percent);
uint64_t process_slow_stops(const struct process *p); /* returns how often process_slow has stopped p */
/* Returns the user and system time of all processes so far. */
uint64_t process_cpu_ns(const struct process *p);
uint64_t process_peak_memory_bytes(const struct process *p); /* resident, with its children; 0 once it has ended */
void process_each_thread(const struct process *p, folder_visitor *visit, void *ctx);
/* Looks for descendants of a confined process that have crashed; call it now and then. With watch_syncs, this also
 * happens before each of their waits. */
void process_look_for_crashes(struct process *p);
bool process_take_crash(struct process *p, struct process_crash *out); /* returns each one once; it has no frames */

/* Sets the offset and drift of the clocks of all processes; needs patch_clock. Returns 0, or -1 with e set. */
[[nodiscard]] int process_clock(struct process *p, struct clock_condition c, struct error *e);
/* A child whose fork is under way during process_clock may keep the old parameters. Call this now and then. */
void process_clock_refresh(struct process *p);
/* Computes what the wall and monotonic clocks read now. Returns -1 unless the processes have these parameters. */
int process_clock_read(struct process *p, uint64_t *wall_ns, uint64_t *monotonic_ns);

/* Applies sync_error_ppm, sync_stall_ns and sync_lie_ppm to the process's syncs from now on; needs watch_syncs. */
void process_syncs(struct process *p, const struct disk_condition *c, uint64_t seed);
struct disk_counters process_sync_counters(const struct process *p);

/* Sets up a forked child's descriptors 0 to 3 as in process_options; exec closes the rest. Returns 0 or -1. */
int process_set_descriptors(int output, const int *streams, int pass);
/* Then replaces stdin with a pipe that stays empty and never ends. Returns 0, or -1 with errno set. */
int process_keep_stdin_open(void);
int close_descriptors_from(unsigned int first, bool at_exec); /* all of this process, now or at exec */

/* Compiles a libseccomp filter into out->filter, which has room for BPF_MAXINSNS. On failure, out->len stays 0. */
void process_export_filter(void *filter, struct sock_fprog *out);

/* Returns an entry of the auxiliary vector of a process, such as AT_SYSINFO_EHDR, or 0. */
uint64_t process_auxv(pid_t pid, uint64_t type);
/* These two read a small file, such as one of /proc, or a link. They end the text with a NUL, so it is empty if they
 * fail. The first returns its size. */
size_t read_file_at(int folder, const char *name, char *out, size_t size);
bool read_link_at(int folder, const char *name, char out[PATH_MAX]);
/* These pass data and one or two descriptors over a Unix socket. If a message lacks them, the receiver gets -1. */
int descriptors_send(int socket, struct bytes data, const int *fds, size_t count);
ssize_t descriptors_receive(int socket, void *data, size_t size, int *fds, size_t count);

/* Each returns NULL if its feature works on this machine, and otherwise one line with the reason and the remedy. */
const char *process_clock_unavailable(void);
const char *process_syncs_unavailable(void);
