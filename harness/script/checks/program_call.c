/* Runs a program on an input; see the header. */
#include "harness/script/checks/program_call.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/file.h"
#include "base/program.h"

#define PAUSE_MS_MAX 20 /* between two looks at the program */

struct streams {
    int output, errors;
    int failure[2]; /* a pipe for the errno value of a failed start */
};

/* Runs in the child, so it may call only functions that are safe in a signal handler. The program must not outlive a
 * worker that is killed, and posix_spawn cannot arrange that. */
static _Noreturn void execute(const struct program_call *c, const char *path, const struct streams *s, pid_t parent) {
    sigset_t none;
    sigemptyset(&none);
    setpgid(0, 0);
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    signal(SIGPIPE, SIG_DFL);
    sigprocmask(SIG_SETMASK, &none, nullptr);
    if (getppid() == parent && dup2(c->input, STDIN_FILENO) >= 0 && dup2(s->output, STDOUT_FILENO) >= 0 &&
        dup2(s->errors, STDERR_FILENO) >= 0 && chdir(c->directory) == 0)
        execve(path, (char *const *)(uintptr_t)c->argv, environ);
    int error = errno;
    _exit(write(s->failure[1], &error, sizeof error) < 0 ? 126 : 127);
}

/* Returns the absolute path of the executable, which the caller frees, or NULL with e set. */
static char *find_executable(const struct program_call *c, struct error *e) {
    const char *name = c->argv[0];
    if (!is_folder(c->directory)) {
        error_set(e, "its directory %s does not exist", c->directory);
        return nullptr;
    }
    char *given = strchr(name, '/') && *name != '/' ? xformat("%s/%s", c->directory, name) : xstrdup(name);
    char *path = program_find(given), here[PATH_MAX];
    if (!path) error_set(e, strchr(name, '/') ? "%s is not an executable file" : "there is no %s in PATH", given);
    free(given);
    if (!path || *path == '/' || !getcwd(here, sizeof here)) return path;

    /* Links stay as they are: Python finds its virtual environment by the path of the link. */
    char *absolute = xformat("%s/%s", here, path);
    free(path);
    return absolute;
}

static size_t size_of(int fd) {
    struct stat status;
    return fstat(fd, &status) ? 0 : (size_t)status.st_size;
}

/* The program is reaped only after its group is killed, which keeps its id from being reused. */
static void await_end(const struct program_call *c, const struct streams *s, pid_t pid, struct program_result *out) {
    uint64_t start_ns = monotonic_ns(), interrupted_ns = 0;
    while (out->end == PROGRAM_ENDED) {
        siginfo_t ended = {};
        bool has_ended = waitid(P_PID, (id_t)pid, &ended, WEXITED | WNOHANG | WNOWAIT) || ended.si_pid;
        uint64_t now_ns = monotonic_ns();
        if (!interrupted_ns && c->interrupts && *c->interrupts) interrupted_ns = now_ns;
        if (size_of(s->output) + size_of(s->errors) > c->bytes_max)
            out->end = PROGRAM_TOO_MUCH_OUTPUT;
        else if (has_ended)
            break;
        else if (now_ns >= c->deadline_ns)
            out->end = PROGRAM_LATE;
        else if (interrupted_ns && now_ns - interrupted_ns >= NS_PER_S)
            out->end = PROGRAM_INTERRUPTED;
        else /* a twentieth of the time so far */
            poll(nullptr, 0, (int)MIN(1 + (now_ns - start_ns) / (20 * NS_PER_MS), PAUSE_MS_MAX));
    }
    kill(-pid, SIGKILL);
    kill(pid, SIGKILL); /* it may have left its group */
    while (waitpid(pid, &out->status, 0) < 0 && errno == EINTR) continue;
}

static void read_and_close(int fd, size_t bytes_max, struct buffer *out) {
    if (fd < 0) return;
    size_t size = MIN(size_of(fd), bytes_max);
    buffer_reserve(out, size + 1);
    ssize_t got = pread(fd, out->data, size, 0);
    out->size = got > 0 ? (size_t)got : 0;
    close(fd);
}

struct program_result program_call(const struct program_call *c) {
    struct program_result out = {.end = PROGRAM_NOT_STARTED, .status = -1};
    char *path = find_executable(c, &out.why);
    if (!path) return out;

    struct streams s = {memfd_create("output", MFD_CLOEXEC), memfd_create("errors", MFD_CLOEXEC), {-1, -1}};
    pid_t parent = getpid(), pid = s.output < 0 || s.errors < 0 || pipe2(s.failure, O_CLOEXEC) ? -1 : fork();
    if (pid == 0) execute(c, path, &s, parent);
    int error = pid < 0 ? errno : 0;
    if (s.failure[1] >= 0) close(s.failure[1]);
    while (pid > 0 && read(s.failure[0], &error, sizeof error) < 0 && errno == EINTR) continue;
    if (s.failure[0] >= 0) close(s.failure[0]);

    if (error)
        error_set(&out.why, "%s: %s", path, program_exec_failure(path, error));
    else
        out.end = PROGRAM_ENDED;
    if (pid > 0) await_end(c, &s, pid, &out);
    read_and_close(s.output, c->bytes_max, &out.output);
    read_and_close(s.errors, c->bytes_max, &out.errors);
    free(path);
    return out;
}
