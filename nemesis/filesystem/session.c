/*
 * Mounts and unmounts the file system without fusermount, and runs the threads that answer requests. A thread that
 * takes a request starts another one if none is idle, so a stalled sync holds up nothing else.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <sched.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/wait.h>
#include <unistd.h>

#include "nemesis/filesystem/internal.h"

#include "base/file.h"
#include "base/thread.h"

#define OPCODE_TMPFILE 51 /* FUSE_TMPFILE of Linux 6.1 */

static void *serve_requests(void *ctx);

/* Needs the lock `state`. Returns 0 or an errno value. */
static int start_worker(struct filesystem *f) {
    struct worker *w = &f->workers[f->workers_count];
    *w = (struct worker){.filesystem = f};
    int error = thread_start(&w->thread, serve_requests, w);
    f->workers_count += !error;
    f->workers_idle += !error;
    return error;
}

static void serve_request(struct filesystem *f, const struct fuse_buf *request) {
    pthread_mutex_lock(&f->state);
    if (--f->workers_idle == 0 && f->workers_count < WORKERS_MAX && !f->closing) start_worker(f);
    pthread_mutex_unlock(&f->state);
    /* Most versions of libfuse do not know O_TMPFILE. Its request and reply have the form of a create. */
    struct fuse_in_header *header = request->mem;
    if (header->opcode == OPCODE_TMPFILE) header->opcode = FUSE_CREATE;
    fuse_session_process_buf(f->session, request);
    pthread_mutex_lock(&f->state);
    f->workers_idle++;
    pthread_mutex_unlock(&f->state);
}

/* The thread can be cancelled only while it waits for a request. */
static void *serve_requests(void *ctx) {
    struct worker *w = ctx;
    for (;;) {
        pthread_setcancelstate(PTHREAD_CANCEL_ENABLE, NULL);
        int size = fuse_session_receive_buf(w->filesystem->session, &w->request);
        pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, NULL);
        if (size > 0)
            serve_request(w->filesystem, &w->request);
        else if (size != -EINTR)
            return NULL;
    }
}

static int mount_at(const char *mountpoint, int fd) {
    char options[160];
    snprintf(options, sizeof options, "fd=%d,rootmode=40000,user_id=%u,group_id=%u,default_permissions,allow_other", fd,
             (unsigned)geteuid(), (unsigned)getegid());
    return mount("harrow", mountpoint, "fuse.harrow", MS_NOSUID | MS_NODEV | MS_NOATIME, options) ? errno : 0;
}

int session_open(struct filesystem *f, struct error *e) {
    char *name[] = {(char[]){"harrow"}, NULL}, channel[32];
    struct fuse_args args = FUSE_ARGS_INIT(1, name);
    int fd = open("/dev/fuse", O_RDWR | O_CLOEXEC);
    if (fd < 0) return error_set(e, "/dev/fuse: %s; %s", strerror(errno), filesystem_unavailable());
    f->stopping = f->closing = false;
    f->used_bytes = total_file_bytes(f);
    f->session = fuse_session_new(&args, &serve_ops, sizeof serve_ops, f);
    fuse_opt_free_args(&args);
    int error = f->session ? mount_at(f->mountpoint, fd) : EINVAL;
    snprintf(channel, sizeof channel, "/dev/fd/%d", fd);
    if (!error && fuse_session_mount(f->session, channel)) error = EINVAL;
    if (!error) {
        pthread_mutex_lock(&f->state);
        error = start_worker(f);
        pthread_mutex_unlock(&f->state);
        if (!error) return 0;
        umount2(f->mountpoint, MNT_DETACH);
    } else {
        close(fd);
    }
    if (f->session) fuse_session_destroy(f->session);
    f->session = NULL;
    return error_set(e, "%s: cannot mount the file system: %s; run as root, or in a user and mount namespace",
                     f->mountpoint, strerror(error));
}

void session_close(struct filesystem *f) {
    if (!f->session) return;
    filesystem_power_off(f);
    fuse_session_exit(f->session);
    /* MNT_FORCE aborts the connection. Where a user namespace may not use it, closing the session does that. */
    if (umount2(f->mountpoint, MNT_FORCE | MNT_DETACH)) umount2(f->mountpoint, MNT_DETACH);
    pthread_mutex_lock(&f->state);
    f->closing = true;
    pthread_mutex_unlock(&f->state);
    for (size_t i = 0; i < f->workers_count; i++) pthread_cancel(f->workers[i].thread);
    for (size_t i = 0; i < f->workers_count; i++) {
        pthread_join(f->workers[i].thread, NULL);
        free(f->workers[i].request.mem);
    }
    f->workers_count = f->workers_idle = 0;
    fuse_session_destroy(f->session);
    f->session = NULL;
}

enum probe { PROBE_WORKS, PROBE_NAMESPACE, PROBE_DEVICE, PROBE_MOUNT };

static enum probe probe_mount(void) {
    uid_t uid = geteuid();
    gid_t gid = getegid();
    if (unshare(CLONE_NEWNS | (uid ? CLONE_NEWUSER : 0))) return PROBE_NAMESPACE;
    if (uid && user_namespace_map(uid, gid, 0)) return PROBE_NAMESPACE;
    if (mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL)) return PROBE_NAMESPACE;
    int fd = open("/dev/fuse", O_RDWR | O_CLOEXEC);
    if (fd < 0) return PROBE_DEVICE;
    return mount_at("/", fd) ? PROBE_MOUNT : PROBE_WORKS;
}

const char *filesystem_unavailable(void) {
    static const char *const why[] = {
        [PROBE_WORKS] = NULL,
        [PROBE_NAMESPACE] = "cannot create a mount namespace; run harrow as root, or allow user namespaces (sysctl "
                            "kernel.unprivileged_userns_clone=1, kernel.apparmor_restrict_unprivileged_userns=0)",
        [PROBE_DEVICE] = "cannot open /dev/fuse; load the fuse module (modprobe fuse) and give this user access (chmod "
                         "666 /dev/fuse)",
        [PROBE_MOUNT] = "cannot mount FUSE in a namespace; run harrow as root, or use Linux 4.18 or later",
    };
    pid_t child = fork();
    if (child == 0) _exit((int)probe_mount());
    int status = 0;
    if (child < 0 || waitpid(child, &status, 0) != child || !WIFEXITED(status)) return why[PROBE_NAMESPACE];
    int probe = WEXITSTATUS(status);
    return probe <= PROBE_MOUNT ? why[probe] : why[PROBE_MOUNT];
}
