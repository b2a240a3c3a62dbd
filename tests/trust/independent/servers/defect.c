/* The names of the planted defects, and the choice of one. */
#include "defect.h"

#include "util.h"

#include <string.h>

static const char *const names[DEFECT_COUNT] = {
    [NO_DEFECT] = "none",
    [ACK_BEFORE_SYNC] = "ack-before-sync",
    [SYNC_RETRIED] = "sync-retried",
    [FULL_DISK_IGNORED] = "full-disk-ignored",
    [SNAPSHOT_UNSYNCED] = "snapshot-unsynced",
    [RENAME_UNSYNCED] = "rename-unsynced",
    [ZEROED_TAIL_FATAL] = "zeroed-tail-fatal",
    [VOTE_FORGOTTEN] = "vote-forgotten",
    [LOG_RESET_FIRST] = "log-reset-first",
    [LONGEST_LOG_WINS] = "longest-log-wins",
    [OLD_TERM_COMMIT] = "old-term-commit",
    [COMMIT_PAST_MATCH] = "commit-past-match",
    [EARLY_READ] = "early-read",
    [WALL_CLOCK_LEASE] = "wall-clock-lease",
    [DEPOSED_SAYS_RETRY] = "deposed-says-retry",
    [SNAPSHOT_MERGED] = "snapshot-merged",
    [SNAPSHOT_NOT_RESENT] = "snapshot-not-resent",
    [SNAPSHOT_SKIPS_MEMBERS] = "snapshot-skips-members",
    [MEMBERS_NOT_REVERTED] = "members-not-reverted",
    [HANDOVER_NEVER_ENDS] = "handover-never-ends",
    [STALLED_LINK_KEPT] = "stalled-link-kept",
};

static Defect selected;

void select_defect(const char *name) {
    for (selected = NO_DEFECT; selected < DEFECT_COUNT; selected++)
        if (strcmp(name, names[selected]) == 0) return;
    die("unknown defect %s", name);
}

bool defect(Defect which) {
    return selected == which;
}
