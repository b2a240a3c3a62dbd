/* Runs the guard of a confinement, sends it requests, and moves programs into its namespaces. The guard is cloned from
 * a multithreaded process, so guard_run must not allocate memory or take locks. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/capability.h>
#include <linux/filter.h>
#include <linux/magic.h>
#include <linux/openat2.h>
#include <linux/seccomp.h>
#include <sched.h>
#include <seccomp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/program.h"
#include "nemesis/process/confinement_internal.h"

#define NAMESPACE_FLAGS (CLONE_NEWPID | CLONE_NEWNS | CLONE_NEWUTS | CLONE_NEWIPC)
#define CHANNEL_FD 0                 /* in the guard */
#define WAIT_FOR_PIDFD ((idtype_t)3) /* P_PIDFD, which older C libraries lack */
#define STAT_FLAGS 9                 /* the number of a field in proc_pid_stat(5) */
#define THREAD_IS_EXITING 4u         /* PF_EXITING in Linux's include/linux/sched.h */

/* Programs may own files, change their user (also in a user namespace of their own), and use the run's own processes,
 * memory and network. */
static const int kept_capabilities[] = {CAP_CHOWN,    CAP_DAC_OVERRIDE, CAP_FOWNER,           CAP_FSETID,    CAP_LEASE,
                                        CAP_SETUID,   CAP_SETGID,       CAP_SETPCAP,          CAP_SETFCAP,   CAP_KILL,
                                        CAP_IPC_LOCK, CAP_NET_RAW,      CAP_NET_BIND_SERVICE, CAP_SYS_CHROOT};

static pid_t fork_inside(const struct confinement *c);

/* Programs can read the command line of process 1, and harrow's must not change a run. If its last byte is not NUL,
 * Linux shows only its first word. */
static void hide_command_line(void) {
    static const char name[] = "init";
    char part[4096];
    size_t size = 0;
    int file = open("/proc/self/cmdline", O_RDONLY | O_CLOEXEC);
    for (ssize_t got; (got = read(file, part, sizeof part)) > 0;) size += (size_t)got;
    close(file);
    if (size <= sizeof name) return;
    memcpy(program_invocation_name, name, sizeof name);
    program_invocation_name[size - 1] = ' ';
}

static void serve_requests(const struct confinement_view *view, const int hidden[COVERED_FOLDERS]) {
    struct guard_request q;
    while (recv(CHANNEL_FD, &q, sizeof q, 0) == (ssize_t)sizeof q) {
        switch (q.kind) {
        case GUARD_SIGNAL: kill(-1, q.number); break;
        case GUARD_SHOW:
            if (!view) mount_hidden_entry(hidden[q.number], private_folders[q.number], q.name);
            break;
        case GUARD_COPY:
            if (!view) run_file_copy(hidden[q.number], q.name);
            break;
        case GUARD_PROVIDE:
            if (view) mounts_provide(view, hidden, &(struct confinement_mount){q.real, q.name, q.read_only});
            break;
        case GUARD_LEAVE_PROC: mounts_leave_proc(); break;
        case GUARD_AWAIT_EXITS: wait(nullptr); break; /* with SIGCHLD ignored, it returns when no child is left */
        case GUARD_ANSWER: send(CHANNEL_FD, "", 1, MSG_NOSIGNAL); break;
        }
    }
}

/* The guard reaps orphans by ignoring SIGCHLD. It closes all descriptors, so that it keeps no socket or disk open. */
static _Noreturn void guard_run(const struct confinement_options *o, int channel) {
    struct setup_result r = {};
    int hidden[COVERED_FOLDERS] = {};
    sigset_t all;
    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, nullptr);
    signal(SIGCHLD, SIG_IGN);
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    umask(0);
    if (o->network >= 0 && setns(o->network, CLONE_NEWNET)) record_failure(&r, "their network");
    /* Docker lets every user listen on any port. The setting belongs to the node's network namespace. */
    if (!r.error && o->view && o->network >= 0) proc_file_write("/proc/sys/net/ipv4/ip_unprivileged_port_start", "0");
    if (dup2(channel, CHANNEL_FD) < 0) _exit(1);
    close_descriptors_from(CHANNEL_FD + 1, false);
    if (!r.error && mounts_prepare(o, hidden, &r) == 0) hide_command_line();
    /* Sending fails if the parent died before the prctl. */
    if (send(CHANNEL_FD, &r, sizeof r, MSG_NOSIGNAL) >= 0 && !r.error) serve_requests(o->view, hidden);
    _exit(1);
}

static int start_guard(struct confinement *c, struct setup_result *r) {
    const struct confinement *first = c->first;
    int channel[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, channel)) return record_failure(r, "a socket pair");
    c->channel = channel[0];
    c->guard = (pid_t)syscall(SYS_clone, NAMESPACE_FLAGS | SIGCHLD, nullptr, nullptr, nullptr, nullptr);
    if (c->guard == 0)
        guard_run(&(struct confinement_options){first->host_name, first->hosts, first->network, c->view,
                                                first->needs_dns, first->resolver_options},
                  channel[1]);
    if (c->guard > 0) errno = ESRCH; /* the default error, used if the guard dies without a report */
    record_failure(r, "their namespaces");
    close(channel[1]);
    while (c->guard > 0 && recv(c->channel, r, sizeof *r, 0) < 0 && errno == EINTR) continue;
    return r->error ? -1 : 0;
}

static int open_namespaces(struct confinement *c, struct setup_result *r) {
    static const char *const links[HANDLES] = {[OWN_PIDS] = "ns/pid", [PIDS] = "ns/pid",   [IPC] = "ns/ipc",
                                               [HOST] = "ns/uts",     [MOUNTS] = "ns/mnt", [ROOT] = "root",
                                               [FOLDER] = "cwd"};
    for (int i = 0; i < HANDLES; i++) {
        char path[64];
        snprintf(path, sizeof path, "/proc/%d/%s", i == OWN_PIDS ? getpid() : c->guard, links[i]);
        c->handles[i] = open(path, (i >= ROOT ? O_PATH : O_RDONLY) | O_CLOEXEC);
        if (c->handles[i] < 0) return record_failure(r, path);
    }

    struct stat proc;
    if (fstatat(c->handles[ROOT], "proc", &proc, 0)) return record_failure(r, "/proc");
    c->guard_proc = proc.st_dev;
    return 0;
}

/* The container that boots first in a sandbox gives its IPC namespace to all later ones. */
static int join_sandbox(struct confinement *c, struct setup_result *r) {
    struct confinement *first = c->first;
    if (!c->view || !c->view->sandbox) return 0;
    if (c->view->sandbox_number == first->sandbox_number)
        return dup3(first->sandbox_ipc, c->handles[IPC], O_CLOEXEC) < 0 ? record_failure(r, "their IPC") : 0;

    int ipc = fcntl(c->handles[IPC], F_DUPFD_CLOEXEC, 0);
    if (ipc < 0) return record_failure(r, "their IPC");
    if (first->sandbox_number) close(first->sandbox_ipc);
    first->sandbox_number = c->view->sandbox_number;
    first->sandbox_ipc = ipc;
    confinement_free(first->pause);
    first->pause = nullptr;
    return 0;
}

void guard_send(const struct confinement *c, const struct guard_request *q) {
    while (send(c->channel, q, sizeof *q, MSG_NOSIGNAL) < 0 && errno == EINTR) continue;
}

void guard_await(const struct confinement *c) {
    char byte;
    guard_send(c, &(struct guard_request){.kind = GUARD_ANSWER});
    while (recv(c->channel, &byte, 1, 0) < 0 && errno == EINTR) continue;
}

const char *confinement_advice(int error) {
    return error == ENOSPC ? "increase the sysctls user.max_user_namespaces and the other user.max_*_namespaces"
                           : "in Docker, add --security-opt seccomp=unconfined --security-opt apparmor=unconfined "
                             "--security-opt systempaths=unconfined; elsewhere, allow user namespaces (sysctl "
                             "kernel.apparmor_restrict_unprivileged_userns=0 or kernel.unprivileged_userns_clone=1)";
}

static int enter_files(const struct confinement *c) {
    return setns(c->handles[MOUNTS], 0) || fchdir(c->handles[ROOT]) || chroot(".") ? -1 : fchdir(c->handles[FOLDER]);
}

/* A /proc lists the PID namespace of the process that has mounted it, so a helper in that namespace does it. */
static int join_pause(struct confinement *c, struct error *e) {
    struct confinement *first = c->first;
    if (!first->pause) first->pause = confinement_new(&(struct confinement_options){"pause", "", first->network}, e);
    if (!first->pause) return -1;
    guard_send(c, &(struct guard_request){.kind = GUARD_LEAVE_PROC});
    guard_await(c);

    c->shares_pids = dup3(first->pause->handles[PIDS], c->handles[PIDS], O_CLOEXEC) >= 0;
    pid_t helper = c->shares_pids ? fork_inside(c) : -1;
    if (helper == 0) _exit(enter_files(c) || mounts_make_proc(&(struct setup_result){}) ? errno : 0);
    int status = W_EXITCODE(errno, 0);
    while (helper > 0 && waitpid(helper, &status, 0) < 0 && errno == EINTR) continue;
    return status ? error_set(e, "cannot share the pod's process ids: %s", strerror(WEXITSTATUS(status))) : 0;
}

static void forget_guard(struct confinement *c) {
    c->guard = 0;
    c->shares_pids = false;
    c->channel = c->init = -1;
    for (int i = 0; i < HANDLES; i++) c->handles[i] = -1;
}

static int boot(struct confinement *c, struct error *e) {
    struct setup_result r = {};
    if (start_guard(c, &r) || open_namespaces(c, &r) || join_sandbox(c, &r)) {
        bool has_cure = r.error == EPERM || r.error == ENOSPC;
        return error_set(e, "cannot confine the nodes: cannot set up %s: %s%s%s", r.subject, strerror(r.error),
                         has_cure ? "; " : "", has_cure ? confinement_advice(r.error) : "");
    }
    for (size_t i = 0; i < c->shown_count; i++) guard_send(c, &c->shown[i]);
    if (c->shown_count) guard_await(c);
    return c->view && c->view->shares_pids ? join_pause(c, e) : 0;
}

/* Closes the handles first, so that the namespaces end with the guard. */
static void shut_down(struct confinement *c) {
    for (int i = 0; i < HANDLES; i++)
        if (c->handles[i] >= 0) close(c->handles[i]);
    if (c->channel >= 0) close(c->channel);
    if (c->guard > 0) kill(c->guard, SIGKILL);
    if (c->init >= 0) {
        while (waitid(WAIT_FOR_PIDFD, (id_t)c->init, &(siginfo_t){}, WEXITED | __WALL) && errno == EINTR) continue;
        close(c->init);
    }
    while (c->guard > 0 && waitpid(c->guard, nullptr, __WALL) < 0 && errno == EINTR) continue;
    forget_guard(c);
}

struct confinement *confinement_new(const struct confinement_options *o, struct error *e) {
    struct confinement *c = xmalloc(sizeof *c);
    *c = (struct confinement){.host_name = xstrdup(o->host_name), .hosts = xstrdup(o->hosts), .network = o->network};
    c->needs_dns = o->needs_dns;
    c->resolver_options = xstrdup(o->resolver_options ? o->resolver_options : "");
    c->first = c->containers[0] = c;
    pthread_mutex_init(&c->lock, nullptr);
    forget_guard(c);
    if (boot(c, e) == 0) return c;
    confinement_free(c);
    return nullptr;
}

struct confinement *confinement_add_container(struct confinement *c, uint8_t number) {
    assert(c->first == c && number < PROGRAMS_MAX);
    if (c->containers[number]) return c->containers[number];
    struct confinement *added = xcalloc(1, sizeof *added);
    added->first = c;
    pthread_mutex_init(&added->lock, nullptr);
    forget_guard(added);

    pthread_mutex_lock(&c->lock);
    added->shown = xcalloc(c->shown_count + 1, sizeof *c->shown);
    for (size_t i = 0; i < c->shown_count; i++)
        if (c->shown[i].kind != GUARD_PROVIDE) added->shown[added->shown_count++] = c->shown[i];
    pthread_mutex_unlock(&c->lock);
    return c->containers[number] = added;
}

struct confinement *confinement_container(struct confinement *c, uint8_t number) {
    return c->containers[number];
}

void confinement_stop_containers(struct confinement *c) {
    for (size_t i = 1; i < PROGRAMS_MAX; i++) {
        struct confinement *other = c->containers[i];
        if (!other) continue;
        pthread_mutex_lock(&other->lock);
        shut_down(other);
        other->view = nullptr;
        pthread_mutex_unlock(&other->lock);
    }
}

int confinement_reboot(struct confinement *c, struct error *e) {
    pthread_mutex_lock(&c->lock);
    shut_down(c);
    c->reboots++;
    int failed = boot(c, e);
    pthread_mutex_unlock(&c->lock);
    return failed;
}

uint32_t confinement_reboots(const struct confinement *c) {
    return c->reboots;
}

const char *confinement_hosts(const struct confinement *c) {
    return c->hosts;
}

/* Writes to the guard's file in memory. That is no longer mounted if somebody has replaced the machine's own file. */
int confinement_set_hosts(struct confinement *c, const char *hosts, struct error *e) {
    free(c->hosts);
    c->hosts = xstrdup(hosts);

    struct open_how how = {.flags = O_WRONLY | O_NONBLOCK | O_CLOEXEC, .resolve = RESOLVE_IN_ROOT};
    int fd;
    do fd = (int)syscall(SYS_openat2, c->handles[ROOT], "/etc/hosts", &how, sizeof how);
    while (fd < 0 && errno == EAGAIN);
    if (fd < 0) return errno == ENOENT ? 0 : error_set(e, "cannot open its /etc/hosts: %s", strerror(errno));

    struct statfs mounted;
    bool is_written = fstatfs(fd, &mounted) == 0 && mounted.f_type == TMPFS_MAGIC && ftruncate(fd, 0) == 0 &&
                      write(fd, hosts, strlen(hosts)) == (ssize_t)strlen(hosts);
    close(fd);
    return is_written ? 0 : error_set(e, "cannot write its /etc/hosts; does a mount cover that file?");
}

void confinement_free(struct confinement *c) {
    if (!c) return;
    for (size_t i = 1; i < PROGRAMS_MAX; i++) confinement_free(c->containers[i]);
    if (c->sandbox_number) close(c->sandbox_ipc);
    shut_down(c);
    confinement_free(c->pause);
    free(c->shown);
    free(c->hosts);
    free(c->resolver_options);
    free(c->host_name);
    free(c);
}

void confinement_signal(struct confinement *c, int signal) {
    pthread_mutex_lock(&c->lock);
    guard_send(c, &(struct guard_request){.kind = GUARD_SIGNAL, .number = signal});
    pthread_mutex_unlock(&c->lock);
}

void confinement_await(struct confinement *c, bool exits) {
    pthread_mutex_lock(&c->lock);
    if (exits) guard_send(c, &(struct guard_request){.kind = GUARD_AWAIT_EXITS});
    guard_await(c);
    pthread_mutex_unlock(&c->lock);
}

const char *confinement_exec_failure(const struct confinement *c, const char *directory, const char *program,
                                     int error) {
    if (!c || (!c->view && *program == '/')) return program_exec_failure(program, error);
    char *path = xformat("/proc/%d/root/%s/%s", c->guard, directory && *program != '/' ? directory : "", program);
    const char *why = program_exec_failure(path, error);
    if (!c->view && error == ENOENT && access(path, F_OK)) {
        static thread_local struct error missing;
        error_set(&missing, "No such file: %s%s%s; for a file in your own directory, give an absolute path",
                  directory ? directory : "", directory ? "/" : "", program + (strncmp(program, "./", 2) ? 0 : 2));
        why = missing.text;
    }
    free(path);
    return why;
}

int confinement_open_folder(const struct confinement *c, const char *path) {
    return openat(c->handles[ROOT], path + 1, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

/* Linux has openat2 since 5.6. Images need 5.11, and without one, links lead to the same files for everybody. */
int confinement_open_linked_folder(const struct confinement *c, const char *path) {
    struct open_how how = {.flags = O_RDONLY | O_DIRECTORY | O_CLOEXEC, .resolve = RESOLVE_IN_ROOT};
    if (!c->view) return confinement_open_folder(c, path);
    int folder;
    do folder = (int)syscall(SYS_openat2, c->handles[ROOT], path, &how, sizeof how);
    while (folder < 0 && errno == EAGAIN); /* something was mounted or renamed meanwhile */
    return folder;
}

void visit_numbered_folders(int parent, long first, folder_visitor *visit, void *ctx) {
    DIR *d = parent < 0 ? nullptr : fdopendir(parent);
    if (!d) return;
    for (const struct dirent *entry; (entry = readdir(d));) {
        long number = strtol(entry->d_name, nullptr, 10);
        int folder = number < first ? -1 : openat(dirfd(d), entry->d_name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        if (folder < 0) continue;
        visit(ctx, folder, (pid_t)number);
        close(folder);
    }
    closedir(d);
}

void confinement_each_visible(const struct confinement *c, folder_visitor *visit, void *ctx) {
    struct stat st;
    int proc = confinement_open_folder(c, "/proc");
    bool lists_guard = proc < 0 || c->shares_pids || fstat(proc, &st) || st.st_dev == c->guard_proc;
    visit_numbered_folders(proc, lists_guard ? 2 : 1, visit, ctx);
}

int confinement_family(const struct confinement *c) {
    return c->shares_pids ? c->handles[HOST] : -1;
}

void confinement_each_process(const struct confinement *c, folder_visitor *visit, void *ctx) {
    family_each(c, confinement_family(c), visit, ctx);
}

static pid_t fork_inside(const struct confinement *c) {
    pid_t pid = setns(c->handles[PIDS], 0) ? -1 : fork();
    if (pid == 0) return 0;
    int error = errno;
    setns(c->handles[OWN_PIDS], 0);
    errno = error == ENOMEM && confinement_init_has_ended(c) ? ESRCH : error; /* see pid_namespaces(7) */
    return pid;
}

pid_t confinement_fork(struct confinement *c) {
    pthread_mutex_lock(&c->lock); /* another thread may be rebooting it */
    pid_t pid = fork_inside(c);
    if (pid != 0) pthread_mutex_unlock(&c->lock);
    return pid;
}

/* Only a process within the guard's PID namespace can create one below it. So a helper clones the init as its own
 * sibling, and exits with 0 or an errno value. Returns only in the init, which sends the id that harrow sees. */
static void clone_init(int channel) {
    long pid = syscall(SYS_clone, CLONE_NEWPID | CLONE_PARENT | SIGCHLD, nullptr, nullptr, nullptr, nullptr);
    if (pid != 0) _exit(pid < 0 ? errno : 0);
    char id[16] = "";
    if (readlink("/proc/self", id, sizeof id - 1) < 0 || write(channel, id, sizeof id) < 0) _exit(1);
}

/* Returns the id of the helper's init, whose namespace later programs then join, or -1 with errno set. */
static pid_t adopt_init(struct confinement *c, pid_t helper, int channel) {
    char id[16] = "", path[48];
    int status = 0;
    while (waitpid(helper, &status, 0) < 0 && errno == EINTR) continue;
    while (status == 0 && read(channel, id, sizeof id) < 0 && errno == EINTR) continue;
    errno = WEXITSTATUS(status) ? WEXITSTATUS(status) : ESRCH;
    if (!*id) return -1;

    pid_t pid = atoi(id);
    snprintf(path, sizeof path, "/proc/%d/ns/pid", pid);
    int pids = open(path, O_RDONLY | O_CLOEXEC);
    c->init = pids < 0 ? -1 : (int)syscall(SYS_pidfd_open, pid, 0);
    if (c->init >= 0) {
        close(c->handles[PIDS]);
        c->handles[PIDS] = pids;
        return pid;
    }

    int error = errno;
    if (pids >= 0) close(pids);
    kill(pid, SIGKILL);
    waitpid(pid, nullptr, 0);
    errno = error;
    return -1;
}

pid_t confinement_fork_init(struct confinement *c) {
    assert(c->init < 0);
    int channel[2];
    if (pipe2(channel, O_CLOEXEC)) return -1;
    pthread_mutex_lock(&c->lock);
    guard_send(c, &(struct guard_request){.kind = GUARD_LEAVE_PROC});
    guard_await(c);

    pid_t pid = fork_inside(c);
    if (pid == 0) clone_init(channel[1]);
    close(channel[1]);
    if (pid > 0) pid = adopt_init(c, pid, channel[0]);
    close(channel[0]);
    if (pid != 0) pthread_mutex_unlock(&c->lock);
    return pid;
}

static void note_live_thread(void *has_ended, int folder, pid_t id) {
    char line[1024];
    read_file_at(folder, "stat", line, sizeof line);
    const char *name_end = strrchr(line, ')');
    if (name_end && !(stat_field(name_end, STAT_FLAGS) & THREAD_IS_EXITING)) *(bool *)has_ended = false;
}

bool confinement_init_has_ended(const struct confinement *c) {
    bool has_ended = c->init >= 0;
    if (has_ended) visit_numbered_folders(confinement_open_folder(c, "/proc/1/task"), 1, note_live_thread, &has_ended);
    return has_ended;
}

/* The user namespace knows only one id, so Linux would call each other one invalid. An ordinary user gets EPERM. This
 * filter is not from libseccomp, which allocates memory and cannot compare one argument with two values. */
static int forbid_other_ids(struct user_ids own) {
    static const struct {
        int call;
        uint32_t first, last; /* the arguments that are ids */
    } calls[] = {{SCMP_SYS(setuid), 0, 0},   {SCMP_SYS(setgid), 0, 0},    {SCMP_SYS(setreuid), 0, 1},
                 {SCMP_SYS(setregid), 0, 1}, {SCMP_SYS(setresuid), 0, 2}, {SCMP_SYS(setresgid), 0, 2},
                 {SCMP_SYS(chown), 1, 2},    {SCMP_SYS(lchown), 1, 2},    {SCMP_SYS(fchown), 1, 2},
                 {SCMP_SYS(fchownat), 2, 3}};
    const struct sock_filter allow = BPF_STMT(BPF_RET, SECCOMP_RET_ALLOW);
    struct sock_filter code[BPF_MAXINSNS] = {LOAD(arch), IF_EQUAL(seccomp_arch_native(), 1, 0), allow};
    unsigned short size = 3;
    for (size_t i = 0; i < sizeof calls / sizeof *calls; i++)
        for (uint32_t arg = calls[i].first; arg <= calls[i].last; arg++) {
            const struct sock_filter test[] = {LOAD(nr),
                                               IF_EQUAL((uint32_t)calls[i].call, 0, 5),
                                               LOAD(args[arg]),
                                               IF_EQUAL(own.uid, 3, 0),
                                               IF_EQUAL(own.gid, 2, 0),
                                               IF_EQUAL(UINT32_MAX, 1, 0), /* leaves the id as it is */
                                               BPF_STMT(BPF_RET, SECCOMP_RET_ERRNO | EPERM)};
            memcpy(code + size, test, sizeof test);
            size += sizeof test / sizeof *test;
        }
    code[size++] = allow;
    return (int)syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, 0, &(struct sock_fprog){size, code});
}

/* Linux lets a process open /proc/1/fd/1 only if it is in the same user namespace as the init, or above it. */
static int join_user_of_init(void) {
    int users = open("/proc/1/ns/user", O_RDONLY | O_CLOEXEC);
    int failed = users < 0 ? -1 : setns(users, CLONE_NEWUSER);
    if (users >= 0) close(users);
    return failed;
}

int confinement_enter(const struct confinement *c) {
    if (setns(c->handles[IPC], 0) || setns(c->handles[HOST], 0) || enter_files(c)) return -1;
    if (getpid() == 1 && mounts_make_proc(&(struct setup_result){})) return -1;
    if (!c->user.uid && !c->user.gid) return 0;
    if (c->init >= 0 && join_user_of_init() == 0) return forbid_other_ids(c->user);
    struct user_ids own = {geteuid(), getegid()};
    if (unshare(CLONE_NEWUSER) || proc_file_write("/proc/self/setgroups", "deny")) return -1;
    return users_map("self", c->user, own) ? -1 : forbid_other_ids(c->user);
}

void confinement_link_output(const struct confinement *c) {
    for (int fd = STDOUT_FILENO; c->view && getpid() != 1 && fd <= STDERR_FILENO; fd++) {
        char link[32], own[48];
        snprintf(link, sizeof link, "/proc/1/fd/%d", fd);
        snprintf(own, sizeof own, "/proc/%d/fd/%d", getpid(), fd);
        unlink(link);
        if (symlink(own, link)) return;
    }
}

void confinement_run_as(struct confinement *c, struct user_ids user) {
    c->user = user;
}

void confinement_set_groups(struct confinement *c, const struct user_groups *groups) {
    c->groups = *groups;
}

struct user_groups confinement_groups(const struct confinement *c) {
    return c ? c->groups : (struct user_groups){};
}

bool confinement_emulates_users(const struct confinement *c) {
    return c && c->view && !c->user.uid && !c->user.gid;
}

static void note_process(void *is_empty, int folder, pid_t id) {
    *(bool *)is_empty = false;
}

bool confinement_is_empty(const struct confinement *c) {
    bool is_empty = true;
    confinement_each_process(c, note_process, &is_empty);
    return is_empty || confinement_init_has_ended(c);
}

int confinement_use_view(struct confinement *c, const struct confinement_view *view, struct error *e) {
    c->view = view;
    return confinement_reboot(c, e);
}

const struct confinement_view *confinement_view(const struct confinement *c) {
    return c->view;
}

bool confinement_is_mounted(const struct confinement *c, const char *path) {
    for (size_t i = 0; c->view && i < c->view->mounts_count; i++)
        if (path_is_within(path, c->view->mounts[i].target)) return true;
    return false;
}

ino_t confinement_uts_namespace(const struct confinement *c) {
    struct stat st;
    return fstat(c->handles[HOST], &st) ? 0 : st.st_ino;
}

void confinement_rename(struct confinement *c, const char *host_name) {
    free(c->host_name);
    c->host_name = xstrdup(host_name);
}

const char *confinement_host_name(const struct confinement *c) {
    return c->first->host_name;
}

int confinement_drop_capabilities(void) {
    uint64_t kept = 0;
    for (size_t i = 0; i < sizeof kept_capabilities / sizeof *kept_capabilities; i++)
        kept |= UINT64_C(1) << kept_capabilities[i];
    /* Shrink the bounding set. If that fails (no CAP_SETPCAP), set no_new_privs, so that exec grants nothing. */
    for (int i = 0; i < 64 && prctl(PR_CAPBSET_READ, i, 0, 0, 0) >= 0; i++)
        if (!(kept >> i & 1) && prctl(PR_CAPBSET_DROP, i, 0, 0, 0) && prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)) return -1;
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3];
    if (syscall(SYS_capget, &header, sets)) return -1;
    for (size_t i = 0; i < _LINUX_CAPABILITY_U32S_3; i++) {
        uint32_t mask = (uint32_t)(kept >> 32 * i);
        sets[i].effective &= mask;
        sets[i].permitted &= mask;
        sets[i].inheritable &= mask;
    }
    return (int)syscall(SYS_capset, &header, sets);
}

const char *confinement_unavailable(void) {
    static struct error why;
    struct confinement *c = confinement_new(&(struct confinement_options){"trial", "", -1}, &why);
    const char *answer = c ? nullptr : why.text;
    confinement_free(c);
    return answer;
}
