/* The launcher is a process that stays outside the namespaces of the run. For each request, it forks a supervisor,
 * which runs the host's command and makes sure that it ends with the connection. */
#include "harness/worlds/hosts/remote/connect.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define GRACE_MS 2000         /* for the command to end by itself */
#define MAKE_SOCKET HOSTS_MAX /* in place of a host */

struct request {
    uint32_t host;
    struct iovec part;
    _Alignas(struct cmsghdr) char control[CMSG_SPACE(2 * sizeof(int))];
};

static struct msghdr message_of(struct request *r) {
    r->part = (struct iovec){&r->host, sizeof r->host};
    return (struct msghdr){
        .msg_iov = &r->part, .msg_iovlen = 1, .msg_control = r->control, .msg_controllen = sizeof r->control};
}

/* Sends a number and two descriptors. */
static int send_pair(int to, uint32_t host, const int fds[2]) {
    struct request r = {.host = host};
    struct msghdr m = message_of(&r);
    struct cmsghdr *header = (struct cmsghdr *)(void *)r.control;
    *header =
        (struct cmsghdr){.cmsg_len = CMSG_LEN(2 * sizeof *fds), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
    memcpy(CMSG_DATA(header), fds, 2 * sizeof *fds);
    return TEMP_FAILURE_RETRY(sendmsg(to, &m, MSG_NOSIGNAL)) < 0 ? -1 : 0;
}

static bool receive_pair(int from, uint32_t *host, int fds[2]) {
    struct request r;
    struct msghdr m = message_of(&r);
    if (TEMP_FAILURE_RETRY(recvmsg(from, &m, MSG_CMSG_CLOEXEC)) <= 0 || m.msg_flags & MSG_CTRUNC) return false;
    memcpy(fds, CMSG_DATA((struct cmsghdr *)(void *)r.control), 2 * sizeof *fds);
    *host = r.host;
    return true;
}

/* Holds the stream until the command has ended, so that its last words are in `errors` when the link closes. */
static _Noreturn void supervise(char *const *command, int stream, int errors) {
    signal(SIGCHLD, SIG_DFL);
    pid_t pid = fork();
    if (pid == 0) {
        setpgid(0, 0);
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        if (dup2(stream, 0) == 0 && dup2(stream, 1) == 1 && dup2(errors, 2) == 2) execvp(command[0], command);
    }
    if (pid <= 0) {
        dprintf(errors, "cannot run %s: %s\n", command[0], strerror(errno));
        _exit(0);
    }
    struct pollfd ends[] = {{(int)syscall(SYS_pidfd_open, pid, 0), POLLIN}, {stream, 0}};
    poll(ends, 2, -1);
    poll(ends, 1, GRACE_MS);
    kill(-pid, SIGKILL);
    int status = 0;
    waitpid(pid, &status, 0);
    if (WIFSIGNALED(status)) dprintf(errors, "\n%s was ended by signal %d\n", command[0], WTERMSIG(status));
    if (WIFEXITED(status) && WEXITSTATUS(status) && lseek(errors, 0, SEEK_END) == 0)
        dprintf(errors, "%s exited with status %d\n", command[0], WEXITSTATUS(status));
    shutdown(stream, SHUT_RDWR);
    _exit(0);
}

static _Noreturn void serve(const struct host_list *list, int requests) {
    setsid(); /* Ctrl-C is for the controller, which still needs its agents to end the run */
    signal(SIGCHLD, SIG_IGN);
    int null = open("/dev/null", O_RDWR | O_CLOEXEC);
    for (int fd = 0; fd <= 2; fd++) dup2(null, fd);
    uint32_t host;
    for (int fds[2]; receive_pair(requests, &host, fds); close(fds[0]), close(fds[1])) {
        if (host == MAKE_SOCKET) {
            int made = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
            if (made < 0) continue;
            send_pair(fds[0], host, (const int[]){made, made});
            close(made);
            continue;
        }
        pid_t pid = fork();
        if (pid == 0) close(requests);
        if (pid == 0) supervise(list->host[host].command, fds[0], fds[1]);
        if (pid < 0) dprintf(fds[1], "fork: %s\n", strerror(errno));
    }
    _exit(0);
}

int launcher_start(struct host_list *list, struct error *e) {
    int pair[2];
    if (list->launcher >= 0) return 0;
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair))
        return error_set(e, "socketpair: %s", strerror(errno));
    pid_t pid = fork();
    if (pid == 0) close(pair[0]);
    if (pid == 0) serve(list, pair[1]);
    if (pid < 0) error_set(e, "fork: %s", strerror(errno));
    close(pair[1]);
    list->launcher = pair[0];
    return pid < 0 ? -1 : 0;
}

int launcher_run(const struct host_list *list, uint32_t host, int stream, int errors) {
    return send_pair(list->launcher, host, (const int[]){stream, errors});
}

int launcher_socket(const struct host_list *list) {
    int reply[2], made[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, reply)) return -1;
    send_pair(list->launcher, MAKE_SOCKET, (const int[]){reply[1], reply[1]});
    close(reply[1]);
    bool received = receive_pair(reply[0], &(uint32_t){0}, made);
    close(reply[0]);
    if (received) close(made[1]);
    return received ? made[0] : -1;
}
