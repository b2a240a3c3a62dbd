/* The planted defects, of which at most one is switched on. defects.tsv describes them. */
#ifndef DEFECT_H
#define DEFECT_H

#include <stdbool.h>

typedef enum {
    NO_DEFECT,
    ACK_BEFORE_SYNC,
    SYNC_RETRIED,
    FULL_DISK_IGNORED,
    SNAPSHOT_UNSYNCED,
    RENAME_UNSYNCED,
    ZEROED_TAIL_FATAL,
    VOTE_FORGOTTEN,
    LOG_RESET_FIRST,
    LONGEST_LOG_WINS,
    OLD_TERM_COMMIT,
    COMMIT_PAST_MATCH,
    EARLY_READ,
    WALL_CLOCK_LEASE,
    DEPOSED_SAYS_RETRY,
    SNAPSHOT_MERGED,
    SNAPSHOT_NOT_RESENT,
    SNAPSHOT_SKIPS_MEMBERS,
    MEMBERS_NOT_REVERTED,
    HANDOVER_NEVER_ENDS,
    STALLED_LINK_KEPT,
    DEFECT_COUNT,
} Defect;

void select_defect(const char *name);
bool defect(Defect which);

#endif
