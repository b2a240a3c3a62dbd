/*
 * Files, pipes and devices. Linux stores them and executes their calls. This part keeps those calls from blocking,
 * makes syncs take simulated time, and replaces whatever in an answer would differ between runs.
 *   open.c    opens files and FIFOs
 *   io.c      reads and writes, and waits for a descriptor of any kind
 *   stat.c    the numbers and times of files; its struct inodes is the state of this part
 *   syncs.c   syncs, and writes to regular files
 *   aio.c     asynchronous I/O
 *   random.c  getrandom and the random devices
 */
#pragma once

#include "harness/kernel/scheduling/scheduling.h"

/* open.c */
struct proc_candidate { /* a file that the thread has opened for reading, and that may be one of /proc or /sys */
    bool exists;
    int64_t fd;
    int copy, flags;
};
struct proc_candidate file_open(struct thread *t); /* handles the call */
/* Takes the result of a call that names the path at this address, and reports a missing file. Returns the result. */
int64_t file_on_lookup(const struct thread *t, uint64_t path, int64_t result);

/* io.c */
/* Returns whether a call that reads from `copy` can go on. Otherwise it blocks, with the socket's timeout if any. */
bool descriptor_await_input(struct thread *t, int copy);
struct deadline socket_deadline(const struct thread *t, int copy, int option); /* SO_RCVTIMEO or SO_SNDTIMEO */
bool io_may_block(int copy, uint64_t flags);                                   /* takes MSG_DONTWAIT and the like */
/* Blocks until the descriptor is ready. A call that has transferred something returns that instead of an error. */
void io_block_on(struct thread *t, int copy, short events);
void file_on_io(struct thread *t, struct io_call call, int copy, const struct statx *status); /* handles the call */

/* stat.c */
struct inodes *inodes_new(struct error *e);
void inodes_free(struct inodes *s);
void inodes_set_disk(struct inodes *s, uint8_t host, const char *disk);
void inodes_on_start(const struct thread *t);                 /* call it when the caller has started a program */
void inodes_update(struct kernel *k, uint8_t host);           /* gives the host's time to the files that have changed */
uint64_t file_number(struct kernel *k, uint8_t host, int fd); /* the inode number that programs see for our `fd` */
/* Follows the changes of a file that the thread may write, or has created. harrow reaches it through `path`. */
void inode_watch(const struct thread *t, const char *path, const struct statx *real, bool may_be_new);
void inode_on_log_write(const struct thread *t, const struct statx *real);

struct descriptor_path {
    char text[32];
};
struct descriptor_path descriptor_path(int fd); /* in /proc/self/fd */
struct statx file_status(int fd);               /* all zero on failure; never waits for a node's disk */
bool is_program_log(const struct thread *t, const struct statx *st);

/* syncs.c */
void sync_finish(struct thread *t);
/* Like syscall_execute_as, for a write to the file or its fsync. If the call syncs, the thread then waits. */
bool write_syncs(int copy, enum syscall_number call, uint64_t flags); /* `flags` are those of pwritev2 */
int64_t file_execute_as(struct thread *t, int copy, enum syscall_number call, const uint64_t args[6]);
void file_on_write(struct thread *t, int copy); /* handles a write to a regular file */

/* aio.c */
void aio_on_synced(struct thread *t, int64_t result); /* continues an io_submit */

/* random.c */
bool is_random_device(const struct statx *status);
void random_device_read(struct thread *t, int copy);

syscall_handler handle_copy_file_range, handle_fallocate, handle_fsync, handle_getrandom, handle_io_cancel,
    handle_io_destroy, handle_io_getevents, handle_io_setup, handle_io_submit, handle_mkdir, handle_msync,
    handle_readlink, handle_splice, handle_stat, handle_statfs, handle_statx, handle_sync, handle_syncfs, handle_utimes;
