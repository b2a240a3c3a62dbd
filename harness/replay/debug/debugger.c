/* Runs a debugger or a shell on harrow's terminal, and waits for it. */
#include "harness/replay/debug/internal.h"

#include <errno.h>
#include <sched.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/file.h"
#include "base/program.h"

#define ATTACH_POLL_US 10000

static int first_word_size(const char *command) {
    return (int)strcspn(command, " \t");
}

static bool is_gdb(const char *command) {
    size_t size = (size_t)first_word_size(command);
    const char *slash = memrchr(command, '/', size), *name = slash ? slash + 1 : command;
    return memmem(name, size - (size_t)(name - command), "gdb", 3);
}

int debugger_check(const char *command, struct error *e) {
    char *name = xformat("%.*s", first_word_size(command), command), *path = program_find(name);
    int failed =
        path ? 0
             : error_set(e, "there is no program '%s'; install it, name another with --debugger, or use --core", name);
    free(path);
    free(name);
    return failed;
}

pid_t fork_dependent(int signal_number) {
    pid_t parent = getpid();
    fflush(nullptr);
    pid_t pid = fork();
    if (pid == 0 && (prctl(PR_SET_PDEATHSIG, signal_number) || getppid() != parent)) _exit(EXIT_INTERNAL);
    return pid;
}

static volatile sig_atomic_t foreground_pid;

/* The terminal sends Ctrl-C to the program as well, and it is meant for the program alone. */
static void on_signal(int signal_number) {
    if (signal_number == SIGTERM && foreground_pid > 0) kill(foreground_pid, SIGHUP);
}

/* `folder` may be NULL. */
static int run_in_foreground(const char *script, const char *folder) {
    static const int signals[] = {SIGINT, SIGQUIT, SIGTERM};
    struct sigaction before[3], action = {.sa_handler = on_signal, .sa_flags = SA_RESTART};
    for (size_t i = 0; i < 3; i++) sigaction(signals[i], &action, &before[i]);
    pid_t pid = foreground_pid = fork_dependent(SIGHUP);
    if (pid == 0) {
        cpu_set_t all; /* a simulation pins harrow to one processor */
        memset(&all, 0xff, sizeof all);
        sched_setaffinity(0, sizeof all, &all);
        signal(SIGPIPE, SIG_DFL);
        if (!folder || chdir(folder) == 0) execl("/bin/sh", "sh", "-c", script, (char *)nullptr);
        perror("harrow replay: cannot start /bin/sh");
        _exit(EXIT_INTERNAL);
    }
    int status = W_EXITCODE(EXIT_INTERNAL, 0);
    if (pid < 0) perror("harrow replay: fork");
    while (pid > 0 && waitpid(pid, &status, 0) < 0 && errno == EINTR) continue;
    for (size_t i = 0; i < 3; i++) sigaction(signals[i], &before[i], nullptr);
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

int shell_run(const char *folder) {
    return run_in_foreground("exec \"${SHELL:-/bin/sh}\"", folder);
}

/*| @term debuggers [commands/debugging]
 *| How to inspect a core file, and how to use a [debugger](runs.md#debuggers) other than gdb.
 *|
 *| `harrow replay --debug` opens a third-party system as a core file:
 *|
 *| - If a node has several processes, choose one with `n2:NAME` or `n2:PID`.
 *| - Threads are stopped at system calls. In a backtrace, you can ignore a frame near the address `0x7e8000001000`: it
 *|   is code that harrow adds to simulate the clock.
 *| - Most packaged servers are stripped, and harrow turns debuginfod off, so install their debug symbols. A stripped Go
 *|   program, such as Debian's etcd, shows only addresses.
 *| - The files that you see with `--shell` include writes that the node has not yet synced.
 *|
 *| To use another debugger, give a shell command, such as `--debugger 'dlv core'`. harrow appends the program, and then
 *| the core file or process id. If your debugger needs these arguments elsewhere, write both `$HARROW_PROGRAM` and
 *| `$HARROW_PROCESS` (the core file or process id) in the command. With a bundled protocol, a debugger other than gdb
 *| attaches just before the `--until` point, so give its `continue` command once. */

/* Paths reach the command through its environment, so that no name needs quoting. */
int debugger_run(const char *command, const struct debuggee *d) {
    char link[64], program[PATH_MAX] = "", pid[16];
    snprintf(link, sizeof link, "/proc/%d/exe", d->pid);
    snprintf(pid, sizeof pid, "%d", d->pid);
    bool is_named = readlink(link, program, sizeof program - 1) > 0 && access(program, R_OK) == 0;
    setenv("HARROW_PROGRAM", is_named ? program : link, 1);
    setenv("HARROW_PROCESS", d->core ? d->core : pid, 1);
    unsetenv("DEBUGINFOD_URLS");
    struct buffer script = {};
    int size = first_word_size(command);
    buffer_printf(&script, "exec %.*s", size, command);
    if (is_gdb(command)) buffer_printf(&script, " -q -iex 'set debuginfod enabled off'");
    if (is_gdb(command) && !d->core)
        buffer_printf(&script, " -ex 'tbreak *%#lx' -ex continue -ex 'info locals'", (unsigned long)d->breakpoint);
    buffer_printf(&script, "%s", command + size);
    if (!strstr(command, "HARROW_PROCESS")) buffer_printf(&script, " \"$HARROW_PROGRAM\" \"$HARROW_PROCESS\"");
    int status = run_in_foreground((char *)script.data, nullptr);
    buffer_free(&script);
    return status;
}

static bool is_traced(void) {
    char *status = file_read_text("/proc/self/status"), *line = strstr(status, "TracerPid:");
    bool traced = line && strtol(line + strlen("TracerPid:"), nullptr, 10) != 0;
    free(status);
    return traced;
}

void debugger_await(const char *command) {
    setsid();                         /* the debugger passes Ctrl-C on, but only while this process runs */
    prctl(PR_SET_PTRACER, getppid()); /* Yama lets only ancestors attach, and the debugger is a sibling */
    while (!is_traced()) usleep(ATTACH_POLL_US);
    usleep(ATTACH_POLL_US); /* the debugger's SIGSTOP follows its attach */
    if (!is_gdb(command)) raise(SIGTRAP);
}
