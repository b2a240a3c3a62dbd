/* Starts, kills, pauses, slows down and watches one child process. harrow has threads, so the child may make only
 * async-signal-safe calls between fork and exec, and all allocation happens before. The child sends errors, and the
 * seccomp listener for its syncs and execs, over a socket pair. End of file on that socket means that exec
 * succeeded. */
#include <elf.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/program.h"
#include "base/resources.h"
#include "base/thread.h"
#include "nemesis/process/internal.h"

#define PASS_FD 3
#define SPARE_FD_MIN 10         /* above the descriptors that the child sets up */
#define INHERITED_FDS_MAX 65536 /* closing every descriptor that a container allows could take minutes */
#define STATE_CHANGE_TIMEOUT_NS (5 * NS_PER_S)
#define STATE_POLL_NS (100 * NS_PER_US)
/* Older headers lack these names; the values are the same on every architecture. */
#ifndef SYS_close_range
#define SYS_close_range 436
#endif
#ifndef CLOSE_RANGE_CLOEXEC
#define CLOSE_RANGE_CLOEXEC (1u << 2)
#endif

enum step { STEP_PARENT, STEP_NETWORK, STEP_CONFINE, STEP_DIRECTORY, STEP_OUTPUT, STEP_SYNCS, STEP_EXEC };

struct launch_failure { /* what the child sends when a step fails */
    enum step step;
    int error;
};

struct launch {
    const struct process_options *options;
    char *program;
    const char **environment;
    pid_t parent;
    int channel; /* the child's end of the socket pair */
};

union rights { /* the control data of a message with one or two descriptors */
    struct cmsghdr header;
    char room[CMSG_SPACE(2 * sizeof(int))];
};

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

#define DUTY_CYCLE_NS (10 * NS_PER_MS)
#define SLOWED_PROCESSES_MAX (NODES_MAX * PROGRAMS_MAX)

/* One thread stops and continues all slowed processes, and exists only while there are any. The lock protects the list
 * and every SIGSTOP and SIGCONT, so the thread never continues a process that is paused or has left the list. */
static pthread_mutex_t slow_lock = PTHREAD_MUTEX_INITIALIZER;
static struct process *slowed[SLOWED_PROCESSES_MAX];
static uint32_t slowed_count;
static pthread_t slow_thread;

char *process_find(const char *name, struct error *e) {
    if (strchr(name, '/')) return xstrdup(name);
    char *found = program_find(name);
    if (!found) error_set(e, "%s: there is no such program in PATH; install it, or give its full path", name);
    char *folder = found && *found != '/' ? getcwd(NULL, 0) : NULL;
    if (!folder) return found;
    char *absolute = xformat("%s/%s", folder, found); /* the program starts in another folder */
    free(folder);
    free(found);
    return absolute;
}

static bool same_variable_name(const char *a, const char *b) {
    size_t length = strcspn(a, "=");
    return strncmp(a, b, length) == 0 && b[length] == '=';
}

const char **environment_join(const char *const *base, const char *const *more) {
    size_t ours = 0, added = 0, count = 0;
    while (base[ours]) ours++;
    while (more && more[added]) added++;
    const char **joined = xcalloc(ours + added + 1, sizeof *joined);
    for (size_t i = 0; i < ours; i++) {
        bool replaced = false;
        for (size_t j = 0; j < added; j++) replaced |= same_variable_name(more[j], base[i]);
        if (!replaced) joined[count++] = base[i];
    }
    for (size_t j = 0; j < added; j++) joined[count++] = more[j];
    return joined;
}

int descriptors_send(int socket, struct bytes data, const int *fds, size_t count) {
    union rights r = {.room = ""};
    struct iovec part = {(void *)(uintptr_t)data.data, data.size};
    struct msghdr m = {NULL, 0, &part, 1, &r, CMSG_SPACE(count * sizeof *fds)};
    r.header = (struct cmsghdr){CMSG_LEN(count * sizeof *fds), SOL_SOCKET, SCM_RIGHTS};
    memcpy(r.room + CMSG_LEN(0), fds, count * sizeof *fds);
    return TEMP_FAILURE_RETRY(sendmsg(socket, &m, MSG_NOSIGNAL)) < 0 ? -1 : 0;
}

ssize_t descriptors_receive(int socket, void *data, size_t size, int *fds, size_t count) {
    union rights r = {.room = ""};
    struct iovec part = {data, size};
    struct msghdr m = {NULL, 0, &part, 1, &r, sizeof r};
    ssize_t got = TEMP_FAILURE_RETRY(recvmsg(socket, &m, MSG_CMSG_CLOEXEC));
    for (size_t i = 0; i < count; i++) fds[i] = -1;
    if (r.header.cmsg_len == CMSG_LEN(count * sizeof *fds)) memcpy(fds, r.room + CMSG_LEN(0), count * sizeof *fds);
    return got;
}

size_t read_file_at(int folder, const char *name, char *out, size_t size) {
    int file = openat(folder, name, O_RDONLY | O_CLOEXEC);
    ssize_t got = file < 0 ? 0 : read(file, out, size - 1);
    if (file >= 0) close(file);
    out[got > 0 ? got : 0] = 0;
    return got > 0 ? (size_t)got : 0;
}

bool read_link_at(int folder, const char *name, char out[PATH_MAX]) {
    ssize_t size = readlinkat(folder, name, out, PATH_MAX - 1);
    out[size > 0 ? size : 0] = 0;
    return size > 0;
}

/* Loops if close_range fails (before Linux 5.11; sandboxes). */
int close_descriptors_from(unsigned int first, bool at_exec) {
    if (syscall(SYS_close_range, first, ~0U, at_exec ? CLOSE_RANGE_CLOEXEC : 0) == 0) return 0;
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit)) return -1;
    if (limit.rlim_cur > INHERITED_FDS_MAX) limit.rlim_cur = INHERITED_FDS_MAX;
    for (rlim_t fd = first; fd < limit.rlim_cur; fd++)
        (void)(at_exec ? fcntl((int)fd, F_SETFD, FD_CLOEXEC) : close((int)fd));
    return 0;
}

int process_set_descriptors(int output, const int *given, int pass) {
    int null = open("/dev/null", O_RDWR | O_CLOEXEC);
    if (null < 0) return -1;
    if (output < 0) output = null;
    int streams[3] = {null, output, output};
    for (int i = 0; i < 3; i++) streams[i] = fcntl(given ? given[i] : streams[i], F_DUPFD_CLOEXEC, SPARE_FD_MIN);
    if (pass >= 0 && (pass = fcntl(pass, F_DUPFD_CLOEXEC, SPARE_FD_MIN)) < 0) return -1;
    for (int i = 0; i < 3; i++)
        if (streams[i] < 0 || dup2(streams[i], i) < 0) return -1;
    if (pass >= 0 && dup2(pass, PASS_FD) < 0) return -1;
    return close_descriptors_from(pass >= 0 ? PASS_FD + 1 : PASS_FD, true);
}

/* Restores the default signal actions and mask. Setting SIG_IGN first discards any signal that was sent to harrow's
 * process group before this child got its own group. */
static void reset_signals(void) {
    struct sigaction ignore = {.sa_handler = SIG_IGN}, plain = {.sa_handler = SIG_DFL};
    for (int i = 1; i < NSIG; i++) { /* fails harmlessly for SIGKILL and SIGSTOP */
        sigaction(i, &ignore, NULL);
        sigaction(i, &plain, NULL);
    }
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
}

static bool is_watched(const struct process_options *o) {
    return o->watch_syncs || o->patch_clock || o->on_exec;
}

/* Sends the parent a descriptor, and closes it. Fails for -1. */
static int hand_over(int channel, int fd) {
    int failed = fd < 0 ? -1 : descriptors_send(channel, bytes_of("", 1), &fd, 1);
    if (!failed) close(fd);
    return failed;
}

/* A process that shares its confinement with others has a family: its descendants. Process groups and parents do not
 * tell, because servers call setsid and leave orphans. So the process gets its own copy of the host name's
 * namespace, which all descendants inherit and none may leave. */
static int open_family(void) {
    return unshare(CLONE_NEWUTS) ? -1 : open("/proc/self/ns/uts", O_RDONLY | O_CLOEXEC);
}

/* Sets up the child and executes the program. Returns only on failure: the step that failed, with errno set. */
static enum step exec_program(const struct launch *l) {
    const struct process_options *o = l->options;
    setpgid(0, 0);
    /* A confined child skips getppid: it cannot see its parent, and dies with the guard if the parent dies. */
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) || (!o->confinement && getppid() != l->parent)) return STEP_PARENT;
    if (o->network >= 0 && setns(o->network, CLONE_NEWNET)) return STEP_NETWORK;
    if (o->confinement && confinement_enter(o->confinement)) return STEP_CONFINE;
    if (o->shares && hand_over(l->channel, open_family())) return STEP_CONFINE;
    if (o->directory && chdir(o->directory)) return STEP_DIRECTORY;
    if (process_set_descriptors(o->output, o->streams, o->pass)) return STEP_OUTPUT;
    reset_signals();
    if (is_watched(o) && hand_over(l->channel, syncs_install_filter(o->filesystem != NULL))) return STEP_SYNCS;
    if (o->confinement && (resources_set_for_node(false) || confinement_drop_capabilities())) return STEP_CONFINE;
    execve(l->program, (char *const *)(uintptr_t)o->argv, (char *const *)(uintptr_t)l->environment);
    return STEP_EXEC;
}

static int describe_failure(const struct launch *l, struct launch_failure r, struct error *e) {
    const char *program = l->options->argv[0], *why = strerror(r.error);
    switch (r.step) {
    case STEP_PARENT: return error_set(e, "%s: its parent process exited while it was being started", program);
    case STEP_NETWORK:
        return error_set(e, "%s: cannot enter its network namespace: %s; run it inside namespaces, or as root", program,
                         why);
    case STEP_CONFINE: return error_set(e, "%s: cannot confine it: %s; %s", program, why, confinement_advice(r.error));
    case STEP_DIRECTORY: return error_set(e, "%s: folder %s: %s", program, l->options->directory, why);
    case STEP_OUTPUT: return error_set(e, "%s: cannot set up its file descriptors: %s", program, why);
    case STEP_SYNCS:
        return error_set(
            e, "%s: cannot intercept its system calls (seccomp): %s; check that seccomp notification is allowed here",
            program, why);
    case STEP_EXEC: break;
    }
    return error_set(e, "%s: cannot execute it: %s", l->program,
                     confinement_exec_failure(l->options->confinement, l->program, r.error));
}

/* Reads the channel to its end, and returns 0 if exec succeeded. Starts to serve the listener that the child sends. */
static int await_exec(struct process *p, const struct launch *l, int channel, struct error *e) {
    for (;;) {
        struct launch_failure r;
        int fd; /* first the family, if there is one, and then the listener */
        ssize_t got = descriptors_receive(channel, &r, sizeof r, &fd, 1);
        if (got < 0) return error_set(e, "%s: %s", l->options->argv[0], strerror(errno));
        if (got == 0) return 0;
        if (fd < 0) {
            describe_failure(l, r, e);
            errno = r.error;
            return -1;
        }
        if (l->options->shares && p->family < 0)
            p->family = fd;
        else if (!(p->syncs = syncs_start(fd, l->options->filesystem, p, e)))
            return -1;
    }
}

/* Forks with all signals blocked, so that no handler of ours runs in the child. */
static pid_t fork_child(struct launch *l) {
    sigset_t all, old;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &old);
    l->parent = getpid();
    if (is_watched(l->options)) syncs_build_filter();
    pid_t pid = l->options->confinement ? confinement_fork(l->options->confinement) : fork();
    if (pid == 0) {
        struct launch_failure r = {.step = exec_program(l)};
        r.error = errno;
        _exit(send(l->channel, &r, sizeof r, MSG_NOSIGNAL) == (ssize_t)sizeof r ? 127 : 126);
    }
    int error = errno;
    pthread_sigmask(SIG_SETMASK, &old, NULL);
    errno = error;
    return pid;
}

static int launch_child(struct process *p, struct launch *l, struct error *e) {
    const struct process_options *o = l->options;
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends))
        return error_set(e, "%s: socketpair: %s", o->argv[0], strerror(errno));
    l->channel = fcntl(ends[1], F_DUPFD_CLOEXEC, SPARE_FD_MIN);
    close(ends[1]);
    p->pid = l->channel < 0 ? -1 : fork_child(l);
    if (l->channel >= 0) close(l->channel);
    int failed = p->pid < 0 ? error_set(e, "%s: cannot start it: %s", o->argv[0], strerror(errno))
                            : await_exec(p, l, ends[0], e);
    close(ends[0]);
    if (failed) return -1;
    pthread_mutex_lock(&p->exec_lock); /* waits until the exec is handled */
    pthread_mutex_unlock(&p->exec_lock);
    p->pidfd = (int)syscall(SYS_pidfd_open, p->pid, 0);
    return p->pidfd >= 0 ? 0 : error_set(e, "%s: pidfd_open: %s", p->name, strerror(errno));
}

struct process *process_start(const struct process_options *o, struct error *e) {
    struct launch l = {.options = o, .program = o->in_image ? xstrdup(o->in_image) : process_find(o->argv[0], e)};
    if (!l.program) return NULL;
    l.environment = environment_join(o->in_image ? (const char *const[]){NULL} : (const char *const *)environ, o->env);
    struct process *p = xcalloc(1, sizeof *p);
    *p = (struct process){.name = xstrdup(o->argv[0]),
                          .pidfd = -1,
                          .family = -1,
                          .patch_clock = o->patch_clock,
                          .on_exec = o->on_exec,
                          .ctx = o->ctx,
                          .exec_lock = PTHREAD_MUTEX_INITIALIZER};
    if (launch_child(p, &l, e)) {
        int error = errno;
        process_free(p);
        errno = error;
        p = NULL;
    } else {
        p->confinement = o->confinement; /* only now, so that a failed start kills no other process */
    }
    free(l.program);
    free(l.environment);
    return p;
}

pid_t process_spawn(const struct process_options *o, struct error *e) {
    assert(!is_watched(o));
    struct process *p = process_start(o, e);
    if (!p) return -1;
    pid_t pid = p->pid;
    p->pid = 0;
    process_free(p);
    return pid;
}

void process_free(struct process *p) {
    if (!p) return;
    if (p->pid > 0) process_kill(p);
    if (p->syncs) syncs_stop(p->syncs);
    if (p->pidfd >= 0) close(p->pidfd);
    if (p->family >= 0) close(p->family);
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
    d->sent |= syscall(SYS_pidfd_send_signal, folder, d->signal, NULL, 0) == 0;
}

static bool family_signal(const struct process *p, int signal) { /* returns whether any process was left */
    struct delivery d = {signal, false};
    each_process(p, deliver, &d);
    return d.sent;
}

static bool shares_confinement(const struct process *p) {
    return p->confinement && p->family >= 0;
}

/* Signals p's confinement, or else its process group. */
static void signal_all(const struct process *p, int signal) {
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
    struct stat st;
    int folder;
    if (shares_confinement(p)) {
        if (fstat(p->family, &st)) return;
        confinement_each_process(p->confinement, visit_if_member, &(struct family_walk){st.st_ino, 0, visit, ctx});
    } else if (p->confinement) {
        confinement_each_process(p->confinement, visit, ctx);
    } else if ((folder = open_process_folder(p->pid)) >= 0) {
        visit(ctx, folder, p->pid);
        close(folder);
    }
}

static void sleep_until(uint64_t time_ns) {
    struct timespec t = {(time_t)(time_ns / NS_PER_S), (long)(time_ns % NS_PER_S)};
    while (clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &t, NULL)) continue;
}

/* Signals the unpaused processes whose share is `percent`, or all unpaused ones for 0. */
static void signal_slowed_processes(int number, uint32_t percent) {
    for (uint32_t i = 0; i < slowed_count; i++)
        if (!slowed[i]->paused && (percent == 0 || slowed[i]->slow_percent == percent)) {
            signal_all(slowed[i], number);
            slowed[i]->slow_stops += number == SIGSTOP;
        }
}

/* Returns the smallest slow_percent above `percent` among the slowed processes, or 100 if there is none. */
static uint32_t next_slow_percent(uint32_t percent) {
    uint32_t next = 100;
    for (uint32_t i = 0; i < slowed_count; i++)
        if (slowed[i]->slow_percent > percent && slowed[i]->slow_percent < next) next = slowed[i]->slow_percent;
    return next;
}

static void *run_duty_cycle(void *unused) {
    uint64_t period_start_ns = monotonic_ns();
    pthread_mutex_lock(&slow_lock);
    while (slowed_count) {
        signal_slowed_processes(SIGCONT, 0);
        for (uint32_t at = next_slow_percent(0);; at = next_slow_percent(at)) {
            pthread_mutex_unlock(&slow_lock);
            sleep_until(period_start_ns + at * DUTY_CYCLE_NS / 100);
            pthread_mutex_lock(&slow_lock);
            if (at == 100) break;
            signal_slowed_processes(SIGSTOP, at);
        }
        period_start_ns += DUTY_CYCLE_NS;
        if (monotonic_ns() > period_start_ns + DUTY_CYCLE_NS)
            period_start_ns = monotonic_ns(); /* skip the missed periods */
    }
    pthread_mutex_unlock(&slow_lock);
    return unused;
}

/* 0 or 100 is full speed. */
static void slow_set_percent(struct process *p, uint32_t percent) {
    bool on = percent > 0 && percent < 100;
    pthread_mutex_lock(&slow_lock);
    uint32_t before = slowed_count;
    bool was_on = p->slow_percent != 0;
    for (uint32_t i = 0; i < slowed_count; i++)
        if (slowed[i] == p) slowed[i] = slowed[--slowed_count];
    p->slow_percent = on ? percent : 0;
    if (on) {
        assert(slowed_count < SLOWED_PROCESSES_MAX);
        slowed[slowed_count++] = p;
    }
    if (was_on && !on && !p->paused) signal_all(p, SIGCONT);
    bool last = before > 0 && slowed_count == 0;
    if (before == 0 && slowed_count == 1) {
        int failed = thread_start(&slow_thread, run_duty_cycle, NULL);
        assert(!failed);
    }
    pthread_mutex_unlock(&slow_lock);
    if (last) pthread_join(slow_thread, NULL);
}

/* Returns whether the process has exited; blocks if `wait`. Kills the other processes before reaping, while the group's
 * id cannot yet be reused. waitid also reports the stop at an exec, which is no exit. */
static bool reap_if_exited(struct process *p, bool wait) {
    if (p->ended) return true;
    siginfo_t info = {0};
    int got;
    do got = waitid(P_PID, (id_t)p->pid, &info, WEXITED | WNOWAIT | (wait ? 0 : WNOHANG));
    while ((got < 0 && errno == EINTR) || (got == 0 && wait && info.si_code == CLD_TRAPPED));
    if (got == 0 && (info.si_pid == 0 || info.si_code == CLD_TRAPPED)) return false;
    slow_set_percent(p, 0);
    signal_all(p, SIGKILL);
    struct rusage used = {0};
    pthread_mutex_lock(&p->exec_lock); /* or the tracer could wait for a process that we have reaped */
    while (wait4(p->pid, &p->status, 0, &used) < 0 && errno == EINTR) continue;
    pthread_mutex_unlock(&p->exec_lock);
    while (shares_confinement(p) && family_signal(p, SIGKILL))
        nanosleep(&(struct timespec){0, (long)STATE_POLL_NS}, NULL);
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
    signal_all(p, SIGKILL);
    if (!p->confinement) kill(p->pid, SIGKILL); /* it may have left its group */
}

bool process_kill(struct process *p) {
    if (reap_if_exited(p, false)) return false;
    process_begin_kill(p);
    return reap_if_exited(p, true);
}

/* Returns the fields of a /proc stat file from the state on, or NULL if the process or thread is gone. */
static const char *read_proc_stat(int folder, char *line, size_t line_size) {
    read_file_at(folder, "stat", line, line_size);
    const char *name_end = strrchr(line, ')');
    return name_end && name_end[1] ? name_end + 2 : NULL;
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

static void slow_set_paused(struct process *p, bool paused) {
    pthread_mutex_lock(&slow_lock);
    p->paused = paused;
    signal_all(p, paused ? SIGSTOP : SIGCONT);
    pthread_mutex_unlock(&slow_lock);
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
        nanosleep(&(struct timespec){0, (long)STATE_POLL_NS}, NULL);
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
    unsigned long long t[4] = {0};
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

uint64_t process_slow_stops(const struct process *p) {
    pthread_mutex_lock(&slow_lock);
    uint64_t stops = p->slow_stops;
    pthread_mutex_unlock(&slow_lock);
    return stops;
}
