/*
 * Starts the guard (process 1 of the namespaces), prepares its mounts, and drops the capabilities of programs. The
 * guard is cloned from a multithreaded process, so it must not allocate memory or take locks.
 */
#include "nemesis/process/confinement.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/capability.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "nemesis/process/internal.h"

#define NAMESPACE_FLAGS (CLONE_NEWPID | CLONE_NEWNS | CLONE_NEWUTS | CLONE_NEWIPC)
#define MOUNT_LIST_BYTES_MAX (4u << 20) /* enough for about 30,000 mounts */

#ifndef SYS_mount_setattr /* the number is the same on every architecture */
#define SYS_mount_setattr 442
#endif

/* Programs may own files, change their user (also in a user namespace of their own), and use the run's own processes,
 * memory and network. */
static const int kept_capabilities[] = {CAP_CHOWN,    CAP_DAC_OVERRIDE, CAP_FOWNER,           CAP_FSETID,    CAP_LEASE,
                                        CAP_SETUID,   CAP_SETGID,       CAP_SETPCAP,          CAP_SETFCAP,   CAP_KILL,
                                        CAP_IPC_LOCK, CAP_NET_RAW,      CAP_NET_BIND_SERVICE, CAP_SYS_CHROOT};
static const char *const harmless_devices[] = {"/dev/null", "/dev/zero", "/dev/full", "/dev/random", "/dev/urandom"};
/* Services that change the machine for any client with user id 0: systemctl, timedatectl, udevadm, chronyc. */
static const char *const service_sockets[] = {"/run/dbus/system_bus_socket", "/run/systemd/private", "/run/initctl",
                                              "/run/udev/control", "/run/chrony/chronyd.sock"};

/* Indexes of descriptors: the caller's PID namespace, and the guard's namespaces, root and working folder. */
enum handle { OWN_PIDS, PIDS, IPC, HOST, MOUNTS, ROOT, FOLDER, HANDLES };

struct confinement {
    pid_t guard;
    int handles[HANDLES];
};

struct setup_result {
    int error;         /* 0: the guard is ready */
    char subject[320]; /* what could not be set up */
};

static int record_failure(struct setup_result *r, const char *subject) {
    r->error = errno;
    snprintf(r->subject, sizeof r->subject, "%s", subject);
    return -1;
}

/* Changes the flags of one mount and keeps the others. statfs and mount use the same flag values. */
static int change_mount_flags(const char *path, uint64_t set, uint64_t clear) {
    struct statfs st;
    if (statfs(path, &st)) return -1;
    uint64_t flags = (uint64_t)st.f_flags & (MS_RDONLY | MS_NOSUID | MS_NODEV | MS_NOEXEC);
    return mount(NULL, path, NULL, MS_REMOUNT | MS_BIND | ((flags | set) & ~clear), NULL);
}

/* Copies the fifth field of a line of mountinfo, and decodes its \ooo escapes. */
static void read_mount_point(const char *line, char out[PATH_MAX]) {
    size_t size = 0;
    for (int words = 0; words < 4 && *line; line++) words += *line == ' ';
    while (*line && *line != ' ' && size < PATH_MAX - 1) {
        bool escaped = *line == '\\' && strspn(line + 1, "01234567") >= 3;
        out[size++] = escaped ? (char)((line[1] & 7) << 6 | (line[2] & 7) << 3 | (line[3] & 7)) : *line;
        line += escaped ? 4 : 1;
    }
    out[size] = 0;
}

/* Changes the mounts at and below `top` one by one, for Linux before 5.12. Skips hidden or unreachable mounts. */
static int change_mounts_one_by_one(const char *top, uint64_t set, uint64_t clear) {
    static char list[MOUNT_LIST_BYTES_MAX];
    size_t size = 0, top_size = strcmp(top, "/") ? strlen(top) : 0;
    int file = open("/proc/self/mountinfo", O_RDONLY | O_CLOEXEC);
    if (file < 0) return -1;
    ssize_t got;
    while ((got = read(file, list + size, sizeof list - 1 - size)) > 0) size += (size_t)got;
    close(file);
    if (size == sizeof list - 1) errno = EFBIG;
    if (got < 0 || size == sizeof list - 1) return -1;
    list[size] = 0;
    for (const char *line = list; *line; line += strcspn(line, "\n") + 1) {
        char path[PATH_MAX];
        read_mount_point(line, path);
        if (strncmp(path, top, top_size) || (path[top_size] && path[top_size] != '/')) continue;
        if (change_mount_flags(path, set, clear) && errno != ENOENT && errno != EACCES && errno != EINVAL &&
            errno != ENOTCONN)
            return -1;
    }
    return 0;
}

/* Sets and clears MS_RDONLY and MS_NODEV on a mount and all mounts below it. mount_setattr uses the same values. */
static int change_mount_tree(const char *path, uint64_t set, uint64_t clear, struct setup_result *r) {
    const uint64_t attributes[4] = {set, clear};
    if (syscall(SYS_mount_setattr, AT_FDCWD, path, AT_RECURSIVE, attributes, sizeof attributes) == 0) return 0;
    return change_mounts_one_by_one(path, set, clear) ? record_failure(r, path) : 0;
}

/* Makes `path` a mount of its own, and changes it and all mounts below it. Does nothing if the path is missing. */
static int remount(const char *path, uint64_t set, uint64_t clear, struct setup_result *r) {
    if (mount(path, path, NULL, MS_BIND | MS_REC, NULL)) return errno == ENOENT ? 0 : record_failure(r, path);
    return change_mount_tree(path, set, clear, r);
}

/* Returns whether an entry of /proc belongs to the kernel. The folders of processes, and links into them, must stay
 * writable. */
static bool is_kernel_entry(const struct dirent64 *entry) {
    char first = entry->d_name[0];
    return entry->d_type != DT_LNK && first != '.' && (first < '0' || first > '9');
}

static int protect_proc(struct setup_result *r) {
    if (mount("proc", "/proc", "proc", MS_NOSUID | MS_NODEV | MS_NOEXEC, NULL)) return record_failure(r, "/proc");
    int proc = open("/proc", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (proc < 0) return record_failure(r, "/proc");
    _Alignas(struct dirent64) char entries[4096];
    ssize_t size;
    while ((size = getdents64(proc, entries, sizeof entries)) > 0) {
        for (ssize_t at = 0; at < size;) {
            const struct dirent64 *entry = (const void *)(entries + at);
            char path[sizeof r->subject];
            at += entry->d_reclen;
            snprintf(path, sizeof path, "/proc/%s", entry->d_name);
            if (is_kernel_entry(entry) && remount(path, MS_RDONLY, 0, r)) return -1;
        }
    }
    return size < 0 ? record_failure(r, "/proc") : 0;
}

/* Device files can be anywhere, so all mounts get MS_NODEV. /dev/shm stays writable, since a run's folder may be there.
 * Programs get their own pseudo-terminals. */
static int protect_devices(struct setup_result *r) {
    if (change_mount_tree("/", MS_NODEV, 0, r) || remount("/dev", 0, 0, r) || remount("/dev/shm", 0, 0, r)) return -1;
    if (change_mount_flags("/dev", MS_RDONLY, 0)) return record_failure(r, "/dev");
    for (size_t i = 0; i < sizeof harmless_devices / sizeof *harmless_devices; i++)
        if (remount(harmless_devices[i], MS_RDONLY, MS_NODEV, r)) return -1;
    if (mount("devpts", "/dev/pts", "devpts", MS_NOSUID | MS_NOEXEC, "newinstance,ptmxmode=0666") == 0)
        mount("/dev/pts/ptmx", "/dev/ptmx", NULL, MS_BIND, NULL);
    return 0;
}

static int hide_services(struct setup_result *r) {
    for (size_t i = 0; i < sizeof service_sockets / sizeof *service_sockets; i++) {
        const char *path = service_sockets[i];
        if (access(path, F_OK)) continue;
        if (mount("/dev/null", path, NULL, MS_BIND, NULL)) return record_failure(r, path);
        if (change_mount_tree(path, MS_NODEV, 0, r)) return -1;
    }
    return 0;
}

static int prepare_namespaces(const char *host_name, struct setup_result *r) {
    if (mount("none", "/", NULL, MS_REC | MS_SLAVE, NULL)) return record_failure(r, "/");
    if (host_name && sethostname(host_name, strlen(host_name))) return record_failure(r, "the host name");
    return protect_proc(r) || remount("/sys", MS_RDONLY, 0, r) || protect_devices(r) || hide_services(r) ? -1 : 0;
}

/* The guard reaps orphans by ignoring SIGCHLD. It closes all descriptors, so that it keeps no socket or disk open. */
static _Noreturn void run_guard(const char *host_name, int channel) {
    struct setup_result r = {0};
    sigset_t all;
    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, NULL);
    signal(SIGCHLD, SIG_IGN);
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    prepare_namespaces(host_name, &r);
    /* The write fails if the parent died before the prctl. */
    if (write(channel, &r, sizeof r) < 0 || r.error) _exit(1);
    process_close_descriptors();
    for (;;) pause();
}

static int start_guard(struct confinement *c, const char *host_name, struct setup_result *r) {
    int channel[2];
    if (pipe2(channel, O_CLOEXEC)) return record_failure(r, "a pipe");
    c->guard = (pid_t)syscall(SYS_clone, NAMESPACE_FLAGS | SIGCHLD, NULL, NULL, NULL, NULL);
    if (c->guard == 0) {
        close(channel[0]);
        run_guard(host_name, channel[1]);
    }
    if (c->guard > 0) errno = ESRCH; /* the default error, used if the guard dies without a report */
    record_failure(r, "their namespaces");
    close(channel[1]);
    while (c->guard > 0 && read(channel[0], r, sizeof *r) < 0 && errno == EINTR) continue;
    close(channel[0]);
    return r->error ? -1 : 0;
}

static int open_namespaces(struct confinement *c, struct setup_result *r) {
    static const char *const links[HANDLES] = {
        [OWN_PIDS] = "ns/pid", [PIDS] = "ns/pid", [IPC] = "ns/ipc", [HOST] = "ns/uts",
        [MOUNTS] = "ns/mnt",   [ROOT] = "root",   [FOLDER] = "cwd"};
    for (int i = 0; i < HANDLES; i++) {
        char path[64];
        snprintf(path, sizeof path, "/proc/%d/%s", i == OWN_PIDS ? getpid() : c->guard, links[i]);
        c->handles[i] = open(path, (i >= ROOT ? O_PATH : O_RDONLY) | O_CLOEXEC);
        if (c->handles[i] < 0) return record_failure(r, path);
    }
    return 0;
}

struct confinement *confinement_new(const char *host_name, struct error *e) {
    struct confinement *c = xcalloc(1, sizeof *c);
    struct setup_result r = {0};
    for (int i = 0; i < HANDLES; i++) c->handles[i] = -1;
    if (start_guard(c, host_name, &r) == 0 && open_namespaces(c, &r) == 0) return c;
    const char *advice = r.error == EPERM ? "; run harrow as root, and in a container with --privileged" : "";
    error_set(e, "cannot confine the nodes: cannot set up %s: %s%s", r.subject, strerror(r.error), advice);
    confinement_free(c);
    return NULL;
}

void confinement_free(struct confinement *c) {
    if (!c) return;
    if (c->guard > 0) {
        kill(c->guard, SIGKILL);
        while (waitpid(c->guard, NULL, __WALL) < 0 && errno == EINTR) continue;
    }
    for (int i = 0; i < HANDLES; i++)
        if (c->handles[i] >= 0) close(c->handles[i]);
    free(c);
}

pid_t confinement_fork(const struct confinement *c) {
    if (setns(c->handles[PIDS], 0)) return -1;
    pid_t pid = fork();
    int error = errno;
    if (pid != 0) setns(c->handles[OWN_PIDS], 0);
    errno = error;
    return pid;
}

int confinement_enter(const struct confinement *c) {
    if (setns(c->handles[IPC], 0) || setns(c->handles[HOST], 0) || setns(c->handles[MOUNTS], 0)) return -1;
    return fchdir(c->handles[ROOT]) || chroot(".") || fchdir(c->handles[FOLDER]) ? -1 : 0;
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
    struct confinement *c = confinement_new(NULL, &why);
    const char *answer = c ? NULL : why.text;
    confinement_free(c);
    return answer;
}
