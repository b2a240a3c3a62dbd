/* Kills, pauses and watches a child process and its descendants. */
#include "nemesis/process/internal.h"

#include <elf.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "nemesis/process/crash.h"

#define STATE_CHANGE_TIMEOUT_NS (5 * NS_PER_S)
#define STATE_POLL_NS (100 * NS_PER_US)

struct family_walk {
    ino_t family, found;
    folder_visitor *visit;
    void *ctx;
};

struct delivery {
    int signal;
    bool sent;
};

struct thread_walk {
    folder_visitor *visit;
    void *ctx;
};

void process_free(struct process *p) {
    if (!p) return;
    if (p->pid > 0) process_kill(p);
    if (p->syncs) syncs_stop(p->syncs);
    if (p->pidfd >= 0) close(p->pidfd);
    if (p->family >= 0) close(p->family);
    children_free(&p->children);
    free(p->name);
    free(p);
}

static uint64_t duration_ns(struct timeval t) {
    return (uint64_t)t.tv_sec * NS_PER_S + (uint64_t)t.tv_usec * NS_PER_US;
}

static void visit_tasks(int process, folder_visitor *visit, void *ctx) {
    visit_numbered_folders(openat(process, "task", O_RDONLY | O_DIRECTORY | O_CLOEXEC), 1, visit, ctx);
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
    if (!w->found) visit_tasks(folder, read_namespace, w);
    if (w->found == w->family) w->visit(w->ctx, folder, id);
}

static void deliver(void *delivery, int folder, pid_t id) {
    struct delivery *d = delivery;
    d->sent |= syscall(SYS_pidfd_send_signal, folder, d->signal, nullptr, 0) == 0;
}

void family_each(const struct confinement *c, int family, folder_visitor *visit, void *ctx) {
    struct stat st;
    if (family < 0)
        confinement_each_visible(c, visit, ctx);
    else if (fstat(family, &st) == 0)
        confinement_each_visible(c, visit_if_member, &(struct family_walk){st.st_ino, 0, visit, ctx});
}

static bool family_signal(const struct process *p, int signal) { /* returns whether any process was left */
    struct delivery d = {signal, false};
    each_process(p, deliver, &d);
    return d.sent;
}

static bool shares_confinement(const struct process *p) {
    return p->confinement && p->family >= 0;
}

void process_signal_all(const struct process *p, int signal) {
    if (shares_confinement(p))
        family_signal(p, signal);
    else if (p->confinement)
        confinement_signal(p->confinement, signal);
    else
        kill(-p->pid, signal);
}

int open_process_folder(pid_t pid) {
    char path[32];
    snprintf(path, sizeof path, "/proc/%d", pid);
    return open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

void each_process(const struct process *p, folder_visitor *visit, void *ctx) {
    int folder;
    if (p->confinement) {
        family_each(p->confinement, p->family, visit, ctx);
    } else if ((folder = open_process_folder(p->pid)) >= 0) {
        visit(ctx, folder, p->pid);
        close(folder);
    }
}

/* Returns whether the process has exited; blocks if `wait`. Kills the other processes before reaping, while the group's
 * id cannot yet be reused. waitid also reports the stop at an exec, which is no exit. */
static bool reap_if_exited(struct process *p, bool wait) {
    if (p->ended) return true;
    siginfo_t info = {};
    int got;
    do got = waitid(P_PID, (id_t)p->pid, &info, WEXITED | WNOWAIT | (wait ? 0 : WNOHANG));
    while ((got < 0 && errno == EINTR) || (got == 0 && wait && info.si_code == CLD_TRAPPED));
    if (got == 0 && (info.si_pid == 0 || info.si_code == CLD_TRAPPED)) return false;
    slow_set_percent(p, 0);
    process_signal_all(p, SIGKILL);
    struct rusage used = {};
    pthread_mutex_lock(&p->exec_lock); /* or the tracer could wait for a process that we have reaped */
    while (wait4(p->pid, &p->status, 0, &used) < 0 && errno == EINTR) continue;
    pthread_mutex_unlock(&p->exec_lock);
    /* Process 1 ignores its own SIGABRT, so abort goes on to an instruction that faults. That is no memory error. */
    if (p->has_aborted && WIFSIGNALED(p->status) && signal_is_crash(WTERMSIG(p->status)))
        p->status = W_EXITCODE(0, SIGABRT);
    while (shares_confinement(p) && family_signal(p, SIGKILL))
        nanosleep(&(struct timespec){0, (long)STATE_POLL_NS}, nullptr);
    if (p->confinement && !shares_confinement(p)) confinement_await(p->confinement, true);
    uint64_t cpu_ns = duration_ns(used.ru_utime) + duration_ns(used.ru_stime);
    if (cpu_ns > p->ended_cpu_ns) p->ended_cpu_ns = cpu_ns;
    p->ended = true;
    return true;
}

pid_t process_pid(const struct process *p) {
    return p->pid;
}

int process_fd(const struct process *p) {
    return p->pidfd;
}

bool process_ended(struct process *p, int *status) {
    bool ended = reap_if_exited(p, false);
    if (ended && status) *status = p->status;
    return ended;
}

void process_signal(struct process *p, int signal) {
    if (!reap_if_exited(p, false)) kill(p->pid, signal);
}

void process_begin_kill(struct process *p) {
    if (p->ended) return;
    p->ended_cpu_ns = process_cpu_ns(p);
    process_signal_all(p, SIGKILL);
    if (!p->confinement) kill(p->pid, SIGKILL); /* it may have left its group */
}

/* Nobody can reap an init before the commands that ran beside it, and this thread may have to reap those first.
 * So this waits only until all threads have closed their files and left their namespaces. */
static bool await_killed_init(struct process *p) {
    for (struct family_walk w = {.found = 1}; w.found;) {
        nanosleep(&(struct timespec){0, (long)STATE_POLL_NS}, nullptr);
        w.found = 0;
        process_each_thread(p, read_namespace, &w);
    }
    if (reap_if_exited(p, false)) return true;

    slow_set_percent(p, 0);
    p->status = W_EXITCODE(0, SIGKILL);
    return p->ended = true;
}

bool process_kill(struct process *p) {
    if (reap_if_exited(p, false)) return false;
    process_begin_kill(p);
    return p->is_init && p->confinement ? await_killed_init(p) : reap_if_exited(p, true);
}

/* Returns the fields of a /proc stat file from the state on, or NULL if the process or thread is gone. */
static const char *read_proc_stat(int folder, char *line, size_t line_size) {
    read_file_at(folder, "stat", line, line_size);
    const char *name_end = strrchr(line, ')');
    return name_end && name_end[1] ? name_end + 2 : nullptr;
}

static void visit_threads(void *ctx, int folder, pid_t id) {
    const struct thread_walk *w = ctx;
    visit_tasks(folder, w->visit, w->ctx);
}

void process_each_thread(const struct process *p, folder_visitor *visit, void *ctx) {
    each_process(p, visit_threads, &(struct thread_walk){visit, ctx});
}

/* A thread in an uninterruptible wait (D), such as the parent of a stopped vfork, stops before it runs again. */
static void note_if_running(void *running, int folder, pid_t id) {
    char line[512];
    const char *state = read_proc_stat(folder, line, sizeof line);
    *(bool *)running |= state && !strchr("TtDZX", *state);
}

bool process_pause(struct process *p) {
    if (reap_if_exited(p, false)) return false;
    slow_set_paused(p, true);
    if (p->confinement) confinement_await(p->confinement, false);
    for (uint64_t end_ns = monotonic_ns() + STATE_CHANGE_TIMEOUT_NS; monotonic_ns() < end_ns;) {
        bool running = false;
        process_each_thread(p, note_if_running, &running);
        if (reap_if_exited(p, false)) return false;
        if (!running) return true;
        if (shares_confinement(p)) slow_set_paused(p, true); /* for a child that was forked meanwhile */
        nanosleep(&(struct timespec){0, (long)STATE_POLL_NS}, nullptr);
    }
    return false;
}

void process_resume(struct process *p) {
    if (reap_if_exited(p, false)) return;
    slow_set_paused(p, false);
    if (p->confinement) confinement_await(p->confinement, false);
}

void process_slow(struct process *p, uint32_t percent) {
    if (!reap_if_exited(p, false)) slow_set_percent(p, percent);
}

/* Adds the user and system time of a process, and of the children that it has waited for. */
static void add_cpu_ticks(void *total, int folder, pid_t id) {
    char line[1024];
    unsigned long long t[4] = {};
    const char *stat = read_proc_stat(folder, line, sizeof line);
    if (stat) sscanf(stat, "%*c %*d %*d %*d %*d %*d %*u %*u %*u %*u %*u %llu %llu %llu %llu", t, t + 1, t + 2, t + 3);
    *(uint64_t *)total += t[0] + t[1] + t[2] + t[3];
}

uint64_t process_cpu_ns(const struct process *p) {
    uint64_t ticks = 0;
    if (!p->ended) each_process(p, add_cpu_ticks, &ticks);
    uint64_t cpu_ns = ticks * (NS_PER_S / (uint64_t)sysconf(_SC_CLK_TCK));
    return cpu_ns > p->ended_cpu_ns ? cpu_ns : p->ended_cpu_ns;
}

static void add_peak_memory(void *total, int folder, pid_t id) {
    static const char field[] = "\nVmHWM:";
    char status[4096] = "";
    read_file_at(folder, "status", status, sizeof status - 1);
    const char *line = strstr(status, field);
    if (line) *(uint64_t *)total += strtoull(line + strlen(field), nullptr, 10) << 10;
}

uint64_t process_peak_memory_bytes(const struct process *p) {
    uint64_t bytes = 0;
    if (!p->ended) each_process(p, add_peak_memory, &bytes);
    return bytes;
}

uint64_t read_auxv(int folder, const char *name, uint64_t type) {
    Elf64_auxv_t entries[64];
    size_t count = read_file_at(folder, name, (char *)entries, sizeof entries) / sizeof *entries;
    for (size_t i = 0; i < count; i++)
        if (entries[i].a_type == type) return entries[i].a_un.a_val;
    return 0;
}

uint64_t process_auxv(pid_t pid, uint64_t type) {
    char path[32];
    snprintf(path, sizeof path, "/proc/%d/auxv", pid);
    return read_auxv(AT_FDCWD, path, type);
}
