/* A host runs the processes of a cluster. It offers mechanisms only: a clock and timers, starting and signalling
 * processes, and conditions of links, clocks and disks. harness/worlds/cluster decides when to use them.
 *   local/      this machine in real time, with a network namespace for each node and harrow's switch between them
 *   remote/     several machines in real time, each with the local host and a share of the nodes
 *   simulated/  real processes on a simulated kernel, whose time, network and random numbers come from the seed
 *
 * A host calls back only from `run` and `reap`, and on the thread that called them. */
#pragma once

#include "harness/worlds/hosts/programs.h"
#include "harness/worlds/world.h"
#include "nemesis/active.h"
#include "nemesis/filesystem/filesystem.h"
#include "nemesis/process/confinement.h"
#include "nemesis/process/crash.h"
#include "nemesis/streams/streams.h"
#include "targets/image/image.h"
#include "targets/target.h"

/* Detects faults of the machine that harrow runs on, and stores the first in caveats.machine_fault. */
struct machine {
    struct world *world;
    char fault[640];
    uint64_t oom_kills;    /* the count of OOM kills before the run */
    struct error handicap; /* what may end a correct node, such as a low hard limit; or empty */
};

struct host_log;
struct host_user { /* the run that a host serves; the host owns none of these */
    const struct world_config *config;
    const struct target *target;
    struct world *world;   /* the host updates its event count, trace hash, lateness and `halted`, and adds samples */
    struct faults *faults; /* the active faults */
    struct machine *machine;
    void *ctx;
    void (*on_timer)(void *ctx, uint64_t tag);
    /* Reports an exit, with the status from waitpid. Not called for a process that host_ops.kill ended. */
    void (*on_exit)(void *ctx, uint8_t node, uint8_t program, int status);
    void (*on_calls)(void *ctx);              /* called when calls of the target file's functions may have finished */
    void (*on_step)(void *ctx, uint8_t node); /* in simulated time: it has run, and the clock has not advanced since */
    void (*on_output)(void *ctx);             /* only with stops.prompt_logs: a program may just have printed a line */
    /* Adds to a log what a program on another machine printed at that time, with `powerless` after a power cut. */
    void (*add_output)(void *ctx, uint8_t node, const struct host_log *log, struct bytes text, uint64_t time_ns,
                       bool powerless);
    uint32_t elsewhere; /* mask of the endpoints that are on other machines */
    /* Reports the crash of a program's descendant. A host that sees stacks also reports that of the program itself,
     * before its exit. May be NULL. */
    void (*on_crash)(void *ctx, uint8_t node, uint8_t program, const struct process_crash *crash);
    /* Reports a step that host_ops.watch_io_steps has named. Returns true if it has set a timer for this instant. The
     * host then holds the call until that timer has run. */
    bool (*on_io_step)(void *ctx, uint8_t node, struct io_step step);
    /* NULL unless pods have extra slots. The host's operations then take the numbers of pods, but its own members and
     * these callbacks count in slots. */
    const struct pod_slots *slots;
};

struct host_program {
    const char *const *argv, *const *env; /* each ends with NULL; env may be NULL */
    const char *directory;                /* the working directory; NULL lets the host choose */
    int control;                          /* a descriptor that the program inherits as number 3, or -1 */
    const int *streams;                   /* its standard input, output and error; NULL: no input, and its log */
    /* Its number on the node. Any other than 0 needs host_open_program_log first. In a pod, each number has its own
     * container. On any other node, number 0 runs alone, and all share container 0. */
    uint8_t program;
    struct bytes input;                  /* only for host_files.spawn */
    const struct container_image *image; /* in which it runs; NULL: on the machine's files */
    struct container_options container;
    /* If not NULL, commands that run on the node get these variables and `directory`, as with `docker exec`. */
    const char *const *command_env;
};

struct host_container { /* the surroundings of a program; they never change, so any thread may read them */
    struct confinement *confinement;
    uint8_t number;
    bool is_in_pod;
    const struct container_image *image; /* without one, the next two members are empty */
    struct confinement_view view;
    const char *const *image_env;       /* takes the place of the host's own variables */
    const char *directory, *const *env; /* for commands on the node */
};

/* The endpoint from which the nodes are polled. No fault of the network can name it. */
#define OBSERVER_ENDPOINT ENDPOINTS_MAX
/* The endpoint of the probes and hooks of pods. Only `probe_requests` and `probe_replies` of a fault reach it. */
#define KUBELET_ENDPOINT (ENDPOINTS_MAX + 1)

struct host;
struct host_ops {
    void (*free)(struct host *h);  /* kills all processes */
    void (*begin)(struct host *h); /* called when all nodes are up and the run begins; may be NULL */

    uint64_t (*now_ns)(const struct host *h); /* the clock for all times here; above 0 once a node has started */
    void (*set_timer)(struct host *h, uint64_t time_ns, uint64_t tag); /* tag < HOST_TAG_END */
    void (*run)(struct host *h, uint64_t until_ns, const bool *stop);

    int (*spawn)(struct host *h, uint8_t node, const struct host_program *p, struct error *e);
    void (*signal)(struct host *h, uint8_t node, uint8_t program, int signal);
    /* Kills these programs of the nodes together, with their descendants, and waits for their exit. */
    void (*kill)(struct host *h, uint32_t nodes, uint32_t programs);
    void (*reap)(struct host *h, uint8_t node); /* calls on_exit now for programs that have just ended; may be NULL */
    /* A node without power sends nothing and answers nothing. Switch it off before you kill it. May be NULL. */
    int (*power)(struct host *h, uint8_t node, bool on, struct error *e);
    /* Makes the network follow the address table, in which a node that is down has moved. NULL on several machines. */
    int (*move)(struct host *h, uint8_t node, struct error *e);
    /* Gives the slot of a twin the address of its original, in place of its own. NULL on several machines. */
    int (*share_address)(struct host *h, uint8_t slot, uint8_t original, struct error *e);

    /* Returns -1 and sets e if the host cannot inject this fault. May be NULL. */
    int (*refuse)(struct host *h, const struct fault_spec *spec, struct error *e);
    /* The next three functions work like those of the same name in struct fault_ops. */
    int (*link)(struct host *h, struct active_fault *f, bool begins, struct error *e);
    bool (*apply)(struct host *h, uint8_t node, enum fault_kind kind, const struct node_condition *c);
    struct fault_evidence (*count)(struct host *h, uint8_t node, const struct fault_spec *spec, bool at_end);
    /* Returns the totals of a node's disk. NULL if the host calls world_note_disk itself. */
    struct disk_counters (*count_disk)(struct host *h, uint8_t node);

    /* Replaces the set of the steps of I/O that it reports, on all nodes. It needs the capability FAULT_IO_STEPS. */
    int (*watch_io_steps)(struct host *h, uint32_t steps, struct error *e);

    /* Selects the network endpoint from which later connections and calls of the target file are made. */
    void (*enter)(struct host *h, uint8_t endpoint);
    /* Calls on_calls whenever fd is readable; fd -1 stops watching. NULL if the host runs the calls itself. */
    int (*watch_calls)(struct host *h, int fd, struct error *e);
    /* Tells that harrow has filled or drained a pipe of the node. NULL if its programs notice that by themselves. */
    void (*wake)(struct host *h, uint8_t node);
    void (*hash)(struct host *h, uint64_t word);   /* adds to the trace hash; NULL if the host keeps no hash */
    void (*reseed)(struct host *h, uint64_t seed); /* NULL if runs on this host are not deterministic */

    bool (*listens)(const struct host *h, uint8_t node);     /* on all addresses, for TCP; only in simulated time */
    uint32_t (*callees)(const struct host *h, uint8_t node); /* as in struct world_ops; may be NULL */
    void (*counters)(const struct host *h, struct world_counters *out);
    void (*check_machine)(struct host *h);     /* records a full disk or an OOM kill in user.machine */
    void (*add_final_samples)(struct host *h); /* adds samples at the end of a run; may be NULL */
};

struct disk_request {
    enum {
        DISK_CONFIGURE,
        DISK_WRITE_BACK,
        DISK_SYNC,       /* syncs all files, whatever faults are active */
        DISK_POWER_OFF,  /* before the programs are killed */
        DISK_POWER_LOSS, /* after that; adds a sample for each damaged file, and reboots the confinement */
        DISK_REBOOT,     /* only reboots the confinement */
        DISK_ERASE,      /* empties the disk and the /tmp of a node whose programs are all dead; its logs stay */
        DISK_INSPECT,    /* see host_inspect_node */
    } kind;
    struct filesystem_settings settings;
    struct disk_crash fate;
    char file[FAULT_FILE_MAX]; /* the pattern of the files that `fate` may damage */
    bool node_runs;            /* it ran when the power failed */
};

/* The operations that need the nodes' files. For a node on another machine, the layout's `folder` is a path there, and
 * `disk` is a folder here, from which files are sent. What fails there becomes caveats.machine_fault, and is no failure
 * of the call. Functions marked "waits" are only for the time before and after the run. */
struct host_files {
    /* Returns 1 if DISK_POWER_OFF finds that the running node has never used its disk, or DISK_POWER_LOSS finds no
     * file of it to damage. */
    int (*disk)(struct host *h, uint8_t node, struct disk_request request, struct error *e);
    /* Starts a third-party program, with the files that were written for it and those that its command names. */
    int (*spawn)(struct host *h, uint8_t node, struct host_program p, struct error *e);
    int (*write)(struct host *h, uint8_t node, const struct third_party_preparation *p, struct error *e);
    int (*copy)(struct host *h, uint8_t from, uint8_t to, struct error *e); /* copies a node's files; waits */
    /* Gives a node the backup of another, which its next power loss restores. NULL if the host cannot do that. */
    int (*copy_backup)(struct host *h, uint8_t from, uint8_t to, struct error *e);
    int (*need)(struct host *h, uint8_t node, struct host_program p, struct error *e); /* checks that the node has it */
    int (*check_installed)(struct host *h, struct error *e); /* the same for the target and all nodes; waits */
    /* Call it before each start of a third-party program, whose assertions go to the node's folder plus `suffix`.
     * Returns the folder in which they appear on this machine, or NULL if it has none. The caller frees it. */
    char *(*follow)(struct host *h, uint8_t node, uint8_t program, const char *suffix);
    int (*flush)(struct host *h, struct error *e); /* waits for all earlier requests, and for the output so far */
};
extern const struct host_files local_files; /* for nodes on this machine */

#define HOST_OPENED_FILES_MAX 32u
#define HOST_ASSERTIONS_SUFFIX ".assertions" /* ends the name of the folder for a program's assertions */
#define HOST_ASSERTION_FILES 2u /* those that the SDKs write; from another machine, harrow gets no others */
extern const char *const host_assertion_files[HOST_ASSERTION_FILES]; /* their names in that folder */
#define HOST_NO_NEWLINE "\x04" /* an agent sends this and a newline after a last assertion that lacks its own */
#define HOST_TAG_END (UINT64_C(1) << 48)

struct host {
    const struct host_ops *ops;
    const struct host_files *files;
    struct host_user user;
    enum backend backend;
    uint32_t lacks; /* the capabilities that its machines lack */
    bool real_time;
    bool has_disks;                    /* the nodes' disks may be harrow's file system, and not plain folders */
    uint64_t poll_ns;                  /* how often to ask a node for its status */
    struct third_party_cluster layout; /* addresses and folders of the nodes, and how a target file reaches them */
    struct host_names *dynamic_names;  /* layout.names if the run may change them; otherwise NULL */
    struct host_node {
        struct host_log {
            char *path;                /* NULL if the node has no such program */
            int fd;                    /* for the program's standard output and error */
            struct log_pipe *pipe;     /* NULL unless host_log_pipe has made one */
            struct sealed_log *sealed; /* NULL unless host_seal_log has replaced `fd` */
            struct log_mask *mask;     /* NULL unless there are secrets */
            off_t tail_bytes; /* if not 0, only so many last bytes are kept, and the file has a hole before them */
        } own_logs[PROGRAMS_MAX], *log; /* `log` points to these, or for an extra slot to those of its node */
        struct filesystem *filesystem;  /* the node's disk; NULL if it is a plain folder */
        uint64_t start_ns;              /* when to start the node for the first time */
        struct opened_file {
            char *path; /* owned */
            uint8_t container;
        } opened[HOST_OPENED_FILES_MAX]; /* see host_note_open_file; a ring */
        uint32_t opened_count;
        const struct host_container *_Atomic containers[PROGRAMS_MAX]; /* of the latest start; NULL before the first */
        const struct container_image *layer_of[PROGRAMS_MAX]; /* the image below each writable layer, or NULL */
        uint32_t layers, sandboxes;                           /* how many it has had */
        uint32_t pod_number;                                  /* of the pod whose sandbox exists, or 0 */
        struct arena memory;                                  /* of all its containers */
    } node[NODES_MAX];
    /* The confinement of each node, and after them that of the target file's commands. */
    struct confinement *confinement[NODES_MAX + 1];
    struct programs programs; /* all that were executed */
    json_t *libraries;        /* those of `programs`, see platform.h; NULL if they are not recorded */
    const char *reads_below;  /* in simulated time, `programs` also gets what they read below this folder; or NULL */
    struct buffer *missing;   /* in simulated time, gets a line for each absolute path that was not found; or NULL */
    bool fills_cache;         /* its output folder is in the cache of disks, which must notice a changed secret */
    char stray_data[640];     /* the warning that a node wrote data outside its folder, or "" */
    struct channel_hub *hub;  /* holds the connections of harrow's wire protocol; NULL if it is unsupported */
    struct uv_loop_s *loop;   /* NULL in simulated time, like the switch */
    struct net_switch *net_switch;
    struct prng client_prng;
    struct host_slots *slot_state; /* NULL unless user.slots is set */
};

/* Creates a host, or returns NULL and sets e. Call it only after namespaces_enter. */
typedef struct host *host_maker(const struct host_user *user, struct error *e);
host_maker local_host_new, simulated_host_new;

static inline bool host_has(const struct host *h, uint32_t endpoint) {
    return !(h->user.elsewhere >> endpoint & 1);
}

/* What the remote host needs from a host that local_host_new has made. */
#define LATE_NS (20 * NS_PER_MS)                        /* a longer delay in harrow marks the time window as late */
void local_begin_at(struct host *h, uint64_t start_ns); /* like host_ops.begin, with a past time 0; 0 means now */
/* Marks the windows from one time of the run to another as late by late_ns. */
void local_mark_late(struct host *h, uint64_t from_ns, uint64_t to_ns, uint64_t late_ns, uint64_t dropped);

/* Helpers that the local and the simulated host share. */
void host_init(struct host *h, const struct host_ops *ops, const struct host_user *user);
void host_end_stream_fault(struct host *h, struct active_fault *f, struct stream_outcome outcome);
/* Gives the node's file system the active faults that name files, each as `adapt` returns it. That may be NULL. */
void host_set_file_faults(struct host *h, uint8_t node, struct disk_condition (*adapt)(struct disk_condition c));
[[nodiscard]] int host_make_folder(const char *path, struct error *e);
/* Creates the folder `data` if the target needs it, and mounts the node's disk if the layout has one. */
[[nodiscard]] int host_make_disk(struct host *h, uint8_t node, struct error *e);
[[nodiscard]] int host_open_log_file(struct host_log *log, char *path, struct error *e); /* takes over `path` */
[[nodiscard]] int host_open_log(struct host *h, uint8_t node, const char *folder,
                                struct error *e); /* opens FOLDER/nN/log */
/* Opens NAME.log beside the node's log, and writes a line into the node's log that says so. */
[[nodiscard]] int host_open_program_log(struct host *h, uint8_t node, uint8_t program, const char *name,
                                        struct error *e);
int host_disk_error(const struct host *h); /* returns the errno of a real I/O error under a node's disk, or 0 */
/* Closes the nodes' logs and disks, and saves the list of programs; see programs_save for `temporary`. */
void host_close_nodes(struct host *h, const char *temporary);
/* Makes visible to all programs outside containers the run's and the target's folder, and what lies below /tmp of the
 * target's settings and of PATH. */
void host_show_folders(const struct host *h);
/* The same for what a command names, in one confinement. `env` may be NULL. */
void host_show_command(struct host *h, struct confinement *c, const char *const *argv, const char *const *env);
/* Gives a container the node's folder, that for the assertions of its program, and `cluster.here`. */
void host_provide_folders(const struct host *h, uint8_t node, struct confinement *c, const char *const *env);
bool host_is_init(const struct host *h, uint8_t node, const struct host_program *p); /* it runs as process 1 */

/* containers.c. Call the first before each start of a node's program. On failure, it returns NULL and sets e. */
const struct host_container *host_use_container(struct host *h, uint8_t node, const struct host_program *p,
                                                struct error *e);
/* Gives the later containers of a pod another host name. Call it while no program of the node runs. */
[[nodiscard]] int host_rename(struct host *h, uint8_t node, const char *name, struct error *e);
[[nodiscard]] int host_reboot(struct host *h, uint8_t node, bool keeps_layer, struct error *e);
void host_sync_volumes(struct host *h); /* call it when the run begins */
void host_close_container(struct host *h, uint8_t node);

static inline int host_disk(struct host *h, uint8_t node, struct disk_request request, struct error *e) {
    return h->files->disk(h, node, request, e);
}

static inline const char *disk_of(const struct host *h, uint8_t node) {
    const struct third_party_node *place = &h->layout.nodes[node];
    return *place->disk ? place->disk : place->folder;
}

/* log_mask.c. Each accepts NULL, which log_mask_new returns if there are no secrets. */
struct log_mask *log_mask_new(int file);
/* Appends to the log's file, but may hold back the end of an unfinished line. Returns 0 or an errno value. */
int log_mask_write(struct log_mask *m, int file, struct bytes text);
void log_mask_end_line(struct log_mask *m);      /* writes what it has held back */
void log_mask_keep_replaced(struct log_mask *m); /* from now on, for log_mask_restore */
/* Returns the line at this offset as the program printed it. Lines must come in order, and each only once. */
struct bytes log_mask_restore(struct log_mask *m, off_t offset, struct bytes line, struct buffer *copy);
void log_mask_free(struct log_mask *m);

/* pod_slots.c */
void host_add_slots(struct host *h); /* for host_init */
/* Gives an extra slot the folder of its node. Returns false for any other slot, which needs its own. */
bool host_shares_folder(struct host *h, uint8_t slot);
/* Returns the start of the paths beside that folder which only this slot uses. The caller frees it. */
char *host_slot_path(const struct host *h, uint8_t slot);
void host_free_names(struct host *h); /* the last step of host_ops.free */

/* log_pipe.c */
[[nodiscard]] int host_log_pipe(struct host_log *log,
                                struct error *e); /* returns a descriptor that leads to the log, or -1 */
[[nodiscard]] int host_seal_log(struct host_log *log, struct error *e);
void host_flush_logs(const struct host *h, uint8_t node); /* afterwards, the logs have all that the node has printed */
void host_trim_log(const struct host_log *log);           /* frees the memory of a sealed log before its tail */
/* Completes the file, and discards later output. Closes the log and returns true, unless a program still has its pipe
 * and would get SIGPIPE. It can be called again then. */
bool host_release_log(struct host_log *log);
void host_close_log(struct host_log *log);

/* stray_data.c. Both warn at the first file that holds data outside the node's
 * folder. The first looks at the files that the node has open, and the second also at its /tmp and /dev/shm. */
void host_inspect_open_files(struct host *h, uint8_t node);
void host_inspect_node(struct host *h, uint8_t node);
/* Notes a file that a node has opened for writing, so that host_inspect_node looks at it even if it is closed. */
void host_note_open_file(struct host *h, uint8_t node, uint8_t container, int fd);

/* machine.c */
void machine_begin(struct machine *m, struct world *w);
/* Checks that `folder` is writable and that the OOM killer has not struck. `error` is the errno value of a write to
 * `folder` that has already failed, or 0. */
void machine_check(struct machine *m, const char *folder, int error);
void machine_fail(struct machine *m, const char *format, ...) PRINTF_LIKE(2, 3);
void machine_on_exit(struct machine *m, uint8_t node, int status); /* call it for exits that harrow did not cause */
void machine_on_failed_start(struct machine *m, uint8_t node, int error, const char *why); /* error is an errno */
