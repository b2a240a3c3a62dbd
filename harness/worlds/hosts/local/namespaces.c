/*
 * Creates the namespaces with a chain of three processes: outer -> init -> inner. A single clone() creates init with
 * all its namespaces, so that either all of them exist or none, and the outer process is unchanged. init is process 1
 * of the new PID namespace: it reaps orphans and forwards signals to inner. When it exits, Linux kills all the others.
 *
 * A socket pair connects outer and init. init first reports whether the setup succeeded, and later inner's exit status
 * (process 1 cannot kill itself with a signal to pass that on). End of file tells each that the other has died.
 *
 * Without namespaces, a reaper takes the place of init. It adopts the orphans of the run, and kills them at the end.
 */
#include "harness/worlds/hosts/local/namespaces.h"

#include <errno.h>
#include <fcntl.h>
#include <net/if.h>
#include <netinet/in.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "nemesis/process/process.h"

#define NAMESPACE_FLAGS (CLONE_NEWNET | CLONE_NEWNS | CLONE_NEWPID)

struct setup_report { /* of one attempt; init sends it to outer */
    struct error error;
    bool was_created;      /* the namespaces were, but their setup failed */
    bool lacks_capability; /* a user namespace would give it */
};

static bool inside;
static struct error why_skipped; /* empty unless the process runs without namespaces */

bool namespaces_inside(void) {
    return inside;
}

const char *namespaces_skipped(void) {
    return *why_skipped.text ? why_skipped.text : nullptr;
}

static const int forwarded_signals[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2};

/* Blocks SIGCHLD and the forwarded signals, for sigwaitinfo. The inner process restores the mask `old`. */
static void block_signals(sigset_t *old, sigset_t *awaited) {
    sigemptyset(awaited);
    sigaddset(awaited, SIGCHLD);
    for (size_t i = 0; i < sizeof forwarded_signals / sizeof *forwarded_signals; i++)
        sigaddset(awaited, forwarded_signals[i]);
    sigprocmask(SIG_BLOCK, awaited, old);
}

/* Waits for `child` to exit and returns its status. Forwards the signals that other processes send. Signals from the
 * terminal already went to the whole foreground group, except SIGHUP, which only the session leader gets. Unless
 * `parent` is 0, kills the child when that process is no longer the caller's parent. */
static int wait_forwarding_signals(pid_t child, const sigset_t *awaited, pid_t parent) {
    for (;;) {
        if (parent && getppid() != parent) kill(child, SIGKILL);
        int status;
        pid_t ended;
        while ((ended = waitpid(-1, &status, WNOHANG)) > 0)
            if (ended == child) return status;
        siginfo_t info;
        int signal_number = sigwaitinfo(awaited, &info);
        if (signal_number <= 0 || signal_number == SIGCHLD) continue;
        if (info.si_code <= 0 || signal_number == SIGHUP) kill(child, signal_number);
    }
}

int namespaces_share_mounts(struct error *e) {
    if (mount("none", "/", nullptr, MS_REC | MS_SHARED, nullptr))
        return error_set(e, "cannot share mounts with the nodes: %s", strerror(errno));
    return 0;
}

static int set_up_namespaces(bool map, uid_t uid, gid_t gid, struct error *e) {
    if (map && user_namespace_map(uid, gid, 0))
        return error_set(e, "cannot map user %u to root in the user namespace: %s; %s", uid, strerror(errno),
                         confinement_advice(EPERM));
    int failed = mount("none", "/", nullptr, MS_REC | MS_PRIVATE, nullptr);
    if (failed && errno == EINVAL)
        return error_set(e, "the root directory of this process is not a mount point; before the chroot, make it one "
                            "(mount --bind DIR DIR)");
    if (failed)
        return error_set(e, "cannot make mounts private in the mount namespace: %s; %s", strerror(errno),
                         confinement_advice(EPERM));
    if (namespaces_share_mounts(e)) return -1;
    if (mount("proc", "/proc", "proc", MS_NOSUID | MS_NODEV | MS_NOEXEC, nullptr))
        return error_set(e,
                         "cannot mount /proc in the process namespace: %s; in Docker, which hides parts of /proc, add "
                         "--security-opt systempaths=unconfined",
                         strerror(errno));
    return 0;
}

/* CAP_SYS_ADMIN is enough to create a network namespace, but not to use it. The new one has only a loopback interface,
 * which is down, so clearing its flags changes nothing. */
static int try_network(struct error *e) {
    int fd = socket(AF_INET, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_RAW);
    bool refused = (fd < 0 || ioctl(fd, SIOCSIFFLAGS, &(struct ifreq){.ifr_name = "lo"})) && errno == EPERM;
    const char *missing = fd < 0 ? "NET_RAW" : "NET_ADMIN";
    if (fd >= 0) close(fd);
    if (!refused) return 0;
    return error_set(e, "cannot set up a network without CAP_%s; in Docker, add --cap-add %s", missing, missing);
}

/* Runs init, which forks the inner process. Returns only in the inner process. */
static void run_init(int channel, bool map, uid_t uid, gid_t gid, const sigset_t *old, const sigset_t *awaited) {
    struct setup_report r = {};
    char byte;
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    /* If outer died before the prctl, its end of the channel is closed by now. */
    if (recv(channel, &byte, 1, MSG_PEEK | MSG_DONTWAIT) == 0) _exit(1);
    signal(SIGCHLD, SIG_DFL);
    pid_t child = -1;
    int failed = set_up_namespaces(map, uid, gid, &r.error);
    r.lacks_capability = !failed && !map && try_network(&r.error);
    if (!failed && !r.lacks_capability && (child = fork()) < 0) error_set(&r.error, "fork: %s", strerror(errno));
    if (child == 0) { /* the child needs no PR_SET_PDEATHSIG: it dies with process 1 of its namespace */
        close(channel);
        sigprocmask(SIG_SETMASK, old, nullptr);
        return;
    }
    if (send(channel, &r, sizeof r, MSG_NOSIGNAL) < 0 || child < 0) _exit(1);
    int status = wait_forwarding_signals(child, awaited, 0);
    send(channel, &status, sizeof status, MSG_NOSIGNAL);
    _exit(0);
}

/* Exits with the same status or signal as the inner process. */
static _Noreturn void exit_like_inner(int status, const sigset_t *old) {
    if (WIFEXITED(status)) _exit(WEXITSTATUS(status));
    setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0}); /* the inner process has already dumped core */
    sigset_t unblocked = *old;
    sigdelset(&unblocked, WTERMSIG(status));
    signal(WTERMSIG(status), SIG_DFL);
    sigprocmask(SIG_SETMASK, &unblocked, nullptr);
    kill(getpid(), WTERMSIG(status));
    _exit(128 + WTERMSIG(status));
}

static int describe_clone_error(int error, struct error *e) {
    const char *advice = confinement_advice(error);
    if (error == ENOSPC)
        advice = "increase the sysctls user.max_user_namespaces, user.max_net_namespaces and user.max_pid_namespaces";
    return error_set(e, "cannot create namespaces: %s; %s", strerror(error), advice);
}

/* Like namespaces_enter. With `map`, it also creates a user namespace. */
static int try_entering(bool map, struct setup_report *r) {
    int channel[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, channel))
        return error_set(&r->error, "namespaces: socketpair: %s", strerror(errno));
    sigset_t old, awaited;
    block_signals(&old, &awaited);
    fflush(nullptr); /* otherwise the child would write buffered output again */
    uid_t uid = geteuid();
    gid_t gid = getegid();
    pid_t init = (pid_t)syscall(SYS_clone, (map ? CLONE_NEWUSER : 0) | NAMESPACE_FLAGS | SIGCHLD, nullptr, nullptr,
                                nullptr, nullptr);
    if (init == 0) {
        close(channel[0]);
        run_init(channel[1], map, uid, gid, &old, &awaited);
        inside = true;
        return 0;
    }

    int error = errno;
    close(channel[1]);
    if (init < 0) {
        describe_clone_error(error, &r->error);
        r->lacks_capability = error == EPERM;
    } else if (TEMP_FAILURE_RETRY(recv(channel[0], r, sizeof *r, 0)) != (ssize_t)sizeof *r) {
        error_set(&r->error, "the first process of the new namespaces died; try again");
    }
    if (r->error.text[0]) {
        if (init > 0) waitpid(init, nullptr, 0);
        close(channel[0]);
        sigprocmask(SIG_SETMASK, &old, nullptr);
        r->was_created = init > 0;
        return -1;
    }

    int status = wait_forwarding_signals(init, &awaited, 0), ended;
    if (recv(channel[0], &ended, sizeof ended, MSG_DONTWAIT) == (ssize_t)sizeof ended) status = ended;
    exit_like_inner(status, &old);
}

int namespaces_enter(struct error *e) {
    struct setup_report plain = {}, mapped = {};
    if (namespaces_skipped()) return error_set(e, "%s", namespaces_skipped());
    if (inside || try_entering(false, &plain) == 0) return 0;
    if (plain.lacks_capability && try_entering(true, &mapped) == 0) return 0;
    /* If only a capability for the network was missing, adding that is the smaller fix. */
    return error_set(e, "%s", plain.was_created || !plain.lacks_capability ? plain.error.text : mapped.error.text);
}

/* A child keeps its id until its parent has waited for it, so the signal cannot reach another process. */
static void kill_if_child(void *found, int folder, pid_t id) {
    char line[512];
    pid_t parent = 0;
    read_file_at(folder, "stat", line, sizeof line);
    const char *name_end = strrchr(line, ')');
    if (!name_end || sscanf(name_end, ") %*c %d", &parent) != 1 || parent != getpid()) return;
    if (waitpid(id, nullptr, WNOHANG) == 0 && kill(id, SIGKILL) == 0) waitpid(id, nullptr, 0);
    *(bool *)found = true;
}

/* Runs the reaper, which forks the inner process. Returns only in the inner process. */
static void run_reaper(pid_t outer, const sigset_t *old, const sigset_t *awaited) {
    pid_t reaper = getpid();
    prctl(PR_SET_PDEATHSIG, SIGCHLD); /* only ends the wait for a signal */
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    pid_t child = fork();
    if (child == 0 && (prctl(PR_SET_PDEATHSIG, SIGKILL) || getppid() != reaper)) _exit(1);
    if (child == 0) return;
    if (child < 0) {
        perror("harrow: fork");
        _exit(255);
    }

    setpgid(0, 0); /* so that it outlives a SIGKILL to harrow's process group */
    int status = wait_forwarding_signals(child, awaited, outer);
    for (bool found = true; found;) { /* the children of each one become the reaper's */
        found = false;
        visit_numbered_folders(open("/proc", O_RDONLY | O_DIRECTORY | O_CLOEXEC), 1, kill_if_child, &found);
    }
    exit_like_inner(status, old);
}

int namespaces_enter_or_skip(struct error *e) {
    struct error why;
    if (namespaces_skipped() || namespaces_enter(&why) == 0) return 0;

    sigset_t old, awaited;
    block_signals(&old, &awaited);
    fflush(nullptr);
    pid_t outer = getpid(), reaper = fork();
    if (reaper > 0) exit_like_inner(wait_forwarding_signals(reaper, &awaited, 0), &old);
    if (reaper == 0) run_reaper(outer, &old, &awaited);

    int error = errno;
    sigprocmask(SIG_SETMASK, &old, nullptr);
    if (reaper < 0) return error_set(e, "cannot start a process: %s; increase `ulimit -u`", strerror(error));
    why_skipped = why;
    return confinement_drop_capabilities() ? error_set(e, "cannot drop capabilities: %s", strerror(errno)) : 0;
}

const char *namespaces_unavailable(void) {
    static struct error why;
    if (inside) return nullptr;
    int channel[2];
    if (pipe2(channel, O_CLOEXEC)) return "cannot create namespaces: too many open files; increase `ulimit -n`";
    fflush(nullptr);
    pid_t pid = fork();
    if (pid == 0) {
        struct error e = {};
        if (namespaces_enter(&e) == 0) _exit(0); /* the inner process; init and outer then exit too */
        _exit(write(channel[1], &e, sizeof e) == (ssize_t)sizeof e ? 1 : 2);
    }
    close(channel[1]);
    int status = -1;
    if (pid < 0) error_set(&why, "cannot create namespaces: fork: %s; increase `ulimit -u`", strerror(errno));
    if (pid > 0) waitpid(pid, &status, 0);
    if (pid > 0 && status != 0 && read(channel[0], &why, sizeof why) != (ssize_t)sizeof why)
        error_set(&why, "the process that creates the namespaces died; try again");
    close(channel[0]);
    return status == 0 ? nullptr : why.text;
}
