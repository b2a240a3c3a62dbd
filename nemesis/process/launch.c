/* Starts a child process. harrow has threads, so the child may make only async-signal-safe calls between fork and exec,
 * and all allocation happens before. The child sends errors, and the seccomp listener for its syncs and execs, over a
 * socket pair. End of file on that socket means that exec succeeded. */
#include "nemesis/process/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/program.h"
#include "base/resources.h"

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

char *process_find(const char *name, struct error *e) {
    if (strchr(name, '/')) return xstrdup(name);
    char *found = program_find(name);
    if (!found) error_set(e, "%s: there is no such program in PATH; install it, or give its full path", name);
    char *folder = found && *found != '/' ? getcwd(nullptr, 0) : nullptr;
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

/* Restores the default signal actions and mask. Setting SIG_IGN first discards any signal that was sent to harrow's
 * process group before this child got its own group. */
static void reset_signals(void) {
    struct sigaction ignore = {.sa_handler = SIG_IGN}, plain = {.sa_handler = SIG_DFL};
    for (int i = 1; i < NSIG; i++) { /* fails harmlessly for SIGKILL and SIGSTOP */
        sigaction(i, &ignore, nullptr);
        sigaction(i, &plain, nullptr);
    }
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, nullptr);
}

static bool is_watched(const struct process_options *o) {
    return o->watch_syncs || o->patch_clock || o->on_exec || o->emulates_users || o->groups.count;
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
    if (o->read_only && (!o->confinement || confinement_protect_files())) return STEP_CONFINE;
    if (process_set_descriptors(o->output, o->streams, o->pass)) return STEP_OUTPUT;
    if (o->stdin_open && process_keep_stdin_open()) return STEP_OUTPUT;
    if (o->is_main && o->confinement) confinement_link_output(o->confinement);
    reset_signals();
    if (is_watched(o) && hand_over(l->channel, syncs_install_filter(o))) return STEP_SYNCS;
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
    case STEP_DIRECTORY: return error_set(e, "%s: directory %s: %s", program, l->options->directory, why);
    case STEP_OUTPUT: return error_set(e, "%s: cannot set up its file descriptors: %s", program, why);
    case STEP_SYNCS:
        return error_set(
            e, "%s: cannot intercept its system calls (seccomp): %s; check that seccomp notification is allowed here",
            program, why);
    case STEP_EXEC: break;
    }
    return error_set(e, "%s: cannot execute it: %s", l->program,
                     confinement_exec_failure(l->options->confinement, l->options->directory, l->program, r.error));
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
    struct confinement *c = l->options->confinement;
    pid_t pid = !c ? fork() : l->options->is_init ? confinement_fork_init(c) : confinement_fork(c);
    if (pid == 0) {
        struct launch_failure r = {.step = exec_program(l)};
        r.error = errno;
        _exit(send(l->channel, &r, sizeof r, MSG_NOSIGNAL) == (ssize_t)sizeof r ? 127 : 126);
    }
    int error = errno;
    pthread_sigmask(SIG_SETMASK, &old, nullptr);
    errno = error;
    return pid;
}

static int launch_child(struct process *p, struct launch *l, struct error *e) {
    const struct process_options *o = l->options;
    int ends[2], family = o->is_main && o->confinement ? confinement_family(o->confinement) : -1;
    if (family >= 0 && (p->family = fcntl(family, F_DUPFD_CLOEXEC, 0)) < 0)
        return error_set(e, "%s: fcntl: %s", o->argv[0], strerror(errno));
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
    if (!l.program) return nullptr;
    l.environment =
        environment_join(o->in_image ? (const char *const[]){nullptr} : (const char *const *)environ, o->env);
    struct process *p = xcalloc(1, sizeof *p);
    *p = (struct process){.name = xstrdup(o->argv[0]),
                          .pidfd = -1,
                          .groups = o->groups,
                          .family = -1,
                          .is_init = o->is_init,
                          .patch_clock = o->patch_clock,
                          .on_exec = o->on_exec,
                          .ctx = o->ctx,
                          .children.lock = PTHREAD_MUTEX_INITIALIZER,
                          .exec_lock = PTHREAD_MUTEX_INITIALIZER};
    if (launch_child(p, &l, e)) {
        int error = errno;
        process_free(p);
        errno = error;
        p = nullptr;
    } else {
        pthread_mutex_lock(&p->children.lock);
        p->confinement = o->confinement; /* only now, so that a failed start kills no other process */
        pthread_mutex_unlock(&p->children.lock);
    }
    free(l.program);
    free(l.environment);
    return p;
}

pid_t process_spawn(const struct process_options *o, struct error *e) {
    assert(!o->filesystem && !o->on_exec);
    struct process *p = process_start(o, e);
    if (!p) return -1;
    pid_t pid = p->pid;
    if (p->syncs) {
        pthread_mutex_lock(&p->children.lock);
        p->confinement = nullptr; /* the thread may outlive it */
        pthread_mutex_unlock(&p->children.lock);
        syncs_detach(p->syncs);
    } else {
        p->pid = 0;
        process_free(p);
    }
    return pid;
}
