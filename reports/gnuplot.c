/* Runs gnuplot in a process group of its own, and kills it if it takes too long. gnuplot.lua writes its scripts. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "reports/internal.h"

extern char **environ;

static int spawn_gnuplot(const char *folder, const char *const *arguments, int complaints, pid_t *pid) {
    posix_spawn_file_actions_t files;
    posix_spawnattr_t how;
    posix_spawn_file_actions_init(&files);
    posix_spawnattr_init(&how);
    posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    posix_spawn_file_actions_addopen(&files, STDOUT_FILENO, "/dev/null", O_WRONLY, 0);
    posix_spawn_file_actions_adddup2(&files, complaints, STDERR_FILENO);
    posix_spawn_file_actions_addchdir_np(&files, folder);
    sigset_t none, usual;
    sigemptyset(&none);
    sigfillset(&usual);
    sigdelset(&usual, SIGKILL);
    sigdelset(&usual, SIGSTOP);
    posix_spawnattr_setsigmask(&how, &none);
    posix_spawnattr_setsigdefault(&how, &usual);
    posix_spawnattr_setpgroup(&how, 0);
    posix_spawnattr_setflags(&how, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
    int failed = posix_spawnp(pid, "gnuplot", &files, &how, (char *const *)(uintptr_t)arguments, environ);
    posix_spawnattr_destroy(&how);
    posix_spawn_file_actions_destroy(&files);
    return failed;
}

/* Waits for the child; false when the time was up and it had to be killed. */
static bool wait_until(pid_t pid, uint64_t timeout_ms, int *status) {
    uint64_t deadline_ns = monotonic_ns() + timeout_ms * NS_PER_MS;
    for (;;) {
        pid_t ended = waitpid(pid, status, WNOHANG);
        if (ended == pid) return true;
        if (ended < 0 && errno == ECHILD) { /* someone ignores SIGCHLD: the plot itself will tell how it went */
            *status = 0;
            return true;
        }
        if (monotonic_ns() >= deadline_ns) break;
        nanosleep(&(struct timespec){.tv_nsec = 2 * (long)NS_PER_MS}, nullptr);
    }
    kill(-pid, SIGKILL);
    while (waitpid(pid, status, 0) < 0 && errno == EINTR) continue;
    return false;
}

/* The first line gnuplot complained in that says something; it puts the place of the error on lines before it. */
static void first_complaint(int complaints, char *line, size_t line_size) {
    char text[2048];
    ssize_t n = pread(complaints, text, sizeof text - 1, 0);
    text[n > 0 ? n : 0] = 0;
    line[0] = 0;
    for (char *rest = text, *at; (at = strsep(&rest, "\n"));) {
        at += strspn(at, " \t^");
        if (*at == 0) continue;
        snprintf(line, line_size, "%s", at);
        if (strstr(at, "line ") && !strstr(at, "warning:")) break; /* an earlier script may have caused a warning */
    }
}

/* Returns the script at which gnuplot has stopped: the last one that has opened its output, or else the first. */
static const char *last_script(const char *folder, const char *const *names, size_t count) {
    while (count > 1 && access(text_printf("%s/%s.svg", folder, names[count - 1]), F_OK) != 0) count--;
    return text_printf("%s.gp", names[count - 1]);
}

int gnuplot_run(const char *folder, const char *const *names, size_t count, uint64_t timeout_ms, struct error *e) {
    const char *arguments[3 + 3 * GNUPLOT_PLOTS_MAX] = {"gnuplot", "-d"}, **next = arguments + 2;
    assert(count >= 1 && count <= GNUPLOT_PLOTS_MAX);
    for (size_t i = 0; i < count; i++) {
        *next++ = text_printf("%s.gp", names[i]);
        *next++ = "-e";
        *next++ = "unset output; reset";
    }

    int complaints = memfd_create("gnuplot", MFD_CLOEXEC);
    if (complaints < 0) return error_set(e, "cannot run gnuplot: %s", strerror(errno));
    pid_t pid;
    int status = 0, result = 0;
    int failed = spawn_gnuplot(folder, arguments, complaints, &pid);
    bool in_time = failed || wait_until(pid, timeout_ms, &status);
    const char *script = last_script(folder, names, count);
    /* 127: the child found nothing to execute, which not every system can tell its parent in time. */
    if (failed == ENOENT || (!failed && in_time && WIFEXITED(status) && WEXITSTATUS(status) == 127)) {
        result = error_set(e, "gnuplot is not installed (apt-get install gnuplot-nox)");
    } else if (failed) {
        result = error_set(e, "cannot run gnuplot: %s", strerror(failed));
    } else if (!in_time) {
        result = error_set(e, "gnuplot took longer than %.1f s on %s and was killed", (double)timeout_ms / 1e3, script);
    } else if (!WIFEXITED(status) || WEXITSTATUS(status) != 0) {
        char line[256];
        first_complaint(complaints, line, sizeof line);
        result = error_set(e, "gnuplot failed on %s: %s", script, text_or(line, "it printed no message"));
    }
    close(complaints);
    return result;
}
