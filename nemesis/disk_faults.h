/* What the simulated disk and the FUSE disk share: the fate of a write in a power loss, and the evidence of faults. */
#pragma once

#include "nemesis/fault.h"

#define DISK_SECTOR_BYTES 512
#define DISK_NOTHING_TO_DAMAGE "no file that it may hit has data"
#define LOST_BY_FAILED_SYNC_PPM 500000 /* the share of its writes that a failed sync loses */

struct disk_counters {
    uint64_t writes, syncs, sync_errors, write_errors, writes_dropped, writes_torn, writes_kept, bits_rotted, reads,
        read_errors, syncs_lied, syncs_stalled;
    uint64_t files_damaged; /* by a flipped bit or a truncation */
    uint64_t limits_shown;  /* how often a program asked for the free space while a fault limited it */
    uint64_t held_until_ns; /* when the last call that a fault has delayed is released, on the host's clock */
};
/* Counts a call that a fault delays, and that takes duration_ns in all. A call that hangs has no time of release. */
void disk_count_delay(struct disk_counters *c, uint64_t now_ns, uint64_t duration_ns);
struct fault_evidence disk_evidence(const struct disk_counters *c); /* counts affected calls and all calls */

/* Chooses a byte to damage among all files of a disk. Call it for each file, with *seen 0 at first; the last result
 * other than SIZE_MAX is the offset. Zeros are never chosen, because most zeros are reserved space. */
size_t disk_choose_byte(struct bytes file, uint64_t *seen, struct prng *p);
/* Returns whether the option `file` of a fault matches the path of a file, which has no leading slash. "" matches all
 * files. docs/reference/faults.md has the rules. */
bool disk_file_matches(const char *pattern, const char *path);
/* Returns the size without the zeros at the end. Truncation counts from there, or it would only cut reserved space. */
size_t disk_data_size(struct bytes file);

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
