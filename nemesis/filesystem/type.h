/* The file systems that a power loss can imitate. model.c says how they differ. */
#pragma once

enum filesystem_type { FILESYSTEM_EXT4, FILESYSTEM_XFS, FILESYSTEM_BTRFS, FILESYSTEM_TYPES };
extern const char *const filesystem_names[FILESYSTEM_TYPES];
