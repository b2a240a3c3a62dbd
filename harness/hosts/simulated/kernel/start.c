/*
 * Starts a program so that it sees the same surroundings in each run: environment, limits, process ids, host name,
 * memory addresses, and the files below the caller's folder.
 *
 * All programs share one confinement, which lives as long as the simulation.
 */
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/personality.h>
#include <sys/prctl.h>
#include <sys/ptrace.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "harness/hosts/simulated/kernel/internal.h"
#include "nemesis/process/process.h"

#define HOST_NAME "harrow"
#define STACK_BYTES ((rlim_t)8 << 20)
#define OPEN_FILES_MAX ((rlim_t)65536)

int namespaces_prepare(struct kernel *k, struct error *e) {
    if (!arch_supported) return error_set(e, "programs in simulated time need an x86-64 processor");
    if (filters_prepare(e)) return -1;
    if (unshare(CLONE_NEWNET))
        return error_set(e, "cannot create a network namespace: %s; run harrow as root, or allow user namespaces",
                         strerror(errno));
    k->confinement = confinement_new(HOST_NAME, e);
    return k->confinement ? 0 : -1;
}

/* Writes `text` to the file `prefix`.`suffix`, and mounts that over `target`. */
static int replace_file(const char *target, const char *prefix, const char *suffix, const char *text) {
    char path[640];
    snprintf(path, sizeof path, "%s.%s", prefix, suffix);
    FILE *file = fopen(path, "w");
    if (!file) return -1;
    bool written = fputs(text, file) != EOF;
    return fclose(file) || !written || mount(path, target, NULL, MS_BIND, NULL);
}

/* Replaces /etc/hosts with the names of the simulated hosts: n1, n2 and so on. */
static int replace_hosts_file(const struct kernel *k, const char *prefix) {
    char text[32 * (KERNEL_HOSTS_MAX + 1)] = "127.0.0.1 localhost " HOST_NAME "\n", address[16];
    for (uint8_t i = 0; i < k->options.hosts - k->options.callers; i++) {
        kernel_address(i, address);
        snprintf(text + strlen(text), sizeof text - strlen(text), "%s n%u\n", address, i + 1u);
    }
    return access("/etc/hosts", F_OK) ? 0 : replace_file("/etc/hosts", prefix, "hosts", text);
}

static int set_resource_limit(int what, rlim_t most) {
    struct rlimit r;
    if (getrlimit((__rlimit_resource_t)what, &r)) return -1;
    if (r.rlim_max > most) r.rlim_max = most;
    r.rlim_cur = r.rlim_max;
    return setrlimit((__rlimit_resource_t)what, &r);
}

static const char *exec_program(const struct kernel *k, const struct kernel_program *p, const char *prefix) {
    sigset_t none;
    sigemptyset(&none);
    for (int i = 1; i < NSIG; i++) signal(i, SIG_DFL);
    sigprocmask(SIG_SETMASK, &none, NULL);
    umask(022);
    if (confinement_enter(k->confinement)) return "setns";
    if (unshare(CLONE_NEWNS)) return "unshare";
    if (replace_hosts_file(k, prefix)) return "mount /etc/hosts";
    if (chdir(p->directory)) return "chdir";
    if (process_set_descriptors(p->output, p->streams, -1)) return "descriptors";
    if (set_resource_limit(RLIMIT_NOFILE, OPEN_FILES_MAX) || set_resource_limit(RLIMIT_STACK, STACK_BYTES) ||
        set_resource_limit(RLIMIT_CORE, 0))
        return "setrlimit";
    if (personality(ADDR_NO_RANDOMIZE) < 0) return "personality";
    if (confinement_drop_capabilities()) return "dropping capabilities";
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)) return "prctl";
    if (filter_install()) return "seccomp";
    execve(p->path, (char *const *)(uintptr_t)p->argv, (char *const *)(uintptr_t)p->environment);
    return "exec";
}

/* A child that cannot start sends this to its parent. */
struct start_failure {
    int error;
    char step[32];
};

/* Forks into the programs' PID namespace. The child waits until it is traced. */
static pid_t fork_child(struct kernel *k, const struct kernel_program *p, const char *prefix, int channel[2]) {
    pid_t pid = confinement_fork(k->confinement);
    if (pid == 0) {
        char byte;
        struct start_failure failure = {0};
        setpgid(0, 0); /* leaves harrow's process group, which Ctrl-C and `timeout` signal as a whole */
        if (recv(channel[1], &byte, 1, 0) != 1) _exit(1);
        const char *step = exec_program(k, p, prefix);
        failure.error = errno;
        snprintf(failure.step, sizeof failure.step, "%s", step);
        _exit(send(channel[1], &failure, sizeof failure, MSG_NOSIGNAL) < 0 ? 2 : 1);
    }
    return pid;
}

/* Starts a program under ptrace and returns it. On failure, returns NULL and sets e. */
static struct program *start_program(struct kernel *k, uint8_t host, const struct kernel_program *p, struct error *e) {
    char prefix[600];
    int channel[2];
    snprintf(prefix, sizeof prefix, "%s/host%u", k->options.folder, host + 1u);
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, channel)) {
        error_set(e, "%s: socketpair: %s", p->path, strerror(errno));
        return NULL;
    }
    pid_t pid = fork_child(k, p, prefix, channel);
    if (pid < 0 || ptrace(PTRACE_SEIZE, pid, NULL, TRACE_OPTIONS)) {
        error_set(e, "%s: cannot trace it: %s; allow ptrace (CAP_SYS_PTRACE)", p->path, strerror(errno));
        if (pid > 0) kill(pid, SIGKILL), waitpid(pid, NULL, __WALL);
        close(channel[0]);
        close(channel[1]);
        return NULL;
    }
    struct program *started = program_add(k, pid, host);
    send(channel[0], "", 1, MSG_NOSIGNAL);
    close(channel[1]);
    bool executed = program_await_exec(thread_add(started, pid));
    struct start_failure failure;
    bool failed = recv(channel[0], &failure, sizeof failure, MSG_DONTWAIT) == (ssize_t)sizeof failure;
    close(channel[0]);
    if (!executed) {
        error_set(e, "cannot start %s: %s: %s", p->path, failed ? failure.step : "it died",
                  failed ? strerror(failure.error) : "");
        errno = failed ? failure.error : ESRCH;
        return NULL;
    }
    host_request_poll(k, host);
    kernel_hash_add(k, hash_mix(k->now_ns, host));
    trace(k, "%s started: %s", host_name(k, host).text, p->path);
    return started;
}

int kernel_start(struct kernel *k, uint8_t host, const struct kernel_program *p, struct error *e) {
    assert(!k->hosts[host].main && !is_caller_host(k, host));
    const struct program *started = start_program(k, host, p, e);
    if (started) k->hosts[host].main = started->pid;
    return started ? 0 : -1;
}

int kernel_start_tool(struct kernel *k, uint8_t host, const struct kernel_program *p, int *status, struct error *e) {
    int pair[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair))
        return error_set(e, "%s: socketpair: %s", p->path, strerror(errno));
    struct program *started = start_program(k, host, p, e);
    if (!started) {
        close(pair[0]);
        close(pair[1]);
        return -1;
    }
    *status = pair[0];
    started->status_fd = pair[1];
    return started->pid;
}
