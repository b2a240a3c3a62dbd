/*
 * A file system for real processes that loses unsynced data: a FUSE passthrough to a backing folder, with an undo log.
 * Each write, truncate, create, unlink and rename records the old state. A sync discards the records that it covers. A
 * power loss undoes the others, and keeps, drops or tears each change. The file system can also stall, fail or fake
 * syncs, fail reads and writes, corrupt reads, run full, and be slow.
 *
 * It takes the same conditions as the simulator's disk (nemesis/disk.h), but its power loss imitates ext4, XFS or
 * btrfs (see model.c). Threads of the calling process serve it; the mount ends with the process or its mount
 * namespace. The thread that changes conditions must not access files below `mountpoint`.
 */
#pragma once

#include <sys/types.h>

#include "base/json.h"
#include "nemesis/disk_faults.h"
#include "nemesis/filesystem/type.h"
#include "nemesis/io_steps.h"

struct filesystem;

/* Both folders must exist, and `backing` may contain files. On failure, returns NULL and sets e. */
struct filesystem *filesystem_mount(const char *mountpoint, const char *backing, uint64_t seed, struct error *e);
void filesystem_free(struct filesystem *f); /* unmounts and frees f; the unmount is lazy if files are still open */

struct filesystem_settings {
    uint64_t sync_min_ns, sync_max_ns; /* a sync takes a random time in this range, to which faults add */
    enum filesystem_type type;
    bool folder_sync; /* in place of `type`, keeps only what POSIX promises */
    /* The programs run in simulated time. The file system then never waits, and its threads do nothing after they have
     * answered a request. The caller uses filesystem_capture_sync and filesystem_expire_reads instead. */
    bool simulated;
};
void filesystem_configure(struct filesystem *f, struct filesystem_settings s); /* call it before any program runs */
/* Sets the clock of the journal's timer, which any thread may read. Without one, time stands still. */
void filesystem_set_clock(struct filesystem *f, uint64_t (*now_ns)(const void *ctx), const void *ctx);
void filesystem_condition(struct filesystem *f, const struct disk_condition *c);
struct disk_condition filesystem_condition_now(struct filesystem *f);

struct file_fault { /* adds to the condition of the files that match */
    const char *pattern;
    struct disk_condition condition;
};
/* Replaces all faults that name files. */
void filesystem_set_file_faults(struct filesystem *f, const struct file_fault *faults, size_t count);
/* Returns the totals of the calls on matching files, while faults with this pattern were active. */
struct fault_evidence filesystem_file_evidence(struct filesystem *f, const char *pattern);
/* Says that a container sees `source`, a path relative to the mount point, at the absolute path `target`. */
void filesystem_add_view(struct filesystem *f, const char *source, const char *target);
/* Says that the processes in this UTS namespace are those of a container. A fault whose pattern begins with /NAME:/
 * spares the calls of the containers with other names. */
void filesystem_add_container(struct filesystem *f, const char *name, ino_t uts_namespace);
bool filesystem_has_read_faults(struct filesystem *f); /* for any file */
/* Drops what programs have read from the page cache, so that read faults reach their next reads. */
void filesystem_expire_reads(struct filesystem *f);

/* In real time: has `report` called at these steps, on any thread; it must not block. If it returns true, the call then
 * waits for filesystem_release_step, which releases the calls in the order of their reports. */
void filesystem_watch_steps(struct filesystem *f, uint32_t steps, bool (*report)(void *ctx, struct io_step step),
                            void *ctx);
void filesystem_release_step(struct filesystem *f);

struct disk_sync { /* a sync that has begun; it needs no cleanup if it never ends */
    enum { SYNC_NOTHING, SYNC_FILE, SYNC_DISK } scope;
    ino_t file;        /* SYNC_FILE: a file or folder */
    uint64_t from, to; /* the range of bytes that it covers */
    uint64_t end;      /* it covers the changes with lower sequence numbers */
    bool data_only;    /* fdatasync */
    uint64_t duration_ns;
    uint32_t error_ppm, lie_ppm;
    int error;    /* the errno value if it fails */
    pid_t caller; /* its thread, or 0 */
};
/* Begins a sync of the whole disk. Linux does not pass sync and syncfs on to FUSE, so the caller catches them. */
struct disk_sync filesystem_begin_sync(struct filesystem *f);
/* Until the next call, a program's sync returns at once and only begins *s, which the caller ends later. It covers at
 * most the range that *s has now. NULL ends the capture. */
void filesystem_capture_sync(struct filesystem *f, struct disk_sync *s);
bool filesystem_sync_hangs(struct filesystem *f, const struct disk_sync *s); /* under the present faults */
int filesystem_end_sync(struct filesystem *f, const struct disk_sync *s);    /* returns 0 or an errno value */
bool filesystem_holds(const char *path); /* returns whether the file is on a file system of this kind */

#define WRITEBACK_TICKS 30
/* Makes the changes durable that were made before the tick that lies WRITEBACK_TICKS ticks back. */
void filesystem_writeback_tick(struct filesystem *f);

/* Cuts the power: running and later syncs fail with EIO and make nothing durable. Call it before killing the processes,
 * because a process that is killed in a sync dies only when the sync returns. */
void filesystem_power_off(struct filesystem *f);
bool filesystem_is_off(struct filesystem *f);
/* Applies the power loss to unsynced changes, drops the page cache, and restores power. All processes with open files
 * there must be dead. */
[[nodiscard]] int filesystem_power_loss(struct filesystem *f, struct disk_crash fate, struct error *e);
/* Flips a bit in one file that matches the pattern, or truncates it, and adds it to filesystem_losses. Call it right
 * after a power loss. Returns 0, or 1 if no such file has data, or -1 with e set. */
[[nodiscard]] int filesystem_damage(struct filesystem *f, struct disk_crash how, const char *pattern, struct error *e);
/* Gives `f` the backup image of another disk, which must have one. */
[[nodiscard]] int filesystem_copy_image(struct filesystem *f, const struct filesystem *from, struct error *e);
/* Gives `f`, which has just been erased, the files of a disk whose programs are all stopped. */
[[nodiscard]] int filesystem_copy(struct filesystem *f, struct filesystem *from, struct error *e);
/* Like filesystem_power_loss, but removes all files. */
[[nodiscard]] int filesystem_erase(struct filesystem *f, struct error *e);

enum loss_reason : uint8_t { /* why a change was not durable; of several reasons, the last one here counts */
                             LOSS_NOT_SYNCED,
                             LOSS_SYNC_RUNNING,
                             LOSS_SYNC_LIED,
                             LOSS_SYNC_FAILED,
};
struct file_loss { /* what a power loss did to one file or folder */
    char *path;    /* relative to the mount point */
    enum { FILE_STAYED, FILE_GONE, FILE_BACK, FILE_REPLACED /* the name leads to an earlier file again */ } name;
    /* If a rename was lost, the file's other name: the old one, or for FILE_BACK the new one. Otherwise NULL. */
    char *other_path;
    bool is_folder;
    bool follows_folder; /* its own name is unchanged, but its folder is gone or back */
    bool was_synced;     /* FILE_GONE: it was synced, or a file in it was */
    bool has_zeros;      /* in the place of appended data */
    bool is_damage;      /* by filesystem_damage */
    enum loss_reason name_reason, data_reason;
    uint64_t writes_lost, writes_torn, size_before, size_after;
    bool has_flipped_bit;
    uint64_t flipped_at; /* the offset of its byte */
};
/* Returns the files that the last power loss changed, sorted by path, and then the one that was damaged. They are
 * valid until the next power loss. */
const struct file_loss *filesystem_losses(const struct filesystem *f, size_t *count);
json_t *file_loss_json(const struct filesystem *f, const struct file_loss *l); /* the keys of `lost_files` about it */

void filesystem_counters(struct filesystem *f, struct disk_counters *out);
/* Returns the first errno value from the machine's real disk (full, over quota, read-only, broken), or 0. Injected
 * faults do not count. After such an error, a node's misbehaviour is not evidence of a bug. */
int filesystem_host_error(struct filesystem *f);
/* Counts the changes that a power loss could lose now. */
uint64_t filesystem_unsynced(struct filesystem *f);
/* Returns whether anything was ever written to this file system. If not, the node keeps its files elsewhere, and a
 * power loss only kills the node. */
bool filesystem_used(struct filesystem *f);

/* Returns NULL if this file system works on this machine, and otherwise one line with the reason and the remedy. */
const char *filesystem_unavailable(void);
