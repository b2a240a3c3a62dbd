/* The start and the end of an agent. Its nodes are in its PID namespace, so Linux ends them when the agent exits or is
 * killed. A separate process then removes the run's folder. */
#include "harness/worlds/hosts/remote/connect.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "base/file.h"
#include "harness/worlds/hosts/local/namespaces.h"

#define REMOVE_TRIES 20 /* after a kill, the nodes may write for another moment */
#define REMOVE_RETRY_MS 100

/* The cleaner waits for the end of a pipe that only the agent's processes hold. */
static int start_cleaner(const char *folder) {
    int ends[2];
    pid_t pid = pipe2(ends, O_CLOEXEC) ? -1 : fork();
    if (pid) return pid < 0 ? -1 : close(ends[0]);
    sigset_t all;
    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, NULL);
    setsid();
    prctl(PR_SET_NAME, "harrow-cleaner");
    close(ends[1]);
    close(STDIN_FILENO);
    close(STDOUT_FILENO);
    while (poll(&(struct pollfd){ends[0], POLLIN}, 1, -1) < 0) continue;
    for (int i = 0; folder_remove(folder) && i < REMOVE_TRIES; i++) poll(NULL, 0, REMOVE_RETRY_MS);
    _exit(0);
}

struct link *agent_begin(const char **folder, struct error *e) {
    static char path[PATH_MAX];
    char name[] = "run-XXXXXX";
    if (isatty(STDIN_FILENO)) {
        error_set(e, "harrow starts its agents itself; see --hosts in harrow help run");
        return NULL;
    }
    if (!mkdtemp(name) || !realpath(name, path) || start_cleaner(path)) {
        error_set(e, "cannot make a folder for the run: %s", strerror(errno));
        return NULL;
    }
    *folder = path;
    if (namespaces_enter(e)) return NULL;
    /* Nothing that the agent starts or prints may reach the connection. */
    int in = fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 3), out = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 3);
    int null = open("/dev/null", O_RDONLY | O_CLOEXEC);
    if (in < 0 || out < 0 || dup2(null, STDIN_FILENO) < 0 || dup2(STDERR_FILENO, STDOUT_FILENO) < 0) {
        error_set(e, "cannot take over standard input and output: %s", strerror(errno));
        return NULL;
    }
    close(null);
    struct link *k = link_new(in, out, -1);
    link_exit_when_lost(k);
    return k;
}
