/* deny WHAT COMMAND...: runs a command without some system calls, as the seccomp profile of a container does.
 * WHAT is "namespaces" (as in Docker by default), "personality" (in Docker with CAP_SYS_ADMIN), or "ptrace". */
#define _GNU_SOURCE
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sched.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#define NAMESPACE_FLAGS (CLONE_NEWNS | CLONE_NEWUTS | CLONE_NEWIPC | CLONE_NEWUSER | CLONE_NEWPID | CLONE_NEWNET)

static struct sock_filter code[64];
static unsigned short count;

/* A jump skips so many instructions if its condition is false. */
static void add(unsigned short operation, unsigned value, unsigned char skip) {
    code[count++] = (struct sock_filter){operation, 0, skip, value};
}

static void deny(unsigned call, unsigned error) {
    add(BPF_JMP | BPF_JEQ, call, 1);
    add(BPF_RET, SECCOMP_RET_ERRNO | error, 0);
}

static void deny_namespaces(void) {
    deny(SYS_unshare, EPERM);
    deny(SYS_setns, EPERM);
    deny(SYS_mount, EPERM);
    deny(SYS_pidfd_getfd, EPERM);
    deny(SYS_clone3, ENOSYS);

    add(BPF_JMP | BPF_JEQ, SYS_clone, 3);
    add(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, args), 0);
    add(BPF_JMP | BPF_JSET, NAMESPACE_FLAGS, 1);
    add(BPF_RET, SECCOMP_RET_ERRNO | EPERM, 0);
}

int main(int argc, char **argv) {
    if (argc < 3) return 2;
    add(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr), 0);
    if (strcmp(argv[1], "ptrace") == 0)
        deny(SYS_ptrace, EPERM);
    else
        deny(SYS_personality, EPERM);
    if (strcmp(argv[1], "namespaces") == 0) deny_namespaces();
    add(BPF_RET, SECCOMP_RET_ALLOW, 0);

    struct sock_fprog program = {count, code};
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 && prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program) == 0)
        execvp(argv[2], argv + 2);
    perror("deny");
    return 126;
}
