/* Private to nemesis/process. launch.c starts children; process.c kills and watches them; slow.c slows them down;
 * intercept.c intercepts their syncs, execs and waits; children.c notices the crashes of their descendants; stack.c
 * reads stacks; clock_patch.c patches their clocks; confinement*.c, run_files.c and
 * hidden_files.c confine them; users.c and inject.c let them change their user. */
#pragma once

#include <pthread.h>
#include <stdatomic.h>

#include "nemesis/process/process.h"

/* Instructions of a seccomp filter. A comparison skips as many instructions as `then` or `otherwise` says. */
#define LOAD(member) BPF_STMT(BPF_LD | BPF_W | BPF_ABS, (uint32_t)offsetof(struct seccomp_data, member))
#define IF_EQUAL(value, then, otherwise) BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, value, then, otherwise)

/* users.c: gives the outer ids new numbers in the new user namespace of a process, which is named as in /proc. */
int users_map(const char *process, struct user_ids inner, struct user_ids outer);
/* inject.c: the process is stopped at its exec, with PTRACE_O_TRACESYSGOOD. It is stopped afterwards, or has ended. */
bool inject_call_after_exec(pid_t pid, int number, uint64_t argument);

/* confinement_mounts.c */
enum {
    TEMPORARY_FOLDERS = 2, /* /tmp and /dev/shm, whose entries are shown if a command names them */
    PRIVATE_FOLDERS = 3,   /* with /run */
    RUN_FOLDER = 2,
    ROOT_FOLDER = 3, /* which an image covers */
    COVERED_FOLDERS = 4,
};
extern const char *const private_folders[COVERED_FOLDERS];
struct setup_result {
    int error;         /* 0: the guard is ready */
    char subject[320]; /* what could not be set up */
};
int record_failure(struct setup_result *r, const char *subject); /* records errno; returns -1 */
/* Builds the files that programs see. Sets `hidden` to descriptors of the machine's folders that others cover, or to
 * -1. */
int mounts_prepare(const struct confinement_options *o, int hidden[COVERED_FOLDERS], struct setup_result *r);
int mounts_make_proc(struct setup_result *r); /* mounts a /proc that lists the caller's PID namespace */
void mounts_leave_proc(void);                 /* in the guard: lets it work on under a /proc that does not list it */
bool path_is_within(const char *path, const char *folder); /* or is that folder */
/* In the guard of a view: adds a mount whose source is a path of the machine without links. */
void mounts_provide(const struct confinement_view *view, const int hidden[COVERED_FOLDERS],
                    const struct confinement_mount *m);

/* run_files.c */
#define RUN_PREFIX "/run/"
/* `text` begins with an absolute path. If that names a file to copy, visits the links that lead to it, and then the
 * file. Each visited path has no link among its folders, and may lie outside /run. */
void run_file_find(const char *text, path_visitor *visit, void *ctx);
/* In the guard: copies a file or link from the machine's /run, which is open as `hidden`. Replaces nothing. */
void run_file_copy(int hidden, const char *name);

/* descriptors.c */
#define SPARE_FD_MIN 10 /* above the descriptors that a child sets up */

/* slow.c */
void slow_set_percent(struct process *p, uint32_t percent); /* 0 or 100 is full speed */
void slow_set_paused(struct process *p, bool paused);

/* children.c: returns a field of /proc/PID/stat, numbered as in proc_pid_stat(5). */
uint64_t stat_field(const char *name_end, int field);

/* process.c */
/* Visits the processes that are visible in c and have the host name namespace `family`, or all for -1. */
void family_each(const struct confinement *c, int family, folder_visitor *visit, void *ctx);
void process_signal_all(const struct process *p, int signal); /* signals p's confinement, or else its process group */
/* Visits all processes of p's confinement, or else p alone. */
void each_process(const struct process *p, folder_visitor *visit, void *ctx);
int open_process_folder(pid_t pid);
uint64_t read_auxv(int folder, const char *name, uint64_t type);

/* intercept.c: builds the seccomp filters. Call it in the parent, because libseccomp allocates memory. */
void syncs_build_filter(void);
/* Installs the filter in the child, between fork and exec; sets no_new_privs if necessary. Returns the listener's
 * descriptor, or -1 with errno set. Async-signal-safe. */
int syncs_install_filter(const struct process_options *o);
struct syncs; /* a thread that handles the syncs and execs of one child and its descendants */
/* Takes ownership of the listener. On failure, returns NULL and sets e. */
struct syncs *syncs_start(int listener, struct filesystem *filesystem, struct process *p, struct error *e);
void syncs_stop(struct syncs *s);   /* joins the thread and frees s; the processes must be dead */
void syncs_detach(struct syncs *s); /* frees s and its struct process as soon as the processes are dead */

#define ADJUSTED_CLOCKS 5 /* the number of clocks adjusted separately: wall, TAI, monotonic, raw, boot time */

/* The parameters of the clock stub, whose assembly code relies on their offsets. */
struct clock_adjustment { /* a reading c becomes c + add_ns + (c - base_ns) * drift_ppm / 1e6 */
    int64_t base_ns, add_ns;
};
struct clock_slot {
    int64_t drift_ppm;
    struct clock_adjustment lines[ADJUSTED_CLOCKS];
};

/* children.c */
struct children { /* the descendants of a process */
    pthread_mutex_t lock;
    struct child *list;
    size_t count, capacity;
};
void children_free(struct children *all);

/* One child process. slow_lock in slow.c protects paused, slow_percent and slow_stops. */
struct process {
    char *name;                      /* argv[0], for messages; owned */
    struct confinement *confinement; /* or NULL */
    struct user_groups groups;
    int family; /* see open_family and confinement_family; -1 if it has its PID namespace to itself */
    bool is_init;
    atomic_bool has_aborted; /* the init has raised SIGABRT */
    pid_t pid;
    int pidfd;
    int status;            /* the status from waitpid; valid if `ended` */
    bool ended;            /* the process has exited and was reaped */
    uint64_t ended_cpu_ns; /* its total processor time; valid if `ended` */
    bool paused;
    uint32_t slow_percent; /* 0 for full speed; only the owner's thread changes it */
    uint64_t slow_stops;   /* how often process_slow has stopped the process */
    struct syncs *syncs;   /* NULL if neither syncs nor execs are watched */
    struct children children;
    bool patch_clock;
    void (*on_exec)(void *ctx, pid_t pid);
    void *ctx;
    pthread_mutex_t exec_lock;    /* held during each exec; protects the members below */
    struct clock_condition clock; /* the current condition */
    struct clock_slot slot;       /* and its parameters */
    bool exited_traced;           /* p exited during an exec, and stays the tracee until it is reaped */
    struct error unpatched;       /* why a program has kept the machine's clock, or "" */
};

/* clock_patch.c: installs the clock stub in a process that is stopped at exec. Returns 0, or -1 with e set. */
[[nodiscard]] int clock_patch(const struct process *p, pid_t pid, struct error *e);
