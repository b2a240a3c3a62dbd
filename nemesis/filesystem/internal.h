/*
 * Private to nemesis/filesystem.
 *   damage.c      flips a bit in a file, or truncates it
 *   filesystem.c  creates and mounts the file system, runs its threads, and keeps its counters
 *   conditions.c  keeps the faults, and finds those of a file
 *   serve.c       answers FUSE requests
 *   inodes.c      tracks files and folders
 *   model.c       how ext4, XFS and btrfs differ; read it first
 *   journal.c     the journal, its timer and its commits
 *   partial_syncs.c  the syncs that save only some names
 *   data_log.c    the undo log of a file's bytes, and the pages that were changed through mmap
 *   data_loss.c   what a power loss does to those bytes
 *   name_log.c    the undo log of all names
 *   loss_text.c   says what a power loss did to a file, and why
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

enum sync_rule : uint8_t {                   /* what the sync of a file or folder saves besides the file's own data */
                           SYNC_COMMITS,     /* the whole journal, if that has a change of this file or folder */
                           SYNC_LOGS_OWN,    /* its own names, and a few others (see partial_syncs.c) */
                           SYNC_FOLDER_ONLY, /* the names in a folder, and no name of a file */
};

struct model {
    enum sync_rule sync;
    uint32_t commit_s; /* the journal's timer; 0: there is no journal */
    bool folder_sync_always_commits, fdatasync_ignores_renames;
    bool writes_back_at_rename;     /* a file that replaces another one */
    bool writes_back_at_resize;     /* the appends before a change of length */
    bool counts_empty_truncation;   /* see resize_locked: it also writes back a file that was empty already */
    bool stores_length_before_data; /* so that zeros can take the place of an append */
    bool never_overwrites;          /* copy-on-write: all data is new data */
};

enum settled { SETTLED_NOT, SETTLED_KEPT, SETTLED_LOST }; /* the outcome of the sync that covered a change */

struct old_bytes { /* a range that a change replaced */
    struct old_bytes *next;
    uint64_t offset;
    size_t size;
    uint8_t data[];
};

struct change {                     /* a change of a file's bytes */
    bool resize;                    /* true for a change of length; false for a write of [offset, offset + size) */
    bool mapped;                    /* the write stores a page that was changed through mmap */
    bool hole;                      /* the write punches a hole */
    bool is_new;                    /* the write is new data, as model.c defines it */
    bool is_remainder;              /* the write is the zeros that a truncation puts in the rest of its last page */
    bool in_background;             /* nobody waits for its writeback to end */
    bool sets_length;               /* this and the next three are decided in a power loss */
    enum disk_fate fate, head_fate; /* see store_new_data for the second */
    uint64_t grows_to;              /* the file gets at least this length, even without the data */
    enum settled settled;
    pid_t writer; /* the thread that wrote with O_DSYNC, until its sync begins; otherwise 0 */
    uint64_t sequence, offset, size, old_size, new_size;
    uint64_t new_pages_from;  /* the offset of its first page that had no block, or UINT64_MAX */
    uint64_t written_by;      /* its writeback began before the change with this number; 0: not yet */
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
    bool is_new;                /* its creation is not durable; `names` protects this and the next members */
    uint64_t created_at;        /* the number of the next change after its creation, or 0 */
    uint64_t name_logged_at;    /* btrfs: the number of the next change when it last logged the name without the data */
    _Atomic uint64_t names_changed_at; /* the number after the last change of its names, or of those in it */
    uint64_t relinked_at;              /* the same without a file's exchanges, which XFS does not log in its inode */
    uint64_t lookups;                  /* the kernel's lookup count; `table` protects this and the next three members */
    uint32_t references;
    uint32_t opens;
    uint32_t trashed;     /* how many of its links are in the trash */
    pthread_mutex_t lock; /* protects the members below */
    struct change *changes;
    size_t changes_count, changes_capacity;
    uint64_t settled_at;         /* see data_settle_committed */
    uint64_t rewritten_until_ns; /* see resize_locked */
    struct {
        struct disk_sync sync;
        enum loss_reason reason;
    } last_sync; /* explains a loss of what it covers */
    bool was_synced;
    bool has_fates;               /* this and the next two members are set in a power loss */
    uint64_t parked_at;           /* see undo_name_change */
    enum loss_reason name_reason; /* of its lost changes of names */
    struct page *pages;           /* sorted by offset */
    size_t pages_count, pages_capacity;
    struct node *previous, *next;
};

enum name_kind { NAME_CREATE, NAME_REMOVE, NAME_RENAME, NAME_EXCHANGE };
enum name_leftover : uint8_t { LEFTOVER_NONE, LEFTOVER_SOURCE, LEFTOVER_REPLACED }; /* the file that can return */
struct name_change { /* a change of a folder's entries; undone newest first */
    enum name_kind kind;
    bool durable;
    bool is_in_log;              /* btrfs has added this new name to its log, which the next sync of any change saves */
    bool logs_folder;            /* and with it `folder`, as that was then */
    bool needs_commit;           /* it leaves `folder` without being logged, so btrfs cannot log that */
    bool unlogs_name;            /* it removes a name from that log, too (btrfs_del_inode_ref_in_log) */
    enum name_leftover leftover; /* of a durable rename */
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

/* These two return the entry that the change makes, or that a removal removes. */
static inline const struct node *name_change_folder(const struct name_change *c) {
    return c->to_folder ? c->to_folder : c->folder;
}

static inline const char *name_change_name(const struct name_change *c) {
    return c->to ? c->to : c->name;
}

static inline struct node *name_change_removes(const struct name_change *c) { /* what `trash` stands for */
    return c->kind == NAME_RENAME ? c->replaced : c->child;
}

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
    uint64_t trash_next;
    struct map64 logged; /* btrfs: maps an inode number to the end of the last sync that logged it */

    /* The journal. Each of the four marks holds for the changes with lower numbers. Only writers need `names`. */
    _Atomic uint64_t committed;           /* the last commit has saved them */
    _Atomic uint64_t flushed;             /* a sync has emptied the disk's own cache after them */
    _Atomic uint64_t completed;           /* their writeback in the background has ended */
    _Atomic uint64_t committed_writeback; /* what `completed` was at the last commit */
    uint64_t previous_commit;             /* what `committed` was before the last commit */
    _Atomic uint64_t commit_due_ns;       /* 0 if the journal is empty */
    _Atomic uint64_t completion_due_ns;   /* 0 if no writeback runs in the background */
    uint64_t (*now_ns)(const void *ctx);
    const void *clock_ctx;

    pthread_mutex_t table;  /* protects nodes and handles */
    struct map64 by_number; /* maps an inode number to its struct node *, or to 0 if the node was freed */
    struct node *nodes, *root;
    struct folder_handle *handles;
    uint64_t next_id;

    pthread_mutex_t state;  /* protects the members below */
    pthread_cond_t woken;   /* signalled when `stopping` is set, or a step is released */
    bool stopping, closing; /* the power is off; the workers are ending */
    struct worker workers[WORKERS_MAX];
    size_t workers_count, workers_idle;
    struct disk_sync *capture;           /* see filesystem_capture_sync */
    struct disk_condition condition;     /* of all files */
    struct disk_condition of_some_files; /* the sum of the active rules */
    _Atomic bool has_active_rules;       /* it may be read without the lock */
    bool defers_hangs;                   /* see finish_change */
    struct {
        _Atomic uint32_t watched; /* it may be read without the lock */
        bool (*report)(void *ctx, struct io_step step);
        void *ctx;
        uint64_t reported, released;
    } steps; /* see filesystem_watch_steps */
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

static inline uint64_t page_end(uint64_t offset) { /* rounds up to whole pages */
    return (offset + PAGE_BYTES - 1) / PAGE_BYTES * PAGE_BYTES;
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

const struct model *model_of(const struct filesystem *f); /* model.c */

static inline bool has_journal(const struct filesystem *f) {
    return model_of(f)->commit_s > 0;
}

/* journal.c */

uint64_t journal_now_ns(const struct filesystem *f);
void journal_run_timers(struct filesystem *f);     /* call it before a sync or a power loss, without any lock */
void journal_begin_change(struct filesystem *f);   /* likewise before a change */
void journal_note_writeback(struct filesystem *f); /* one has begun in the background */
/* Completes a successful sync of n, or of the whole disk if n is NULL. `has_new_data` is from data_complete_sync. */
void journal_complete_sync(struct filesystem *f, const struct node *n, const struct disk_sync *s, bool has_new_data);
/* These two are for a power loss. The first returns the `end` of a commit that happened by chance, or 0. */
uint64_t journal_draw_early_commit(struct filesystem *f, struct disk_crash chances);
void journal_commit_early(struct filesystem *f, uint64_t end);
void journal_reset(struct filesystem *f); /* when no change is left */

/* partial_syncs.c: these need the lock `names`. */

void partial_sync_note_rename(struct filesystem *f, struct name_change *c); /* sets its flags for btrfs */
void partial_sync_folder(struct filesystem *f, const struct node *folder, uint64_t end);
/* Completes a sync on btrfs. If it returns false, the caller must commit instead. */
bool partial_sync_log(struct filesystem *f, const struct node *n, uint64_t end, bool has_new_data);
bool partial_sync_has_logged(const struct filesystem *f, const struct node *n);   /* since the last commit */
bool partial_sync_has_new_name(const struct filesystem *f, const struct node *n); /* only the log has the file's name */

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

int pread_all(int fd, void *data, size_t size, uint64_t offset, size_t *got);
int pwrite_all(int fd, const void *data, size_t size, uint64_t offset);
int resize_fd(int fd, uint64_t size);
int punch_fd(int fd, uint64_t size, uint64_t offset);
int get_file_size(struct node *n, uint64_t *size);
int restore_old_bytes(struct node *n, const struct change *c);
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
bool sync_covers(const struct disk_sync *s, const struct change *c);
/* Completes a sync. `failure` is 0 for success, and otherwise a random number that selects the changes to lose.
 * Returns whether it has covered new data or a change of length. */
bool data_complete_sync(struct filesystem *f, struct node *n, const struct disk_sync *s, uint64_t failure);
void data_write_back(struct filesystem *f, struct node *n);       /* if the file has data that needs new blocks */
void data_settle_committed(struct filesystem *f, struct node *n); /* needs n->lock */
void data_discard_log(struct node *n);                            /* discards the undo log without changing the file */
void mapped_write(struct node *n, const void *data, size_t size, uint64_t offset); /* takes pages from Linux */
ssize_t mapped_read(struct node *n, void *data, size_t size, uint64_t offset);     /* like pread, but sees the pages */
/* Moves the pages in [from, to) to the file and its undo log. Returns how many of them changed the file. */
size_t mapped_store(struct filesystem *f, struct node *n, uint64_t from, uint64_t to);
size_t mapped_fetch(struct filesystem *f, struct node *n); /* likewise for all pages, also those that Linux still has */
size_t mapped_store_all(struct filesystem *f);             /* likewise for all files */

/* data_loss.c */

/* Returns the chances for each member of a group, such as the files of a disk. */
struct disk_crash draw_shared_fate(struct prng *p, struct disk_crash chances);
/* Draws the fates of the file's changes. Returns the `end` of the commit that those need which survive, or 0. */
uint64_t data_draw_fates(struct filesystem *f, struct node *n, struct disk_crash chances);
/* After that commit, undoes the changes that do not survive, in the backing folder, and records them in *loss. Returns
 * 0 or an errno value. */
int data_power_loss(struct filesystem *f, struct node *n, struct file_loss *loss);

/* name_log.c: each int result is 0 or an errno value. The caller must not hold the lock `names`. */

int names_add(struct filesystem *f, struct node *folder, const char *name, const struct new_entry *m,
              struct node **out);
int names_remove(struct filesystem *f, struct node *folder, const char *name, bool is_folder);
int names_rename(struct filesystem *f, struct node *folder, const char *name, struct node *to_folder, const char *to,
                 unsigned flags);
void names_drop_durable(struct filesystem *f);                          /* this one and the next need the lock */
void names_empty_trash_of(struct filesystem *f, struct name_change *c); /* the file that it removed cannot come back */
int names_undo_all(struct filesystem *f);
void names_discard_log(struct filesystem *f); /* makes all changes durable */

extern const struct fuse_lowlevel_ops serve_ops; /* serve.c */

/* syncs.c: begins a thread's sync of a file or folder. Returns true if it was captured, and must return at once. */
bool sync_begin_file(struct filesystem *f, struct node *n, pid_t thread, bool data_only, struct disk_sync *s);

/* power.c */

/* Visits everything below the folder except the trash, sorted by name. Returns 0 or the first errno value. */
int walk_folder(char *folder, int (*visit)(void *ctx, const FTSENT *entry, const char *below), void *ctx);
void losses_clear(struct filesystem *f);
