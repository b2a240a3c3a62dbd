/*
 * Private to nemesis/filesystem.
 *   damage.c      flips a bit in a file, or truncates it
 *   filesystem.c  creates and mounts the file system, runs its threads, and keeps its counters
 *   conditions.c  keeps the faults, and finds those of a file
 *   serve.c       answers FUSE requests
 *   inodes.c      tracks files and folders
 *   data_log.c    the undo log of a file's bytes, and the pages that were changed through mmap
 *   name_log.c    the undo log of all names
 *   syncs.c       syncs and writeback
 *   power.c       applies a power loss; backups, and damage to stored data
 *
 * Lock order, outermost first: names, a node's lock, table, state. No thread sleeps while it holds one. A power loss
 * first stops all threads, and needs no locks.
 */
#pragma once

#define FUSE_USE_VERSION 312
#include <fuse_lowlevel.h>

#include <dirent.h>
#include <fts.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/stat.h>

#include "nemesis/filesystem/filesystem.h"

#define TRASH_NAME ".harrow-unsynced" /* in the backing folder: removed files that a power loss can restore */
#define WORKERS_MAX 256               /* the most requests that can wait at once, mainly stalled syncs */
#define PAGE_BYTES 4096u

enum settled { SETTLED_NOT, SETTLED_KEPT, SETTLED_LOST }; /* the outcome of the sync that covered a change */

struct old_bytes { /* a range that a change replaced */
    struct old_bytes *next;
    uint64_t offset;
    size_t size;
    uint8_t data[];
};

struct change {  /* a change of a file's bytes */
    bool resize; /* true for a change of length; false for a write of [offset, offset + size) */
    bool mapped; /* the write stores a page that was changed through mmap */
    bool hole;   /* the write punches a hole */
    bool grows;  /* this and `fate` are drawn in a power loss */
    enum disk_fate fate;
    enum settled settled;
    pid_t writer; /* the thread that wrote with O_DSYNC, until its sync begins; otherwise 0 */
    uint64_t sequence, offset, size, old_size, new_size;
    struct old_bytes *before; /* the old bytes; a truncation saves no holes */
    uint8_t *after;           /* the new bytes, saved when a power loss undoes the change; NULL for a hole */
};

struct page { /* a page that was changed through mmap, and is not in the backing file yet */
    uint64_t offset;
    uint8_t *data;
};

struct node { /* a file, folder or link that the kernel knows, or that has unsynced changes */
    uint64_t id;
    ino_t number;
    int fd;   /* an O_PATH descriptor of the backing file */
    int data; /* a descriptor for reading and writing, or -1 while not needed */
    bool folder;
    _Atomic bool may_be_mapped; /* it was opened for reading and writing */
    _Atomic bool was_read;      /* during a read fault, since the last filesystem_expire_reads */
    uint64_t names_synced_by;   /* used by name_log.c, under the lock `names` */
    uint64_t lookups;           /* the kernel's lookup count; `table` protects this and the next three members */
    uint32_t references;
    uint32_t opens;
    uint32_t trashed;     /* how many of its links are in the trash */
    pthread_mutex_t lock; /* protects the members below */
    struct change *changes;
    size_t changes_count, changes_capacity;
    struct page *pages; /* sorted by offset */
    size_t pages_count, pages_capacity;
    struct node *previous, *next;
};

enum name_kind { NAME_CREATE, NAME_REMOVE, NAME_RENAME, NAME_EXCHANGE };
struct name_change { /* a change of a folder's entries; undone newest first */
    enum name_kind kind;
    bool durable;
    uint64_t sequence;
    uint64_t trash; /* the number in the trash of the removed or replaced file, or 0 */
    union {
        struct {
            struct node *folder, *to_folder, *child, *replaced;
        };
        struct node *nodes[4];
    };
    char *name, *to;
};

enum make_kind { MAKE_FILE, MAKE_FOLDER, MAKE_LINK, MAKE_SYMLINK }; /* MAKE_FILE includes devices, pipes and sockets */
struct new_entry {
    enum make_kind kind;
    mode_t mode;
    dev_t device;
    uid_t uid;
    gid_t gid;
    const char *target; /* SYMLINK */
    struct node *of;    /* LINK: the existing file */
};

struct folder_handle { /* an open folder */
    DIR *stream;
    struct folder_handle *previous, *next;
};

struct file_rule { /* the active faults with one pattern; it outlives them, since it has their totals */
    char *pattern;
    bool is_active;
    struct disk_condition condition;
    struct fault_evidence evidence;
};

struct known_container { /* see filesystem_add_container */
    char *name;
    ino_t uts_namespace;
};

struct file_view { /* see filesystem_add_view; neither path has a leading slash */
    char *source, *target;
};

struct worker {
    struct filesystem *filesystem;
    pthread_t thread;
    struct fuse_buf request;
};

struct filesystem {
    char *mountpoint, *backing, *trash_path;
    int trash;             /* a descriptor of the trash folder */
    bool volatile_backing; /* the backing folder is on tmpfs, so it needs no syncs */
    uint64_t device;
    struct fuse_session *session;
    struct filesystem_settings settings;
    _Atomic uint64_t sequence;                       /* the number of the next change of bytes or names */
    uint64_t ticks, tick_sequences[WRITEBACK_TICKS]; /* `sequence` at the last writeback ticks */
    struct file_loss *losses;
    size_t losses_count, losses_capacity;

    pthread_mutex_t names; /* protects the log of name changes; held while a name changes */
    struct name_change *name_changes;
    size_t name_changes_count, name_changes_capacity;
    uint64_t name_syncs, trash_next;

    pthread_mutex_t table;  /* protects nodes and handles */
    struct map64 by_number; /* maps an inode number to its struct node *, or to 0 if the node was freed */
    struct node *nodes, *root;
    struct folder_handle *handles;
    uint64_t next_id;

    pthread_mutex_t state;  /* protects the members below */
    pthread_cond_t woken;   /* signalled when `stopping` is set */
    bool stopping, closing; /* the power is off; the workers are ending */
    struct worker workers[WORKERS_MAX];
    size_t workers_count, workers_idle;
    struct disk_sync *capture;           /* see filesystem_capture_sync */
    struct disk_condition condition;     /* of all files */
    struct disk_condition of_some_files; /* the sum of the active rules */
    _Atomic bool has_active_rules;       /* it may be read without the lock */
    bool defers_hangs;                   /* see finish_change */
    struct file_rule *rules;
    size_t rules_count, rules_capacity;
    struct known_container *containers;
    size_t containers_count, containers_capacity;
    struct file_view *views;
    size_t views_count, views_capacity;
    struct disk_counters counters;
    struct prng prng;
    struct map64 reserved;  /* maps an inode number to the bytes that fallocate reserved at the start of the file */
    _Atomic int host_error; /* see filesystem_host_error */
};

static inline uint64_t smaller_of(uint64_t a, uint64_t b) {
    return a < b ? a : b;
}

static inline uint64_t larger_of(uint64_t a, uint64_t b) {
    return a > b ? a : b;
}

/* Returns true with the probability `ppm`, and then increments *counter unless it is NULL. */
bool filesystem_fault_occurs(struct filesystem *f, uint32_t ppm, uint64_t *counter);
void filesystem_count(struct filesystem *f, uint64_t *counter, uint64_t by);
/* Saves `error` for filesystem_host_error if it means that the real disk is full or broken. Returns `error`. */
int filesystem_record_error(struct filesystem *f, int error);
uint64_t space_reserved(struct filesystem *f, ino_t number);
void space_set_reserved(struct filesystem *f, ino_t number, uint64_t bytes);
uint64_t space_left(struct filesystem *f, uint64_t capacity_bytes); /* UINT64_MAX if that is 0 */
[[nodiscard]] int session_open(struct filesystem *f, struct error *e);
void session_close(struct filesystem *f); /* works even if processes have open files */

/* conditions.c */

static inline uint64_t read_delay_of(const struct disk_condition *c) {
    return c->io_delay_ns + c->read_delay_ns;
}

static inline uint64_t write_delay_of(const struct disk_condition *c) {
    return c->io_delay_ns + c->write_delay_ns;
}

static inline uint64_t sync_delay_of(const struct disk_condition *c) {
    return c->sync_stall_ns;
}

static inline bool reads_are_faulty(const struct disk_condition *c) {
    return c->read_error_ppm || c->read_rot_ppm || read_delay_of(c);
}

#define ANY_CALLER 0 /* also what FUSE reports for the kernel's own requests */

/* Returns the sum of the faults that hit a thread's call on a file. NULL stands for the disk as a whole. */
struct disk_condition file_condition(struct filesystem *f, const struct node *n, pid_t caller);
/* The same, under the lock `state`. */
struct disk_condition file_condition_locked(const struct filesystem *f, const struct node *n, pid_t caller);
/* Adds to the evidence of the faults that name the file and hit this thread. n may be NULL. */
void file_count(struct filesystem *f, const struct node *n, pid_t caller, struct fault_evidence more);
bool delays_some_writes(struct filesystem *f);
/* Like disk_file_matches, but an absolute pattern sees the path as the node's containers do. Needs the lock `state`. */
bool path_matches(const struct filesystem *f, const char *pattern, const char *path);
void conditions_free(struct filesystem *f);

/* inodes.c */

/* Finds or creates the node of an entry, and increments its lookup count. Returns 0 or an errno value. */
int node_lookup(struct filesystem *f, struct node *folder, const char *name, struct node **out);
/* Like node_lookup, for a new file without a name (O_TMPFILE). */
int node_create_unnamed(struct filesystem *f, struct node *folder, const struct new_entry *m, struct node **out);
int node_open_root(struct filesystem *f);
fuse_ino_t node_number(const struct filesystem *f, const struct node *n);
void node_forget(struct filesystem *f, struct node *n, uint64_t lookups);
void node_hold(struct filesystem *f, struct node *n);
struct node *node_hold_by_number(struct filesystem *f, ino_t number); /* NULL if there is no such node */
void node_drop(struct filesystem *f, struct node *n);
int node_stat(struct filesystem *f, struct node *n, struct stat *st);
int node_open_data(struct node *n); /* opens n->data if necessary; needs n->lock; returns 0 or errno */
/* Invalidates the file's page cache. The caller must hold no lock, because Linux first writes the changed pages. */
void node_drop_cache(struct filesystem *f, const struct node *n);
/* Calls `visit` for each node, without a lock. The order differs between runs. */
void nodes_visit(struct filesystem *f, void (*visit)(struct filesystem *f, struct node *n, void *ctx), void *ctx);
void nodes_free(struct filesystem *f);
struct proc_path {
    char text[32];
};
struct proc_path node_path(const struct node *n); /* returns /proc/self/fd/N, by which the file can be reopened */

/* data_log.c: each int result is 0 or an errno value. */

int pwrite_all(int fd, const void *data, size_t size, uint64_t offset);
/* Passes the bytes in [from, end) to `visit` in pieces, in order, and skips the holes. */
int visit_data(int fd, uint64_t from, uint64_t end, int (*visit)(void *ctx, struct bytes data, uint64_t offset),
               void *ctx);
struct write_request {
    const void *data;
    size_t size;
    uint64_t offset;
    bool append;
    pid_t writer; /* this and `mapped` are as in struct change */
    bool mapped;
    bool direct; /* O_DIRECT: it is never cut short */
};
int data_write(struct filesystem *f, struct node *n, struct write_request *w); /* a full disk may lower its size */
int data_resize(struct filesystem *f, struct node *n, uint64_t size);
int data_allocate(struct filesystem *f, struct node *n, int mode, uint64_t offset, uint64_t size);
/* If the thread has just written with O_DSYNC, sets [*from, *to) to the pages of that write. */
void data_claim_writes(struct node *n, pid_t thread, uint64_t *from, uint64_t *to);
/* Completes a sync. `failure` is 0 for success, and otherwise a random number that selects the changes to lose. */
void data_complete_sync(struct filesystem *f, struct node *n, const struct disk_sync *s, uint64_t failure);
/* Undoes the changes that the power loss does not keep, in the backing folder, and records them in *loss. */
int data_power_loss(struct filesystem *f, struct node *n, struct disk_crash fate, struct file_loss *loss);
void data_discard_log(struct node *n); /* discards the undo log without changing the file */
void mapped_write(struct node *n, const void *data, size_t size, uint64_t offset); /* takes pages from Linux */
ssize_t mapped_read(struct node *n, void *data, size_t size, uint64_t offset);     /* like pread, but sees the pages */
/* Moves the pages in [from, to) to the file and its undo log. Returns how many of them changed the file. */
size_t mapped_store(struct filesystem *f, struct node *n, uint64_t from, uint64_t to);
size_t mapped_fetch(struct filesystem *f, struct node *n); /* likewise for all pages, also those that Linux still has */
size_t mapped_store_all(struct filesystem *f);             /* likewise for all files */

/* name_log.c: each int result is 0 or an errno value. The caller must not hold the lock `names`. */

int names_add(struct filesystem *f, struct node *folder, const char *name, const struct new_entry *m,
              struct node **out);
int names_remove(struct filesystem *f, struct node *folder, const char *name, bool is_folder);
int names_rename(struct filesystem *f, struct node *folder, const char *name, struct node *to_folder, const char *to,
                 unsigned flags);
/* Completes a sync of n, or of the whole disk if n is NULL, that covers changes before `end`. */
void names_complete_sync(struct filesystem *f, struct node *n, uint64_t end);
int names_power_loss(struct filesystem *f, struct disk_crash fate);
void names_discard_log(struct filesystem *f); /* makes all changes durable */

extern const struct fuse_lowlevel_ops serve_ops; /* serve.c */

/* syncs.c: begins a thread's sync of a file or folder. Returns true if it was captured, and must return at once. */
bool sync_begin_file(struct filesystem *f, struct node *n, pid_t thread, struct disk_sync *s);

/* power.c */

/* Visits everything below the folder except the trash, sorted by name. Returns 0 or the first errno value. */
int walk_folder(char *folder, int (*visit)(void *ctx, const FTSENT *entry, const char *below), void *ctx);
void losses_clear(struct filesystem *f);
