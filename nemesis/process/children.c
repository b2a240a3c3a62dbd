/* Notices the crashes of a process's descendants, without tracing them.
 *
 * Linux tells how a process ended only until its parent has waited for it. So harrow looks at all processes before each
 * wait, which intercept.c stops, and whenever the caller asks. That finds each child that is dead by then. A wait may
 * also block until a child dies. Since Linux 6.15, a pidfd keeps the status of such a child, so harrow holds one for
 * each process that it has seen. */
#include "nemesis/process/internal.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "nemesis/process/crash.h"

#define PIDFDS_MAX 128u /* for one process's descendants, so that harrow keeps descriptors for its clients */
#define STAT_PARENT 4   /* the numbers of fields in proc_pid_stat(5) */
#define STAT_THREADS 20
#define STAT_START 22
#define STAT_EXIT_CODE 52

/* The headers of older systems lack these. */
#define PID_FROM_NAMESPACE _IOR(0xb7, 0x6, int) /* NS_GET_PID_FROM_PIDNS */
#define EXIT_INFO _IOWR(0xFF, 11, struct exit_info)
#define HAS_EXIT_CODE 8u
struct exit_info { /* struct pidfd_info */
    uint64_t mask, cgroup;
    uint32_t ids[11];
    int32_t exit_code;
};

struct child {
    pid_t id; /* within the confinement */
    uint64_t start;
    int pidfd;      /* or -1 */
    int signal;     /* of a crash that the caller has not taken yet, or 0 */
    bool belongs;   /* see belongs_to */
    bool has_ended; /* or its end does not matter */
    bool is_listed; /* it was there at the latest look */
    char name[32];
};

uint64_t stat_field(const char *name_end, int field) {
    const char *at = name_end;
    for (int i = 2; at && i < field; i++) at = strchr(at + 1, ' ');
    return at ? strtoull(at, nullptr, 10) : 0;
}

static int open_pidfd(int folder, pid_t id) {
    int namespace = openat(folder, "ns/pid", O_RDONLY | O_CLOEXEC);
    int pid = namespace < 0 ? -1 : ioctl(namespace, PID_FROM_NAMESPACE, id);
    if (namespace >= 0) close(namespace);
    return pid > 0 ? (int)syscall(SYS_pidfd_open, pid, 0) : -1;
}

static void note_end(struct child *c, int status) {
    if (!c->has_ended && WIFSIGNALED(status) && signal_is_crash(WTERMSIG(status))) c->signal = WTERMSIG(status);
    c->has_ended = true;
}

/* Returns the last number in a line of a process's status, or -1. */
static long status_number(int folder, const char *name, const char *field) {
    char status[4096];
    read_file_at(folder, name, status, sizeof status);
    char *at = strstr(status, field);
    if (!at) return -1;
    *strchrnul(at + 1, '\n') = 0;
    return atol(strrchr(at, '\t'));
}

static long seccomp_filters(int folder, const char *name) {
    return status_number(folder, name, "\nSeccomp_filters:\t");
}

static bool is_main_process(const struct process *p, pid_t id) {
    char path[48];
    snprintf(path, sizeof path, "/proc/%d/status", p->pid);
    return status_number(AT_FDCWD, path, "\nNSpid:\t") == id;
}

/* Whether a process of the confinement descends from p. An orphan has lost its parent, but not p's seccomp filter,
 * which most commands of a target file lack, nor p's family. A zombie has no family any more. */
static bool belongs_to(const struct process *p, int folder, pid_t parent) {
    const struct children *all = &p->children;
    for (size_t i = 0; i < all->count; i++)
        if (all->list[i].id == parent && all->list[i].is_listed) return all->list[i].belongs;

    struct stat own, family;
    long filters = seccomp_filters(folder, "status");
    if (filters >= 0 && filters <= seccomp_filters(AT_FDCWD, "/proc/self/status")) return false;
    return p->family < 0 ||
           (fstat(p->family, &family) == 0 && fstatat(folder, "ns/uts", &own, 0) == 0 && own.st_ino == family.st_ino);
}

static void look_at(void *process, int folder, pid_t id) {
    struct children *all = &((struct process *)process)->children;
    char line[1024];
    read_file_at(folder, "stat", line, sizeof line);
    const char *name = strchr(line, '('), *name_end = strrchr(line, ')');
    if (!name || !name_end || !name_end[1]) return;

    uint64_t start = stat_field(name_end, STAT_START);
    size_t at = 0;
    while (at < all->count && (all->list[at].id != id || all->list[at].start != start)) at++;
    if (at == all->count) {
        pid_t parent = (pid_t)stat_field(name_end, STAT_PARENT); /* 0 if harrow has started the process */
        bool belongs = parent ? belongs_to(process, folder, parent) : is_main_process(process, id);
        bool counts = belongs && parent;
        int pidfd = counts && all->count < PIDFDS_MAX ? open_pidfd(folder, id) : -1;
        ARRAY_ROOM(all->list, all->count, all->capacity);
        all->list[all->count++] = (struct child){id, start, pidfd, .belongs = belongs, .has_ended = !counts};
    }
    struct child *c = &all->list[at];
    c->is_listed = true;
    snprintf(c->name, sizeof c->name, "%.*s", (int)(name_end - name - 1), name + 1);
    /* A main thread that has exited is a zombie, too, while the other threads run. */
    if (name_end[2] == 'Z' && stat_field(name_end, STAT_THREADS) == 1)
        note_end(c, (int)stat_field(name_end, STAT_EXIT_CODE));
}

void process_look_for_crashes(struct process *p) {
    struct children *all = &p->children;
    pthread_mutex_lock(&all->lock);
    for (size_t i = 0; i < all->count; i++) all->list[i].is_listed = false;
    if (p->confinement) confinement_each_visible(p->confinement, look_at, p);

    size_t kept = 0;
    for (size_t i = 0; i < all->count; i++) {
        struct child *c = &all->list[i];
        struct exit_info info = {.mask = HAS_EXIT_CODE};
        if (!c->is_listed && c->pidfd >= 0) {
            bool answers = ioctl(c->pidfd, EXIT_INFO, &info) == 0;
            if (answers && info.mask & HAS_EXIT_CODE) note_end(c, info.exit_code);
            c->is_listed = answers && !c->has_ended; /* it is just ending */
        }
        if (!c->is_listed && c->pidfd >= 0) {
            close(c->pidfd);
            c->pidfd = -1;
        }
        if (c->is_listed || c->signal) all->list[kept++] = *c;
    }
    all->count = kept;
    pthread_mutex_unlock(&all->lock);
}

bool process_take_crash(struct process *p, struct process_crash *out) {
    struct children *all = &p->children;
    pthread_mutex_lock(&all->lock);
    size_t at = 0;
    while (at < all->count && !all->list[at].signal) at++;
    bool found = at < all->count;
    if (found) {
        struct child *c = &all->list[at];
        *out = (struct process_crash){.signal = c->signal, .of_child = true};
        memcpy(out->program, c->name, sizeof out->program);
        c->signal = 0;
    }
    pthread_mutex_unlock(&all->lock);
    return found;
}

void children_free(struct children *all) {
    for (size_t i = 0; i < all->count; i++)
        if (all->list[i].pidfd >= 0) close(all->list[i].pidfd);
    free(all->list);
}
