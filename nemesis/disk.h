/*
 * The simulator's disk, which loses unsynced data. It keeps a durable image and a list of unsynced writes. A power loss
 * keeps, drops or tears each unsynced write, as on a real disk behind a page cache (see SQLite's test6.c). The disk can
 * also fail or stall syncs, refuse writes, run full, and flip bits in reads.
 *
 * It implements struct disk of base.h. It has no clock: it passes each sync to its owner (`on_sync`), who decides when
 * the sync ends and then calls sim_disk_sync_done.
 */
#pragma once

#include "nemesis/disk_faults.h"

struct sim_disk {
    struct disk base; /* must be first: we cast struct disk * to struct sim_disk * */
    struct disk_condition condition;
    struct disk_counters counters;
    struct prng *prng;                                          /* borrowed */
    void (*on_sync)(void *ctx, uint32_t file, uint64_t cookie); /* called when a sync starts */
    void *ctx;
    /* Lets the disk free removed files before their removal is durable. A power loss then never restores those. */
    bool expects_no_power_loss;
    struct sim_disk_state *state; /* private */
};

void sim_disk_init(struct sim_disk *d, struct prng *prng, void (*on_sync)(void *, uint32_t, uint64_t), void *ctx);
void sim_disk_free(struct sim_disk *d);
void sim_disk_clear(struct sim_disk *d); /* removes all files and faults, but keeps the allocated memory for reuse */
/*
 * Completes a sync: the writes made to the file before the sync started become durable. Returns 0, or -EIO with the
 * probability condition.sync_error_ppm. After a failure, each of those writes is either durable or lost; it stays
 * readable until a power loss, and no later sync writes it. Returns -ECANCELED for a sync that started before a crash.
 */
int sim_disk_sync_done(struct sim_disk *d, uint32_t file, uint64_t cookie);
/* Simulates a crash of the process only: closes all handles, and keeps unsynced writes in the page cache. */
void sim_disk_process_crash(struct sim_disk *d);
/* Keeps or loses each unsynced write, creation and removal as `fate` says, and closes all handles. */
void sim_disk_power_loss(struct sim_disk *d, struct disk_crash fate);
/* Call it right after a power loss. Returns false if no file that matches the pattern has data. */
bool sim_disk_damage(struct sim_disk *d, struct disk_crash how, const char *pattern);
void sim_disk_wipe(struct sim_disk *d); /* like a crash, but also removes all files for good */
/* Gives an empty disk the files of another, as a process would find them after a crash. They are durable. */
void sim_disk_copy(struct sim_disk *d, const struct sim_disk *from);
/* Gives `d` the backup image of another disk. Returns false if that has none. */
bool sim_disk_copy_image(struct sim_disk *d, const struct sim_disk *from);
/* Counts the writes and name changes that a power loss could lose, except those that a failed sync has already lost. */
uint64_t sim_disk_unsynced(const struct sim_disk *d);
