/* A disk that forgets: the simulated disk under the recovery code. It keeps a durable image and the list of unsynced
 * writes; at a crash each unsynced write is kept, dropped or torn at a sector, as a real disk behind a page cache may
 * do (compare the essay in SQLite's test6.c). Between crashes it can fail or stall syncs, refuse writes, run full,
 * and flip bits in what is read.
 *
 * It implements the disk seam of base.h. It has no clock: a sync is handed to the owner as a request (`on_sync`), who
 * decides when it ends and then calls sim_disk_sync_done. */
#pragma once

#include "nemesis/fault.h"

#define DISK_SECTOR_BYTES 512

struct disk_counters {
    uint64_t writes, syncs, bytes_written, sync_errors, write_errors, writes_dropped, writes_torn, writes_kept,
        bits_rotted, reads, read_errors, syncs_lied, syncs_stalled;
};
struct fault_evidence disk_evidence(const struct disk_counters *c); /* of faults: calls that were hit, and all */

/* Chooses a byte to damage among all files of a disk. Call it for each file, with *seen 0 at first; the last result
 * other than SIZE_MAX is the offset. Zeros are never chosen, because most of them are reserved space. */
size_t disk_choose_byte(struct bytes file, uint64_t *seen, struct prng *p);

struct sim_disk {
    struct disk base; /* first: a struct disk * to this is a struct sim_disk * */
    struct disk_condition condition;
    struct disk_counters counters;
    struct prng *prng;                                          /* borrowed: the disk's stream */
    void (*on_sync)(void *ctx, uint32_t file, uint64_t cookie); /* a sync was asked for */
    void *ctx;
    struct sim_disk_state *state; /* private */
};

void sim_disk_init(struct sim_disk *d, struct prng *prng, void (*on_sync)(void *, uint32_t, uint64_t), void *ctx);
void sim_disk_free(struct sim_disk *d);
void sim_disk_clear(struct sim_disk *d); /* an empty healthy disk again, memory kept: cheap, many times a second */
/* Ends a sync: the file's writes up to its start become durable. Returns 0, or -EIO by condition.sync_error_ppm: then
 * each covered write is durable or lost, which only a power loss shows; the cache keeps it and no later sync writes
 * it again. A cookie of before a crash is ignored with -ECANCELED. */
int sim_disk_sync_done(struct sim_disk *d, uint32_t file, uint64_t cookie);
/* The process died but the machine lives: unsynced writes stay in the page cache; open handles are closed. */
void sim_disk_process_crash(struct sim_disk *d);
/* Power loss: every unsynced write, create and remove meets its fate; open handles are closed. */
void sim_disk_power_loss(struct sim_disk *d, struct disk_crash fate);
/* Writes and changes of names that a power loss could take, but for those that a failed sync has lost already. */
uint64_t sim_disk_unsynced(const struct sim_disk *d);
