/*
 * Finds the descendants of a process that shares its confinement with others. Process groups and parents do not tell,
 * because servers call setsid and leave orphans. So the process gets its own copy of the host name's namespace, which
 * all descendants inherit and none may leave.
 */
#include <fcntl.h>
#include <sched.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "nemesis/process/internal.h"

struct family_walk {
    ino_t family, found;
    folder_visitor *visit;
    void *ctx;
};

int family_create(void) {
    return unshare(CLONE_NEWUTS) ? -1 : open("/proc/self/ns/uts", O_RDONLY | O_CLOEXEC);
}

static void read_namespace(void *walk, int folder, pid_t id) {
    struct family_walk *w = walk;
    struct stat st;
    if (!w->found && fstatat(folder, "ns/uts", &st, 0) == 0) w->found = st.st_ino;
}

/* A main thread that has exited has no namespaces, but other threads may still run. */
static void visit_if_member(void *walk, int folder, pid_t id) {
    struct family_walk *w = walk;
    w->found = 0;
    read_namespace(w, folder, id);
    if (!w->found)
        visit_numbered_folders(openat(folder, "task", O_RDONLY | O_DIRECTORY | O_CLOEXEC), 1, read_namespace, w);
    if (w->found == w->family) w->visit(w->ctx, folder, id);
}

void family_each_process(const struct process *p, folder_visitor *visit, void *ctx) {
    struct stat st;
    if (fstat(p->family, &st)) return;
    confinement_each_process(p->confinement, visit_if_member, &(struct family_walk){st.st_ino, 0, visit, ctx});
}

struct delivery {
    int signal;
    bool sent;
};

static void deliver(void *delivery, int folder, pid_t id) {
    struct delivery *d = delivery;
    d->sent |= syscall(SYS_pidfd_send_signal, folder, d->signal, NULL, 0) == 0;
}

bool family_signal(const struct process *p, int signal) {
    struct delivery d = {signal, false};
    family_each_process(p, deliver, &d);
    return d.sent;
}
