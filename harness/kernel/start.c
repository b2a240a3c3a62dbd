/*
 * Starts a program so that it sees the same surroundings in each run: environment, limits, process ids, host name and
 * memory addresses.
 */
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <sys/personality.h>
#include <sys/prctl.h>
#include <sys/ptrace.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/resources.h"
#include "harness/kernel/internal.h"
#include "nemesis/process/users.h"

#define SECCOMP_ADVICE "use --world local; in Docker, simulated time needs --security-opt seccomp=unconfined"
#define PERSONALITY_STEP "personality"
#define CONFINE_STEP "confinement"

#define PROBE_SLEEP_S 3600

static const char *exec_program(const struct kernel *k, uint8_t host, const struct kernel_program *p) {
    const struct confinement *confinement = confinement_container(kernel_confinement(k, host), p->container);
    sigset_t none;
    sigemptyset(&none);
    for (int i = 1; i < NSIG; i++) signal(i, SIG_DFL);
    sigprocmask(SIG_SETMASK, &none, nullptr);
    if (setns(k->network.endpoint[host], CLONE_NEWNET) || confinement_enter(confinement)) return CONFINE_STEP;
    if (chdir(p->directory)) return "chdir";
    if (p->read_only && confinement_protect_files()) return "making its files read-only";
    if (process_set_descriptors(p->output, p->streams, p->control ? *p->control : -1)) return "descriptors";
    if (p->stdin_open && process_keep_stdin_open()) return "stdin";
    if (p->is_main) confinement_link_output(confinement);
    if (resources_set_for_node(true)) return "setrlimit";
    if (personality(ADDR_NO_RANDOMIZE) < 0) return PERSONALITY_STEP;
    if (confinement_drop_capabilities()) return "dropping capabilities";
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)) return "prctl";
    if (confinement_emulates_users(confinement) && users_install_filter(true)) return "seccomp";
    if (confinement_groups(confinement).count && users_trace_getgroups()) return "seccomp";
    if (filter_install()) return "seccomp";
    execve(p->path, (char *const *)(uintptr_t)p->argv, (char *const *)(uintptr_t)p->environment);
    return "exec";
}

/* A child that cannot start sends this to its parent. */
struct start_failure {
    const char *step; /* a constant, which has the same address in the parent */
    int error;
};

/* Waits until it is traced, and then executes the program. */
static _Noreturn void run_child(struct kernel *k, uint8_t host, const struct kernel_program *p, int channel) {
    setpgid(0, 0); /* leaves harrow's process group, which Ctrl-C and `timeout` signal as a whole */
    if (recv(channel, &(char){}, 1, 0) != 1) _exit(1);
    struct start_failure failure = {exec_program(k, host, p)};
    failure.error = errno;
    _exit(send(channel, &failure, sizeof failure, MSG_NOSIGNAL) < 0 ? 2 : 1);
}

/* Starts a program under ptrace and returns it. On failure, returns NULL and sets e. */
static struct program *start_program(struct kernel *k, uint8_t host, const struct kernel_program *p, struct error *e) {
    struct confinement *confinement = confinement_container(kernel_confinement(k, host), p->container);
    int channel[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, channel)) {
        error_set(e, "%s: socketpair: %s", p->path, strerror(errno));
        return nullptr;
    }
    confinement_show(confinement, p->path);
    pid_t pid = (p->is_init ? confinement_fork_init : confinement_fork)(confinement);
    if (pid == 0) run_child(k, host, p, channel[1]);
    if (pid < 0 || ptrace(PTRACE_SEIZE, pid, nullptr, TRACE_OPTIONS)) {
        error_set(e, "%s: cannot trace it: %s; allow ptrace (CAP_SYS_PTRACE), or " SECCOMP_ADVICE, p->path,
                  strerror(errno));
        if (pid > 0) kill(pid, SIGKILL), waitpid(pid, nullptr, __WALL);
        close(channel[0]);
        close(channel[1]);
        return nullptr;
    }
    struct program *started = program_add(k, pid, host);
    struct stat log;
    started->number = p->number;
    started->container = p->container;
    started->is_init = p->is_init;
    started->needs_watching = p->stdin_open; /* a read of it blocks */
    if (fstat(p->streams ? p->streams[2] : p->output, &log) == 0 && S_ISREG(log.st_mode)) {
        started->log.device = log.st_dev;
        started->log.inode = log.st_ino;
    }
    send(channel[0], "", 1, MSG_NOSIGNAL);
    close(channel[1]);
    bool executed = program_await_exec(thread_add(started, pid));
    struct start_failure failure;
    bool failed = recv(channel[0], &failure, sizeof failure, MSG_DONTWAIT) == (ssize_t)sizeof failure;
    close(channel[0]);
    if (!executed) {
        const char *why = !failed ? ""
                          : strcmp(failure.step, "exec") == 0
                              ? confinement_exec_failure(confinement, p->directory, p->path, failure.error)
                              : strerror(failure.error);
        const char *fix = !failed                                       ? ""
                          : strcmp(failure.step, CONFINE_STEP) == 0     ? confinement_advice(failure.error)
                          : strcmp(failure.step, PERSONALITY_STEP) == 0 ? SECCOMP_ADVICE
                                                                        : "";
        error_set(e, "cannot start %s: %s: %s%s%s", p->path, failed ? failure.step : "it died", why, *fix ? "; " : "",
                  fix);
        errno = failed ? failure.error : ESRCH;
        return nullptr;
    }
    host_note_event(k, host);
    kernel_hash_add(k, hash_mix(k->now_ns, host));
    trace(k, "%s started: %s", host_name(k, host).text, p->path);
    return started;
}

int kernel_start(struct kernel *k, uint8_t host, const struct kernel_program *p, struct error *e) {
    assert(!k->tracer->main[host][p->number] && !is_caller_host(k, host));
    watchdog_on_start(k);
    inodes_set_disk(k->inodes, host, p->disk);
    const struct program *started = start_program(k, host, p, e);
    if (started) k->tracer->main[host][p->number] = started->pid;
    return started ? 0 : -1;
}

int kernel_start_tool(struct kernel *k, uint8_t host, const struct kernel_program *p, int *status, struct error *e) {
    int pair[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair))
        return error_set(e, "%s: socketpair: %s", p->path, strerror(errno));
    struct program *started = start_program(k, real_host(k, host), p, e);
    if (!started) {
        close(pair[0]);
        close(pair[1]);
        return -1;
    }
    started->is_tool = true;
    started->is_observer = host == KERNEL_OBSERVER;
    host = started->host;
    /* On a node, it ends with the first program that runs there, from its own number on. */
    while (kernel_is_running(k, host) && !k->tracer->main[host][started->number]) started->number++;
    *status = pair[0];
    started->status_fd = pair[1];
    return started->pid;
}

struct probe {
    struct kernel *k;
    struct error why;
    bool over;
};

static void on_sleep_exit(void *ctx, uint8_t host, uint8_t number, int status) {
    struct probe *t = ctx;
    t->over = true;
    if (status != 0 || kernel_now(t->k) / NS_PER_S != PROBE_SLEEP_S)
        error_set(&t->why, "a program that sleeps for an hour ended after %lu simulated seconds with status %d",
                  kernel_now(t->k) / NS_PER_S, WEXITSTATUS(status));
}

/* Tests this machine with a program that sleeps for an hour. */
const char *kernel_unavailable(void) {
    static const char *const argv[] = {"sleep", "3600", nullptr}, *const environment[] = {nullptr};
    static struct probe t;
    struct kernel_program sleeper = {"/bin/sleep", argv, environment, "/", .output = STDERR_FILENO};
    struct kernel_events events = {.ctx = &t, .on_exit = on_sleep_exit};
    t = (struct probe){};
    t.k = kernel_new(&(struct kernel_options){.hosts = 1, .folder = "", .events = &events}, &t.why);
    if (t.k && kernel_start(t.k, 0, &sleeper, &t.why) == 0) kernel_run(t.k, 2 * PROBE_SLEEP_S * NS_PER_S, &t.over);
    kernel_free(t.k);
    return t.why.text[0] ? t.why.text : nullptr;
}
