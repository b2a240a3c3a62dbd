/*
 * Creates the namespaces with a chain of three processes: outer -> init -> inner. A single clone() creates init with
 * all its namespaces, so that either all of them exist or none, and the outer process is unchanged. init is process 1
 * of the new PID namespace: it reaps orphans and forwards signals to inner. When it exits, Linux kills all the others.
 *
 * A socket pair connects outer and init. init first reports whether the setup succeeded, and later inner's exit status
 * (process 1 cannot kill itself with a signal to pass that on). End of file tells each that the other has died.
 */
#include "harness/worlds/hosts/local/namespaces.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "nemesis/process/confinement.h"

#define NAMESPACE_FLAGS (CLONE_NEWNET | CLONE_NEWNS | CLONE_NEWPID)

static bool inside;

bool namespaces_inside(void) {
    return inside;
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
 * terminal already went to the whole foreground group, except SIGHUP, which only the session leader gets. */
static int wait_forwarding_signals(pid_t child, const sigset_t *awaited) {
    for (;;) {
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

/* Returns advice for a user who lacks privileges. Root lacks them only in a container. */
static const char *privilege_advice(uid_t uid) {
    return uid == 0 ? "root lacks the necessary privileges here; run the container with more (docker run --privileged)"
                    : "run harrow as root";
}

int namespaces_share_mounts(struct error *e) {
    if (mount("none", "/", NULL, MS_REC | MS_SHARED, NULL))
        return error_set(e, "cannot share mounts with the nodes: %s", strerror(errno));
    return 0;
}

static int set_up_namespaces(bool map, uid_t uid, gid_t gid, struct error *e) {
    if (map && user_namespace_map(uid, gid, 0))
        return error_set(e, "cannot map user %u to root in the user namespace: %s; %s", uid, strerror(errno),
                         privilege_advice(uid));
    int failed = mount("none", "/", NULL, MS_REC | MS_PRIVATE, NULL);
    if (failed && errno == EINVAL)
        return error_set(e, "the root directory of this process is not a mount point; before the chroot, make it one "
                            "(mount --bind DIR DIR)");
    if (failed)
        return error_set(
            e,
            "cannot make mounts private in the mount namespace: %s; if AppArmor restricts user namespaces, set the "
            "sysctl kernel.apparmor_restrict_unprivileged_userns=0; otherwise run harrow as root",
            strerror(errno));
    if (namespaces_share_mounts(e)) return -1;
    if (mount("proc", "/proc", "proc", MS_NOSUID | MS_NODEV | MS_NOEXEC, NULL))
        return error_set(e,
                         "cannot mount /proc in the process namespace: %s; in a container, run harrow with an unmasked "
                         "/proc (docker --security-opt systempaths=unconfined) or privileged",
                         strerror(errno));
    return 0;
}

/* Runs init, which forks the inner process. Returns only in the inner process. */
static void run_init(int channel, bool map, uid_t uid, gid_t gid, const sigset_t *old, const sigset_t *awaited) {
    struct error e = {{0}};
    char byte;
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    /* If outer died before the prctl, its end of the channel is closed by now. */
    if (recv(channel, &byte, 1, MSG_PEEK | MSG_DONTWAIT) == 0) _exit(1);
    signal(SIGCHLD, SIG_DFL);
    pid_t child = -1;
    if (set_up_namespaces(map, uid, gid, &e) == 0 && (child = fork()) < 0) error_set(&e, "fork: %s", strerror(errno));
    if (child == 0) { /* the child needs no PR_SET_PDEATHSIG: it dies with process 1 of its namespace */
        close(channel);
        sigprocmask(SIG_SETMASK, old, NULL);
        return;
    }
    if (send(channel, &e, sizeof e, MSG_NOSIGNAL) < 0 || child < 0) _exit(1);
    int status = wait_forwarding_signals(child, awaited);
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
    sigprocmask(SIG_SETMASK, &unblocked, NULL);
    kill(getpid(), WTERMSIG(status));
    _exit(128 + WTERMSIG(status));
}

static int clone_init(bool *map) {
    pid_t pid = (pid_t)syscall(SYS_clone, NAMESPACE_FLAGS | SIGCHLD, NULL, NULL, NULL, NULL);
    if (pid >= 0 || errno != EPERM) return pid;
    *map = true;
    return (pid_t)syscall(SYS_clone, CLONE_NEWUSER | NAMESPACE_FLAGS | SIGCHLD, NULL, NULL, NULL, NULL);
}

static int describe_clone_error(int error, struct error *e) {
    const char *advice = privilege_advice(geteuid());
    if (error == EPERM && geteuid() != 0)
        advice = "allow user namespaces (sysctl kernel.unprivileged_userns_clone=1; in a container: CAP_SYS_ADMIN, or "
                 "a seccomp profile that allows unshare), or run harrow as root";
    if (error == ENOSPC)
        advice = "increase the sysctls user.max_user_namespaces, user.max_net_namespaces and user.max_pid_namespaces";
    return error_set(e, "cannot create namespaces: %s; %s", strerror(error), advice);
}

int namespaces_enter(struct error *e) {
    if (inside) return 0;
    int channel[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, channel))
        return error_set(e, "namespaces: socketpair: %s", strerror(errno));
    sigset_t old, awaited;
    block_signals(&old, &awaited);
    fflush(NULL); /* otherwise the child would write buffered output again */
    uid_t uid = geteuid();
    gid_t gid = getegid();
    bool map = false;
    pid_t init = clone_init(&map);
    if (init == 0) {
        close(channel[0]);
        run_init(channel[1], map, uid, gid, &old, &awaited);
        inside = true;
        return 0;
    }
    int error = errno;
    close(channel[1]);
    struct error report = {{0}};
    if (init < 0) {
        describe_clone_error(error, &report);
    } else if (TEMP_FAILURE_RETRY(recv(channel[0], &report, sizeof report, 0)) != (ssize_t)sizeof report) {
        error_set(&report, "the first process of the new namespaces died; try again");
    }
    if (report.text[0]) {
        if (init > 0) waitpid(init, NULL, 0);
        close(channel[0]);
        sigprocmask(SIG_SETMASK, &old, NULL);
        return error_set(e, "%s", report.text);
    }
    int status = wait_forwarding_signals(init, &awaited), ended;
    if (recv(channel[0], &ended, sizeof ended, MSG_DONTWAIT) == (ssize_t)sizeof ended) status = ended;
    exit_like_inner(status, &old);
}

const char *namespaces_unavailable(void) {
    static struct error why;
    if (inside) return NULL;
    int channel[2];
    if (pipe2(channel, O_CLOEXEC)) return "cannot create namespaces: too many open files; increase `ulimit -n`";
    fflush(NULL);
    pid_t pid = fork();
    if (pid == 0) {
        struct error e = {{0}};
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
    return status == 0 ? NULL : why.text;
}
