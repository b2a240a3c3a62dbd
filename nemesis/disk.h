/*
 * The simulator's disk, which loses unsynced data. It keeps a durable image and a list of unsynced writes. A power loss
 * keeps, drops or tears each unsynced write, as on a real disk behind a page cache (see SQLite's test6.c). The disk can
 * also fail or stall syncs, refuse writes, run full, and flip bits in reads.
 *
 * It implements struct disk of base.h. It has no clock: it passes each sync to its owner (`on_sync`), who decides when
 * the sync ends and then calls sim_disk_sync_done.
 */
#pragma once

#include "nemesis/fault.h"

#define DISK_SECTOR_BYTES 512
#define LOST_BY_FAILED_SYNC_PPM 500000 /* the share of its writes that a failed sync loses */

struct disk_counters {
    uint64_t writes, syncs, sync_errors, write_errors, writes_dropped, writes_torn, writes_kept, bits_rotted, reads,
        read_errors, syncs_lied, syncs_stalled;
};
struct fault_evidence disk_evidence(const struct disk_counters *c); /* counts affected calls and all calls */

/* Chooses a byte to damage among all files of a disk. Call it for each file, with *seen 0 at first; the last result
 * other than SIZE_MAX is the offset. Zeros are never chosen, because most zeros are reserved space. */
size_t disk_choose_byte(struct bytes file, uint64_t *seen, struct prng *p);

enum disk_fate { DISK_KEPT, DISK_TORN, DISK_DROPPED }; /* what a power loss does to an unsynced change */
enum disk_fate disk_draw_fate(struct prng *p, struct disk_crash chances);
void disk_count_fate(struct disk_counters *c, enum disk_fate fate);

/* A write in a power loss. The page cache stores a sector as a whole, so a sector that has the bytes of one write also
 * has those of all older writes. First call disk_draw_sectors for each write of the file, oldest first. */
struct disk_write {
    struct map64 *newest; /* for each sector of the file, the number of the newest write that it has */
    uint64_t number, offset, size;
};
/* Returns whether the file grows to the end of the write even if the last sector is lost. */
bool disk_draw_sectors(struct disk_write w, enum disk_fate drawn, struct prng *p);
/* Advances *at to the write's next bytes that reached the disk, and returns their count, or 0 if there are none. */
uint64_t disk_next_stored(struct disk_write w, uint64_t *at);
enum disk_fate disk_final_fate(struct disk_write w, enum disk_fate drawn);

struct sim_disk {
    struct disk base; /* must be first: we cast struct disk * to struct sim_disk * */
    struct disk_condition condition;
    struct disk_counters counters;
    struct prng *prng;                                          /* borrowed */
    void (*on_sync)(void *ctx, uint32_t file, uint64_t cookie); /* called when a sync starts */
    void *ctx;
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
/* Gives `d` the backup image of another disk. Returns false if that has none. */
bool sim_disk_copy_image(struct sim_disk *d, const struct sim_disk *from);
/* Counts the writes and name changes that a power loss could lose, except those that a failed sync has already lost. */
uint64_t sim_disk_unsynced(const struct sim_disk *d);
