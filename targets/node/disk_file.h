/* `struct disk` (base.h) on real files, in a folder that one process at a time can lock. Syncs run on libuv's worker
 * threads and complete on the loop. All other calls are synchronous. */
#pragma once

#include <uv.h>

#include "base/base.h"

#define DISK_LATENCY_BUCKETS 16 /* bucket i counts syncs of at most 50 us * 2^i; the last has no limit */

#define DISK_MEMBER_NAME "member"

struct disk_file {
    struct disk base; /* must be first, for casts from struct disk * */
    uv_loop_t *loop;
    int folder; /* a descriptor, which holds the lock; -1: none */
    char *path;
    void (*on_synced)(void *ctx, uint64_t cookie, int status); /* 0 or a negative errno */
    void *ctx;
    int last_error;         /* negative errno of the last failed write, open or truncate; 0 if none */
    bool sync_failed;       /* after a failed sync, the contents of the disk are unknown */
    uint32_t syncs_pending; /* running on worker threads */
    uint64_t syncs, sync_ns_sum, sync_buckets[DISK_LATENCY_BUCKETS], bytes_written;
    struct disk_file_slot *slots; /* private: open files */
    uint32_t slots_count;
};

/* Creates the folder if needed, and locks its file "lock". Returns -1 and sets e on failure, for example if another
 * process holds the lock. */
[[nodiscard]] int disk_file_open(struct disk_file *d, const char *path, uv_loop_t *loop,
                                 void (*on_synced)(void *ctx, uint64_t cookie, int status), void *ctx, struct error *e);
void disk_file_close(struct disk_file *d);                          /* no sync may be pending */
bool disk_file_has_room(const struct disk_file *d, uint64_t bytes); /* reserves the space, then releases it */

/* A planted bug: creates the folder so that disk_file_open takes its name for durable. */
void disk_file_plant_unsynced_folder(const char *path);

/* Replaces a small file beside the log, atomically and durably. Returns 0 or a negative errno. */
int disk_file_save(struct disk_file *d, const char *name, struct bytes content);
/* Returns the size of the file, or a negative errno. */
int disk_file_load(const struct disk_file *d, const char *name, void *out, size_t size);
