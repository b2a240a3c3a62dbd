/*
 * What ext4, XFS and btrfs keep in a power loss, with their default options. One model has all three.
 *
 * A program makes three kinds of change:
 * 1. Metadata: names, and lengths that it sets. These enter the journal at once, in order. A commit saves all that
 *    the journal has. It happens on a timer, and when a sync needs it.
 * 2. New data: appends, and writes to holes. Their blocks are allocated only when they are written back (delayed
 *    allocation), and the allocation then enters the journal. So a commit can save a file's name without its data.
 *    A file gets its new data in order, and in whole pages.
 * 3. Overwrites. They need no journal, so they reach the disk in any order, sector by sector.
 *
 * journal.c has the commits, name_log.c and data_log.c the changes, and data_loss.c what a power loss does to a file.
 *
 * A power loss can keep more than what the syncs and timers have saved. These are the only ways, and what allows them:
 * - The journal was committed early. Another program may have synced, the periodic timer of XFS has any phase, and
 *   fsync commits if a timestamp has changed, which depends on the kernel's clock tick.
 * - Data was written back early, which Linux does when many pages are dirty (dirty_background_ratio in
 *   Documentation/admin-guide/sysctl/vm.rst).
 * - The power failed during a writeback, so a write is torn. Pillai et al. found that all three can store a part of
 *   an append, and that ext4 and XFS can store a part of an overwritten block.
 *
 * Sources: Pillai et al., All File Systems Are Not Created Equal, OSDI 2014, section 2.2, and Linux 6.12, whose
 * functions are named below. tests/nemesis/power compares the model with the running kernel.
 */
#include "nemesis/filesystem/internal.h"

const char *const filesystem_names[FILESYSTEM_TYPES] = {"ext4", "xfs", "btrfs"};

static const struct model real_models[FILESYSTEM_TYPES] = {
    [FILESYSTEM_EXT4] =
        {
            .sync = SYNC_COMMITS,               /* ext4_fsync_journal */
            .commit_s = 5,                      /* `commit` in Documentation/admin-guide/ext4.rst */
            .folder_sync_always_commits = true, /* ext4_fsync_journal */
            .fdatasync_ignores_renames = true,  /* ext4_do_update_inode */
            .writes_back_at_rename = true,      /* `auto_da_alloc` in ext4.rst */
            .counts_empty_truncation = true,    /* ext4_truncate */
            .stores_length_before_data = true,  /* ext4_da_do_write_end, mpage_map_and_submit_extent */
        },
    [FILESYSTEM_XFS] =
        {
            .sync = SYNC_COMMITS,          /* xfs_file_fsync, xfs_dir_fsync */
            .commit_s = 30,                /* xfssyncd_centisecs in Documentation/admin-guide/xfs.rst */
            .writes_back_at_resize = true, /* xfs_setattr_size */
        },
    [FILESYSTEM_BTRFS] =
        {
            .sync = SYNC_LOGS_OWN,         /* btrfs_log_inode_parent */
            .commit_s = 30,                /* BTRFS_DEFAULT_COMMIT_INTERVAL */
            .writes_back_at_rename = true, /* btrfs_rename */
            .never_overwrites = true,
        },
};

/* The least that fsync(2) promises. Without a journal, each change of a file's bytes has a fate of its own. */
static const struct model posix_model = {.sync = SYNC_FOLDER_ONLY, .stores_length_before_data = true};

const struct model *model_of(const struct filesystem *f) {
    return f->settings.folder_sync ? &posix_model : &real_models[f->settings.type];
}
