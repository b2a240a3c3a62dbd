/* What programs see of a file in place of its real times and numbers. */
#pragma once

#include <sys/stat.h>

#include "harness/kernel/internal.h"

struct inode {
    uint64_t number;
    struct statx_timestamp accessed, born, changed, modified;
};

/* inodes.c. `real` is what Linux says about the file. */
struct inode *inode_get(struct kernel *k, uint8_t host, const struct statx *real); /* valid until the next call */
/* Follows the changes of a file that the thread may write, or has created. harrow reaches it through `path`. */
void inode_watch(const struct thread *t, const char *path, const struct statx *real, bool may_be_new);
struct statx_timestamp inode_time_now(struct kernel *k, uint8_t host);
void inode_disguise(struct kernel *k, uint8_t host, struct statx *st); /* turns a real status into a simulated one */

/* proc.c. Replaces the descriptor `fd`, which the thread has just opened, if it is a file of /proc or /sys that we
 * simulate. Returns the result of the open. */
int64_t proc_on_open(struct thread *t, int64_t fd, int copy, int flags);

struct descriptor_path {
    char text[32];
};
struct descriptor_path descriptor_path(int fd); /* in /proc/self/fd */
