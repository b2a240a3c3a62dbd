/* Emulates changes of the user; see the header.
 *
 * The wanted ids must pass from a process to its children, as from su to the shell that it forks, and harrow does not
 * see forks in real time. So they are kept in the process's soft RLIMIT_LOCKS, which children inherit and which Linux
 * no longer enforces. They are stored inverted, so that the usual value, "unlimited", stands for root. */
#include "nemesis/process/users.h"

#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <seccomp.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include "nemesis/process/internal.h"

#define UNCHANGED UINT32_MAX

const int user_calls[USER_CALLS] = {SYS_setuid, SYS_setreuid, SYS_setresuid, SYS_setgid, SYS_setregid, SYS_setresgid};

bool is_user_call(int number) {
    for (size_t i = 0; i < USER_CALLS; i++)
        if (user_calls[i] == number) return true;
    return false;
}

static void add_rule(struct sock_fprog *p, int call, uint32_t action) {
    p->filter[p->len++] = (struct sock_filter)IF_EQUAL((uint32_t)call, 0, 1);
    p->filter[p->len++] = (struct sock_filter)BPF_STMT(BPF_RET, action);
}

int users_install_filter(bool traced) {
    static const int ignored[] = {SCMP_SYS(chown), SCMP_SYS(lchown), SCMP_SYS(fchown), SCMP_SYS(fchownat),
                                  SCMP_SYS(setgroups)};
    const struct sock_filter allow = BPF_STMT(BPF_RET, SECCOMP_RET_ALLOW);
    struct sock_filter code[32] = {LOAD(arch), IF_EQUAL(seccomp_arch_native(), 1, 0), allow, LOAD(nr)};
    struct sock_fprog program = {4, code};
    for (size_t i = 0; i < sizeof ignored / sizeof *ignored; i++)
        add_rule(&program, ignored[i], SECCOMP_RET_ERRNO); /* with the error 0 */
    for (size_t i = 0; traced && i < USER_CALLS; i++) add_rule(&program, user_calls[i], SECCOMP_RET_TRACE);
    code[program.len++] = allow;
    return (int)syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, 0, &program);
}

int users_trace_getgroups(void) {
    const struct sock_filter allow = BPF_STMT(BPF_RET, SECCOMP_RET_ALLOW);
    struct sock_filter code[8] = {LOAD(arch), IF_EQUAL(seccomp_arch_native(), 1, 0), allow, LOAD(nr)};
    struct sock_fprog program = {4, code};
    add_rule(&program, SYS_getgroups, SECCOMP_RET_TRACE);
    code[program.len++] = allow;
    return (int)syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, 0, &program);
}

int users_get_groups(pid_t thread, const struct user_groups *groups, uint64_t size, uint64_t address) {
    struct user_groups copy = *groups;
    struct iovec from = {copy.ids, copy.count * sizeof *copy.ids}, to = {(void *)(uintptr_t)address, from.iov_len};
    if ((int)size == 0) return (int)copy.count;
    if ((int)size < (int)copy.count) return -EINVAL;
    return process_vm_writev(thread, &from, 1, &to, 1, 0) == (ssize_t)from.iov_len ? (int)copy.count : -EFAULT;
}

static struct user_ids read_wanted(pid_t pid) {
    struct rlimit limit;
    if (prlimit(pid, RLIMIT_LOCKS, nullptr, &limit) || limit.rlim_max != RLIM_INFINITY) return (struct user_ids){};
    return (struct user_ids){(uint32_t)(~limit.rlim_cur >> 32), (uint32_t)~limit.rlim_cur};
}

static bool is_still_root(pid_t pid) {
    char path[48];
    struct stat own, its;
    snprintf(path, sizeof path, "/proc/%d/ns/user", pid);
    return stat("/proc/self/ns/user", &own) == 0 && stat(path, &its) == 0 && own.st_ino == its.st_ino;
}

static int write_wanted(pid_t pid, struct user_ids ids) {
    return prlimit(pid, RLIMIT_LOCKS, &(struct rlimit){~((uint64_t)ids.uid << 32 | ids.gid), RLIM_INFINITY}, nullptr);
}

bool users_note_call(pid_t thread, int number, uint64_t first, uint64_t second) {
    struct user_ids ids = read_wanted(thread);
    uint32_t effective = (uint32_t)(number == SYS_setuid || number == SYS_setgid ? first : second);
    bool sets_user = number == SYS_setuid || number == SYS_setreuid || number == SYS_setresuid;
    if (effective != UNCHANGED) *(sets_user ? &ids.uid : &ids.gid) = effective;
    return is_still_root(thread) && write_wanted(thread, ids) == 0;
}

bool users_change_is_due(pid_t pid) {
    uint32_t uid = read_wanted(pid).uid;
    return uid != 0 && uid != UNCHANGED; /* the latter is a small limit that someone else has set */
}

static int map_id(const char *process, const char *file, uint32_t inner, uint32_t outer) {
    char path[48], line[48];
    snprintf(path, sizeof path, "/proc/%s/%s", process, file);
    snprintf(line, sizeof line, "%u %u 1", inner, outer);
    return proc_file_write(path, line);
}

int users_map(const char *process, struct user_ids inner, struct user_ids outer) {
    return map_id(process, "uid_map", inner.uid, outer.uid) ? -1 : map_id(process, "gid_map", inner.gid, outer.gid);
}

int users_finish_change(pid_t pid) {
    char process[16];
    snprintf(process, sizeof process, "%d", pid);
    if (users_map(process, read_wanted(pid), (struct user_ids){geteuid(), getegid()})) return -1;
    return write_wanted(pid, (struct user_ids){});
}
