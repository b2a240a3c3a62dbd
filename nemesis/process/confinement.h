/* A confinement is a small machine: the programs of one node, or the commands of a target file, run in it.
 * The descriptions in confinement.c and confinement_mounts.c say what they find there, and what they can still reach.
 *
 * It has its own process, mount, host name and IPC namespaces, and its own /tmp, /dev/shm and /run. The kernel's
 * settings are read-only and real devices are blocked, as user 0 needs no capability to use them. Each program also
 * loses every capability that reaches beyond its run. The caller supplies the network namespace.
 *
 * A guard is process 1 of the namespaces. When it ends, the kernel kills all programs, so none is left behind. A
 * program that must be process 1 itself, called the init, gets a PID namespace within the guard's.
 *
 * The containers of a pod can share a PID namespace instead: that of a further guard, which stands for Kubernetes'
 * pause container. A process then belongs to the container whose host name namespace it has. */
#pragma once

#include <sys/types.h>

#include "base/base.h"
#include "base/file.h"

#define AFTER_A_PATH " \t\n\"'`:;,=&|<>)]}" /* what may follow a path in a command, a list or a configuration file */

struct confinement;

#define CONFINEMENT_MOUNTS_MAX 1032u /* those of a target file, and the volumes of an image */

struct confinement_view {   /* the files of a container, which programs see in place of the machine's */
    const char *root, *tmp; /* the folders that become / and /tmp */
    const char *directory;  /* a folder in it that is created if it is missing */
    struct confinement_mount {
        const char *source; /* a file or folder of the machine; NULL: an empty folder in memory */
        const char *target;
        bool read_only;
    } *mounts;
    size_t mounts_count;
    uint32_t layer;      /* counts from 1 the file systems that have been mounted at `root` */
    const char *sandbox; /* in a pod, a file system in memory, whose folder `shm` becomes /dev/shm; otherwise NULL */
    uint32_t sandbox_number; /* counts them from 1; a node's containers with the same number share an IPC namespace */
    bool shares_pids;        /* they also share a PID namespace */
};

struct user_ids {
    uint32_t uid, gid;
};

#define USER_GROUPS_MAX 32
struct user_groups { /* what getgroups returns; with none, Linux answers that call */
    uint32_t count, ids[USER_GROUPS_MAX];
};

struct confinement_options {
    const char *host_name;
    const char *hosts; /* the text of /etc/hosts */
    int network;       /* the network namespace whose interfaces /sys lists; borrowed; -1: the caller's */
    const struct confinement_view *view; /* or NULL; see confinement_use_view */
    bool needs_dns;                      /* /etc/resolv.conf names harrow's server even without a view */
    const char *resolver_options;        /* further lines of that file, or NULL */
};

/* Needs root, or root of a user namespace. The guard dies with the calling thread. Programs see what the caller later
 * mounts below a shared mount. On failure, returns NULL and sets e. */
struct confinement *confinement_new(const struct confinement_options *o, struct error *e);
/* Kills all programs. The caller must have reaped those that it forked. Accepts NULL. */
void confinement_free(struct confinement *c);
/* Like confinement_free, but starts anew: /tmp and shared memory are empty, and process ids begin at 2. */
[[nodiscard]] int confinement_reboot(struct confinement *c, struct error *e);
uint32_t confinement_reboots(const struct confinement *c);
const char *confinement_hosts(const struct confinement *c);
[[nodiscard]] int confinement_set_hosts(struct confinement *c, const char *hosts,
                                        struct error *e); /* rewrites /etc/hosts */

/* Each container of a pod has a confinement. Number 0 is the node's own, `c`, which frees the others. They have its
 * network, and get its host name and /etc/hosts at each boot. One that was just added boots with its first view. */
struct confinement *confinement_add_container(struct confinement *c, uint8_t number); /* or returns the existing one */
struct confinement *confinement_container(struct confinement *c, uint8_t number);     /* NULL unless it was added */
void confinement_stop_containers(struct confinement *c); /* all but number 0; each is as if it was just added */

#define USER_NOBODY 65534u /* the id of a user and a group that every /etc/passwd has */
/* Later programs run with this user and group id, and without capabilities unless it is 0. A user namespace gives the
 * caller's own id that number, so this also works without root, and the caller's files belong to them. */
void confinement_run_as(struct confinement *c, struct user_ids user);
void confinement_set_groups(struct confinement *c, const struct user_groups *groups); /* for later programs */
struct user_groups confinement_groups(const struct confinement *c);                   /* accepts NULL */
/* Returns whether programs start as root in a container, so that they need users.h. Accepts NULL. */
bool confinement_emulates_users(const struct confinement *c);
/* Reboots with this view, which must last as long as it is in use. NULL stands for the machine's files. */
[[nodiscard]] int confinement_use_view(struct confinement *c, const struct confinement_view *view, struct error *e);
const struct confinement_view *confinement_view(const struct confinement *c);
/* Returns whether a path is the target of one of the view's mounts, or lies below it. */
bool confinement_is_mounted(const struct confinement *c, const char *path);
const char *confinement_host_name(const struct confinement *c);
void confinement_rename(struct confinement *c, const char *host_name); /* takes effect at its next reboot */
bool confinement_is_empty(const struct confinement *c);                /* no program runs in it */

/* Makes a folder of the machine visible at its absolute path in this and all later views, unless that would cover one
 * of their mounts. If it is /tmp itself, provides all that it holds now. Only harrow's own folders may be writable. */
void confinement_provide(struct confinement *c, const char *path, bool is_writable);

/* The next three functions have no effect on a view.
 *
 * Makes a folder of the machine visible at its absolute path, even below /run. If it is /tmp itself, shows all that it
 * holds now. */
void confinement_share(struct confinement *c, const char *path);
/* For each path below /tmp or /dev/shm that occurs in `text`, makes the machine's entry of that name visible, if there
 * is one: /tmp/a/bin/b shows all of /tmp/a. A file below /run is copied instead. Any thread may call it. */
void confinement_show(struct confinement *c, const char *text);
/* `text` begins with an absolute path. If that leads through links to a file in those folders, provides it likewise. */
void confinement_follow_links(struct confinement *c, const char *text);
/* If a program's output names a file of the machine that a private folder hides, returns advice that begins with ". ".
 * Otherwise the text is empty. `c` may be NULL. */
struct error confinement_explain_hidden(const struct confinement *c, const char *output);
typedef void path_visitor(void *ctx, const char *path);
void confinement_each_copy(struct confinement *c, path_visitor *visit, void *ctx); /* of a file below /run */

ino_t confinement_uts_namespace(const struct confinement *c); /* as /proc/PID/ns/uts shows it, until the next reboot */
/* Returns the host name namespace that marks its processes if it shares its PID namespace, or else -1. */
int confinement_family(const struct confinement *c);
/* Has the guard signal all processes at once. Returns before it has done so. Reaches none in a shared PID namespace. */
void confinement_signal(struct confinement *c, int signal);
/* Waits until the signals are sent. With `exits`, also until all processes have ended; reap your children first. */
void confinement_await(struct confinement *c, bool exits);

/* Gets an open folder of /proc, and the id of its process or thread within the confinement. */
typedef void folder_visitor(void *ctx, int folder, pid_t id);
void confinement_each_process(const struct confinement *c, folder_visitor *visit, void *ctx); /* but the guard */
/* The same for its whole PID namespace. In a shared one, only this finds zombies. */
void confinement_each_visible(const struct confinement *c, folder_visitor *visit, void *ctx);
/* Visits the subfolders of `parent` whose names are numbers from `first` on, and closes `parent`, which may be -1. */
void visit_numbered_folders(int parent, long first, folder_visitor *visit, void *ctx);
/* Like program_exec_failure, for a program in the confinement, which may be NULL. */
const char *confinement_exec_failure(const struct confinement *c, const char *directory, const char *program,
                                     int error);
/* Opens the folder that programs see at this absolute path. Returns its descriptor, or -1. */
int confinement_open_folder(const struct confinement *c, const char *path);
/* The same for a path that may have links. An absolute one leads where it does for the programs, too. */
int confinement_open_linked_folder(const struct confinement *c, const char *path);

/* A mount at `folder` covers the open folder `hidden`. Makes an entry of it visible again, if possible. */
void mount_hidden_entry(int hidden, const char *folder, const char *name);

/* Forks into the PID namespace. The child then calls the next functions, which do not allocate memory. On failure,
 * they return -1 with errno set. */
pid_t confinement_fork(struct confinement *c);
/* Like confinement_fork, but the child is the init: process 1 of a new PID namespace, which later programs join. Call
 * it only for the first program after a reboot. When the init exits, Linux kills the others, and forks fail with ESRCH.
 * Linux reports that exit only after the caller has reaped its other children in the confinement. If the caller leaves
 * the init itself unreaped, the next reboot reaps it. */
pid_t confinement_fork_init(struct confinement *c);
bool confinement_init_has_ended(const struct confinement *c); /* true from the start of its exit until the reboot */
const char *confinement_advice(int error); /* the cure if a confinement cannot be created or entered */
/* Enters the mount, host name and IPC namespaces. */
int confinement_enter(const struct confinement *c);
/* Makes all files read-only for the caller and its descendants, except those of the confinement's own /tmp, which
 * becomes the working directory. Call it after entering. */
int confinement_protect_files(void);
/* In a view without an init, makes /proc/1/fd/1 and 2 lead to the caller's output, if Linux allows it. Call it after
 * entering. */
void confinement_link_output(const struct confinement *c);
/* Drops all but the harmless capabilities; no exec restores them. Call it as the last privileged step before exec. */
int confinement_drop_capabilities(void);

/* Returns NULL if confinement works here, or else one line with reason and remedy. Call it inside the namespaces. */
const char *confinement_unavailable(void);
